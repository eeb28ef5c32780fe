"""test_site_successor.py: a cluster returns after a restore has replaced it, and must stop replicating."""
import contextlib
import re
import subprocess
import time

import pytest

import real_minio
import sites
from drill import Drill, catalog, copied, current
from program import kofn
from replaced import MARKER, assert_stays_out, markers, on_own_line, replacement, successors
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(850)]


@pytest.fixture
def d(work):
    """The remote `backup` has the catalogs. `mirror` is the same store, without them."""
    with Drill(work) as d:
        d.prepare()
        d.connect(d.link.url, d.far.access_key, d.far.secret_key)
        d.other_remotes = [{key: d.remote[key] for key in ("access_key", "secret_key")}
                           | {"name": "mirror", "url": d.far.hosts[0].s3}]
        yield d


def original(d, *targets, **options):
    c = d.cluster(**options)
    c.make_bucket("repo")
    expect(c.put("repo", "old", "x"), 200)
    for target in targets or ["backup/copy"]:
        kofn(c, "replicate", "add", "repo", target)
    copied(c)
    return c


def state(c):
    return c.hosts[0].admin_json("/admin/v1/status")["summary"]["verdict"]


def assert_stopped(d, c, key):
    expect(c.put("repo", key, "x"), 200)
    eventually("the replaced cluster is degraded", lambda: state(c) == "degraded")
    assert "taken replication over" in kofn(c, "replicate", "wait", "--timeout", "9s", ends=1)
    assert key not in d.far.list_keys("copy")


def assert_stops(d, c, key):
    eventually("its rule fails", lambda: "/copy: failing" in kofn(c, "replicate", "status", ends=None))
    assert_stopped(d, c, key)


def assert_replicates(d, c, key):
    expect(c.put("repo", key, "x"), 200)
    copied(c)
    assert key in d.far.list_keys("copy")
    eventually("the cluster is healthy", lambda: state(c) == "healthy")


def assert_is_restored(d, c, spare, *words):
    """A restore must choose the last catalog of `c` without asking."""
    name = re.search(r"catalogs/\S+\.catalog", kofn(c, "replicate", "status").stdout)[0]
    assert f"The catalog is {name}" in d.restore(spare, "--plan", *words)


@pytest.mark.parametrize("targets", [["backup/copy"], ["backup/other", "mirror/copy"]], ids=["one remote", "two"])
def test_the_original_returns_after_an_unattended_restore(d, targets):
    c = original(d, *targets)
    c.stop()
    assert "no answer" in d.restore(new := d.cluster(), asks=True)
    assert_replicates(d, new, "of the new one")
    c.start()
    assert "taken replication over" in kofn(c, "replicate", "wait", ends=1)  # even without a write
    assert_stopped(d, c, "of the original")
    assert "resync --take-over" in kofn(c, "replicate", "status")
    for command in ["resync", "repo"], ["add", "repo", "backup/another"]:
        assert "has been replaced" in kofn(c, "replicate", *command, ends=2)

    assert "has taken" in kofn(c, "replicate", "resync", "--take-over")
    copied(c)
    assert "of the original" in d.far.list_keys("copy")
    spare = d.cluster()
    assert_is_restored(d, c, spare)
    assert_stops(d, new, "too late")
    assert_replicates(d, c, "later")
    assert "No other cluster" in kofn(c, "replicate", "resync", "--take-over")

    assert "has taken" in kofn(new, "replicate", "resync", "--take-over")
    then = copied(new)
    assert_is_restored(d, new, spare)
    assert_is_restored(d, new, spare, "--at", then)


