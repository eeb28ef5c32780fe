"""upgrading.py: stops, upgrades and starts hosts, for the tests beside this file."""
import json
import signal

import release
from program import kofn
from wire import eventually


def heal_entries(host):
    return json.loads(kofn("heal", "list", "--json", host.admin[7:], ends=None).stdout)["entries"]


def stop(c, host, sig):
    status = host.kill(sig)
    assert sig == signal.SIGKILL or status == 0, (host.id, status)
    for other in c.hosts:
        if other is not host:
            c.wait_sight(other, [host], up=False)


def start(c, host):
    host.start()
    c.wait_ready()
    c.wait_same_sight()


def level(host):
    return host.admin_json("/admin/v1/status")["level"]


def wait_for_todays_level(c):
    eventually("today's level", lambda: all(level(h) == release.TODAY_LEVEL for h in c.hosts if h.alive()))


def stop_all(c):
    """Leaves the cluster ready to start with today's program."""
    for host in c.hosts:
        assert not host.alive() or host.kill(signal.SIGTERM) == 0, host.id
    c.binary = release.TODAY


def upgrade_all(c, env=None, keep_config=False):
    """Upgrades with all hosts stopped. `keep_config` is for a test that has added to the configuration files."""
    stop_all(c)
    for host in c.hosts:
        if not keep_config:
            c.write_config(host)
        host.start(env)
    c.wait_ready()
    c.wait_same_sight()
    wait_for_todays_level(c)
