"""test_replicate.py: rules, statuses and commands of replication, between two clusters of one host.

Each change of a bucket's settings takes a second, so one catalog makes the buckets of all tests."""
import base64
import concurrent.futures
import datetime
import hashlib
import json
import time
import types

import pytest

import sites
from cluster import Cluster
from heal_bed import metric
from policies import allow, deny, policy
from program import kofn
from providers import Temporary, signer, sts
from scratch import scratch
from sign import Signed
from sites import rule, set_rules, targets, walk
from uploads import Upload
from user_keys import Key, basic
from wire import CLUSTERS, Wire, auth_line, eventually, expect, head, running, xml_of

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]
CATALOG_KEY = "the key of the catalog"
LATER = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=2)
VERSIONED, LOCKED = {"versioning": "enabled"}, {"object_lock": True}
CLIENT_KEY = {"x-amz-server-side-encryption-customer-" + name: value for name, value in (
    ("algorithm", "AES256"), ("key", base64.b64encode(bytes(32)).decode()),
    ("key-md5", base64.b64encode(hashlib.md5(bytes(32)).digest()).decode()))}
IMPORT = {"x-kofn-import-time": "2026-01-01T00:00:00.000Z"}
NOBODY = {"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject*",
                         "Resource": "arn:aws:s3:::guarded/*"}]}


def to(*names, **fields):
    return {"replication": [{"to": name, "delete_markers": True} | fields for name in names]}


NEAR = {"exact": LOCKED | to("far/exact"), "plain": to("far/plain", "far/mirror"), "small": to("far/small"),
        "filtered": VERSIONED | {"replication": [
            {"to": "far/filtered", "prefix": "in/", "delete_markers": True},
            {"to": "far/filtered", "prefix": "in/kept/", "priority": 1},
            {"to": "far/filtered", "tags": {"copy": "yes please"}, "priority": 2}]},
        "both": VERSIONED | to("far/both"), "guarded": to("far/guarded") | {"policy": NOBODY},
        "homeless": to("far/homeless"), "kept": VERSIONED | to("far/kept"), "older": VERSIONED,
        "ruled": {"owner": "bob"}, "slow": to("crawl/slow"), "busy": VERSIONED | to("far/busy"),
        "own": {}, "paused": {"versioning": "suspended"} | to("far/kept"), "governed": LOCKED | to("far/kept"),
        "buried": {"versioning": "suspended"} | to("far/buried"),
        **{name: VERSIONED | {"replication": [{"to": f"open/{name}", "tags": {"copy": "yes"}}]}
           for name in ("tagged", "long")},
        "brief": LOCKED | to("far/brief"), "mild": LOCKED | to("far/mild"), "grown": to("far/grown"),
        **{name: VERSIONED | to(f"far/{name}") for name in ("undone", "holed", "covered")},
        "covered-plain": to("far/covered-plain"), "fresh": {}, "hidden": to("far/hidden"),
        "overgrown": to("far/overgrown"), "crowded": to("open/crowded"),
        "authored": VERSIONED | {"owner": "alice", "ownership": "ObjectWriter"},
        "dated": {"replication": [{"to": "open/dated", "tags": {"copy": "yes"}}]}}
FAR = {"exact": LOCKED, "plain": VERSIONED, "mirror": {}, "small": {"quota": 1000}, "filtered": VERSIONED,
       "guarded": {}, "slow": {}, "busy": VERSIONED, "tagged": VERSIONED, "long": VERSIONED, "papers": {},
       "dated": VERSIONED, "buried": LOCKED, "brief": LOCKED | {"retention": {"mode": "COMPLIANCE", "days": 3}},
       "mild": LOCKED | {"retention": {"mode": "GOVERNANCE", "days": 3}}, "grown": VERSIONED, "authored": VERSIONED,
       "undone": VERSIONED, "holed": VERSIONED, "fresh": {}, "overgrown": VERSIONED, "hidden": VERSIONED,
       "crowded": {"quota": 1000}, "robbed": VERSIONED, "covered": VERSIONED, "covered-plain": VERSIONED,
       "vault": {"policy": {"Statement": [NOBODY["Statement"][0] | {"Action": "s3:PutObject",
                                                                    "Resource": "arn:aws:s3:::vault/*"}]}},
       "both": VERSIONED | to("near/both"), "kept": LOCKED | {"retention": {"mode": "COMPLIANCE", "days": 1}}}


@pytest.fixture(scope="module")
def two():
    """Only the near cluster has a key for encryption. A large object crawls all the time, and until the stop."""
    with scratch() as d, Cluster(d / "near", **CLUSTERS["1 host"], users=["alice", "bob"], cipher_keys=["k"]) as near, \
            Cluster(d / "far", **CLUSTERS["1 host"]) as far:
        sites.add_remotes(near, sites.remote("far", far, users="alice", catalog_bucket="catalogs",
                                             catalog_key=CATALOG_KEY, catalog_every="1s"),
                          sites.remote("open", far, users="bob"), sites.remote("wrong", far, secret_key="not the key"),
                          sites.remote("itself", near), sites.remote("crawl", far, bandwidth="8KiB"))
        sites.add_remotes(far, sites.remote("near", near))
        for c, buckets in ((far, FAR), (near, NEAR)):
            (c.dir / "catalog").write_text(json.dumps({"buckets": buckets}))
            c.hosts[0].start({"KOFN_SERVER_CATALOG_FILE": str(c.dir / "catalog")})
        for c in (far, near):
            c.wait_ready()
            assert "catalog applied" in c.hosts[0].log_text()
        expect(near.put("slow", "large", bytes(8 << 20)), 200)
        yield types.SimpleNamespace(near=near, far=far, ours=sites.client_of(near), theirs=sites.client_of(far))
        assert near.stop() + far.stop() == [0, 0]