@pytest.mark.parametrize("versioning", [False, True], ids=["plain", "versioned"])
def test_both_clusters_have_changed_objects(d, versioning):
    c = original(d)
    if versioning:
        sites.client_of(c).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
    for key in "deleted here", "deleted there", "replaced there":
        expect(c.put("repo", key, "of the original"), 200)
    copied(c)
    c.stop()
    d.restore(new := d.cluster())
    for key in "added there", "replaced there":
        expect(new.put("repo", key, "of the new one"), 200)
    expect(new.delete("repo", "deleted there"), 204)
    copied(new)
    c.start()
    expect(c.delete("repo", "deleted here"), 204)
    assert_stopped(d, c, "added here")
    kofn(c, "replicate", "resync", "--take-over")
    if versioning:  # Nothing can make an old version current again.
        said = kofn(c, "replicate", "wait", ends=1)
        for key in "deleted there", "replaced there":
            assert f"{key}: a version from before the hand-back" in said
            expect(c.put("repo", key, "of the original"), 200)
    copied(c)
    assert current(d.far, "copy") == current(c, "repo") | {"added there": current(new, "repo")["added there"]}
    assert "added there" in kofn(c, "replicate", "verify")


@real_minio.needed
@pytest.mark.unshare("--net")
@pytest.mark.parametrize("versioning", [False, True], ids=["plain", "versioned"])
def test_both_clusters_have_changed_objects_at_minio(work, versioning):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        minio = d.enter_context(real_minio.started(work))
        far = sites.client(minio.url, *real_minio.ROOT)
        d.connect(minio.url, *real_minio.ROOT)
        c = original(d, keys=[])
        if versioning:
            sites.client_of(c).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
        for key in "deleted there", "replaced there":
            expect(c.put("repo", key, "of the original"), 200)
        copied(c)
        c.stop()
        d.restore(new := d.cluster(keys=[]))
        for key in "added there", "replaced there":
            expect(new.put("repo", key, "of the new one"), 200)
        expect(new.delete("repo", "deleted there"), 204)
        copied(new)
        c.start()
        expect(c.delete("repo", "old"), 204)
        kofn(c, "replicate", "wait", ends=1)
        kofn(c, "replicate", "resync", "--take-over")
        copied(c)
        found = {o["Key"]: far.get_object(Bucket="copy", Key=o["Key"])["Body"].read()
                 for o in far.list_objects_v2(Bucket="copy")["Contents"]}
        assert found == {"added there": b"of the new one", "deleted there": b"of the original",
                         "replaced there": b"of the original"}
        assert "0 differences and 1 note" in kofn(c, "replicate", "verify")


def test_a_restore_gives_the_original_time_to_stop(d):
    """The original reads its successor every 4 s, and may write until then."""
    original(d)
    d.restore(d.cluster())
    ended = time.time()
    listed = sites.client_of(d.far).list_objects_v2(Bucket="catalogs")["Contents"]
    [written] = [o["LastModified"] for o in listed if o["Key"] in successors(d)]
    assert ended - written.timestamp() >= 4


def test_a_restored_cluster_takes_over_from_its_sibling(d):
    c = original(d)
    then = copied(c)
    c.stop()
    for name in "first", "second":
        d.restore(new := d.cluster(), "--at", then)
        kofn(new, "catalog", "apply", "-", text=f"users: {{{name}: {{}}}}")
        copied(new)
        c = new if name == "first" else c
    kofn(c, "replicate", "resync", "--take-over")
    d.restore(last := d.cluster())
    assert "first" in catalog(last) and "second" not in catalog(last)


def test_a_later_restore_follows_the_cluster_that_took_over_last(d):
    c = original(d, shape="3 hosts")
    d.restore(drill := d.cluster())
    kofn(drill, "catalog", "apply", "-", text="users: {of-the-drill: {}}")
    copied(drill)
    assert_stops(d, c, "of the original")
    assert "this is a trial" in d.restore(d.cluster(), asks=True)
    assert_stopped(d, c, "after the trial")
    kofn(c, "replicate", "resync", "--take-over")
    assert_replicates(d, c, "later")
    d.restore(new := d.cluster())
    assert "of-the-drill" not in catalog(new) and "later" in new.list_keys("repo")
    assert_stops(d, c, "too late")
    assert_replicates(d, new, "of the new one")


def test_every_host_knows_of_a_hand_back(d):
    """At least two rounds ask another host than the one that copies."""
    c = original(d, shape="3 hosts")
    d.restore(new := d.cluster())
    for host in range(3):
        kofn(new, "replicate", "resync", "--take-over")
        assert_stops(d, c, f"round {host}")
        kofn(c, "replicate", "resync", "--take-over", host=host)
        kofn(c, "replicate", "wait", host=host)
        assert f"round {host}" in d.far.list_keys("copy")


