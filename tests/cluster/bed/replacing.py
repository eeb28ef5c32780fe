"""replacing.py: what the tests of `kofn drive replace` and `kofn host replace` share."""
import random
import threading
import time

from wire import eventually, expect

OBJECTS = {f"key-{i}": random.Random(i).randbytes(size) for i, size in enumerate([0, 1, 3000, 700_000] * 3)}
OUTAGE = threading.Lock()  # A test holds it while the pool cannot write, and a repeated request waits for it.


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


def client(c, objects, stop):
    """Keeps `objects` equal to the bucket. Each request may be repeated once. Returns how many were."""
    rng, repeated = random.Random(1), 0

    def ask(method, key, body=None):
        nonlocal repeated
        answer = c.request(method, f"/bucket/{key}", body)
        if answer.status != 503:
            return answer
        repeated += 1
        with OUTAGE:
            time.sleep(int(answer.headers["Retry-After"]))
            return c.request(method, f"/bucket/{key}", body)

    while not stop.wait(0.1):
        key = f"load-{rng.randrange(20)}"
        answer = expect(ask("GET", key), 200 if key in objects else 404)
        assert key not in objects or answer.body == objects[key], key
        if rng.random() < 0.3:
            expect(ask("DELETE", key), 204)
            objects.pop(key, None)
        else:
            objects[key] = rng.randbytes(rng.choice([100, 5000, 300_000]))
            expect(ask("PUT", key, objects[key]), 200)
    return repeated
