"""test_clock.py: a host whose wall clock is an hour off serves like any other, and leaves no key behind that is stuck.

Three hosts, 2+1; one of them (then another) is an hour ahead, or behind, from its start on. Everything goes through
that host too. If it stamped its PUTs by its own clock, the other drives would refuse them
(docs/internals/protocol.md 2), the row on its own drive could not be decided, and lists would answer 503 for an hour.
"""

import pytest

from cluster import SWITCHES, Cluster
from workload import nothing_left, wait_for_rest

BUCKET = "clock"
HOUR_MS = 3_600_000


def through_all(c, who):
    keys = []
    for host in c.hosts:
        for body in (b"", b"x" * 1000, b"y" * 300_000):
            key = f"{host.id}-{len(body)}"
            assert (a := c.put(BUCKET, key, b"old" + body, host=host)).status == 200, f"{who}: PUT at {host.id}: {a}"
            other = c.hosts[(host.index + 1) % len(c.hosts)]
            a = c.put(BUCKET, key, body, host=other, headers={"If-Match": a.headers["ETag"]})
            assert a.status == 200, f"{who}: If-Match at {other.id} after a PUT at {host.id}: {a}"
            a = c.put(BUCKET, key, body, host=host, headers={"If-None-Match": "*"})
            assert a.status == 412, f"{who}: If-None-Match at {host.id}: {a}"
            keys.append(key)
    for host in c.hosts:
        assert sorted(c.list_keys(BUCKET, host=host)) == sorted(keys), f"{who}: list at {host.id}"
        for key in keys:
            a = c.get(BUCKET, key, host=host)
            assert a.status == 200 and len(a.body) == int(key.partition("-")[2]), f"{who}: GET {key} at {host.id}: {a}"
    for i, key in enumerate(keys):
        host = c.hosts[(i + 1) % len(c.hosts)]
        assert (a := c.delete(BUCKET, key, host=host)).status == 204, f"{who}: DELETE {key} at {host.id}: {a}"
    for host in c.hosts:
        assert c.list_keys(BUCKET, host=host) == [], f"{who}: list at {host.id}"
    wait_for_rest(c)
    nothing_left(c)


@pytest.mark.parametrize("offset", [HOUR_MS, -HOUR_MS], ids=["ahead", "behind"])
def test_a_wrong_clock(work, offset):
    with Cluster(work, hosts=3, pool="2+1", binary=SWITCHES, settings="trash_delay: 0ms") as c:
        for host in c.hosts:
            host.start({"KOFN_TEST_CLOCK_OFFSET_MS": str(offset)} if host.index == 1 else None)
        c.wait_ready()
        c.wait_same_sight()
        c.make_bucket(BUCKET)
        through_all(c, f"n2 is off by {offset} ms")
        # the clock of n2 is set right, that of n3 goes wrong: while drives hold stamps of both
        for host in c.hosts[1:]:
            host.kill()
        c.hosts[1].start()
        c.hosts[2].start({"KOFN_TEST_CLOCK_OFFSET_MS": str(-offset)})
        c.wait_ready()
        c.wait_same_sight()
        through_all(c, f"n2 right again, n3 {'behind' if offset > 0 else 'ahead'}")
