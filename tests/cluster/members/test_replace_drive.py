"""A new disk in a dead one's place: the order before and after the swap, the old disk's return, and bad orders."""
import shutil
import signal

import pytest

from program import kofn
from replacing import drive, fill, reads, start, swap, waits_for
from wire import eventually, running


@pytest.fixture(scope="module")
def c():
    with running(drives_per_host=2) as c:
        fill(c)
        yield c


def test_bad_orders(c):
    n1 = c.hosts[0]
    for args, status, words in [
        ("drive replace n9/d1", 2, "no drive of that name"),
        ("host replace n9", 2, "no host of that name"),
        ("host replace n2", 2, "has drives in service"),
        ("host replace n2 --address n2:99999", 2, "NAME:PORT"),
        ("drive replace n2/d1 --address n2:1", 2, "no option"),
        ("drive replace n2/d1 --cancel --wait", 2, "takes no --wait"),
    ]:
        assert words in kofn(n1, *args.split(), ends=status), args
    for query in ("action=replace", "drive=n2/d1", "drive=n2/d1&host=n2&action=replace"):
        assert n1.request_admin("POST", f"/admin/v1/replace?{query}")[0] == 400, query
    assert not waits_for(n1, "n2/d1")


def test_told_afterwards(c):
    """A good disk outlasts an order, and a cancelled order takes no directory."""
    n1, _, n3 = c.hosts
    kofn(n3, "drive", "replace", "n3/d1")
    eventually("n1 hears why", lambda: "not empty" in waits_for(n1, "n3/d1"))
    assert drive(n3, "n3/d1")["up"]
    kofn(n3, "drive", "replace", "n3/d1", "--cancel")
    n3.kill()
    swap(n3.drives[0])
    start(n3)
    eventually("its good drive serves", lambda: drive(n1, "n3/d2")["up"])
    reads(c, n3)
    assert "`kofn drive replace n3/d1`" in drive(n3, "n3/d1")["trouble"]
    assert not list(n3.drives[0].iterdir())
    assert "every object has all its chunks" in kofn(n1, "drive", "replace", "n3/d1", "--wait")


def test_told_beforehand(c):
    """The drive's host is down, and the host that has taken the order is killed."""
    n1, n2, n3 = c.hosts
    n3.kill()
    kofn(n1, "drive", "replace", "n3/d2")
    n1.kill()
    swap(n3.drives[1])
    c.wait_ready([n1.start(), n3.start()])
    c.wait_whole(n3)
    n2.kill()
    reads(c, n3)
    start(n2)


@pytest.mark.after("test_told_afterwards")
def test_old_disk_returns(c):
    n1, _, n3 = c.hosts
    path = n3.drives[0]
    n3.kill(signal.SIGTERM)
    shutil.rmtree(path)
    path.with_suffix(".old").rename(path)
    for _ in ("its host remembers", "only the other hosts do"):
        start(n3)
        eventually("its good drive serves", lambda: drive(n1, "n3/d2")["up"])
        assert "was replaced" in drive(n3, "n3/d1")["trouble"]
        assert "was replaced" in kofn(n3, "drive", "check", "n3/d1", "--trust", ends=1)
        assert not drive(n1, "n3/d1")["up"] and not drive(n3, "n3/d1")["up"]
        n3.kill(signal.SIGTERM)
        shutil.rmtree(n3.dir / "state")


def test_no_redundancy():
    with running("1 host", drives_per_host=1, pool="1+0") as c:
        assert "cannot rebuild" in kofn(c.hosts[0], "drive", "replace", "n1/d1", ends=2)
