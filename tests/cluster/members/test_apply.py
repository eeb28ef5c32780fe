"""test_apply.py: `kofn cluster apply` moves what the plan says, tells what it waits for, and can be turned round."""
import pytest

from growing import start_waiting
from heal_bed import SIZES, away, metric, says, stored
from plan_bed import add_host, apply, file_of, moves, plan, sized, slots, without
from program import kofn
from wire import eventually


@pytest.fixture(scope="module")
def store():
    with stored() as (_, store):
        store.fill("k", 30, SIZES)
        yield store


def test_turned_round(c, store):
    """a change that cannot begin says why, and the old file takes it back"""
    old = file_of(c)
    kofn(c, "heal", "bandwidth", "0")
    apply(c, old.replace("pools:", '  - {id: n9, address: "127.0.0.1:1", drives: [{path: /d, size: 1TiB}]}\npools:'))
    says(c, "waiting: drive n9/d has not joined", "status")
    says(c, "waiting: moves are paused", "cluster", "status")
    assert metric(c.hosts[0], "kofn_move_slots_left") == moves(c)["slots_left"] > 0
    assert "Nothing moves" in apply(c, old, "--wait")
    kofn(c, "heal", "bandwidth", "auto")


def test_grown(c, store):
    """a new drive is measured before it gets its share"""
    new = add_host(c)
    start_waiting(new)
    half = plan(c, file_of(c))["drives"][0]["size"] // 2
    text = sized(sized(file_of(c), "n1/d1", half), "n2/d1", half)
    said = apply(c, text, "--wait")
    assert "drive n4/d1 is added" in said and "?" not in said and "No data has to move" in said, said
    assert slots(c) == {"n1/d1": 512, "n2/d1": 512, "n3/d1": 1024, "n4/d1": 1024}, slots(c)
    assert "Nothing moves" in kofn(c, "cluster", "plan", "-", text=moves(c)["topology"])
    c.wait_ready([new])
    store.check()


@pytest.mark.long
@pytest.mark.after("test_grown")
def test_interrupted(c, store):
    """all hosts are killed in the middle of a drain, and the old file turns it round"""
    old, before = moves(c)["topology"], slots(c)
    apply(c, without(file_of(c), "n3"))
    eventually("slots leave n3", lambda: slots(c).get("n3/d1", 0) < before["n3/d1"])
    with away(c, *c.hosts):
        pass
    apply(c, old, "--wait")
    assert slots(c) == before, slots(c)
    store.check_without(c.hosts[3])


@pytest.mark.after("test_grown")
def test_dead_host_removed(c, store):
    """a host that does not answer is removed without it, and a pool is added in the same step"""
    c.wait_whole()
    c.hosts[1].kill()
    apply(c, without(file_of(c), "n2").replace("users:", "  - {name: mirror, k: 1, m: 2}\nusers:"), "--wait")
    assert slots(c) == dict.fromkeys(("n1/d1", "n3/d1", "n4/d1"), 2048), slots(c)
    c.wait_whole()
    assert "host n2 was removed, and its history with it" in kofn(c, "trace", "--since=1s")
    assert " or later" in kofn(c, "key", "list", "--user=root"), "n2 may have known of a later use"
    c.hosts[2].kill()
    store.check()
