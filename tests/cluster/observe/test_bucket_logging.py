"""test_bucket_logging.py: PutBucketLogging stores each request's line once, and only where its owner may write."""
import contextlib
import json
import re
import signal

import pytest

from access_logs import parse
from metrics_page import total
from wire import eventually, expect, running

STAMP = r"\d{4}(-\d\d){5}-[0-9A-F]{16}"


def enable(c, source, target, prefix="", more="", **how):
    return c.request("PUT", f"/{source}?logging",
                     f"<BucketLoggingStatus><LoggingEnabled><TargetBucket>{target}</TargetBucket><TargetPrefix>{prefix}"
                     f"</TargetPrefix>{more}</LoggingEnabled></BucketLoggingStatus>".encode(), host=0, **how)


def partitioned(date):
    return (f"<TargetObjectKeyFormat><PartitionedPrefix><PartitionDateSource>{date}</PartitionDateSource>"
            "</PartitionedPrefix></TargetObjectKeyFormat>")


def lines(c, target, ids):
    found = [(key, parse(line)) for key in c.list_keys(target, host=0)
             for line in expect(c.get(target, key, host=0), 200).body.decode().splitlines()]
    return [(key, line) for key, line in found if line["request_id"] in ids]


def stored(c, target, answers):
    """Waits until each answer has exactly one line, and returns these with the keys of their objects."""
    ids = sorted(a.headers["x-amz-request-id"] for a in answers)

    def look():
        found = lines(c, target, ids)
        return sorted(line["request_id"] for _, line in found) == ids and found
    return eventually("the lines", look)


@contextlib.contextmanager
def logging(shape, interval):
    with running(shape, server=f"workers: 1\nbucket_log_interval: {interval}", users=["bob"],
                 cipher_keys=["one"]) as c:
        c.make_bucket("source")
        c.make_bucket("logs")
        eventually("all hosts to be known as new", lambda c=c: enable(c, "source", "missing").status != 501)
        yield c


@pytest.fixture(scope="module")
def c():
    with logging("3 hosts", "100ms") as c:
        yield c


def test_refusals(c):
    """The target must exist, have the same owner, and be open to the caller"""
    c.make_bucket("bobs", user="bob")
    c.make_bucket("locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
    expect(c.request("PUT", "/locked?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled"
                     "</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Years>1</Years>"
                     "</DefaultRetention></Rule></ObjectLockConfiguration>"), 200)
    for target in ("missing", "bobs", "locked", "x" * 64, "a/b"):
        expect(enable(c, "source", target), 400, "InvalidTargetBucketForLogging")
    for more in ("<Other/>", "<TargetBucket>bobs</TargetBucket>", partitioned("Never"), "<"):
        expect(enable(c, "source", "logs", more=more), 400, "MalformedXML")
    expect(enable(c, "source", "logs", "p" * 513), 400, "InvalidArgument")
    expect(enable(c, "source", "logs", more="<TargetGrants><Grant/></TargetGrants>"), 501)
    policy = {"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:PutBucketLogging",
                            "Resource": "arn:aws:s3:::source"}}
    expect(c.request("PUT", "/source?policy", json.dumps(policy), host=0), 204)
    assert b"s3:PutObject" in expect(enable(c, "source", "logs", user="bob"), 403).body
    assert b"LoggingEnabled" not in c.request("GET", "/source?logging").body


