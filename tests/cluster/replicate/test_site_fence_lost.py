"""test_site_fence_lost.py: the object that stops a replaced cluster expires, or someone deletes it."""
import contextlib
import email.utils
import subprocess
import time

import pytest

import real_minio
import sites
from drill import Drill, copied
from program import kofn
from replaced import (
    MARKER,
    assert_stays_out,
    catalogs_remove,
    markers,
    on_own_line,
    replacement,
    snapshot,
    successors,
    take_over_erase,
)
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(700)]

NEW = b"of the new one"


def add_mirror(d, url):
    d.other_remotes = [{key: d.remote[key] for key in ("access_key", "secret_key")} | {"name": "mirror", "url": url}]


def check_often(d):
    for remote in d.remote, *d.other_remotes:
        remote["catalog_every"] = "1s"


@pytest.fixture
def d(work):
    """The remote `backup` has the catalogs. `mirror` is the same store, without them."""
    with Drill(work) as d:
        d.far = d.cluster()
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        add_mirror(d, d.far.hosts[0].s3)
        yield d


def replica(d):
    return d.far.get("copy", "key").body


def overwrite(d, c):
    """Lets the replaced cluster return, replace the replica, and leave again."""
    c.start()
    expect(c.put("repo", "key", "stale"), 200)
    eventually("nothing stops the replaced cluster", lambda: replica(d) == b"stale")
    c.stop()


@pytest.mark.parametrize("notices", ["wait", "wait repo", "start", "idle"])
def test_a_marker_is_deleted(d, notices):
    c, line = on_own_line(d, "backup/other", "mirror/copy")
    c.stop()
    if notices == "idle":
        check_often(d)
    new = replacement(d, shape="3 hosts" if notices == "wait" else "1 host")
    line.is_cut = True
    if notices == "start":
        new.stop()
    expect(d.far.delete("copy", *markers(d, "copy")), 204)
    if notices == "idle":  # The replaced cluster might lose the race against the next check.
        eventually("the marker is back", lambda: markers(d, "copy"))
    else:
        overwrite(d, c)
    if notices == "start":
        new.start()
    kofn(new, "replicate", "wait", *notices.split()[1:])
    assert replica(d) == NEW
    c.start()
    assert_stays_out(c, lambda: replica(d), "mirror/copy")


def test_a_stale_version_at_a_kofn_is_reported(d):
    c, line = on_own_line(d, "backup/other")
    sites.client_of(c).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
    kofn(c, "replicate", "add", "repo", "mirror/copy")
    copied(c)
    c.stop()
    new = replacement(d)
    line.is_cut = True
    expect(d.far.delete("copy", *markers(d, "copy")), 204)
    overwrite(d, c)
    assert "key: a version from before the hand-back" in kofn(new, "replicate", "wait", ends=1)
    expect(new.put("repo", "key", NEW), 200)
    copied(new)
    assert replica(d) == NEW


@pytest.mark.parametrize("lost", ["marker", "successor", "both"])
def test_a_marker_that_was_seen_holds(d, lost):
    c, line = on_own_line(d, "backup/other", "mirror/copy")
    line.is_cut = True
    replacement(d).stop()
    assert_stays_out(c, lambda: replica(d), "mirror/copy")
    c.stop()
    if lost != "successor":
        expect(d.far.delete("copy", *markers(d, "copy")), 204)
    if lost != "marker":
        take_over_erase(d)
        line.is_cut = False
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    kofn(c, "replicate", "wait", "--timeout", "8s", ends=1)
    assert replica(d) == NEW
    line.is_cut = False
    assert "has taken" in kofn(c, "replicate", "resync", "--take-over")
    copied(c)
    assert replica(d) == b"kept"


