"""test_defaults.py: what new objects and buckets get by default: encryption, no ACLs and no sniffing."""
import datetime
import hashlib
import json
import time

import pytest

import sites
from cluster import Cluster
from forms import multipart, post
from odd_pair import Pair
from odd_store import SSE, Version, error, odd_store
from program import kofn
from reloading import keys, reload
from scratch import scratch
from sse import MARK, S3, of
from uploads import Upload
from wire import eventually, expect, running, xml_of

DEFAULT = "x-kofn-encrypted-by-default"
PUBLIC = {"x-amz-acl": "public-read"}
OWNERSHIP = "<OwnershipControls><Rule><ObjectOwnership>{}</ObjectOwnership></Rule></OwnershipControls>"
BODY = of(40_000)


@pytest.fixture(scope="module")
def odd():
    with odd_store() as odd:
        yield odd


@pytest.fixture(scope="module")
def c(odd):
    with scratch() as directory, Cluster(directory, hosts=1, drives_per_host=3, cipher_keys=["one"]) as c:
        sites.add_remotes(c, {"name": "odd", "url": odd.url, "access_key": "odd", "secret_key": "12345678"})
        yield c.start()


def encryption(c, bucket, key, **options):
    a = expect(c.get(bucket, key, **options), 200)
    assert a.body == BODY
    return a.headers[SSE], a.headers[DEFAULT]


def ownership(c, bucket):
    a = c.request("GET", f"/{bucket}?ownershipControls")
    return None if a.code() == "OwnershipControlsNotFoundError" else xml_of(a).findtext("Rule/ObjectOwnership")


def test_key_encrypts_every_write(c):
    c.make_bucket("all")
    assert expect(c.put("all", "put", BODY), 200).headers["ETag"] == f'"{hashlib.md5(BODY).hexdigest()}"'
    expect(post(c, multipart([("key", "form")], BODY), bucket="all", auth=True), 204)
    up = Upload(c, "all", "parts")
    up.put(1, BODY)
    expect(up.complete(), 200)
    expect(c.put("all", "copy", b"", headers={"x-amz-copy-source": "all/put"}), 200)
    for key in ("put", "form", "parts", "copy"):
        assert encryption(c, "all", key) == ("AES256", "true")
    expect(c.put("all", "asked", b"", headers={"x-amz-copy-source": "all/put"} | S3), 200)
    expect(c.put("all", "copy", b"", headers={"x-amz-copy-source": "all/asked"}), 200)
    assert encryption(c, "all", "asked") == encryption(c, "all", "copy") == ("AES256", None)
    with c.paused():
        assert not [f for d in c.hosts[0].drives for f in d.rglob("*") if f.is_file() and MARK in f.read_bytes()]


def test_key_comes_host_by_host():
    with running("3 hosts") as c:
        kofn(c, "bucket", "create", "box", "--versioning")
        reload(c.hosts[:2], encryption=keys(c, "one"))
        expect(c.put("box", "early", BODY), 200)
        up = Upload(c, "box", "parts")
        up.put(1, BODY)
        expect(up.complete(), 200)
        assert encryption(c, "box", "early", host=2) == (None, None)
        reload(c.hosts[2:], encryption=keys(c, "one"))
        for host in range(3):
            expect(c.put("box", "late", BODY, host=host), 200)
            assert encryption(c, "box", "late", host=2) == ("AES256", "true")
        at = datetime.datetime.now(datetime.UTC).isoformat()
        time.sleep(0.01)
        for key in ("early", "parts"):
            expect(c.request("DELETE", f"/box/{key}"), 204)
        for _ in range(2):  # The second restore finds nothing to do.
            kofn(c, "bucket", "restore", "box", "--at", at)
            assert encryption(c, "box", "early") == encryption(c, "box", "parts") == ("AES256", "true")
            assert len(xml_of(c.request("GET", "/box?versions&prefix=early")).findall("Version")) == 2


@pytest.mark.parametrize("encrypts", [True, False])
def test_backup_needs_no_encryption(c, odd, encrypts):
    p = Pair(c, odd)
    p.far.encrypts = encrypts
    p.put("default", BODY)
    p.run("add", "wait", "verify")
    assert [(v.body, SSE in v.headers) for v in p.far.versions] == [(BODY, encrypts)]
    p.put("asked", BODY, S3)
    p.run("wait", ends=int(not encrypts))
    assert len(p.far.of("asked")) == encrypts
    kofn(c, "replicate", "rm", p.name, "odd")


def test_busy_store_is_not_one_without_encryption(c, odd):
    p, refused = Pair(c, odd), []

    def habit(r):
        if r.method == "POST" and "uploads" in r.query and len(refused) < 10:
            refused.append(r)
            return error(503, "SlowDown")
    p.habit = habit
    p.put("default", BODY)
    p.run("add")
    eventually("the object is copied", lambda: p.far.versions, 180)
    assert len(refused) == 10 and SSE in p.far.versions[0].headers
    kofn(c, "replicate", "rm", p.name, "odd")


def test_import_gets_the_defaults(c, odd):
    p = Pair(c, odd)
    kofn(c, "bucket", "rm", p.name)
    p.far.versions.append(Version("k", [BODY]))
    p.imports()
    assert encryption(c, p.name, "k") == ("AES256", "true") and ownership(c, p.name) == "BucketOwnerEnforced"


