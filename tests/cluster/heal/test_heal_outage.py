"""test_heal_outage.py: after an outage, any m hosts may go from the first moment at which the status says so."""
import json
import os
import pty
import re
import subprocess
import time

import pytest

import remains
import segment_file
from cluster import LONG
from heal_bed import FILE, SIZES, B, away, command, drives, metric, pool, says, start, status, stored, whole
from program import kofn
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

COUNT = 2000 if LONG else 120


def lose_when_told(store, returning, victims):
    """Starts a host, and kills others as soon as a status allows it. The hosts take turns to be asked."""
    c = store.c
    returning.start()
    for turn in range(1200):
        host = c.hosts[turn % len(c.hosts)]
        if host.ready("read"):
            said = status(host)
            if said["heal"]["whole"] or said["pools"][-1]["more_losses_reads"] >= len(victims):
                break
        time.sleep(0.1)
    else:
        raise AssertionError("protection does not come back")
    for host in victims:
        host.kill()
    c.wait_sight(store.host, [h for h in c.hosts if h.alive()])
    store.check()


def test_rolling():
    """2+1: each host in turn misses writes, overwrites and deletes, and the next is lost when the status allows it"""
    with stored(repair="bandwidth: 4MiB") as (c, store):
        c.hosts[0].kill()
        for i, host in enumerate(c.hosts):
            for path in list(store.bodies)[::7]:
                store.delete(path)
            store.fill("again", 5, SIZES)
            store.fill(f"{host.id}-", COUNT, (10, 3000, 20_000, FILE))
            assert pool(store.host)["more_losses_reads"] == 0
            lose_when_told(store, host, [c.hosts[(i + 1) % 3]])


def test_six():
    """4+2: one host misses writes, and two others are lost when the status allows it"""
    with stored(hosts=6, pool="4+2", repair="bandwidth: 4MiB") as (c, store):
        c.hosts[5].kill()
        store.fill("k", COUNT, (10, 3000, 20_000, FILE))
        lose_when_told(store, c.hosts[5], c.hosts[:2])


def on_terminal(c, *args):
    ours, theirs = pty.openpty()
    subprocess.run(command(c, *args), stdout=theirs, stderr=theirs, timeout=60)
    with open(ours, "rb", buffering=0) as terminal, open(theirs, "wb"):
        return os.read(terminal.fileno(), 4096).decode()


def test_queue():
    """A paused queue of several pages is counted and listed, outlasts a kill of all hosts, and follows the budget"""
    with stored(repair="bandwidth: 0") as (c, store):
        n1, n2, n3 = c.hosts
        with away(c, n3):
            paths = store.fill("k", 1100, (2000,))
            assert "waiting for drive n3/d1" in kofn(c, "heal", "watch", "--timeout", "0s", ends=1)
            assert "not heard: n3/d1" in kofn(c, "heal", "list")
        says(c, r"(?s)reads survive 0 more.* 1100 objects are missing a chunk and have 0 to spare",
             "status", "--verbose")
        eventually("the metric", lambda: metric(n3, "kofn_pool_objects_degraded", 'spare="0"') == 1100)
        assert metric(n2, "kofn_heal_whole") == metric(n2, "kofn_pool_reads_survive", "default") == 0
        listed = json.loads(kofn(c, "heal", "list", "--json"))["entries"]
        assert sorted(f"/{B}/{e['key']}" for e in listed if e["bucket"] == B) == sorted(paths)
        eventually("the bar", lambda: re.search(r"\[\.{20}\] 1100 objects .*to repair; paused",
                                                on_terminal(c, "heal", "watch", "--timeout", "0s")))

        began = time.monotonic()
        kofn(c, "heal", "bandwidth", "100KiB/s", host=2)
        says(c, r"objects \(about [\d.]+ [KM]iB\) to repair, about \d+ \w+ left", "heal", "list")
        eventually("progress", lambda: metric(n3, "kofn_heal_entries_total") >= 200)
        healed = metric(n3, "kofn_heal_entries_total")
        # Up to 128 objects are under way before their bytes count.
        assert (healed - 140) * 2000 < (time.monotonic() - began) * (100 << 10), healed
        with away(c, *c.hosts):
            pass
        eventually("the queue goes on where it was", lambda: 0 < status(n1)["heal"]["queued"] < 1100)
        assert status(n3)["heal"]["bandwidth"] == 0
        c.wait_same_sight()
        kofn(c, "heal", "bandwidth", "auto")
        assert "every object has all its chunks" in kofn(c, "heal", "watch", "--timeout", "2m")
        assert "#" * 20 in on_terminal(c, "heal", "watch")
        for name in ("kofn_heal_whole", "kofn_pool_reads_survive", "kofn_pool_protection_known"):
            eventually(name, lambda name=name: metric(n2, name, "default" if "pool" in name else "") == 1)
        store.check_without(n1)


