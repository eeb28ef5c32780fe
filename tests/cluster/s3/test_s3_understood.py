"""test_s3_understood.py: a request that kofn does not understand is refused by name and changes nothing, while
parameters and elements that mean nothing pass."""

import pytest

from forms import multipart, post
from sign import Signed
from uploads import Upload
from wire import Wire, expect, running, xml_of

B = "box"
OBJECT = f"/{B}/k"
EXPIRE = "<Status>Enabled</Status><Expiration><Days>1</Days></Expiration>"
TAG = "<Tag><Key>a</Key><Value>b</Value></Tag>"


def refused(c, method, target, status, word, body=None, headers=None):
    answer = expect(c.request(method, target, body, headers), status)
    assert word.encode() in answer.body.partition(b"</Message>")[0], (method, target, answer.body)


def untouched(c):
    versions = xml_of(c.request("GET", f"/{B}?versions&prefix=k"))
    assert [e.tag for e in versions if e.find("Key") is not None] == ["Version"]
    assert expect(c.get(B, "k"), 200).body == b"kept"


@pytest.fixture(scope="module")
def c():
    with running("1 host") as c:
        c.make_bucket(B, headers={"x-amz-bucket-object-lock-enabled": "true"})
        expect(c.put(B, "k", b"kept"), 200)
        yield c


def test_foreign_queries(c):
    """Other stores' operations and misspelled parameters are not taken for a list, a read or a write"""
    listen = "events=s3%3AObjectCreated%3A%2A&ping=10&prefix=&suffix="
    for target, word in ((f"/{B}?{listen}", "events"), (f"/?{listen}", "events"), ("/?usage", "usage"),
                         ("/?Action=ListUsers&Version=2010-05-08", "Action"), (f"/{B}/?qos=", "qos"),
                         (f"/{B}?replication-metrics=2", "replication-metrics"), (f"/{B}?x-id=New&new", "new"),
                         ("/?max-directory-buckets=1", "max-directory-buckets"), (f"/{B}?%3Cb%3E", "&lt;b&gt;"),
                         (f"{OBJECT}?lambdaArn=redact", "lambdaArn")):
        refused(c, "GET", target, 501, word)
    refused(c, "PUT", f"{OBJECT}?append=true&position=4", 501, "append", b"more")
    refused(c, "PUT", f"{OBJECT}?partnumber=1&uploadid=x", 400, "partNumber", b"part")
    for method in ("GET", "DELETE"):
        refused(c, method, f"{OBJECT}?VersionId=null", 400, "versionId")
    for method, target, right in (("DELETE", f"{OBJECT}?version-id=abc", "versionId"), ("GET", f"{OBJECT}?ACL", "acl"),
                                  ("DELETE", f"{OBJECT}?Tagging=1", "tagging"), ("DELETE", f"/{B}?Policy=1", "policy"),
                                  ("DELETE", f"{OBJECT}?upload_id=1", "uploadId"),
                                  ("PUT", f"{OBJECT}?legalHold=ON", "legal-hold"),
                                  ("GET", f"{OBJECT}?part-number=1", "partNumber"),
                                  ("GET", f"/{B}?prefix=&Versions", "versions"),
                                  ("GET", f"{OBJECT}?tagging&version_id=1", "versionId")):
        refused(c, method, target, 400, f"must be spelled {right}.")
    refused(c, "DELETE", f"/{B}?cors&policy", 400, "cors, policy")
    refused(c, "GET", f"{OBJECT}?tagging&acl", 400, "tagging, acl")
    for query in ("list-type=2&marker=k", "start-after=k", "continuation-token=00"):
        refused(c, "GET", f"/{B}?{query}", 400, "list-type=2")
    untouched(c)


