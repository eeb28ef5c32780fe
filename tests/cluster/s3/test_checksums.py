"""test_checksums.py: every checksum algorithm in headers, trailers, forms, copies and uploads, and the default one."""
import random
import urllib.parse

import pytest

from checksums import (
    ALGORITHMS,
    ASK,
    BUCKET,
    PARTS,
    WHOLE,
    composite,
    copy,
    full,
    header,
    listing,
    sent,
    stored,
    sums,
    sums_in,
    text,
)
from forms import multipart, policy_of, post, sign_v2
from uploads import Upload
from wire import expect, running, xml_of

pytestmark = pytest.mark.slow

DATA = random.Random(1).randbytes(300_007)


def attributes(c, key):
    asked = {"x-amz-object-attributes": "Checksum,ObjectParts"}
    return xml_of(expect(c.request("GET", f"/{BUCKET}/{key}?attributes", headers=asked), 200))


def trailer(data, checksum):
    """Returns the body and the headers of a request that sends `checksum` behind `data`."""
    (name, value), = checksum.items()
    body = (b"%x\r\n%b\r\n" % (len(data), data) if data else b"") + f"0\r\n{name}:{value}\r\n\r\n".encode()
    return body, {"x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "x-amz-trailer": name,
                  "x-amz-decoded-content-length": str(len(data))}


def by_header(c, key, data, checksum):
    return c.put(BUCKET, key, data, headers=checksum)


def by_trailer(c, key, data, checksum):
    return by_header(c, key, *trailer(data, checksum))


def by_form(c, key, data, checksum):
    fields = {"key": key, "success_action_status": "200"}
    signature = sign_v2(c, policy_of([{"bucket": BUCKET}] + [{k: v} for k, v in fields.items()]))
    return post(c, multipart([*fields.items(), *checksum.items(), *signature], data), BUCKET)


@pytest.fixture(scope="module")
def c():
    with running("3 hosts") as c:
        c.make_bucket(BUCKET)
        yield c


def test_objects(c):
    """Every algorithm is verified and stored, however it is sent"""
    for send, code in ((by_header, "BadDigest"), (by_trailer, "BadDigest"), (by_form, "XAmzContentChecksumMismatch")):
        for a in ALGORITHMS:
            for data in (b"", DATA):
                assert sums(send(c, a, data, sent(a, data))) == stored(c, a) == full(a, data), (send, a)
            expect(send(c, "wrong", b"x", sent(a, b"y")), 400, code)
        expect(send(c, "wrong", b"x", {header("md4"): text("MD5", b"x")}), 400, "InvalidRequest")
    expect(c.head(BUCKET, "wrong"), 404)


def test_copies(c):
    """A copy keeps the source's checksum, or computes the one that it is asked for"""
    expect(c.put(BUCKET, "source", DATA), 200)
    for a in ALGORITHMS:
        assert copy(c, "source", "source", {header("algorithm"): a}) == stored(c, "source") == full(a, DATA), a
        assert copy(c, "source", "copy") == sums_in(attributes(c, "copy").find("Checksum")) == full(a, DATA), a


def test_defaults(c):
    """An object that comes without a checksum gets CRC64NVME"""
    for send in (by_header, by_form):
        for data in (b"", b"x", DATA):
            assert sums(send(c, "plain", data, {})) == stored(c, "plain") == full("CRC64NVME", data), send
    assert not sums(c.get(BUCKET, "plain"))
    assert not sums(c.get(BUCKET, "plain", headers={**ASK, "Range": "bytes=0-9"}), 206)
    up = Upload(c, BUCKET, "plain")
    up.put(1, PARTS[0], sent("SHA512", PARTS[0]))
    expect(c.put(BUCKET, "end", PARTS[1]), 200)
    expect(up.copy(2, f"{BUCKET}/end"), 200)
    assert not sums(up.began) and b"Checksum" not in expect(up.ask("GET"), 200).body
    expect(up.complete(headers=sent("CRC64NVME", b"x")), 400, "BadDigest")
    for _ in range(2):
        assert sums_in(xml_of(expect(up.complete(), 200))) == stored(c, "plain") == full("CRC64NVME", WHOLE)


def test_composites(c):
    """A composite checksum has its number of parts everywhere but in GetObjectAttributes"""
    for a in (a for a in ALGORITHMS if a != "CRC64NVME"):
        up, want = Upload(c, BUCKET, a, {header("algorithm"): a}), composite(a, PARTS)
        each = [sent(a, part) for part in PARTS]
        assert sums(up.began) == {header("algorithm"): a, header("type"): "COMPOSITE"}
        assert sums_in(xml_of(c.request("GET", f"/{BUCKET}?uploads&prefix={a}")).find("Upload")) == sums(up.began)
        assert sums(up.put(1, PARTS[0], each[0])) == each[0]
        assert sums(up.ask("PUT", "partNumber=2", *trailer(PARTS[1], each[1]))) == each[1]
        expect(c.put(BUCKET, "end", PARTS[1]), 200)
        assert sums_in(xml_of(up.copy(2, f"{BUCKET}/end"))) == each[1]
        assert [sums_in(p) for p in xml_of(up.ask("GET", host=1)).findall("Part")] == each, a
        expect(up.complete(body=listing(up, a, PARTS[::-1])), 400, "InvalidPart")
        for _ in range(2):
            done = expect(up.complete(body=listing(up, a, PARTS), headers=want), 200)
            assert sums_in(xml_of(done)) == stored(c, a) == want, a
        told = attributes(c, a)
        assert sums_in(told.find("Checksum")) == {**want, header(a): want[header(a)].removesuffix("-2")}, a
        assert [sums_in(p) for p in told.findall("ObjectParts/Part")] == each, a
        second = sums(c.request("HEAD", up.path("partNumber=2"), headers=ASK), 206)
        assert second.get(header(a)) == each[1][header(a)], a
    assert copy(c, "SHA512", "copy") == stored(c, "copy") == full("SHA512", WHOLE)