def test_delivery(c):
    """Lines arrive under S3's keys, encrypted as the target says"""
    expect(c.request("PUT", "/logs?encryption", "<ServerSideEncryptionConfiguration><Rule>"
                     "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>"
                     "</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>", host=0), 200)
    folders = r"[0-9a-f]{64}/us-east-1/source/\d{4}/\d\d/\d\d/"
    for more, form in (("", STAMP), (partitioned("DeliveryTime"), folders + STAMP),
                       (partitioned("EventTime"), folders + r".{10}-00-00-00-\w{16}")):
        expect(enable(c, "source", "logs", " é/", more), 200)
        assert f"<TargetPrefix> é/</TargetPrefix>{more}" in c.request("GET", "/source?logging", host=0).body.decode()
        found = stored(c, "logs", [c.put("source", "k", "x", host=0), c.get("source", "k", user="bob", host=0)])
        assert {(line["requester"], line["http_status"]) for _, line in found} == {("root", "200"), ("bob", "403")}
        assert all(re.fullmatch(" é/" + form, key) for key, _ in found), found
    headers = c.head("logs", found[0][0]).headers
    assert (headers["x-amz-server-side-encryption"], headers["content-type"]) == ("AES256", "text/plain")


@pytest.mark.after("test_refusals", "test_delivery")
def test_other_objects(c):
    """The source of a copy, also a denied one, and each key of a DeleteObjects get a line"""
    c.make_bucket("copies")
    source, long = {"x-amz-copy-source": "source/k"}, "n" * 1025
    keys = f"<Object><Key>k</Key><VersionId>null</VersionId></Object><Object><Key>{long}</Key></Object>"
    ids = [a.headers["x-amz-request-id"] for a in (
        c.put("copies", "x", b"", headers=source), c.put("bobs", "x", b"", headers=source, user="bob"),
        c.request("POST", "/source?delete", f"<Delete><Quiet>true</Quiet>{keys}</Delete>"))]
    fields = ("bucket", "requester", "operation", "key", "version_id", "http_status", "error_code", "object_size")
    want = sorted([("source", "root", "REST.COPY.OBJECT_GET", "k", "-", "200", "-", "1"),
                   ("source", "bob", "REST.COPY.OBJECT_GET", "k", "-", "403", "AccessDenied", "-"),
                   ("source", "root", "REST.POST.MULTI_OBJECT_DELETE", "-", "-", "200", "-", "-"),
                   ("source", "root", "BATCH.DELETE.OBJECT", "k", "null", "204", "-", "-"),
                   ("source", "root", "BATCH.DELETE.OBJECT", long, "-", "400", "KeyTooLongError", "-")])
    eventually("the lines", lambda: want == sorted(tuple(line[f] for f in fields) for _, line in lines(c, "logs", ids)))


@pytest.mark.after("test_delivery")
def test_outage(c):
    """Lines wait while the drives are away"""
    for host in c.hosts[1:]:
        host.kill()
    answer = expect(c.get("source", "k", host=0), 503)
    eventually("an attempt", lambda: "is delayed" in c.hosts[0].log_text())
    for host in c.hosts[1:]:
        host.start()
    c.wait_ready()
    stored(c, "logs", [answer])


def test_new_owner(c):
    """A user who takes the name of a deleted target gets no lines"""
    c.make_bucket("taken")
    expect(enable(c, "source", "taken"), 200)
    expect(c.request("DELETE", "/taken", host=0), 204)
    c.make_bucket("taken", user="bob", host=0)
    c.get("source", "k", host=0)
    eventually("a loss", lambda: total(c.hosts[0], "kofn_bucket_log_lost_total") == 1)
    eventually("its reason", lambda: "another owner" in c.hosts[0].log_text())
    assert not c.list_keys("taken", host=0)


def test_full_and_stop():
    """A full batch leaves at once, the rest when the host stops, and nothing once logging is off"""
    with logging("1 host", "1h") as c:
        expect(enable(c, "source", "logs"), 200)
        answers = [c.get("source", "k" * 1000, headers={"User-Agent": "u" * 2000}) for _ in range(300)]
        eventually("a full batch", lambda: c.list_keys("logs"))
        expect(c.request("PUT", "/source?logging", "<BucketLoggingStatus/>"), 200)
        c.get("source", "afterwards")
        assert c.hosts[0].kill(signal.SIGTERM) == 0
        stored(c.start(), "logs", answers)
        assert [b"afterwards" in c.get("logs", key).body for key in c.list_keys("logs")] == [False, False]
