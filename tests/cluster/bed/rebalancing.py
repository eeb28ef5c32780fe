"""rebalancing.py: grows a 2+1 pool to four hosts, and waits for a phase of the rebalance.

On a busy machine the wait may end late. The simulator's `host_fails_in_move` hits each phase exactly.
"""
import random
import time

from growing import start_waiting
from heal_bed import B, each
from plan_bed import add_host, apply, file_of, moves
from wire import eventually, expect

PHASES = ("system", "metadata", "chunks", "evict")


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
