"""test_site_restore.py: which catalog and which copies `kofn site restore` takes, from stores that record nothing."""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import re
import urllib.parse

import pytest

import real_minio
import sites
from drill import Drill, catalog, contents, copied, current
from odd_store import SSE, Bucket, OddStore, error, odd_store
from policies import allow, policy
from program import kofn
from rescue_bed import Rescue
from uploads import Upload
from user_keys import basic
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(400)]

KMS_KEY = f"{SSE}-aws-kms-key-id"
TENANT = {SSE: "aws:kms", KMS_KEY: "tenant"}


@pytest.fixture
def d(work):
    with Drill(work) as d:
        d.far = d.cluster()
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        yield d


def site_with(d, *buckets):
    c = d.cluster()
    for bucket in buckets:
        c.make_bucket(bucket)
        expect(c.put(bucket, "k", bucket), 200)
        kofn(c, "replicate", "add", bucket, f"backup/copy-of-{bucket}")
    copied(c)
    return c


def test_partial_and_missing_copies(d):
    c = site_with(d, "whole")
    for bucket in ("left", "right", "forgotten"):
        c.make_bucket(bucket)
        expect(c.put(bucket, f"{bucket}/k", "x"), 200)
    for bucket in ("left", "right"):
        kofn(c, "replicate", "add", bucket, "backup/shared", "--prefix", bucket)
    copied(c)
    lost, settings = contents(c), catalog(c)
    c.stop()
    new = d.cluster()
    assert "still to restore: 3" in d.restore(new, "--bucket", "whole")
    assert contents(new) == {"whole": lost["whole"]}
    expect(new.put("whole", "k", "in use again"), 200)
    lost |= contents(new)
    said = d.restore(new, ends=1)
    assert "bucket forgotten: it has no replica" in said and 'only the keys that begin with "left"' in said
    assert contents(new) == lost | {"forgotten": {}} and catalog(new) == settings
    assert "nothing is tested" in d.restore(new, ends=2)


def test_removed_users_are_remembered(d):
    """Eve has a folder by a bucket policy, and the others by a group. Finn's name is in use again."""
    c = site_with(d, "home", "open")
    own = "arn:aws:s3:::%s/${aws:username}/*"
    kofn(c, "catalog", "apply", "-", text=json.dumps({
        "policies": {"home": policy(allow(Resource=own % "home"))}, "groups": {"staff": {"policies": ["home"]}},
        "users": {"dora": {}, "eve": {"canonical_id": "e" * 64}, "finn": {}}}))
    expect(c.request("PUT", "/open?policy", policy(allow(Principal="*", Resource=own % "open")).encode()), 204)
    folders = {"dora": "home", "eve": "open", "finn": "home"}
    for name, bucket in folders.items():
        expect(c.put(bucket, f"{name}/t", "x"), 200)
        kofn(c, "user", "rm", name)
    kofn(c, "user", "add", "finn")
    copied(c)
    exported = catalog(c)
    c.stop()
    restored, applied = d.cluster(), d.cluster(connected=False)
    d.restore(restored)
    kofn(applied, "catalog", "apply", "-", text=re.sub(r"    replication:\n(    [- ].*\n)+", "", exported))
    for name, bucket in folders.items():
        expect(applied.put(bucket, f"{name}/t", "x"), 200)
    for new in restored, applied:
        kofn(new, "user", "add", "dora")
        for name in "dora", "finn":
            assert f"gives the new one home/{name}/*" in kofn(new, "group", "add", "staff", name)
        assert "bucket open may open the files" in kofn(new, "user", "add", "eve", ends=2)
        kofn(new, "user", "add", "eve", "--canonical-id", "e" * 64)
        assert "eve: eee" not in catalog(new)
    assert "eve: eee" in Rescue(c.hosts[0].drives, "--catalog-only").catalog


