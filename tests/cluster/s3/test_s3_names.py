"""test_s3_names.py: how clients spell names and dates: keys of any bytes in paged lists, '+' in a copy source and in
a signed query, the Host header, and dates with a time zone."""
import base64
import datetime
import email.utils
import hmac
import re
from urllib.parse import quote, unquote_to_bytes

import pytest

from sign import EMPTY, Signed
from wire import Wire, expect, running

pytestmark = pytest.mark.slow

KEYS = sorted([
    b"a", b"a\x01", b"a\x01\x01", b"a\x02", b"a\r", b"a\x1f/x", b"a b", b"a&#x1;", b"a+", b"ab", b"a\x80", b"a\x80/1",
    b"a\x80/2", b"a\x81", b"a\xc3", "aü".encode(), "a\ufffd".encode(), "a\ufffe".encode(), "a\uffff".encode(),
    b"a\xfe", b"a\xff", b"a\xff\xff", b"a\xff\xffz", b"a[kofn-bytes:ff]", b"b", b"\x80" * 1024, b"\xff", b"\xff/x",
    b"\xff\xff", b"a\x01z", b"c/" + b"\xff" * 50])
ENTITIES = {"amp": "&", "lt": "<", "gt": ">", "quot": '"'}


def texts(body, element, url=False):
    """The contents of these elements as bytes. Python's XML parser refuses references to control characters."""
    def character(m):
        return ENTITIES.get(m[1]) or chr(int(m[1].replace("#x", "0x").lstrip("#"), 0))

    found = re.findall(f"<{element}>(.*?)</", body.decode())
    return [unquote_to_bytes(t) if url else re.sub("&(.*?);", character, t).encode() for t in found]


def shown(key, url):
    """Without encoding-type=url, a list shows each byte that is not UTF-8 as U+FFFD."""
    return key if url else re.sub("[\udc80-\udcff]", "\ufffd", key.decode(errors="surrogateescape")).encode()


def page_through(c, query, markers, url):
    seen, more = [], ""
    for _ in range(2 * len(KEYS)):
        body = expect(c.request("GET", f"/paged?{query}{more}" + "&encoding-type=url" * url), 200).body
        seen += texts(body, "Key", url) + texts(body, "CommonPrefixes><Prefix", url)
        if b"<IsTruncated>false" in body:
            return seen
        more = "".join(f"&{name}={quote(v)}" for name, element in markers.items() for v in texts(body, element, url))
        more = more or f"&marker={quote(seen[-1])}"
    raise AssertionError(f"{query} does not end: {seen}")


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", server="sigv2_header: true\n") as c:
        c.make_bucket("names")
        expect(c.put("names", "k", b"k"), 200)
        yield c


def test_plus(c):
    """'+' is a space in a copy source and in a signed query, and a plus in a path"""
    etags = {path: expect(c.request("PUT", f"/names/{path}", path), 200).headers["etag"] for path in ("a%20b", "a+b")}
    upload = texts(c.request("POST", "/names/copy?uploads").body, "UploadId")[0].decode()
    for source, path in (("a+b", "a%20b"), ("a%20b", "a%20b"), ("a%2Bb", "a+b"), ("a+b?versionId=null", "a%20b")):
        for target in ("/names/copy", f"/names/copy?partNumber=1&uploadId={upload}"):
            a = expect(c.request("PUT", target, headers={"x-amz-copy-source": f"/names/{source}"}), 200)
            assert texts(a.body, "ETag") == [etags[path].encode()], (source, target)
    value = "attachment; filename=c++ notes.txt"
    for sign in (Signed.sign_v2, Signed.presign):
        url = sign(Signed(c, "GET", "/names/a+b", [("response-content-disposition", value)]), 600).target
        for spelling in (url, url.replace("%20", "+")):
            a = expect(c.request("GET", spelling, auth=False), 200)
            assert (a.body, a.headers["content-disposition"]) == (b"a+b", value)
        expect(c.request("GET", url.replace("c%2B%2B", "c++"), auth=False), 403, "SignatureDoesNotMatch")
    url = Signed(c, "PUT", "/names/copy", [("x-amz-meta-note", value)]).presign().target
    expect(c.request("PUT", url.replace("%20", "+"), b"x", auth=False), 200)
    assert c.head("names", "copy").headers["x-amz-meta-note"] == value


def send(request):
    with Wire(request.port) as w:
        return request.send(w)


