"""The pool system gains and drops copies while clients work, and buckets and users survive what the pools do."""
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import shutil
import signal
import subprocess
import threading

import pytest

from growing import add_hosts, all_see, apply, file_of
from program import kofn
from record_copies import NAMES, copies, has_records, make, make_records
from replacing import fill, reads, start, swap
from single import Single
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]


@contextlib.contextmanager
def creating(c, prefix, create=make, pause=0.1):
    """A client makes buckets for as long as N changes, and repeats no request. Yields their names."""
    made, stop = [], threading.Event()

    def client():
        for i in itertools.takewhile(lambda _: not stop.wait(pause), itertools.count()):
            create(c, f"{prefix}-{i}")
            made.append(f"{prefix}-{i}")

    with concurrent.futures.ThreadPoolExecutor() as threads:
        working = threads.submit(client)
        try:
            yield made
        finally:
            stop.set()
        working.result()


def reaches(c, count):
    eventually(f"the pool system has {count} copies", lambda: copies(c.hosts[0]) == (count, count), timeout=120)


def grows_to_five(c):
    """The pool of the objects stays on the first hosts, so that only the pool system has to move."""
    first = c.hosts[0]
    c.pools = [*c.pools, ("wide", "4+2", "")]
    add_hosts(c, 3)
    kofn(first, "heal", "bandwidth", "0")
    after = json.loads(kofn(first, "cluster", "plan", file_of(c), "--json"))["pools"][0]["after"]
    assert after["reads"]["hosts"] == after["writes"]["hosts"] == 2, after
    said = apply(c)
    assert "copies of bucket and user metadata changes from 3 to 5" in said and "pool system, 1+4" in said, said
    assert "the copies of buckets and users go from 3 to 5" in kofn(first, "cluster", "status")
    all_see(c.hosts)
    with creating(c, "grown") as made:
        kofn(first, "heal", "bandwidth", "auto")
        reaches(c, 5)
    assert "Buckets and users have 5 copies" in kofn(first, "cluster", "status", "--wait")
    c.wait_whole()
    for lost, asked in ((c.hosts[:2], c.hosts[5]), (c.hosts[1:3], c.hosts[4])):
        for host in lost:
            host.kill()
        has_records(c, asked, NAMES + made)
        for host in lost:
            start(host)
        all_see(c.hosts)


def shrinks_to_three(c):
    """One of the hosts that leave is dead, and the mover is killed on the way."""
    first, staying = c.hosts[0], c.hosts[:3]
    c.hosts[-1].kill()
    c.wait_sight(first, c.hosts[-1:], up=False)
    c.pools = c.pools[:1]
    assert "copies of bucket and user metadata changes from 5 to 3" in apply(c, hosts=staying)
    eventually("a copy leaves", lambda: (moves := first.admin_json("/admin/v1/cluster"))["slots_moving"]
               or moves["copies"] < 5)
    first.kill()
    start(first)
    assert "Buckets and users have 3 copies" in kofn(first, "cluster", "status", "--wait")
    c.wait_whole()
    for host in (*c.hosts[3:], first):
        host.kill()
    has_records(c, staying[1])
    reads(c, staying[1])


def test_one_directory_and_back():
    with running(hosts=1, pool="1+0") as c:
        host = c.hosts[0]
        make_records(c)
        host.drives += [host.dir / "d2", host.dir / "d3"]
        for directory in host.drives:
            directory.mkdir(exist_ok=True)
        c.pools = [("default", "1+0", ", drives: [n1/d3]"), ("safe", "2+1", "")]
        with creating(c, "grown") as made:
            assert "copies of bucket and user metadata changes from 1 to 3" in apply(c)
            reaches(c, 3)
        kofn(host, "cluster", "status", "--wait")
        c.make_bucket("objects", headers={"x-kofn-pool": "safe"})
        expect(c.put("objects", "key", b"kept"), 200)
        c.wait_whole()

        host.kill(signal.SIGTERM)
        swap(host.drives[0])
        subprocess.run([c.binary, "rescue", *host.drives[1:], "--to", c.dir / "saved"], check=True)
        assert (c.dir / "saved/objects/key").read_bytes() == b"kept"
        c.write_config(host)
        start(host)
        c.wait_ready([host], "read")
        has_records(c, host, NAMES + made)
        kofn(host, "drive", "replace", "n1/d1", "--wait")

        expect(c.delete("objects", "key"), 204)
        expect(c.request("DELETE", "/objects"), 204)
        c.pools, host.drives = [("default", "1+0", "")], host.drives[2:]
        with creating(c, "shrunk") as more:
            assert "copies of bucket and user metadata changes from 3 to 1" in apply(c, "--wait")
        c.wait_whole()
        host.kill(signal.SIGTERM)
        c.write_config(host)
        start(host)
        c.wait_ready([host])
        has_records(c, host, NAMES + made + more)


