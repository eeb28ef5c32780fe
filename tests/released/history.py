"""history.py: takes the files of a released commit from the repository's history."""
import pathlib
import shutil
import subprocess
import sys

RELEASES = {"f969d0a": ("0.1.0", 1), "879d91f": ("0.2.0", 2), "4fa5c83": ("0.3.0", 3),  # version and level
            "93e7455": ("0.4.0", 4), "3490992e": ("0.5.0", 5)}
SKIPPED = 77
CLONE = pathlib.Path(__file__).resolve().parents[2]


def extract(commit, directory):
    """Ends the program as skipped where the clone lacks the commit."""
    archive = shutil.which("git") and subprocess.run(["git", "-C", CLONE, "archive", commit], capture_output=True)
    if not archive or archive.returncode != 0:
        why = archive.stderr.decode().partition("\n")[0] if archive else "git is not installed"
        print(f"skipped: this test needs a clone whose history has the commit {commit} ({why})")
        sys.exit(SKIPPED)
    directory.mkdir()
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