def test_retired_names_are_remembered(d):
    """Gus and Hal leave the configuration, and root's key is replaced. The new cluster has a Hal of its own."""
    def restart(c, pattern, replacement):
        c.stop()
        c.hosts[0].config.write_text(re.sub(pattern, replacement, c.hosts[0].config.read_text()))
        c.start()

    def status(c, access_key, secret_key):
        return c.request("GET", "/", headers=basic(access_key, secret_key), auth=False).status

    def key_add(c, name, **options):
        return kofn(c, "catalog", "apply", "-", text=f"keys: {{{name}: {{user: ida}}}}", **options)

    c = d.backed_up("k", users=("gus", "hal"))
    former, gus = c.access_key, c.key_of("gus")[0]
    assert [status(c, *c.key_of(name)) for name in c.users] == [200, 200]
    kofn(c, "catalog", "apply", "-", text="{users: {ida: {}}, keys: {named: {user: root}, unnamed: {user: root}}}")
    grant = allow(Principal={"AWS": ["named", former, "hal"]}, Resource="arn:aws:s3:::repo/*")
    expect(c.request("PUT", "/repo?policy", policy(grant).encode()), 204)
    kofn(c, "key", "rm", "unnamed")
    assert "x-kofn-retired" not in catalog(c)
    kofn(c, "key", "rm", "named")
    c.access_key = "SECONDROOTKEY"
    restart(c, rf"{former}(.*\n)(  - .name: (gus|hal),.*\n)+", rf"{c.access_key}\1")
    eventually("both have left", lambda: catalog(c).count("access_key:") == 2)
    copied(c)
    retired = re.search(r"x-kofn-retired-names:\n(.+\n)+", catalog(c))[0]
    assert set(re.findall(r"(?m)^  (\w+):", retired)) == {"gus", "hal", "named", former}
    c.stop()
    assert retired in Rescue(c.hosts[0].drives, "--catalog-only").catalog
    new = d.cluster(users=("hal",))
    d.restore(new)
    assert "the file adds" not in kofn(new, "catalog", "apply", "-", text=retired)
    for name in "named", former:
        assert "grants access to this name" in key_add(new, name, ends=1)
    key_add(new, "unnamed")
    restart(new, r"  - .name: root, access_key: \w+(.*\n)", r"\g<0>  - {name: gus, access_key: ANOTHERGUS\1")
    assert (status(new, "ANOTHERGUS", new.secret_key), status(new, *new.key_of("hal"))) == (403, 200)
    restart(new, "ANOTHERGUS", gus)
    assert status(new, gus, new.secret_key) == 200


def test_a_catalog_file_revives_nothing(d):
    """One new cluster gets the file after its restore, and the other before."""
    def applied(c):
        eventually("the file is applied", lambda: "marker" in catalog(c))

    def working(c):
        return [name for name in keys
                if c.request("GET", "/", headers=basic(name, "from-the-file"), auth=False).status == 200]

    file = d.work / "catalog.yaml"
    keys = {name: {"user": "root", "secret_key": "from-the-file"} for name in ("gone", "rotated", "limited", "hers")}
    keys["hers"]["user"] = "ida"
    declared = {"users": {"ida": {}}, "keys": keys}
    c = site_with(d, "one")
    kofn(c, "catalog", "apply", "-", text=json.dumps(declared))
    kofn(c, "catalog", "apply", "-", text=json.dumps({"keys": {
        "rotated": keys["rotated"] | {"secret_key": "another-secret"},
        "limited": keys["limited"] | {"policy": "readonly"}}}))
    kofn(c, "key", "rm", "gone")
    kofn(c, "user", "rm", "ida")
    copied(c)
    c.stop()

    file.write_text("{}")
    new = d.cluster(server=f"catalog_file: {file}")
    d.restore(new)
    new.stop()
    file.write_text(json.dumps(declared | {"buckets": {"marker": {}}}))
    applied(new.start())
    assert working(new) == ["limited"] and "policy: readonly" in catalog(new)
    new.stop()

    new = d.cluster(server=f"catalog_file: {file}")
    applied(new)
    said = d.restore(new, ends=2)
    assert "`kofn key rm gone`" in said and "`kofn user rm ida`" in said
    kofn(new, "key", "rm", "gone")
    kofn(new, "user", "rm", "ida")
    d.restore(new, "--new-secrets", d.work / "secrets")
    assert working(new) == []


