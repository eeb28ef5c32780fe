"""test_site_damage.py: losses at either site. A backup keeps what damage takes, and a restore names what it lacks."""
import concurrent.futures
import random
import re
import shutil
import signal
import threading
import time

import pytest

import hand_back
import real_minio
import sites
from drill import Drill, contents, copied, current
from heal_bed import says
from odd_store import Bucket, odd_store
from program import kofn
from stranding import accept, destroy, replace
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(1100)]

BUCKETS = "plain", "photos"
ROUNDS_S = 300  # for a few rounds of the rolling comparison


@pytest.fixture
def d(work):
    with Drill(work) as d:
        d.prepare()
        yield d


def missing(said):
    """Returns BUCKET/KEY and the version of each finding about an object."""
    return sorted(re.findall(r"(?m)^missing: object (\S+?)(?:, version (\S+))?: ", said))


def compares_often(d):
    d.remote["catalog_every"] = "1s"  # The rolling comparison takes 60 times as long for a round.


def damaged_site(d):
    """Returns a cluster that has lost every object, and the versions and current objects that it had."""
    c = d.cluster("3 hosts")
    kofn(c, "catalog", "apply", "-", text="buckets: {plain: {}, photos: {}}")
    kofn(c, "replicate", "add", "--all", "backup", "--force")
    s3 = sites.client_of(c)
    for key in ("before versioning", "one", "two", "two"):
        for bucket in BUCKETS:
            s3.put_object(Bucket=bucket, Key=key, Body=key * 100_000)
        copied(c)
        s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    good, objects = contents(c), [current(c, bucket) for bucket in BUCKETS]
    dead = "n2/d1", "n3/d1"
    destroy(c, dead)
    replace(c, dead)
    # This order brings no quorum back, so it shows what the hosts know before the loss can be recorded.
    assert c.hosts[0].request_admin("POST", "/admin/v1/lost/accept?drive=n1/d1")[0] == 200
    eventually("any host's scan would know", lambda: all((h.dir / "state/damage.pending").exists() for h in c.hosts))
    accept(c)
    return c, good, objects


def test_objects_that_are_given_up(d):
    c, good, objects = damaged_site(d)
    s3 = sites.client_of(c)
    says(c, "kofn lost list", "status")
    repair = "--bucket", "plain", "--bucket", "photos", "--yes"
    assert "kofn lost forget" in d.restore(c, *repair, ends=1)
    kofn(c, "lost", "forget", "--yes")
    assert contents(c) == {"plain": {}, "photos": {}}

    for bucket in BUCKETS:
        expect(c.put(bucket, "later", "x"), 200)
    copied(c)
    # The target refuses these deletions, so that a scan stands in for them.
    kofn(d.far, "key", "disable", "backup-main")
    d.far.stop()  # Its workers may still have the access key in their caches.
    d.far.start()
    expect(c.delete("plain", "later"), 204)
    s3.delete_object(Bucket="photos", Key="later", VersionId=s3.head_object(Bucket="photos", Key="later")["VersionId"])
    for bucket in BUCKETS:
        kofn(c, "replicate", "wait", bucket, ends=1)
    kofn(d.far, "key", "enable", "backup-main")
    for bucket in BUCKETS:
        kofn(c, "replicate", "resync", bucket)
    eventually("the target takes copies again", lambda: not any(t["error"] for t in sites.targets(c.hosts[0], "")))
    copied(c)
    assert "lost by damage" in kofn(c, "replicate", "verify")

    new = d.cluster(connected=False)
    d.restore(new)
    assert contents(new) == good
    d.restore(c, *repair)
    assert contents(c)["photos"] == good["photos"] and [current(c, bucket) for bucket in BUCKETS] == objects


@real_minio.needed
@pytest.mark.unshare("--net")
def test_at_another_store(work):
    with real_minio.started(work) as minio, Drill(work) as d:
        d.connect(minio.url, *real_minio.ROOT)
        c, _, objects = damaged_site(d)
        kofn(c, "lost", "forget", "--yes")
        for bucket in BUCKETS:
            kofn(c, "replicate", "resync", bucket)
        copied(c)
        d.restore(c, "--bucket", "plain", "--bucket", "photos", "--yes")
        assert [current(c, bucket) for bucket in BUCKETS] == objects


