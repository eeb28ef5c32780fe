"""generated_rights.py: random policies and requests, and a client that sends them to kofn or to MinIO."""
import base64
import contextlib
import dataclasses
import hashlib
import http.client
import re
import types
import urllib.parse

import forms
from cluster import Answer
from sign import Signed

ARN = "arn:aws:s3:::"
OWNED = "BucketAlreadyOwnedByYou"
BUCKETS = ["art", "art-old", "data", "docs", "mail", "site"]  # All have versions and object lock.
FOLDERS = {"": "", "open/": "level=low", "shut/": "level=high&ward=7", "user1/": "ward=7", "x y/": "level=low"}
ON_OBJECTS = """GetObject PutObject DeleteObject GetObjectVersion DeleteObjectVersion GetObjectTagging PutObjectTagging
    DeleteObjectTagging GetObjectVersionTagging PutObjectVersionTagging GetObjectAttributes GetObjectVersionAttributes
    AbortMultipartUpload ListMultipartUploadParts GetObjectRetention PutObjectRetention GetObjectLegalHold
    PutObjectLegalHold BypassGovernanceRetention GetObject PutObject"""
ON_BUCKETS = """ListBucket ListBucketVersions ListBucketMultipartUploads HeadBucket ListAllMyBuckets CreateBucket
    DeleteBucket GetBucketLocation GetBucketPolicy PutBucketPolicy GetBucketPolicyStatus GetBucketCors DeleteBucketCors
    GetBucketVersioning PutBucketVersioning PutBucketObjectLockConfiguration GetBucketTagging PutBucketTagging
    GetLifecycleConfiguration PutLifecycleConfiguration GetReplicationConfiguration ListBucket"""
WILD = ["s3:*", "s3:Get*", "s3:Put*", "s3:List*", "s3:*Object", "s3:*Version", "s3:*Bucket*", "s3:???Object*", "*Get*"]
ENDINGS = ["", "", "/*", "/*", "/*", "*", "/", "/open/*", "/shut/*", "/open", "/*/a", "/????/*", "/${aws:username}/*",
           "/${aws:userid}*", "/${ldap:username}/*", "/${aws:Username}/*", "/x y/*"]
TEXTS = {
    "aws:username": ["user1", "USER2", "user*", "", "${aws:userid}"], "aws:userid": ["user1", "user?"],
    "aws:principaltype": ["User", "AssumedRole", "Account", "Anonymous"], "aws:groups": ["group0", "*"],
    "aws:Referer": ["", "*", "http://shop.test/*", "HTTP://SHOP.TEST/"], "aws:UserAgent": ["", "tool", "*"],
    "aws:SourceIp": ["127.0.0.1", "10.*"], "aws:CurrentTime": ["2*Z"], "aws:SecureTransport": ["false"],
    "s3:authType": ["REST-HEADER", "REST-QUERY-STRING", "POST", ""], "s3:signatureversion": ["AWS", "AWS4*", ""],
    "s3:x-amz-content-sha256": ["UNSIGNED-PAYLOAD", "*"], "s3:LocationConstraint": ["*"], "jwt:email": ["*"],
    "s3:prefix": ["", "open/", "open/*", "${aws:username}/*", "*"], "s3:delimiter": ["/", ""], "ldap:user": ["*"],
    "s3:versionid": ["", "?*", "null"], "s3:ExistingObjectTag/level": ["low", "high", "*"],
    "s3:RequestObjectTag/level": ["low", "HIGH"], "s3:RequestObjectTagKeys": ["level", "ward"],
    "s3:x-amz-copy-source": ["art/*", "docs/a"], "s3:x-amz-storage-class": ["REDUCED_REDUNDANCY"],
    "s3:x-amz-metadata-directive": ["REPLACE"], "s3:x-amz-server-side-encryption": ["AES256"],
    "s3:object-lock-mode": ["GOVERNANCE"], "s3:object-lock-legal-hold": ["ON"]}
NUMBERS = {"s3:max-keys": [5, "20"], "s3:object-lock-remaining-retention-days": [10], "s3:signatureAge": [900000],
           "aws:EpochTime": [1], "aws:CurrentTime": [1]}
PRIVATE = ("<AccessControlPolicy><Owner><ID></ID></Owner><AccessControlList><Grant><Grantee/>"
           "<Permission>FULL_CONTROL</Permission></Grant></AccessControlList></AccessControlPolicy>")
RETENTION = "<Retention><Mode>{}</Mode><RetainUntilDate>{}</RetainUntilDate></Retention>"
ORDERS = ["Equals", "NotEquals", "LessThan", "LessThanEquals", "GreaterThan", "GreaterThanEquals"]


