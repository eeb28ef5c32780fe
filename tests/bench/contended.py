"""contended.py: the part `contention`: failed requests and the worst latency of clients that compete for one key.

kofn and MinIO take each load in turn. As a program, this file does the measuring, in a network with loopback alone.
"""
import contextlib
import json
import pathlib
import sys
import types
import urllib.parse
from typing import TYPE_CHECKING

import compare
import stores
import subjects
from page import Table

# isort: split
import contention  # subjects has put its folder on the path.

if TYPE_CHECKING:
    from bench import Bench

HEADS = ["layout", "load", "clients", "kofn: 5xx", "other failures", "worst ms", "MinIO: 5xx", "other failures",
         "worst ms", "worst, kofn / MinIO"]


def take_load(subject: subjects.Kofn | stores.Store, load: str, clients: int, requests: int) -> tuple[list[str], float]:
    """Returns the subject's cells, and its worst latency."""
    access_key, secret_key = subject.user.split(":")
    hosts = [types.SimpleNamespace(address=url.hostname, s3_port=url.port)
             for url in map(urllib.parse.urlsplit, subject.urls())]
    store = types.SimpleNamespace(hosts=hosts, access_key=access_key, secret_key=secret_key)
    run = contention.Run(store, subjects.BUCKET, load, clients, requests)
    errors, worst = sum(status >= 500 for _, status, _, _ in run.failures), max(run.latencies)
    for failure in set(run.failures):
        print(type(subject).__name__, run.key, *failure, file=sys.stderr)
    return [f"{errors} of {len(run.latencies)}", str(len(run.failures) - errors), f"{worst * 1000:.0f}"], worst


def rows_of(directory: str, kofn: str, minio: str, layout: str, quick: bool) -> list[list[str]]:
    place = pathlib.Path(directory, f"contention-{layout}")
    place.mkdir()
    products: list[subjects.Kofn | stores.Store] = [subjects.kofn(place, pathlib.Path(kofn), layout)]
    if minio and layout in stores.Minio.layouts:
        products.append(stores.Minio(place, minio, layout))
    rows = []
    with contextlib.ExitStack() as stack:
        for product in products:
            stack.callback(product.stop)
            product.start()
            take_load(product, "overwrite", 3, 30)  # a warm-up
        for load in contention.PORTABLE_LOADS:
            for clients in (8,) if quick else (2, 8, 32, 128):
                cells, worst = zip(*(take_load(p, load, clients, 50 if quick else 400) for p in products), strict=True)
                beside = [*cells[1], f"{worst[0] / worst[1]:.2f}"] if len(products) > 1 else [""] * 4
                rows.append([subjects.LAYOUTS[layout][0], load, str(clients), *cells[0], *beside])
                print(*rows[-1], sep=" | ", file=sys.stderr, flush=True)
    return rows


def measure(bench: "Bench") -> Table:
    return "Clients that compete for one key, without retries", HEADS, compare.rows_beside_minio(bench, __file__)


if __name__ == "__main__":
    print(json.dumps(rows_of(*json.loads(sys.argv[1]))))
