"""test_s3_policy_keys.py: every condition key of policy_keys.h gets its value from a real request."""
import datetime
import json
import re

import pytest

import forms
from cluster import SOURCE
from program import kofn
from sign import UNSIGNED, Signed
from user_keys import Key
from wire import Wire, expect, running, xml_of

pytestmark = pytest.mark.slow

TABLE = SOURCE / "server/identity/policy/policy_keys.h"
HEADER_KEYS = re.findall(r'(?:POLICY_HEADER_KEY\(X,|POLICY_KEY_ID_HEADER) "(.*?)"', TABLE.read_text())
EVERYTHING = {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}
tested = set()


def policy(operator, key, value, *others, **more):
    tested.add(re.sub("/.*", "/", key.lower()))
    statement = {"Effect": "Deny", "Action": "s3:*", "Resource": "*", "Condition": {operator: {key: value}}, **more}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement, *others]})


def use_key(c, document=None):
    made = Key(c, "maker", document)
    c.access_key, c.secret_key = made.key, made.secret


def deny(c, operator, key, value, denied, allowed, by_bucket=False, **more):
    """Sets a policy that denies under one condition, and sends both kinds of requests. The policy is usually a new
    access key's, because each change of a bucket's policy takes a second."""
    plain = c.access_key, c.secret_key
    if by_bucket:
        expect(c.request("PUT", "/keys?policy", policy(operator, key, value, Principal="*")), 204)
    else:
        use_key(c, policy(operator, key, value, EVERYTHING, **more))
    for i, request in enumerate(denied):
        a = request()
        assert b"<Code>AccessDenied" in a.body, (key, "not denied", i, a)
    for i, request in enumerate(allowed):
        a = request()
        assert a.status < 300 and b"<Error>" not in a.body, (key, "not allowed", i, a)
    c.access_key, c.secret_key = plain
    if by_bucket:
        expect(c.request("DELETE", "/keys?policy"), 204)


def ask(c, method, path="/k", body=None, **headers):
    return lambda: c.request(method, "/keys" + path, body, {n.replace("_", "-"): v for n, v in headers.items()})


def from_now(**delta):
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(**delta)


def signed(c, how, argument, minutes_old=0):
    def send():
        request = Signed(c, "PUT", "/keys/k")
        request.now = from_now(minutes=-minutes_old)
        with Wire(request.port) as w:
            return how(request, argument).send(w)
    return send


def form(c, version, minutes_old=0, **kw):
    return lambda: post_form(c, version, minutes_old, **kw)


def post_form(c, version, minutes_old, **kw):
    when = from_now(minutes=-minutes_old)
    fields = [("x-amz-algorithm", "AWS4-HMAC-SHA256"), ("x-amz-date", f"{when:%Y%m%dT%H%M%SZ}"),
              ("x-amz-credential", f"{c.access_key}/{when:%Y%m%d}/us-east-1/s3/aws4_request")] if version == 4 else []
    document = forms.policy_of([{"bucket": "keys"}, {"key": "k"}] + [{n: v} for n, v in fields])
    fields = forms.sign_v4(c, document, fields) if version == 4 else forms.sign_v2(c, document)
    return forms.post(c, forms.multipart([("key", "k"), *fields]), "keys", **kw)


def delete_many(c, item, **headers):
    return ask(c, "POST", "?delete", f"<Delete><Object><Key>k</Key>{item}</Object></Delete>", **headers)


@pytest.fixture(scope="module")
def c():
    with running("1 host") as c:
        kofn(c, "user", "add", "maker")
        use_key(c)
        expect(c.request("PUT", "/keys", headers={"x-amz-bucket-object-lock-enabled": "true"}), 200)
        yield c


