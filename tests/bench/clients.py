"""clients.py: the part `clients`: kofn beside MinIO under the bulk loads that real clients send by default.

  plan -> this file as a program, in namespaces of its own -> for each transport: start both stores with three hosts
  -> for each load: rounds in which the stores take turns -> tables

CPU time is that of the stores' processes. It leaves out the kernel's write-back.
"""
import contextlib
import ctypes
import functools
import json
import os
import pathlib
import platform
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

import client_loads
import compare
import stores
import subjects
from client_loads import LOADS, MANY_PARTS, PART_BYTES, TRANSPORTS, Transport, Turn
from client_requests import NOISE_BYTES, Plan, Server
from page import MIB, Figures, Section, Table

if TYPE_CHECKING:
    from bench import Bench

TITLE = "Real clients' loads"
KOFN, OTHER, MINIO = "kofn", "the other build", "MinIO"
PART_COUNTS = (30, 10_000)
SHA_MASKS = {"x86_64": ["OPENSSL_ia32cap=~0:~0x20000000", "GODEBUG=cpu.sha=off"]}
SHA_PROBES = 9
SHA_TIMER = ("import hashlib, time, timeit; data = bytes(10**6); "
             "print(1000 * min(timeit.repeat(lambda: hashlib.sha256(data), 'pass', time.process_time, 20, 1)))")


class Minio(stores.Minio):
    scheme = "http"

    def certify(self) -> None:
        self.scheme = "https"
        folder = self.dir / ".minio/certs"
        folder.mkdir(parents=True)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=bench", "-addext", f"subjectAltName=IP:{self.address}", "-keyout", "private.key",
                        "-out", "public.crt"], cwd=folder, check=True, capture_output=True)

    def drives_of_all(self) -> list[str]:
        return [url.replace("http", self.scheme, 1) for url in super().drives_of_all()]

    def urls(self) -> list[str]:
        return [url.replace("http", self.scheme, 1) for url in super().urls()]


def warm_up(plan: Plan) -> None:
    """The first large bodies pay for fresh memory."""
    for number in range(10):
        plan.put_unsigned(f"warm-{number}", PART_BYTES)
    plan.run(10)


def sha_cost(plan: Plan) -> float:
    """Returns the CPU seconds for a GB that a lone PUT costs more if its SHA-256 is signed."""
    extra = []
    for number in range(SHA_PROBES):
        plan.put_signed(f"signed-{number}", NOISE_BYTES)
        signed = plan.run(1)["cpu_s"]
        plan.put_unsigned(f"unsigned-{number}", NOISE_BYTES)
        extra.append(signed - plan.run(1)["cpu_s"])
    return float(statistics.median(extra)) * 1e9 / NOISE_BYTES


