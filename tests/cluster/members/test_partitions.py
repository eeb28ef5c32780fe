"""test_partitions.py: a cluster keeps the number of partitions of its first start, and everything works with 8,192."""
import shutil
import signal

import pytest

from cluster import Cluster, free_ports
from growing import start_waiting
from heal_bed import SIZES, B, Store, away, chunks_of, start, stored, whole
from move_bed import move
from plan_bed import add_host, apply, file_of, moves, slots
from program import kofn
from quota_bed import holds, limit, refused
from rescue_bed import Rescue
from scratch import scratch

pytestmark = pytest.mark.slow

FIELD = "KOFN_CLUSTER_PARTITIONS"


@pytest.fixture(scope="module")
def store():
    with scratch() as top, Cluster(top, server="workers: 1", settings="inline_max: 0\nappend_max: 0") as c:
        start(c, *c.hosts, env={FIELD: "8192"})
        whole(c)
        c.make_bucket(B)
        yield Store(c)


def test_healed(c, store):
    """a host that starts again without the number knows it, and is healed"""
    with away(c, c.hosts[2]):
        store.fill("k", 40, SIZES[:4])
        for key in "abc":
            store.complete(*store.begin(key, (200_000,)))
    assert max(c.hosts[0].admin_json(f"/admin/v1/where?bucket={B}&key=k{i}")["partition"] for i in range(40)) >= 4096
    store.check_without(c.hosts[1])


def test_contradicted(c, store):
    """a plan and a start refuse another number, also if only the drives remember theirs"""
    words, host = "has had 8192 since its first start", c.hosts[2]
    for value, why in (("1024", words), ("5000", "not a power of two"), ("512", "from 1024 to 16384")):
        assert why in kofn(c, "cluster", "plan", "-", text=file_of(c), env={FIELD: value}, ends=2)
    host.kill(signal.SIGTERM)
    for count in (1, 2):
        assert host.start({FIELD: "1024"}).process.wait(60) == 2 and host.log_text().count(words) == count
        shutil.rmtree(host.dir / "state")
    start(c, host)
    whole(c)


def test_grown(c, store):
    """a new host learns the number, and gets its share"""
    new = add_host(c)
    start_waiting(new)
    assert "WARNING" not in apply(c, file_of(c), "--wait")
    assert list(slots(c).values()) == [8192 * 3 // 4] * 4 and "partitions: 8192" in moves(c)["topology"]
    c.wait_ready([new])
    assert len(c.list_keys(B, host=new)) == len(store.bodies)
    store.check_without(c.hosts[1])


def test_counted(c, store):
    """a quota counts every partition"""
    limit(c, "--objects", str(len(store.bodies)))
    holds(c.hosts[-1], sum(map(len, store.bodies.values())), len(store.bodies))
    refused(c.put(B, "more", b"x"))


def test_moved(c, store):
    """a bucket moves to another pool"""
    apply(c, file_of(c).replace("pools:\n", "pools:\n  - {name: other, k: 1, m: 1}\n"), "--wait")
    move(c, "other")
    store.check_without(c.hosts[1])


@pytest.mark.after("test_healed")
def test_rescued(c, store):
    """a rescue finds the parts of uploads whose lists of parts are gone"""
    names = {path.name.split(".")[0] for key in "abc" for _, path in chunks_of(c, key)}
    c.stop()
    for path in [path for name in names for path in c.dir.glob(f"n*/d1/data/*/{name}.*")]:
        path.unlink()
    Rescue([h.drives[0] for h in c.hosts[1:]]).has({p.split("/")[2]: body for p, body in store.bodies.items()})


def test_outgrown():
    """a plan says when the partitions are too few for its drives"""
    with stored(hosts=1, pool="1+0") as (c, _):
        drives = ", ".join(f"{{path: /d{i}, size: 1TiB}}" for i in range(199))
        text = file_of(c).replace("/d1}", "/d1, size: 1TiB}")
        text = text.replace("name: test", "name: test, allow_unsafe_layout: true")
        host = f'  - {{id: n2, address: "127.0.0.1:{free_ports(1)[0]}", drives: [{drives}]}}\n'
        said = kofn(c, "cluster", "plan", "-", text=text.replace("pools:", host + "pools:"))
        assert "pool default ends 17.2 % above its share" in said, said
        assert "1024 partitions give a drive only 5.1" in said, said
