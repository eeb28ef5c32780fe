"""cluster.auto_replace takes an empty file system, and only --force takes a bare mount point.

The disks are file systems in a mount namespace of the test's own."""
import signal
import subprocess
import sys
import tempfile

from cluster import Cluster
from replacing import drive, fill, kofn, reads, start, waits_for
from wire import eventually

UNSHARE = ["unshare", "--map-root-user", "--mount"]
MOUNT = ["mount", "-t", "tmpfs", "disk"]


def lose(host, path):
    host.kill(signal.SIGTERM)
    subprocess.run(["umount", path], check=True)


def test(c):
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


def main():
    if sys.argv[1:2] == ["--inside"]:
        with Cluster(sys.argv[2], hosts=1, drives_per_host=3) as c:
            test(c)
        return 0
    with tempfile.TemporaryDirectory(prefix="kofn-test-") as directory:
        if subprocess.run([*UNSHARE, *MOUNT, directory]).returncode:
            print("skipped: this machine allows no mount namespace")
            return 77
        return subprocess.run([*UNSHARE, sys.executable, __file__, "--inside", directory]).returncode


if __name__ == "__main__":
    sys.exit(main())
