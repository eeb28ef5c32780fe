"""cluster.auto_replace takes an empty file system, and only --force takes a bare mount point.

The disks are file systems in a mount namespace of the test's own."""
import signal
import subprocess

import pytest

from cluster import Cluster
from program import kofn
from replacing import drive, fill, reads, start, waits_for
from wire import eventually

MOUNT = ["mount", "-t", "tmpfs", "disk"]


def lose(host, path):
    host.kill(signal.SIGTERM)
    subprocess.run(["umount", path], check=True)


def lose_each_disk(c):
    host = c.hosts[0]
    for path in host.drives:
        subprocess.run([*MOUNT, path], check=True)
    fill(c.start())
    first, second, third = host.drives

    lose(host, first)
    start(host, KOFN_CLUSTER_AUTO_REPLACE="true")
    eventually("it says why it waits", lambda: "no file system is mounted" in host.log_text())
    assert not list(first.iterdir())
    subprocess.run([*MOUNT, first], check=True)
    c.wait_whole()

    lose(host, second)
    start(host)
    kofn(host, "drive", "replace", "n1/d2")
    eventually("the order waits", lambda: "to be mounted" in waits_for(host, "n1/d2"))
    assert not list(second.iterdir())
    kofn(host, "drive", "replace", "n1/d2", "--force", "--wait")

    lose(host, third)
    subprocess.run([*MOUNT, third], check=True)
    start(host)
    reads(c, host)
    assert "is empty" in drive(host, "n1/d3")["trouble"] and not list(third.iterdir())


@pytest.mark.unshare("--mount")
def test_only_force_takes_a_bare_mount_point(work):
    with Cluster(work, hosts=1, drives_per_host=3) as c:
        lose_each_disk(c)
