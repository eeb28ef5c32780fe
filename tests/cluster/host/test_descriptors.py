"""test_descriptors.py: a host raises its limit of file descriptors, serves within a low one, reports a shortage, and
recovers from it."""
import contextlib
import http.client
import os
import random
import re
import resource
import socket
import subprocess

import pytest

from cluster import Cluster, tree
from heal_bed import B, Store
from program import kofn
from scratch import scratch
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]

HARD = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
LOW = 320
IN_SEGMENT, IN_FILE = 100_000, 300_000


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
        c.start()
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
        yield c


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


def test_status_of_another_host(c, host):
    """The status names a host that cannot accept connections, and so cannot be asked itself."""
    with shortage(host), socket.create_connection((host.address, host.admin_port)):
        eventually("the status names the host", lambda: "host n1 is short of file descriptors (limit 3)"
                   in (summary(c.hosts[1])["problem"] or ""))


def summary(host):
    return host.admin_json("/admin/v1/status")["summary"]


def descriptors(host):
    """Returns what each open descriptor refers to."""
    with host.cluster.paused():
        return {int(entry.name): os.readlink(entry) for entry in os.scandir(f"/proc/{host.pid}/fd")}


def open_chunks(host):
    return [path for path in descriptors(host).values() if re.search(r"/data/../.", path)]


def ask(c, client, method, path, body=None):
    client.request(method, path, body, c.auth())
    answer = client.getresponse()
    data = answer.read()
    assert answer.status == 200, (method, path, data)
    return data


@pytest.fixture
def low(work):
    """One host whose three drives take about half of its descriptors."""
    with Cluster(work, 1, 3, prefixes=[["prlimit", f"--nofile={LOW}"]], settings="append_max: 64KiB",
                 server="workers: 2\nheader_timeout: 10m\nidle_timeout: 10m\nbody_timeout: 10m") as c:
        c.start().make_bucket(B)
        yield c, c.hosts[0], Store(c)


def test_caches_follow_the_limit(low):
    _, host, store = low
    assert f"the limit of {LOW} file descriptors allows at most" in host.log_text()
    spare = LOW - len(descriptors(host))
    store.fill("middle", 40, (IN_SEGMENT,))
    for path, body in store.bodies.items():
        assert store.ask("GET", path).body == body
    assert 3 <= len(open_chunks(host)) <= 12  # one for each segment, and more only for reads that overlapped
    store.fill("large", 40, (IN_FILE,))
    store.check()
    assert spare // 8 < len(open_chunks(host)) < spare // 3
    assert metric(host, "kofn_file_descriptor_shortages_total") == 0


@pytest.mark.parametrize("need", ["read", "write", "connection"])
def test_caches_give_way(low, need):
    """The limit falls to what is open, so that only the caches have descriptors to give."""
    c, host, store = low
    store.fill("k", 12, (IN_FILE,))
    body = os.urandom(IN_FILE)
    expect(c.put(B, "unread", body), 200)
    with contextlib.closing(c.connection(host)) as client:
        for path in store.bodies:
            ask(c, client, "GET", path)
        resource.prlimit(host.pid, resource.RLIMIT_NOFILE, (max(descriptors(host)) + 1, LOW))
        if need == "read":
            assert ask(c, client, "GET", f"/{B}/unread") == body
        elif need == "write":
            ask(c, client, "PUT", f"/{B}/new", body)
        assert c.get(B, "unread").body == body


