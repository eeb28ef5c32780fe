"""A gateway that dies after exactly n drives have accepted: rows C1 to C4 of docs/internals/protocol.md 8.

Seven hosts with one drive each, so that a key's six drives can all lie on other hosts than its gateway. The gateway
runs with KOFN_TEST_STOP_AFTER_ACCEPTS=n, is killed once n drives hold the row, and never answers its client. The
row's holders are the drives that the gateway saw up. If one that is in sight lacks the row, the key holds its old
value, or none. Otherwise it holds the new one, which a reader rolls forward if a holder is down.

The first to ask is a GET, a HEAD, a list or a conditional PUT, each on keys of its own, with all six drives up, with
one down that has no row, and with one down that has it. Afterwards every other gateway must say the same, with the
drive back and once the undecided rows are gone too. The new value never goes away again. One thing may differ on a slow
machine: a drive that does not answer in time counts as down, and a row that k drives hold can then still be rolled
forward after a GET said old, until it is discarded. No client was told of that PUT, so this is right; it is counted.
"""
import concurrent.futures
import contextlib
import hashlib
import random
import signal
import socket
import time
import xml.etree.ElementTree as ET

import pytest

from cluster import SWITCHES, Cluster
from slow_clock import SlowClock

pytestmark = [pytest.mark.slow, pytest.mark.seconds(90)]

BUCKET = "crash"
N = 6
WAIT_S = 60
CLOCK = SlowClock(100)  # A reader counts a drive as down if it answers 50 ms after the others.
LATE_S = 0.3
SMALL, LARGE = 700, 200_000  # chunks in the index, chunks outside it
FIRST = (("GET", SMALL), ("GET", LARGE), ("HEAD", LARGE), ("LIST", SMALL), ("IF-MATCH", LARGE),
         ("IF-NONE-MATCH", SMALL))
UP, NO_ROW, ROW = "all six up", "one down without the row", "one down with the row"


def until(what, condition):
    end = time.monotonic() + WAIT_S
    while not (found := condition()):
        assert time.monotonic() < end, f"not after {WAIT_S} s: {what}"
        time.sleep(0.03)
    return found


def etag(body):
    return f'"{hashlib.md5(body).hexdigest()}"'


class Key:
    """A key with what it held, what the dead gateway wrote, and what a conditional PUT writes now."""

    def __init__(self, name, slots, first, size, numbers):
        self.name, self.slots, self.first = name, slots, first
        self.old = None if first == "IF-NONE-MATCH" else numbers.randbytes(size + 1)
        self.new, self.third = numbers.randbytes(size), numbers.randbytes(size + 2)
        self.holds = self.old
        self.open = False  # the new value may still come to light

    def words(self, body):
        for name in ("old", "new", "third"):
            if getattr(self, name) == body:
                return name if body is not None else "nothing"
        return f"{len(body)} strange bytes"


