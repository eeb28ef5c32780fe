"""test_process.py: what a host is as a process: its metrics page; the CPUs and the memory that it uses."""
import os
import re
import shutil

from prometheus_client.parser import text_string_to_metric_families

from heal_bed import logs
from metrics_page import checked_page
from single import Single

# Drive names are paths where the configuration names none; a path is any bytes without control characters.
ODD_NAMES = ['quo"te', "back\\slash\\n", "brace}{x=1,", "naïve ☃ 日本", "bytes \udcff\udcc3(", "# HELP x", "é" * 60]


def ok(text):
    print(f"ok {text}", flush=True)


# ---- the metrics page ----


def check_with_client(page, samples):
    """The same with Prometheus' own parser for Python."""
    theirs = {(s.name, tuple(s.labels.items())): s.value for f in text_string_to_metric_families(page)
              for s in f.samples}
    assert theirs == {(name, labels): v for name, values in samples.items() for labels, v in values.items()}
    ok(f"prometheus_client reads the same {len(theirs)} samples")


def test_metrics(work):
    """Drives whose names would end a label or a line, were they not escaped."""
    drives = [work / name for name in ODD_NAMES]
    for d in drives:
        d.mkdir()
    host = Single(work, drives, {"KOFN_SERVER_BUFFER_BYTES": "24MiB"})
    with host.running():
        page = host.metrics()
        samples = checked_page(page)
        check_with_client(page, samples)
        shown = {"local" + re.sub(r"[\udc80-\udcff]", lambda m: f"\\x{ord(m.group()) - 0xdc00:02x}", str(d))
                 for d in drives}
        for name in ("kofn_drive_up", "kofn_drive_rows"):
            assert {dict(labels)["drive"] for labels in samples[name]} == shown, samples[name]
        status = host.admin_json("/admin/v1/status")
        assert {d["name"] for d in status["hosts"][0]["drives"]} == shown, status
        assert samples["kofn_buffer_bytes_max"][()] == 24 << 20, samples["kofn_buffer_bytes_max"]
    ok(f"{len(samples)} metrics keep promtool's rules with {len(drives)} odd drive paths")


# ---- what the process may use ----

def test_affinity(work):
    """One worker for each CPU that the process may run on, and no more buffers than configured, whatever the machine
    has."""
    drive = work / "drive"
    drive.mkdir()
    cpu = min(os.sched_getaffinity(0))
    for front, env, workers, words in (
            (["taskset", "-c", str(cpu)], {}, 1, "this process may use 1 CPU"),
            ([], {"KOFN_SERVER_BUFFER_BYTES": "4MiB"}, 1, "1 worker with 4.0 MiB"),
            ([], {"KOFN_SERVER_WORKERS": "5", "KOFN_SERVER_BUFFER_BYTES": "20MiB"}, 5, "5 workers with 4.0 MiB"),
            ([], {"KOFN_SERVER_WORKERS": "5", "KOFN_SERVER_BUFFER_BYTES": "1MiB", "KOFN_POOLS_0_STRIPE_UNIT": "1MiB"},
             5, "more than server.buffer_bytes allows")):
        host = Single(work, [drive], env, front)
        shutil.rmtree(drive)  # a pool's stripe unit is for ever
        shutil.rmtree(host.dir / "state", ignore_errors=True)
        drive.mkdir()
        host.log.unlink(missing_ok=True)
        with host.running():
            logs(host, f", {workers} workers")
            threads = sum("worker" in line and f", {workers} workers" in line for line in host.log_text().splitlines())
            assert threads == 1 and words in host.log_text(), host.log_text()
            limit = checked_page(host.metrics())["kofn_buffer_bytes_max"][()]
            asked = int(env.get("KOFN_SERVER_BUFFER_BYTES", "96MiB")[:-3]) << 20
            assert (limit > asked) == ("more than" in words) and (limit == asked or "more than" in words), limit
    ok("workers and buffers follow the CPUs that the process may use, and the configuration")
