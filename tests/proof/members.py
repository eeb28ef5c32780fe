"""Clusters grow and shrink under load while hosts are killed: 3 to 6 hosts and back, and one host to four.

Nothing may be lost, and no request may fail twice. Hosts that are added again come with their old disks, with empty
ones, or without having stopped. The short form has only the first cluster, and four kills.
"""
import random
import shutil
import signal
import sys
import time

import suite
from cluster import Cluster
from growing import add_hosts, all_see, apply, drives, load, restart, start_waiting
from program import kofn
from replacing import OUTAGE, fill, reads
from wire import eventually, expect

MOVES_TIMEOUT_S = 600


def kill_while_moving(c, rng, kills_max):
    """Kills one host after the other until all slots have moved, and returns how many."""
    kills, end = 0, time.monotonic() + MOVES_TIMEOUT_S
    while (moves := c.hosts[0].admin_json("/admin/v1/cluster"))["slots_left"]:
        assert time.monotonic() < end, moves
        if kills == kills_max:
            time.sleep(0.2)
            continue
        host = rng.choice(c.hosts[1:])
        with OUTAGE:  # At 4+2 no write succeeds without a host that has two slots.
            host.kill()
            restart(host)
            eventually("the host is back", lambda: all(drives(c.hosts[0]).values()))
        kills += 1
        time.sleep(rng.uniform(3, 6))
    return kills


def change(c, hosts, rng, kills_max):
    apply(c, hosts=hosts)
    kills = kill_while_moving(c, rng, kills_max)
    all_see(hosts)
    return kills


def verify(c, objects, without):
    c.wait_whole()
    assert c.list_keys("bucket") == sorted(objects)
    for host in without:
        host.kill()
    reads(c, c.hosts[0], objects)


def wipe(host):
    host.kill(signal.SIGTERM)
    for directory in (*host.drives, host.dir / "state"):
        shutil.rmtree(directory)
        directory.mkdir()


def there_and_back(directory, rng, kills_max):
    with Cluster(directory, hosts=3, drives_per_host=2, pool="4+2") as c:
        fill(c.start())
        with load(c) as objects:
            for key in map(str, range(200)):
                objects[key] = rng.randbytes(rng.choice([100, 600_000]))
                expect(c.put("bucket", key, objects[key]), 200)
            add_hosts(c, 3)
            kills = change(c, c.hosts, rng, kills_max) + change(c, c.hosts[:3], rng, kills_max)
        verify(c, objects, c.hosts[2:])
    return kills


def from_one_host(directory):
    with Cluster(directory, hosts=1, drives_per_host=3, pool="2+1") as c:
        fill(c.start())
        c.drives_per_host = 1
        with load(c) as objects:
            n2, n3, n4 = add_hosts(c, 3)
            apply(c, "--wait")
            all_see(c.hosts)
            apply(c, "--wait", hosts=c.hosts[:1])
            eventually("n2 closes its drive", lambda: "may be taken out" in n2.log_text())
            restart(n3)
            wipe(n4)
            start_waiting(n4)
            apply(c, "--wait")
            all_see(c.hosts)
            c.wait_whole()
            wipe(n3)
            start_waiting(n3)
            eventually("a member is not added twice", lambda: "`kofn host replace n3`" in n3.log_text())
            kofn(c.hosts[0], "host", "replace", "n3", "--wait")
        verify(c, objects, [])
        c.hosts[0].kill()
        reads(c, n4, objects)


def run(arguments, directory):
    if not arguments.short:
        from_one_host(directory / "one")
    kills = there_and_back(directory / "three", random.Random(arguments.seed), 2 if arguments.short else None)
    return f"3 to 6 hosts and back with {kills} kills", "nothing lost or refused twice"


if __name__ == "__main__":
    sys.exit(suite.main("members", __doc__, run))
