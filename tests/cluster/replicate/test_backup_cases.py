"""test_backup_cases.py: the backup of all buckets with taken names, faults and other stores, and the verdict."""
import concurrent.futures
import hmac
import json
import os
import re
import time

import pytest

import clock_fault
import real_minio
import real_stores
import sites
from backup_bed import backups, connect, connected, reload, wait
from cluster import LONG, free_ports
from directory import admin
from drill import Drill, catalog_round, copied
from heal_bed import metric
from policies import allow, deny
from program import kofn
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(450)]

CATALOG = {"catalog_bucket": "catalogs", "catalog_key": "a-key-for-the-catalog"}
PUBLIC = {"x-amz-acl": "public-read"}


def fill(c, *buckets, key="key"):
    for bucket in buckets:
        c.make_bucket(bucket)
        expect(c.put(bucket, key, bucket), 200)


def summary(host):
    return host.admin_json("/admin/v1/status")["summary"]


def test_a_point_that_cannot_be_checked_is_not_up_to_date():
    with connected() as (c, _, link, _):
        fill(c, "box")
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        link.denied = b"/main-catalogs/"
        wait(c, ends=1)
        eventually("the error", lambda: c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0]["point"]["error"])
        assert "point is up to date" not in " ".join(kofn(c, "replicate", "status", ends=None).split())


@pytest.mark.parametrize("case", ["healthy", "a host is down", "a new bucket"])
def test_a_status_after_a_write_is_not_up_to_date(case):
    with connected("3 hosts") as (c, _, link, _):
        fill(c, "box")
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        if case == "a host is down":
            c.hosts[2].kill()
            c.wait_sight(c.hosts[0], c.hosts[2:], up=False)
        eventually("all is copied", lambda: kofn(c, "status", ends=None).count("up to date") == 2)
        link.dropped = b"/unsent"
        if case == "a new bucket":
            fill(c, "new", key="unsent")
        else:
            expect(c.put("box", "unsent", "x", host=0), 200)
        assert "up to date" not in kofn(c, "status", ends=None) + kofn(c, "replicate", "status", ends=None)


def test_a_point_is_outdated_from_a_write_until_the_next_point():
    def point():
        return c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0]["point"]

    with connected() as (c, _, _, _):
        fill(c, "box")
        kofn(c, "replicate", "add", "--all", "far")
        for _ in range(3):
            wait(c)
            old = point()
            expect(c.put("box", "key", "x"), 200)
            while (now := point())["time_ms"] == old["time_ms"]:
                assert now["age_seconds"]
        eventually("the point is up to date", lambda: not point()["age_seconds"])


def test_a_finished_restore_is_not_called_unfinished():
    with connected() as (c, _, _, _):
        fill(c, "done")
        admin(c, "POST", "site/restore", {"unfinished": True})
        kofn(c, "site", "resume", "far", "--yes")
        assert "unfinished" in catalog_round(c)
        admin(c, "POST", "site/restore", {"findings": 0})
        assert "unfinished" not in kofn(c, "status", ends=None) + kofn(c, "replicate", "status", ends=None)


def test_names_and_earlier_rules():
    long_names = ["a" * 62 + end for end in "xy"]
    with running("1 host") as c, running("1 host") as far:
        sites.add_remotes(c, sites.remote("far", far, **CATALOG))
        reload(c)
        fill(c, "again", "whole", "part", *long_names)
        kofn(c, "replicate", "add", "whole", "far/earlier")
        kofn(c, "replicate", "add", "part", "far/acme-part", "--prefix", "x")
        assert "no expiry" in kofn(c, "replicate", "add", "--all", "far", "--bucket-prefix", "acme-")
        assert b"kofn-check" not in far.request("GET", "/").body
        wait(c)
        names = backups(c)
        assert (names["again"], names["whole"], len(names)) == ("acme-again", "earlier", 5)
        assert all(far.get(copy, "key").body == name.encode() for name, copy in names.items())
        assert not far.list_keys("acme-part")

        expect(c.delete("again", "key"), 204)
        expect(c.request("DELETE", "/again"), 204)
        fill(c, "again", key="new")
        wait(c)
        names = backups(c)
        assert re.fullmatch("acme-again-[0-9a-f]{8}", names["again"]) and far.list_keys(names["again"]) == ["new"]

        kofn(c, "replicate", "rm", "--all", "far")
        assert {t["to"] for t in sites.targets(c.hosts[0], "")} == {"far/earlier", "far/acme-part"}
        expect(c.delete("again", "new"), 204)
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        assert backups(c) == names and not far.list_keys(names["again"]), "it goes on where it has stopped"

        kofn(c, "catalog", "apply", "-", text="buckets: {again: {object_lock: true, ownership: ObjectWriter}}")
        eventually("the later lock", lambda: far.request("GET", f"/{names['again']}?object-lock").status == 200)

        expect(c.put("again", "public", "x", headers=PUBLIC), 200)
        assert "would lose its ACL" in wait(c, ends=1) and far.list_keys(names["again"]) == ["public"]
        expect(c.request("PUT", "/again/public?acl", headers={"x-amz-acl": "private"}), 200)
        wait(c)


