"""test_import_minio.py: `kofn import` from a real MinIO, by the commands of docs/deploy/from-minio.md.

  fill MinIO -> a kofn without keys refuses -> plan -> import, while the importer and a host are killed
  -> boto3 walks both sides -> MinIO changes -> the last run -> verify -> spoil a byte, a tag and a lock -> users"""
import base64
import contextlib
import datetime
import hashlib
import http.client
import http.server
import io
import json
import os
import pathlib
import re
import subprocess
import threading
import uuid
import zipfile

import boto3
import botocore.config
import botocore.exceptions
import botocore.handlers
import pytest

import madmin
import real_minio
from cluster import BINARY
from evaluation import ALL, ROWS, Row, fill, on, without
from policies import allow, deny, policy
from program import kofn
from real_minio import PORT, ROOT, Minio, request
from webhooks import Receiver, configured
from wire import eventually, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250)]

PAGE = pathlib.Path(__file__).parents[3] / "docs/deploy/import.md"
GUIDE = PAGE.with_name("from-minio.md")
MIB = 1 << 20
SECRET = "a secret for this test"
ODD_KEYS = ["a b+c&d=e?f#g%41", "größe/日本語/🙂", "dir/", "x" * 200 + "/" + "y" * 200, "quote\"'<>",
            "line\nbreak", "~-_*"]
SOON = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=2)
HEADERS = ("ETag", "LastModified", "ContentLength", "ContentType", "CacheControl", "ContentDisposition", "Metadata",
           "ContentEncoding", "ContentLanguage", "ServerSideEncryption", "ChecksumSHA256", "ChecksumCRC32",
           "ObjectLockMode", "ObjectLockRetainUntilDate", "ObjectLockLegalHoldStatus")
# This MinIO cannot export its users while a policy has NotAction.
(NOT_ACTION,) = (row for row in ROWS if row.name == "not-action")
USERS = [row for row in ROWS if row.in_minio and row != NOT_ACTION] + [
    Row("nothing", "", ""),
    Row("only-versions", "", "", [[on(allow, ["s3:DeleteObjectVersion", "s3:GetObjectVersionTagging"], "docs/*")]]),
    Row("keeps-versions", "", "", [[ALL, on(deny, "s3:DeleteObjectVersion", "docs/*")]]),
    Row("by-id", "", "", [[on(allow, "s3:GetObject", "docs/home/${aws:userid}/*")]]),
    Row("mixed-deny", "", "", [[ALL, on(deny, ["s3:ListBucket", "s3:GetObject"], "docs/secret/*")]]),
    Row("anna@example.org", "", "", [[on(allow, ["s3:PutObject", "s3:DeleteObject", "s3:ListBucket"], "docs/*")]])]


def client(port, pair=ROOT):
    s3 = boto3.client("s3", endpoint_url=f"http://127.0.0.1:{port}", region_name="us-east-1",
                      aws_access_key_id=pair[0], aws_secret_access_key=pair[1])
    # After MinIO's answer to an empty PUT with Expect, botocore misreads the next one.
    s3.meta.events.unregister("before-call.s3", botocore.handlers.add_expect_header)
    return s3


def set_versioning(s3, bucket, status):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def upload(s3, bucket, key, sizes, **more):
    at = {"Bucket": bucket, "Key": key}
    at["UploadId"] = s3.create_multipart_upload(**at, **more)["UploadId"]
    parts = [{"PartNumber": n, "ETag": s3.upload_part(**at, PartNumber=n, Body=os.urandom(size))["ETag"]}
             for n, size in sizes.items()]
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})