class Stage:
    """The stores and the turns of one transport."""

    def __init__(self, run: Figures, directory: pathlib.Path, name: str) -> None:
        self.run, self.dir, self.name = run, directory / "clients", name
        self.tool = directory / "kofn-replay"
        self.transport: Transport = TRANSPORTS[name]
        self.env = ["env", *(SHA_MASKS[platform.machine()] if self.transport.masks_sha else [])]

    def start(self, product: str, program: str, stack: contextlib.ExitStack) -> Plan:
        directory = self.dir / product.replace(" ", "-")
        directory.mkdir(parents=True)
        if product == MINIO:
            minio = Minio(directory, program, "three")
            stack.callback(minio.stop)
            if self.transport.tls:
                minio.certify()
            minio.prefixes = [self.env] * len(minio.ports)
            minio.deadline = time.monotonic() + 2 * stores.START_TIMEOUT_S
            minio.launch()
            plan = Plan(self.tool, minio)
            minio.insist(plan.ask, plan.signed("PUT", ""))
            minio.insist(warm_up, plan)
            return plan
        kofn = subjects.kofn(directory, pathlib.Path(program), "three", tls=self.transport.tls)
        stack.callback(kofn.stop)
        for host in kofn.cluster.hosts:
            host.prefix = [*self.env, f"KOFN_CLUSTER_ENCRYPT={'on' if self.transport.encrypts else 'off'}",
                           "KOFN_TEST_SMALL_PARTS=1"]  # Only kofn-switches reads this one.
        plan = Plan(self.tool, kofn.start())
        warm_up(plan)
        return plan

    @contextlib.contextmanager
    def running(self, programs: dict[str, str]) -> Iterator[dict[str, Plan]]:
        self.stored: dict[Server, set[str]] = {}
        with contextlib.ExitStack() as stack:
            stack.callback(shutil.rmtree, self.dir, ignore_errors=True)
            yield {product: self.start(product, program, stack) for product, program in programs.items()}

    def check_mask(self, plans: dict[str, Plan]) -> None:
        """A store's SHA-256 must cost clearly more than the extensions would, or the mask did not reach it."""
        native, masked = (float(subprocess.check_output([*env, sys.executable, "-c", SHA_TIMER]))
                          for env in ([], self.env))
        costs = {product: sha_cost(plan) for product, plan in plans.items()}
        self.run["sha"] = {"OpenSSL without the mask": native, "OpenSSL": masked, **costs}
        if "sha_ni" not in pathlib.Path("/proc/cpuinfo").read_text():
            return
        for product, cost in {"OpenSSL": masked, **costs}.items():
            if cost < 2 * native:
                self.run["problems"].append(f"The mask of the SHA extensions had no clear effect on {product}.")

    def sync(self) -> None:
        fd = os.open(self.dir, os.O_RDONLY)
        ctypes.CDLL(None).syncfs(fd)
        os.close(fd)

    def rounds(self, load: str, sides: dict[str, tuple[Plan, Callable[[Turn], Figures]]]) -> None:
        turns: dict[str, list[Figures]] = {name: [] for name in sides}
        for number in range(self.run["rounds"]):
            for name in reversed(sides) if number % 2 else sides:
                plan, take = sides[name]
                self.sync()
                try:
                    turns[name].append(take(Turn(plan, self.stored.setdefault(plan.server, set()), f"{load}-{number}",
                                                 self.run["size"], self.run["seconds"])))
                except RuntimeError as e:
                    self.run["problems"].append(f"{name} failed at `{load}` over `{self.name}`: {e}")
                    return
        self.run["rows"].append({"load": load, "transport": self.name, "turns": turns})
        said = (f"{name} {median(got, rate):,.0f} MB/s, {median(got, cpu):.2f} s/GB" for name, got in turns.items())
        print(f"{load} over {self.name}: {'; '.join(said)}", file=sys.stderr, flush=True)

    def measure(self) -> None:
        loads = self.run["loads"] or self.transport.loads
        if compared := [load for load in loads if load != MANY_PARTS]:
            with self.running(self.run["programs"]) as plans:
                if self.transport.masks_sha:
                    self.check_mask(plans)
                for load in compared:
                    self.rounds(load, {product: (plan, LOADS[load][1]) for product, plan in plans.items()})
        if MANY_PARTS in loads:  # With parts of the smallest legal size, the object would take 73 GiB of the disk.
            with self.running({KOFN: self.run["programs"][KOFN] + "-switches"}) as plans:
                self.rounds(MANY_PARTS, {f"{n:,} parts": (plans[KOFN], functools.partial(client_loads.ranges, n))
                                         for n in PART_COUNTS})


def measure(bench: "Bench") -> Figures:
    args = bench.args
    if why := compare.why_not_isolated():
        bench.say(f"skipped clients: {why}")
        return {}
    run: Figures = {"rounds": bench.rounds, "seconds": args.seconds or (0.5 if args.quick else 1.5),
                    "size": (80 if args.quick else 240) * MIB, "loads": args.clients, "transports": [],
                    "programs": {KOFN: str(bench.binary)}, "rows": [], "problems": []}
    for name in args.transports:
        if TRANSPORTS[name].masks_sha and platform.machine() not in SHA_MASKS:
            bench.say(f"skipped {name}: the bench cannot mask the SHA extensions of {platform.machine()}")
        else:
            run["transports"].append(name)
    if args.other:
        run["programs"][OTHER] = str(args.other.resolve())
    if "minio" in args.stores:
        try:
            run["programs"][MINIO] = compare.find(stores.Minio)["program"]
        except LookupError as e:
            bench.say(f"skipped MinIO: {e}")
    file = bench.dir.resolve() / "clients.json"
    file.write_text(json.dumps(run))
    subprocess.run(compare.isolated(sys.executable, "-B", __file__, str(file)), check=True)
    return dict(json.loads(file.read_text()))


