"""test_join.py: a machine joins with one command, and only with a token that is valid."""
import base64
import json
import os
import shutil
import socket
import threading
import time

import pytest

from cluster import Cluster
from managing import field, invite, join, machine, restart, settled
from program import kofn
from scratch import scratch
from wire import eventually, expect

pytestmark = pytest.mark.slow
BODY = os.urandom(300_000)
N9 = "n9=127.0.0.1:1"


def name_of(host):
    return f"{host.id}=127.0.0.1:{host.peer_port}"


@pytest.fixture(scope="module")
def c():
    """The first three hosts take one command each."""
    with scratch() as work, Cluster(work, hosts=0) as c:
        n1, *others = c.hosts = [machine(c, i) for i in range(3)]
        said = kofn("init", "--start", "--json", "--dir", n1.dir, *(f"{name_of(h)}:{h.drives[0]}" for h in c.hosts))
        n1.start()
        eventually("n1 waits for the others", lambda: "waiting for" in n1.log_text())
        assert "is the host n1 already" in join(n1, json.loads(said.stdout)["tokens"][0]["token"], ends=2)
        join(others[0], json.loads(said.stdout)["tokens"][0]["token"])
        join(others[1], invite(n1, name_of(others[1])))  # A host can invite before the first start.
        c.wait_ready()
        c.access_key, c.secret_key = "KOFNROOT", field(others[1], "users.root.secret_key")
        c.wait_same_sight()
        c.make_bucket("photos")
        c.put_whole("photos", "first", BODY)
        yield c


def reads_without(c, reader, absent):
    c.wait_whole()
    absent.kill()
    assert c.get("photos", "first", host=reader).body == BODY
    restart(c, absent)


def wrong_secret(token):
    """Changes the secret, and keeps the token whole."""
    data = bytearray(base64.urlsafe_b64decode(token.removeprefix("kofn-") + "==")[:-4])
    data[0] ^= 1
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return "kofn-" + base64.urlsafe_b64encode(data + (crc ^ 0xFFFFFFFF).to_bytes(4)).decode().rstrip("=")


def test_a_used_expired_or_wrong_token_gets_nothing(c):
    n1, stranger = c.hosts[0], machine(c, 8)
    used, expired = invite(n1, N9), invite(n1, N9, "--expires", "1ms")
    assert "needs a DRIVE" in join(machine(c, 8), used, ends=2)
    assert "has used the token for host n9" in n1.log_text()
    time.sleep(0.01)
    for token in (used, expired, wrong_secret(invite(n1, N9))):
        assert "used up, expired or unknown" in join(stranger, token, ends=1)
    assert "not a whole token" in join(stranger, invite(n1, N9)[:-3], ends=2)
    assert "not an address of this machine" in join(stranger, invite(n1, "n9=192.0.2.9"), ends=2)
    assert not list(stranger.dir.iterdir())


def test_a_machine_without_the_token_is_not_taken_for_the_cluster(c):
    """It answers at the member's address, and claims to know the token."""
    n1, victim = c.hosts[0], machine(c, 8)
    token = invite(n1, N9)
    with socket.create_connection(("127.0.0.1", n1.peer_port)) as real:
        head = real.recv(28, socket.MSG_WAITALL)
        hello = head + real.recv(int.from_bytes(head[12:16]), socket.MSG_WAITALL)
    n1.kill()
    heard = []
    with socket.create_server(("127.0.0.1", n1.peer_port)) as listener:
        def pretend():
            while not heard:
                with listener.accept()[0] as s:
                    s.sendall(hello)
                    if s.recv(60, socket.MSG_WAITALL)[4:5] == b"\x0b":  # The other hosts connect too.
                        s.sendall(b"\x01")
                        heard.append(s.recv(4096))
                        s.sendall(b'\0\0\0\x0f{"version": {}}')
        thread = threading.Thread(target=pretend, daemon=True)
        thread.start()
        join(victim, token, ends=1)
        thread.join()
    assert heard[0][0] == 22 and not list(victim.dir.iterdir())
    restart(c, n1)


