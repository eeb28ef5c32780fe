"""A new machine at another address takes a host's place while a second host is away. Then the old machine returns."""
import signal

import pytest

from cluster import Host
from program import kofn
from replacing import OBJECTS, drive, fill, start
from wire import eventually, expect, running

pytestmark = pytest.mark.slow


def new_machine(c, old):
    """Only its own configuration has its address."""
    new = Host(c, old.index)
    new.dir = c.dir / "new"
    new.drives, new.config, new.log = [new.dir / "d1"], new.dir / "kofn.yaml", new.dir / "log"
    new.drives[0].mkdir(parents=True)
    c.hosts[old.index] = new
    c.write_config(new)
    c.hosts.append(old)
    return new


def test_a_new_machine_and_the_old_one():
    with running(hosts=6, pool="4+2", server="workers: 3") as c:
        fill(c)
        old, away, *others = c.hosts  # The first host would coordinate a first start.
        old.kill()
        away.kill(signal.SIGTERM)
        new = new_machine(c, old).start()
        eventually("it says what it waits for", lambda: "`kofn host replace n1`" in new.log_text())
        assert not list(new.drives[0].iterdir())
        said = kofn(others[0], "host", "replace", "n1", "--address", f"127.0.0.1:{new.peer_port}")
        assert "kofn host replace" not in said, said
        c.wait_ready([new, *others])
        objects = {**OBJECTS, "key-1": b"newer than the old machine"}
        expect(c.put("bucket", "key-1", objects["key-1"], host=others[0]), 200)

        # The two that know nothing meet first. One witness must be enough to part them.
        for h in (new, *others):
            h.kill(signal.SIGTERM)
        start(old)
        start(away)
        c.wait_sight(away, [old])
        start(others[0])
        c.wait_sight(away, others[:1])
        assert not drive(away, "n1/d1")["up"], "the old disk is heard"
        eventually("the old machine knows", lambda: "was replaced" in drive(old, "n1/d1")["trouble"])

        for h in (new, *others[1:]):
            start(h)
        c.wait_whole(away)
        for h in others[:2]:
            h.kill()
        for key, body in objects.items():
            assert expect(c.get("bucket", key, host=away), 200).body == body, key

        c.stop()
        start(old)
        assert "was replaced" in drive(old, "n1/d1")["trouble"]
