"""test_history.py: what a backup bucket records of its source (docs/internals/history.md). Restores under faults, the
thief and the expiry are in the simulator of sites."""
import datetime
import time
import xml.etree.ElementTree as ET

import pytest

import real_minio
import sites
from backup_bed import connect, wait
from drill import Drill, copied
from odd_store import Bucket, odd_store
from program import kofn
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250)]

NOW = {"x-kofn-import-at": "now"}
REPLICA = {"x-kofn-import-time": "2001-01-01T00:00:00Z", "x-kofn-import-replica": "true"}
LOST = REPLICA | {"x-kofn-import-lost": "true"}
ID, MODE = "x-amz-version-id", "x-amz-object-lock-mode"


@pytest.fixture(scope="module")
def pair():
    with running("1 host", cipher_keys=["one"]) as far, running("1 host", cipher_keys=["one"]) as c:
        connect(c, far)
        kofn(c, "bucket", "create", "vault", "--lock")
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        yield c, far


def moment():
    time.sleep(0.002)
    at = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    time.sleep(0.002)
    return {"x-kofn-import-at": at}


def lost(far, key, at):
    found, marker = set(), ""
    while True:
        page = ET.fromstring(far.request("GET", f"/vault?versions&prefix={key}{marker}", headers=at).body)
        found |= {version.findtext("{*}VersionId") for version in page if version.findtext("{*}Lost")}
        if not page.findtext("{*}NextVersionIdMarker"):
            return found
        marker = f"&key-marker={key}&version-id-marker={page.findtext('{*}NextVersionIdMarker')}"


def test_an_undelete_and_an_erased_version(pair):
    c, far = pair
    ids = [c.put("vault", "key", body).headers[ID] for body in ("first", "second")]
    ids.append(c.delete("vault", "key").headers[ID])
    wait(c)
    before = moment()
    for version in ids[1:]:
        expect(c.request("DELETE", f"/vault/key?versionId={version}"), 204)
    wait(c)
    assert far.get("vault", "key").body == b"first"
    assert far.request("GET", f"/vault/key?versionId={ids[1]}").body == b"second"
    assert (lost(far, "key", before), lost(far, "key", NOW)) == (set(), set(ids[1:]))
    for at, status in ((before, 204), (NOW, 404)):
        assert far.request("HEAD", f"/vault/key?versionId={ids[2]}",
                           headers=at | {"x-kofn-import-exists": "true"}).status == status
    assert "note" not in kofn(c, "replicate", "verify", "vault")

    expect(far.request("DELETE", f"/vault/key?versionId={ids[0]}", headers=LOST), 204)
    assert "recorded it as deleted" in kofn(c, "replicate", "verify", "vault", ends=1)
    kofn(c, "replicate", "resync", "vault")
    wait(c)
    assert lost(far, "key", NOW) == set(ids[1:])


def test_an_import_leaves_the_backups_lifecycle_out(pair):
    """In an ordinary bucket, that rule would expire every noncurrent version."""
    _, far = pair
    env = {"KOFN_IMPORT_ACCESS_KEY": far.access_key, "KOFN_IMPORT_SECRET_KEY": far.secret_key}
    assert b"NoncurrentDays" in far.request("GET", "/vault?lifecycle").body
    with running("1 host", cipher_keys=["one"]) as new:
        command = new, "import", "--from", far.hosts[0].s3, "--bucket", "vault"
        env["HOME"] = new.dir
        said = kofn(*command, env=env)
        expect(new.request("GET", "/vault?lifecycle"), 404)
        assert "kofn site restore" in " ".join(said.split()) and "`kofn replicate add --all` chooses a new one" in said
        sites.client_of(new).put_bucket_lifecycle_configuration(Bucket="vault", LifecycleConfiguration={
            "Rules": [{"ID": "own", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 9}}]})
        kofn(*command, "--delete", env=env)
        kofn(*command, "--verify", env=env)
        assert b"<ID>own</ID>" in new.request("GET", "/vault?lifecycle").body


def test_bad_records_delete_nothing(pair):
    _, far = pair
    kofn(far, "bucket", "create", "plain", "--versioning")
    named = f"/plain/key?versionId={far.put('plain', 'key', 'x', headers=REPLICA).headers[ID]}"
    for method, path, headers in [("DELETE", named, LOST), ("DELETE", "/vault/key", LOST), ("PUT", "/vault/key", LOST),
                                  ("DELETE", named, {"x-kofn-import-lost": "true"}),
                                  ("PUT", "/vault/key", REPLICA | {"x-kofn-import-sender": "12"}),
                                  ("GET", "/vault/key", {"x-kofn-import-at": "yesterday"})]:
        expect(far.request(method, path, headers=headers), 400)
    expect(far.request("GET", named), 200)
    expect(far.request("DELETE", "/vault/key?versionId=short", headers=LOST), 404)


