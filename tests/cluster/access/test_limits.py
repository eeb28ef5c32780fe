"""test_limits.py: each limit per user and address stops its client, spares the others, and is counted.

The host has several workers, so a count that a worker kept for itself would let too many through.
"""
import base64
import contextlib
import re

import pytest

from forms import multipart, policy_of, sign_v2
from origins import From, send, v1
from sign import Signed
from wire import Closed, eventually, expect, running

PROXY, A, B = "127.0.1.1", "127.0.2.1", "127.0.2.2"


def refusals(c, field):
    text = c.hosts[0].request_admin("GET", "/metrics")[1].decode()
    return int(re.findall(rf'kofn_limit_refusals_total{{limit="{field}"}} (\d+)', text)[0])


def slowed(answer, field):
    assert f"server.{field}" in expect(answer, 503, "SlowDown").body.decode(), answer


def listing(c, key=None, client=None):
    request = Signed(c, "GET", "/", headers={"x-forwarded-for": client} if client else {})
    request.access, request.secret = key or (c.access_key, c.secret_key)
    return request


def form(c, secret):
    fields = [("key", "k"), *sign_v2(c, policy_of([{"bucket": "bucket"}, {"key": "k"}]), secret)]
    return Signed(c, "POST", "/bucket", (), {"content-type": "multipart/form-data; boundary=XyZ"}, multipart(fields))


def held(c, source, client=A):
    """Returns the connection of a PUT that waits for its one byte."""
    w = From(source, c.hosts[0].s3_port)
    headers = {"expect": "100-continue", "content-length": "1", "x-forwarded-for": client}
    expect(Signed(c, "PUT", "/bucket/held", headers=headers).sign("UNSIGNED-PAYLOAD").send(w), 100)
    return w


@pytest.fixture
def field(request):
    """Each test is named after the field that it limits."""
    return request.node.name.removeprefix("test_")


@pytest.fixture
def c(field):
    server = f"{field}: 3\nworkers: 3\nconnections_max: 150\ntrusted_proxies: [{PROXY}]"
    with running("1 host", server=server, users=["ann"]) as c:
        c.make_bucket("bucket")
        yield c
        assert f"server.{field} throttles" in c.hosts[0].log_text()


def test_user_requests_max(c, field):
    puts = [held(c, f"127.0.3.{i + 1}") for i in range(3)]
    for request in [listing(c).sign()] * 8 + [form(c, c.secret_key)]:
        slowed(send(B, request), field)
    expect(send(B, listing(c, c.key_of("ann")).sign()), 200)
    expect(send(B, listing(c, (c.access_key, "wrong")).sign()), 403)
    assert refusals(c, field) == 9
    puts[0].send(b"x")
    expect(puts[0].answer(), 200)
    expect(send(B, form(c, c.secret_key).sign()), 204)  # Signed twice, it takes one place.
    expect(c.put("bucket", "large", bytes(3 << 20)), 200)
    for _ in range(2):
        eventually("a download gives its place back", lambda: c.get("bucket", "large").status == 200)


def test_address_requests_max(c, field):
    puts = [held(c, A), held(c, A, B), held(c, PROXY, A), *(held(c, PROXY, f"2001:db8::{i}") for i in range(3))]
    for source, client in ((A, None), (A, B), (PROXY, A), (PROXY, "2001:db8::ffff")):
        slowed(send(source, listing(c, client=client)), field)
    for source, client in ((B, A), (PROXY, B), (PROXY, "2001:db8:0:1::")):
        expect(send(source, listing(c, client=client).sign()), 200)
    assert refusals(c, field) == 4
    puts[0].reset()
    eventually("a client that is gone gives its place back", lambda: send(A, listing(c).sign()).status == 200)


def test_address_connections_per_second(c, field):
    request = listing(c).sign()
    for source, preface in ((A, b""), (PROXY, v1("192.0.2.7"))):
        answers = [send(source, request, preface) for _ in range(30)]
        assert [a.status for a in answers[:3]] == [200] * 3
        slowed(next(a for a in answers if a.status != 200), field)
    assert refusals(c, field) >= 2
    with From(B, request.port) as w:
        for _ in range(20):
            expect(request.send(w), 200)
            expect(send(PROXY, request), 200)
    flood, answered = [], 0
    for _ in range(400):
        with contextlib.suppress(ConnectionResetError):
            flood.append(From(A, request.port))
    expect(send(B, request), 200)  # The flood is larger than connections_max.
    for w in flood:
        with w, contextlib.suppress(Closed):
            request.send(w)
            answered += 1
    assert 64 <= answered < 400, answered
    eventually("the address may connect again", lambda: send(A, request).status == 200)


def test_failed_sign_ins_per_minute(c, field):
    wrong = (c.access_key, "wrong")
    basic = Signed(c, "GET", "/", (), {"authorization": "Basic " + base64.b64encode(":".join(wrong).encode()).decode()})
    ways = [listing(c, wrong).sign(), listing(c, wrong).presign(), listing(c, wrong).sign_v2(600), basic,
            form(c, "wrong")]
    for i, request in enumerate(ways):
        source = f"127.0.3.{i + 1}"
        for _ in range(3):
            expect(send(source, listing(c).sign()), 200)  # A success neither counts nor forgives.
            expect(send(source, request), 403)
        slowed(send(source, request), field)
        slowed(send(source, listing(c, client=B).sign()), field)
        expect(send(source, listing(c, c.key_of("ann")).sign()), 200)
    unknown = [send(PROXY, listing(c, (f"KEY{i}", "x"), A).sign()).status for i in range(4)]
    assert unknown == [403, 403, 403, 503], unknown
    expect(send(PROXY, listing(c, ("KEY", "x"), B).sign()), 403)
    expect(send(A, listing(c).sign()), 200)
    assert refusals(c, field) == 2 * len(ways) + 1


def test_no_limit_by_default():
    with running("1 host") as c:
        for _ in range(300):
            expect(send(A, listing(c, (c.access_key, "wrong")).sign()), 403)
