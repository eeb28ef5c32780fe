"""test_first_start.py: a first start gives each drive its share, without a second step."""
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
    with Cluster(work, hosts=1, drives_per_host=3, pool="1+0") as c:
        text = c.hosts[0].config.read_text()
        c.hosts[0].config.write_text(sized(sized(sized(text, "d1", "1TiB"), "d2", "1TiB"), "d3", "2TiB"))
        c.start().make_bucket("early")
        assert all(c.put("early", f"k{i}", b"x").status == 200 for i in range(20))
        settles(c, {"n1/d1": 256, "n1/d2": 256, "n1/d3": 512})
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
