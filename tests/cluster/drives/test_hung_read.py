"""test_hung_read.py: a read that hangs on an event loop, while the drive's own threads go on answering."""
import concurrent.futures
import os
import pathlib

import pytest

from cluster import Cluster
from failing_disk import build_preload
from heal_bed import B, Store, drives, logs, metric, says, whole
from program import kofn
from wire import eventually, expect

pytestmark = pytest.mark.slow

DRIVE = "n1/d1"


def all_threads_sleep(host):
    try:
        return all(stat.read_text().rpartition(")")[2].split()[0] != "R"
                   for stat in pathlib.Path(f"/proc/{host.pid}/task").glob("*/stat"))
    except (FileNotFoundError, ProcessLookupError):  # A thread has ended.
        return False


@pytest.mark.parametrize("call, gateway", [("preadv2", 0), ("splice", 1)])
def test_it_is_shown_and_awaited(work, call, gateway):
    """Status, log and metrics name the drive, and closing it waits for the read without spinning"""
    with Cluster(work / "c", server="workers: 1") as c, concurrent.futures.ThreadPoolExecutor() as threads:
        host, trigger = c.hosts[0], work / "trigger"
        env = {"LD_PRELOAD": str(build_preload(work)), "FAILING_DIRECTORY": str(host.drives[0]),
               f"HANGING_{call}": str(trigger),
               "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
        for h in c.hosts:
            h.start(env if h is host else None)
        c.wait_ready()
        c.make_bucket(B)
        store = Store(c)
        store.fill("k", 12, (1 << 20,))
        whole(c)

        def read_until_it_hangs():
            for path in store.bodies:
                expect(c.request("GET", path, host=c.hosts[gateway]), 200)
                if f"{call} hangs" in host.log_text():
                    return True
            return False

        trigger.touch()
        try:
            eventually("the call hangs", read_until_it_hangs)
            logs(host, "d1: slow: an operation has not ended")
            assert "d1: a read has blocked an event loop" in host.log_text()
            assert metric(host, "kofn_drive_loop_takeovers_total", DRIVE) >= 1
            eventually("the drive is busy", lambda: metric(host, "kofn_drive_busy_seconds", DRIVE) >= 2)
            for h in c.hosts:
                says(c, f"drive {DRIVE} .*(slow to answer|it hangs)", "status", host=h.index)
            check = threads.submit(kofn, c, "drive", "check", DRIVE)
            eventually("the drive is being closed", lambda: "being checked" in drives(host)[DRIVE]["reason"])
            eventually("no thread spins", lambda: all_threads_sleep(host))
            assert not check.done()
        finally:
            trigger.unlink()
        check.result()
        logs(host, "d1: slow: an operation took")
        whole(c)
        store.check()
