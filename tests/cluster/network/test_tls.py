"""HTTPS on the S3 port: bodies, pipelines, ends, sessions, ALPN, policy keys, limits and the second port."""
import json
import os
import signal
import socket
import ssl
import subprocess
import time

from cluster import free_ports
from tls_bed import VERSIONS, TlsWire, client, client_hello, metric
from wire import Wire, auth_line, eventually, expect, head, running

BIG = os.urandom(12 << 20)  # more than the sockets hold


def call(c, w, method, path, *lines, body=b""):
    w.send(head(method, path, auth_line(c), f"Content-Length: {len(body)}", *lines) + body)
    return w.answer(method)


def bodies(c, port, context):
    with TlsWire(port, context) as w:
        for size in (0, 1, 16383, 16384, 16385, 65536, (1 << 20) + 1, len(BIG)):
            expect(call(c, w, "PUT", f"/tls/{size}", body=BIG[:size]), 200)
            assert call(c, w, "GET", f"/tls/{size}").body == BIG[:size], size
        w.send(head("PUT", "/tls/small", auth_line(c), "Expect: 100-continue", "Transfer-Encoding: chunked"))
        expect(w.answer(), 100)
        for byte in b"5\r\nhello\r\n0\r\n\r\n":
            w.send(bytes([byte]))
        expect(w.answer(), 200)


def pipeline_behind_a_full_socket(c, port, context):
    """The last requests wait inside OpenSSL, where no event of the socket announces them."""
    with TlsWire(port, context) as w:
        w.send(head("GET", f"/tls/{len(BIG)}", auth_line(c)) + head("GET", "/tls/small", auth_line(c)) * 200)
        time.sleep(0.2)
        assert w.answer().body == BIG
        assert all(w.answer().body == b"hello" for _ in range(200))


def ends(c, port, context):
    with TlsWire(port, context) as w:
        expect(call(c, w, "GET", "/tls/small", "Connection: close"), 200)
        assert w.sock.recv(1) == b""
    with TlsWire(port, context) as w:
        w.send(head("GET", f"/tls/{len(BIG)}", auth_line(c)))
        socket.socket.shutdown(w.sock, socket.SHUT_WR)
        assert w.answer().body == BIG
    with TlsWire(port, context) as w:
        w.send(head("GET", f"/tls/{len(BIG)}", auth_line(c)))
        w.more()
        w.reset()
    for last in (b"", b"\x17\x03\x03\x00\x40" + bytes(64)):  # no end, and a record that does not decrypt
        with TlsWire(port, context) as w:
            w.send(head("PUT", "/tls/cut", auth_line(c), "Content-Length: 10") + b"12345")
            os.write(w.sock.fileno(), last)
    eventually("all are closed", lambda: metric(c.hosts[0], "kofn_http_connections_open") == 0)
    expect(c.get("tls", "cut"), 404)


def sessions(c, port, context):
    session, counter = None, 'kofn_tls_handshakes_total{result="resumed"'
    before = metric(c.hosts[0], counter)
    for _ in range(9):  # The connections land on any loop.
        with TlsWire(port, context, session=session) as w:
            expect(call(c, w, "GET", "/tls/small"), 200)
            assert w.sock.session_reused == (session is not None)
            session = w.sock.session
    assert metric(c.hosts[0], counter) == before + 8


def alpn(port):
    context = client()
    for offer, chosen in ((["h2", "http/1.1"], "http/1.1"), (["http/1.0"], "http/1.0"), (["h2"], "refused")):
        context.set_alpn_protocols(offer)
        try:
            with TlsWire(port, context) as w:
                assert w.sock.selected_alpn_protocol() == chosen
        except ssl.SSLError:
            assert chosen == "refused"


def key_update(c, port):
    """Python cannot send a KeyUpdate. The line K makes s_client send one, and ask for the server's."""
    out = c.dir / "s_client"
    command = ["openssl", "s_client", "-tls1_3", "-msg", "-connect", f"127.0.0.1:{port}"]
    with out.open("wb") as log, subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=log,
                                                 stderr=log) as process:
        process.stdin.write(b"K\n")
        eventually("s_client has read the line", lambda: b"KEYUPDATE" in out.read_bytes())
        process.stdin.write(head("GET", "/tls/small", auth_line(c), "Connection: close"))
        process.wait(120)
    said = out.read_bytes()
    assert said.count(b", KeyUpdate") == 2 and b"HTTP/1.1 200" in said, said


