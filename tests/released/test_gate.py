"""test_gate.py: a cluster below today's level serves with the new program only once no old one runs.

The release is an older one, or 0.5.0 held at the level of 0.4.0.
"""
import shutil
import signal

import release
from program import kofn
from wire import eventually, expect, running

HELD = {"KOFN_ROLLBACK_TO": "0.4.0"}
OLD_ENV = HELD if release.VERSION == "0.5.0" else {}
BODY = bytes(range(251)) * 1000


def replace(c, hosts, binary, env=None):
    """Stops all these hosts, and then starts them with an empty log."""
    for host in hosts:
        if host.alive():
            assert host.kill(signal.SIGTERM) == 0
    c.binary = binary
    for host in hosts:
        host.log.unlink()
        host.start(env)


def waits(host, words):
    eventually(f"{host.id} says {words}", lambda: words in host.log_text())
    assert host.alive() and not host.ready("read")


def serves(c, hosts, keys):
    c.wait_ready(hosts, what="read")
    for host in hosts:
        for key in keys:
            assert expect(c.request("GET", f"/gate/{key}", host=host), 200).body == BODY


def old_cluster(c):
    replace(c, c.hosts, release.BINARY, OLD_ENV)
    c.wait_ready()
    c.wait_same_sight()


def an_unfinished_upgrade_keeps_the_way_back(c):
    n1, n2, n3 = c.hosts
    assert "Stop and upgrade all hosts" in kofn("config", "check", n1.config, binary=release.TODAY)
    assert "unset the variable" in kofn("config", "check", n1.config, binary=release.TODAY, env=HELD, ends=2)
    replace(c, [n1], release.TODAY, {"KOFN_STOPPED_HOSTS": "n2, n3"})  # Both still answer, so that does not count.
    waits(n1, "waits for n3 (")
    assert "runs a release before 0.5.0" in n1.log_text()
    serves(c, [n2, n3], ["old"])

    n3.kill()
    replace(c, [n1, n2], release.TODAY, {"KOFN_STOPPED_HOSTS": "n33"})
    waits(n1, "KOFN_STOPPED_HOSTS=n3")
    assert "waits for n2" not in n1.log_text()

    replace(c, [n3], release.TODAY, HELD)
    assert n3.process.wait(30) == 2 and "unset the variable" in n3.log_text()
    assert not n1.ready("read")

    old_cluster(c)
    expect(c.put("gate", "back", BODY), 200)
    serves(c, c.hosts, ["old", "back"])


def a_lost_host_is_declared_stopped(c):
    n1, n2, n3 = c.hosts
    n3.kill()
    n2.kill(signal.SIGTERM)
    replace(c, [n1], release.TODAY, {"KOFN_STOPPED_HOSTS": "n3"})
    waits(n1, "waits for n2 (")
    replace(c, [n2], release.TODAY)  # It follows n1.
    serves(c, [n1, n2], ["old", "back"])
    # While they are pending, a start lets a configured user take the grants of a removed one.
    eventually("the migrations end without n3", lambda: "all migrations are complete" in n1.log_text())

    replace(c, [n3], release.BINARY, OLD_ENV)
    eventually("the old program is refused", lambda: "host n3 runs a release before 0.5.0" in n1.log_text())
    if release.LEVEL < 5:
        assert not n3.ready("read")
    else:  # 0.5.0 takes the level from the hosts that refuse it, and may then serve.
        serves(c, [n3], ["old", "back"])
    replace(c, [n3], release.TODAY)
    c.wait_ready()
    expect(c.put("gate", "new", BODY), 200)
    c.wait_whole()
    serves(c, c.hosts, ["old", "back", "new"])


def the_drives_remember_the_level(c):
    n1, n2, n3 = c.hosts
    assert not any(c.stop())
    for host in n1, n2:
        shutil.rmtree(host.dir / "state")
    replace(c, [n1, n2], release.TODAY, HELD)
    serves(c, [n1, n2], ["old", "back", "new"])
    if release.LEVEL < 5:
        replace(c, [n3], release.BINARY)
        eventually("the old program refuses the drive", lambda: "index cannot be read" in n3.log_text())
        n3.kill()


def main():
    release.build()
    with running(binary=release.BINARY, env=OLD_ENV, cipher_keys=("k1",)) as c:
        for host in c.hosts:
            host.cluster_env = {}
        c.make_bucket("gate")
        expect(c.put("gate", "old", BODY), 200)
        an_unfinished_upgrade_keeps_the_way_back(c)
        a_lost_host_is_declared_stopped(c)
        the_drives_remember_the_level(c)


if __name__ == "__main__":
    main()