def test_plain_values(c):
    """The keys of the client, the connection, the query and the headers"""
    me, get = xml_of(c.request("GET", "/")).findtext("Owner/ID"), ask(c, "GET", "")
    for key, value in (("aws:PrincipalAccount", me), ("aws:userid", me), ("aws:ResourceAccount", me),
                       ("s3:ResourceAccount", me), ("aws:username", "maker"), ("aws:PrincipalType", "User"),
                       ("aws:PrincipalIsAWSService", "false"), ("aws:SecureTransport", "false"),
                       ("aws:SourceIp", "127.*")):
        deny(c, "StringLike", key, value, [get], [])
        deny(c, "StringNotLike", key, value, [], [get])
    for key in ("aws:CurrentTime", "aws:EpochTime"):
        deny(c, "DateGreaterThan", key, from_now(hours=-1).isoformat(), [get], [])
        deny(c, "DateGreaterThan", key, from_now(hours=1).isoformat(), [], [get])
    deny(c, "NumericLessThan", "s3:TlsVersion", 1.2, [], [get])
    deny(c, "Null", "s3:TlsVersion", True, [get], [])
    for name in ("prefix", "delimiter", "max-keys"):
        deny(c, "StringEquals", f"s3:{name}", "7", [ask(c, "GET", f"?{name}=7")], [ask(c, "GET", f"?{name}=8")])
    for key, name in [("aws:Referer", "referer"), ("aws:UserAgent", "user-agent"),
                      *((f"s3:{n}", n) for n in HEADER_KEYS)]:
        deny(c, "StringEquals", key, UNSIGNED, [ask(c, "GET", "", **{name: UNSIGNED})], [get])
    twice = ask(c, "PUT", x_amz_acl="private", X_AMZ_ACL="public-read")
    deny(c, "StringEquals", "s3:x-amz-acl", "public-read", [], [twice])
    expect(c.get("keys", "k", auth=False), 403)


def test_signatures(c):
    """The kind, version and age of a signature, in headers, URLs and forms"""
    header, url, v2 = signed(c, Signed.sign, None), signed(c, Signed.presign, 600), signed(c, Signed.sign_v2, 600)
    kinds = {"REST-HEADER": [header], "REST-QUERY-STRING": [url, v2], "POST": [form(c, 2), form(c, 4)]}
    for kind, requests in kinds.items():
        deny(c, "StringEquals", "s3:authType", kind, requests, [r for k in kinds if k != kind for r in kinds[k]])
    old, new = [v2, form(c, 2)], [header, url, form(c, 4)]
    deny(c, "StringEquals", "s3:signatureversion", "AWS", old, new)
    deny(c, "StringEquals", "s3:signatureversion", "AWS4-HMAC-SHA256", new, old)
    deny(c, "NumericGreaterThan", "s3:signatureAge", 600000, [signed(c, Signed.presign, 3600, 11), form(c, 4, 11)],
         old + new)


