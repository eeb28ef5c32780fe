"""Three hosts with two drives each write at 4+2 while one is away, and an apply changes W while a client works."""
import shutil
import signal

import pytest

from growing import all_see, apply, file_of, load, restart
from program import kofn
from quorum_bed import all_have, pools, put_without_a_host, quorum
from replacing import fill, reads, start
from wire import eventually, expect, running

pytestmark = pytest.mark.slow


def raise_without_a_host(c):
    first, _, away = c.hosts
    away.kill()
    c.wait_sight(first, [away], up=False)
    c.pools = pools(5)
    for said in (kofn(first, "cluster", "plan", file_of(c), ends=2), apply(c, status=2)):
        assert "write_quorum: 5 would stop writes, because some objects have only 4 of their 6" in said, said
    expect(c.put("bucket", "still", b"x"), 200)
    apply(c)
    assert quorum(first) == 5
    eventually("the status explains",
               lambda: "to spare, but a read needs 3 of their 5" in kofn(first, "status", "--verbose"))


def test_a_new_pool():
    with running(drives_per_host=2, pools=pools()) as c:
        fill(c)
        said = kofn(c.hosts[0], "status", "--verbose")
        assert "writes of any 1 host" in said and "write_quorum" not in said, said
        put_without_a_host(c, 200)
        assert expect(c.get("bucket", "alone", host=2), 200).body == b"x" * 300_000
        raise_without_a_host(c)


def test_an_older_pool():
    """The membership is the one that an earlier release makes of a file without the line."""
    with running(drives_per_host=2, pools=pools(5)) as c:
        first, second, _ = c.hosts
        fill(c)
        c.pools = pools()
        for host in c.hosts:
            c.write_config(host)
        assert "differs" not in restart(first)
        first.kill(signal.SIGTERM)
        shutil.rmtree(first.dir / "state")
        assert "differs" not in restart(first)
        assert str(second.drives[0]) in first.admin_json("/admin/v1/cluster")["topology"]

        second.kill()
        for directory in (*second.drives, second.dir / "state"):
            shutil.rmtree(directory)
            directory.mkdir()
        kofn(first, "host", "replace", "n2")
        start(second)
        all_see(c.hosts)
        c.wait_whole()

        assert "write_quorum" not in apply(c, "--wait")
        all_have(c, 5)
        said = kofn(first, "status")
        assert "with `write_quorum: 4`" in said and "`kofn cluster apply FILE`" in said, said
        put_without_a_host(c, 503)

        for wrong in (3, 7):
            c.pools = pools(wrong)
            assert f"write_quorum: {wrong} is out of range (4 to 6)" in apply(c, status=2)
        with load(c) as objects:
            for was, wanted in ((5, 6), (6, 4)):
                c.pools = pools(wanted)
                change = f"the write_quorum of pool default changes from {was} to {wanted}"
                assert change in kofn(first, "cluster", "plan", file_of(c)) and quorum(first) == was
                assert change in apply(c, "--wait")
                all_have(c, wanted)
        c.pools = pools()
        assert "write_quorum" not in apply(c, "--wait") + kofn(first, "status")
        put_without_a_host(c, 200)
        all_have(c, 4)
        reads(c, second, objects)
