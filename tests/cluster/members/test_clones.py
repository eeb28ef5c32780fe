"""test_clones.py: a copy of a host is refused beside the original, and "whole" is true whichever of them is left."""
import signal

import pytest

from cloning import STOPS, WORDS, copy_of, die_before_commit, problem, redirect, run_ahead, wait_reported, write_through
from cluster import SWITCHES
from failing_disk import build_preload
from heal_bed import B, away, drives, logs, start, status, stored, whole
from peer_tls_bed import set_encrypt
from program import kofn
from slow_clock import SlowClock
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]


def test_clone_is_refused():
    """Every host reports the clone, which can write nothing, and the cluster is whole only after it has stopped."""
    with stored(drives_per_host=2, pool="4+2", server="workers: 2") as (c, store), copy_of(c.hosts[2]) as clone:
        clone.start()
        wait_reported(*c.hosts)
        eventually("the clone knows", lambda: "this one is refused" in problem(clone))
        for host in c.hosts[:2]:
            logs(host, f"refused host n3 from 127.0.0.1: {WORDS} n3")
        expect(c.put(B, "refused", b"x", host=clone), 503)
        write_through(store, c.hosts[2], "original")
        for host in c.hosts:
            now = status(host)
            assert WORDS not in (now["summary"]["problem"] or "") or not now["heal"]["whole"], now
        clone.kill()
        store.check_without(c.hosts[0])
        logs(c.hosts[1], "n2/d2: the compare has finished")


def test_old_copy_serves_meanwhile():
    """An old copy that no host can reach takes writes while the original is off, and the original gets them."""
    with stored() as (c, store), copy_of(c.hosts[2]) as clone:
        original = c.hosts[2]
        original.kill()
        start(c, original)
        whole(c)
        store.fill("original", 8)
        original.kill(signal.SIGTERM)
        clone.start()
        logs(clone, "n3/d1: the scrub has finished")
        write_through(store, clone, "clone")
        clone.kill()
        start(c, original)
        store.check_without(c.hosts[0])


def test_copy_dies_before_commit():
    """The original must not disprove a write that all holders had accepted. This copy is old, and has rejoined."""
    with stored(binary=SWITCHES) as (c, store):
        original = c.hosts[2]
        with copy_of(original) as clone:
            store.fill("original", 8)
            whole(c)
            original.kill(signal.SIGTERM)
            clone.start(STOPS)
            logs(clone, "n3/d1: the scrub has finished")
            c.wait_whole(clone)
            die_before_commit(store, clone)
        start(c, original)
        store.check_without(c.hosts[0])


def test_copy_dies_in_first_write():
    """The copy's serial stays below the original's, which also restarts before it meets another host."""
    with stored(binary=SWITCHES) as (c, store):
        *others, original = c.hosts
        with copy_of(original) as clone:
            run_ahead(store, original)
            start(c, *others)
            start(c, clone, env=STOPS)
            c.wait_whole(clone)
            die_before_commit(store, clone)
        with away(c, *others, sig=signal.SIGTERM):
            for _ in range(2):
                original.kill(signal.SIGTERM)
                original.start()
                eventually("its drive is open", lambda: problem(original))
        store.check_without(c.hosts[0])


def test_original_dies_before_recording_loss():
    """The original greets the others with a higher serial than the copy's, and its disk takes no write after that."""
    with stored(binary=SWITCHES) as (c, store):
        *others, original = c.hosts
        with copy_of(original) as clone:
            run_ahead(store, original)
            start(c, *others)
            start(c, clone, env=STOPS)
            c.wait_whole(clone)
            die_before_commit(store, clone)
        hangs = c.dir / "hangs"
        with away(c, *others, sig=signal.SIGTERM):
            original.start({"LD_PRELOAD": str(build_preload(c.dir)), "FAILING_DIRECTORY": str(original.drives[0]),
                            "HANGING_pwrite": str(hangs), "ASAN_OPTIONS": "verify_asan_link_order=0"})
            eventually("its drive is open", lambda: problem(original))
            hangs.touch()
        logs(original, "pwrite hangs")
        for host in others:
            eventually("it has greeted", lambda host=host: all(h["connected"] for h in status(host)["hosts"]))
        original.kill()
        start(c, original)
        store.check_without(c.hosts[0])


def test_copy_dies_with_gateway():
    """The copy has the host's address and is only a holder. The gateway, which alone had its ack, stays away."""
    with stored(binary=SWITCHES) as (c, store):
        gateway, witness, original = c.hosts
        with copy_of(original) as clone:
            redirect(clone, clone, original.peer_port)
            run_ahead(store, original)
            start(c, witness, clone)
            start(c, gateway, env=STOPS)
            c.wait_whole(gateway)
            die_before_commit(store, gateway, clone)
        original.start()
        eventually("the original is judged", lambda: "lacks transactions" in original.log_text()
                   or drives(witness)["n3/d1"]["state"] == "up")
        expect(c.get(B, "last", host=witness), 503)
        start(c, gateway)
        store.check_without(gateway)


def test_copy_opens_late_and_dies():
    """The copy has the host's address, and dies before the others have asked it for its drive's serial."""
    clock = SlowClock(100)
    with stored(binary=SWITCHES) as (c, store):
        *others, original = c.hosts
        with copy_of(original) as clone:
            redirect(clone, clone, original.peer_port)
            run_ahead(store, original)
            start(c, *others, env=clock.env)
            aside = clone.drives[0].rename(clone.dir / "aside")
            clone.drives[0].mkdir()
            start(c, clone, env=STOPS)
            for host in others:
                eventually("the copy is known", lambda host=host: all(h["connected"] for h in status(host)["hosts"]))
            with clock:
                aside.rename(clone.drives[0])
                kofn(clone, "drive", "check", "n3/d1")
                eventually("its drive is open", lambda: drives(clone)["n3/d1"]["state"] == "up")
                die_before_commit(store, clone)
        start(c, original)
        store.check_without(c.hosts[0])


def test_live_copy_of_unreachable_host():
    """The copy shares all boots with the original, whose later serials no other host can ask for."""
    with stored(binary=SWITCHES) as (c, store):
        c.hosts[2].kill(signal.SIGTERM)
        with copy_of(c.hosts[2]) as unreachable:
            start(c, unreachable, env=STOPS)
            c.wait_whole(unreachable)
            with copy_of(unreachable) as copy:
                # The scrub stands in for earlier writes, which this gateway would never finish.
                kofn(unreachable, "scrub", "start", "--wait")
                die_before_commit(store, unreachable)
                redirect(copy, copy, c.hosts[2].peer_port)
                start(c, copy)
                c.wait_whole(copy)
                store.check()


def test_power_cut_is_no_clone():
    """A host returns at a new address while its old connections are open and silent."""
    with stored() as (c, store):
        old = c.hosts[2]
        old.kill(signal.SIGTERM)
        set_encrypt(old, "on")
        start(c, old)
        whole(c)
        store.fill("before", 8)
        whole(c)
        try:
            with copy_of(old, announces=True, resumes=False) as new:
                c.hosts[2] = new
                start(c, new)
                whole(c)
                store.check()
                assert not any(WORDS in host.log_text() for host in c.hosts)
        finally:
            old.kill()