@real_minio.needed
@pytest.mark.unshare("--net")
def test_the_replica_of_a_deleted_version_hides_no_loss(work):
    with real_minio.started(work) as minio, Drill(work) as d:
        d.connect(minio.url, *real_minio.ROOT)
        s3, place = sites.client_of(c := d.cluster(keys=[])), {"Bucket": "repo", "Key": "k"}
        kofn(c, "catalog", "apply", "-", text="buckets: {repo: {versioning: enabled}}")
        ids = [s3.put_object(**place, Body=body)["VersionId"] for body in ("lost", "deleted", "current")]
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        copied(c)
        s3.delete_object(**place, VersionId=ids[1])
        copied(c)
        c.stop()
        oldest = re.findall(b"<VersionId>(.*?)<", minio.ask("GET", "/repo?versions"))[-1]
        minio.ask("DELETE", f"/repo/k?versionId={oldest.decode()}")
        new = d.cluster(connected=False)
        for words in ["--plan"], []:
            assert missing(d.restore(new, *words, ends=1)) == [("repo/k", ids[0])]


def test_write_that_a_trust_undoes(d):
    compares_often(d)
    c = d.cluster()
    drives = c.hosts[0].drives
    c.make_bucket("photos")
    sites.client_of(c).put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    expect(c.put("photos", "revived", "x"), 200)
    kofn(c, "replicate", "add", "--all", "backup")
    copied(c)
    c.stop()
    for drive in drives:
        shutil.copytree(drive, drive.with_suffix(".copy"))
    c.start()
    expect(c.put("photos", "undone", "x"), 200)
    expect(c.delete("photos", "revived"), 204)
    copied(c)
    c.stop()
    for drive in drives:
        shutil.rmtree(drive)
        drive.with_suffix(".copy").rename(drive)
    starts = c.hosts[0].log_text().count("serving S3")
    c.hosts[0].start()
    eventually("the host runs", lambda: c.hosts[0].log_text().count("serving S3") > starts)
    for drive in drives:
        assert "`kofn replicate verify`" in kofn(c, "drive", "check", f"n1/{drive.name}", "--trust", "--yes")
    c.wait_ready()
    expect(c.get("photos", "undone"), 404)
    copied(c)
    eventually("the comparison has found the hidden object", lambda: "revived" in d.far.list_keys("photos"), ROUNDS_S)
    kofn(c, "replicate", "resync", "photos")
    copied(c)
    new = d.cluster(connected=False)
    d.restore(new)
    assert new.list_keys("photos") == ["revived", "undone"]
    assert "lost by damage" in kofn(c, "replicate", "verify")
    expect(c.delete("photos", "undone"), 204)
    copied(c)
    new = d.cluster(connected=False)
    d.restore(new)
    expect(new.get("photos", "undone"), 404)


def test_a_time_that_has_expired(d):
    c = d.cluster()
    c.make_bucket("plain")
    kofn(c, "replicate", "add", "--all", "backup")
    expect(c.put("plain", "k", "x"), 200)
    copied(c)

    def repair(days, *words, ends):
        return kofn(c, *d.command[:4], "--bucket", "plain", "--at", f"@{time.time() - days * 86400:.0f}", *words,
                    env=d.env, ends=ends)

    assert "nothing is changed" in repair(29, "--delete", "--yes", ends=1)
    assert "only for 30 days" in repair(31, "--delete", "--yes", ends=2)
    assert "only for 30 days" in repair(31, "--force", ends=1)
    expect(c.get("plain", "k"), 200)


def erase(far, bucket, prefix="", most=None):
    s3 = sites.client_of(far)
    for v in s3.list_object_versions(Bucket=bucket, Prefix=prefix).get("Versions", [])[:most]:
        s3.delete_object(Bucket=bucket, Key=v["Key"], VersionId=v["VersionId"])


