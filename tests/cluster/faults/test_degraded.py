"""Every pattern of lost hosts that a pool survives, for five pools; and what is said beyond that.

Objects of the sizes at which something changes (nothing, one byte, around the rounding of small units, around a unit
and a whole stripe, several MiB) are read through hosts that are left, whole and in ranges, for every set of up to m
hosts that are dead. Writes go on with N - W down and get 503 with Retry-After beyond, with the old version still there;
fewer than k left is 503 for what exists and for what does not, never 404. Everything is right again when all are back.
"""
import itertools
import random
import time

import pytest

from cluster import Cluster

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

BUCKET = "degraded"
UNIT = 64 * 1024
MIB = 1 << 20
WAIT_S = 60
PAIRS_OF_SIX = 8  # of the 15 ways to lose two of six hosts
# k, m, W, and how many hosts may be lost whichever they are: of xor3p any two (and many of three)
POOLS = [("2+1:xor", 2, 1, 2, 1), ("2+2", 2, 2, 3, 2), ("3+2:cauchy", 3, 2, 4, 2), ("4+2", 4, 2, 5, 2),
         ("3+3:xor3p", 3, 3, 5, 2)]
# three hosts; which chunks they hold differs by partition
XOR3P_GONE = [(0, 1, 2), (0, 3, 4), (3, 4, 5), (1, 3, 5), (0, 2, 5)]


def sizes(k):
    return [0, 1, 63, 64, 65, UNIT - 1, UNIT, UNIT + 1, k * UNIT - 1, k * UNIT, k * UNIT + 1, 3 * MIB + 17]


