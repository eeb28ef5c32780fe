"""test_undecided.py: rows that gateways of level 2 left undecided are judged by the W that they were written under.

Six hosts keep a 4+2 pool with W = 5. Three more are released gateways that stop after 3, 4 and 5 ACCEPTs. All hosts are
killed and start with today's build, without a sweep. Each key is then read for the first time: under the first W, a
higher one or a lower one, with all drives or without n1. With s rows in sight and a drives away, it must hold the new
value if s + a >= 5, and the old one otherwise. Counting to 6 would undo writes that were acknowledged, and counting to
4 would block keys that have three chunks in sight.
"""
import itertools
import os
import random
import shutil
import tempfile

import release
from cluster import Cluster
from growing import apply
from slow_clock import SlowClock
from upgrading import wait_for_todays_level
from wire import eventually, expect

BUCKET = "undecided"
FIRST_W, QUORUMS, ACCEPTS = 5, (5, 6, 4), (3, 4, 5)
ALL_UP, WITH_ROW, WITHOUT_ROW = "all drives up", "n1 away with the row", "n1 away without the row"
NO_SWEEP = {"KOFN_TEST_NO_SWEEP": "1"}
CLOCK = SlowClock(1000)  # The release has no switch for its sweep, which decides rows after 5 s.
DRIVES = ", drives: [" + ", ".join(f"n{i}/d1" for i in range(1, 7)) + "]"
NAMES = (f"k{i}" for i in itertools.count())


def slots(c, name):
    return c.hosts[1].admin_json(f"/admin/v1/where?bucket={BUCKET}&key={name}")["slots"]


class Key:
    def __init__(self, c, w, accepts, sight, size):
        self.w, self.accepts, self.sight = w, accepts, sight
        self.name = next(name for name in NAMES if
                         any(s["drive"] == "n1/d1" for s in slots(c, name)[:accepts]) == (sight != WITHOUT_ROW))
        self.old, self.new = random.randbytes(size), random.randbytes(size + 1)
        self.holds = None
        c.put_whole(BUCKET, self.name, self.old)

    def is_undecided(self, c):
        rows = [r for s in slots(c, self.name) for r in s.get("rows", ()) if r["size"] == len(self.new)]
        return len(rows) == self.accepts and not any(r["chosen"] for r in rows)

    def read_first(self, c):
        what = f"{self.name}, on {self.accepts} drives, under W = {self.w} with {self.sight}"
        answer = c.get(BUCKET, self.name, host=1)
        assert answer.status == 200, (what, answer)
        self.holds = answer.body
        may_be_chosen = self.accepts + (self.sight == WITHOUT_ROW) >= FIRST_W
        assert self.holds == (self.new if may_be_chosen else self.old), f"{what}, holds the wrong value"


def leave_undecided(c, keys):
    """Ends all hosts as soon as the rows are there."""
    gateways = dict(zip(ACCEPTS, c.hosts[6:], strict=True))
    connections = [c.connection(gateways[key.accepts]) for key in keys]
    for key, connection in zip(keys, connections, strict=True):
        connection.request("PUT", c.path(BUCKET, key.name), key.new, c.auth())
    for key in keys:
        eventually(f"the rows of {key.name}", lambda key=key: key.is_undecided(c))
    for host in c.hosts:
        host.kill()


def start(c, hosts):
    for host in hosts:
        host.start(NO_SWEEP)
    c.wait_ready()
    c.wait_sight(c.hosts[1], c.hosts)


def set_quorum(c, w):
    def quorum(host):
        return next(p for p in host.admin_json("/admin/v1/status")["pools"] if p["name"] == "default")["write_quorum"]

    c.pools = [("default", "4+2", f"{DRIVES}, write_quorum: {w}")]
    apply(c)
    eventually(f"W = {w}", lambda: quorum(c.hosts[1]) == w)
    for host in c.hosts:
        c.write_config(host)


def run(c):
    for host, accepts in zip(c.hosts, (0,) * 6 + ACCEPTS, strict=True):
        host.start({"KOFN_TEST_STOP_AFTER_ACCEPTS": str(accepts)})
    c.wait_ready()
    c.wait_same_sight()
    c.make_bucket(BUCKET)
    c.wait_whole()
    # A row on four drives may roll forward whenever a sixth drive answers late.
    cases = [case for case in itertools.product(QUORUMS, ACCEPTS, (ALL_UP, WITH_ROW, WITHOUT_ROW))
             if case[1:] != (4, ALL_UP)]
    keys = [Key(c, *case, size) for case, size in zip(cases, itertools.cycle((700, 700, 200_000)))]
    with CLOCK:
        leave_undecided(c, keys)

    c.binary = os.environ["KOFN_SWITCHES_BIN"]
    start(c, c.hosts)
    wait_for_todays_level(c)
    for w in QUORUMS:
        if w != FIRST_W:
            set_quorum(c, w)
        mine = [key for key in keys if key.w == w]
        assert all(key.is_undecided(c) for key in mine)
        for key in mine:
            if key.sight == ALL_UP:
                key.read_first(c)
        c.hosts[0].kill()
        for key in mine:
            if key.sight != ALL_UP:
                key.read_first(c)
        start(c, c.hosts[:1])
        print(f"W = {w}: {len(mine)} keys are judged by counting to {FIRST_W}", flush=True)
    assert c.list_keys(BUCKET) == sorted(key.name for key in keys)
    for key in keys:
        may_roll_forward = key.accepts == 4 and key.holds == key.old
        assert expect(c.get(BUCKET, key.name), 200).body in (key.holds, may_roll_forward and key.new), key.name


def main():
    release.build()
    directory = tempfile.mkdtemp(prefix="kofn-test-")
    try:
        with Cluster(directory, hosts=9, pools=[("default", "4+2", DRIVES)], binary=release.SWITCHES,
                     server="workers: 1\npeer_timeout: 30s", env=CLOCK.env) as c:
            run(c)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


if __name__ == "__main__":
    main()
