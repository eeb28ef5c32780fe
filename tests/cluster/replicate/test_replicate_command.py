"""test_replicate_command.py: what `kofn replicate` says and refuses, with a store that is picky about keys."""
import concurrent.futures
import contextlib
import hashlib
import http.server
import json
import re
import signal
import threading
import time
import urllib.parse

import pytest

import sites
from cluster import Cluster
from heal_bed import drives, metric
from program import kofn
from scratch import scratch
from sites import rule, set_rules, targets
from slow_clock import SlowClock
from wire import CLUSTERS, eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]


class Picky(http.server.BaseHTTPRequestHandler):
    """It keeps nothing, and lists nothing. Like MinIO, it refuses some names even as the prefix of a list."""
    protocol_version = "HTTP/1.1"
    full = True
    sent = []
    racers = threading.Semaphore(2)  # The first two requests for the bucket `raced` wait for each other.
    line = threading.Barrier(2)

    def refusal(self, bucket, key, prefix):
        if bucket == "unmade":
            return (403, "AccessDenied") if self.command == "PUT" else (404, "NoSuchBucket")
        if "//" in key + prefix:
            return 400, "XMinioInvalidObjectName"
        if "../" in key + prefix:
            return 400, "XMinioInvalidResourceName"
        if self.command == "PUT" and key.startswith("large") and Picky.full:
            return 400, "QuotaExceeded"
        return (404, "NoSuchKey") if key and self.command != "PUT" else None

    def answer(self):
        got = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path, _, query = self.path.partition("?")
        bucket, _, key = urllib.parse.unquote(path[1:]).partition("/")
        asked = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        if bucket == "raced" and Picky.racers.acquire(blocking=False):
            Picky.line.wait(60)
        if self.command == "PUT":
            Picky.sent.append(f"{bucket}/{key}")
        status, code = self.refusal(bucket, key, asked.get("prefix", "")) or (200, "")
        root = ("VersioningConfiguration" if "versioning" in asked else
                "ListVersionsResult" if "versions" in asked else "ListBucketResult")
        body = (f"<Error><Code>{code}</Code></Error>" if code else "" if key else
                f"<{root}><IsTruncated>false</IsTruncated></{root}>").encode()
        self.send_response(status)
        self.send_header("ETag", f'"{hashlib.md5(got).hexdigest()}"')
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    do_GET = do_HEAD = do_PUT = answer

    def log_message(self, *args):
        pass


@pytest.fixture(scope="module")
def remotes():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Picky) as store:
        threading.Thread(target=store.serve_forever, daemon=True).start()
        yield [{"name": name, "url": f"http://127.0.0.1:{store.server_port}", "access_key": "PICKYKEY",
                "secret_key": "any secret"} for name in ("picky", "alias")]
        store.shutdown()


@pytest.fixture(scope="module")
def c(remotes):
    """The remote `self` is the cluster itself."""
    buckets = {name: {"replication": [{"to": f"picky/{name}"}]} for name in ("names", "few", "many", "odd")}
    buckets |= {name: {} for name in ("photos", "other", "changed", "copy", "left")}
    buckets["right"] = {"replication": [{"to": "picky/raced", "prefix": "a/", "enabled": False}]}
    buckets["tagged"] = {"replication": [{"to": "self/copy", "tags": {"copy": "yes"}}]}
    with scratch() as d, Cluster(d, **CLUSTERS["1 host"]) as c:
        sites.add_remotes(c, *remotes, sites.remote("self", c))
        (d / "catalog").write_text(json.dumps({"buckets": buckets}))
        c.hosts[0].start({"KOFN_SERVER_CATALOG_FILE": str(d / "catalog")})
        c.wait_ready()
        yield c
        assert c.stop() == [0]


def wait(c, bucket, ends=0):
    return kofn(c, "replicate", "wait", bucket, "--timeout", "200s", ends=ends)


def status(c, bucket, key):
    return c.head(bucket, key).headers["x-amz-replication-status"]


def test_a_key_without_room_for_its_name_is_not_completed(c):
    keys = [f"a//{n}" for n in range(25)]
    for key in [*keys, *keys, "fine"]:
        expect(c.put("odd", key, "x"), 200)
    wait(c, "odd", ends=1)
    eventually("the good one", lambda: status(c, "odd", "fine") == "COMPLETED")
    assert {status(c, "odd", key) for key in keys} == {"FAILED"}
    assert targets(c.hosts[0], "odd")[0]["refused"] == 25
    said = kofn(c, "replicate", "wait", "odd", "--json", ends=1)
    assert json.loads(said.stdout)["targets"][0]["refused"] == 25 and json.loads(said.stderr)["code"] == "failed"