def test_losses_at_the_target_and_failback(d):
    c = d.backed_up("one", "two")
    copied(c)
    for bucket in "repo", "main-catalogs":
        erase(d.far, bucket)
    copied(c)
    assert d.far.list_keys("repo") == ["one", "two"]

    d.link.denied = b"PUT /repo/"
    for key in "two", "unsent":
        expect(c.put("repo", key, "only here"), 200)
    expect(d.far.delete("repo", "one"), 204)
    assert "has no copy of it" in d.restore(c, "--bucket", "repo", "--delete", "--yes", ends=1)
    assert d.restore(c, "--bucket", "repo", "--yes", ends=1).count("has no copy of it") == 1
    sites.client_of(c).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
    expect(d.far.delete("repo", "two"), 204)
    assert "has no copy of it" in d.restore(c, "--bucket", "repo", "--prefix", "two", "--yes", ends=1)
    assert [c.get("repo", key).body for key in c.list_keys("repo")] == [b"only here"] * 2


def test_the_rolling_comparison_repairs_a_single_loss(d):
    compares_often(d)
    c = d.backed_up("one", "two")
    copied(c)
    erase(d.far, "repo", "two")
    eventually("it is sent again", lambda: d.far.list_keys("repo") == ["one", "two"], ROUNDS_S)
    copied(c)
    d.restore(d.cluster(connected=False), "--plan")


def test_a_lost_manifest_is_reported_and_replaced(d):
    compares_often(d)
    c, new = d.backed_up("one"), d.cluster(connected=False)
    copied(c)
    c.stop()
    for key in d.far.list_keys("main-catalogs"):
        if "/base/" in key:
            erase(d.far, "main-catalogs", key)
    assert "cannot be checked" in d.restore(new, ends=1)
    assert new.list_keys("repo") == ["one"]
    c.start()
    eventually("a base is back", lambda: any("/base/" in key for key in d.far.list_keys("main-catalogs")), ROUNDS_S)
    copied(c)
    d.restore(d.cluster(connected=False), "--plan")


def test_the_names_of_bases_are_used_again(d):
    c = d.backed_up("first")
    then = copied(c)
    for n in range(3):
        expect(c.put("repo", f"later{n}", "x"), 200)
        kofn(c, "replicate", "resync", "repo")
        copied(c)
    assert len([key for key in d.far.list_keys("main-catalogs") if "/base/" in key]) == 2
    erase(d.far, "repo", "first")
    assert missing(d.restore(d.cluster(connected=False), "--plan", "--at", then, ends=1)) == [("repo/first", "null")]


def burn_while_busy(c, buckets):
    """Writes, overwrites and deletes until a recovery point has been made meanwhile, and then kills the site."""
    def write():
        for n in range(400):
            for bucket in buckets:
                key = f"k{random.randrange(40)}"
                c.delete(bucket, key) if random.random() < 0.2 else c.put(bucket, key, random.randbytes(8))
            c.put("plain", f"folder{n % 50}/", b"")
            if burnt.wait(0.1):
                return

    burnt = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(write)
        copied(c)
        c.stop(signal.SIGKILL)
        burnt.set()


at_both_stores = pytest.mark.parametrize("store", [
    "kofn", pytest.param("minio", marks=[real_minio.needed, pytest.mark.unshare("--net")])])


def second_site(d, work, store):
    if store == "kofn":
        d.prepare()
        return sites.client_of(d.far)
    d.connect(url := d.enter_context(real_minio.started(work)).url, *real_minio.ROOT)
    return sites.client(url, *real_minio.ROOT)


@at_both_stores
def test_losses_after_the_base(work, store):
    with Drill(work) as d:
        far, c = second_site(d, work, store), d.backed_up("k1", "k2", keys=[])
        copied(c)
        for key in "recent", "k1", "folder/", "gone":
            expect(c.put("repo", key, ""), 200)
        copied(c)
        c.stop()
        c.start()
        for key in "gone", "k2":
            expect(c.delete("repo", key), 204)
        for key in "k1", "folder/":
            expect(c.put("repo", key, ""), 200)
        copied(c)
        c.stop()
        d.restore(new := d.cluster(connected=False), "--plan")
        place = {"Bucket": "repo", "Key": "recent"}
        far.delete_object(**place, VersionId=far.head_object(**place)["VersionId"])
        marker, = far.list_object_versions(Bucket="repo", Prefix="k2")["DeleteMarkers"]
        far.delete_object(Bucket="repo", Key="k2", VersionId=marker["VersionId"])
        assert missing(d.restore(new, "--plan", ends=1)) == [("repo/k2", ""), ("repo/recent", "null")]


