"""test_s3_auth.py: who is asking: signatures in the header and in the query, bodies and what is said of them, and
everything that must not pass."""
import base64
import copy
import datetime
import hashlib
import json
import os
import random
import shutil
import subprocess
import sys
import urllib.request
import zlib

import pytest

from routes import routes
from scratch import scratch
from sign import EMPTY, UNSIGNED, Signed
from wire import Wire, expect, head, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(90),
              pytest.mark.after("test_header_and_query")]  # It makes the bucket and its objects.

BUCKET = "signed"
DATA = random.Random(1).randbytes(300007)
AWKWARD = "a b+c=&?#/\u00e4/~'()*!,;:@$/../x"


def md5(data):
    return base64.b64encode(hashlib.md5(data).digest()).decode()


def crc32(data):
    return base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()


def sha256(data):
    return base64.b64encode(hashlib.sha256(data).digest()).decode()


def once(c, request):
    with Wire(request.port) as w:
        return request.send(w)


def key_path(key):
    return c_path(BUCKET, key)


def c_path(bucket, key):
    return f"/{bucket}/" + urllib.request.quote(key, safe="/~")


def get_is(c, key, data, **kw):
    a = expect(once(c, Signed(c, "GET", key_path(key), **kw).sign()), 200)
    assert a.body == data, f"{key}: {len(a.body)} bytes, expected {len(data)}"
    return a


def absent(c, key):
    expect(once(c, Signed(c, "HEAD", key_path(key)).sign()), 404)


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", server="domain: s3.example.com, localhost\n") as c:
        yield c


def test_header_and_query(c):
    """Signed in the header, presigned, version 2 presigned; awkward keys; any region name"""
    expect(once(c, Signed(c, "PUT", f"/{BUCKET}").sign()), 200)
    for key in ("plain", AWKWARD):
        for region in ("us-east-1", "garage", "eu-central-1"):
            r = Signed(c, "PUT", key_path(key), body=DATA)
            r.region = region
            expect(once(c, r.sign()), 200)
        get_is(c, key, DATA)
        for request in (Signed(c, "GET", key_path(key)).presign(),
                        Signed(c, "GET", key_path(key), [("response-content-type", "text/x y")]).presign(604800),
                        Signed(c, "GET", key_path(key)).sign_v2(600),
                        Signed(c, "GET", key_path(key), [("response-content-type", "text/x y")]).sign_v2(600)):
            assert expect(once(c, request), 200).body == DATA
        expect(once(c, Signed(c, "PUT", key_path(key + "2"), body=b"up").presign()), 200)
        expect(once(c, Signed(c, "PUT", key_path(key + "3"), body=b"up").sign_v2(600)), 200)
        get_is(c, key + "2", b"up")
    a = expect(once(c, Signed(c, "GET", f"/{BUCKET}",
                              [("prefix", "a b+c=&"), ("list-type", "2"), ("delimiter", "")]).sign()), 200)
    assert b"<KeyCount>3</KeyCount>" in a.body, a
    expect(once(c, Signed(c, "GET", f"/{BUCKET}", [("location", None)]).sign()), 200)
    expect(once(c, Signed(c, "GET", "/").sign()), 200)


def test_times(c):
    """A clock beyond 15 minutes, an expired URL, and seconds that may not be asked for"""
    def shifted(method, seconds, path=None):
        r = Signed(c, method, path or key_path("plain"))
        r.now += datetime.timedelta(seconds=seconds)
        return r

    for seconds, status in ((-840, 200), (880, 200), (-920, 403), (960, 403), (-86400 * 365, 403)):
        expect(once(c, shifted("GET", seconds).sign()), status, "RequestTimeTooSkewed" if status == 403 else None)
    for seconds, expires, status in ((-100, 200, 200), (-200, 100, 403), (960, 1000, 403), (0, 0, 403),
                                     (0, 604801, 403), (-86400, 604800, 200)):
        expect(once(c, shifted("GET", seconds).presign(expires)), status, "AccessDenied" if status == 403 else None)
    for expires in (0, -5):
        expect(once(c, Signed(c, "GET", key_path("plain")).sign_v2(expires)), 403, "AccessDenied")


def test_answers(c):
    """The errors have S3's codes, and a mismatch says what was signed"""
    r = Signed(c, "GET", key_path("plain"))
    r.secret += "x"
    a = expect(once(c, r.sign()), 403, "SignatureDoesNotMatch")
    for element in (b"<StringToSign>AWS4-HMAC-SHA256", b"<CanonicalRequest>GET", b"<SignatureProvided>",
                    b"<AWSAccessKeyId>"):
        assert element in a.body, (element, a.body)
    assert r.secret.encode()[:-1] not in a.body
    r = Signed(c, "GET", key_path("plain"))
    r.access = "NOBODY"
    expect(once(c, r.sign()), 403, "InvalidAccessKeyId")
    expect(once(c, Signed(c, "GET", key_path("plain"))), 403, "AccessDenied")
    a = expect(once(c, Signed(c, "GET", key_path("plain")).sign_v2()), 400, "InvalidRequest")
    assert b"AWS4-HMAC-SHA256" in a.body
    both = Signed(c, "GET", key_path("plain")).presign()
    expect(once(c, both.sign()), 400, "InvalidArgument")
    token = Signed(c, "GET", key_path("plain"), headers={"x-amz-security-token": "abc"})
    expect(once(c, token.sign()), 400, "InvalidToken")


