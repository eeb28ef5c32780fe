"""`./run bench --from` judges the goals from saved figures: by medians, beside the best store, and never by a gap."""
import json
import os
import subprocess
import sys
import tempfile

import pytest

from cluster import SOURCE

pytestmark = pytest.mark.slow

BENCH = SOURCE / "tests/bench/bench.py"


def steps(product, load, rates, layout="three", errors=0):
    rest = dict.fromkeys(("server_cores", "client_cores", "busy_cores", "disk_mb_s"), 1)
    return [{"product": product, "layout": layout, "load": load, "requests_s": rate, "errors": errors,
             "round": turn, "cpu_s_per_gb": 0.7, **rest} for turn, rate in enumerate(rates, 1)]


def bench(text, program=(BENCH,)):
    with tempfile.NamedTemporaryFile("w") as file:
        print(text, file=file, flush=True)
        return subprocess.run([sys.executable, "-B", *program, "--from", file.name], capture_output=True, text=True)


def page(found, troubled="Garage", program=(BENCH,), hardware=None):
    run = {"seconds": 2, "layouts": ["one", "three", "six"], "steps": found, "skipped": {"RustFS": "not there"},
           "programs": {"MinIO": {"version": "1"}, "Garage": {"version": "2"}},
           "limits": [{"disk, 6 writers of 1 MiB with O_DIRECT, GB/s": 1}],
           "problems": [{"product": troubled, "layout": "three", "round": 2, "text": "it ended"}]}
    done = bench(json.dumps({
        "machine": dict.fromkeys(("cores", "cpu", "memory_gib", "file_system", "debian", "kernel"), "x"),
        "begun": "2026-01-01", "cells": [], "idle": {}, "slow_clients": [], "slow_hosts": [], "lists": [],
        "stores": run, "hardware": hardware or {}}), program)
    assert (done.returncode, done.stderr) == (int(troubled == "kofn"), ""), done
    return done.stdout


def test_goals():
    small, middle, large, get = "PUT 4 KiB x64", "PUT 64 KiB x16", "PUT 1 MiB x16", "GET 1 MiB x16"
    text = page(steps("kofn", small, [1, 1999, 9000]) + steps("MinIO", small, [10]) + steps("Garage", small, [1000])
                + steps("kofn", middle, [3000]) + steps("MinIO", middle, [1500]) + steps("nginx", middle, [9e4], "one")
                + steps("kofn", large, [900], errors=1) + steps("kofn", get, [1]) + steps("kofn", get, [1], "one"))
    for words in (f"| {small}, to the best other store | >= 2 | not measured | 1.99 MISSED |",
                  f"| {middle}, to the best other store | >= 2 | not measured | 2 holds |",
                  f"| CPU-s/GB of {get} | <= 0.5 and 0.9 | 0.7 MISSED | 0.7 holds |",
                  "speed, is missed: 1 of 30", "hosts, is not decided: 1 of 4", "RustFS was skipped: not there",
                  "Garage (three) had errors: it ended"):
        assert words in text, (words, text)
    paired = steps("kofn", f"{get}, before drives go", [100, 200, 400]) + steps("kofn", f"{get}, drives gone", [95, 1])
    assert f"| {get} with m drives gone, to whole | >= 0.9 | not measured | 0.47 MISSED |" in page(paired)
    fast = [s for load in (middle, large) for layout in ("three", "six") for s in steps("kofn", load, [3000], layout)]
    assert "hosts, holds: 4 of 4" in page(fast, troubled="kofn")
    for bad in ("", "[]", "{}"):
        done = bench(bad)
        assert done.returncode == 2 and "argument --from" in done.stderr, done


def test_the_manual_gets_figures_and_no_goals(work):
    pages = ("reference/performance.md", "internals/measurements.md")
    for name in pages:
        (work / name).parent.mkdir()
        (work / name).write_text((SOURCE / "docs" / name).read_text())
    in_work = (f"import sys; sys.path.insert(0, {str(BENCH.parent)!r}); import bench, blocks; "
               f"blocks.DOCS = blocks.DOCS / {str(work)!r}; sys.exit(bench.main())")
    load = "PUT 64 KiB x16"
    network = {"programs": {"kofn": {}, "MinIO": {}}, "skipped": {}, "notes": [], "problems": [], "rounds": 3,
               "steps": [{"product": product, "load": "GET", "value": value, "unit": "B/s", "limit": 1e8, "counts": {}}
                         for product, value in (("kofn", 1e6), ("kofn", 96.9e6), ("kofn", 99e6), ("MinIO", 50e6))]}
    page(steps("kofn", load, [50, 100, 120]) + steps("MinIO", load, [70]) + steps("kofn", load, [9], "six"),
         program=("-c", in_work, "--manual"), hardware={"network": network})
    performance, measurements = ((work / name).read_text() for name in pages)
    for words in (f"| {load} | 100/s | 70/s | - |", "- Garage 2 ", "## Measure your own cluster",
                  "| GET | 96.9 MB/s (96 %) | 50 MB/s (50 %) | 100 MB/s | 1.94 |"):
        assert words in performance and words not in measurements, words
    for words in ("| 9/s, - |", "- nginx keeps", "## Many keys"):
        assert words in measurements and words not in performance, words
    text = performance + measurements
    assert "goal" not in text.lower() and "MISSED" not in text and "was skipped" not in text, text


@pytest.mark.parametrize(("words", "variables", "cause"), [
    (["--json", "/missing/x"], {}, "/missing is not a writable directory"),
    (["--html", "."], {}, ". is a directory"),
    (["--dir", "/missing"], {}, "/missing is not a writable directory"),
    (["--kofn", "/missing"], {}, "/missing is not a program"),
    (["--rounds", "0"], {}, "`0` is not a whole number above 0"),
    (["--sizes", "4069"], {}, "has only 4096, 65536"),
    ([], {}, "needs --other"),
    ([], {"MINIO_BIN": "/missing"}, "MINIO_BIN: /missing is not a program"),
])
def test_a_typo_is_refused_before_anything_is_measured(words, variables, cause):
    done = subprocess.run([sys.executable, "-B", BENCH, "--only", "paired", *words], env=os.environ | variables,
                          capture_output=True, text=True)
    assert done.returncode == 2 and cause in done.stderr, done
