"""bench.py: kofn beside nginx and other S3 stores on the same disk, in one run: `./run bench`.

  start all -> for each cell (method, size, connections): rounds of every subject in turn -> figures
  -> with drives gone -> slow clients, a stopped and a slowed host -> pages of large listings -> JSON, page, table

Rounds are interleaved, so that what else the machine does meanwhile hits all subjects alike, and ratios are taken
within a round. A step moves at most STEP_BYTES_MAX and takes at most STEP_SECONDS_MAX (answers under way are waited
for). nginx syncs nothing and checks nothing; kofn's writes are durable on W drives before they are answered.
"""
import argparse
import datetime
import json
import os
import pathlib
import platform
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from typing import Any, Self, TypeVar

import client_loads
import clients
import compare
import compare_page
import contended
import counting
import hardware
import https
import importing
import lists
import many_keys
import move
import notify
import operations
import options
import page
import paired
import peer_tls
import quota
import repair
import restart
import rights
import slow_network
import stores
import subjects
import swap_disks
import writes
from page import Figures
from subjects import Subject

Started = TypeVar("Started", bound=Subject)

HERE = pathlib.Path(__file__).resolve().parent
KIB, MIB, GIB = 1 << 10, 1 << 20, 1 << 30
STEP_BYTES_MAX = 8 * GIB
STEP_SECONDS_MAX = 20
RUN_KEYS_MAX = 50_000
SIZES = [4 * KIB, 64 * KIB, MIB, 64 * MIB]
CONNECTIONS = [1, 16, 64]
QUICK = [(4 * KIB, 16), (4 * KIB, 64), (64 * KIB, 16), (MIB, 16), (64 * MIB, 16)]
# These parts start their own subjects. Each takes the Bench and returns a page.Table.
MODULES = {
    "https": https.measure,
    "counting": counting.measure,
    "peer-tls": peer_tls.measure,
    "notify": notify.measure,
    "quota": quota.measure,
    "sealed": options.sealed,
    "access-log": options.access_log,
    "history": options.history,
    "rights": rights.measure,
    "heal": repair.heal,
    "purge": repair.purge,
    "move": move.move,
    "restart": restart.measure,
    "contention": contended.measure,
    "operations": operations.measure,
    "write-counts": writes.counts,
    "slowed-puts": writes.slowed,
    "paired": paired.measure,
    "import": importing.beside_others,
    "import-memory": importing.memory,
    "swap": importing.swap,
    "swap-memory": importing.swap_memory,
    "swap-disks": swap_disks.measure,
    "keys": many_keys.measure,
}
PARTS = ["idle", "healthy", "degraded", "streams", "slow", "lists", "stores", "clients", *hardware.PARTS, *MODULES]
IDLE_SECONDS = 20
SLOW_STREAMS = 64
SLOW_RATE = 512 * KIB


