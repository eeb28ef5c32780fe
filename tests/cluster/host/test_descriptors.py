"""test_descriptors.py: a host raises its limit of file descriptors, reports a shortage, and recovers from it."""
import contextlib
import http.client
import os
import re
import resource
import socket

import pytest

from cluster import Cluster
from scratch import scratch
from wire import eventually

HARD = resource.getrlimit(resource.RLIMIT_NOFILE)[1]


def metric(host, name):
    return int(re.search(rf"^{name} (\d+)$", host.request_admin("GET", "/metrics")[1].decode(), re.M).group(1))


@contextlib.contextmanager
def shortage(host):
    """The host keeps the descriptors that it has and gets no new one."""
    before = metric(host, "kofn_file_descriptor_shortages_total")
    resource.prlimit(host.pid, resource.RLIMIT_NOFILE, (3, HARD))
    try:
        yield
    finally:
        resource.prlimit(host.pid, resource.RLIMIT_NOFILE, (HARD, HARD))
    assert metric(host, "kofn_file_descriptor_shortages_total") > before


def logged_once(host, action):
    words = f"cannot {action}: the process is out of file descriptors (limit 3)"
    assert eventually(words, lambda: host.log_text().count(words)) == 1, host.log_text()


@pytest.fixture(scope="module")
def c():
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(256, HARD), HARD))  # The hosts inherit it.
    with scratch() as directory, Cluster(directory, 2, pool="1+1") as c:
        yield c.start()
    resource.setrlimit(resource.RLIMIT_NOFILE, before)


@pytest.fixture
def host(c):
    return c.hosts[0]


def test_limit(c, host):
    assert resource.prlimit(host.pid, resource.RLIMIT_NOFILE) == (HARD, HARD)
    assert metric(host, "kofn_file_descriptors_max") == HARD
    assert metric(host, "kofn_file_descriptor_shortages_total") == 0


def test_listeners(c, host):
    """A client that connects during the shortage is served after it."""
    for port in (host.s3_port, host.admin_port, host.peer_port):
        with shortage(host):
            client = socket.create_connection((host.address, port), timeout=60)
            logged_once(host, f"accept a connection on {host.address}:{port}")
        with client:
            if port != host.peer_port:
                client.sendall(b"GET / HTTP/1.0\r\n\r\n")
                assert client.recv(100).startswith(b"HTTP/1.1 ")


def test_drives(c, host):
    """Requests fail with a status that clients retry, and the drive stays in service."""
    body = os.urandom(1 << 20)
    c.make_bucket("bucket")
    c.put_whole("bucket", "old", body)
    for method, key, action in (("GET", "old", "open a chunk file"), ("PUT", "new", "create a chunk file")):
        with contextlib.closing(http.client.HTTPConnection(host.address, host.s3_port, timeout=60)) as client:
            client.request("HEAD", "/bucket", headers=c.auth())
            client.getresponse().read()
            with shortage(host), shortage(c.hosts[1]):
                client.request(method, f"/bucket/{key}", body if method == "PUT" else None, c.auth())
                answer = client.getresponse()
                assert answer.status == 503, (method, answer.status, answer.read())
                for h in c.hosts:
                    logged_once(h, action)
    c.put_whole("bucket", "new", body)
    assert c.get("bucket", "old").body == c.get("bucket", "new").body == body


def test_peers(c, host):
    """A host that restarts during the shortage is connected in both directions after it."""
    with shortage(host):
        c.hosts[1].kill()
        c.hosts[1].start()
        logged_once(host, "connect to another host")
    c.wait_ready()
