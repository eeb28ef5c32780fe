"""test_s3_settings.py: what a bucket can be told: tags, CORS, policies, ACLs, public access block, ownership, lifecycle
documents; who may do what by them, with another user and anonymously; and what is refused. On three hosts, each request
to another one."""
import base64
import hashlib
import itertools
import json
import xml.etree.ElementTree as ET

import pytest

from wire import expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]

NS = 'xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'
turn = itertools.count()


def sub(c, method, path, body=None, status=200, code=None, **kw):
    """One request; each goes to another host than the one before."""
    return expect(c.request(method, path, body, host=next(turn) % len(c.hosts), **kw), status, code)


def tree(answer):
    root = ET.fromstring(answer.body)
    for e in root.iter():
        e.tag = e.tag.rpartition("}")[2]
    return root


def texts(answer, path):
    return [e.text for e in tree(answer).findall(path)]


def bucket(c, name, user=None, acls=False):
    c.make_bucket(name, acls, user=user)
    return f"/{name}"


TAGGING = (f"<Tagging {NS}><TagSet><Tag><Key>a</Key><Value>1</Value></Tag><Tag><Key>b c</Key><Value/></Tag></TagSet>"
           f"</Tagging>")
CORS = """<CORSConfiguration><CORSRule><AllowedOrigin>http://*.example.com</AllowedOrigin><AllowedMethod>GET</AllowedMethod>
<AllowedMethod>PUT</AllowedMethod><AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>30</MaxAgeSeconds>
</CORSRule><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>HEAD</AllowedMethod></CORSRule></CORSConfiguration>"""
BLOCK = "<PublicAccessBlockConfiguration>{}</PublicAccessBlockConfiguration>"
OWNERSHIP = "<OwnershipControls><Rule><ObjectOwnership>{}</ObjectOwnership></Rule></OwnershipControls>"
RULE = "<Rule><ID>{id}</ID><Filter><Prefix>{prefix}</Prefix></Filter><Status>Enabled</Status>{action}</Rule>"
DAYS = "<Expiration><Days>1</Days></Expiration>"


def lifecycle(*rules):
    return "<LifecycleConfiguration>" + "".join(rules) + "</LifecycleConfiguration>"


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", users=("ann", "bob")) as c:
        yield c


def test_round_trips(c):
    """Each section: S3's error while it is not set, PUT, GET from another host, DELETE"""
    b = bucket(c, "trips", acls=True)
    for name, body, absent, put in (
            ("tagging", TAGGING, "NoSuchTagSet", 200), ("cors", CORS, "NoSuchCORSConfiguration", 200),
            ("policy", policy("trips", "*"), "NoSuchBucketPolicy", 204),
            ("publicAccessBlock", BLOCK.format("<BlockPublicAcls>true</BlockPublicAcls>"),
             "NoSuchPublicAccessBlockConfiguration", 200),
            ("ownershipControls", OWNERSHIP.format("BucketOwnerEnforced"), "OwnershipControlsNotFoundError", 200),
            ("lifecycle", lifecycle(RULE.format(id="x", prefix="p", action=DAYS)), "NoSuchLifecycleConfiguration",
             200)):
        sub(c, "GET", f"{b}?{name}", status=404, code=absent)
        sub(c, "DELETE", f"{b}?{name}", status=204)
        sub(c, "PUT", f"{b}?{name}", body, status=put)
        for _ in c.hosts:
            a = sub(c, "GET", f"{b}?{name}")
            if name == "policy":
                assert json.loads(a.body) == json.loads(body)
            else:
                assert (tree(a).tag == ET.fromstring(body).tag.rpartition("}")[2]
                        and b'xmlns="http://s3.amazonaws.com' in a.body), a.body
    assert texts(sub(c, "GET", f"{b}?tagging"), "TagSet/Tag/Key") == ["a", "b c"]
    assert texts(sub(c, "GET", f"{b}?cors"), "CORSRule/AllowedMethod") == ["GET", "PUT", "HEAD"]
    assert texts(sub(c, "GET", f"{b}?publicAccessBlock"), "*") == ["true", "false", "false", "false"]
    assert texts(sub(c, "GET", f"{b}?lifecycle"), "Rule/ID") == ["x"]
    for h in c.hosts:  # and after a restart
        h.kill()
        h.start()
    c.wait_ready()
    assert texts(sub(c, "GET", f"{b}?ownershipControls"), "Rule/ObjectOwnership") == ["BucketOwnerEnforced"]
    for name in ("tagging", "cors", "policy", "publicAccessBlock", "ownershipControls", "lifecycle"):
        sub(c, "DELETE", f"{b}?{name}", status=204)
        sub(c, "GET", f"{b}?{name}", status=404)
    sub(c, "DELETE", b, status=204)


