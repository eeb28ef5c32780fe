"""repair.py: how fast drives heal, what that costs clients, and what deleted keys leave behind.

A drive is made to lack chunks by writing while its host is down. Heal is timed from the start of that host until the
status says that the cluster is whole, so the figures include the start.
"""
import os
import pathlib
import shutil
import signal
import statistics
import time
from typing import TYPE_CHECKING, Any

import lists
import subjects
from page import Table
from subjects import BUCKET, Kofn

if TYPE_CHECKING:
    from bench import Bench

MIB = 1 << 20
SMALL, LARGE = 4096, 8 * MIB
MISSED = 2000
WAIT_SECONDS_MAX = 1200
Rows = list[list[str]]


def start(bench: "Bench", layout: str, name: str, repair: str = "") -> Kofn:
    subject = subjects.kofn(bench.dir, bench.binary, layout, name)
    c = subject.cluster
    c.repair = repair
    c.settings += "index_map_bytes: auto"
    for host in c.hosts:
        c.write_config(host)
    bench.start(subject)
    c.wait_whole()
    return subject


def remove(subject: Kofn) -> None:
    subject.stop()
    shutil.rmtree(subject.cluster.dir)


def status(subject: Kofn) -> Any:
    return subject.cluster.hosts[0].admin_json("/admin/v1/status")


# ---- heal ----

def miss(bench: "Bench", subject: Kofn, prefix: str, size: int, keys: int) -> None:
    """Writes objects while the last host is down."""
    subject.cluster.hosts[-1].kill(signal.SIGTERM)
    bench.each_key(subject, "PUT", size, prefix, keys)


def heal_seconds(subject: Kofn) -> tuple[float, int]:
    """Starts the last host. Returns the time until all is whole, and the most memory of a host."""
    began = time.monotonic()
    subject.cluster.hosts[-1].start()
    with subjects.MemoryPeak(subject.pids()) as peak:
        subject.cluster.wait_whole(timeout=WAIT_SECONDS_MAX)
        seconds = time.monotonic() - began
    return seconds, peak.own


def uncached(subject: Kofn) -> list[pathlib.Path]:
    """Drops all chunk files from the page cache, and returns those of the first drive."""
    drives = [[p for p in (h.drives[0] / "data").rglob("*") if p.is_file()] for h in subject.cluster.hosts]
    for files in drives:
        for path in files:
            with open(path, "rb") as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return drives[0]


def copy_bytes_s(subject: Kofn) -> float:
    """Copies one drive's chunk files from the disk, and syncs each copy."""
    files, began = uncached(subject), time.monotonic()
    for path in files:
        with open(subject.cluster.dir / path.name, "wb", buffering=0) as copy:
            copy.write(path.read_bytes())
            os.fdatasync(copy.fileno())
    return sum(p.stat().st_size for p in files) / (time.monotonic() - began)


def large(bench: "Bench", layout: str) -> Rows:
    keys = 16 if bench.args.quick else 256
    rounds = []
    for _ in range(bench.rounds):
        subject = start(bench, layout, "heal")
        miss(bench, subject, "large", LARGE, keys)
        uncached(subject)
        rounds.append((keys * LARGE / heal_seconds(subject)[0], copy_bytes_s(subject)))
        k = status(subject)["pools"][-1]["k"]
        remove(subject)
    rate, copied = map(statistics.median, zip(*rounds, strict=True))
    return [[f"{subject.pool}, {keys} objects of 8 MiB: GB/s of object data", f"{rate / 1e9:.2f}"],
            [f"{subject.pool}: GB/s that the disk copies", f"{copied / 1e9:.2f}"],
            [f"{subject.pool}: object data, and chunks written, beside the copy",
             f"{rate / copied:.2f}, {rate / k / copied:.2f}"]]


def idle_percent(subject: Kofn, seconds: int) -> float:
    time.sleep(2)
    before = subjects.cpu_s(subject.pids())
    time.sleep(seconds)
    return 100 * (subjects.cpu_s(subject.pids()) - before) / seconds / len(subject.pids())


def small_round(bench: "Bench", keys: int) -> tuple[float, ...]:
    subject = start(bench, "three", "heal-small")
    miss(bench, subject, "few", SMALL, MISSED)
    few = heal_seconds(subject)
    miss(bench, subject, "many", SMALL, keys)
    figures = (*few, *heal_seconds(subject), idle_percent(subject, 2 * bench.seconds))
    remove(subject)
    return figures


def small(bench: "Bench") -> Rows:
    keys = 5000 if bench.args.quick else 200_000
    rounds = [small_round(bench, keys) for _ in range(bench.rounds)]
    few, few_memory, many, many_memory, idle = map(statistics.median, zip(*rounds, strict=True))
    return [[f"seconds from a host's start until {MISSED:,} missed objects are whole", f"{few:.1f}"],
            [f"objects of 4 KiB healed in a second, of {keys:,}", f"{keys / many:,.0f}"],
            [f"MiB of a host, buffers included, with a queue of {MISSED:,} and of {keys:,}",
             f"{few_memory / MIB:.0f}, {many_memory / MIB:.0f}"],
            ["% of a core that an idle host uses afterwards", f"{idle:.2f}"]]


