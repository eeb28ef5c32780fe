"""test_site_drill.py: loses a site, rebuilds it from a prepared second one, and compares the two with boto3."""
import contextlib
import datetime
import random
import re
import signal
import subprocess
import time

import boto3
import botocore.config
import botocore.exceptions
import pytest

import clock_fault
import sites
from drill import Drill, catalog, contents, copied, current
from program import kofn
from replaced import bucket_empty
from webhooks import Receiver
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(650)]

SECRET = "the secret of alice"
CATALOG = f"""
groups: {{staff: {{policies: [readwrite]}}}}
users: {{alice: {{groups: [staff]}}}}
keys: {{ALICEKEY: {{user: alice, secret_key: {SECRET}}}}}
buckets:
  plain: {{owner: alice}}
  photos: {{versioning: enabled}}
  vault: {{object_lock: true}}
"""
# Each of these would change or refuse the objects that are there already.
LATER_SETTINGS = """
buckets:
  plain: {owner: alice, quota: {objects: 1}, encryption: AES256}
  photos:
    versioning: enabled
    lifecycle: {noncurrent_days: 3}
    notifications: {webhook: hook, events: ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}
  vault: {object_lock: true, retention: {mode: COMPLIANCE, days: 9}}
"""


@pytest.fixture
def d(work):
    with Drill(work) as d:
        d.prepare()
        yield d


def first_site(d, *words, **options):
    c = d.cluster(**options)
    kofn(c, "catalog", "apply", "-", text=CATALOG)
    kofn(c, "replicate", "add", "--all", "backup", *words)
    return c, sites.client_of(c)


def put(s3, bucket, key, **options):
    made = s3.put_object(Bucket=bucket, Key=key, Body=random.randbytes(100), **options)
    return {"Bucket": bucket, "Key": key, "VersionId": made.get("VersionId", "null")}


def upload(s3, bucket, key):
    place = {"Bucket": bucket, "Key": key}
    place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
    parts = [{"PartNumber": n, "ETag": s3.upload_part(**place, PartNumber=n, Body=random.randbytes(size))["ETag"]}
             for n, size in ((1, 5 << 20), (2, 9))]
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})


def churn(s3, buckets, steps):
    """Writes, deletes, tags and permanently deletes at random, on a few keys."""
    for _ in range(steps):
        bucket, key, roll = random.choice(buckets), random.choice(["a", "a/b", "ü +%", "c/", "d"]), random.random()
        page = s3.list_object_versions(Bucket=bucket, Prefix=key)
        old = random.choice(page.get("Versions", []) + page.get("DeleteMarkers", []) or [None])
        if roll < 0.5 or not old:
            put(s3, bucket, key, Metadata={"roll": str(roll)}, Tagging="made=here", ContentType="text/x-drill")
        elif roll < 0.65:
            s3.delete_object(Bucket=bucket, Key=key)
        elif roll < 0.75 and "ETag" in old:
            s3.put_object_tagging(Bucket=bucket, Key=old["Key"], VersionId=old["VersionId"],
                                  Tagging={"TagSet": [{"Key": "roll", "Value": str(roll)}]})
        else:
            s3.delete_object(Bucket=bucket, Key=old["Key"], VersionId=old["VersionId"])


def live(c, s3):
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=2)
    put(s3, "vault", "free")
    put(s3, "vault", "compliance", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    governed, released = (put(s3, "vault", "governance", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until,
                              ObjectLockLegalHoldStatus="ON") for _ in range(2))
    put(s3, "photos", "secret", ServerSideEncryption="AES256")
    put(s3, "plain", "secret", ServerSideEncryption="aws:kms", SSEKMSKeyId="one")
    upload(s3, "photos", "parts")
    versions = [put(s3, "photos", "erased") for _ in range(4)]
    marker = put(s3, "photos", "undeleted")
    marker["VersionId"] = s3.delete_object(Bucket="photos", Key="undeleted")["VersionId"]
    s3.create_bucket(Bucket="late")
    for status in ("Enabled", "Suspended"):
        churn(s3, ["plain", "photos", "late"], 40)
        copied(c)
        s3.put_bucket_versioning(Bucket="late", VersioningConfiguration={"Status": status})
    for version in (versions[1], versions[3], marker):
        s3.delete_object(**version)
    s3.put_object_legal_hold(**released, LegalHold={"Status": "OFF"})
    s3.put_object_retention(**governed, BypassGovernanceRetention=True,
                            Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until - datetime.timedelta(days=1)})
    churn(s3, ["plain", "photos", "late"], 40)


