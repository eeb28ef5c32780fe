"""release.py: provides the sources and programs of a released commit, for the tests beside this file.

Both lie in $KOFN_RELEASED_DIR. The programs are also cached in ${XDG_CACHE_HOME:-~/.cache}/kofn/released, where other
clones find them. The tests run their own copies, so the cache may be deleted at any time, and need not be writable.
"""
import fcntl
import hashlib
import os
import pathlib
import platform
import shutil
import subprocess
import tempfile

import history

COMMIT = os.environ.get("KOFN_RELEASED_COMMIT", "f969d0a")
VERSION, LEVEL = history.RELEASES[COMMIT]
TODAY_LEVEL = 6
SKIPPED = history.SKIPPED
TODAY_SOURCE = history.CLONE
TODAY = pathlib.Path(os.environ["KOFN_BIN"])
SOURCE = pathlib.Path(os.environ["KOFN_RELEASED_DIR"]).resolve() / COMMIT
BINARY = SOURCE / "build" / "kofn"
SWITCHES = BINARY.with_name("kofn-switches")
PROGRAMS = [BINARY, SWITCHES]
# Without optimisation and debug information a build takes half the time. These flags also override CFLAGS and LDFLAGS.
# The releases up to 0.5.0 expect an initializer to clear the whole union, as the compilers of their time did.
OPTIONS = ["-DCMAKE_BUILD_TYPE=None", "-DCMAKE_C_FLAGS=-w -fzero-init-padding-bits=unions", "-DCMAKE_EXE_LINKER_FLAGS="]


def cache_directory():
    system = platform.freedesktop_os_release()
    key = (COMMIT, platform.machine(), system["ID"], system.get("VERSION_ID", "rolling"),
           hashlib.sha256(" ".join(OPTIONS).encode()).hexdigest()[:8])
    top = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return pathlib.Path(top, "kofn/released", "-".join(key))


def load_from_cache(program):
    """Returns false if the cache lacks the program, or if it does not run here, for example for lack of a library."""
    try:
        shutil.copy(cache_directory() / program.name, program)
        return VERSION.encode() in subprocess.run([program, "version"], capture_output=True).stdout
    except OSError:
        return False


def save_to_cache(program):
    """The file gets its name only when it is complete. Of two clones that build at once, either may win."""
    try:
        cache = cache_directory()
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(prefix="partial-", dir=cache) as partial:
            with open(shutil.copy(program, partial), "rb") as file:
                os.fsync(file)
            os.replace(file.name, cache / program.name)
    except OSError as e:
        print(f"{program.name} of {COMMIT} is not cached: {e}")


def compile_programs(tree, programs):
    objects = tree.with_name("objects")
    subprocess.run(["cmake", "-S", tree, "-B", objects, "-G", "Ninja", *OPTIONS], check=True)
    # Linux shares the cores among sessions, and each test host has its own. The build would starve in CTest's.
    subprocess.run(["ninja", "-C", objects, f"-j{len(os.sched_getaffinity(0))}", *(p.name for p in programs)],
                   check=True, start_new_session=True)
    for program in programs:
        save_to_cache((objects / program.name).replace(program))


def build():
    """Makes SOURCE unless it is there. Ends the test as skipped where the checkout lacks the commit."""
    SOURCE.parent.mkdir(parents=True, exist_ok=True)
    with SOURCE.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if all(program.exists() for program in PROGRAMS):
            return
        for leftover in (SOURCE, *SOURCE.parent.glob(f"{COMMIT}-partial-*")):
            shutil.rmtree(leftover, ignore_errors=True)
        with tempfile.TemporaryDirectory(prefix=f"{COMMIT}-partial-", dir=SOURCE.parent) as partial:
            tree = pathlib.Path(partial, "source")
            history.extract(COMMIT, tree)
            (tree / "build").mkdir()
            programs = [tree / "build" / program.name for program in PROGRAMS]
            if not all(map(load_from_cache, programs)):
                compile_programs(tree, programs)
            tree.rename(SOURCE)


def source(path):
    return (SOURCE / path).read_text()


if __name__ == "__main__":
    build()
