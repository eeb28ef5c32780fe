"""test_old_kernel.py: without getrandom, a command says which kernel it needs and changes nothing."""
import os
import subprocess

import pytest

from cluster import BINARY, Cluster, tree
from failing_disk import build_preload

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
