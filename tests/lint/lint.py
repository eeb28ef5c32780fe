"""lint.py: `./run lint`: clang-format and clang-tidy on C, ruff and mypy on Python, shellcheck and ESLint.

clang-tidy is the only slow one. It checks the files that changed since they last passed, the newest change first,
stops after TIDY_BUDGET_S and names the files that it left out. A change to a header counts for every file that
includes it. With --all it checks every file and has no budget. With --since it has no budget either, and checks the
files that differ from that commit, each header through one file that includes it. --new-since adds the files
that another commit lacks.

Any finding gives exit status 1, and so does a tool that cannot be installed.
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

ROOT = pathlib.Path(__file__).resolve().parents[2]
CACHE = ROOT / ".cache"
PASSED = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "kofn/clang-tidy")
FOLDERS = ("config", "codec", "storage", "server", "tests", "docker", ".ci")
TIDY_BUDGET_S = 160
# Findings differ between versions, so Debian's program is used only where it has the version that the settings are for.
DEBIAN = {"clang-format": "clang-format-14", "clang-tidy": "clang-tidy-14", "shellcheck": "shellcheck"}
PYPI = {"clang-format": "14.0.6", "clang-tidy": "14.0.6", "ruff": "0.17.8", "mypy": "2.5.0"}
NPM = ("eslint@9.39.1", "@eslint/js@9.39.1", "globals@16.5.0")
NODE_MODULES = CACHE / "eslint/node_modules"


class Missing(Exception):
    """A tool is not there and cannot be installed."""


def run(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")


def install(*command):
    done = run(*command)
    if done.returncode:
        raise Missing("it cannot be installed: " + " ".join(done.stdout.split())[-400:])


def program(tool):
    """Returns the path of a tool, which it installs from PyPI or npm first if Debian's is not there."""
    if tool in DEBIAN and (path := shutil.which(DEBIAN[tool])):
        return path
    if tool == "eslint" and shutil.which("npm"):  # Debian's version 6 cannot parse the console.
        install("npm", "install", "--prefix", NODE_MODULES.parent, "--no-audit", "--no-fund", "--ignore-scripts",
                "--prefer-offline", *NPM)
        return NODE_MODULES / ".bin/eslint"
    if tool not in PYPI:
        raise Missing("it is not installed")
    venv = CACHE / "venv"
    if not (venv / "bin/pip").exists():
        install(sys.executable, "-m", "venv", venv)
    install(venv / "bin/pip", "install", "--only-binary=:all:", f"{tool}=={PYPI[tool]}")
    return venv / "bin" / tool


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


def differing(commit, *options):
    diff = run("git", "diff", "--name-only", "--no-renames", *options, commit, "--")
    if diff.returncode:
        sys.exit(f"cannot compare with {commit}: {diff.stdout.splitlines()[0]}")
    return diff.stdout.split()


def changed_since(commit, new_since, sources):
    """Returns the sources that differ from the commit, and for each header that differs one source that includes it."""
    changed = {*differing(commit), *run("git", "ls-files", "--others", "--exclude-standard").stdout.split()}
    if new_since:
        changed.update(differing(new_since, "--diff-filter=A"))
    if ".clang-tidy" in changed:
        return sources
    chosen = []
    for source in sorted(sources, key=lambda s: (s not in changed, s[:-1] + "h" not in changed)):
        if changed.intersection(inputs_of(source)):
            chosen.append(source)
            changed.difference_update(inputs_of(source))
    print(f"skipped: clang-tidy on the {len(sources) - len(chosen)} of {len(sources)} files that did not change")
    return chosen


def clang_tidy(tool, everything, since, new_since):
    database = CACHE / "clang-tidy"
    for directory in (database, PASSED):
        directory.mkdir(parents=True, exist_ok=True)
    # clang-tidy checks a file once for each program that compiles it. The first entry is the product's own.
    commands = {entry["file"]: entry for entry in reversed(json.loads(text_of("build/compile_commands.json")))}
    for entry in commands.values():  # Without the precompiled header, a missing #include is an error.
        entry["command"] = re.sub(r" -Winvalid-pch .*cmake_pch\.h\S*", "", entry["command"])
    for source in files("*.c"):  # CMake does not know the programs that scripts compile.
        path = str(ROOT / source)
        commands.setdefault(path, {"directory": str(ROOT), "file": path,
                                   "arguments": ["cc", "-std=gnu11", "-D_GNU_SOURCE", "-I.", "-c", path]})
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
        if not passes(tool, "--quiet", "--extra-arg=-Werror=implicit-function-declaration",
                      "--extra-arg=-Wno-unknown-warning-option", "-p", database, source):
            stamp.unlink(missing_ok=True)
            return False
        if all(text_of(path) == pathlib.Path(path).read_text() for path in inputs_of(source)):
            stamp.touch()
        return True

    sources = changed_since(since, new_since, files("*.c")) if since else newest_first(files("*.c"))
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(check, sources))
    if left_out:
        print("clang-tidy left out:", *sorted(left_out))
        print(f"skipped: clang-tidy on the {len(left_out)} of {len(sources)} files that changed longest ago; "
              "`./run lint --all` checks them")
    return all(results)


def main():
    parser = argparse.ArgumentParser(prog="./run lint", description=__doc__.partition("\n")[0])
    scope = parser.add_mutually_exclusive_group()
    scope.add_argument("--all", action="store_true", help="run clang-tidy on every file, however long it takes")
    scope.add_argument("--since", metavar="COMMIT", help="run clang-tidy on the files that differ from this commit")
    parser.add_argument("--new-since", metavar="COMMIT", help="with --since: also on the files that this commit lacks")
    args = parser.parse_args()
    if args.new_since and not args.since:
        parser.error("--new-since needs --since")
    os.chdir(ROOT)
    checks = {
        "clang-format": lambda tool: passes(tool, "--dry-run", "--Werror", *files("*.[ch]")),
        "ruff": lambda tool: passes(tool, "check", *files("*.py")),
        "mypy": lambda tool: passes(tool, "--config-file", "tests/mypy.ini"),
        "shellcheck": lambda tool: passes(tool, "run", ".ci/run", "docker/minio/minio", "docker/minio/mc",
                                          *files("*.sh")),
        "eslint": lambda tool: passes("env", f"NODE_PATH={NODE_MODULES}", tool, "--max-warnings=0", "--config",
                                      "tests/lint/eslint.config.cjs", *files("*.js"), *files("*.[cm]js")),
        "clang-tidy": lambda tool: clang_tidy(tool, args.all, args.since, args.new_since),
    }
    failed = []
    for name, check in checks.items():
        try:
            if not check(program(name)):
                failed.append(name)
            print(f"{name}: {'FAILED' if name in failed else 'ok'}", flush=True)
        except Missing as why:
            failed.append(name)
            print(f"{name}: {why}", flush=True)
    if failed:
        print("failed:", *failed)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
