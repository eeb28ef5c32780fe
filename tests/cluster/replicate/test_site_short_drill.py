"""test_site_short_drill.py: short restores, recovery points and trials. test_site_drill.py has the whole drill."""
import contextlib
import os
import random
import re
import shutil
import signal
import subprocess
import time

import pytest

import real_minio
import sites
from drill import Drill, catalog, catalog_round, contents, copied
from program import TIMEOUT_S, kofn
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(900)]

CATALOG = "{users: {alice: {}}, buckets: {plain: {ownership: ObjectWriter}, vault: {object_lock: true}, gone: {}}}"


@pytest.fixture
def d(work, request):
    if request.node.get_closest_marker("unshare"):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        d.prepare()
        yield d


def point(c):
    return c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0].get("point", {})


def test_the_way_back(d):
    c = d.cluster()
    s3 = sites.client_of(c)
    kofn(c, "catalog", "apply", "-", text=CATALOG)
    kofn(c, "replicate", "add", "--all", "backup")
    s3.put_object(Bucket="plain", Key="k", Body="secret", ServerSideEncryption="AES256")
    place = {"Bucket": "vault", "Key": "k"}
    s3.put_object(**place, Body="kept", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=time.time() + 9000)
    erased = s3.put_object(**place, Body="erased"), s3.delete_object(**place)
    copied(c)
    for version in erased:
        s3.delete_object(**place, VersionId=version["VersionId"])
    s3.delete_bucket(Bucket="gone")
    copied(c)
    lost = contents(c), catalog(c)
    c.stop()
    new = d.cluster()
    said = d.restore(new)
    assert (contents(new), catalog(new)) == lost
    assert "plain: replicas have no object ACLs" in said and "gone: it is at the second site" in said
    assert said.stdout.count("note") == 2 and "of the recovery point: 2 of 2" in said


def test_a_deletion_overtakes_a_write(d):
    c = d.backed_up("old", "other")
    copied(c)
    assert "the recovery point is up to date" in kofn(c, "status")
    d.link.dropped = b"/repo/new"
    expect(c.put("repo", "new", "x"), 200)
    expect(c.delete("repo", "old"), 204)
    eventually("the deletion arrives", lambda: d.far.list_keys("repo") == ["other"])
    eventually("the point ages", lambda: point(c)["age_seconds"])
    c.make_bucket("late")
    assert not catalog_round(c)
    at = "--at", f"@{time.time() + 0.001:.3f}"
    assert "create    repo/old" in d.restore(c, "--bucket", "repo", *at, "--plan")
    c.stop(signal.SIGKILL)
    d.link.dropped = None

    new, latest = d.cluster(), d.cluster(connected=False)
    for words in (), at:
        said = d.restore(new, "--plan", *words)
        assert "left out: 1; --latest" in said and "revocations; --catalog" in said and "create bucket late" not in said
    assert "unchecked" in d.restore(latest, "--latest", "--bucket", "repo") and latest.list_keys("repo") == ["other"]
    rest = re.search("left out: 1; `(.*)`", d.restore(new))[1]
    assert new.list_keys("repo") == ["old", "other"]
    copied(new)
    d.restore(new, *rest.split(), "--yes")
    assert new.list_keys("repo") == ["other"]


def test_a_trial_and_a_hand_over(d):
    c = d.backed_up("old")
    then = copied(c)
    expect(c.put("repo", "new", "x"), 200)
    copied(c)
    trial = d.cluster()
    assert "this is a trial" in d.restore(trial, "--at", then, asks=True) and trial.list_keys("repo") == ["old"]
    expect(trial.put("repo", "of the trial", "x"), 200)
    assert "--take-over" in kofn(trial, "replicate", "wait", ends=1)
    eventually("the status names the hand-over", lambda: "--take-over" in kofn(trial, "status", ends=None))
    assert "stops that cluster's backup" in " ".join(kofn(trial, "status", ends=None).stdout.split())
    assert "belongs to" in kofn(trial, "replicate", "add", "--all", "backup", ends=2)
    assert d.far.list_keys("repo") == ["new", "old"]

    assert "while testing" in kofn(trial, "replicate", "add", "--all", "backup", "--take-over", ends=2)
    copied(c)
    kofn(trial, "replicate", "add", "--all", "backup", "--take-over", "--force")
    copied(trial)
    kofn(trial, "replicate", "add", "--all", "backup", "--take-over")
    assert "belongs to" in kofn(c, "replicate", "wait", ends=1)
    expect(c.put("repo", "too late", "x"), 200)
    kofn(c, "replicate", "wait", ends=1)
    assert d.far.list_keys("repo") == ["new", "of the trial", "old"]


