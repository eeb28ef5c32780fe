"""test_object_lock.py: what is locked stays: for root, for DeleteObjects and for lifecycle rules, whichever version of
its key it is; on one host and on three."""
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from wire import expect, running

pytestmark = pytest.mark.seconds(25)

BUCKET = "locked"
BYPASS = {"x-amz-bypass-governance-retention": "true"}
FAR, FARTHER = "2100-01-01T00:00:00Z", "2100-01-02T00:00:00Z"


def retention(mode, until):
    return f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{until}</RetainUntilDate></Retention>".encode()


def hold(status):
    return f"<LegalHold><Status>{status}</Status></LegalHold>".encode()


def sub(c, method, target, body=None, status=200, code=None, **kw):
    return expect(c.request(method, target, body, **kw), status, code)


def put(c, key, body=b"x", bucket=BUCKET, **headers):
    return expect(c.put(bucket, key, body, headers={f"x-amz-object-lock-{k.replace('_', '-')}": v
                                                    for k, v in headers.items()}), 200).headers["x-amz-version-id"]


def delete(c, key, version, status=204, bucket=BUCKET, **kw):
    return sub(c, "DELETE", f"/{bucket}/{key}?versionId={version}", status=status, code="AccessDenied" if status == 403
               else None, **kw)


@pytest.fixture(scope="module")
def c(shape):
    with running(shape, server="lifecycle_day: 2s") as c:
        yield c


def test_bucket_born(c):
    """A bucket that is made with object lock keeps versions, for ever"""
    sub(c, "PUT", f"/{BUCKET}", headers={"x-amz-bucket-object-lock-enabled": "true"})
    assert b"Enabled" in sub(c, "GET", f"/{BUCKET}?versioning").body
    assert b"<ObjectLockEnabled>Enabled<" in sub(c, "GET", f"/{BUCKET}?object-lock").body
    body = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"
    sub(c, "PUT", f"/{BUCKET}?versioning", body, 409, "InvalidBucketState")


@pytest.mark.after("test_bucket_born")
def test_older_versions(c):
    """Any version can be locked, also below others and below a delete marker; and stays, with what it was"""
    old, new = put(c, "deep", b"old"), put(c, "deep", b"new")
    sub(c, "DELETE", f"/{BUCKET}/deep", status=204)
    sub(c, "PUT", f"/{BUCKET}/deep?retention&versionId={old}", retention("COMPLIANCE", FAR))
    sub(c, "PUT", f"/{BUCKET}/deep?legal-hold&versionId={new}", hold("ON"))
    for version in (old, new):
        delete(c, "deep", version, 403)
        delete(c, "deep", version, 403, headers=BYPASS)
    sub(c, "PUT", f"/{BUCKET}/deep?retention&versionId={old}", retention("COMPLIANCE", "2099-01-01T00:00:00Z"), 403,
        "AccessDenied", headers=BYPASS)
    sub(c, "PUT", f"/{BUCKET}/deep?retention&versionId={old}", b"<Retention/>", 403, "AccessDenied", headers=BYPASS)
    sub(c, "PUT", f"/{BUCKET}/deep?retention&versionId={old}", retention("COMPLIANCE", FARTHER))
    a = sub(c, "GET", f"/{BUCKET}/deep?versionId={old}")
    assert ((a.body, a.headers["x-amz-object-lock-mode"], a.headers["x-amz-object-lock-retain-until-date"])
            == (b"old", "COMPLIANCE", "2100-01-02T00:00:00.000Z"))
    sub(c, "PUT", f"/{BUCKET}/deep?legal-hold&versionId={new}", hold("OFF"))
    delete(c, "deep", new)
    sub(c, "GET", f"/{BUCKET}/deep?versionId={new}", status=404, code="NoSuchVersion")
    sub(c, "PUT", f"/{BUCKET}/deep?legal-hold&versionId={new}", hold("ON"), 404, "NoSuchVersion")
    sub(c, "DELETE", f"/{BUCKET}", status=409, code="BucketNotEmpty")


