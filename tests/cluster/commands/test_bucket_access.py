"""test_bucket_access.py: `kofn bucket` shows dialects, anonymous access and space, changes owners, and obeys a Deny."""
import base64
import json
import re
import time
from hashlib import md5

import pytest

from cluster import Cluster
from directory import admin, new_key
from policies import allow, deny, policy
from program import kofn
from scratch import scratch
from uploads import Upload
from user_keys import Key, kofn_json
from visitor import Visitor
from wire import expect

pytestmark = pytest.mark.slow

PUBLIC = {"x-amz-acl": "public-read"}


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, hosts=1, drives_per_host=3, console=True) as c:
        yield c.start()


def declare(c, **buckets):
    kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": buckets}))


def put(c, path, headers=None):
    return expect(c.request("PUT", path, b"x", headers), 200).headers["x-amz-version-id"]


def anonymous(c, *options):
    return {b["name"]: b["anonymous"] for b in kofn_json(c, "bucket", "list", *options)["buckets"]}


def reading(bucket, **more):
    return policy(allow("s3:GetObject", Principal="*", Resource=f"arn:aws:s3:::{bucket}/*", **more))


def test_what_opens_a_bucket(c):
    acls = {"ownership": "none"}
    versioned = acls | {"versioning": "enabled"}
    declare(c, closed={}, listed={"acl": "public-read"}, site={"policy": reading("site")},
            office={"policy": reading("office", Condition={"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}})},
            blocked={"policy": reading("blocked"), "public_access_block": {"restrict_public_buckets": True}},
            ignored={"acl": "public-read", "public_access_block": {"ignore_public_acls": True}},
            enforced=acls, current=acls, older=versioned, amended=versioned, revoked=versioned)
    put(c, "/closed/a")
    ids = {name: put(c, f"/{name}/a", PUBLIC) for name in ("ignored", "enforced", "current", "older", "revoked")}
    ids["amended"] = put(c, "/amended/a")
    for name in ("older", "amended", "revoked"):
        expect(c.delete(name, "a"), 204)
    for name, acl in (("amended", "public-read"), ("revoked", "private")):
        expect(c.request("PUT", f"/{name}/a?acl&versionId={ids[name]}", b"", {"x-amz-acl": acl}), 200)
    declare(c, enforced={"ownership": "BucketOwnerEnforced"})
    assert {name: a["by"] for name, a in anonymous(c).items() if a["state"] != "private"} == {
        "listed": ["bucket ACL"], "site": ["policy"], "office": ["policy"],
        "current": ["object ACL"], "older": ["object ACL"], "amended": ["object ACL"]}
    assert re.search(r"\nolder .* aws +public \(object ACL\)\n", kofn(c, "bucket", "list"))
    assert f"a (version {ids['older']}) has a public ACL" in kofn(c, "bucket", "info", "older")
    for query in ("versions=1001", "versions=x", "from=00", "from=" + "z" * 40, "from=" + "61" * 1041):
        admin(c, "GET", f"buckets/access?bucket=older&{query}", status=400)


def test_a_bounded_scan_never_says_private(work):
    """With 500 buckets, each has a budget of 100 versions."""
    with Cluster(work, hosts=1, drives_per_host=3) as c:
        declare(c.start(), deep={"versioning": "enabled", "ownership": "none"})
        for i in range(499):
            c.make_bucket(f"empty{i}")
        for i in range(101):
            put(c, "/deep/a", None if i else PUBLIC)
        said = kofn(c, "bucket", "list")
        assert re.search(r"\ndeep .* unknown\n", said) and "--scan" in said.stderr
        assert anonymous(c, "--scan")["deep"]["by"] == ["object ACL"]
        route = "buckets/access?bucket=deep&versions=100"
        assert admin(c, "GET", f"{route}&from={admin(c, 'GET', route)['next']}")["by"] == ["object ACL"]


def test_set_dialect(c):
    declare(c, turned={"ownership": "none",
                       "policy": policy(deny("s3:DeleteObject", Principal="*", Resource="arn:aws:s3:::turned/*"))})
    put(c, "/turned/a", PUBLIC)
    said = kofn(c, "bucket", "set", "turned", "--dialect", "minio")
    assert "Deny no longer affects" in said and "anonymous:   private" in said and "warning:" in said
    assert "warning: the policy of turned" in kofn(c, "bucket", "list")
    assert "dialect:     minio" in kofn(c, "bucket", "info", "turned")
    expect(c.request("GET", "/turned/a", auth=False), 403)
    said = kofn(c, "bucket", "set", "turned", "--dialect", "aws")
    assert "take effect again" in said and "public (object ACL)" in said
    expect(c.request("GET", "/turned/a", auth=False), 200)
    declare(c, turned={"dialect": "minio", "policy": reading("turned", Comment="only MinIO takes this")})
    assert "not valid in that dialect" in kofn(c, "bucket", "set", "turned", "--dialect", "aws", ends=2)


def test_create_with_a_dialect(c):
    admin(c, "POST", "users", {"name": "mia", "dialect": "minio"})
    assert "dialect is minio" in kofn(c, "bucket", "create", "hers", "--owner", "mia", "--dialect", "minio")
    kofn(c, "bucket", "create", "given", "--owner", "mia")
    expect(Key(c, "mia").ask("GET", "/hers"), 403)
    expect(Key(c, "mia").ask("GET", "/given"), 200)
    for verb in ("create", "set"):
        assert "aws or minio" in kofn(c, "bucket", verb, "other", "--dialect", "ceph", ends=2)


def test_restore_obeys_a_deny(c):
    def operator(name, denied, dialect="aws"):
        actions = allow(["admin:StartBatchJob", "admin:InspectData"])
        admin(c, "PUT", f"policies?name={name}", json.loads(policy(actions, denied)) | {"dialect": dialect})
        admin(c, "POST", "users", {"name": name, "policies": [name]})
        return Visitor(c, *new_key(c, name))

    declare(c, box={"versioning": "enabled", "ownership": "none",
                    "policy": policy(deny("s3:DeleteObject", Principal="*", Resource="arn:aws:s3:::box/kept"))})
    expect(c.put("box", "changed", b"before"), 200)
    route = f"buckets/restore?bucket=box&at={int(time.time() * 1000) + 100}"
    time.sleep(0.2)
    for key in ("changed", "kept", "new"):
        put(c, f"/box/{key}")
    outsider = operator("outsider", deny("s3:*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}))
    for method, path in (("POST", route), ("POST", route + "&dry_run=true"), ("GET", "buckets/space?bucket=box"),
                         ("POST", route.replace("?", "/key?key=changed&")),
                         ("PUT", "buckets?bucket=box&owner=outsider"),
                         ("GET", "buckets/access?bucket=box&versions=1"), ("PUT", "buckets?bucket=box&dialect=minio")):
        expect(outsider.send(method, f"host/admin/v1/{path}"), 403)
    moved = operator("moved", deny("s3:*", Resource="arn:aws:s3:::box/*"), "minio")
    expect(moved.send("POST", f"host/admin/v1/{route}"), 403)
    expect(operator("idle", deny("admin:*")).send("POST", f"host/admin/v1/{route}"), 403)
    answer = expect(operator("batch", deny("s3:PutObject")).send("POST", f"host/admin/v1/{route}"), 200)
    assert {k["key"]: k["outcome"] for k in json.loads(answer.body)["keys"]} == {
        "changed": "failed", "kept": "failed", "new": "deleted"}
    assert {k["outcome"] for k in admin(c, "POST", route)["keys"]} == {"restored", "deleted"}


def test_space(c):
    """Both lists have two pages, which meet inside one key."""
    kofn(c, "bucket", "create", "used", "--versioning")
    markers = "".join(f"<Object><Key>gone{i}</Key></Object>" for i in range(999))
    body = f"<Delete>{markers}</Delete>".encode()
    expect(c.request("POST", "/used?delete", body, {"Content-MD5": base64.b64encode(md5(body).digest()).decode()}), 200)
    for size in 100, 20, 3:
        expect(c.put("used", "kept", bytes(size)), 200)
    uploads = [Upload(c, "used", "big") for _ in range(101)]
    for upload, part in (0, 1), (0, 2), (100, 1):
        uploads[upload].put(part, bytes(200))
    said = kofn(c, "bucket", "info", "used")
    for line in ("3 B in 1 current object;", "120 B in 2 noncurrent versions; .*NoncurrentVersionExpiration",
                 "0 B in 999 delete markers", "600 B in 101 incomplete uploads; .*AbortIncompleteMultipartUpload"):
        assert re.search(f"  {line}", said), said
    admin(c, "GET", "buckets/space?bucket=used&from=zz", status=400)
    admin(c, "GET", "buckets/space?bucket=used&from=" + "61" * 1041, status=400)
    admin(c, "GET", "buckets/space?bucket=absent", status=404)


def test_largest_folders(c):
    """The folder top/b/ spans two pages, and is the largest only with both, and with its noncurrent version."""
    def folders(*words):
        space = kofn_json(c, "bucket", "info", "tree", *words)["space"]
        return space["bytes"], [(f["name"], f["count"], f["bytes"], f["noncurrent_bytes"]) for f in space["folders"]]

    kofn(c, "bucket", "create", "tree", "--versioning")
    markers = "".join(f"<Object><Key>top/b/gone{i}</Key></Object>" for i in range(1000))
    body = f"<Delete>{markers}</Delete>".encode()
    expect(c.request("POST", "/tree?delete", body, {"Content-MD5": base64.b64encode(md5(body).digest()).decode()}), 200)
    sizes = [("top/b/a", 40), ("top/b/a", 1), ("top/b/z/deep", 50), ("top/c &\u00e4\x1b/k", 60), ("top/loose", 500),
             ("top-2/k", 7), *((f"many/{n}/k", n) for n in range(1, 26))]
    for key, size in sizes:
        expect(c.put("tree", key, bytes(size)), 200)
    for key in "top/big", "elsewhere":
        Upload(c, "tree", key).put(1, bytes(200))

    assert folders("--prefix", "top/") == (851, [("top/b/", 3, 91, 40), ("top/c &\u00e4\x1b/", 1, 60, 0)])
    top = [("top/", 5, 651, 40), ("many/", 25, 325, 0), ("top-2/", 1, 7, 0)]
    assert folders() == folders("--prefix", "") == (1383, top)
    assert folders("--prefix", "top") == (858, [top[0], top[2]])
    assert folders("--prefix", "many/")[1] == [(f"many/{n}/", 1, n, 0) for n in range(25, 5, -1)]
    assert folders("--prefix", "top/loose") == (500, []) and folders("--prefix", "&" * 1024) == (0, [])
    said = kofn(c, "bucket", "info", "tree", "--prefix", "top/")
    assert re.search(r"size: +851 B\n(.*\n)+ +91 B  top/b/  .3 versions; 40 B noncurrent.\n.*\\x1b/", said), said
    assert "without the first slash" in kofn(c, "bucket", "info", "tree", "--prefix", "/top")
    assert "after --prefix" in kofn(c, "bucket", "info", "tree/top", ends=2)
    assert "longer than" in kofn(c, "bucket", "info", "tree", "--prefix", "x" * 1025, ends=2)
    admin(c, "GET", "buckets/space?bucket=tree&prefix=" + "x" * 1025, status=400)


def test_new_owner(c):
    kofn(c, "catalog", "apply", "-", text="""
        users: {giver: {quota: {objects: 1}}, taker: }
        buckets: {passed: {owner: giver, quota: {objects: 2}}, stays: {owner: giver}}""")
    giver, taker = Key(c, "giver"), Key(c, "taker")
    expect(giver.ask("PUT", "/passed/a", b"x"), 200)
    kofn(c, "user", "add", "backup", "--canonical-id", b"kofn-backup".hex().ljust(64, "0"))
    for owner, words in ("absent", "no user"), ("", "is empty"), ("backup", "another site"):
        assert words in kofn(c, "bucket", "set", "passed", "--owner", owner, ends=2)
    kofn(c, "bucket", "set", "passed", "--owner", "taker")
    expect(giver.ask("GET", "/passed/a"), 403)
    expect(giver.ask("PUT", "/stays/a", b"x"), 200)
    expect(taker.ask("GET", "/passed/a"), 200)
    expect(taker.ask("PUT", "/passed/b", b"x"), 200)
    assert b"quota" in taker.ask("PUT", "/passed/c", b"x").body
    assert re.search(f"owns: +passed\naccess keys: +{taker.key} .* inherited", kofn(c, "user", "info", "taker"))
    assert re.findall(r"bucket (\S+) has lost its owner", kofn(c, "user", "rm", "taker").stderr) == ["passed"]
    kofn(c, "bucket", "set", "passed", "--owner", "root")
    info = kofn_json(c, "bucket", "info", "passed")
    assert (info["owner_name"], info["quota_objects"]) == ("root", 2)


def test_automatic_encryption(work):
    with Cluster(work / "c", hosts=1, drives_per_host=3, console=True, cipher_keys=["first"]) as c:
        c.start()
        c.make_bucket("box")
        assert "encryption:  all new objects" in kofn(c, "bucket", "info", "box")
        assert json.loads(Visitor(c, c.access_key, c.secret_key).send("GET", "buckets").body)["box"]["encrypted"]
