"""test_unknown_state.py: a cluster is not called healthy while its replication or webhooks cannot be checked."""
import os

import pytest

import sites
from cluster import free_ports
from directory import admin
from failing_disk import build_preload
from program import kofn
from wire import eventually, running

# After a search in an index for a key that contains the target of the link $UNREADABLE, the reply finds no memory.
PRELOAD = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
static struct { const char *from, *to; } maps[64];
static _Atomic unsigned map_count;
static __thread int hit;
void *mmap(void *at, size_t len, int protection, int flags, int fd, off_t offset) {
  char *map = ((typeof(mmap) *)dlsym(RTLD_NEXT, "mmap"))(at, len, protection, flags, fd, offset);
  if (protection == PROT_READ && len > 32 << 20) maps[map_count++ % 64] = (typeof(*maps)){map, map + len};
  return map;
}
int memcmp(const void *a, const void *b, size_t len) {
  const unsigned char *x = a, *y = b;
  char part[64];
  for (unsigned i = 0; i < map_count; i++) {
    if ((const char *)a < maps[i].from || (const char *)a >= maps[i].to) continue;
    ssize_t part_len = readlink(getenv("UNREADABLE"), part, sizeof part);
    for (ssize_t at = 0; part_len > 0 && at + part_len <= (ssize_t)len; at++)
      hit |= !strncmp((const char *)b + at, part, part_len);
  }
  for (size_t i = 0; i < len; i++)
    if (x[i] != y[i]) return x[i] - y[i];
  return 0;
}
void *__libc_realloc(void *, size_t);
void *realloc(void *old, size_t len) {
  const int fails = hit;
  if (len == 128) hit = 0; /* A writer may ask for its exact size first, and then asks for this one. */
  return fails ? NULL : __libc_realloc(old, len);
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
        c.start()
        kofn(c, "catalog", "apply", "-",
             text="buckets: {photos: {notifications: [{webhook: receiver, events: ['s3:ObjectCreated:*']}]}}")
        for bucket in "original", "replica":
            c.make_bucket(bucket)
        kofn(c, "replicate", "add", "original", "self/replica")  # An empty list of records would need no memory.
        kofn(c, "replicate", "wait")
        assert c.put("photos", "event", "x").status == 200
        c.stop()  # This brings the records from the log into the tree.
        c.wait_ready([host.start({"LD_PRELOAD": str(build_preload(c.dir, PRELOAD)), "UNREADABLE": str(c.dir / "link"),
                                  "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"})])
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
