"""test_first_start.py: a first start gives each drive its share, without a second step."""
import functools
import shutil
import subprocess

import pytest

from cluster import Cluster
from plan_bed import moves, plan, sized, slots
from program import kofn
from wire import eventually

pytestmark = pytest.mark.slow


def settles(c, wanted):
    eventually("the drives have their shares", lambda: slots(c) == wanted and not moves(c)["slots_left"])
    said = plan(c, kofn(c, "cluster", "show"))
    assert (said["changes"], said["moves"]) == ([], 0), said


def test_one_size(work):
    """The first table is even, and a new machine without any drive computes the same one."""
    with Cluster(work, hosts=4) as c:
        c.start()
        assert slots(c) == {f"{h.id}/d1": 768 for h in c.hosts} and moves(c)["layout"] == 0
        last = c.hosts[3]
        last.kill()
        for directory in (last.drives[0], last.dir / "state"):
            shutil.rmtree(directory)
        last.drives[0].mkdir()
        c.wait_sight(c.hosts[0], [last], up=False)
        kofn(c, "host", "replace", last.id)
        last.start()
        c.wait_sight(c.hosts[0], [last])


def test_sizes_of_the_file(work):
    """The writes meet the rebalance. They need a copy to spare, because a moving slot has no vote."""
    with Cluster(work, hosts=1, drives_per_host=5, pool="1+2") as c:
        text = c.hosts[0].config.read_text()
        c.hosts[0].config.write_text(functools.reduce(lambda t, d: sized(t, d, "2TiB" if d == "d5" else "1TiB"),
                                                      ("d1", "d2", "d3", "d4", "d5"), text))
        c.start().make_bucket("early")
        assert all(c.put("early", f"k{i}", b"x").status == 200 for i in range(20))
        settles(c, {f"n1/d{n}": 512 for n in range(1, 5)} | {"n1/d5": 1024})
        assert all(c.get("early", f"k{i}").body == b"x" for i in range(20))


@pytest.mark.unshare("--mount")
def test_sizes_of_the_disks(work):
    c = Cluster(work, hosts=1, drives_per_host=2, pool="1+0")
    try:
        for drive, size in zip(c.hosts[0].drives, ("256m", "768m"), strict=True):
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "disk", drive], check=True)
        with c:
            settles(c.start(), {"n1/d1": 256, "n1/d2": 768})
    finally:
        subprocess.run(["umount", *c.hosts[0].drives])
