"""report.py DIR CTEST-ARGUMENT...: runs CTest in DIR, and prints its progress and a short account of each failure.

The whole output of a failed test is saved in DIR/failed. The exit status is CTest's.
"""
import pathlib
import re
import subprocess
import sys

CAUSE_LINES_MAX = 30
COLUMNS_MAX = 400
PROGRESS_LINES = 20
RESULT = re.compile(r" *(\d+)/(\d+) Test +#\d+: (\S+) \.* *(?:\*\*\*)?(\w+)")
OUTPUT = re.compile(r"^\d+/\d+ Test: (\S+)$.*?^Output:\n-+\n(.*?)<end of output>$", re.M | re.S)
SANITIZER = re.compile(r"^.*(ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|runtime error:)", re.M)
MISSING = re.compile(r"ModuleNotFoundError|No such file or directory: '[^/']+'|: (command )?not found$", re.M)
TRACEBACK = re.compile(r"^=+ (?:FAILURES|ERRORS) =+\n(.*?)^(?:-+ (?:the seed|Captured)|=+ short test)", re.M | re.S)


def cause_in(output: str) -> list[str]:
    """Returns a sanitizer's report, or else pytest's traceback, or else the last lines."""
    if found := SANITIZER.search(output):
        return output[found.start():].splitlines()[:CAUSE_LINES_MAX]
    if found := TRACEBACK.search(output):
        lines = found[1].splitlines()
        errors = [i for i, line in enumerate(lines) if line.startswith("E ") and not lines[i - 1].startswith("E ")]
        start = min(max(errors, default=len(lines)) - CAUSE_LINES_MAX // 2, len(lines) - CAUSE_LINES_MAX)
        return (lines if start <= 3 else [*lines[:3], "...", *lines[start + 4:]])[:CAUSE_LINES_MAX + 3]
    lines = output.splitlines()
    criterion = [line for line in lines if line.startswith(("[----]", "[FAIL]"))]
    return criterion[:CAUSE_LINES_MAX] or lines[-CAUSE_LINES_MAX:]


def run_ctest(directory: pathlib.Path, arguments: list[str]) -> tuple[int, dict[str, bool]]:
    """Returns the exit status, and for each test that ran whether it failed."""
    failed = {}
    command = ["ctest", "--test-dir", str(directory), "--no-tests=error", "--no-label-summary", *arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace") as ctest:
        for line in ctest.stdout or ():
            if found := RESULT.match(line):
                failed[found[3]] = found[4] not in ("Passed", "Skipped")
                if found[4] == "Passed" and int(found[1]) % (int(found[2]) // PROGRESS_LINES or 1):
                    continue
            if not re.match(r" +Start +\d+: ", line):
                print(line, end="", flush=True)
    return ctest.returncode, failed


def main() -> int:
    directory = pathlib.Path(sys.argv[1]).resolve()
    status, failed = run_ctest(directory, sys.argv[2:])
    log = (directory / "Testing/Temporary/LastTest.log").read_text(errors="replace") if failed else ""
    outputs = dict(OUTPUT.findall(log))
    for line in re.findall(r"^skipped: .*", log, re.M):
        print(line)
    for name in filter(failed.get, outputs):
        saved = directory / "failed" / f"{name}.log"
        saved.parent.mkdir(exist_ok=True)
        saved.write_text(outputs[name])
        print(f"\nfailed: {name}", *("  " + line[:COLUMNS_MAX] for line in cause_in(outputs[name])),
              *sorted(set(re.findall(r"^(?:exited|kept): .*", outputs[name], re.M))),
              f"kept: {saved} has the whole output", sep="\n")
        if MISSING.search(outputs[name]):
            print("A default test sees only the packages that `./run test` installs (docs/internals/contributing.md).")
    return status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