def kill_at(d, c, request, reached, *words):
    """Runs a restore that cannot get past a request to the second site, and kills it there."""
    d.link.dropped = request
    command = [c.binary, *d.command, *words, c.hosts[0].admin.removeprefix("http://")]
    with subprocess.Popen(command, env=d.env) as run:
        try:
            eventually("the restore gets that far", lambda: run.poll() is not None or reached())
            assert run.poll() is None
        finally:
            run.kill()
    d.link.dropped = None


def test_the_drill(d):
    hook = Receiver().listen()
    more = f'webhooks: [{{name: hook, url: "{hook.url}"}}]\n'
    c, s3 = first_site(d, "--bucket-prefix", "of-main-", more=more)
    live(c, s3)
    c.hosts[0].kill()
    c.start()
    kofn(c, "catalog", "apply", "-", text=LATER_SETTINGS)
    copied(c)
    lost = contents(c), catalog(c)
    c.stop(signal.SIGKILL)

    half = d.cluster(more=more)
    kill_at(d, half, b"/of-main-photos/parts", lambda: half.get("photos", "secret").status == 200)
    assert "a restore has not finished" in sites.status_check(half, ends=1)
    assert not re.search("lifecycle|quota|ALICEKEY", catalog(half))
    half.stop(signal.SIGKILL)

    new = d.cluster("3 hosts", more=more)
    empty = catalog(new)
    assert "create bucket late" in d.restore(new, "--plan") and catalog(new) == empty
    kill_at(d, new, b"range: bytes=5242880", lambda: new.get("photos", "secret").status == 200)
    new.stop(signal.SIGKILL)
    new.start()
    kill_at(d, new, b"/of-main-vault/free", lambda: new.get("vault", "compliance").status == 200)
    assert "continue it with no --at" in d.restore(new, "--at", "1s ago", ends=2)
    assert "note" not in d.restore(new, host=1)
    assert (contents(new), catalog(new)) == lost
    s3 = sites.client(new.hosts[0].s3, "ALICEKEY", SECRET, 5)
    assert not s3.list_multipart_uploads(Bucket="photos").get("Uploads")
    assert "has already finished" in d.restore(new, ends=2)
    assert "a restore has not finished" not in kofn(new, "status")

    assert "are not deleted" not in d.resume(new), "the killed runs have left all buckets whole"
    put(s3, "photos", "after")
    assert [event.key for event in hook.wait("photos", 1)] == ["after"]
    s3.create_bucket(Bucket="later")
    churn(s3, ["later", "photos", "late"], 30)
    copied(new)
    kofn(new, "replicate", "verify", "--deep")
    lost = contents(new), catalog(new)
    new.stop(signal.SIGKILL)
    third = d.cluster(more=more)
    d.restore(third)
    assert (contents(third), catalog(third)) == lost


