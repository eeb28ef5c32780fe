"""test_site_short_drill.py: short restores, recovery points and generations. test_site_drill.py has the whole drill."""
import json
import os
import random
import re
import shutil
import signal
import subprocess
import time

import pytest

import access_logs
import sites
from drill import Drill, catalog, catalog_round, contents, copied
from program import kofn
from tls_bed import Pair
from user_keys import basic
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(400)]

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
    d.resume(new)
    copied(new)
    d.restore(new, *rest.split(), "--yes")
    assert new.list_keys("repo") == ["other"]


def test_a_drill_only_reads(work):
    """One spare has the lost site's remote with its writing key, and the others a read-only key."""
    def requests():
        expect(d.far.request("HEAD", "/last"), 404)
        eventually("the log is written", lambda: "/last" in log.read_text()[seen:])
        return [access_logs.parse(line)["request_uri"] for line in log.read_text()[seen:].splitlines()]

    log, seen = work / "access.log", 0
    with Drill(work) as d:
        d.prepare(server=f"access_log: {log}")
        c = d.backed_up("old", "deleted")
        then, first = copied(c), contents(c)
        expect(c.delete("repo", "deleted"), 204)
        for name in "ann", "bob":
            kofn(c, "user", "add", name)
            copied(c)
        last = contents(c)
        c.stop()
        key = json.loads(kofn(d.far, "key", "create", "backup-main", "--policy", "readonly", "--json").stdout)
        requests()
        seen = len(log.read_text())

        spare = d.cluster()
        assert not catalog_round(spare)
        assert d.restore(spare).stdout.endswith("run `kofn site resume backup`.\n")
        assert sum(line.startswith("HEAD") and ".catalog" in line for line in requests()) == 1
        expect(spare.put("repo", "of the drill", "x"), 200)
        assert "paused" in kofn(spare, "replicate", "wait", ends=1)
        assert "nothing is tested" in d.restore(spare, ends=2)
        d.connect(d.link.url, key["access_key"], key["secret_key"], "main-catalogs")
        for connected, words, expected in (True, ("--at", then), first), (False, (), last):
            said = d.restore(other := d.cluster(connected=connected), *words)
            assert contents(other) == expected and ("site resume" in said) == connected and "cannot" not in said
        d.far.stop()
        assert {access_logs.parse(line)["request_uri"].split()[0]
                for line in log.read_text()[seen:].splitlines()} == {"GET", "HEAD"}


def test_a_drill_with_private_certificates(work):
    """The spare has four hosts, and the first site's certificate. AWS_CA_BUNDLE does not have the second site's."""
    with Drill(work) as d:
        d.far, file = d.cluster(tls=True), work / "main.site"
        url = f"https://127.0.0.1:{d.far.hosts[0].s3_port}"
        kofn(d.far, "site", "prepare", "main", "--url", url, "--output", file)
        d.connect(url, "backup-main", json.loads(file.read_text())["secret_key"], "main-catalogs")
        d.remote["ca_file"] = d.far.ca_file
        copied(d.backed_up("k"))
        (work / "tls").mkdir()
        pair = Pair(work / "tls", "s3.main.example")
        spare = d.cluster("4 hosts", server=f"tls: [{pair.yaml}]")
        words, env = (*d.command[:4], "--config", spare.hosts[0].config, "--json"), {"AWS_CA_BUNDLE": pair.cert}
        named = kofn(spare, *words, "--endpoint", f"https://127.0.0.1:{spare.hosts[0].s3_port}", env=env, ends=1)
        assert "cannot use kofn's S3 service" in json.loads(named.stdout)["error"]
        said = json.loads(kofn(spare, *words, env=env).stdout)
        assert (said["exit_status"], said["error"], said["differences"], said["paused"]) == (0, None, 0, ["backup"])
        assert said["buckets"]["repo"]["versions_copied"] == said["total"]["keys"] == 1
        assert said["catalog"].startswith("main-catalogs/") and abs(said["point_ms"] / 1000 - time.time()) < 300


def test_errors_and_findings_as_json(d):
    def restore(c, *words, ends):
        said = json.loads(d.restore(c, "--json", *words, ends=ends).stdout)
        assert said["exit_status"] == ends
        return said

    c, spare = d.backed_up("k"), d.cluster()
    then = copied(c)
    expect(c.put("repo", "k", "damage"), 200)
    assert "give --yes" in restore(c, "--bucket", "repo", "--at", then, ends=2)["error"]
    assert restore(c, "--bucket", "repo", "--at", then, "--yes", ends=0)["repair"]["overwritten"] == 1
    copied(c)
    assert "in the future" in restore(spare, "--at", "2999-01-01", ends=2)["error"]
    d.link.denied = b"/repo/k"
    said = restore(spare, ends=1)
    assert said["differences"] and "k" in [finding.get("key") for finding in said["findings"]]
    spare.stop()
    assert "cannot reach the admin port" in restore(spare, ends=1)["error"]