class Crash:
    def __init__(self, cluster, k, w):
        self.c, self.k = cluster, k
        self.gateway, self.victim = cluster.hosts[6], cluster.hosts[0]
        self.readers = cluster.hosts[1:6]
        self.numbers = random.Random(w)
        self.named = self.surfaced = 0

    # ---- keys that lie where a scenario needs them ----
    def slots(self, name):
        where = self.readers[0].admin_json(f"/admin/v1/where?bucket={BUCKET}&key={name}")
        return where["slots"]

    def key(self, first, size, fits):
        while True:
            self.named += 1
            name = f"k{self.named:05}"
            slots = [s["drive"].split("/")[0] for s in self.slots(name)]
            if self.gateway.id not in slots and fits(slots):
                return Key(name, slots, first, size, self.numbers)

    def rows_of(self, key):
        """Slots whose drive has the dead gateway's row."""
        return [s["slot"] for s in self.slots(key.name) if any(r["size"] == len(key.new) for r in s.get("rows", ()))]

    # ---- the PUT that its gateway abandons ----
    def put_unfinished(self, key):
        s = socket.create_connection(("127.0.0.1", self.gateway.s3_port), timeout=WAIT_S)
        head = f"PUT /{BUCKET}/{key.name} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(key.new)}\r\n"
        head += f"Authorization: {self.c.auth()['Authorization']}\r\n\r\n"
        s.sendall(head.encode() + key.new)
        return s

    # ---- what the cluster says ----
    def ask(self, host, method, key, body=None, headers=None):
        """An answer that is not 503 or 409, which say: not now."""
        return until(f"{method} of {key.name} at {host.id}", lambda: self.ask_once(host, method, key, body, headers))

    def ask_once(self, host, method, key, body, headers):
        a = self.c.request(method, f"/{BUCKET}/{key.name}", body, headers, host=host)
        return None if a.status in (503, 409) else a

    def get(self, host, key):
        a = self.ask(host, "GET", key)
        assert a.status in (200, 404), (key.name, a)
        return a.body if a.status == 200 else None

    def head(self, host, key):
        a = self.ask(host, "HEAD", key)
        assert a.status in (200, 404), (key.name, a)
        return None if a.status == 404 else self.known(key, a.headers["ETag"], a.headers["Content-Length"])

    def list(self, host, key):
        def page():
            a = self.c.request("GET", f"/{BUCKET}?list-type=2&prefix={key.name}", host=host)
            return None if a.status == 503 else a
        a = until(f"a list with {key.name} at {host.id}", page)
        assert a.status == 200, a
        found = [{e.tag.rpartition("}")[2]: e.text for e in item} for item in ET.fromstring(a.body)
                 if item.tag.endswith("Contents")]
        assert len(found) <= 1 and all(f["Key"] == key.name for f in found), a
        return self.known(key, found[0]["ETag"], found[0]["Size"]) if found else None

    def known(self, key, tag, size):
        for body in (key.old, key.new, key.third):
            if body is not None and etag(body) == tag and str(len(body)) == size:
                return body
        raise AssertionError(f"{key.name}: ETag {tag}, {size} bytes is nothing that was ever written")

    def put_if(self, host, key):
        """A PUT that wants the old value to stand; what the key holds by its answer."""
        headers = {"If-None-Match": "*"} if key.old is None else {"If-Match": etag(key.old)}
        a = self.ask(host, "PUT", key, key.third, headers)
        if a.status == 200:
            return key.third
        assert a.status == 412, (key.name, a)
        held = self.get(host, key)  # a 503 before it may have been a success: then the third value stands
        assert held != key.old, f"{key.name}: 412 to {headers}, and the old value stands"
        return held

    def first_answer(self, host, key):
        return {"GET": self.get, "HEAD": self.head, "LIST": self.list, "IF-MATCH": self.put_if,
                "IF-NONE-MATCH": self.put_if}[key.first](host, key)

    def agree(self, hosts, key, when):
        for host in hosts:
            for what in (self.get, self.head, self.list):
                held = what(host, key)
                if key.open and key.holds == key.old and held == key.new:
                    key.holds = held
                    self.surfaced += 1
                assert held == key.holds, (f"{key.name} {when}: {what.__name__} at {host.id} says {key.words(held)}, "
                                           f"it was {key.words(key.holds)}")

    # ---- one scenario ----
    def want(self, n, down):
        return n == N - (down == NO_ROW)

    def run(self, n, down):
        fits = {UP: lambda slots: True, NO_ROW: lambda slots: self.victim.id in slots,
                ROW: lambda slots: self.victim.id in slots[:n]}[down]
        keys = [self.key(first, size, fits) for first, size in FIRST]
        for key in keys:
            if key.old is not None:
                self.c.put_whole(BUCKET, key.name, key.old, host=self.readers[0])
        self.gateway.start({"KOFN_TEST_STOP_AFTER_ACCEPTS": str(n)})
        self.c.wait_ready([self.gateway])
        self.c.wait_sight(self.gateway, self.c.hosts[:6])
        if down == NO_ROW:
            self.victim.kill()
            self.c.wait_sight(self.gateway, [self.victim], up=False)
        if down == ROW:  # A drive that stages its chunk late must still be among the n that get the row.
            self.victim.kill(signal.SIGSTOP)
        clients = [self.put_unfinished(key) for key in keys]
        if down == ROW:
            time.sleep(LATE_S)
            self.victim.kill(signal.SIGCONT)
        for key in keys:
            until(f"{n} drives with the row of {key.name}", lambda key=key: len(self.rows_of(key)) >= n)
        self.gateway.kill()
        for key, client in zip(keys, clients, strict=True):
            rows = self.rows_of(key)
            first = [i for i, host in enumerate(key.slots) if down != NO_ROW or host != self.victim.id][:n]
            assert rows == first, f"{key.name}: rows on slots {rows}, not on {first}"
            try:
                answer = client.recv(1000)
            except ConnectionResetError:
                answer = b""
            client.close()
            assert answer == b"", f"{key.name}: the client was told {answer[:60]!r}"
        if down == ROW:
            self.victim.kill()
        self.first_round(keys, n, down)
        for key in keys:
            self.agree(self.readers, key, f"after n = {n}, {down}")
        if down != UP:
            self.victim.start()
            self.c.wait_ready([self.victim])
            for host in self.readers:
                self.c.wait_sight(host, self.c.hosts[:6])
            for key in keys:
                self.agree([self.readers[1], self.victim], key, f"with the drive back, n = {n}, {down}")
        print(f"{self.c.pool}: {n} of {N} accepted, {down}: GET, HEAD, list, If-Match and "
              f"If-None-Match say {'new' if self.want(n, down) else 'old'}, from every gateway")
        return keys

    def first_round(self, keys, n, down):
        """Checks each key's first answer. The clock is slow where a late drive would let the row roll forward."""
        new = self.want(n, down)
        hosts = [self.readers[i % len(self.readers)] for i in range(len(keys))]
        with CLOCK if n >= self.k and not new else contextlib.nullcontext(), \
                concurrent.futures.ThreadPoolExecutor(len(keys)) as threads:
            answers = list(threads.map(self.first_answer, hosts, keys))
        for host, key, held in zip(hosts, keys, answers, strict=True):
            right = key.new if new else key.third if key.first.startswith("IF-") else key.old
            assert held == right, (f"n = {n}, {down}: {key.first} of {key.name} at {host.id} says {key.words(held)}, "
                                   f"not {key.words(right)}\n{self.slots(key.name)}")
            key.holds = held
            key.open = n >= self.k and held == key.old


