"""test_clones.py: a copy of a host is refused beside the original, and "whole" is true whichever of them is left."""
import concurrent.futures
import signal

from cloning import WORDS, copy_of, problem, wait_reported, write_through
from cluster import SWITCHES
from heal_bed import FILE, B, logs, start, status, stored, whole
from peer_tls_bed import set_encrypt
from wire import eventually, expect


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
    """The original must not disprove a write that all holders had accepted, because its client may have had a 200."""
    with stored(binary=SWITCHES) as (c, store), concurrent.futures.ThreadPoolExecutor() as client:
        original, path = c.hosts[2], c.path(B, "last")
        with copy_of(original) as clone:
            store.fill("original", 8)
            whole(c)
            original.kill(signal.SIGTERM)
            clone.start({"KOFN_TEST_STOP_AFTER_ACCEPTS": "3"})
            logs(clone, "n3/d1: the scrub has finished")
            c.wait_whole(clone)
            store.bodies[path] = bytes(FILE)
            client.submit(c.request, "PUT", path, store.bodies[path], host=clone)
            eventually("all holders have accepted", lambda: all(
                slot.get("rows") for slot in clone.admin_json(f"/admin/v1/where?bucket={B}&key=last")["slots"]))
        start(c, original)
        store.check_without(c.hosts[0])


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
