"""minio_client.py: finds MinIO's mc, or installs it into the user's cache."""
import fcntl
import os
import pathlib
import shutil

from engine import run


def minio_client():
    """Returns its path, or None. The name mc may also be Midnight Commander's."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "kofn-s3-mc"
    cache.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{cache}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Another suite may be installing it.
        for path in filter(None, map(shutil.which, (cache / "bin/mc", "mc", "mcli", "minio-client"))):
            if "MinIO" in run(path, "--version", check=False).stdout:
                return path
        if shutil.which("micromamba"):
            run("micromamba", "create", "-qy", "-p", cache, "-c", "conda-forge", "minio-client=2025.08.13", check=False)
    return shutil.which(cache / "bin/mc")