def test_foreign_headers(c):
    """A header that asks for a piece, a condition or another action is not dropped"""
    long_ago, up = "Sat, 01 Jan 2000 00:00:00 GMT", Upload(c, B, "k")
    up.put(1, b"part")
    copy = {"x-amz-copy-source": f"{B}/k", "x-amz-metadata-directive": "REPLACE"}
    for method, target, name, value, more in (
            ("PUT", OBJECT, "if-unmodified-since", long_ago, {}),
            ("PUT", OBJECT, "if-unmodified-since", long_ago, copy),
            ("DELETE", OBJECT, "if-unmodified-since", long_ago, {}),
            ("POST", up.path(f"uploadId={up.id}"), "if-unmodified-since", long_ago, {}),
            ("PUT", OBJECT, "x-amz-copy-source-range", "bytes=0-1", copy),
            ("PUT", OBJECT, "x-amz-rename-source", f"/{B}/other", {}),
            ("DELETE", up.path(f"uploadId={up.id}"), "x-amz-if-match-initiated-time", long_ago, {}),
            ("GET", OBJECT, "x-minio-extract", "true", {}), ("DELETE", OBJECT, "x-minio-force-delete", "true", {}),
            ("DELETE", f"{OBJECT}?versionId=null", "x-minio-source-deletemarker", "true", {})):
        refused(c, method, target, 501, name, headers={name: value, **more})
    for piece in ("bytes 4-7/8", "bytes 0-3/8"):
        refused(c, "PUT", OBJECT, 400, "Content-Range", b"more", {"Content-Range": piece})
    expect(post(c, multipart([("key", "k"), ("x-minio-fanout-list", "{}")], b"x"), bucket=B, auth=True), 501)
    untouched(c)


def test_foreign_elements(c):
    """No document is obeyed without one of its elements"""
    def rule(inside):
        return f"<LifecycleConfiguration><Rule>{inside}{EXPIRE}</Rule></LifecycleConfiguration>"

    def versioning(inside):
        return f"<VersioningConfiguration><Status>Suspended</Status>{inside}</VersioningConfiguration>"

    for inside in ("<ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes>", "<MFADelete>Enabled</MFADelete>",
                   "<ExcludeFolders>true</ExcludeFolders>", "<MfaDelete>Enabled</MfaDelete>"):
        refused(c, "PUT", f"/{B}?versioning", 501, inside[1:inside.index(">")], versioning(inside))
    up = Upload(c, B, "k")
    part = f"<PartNumber>1</PartNumber><ETag>{up.put(1, b'part').headers['etag']}</ETag>"
    stray_tags = f"<Tagging><TagSet/>{TAG}</Tagging>"
    for method, target, word, body in (
            ("PUT", f"/{B}?versioning", "PurgeOnDelete", versioning("<PurgeOnDelete>Enabled</PurgeOnDelete>")),
            ("PUT", f"/{B}?versioning", "only once", versioning("<Status>Enabled</Status>")),
            ("PUT", f"/{B}?lifecycle", "not text", rule("<Filter>tmp/</Filter>")),
            ("PUT", f"/{B}?lifecycle", "Value", rule("<Filter><Prefix><Value>tmp/</Value></Prefix></Filter>")),
            ("PUT", f"/{B}?lifecycle", "only once", rule("<Filter><Prefix>tmp/</Prefix><Prefix/></Filter>")),
            ("PUT", f"/{B}?lifecycle", "DelMarkerExpiration", rule("<Filter/><DelMarkerExpiration/>")),
            ("POST", f"/{B}?delete", "VersionID",
             "<Delete><Object><Key>k</Key><VersionID>1</VersionID></Object></Delete>"),
            ("POST", f"/{B}?delete", "", "<Delete><Object><Key>k</Key><Key>\x01</Key></Object></Delete>"),
            ("POST", up.path(f"uploadId={up.id}"), "ChecksumNew",
             f"<CompleteMultipartUpload><Part>{part}<ChecksumNew>x</ChecksumNew></Part></CompleteMultipartUpload>"),
            ("PUT", f"{OBJECT}?tagging", "Tag is not expected in Tagging", stray_tags),
            ("PUT", f"{OBJECT}?retention", "mode", "<Retention><mode>COMPLIANCE</mode></Retention>"),
            ("PUT", f"{OBJECT}?legal-hold", "Until", "<LegalHold><Status>ON</Status><Until/></LegalHold>"),
            ("PUT", f"{OBJECT}?acl", "Grant",
             "<AccessControlPolicy><AccessControlList/><Grant/></AccessControlPolicy>"),
            ("PUT", f"/{B}?object-lock", "DefaultRetention", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled"
             "</ObjectLockEnabled><DefaultRetention/></ObjectLockConfiguration>"),
            ("PUT", f"/{B}?encryption", "KMSKeyID", "<ServerSideEncryptionConfiguration><Rule>"
             "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSKeyID>two</KMSKeyID>"
             "</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"),
            ("PUT", f"/{B}?logging", "not text", "<BucketLoggingStatus>Enabled</BucketLoggingStatus>"),
            ("PUT", f"/{B}?notification", "not text", "<NotificationConfiguration>on</NotificationConfiguration>"),
            ("PUT", "/new", "not text", "<CreateBucketConfiguration>eu-west-1</CreateBucketConfiguration>")):
        refused(c, method, target, 400, word, body)
    expect(post(c, multipart([("key", "k"), ("tagging", stray_tags)], b"x"), bucket=B, auth=True), 400, "MalformedXML")
    assert b"Enabled" in c.request("GET", f"/{B}?versioning").body
    expect(c.request("GET", f"/{B}?lifecycle"), 404)
    untouched(c)