def test_empty_answers(c):
    """What kofn never has is answered as S3 answers for a bucket where it was never set"""
    b = bucket(c, "empty")
    for name, root in (("accelerate", "AccelerateConfiguration"), ("logging", "BucketLoggingStatus"),
                       ("notification", "NotificationConfiguration"),
                       ("requestPayment", "RequestPaymentConfiguration")):
        assert tree(sub(c, "GET", f"{b}?{name}")).tag == root
    for name, code in (("encryption", "ServerSideEncryptionConfigurationNotFoundError"),
                       ("website", "NoSuchWebsiteConfiguration"),
                       ("replication", "ReplicationConfigurationNotFoundError"),
                       ("object-lock", "ObjectLockConfigurationNotFoundError")):
        sub(c, "GET", f"{b}?{name}", status=404, code=code)
    for name in ("website", "replication", "accelerate", "notification"):
        sub(c, "PUT", f"{b}?{name}", "<x/>", status=501, code="NotImplemented")
    for name, root, off, on in (("accelerate", "AccelerateConfiguration", "<Status>Suspended</Status>",
                                 "<Status>Enabled</Status>"),
                                ("notification", "NotificationConfiguration", "",
                                 "<TopicConfiguration><Topic>x</Topic></TopicConfiguration>"),
                                ("requestPayment", "RequestPaymentConfiguration", "<Payer>BucketOwner</Payer>",
                                 "<Payer>Requester</Payer>")):
        sub(c, "PUT", f"{b}?{name}", f"<{root}>{off}</{root}>")  # what is off can be switched off
        assert (b"The operation PutBucket" in sub(c, "PUT", f"{b}?{name}", f"<{root}>{on}</{root}>", status=501,
                                                  code="NotImplemented").body)
        sub(c, "PUT", f"{b}?{name}", "not xml", status=400, code="MalformedXML")
    sub(c, "GET", "/not-there?policy", status=404, code="NoSuchBucket")


