"""test_notify_order.py: events survive outages and killed hosts, and keep the order of each key on three hosts."""
import concurrent.futures
import contextlib
import http.client
import itertools
import signal
import threading
import time

import pytest

from cluster import SWITCHES
from webhooks import Receiver, add_webhooks, configured, metric, notifying
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

DAY_MS = 86_400_000


def start(c, *offsets_ms):
    for host, offset in zip(c.hosts, offsets_ms, strict=True):
        host.start({"KOFN_TEST_CLOCK_OFFSET_MS": str(offset)})
    c.wait_ready()
    c.wait_same_sight()


def expect_in_order(r, bucket, key, answers):
    """The events of these acknowledged requests come, in their order and with rising sequencers."""
    ids = [a.headers["x-amz-request-id"] for a in answers]
    eventually(f"the events of {key}", lambda: {e.request_id for e in r.of(bucket)} >= set(ids), 120)
    events = [e for e in r.of(bucket) if e.key == key and e.request_id in ids]
    assert [e.request_id for e in events] == ids, (ids, events)
    assert all(a.object["sequencer"] < b.object["sequencer"] for a, b in itertools.pairwise(events)), events


@pytest.fixture(scope="module")
def r():
    return Receiver()


@pytest.fixture(scope="module")
def c(r):
    with configured("3 hosts", f'name: hook, url: "{r.url}", pause_max: 1s', binary=SWITCHES) as c:
        yield c


def test_outage(c, r):
    """More events than a sender holds in memory outlast a day without the receiver, and kill -9 of all hosts"""
    start(c, -DAY_MS, -DAY_MS, -DAY_MS)
    notifying(c, "down")
    answers = []
    for i in range(3):
        answers.append(expect(c.put("down", "0", b"x", host=i), 200))
        objects = "".join(f"<Object><Key>{n}</Key></Object>" for n in range(400))
        answers.append(expect(c.request("POST", "/down?delete", f"<Delete>{objects}</Delete>", host=i), 200))
    c.stop(signal.SIGKILL)
    start(c, 0, 0, 0)
    eventually("a host tries", lambda: any(metric(h, "oldest_seconds") >= DAY_MS // 1000 for h in c.hosts))
    assert len(r.listen().wait("down", 1203)) == 1203
    expect_in_order(r, "down", "0", answers)


@pytest.mark.after("test_outage")
def test_races(c, r):
    """Writes that race through three hosts get sequencers of which the highest is what the key holds"""
    notifying(c, "race")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda i: expect(c.put("race", "k", bytes(i), host=i % 3), 200), range(30)))
    newest = max(r.wait("race", 30), key=lambda e: e.object["sequencer"])
    assert newest.object["size"] == len(c.get("race", "k").body)


@pytest.mark.after("test_outage")
def test_kills(c, r):
    """Each host is killed under load, and no acknowledged write loses its event or its place"""
    notifying(c, "kills")
    over = threading.Event()
    answers = {key: [] for key in "abcd"}

    def write(key):
        for host in itertools.cycle(c.hosts):
            if over.wait(0.02):
                return
            with contextlib.suppress(OSError, http.client.HTTPException):
                if (a := c.put("kills", key, b"x", host=host)).status == 200:
                    answers[key].append(a)

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        writers = pool.map(write, answers)
        try:
            for host in c.hosts:
                r.wait("kills", len(r.of("kills")) + 10)
                host.kill()
                time.sleep(0.3)
                c.wait_ready([host.start()])
        finally:
            over.set()
        list(writers)
    for key, acknowledged in answers.items():
        assert acknowledged
        expect_in_order(r, "kills", key, acknowledged)


@pytest.mark.after("test_kills")
def test_takeover(c, r):
    """Another host delivers when the sender dies with an event that it has just acknowledged"""
    c.wait_same_sight()
    sender = eventually("a sender", lambda: [h for h in c.hosts if metric(h, "sending")])[0]
    answer = expect(c.put("kills", "last", b"x", host=sender), 200)
    sender.kill()
    expect_in_order(r, "kills", "last", [answer])
    c.wait_ready([sender.start()])


@pytest.mark.after("test_kills")
def test_handover(c, r):
    """A sender that cannot reach the receiver makes way for a host that can"""
    sender = eventually("a sender", lambda: [h for h in c.hosts if metric(h, "sending")])[0]
    sender.kill(signal.SIGTERM)
    sender.start({"KOFN_WEBHOOKS_0_URL": Receiver().url, "KOFN_WEBHOOKS_0_PAUSE_MAX": "100ms"})
    c.wait_ready()
    expect_in_order(r, "kills", "cut off", [expect(c.put("kills", "cut off", b"x", host=sender), 200)])


@pytest.mark.after("test_outage")
def test_clocks(c, r):
    """The order holds with clocks 40 s apart, also for deletions of versions, which write no newer row"""
    c.stop()
    for host in c.hosts:  # Without a delay, nothing but the protocol keeps the order.
        c.write_config(host)
        add_webhooks(host, f'name: hook, url: "{r.url}", delay: 0s')
    start(c, 20_000, -20_000, 0)
    notifying(c, "skew", versioned=True)
    for key, hosts in enumerate(itertools.permutations(c.hosts)):
        put = expect(c.put("skew", str(key), b"x", host=hosts[0]), 200)
        kill = c.request("DELETE", f"/skew/{key}?versionId={put.headers['x-amz-version-id']}", host=hosts[1])
        again = c.put("skew", str(key), b"y", host=hosts[2])
        expect_in_order(r, "skew", str(key), [put, expect(kill, 204), expect(again, 200)])
