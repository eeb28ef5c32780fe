"""lint.py: `./run lint`: clang-format and clang-tidy on C, ruff and mypy on Python, shellcheck and ESLint.

clang-tidy is the only slow one. It checks the files that changed since they last passed, the newest change first,
stops after TIDY_BUDGET_S and names the files that it left out. A change to a header counts for every file that
includes it. With --all it checks every file and has no budget. With --since it has no budget either, and checks the
files that differ from that commit, each header through one file that includes it.

Any finding gives exit status 1, and so does a missing tool.
"""
import argparse
import functools
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster/bed"))
import npm

ROOT = pathlib.Path(__file__).resolve().parents[2]
CACHE = ROOT / ".cache"
PASSED = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "kofn/clang-tidy")
FOLDERS = ("config", "codec", "storage", "server", "tests", "docker", ".ci")
TIDY_BUDGET_S = 160
# These options of the build stop clang. Without the precompiled header, a missing #include is also an error.
GCC_OPTIONS = re.compile(r" (-Winvalid-pch .*cmake_pch\.h|-fzero-init-padding-bits|-fhardened)\S*")


def run(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")


def files(pattern):
    return sorted(str(path) for folder in FOLDERS for path in pathlib.Path(folder).rglob(pattern))


def passes(*command):
    done = run(*command)
    if done.returncode:
        print(done.stdout, end="", flush=True)
    return done.returncode == 0


@functools.cache
def text_of(path):
    return pathlib.Path(path).read_text()


def inputs_of(source):
    """Returns a C file and all the headers of the project that it includes, directly or not."""
    found = [source]
    for path in found:
        for name in re.findall(r'^#include "(.*)"', text_of(path), re.M):
            for header in (name, os.path.normpath(os.path.join(path, "..", name))):
                if header not in found and os.path.exists(header):
                    found.append(header)
    return found


def newest_first(sources):
    """Orders files by their last change. Uncommitted changes come first, also those to a header."""
    if not shutil.which("git"):
        return sources
    dirty = set(run("git", "diff", "--name-only", "HEAD").stdout.split())
    age = {}
    for path in run("git", "log", "--format=", "--name-only").stdout.split():
        age.setdefault(path, len(age) + 1)
    return sorted(sources, key=lambda s: 0 if dirty.intersection(inputs_of(s)) else age.get(s, 0))


def differing(commit):
    diff = run("git", "diff", "--name-only", "--no-renames", commit, "--")
    if diff.returncode:
        sys.exit(f"cannot compare with {commit}: {diff.stdout.splitlines()[0]}")
    return diff.stdout.split()


def changed_since(commit, sources):
    """Returns the sources that differ from the commit, and for each header that differs one source that includes it."""
    changed = {*differing(commit), *run("git", "ls-files", "--others", "--exclude-standard").stdout.split()}
    if ".clang-tidy" in changed:
        return sources
    chosen = []
    for source in sorted(sources, key=lambda s: (s not in changed, s[:-1] + "h" not in changed)):
        if changed.intersection(inputs_of(source)):
            chosen.append(source)
            changed.difference_update(inputs_of(source))
    print(f"skipped: clang-tidy on the {len(sources) - len(chosen)} of {len(sources)} files that did not change")
    return chosen


def clang_tidy(everything, since):
    database = CACHE / "clang-tidy"
    for directory in (database, PASSED):
        directory.mkdir(parents=True, exist_ok=True)
    # clang-tidy checks a file once for each program that compiles it. The first entry is the product's own.
    commands = {entry["file"]: entry for entry in reversed(json.loads(text_of("build/compile_commands.json")))}
    for entry in commands.values():
        entry["command"] = GCC_OPTIONS.sub("", entry["command"])
    for source in files("*.c"):  # CMake does not know the programs that scripts compile.
        path = str(ROOT / source)
        commands.setdefault(path, {"directory": str(ROOT), "file": path,
                                   "arguments": ["cc", "-std=gnu23", "-D_GNU_SOURCE", "-I.", "-c", path]})
    (database / "compile_commands.json").write_text(json.dumps(list(commands.values())))
    end, left_out = time.monotonic() + TIDY_BUDGET_S, []

    def check(source):
        inputs = repr([(path, text_of(path)) for path in (".clang-tidy", "tests/lint/lint.py", *inputs_of(source))])
        command = repr(commands[str(ROOT / source)]).replace(str(ROOT), "")  # All clones share the stamps.
        stamp = PASSED / hashlib.sha256((inputs + command).encode()).hexdigest()
        if not everything and stamp.exists():
            return True
        if not everything and not since and time.monotonic() > end:
            left_out.append(source)
            return True
        if not passes("clang-tidy-22", "--quiet", "--extra-arg=-Werror=implicit-function-declaration",
                      "--extra-arg=-Wno-unknown-warning-option", "-p", database, source):
            stamp.unlink(missing_ok=True)
            return False
        if all(text_of(path) == pathlib.Path(path).read_text() for path in inputs_of(source)):
            stamp.touch()
        return True

    sources = changed_since(since, files("*.c")) if since else newest_first(files("*.c"))
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(check, sources))
    if left_out:
        print("clang-tidy left out:", *sorted(left_out))
        print(f"skipped: clang-tidy on the {len(left_out)} of {len(sources)} files that changed longest ago; "
              "`./run lint --all` checks them")
    return all(results)


def eslint() -> bool:
    modules = npm.install("lint", "eslint", "@eslint/js", "globals")
    return passes("env", f"NODE_PATH={modules}", modules / ".bin/eslint", "--max-warnings=0", "--config",
                  "tests/lint/eslint.config.cjs", *files("*.js"), *files("*.[cm]js"))


def main():
    parser = argparse.ArgumentParser(prog="./run lint", description=__doc__.partition("\n")[0])
    scope = parser.add_mutually_exclusive_group()
    scope.add_argument("--all", action="store_true", help="run clang-tidy on every file, however long it takes")
    scope.add_argument("--since", metavar="COMMIT", help="run clang-tidy on the files that differ from this commit")
    args = parser.parse_args()
    os.chdir(ROOT)
    checks = {
        "clang-format": lambda: passes("clang-format-22", "--dry-run", "--Werror", *files("*.[ch]")),
        "ruff": lambda: passes("ruff", "check", *files("*.py")),
        "mypy": lambda: passes("mypy", "--config-file", "tests/mypy.ini"),
        "shellcheck": lambda: passes("shellcheck", "run", ".ci/run", "docker/minio/minio", "docker/minio/mc",
                                     *files("*.sh")),
        "eslint": eslint,
        "clang-tidy": lambda: clang_tidy(args.all, args.since),
    }
    failed = []
    for name, check in checks.items():
        if not check():
            failed.append(name)
        print(f"{name}: {'FAILED' if name in failed else 'ok'}", flush=True)
    if failed:
        print("failed:", *failed)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
