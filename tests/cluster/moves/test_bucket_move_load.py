"""test_bucket_move_load.py: a bucket moves while clients use it, and its quotas go on holding."""
import concurrent.futures
import random
import re
import threading
import time

import pytest

from heal_bed import FILE, SIZES, B
from move_bed import blobs, move, pooled
from program import kofn
from quota_bed import holds, limit, refused
from sse import S3
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(25)]


class Clients:
    """Each writer has keys of its own, so it knows what every host must answer."""

    def __init__(self, store):
        self.store, self.stop = store, threading.Event()
        self.fixed = store.fill("fixed", 20, SIZES)
        self.seconds, self.retried = {"GET": [], "PUT": [], "DELETE": []}, []

    def ask(self, method, path, body=None, headers=None):
        began, host = time.monotonic(), random.choice(self.store.c.hosts)
        a = self.store.c.request(method, path, body, headers, host=host)
        if a.status == 503:
            self.retried.append((method, a.code()))
            a = self.store.c.request(method, path, body, headers, host=host)
        self.seconds[method].append(time.monotonic() - began)
        return a

    def read(self, path):
        a, body = self.ask("GET", path), self.store.bodies.get(path)
        assert a.code() == "NoSuchKey" if body is None else (a.status, a.body) == (200, body), (path, a)

    def reader(self):
        while not self.stop.wait(0.005):
            self.read(random.choice(self.fixed))
            listed = expect(self.ask("GET", f"/{B}?prefix=fixed"), 200).body
            assert len(re.findall(b"<Key>", listed)) == len(self.fixed), listed

    def writer(self, name):
        while not self.stop.wait(0.01):
            path = f"/{B}/{name}{random.randrange(20)}"
            body = random.randbytes(random.choice(SIZES[:4])) if random.random() < 0.8 else None
            self.read(path)
            if body is None:
                expect(self.ask("DELETE", path), 204)
            else:
                expect(self.ask("PUT", path, body, random.choice((S3, None))), 200)
            self.store.bodies[path] = body
            self.read(path)


def test_under_load():
    """Clients lose nothing and need at most one retry; afterwards the bucket can be deleted, and leaves no chunk"""
    with pooled() as (c, store), concurrent.futures.ThreadPoolExecutor(4) as threads:
        clients = Clients(store)
        tasks = [threads.submit(clients.reader), *(threads.submit(clients.writer, name) for name in "abc")]
        try:
            move(c, "wide")
            move(c, "default")
        finally:
            clients.stop.set()
        for task in tasks:
            task.result()
        print(*(f"{len(s)} {method}, longest {max(s, default=0):.2f} s;" for method, s in clients.seconds.items()),
              "retried:", clients.retried)
        store.check()
        expect(store.ask("DELETE", f"/{B}"), 409, "BucketNotEmpty")
        for path in store.bodies:
            store.delete(path)
        expect(store.ask("DELETE", f"/{B}"), 204)
        c.make_bucket(B)
        assert c.list_keys(B) == []
        eventually("all chunks are gone", lambda: not blobs(c))


def test_quotas():
    """A moved bucket counts once, for its own quota and for its owner's"""
    with pooled() as (c, store):
        c.make_bucket("other")
        store.fill("k", 3, (FILE,))
        limit(c, "--objects", "4")
        kofn(c, "quota", "set", "--user", "root", "--bytes", str(5 * FILE))
        old = blobs(c)
        move(c, "wide")
        eventually("the old chunks are gone", lambda: not blobs(c) & old)
        holds(c.hosts[1], 3 * FILE, 3)
        refused(c.put("other", "large", random.randbytes(2 * FILE + 1)), "")
        store.put("fourth", FILE)
        refused(c.put(B, "fifth", b"", host=2))
