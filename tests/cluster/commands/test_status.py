"""test_status.py: `kofn status` says at one glance how a cluster is, and what to type next."""
import json
import re
import shlex
import signal

import pytest

from cluster import SOURCE
from heal_bed import away, says, start, stored, whole
from program import kofn
from wire import eventually

BYTES = 200 << 10


@pytest.fixture(scope="module")
def c():
    with stored() as (c, store):
        store.put("key\x9b", BYTES)
        yield c


def glance(c, wanted, host=0):
    """Waits for a status that matches. Every one on the way must be narrow, and must give up no drive."""
    def look():
        text = kofn(c, "status", host=host)
        assert max(map(len, text.splitlines())) <= 100 and "drive destroyed" not in text, text
        return re.search(wanted, text, re.S) and text
    return eventually(f"a status with {wanted}", look)


def check(c, ends, begins):
    """Waits for a verdict of --check. A status leaves out the drives that answer late."""
    said = eventually(begins, lambda: (s := kofn(c, "status", "--check", ends=None)).startswith(begins) and s)
    assert said.returncode == ends, said
    return said


def test_healthy(c):
    text = glance(c, r"^  state: healthy; can lose 1 host or 1 drive\n  space: .* usable: 200.0 KiB used, about .* "
                     r"free\n   data: 1 object in 1 bucket\n")
    assert len(re.findall(r"(?m)^  n\d/d1 +up( +[\d.]+ \w+){3}$", text)) == 3, text
    assert check(c, 0, "OK: healthy; can lose 1") == "OK: healthy; can lose 1 host or 1 drive\n"
    doc = json.loads(kofn(c, "status", "--json"))
    least = min(d["free_bytes"] for h in doc["hosts"] for d in h["drives"])
    assert doc["summary"]["free_bytes"] == pytest.approx(2 * least, rel=0.2), "2+1 stores 2 of 3 drives' bytes"
    assert {"heal", "scrub", "rebalance"} <= {t["name"] for t in doc["tasks"]}, doc["tasks"]


def test_pulled_disk(c):
    """Any host says why the drive is down, in the words of the manual, and its advice mends the cluster."""
    kofn(c, "heal", "bandwidth", "0")
    disk = c.hosts[2].drives[0]
    disk.rename(disk.with_name("shelf"))
    shown = re.search(r"(?m)^  state: DEGRADED.*\n.*\n.*\n", (SOURCE / "docs/run/status.md").read_text())[0]
    for host in (2, 0):
        text = glance(c, "^" + re.escape(re.sub(r"n3/[\w/-]+", "n3/d1", shown)), host)
        assert re.search(r"n3/d1 +DOWN\n +its directory is empty or gone", text), text
    check(c, 1, "WARNING: degraded; drive n3/d1 is down")
    says(c, "taken out of service", "status", "--verbose")

    disk.mkdir()
    kofn(c, *shlex.split(re.search(r"`kofn (.*)`", text)[1]))
    glance(c, r"DEGRADED.*`kofn heal bandwidth auto`.*work: 1 object \(about 200.0 KiB\) to repair; paused")
    assert r"key\xc2\x9b" in kofn(c, "heal", "list"), "a terminal would obey U+009B"
    kofn(c, "heal", "bandwidth", "auto")
    glance(c, "state: healthy")
    says(c, r"task heal +of n3/d1: [1-9]", "status", "--verbose", host=2)


def test_an_order_that_still_waits(c):
    """The old disk has come back, and the order would format the next empty directory in its place."""
    disk = c.hosts[1].drives[0]
    shelf = disk.rename(disk.with_name("shelf"))

    def first_word():
        drive = json.loads(kofn(c, "status", "--json", host=1))["hosts"][1]["drives"][0]
        assert "data.mdb" not in drive["reason"], drive
        return "empty or gone" in drive["reason"]
    eventually("the reason", first_word)
    kofn(c, "drive", "replace", "n2/d1", ends=None)
    shelf.rename(disk)
    kofn(c, "drive", "check", "n2/d1")
    text = glance(c, r"state: healthy.*note: a replacement of n2/d1 is still pending")
    kofn(c, *shlex.split(re.search(r"`kofn ([^`]*--cancel)`", text)[1]))
    glance(c, "state: healthy(?!.*still pending)")


def test_another_secret(c):
    with away(c, c.hosts[2]):
        c.hosts[2].start({"KOFN_CLUSTER_SECRET": "not the secret of this cluster"})
        eventually("n3 answers", lambda: "state:" in kofn(c, "status", host=2, ends=None))
        for host in (2, 0):
            glance(c, r"problem: [^\n]*cluster secret differs\n action: give every host the same", host)
        c.hosts[2].kill(signal.SIGTERM)
    whole(c)


def test_hosts_away(c):
    with away(c, c.hosts[1]):
        glance(c, r"DEGRADED; cannot lose another drive\nproblem: host n2 is down: .*`systemctl status kofn`")
        with away(c, c.hosts[2]):
            glance(c, r"DATA UNAVAILABLE.*\nproblem: host n2 and host n3 are down\n.*cannot be counted")
            check(c, 2, "CRITICAL: data unavailable")
            assert kofn(c, "status", "--check", host=2, ends=2).startswith("CRITICAL: no status")
            kofn(c, "status", host=2, ends=1)
            plan = kofn(c, "drive", "destroyed", "n2/d1", ends=2)
            assert "->" in plan and "iB ->" not in plan and "slot" not in plan, "the file system's use is no estimate"
    whole(c)


def test_counts_just_after_a_failure():
    """The host has last listed the buckets when there were none."""
    with stored() as (c, _):
        c.hosts[2].kill()
        assert "0 buckets" not in kofn(c, "status")
        glance(c, "in 1 bucket")


def test_one_host():
    """Drives on one file system share its space, writes can stop before reads, and a long absence is another case."""
    with stored("1 host", drives_per_host=6, pools=[("default", "2+2", ", write_quorum: 4")]) as (c, _):
        host = c.hosts[0]
        glance(c, "state: healthy; cannot lose a drive\n.*share a file system")
        doc = json.loads(kofn(c, "status", "--json"))
        assert doc["summary"]["free_bytes"] == pytest.approx(doc["hosts"][0]["drives"][0]["free_bytes"] / 2, rel=0.2)
        host.kill(signal.SIGTERM)
        for disk in host.drives[:2]:
            disk.rename(disk.with_suffix(".shelf"))
        start(c, host)
        glance(c, "READ-ONLY; writes fail; .*\nproblem: drive n1/d1 and drive n1/d2 are down")
        check(c, 2, "CRITICAL: read-only")
        glance(c, "free once writes work again")
        doc = json.loads(kofn(c, "status", "--json"))
        assert doc["summary"]["free_bytes"] < 0.55 * doc["hosts"][0]["drives"][2]["free_bytes"], "failures add no space"
        assert "drive destroyed" not in kofn(c, "status", "--verbose")
        host.kill(signal.SIGTERM)
        start(c, host, env={"KOFN_CLUSTER_REPLACE_AFTER": "1s"})
        eventually("the last resort", lambda: "permanently lost, run `kofn drive destroyed n1/d" in kofn(c, "status"))
