"""test_s3_meta.py: what stands beside an object's bytes: tags, overridden headers, parts, conditions of DELETE, keys
that are no text; on one host and on three."""
import email.header
import urllib.parse
import xml.etree.ElementTree

import pytest

from sign import Signed
from uploads import Upload
from wire import Wire, ask, expect, running

BUCKET = "meta"


@pytest.fixture(scope="module")
def c(shape):
    with running(shape) as c:
        c.make_bucket(BUCKET)
        yield c


def test_overrides(c):
    """response-* replace what is stored, for one answer"""
    stored = {"Content-Type": "text/a", "Content-Encoding": "gzip", "Cache-Control": "no-cache", "Expires": "tomorrow"}
    expect(c.put(BUCKET, "over", b"body", headers=stored), 200)
    asked = {"content-type": "text/b", "content-encoding": "br", "content-disposition": 'attachment; filename="a b"',
             "content-language": "de", "cache-control": "max-age=1", "expires": "yesterday"}
    query = urllib.parse.urlencode({f"response-{k}": v for k, v in asked.items()})
    for method in ("GET", "HEAD"):
        a = expect(c.request(method, f"/{BUCKET}/over?{query}"), 200)
        for name, value in asked.items():
            assert a.headers.get_all(name) == [value], (name, a.headers)
    a = expect(c.get(BUCKET, "over"), 200)
    for name, value in stored.items():
        assert a.headers.get_all(name) == [value], (name, a.headers)
    assert "Content-Disposition" not in a.headers
    a = expect(c.request("GET", f"/{BUCKET}/over?response-expires=a%0d%0ax-evil:1"), 200)
    assert "x-evil" not in a.headers, a.headers


def test_part_number(c):
    """An object of one PUT is one part"""
    expect(c.put(BUCKET, "part", b"0123456789"), 200)
    a = expect(c.request("GET", f"/{BUCKET}/part?partNumber=1"), 206)
    assert a.body == b"0123456789" and a.headers["Content-Range"] == "bytes 0-9/10", a.headers
    assert expect(c.request("HEAD", f"/{BUCKET}/part?partNumber=1"), 206).headers["Content-Length"] == "10"
    expect(c.request("GET", f"/{BUCKET}/part?partNumber=2"), 416, "InvalidPartNumber")
    for bad in ("0", "10001", "x", "", "-1", "1.0", "99999999999"):
        expect(c.request("GET", f"/{BUCKET}/part?partNumber={bad}"), 400, "InvalidArgument")
    expect(c.request("GET", f"/{BUCKET}/part?partNumber=1", headers={"Range": "bytes=0-1"}), 400, "InvalidRequest")
    expect(c.put(BUCKET, "none", b""), 200)
    expect(c.request("GET", f"/{BUCKET}/none?partNumber=1"), 200)


def test_tagging_header(c):
    """x-amz-tagging is stored, counted, and refused where S3 refuses it"""
    expect(c.put(BUCKET, "tagged", b"x", headers={"x-amz-tagging": "a=1&b=c%20d"}), 200)
    for method in ("GET", "HEAD"):
        a = expect(c.request(method, f"/{BUCKET}/tagged"), 200)
        assert a.headers["x-amz-tagging-count"] == "2", a.headers
        assert not [name for name in a.headers if name.startswith(":")], a.headers
    expect(c.put(BUCKET, "bad", b"x", headers={"x-amz-tagging": "a=1&a=2"}), 400, "InvalidTag")
    expect(c.put(BUCKET, "bad", b"x", headers={"x-amz-tagging": "&".join(f"k{i}=v" for i in range(11))}), 400,
           "BadRequest")
    expect(c.get(BUCKET, "bad"), 404, "NoSuchKey")
    expect(c.put(BUCKET, "tagged", b"x"), 200)
    assert "x-amz-tagging-count" not in expect(c.head(BUCKET, "tagged"), 200).headers