def test_long_sums_of_parts(c):
    """Each part shows its own SHA-512, although a manifest has no room for it and the numbers have gaps"""
    up, chosen = Upload(c, BUCKET, "gaps", {header("algorithm"): "SHA512"}), {3: PARTS[0], 9: PARTS[1]}
    for number, data in ((1, b"unlisted"), (5, b"unlisted"), (9, b"replaced")):
        up.put(number, data, sent("SHA512", data))
    listed = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{up.put(n, data, sent('SHA512', data)).headers['etag']}"
                     f"</ETag><ChecksumSHA512>{text('SHA512', data)}</ChecksumSHA512></Part>"
                     for n, data in chosen.items())
    expect(up.complete(body=f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>"), 200)
    each = [sent("SHA512", data) for data in PARTS]
    for marker, most in ((0, 1), (0, 5), (1, 1), (2, 1), (0, 0)):
        page = {"x-amz-object-attributes": "ObjectParts", "x-amz-part-number-marker": str(marker),
                "x-amz-max-parts": str(most)}
        told = xml_of(c.request("GET", up.path("attributes"), headers=page))
        assert [sums_in(p) for p in told.findall("ObjectParts/Part")] == each[marker:marker + most]
    got = c.request("GET", up.path("partNumber=2"), headers=ASK)
    assert (got.body, got.headers[header("SHA512")]) == (PARTS[1], text("SHA512", PARTS[1]))
    expect(c.request("GET", up.path("partNumber=3"), headers=ASK), 416)


@pytest.mark.after("test_objects", "test_composites")
def test_lists(c):
    """Lists name the algorithm and type of each checksum, beside the storage class"""
    expect(c.put(BUCKET, "cold", b"x", headers={**sent("SHA512", b"x"), "x-amz-storage-class": "GLACIER_IR",
                                                "x-amz-meta-between": "them"}), 200)
    expect(c.put(BUCKET, "unasked", b"x"), 200)
    for query, element in (("", "Contents"), ("list-type=2", "Contents"), ("versions", "Version")):
        shown = {e.findtext("Key"): [e.findtext(n) for n in ("ChecksumAlgorithm", "ChecksumType", "StorageClass")]
                 for e in xml_of(c.request("GET", f"/{BUCKET}?{query}")).findall(element)}
        assert shown["cold"] == ["SHA512", "FULL_OBJECT", "GLACIER_IR"], shown
        assert shown["unasked"] == ["CRC64NVME", "FULL_OBJECT", "STANDARD"], shown
        assert all(shown[a] == [a, "COMPOSITE", "STANDARD"] for a in ALGORITHMS if a != "CRC64NVME"), shown


def test_rules(c):
    """Parts and the list that completes an upload are held to its algorithm and type"""
    for kind, other in (("COMPOSITE", "FULL_OBJECT"), ("FULL_OBJECT", "COMPOSITE")):
        up = Upload(c, BUCKET, kind, {header("algorithm"): "CRC32", header("type"): kind})
        for n, part in enumerate(PARTS, 1):
            up.put(n, part, sent("CRC32", part))
        good = listing(up, "CRC32", PARTS)
        expect(up.ask("PUT", "partNumber=3", b"x", sent("CRC32", b"y")), 400, "BadDigest")
        expect(up.ask("PUT", "partNumber=3", b"x", sent("SHA1", b"x")), 400, "InvalidRequest")
        expect(up.ask("PUT", "partNumber=3&" + urllib.parse.urlencode(sent("CRC32", b"x")), b"x"), 200)
        expect(up.complete(body=listing(up, "SHA1", PARTS)), 400, "BadDigest")
        expect(up.complete(body=good, headers=sent("CRC32", b"x")), 400, "BadDigest")
        expect(up.complete(body=good, headers=sent("SHA1", WHOLE)), 400)
        expect(up.complete(body=good, headers={header("type"): other}), 400, "InvalidRequest")
        if kind == "COMPOSITE":
            expect(up.ask("PUT", "partNumber=3", b"x"), 400, "InvalidRequest")
            expect(up.complete(), 400, "InvalidRequest")
            expect(up.complete(body=good, headers={header("type"): "composite"}), 200)
        else:
            assert sums(up.put(2, PARTS[1])) == sent("CRC32", PARTS[1])
            done = expect(up.complete(headers=full("CRC32", WHOLE)), 200)
            assert sums_in(xml_of(done)) == stored(c, kind) == full("CRC32", WHOLE)
    refused = [(a, "FULL_OBJECT") for a in ALGORITHMS if not a.startswith("CRC")]
    for a, kind in [*refused, ("CRC64NVME", "COMPOSITE"), ("MD4", ""), ("", "COMPOSITE")]:
        headers = {header("algorithm"): a, header("type"): kind}
        expect(c.request("POST", f"/{BUCKET}/k?uploads", b"", headers), 400, "InvalidRequest")
