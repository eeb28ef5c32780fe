"""upgrading.py: stops, upgrades and starts hosts, for the tests beside this file."""
import json
import signal

import release
from program import kofn
from stock import Probe
from wire import eventually, expect

PURGE_AFTER_S = 2


def heal_entries(host):
    return json.loads(kofn("heal", "list", "--json", host.admin[7:], ends=None).stdout)["entries"]


def heal_queue(host):
    """Returns the keys that write_degraded left in the queue."""
    return {e["key"] for e in heal_entries(host) if e.get("bucket") == "degraded"}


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


def write_degraded(c):
    """Writes while the last host is away. Returns the probes of what was written, by key."""
    c.make_bucket("degraded")
    stop(c, c.hosts[-1], signal.SIGTERM)
    probes = {}
    for key, data in (("small", b"s"), ("large", b"l" * 200_000)):
        expect(c.put("degraded", key, data), 200)
        probes[key] = Probe(f"/degraded/{key}", data)
    eventually("the heal queue", lambda: heal_queue(c.hosts[0]) == set(probes))
    start(c, c.hosts[-1])
    return probes


def level(host):
    return host.admin_json("/admin/v1/status")["level"]


def wait_for_todays_level(c):
    eventually("today's level", lambda: all(level(h) == release.TODAY_LEVEL for h in c.hosts if h.alive()))


def install(c, host, binary):
    stop(c, host, signal.SIGTERM)
    c.binary, c.repair = binary, f"purge_after: {PURGE_AFTER_S}s" if binary == release.TODAY else ""
    c.write_config(host)


def restart_keeping_config(c, host, binary):
    if host.alive():
        assert host.kill(signal.SIGTERM) == 0
    config = host.config.read_text()
    c.binary = binary
    c.write_config(host)
    host.config.write_text(config)
    c.wait_ready([host.start()])