@pytest.fixture(scope="module")
def c(two):
    return two.near


def wait(c, bucket, ends=0):
    return kofn(c, "replicate", "wait", bucket, "--timeout", "200s", ends=ends)


def status(c, bucket, key, **options):
    return expect(c.head(bucket, key, **options), 200).headers.get("x-amz-replication-status")


def test_refusals(c):
    """A rule that would not do what it says is refused, with the reason."""
    for body, code, words in (
            (rule("nowhere/b12"), "InvalidRequest", "no remote named nowhere"),
            (rule("photos"), "InvalidRequest", "REMOTE/BUCKET"), (rule("far/B"), "InvalidRequest", "B is not a valid"),
            (rule("far/catalogs"), "InvalidRequest", "copies of the catalog"),
            (rule("far/b12", more="<DeleteReplication><Status>Enabled</Status></DeleteReplication>"), "NotImplemented",
             "never replicated"), (rule("far/b12", more="<Colour/>"), "MalformedXML", "Colour"),
            ("", "MalformedXML", "")):
        answer = set_rules(c, "ruled", body)
        assert answer.code() == code and words in answer.body.decode(), answer
    assert b"not among the users" in expect(set_rules(c, "ruled", rule("far/b12"), user="bob"), 403).body
    expect(set_rules(c, "ruled", rule("far/b12"), user="alice"), 403)  # She may use the remote, but not the bucket.
    expect(c.request("GET", "/ruled?replication"), 404, "ReplicationConfigurationNotFoundError")
    for words, said in ((["ruled", "nowhere"], "no remote named nowhere"), (["absent", "far"], "no such bucket"),
                        (["ruled", "wrong"], "SignatureDoesNotMatch"), (["ruled", "far/a/b"], "REMOTE/BUCKET"),
                        (["ruled", "itself"], "replicate to itself")):
        assert said in kofn(c, "replicate", "add", *words, ends=2)
    assert "ruled has no target" in wait(c, "ruled", ends=2)
    assert "has no target far/ruled" in kofn(c, "replicate", "rm", "ruled", "far", ends=2)


def test_an_empty_status_disables_an_option(c):
    """`mc replicate export` writes one for each option that a rule lacks."""
    options = ("<DeleteReplication><Status></Status></DeleteReplication><SourceSelectionCriteria>"
               "<ReplicaModifications><Status/></ReplicaModifications></SourceSelectionCriteria>")
    expect(set_rules(c, "ruled", rule("far/b12").replace("Enabled", "")), 400, "MalformedXML")
    expect(set_rules(c, "ruled", rule("far/b12", more=options)), 200)
    assert c.request("GET", "/ruled?replication").body.count(b"<Status>Disabled</Status>") == 2
    expect(c.request("DELETE", "/ruled?replication"), 204)


def test_a_rule_copies_only_what_its_author_may_read(c):
    expect(c.request("PUT", "/hers", user="alice"), 200)
    for limit, refused, taken in (
            ([allow(), deny("s3:*", Resource="arn:aws:s3:::hers/private/*")], ["", "pri", "private/a"], ["public/"]),
            ([allow(), deny("s3:GetObject", Resource="arn:aws:s3:::hers/*.pem")], ["", "public/"], []),
            ([allow(), deny("s3:DeleteObject"), deny("s3:*", Resource="arn:aws:s3:::other/*")], [], [""]),
            ([allow("s3:Put*"), allow(Resource="arn:aws:s3:::hers/public/*")], ["", "pub"], ["public/a"])):
        made = Key(c, "alice", policy(*limit))
        for prefix in refused + taken:
            answer = set_rules(c, "hers", rule("far/b12", prefix), headers=basic(made.key, made.secret), auth=False)
            assert b"lacks s3:GetObject" in answer.body if prefix in refused else answer.status == 200, (limit, prefix)
    assert "the replication rules of user alice copy every object" in c.hosts[0].log_text()
    expect(c.request("DELETE", "/hers"), 204)