def test_content_encoding(c):
    """aws-chunked is no coding of the object"""
    for sent, kept in (("aws-chunked", None), ("gzip, aws-chunked", "gzip"), ("AWS-Chunked,gzip , br", "gzip,br"),
                       ("gzip,  br", "gzip,  br"), ("gzip", "gzip")):
        expect(c.put(BUCKET, "coded", b"x", headers={"Content-Encoding": sent}), 200)
        assert expect(c.head(BUCKET, "coded"), 200).headers["Content-Encoding"] == kept, sent


def test_conditional_delete(c):
    """DELETE with If-Match, x-amz-if-match-size and -last-modified-time"""
    def removes(headers, status, code=None):
        a = expect(c.put(BUCKET, "cond", b"four"), 200)
        there = expect(c.head(BUCKET, "cond"), 200)
        headers = {k: v.format(etag=a.headers["ETag"], time=there.headers["Last-Modified"]) for k, v in headers.items()}
        expect(c.delete(BUCKET, "cond", headers=headers), status, code)
        expect(c.get(BUCKET, "cond"), 404 if status == 204 else 200)
        expect(c.delete(BUCKET, "cond"), 204)
        expect(c.delete(BUCKET, "cond", headers=headers), 404 if status != 400 else 400)  # nothing is there to compare

    size, when = "x-amz-if-match-size", "x-amz-if-match-last-modified-time"
    removes({"If-Match": "{etag}"}, 204)
    removes({"If-Match": "*"}, 204)
    removes({"If-Match": '"other"'}, 412, "PreconditionFailed")
    removes({size: "4"}, 204)
    removes({size: "5"}, 412, "PreconditionFailed")
    removes({size: "four"}, 400, "InvalidArgument")
    removes({when: "{time}"}, 204)
    removes({when: "Sun, 30 Nov 2025 16:53:49 GMT"}, 412, "PreconditionFailed")
    removes({when: "then"}, 400, "InvalidArgument")
    removes({"If-Match": "{etag}", size: "5"}, 412, "PreconditionFailed")
    removes({"If-None-Match": "*"}, 400, "InvalidRequest")


def test_put_unless_same(c):
    """PUT with If-None-Match and an ETag"""
    a = expect(c.put(BUCKET, "same", b"one"), 200)
    expect(c.put(BUCKET, "same", b"two", headers={"If-None-Match": a.headers["ETag"]}), 412, "PreconditionFailed")
    assert expect(c.get(BUCKET, "same"), 200).body == b"one"
    expect(c.put(BUCKET, "same", b"two", headers={"If-None-Match": '"other"'}), 200)
    assert expect(c.get(BUCKET, "same"), 200).body == b"two"


def test_metadata_that_is_no_ascii(c):
    """2 KiB of user metadata, counted as text: RFC 2047 words and raw UTF-8 come back as they were sent"""
    def words(text):
        return email.header.Header(text, "utf-8", maxlinelen=75).encode().replace("\n", "")

    text = "gr\u00fcn \u4e2d\u6587 \U0001f600 " * 120
    text = text.encode()[:2045].decode(errors="ignore")
    for value in (words(text), words("\u00e4"), "=?UTF-8?Q?=C3=A4?=", "\u00e4\u4e2d".encode().decode("latin-1")):
        expect(c.put(BUCKET, "words", b"x", headers={"x-amz-meta-a": value}), 200)
        for host in range(len(c.hosts)):
            assert expect(c.head(BUCKET, "words", host=host), 200).headers["x-amz-meta-a"] == value
    expect(c.put(BUCKET, "words", b"x", headers={"x-amz-meta-a": words(text + "more!")}), 400, "MetadataTooLarge")


def signed(c, method, path, status, code=None, headers=None, **kw):
    """One request whose signature covers the headers as they are sent"""
    request = Signed(c, method, path, headers=headers, **kw)
    with Wire(request.port) as w:
        return expect(request.sign().send(w), status, code)


