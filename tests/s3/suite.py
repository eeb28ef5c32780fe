#!/usr/bin/env python3
"""suite.py: ceph/s3-tests against a three-host cluster, compared with the committed lists of names (lists.py).

  suite.py [--source DIR | --at-hand] [-k EXPRESSION | --listed] [--workers N] [--write] [--report FILE] [--dir DIR]

The suite itself is never part of this repository: it is taken from --source, from $KOFN_S3_TESTS, or cloned at the
commit below. Exit status 0: every test of the pass list passes; 1: one does not, or a host ended by itself; 77: cannot
run here.
"""
import argparse
import collections
import json
import os
import pathlib
import platform
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import venv

import lists
from kit import INSTALL_LIMIT_S
from s3_cluster import CIPHER_KEYS, USERS, S3Cluster, scratch

COMMIT = "8f0ae7b"
ORIGIN = "https://github.com/ceph/s3-tests"
FILES = ("s3tests/functional/test_s3.py", "s3tests/functional/test_headers.py")
HERE = pathlib.Path(__file__).resolve().parent
VENV = HERE.parents[1] / ".cache/s3-tests" / platform.python_version()
PYTHON = VENV / "bin/python3"
SKIPPED = 77
TEST_LIMIT_S = 300  # one test compares 16 MiB in the client by copying them 16,000 times
RUN_LIMIT_S = 3600
DAY_S = 6  # what lifecycle tests take for a day; some fail if their requests take as long
TIMED_WORKERS = 6  # for the lifecycle tests, which mostly sleep


def skip(words):
    print(f"skipped: {words}")
    sys.exit(SKIPPED)


def find_source(given, at_hand):
    """A copy of the suite at our commit, in a directory; cloned where there is none, unless it must be at hand."""
    for place in (given, os.environ.get("KOFN_S3_TESTS")):
        if place:
            if not (pathlib.Path(place) / FILES[0]).exists():
                skip(f"{place} has no {FILES[0]}")
            return pathlib.Path(place)
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "kofn-s3-tests" / COMMIT
    if (cache / FILES[0]).exists():
        return cache
    if at_hand:
        skip(f"no copy of ceph/s3-tests at {COMMIT} in {cache} or named by KOFN_S3_TESTS; `./run s3-test suite` clones "
             f"one")
    cache.parent.mkdir(parents=True, exist_ok=True)
    fresh = tempfile.mkdtemp(dir=cache.parent)
    for command in (["git", "clone", "-q", ORIGIN, fresh], ["git", "-C", fresh, "checkout", "-q", COMMIT]):
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=INSTALL_LIMIT_S,
                                  env={**os.environ, "GIT_TERMINAL_PROMPT": "0"})
        except (OSError, subprocess.TimeoutExpired) as e:
            shutil.rmtree(fresh, ignore_errors=True)
            skip(f"ceph/s3-tests cannot be cloned: {e}")
        if done.returncode != 0:
            shutil.rmtree(fresh, ignore_errors=True)
            words = (done.stderr.strip().splitlines() or ["git failed"])[-1]
            skip(f"ceph/s3-tests cannot be cloned ({words}); --source DIR or KOFN_S3_TESTS names a copy at {COMMIT}")
    os.rename(fresh, cache)
    return cache


def install_packages() -> None:
    venv.create(VENV, symlinks=True)
    subprocess.run([sys.executable, "-m", "pip", "--python", PYTHON, "install", "--quiet",
                    "--disable-pip-version-check", "-r", HERE / "requirements.txt"],
                   check=True, timeout=INSTALL_LIMIT_S)


def section(name, user, *more):
    return [f"[{name}]", f"display_name = {user.display_name}", f"user_id = {user.user_id}", f"email = {user.email}",
            f"access_key = {user.access_key}", f"secret_key = {user.secret_key}", *more, ""]


