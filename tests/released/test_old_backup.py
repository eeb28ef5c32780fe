"""test_old_backup.py: a backup that the release has begun goes on after the upgrade, and has only one writer."""
import contextlib
import signal

import release
import sites
from drill import Drill, catalog, contents, copied, current
from program import kofn
from scratch import scratch
from upgrading import start, stop, upgrade_all
from wire import eventually, expect

OLD = {"binary": release.BINARY}


@contextlib.contextmanager
def prepared():
    with scratch() as work, Drill(work) as d:
        d.prepare()
        yield d


def remote(c):
    return c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0]


def version_ids(d):
    return {version["VersionId"] for version in sites.client_of(d.far).list_object_versions(Bucket="repo")["Versions"]}


def restores_whole(d, c, *words):
    d.restore(spare := d.cluster(connected=False), *words)
    assert current(spare, "repo") == current(c, "repo")
    spare.stop()


def is_paused_after_upgrade(d, c):
    before = contents(d.far)["repo"]
    upgrade_all(c, keep_config=True)
    expect(c.put("repo", "stale", "x"), 200)
    eventually("the pause", lambda: remote(c)["paused"])
    assert "kofn site resume backup" in kofn(c, "replicate", "wait", ends=1)
    assert contents(d.far)["repo"] == before
    c.stop()


def an_upgrade_copies_nothing_again():
    with prepared() as d:
        c = d.backed_up("kept", "deleted", **OLD)
        then, first, sent = copied(c), current(c, "repo"), version_ids(d)
        with d.link.cut():
            expect(c.put("repo", "waiting", "x"), 200)
            expect(c.delete("repo", "deleted"), 204)
            upgrade_all(c, keep_config=True)
        copied(c)
        sites.status_check(c)
        assert remote(c)["generation"] == 1 and len(version_ids(d) - sent) == 1
        restores_whole(d, c)
        d.restore(spare := d.cluster(connected=False), "--at", then)
        assert current(spare, "repo") == first
        print("ok: the upgraded cluster is the first generation, and earlier times still restore")


def a_lost_cluster_returns_upgraded():
    with prepared() as d:
        old = d.backed_up("kept", **OLD)
        copied(old)
        exported = catalog(old)
        old.stop()
        d.restore(new := d.cluster())
        kofn(second := d.cluster(), "catalog", "apply", "-", text=exported)
        assert "come from a catalog" in kofn(second, "replicate", "add", "--all", "backup", ends=2)
        second.stop()
        assert "does not say which access key" in kofn(new, "site", "resume", "backup", "--yes", ends=2)
        d.resume(new)
        expect(new.put("repo", "new", "x"), 200)
        copied(new)
        is_paused_after_upgrade(d, old)
        restores_whole(d, new)
        print("ok: a restored cluster goes on with the release's backup")


def a_rolling_upgrade():
    """Hosts of both releases take turns at serving the remote."""
    with prepared() as d:
        c = d.backed_up("kept", shape="3 hosts", **OLD)
        copied(c)
        for host in c.hosts:
            stop(c, host, signal.SIGTERM)
            c.binary = release.TODAY
            start(c, host)
            expect(c.put("repo", host.id, "x"), 200)
            expect(c.put("repo", "kept", host.id), 200)
            copied(c)
            restores_whole(d, c)
        print("ok: each point of a rolling upgrade restores")


def owners_of_0_5_0():
    """An unattended restore has taken the backup from a stopped cluster, and another was a trial."""
    with prepared() as d:
        first = d.backed_up("kept", **OLD)
        copied(first)
        first.stop()
        d.restore(trial := d.cluster(**OLD), "--trial")
        assert "no answer" in d.restore(owner := d.cluster(**OLD))
        copied(owner)
        is_paused_after_upgrade(d, first)
        upgrade_all(trial, keep_config=True)
        eventually("the trial's pause", lambda: remote(trial)["paused"])

        upgrade_all(owner, keep_config=True)
        expect(owner.delete("repo", "kept"), 204)
        expect(owner.put("repo", "new", "x"), 200)
        copied(owner)
        restores_whole(d, owner)
        assert d.far.get("main-catalogs", ".points/hold").body
        kofn(owner, "site", "resume", "backup")
        assert not d.far.get("main-catalogs", ".points/hold").body
        print("ok: only the owner goes on, and `resume` releases its hold")


if __name__ == "__main__":
    release.build()
    an_upgrade_copies_nothing_again()
    a_lost_cluster_returns_upgraded()
    if release.VERSION == "0.5.0":
        a_rolling_upgrade()
        owners_of_0_5_0()