def load_keys(size: int, connections: int, method: str) -> int:
    """How many keys a cell uses: enough that writers do not meet, few enough that readers find the page cache."""
    want = max(4, min(1024, 256 * MIB // size))
    return max(want, connections) if method == "PUT" else want


class Load:
    """One run of kofn-load."""

    def __init__(self, tool: pathlib.Path, subject: Subject | stores.Store, method: str, size: int, connections: int,
                 seconds: float, prefix: str, keys: int, rate: int | None = None, once: bool = False,
                 urls: list[str] | None = None, reconnect: bool = False, sign: bool = False) -> None:
        self.command = [str(tool), "--method", method, "--size", str(size), "--connections", str(connections),
                        "--seconds", str(seconds), "--keys", str(keys), "--bytes", str(STEP_BYTES_MAX)]
        for url in urls or subject.urls():
            self.command += ["--url", url + prefix]
        if subject.user:
            self.command += ["--user", subject.user]
        if sign:
            self.command.append("--sign")
        if isinstance(subject, subjects.Kofn) and subject.token:
            self.command += ["--token", subject.token]
        if rate:
            self.command += ["--rate", str(rate)]
        if reconnect:
            self.command.append("--reconnect")
        if once:
            self.command.append("--once")

    def start(self) -> Self:
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        return self

    def result(self) -> Figures:
        out, err = self.process.communicate()
        if not out:
            raise RuntimeError(f"{' '.join(self.command)}: {err.strip()}")
        return dict(json.loads(out))

    def run(self) -> Figures:
        return self.start().result()


class Bench:
    def __init__(self, args: argparse.Namespace, directory: pathlib.Path) -> None:
        self.args, self.dir = args, directory
        self.tool = directory / "kofn-load"
        self.binary = pathlib.Path(args.kofn).resolve()
        self.rounds = args.rounds or (2 if args.quick else 5)
        self.seconds = min(args.seconds or (2 if args.quick else 5), STEP_SECONDS_MAX)
        self.result: Figures = {
            "machine": machine(directory), "begun": datetime.datetime.now().isoformat(timespec="seconds"),
            "rounds": self.rounds, "step_seconds": self.seconds, "subjects": {}, "cells": [],
            "idle": {}, "slow_clients": [], "slow_hosts": [], "lists": [], "tables": {}}
        self.filled: set[tuple[str, int]] = set()
        self.running: list[Subject] = []

    def say(self, text: str) -> None:
        print(text, file=sys.stderr, flush=True)

    def start(self, subject: Started) -> Started:
        self.running.append(subject)
        subject.start()
        self.result["subjects"][subject.name] = {"words": subject.words, "pool": getattr(subject, "pool", None)}
        return subject

    def stop_all(self) -> None:
        for subject in self.running:
            subject.stop()
        self.running = []

    def load(self, *args: Any, **kw: Any) -> Load:
        return Load(self.tool, *args, **kw)

    def fill(self, subject: Subject, size: int) -> None:
        """The objects that GETs of this size read."""
        if (subject.name, size) in self.filled:
            return
        keys = load_keys(size, 1, "GET")
        got = Load(self.tool, subject, "PUT", size, min(keys, 16), 100, f"get-{size}-", keys, once=True).run()
        if got["requests"] != keys:
            raise RuntimeError(f"{subject.name}: filling with {size} bytes: {got}")
        self.filled.add((subject.name, size))

    def each_key(self, subject: subjects.Kofn, method: str, size: int, prefix: str, keys: int,
                 bucket: str = subjects.BUCKET) -> None:
        """Sends one request for each key, in runs that are short enough for the load generator."""
        urls = [f"{h.s3}/{bucket}/" for h in subject.alive()]
        for first in range(0, keys, RUN_KEYS_MAX):
            count = min(RUN_KEYS_MAX, keys - first)
            got = Load(self.tool, subject, method, size, 64 if size < MIB else 8, 120, f"{prefix}{first}-", count,
                       once=True, urls=urls).run()
            if got["requests"] != count:
                raise RuntimeError(f"{subject.name}: {method} of {count} keys: {got}")

    def step(self, subject: Subject, method: str, size: int, connections: int, **kw: Any) -> Figures:
        keys = load_keys(size, connections, method)
        prefix = f"{method.lower()}-{size}-"
        load = Load(self.tool, subject, method, size, connections, self.seconds, prefix, keys, **kw)
        pids = subject.pids()
        with subjects.MemoryPeak(pids) as peak:
            before = subjects.cpu_s(pids)
            got = load.run()
            got["cpu_s"] = subjects.cpu_s(pids) - before
        got["memory_own"], got["memory_rss"] = peak.own, peak.rss
        return finish(got)

    def rounds_of(self, those: Sequence[Subject], method: str, size: int, connections: int,
                  **kw: Any) -> list[list[Figures]]:
        """Returns interleaved rounds for each subject. A request that fails ends the run."""
        rounds: dict[str, list[Figures]] = {s.name: [] for s in those}
        for n in range(self.rounds):
            for s in those if n % 2 == 0 else reversed(those):
                got = self.step(s, method, size, connections, **kw)
                if got["errors"] or not got["requests"]:
                    raise RuntimeError(f"{s.name}: {method} of {size} bytes: {got}")
                rounds[s.name].append(got)
        return list(rounds.values())

    def cell(self, those: Sequence[Subject], method: str, size: int, connections: int, base: str,
             state: str = "healthy") -> None:
        rounds: dict[str, list[Figures]] = {s.name: [] for s in those}
        for n in range(self.rounds):
            for s in those if n % 2 == 0 else reversed(those):  # no subject always comes first
                rounds[s.name].append(self.step(s, method, size, connections))
        for s in those:
            cell = summary(rounds[s.name], rounds[base])
            cell.update(method=method, size=size, connections=connections, subject=s.name, base=base, state=state)
            self.result["cells"].append(cell)
            self.say(page.line(cell))
        if method == "PUT":
            for s in those:
                keys = load_keys(size, connections, method)
                Load(self.tool, s, "DELETE", size, 8, 60, f"put-{size}-", keys, once=True).run()

    def cells(self) -> list[tuple[int, int]]:
        every = QUICK if self.args.quick else [(s, c) for s in SIZES for c in CONNECTIONS]
        return [(s, c) for s, c in every if not self.args.sizes or s in self.args.sizes]

    # ---- the parts ----
    def idle(self, those: Sequence[Subject]) -> None:
        time.sleep(5)
        before = [subjects.cpu_s(s.pids()) for s in those]
        time.sleep(IDLE_SECONDS)
        for s, cpu_s in zip(those, before, strict=True):
            seen = [subjects.memory(p) for p in s.pids()]
            self.result["idle"][s.name] = {"memory_own": max(m[0] for m in seen), "memory_rss": max(m[1] for m in seen),
                                           "processes": len(seen),
                                           "cpu": (subjects.cpu_s(s.pids()) - cpu_s) / IDLE_SECONDS / len(seen)}
            self.say(f"idle {s.name}: {self.result['idle'][s.name]}")

    def healthy(self, those: Sequence[Subject]) -> None:
        for size, connections in self.cells():
            for method in ("PUT", "GET"):
                if method == "GET":
                    for s in those:
                        self.fill(s, size)
                self.cell(those, method, size, connections, those[0].name)

    def degraded(self, layouts: list[str]) -> None:
        """GET with m drives gone, PUT with as many gone as writes survive; each beside the same layout, whole."""
        # twice as many cells, only ratios
        self.seconds = self.result["degraded_step_seconds"] = max(1, self.seconds // 2)
        for layout in layouts:
            reads, written = subjects.losses(subjects.LAYOUTS[layout][3])
            whole = self.start(subjects.kofn(self.dir, self.binary, layout, "whole"))
            for lost, methods in ([(reads, ("GET", "PUT"))] if reads == written
                                  else [(reads, ("GET",)), (written, ("PUT",))]):
                if lost == 0:
                    continue
                short = self.start(subjects.kofn(self.dir, self.binary, layout, f"{lost}-gone"))
                for size, _ in self.cells():
                    for s in (whole, short) if "GET" in methods else ():
                        self.fill(s, size)
                short.lose(lost)
                for size, connections in self.cells():
                    for method in methods:
                        self.cell([whole, short], method, size, connections, whole.name, f"{lost} gone")
                short.stop()
                shutil.rmtree(short.cluster.dir, ignore_errors=True)
            whole.stop()
            shutil.rmtree(whole.cluster.dir, ignore_errors=True)

    def slow_clients(self, subject: subjects.Kofn) -> None:
        """64 streams each way, of several sizes at full speed; then with clients that read and send slowly."""
        full, slow = (5, 15) if self.args.quick else (20, 60)
        for size, rate, seconds in ((64 * KIB, None, full), (MIB, None, full), (64 * MIB, None, full),
                                    (64 * MIB, SLOW_RATE, slow)):
            self.fill(subject, size)
            with subjects.MemoryPeak(subject.pids()) as peak:
                both = [Load(self.tool, subject, m, size, SLOW_STREAMS, seconds, f"{p}-{size}-",
                             load_keys(size, SLOW_STREAMS, m), rate=rate, urls=subject.urls()[:1]).start()
                        for m, p in (("GET", "get"), ("PUT", "slow"))]
                got = [b.result() for b in both]
            entry = {"subject": subject.name, "streams_each_way": SLOW_STREAMS, "size": size, "rate": rate,
                     "seconds": seconds, "memory_own": peak.own, "memory_rss": peak.rss,
                     "memory_buffers": subject.buffer_bytes(),
                     "errors": sum(g["errors"] for g in got), "error": " ".join(g["error"] for g in got if g["error"])}
            self.result["slow_clients"].append(entry)
            self.say(f"streams: {entry}")
        Load(self.tool, subject, "DELETE", 64 * MIB, 8, 60, f"slow-{64 * MIB}-", SLOW_STREAMS, once=True).run()

    def slow_hosts(self, subject: subjects.Kofn) -> None:
        """Others' p99 while the last host is stopped, and while it runs a tenth of the time; each round beside a whole
        one."""
        pid = subject.cluster.hosts[-1].pid
        assert pid
        urls = subject.urls()[:-1]
        for size in (4 * KIB, MIB):
            self.fill(subject, size)
            for method in ("GET", "PUT"):
                rounds: dict[str, list[Figures]] = {"whole": [], "stopped": [], "slowed": []}
                for _ in range(self.rounds):
                    rounds["whole"].append(self.step(subject, method, size, 16, urls=urls))
                    with Paused(pid):
                        time.sleep(3)  # it is suspect by now
                        rounds["stopped"].append(self.step(subject, method, size, 16, urls=urls))
                    subject.cluster.wait_ready()
                    with subjects.Slowed(pid):
                        rounds["slowed"].append(self.step(subject, method, size, 16, urls=urls))
                    subject.cluster.wait_ready()
                entry: Figures = {"subject": subject.name, "method": method, "size": size}
                for name, got in rounds.items():
                    entry[name] = {k: statistics.median(r[k] for r in got) for k in ("p50_ms", "p99_ms", "requests_s")}
                    entry[name]["errors"] = sum(r["errors"] for r in got)
                    entry[name]["error"] = next((r["error"] for r in got if r["error"]), "")
                    entry[name]["p99_ratio"] = spread([r["p99_ms"] / w["p99_ms"]
                                                       for r, w in zip(got, rounds["whole"], strict=True)])
                self.result["slow_hosts"].append(entry)
                self.say(f"slow host: {entry}")

    def lists(self) -> None:
        """1,000 keys out of a large bucket beside 1,000 out of a small one."""
        def put(subject: Subject, keys: int, prefix: str, url: str) -> Figures:
            return Load(self.tool, subject, "PUT", 1, SLOW_STREAMS, 120, prefix, keys, once=True, urls=[url]).run()

        keys = self.args.list_keys or (100_000 if self.args.quick else 1_000_000)
        entry = lists.measure(put, self.dir, self.binary, keys)
        self.result["lists"].append(entry)
        self.say(f"lists: {entry}")

    def run(self) -> Figures:
        compile_tool(self.tool)
        if "stores" in self.args.parts:
            self.result["stores"] = compare.measure(self)
        if "clients" in self.args.parts:
            compile_tool(self.dir / "kofn-replay", "kofn-replay.c")
            self.result["clients"] = clients.measure(self)
        self.result["hardware"] = {name: hardware.measure(self, name) for name in hardware.PARTS
                                   if name in self.args.parts}
        if "lists" in self.args.parts:
            self.lists()
        for name, measure in MODULES.items():
            if name in self.args.parts:
                self.result["tables"][name] = measure(self)
                self.stop_all()
        if set(self.args.parts) <= {"lists", "stores", "clients", *hardware.PARTS, *MODULES}:
            return self.result
        layouts = [name for name in subjects.LAYOUTS if not self.args.layouts or name in self.args.layouts]
        those: list[Subject] = [self.start(subjects.Nginx(self.dir))]
        those += [self.start(subjects.kofn(self.dir, self.binary, name)) for name in layouts]
        parts = self.args.parts
        if "idle" in parts:
            self.idle(those)
        if "healthy" in parts:
            self.healthy(those)
        for s in those[1:]:
            if "streams" in parts and isinstance(s, subjects.Kofn) and s.name in ("one", "six"):
                self.slow_clients(s)
            if "slow" in parts and isinstance(s, subjects.Kofn) and s.name == "six":
                self.slow_hosts(s)
        self.stop_all()
        for s in those:
            shutil.rmtree(self.dir / s.name, ignore_errors=True)
        if "degraded" in parts:
            self.degraded(layouts)
        return self.result


class Paused:
    def __init__(self, pid: int) -> None:
        self.pid = pid

    def __enter__(self) -> None:
        os.kill(self.pid, signal.SIGSTOP)

    def __exit__(self, *_: object) -> None:
        os.kill(self.pid, signal.SIGCONT)


def finish(got: Figures) -> Figures:
    seconds = max(got["seconds"], 1e-6)
    got["requests_s"] = got["requests"] / seconds
    got["bytes_s"] = got["bytes"] / seconds
    got["cpu_s_per_gb"] = got["cpu_s"] / (got["bytes"] / 1e9) if got["bytes"] else None
    got["cpu_us_per_request"] = got["cpu_s"] * 1e6 / got["requests"] if got["requests"] else None
    return got


FIGURES = ("requests_s", "bytes_s", "p50_ms", "p99_ms", "cpu_s_per_gb", "cpu_us_per_request")


def spread(values: Sequence[float | None]) -> dict[str, float] | None:
    known = [v for v in values if v is not None]
    return {"median": statistics.median(known), "min": min(known), "max": max(known)} if known else None


def summary(rounds: list[Figures], base_rounds: list[Figures]) -> Figures:
    """Median, least and most of each figure; the ratio to the base, round by round."""
    cell: Figures = {name: spread([r[name] for r in rounds]) for name in FIGURES}
    cell["ratio"] = spread([r["requests_s"] / b["requests_s"] for r, b in zip(rounds, base_rounds, strict=True)
                            if b["requests_s"]])
    cell["memory_own"] = max(r["memory_own"] for r in rounds)
    cell["memory_rss"] = max(r["memory_rss"] for r in rounds)
    cell["errors"] = sum(r["errors"] for r in rounds)
    cell["error"] = next((r["error"] for r in rounds if r["error"]), "")
    cell["requests"] = sum(r["requests"] for r in rounds)
    return cell


def machine(directory: pathlib.Path) -> Figures:
    """In general terms."""
    cpu = next((line.partition(":")[2].strip() for line in open("/proc/cpuinfo") if line.startswith("model name")),
               platform.machine())
    memory = next(int(line.split()[1]) for line in open("/proc/meminfo") if line.startswith("MemTotal"))
    kind = subprocess.run(["df", "--output=fstype", str(directory)], capture_output=True, text=True).stdout.split()[-1]
    debian = pathlib.Path("/etc/debian_version")
    return {"cores": os.cpu_count(), "cpu": cpu, "memory_gib": round(memory / MIB, 1), "kernel": platform.release(),
            "file_system": kind, "debian": debian.read_text().strip() if debian.exists() else platform.platform()}


def compile_tool(path: pathlib.Path, source: str = "kofn-load.c") -> None:
    subprocess.run(["gcc", "-O2", "-std=gnu23", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-pthread", "-o", str(path),
                    f"-I{HERE.parents[1]}", str(HERE / source), "-lssl", "-lcrypto"], check=True)


def seconds_of(text: str) -> float:
    try:
        if float(text) >= 0:
            return int(text) if text.isdigit() else float(text)
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f"`{text}` is not a number of seconds")


def above_zero(text: str) -> float:
    try:
        if 0 < float(text) < float("inf"):
            return float(text)
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f"`{text}` is not a number above 0")


def program(path: str) -> pathlib.Path:
    if not os.path.isfile(path) or not os.access(path, os.X_OK):
        raise argparse.ArgumentTypeError(f"{path} is not a program")
    return pathlib.Path(path)


def count(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"`{text}` is not a whole number above 0")
    return int(text)


def writable_directory(path: str) -> str:
    if not os.path.isdir(path) or not os.access(path, os.W_OK):
        raise argparse.ArgumentTypeError(f"{path} is not a writable directory")
    return path


def output_file(path: str) -> str:
    if os.path.isdir(path):
        raise argparse.ArgumentTypeError(f"{path} is a directory")
    if not os.access(path, os.W_OK):
        writable_directory(os.path.dirname(path) or ".")
    return path


def saved(path: str) -> Figures:
    try:
        result = json.loads(pathlib.Path(path).read_text())
    except (OSError, ValueError) as e:
        raise argparse.ArgumentTypeError(f"{path}: {e}") from e
    if not isinstance(result, dict) or not {"machine", "cells", "lists"} <= result.keys():
        raise argparse.ArgumentTypeError(f"{path} holds no figures of ./run bench")
    return {"tables": {}} | result


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run bench", description=__doc__.splitlines()[0])
    parser.add_argument("--quick", action="store_true", help="two rounds of few cells")
    parser.add_argument("--rounds", type=count,
                        help="5 unless given, with --quick 2; for the part `stores` 3 and 1; on modelled hardware 1; "
                        "for each of the two passes of `paired` as many as its noise requires, with --quick 2")
    parser.add_argument("--seconds", type=seconds_of,
                        help=f"of a step, at most {STEP_SECONDS_MAX}; 5 unless given, with --quick 2; half of it with "
                        f"drives gone; for the part `stores` 2; for `hard-disks` 8 and 2, and any number; not for "
                        "`paired`")
    parser.add_argument("--sizes", type=int, nargs="*", help="only these sizes, in bytes")
    parser.add_argument("--bodies", nargs="+", default=[], metavar="FILE", type=os.path.abspath,
                        help="further kinds of bodies for the part `compression`, such as a Parquet file")
    parser.add_argument("--layouts", nargs="*", choices=list(subjects.LAYOUTS), help="only these layouts")
    parser.add_argument("--parts", "--only", nargs="*", default=PARTS, choices=PARTS, help="only these parts")
    parser.add_argument("--list-keys", type=int,
                        help="of the large bucket; 1,000,000 unless given, with --quick 100,000")
    parser.add_argument("--objects", type=int, help="of the part `keys`; 5,000,000 unless given, with --quick 100,000; "
                        "of `hard-disks` 50,000 and 3,000")
    parser.add_argument("--loads", nargs="+", default=hardware.LOADS, choices=hardware.LOADS,
                        help="only these loads of the parts `hard-disks`, `large-objects`, `rebuild` and `network`")
    parser.add_argument("--disk-mib", type=count,
                        help="on each disk of the part `rebuild`; 2,000 unless given, with --quick 200")
    parser.add_argument("--clients", nargs="+", choices=[*client_loads.LOADS, client_loads.MANY_PARTS],
                        help="the loads of the part `clients`; each transport has its own unless given")
    parser.add_argument("--transports", nargs="+", default=list(client_loads.TRANSPORTS),
                        choices=list(client_loads.TRANSPORTS),
                        help="of the part `clients`; `no-sha` is HTTP with the CPU's SHA extensions masked, and "
                        "`encrypted` is HTTP with encryption between kofn's hosts")
    parser.add_argument("--round-trips", nargs="+", type=above_zero, default=slow_network.ROUND_TRIPS_MS, metavar="MS",
                        help="of the part `network`; 0.2 and 20 unless given")
    parser.add_argument("--slower", type=above_zero, default=1, metavar="N",
                        help="make the links of the part `network` N times slower and longer, for a busy machine")
    parser.add_argument("--dir", type=writable_directory,
                        help="where the drives and nginx's files lie; a new directory below it is used")
    parser.add_argument("--kofn", default=os.environ.get("KOFN_BIN", "build/kofn"))
    parser.add_argument("--other", type=program, metavar="PROGRAM",
                        help="another build of kofn, for the parts `paired`, `write-counts`, `slowed-puts`, "
                        "`clients`, `hard-disks`, `large-objects`, `rebuild`, `network`, `compression` and "
                        "`swap-disks`")
    parser.add_argument("--json", type=output_file, metavar="FILE")
    parser.add_argument("--html", type=output_file, metavar="FILE")
    parser.add_argument("--markdown", type=output_file, metavar="FILE")
    names = [title.lower() for title in stores.KINDS]
    parser.add_argument("--stores", nargs="*", type=str.lower, default=names, choices=names,
                        help="only these other stores")
    parser.add_argument("--manual", action="store_true",
                        help="write the parts `clients`, `stores` and those on modelled hardware into the manual")
    parser.add_argument("--from", dest="saved", type=saved, metavar="FILE",
                        help="measure nothing, and take the figures from the JSON of an earlier run")
    args = parser.parse_args()
    variables = [f"{name.upper()}_BIN" for name in args.stores]
    programs = {"--kofn": os.path.abspath(args.kofn)} | {name: os.environ.get(name, "") for name in variables}
    for source, path in programs.items():
        if path and not args.saved and not shutil.which(path):
            parser.error(f"{source}: {path} is not a program")
    if args.parts == ["paired"] and not args.saved:
        if not set(args.sizes or ()) <= paired.LOADS.keys():
            parser.error(f"--sizes: the part `paired` has only {', '.join(map(str, paired.LOADS))}")
        if not args.other:
            parser.error("the part `paired` needs --other PROGRAM")
    return args


def measured(args: argparse.Namespace) -> Figures:
    directory = pathlib.Path(tempfile.mkdtemp(prefix="kofn-bench-", dir=args.dir))
    bench = Bench(args, directory)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        return bench.run()
    finally:
        bench.stop_all()
        shutil.rmtree(directory, ignore_errors=True)


def main() -> int:
    args = arguments()
    result = args.saved or measured(args)
    if args.json:
        pathlib.Path(args.json).write_text(json.dumps(result, indent=1) + "\n")
    beside = {clients.TITLE: clients.section(result), "Beside other stores": compare_page.section(result),
              **hardware.sections(result)}
    if args.html:
        pathlib.Path(args.html).write_text(page.html(result, beside))
    text = page.markdown(result, beside)
    if args.markdown:
        pathlib.Path(args.markdown).write_text(text)
    print(text)
    if args.manual:
        sections = hardware.manual_sections(result)
        if result.get("stores", {}).get("steps"):
            sections["stores"] = compare_page.manual_section(result)
        if result.get("clients", {}).get("rows"):
            sections["clients"] = clients.section(result)
        if not sections:
            sys.exit("--manual: this run has no figures of the parts `clients`, `stores`, `hard-disks`, "
                     "`large-objects`, `rebuild`, `network` or `replicate`")
        for block, section in sections.items():
            page.write_manual(block, section)
    troubled = any(p["product"].startswith("kofn") for run in (result.get("stores", {}),
                   *result.get("hardware", {}).values()) for p in run.get("problems", []))
    failed = [c for c in result["cells"] if c["errors"]]
    for c in failed:
        print(f"errors: {page.line(c)}", file=sys.stderr)
    steep = [e for e in result["lists"] if e["ratio"] >= e["ratio_max"]]
    for e in steep:
        print(f"a page of a large bucket costs {e['ratio']:.2f} times that of a small one: {e}", file=sys.stderr)
    return 1 if failed or steep or troubled or result.get("clients", {}).get("problems") else 0


if __name__ == "__main__":
    sys.exit(main())
