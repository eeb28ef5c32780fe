"""test_slow_clients.py: slow and silent clients hold no stripe buffers that others need.

One loop has 16 MiB of buffers, which is less than a stripe for each client. No timeout frees any of them, and a request
that found no buffer would wait until the test gives up.
"""
import contextlib
import hashlib
import random
import resource
import socket

import pytest

from tls_bed import TlsWire, client, metric
from wire import Wire, auth_line, eventually, expect, head, running, xml_of

pytestmark = [pytest.mark.slow, pytest.mark.seconds(30)]

BUCKET = "slow"
KIB, MIB = 1 << 10, 1 << 20
CLIENTS = 120
STRIPE = 256 * KIB
BIG = random.Random(1).randbytes(12 * MIB + 7)
BODY = BIG[:2 * STRIPE + 54321]


@pytest.fixture(scope="module", params=["http", "https"])
def c(request):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    server = "workers: 1\nbuffer_bytes: 16MiB\nbuffer_wait: 1h\nbody_timeout: 1h\nidle_timeout: 1h"
    with running(hosts=1, drives_per_host=6, pool="4+2", server=server, tls=request.param == "https") as c:
        c.make_bucket(BUCKET)
        expect(c.put(BUCKET, "big", BIG), 200)
        yield c


def connect(c):
    port = c.hosts[0].s3_port
    return TlsWire(port, client()) if c.tls else Wire(port)


def chunks(data):
    pieces = [data[at:at + 8192] for at in range(0, len(data), 8192)]
    return b"".join(b"%x\r\n%s\r\n" % (len(piece), piece) for piece in [*pieces, b""])


def upload(c, kind, key, data):
    """Returns the head and the framed body of an upload."""
    method, target, lines, body = "PUT", f"/{BUCKET}/{key}", [auth_line(c)], data
    if kind == "part":
        with connect(c) as w:
            w.send(head("POST", target + "?uploads", auth_line(c), "Content-Length: 0"))
            target += "?partNumber=1&uploadId=" + xml_of(expect(w.answer(), 200)).findtext("UploadId")
    if "aws" in kind:
        lines += ["x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER",
                  f"x-amz-decoded-content-length: {len(data)}"]
        body = chunks(body)
    if "chunked" in kind:
        return head(method, target, *lines, "Transfer-Encoding: chunked"), chunks(body)
    return head(method, target, *lines, f"Content-Length: {len(body)}"), body


def expect_stored(w, data):
    assert expect(w.answer(), 200).headers["etag"] == f'"{hashlib.md5(data).hexdigest()}"'


def others_are_served(c, kind):
    for data in (b"x", BIG[:100 * KIB], BIG):
        with connect(c) as w:
            w.send(b"".join(upload(c, kind, "other", data)))
            expect_stored(w, data)
        assert expect(c.get(BUCKET, "other"), 200).body == data


@pytest.mark.parametrize("kind", ["length", "part", "chunked", "aws", "aws in chunked"])
def test_uploads_that_pause_stop_nobody(c, kind):
    """The clients pause after their heads, within their first stripe and within their second.

    Bodies of unknown length pause less deep in a stripe, because a loop gathers only 16 MiB of those."""
    pauses = [0, 20 * KIB] if kind == "chunked" else [0, 20 * KIB, STRIPE + 100 * KIB]
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(connect(c)) for _ in range(CLIENTS)]
        for n, w in enumerate(wires):
            first, body = upload(c, kind, f"slow{n}", BODY)
            w.send(first)
        sent = 0
        for pause in pauses:
            for w in wires:
                w.send(body[sent:pause])
            sent = pause
            others_are_served(c, "length" if kind == "part" else kind)
        for w in wires:
            w.send(body[sent:])
        for w in wires:
            expect_stored(w, BODY)
    if kind != "part":
        assert expect(c.get(BUCKET, f"slow{CLIENTS - 1}"), 200).body == BODY


def test_downloads_that_pause_stop_nobody(c):
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(connect(c)) for _ in range(CLIENTS)]
        for w in wires:
            w.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * KIB)
            w.send(head("GET", f"/{BUCKET}/big", auth_line(c)))
        for w in wires:
            w.more()
        others_are_served(c, "length")
        for w in wires[::20]:
            assert expect(w.answer(), 200).body == BIG
    assert metric(c.hosts[0], "kofn_buffer_bytes_peak") <= 16 * MIB


def test_thousands_of_begun_uploads_stop_nobody():
    """Each has a stage on the one drive."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    data, pause, server = BIG[:3 * MIB], 140 * KIB, "buffer_bytes: 16MiB\nbuffer_wait: 1h\nbody_timeout: 1h"
    with running(hosts=1, drives_per_host=1, pool="1+0", server=server) as c, contextlib.ExitStack() as stack:
        c.make_bucket(BUCKET)
        wires = [stack.enter_context(connect(c)) for _ in range(3000)]
        for n, w in enumerate(wires):
            first, body = upload(c, "length", f"slow{n}", data)
            w.send(first + body[:pause])
        eventually("the stages", lambda: len(list(c.hosts[0].drives[0].glob("data/*/*"))) > 2000, 120)
        others_are_served(c, "length")
        for w in wires[::100]:
            w.send(body[pause:])
            expect_stored(w, data)
