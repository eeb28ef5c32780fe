"""snapshots.py: starts a host from an older copy of its drives."""
import os
import random
import shutil
import signal

from wire import eventually, expect

BODY = random.randbytes(3_000_000)


class Marks:
    """What the hosts have logged since."""

    def __init__(self, hosts):
        self.at = {h: len(h.log_text()) for h in hosts}

    def lines(self, host):
        return host.log_text()[self.at[host]:].splitlines()

    def wait(self, host, *words):
        def found():
            return next((line for line in self.lines(host) if all(w in line for w in words)), None)
        try:
            return eventually(f"a line of {host.id} with {words}", found, 60)
        except AssertionError as e:
            raise AssertionError(f"{e}\n" + "\n".join(self.lines(host)[-20:])) from None


def whole_again(c, n3):
    if n3.alive():
        n3.kill(signal.SIGTERM)
    n3.start()
    c.wait_ready()
    for h in c.hosts:
        c.wait_sight(h, c.hosts)
    assert expect(c.get("bucket", "key", host=2), 200).body == BODY


def aside(c, n3, name):
    os.rename(n3.dir / "d1", n3.dir / f"{name}-d1")
    os.rename(n3.dir / "state", n3.dir / f"{name}-state")


def back(c, n3, name):
    for part in ("d1", "state"):
        shutil.rmtree(n3.dir / part, ignore_errors=True)
        os.rename(n3.dir / f"{name}-{part}", n3.dir / part)


def start_from_snapshot(c, host):
    """All of a stopped host, with its state directory, is put back to an earlier day: only its peers can know."""
    for part in ("d1", "state"):
        shutil.copytree(host.dir / part, host.dir / f"old-{part}")
    for _ in range(2):
        whole_again(c, host)
        c.put_whole("bucket", "later", BODY)
        host.kill(signal.SIGTERM)
    aside(c, host, "now")
    back(c, host, "old")
    marks = Marks(c.hosts)
    host.start()
    return marks