def test_a_cluster_without_remotes_replaces_nothing(d):
    c = original(d)
    assert "does not stop" in d.restore(d.cluster(connected=False))
    assert "No other cluster" in kofn(c, "replicate", "resync", "--take-over")


def test_a_trial_takes_over(d):
    c = original(d)
    assert "this is a trial" in d.restore(trial := d.cluster(), asks=True)
    assert "add --all backup --take-over" in kofn(trial, "replicate", "resync", "--take-over", ends=2)
    kofn(trial, "replicate", "wait", ends=1)
    d.link.denied = b"/successor "
    kofn(trial, "replicate", "add", "--all", "backup", "--take-over", "--force", ends=2)
    d.link.denied = None
    kofn(trial, "replicate", "add", "--all", "backup", "--take-over", "--force")
    copied(trial)
    assert_stops(d, c, "of the original")
    kofn(c, "replicate", "resync", "--take-over")
    assert_stops(d, trial, "too late")
    trial.stop()
    assert "this is a trial" in d.restore(d.cluster(), asks=True)
    assert_replicates(d, c, "later")


def test_a_cluster_that_has_ended_its_backup(d):
    """Its claim remains, but it no longer reads it."""
    c = d.backed_up("old")
    copied(c)
    kofn(c, "replicate", "rm", "--all", "backup")
    kofn(c, "replicate", "add", "repo", "backup/copy")
    copied(c)
    assert "this is a trial" in d.restore(d.cluster(), asks=True)
    d.restore(new := d.cluster())
    assert_stops(d, c, "of the original")
    assert_replicates(d, new, "of the new one")


def test_a_rule_beside_a_backup(d):
    c = original(d, "mirror/copy")
    kofn(c, "replicate", "add", "--all", "backup")
    copied(c)
    d.restore(new := d.cluster())
    copied(new)
    assert_stops(d, c, "of the original")
    kofn(c, "replicate", "add", "--all", "backup", "--take-over")
    assert_replicates(d, c, "later")
    assert "of the original" in d.far.list_keys("copy")
    assert_stops(d, new, "too late")


def test_the_remote_with_the_catalogs_fails(d):
    c, new = original(d, "backup/other", "mirror/copy"), d.cluster()
    d.link.denied = b"/successor "
    assert "cannot stop the original cluster" in d.restore(new, ends=1) and "repo" not in catalog(new)
    expect(c.put("repo", "a refusal stops no other remote", "x"), 200)
    eventually("the write is replicated", lambda: "a refusal stops no other remote" in d.far.list_keys("copy"))
    d.link.denied = None
    d.restore(new)
    assert_stops(d, c, "of the original")
    c.stop()
    d.link.is_cut = True
    c.start()
    assert_stopped(d, c, "after a restart")
    assert "remote backup" in kofn(c, "replicate", "resync", "--take-over", ends=1)
    d.link.is_cut = False
    assert_replicates(d, new, "of the new one")


@pytest.mark.parametrize("shape", ["1 host", "3 hosts"])
def test_the_first_answer_after_a_start_is_not_healthy(d, shape):
    c = original(d, shape=shape)
    c.stop()
    d.restore(d.cluster())
    d.link.slowed, d.link.slowed_s = b"GET /catalogs/", 1
    c.start()
    assert "healthy" not in [host.admin_json("/admin/v1/status")["summary"]["verdict"] for host in c.hosts]
    assert "taken replication over" in kofn(c, "replicate", "wait", "repo", ends=1)


