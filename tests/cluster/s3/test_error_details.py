"""test_error_details.py: the elements that S3 adds to its error documents, and retention dates."""

import base64
import hashlib
import xml.etree.ElementTree

import pytest

from sign import Signed
from wire import Wire, expect, running, xml_of

PAST = "Mon, 01 Jan 2001 00:00:00 GMT"


def carries(answer, status, code, **elements):
    root = xml.etree.ElementTree.fromstring(expect(answer, status, code).body)
    for name, value in elements.items():
        assert [e.text for e in root.findall(name)] == [value], (name, value, answer.body)


def upload(c, key):
    """Uploads one part; returns the upload's target and the document that completes it."""
    upload_id = xml_of(expect(c.request("POST", f"/errors/{key}?uploads"), 200)).findtext("UploadId")
    target = f"/errors/{key}?uploadId={upload_id}"
    etag = expect(c.request("PUT", target + "&partNumber=1", b"part"), 200).headers["etag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    return target, f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()


@pytest.fixture(scope="module")
def c():
    with running("1 host") as c:
        c.make_bucket("errors", headers={"x-amz-bucket-object-lock-enabled": "true"})
        expect(c.put("errors", "k", b"hello"), 200)
        yield c


def test_conditions(c):
    """Every 412 names the header that did not hold"""

    def fails(method, target, name, value, others=None, body=None):
        answer = c.request(method, target, body, headers={**(others or {}), name: value})
        carries(answer, 412, "PreconditionFailed", Condition=name)

    seen = expect(c.head("errors", "k"), 200).headers
    source = {"x-amz-copy-source": "errors/k"}
    target, parts = upload(c, "k")
    fails("GET", "/errors/k", "If-Match", '"0"', {"If-Unmodified-Since": PAST})
    fails("GET", "/errors/k", "If-Unmodified-Since", PAST, {"If-None-Match": '"0"'})
    for name, value in (("If-Match", '"0"'), ("If-None-Match", "*")):
        fails("PUT", "/errors/k", name, value, body=b"x")
        fails("PUT", "/errors/k", name, value, {**source, "x-amz-metadata-directive": "REPLACE"})
        fails("POST", target, name, value, body=parts)
    for to in ("/errors/copy", target + "&partNumber=2"):
        fails("PUT", to, "x-amz-copy-source-If-Match", '"0"', source)
        fails("PUT", to, "x-amz-copy-source-If-None-Match", seen["etag"], {**source, "x-amz-copy-source-if-match": "*"})
        fails("PUT", to, "x-amz-copy-source-If-Unmodified-Since", PAST, source)
        fails("PUT", to, "x-amz-copy-source-If-Modified-Since", seen["last-modified"], source)
    right = {"If-Match": "*", "x-amz-if-match-size": "5", "x-amz-if-match-last-modified-time": seen["last-modified"]}
    for query in ("", "?versionId=" + seen["x-amz-version-id"]):
        for name, value in zip(right, ('"0"', "6", PAST), strict=True):
            fails("DELETE", "/errors/k" + query, name, value, right)


def test_unsigned_headers(c):
    """AccessDenied lists the headers that the signature leaves out"""
    for sign in (Signed.sign, Signed.presign):
        request = sign(Signed(c, "PUT", "/errors/no", headers={"x-amz-meta-signed": "1"}))
        request.headers.update({"x-amz-acl": "private", "x-amz-meta-a": "1"})
        with Wire(request.port) as wire:
            carries(request.send(wire), 403, "AccessDenied", HeadersNotSigned="x-amz-acl, x-amz-meta-a")


def test_ranges(c):
    """A wrong range tells the object's size or its number of parts"""
    answer = c.get("errors", "k", headers={"Range": "bytes=5-9"})
    carries(answer, 416, "InvalidRange", RangeRequested="bytes=5-9", ActualObjectSize="5")
    target, parts = upload(c, "parts")
    copy = {"x-amz-copy-source": "errors/k", "x-amz-copy-source-range": "bytes=0-9"}
    answer = c.request("PUT", target + "&partNumber=2", headers=copy)
    carries(answer, 400, "InvalidRange", RangeRequested="bytes=0-9", ActualObjectSize="5")
    expect(c.request("POST", target, parts), 200)
    for key in ("k", "parts"):
        answer = c.request("GET", f"/errors/{key}?partNumber=2")
        carries(answer, 416, "InvalidPartNumber", PartNumberRequested="2", ActualPartCount="1")
        expect(c.request("HEAD", f"/errors/{key}?partNumber=2"), 416)


def test_digests(c):
    """A wrong digest is answered with the one that was sent and the one that was calculated"""
    body, wrong = b"<Tagging><TagSet/></Tagging>", bytes(range(16))
    md5, sha256 = base64.b64encode(hashlib.md5(body).digest()).decode(), hashlib.sha256(body).hexdigest()
    for target in ("/errors/no", "/errors/k?tagging", upload(c, "no")[0] + "&partNumber=1"):
        answer = c.request("PUT", target, body, headers={"Content-MD5": base64.b64encode(wrong).decode()})
        carries(answer, 400, "BadDigest", ExpectedDigest=wrong.hex(), CalculatedDigest=md5)
    request = Signed(c, "PUT", "/errors/no", body=body).sign("0" * 64)
    hashes = {"ClientComputedContentSHA256": "0" * 64, "S3ComputedContentSHA256": sha256}
    with Wire(request.port) as wire:
        carries(request.send(wire), 400, "XAmzContentSHA256Mismatch", **hashes)


def test_missing_things(c):
    """404 names the version or upload that is missing"""
    other = "1" * 32
    carries(c.request("GET", f"/errors/k?versionId={other}"), 404, "NoSuchVersion", Key="k", VersionId=other)
    carries(c.request("GET", f"/errors/k?uploadId={other}"), 404, "NoSuchUpload", UploadId=other)


def test_retention_dates(c):
    """RetainUntilDate comes back to the millisecond"""
    header, date = "x-amz-object-lock-retain-until-date", "2099-01-02T03:04:05.{}Z".format
    expect(c.put("errors", "kept", b"", headers={"x-amz-object-lock-mode": "COMPLIANCE", header: date("007")}), 200)
    assert c.head("errors", "kept").headers[header] == date("007")
    for sent, status, kept in (("12", 200, "120"), ("345678", 200, "345"), ("344", 403, "345")):
        body = f"<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>{date(sent)}</RetainUntilDate></Retention>"
        expect(c.request("PUT", "/errors/kept?retention", body.encode()), status)
        assert xml_of(c.request("GET", "/errors/kept?retention")).findtext("RetainUntilDate") == date(kept)