def fill_objects(s3):
    for bucket in ("plain", "history", "paused", "sealed", "empty"):
        s3.create_bucket(Bucket=bucket)
    for key in ODD_KEYS:
        s3.put_object(Bucket="plain", Key=key, Body=b"" if key.endswith("/") else key.encode())
    for n in range(40):
        s3.put_object(Bucket="plain", Key=f"many/{n}", Body=os.urandom(n * 500))
    s3.put_object(Bucket="plain", Key="headers", Body=b"<p>", ContentType="text/html", CacheControl="max-age=5",
                  ContentDisposition="inline", ContentLanguage="de", Metadata={"who": "a b"}, Tagging="a=b%20c&d=")
    for algorithm in ("SHA256", "CRC32"):
        s3.put_object(Bucket="plain", Key=algorithm, Body=os.urandom(70_000), ChecksumAlgorithm=algorithm)

    for bucket in ("history", "paused"):
        s3.put_object(Bucket=bucket, Key="k", Body=b"before versioning")
        set_versioning(s3, bucket, "Enabled")
        for n in range(3):
            s3.put_object(Bucket=bucket, Key="k", Body=b"%d" % n, Tagging=f"n={n}")
            s3.delete_object(Bucket=bucket, Key="k" if n else "never-there")
    upload(s3, "history", "gaps", {1: 5 * MIB, 3: 5 * MIB + 1, 7: 9})
    upload(s3, "history", "parts", {1: 5 * MIB + 3, 2: 100}, Metadata={"m": "n"}, Tagging="t=u")
    set_versioning(s3, "paused", "Suspended")
    s3.put_object(Bucket="paused", Key="k", Body=b"the newest is null")

    s3.put_object(Bucket="plain", Key="secret", Body=b"in a plain bucket", ServerSideEncryption="AES256")
    s3.put_bucket_encryption(Bucket="sealed", ServerSideEncryptionConfiguration={
        "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]})
    s3.put_object(Bucket="sealed", Key="small", Body=b"by the bucket's rule")
    s3.put_object(Bucket="sealed", Key="kms", Body=b"no key k", ServerSideEncryption="aws:kms", SSEKMSKeyId="k")
    upload(s3, "sealed", "parts", {1: 5 * MIB, 2: 1})

    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="locked", Key="free", Body=b"before the default")
    s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}})
    s3.put_object(Bucket="locked", Key="default", Body=b"d")
    s3.put_object(Bucket="locked", Key="strict", Body=b"s", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=SOON,
                  ObjectLockLegalHoldStatus="ON")


def fill_settings(minio, s3):
    s3.put_bucket_tagging(Bucket="plain", Tagging={"TagSet": [{"Key": "team", "Value": "a b"}]})
    s3.put_bucket_policy(Bucket="plain", Policy=policy(on(allow, "s3:GetObject", "plain/many/*", Principal="*"),
                                                       on(deny, "s3:*", "plain/many/7", Principal="*")))
    s3.put_bucket_lifecycle_configuration(Bucket="history", LifecycleConfiguration={"Rules": [
        {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "k"},
         "NoncurrentVersionExpiration": {"NoncurrentDays": 30}}]})
    s3.put_bucket_notification_configuration(Bucket="plain", NotificationConfiguration={"QueueConfigurations": [
        {"Id": "new", "QueueArn": "arn:minio:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*"]}]})
    # The bucket is over its quota, which therefore must come behind its objects.
    minio.ask("PUT", "/minio/admin/v3/set-bucket-quota?bucket=sealed", b'{"quota": 1000, "quotatype": "hard"}')


def fill_users(minio):
    """Returns the key pairs. One request makes the users, because each call of mc takes half a second."""
    files = {name: {} for name in ("policies", "users", "groups", "user_mappings", "group_mappings")}

    def mapping(name, statements):
        if not isinstance(statements, str):
            files["policies"][name] = json.loads(policy(*statements))
        return statements if isinstance(statements, str) else name

    for row in USERS:
        files["users"][row.name] = {"secretKey": SECRET, "status": "enabled"}
        if names := [mapping(f"{row.name}-{n}", statements) for n, statements in enumerate(row.policies)]:
            files["user_mappings"][row.name] = {"policy": ",".join(names)}
        for n, statements in enumerate(row.groups + row.disabled_groups):
            files["groups"][f"{row.name}-{n}"] = {"status": "enabled", "members": [row.name]}
            files["group_mappings"][f"{row.name}-{n}"] = {"policy": mapping(f"{row.name}-group-{n}", statements)}
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as z:
        for name, content in files.items():
            z.writestr(f"iam-assets/{name}.json", json.dumps(content))
    minio.ask("PUT", "/minio/admin/v3/import-iam", archive.getvalue())
    minio.ask("PUT", "/minio/admin/v3/set-group-status?group=disabled-0&status=disabled")
    limit = pathlib.Path(minio.env["HOME"], "limit.json")
    limit.write_text(policy(on(allow, "s3:GetObject", "docs/*", "logs/*")))
    accounts = {"limited-key": ("limited", "--policy", limit, "--expiry", f"{SOON:%Y-%m-%d}", "--name", "backup"),
                "root-key": (ROOT[0], "--policy", limit), "whole-key": ("union", "--description", "two\nlines")}
    for key, (user, *more) in accounts.items():
        minio.mc("admin", "user", "svcacct", "add", "m", user, "--access-key", key, "--secret-key", SECRET, *more)
    return [(name, SECRET) for name in (*files["users"], *accounts)]