def test_offline_refusing_and_killed():
    with connected("3 hosts") as (c, far, link, _):
        with link.cut():
            assert link.url in kofn(c, "replicate", "add", "--all", "far", "--force", ends=2)
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        with link.cut():
            fill(c, "new")
            assert "new -> far/new" in kofn(c, "replicate", "wait", "--timeout", "1s", host=1, ends=1)
            eventually("the verdict", lambda: all(summary(h)["code"] == "copy_failing" for h in c.hosts))
            shown = kofn(c, "status")
            assert "DEGRADED" in shown and "no copy: new" in shown
            sites.status_check(c, ends=1)
            assert all(h.ready() and summary(h)["storage_verdict"] == "healthy" for h in c.hosts)
            link.denied = b"PUT /new "
        assert "refuses a bucket" in wait(c, ends=1)
        for host in c.hosts:
            host.kill()
        # This is what a CreateBucket leaves if the second site dies during it.
        kofn(far, "catalog", "apply", "-", text="buckets: {new: {owner: backup-main, ownership: none}}")
        link.denied = None
        c.start()
        wait(c, host=2)
        assert far.get("new", "key").body == b"new"

        expect(far.request("DELETE", f"/new/key?versionId={far.head('new', 'key').headers['x-amz-version-id']}"), 204)
        kofn(far, "bucket", "rm", "new")
        expect(c.put("new", "later", "x"), 200)
        wait(c)
        assert far.list_keys("new") == ["key", "later"]
        eventually("the verdict", lambda: summary(c.hosts[0])["verdict"] == "healthy")


def erase(far, bucket):
    s3 = sites.client_of(far)
    for v in s3.list_object_versions(Bucket=bucket).get("Versions", []):
        s3.delete_object(Bucket=bucket, Key=v["Key"], VersionId=v["VersionId"])


def test_an_overwrite_hides_no_emptied_copy():
    with running("1 host") as c, running("1 host") as far:
        sites.add_remotes(c, sites.remote("far", far, **CATALOG))
        reload(c)
        fill(c, "repo")
        expect(c.put("repo", "other", "x"), 200)
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        wait(c)  # This one samples the oldest key.
        erase(far, "repo")
        expect(c.put("repo", "key", "again"), 200)
        wait(c)
        assert far.list_keys("repo") == ["key", "other"]


def test_wait_and_recovery_points():
    with connected() as (c, far, link, _):
        fill(c, "idle", "busy")
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        for bucket in "idle", "busy":
            erase(far, bucket)
        expect(c.put("busy", "later", "x"), 200)
        written_ms = sites.client_of(c).list_objects_v2(Bucket="busy")["Contents"][1]["LastModified"].timestamp() * 1000
        eventually("a point has the newer object", timeout=200, check=lambda:
                   c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0]["point"]["time_ms"] >= written_ms)
        wait(c)
        assert (far.list_keys("idle"), far.list_keys("busy")) == (["key"], ["key", "later"])

        link.denied = b"/clock/"
        expect(c.put("busy", "last", "x"), 200)
        for words in ["busy"], []:
            assert "needs --latest" in kofn(c, "replicate", "wait", *words, ends=1)
        eventually("the verdict", lambda: summary(c.hosts[0])["code"] == "copy_failing")
        link.denied = b"PUT /refused "
        fill(c, "refused")
        kofn(c, "replicate", "wait", "busy", "--timeout", "200s")  # Another bucket does not hold it up.
        link.denied = None
        eventually("the bucket", lambda: not sites.targets(c.hosts[0], "refused")[0]["error"])
        wait(c)

        # The second site is rolled back, and a new point must not hide that.
        s3 = sites.client_of(far)
        points = next(key for key in far.list_keys("main-catalogs") if "/points/" in key)
        for bucket, prefix in ("busy", "last"), ("main-catalogs", points):
            newest = s3.list_object_versions(Bucket=bucket, Prefix=prefix)["Versions"][0]
            s3.delete_object(Bucket=bucket, Key=newest["Key"], VersionId=newest["VersionId"])
        expect(c.put("idle", "more", "x"), 200)
        wait(c)
        assert "last" in far.list_keys("busy")


