"""The operator's limit, and background work that does not advance."""

import signal

from cluster import SWITCHES
from heal_bed import FILE, FILES_ONLY, B, away, chunks_of, flip, metric, says, start, status, stored
from program import kofn
from rebalancing import grow, wait_for
from wire import eventually, expect

RULE = ("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration>"
        "</Rule></LifecycleConfiguration>")


def test_limit_outlasts_a_restart():
    """The limit survives a kill, but not a change of the configuration."""
    with stored("1 host") as (c, _):
        def restarts_with(bandwidth, **env):
            c.hosts[0].kill(signal.SIGKILL)
            start(c, c.hosts[0], env=env)
            eventually(f"the bandwidth {bandwidth}", lambda: status(c.hosts[0])["heal"]["bandwidth"] == bandwidth)

        kofn(c, "heal", "bandwidth", "3MiB")
        restarts_with(3 << 20)
        kofn(c, "heal", "bandwidth", "0")
        restarts_with(0)
        restarts_with(5 << 20, KOFN_REPAIR_BANDWIDTH="5MiB")


def test_a_host_that_missed_the_end_of_a_pause():
    with stored() as (c, store):
        kofn(c, "heal", "bandwidth", "0")
        with away(c, c.hosts[2]):
            kofn(c, "heal", "bandwidth", "auto", ends=None)
            store.put("k", FILE)
        says(c, "host n3 is paused until `kofn heal bandwidth auto`", "status", host=0)
        kofn(c, "heal", "bandwidth", "auto")
        c.wait_whole()


def test_a_forgotten_pause(monkeypatch):
    """Any host shows it although nothing needs a heal, and an overdue scrub makes it a problem."""
    monkeypatch.setenv("KOFN_TEST_QUICK_STALLS", "1")
    with stored(binary=SWITCHES) as (c, _):
        c.hosts[2].kill()
        start(c, c.hosts[2], env={"KOFN_REPAIR_BANDWIDTH": "0", "KOFN_REPAIR_SCRUB_EVERY": "1s"})
        says(c, "note: heal and scrub are paused on host n3 until", "status", host=0)
        says(c, r"(?s)DEGRADED.*the scrub task .*n3/d1:\s+overdue,\s+and\s+paused", "status", host=0)
        assert metric(c.hosts[2], "kofn_task_stalled_seconds", "scrub") >= 3
        kofn(c, "heal", "bandwidth", "auto")
        eventually("the pause ends", lambda: not (s := status(c.hosts[0]))["stalled"] + s["heal"]["paused_hosts"])


def test_scrub_stalls(monkeypatch):
    """A scrub that cannot learn the pools of the buckets is reported, unless it is paused."""
    def stalled(*tasks):
        eventually(f"{tasks} stand still", lambda: tuple(s["task"] for s in status(host)["stalled"]) == tasks)

    monkeypatch.setenv("KOFN_TEST_QUICK_STALLS", "1")
    with stored(binary=SWITCHES, pools=[("default", "2+1", ""), ("other", "2+1", "")]) as (c, _):
        host = c.hosts[0]
        with away(c, *c.hosts[1:]):
            kofn(c, "scrub", "start", ends=None)
            stalled("scrub")
            says(c, r"the scrub task has not advanced for \d+ min \(drive n1/d1", "status")
            assert metric(host, "kofn_task_stalled_seconds", "scrub") >= 3
            kofn(c, "heal", "bandwidth", "0", ends=None)
            stalled()


def test_heal_stalls(monkeypatch):
    """A heal whose source is damaged is reported, until the object is deleted."""
    monkeypatch.setenv("KOFN_TEST_QUICK_STALLS", "1")
    with stored(binary=SWITCHES, settings=FILES_ONLY) as (c, store):
        path = store.put("k", FILE)
        c.wait_whole()
        for _, chunk in chunks_of(c, "k")[:2]:
            flip(chunk)
        kofn(c, "scrub", "start", ends=None)
        eventually("a stall", lambda: [s["task"] for s in status(c.hosts[0])["stalled"]] == ["heal"])
        store.delete(path)
        eventually("the stall ends", lambda: not status(c.hosts[0])["stalled"])


def test_rebalance_stalls(monkeypatch):
    """A rebalance is reported while its new host is down."""
    monkeypatch.setenv("KOFN_TEST_QUICK_STALLS", "1")
    with stored(binary=SWITCHES, repair="bandwidth: 64KiB") as (c, store):
        store.fill("k", 40, (FILE,))
        grow(c)
        assert wait_for(c, lambda m: m["slots_moving"])["slots_moving"]
        c.hosts[3].kill()
        kofn(c, "heal", "bandwidth", "auto", ends=None)
        eventually("a stall", lambda: "rebalance" in [s["task"] for s in status(c.hosts[0])["stalled"]])


def test_lifecycle_stalls(monkeypatch):
    """Rules that cannot delete are reported by every host, until they can."""
    monkeypatch.setenv("KOFN_TEST_QUICK_STALLS", "1")
    with stored(binary=SWITCHES, pools=[("default", "2+1", ", write_quorum: 3")],
                server="workers: 1\nlifecycle_day: 2s") as (c, store):
        store.put("k", 10)
        with away(c, c.hosts[2]):
            expect(c.request("PUT", f"/{B}?lifecycle", RULE, host=0), 200)
            for host in (0, 1):
                says(c, rf"the lifecycle task has not advanced for \d+ min \(bucket {B}: ", "status", host=host)
        eventually("the stall ends", lambda: not status(c.hosts[0])["stalled"])
