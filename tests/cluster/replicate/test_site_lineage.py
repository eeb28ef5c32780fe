"""test_site_lineage.py: every record of a take-over has gone, and the target would keep no overwritten replica."""
import contextlib
import subprocess
import time

import pytest

import real_minio
import sites
from drill import Drill, copied, current
from program import kofn
from replaced import MARKER, assert_stays_out, markers, on_own_line, points_delete, replacement, successors
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(700)]

NEW = b"of the new one"
LINEAGE = "x-amz-meta-kofn-replaces"


def add_mirror(d):
    d.other_remotes = [{key: d.remote[key] for key in ("url", "access_key", "secret_key")} | {"name": "mirror"}]


@pytest.fixture
def d(work):
    with Drill(work) as d:
        d.far = d.cluster()
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        d.far.make_bucket("copy")
        yield d


def versioning_set(s3, bucket, *states):
    for status in states:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def replica(d):
    return d.far.get("copy", "key").body


def markers_delete(d):
    for marker in markers(d, "copy"):
        expect(d.far.delete("copy", marker), 204)


def catalogs_snapshot(d):
    """Returns a function that rolls the records of all clusters back to now, with their dates."""
    s3 = sites.client_of(d.far)
    versioning_set(s3, "catalogs", "Enabled")

    def roll_back():
        listed = s3.list_object_versions(Bucket="catalogs")
        for version in listed["Versions"] + listed.get("DeleteMarkers", []):
            if version["VersionId"] != "null":
                s3.delete_object(Bucket="catalogs", Key=version["Key"], VersionId=version["VersionId"])

    return roll_back


def take_over(c):
    assert "has taken" in kofn(c, "replicate", "resync", "--take-over")
    copied(c)


def upload(c, *bodies, **headers):
    s3, names = sites.client_of(c), {"Bucket": "repo", "Key": "key"}
    names["UploadId"] = s3.create_multipart_upload(**names, **headers)["UploadId"]
    parts = [{"PartNumber": n, "ETag": s3.upload_part(**names, PartNumber=n, Body=body)["ETag"]}
             for n, body in enumerate(bodies, 1)]
    s3.complete_multipart_upload(**names, MultipartUpload={"Parts": parts})


@pytest.mark.parametrize(("source", "target"), [(None, None), (None, "Suspended"), ("Suspended", "Enabled")])
def test_the_catalogs_are_rolled_back_with_their_dates(d, source, target):
    if target:
        versioning_set(sites.client_of(d.far), "copy", target)
    c, _ = on_own_line(d, "backup/copy", "backup/versioned", shape="1 host" if target else "3 hosts")
    if source:
        versioning_set(sites.client_of(c), "repo", source)
        copied(c)
    roll_back = catalogs_snapshot(d)
    c.stop()
    d.command += ["--latest"]
    new = replacement(d)
    assert "0 differences" in kofn(new, "replicate", "verify")
    new.stop()
    written = successors(d)
    roll_back()
    markers_delete(d)
    c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    eventually("the take-over is on record again", lambda: successors(d) == written)
    assert "taken replication over" in kofn(c, "replicate", "wait", ends=1)
    expect(c.put("repo", "key", "kept"), 200)
    take_over(c)
    assert replica(d) == b"kept"


def test_the_marker_has_gone_and_the_catalogs_are_out_of_reach(d):
    add_mirror(d)
    c, line = on_own_line(d, "backup/other", "mirror/copy")
    c.stop()
    replacement(d).stop()
    markers_delete(d)
    line.is_cut = True
    c.start()
    assert_stays_out(c, lambda: replica(d), "mirror/copy")
    c.stop()
    c.start()
    expect(c.put("repo", "another", "x"), 200)
    kofn(c, "replicate", "wait", "--timeout", "6s", ends=1)
    assert d.far.list_keys("copy") == ["key"]


