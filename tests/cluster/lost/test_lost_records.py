"""test_lost_records.py: kofn's own records after a loss of drives: those that went back, and those without a chunk.

The short form runs only the first check.
"""
import signal

import pytest

import remains
from heal_bed import SIZES, VERSIONING, B, away, each, says, stored, whole
from move_bed import move, state
from plan_bed import apply, entries, file_of
from program import kofn
from stranding import TAGS, accept, destroy, replace
from wire import eventually, expect

DEAD = ("n1/d2", "n1/d3")


def buckets_without(c, drive, count):
    """Makes buckets, and returns some whose record is not on this drive."""
    names = [f"bucket{i:02}" for i in range(64)]
    each(c.make_bucket, names)
    whole(c)
    rows = repr(remains.index_of(drive)["row"])
    return [name for name in names if name not in rows][:count]


def test_without_chunks():
    """users, settings and the layout whose rows outlive all their chunks are given up, like many versions of a key"""
    with stored("1 host", drives_per_host=3, pool="2+1", settings="inline_max: 0") as (c, store):
        host = c.hosts[0]
        kofn(c, "user", "add", "ann")
        expect(store.ask("PUT", f"/{B}?tagging", TAGS), 200)
        expect(store.ask("PUT", f"/{B}?versioning", VERSIONING), 200)
        for _ in range(100):
            store.put("key", 3000)
        apply(c, file_of(c), "--wait")
        whole(c)
        host.kill(signal.SIGTERM)
        for path in (host.drives[0] / "data").glob("*/*"):
            path.unlink()
        destroy(c, DEAD)
        replace(c, DEAD)
        accept(c)
        wanted = {("kofn users, keys", False), ("kofn slot layout", False), (B, True), (B, False)}
        kofn(c, "scrub", "start", "--wait")  # The last drive has yet to notice that its files are gone.
        eventually("they are listed", lambda: wanted == {(e["bucket"], "settings" in e) for e in entries(c)})
        assert f"{len(entries(c))} forgotten, 0 lost" in kofn(c, "lost", "forget", "--yes")
        whole(c)
        expect(store.ask("GET", f"/{B}?tagging"), 404)
        assert b"<Version>" not in expect(store.ask("GET", f"/{B}?versions"), 200).body
        kofn(c, "user", "add", "ann")
        apply(c, file_of(c), "--wait")

        # The lost settings may have blocked public access, or locked versions.
        version = store.put("key", 10, headers={"x-amz-acl": "public-read"})
        expect(c.request("GET", version, auth=False), 403)
        expect(store.ask("DELETE", version), 403)
        expect(store.ask("PUT", f"/{B}?versioning", VERSIONING), 403)
        expect(store.ask("DELETE", f"/{B}?policy"), 204)
        expect(c.request("GET", version, auth=False), 200)
        store.delete(version)


@pytest.mark.long
def test_missed_move():
    """a record that has missed its bucket's move is mended, and no order harms the bucket until then"""
    with stored("1 host", drives_per_host=4, pool="2+1") as (c, store):
        host = c.hosts[0]
        twins = "".join(f"  - {{name: {n}, k: 1, m: 1, drives: [n1/d3, n1/d4]}}\n" for n in ("one", "two"))
        host.config.write_text(file_of(c).replace("pools:\n", "default_pool: default\npools:\n" + twins))
        apply(c, file_of(c), "--wait")
        names = untold, cancelled = buckets_without(c, host.drives[3], 2)
        for name in names:
            store.fill("old", 8, SIZES[:4], name)
        kofn(c, "heal", "bandwidth", "0")
        kofn(c, "bucket", "move", cancelled, "two")
        says(c, "kofn heal bandwidth", "bucket", "status", cancelled)
        with away(c, host, sig=signal.SIGTERM):
            host.drives[0].rename(c.dir / "aside")
        kofn(c, "heal", "bandwidth", "auto")
        for name in names:
            kofn(c, "bucket", "move", name, "two", "--force")
        for name in names:
            says(c, "pool two, .*clearing", "bucket", "status", name)
            store.fill("new", 8, SIZES[:4], name)
            store.delete(c.path(name, "old2"))
        host.kill(signal.SIGTERM)
        (c.dir / "aside").rename(host.drives[0])
        destroy(c, DEAD)
        replace(c, DEAD)
        accept(c)
        assert state(c, untold)["pool"] == "default"

        says(c, "waiting: .*kofn lost mend", "bucket", "status", cancelled)
        for name, pool in ((cancelled, "default"), (untold, "one")):
            assert "kofn lost mend" in kofn(c, "bucket", "move", name, pool, "--force", ends=2)
        expect(store.ask("DELETE", f"/{untold}"), 503)
        assert sorted(e["bucket"] for e in entries(c) if e["state"] == "outdated") == names
        assert "kofn lost mend" in kofn(c, "lost", "list")
        assert "2 mended" in kofn(c, "lost", "mend")
        for name in names:
            assert kofn(c, "bucket", "status", name, "--wait").splitlines()[-1].startswith(f"{name}: pool two")
            store.put("last", 3000, name)
        store.check()
        whole(c)
        assert not entries(c) and "0 mended" in kofn(c, "lost", "mend")
        with away(c, host, sig=signal.SIGTERM):
            host.drives[3].rename(c.dir / "aside")
        store.check()


@pytest.mark.long
def test_missed_order():
    """a record that has missed only the order is mended too, and the bucket can move again"""
    with stored("1 host", drives_per_host=4, pools=[("default", "2+1", ""), ("two", "2+1", "")]) as (c, store):
        host = c.hosts[0]
        name, = buckets_without(c, host.drives[3], 1)
        store.put("empty", 0, name)
        with away(c, host, sig=signal.SIGTERM):
            host.drives[0].rename(c.dir / "aside")
        kofn(c, "bucket", "move", name, "two", "--force")
        says(c, "a drive of the new pool is offline", "bucket", "status", name)
        assert not entries(c)
        host.kill(signal.SIGTERM)
        (c.dir / "aside").rename(host.drives[0])
        destroy(c, DEAD)
        replace(c, DEAD)
        accept(c)
        with away(c, host, sig=signal.SIGTERM):
            host.drives[3].rename(c.dir / "aside")
        assert "0 mended, 1 outdated" in kofn(c, "lost", "mend", ends=1)
        with away(c, host, sig=signal.SIGTERM):
            (c.dir / "aside").rename(host.drives[3])
        assert "1 mended" in kofn(c, "lost", "mend")
        assert "pool default" in kofn(c, "bucket", "status", name, "--wait")
        move(c, "two", name)
        store.check()
