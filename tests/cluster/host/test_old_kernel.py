"""test_old_kernel.py: kofn works with the system calls of Linux 3.17, and says what it needs on an older kernel."""
import errno
import os
import subprocess
import sys

import pytest

import old_machine
from cluster import BINARY, Cluster, tree
from failing_disk import build_preload

pytestmark = pytest.mark.slow

NO_GETRANDOM = """
#include <errno.h>
#include <sys/types.h>
ssize_t getrandom(void *to, size_t len, unsigned flags) {
  errno = ENOSYS;
  return -1;
}
"""


@pytest.mark.parametrize("hosts, drives", [(1, 3), (3, 1)])
def test_no_getrandom(work, hosts, drives):
    c = Cluster(work / "c", hosts, drives)
    host, before = c.hosts[0], tree(c.dir)
    env = {**os.environ, "LD_PRELOAD": str(build_preload(work, NO_GETRANDOM)),
           "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    for command in (host.command, [BINARY, "import", "--from", host.s3, f"{host.address}:{host.admin_port}"]):
        done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=60)
        assert done.returncode == 2 and "kofn needs Linux 3.17 or later" in done.stderr, done
    assert tree(c.dir) == before


def test_oldest_kernel(work):
    # A Python that was built for an old C library lacks os.pidfd_open.
    pidfd_open = "import ctypes; ctypes.CDLL(None, use_errno=True).syscall(434, 1, 0); exit(ctypes.get_errno())"
    probe = subprocess.run([*old_machine.KERNEL, sys.executable, "-c", pidfd_open])
    assert probe.returncode == errno.ENOSYS, "the filter lets a call of Linux 5.3 through"
    old_machine.exercise(work, old_machine.KERNEL)


@pytest.mark.unshare("--mount")
def test_no_proc(work):
    if b"san_init" in BINARY.read_bytes():
        pytest.skip("the sanitizers need /proc themselves")
    host = Cluster(work, 1, 3).hosts[0]
    subprocess.run(["mount", "-t", "tmpfs", "none", "/proc"], check=True)
    done = subprocess.run(host.command, capture_output=True, text=True, timeout=60)
    assert done.returncode == 2 and "needs /proc" in done.stderr, done
