"""peer_tls.py: what TLS between hosts costs: the CPU time of all hosts for one request, with it and without."""
import shutil
import statistics
from typing import TYPE_CHECKING

import subjects
from page import Figures, Table

if TYPE_CHECKING:
    from bench import Bench

SIZE = 1 << 20
CONNECTIONS = 16


def start(bench: "Bench", layout: str, encrypt: str) -> subjects.Kofn:
    subject = subjects.kofn(bench.dir, bench.binary, layout, f"encrypt-{encrypt}")
    for host in subject.cluster.hosts:
        host.config.write_text(host.config.read_text().replace("cluster: {", f"cluster: {{encrypt: {encrypt}, ", 1))
    bench.start(subject)
    bench.fill(subject, SIZE)
    others = subject.cluster.hosts[0].admin_json("/admin/v1/status")["hosts"][1:]
    assert all(h["encrypted"] == (encrypt == "on") for h in others), others
    return subject


def row(name: str, plain: list[float], tls: list[float]) -> list[str]:
    more = [100 * (t / p - 1) for p, t in zip(plain, tls, strict=True)]
    return [name, f"{statistics.median(plain):.0f}", f"{statistics.median(tls):.0f}",
            f"{statistics.median(more):.0f} % ({min(more):.0f} to {max(more):.0f})"]


def cpu_us(rounds: list[Figures]) -> list[float]:
    return [r["cpu_us_per_request"] for r in rounds]


def measure(bench: "Bench") -> Table:
    rows = []
    for layout in ("three", "six"):
        if bench.args.layouts and layout not in bench.args.layouts:
            continue
        pair = [start(bench, layout, encrypt) for encrypt in ("off", "on")]
        for method in ("GET", "PUT"):
            plain, tls = bench.rounds_of(pair, method, SIZE, CONNECTIONS)
            rows.append(row(f"{method} 1 MiB, {layout}", cpu_us(plain), cpu_us(tls)))
        for subject in pair:
            subject.stop()
            shutil.rmtree(subject.cluster.dir)
    return ("TLS between hosts: CPU time of all hosts for one request; the aim is at most 15 % more",
            ["load", "µs without", "µs with", "more"], rows)
