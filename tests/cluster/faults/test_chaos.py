"""test_chaos.py: clients on all hosts write, read, delete, list and hang up while hosts are killed, stopped and
restarted.

Every answer goes into its key's history (workload.py); in the end each history must be linearizable, all that was
acknowledged must read back byte for byte at every host, the list must say the same, and nothing may be left behind: no
undecided rows, no open stages, no buffers, no chunk. KOFN_CHAOS_SEED gives other choices than the fixed seed,
KOFN_CHAOS_SECONDS makes it longer. The same clients on six hosts: tests/proof.

First, event loops are made to change threads under this load, so that a build with ThreadSanitizer checks that too.
"""
import contextlib
import http.client
import os
import pathlib
import random
import re
import signal
import threading
import time

import pytest

from cluster import LONG, Cluster
from failing_disk import build_preload
from wire import eventually, expect
from workload import ANSWER_S, Workload

pytestmark = pytest.mark.slow

SECONDS = float(os.environ.get("KOFN_CHAOS_SECONDS", "30" if LONG else "10"))
DISTURBANCES_MIN = 5
WRITES_MIN, ROUND_WRITES_MIN = 150, 10  # acknowledged; a slow machine takes longer instead of doing less
PROCESSES, THREADS = 2, 3
BUCKET = "chaos"
LOOP_READS = ("preadv2", "splice")  # Only an event loop makes these calls.
REPORT = re.compile(r"Sanitizer|runtime error|Assertion")
# By default, TSan takes I/O on any two sockets for synchronisation, which would hide races between event loops.
TSAN_OPTIONS = "io_sync=0"


def watch(c, stop):
    """The admin pages are asked all the time: they look at every worker while it works."""
    while not stop.wait(0.2):
        for host in c.hosts:
            for path in ("/metrics", "/admin/v1/status", "/admin/v1/heal"):
                try:
                    host.request_admin("GET", path, timeout=ANSWER_S)
                except (OSError, http.client.HTTPException):
                    break


def start(c):
    """Starts hosts in which each of LOOP_READS hangs while the host's folder has a file of that name."""
    env = {"LD_PRELOAD": str(build_preload(c.dir)),
           "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    for host in c.hosts:
        triggers = {f"HANGING_{call}": str(host.dir / call) for call in LOOP_READS}
        host.start({**env, **triggers, "FAILING_DIRECTORY": str(host.drives[0])})
    wait_all_up(c)


def wait_all_up(c):
    c.wait_ready()
    for host in c.hosts:
        c.wait_sight(host, c.hosts)


def force_takeover(c, w, host, call):
    """A loop whose thread hangs in `call` can answer only after a standby thread has taken it over."""
    (host.dir / call).touch()
    try:
        eventually(f"{call} hangs in {host.id}", lambda: f"{call} hangs" in host.log_text(), timeout=120)
        for _ in range(20):  # The kernel spreads the connections over both loops.
            expect(c.request("GET", "/minio/health/live", host=host, auth=False), 200)
    finally:
        w.disturb(host)
        (host.dir / call).unlink()


def wait_writes(w, count):
    eventually("writes are acknowledged", lambda: w.shared.acknowledged.value >= count, timeout=120)


def catches_sigterm(host):
    caught = re.search(r"SigCgt:\s*(\w+)", pathlib.Path(f"/proc/{host.pid}/status").read_text())
    return int(caught[1], 16) >> (signal.SIGTERM - 1) & 1


def check_logs(c):
    """A host's log also has the output of its earlier processes."""
    for host in c.hosts:
        text = host.log_text()
        if found := REPORT.search(text):
            raise AssertionError(f"{host.id}'s log:\n{text[max(0, found.start() - 200):][:8000]}")


def disturb(w, rng, host):
    draw = rng.random()
    w.disturb(host)
    if draw < 0.45:
        status = host.kill(signal.SIGKILL)
        assert status == -signal.SIGKILL, f"{host.id} had ended by itself with {status}"
        time.sleep(rng.uniform(0, 1.5))
        host.start()
    elif draw < 0.85:
        host.kill(signal.SIGSTOP)
        time.sleep(rng.choice([0.1, 0.5, 1.5, 3]))
        host.kill(signal.SIGCONT)
    else:
        eventually(f"{host.id} has a handler for SIGTERM", lambda: catches_sigterm(host))
        status = host.kill(signal.SIGTERM)
        assert status == 0, f"{host.id} ended with {status} after SIGTERM"
        host.start()
    w.disturb(host)
    assert host.alive(), f"{host.id} has ended with {host.process.returncode}"


def run(c, w, seed):
    """Returns how often hosts were disturbed."""
    rng, count, stop = random.Random(f"{seed}/chaos"), 0, threading.Event()
    w.start(PROCESSES, THREADS)
    watcher = threading.Thread(target=watch, args=(c, stop))
    watcher.start()
    try:
        for call in LOOP_READS:
            for host in c.hosts:
                force_takeover(c, w, host, call)
        writes = w.shared.acknowledged
        end, enough = time.monotonic() + SECONDS, writes.value + WRITES_MIN
        while time.monotonic() < end or count < DISTURBANCES_MIN or writes.value < enough:
            before = writes.value
            time.sleep(rng.uniform(0.2, 1.5))
            # Mostly one host at a time (2+1 goes on), sometimes two (it must refuse, and lose nothing).
            for host in rng.sample(c.hosts, 2 if rng.random() < 0.15 else 1):
                disturb(w, rng, host)
                count += 1
            wait_writes(w, before + ROUND_WRITES_MIN)
        w.stop()
    finally:
        w.abandon()
        stop.set()
        watcher.join()
    wait_all_up(c)
    return count


def test_chaos(work, monkeypatch, shipped_peer_timeout):
    seed = os.environ.get("KOFN_CHAOS_SEED") or "1"
    print(f"KOFN_CHAOS_SEED={seed}", flush=True)
    monkeypatch.setenv("TSAN_OPTIONS", f"{TSAN_OPTIONS} {os.environ.get('TSAN_OPTIONS', '')}")
    with Cluster(work, hosts=3, drives_per_host=1, pool="2+1", settings="trash_delay: 1s",
                 server="workers: 2\nshutdown_grace: 10s") as c, contextlib.ExitStack() as stack:
        stack.callback(check_logs, c)  # also after another failure, which a report may explain
        start(c)
        c.make_bucket(BUCKET)
        w = Workload(c, BUCKET, seed)
        disturbed = run(c, w, seed)
        print("requests:", ", ".join(f"{k} {v}" for k, v in sorted(w.count.items())))
        print(f"{disturbed} times something was done to a host")
        assert w.count["put"] > 20 and w.count["get"] > 20, "too little went on to prove anything"
        w.judge_all()
        w.delete_all()
        statuses = c.stop()
        assert statuses == [0, 0, 0], f"exit statuses after SIGTERM: {statuses}"