def undecided(cluster):
    count = 0
    for host in cluster.hosts:
        for h in host.admin_json("/admin/v1/status")["hosts"]:
            count += sum(d.get("undecided", 0) for d in h["drives"])
    return count


@pytest.mark.parametrize(("pool", "k", "w"), [("4+2", 4, 5), ("2+4", 2, 4)])
def test_gateway_dies(work, monkeypatch, pool, k, w):
    monkeypatch.setenv("KOFN_TEST_NO_SWEEP", "1")  # The sweep would decide a row after 5 s, before it is counted.
    settings = "append_max: 56KiB"  # LARGE goes into segments with k = 4, and is staged with a smaller k.
    with Cluster(work / pool, hosts=7, pool=pool, settings=settings, binary=SWITCHES, env=CLOCK.env) as c:
        c.start()
        c.make_bucket(BUCKET)
        crash = Crash(c, k, w)
        crash.gateway.kill()
        keys = []
        for n in (1, k, N - 1, N):
            for down in (UP, NO_ROW, ROW) if n < N else (UP, ROW):
                keys += crash.run(n, down)
        monkeypatch.delenv("KOFN_TEST_NO_SWEEP")
        c.stop()
        c.start()
        for host in c.hosts:
            c.wait_sight(host, c.hosts)
        until("no row is undecided any more", lambda: undecided(c) == 0)
        opened = sum(key.open for key in keys)
        for i, key in enumerate(keys):
            crash.agree([c.hosts[i % 7]], key, "once everything is decided")
            key.open = False
        assert crash.surfaced < opened, \
            f"all {opened} rows that could not be chosen came to light later: none goes back"
        for host in crash.readers[:N - w]:  # as many as a reader can do without, and writes are refused
            host.kill()
        for key in keys:
            crash.agree([crash.gateway], key, f"with {N - w} other drives down")
        print(f"{pool}: {len(keys)} keys hold what they held, once decided, and with other drives down "
              f"({crash.surfaced} of {opened} undecided rows were rolled forward in between)")
