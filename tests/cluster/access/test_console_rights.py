"""Compares what the console says about access keys, buckets and objects with the outcome of real requests."""
import json

import pytest

from directory import admin, new_key
from policies import allow, deny, policy, sender
from user_keys import basic
from visitor import Visitor
from wire import running

pytestmark = pytest.mark.slow

ARN = "arn:aws:s3:::"
REFERER = {"StringEquals": {"aws:Referer": "intranet"}}
READ = "s3:GetObject"
BLOCK = "<PublicAccessBlockConfiguration><{0}>true</{0}></PublicAccessBlockConfiguration>"
# Each case has the statements of the user's group, and the key's inline policy.
CASES = {
    "reader": ([allow(READ)], "readwrite"),
    "writer": ([allow("s3:PutObject")], "readwrite"),
    "narrowed": ([allow()], "readonly"),
    "listed": ([allow(READ)], "one=readwrite"),
    "inline": ([allow()], policy(allow(READ, Resource=f"{ARN}one/pub/*"))),
    "objects": ([allow(Resource=f"{ARN}one/*")], "readwrite"),
    "wildcards": ([allow(READ, Resource=[f"{ARN}o?e/pub/a", f"{ARN}t*/a"])], "readwrite"),
    "denied": ([allow(), deny("s3:Delete*", Resource=f"{ARN}one/*"), deny(READ, Resource=f"{ARN}*/pub/*")],
               "readwrite"),
    "except": ([{"Effect": "Allow", "Action": READ, "NotResource": [f"{ARN}one/*", f"{ARN}two/pub/*"]}], "readwrite"),
    "home": ([allow(READ, Resource=ARN + "one/${aws:username}/*")], "readwrite"),
    "address": ([allow(Resource=ARN + "one-more/${aws:SourceIp}/*")], "readwrite"),
    "if": ([allow(READ, Condition=REFERER)], "readwrite"),
    "unless": ([allow(), deny("s3:PutObject", Condition=REFERER)], "readwrite"),
}


@pytest.fixture(scope="module")
def c():
    with running("1 host", console=True) as c:
        admin(c, "POST", "buckets", {"name": "one"})
        admin(c, "POST", "buckets", {"name": "two", "dialect": "minio"})
        yield c


@pytest.fixture(scope="module")
def root(c):
    return Visitor(c, c.access_key, c.secret_key)


def get(visitor, path, status=200):
    answer = visitor.send("GET", path)
    assert answer.status == status, answer
    return json.loads(answer.body)


def key_with(c, name, statements, inline="readwrite", dialect="aws"):
    admin(c, "PUT", f"policies?name={name}&dialect={dialect}", json.loads(policy(*statements)))
    admin(c, "PUT", f"groups?name={name}", {"policies": [name]})
    admin(c, "POST", "users", {"name": name, "groups": [name], "dialect": dialect})
    return new_key(c, name, policy=inline)


def extent(send, method, paths):
    statuses = {send(method, path, headers).status for path in paths for headers in ({}, {"Referer": "intranet"})}
    assert statuses <= {200, 204, 403}, statuses
    return "none" if statuses == {403} else "some" if 403 in statuses else "all"


def check(c, claimed, send, bucket, user="anonymous"):
    paths = [f"/{bucket}/pub/a", f"/{bucket}/b", f"/{bucket}/{user}/c"]
    assert all(c.request("PUT", path).status == 200 for path in paths)
    real = {"list": extent(send, "GET", [f"/{bucket}"]), "read": extent(send, "GET", paths),
            "write": extent(send, "PUT", paths), "delete": extent(send, "DELETE", paths)}
    assert {right: claimed.get(right, "none") for right in real} == real, bucket


@pytest.mark.parametrize("dialect", ["aws", "minio"])
@pytest.mark.parametrize("case", CASES)
def test_keys(c, root, case, dialect):
    pair = key_with(c, f"{case}-{dialect}", *CASES[case], dialect)
    entry = get(root, f"rights?key={pair[0]}")["keys"][pair[0]]
    send = sender(c, basic(*pair))
    assert not entry["admin"]
    for bucket in ("one", "two"):
        claimed = next((group["rights"] for group in entry["groups"] if bucket in group["names"]), {})
        check(c, claimed, send, bucket, f"{case}-{dialect}")
        assert ("configure" in claimed) == (send("DELETE", f"/{bucket}?lifecycle").status == 204)
    assert (entry["creates"] == "all") == (send("PUT", "/fresh").status == 200)
    c.request("DELETE", "/fresh")


def test_resources_of_objects_do_not_affect_creating_buckets(c, root):
    objects = f"{ARN}new/*"
    for name, statements in [("none", [allow(Resource=objects)]), ("all", [allow(), deny("s3:*", Resource=objects)])]:
        pair = key_with(c, f"creates-{name}", statements)
        assert sender(c, basic(*pair))("PUT", "/new").status == (200 if name == "all" else 403)
        c.request("DELETE", "/new")
        assert get(root, f"rights?key={pair[0]}")["keys"][pair[0]]["creates"] == name


