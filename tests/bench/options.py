"""options.py: what encryption at rest, the access log and the history add to the CPU time of a request."""
import shutil
from typing import TYPE_CHECKING

import subjects
from page import Table
from peer_tls import CONNECTIONS, cpu_us, row

if TYPE_CHECKING:
    from bench import Bench

RULE = ("<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256"
        "</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>")


def start(bench: "Bench", option: str) -> subjects.Kofn:
    subject = subjects.kofn(bench.dir, bench.binary, "three", option)
    c = subject.cluster
    c.cipher_keys = ("k",)
    for host in c.hosts:
        c.server = f"access_log: {host.dir}/access.log" if option == "access-log" else ""
        c.server += "history_bytes: 0" * (option == "no-history")
        c.write_config(host)
    bench.start(subject)
    if option == "SSE-S3":
        assert c.request("PUT", f"/{subjects.BUCKET}?encryption", RULE).status == 200
    return subject


def measure(bench: "Bench", option: str, sizes: list[int]) -> Table:
    rows = []
    pair = [start(bench, f"no-{option}"), start(bench, option)]
    for size in bench.args.sizes or sizes:
        for subject in pair:
            bench.fill(subject, size)
        for method in ("GET", "PUT"):
            off, on = bench.rounds_of(pair, method, size, CONNECTIONS)
            rows.append(row(f"{method} {size >> 10} KiB", cpu_us(off), cpu_us(on)))
    for subject in pair:
        subject.stop()
        shutil.rmtree(subject.cluster.dir)
    return f"{option}: CPU time of three hosts for one request", ["load", "µs without", "µs with", "more"], rows


def sealed(bench: "Bench") -> Table:
    return measure(bench, "SSE-S3", [4 << 10, 1 << 20])


def access_log(bench: "Bench") -> Table:
    return measure(bench, "access-log", [4 << 10])


def history(bench: "Bench") -> Table:
    return measure(bench, "history", [4 << 10])