def test_conditional_writes(c):
    """A policy can demand conditions, and a header that guards nothing does not satisfy it"""
    put = ask(c, "PUT")
    deny(c, "Null", "s3:if-none-match", True,
         [put, ask(c, "PUT", if_none_match="other"), form(c, 4, headers={"If-None-Match": "*"})],
         [ask(c, "PUT", "/new", if_none_match="*")], by_bucket=True)
    etag = put().headers["etag"]
    deny(c, "Null", "s3:if-match", True, [put, ask(c, "DELETE"), delete_many(c, "", if_match=etag)],
         [ask(c, "PUT", if_match=etag), ask(c, "DELETE", "/new", if_match="*"), delete_many(c, f"<ETag>{etag}</ETag>")])
    version = put().headers["x-amz-version-id"]
    deny(c, "StringEquals", "s3:VersionId", version,
         [ask(c, "GET", f"/k?versionId={version}"), delete_many(c, f"<VersionId>{version}</VersionId>"),
          ask(c, "PUT", "/copy", x_amz_copy_source=f"keys/k?versionId={version}")], [ask(c, "GET")])
    begin = ask(c, "POST", "/parts?uploads")
    upload = "/parts?uploadId=" + xml_of(begin()).findtext("UploadId")
    parts = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    steps = [begin, ask(c, "PUT", upload + "&partNumber=1"),
             ask(c, "PUT", upload + "&partNumber=2", x_amz_copy_source="keys/k")]
    creations = [put, form(c, 4), ask(c, "PUT", "/copy", x_amz_copy_source="keys/k"),
                 ask(c, "POST", upload, f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>")]
    deny(c, "Bool", "s3:ObjectCreationOperation", True, creations, steps)
    deny(c, "Bool", "s3:ObjectCreationOperation", False, steps, creations)


def test_locks(c):
    """The lock that a request asks for, in its headers or in its body"""
    def headers(mode, days):
        return {"x-amz-object-lock-mode": mode, "x-amz-object-lock-retain-until-date": from_now(days=days).isoformat()}

    def retain(mode, days):
        sent = headers(mode, days)
        body = "<Retention><Mode>{}</Mode><RetainUntilDate>{}</RetainUntilDate></Retention>".format(*sent.values())
        return [ask(c, "PUT", **sent), ask(c, "POST", "/k?uploads", **sent),
                ask(c, "PUT", "/k?retention", body, **headers("GOVERNANCE", 1))]

    def hold(status):
        return [ask(c, "PUT", x_amz_object_lock_legal_hold=status),
                ask(c, "PUT", "/k?legal-hold", f"<LegalHold><Status>{status}</Status></LegalHold>")]

    short, long = retain("GOVERNANCE", 10), retain("GOVERNANCE", 10.5)
    deny(c, "StringEquals", "s3:object-lock-mode", "COMPLIANCE", retain("COMPLIANCE", 10), short, by_bucket=True)
    deny(c, "NumericGreaterThan", "s3:object-lock-remaining-retention-days", 10, long, short)
    deny(c, "NumericGreaterThan", "s3:object-lock-remaining-retention-days", 10.5, long, short)
    deny(c, "DateGreaterThan", "s3:object-lock-retain-until-date", from_now(days=10.2).isoformat(), long, short)
    deny(c, "StringEquals", "s3:object-lock-legal-hold", "ON", hold("ON"), hold("OFF"))


def test_tags(c):
    """An object's tags: requested in a header or a body, and stored"""
    def tag(key, value):
        body = f"<Tagging><TagSet><Tag><Key>{key}</Key><Value>{value}</Value></Tag></TagSet></Tagging>"
        return [ask(c, "PUT", x_amz_tagging=f"{key}={value}"), ask(c, "PUT", "/k?tagging", body, x_amz_tagging="A=2")]

    deny(c, "ForAnyValue:StringEquals", "s3:RequestObjectTagKeys", "A", tag("A", 1), tag("B", 1))
    deny(c, "StringEquals", "s3:RequestObjectTag/A", "1", tag("A", 1), tag("A", 2))
    deny(c, "StringEquals", "s3:ExistingObjectTag/A", "2", [ask(c, "GET")], [ask(c, "PUT", "/untagged")])
    deny(c, "Null", "s3:ExistingObjectTag/A", True, [ask(c, "PUT", "/missing"), ask(c, "DELETE", "/missing")], [],
         Resource="arn:aws:s3:::keys/*")


def test_new_buckets(c):
    """An access key's policy sees the location and the tags of CreateBucket"""
    for i, (name, xml) in enumerate((("s3:LocationConstraint", "<LocationConstraint>{}</LocationConstraint>"),
                                     ("aws:RequestTag/A", "<Tags><Tag><Key>A</Key><Value>{}</Value></Tag></Tags>"),
                                     ("aws:TagKeys", "<Tags><Tag><Key>{}</Key><Value/></Tag></Tags>"))):
        key = Key(c, "maker", policy("StringEquals", name, "eu-west-1", EVERYTHING))
        for value, status in (("eu-west-1", 403), ("eu-west-2", 200)):
            body = f"<CreateBucketConfiguration>{xml.format(value)}</CreateBucketConfiguration>"
            expect(key.ask("PUT", f"/made-{i}", body), status)


@pytest.mark.after("test_plain_values", "test_signatures", "test_conditional_writes", "test_locks",
                   "test_tags", "test_new_buckets")
def test_whole_table(c):
    """The checks above cover every row of the table, and other keys are refused"""
    rows = set(re.findall(r'"((?:aws|s3):[^"]+)"', TABLE.read_text())) | {f"s3:{n}" for n in HEADER_KEYS}
    rows.remove("aws:groups")  # test_policies.py has users with groups.
    assert rows == tested, rows ^ tested
    for key in ("s3:DataAccessPointArn", "s3:BucketTag/a", "s3:if-matches"):
        expect(c.request("PUT", "/keys?policy", policy("Null", key, True, Principal="*")), 400, "MalformedPolicy")