@at_both_stores
def test_writes_at_the_second_site_are_no_loss(work, store):
    """Clients change each key there, some before the last point and some after it."""
    def fail_over(when):
        for bucket in "repo", "photos":
            far.put_object(Bucket=bucket, Key=f"{when}-new", Body="theirs")
            far.put_object(Bucket=bucket, Key=f"{when}-replaced", Body="theirs")
        if when == "late" or store != "minio":  # Before a point, MinIO's marker may be that of an expiry.
            far.delete_object(Bucket="deleted", Key=f"{when}-replaced")

    with Drill(work) as d:
        far, c = second_site(d, work, store), d.backed_up(keys=[])
        kofn(c, "catalog", "apply", "-", text="buckets: {photos: {versioning: enabled}, deleted: {}}")
        for bucket in "repo", "photos", "deleted":
            for key in "0", "early-replaced", "late-replaced":
                expect(c.put(bucket, key, "ours"), 200)
        copied(c)
        fail_over("early")
        expect(c.put("repo", "z", "x"), 200)
        copied(c)
        c.stop()
        fail_over("late")
        assert "3 of 3" in d.restore(new := d.cluster(connected=False))
        assert {new.get(bucket, key).body for bucket in ("repo", "photos")
                for key in ("early-new", "early-replaced", "late-new", "late-replaced")} == {b"theirs"}


@real_minio.needed
@pytest.mark.unshare("--net")
def test_an_older_version_of_the_same_size_hides_no_loss(work):
    with Drill(work) as d:
        far = second_site(d, work, "minio")
        copied(c := d.backed_up("oldest", "key", keys=[]))
        expect(c.put("repo", "key", "KEY"), 200)
        copied(c)
        far.delete_object(Bucket="repo", Key="key", VersionId=far.head_object(Bucket="repo", Key="key")["VersionId"])
        assert missing(d.restore(d.cluster(connected=False), "--plan", ends=1)) == [("repo/key", "null")]


@real_minio.needed
@pytest.mark.unshare("--net")
def test_a_marker_that_minio_drops_is_no_loss(work):
    with Drill(work) as d:
        second_site(d, work, "minio")
        c = d.backed_up("oldest", "key", keys=[])
        sites.client_of(c).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
        for _ in range(3):
            copied(c)
            expect(c.delete("repo", "key"), 204)
        copied(c)
        d.restore(d.cluster(connected=False))


def test_an_omitted_replica_is_named(d):
    c = d.cluster()
    kofn(c, "catalog", "apply", "-", text="buckets: {repo: {versioning: enabled}, other: {}}")
    kofn(c, "replicate", "add", "--all", "backup")
    copied(c)
    expect(sites.set_rules(c, "repo", sites.rule("backup/repo")), 200)
    expect(c.put("repo", "kept", "x", headers={"x-kofn-import-time": "2024-05-01T12:00:00.123Z"}), 200)
    copied(c)
    d.restore(new := d.cluster(connected=False), "--plan")
    now = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime())  # The sample asks only for the oldest object.
    replica = {"x-kofn-import-time": now, "x-kofn-import-replica": "true"}
    expect(c.put("repo", "omitted", "x", headers=replica | {"x-kofn-import-version-id": "received"}), 200)
    assert "omitted: it is a received replica" in kofn(c, "replicate", "wait", ends=1)
    expect(c.put("repo", "omitted", "y"), 200)  # The replica is now a noncurrent version.
    then = copied(c)
    assert "nothing is changed" in d.restore(c, "--bucket", "repo", "--at", then, "--delete", "--yes", ends=1)
    assert c.list_keys("repo") == ["kept", "omitted"]
    c.stop()
    for words in ["--plan"], []:
        assert missing(d.restore(new, *words, ends=1)) == [("repo/omitted", "received")]
    assert new.get("repo", "omitted").body == b"y"