def test_one_port():
    patient = "header_timeout: 1h\nidle_timeout: 1h\nbody_timeout: 1h\nshutdown_grace: 10m"  # No timer ends a wait.
    with running("1 host", tls=True, server=f"workers: 2\n{patient}") as c:
        host, port = c.hosts[0], c.hosts[0].s3_port
        c.make_bucket("tls")
        for version in VERSIONS:
            for check in (bodies, pipeline_behind_a_full_socket, ends, sessions):
                check(c, port, client(c.ca_file, version=version))
        no_tickets = client(version=VERSIONS[0])
        no_tickets.options |= ssl.OP_NO_TICKET
        sessions(c, port, no_tickets)
        alpn(port)
        key_update(c, port)
        with Wire(port) as w:
            assert b"speaks HTTPS" in expect(call(c, w, "PUT", "/tls/plain", body=BIG), 400).body
            assert w.is_closed()
        expect(c.get("tls", "plain"), 404)
        in_kernel = metric(host, "kofn_tls_kernel_connections_total")
        print("connections under kernel TLS:", in_kernel)
        with TlsWire(port, client(version=ssl.TLSVersion.TLSv1_3)) as w:
            expect(call(c, w, "GET", "/tls"), 200)
        assert metric(host, "kofn_tls_kernel_connections_total") == in_kernel, "a KeyUpdate would fail in the kernel"
        with TlsWire(port, c.trust()) as w, Wire(port) as unfinished:
            unfinished.send(client_hello())
            w.send(head("GET", f"/tls/{len(BIG)}", auth_line(c)))
            w.more()
            host.process.send_signal(signal.SIGTERM)
            assert w.answer().body == BIG
            assert host.process.wait(120) == 0


def test_two_ports_and_policies():
    port, = free_ports(1)
    with running("1 host", tls=True, server=f"s3_tls_listen: 127.0.0.1:{port}\ntrusted_proxies: [127.0.0.1]") as c:
        far = b"PROXY TCP4 192.0.2.7 127.0.0.1 4000 443\r\n"  # Basic from afar needs TLS.
        wires = [Wire(c.hosts[0].s3_port), *(TlsWire(port, client(version=v), preface=far) for v in VERSIONS)]
        denied = {"secure": ({"Bool": {"aws:SecureTransport": "false"}}, [403, 200, 200]),
                  "below": ({"NumericLessThan": {"s3:TlsVersion": 1.3}}, [200, 403, 200]),
                  "above": ({"NumericGreaterThan": {"s3:TlsVersion": "1.2"}}, [200, 200, 403]),
                  "far": ({"IpAddress": {"aws:SourceIp": "192.0.2.7"}}, [200, 403, 403])}
        policy = [{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": f"arn:aws:s3:::tls/{key}",
                   "Condition": condition} for key, (condition, _) in denied.items()]
        expect(call(c, wires[0], "PUT", "/tls"), 200)
        expect(call(c, wires[0], "PUT", "/tls?policy", body=json.dumps({"Statement": policy}).encode()), 204)
        for key, (_, statuses) in denied.items():
            assert [call(c, w, "PUT", f"/tls/{key}").status for w in wires] == statuses, key
        with Wire(port) as w:
            expect(call(c, w, "GET", "/"), 400)


def test_limits():
    with running("1 host", tls=True,
                 server="workers: 1\nconnections_max: 3\nheader_timeout: 15s\nidle_timeout: 1h") as c:
        port = c.hosts[0].s3_port
        held = [TlsWire(port, client()) for _ in range(3)]
        for connect in (lambda: TlsWire(port, client()), lambda: Wire(port)):
            with connect() as w:
                expect(call(c, w, "GET", "/"), 503, "SlowDown")
        with Wire(port) as silent, Wire(port) as slow:
            slow.send(client_hello()[:-1])
            assert silent.is_closed() and slow.is_closed()
        expect(call(c, held[0], "GET", "/"), 200)
        eventually("one failure", lambda: metric(c.hosts[0], 'kofn_tls_handshakes_total{result="failed"') == 1)
