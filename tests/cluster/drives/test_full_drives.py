"""test_full_drives.py: deleting makes room on full drives without an operator, and they still take settings.
A host also starts and serves when another program has taken the last block of a disk.

Each drive has a small file system of its own, in a mount namespace of the test."""
import base64
import contextlib
import errno
import hashlib
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess

import pytest

from cluster import Cluster
from growing import apply
from heal_bed import VERSIONING, B, Store, drives, each, logs, status, whole
from program import kofn
from scratch import scratch
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(400),
              pytest.mark.skipif(os.geteuid() != 0, reason="loop devices need root"),
              pytest.mark.unshare("--mount")]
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


def take_last_blocks(disk):
    """A new file can get a block that a long one cannot, and freed blocks return only with a sync."""
    for size in (16 * MIB, MIB, 65536, 4096, 4096, 4096):
        subprocess.run(["sync", "-f", disk], check=True)
        with pytest.raises(OSError) as refusal, open(disk / f"foreign{os.urandom(8).hex()}", "wb") as foreign:
            for offset in range(0, 320 * MIB, size):
                os.posix_fallocate(foreign.fileno(), offset, size)
        assert refusal.value.errno == errno.ENOSPC
    with contextlib.suppress(OSError):
        for _ in range(2000):
            (disk / f"foreign{os.urandom(8).hex()}").write_bytes(bytes(4096))


def give_back(disk):
    for path in disk.glob("foreign*"):
        path.unlink()
    subprocess.run(["sync", "-f", disk], check=True)


def reboot_full(c, sig=signal.SIGTERM):
    """The new mount empties the page cache."""
    for host in c.hosts:
        host.kill(sig)
    for host in c.hosts:
        subprocess.run(["umount", host.dir / "disk"], check=True)
        subprocess.run(["mount", "-o", "loop", host.dir / "image", host.dir / "disk"], check=True)
        take_last_blocks(host.dir / "disk")
    c.start(wait="read")


def boot_counter(host):
    drives = json.loads((host.dir / "state/state.json").read_text())["drives"]
    return next(drive["boot_counter"] for drive in drives if drive["name"].startswith(host.id))


@contextlib.contextmanager
def small_disks(kind, hosts=1, pool="1+0", holds="drives", mkfs=(), drives_per_host=1, index_mib=64, fails=False,
                trash_delay="0s"):
    """Yields a cluster and its Store. Each host has a disk with ROOM, which holds its state, index or drives."""
    if not shutil.which(f"mkfs.{kind}") or kind not in pathlib.Path("/proc/filesystems").read_text():
        pytest.skip(f"there is no mkfs.{kind}, or the kernel lacks {kind}")
    if subprocess.run(["losetup", "--find"], capture_output=True).returncode:
        pytest.skip("there is no loop device")
    with scratch() as directory, contextlib.ExitStack() as stack:
        c = Cluster(directory, hosts=hosts, pool=pool, drives_per_host=drives_per_host,
                    server="workers: 1\nlifecycle_day: 1s",
                    settings=f"index_map_bytes: {index_mib}MiB\nreserve_bytes: {RESERVE}\n"
                             f"inline_max: 64KiB\ntrash_delay: {trash_delay}")
        for host in c.hosts:
            image, disk = host.dir / "image", host.dir / "disk"
            for command in (["truncate", "-s", "320M", image], ["mkdir", disk],
                            [f"mkfs.{kind}", "-q", *MKFS[kind], *mkfs, image],
                            ["mount", "-o", "loop", image, disk]):
                subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
            stack.callback(subprocess.run, ["umount", "-l", disk])
            for name in ("state", "index", *(drive.name for drive in host.drives)):
                (disk / name).mkdir()
            if "state" in holds:
                (host.dir / "state").symlink_to(disk / "state")
            if "index" in holds:
                host.index_path = disk / "index"
            if "drives" in holds:
                host.drives = [disk / drive.name for drive in host.drives]
        for host in c.hosts:
            c.write_config(host)
        whole(stack.enter_context(c).start())
        c.make_bucket(B)
        for host in c.hosts:
            leave_free(host.dir / "disk", RESERVE + ROOM)
        yield c, Store(c)
        assert fails == any("out of service" in host.log_text() for host in c.hosts)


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


