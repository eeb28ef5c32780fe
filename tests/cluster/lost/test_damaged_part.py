"""test_damaged_part.py: `kofn lost list` names the object of a damaged part, which the heal queue cannot."""
from heal_bed import FILE, FILES_ONLY, B, flip, status, stored
from plan_bed import listed
from program import kofn
from wire import eventually, expect


def test_named_and_kept():
    """Its other bytes can be read, so `kofn lost forget` leaves it"""
    with stored("1 host", drives_per_host=1, pool="1+0", settings=FILES_ONLY) as (c, store):
        path = store.complete(*store.begin("parts", [FILE]))
        chunk, = c.hosts[0].drives[0].glob("data/*/*")
        assert not listed(c, "damaged")
        flip(chunk, at=FILE)
        kofn(c, "scrub", "start", "--wait", ends=None)
        eventually("the object is named", lambda: listed(c, "damaged") == [f"/{B}/parts"])
        kofn(c, "lost", "forget", "--yes", ends=None)
        assert expect(store.ask("GET", path, headers={"Range": "bytes=0-9"}), 206).body == store.bodies[path][:10]
        flip(chunk, at=FILE)  # A sound part can be in the heal queue too, as in a rebalance.
        assert not listed(c, "damaged")
        store.delete(path)
        eventually("the status is healthy", lambda: status(c.hosts[0])["summary"]["verdict"] == "healthy")
