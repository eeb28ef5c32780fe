"""replacing.py: what the tests of `kofn drive replace` and `kofn host replace` share."""
import random
import subprocess

from wire import eventually, expect

OBJECTS = {f"key-{i}": random.Random(i).randbytes(size) for i, size in enumerate([0, 1, 3000, 700_000] * 3)}


def kofn(host, *args, status=0):
    """Runs a command against a host, and returns all that it has printed."""
    done = subprocess.run([host.cluster.binary, *args, host.admin], capture_output=True, text=True, timeout=120)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def fill(c):
    c.make_bucket("bucket")
    for key, body in OBJECTS.items():
        expect(c.put("bucket", key, body), 200)
    c.wait_whole()


def reads(c, host, objects=OBJECTS):
    c.wait_ready([host], "read")
    for key, body in objects.items():
        assert expect(c.get("bucket", key, host=host), 200).body == body, key


def swap(directory):
    """Puts an empty directory in the place of this one, and returns where the old one is."""
    old = directory.rename(directory.with_suffix(".old"))
    directory.mkdir()
    return old


def start(host, **env):
    """Starts a host and waits for its ports, whether or not it has a quorum."""
    mark = len(host.log_text())
    host.start(env)
    eventually(f"{host.id} serves", lambda: "serving S3" in host.log_text()[mark:] or not host.alive())
    assert host.alive(), host.log_text()[mark:]


def drive(host, name):
    return next(d for h in host.admin_json("/admin/v1/status")["hosts"] for d in h["drives"] if d["name"] == name)


def waits_for(host, name):
    return host.admin_json(f"/admin/v1/replace?drive={name}")["drives"][0]["waits_for"]
