"""test_real_stores.py: real S3 stores as the source of an import, the target of replication, and a site's backup.

Keys and objects are generated, and boto3 alone judges the result. A store whose programs are not in PATH is skipped.
"""
import concurrent.futures
import contextlib
import json
import random
import re

import pytest

import real_stores
import sites
from cluster import LONG, Cluster
from program import kofn
from real_stores import PAIR, Ceph, Garage, Minio, MinioKms, Rclone, Seaweed

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250)]

MIB = 1 << 20
PIECES = [*"abcXYZ019 +%&=?#:;,~!*'()<>\"_-", "%2F", "%3A", "ü", "日本", "😀"]
# Some store takes the first of each pair for the second, or hides it.
TWINS = [("a//b", "a/b"), ("c/./d", "c/d"), ("e/x/../f", "e/f"), ("/g", "g"), ("i\\j", "i/j"), ("./l", "l"),
         ("m/", "m/n"), ("K", "k"), ("e\u0301", "\xe9"), ("v.versions/w", "v"), ("y__XLDIR__", "y"), ("z\x01", "z")]
PATHS = r"//|^/|(^|/)\.\.?/"
REFUSED = {Ceph: "^$", Garage: "^/", Minio: PATHS + "|XLDIR", MinioKms: PATHS + "|XLDIR",
           Seaweed: PATHS + r"|\\|\.versions|\x01", Rclone: PATHS + "|/$|\u0301"}
WITHOUT_TAGS = Garage, Rclone


def random_keys(count):
    """No key is the folder of another."""
    def segment():
        return "".join(random.choices(PIECES, k=random.randint(1, 4)))
    return ["".join(f"{segment()}d/" for _ in range(random.randrange(3))) + f"{segment()}{n}.f" for n in range(count)]


def put(s3, bucket, key, size):
    s3.put_object(Bucket=bucket, Key=key, Body=random.randbytes(size), ContentType="text/x-test",
                  Metadata={"n": str(random.random())}, **random.choice([{}, {"Tagging": f"t={random.randrange(99)}"}]))


def fill(s3, bucket, keys):
    for key in keys:
        put(s3, bucket, key, random.choice([0, 8, 8, 8, 5000, 300_000]))
    put(s3, bucket, "large", 9 * MIB)
    s3.put_object(Bucket=bucket, Key="bare", Body=b"without a type")
    place = {"Bucket": bucket, "Key": "parts"}
    place["UploadId"] = s3.create_multipart_upload(**place, ContentType="text/x-test")["UploadId"]
    parts = [{"PartNumber": n, "ETag": s3.upload_part(**place, PartNumber=n, Body=random.randbytes(size))["ETag"]}
             for n, size in ((1, 5 * MIB), (2, 5 * MIB + 100), (3, 7))]
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})


def change(s3, bucket, keys, deletes):
    """Overwrites objects with others of the same size, and deletes some."""
    for key in [*random.sample(keys, 12), "large"]:
        put(s3, bucket, key, s3.head_object(Bucket=bucket, Key=key)["ContentLength"])
    for key in random.sample(keys, 5 * deletes):
        s3.delete_object(Bucket=bucket, Key=key)


def undo(s3, bucket, keys, last_too):
    """Permanently deletes the current version of some keys, which undeletes, rolls back or empties them."""
    page = s3.list_object_versions(Bucket=bucket)
    versions = page["Versions"] + page["DeleteMarkers"]
    chosen = {v["Key"] for v in versions if last_too or not v["IsLatest"]} & set(keys[4:])
    for v in versions:
        if v["IsLatest"] and v["Key"] in chosen:
            s3.delete_object(Bucket=bucket, Key=v["Key"], VersionId=v["VersionId"])


def keys_of(s3, bucket):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    return {o["Key"] for page in pages for o in page.get("Contents", [])}


def current(store, s3, bucket, without=()):
    """Returns what a client reads under each key. Not every store lists the marker of a folder."""
    found = {}
    for key in keys_of(s3, bucket) - {*without, "m/"}:
        got = s3.get_object(Bucket=bucket, Key=key)
        tags = None if isinstance(store, WITHOUT_TAGS) else s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"]
        metadata = {name.lower(): value for name, value in got["Metadata"].items()}
        found[key] = hash(got["Body"].read()), metadata.get("n"), key == "bare" or got["ContentType"], tags
    return found