def test_each_version_needs_the_rights_of_the_author(two, c):
    def withheld():
        wait(c, "authored", ends=1)
        return {k["key"] for k in targets(c.hosts[0], "authored")[0]["refused_keys"] if "author alice" in k["why"]}

    for key in "open", "twice", "twice":
        expect(c.put("authored", key, "x"), 200)
    expect(c.put("authored", "tagged", "x", headers={"x-amz-tagging": "secret=a%20b"}), 200)
    expect(c.put("authored", "his", "x", headers=IMPORT | {"x-kofn-import-rights": "ab" * 32 + ";"}), 200)
    made = Key(c, "alice", policy(allow(), deny("s3:GetObjectVersion"), deny(
        "s3:GetObject", Condition={"StringEquals": {"s3:ExistingObjectTag/secret": "a b"}})))
    rules = rule("far/authored", more="<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>"
                                      "<Author>root</Author>")
    expect(set_rules(c, "authored", rules, headers=basic(made.key, made.secret), auth=False), 200)
    assert withheld() == {"tagged", "twice", "his"} and len(ids(two.far, "authored")) == 2
    assert b"<Author" not in c.request("GET", "/authored?replication").body
    assert "author: alice" in kofn(c, "catalog", "export")

    kofn(c, "key", "rm", made.key)
    kofn(c, "replicate", "resync", "authored")
    assert "open" in withheld()
    assert "author_key does not exist" in kofn(c, "catalog", "apply", "-", text=kofn(c, "catalog", "export").stdout)

    # A key without a policy, and so its session, may end before the rules do.
    plain = Key(c, "alice")
    body = f"<ReplicationConfiguration>{rules}</ReplicationConfiguration>".encode()
    for limit, code in ({"Policy": policy(allow())}, 403), ({}, 200):
        session = Temporary(c, sts(c, "AssumeRole", plain, **limit))
        put = signer(Signed(c, "PUT", "/authored", query=[("replication", "")], body=body), session).sign()
        answer = c.request("PUT", put.target, body, put.headers, auth=False)
        assert answer.status == code and (b"this session" in answer.body) == bool(limit), answer
    kofn(c, "key", "rm", plain.key)
    later = policy(deny("s3:GetObject", Principal="*", Resource="arn:aws:s3:::authored/later"))
    expect(c.request("PUT", "/authored?policy", later), 204)
    expect(c.put("authored", "later", "x"), 200)
    eventually("the retries", lambda: withheld() == {"his", "later"})
    assert two.far.list_keys("authored") == ["open", "tagged", "twice"]
    expect(c.request("DELETE", "/authored?replication"), 204)


@pytest.mark.parametrize("versioned", [False, True])
def test_a_deletion_needs_the_rights_of_the_author(two, c, versioned):
    name = f"withheld-{int(versioned)}"
    bucket = to(f"far/{name}", author="alice") | {"owner": "alice"} | (VERSIONED if versioned else {})
    kofn(two.far, "bucket", "create", name, "--versioning")
    kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": {name: bucket}}))
    for key in "open", "secret":
        expect(c.put(name, key, "x"), 200)
    wait(c, name)
    denial = policy(deny("s3:GetObject", Principal="*", Resource=f"arn:aws:s3:::{name}/secret"))
    expect(c.request("PUT", f"/{name}?policy", denial), 204)
    for key in "open", "secret":
        expect(c.delete(name, key), 204)
    assert "author alice" in wait(c, name, ends=1) and two.far.list_keys(name) == ["secret"]
    expect(c.request("DELETE", f"/{name}?policy"), 204)
    eventually("the retry", lambda: not two.far.list_keys(name))
    expect(c.request("DELETE", f"/{name}?replication"), 204)


def test_a_new_user_inherits_no_rule(c):
    made = json.loads(kofn(c, "user", "add", "gone", "--json").stdout)
    bucket = to("far/orphaned", author="gone") | {"dialect": "minio"}
    kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": {"orphaned": bucket}}))
    kofn(c, "user", "rm", "gone")
    assert "a replication rule of the bucket orphaned" in kofn(c, "user", "add", "gone", ends=2)
    kofn(c, "user", "add", "gone", "--canonical-id", made["canonical_id"])
    kofn(c, "user", "rm", "gone")
    expect(c.request("DELETE", "/orphaned?replication"), 204)
    kofn(c, "user", "add", "gone")


def test_a_configured_user_inherits_no_rule(two, work):
    two.far.make_bucket("inherited")
    with Cluster(work, **CLUSTERS["1 host"], users=["alice"]) as c:
        sites.add_remotes(c, sites.remote("far", two.far))
        host, = c.start().hosts
        public = json.loads(policy(allow("s3:GetObject", Principal="*", Resource="arn:aws:s3:::orphaned/*")))
        bucket = to("far/inherited", author="gone") | {"policy": public}
        kofn(c, "catalog", "apply", "-", text=json.dumps({"users": {"gone": {}}, "buckets": {"orphaned": bucket}}))
        expect(c.put("orphaned", "before", "x"), 200)
        wait(c, "orphaned")
        kofn(c, "user", "rm", "gone")
        c.stop()
        host.config.write_text(host.config.read_text().replace("name: alice", "name: gone"))
        expect(c.start().put("orphaned", "after", "x"), 200)
        wait(c, "orphaned", ends=1)
        assert two.far.list_keys("inherited") == ["before"]


def test_a_bucket_is_no_copy_of_itself(c):
    expect(c.put("own", "k", "x"), 200)
    expect(set_rules(c, "own", rule("itself/own")), 200)
    assert "replicate to itself" in kofn(c, "replicate", "verify", "own", ends=1)
    said = wait(c, "own", ends=1)
    assert "replicate to itself" in said and "the remote refuses" in said
    kofn(c, "replicate", "rm", "own", "itself")


def test_rules_come_back_as_boto3_sent_them(c):
    bob = sites.client(c.hosts[0].s3, *c.key_of("bob"))
    tags = [{"Key": "a", "Value": " <1> "}, {"Key": "b", "Value": ""}]
    sent = {"Role": "arn:aws:iam::1:role/any", "Rules": [
        {"ID": "one", "Priority": 2, "Status": "Disabled", "Filter": {"And": {"Prefix": "ü &", "Tags": tags}},
         "DeleteMarkerReplication": {"Status": "Disabled"}, "ExistingObjectReplication": {"Status": "Enabled"},
         "Destination": {"Bucket": "arn:aws:s3:::open/first", "StorageClass": "STANDARD"}},
        {"ID": "two", "Status": "Disabled", "Prefix": "old/", "Destination": {"Bucket": "arn:aws:s3:::open/second"}}]}
    bob.put_bucket_replication(Bucket="ruled", ReplicationConfiguration=sent)
    assert bob.get_bucket_replication(Bucket="ruled")["ReplicationConfiguration"] == sent
    assert "Nothing to change" in kofn(c, "catalog", "plan", "-", text=kofn(c, "catalog", "export").stdout)


