"""proof.py: `./run proof`: the suites that try to make kofn lose data on a real machine.

A suite is tests/proof/<name>.py. It is told what to test through the environment (KOFN_BIN, KOFN_SWITCHES_BIN,
KOFN_TOOLS_DIR), takes `--short` (the form that CI runs) and `--seed`, and ends with

    exit 0, the last line on stdout being `RESULT {"suite", "done", "found", "seconds", "figures"}`: passed
    exit 77, the last line on stdout being the reason:                                               skipped
    anything else:                                                                                   failed

`--write` puts the results into docs/internals/evidence.md; suites that did not run now keep their item there.
"""
import argparse
import concurrent.futures
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "manual"))
import blocks

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
SUITES = ("kills", "pulls", "power_cuts", "io_errors", "full_drive", "damage", "heal", "members", "black_box",
          "storms", "https", "tls_scan", "proxies", "alerts")
# These mostly wait, so their short forms run beside the others. The whole forms report times, and run one at a time.
WAITING = ("pulls", "heal", "members", "https", "tls_scan", "proxies", "alerts")
SKIPPED = 77
LIMIT_S = {True: 1800, False: 7200}  # short, whole: a suite that takes longer hangs
CLEANUP_S = 60
FIELDS = ("done", "found", "seconds", "figures")


class Outcome:
    def __init__(self, suite, state, seconds, words="", result=None):
        self.suite, self.state, self.seconds, self.words, self.result = suite, state, seconds, words, result or {}


class Runner:
    def __init__(self, arguments):
        self.arguments, self.children, self.stopped = arguments, [], False

    def stop(self, *_):
        """SIGINT or SIGTERM: the suites that run take down what they put up, then we end."""
        self.stopped = True
        for child in self.children:
            child.terminate()

    def run_lane(self, suites):
        return [self.run(suite) for suite in suites if not self.stopped]

    def run_all(self, suites):
        beside = [suite for suite in suites if self.arguments.short and suite in WAITING]
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(self.run_lane, beside)
            outcomes = self.run_lane([suite for suite in suites if suite not in beside]) + waiting.result()
        return sorted(outcomes, key=lambda o: suites.index(o.suite))

    def run(self, suite):
        program = HERE / f"{suite}.py"
        if not program.exists():
            return Outcome(suite, "skipped", 0, f"{program.relative_to(ROOT)} does not exist")
        command = [sys.executable, "-B", str(program)] + (["--short"] if self.arguments.short else [])
        if self.arguments.seed:
            command += ["--seed", self.arguments.seed]
        started = time.monotonic()
        child = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace")
        self.children.append(child)
        limit = threading.Timer(LIMIT_S[self.arguments.short], self.out_of_time, (suite, child))
        limit.daemon = True
        limit.start()
        last = ""
        for line in child.stdout:
            print(f"[{suite}] {line}", end="", flush=True)
            last = line.strip() or last
        status = child.wait()
        limit.cancel()
        return self.judge(suite, status, last, time.monotonic() - started)

    @staticmethod
    def out_of_time(suite, child):
        print(f"[{suite}] takes too long: it is ended", flush=True)
        child.terminate()
        try:
            child.wait(CLEANUP_S)
        except subprocess.TimeoutExpired:
            child.kill()

    @staticmethod
    def judge(suite, status, last, seconds):
        if status == SKIPPED:
            return Outcome(suite, "skipped", seconds, last)
        if status != 0:
            return Outcome(suite, "FAILED", seconds, f"exit status {status}; {last[:300]}")
        word, _, text = last.partition(" ")
        try:
            result = json.loads(text) if word == "RESULT" else None
        except ValueError:
            result = None
        if not isinstance(result, dict) or result.get("suite") != suite or set(FIELDS) - set(result):
            return Outcome(suite, "FAILED", seconds, f"exit status 0 without a result: {last[:300]}")
        return Outcome(suite, "passed", seconds, result=result)


def write_results(outcomes, short):
    items = {item.split("`")[1]: item for item in re.split(r"\n(?=- )", blocks.read("internals/evidence.md", "proof"))}
    for o in outcomes:
        if o.state == "skipped" and o.suite in items:
            continue
        words = f"{o.result['done']}. Violations: {o.result['found']}" if o.state == "passed" else \
            f"{o.state}: {o.words}"
        items[o.suite] = blocks.wrap(f"- `{o.suite}`{', short form' if short else ''}: {words}.")
    blocks.write("internals/evidence.md", "proof", "\n".join(items[s] for s in SUITES if s in items))
    print("docs/internals/evidence.md is written")


def print_table(outcomes):
    print("\n%-11s %-8s %8s  %s" % ("suite", "", "seconds", "what was done; violations; figures"))
    for o in outcomes:
        words = o.words or "; ".join(str(o.result[f]) for f in ("done", "found", "figures"))
        print("%-11s %-8s %8.0f  %s" % (o.suite, o.state, o.seconds, words))


def main():
    parser = argparse.ArgumentParser(prog="./run proof", description=__doc__.partition("\n")[0])
    parser.add_argument("--short", action="store_true", help="the form that CI runs")
    parser.add_argument("--only", metavar="NAME,...", help=f"of {', '.join(SUITES)}")
    parser.add_argument("--seed", help="repeats a run's random choices")
    parser.add_argument("--write", action="store_true", help="writes the results into docs/internals/evidence.md")
    arguments = parser.parse_args()
    names = arguments.only.split(",") if arguments.only else list(SUITES)
    for name in names:
        if name not in SUITES:
            parser.error(f"there is no suite `{name}`: {', '.join(SUITES)}")
    runner = Runner(arguments)
    for sig in (signal.SIGINT, signal.SIGTERM):
        signal.signal(sig, runner.stop)
    outcomes = runner.run_all(names)
    print_table(outcomes)
    for o in outcomes:
        if o.state == "skipped":
            print(f"skipped: {o.suite}: {o.words}")
    if runner.stopped:
        print("stopped before the end")
        return 1
    if arguments.write:
        write_results(outcomes, arguments.short)
    failed = [o for o in outcomes if o.state == "FAILED"]
    for o in failed:
        print(f"failed: {o.suite}: {o.words}")
    if not failed and not any(o.state == "passed" for o in outcomes):
        print("nothing ran, so nothing is shown")
        return SKIPPED
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
