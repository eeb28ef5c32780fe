"""test_scrub.py: reads and scrubs find damage, say so, and have it rebuilt. See also test_segments.py."""
import json
import os
import signal
import time

import pytest

from forging import UNIT, forge
from heal_bed import FILE, FILES_ONLY, B, away, chunks_of, drives, flip, logs, metric, says, stored, whole
from program import kofn
from sse import S3
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

HARMS = (flip, os.unlink, lambda path: os.truncate(path, 5000), lambda path: flip(path, path.stat().st_size - 20))


def written(store, key, size=FILE, **options):
    store.put(key, size, **options)
    whole(store.c)
    return [path for _, path in chunks_of(store.c, key)]


def wait_mended(c, key):
    says(c, r"(?s)(whole.*){6}", "where", B, key)


def read_until_mended(store, key):
    """A read passes over a drive that is slow at that moment, so one read may not meet the damage."""
    def mended():
        assert expect(store.c.get(B, key), 200).body == store.bodies[f"/{B}/{key}"]
        return kofn(store.c, "where", B, key).count("whole") == 6
    eventually(f"{key} is rebuilt", mended)


@pytest.fixture(scope="module")
def store():
    with stored(drives_per_host=2, pools=[("default", "4+2", f", stripe_unit: {UNIT}")], cipher_keys=("k1",),
                settings=FILES_ONLY) as (_, store):
        yield store