def test_bad_bodies(c):
    """Bad XML, a DTD, over-long bodies, wrong MD5: S3's error, and nothing is set"""
    b = bucket(c, "bad", acls=True)
    dtd = '<!DOCTYPE t [<!ENTITY e "x">]>'
    for name, good, absent in (("tagging", TAGGING, "NoSuchTagSet"), ("cors", CORS, "NoSuchCORSConfiguration"),
                               ("publicAccessBlock", BLOCK.format(""), "NoSuchPublicAccessBlockConfiguration"),
                               ("ownershipControls", OWNERSHIP.format("ObjectWriter"),
                                "OwnershipControlsNotFoundError"),
                               ("lifecycle", lifecycle(RULE.format(id="x", prefix="p", action=DAYS)),
                                "NoSuchLifecycleConfiguration")):
        for body in ("", "not xml", "<Other/>", dtd + good, good + "<x/>", good[:-3]):
            sub(c, "PUT", f"{b}?{name}", body, status=400, code="MalformedXML")
        sub(c, "PUT", f"{b}?{name}", good + " " * (600 << 10), status=400, code="MaxMessageLengthExceeded")
        wrong = base64.b64encode(hashlib.md5(b"other").digest()).decode()
        sub(c, "PUT", f"{b}?{name}", good, status=400, code="BadDigest", headers={"Content-MD5": wrong})
        sub(c, "PUT", f"{b}?{name}", good, status=400, code="InvalidDigest", headers={"Content-MD5": "x"})
        sub(c, "PUT", f"{b}?{name}", good, status=400, code="XAmzContentSHA256Mismatch",
            headers={"x-amz-content-sha256": "0" * 64})
        sub(c, "PUT", f"{b}?{name}", good, status=400, code="BadDigest", headers={"x-amz-checksum-crc32": "AAAAAA=="})
        sub(c, "GET", f"{b}?{name}", status=404, code=absent)
    tag = "<Tag><Key>{}</Key><Value>v</Value></Tag>"
    for tags, code in ((tag.format("a") * 2, "InvalidTag"), ("".join(tag.format(i) for i in range(51)), "BadRequest"),
                       (tag.format("k" * 129), "InvalidTag"), ("<Tag><Key>a</Key></Tag>", "MalformedXML")):
        sub(c, "PUT", f"{b}?tagging", f"<Tagging><TagSet>{tags}</TagSet></Tagging>", status=400, code=code)
    for rule in ("<AllowedMethod>GET</AllowedMethod>", "<AllowedOrigin>*</AllowedOrigin>",
                 "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>PATCH</AllowedMethod>",
                 "<AllowedOrigin>a*b*c</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"):
        sub(c, "PUT", f"{b}?cors", f"<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>", status=400,
            code="MalformedXML")
    for body in ("", "{}", "[]", "no", '{"Statement": []}', policy("bad", "*", effect="Maybe"), policy("other", "*"),
                 policy("bad", "*", condition={"StringEquals": {"aws:Nonsense": "x"}}),
                 policy("bad", "*", condition={"Odd": {"s3:prefix": "x"}})):
        sub(c, "PUT", f"{b}?policy", body, status=400, code="MalformedPolicy")
    sub(c, "PUT", f"{b}?policy", policy("bad", "*", sid="x" * 21000), status=400, code="MalformedPolicy")
    for action, code in (("<Expiration><Days>0</Days></Expiration>", "InvalidArgument"),
                         ("<Expiration><Days>-1</Days></Expiration>", "InvalidArgument"),
                         ("<Expiration><Date>2026-11-30T01:00:00Z</Date></Expiration>", "InvalidArgument"),
                         ("<Expiration><Date>tomorrow</Date></Expiration>", "MalformedXML"),
                         ("<Expiration/>", "MalformedXML"), ("", "InvalidArgument")):
        sub(c, "PUT", f"{b}?lifecycle", lifecycle(RULE.format(id="x", prefix="p", action=action)), status=400,
            code=code)
    sub(c, "PUT", f"{b}?lifecycle", lifecycle(RULE.format(id="x", prefix="p", action=DAYS) * 2), status=400,
        code="InvalidArgument")
    sub(c, "PUT", f"{b}?lifecycle", lifecycle(RULE.format(id="x" * 256, prefix="p", action=DAYS)), status=400,
        code="InvalidArgument")
    many = [RULE.format(id=i, prefix="p", action=DAYS) for i in range(1001)]
    sub(c, "PUT", f"{b}?lifecycle", lifecycle(*many), status=400, code="MalformedXML")
    sub(c, "GET", f"{b}?policy", status=404)
    sub(c, "PUT", f"{b}?lifecycle", lifecycle(*many[1:]))
    assert len(texts(sub(c, "GET", f"{b}?lifecycle"), "Rule/ID")) == 1000


