"""test_points.py: recovery points, and the target and owner of a backup. The simulator's story `fire` has more."""
import os
import random
import shutil
import signal
import subprocess

import pytest

import sites
from drill import Drill, copied
from program import kofn
from wire import eventually, expect


@pytest.fixture
def d(work, request):
    if request.node.get_closest_marker("unshare"):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        d.prepare()
        yield d


def first_site(d, *keys):
    c = d.cluster()
    c.make_bucket("repo")
    for key in keys:
        expect(c.put("repo", key, key), 200)
    kofn(c, "replicate", "add", "--all", "backup")
    return c


def point(c):
    return c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0].get("point", {})


def erase(far, bucket, prefix="", most=None):
    s3 = sites.client_of(far)
    for v in s3.list_object_versions(Bucket=bucket, Prefix=prefix).get("Versions", [])[:most]:
        s3.delete_object(Bucket=bucket, Key=v["Key"], VersionId=v["VersionId"])


def test_a_deletion_overtakes_a_write(d):
    c = first_site(d, "old", "other")
    copied(c)
    expect(c.put("repo", "other", "OTHER"), 200)
    copied(c)
    assert "the recovery point is up to date" in kofn(c, "status")
    d.link.dropped = b"/repo/new"
    expect(c.put("repo", "new", "x"), 200)
    expect(c.delete("repo", "old"), 204)
    eventually("the deletion arrives", lambda: d.far.list_keys("repo") == ["other"])
    eventually("the point ages", lambda: point(c)["age_seconds"])
    c.stop(signal.SIGKILL)
    d.link.dropped = None

    new, latest = d.cluster(connected=False), d.cluster(connected=False)
    assert "left out: 1; --latest" in " ".join(d.restore(new).split())
    assert new.list_keys("repo") == ["old", "other"]
    erase(d.far, "repo", "other", 1)  # An older version of the same size takes its place.
    assert "lacks at least 1" in d.restore(latest, "--plan", ends=1)
    assert "unchecked" in d.restore(latest, "--latest") and latest.list_keys("repo") == ["other"]


def test_losses_at_the_target_and_failback(d):
    c = first_site(d, "one", "two")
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
    assert [c.get("repo", key).body for key in c.list_keys("repo")] == [b"only here"] * 2


def test_a_trial_and_a_hand_over(d):
    c = first_site(d, "old")
    then = copied(c)
    expect(c.put("repo", "new", "x"), 200)
    copied(c)
    trial = d.cluster()
    assert "this is a trial" in d.restore(trial, "--at", then) and trial.list_keys("repo") == ["old"]
    expect(trial.put("repo", "of the trial", "x"), 200)
    assert "--take-over" in kofn(trial, "replicate", "wait", ends=1)
    assert "belongs to" in kofn(trial, "replicate", "add", "--all", "backup", ends=2)
    assert d.far.list_keys("repo") == ["new", "old"]

    kofn(trial, "replicate", "add", "--all", "backup", "--take-over")
    copied(trial)
    assert "belongs to" in kofn(c, "replicate", "wait", ends=1)
    expect(c.put("repo", "too late", "x"), 200)
    kofn(c, "replicate", "wait", ends=1)
    assert d.far.list_keys("repo") == ["new", "of the trial", "old"]


def test_a_deleted_bucket_and_a_missing_key(d):
    c = first_site(d, "k")
    kofn(c, "catalog", "apply", "-", text="buckets: {sealed: {encryption: AES256}}")
    copied(c)
    with d.link.cut():
        expect(c.delete("repo", "k"), 204)
        expect(c.request("DELETE", "/repo"), 204)
    copied(c)
    eventually("the replica counts as deleted", lambda: not d.far.list_keys("repo"))
    new = d.cluster(connected=False, keys=[])
    assert "default encryption is left out" in d.restore(new, "--force", ends=1)
    expect(new.put("sealed", "k", "x"), 200)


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


@pytest.mark.skipif(not shutil.which("restic"), reason="restic is not installed")
@pytest.mark.unshare("--net")
def test_a_fire_during_a_prune(d):
    def restic(cluster, *words):
        env = {"PATH": os.environ["PATH"], "HOME": d.work, "RESTIC_PASSWORD": "secret",
               "AWS_ACCESS_KEY_ID": cluster.access_key, "AWS_SECRET_ACCESS_KEY": cluster.secret_key}
        subprocess.run(["restic", "--no-cache", "-r", f"s3:{cluster.hosts[0].s3}/repo", *words], env=env, check=True)

    c, files = first_site(d), d.work / "files"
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