@pytest.mark.parametrize("fault", ["refused", "down"])
def test_a_cluster_that_cannot_look_for_its_successor(d, fault):
    c = original(d, "mirror/copy")
    c.stop()
    d.other_remotes = []  # The new cluster leaves no marker.
    assert "in place of the original" in d.restore(d.cluster(), ends=1)  # `backup` has no replica of the bucket.
    d.link.denied, d.link.is_cut = (b"/successor ", False) if fault == "refused" else (None, True)
    c.start()
    wait = ["replicate", "wait", "--timeout", "2s"]
    assert state(c) == "degraded" and "whether a restore has replaced" in kofn(c, "status")
    for command in wait, [*wait, "repo"]:
        assert "whether a restore has replaced" in " ".join(kofn(c, *command, ends=1).split())
    assert "whether a restore has replaced" in kofn(c, "replicate", "status", ends=None)
    assert "remote backup" in kofn(c, "replicate", "resync", "--take-over", ends=1 if fault == "down" else 2)
    d.link.denied, d.link.is_cut = None, False
    assert "taken replication over" in kofn(c, "replicate", "wait", "repo", ends=1)
    kofn(c, "replicate", "resync", "--take-over")
    assert_replicates(d, c, "later")


def test_a_running_cluster_loses_sight_of_the_catalogs(d):
    """Its other remote still gets the writes."""
    c = original(d, "mirror/copy")
    d.link.is_cut = True
    eventually("the cluster is degraded", lambda: state(c) == "degraded")
    expect(c.put("repo", "meanwhile", "x"), 200)
    eventually("the write is replicated", lambda: "meanwhile" in d.far.list_keys("copy"))
    d.link.is_cut = False
    assert_replicates(d, c, "later")


def test_a_refusal_counts_at_once(d):
    c = original(d)
    d.link.denied = b"/successor "
    assert "whether a restore has replaced" in kofn(c, "replicate", "wait", "repo", ends=1)
    d.link.denied = None
    assert state(c) == "healthy"
    d.link.denied = b"/successor "
    assert state(c) == "degraded"


def test_a_slow_remote_raises_no_alarm(d):
    c = original(d)
    d.link.slowed, d.link.slowed_s = b"/successor ", 4.5
    kofn(c, "replicate", "wait", "repo")
    end = time.monotonic() + 20  # A read is given up after 4 s, and only its repetition is answered.
    while time.monotonic() < end:
        assert state(c) == "healthy"
        time.sleep(0.2)


def test_a_replaced_cluster_without_rules(d):
    """Its hosts do not poll, so each must look when it is given a rule, also after a failed look."""
    c = original(d, shape="3 hosts")
    then = copied(c)
    kofn(c, "replicate", "rm", "repo", "backup/copy")
    c.stop()
    c.start()
    d.link.is_cut = True
    kofn(c, "replicate", "add", "repo", "backup/copy", host=1, ends=1)
    d.link.is_cut = False
    d.restore(d.cluster(), "--at", then)
    for host in range(3):
        assert "has been replaced" in kofn(c, "replicate", "add", "repo", "mirror/copy", host=host, ends=2)
    kofn(c, "replicate", "resync", "--take-over")
    kofn(c, "replicate", "add", "repo", "backup/copy", host=2)
    assert_replicates(d, c, "later")


def test_a_write_waits_for_the_read_that_finds_the_successor(d):
    c, line = on_own_line(d, "backup/copy")
    line.is_cut = True
    replacement(d)
    eventually("it misses the remote", lambda: "cannot check" in kofn(c, "status", ends=None))
    line.slowed, line.slowed_s, line.is_cut = b"/successor ", 2, False
    assert_stays_out(c, lambda: d.far.get("copy", "key").body, "backup/copy")


def test_the_uplink_of_a_replaced_cluster_returns(d):
    """The mirror answers before the remote with the catalogs does."""
    c = original(d, "backup/other", "mirror/copy")
    c.stop()
    d.restore(d.cluster())
    uplink, config = sites.Link([d.far.hosts[0].s3_port]), c.hosts[0].config
    d.callback(uplink.close)
    config.write_text(config.read_text().replace(d.link.url, uplink.url).replace(d.far.hosts[0].s3, uplink.url))
    uplink.is_cut, uplink.slowed, uplink.slowed_s = True, b"/successor ", 2
    c.start()
    expect(c.put("repo", "stale", "x"), 200)
    eventually("the mirror is offline", lambda: "mirror/copy: failing" in kofn(c, "replicate", "status", ends=None))
    uplink.is_cut = False
    eventually("it learns of its successor", lambda: "been replaced" in kofn(c, "replicate", "status", ends=None))
    assert "stale" not in d.far.list_keys("copy")


