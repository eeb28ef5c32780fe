"""test_s3_form.py: browser forms (POST of an object): signed with both versions, what the policy allows, answers, bad
forms that store nothing."""
import base64
import datetime
import hashlib
import random
import zlib

import pytest

from forms import BUCKET, multipart, policy_of, post, sign_v2, sign_v4
from wire import expect, running

MIB = 1 << 20


def v4_fields(c):
    now = datetime.datetime.now(datetime.timezone.utc)
    return [("x-amz-algorithm", "AWS4-HMAC-SHA256"),
            ("x-amz-credential", f"{c.access_key}/{now:%Y%m%d}/us-east-1/s3/aws4_request"),
            ("x-amz-date", f"{now:%Y%m%dT%H%M%SZ}")]


WHOLE = [{"bucket": BUCKET}, ["starts-with", "$key", ""]]


def signed(c, fields, conditions=None, expiration=None, **kw):
    policy = policy_of(WHOLE + [["eq", f"${k}", v] for k, v in fields if k != "key"] if conditions is None
                       else conditions, expiration)
    return post(c, multipart(fields + sign_v2(c, policy), **kw))


@pytest.fixture(scope="module")
def c(shape):
    with running(shape) as c:
        c.make_bucket(BUCKET)
        yield c


def test_both_versions(c):
    """Forms signed with version 2 and 4; anonymous and forged ones are refused"""
    policy = policy_of(WHOLE)
    expect(post(c, multipart([("key", "v2")] + sign_v2(c, policy))), 204)
    fields = v4_fields(c)
    policy4 = policy_of(WHOLE + [{k: v} for k, v in fields])
    expect(post(c, multipart([("key", "v4")] + sign_v4(c, policy4, fields))), 204)
    for key in ("v2", "v4"):
        a = expect(c.get(BUCKET, key), 200)
        assert a.body == b"bar" and a.headers["Content-Type"] == "binary/octet-stream", a.headers
    expect(post(c, multipart([("key", "no")])), 403, "AccessDenied")
    expect(post(c, multipart([("key", "no")] + sign_v2(c, policy, secret="other"))), 403, "SignatureDoesNotMatch")
    expect(post(c, multipart([("key", "no"), ("AWSAccessKeyId", "NOBODY")] + sign_v2(c, policy)[1:])), 403,
           "InvalidAccessKeyId")
    expect(post(c, multipart([("key", "no")] + sign_v2(c, policy)[:2])), 400)
    expect(post(c, multipart([("key", "no")] + sign_v2(c, policy)[1:])), 400)
    bad = sign_v4(c, policy4, fields)
    bad[-1] = ("x-amz-signature", "0" * 64)
    expect(post(c, multipart([("key", "no")] + bad)), 403, "SignatureDoesNotMatch")
    expect(post(c, multipart([("key", "no")] + sign_v2(c, policy)), bucket="no-such-bucket"), 404, "NoSuchBucket")
    expect(c.get(BUCKET, "no"), 404, "NoSuchKey")
    # Only this operation is let through without credentials of its own.
    body = b"<Delete><Object><Key>v2</Key></Object></Delete>"
    expect(post(c, body, bucket=f"{BUCKET}?delete"), 403, "AccessDenied")
    assert post(c, body, bucket=f"{BUCKET}/v2?uploads").status in (403, 501)
    expect(c.get(BUCKET, "v2"), 200)