def test_an_old_copy_from_the_first_seconds_is_put_back(d):
    """The original stops before it knows the date of its record."""
    c, _ = on_own_line(d, "backup/copy")
    c.stop()
    saved = {key: d.far.get("catalogs", key).body for key in d.far.list_keys("catalogs")}
    replacement(d).stop()
    for key in d.far.list_keys("catalogs"):
        if key not in saved:
            expect(d.far.delete("catalogs", key), 204)
        elif d.far.get("catalogs", key).body != saved[key]:
            expect(d.far.put("catalogs", key, saved[key]), 200)
    markers_delete(d)
    c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")


@pytest.mark.parametrize("change", ["delete marker", "large object", "scan"])
def test_other_ways_to_destroy_a_replica(d, change):
    c, _ = on_own_line(d, "backup/copy")
    if change == "delete marker":
        versioning_set(sites.client_of(c), "repo", "Enabled")
        copied(c)
    roll_back = catalogs_snapshot(d)
    c.stop()
    new, body = replacement(d), b"large" * 2_000_000
    upload(new, body)
    copied(new)
    new.stop()
    roll_back()
    markers_delete(d)
    c.start()
    if change == "delete marker":
        expect(c.delete("repo", "key"), 204)
    elif change == "large object":
        expect(c.put("repo", "key", bytes(1 << 20)), 200)
    else:
        kofn(c, "replicate", "resync", "repo")
    assert "replaced" in kofn(c, "replicate", "wait", ends=1)
    assert replica(d) == body


def test_a_rollback_to_an_earlier_hand_back(d):
    c, _ = on_own_line(d, "backup/copy")
    new = replacement(d)
    take_over(c)
    assert replica(d) == b"of the original"
    roll_back = catalogs_snapshot(d)
    c.stop()
    take_over(new)
    new.stop()
    roll_back()
    markers_delete(d)
    c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    expect(c.put("repo", "key", "kept"), 200)
    take_over(c)
    assert replica(d) == b"kept"


def test_a_marker_protects_what_the_successor_has_not_written(d):
    c, _ = on_own_line(d, "backup/copy")
    roll_back = catalogs_snapshot(d)
    c.stop()
    d.restore(new := d.cluster())
    copied(new)
    new.stop()
    roll_back()
    c.start()
    expect(c.put("repo", "key", "stale"), 200)
    assert "has been replaced" in kofn(c, "replicate", "wait", ends=1)
    assert replica(d) == b"of the original"


def test_status_and_verify_after_a_take_over(d):
    c, _ = on_own_line(d, "backup/copy")
    kofn(c, "replicate", "add", "--all", "backup")
    copied(c)
    new = replacement(d)
    assert "Every bucket" in kofn(new, "replicate", "status")
    expect(c.put("repo", "key", "stale"), 200)
    kofn(c, "replicate", "wait", ends=1)
    assert "Every bucket" not in kofn(c, "replicate", "status")
    advice = kofn(c, "replicate", "verify", ends=1)
    assert "replication is behind" not in advice and "--take-over" in advice


def test_a_target_may_refuse_that_marker(d):
    on_own_line(d, "backup/copy")[0].stop()
    line = d.enter_context(contextlib.closing(sites.Link([d.far.hosts[0].s3_port])))
    d.remote |= {"url": line.url}
    line.denied = b"PUT /copy/" + MARKER.encode()
    replacement(d)
    assert replica(d) == NEW and not markers(d, "copy")


def test_the_original_takes_over_without_knowing_from_whom(d):
    c, _ = on_own_line(d, "backup/copy")
    c.stop()
    new = replacement(d)
    new.stop()
    roll_back = catalogs_snapshot(d)
    points_delete(d)
    markers_delete(d)
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    take_over(c)
    c.stop()
    roll_back()
    new.start()
    expect(new.put("repo", "key", "stale"), 200)
    assert "replaced" in kofn(new, "replicate", "wait", ends=1)
    assert replica(d) == b"kept"