def test_minimum_of_transitions(c):
    """Lifecycle rules come back with the least size of what changes its class, though nothing does; rules of such
    changes are refused by name"""
    b, name = bucket(c, "classes"), "x-amz-transition-default-minimum-object-size"
    rules, default = lifecycle(RULE.format(id="x", prefix="p", action=DAYS)), "all_storage_classes_128K"
    for value in ("varies_by_storage_class", None, "varies_by_storage_class", default, "varies_by_storage_class", ""):
        a = sub(c, "PUT", f"{b}?lifecycle", rules, headers={} if value is None else {name: value})
        assert a.headers[name] == (value or default)
        for _ in c.hosts:
            a = sub(c, "GET", f"{b}?lifecycle")
            assert a.headers[name] == (value or default) and a.body.endswith(b"</LifecycleConfiguration>"), a.body
    sub(c, "PUT", f"{b}?lifecycle", rules, status=400, code="InvalidRequest", headers={name: "none"})
    for element in ("Transition", "NoncurrentVersionTransition"):
        action = f"{DAYS}<{element}><Days>1</Days><StorageClass>GLACIER</StorageClass></{element}>"
        a = sub(c, "PUT", f"{b}?lifecycle", lifecycle(RULE.format(id="x", prefix="p", action=action)), status=501,
                code="NotImplemented")
        assert f"<Message>{element} is not offered".encode() in a.body, a.body
    for hour, status in (("00", 501), ("01", 400)):
        action = f"<Transition><Date>2030-01-01T{hour}:00:00Z</Date><StorageClass>GLACIER</StorageClass></Transition>"
        sub(c, "PUT", f"{b}?lifecycle", lifecycle(RULE.format(id="x", prefix="p", action=action)), status=status)
    sub(c, "DELETE", f"{b}?lifecycle", status=204)
    assert name not in sub(c, "GET", f"{b}?lifecycle", status=404).headers


def test_cors(c):
    """Preflights and the headers of actual answers"""
    b = bucket(c, "cors", acls=True)
    sub(c, "PUT", f"{b}/key", b"x")
    sub(c, "PUT", f"{b}?acl", headers={"x-amz-acl": "public-read"})
    asked = {"Origin": "http://a.example.com", "Access-Control-Request-Method": "GET"}
    sub(c, "OPTIONS", f"{b}/key", status=403, code="AccessForbidden", auth=False, headers=asked)
    sub(c, "PUT", f"{b}?cors", CORS)
    sub(c, "OPTIONS", f"{b}/key", status=400, auth=False)
    sub(c, "OPTIONS", f"{b}/key", status=400, auth=False, headers={"Origin": "http://a.example.com"})
    a = sub(c, "OPTIONS", f"{b}/key", auth=False,
            headers=asked | {"Access-Control-Request-Headers": "X-Amz-Date, x-amz-acl"})
    for name, value in (("Allow-Origin", "http://a.example.com"), ("Allow-Methods", "GET, PUT"),
                        ("Allow-Headers", "x-amz-date, x-amz-acl"),
                        ("Expose-Headers", "ETag"), ("Max-Age", "30"), ("Allow-Credentials", "true")):
        assert a.headers["Access-Control-" + name] == value, (name, a.headers)
    assert "Origin" in a.headers["Vary"]
    for change in ({"Origin": "http://a.example.org"}, {"Access-Control-Request-Method": "DELETE"},
                   {"Access-Control-Request-Headers": "content-type"}):
        sub(c, "OPTIONS", f"{b}/key", status=403, code="AccessForbidden", auth=False, headers=asked | change)
    a = sub(c, "GET", f"{b}/key", headers={"Origin": "http://a.example.com"})
    assert a.headers["Access-Control-Allow-Origin"] == "http://a.example.com" and "Origin" in a.headers["Vary"]
    a = sub(c, "HEAD", f"{b}/key", headers={"Origin": "http://x"})
    assert a.headers["Access-Control-Allow-Origin"] == "*" and "Access-Control-Allow-Credentials" not in a.headers
    a = sub(c, "GET", f"{b}/key", headers={"Origin": "http://x"})
    assert "Access-Control-Allow-Origin" not in a.headers
    assert "Vary" not in sub(c, "GET", f"{b}/key").headers


def policy(name, who, effect="Allow", action="s3:*", resource=None, condition=None, sid="s", **more):
    statement = {"Sid": sid, "Effect": effect, "Principal": who, "Action": action,
                 "Resource": resource or [f"arn:aws:s3:::{name}", f"arn:aws:s3:::{name}/*"]} | more
    if condition:
        statement["Condition"] = condition
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def set_policy(c, name, *args, **kw):
    sub(c, "PUT", f"/{name}?policy", policy(name, *args, **kw), status=204)