def write_config(path, host, day_s):
    main, alt, tenant, iam = USERS[:4]
    lines = ["[DEFAULT]", f"host = {host.address}", f"port = {host.s3_port}", "is_secure = False", "ssl_verify = False",
             "", "[fixtures]", "bucket prefix = kofn-{random}-", ""]
    lines += section("s3 main", main, f"lc_debug_interval = {day_s}", f"kms_keyid = {CIPHER_KEYS[0]}",
                     f"kms_keyid2 = {CIPHER_KEYS[1]}",
                     "api_name = default")  # a LocationConstraint that is no other region: a pool's name
    lines += section("s3 alt", alt)
    lines += section("s3 tenant", tenant, "tenant = testx")
    for name in ("iam", "iam root", "iam alt root"):
        lines += section(name, iam)
    path.write_text("\n".join(lines))


def pytest(source, conf, record, arguments, limit_s=RUN_LIMIT_S):
    """Runs pytest in the suite and returns the recorded lines."""
    env = {k: v for k, v in os.environ.items() if not k.startswith(("AWS_", "PYTEST", "S3TEST"))}
    env.update(S3TEST_CONF=str(conf), AWS_DEFAULT_REGION="us-east-1", PYTHONPATH=str(HERE), PYTHONDONTWRITEBYTECODE="1",
               AWS_EC2_METADATA_DISABLED="true")
    command = [PYTHON, "-m", "pytest", "-p", "record", "-p", "no:cacheprovider", f"--record={record}", "-q",
               "--no-header",
               # other forms parse the suite's 18,000 lines anew for each line of a traceback
               "--tb=native", *arguments]
    log = pathlib.Path(str(record) + ".log")
    with open(log, "wb") as out:
        try:
            status = subprocess.run(command, cwd=source, env=env, stdout=out, stderr=subprocess.STDOUT,
                                    timeout=limit_s).returncode
        except subprocess.TimeoutExpired:
            print(f"pytest takes longer than {limit_s} s: ended")
            status = -1
    if not record.exists() or status in (2, 3, 4):
        print(log.read_text(errors="replace")[-3000:])
        raise SystemExit(f"pytest cannot run: exit status {status}")
    return [json.loads(line) for line in record.read_text().splitlines()]


def short(nodeid):
    return nodeid.removeprefix("s3tests/functional/")


class Result:
    def __init__(self):
        self.outcome, self.seconds, self.words, self.phase, self.text = None, 0.0, "", "", ""

    def add(self, line):
        self.seconds += line["seconds"]
        if line["outcome"] == "failed":
            self.outcome, self.words, self.phase, self.text = "failed", self.words or line["words"], line[
                "phase"], line["text"]
        elif line["outcome"] == "skipped" and self.outcome is None:
            self.outcome, self.words = "skipped", line["words"]
        elif line["outcome"] == "passed" and line["phase"] == "call" and self.outcome is None:
            self.outcome = "passed"


def results_of(lines):
    found = collections.defaultdict(Result)
    for line in lines:
        found[short(line["test"])].add(line)
    for r in found.values():
        r.outcome = r.outcome or "failed"
    return dict(found)


def run_suite(source, conf, directory, args):
    must = lists.load("pass")
    which = [f"s3tests/functional/{n}" for n in sorted(must)] if args.listed else FILES
    selection = [*which, *(["-k", args.k] if args.k else []), *(["-m", args.m] if args.m else [])]
    collected = {short(x["test"]): x["markers"] for x in
                 pytest(source, conf, directory / "collected.jsonl", ["--collect-only", *selection])}
    print(f"{len(collected)} tests", flush=True)
    # The tests that count days run after the others, whose load would delay their requests.
    timed = [n for n, markers in collected.items() if "lifecycle_expiration" in markers]
    others = [n for n in collected if n not in timed]
    lines = []
    for group, names, workers in (("others", others, args.workers), ("timed", timed, TIMED_WORKERS)):
        if names:
            lines += pytest(source, conf, directory / f"{group}.jsonl",
                            [f"--timeout={TEST_LIMIT_S}", "-n", str(min(workers, len(names))), "--dist", "load",
                             *(f"s3tests/functional/{n}" for n in names)])
    return collected, results_of(lines)