# ---- what must not pass ----

def flip(text, at):
    """Another character of the same kind, so that what is tested is the signature and not the grammar."""
    c = text[at]
    other = {"0": "1", "a": "b", "Z": "Y"}.get(c) or (chr(ord(c) ^ 1) if c.isalnum() else "x")
    return text[:at] + (other if other.isalnum() else "q") + text[at + 1:]


def header_mutations(rand):
    """Functions that change one thing of a signed request."""
    found = []

    def add(name, change):
        found.append((name, change))

    def authorization(change):
        def apply(r):
            r.headers["authorization"] = change(r.headers["authorization"])
        return apply

    def signature(at):
        return authorization(lambda a: a[:-64] + flip(a[-64:], at))

    for at in range(64):
        add(f"signature {at}", signature(at))
    add("signature short", authorization(lambda a: a[:-1]))
    add("signature long", authorization(lambda a: a + "0"))
    add("signature empty", authorization(lambda a: a[:-64]))
    add("signature zero", authorization(lambda a: a[:-64] + "0" * 64))
    for field, other in (("us-east-1", "us-west-2"), ("/s3/", "/sts/"), ("aws4_request", "aws4_requests"),
                         ("SignedHeaders=", "Signed="),
                         ("Credential=", "Credentials="), ("AWS4-HMAC-SHA256", "AWS4-HMAC-SHA512"), ("host;", ""),
                         ("x-amz-date", "x-amz-dats"), (";x-amz-content-sha256", ""), ("Signature=", "Signatur="),
                         ("AWS4-HMAC-SHA256 ", "AWS "), ("AWS4-HMAC-SHA256 ", "Basic "),
                         ("AWS4-HMAC-SHA256 ", "Bearer ")):
        add(f"{field} -> {other}", authorization(lambda a, f=field, o=other: a.replace(f, o, 1)))
    add("twice", authorization(lambda a: a + ", " + a.split(" ", 1)[1]))
    add("none", lambda r: r.headers.pop("authorization"))
    add("empty", authorization(lambda a: ""))
    add("another key", authorization(lambda a: a.replace("Credential=", "Credential=X", 1)))

    def method(r):
        r.method = {"GET": "DELETE", "HEAD": "GET", "PUT": "POST", "DELETE": "PUT", "POST": "PUT"}[r.method]
    add("method", method)
    add("path longer", lambda r: setattr(r, "path", r.path + "x"))
    add("path slash", lambda r: setattr(r, "path", r.path + "//"))
    add("path other", lambda r: setattr(r, "path", "/" + ("q" if r.path == "/" else flip(r.path[1:], 0))))
    add("query added", lambda r: r.query.append(("x", "1")))
    add("query acl", lambda r: r.query.append(("acl", None)))
    add("query prefix", lambda r: r.query.append(("prefix", "")))
    add("query twice", lambda r: r.query.append(r.query[0] if r.query else ("versions", None)))
    add("query less", lambda r: r.query.pop() if r.query else r.query.append(("list-type", "2")))

    def seconds(n):
        def apply(r):
            moved = r.now + datetime.timedelta(seconds=n)
            r.headers["x-amz-date"] = moved.strftime("%Y%m%dT%H%M%SZ")
        return apply
    for n in (-1, 1, -60, 60, 800, -800, 5000, -86400, 86400):
        add(f"date {n}", seconds(n))
    add("date none", lambda r: r.headers.pop("x-amz-date"))
    add("date bad", lambda r: r.headers.update({"x-amz-date": "yesterday"}))
    add("date empty", lambda r: r.headers.update({"x-amz-date": ""}))
    add("host port", lambda r: r.headers.update(host=r.headers["host"][:-1]))
    add("host name", lambda r: r.headers.update(host="localhost" + r.headers["host"][9:]))
    add("hash of another body", lambda r: r.headers.update({"x-amz-content-sha256": hashlib.sha256(b"?").hexdigest()}))
    add("hash unsigned", lambda r: r.headers.update({"x-amz-content-sha256": UNSIGNED}))
    add("hash streaming", lambda r: r.headers.update({"x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER"}))
    add("hash none", lambda r: r.headers.pop("x-amz-content-sha256"))
    for name, value in (("x-amz-acl", "public-read"), ("x-amz-meta-a", "b"), ("x-amz-copy-source", "/signed/plain"),
                        ("x-amz-tagging", "a=b"), ("x-amz-storage-class", "STANDARD"), ("x-amz-security-token", "t"),
                        ("x-amz-bypass-governance-retention", "true"), ("x-amz-", "x")):
        add(f"unsigned {name}", lambda r, n=name, v=value: r.headers.update({n: v}))
    for i in range(10):
        def bit(r, i=i):
            a = r.headers["authorization"]
            at = a.index("Credential=") + rand.randrange(11, 60)
            r.headers["authorization"] = flip(a, at)
        add(f"credential {i}", bit)
    return found


