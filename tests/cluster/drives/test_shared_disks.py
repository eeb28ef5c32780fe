"""test_shared_disks.py: drives that share a disk count as one, in the status, in plans and in the usable space."""
import contextlib
import os
import pathlib
import shutil
import subprocess

import pytest

from cluster import Cluster
from heal_bed import B, Store, away, status, whole
from plan_bed import file_of, plan
from program import kofn
from scratch import scratch
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.unshare("--mount")]

MIB = 1 << 20
SETTINGS = "reserve_bytes: 1MiB\nindex_map_bytes: 64MiB\nrotational: off"


def sh(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def cluster(**options):
    """Yields a cluster that has not started, and a function that mounts a file system for as long as it lives."""
    with scratch() as top, contextlib.ExitStack() as mounts, Cluster(top, settings=SETTINGS, **options) as c:
        def mount(path, *source):
            path.mkdir(exist_ok=True)
            sh("mount", *(source or ("-t", "tmpfs", "none")), path)
            mounts.callback(sh, "umount", "-l", path)
            return path
        yield c, mount


def test_separate_disks_and_a_shared_index():
    with cluster(hosts=1, drives_per_host=4, pools=[("default", "2+2", ", write_quorum: 4")]) as (c, mount):
        host = c.hosts[0]
        for drive in host.drives:
            mount(drive)
        whole(c.start())
        said = kofn(c, "status")
        assert "can lose 2 drives, but writes would stop" in said and "count as one" not in said, said
        with away(c, host):
            host.index_path = mount(host.dir / "ssd")
            c.write_config(host)
        whole(c)
        said = kofn(c, "status")
        assert "cannot lose a drive" in said and "count as one" in said, said
        assert "count as one" in kofn("config", "check", host.config)


def test_another_host_and_its_new_drive():
    """The host that answers has drives on separate disks, so it must ask the others"""
    with cluster(hosts=2, drives_per_host=2, pools=[("default", "1+2", "")]) as (c, mount):
        for drive in (*c.hosts[0].drives, c.hosts[1].drives[0]):
            mount(drive)
        whole(c.start())
        assert status(c.hosts[0])["summary"]["drives_may_fail"] == 1
        with away(c, c.hosts[1]):
            c.hosts[1].drives.append(c.hosts[1].dir / "d3")
            c.hosts[1].drives[-1].mkdir()
            for host in c.hosts:
                c.write_config(host)
        whole(c)
        planned = plan(c, file_of(c))["pools"][-1]
        assert (planned["before"]["reads"]["drives"], planned["after"]["reads"]["drives"]) == (1, 0), planned


def test_new_drives_share_their_free_space():
    """Each of the new drives would fit alone"""
    with cluster(hosts=1, drives_per_host=2, pool="1+1") as (c, mount):
        host = c.hosts[0]
        whole(c.start())
        c.make_bucket(B)
        Store(c).fill("k", 8, (4 * MIB,))
        whole(c)
        disk = mount(host.dir / "disk", "-t", "tmpfs", "-o", "size=50M", "none")
        host.drives = [disk / "new1", disk / "new2"]
        for drive in host.drives:
            drive.mkdir()
        c.write_config(host)
        assert "the data would not fit" in kofn(c, "cluster", "plan", "-", text=file_of(c), ends=2)


@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("mkfs.btrfs"), reason="this needs root and mkfs.btrfs")
def test_subvolumes():
    if "btrfs" not in pathlib.Path("/proc/filesystems").read_text():
        pytest.skip("the kernel lacks btrfs")
    with cluster(hosts=1, drives_per_host=3) as (c, mount):
        host = c.hosts[0]
        sh("truncate", "-s", "3G", host.dir / "image")
        sh("mkfs.btrfs", host.dir / "image")
        disk = mount(host.dir / "disk", "-o", "loop", host.dir / "image")
        host.drives = [disk / drive.name for drive in host.drives]
        for drive in host.drives:
            sh("btrfs", "subvolume", "create", drive)
        c.write_config(host)
        whole(c.start())
        eventually("the space is known", lambda: status(host)["summary"]["free_bytes"])
        said = status(host)
        assert said["drives_share_disk"] and said["summary"]["drives_may_fail"] == 0
        assert said["summary"]["free_bytes"] < 2048 * MIB
        assert "reads survive the loss of no drive" in kofn("config", "check", host.config)