def version_of(s3, bucket, entry):
    at = {"Bucket": bucket, "Key": entry["Key"], "VersionId": entry["VersionId"]}
    got = s3.get_object(**at, ChecksumMode="ENABLED")
    seen = {name: got.get(name) for name in HEADERS}
    if "x-kofn-encrypted-by-default" in got["ResponseMetadata"]["HTTPHeaders"]:
        seen["ServerSideEncryption"] = None  # The source had none.
    seen["bytes"] = hashlib.sha256(got["Body"]._raw_stream.read()).hexdigest()
    seen["tags"] = sorted(map(str, s3.get_object_tagging(**at)["TagSet"]))
    count = int(entry["ETag"].strip('"').partition("-")[2] or 0)
    if entry["Key"] != "gaps":  # MinIO's answer for one of these is that of another part.
        seen["parts"] = [s3.head_object(**at, PartNumber=n + 1)["ContentLength"] for n in range(count)]
    return seen


def walk(s3):
    """Returns all that S3 shows of the buckets' settings and versions. The lists keep their order."""
    found = {}
    for bucket in (b["Name"] for b in s3.list_buckets()["Buckets"]):
        for get in ("bucket_versioning", "object_lock_configuration", "bucket_tagging",
                    "bucket_lifecycle_configuration", "bucket_notification_configuration"):
            with contextlib.suppress(botocore.exceptions.ClientError):
                setting = without(getattr(s3, f"get_{get}")(Bucket=bucket), "ResponseMetadata")
                found[bucket, get] = without(setting, "TransitionDefaultMinimumObjectSize")  # MinIO does not send it.
        found[bucket] = order = {"Versions": [], "DeleteMarkers": []}
        for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket):
            for kind, entries in order.items():
                entries += [[e.get(name) for name in ("Key", "VersionId", "IsLatest", "LastModified", "ETag", "Size")]
                            for e in page.get(kind, [])]
            for entry in page.get("Versions", []):
                found[bucket, entry["Key"], entry["VersionId"]] = version_of(s3, bucket, entry)
    return found


def check_equal(theirs, ours):
    a, b = walk(theirs), walk(ours)
    wrong = [(name, a.get(name), b.get(name)) for name in a.keys() | b.keys() if a.get(name) != b.get(name)]
    assert not wrong and len(a) > 80, "\n".join(map(str, wrong))


def verdicts(port, pair, version):
    """Returns for each request whether it passes. None of them changes what a later one finds."""
    tags, gone = b"<Tagging><TagSet></TagSet></Tagging>", uuid.UUID(int=7, version=4)
    asked = [("GET", f"/{path}") for path in (
        "docs/a.txt", "docs/ab.txt", "docs/secret/a.txt", "logs/a.txt",
        "docs/home/variable/a.txt", "docs/home/by-id/a.txt", "docs/a.txt?tagging", f"docs/a.txt?versionId={version}",
        f"docs/a.txt?tagging&versionId={version}", "docs", "docs?prefix=home/variable/", "docs?versions", "logs",
        "logs-old", "docs?location", "docs?versioning", "docs?uploads")]
    asked += [("PUT", "/docs/new"), ("PUT", "/logs/new"), ("PUT", "/docs/new", b"", {"x-amz-tagging": "a=b"}),
              ("PUT", "/docs/ab.txt?tagging", tags), ("DELETE", "/docs/new"), ("DELETE", "/logs/new"),
              ("DELETE", f"/docs/new?versionId={gone}"), ("PUT", "/team-a")]
    found = {str(one): request(port, pair, *one)[0] for one in asked}
    request(port, ROOT, "DELETE", "/team-a")
    assert all(status < 300 or status == 403 for status in found.values()), (pair, found)
    return {one: status != 403 for one, status in found.items()}