# ---- The replaced cluster reaches a target, but cannot read its successor. ----


@pytest.mark.parametrize("returns", [False, True], ids=["running", "returning"])
@pytest.mark.parametrize("has_catalogs", [False, True], ids=["plain mirror", "mirror with catalogs"])
def test_the_remote_of_the_restore_is_out_of_reach(d, returns, has_catalogs):
    if has_catalogs:
        d.other_remotes[0] |= {"catalog_bucket": "more-catalogs", "catalog_key_file": d.key_file}
    c, line = on_own_line(d, "backup/other", "mirror/copy", shape="3 hosts" if returns else "1 host")
    d.command += ["--catalog", "catalogs/"]
    line.is_cut = True
    expect(c.put("repo", "meanwhile", "x"), 200)
    eventually("an outage stops no other remote", lambda: "meanwhile" in d.far.list_keys("copy"))
    if returns:
        c.stop()
    new = replacement(d)
    if returns:
        c.start()
    assert_stays_out(c, lambda: d.far.get("copy", "key").body, "mirror/copy")
    assert "0 differences" in kofn(new, "replicate", "verify")
    assert (len(markers(d, "copy")), markers(d, "other")) == (1, [])


def test_a_second_backup_needs_no_markers(d):
    d.other_remotes[0] |= {"catalog_bucket": "more-catalogs", "catalog_key_file": d.key_file}
    d.command += ["--catalog", "catalogs/"]
    c, line = on_own_line(d, "backup/other", "mirror/copy")
    for remote in "backup", "mirror":
        kofn(c, "replicate", "add", "--all", remote)
    copied(c)
    line.is_cut = True
    replacement(d)
    eventually("it learns of its successor", lambda: "belongs to the" in kofn(c, "replicate", "status", ends=None))
    expect(c.put("repo", "key", "stale"), 200)
    kofn(c, "replicate", "wait", "--timeout", "3s", ends=1)
    assert d.far.get("copy", "key").body == b"of the new one" and not markers(d, "copy")


