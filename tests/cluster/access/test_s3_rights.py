"""test_s3_rights.py: the rights that a request needs beside its own, and policies that cannot work as written."""
import concurrent.futures
import contextlib
import http.client
import re
import signal

import pytest

from cluster import SOURCE
from forms import multipart, post
from policies import allow, deny, key, policy, sender
from program import kofn
from wire import eventually, expect, running, xml_of

PUBLIC, TAGS = {"x-amz-acl": "public-read"}, {"x-amz-tagging": "a=1"}
TAG_SET = "<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>"
REPLACE = {"x-amz-tagging-directive": "REPLACE"}


def source(name):
    return {"x-amz-copy-source": f"/box/{name}"}


def lacks(answer, action):
    assert f"perform: s3:{action} ".encode() in expect(answer, 403, "AccessDenied").body, answer


@pytest.fixture(scope="module")
def c():
    with running("1 host", users=["ann", "bob"]) as c:
        c.make_bucket("box", acls=True, user="ann")
        for path, headers in (("/box/plain", {}), ("/box/tagged", TAGS)):
            expect(c.request("PUT", path, headers=headers, user="ann"), 200)
        yield c


@pytest.fixture
def ann(c):
    return sender(c, c.auth("ann"))


@pytest.fixture
def bob(c):
    return sender(c, c.auth("bob"))


def test_writes(c, ann, bob):
    """Each way to write an object needs the right to its ACL and tags"""
    ways = (("PUT", "/box/new", {}), ("POST", "/box/new?uploads", {}), ("PUT", "/box/new", source("plain") | REPLACE))
    plain = ["s3:GetObject", "s3:PutObject"]
    weak = key(c, allow(), deny(["s3:PutObjectAcl", "s3:PutObjectTagging"])), key(c, allow(plain))
    strong = (key(c, allow([*plain, "s3:PutObjectAcl", "s3:PutObjectTagging"])), key(c, canned="readwrite"),
              key(c, user="bob", canned="box=readwrite"))
    for method, path, way in ways:
        for send in weak:
            lacks(send(method, path, way | PUBLIC), "PutObjectAcl")
            lacks(send(method, path, way | {"x-amz-grant-read": "id=" + "0" * 64}), "PutObjectAcl")
            lacks(send(method, path, way | TAGS), "PutObjectTagging")
            for acl in ("private", "bucket-owner-full-control", ""):
                expect(send(method, path, way | {"x-amz-acl": acl, "x-amz-tagging": ""}), 200)
        for send in strong:
            expect(send(method, path, way | PUBLIC | TAGS), 200)
    for send in strong:
        expect(send("PUT", "/box/new", source("tagged")), 200)
        assert ann("HEAD", "/box/new").headers["x-amz-tagging-count"] == "1"
    expect(ann("PUT", "/box?policy", body=policy(allow("s3:PutObject", Principal="*"))), 204)
    lacks(bob("PUT", "/box/new", PUBLIC), "PutObjectAcl")
    lacks(post(c, multipart([("key", "new"), ("acl", "public-read")]), "box"), "PutObjectAcl")
    lacks(post(c, multipart([("key", "new"), ("tagging", TAG_SET)]), "box"), "PutObjectTagging")
    expect(post(c, multipart([("key", "new"), ("acl", "private")]), "box", headers=PUBLIC), 204)
    expect(c.get("box", "new", auth=False), 403)


def test_grants(c, ann, bob):
    """The grant WRITE includes a new object's ACL, and the object that it replaces has no say"""
    expect(ann("PUT", "/open", {"x-amz-object-ownership": "ObjectWriter", "x-amz-acl": "public-read-write"}), 200)
    expect(bob("PUT", "/open/k", PUBLIC | TAGS), 200)
    expect(ann("PUT", "/open/k", PUBLIC | TAGS), 200)
    expect(ann("PUT", "/open?policy", body=policy(deny("s3:PutObjectAcl", Principal="*"))), 204)
    lacks(bob("PUT", "/open/k", PUBLIC), "PutObjectAcl")
    owner = xml_of(ann("GET", "/")).findtext("Owner/ID")
    expect(bob("PUT", "/open/k", {"x-amz-grant-full-control": f'id="{owner}"'}), 200)
    lacks(bob("PUT", "/open/k", {"x-amz-grant-full-control": f"id={owner}, id={'0' * 64}"}), "PutObjectAcl")


