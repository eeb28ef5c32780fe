"""second_site.py: the part `replicate`: one host copies to another over a modelled line of 100 Mbit/s and 50 ms.

Each has three drives in memory and half of the cores. The clients belong to the source, and the line to the target.
A backlog builds up while the target is stopped, so that no client competes with its copy. --slower N makes the line N
times slower and longer. Only this build of kofn takes a turn.
"""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import signal
import statistics
import subprocess
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

import model_net
import stores
import subjects
from hardware_turn import BYTES_S, KOFN, PER_S, Kofn, Turn
from page import MIB

if TYPE_CHECKING:
    from bench import Bench

TITLE = "Replication to a second site"
LOADS = ["copy-idle", "copy-large", "copy-small", "copy-clients"]
MBIT, ROUND_TRIP_MS = 100, 50
SMALL, PUTS_S = 4096, 200
TURNS, LEAD_SECONDS = 16, 0.75  # Copies begin half a second after the first PUT of a turn.
ARRIVAL_SECONDS_MAX = 300
CORES = sorted(os.sched_getaffinity(0))
NEAR_CORES, FAR_CORES = CORES[:max(1, len(CORES) // 2)], CORES[len(CORES) // 2:]
why_not = model_net.why_not


def notes(bench: "Bench") -> list[str]:
    return ["Two hosts, each with a 2+1 pool in memory, are joined by a modelled line of "
            f"{MBIT / bench.args.slower:,g} Mbit/s with a round trip of {ROUND_TRIP_MS * bench.args.slower:g} ms. The "
            "source and its client always run on one half of the cores, and the target and the line on the other.",
            "Rates are timed from when a tenth of the backlog has been sent until its end.",
            f"The p99 latency is that of a client at the source's site, which sends {PUTS_S / bench.args.slower:g} "
            "PUTs of 4 KiB a second. A drive in memory occasionally stalls all requests while its index grows, so "
            f"the table compares the medians of {TURNS // 2} runs with replication and as many without."]


@contextlib.contextmanager
def running_on(cores: list[int]) -> Iterator[None]:
    """The processes that begin meanwhile stay on these cores."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def p99(times: list[float]) -> float:
    return statistics.quantiles(times, n=100, method="inclusive")[-1]


class Sites:
    def __init__(self, turn: Turn, network: model_net.Network) -> None:
        self.turn, self.network = turn, network
        self.near, self.far = self.site("near", 0), self.site("far", 1)

    def site(self, name: str, index: int) -> Kofn:
        drives = [self.turn.dir / "memory" / f"{name}{n}" for n in range(3)]
        for drive in drives:
            drive.mkdir()
        site = Kofn(self.turn.dir / name, self.turn.run["programs"][KOFN]["program"], [drives], None, "")
        host = site.cluster.hosts[0]
        host.address, host.prefix = self.network.addresses[index], self.network.prefixes[index]
        site.cluster.server = "allow_plain_basic: true"
        site.cluster.write_config(host)
        return site

    def command(self, *words: str) -> None:
        host = self.near.cluster.hosts[0]
        subprocess.run([*host.prefix, host.cluster.binary, *words, host.admin], check=True, stdout=subprocess.DEVNULL)

    def start(self) -> None:
        far, config = self.far.cluster, self.near.cluster.hosts[0].config
        remote = {"name": "far", "url": far.hosts[0].s3, "access_key": far.access_key, "secret_key": far.secret_key}
        config.write_text(f"{config.read_text()}remotes: [{json.dumps(remote)}]\n")
        with running_on(FAR_CORES):
            self.far.start()
        self.near.start().cluster.make_bucket("alone")
        self.command("replicate", "add", subjects.BUCKET, "far")
        self.command("replicate", "wait")

    def copied(self) -> int:
        page = self.near.cluster.hosts[0].request_admin("GET", "/metrics")[1]
        return int(page.partition(b'\nkofn_replication_versions_total{remote="far"} ')[2].split()[0])

    def idle(self) -> None:
        took = []
        for n in range(5):
            time.sleep(1.3)
            stores.request(self.near.user, "PUT", f"{self.near.urls()[0]}idle{n}", bytes(SMALL))
            begin = time.monotonic()
            while self.far.cluster.head(subjects.BUCKET, f"idle{n}").status != 200:
                assert time.monotonic() < begin + ARRIVAL_SECONDS_MAX, "the change does not arrive"
                time.sleep(0.01)
            took.append(1000 * (time.monotonic() - begin))
        self.turn.record("a change arrives on an idle line, at worst", max(took), "ms", self.network.round_trip_ms / 2)

    def backlog(self, prefix: str, size: int, keys: int) -> tuple[float, float]:
        """Returns objects a second, and the share of the line's bytes that are those of objects."""
        self.command("replicate", "wait")
        before, received = self.copied(), self.network.traffic(2)[0]
        os.kill(self.far.pids()[0], signal.SIGSTOP)
        self.turn.send(self.near, "PUT", size, min(keys, 16), prefix, keys)
        os.kill(self.far.pids()[0], signal.SIGCONT)
        samples: list[tuple[float, int, int]] = []
        while not samples or samples[-1][1] < keys:
            samples.append((time.monotonic(), self.copied() - before, self.network.traffic(2)[0] - received))
            assert samples[-1][0] < samples[0][0] + ARRIVAL_SECONDS_MAX, "the backlog does not arrive"
            time.sleep(0.1)
        last = samples[-1]
        first = next(s for s in samples if s[2] >= last[2] / 10)
        return keys * (1 - first[2] / last[2]) / (last[0] - first[0]), keys * size / last[2]

    def paced(self, bucket: str, prefix: str) -> list[float]:
        """Returns the milliseconds of each PUT. The load generator can pace only bytes, which would hide them."""
        model_net.enter(self.network.pids[1])  # The switch would make the client wait for the target's cores.
        host, took = self.near.cluster.hosts[0], []
        headers = {"Authorization": "Basic " + base64.b64encode(self.near.user.encode()).decode()}
        pause, first = self.turn.args.slower / PUTS_S, time.monotonic()
        lead = round(LEAD_SECONDS / pause)
        with contextlib.closing(http.client.HTTPConnection(host.address, host.s3_port, timeout=60)) as connection:
            for n in range(lead + max(2, round(self.turn.bench.seconds / 2 / pause))):
                time.sleep(max(0, first + n * pause - time.monotonic()))
                begin = time.monotonic()
                connection.request("PUT", f"/{bucket}/{prefix}{n}", bytes(SMALL), headers)
                answer = connection.getresponse()
                if answer.read() or answer.status != 200:
                    raise RuntimeError(f"a PUT got {answer.status}")
                took.append(1000 * (time.monotonic() - begin))
        return took[lead:]

    def clients(self) -> None:
        took: dict[str, list[list[float]]] = {"alone": [], subjects.BUCKET: []}
        for n in range(4 if self.turn.args.quick else TURNS):
            bucket = list(took)[(n + n // 2) % 2]
            self.command("replicate", "wait")
            with concurrent.futures.ThreadPoolExecutor(1) as thread:
                took[bucket].append(thread.submit(self.paced, bucket, f"clients{n}-").result())
        alone, copying = (statistics.median(p99(times) for times in turns) for turns in took.values())
        all_alone, all_copying = (p99([ms for times in turns for ms in times]) for turns in took.values())
        self.turn.record("clients' p99, against a bucket without a target", copying / alone, "times",
                         counts={"ms without": alone, "ms with": copying,
                                 "times, of all turns together": all_copying / all_alone})

    def run(self) -> None:
        turn, line = self.turn, model_net.line_bytes_s(self.network.mbit)
        scale = (1 if turn.args.quick else 3) / turn.args.slower
        if turn.wants("copy-idle"):
            self.idle()
        if turn.wants("copy-large"):
            # The line is idle for the last answer and sample, which is one percent of a backlog of nine objects.
            rate, share = self.backlog("large-", 32 * MIB, max(1, round((3 if turn.args.quick else 8) * scale)))
            turn.record("objects of 32 MiB", rate * 32 * MIB, BYTES_S, line, {"on the line, for a byte": 1 / share})
        if turn.wants("copy-small"):
            # The load always sends the same pattern, so one byte less gives an overwrite another ETag.
            for what, size in ("objects", SMALL), ("overwrites", SMALL - 1):
                rate, share = self.backlog("small-", size, round(4000 * scale))
                turn.record(f"{what} of 4 KiB", rate, PER_S, line / size, {"on the line, for a byte": 1 / share})
        if turn.wants("copy-clients"):
            self.clients()


def take(turn: Turn) -> None:
    if turn.product != KOFN:
        return
    slower, memory = turn.args.slower, turn.dir / "memory"
    memory.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200g", "tmpfs", memory], check=True)
    try:
        with running_on(FAR_CORES), model_net.Network(2, ROUND_TRIP_MS * slower, MBIT / slower) as network, \
                running_on(NEAR_CORES):
            sites = Sites(turn, network)
            try:
                sites.start()
                sites.run()
            finally:
                sites.near.kill()
                sites.far.kill()
    finally:
        subprocess.run(["umount", "--lazy", memory])
