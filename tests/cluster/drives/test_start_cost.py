"""test_start_cost.py: what a host reads before it serves does not grow with its chunks."""
import mmap
import os
import signal
import subprocess

import pytest

import strace
from cluster import Cluster
from heal_bed import B, each, logs
from wire import expect

pytestmark = pytest.mark.slow

FEW, MANY = 100, 2000
MORE_PAGES = 64  # Tables get more levels, and the counters of use fill up to one for each partition.


def key(number):
    return f"{number * 2654435761 % 2**32:x}".ljust(200, "-")


def cached_pages(path):
    return int(subprocess.check_output(["fincore", "--noheadings", "--output", "PAGES", path]))


def cold_start(c):
    """Returns the pages of the index and the calls in the chunk directories that a start, a GET and a PUT take.

    The directories cannot be listed. That ends a sweep in the background at once, and would keep the drive out of
    service if the start needed them."""
    host = c.hosts[0]
    index, trace = host.drives[0] / "index/data.mdb", host.dir / "trace"
    with open(index, "rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    if cached_pages(index):
        pytest.skip("this file system keeps its files in memory")
    host.log.write_text("")
    host.prefix = ["strace", "-D", "-f", "-o", str(trace), "-e", "inject=getdents64:error=EIO",
                   *(f"--trace-path={path}" for path in host.drives[0].glob("data/*"))]
    c.start()
    logs(host, "may stay until the next start")
    assert c.get(B, key(0)).body == b"x"
    expect(c.put(B, "new", b"x"), 200)
    host.kill()
    host.prefix = []
    return cached_pages(index), len(strace.parse(trace.read_text()))


def costs(c, numbers):
    """Adds a chunk file for each number, and returns the cost of a start after a stop and after a kill."""
    each(lambda number: expect(c.put(B, key(number), b"x"), 200), numbers)
    c.hosts[0].kill(signal.SIGTERM)
    return [cold_start(c), cold_start(c)]


def test_start_does_not_grow(work):
    if why := strace.why_not():
        pytest.skip(why)
    settings = "inline_max: 0\nappend_max: 0\nrotational: 'off'"  # A hard disk reads ahead, without waiting for it.
    with Cluster(work / "start", hosts=1, drives_per_host=1, pool="1+0", settings=settings) as c:
        c.start().make_bucket(B)
        few = costs(c, range(FEW))
        many = costs(c.start(), range(FEW, MANY))
        print(f"pages and calls after a stop and a kill: {few} with {FEW} files, {many} with {MANY}")
        assert (c.hosts[0].drives[0] / "index/data.mdb").stat().st_size > 8 * MORE_PAGES * mmap.PAGESIZE
        for (pages_few, calls_few), (pages, calls) in zip(few, many, strict=True):
            assert pages <= pages_few + MORE_PAGES and calls < 2 * calls_few, (few, many)