def test_both_locks(pair):
    """An encrypted upload with a checksum has the most attributes."""
    c, far = pair
    s3, place = sites.client_of(c), {"Bucket": "vault", "Key": "locked"}
    sites.client_of(far).put_object_lock_configuration(Bucket="vault", ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}})
    upload = place | {"UploadId": s3.create_multipart_upload(
        **place, ServerSideEncryption="AES256", ChecksumAlgorithm="CRC32", ObjectLockMode="GOVERNANCE",
        ObjectLockRetainUntilDate=time.time() + 3600)["UploadId"]}
    part = s3.upload_part(**upload, PartNumber=1, Body=b"x", ChecksumAlgorithm="CRC32")
    s3.complete_multipart_upload(**upload, MultipartUpload={
        "Parts": [{"PartNumber": 1, "ETag": part["ETag"], "ChecksumCRC32": part["ChecksumCRC32"]}]})
    expect(c.put("vault", "free", "x"), 200)
    wait(c)
    before = moment()
    s3.put_object_retention(**place, Retention={}, BypassGovernanceRetention=True)
    wait(c)
    for key, modes in {"locked": ["COMPLIANCE", "GOVERNANCE", None], "free": ["COMPLIANCE", None, None]}.items():
        assert [far.request("GET", f"/vault/{key}", headers=at).headers.get(MODE) for at in ({}, before, NOW)] == modes
    kofn(c, "replicate", "verify", "vault", "--deep")


