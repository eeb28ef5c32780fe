"""One directory grows to three hosts without allow_unsafe_layout, and its first pool is removed."""
import concurrent.futures
import contextlib
import itertools
import re
import shutil
import signal
import subprocess
import threading

import pytest

from cluster import Cluster
from growing import add_hosts, all_see, apply, file_of, restart
from program import kofn
from replacing import fill, reads, start
from scratch import scratch
from wire import eventually, expect, running

pytestmark = pytest.mark.seconds(40)

FIRST, SAFE = ("first", "1+0", ""), ("default", "2+1", "")


def check(c, path):
    return subprocess.run([c.binary, "config", "check", path], capture_output=True, text=True, check=True).stdout


def pools(host):
    return [p["name"] for p in host.admin_json("/admin/v1/status")["pools"]]


def all_have(c, *names):
    eventually(f"every host has the pools {names}", lambda: all(pools(h) == ["system", *names] for h in c.hosts))


def create(c, bucket, pool, host=0):
    return c.request("PUT", f"/{bucket}", headers={"x-kofn-pool": pool}, host=host)


def grow(c):
    first = c.hosts[0]
    fill(c)
    c.pools = [FIRST, SAFE]
    new = add_hosts(c, 2)
    said = check(c, new[0].config)
    assert "apply to a new cluster" in said and "only a cluster that already has this pool" in said, said
    assert "allow_unsafe_layout" not in said, said
    said = check(c, file_of(c))
    assert "that this host has stored" in said and "The file differs" in said and "any 1" not in said, said
    c.pools = [FIRST, SAFE, ("bare", "2+0", "")]
    said = apply(c, status=2)
    assert "pools[bare]: one host would hold 1 of the 2 chunks" in said and "add hosts" not in said, said
    c.pools = [SAFE]
    assert "first is missing, but it is the default pool" in apply(c, status=2)
    c.pools = [FIRST, SAFE]
    assert "pool first, 1+0: its data stays where it is" in apply(c, "--wait")
    all_see(c.hosts)
    reads(c, new[0])
    assert "The file differs" not in check(c, new[0].config)
    said = check(c, first.config)
    assert "pool `system`: 1+2" in said and "W 2, R 2: reads survive the loss of any 1 host" in said, said
    assert "chunks would survive more" not in said, said


def remove(c):
    first, _, last = c.hosts
    c.pools = [FIRST]
    assert "default is missing, but it is the default pool" in apply(c, status=2)
    c.pools = [SAFE]
    for said in (kofn(first, "cluster", "plan", file_of(c), ends=2), apply(c, status=2)):
        assert "pool first cannot be removed, because it has bucket bucket" in said, said
        assert "`kofn bucket move --all POOL` moves every bucket of the cluster" in said, said
    kofn(first, "heal", "bandwidth", "0")
    kofn(first, "bucket", "move", "bucket", "default", "--force")
    assert "the move of bucket bucket uses it" in apply(c, status=2)
    kofn(first, "heal", "bandwidth", "auto")
    kofn(first, "bucket", "status", "bucket", "--wait")
    assert "pool first is removed" in kofn(first, "cluster", "plan", file_of(c))
    assert "pool first is removed" in apply(c, "--wait")
    all_have(c, "default")
    expect(create(c, "late", "first", host=last), 400)
    assert "no such pool `first`" in kofn(first, "bucket", "move", "--all", "first", ends=2)
    assert b'"first"' not in first.request_admin("GET", "/metrics")[1]
    assert "first" not in first.admin_json("/admin/v1/cluster")["topology"]
    assert "differs from the cluster's stored membership" in restart(last)
    assert "pool `first`" not in check(c, last.config)
    all_see(c.hosts)
    c.wait_whole()
    reads(c, last)


def remove_beside_a_creator(c):
    """The name returns with another code. Whichever wins, a bucket that was acknowledged takes objects."""
    c.pools = [SAFE, ("first", "1+2", "")]
    apply(c, "--wait")
    all_have(c, "default", "first")
    stop = threading.Event()

    def creator():
        for i in itertools.takewhile(lambda _: not stop.wait(0.05), itertools.count()):
            answer = create(c, f"race-{i}", "first", host=1 + i % 2)
            assert answer.status in (200, 400, 503), answer
            if answer.status == 200:
                expect(c.put(f"race-{i}", "key", b"x"), 200)
                expect(c.delete(f"race-{i}", "key"), 204)
                expect(c.request("DELETE", f"/race-{i}"), 204)

    c.pools = [SAFE]
    with concurrent.futures.ThreadPoolExecutor() as threads:
        racing = threads.submit(creator)
        try:
            for _ in range(5):
                done = subprocess.run([c.binary, "cluster", "apply", file_of(c), "--force", c.hosts[0].admin],
                                      capture_output=True, text=True, check=False)
                assert done.returncode == 0 or "it has bucket race-" in done.stderr, done
        finally:
            stop.set()
        racing.result()
    apply(c, "--wait")
    all_have(c, "default")
    assert b"race-" not in expect(c.request("GET", "/"), 200).body


def test_one_directory_grows_and_pools_go():
    with running(hosts=1, pools=[FIRST]) as c:
        grow(c)
        remove(c)
        remove_beside_a_creator(c)


@pytest.fixture(scope="module")
def c():
    with running(pools=[SAFE, ("x", "2+1", "")]) as c:
        yield c


