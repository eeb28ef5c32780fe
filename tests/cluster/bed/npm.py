"""npm.py: installs npm packages at the versions of tests/package.json, for lint, the console's tests and S3 clients."""
import fcntl
import json
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[3]


def install(user: str, *names: str) -> pathlib.Path:
    """Returns a node_modules directory with these packages. Each user has its own, so that it installs no others."""
    pins = json.loads((ROOT / "tests/package.json").read_text())
    wanted = {"engines": pins["engines"], "dependencies": {name: pins["devDependencies"][name] for name in names}}
    directory = ROOT / ".cache/npm" / user
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Another suite may be installing them.
        (directory / "package.json").write_text(json.dumps(wanted))
        subprocess.run(["npm", "install", "--engine-strict", "--ignore-scripts", "--no-audit", "--no-fund",
                        "--no-update-notifier", "--loglevel=error"],
                       cwd=directory, stdout=subprocess.DEVNULL, check=True)
    return directory / "node_modules"