def test_any_change_rules_out_read_only(c, root):
    key, _ = key_with(c, "tagger", [allow([READ, "s3:PutObjectTagging", "s3:PutLifecycleConfiguration"]),
                                    allow("admin:CreateUser", Condition=REFERER)])
    entry = get(root, f"rights?key={key}")["keys"][key]
    assert entry["admin"] and entry["groups"][0]["rights"] == {"read": "all", "write": "some", "configure": "some"}


@pytest.mark.parametrize("dialect", ["aws", "minio"])
def test_public(c, root, dialect):
    bucket, anonymous, seen = f"site-{dialect}", sender(c, {}), set()
    everyone = {"Principal": "*", "Resource": f"{ARN}{bucket}/*"}
    spare_root = {"Condition": {"StringNotEquals": {"aws:username": "root"}}} if dialect == "aws" else {}
    admin(c, "POST", "buckets", {"name": bucket, "dialect": dialect})
    c.request("DELETE", f"/{bucket}?ownershipControls")
    c.put(bucket, "acl", "", headers={"x-amz-acl": "public-read"})
    c.put(bucket, "pub/kept", "")
    for setting, body in [("policy", policy(allow(READ, **everyone, Condition=REFERER))),
                          ("policy", policy(allow(READ, **everyone), deny(READ, **everyone, **spare_root))),
                          ("policy", policy(allow(READ, Principal="*", Resource=f"{ARN}{bucket}/pub/*"))),
                          ("publicAccessBlock", BLOCK.format("IgnorePublicAcls")),
                          ("policy", policy(allow([READ, "s3:PutObject"], **everyone))),
                          ("publicAccessBlock", BLOCK.format("RestrictPublicBuckets"))]:
        assert c.request("PUT", f"/{bucket}?{setting}", body).status < 300
        check(c, get(root, "buckets")[bucket]["public"], anonymous, bucket)
        for key in ("acl", "pub/kept"):
            seen.add(claimed := get(root, f"object?bucket={bucket}&key={key}")["public"])
            real = extent(anonymous, "GET", [f"/{bucket}/{key}"])
            if real == "none" and anonymous("GET", f"/{bucket}/{key}?versionId=null").status == 200:
                real = "some"  # An ACL also grants s3:GetObjectVersion.
            assert claimed == real, (body, key)
    assert seen == {"none", "some", "all"}


def test_shows_no_more_than_s3(c):
    c.make_bucket("vault", headers={"x-amz-bucket-object-lock-enabled": "true"})
    for key in ("pub/a", "secret"):
        c.put("vault", key, "")
    pair = key_with(c, "guest", [allow("s3:ListBucket", Resource=f"{ARN}vault"), allow(READ, Resource=f"{ARN}*/pub/*")])
    guest = Visitor(c, *pair)
    assert get(guest, "buckets") == {"vault": {"may_delete": False, "may_delete_version": False}}
    assert get(guest, "buckets?bucket=one") == get(guest, "buckets?bucket=missing") == {}
    assert not {"retention", "legal_hold", "copy_headers"} & set(get(guest, "object?bucket=vault&key=pub/a"))
    assert get(guest, "object?bucket=vault&key=secret", 404) == get(guest, "object?bucket=missing&key=x", 404)
    keys = get(guest, f"rights?key={pair[0]}&key={c.access_key}&key=missing")["keys"]
    assert list(keys) == [pair[0]]
    assert [name for group in keys[pair[0]]["groups"] for name in group["names"]] == ["vault"]
    for path in ("object?bucket=vault", "buckets?bucket=" + "x" * 99, "rights?key=%", "rights?" + "key=a&" * 21):
        get(guest, path, 400)


def test_a_copy_can_keep_acl_and_lock(c, root):
    made = {"x-amz-bucket-object-lock-enabled": "true", "x-amz-object-ownership": "ObjectWriter"}
    assert c.request("PUT", "/kept", b"", made).status == 200
    lock = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2099-03-04T12:00:00.000Z",
            "x-amz-object-lock-legal-hold": "ON"}
    grants = {"x-amz-grant-read": f"id={'a' * 64},uri=http://acs.amazonaws.com/groups/global/AuthenticatedUsers"}
    for headers in {}, lock, {"x-amz-acl": "public-read"}, grants:
        assert c.request("PUT", "/kept/a", b"", headers | {"x-amz-checksum-crc32": "AAAAAA=="}).status == 200
        assert get(root, "object?bucket=kept&key=a")["copy_headers"] == headers
        assert root.send("PUT", "s3/kept/b!", headers=headers | {"x-amz-copy-source": "/kept/a"}).status == 200
        assert get(root, "object?bucket=kept&key=b")["copy_headers"] == headers
    blind = Visitor(c, *key_with(c, "blind", [allow(), deny("s3:GetObjectAcl")]))
    assert "copy_headers" not in get(blind, "object?bucket=kept&key=a")