def test_strangers(c):
    """Another user, and an anonymous client: refused, unless the bucket's policy lets them in"""
    b = bucket(c, "mine", user="ann")
    sub(c, "PUT", f"{b}/key", b"x", user="ann")
    everything = (("GET", "/key"), ("HEAD", "/key"), ("GET", "/none"), ("PUT", "/key"), ("DELETE", "/key"), ("GET", ""),
                  ("HEAD", ""), ("GET", "?location"),
                  ("GET", "?policy"), ("PUT", "?policy"), ("DELETE", "?policy"), ("GET", "?acl"), ("PUT", "?tagging"),
                  ("GET", "?versions"), ("DELETE", ""), ("GET", "/key?tagging"),
                  ("PUT", "/key?tagging"), ("DELETE", "/key?tagging"), ("GET", "/key?attributes"))
    for who in ({"user": "bob"}, {"auth": False}):
        for method, path in everything:
            body = b"y" if method == "PUT" else None
            sub(c, method, b + path, body, status=403, code=None if method == "HEAD" else "AccessDenied", **who)
    sub(c, "GET", "/", status=403, code="AccessDenied", auth=False)
    sub(c, "PUT", "/new-one", status=403, code="AccessDenied", auth=False)
    assert sub(c, "GET", f"{b}/key", user="ann").body == b"x"
    sub(c, "PUT", f"{b}?policy", policy("mine", {"AWS": "arn:aws:iam::0:user/bob"}, action="s3:GetObject"), status=204,
        user="ann")
    assert sub(c, "GET", f"{b}/key", user="bob").body == b"x"
    sub(c, "GET", f"{b}/none", status=403, code="AccessDenied", user="bob")  # who may not list is not told
    sub(c, "GET", f"{b}/none", status=404, code="NoSuchKey", user="ann")
    sub(c, "PUT", f"{b}/key", b"y", status=403, code="AccessDenied", user="bob")
    sub(c, "GET", f"{b}/key", status=403, code="AccessDenied", auth=False)
    o = bucket(c, "bobs", user="bob")
    sub(c, "PUT", f"{o}/copy", status=200, user="bob", headers={"x-amz-copy-source": "/mine/key"})
    sub(c, "PUT", f"{b}/secret", b"x", user="ann")
    sub(c, "PUT", f"{b}?policy", policy("mine", {"AWS": "bob"}, action="s3:*Object", resource="arn:aws:s3:::mine/key"),
        status=204, user="ann")
    sub(c, "PUT", f"{o}/copy2", status=403, code="AccessDenied", user="bob",
        headers={"x-amz-copy-source": "/mine/secret"})
    both = "<Delete><Object><Key>secret</Key></Object><Object><Key>key</Key></Object></Delete>"
    a = sub(c, "POST", f"{b}?delete", both, user="bob")
    assert (texts(a, "Error/Key") == ["secret"] and texts(a, "Error/Code") == ["AccessDenied"]
            and texts(a, "Deleted/Key") == ["key"]), a
    sub(c, "POST", f"{b}?delete", both, status=200, user="bob")
    assert sub(c, "GET", f"{b}/secret", user="ann").body == b"x"
    sub(c, "PUT", f"{b}/key", b"x", user="ann")
    sub(c, "PUT", f"{b}?policy", policy("mine", "*", action=["s3:GetObject", "s3:ListBucket"]), status=204, user="ann")
    assert sub(c, "GET", f"{b}/key", auth=False).body == b"x"
    sub(c, "GET", f"{b}/none", status=404, code="NoSuchKey", auth=False)
    assert b"<Key>key</Key>" in sub(c, "GET", b, auth=False).body
    assert texts(sub(c, "GET", f"{b}?policyStatus", user="ann"), "IsPublic") == ["true"]
    sub(c, "PUT", f"{b}?policy", policy("mine", "*", effect="Deny"), status=204, user="ann")
    sub(c, "GET", f"{b}/key", status=403, code="AccessDenied", user="ann")
    sub(c, "GET", f"{b}?policy", user="ann")  # an owner who denied all users can still mend it
    sub(c, "DELETE", f"{b}?policy", status=204, user="ann")
    assert sub(c, "GET", f"{b}/key", user="ann").body == b"x"


