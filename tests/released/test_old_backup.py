"""test_old_backup.py: 0.4.0 knows neither an owner nor a hold, so an unattended restore leaves its backups alone."""
import release
import sites
from drill import Drill, catalog, contents, copied
from program import kofn
from scratch import scratch
from wire import expect


def stays_a_trial(spare, *stores):
    before = [contents(store)["repo"] for store in stores]
    expect(spare.delete("repo", "old"), 204)
    assert "--take-over" in kofn(spare, "replicate", "wait", ends=1)
    assert [contents(store)["repo"] for store in stores] == before


def a_living_owner():
    with scratch() as work, Drill(work) as d:
        d.prepare()
        other = d.cluster(connected=False)
        d.other_remotes = [sites.remote("other", other, catalog_bucket="catalogs", catalog_key_file=d.key_file)]
        c = d.backed_up("old", binary=release.BINARY)
        c.make_bucket("more")
        kofn(c, "replicate", "add", "--all", "other")
        then = copied(c)
        expect(c.put("repo", "new", "x"), 200)
        copied(c)

        spare = d.cluster()
        assert "this is a trial" in d.restore(spare, "--at", then, "--bucket", "more", asks=True)
        assert "this is a trial" in d.restore(spare, "--at", then, asks=True)
        assert spare.list_keys("repo") == ["old"] and d.far.list_keys("repo") == ["new", "old"]
        stays_a_trial(spare, d.far, other)
        print("ok: a drill writes to neither backup")

        spare.stop()
        c.stop()
        new = d.cluster()
        assert "this is a trial" in d.restore(new, asks=True)
        for remote in "backup", "other":
            kofn(new, "replicate", "add", "--all", remote, "--take-over", "--force")
        expect(new.delete("repo", "old"), 204)
        copied(new)
        assert d.far.list_keys("repo") == other.list_keys("repo") == ["new"]
        d.restore(third := d.cluster(connected=False))
        assert third.list_keys("repo") == ["new"]
        print("ok: an operator hands the backups over")


def a_cluster_in_use():
    with scratch() as work, Drill(work) as d:
        d.prepare()
        c, used = d.backed_up("old", binary=release.BINARY), d.cluster()
        then = copied(c)
        expect(c.put("repo", "new", "x"), 200)
        copied(c)
        used.make_bucket("scratch")
        assert "another cluster made" in d.restore(used, "--bucket", "repo", "--at", then, asks=True)
        assert "replication" not in catalog(used) and d.far.list_keys("repo") == ["new", "old"]
        print("ok: a cluster in use gets a bucket without its rules")


def a_time_before_the_backup():
    with scratch() as work, Drill(work) as d:
        d.far = d.cluster()
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        c = d.cluster(binary=release.BINARY)
        c.make_bucket("repo")
        expect(c.put("repo", "old", "x"), 200)
        kofn(c, "replicate", "add", "repo", "backup")
        then = copied(c)
        kofn(c, "replicate", "add", "--all", "backup")
        expect(c.put("repo", "new", "x"), 200)
        copied(c)
        spare = d.cluster()
        assert "this is a trial" in d.restore(spare, "--at", then, asks=True)
        assert d.far.list_keys("repo") == ["new", "old"]
        stays_a_trial(spare, d.far)
        print("ok: a catalog from before the backup leads to a trial too")


def a_drill_that_gets_its_remote_later():
    with scratch() as work, Drill(work) as d:
        d.prepare()
        c, spare = d.backed_up("old", binary=release.BINARY), d.cluster(connected=False)
        c.make_bucket("more")
        then = copied(c)
        expect(c.put("repo", "new", "x"), 200)
        copied(c)
        d.restore(spare, "--at", then, "--bucket", "more", asks=True)
        spare.stop()
        sites.add_remotes(spare, d.remote)
        assert "this is a trial" in d.restore(spare.start(), "--at", then, asks=True)
        assert d.far.list_keys("repo") == ["new", "old"]
        print("ok: a restore without remotes remains a trial")


def an_operator_decides_halfway():
    with scratch() as work, Drill(work) as d:
        d.prepare(binary=release.BINARY)
        c = d.backed_up("old", binary=release.BINARY)
        c.make_bucket("more")
        copied(c)
        c.stop()
        new = d.cluster()
        assert "only --take-over" in d.restore(new, "--plan", asks=True)
        assert "this is a trial" in d.restore(new, "--bucket", "more", asks=True)
        d.restore(new)
        expect(new.put("repo", "new", "x"), 200)
        copied(new)
        assert d.far.list_keys("repo") == ["new", "old"]
        print("ok: --take-over ends an unfinished trial")

        new.stop()
        spare = d.cluster()
        assert "cannot keep" in d.restore(spare, asks=True)
        stays_a_trial(spare, d.far)
        print("ok: a silent owner keeps its backup at a second site that knows no hold")


if __name__ == "__main__":
    release.build()
    a_living_owner()
    a_cluster_in_use()
    a_time_before_the_backup()
    a_drill_that_gets_its_remote_later()
    an_operator_decides_halfway()
