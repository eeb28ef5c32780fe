"""test_import_access.py: after `kofn import` from a real MinIO, callers have their rights and applications work.

A test in a namespace has a process of its own, so the checks that share a MinIO are steps of one test."""
import json
import re
import subprocess

import pytest

import checksums
import real_minio
from cluster import Cluster
from evaluation import on
from odd_store import odd_store
from policies import allow, deny, policy
from program import kofn
from real_minio import ADMIN, PORT, ROOT, SECRET, request
from webhooks import add_webhooks, rule
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, real_minio.needed, pytest.mark.unshare("--net")]

ACL = {"x-amz-acl": "public-read"}
SUSPEND = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"
BOX = on(allow, "s3:*", "box", "box/*")
BUCKETS = {
    "box": [], "secret": [],
    "links": [on(allow, ["s3:Get*", "s3:List*"], "links/*")],
    "drop": [on(allow, "s3:*", "drop/*")],
    "site": [on(allow, "s3:GetObject", "site/*"), on(deny, "s3:GetObject", "site/priv/*")],
    "intranet": [on(allow, ["s3:GetObject", "s3:PutObject"], "intranet/*"),
                 on(deny, "s3:*", "intranet/*", Condition={"NotIpAddress": {"aws:SourceIp": "192.0.2.0/24"}})]}
USERS = {
    "stranger": [on(allow, "s3:GetObject", "other/*")],
    "except": [{"Effect": "Allow", "Action": "s3:*", "NotResource": ["arn:aws:s3:::secret/*"]}],
    "no-policy": [BOX, on(deny, ["s3:PutBucketPolicy", "s3:DeleteBucketPolicy"], "box")],
    "plain": [on(allow, ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], "box/*")],
    "idle-deny": [BOX, on(deny, ["s3:DeleteBucket", "s3:DeleteObject"], "box")],
    "priv": [BOX, on(deny, "s3:GetObject", "box/${aws:username}/*", "box/none/*.pdf")],
    "writeonly": [on(allow, "s3:PutObject", "drop/*")],  # It redefines the built-in policy.
    "reader": "readonly", "worker": "readwrite"}


def public(*statements):
    return policy(*(statement | {"Principal": "*"} for statement in statements)).encode()


REQUESTS = [
    (None, "GET", "/drop"), (None, "GET", "/links"), (None, "PUT", "/drop?versioning", SUSPEND),
    (None, "DELETE", "/drop?lifecycle"), (None, "DELETE", "/drop"), (None, "GET", "/site/a"),
    (None, "GET", "/site/priv/a"), ("stranger", "GET", "/site/priv/a"), ("stranger", "PUT", "/intranet/a"),
    ("except", "GET", "/secret"), ("except", "PUT", "/secret?policy", public(on(allow, "s3:GetObject", "secret/*"))),
    ("no-policy", "PUT", "/box?acl", b"", ACL), (None, "GET", "/box"),
    ("no-policy", "PUT", "/box/a?acl", b"", ACL), (None, "GET", "/box/a"),
    ("plain", "HEAD", "/box/none"), ("plain", "PUT", "/box/new", b"x", ACL), (None, "GET", "/box/new"),
    ("idle-deny", "DELETE", "/box/new"), ("writeonly", "PUT", "/box/new"), ("reader", "GET", "/box/a?versionId=null")]


def status(port, user, *words):
    return request(port, user and (user, SECRET), *words)[0]


def check_verify(minio, c):
    said = minio.import_into(c, "--verify")
    assert "Nothing differs" in said and f"with {len(USERS) + 1} access keys; 0 differ" in said
    kofn(c, "catalog", "apply", "-", text=json.dumps({
        "policies": {"priv": json.loads(policy(BOX))}, "buckets": {"site": {}}}))
    report = json.loads(minio.import_into(c, "--verify", "--json", ends=1).stdout)
    found = {(f["access_key"], f["request"], f["source_status"], f["status"])
             for f in report["findings"] if f["kind"] == "access"}
    assert found >= {("priv", "GET /box/priv/a", 403, 206), ("priv", "GET /box/priv/a?versionId=null", 403, 206),
                     ("priv", "GET /box/none/kofn-verify-probe.pdf", 403, 404), (None, "GET /site/a", 206, 403)}
    assert {one[0] for one in found} == {"priv", None} and report["access"]["different"] == len(found)
    kofn(c, "policy", "create", "priv", "-", text=policy(BOX, on(allow, "s3:ListAllMyBuckets", "*")))
    assert "GET / with the access key priv: only kofn lists the bucket secret" in minio.import_into(
        c, "--verify", ends=1)
    assert "access: not compared" in minio.import_into(c, "--verify", "--objects-only")
    minio.import_into(c, "--force")