def test_host_header(c):
    """A hostname that cannot be a bucket's means path style; capitals and a trailing dot do not count"""
    for hostname, path in (("s3.localhost", "/names/k"), ("S3.localhost.:9000", "/names/k"), ("localhost.", "/names/k"),
                           ("my_store.localhost", "/names/k"), ("x" * 64 + ".localhost", "/names/k"),
                           ("NAMES.localhost", "/k"), ("names.localhost.", "/k"), ("Names.LOCALHOST.:9000", "/k")):
        v2 = Signed(c, "GET", "/names/k", headers={"host": hostname}).sign_v2(600)
        v2.path = path
        for request in (v2, Signed(c, "GET", path, headers={"host": hostname}).sign()):
            assert expect(send(request), 200).body == b"k", hostname
    assert b"<Buckets>" in expect(c.request("GET", "/", headers={"Host": "s3.localhost"}), 200).body
    # A request for a missing bucket must not reach the bucket that its key happens to start with.
    expect(c.request("DELETE", "/names/k", headers={"Host": "missing.localhost"}), 404, "NoSuchBucket")


def test_zones(c):
    """Dates with a time zone count in both signatures and in the conditions of reads and copies"""
    text = email.utils.format_datetime
    for hours in (8, -3.5):
        for minutes, status in ((0, 200), (-60, 403)):
            when = zoned(hours, minutes)
            v4 = Signed(c, "GET", "/names/k", headers={"date": text(when), "x-amz-content-sha256": EMPTY})
            v4.now, names = when.astimezone(datetime.timezone.utc), sorted(v4.headers)
            v4.headers["authorization"] = (
                f"AWS4-HMAC-SHA256 Credential={v4.access}/{v4.scope}, SignedHeaders={';'.join(names)}, "
                f"Signature={v4._signature([], names, EMPTY)}")
            expect(send(v4), status)
            mac = hmac.digest(c.secret_key.encode(), f"GET\n\n\n{text(when)}\n/names/k".encode(), "sha1")
            v2 = {"Date": text(when), "Authorization": f"AWS {c.access_key}:{base64.b64encode(mac).decode()}"}
            expect(c.request("GET", "/names/k", headers=v2, auth=False), status)
        for name, minutes, read, copy in (("if-modified-since", 0, 304, 412), ("if-modified-since", -60, 200, 200),
                                          ("if-unmodified-since", 0, 200, 200), ("if-unmodified-since", -60, 412, 412)):
            date = text(zoned(hours, minutes))
            expect(c.get("names", "k", headers={name: date}), read)
            guarded = {"x-amz-copy-source": "/names/k", f"x-amz-copy-source-{name}": date}
            expect(c.put("names", "copy", None, headers=guarded), copy)


def zoned(hours, minutes_from_now=0):
    now = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=hours)))
    return now + datetime.timedelta(minutes=minutes_from_now)


def test_paging(c):
    """Every list, paged one entry at a time, shows every key once, whatever its bytes"""
    c.make_bucket("paged")
    enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    expect(c.request("PUT", "/paged?versioning", enabled), 200)
    for key in KEYS * 2:
        expect(c.put("paged", key, b"x"), 200)
        upload = texts(expect(c.request("POST", c.path("paged", key) + "?uploads"), 200).body, "UploadId")[0]
        parts = expect(c.request("GET", c.path("paged", key) + "?uploadId=" + upload.decode()), 200)
        assert texts(parts.body, "Key") == [shown(key, False)], parts.body
    assert b"<Key>a&#x1;</Key>" in c.request("GET", "/paged").body
    for query, copies, markers in (
            ("max-keys=1", 1, {"marker": "NextMarker"}),
            ("list-type=2&max-keys=1", 1, {"continuation-token": "NextContinuationToken"}),
            ("versions&max-keys=1", 2, {"key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker"}),
            ("uploads&max-uploads=1", 2, {"key-marker": "NextKeyMarker", "upload-id-marker": "NextUploadIdMarker"})):
        for prefix, delimiter in ((b"", b""), (b"", b"/"), (b"", b"\xff"), (b"a", b"\x01"), (b"a\xff", b""),
                                  (b"a\x01", b"")):
            rests = [k[len(prefix):] for k in KEYS if k.startswith(prefix)]
            groups = {r: r.partition(delimiter)[0] + delimiter for r in rests if delimiter and delimiter in r}
            entries = sorted([r for r in rests if r not in groups] * copies + list(set(groups.values())))
            for url in (False, True):
                whole = f"{query}&prefix={quote(prefix)}&delimiter={quote(delimiter)}"
                seen = page_through(c, whole, markers, url)
                assert seen == [shown(prefix + e, url) for e in entries], (whole, url, [k[:20] for k in seen])
    behind = c.request("GET", "/paged?uploads&key-marker=a&encoding-type=url").body
    assert texts(behind, "Key", True) == sorted(k for k in KEYS * 2 if k > b"a"), behind
