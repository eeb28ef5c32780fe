"""test_clones_admitted.py: both copies of a host have been admitted, or the other hosts restart."""
import signal

import pytest

from cloning import copy_of, problem, redirect, wait_reported, write_through
from heal_bed import logs, start, stored
from wire import eventually

pytestmark = pytest.mark.slow


def test_original_wakes_up():
    """The copy takes the place of a suspended host, which is refused when it wakes, and serves after the copy."""
    with stored() as (c, store), copy_of(c.hosts[2], announces=True, resumes=False) as clone:
        start(c, clone)
        for host in c.hosts[:2]:
            c.wait_whole(host)
        write_through(store, clone, "clone")
        c.hosts[2].kill(signal.SIGCONT)
        wait_reported(*c.hosts)
        clone.kill()
        store.check_without(c.hosts[0])


def test_hosts_reach_different_copies():
    """n1 meets only the original and n2 only the copy. They find that out from each other, and refuse one."""
    with stored() as (c, store):
        n1, n2, original = c.hosts
        c.stop()
        with copy_of(original) as clone:
            redirect(n2, original, clone.peer_port)
            redirect(original, n2, n2.console_port)  # Nothing listens there.
            redirect(clone, n1, n1.console_port)
            for host in (original, clone):  # The refused one may never be seen ready.
                host.start()
            start(c, n1, n2)
            wait_reported(n1, n2)
            eventually("one is refused", lambda: any("this one is refused" in problem(h) for h in (original, clone)))
            write_through(store, n1, "first")
            write_through(store, n2, "second")
        for host in (n2, original):
            host.kill()
            c.write_config(host)
        start(c, n2, original)
        store.check_without(n1)


def test_compare_outlasts_restart():
    """Hosts that stop while a clone runs compare when they start again."""
    with stored() as (c, _):
        with copy_of(c.hosts[2]) as clone:
            clone.start()
            logs(c.hosts[0], "the compare has finished")
            c.stop()
        c.hosts[0].log.unlink()
        c.start()
        logs(c.hosts[0], "the compare has finished")
