"""Uploads that share the lanes of one MD5, and reads that come straight from the page cache.

The GETs run together, so that frames from files and frames from memory share the sockets. No unit may fail its CRC
then, because parity would hide the fault. A byte that changes in an open, cached chunk must fail it.
"""
import concurrent.futures
import contextlib
import hashlib
import os
import random
import re

import pytest

from cluster import Cluster

pytestmark = pytest.mark.slow

BUCKET = "streams"
SIZES = [40_001, 65_536, 300_007, 1 << 20, (1 << 20) + 1, 3_000_003, 4 << 20, 5_555_555] * 2
BODIES = {f"key-{i}": random.Random(i).randbytes(size) for i, size in enumerate(SIZES)}


def crc_failures(c):
    texts = [h.request_admin("GET", "/metrics")[1] for h in c.hosts]
    return sum(int(re.findall(rb"^kofn_unit_crc_failures_total (\d+)", text, re.M)[0]) for text in texts)


def chunk_files(c):
    return [path for h in c.hosts for drive in h.drives for path in drive.glob("data/*/*")]


def flip(c, needle):
    for path in chunk_files(c):
        # A heal may have replaced the file that an earlier call has damaged.
        with contextlib.suppress(FileNotFoundError), path.open("r+b") as f:
            for found in re.finditer(re.escape(needle), f.read()):
                os.pwrite(f.fileno(), bytes([needle[0] ^ 1]), found.start())


def check(c):
    def put(key):
        c.put_whole(BUCKET, key, BODIES[key])

    def get(key, host=0):
        a = c.get(BUCKET, key, host=host)
        assert a.status == 200 and a.body == BODIES[key], f"{key}: {a.status}"
        assert a.headers["ETag"] == f'"{hashlib.md5(a.body).hexdigest()}"', key

    c.make_bucket(BUCKET)
    with concurrent.futures.ThreadPoolExecutor(len(BODIES)) as threads:
        list(threads.map(put, BODIES))
        list(threads.map(get, list(BODIES) * 3))
        for path in chunk_files(c):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as f:  # put_whole may have left garbage.
                os.posix_fadvise(f.fileno(), 256 << 10, 0, os.POSIX_FADV_DONTNEED)
        list(threads.map(get, BODIES))
    assert crc_failures(c) == 0
    for host in range(len(c.hosts)):
        for key in (f"key-{5 + host}", f"key-{2 + host}"):
            flip(c, BODIES[key][1000:1032])
            get(key, host)
    # Those reads may have avoided the damaged drives as slow. No read can avoid all data chunks.
    before = crc_failures(c)
    for start in range(1000, 300_000, 50_000):
        flip(c, BODIES["key-10"][start:start + 32])
    assert c.get(BUCKET, "key-10").status == 503
    assert crc_failures(c) > before


@pytest.mark.parametrize(("hosts", "drives", "pool"), [(1, 6, "4+2"), (3, 1, "2+1")])
def test_warm_cold_and_damaged(work, hosts, drives, pool):
    with Cluster(work, hosts, drives, pool, server="workers: 1") as c:
        check(c.start())
