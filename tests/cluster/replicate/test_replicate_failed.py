"""test_replicate_failed.py: every key that fails is named, shown as FAILED and retried, however many there are."""
import concurrent.futures
import json

import pytest

import sites
from cluster import Cluster
from program import kofn
from user_keys import Key, basic
from wire import CLUSTERS, eventually, expect

pytestmark = pytest.mark.slow

B = "photos"


def each(action, keys):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return set(pool.map(action, keys))


def failed(c):
    return [json.loads(line) for line in kofn(c, "replicate", "failed", "--json").stdout.splitlines()]


def test_thousands_of_failed_keys(work):
    """The first scan meets most of them, and the feed brings the others."""
    keys = [f"k{n:04}" for n in range(4200)] + ["ü" * 512]
    with sites.linked(work, [B]) as (c, far, _):
        def put(key):
            expect(c.put(B, key, bytes(2000)), 200)

        def status(key):
            return c.head(B, key).headers["x-amz-replication-status"]

        kofn(far, "quota", "set", "--bucket", B, "--bytes", "1KiB")
        each(put, keys[:-50])
        kofn(c, "replicate", "add", B, "far")
        each(put, keys[-50:])
        expect(c.put(B, "fine", ""), 200)
        eventually("all have failed", lambda: sites.targets(c.hosts[0], B)[0]["refused"] == len(keys), timeout=300)
        c.hosts[0].kill()
        c.start()
        eventually("the good one", lambda: status("fine") == "COMPLETED", timeout=300)
        assert each(status, keys) == {"FAILED"}
        assert [k["key"] for k in failed(c) if "QuotaExceeded" in k["why"]] == keys
        assert f"and {len(keys) - 20} more; `kofn replicate failed {B}`" in kofn(c, "replicate", "wait", ends=1)

        # One accepted key starts a round of retries, which needs no scan.
        scans = c.hosts[0].log_text().count("finished the full scan")
        kofn(far, "quota", "clear", "--bucket", B)
        put(keys[0])
        eventually("the retries", lambda: sites.targets(c.hosts[0], B)[0]["refused"] == 0, timeout=300)
        kofn(c, "replicate", "wait")
        assert far.list_keys(B) == ["fine", *keys] and not failed(c)
        assert c.hosts[0].log_text().count("finished the full scan") == scans
        eventually("the status", lambda: status(keys[-1]) == "COMPLETED")


def test_rows_go_with_their_target_or_bucket(work):
    with sites.linked(work, ["ruled", "removed", "stays"]) as (c, far, link):
        for bucket in ("ruled", "removed", "stays"):
            expect(c.put(bucket, "k", "x"), 200)
            kofn(c, "replicate", "add", bucket, "far")
        kofn(c, "replicate", "wait")
        link.denied = b"DELETE /"
        for bucket in ("ruled", "removed", "stays"):
            expect(c.delete(bucket, "k"), 204)
        eventually("three rows", lambda: len(failed(c)) == 3)
        kofn(c, "replicate", "rm", "ruled", "far")
        expect(c.request("DELETE", "/removed"), 204)
        eventually("two are deleted", lambda: c.hosts[0].log_text().count("no longer needs: 1") == 2)
        assert kofn(c, "replicate", "failed").startswith("stays -> far/stays: 1 not copied\n  k: ")
        for query, code in (("bucket=stays&to=far/stays&after=k", 400), ("bucket=ruled&to=far/ruled", 404)):
            assert c.hosts[0].request_admin("GET", f"/admin/v1/replication/failed?{query}")[0] == code
        far.hosts[0].kill()
        expect(c.put("stays", "waits", "x"), 200)
        eventually("the note", lambda: "the list may grow" in kofn(c, "replicate", "failed").stderr)


def test_status_notes_rules_without_an_author(work):
    """Root's rules are stored like those of any user in 0.4.0."""
    with Cluster(work, **CLUSTERS["1 host"], users=["alice"]) as c:
        sites.add_remotes(c, sites.remote("open", c, users="alice"), sites.remote("closed", c))
        c.start().make_bucket("copy")
        kofn(c, "bucket", "create", "old", "--owner", "alice")
        key = Key(c, "alice")
        alice = {"headers": basic(key.key, key.secret), "auth": False}
        for remote, caller, noted in ("closed", {}, False), ("open", {}, True), ("open", alice, False):
            expect(sites.set_rules(c, "old", sites.rule(f"{remote}/copy"), **caller), 200)
            kofn(c, "replicate", "wait", "old", "--timeout", "200s")
            eventually("it is healthy", lambda: "state: healthy" in kofn(c, "status"))
            assert ("administrator's" in kofn(c, "status")) == noted