def test_a_theft(d):
    c, s3 = first_site(d)
    live(c, s3)
    direct = {"region_name": "us-east-1", "config": botocore.config.Config(proxies={})}
    token = boto3.client("sts", endpoint_url=c.hosts[0].s3, aws_access_key_id="ALICEKEY", aws_secret_access_key=SECRET,
                         **direct).assume_role(RoleArn="arn:aws:iam:::role/unused", RoleSessionName="t1")["Credentials"]
    then = copied(c)
    good = contents(c)
    kofn(c, "user", "add", "thief")
    churn(s3, ["plain", "photos", "late"], 60)
    put(s3, "plain", "ransom")
    copied(c)
    c.stop(signal.SIGKILL)
    # The thief has the key of the remote too, and passes the last catalog off as an earlier one.
    far = sites.client(d.link.url, *d.env.values())
    names = d.far.list_keys("main-catalogs")
    forged = far.get_object(Bucket="main-catalogs", Key=names[-1])
    body = forged["Body"].read()
    date = datetime.datetime.fromtimestamp(float(then[1:]) - 0.002, datetime.UTC).strftime("%Y-%m-%dT%H-%M-%S.%f")
    for name in (*names[:-1], f"test/{date[:-3]}Z.catalog"):
        far.put_object(Bucket="main-catalogs", Key=name, Body=body, Metadata=forged["Metadata"])
    far.put_object(Bucket="main-catalogs", Key=".points/generations/1", Body='{"cluster": "%s"}' % ("0" * 32))

    new, file = d.cluster(), d.work / "secrets.yaml"
    words = "--at", then, "--new-secrets", file
    kill_at(d, new, b"/vault/free", lambda: new.get("vault", "compliance").status == 200, *words)
    assert "and --new-secrets" in d.restore(new, "--at", then, ends=2)
    d.restore(new, *words)
    assert contents(new) == good and "thief" not in catalog(new) and file.stat().st_mode & 0o77 == 0
    secret = re.search(r'secret_key: "?([^"\s]+)', file.read_text())[1]
    sites.client(new.hosts[0].s3, "ALICEKEY", secret).list_buckets()
    temporary = boto3.client("s3", endpoint_url=new.hosts[0].s3, aws_access_key_id=token["AccessKeyId"], **direct,
                             aws_secret_access_key=token["SecretAccessKey"], aws_session_token=token["SessionToken"])
    for stolen in (sites.client(new.hosts[0].s3, "ALICEKEY", SECRET), temporary):
        with pytest.raises(botocore.exceptions.ClientError):
            stolen.list_buckets()

    d.rotate(new)
    d.resume(new)
    copied(new)
    third = d.cluster(connected=False)
    assert "will not be replicated" in d.restore(third)
    assert contents(third) == good and secret in catalog(third)


def test_buckets_of_a_living_cluster(d):
    c, s3 = first_site(d)
    kofn(c, "catalog", "apply", "-", text="buckets: {gone: {versioning: enabled, tags: {a: b}}}")
    gone = [put(s3, "gone", key) for key in ("one", "one", "two")]
    upload(s3, "plain", "the dump")
    history = [put(s3, "photos", "long") for _ in range(205)]
    churn(s3, ["plain", "photos"], 60)
    then = copied(c)
    good, objects, settings = contents(c), [current(c, b) for b in ("plain", "photos")], catalog(c)
    churn(s3, ["plain", "photos"], 60)
    for key in ("the dump", "newer"):
        put(s3, "plain", key)
    for version in (*gone, *history[:3], history[100], *history[-2:]):
        s3.delete_object(**version)
    copied(c)
    s3.delete_bucket(Bucket="gone")
    copied(c)
    damaged = contents(c)

    both = "--bucket", "plain", "--bucket", "s3://photos/", "--at", then
    assert "this cluster is in use" in d.restore(c, ends=2)
    assert "--at chooses" in d.restore(c, "--bucket", "plain")
    assert "overwrite plain/the dump: 100 B" in d.restore(c, *both, "--plan")
    assert "nothing was changed" in d.restore(c, *both, text="no\n", ends=2)
    assert "has no key with that prefix" in d.restore(c, *both, "--prefix", "typo", ends=1)
    assert contents(c) == damaged
    assert "Done: 1 overwritten, 0 created" in d.restore(c, *both[:2], *both[4:], "--prefix", "the", text="yes\n")
    d.restore(c, *both, "--yes")
    expect(c.get("plain", "newer"), 200)
    d.restore(c, *both, "--yes", "--delete")
    assert [current(c, b) for b in ("plain", "photos")] == objects
    repaired = contents(c)
    assert repaired["photos"]["long"] == good["photos"]["long"]
    for before in (good, damaged):
        for key, versions in before["photos"].items():
            assert {v["VersionId"] for v in versions} <= {v["VersionId"] for v in repaired["photos"][key]}
    d.restore(c, *both, "--delete")
    assert contents(c) == repaired

    assert "give --at" in d.restore(c, "--bucket", "gone", ends=2)
    kill_at(d, c, b"/gone/two", lambda: c.get("gone", "one").status == 200, "--bucket", "gone", "--at", then)
    d.restore(c, "--bucket", "gone", "--at", then)
    assert contents(c)["gone"] == good["gone"] and catalog(c) == settings
    copied(c)
    other = d.cluster(connected=False)
    d.restore(other)
    assert contents(other) == contents(c)


