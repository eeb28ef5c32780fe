"""test_s3_many.py: DeleteObjects, the tags of objects, GetObjectAttributes; on one host and on three."""
import base64
import concurrent.futures
import hashlib
import re
from xml.sax.saxutils import escape

import pytest

from wire import expect, running

pytestmark = pytest.mark.slow

BUCKET = "many"
NS = 'xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'


def delete(c, keys, quiet=False, headers=None, more=""):
    objects = "".join(f"<Object><Key>{escape(k)}</Key>{more}</Object>" for k in keys)
    body = f"<Delete {NS}>{objects}<Quiet>{str(quiet).lower()}</Quiet></Delete>"
    return c.request("POST", f"/{BUCKET}?delete", body.encode(), headers=headers)


@pytest.fixture(scope="module")
def c(shape):
    with running(shape) as c:
        c.make_bucket(BUCKET)
        yield c


def test_delete_objects(c):
    """Many keys at once: there or not, in order, quiet or not"""
    keys = [f"d/{i:03}" for i in range(300)]
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        for a in pool.map(lambda k: c.put(BUCKET, k, b"x"), keys):
            expect(a, 200)
    a = expect(delete(c, keys[:150] + ["not there"]), 200)
    assert a.body.startswith(b"<?xml") and f"<DeleteResult {NS}>".encode() in a.body, a.body[:200]
    assert re.findall("<Deleted><Key>(.*?)</Key></Deleted>", a.body.decode()) == keys[:150] + ["not there"]
    assert c.list_keys(BUCKET, "prefix=d/") == keys[150:]
    a = expect(delete(c, keys, quiet=True), 200)
    assert b"<Deleted>" not in a.body and b"<Error>" not in a.body, a.body
    assert c.list_keys(BUCKET, "prefix=d/") == []
    expect(delete(c, [f"k{i}" for i in range(1000)], quiet=True), 200)


def test_delete_odd_keys(c):
    """Keys with markup, control characters, Unicode; one that is too long is an error of its own"""
    odd = ["<&>\"'", "a\x01b", "\x1f", "gr\u00fcn \u4e2d\U0001f600", " a ", "a/b//", "a&amp;b"]
    for key in odd:
        expect(c.put(BUCKET, "o" + key, b"x"), 200)
    a = expect(delete(c, ["o" + k for k in odd] + ["k" * 1025]), 200)
    assert a.body.count(b"<Deleted>") == len(odd) and a.body.count(b"<Error>") == 1, a.body
    assert b"<Code>KeyTooLongError</Code>" in a.body
    assert c.list_keys(BUCKET, "prefix=o") == []
    expect(c.put(BUCKET, "o\x02", b"x"), 200)
    expect(c.request("POST", f"/{BUCKET}?delete", b"<Delete><Object><Key>o&#x2;</Key></Object></Delete>"), 200)
    assert c.list_keys(BUCKET, "prefix=o") == []


def test_delete_refusals(c):
    """What is no such document, and what does not match its digests, deletes nothing"""
    expect(c.put(BUCKET, "kept", b"x"), 200)
    bad = [b"", b"x", b"<Delete/>", b"<Delete><Object><Key>kept</Key></Object>",
           b"<Delete><Object><Key></Key></Object></Delete>",
           b"<!DOCTYPE d [<!ENTITY e 'kept'>]><Delete><Object><Key>&e;</Key></Object></Delete>",
           b"<Delete>" + b"<Object><Key>kept</Key></Object>" * 1001 + b"</Delete>"]
    for body in bad:
        expect(c.request("POST", f"/{BUCKET}?delete", body), 400, "MalformedXML")
    wrong = base64.b64encode(hashlib.md5(b"other").digest()).decode()
    expect(delete(c, ["kept"], headers={"Content-MD5": wrong}), 400, "BadDigest")
    expect(delete(c, ["kept"], headers={"Content-MD5": "x"}), 400, "InvalidDigest")
    expect(delete(c, ["kept"], headers={"x-amz-checksum-crc32": "AAAAAA=="}), 400)
    expect(c.request("POST", "/no-such-bucket?delete", b"<Delete><Object><Key>a</Key></Object></Delete>"), 404,
           "NoSuchBucket")
    a = expect(delete(c, ["kept"], more="<ETag>other</ETag>"), 200)
    assert b"<Code>PreconditionFailed</Code>" in a.body, a.body
    a = expect(delete(c, ["kept"], more="<Size>2</Size>"), 200)
    assert b"<Code>PreconditionFailed</Code>" in a.body, a.body
    assert expect(c.get(BUCKET, "kept"), 200).body == b"x"
    a = expect(delete(c, ["kept"], more=f"<ETag>&quot;{hashlib.md5(b'x').hexdigest()}&quot;</ETag><Size>1</Size>"), 200)
    assert b"<Deleted>" in a.body, a.body
    expect(c.get(BUCKET, "kept"), 404)