def test_wait_ends_when_objects_are_refused(c):
    """The second and third bucket have keys that may pass later, and the third has more than can be named."""
    keys = {"names": ["a//b", "../x"], "few": ["large"], "many": [f"large{n}" for n in range(25)]}
    for bucket in keys:
        for key in keys[bucket]:
            expect(c.put(bucket, key, "x"), 200)
    for bucket in keys:
        said = wait(c, bucket, ends=1)
        assert "some objects cannot be replicated" in said and f"`kofn replicate resync {bucket}`" in said
    eventually("all have FAILED", lambda: {status(c, "many", key) for key in keys["many"]} == {"FAILED"})
    for bucket in ("names", "few"):
        eventually("no lag", lambda bucket=bucket: targets(c.hosts[0], bucket)[0]["state"] == "incomplete")
        assert f"incomplete, {len(keys[bucket])} not copied" in kofn(c, "replicate", "status", bucket)
    Picky.full = False
    kofn(c, "replicate", "resync", "few")
    assert "not copied" not in wait(c, "few")


def test_two_buckets_do_not_mix(c):
    expect(set_rules(c, "photos", rule("picky/shared", "a/1"), rule("picky/shared", "b/")), 200)
    for words in (["picky/shared"], ["alias/shared"], *(["picky/shared", "--prefix", p] for p in ("a", "b/c"))):
        assert "the bucket photos already replicates to" in kofn(c, "replicate", "add", "other", *words, ends=2)
    assert not targets(c.hosts[0], "other")
    kofn(c, "replicate", "add", "other", "picky/shared", "--prefix", "a/2")


def test_two_adds_at_once(c):
    """The remote answers both at the same moment, while a client writes to both buckets."""
    before = {bucket: c.request("GET", f"/{bucket}?replication") for bucket in ("left", "right")}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        adds = {bucket: pool.submit(kofn, c, "replicate", "add", bucket, "picky/raced", ends=None) for bucket in before}
        while not all(add.done() for add in adds.values()):
            for bucket in before:
                expect(c.put(bucket, bucket, "x"), 200)
            time.sleep(0.6)
    [loser] = [bucket for bucket in adds if "would mix" in adds[bucket].result()]
    [winner] = adds.keys() - {loser}
    wait(c, winner)
    assert {name for name in Picky.sent if name.startswith("raced/")} == {f"raced/{winner}"}
    now = c.request("GET", f"/{loser}?replication")
    assert now.status == before[loser].status and (now.status == 404 or now.body == before[loser].body)


def test_a_mistyped_target_or_prefix(c):
    said = kofn(c, "replicate", "add", "other", "pikcy", ends=2)
    assert "no remote named pikcy; its `remotes` has picky, alias, self" in said
    for target in ("picky:photos", "https://backup.example.org:9000/photos"):
        said = kofn(c, "replicate", "add", "other", target, ends=2)
        assert f"REMOTE/BUCKET, which has no colon, not `{target}`" in said
    expect(c.put("other", "2026/a", "x"), 200)
    for prefix, noted in (("2026/*", True), ("2026/", False)):
        assert ("no key of other begins" in kofn(c, "replicate", "add", "other", "picky", "--prefix", prefix)) == noted
        said = kofn(c, "replicate", "verify", "other", ends=None)
        assert (f'nothing to compare among: keys that begin with "{prefix}"' in said) == noted
    kofn(c, "replicate", "rm", "other", "picky")


def test_add_says_what_it_copies_and_replaces(c):
    said = kofn(c, "replicate", "add", "changed", "picky", "--prefix", "a/", "--new-only")
    assert 'copies: keys that begin with "a/", only new objects\n' in said and "in place of" not in said
    said = kofn(c, "replicate", "add", "changed", "picky", "--prefix", "b/")
    assert 'copies: keys that begin with "b/"\n  in place of: keys that begin with "a/", only new' in said
    assert 'copies: keys that begin with "b/"\n' in kofn(c, "replicate", "status", "changed")


def test_the_advice_of_verify_keeps_the_filter(c):
    expect(c.put("tagged", "chosen", "x", headers={"x-amz-tagging": "copy=yes"}), 200)
    expect(c.put("tagged", "private", "x"), 200)
    assert "copies: keys with the tag copy=yes" in wait(c, "tagged")
    eventually("it is idle", lambda: targets(c.hosts[0], "tagged")[0]["state"] == "current")
    rules = c.request("GET", "/tagged?replication").body
    expect(c.delete("copy", "chosen"), 204)
    advised = kofn(c, "replicate", "verify", "tagged", ends=1).stderr.split("`")[1].split()
    kofn(c, *advised[1:])
    wait(c, "tagged")
    assert c.list_keys("copy") == ["chosen"] and c.request("GET", "/tagged?replication").body == rules
    expect(c.delete("copy", "chosen"), 204)
    expect(c.request("DELETE", "/copy"), 204)
    said = kofn(c, "replicate", "verify", "tagged", ends=1)
    assert "0 differences; not all could be compared" in said and "fix what has failed" in said