def count(title, chosen, results):
    passed = sum(1 for n in chosen if n in results and results[n].outcome == "passed")
    print(f"{title}: {passed} of {len(chosen)}")


def judge(collected, results, args):
    known = lists.load_all()
    sorted_out = {n: lists.sort_out(n, m, results[n].outcome if n in results else "failed", known)
                  for n, m in collected.items()}
    count("test_s3.py", [n for n in collected if n.startswith("test_s3.py")], results)
    count("test_headers.py", [n for n in collected if n.startswith("test_headers.py")], results)
    count("portable", [n for n, m in collected.items() if lists.portable(m)], results)
    count("core", [n for n, m in collected.items() if lists.core(m)], results)
    slow = sorted(((r.seconds, n) for n, r in results.items() if r.seconds > TEST_LIMIT_S / 2), reverse=True)
    for seconds, name in slow[:10]:
        print(f"slow: {name} {seconds:.1f} s")
    failed = [n for n in known["pass"] if n in collected and sorted_out[n][0] != "pass"]
    for name in failed:
        r = results.get(name, Result())
        print(f"FAILED: {name} ({r.phase}, {r.seconds:.1f} s): {r.words}")
    news = [n for n, (kind, _) in sorted_out.items() if kind == "pass" and n not in known["pass"]]
    for name in news:
        print(f"passes, and is not in the pass list: {name}")
    strangers = [n for n in collected if not any(n in known[k] for k in lists.KINDS)]
    if strangers and not args.write:
        print(f"{len(strangers)} tests stand in no list; --write puts them there")
    if args.write:
        if args.k or args.m or args.listed:
            raise SystemExit("--write needs a whole run")
        for kind in lists.KINDS:
            lists.save(kind, {n: reason for n, (k, reason) in sorted_out.items() if k == kind})
    return not failed


def write_report(path, collected, results, source):
    """Everything about what failed, for the developer."""
    rows = {n: {"markers": m, "core": lists.core(m), "portable": lists.portable(m), **vars(results.get(n, Result()))}
            for n, m in collected.items()}
    path.write_text(json.dumps({"source": str(source), "tests": rows}, indent=1) + "\n")


def main():
    parser = argparse.ArgumentParser(prog="suite.py",
                                     description="Runs ceph/s3-tests against a cluster of three hosts.")
    parser.add_argument("--source", help=f"a copy of {ORIGIN} at {COMMIT}")
    parser.add_argument("--at-hand", action="store_true", help="clones nothing: skips where there is no copy")
    parser.add_argument("--listed", action="store_true", help="only the tests that must pass")
    parser.add_argument("-k", help="only tests whose names match, as pytest's -k")
    parser.add_argument("-m", help="only tests with these markers, as pytest's -m")
    parser.add_argument("--workers", type=int, default=3)
    parser.add_argument("--dir", help="where drives and files are put (default: a RAM disk, else /tmp)")
    parser.add_argument("--write", action="store_true", help="writes the lists anew")
    parser.add_argument("--report", type=pathlib.Path, help="a JSON file with all that failed and why")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that what was started is ended
    source = find_source(args.source, args.at_hand)
    install_packages()
    print(f"ceph/s3-tests from {source}", flush=True)
    directory = scratch(args.dir)
    started = time.monotonic()
    try:
        with S3Cluster(directory / "cluster", lifecycle_day_s=DAY_S) as cluster:
            cluster.start()
            cluster.watch()
            conf = directory / "s3tests.conf"
            write_config(conf, cluster.hosts[0], DAY_S)
            collected, results = run_suite(source, conf, directory, args)
            faults = cluster.faults()
        good = judge(collected, results, args)
        if args.report:
            write_report(args.report, collected, results, source)
        for fault in faults:
            print(f"FAILED: {fault}")
        print(f"{'passed' if good and not faults else 'failed'} after {time.monotonic() - started:.0f} s")
        return 0 if good and not faults else 1
    finally:
        shutil.rmtree(directory, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main())