def test_default_encryption_needs_a_key(work):
    """The second site stores the objects plain, so only the catalog's copy tells that they were encrypted"""
    with Drill(work) as d:
        d.far = d.cluster(keys=())
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        site_with(d, "one")
        keyless = d.cluster(keys=())
        assert "no encryption.keys" in d.restore(keyless, ends=2)
        expect(keyless.request("HEAD", "/one"), 404)


def test_refusals(d):
    c, new = site_with(d, "one"), d.cluster()
    before = catalog(new)
    for words, reason in ((["--at", "2020-01-01"], "give a later --at"), (["--at", "2999-01-01"], "future"),
                          (["--at", "2020-01-01", "--bucket", "a/b"], "--prefix"), (["--bucket", "two"], "no bucket"),
                          (["--catalog", "catalogs/other"], "no copy of a catalog"), (["--delete"], "needs --bucket"),
                          (["--new-secrets", d.work / "no/file"], "cannot write")):
        assert reason in d.restore(new, *words, ends=2)
    assert "would replace nothing" in d.restore(c, "--bucket", "one", "--new-secrets", d.work / "file", ends=2)
    root = {"KOFN_ROOT_ACCESS_KEY": c.access_key, "KOFN_ROOT_SECRET_KEY": c.secret_key}
    elsewhere = (*d.command, "--endpoint", c.hosts[0].s3)
    for env in (d.env | root, d.env):
        assert "belongs to another cluster" in kofn(new, *elsewhere, env=env, ends=2)
    assert "--key-file" in kofn(new, *d.command[:4], env=d.env, ends=2)
    assert "not the catalog_key" in kofn(new, *d.command[:5], c.dir / "secret", env=d.env, ends=2)
    assert catalog(new) == before


def test_two_clusters_and_more_than_a_page_of_copies(d):
    site_with(d, "ours").stop()
    far = sites.client_of(d.far)
    old = far.get_object(Bucket="catalogs", Key=d.far.list_keys("catalogs")[0])
    body, headers = old["Body"].read(), {f"x-amz-meta-{name}": value for name, value in old["Metadata"].items()}
    for n in range(1050):
        expect(d.far.put("catalogs", f"test/2025-01-01T00-00-{n / 1000:06.3f}Z.catalog", body, headers=headers), 200)
    site_with(d, "theirs").stop()
    new = d.cluster(connected=False)
    choices = re.findall(r"--catalog (\S+)\n.* buckets: (\w+)", d.restore(new, ends=2))
    assert [bucket for _, bucket in choices] == ["theirs", "ours"]
    assert json.loads(d.restore(new, "--json", ends=2).stdout)["catalogs"] == [name for name, _ in choices]
    d.restore(new, "--catalog", choices[1][0])
    assert list(contents(new)) == ["ours"] and new.get("ours", "k").body == b"ours"


def test_plain_rules_leave_the_choice_to_the_operator(d):
    """They write no generation, so the restore lists the successor above the lost cluster."""
    site_with(d, "one").stop()
    assert d.restore(new := d.cluster()).stdout.endswith("run `kofn site resume backup`.\n")
    d.resume(new)
    new.make_bucket("two")
    kofn(new, "replicate", "add", "two", "backup")
    copied(new)
    new.stop()
    choices = re.findall(r"--catalog (\S+)\n.* buckets: (.*)", d.restore(last := d.cluster(), ends=2))
    assert [buckets for _, buckets in choices] == ["one two", "one"]
    d.restore(last, "--catalog", choices[0][0])
    assert list(contents(last)) == ["one", "two"]


def test_a_damaged_catalog_is_not_passed_over_in_silence(d):
    c = site_with(d, "one")
    kofn(c, "user", "add", "later")
    copied(c)
    c.stop()
    far, key = sites.client_of(d.far), d.far.list_keys("catalogs")[-1]
    old = far.get_object(Bucket="catalogs", Key=key)
    far.put_object(Bucket="catalogs", Key=key.replace("/2", "/3"), Body=old["Body"].read()[:-1],
                   Metadata=old["Metadata"])
    choices = re.findall(r"--catalog (\S+)\n.*; (\w+)", d.restore(new := d.cluster(), ends=2))
    assert [word for _, word in choices] == ["damaged", "buckets"]
    assert "not the catalog_key" in d.restore(new, "--catalog", choices[0][0], ends=2)
    d.restore(new, "--catalog", choices[1][0])
    assert "later" in catalog(new)