def test_a_trial_of_a_time_before_the_backup(d):
    """The catalog of that time has only rules for single buckets, and one of them names a remote without an owner."""
    d.connect(d.link.url, d.far.access_key, d.far.secret_key)
    d.other_remotes = [{key: d.remote[key] for key in ("access_key", "secret_key")}
                       | {"name": "mirror", "url": d.far.hosts[0].s3}]
    c, trial = d.cluster(), d.cluster()
    c.make_bucket("repo")
    for target in "backup", "mirror/mirrored":
        kofn(c, "replicate", "add", "repo", target)
    then = copied(c)
    kofn(c, "replicate", "add", "--all", "backup")
    expect(c.put("repo", "new", "x"), 200)
    copied(c)
    assert "this is a trial" in d.restore(trial, "--at", then, asks=True)
    assert "mirrored" not in catalog(trial) and "belongs to" in kofn(trial, "replicate", "wait", ends=1)
    assert d.far.list_keys("repo") == ["new"]


@pytest.mark.parametrize("case", ["the original", "its successor", "the original after a spare"])
def test_a_drill_leaves_the_copies_of_single_buckets_to_a_living_cluster(d, case):
    """Without a backup there is no claim. The newest catalog need not be that of the living cluster."""
    d.connect(d.link.url, d.far.access_key, d.far.secret_key)
    c = d.cluster()
    c.make_bucket("repo")
    expect(c.put("repo", "kept", "x"), 200)
    kofn(c, "replicate", "add", "repo", "backup")
    then = copied(c)
    if case == "its successor":
        c.stop()
        d.restore(c := d.cluster())
        copied(c)
    if case == "the original after a spare":
        d.restore(wiped := d.cluster())
        then = copied(wiped)
        wiped.stop()
    said = d.restore(spare := d.cluster(), "--at", then, asks=True)
    expect(spare.delete("repo", "kept"), 204)
    assert "belongs to" in kofn(spare, "replicate", "wait", ends=1) and "this is a trial" in said
    assert ("has taken" in kofn(c, "replicate", "resync", "--take-over")) == (case == "the original after a spare")
    expect(c.put("repo", "later", "x"), 200)
    copied(c)
    assert d.far.list_keys("repo") == ["kept", "later"]
    c.stop()
    assert "no answer" in d.restore(new := d.cluster(), asks=True)
    expect(new.delete("repo", "kept"), 204)
    copied(new)
    assert d.far.list_keys("repo") == ["later"]


@pytest.mark.parametrize("case", ["one has a backup", "both have one", "one has a rule"])
def test_a_bucket_is_restored_into_another_cluster(d, case):
    if case == "one has a rule":
        d.connect(d.link.url, d.far.access_key, d.far.secret_key)
    c, spare = d.cluster(), d.cluster()
    c.make_bucket("repo")
    for key in "kept", "replaced":
        expect(c.put("repo", key, key), 200)
    kofn(c, "replicate", "add", "repo" if case == "one has a rule" else "--all", "backup")
    copied(c)
    spare.make_bucket("scratch")
    if case == "both have one":
        kofn(spare, "replicate", "add", "--all", "backup", "--force")
        copied(spare)
    before = contents(d.far)["repo"]
    named = re.search(r"catalog: (\S+)", kofn(c, "replicate", "status").stdout)[1]
    said = d.restore(spare, "--bucket", "repo", "--catalog", named, asks=True)
    assert "another cluster made" in said and spare.list_keys("repo") == ["kept", "replaced"]
    expect(spare.delete("repo", "kept"), 204)
    expect(spare.put("repo", "replaced", "by the spare"), 200)
    if case == "both have one":
        copied(spare)
        assert d.far.list_keys(re.search(r"repo -> backup/(\S+):", kofn(spare, "replicate", "status").stdout)[1]) == [
            "replaced"]
    else:
        assert "replication" not in catalog(spare)
    assert contents(d.far)["repo"] == before


def test_a_trial_whose_remote_has_no_catalog(d):
    c = d.backed_up("k")
    copied(c)
    d.remote = {key: value for key, value in d.remote.items() if not key.startswith("catalog")}
    spare = d.cluster()
    assert "this is a trial" in d.restore(spare, "--catalog", "main-catalogs", asks=True)
    assert spare.list_keys("repo") == ["k"] and "replication" not in catalog(spare)