def test_a_restored_rule_keeps_to_its_author(work):
    with Drill(work) as d:
        far = d.cluster()
        far.make_bucket("her-copy")
        link = sites.Link([far.hosts[0].s3_port])
        d.callback(link.close)
        d.connect(link.url, far.access_key, far.secret_key)
        c = d.backed_up(users=["alice"])
        kofn(c, "catalog", "apply", "-", text="buckets: {hers: {owner: alice}}")
        copied(c)
        kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": {"hers": {
            "owner": "alice", "replication": [{"to": "backup/her-copy", "author": "alice", "existing_objects": True}],
            "policy": {"Statement": [deny("s3:GetObject", Principal={"AWS": "alice"},
                                          Resource="arn:aws:s3:::hers/secret")]}}}}))
        for key in "open", "secret":
            expect(c.put("hers", key, "x"), 200)
        assert "author alice" in wait(c, ends=1)
        then = f"@{time.time():.3f}"
        for path in "/hers/open", "/hers/secret", "/hers":
            expect(c.request("DELETE", path), 204)
        expect(far.delete("her-copy", "open"), 204)
        link.denied = b"GET /hers/open"  # The bucket stays without its policy.
        d.restore(c, "--bucket", "hers", "--at", then, ends=1)
        link.denied = None
        wait(c)
        assert (c.list_keys("hers"), far.list_keys("her-copy")) == (["secret"], [])
        d.restore(c, "--bucket", "hers", "--at", then)
        assert "author alice" in wait(c, ends=1)
        assert (c.list_keys("hers"), far.list_keys("her-copy")) == (["open", "secret"], ["open"])


def test_removed_key_is_one_warning():
    with connected() as (c, far, _, _):
        kofn(c, "replicate", "add", "--all", "far")
        kofn(far, "key", "rm", "backup-main")
        fill(c, "one", "two")
        eventually("both fail", lambda: "2 targets need attention" in kofn(c, "status"))
        warnings = c.hosts[0].admin_json("/admin/v1/status")["replication"]["warnings"]
        assert len(re.findall("cannot set up far/(one|two): ", " ".join(warnings))) == 1, warnings


def test_hosts_share_their_keys():
    with running("3 hosts") as c, running("1 host") as far:
        first, second, third = c.hosts
        kofn(far, "site", "prepare", "main", "--url", far.hosts[0].s3, cwd=far.dir)
        commands = {"catalog.key": ["site", "connect", "far", far.dir / "main.site"],
                    "encryption.key": [c, "site", "prepare", "other", "--url", first.s3, "--encryption"]}
        for key, command in commands.items():
            refusal = kofn(*command, "--config", second.config, cwd=c.dir, ends=None)
            assert f"the same {key}" in refusal and not (second.dir / key).exists()
            assert "--key-file" in kofn(*command, "--config", first.config, cwd=c.dir)
            for host in (second, third):
                kofn(*command, "--config", host.config, "--key-file", first.dir / key, cwd=c.dir)
                assert (host.dir / key).read_text() == (first.dir / key).read_text()
        for key, differs in [("another-key-for-the-catalog", True), ((first.dir / "catalog.key").read_text(), False)]:
            (third.dir / "catalog.key").write_text(key)
            reload(c)
            said = kofn(c, "replicate", "add", "--all", "far", "--force", "--dry-run")
            assert ("does not report the same remote" in " ".join(said.split())) == differs


def test_mutual_and_shared():
    with running("1 host") as a, running("1 host") as b, running("1 host") as third:
        ways = {"a": (a, b), "b": (b, a), "third": (third, b)}
        for name, (c, far) in ways.items():
            connect(c, far, name)
            fill(c, "photos", key=name)
        for c in (a, b, third):
            kofn(c, "replicate", "add", "--all", "far")
        for name, (c, far) in ways.items():
            wait(c)
            assert far.list_keys(backups(c)["photos"]) == c.list_keys("photos") == [name]
        assert all(list(backups(c)) == ["photos"] and "no copy" not in kofn(c, "status") for c in (a, b, third))