def test_a_lost_copy_needs_force(d):
    kofn(d.far, "bucket", "create", "copy-of-gone")
    site_with(d, "gone", "kept").stop()
    for path in ("/copy-of-gone/k", "/copy-of-gone"):
        expect(d.far.request("DELETE", path), 204)
    new = d.cluster()
    assert "unfinished" in d.restore(new, ends=1) and "replication" not in catalog(new)
    assert "NoSuchBucket" in d.restore(new, "--force", ends=1) and "replication" in catalog(new)
    assert new.get("kept", "k").body == b"kept"


def test_force_gives_up_no_other_bucket_unasked(d):
    c = site_with(d, "one", "two")
    c.make_bucket("bare")
    copied(c)
    c.stop()
    new, small = d.cluster(connected=False), d.cluster(connected=False)
    assert "still to restore: 2" in d.restore(new, "--bucket", "one", "--force")
    d.restore(new, "--bucket", "bare", ends=1)
    assert "earlier runs" in d.restore(new, ends=1) and new.get("two", "k").body == b"two"
    assert "given up: 2" in d.restore(small, "--bucket", "one", "--force", "--yes", ends=1)
    assert "has already finished" in d.restore(small, ends=2)


def encryption(c, bucket, key):
    headers = expect(c.get(bucket, key), 200).headers
    return headers.get(SSE), headers.get(KMS_KEY)


def test_all_of_the_site_comes_back(work):
    """It has stale references, received replicas, a KMS key that the second site lacks, and a failover."""
    replica = {"x-kofn-import-time": "2024-05-01T12:00:00.123Z", "x-kofn-import-replica": "true"}
    with Drill(work) as d:
        d.prepare()
        for url, warns in ("http://backup.invalid:9000", True), (d.link.url, False):
            assert ("only on loopback" in kofn(d.far, "site", "prepare", "main", "--url", url, cwd=work)) == warns
        c = d.cluster(more=f'webhooks: [{{name: hook, url: "{d.link.url}"}}]\n', keys=["one", "tenant"])
        kofn(c, "catalog", "apply", "-", text="""users: {left: {}, stays: {}}\nbuckets:
          logs: {}
          denies: {policy: {Statement: {Effect: Deny, Action: "s3:DeleteObject", Resource: "arn:aws:s3:::denies/*",
            Principal: {AWS: ["arn:aws:iam:::user/left", "arn:aws:iam:::user/stays", "arn:aws:iam:::user/root"]}}}}
          www: {logging: {bucket: logs}, notifications: {webhook: hook, events: ["s3:ObjectTagging:*"]}}
          both-ways: {logging: {bucket: www}}
          vault: {object_lock: true, retention: {mode: GOVERNANCE, days: 30}, encryption: AES256}""")
        expect(c.request("DELETE", "/logs"), 204)
        kofn(c, "user", "rm", "left")
        for key in "early", "deleted":
            expect(c.put("www", key, "x", headers=replica), 200)
        expect(c.put("www", "tenant", "x", headers=TENANT), 200)
        expect(c.put("vault", "bare", "x", headers={"x-kofn-import-time": replica["x-kofn-import-time"]}), 200)
        kofn(c, "replicate", "add", "--all", "backup")
        copied(c)
        expect(sites.set_rules(c, "both-ways", sites.rule("backup/both-ways")), 200)
        for bucket in "www", "both-ways":
            expect(c.put(bucket, "late", "x", headers=replica), 200)
        expect(c.request("DELETE", "/www/deleted", headers=replica), 204)
        assert "late: it is a received replica" in kofn(c, "replicate", "wait", ends=1)
        kofn(c, "replicate", "verify", "www")
        assert "late" in kofn(c, "replicate", "verify", "both-ways", ends=1) and not d.far.list_keys("both-ways")
        expect(c.delete("both-ways", "late"), 204)
        copied(c)
        tenant = encryption(c, "www", "tenant")
        c.stop()
        forged = {"x-amz-meta-kofn-source": "1/null/0 none"}
        expect(d.far.put("vault", "failover", "x", headers=forged), 200)
        expect(d.far.put("www", "failover", "x", headers=forged | {SSE: "AES256"}), 200)

        new = d.cluster(keys=["one", "tenant"])
        said = kofn(new, *d.command[:4], "--config", new.hosts[0].config)
        assert "webhook hook is not configured" in said and "logs had been deleted" in said
        assert "the deleted user left" in said and "another rule also names backup/both-ways" in said
        policy = expect(new.request("GET", "/denies?policy"), 200).body
        assert b'["left","arn:aws:iam:::user/stays","arn:aws:iam:::user/root"]' in policy
        assert catalog(new).count("logging") == 1
        assert [key for key in new.list_keys("www") if key.isalpha()] == ["early", "failover", "late", "tenant"]
        assert encryption(new, "www", "tenant") == tenant
        assert "x-amz-meta-kofn-source" not in new.head("www", "tenant").headers
        assert encryption(new, "vault", "failover") == encryption(new, "www", "failover") == ("AES256", None)
        head = sites.client_of(new).head_object(Bucket="vault", Key="failover")
        assert (head["ObjectLockRetainUntilDate"] - head["LastModified"]).days == 30
        assert "x-amz-object-lock-mode" not in expect(new.head("vault", "bare"), 200).headers


