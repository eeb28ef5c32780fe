"""test_replicate_late.py: a write of replication gets no answer, and reaches the target after newer ones.

A target that honours its condition must refuse it. At any target, `wait` must undo what it has changed. A real store
whose programs are not in PATH is skipped."""
import contextlib

import pytest

import real_stores
import sites
from cluster import LONG, Cluster
from program import kofn
from real_stores import PAIR, Ceph, Garage, Minio, MinioKms, Rclone, Seaweed
from wire import CLUSTERS, eventually, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250)]

# The late write, and the key's state before and after it. None is a DELETE.
CASES = {"new": ([], b"late", b"next"), "overwritten": ([b"old"], b"late", b"next"),
         "recreated": ([b"old"], None, b"next"), "deleted": ([], b"late", None)}
ALL = {"new", "overwritten", "recreated"}
PUTS = {"new", "overwritten"}
# The late writes that each store refuses without versioning and with it, as docs/reference/stores.md says.
REFUSES = {Minio: (PUTS, PUTS), MinioKms: (PUTS, PUTS), Seaweed: (ALL, ALL), Ceph: (PUTS, ()), Garage: ((), ()),
           Rclone: ((), ())}


def write(s3, bucket, key, body):
    if body is None:
        s3.delete_object(Bucket=bucket, Key=key)
    else:
        s3.put_object(Bucket=bucket, Key=key, Body=body)


def read(s3, bucket, key):
    with contextlib.suppress(s3.exceptions.NoSuchKey):
        return s3.get_object(Bucket=bucket, Key=key)["Body"].read()
    return None


def delay(c, link, bucket, key):
    """Returns the request that would have copied the late write."""
    ours, (before, late, after) = sites.client_of(c), CASES[key]
    for body in before:
        write(ours, bucket, key, body)
        kofn(c, "replicate", "wait", bucket)
    link.late, link.delayed = None, f"{'PUT' if late else 'DELETE'} /{bucket}/{key} ".encode()
    write(ours, bucket, key, late)
    request = eventually("the copy is sent", lambda: link.late)
    write(ours, bucket, key, after)
    kofn(c, "replicate", "wait", bucket)
    return request


def check(work, remote, port, theirs, refuses, pairs):
    """`pairs` says whether source and target have versioning."""
    with Cluster(work / "near", **CLUSTERS["1 host"]) as c, contextlib.closing(sites.Link([port])) as link:
        sites.add_remotes(c, remote | {"url": link.url})
        ours = sites.client_of(c.start())
        for pair in pairs:
            bucket = "late-{:d}{:d}".format(*pair)
            for s3, versioned in zip((ours, theirs), pair, strict=True):
                s3.create_bucket(Bucket=bucket)
                if versioned:
                    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
            kofn(c, "replicate", "add", bucket, "far")
            for body in b"1", b"2", None, b"3":  # kofn finds out which conditions the store refuses.
                write(ours, bucket, "ordinary", body)
                kofn(c, "replicate", "wait", bucket)
            for key in CASES if any(pair) else sorted(PUTS):
                link.late = delay(c, link, bucket, key)
                link.deliver_late()
                assert key not in refuses[pair[1]] or read(theirs, bucket, key) == CASES[key][2], (bucket, key)
                kofn(c, "replicate", "wait", *[bucket] * pair[0])
                assert read(theirs, bucket, key) == CASES[key][2], (bucket, key)
        kofn(c, "replicate", "verify")


def test_kofn(work):
    with running("1 host") as far:
        check(work, sites.remote("far", far), far.hosts[0].s3_port, sites.client_of(far), (ALL, ALL),
              [(False, False), (False, True), (True, False), (True, True)])


def test_wait_with_a_catalog_and_no_time(work):
    """The rechecks make `wait` begin again, which must also ask for the catalog again."""
    (key_file := work / "catalog.key").touch(mode=0o600)
    key_file.write_text("the key of the catalog")
    with sites.linked(work, ["late"], catalog_bucket="catalogs", catalog_key_file=key_file, catalog_every="1d") as (
            c, far, link):
        far.make_bucket("catalogs")
        kofn(c, "replicate", "add", "late", "far")
        delay(c, link, "late", "new")
        assert c.hosts[0].admin_json("/admin/v1/replication?recheck=true")["rechecked"]
        kofn(c, "replicate", "wait", "--timeout", "60s")
        at_once = c, "replicate", "wait", "late", "--timeout", "0s"
        eventually("a poll succeeds", lambda: kofn(*at_once, ends=None).returncode == 0)


@pytest.mark.parametrize("denied", [b" /late?", b"versions"], ids=["bucket", "list"])
def test_a_recheck_that_fails_spares_clients(work, denied):
    """Clients have moved to the target, which shuts the source out for a while."""
    with sites.linked(work, ["late"]) as (c, far, link):
        theirs = sites.client_of(far)
        kofn(c, "replicate", "add", "late", "far")
        delay(c, link, "late", "new")
        copy = theirs.head_object(Bucket="late", Key="new")["VersionId"]
        write(theirs, "late", "new", b"a client's")
        theirs.delete_object(Bucket="late", Key="new", VersionId=copy)  # A scan would now send it again.
        link.denied = denied
        kofn(c, "replicate", "wait", "--timeout", "60s", ends=1)
        link.denied = None
        eventually("it works again", lambda: kofn(c, "replicate", "wait", ends=None).returncode == 0)
        assert read(theirs, "late", "new") == b"a client's"


def test_a_copy_deep_beneath_others_is_not_expected_on_top(work):
    """The target's newest 200 versions are a client's, so the old version is sent again and found present."""
    with sites.linked(work, ["deep"]) as (c, far, _):
        ours, theirs = sites.client_of(c), sites.client_of(far)
        ours.put_bucket_versioning(Bucket="deep", VersioningConfiguration={"Status": "Enabled"})
        write(ours, "deep", "key", b"old")
        kofn(c, "replicate", "add", "deep", "far")
        kofn(c, "replicate", "wait")
        for n in range(220):
            write(theirs, "deep", "key", b"%d" % n)
        write(ours, "deep", "key", b"new")
        kofn(c, "replicate", "wait", "--timeout", "60s")
        assert read(theirs, "deep", "key") == b"new"


@pytest.mark.parametrize("kind", REFUSES)
@pytest.mark.unshare("--net")
def test_store(work, kind):
    if kind.missing() or (kind is Ceph and not LONG):
        pytest.skip(f"PATH lacks {', '.join(kind.missing())}" if kind.missing() else "Ceph needs KOFN_TEST_LONG=1")
    with real_stores.started(kind, work / "store") as store:
        check(work, {"name": "far", "access_key": PAIR[0], "secret_key": PAIR[1]}, real_stores.PORT, store.s3,
              REFUSES[kind], [(False, False), (True, store.versioning)])