def test_copy_is_exact(two, c):
    s3, place = two.ours, {"Bucket": "exact", "Key": "a b/ü+&%"}
    first = s3.put_object(**place, Body=b"one", Metadata={"a": "b"}, ContentType="text/x", Tagging="t=1")["VersionId"]
    s3.delete_object(**place)
    s3.put_object(**place, Body=b"", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=LATER)
    upload = {"Bucket": "exact", "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = [{"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=bytes([n]) * size)["ETag"]}
             for n, size in ((1, 5 << 20), (2, 7))]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert status(c, "exact", "parts") in ("PENDING", "COMPLETED")
    wait(c, "exact")
    s3.put_object_tagging(**place, VersionId=first, Tagging={"TagSet": [{"Key": "t", "Value": "2"}]})
    s3.put_object_legal_hold(Bucket="exact", Key="parts", LegalHold={"Status": "ON"})
    wait(c, "exact")
    assert walk(two.theirs, "exact") == walk(s3, "exact") and status(two.far, "exact", "parts") == "REPLICA"
    assert "4 versions" in kofn(c, "replicate", "verify", "exact", "--deep")
    two.theirs.delete_object(**place, VersionId=first)
    assert first in kofn(c, "replicate", "verify", "exact", ends=1)


def test_what_is_passed_on(two, c):
    """Filters, buckets without versions, two targets, two directions, and a policy that denies all reads."""
    for key, tags in (("in/a", ""), ("in/kept/b", ""), ("out", "copy=no"), ("tagged", "copy=yes%20please"),
                      ("late", "")):
        expect(c.put("filtered", key, key, headers={"x-amz-tagging": tags}), 200)
    two.ours.put_object_tagging(Bucket="filtered", Key="late",
                                Tagging={"TagSet": [{"Key": "copy", "Value": "yes please"}]})
    for site, bucket, key in ((c, "plain", "gone"), (c, "plain", "stays"), (c, "guarded", "k"), (c, "both", "ours"),
                              (two.far, "both", "theirs")):
        expect(site.put(bucket, key, key), 200)
    for bucket in ("filtered", "plain", "guarded"):
        wait(c, bucket)
    assert status(c, "filtered", "out") is None
    for bucket, key in (("filtered", "in/a"), ("filtered", "in/kept/b"), ("filtered", "tagged"), ("plain", "gone")):
        expect(c.delete(bucket, key), 204)
    for site, bucket in ((c, "filtered"), (c, "plain"), (two.far, "both"), (c, "both")):
        wait(site, bucket)
    assert two.far.list_keys("filtered") == ["in/kept/b", "late", "tagged"] and two.far.list_keys("guarded") == ["k"]
    assert two.far.list_keys("plain") == ["stays"] and len(walk(two.theirs, "plain")["gone"]) == 2
    assert two.far.list_keys("mirror") == ["gone", "stays"], "without versions, a DELETE there would be for good"
    both = walk(two.ours, "both")
    assert both == walk(two.theirs, "both") and [len(versions) for versions in both.values()] == [1, 1]
    assert status(c, "both", "theirs") == "REPLICA"


def ids(c, bucket):
    return [e.text for e in xml_of(expect(c.request("GET", f"/{bucket}?versions"), 200)).iter("VersionId")]


def test_a_version_beneath_one_that_is_not_passed_on(two, c):
    """The feed has one change of the key, but a read of the key gives another version with the same bytes."""
    replica = IMPORT | {"x-kofn-import-replica": "true", "x-kofn-import-version-id": "theirs"}
    for bucket in ("covered", "covered-plain"):
        eventually("it is idle", lambda bucket=bucket: targets(c.hosts[0], bucket)[0]["state"] == "current")
    ours = expect(c.put("covered", "k", "same"), 200).headers["x-amz-version-id"]
    expect(c.put("covered", "k", "same", headers=replica), 200)
    expect(c.put("covered-plain", "k", "x", headers={"x-amz-meta-a": "b", "x-amz-tagging": "t=1"}), 200)
    for bucket in ("covered", "covered-plain"):
        wait(c, bucket)
    assert ids(two.far, "covered") == [ours] and "x-kofn-time-ms" not in c.head("covered-plain", "k").headers
    assert "1 version (" in kofn(c, "replicate", "verify", "covered-plain", "--deep")


