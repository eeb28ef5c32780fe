"""test_ports.py: a port has one server, from the start of its host to the end."""
import contextlib
import http.client
import pathlib
import re
import signal
import socket

import pytest

import strace
from cluster import Cluster, free_ports
from program import kofn
from wire import eventually

ALONE = {"hosts": 1, "pool": "1+0"}


def assert_taken(ports):
    """Tries to listen as MinIO does, with SO_REUSEPORT, and as most other servers do."""
    for port in ports:
        for shares in (1, 0):
            with socket.socket() as rival, pytest.raises(OSError, match="in use"):
                rival.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                rival.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, shares)
                rival.bind(("127.0.0.1", port))
                rival.listen()


def on_ports_of(host, c):
    rival = c.hosts[0]
    rival.s3_port, rival.admin_port = host.s3_port, host.admin_port
    c.write_config(rival)
    return rival


def start_waiting(host, env=None):
    host.start(env)
    eventually("the host waits for the others", lambda: "first start of cluster" in host.log_text())


def test_minio_during_start_and_later(work):
    with Cluster(work, hosts=2, pool="1+1", tls=True, console=True, server="workers: 2") as c:
        host, (tls_port,) = c.hosts[0], free_ports(1)
        ports = [host.s3_port, tls_port, host.admin_port, host.console_port, host.peer_port]
        start_waiting(host, {"KOFN_SERVER_S3_TLS_LISTEN": f"127.0.0.1:{tls_port}"})
        assert_taken(ports)
        with pytest.raises(ConnectionRefusedError):  # A load balancer must not take the host for ready.
            socket.create_connection((host.address, host.s3_port))
        c.hosts[1].start()
        c.wait_ready()
        assert_taken(ports)
        assert host.request_admin("POST", "/admin/v1/reload")[0] == 200
        assert_taken(ports)


def test_second_kofn_during_start(work):
    with Cluster(work / "a") as c, Cluster(work / "b", **ALONE) as other:
        start_waiting(c.hosts[0])
        rival = on_ports_of(c.hosts[0], other).start()
        eventually("the second server decides", lambda: not rival.alive() or "serving S3" in rival.log_text())
        assert rival.process.poll() == 2 and "in use by another process" in rival.log_text()
        assert c.hosts[0].kill(signal.SIGTERM) == 0


def test_a_client_during_the_claim_is_not_reset(work):
    """The claim of a port listens until its shutdown(), which strace delays."""
    def answer():
        with (contextlib.suppress(ConnectionRefusedError),
              contextlib.closing(http.client.HTTPConnection(host.address, host.s3_port, timeout=60)) as client):
            client.request("GET", "/minio/health/live")
            return client.getresponse().status
        return None

    if why := strace.why_not():
        pytest.skip(why)
    with Cluster(work, **ALONE) as c:
        host = c.hosts[0]
        host.prefix = ["strace", "-D", "-e", "trace=shutdown", "-e", "inject=shutdown:delay_enter=500000:when=1"]
        host.start()
        assert eventually("the host serves", answer) == 200
        host.kill()


def test_two_start_together(work):
    with Cluster(work / "a", **ALONE) as a, Cluster(work / "b", **ALONE) as b:
        both = [a.hosts[0], on_ports_of(a.hosts[0], b)]
        for host in both:
            host.start()
        eventually("both decide", lambda: all(not h.alive() or "serving S3" in h.log_text() for h in both))
        assert {h.process.poll() for h in both} == {None, 2}


def watched_files(host):
    """The inodes that each event loop polls."""
    loops = {}
    for path in pathlib.Path(f"/proc/{host.pid}/fdinfo").iterdir():
        with contextlib.suppress(FileNotFoundError):
            loops[path.name] = set(re.findall(r"^tfd:.* ino:(\w+)", path.read_text(), re.M))
    return loops


def test_connections_spread_over_the_loops(work):
    with Cluster(work, server="workers: 4\nidle_timeout: 1h", **ALONE) as c, contextlib.ExitStack() as stack:
        host = c.start().hosts[0]
        eventually("all loops listen", lambda: "serving S3" in host.log_text())
        before = set().union(*watched_files(host).values())
        for _ in range(80):
            client = stack.enter_context(contextlib.closing(http.client.HTTPConnection(host.address, host.s3_port)))
            client.request("GET", "/minio/health/live")
            assert client.getresponse().status == 200
        eventually("each loop has a quarter",
                   lambda: sum(len(files - before) >= 20 for files in watched_files(host).values()) == 4)


@pytest.mark.parametrize("moment", ["start", "stop"])
def test_backlog_spreads_over_the_loops(work, moment):
    """Each loop has a quarter of the limit, so one that kept the backlog would refuse most of it."""
    with (Cluster(work, hosts=2, pool="1+1", server="workers: 4\nconnections_max: 240") as c,
          contextlib.ExitStack() as stack):
        host, silent = c.start().hosts
        eventually("the first start", lambda: "serving S3" in host.log_text())
        host.kill()
        silent.kill(signal.SIGSTOP)  # The host holds its clients while it waits for this one.
        host.start()
        eventually("all loops listen", lambda: host.log_text().count("serving S3") == 2)
        with c.paused():
            clients = [stack.enter_context(socket.create_connection((host.address, host.s3_port), 60))
                       for _ in range(200)]
            for client in clients:
                client.sendall(b"GET /minio/health/live HTTP/1.1\r\nHost: kofn\r\n\r\n")
            if moment == "stop":
                host.process.terminate()
        assert {client.recv(12) for client in clients} == {b"HTTP/1.1 200"}
        if moment == "stop":
            assert host.process.wait(60) == 0


def test_a_wildcard_and_an_exact_address_on_one_port(work):
    with Cluster(work, **ALONE) as c:
        host = c.hosts[0]
        c.env["KOFN_SERVER_S3_LISTEN"] = f"0.0.0.0:{host.admin_port}"
        c.start()
        with contextlib.closing(http.client.HTTPConnection("127.0.0.2", host.admin_port)) as client:
            client.request("GET", "/minio/health/live")
            assert client.getresponse().status == 200
        assert "overlaps another listener" in host.log_text()
        assert "in use by another process" in kofn("server", "--config", host.config, env=c.env, ends=2)