def test_a_second_fire_during_the_first_scan(d):
    """The second writer is lost before its first catalog, and the third while it cannot send an object."""
    c = d.backed_up("kept", "deleted")
    kofn(c, "bucket", "create", "quick")
    then, wanted = copied(c), contents(c)
    expect(c.put("repo", "later", "x"), 200)
    expect(c.delete("repo", "deleted"), 204)
    between, last = copied(c), contents(c)
    c.stop()
    d.rotate()
    d.restore(new := d.cluster(), "--at", then)
    expect(new.put("repo", "own", "x"), 200)
    d.link.dropped = b"PUT /main-catalogs/test/"
    d.resume(new, "--yes")
    new.stop(signal.SIGKILL)
    d.link.dropped = None

    said = d.restore(new := d.cluster())
    assert "(generation 2) has no recovery point" in said and contents(new) == wanted
    expect(new.put("repo", "own", "x"), 200)
    d.link.dropped = b"PUT /repo/own"
    d.rotate(new)
    d.resume(new, "--yes")
    eventually("a point lacks the bucket", lambda: kofn(new, "replicate", "wait", "--timeout", "10s", ends=1)
               and point(new).get("buckets_behind"), timeout=120)
    assert "later" not in d.far.list_keys("repo")
    said = d.restore(spare := d.cluster(connected=False))
    assert "(generation 3) has no recovery point" in said and contents(spare) == wanted

    d.link.dropped = None
    copied(new)
    assert "generation" not in d.restore(spare := d.cluster(connected=False)) and contents(spare) == contents(new)
    d.restore(spare := d.cluster(connected=False), "--at", between)
    assert contents(spare) == last


@pytest.mark.parametrize("case", ["it has no backup", "it was restored", "the other has a rule"])
def test_a_bucket_is_restored_into_another_cluster(d, case):
    d.connect(d.link.url, d.far.access_key, d.far.secret_key, "their-catalogs")
    c = d.cluster()
    c.make_bucket("repo")
    for key in "kept", "replaced":
        expect(c.put("repo", key, key), 200)
    kofn(c, "replicate", "add", "repo" if case == "the other has a rule" else "--all", "backup")
    copied(c)
    d.connect(d.link.url, d.far.access_key, d.far.secret_key)
    other = d.cluster()
    other.make_bucket("scratch")
    if case == "it was restored":
        kofn(other, "replicate", "add", "--all", "backup")
        copied(other)
        other.stop()
        d.restore(other := d.cluster())
        d.resume(other)
    before = contents(d.far)["repo"]
    said = d.restore(other, "--bucket", "repo", "--catalog", "their-catalogs")
    assert "another cluster made" in said and other.list_keys("repo") == ["kept", "replaced"]
    expect(other.delete("repo", "kept"), 204)
    expect(other.put("repo", "replaced", "by the other"), 200)
    if case == "it was restored":
        copied(other)
        assert d.far.list_keys(re.search(r"repo -> backup/(\S+):", kofn(other, "replicate", "status").stdout)[1]) == [
            "replaced"]
    else:
        assert "replication" not in catalog(other)
    assert contents(d.far)["repo"] == before


def test_a_recreated_bucket_is_scanned_without_resume(d):
    """The backup has a replica whose deletion it has missed."""
    c = d.backed_up("kept")
    then = copied(c)
    for path in "/repo/kept", "/repo":
        expect(c.request("DELETE", path), 204)
    copied(c)
    replica = {"x-kofn-import-time": "2024-05-01T12:00:00.123Z", "x-kofn-import-replica": "true"}
    expect(d.far.put("repo", "missed", "x", headers=replica | basic(*d.env.values()), auth=False), 200)
    d.link.slowed, d.link.slowed_s = b"GET /repo/kept", 3  # The rule's own scan comes before the bucket is whole.
    assert "resume" not in d.restore(c, "--bucket", "repo", "--at", then)
    d.link.slowed = None
    copied(c)
    assert d.far.list_keys("repo") == ["kept"]


def test_a_spare_whose_remote_has_no_catalog(d):
    copied(d.backed_up("k"))
    d.remote = {key: value for key, value in d.remote.items() if not key.startswith("catalog")}
    d.restore(spare := d.cluster())
    expect(spare.delete("repo", "k"), 204)
    assert "paused" in kofn(spare, "replicate", "wait", ends=1) and d.far.list_keys("repo") == ["k"]


def test_a_restored_bucket_is_deleted(d):
    """Its replicas still name the lost cluster's bucket as their sender."""
    c, new = d.backed_up("k"), d.cluster()
    copied(c)
    c.stop()
    d.restore(new)
    d.resume(new)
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
