"""own_tests.py: runs the last release's cluster tests, with their own test bed, against today's programs.

KOFN_BIN names kofn. kofn-switches and the preload tools lie beside it, unless KOFN_SWITCHES_BIN and KOFN_TOOLS_DIR name
other places. Every test must pass, except those that own_tests.toml lists. That file also updates the messages
that the tests expect.
"""
import argparse
import collections
import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import xml.etree.ElementTree

import history

COMMIT = list(history.RELEASES)[-1]
LIST = pathlib.Path(__file__).with_suffix(".toml")
LISTED = tomllib.loads(LIST.read_text())
REWORDED = LISTED.pop("reworded")
HANG_S = 1800  # for one file


def environment():
    binary = pathlib.Path(os.environ.get("KOFN_BIN", history.CLONE / "build/kofn")).resolve()
    switches = pathlib.Path(os.environ.get("KOFN_SWITCHES_BIN", binary.with_name("kofn-switches"))).resolve()
    tools = pathlib.Path(os.environ.get("KOFN_TOOLS_DIR", binary.parent)).resolve()
    for path in (binary, switches, tools / "libkofn_io_fault.so"):
        if not path.exists():
            sys.exit(f"failed: {path} is missing; build the targets kofn, kofn-switches and proof_tools")
    unwanted = ("PYTHONPATH", "PYTHONDONTWRITEBYTECODE", "PYTHONPYCACHEPREFIX", "PYTEST_ADDOPTS", "KOFN_TEST_LONG")
    return {name: value for name, value in os.environ.items() if name not in unwanted} | {
        "KOFN_BIN": binary, "KOFN_SWITCHES_BIN": switches, "KOFN_TOOLS_DIR": tools,
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}


def reword(folder):
    for entries in REWORDED.values():
        for file, old, new in entries:
            text = (folder / file).read_text() if (folder / file).is_file() else ""
            if not old or old not in text:
                sys.exit(f"failed: {LIST.name}: {file} of {COMMIT} does not contain {old!r}")
            if old.count("\n") != new.count("\n"):
                sys.exit(f"failed: {LIST.name}: {new!r} would shift the line numbers of {file}")
            (folder / file).write_text(text.replace(old, new))


def function_of(test):
    return test.partition("[")[0]


def entry(kind, test):
    return LISTED[kind].get(test) or LISTED[kind].get(function_of(test))


def judge(file, test, case):
    """Returns the verdict on a <testcase> of pytest's report, and the reason."""
    changed, timing = entry("changed", test), entry("timing", test)
    fault = next((element for element in case if element.tag in ("failure", "error")), None)
    if fault is None:
        if (skipped := case.find("skipped")) is not None:
            return "skipped", skipped.get("message")
        return ("failed", f"it passes, but {LIST.name} lists it as changed") if changed else ("passed", "")
    lines = re.findall(rf"{re.escape(file)}:(\d+): in ", fault.text or "")
    if changed and str(changed["line"]) in lines:
        return "changed", changed["why"]
    why = "".join(f"line {line}: " for line in lines[-1:]) + fault.get("message", "").partition("\n")[0][:200]
    if timing and any(str(line) in lines for line in timing["lines"]):
        return "not judged", f"{why} ({timing['why']})"
    return "failed", why


def listed_in(file):
    return {test for tests in LISTED.values() for test in tests if test.startswith(f"{file}::")}


def run_file(top, file, env):
    """Returns (test, verdict, reason) for each test. The output and the hosts' files stay only after a failure."""
    log = top / f"{pathlib.Path(file).stem}.log"
    report = log.with_suffix(".xml")
    with log.open("w") as output:
        # On SIGINT, pytest's fixtures stop their hosts.
        status = subprocess.run(
            ["timeout", "--foreground", "--signal=INT", "--kill-after=60", str(HANG_S), sys.executable, "-m", "pytest",
             "-sv", "--maxfail=0", f"--junitxml={report}", f"tests/cluster/{file}"],
            cwd=top / "source", env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode
    if status not in (0, 1, history.SKIPPED) or not report.exists():
        return [(file, "failed", f"pytest did not finish (exit status {status})")]
    results = []
    for case in xml.etree.ElementTree.parse(report).iter("testcase"):
        test = f"{file}::{case.get('name')}"
        results.append((test, *judge(file, test, case)))
    missing = listed_in(file) - {name for test, _, _ in results for name in (test, function_of(test))}
    results += [(test, "failed", f"{LIST.name} lists it, but there is no such test") for test in sorted(missing)]
    if all(verdict != "failed" for _, verdict, _ in results):
        for directory in re.findall(r"(?m)^kept: (/.*/kofn-test-\w+) has ", log.read_text(errors="replace")):
            shutil.rmtree(directory, ignore_errors=True)
        log.unlink()
    report.unlink()
    return results


def chosen_files(folder, filters):
    """The largest files come first, so that the run does not end with one of them alone."""
    files = [str(p.relative_to(folder)) for p in sorted(folder.glob("*/test_*.py"), key=lambda p: -p.stat().st_size)]
    for test in set().union(*LISTED.values()).difference(*map(listed_in, files)):
        sys.exit(f"failed: {test}: {LIST.name} lists it, but there is no such test")
    chosen = set()
    for word in filters or [""]:
        found = [file for file in files if word in f"tests/cluster/{file}"]
        if not found:
            sys.exit(f"failed: no test file of {COMMIT} has `{word}` in its path")
        chosen.update(found)
    return [file for file in files if file in chosen]


def main():
    parser = argparse.ArgumentParser(prog="./run release-test", description=__doc__)
    parser.add_argument("filters", nargs="*", metavar="WORD", help="run only the files whose path has one of the words")
    parser.add_argument("-j", "--jobs", type=int, default=3 * len(os.sched_getaffinity(0)), help="files at a time")
    args = parser.parse_args()
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    top, counts = pathlib.Path(tempfile.mkdtemp(prefix="kofn-release-test-")), collections.Counter()
    threads = concurrent.futures.ThreadPoolExecutor(args.jobs)
    try:
        history.extract(COMMIT, top / "source")
        reword(top / "source/tests/cluster")
        files, env = chosen_files(top / "source/tests/cluster", args.filters), environment()
        jobs = {threads.submit(run_file, top, file, env): file for file in files}
        for number, job in enumerate(concurrent.futures.as_completed(jobs), 1):
            print(f"[{number}/{len(files)}] {jobs[job]}", flush=True)
            for test, verdict, why in job.result():
                counts[verdict] += 1
                if verdict == "not judged":
                    print(f"skipped: {test}: its failure is not judged: {why}", flush=True)
                elif verdict != "passed":
                    print(f"{verdict}: {test}: {why}", flush=True)
    finally:
        threads.shutdown(cancel_futures=True)
        if counts["failed"]:
            print(f"kept: {top} has the release's tests and the output of each file that failed")
        else:
            shutil.rmtree(top)
    print(f"the tests of {COMMIT}:", ", ".join(f"{count} {verdict}" for verdict, count in counts.most_common()))
    return 1 if counts["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