def check_users(port, pairs, version):
    wrong, allowed = [], 0
    for pair in pairs:
        theirs, ours = verdicts(PORT, pair, version), verdicts(port, pair, version)
        wrong += [(pair[0], one, "MinIO allows it" if may else "MinIO denies it") for one, may in theirs.items()
                  if ours[one] != may]
        allowed += sum(theirs.values())
    assert not wrong and allowed > 100, "\n".join(map(str, wrong))


class Importer:
    """Runs the page's commands."""

    def __init__(self, c, work):
        self.c = c
        self.env = {"KOFN_IMPORT_ACCESS_KEY": ROOT[0], "KOFN_IMPORT_SECRET_KEY": ROOT[1], "HOME": str(work)}
        text = GUIDE.read_text() + PAGE.read_text()
        lines = re.findall(r"^kofn (import --from .*)$", text.replace("http://minio:9000", Minio.url), re.M)
        self.plan, self.copy, self.last, self.verify, self.verify_bytes = map(str.split, lines)

    def run(self, words, ends=0):
        return kofn(self.c, *words, env=self.env, ends=ends)

    def findings(self, words, ends=1):
        report = json.loads(self.run([*words, "--json"], ends).stdout)
        return [(f["finding"], f["name"], f.get("key")) for f in report["findings"] if f["finding"] != "note"]

    @contextlib.contextmanager
    def started(self, count=1):
        """Yields a slow run once it is in the middle of `count` uploads."""
        def uploads():
            return set(re.findall(rb"<UploadId>(.*?)<", self.c.request("GET", "/history?uploads").body))

        before = uploads()
        with subprocess.Popen([BINARY, *self.copy[:3], "--bandwidth", "3MiB", self.c.hosts[0].admin], env=self.env,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            try:
                eventually("uploads have begun", lambda: len(uploads() - before) >= count or process.poll() is not None)
                assert process.poll() is None, process.communicate()
                yield process
            finally:
                process.kill()


def check_refusal(work):
    with running("1 host") as c:
        importer = Importer(c, work)
        for bucket, words in (("plain", "1 encrypted version"), ("sealed", "encryption.keys")):
            assert words in importer.run([*importer.copy, "--bucket", bucket], ends=2)
        assert b"<Bucket>" not in c.request("GET", "/").body and "readonly" not in kofn(c, "user", "list")


def check_spoiling(c, importer, s3):
    """Each change is made in kofn, and taken back."""
    newest = s3.list_object_versions(Bucket="history", Prefix="k")["Versions"][0]
    at = {"Bucket": "history", "Key": "k", "VersionId": newest["VersionId"]}
    tags = s3.get_object_tagging(**at)["TagSet"]
    s3.put_object_tagging(**at, Tagging={"TagSet": [{"Key": "n", "Value": "other"}]})
    s3.put_object_legal_hold(Bucket="locked", Key="strict", LegalHold={"Status": "OFF"})
    assert importer.findings(importer.verify) == [("differs", "history", "k"), ("differs", "locked", "strict")]
    s3.put_object_tagging(**at, Tagging={"TagSet": tags})
    s3.put_object_legal_hold(Bucket="locked", Key="strict", LegalHold={"Status": "ON"})

    (entry,) = s3.list_objects_v2(Bucket="plain", Prefix="many/39")["Contents"]
    old = c.get("plain", "many/39")
    headers = {"x-kofn-import-time": entry["LastModified"].isoformat(timespec="milliseconds").replace("+00:00", "Z")}
    assert c.delete("plain", "many/39", headers=headers).status == 204
    headers |= {"x-kofn-import-etag": entry["ETag"], "content-type": old.headers["content-type"]}
    assert c.put("plain", "many/39", old.body[:-1] + bytes([old.body[-1] ^ 1]), headers=headers).status == 200
    assert importer.findings([*importer.verify_bytes, "--bucket", "plain"]) == [("differs", "plain", "many/39")]


def change_minio(minio, s3):
    s3.put_object(Bucket="history", Key="k", Body=b"later", Tagging="n=later")
    s3.put_object(Bucket="plain", Key="many/1", Body=b"replaced")
    s3.delete_object(Bucket="plain", Key="many/2")
    s3.put_object_tagging(Bucket="plain", Key="many/3", Tagging={"TagSet": [{"Key": "late", "Value": "tag"}]})
    s3.put_object_legal_hold(Bucket="locked", Key="default", LegalHold={"Status": "ON"})
    s3.delete_object(Bucket="history", Key="k", VersionId="null")
    s3.delete_bucket_tagging(Bucket="plain")
    minio.ask("PUT", "/minio/admin/v3/set-user-status?accessKey=explicit&status=disabled")
    minio.ask("DELETE", "/minio/admin/v3/remove-user?accessKey=wildcards")


@real_minio.needed
@pytest.mark.unshare("--net")
def test_from_minio(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    hook = Receiver().listen()
    env = {"MINIO_KMS_SECRET_KEY": f"k:{base64.b64encode(os.urandom(32)).decode()}",
           "MINIO_NOTIFY_WEBHOOK_ENABLE_hook": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook": "http://127.0.0.1:1"}
    with real_minio.started(work, **env) as minio, \
            configured("3 hosts", f"name: hook, url: {hook.url}", cipher_keys=["ours"]) as c:
        theirs, port = client(PORT), c.hosts[1].s3_port
        fill(PORT, ROOT)
        set_versioning(theirs, "docs", "Enabled")
        theirs.put_object(Bucket="docs", Key="home/by-id/a.txt")
        version = theirs.put_object(Bucket="docs", Key="a.txt")["VersionId"]
        fill_objects(theirs)
        fill_settings(minio, theirs)
        pairs = fill_users(minio)
        check_refusal(work)

        importer = Importer(c.start(), work)
        said = importer.run(importer.plan)
        assert "create user union" in said and "It fits" in said and b"<Bucket>" not in c.request("GET", "/").body
        with importer.started(2):  # The bucket has two. A late one would be taken for an upload of the next run.
            pass
        assert c.request("GET", "/history?lifecycle").status == 404, "lifecycle waits for the end"
        with importer.started() as process:
            c.hosts[0].kill()
            c.hosts[0].start()
            said = process.communicate(timeout=200)[0]
            assert process.returncode == 0, said
        ours = client(port)  # with the key pair of MinIO's root
        check_equal(theirs, ours)
        assert not hook.tried and "kofn import" not in kofn(c, "key", "list")
        assert json.loads(kofn(c, "quota", "list", "--bucket", "sealed", "--json"))["buckets"][0]["quota_bytes"] == 1000
        assert [c.get("plain", f"many/{n}", auth=False).status for n in (6, 7)] == [200, 403]
        assert re.search(r"In all: .*; copied 0 ", importer.run(importer.copy))

        change_minio(minio, theirs)
        assert {("differs", "explicit", None), ("differs", "plain", None), ("left", "wildcards", None),
                ("extra", "plain", "many/2"), ("missing", "history", "k")} <= set(importer.findings(importer.verify))
        assert "deleted user wildcards" in importer.run(importer.last)
        check_equal(theirs, ours)
        assert importer.findings(importer.verify_bytes, ends=0) == []
        check_spoiling(c, importer, ours)
        check_users(port, pairs, version)

        # What a lesser key cannot see is not taken for deleted.
        for user in ("console", "readwrite"):
            lesser = importer.env | {"KOFN_IMPORT_ACCESS_KEY": user, "KOFN_IMPORT_SECRET_KEY": SECRET}
            said = kofn(c, *importer.last, "--bucket", "sealed", env=lesser, ends=1)
            assert not re.search("^(changed|deleted) ", said, re.M), said
        minio.ask("PUT", "/minio/admin/v3/add-canned-policy?name=p", policy(*NOT_ACTION.policies[0]).encode())
        assert importer.findings([*importer.last, "--bucket", "empty"]) == [("left", "*", None)]
        assert "union" in kofn(c, "user", "list")


def certify(work):
    """Gives MinIO a certificate, and returns the file of the CA that has signed it."""
    certs, ca = work / ".minio/certs", work / "ca.pem"
    certs.mkdir(parents=True)
    new = ["openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    subprocess.run([*new, "-subj", "/CN=ca", "-addext", "keyUsage=keyCertSign", "-keyout", work / "ca.key", "-out", ca],
                   check=True)
    subprocess.run([*new, "-subj", "/CN=minio", "-addext", "subjectAltName=IP:127.0.0.1", "-CA", ca, "-CAkey",
                    work / "ca.key", "-addext", "basicConstraints=CA:FALSE", "-keyout", certs / "private.key",
                    "-out", certs / "public.crt"], check=True)
    return ca


@real_minio.needed
@pytest.mark.unshare("--net")
def test_what_minio_withholds(work):
    """This MinIO has a CA and a region of its own, and no KMS."""
    ca, key = certify(work), os.urandom(32)
    customer = {f"x-amz-server-side-encryption-customer-{name}": value for name, value in (
        ("algorithm", "AES256"), ("key", base64.b64encode(key).decode()),
        ("key-md5", base64.b64encode(hashlib.md5(key).digest()).decode()))}
    with real_minio.started(work, ca, MINIO_SITE_REGION="eu-1", MINIO_SCANNER_SPEED="fastest") as minio, \
            running("1 host") as c:
        admin, large = "/minio/admin/v3/", os.urandom(2 * MIB)
        for path, body in (("docs", b""), ("docs/a", large), ("docs/a/b", b"hidden"), ("docs/a-b/c", b"listed")):
            minio.ask("PUT", f"/{path}", body)
        minio.ask("PUT", "/docs/customer", b"secret", customer)
        minio.ask("PUT", f"{admin}add-user?accessKey=anna",
                  madmin.encrypt(ROOT[1], {"secretKey": SECRET, "status": "enabled"}))
        minio.ask("PUT", f"{admin}add-canned-policy?name=p", policy(*NOT_ACTION.policies[0]).encode())
        minio.ask("PUT", f"{admin}set-user-or-group-policy?policyName=p,readonly&userOrGroup=anna&isGroup=false")

        importer, url = Importer(c, work), Minio.url.replace("http", "https")
        assert "--from-cacert" in importer.run(["import", "--from", url], ends=1)
        words = ["import", "--from", url, "--from-cacert", ca]
        assert importer.findings(words) == [("unsupported", "docs", "customer"), ("left", "*", None),
                                            ("left", "p", None)]
        assert c.get("docs", "a").body == large
        assert ("left", "docs", "a/b") in importer.findings([*words, "--plan"])

        minio.ask("PUT", f"{admin}add-canned-policy?name=p", policy(ALL).encode())
        eventually("MinIO counts", lambda: json.loads(minio.ask("GET", f"{admin}datausageinfo"))["objectsCount"] == 4,
                   timeout=120)
        said = importer.run(words, ends=1)
        assert "created user anna" in said and "MinIO has counted 4 keys, but lists 3" in said
        minio.add_user("reader", [ALL, {"Effect": "Allow", "Action": ["admin:DataUsageInfo"]}])
        reader = importer.env | {"KOFN_IMPORT_ACCESS_KEY": "reader"}
        said = kofn(c, *words, "--objects-only", "--verify", env=reader, ends=1)
        assert "note: bucket docs: MinIO has counted 4" in said and "needs admin:InspectData" in said

        kofn(c, "user", "rm", "anna")
        importer.env["HOME"] = str(work / "another")
        assert "left: user anna" in importer.run(words, ends=1) and "anna" not in kofn(c, "user", "list")


@real_minio.needed
@pytest.mark.unshare("--net")
def test_hidden_keys_are_no_success(work):
    """With several drives, not even MinIO's scanner counts them."""
    listed = ["a", "ab", "d/", "d/1/x", "d/1/y", "d/2/x", "e[*..?", "f/ä1", "f/ä2", "f/ö/x", "gone", "z"]
    hidden = ["a/b", "ab/folder/", "d/2/x/p/[q]/r", "e[*..?/x", "f/ä2/large", "gone/x", "z/1", "z/1/2"]
    listed += ["m/k", "m/k1.é", "m/k1/t", "m/k2.jpg", "m/k2/t", "n/a1", "n/b1/t"]  # Depths alternate.
    hidden = sorted([*hidden, "m/k/x", "m/k1.é/x", "m/k2/t/x", "n/a1/x"])
    with real_minio.started(work, volumes=("d{1...4}",)) as minio, running("1 host") as c:
        s3, importer = client(PORT), Importer(c, work)
        s3.create_bucket(Bucket="docs")
        set_versioning(s3, "docs", "Enabled")
        for key in listed:
            s3.put_object(Bucket="docs", Key=key, Body=bytes(MIB * (key == "a")))
        s3.delete_object(Bucket="docs", Key="gone")
        assert "only --plan and --verify search" in importer.run(importer.copy)
        assert "not checked" not in importer.run(importer.verify)
        for key in hidden:
            s3.put_object(Bucket="docs", Key=key, Body=os.urandom(9 * MIB * key.endswith("large")))
        minio.add_user("reader", [ALL])
        reader = importer.env | {"KOFN_IMPORT_ACCESS_KEY": "reader"}
        for words, ends, hint in (importer.plan, 0, "not checked"), (importer.verify, 1, "--listed-only"):
            said = kofn(c, *words, "--objects-only", env=reader, ends=ends)
            assert "needs admin:InspectData" in said and hint in said
        said = " ".join(kofn(c, *importer.verify, "--objects-only", "--listed-only", env=reader).split())
        assert "Nothing differs among the keys that MinIO lists." in said
        importer.run(importer.copy)  # the new user
        record = str(c.hosts[0].request_admin("POST", "/admin/v1/imports", json.dumps({"keys/reader": None})))
        assert "user" in record and "secret_key" not in record, "a hash on the drives would confirm a guess"
        c.put_whole("docs", "z/1", b"not the same")
        for words in (importer.plan, importer.verify):
            assert sorted(f[2] for f in importer.findings(words) if f[0] == "left") == hidden
        assert "not checked" in importer.run([*importer.plan, "--listed-only"])


def zip_without(archive, name):
    rest = io.BytesIO()
    with zipfile.ZipFile(io.BytesIO(archive)) as old, zipfile.ZipFile(rest, "w") as new:
        for kept in set(old.namelist()) - {name}:
            new.writestr(kept, old.read(kept))
    return rest.getvalue()


class OldExport(http.server.BaseHTTPRequestHandler):
    """Passes reads on to MinIO, but hides the policies in its export of buckets, where MinIO 2023-08 has none."""

    def do_GET(self):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)) as connection:
            connection.request(self.command, self.path, headers=dict(self.headers))
            answer = connection.getresponse()
            self.send_response(answer.status)
            self.end_headers()
            body = answer.read()
            self.wfile.write(zip_without(body, "box/policy.json") if b"box/policy.json" in body else body)

    def do_HEAD(self):
        self.do_GET()


@real_minio.needed
@pytest.mark.unshare("--net")
def test_policy_that_the_export_lacks(work):
    with real_minio.started(work) as minio, running("1 host") as c, \
            http.server.ThreadingHTTPServer(("127.0.0.1", 0), OldExport) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        minio.url = f"http://127.0.0.1:{proxy.server_port}"
        minio.ask("PUT", "/box")
        minio.ask("PUT", "/box?policy", policy(on(allow, "s3:GetObject", "box/public/*", Principal="*")))
        minio.import_into(c)
        proxy.shutdown()
        assert b"box/public/*" in c.request("GET", "/box?policy").body
