"""test_unknown_state.py: a cluster is not called healthy while its replication or webhooks cannot be checked."""
import os

import pytest

import sites
from cluster import free_ports
from directory import admin
from failing_disk import build_preload
from program import kofn
from wire import eventually, running

# A search in an index runs out of memory if its key contains the target of the link $UNREADABLE.
PRELOAD = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <lmdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
int mdb_cursor_get(MDB_cursor *at, MDB_val *key, MDB_val *value, MDB_cursor_op op) {
  typeof(mdb_cursor_get) *real = dlsym(RTLD_NEXT, "mdb_cursor_get");
  char part[64];
  ssize_t len = op == MDB_SET || op == MDB_SET_RANGE ? readlink(getenv("UNREADABLE"), part, sizeof part) : 0;
  return len > 0 && memmem(key->mv_data, key->mv_size, part, len) ? ENOMEM : real(at, key, value, op);
}
"""


@pytest.fixture(scope="module")
def c():
    with running("1 host") as c:
        host = c.hosts[0]
        c.stop()
        sites.add_remotes(c, sites.remote("self", c))
        hook = f"webhooks: [{{name: receiver, url: 'http://127.0.0.1:{free_ports(1)[0]}/'}}]\n"
        host.config.write_text(host.config.read_text() + hook)
        c.wait_ready([host.start({"LD_PRELOAD": str(build_preload(c.dir, PRELOAD)), "UNREADABLE": str(c.dir / "link"),
                                  "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"})])
        kofn(c, "catalog", "apply", "-",
             text="buckets: {photos: {notifications: [{webhook: receiver, events: ['s3:ObjectCreated:*']}]}}")
        assert c.put("photos", "event", "x").status == 200
        yield c


@pytest.mark.parametrize("key, subject", [("kofn replication", "replication"), ("kofn site origin", "restore"),
                                          ("receiver", "webhook receiver")])
def test_unreadable(c, key, subject):
    def summary():
        return c.hosts[0].admin_json("/admin/v1/status")["summary"]

    eventually("healthy", lambda: summary()["verdict"] == "healthy")
    (c.dir / "link").symlink_to(key)
    try:
        found = eventually("healthy drives", lambda: (s := summary())["storage_verdict"] == "healthy" and s)
        assert found["verdict"] == "degraded" and found["code"] == "state_unknown"
        eventually("the problem", lambda: subject in kofn(c, "status", "--check", ends=1))
    finally:
        (c.dir / "link").unlink()
    eventually("healthy again", lambda: summary()["verdict"] == "healthy")


def test_an_unfinished_restore_without_remotes():
    with running("1 host") as plain:
        admin(plain, "POST", "site/restore", {"unfinished": True})
        eventually("the problem", lambda: "a restore has not finished" in kofn(plain, "status", "--check", ends=1))
