"""test_notify_events.py: which rules a bucket takes, which changes make events, and what the events say."""
import hashlib
import json
import os
import re
import socket
import struct
import subprocess
import time

import pytest

from heal_bed import chunks_of
from program import kofn
from webhooks import Receiver, add_webhooks, configured, notifying, rule, set_rules
from wire import eventually, expect

pytestmark = pytest.mark.seconds(25)

TAGS = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"


@pytest.fixture(scope="module")
def r():
    return Receiver().listen()


@pytest.fixture(scope="module")
def c(r):
    with configured("1 host", f'name: hook, url: "{r.url}/in?a=1", secret: open-sesame, delay: 0s',
                    f'name: other, url: "{r.url}", delay: 0s', server="lifecycle_day: 1s\nacls: true",
                    users=["stranger"]) as c:
        yield c.start()


def test_message(c, r):
    """An event is S3's JSON, comes with the secret, and keeps any key"""
    notifying(c, "plain", rule(more='<Id>my "rule" \\ é</Id>'))
    answer = expect(c.put("plain", "a b/c+d", b"hello"), 200)
    (e,) = r.wait("plain", 1)
    assert (e.path, e.headers["Authorization"], e.headers["Content-Type"]) == (
        "/in?a=1", "Bearer open-sesame", "application/json")
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", e.record.pop("eventTime"))
    assert re.fullmatch("[0-9A-F]{32}", e.object["sequencer"])
    owner = re.findall(r"<ID>(\w+)<", c.request("GET", "/plain?acl").body.decode())[0]
    assert e.record == {
        "eventVersion": "2.1", "eventSource": "aws:s3", "awsRegion": "us-east-1", "eventName": "ObjectCreated:Put",
        "userIdentity": {"principalId": "root"}, "requestParameters": {"sourceIPAddress": "127.0.0.1"},
        "responseElements": {"x-amz-request-id": answer.headers["x-amz-request-id"], "x-amz-id-2": "n1"},
        "s3": {"s3SchemaVersion": "1.0", "configurationId": 'my "rule" \\ é',
               "bucket": {"name": "plain", "ownerIdentity": {"principalId": owner}, "arn": "arn:aws:s3:::plain"},
               "object": {"key": "a+b/c%2Bd", "size": 5, "eTag": hashlib.md5(b"hello").hexdigest(),
                          "sequencer": e.object["sequencer"]}}}, e.record
    keys = {'"}\r\n\\%41<img>', "é" * 512}
    for key in keys:
        expect(c.put("plain", key, b""), 200)
    assert {e.key for e in r.wait("plain", 3)[1:]} == keys


@pytest.mark.after("test_message")
def test_hang_up(c, r):
    """A client that hangs up before the answer leaves no object without its event"""
    for i in range(90):
        connection = c.connection(c.hosts[0])
        headers = ({}, {"Content-Length": "1"}, {"x-amz-copy-source": "/plain/a%20b/c%2Bd"})[i % 3]
        connection.request("PUT", f"/plain/gone{i}", b"", {**c.auth(), **headers})
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        time.sleep(i / 10000)
        connection.close()
    eventually("objects and events agree", lambda: set(c.list_keys("plain")) == {e.key for e in r.of("plain")})