def test_header_is_refused(c):
    """More than a hundred changes of a signed request, on every route: each is refused, and nothing happens"""
    mutations = header_mutations(random.Random(3))
    assert len(mutations) >= 100, len(mutations)
    before = listing(c)
    tried = 0
    with_connection = Wire(c.hosts[0].s3_port)
    with with_connection as w:
        for route in routes():
            path = route.path.format(b="intruders", k="key")
            for name, change in mutations:
                body = b"<x/>" if route.method in ("PUT", "POST") else b""
                r = Signed(c, route.method, path, route.query, route.headers, body).sign()
                whole = r.bytes()
                change(r)
                if r.bytes() == whole:  # it was signed with this already
                    continue
                tried += 1
                a = r.send(w)
                if name == "none" and a.status in (404, 405, 501) and path != "/":
                    continue  # who signs nothing is told that there is no such bucket or operation
                assert a.status in (400, 403), f"{route.name}, {name}: {a}"
    assert listing(c) == before
    expect(c.request("HEAD", "/intruders"), 404)
    print(f"{tried} refused")


def listing(c):
    return sorted(expect(c.request("GET", "/"), 200).body.decode().split("<Name>")[1:])


def test_query_is_refused(c):
    """The same of presigned URLs"""
    def mutations(r):
        yield "method", lambda q: setattr(q, "method", "DELETE" if q.method != "DELETE" else "GET")
        yield "path", lambda q: setattr(q, "path", q.path + "x")
        yield "host", lambda q: q.headers.update(host="localhost:1")
        yield "resource", lambda q: q.query.append(("publicAccessBlock", None))
        yield "extra", lambda q: q.query.append(("x-amz-acl", "public-read"))
        yield "header", lambda q: q.headers.update({"x-amz-meta-a": "b"})
        for i, (name, value) in enumerate(r.query):
            yield f"without {name}", lambda q, i=i: q.query.pop(i)
            yield f"{name} twice", lambda q, i=i: q.query.append(q.query[i])
            if value is not None:  # "?location" and "?location=" are the same
                yield f"{name} empty", lambda q, i=i: q.query.__setitem__(i, (q.query[i][0], ""))
            for at in range(0, len(value or ""), 3):
                yield f"{name} {at}", lambda q, i=i, at=at: q.query.__setitem__(
                    i, (q.query[i][0], flip(q.query[i][1], at)))
            if name == "X-Amz-Expires":
                yield "longer", lambda q, i=i: q.query.__setitem__(i, (q.query[i][0], "601"))

    tried = 0
    with Wire(c.hosts[0].s3_port) as w:
        for make in (lambda *r: Signed(c, *r).presign(), lambda *r: Signed(c, *r).sign_v2(600)):
            for route in routes():
                good = make(route.method, route.path.format(b="intruders", k="key"), route.query, route.headers)
                if route.method in ("GET", "HEAD"):
                    assert good.send(w).status not in (400, 403), good.target
                for name, change in mutations(good):
                    r = copy.copy(good)
                    r.query, r.headers = list(good.query), dict(good.headers)
                    change(r)
                    v2 = any(n == "Signature" for n, _ in good.query)
                    if v2 and name in ("host", "extra"):  # version 2 does not cover them
                        continue
                    if (v2 and any(name.startswith(n) or name == f"{n} twice"
                                   for n in ("list-type", "without list-type"))):
                        continue
                    a = r.send(w)
                    tried += 1
                    assert a.status in (400, 403), f"{route.name}, {name}: {a} {r.target}"
    expect(c.request("HEAD", "/intruders"), 404)
    print(f"{tried} refused")


# ---- bodies ----