# ---- the tables ----

def rate(turn: Figures) -> float:
    return float(turn["bytes"] / turn["seconds"] / 1e6)


def cpu(turn: Figures) -> float:
    return float(turn["cpu_s"] / turn["bytes"] * 1e9)


def median(turns: list[Figures], figure: Callable[[Figures], float]) -> float:
    return statistics.median(map(figure, turns))


def ratio(above: list[Figures], below: list[Figures], figure: Callable[[Figures], float]) -> str:
    return f"{statistics.median(figure(a) / figure(b) for a, b in zip(above, below, strict=True)):.2f}"


def beside(rows: list[Figures], product: str) -> Table:
    lines = []
    for row in rows:
        ours, theirs = row["turns"][KOFN], row["turns"][product]
        lines.append([LOADS[row["load"]][0], TRANSPORTS[row["transport"]].words,
                      *(f"{median(turns, rate):,.0f}" for turns in (ours, theirs)), ratio(ours, theirs, rate),
                      *(f"{median(turns, cpu):.2f}" for turns in (ours, theirs)), ratio(theirs, ours, cpu)])
    return (f"kofn beside {product}; a ratio above 1 favours kofn",
            ["load", "over", "kofn, MB/s", product, "ratio", "kofn, CPU s/GB", product, "ratio"], lines)


def alone(rows: list[Figures]) -> Table:
    return (KOFN, ["load", "over", "MB/s", "CPU s/GB"],
            [[LOADS[row["load"]][0], TRANSPORTS[row["transport"]].words, f"{median(row['turns'][KOFN], rate):,.0f}",
              f"{median(row['turns'][KOFN], cpu):.2f}"] for row in rows])


def by_parts(rows: list[Figures]) -> Table:
    lines = []
    for row in rows:
        few, many = row["turns"].values()
        lines.append([TRANSPORTS[row["transport"]].words,
                      *(f"{median(turns, cpu) * client_loads.RANGE_BYTES / 1e3:,.0f}" for turns in (few, many)),
                      ratio(many, few, cpu)])
    return ("kofn's CPU time for a range of 64 KiB, in µs",
            ["over", *(f"an object of {n:,} parts" for n in PART_COUNTS), "ratio"], lines)


def section(result: Figures) -> Section:
    if not (run := result.get("clients")):
        return [], []
    machine = result["machine"]
    notes = [f"Measured on {result['begun'][:10]} with {machine['cores']} cores of {machine['cpu']} and "
             f"{machine['file_system']}. Each figure is the median of {run['rounds']} rounds, in which each load "
             f"writes {run['size'] // MIB} MiB or reads for {run['seconds']} s. Ratios are computed within each round, "
             "so they can differ from the ratio of the medians."]
    if "version" in run:
        notes.append(run["version"])
    if "sha" in run:
        notes.append("With the SHA extensions masked, SHA-256 costs these CPU seconds per GB of one stream: "
                     + ", ".join(f"{name} {cost:.2f}" for name, cost in run["sha"].items()) + ".")
    rows = [row for row in run["rows"] if row["load"] != MANY_PARTS]
    tables = [beside(rows, product) for product in run["programs"] if product != KOFN] or [alone(rows)]
    tables.append(by_parts([row for row in run["rows"] if row["load"] == MANY_PARTS]))
    return notes + run["problems"], [table for table in tables if table[2]]


def main() -> None:
    file = pathlib.Path(sys.argv[1])
    run = json.loads(file.read_text())
    if MINIO in run["programs"]:
        said = Minio(file.parent, run["programs"][MINIO], "three").call("--version")
        run["version"] = f"MinIO is {said.split()[2]}."
    for name in run["transports"]:
        try:
            Stage(run, file.parent, name).measure()
        except (RuntimeError, AssertionError) as e:
            run["problems"].append(f"The run over `{name}` failed: {e}")
    file.write_text(json.dumps(run))


if __name__ == "__main__":
    main()
