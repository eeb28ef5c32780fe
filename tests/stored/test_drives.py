"""test_drives.py: the drives that each release has left after a kill open whole in today's program."""
import signal

import pytest

import archives
import history
from cluster import sha256
from program import kofn
from quota_bed import holds
from webhooks import Receiver, add_webhooks
from wire import expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(35)]

BODY = bytes(range(251)) * 1000


def read_undecided(c, host, paths):
    return {path: sha256(expect(c.request("GET", path, host=host), 200).body) for path in paths}


def test_every_release_has_left_drives():
    assert {f"drives-{version}" for version, _ in history.RELEASES.values()} <= set(archives.names("drives"))


@pytest.mark.parametrize("name", archives.names("drives"))
def test_drives_open_whole(name):
    with archives.unpacked(name) as (c, expected):
        n1, n2, n3 = c.hosts
        receiver, written = Receiver().listen(), []

        def check(*hosts):
            for host in hosts:
                archives.check(c, host, expected["answers"])
                assert read_undecided(c, host, decided) == decided
                for path in written:
                    assert expect(c.request("GET", path, host=host), 200).body == BODY

        for host in c.hosts:
            add_webhooks(host, f'name: hook, url: "{receiver.url}"')
        c.start()
        decided = read_undecided(c, n3, expected["undecided"])
        assert all(decided[path] in permitted for path, permitted in expected["undecided"].items()), decided
        check(n3)  # It was killed first, and has missed the last writes.

        events = receiver.wait("events", len(expected["events"]))
        assert [[e.request_id, e.name] for e in events] == expected["events"]

        archives.check(c, n2, expected["finishing"])
        expected["answers"] += [answer for answer in expected["finishing"] if answer["method"] == "GET"]
        c.make_bucket("today")
        written += ["/today/key", "/last/today", "/undecided/today"]
        for path in written:
            expect(c.request("PUT", path, BODY), 200)
        kofn(c, "catalog", "export", "--secrets")  # It parses every stored user, access key, policy and setting.
        c.wait_whole()
        holds(n1, 200_100 + len(BODY), 3, "last")  # 0.1.0 has counted nothing.

        assert not any(c.stop())
        c.start()
        check(n1)
        c.wait_whole()

        n1.kill(signal.SIGKILL)  # Reads now need the chunks that were healed on n3.
        c.wait_sight(n2, [n1], up=False)
        check(n2)