def test_a_spare_with_a_backup_of_its_own(d):
    c, spare = d.backed_up("k"), d.cluster()
    copied(c)
    kofn(spare, "replicate", "add", "--all", "backup", "--force")
    copied(spare)
    for words in (), ("--trial",):
        assert "backup of its own" in d.restore(spare, *words, asks=True, ends=2) and not contents(spare)


def test_a_trial_is_taken_over_halfway(d):
    c, new = d.backed_up("k"), d.cluster()
    c.make_bucket("more")
    copied(c)
    assert "this is a trial" in d.restore(new, "--bucket", "more", asks=True)
    kofn(new, "replicate", "wait", ends=1)
    d.restore(new)
    copied(new)


def restore_at_a_terminal(d, c, answer):
    ours, theirs = os.openpty()
    with open(ours, "wb", 0) as keyboard, open(theirs, "wb", 0) as terminal:
        keyboard.write(answer)
        return subprocess.run([c.binary, *d.command, c.hosts[0].admin.removeprefix("http://")], env=os.environ | d.env,
                              stdin=terminal, stdout=terminal, stderr=subprocess.PIPE, text=True, timeout=TIMEOUT_S)


@pytest.mark.parametrize("what", ["--all", "repo"])
def test_a_trial_writes_nothing(d, what):
    """The owner is silent, or there is none."""
    if what == "repo":  # The prepared access key creates no bucket for a single rule.
        d.connect(d.link.url, d.far.access_key, d.far.secret_key)
    c, trial = d.cluster(), d.cluster()
    c.make_bucket("repo")
    expect(c.put("repo", "old", "x"), 200)
    kofn(c, "replicate", "add", what, "backup")
    then = copied(c)
    expect(c.put("repo", "new", "x"), 200)
    copied(c)
    assert "needs empty drives" in d.restore(c, "--trial", "--bucket", "repo", ends=2)
    c.stop()
    assert "not both" in d.restore(trial, "--trial", "--take-over", ends=2)
    assert ("original is silent" if what == "repo" else "may take the backup") in d.restore(trial, "--plan", asks=True)
    assert "nothing was changed" in restore_at_a_terminal(d, trial, b"no\n").stderr
    assert not catalog_round(trial)
    before = contents(d.far)
    d.restore(trial, "--trial", "--at", then)
    assert trial.list_keys("repo") == ["old"] and "replication" not in catalog(trial)
    assert "belongs to" in catalog_round(trial) and contents(d.far) == before
    assert "is a trial" in d.restore(trial, "--at", then, ends=2)
    assert "nothing was tested" in d.restore(trial, "--trial", "--at", then, ends=2)
    if what == "repo":
        assert restore_at_a_terminal(d, new := d.cluster(), b"yes\n").returncode == 0 and "replication" in catalog(new)
    else:
        copied(c.start())


def test_a_take_over_is_undone(d):
    c, new, third = d.backed_up("old", "sent", "queued", "deposed"), d.cluster(), d.cluster(connected=False)
    kofn(c, "catalog", "apply", "-", text="buckets: {vault: {object_lock: true}}")
    ids = {key: c.put("vault", key, key).headers["x-amz-version-id"] for key in c.list_keys("repo")}

    def delete(key):
        expect(c.delete("repo", key), 204)
        expect(c.request("DELETE", f"/vault/{key}?versionId={ids[key]}"), 204)

    then = copied(c)
    delete("sent")
    for key in "old", "new":
        expect(c.put("repo", key, "later"), 200)
    copied(c)
    with d.link.cut():
        delete("queued")
        c.stop(signal.SIGKILL)
    undo = re.search("`kofn (replicate add .*?)`", d.restore(new, "--at", then))[1]
    for bucket in "repo", "vault":
        expect(new.put(bucket, "theirs", "x"), 200)
    copied(new)
    new.stop()
    c.start()
    delete("deposed")
    assert "belongs to" in kofn(c, "replicate", "wait", ends=1)
    c.stop()
    kofn(c.start(), *undo.split())
    kofn(c, "replicate", "resync", "repo")
    copied(c)
    d.restore(third)
    assert [third.list_keys(bucket) for bucket in ("repo", "vault")] == [["new", "old", "theirs"], ["old", "theirs"]]
    expect(third.delete("repo", "theirs"), 204)
    theirs = third.head("vault", "theirs").headers["x-amz-version-id"]
    expect(third.request("DELETE", f"/vault/theirs?versionId={theirs}"), 204)
    assert contents(third) == contents(c)


