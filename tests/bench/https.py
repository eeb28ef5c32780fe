"""https.py: one host (4+2) beside nginx under TLS 1.3, with the same certificate (P-256), suite and key exchange."""
import base64
import contextlib
import http.client
import shutil
import ssl
import statistics
import urllib.parse
from typing import TYPE_CHECKING

import subjects
from page import Figures, Table

if TYPE_CHECKING:
    from bench import Bench

SMALL, LARGE = 4 << 10, 1 << 20
CONNECTIONS = 16
IDLE_WARM_UP, IDLE_CONNECTIONS = 100, 400
# name, size, whether each request has a new connection, the least ratio that is aimed at
LOADS = [("GET 1 MiB", LARGE, False, 0.8), ("GET 4 KiB, kept alive", SMALL, False, 0.5),
         ("new connections, a GET of 4 KiB each", SMALL, True, 0.8)]


def idle_kib(subject: subjects.Subject, trust: ssl.SSLContext) -> float:
    """The memory of a connection that waits after one GET. The first ones use up what the process has freed before."""
    url = urllib.parse.urlsplit(subject.urls()[0])
    headers = {"Authorization": "Basic " + base64.b64encode(subject.user.encode()).decode()} if subject.user else {}
    own: list[int] = []
    with contextlib.ExitStack() as kept:
        for count in (IDLE_WARM_UP, IDLE_CONNECTIONS):
            for n in range(count):
                c = http.client.HTTPSConnection(url.netloc, context=trust, timeout=30)
                kept.callback(c.close)
                if not own and n == 0:
                    c.request("PUT", url.path + "idle", bytes(SMALL), headers)
                    c.getresponse().read()
                c.request("GET", url.path + "idle", headers=headers)
                assert c.getresponse().read() == bytes(SMALL) and c.sock
            own.append(sum(subjects.memory(pid)[0] for pid in subject.pids()))
    return (own[1] - own[0]) / IDLE_CONNECTIONS / 1024


def speed(rounds: list[Figures]) -> str:
    rate, cpu = (statistics.median(r[name] for r in rounds) for name in ("requests_s", "cpu_us_per_request"))
    return f"{rate:,.0f}/s, {cpu:.0f} µs"


def measure(bench: "Bench") -> Table:
    kofn = bench.start(subjects.kofn(bench.dir, bench.binary, "one", "tls", tls=True))
    nginx = bench.start(subjects.Nginx(bench.dir, (kofn.cluster.cert_file, kofn.cluster.key_file)))
    pair: list[subjects.Subject] = [nginx, kofn]
    idle = [idle_kib(s, kofn.cluster.trust()) for s in pair]  # before any load leaves free memory behind
    rows = []
    for name, size, reconnect, aim in LOADS:
        for s in pair:
            bench.fill(s, size)
        theirs, ours = bench.rounds_of(pair, "GET", size, CONNECTIONS, reconnect=reconnect)
        ratios = [k["requests_s"] / n["requests_s"] for n, k in zip(theirs, ours, strict=True)]
        rows.append([name, speed(theirs), speed(ours),
                     f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})", f"at least {aim}"])
    rows.append(["an idle connection", *(f"{kib:.1f} KiB" for kib in idle), "", "at most 30 KiB"])
    for s in pair:
        s.stop()
        shutil.rmtree(bench.dir / s.name)
    return (f"HTTPS, {CONNECTIONS} connections: requests a second, and the server's CPU time for one",
            ["load", "nginx", "kofn", "ratio", "aim"], rows)
