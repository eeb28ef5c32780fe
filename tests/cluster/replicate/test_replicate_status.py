"""test_replicate_status.py: what a target refuses, loses or hides is told truly, and arrives once that is mended."""
import json
import time

import pytest

import real_minio
import sites
from cluster import Cluster
from program import kofn
from replaced import catalogs_remove
from wire import CLUSTERS, eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]

B = "photos"
TAGS = "<Tagging><TagSet><Tag><Key>copy</Key><Value>yes</Value></Tag></TagSet></Tagging>"
HOLD = "<LegalHold><Status>ON</Status></LegalHold>"
SEALED = {"x-amz-server-side-encryption": "AES256"}


def wait(c, ends=0):
    return kofn(c, "replicate", "wait", "--timeout", "100s", ends=ends)


def test_a_bucket_that_refuses_only_one_question(work):
    with sites.linked(work, [B]) as (c, far, link):
        expect(c.put(B, "k", "x"), 200)
        link.denied = b"?object-lock"
        kofn(c, "replicate", "add", B, "far")
        said = wait(c, ends=1)
        assert "the remote refuses a bucket" in said and "(to GET BUCKET?object-lock)" in said
        link.denied = None
        wait(c)
        assert far.list_keys(B) == ["k"]


def test_more_refused_tags_than_names(work):
    keys = [f"k{n:02}" for n in range(30)]
    with sites.linked(work, [B]) as (c, far, link):
        for key in keys:
            expect(c.put(B, key, "x"), 200)
        kofn(c, "replicate", "add", B, "far")
        wait(c)
        link.denied = b"<Tagging"
        for key in keys:
            expect(c.request("PUT", f"/{B}/{key}?tagging", TAGS), 200)
        eventually("all are refused", lambda: sites.targets(c.hosts[0], B)[0]["refused"] == len(keys))
        link.denied = None
        eventually("all have tags", lambda: all(far.head(B, key).headers.get("x-amz-tagging-count") for key in keys))


def test_a_later_lock_is_pending(work):
    with sites.linked(work, []) as (c, far, link):
        def status():
            return c.head(B, "k").headers["x-amz-replication-status"]
        kofn(c, "bucket", "create", B, "--lock")
        expect(c.put(B, "k", "x"), 200)
        assert "no object lock" not in kofn(c, "replicate", "add", B, "far")
        eventually("the copy", lambda: status() == "COMPLETED")
        with link.cut():
            expect(c.request("PUT", f"/{B}/k?legal-hold", HOLD), 200)
            assert status() == "PENDING"
        eventually("the hold", lambda: status() == "COMPLETED")
        assert far.head(B, "k").headers["x-amz-object-lock-legal-hold"] == "ON"


def test_add_says_that_locks_would_be_lost(work):
    with sites.linked(work, ["plain"]) as (c, far, _):
        for site in (c, far):
            kofn(site, "bucket", "create", B, "--lock")
        assert "no object lock" not in kofn(c, "replicate", "add", B, "far")
        assert "far/plain has no object lock" in kofn(c, "replicate", "add", B, "far/plain")


def test_a_lost_catalog_is_copied_again(work):
    with sites.linked(work, [B], catalog_bucket="catalogs", catalog_key="the key of the catalog") as (c, far, _):
        kofn(c, "replicate", "add", B, "far")
        wait(c)
        before = far.list_keys("catalogs")
        wait(c)
        assert far.list_keys("catalogs") == before
        catalogs_remove(far)
        wait(c)
        assert f"catalogs/{far.list_keys('catalogs')[-1]}" in kofn(c, "replicate", "status")


def minio_as_remote(c, minio, pair=real_minio.ROOT, **fields):
    sites.add_remotes(c, {"name": "far", "url": minio.url, "access_key": pair[0], "secret_key": pair[1]} | fields)
    c.start()


@real_minio.needed
@pytest.mark.unshare("--net")
def test_a_key_that_minio_hides(work):
    with real_minio.started(work) as minio, Cluster(work / "near", **CLUSTERS["1 host"]) as c:
        minio_as_remote(c, minio)
        kofn(c, "bucket", "create", B, "--versioning")
        for key in ("a", "a/hidden", "b/shown"):
            expect(c.put(B, key, "x"), 200)
        kofn(c, "replicate", "add", B, "far")
        wait(c, ends=None)
        assert "MinIO lists no key a/b" in kofn(c, "replicate", "verify", ends=1)
        kofn(c, "replicate", "resync", B)
        said = wait(c, ends=1)
        assert "1 not copied" in said and "  a/hidden: " in said
        minio.mc("rm", "--versions", "--force", f"m/{B}/a")
        expect(c.request("DELETE", f"/{B}/a?versionId={c.head(B, 'a').headers['x-amz-version-id']}"), 204)
        kofn(c, "replicate", "resync", B)
        eventually("no key is named", lambda: wait(c, ends=None).returncode == 0)
        assert minio.ask("GET", f"/{B}?versions").count(b"<Key>a/hidden<") == 1