def some(r, items, most):
    return sorted(set(r.choices(items, k=r.randint(1, most))))


def condition(r):
    key, number = r.choice(list(TEXTS)), r.choice(list(NUMBERS))
    quantifier = r.choice(["", "", "ForAllValues:", "ForAnyValue:"])
    on_text = "String" + r.choice(["", "Not"]) + r.choice(["Equals", "Like", "EqualsIgnoreCase"])
    date = r.choice(["aws:CurrentTime", "aws:EpochTime", "s3:object-lock-retain-until-date"])
    operator, key, values = r.choice([
        *[(on_text, key, some(r, TEXTS[key], 2))] * 8,
        *[("Null", r.choice([key, key, number]), r.choice([True, "false", "T", "0"]))] * 2,
        ("BinaryEquals", key, base64.b64encode(r.choice(TEXTS[key]).encode()).decode()),
        ("Numeric" + r.choice([*ORDERS, "GreaterThanIfExists"]), number, r.choice(NUMBERS[number])),
        ("Date" + r.choice(ORDERS), date, r.choice(["1960-01-01T00:00:00Z", "2200-01-01T00:00:00.5+02:00"])),
        (r.choice(["IpAddress", "NotIpAddress"]), "aws:SourceIp", some(r, ["127.0.0.1", "10.1.2.3/8", "::/0"], 2)),
        ("Bool", "aws:SecureTransport", r.choice([False, "false", "False", "true"]))])
    return {quantifier + operator: {key: values}}


def statement(r, effect, bucket, not_action):
    named = ["s3:" + action for action in r.choice([ON_OBJECTS, ON_BUCKETS, f"{ON_OBJECTS} {ON_BUCKETS}"]).split()]
    actions = r.choice([["s3:*"], some(r, WILD, 2), some(r, named, 2), some(r, named, 14)])
    starts = [bucket] if bucket else [*BUCKETS, "art*", "d*", "????", "*", "*", "*", "*"]
    s = {"Effect": effect, "NotAction" if not_action and r.random() < .3 else "Action": actions,
         "NotResource" if not bucket and r.random() < .12 else "Resource":
         some(r, [ARN + start + ending for start in starts for ending in ENDINGS], 5)}
    if r.random() < (.9 if actions == ["s3:*"] else .3):
        s["Condition"] = condition(r)
    if bucket or r.random() < .05:
        s["Principal"] = r.choice(["*", {"AWS": "*"}, {"aws": ["user1", "*"]}, {"AWS": ["*"]}, {"AWS": "user1"}])
    if r.random() < .1:
        s = {"Comment": 1, **{name.lower(): value for name, value in s.items()}}
    return s


def document(r, bucket=None, not_action=False):
    """MinIO refuses many of these."""
    effects = ["Allow"] * r.randint(1, 3) + ["Deny"] * r.randint(0, 2)
    statements = [statement(r, effect, bucket, not_action) for effect in effects]
    if r.random() < .3:
        statements[0] = {"Effect": "Allow", "Action": "s3:*", "Resource": f"{ARN}{bucket or ''}*", "Principal": "*"}
    return {"Version": "2012-10-17", "Statement": statements}


@dataclasses.dataclass
class Request:
    """In the query, the headers and the body, ID stands for the id of what root has prepared."""
    method: str
    path: str
    query: str = ""
    headers: dict = dataclasses.field(default_factory=dict)
    body: str = ""
    prepare: str = ""  # "upload", "object", "locked", or the path of an object that exists
    signing: str = "header"


