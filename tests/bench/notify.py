"""notify.py: what notifications cost a PUT, how fast a backlog drains, and whether events repeat or swap."""
import itertools
import statistics
import time
from typing import TYPE_CHECKING

import subjects
import webhooks
from page import Table

if TYPE_CHECKING:
    from bench import Bench

SIZE = 4096
CONNECTIONS = 16
DRAIN_SECONDS_MAX = 300


def start(bench: "Bench", name: str, receiver: webhooks.Receiver, *rules: str) -> subjects.Kofn:
    subject = subjects.kofn(bench.dir, bench.binary, "three", name)
    for host in subject.cluster.hosts:
        webhooks.add_webhooks(host, f'name: hook, url: "{receiver.url}", pause_max: 1s')
    bench.start(subject)
    assert webhooks.set_rules(subject.cluster, subjects.BUCKET, *rules).status == 200
    return subject


def drain(receiver: webhooks.Receiver, count: int) -> float:
    """Waits until `count` events have come, and returns the time."""
    end = time.monotonic() + DRAIN_SECONDS_MAX
    while len(receiver.taken) < count:
        assert time.monotonic() < end, f"only {len(receiver.taken)} of {count} events came"
        time.sleep(0.02)
    return time.monotonic()


def measure(bench: "Bench") -> Table:
    receiver = webhooks.Receiver()
    pair = [start(bench, "no-rules", receiver), start(bench, "rules", receiver, webhooks.rule())]
    plain, down = bench.rounds_of(pair, "PUT", SIZE, CONNECTIONS)
    count = sum(r["requests"] for r in down)
    begun = drain(receiver.listen(), 1)
    rate = count / (drain(receiver, count) - begun)
    (up,) = bench.rounds_of(pair[1:], "PUT", SIZE, CONNECTIONS)
    drain(receiver, count + sum(r["requests"] for r in up))
    for subject in pair:
        subject.stop()
    events = sorted(receiver.of(subjects.BUCKET), key=lambda e: e.key)
    swaps = sum(a.key == b.key and a.object["sequencer"] > b.object["sequencer"] for a, b in itertools.pairwise(events))
    rows = [[f"µs of CPU for a PUT, {name}", f"{statistics.median(r['cpu_us_per_request'] for r in rounds):.0f}"]
            for name, rounds in (("without rules", plain), ("receiver down", down), ("while delivering", up))]
    rows.append(["events a second from a backlog to a receiver in Python", f"{rate:.0f}"])
    rows.append(["events: all, repeated, out of order", f"{len(events)}, {len(receiver.taken) - len(events)}, {swaps}"])
    return "Notifications: PUTs of 4 KiB through three hosts", ["figure", "value"], rows