@real_minio.needed
@pytest.mark.unshare("--net")
def test_a_backup_names_hidden_keys_without_a_scan(work):
    with real_minio.started(work) as minio, Cluster(work / "near", **CLUSTERS["1 host"]) as c:
        minio_as_remote(c, minio, catalog_bucket="catalogs", catalog_key="the key of the catalog")
        kofn(c, "bucket", "create", B, "--versioning")
        kofn(c, "replicate", "add", "--all", "far", "--force")
        for key in ("file", "folder/a", "folder/deep/a", "empty/", "shown/a"):
            expect(c.put(B, key, ""), 200)
        for key in ("file", "empty/"):
            expect(c.delete(B, key), 204)
        wait(c)
        for key in ("file/a", "file/deep/a", "folder"):
            expect(c.put(B, key, "x"), 200)
        assert "4 not copied" in wait(c, ends=1)
        found = map(json.loads, kofn(c, "replicate", "verify", B, "--json", ends=1).stdout.splitlines())
        assert {f["key"] for f in found if f["kind"] != "note"} == {
            "file/a", "file/deep/a", "folder/a", "folder/deep/a"}


@real_minio.needed
@pytest.mark.unshare("--net")
def test_a_hidden_key_without_versions_gets_new_bytes(work):
    with real_minio.started(work) as minio, Cluster(work / "near", **CLUSTERS["1 host"]) as c:
        minio_as_remote(c, minio)
        c.make_bucket(B)
        for key in ("a", "a/hidden"):
            expect(c.put(B, key, "old"), 200)
        kofn(c, "replicate", "add", B, "far")
        wait(c, ends=None)
        kofn(c, "replicate", "resync", B)
        wait(c, ends=1)
        expect(c.put(B, "a/hidden", "new"), 200)
        assert "  a/hidden: " in wait(c, ends=1)
        assert minio.ask("GET", f"/{B}/a/hidden") == b"new"


@real_minio.needed
@pytest.mark.unshare("--net")
def test_a_clear_object_is_no_copy_of_an_encrypted_one(work):
    with real_minio.started(work, MINIO_KMS_SECRET_KEY=f"k:{'A' * 43}=") as minio, \
            Cluster(work / "near", **CLUSTERS["1 host"], cipher_keys=["k"]) as c:
        minio_as_remote(c, minio)
        c.make_bucket(B)
        expect(c.put(B, "k", "secret", headers=SEALED | {"Content-Type": "text/plain"}), 200)
        minio.ask("PUT", f"/{B}")
        time.sleep(4)  # An object that is hardly younger than its original would be sent in any case.
        minio.ask("PUT", f"/{B}/k", b"secret", {"content-type": "text/plain"})
        kofn(c, "replicate", "add", B, "far")
        wait(c)
        assert " 0 differences" in kofn(c, "replicate", "verify")


@real_minio.needed
@pytest.mark.unshare("--net")
def test_a_header_that_the_target_drops_is_named(work):
    with real_minio.started(work) as minio, Cluster(work / "near", **CLUSTERS["1 host"]) as c:
        minio_as_remote(c, minio)
        kofn(c, "bucket", "create", B, "--versioning")
        expect(c.put(B, "k", "x", headers={"Expires": "0"}), 200)
        kofn(c, "replicate", "add", B, "far")
        wait(c)
        said = kofn(c, "replicate", "verify", ends=1)
        assert "as it was sent: expires\n" in said and "resync" not in said


@real_minio.needed
@pytest.mark.unshare("--net")
def test_the_rights_that_the_manual_lists(work):
    pair = "copier", "a secret of the copier"
    actions = ["s3:Get*", "s3:List*", "s3:PutObject*", "s3:DeleteObject", "s3:AbortMultipartUpload"]
    (work / "policy").write_text(json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Deny", "Action": "s3:DeleteObjectVersion", "Resource": f"arn:aws:s3:::{B}/*"},
        {"Effect": "Allow", "Action": actions, "Resource": [f"arn:aws:s3:::{B}", f"arn:aws:s3:::{B}/*"]}]}))
    lock = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2100-01-01T00:00:00Z"}
    with real_minio.started(work) as minio, Cluster(work / "near", **CLUSTERS["1 host"]) as c:
        minio.mc("mb", "--with-lock", f"m/{B}")
        minio.mc("admin", "user", "add", "m", *pair)
        minio.mc("admin", "policy", "create", "m", "copy", work / "policy")
        minio.mc("admin", "policy", "attach", "m", "copy", "--user", pair[0])
        minio_as_remote(c, minio, pair)
        kofn(c, "bucket", "create", B, "--lock")
        kofn(c, "replicate", "add", B, "far")
        for key in ("changed", "deleted"):
            expect(c.put(B, key, "x", headers=lock), 200)
        wait(c)
        expect(c.request("PUT", f"/{B}/changed?tagging", TAGS), 200)
        expect(c.request("PUT", f"/{B}/changed?legal-hold", HOLD), 200)
        expect(c.delete(B, "deleted"), 204)
        wait(c)
        assert "3 versions (2 B), 0 differences" in kofn(c, "replicate", "verify")
        version = sites.client(minio.url, *pair).put_object(Bucket=B, Key="unlocked")["VersionId"]
        assert real_minio.request(real_minio.PORT, pair, "DELETE", f"/{B}/unlocked?versionId={version}")[0] == 403