@real_minio.needed
@pytest.mark.unshare("--net")
def test_a_marker_at_minio(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        minio = d.enter_context(real_minio.started(work))
        far = sites.client(minio.url, *real_minio.ROOT)
        d.connect(minio.url, *real_minio.ROOT)
        d.other_remotes = [{key: d.remote[key] for key in ("url", "access_key", "secret_key")} | {"name": "mirror"}]
        c, line = on_own_line(d, "backup/other", "mirror/copy --prefix k", keys=[])
        line.is_cut = True
        replacement(d, keys=[])
        assert_stays_out(c, lambda: far.get_object(Bucket="copy", Key="key")["Body"].read(), "mirror/copy")
        keys = [o["Key"].partition(MARKER)[0] for o in far.list_objects_v2(Bucket="copy")["Contents"]]
        assert keys == ["", "k", "key"]


@pytest.mark.parametrize("rule", ["single", "backup"])
def test_the_right_to_read_is_withdrawn(d, rule):
    c, line = on_own_line(d, "backup/copy")
    if rule == "backup":
        kofn(c, "replicate", "add", "--all", "backup")
        copied(c)
    c.stop()
    replacement(d)
    line.denied = b"GET /catalogs/"
    c.start()
    assert_stays_out(c, lambda: d.far.get("copy", "key").body, "backup/copy")
    assert not markers(d, "copy")


@pytest.mark.parametrize("denied", [b"GET /catalogs/.points/", b" /catalogs/.points/"], ids=["may write", "may not"])
def test_a_key_that_has_never_had_the_right_to_read(d, denied):
    c, _ = on_own_line(d, "backup/copy", denied=denied)
    eventually("it replicates all the same", lambda: d.far.get("copy", "key").status == 200)
    spare = d.cluster()
    eventually("the catalog has the rule", lambda: "repo" in d.restore(spare, "--plan", ends=None))
    new = replacement(d)
    assert_stays_out(c, lambda: d.far.get("copy", "key").body, "backup/copy")
    assert len(markers(d, "copy")) == 1
    new.stop()
    d.restore(last := d.cluster())
    assert last.list_keys("repo") == ["key"]


@pytest.mark.parametrize("may_delete", [True, False], ids=["deleted", "emptied"])
def test_a_hand_back_turns_the_fence_round(d, may_delete):
    mirror = d.enter_context(contextlib.closing(sites.Link(d.link.ports)))
    d.other_remotes[0] |= {"url": mirror.url}
    mirror.denied = None if may_delete else b"DELETE /copy/" + MARKER.encode()
    c, line = on_own_line(d, "backup/other", "mirror/copy")
    new = replacement(d)
    first = markers(d, "copy")
    d.link.is_cut, line.ports = True, d.link.ports  # Only the original still reaches the catalogs.
    kofn(c, "replicate", "resync", "--take-over")
    expect(c.put("repo", "key", "of the new one"), 200)
    copied(c)
    assert_stays_out(new, lambda: d.far.get("copy", "key").body, "mirror/copy")
    assert len(markers(d, "copy")) == (1 if may_delete else 2) and markers(d, "copy") != first
    c.stop()
    line.is_cut = True
    c.start()
    expect(c.put("repo", "meanwhile", "x"), 200)
    eventually("an outage stops no other remote", lambda: "meanwhile" in d.far.list_keys("copy"))


def test_a_missing_bucket_proves_no_right_to_read(d):
    missing = b"<Error><Code>NoSuchBucket</Code></Error>"
    d.link.denied = b"/successor "
    d.link.denial = b"404 Not Found\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s" % (len(missing), missing)
    c = original(d)
    d.link.denial = b"403 Forbidden"
    assert state(c) == "degraded"
    expect(c.put("repo", "later", "x"), 200)
    eventually("it replicates all the same", lambda: "later" in d.far.list_keys("copy"))


def test_a_key_that_is_limited_to_the_prefixes_of_two_rules(d):
    mirror = d.enter_context(contextlib.closing(sites.Link(d.link.ports)))
    d.other_remotes[0] |= {"url": mirror.url}
    mirror.denied = b" /copy/" + MARKER.encode()
    c, line = on_own_line(d, "backup/other", "mirror/copy")
    rules = [("backup/other", ""), ("mirror/copy", "a"), ("mirror/copy", "k")]
    expect(sites.set_rules(c, "repo", *(sites.rule(*rule, f"<Priority>{n}</Priority>")
                                        for n, rule in enumerate(rules))), 200)
    copied(c)
    line.is_cut = True
    eventually("the cluster is degraded", lambda: state(c) == "degraded")
    expect(c.put("repo", "a write", "x"), 200)
    eventually("an outage stops no other remote", lambda: "a write" in d.far.list_keys("copy"))
    replacement(d)
    assert_stays_out(c, lambda: d.far.get("copy", "key").body, "mirror/copy")


def test_a_running_scan_stops(d):
    mirror = d.enter_context(contextlib.closing(sites.Link(d.link.ports)))
    d.other_remotes[0] |= {"url": mirror.url, "connections": 2}
    c, line = on_own_line(d, "backup/other")
    for i in range(200):
        expect(c.put("repo", f"scanned/{i:03}", "x"), 200)
    mirror.slowed, mirror.slowed_s = b"PUT /copy/", 0.5
    kofn(c, "replicate", "add", "repo", "mirror/copy")
    line.is_cut = True
    eventually("the scan has begun", lambda: len(d.far.list_keys("copy")) > 1)
    cluster_id = c.hosts[0].admin_json("/admin/v1/status")["cluster_id"]
    expect(d.far.put("copy", MARKER + cluster_id, "x"), 200)
    eventually("it stops", lambda: "been replaced" in kofn(c, "replicate", "status", ends=None))
    kofn(c, "replicate", "wait", "--timeout", "2s", ends=1)
    sent = d.far.list_keys("copy")
    kofn(c, "replicate", "wait", "--timeout", "3s", ends=1)
    assert d.far.list_keys("copy") == sent and len(sent) < 200