def set_bandwidth(subject: Kofn, bandwidth: str) -> None:
    """Tells each host by itself, because the host that takes the order follows it at once."""
    for host in subject.cluster.hosts:
        assert host.request_admin("PUT", f"/admin/v1/repair-bandwidth?bytes={bandwidth}")[0] == 200


def heal_first_chunk(subject: Kofn) -> None:
    """All rows come before the first chunk file, and they would be all that short rounds see."""
    queued, end = status(subject)["heal"]["queued"], time.monotonic() + WAIT_SECONDS_MAX
    set_bandwidth(subject, "1MiB")
    while status(subject)["heal"]["queued"] >= queued:
        assert time.monotonic() < end, "nothing is healed"
        time.sleep(0.1)
    set_bandwidth(subject, "0")


def clients(bench: "Bench", size: int, keys: int) -> Rows:
    """Rounds with heal paused and running take turns. A round counts only if the queue has outlasted it."""
    subject = start(bench, "three", "heal-clients", "bandwidth: 0")
    bench.filled.clear()
    bench.fill(subject, SMALL)
    rows = []
    for method in ("GET", "PUT"):
        miss(bench, subject, "queue", size, keys)
        subject.cluster.hosts[-1].start()
        subject.cluster.wait_ready()
        subject.cluster.wait_same_sight()
        heal_first_chunk(subject)
        ratios, rates = [], []
        for _ in range(bench.rounds):
            paused = bench.step(subject, method, SMALL, 16)
            before = status(subject)["heal"]["queued"]
            set_bandwidth(subject, "auto")
            healing = bench.step(subject, method, SMALL, 16)
            set_bandwidth(subject, "0")
            assert not paused["errors"] and not healing["errors"], (paused, healing)
            if not (left := status(subject)["heal"]["queued"]):
                break
            ratios.append(healing["p99_ms"] / paused["p99_ms"])
            rates.append((before - left) / healing["seconds"])
        rows.append([f"p99 of a {method} of 4 KiB while objects of {size >> 10} KiB heal, beside none",
                     f"{statistics.median(ratios):.2f} at {statistics.mean(rates):.0f} healed a second"
                     if ratios else "the queue did not outlast a round"])
    remove(subject)
    return rows


def heal(bench: "Bench") -> Table:
    rows = large(bench, "three") + large(bench, "six") + small(bench)
    rows += clients(bench, SMALL, 3000 if bench.args.quick else 50_000)
    rows += clients(bench, MIB, 150 if bench.args.quick else 2000)
    return "Heal: one host of three (2+1) or of six (4+2) returns", ["figure", "value"], rows


# ---- purge ----

def waiting(subject: Kofn) -> int:
    return sum(d.get("purge_entries", 1) for h in status(subject)["hosts"] for d in h["drives"])


def cycles(bench: "Bench") -> Rows:
    keys = 1000 if bench.args.quick else 100_000
    subject = start(bench, "three", "purge", "purge_after: 2s")
    sizes, seconds = [], []
    for cycle in range(10):
        bench.each_key(subject, "PUT", 100, f"cycle{cycle}-", keys)
        began = time.monotonic()
        bench.each_key(subject, "DELETE", 100, f"cycle{cycle}-", keys)
        while left := waiting(subject):
            assert time.monotonic() < began + WAIT_SECONDS_MAX, f"{left} deletions are never purged"
            time.sleep(0.2)
        seconds.append(time.monotonic() - began)
        sizes.append(max((h.drives[0] / "index" / "data.mdb").stat().st_size for h in subject.cluster.hosts))
        bench.say(f"cycle {cycle + 1}: {sizes[-1] / MIB:.1f} MiB")
    remove(subject)
    return [[f"MiB of an index file after two and ten cycles of {keys:,} keys put and deleted",
             f"{sizes[1] / MIB:.1f}, {sizes[-1] / MIB:.1f}"],
            ["keys deleted and purged in a second", f"{keys / statistics.median(seconds):,.0f}"]]


def listing(bench: "Bench") -> Rows:
    keys = 5000 if bench.args.quick else 500_000
    subject = start(bench, "three", "unpurged", "purge_after: 1d")
    subject.cluster.make_bucket("fresh")
    took: dict[str, list[float]] = {BUCKET: [], "fresh": []}
    for bucket in took:
        bench.each_key(subject, "PUT", 1, "live", lists.PAGE_KEYS, bucket)
    for method in ("PUT", "DELETE"):
        bench.each_key(subject, method, 1, "dead", keys)
    subject.cluster.wait_whole()
    assert waiting(subject) >= keys
    connection = subject.cluster.connection(subject.cluster.hosts[0])
    for _ in range(lists.ROUNDS):
        for bucket, times in took.items():
            times.append(lists.page_ms(connection, subject, bucket, "a"))
    connection.close()
    remove(subject)
    past, fresh = map(statistics.median, took.values())
    return [[f"ms for a page behind {keys:,} unpurged deletions, and behind none", f"{past:.1f}, {fresh:.1f}"]]


def purge(bench: "Bench") -> Table:
    return "Purge: three hosts, 2+1", ["figure", "value"], cycles(bench) + listing(bench)