def test_too_many_clients(low):
    """Connected clients are served, the others wait, and the host says so until they are gone."""
    c, host, _ = low
    with contextlib.closing(c.connection(host)) as early, contextlib.closing(c.connection(host)) as late:
        ask(c, early, "HEAD", f"/{B}")
        with contextlib.ExitStack() as crowd:
            for _ in range(200):
                crowd.enter_context(socket.create_connection((host.address, host.s3_port)))
            eventually("the host runs short", lambda: "out of file descriptors" in host.log_text())
            late.request("HEAD", f"/{B}", headers=c.auth())
            for i, size in enumerate([IN_SEGMENT, IN_FILE] * 10):
                body = os.urandom(size)
                ask(c, early, "PUT", f"/{B}/{i}", body)
                assert ask(c, early, "GET", f"/{B}/{i}") == body
            said = kofn(c, "status")
            assert "DEGRADED" in said and f"host n1 is short of file descriptors (limit {LOW})" in said, said
            eventually("the host is not ready", lambda: host.request_admin("GET", "/health/ready")[0] == 503)
        assert late.getresponse().status == 200
    eventually("the host is healthy", lambda: host.ready() and summary(host)["verdict"] == "healthy")


def test_too_many_uploads(low):
    """Uploads that stall leave descriptors for reads and for the admin port, and no files behind."""
    c, host, store = low
    store.put("old", IN_FILE)
    with contextlib.ExitStack() as crowd:
        reader, *writers = (crowd.enter_context(contextlib.closing(c.connection(host))) for _ in range(110))
        for client in (reader, *writers):
            ask(c, client, "HEAD", f"/{B}")
        for i, client in enumerate(writers[:24]):
            with contextlib.suppress(ConnectionError):
                client.request("PUT", f"/{B}/{i}", random.randbytes(2 << 20),
                               {**c.auth(), "Content-Length": str(4 << 20)})
        eventually("an upload is refused", lambda: "cannot create a chunk file" in host.log_text())
        eventually("a reserve is free", lambda: len(descriptors(host)) < LOW - 12)
        assert ask(c, reader, "GET", f"/{B}/old") == store.bodies[f"/{B}/old"]
    eventually("only the old chunks are left", lambda: len(list(host.dir.glob("d*/data/*/*.*.*"))) == 3)


@pytest.mark.parametrize("hosts, drives, workers", [(1, 6, 1), (3, 1, 6)])
def test_lowest_limit(work, hosts, drives, workers):
    """A host refuses a limit that its drives do not fit into, and serves with the one that it asks for."""
    with Cluster(work, hosts, drives, server=f"workers: {workers}", settings="append_max: 64KiB") as c:
        host, before = c.hosts[0], tree(c.dir)
        done = subprocess.run(["prlimit", "--nofile=64", *host.command], capture_output=True, text=True, timeout=60)
        needed = re.search(r"need at least (\d+) file descriptors, but its limit is 64", done.stderr)
        assert done.returncode == 2 and needed and tree(c.dir) == before, done
        host.prefix = ["prlimit", f"--nofile={needed[1]}"]
        c.start().make_bucket(B)
        for i, size in enumerate([IN_SEGMENT, IN_FILE] * 10):
            body = os.urandom(size)
            expect(c.put(B, str(i), body, host=host), 200)
            assert c.get(B, str(i), host=host).body == body


@pytest.mark.parametrize("hosts, drives", [(1, 3), (3, 1)])
def test_limit_that_just_fits(work, hosts, drives):
    """No estimate keeps a host from serving with little more than it has open, and it knows how much is spare."""
    spare = 40
    with Cluster(work, hosts, drives, server="workers: 16", settings="append_max: 64KiB") as c:
        c.start().make_bucket(B)
        host = c.hosts[0]
        sockets = 1 + 16 * (2 * hosts if hosts > 1 else 1)
        files = sum(not path.startswith("socket:") for path in descriptors(host).values())
        host.prefix = ["prlimit", f"--nofile={files + sockets + spare}"]
        host.kill()
        host.start()
        c.wait_ready()
        for i, size in enumerate([IN_SEGMENT, IN_FILE] * 2):
            body = os.urandom(size)
            expect(c.put(B, str(i), body, host=host), 200)
            assert c.get(B, str(i), host=host).body == body
        assert int(re.findall(r"allows at most (\d+) client", host.log_text())[-1]) >= spare // 2
