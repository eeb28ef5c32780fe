"""test_trusted_proxies.py: trusted proxies say who asks and how, and the same words from others change nothing.

The test reads the server's view from a bucket policy that allows a request if its User-Agent spells that view.
"""
import json
import os
import socket
import ssl
import subprocess
import time

import pytest

from cluster import free_ports
from forms import multipart
from origins import From, send, tls_tlv, tlv, v1, v2
from routes import routes
from sign import Signed
from wire import auth_line, eventually, expect, head, running

PROXY, STRANGER, CLIENT, CLIENT6 = "127.0.1.1", "127.0.2.1", "192.0.2.7", "2001:db8::7"
FOR, PROTO, FORWARDED = "X-Forwarded-For: ", "X-Forwarded-Proto: ", "Forwarded: "
CLAIMS = ({"x-forwarded-for": CLIENT, "x-forwarded-proto": "https"}, {"forwarded": f"for={CLIENT};proto=https"})
FORM = {"content-type": "multipart/form-data; boundary=XyZ"}
TLS_PORT, = free_ports(1)


def allow(c, *conditions):
    statements = [{"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Condition": condition,
                   "Resource": ["arn:aws:s3:::signed", "arn:aws:s3:::signed/*"]} for condition in conditions]
    expect(c.request("PUT", "/signed?policy", json.dumps({"Version": "2012-10-17", "Statement": statements})), 204)


def allow_true_guesses(c):
    allow(c, *({"Null": {"aws:SourceIp": not ip, "s3:TlsVersion": not version},
                "StringEquals": {"aws:UserAgent": f"{ip}/${{aws:SecureTransport}}/{version}"}}
               for ip in ("${aws:SourceIp}", "") for version in ("${s3:TlsVersion}", "")))


def guess(ip, secure, version=0.0):
    return f"User-Agent: {ip or ''}/{json.dumps(secure)}/{version if secure else ''}"


def get(c, source, *lines, preface=b""):
    with From(source, c.hosts[0].s3_port, preface + head("GET", "/signed/plain", *lines)) as w:
        return w.answer()


@pytest.fixture(scope="module")
def c():
    server = 'trusted_proxies: [127.0.1.0/24, 10.0.0.0/9, "fd00::/8"]\nheader_timeout: 1h\nworkers: 1\n'
    with running("1 host", server=server + f"s3_tls_listen: 127.0.0.1:{TLS_PORT}", tls=True) as c:
        c.tls = False  # The cluster's own client uses the plain port.
        c.make_bucket("signed")
        expect(c.put("signed", "plain", b"x"), 200)
        allow_true_guesses(c)
        yield c


def test_headers(c):
    """Headers of a trusted proxy name the client, whatever the client wrote before them"""
    for ip, secure, *lines in [
            (PROXY, False),
            (PROXY, True, PROTO + "HTTPS"),
            (PROXY, False, FOR, PROTO, FORWARDED),
            (CLIENT, False, FOR + CLIENT),
            (CLIENT, True, FOR + f"{CLIENT}:4711", PROTO + "https"),
            (CLIENT, False, FOR + f"::ffff:{CLIENT}"),
            (CLIENT, False, FOR + f'"x, 10.0.0.1, {CLIENT}', PROTO + "https, http"),
            (CLIENT, True, FOR + "198.51.100.1", FOR + f"{CLIENT},,fd00::1", FOR + "10.1.1.1", PROTO + "https"),
            (CLIENT, True, FOR + f"{CLIENT}, 10.1.1.1", PROTO + "https, http"),
            ("10.1.1.2", False, FOR + "10.1.1.2, 10.127.255.255"),
            ("10.128.0.0", False, FOR + f"{CLIENT}, 10.128.0.0"),
            (CLIENT6, False, FOR + CLIENT6),
            (None, False, FOR + f"{CLIENT}, unix:"),
            (None, False, FOR + "["),
            (CLIENT6, True, FORWARDED + f'For="[{CLIENT6}]:80"; Proto="https";by=_a'),
            (CLIENT, False, FORWARDED + f'for=10.0.0.1;proto=https;x=", for={CLIENT}'),
            (CLIENT, False, FORWARDED + rf'host="a\",for=10.0.0.1;proto=https;\\";for={CLIENT}'),
            (CLIENT, True, FORWARDED + f"for={CLIENT};proto=https", FORWARDED + "for=10.1.1.1;proto=http"),
            (PROXY, False, FORWARDED + f"for={CLIENT};proto=https, by=_a"),
            (None, True, FORWARDED + f"for={CLIENT}, for=_hidden;proto=https"),
            (CLIENT, True, FORWARDED + f"for={CLIENT};proto=https", FOR + CLIENT, PROTO + "https")]:
        lines.append(guess(ip, secure))
        assert (get(c, PROXY, *lines).status, get(c, STRANGER, *lines).status) == (200, 403), lines
    for other in ("for=198.51.100.1", "proto=https"):
        lines = [FOR + CLIENT, PROTO + "http", FORWARDED + other, auth_line(c)]
        assert b"contradict" in expect(get(c, PROXY, *lines), 400).body
        expect(get(c, STRANGER, *lines), 200)
    with From(PROXY, c.hosts[0].s3_port) as w:  # A proxy's connection carries one client after another.
        w.send(head("GET", "/signed/plain", FOR + CLIENT, PROTO + "https", guess(CLIENT, True))
               + head("GET", "/signed/plain", guess(PROXY, False)))
        assert [w.answer().status, w.answer().status] == [200, 200]