def test_copies(c, ann, bob):
    """A copy is judged by the tags that it will have"""
    tag_is = {"Condition": {"StringEquals": {"s3:RequestObjectTag/a": "1"}}}
    for denied in (deny("s3:PutObjectTagging"), deny("s3:GetObjectTagging"), deny("s3:PutObject", **tag_is)):
        send = key(c, allow(), denied)
        expect(send("PUT", "/box/copy", source("tagged")), 403, "AccessDenied")
        expect(send("PUT", "/box/copy", source("tagged") | REPLACE), 200)
        expect(send("PUT", "/box/copy", source("plain")), 200)
    send = key(c, allow("s3:GetObject"), allow(["s3:PutObject", "s3:PutObjectTagging"], **tag_is))
    expect(send("PUT", "/box/copy", source("plain") | TAGS), 403)  # The copy would ignore that header.
    expect(send("PUT", "/box/copy", source("plain") | TAGS | REPLACE), 200)
    send = key(c, allow(Condition={"StringEquals": {"s3:ExistingObjectTag/a": "1"}}))
    expect(send("PUT", "/box/copy", source("tagged")), 200)
    expect(send("PUT", "/box/copy", TAGS), 200)


def test_new_buckets(c, ann, bob):
    """CreateBucket needs the right to each setting that it brings"""
    lock = {"x-amz-bucket-object-lock-enabled": "TRUE"}
    tags = "<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value/></Tag></Tags></CreateBucketConfiguration>"
    for action, headers, body in (("PutBucketAcl", PUBLIC, None), ("PutBucketVersioning", lock, None),
                                  ("PutBucketObjectLockConfiguration", lock, None),
                                  ("PutBucketOwnershipControls", {"x-amz-object-ownership": "ObjectWriter"}, None),
                                  ("TagResource", {}, tags), ("PutBucketTagging", {}, tags)):
        lacks(key(c, allow(), deny(f"s3:{action}"))("PUT", "/made", headers, body), action)
    expect(ann("HEAD", "/made"), 404)
    expect(key(c, allow("s3:CreateBucket"))("PUT", "/made", {"x-amz-acl": "private"}), 200)
    expect(key(c, canned="locked=readwrite")("PUT", "/locked", lock | {"x-amz-acl": "private"}, tags), 200)


@pytest.mark.after("test_new_buckets")
def test_reads(c, ann, bob):
    """An answer shows tags, locks and attributes to those who may read them"""
    lock = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z",
            "x-amz-object-lock-legal-hold": "ON"}
    version = expect(ann("PUT", "/locked/k", lock | TAGS), 200).headers["x-amz-version-id"]
    shown = {"s3:GetObjectTagging": "x-amz-tagging-count", "s3:GetObjectRetention": "x-amz-object-lock-mode",
             "s3:GetObjectLegalHold": "x-amz-object-lock-legal-hold"}
    for action, header in shown.items():
        headers = expect(key(c, allow(["s3:GetObject", action]))("GET", "/locked/k"), 200).headers
        assert [name for name in shown.values() if name in headers] == [header], headers
    for action, statuses in (("GetObject", [403, 200]), ("GetObjectVersion", [200, 403]),
                             ("GetObjectAttributes", [403, 403]), ("GetObjectVersionAttributes", [200, 403])):
        send = key(c, allow(), deny(f"s3:{action}"))
        assert statuses == [send("GET", f"/locked/k?attributes{more}", {"x-amz-object-attributes": "ETag"}).status
                            for more in ("", f"&versionId={version}")], action


