"""test_addresses.py: hosts with IPv6 addresses, and webhooks and remotes whose names have several addresses.

It runs in a network and with an /etc/hosts of its own.
"""
import contextlib
import re
import shutil
import socket
import subprocess
import threading

import pytest

import sites
from cluster import Cluster
from odd_store import Bucket, odd_store
from program import kofn
from webhooks import Receiver, configured, metric, notifying, rule
from wire import eventually, expect

pytestmark = [pytest.mark.unshare("--net", "--mount"),
              pytest.mark.skipif(not shutil.which("ip"), reason="there is no `ip`")]
NAMES = """127.0.0.1 localhost
fd00::2 six.test
192.0.2.3 four.test
::1 hook.test
127.0.0.1 hook.test
"""


def set_up_network(work):
    (work / "hosts").write_text(NAMES)
    for command in (["mount", "--bind", work / "hosts", "/etc/hosts"], ["ip", "link", "set", "lo", "up"],
                    *(["ip", "addr", "add", ip, "dev", "lo"] for ip in ("fd00::1", "fd00::2", "192.0.2.3"))):
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            pytest.skip(done.stderr)


def test_ipv6(work):
    """A cluster forms of an IPv6 address, a name with IPv6 alone and a name with IPv4 alone"""
    set_up_network(work)
    with Cluster(work / "ipv6") as c:
        for host in c.hosts:
            text = re.sub(r"  peer_listen: .*\n", "", host.config.read_text())
            for other, name in zip(c.hosts, ("[fd00::1]", "six.test", "four.test"), strict=True):
                text = text.replace(f"127.0.0.1:{other.peer_port}", f"{name}:{other.peer_port}")
            host.config.write_text(text)
        c.start().make_bucket("box")
        expect(c.put("box", "k", b"over both families", host=0), 200)
        assert c.get("box", "k", host=2).body == b"over both families"


def test_second_address(work):
    """A webhook's second address gets the events if the first drops connections, or takes them and hangs"""
    set_up_network(work)
    assert socket.getaddrinfo("hook.test", 80)[0][0] == socket.AF_INET6
    receivers = {"off": Receiver().listen(), "hung": Receiver().listen()}
    with contextlib.ExitStack() as stack:
        for name, backlog in (("off", 0), ("hung", 64)):
            first = ("::1", receivers[name].port)
            stack.enter_context(socket.create_server(first, family=socket.AF_INET6, backlog=backlog))
            stack.enter_context(socket.create_connection(first))  # With a full queue, the kernel drops each SYN.
        c = stack.enter_context(configured(
            "1 host", f'name: off, url: "http://hook.test:{receivers["off"].port}", timeout: 30s',
            f'name: hung, url: "http://hook.test:{receivers["hung"].port}", timeout: 1s'))
        notifying(c.start(), "box", rule("off"), rule("hung"))
        expect(c.put("box", "k", b""), 200)
        for receiver in receivers.values():
            receiver.wait("box", 1)
        assert metric(c.hosts[0], "failures_total", "off") == 0


def test_second_address_of_a_remote(work):
    """The first address takes connections, and closes them without an answer"""
    def drop_all():
        with contextlib.suppress(OSError):
            while True:
                first.accept()[0].close()

    set_up_network(work)
    with (odd_store() as far, Cluster(work / "site", hosts=1, drives_per_host=3) as c,
          socket.create_server(("::1", far.server_port), family=socket.AF_INET6) as first):
        threading.Thread(target=drop_all, daemon=True).start()
        far.buckets["box"] = Bucket()
        sites.add_remotes(c, {"name": "far", "url": f"http://hook.test:{far.server_port}", "access_key": "odd",
                              "secret_key": "12345678"})
        c.start().make_bucket("box")
        kofn(c, "replicate", "add", "box", "far")
        expect(c.put("box", "k", b"x"), 200)
        eventually("the copy", lambda: far.buckets["box"].of("k"))
