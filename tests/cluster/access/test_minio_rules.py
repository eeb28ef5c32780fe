"""What the dialect minio means for buckets, where it meets the dialect aws, and where kofn is stricter than MinIO."""
import functools
import json

import pytest

from directory import admin, new_key
from generated_rights import ARN, Endpoint
from madmin import Admin
from policies import allow, deny, policy
from program import kofn
from wire import expect, running

PUBLIC_READ = {"x-amz-acl": "public-read"}
PAGE = {"origin": "https://app.test", "access-control-request-method": "PUT"}


@pytest.fixture(scope="module")
def c():
    with running("1 host") as cluster:
        yield cluster


@pytest.fixture(scope="module")
def s3(c):
    return Endpoint(c.hosts[0].s3_port, (c.access_key, c.secret_key))


def mc_user(s3, name, *statements):
    """Returns a function that sends requests as that user."""
    mc, secret = Admin(s3), "a-long-secret"
    assert not mc.ask("PUT", "add-canned-policy", policy(*statements).encode(), name=name)
    assert not mc.ask("PUT", "add-user", sealed={"secretKey": secret, "status": "enabled"}, accessKey=name)
    assert not mc.ask("PUT", "set-user-or-group-policy", policyName=name, userOrGroup=name, isGroup="false")
    return functools.partial(s3.send, (name, secret))


def test_creating_a_bucket_grants_nothing(s3):
    app = mc_user(s3, "writer", allow(["s3:CreateBucket", "s3:PutObject"]))
    expect(app("PUT", "/drop", "", {"x-amz-bucket-object-lock-enabled": "true"}), 403)
    expect(app("PUT", "/drop", "", PUBLIC_READ), 200)
    expect(app("PUT", "/drop/a", "", PUBLIC_READ, "x"), 200)
    expect(app("POST", "/drop/b", signing="form"), 204)
    assert s3.as_root("HEAD", "/drop").headers["x-kofn-dialect"] == "minio"
    for asked in (("GET", "/drop/a"), ("GET", "/drop/b"), ("DELETE", "/drop/a"), ("GET", "/drop"), ("GET", "/"),
                  ("DELETE", "/drop", "policy")):
        expect(app(*asked), 403)
        expect(s3.send(None, *asked), 403)
    for path in ("/drop", "/drop/a"):
        expect(s3.send(s3.root, "PUT", path, "acl", PUBLIC_READ), 501)
        s3.as_root("PUT", path, "acl", {"x-amz-acl": "private"})


def test_a_bucket_changes_its_dialect(c, s3):
    c.make_bucket("both", acls=True)
    s3.as_root("PUT", "/both/acl", "", PUBLIC_READ, "x")
    s3.as_root("PUT", "/both", "policy", body=policy(allow("s3:GetObject", Resource=ARN + "both/p*", Principal="*"),
                                                     deny("s3:PutObject", Principal="*")))
    for dialect, statuses in (("minio", [403, 404, 200, 200]), ("aws", [200, 403, 403, 403])):
        kofn(c, "bucket", "set", "both", "--dialect", dialect)
        answers = [s3.send(None, "GET", "/both/acl"), s3.send(None, "GET", "/both/p", "", PAGE),
                   s3.send(s3.root, "PUT", "/both/new"), s3.send(None, "OPTIONS", "/both/new", "", PAGE)]
        assert [answer.status for answer in answers] == statuses
        assert answers[1].headers["access-control-allow-origin"] == ("*" if dialect == "minio" else None)
    assert "this Deny applies only to anonymous callers" in c.hosts[0].log_text()


def test_a_minio_user_in_a_native_bucket(s3):
    app = mc_user(s3, "visitor", allow("s3:*", Resource=ARN + "native/own/*"))
    s3.as_root("PUT", "/native")
    s3.as_root("PUT", "/native", "policy", body=policy(
        allow(Resource=ARN + "native/all/*", Principal="*"),
        deny("s3:*", Resource=ARN + "native/own/no", Principal="*"),
        allow(Resource=ARN + "native/named/*", Principal={"AWS": "arn:aws:iam:::user/visitor"})))
    for name, status in {"own/a": 200, "own/no": 403, "all/a": 403, "named/a": 200}.items():
        expect(app("PUT", "/native/" + name, "", PUBLIC_READ), status)
    expect(s3.send(None, "GET", "/native/own/a"), 403)
    expect(app("GET", "/native/own/missing", signing="version 2"), 404)
    expect(s3.send(s3.root, "GET", "/native/own/a", signing="version 2"), 400)


def test_each_policy_keeps_its_dialect(c, s3):
    s3.as_root("PUT", "/mixed")
    theirs = policy(allow(Resource=ARN + "mixed/*"), deny("s3:DeleteObject", Resource=ARN + "mixed/theirs"))
    assert not Admin(s3).ask("PUT", "add-canned-policy", theirs.encode(), name="theirs")
    admin(c, "PUT", "policies?name=ours", json.loads(policy(deny("s3:DeleteObject", Resource=ARN + "mixed/ours"))))
    admin(c, "POST", "users", {"name": "mixed", "policies": ["theirs", "ours"]})
    app = functools.partial(s3.send, new_key(c, "mixed"))
    expect(app("GET", "/mixed"), 200)
    assert [app("DELETE", "/mixed/" + name, query).status for name in ("theirs", "ours")
            for query in ("", "versionId=null")] == [403, 403, 403, 204]