@pytest.mark.parametrize("winner", ["original", "a second spare"])
def test_a_drill_while_the_site_is_cut_off(d, winner):
    """The drill takes the backup over unasked. Once both clusters have run, no restore guesses which is in use."""
    def original_catalog(choices=2):
        said = eventually("a refusal", lambda: (s := d.restore(new, "--plan", ends=None)).returncode == 2 and s)
        assert said.stdout.count("--catalog ") == choices
        return re.search(r"--catalog (\S+)\n.*the original", said.stdout)[1]

    c, spare, new = d.backed_up("old"), d.cluster(), d.cluster(connected=False)
    then = copied(c)
    expect(c.put("repo", "new", "x"), 200)
    copied(c)
    c.stop()
    assert "no answer" in d.restore(spare, "--at", then, asks=True)
    copied(spare)
    named = original_catalog()
    said = d.restore(new, "--plan", asks=True)  # as a script for 0.4.0 does
    assert "without a confirmation" in said and f"--catalog {named}" in said
    assert "belongs to" in kofn(c.start(), "replicate", "wait", ends=1)
    eventually("the dispute", lambda: d.restore(new, "--plan", asks=True, ends=None).returncode == 2)
    d.restore(tested := d.cluster(connected=False), "--trial", "--catalog", original_catalog())
    assert tested.list_keys("repo") == ["new", "old"]
    if winner == "a second spare":
        spare.stop()
        assert "no answer" in d.restore(spare := d.cluster(), "--catalog", original_catalog(), asks=True)
        copied(spare)
        original_catalog(choices=3)

    owner = c if winner == "original" else spare
    kofn(owner, "replicate", "add", "--all", "backup", "--take-over")
    copied(owner)
    c.stop()
    kofn(c.start(), "replicate", "wait", ends=int(owner is spare))
    assert "confirmation" not in d.restore(new) and new.list_keys("repo") == owner.list_keys("repo")


@pytest.mark.parametrize("choice", ["the original", "the drill"])
def test_a_fire_after_a_drill_that_took_the_backup(work, choice):
    """The site never runs again. What it had outlasts the expiry, until an operator chooses."""
    def stored(key):
        return len(sites.client_of(d.far).list_object_versions(Bucket="repo", Prefix=key).get("Versions", []))

    def expire_a_new_object():
        expect(owner.put("repo", "passing", "x"), 200)
        copied(owner)
        expect(owner.delete("repo", "passing"), 204)
        copied(owner)
        eventually("the expiry passes", lambda: not stored("passing"))

    with Drill(work) as d:
        d.prepare("--keep", "4d", server="lifecycle_day: 1s")
        c, owner, new = d.backed_up("deleted", "replaced"), d.cluster(), d.cluster()
        copied(c)
        lost = contents(c)
        c.stop()
        assert "no answer" in d.restore(owner, asks=True)
        expect(owner.delete("repo", "deleted"), 204)
        expect(owner.put("repo", "replaced", "by the drill"), 200)
        expire_a_new_object()
        assert (stored("deleted"), stored("replaced")) == (1, 2)
        assert "older versions do not expire" in d.far.hosts[0].log_text()
        assert "not confirmed" in " ".join(kofn(owner, "status", ends=None).stdout.split())
        assert "confirms no earlier take-over" in d.restore(owner)
        began = time.time()
        if choice == "the drill":
            assert "is confirmed" in kofn(owner, "replicate", "add", "--all", "backup", "--take-over")
            assert "confirmed" not in kofn(owner, "status", ends=None)
        else:
            owner.stop()
            original = re.search(r"--catalog (\S+)\n.*the original", d.restore(new, ends=2).stdout)[1]
            assert "a later owner" in d.restore(new, "--catalog", original) and contents(new) == lost
            expect(new.delete("repo", "deleted"), 204)
            copied(new)
        eventually("the expiry resumes", lambda: (stored("deleted"), stored("replaced")) == (0, 1))
        assert time.time() - began > 3.5, "the rule's days begin anew"


@pytest.mark.parametrize("store", ["without versions", "unprepared", "one of two"])
def test_a_drill_at_a_store_that_cannot_go_back(d, store):
    if store == "without versions":
        d.link.denied, d.link.denial = b"PUT /repo?versioning", b"200 OK"
    if store == "one of two":
        d.other_remotes = [sites.remote("other", d.cluster(connected=False), catalog_bucket="catalogs",
                                        catalog_key_file=d.key_file)]
    else:
        d.connect(d.link.url, d.far.access_key, d.far.secret_key)
    c, spare = d.backed_up("k"), d.cluster()
    if store == "one of two":
        kofn(c, "replicate", "add", "--all", "other")
    copied(c)
    c.stop()
    said = d.restore(spare, asks=True)
    assert "cannot keep" in said and "this is a trial" in said and spare.list_keys("repo") == ["k"]
    expect(spare.put("repo", "k", "of the drill"), 200)
    kofn(spare, "replicate", "wait", ends=1)
    assert d.far.get("repo", "k").body == b"k"
    for remote in d.remote, *d.other_remotes:
        kofn(spare, "replicate", "add", "--all", remote["name"], "--take-over", "--force")
    copied(spare)
    assert d.far.get("repo", "k").body == b"of the drill"