def test_check_names_what_to_change():
    with running("1 host") as c, running("1 host", users=["ann"]) as far:
        ann = dict(zip(("access_key", "secret_key"), far.key_of("ann"), strict=True))
        sites.add_remotes(c, sites.remote("bare", far), sites.remote("weak", far, **CATALOG, **ann),
                          sites.remote("self", c, **CATALOG),
                          sites.remote("wrong", far, **CATALOG, secret_key="not-the-secret"))
        reload(c)
        for remote, cause in [("bare", "catalog_bucket"), ("weak", "kofn:ImportObject"), ("self", "catalogs"),
                              ("wrong", "kofn config print")]:
            assert cause in kofn(c, "replicate", "add", "--all", remote, "--force", ends=2)


def test_remote_leaves_the_configuration():
    with running("1 host", cipher_keys=["one"]) as c, running("1 host") as far:
        connect(c, far)
        fill(c, "photos")
        expect(c.put("photos", "secret", "x", headers={"x-amz-server-side-encryption": "AES256"}), 200)
        kofn(c, "replicate", "add", "--all", "far", "--force")
        wait(c, ends=1)
        c.write_config(c.hosts[0])
        c.stop()
        c.start()
        eventually("the verdict", lambda: "no remote of that name" in (summary(c.hosts[0])["problem"] or ""))
        lag = rb'kofn_replication_lag_seconds{remote="far"} [1-9]'
        eventually("the alert's metric", lambda: re.search(lag, c.hosts[0].request_admin("GET", "/metrics")[1]))
        kofn(c, "replicate", "rm", "--all", "far")
        eventually("the rows go", lambda: "dropped the state" in c.hosts[0].log_text())
        eventually("the verdict", lambda: summary(c.hosts[0])["verdict"] == "healthy")


@pytest.mark.skipif(not clock_fault.preload_path(), reason="libkofn_clock_fault.so was not built")
def test_backlog_and_lag(work):
    with running("1 host") as c, running("1 host") as far:
        host, clock = c.hosts[0], clock_fault.ClockFault(work / "clock")
        sites.add_remotes(c, sites.remote("far", far, bandwidth="16KiB"))
        hook = f"webhooks: [{{name: app, url: 'http://127.0.0.1:{free_ports(1)[0]}/'}}]\n"
        host.config.write_text(host.config.read_text() + hook)
        for site in (c, far):
            site.stop()
            asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
            site.wait_ready([site.hosts[0].start({**clock.env, "ASAN_OPTIONS": asan})])
        kofn(c, "catalog", "apply", "-",
             text="buckets: {photos: {notifications: [{webhook: app, events: ['s3:ObjectCreated:*']}]}}")
        kofn(c, "replicate", "add", "photos", "far")
        expect(c.put("photos", "large", bytes(8 << 20)), 200)
        eventually("a young backlog is no problem", lambda: summary(host)["verdict"] == "healthy")
        clock.set(400_000)
        eventually("the backlog", lambda: summary(host)["code"] == "webhook_backlog")
        assert "degraded; webhook app" in sites.status_check(c, ends=1)
        eventually("the metric", lambda: b"\nkofn_status 1\n" in host.request_admin("GET", "/metrics")[1])
        clock.set(1000_000)
        eventually("the lag", lambda: summary(host)["code"] == "copy_lagging")


def reads_between_scrapes(host):
    series = "kofn_drive_operation_duration_seconds_count", 'operation="read"'
    before = metric(host, *series)
    time.sleep(5.5)  # A scrape reuses the verdict for five seconds.
    return metric(host, *series) - before


def test_a_scrape_does_not_reread_the_rules():
    """that would take two reads for each bucket"""
    with running("1 host") as c, running("1 host") as far:
        for n in range(30):
            c.make_bucket(f"bucket-{n}")
        unreplicated = min(reads_between_scrapes(c.hosts[0]) for _ in range(2))  # Some refill a cache.
        connect(c, far)
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        eventually("few reads", lambda: reads_between_scrapes(c.hosts[0]) < unreplicated + 60)


def test_wait_outlasts_a_slow_answer():
    """A busy host with a thousand buckets can need more than the 30 s that other commands give it."""
    with running("1 host") as c, running("1 host") as far, concurrent.futures.ThreadPoolExecutor(1) as pool:
        connect(c, far)
        fill(c, "photos")
        kofn(c, "replicate", "add", "--all", "far")
        with c.paused():
            waiting = pool.submit(wait, c)
            time.sleep(33)
        waiting.result()


