"""test_s3_version_ops.py: copies, DeleteObjects, tags and attributes in buckets with versions; on one host and on
three."""
import base64
import hashlib
import re

import pytest

from wire import expect, running

BUCKET = "kept"


def put(c, key, body, **kw):
    return expect(c.put(BUCKET, key, body, **kw), 200).headers["x-amz-version-id"]


def other(version):
    """An id like it that no version has"""
    return version[:-1] + ("0" if version[-1] != "0" else "1")


@pytest.fixture(scope="module")
def c(shape):
    with running(shape) as c:
        c.make_bucket(BUCKET, acls=True)
        body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        expect(c.request("PUT", f"/{BUCKET}?versioning", body), 200)
        yield c


def test_copies(c):
    """A copy reads the version that is named, and makes a version"""
    one, two = put(c, "src", b"one", headers={"x-amz-meta-n": "1"}), put(c, "src", b"two")
    for source, body, version in ((f"{BUCKET}/src?versionId={one}", b"one", one), (f"{BUCKET}/src", b"two", two)):
        a = expect(c.request("PUT", f"/{BUCKET}/dst", b"", headers={"x-amz-copy-source": source}), 200)
        assert a.headers["x-amz-copy-source-version-id"] == version, a.headers
        got = expect(c.get(BUCKET, "dst"), 200)
        assert got.body == body and got.headers["x-amz-version-id"] == a.headers["x-amz-version-id"], got.headers
    # An older version becomes the newest by a copy onto itself.
    expect(c.request("PUT", f"/{BUCKET}/src", b"", headers={"x-amz-copy-source": f"{BUCKET}/src?versionId={one}"}), 200)
    assert expect(c.get(BUCKET, "src"), 200).body == b"one"
    for source, status in ((f"{BUCKET}/src?versionId={other(one)}", 404), (f"{BUCKET}/src?versionId=x", 400)):
        expect(c.request("PUT", f"/{BUCKET}/no", b"", headers={"x-amz-copy-source": source}), status)


def delete(c, objects):
    body = "".join(f"<Object><Key>{k}</Key>{f'<VersionId>{v}</VersionId>' if v else ''}</Object>" for k, v in objects)
    return expect(c.request("POST", f"/{BUCKET}?delete", f"<Delete>{body}</Delete>".encode()), 200).body.decode()


def test_delete_versions(c):
    """DeleteObjects makes markers, deletes versions for good, and brings back what a marker hid"""
    one, two = put(c, "d", b"one"), put(c, "d", b"two")
    marker = re.search("<DeleteMarker>true</DeleteMarker><DeleteMarkerVersionId>(\\w+)<",
                       delete(c, [("d", None)])).group(1)
    expect(c.get(BUCKET, "d"), 404, "NoSuchKey")
    text = delete(c, [("d", marker)])
    assert f"<VersionId>{marker}</VersionId><DeleteMarker>true</DeleteMarker>" in text, text
    assert expect(c.get(BUCKET, "d"), 200).body == b"two"
    text = delete(c, [("d", two)])
    assert f"<VersionId>{two}</VersionId></Deleted>" in text, text
    assert expect(c.get(BUCKET, "d"), 200).body == b"one"
    text = delete(c, [("d", one), ("d", "x"), ("d", other(one))])
    assert text.count("<Deleted>") == 2 and "<Code>NoSuchVersion</Code>" in text, text
    expect(c.get(BUCKET, "d"), 404, "NoSuchKey")


def test_tags(c):
    """Tags of the newest version change and its id stays; so do an older one's"""
    old = put(c, "t", b"old", headers={"x-amz-tagging": "a=1"})
    new = put(c, "t", b"new", headers={"x-amz-tagging": "b=2"})

    def keys(query=""):
        a = expect(c.request("GET", f"/{BUCKET}/t?tagging{query}"), 200)
        return re.findall("<Key>(.*?)</Key>", a.body.decode())

    assert keys() == ["b"] and keys(f"&versionId={old}") == ["a"]
    body = b"<Tagging><TagSet><Tag><Key>c</Key><Value>3</Value></Tag></TagSet></Tagging>"
    for query in ("", f"&versionId={new}"):
        expect(c.request("PUT", f"/{BUCKET}/t?tagging{query}", body), 200)
        assert keys() == ["c"] and keys(f"&versionId={new}") == ["c"] and keys(f"&versionId={old}") == ["a"]
    expect(c.request("PUT", f"/{BUCKET}/t?tagging&versionId={old}", body.replace(b"<Key>c<", b"<Key>d<")), 200)
    assert keys() == ["c"] and keys(f"&versionId={new}") == ["c"] and keys(f"&versionId={old}") == ["d"]
    got = expect(c.get(BUCKET, "t"), 200)
    assert got.body == b"new" and got.headers["x-amz-version-id"] == new, got.headers
    listed = expect(c.request("GET", f"/{BUCKET}?versions&prefix=t"), 200).body.decode()
    assert re.findall("<VersionId>(.*?)</VersionId>", listed) == [new, old], listed
    assert expect(c.request("GET", f"/{BUCKET}/t?versionId={old}"), 200).body == b"old"


def test_amended(c):
    """An object of a bucket without versions is listed as one while its tags change"""
    c.make_bucket("plain", acls=True)
    for i in range(8):
        expect(c.put("plain", f"k{i}", b"x"), 200)
        expect(c.request("PUT", f"/plain/k{i}?tagging",
                         b"<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>"), 200)
        listed = expect(c.request("GET", f"/plain?versions&prefix=k{i}"), 200).body.decode()
        assert re.findall("<VersionId>(.*?)</VersionId>", listed) == ["null"], listed


@pytest.mark.after("test_amended")
def test_kept(c):
    """New tags and another ACL leave all else as it was: metadata, storage class, and what it takes to read an
    encrypted object"""
    key = b"k" * 32
    secret = {"x-amz-server-side-encryption-customer-algorithm": "AES256",
              "x-amz-server-side-encryption-customer-key": base64.b64encode(key).decode(),
              "x-amz-server-side-encryption-customer-key-MD5": base64.b64encode(hashlib.md5(key).digest()).decode()}
    stored = {"x-amz-storage-class": "STANDARD_IA", "x-amz-meta-a": "1", "Content-Type": "text/plain"}
    for bucket, more in ((BUCKET, {}), ("plain", {}), (BUCKET, secret)):
        expect(c.put(bucket, "stays", b"bytes", headers={**stored, **more}), 200)
        expect(c.request("PUT", f"/{bucket}/stays?tagging",
                         b"<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>"), 200)
        expect(c.request("PUT", f"/{bucket}/stays?acl", headers={"x-amz-acl": "public-read"}), 200)
        got = expect(c.get(bucket, "stays", headers=more), 200)
        assert got.body == b"bytes" and got.headers["x-amz-tagging-count"] == "1", got.headers
        assert {k: got.headers.get(k) for k in stored} == stored, got.headers
