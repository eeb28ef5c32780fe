"""test_site_resume.py: a backup has one writer, and only `add --all` or `site resume` makes a cluster that."""
import json

import pytest

import sites
from backup_bed import backups
from drill import Drill, catalog, contents, copied, current
from program import kofn
from user_keys import basic
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(400)]


@pytest.fixture
def d(work):
    with Drill(work) as d:
        d.prepare()
        yield d


def resume(c, *words, **options):
    return kofn(c, "site", "resume", "backup", *words, **options)


def reconnect(d, c):
    """Gives a cluster the present access key, once the second site has dropped the previous one from its cache."""
    key = basic(d.remote["access_key"], d.remote["secret_key"])
    eventually("the key works", lambda: d.far.request("GET", "/main-catalogs", headers=key, auth=False).status == 200)
    c.hosts[0].config.write_text(c.hosts[0].config.read_text().split("remotes:")[0])
    sites.add_remotes(c, d.remote)
    kofn(c, "reload")


def remote(c):
    return c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0]


def stored(d):
    """Every version at the second site."""
    pages = sites.client_of(d.far).get_paginator("list_object_versions")
    return {(bucket, v["Key"], v["VersionId"]) for bucket in ("repo", "main-catalogs")
            for page in pages.paginate(Bucket=bucket) for v in page.get("Versions", []) + page.get("DeleteMarkers", [])}


@pytest.mark.parametrize("versioned", [False, True])
def test_a_restored_cluster_goes_on(d, versioned):
    old = d.cluster()
    kofn(old, "bucket", "create", "repo", *["--versioning"] * versioned)
    for key in "kept", "overwritten", "deleted":
        expect(old.put("repo", key, "first"), 200)
    kofn(old, "replicate", "add", "--all", "backup")
    then, wanted = copied(old), current(old, "repo")
    expect(old.put("repo", "overwritten", "second"), 200)
    expect(old.put("repo", "added", "second"), 200)
    expect(old.request("DELETE", "/repo/deleted"), 204)
    later, last = copied(old), current(old, "repo")
    old.stop()

    before, new = stored(d), d.cluster()
    d.restore(new, "--at", then)
    expect(new.put("repo", "own", "third"), 200)
    wanted["own"] = current(new, "repo")["own"]
    assert "kofn site resume backup" in sites.status_check(new, ends=1)
    assert "kofn site resume backup" in kofn(new, "replicate", "wait", ends=1)
    assert "kofn site resume backup" in kofn(new, "replicate", "add", "--all", "backup", ends=2)
    assert "is also this cluster's" in resume(new, "--yes", ends=2)
    d.rotate()
    reconnect(d, new)
    assert "marked as deleted" in resume(new, text="no\n", ends=2)
    assert stored(d) == before

    assert "generation 2" in resume(new, text="yes\n")
    copied(new)
    sites.status_check(new)
    kofn(new, "replicate", "verify")
    assert current(d.far, "repo") == wanted and stored(d) >= before
    assert "generation 2" in resume(new), "the writer is not asked again"

    before = stored(d)
    old.start()
    expect(old.put("repo", "stale", "x"), 200)
    assert "403" in kofn(old, "replicate", "wait", "--timeout", "30s", ends=1)
    reconnect(d, old)
    eventually("it pauses", lambda: remote(old)["paused"])
    assert "new writer" in sites.status_check(old, ends=1)
    assert stored(d) == before

    new.stop()
    spare = d.cluster()
    d.restore(spare)
    assert current(spare, "repo") == wanted
    d.restore(spare := d.cluster(), "--at", later)
    assert current(spare, "repo") == last, "the new writer has destroyed nothing"


def test_the_old_cluster_is_kept(d):
    old = d.backed_up("a", "b")
    copied(old)
    old.stop()
    d.rotate()
    new = d.cluster()
    d.restore(new)
    resume(new, "--yes")
    expect(new.put("repo", "a", "of the other"), 200)
    expect(new.put("repo", "c", "of the other"), 200)
    expect(new.request("DELETE", "/repo/b"), 204)
    copied(new)
    reconnect(d, old.start())
    assert "is also this cluster's" in resume(old, "--yes", ends=2)
    d.rotate()
    reconnect(d, old)
    assert json.loads(resume(old, "--yes", "--json").stdout)["generation"] == 3
    copied(old)
    assert current(d.far, "repo") == current(old, "repo")
    d.restore(spare := d.cluster())
    assert current(spare, "repo") == current(old, "repo")


def test_an_exported_catalog_makes_no_writer(d):
    main = d.backed_up("a")
    copied(main)
    before, second = contents(d.far)["repo"], d.cluster()
    kofn(second, "catalog", "apply", "-", text=catalog(main))
    expect(second.put("repo", "a", "of the second cluster"), 200)
    kofn(second, "bucket", "create", "plain")
    expect(second.put("plain", "k", "x"), 200)
    kofn(d.far, "bucket", "create", "plain", "--lock", "--owner", "backup-main")
    kofn(second, "replicate", "add", "plain", "backup/plain")
    kofn(second, "replicate", "wait", "plain")
    assert "the rule is idle" in kofn(second, "replicate", "wait", ends=1)
    assert "backup of another cluster" in kofn(second, "replicate", "add", "--all", "backup", "--force", ends=2)
    assert contents(d.far)["repo"] == before and d.far.get("plain", "k").body == b"x"

    d.rotate()
    reconnect(d, second)
    assert "are not deleted: repo" in resume(second, "--yes")
    expect(second.request("DELETE", "/repo/a"), 204)
    kofn(second, "replicate", "wait", "repo")


