"""typist.py: an operator who reads `kofn status` and types its commands as they are printed.

If the test runs as root, the hosts run as another user, so every disk that the test mounts has the wrong owner.
A real shell runs the commands. This module stands in for systemctl, kubectl, Docker and dmesg."""
import contextlib
import os
import re
import shutil
import signal
import subprocess

import pytest

from cluster import BINARY, Cluster
from heal_bed import FILE, B, Store, status, whole
from program import TIMEOUT_S, kofn
from replacing import start
from scratch import scratch
from wire import eventually

NOBODY = 65534
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]


def has_other_user():
    return subprocess.run([*AS_NOBODY, "true"], capture_output=True).returncode == 0


def alternatives(text):
    """Returns the printed advice as one list of sentences for each way to go."""
    found = []
    for label, words in re.findall(r"(?m)^ *(action|then|or): (.*(?:\n {9}.*)*)", text):
        if label != "then":
            found.append([])
        found[-1].append(re.sub(r"\n +", " ", words))
    return found


class Typist:
    def __init__(self, c, env):
        self.c, self.env, self.store = c, env, Store(c)
        self.followed, self.mounts = set(), []
        self.asked = c.hosts[0]
        self.other_user = has_other_user()

    def needs_root(self):
        if not self.other_user:
            pytest.skip("only root can run the hosts as another user")

    def give(self, path):
        if self.other_user:
            subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", path], check=True)

    def mount(self, path, options="mode=755"):
        subprocess.run(["mount", "-t", "tmpfs", "-o", options, "disk", path], check=True)
        self.mounts.append(path)

    def unmount(self, path):
        subprocess.run(["umount", "--lazy", path], check=True)
        self.mounts.remove(path)

    def start(self, host, **env):
        start(host, **self.env, KOFN_SERVER_HOST=host.id, **env)

    def manage(self, command, host):
        """Plays the supervisor. Returns False for any other command."""
        verbs = {"systemctl status kofn": "", "systemctl stop kofn": "stop", "systemctl start kofn": "start",
                 "systemctl restart kofn": "stop start", "systemctl disable --now kofn": "stop"}
        if "KUBERNETES_SERVICE_HOST" in self.env:
            verbs = {f"kubectl describe pod {host.id} -n shop": "",
                     f"kubectl delete pod {host.id} -n shop": "stop fsGroup start"}
        elif "container" in self.env:
            verbs = {f"docker compose logs --tail 20 {host.id}": "", f"docker compose up -d {host.id}": "stop start"}
        for verb in verbs.get(command, "").split():
            {"stop": lambda: host.kill(signal.SIGTERM), "fsGroup": lambda: self.give(host.dir),
             "start": lambda: self.start(host)}[verb]()
        return command in verbs or command == "dmesg"

    def type(self, command, host=None):
        """Types a command, with the admin address as the status's note asks, and answers yes. Returns its output."""
        print("$", command)
        host = host or self.asked
        if self.manage(command, host):
            return ""
        if "container" in self.env:
            entries = (f"kubectl exec -i {self.asked.id} -n shop -- ", f"docker compose exec -T {self.asked.id} ",
                       f"c=$(docker compose ps -aq {host.id}); docker run --rm --user 0 --volumes-from $c "
                       "--entrypoint env $(docker inspect -f {{.Image}} $c) ")
            command, = (command.removeprefix(entry) for entry in entries if command.startswith(entry))
        assert command.split()[0] in ("kofn", "install", "chown"), command
        rescues = command.startswith("kofn rescue")
        address = "" if rescues else self.asked.admin.removeprefix("http://")
        done = subprocess.run(["sh", "-c", f'kofn() {{ "$0" "$@" {address}; }}; {command}', self.c.binary],
                              input="yes\n", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              cwd=self.c.dir, timeout=TIMEOUT_S)
        print(done.stdout)
        assert done.returncode == 0 or (rescues and done.returncode == 1), done  # 1: some objects may be missing
        return done.stdout

    def read(self, code, words=""):
        """Waits until the status has this problem and these words, and returns what it prints."""
        def look():
            summary = status(self.asked)["summary"]
            text = kofn(self.asked, "status") if summary["code"] == code else ""
            steps = [s["action"] + (f" `{s['next']}`" if s["next"] else "") for s in summary["steps"]]
            printed = [step for way in alternatives(text) for step in way]
            return printed == steps and re.search(words, " ".join(text.split())) and text
        text = eventually(f"the problem {code}", look, 120)
        print(text)
        assert f"asks a host with {self.asked.admin.removeprefix('http://')}\n" in text
        return text

    def follow(self, code, way=0, host=None, words="", by_hand=None, skip=0):
        """Follows one alternative of the advice, and returns all that was printed.

        `by_hand` maps words of the advice to the work that is no command, such as mounting a disk. `host` is the one
        that the supervisor's commands are about, and `skip` the number of steps that have been done before."""
        said, by_hand = self.read(code, words), dict(by_hand or {})
        for step in alternatives(said)[way][skip:]:
            for phrase in [phrase for phrase in by_hand if phrase in step]:
                by_hand.pop(phrase)()
            said += "".join(self.type(command, host) for command in re.findall("`(.*?)`", step))
        assert not by_hand, f"the advice does not ask for {list(by_hand)}"
        self.followed.add((code, way))
        return said

    def gathering(self):
        """Returns the work by hand of a rescue from several hosts."""
        def gather():
            for host in self.c.hosts:
                host.kill(signal.SIGTERM)
            (self.c.dir / "drives").mkdir()
            for drive in (drive for host in self.c.hosts for drive in host.drives):
                (self.c.dir / "drives" / f"{drive.parent.name}-{drive.name}").symlink_to(drive)
            for number, name in enumerate(self.c.cipher_keys, 1):
                shutil.copy(self.c.cipher_key(name), self.c.dir / f"key{number}")
        return {"stop all hosts": gather, "start all hosts": lambda: [self.start(host) for host in self.c.hosts]}

    def has_rescued(self):
        files = {path.read_bytes() for path in (self.c.dir / "rescued").rglob("*") if path.is_file()}
        assert not [path for path, body in self.store.bodies.items() if body not in files]

    def is_healthy(self):
        eventually("no problem", lambda: status(self.asked)["summary"]["verdict"] == "healthy", 120)
        self.store.check()


@contextlib.contextmanager
def operated(prepare=None, env=None, sizes=(FILE, 1_200_000), **options):
    """Yields the Typist of a whole cluster with a few objects. No drive is checked unless the typist asks."""
    with scratch() as directory:
        directory.chmod(0o755)
        binary = shutil.copy(BINARY, directory)  # The build may lie in a home that is closed to others.
        os.chmod(binary, 0o755)
        c = Cluster(directory / "c", binary=binary, **{"server": "workers: 1", "repair": "check_after: 0s", **options})
        typist = Typist(c, {"NOTIFY_SOCKET": str(directory / "notify"), **(env or {})})
        try:
            if prepare:
                prepare(typist)
            for host in c.hosts:
                host.prefix = AS_NOBODY if typist.other_user else []
                c.write_config(host)
            typist.give(c.dir)
            with c:
                for host in c.hosts:
                    host.start({**typist.env, "KOFN_SERVER_HOST": host.id})
                c.wait_ready()
                whole(c)
                c.make_bucket(B)
                typist.store.fill("k", 4, sizes)
                whole(c)
                yield typist
        finally:
            for path in reversed(typist.mounts):
                typist.unmount(path)
