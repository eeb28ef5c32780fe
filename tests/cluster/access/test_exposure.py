"""test_exposure.py: passwords that are publicly known, or that travel in the clear, work only in private networks."""
import pytest

from forms import multipart, policy_of, post, sign_v2
from program import kofn
from sign import Signed
from user_keys import basic
from visitor import Visitor
from wire import expect, running

PRIVATE = ("127.0.0.1", "10.1.2.3", "172.31.0.1", "192.168.1.1", "100.64.0.1", "169.254.1.1", "fd00::1", "fe80::1")
PUBLIC = ("203.0.113.7", "172.32.0.1", "100.128.0.1", "2001:db8::1", "::ffff:203.0.113.7", "unknown")
KNOWN = "stored", "miniosecret"


def origin(ip, scheme="http"):
    """The test is the trusted proxy, so no request leaves loopback."""
    return {"X-Forwarded-For": ip, "X-Forwarded-Proto": scheme}


@pytest.fixture(scope="module")
def c():
    with running("1 host", console=True, server="trusted_proxies: [127.0.0.1]\nallow_plain_basic: true") as c:
        c.make_bucket("box")
        kofn(c, "catalog", "apply", "-", text=f"keys: {{{KNOWN[0]}: {{user: root, secret_key: {KNOWN[1]}}}}}")
        yield c


def judged(answer, ip, words):
    assert answer.status < 300 if ip in PRIVATE else answer.status == 403 and words in answer.body, (ip, answer)


@pytest.mark.parametrize("ip", PRIVATE + PUBLIC)
def test_plain_password(c, ip):
    pair = c.access_key, c.secret_key
    for answer in (c.request("GET", "/", headers=origin(ip)), Visitor(c).sign_in(*pair, origin(ip))):
        judged(answer, ip, b"only over HTTPS")
    expect(c.request("GET", "/", headers=origin(ip, "https")), 200)
    expect(c.request("GET", "/", headers=Signed(c, "GET", "/").sign().headers | origin(ip), auth=False), 200)


@pytest.mark.parametrize("ip", PRIVATE + PUBLIC)
def test_default_password(c, ip):
    there = origin(ip, "https")

    def signed(method, path, how, body=b"", service="s3", headers=None):
        s = Signed(c, method, path, headers=headers, body=body)
        (s.access, s.secret), s.service = KNOWN, service
        how(s)
        return c.request(method, s.target, body, s.headers | there, auth=False)

    fields = dict(sign_v2(c, policy_of([{"bucket": "box"}, {"key": "k"}]), KNOWN[1])) | {"AWSAccessKeyId": KNOWN[0]}
    for answer in (c.request("GET", "/", headers=basic(*KNOWN) | there), signed("GET", "/", Signed.sign),
                   signed("GET", "/box", Signed.presign), signed("GET", "/box", lambda s: s.sign_v2(60)),
                   signed("GET", "/minio/admin/v3/info", Signed.sign),
                   signed("POST", "/", Signed.sign, b"Action=AssumeRole&Version=2011-06-15", "sts",
                          {"content-type": "application/x-www-form-urlencoded"}),
                   post(c, multipart([("key", "k"), *fields.items()]), bucket="box", headers=there),
                   Visitor(c).sign_in(*KNOWN, there)):
        judged(answer, ip, b"default password")
