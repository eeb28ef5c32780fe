"""npm_kit.py: the clients of node: their packages are installed from npm, once per machine and week."""
import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import time

from kit import INSTALL_LIMIT_S, ScriptClient

PACKAGES = ("@aws-sdk/client-s3", "@aws-sdk/lib-storage", "@aws-sdk/s3-request-presigner", "minio")
STALE_S = 7 * 86400
NODE_LEAST = 18  # the current SDK wants 20 and says so; from 18 on it runs


def packages():
    """The directory with node_modules, or why there is none."""
    root = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "kofn-s3-npm"
    root.mkdir(parents=True, exist_ok=True)
    with open(root / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Another suite may be installing them.
        return install(root)


def install(root):
    stamp = root / "stamp"
    if stamp.exists() and time.time() - stamp.stat().st_mtime < STALE_S:
        return root, None
    if not shutil.which("npm") or not shutil.which("node"):
        return root, "node or npm is not installed"
    (root / "package.json").write_text(json.dumps({"name": "kofn-s3-clients", "version": "1.0.0", "private": True}))
    done = subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--silent", *(f"{p}@latest" for p in PACKAGES)],
                          cwd=root, capture_output=True, text=True, timeout=INSTALL_LIMIT_S)
    if done.returncode != 0:
        if (root / "node_modules" / "minio").exists():
            return root, None  # an older one does as well
        raise RuntimeError(f"npm install: exit status {done.returncode} {done.stderr[-500:]}")
    stamp.touch()
    return root, None


class NpmClient(ScriptClient):
    package = ""

    @classmethod
    def lacking(cls):
        root, words = packages()
        if words:
            return words
        cls.interpreter = cls.tool = shutil.which("node")
        version = subprocess.run([cls.tool, "--version"], capture_output=True, text=True).stdout.strip()
        if int(version.lstrip("v").partition(".")[0] or 0) < NODE_LEAST:
            return f"node {version} is older than {NODE_LEAST}"
        cls.root = root
        return None

    def more_env(self):
        return {"S3_MODULES": self.root / "node_modules"}

    def version(self):
        return json.loads((self.root / "node_modules" / self.package / "package.json").read_text())["version"]