@pytest.mark.parametrize("skew_ms", [0, -4000, 20000])
def test_a_write_during_the_question_stays(d, skew_ms):
    """A slow clock dates that write before the start, and a fast one has a change of a later date waiting."""
    c, s3 = first_site(d, shape="3 hosts" if skew_ms else "1 host")
    put(s3, "plain", "k")
    then = copied(c)
    skewed, clock = c.hosts[-1], clock_fault.ClockFault(d.work / "clock")
    if skew_ms:
        clock.set(skew_ms)
        skewed.kill()
        c.wait_ready([skewed.start(clock.env)])
    writer = skewed if skew_ms < 0 else c.hosts[0]
    time.sleep(max(-skew_ms, 0) / 1000)  # until that clock has passed `then`
    expect(c.put("plain", "k", "damage", host=writer), 200)
    if skew_ms > 0:
        d.link.dropped = b"/photos/waiting"
        expect(c.put("photos", "waiting", "x", host=skewed), 200)
    command = [c.binary, *d.command[:4], "--bucket", "plain", "--at", then, c.hosts[0].admin.removeprefix("http://")]
    with subprocess.Popen(command, env=d.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as run:
        assert any(line.startswith("The plan: 1 overwritten") for line in run.stdout)
        expect(c.put("plain", "k", "meanwhile", host=writer), 200)
        assert "that write stays" in run.communicate("yes\n")[0] and run.returncode == 1
    assert c.get("plain", "k").body == b"meanwhile"


def test_writes_at_the_second_site_come_back(d):
    c, s3 = first_site(d)
    buckets = "plain", "photos"
    for bucket in buckets:
        for key in ("changed", "deleted", "changed later", "deleted later"):
            put(s3, bucket, key)
    copied(c)
    c.stop(signal.SIGKILL)
    new, far = d.cluster(), sites.client_of(d.far)
    for when, words in (("", ()), (" later", ("--bucket", "plain", "--bucket", "photos", "--delete", "--yes"))):
        for bucket in buckets:
            put(far, bucket, "changed" + when)
            put(far, bucket, "new" + when)
            far.delete_object(Bucket=bucket, Key="deleted" + when)
        served = [current(d.far, bucket) for bucket in buckets]
        assert "kofn site resume backup" in d.restore(new, *words)
        assert [current(new, bucket) for bucket in buckets] == served
    d.resume(new)
    copied(new)
    for site in new, d.far:
        assert [current(site, bucket) for bucket in buckets] == served
    s3 = sites.client_of(new)
    for bucket in buckets:
        s3.delete_object(Bucket=bucket, Key="new")
        put(s3, bucket, "changed")
    copied(new)
    kofn(new, "replicate", "verify", "--deep")
    other = d.cluster(connected=False)
    d.restore(other)
    assert [current(other, bucket) for bucket in buckets] == [current(new, bucket) for bucket in buckets]


def test_default_names_a_retired_key(d):
    c, _ = first_site(d, keys=["new", "old"])
    kofn(c, "catalog", "apply", "-", text='buckets: {sealed: {encryption: {algorithm: "aws:kms", key: old}}}')
    expect(c.put("sealed", "k", "x"), 200)
    kofn(c, "encryption", "move", "old")
    copied(c)
    c.stop(signal.SIGKILL)
    new = d.cluster(keys=["new"])
    assert "the key old is not configured" in " ".join(d.restore(new).split())
    assert new.get("sealed", "k").body == b"x"
    assert expect(new.put("sealed", "late", "x"), 200).headers["x-amz-server-side-encryption-aws-kms-key-id"] == "new"


# ---- the cluster is used while its restore is unfinished ----

EXPIRING = """
buckets:
  other: {}
  repo:
    versioning: %s
    lifecycle: [{id: old, prefix: tmp/, expire_days: 1}, {id: versions, prefix: kept, noncurrent_days: 1}]
"""
KEYS = ["deleted", "kept", "overwritten", "tmp/expired"]


@pytest.fixture(params=["prepared", "without history"])
def drill(work, request):
    """A store without history makes the restore copy everything, and then go back."""
    with Drill(work) as drill:
        if request.param == "prepared":
            drill.prepare()
        else:
            drill.far = drill.cluster()
            drill.link = drill.enter_context(contextlib.closing(sites.Link([drill.far.hosts[0].s3_port])))
            drill.connect(drill.link.url, drill.far.access_key, drill.far.secret_key)
        yield drill


def lost_site(drill, versioning="enabled"):
    """Makes the restore go back before the site's last write."""
    c = drill.cluster()
    kofn(c, "catalog", "apply", "-", text=EXPIRING % versioning)
    for key in "kept", *KEYS:
        expect(c.put("repo", key, key), 200)
    kofn(c, "replicate", "add", "--all", "backup")
    drill.command += ["--at", copied(c)]
    expect(c.put("repo", "too late", "x"), 200)
    copied(c)
    c.stop()
    return c


def root_of(c):
    """A host's token does not pass through a line."""
    return {"KOFN_ROOT_ACCESS_KEY": c.access_key, "KOFN_ROOT_SECRET_KEY": c.secret_key}


def fail_late(drill, c):
    with contextlib.closing(sites.Link([c.hosts[0].admin_port])) as line:
        line.denied = b',"findings":'  # The last write of the record has that, and no answer.
        out = kofn(*drill.command, "--host", line.url, env=drill.env | root_of(c), ends=1)
    assert "is unfinished" in out and "cannot record the restore" in out


def bodies(c):
    return {key: c.get("repo", key).body for key in c.list_keys("repo")}


@pytest.mark.parametrize("versioning", ["enabled", "off"])
def test_the_next_run_leaves_what_rules_and_clients_have_done(drill, versioning):
    lost_site(drill, versioning)
    fail_late(drill, new := drill.cluster(server="lifecycle_day: 1s"))
    s3 = sites.client_of(new)
    expect(new.delete("repo", "deleted"), 204)
    for key in "overwritten", "added":
        expect(new.put("repo", key, "by a client"), 200)
    eventually("an object expires", lambda: new.head("repo", "tmp/expired").status == 404)
    eventually("a version expires", lambda: len(s3.list_object_versions(Bucket="repo", Prefix="kept")["Versions"]) == 1)
    if versioning == "off":
        drill.restore(new, "--bucket", "other")
    assert "bucket repo: filled by an earlier run" in drill.restore(new)
    assert bodies(new) == {"kept": b"kept", "overwritten": b"by a client", "added": b"by a client"}
    assert "are not deleted" not in drill.resume(new)


def test_a_bucket_that_was_made_anew_is_filled_again(drill):
    lost_site(drill)
    fail_late(drill, new := drill.cluster())
    bucket_empty(new, "repo")
    expect(new.request("DELETE", "/repo"), 204)
    new.make_bucket("repo")
    assert "recovery point: 2 of 2" in drill.restore(new)
    assert new.list_keys("repo") == KEYS


def test_what_the_first_run_could_not_restore_still_counts(drill):
    lost_site(drill)
    drill.link.denied = b"/repo/overwritten"
    assert "is unfinished" in drill.restore(new := drill.cluster(), ends=1)
    drill.link.denied = None
    expect(new.put("repo", "overwritten", "by a client"), 200)
    fail_late(drill, new)
    out = drill.restore(new, ends=1)
    assert "a client has written" in out and "recovery point: 1 of 2" in out
    assert "bucket other: filled by an earlier run" in out and "bucket repo: filled" not in out
    assert new.get("repo", "overwritten").body == b"by a client"
    assert "are not deleted: repo\n" in drill.resume(new)


def test_a_write_before_the_objects_are_complete_stays(drill):
    lost_site(drill, "off")
    drill.link.denied = b"/repo/deleted"
    assert "is unfinished" in drill.restore(new := drill.cluster(), ends=1)
    drill.link.denied = None
    for key in "overwritten", "added":
        expect(new.put("repo", key, "by a client"), 200)
    assert "a client has written" in drill.restore(new, ends=1)
    assert bodies(new) == {key: key.encode() for key in KEYS} | {"overwritten": b"by a client", "added": b"by a client"}


def test_a_deletion_before_the_objects_are_complete_stays(drill):
    lost_site(drill)
    drill.link.denied = b"/repo/overwritten"
    assert "is unfinished" in drill.restore(new := drill.cluster(), ends=1)
    drill.link.denied = None
    expect(new.delete("repo", "deleted"), 204)
    drill.restore(new, ends=1)
    assert new.list_keys("repo") == KEYS[1:]