def test_another_key_id_must_be_unknown(d):
    old = d.backed_up("a")
    copied(old)
    kofn(d.far, "catalog", "apply", "-", text="keys: {second: {user: backup-main, secret_key: another-secret-key}}")
    d.connect(d.link.url, "second", "another-secret-key", "main-catalogs")
    new = d.cluster()
    d.restore(new)
    assert "backup-main may still work" in resume(new, "--yes", ends=2)
    assert "warning: " in resume(new, "--yes", "--force")
    expect(old.put("repo", "b", "x"), 200)
    kofn(old, "replicate", "wait", ends=1)
    assert remote(old)["paused"]
    kofn(d.far, "key", "rm", "second")
    eventually("the second site has forgotten the key", lambda: "generation 3" in resume(old, "--yes", ends=None))


def test_the_writer_puts_its_generation_back(d):
    main = d.backed_up("a")
    copied(main)
    key = ".points/generations/1"
    written = d.far.get("main-catalogs", key)
    expect(d.far.request("DELETE", f"/main-catalogs/{key}?versionId={written.headers['x-amz-version-id']}"), 204)
    copied(main)
    assert d.far.get("main-catalogs", key).body == written.body


def test_plain_rules_wait_for_resume(d):
    old = d.cluster()
    old.make_bucket("repo")
    kofn(d.far, "bucket", "create", "repo", "--lock", "--owner", "backup-main")
    kofn(old, "replicate", "add", "repo", "backup/repo")
    copied(old)
    old.stop()
    new = d.cluster()
    d.restore(new)
    expect(new.put("repo", "k", "x"), 200)
    assert "paused" in kofn(new, "replicate", "wait", ends=1)
    resume(new, "--yes", ends=2)
    assert not d.far.list_keys("repo")
    d.rotate()
    reconnect(d, new)
    resume(new, "--yes")
    copied(new)
    assert d.far.list_keys("repo") == ["k"] and remote(new)["generation"] == 0


def test_the_remote_is_configured_after_the_restore(d):
    old = d.backed_up("a")
    copied(old)
    old.stop()
    d.restore(new := d.cluster(connected=False))
    d.rotate()
    reconnect(d, empty := d.cluster())
    assert "restore the site first" in resume(empty, "--yes", ends=2)
    reconnect(d, new)
    assert "generation 2" in resume(new, "--yes")
    expect(new.put("repo", "b", "x"), 200)
    copied(new)
    assert backups(new) == {"repo": "repo"} and len(contents(d.far)["repo"]["a"]) == 1
    assert d.far.list_keys("repo") == ["a", "b"]


def test_only_the_restored_copy_follows_the_bucket(d):
    """The restore has not read the second backup, which may have versions that the first lacks."""
    other = d.cluster(connected=False)
    d.other_remotes = [sites.remote("other", other, catalog_bucket="catalogs", catalog_key_file=d.key_file)]
    old = d.backed_up("a")
    kofn(old, "replicate", "add", "--all", "other")
    copied(old)
    with d.link.cut():
        expect(old.put("repo", "only there", "x"), 200)
        eventually("it arrives", lambda: "only there" in other.list_keys("repo"))
        old.stop()
    d.restore(new := d.cluster())
    d.resume(new)
    assert "are not deleted: repo" in kofn(new, "site", "resume", "other", "--yes", "--force")
    assert json.loads(other.get("catalogs", ".points/generations/2").body)["origin_point"] == 0
    copied(new)
    kofn(new, "replicate", "rm", "--all", "other")
    kofn(new, "replicate", "add", "--all", "other")
    copied(new)
    assert other.list_keys("repo") == ["a", "only there"]


def test_a_failback_names_what_both_sites_have_changed(d):
    main = d.backed_up("both", "theirs")
    copied(main)
    with d.link.cut():
        expect(main.put("repo", "both", "older, of main"), 200)
        main.stop()
    kofn(d.far, "key", "disable", "backup-main")
    for key in "both", "theirs":
        expect(d.far.put("repo", key, "of a client"), 200)
    assert "403" in kofn(main.start(), "replicate", "wait", ends=1)
    d.connect(d.link.url, d.far.access_key, d.far.secret_key, "main-catalogs")
    assert "repo/both" in d.restore(main, "--bucket", "repo", "--delete", "--yes", ends=1)
    assert main.get("repo", "theirs").body == d.far.get("repo", "both").body == b"of a client"
    d.restore(main, "--bucket", "repo", "--delete", "--yes", "--force")
    kofn(d.far, "key", "enable", "backup-main")
    eventually("the backup goes on", lambda: kofn(main, "replicate", "wait", ends=None).returncode == 0)
    assert main.get("repo", "both").body == d.far.get("repo", "both").body == b"of a client"
