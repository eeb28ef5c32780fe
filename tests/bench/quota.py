"""quota.py: what a quota costs a small PUT while it is far away."""
import statistics
from typing import TYPE_CHECKING

import subjects
from page import Table

if TYPE_CHECKING:
    from bench import Bench

SIZE = 4096
CONNECTIONS = 16


def measure(bench: "Bench") -> Table:
    names = ("without", "with")
    pair = [subjects.kofn(bench.dir, bench.binary, "three", f"{name}-quota") for name in names]
    for subject in pair:
        bench.start(subject)
        subject.cluster.wait_whole()
    path = f"/admin/v1/quota?bucket={subjects.BUCKET}&bytes=1TB&objects=100000000"
    assert pair[1].cluster.hosts[0].request_admin("PUT", path)[0] == 200
    results = bench.rounds_of(pair, "PUT", SIZE, CONNECTIONS)
    for subject in pair:
        subject.stop()
    rows = [[f"{name} a quota", *(f"{statistics.median(r[figure] for r in rounds):.0f}"
                                  for figure in ("cpu_us_per_request", "requests"))]
            for name, rounds in zip(names, results, strict=True)]
    return "Quota: PUTs of 4 KiB through three hosts", ["bucket", "µs of CPU for a PUT", "PUTs in a round"], rows