def test_on_read(c, store):
    """A read has a damaged, cut or missing chunk rebuilt, and each drive logs that once a minute"""
    began = time.monotonic()
    for i in range(8):
        store.put(f"read{i}", FILE)
    whole(c)
    for i in range(8):
        HARMS[i % 4](chunks_of(c, f"read{i}")[0][1])
    with away(c, *c.hosts, sig=signal.SIGTERM):  # The hosts had the files open.
        pass
    whole(c)
    assert "damaged" in kofn(c, "where", B, "read0")
    for i in range(8):
        read_until_mended(store, f"read{i}")
    logged = sum(h.log_text().count("will be rebuilt") for h in c.hosts)
    assert 1 <= logged <= 6 * (1 + (time.monotonic() - began) // 60)
    assert sum(metric(h, "kofn_damaged_chunks_total") for h in c.hosts) >= 8


def test_on_scrub(c, store):
    """A scrub finds damage in parity, which no read meets, and chunks that were changed with their CRCs"""
    for i, harm in enumerate((*HARMS, forge, lambda path: flip(path, 20))):
        harm(written(store, f"parity{i}")[5])
    assert kofn(c, "scrub", "start", "--wait").count("was scrubbed until") == 6
    scrubs = json.loads(kofn(c, "scrub", "status", "--json"))
    assert sum(s["findings"] for s in scrubs.values()) >= 6, scrubs
    for i in range(6):
        wait_mended(c, f"parity{i}")
    whole(c)
    assert kofn(c, "scrub", "start", "--drive", "n2/d1", "--wait").count(" 0 to repair") == 1
    assert eventually("an answer", lambda: drives(c.hosts[0])["n1/d1"].get("scrub")) == scrubs["n1/d1"]
    assert metric(c.hosts[0], "kofn_scrub_finished_timestamp_seconds") > 0


def test_forged(c, store):
    """A forged chunk of a sealed object is rebuilt after a read, and a forged source spoils no rebuilt chunk"""
    forge(written(store, "sealed", headers=S3)[0])
    read_until_mended(store, "sealed")
    files = written(store, "source")
    forge(files[1])
    flip(files[0])
    kofn(c, "scrub", "start", "--wait", "--drive", str(files[0].parents[2].relative_to(c.dir)))
    says(c, r"(?s)(whole.*){5}", "where", B, "source")
    kofn(c, "scrub", "start", "--wait")
    wait_mended(c, "source")
    store.check()


def test_scattered(c, store):
    """Three of six chunks that are damaged in different stripes are all rebuilt"""
    for slot, path in enumerate(written(store, "scattered")[:3]):
        flip(path, 4100 + slot * UNIT)
    kofn(c, "scrub", "start", "--wait")
    wait_mended(c, "scattered")
    store.check()


def test_beyond(c, store):
    """Three of six chunks that are damaged in one stripe are reported and set aside, and healed when one is back"""
    files = written(store, "beyond")
    for path in files[:3]:
        flip(path)
    expect(c.get(B, "beyond"), 503)
    assert kofn(c, "where", B, "beyond").count("damaged") == 3
    says(c, "beyond: .* set aside: ", "heal", "list")
    logs(chunks_of(c, "beyond")[0][0], "is set aside")
    says(c, r"set aside; host \S+: too few intact chunks", "heal", "status")
    eventually("an unreadable object", lambda: metric(c.hosts[0], "kofn_pool_objects_unreadable") == 1)
    eventually("what is stuck", lambda: metric(c.hosts[0], "kofn_heal_set_aside"))
    says(c, "`kofn heal list` for damaged chunks", "status", "--verbose")
    says(c, "(?s)DATA UNAVAILABLE.*too few intact chunks.*`kofn lost list`", "status")
    kofn(c, "heal", "watch", "--timeout", "0s", ends=1)
    flip(files[0])
    wait_mended(c, "beyond")
    for path in written(store, "given-up")[:3]:
        flip(path)
    expect(c.get(B, "given-up"), 503)
    says(c, "given-up: .* set aside: ", "heal", "list")
    store.delete(f"/{B}/given-up")
    whole(c)


def test_in_parts(c, store):
    """`kofn where` reads the parts of an object, and not only their list"""
    before = set(c.dir.glob("n*/d*/data/*/*"))
    store.complete(*store.begin("parts", (5 << 20, FILE)))
    whole(c)
    assert kofn(c, "where", B, "parts").count("chunk whole (") == 6
    last_part = sorted(set(c.dir.glob("n*/d*/data/*/*")) - before, key=lambda path: path.stat().st_size)[:6]
    flip(last_part[0])
    said = kofn(c, "where", B, "parts")
    assert said.count("damaged") == 1 and said.count("chunk whole (") == 5, said
    flip(last_part[0])


@pytest.fixture
def keyless():
    with stored(drives_per_host=2, pools=[("default", "4+2", f", stripe_unit: {UNIT}")], settings=FILES_ONLY) as both:
        yield both


def test_in_index(keyless):
    """A scrub mends a row and a small chunk that are damaged inside an index"""
    c, store = keyless
    store.put("row", FILE, headers={"x-amz-meta-note": "a-mark-in-the-row"})
    store.bodies[f"/{B}/inline"] = b"a-mark-in-a-chunk" * 900
    expect(c.put(B, "inline", store.bodies[f"/{B}/inline"]), 200)
    whole(c)
    slot = c.hosts[0].admin_json(f"/admin/v1/where?bucket={B}&key=inline")["slots"][0]
    host = next(h for h in c.hosts if slot["drive"].startswith(h.id))
    with away(c, host, sig=signal.SIGTERM):
        index = c.dir / slot["drive"] / "index" / "data.mdb"
        index.write_bytes(index.read_bytes().replace(b"a-mark-in", b"A-mark-in"))
        index.with_name("sums").unlink()  # The damage is from a release without them.
    whole(c)
    assert " 2 to repair" in kofn(c, "scrub", "start", "--drive", slot["drive"], "--wait")
    wait_mended(c, "row")
    store.check_without(c.hosts[host.index - 1])


def test_unasked():
    """The scrub runs by itself within repair.scrub_every"""
    with stored(repair="scrub_every: 3s", settings=FILES_ONLY) as (c, store):
        flip(written(store, "k")[2])
        logs(chunks_of(c, "k")[2][0], "key k is damaged")
        says(c, r"(?s)(whole.*){3}", "where", B, "k")
        c.hosts[2].kill()
        assert "does not answer" in kofn(c, "scrub", "start", ends=1)


def test_resumed():
    """A scrub keeps to the budget, says how far it is, and goes on there after a kill"""
    with stored("1 host", repair="bandwidth: 0") as (c, store):
        def scrub():
            return eventually("an answer", lambda: drives(c.hosts[0])["n1/d1"].get("scrub"))
        store.fill("k", 800)
        kofn(c, "scrub", "start", "--drive", "n1/d1")
        says(c, r"is being scrubbed: 0 of 80\d rows", "scrub", "status")
        kofn(c, "heal", "bandwidth", "20KiB")
        read = eventually("a page", lambda: scrub()["rows_read"])
        with away(c, *c.hosts):
            pass
        assert scrub()["runs"] and read <= scrub()["rows_read"] < 800, scrub()
        kofn(c, "heal", "bandwidth", "auto")
        says(c, r"n1/d1 +was scrubbed until .*: 80\d rows", "scrub", "status")


def test_a_restart_keeps_the_findings():
    """The host is killed in the middle of the page that has the damaged chunk"""
    with stored("1 host", settings=FILES_ONLY) as (c, store):
        first = written(store, "first")[0]
        store.fill("k", 40, (FILE,))
        flip(first)
        drive = str(first.parents[2].relative_to(c.dir))
        kofn(c, "heal", "bandwidth", "0")
        kofn(c, "scrub", "start", "--drive", drive)
        says(c, "is being scrubbed.*; paused", "scrub", "status")
        says(c, r"(?s)scrubbing 1 drive.*;\s+paused", "status")
        kofn(c, "heal", "bandwidth", "256KiB")
        logs(c.hosts[0], "will be rebuilt")
        with away(c, c.hosts[0]):
            pass
        kofn(c, "heal", "bandwidth", "auto")
        says(c, drive + " +was scrubbed until .* [1-9] to repair", "scrub", "status")