def test_a_lost_marker_cannot_be_written_at_first(d):
    mirror = d.enter_context(contextlib.closing(sites.Link([d.far.hosts[0].s3_port])))
    add_mirror(d, mirror.url)
    on_own_line(d, "backup/other", "mirror/copy")[0].stop()
    new = replacement(d)
    placed = markers(d, "copy")
    mirror.denied = b"PUT /copy/" + MARKER.encode()
    expect(d.far.delete("copy", *placed), 204)
    assert "cannot write the marker" in kofn(new, "replicate", "wait", ends=1)
    mirror.denied = None
    copied(new)
    assert markers(d, "copy") == placed


def test_two_predecessors_lose_nothing(d):
    on_own_line(d, "backup/other", "mirror/copy")[0].stop()
    first = replacement(d)
    first.stop()
    d.restore(last := d.cluster(), "--catalog", "catalogs/")
    copied(last)
    assert len(markers(d, "copy")) == 2 and "stops a replaced cluster" not in last.hosts[0].log_text()


def test_a_request_for_a_marker_comes_late(d):
    c, _ = on_own_line(d, "backup/copy", denied=b" /catalogs/.points/")
    eventually("it asks for a marker", lambda: markers(d, "copy") and d.far.get("copy", "key").status == 200)
    spare = d.cluster()
    eventually("the catalog has the rule", lambda: "repo" in d.restore(spare, "--plan", ends=None))
    c.stop()
    expect(d.far.delete("copy", *markers(d, "copy")), 204)
    new = replacement(d)
    overwrite(d, c)
    copied(new)
    assert replica(d) == NEW
    c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")


def test_a_marker_outlives_the_successor(d):
    c, _ = on_own_line(d, "backup/other", "mirror/copy")
    c.stop()
    replacement(d).stop()
    take_over_erase(d)
    c.start()
    assert_stays_out(c, lambda: replica(d), "mirror/copy")


@pytest.mark.parametrize("away", ["stopped", "cut off"])
def test_a_marker_outlives_a_rollback(d, away):
    c, line = on_own_line(d, "backup/other", "mirror/copy")
    roll_back = snapshot(d)
    line.is_cut = True
    if away == "stopped":
        c.stop()
    replacement(d).stop()
    roll_back()
    if away == "stopped":
        line.is_cut = False
        c.start()
    else:
        eventually("it misses the remote", lambda: "cannot check" in kofn(c, "status", ends=None))
        line.is_cut = False
        eventually("it reads the remote", lambda: "cannot check" not in kofn(c, "status", ends=None))
    assert_stays_out(c, lambda: replica(d), "mirror/copy")


def test_the_successor_is_rolled_back(d):
    c, _ = on_own_line(d, "backup/copy")
    roll_back = snapshot(d)
    c.stop()
    new = replacement(d)
    new.stop()
    roll_back()
    c.start()
    expect(c.put("repo", "only there", "x"), 200)
    copied(c)
    c.stop()
    overwrite(d, c)
    new.start()
    kofn(new, "replicate", "wait", "repo")
    assert replica(d) == NEW and "only there" in d.far.list_keys("copy")
    c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")


def test_an_idle_cluster_writes_the_successor_again(d):
    on_own_line(d, "backup/copy")[0].stop()
    check_often(d)
    replacement(d)
    written = successors(d)
    expect(d.far.delete("catalogs", *written), 204)
    eventually("the object is back", lambda: successors(d) == written)


def test_wait_notices_that_the_catalogs_have_gone(d):
    c, _ = on_own_line(d, "backup/other", "mirror/copy")
    roll_back = snapshot(d)
    c.stop()
    d.remote["catalog_every"] = "1h"
    new = replacement(d)
    written = successors(d)
    roll_back()
    expect(d.far.delete("copy", *markers(d, "copy")), 204)
    overwrite(d, c)
    catalogs_remove(d.far)
    kofn(new, "replicate", "wait", "repo")
    assert replica(d) == NEW and successors(d) == written


