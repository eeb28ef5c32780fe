"""test_quota_faults.py: a quota and its figures while a host dies and returns."""

from heal_bed import B, away, metric, pool, stored, whole
from program import kofn
from quota_bed import announced, holds, limit, refused
from wire import eventually, expect


def test_death():
    """a dead host's claim comes free, a live one's stays, and a drive that lacks rows does not speak for them"""
    with stored(repair="bandwidth: 0") as (c, store):
        first, second, victim = c.hosts
        limit(c, "--bytes", "100000")
        old = store.fill("old", 10)
        with announced(c, second, "slow", 9000) as (slow, living), announced(c, victim, "lost", 90000) as (_, dying):
            assert living == dying == 100
            with away(c, victim):
                store.fill("new", 60, (1500,))
                slow.send(bytes(9000))
                assert slow.getresponse().status == 200
                store.delete(old[0])
        c.wait_same_sight()
        holds(victim, 99900, 70)
        refused(c.put(B, "more", bytes(101), host=victim))

        def split():
            said = pool(first)
            return said["degraded_by_spare"][0] >= 61 and said["whole"] == 70 - said["degraded_by_spare"][0]
        eventually("the status tells whole objects from degraded ones", split)
        kofn(c, "heal", "bandwidth", "auto")
        whole(c)
        eventually("all objects are whole", lambda: metric(first, "kofn_pool_objects_whole") == 70)
        first.kill()
        c.wait_sight(victim, [first], up=False)
        holds(victim, 99900, 70)
        assert not metric(victim, "kofn_pool_objects_whole"), "objects are called whole while a drive is away"
        expect(c.put(B, "last", bytes(100), host=victim), 200)
        refused(c.put(B, "more", bytes(1), host=second))