@at_both_stores
def test_a_loss_in_a_busy_bucket(work, store):
    with Drill(work) as d:
        far = second_site(d, work, store)
        c, buckets = d.cluster(keys=[]), {"plain": {}, "photos": {"versioning": "enabled"}}
        kofn(c, "catalog", "apply", "-", text=f"buckets: {buckets}")
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        for bucket in buckets:
            for n in range(20):
                expect(c.put(bucket, f"k{n}", random.randbytes(8)), 200)
        copied(c)
        burn_while_busy(c, buckets)
        healthy = d.restore(new := d.cluster(connected=False))
        assert "everything of the recovery point: 2 of 2" in healthy

        keys = []
        for bucket in buckets:
            copies = {v["ETag"]: v for v in far.list_object_versions(Bucket=bucket)["Versions"]}
            objects = sites.client_of(new).list_objects_v2(Bucket=bucket, Prefix="k")["Contents"]
            lost = copies[random.choice(objects)["ETag"]]
            far.delete_object(Bucket=bucket, Key=lost["Key"], VersionId=lost["VersionId"])
            keys.append(f"{bucket}/{lost['Key']}")
        said = d.restore(d.cluster(connected=False), ends=1)
        assert [key for key, _ in missing(said)] == sorted(keys), said


def test_a_repair_keeps_what_the_backup_refused(d):
    c = d.backed_up("sent")
    copied(c)
    d.link.denied = b"PUT /repo/refused"
    expect(c.put("repo", "refused", "only here"), 200)
    kofn(c, "replicate", "wait", ends=1)

    def repair(*words):
        return d.restore(c, "--bucket", "repo", "--at", f"@{time.time() - 0.001:.3f}", *words, ends=None)

    eventually("a point counts the key", lambda: "could not be replicated: 1" in repair("--plan"))
    assert "that its backup lacks" in repair("--delete", "--yes")
    assert c.list_keys("repo") == ["refused", "sent"]


def test_a_full_scan_resumes(work):
    keys = [f"{n:02}" for n in range(24)]
    with sites.linked(work, ["repo"], connections=2, bandwidth="20KiB") as (c, far, _):
        for key in keys:
            expect(c.put("repo", key, bytes(10_000)), 200)
        kofn(c, "replicate", "add", "repo", "far")
        eventually("its progress is stored", lambda: sites.targets(c.hosts[0], "repo")[0]["compared"] > 4)
        c.stop(signal.SIGKILL)
        erase(far, "repo", keys[0])  # A scan that starts over would bring it back.
        c.start()
        copied(c)
        assert far.list_keys("repo") == keys[1:]


def test_a_surplus_hides_no_loss(d):
    c, new = d.backed_up("one", "two"), d.cluster(connected=False)
    copied(c)
    expect(c.put("repo", "two", "TWO"), 200)
    exact = copied(c)
    for key in "extra", "more":
        expect(d.far.put("repo", key, "x"), 200)
    expect(c.put("repo", "three", "x"), 200)
    then = copied(c)
    assert "1 of 1" in d.restore(d.cluster(connected=False))
    erase(d.far, "repo", "two", 1)  # An older version of the same size takes its place.
    assert missing(d.restore(new, "--plan", "--at", exact, ends=1)) == [("repo/two", "null")]
    erase(d.far, "repo", "one")
    assert missing(d.restore(new, "--plan", ends=1)) == [("repo/one", "null"), ("repo/two", "null")]
    assert "nothing is changed" in d.restore(c, "--bucket", "repo", "--at", then, "--delete", "--yes", ends=1)

    c.stop()
    points, = (key for key in d.far.list_keys("main-catalogs") if "/points/" in key)
    expect(d.far.put("main-catalogs", points, "garbage"), 200)
    assert "damaged or have another key: 1" in d.restore(new, "--plan", ends=1)
    erase(d.far, "main-catalogs", points)
    for words in (), ("--at", then):
        assert "not reached" in d.restore(new, "--plan", *words, ends=1)