def test_empty_headers(c):
    """An x-amz-* header without a value was not sent, and its signature holds; but where S3 refuses it, or it is a
    guard"""
    names = ("acl", "grant-read", "grant-full-control", "tagging", "storage-class", "server-side-encryption",
             "website-redirect-location",
             "server-side-encryption-aws-kms-key-id", "server-side-encryption-customer-algorithm",
             "server-side-encryption-context",
             "object-lock-mode", "object-lock-retain-until-date", "object-lock-legal-hold", "checksum-algorithm",
             "sdk-checksum-algorithm",
             "trailer", "metadata-directive", "tagging-directive", "security-token", "bypass-governance-retention")
    empty = {f"x-amz-{name}": "" for name in names}
    source = {"x-amz-copy-source": f"/{BUCKET}/empty"}
    signed(c, "PUT", f"/{BUCKET}/empty", 200, headers=empty | {"x-amz-meta-none": ""}, body=b"x")
    a = expect(c.get(BUCKET, "empty"), 200)
    assert (a.body == b"x" and a.headers["x-amz-meta-none"] == ""
            and a.headers["x-amz-storage-class"] in (None, "STANDARD")), a.headers
    signed(c, "PUT", f"/{BUCKET}/empty-copy", 200, headers=empty | source)
    assert expect(c.get(BUCKET, "empty-copy"), 200).headers["x-amz-meta-none"] == ""
    a = signed(c, "POST", f"/{BUCKET}/empty-parts", 200, headers=empty, query=[("uploads", None)])
    upload = a.body.partition(b"<UploadId>")[2].partition(b"<")[0].decode()
    signed(c, "DELETE", f"/{BUCKET}/empty-parts", 204, headers=empty, query=[("uploadId", upload)])
    signed(c, "PUT", "/empty-headers", 200,
           headers=empty | {"x-amz-object-ownership": "", "x-amz-bucket-object-lock-enabled": ""})
    private = expect(c.request("GET", f"/{BUCKET}/empty?acl"), 200).body
    for path in ("/empty-headers", f"/{BUCKET}/empty"):
        signed(c, "PUT", path, 400, "MissingSecurityHeader", headers={"x-amz-acl": ""}, query=[("acl", None)])
        signed(c, "PUT", path, 200, headers={"x-amz-acl": "", "x-amz-grant-read": ""}, query=[("acl", None)],
               body=private)
    presigned = Signed(c, "PUT", f"/{BUCKET}/empty", [("x-amz-acl", ""), ("X-Amz-Security-Token", "")],
                       body=b"y").presign()
    with Wire(presigned.port) as w:
        expect(presigned.send(w), 200)
    for headers, status in (({"x-amz-copy-source": ""}, 400), ({"x-amz-checksum-crc32": ""}, 400),
                            ({"x-amz-write-offset-bytes": ""}, 501),
                            ({"x-amz-expected-bucket-owner": ""}, 403),
                            (source | {"x-amz-source-expected-bucket-owner": ""}, 403),
                            (source | {"x-amz-copy-source-if-match": ""}, 412)):
        signed(c, "PUT", f"/{BUCKET}/empty", status, headers=headers, body=b"" if source.items() <= headers.items()
               else b"z")
    signed(c, "DELETE", f"/{BUCKET}/empty", 400, "InvalidArgument", headers={"x-amz-if-match-size": ""})
    assert expect(c.get(BUCKET, "empty"), 200).body == b"y"


