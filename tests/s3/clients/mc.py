"""mc.py: MinIO's client runs an init script, and must print what it prints against MinIO.

mc_admin.txt has each command after a "$", and below it the exit status and the output with a real MinIO. To renew those
after a change of the commands, run this with an empty MinIO on loopback:

    PYTHONPATH=tests/s3 python3 tests/s3/clients/mc.py http://ROOT_USER:ROOT_PASSWORD@127.0.0.1:9000
"""
import fcntl
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.parse

from kit import INSTALL_LIMIT_S, Client
from s3_cluster import USERS

SCRIPT = pathlib.Path(__file__).with_name("mc_admin.txt")
RECORDED_WITH = "minio-client=2025.08.13"
FILES = {"data.json": {"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::mc-data", "arn:aws:s3:::mc-data/*"]}]},
    "bad.json": {"Version": "2012-10-17", "Statement": [{"Effect": "Allow"}]}}
ALIASES = {"alice": "alicesecret", "bob": "bobsecret", "svc1": "svc1secret"}
# Times differ from run to run, and MinIO leaves the others empty in some lists.
IGNORED = ("status", "timestamp", "CreateDate", "UpdateDate", "lastModified")
IGNORED_IN_LISTS = ("parentUser", "accountStatus", "impliedPolicy", "name")


@functools.cache
def program():
    """The path of MinIO's mc, or None. The name mc may also be Midnight Commander's."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "kofn-s3-mc"
    cache.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{cache}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Another suite may be installing it.
        for path in filter(None, map(shutil.which, (cache / "bin/mc", "mc", "mcli", "minio-client"))):
            if "MinIO" in subprocess.run([path, "--version"], capture_output=True, text=True).stdout:
                return path
        if shutil.which("micromamba") and shutil.which("timeout"):
            subprocess.run(["timeout", str(INSTALL_LIMIT_S), "micromamba", "create", "-qy", "-p", cache,
                            "-c", "conda-forge", RECORDED_WITH], capture_output=True)
    return shutil.which(cache / "bin/mc")


def comparable(value, ignored=IGNORED):
    """Go prints sets in any order."""
    if isinstance(value, list):
        return sorted((comparable(item, IGNORED + IGNORED_IN_LISTS * ("accessKey" in item)) for item in value), key=str)
    if isinstance(value, dict):
        return {name: comparable(item) for name, item in sorted(value.items()) if name not in ignored}
    return value


class Shell:
    """Runs mc with the alias m for root, and one for each key of ALIASES."""

    def __init__(self, directory, address, root, secret):
        self.dir, self.root = pathlib.Path(directory), root
        self.env = {"HOME": str(directory), "PATH": os.environ["PATH"],
                    "MC_HOST_m": f"http://{root}:{secret}@{address}",
                    **{f"MC_HOST_{key}": f"http://{key}:{word}@{address}" for key, word in ALIASES.items()}}
        for name, document in FILES.items():
            (self.dir / name).write_text(json.dumps(document))

    def run(self, command):
        return subprocess.run([program(), *command.replace("ROOT", self.root).split()], env=self.env, cwd=self.dir,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)

    def outcome(self, command):
        """Returns the lines of mc_admin.txt for a command. Of an error they have only the code."""
        done, lines = self.run("--json " + command), []
        for printed in map(json.loads, done.stdout.replace(self.root, "ROOT").splitlines()):
            if printed.get("status") == "error":
                lines.append(printed["error"]["cause"]["error"].get("Code", "an error of mc"))
            elif printed.get("accessKey", printed.get("user")) not in [user.name for user in USERS]:
                lines.append(json.dumps(comparable(printed), separators=(",", ":"), ensure_ascii=False))
        return [f"exit {done.returncode}", *sorted(lines)]


def recorded():
    blocks = (block.splitlines() for block in re.split(r"^\$ ", SCRIPT.read_text(), flags=re.M)[1:])
    return [(command, lines) for command, *lines in blocks]


class Mc(Client):
    steps = ("init_script", "refusal", "info")

    @classmethod
    def lacking(cls):
        return None if program() else "MinIO's mc is not installed, and micromamba cannot get it"

    def __init__(self, kit):
        super().__init__(kit)
        self.shell = Shell(kit.dir, kit.address, kit.cluster.access_key, kit.cluster.secret_key)

    def init_script(self):
        differences = [f"{command}: {got}, but with MinIO {expected}" for command, expected in recorded()
                       if (got := self.shell.outcome(command)) != expected]
        assert not differences, "\n".join(reversed(differences))

    def refusal(self):
        done = self.shell.run("admin config get m region")
        assert done.returncode == 1 and "does not offer get-config-kv" in done.stderr, done

    def info(self):
        if self.kit.killing:
            self.kit.cluster.kill_host(self.kit.killing)
        last = "1 node offline, 2 drives online, 1 drive offline" if self.kit.killing else "3 drives online, 0 drives"
        done = self.shell.run("admin info m")
        assert done.returncode == 0 and last in done.stdout, done


CLIENT = Mc

if __name__ == "__main__":
    url = urllib.parse.urlsplit(sys.argv[1])
    with tempfile.TemporaryDirectory() as home:
        shell = Shell(home, f"{url.hostname}:{url.port}", url.username, url.password)
        SCRIPT.write_text("".join("\n".join([f"$ {command}", *shell.outcome(command), ""])
                                  for command, _ in recorded()))