def test_a_host_is_added_after_its_plan_is_accepted(c):
    n1, n2 = c.hosts[:2]
    n4, n5 = machine(c, 3), machine(c, 4)
    token = invite(n2, name_of(n4))
    c.hosts += [n4, n5]
    said = join(n4, token, n4.drives[0], typed="no\n", ends=2)
    assert "of its data moves" in said and "n4" not in kofn(n1, "cluster", "show")
    # Another host joins meanwhile, and the repeated command needs no new token.
    assert "n5 has joined" in join(n5, invite(n1, name_of(n5)), n5.drives[0], "--zone", "attic", "--yes")
    assert "n4 has joined" in join(n4, token, n4.drives[0], "--wait", typed="yes\n")
    assert "zone: 'attic'" in kofn(n4, "cluster", "show")
    settled(c)
    reads_without(c, n4, n1)
    assert "differs" not in n1.log_text()
    assert "is the host n4 already" in join(n4, invite(n1, N9), "--force", ends=2)


def test_the_hosts_own_file_cannot_remove_later_hosts(c):
    n1 = c.hosts[0]
    assert "kofn cluster show" in kofn(n1, "cluster", "apply", n1.config, ends=2)
    assert "kofn cluster show" in kofn(n1, "cluster", "apply", "--own", ends=2)
    topology = kofn(n1, "cluster", "show")
    without = topology[:topology.rindex("  - id:")]
    status, said = n1.request_admin("POST", "/admin/v1/cluster/apply?adds_only=true", without)
    assert status == 409 and b"changed meanwhile" in said, said


def test_a_drive_is_added_without_an_edit_of_the_hosts_file(c):
    n1, n2 = c.hosts[:2]
    drive, file = n2.dir / "d2", c.dir / "hosts.yaml"
    drive.mkdir()
    line = f"      - {{path: '{n2.drives[0]}'}}\n"
    file.write_text(kofn(n1, "cluster", "show").replace(line, line + f"      - {drive}\n"))
    kofn(n1, "cluster", "apply", file, "--wait")
    restart(c, n2)
    assert [drive["up"] for drive in n1.admin_json("/admin/v1/status")["hosts"][1]["drives"]] == [True, True]


def test_a_new_machine_replaces_a_dead_one(c):
    n1, old, new = c.hosts[0], c.hosts[2], machine(c, 2)
    token = invite(n1, name_of(new))
    assert "host n3 is online" in join(new, token, new.drives[0], "--yes", ends=2) and not new.config.exists()
    old.kill()
    c.hosts[2] = new
    c.wait_sight(n1, [old], up=False)
    assert "kofn host invite n3" in kofn(n1, "status")
    assert "give as many" in join(new, token, new.drives[0], new.dir / "d2", ends=2)
    assert "n3 has joined" in join(new, token, new.drives[0], "--wait", typed="yes\n")
    settled(c)
    assert "host n3 has lost records before" in kofn(n1, "trace", "--since=1h", "--object=first", ends=1).stderr
    assert "check the spelling" in kofn(n1, "trace", "--since=now", "--access-key=TYPO").stderr
    reads_without(c, new, n1)


def test_a_host_that_has_lost_its_system_disk_keeps_its_drives(c):
    n1, n3 = c.hosts[0], c.hosts[2]
    c.wait_whole()
    n3.kill()
    shutil.rmtree(n3.dir / "state")
    assert "kofn join" in kofn("server", "--config", n3.config, ends=2).stderr
    said = join(n3, invite(n1, name_of(n3)), n3.drives[0])
    assert "n3 has joined" in said and "takes the place" not in said
    settled(c)
    expect(c.get("photos", "first", host=n3), 200)


def test_a_single_host_grows_into_a_cluster(c, work):
    foreign = invite(c.hosts[0], "n1=127.0.0.1:1")
    with Cluster(work, hosts=0) as c:
        n1, *others = c.hosts = [machine(c, i) for i in range(3)]
        kofn("init", "--start", "--dir", n1.dir, name_of(n1), n1.dir / "d{1..3}")
        c.wait_ready([n1.start()])
        c.access_key, c.secret_key = "KOFNROOT", field(n1, "users.root.secret_key")
        c.make_bucket("photos")
        expect(c.put("photos", "first", BODY), 200)
        said = kofn("init", "--start", "--force", "--dir", n1.dir, name_of(n1), n1.drives[0], ends=2)
        assert "empty them" in said.stderr
        assert "a host of another cluster" in join(n1, foreign, "--force", ends=2)
        for host in others:
            join(host, invite(n1, name_of(host)), host.drives[0], "--yes", "--wait")
        reads_without(c, others[0], n1)
        assert "unsafe" not in kofn(others[0], "cluster", "show")