def test_grows_to_five_and_shrinks_to_three():
    with running(pools=[("default", "2+1", ", drives: [n1/d1, n2/d1, n3/d1]")]) as c:
        fill(c)
        make_records(c)
        grows_to_five(c)
        shrinks_to_three(c)


@pytest.mark.parametrize("added", ["drives", "hosts"])
def test_second_copy_waits_until_every_loop_sees_its_drive(added):
    """With two copies a write needs the new drive, so a loop that still takes it for down would answer 503."""
    def create(c, name):
        expect(c.request("PUT", f"/{name}"), 200)

    with running(hosts=1, pool="1+0") as c:
        host = c.hosts[0]
        c.pools = [("default", "1+0", ", drives: [n1/d1]"), ("safe", "1+1", "")]
        if added == "hosts":
            add_hosts(c, 1)
        else:
            host.drives.append(host.dir / "d2")
            host.drives[-1].mkdir()
        with creating(c, "grown", create, pause=0.02):
            apply(c)
            reaches(c, 2)


def test_apply_does_not_stripe_one_directory():
    with running(hosts=1, pool="1+0") as c:
        added = c.hosts[0].dir / "d2"
        added.mkdir()
        c.hosts[0].drives.append(added)
        for pools in ([("default", "1+0", "")], [("default", "1+0", ", drives: [n1/d1]")],
                      [("default", "1+0", ""), ("safe", "1+1", "")]):
            c.pools = pools
            assert "`kofn cluster grow" in apply(c, status=2)
        assert ("n1/d2 is on the system disk" in apply(c)) == (added.stat().st_dev == os.stat("/").st_dev)


def test_changes_of_one_directory_that_stripe_nothing():
    with running(hosts=1, pool="1+0") as c:
        host = c.hosts[0]
        own, host.drives = host.drives, [host.dir / "d2"]
        host.drives[0].mkdir()
        assert "would spread" not in kofn(host, "cluster", "plan", file_of(c))
        host.drives, c.pools = own, [("default", "1+0", ""), ("safe", "2+1", "")]
        add_hosts(c, 2)
        assert "would spread" not in kofn(host, "cluster", "plan", file_of(c))


def test_grow_from_one_volume(work):
    """The command goes on after the host was killed, and the first volume can then be lost."""
    dirs = [work / name for name in ("first", "b", "c")]
    for directory in dirs:
        directory.mkdir()
    host = Single(work, dirs[:1], {"container": "oci", "KOFN_SERVER_CONSOLE_LISTEN": "off",
                                   "KOFN_DRIVE_RESERVE_BYTES": "64MiB"})
    admin = host.admin.removeprefix("http://")
    grow, keys = ["cluster", "grow", *dirs[1:], admin], [f"/bucket/{i}" for i in range(10)]

    def ask(method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(host.address, host.s3_port, timeout=60)) as connection:
            connection.request(method, path, body)
            answer = connection.getresponse()
            assert answer.status == 200
            return answer.read()

    with host.running():
        ask("PUT", "/bucket")
        for key in keys:
            ask("PUT", key, key * 1000)
        assert "on one file system" in kofn(*grow, ends=2)
        kofn("heal", "bandwidth", "0", admin)
        with subprocess.Popen([host.binary, *grow, "--force"]) as first:
            try:
                eventually("the new pool", lambda: "redundant" in kofn("cluster", "show", admin))
                assert f"drives: ['local{dirs[0]}/kofn_drive']" in kofn("cluster", "show", admin)
            finally:
                host.kill()
        assert first.returncode == 1
        eventually("the restart", host.start(host.env).ready)
        kofn("heal", "bandwidth", "auto", admin)
        assert "pool default is removed" in kofn(*grow)
        assert " is added" not in kofn(*grow)
        kofn("heal", "watch", admin)
    shutil.rmtree(dirs[0])
    shutil.rmtree(work / "state")
    host.drives = dirs
    with host.running():
        assert all(ask("GET", key) == key.encode() * 1000 for key in keys)
    assert "differs" not in host.log_text()


def test_a_grown_store_ignores_no_directory(work):
    dirs = [work / name for name in "abcde"]
    for directory in dirs[:4]:
        directory.mkdir()
    host = Single(work, dirs[:3], {"KOFN_SERVER_CONSOLE_LISTEN": "off", "KOFN_DRIVE_RESERVE_BYTES": "64MiB"})
    admin = host.admin.removeprefix("http://")
    with host.running():
        kofn("cluster", "grow", dirs[3], admin, "--force")
    assert f"there is no directory {dirs[4]}" in kofn("server", *dirs, env=host.env, ends=2)
    dirs[4].mkdir()
    host.drives = dirs
    with host.running():
        eventually("the warning", lambda: f"{dirs[4]} is not used" in " ".join(kofn("status", admin).split()))
    shutil.rmtree(dirs[3])
    host.drives = [*dirs[:3], f"{dirs[0]}/../d/", work / "typo"]  # A lost drive must not stop the host.
    with host.running():
        assert "is not used" not in kofn("status", admin)
