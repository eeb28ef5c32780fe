"""plain_sse.py: sends the key of SSE-C in every way, over secure and plain connections."""
import signal

from forms import multipart, post
from sse import client_key, source_key
from uploads import Upload
from wire import expect

B = "vault"
PROXIED = "trusted_proxies: [127.0.0.1]\nallow_plain_basic: true\n"
REMOTE = {"X-Forwarded-For": "10.0.113.7", "X-Forwarded-Proto": "http"}
SECURE = REMOTE | {"X-Forwarded-Proto": "https"}
KEY = client_key("a")


def every_way(c, origin, allowed):
    expect(c.put(B, "x", b"x", headers=KEY | SECURE), 200)
    up = Upload(c, B, "parts", KEY | SECURE)
    up.put(1, b"x", KEY | SECURE)
    for a in (c.put(B, "y", b"y", headers=KEY | origin), c.get(B, "x", headers=KEY | origin),
              c.request("GET", f"/{B}/x?attributes", headers={"x-amz-object-attributes": "ETag"} | KEY | origin),
              c.put(B, "y", b"", headers={"x-amz-copy-source": f"{B}/x"} | source_key("a") | origin),
              post(c, multipart([("key", "y"), *KEY.items()]), bucket=B, auth=True, headers=origin),
              c.request("POST", f"/{B}/y?uploads", b"", KEY | origin),
              up.ask("PUT", "partNumber=2", b"x", KEY | origin), up.complete(headers=KEY | origin)):
        assert a.status < 300 if allowed else b"allow_plain_sse_c" in expect(a, 400, "InvalidArgument").body, a
    expect(c.put(B, "clear", b"x", headers=origin), 200)


def restart(c, server):
    c.stop(signal.SIGTERM)
    c.server = server
    for host in c.hosts:
        c.write_config(host)
    c.start()
