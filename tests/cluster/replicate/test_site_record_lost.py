"""test_site_record_lost.py: `.points/` is deleted while a cluster cannot see it, and may have named a successor."""
import contextlib
import email.utils
import re
import subprocess
import time

import pytest

import real_minio
import sites
from drill import Drill, copied, current
from program import kofn
from replaced import (
    assert_stays_out,
    bucket_empty,
    catalogs_remove,
    markers,
    on_own_line,
    points_delete,
    replacement,
    successors,
    take_over_erase,
)
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(450)]

NEW = b"of the new one"
DOUBT = "may have been replaced"


@pytest.fixture
def d(work):
    with Drill(work) as d:
        d.far = d.cluster()
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        yield d


def add_mirror(d):
    d.other_remotes = [{key: d.remote[key] for key in ("url", "access_key", "secret_key")} | {"name": "mirror"}]


def replica(d, bucket="copy"):
    return d.far.get(bucket, "key").body


def records(d):
    return [key for key in d.far.list_keys("catalogs") if key.endswith("/successor")]


def assert_pauses(c):
    said = kofn(c, "replicate", "wait", "--timeout", "20s", ends=1)
    assert DOUBT in said and "kofn replicate resync --take-over" in said
    eventually("it is degraded", lambda: DOUBT in kofn(c, "status", ends=None))


def confirm(c):
    assert "has taken" in kofn(c, "replicate", "resync", "--take-over")
    copied(c)


@pytest.mark.parametrize(("away", "lost"), [("stopped", "successor"), ("stopped", "bucket"), ("cut off", "points")])
def test_an_erased_take_over_still_stops_the_original(d, away, lost):
    c, line = on_own_line(d, "backup/copy")
    line.is_cut = True
    if away == "stopped":
        c.stop()
    new = replacement(d)
    new.stop()
    if lost == "successor":
        take_over_erase(d)
    elif lost == "points":
        points_delete(d)
    else:
        catalogs_remove(d.far)
    line.is_cut = False
    if away == "stopped":
        c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    assert_pauses(c)
    c.stop()
    c.start()
    assert_pauses(c)
    new.start()
    if lost == "successor":
        copied(new)
    else:
        assert_pauses(new)
        confirm(new)
    eventually("the original learns", lambda: "has been replaced" in kofn(c, "replicate", "status", ends=None))
    assert replica(d) == NEW


@pytest.mark.parametrize("lost", ["successor", "points"])
def test_the_operator_keeps_the_original(d, lost):
    c, _ = on_own_line(d, "backup/copy")
    c.stop()
    new = replacement(d)
    new.stop()
    if lost == "successor":
        take_over_erase(d)
    else:
        points_delete(d)
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    assert_pauses(c)
    confirm(c)
    assert replica(d) == b"kept"
    new.start()
    expect(new.put("repo", "key", "stale"), 200)
    eventually("the other stops", lambda: "been replaced" in kofn(new, "replicate", "status", ends=None))
    kofn(new, "replicate", "wait", ends=1)
    copied(c)
    assert replica(d) == b"kept"
    confirm(new)
    assert replica(d) == b"stale" and "taken replication over" in kofn(c, "replicate", "wait", ends=1)


@pytest.mark.parametrize("other", ["cut off", "running"])
def test_the_operator_keeps_the_original_while_the_other_runs(d, other):
    c, _ = on_own_line(d, "backup/copy")
    c.stop()
    line = d.enter_context(contextlib.closing(sites.Link([d.far.hosts[0].s3_port])))
    d.remote |= {"url": line.url, "catalog_every": "1h"}
    new = replacement(d)
    line.is_cut = other == "cut off"
    if line.is_cut:
        eventually("it misses the remote", lambda: "cannot check" in kofn(new, "status", ends=None))
    take_over_erase(d)
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    confirm(c)
    expect(new.put("repo", "key", "stale"), 200)
    line.is_cut = False
    eventually("the other stops", lambda: "has been replaced" in kofn(new, "replicate", "status", ends=None))
    assert other == "running" or replica(d) == b"kept"
    if "taken replication over" in kofn(c, "replicate", "wait", ends=None):
        confirm(c)  # Both stop if the other may have written since.
    copied(c)
    assert replica(d) == b"kept"


def test_an_erased_hand_back_still_stops_the_other(d):
    c, _ = on_own_line(d, "backup/copy")
    c.stop()
    new = replacement(d)
    new.stop()
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    confirm(c)
    c.stop()
    points_delete(d)
    new.start()
    assert_pauses(new)
    assert replica(d) == b"kept" and not records(d)
    c.start()
    assert_pauses(c)
    confirm(c)
    eventually("the other learns", lambda: "has been replaced" in kofn(new, "replicate", "status", ends=None))
    assert replica(d) == b"kept"