def test_the_successor_of_a_successor(d):
    """With a backup, a restore stops only the owner, and not the clusters before that."""
    add_mirror(d)
    c, line = on_own_line(d, "mirror/copy")
    kofn(c, "replicate", "add", "--all", "backup")
    copied(c)
    c.stop()
    first = replacement(d)
    first.stop()
    d.restore(last := d.cluster())
    expect(last.put("repo", "key", "for a moment"), 200)
    copied(last)
    expect(last.put("repo", "key", NEW), 200)
    copied(last)
    last.stop()
    markers_delete(d)
    line.is_cut = True
    c.start()
    assert_stays_out(c, lambda: replica(d), "mirror/copy")


def test_the_successor_resumes_an_upload(d):
    on_own_line(d, "backup/copy")[0].stop()
    line = d.enter_context(contextlib.closing(sites.Link([d.far.hosts[0].s3_port])))
    d.remote |= {"url": line.url}
    new, far, parts = replacement(d), sites.client_of(d.far), [bytes(5 << 20), b"the end"]
    line.dropped = b"partNumber=2"
    upload(new, *parts)

    def has_a_part():
        return any(far.list_parts(Bucket="copy", Key="key", UploadId=u["UploadId"]).get("Parts")
                   for u in far.list_multipart_uploads(Bucket="copy").get("Uploads", []))

    eventually("the first part has arrived", has_a_part)
    line.is_cut = True
    eventually("the target fails", lambda: "copy: failing" in kofn(new, "replicate", "status", ends=None))
    time.sleep(2)  # The target's clock is then read again.
    line.dropped, line.denied, line.is_cut = None, b"POST /copy/key?uploads", False
    copied(new)
    assert replica(d) == b"".join(parts) and LINEAGE in d.far.head("copy", "key").headers


def test_it_stays_out_of_restored_objects_and_of_other_targets(d):
    on_own_line(d, "backup/copy", "backup/versioned")[0].stop()
    new = replacement(d)
    assert LINEAGE in d.far.head("copy", "key").headers
    assert LINEAGE not in d.far.head("versioned", "key").headers
    kofn(new, "replicate", "rm", "repo", "backup/versioned")
    copied(new)
    new.stop()
    d.restore(last := d.cluster())
    assert current(last, "repo")["key"][::2] == (NEW, {})
    expect(last.put("repo", "key", "of the last one"), 200)
    copied(last)
    assert replica(d) == b"of the last one"


def test_a_stranger_may_write_the_same_key(d):
    """Its restore has replaced another cluster, or a client has written the metadata."""
    c, _ = on_own_line(d, "backup/copy")
    own = c.hosts[0].admin_json("/admin/v1/status")["cluster_id"]
    expect(d.far.put("copy", "key", "x", headers={
        LINEAGE: f"{'1' * 32}/1/22222222", "x-kofn-import-time": "2024-05-01T12:00:00.000Z",
        "x-kofn-import-replica": "true"}), 200)
    for body in "forged", "later":
        expect(c.put("repo", "key", body, headers={LINEAGE: f"{'1' * 32}/1/{own[:8]}"}), 200)
        copied(c)
        assert replica(d) == body.encode()


@real_minio.needed
@pytest.mark.unshare("--net")
@pytest.mark.parametrize("suspended", [False, True], ids=["plain", "suspended"])
def test_at_minio(work, suspended):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        minio = d.enter_context(real_minio.started(work))
        far = sites.client(minio.url, *real_minio.ROOT)
        d.connect(minio.url, *real_minio.ROOT)
        add_mirror(d)
        far.create_bucket(Bucket="copy")
        if suspended:
            versioning_set(far, "copy", "Enabled", "Suspended")

        def body():
            return far.get_object(Bucket="copy", Key="key")["Body"].read()

        c, line = on_own_line(d, "backup/other", "mirror/copy", keys=[])
        c.stop()
        new = replacement(d, keys=[])
        for words in (), ("--deep",):
            verified = kofn(new, "replicate", "verify", *words)
            assert "0 differences" in verified and MARKER not in verified
        new.stop()
        far.delete_object(Bucket="copy", Key=far.list_objects_v2(Bucket="copy", Prefix=".kofn")["Contents"][0]["Key"])
        line.is_cut = True
        c.start()
        assert_stays_out(c, body, "mirror/copy")
        line.is_cut = False
        expect(c.put("repo", "key", "kept"), 200)
        take_over(c)
        assert body() == b"kept"


