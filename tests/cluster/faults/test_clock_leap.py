"""test_clock_leap.py: all clocks leap ahead and return. Versions stay in the future, and nothing suffers from that."""
import random
import signal

import pytest

import clock_fault
from cluster import Cluster
from heal_bed import chunks_of
from leaping import BUCKET, Leaping
from uploads import Upload
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60),
              pytest.mark.skipif(not clock_fault.preload_path(), reason="libkofn_clock_fault.so was not built")]
OPTIONS = {"server": "workers: 1", "repair": "purge_after: 3s"}


@pytest.mark.parametrize("days", [365, 7000 * 365], ids=["a year", "beyond the limit"])
def test_new_keys_after_a_leap(work, days):
    """Only half of the drives learn of the leap, and raise their floors."""
    with Cluster(work, hosts=1, drives_per_host=6, pool="2+1", **OPTIONS) as c:
        leap = Leaping(c)
        with leap.ahead(days):
            leap.delete_and_purge("one")
        c.stop(signal.SIGKILL)  # Now only the drives know how high the versions are.
        c.repair = ""  # A short purge_after would fail PUTs on a busy machine.
        c.write_config(c.hosts[0])
        leap.start()
        assert leap.put_new_keys("new") == {200}
        c.wait_whole()


def test_a_key_written_during_a_leap(work):
    with Cluster(work, server="workers: 1") as c:
        leap = Leaping(c)
        c.put_whole(BUCKET, "key", "old")
        with leap.ahead(1):
            leap.power_cut_in_put("key")
        leap.start()
        c.wait_whole()
        assert expect(c.get(BUCKET, "key"), 200).body == b"old"
        leap.check_key("key")


def test_whole_and_purged_after_a_later_crash(work):
    with Cluster(work, **OPTIONS) as c:
        leap = Leaping(c)
        with leap.ahead(1):
            leap.delete_and_purge("one")
        expect(c.delete(BUCKET, "deleted"), 204)
        leap.power_cut_in_put(leap.key_led_by(c.hosts[1]))
        leap.start()
        c.wait_whole()
        leap.wait_purged("deleted")


def test_restarts_during_and_after_a_leap(work):
    """A drive that opens during the leap stores the times of its undecided rows and its trash a year ahead."""
    with Cluster(work, server="workers: 1", settings="trash_delay: 2s") as c:
        leap = Leaping(c)
        with leap.ahead(365):
            c.stop()
            leap.start()
            c.put_whole(BUCKET, "key", random.randbytes(4 << 20))
            chunks = [path for _, path in chunks_of(c, "key", BUCKET)]
            c.put_whole(BUCKET, "key", "old")
            leap.power_cut_in_put("key")
        leap.start()
        c.wait_whole()
        leap.check_key("key")
        eventually("the trash is emptied", lambda: not any(path.exists() for path in chunks))


def test_a_host_without_the_row_hears_of_the_leap(work):
    """Only a PONG can tell n2. Until then its uploads would be listed before the one from the leap."""
    with Cluster(work, pools=[("default", "1+1", ", drives: [n1/d1, n3/d1]")], server="workers: 1") as c:
        leap = Leaping(c)
        with leap.ahead(1):
            first = Upload(c, BUCKET, "key", host=0)
        eventually("a later id from n2", lambda: Upload(c, BUCKET, "key", host=1).id > first.id)
