"""lists.py: what a page of a listing costs by the size of its bucket.

  fill two buckets with small objects -> 1,000 keys from many places of each in turn -> medians and their ratio

A page costs what it shows, not what lies around it: RATIO_MAX is held. The drives stand in memory where there is room,
since filling is the long part.
"""
import http.client
import pathlib
import random
import shutil
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator

import subjects
from page import Figures

Put = Callable[[subjects.Kofn, int, str, str], Figures]

PAGE_KEYS = 1000
SMALL_KEYS = 10_000
RATIO_MAX = 3
ROUNDS = 60
FILL_KEYS = 200_000  # of one run of the load generator, which ends after two minutes
BYTES_PER_KEY = 5000  # on three drives, generously
INDEX_BYTES = 16 << 30


def place(directory: pathlib.Path, keys: int) -> pathlib.Path:
    memory = pathlib.Path("/dev/shm")
    roomy = memory.is_dir() and shutil.disk_usage(memory).free > 2 * keys * BYTES_PER_KEY
    return pathlib.Path(tempfile.mkdtemp(prefix="kofn-bench-", dir=memory if roomy else directory))


def fill(put: Put, subject: subjects.Kofn, bucket: str, keys: int) -> None:
    """Objects of one byte."""
    subject.cluster.make_bucket(bucket)
    for first in range(0, keys, FILL_KEYS):
        count = min(FILL_KEYS, keys - first)
        url = f"{subject.cluster.hosts[0].s3}/{bucket}/"
        got = put(subject, count, f"k{first // FILL_KEYS}-", url)
        if got["requests"] != count:
            raise RuntimeError(f"filling {bucket}: {got}")


def page_ms(connection: http.client.HTTPConnection, subject: subjects.Kofn, bucket: str, after: str) -> float:
    """How long a page takes; it must be a whole one."""
    started = time.perf_counter()
    connection.request("GET", f"/{bucket}?list-type=2&start-after={after}", headers=subject.cluster.auth())
    answer = connection.getresponse()
    body = answer.read()
    took = (time.perf_counter() - started) * 1000
    if answer.status != 200 or body.count(b"<Key>") != PAGE_KEYS:
        raise RuntimeError(f"{bucket} after {after}: {answer.status}, {body.count(b'<Key>')} keys: {body[:300]!r}")
    return took


def starts(subject: subjects.Kofn, bucket: str, keys: int, rand: random.Random) -> Iterator[str]:
    """Keys all over the bucket that have a whole page behind them."""
    while True:
        run = rand.randrange(-(-keys // FILL_KEYS))
        number = rand.randrange(min(FILL_KEYS, keys))
        if not str(number).startswith("9"):  # what begins with 9 stands last: a page behind it may be a short one
            yield f"k{run}-{number}"


def measure(put: Put, directory: pathlib.Path, binary: pathlib.Path, keys: int) -> Figures:
    """`put(subject, keys, prefix, url)` runs the load generator once: one object for each key."""
    where = place(directory, keys)
    subject = subjects.Kofn(where, binary, "lists", "one host, three drives, 2+1", 1, 3, "2+1",
                            f"index_map_bytes: {INDEX_BYTES}")
    rand = random.Random(1)
    try:
        subject.cluster.start()
        sizes = {"small": SMALL_KEYS, "large": keys}
        took: dict[str, list[float]] = {name: [] for name in sizes}
        for name, count in sizes.items():
            fill(put, subject, name, count)
        places = {name: starts(subject, name, count, rand) for name, count in sizes.items()}
        connection = http.client.HTTPConnection(subject.cluster.hosts[0].address, subject.cluster.hosts[0].s3_port,
                                                timeout=60)
        for _ in range(ROUNDS):
            for name in sizes:
                took[name].append(page_ms(connection, subject, name, next(places[name])))
        connection.close()
    finally:
        subject.stop()
        shutil.rmtree(where, ignore_errors=True)
    median = {name: statistics.median(values) for name, values in took.items()}
    return {"small_keys": SMALL_KEYS, "large_keys": keys, "small_ms": median["small"], "large_ms": median["large"],
            "ratio": median["large"] / median["small"], "ratio_max": RATIO_MAX}
