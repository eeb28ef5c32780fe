"""Addresses, zones, names and the secret change while the cluster serves."""
import re
import shutil
import signal

import pytest

from cluster import free_ports
from growing import all_see, drives, file_of, load, restart
from program import kofn
from replacing import fill, reads
from wire import eventually, expect, running

pytestmark = pytest.mark.slow


def edit(path, old, new):
    assert old in path.read_text(), old
    path.write_text(path.read_text().replace(old, new))


def announced_address(c):
    """Only the host that moves has its new address."""
    n3 = c.hosts[2]
    n3.peer_port = free_ports(1)[0]
    c.write_config(n3)
    restart(n3)
    all_see(c.hosts)


def name_and_zone(c):
    n1, n2, n3 = c.hosts
    renamed = ("id: n3,", "id: a3, formerly: n3, zone: far,")
    wanted = file_of(c)
    edit(wanted, *renamed)
    n2.kill(signal.SIGTERM)
    edit(n2.config, "id: n3,", "id: a3, zone: far,")
    n2.start()
    assert n2.process.wait(60) == 2 and "`kofn cluster apply FILE`" in n2.log_text()
    kofn(n1, "cluster", "apply", wanted, "--force")
    eventually("n3 has its new name", lambda: "a3/d1" in drives(n3) and "a3/d1" in drives(n1))
    n2.start()  # It has missed the change, and its file says nothing of n3.
    n3.id = "a3"
    all_see(c.hosts)
    seen = n2.admin_json("/admin/v1/status")["hosts"][2]
    assert (seen["zone"], seen["address"]) == ("far", f"127.0.0.1:{n3.peer_port}"), seen
    assert 'the file has "host n3 zone n3"' in restart(n3)
    edit(n3.config, *renamed)
    edit(n3.config, "host: n3", "host: a3")
    n3.kill(signal.SIGTERM)
    shutil.rmtree(n3.dir / "state")
    assert "differs" not in restart(n3)
    all_see(c.hosts)
    reads(c, n3)


def secret(c):
    """All hosts see each other after every restart, and a listing goes on through any of them."""
    old, new = (c.dir / "secret").read_text(), "the new secret, which is long enough"
    for fields in (f'secret: "{old}", second_secret: "{new}"', f'secret: "{new}", second_secret: "{old}"',
                   f'secret: "{new}"'):
        for host in c.hosts:
            edit(host.config, host.config.read_text().splitlines()[0],
                 f"cluster: {{name: test, encrypt: on, {fields}}}")
            assert "secret" not in kofn(host, "ready", "stop", ends=None)
            restart(host)
            all_see(c.hosts)
            page = expect(c.request("GET", "/bucket?list-type=2&max-keys=1", host=host), 200).body.decode()
            token = re.findall(r"<NextContinuationToken>(\w+)", page)[0]
            for other in c.hosts:
                expect(c.request("GET", f"/bucket?list-type=2&continuation-token={token}", host=other), 200)
    assert not any("secret differs" in h.log_text() for h in c.hosts)
    edit(c.hosts[2].config, new, old)
    restart(c.hosts[2])
    eventually("the old secret is refused", lambda: "secret differs" in c.hosts[0].log_text())


def test_address_name_zone_and_secret_change():
    with running(hosts=3, pool="2+1") as c:
        fill(c)
        with load(c):
            announced_address(c)
        name_and_zone(c)
        secret(c)