def test_error_documents(c):
    """Errors are S3's to the letter: elements, message, request id; HEAD has the status alone"""
    table = [("GET", f"/{BUCKET}/a%20b", {}, 404, "NoSuchKey", "The specified key does not exist.", {"Key": "a b"}),
             ("GET", "/no-such-bucket/a", {}, 404, "NoSuchBucket", "The specified bucket does not exist",
              {"BucketName": "no-such-bucket"}),
             ("DELETE", "/", {}, 405, "MethodNotAllowed", "The specified method is not allowed against this resource.",
              {}),
             ("GET", f"/{BUCKET}/there", {"Range": "bytes=9-"}, 416, "InvalidRange",
              "The requested range is not satisfiable", {"RangeRequested": "bytes=9-", "ActualObjectSize": "5"}),
             ("GET", f"/{BUCKET}/there", {"If-Match": "x"}, 412, "PreconditionFailed",
              "At least one of the pre-conditions you specified did not hold", {"Condition": "If-Match"}),
             ("GET", f"/{BUCKET}?policy", {}, 404, "NoSuchBucketPolicy", "The bucket policy does not exist", {}),
             ("PUT", f"/{BUCKET}/there", {"Content-MD5": "x"}, 400, "InvalidDigest",
              "The Content-MD5 you specified was invalid.", {}),
             ("PUT", f"/{BUCKET}/there?renameObject", {}, 501, "NotImplemented",
              "The operation RenameObject is not offered by this server.", {})]
    expect(c.put(BUCKET, "there", b"there"), 200)
    for method, path, headers, status, code, message, details in table:
        a = expect(c.request(method, path, headers=headers), status, code)
        assert a.body.startswith(b'<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>'), a.body
        found = {e.tag: e.text for e in xml.etree.ElementTree.fromstring(a.body)}
        assert found == {"Code": code, "Message": message, "Resource": path.partition("?")[0],
                         "RequestId": a.headers["x-amz-request-id"],
                         "HostId": a.headers["x-amz-id-2"], **details}, found
        assert a.headers["Content-Type"] == "application/xml", a.headers
        if method == "GET" and "?" not in path:
            a = c.request("HEAD", path, headers=headers)
            assert (a.status, a.body) == (status, b"") and a.headers["x-amz-request-id"], a


def test_keys_are_bytes(c):
    """Keys that are no UTF-8 are stored, listed and deleted like others"""
    odd = ["%FF", "%C3", "%C0%AF", "%ED%A0%80", "%F4%90%80%80", "a%FEb", "%01%80/"]
    for i, key in enumerate(odd):
        expect(ask(c, "PUT", f"/{BUCKET}/odd%2F{key}", body=str(i).encode()), 200)
    for i, key in enumerate(odd):
        assert expect(ask(c, "GET", f"/{BUCKET}/odd/{key}"), 200).body == str(i).encode()
    listed = expect(c.request("GET", f"/{BUCKET}?list-type=2&prefix=odd/&encoding-type=url"), 200).body.decode()
    for key in odd:
        assert f"<Key>odd/{key}</Key>" in listed, (key, listed)
    plain = expect(c.request("GET", f"/{BUCKET}?list-type=2&prefix=odd/"), 200).body
    plain.decode()  # well-formed whatever the keys are
    for key in odd:
        expect(ask(c, "DELETE", f"/{BUCKET}/odd/{key}"), 204)
    assert c.list_keys(BUCKET, "prefix=odd/") == []


def test_long_metadata_names(c):
    """Names of metadata have no limit but the 2 KiB that they share with the values"""
    def shown(key):
        return {k: v for k, v in expect(c.head(BUCKET, key), 200).headers.items() if k.startswith("x-amz-meta-")}

    meta = {"x-amz-meta-" + name: value for name, value in (("a" * 245, "1"), ("a" * 246, ""), ("b" * 1500, "x:y"))}
    expect(c.put(BUCKET, "long", b"x", headers=meta), 200)
    expect(c.request("PUT", f"/{BUCKET}/long?tagging", "<Tagging><TagSet/></Tagging>"), 200)
    source = {"x-amz-copy-source": f"{BUCKET}/long"}
    expect(c.put(BUCKET, "long-copy", b"", headers=source), 200)
    up = Upload(c, BUCKET, "long-parts", meta)
    up.put(1, b"x")
    expect(up.complete(), 200)
    assert shown("long") == shown("long-copy") == shown("long-parts") == meta
    expect(c.put(BUCKET, "long-copy", b"", headers={**source, "x-amz-metadata-directive": "REPLACE"}), 200)
    assert shown("long-copy") == {}
    expect(c.put(BUCKET, "long", b"x", headers={"x-amz-meta-" + "a" * 2048: "v"}), 400, "MetadataTooLarge")
