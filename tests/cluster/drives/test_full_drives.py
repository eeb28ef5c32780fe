"""test_full_drives.py: deleting makes room on full drives without an operator, and they still take settings.

Each drive has a small file system of its own, in a mount namespace of the test."""
import base64
import contextlib
import hashlib
import itertools
import json
import os
import pathlib
import random
import shutil
import subprocess

import pytest

from cluster import Cluster
from heal_bed import VERSIONING, B, Store, drives, each, logs, whole
from program import kofn
from scratch import scratch
from wire import eventually, expect

pytestmark = [pytest.mark.skipif(os.geteuid() != 0, reason="loop devices need root"), pytest.mark.unshare("--mount")]
MKFS = {"ext4": ["-b4096", "-m0"], "xfs": [], "btrfs": []}
MIB = 1 << 20
RESERVE, ROOM = 32 * MIB, 24 * MIB
INLINE, SEGMENT, LARGE = 60_000, 200_000, 3 * MIB  # sizes of a chunk
EXPIRE = ("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>fill</Prefix></Filter>"
          "<Expiration><Days>1</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"
          "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")


def leave_free(disk, free):
    """Another program takes the rest of the disk."""
    with open(disk / "foreign", "ab") as foreign:
        while (more := shutil.disk_usage(disk).free - free) > 0:
            os.posix_fallocate(foreign.fileno(), os.fstat(foreign.fileno()).st_size, max(more // 2, 4096))
            subprocess.run(["sync", "-f", disk], check=True)  # btrfs counts late.


@contextlib.contextmanager
def small_disks(kind, hosts=1, pool="1+0", index_apart=False, mkfs=()):
    """Yields a cluster and its Store. Each drive, or each index, has ROOM for objects."""
    if not shutil.which(f"mkfs.{kind}") or kind not in pathlib.Path("/proc/filesystems").read_text():
        pytest.skip(f"there is no mkfs.{kind}, or the kernel lacks {kind}")
    if subprocess.run(["losetup", "--find"], capture_output=True).returncode:
        pytest.skip("there is no loop device")
    with scratch() as directory, contextlib.ExitStack() as stack:
        c = Cluster(directory, hosts=hosts, pool=pool, server="workers: 1\nlifecycle_day: 1s",
                    settings=f"index_map_bytes: 64MiB\nreserve_bytes: {RESERVE}\ninline_max: 64KiB\ntrash_delay: 0s")
        for host in c.hosts:
            image, disk = host.dir / "image", host.dir / "disk"
            for command in (["truncate", "-s", "320M", image], ["mkdir", disk],
                            [f"mkfs.{kind}", "-q", *MKFS[kind], *mkfs, image],
                            ["mount", "-o", "loop", image, disk], ["mkdir", disk / "d1"]):
                subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
            stack.callback(subprocess.run, ["umount", "-l", disk])
            if index_apart:
                host.index_path = disk / "d1"
            else:
                host.drives = [disk / "d1"]
        for host in c.hosts:
            c.write_config(host)
        whole(stack.enter_context(c).start())
        c.make_bucket(B)
        for host in c.hosts:
            leave_free(host.dir / "disk", RESERVE + ROOM)
        yield c, Store(c)
        assert not any("out of service" in host.log_text() for host in c.hosts)


def takes(store, key, size):
    body = random.randbytes(size)
    answer = store.c.put(B, key, body)
    assert answer.status in (200, 503, 507), answer
    if answer.status == 200:
        store.bodies[f"/{B}/{key}"] = body
    return answer.status == 200


def fill(store, size, prefix="fill"):
    """Writes until the drives are full, and returns the paths."""
    keys = (f"{prefix}{i}" for i in itertools.count())

    def is_full():
        while all(each(lambda key: takes(store, key, size), itertools.islice(keys, 8))):
            pass
        return not store.host.ready()

    eventually("the drives are full", is_full)
    return [path for path in store.bodies if path.startswith(f"/{B}/{prefix}")]


def has_room(store, *sizes):
    for size in sizes:
        eventually(f"there is room for {size} bytes", lambda size=size: takes(store, f"new{size}", size))


def configure(c, what, text):
    digest = base64.b64encode(hashlib.md5(text.encode()).digest()).decode()
    answer = c.request("PUT", f"/{B}?{what}", text, {"Content-MD5": digest})
    assert answer.status in (200, 204), answer


@pytest.mark.parametrize(("kind", "size"), [("ext4", INLINE), ("xfs", INLINE), ("ext4", SEGMENT)])
def test_some_deleted(kind, size):
    """The space of scattered objects serves large and small ones, also after a kill, and the others stay intact"""
    with small_disks(kind) as (c, store):
        paths = fill(store, size)
        each(store.delete, [path for i, path in enumerate(paths) if i % 4])
        has_room(store, LARGE, SEGMENT, INLINE)
        c.hosts[0].kill()
        c.start()
        has_room(store, LARGE + 1)
        assert "compacts" not in c.hosts[0].log_text()
        fill(store, size, "again")
        store.check()


def test_holes_on_a_disk_without_blocks():
    """An index that has given its free pages away still deletes when another program has taken them"""
    with small_disks("ext4") as (c, store):
        paths = fill(store, INLINE)
        each(store.delete, paths[100:])
        has_room(store, LARGE)
        with c.paused(), contextlib.suppress(OSError):
            leave_free(c.hosts[0].dir / "disk", 0)
        each(store.delete, paths[10:100])
        c.stop()  # This makes a checkpoint.
        c.start(wait="read")
        store.check()


def test_holes_while_root_keeps_the_disk_full():
    """Blocks that the index releases do not become available, but its log still takes deletes, also after a restart"""
    with small_disks("ext4", mkfs=["-m15"]) as (c, store):
        paths, disk = fill(store, INLINE), c.hosts[0].dir / "disk"
        each(store.delete, paths[100:])
        has_room(store, LARGE)
        c.stop()
        with open(disk / "of root", "wb") as taken:
            os.posix_fallocate(taken.fileno(), 0, shutil.disk_usage(disk).free + 40 * MIB)
        c.start(wait="read")
        store.delete(paths[0])
        logs(c.hosts[0], "a checkpoint of an index has failed")
        c.stop()
        c.start(wait="read")
        each(store.delete, paths[1:40])
        store.check()
        (disk / "of root").unlink()
        has_room(store, LARGE + 1)
        store.check()


def test_without_holes():
    """On btrfs small objects reuse the free pages, and a compaction makes room for large ones"""
    with small_disks("btrfs") as (c, store):
        each(store.delete, fill(store, INLINE)[20:])
        has_room(store, INLINE, LARGE)
        logs(c.hosts[0], "(?s)compacts its index.*in service again")
        store.check()


def test_index_apart():
    """Deleting makes room on the disk of the indexes"""
    with small_disks("ext4", index_apart=True) as (c, store):
        paths = fill(store, INLINE)
        configure(c, "versioning", VERSIONING.replace("Enabled", "Suspended"))
        for path in paths[20:]:
            expect(c.request("DELETE", f"{path}?versionId=null"), 204)
            store.bodies[path] = None
        has_room(store, LARGE, INLINE)
        store.check()


def test_lifecycle_in_a_cluster():
    """Full drives take a user, a long policy and a lifecycle rule, and that rule empties a versioned bucket"""
    with small_disks("ext4", hosts=3, pool="2+1") as (c, store):
        configure(c, "versioning", VERSIONING)
        paths = fill(store, 2 * INLINE)
        for host in c.hosts:
            leave_free(host.dir / "disk", RESERVE - 4 * MIB)
        eventually("all are full", lambda: all(drive["full"] for drive in drives(c.hosts[0]).values()))
        for size in (0, 100, 2 * SEGMENT, 2 * LARGE):
            assert not takes(store, "refused", size)
        kofn(c, "user", "add", "cleaner")
        configure(c, "policy", json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject",
             "Resource": [f"arn:aws:s3:::{B}/{i:0900}" for i in range(20)]}]}))
        configure(c, "lifecycle", EXPIRE)
        eventually("no version is left", lambda: b"<Version>" not in c.request("GET", f"/{B}?versions").body)
        store.bodies.update(dict.fromkeys(paths))
        has_room(store, 2 * LARGE, 100)
        store.check()