def test_what_is_stored(c):
    """Metadata, Content-Type, tags, the file's name in the key, odd keys, checksums"""
    fields = [("key", "up/${filename}"), ("Content-Type", "text/plain"), ("x-amz-meta-A", "b"), ("acl", "private"),
              ("tagging", "<Tagging><TagSet><Tag><Key>t</Key><Value>1</Value></Tag></TagSet></Tagging>"),
              ("x-ignore-me", "x")]
    policy = policy_of([{"bUcKeT": BUCKET}, ["starts-with", "$KEY", "up/"], ["starts-with", "$Content-Type", "text/"],
                        {"x-amz-meta-a": "b"}, {"acl": "private"}, ["starts-with", "$tagging", ""]])
    expect(post(c, multipart(fields + sign_v2(c, policy), name="C:\\\\dir\\\\a b.txt")), 204)
    a = expect(c.get(BUCKET, "up/a b.txt"), 200)
    assert a.body == b"bar" and a.headers["Content-Type"] == "text/plain" and a.headers["x-amz-meta-a"] == "b", \
        a.headers
    assert a.headers["x-amz-tagging-count"] == "1", a.headers
    for key in ("\\$foo.txt", "gr\u00fcn/\u4e2d", "a//b", "x" * 1024):
        expect(signed(c, [("key", key)]), 204)
        expect(c.get(BUCKET, key), 200)
    expect(signed(c, [("key", "x" * 1025)]), 400, "KeyTooLongError")
    empty = [(name, "")
             for name in ("acl", "tagging", "x-amz-storage-class", "x-amz-server-side-encryption", "x-amz-meta-none")]
    expect(signed(c, [("key", "empty")] + empty), 204)
    assert expect(c.get(BUCKET, "empty"), 200).headers["x-amz-meta-none"] == ""
    good = base64.b64encode(zlib.crc32(b"bar").to_bytes(4, "big")).decode()
    policy = policy_of(WHOLE)
    a = expect(post(c, multipart([("key", "sum"), ("x-amz-checksum-crc32", good)] + sign_v2(c, policy))), 204)
    assert a.headers["x-amz-checksum-crc32"] == good and a.headers["x-amz-checksum-type"] == "FULL_OBJECT", a.headers
    a = expect(post(c, multipart([("key", "bad-sum"), ("x-amz-checksum-crc32", "AAAAAA==")] + sign_v2(c, policy))), 400)
    expect(c.get(BUCKET, "bad-sum"), 404, "NoSuchKey")


def test_files_of_all_sizes(c):
    """The file is what stands between the boundaries, whatever is in it"""
    for size in (0, 1, 16384, 40000, MIB + 1, 5 * MIB):
        data = random.Random(size).randbytes(size)
        expect(signed(c, [("key", f"size/{size}")], file=data), 204)
        assert expect(c.get(BUCKET, f"size/{size}", host=-1), 200).body == data
    data = b"\r\n--Xy\r\n--XyZ-\r\r\n--" * 3000
    boundary = "XyZ0"
    policy = policy_of(WHOLE)
    expect(post(c, multipart([("key", "near")] + sign_v2(c, policy), file=data, boundary=boundary), boundary=boundary),
           204)
    assert expect(c.get(BUCKET, "near"), 200).body == data


def test_answers(c):
    """204, 200, 201 with a document, 303 to a page; Location and ETag"""
    etag = f'"{hashlib.md5(b"bar").hexdigest()}"'
    for status, want in (("200", 200), ("201", 201), ("204", 204), ("404", 204), ("x", 204)):
        a = expect(signed(c, [("key", "a b/c"), ("success_action_status", status)]), want)
        assert a.headers["ETag"] == etag and a.headers["Location"].endswith(f"/{BUCKET}/a%20b/c"), a.headers
        assert (b"<Key>a b/c</Key>" in a.body) == (want == 201), a.body
    for url, sep in (("http://localhost/done", "?"), ("https://localhost/done?a=b", "&")):
        a = expect(signed(c, [("key", "a b/c"), ("success_action_redirect", url)]), 303)
        want = f"{url}{sep}bucket={BUCKET}&key=a%20b%2Fc&etag=%22{etag[1:-1]}%22"
        assert a.headers["Location"] == want, a.headers
    a = expect(signed(c, [("key", "a b/c"), ("success_action_redirect", "javascript:x")]), 204)


