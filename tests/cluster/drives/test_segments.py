"""test_segments.py: chunks in segments are written, freed, scrubbed, healed, moved and rescued."""
import os
import shutil
import signal

import pytest

import remains
import segment_file
from growing import start_waiting
from heal_bed import FILE, B, away, each, flip, logs, says, stored, whole
from plan_bed import add_host, apply, file_of
from program import kofn
from rescue_bed import Rescue
from sse import S3
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]


def files(host):
    return list(host.drives[0].glob("data/*/*"))


def blocks(host):
    return sum(path.stat().st_blocks for path in files(host))


def entry_of(c, key, slot):
    said = c.hosts[0].admin_json(f"/admin/v1/where?bucket={B}&key={key}")["slots"][slot]
    return next(e for e in segment_file.of_drive(c.dir / said["drive"]) if said["rows"][0]["data_id"] in e.name)


def living(store):
    return {path.split("/")[2]: body for path, body in store.bodies.items() if body is not None}


def only_living(c, store):
    eventually("three entries of each living object", lambda: sum(
        len(remains.chunk_files(h.drives[0])) for h in c.hosts) == 3 * len(living(store)))


@pytest.fixture(scope="module")
def store():
    with stored(settings="trash_delay: 0s\nreader_threads: 4\nrotational: off",
                repair="check_after: 200ms") as (_, store):
        yield store


def test_sizes(c, store):
    """Chunks above 16 KiB and up to 1 MiB share two segments, by their size, which go with the last of them"""
    for size in (32 << 10, (32 << 10) + 1, 1 << 20, 2 << 20, (2 << 20) + 1):
        store.put(f"size{size}", size)
    store.check_without(c.hosts[0])
    assert all((len(segment_file.of_drive(h.drives[0])), len(files(h))) == (3, 3) for h in c.hosts)
    each(store.delete, list(store.bodies))
    eventually("no file", lambda: not any(map(files, c.hosts)))


def test_encrypted():
    with stored(settings="rotational: off", cipher_keys=("k1",)) as (c, store):
        store.put("sealed" + "k" * 1000, 1 << 20, headers=S3)
        store.check_without(c.hosts[0])
        assert all(len(segment_file.of_drive(h.drives[0])) == 1 for h in c.hosts)


def test_space(c, store):
    """Deleted chunks give their blocks back, and the sweep after a start makes the holes that a copy has filled"""
    host, paths = c.hosts[1], store.fill("k", 40, (FILE,))
    whole(c)
    before = blocks(host)
    each(store.delete, paths[::2])
    eventually("half the blocks", lambda: blocks(host) < 0.52 * before)
    with away(c, host):
        for path in files(host):
            path.write_bytes(path.read_bytes())
        assert blocks(host) > 0.9 * before
    eventually("the holes of the sweep", lambda: blocks(host) < 0.52 * before)
    store.check_without(c.hosts[2])


def test_damage(c, store):
    """Reads and scrubs find damage in an entry's units, head and label, and in a cut or removed segment"""
    def mended():
        kofn(c, "scrub", "start", "--wait")
        whole(c)
        assert all(kofn(c, "where", B, key).count("chunk whole") == 3 for key in living(store))
        eventually("nothing but the living entries", lambda: all(
            len(remains.chunk_files(h.drives[0])) == len(living(store)) for h in c.hosts))
        assert all(segment_file.is_segment(path) for h in c.hosts for path in files(h))

    def read():
        assert expect(c.get(B, "read"), 200).body == store.bodies[f"/{B}/read"]
        return "damaged" not in kofn(c, "where", B, "read")

    for key, slot, at in (("read", 0, 9000), ("head", 2, 3), ("label", 2, 70), ("units", 2, 9000)):
        store.put(key, FILE)
        whole(c)
        entry = entry_of(c, key, slot)
        flip(entry.path, entry.offset + at)
        assert "damaged" in kofn(c, "where", B, key)
    eventually("a read has it rebuilt", read)
    mended()
    for harm in (lambda path: os.truncate(path, path.stat().st_size // 2), os.unlink):
        each(harm, files(c.hosts[0]))
        store.put("after", FILE)
        mended()
    store.check_without(c.hosts[1])


def test_lost_index(c, store):
    """A drive that has lost its index keeps its entries where they are"""
    drive = c.hosts[2].drives[0]
    store.put("kept", FILE)
    whole(c)
    before = remains.chunk_files(drive)
    with away(c, c.hosts[2], sig=signal.SIGTERM):
        shutil.rmtree(drive / "index")
    logs(c.hosts[2], "gets a new index")
    store.check_without(c.hosts[0])
    assert remains.chunk_files(drive) == before


def test_compacted(c, store):
    """A compacted index knows its entries, and frees them later"""
    host, paths = c.hosts[1], store.fill("compacted", 4, (FILE,))
    whole(c)
    before = remains.chunk_files(host.drives[0])
    kofn(c, "drive", "compact", "n2/d1")
    store.check_without(c.hosts[0])
    assert remains.chunk_files(host.drives[0]) == before
    each(store.delete, paths)
    only_living(c, store)


def test_rescue(c, store):
    """A rescue reads past holes and a damaged head, and needs no index to name what it finds"""
    for key in ("first", "second"):
        store.put(key, FILE)
    whole(c)
    entry, drives = entry_of(c, "first", 2), [h.drives[0] for h in c.hosts]
    c.stop()
    Rescue(drives[1:]).has(living(store))
    flip(entry.path, entry.offset)
    pair = [entry.path.parents[2], next(d for d in drives if d != entry.path.parents[2])]
    assert list(Rescue(pair, status=1).lost) == ["first"]
    for drive in drives:
        shutil.rmtree(drive / "index")
    assert Rescue(drives, status=1).leftovers == living(store)


def test_moved():
    """Entries follow their slots to a new drive, and leave holes at the former one"""
    with stored(settings="trash_delay: 0s") as (c, store):
        store.fill("moved", 20, (FILE,))
        new = add_host(c)
        start_waiting(new)
        apply(c, file_of(c), "--wait", "--force")
        c.wait_ready([new])
        only_living(c, store)
        assert segment_file.of_drive(new.drives[0]) and all(map(segment_file.is_segment, files(new)))
        store.check_without(c.hosts[0])


def test_scattered():
    """Three of six entries that are damaged in different stripes are read and rebuilt"""
    with stored(drives_per_host=2, pools=[("default", "4+2", ", stripe_unit: 4096")]) as (c, store):
        store.put("k", FILE)
        whole(c)
        for slot in range(3):
            entry = entry_of(c, "k", slot)
            flip(entry.path, entry.units_at + slot * 4096)
        assert kofn(c, "where", B, "k").count("damaged") == 3
        store.check()
        kofn(c, "scrub", "start", "--wait")
        says(c, r"(?s)(chunk whole.*){6}", "where", B, "k")