def test_no_import_drops_the_encryption(c, work):
    c.make_bucket("secret")
    expect(c.put("secret", "k", BODY), 200)
    env = {"KOFN_IMPORT_ACCESS_KEY": c.access_key, "KOFN_IMPORT_SECRET_KEY": c.secret_key, "HOME": work}
    with running("1 host") as keyless:
        said = kofn(keyless, "import", "--from", c.hosts[0].s3, "--bucket", "secret", env=env, ends=2)
        assert "1 encrypted version" in said


def test_import_keeps_acls(c, work):
    with running("1 host") as old:
        for name in ("legacy", "modern"):
            old.make_bucket(name)
        expect(old.request("DELETE", "/legacy?ownershipControls"), 204)
        expect(old.put("legacy", "k", BODY, headers=PUBLIC), 200)
        env = {"KOFN_IMPORT_ACCESS_KEY": old.access_key, "KOFN_IMPORT_SECRET_KEY": old.secret_key, "HOME": work}
        for _ in range(2):
            kofn(c, "import", "--from", old.hosts[0].s3, env=env)
            assert (ownership(c, "legacy"), ownership(c, "modern")) == (None, "BucketOwnerEnforced")
            expect(c.get("legacy", "k", auth=False), 200)
        old.make_bucket("chosen", acls=True)
        expect(old.put("chosen", "private", BODY), 200)
        c.make_bucket("chosen")
        kofn(c, "import", "--from", old.hosts[0].s3, env=env)
        expect(old.put("chosen", "k", BODY, headers=PUBLIC), 200)
        assert "--force enables them" in kofn(c, "import", "--from", old.hosts[0].s3, env=env, ends=1)
        assert ownership(c, "chosen") == "BucketOwnerEnforced"
        kofn(c, "import", "--from", old.hosts[0].s3, "--force", env=env)
        expect(c.get("chosen", "k", auth=False), 200)


def test_new_bucket_has_no_acls(c):
    c.make_bucket("by-s3")
    kofn(c, "bucket", "create", "by-command", "--lock")
    kofn(c, "bucket", "create", "was-minio", "--dialect", "minio")
    expect(c.put("was-minio", "k", b"", headers=PUBLIC), 200)
    expect(c.request("PUT", "/was-minio?acl", headers={"x-amz-acl": "private"}), 200)
    kofn(c, "bucket", "set", "was-minio", "--dialect", "aws")
    for _ in range(2):
        kofn(c, "catalog", "apply", "-", text="buckets: {by-file: {}, with-tags: {tags: {a: b}}, by-s3: {}}")
    for name in ("by-s3", "by-command", "was-minio", "by-file", "with-tags"):
        assert ownership(c, name) == "BucketOwnerEnforced", name
        expect(c.put(name, "k", b"", headers=PUBLIC), 400, "AccessControlListNotSupported")
    expect(c.request("PUT", "/refused", headers=PUBLIC), 400, "InvalidBucketAclWithObjectOwnership")
    expect(c.request("HEAD", "/refused"), 404)
    for acl in ("private", "bucket-owner-full-control"):
        expect(c.put("by-s3", "k", b"", headers={"x-amz-acl": acl}), 200)
        expect(c.request("PUT", "/by-s3/k?acl", headers={"x-amz-acl": acl}), 200)
    own = c.request("GET", "/by-s3/k?acl").body
    expect(c.request("PUT", "/by-s3/k?acl", own), 200)
    all_users = (b"<Grant><Grantee><URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee>"
                 b"<Permission>READ</Permission></Grant></AccessControlList>")
    expect(c.request("PUT", "/by-s3/k?acl", own.replace(b"</AccessControlList>", all_users)), 400)
    expect(c.get("by-s3", "k", auth=False), 403)


def test_owner_opts_in(c):
    expect(c.request("PUT", "/at-once", headers={"x-amz-object-ownership": "ObjectWriter"}), 200)
    c.make_bucket("later")
    expect(c.request("PUT", "/later?ownershipControls", OWNERSHIP.format("BucketOwnerPreferred")), 200)
    c.make_bucket("declared")
    buckets = {"declared": {"ownership": "none"}, "listed": {"acl": "public-read"}}
    kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": buckets}))
    kofn(c, "catalog", "apply", "-", text="buckets: {declared: {}}")  # Such is every bucket of 0.5.0.
    c.make_bucket("declared")
    for name in ("at-once", "later", *buckets):
        expect(c.put(name, "k", b"", headers=PUBLIC), 200)
        expect(c.get(name, "k", auth=False), 200)


def test_answers_about_objects(c):
    c.make_bucket("pages")
    expect(c.put("pages", "k", b"<html>", headers={"Content-Type": "application/unknown"}), 200)
    for method, query, headers in (("GET", "", {}), ("HEAD", "", {}), ("GET", "", {"Range": "bytes=0-1"}),
                                   ("GET", "?partNumber=1", {}), ("GET", "?response-content-type=a", {})):
        assert c.request(method, f"/pages/k{query}", headers=headers).headers["X-Content-Type-Options"] == "nosniff"
    assert xml_of(expect(c.request("GET", "/pages/k?annotation"), 200)).findtext("AnnotationCount") == "0"
    expect(c.request("GET", "/pages/k?annotation", auth=False), 403)
    expect(c.request("GET", "/pages/none?annotation"), 404, "NoSuchKey")
    expect(c.request("GET", "/pages/k?annotation&annotationName=a"), 501)
    for unit in ("days", "years"):
        expect(c.put("pages", "k", b"", headers={f"x-amz-object-lock-event-hold-duration-{unit}": "1"}), 501)