def test_a_replica_undoes_nothing_where_it_came_from(work):
    """Late replicas arrive from the backup's own bucket, and from a two-way partner at the same remote."""
    replica = {"x-kofn-import-time": "2024-05-01T12:00:00.123Z", "x-kofn-import-replica": "true"}
    with Drill(work) as d:
        far = d.cluster()
        d.connect(far.hosts[0].s3, far.access_key, far.secret_key)
        c = d.cluster()
        kofn(far, "catalog", "apply", "-", text="buckets: {www: {versioning: enabled}, partner: {versioning: enabled}}")
        kofn(c, "catalog", "apply", "-", text="""buckets: {www: {replication: [
          {id: "kofn-all:backup:", to: backup/www, delete_markers: true, existing_objects: true},
          {id: two-way, to: backup/partner, delete_markers: true, existing_objects: true}]}}""")
        d.resume(c)
        expect(c.put("www", "own", "x"), 200)
        expect(c.put("www", "dropped", "x", headers=replica), 200)
        copied(c)
        for bucket in "www", "partner":
            for key in "overwritten", "recreated", "deleted", "dropped":
                expect(far.put(bucket, key, "newer"), 200)
            expect(far.delete(bucket, "deleted"), 204)
        for key in "deleted", "overwritten", "recreated", "third":
            expect(c.put("www", key, "older", headers=replica), 200)
        for key in "recreated", "own":
            expect(c.request("DELETE", f"/www/{key}", headers=replica | {"x-kofn-import-repair": "true"}), 204)
        expect(c.delete("www", "dropped"), 204)
        copied(c)
        for bucket, more in ("www", {"third": b"older"}), ("partner", {"own": b"x"}):
            assert {key: far.get(bucket, key).body for key in far.list_keys(bucket)} == {
                "overwritten": b"newer", "recreated": b"newer", **more}


