"""s3_cluster.py: three hosts of kofn with users of fixed ids and keys, for the clients and for ceph/s3-tests.

`watch` notices a host that ends by itself, keeps what it said and starts it again, so that one crash costs one test and
is still told at the end.
"""
import os
import pathlib
import shutil
import sys
import tempfile
import threading
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cluster/bed"))

from cluster import SANITIZER_WORDS, Cluster  # noqa: E402

CIPHER_KEYS = ("testkey-1", "testkey-2")
ROOM_BYTES = 8 << 30  # a RAM disk with less is not used


class User:
    def __init__(self, name, number, access_key, secret_key, display_name):
        self.name, self.access_key, self.secret_key, self.display_name = name, access_key, secret_key, display_name
        self.user_id = f"{number:02x}" * 32
        self.email = f"{name}@kofn.test"


USERS = [
    User("main", 0xA1, "KOFNTESTMAIN00000000", "main/secret+of-the-tests-0000000000000", "M. Tester"),
    User("alt", 0xB2, "KOFNTESTALT000000000", "alt/secret+of-the-tests-00000000000000", "john.doe"),
    User("tenant", 0xC3, "KOFNTESTTENANT000000", "tenant/secret+of-the-tests-00000000000", "tenanteduser"),
    User("iam", 0xD4, "KOFNTESTIAM000000000", "iam/secret+of-the-tests-00000000000000", "youruseridhere"),
]


class S3Cluster(Cluster):
    """A 2+1 pool on three hosts: one of them may be lost."""

    def __init__(self, directory, lifecycle_day_s=None, **kw):
        self.lifecycle_day_s = lifecycle_day_s
        self.crashes, self.watching = [], None
        self.expected_down = set()
        server = "sigv2_header: true\nacls: true"  # the suite has 20 tests of signatures in version 2, and 60 of ACLs
        if lifecycle_day_s:
            server += f"\nlifecycle_day: {lifecycle_day_s}s"
        super().__init__(directory, hosts=3, pool="2+1", server=server, cipher_keys=CIPHER_KEYS, **kw)

    def write_config(self, host):
        super().write_config(host)
        lines = []
        for u in USERS:
            path = self.dir / f"secret_{u.name}"
            path.touch(mode=0o600)
            path.write_text(u.secret_key)
            lines.append(
                f"  - {{name: {u.name}, access_key: {u.access_key}, secret_key_file: {path}, email: {u.email}, "
                f"display_name: {u.display_name}, canonical_id: \"{u.user_id}\"}}")
        text = host.config.read_text()
        host.config.write_text(text.replace("\nserver:\n", "\n" + "\n".join(lines) + "\nserver:\n", 1))

    # ---- hosts that end by themselves ----
    def watch(self):
        self.watching = threading.Event()
        threading.Thread(target=self._watch, daemon=True).start()

    def _watch(self):
        while not self.watching.wait(0.5):
            for h in self.hosts:
                if h.process and not h.alive() and h.id not in self.expected_down:
                    self.crashes.append((h.id, h.process.returncode, h.log_text()[-6000:]))
                    h.start()

    def kill_host(self, host):
        self.expected_down.add(host.id)
        host.kill()

    def start_host(self, host):
        host.start()
        self.expected_down.discard(host.id)
        self.wait_ready()

    def faults(self):
        """What no host may have done: end by itself, or say a sanitizer's words."""
        found = [f"{name} ended with {status}; its log ends with\n{log}" for name, status, log in self.crashes]
        for h in self.hosts:
            said = [x for x in h.log_text().splitlines() if any(w in x for w in SANITIZER_WORDS)]
            found += [f"{h.id} says: {x}" for x in said[:3]]
        return found

    def stop(self, *args, **kw):
        if self.watching:
            self.watching.set()
            time.sleep(0.1)
        return super().stop(*args, **kw)


def scratch(given=None):
    """A directory for drives and files: a RAM disk where there is room, since these tests are not about disks."""
    if given:
        pathlib.Path(given).mkdir(parents=True, exist_ok=True)
        return pathlib.Path(tempfile.mkdtemp(prefix="kofn-s3-", dir=given))
    try:
        roomy = shutil.disk_usage("/dev/shm").free >= ROOM_BYTES and os.access("/dev/shm", os.W_OK)
    except OSError:
        roomy = False
    return pathlib.Path(tempfile.mkdtemp(prefix="kofn-s3-", dir="/dev/shm" if roomy else None))
