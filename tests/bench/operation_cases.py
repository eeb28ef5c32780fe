"""operation_cases.py: what the part `operations` times. A case may prepare itself; only its last step counts."""
import functools
import hashlib
import json
import time
from collections.abc import Callable

import subjects
from operation_scene import PART_BYTES, RULES, VERSIONING, Refused, Scene, deletion, policy

# isort: split
import forms  # subjects has put its folder on the path.
import program
import routes
from cluster import Cluster
from visitor import Visitor

Case = Callable[[Scene], object]
# These need a remote or an encryption key. They store their setting as the others do.
UNTIMED = {"PutBucketReplication", "PutBucketEncryption"}


def tags(count: int) -> str:
    return f"<Tagging><TagSet>{''.join(f'<Tag><Key>{i}</Key><Value>v</Value></Tag>' for i in range(count))}" \
           "</TagSet></Tagging>"


def setting(s: Scene, name: str) -> str:
    """The document differs each time where it can, so that no store finds it unchanged."""
    count, word = RULES * s.scale, s.new()
    rule = "<Rule><ID>{0}-{1}</ID><Status>Enabled</Status><Filter><Prefix>{1}/</Prefix></Filter>" \
           "<Expiration><Days>9</Days></Expiration></Rule>"
    origin = "<CORSRule><AllowedOrigin>https://{0}-{1}.example</AllowedOrigin><AllowedMethod>GET</AllowedMethod>" \
             "</CORSRule>"
    return {
        "cors": f"<CORSConfiguration>{''.join(origin.format(word, i) for i in range(count))}</CORSConfiguration>",
        "lifecycle": f"<LifecycleConfiguration>{''.join(rule.format(word, i) for i in range(count))}"
                     "</LifecycleConfiguration>",
        "policy": policy("settings", count, Principal="*").replace("/0/", f"/{word}/"),
        "tagging": tags(count).replace(">v<", f">{word}<"),
        "notification": "<NotificationConfiguration/>",
        "logging": "<BucketLoggingStatus/>",
        "ownershipControls": "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule>"
                             "</OwnershipControls>",
        "publicAccessBlock": "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>"
                             "</PublicAccessBlockConfiguration>",
        "accelerate": "<AccelerateConfiguration><Status>Suspended</Status></AccelerateConfiguration>",
        "requestPayment": "<RequestPaymentConfiguration><Payer>BucketOwner</Payer></RequestPaymentConfiguration>",
    }.get(name, "")


def setting_case(method: str, name: str, s: Scene) -> None:
    path, document = f"/settings?{name}", setting(s, name)
    if document:
        s.s3("PUT", path, document)
    if method != "PUT":
        s.s3(method, path, absent=not document)


