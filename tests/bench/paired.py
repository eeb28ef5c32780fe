"""paired.py: the part `paired`: the loads of the part `stores`, for this build beside another (--other).

A shared machine changes its speed from second to second. Both builds therefore run all the time, and take short turns
at each load. The figure is the median of the ratios of neighbouring turns. The build that fills its caches first can
be 5 % slower, so each is the first in one of two passes. The first pass sets the number of turns for both.
"""
import itertools
import shutil
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

import stores
import subjects
import turns
import writes
from page import MIB, Table, size_words

if TYPE_CHECKING:
    from bench import Bench

KIB = 1 << 10
SMALL, PAGE_KEYS = 4 * KIB, 1000
# size: connections, and the objects that GETs read
LOADS = {SMALL: (64, PAGE_KEYS), 64 * KIB: (16, 256), MIB: (16, 128), 64 * MIB: (4, 4)}
DELETE_CONNECTIONS = 16
TURN_SECONDS, TURN_KEYS_MAX = 0.25, 100_000
# A load that is still uncertain gets no more turns once it has taken this long, or stored this much in a build.
LOAD_SECONDS_MAX, LOAD_BYTES_MAX = 50, 4096 * MIB
FILL_SECONDS_MAX, SETTLE_SECONDS = 60, 2
TRICKLE_BYTES_S, TRICKLE_SECONDS_MAX = 20 * SMALL, 120
Rates = dict[str, dict[str, list[float]]]  # load, build: the rate of each turn


class Pair:
    def __init__(self, bench: "Bench", layout: str, order: tuple[str, str], rates: Rates) -> None:
        self.bench, self.layout, self.order, self.rates = bench, layout, order, rates
        self.both = [bench.start(subjects.kofn(bench.dir, writes.builds(bench)[name], layout, name)) for name in order]
        self.given_turns = bench.args.rounds or (2 if bench.args.quick else 0)
        self.stored: dict[tuple[str, int, int], int] = {}  # subject, size and turn: the objects that its PUTs made

    def send(self, subject: subjects.Kofn, method: str, size: int, connections: int, prefix: str, keys: int,
             seconds: float = TURN_SECONDS) -> tuple[int, float]:
        """Returns the requests, and their rate."""
        got = self.bench.load(subject, method, size, connections, seconds, prefix, keys, once=method != "GET",
                              sign=True).run()
        if got["errors"] or not got["requests"]:
            raise RuntimeError(f"{subject.name}: {method} of {size} bytes: {got['error'] or 'no answer'}")
        return got["requests"], got["requests"] / got["seconds"]

    def compare(self, load: str, rate: Callable[[subjects.Kofn, int], float],
                allows: Callable[[int], bool] = lambda _turn: True) -> None:
        rates = self.rates.setdefault(load, {"this": [], "other": []})
        self.bench.say(f"{self.layout}, pass {2 if rates['this'] else 1} of 2: {load}")
        count, end = self.given_turns or len(rates["this"]), time.monotonic() + LOAD_SECONDS_MAX

        def is_due(turn: int) -> bool:
            if count:
                return turn < count
            return turns.is_due(rates["this"], rates["other"], may_extend=time.monotonic() < end and allows(turn))

        for turn in itertools.takewhile(is_due, itertools.count()):
            for at in (turn % 2, 1 - turn % 2):
                rates[self.order[at]].append(rate(self.both[at], turn))

    def gets(self, size: int, state: str = "") -> None:
        connections, keys = LOADS[size]
        self.compare(f"GET {size_words(size)} x{connections}{state}",
                     lambda subject, _: self.send(subject, "GET", size, connections, f"get{size}/", keys)[1])

    def gets_beside_writes(self) -> None:
        """The reads then go through the log's keys in memory."""
        trickles = [self.bench.load(subject, "PUT", SMALL, 1, TRICKLE_SECONDS_MAX, "trickle/", TURN_KEYS_MAX,
                                    rate=TRICKLE_BYTES_S).start() for subject in self.both]
        try:
            self.gets(SMALL, ", beside 20 PUTs a second")
            if any(trickle.process.poll() is not None for trickle in trickles):
                raise RuntimeError(f"the PUTs beside the GETs failed, or ended after {TRICKLE_SECONDS_MAX} s")
        finally:
            for trickle in trickles:
                trickle.process.kill()
                trickle.process.communicate()

    def pages(self, subject: subjects.Kofn, _turn: int) -> float:
        url = f"{subject.urls()[0].rstrip('/')}?list-type=2&max-keys={PAGE_KEYS}&prefix=get{SMALL}%2F"
        count, begin = 0, time.monotonic()
        while (seconds := time.monotonic() - begin) < TURN_SECONDS:
            assert stores.request(subject.user, "GET", url).count(b"<Key>") == PAGE_KEYS
            count += 1
        return count / seconds

    def puts(self, size: int) -> None:
        def rate(subject: subjects.Kofn, turn: int) -> float:
            self.stored[subject.name, size, turn], each_s = self.send(subject, "PUT", size, LOADS[size][0],
                                                                      f"put{size}/{turn}/", TURN_KEYS_MAX)
            return each_s

        def allows(turn: int) -> bool:
            return all(size * sum(self.stored[subject.name, size, past] for past in range(turn)) < LOAD_BYTES_MAX
                       for subject in self.both)

        self.compare(f"PUT {size_words(size)} x{LOADS[size][0]}", rate, allows)

    def deletes(self, subject: subjects.Kofn, turn: int) -> float:
        return self.send(subject, "DELETE", SMALL, DELETE_CONNECTIONS, f"put{SMALL}/{turn}/",
                         self.stored[subject.name, SMALL, turn])[1]

    def measure(self, sizes: list[int]) -> None:
        for subject in self.both:
            for size in sizes:
                self.send(subject, "PUT", size, 4, f"get{size}/", LOADS[size][1], FILL_SECONDS_MAX)
                self.send(subject, "GET", size, 4, f"get{size}/", LOADS[size][1], 1)  # fills the caches
        time.sleep(SETTLE_SECONDS)
        for size in sizes:
            self.gets(size)
        if SMALL in sizes:
            self.compare("list page of 1,000", self.pages)
            self.gets_beside_writes()
            self.puts(SMALL)
            self.compare(f"DELETE 4 KiB x{DELETE_CONNECTIONS}", self.deletes,
                         lambda turn: (self.both[0].name, SMALL, turn) in self.stored)
        for size in sizes:
            if size != SMALL:
                self.puts(size)


def measure(bench: "Bench") -> Table:
    rows = []
    layouts = (bench.args.layouts or ["one", "three"]) if bench.args.other else []
    if not layouts:
        bench.say("skipped paired: --other names no second build")
    for layout in layouts:
        rates: Rates = {}
        for order in (("this", "other"), ("other", "this")):
            pair = Pair(bench, layout, order, rates)
            pair.measure([size for size in LOADS if size in (bench.args.sizes or LOADS)])
            for subject in pair.both:
                subject.stop()
                shutil.rmtree(subject.cluster.dir)
        rows += [[layout, load, *turns.row_of(**both)] for load, both in rates.items()]
    return (f"Requests a second of this build and another, in turns of {TURN_SECONDS} s; the ratio is the median of "
            "this / other over neighbouring turns",
            ["layout", "load", "this", "other", "ratio", "its 95 % confidence interval", "turns"], rows)