def test_resync_brings_back_a_copy_that_a_marker_hides(two, c):
    """The source has no versions, and a client of the target deletes the copies twice."""
    expect(c.put("hidden", "small", "x"), 200)
    upload = Upload(c, "hidden", "parts")
    upload.put(1, b"in parts")
    expect(upload.complete(), 200)
    wait(c, "hidden")
    for versions in (3, 5):
        eventually("it is idle", lambda: targets(c.hosts[0], "hidden")[0]["state"] == "current")
        for key in ("small", "parts"):
            expect(two.far.delete("hidden", key), 204)
        said = kofn(c, "replicate", "verify", "hidden", ends=1)
        kofn(c, "replicate", "resync", "hidden")
        wait(c, "hidden")
        assert [two.far.get("hidden", key).body for key in ("small", "parts")] == [b"x", b"in parts"]
        assert "copies what is missing" in said
        listed = two.theirs.list_object_versions(Bucket="hidden")
        assert len(listed["Versions"] + listed["DeleteMarkers"]) == 2 * versions
    *kept, first = two.theirs.list_object_versions(Bucket="hidden", Prefix="small")["Versions"]
    two.theirs.delete_object(Bucket="hidden", Key="small", VersionId=first["VersionId"])
    two.ours.put_object_tagging(Bucket="hidden", Key="small", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    wait(c, "hidden")
    assert two.theirs.list_object_versions(Bucket="hidden", Prefix="small")["Versions"] == kept
    assert "0 differences\n" in kofn(c, "replicate", "verify", "hidden", "--deep")


def test_late_versions_take_their_places(two, c):
    """New tags select older versions in any order, and new rules select the rest."""
    place = {"Bucket": "tagged", "Key": "k"}
    old = [expect(c.put("tagged", "k", bytes([n]) * size), 200).headers["x-amz-version-id"]
           for n, size in enumerate((1, 300_000, 0, 5))]
    two.ours.delete_object(**place)
    upload = Upload(c, "tagged", "k")
    upload.put(1, b"in parts")
    old.append(expect(upload.complete(), 200).headers["x-amz-version-id"])
    new = expect(c.put("tagged", "k", "new", headers={"x-amz-tagging": "copy=yes"}), 200).headers["x-amz-version-id"]
    wait(c, "tagged")
    for n in (1, 4, 0, 3):
        two.ours.put_object_tagging(**place, VersionId=old[n], Tagging={"TagSet": [{"Key": "copy", "Value": "yes"}]})
    wait(c, "tagged")
    assert ids(two.far, "tagged") == [new, old[4], old[3], old[1], old[0]]
    two.theirs.delete_object(**place, VersionId=old[3])
    kofn(c, "replicate", "add", "tagged", "open/tagged")
    wait(c, "tagged")
    assert ids(two.far, "tagged") == ids(c, "tagged") and walk(two.theirs, "tagged") == walk(two.ours, "tagged")


def test_late_versions_in_a_long_history(two, c):
    """The copier holds only the newest 200 versions of each side."""
    for n in range(210):
        expect(c.put("long", "k", b"", headers={} if n in (1, 2, 100) else {"x-amz-tagging": "copy=yes"}), 200)
    wait(c, "long")
    ours = ids(c, "long")
    for n in (2, 1, 100):
        two.ours.put_object_tagging(Bucket="long", Key="k", VersionId=ours[-1 - n],
                                    Tagging={"TagSet": [{"Key": "copy", "Value": "yes"}]})
    wait(c, "long")
    assert ids(two.far, "long") == ours


def test_a_late_null_version(two, c):
    """It is older than the bucket's versioning, and the first rule leaves it out."""
    expect(c.put("dated", "k", "before"), 200)
    two.ours.put_bucket_versioning(Bucket="dated", VersioningConfiguration={"Status": "Enabled"})
    new = expect(c.put("dated", "k", "after", headers={"x-amz-tagging": "copy=yes"}), 200).headers["x-amz-version-id"]
    wait(c, "dated")
    two.ours.put_object_tagging(Bucket="dated", Key="k", VersionId="null",
                                Tagging={"TagSet": [{"Key": "copy", "Value": "yes"}]})
    wait(c, "dated")
    assert ids(two.far, "dated") == [new, "null"] and walk(two.theirs, "dated") == walk(two.ours, "dated")


def test_racing_writers(two, c):
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda n: expect(c.put("busy", "k", bytes([n]) * (100_000 if n % 2 else 1)), 200), range(60)))
    wait(c, "busy")
    assert ids(two.far, "busy") == ids(c, "busy") and len(ids(c, "busy")) == 60


@pytest.mark.after("test_racing_writers")
def test_bandwidth_is_limited(two, c):
    target, = targets(c.hosts[0], "slow")
    assert target["state"] in ("copying", "comparing") and not two.far.list_keys("slow")
    assert status(c, "slow", "large") == "PENDING"


def test_a_thief_deletes_nothing_there(two, c):
    """The thief has root here, and so also the key of the remote."""
    version = expect(c.put("kept", "k", "precious"), 200).headers["x-amz-version-id"]
    wait(c, "kept")
    expect(c.request("DELETE", f"/kept/k?versionId={version}"), 204)
    wait(c, "kept")
    for headers in ({}, IMPORT):
        assert two.far.request("DELETE", f"/kept/k?versionId={version}", headers=headers).status >= 400
    assert two.far.get("kept", "k").body == b"precious"


def test_a_thief_lifts_no_retention_there(two, c):
    version = two.ours.put_object(Bucket="governed", Key="g", ObjectLockMode="GOVERNANCE",
                                  ObjectLockRetainUntilDate=LATER)["VersionId"]
    wait(c, "governed")
    expect(two.far.request("PUT", f"/kept/g?retention&versionId={version}", "<Retention/>", headers=IMPORT), 403)


def retention(two, bucket, key):
    """Returns the copy's mode, and in how many days it ends."""
    got = two.theirs.get_object_retention(Bucket=bucket, Key=key)["Retention"]
    return got["Mode"], round((got["RetainUntilDate"] - LATER) / datetime.timedelta(days=1)) + 2