def test_a_header_proves_nothing(c, s3):
    kofn(c, "bucket", "create", "claims", "--dialect", "minio")
    app = mc_user(s3, "claimant", allow("s3:PutObject"), *(allow(action, Condition=terms) for action, terms in {
        "s3:GetObject": {"StringEquals": {"s3:ExistingObjectTag/level": "low"}},
        "s3:ListBucket": {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}},
        "s3:DeleteObject": {"IpAddress": {"aws:SourceIp": "192.0.2.7"}}}.items()))
    low = {"x-amz-tagging": "level=low"}
    s3.as_root("PUT", "/claims/low", "", low)
    s3.as_root("PUT", "/claims/secret")
    expect(app("GET", "/claims/low"), 200)
    expect(app("GET", "/claims/secret", "", low), 403)
    expect(app("PUT", "/claims/copy", "", low | {"x-amz-copy-source": "claims/secret"}), 403)
    for name, form in {"x-forwarded-for": "{}, 10.0.0.1", "x-real-ip": "{}", "forwarded": 'by=p;For="{}:80"'}.items():
        expect(app("GET", "/claims", "", {name: form.format("127.0.0.2")}), 200)
        expect(app("GET", "/claims", "", {name: form.format("192.0.2.7")}), 403)
        expect(app("DELETE", "/claims/low", "", {name: form.format("192.0.2.7")}), 403)


def test_a_parameter_hides_no_header(s3):
    app = mc_user(s3, "tagger", allow(), deny("s3:PutObject", Condition={"Null": {"s3:RequestObjectTag/k": False}}))
    expect(app("PUT", "/tagged"), 200)
    for signing in ("header", "query"):
        expect(app("PUT", "/tagged/a", "x-amz-tagging=", {"x-amz-tagging": "k=v"}, signing=signing), 403)
    expect(app("PUT", "/tagged/a", "x-amz-tagging=k=v", signing="query"), 200)  # as in MinIO


def test_a_bucket_policy_is_stored_as_json(c, s3):
    kofn(c, "bucket", "create", "loose", "--dialect", "minio")
    text = policy(allow("s3:GetObject", Resource=ARN + "loose/*", Principal="*"))
    s3.as_root("PUT", "/loose", "policy", body=text + "\nEOF")
    assert json.loads(s3.as_root("GET", "/loose", "policy").body) == json.loads(text)
    expect(s3.send(s3.root, "PUT", "/loose", "policy", body=text.replace("loose", "loos")), 400)


def test_a_deny_sees_both_forms_of_a_key_id(s3):
    name = "x-amz-server-side-encryption-aws-kms-key-id"
    s3.as_root("PUT", "/keyed")
    s3.as_root("PUT", "/keyed", "policy",
               body=policy(deny("s3:PutObject", Principal="*", Condition={"StringEquals": {"s3:" + name: "old"}})))
    for key in ("old", "arn:aws:kms:old"):
        expect(s3.send(s3.root, "PUT", "/keyed/a", "", {"x-amz-server-side-encryption": "aws:kms", name: key}), 403)


def test_odd_keys_and_headers_of_minio(c, s3):
    kofn(c, "bucket", "create", "odd", "--dialect", "minio")
    app = mc_user(s3, "odd", allow(["s3:PutObject", "s3:Delete*"], Resource=[ARN + "odd", ARN + "odd/open/*"]))
    expect(app("DELETE", "/odd", "", {"x-minio-force-delete": "true"}), 403)
    for name, status in {"..a/b./": 200, "../shut": 400, "./a": 400, "a//b": 400, "a/..": 400}.items():
        expect(app("PUT", "/odd/open/" + name), status)
    for method in ("PUT", "DELETE"):
        expect(app(method, "/odd/open/a", "", {"x-amz-replication-status": "REPLICA"}), 403)
    s3.as_root("PUT", "/odd", "policy", body=policy(deny("s3:ListBucket", Resource=ARN + "odd/*", Principal="*")))
    assert "not valid in that dialect" in kofn(c, "bucket", "set", "odd", "--dialect", "aws", ends=2)


def test_creating_a_bucket_again_keeps_its_dialect(c, s3):
    s3.as_root("PUT", "/plain")
    c.hosts[0].kill()
    c.hosts[0].start({"KOFN_SERVER_DIALECT": "minio"})
    c.wait_ready()
    s3.as_root("PUT", "/plain")
    s3.as_root("PUT", "/plain", "policy", body=policy(allow("s3:GetObject", Principal="*")))
    assert s3.as_root("HEAD", "/plain").headers["x-kofn-dialect"] == "aws"