@pytest.mark.parametrize("lost", ["object", "bucket"])
def test_a_successor_that_was_seen_holds(d, lost):
    c, _ = on_own_line(d, "backup/copy")
    new = replacement(d)
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    for cluster in c, new:
        cluster.stop()
    if lost == "object":
        take_over_erase(d)
    else:
        catalogs_remove(d.far)
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    assert "taken replication over" in kofn(c, "replicate", "wait", ends=1)
    assert replica(d) == NEW
    assert "has taken" in kofn(c, "replicate", "resync", "--take-over")
    copied(c)
    new.start()
    assert "taken replication over" in kofn(new, "replicate", "wait", ends=1)
    assert replica(d) == b"kept"


def test_a_replaced_cluster_is_used_elsewhere(d):
    c, _ = on_own_line(d, "backup/copy")
    replacement(d)
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    kofn(c, "replicate", "rm", "repo", "backup/copy")
    c.stop()
    config = c.hosts[0].config
    config.write_text(config.read_text().replace("catalogs", "elsewhere"))
    c.start()
    expect(c.put("repo", "key", "its own"), 200)
    kofn(c, "replicate", "add", "repo", "backup/another")
    copied(c)
    assert (d.far.get("another", "key").body, replica(d)) == (b"its own", NEW)


def test_what_expires_soon_is_written_again(d):
    link = d.enter_context(contextlib.closing(sites.Link([d.far.hosts[0].s3_port])))
    d.remote["url"] = link.url
    add_mirror(d, link.url)
    on_own_line(d, "backup/other", "mirror/copy")[0].stop()
    new = replacement(d)
    objects = [("copy", *markers(d, "copy")), ("catalogs", *successors(d))]

    def dates(hours_left):
        date = email.utils.formatdate(time.time() + 3600 * hours_left, usegmt=True)
        link.header = f'x-amz-expiration: expiry-date="{date}", rule-id="all"'.encode()
        copied(new)
        return [sites.client_of(d.far).head_object(Bucket=bucket, Key=key)["LastModified"] for bucket, key in objects]

    before = dates(100)
    assert dates(24) == before
    assert all(now > then for now, then in zip(dates(6), before, strict=True))
    assert "stops a replaced cluster" not in new.hosts[0].log_text()


@real_minio.needed
@pytest.mark.unshare("--net")
@pytest.mark.parametrize("versioning", [False, True], ids=["plain", "versioned"])
def test_the_marker_below_a_prefix_is_deleted_at_minio(work, versioning):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        minio = d.enter_context(real_minio.started(work))
        far = sites.client(minio.url, *real_minio.ROOT)
        d.connect(minio.url, *real_minio.ROOT)
        add_mirror(d, minio.url)

        def body():
            return far.get_object(Bucket="copy", Key="key")["Body"].read()

        def fences():
            return {o["Key"]: o["LastModified"] for o in far.list_objects_v2(Bucket="copy")["Contents"]
                    if MARKER in o["Key"]}

        c, line = on_own_line(d, "backup/other", keys=[])
        if versioning:
            sites.client_of(c).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
        kofn(c, "replicate", "add", "repo", "mirror/copy", "--prefix", "k")
        copied(c)
        c.stop()
        new = replacement(d, keys=[])
        line.is_cut = True
        far.put_bucket_lifecycle_configuration(Bucket="copy", LifecycleConfiguration={
            "Rules": [{"ID": "all", "Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 1}}]})
        placed = fences()
        copied(new)
        assert fences() == placed and len(placed) == 2  # They have more than a day left.
        for key in placed:
            far.delete_object(Bucket="copy", Key=key)
        c.start()
        expect(c.put("repo", "key", "stale"), 200)
        eventually("nothing stops the replaced cluster", lambda: body() == b"stale")
        copied(new)
        assert body() == NEW and fences().keys() == placed.keys()
        assert_stays_out(c, body, "mirror/copy")
        far.delete_object(Bucket="copy", Key=max(placed))
        copied(new)
        assert fences().keys() == placed.keys()
