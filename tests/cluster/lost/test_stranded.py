"""test_stranded.py: so many drives are destroyed that partitions have fewer than R left, and the cluster recovers.

The short form runs only the first check.
"""
import json
import shutil
import signal

import pytest

from cluster import LONG
from heal_bed import SIZES, VERSIONING, B, each, says, stored, whole
from plan_bed import apply, file_of, listed, moves, slots
from program import kofn
from replacing import start
from stranding import TAGS, accept, destroy, replace
from wire import expect

pytestmark = pytest.mark.slow


def fill(c, store):
    """Returns an open upload."""
    c.make_bucket("kept")
    expect(store.ask("PUT", "/kept?versioning", VERSIONING), 200)
    store.delete(store.fill("k", 100 if LONG else 20, SIZES[:4])[2])
    store.fill("v", 10, (3000,), "kept")
    store.complete(*store.begin("parts", [200_000]))
    upload, _ = store.begin("open", [200_000])
    whole(c)
    return upload


def recovers(c, store, upload):
    """Returns the share of the objects that were lost."""
    assert expect(store.ask("GET", "/"), 200).body.count(b"<Bucket>") == 2
    for path in ("/kept?versions", f"/{B}?uploads"):
        expect(store.ask("GET", path), 200)
    paths = [p for p, body in store.bodies.items() if body is not None]
    assert len(c.list_keys(B)) == sum(p.startswith(f"/{B}/") for p in paths)
    lost = {p for p, a in zip(paths, each(lambda p: store.ask("GET", p), paths), strict=True) if a.status != 200}
    found = set(listed(c, "lost")) - {upload.id}
    assert found == lost and not listed(c, "waiting"), found ^ lost
    if lost:
        says(c, "kofn lost list", "status")
        assert "kofn lost forget" in kofn(c, "lost", "list")
    kofn(c, "lost", "forget", "--yes")
    store.bodies |= dict.fromkeys(lost)
    c.make_bucket("later")
    store.fill("new", 20, SIZES[:4], "later")
    store.check()
    whole(c)
    assert "No drive needs" in kofn(c, "lost", "accept")
    return len(lost) / len(paths)


def test_hosts():
    """two of three machines at 2+1 are replaced, but only with a person's word"""
    with stored() as (c, store):
        upload = fill(c, store)
        apply(c, file_of(c), "--wait")
        whole(c)
        for host in c.hosts[1:]:
            host.kill()
        for host in c.hosts[1:]:
            says(c, f"kofn host replace {host.id}", "cluster", "status")
            assert f"{host.id}/d1 is offline" in kofn(c, "lost", "accept", "--yes", ends=2)
            shutil.rmtree(host.dir)
            host.drives[0].mkdir(parents=True)
            c.write_config(host)
            kofn(c, "host", "replace", host.id)
            start(host)
        says(c, "kofn lost accept", "status")
        assert "nothing was changed" in kofn(c, "lost", "accept", text="no\n", ends=2)
        expect(store.ask("GET", "/"), 503)
        accept(c)
        assert 0.4 < recovers(c, store, upload) < 1
        apply(c, file_of(c), "--wait")


@pytest.mark.long
def test_half():
    """three of six drives at 4+2 are replaced, where only the buckets' records tell two pools apart"""
    with stored(drives_per_host=2, pools=[("default", "4+2", ""), ("twin", "4+2", "")]) as (c, store):
        upload, dead = fill(c, store), ("n1/d1", "n2/d2", "n3/d1")
        destroy(c, dead)
        replace(c, dead)
        accept(c)
        assert 0.4 < recovers(c, store, upload) < 1


@pytest.mark.long
def test_quarter():
    """three of twelve drives are replaced, and most objects stay"""
    with stored(drives_per_host=4, pool="4+2") as (c, store):
        upload, dead = fill(c, store), ("n1/d1", "n2/d2", "n3/d1")
        destroy(c, dead)
        replace(c, dead)
        accept(c)
        assert recovers(c, store, upload) < 0.3


@pytest.mark.long
def test_spares():
    """three of twelve drives are declared destroyed, and the other nine take their slots"""
    with stored(drives_per_host=4, pool="4+2") as (c, store):
        upload, dead = fill(c, store), ("n1/d1", "n2/d2", "n3/d1")
        destroy(c, dead)
        says(c, "some data has too few drives", "cluster", "status")
        for name in dead:
            kofn(c, "drive", "destroyed", name, "--yes")
        kofn(c, "cluster", "status", "--wait")
        assert not any(slots(c)[name] for name in dead)
        assert recovers(c, store, upload) < 0.3


@pytest.mark.long
def test_stale():
    """the last copy has missed writes and a layout, so the objects go back and the layout does not"""
    with stored(pool="1+2") as (c, store):
        upload, dead = fill(c, store), ("n2/d1", "n3/d1")
        begun, before = store.begin("begun", [3000]), dict(store.bodies)
        whole(c)
        c.hosts[0].kill(signal.SIGTERM)
        store.delete(store.fill("k", 5)[0])
        apply(c, file_of(c), host=1)
        destroy(c, dead)
        start(c.hosts[0])
        replace(c, dead)
        accept(c)
        assert moves(c)["layout"]
        store.bodies = before
        store.complete(*begun)
        assert recovers(c, store, upload) == 0
        apply(c, file_of(c), "--wait")


@pytest.mark.long
def test_records():
    """records and settings of buckets go with all their drives, and the other buckets serve again"""
    with stored("1 host", drives_per_host=6, pool="2+1") as (c, store):
        names, dead = [f"bucket{i}" for i in range(96)], [f"n1/d{i}" for i in range(1, 5)]
        each(c.make_bucket, names)
        each(lambda name: store.put("key", 3000, name), names)
        each(lambda name: store.ask("PUT", f"/{name}?tagging", TAGS), names)
        apply(c, file_of(c), "--wait")
        whole(c)
        destroy(c, dead)
        replace(c, dead)
        accept(c)
        entries = [json.loads(line) for line in kofn(c, "lost", "list", "--json").splitlines()]
        bare = {e["bucket"] for e in entries if e.get("settings")}
        left = [name for name in names if f">{name}<".encode() in expect(store.ask("GET", "/"), 200).body]
        assert bare and any(e["bucket"].startswith("_") for e in entries), entries
        kofn(c, "lost", "forget", "--yes")
        for name in names:
            expect(store.ask("GET", f"/{name}?tagging"), 200 if name in left and name not in bare else 404)
            if name not in left:
                c.make_bucket(name)
            store.put("key", 10, name)
        store.check()
        whole(c)
        apply(c, file_of(c), "--wait")


@pytest.mark.long
def test_restored():
    """a drive that was restored from a copy is not written off, and its chunks save the objects"""
    with stored("1 host", drives_per_host=3, pool="2+1") as (c, store):
        upload, host = fill(c, store), c.hosts[0]
        host.kill(signal.SIGTERM)
        shutil.copytree(host.drives[0], c.dir / "copy")
        start(host)
        store.put("empty", 0)
        whole(c)
        host.kill(signal.SIGTERM)
        shutil.rmtree(host.drives[0])
        (c.dir / "copy").rename(host.drives[0])
        destroy(c, ["n1/d2"])
        kofn(c, "drive", "replace", "n1/d2")
        assert "kofn drive check n1/d1 --trust" in kofn(c, "lost", "accept", "--yes", ends=2)
        kofn(c, "drive", "check", "n1/d1", "--trust")
        whole(c)
        assert recovers(c, store, upload) == 0
