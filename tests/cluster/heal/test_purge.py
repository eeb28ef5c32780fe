"""test_purge.py: what is deleted leaves the index, and an index that is full says so and still takes deletes."""
import itertools
import random
import shutil
import time

import pytest

from heal_bed import (
    FILE,
    PURGE_S,
    QUICK_PURGE,
    SIZES,
    TAGS,
    VERSIONING,
    B,
    away,
    drives,
    each,
    logs,
    metric,
    says,
    stored,
    whole,
)
from program import kofn
from purge_bed import counts, wait_counts
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]


def litter(store, plain, versioned):
    """Leaves two empty buckets, and each kind of record that only the purge removes."""
    for path in (*store.fill("k", 20, SIZES[:4], plain), store.put("k" * 1024, 1, plain), f"/{plain}/never",
                 store.put("new", 1, plain, {"If-None-Match": "*"}),
                 store.complete(*store.begin("parts", (FILE,), plain))):
        store.delete(path)
    expect(store.ask("PUT", f"/{plain}/promised", b"", {"If-Match": '"0"'}), 404)
    expect(store.begin("aborted", (FILE, 10), plain)[0].abort(), 204)
    versions = [store.put("v", size, versioned) for size in SIZES[:4]]
    expect(store.ask("PUT", versions[1] + "&tagging", TAGS), 200)
    marker = store.ask("DELETE", f"/{versioned}/v").headers["x-amz-version-id"]
    for path in (*versions, f"/{versioned}/v?versionId={marker}"):
        store.delete(path)


def make_versioned(store, bucket):
    store.c.make_bucket(bucket)
    expect(store.ask("PUT", f"/{bucket}?versioning", VERSIONING), 200)


def test_records():
    """Tombstones, promises, marks, uploads, registers and buckets go, but not while a drive is away; versions stay"""
    with stored(repair=QUICK_PURGE, settings="trash_delay: 0s") as (c, store):
        make_versioned(store, "versions")
        hidden = store.put("hidden", FILE, "versions") + "&tagging"
        store.delete("/versions/hidden")
        expect(store.ask("PUT", hidden, TAGS), 200)  # The tags of an older version stand in a register.
        store.bodies[hidden] = expect(store.ask("GET", hidden), 200).body
        upload = store.begin("open", (FILE,))
        store.complete(*store.begin("kept", (FILE,)))
        whole(c)
        eventually("the first purge", lambda: not counts(c).keys() & {"prom", "purge", "und", "drop", "trash"}, 90)
        before = counts(c)
        litter(store, B, "versions")
        c.make_bucket("gone")
        make_versioned(store, "gone-versions")
        litter(store, "gone", "gone-versions")
        store.begin("forgotten", (FILE,), "gone")
        missed = store.fill("missed", 10)
        whole(c)
        with away(c, c.hosts[2]):
            for path in (*missed, "/gone", "/gone-versions"):
                store.delete(path)
            time.sleep(1.5 * PURGE_S)
            eventually("the deletions wait", lambda: metric(c.hosts[0], "kofn_purge_waiting") >= len(missed))
            assert c.list_keys(B) == ["kept"]
        wait_counts(c, before)
        assert metric(c.hosts[0], "kofn_purge_rows_total") >= 30
        store.complete(*upload)
        store.check_without(c.hosts[0])


def test_full_index():
    """A full index warns, refuses PUTs and readiness, takes deletes, is used again, and shrinks by a compact"""
    with stored("1 host", settings="index_map_bytes: 16MiB\ninline_max: 64KiB\ntrash_delay: 0s",
                repair=QUICK_PURGE) as (c, store):
        host, names, paths = c.hosts[0], itertools.count(), []
        index = host.drives[0] / "index" / "data.mdb"

        def put(size):
            paths.append(path := f"/{B}/fill{next(names)}")
            answer = store.ask("PUT", path, random.randbytes(size))
            assert answer.status in (200, 503, 507) and len(paths) < 5000, answer
            return answer.status != 507

        store.fill("kept", 5, SIZES)
        assert metric(host, "kofn_drive_index_limit_bytes", "d1") == 16 << 20
        while metric(host, "kofn_drive_index_used_bytes", "d1") < 0.81 * (16 << 20):
            assert all(each(put, [120_000] * 8))
        logs(host, "index is 80 % full")
        assert host.ready()
        while any(each(put, [120_000] * 4)):
            pass
        assert not put(3000) and not put(0)
        logs(host, "index is 90 % full")
        store.delete(paths[0])  # A little free space must not make the drive ready for a single write.
        eventually("the purge", lambda: metric(host, "kofn_purge_rows_total") >= 3)
        says(c, "(?s)(is|are) full\\n action: .*FULL .*its index is full", "status")
        says(c, "INDEX FULL", "status", "--verbose")
        assert metric(host, "kofn_drive_full") >= 2 and not host.ready() and host.ready("read")
        kofn(c, "ready", "write", ends=1)
        each(store.delete, [f"/{B}/{i:0400}" for i in range(1500)])
        each(store.delete, paths)
        eventually("room", lambda: metric(host, "kofn_purge_waiting") == 0 and host.ready())
        grown = index.stat().st_size
        each(store.delete, store.fill("again", 100, (120_000,)))
        assert index.stat().st_size <= grown
        eventually("free pages", lambda: metric(host, "kofn_drive_index_used_bytes", "d1") < 2 << 20)
        kofn(c, "drive", "compact", "n1/d1")
        assert index.stat().st_size < grown / 2, (index.stat().st_size, grown)
        whole(c)
        assert "lacks transactions" not in host.log_text()
        store.check()


def set_reserve(c, host, reserve):
    with away(c, host):
        c.settings = f"reserve_bytes: {reserve}"
        c.write_config(host)
    c.wait_same_sight()


def test_full_drives():
    """One full drive costs new objects their spare, two refuse them, and heal goes on when there is room"""
    with stored(settings="index_map_bytes: auto") as (c, store):
        n1, n2, n3 = c.hosts
        assert 0.99 < drives(n1)["n1/d1"]["index_limit_bytes"] / shutil.disk_usage(c.dir).total < 1.01
        set_reserve(c, n3, "1000TiB")
        paths = store.fill("k", 4, (FILE,))
        logs(n3, "n3/d1 is full.*drive.reserve_bytes keeps 1048576000 MiB")
        says(c, "(?s)reads survive 0 more.*new objects have only 0 chunks to spare", "status", "--verbose")
        assert metric(n1, "kofn_pool_new_object_spare", "default") == 0 and n1.ready()
        says(c, "set aside: .*(full|room|space)", "heal", "list")
        says(c, "the last heal on n3/d1 ended with: the drive or its index is full", "status", host=2)
        set_reserve(c, n2, "1000TiB")
        eventually("no host is ready for writes", lambda: not any(h.ready() for h in c.hosts))
        expect(c.put(B, "refused", random.randbytes(FILE)), 507)
        store.delete(paths[0])
        for host in (n2, n3):
            set_reserve(c, host, "64MiB")
        store.check_without(n1)
