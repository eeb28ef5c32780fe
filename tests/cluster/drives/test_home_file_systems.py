"""test_home_file_systems.py: the disks of a laptop or a home server, on which MinIO starts too."""
import contextlib
import os
import random
import shutil
import subprocess

import pytest

import real_minio
from cluster import Cluster
from minio_swap import Swapped, contents, fill_box
from minio_volume import noise
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(200), pytest.mark.unshare("--net", "--mount")]

# Docker Desktop shows the maps of a shared folder under the name of the layer below.
STACKED = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
FILE *fopen(const char *path, const char *mode) {
  FILE *in = ((FILE *(*)(const char *, const char *))dlsym(RTLD_NEXT, "fopen"))(path, mode);
  if (!in || strcmp(path, "/proc/self/maps") != 0) return in;
  FILE *out = fmemopen(NULL, 4 << 20, "w+");
  for (char line[8192]; fgets(line, sizeof line, in);) {
    const char *name = strstr(line, ".mdb") ? strchr(line, '/') : line;
    fprintf(out, "%.*s%s%s", (int)(name - line), line, name == line ? "" : "/below", name);
  }
  fclose(in);
  rewind(out);
  return out;
}
"""


@contextlib.contextmanager
def mounted(point, *commands):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    point.mkdir(exist_ok=True)
    for command in commands:
        if not shutil.which(command[0]) or subprocess.run(command, stdout=subprocess.DEVNULL).returncode:
            pytest.skip(f"this machine lacks or refuses {command[0]}")
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", point], check=True)


def image(work):
    with open(work / "image", "wb") as file:
        file.truncate(2 << 30)
    return work / "image"


def test_maps_under_another_name(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", work / "stacked.so"], input=STACKED, text=True,
                   check=True)
    env = {"LD_PRELOAD": str(work / "stacked.so"), "ASAN_OPTIONS": "verify_asan_link_order=0"}
    with Cluster(work, hosts=1, pool="1+0", env=env) as c:
        expect(c.start().make_bucket("box"), 200)


@real_minio.needed
def test_mergerfs(work):
    def pool(cache):
        return mounted(work / "data", ["mergerfs", "-o", f"cache.files={cache},category.create=mfs,minfreespace=1M",
                                       f"{work}/a:{work}/b", work / "data"])

    (work / "a").mkdir()
    (work / "b").mkdir()
    host = Swapped(work)
    with pool("off"):
        with host.minio():
            objects = fill_box({"a": b"text"})
        with host.started():
            eventually("the start ends", lambda: not host.alive() or host.ready())
            assert host.alive() or "cache.files=auto-full" in host.log_text()  # Newer kernels allow the maps.
    with pool("auto-full"), host.serving():
        assert contents() == objects


@real_minio.needed
def test_ntfs(work):
    host = Swapped(work)
    with mounted(work / "data", ["mkntfs", "-q", "-F", "-f", image(work)], ["ntfs-3g", work / "image", work / "data"]):
        with host.minio():
            objects = fill_box({f"photo{i}": noise(300_000 + i) for i in range(12)})
        for _ in range(2):
            with host.serving():
                assert contents() == objects


def allocated(folder):
    """st_blocks would include what XFS sets aside beyond a file's end."""
    total = 0
    for path in folder.glob("*/*"):
        with open(path, "rb") as file, contextlib.suppress(OSError):
            end = 0
            while True:
                start = os.lseek(file.fileno(), end, os.SEEK_DATA)
                end = os.lseek(file.fileno(), start, os.SEEK_HOLE)
                total += end - start
    return total


def test_deletes_free_large_blocks(work):
    data = work / "n1/d1/data"
    (work / "n1").mkdir()
    with mounted(work / "n1", ["mkfs.xfs", "-q", "-b", "size=65536", image(work)],
                 ["mount", "-o", "loop", work / "image", work / "n1"]), \
            Cluster(work, hosts=1, pool="1+0", settings="trash_delay: 1s\nrotational: off") as c:
        c.start().make_bucket("box")
        bodies = {str(n): noise(30_000 + n) + bytes(n % 2 * 1000) for n in range(400)}
        for key, body in bodies.items():
            expect(c.put("box", key, body), 200)
        before, keys = allocated(data), random.sample(list(bodies), len(bodies))
        for part in range(9):  # Neighbours that die together become one hole anyway.
            was = sum(os.stat(file).st_mtime_ns for file in data.glob("*/*"))
            for key in keys[40 * part:40 * part + 40]:
                expect(c.delete("box", key), 204)
            eventually("holes are made", lambda was=was: sum(os.stat(f).st_mtime_ns for f in data.glob("*/*")) != was)
        eventually("the blocks are free", lambda: allocated(data) < 0.35 * before, 20)
        assert all(c.get("box", key).body == bodies[key] for key in keys[360:])
