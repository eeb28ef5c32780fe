"""test_rebalance_kills.py: a 2+1 pool grows to four hosts, and one host is killed and stays down.

On a busy machine a kill may come later than its phase. The simulator's `host_fails_in_move` hits each one exactly.
"""
import contextlib
import random
import time

import pytest

from growing import start_waiting
from heal_bed import SIZES, B, each, start, stored
from plan_bed import add_host, apply, file_of, moves
from wire import eventually, expect

PHASES = ("system", "metadata", "chunks", "evict")
SHORT = ("metadata", 1)
LARGE = 3_000_000


def grow(c, *flags):
    start_waiting(add_host(c))
    apply(c, file_of(c), "--force", *flags)


def wait_for(c, condition):
    """Returns the first state of the rebalance that meets the condition, or that after its end."""
    deadline = time.monotonic() + 120
    while not condition(m := moves(c)) and (m["slots_left"] or m["slots_moving"]):
        assert time.monotonic() < deadline, m
        time.sleep(0.01)
    return m


def reach(c, store, phase):
    wait_for(c, lambda m: m["slots_without_vote"])
    if phase == "system":
        return
    wave = wait_for(c, lambda m: m["drives"][-1]["slots"])["wave"]
    store.fill("during", 36, (3000, 100_000, 3000, 700_000))
    if phase != "metadata":
        pending = "slots_without_vote" if phase == "chunks" else "slots_moving"
        wait_for(c, lambda m: m["wave"] > wave or not m[pending])


def served(store, *request):
    """Returns the body of the answer. Requests get 503 until the new drive has its metadata."""
    answers = []

    def answered():
        answers.append(store.ask(*request))
        return answers[-1].status != 503

    eventually(f"{request[0]} {request[1]} is served", answered)
    return expect(answers[-1], 200).body


def check_service(store):
    def read(path):
        assert served(store, "GET", path) == store.bodies[path], path

    written = {f"/{B}/after{i}": random.randbytes(3000) for i in range(12)}
    each(lambda path: served(store, "PUT", path, written[path]), written)
    store.bodies |= written
    each(read, store.bodies)
    assert served(store, "GET", f"/{B}").count(b"<Key>") == len(store.bodies)


@pytest.mark.parametrize("phase, victim", [pytest.param(p, v, marks=() if (p, v) == SHORT else pytest.mark.long)
                                           for p in PHASES for v in range(4)])
def test_host_killed(phase, victim):
    with stored() as (c, store):
        store.fill("before", 40, SIZES)
        grow(c)
        eventually("the rebalance is planned", lambda: moves(c)["slots_left"] or moves(c)["wave"])
        reach(c, store, phase)
        c.hosts[victim].kill()
        killed = time.monotonic()
        check_service(store)
        print(f"{phase}, n{victim + 1}: all was served {time.monotonic() - killed:.1f} s after the kill")
        start(c, c.hosts[victim])
        apply(c, file_of(c), "--force", "--wait")
        store.check()


def test_uploads_outlast_the_rebalance():
    with stored(server="workers: 1\nbody_timeout: 10m") as (c, store), contextlib.ExitStack() as stack:
        uploads = {c.path(B, f"k{i}"): stack.enter_context(contextlib.closing(c.connection(c.hosts[0], 60)))
                   for i in range(8)}
        body, sent = random.randbytes(LARGE), LARGE // 2
        for path, upload in uploads.items():
            upload.request("PUT", path, body[:sent], {**c.auth(None), "Content-Length": str(LARGE)})
        grow(c, "--wait")
        for path, upload in uploads.items():
            upload.send(body[sent:])
            assert upload.getresponse().status == 200
            store.bodies[path] = body
        c.hosts[1].kill()
        store.check()
