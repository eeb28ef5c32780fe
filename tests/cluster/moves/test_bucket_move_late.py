"""test_bucket_move_late.py: clients and hosts that are late for the switch of a bucket's pool."""
import contextlib
import random

import pytest

import remains
from heal_bed import FILE, SIZES, B, away, says, whole
from move_bed import blobs, move, pooled
from program import kofn
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(25)]


def test_slow_clients():
    """A GET that began in the old pool comes to its end, and a PUT that did gets a 503"""
    with pooled(settings="trash_delay: 10m") as (c, store), contextlib.closing(c.connection(c.hosts[1])) as get, \
            contextlib.closing(c.connection(c.hosts[2])) as put:
        path = store.complete(*store.begin("large", (10 << 20, 10 << 20, FILE)))
        old = blobs(c)
        get.request("GET", path, None, c.auth())
        answer = get.getresponse()
        put.request("PUT", f"/{B}/slow", random.randbytes(2 << 20), {**c.auth(), "Content-Length": (2 << 20) + 1})
        eventually("the PUT has begun", lambda: blobs(c) - old)
        move(c, "wide")
        eventually("the old rows are gone", lambda: all(remains.index_of(d)["trash"] for h in c.hosts for d in h.drives
                                                        if any(i in f for f in remains.chunk_files(d) for i in old)))
        assert answer.read() == store.bodies[path]
        put.send(b"x")
        assert put.getresponse().status == 503
        expect(c.get(B, "slow"), 404, "NoSuchKey")


def test_other_drives():
    """The switch waits for a host of the new pool, but not for one of the old pool, which drops its share later"""
    pools = [(name, shape, f", drives: [n1/{d}, n2/{d}, n3/{d}]")
             for name, shape, d in (("default", "1+2", "d1"), ("cold", "2+1", "d2"))]
    with pooled(pools=[*pools, ("pair", "1+1", ", drives: [n1/d1, n2/d1]")]) as (c, store):
        store.fill("k", 20, SIZES)
        store.complete(*store.begin("parts", (FILE,)))
        whole(c)
        with away(c, c.hosts[2]):
            kofn(c, "bucket", "move", B, "cold")
            says(c, "copying to cold.*\n  waiting: a drive of the new pool is offline", "bucket", "status")
            store.put("later", FILE)
            store.check()
            queue = c.hosts[0].admin_json("/admin/v1/heal")["entries"]
            assert {e["bucket"] for e in queue if e["pool"] == "cold"} == {B}, queue
        kofn(c, "bucket", "status", B, "--wait")
        with away(c, c.hosts[2]):
            kofn(c, "bucket", "move", B, "pair")
            says(c, "pool pair, .*clearing.*\n  waiting: ", "bucket", "status")
            store.put("last", FILE)
        kofn(c, "bucket", "status", B, "--wait")
        eventually("the old drives are empty", lambda: not any(remains.chunk_files(h.drives[1]) for h in c.hosts))
        store.check()


def test_missed_states():
    """A drive that was away is told the states of both instances while the copy runs, and not only after it"""
    def states(host):
        return [len(remains.index_of(d)["bkt"]) for d in host.drives]
    with pooled() as (c, store):
        store.fill("k", 100, (FILE,))
        whole(c)
        kofn(c, "heal", "bandwidth", "64KiB")
        with away(c, c.hosts[2]):
            kofn(c, "bucket", "move", B, "copies")
            says(c, "which has [1-9].*\n  waiting: a drive of the new pool is offline", "bucket", "status")
        eventually("it has the states", lambda: states(c.hosts[2]) == states(c.hosts[0]))