def histories(s3, bucket, without=()):
    """Returns the bytes of each key's versions, in their order."""
    found = {}
    for v in s3.list_object_versions(Bucket=bucket)["Versions"]:
        if v["Key"] not in {*without, "m/"}:
            body = s3.get_object(Bucket=bucket, Key=v["Key"], VersionId=v["VersionId"])["Body"].read()
            found.setdefault(v["Key"], []).append(hash(body))
    return found


def make_bucket(s3, bucket, versioned):
    s3.create_bucket(Bucket=bucket)
    if versioned:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


@contextlib.contextmanager
def cluster(work, store, **remote):
    with Cluster(work, hosts=1, drives_per_host=3, cipher_keys=["one"]) as c:
        sites.add_remotes(c, {"name": "far", "url": store.url, "access_key": PAIR[0], "secret_key": PAIR[1]} | remote)
        c.hosts[0].start()
        c.wait_ready()
        yield c


def env_of(c):
    return {"KOFN_IMPORT_ACCESS_KEY": PAIR[0], "KOFN_IMPORT_SECRET_KEY": PAIR[1], "HOME": c.dir}


def check_as_source(store, c, versioned):
    bucket, keys, ours = f"source-{versioned:d}", random_keys(40), sites.client_of(c)
    command = c, "import", "--from", store.url, "--bucket", bucket
    make_bucket(store.s3, bucket, versioned)
    fill(store.s3, bucket, keys)
    for key, _ in TWINS:
        if not re.search(REFUSED[type(store)], key):
            store.s3.put_object(Bucket=bucket, Key=key, ContentType="text/x-test")
    kofn(*command, env=env_of(c))
    change(store.s3, bucket, keys, deletes=True)
    kofn(*command, "--delete", env=env_of(c))
    assert current(store, ours, bucket) == current(store, store.s3, bucket)
    assert not versioned or histories(ours, bucket) == histories(store.s3, bucket)
    kofn(*command, "--verify=bytes", env=env_of(c))


def check_pages(store, c):
    """A page ends at a key that changes if it is decoded once too often."""
    keys = {f"cache/https%3A%2F%2Fexample.org%2F{n:04} +" for n in range(1100)}
    make_bucket(store.s3, "pages", False)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda key: store.s3.put_object(Bucket="pages", Key=key, Body=b"x"), keys))
    kofn(c, "import", "--from", store.url, "--bucket", "pages", env=env_of(c))
    assert keys_of(sites.client_of(c), "pages") == keys


def settle(c, bucket, refused):
    kofn(c, "replicate", "wait", bucket, "--timeout", "280s", ends=1 if refused else 0)
    target, = sites.targets(c.hosts[0], bucket)
    assert target["state"] == ("incomplete" if refused or target["stripped"] else "current"), target
    assert {k["key"] for k in target["refused_keys"]} == refused, target


def versions_sent(c):
    return re.findall(rb"^kofn_replication_versions_total.*", c.hosts[0].request_admin("GET", "/metrics")[1], re.M)[0]


def check_as_target(store, c, versioned):
    bucket, keys, ours = f"target-{versioned:d}", random_keys(40), sites.client_of(c)
    refused = {key for key, _ in TWINS if re.search(REFUSED[type(store)], key)}
    make_bucket(ours, bucket, versioned)
    if not versioned:
        make_bucket(store.s3, bucket, False)
    fill(ours, bucket, keys + [twin for _, twin in TWINS])
    kofn(c, "replicate", "add", bucket, "far")
    settle(c, bucket, set())
    for key, _ in TWINS:
        ours.put_object(Bucket=bucket, Key=key, Body=b"" if key.endswith("/") else b"odd", ContentType="text/x-test")
    change(ours, bucket, keys, deletes=versioned)
    settle(c, bucket, refused)
    sent = versions_sent(c)
    kofn(c, "replicate", "resync", bucket)
    settle(c, bucket, refused)
    lines = kofn(c, "replicate", "verify", bucket, "--deep", "--json", ends=1 if refused else 0).stdout.splitlines()
    assert {f["key"] for f in map(json.loads, lines) if f["key"]} == refused, lines
    assert versions_sent(c) == sent
    for key in refused:
        ours.delete_object(Bucket=bucket, Key=key)
    kofn(c, "replicate", "wait", bucket, "--timeout", "280s", ends=None)
    assert current(store, store.s3, bucket) == current(store, ours, bucket)
    assert not (versioned and store.versioning) or histories(store.s3, bucket) == histories(ours, bucket, refused)