def test_the_default_retention_is_the_least(two, c):
    """Only an import can write a retention that has ended."""
    for bucket, default, other in (("brief", "COMPLIANCE", "GOVERNANCE"), ("mild", "GOVERNANCE", "COMPLIANCE")):
        expect(c.put(bucket, "ended", "x", headers=IMPORT | {
            "x-amz-object-lock-mode": other, "x-amz-object-lock-retain-until-date": "2020-01-01T00:00:00Z"}), 200)
        for key, days in (("sooner", 0), ("later", 5)):
            two.ours.put_object(Bucket=bucket, Key=key, ObjectLockMode=other,
                                ObjectLockRetainUntilDate=LATER + datetime.timedelta(days=days))
        upload = {"Bucket": bucket, "Key": "parts"}
        upload["UploadId"] = two.ours.create_multipart_upload(**upload, ObjectLockMode=other,
                                                              ObjectLockRetainUntilDate=LATER)["UploadId"]
        parts = [{"PartNumber": 1, "ETag": two.ours.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}]
        two.ours.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
        wait(c, bucket)
        assert [retention(two, bucket, key) for key in ("ended", "sooner", "parts", "later")] == [
            (default, 3), ("COMPLIANCE", 3), ("COMPLIANCE", 3), (other, 7)]
        version = two.theirs.head_object(Bucket=bucket, Key="ended")["VersionId"]
        expect(two.far.request("DELETE", f"/{bucket}/ended?versionId={version}", headers=IMPORT), 403)
        kofn(c, "replicate", "verify", bucket)


