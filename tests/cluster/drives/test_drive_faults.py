"""test_drive_faults.py: what a host does when a file system freezes, shuts down or fills, or its maps do not fit.

As root, the disks are loop devices in a mount namespace of the test's own."""
import contextlib
import fcntl
import os
import pathlib
import random
import re
import shutil
import struct
import subprocess
import time

import pytest

from cluster import BINARY, Cluster
from failing_disk import build_preload
from heal_bed import FILE, B, Store, drives, each, logs, whole
from scratch import scratch
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

FS_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="loop devices need root")


def test_no_writable_map():
    """A host maps no file of a drive for writing, because a write there can hang or kill any thread"""
    with running("1 host") as c:
        maps = [line.split() for line in pathlib.Path(f"/proc/{c.hosts[0].pid}/maps").read_text().splitlines()]
        modes = [line[1] for line in maps if line[-1].startswith(f"{c.hosts[0].dir}/d")]
        assert modes == ["r--s"] * 6, modes  # the tree and the log of each


def test_small_address_space():
    """Twelve drives share an address space of 39 bits equally"""
    front = ["prlimit", f"--as={1 << 39}"]
    if subprocess.run([*front, BINARY, "version"], capture_output=True).returncode:
        pytest.skip("a sanitizer needs more")
    with running("1 host", drives_per_host=12, prefixes=[front], settings="index_map_bytes: 4TiB") as c:
        limits = [d.get("index_limit_bytes") for d in drives(c.hosts[0]).values()]
        assert limits == [(1 << 17) // 12 << 20] * 12, limits


@pytest.mark.parametrize("call, gateway", [("mdb_cursor_get", 0), ("preadv2", 0), ("splice", 1)])
def test_cached_read_hangs(work, call, gateway):
    """A read of the index or of a cached chunk that begins to hang holds up none of the host's other drives"""
    with Cluster(work / "c", hosts=3, drives_per_host=2, pool="4+2", server="workers: 1") as c:
        host, trigger = c.hosts[0], work / "trigger"
        env = {"LD_PRELOAD": str(build_preload(work)), "FAILING_DIRECTORY": str(host.drives[0]),
               f"HANGING_{call}": str(trigger),
               "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
        for h in c.hosts:
            h.start(env if h is host else None)
        c.wait_ready()
        c.make_bucket(B)
        store = Store(c)
        store.fill("k", 8, (1 << 20,))
        whole(c)

        def read_all(through):
            for path, body in store.bodies.items():
                assert expect(c.request("GET", path, host=through), 200).body == body
            return f"{call} hangs" in host.log_text()

        read_all(c.hosts[gateway])
        trigger.touch()
        try:
            eventually("the call hangs", lambda: read_all(c.hosts[gateway]))
            read_all(host)
            store.put("meanwhile", 100)
        finally:
            trigger.unlink()
        whole(c)
        store.check()


@contextlib.contextmanager
def on_disk(kind, *options, quota=None, **shape):
    """Yields a cluster of one host, its Store, and its first drive, which has a file system of its own."""
    if not shutil.which(f"mkfs.{kind}") or kind not in pathlib.Path("/proc/filesystems").read_text():
        pytest.skip(f"there is no mkfs.{kind}, or the kernel lacks {kind}")
    if subprocess.run(["losetup", "--find"], capture_output=True).returncode:
        pytest.skip("there is no loop device")
    with scratch() as directory, contextlib.ExitStack() as stack:
        c = Cluster(directory, hosts=1, server="workers: 1", **shape,
                    settings="index_map_bytes: 16MiB\nreserve_bytes: 16MiB\ntrash_delay: 0s\nrotational: off")
        image, drive = c.dir / "image", c.hosts[0].drives[0]
        for command in (["truncate", "-s", "320M", image], [f"mkfs.{kind}", "-q", *options, image],
                        ["mount", "-o", "loop", image, drive]):
            subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        stack.callback(subprocess.run, ["umount", "-l", drive])
        for words in (["quota", "enable"], ["quota", "rescan", "-w"], ["qgroup", "limit", quota]) if quota else ():
            subprocess.run(["btrfs", *words, drive], check=True, stdout=subprocess.DEVNULL)
        whole(stack.enter_context(c).start())
        c.make_bucket(B)
        yield c, Store(c), drive


@contextlib.contextmanager
def first_drive_on(kind):
    with on_disk(kind, drives_per_host=3) as (c, store, drive):
        store.fill("k", 8, (100, FILE))
        whole(c)
        subprocess.run(["sync", "-f", drive], check=True)  # Only a clean page asks its file system before a write.
        yield c, store, drive


@pytest.mark.parametrize("kind", ["ext4", "xfs", "btrfs"])
@as_root
@pytest.mark.unshare("--mount")
def test_freeze(kind):
    """A host reads, writes and reports while one of its file systems is frozen"""
    with first_drive_on(kind) as (c, store, drive):
        store.put("last", 100)
        subprocess.run(["fsfreeze", "-f", drive], check=True)
        try:
            store.check()
            store.put("frozen", 100)
            store.fill("large", 6, (3 << 20, FILE))
            store.check()
            eventually("the status names the drive", lambda: drives(c.hosts[0])["n1/d1"]["slow"])
            assert drives(c.hosts[0])["n1/d2"]["up"]
            page = c.hosts[0].request_admin("GET", "/metrics")[1].decode()
            assert re.search(r'kofn_drive_busy_seconds.drive="n1/d1". [1-9]', page), page
        finally:
            subprocess.run(["fsfreeze", "-u", drive], check=True)
        whole(c)
        store.check()
        assert "n1/d1: slow: an operation took" in c.hosts[0].log_text()


@pytest.mark.parametrize("kind", ["ext4", "xfs", "btrfs"])
@as_root
@pytest.mark.unshare("--mount")
def test_filled(kind):
    """Deletes go on when another program has taken the last block"""
    with on_disk(kind, pool="1+0") as (c, store, drive):
        store.fill("k", 30, (10_000,))
        with open(drive / "foreign", "wb", buffering=0) as foreign:
            for size in (16 << 20, 1 << 20, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(foreign.fileno(), os.fstat(foreign.fileno()).st_size, size)
        deletes_make_room(c, store, drive, FILE)


@as_root
@pytest.mark.unshare("--mount")
def test_frozen_at_start():
    """A host starts without a drive whose file system is frozen, and takes it back after the thaw"""
    with first_drive_on("ext4") as (c, store, drive):
        host = c.hosts[0]
        host.kill()
        subprocess.run(["fsfreeze", "-f", drive], check=True)
        try:
            host.start()
            logs(host, "starting without n1/d1: .* has not answered")
            eventually("it serves", host.ready)
            store.check()
            store.put("frozen", 100)
        finally:
            subprocess.run(["fsfreeze", "-u", drive], check=True)
        whole(c)
        store.check()


def free_bytes(drive):
    subprocess.run(["sync", "-f", drive], check=True)
    return shutil.disk_usage(drive).free


def deletes_make_room(c, store, drive, size):
    """The drive says that it is full, and serves reads and deletes until it is not."""
    eventually("it is full", lambda: drives(c.hosts[0])["n1/d1"]["full"] and not c.hosts[0].ready())
    expect(c.put(B, "more", random.randbytes(size)), 507)
    store.check()
    for path in list(store.bodies):
        store.delete(path)
    (drive / "foreign").unlink(missing_ok=True)
    eventually("it has room", lambda: free_bytes(drive) and c.put(B, "more", random.randbytes(size)).status == 200)
    assert "out of service" not in c.hosts[0].log_text()


def put_until_refused(c, store, size):
    body = os.urandom(size)
    for number in range(len(store.bodies), 200):
        if (answer := c.put(B, f"k{number}", body)).status != 200:
            break
        store.bodies[f"/{B}/k{number}"] = body
    expect(answer, 507)


@pytest.mark.parametrize("kind", ["ext4", "xfs", "btrfs"])
@as_root
@pytest.mark.unshare("--mount")
def test_holes(kind):
    """Deleted entries of a segment give their space back"""
    with on_disk(kind, pool="1+0") as (c, store, drive):
        paths = store.fill("k", 120, (FILE,))
        before = free_bytes(drive)
        each(store.delete, [path for i, path in enumerate(paths) if i % 3])
        eventually("the space is back", lambda: free_bytes(drive) - before > 70 * FILE)
        store.check()


@pytest.mark.parametrize("kind", ["ext4", "xfs"])
@as_root
@pytest.mark.unshare("--mount")
def test_shut_down(kind):
    """A file system that shuts down takes only its own drive out of service"""
    with first_drive_on(kind) as (c, store, drive):
        fd = os.open(drive, os.O_RDONLY)
        fcntl.ioctl(fd, FS_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(fd)
        store.fill("after", 4, (100, FILE))
        eventually("the drive leaves service", lambda: not drives(c.hosts[0])["n1/d1"]["up"])
        store.check()


@pytest.mark.parametrize("kind", ["ext4"])
@as_root
@pytest.mark.unshare("--mount")
def test_inodes(kind):
    """A drive without inodes is full, and says why"""
    with on_disk(kind, "-b", "4096", "-N", "64", pool="1+0") as (c, store, drive):
        put_until_refused(c, store, 1_200_000)
        logs(c.hosts[0], "n1/d1 is full: its file system has no inodes left")
        deletes_make_room(c, store, drive, 1_200_000)


@pytest.mark.parametrize("kind", ["btrfs"])
@as_root
@pytest.mark.unshare("--mount")
def test_quota(kind):
    """A drive is full at its btrfs quota"""
    with on_disk(kind, quota="48M", pool="1+0") as (c, store, drive):
        # A look at the free space during a PUT counts its chunk twice, until the next look a second later.
        for _ in range(2):
            put_until_refused(c, store, 3 << 20)
            free_bytes(drive)
            time.sleep(1.1)
        assert drives(c.hosts[0])["n1/d1"]["total_bytes"] == 48 << 20
        deletes_make_room(c, store, drive, 3 << 20)