def test_acls_and_owners(work):
    def acls(cluster):
        return {(bucket, key): expect(cluster.request("GET", f"/{bucket}/{key}?acl"), 200).body
                for bucket in buckets for key in keys}

    def is_public(cluster, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", cluster.hosts[0].s3_port)) as anyone:
            anyone.request("GET", path)
            return anyone.getresponse().status == 200

    buckets, keys = ("media", "shared"), ("public", "revoked", "granted", "parts", "hers")
    public, rights = {"x-amz-acl": "public-read"}, {"x-kofn-import-rights": ";public-read"}
    imported = {"x-kofn-import-time": "2024-05-01T12:00:00.123Z"}
    alice = {"Authorization": "Basic " + base64.b64encode(b"ALICE:the secret of alice").decode()}
    with Drill(work) as d:
        d.prepare()
        c = d.cluster()
        kofn(c, "catalog", "apply", "-", text="""
          policies: {all: {Statement: [{Effect: Allow, Action: ["s3:*", "kofn:ImportObject"], Resource: "*"}]}}
          users: {alice: {policies: [all]}}
          keys: {ALICE: {user: alice, secret_key: the secret of alice}}
          buckets: {media: {ownership: none}, shared: {versioning: enabled, ownership: ObjectWriter},
                    tail: {dialect: minio}}""")
        for bucket in buckets:
            for key, headers in ("public", public), ("revoked", public), ("granted", {}), ("hers", alice):
                expect(c.put(bucket, key, "x", headers=headers), 200)
            (upload := Upload(c, bucket, "parts", public)).put(1, b"x")
            expect(upload.complete(), 200)
        expect(c.put("tail", "k", "x"), 200)
        for headers, status in (rights, 400), (rights | imported | alice, 403), (
                imported | {"x-kofn-import-rights": "no-id;"}, 400):
            expect(c.put("media", "forged", "x", headers=headers), status)
        kofn(c, "replicate", "add", "--all", "backup")
        then, before = copied(c), acls(c)
        assert before["shared", "hers"] != before["shared", "granted"]
        for bucket in buckets:
            for key, acl in ("revoked", "private"), ("granted", "public-read"):
                expect(c.request("PUT", f"/{bucket}/{key}?acl", headers={"x-amz-acl": acl}), 200)
        copied(c)
        kofn(c, "replicate", "verify")
        lost = acls(c), catalog(c)
        c.stop()
        assert not any(is_public(d.far, f"/media/{key}") for key in keys)
        expect(d.far.put("media", "copy", "", headers={"x-amz-copy-source": "/media/public"}), 200)

        earlier, new = d.cluster(connected=False), d.cluster()
        d.restore(earlier, "--at", then)
        assert acls(earlier) == before
        d.link.denied = b"/tail/k"
        d.restore(new, ends=1)
        assert new.get("media", "public").body == b"x" and not is_public(new, "/media/public")
        d.link.denied = None
        d.restore(new)
        assert (acls(new), catalog(new)) == lost
        assert [key for key in (*keys, "copy") if is_public(new, f"/media/{key}")] == ["public", "granted", "parts"]


def test_from_a_cloud(work):
    """The store encrypts everything like Amazon, lists versions like Google, and refuses short names like B2."""
    def reply(method, target, headers, body):
        targets.append(target)
        name, _, key = target[1:].partition("?")[0].partition("/")
        if method == "PUT" and not key and len(name) < 6:
            return error(400, "InvalidBucketName")
        if method == "PUT" and not key:
            odd.buckets.setdefault(name, Bucket())
            return 200, {}, b""
        if "list-type" in target and name in odd.buckets:
            (view := Bucket(versioned=False)).versions = odd.buckets[name].versions
            view.page_sizes = iter([1000])
            return view.page(dict(urllib.parse.parse_qsl(target.partition("?")[2])))
        status, answer, data = OddStore.reply(odd, method, target, headers | {SSE: "AES256"}, body)
        if "x-goog-interop-list-objects-format" not in headers:
            data = data.replace(b"ListVersionsResult", b"ListBucketResult")
        return status, answer, data

    with odd_store() as odd, Drill(work) as d:
        odd.reply, targets = reply, []
        d.connect(odd.url, "odd", "12345678")
        c = d.cluster(keys=["one", "tenant"])
        kofn(c, "catalog", "apply", "-", text="buckets: {data: {versioning: enabled}, secrets: {}}")
        written = [expect(c.put("data", "k", body), 200) for body in ("expired", "old", "new")]
        expect(c.put("secrets", "s3", "x", headers={SSE: "AES256", "x-amz-meta-kofn-source": "1/null/0 none"}), 200)
        expect(c.put("secrets", "kms", "x", headers=TENANT), 200)
        s3, place = sites.client_of(c), {"Bucket": "secrets", "Key": "parts"}
        place["UploadId"] = s3.create_multipart_upload(**place, ServerSideEncryption="aws:kms")["UploadId"]
        parts = [{"PartNumber": n, "ETag": s3.upload_part(**place, PartNumber=n, Body=bytes(size))["ETag"]}
                 for n, size in ((1, 5 << 20), (2, 1))]
        s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
        kofn(c, "replicate", "add", "--all", "backup")
        copied(c)
        targets.clear()
        erase(c, "data", "k", written[0])
        copied(c)
        assert not [target for target in targets if "prefix=k" in target], "an expiry lists no history"
        kofn(c, "replicate", "verify")
        lost = {key: encryption(c, "secrets", key) for key in ("s3", "kms", "parts")}
        c.stop()

        keyless, new = d.cluster(connected=False, keys=[]), d.cluster(connected=False, keys=["one", "tenant"])
        for words in (["--bucket", "data", "--plan"], []):
            assert "no encryption.keys" in d.restore(keyless, *words, ends=2)
        d.restore(keyless, "--force", ends=1)
        assert {bucket: len(keys.get("k", keys)) for bucket, keys in contents(keyless).items()} == {
            "data": 2, "secrets": 0}
        d.restore(new)
        assert {key: encryption(new, "secrets", key) for key in lost} == lost
        assert new.head("data", "k").headers["x-kofn-encrypted-by-default"]


@real_minio.needed
@pytest.mark.unshare("--net")
def test_from_minio(work):
    def write(text):
        for bucket in buckets:
            for key in ("k", "dir/ü +", text, "deleted"):
                s3.put_object(Bucket=bucket, Key=key, Body=text, Metadata={"by": text}, Tagging=f"by={text}",
                              ContentType=f"text/{text}")
            s3.delete_object(Bucket=bucket, Key="deleted")
        return copied(c), state(c)

    def state(cluster):
        return [current(cluster, bucket) for bucket in buckets]

    with real_minio.started(work) as minio, Drill(work) as d:
        d.connect(minio.url, *real_minio.ROOT)
        c, buckets = d.cluster(), ("plain", "photos")
        s3 = sites.client_of(c)
        kofn(c, "catalog", "apply", "-", text="buckets: {plain: {}, photos: {versioning: enabled}}")
        kofn(c, "replicate", "add", "--all", "backup", "--bucket-prefix", "ours-", "--force")
        then, good = write("good")
        write("evil")
        d.restore(c, "--bucket", "plain", "--bucket", "photos", "--at", then, "--delete", "--yes")
        assert state(c) == good
        _, last = write("last")
        for words, expected in (((), last), (("--at", then), good), ((), good)):
            c.stop()
            c = d.cluster()
            d.restore(c, *words)
            assert state(c) == expected
            d.resume(c)
            copied(c)
            kofn(c, "replicate", "verify", "--deep")


def erase(c, bucket, key, written):
    expect(c.request("DELETE", f"/{bucket}/{key}?versionId={written.headers['x-amz-version-id']}"), 204)


def identities(c):
    s3 = sites.client_of(c)
    return [(bucket, v["Key"], v["VersionId"], v["LastModified"], v["IsLatest"]) for bucket in ("plain", "photos")
            for v in s3.list_object_versions(Bucket=bucket).get("Versions", [])
            if v["IsLatest"] or not v["Key"].endswith("/")]


@real_minio.needed
@pytest.mark.unshare("--net")
def test_versions_of_one_millisecond_from_minio(work):
    with real_minio.started(work) as minio, Drill(work) as d, concurrent.futures.ThreadPoolExecutor(16) as pool:
        d.connect(minio.url, *real_minio.ROOT)
        c = d.cluster()
        kofn(c, "catalog", "apply", "-", text="buckets: {plain: {}, photos: {versioning: enabled}}")

        def two_share_a_date():
            list(pool.map(lambda n: expect(c.put("photos", "k", str(n)), 200), range(32)))
            dates = [version[3] for version in identities(c)]
            return len(set(dates)) < len(dates)

        assert any(two_share_a_date() for _ in range(25))
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        copied(c)
        last, bodies = identities(c), contents(c)
        c.stop()
        d.restore(new := d.cluster())
        assert (identities(new), contents(new)) == (last, bodies)


@real_minio.needed
@pytest.mark.unshare("--net")
def test_deletions_ids_and_dates_from_minio(work):
    with real_minio.started(work) as minio, Drill(work) as d:
        d.connect(minio.url, *real_minio.ROOT)
        c = d.cluster()
        kofn(c, "catalog", "apply", "-", text="buckets: {plain: {}, photos: {versioning: enabled}}")
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        written = [expect(c.put("photos", "k", str(n)), 200) for n in range(4)]
        folders = [(bucket, key) for bucket in ("plain", "photos") for key in ("gone/", "back/")]
        for folder in folders:
            expect(c.put(*folder, ""), 200)
        expect(c.put("photos", "undeleted", "x"), 200)
        marker = expect(c.delete("photos", "undeleted"), 204)
        then = copied(c)
        markers = [expect(c.delete(*folder), 204) for folder in folders]
        erase(c, "photos", "k", written[3])
        erase(c, "photos", "undeleted", marker)
        copied(c)
        expect(c.put("plain", "back/", ""), 200)
        erase(c, "photos", "back/", markers[-1])
        copied(c)
        kofn(c, "replicate", "rm", "--all", "backup")
        erase(c, "photos", "k", written[0])  # Only the scan finds this one.
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        copied(c)

        def restored(*words):
            c.stop()
            d.restore(new := d.cluster(), *words)
            d.resume(new)
            copied(new)
            return new

        last, stored = identities(c), minio.ask("GET", "/photos?versions=")
        assert identities(c := restored()) == last
        assert minio.ask("GET", "/photos?versions=") == stored, "nothing is sent back"
        kofn(c, "replicate", "verify")
        c = restored("--at", then)
        assert c.list_keys("plain") == ["back/", "gone/"]
        assert written[0].headers["x-amz-version-id"] in [v[2] for v in identities(c)]
        last = contents(c)["photos"]["k"]
        assert len(contents(c := restored())["photos"]["k"]) == len(last), "the scan has removed their tombstones"
        assert c.get("photos", "k").body == b"3"


def test_deletions_at_a_store_without_versions(work):
    def reply(method, target, headers, body):
        name, _, key = target[1:].partition("?")[0].partition("/")
        if method != "PUT" or key:
            return OddStore.reply(odd, method, target, headers, body)
        odd.buckets.setdefault(name, Bucket(versioned=False))
        return error(501, "NotImplemented") if "versioning" in target else (200, {}, b"")

    with odd_store() as odd, Drill(work) as d:
        odd.reply = reply
        d.connect(odd.url, "odd", "12345678")
        c = d.cluster()
        kofn(c, "catalog", "apply", "-", text="buckets: {plain: {}, photos: {versioning: enabled}}")
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        for key in ("gone", "same", "other"):
            expect(c.put("plain", key, "x"), 200)
        written = expect(c.put("photos", "gone", "x"), 200)
        copied(c)
        for key in ("gone", "same", "other"):
            expect(c.delete("plain", key), 204)
        erase(c, "photos", "gone", written)
        copied(c)
        expect(c.put("plain", "same", "x"), 200)
        expect(c.put("plain", "other", "y"), 200)
        copied(c)
        last = identities(c)
        c.stop()
        c, plain = d.cluster(), odd.buckets["plain"]
        plain.versions.remove(dropped := plain.of("other")[0])
        assert "missing: object plain/other" in d.restore(c, "--plan", ends=1)
        plain.versions.append(dropped)
        said = d.restore(c)
        assert "deleted objects are left out" in said and "did not have then" not in said and "2 of 2" in said
        assert (c.list_keys("plain"), c.list_keys("photos")) == (["other", "same"], [])
        assert identities(c) == last
        assert odd.buckets["plain"].of("gone"), "the only copy is not destroyed"