def put_ways(c, data):
    """(name, headers, payload, body of a signed request, extra stored headers) of every dialect."""
    n = str(len(data))
    ways = [("hash and MD5", {"content-md5": md5(data)}, None, None),
            ("unsigned", {}, UNSIGNED, None),
            ("hash and checksum", {"x-amz-checksum-crc32": crc32(data), "x-amz-sdk-checksum-algorithm": "CRC32"}, None,
             None),
            ("sha256 as checksum", {"x-amz-checksum-sha256": sha256(data)}, UNSIGNED, None),
            ("signed chunks", {"x-amz-decoded-content-length": n}, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
             lambda r: r.chunks(data)),
            ("small signed chunks", {"x-amz-decoded-content-length": n, "content-encoding": "aws-chunked"},
             "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", lambda r: r.chunks(data, max(1, len(data) // 301))),
            ("signed trailer", {"x-amz-decoded-content-length": n, "x-amz-trailer": "x-amz-checksum-crc32"},
             "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
             lambda r: r.chunks(data, trailer="x-amz-checksum-crc32:" + crc32(data))),
            ("unsigned trailer", {"x-amz-decoded-content-length": n, "x-amz-trailer": "x-amz-checksum-crc32",
                                  "content-encoding": "gzip,aws-chunked"}, "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
             lambda r: r.chunks(data, trailer="x-amz-checksum-crc32:" + crc32(data), signed=False))]
    for name, headers, payload, frame in ways:
        for chunked in (False, True):
            def make(key, chunked=chunked, headers=headers, payload=payload, frame=frame):
                extra = {"transfer-encoding": "chunked"} if chunked else {}
                r = Signed(c, "PUT", key_path(key), headers={**headers, **extra}, body=data).sign(payload)
                r.framed = frame(r) if frame else data
                r.body = http_chunked(r.framed) if chunked else r.framed
                return r
            yield name, chunked, headers, make


def http_chunked(data, sizes=(1, 10007, 64, 100, 65536)):
    out, at, i = b"", 0, 0
    while at < len(data):
        part = data[at:at + sizes[i % len(sizes)]]
        out += b"%x\r\n%s\r\n" % (len(part), part)
        at, i = at + len(part), i + 1
    return out + b"0\r\n\r\n"


def test_dialects(c):
    """Every way of sending a body, of every size, with a length and chunked"""
    for size in (0, 1, 5, 4096, 65536, 65537, 300007, 2500001):
        data = random.Random(size).randbytes(size)
        for name, _, headers, make in put_ways(c, data):
            a = expect(once(c, make("dialect")), 200)
            assert a.headers["ETag"].strip('"') == hashlib.md5(data).hexdigest(), (name, size)
            got = get_is(c, "dialect", data, headers={"x-amz-checksum-mode": "ENABLED"})
            encoding = "gzip" if "gzip" in headers.get("content-encoding", "") else None
            assert got.headers.get("Content-Encoding") == encoding, (name, got.headers)
            wanted = crc32(data) if "crc32" in str(headers) else None
            assert got.headers.get("x-amz-checksum-crc32") == wanted, (name, got.headers)
            assert a.headers.get("x-amz-checksum-crc32") == wanted, (name, a.headers)
            if "x-amz-checksum-sha256" in headers:
                assert got.headers["x-amz-checksum-sha256"] == sha256(data)
                assert got.headers["x-amz-checksum-type"] == "FULL_OBJECT"


def test_checksums(c):
    """Checksums: only when asked for, only of the whole, one at a time; those of the query are ignored"""
    expect(once(c, Signed(c, "PUT", key_path("sum"), headers={"x-amz-checksum-crc32": crc32(DATA)}, body=DATA).sign()),
           200)
    assert "x-amz-checksum-crc32" not in get_is(c, "sum", DATA).headers
    ranged = Signed(c, "GET", key_path("sum"), headers={"range": "bytes=0-9", "x-amz-checksum-mode": "ENABLED"})
    a = expect(once(c, ranged.sign()), 206)
    assert "x-amz-checksum-crc32" not in a.headers
    a = expect(once(c, Signed(c, "HEAD", key_path("sum"), headers={"x-amz-checksum-mode": "ENABLED"}).sign()), 200)
    assert a.headers["x-amz-checksum-crc32"] == crc32(DATA)
    two = {"x-amz-checksum-crc32": crc32(DATA), "x-amz-checksum-sha256": sha256(DATA)}
    expect(once(c, Signed(c, "PUT", key_path("sum2"), headers=two, body=DATA).sign()), 400, "InvalidRequest")
    r = Signed(c, "PUT", key_path("sum3"),
               [("x-amz-checksum-crc32", "AAAAAA=="), ("x-amz-sdk-checksum-algorithm", "CRC32")], body=DATA)
    expect(once(c, r.presign()), 200)
    get_is(c, "sum3", DATA)


def test_wrong_bodies(c):
    """A body that is not what was said of it: S3's error, and nothing stored"""
    other = bytes([DATA[0] ^ 1]) + DATA[1:]
    cases = [({"content-md5": md5(other)}, None, None, "BadDigest"),
             ({"content-md5": "abc"}, None, None, "InvalidDigest"), ({"content-md5": ""}, None, None, "InvalidDigest"),
             ({}, hashlib.sha256(other).hexdigest(), None, "XAmzContentSHA256Mismatch"),
             ({}, EMPTY, None, "XAmzContentSHA256Mismatch"),
             ({}, "nonsense", None, "InvalidArgument"),
             ({}, "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD", None, "NotImplemented"),
             ({"x-amz-checksum-crc32": crc32(other)}, UNSIGNED, None, "BadDigest"),
             ({"x-amz-checksum-crc32": "bad"}, UNSIGNED, None, "BadDigest"),
             ({"x-amz-checksum-crc32": "no base64"}, UNSIGNED, None, "InvalidRequest"),
             ({"x-amz-checksum-xxhash32": "AAAAAAAAAAA="}, UNSIGNED, None, "InvalidRequest"),
             ({"x-amz-checksum-sha1": sha256(DATA)}, UNSIGNED, None, "BadDigest"),
             ({"x-amz-checksum-crc64nvme": "AAAAAAAAAAA="}, UNSIGNED, None, "BadDigest")]
    n = {"x-amz-decoded-content-length": str(len(DATA))}
    signed, signed_trailer = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
    trailer, announced = "STREAMING-UNSIGNED-PAYLOAD-TRAILER", {**n, "x-amz-trailer": "x-amz-checksum-crc32"}
    sums = "x-amz-checksum-crc32:"
    cases += [(n, signed, lambda r: r.chunks(DATA)[:-100] + b"x" * 100,
               "IncompleteBody InvalidRequest SignatureDoesNotMatch"),
              (n, signed, lambda r: r.chunks(DATA).replace(DATA[:50], other[:50]), "SignatureDoesNotMatch"),
              (n, signed, lambda r: r.chunks(DATA, signed=False), "InvalidRequest"),
              ({}, signed, lambda r: r.chunks(DATA), "MissingContentLength"),
              ({"x-amz-decoded-content-length": str(len(DATA) - 1)}, signed, lambda r: r.chunks(DATA),
               "InvalidRequest"),
              ({"x-amz-decoded-content-length": str(len(DATA) + 1)}, signed, lambda r: r.chunks(DATA),
               "IncompleteBody"),
              ({"x-amz-decoded-content-length": "-1"}, signed, lambda r: r.chunks(DATA), "InvalidArgument"),
              ({"x-amz-decoded-content-length": str(6 << 30)}, signed, lambda r: r.chunks(DATA), "EntityTooLarge"),
              (announced, signed_trailer, lambda r: r.chunks(DATA, trailer=sums + crc32(other)), "BadDigest"),
              (announced, signed_trailer,
               lambda r: r.chunks(DATA, trailer=sums + crc32(DATA)).replace(b"signature:", b"signature:0", 1),
               "InvalidRequest SignatureDoesNotMatch"),
              (announced, signed_trailer, lambda r: r.chunks(DATA), "IncompleteBody"),
              (announced, trailer, lambda r: r.chunks(DATA, trailer=sums + crc32(other), signed=False), "BadDigest"),
              (announced, trailer, lambda r: r.chunks(DATA, trailer=sums + "bad", signed=False), "BadDigest"),
              (announced, trailer, lambda r: r.chunks(DATA, trailer=sums + "?", signed=False), "InvalidRequest"),
              (announced, trailer, lambda r: r.chunks(DATA, trailer="x-amz-checksum-sha1:" + crc32(DATA), signed=False),
               "MalformedTrailerError"),
              (announced, trailer, lambda r: r.chunks(DATA, signed=False), "MalformedTrailerError"),
              (n, trailer, lambda r: r.chunks(DATA, trailer=sums + crc32(DATA), signed=False), "MalformedTrailerError")]
    for headers, payload, frame, codes in cases:
        r = Signed(c, "PUT", key_path("wrong"), headers=headers, body=DATA).sign(payload)
        if frame:
            r.body = frame(r)
        a = once(c, r)
        assert a.status // 100 in (4, 5) and a.code() in codes.split(), f"{headers} {payload}: {a}, expected {codes}"
        absent(c, "wrong")
    assert (b"ECDSA" in once(c, Signed(c, "PUT", key_path("wrong"),
                                       body=b"x").sign("STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD")).body)


def test_cut_everywhere(c):
    """Chunk framing cut at every byte (the length of the request says so): refused, nothing stored"""
    data = b"hello world, framed"
    kinds = [({}, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", lambda r: r.chunks(data, 8)),
             ({"x-amz-trailer": "x-amz-checksum-crc32"}, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
              lambda r: r.chunks(data, 8, "x-amz-checksum-crc32:" + crc32(data))),
             ({"x-amz-trailer": "x-amz-checksum-crc32"}, "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
              lambda r: r.chunks(data, 8, "x-amz-checksum-crc32:" + crc32(data), signed=False))]
    tried = 0
    for headers, payload, frame in kinds:
        headers = {**headers, "x-amz-decoded-content-length": str(len(data))}
        whole = frame(Signed(c, "PUT", key_path("cut"), headers=headers).sign(payload))
        for cut in range(len(whole)):
            r = Signed(c, "PUT", key_path("cut"), headers=headers).sign(payload)
            r.body = frame(r)[:cut]
            a = once(c, r)
            assert a.status == 400 or (a.status == 403 and a.code() == "SignatureDoesNotMatch"), (payload, cut, a)
            tried += 1
    absent(c, "cut")
    print(f"{tried} refused")


def test_before_the_body(c):
    """Expect: 100-continue: who may not write is told so before the body is sent"""
    r = Signed(c, "PUT", key_path("later"), headers={"expect": "100-continue", "content-length": "1000000"})
    for change, status in ((lambda r: setattr(r, "secret", "wrong"), 403),
                           (lambda r: setattr(r, "access", "NOBODY"), 403)):
        bad = copy.copy(r)
        bad.headers = dict(r.headers)
        change(bad)
        bad.sign(UNSIGNED)
        with Wire(c.hosts[0].s3_port) as w:
            w.send(bad.bytes())
            expect(w.answer("PUT"), status)
    r.body = bytes(1000000)
    r.sign()
    with Wire(c.hosts[0].s3_port) as w:
        whole = r.bytes()
        w.send(whole[:-len(r.body)])
        assert w.answer("PUT").status == 100
        w.send(r.body)
        expect(w.answer("PUT"), 200)


def test_headers_in_the_query(c):
    """x-amz-* headers that an SDK moved into a presigned query mean what they say; of checksums there nothing is
    believed"""
    query = [("x-amz-meta-Colour", "dark blue+"), ("x-amz-storage-class", "STANDARD_IA"),
             ("x-amz-checksum-crc32", "AAAAAA=="), ("x-amz-sdk-checksum-algorithm", "CRC32"), ("x-id", "PutObject")]
    expect(once(c, Signed(c, "PUT", key_path("hoisted"), query, body=DATA).presign()), 200)
    a = get_is(c, "hoisted", DATA)
    assert a.headers["x-amz-meta-colour"] == "dark blue+" and a.headers["x-amz-storage-class"] == "STANDARD_IA", \
        a.headers
    expect(once(c, Signed(c, "PUT", key_path("hoisted"), [("x-amz-storage-class", "FASTER")]).presign()), 400,
           "InvalidStorageClass")
    expect(once(c, Signed(c, "PUT", key_path("hoisted"), [("x-amz-meta-a", "b\r\nc: d")]).presign()), 400)
    late = Signed(c, "PUT", key_path("hoisted2"), body=b"x").presign()
    late.query.append(("x-amz-meta-a", "b"))
    expect(once(c, late), 403, "SignatureDoesNotMatch")
    for name, value in (("If-None-Match", "*"), ("if-none-match", "*"), ("If-Match", '"00"')):
        expect(once(c, Signed(c, "PUT", key_path("hoisted"), [(name, value)], body=b"x").presign()), 412,
               "PreconditionFailed")
    get_is(c, "hoisted", DATA)
    expect(once(c, Signed(c, "PUT", key_path("created"), [("If-None-Match", "*")], body=DATA).presign()), 200)
    get_is(c, "created", DATA)


def test_any_region(c):
    """The region that a request is signed for: it is here, and says what a LocationConstraint may name and whether
    one's own bucket may be made again"""
    body = b"<CreateBucketConfiguration><LocationConstraint>%s</LocationConstraint></CreateBucketConfiguration>"
    owned = 409, "BucketAlreadyOwnedByYou"

    def made(region, place=None, how=Signed.sign):
        r = Signed(c, "PUT", "/anywhere", body=body % place.encode() if place else b"")
        r.region = region
        return once(c, how(r))

    def told(method, *query):
        return expect(once(c, Signed(c, method, "/anywhere", query).sign()), 200)
    for region, place in (("eu-central-1", "eu-west-3"), ("eu-central-1", "mars"), ("eu-central-1", "EU")):
        expect(made(region, place), 400, "IllegalLocationConstraintException")
    expect(made("us-east-1", "mars"), 400, "InvalidLocationConstraint")
    for region, place in (("eu-central-1", "eu-central-1"), ("garage", "garage"), ("eu-west-1", "EU"),
                          ("us-east-1", "eu-west-3"), ("us-east-1", "EU")):
        expect(made(region, place), 200)
        assert f">{place}</LocationConstraint>".encode() in told("GET", ("location", None)).body
        assert told("HEAD").headers["x-amz-bucket-region"] == {"EU": "eu-west-1"}.get(place, place)
        for other in (region, "us-east-1"):
            expect(made(other, place if other == region else None), *owned)
        expect(once(c, Signed(c, "DELETE", "/anywhere").sign()), 204)
    for how in (Signed.sign, Signed.presign, lambda r: r.sign_v2(600)):  # version 2 names no region: it is the server's
        expect(made("us-east-1", how=how), 200)
    expect(c.request("PUT", "/anywhere"), 200)  # nor does Basic
    for how in (Signed.sign, Signed.presign):
        expect(made("eu-central-1", how=how), *owned)
    expect(made("us-east-1", "eu-west-3"), *owned)
    expect(once(c, Signed(c, "DELETE", "/anywhere").sign()), 204)


def test_hash_beside_a_url(c):
    """An unsigned x-amz-content-sha256 beside a presigned URL is held against the body"""
    digest = hashlib.sha256(DATA).hexdigest()
    for value, code in (("nonsense", "InvalidArgument"), ("0" * 64, "XAmzContentSHA256Mismatch"),
                        (sha256(b"?"), "XAmzContentSHA256Mismatch"), (UNSIGNED, None), (digest, None),
                        (sha256(DATA), None)):
        r = Signed(c, "PUT", key_path("beside"), body=DATA).presign()
        r.headers["x-amz-content-sha256"] = value
        expect(once(c, r), 400 if code else 200, code)
        expect(c.head(BUCKET, "beside"), 404 if code else 200)
    r = Signed(c, "GET", key_path("beside")).presign()
    r.headers["x-amz-content-sha256"] = digest
    assert expect(once(c, r), 200).body == DATA


def test_headers_in_a_query_of_version_2(c):
    """boto3 presigns with version 2 unless told otherwise, and puts metadata, ACL and type into the query"""
    sent = {"x-amz-meta-colour": "dark blue+", "x-amz-storage-class": "STANDARD_IA", "content-type": "text/plain"}

    def made(extra=()):
        r = Signed(c, "PUT", key_path("hoisted-v2"), headers=sent, body=DATA).sign_v2(600)
        for name in sent:
            r.query.append((name, r.headers.pop(name)))
        r.query += extra
        return r
    expect(once(c, made()), 200)
    a = get_is(c, "hoisted-v2", DATA)
    assert {k: a.headers[k] for k in sent} == sent, a.headers
    same = made()
    same.headers["content-type"] = "text/plain"
    expect(once(c, same), 200)
    other = made()
    other.headers["content-type"] = "text/html"
    expect(once(c, other), 403, "SignatureDoesNotMatch")
    expect(once(c, made([("x-amz-acl", "public-read")])), 403, "SignatureDoesNotMatch")


# ---- virtual-host style ----

def test_virtual_host(c):
    """BUCKET.domain in the Host header, in every signature; names that are no bucket; path style beside it"""
    def hosted(method, path, host, query=(), body=b""):
        return Signed(c, method, path, query, headers={"host": host}, body=body)

    for host in (f"{BUCKET}.s3.example.com", f"{BUCKET}.s3.example.com:{c.hosts[0].s3_port}", f"{BUCKET}.localhost"):
        key = urllib.request.quote(AWKWARD, safe="/~")
        expect(once(c, hosted("PUT", "/" + key, host, body=b"there").sign()), 200)
        for request in (hosted("GET", "/" + key, host).sign(), hosted("GET", "/" + key, host).presign()):
            assert expect(once(c, request), 200).body == b"there"
        v2 = hosted("GET", f"/{BUCKET}/" + key, host).sign_v2(600)  # the bucket stands in the string, not in the target
        v2.path = "/" + key
        assert expect(once(c, v2), 200).body == b"there"
        get_is(c, AWKWARD, b"there")
        a = expect(once(c, hosted("GET", "/", host, [("prefix", AWKWARD)]).sign()), 200)
        assert f"<Name>{BUCKET}</Name>".encode() in a.body and b"<Contents>" in a.body, a.body
        expect(once(c, hosted("DELETE", "/" + key, host).sign()), 204)
    expect(once(c, hosted("HEAD", "/", "nothing-there.s3.example.com").sign()), 404)
    expect(once(c, hosted("GET", "/", "UPPER.s3.example.com").sign()), 404, "NoSuchBucket")
    for host in ("s3.example.com", "example.com", "other.example.com", "a..b.s3.example.com"):
        expect(once(c, hosted("GET", f"/{BUCKET}", host).sign()), 200)
    wrong = hosted("GET", "/" + key, f"{BUCKET}.s3.example.com").sign()
    wrong.headers["host"] = "other.s3.example.com"
    expect(once(c, wrong), 403, "SignatureDoesNotMatch")


# ---- clients ----

def test_curl(c):
    """curl as people use it: --aws-sigv4 with -T, --data-binary, a query; presigned"""
    if not shutil.which("curl"):
        pytest.skip("no curl")
    base = c.hosts[0].s3
    with scratch() as d:
        path = os.path.join(d, "data")
        with open(path, "wb") as f:
            f.write(DATA)
        config = os.path.join(d, "curlrc")  # not in the list of processes
        with open(config, "w", encoding="ascii") as f:
            f.write(f'user = "{c.access_key}:{c.secret_key}"\naws-sigv4 = "aws:amz:us-east-1:s3"\n')

        def run(*args):
            p = subprocess.run(["curl", "-sS", "-K", config, "-w", "\n%{http_code}", *args], capture_output=True,
                               timeout=60, check=True)
            body, _, status = p.stdout.rpartition(b"\n")
            return int(status), body

        for args in (["-T", path, f"{base}/{BUCKET}/curl"],
                     ["-X", "PUT", "--data-binary", "@" + path, f"{base}/{BUCKET}/curl"],
                     ["-T", path, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", f"{base}/{BUCKET}/curl"],
                     ["-T", path, f"{base}/{BUCKET}/curl"]):
            assert run(*args) == (200, b""), args
            assert run(f"{base}/{BUCKET}/curl") == (200, DATA), args
            expect(c.delete(BUCKET, "curl"), 204)
        status, body = run("-X", "PUT", "--data-binary", "@" + path, "-H", "x-amz-meta-a: b",
                           f"{base}/{BUCKET}/x%20y=z")
        assert status == 200, body
        status, body = run(f"{base}/{BUCKET}?prefix=x%20&list-type=2")
        assert status == 200 and b"<KeyCount>1<" in body, body
        assert run(f"{base}/{BUCKET}?location")[0] == 200
        with open(path, "ab") as f:
            f.write(bytes(1 << 20))
        status, body = run("-X", "PUT", "--data-binary", "@" + path, f"{base}/{BUCKET}/large")
        assert status == 403 and b"x-amz-content-sha256" in body, body  # too long to be hashed first
        url = Signed(c, "GET", key_path("plain")).presign().target
        p = subprocess.run(["curl", "-sS", base + url], capture_output=True, timeout=60, check=True)
        assert p.stdout == DATA
    return None


BOTO = """
import json, sys, urllib.request, boto3, botocore.config
a = json.loads(sys.argv[1])
def client(**kw):
    return boto3.client("s3", endpoint_url=a["url"], region_name="us-east-1",
                        aws_access_key_id=a["key"], aws_secret_access_key=a["secret"],
                        config=botocore.config.Config(retries={"max_attempts": 0}, **kw))
c, key = client(), a["name"]
c.put_object(Bucket=a["bucket"], Key=key, Body=b"x" * 100000, Metadata={"a": "b  c"})
assert c.get_object(Bucket=a["bucket"], Key=key)["Body"].read() == b"x" * 100000
assert c.list_objects_v2(Bucket=a["bucket"], Prefix=key)["KeyCount"] == 1
for algorithm in ("CRC32", "SHA1", "SHA256"):
    r = c.put_object(Bucket=a["bucket"], Key=key, Body=b"y" * 100000, ChecksumAlgorithm=algorithm)
    got = c.get_object(Bucket=a["bucket"], Key=key, ChecksumMode="ENABLED")
    assert got["Checksum" + algorithm] == r["Checksum" + algorithm] and got["Body"].read() == b"y" * 100000
for version in ("s3", "s3v4"):
    signer = client(signature_version=version)
    url = signer.generate_presigned_url("get_object",
                                        Params={"Bucket": a["bucket"], "Key": key, "ResponseContentType": "text/x y"})
    assert urllib.request.urlopen(url).read() == b"y" * 100000
    url = signer.generate_presigned_url("put_object",
                                        Params={"Bucket": a["bucket"], "Key": key + "2", "ContentType": "text/plain"})
    urllib.request.urlopen(urllib.request.Request(url, data=b"hello", method="PUT",
                                                  headers={"content-type": "text/plain"}))
    assert c.get_object(Bucket=a["bucket"], Key=key + "2")["ContentType"] == "text/plain"
print("ok")
"""


def test_boto3(c):
    """boto3: put, get, list, checksums, presigned in both versions"""
    args = {"url": c.hosts[0].s3, "key": c.access_key, "secret": c.secret_key, "bucket": BUCKET,
            "name": AWKWARD.replace("/../", "/")}
    p = subprocess.run([sys.executable, "-c", BOTO, json.dumps(args)], capture_output=True, timeout=120,
                       check=False, text=True)
    assert p.stdout == "ok\n", p.stderr[-2000:]


def version2_header(c):
    """server.sigv2_header: version 2 in the header as well, and what must not pass"""
    expect(once(c, Signed(c, "PUT", f"/{BUCKET}").sign_v2()), 200)
    meta = {"x-amz-meta-b": "2", "x-amz-meta-a": "1", "content-type": "text/plain"}
    expect(once(c, Signed(c, "PUT", key_path("v2"), headers=meta, body=DATA).sign_v2()), 200)
    assert expect(once(c, Signed(c, "GET", key_path("v2")).sign_v2()), 200).body == DATA
    for change in (lambda r: setattr(r, "method", "DELETE"), lambda r: setattr(r, "path", r.path + "x"),
                   lambda r: r.headers.update({"x-amz-meta-c": "3"}),
                   lambda r: r.headers.update({"content-type": "text/html"}),
                   lambda r: r.query.append(("acl", None)),
                   lambda r: r.headers.update({"date": "Tue, 07 Jul 2009 21:53:04 GMT"})):
        r = Signed(c, "GET", key_path("v2")).sign_v2()
        change(r)
        expect(once(c, r), 403)
    expect(once(c, Signed(c, "GET", key_path("v2"), headers={"x-amz-date": "Bad Date"}).sign_v2()), 403, "AccessDenied")
    expect(ask_bare(c, "authorization: AWS HAHAHA"), 400, "InvalidArgument")


def ask_bare(c, *lines):
    with Wire(c.hosts[0].s3_port) as w:
        w.send(head("GET", f"/{BUCKET}", *lines))
        return w.answer()


def test_version2_header():
    with running("1 host", server="sigv2_header: true\nsigv2_query: false\n") as c:
        version2_header(c)
        expect(once(c, Signed(c, "GET", key_path("v2")).sign_v2(100)), 400, "InvalidRequest")