def test_a_marker_names_the_erased_successor(d):
    add_mirror(d)
    c, _ = on_own_line(d, "backup/other", "mirror/copy")
    c.stop()
    replacement(d).stop()
    before = markers(d, "copy")
    catalogs_remove(d.far)
    c.start()
    eventually("the mirror has been asked", lambda: all(
        "--take-over" in t["error"] for t in sites.targets(c.hosts[0], "repo")))
    confirm(c)
    [marker] = markers(d, "copy")
    assert [marker] != before and successors(d) == [f".points/{marker[-32:]}/successor"]


def test_an_old_confirmation_does_not_undo_a_later_restore(d):
    c, _ = on_own_line(d, "backup/copy")
    [record] = records(d)
    c.stop()
    new = replacement(d)
    name = re.search(r"catalogs/\S+\.catalog", kofn(new, "replicate", "status").stdout)[0]
    new.stop()
    expect(d.far.put("catalogs", record, "confirmed"), 200)  # as after a restore without `remotes`
    assert f"The catalog is {name}" in d.restore(d.cluster(), "--plan")


def test_a_restore_does_not_guess_after_an_erased_hand_back(d):
    c = d.backed_up("key")
    copied(c)
    c.stop()
    replacement(d).stop()
    c.start()
    confirm(c)
    c.stop()
    points_delete(d)
    assert "more than one copy of the catalog" in d.restore(d.cluster(), "--trial", ends=2)


@pytest.mark.parametrize("command", ["resync", "add --all backup"])
def test_a_paused_backup_gets_nothing_until_it_is_kept(d, command):
    c = d.backed_up("key", "deleted")
    copied(c)
    c.stop()
    replacement(d).stop()
    points_delete(d)
    catalogs = [key for key in d.far.list_keys("catalogs") if key.endswith(".catalog")]
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    expect(c.delete("repo", "deleted"), 204)
    if command == "resync":
        c.make_bucket("another")
    assert_pauses(c)
    assert replica(d, "repo") == NEW and sorted(d.far.list_keys("repo")) == ["deleted", "key"]
    assert [key for key in d.far.list_keys("catalogs") if not key.endswith("/claim")] == catalogs
    kofn(c, "replicate", *command.split(), "--take-over")
    copied(c)
    assert current(d.far, "repo").keys() == {"key"} and replica(d, "repo") == b"kept"
    d.restore(trial := d.cluster(), "--trial")
    assert current(trial, "repo") == current(c, "repo")


def test_all_remotes_pause(d):
    add_mirror(d)
    c, _ = on_own_line(d, "backup/copy", "mirror/other", shape="3 hosts")
    c.stop()
    points_delete(d)
    c.start()
    expect(c.put("repo", "key", "later"), 200)
    eventually("both targets fail", lambda: all(DOUBT in t["error"] for t in sites.targets(c.hosts[0], "repo")))
    assert_pauses(c)
    assert replica(d) == replica(d, "other") == b"of the original"
    assert DOUBT in kofn(c, "replicate", "resync", "repo", ends=2)
    confirm(c)
    assert replica(d) == replica(d, "other") == b"later"


def test_a_running_cluster_writes_its_record_again(d):
    c, _ = on_own_line(d, "backup/copy", shape="3 hosts")
    [record] = records(d)
    for remove in points_delete, lambda d: catalogs_remove(d.far):
        remove(d)
        eventually("the record is back", lambda: d.far.get("catalogs", record).status == 200)
    c.stop()
    c.start()
    expect(c.put("repo", "key", "later"), 200)
    copied(c)
    assert replica(d) == b"later"


def test_a_record_is_renewed_before_it_expires(d):
    c, line = on_own_line(d, "backup/copy")
    [record] = records(d)

    def date():
        return sites.client_of(d.far).head_object(Bucket="catalogs", Key=record)["LastModified"]

    expect(d.far.put("catalogs", record, "confirmed"), 200)
    before, soon = date(), email.utils.formatdate(time.time() + 3600, usegmt=True)
    line.header = f'x-amz-expiration: expiry-date="{soon}", rule-id="all"'.encode()
    eventually("it is written again", lambda: date() > before)
    assert d.far.get("catalogs", record).body == b"confirmed"
    copied(c)


def test_an_emptied_site_is_filled_after_a_start(d):
    c = d.backed_up("key")
    copied(c)
    c.stop()
    bucket_empty(d.far, "repo")
    catalogs_remove(d.far)
    c.start()
    copied(c)
    assert replica(d, "repo") == b"key"


@real_minio.needed
@pytest.mark.unshare("--net")
def test_minio_loses_the_catalogs_and_then_the_copies(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        minio = d.enter_context(real_minio.started(work))
        far = sites.client(minio.url, *real_minio.ROOT)
        d.connect(minio.url, *real_minio.ROOT)
        c, _ = on_own_line(d, "backup/copy", keys=[])
        c.stop()
        for o in far.list_objects_v2(Bucket="catalogs")["Contents"]:
            far.delete_object(Bucket="catalogs", Key=o["Key"])
        c.start()
        assert_pauses(c)
        c.stop()
        far.delete_object(Bucket="copy", Key="key")
        far.delete_bucket(Bucket="catalogs")
        c.start()
        copied(c)
        assert far.get_object(Bucket="copy", Key="key")["Body"].read() == b"of the original"
