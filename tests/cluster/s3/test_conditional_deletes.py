"""test_conditional_deletes.py: DeleteObject and DeleteObjects with conditions, on keys and on versions."""

import concurrent.futures
import itertools

import pytest

from wire import expect, running, xml_of

pytestmark = pytest.mark.slow

ETAG, SIZE, TIME = "If-Match", "x-amz-if-match-size", "x-amz-if-match-last-modified-time"
ELEMENTS = {ETAG: "ETag", SIZE: "Size", TIME: "LastModifiedTime"}
WRONG = {ETAG: '"0123"', SIZE: "77", TIME: "Mon, 01 Jan 2001 00:00:00 GMT"}
STATUS = {"PreconditionFailed": 412, "NoSuchKey": 404, "NoSuchVersion": 404, "AccessDenied": 403}
BUCKETS = ("plain", "enabled", "suspended", "locked")
KEYS = (f"k{i}" for i in itertools.count())


def delete_object(c, bucket, key, version, conditions, host=0):
    """Returns "Deleted" or the error code."""
    query = f"?versionId={version}" if version else ""
    answer = c.request("DELETE", f"/{bucket}/{key}{query}", headers=conditions, host=host)
    if answer.status == 204:
        return "Deleted"
    assert answer.status == STATUS.get(answer.code(), answer.status), answer
    return answer.code()


def delete_objects(c, bucket, key, version, conditions, host=0):
    fields = {"Key": key, "VersionId": version, **{ELEMENTS[n]: v for n, v in conditions.items()}}
    item = "".join(f"<{n}>{v}</{n}>" for n, v in fields.items() if v)
    body = f"<Delete><Object>{item}</Object></Delete>".encode()
    (result,) = xml_of(expect(c.request("POST", f"/{bucket}?delete", body, host=host), 200))
    return result.findtext("Code") or result.tag


def put(c, bucket, key, body=b"one", **kw):
    """Returns the version id and the conditions that hold for it."""
    version = expect(c.put(bucket, key, body, **kw), 200).headers.get("x-amz-version-id", "null")
    seen = expect(c.head(bucket, key), 200).headers
    return version, {ETAG: seen["etag"], SIZE: str(len(body)), TIME: seen["last-modified"]}


def versions(c, bucket, key):
    listing = xml_of(expect(c.request("GET", f"/{bucket}?versions&prefix={key}"), 200))
    return [(e.tag, e.findtext("VersionId")) for e in listing if e.findtext("Key") == key]


def make_bucket(c, bucket):
    c.make_bucket(bucket, headers={"x-amz-bucket-object-lock-enabled": "true"} if bucket == "locked" else {})
    if bucket in ("enabled", "suspended"):
        body = f"<VersioningConfiguration><Status>{bucket.title()}</Status></VersioningConfiguration>"
        expect(c.request("PUT", f"/{bucket}?versioning", body.encode()), 200)


@pytest.fixture(scope="module")
def c():
    with running() as c:
        with concurrent.futures.ThreadPoolExecutor(len(BUCKETS)) as pool:
            list(pool.map(make_bucket, itertools.repeat(c), BUCKETS))
        yield c


@pytest.fixture(params=[delete_object, delete_objects])
def delete(request):
    return request.param


def test_false_conditions(c, delete):
    """One false condition keeps the object; true ones delete it, once"""
    for bucket, by_id in itertools.product(BUCKETS, (True, False)):
        key = next(KEYS)
        version, right = put(c, bucket, key)
        named = version if by_id else None
        for name, value in WRONG.items():
            for conditions in ({name: value}, {**right, name: value}):
                assert delete(c, bucket, key, named, conditions) == "PreconditionFailed", (bucket, named, conditions)
        assert versions(c, bucket, key) == [("Version", version)]
        assert delete(c, bucket, key, named, right) == "Deleted"
        expect(c.get(bucket, key), 404)
        missing = "NoSuchVersion" if by_id and bucket != "plain" else "NoSuchKey"
        assert delete(c, bucket, key, named, right) == missing, (bucket, named)
        assert delete(c, bucket, key, named, {}) == "Deleted"


def test_missing_keys(c, delete):
    """A key that is absent or behind a delete marker is NoSuchKey, and gets no new marker"""
    for bucket in BUCKETS:
        absent, deleted = next(KEYS), next(KEYS)
        _, right = put(c, bucket, deleted)
        expect(c.delete(bucket, deleted), 204)
        for key in (absent, deleted):
            before = versions(c, bucket, key)
            for name, value in [(ETAG, "*"), *right.items()]:
                assert delete(c, bucket, key, None, {name: value}) == "NoSuchKey", (bucket, name)
            assert versions(c, bucket, key) == before


def test_older_versions(c, delete):
    """The conditions apply to the named version, not to the newest"""
    key = next(KEYS)
    (old, of_old), (new, of_new) = put(c, "enabled", key), put(c, "enabled", key, b"another")
    assert delete(c, "enabled", key, old, of_new) == "PreconditionFailed"
    assert delete(c, "enabled", key, old, of_old) == "Deleted"
    assert versions(c, "enabled", key) == [("Version", new)]


def test_markers(c, delete):
    """No condition holds for a delete marker"""
    for bucket in BUCKETS[1:]:
        key = next(KEYS)
        _, right = put(c, bucket, key)
        marker = expect(c.delete(bucket, key), 204).headers["x-amz-version-id"]
        for conditions in ({ETAG: "*"}, {SIZE: "0"}, right):
            assert delete(c, bucket, key, marker, conditions) == "PreconditionFailed", (bucket, conditions)
        assert versions(c, bucket, key)[0] == ("DeleteMarker", marker)


def test_locks(c, delete):
    """A true condition does not lift a lock, and a false one leaves the version lockable"""
    key = next(KEYS)
    version, right = put(c, "locked", key)
    assert delete(c, "locked", key, version, WRONG) == "PreconditionFailed"
    expect(c.request("PUT", f"/locked/{key}?legal-hold", b"<LegalHold><Status>ON</Status></LegalHold>"), 200)
    assert delete(c, "locked", key, version, right) == "AccessDenied"


def test_racing_deletes(c, delete):
    """Of clients that race through different hosts, only one is told that it deleted the object"""
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        for bucket, by_id, _ in itertools.product(BUCKETS, (True, False), range(2)):
            key = next(KEYS)
            version, right = put(c, bucket, key)
            racers = [pool.submit(delete, c, bucket, key, version if by_id else None, right, i % 3) for i in range(6)]
            results = [racer.result() for racer in racers]
            assert set(results) <= {"Deleted", "NoSuchKey", "NoSuchVersion"}, results
            assert results.count("Deleted") == 1, (bucket, by_id, results)
            expect(c.get(bucket, key), 404)


def test_racing_overwrite(c, delete):
    """A null version that replaces the matching one during the delete survives"""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for key in itertools.islice(KEYS, 15):
            _, right = put(c, "suspended", key)
            racer = pool.submit(delete, c, "suspended", key, "null", right, 1)
            expect(c.put("suspended", key, b"newer", host=2), 200)
            assert racer.result() in ("Deleted", "PreconditionFailed")
            assert expect(c.get("suspended", key), 200).body == b"newer"