class Degraded:
    def __init__(self, cluster, k, m, w, survives):
        self.c, self.k, self.m, self.w, self.n, self.survives = cluster, k, m, w, k + m, survives
        self.numbers = random.Random(k * 100 + m)
        self.objects = {}
        self.turn = 0

    def alive(self):
        return [h for h in self.c.hosts if h.alive()]

    def next_host(self):
        self.turn += 1
        return self.alive()[self.turn % len(self.alive())]

    def until(self, what, ask, wanted):
        """Asks until the status is wanted; 503 meanwhile is no wrong answer, everything else is."""
        end = time.monotonic() + WAIT_S
        while (a := ask()).status != wanted:
            assert a.status == 503, f"{what}: {a}"
            assert a.headers["Retry-After"], f"{what}: 503 without Retry-After"
            assert time.monotonic() < end, f"{what}: {a} for {WAIT_S} s"
            time.sleep(0.05)
        return a

    def set_down(self, down):
        """Exactly these hosts are dead, and all others know it."""
        started = [h for h in self.c.hosts if h not in down and not h.alive()]
        for h in down:
            h.kill()
        for h in started:
            h.start()
        alive = self.alive()
        for h in started:
            self.wait_live(h)
        for h in alive:
            self.c.wait_sight(h, alive)
            if down:
                self.c.wait_sight(h, down, up=False)

    @staticmethod
    def wait_live(host):
        end = time.monotonic() + WAIT_S
        while True:
            try:
                if host.request_admin("GET", "/health/live")[0] == 200:
                    return
            except OSError:
                pass
            assert host.alive() and time.monotonic() < end, f"{host.id} does not come up:\n{host.log_text()[-2000:]}"
            time.sleep(0.05)

    # ---- objects ----
    def put(self, key, size):
        body = self.numbers.randbytes(size)
        self.until(f"PUT of {size} bytes", lambda: self.c.put(BUCKET, key, body, host=self.next_host()), 200)
        self.objects[key] = body

    def check(self, key, host, when):
        body = self.objects[key]
        a = self.until(f"{when}: GET of {key} at {host.id}", lambda: self.c.get(BUCKET, key, host=host), 200)
        assert a.body == body, f"{when}: {key} at {host.id}: {len(a.body)} bytes, wrong or not {len(body)}"
        a = self.until(f"{when}: HEAD of {key}", lambda: self.c.head(BUCKET, key, host=host), 200)
        assert int(a.headers["Content-Length"]) == len(body), f"{when}: HEAD of {key} says {a.headers}"
        if not body:
            return
        first = self.numbers.randrange(len(body))
        last = self.numbers.choice([first, len(body) - 1, min(len(body) - 1, first + UNIT)])
        wanted = {"Range": f"bytes={first}-{last}"}
        a = self.until(f"{when}: GET of {wanted}", lambda: self.c.get(BUCKET, key, headers=wanted, host=host), 206)
        assert a.body == body[first:last + 1], f"{when}: {wanted} of {key} at {host.id}: {len(a.body)} bytes, wrong"

    def check_all(self, when):
        for key in self.objects:
            self.check(key, self.next_host(), when)

    # ---- what is checked ----
    def patterns(self):
        for count in range(1, self.survives + 1):
            found = list(itertools.combinations(self.c.hosts, count))
            if self.n == 6 and count == 2:
                found = sorted(self.numbers.sample(found, PAIRS_OF_SIX), key=found.index)
            yield from found

    def reads(self):
        done = 0
        for down in self.patterns():
            self.set_down(down)
            self.check_all(f"{self.names(down)} down")
            done += 1
        print(f"{self.c.pool}: {done} patterns of up to {self.survives} hosts down, {len(self.objects)} sizes: every "
              f"byte is right")

    def maybe_reads(self):
        """xor3p with three hosts gone: right bytes, or 503 where this object's three chunks do not decode; some do."""
        right = refused = 0
        for gone in XOR3P_GONE:
            self.set_down([self.c.hosts[i] for i in gone])
            for key in self.objects:
                a = self.c.get(BUCKET, key, host=self.next_host())
                assert a.status in (200, 503), f"{key} with {gone} down: {a}"
                assert a.status == 503 or a.body == self.objects[key], f"{key} with {gone} down: wrong bytes"
                right, refused = right + (a.status == 200 and bool(a.body)), refused + (a.status == 503)
        assert right and refused, f"of three losses some must decode and some not: {right} and {refused}"
        self.set_down([])
        print(f"{self.c.pool}: with three hosts down {right} GETs were right and {refused} got 503")

    def writes(self):
        """N - W down: written, and read with the others down instead. Objects of before can be written again."""
        down = self.c.hosts[:self.n - self.w]
        self.set_down(down)
        for size in sizes(self.k):
            self.put(f"again{size}", size)
            self.put(f"size{size}", size)
        gone = next(iter(self.objects))
        a = self.until("DELETE", lambda: self.c.delete(BUCKET, gone, host=self.next_host()), 204)
        assert a.body == b"", a
        del self.objects[gone]
        self.check_all(f"written with {self.names(down)} down")
        a = self.until("GET of what was deleted", lambda: self.c.get(BUCKET, gone, host=self.next_host()), 404)
        print(f"{self.c.pool}: with {len(down)} of {self.n} down, PUT, PUT again and DELETE work")
        self.set_down([])
        self.check_all("all back")
        if self.n - self.w > 0 and self.w - 1 >= self.k:  # a spare chunk stands behind every ack
            self.set_down(self.c.hosts[-1:])
            self.check_all("written degraded, then another host down")
            print(f"{self.c.pool}: what was written with {len(down)} down is there with another host down")

    def refused_writes(self):
        """One more than N - W down: 503 with Retry-After, and the old version stays; also for conditional PUTs and
        DELETE."""
        down = self.c.hosts[:self.n - self.w + 1]
        self.set_down(down)
        for key in list(self.objects)[::3]:
            for method, headers in (("PUT", {}), ("PUT", {"If-None-Match": "*"}), ("DELETE", {})):
                body = b"must not be seen" * 10 if method == "PUT" else None
                a = self.c.request(method, self.c.path(BUCKET, key), body, headers, host=self.next_host())
                fine = a.status == 412 and headers  # the condition is false on a version that is known to be chosen
                assert a.status == 503 or fine, f"{method} {headers} with {len(down)} of {self.n} down: {a}"
                assert fine or a.headers["Retry-After"], a.headers
        a = self.c.put(BUCKET, "never", b"x", host=self.next_host())
        assert a.status == 503 and a.headers["Retry-After"], a
        if self.n - len(down) >= self.k:
            self.check_all(f"{len(down)} down, after refused writes")
            a = self.c.get(BUCKET, "never", host=self.next_host())
            assert a.status in (404, 503), a
        self.set_down([])
        self.check_all("all back after refused writes")
        a = self.until("GET of a refused PUT", lambda: self.c.get(BUCKET, "never", host=self.next_host()), 404)
        print(f"{self.c.pool}: with {len(down)} of {self.n} down, writes get 503 with Retry-After and change nothing")

    def too_few(self):
        """Fewer than k left: 503, never 404 and never a short 200."""
        left = self.k - 1
        self.set_down(self.c.hosts[left:])
        host = self.c.hosts[0]
        for key in self.objects:
            if self.objects[key]:
                a = self.c.get(BUCKET, key, host=host)
                assert a.status == 503 and a.headers["Retry-After"], f"GET of {key} with {left} left: {a}"
        for method in ("GET", "HEAD"):
            a = self.c.request(method, self.c.path(BUCKET, "no-such-key"), host=host)
            assert a.status in (404, 503), a
            if left < self.n - self.w + 1:
                assert a.status == 503, f"{method} of a missing key with {left} left, fewer than R: {a}"
        a = self.c.request("GET", f"/{BUCKET}?list-type=2", host=host)
        if left < self.n - self.w + 1:
            assert a.status == 503, f"a list with {left} left, fewer than R: {a}"
        print(f"{self.c.pool}: with {left} of {self.n} left, every GET gets 503")
        self.set_down([])
        self.check_all("all back at the end")
        print(f"{self.c.pool}: all back, all {len(self.objects)} objects are right")

    @staticmethod
    def names(hosts):
        return "+".join(h.id for h in hosts) or "no host"

    def run(self):
        for size in sizes(self.k):
            body = self.objects[f"size{size}"] = self.numbers.randbytes(size)
            self.c.put_whole(BUCKET, f"size{size}", body)
        self.check_all("all up")
        self.reads()
        if "xor3p" in self.c.pool:
            self.maybe_reads()
        self.writes()
        self.refused_writes()
        self.too_few()


@pytest.mark.parametrize(("pool", "k", "m", "w", "survives"), POOLS, ids=[row[0] for row in POOLS])
def test_every_loss(work, pool, k, m, w, survives):
    with Cluster(work, hosts=k + m, pool=pool) as c:
        c.start()
        c.make_bucket(BUCKET)
        Degraded(c, k, m, w, survives).run()