def test_conditions(c):
    """Conditions on address, prefix, headers and tags"""
    b = bucket(c, "cond")
    sub(c, "PUT", f"{b}/open", b"x", headers={"x-amz-tagging": "security=public"})
    sub(c, "PUT", f"{b}/shut", b"x", headers={"x-amz-tagging": "security=private"})
    set_policy(c, "cond", "*", condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}})
    sub(c, "GET", f"{b}/open", auth=False)
    set_policy(c, "cond", "*", condition={"NotIpAddress": {"aws:SourceIp": "127.0.0.0/8"}})
    sub(c, "GET", f"{b}/open", status=403, auth=False)
    set_policy(c, "cond", "*", condition={"StringEquals": {"s3:ExistingObjectTag/security": "public"}})
    sub(c, "GET", f"{b}/open", auth=False)
    sub(c, "GET", f"{b}/shut", status=403, auth=False)
    set_policy(c, "cond", "*", action="s3:ListBucket", condition={"StringLike": {"s3:prefix": "pub*"}})
    sub(c, "GET", f"{b}?prefix=public/", auth=False)
    sub(c, "GET", f"{b}?prefix=x", status=403, auth=False)
    sub(c, "GET", b, status=403, auth=False)
    set_policy(c, "cond", "*", condition={"Bool": {"aws:SecureTransport": "true"}})
    sub(c, "GET", f"{b}/open", status=403, auth=False)
    set_policy(c, "cond", "*", effect="Deny", action="s3:PutObject",
               condition={"StringNotEquals": {"s3:x-amz-storage-class": "STANDARD_IA"}})
    sub(c, "PUT", f"{b}/new", b"x", status=403)
    sub(c, "PUT", f"{b}/new", b"x", headers={"x-amz-storage-class": "STANDARD_IA"})
    assert texts(sub(c, "GET", f"{b}?policyStatus"), "IsPublic") == ["false"]


def test_variables(c):
    """${aws:username} is a name in documents of Version 2012-10-17 alone"""
    b = bucket(c, "vars")
    for key in ("ann", "else", "%24%7Baws:username%7D"):
        sub(c, "PUT", f"{b}/{key}", b"x")
    resource = "arn:aws:s3:::vars/${aws:username, 'else'}"
    for version, opens in (("2012-10-17", {("ann", "ann"), (None, "else")}), ("2008-10-17", set()), (None, set())):
        document = json.loads(policy("vars", "*", resource=resource)) | {"Version": version}
        sub(c, "PUT", f"{b}?policy", json.dumps({k: v for k, v in document.items() if v}), status=204)
        for user in ("ann", None):
            for key in ("ann", "else"):
                who = {"user": user} if user else {"auth": False}
                sub(c, "GET", f"{b}/{key}", status=200 if (user, key) in opens else 403, **who)
    document["Statement"][0]["Resource"] = "arn:aws:s3:::vars/${aws:username}"
    del document["Version"]
    sub(c, "PUT", f"{b}?policy", json.dumps(document), status=204)
    sub(c, "GET", f"{b}/%24%7Baws:username%7D", user="ann")


