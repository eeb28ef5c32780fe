"""test_plain_sse_c.py: who may send an SSE-C key without TLS."""

from plain_sse import KEY, PROXIED, REMOTE, SECURE, B, every_way, restart
from wire import expect, running


def test_only_secure_clients_send_keys(shape):
    """The two shapes are founded in different ways."""
    with running(shape, server=PROXIED) as c:
        c.make_bucket(B)
        every_way(c, REMOTE, False)
        every_way(c, SECURE, True)
        for setting, origin, allowed in (("", {}, True), (PROXIED + "allow_plain_sse_c: true", REMOTE, True),
                                         (PROXIED + "allow_plain_sse_c: false", {}, False)):
            if shape == "1 host":
                restart(c, setting)
                every_way(c, origin, allowed)


def test_over_tls():
    with running("1 host", tls=True, server="allow_plain_sse_c: off") as c:
        c.make_bucket(B)
        expect(c.put(B, "x", b"x", headers=KEY), 200)