def test_versioning_begins_after_the_copy(two, c):
    """The target has given its own ids to what are now the source's null versions."""
    for key in ("left", "tagged", "written"):
        expect(c.put("grown", key, key), 200)
    wait(c, "grown")
    before = ids(two.far, "grown")
    two.ours.put_bucket_versioning(Bucket="grown", VersioningConfiguration={"Status": "Enabled"})
    new = expect(c.put("grown", "written", "again"), 200).headers["x-amz-version-id"]
    wait(c, "grown")
    two.ours.put_object_tagging(Bucket="grown", Key="tagged", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    wait(c, "grown")
    assert ids(two.far, "grown") == [*before[:2], new, before[2]]
    assert walk(two.theirs, "grown")["tagged"][0]["tags"] == {"a": "b"}
    assert "4 versions" in kofn(c, "replicate", "verify", "grown", "--deep")


def test_a_copy_gets_the_stricter_mode_and_the_later_date(two, c):
    for bucket, mode, days, wanted in (("brief", "GOVERNANCE", 7, 9), ("mild", "COMPLIANCE", 0, 3)):
        version = expect(c.put(bucket, "changed", "x"), 200).headers["x-amz-version-id"]
        wait(c, bucket)
        shorter = f"<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>{LATER:%FT%TZ}</RetainUntilDate></Retention>"
        expect(two.far.request("PUT", f"/{bucket}/changed?retention&versionId={version}", shorter,
                               headers=IMPORT | {"x-kofn-import-replica": "true"}), 403)
        two.ours.put_object_retention(Bucket=bucket, Key="changed", Retention={
            "Mode": mode, "RetainUntilDate": LATER + datetime.timedelta(days=days)})
        wait(c, bucket)
        assert retention(two, bucket, "changed") == ("COMPLIANCE", wanted)
        kofn(c, "replicate", "verify", bucket)


def test_verify_notes_another_current_version(two, c):
    """An undelete and a rollback are not passed on. The loss of an older version changes nothing for a reader."""
    put = {key: [expect(c.put("undone", key, body), 200).headers["x-amz-version-id"] for body in ("good", "bad")]
           for key in ("undeleted", "rolled", "pruned", "deleted")}
    marker = two.ours.delete_object(Bucket="undone", Key="undeleted")["VersionId"]
    expect(c.delete("undone", "deleted"), 204)
    wait(c, "undone")
    for key, version in (("undeleted", marker), ("rolled", put["rolled"][1]), ("pruned", put["pruned"][0])):
        two.ours.delete_object(Bucket="undone", Key=key, VersionId=version)
    *notes, summary = kofn(c, "replicate", "verify", "undone").stdout.splitlines()
    assert sorted(line.split()[:4] for line in notes) == [
        ["note", "rolled", "(version", put["rolled"][1] + "):"], ["note", "undeleted", "(version", marker + "):"]]
    assert summary.endswith(" 0 differences and 2 notes")


def test_verify_names_a_missing_version_once(two, c):
    put = [expect(c.put("holed", "k", body), 200).headers["x-amz-version-id"] for body in "abc"]
    marker = two.ours.delete_object(Bucket="holed", Key="k")["VersionId"]
    wait(c, "holed")
    for version in (put[1], marker):
        two.theirs.delete_object(Bucket="holed", Key="k", VersionId=version)
    said = kofn(c, "replicate", "verify", "holed", ends=1)
    assert said.count(put[1]) == said.count(marker) == 1 and "4 versions (3 B), 2 differences" in said, said


def test_verify_counts_what_it_compares(two, c):
    expect(c.put("fresh", "old", "left out"), 200)
    kofn(c, "replicate", "add", "fresh", "far", "--new-only")
    expect(c.put("fresh", "new", "x"), 200)
    wait(c, "fresh")
    assert " 1 version (1 B), 0 differences" in kofn(c, "replicate", "verify", "fresh")


def test_versioning_begins_beneath_a_long_history(two, c):
    """The copy of the null version is beyond the newest 200, and only a list gives its id."""
    expect(c.put("overgrown", "k", "before"), 200)
    wait(c, "overgrown")
    first, = ids(two.far, "overgrown")
    two.ours.put_bucket_versioning(Bucket="overgrown", VersioningConfiguration={"Status": "Enabled"})
    for _ in range(201):
        expect(c.put("overgrown", "k", b""), 200)
    wait(c, "overgrown")
    tags = [{"Key": "a", "Value": "b"}]
    two.ours.put_object_tagging(Bucket="overgrown", Key="k", VersionId="null", Tagging={"TagSet": tags})
    wait(c, "overgrown")
    assert ids(two.far, "overgrown")[201:] == [first]
    assert two.theirs.get_object_tagging(Bucket="overgrown", Key="k", VersionId=first)["TagSet"] == tags
    kofn(c, "replicate", "verify", "overgrown")


def test_null_versions_arrive_and_stay(two, c):
    """Here each one replaces the one before. There the first is locked, so the later ones need ids of their own."""
    for body in ("precious", None, "later"):
        expect(c.put("paused", "n", body) if body else c.delete("paused", "n"), 200 if body else 204)
        wait(c, "paused")
        kofn(c, "replicate", "verify", "paused", "--deep")
    two.ours.put_object_tagging(Bucket="paused", Key="n", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    wait(c, "paused")
    later, marker, first = theirs = walk(two.theirs, "kept")["n"]
    assert marker["marker"] and first["VersionId"] == "null" and (later["tags"], first["tags"]) == ({"a": "b"}, {})
    for version in (first, later):
        expect(two.far.request("DELETE", f"/kept/n?versionId={version['VersionId']}", headers=IMPORT), 403)
    for method, body in (("PUT", "stolen"), ("DELETE", b"")):
        expect(two.far.request(method, "/kept/n", body, headers=IMPORT | {"x-kofn-import-version-id": "null"}), 403)
    assert walk(two.theirs, "kept")["n"] == theirs and two.far.get("kept", "n").body == b"later"


def test_a_later_null_version_in_a_long_history(two, c):
    """The copier's list of the target no longer shows which of the two is its copy."""
    for body in ("first", "later"):
        expect(c.put("buried", "n", body), 200)
        wait(c, "buried")
    two.ours.put_bucket_versioning(Bucket="buried", VersioningConfiguration={"Status": "Enabled"})
    for _ in range(200):
        expect(c.put("buried", "n", b""), 200)
    wait(c, "buried")
    tags = [{"Key": "a", "Value": "b"}]
    two.ours.put_object_tagging(Bucket="buried", Key="n", VersionId="null", Tagging={"TagSet": tags})
    wait(c, "buried")
    assert [two.theirs.get_object_tagging(Bucket="buried", Key="n", VersionId=name)["TagSet"]
            for name in ids(two.far, "buried")[200:]] == [tags, []]
    kofn(c, "replicate", "verify", "buried", "--deep")


def test_refused_objects_hold_up_no_other(two, c):
    expect(c.put("small", "large", bytes(2000)), 200)
    expect(c.put("small", "sealed", "secret", headers={"x-amz-server-side-encryption": "AES256"}), 200)
    expect(c.put("small", "own key", "secret", headers=CLIENT_KEY), 200)
    expect(c.put("small", "fine", "x"), 200)
    expect(c.put("homeless", "k", "x"), 200)
    eventually("three are named", lambda: targets(c.hosts[0], "small")[0]["refused"] == 3)
    eventually("the fourth arrives", lambda: two.far.list_keys("small"))
    eventually("the missing bucket is named", lambda: targets(c.hosts[0], "homeless")[0]["state"] == "failing")
    said = kofn(c, "replicate", "status")
    assert all(words in said for words in ("  large: ", "  sealed: ", "  own key: ", "NoSuchBucket")), said
    assert "QuotaExceeded" in said and "kofn:ImportObject" not in said
    assert two.far.list_keys("small") == ["fine"]
    assert status(c, "small", "large") == status(c, "small", "own key", headers=CLIENT_KEY) == "FAILED"
    assert b'kofn_replication_refused_objects{remote="far"} 3' in c.hosts[0].request_admin("GET", "/metrics")[1]
    assert "bucket homeless is not replicated" in sites.status_check(c, ends=1)
    kofn(two.far, "quota", "clear", "--bucket", "small")
    two.far.make_bucket("homeless")


def test_a_quota_refuses_more_keys_than_are_named(two, c):
    for n in range(25):
        expect(c.put("crowded", f"k{n}", bytes(2000 if n % 5 else 2 << 20)), 200)
    assert "QuotaExceeded" in wait(c, "crowded", ends=1).stderr
    first = kofn(c, "replicate", "status", "crowded").splitlines()[0]
    assert ": failing, " in first and "QuotaExceeded" in first
    kofn(two.far, "quota", "clear", "--bucket", "crowded")


def test_the_way_back_with_versioning_suspended(two, c):
    expect(two.far.put("robbed", "k", "good"), 200)
    time.sleep(0.01)
    then = time.time()
    time.sleep(0.01)
    expect(two.far.put("robbed", "k", "the thief's"), 200)
    catalog = "buckets: {robbed: {versioning: suspended}}"
    kofn(c, "catalog", "apply", "-", "--before-import", text=catalog)
    kofn(c, "import", "--from", two.far.hosts[0].s3, "--bucket", "robbed", "--objects-only",
         env={"KOFN_IMPORT_ACCESS_KEY": two.far.access_key, "KOFN_IMPORT_SECRET_KEY": two.far.secret_key})
    kofn(c, "bucket", "restore", "robbed", "--at", f"@{then:.3f}")
    kofn(c, "catalog", "apply", "-", text=catalog)
    assert c.get("robbed", "k").body == b"good"
    assert two.ours.get_bucket_versioning(Bucket="robbed")["Status"] == "Suspended"


def test_add_copies_what_exists(two, c):
    for body in ("one", "two"):
        expect(c.put("older", "old", body), 200)
    upload = {"Bucket": "older", "Key": "parts"}
    upload["UploadId"] = two.ours.create_multipart_upload(**upload)["UploadId"]
    parts = [{"PartNumber": 1, "ETag": two.ours.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}]
    with Wire(c.hosts[0].s3_port) as slow:  # It and the upload begin before the rules, and end after them.
        slow.send(head("PUT", "/older/slow", auth_line(c), "Content-Length: 1", "Expect: 100-continue"))
        assert slow.answer().status == 100
        assert "Made the bucket far/older" in kofn(c, "replicate", "add", "older", "far")
        kofn(c, "replicate", "add", "older", "far/newer", "--new-only")
        slow.send(b"x")
        expect(slow.answer(), 200)
    two.ours.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    expect(c.put("older", "new", "x"), 200)
    wait(c, "older")
    assert walk(two.theirs, "older") == walk(two.ours, "older")
    assert two.far.list_keys("newer") == ["new", "parts", "slow"]
    eventually("COMPLETED", lambda: status(c, "older", "old") == "COMPLETED")
    kofn(c, "replicate", "rm", "older", "far/newer")
    assert [t["to"] for t in targets(c.hosts[0], "older")] == ["far/older"]


@pytest.mark.after("test_refused_objects_hold_up_no_other")
def test_what_was_refused_is_tried_again(two, c):
    eventually("they arrive", lambda: "large" in two.far.list_keys("small") and two.far.list_keys("homeless"))
    assert "sealed" not in two.far.list_keys("small")


@pytest.mark.after("test_a_quota_refuses_more_keys_than_are_named")
def test_all_arrives_once_the_quota_is_raised(two, c):
    eventually("it is current", lambda: targets(c.hosts[0], "crowded")[0]["state"] == "current")
    assert len(two.far.list_keys("crowded")) == 25


def test_catalog_is_copied_encrypted(two, c, work):
    name = eventually("a copy", lambda: c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0]["catalog"]["copy"])
    (work / "copy").write_bytes(expect(two.far.get("catalogs", name), 200).body)
    (work / "key").write_text(CATALOG_KEY + "\n")
    (work / "other").write_text(CATALOG_KEY.upper())
    assert b"guarded" not in (work / "copy").read_bytes()
    assert "--key-file" in kofn(c, "catalog", "plan", work / "copy", ends=2)
    assert "not its catalog_key" in kofn(c, "catalog", "plan", work / "copy", "--key-file", work / "other", ends=2)
    with running("1 host") as empty:
        assert "no remote `far`" in kofn(empty, "catalog", "plan", work / "copy", "--key-file", work / "key", ends=2)
    kofn(c, "catalog", "plan", work / "copy", "--key-file", work / "key")
    shown = kofn("config", "print", c.hosts[0].config) + kofn(c, "replicate", "status", "--json")
    shown += c.hosts[0].log_text()
    assert CATALOG_KEY not in shown and two.far.secret_key not in shown


def test_wait_has_the_catalog_copied(two, work):
    """At most one of the hosts that are asked runs the regular rounds, and none of those is due."""
    (work / "key").write_text(CATALOG_KEY)
    with Cluster(work / "main") as c:
        sites.add_remotes(c, sites.remote("far", two.far, catalog_bucket="vault", catalog_key=CATALOG_KEY,
                                          catalog_every="1h"))
        c.start().make_bucket("papers")
        kofn(c, "replicate", "add", "papers", "far")
        said = kofn(c, "replicate", "wait", "--timeout", "200s", ends=1)
        assert "AccessDenied" in said and "the remote refuses" in said
        expect(two.far.request("DELETE", "/vault?policy"), 204)
        for host in c.hosts[:2]:
            kofn(c, "user", "add", f"of-{host.id}")
            kofn(host, "replicate", "wait", "--timeout", "200s")
            (work / "copy").write_bytes(two.far.get("vault", two.far.list_keys("vault")[-1]).body)
            assert "Nothing to" in kofn(c, "catalog", "plan", work / "copy", "--prune", "--key-file", work / "key")
        assert c.stop() == [0, 0, 0]


def test_slow_copies_leave_the_buffers_to_clients(work):
    """If the copies waited for the line with stripe buffers in their hands, they would hold all that there are."""
    with Cluster(work / "small", **CLUSTERS["1 host"], server="buffer_bytes: 1MiB\nworkers: 1") as c, \
            running("1 host") as far:
        sites.add_remotes(c, sites.remote("far", far, bandwidth="16KiB"))
        c.start().make_bucket("films")
        for n in range(8):
            expect(c.put("films", f"large{n}", bytes(2 << 20)), 200)
        kofn(c, "replicate", "add", "films", "far")
        eventually("all are on their way", lambda: metric(far.hosts[0], "kofn_s3_requests_in_flight") == 8)
        expect(c.put("films", "of a client", bytes(2 << 20)), 200)
        assert c.stop() == [0]
