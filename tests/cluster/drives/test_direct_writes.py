"""test_direct_writes.py: large chunks go past the page cache, on the gateway's own drive and on the others."""
import mmap
import os
import pathlib
import random
import subprocess
import tempfile

import pytest

from cluster import Cluster
from heal_bed import drives

pytestmark = pytest.mark.slow

MIB = 1 << 20
# Two of the files end with a window that cannot be written directly. The segment has a small entry between large ones.
FILES = (16 * MIB, 16 * MIB + 1, 17 * MIB - 1)
ENTRIES = (2 * MIB, 40_000, MIB + 1, 300_001)
# A write waits for all drives. A late one would be healed, and a heal reads chunks into the cache and evicts others.
POOLS = [("default", "2+1", ", write_quorum: 3")]


def cached_share(path):
    said = subprocess.check_output(["fincore", "--bytes", "--noheadings", "--output", "RES", path])
    return int(said) / path.stat().st_size


def has_direct_writes(directory):
    path = pathlib.Path(directory) / "probe"
    try:
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT), "wb", buffering=0) as file:
            file.write(mmap.mmap(-1, MIB))
        return cached_share(path) == 0
    except OSError:
        return False


def shares(directory, sizes, settings):
    """Returns for each drive the cached share of its least cached file."""
    bodies = {f"k{size}": random.randbytes(size) for size in sizes}
    with Cluster(tempfile.mkdtemp(dir=directory), pools=POOLS, settings=f"rotational: 'off'\n{settings}") as c:
        c.start().make_bucket("direct")
        c.wait_whole()
        for key, body in bodies.items():
            assert c.put("direct", key, body, host=0).status == 200
        c.wait_whole()  # put_whole would have the chunks verified, which takes them out of the cache.
        found = [min(map(cached_share, host.drives[0].glob("data/*/*"))) for host in c.hosts]
        c.hosts[0].kill()
        for key, body in bodies.items():
            assert c.get("direct", key, host=1).body == body, key
        return found


@pytest.mark.parametrize("sizes", [FILES, ENTRIES], ids=["files", "segments"])
def test_large_chunks_spare_the_cache(work, sizes):
    if not has_direct_writes(work):
        pytest.skip(f"there is no fincore, or {work.parent} keeps direct writes in memory")
    assert max(shares(work, sizes, "")) < 0.1
    assert min(shares(work, sizes, "direct_writes: false")) > 0.5


@pytest.mark.parametrize("told", ["on", "off"])
def test_hard_disks(work, told):
    """The status says what a drive is taken for, and a hard disk gives back a body of several runs"""
    body = random.randbytes(17 * MIB + 1)
    with Cluster(work / told, hosts=1, drives_per_host=1, pool="1+0", settings=f"rotational: '{told}'") as c:
        host = c.start().hosts[0]
        assert drives(host)["n1/d1"]["rotational"] == (told == "on")
        c.make_bucket("direct")
        assert c.put("direct", "k", body).status == 200
        if has_direct_writes(work):
            assert min(map(cached_share, host.drives[0].glob("data/*/*"))) < 0.1
        assert c.get("direct", "k").body == body