def deletes_before_the_first_scan(d, origin="complete"):
    """The queue overflows while the backup is paused. So only that scan can find the deletions."""
    d.remote["queue_max"] = 1
    keys = [f"{n:03}" for n in range(8)]
    first = d.backed_up(*keys, keys=())
    kofn(first, "bucket", "create", "photos", "--versioning")
    s3 = sites.client_of(first)
    for key in keys:
        s3.put_object(Bucket="photos", Key=key, Body=key)
    for key in keys[::2]:
        s3.delete_object(Bucket="photos", Key=key)
    missed = s3.put_object(Bucket="photos", Key="missed", Body="x")
    then = copied(first)
    if origin == "rewound":
        s3.delete_object(Bucket="photos", Key="missed", VersionId=missed["VersionId"])
        copied(first)
        time.sleep(1)  # The restore reads the backup's clock in whole seconds.
    first.stop()
    if origin == "incomplete":
        d.link.denied = b"/photos/missed"
    d.restore(c := d.cluster(), "--force", *["--at", then] * (origin == "rewound"), ends=int(origin == "incomplete"))
    if origin == "incomplete":
        d.link.denied = None
    s3 = sites.client_of(c)
    listed = s3.list_object_versions(Bucket="photos")
    for v in listed["Versions"] + listed["DeleteMarkers"]:
        if v["IsLatest"]:
            s3.delete_object(Bucket="photos", Key=v["Key"], VersionId=v["VersionId"])
    for key in keys[1:]:
        s3.delete_object(Bucket="repo", Key=key)
    d.resume(c)
    eventually("the errors end", lambda: not any(t["error"] for t in sites.targets(c.hosts[0], "")))
    copied(c)
    notes = kofn(c, "replicate", "verify")
    said = d.restore(new := d.cluster(connected=False))
    doubtful = [key for key in new.list_keys("photos") if key not in keys[::2]]
    assert (new.list_keys("photos"), new.list_keys("repo")) == (sorted(keys[::2] + doubtful), keys[:1])
    assert "missed" in doubtful if origin == "incomplete" else not doubtful
    assert all(re.search(f"note +{key} .*bring it back", notes) for key in doubtful), notes
    assert not doubtful or "/photos has versions that the bucket did not have" in said


@pytest.mark.parametrize("origin", ["complete", "incomplete", "rewound"])
def test_deletions_before_the_first_scan(d, origin):
    deletes_before_the_first_scan(d, origin)


@real_minio.needed
@pytest.mark.unshare("--net")
def test_deletions_before_the_first_scan_at_another_store(work):
    with real_minio.started(work) as minio, Drill(work) as d:
        d.connect(minio.url, *real_minio.ROOT)
        deletes_before_the_first_scan(d)


def test_first_scan_keeps_what_a_restore_has_missed(d):
    first = d.backed_up("got", "missed")
    copied(first)
    first.stop()
    d.link.denied = b"/repo/missed"
    d.restore(c := d.cluster(), "--force", ends=1)
    d.link.denied = None
    assert c.list_keys("repo") == ["got"]
    d.resume(c)
    copied(c)
    d.restore(new := d.cluster(connected=False))
    assert new.list_keys("repo") == ["got", "missed"]


def refused(c, bucket):
    return {k["key"]: k["why"] for k in sites.targets(c.hosts[0], bucket)[0]["refused_keys"]}


def test_later_changes_that_a_restore_has_not_rewound(d):
    """Replicated markers give way once the restore has finished. A client's marker and all data stay."""
    keys = ["deleted", "failover", "replaced"]
    first = d.backed_up(*keys, "missed")
    sites.client_of(first).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Suspended"})
    copied(first)
    d.link.denied = b"/clock/"
    expect(first.delete("repo", "deleted"), 204)
    expect(first.put("repo", "replaced", "later"), 200)
    kofn(first, "replicate", "wait", ends=1)
    first.stop()
    d.link.denied = b"/repo/missed"
    d.restore(c := d.cluster(), ends=1)
    d.restore(c, "--force", ends=1)
    d.link.denied = None
    d.resume(c)
    expect(d.far.delete("repo", "failover"), 204)
    kofn(c, "replicate", "resync", "repo")
    kofn(c, "replicate", "wait", ends=1)
    assert list(refused(c, "repo")) == ["replaced"] and d.far.get("repo", "replaced").body == b"later"
    sites.client_of(c).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
    expect(c.put("repo", "replaced", "again"), 200)
    sites.client_of(c).delete_object(Bucket="repo", Key="replaced", VersionId="null")
    copied(c)
    d.restore(new := d.cluster(connected=False))
    assert new.list_keys("repo") == ["deleted", "missed", "replaced"]


