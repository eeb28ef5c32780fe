"""counting.py: what the metrics cost a GET of 4 KiB: the counting alone, beside the CPU time of the whole GET."""
import re
import shutil
import statistics
import subprocess
from typing import TYPE_CHECKING

import subjects
from page import Table

if TYPE_CHECKING:
    from bench import Bench

SIZE = 4096
CONNECTIONS = 64


def counted(subject: subjects.Kofn) -> list[int]:
    """The requests, and the calls to drives and peers, that all hosts have counted."""
    pages = b"".join(h.request_admin("GET", "/metrics")[1] for h in subject.cluster.hosts).decode()
    return [sum(map(int, re.findall(rf"_{kind}_duration_seconds_count.* (\d+)", pages)))
            for kind in ("request", "operation")]


def measure(bench: "Bench") -> Table:
    rows = []
    tool = bench.binary.parent / "tests/kofn-count-cost"
    for layout in bench.args.layouts or subjects.LAYOUTS:
        subject = subjects.kofn(bench.dir, bench.binary, layout, "counting")
        bench.start(subject)
        bench.fill(subject, SIZE)
        before = counted(subject)
        (rounds,) = bench.rounds_of([subject], "GET", SIZE, CONNECTIONS)
        requests, calls = (now - then for now, then in zip(counted(subject), before, strict=True))
        subject.stop()
        shutil.rmtree(subject.cluster.dir)
        get_us = statistics.median(r["cpu_us_per_request"] for r in rounds)
        count_ns = float(subprocess.check_output([tool, str(round(calls / requests))]))
        rows.append([layout, f"{get_us:.1f}", f"{count_ns:.0f}", f"{count_ns / get_us / 10:.2f} %"])
    return ("Metrics: CPU time for one GET of 4 KiB; the aim is below 1 % for counting",
            ["layout", "µs for the GET", "ns for counting", "share"], rows)