def test_missing_buckets(c):
    for verb in ("status", "wait", "verify", "resync"):
        assert "no such bucket" in kofn(c, "replicate", verb, "fotos", ends=2)
    assert "make it there" in kofn(c, "replicate", "add", "photos", "picky/unmade", ends=2)


def test_wait_explains_a_failing_target_that_lacks_nothing(work):
    with Cluster(work / "alone", **CLUSTERS["1 host"]) as c, \
            contextlib.closing(sites.Link([c.hosts[0].s3_port])) as link:
        sites.add_remotes(c, sites.remote("far", c, url=link.url))
        c.start().make_bucket("papers")
        kofn(c, "replicate", "add", "papers", "far/copy")
        assert "are replicated" not in wait(c, "papers")
        with link.cut():
            c.stop()
            c.start()
            eventually("it fails", lambda: targets(c.hosts[0], "papers")[0]["state"] == "failing")
            assert "to copy; 1 target failing" in kofn(c, "replicate", "status")
            assert "All earlier writes are replicated" in wait(c, "papers")


def test_status_counts_the_targets_that_it_does_not_name(remotes, work):
    buckets = {f"bucket{n}": {"replication": [{"to": "picky/unmade"}]} for n in range(7)}
    (work / "seven.json").write_text(json.dumps({"buckets": buckets}))
    with Cluster(work / "seven", **CLUSTERS["1 host"]) as c:
        sites.add_remotes(c, *remotes)
        c.hosts[0].start({"KOFN_SERVER_CATALOG_FILE": str(work / "seven.json")})
        c.wait_ready()
        eventually("the count", lambda: "7 targets need attention" in kofn(c, "status", ends=None))


def test_status_waits_for_slow_drives(remotes, work):
    clock = SlowClock(10)
    with Cluster(work / "slow", server="peer_timeout: 1h\nworkers: 1", env=clock.env) as c, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        sites.add_remotes(c, *remotes)
        c.start().make_bucket("papers")
        kofn(c, "replicate", "add", "papers", "picky")
        first, slow, dead = c.hosts

        def scan_waits():
            fibers = first.admin_json("/admin/v1/support")["fibers"]
            return re.search(r"replicate watch: in watch_read_backlog for \d{3,} ms", fibers)

        clock.run_for(6)  # After 10 s of silence a host is offline, and no longer slow.
        # A scan that began earlier would wait anyway. So the drive is needed only after it counts as slow.
        slow.kill(signal.SIGSTOP)
        try:
            eventually("the drive is slow", lambda: drives(first)["n2/d1"]["suspect"])
            eventually("no scan waits for it", lambda: not scan_waits())
            dead.kill()
            c.wait_sight(first, [dead], up=False)
            asked = pool.submit(kofn, c, "replicate", "status")
            eventually("a scan waits for it, or the command ends", lambda: asked.done() or scan_waits())
            assert first.admin_json("/admin/v1/status")["replication"]["cached"], "this one does not wait"
        finally:
            slow.kill(signal.SIGCONT)
            clock.run_for(3600)
        assert "papers -> picky/papers" in asked.result()


def lag(host):
    return metric(host, "kofn_replication_lag_seconds", "picky")


def test_a_host_that_cannot_know(remotes, work):
    """One host lacks the remotes, and later another is alone."""
    with Cluster(work / "three") as c:
        lacking, before = c.hosts[2], c.hosts[2].config.read_text()
        sites.add_remotes(c, *remotes)
        lacking.config.write_text(before)
        c.start().make_bucket("papers")
        kofn(c, "replicate", "add", "papers", "picky")
        said = kofn(lacking, "replicate", "status") + kofn(lacking, "replicate", "status", "papers", ends=2)
        assert said.count("configuration has no remotes, so") == 2 and "No bucket" not in said
        eventually("the target", lambda: "1 target" in kofn(c, "status"))
        eventually("no lag", lambda: lag(c.hosts[0]) == 0 and targets(c.hosts[0], "papers")[0]["state"] == "current")
        for host in c.hosts[1:]:
            host.kill()
        eventually("doubt", lambda: "1 target, state unknown" in kofn(c, "status", ends=None))
        first = eventually("a lag", lambda: lag(c.hosts[0]))
        eventually("it grows", lambda: lag(c.hosts[0]) > first)
