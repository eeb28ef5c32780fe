"""many_keys.py: what small requests cost among millions of objects, beside the same among 10,000.

  fill two hosts through S3 -> rounds of each load on both in turn -> medians, and the ratios within a round

Each bucket has 1,000 folders, and each drive has a row and a chunk of every object. The objects are tiny, so that the
index weighs as much as it can. A round takes away what it adds. Keys in order share their index pages. Scattered keys
come from all over the bucket, so each needs a page of its own.
"""
import collections
import http.client
import pathlib
import shutil
import statistics
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

import subjects
from page import Figures, Table

if TYPE_CHECKING:
    from bench import Bench

FEW = 10_000
FOLDERS = 1000
SIZE = 64
BYTES_PER_OBJECT = 2000  # on three drives
FILL_KEYS = 200_000  # of one run of the load generator, which ends after two minutes
FILL_CONNECTIONS = 512  # They keep the drives' batches full.
WRITES, READS, PAGES = 3000, 20_000, 30  # of a step
TRASH_S = 1.5  # What a DELETE leaves for later must not burden the next step.


class Bucket:
    def __init__(self, bench: "Bench", name: str, objects: int) -> None:
        self.bench, self.objects = bench, objects
        self.subject = bench.start(subjects.Kofn(bench.dir, bench.binary, name, "one host, three drives, 2+1", 1, 3,
                                                 "2+1"))
        self.subject.cluster.wait_whole()

    def load(self, method: str, connections: int, first: int, count: int, scattered: bool = False) -> Figures:
        load = self.bench.load(self.subject, method, SIZE, connections, 120, "", count, once=True)
        load.command += ["--first", str(first), "--folder-keys", str(self.objects // FOLDERS)]
        if scattered:
            load.command += ["--scatter", str(self.objects)]
        got = load.run()
        if got["requests"] != count:
            raise RuntimeError(f"{self.subject.name}: {method} of {count} keys: {got}")
        return got

    def fill(self) -> None:
        for first in range(0, self.objects, FILL_KEYS):
            count = min(FILL_KEYS, self.objects - first)
            got = self.load("PUT", FILL_CONNECTIONS, first, count)
            self.bench.say(f"keys: {first + count:,} of {self.objects:,} objects, {count / got['seconds']:,.0f}/s")

    def written_bytes(self) -> int:
        words = pathlib.Path(f"/proc/{self.subject.pids()[0]}/io").read_text().split()
        return int(words[words.index("wchar:") + 1])

    def pages(self) -> Figures:
        host = self.subject.cluster.hosts[0]
        connection = http.client.HTTPConnection(host.address, host.s3_port, timeout=60)
        started = time.perf_counter()
        for _ in range(PAGES):
            connection.request("GET", f"/{subjects.BUCKET}?list-type=2&delimiter=/",
                               headers=self.subject.cluster.auth())
            body = connection.getresponse().read()
            if body.count(b"<CommonPrefixes>") != FOLDERS:
                raise RuntimeError(f"{self.subject.name}: not a page of {FOLDERS} prefixes: {body[:300]!r}")
        connection.close()
        return {"requests": PAGES, "seconds": time.perf_counter() - started}

    def steps(self, number: int) -> Iterator[tuple[str, Figures]]:
        first = number * WRITES
        yield "GET x64, scattered", self.load("GET", 64, number * READS, READS, scattered=True)
        yield "page of 1,000 prefixes", self.pages()
        yield "PUT x64, in order", self.load("PUT", 64, self.objects + first, WRITES)
        yield "DELETE x16, in order", self.load("DELETE", 16, self.objects + first, WRITES)
        yield "DELETE x16, scattered", self.load("DELETE", 16, first, WRITES, scattered=True)
        yield "PUT x64, scattered", self.load("PUT", 64, first, WRITES, scattered=True)

    def measured_steps(self, number: int) -> Iterator[tuple[str, Figures]]:
        pids = self.subject.pids()
        cpu_s, written = subjects.cpu_s(pids), self.written_bytes()
        for name, got in self.steps(number):
            if name.startswith("DELETE"):
                time.sleep(TRASH_S)
            yield name, {"rate": got["requests"] / got["seconds"],
                         "cpu_us": (subjects.cpu_s(pids) - cpu_s) * 1e6 / got["requests"],
                         "kib": (self.written_bytes() - written) / 1024 / got["requests"]}
            cpu_s, written = subjects.cpu_s(pids), self.written_bytes()


def medians(rounds: list[tuple[Figures, Figures]], figure: str) -> str:
    return " and ".join(f"{statistics.median(pair[side][figure] for pair in rounds):,.0f}" for side in (0, 1))


def measure(bench: "Bench") -> Table:
    many = bench.args.objects or (100_000 if bench.args.quick else 5_000_000)
    if many < FEW:
        raise SystemExit(f"--objects: {many} is less than {FEW}")
    if shutil.disk_usage(bench.dir).free < many * BYTES_PER_OBJECT:
        raise SystemExit(f"{bench.dir}: {many:,} objects need {many * BYTES_PER_OBJECT / 1e9:.1f} GB; see --objects")
    pair = [Bucket(bench, "few-keys", FEW), Bucket(bench, "many-keys", many)]
    for bucket in pair:
        bucket.fill()
    results: dict[str, list[tuple[Figures, Figures]]] = collections.defaultdict(list)
    for number in range(bench.rounds):
        for (name, small), (_, large) in zip(*(bucket.measured_steps(number) for bucket in pair), strict=True):
            results[name].append((small, large))
    for bucket in pair:
        bucket.subject.stop()
        shutil.rmtree(bucket.subject.cluster.dir, ignore_errors=True)
    rows = [[name, medians(rounds, "rate"), f"{statistics.median(b['rate'] / a['rate'] for a, b in rounds):.2f}",
             medians(rounds, "cpu_us"), medians(rounds, "kib") if name.startswith(("PUT", "DELETE")) else ""]
            for name, rounds in results.items()]
    return (f"Among {FEW:,} and among {many:,} objects of {SIZE} bytes; one host, 2+1",
            ["load", "requests/s", "ratio", "µs of CPU for each", "KiB written for each"], rows)