def test_the_policy_itself(c, ann, bob):
    """A policy for all callers does not open itself, but one may name who manages it"""
    for principal in ("*", {"AWS": ["*", "carl"]}):
        document = policy(allow(Principal=principal))
        expect(ann("PUT", "/box?policy", body=document), 204)
        for send in (bob, sender(c, {})):
            expect(send("GET", "/box/plain"), 200)
            for method, body in (("GET", None), ("PUT", document), ("DELETE", None)):
                expect(send(method, "/box?policy", body=body), 403, "AccessDenied")
    expect(key(c, user="bob", canned="box=readonly")("GET", "/box?policy"), 200)
    expect(ann("PUT", "/box?policy", body=policy(allow(Principal={"AWS": "bob"}),
                                                 deny("s3:GetBucketPolicy", Principal="*"))), 204)
    expect(bob("GET", "/box?policy"), 403)
    expect(bob("DELETE", "/box?policy"), 204)


def test_flaws(c, ann, bob):
    """A new policy with a Deny that cannot hold is refused, and the action table misses nothing"""
    wrong = deny("s3:GetObject", Resource="arn:aws:s3:::box", Sid="<x>")
    a = expect(ann("PUT", "/box?policy", body=policy(allow(Principal="*"), wrong | {"Principal": "*"})), 400,
               "MalformedPolicy")
    assert b"Statement 2 (&lt;x&gt;) cannot work as written: s3:GetObject needs" in a.body, a.body
    expect(ann("GET", "/box?policy"), 404)
    refused = kofn(c, "key", "create", "ann", "--policy", policy(allow(), wrong), ends=2)
    assert "Statement 2 (<x>) cannot" in refused.stderr
    judged = set(re.findall(r'\{"(s3:\w+)"', (SOURCE / "server/identity/policy/policy_actions.c").read_text()))
    text = "".join(p.read_text() for p in (SOURCE / "server/s3").rglob("*.c") if "format" not in p.parts[-2:])
    asked = set(re.findall(r'"(s3:[A-Z]\w+)"(?!,\s+NOT_BUILT)', text))
    asked -= {"s3:DeleteBucketCors", "s3:ForceDeleteBucket", "s3:ReplicateObject", "s3:ReplicateDelete"}  # MinIO's
    assert judged == asked, judged ^ asked


def test_denied_users(c, ann):
    """A Deny must name users that exist, in the configuration or in the cluster"""
    def put(*names, make=deny, field="Principal"):
        who = {field: {"AWS": [f"arn:aws:iam:::user/{name}" for name in names]}}
        return ann("PUT", "/box?policy", body=policy(allow(Principal={"AWS": "bob"}), make("s3:GetObject", **who)))

    for name in ("anna", "dora"):
        kofn(c, "user", "add", name)
    for name in ("Anna", "ana", "an na", "a" * 70):
        body = expect(put("bob", "dora", name), 400, "MalformedPolicy").body.decode()
        assert f"Statement 2 cannot work as written: arn:aws:iam:::user/{name[:9]}" in body and "no user" in body, body
    expect(ann("GET", "/box?policy"), 404)
    expect(put("anna", "bob", "staff/dora", "0" * 64), 204)
    expect(put("ana", make=allow), 204)
    expect(put("ann", "ana", field="NotPrincipal"), 204)
    expect(ann("DELETE", "/box?policy"), 204)


def test_half_deleted(c, ann, bob):
    """Only who may delete a bucket may finish its deletion"""
    def delete():
        with contextlib.suppress(OSError, http.client.HTTPException):
            ann("DELETE", "/going")

    for _ in range(20):
        expect(ann("PUT", "/going"), 200)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda i: expect(ann("POST", f"/going/{i}?uploads"), 200), range(200)))  # They take time.
            pool.submit(delete)
            while (status := ann("HEAD", "/going").status) == 200:
                pass
            if status == 409:
                c.hosts[0].kill(signal.SIGKILL)
                c.start()
        strangers = bob("DELETE", "/going")
        if strangers.status != 404:  # Otherwise the deletion was quicker than this test.
            expect(strangers, 403, "AccessDenied")
            eventually("the deletion", lambda: ann("DELETE", "/going").status in (204, 404))
            expect(ann("HEAD", "/going"), 404)
            return
    raise AssertionError("no deletion was caught halfway")