def test_remove_with_a_dead_host():
    """The empty pool has no copy of what the dead host had, and a queue for it. Neither outlasts the pool."""
    with running(pools=[SAFE, ("one", "1+1", ", drives: [n2/d1, n3/d1]"), ("two", "1+2", "")]) as c:
        first, _, dead = c.hosts
        fill(c)
        dead.kill()
        c.wait_sight(first, [dead], up=False)
        expect(create(c, "brief", "two"), 200)
        expect(c.put("brief", "key", b"x" * 100_000), 200)
        expect(c.delete("brief", "key"), 204)
        expect(c.request("DELETE", "/brief"), 204)
        assert not first.ready()
        c.pools = [SAFE]
        assert "host n3 does not answer" in apply(c, status=2)
        apply(c)
        c.wait_ready([first])
        for directory in (*dead.drives, dead.dir / "state"):
            shutil.rmtree(directory)
            directory.mkdir()
        kofn(first, "host", "replace", "n3")
        start(dead)
        all_have(c, "default")
        c.wait_whole()
        kofn(first, "scrub", "start")
        eventually("every scrub ends", lambda: all(d["scrub"]["finished_ms"] and not d["scrub"]["runs"] for h in
                                                   first.admin_json("/admin/v1/status")["hosts"] for d in h["drives"]))
        assert "0 lost, 0 waiting" in kofn(first, "lost", "list")
        first.kill(signal.SIGTERM)
        reads(c, dead)


def test_force_does_not_wait_for_hung_hosts():
    """A host that stalls does not blame its peers for their silence, so it stays connected to the hung ones."""
    wide = ("default", "3+2", "")
    with running(hosts=5, pools=[wide, ("x", "2+1", "")], server="peer_timeout: 1h\nworkers: 1") as c, \
            concurrent.futures.ThreadPoolExecutor() as threads:
        first, hung = c.hosts[0], c.hosts[3:]
        c.wait_whole()
        c.pools = [wide]
        try:
            for host in hung:
                host.kill(signal.SIGSTOP)
            applied = threads.submit(apply, c)
            while not concurrent.futures.wait([applied], timeout=5).done:
                first.kill(signal.SIGSTOP)
                concurrent.futures.wait([applied], timeout=1.5)
                first.kill(signal.SIGCONT)
            applied.result()
        finally:
            for host in hung:
                host.kill(signal.SIGCONT)
        all_have(c, "default")


@contextlib.contextmanager
def behind(host):
    """The host hears of new layouts, but adopts none, because it cannot store them."""
    paths = [directory / "layout" for directory in (*host.drives, host.dir / "state")]

    def block(path):
        path.unlink(missing_ok=True)
        with contextlib.suppress(FileExistsError):  # The host has just written it.
            path.mkdir()
        return path.is_dir()

    eventually("no layout can be stored", lambda: all(block(p) for p in paths if not p.is_dir()))
    yield
    for path in paths:
        path.rmdir()


def wait_unmoved(host):
    eventually("the move is cancelled", lambda: re.fullmatch(r"bucket: pool default, [^;\n]*\n",
                                                             kofn(host, "bucket", "status", "bucket")))


def test_an_apply_waits_for_a_host_that_is_behind(c):
    first, _, last = c.hosts
    fill(c)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        with behind(last):
            c.pools = [SAFE]
            refusal = threads.submit(apply, c, "--force", status=2)
            assert not concurrent.futures.wait([refusal], timeout=3).done, refusal.result()
            eventually("the pool is closed", lambda: first.admin_json("/admin/v1/cluster")["layout"])
            expect(create(c, "late", "x", host=last), 200)
            expect(c.put("late", "key", b"x", host=last), 200)
            kofn(last, "bucket", "move", "bucket", "x", "--force")
            eventually("the move waits",
                       lambda: "the new pool is being removed" in kofn(first, "bucket", "status", "bucket"))
            kofn(first, "bucket", "move", "bucket", "default")
        assert "pool x cannot be removed" in refusal.result()
    wait_unmoved(first)
    assert expect(c.get("late", "key"), 200).body == b"x"
    expect(c.delete("late", "key"), 204)
    expect(c.request("DELETE", "/late"), 204)


@pytest.mark.after("test_an_apply_waits_for_a_host_that_is_behind")
def test_a_move_to_a_removed_pool_is_cancelled(c):
    first, _, last = c.hosts
    eventually("the pool is open", lambda: last.admin_json("/admin/v1/cluster")["layout"] ==
               first.admin_json("/admin/v1/cluster")["layout"])
    with behind(last):
        last.process.send_signal(signal.SIGSTOP)
        try:
            eventually("the connection is dropped", lambda: "silent for too long" in first.log_text())
            assert re.findall(r"host (\S+) does not answer, and --force", apply(c)) == [last.id]
        finally:
            last.process.send_signal(signal.SIGCONT)
        c.wait_ready()
        kofn(last, "bucket", "move", "bucket", "x", "--force")
    wait_unmoved(first)
    all_have(c, "default")
    expect(c.put("bucket", "key", b"x"), 200)
    reads(c, first)


@pytest.mark.after("test_a_move_to_a_removed_pool_is_cancelled")
def test_a_host_that_is_behind_deletes_no_bucket_of_a_new_pool(c):
    with behind(c.hosts[2]):
        c.pools = [SAFE, ("x", "1+1", ", drives: [n1/d1, n2/d1]")]
        apply(c)
        eventually("the new pool takes a bucket", lambda: create(c, "full", "x").status == 200)
        expect(c.put("full", "key", b"x"), 200)
        expect(c.request("DELETE", "/full", host=2), 503)
    all_have(c, "default", "x")
    expect(c.request("DELETE", "/full", host=2), 409)


def test_no_first_start_with_an_unsafe_pool():
    with scratch() as directory, Cluster(directory, pools=[FIRST, SAFE]) as c:
        first = c.start(wait=None).hosts[0]
        eventually("the first host refuses", lambda: not first.alive())
        assert first.process.returncode == 2 and "cluster.allow_unsafe_layout" in first.log_text()
        assert not any(list(d.iterdir()) for h in c.hosts for d in h.drives)