def test_acls(c):
    """The two canned ACLs, what they allow, and what blocks them"""
    b = bucket(c, "acls", acls=True)
    private = sub(c, "GET", f"{b}?acl")
    assert texts(private, "AccessControlList/Grant/Permission") == ["FULL_CONTROL"]
    sub(c, "PUT", f"{b}?acl", private.body)
    sub(c, "GET", b, status=403, auth=False)
    sub(c, "PUT", f"{b}?acl", headers={"x-amz-acl": "public-read"})
    a = sub(c, "GET", f"{b}?acl")
    assert texts(a, "AccessControlList/Grant/Permission") == ["READ", "FULL_CONTROL"]
    sub(c, "GET", b, auth=False)
    sub(c, "PUT", f"{b}/key", b"x", status=403, auth=False)
    for acl in ("public-read-write", "authenticated-read", "log-delivery-write"):
        sub(c, "PUT", f"{b}?acl", status=400, code="AccessControlListNotSupported", headers={"x-amz-acl": acl})
    sub(c, "PUT", f"{b}?acl", status=400, code="InvalidArgument", headers={"x-amz-acl": "odd"})
    sub(c, "PUT", f"{b}?acl", status=400, code="AccessControlListNotSupported", headers={"x-amz-grant-read": "id=x"})
    sub(c, "PUT", f"{b}?acl", "<AccessControlPolicy/>", status=400, code="MalformedACLError")
    sub(c, "PUT", f"{b}?ownershipControls", OWNERSHIP.format("BucketOwnerEnforced"), status=400,
        code="InvalidBucketAclWithObjectOwnership")
    sub(c, "PUT", f"{b}?publicAccessBlock", BLOCK.format("<IgnorePublicAcls>true</IgnorePublicAcls>"))
    sub(c, "GET", b, status=403, auth=False)
    sub(c, "PUT", f"{b}?publicAccessBlock",
        BLOCK.format("<BlockPublicAcls>true</BlockPublicAcls><BlockPublicPolicy>true</BlockPublicPolicy>"))
    sub(c, "PUT", f"{b}?acl", status=403, code="AccessDenied", headers={"x-amz-acl": "public-read"})
    sub(c, "PUT", f"{b}?policy", policy("acls", "*"), status=403, code="AccessDenied")
    sub(c, "PUT", f"{b}?policy", policy("acls", {"AWS": "bob"}), status=204)
    sub(c, "PUT", f"{b}?acl", a.body.replace(b"READ", b"WRITE"), status=400, code="AccessControlListNotSupported")
    sub(c, "PUT", f"{b}?acl", headers={"x-amz-acl": "private"})
    sub(c, "DELETE", f"{b}?publicAccessBlock", status=204)
    sub(c, "PUT", f"{b}?ownershipControls", OWNERSHIP.format("BucketOwnerEnforced"))
    sub(c, "PUT", f"{b}?acl", status=400, code="AccessControlListNotSupported", headers={"x-amz-acl": "public-read"})
    sub(c, "DELETE", f"{b}?policy", status=204)
    sub(c, "PUT", f"{b}?policy", policy("acls", "*"), status=204)
    sub(c, "GET", b, auth=False)
    sub(c, "PUT", f"{b}?publicAccessBlock", BLOCK.format("<RestrictPublicBuckets>true</RestrictPublicBuckets>"))
    sub(c, "GET", b, status=403, auth=False)
    sub(c, "GET", b)


