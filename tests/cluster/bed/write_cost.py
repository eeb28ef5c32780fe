"""write_cost.py: counts what one write costs: the requests that drives get, by kind, and the syncs of all hosts.

The drives' metrics count the requests, and strace counts the syncs. Each write stands alone, so it shares no sync with
another, and its C flag takes a transaction of its own. Background work and the bucket's cache add to a sample, and a
drive that is late takes two requests in one transaction. The median of several samples is the write's own cost.
"""
import collections
import pathlib
import random
import re
import signal
import time
from collections.abc import Callable

from cluster import Answer, Cluster

BUCKET = "cost"
COUNTS = ("read", "stage", "accept", "other", "syncs")
STATES = ("healthy", "killed", "paused")
FLAG_S = 0.2  # A drive sets the C flag within 100 ms.
GONE_S = 1
WRITES: dict[str, Callable[[Cluster], Answer]] = {
    "PUT 4 KiB": lambda c: c.put(BUCKET, "small", bytes(4 << 10)),
    "PUT 256 KiB": lambda c: c.put(BUCKET, "middle", random.randbytes(256 << 10)),
    "PUT 3 MiB": lambda c: c.put(BUCKET, "large", random.randbytes(3 << 20)),
    "PUT If-Match": lambda c: c.put(BUCKET, "small", bytes(4 << 10), headers={"If-Match": "*"}),
    "DELETE": lambda c: c.delete(BUCKET, "middle"),
}

Cost = dict[str, int]


def cluster(directory: pathlib.Path, binary: pathlib.Path, hosts: int, pool: str) -> Cluster:
    """With -D the host stays our child. One worker gives the gateway one opinion of which drives are up."""
    prefixes = [["strace", "-D", "-f", "--seccomp-bpf", "-qq", "-e", "trace=fsync,fdatasync,syncfs,msync", "-e",
                 "signal=none", "-A", "-o", str(directory / f"syncs{i}")] for i in range(hosts)]
    return Cluster(directory, hosts, 1, pool, binary=binary, prefixes=prefixes, server="workers: 1")


def totals(c: Cluster, up: int) -> collections.Counter[str]:
    found: collections.Counter[str] = collections.Counter()
    for host in c.hosts[:up]:
        page = host.request_admin("GET", "/metrics")[1].decode()
        for kind, n in re.findall(r'(?m)^kofn_drive_operation_duration_seconds_count.*operation="(\w+)". (\d+)', page):
            found[kind] += int(n)
        found["syncs"] += (c.dir / f"syncs{host.index}").read_text().count("(")
    return found


def cost(c: Cluster, up: int, write: Callable[[Cluster], Answer]) -> tuple[Cost, Cost]:
    """Returns what the counting itself adds, and then what it shows for the write."""
    first, before = totals(c, up), totals(c, up)
    answer = write(c)
    assert answer.status < 300, answer
    time.sleep(FLAG_S)
    after = totals(c, up)
    return {n: before[n] - first[n] for n in COUNTS}, {n: after[n] - before[n] for n in COUNTS}


def measure(c: Cluster, state: str, rounds: int, passes: int) -> dict[str, dict[str, list[int]]]:
    """Returns all samples by write and count. In each round the last host goes anew, and a second later each kind of
    write begins to be sent `passes` times."""
    last, up = c.hosts[-1], len(c.hosts) - (state != "healthy")
    seen: dict[str, list[tuple[Cost, Cost]]] = {name: [] for name in WRITES}
    for _ in range(rounds):
        c.wait_whole()
        if state != "healthy":
            last.kill(signal.SIGKILL if state == "killed" else signal.SIGSTOP)
            gone = time.monotonic()
            totals(c, up)  # This asks every drive, as clients would. An idle host notices a pause only by its pings.
            time.sleep(max(0, gone + GONE_S - time.monotonic()))
        for name, write in WRITES.items():
            seen[name] += [cost(c, up, write) for _ in range(passes)]
        if state == "killed":
            last.start()
        last.kill(signal.SIGCONT)
        c.wait_ready()
        c.wait_same_sight()
    own = {n: min(counting[n] for samples in seen.values() for counting, _ in samples) for n in COUNTS}
    return {name: {n: [got[n] - own[n] for _, got in samples] for n in COUNTS} for name, samples in seen.items()}


def prepare(c: Cluster) -> None:
    """The first write of each kind also makes a segment or a directory's entry."""
    c.start()
    c.make_bucket(BUCKET)
    for write in WRITES.values():
        write(c)