def check_withdrawals(minio, c, port):
    minio.ask("DELETE", "/site?policy")
    minio.mc("admin", "policy", "detach", "m", "plain", "--user", "plain")
    minio.import_into(c)
    eventually("the policy is detached", lambda: status(port, "plain", "GET", "/box/a") == 403)
    assert status(port, None, "GET", "/site/a") == status(port, "plain", "PUT", "/mine") == 403

    too_long = "n" * 200
    minio.ask("PUT", f"{ADMIN}add-canned-policy?name={too_long}", policy(on(deny, "s3:*", "box/*")).encode())
    minio.attach("reader", f"readonly,{too_long}")
    assert "user reader: it is disabled in kofn" in minio.import_into(c, ends=1)
    eventually("the user is disabled", lambda: status(port, "reader", "GET", "/box/a") == 403)
    minio.attach("reader", "readonly")
    minio.ask("DELETE", f"{ADMIN}remove-canned-policy?name={too_long}")
    minio.import_into(c)
    eventually("the user is enabled", lambda: status(port, "reader", "GET", "/box/a") == 200)


def check_overrides(minio, c, port):
    default = policy(on(allow, "s3:PutObject", "*"))
    kofn(c, "policy", "rm", "writeonly", "--force")
    minio.add_user("late", "writeonly")
    minio.attach("plain", "writeonly")
    said = minio.import_into(c, ends=1)
    assert all(f"user {name}: it needs the policy writeonly" in said for name in ("late", "plain")), said
    minio.import_into(c, "--force")

    minio.ask("PUT", f"{ADMIN}add-canned-policy?name=writeonly", default)
    assert "policy writeonly" in minio.import_into(c, "--verify", ends=1)
    kofn(c, "user", "add", "local", "--dialect", "minio")
    kofn(c, "policy", "attach", "writeonly", "--user", "local")
    for options in ((), ("--delete",)):
        assert "the user local, whom the source lacks" in minio.import_into(c, *options, ends=1)
        assert status(port, "late", "PUT", "/box/late") == 403
    kofn(c, "user", "rm", "local")
    assert "deleted policy writeonly" in minio.import_into(c)
    eventually("the default applies", lambda: status(port, "late", "PUT", "/box/late") == 200)

    kofn(c, "policy", "create", "readonly", "-", "--dialect", "minio", text=policy(BOX))
    minio.add_user("later", "readonly")
    said = minio.import_into(c, ends=1)
    assert "kofn overrides this built-in policy" in said and "user later: it needs the policy readonly" in said
    assert "deleted policy readonly" in minio.import_into(c, "--force")


def check_copied_upload(minio, c):
    """MinIO's CopyObject keeps the checksum of the parts."""
    minio.ask("PUT", "/sums")
    begun = minio.ask("POST", "/sums/upload?uploads", headers={"x-amz-checksum-algorithm": "CRC32"})
    target = "/sums/upload?uploadId=" + re.search("<UploadId>(.*?)<", begun.decode())[1]
    minio.ask("PUT", f"{target}&partNumber=1", b"x", checksums.sent("CRC32", b"x"))
    minio.ask("POST", target, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
              f"<ETag>{checksums.digest('MD5', b'x').hex()}</ETag><ChecksumCRC32>{checksums.text('CRC32', b'x')}"
              "</ChecksumCRC32></Part></CompleteMultipartUpload>")
    minio.ask("PUT", "/sums/final", headers={"x-amz-copy-source": "sums/upload"})
    for words in ((), ("--verify=bytes",)):
        said = minio.import_into(c, "--bucket", "sums", *words)
        assert "note: object sums/final" in said and "sums/upload" not in said and "Nothing" not in said
    assert c.get("sums", "final").body == b"x"


def test_rights(work):
    with real_minio.started(work) as minio, running("1 host") as c:
        port = c.hosts[0].s3_port
        for bucket, statements in BUCKETS.items():
            for path in ("", "/a", "/priv/a"):
                minio.ask("PUT", f"/{bucket}{path}", path.encode())
            if statements:
                minio.ask("PUT", f"/{bucket}?policy", public(*statements))
        for name, statements in USERS.items():
            minio.add_user(name, statements)

        minio.import_into(c, "--bucket", "drop", pair=("worker", SECRET), ends=1)  # The admin API is closed to it.
        assert c.request("HEAD", "/drop").headers["x-kofn-dialect"] == "minio"
        said = minio.import_into(c)
        assert "warning: bucket site: Statement" in said and "policy writeonly: this overrides" in said
        check_verify(minio, c)
        assert [(one, status(port, *one)) for one in REQUESTS] == [(one, status(PORT, *one)) for one in REQUESTS]
        check_withdrawals(minio, c, port)
        check_overrides(minio, c, port)
        check_copied_upload(minio, c)
        minio.ask("PUT", "/logs-s3alias")
        assert "the suffix -s3alias are reserved" in minio.import_into(c, ends=1)


def paste(c, snippet):
    """Does what the snippet's comments say."""
    host, snippet = c.hosts[0], snippet.replace("/etc/kofn", str(c.dir))
    for command in re.findall(r"# (\(umask.*)", snippet):
        subprocess.run(command, shell=True, check=True)
    (c.dir / "hook.secret").touch(0o600)
    (c.dir / "hook.secret").write_text("the-token")
    head, server, rest = re.fullmatch(r"(server:\n)((?: [^\n]*\n)+)(.*)", snippet, re.DOTALL).groups()
    c.stop()
    c.write_config(host)
    host.config.write_text(host.config.read_text().replace(head, head + server) + rest)
    c.start()