def test_basic_and_location(c):
    """The Basic rule, Location and the admin port follow a trusted proxy alone"""
    for status, *lines in [(200,), (200, FOR + "::1"), (200, FOR + CLIENT, PROTO + "https"), (403, FOR + CLIENT),
                           (403, PROTO + "http"), (403, FOR + "127.0.0.1, 10.1.1.1")]:
        expect(get(c, PROXY, auth_line(c), *lines), status)
        expect(get(c, STRANGER, auth_line(c), *lines), 200)
    for preface in (v1(CLIENT), b"PROXY UNKNOWN\r\n"):
        expect(get(c, PROXY, auth_line(c), preface=preface), 403)
    form = Signed(c, "POST", "/signed", headers=FORM | CLAIMS[0], body=multipart([("key", "form")])).sign()
    for source, scheme in ((PROXY, "https://"), (STRANGER, "http://")):
        assert expect(send(source, form), 204).headers["location"].startswith(scheme)
    for source, served in ((PROXY, False), (STRANGER, True)):
        request = head("GET", "/admin/v1/users", FOR + CLIENT, c.hosts[0].token_line(), host="localhost")
        with From(source, c.hosts[0].admin_port, request) as w:
            assert (w.line() == b"HTTP/1.1 200 OK") == served


def test_prefaces(c):
    """The PROXY protocol names the client, whose own headers then mean nothing"""
    forged = (FOR + "198.51.100.1", PROTO + "https")
    for preface, *origin in [
            (v1(CLIENT), CLIENT, False), (v1(CLIENT6), CLIENT6, False),
            (v2(CLIENT), CLIENT, False), (v2(CLIENT6, tlv(4, bytes(4041))), CLIENT6, False),
            (v2(CLIENT, tls_tlv(1.2)), CLIENT, True, 1.2), (v2(CLIENT, tls_tlv(1.3, flags=0)), CLIENT, False),
            (b"PROXY UNKNOWN x\r\n", PROXY, False), (v2(CLIENT, tls_tlv(1.3), command=0x20), PROXY, False),
            (v1("10.1.1.1"), "198.51.100.1", True)]:
        assert get(c, PROXY, *forged, guess(*origin), preface=preface).status == 200, preface
        expect(get(c, STRANGER, preface=preface), 400)
    expect(get(c, PROXY, preface=v1(CLIENT) + v1("10.1.1.1")), 400)
    for preface in (v1(CLIENT), v2(CLIENT), b""):  # The P of PUT could begin a preface.
        data = preface + head("PUT", "/signed/slow", FOR + CLIENT, guess(CLIENT, False), "Content-Length: 0")
        with From(PROXY, c.hosts[0].s3_port) as w:
            for piece in (data[:1], data[1:14], data[14:20], data[20:]):
                w.send(piece)
                time.sleep(0.03)
            expect(w.answer(), 200)


def test_before_tls(c):
    """The PROXY protocol may precede a TLS handshake, from a trusted proxy alone"""
    context = c.trust()

    def status(source, preface, *lines):
        with From(source, TLS_PORT) as w:
            w.sock.send(preface, socket.MSG_MORE)  # It arrives in one segment with the ClientHello.
            try:
                w.sock = context.wrap_socket(w.sock, server_hostname="localhost")
            except (ssl.SSLError, ConnectionError):
                return None
            w.send(head("GET", "/signed/plain", *lines))
            return w.answer().status

    for preface in (v1(CLIENT), v2(CLIENT)):
        assert (status(PROXY, preface, guess(CLIENT, True, 1.3)), status(STRANGER, preface)) == (200, None)
    # TLS from the proxy onwards does not make a plain client secure.
    assert status(PROXY, b"", FOR + CLIENT, PROTO + "http", guess(CLIENT, False)) == 200