def test_a_store_may_decode_a_clients_metadata(d):
    c, _ = on_own_line(d, "backup/copy")
    forged = f"{'1' * 32}/1/{c.hosts[0].admin_json('/admin/v1/status')['cluster_id'][:8]}"
    expect(c.put("repo", "key", "forged", headers={LINEAGE: f"=?UTF-8?Q?{forged}?="}), 200)
    copied(c)
    stored = d.far.head("copy", "key").headers
    assert stored[LINEAGE] == f"=?UTF-8?Q?{forged}?="
    expect(d.far.put("copy", "key", "forged", headers={
        LINEAGE: forged, "cache-control": stored.get("cache-control", ""), "x-kofn-import-replica": "true",
        "x-kofn-import-time": "2024-05-01T12:00:00.000Z", "x-kofn-import-repair": "true"}), 200)
    assert d.far.head("copy", "key").headers[LINEAGE] == forged
    expect(c.put("repo", "key", "later"), 200)
    copied(c)
    assert replica(d) == b"later"


CROWDED = {"2 KB": {"Metadata": {"m": "m" * 2030}},
           "2 KB and Cache-Control": {"Metadata": {"m": "m" * 2030}, "CacheControl": 'max-age=60, private="etag"'},
           "the same name": {"Metadata": {"kofn-replaces": "report.txt"}}}


def assert_protects_a_crowded_replica(d, far, headers, **options):
    def shown(s3, bucket):
        head = s3.head_object(Bucket=bucket, Key="key")
        return {name: head[name] for name in ("Metadata", "CacheControl") if name in head}

    add_mirror(d)
    c, line = on_own_line(d, "backup/copy", "mirror/second", **options)
    c.stop()
    new = replacement(d, **options)
    if "CacheControl" in headers:
        upload(new, NEW, **headers)
    else:
        sites.client_of(new).put_object(Bucket="repo", Key="key", Body=NEW, **headers)
    copied(new)
    assert shown(far, "copy")["Metadata"].items() >= headers["Metadata"].items()
    assert shown(far, "copy")["CacheControl"].startswith(headers.get("CacheControl", "kofn-replaces="))
    assert "0 differences" in kofn(new, "replicate", "verify")
    new.stop()
    for marker in far.list_objects_v2(Bucket="second", Prefix=MARKER)["Contents"]:
        far.delete_object(Bucket="second", Key=marker["Key"])
    line.is_cut = True
    c.start()
    assert_stays_out(c, lambda: far.get_object(Bucket="second", Key="key")["Body"].read(), "mirror/second")
    c.stop()
    d.restore(last := d.cluster(**options))
    assert shown(sites.client_of(last), "repo") == headers


def test_a_clients_metadata_of_the_same_name(d):
    d.far.make_bucket("second")
    assert_protects_a_crowded_replica(d, sites.client_of(d.far), CROWDED["the same name"])


@real_minio.needed
@pytest.mark.unshare("--net")
@pytest.mark.parametrize("case", CROWDED)
def test_metadata_without_room_at_minio(work, case):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        minio = d.enter_context(real_minio.started(work))
        far = sites.client(minio.url, *real_minio.ROOT)
        d.connect(minio.url, *real_minio.ROOT)
        for bucket in "copy", "second":
            far.create_bucket(Bucket=bucket)
        assert_protects_a_crowded_replica(d, far, CROWDED[case], keys=[])


def test_a_replica_that_cannot_be_read_is_not_overwritten(d):
    c, line = on_own_line(d, "backup/copy")
    line.denied = b"HEAD /copy/key"
    expect(c.put("repo", "key", "later"), 200)
    kofn(c, "replicate", "wait", "--timeout", "9s", ends=1)
    assert replica(d) == b"of the original" and "403" in kofn(c, "replicate", "status", ends=None)
    line.denied = None
    eventually("it is retried", lambda: replica(d) == b"later")