def needs(kind):
    return pytest.mark.skipif(bool(kind.missing()), reason=f"PATH lacks {', '.join(kind.missing())}")


ONLY_LONG = pytest.mark.skipif(not LONG, reason="Ceph takes minutes, and runs only with KOFN_TEST_LONG=1")
each_store = pytest.mark.parametrize("kind", [
    pytest.param(kind, marks=[needs(kind)] + [ONLY_LONG] * (kind is Ceph)) for kind in REFUSED])


@needs(Seaweed)
@pytest.mark.unshare("--net")
def test_object_and_folder_of_one_name(work):
    """SeaweedFS without versioning lists only one of them. The scan copies `s` and `s/t` at the same time."""
    with real_stores.started(Seaweed, work / "store") as store, cluster(work / "kofn", store) as c:
        ours = sites.client_of(c)
        make_bucket(store.s3, "source", False)
        for key in "a", "a/b":
            put(store.s3, "source", key, 8)
        said = kofn(c, "import", "--from", store.url, "--bucket", "source", env=env_of(c), ends=1)
        assert "in place of the object" in said, said

        for s3 in ours, store.s3:
            make_bucket(s3, "target", False)
        for key in "a", "c/d", "e", "s", "s/t":
            put(ours, "target", key, 8 * (key != "e"))
        kofn(c, "replicate", "add", "target", "far")
        settle(c, "target", {"s/t"})
        for key in "a/b", "c", "c/x", "e/x/y":
            put(ours, "target", key, 8)
        settle(c, "target", refused := {"a/b", "c", "e/x/y", "s/t"})
        assert current(store, store.s3, "target") == current(store, ours, "target", refused)


@each_store
@pytest.mark.unshare("--net")
def test_store(work, kind):
    with real_stores.started(kind, work / "store") as store, cluster(work / "kofn", store) as c:
        for versioned in False, True:
            if store.versioning or not versioned:
                check_as_source(store, c, versioned)
            check_as_target(store, c, versioned)
        check_pages(store, c)


@each_store
@pytest.mark.unshare("--net")
def test_backup_and_restore(work, kind):
    """`late` is created after `add --all`. Not every store can encrypt, hence --force."""
    (key_file := work / "catalog.key").touch(mode=0o600)
    key_file.write_text("the key of the catalog")
    remote, keys = {"catalog_bucket": "catalogs", "catalog_key_file": key_file}, random_keys(20)
    with real_stores.started(kind, work / "store") as store:
        with cluster(work / "lost", store, **remote) as c:
            ours = sites.client_of(c)
            kofn(c, "catalog", "apply", "-", text=json.dumps({
                "users": {"app": {"policies": ["readwrite"]}},
                "keys": {"APPKEY": {"user": "app", "secret_key": "the secret of app"}}}))
            make_bucket(ours, "early", True)
            fill(ours, "early", keys)
            said = kofn(c, "replicate", "add", "--all", "far", "--bucket-prefix", "main-", "--force")
            assert ("a restore brings" in said) != store.versioning, said
            make_bucket(ours, "late", False)
            fill(ours, "late", keys)
            kofn(c, "replicate", "wait", "--timeout", "280s")
            change(ours, "early", keys, deletes=True)
            change(ours, "late", keys, deletes=store.versioning)
            kofn(c, "replicate", "wait", "--timeout", "280s")
            undo(ours, "early", keys, last_too=store.versioning)
            kofn(c, "replicate", "wait", "--timeout", "280s")
            kofn(c, "replicate", "verify", "early")
            before = {bucket: current(store, ours, bucket) for bucket in ("early", "late")}

        with cluster(work / "new", store, **remote) as c:
            said = kofn(c, "site", "restore", "--from", store.url, "--key-file", key_file, env=env_of(c))
            kofn(c, "site", "resume", "far", "--yes", "--force")
            assert ("deleted objects come back" in said) != store.versioning, said
            app = sites.client(c.hosts[0].s3, "APPKEY", "the secret of app")
            assert {bucket: current(store, app, bucket) for bucket in before} == before
            for bucket in before:
                put(app, bucket, "after", 8)
                settle(c, bucket, set())
                kofn(c, "replicate", "verify", bucket)
                assert current(store, store.s3, f"main-{bucket}") == current(store, app, bucket)
            assert int(versions_sent(c).split()[-1]) <= len(before), "restored objects are sent back"