def test_policies(c):
    """What a policy does not allow is refused, and nothing is stored"""
    def refused(status, code, fields=(("key", "refused"),), **kw):
        expect(signed(c, list(fields), **kw), status, code)
        expect(c.get(BUCKET, "refused"), 404, "NoSuchKey")

    refused(403, "AccessDenied", expiration="2020-01-01T00:00:00.000Z")
    refused(400, "InvalidPolicyDocument", expiration="tomorrow")
    refused(400, "InvalidPolicyDocument", conditions=[{}])
    refused(403, "AccessDenied", conditions=[{"bucket": "other"}, ["starts-with", "$key", ""]])
    refused(403, "AccessDenied", conditions=[{"bucket": BUCKET}, ["eq", "$key", "up"]])
    refused(403, "AccessDenied", conditions=[["eq", "$key", "refused"]])
    refused(403, "AccessDenied", fields=(("key", "refused"), ("x-amz-meta-a", "b")), conditions=WHOLE)
    refused(403, "AccessDenied", conditions=WHOLE + [["eq", "$x-amz-meta-a", "b"]])
    images = WHOLE + [["starts-with", "$Content-Type", "image/"]]
    for types in (["image/png, text/html"], ["image/png;a=b,text/html,image/gif"], ["text/html", "image/png"]):
        refused(403, "AccessDenied", [("key", "refused"), *(("Content-Type", t) for t in types)], conditions=images)
    refused(403, "AccessDenied", [("key", "refused"), ("acl", "public-read"), ("acl", "private")],
            conditions=WHOLE + [{"acl": "private"}])
    for prefix, sent in (("image/", "image/png,\timage/gif"), ("", "a/b, c/d,"), ('v/a; c="1, 2"', 'v/a; c="1, 2"')):
        expect(signed(c, [("key", "list"), ("Content-Type", sent)],
                      conditions=WHOLE + [["starts-with", "$Content-Type", prefix]]), 204)
    refused(400, "EntityTooLarge", conditions=WHOLE + [["content-length-range", 0, 2]])
    refused(400, "EntityTooSmall", conditions=WHOLE + [["content-length-range", 4, 10]])
    refused(400, "EntityTooSmall", conditions=WHOLE + [["content-length-range", 1, 10]], file=b"")
    expect(signed(c, [("key", "just")], conditions=WHOLE + [["content-length-range", 3, 3]]), 204)
    big = random.Random(1).randbytes(3 * MIB)
    refused(400, "EntityTooLarge", conditions=WHOLE + [["content-length-range", 0, MIB]], file=big)


def test_bad_forms(c):
    """Forms that are none, cut anywhere, with bad fields"""
    policy = policy_of(WHOLE)
    good = [("key", "refused")] + sign_v2(c, policy)
    expect(post(c, multipart(good, file=None)), 400, "InvalidArgument")
    expect(post(c, multipart(good[1:])), 400, "InvalidArgument")
    whole = multipart(good, end=False)
    for cut in (0, 1, 10, 60, 200, len(whole) - 8, len(whole) - 2):
        expect(post(c, whole[:cut]), 400, "MalformedPOSTRequest")
    expect(post(c, b"x" * 10000), 400)
    expect(post(c, multipart([("a", "x" * 70000)] + good)), 400, "MaxPostPreDataLengthExceeded")
    expect(post(c, multipart([("x-amz-meta-a:b", "x")] + good)), 403)
    expect(post(c, multipart([("acl", "public-read-write")] + good)), 403)
    expect(signed(c, [("key", "refused"), ("acl", "public-read-write")]), 400, "AccessControlListNotSupported")
    expect(signed(c, [("key", "refused"), ("tagging", "<x/>")]), 400, "MalformedXML")
    expect(signed(c, [("key", "refused"), ("x-amz-meta-a", "v" * 2100)]), 400, "MetadataTooLarge")
    expect(c.request("POST", f"/{BUCKET}", whole, headers={"Content-Type": "multipart/form-data"}), 412,
           "PreconditionFailed")
    expect(c.get(BUCKET, "refused"), 404, "NoSuchKey")
