"""races.py: clients that count through PUTs with `If-Match`, while hosts may fail."""
import hashlib
import http.client
import json
import random
import threading
import time

WAIT_S = 120


class Client:
    """One keep-alive connection. A request is sent now, its answer is read later."""

    def __init__(self, cluster, bucket, index):
        self.cluster, self.bucket, self.index = cluster, bucket, index
        self.host = cluster.hosts[index % len(cluster.hosts)]
        self.connection = http.client.HTTPConnection(self.host.address, self.host.s3_port, timeout=WAIT_S)

    def send(self, method, key, body=None, headers=None):
        self.connection.request(method, f"/{self.bucket}/{key}", body, self.cluster.auth() | (headers or {}))

    def answer(self):
        r = self.connection.getresponse()
        return r.status, r.headers, r.read()

    def ask(self, *args):
        self.send(*args)
        return self.answer()

    def close(self):
        self.connection.close()


class Counting(threading.Thread):
    """Appends its steps to lists that all share, each step once; what it was told is in `told`. A step has a name of
    its own, so that an unknown outcome is known as soon as the list can be read: it is in it, or its ETag is still the
    one that the step was for (then the same step again is no second one), or it can never be."""

    def __init__(self, cluster, bucket, index, keys, steps, wait_s=WAIT_S, goes_on=lambda: False):
        """After its steps it makes more, as long as goes_on() says so."""
        super().__init__(daemon=True)
        self.cluster, self.bucket, self.index = cluster, bucket, index
        self.keys, self.steps, self.wait_s, self.goes_on = keys, steps, wait_s, goes_on
        self.client = Client(cluster, bucket, index)
        self.told, self.tries, self.unknown, self.error = [], 0, 0, None

    def run(self):
        try:
            choose = random.Random(self.index)
            while len(self.told) < self.steps or self.goes_on():
                self.step(choose.choice(self.keys), f"{self.index}/{len(self.told)}", choose)
        except Exception as e:
            self.error = e
        finally:
            self.client.close()

    def ask(self, *args):
        """Like Client.ask; status 0 where the host died, and the next host is asked then."""
        try:
            return self.client.ask(*args)
        except (OSError, http.client.HTTPException):
            self.client.close()
            self.client = Client(self.cluster, self.bucket, self.client.index + 1)
            return 0, None, b""

    def step(self, key, mine, choose):
        end, unsure = time.monotonic() + self.wait_s, False
        while True:
            assert time.monotonic() < end, f"{mine} on {key}: not in {self.wait_s} s"
            self.tries += 1
            status, headers, body = self.ask("GET", key)
            assert status in (0, 200, 503), f"GET {key}: {status} {body[:200]}"
            if status != 200:
                time.sleep(choose.random() * 0.05)
                continue
            seen = json.loads(body)
            assert headers["ETag"] == f'"{hashlib.md5(body).hexdigest()}"', f"{key}: {headers['ETag']} for {body!r}"
            known = set(seen)
            assert len(known) == len(seen), f"{key} holds a step twice: {body!r:.300}"
            for told_key, token in self.told:
                assert told_key != key or token in known, f"{key} forgot {token}, which was acknowledged"
            if mine in known:
                assert unsure, f"{mine} is in {key} before it was written"
                break
            body = json.dumps(seen + [mine]).encode()
            status, _, text = self.ask("PUT", key, body, {"If-Match": headers["ETag"]})
            assert status in (0, 200, 409, 412, 503), f"PUT {key}: {status} {text[:200]}"
            if status == 200:
                break
            if status in (0, 503):
                unsure = True
                self.unknown += 1
            time.sleep(choose.random() * 0.05)
        self.told.append((key, mine))


def check_counters(cluster, bucket, keys, told):
    """`told`: (key, step) of every step that was made: each is in its list, once, at every host, and nothing else
    is."""
    for key in keys:
        want = sorted(token for told_key, token in told if told_key == key)
        for host in cluster.hosts:
            a = cluster.get(bucket, key, host=host)
            assert a.status == 200, a
            got = sorted(json.loads(a.body))
            assert got == want, f"{key} at {host.id}: missing {sorted(set(want) - set(got))[:5]}, " \
                                f"not acknowledged {sorted(set(got) - set(want))[:5]}, {len(got)} for {len(want)}"
