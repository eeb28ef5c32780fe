"""release.py: builds a released commit from the repository's own history, for the tests beside this file.

The build lies in $KOFN_RELEASED_DIR and is made once. It is not optimised, which saves half of the time.
"""
import os
import pathlib
import shutil
import subprocess
import sys

RELEASES = {"f969d0a": ("0.1.0", 1), "661c1bf": ("0.1.0", 1), "879d91f": ("0.2.0", 2),  # version and level
            "4fa5c83": ("0.3.0", 3)}
COMMIT = os.environ.get("KOFN_RELEASED_COMMIT", "f969d0a")
VERSION, LEVEL = RELEASES[COMMIT]
TODAY_LEVEL = 4
SKIPPED = 77
TODAY_SOURCE = pathlib.Path(__file__).resolve().parents[2]
TODAY = pathlib.Path(os.environ["KOFN_BIN"])
SOURCE = pathlib.Path(os.environ["KOFN_RELEASED_DIR"]) / COMMIT
BINARY = SOURCE / "build" / "kofn"
SWITCHES = BINARY.with_name("kofn-switches")  # Only the tests of level 2 need it.


def build():
    """Builds the programs unless they are there. Ends the test as skipped where the checkout lacks the commit."""
    programs = [BINARY, SWITCHES] if LEVEL == 2 else [BINARY]
    if all(program.exists() for program in programs):
        return
    archive = shutil.which("git") and subprocess.run(
        ["git", "-C", TODAY_SOURCE, "archive", COMMIT], capture_output=True, check=False)
    if not archive or archive.returncode != 0:
        why = archive.stderr.decode().strip() if archive else "git is not installed"
        print(f"skipped: this test needs a clone whose history has the commit {COMMIT} ({why})")
        sys.exit(SKIPPED)
    shutil.rmtree(SOURCE, ignore_errors=True)
    SOURCE.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", SOURCE], input=archive.stdout, check=True)
    subprocess.run(["cmake", "-S", SOURCE, "-B", BINARY.parent, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=None",
                    f"-DKOFN_TESTS={SWITCHES in programs}"], check=True)
    subprocess.run(["cmake", "--build", BINARY.parent, "-j2", "--target", *(p.name for p in programs)], check=True)


def source(path):
    return (SOURCE / path).read_text()


if __name__ == "__main__":
    build()