def test_object_acls(c):
    """An object with a canned ACL of its own"""
    sub(c, "PUT", "/born-open", headers={"x-amz-acl": "public-read", "x-amz-object-ownership": "ObjectWriter"})
    sub(c, "GET", "/born-open", auth=False)
    sub(c, "PUT", "/born-shut", headers={"x-amz-object-ownership": "BucketOwnerEnforced"})
    sub(c, "PUT", "/born-shut?acl", status=400, code="AccessControlListNotSupported",
        headers={"x-amz-acl": "public-read"})
    sub(c, "PUT", "/unborn", status=400, code="InvalidArgument",
        headers={"x-amz-bucket-object-lock-enabled": "perhaps"})
    sub(c, "PUT", "/unborn", status=400, code="InvalidBucketAclWithObjectOwnership",
        headers={"x-amz-acl": "public-read", "x-amz-object-ownership": "BucketOwnerEnforced"})
    sub(c, "HEAD", "/unborn", status=404)
    b = bucket(c, "oacl", acls=True)
    sub(c, "PUT", f"{b}/open", b"x", headers={"x-amz-acl": "public-read", "x-amz-meta-a": "1", "x-amz-tagging": "a=b"})
    sub(c, "PUT", f"{b}/shut", b"x")
    assert sub(c, "GET", f"{b}/open", auth=False).body == b"x"
    sub(c, "GET", f"{b}/open?response-content-type=text/html", status=400, code="InvalidRequest", auth=False)
    assert sub(c, "GET", f"{b}/open?response-content-type=text/html").headers["Content-Type"] == "text/html"
    sub(c, "GET", f"{b}/shut", status=403, code="AccessDenied", auth=False)
    sub(c, "GET", f"{b}/none", status=403, code="AccessDenied", auth=False)
    sub(c, "GET", f"{b}/open?acl", status=403, auth=False)
    assert texts(sub(c, "GET", f"{b}/open?acl"), "AccessControlList/Grant/Permission") == ["READ", "FULL_CONTROL"]
    assert texts(sub(c, "GET", f"{b}/shut?acl"), "AccessControlList/Grant/Permission") == ["FULL_CONTROL"]
    sub(c, "PUT", f"{b}/shut?acl", headers={"x-amz-acl": "public-read"})
    assert sub(c, "GET", f"{b}/shut", auth=False).body == b"x"
    sub(c, "PUT", f"{b}/open?acl", headers={"x-amz-acl": "private"})
    sub(c, "GET", f"{b}/open", status=403, auth=False)
    a = sub(c, "HEAD", f"{b}/open")
    assert a.headers["x-amz-meta-a"] == "1" and a.headers["x-amz-tagging-count"] == "1" and ":acl" not in a.headers
    sub(c, "PUT", f"{b}/shut?tagging", TAGGING)
    sub(c, "GET", f"{b}/shut", auth=False)
    sub(c, "PUT", f"{b}/copy", headers={"x-amz-copy-source": f"{b}/shut"})
    sub(c, "GET", f"{b}/copy", status=403, auth=False)  # an ACL is not copied
    sub(c, "PUT", f"{b}/bad", b"x", status=400, code="AccessControlListNotSupported",
        headers={"x-amz-acl": "public-read-write"})
    sub(c, "PUT", f"{b}/bad", b"x", status=400, code="AccessControlListNotSupported",
        headers={"x-amz-grant-read": "id=x"})
    sub(c, "GET", f"{b}/bad", status=404)
    sub(c, "GET", f"{b}/none?acl", status=404, code="NoSuchKey")


def test_remade(c):
    """A bucket that is made again remembers nothing"""
    b = bucket(c, "again")
    sub(c, "PUT", f"{b}?policy", policy("again", "*"), status=204)
    sub(c, "DELETE", b, status=204)
    bucket(c, "again")
    sub(c, "GET", f"{b}?policy", status=404, code="NoSuchBucketPolicy")
    sub(c, "GET", b, status=403, auth=False)


def test_born_tagged(c):
    """CreateBucket with tags; an empty set is none"""
    made = ("<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>{}</Value></Tag></Tags>"
            "</CreateBucketConfiguration>")
    sub(c, "PUT", "/tagged", made.format("1,2"), status=400, code="InvalidTag")
    sub(c, "PUT", "/tagged", made.format("1"), headers={"x-amz-object-ownership": "ObjectWriter"})
    assert texts(sub(c, "GET", "/tagged?tagging"), "TagSet/Tag/Value") == ["1"]
    assert texts(sub(c, "GET", "/tagged?ownershipControls"), "Rule/ObjectOwnership") == ["ObjectWriter"]
    sub(c, "PUT", "/tagged", made.format("1"), status=409, code="BucketAlreadyOwnedByYou")
    sub(c, "PUT", "/tagged", "<CreateBucketConfiguration><Tags/></CreateBucketConfiguration>")
    assert texts(sub(c, "GET", "/tagged?tagging"), "TagSet/Tag/Value") == ["1"]
    sub(c, "PUT", "/tagged?tagging", "<Tagging><TagSet/></Tagging>")
    sub(c, "GET", "/tagged?tagging", status=404, code="NoSuchTagSet")