def complete(s: Scene) -> None:
    upload, part = s.begin("/plain/completed"), bytes(PART_BYTES)
    etag = hashlib.md5(part).hexdigest()
    s.each(s.scale, lambda i: s.s3("PUT", f"{upload}&partNumber={i + 1}", part))
    parts = "".join(f"<Part><PartNumber>{i + 1}</PartNumber><ETag>{etag}</ETag></Part>" for i in range(s.scale))
    s.s3("POST", upload, f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>")


def abort(s: Scene) -> None:
    upload = s.begin("/plain/aborted")
    s.each(3 * s.scale, lambda i: s.put(f"{upload}&partNumber={i + 1}"))
    s.s3("DELETE", upload)


def delete_many(s: Scene) -> None:
    keys = [f"doomed/{i}" for i in range(20 * s.scale)]
    s.each(len(keys), lambda i: s.put(f"/settings/{keys[i]}"))
    s.s3("POST", "/settings?delete", deletion(keys))


def delete_bucket(s: Scene) -> None:
    s.s3("PUT", bucket := f"/{s.new()}")
    s.s3("DELETE", bucket)


def post(s: Scene) -> None:
    fields = [("key", "posted"), *forms.sign_v2(s.target, forms.policy_of([{"bucket": "plain"}, {"key": "posted"}]))]
    s.s3("POST", "/plain", forms.multipart(fields, s.data), signs=False,
         content_type="multipart/form-data; boundary=XyZ")


def ask(method: str, path: str, body: str = "", **headers: str) -> Case:
    return lambda s: s.s3(method, path, body, False, True, **headers)


RETENTION = "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>"
LOCK = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
S3: dict[str, Case] = {
    "ListBuckets": ask("GET", "/"),
    "CreateBucket": lambda s: s.s3("PUT", f"/{s.new()}"),
    "HeadBucket": ask("HEAD", "/plain"),
    "DeleteBucket": delete_bucket,
    "GetBucketLocation": ask("GET", "/plain?location"),
    "PutBucketVersioning": ask("PUT", "/versions?versioning", VERSIONING),
    "GetBucketVersioning": ask("GET", "/versions?versioning"),
    "PutBucketAcl": ask("PUT", "/plain?acl", x_amz_acl="private"),
    "PutObjectLockConfiguration": ask("PUT", "/locked?object-lock", LOCK),
    "GetObjectLockConfiguration": ask("GET", "/locked?object-lock"),
    "ListObjects": ask("GET", "/plain?prefix=keys/"),
    "ListObjects, folders": ask("GET", "/plain?list-type=2&prefix=keys/&delimiter=/"),
    "ListObjects, past a deleted folder": ask("GET", "/plain?list-type=2&delimiter=/"),
    "ListObjects, past a folder of delete markers": ask("GET", "/versions?list-type=2&delimiter=/"),
    "ListObjects, in a folder of delete markers": ask("GET", "/versions?list-type=2&prefix=deleted/"),
    "ListObjectVersions": ask("GET", "/versions?versions&prefix=many"),
    "ListMultipartUploads": ask("GET", "/plain?uploads&prefix=uploads"),
    "ListParts": lambda s: s.s3("GET", s.upload),
    "PutObject": lambda s: s.s3("PUT", "/plain/put", s.data),
    "PostObject": post,
    "GetObject": ask("GET", "/plain/object"),
    "HeadObject": ask("HEAD", "/plain/object"),
    "CopyObject": ask("PUT", "/plain/copy", x_amz_copy_source="/plain/object"),
    "CopyObject, onto itself": ask("PUT", "/plain/object", x_amz_copy_source="/plain/object",
                                   x_amz_metadata_directive="REPLACE"),
    "DeleteObject": lambda s: s.s3("DELETE", s.put("/settings/doomed")),
    "DeleteObjects": delete_many,
    "CreateMultipartUpload": lambda s: s.begin("/plain/begun"),
    "UploadPart": lambda s: s.s3("PUT", f"{s.upload}&partNumber=1", s.data),
    "UploadPartCopy": lambda s: s.s3("PUT", f"{s.upload}&partNumber=2", x_amz_copy_source="/plain/object"),
    "CompleteMultipartUpload": complete,
    "AbortMultipartUpload": abort,
    "GetObjectAttributes": ask("GET", "/plain/object?attributes", x_amz_object_attributes="ETag,ObjectSize"),
    "ListObjectAnnotations": ask("GET", "/plain/object?annotation"),
    "PutObjectAcl": ask("PUT", "/plain/object?acl", x_amz_acl="private"),
    "GetObjectAcl": ask("GET", "/plain/object?acl"),
    "PutObjectTagging": lambda s: s.s3("PUT", "/plain/object?tagging", tags(s.scale)),
    "GetObjectTagging": ask("GET", "/plain/object?tagging"),
    "DeleteObjectTagging": lambda s: [s.s3("PUT", "/plain/object?tagging", tags(1)),
                                      s.s3("DELETE", "/plain/object?tagging")],
    "PutObjectRetention": ask("PUT", "/locked/object?retention", RETENTION),
    "GetObjectRetention": ask("GET", "/locked/object?retention"),
    "PutObjectLegalHold": ask("PUT", "/locked/object?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>"),
    "GetObjectLegalHold": ask("GET", "/locked/object?legal-hold"),
}
# A new operation that is no bucket setting fails here until it has a case.
S3 |= {r.name: functools.partial(setting_case, r.method, r.query[0][0]) for r in routes.routes()
       if r.offered and r.name not in S3.keys() | UNTIMED}


def mc(method: str, path: str, body: str = "") -> Case:
    return lambda s: s.admin(method, path, body)


def attach(s: Scene, verb: str = "attach") -> None:
    user = s.add_user(s.new())
    for step in dict.fromkeys(("attach", verb)):
        s.admin("POST", f"idp/builtin/policy/{step}", policies=["policy-0"], user=user)


MC: dict[str, Case] = {
    "admin info": mc("GET", "info"),
    "stat, the usage": mc("GET", "datausageinfo"),
    "admin user add": lambda s: s.add_user(s.new()),
    "admin user ls": mc("GET", "list-users"),
    "admin user info": mc("GET", "user-info?accessKey=user-0"),
    "admin user disable": mc("PUT", "set-user-status?accessKey=user-1&status=disabled"),
    "admin user rm": lambda s: s.admin("DELETE", f"remove-user?accessKey={s.add_user(s.new())}"),
    "admin group add": lambda s: s.admin("PUT", "update-group-members",
                                         json.dumps({"group": "all", "members": [s.add_user(s.new())]})),
    "admin group ls": mc("GET", "groups"),
    "admin group info": mc("GET", "group?group=all"),
    "admin group enable": mc("PUT", "set-group-status?group=all&status=enabled"),
    "admin policy create": lambda s: s.add_policy(s.new()),
    "admin policy ls": mc("GET", "list-canned-policies"),
    "admin policy info": mc("GET", "info-canned-policy?name=policy-0&v=2"),
    "admin policy attach": attach,
    "admin policy detach": functools.partial(attach, verb="detach"),
    "admin policy entities": mc("GET", "idp/builtin/policy-entities"),
    "admin policy rm": lambda s: s.admin("DELETE", f"remove-canned-policy?name={s.add_policy(s.new())}"),
    "admin user svcacct add": lambda s: s.add_key(s.new(), "user-2"),
    "admin user svcacct ls": mc("GET", "list-service-accounts?user=user-0"),
    "admin user svcacct info": mc("GET", "info-service-account?accessKey=key-0"),
    "admin user svcacct edit": lambda s: s.admin("POST", "update-service-account?accessKey=key-0", newName=s.new()),
    "admin user svcacct rm": lambda s: s.admin("DELETE",
                                               f"delete-service-account?accessKey={s.add_key(s.new(), 'user-2')}"),
    "admin accesskey ls": mc("GET", "list-access-keys-bulk?listType=all&all=true"),
    "quota set": mc("PUT", "set-bucket-quota?bucket=bucket-0", '{"quota": 1000, "size": 1000, "quotatype": "hard"}'),
    "quota info": mc("GET", "get-bucket-quota?bucket=bucket-0"),
}


def timed(s: Scene, step: Callable[[Cluster], object]) -> None:
    if not isinstance(s.subject, subjects.Kofn):
        raise Refused("only kofn has it")
    began = time.perf_counter()
    step(s.subject.cluster)
    s.seconds = time.perf_counter() - began


def command(line: str, s: Scene) -> None:
    """`NEW` stands for a new name, `USER` for a new user, and `BUCKET` for a new bucket."""
    name = s.new()
    if "USER" in line:
        s.add_user(name)
    if "BUCKET" in line:
        s.s3("PUT", f"/{name}")
    timed(s, lambda c: program.kofn(c, *(name if word.isupper() else word for word in line.split()), cwd=c.dir))


def page(paths: str, s: Scene) -> None:
    def load(c: Cluster) -> None:
        visitor = Visitor(c, c.access_key, c.secret_key)
        for path in paths.split():
            if (answer := visitor.send("GET", path.replace("@", "host/admin/v1/"))).status != 200:
                raise Refused(f"{path}: {answer}")
    timed(s, load)


COMMANDS = ("status", "ready write", "where plain object", "heal status", "heal list", "scrub status", "drive list",
            "cluster show", "cluster status", "lost list", "support --output NEW", "trace --since 1h --bucket locked",
            "catalog export", "bucket list", "bucket status", "bucket info plain", "bucket create NEW",
            "bucket set plain --compression on", "bucket rm BUCKET", "quota list",
            "quota set --bucket BUCKET --objects 9", "user list", "user info user-0", "user add NEW",
            "user disable user-1", "user rm USER", "key list", "key create user-3", "key disable key-1", "group list",
            "group show all", "group add all USER", "policy list", "policy show policy-0",
            "policy attach policy-1 --user USER", "policy explain user-0 s3:GetObject plain/0/key")
# Each page signs in, and then sends the requests that fill it.
PAGES = {"overview": "@me @status @traffic?range=24h @warnings", "cluster": "@status @cluster @buckets",
         "buckets": "s3/! buckets", "folder": "s3/plain/!?list-type=2&delimiter=/&prefix=keys/ buckets?bucket=plain",
         "object": "object?bucket=versions&key=many s3/versions/!?versions&prefix=many",
         "settings": "s3/plain/!?versioning @quota?bucket=plain @buckets/access?bucket=plain @replication?bucket=plain",
         "users": "@users @groups @policies",
         "keys": "@keys?last_use=true rights?" + "&".join(f"key=key-{i}" for i in range(20))}
CASES = S3 | {f"mc {name}": case for name, case in MC.items()}
CASES |= {f"kofn {line}": functools.partial(command, line) for line in COMMANDS}
CASES |= {f"console: {name}": functools.partial(page, paths) for name, paths in PAGES.items()}