def delete_until_refused(c):
    """Adds deletion records, first in batches and then one at a time."""
    def refused(count):
        keys = "".join(f"<Object><Key>{os.urandom(200).hex()}</Key></Object>" for _ in range(count))
        body = f"<Delete>{keys}</Delete>".encode()
        digest = base64.b64encode(hashlib.md5(body).digest()).decode()
        return b"<Error" in c.request("POST", f"/{B}?delete", body, {"Content-MD5": digest}).body

    for count in (100, 1):
        assert any(refused(count) for _ in range(2000))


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


def test_deletes_with_the_default_trash_delay():
    """The trash waits briefly even without a free block, and the deletes meanwhile do not use up their reserve"""
    with small_disks("ext4", trash_delay="60s") as (c, store):
        paths = fill(store, INLINE)
        with c.paused(), contextlib.suppress(OSError):
            leave_free(c.hosts[0].dir / "disk", 0)
        each(store.delete, paths[10:])
        eventually("the space returns", lambda: shutil.disk_usage(c.hosts[0].dir / "disk").free > ROOM // 4)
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
    with small_disks("ext4", holds="index") as (c, store):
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


@pytest.mark.parametrize(("kind", "holds", "hosts", "drives_per_host"), [
    *((kind, "state drives", 1, 1) for kind in MKFS), ("xfs", "index", 1, 3),
    *(pytest.param(kind, holds, hosts, 1, marks=pytest.mark.long)
      for kind in MKFS for holds, hosts in (("state", 1), ("index", 1), ("state drives", 3)))])
def test_start_without_a_block(kind, holds, hosts, drives_per_host):
    """Hosts start, record that start, read and delete, and the deletes make room"""
    pool = "1+0" if hosts == drives_per_host else "2+1"
    with small_disks(kind, hosts, pool, holds, drives_per_host=drives_per_host) as (c, store):
        for host in c.hosts:
            give_back(host.dir / "disk")
        small, large = store.fill("small", 6, (100, INLINE, SEGMENT)), store.fill("large", 6, (16 * MIB,))
        for sig in (signal.SIGTERM, signal.SIGKILL, signal.SIGTERM):
            before = boot_counter(c.hosts[0])
            reboot_full(c, sig)
            assert boot_counter(c.hosts[0]) == before + 1
            store.delete(small.pop())
        store.check()
        each(store.delete, large)
        if holds == "index":
            give_back(c.hosts[0].dir / "disk")
        eventually("there is room", lambda: not subprocess.call(["sync", "-f", c.hosts[0].dir / "disk"])
                   and takes(store, "new", LARGE))
        assert not re.search("cannot write.*(state.json|serials|clock)", c.hosts[0].log_text())


@pytest.mark.parametrize(("kind", "spare"), [("ext4", True), ("ext4", False), ("btrfs", False)])
def test_restored_drive_and_full_state(kind, spare):
    """A drive from before a start on a full disk is noticed, also in a state directory of 0.4.0, which has no spare"""
    with small_disks(kind, pool="2+1", holds="state", drives_per_host=3) as (c, store):
        host = c.hosts[0]
        store.put("key", 100)
        c.stop()
        shutil.copytree(host.drives[0], host.dir / "copy")
        if not spare:
            (host.dir / "state/state.json.spare").unlink()
            for path in (host.dir / "state/serials", host.dir / "state/clock"):  # New files are copy-on-write.
                shutil.copyfile(path, path.with_suffix(".copy")).rename(path)
        reboot_full(c)
        host.kill()
        shutil.rmtree(host.drives[0])
        (host.dir / "copy").rename(host.drives[0])
        reboot_full(c)
        logs(host, "lacks transactions that it has acknowledged")
        store.check()
        give_back(host.dir / "disk")
        eventually("the state is saved", lambda: boot_counter(host) > 1)
        c.stop()
        c.start(wait="read")
        assert "user.kofn.0" not in os.listxattr(host.dir / "state/serials")


def test_new_drive_for_a_full_host():
    """The host stores the new layout although its state and all its drives are on a full disk"""
    with small_disks("ext4", pool="2+1", holds="state drives", drives_per_host=3) as (c, store):
        host = c.hosts[0]
        store.put("key", 100)
        host.drives.append(host.dir / "d4")
        host.drives[-1].mkdir()
        c.write_config(host)
        reboot_full(c)
        apply(c)
        eventually("the new drive is formatted", (host.dir / "d4/drive.id").exists)
        reboot_full(c, signal.SIGKILL)
        store.check()


def fill_inode(state):
    """XFS keeps a small directory in its inode. Leaves no room there for one more name."""
    for folder in state.glob("history-*"):
        shutil.rmtree(folder)
    for length in range(255, 0, -1):
        with contextlib.suppress(OSError):
            (state / ("x" * length)).hardlink_to(state / "lock")
            if state.stat().st_blocks:
                (state / ("x" * length)).unlink()
    assert not state.stat().st_blocks and list(state.glob("x*"))


def test_rebalance_past_a_full_host():
    """A host without any room stores each layout of a rebalance to another host's new drive"""
    with small_disks("xfs", hosts=2, pool="1+1", holds="state drives") as (c, store):
        grown, full = c.hosts
        store.put("key", 100)
        c.stop()
        grown.drives.append(grown.dir / "d2")
        grown.drives[-1].mkdir()
        for host in c.hosts:
            c.write_config(host)
        take_last_blocks(full.dir / "disk")
        c.start(wait="read")
        fill_inode(full.dir / "state")
        take_last_blocks(full.dir / "disk")
        apply(c)

        def has_moved():
            with c.paused(), contextlib.suppress(OSError), open(full.dir / "disk/foreign", "ab", 0) as foreign:
                for _ in range(ROOM // 4096):  # The other program takes each block that is freed.
                    foreign.write(bytes(4096))
            moves = status(full)["moves"]
            return len(drives(full)) == 3 and not moves["slots_left"] and not moves["slots_moving"]
        eventually("the rebalance ends", has_moved)
        assert "state/layout:" not in full.log_text()
        reboot_full(c, signal.SIGKILL)
        assert has_moved()
        store.check()


def test_failed_drive_and_full_state():
    """A state directory of 0.4.0 has no spare. The status says so, and a failed drive stays out until its check"""
    with small_disks("ext4", pool="2+1", holds="state", drives_per_host=3, fails=True) as (c, _):
        host = c.hosts[0]
        c.stop()
        (host.dir / "state/state.json.spare").unlink()
        reboot_full(c)
        eventually("the problem", lambda: status(host)["summary"]["code"] == "state_unsaved")
        shelf = host.drives[0].rename(host.dir / "shelf")
        logs(host, "is out of service")
        c.stop()
        shelf.rename(host.drives[0])
        reboot_full(c)
        assert not drives(host)["n1/d1"]["up"]
        give_back(host.dir / "disk")
        kofn(c, "drive", "check", "n1/d1")
        host.kill()
        whole(c.start())
        assert host.log_text().count("starting without n1/d1") == 1


def test_start_with_a_full_log():
    """Deletes leave room in the log for the next starts, while a trimmed index gets no block for a checkpoint"""
    with small_disks("ext4", mkfs=["-m15"]) as (c, store):
        paths, disk = fill(store, INLINE), c.hosts[0].dir / "disk"
        each(store.delete, paths[20:])
        has_room(store, LARGE)
        c.stop()
        index = disk / "d1/index/data.mdb"
        os.truncate(index, index.stat().st_size)  # Another program gets the blocks that it releases for a commit.
        for sig in (signal.SIGTERM, signal.SIGKILL) * 3:
            reboot_full(c, sig)
            assert any(c.delete(B, "one key").status != 204 for _ in range(5000))
            store.check()
        logs(c.hosts[0], "a checkpoint of an index has failed")
        give_back(disk)
        has_room(store, LARGE + 1)


def test_large_index_on_xfs():
    """An index that is larger than the free space keeps its blocks for deletes"""
    with small_disks("xfs", index_mib=128) as (c, store):
        disk = c.hosts[0].dir / "disk"
        give_back(disk)
        store.fill("first", 600, (INLINE,))
        leave_free(disk, RESERVE + ROOM)
        paths = fill(store, INLINE)
        c.stop()
        index = (disk / "d1/index/data.mdb").stat()
        assert index.st_size > shutil.disk_usage(disk).free
        reboot_full(c)
        assert (disk / "d1/index/data.mdb").stat().st_blocks * 512 - index.st_size >= 15 * MIB
        each(store.delete, paths)
        store.check()


@pytest.mark.parametrize("kind", ["ext4", *(pytest.param(kind, marks=pytest.mark.long) for kind in ("xfs", "btrfs"))])
def test_blocks_for_deletes_run_out(kind):
    """The drive then refuses delete markers, but stays in service and starts again"""
    with small_disks(kind, index_mib=16) as (c, store):
        configure(c, "versioning", VERSIONING)
        store.fill("kept", 3, (100, INLINE, LARGE))
        reboot_full(c)
        delete_until_refused(c)
        for sig in (signal.SIGKILL, signal.SIGTERM):
            store.check()
            reboot_full(c, sig)
        give_back(c.hosts[0].dir / "disk")
        has_room(store, LARGE)