def tags_body(tags):
    inner = "".join(f"<Tag><Key>{escape(k)}</Key><Value>{escape(v)}</Value></Tag>" for k, v in tags)
    return f"<Tagging {NS}><TagSet>{inner}</TagSet></Tagging>".encode()


def tagging(c, method, key, body=None, **kw):
    return c.request(method, f"{c.path(BUCKET, key)}?tagging", body, **kw)


def tags_of(c, key, **kw):
    a = expect(tagging(c, "GET", key, **kw), 200)
    return re.findall("<Tag><Key>(.*?)</Key><Value>(.*?)</Value></Tag>", a.body.decode())


def test_object_tags(c):
    """PUT, GET and DELETE of tags leave the object as it is"""
    for size in (0, 10, 300000):
        data = bytes(range(256)) * (size // 256) + b"x" * (size % 256)
        key = f"tagged/{size}"
        put = expect(c.put(BUCKET, key, data, headers={"x-amz-meta-a": "1", "x-amz-tagging": "old=1"}), 200)
        was = expect(c.head(BUCKET, key), 200).headers
        assert tags_of(c, key) == [("old", "1")]
        expect(tagging(c, "PUT", key, tags_body([("new", "2"), ("two", "")])), 200)
        for host in range(len(c.hosts)):
            assert tags_of(c, key, host=host) == [("new", "2"), ("two", "")]
            got = expect(c.get(BUCKET, key, host=host), 200)
            assert got.body == data and got.headers["ETag"] == put.headers["ETag"], got.headers
            assert got.headers["x-amz-meta-a"] == "1" and got.headers["x-amz-tagging-count"] == "2", got.headers
            assert got.headers["Last-Modified"] == was["Last-Modified"], (got.headers, was)
        expect(tagging(c, "DELETE", key), 204)
        assert tags_of(c, key) == []
        assert "x-amz-tagging-count" not in expect(c.head(BUCKET, key), 200).headers
        assert expect(c.get(BUCKET, key), 200).body == data
        expect(c.delete(BUCKET, key), 204)
        for method, body in (("GET", None), ("PUT", tags_body([])), ("DELETE", None)):
            expect(tagging(c, method, key, body), 404, "NoSuchKey")


def test_tag_refusals(c):
    """Limits of tags, and documents that are none"""
    expect(c.put(BUCKET, "t", b"x", headers={"x-amz-tagging": "a=1"}), 200)
    for tags in ([(f"k{i}", "") for i in range(11)], [("a", "1"), ("a", "2")], [("", "1")], [("k" * 129, "1")],
                 [("k", "v" * 257)], [("aws:x", "1")], [("a\tb", "1")]):
        expect(tagging(c, "PUT", "t", tags_body(tags)), 400, "BadRequest" if len(tags) > 10 else "InvalidTag")
    for body in (b"", b"x", b"<Tagging/>", b"<Tagging><TagSet><Tag><Key>a</Key></Tag></TagSet></Tagging>",
                 b"<Tags><TagSet/></Tags>", b"<Tagging><TagSet><Tog/></TagSet></Tagging>"):
        expect(tagging(c, "PUT", "t", body), 400, "MalformedXML")
    assert tags_of(c, "t") == [("a", "1")]
    longest = [(chr(65 + i) * 128, chr(97 + i) * 256) for i in range(10)]
    expect(tagging(c, "PUT", "t", tags_body(longest)), 200)
    assert tags_of(c, "t") == longest
    expect(tagging(c, "PUT", "t", tags_body([("b", "1"), ("a", "2"), ("aa", "")])), 200)
    assert tags_of(c, "t") == [("a", "2"), ("aa", ""), ("b", "1")]


def test_attributes(c):
    """GetObjectAttributes"""
    data = b"hello"
    expect(c.put(BUCKET, "attr", data, headers={"x-amz-storage-class": "STANDARD_IA"}), 200)

    def ask(what, status=200, code=None):
        return expect(c.request("GET", f"/{BUCKET}/attr?attributes", headers={"x-amz-object-attributes": what}), status,
                      code)

    a = ask("ETag,ObjectSize, StorageClass,ObjectParts,Checksum")
    text = a.body.decode()
    assert f"<GetObjectAttributesResponse {NS}>" in text and f"<ETag>{hashlib.md5(data).hexdigest()}</ETag>" in text, \
        text
    assert "<ObjectSize>5</ObjectSize>" in text and "<StorageClass>STANDARD_IA</StorageClass>" in text, text
    assert "Last-Modified" in a.headers
    assert "ETag" not in ask("ObjectSize").body.decode()
    ask("Etag", 400, "InvalidArgument")
    ask("", 400, "InvalidArgument")
    expect(c.request("GET", f"/{BUCKET}/attr?attributes"), 400, "InvalidArgument")
    expect(c.request("GET", f"/{BUCKET}/none?attributes", headers={"x-amz-object-attributes": "ETag"}), 404,
           "NoSuchKey")