def test_order():
    """A drive takes all rows before any chunk file, and the least protected objects first"""
    with stored(hosts=5, pool="2+3", repair="bandwidth: 0") as (c, store):
        late, other = c.hosts[3:]
        late.kill()
        store.fill("a-safer", 30, (FILE,))
        other.kill()
        store.fill("z-urgent", 30, (2 * FILE,))
        start(c, late)
        c.wait_sight(late, c.hosts[:3])
        eventually("both counts", lambda: pool(late)["degraded_by_spare"] == [0, 60, 0])
        kofn(c, "heal", "bandwidth", "2MiB", host=3)
        eventually("a chunk", lambda: remains.chunk_files(late.drives[0]))
        assert metric(late, "kofn_drive_rows") >= 60
        eventually("all chunks", lambda: pool(late)["degraded_by_spare"][:2] == [0, 0] and
                   len(remains.chunk_files(late.drives[0])) == 60)
        spans = [entry.span for entry in segment_file.of_drive(late.drives[0])]
        assert len(spans) == 60 and min(spans[:22]) > FILE, spans


def test_paused():
    """An ordered bandwidth outlasts the compaction and the check of a host's only drive"""
    with stored() as (c, _):
        for job in ("compact", "check"):
            kofn(c, "heal", "bandwidth", "0")
            kofn(c, "drive", job, "n2/d1")
            eventually("the drive is up", lambda: drives(c.hosts[1])["n2/d1"]["up"])
            kofn(c, "scrub", "start", "--drive", "n2/d1", host=1)
            eventually(f"the pause after the {job}", lambda: status(c.hosts[1])["heal"]["bandwidth"] == 0)
            time.sleep(0.5)
            assert drives(c.hosts[1])["n2/d1"]["scrub"]["runs"], job


def test_refusals():
    """Commands and routes name what is wrong with their input"""
    with stored("1 host") as (c, store):
        for line, ends, words in (
                ("heal mend", 2, "needs `list`"), ("heal watch --timeout soon", 2, "`soon`"),
                ("heal list --timeout 1s", 2, "only `watch`"), ("heal bandwidth fast", 2, "such as 50MiB"),
                ("heal bandwidth 2TiB", 2, "up to 1TiB"), (f"heal bandwidth {'9' * 400}", 2, "not a size"),
                ("scrub stop", 2, "needs `start`"), ("scrub status --wait", 2, "only `start`"),
                ("scrub start --drive n9/d1", 2, "no drive"), ("drive check n1", 2, "no drive"),
                ("drive eject n1/d1", 2, "needs `check`"), ("drive compact n1/d1 --trust", 2, "only `check`"),
                ("drive check n1/d1 --trust --rebuild", 2, "not both"), (f"drive check {'x' * 9000}", 2, "too long")):
            assert words in kofn(c, *line.split(), ends=ends), line
        for method, path in (("GET", "heal?from=zz"), ("GET", "heal?from=" + "f" * 3000), ("PUT", "repair-bandwidth"),
                             ("POST", "drive?action=check"), ("POST", "drive?drive=n1/d1&action=burn")):
            assert c.hosts[0].request_admin(method, f"/admin/v1/{path}")[0] == 400, path
        assert status(c.hosts[0])["heal"]["bandwidth"] == "auto"
        assert "is in service" in kofn(c, "drive", "check", f"{c.hosts[0].drives[1]}/")
        whole(c)
        expect(store.ask("GET", f"/{B}"), 200)