@pytest.mark.after("test_bucket_born")
def test_written_locked(c):
    """A lock that comes with a PUT, outlives new tags, and does not go along with a copy"""
    version = put(c, "born", mode="GOVERNANCE", retain_until_date=FAR, legal_hold="ON")
    sub(c, "PUT", f"/{BUCKET}/born?tagging",
        b"<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>")
    delete(c, "born", version, 403, headers=BYPASS)
    sub(c, "PUT", f"/{BUCKET}/born?legal-hold", hold("OFF"))
    delete(c, "born", version, 403)
    copy = sub(c, "PUT", f"/{BUCKET}/copy", b"",
               headers={"x-amz-copy-source": f"{BUCKET}/born"}).headers["x-amz-version-id"]
    assert "x-amz-object-lock-mode" not in sub(c, "HEAD", f"/{BUCKET}/copy").headers
    delete(c, "copy", copy)
    body = f"<Delete><Object><Key>born</Key><VersionId>{version}</VersionId></Object></Delete>".encode()
    assert b"<Code>AccessDenied</Code>" in sub(c, "POST", f"/{BUCKET}?delete", body).body
    assert b"<Deleted>" in sub(c, "POST", f"/{BUCKET}?delete", body, headers=BYPASS).body
    sub(c, "PUT", f"/{BUCKET}/no", b"x", 400, "InvalidArgument", headers={"x-amz-object-lock-mode": "GOVERNANCE"})


def test_default_retention(c):
    """The bucket's retention is that of all that is written, in parts too"""
    rule = ("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
            "<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
    c.make_bucket("later")
    sub(c, "PUT", "/later?object-lock", rule.encode(), 409, "InvalidBucketState")
    early = expect(c.put("later", "early", b"x"), 200)
    assert "x-amz-version-id" not in early.headers
    sub(c, "PUT", "/later?versioning", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    sub(c, "PUT", "/later?object-lock", rule.encode())
    delete(c, "plain", put(c, "plain", bucket="later"), 403, bucket="later", headers=BYPASS)
    upload = re.search(b"<UploadId>(.*?)<", sub(c, "POST", "/later/parts?uploads").body).group(1).decode()
    etag = sub(c, "PUT", f"/later/parts?partNumber=1&uploadId={upload}", b"part").headers["etag"]
    done = sub(c, "POST", f"/later/parts?uploadId={upload}",
               f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
               f"</CompleteMultipartUpload>".encode())
    delete(c, "parts", done.headers["x-amz-version-id"], 403, bucket="later")
    # a null version: refused, not half done
    sub(c, "PUT", "/later/early?legal-hold", hold("ON"), 501, "NotImplemented")


@pytest.mark.after("test_bucket_born")
def test_lifecycle(c):
    """Rules take what is not locked, and leave what is"""
    kept, gone = put(c, "lc", b"kept", mode="GOVERNANCE", retain_until_date=FAR), put(c, "lc", b"gone")
    put(c, "lc", b"newest")
    sub(c, "PUT", f"/{BUCKET}?lifecycle",
        b"<LifecycleConfiguration><Rule><ID>a</ID><Filter><Prefix>lc</Prefix></Filter><Status>Enabled</Status>"
        b"<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
        b"</LifecycleConfiguration>")
    end = time.monotonic() + 60
    while c.request("GET", f"/{BUCKET}/lc?versionId={gone}").status != 404:
        assert time.monotonic() < end, "the version that is not locked stays"
        time.sleep(0.5)
    time.sleep(4)  # two days: rounds in which it might go
    assert sub(c, "GET", f"/{BUCKET}/lc?versionId={kept}").body == b"kept"


@pytest.mark.after("test_bucket_born")
def test_races(c):
    """Of a lock and a deletion at the same time one wins"""
    for i in range(12):
        version = put(c, f"race{i}")
        with ThreadPoolExecutor() as pool:
            lock = pool.submit(c.request, "PUT", f"/{BUCKET}/race{i}?legal-hold&versionId={version}", hold("ON"))
            kill = pool.submit(c.request, "DELETE", f"/{BUCKET}/race{i}?versionId={version}")
        outcome = {"lock": lock.result().status, "kill": kill.result().status}
        there = c.request("GET", f"/{BUCKET}/race{i}?versionId={version}").status == 200
        assert there == (outcome["lock"] == 200) == (outcome["kill"] == 403), (outcome, there)