def test_missing_configuration(work):
    url = f"{real_minio.Minio.url}/events?a=b"
    env = {"MINIO_KMS_SECRET_KEY": f"disk-key:{'A' * 43}=", "MINIO_KMS_AUTO_ENCRYPTION": "on",
           "MINIO_NOTIFY_WEBHOOK_ENABLE_hook": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook": url,
           "MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_hook": "the-token"}
    with real_minio.started(work, **env) as minio, running("1 host") as c:
        minio.mc("admin", "config", "set", "m", "api", "cors_allow_origin=https://a.test,https://*.b.test")
        minio.add_user("worker", "readwrite")
        for path in ("/box", "/box/a", "/vault"):
            minio.ask("PUT", path)
        minio.mc("encrypt", "set", "sse-s3", "m/vault")
        minio.ask("PUT", "/box?notification", "<NotificationConfiguration>"
                  f"{rule('arn:minio:sqs::hook:webhook', ['ObjectRemoved:*'])}</NotificationConfiguration>")

        said = minio.import_into(c, "--plan", ends=2)
        snippet = json.loads(minio.import_into(c, "--plan", "--json", ends=2).stdout)["configuration"]
        for words in ("create bucket vault", "create user worker", "It fits", "would be refused", snippet, url):
            assert words in said
        assert "the-token" not in said
        assert "the source restricts CORS" in minio.import_into(c, "--plan", pair=("worker", SECRET), ends=2)

        c.stop()
        add_webhooks(c.hosts[0], f'name: hook, url: "{url}"')
        assert "the webhook hook lacks `format: minio`" in minio.import_into(c.start(), "--plan", ends=2)

        paste(c, snippet)
        assert "Nothing is left behind" in " ".join(minio.import_into(c).split())
        assert "Nothing differs" in minio.import_into(c, "--verify")
        sse = "x-amz-server-side-encryption"
        named = {sse: "aws:kms", f"{sse}-aws-kms-key-id": "arn:aws:kms:disk-key"}
        assert request(c.hosts[0].s3_port, ROOT, "PUT", "/box/named", b"", named)[0] == 200
        assert expect(c.put("box", "plain", b""), 200).headers[sse] == "AES256"
        assert ["access-control-allow-origin" in c.get("box", "a", headers={"origin": origin}).headers
                for origin in ("https://www.b.test", "https://c.test")] == [True, False]

        minio.attach("worker", "consoleAdmin")
        minio.mc("admin", "config", "set", "m", "api", "root_access=off")
        assert "MinIO has root access disabled" in minio.import_into(c, "--plan", pair=("worker", SECRET))


def test_a_cluster_in_use(work):
    """It has the key pair of MinIO's root, and buckets of its own."""
    with real_minio.started(work) as minio, Cluster(work / "kofn", hosts=1, drives_per_host=3) as c:
        (c.dir / "secret_key").write_text(ROOT[1])
        c.access_key, c.secret_key = ROOT
        c.write_config(c.hosts[0])
        kofn(c.start(), "catalog", "apply", "-", text=json.dumps({
            "users": {"native": {}}, "buckets": {"hers": {"owner": "native"}, "prepared": {}}}))
        for bucket in "hers", "prepared":
            minio.ask("PUT", f"/{bucket}")
        minio.ask("PUT", "/hers?policy", public(on(allow, "s3:GetObject", "hers/*")))

        def are_minio():
            return [c.request("HEAD", path).headers.get("x-kofn-dialect") == "minio" for path in ("/hers", "/prepared")]
        for _ in range(2):
            assert "bucket hers: dialect is left unchanged, because the owner native" in minio.import_into(c, ends=1)
            assert are_minio() == [False, True] and c.request("GET", "/hers?policy").status == 404
        assert "note: server: kofn's configuration has the key pair" in minio.import_into(c, "--force")
        assert are_minio() == [True, True]
        paste(c, json.loads(minio.import_into(c, "--plan", "--json").stdout)["configuration"])
        assert "Nothing differs" in minio.import_into(c, "--verify")


def test_settings_that_are_not_imported(work):
    with odd_store() as service:
        service.reply = lambda *_: (200, {}, b'{"result": true}')
        with real_minio.started(work, MINIO_POLICY_PLUGIN_URL=service.url) as minio, running("1 host") as c:
            minio.mc("admin", "config", "set", "m", "audit_webhook:idle", f"endpoint={service.url}", "enable=off")
            said = minio.import_into(c, "--plan", ends=1)
            assert "left: server: MinIO has a policy plugin" in said and "note: server" not in said
            minio.mc("admin", "config", "set", "m", "api", "stale_uploads_expiry=168h")
            minio.mc("admin", "config", "set", "m", "audit_webhook:used", f"endpoint={service.url}")
            said = minio.import_into(c, "--plan", ends=1)
            assert "stale_uploads_expiry=168h" in said and "MinIO has an audit target" in said
