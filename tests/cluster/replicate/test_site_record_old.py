"""test_site_record_old.py: the object that names a successor gets its older content, or has never been written."""
import email.utils
import time

import pytest

from drill import Drill, copied
from program import kofn
from replaced import assert_stays_out, markers, on_own_line, points_delete, replacement, successors
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(400)]

NO_RECORD = b"PUT /catalogs/.points/"


@pytest.fixture
def d(work):
    with Drill(work) as d:
        d.far = d.cluster()
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        yield d


def replica(d, bucket="copy"):
    return d.far.get(bucket, "key").body


def catalogs_save(d):
    return {key: d.far.get("catalogs", key).body for key in d.far.list_keys("catalogs")}


def catalogs_put_back(d, saved):
    for key, body in saved.items():
        expect(d.far.put("catalogs", key, body), 200)


def catalogs_sync(d, saved):
    """Like `rclone sync`, it deletes what is new, and writes only what differs."""
    for key in set(d.far.list_keys("catalogs")) - saved.keys():
        expect(d.far.delete("catalogs", key), 204)
    catalogs_put_back(d, dict(saved.items() - catalogs_save(d).items()))


def reads_await(c):
    """A host records the date of its object when it has read the same one for 2 s."""
    for _ in range(2):
        copied(c)
        time.sleep(2)
    copied(c)


def take_over(c):
    assert "has taken" in kofn(c, "replicate", "resync", "--take-over")
    copied(c)


@pytest.mark.parametrize(("away", "denied"), [("stopped", None), ("cut off", None), ("stopped", b"DELETE /catalogs/")])
def test_an_old_copy_of_the_catalogs_is_put_back(d, away, denied):
    c, line = on_own_line(d, "backup/copy")
    saved = catalogs_save(d)
    line.is_cut, line.denied = True, denied
    if away == "stopped":
        c.stop()
    replacement(d).stop()
    written = successors(d)
    catalogs_put_back(d, saved)
    line.is_cut = False
    if away == "stopped":
        c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    assert successors(d) == written
    take_over(c)
    c.stop()
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    copied(c)
    assert replica(d) == b"kept"


def test_a_copy_from_after_a_hand_back_is_put_back(d):
    c, _ = on_own_line(d, "backup/copy")
    new = replacement(d)
    [record] = successors(d)
    take_over(c)
    saved = catalogs_save(d)
    take_over(new)
    new.stop()
    catalogs_put_back(d, saved)
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    eventually("it repairs its record", lambda: record in successors(d))


@pytest.mark.parametrize(("away", "shape"), [("stopped", "3 hosts"), ("cut off", "1 host")])
def test_the_catalogs_are_made_equal_to_an_old_copy(d, away, shape):
    c, line = on_own_line(d, "backup/copy", shape=shape)
    reads_await(c)
    saved = catalogs_save(d)
    line.is_cut = True
    if away == "stopped":
        c.stop()
    replacement(d).stop()
    catalogs_sync(d, saved)
    line.is_cut = False
    if away == "stopped":
        c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    assert "may have been replaced" in kofn(c, "replicate", "wait", ends=1)
    take_over(c)
    c.stop()
    c.start()
    expect(c.put("repo", "key", "kept"), 200)
    copied(c)
    assert replica(d) == b"kept"


def test_an_old_hand_back_does_not_lift_a_stop(d):
    c, _ = on_own_line(d, "backup/copy")
    new = replacement(d)
    take_over(c)
    reads_await(c)
    saved = catalogs_save(d)
    take_over(new)
    new.stop()
    catalogs_sync(d, saved)
    eventually("it pauses", lambda: "may have been replaced" in kofn(c, "status", ends=None))
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    take_over(c)


def test_a_running_cluster_accepts_a_new_date(d):
    c, _ = on_own_line(d, "backup/copy")
    reads_await(c)
    catalogs_put_back(d, catalogs_save(d))
    copied(c)
    c.stop()
    c.start()
    copied(c)


def test_a_store_that_dates_each_answer_anew(d):
    c, line = on_own_line(d, "backup/copy")
    line.header = lambda: b"Last-Modified: " + email.utils.formatdate(usegmt=True).encode()
    reads_await(c)
    c.stop()
    time.sleep(1)
    c.start()
    copied(c)


def test_the_spare_outlives_the_successor(d):
    c, line = on_own_line(d, "backup/copy")
    c.stop()
    replacement(d).stop()
    expect(d.far.delete("catalogs", *successors(d)), 204)
    line.denied = NO_RECORD
    c.start()
    assert_stays_out(c, lambda: replica(d), "backup/copy")
    assert "taken replication over" in kofn(c, "replicate", "wait", ends=1) and not successors(d)


def test_a_hand_back_fails_between_its_writes(d):
    c, line = on_own_line(d, "backup/copy")
    replacement(d).stop()
    line.denied = b"/replaced "
    kofn(c, "replicate", "resync", "--take-over", ends=2)
    line.denied = None
    take_over(c)
    [record] = successors(d)
    assert d.far.get("catalogs", record.replace("successor", "replaced")).body == d.far.get("catalogs", record).body


@pytest.mark.parametrize(("rule", "later"), [("single", NO_RECORD), ("backup", NO_RECORD), ("backup", None)],
                         ids=["single", "backup", "right granted"])
def test_a_key_that_may_not_write_its_record(d, rule, later):
    buckets = ["copy", "other"] if rule == "single" else ["repo"]
    c, line = on_own_line(d, *[f"backup/{name}" for name in buckets if rule == "single"], denied=NO_RECORD)
    if rule == "backup":
        kofn(c, "replicate", "add", "--all", "backup")
    eventually("it replicates all the same", lambda: all(replica(d, name) == b"of the original" for name in buckets))
    d.command += ["--latest"]
    spare = d.cluster()
    eventually("the catalog has the rule", lambda: "repo" in d.restore(spare, "--plan", ends=None))
    c.stop()
    replacement(d).stop()
    points_delete(d)
    line.denied = later
    c.start()
    assert_stays_out(c, lambda: replica(d, buckets[0]), f"backup/{buckets[0]}")
    assert {replica(d, name) for name in buckets} == {b"of the new one"}


def test_idle_targets_follow_the_right_to_write(d):
    c, line = on_own_line(d, "backup/copy", "backup/other")
    line.denied = NO_RECORD
    [record] = [key for key in d.far.list_keys("catalogs") if key.endswith("/successor")]
    expect(d.far.delete("catalogs", record), 204)
    eventually("both ask for a marker", lambda: markers(d, "copy") and markers(d, "other"))
    c.stop()
    expect(d.far.put("catalogs", record, "alive"), 200)  # as the host does itself, within a minute
    c.start()
    eventually("neither does", lambda: not markers(d, "copy") and not markers(d, "other"))