@real_minio.needed
@pytest.mark.unshare("--net")
def test_a_drill_at_a_store_that_may_expire_versions(work):
    with Drill(work) as d:
        minio = d.enter_context(real_minio.started(work))
        link = d.enter_context(contextlib.closing(sites.Link([real_minio.PORT])))
        d.connect(link.url, *real_minio.ROOT)
        c = d.backed_up("k", keys=[])
        copied(c)
        c.stop()
        link.denied = b"?lifecycle"
        assert "cannot keep" in d.restore(d.cluster(keys=[]), asks=True)
        link.denied = None
        assert "no answer" in d.restore(new := d.cluster(keys=[]), asks=True)
        copied(new)  # The next restore goes to this cluster's first recovery point.
        sites.client(minio.url, *real_minio.ROOT).put_bucket_lifecycle_configuration(
            Bucket="repo", LifecycleConfiguration={"Rules": [
                {"Status": "Enabled", "Filter": {"Prefix": ""}, "NoncurrentVersionExpiration": {"NoncurrentDays": 9}}]})
        assert "cannot keep" in d.restore(d.cluster(keys=[]), asks=True)


def test_a_restored_bucket_is_deleted(d):
    """Its replicas still name the lost cluster's bucket as their sender."""
    c, new = d.backed_up("k"), d.cluster()
    copied(c)
    c.stop()
    d.restore(new)
    copied(new)
    with d.link.cut():
        expect(new.delete("repo", "k"), 204)
        expect(new.request("DELETE", "/repo"), 204)
    copied(new)
    eventually("the replica counts as deleted", lambda: not d.far.list_keys("repo"))


def test_a_deleted_bucket_and_a_missing_key_and_pool(d):
    c = d.backed_up("k", pools=[("default", "2+1", ""), ("cold", "2+1", "")])
    kofn(c, "catalog", "apply", "-", text="buckets: {sealed: {encryption: AES256}, archive: {pool: cold}}")
    expect(c.put("archive", "k", "cold"), 200)
    copied(c)
    with d.link.cut():
        expect(c.delete("repo", "k"), 204)
        expect(c.request("DELETE", "/repo"), 204)
    copied(c)
    eventually("the replica counts as deleted", lambda: not d.far.list_keys("repo"))
    new = d.cluster(connected=False, keys=[])
    said = d.restore(new, "--force", ends=1)
    assert "default encryption is left out" in said and "not restored: 1;" in said
    assert "there is no pool cold" in said and new.get("archive", "k").body == b"cold"
    expect(new.put("sealed", "k", "x"), 200)


@pytest.mark.skipif(not shutil.which("restic"), reason="restic is not installed")
@pytest.mark.unshare("--net")
def test_a_fire_during_a_prune(d):
    def restic(cluster, *words):
        env = {"PATH": os.environ["PATH"], "HOME": d.work, "RESTIC_PASSWORD": "secret",
               "AWS_ACCESS_KEY_ID": cluster.access_key, "AWS_SECRET_ACCESS_KEY": cluster.secret_key}
        subprocess.run(["restic", "--no-cache", "-r", f"s3:{cluster.hosts[0].s3}/repo", *words], env=env, check=True)

    c, files = d.backed_up(), d.work / "files"
    files.mkdir()
    for name in "kept", "dropped":
        (files / name).write_bytes(random.randbytes(100_000))
    restic(c, "init")
    restic(c, "backup", files)
    (files / "dropped").unlink()
    restic(c, "backup", files)
    copied(c)
    packs = {key for key in c.list_keys("repo") if key.startswith("data/")}
    d.link.dropped = b"PUT /repo/data/"
    restic(c, "forget", "--keep-last", "1", "--prune", "--max-unused", "0")
    eventually("a deletion arrives", lambda: packs - set(d.far.list_keys("repo")))
    c.stop(signal.SIGKILL)
    new = d.cluster(connected=False)
    d.restore(new)
    restic(new, "check", "--read-data", "--no-lock")
