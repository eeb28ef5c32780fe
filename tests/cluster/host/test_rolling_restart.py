"""Hosts restart one after the other under load. A stopping host waits for the heal that needs its chunks."""
import signal

import pytest

from heal_bed import FILE, away, logs, start, status, stored
from rolling import Load, restart
from wire import eventually, running


def test_rolls():
    """one retry mends every request of a rolling restart"""
    with running(server="workers: 2") as c:
        c.wait_whole()
        with Load(c) as load:
            for host in c.hosts:
                restart(host, load)
        assert not load.failures(retries=1), load.failures(retries=1)


def test_hands_over():
    """a stopping host serves its drives until the others can do without them"""
    with stored(repair="bandwidth: 512KiB") as (c, store):
        with away(c, c.hosts[2]):
            store.fill("missed", 16, [FILE])
        c.wait_same_sight()
        assert c.hosts[1].kill(signal.SIGTERM) == 0
        store.check()


def test_gives_up():
    """a heal that stands still does not hold a stopping host for the whole grace"""
    with stored(server="shutdown_grace: 1h") as (c, store):
        c.hosts[2].kill()
        store.fill("missed", 3, [FILE])
        start(c, c.hosts[2], env={"KOFN_REPAIR_BANDWIDTH": "0"})
        c.wait_same_sight()
        assert c.hosts[1].kill(signal.SIGTERM) == 0
        logs(c.hosts[1], r"\d objects and parts cannot be read until this host is back")


@pytest.mark.parametrize(("hosts", "pool", "silent"), [(3, "2+1", 2), (6, "4+2", 3)], ids=["lacks", "holds"])
def test_silent_peer(hosts, pool, silent):
    """a host that is connected but misses a poll may yet be healed, but a stop does not rely on its chunks"""
    with stored(hosts=hosts, pool=pool, repair="bandwidth: 0") as (c, store):
        stopping, late = c.hosts[1:3]
        with away(c, late):
            store.fill("missed", 3, [FILE])
        c.wait_same_sight()
        eventually("the queue", lambda: status(stopping)["heal"]["queued"] >= 3)
        c.hosts[silent].kill(signal.SIGSTOP)
        assert stopping.kill(signal.SIGTERM) == 0
        assert "waiting for the heal of" in stopping.log_text()