def test_bad_prefaces(c):
    """A bad or unfinished preface ends its connection, and the log says why"""
    host = c.hosts[0]
    for preface in (v1(CLIENT).replace(b"TCP4", b"TCP6"), v1(CLIENT).replace(b"443", b"65536"), b"PROXY \r\n",
                    v1(CLIENT).replace(b"\r", b""), b"PROXY UNKNOWN " + bytes(100), v2(CLIENT, command=0x22),
                    v2(CLIENT, b"\4\0"), v2(CLIENT, tlv(3, bytes(4))), v2(CLIENT, tlv(0x20, b"\1")),
                    v2(CLIENT, tlv(4, bytes(4096))), v2(CLIENT)[:14] + bytes(2)):
        with From(PROXY, host.s3_port, preface + head("GET", "/")) as w:
            assert w.is_closed()
    for length in range(len(v2(CLIENT)) + 1):
        From(PROXY, host.s3_port, v2(CLIENT)[:length]).close()
    eventually("no connection", lambda: b"\nkofn_http_connections_open 0" in host.request_admin("GET", "/metrics")[1])
    for why in ("malformed", "too long", "incomplete"):
        eventually(why, lambda why=why: f"from {PROXY} is {why}" in host.log_text())


def test_unfinished_preface_times_out():
    with running("1 host", server=f"trusted_proxies: [{PROXY}]\nheader_timeout: 1s") as c, \
            From(PROXY, c.hosts[0].s3_port, v1(CLIENT)[:-1]) as w:
        assert w.is_closed()


def test_configuration(c):
    """The list is taken as people write it, and an error names the item and its line"""
    def printed(text, **env):
        path = c.dir / "try.yaml"
        path.write_text(f"server:\n  trusted_proxies: {text}\npools: [{{name: p, k: 1, m: 0}}]\n"
                        f'hosts: [{{id: a, address: "127.0.0.1:1", drives: [{c.dir}]}}]\n')
        return subprocess.run([c.binary, "config", "print", path], env=os.environ | env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout

    want = '["10.0.0.0/8", "::1/128", "::/0"]'
    for text in (want, "10.0.0.0/8, ::1 ::/0"):
        assert want in printed(text) and want in printed("[]", KOFN_SERVER_TRUSTED_PROXIES=text), printed(text)
    for bad in ("10.0.0.0/33", "proxy.example.com", "10.0.0.1:80", "10.0.0.0/"):
        assert f'try.yaml:4: server.trusted_proxies: "{bad}" is not' in printed(f"\n    - ::1\n    - {bad}")
    assert "too long" in printed(str(["10.0.0.1"] * 257))


def test_every_route(c):
    """On every route, headers that open a bucket for a trusted proxy change nothing for a stranger"""
    bodies = {"PostObject": multipart([("key", "form")]),
              "DeleteObjects": b"<Delete><Object><Key>x</Key></Object></Delete>"}

    def outcome(route, source, claim):
        request = Signed(c, route.method, route.path.format(b="signed", k="plain"), route.query,
                         FORM | route.headers | claim, bodies.get(route.name, b""))
        answer = send(source, request)
        return answer.status, answer.code()

    allow(c, {"IpAddress": {"aws:SourceIp": CLIENT}}, {"Bool": {"aws:SecureTransport": True}})
    without_policy = set()
    for i, route in enumerate(routes()):
        bare = outcome(route, STRANGER, {})
        assert [outcome(route, STRANGER, claim) for claim in CLAIMS] == [bare, bare], route.name
        if route.offered and outcome(route, PROXY, CLAIMS[i % 2]) == bare:
            without_policy.add(route.name)
    assert without_policy == {"ListBuckets", "CreateBucket", "GetBucketPolicy", "PutBucketPolicy",
                              "DeleteBucketPolicy"}, without_policy


@pytest.mark.after("test_basic_and_location")
def test_open_prefaces_delay_no_stop(c):
    with From(PROXY, c.hosts[0].s3_port), From(PROXY, c.hosts[0].s3_port, b"PROXY T"):
        expect(c.get("signed", "form"), 200)
        assert c.stop() == [0] and "shutdown_grace is over" not in c.hosts[0].log_text()
