"""restart.py: what clients notice of a rolling restart, and how soon the others use a host that is back."""
import signal
import socket
import statistics
import time
from typing import TYPE_CHECKING

import rolling
import subjects
from cluster import START_TIMEOUT_S, Cluster, Host
from page import Table

if TYPE_CHECKING:
    from bench import Bench

RESTARTS = 12
AWAY_S = 1.5  # By then the others try only once a second.


def listens(host: Host) -> bool:
    with socket.socket() as s:
        return s.connect_ex((host.address, host.s3_port)) == 0


def sees_all(host: Host) -> bool:
    return all(d["up"] for h in host.admin_json("/admin/v1/status")["hosts"] for d in h["drives"])


def return_ms(c: Cluster, host: Host) -> float:
    """Measures from its open port until every loop of every other host has its drives. The asking counts too."""
    host.kill(signal.SIGTERM)
    time.sleep(AWAY_S)
    host.start()
    end = time.monotonic() + START_TIMEOUT_S
    while not listens(host):
        assert time.monotonic() < end, f"{host.id} does not start"
        time.sleep(0.001)
    begun = time.monotonic()
    for other in c.hosts:
        while other is not host and not sees_all(other):
            assert time.monotonic() < end, f"{other.id} does not see {host.id}"
    return (time.monotonic() - begun) * 1000


def row(c: Cluster) -> list[str]:
    c.wait_whole()
    returns = [return_ms(c, c.hosts[i % len(c.hosts)]) for i in range(6)]
    with rolling.Load(c) as load:
        begun = time.monotonic()
        for i in range(RESTARTS):
            rolling.restart(c.hosts[i % len(c.hosts)], load)
        seconds = (time.monotonic() - begun) / RESTARTS
    return [str(load.requests), str(len(load.failures(retries=0))), str(len(load.failures(retries=1))),
            f"{seconds:.1f}", f"{statistics.median(returns):.0f}, {max(returns):.0f}"]


def measure(bench: "Bench") -> Table:
    rows = []
    for layout in ("three", "six"):
        subject = bench.start(subjects.kofn(bench.dir, bench.binary, layout, "restart"))
        rows.append([subjects.LAYOUTS[layout][0], *row(subject.cluster)])
        subject.stop()
    return (f"Rolling restart: {RESTARTS} restarts under four clients, each as soon as the last host is ready",
            ["layout", "requests", "failed", "failed with one retry", "s for a host",
             "ms until all use a host: median, worst"], rows)
