"""move.py: what clients notice while a fourth host gets its slots, and how long a slot is without its vote."""
import concurrent.futures
import statistics
import time
from typing import TYPE_CHECKING, Any

import repair
from cluster import Host
from page import Table
from repair import SMALL, WAIT_SECONDS_MAX, Rows
from subjects import Kofn

if TYPE_CHECKING:
    from bench import Bench

LOAD_SECONDS_MAX = 30  # Moves give way to clients, so under full load they would take many minutes.


def moves(subject: Kofn) -> Any:
    return subject.cluster.hosts[0].admin_json("/admin/v1/cluster")


def apply(subject: Kofn, text: str) -> None:
    status, body = subject.cluster.hosts[0].request_admin("POST", "/admin/v1/cluster/apply", text)
    assert status == 200, body


def voteless_seconds(subject: Kofn) -> list[float]:
    """Waits for the moves. Returns for each tranche how long the layout had a slot without its vote. That is an upper
    bound: the new drive votes before the layout says so."""
    tranches: dict[int, float] = {}
    began = last = time.monotonic()
    while (said := moves(subject))["slots_left"]:
        now = time.monotonic()
        assert now < began + WAIT_SECONDS_MAX, said
        if said["slots_without_vote"]:
            tranches[said["wave"]] = tranches.get(said["wave"], 0) + now - last
        last = now
        time.sleep(0.05)
    return list(tranches.values())


def under_load(bench: "Bench", subject: Kofn, method: str, text: str, words: str) -> Rows:
    usual = statistics.median(bench.step(subject, method, SMALL, 16)["p99_ms"] for _ in range(bench.rounds))
    began = time.monotonic()
    apply(subject, text)
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        watch, rounds = thread.submit(voteless_seconds, subject), [bench.step(subject, method, SMALL, 16)]
        while not watch.done() and time.monotonic() < began + LOAD_SECONDS_MAX:
            rounds.append(bench.step(subject, method, SMALL, 16))
    tranches, ratios = watch.result(), [r["p99_ms"] / usual for r in rounds]
    return [[f"{words}: p99 of a {method} of 4 KiB beside the usual, in the median and the worst round",
             f"{statistics.median(ratios):.2f}, {max(ratios):.2f}"],
            [f"{words}: requests that failed", f"{sum(r['errors'] for r in rounds)} of "
             f"{sum(r['requests'] for r in rounds):,}"],
            [f"{words}: seconds without a vote, in the median and the worst of {len(tranches)} tranches",
             f"{statistics.median(tranches):.1f}, {max(tranches):.1f}"],
            [f"{words}: seconds in all", f"{time.monotonic() - began:.0f}"]]


def move(bench: "Bench") -> Table:
    keys = 2000 if bench.args.quick else 50_000
    subject = repair.start(bench, "three", "move")
    c = subject.cluster
    bench.filled.clear()
    bench.fill(subject, SMALL)
    bench.each_key(subject, "PUT", SMALL, "small", keys)
    bench.each_key(subject, "PUT", repair.MIB, "large", keys // 100)
    # Clients go on using the first three hosts alone, so that the rounds can be compared.
    new = Host(c, 3)
    new.drives[0].mkdir(parents=True)
    c.hosts.append(new)
    c.write_config(new)
    c.hosts.pop().start()
    try:
        rows = under_load(bench, subject, "GET", new.config.read_text(), "grow")
        rows += under_load(bench, subject, "PUT", c.hosts[0].config.read_text(), "drain")
    finally:
        new.kill()
    repair.remove(subject)
    return f"Moves: 2+1 with {keys:,} objects, from three hosts to four and back", ["figure", "value"], rows