def test_thousands_of_versions(pair):
    """The lost versions fill several windows above those that stay."""
    c, far = pair
    ids = [c.put("vault", "long", str(n)).headers[ID] for n in range(2000)]
    wait(c, 600)  # The changes of one key are copied one after the other, which is slow on busy cores.
    for erased in (ids[1000:], ids[500:1000]):
        sites.client_of(c).delete_objects(
            Bucket="vault", Delete={"Objects": [{"Key": "long", "VersionId": version} for version in erased]})
    wait(c, 600)
    assert far.get("vault", "long").body == b"499"
    sites.client_of(c).put_object_tagging(Bucket="vault", Key="long", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    kofn(c, "replicate", "resync", "vault")
    wait(c)
    assert lost(far, "long", NOW) == set(ids[500:])
    kofn(c, "replicate", "verify", "vault")


def test_a_missing_encryption_key_is_no_loss():
    """The source then lists another ETag for its "null" version"""
    small = {"drives_per_host": 1, "pool": "1+0", "cipher_keys": ["one"]}
    with running("1 host", **small) as far, running("1 host", **small) as c:
        connect(c, far)
        c.make_bucket("vault")
        expect(c.put("vault", "k", "old", headers={"x-amz-server-side-encryption": "AES256"}), 200)
        expect(c.request("PUT", "/vault?versioning",
                         "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
        expect(c.put("vault", "k", "new"), 200)
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        c.stop()
        config = c.hosts[0].config
        one, other = (f"{name}, file: {c.cipher_key(name)}" for name in ("one", "other"))
        config.write_text(config.read_text().replace(one, other))
        c.start()
        kofn(c, "replicate", "resync", "vault")
        eventually("the scan", lambda: "finished the full scan" in
                   c.hosts[0].log_text().partition("is not among this host's encryption.keys")[2])
        assert not lost(far, "k", NOW)


def test_a_repair_puts_versions_back_as_they_were(work):
    with Drill(work) as d:
        d.prepare()
        s3 = sites.client_of(c := d.cluster())
        c.make_bucket("docs")
        kofn(c, "replicate", "add", "--all", "backup")
        expect(c.put("docs", "k", "null"), 200)
        s3.put_bucket_versioning(Bucket="docs", VersioningConfiguration={"Status": "Enabled"})
        ids = [c.put("docs", "k", body).headers[ID] for body in ("erased", "newest")]
        then = copied(c)
        s3.put_bucket_versioning(Bucket="docs", VersioningConfiguration={"Status": "Suspended"})
        expect(c.put("docs", "k", "a later null"), 200)
        for version in ("null", ids[0]):
            s3.delete_object(Bucket="docs", Key="k", VersionId=version)
        s3.put_bucket_encryption(Bucket="docs", ServerSideEncryptionConfiguration={
            "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]})
        for is_first in (True, False):
            assert ("this new id" in d.restore(c, "--bucket", "docs", "--at", then, "--yes")) == is_first
        assert [s3.get_object(Bucket="docs", Key="k", VersionId=v["VersionId"])["Body"].read()
                for v in s3.list_object_versions(Bucket="docs")["Versions"]] == [b"newest", b"erased", b"null"]
        copied(c)
        kofn(c, "replicate", "verify", "docs")


def test_a_repair_keeps_the_order_of_versions_whose_times_disagree(work):
    def versions():
        return [(v["Key"], v["VersionId"]) for v in s3.list_object_versions(Bucket="docs")["Versions"]]

    with Drill(work) as d:
        d.prepare()
        s3 = sites.client_of(c := d.cluster())
        kofn(c, "catalog", "apply", "-", text="buckets: {docs: {versioning: enabled}}")
        kofn(c, "replicate", "add", "--all", "backup")
        for key, seconds in {"slow": "213", "fast": "132", "last": "21"}.items():
            for number, second in enumerate(seconds):
                expect(c.request("PUT", f"/docs/{key}", second, {"x-kofn-import-version-id": f"v{number}",
                                 "x-kofn-import-time": f"2020-01-01T00:00:0{second}Z"}), 200)
        then, before = copied(c), versions()
        for key in c.list_keys("docs"):
            s3.delete_object(Bucket="docs", Key=key, VersionId="v1")
        d.restore(c, "--bucket", "docs", "--at", then, "--yes")
        assert versions() == before


def test_a_new_object_does_not_revive_a_deleted_one(work):
    """The key is written while a scan looks at its old copy, and the site is lost before the new one arrives."""
    def reply(method, target, headers, body):
        name, _, key = target[1:].partition("?")[0].partition("/")
        if method == "PUT" and not key:
            odd.buckets.setdefault(name, Bucket(versioned=False))
            return 200, {}, b""
        if steps and (method, key) == ("PUT", "k"):
            steps.append("refused")
            return 403, {}, b""
        if steps == ["scan"] and (method, key) == ("HEAD", "k"):
            steps.append("written")
            expect(c.put("repo", "k", "new"), 200)
        return store_reply(method, target, headers, body)

    with odd_store() as odd, Drill(work) as d:
        store_reply, odd.reply, steps = odd.reply, reply, []
        d.connect(odd.url, "odd", "12345678")
        (c := d.cluster(keys=())).make_bucket("repo")
        for key in "k", "kept":
            expect(c.put("repo", key, "deleted"), 200)
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        copied(c)
        expect(c.delete("repo", "k"), 204)
        copied(c)
        steps.append("scan")
        kofn(c, "replicate", "resync", "repo")
        eventually("the new object's turn", lambda: "refused" in steps)
        c.stop()
        d.restore(new := d.cluster(keys=(), connected=False), ends=None)
        assert new.list_keys("repo") == ["kept"]


@real_minio.needed
@pytest.mark.unshare("--net")
def test_rights_and_tags_at_another_store(work):
    def state(cluster):
        return {(key, part): expect(cluster.request("GET", f"/docs/{key}?{part}"), 200).body
                for key in keys for part in ("acl", "tagging")}

    def restored(*words):
        d.restore(new := d.cluster(connected=False), *words)
        return state(new)

    keys, public = ("public", "revoked", "replaced", "granted", "hers", "full"), {"x-amz-acl": "public-read"}
    with real_minio.started(work) as minio, Drill(work) as d:
        d.connect(minio.url, *real_minio.ROOT)
        s3 = sites.client_of(c := d.cluster())
        kofn(c, "catalog", "apply", "-", text="buckets: {docs: {ownership: ObjectWriter, versioning: suspended}}")
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        hers = {"x-kofn-import-time": "2024-05-01T12:00:00Z", "x-kofn-import-rights": "ab" * 32 + ";"}
        full = public | {"x-amz-meta-full": "m" * 1980}
        for key, headers in zip(keys, (public, public, public, {"x-amz-tagging": "t=0"}, hers, full), strict=True):
            expect(c.put("docs", key, "x", headers=headers), 200)
        first, then = state(c), copied(c)
        for key in ("revoked", "full"):
            s3.put_object_acl(Bucket="docs", Key=key, ACL="private")
        s3.put_object_acl(Bucket="docs", Key="granted", ACL="public-read")
        s3.delete_object(Bucket="docs", Key="replaced", VersionId="null")
        for value in "12":
            s3.put_object_tagging(Bucket="docs", Key="granted", Tagging={"TagSet": [{"Key": "t", "Value": value}]})
            if value == "2":
                expect(c.put("docs", "replaced", "x"), 200)
            copied(c)
        kofn(c, "replicate", "verify", "docs")
        assert restored() == state(c)
        assert restored("--at", then) == first

        for words in ["--latest"], []:  # Without a point, a repair cannot know that revocations were recorded.
            expect(c.put("docs", "public", "damaged"), 200)
            d.restore(c, "--bucket", "docs", "--prefix", "public", "--at", then, "--yes", *words)
            assert c.get("docs", "public").body == b"x" and (b"AllUsers" in state(c)["public", "acl"]) == (not words)