@pytest.mark.after("test_message")
def test_every_change(c, r):
    """Each kind of change makes one event; reads, parts and refused writes make none"""
    notifying(c, "kinds", versioned=True)
    anyone = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::kinds/*"}
    expect(c.request("PUT", "/kinds?policy", json.dumps({"Version": "2012-10-17", "Statement": [anyone]})), 204)
    wanted = []

    def did(name, answer, version=None):
        assert answer.status in (200, 204), answer
        wanted.append((name, version or answer.headers["x-amz-version-id"]))
        return wanted[-1][1]

    first = did("ObjectCreated:Put", c.put("kinds", "k", b"1"))
    expect(c.put("kinds", "k", b"2", headers={"If-None-Match": "*"}), 412)
    expect(c.get("kinds", "k"), 200)
    copy = did("ObjectCreated:Copy", c.put("kinds", "k", b"", headers={"x-amz-copy-source": "/plain/a%20b/c%2Bd"}))
    form = "".join(f'--b\r\nContent-Disposition: form-data; name="{n}"\r\n\r\nk\r\n' for n in ("key", "file"))
    did("ObjectCreated:Post",
        c.request("POST", "/kinds", form + "--b--\r\n", {"Content-Type": "multipart/form-data; boundary=b"},
                  auth=False))
    upload = re.findall("<UploadId>(.*?)<", c.request("POST", "/kinds/k?uploads").body.decode())[0]
    etag = expect(c.request("PUT", f"/kinds/k?uploadId={upload}&partNumber=1", b"part"), 200).headers["ETag"]
    parts = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    did("ObjectCreated:CompleteMultipartUpload",
        c.request("POST", f"/kinds/k?uploadId={upload}", f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"))
    did("ObjectTagging:Put", c.request("PUT", "/kinds/k?tagging", TAGS))
    did("ObjectAcl:Put", c.request("PUT", "/kinds/k?acl", headers={"x-amz-acl": "private"}))
    did("ObjectTagging:Delete", c.request("DELETE", f"/kinds/k?tagging&versionId={first}"))
    did("ObjectRemoved:DeleteMarkerCreated", c.delete("kinds", "k"))
    for _ in range(2):  # The server cannot know whether the first was acknowledged.
        did("ObjectRemoved:Delete", c.request("DELETE", f"/kinds/k?versionId={first}"))
    many = "<Delete><Object><Key>k</Key>{}</Object></Delete>"
    did("ObjectRemoved:Delete", c.request("POST", "/kinds?delete", many.format(f"<VersionId>{copy}</VersionId>")), copy)
    a = c.request("POST", "/kinds?delete", many.format(""))
    did("ObjectRemoved:DeleteMarkerCreated", a, re.findall("<DeleteMarkerVersionId>(.*?)<", a.body.decode())[0])
    events = r.wait("kinds", len(wanted))
    assert [(e.name, e.object["versionId"]) for e in events] == wanted, events
    assert [e.object.get("size") for e in events[:5]] == [1, 5, 1, 4, None]
    assert events[2].record["userIdentity"] == {"principalId": "kofn:anonymous"}


def test_locks(c, r):
    """A lock makes no event, nor does a deletion that it refuses; that of a missing version does"""
    expect(c.request("PUT", "/locks", headers={"x-amz-bucket-object-lock-enabled": "true"}), 200)
    expect(set_rules(c, "locks", rule()), 200)
    target = "/locks/k?versionId=" + expect(c.put("locks", "k", b"1"), 200).headers["x-amz-version-id"]
    for hold, status in (("ON", 403), ("OFF", 204)):
        expect(c.request("PUT", f"{target}&legal-hold", f"<LegalHold><Status>{hold}</Status></LegalHold>"), 200)
        expect(c.request("DELETE", target), status)
    expect(c.request("DELETE", target), 204)
    expect(c.put("locks", "k", b"2"), 200)
    assert [e.name.split(":")[1] for e in r.wait("locks", 4)] == ["Put", "Delete", "Delete", "Put"]


@pytest.mark.after("test_every_change")
def test_many_versions(c, r):
    """One request deletes many versions of one key, and each gets its event"""
    before = len(r.of("kinds"))
    ids = {expect(c.put("kinds", "many", b""), 200).headers["x-amz-version-id"] for _ in range(40)}
    objects = "".join(f"<Object><Key>many</Key><VersionId>{v}</VersionId></Object>" for v in ids)
    a = expect(c.request("POST", "/kinds?delete", f"<Delete>{objects}</Delete>"), 200)
    assert a.body.count(b"<Deleted>") == 40, a.body
    assert {e.object["versionId"] for e in r.wait("kinds", before + 80)[-40:]} == ids


def test_lifecycle(c, r):
    """What a lifecycle rule deletes is announced"""
    notifying(c, "aging", versioned=True)
    version = expect(c.put("aging", "k", b"x"), 200).headers["x-amz-version-id"]
    expect(c.request("PUT", "/aging?lifecycle", "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>"
                     "<Expiration><Days>1</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1"
                     "</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>"), 200)
    _, marker, gone, *_ = r.wait("aging", 3)
    assert marker.name == "LifecycleExpiration:DeleteMarkerCreated"
    assert (gone.name, gone.object["versionId"]) == ("LifecycleExpiration:Delete", version)
    for e in (marker, gone):
        assert e.record["requestParameters"] == {"sourceIPAddress": "s3.amazonaws.com"}
        assert re.fullmatch("[0-9A-F]{16}", e.record["responseElements"]["x-amz-request-id"])


def test_new_metadata(c, r):
    """A copy onto itself that keeps the chunks is an event of its own."""
    notifying(c, "itself", rule(events=["ObjectCreated:*"]))
    etag = expect(c.put("itself", "k", b"bytes"), 200).headers["ETag"]
    replace = {"x-amz-copy-source": "/itself/k", "x-amz-metadata-directive": "REPLACE", "x-amz-meta-a": "1"}
    for _ in range(2):
        expect(c.put("itself", "k", b"", headers=replace), 200)
    events = r.wait("itself", 3)
    assert [e.name for e in events] == ["ObjectCreated:Put"] + ["ObjectCreated:Copy"] * 2
    assert {(e.object["eTag"], e.object["size"]) for e in events} == {(etag.strip('"'), 5)}
    assert len({e.object["sequencer"] for e in events}) == 3


def test_lost(c, r):
    """Giving up a lost object is a deletion, with and without versions"""
    versions = {}
    for bucket in ("lost-plain", "lost-kept"):
        notifying(c, bucket, rule(events=["ObjectRemoved:*"]), versioned=bucket == "lost-kept")
        versions[bucket] = expect(c.put(bucket, "k", os.urandom(3 << 20)), 200).headers.get("x-amz-version-id")
    c.wait_whole()
    for bucket in versions:
        for _, chunk in chunks_of(c, "k", bucket):
            chunk.unlink()
    kofn(c, "scrub", "start", "--wait")
    assert "2 forgotten" in kofn(c, "lost", "forget", "--yes")
    for bucket, version in versions.items():
        (e,) = r.wait(bucket, 1)
        assert (e.name, e.key, e.object.get("versionId")) == ("ObjectRemoved:Delete", "k", version)
        assert e.record["userIdentity"] == {"principalId": "kofn:lost"}


def test_filters(c, r):
    """Type, prefix and suffix choose the webhooks, and an empty configuration ends it"""
    notifying(c, "some", rule(events=["ObjectCreated:Put"], Prefix="my pics/", suffix=".jpg"),
              rule("arn:minio:sqs::other:webhook", kind="Topic", suffix=".jpg"),
              rule(kind="CloudFunction", prefix="end"))
    stored = expect(c.request("GET", "/some?notification"), 200).body
    assert b"<Id>rule-2</Id><Topic>arn:minio:sqs::other:webhook</Topic>" in stored, stored
    for key in ("my pics/a.png", "b.jpg", "my pics/c.jpg", "g"):
        expect(c.put("some", key, b""), 200)
    expect(c.delete("some", "my pics/c.jpg"), 204)
    expect(set_rules(c, "some"), 200)
    assert b"<Id>" not in expect(c.request("GET", "/some?notification"), 200).body
    expect(c.put("some", "end.jpg", b"unheard"), 200)
    expect(c.request("PUT", "/some?notification", stored), 200)
    expect(c.delete("some", "end.jpg"), 204)
    assert sorted((e.path, e.key, e.name.split(":")[1]) for e in r.wait("some", 6)) == [
        ("/", "b.jpg", "Put"), ("/", "end.jpg", "Delete"), ("/", "my pics/c.jpg", "Delete"),
        ("/", "my pics/c.jpg", "Put"), ("/in?a=1", "end.jpg", "Delete"), ("/in?a=1", "my pics/c.jpg", "Put")]
    assert all(("Authorization" in e.headers) == (e.path != "/") for e in r.taken)


@pytest.mark.after("test_filters")
def test_bad_rules(c, r):
    """A bad rule is refused with its number and its fault, and changes nothing"""
    before = c.request("GET", "/some?notification").body
    for code, words, *rules in (
            ("InvalidArgument", "Rule 2: the server", rule(), rule("unknown")),
            ("InvalidArgument", "is not arn:aws:sqs:::NAME", rule(r.url)),
            ("InvalidArgument", "is not arn:aws:sqs:::NAME", rule("x" * 64)),
            ("InvalidArgument", "s3:Object*", rule(events=["Object*"])),
            ("InvalidArgument", "neither prefix nor suffix", rule(infix="a")),
            ("InvalidArgument", "twice", rule(prefix="a", Prefix="b")),
            ("InvalidArgument", "longer than 1024", rule(prefix="a" * 1025)),
            ("InvalidArgument", "longer than 255", rule(more=f"<Id>{'i' * 256}</Id>")),
            ("InvalidArgument", "overlaps", rule(prefix="a"), rule(suffix="b")),
            ("InvalidArgument", "An object key name filtering rule defined with overlapping prefixes, overlapping "
             "suffixes, or overlapping combinations of prefixes and suffixes for the same event types",
             rule(more=f"<Id>{'i' * 255}</Id>"), rule()),
            ("InvalidArgument", "another rule", rule(more="<Id>a</Id>"), rule("other", more="<Id>a</Id>")),
            ("InvalidArgument", "at most 100", *(rule(prefix=f"{i}/") for i in range(101))),
            ("InvalidArgument", "not offered", "<EventBridgeConfiguration/>"),
            ("MalformedXML", "is missing", rule(events=[])),
            ("MalformedXML", "Prefix", rule(more="<Filter><Prefix>a</Prefix></Filter>")),
            ("MalformedXML", "well-formed", "<")):
        a = set_rules(c, "some", *rules)
        assert (a.status, a.code()) == (400, code) and words.encode() in a.body, (words, a)
    expect(set_rules(c, "some", rule(), user="stranger"), 403)
    assert c.request("GET", "/some?notification").body == before


def test_bad_webhooks(c, r):
    """A bad webhook is refused with its field, and secrets are not printed"""
    host = c.hosts[0]

    def config(verb):
        return subprocess.run([c.binary, "config", verb, host.config], capture_output=True, text=True)

    printed = config("print").stdout
    assert r.url in printed and "open-sesame" not in printed + host.log_text()
    for words, *hooks in (("[0].url: must begin with http", "url: localhost/x"),
                          ("[0].url: must not hold a user", 'url: "http://a:b@localhost/"'),
                          ("[0].url: has no valid", 'url: "http://localhost:99999/"'),
                          ("[0].url: has a space", 'url: "http://localhost/a b"'),
                          ("[0].ca_file: needs an https", f'url: "{r.url}", ca_file: /ca.pem'),
                          ('[1].name: "a" is taken', 'url: "HTTPS://[::1]?x"', f'url: "{r.url}"')):
        c.write_config(host)
        add_webhooks(host, *(f"name: a, {hook}" for hook in hooks))
        done = config("check")
        assert done.returncode and f"webhooks{words}" in done.stderr, done