def lock_headers(days):
    return {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": forms.until(days * 86400)}


def request(r, number):
    bucket, folder = "/" + r.choice(BUCKETS), r.choice(list(FOLDERS))
    old, new, source = f"{bucket}/{folder}a", f"{bucket}/{folder}{number}", f"/{r.choice(BUCKETS)}/{folder}a"
    version, lock = r.choice(["", "&versionId=ID"]), lock_headers(r.choice([2, 40]))
    brought = r.choice([{}, {"x-amz-acl": "public-read"}, {"x-amz-grant-read": "id=1"}, {"x-amz-tagging": "level=low"},
                        lock, {"x-amz-object-lock-legal-hold": "ON"}, {"x-amz-storage-class": "REDUCED_REDUNDANCY"},
                        {"x-amz-expected-bucket-owner": "123"}])
    copies = {"x-amz-copy-source": urllib.parse.quote(source[1:]) + version.replace("&", "?")}
    listing = "&".join(some(r, [f"prefix={folder}", "delimiter=/", f"max-keys={r.choice([5, 50])}", ""], 3))
    setting = r.choice(["location", "policy", "policyStatus", "acl", "cors", "versioning", "tagging", "lifecycle",
                        "object-lock", "notification", "encryption", "replication", "uploads", "logging", "website"])
    signing = r.choice(["header", "header", "query", "version 2"])
    one = r.choice([
        *[Request(r.choice(["GET", "HEAD"]), old, version, prepare=old, signing=signing)] * 4,
        Request(r.choice(["GET", "HEAD"]), r.choice([new, f"{bucket}/open/", bucket + "-not/a", bucket + "-not"])),
        *[Request("GET", old, r.choice(["tagging", "retention", "legal-hold", "acl"]) + version, prepare=old)] * 2,
        Request("GET", old, "attributes" + version, {"x-amz-object-attributes": "ETag"}, prepare=old),
        *[Request("PUT", new, "", brought, "x")] * 2,
        Request("PUT", new, body="x", signing=r.choice([signing, "trailer"])),
        Request("POST", new, signing="form"),
        Request("PUT", new, "", copies | r.choice([{}, lock, {"x-amz-metadata-directive": "REPLACE"}]), prepare=source),
        Request("POST", new, "uploads", brought),
        Request(r.choice(["GET", "DELETE"]), new, "uploadId=ID", prepare="upload"),
        Request("PUT", new, "uploadId=ID&partNumber=1", body="x", prepare="upload", signing=signing),
        Request("DELETE", new, version, prepare="object"),
        Request("DELETE", new, "versionId=ID", {"x-amz-bypass-governance-retention": "true"}, prepare="locked"),
        Request("POST", new, "delete", prepare="object", body=f"<Delete><Object><Key>{folder}{number}</Key>"
                + "<VersionId>ID</VersionId>" * bool(version) + "</Object></Delete>"),
        Request("DELETE", new, "tagging" + version, prepare="object"),
        Request("PUT", new, "tagging" + version, prepare="object",
                body="<Tagging><TagSet><Tag><Key>level</Key><Value>low</Value></Tag></TagSet></Tagging>"),
        Request("PUT", new, "legal-hold" + version, prepare="object",
                body="<LegalHold><Status>ON</Status></LegalHold>"),
        Request("PUT", new, "retention" + version, prepare="object", body=RETENTION.format(*lock.values())),
        Request("PUT", r.choice([old, bucket]), "acl", {"x-amz-acl": "public-read"}),
        *[Request("GET", bucket, listing + r.choice(["", "&list-type=2", "&versions"]))] * 3,
        *[Request("GET", bucket, setting)] * 2,
        Request("GET", "/", r.choice(["", "max-buckets=100"])),
        r.choice([Request("PUT", new, "x-amz-tagging=level=low", body="x", signing="query"),
                  Request("PUT", new, "", {"x-amz-copy-source": f"{bucket}-not/a"}),
                  Request("PUT", old, "acl", body=PRIVATE), Request("GET", bucket + "-not", "versions")]),
        # These change nothing if they are allowed: the bucket exists and is not empty, or the body is no document.
        Request(r.choice(["HEAD", "DELETE", "PUT"]), bucket),
        Request("PUT", bucket, "", {"x-amz-bucket-object-lock-enabled": "true", "x-amz-acl": "public-read"}),
        Request("PUT", bucket, r.choice(["policy", "versioning", "tagging", "lifecycle", "object-lock"]), body="<"),
        Request("DELETE", bucket, r.choice(["cors", "tagging", "lifecycle", "encryption"]))])
    one.headers |= r.choice([{}, {"referer": "http://shop.test/"}, {"user-agent": "tool"}])
    return one


class Endpoint:
    """An S3 port on loopback. It has what Signed and madmin.Admin need of a cluster."""

    def __init__(self, port, root):
        self.hosts = [types.SimpleNamespace(address="127.0.0.1", s3_port=port)]
        self.access_key, self.secret_key = self.root = root
        self.versions = {}

    def request(self, method, target, body, headers, **_):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.hosts[0].s3_port, timeout=120)) as c:
            c.request(method, target, body, headers)
            answer = c.getresponse()
            return Answer(answer.status, answer.headers, answer.read())

    def post_form(self, signed, key):
        _, bucket, name = urllib.parse.unquote(signed.path).split("/", 2)
        fields = [("key", name), ("acl", "public-read")]
        if key:
            fields += [("x-amz-algorithm", "AWS4-HMAC-SHA256"), ("x-amz-credential", f"{key[0]}/{signed.scope}"),
                       ("x-amz-date", signed.timestamp), *(("x-amz-security-token", token) for token in key[2:])]
            terms = forms.policy_of([{"bucket": bucket}, *({name: value} for name, value in fields)])
            fields = forms.sign_v4(types.SimpleNamespace(secret_key=key[1]), terms, fields)
        return self.request("POST", "/" + bucket, forms.multipart(fields),
                            signed.headers | {"content-type": "multipart/form-data; boundary=XyZ"})

    def send(self, key, method, path, query="", headers=None, body="", signing="header", service="s3"):
        """`key` is None, a pair, or a pair with a session token."""
        params = [(name, value if equals else None) for name, equals, value in
                  (part.partition("=") for part in query.split("&") if part)]
        s = Signed(self, method, urllib.parse.quote(path), params, headers, body.encode())
        if signing == "form":
            return self.post_form(s, key)
        if body:
            s.headers["content-md5"] = base64.b64encode(hashlib.md5(s.body).digest()).decode()
        if key:
            s.access, s.secret, s.service = *key[:2], service
            if key[2:] and signing == "query":
                s.query.append(("X-Amz-Security-Token", key[2]))
            elif key[2:]:
                s.headers["x-amz-security-token"] = key[2]
            if signing == "trailer":
                s.headers |= {"x-amz-decoded-content-length": str(len(body)), "x-amz-trailer": "x-amz-checksum-sha1",
                              "content-encoding": "aws-chunked"}
                trailer = "x-amz-checksum-sha1:" + base64.b64encode(hashlib.sha1(s.body).digest()).decode()
                s.body = s.sign("STREAMING-UNSIGNED-PAYLOAD-TRAILER").chunks(s.body, trailer=trailer, signed=False)
            else:
                {"header": s.sign, "query": s.presign, "version 2": s.sign_v2}[signing]()
        return self.request(method, s.target, s.body, s.headers)

    def as_root(self, *args, **more):
        answer = self.send(self.root, *args, **more)
        assert answer.status < 300, (args, answer)
        return answer

    def assume_role(self, key, policy=None):
        form = {"Action": "AssumeRole", "Version": "2011-06-15"} | ({"Policy": policy} if policy else {})
        answer = self.send(key, "POST", "/", "", {"content-type": "application/x-www-form-urlencoded"},
                           urllib.parse.urlencode(form), service="sts")
        assert answer.status == 200, (answer.body, policy)
        said = dict(re.findall(r"<(\w+)>([^<]+)<", answer.body.decode()))
        return said["AccessKeyId"], said["SecretAccessKey"], said["SessionToken"]

    def put(self, path, headers=None):
        tags = FOLDERS[re.fullmatch(r"/[^/]+/(.*/|).*", path)[1]]
        headers = (headers or {}) | ({"x-amz-tagging": tags} if tags else {})
        return self.as_root("PUT", path, "", headers, "x").headers["x-amz-version-id"]

    def verdict(self, key, one):
        """Returns the set of what the caller got. It is empty if the request was denied."""
        made = self.versions.get(one.prepare, "")
        if one.prepare == "upload":
            made = re.search("<UploadId>(.*?)<", self.as_root("POST", one.path, "uploads").body.decode())[1]
        elif one.prepare in ("object", "locked"):
            made = self.put(one.path, lock_headers(1) if one.prepare == "locked" else {})
        path = "/" + one.path.split("/")[1] if one.query == "delete" else one.path
        answer = self.send(key, one.method, path, one.query.replace("ID", made),
                           {name: value.replace("ID", made) for name, value in one.headers.items()},
                           one.body.replace("ID", made), one.signing)
        if answer.code() == "AccessDenied" or (answer.status == 403 and not answer.body):
            return set()
        # Both stores refuse these to an anonymous caller, but with different errors.
        if not key and answer.status >= 400 and (one.signing == "form" or "-not" in str(one) or answer.code() == OWNED):
            return set()
        assert answer.status in (200, 204, 400, 404, 409, 501), (one, answer)
        assert one.signing != "trailer" or answer.status == 200, answer
        got = {"an answer", *re.findall("<Bucket><Name>(.*?)<", answer.body.decode())}
        # Only kofn has CORS rules, and lets a bucket's creator create it again.
        comparable = one.query != "cors" and (one.method, one.query, path.count("/")) != ("PUT", "", 1)
        return got | ({"success"} if answer.status < 300 and comparable else set())