def test_harmless(c):
    """What clients add without changing the meaning passes"""
    for query in ("v2", "v=2&_=17", "x-id=GetObject", "events=1&append&Action=x", "utm_source=mail&version=3&acls&-"):
        assert expect(c.request("GET", f"{OBJECT}?{query}"), 200).body == b"kept"
        expect(c.request("HEAD", f"{OBJECT}?{query}"), 200)
    for query in ("", "x-id=ListObjects", "_=17", "x-user=ann", "allow-unordered=true", "prefix=&t=17&nocache",
                  "list-type=2&metadata=true&unsorted=true&marker=", "marker=a&start-after=a",
                  "versions&metadata=true", "bucket=b&key=k&etag=%221%22"):
        assert b"<Key>k</Key>" in expect(c.request("GET", f"/{B}?{query}"), 200).body
    expect(c.request("GET", "/?x-id=ListBuckets"), 200)
    expect(c.request("HEAD", f"/{B}?t=17"), 200)
    expect(c.request("GET", f"/{B}?lifecycle=&withUpdatedAt=true"), 404, "NoSuchLifecycleConfiguration")
    for path in ("/", f"/{B}"):
        for request in (Signed(c, "GET", path).presign(), Signed(c, "GET", path).sign_v2(600)):
            with Wire(request.port) as wire:
                expect(request.send(wire), 200)
    expect(c.request("PUT", f"/{B}/other?x-id=PutObject&user=ann", b"four", {"Content-Range": "bytes 0-3/4"}), 200)
    expect(c.delete(B, "other", headers={"x-minio-force-delete": "false"}), 204)
    expect(c.request("PUT", f"/{B}?versioning", "<VersioningConfiguration>\n <Status>Enabled</Status>\n <MFADelete>"
                     "Disabled</MFADelete><ExcludeFolders>false</ExcludeFolders></VersioningConfiguration>"), 200)
    up = Upload(c, B, "other")
    expect(up.complete(body=f"<CompleteMultipartUpload><Part><ETag>{up.put(1, b'x').headers['etag']}</ETag><Size>1"
                            "</Size><PartNumber>1</PartNumber></Part></CompleteMultipartUpload>"), 200)


def test_through_cloudfront(c):
    """The header that CloudFront adds needs no signature"""
    for how in (Signed.sign, Signed.presign, lambda r: r.sign_v2(600)):
        request = how(Signed(c, "GET", OBJECT))
        for name, status in (("x-amz-cf-id", 200), ("x-amz-cf-other", 403)):
            request.headers[name] = "added-on-the-way"
            with Wire(request.port) as wire:
                expect(request.send(wire), status)
