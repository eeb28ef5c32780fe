"""quorum_bed.py: what the tests of the write quorum share."""
from growing import all_see
from replacing import start
from wire import eventually, expect


def pools(write_quorum=None):
    return [("default", "4+2", f", write_quorum: {write_quorum}" if write_quorum else "")]


def quorum(host):
    return host.admin_json("/admin/v1/status")["pools"][1]["write_quorum"]


def all_have(c, wanted):
    eventually(f"every host has W = {wanted}", lambda: all(quorum(h) == wanted for h in c.hosts))


def put_without_a_host(c, status):
    away = c.hosts[2]
    away.kill()
    c.wait_sight(c.hosts[0], [away], up=False)
    expect(c.put("bucket", "alone", b"x" * 300_000), status)
    start(away)
    all_see(c.hosts)