def test_a_marker_stays_above_a_version_that_is_not_restored(d):
    s3 = sites.client_of(first := d.backed_up("k"))
    s3.put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
    missed = s3.put_object(Bucket="repo", Key="k", Body="missed")["VersionId"]
    s3.delete_object(Bucket="repo", Key="k")
    copied(first)
    first.stop()
    d.link.denied = f"versionId={missed}".encode()
    d.restore(c := d.cluster(), "--force", ends=1)
    d.link.denied = None
    d.resume(c)
    assert "a newer version and a delete marker" in kofn(c, "replicate", "wait", ends=1)
    assert (c.list_keys("repo"), d.far.list_keys("repo")) == (["k"], [])
    expect(c.delete("repo", "k"), 204)
    copied(c)


def test_a_loss_that_a_full_scan_leaves(work):
    def reply(method, target, headers, body):
        name, _, key = target[1:].partition("?")[0].partition("/")
        if method == "PUT" and not key:
            odd.buckets.setdefault(name, Bucket(versioned=name != "catalogs"))
            return 200, {}, b""
        answer = store_reply(method, target, headers, body)
        if forgets and key == "two":
            odd.buckets["repo"].versions[:] = odd.buckets["repo"].of("one")
        return answer

    with odd_store() as odd, Drill(work) as d:
        store_reply, odd.reply, forgets = odd.reply, reply, True
        d.connect(odd.url, "odd", "12345678")
        compares_often(d)
        kofn(c := d.cluster(keys=()), "catalog", "apply", "-", text="buckets: {repo: {versioning: enabled}, other: {}}")
        expect(c.put("repo", "one", "x"), 200)
        kofn(c, "replicate", "add", "--all", "backup", "--force")
        copied(c)
        expect(c.put("repo", "two", "x"), 200)
        eventually("the status shows it", lambda: sites.targets(c.hosts[0], "repo")[0].get("lacks_versions"), ROUNDS_S)
        assert "a restore of repo would lack" in kofn(c, "replicate", "wait", ends=1)
        assert "the backup lacks versions" in kofn(c, "status", ends=None)
        kofn(c, "replicate", "wait", "other")
        expect(c.put("repo", "one", "x"), 200)
        assert "a restore of repo would lack" in kofn(c, "replicate", "wait", ends=1)
        c.stop()
        assert "a restore of repo would lack" in kofn(c.start(), "replicate", "wait", ends=1)
        forgets = False
        kofn(c, "replicate", "resync", "repo")
        copied(c)


def test_an_undelete_without_history(work):
    with Drill(work) as d:
        far = d.cluster()
        d.connect(far.hosts[0].s3, far.access_key, far.secret_key)
        s3 = sites.client_of(c := d.backed_up("null"))
        s3.put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
        expect(c.put("repo", "named", "x"), 200)
        markers = {key: s3.delete_object(Bucket="repo", Key=key)["VersionId"] for key in ("named", "null")}
        copied(c)
        for key, marker in markers.items():
            s3.delete_object(Bucket="repo", Key=key, VersionId=marker)
        for _ in range(2):
            kofn(c, "replicate", "wait", ends=1)
            assert refused(c, "repo").keys() == markers.keys()
            kofn(c, "replicate", "resync", "repo")
        for key in markers:
            expect(c.put("repo", key, "again"), 200)
        copied(c)


def test_hand_back(d):
    hand_back.play(d, sites.client_of(d.far))


def test_hand_back_with_gaps(d):
    hand_back.play(d, sites.client_of(d.far), rebuilt=True, queue_max=5)


def test_hand_back_without_history(work):
    with Drill(work) as d:
        far = d.cluster()
        d.connect(far.hosts[0].s3, far.access_key, far.secret_key)
        hand_back.play(d, sites.client_of(far), records_deletions=False)


@real_minio.needed
@pytest.mark.unshare("--net")
def test_hand_back_at_another_store(work):
    with real_minio.started(work) as minio, Drill(work) as d:
        d.connect(minio.url, *real_minio.ROOT)
        hand_back.play(d, sites.client(minio.url, *real_minio.ROOT))