def test_many_buckets():
    names = [f"bucket-{n}" for n in range(1000 if LONG else 70)]
    with running("1 host") as c, running("1 host") as far, concurrent.futures.ThreadPoolExecutor(16) as pool:
        connect(c, far)
        list(pool.map(lambda name: fill(c, name), names))
        eventually("all are named", lambda: set(re.findall(r"bucket-\d+", kofn(c, "status"))) == set(names))
        kofn(c, "replicate", "add", "--all", "far")
        wait(c)
        assert all(far.get(name, "key").body == name.encode() for name in names)
        kofn(c, "replicate", "rm", "--all", "far")
        assert not backups(c)


@real_minio.needed
@pytest.mark.unshare("--net")
def test_minio(work):
    with real_minio.started(work) as minio, running("1 host", cipher_keys=["one"]) as c:
        sites.add_remotes(c, {"name": "far", "url": minio.url, "access_key": real_minio.ROOT[0],
                              "secret_key": real_minio.ROOT[1], **CATALOG})
        reload(c)
        assert "encrypted objects" in kofn(c, "replicate", "add", "--all", "far", ends=2)
        kofn(c, "replicate", "add", "--all", "far", "--force", "--bucket-prefix", "acme-")
        kofn(c, "bucket", "create", "vault", "--lock")
        fill(c, "late")
        wait(c)
        assert minio.ask("GET", "/acme-late/key") == b"late"
        assert b"Enabled" in minio.ask("GET", "/acme-late?versioning=")
        assert b"Enabled" in minio.ask("GET", "/acme-vault?object-lock=")
        assert b"kofn-check" not in minio.ask("GET", "/")

        kofn(c, "catalog", "apply", "-", text="buckets: {vault: {ownership: ObjectWriter}}")
        expect(c.put("vault", "public", "x", headers=PUBLIC), 200)
        expect(c.put("vault", "full", "x", headers=PUBLIC | {"x-amz-meta-full": "m" * 1980}), 200)
        wait(c)
        for key in "public", "full":
            expect(c.put("vault", key, "newer"), 200)
        assert re.findall(r"(\w+): its data is copied.*noncurrent", wait(c, ends=1))[-1:] == ["full"]
        expect(sites.set_rules(c, "vault", sites.rule("far/acme-vault")), 200)
        assert re.search("public: its data is copied.*another rule", wait(c, ends=1))


@real_minio.needed
@pytest.mark.unshare("--net")
def test_check_names_each_missing_right(work):
    rights = ["GetObject", "PutObjectTagging", "PutObjectRetention", "PutObjectLegalHold", "DeleteObject",
              "AbortMultipartUpload"]
    with real_minio.started(work) as minio, running("1 host") as c:
        sites.add_remotes(c, *({"name": right.lower(), "url": minio.url, "access_key": right,
                                "secret_key": real_minio.SECRET, **CATALOG} for right in rights))
        reload(c)
        kofn(c, "bucket", "create", "vault", "--lock")
        for right in rights:
            minio.add_user(right, [allow(Resource="arn:aws:s3:::*"), deny(f"s3:{right}", Resource="arn:aws:s3:::*")])
            said = kofn(c, "replicate", "add", "--all", right.lower(), ends=2)
            assert [named for named in rights if f"s3:{named}" in said] == [right]


@pytest.mark.unshare("--net")
@pytest.mark.parametrize("kind", [
    pytest.param(kind, marks=pytest.mark.skipif(bool(kind.missing()), reason=f"needs {kind.programs[0]}"))
    for kind in (real_stores.Garage, real_stores.Seaweed)])
def test_other_store(work, kind):
    with real_stores.started(kind, work / "store") as store, running("1 host") as c:
        sites.add_remotes(c, {"name": "far", "url": store.url, "access_key": real_stores.PAIR[0],
                              "secret_key": real_stores.PAIR[1], **CATALOG})
        reload(c)
        kofn(c, "bucket", "create", "vault", "--lock")
        trial = hmac.digest(real_stores.PAIR[0].encode(), b"catalogs", "sha256")[:4].hex()
        store.s3.create_bucket(Bucket=f"kofn-check-{trial}", ObjectLockEnabledForBucket=True)  # of an earlier check
        if not kind.versioning:
            said = " ".join(kofn(c, "replicate", "add", "--all", "far", ends=2).split())
            assert "no object lock" in said and "keeps no versions" in said
        kofn(c, "replicate", "add", "--all", "far", *["--force"] * (not kind.versioning))
        fill(c, "late", "vault")
        wait(c)
        assert {b["Name"] for b in store.s3.list_buckets()["Buckets"]} == {"catalogs", "late", "vault"}
        assert all(store.s3.get_object(Bucket=b, Key="key")["Body"].read() == b.encode() for b in ("late", "vault"))
