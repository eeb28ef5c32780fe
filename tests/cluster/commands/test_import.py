"""test_import.py: `kofn import` from one kofn to another, and its command line. test_import_minio.py has the rest."""
import concurrent.futures
import contextlib
import json
import os
import pty
import re
import shutil
import signal
import subprocess
import threading
import time
import types

import pytest

import minio_files
from cluster import BINARY
from drill import Drill, copied
from heal_bed import PURGE_S, QUICK_PURGE
from policies import allow, policy
from program import kofn
from scratch import scratch
from sites import Link
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(150)]

CATALOG = f"""
buckets:
  photos:
    versioning: enabled
    tags: {{team: a}}
    acl: public-read
    lifecycle: [{{id: old, noncurrent_days: 30}}]
    cors: [{{origins: ["https://example.com"], methods: [GET]}}]
    policy: {policy(allow("s3:GetObject", Resource="arn:aws:s3:::photos/*", Principal="*"))}
  logs: {{public_access_block: {{block_public_acls: true}}, ownership: BucketOwnerEnforced}}
  vault: {{dialect: minio, object_lock: true, retention: {{mode: GOVERNANCE, days: 1}}}}
"""


@pytest.fixture(scope="module")
def source():
    with running("1 host") as source:
        kofn(source, "catalog", "apply", "-", text=CATALOG)
        for n in range(3):
            expect(source.put("photos", "a b", b"%d" % n, headers={"x-amz-tagging": f"n={n}"}), 200)
        expect(source.delete("photos", "a b"), 204)
        expect(source.put("vault", "deed", b"deed"), 200)
        expect(source.put("logs", "today", os.urandom(300_000)), 200)
        yield source


@pytest.fixture(scope="module")
def c():
    with running("1 host") as c:
        yield c


@pytest.fixture(scope="module")
def env(source):
    with scratch() as home:
        yield {"KOFN_IMPORT_ACCESS_KEY": source.access_key, "KOFN_IMPORT_SECRET_KEY": source.secret_key, "HOME": home}


@pytest.fixture(scope="module")
def run(c, source, env):
    return lambda *words, ends=0: kofn(c, "import", "--from", source.hosts[0].s3, *words, env=env, ends=ends)


def versions(c, bucket):
    listed = c.request("GET", f"/{bucket}?versions").body
    return re.findall(rb"<(?:Key|VersionId|LastModified|ETag|IsLatest)>[^<]*", listed)


def buckets(c):
    return kofn(c, "catalog", "export").partition("buckets:")[2]


def test_plan(c, run):
    report = json.loads(run("--plan", "--json").stdout)
    assert report["fits"] and report["total"]["versions"] == 6 and report["needed_bytes"] == 300_007, report
    assert [change["name"] for change in report["changes"]] == ["logs", "photos", "vault"]
    assert "missing: bucket photos" in run("--verify", ends=1)
    assert b"<Bucket>" not in c.request("GET", "/").body


def test_import(c, source, run):
    assert "Nothing is left behind" in " ".join(run().split())
    assert buckets(c) == buckets(source)
    for bucket in ("photos", "logs", "vault"):
        assert versions(c, bucket) == versions(source, bucket)
    assert json.loads(run("--verify=bytes", "--json").stdout)["findings"] == []
    assert "kofn import" not in kofn(c, "key", "list")


@pytest.mark.after("test_import")
def test_what_kofn_has_changed_stays(c, source, run):
    def tag(store, bucket, value):
        tagging = f"<Tagging><TagSet><Tag><Key>team</Key><Value>{value}</Value></Tag></TagSet></Tagging>"
        assert store.request("PUT", f"/{bucket}?tagging", tagging).status in (200, 204)

    tag(source, "logs", "theirs")
    tag(c, "photos", "ours")
    expect(c.request("DELETE", "/photos?policy"), 204)
    for store, body in ((source, b"theirs"), (c, b"ours")):
        expect(store.put("logs", "today", body), 200)
    said = run(ends=1)
    for words in ("changed bucket logs: tags", "left: bucket photos: tags", "left: bucket photos: policy",
                  "conflict: object logs/today"):
        assert words in said
    assert b"ours" in c.request("GET", "/photos?tagging").body
    assert "changed bucket photos: tags, policy" in run("--force", ends=1)
    assert buckets(c) == buckets(source) and c.get("logs", "today").body == b"ours"


@pytest.mark.after("test_import")
def test_profiles_and_the_bar(c, source, env):
    home, url = env["HOME"], source.hosts[0].s3
    for folder in (".aws", ".mc"):
        (home / folder).mkdir()
    (home / ".aws/config").write_text(f"[default]\naws_access_key_id=other\r\n[profile old] # ours\r\n"
                                      f"aws_access_key_id = {source.access_key}\r\n"
                                      f"AWS_SECRET_ACCESS_KEY={source.secret_key}\r\n")
    (home / ".mc/config.json").write_text(json.dumps(
        {"aliases": {"m": {"url": url, "accessKey": source.access_key, "secretKey": source.secret_key}}}))
    kofn(c, "import", "--from", f"{url}/", "--profile", "old", "--bucket", "s3://vault/", "--plan", env={"HOME": home})
    ours, theirs = pty.openpty()
    subprocess.run([BINARY, "import", "--from", "m/", "--bucket", "vault", "--verify", c.hosts[0].admin],
                   env={"HOME": home}, stderr=theirs, check=True)
    assert re.search(rb"\[ *#*\] \d+ %, .*B/s", os.read(ours, 4096))
    os.close(ours)
    os.close(theirs)


@pytest.mark.after("test_what_kofn_has_changed_stays")
def test_objects_only(c, source, run):
    """The way back from a second site must not bring that site's object lock, which cannot be taken off again."""
    locked = {"object_lock": True, "retention": {"mode": "COMPLIANCE", "days": 1}}
    kofn(source, "catalog", "apply", "-", text=json.dumps({"buckets": dict.fromkeys(("kept", "flat", "held"), locked)}))
    options = ["--objects-only", "--bucket", "kept", "--bucket", "flat", "--bucket", "held"]
    assert "kofn has no bucket `kept`" in run(*options, ends=2)
    kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": {
        "kept": {"versioning": "enabled", "tags": {"site": "main"}}, "flat": {}, "held": {"object_lock": True}}}))
    for bucket in ("kept", "flat", "held"):
        for key, body in (("a", b"old"), ("a", b"new"), ("gone", b"x")):
            expect(source.put(bucket, key, body), 200)
        expect(source.delete(bucket, "gone"), 204)
    before = buckets(c)
    run(*options)
    assert json.loads(run(*options, "--json").stdout)["total"]["versions_copied"] == 0
    run(*options, "--verify=bytes")
    assert buckets(c) == before and versions(c, "kept") == versions(source, "kept")
    assert c.list_keys("flat") == ["a"] and c.get("flat", "a").body == b"new"
    modes = [c.head(bucket, "a").headers.get("x-amz-object-lock-mode") for bucket in ("kept", "flat", "held")]
    assert modes == [None, None, "COMPLIANCE"]


@pytest.mark.parametrize("versioned", [False, True])
def test_delete_asks_before_it_erases_most_of_a_bucket_or_folder(c, source, env, versioned):
    bucket = f"moved-{int(versioned)}"

    def run(*words, **options):
        return kofn(c, "import", "--from", source.hosts[0].s3, "--bucket", bucket, *words, env=env, **options)

    def erase(prefix):
        page = source.request("GET", f"/{bucket}?versions&prefix={prefix}").body.decode()
        for key, version in re.findall("<Key>(.*?)</Key>.*?<VersionId>(.*?)<", page):
            expect(source.request("DELETE", f"/{bucket}/{key}?versionId={version}"), 204)

    kofn(source, "bucket", "create", bucket, *["--versioning"] * versioned)
    for key in [*(f"{folder}/{n}" for folder in "abc" for n in range(10)), "small/1", "top"]:
        source.put_whole(bucket, key, b"1")
    run("--delete")
    erase("small/")
    erase("a/1")
    assert "deleted 2" in run("--delete")

    erase("b/")
    source.put_whole(bucket, "new", b"1")
    before = versions(c, bucket)
    assert f"10 of the 10 imported keys in {bucket}/b/." in run("--delete", "--force", ends=2)
    assert "would erase 10 of the 10" in run("--delete", "--plan")
    assert "--yes" in json.loads(run("--delete", "--json", ends=2).stdout)["error"]
    run("--delete", text="no\n", ends=2)
    assert versions(c, bucket) == before and "kofn import" not in kofn(c, "key", "list")
    assert "deleted 10" in run("--delete", text="yes\n")

    erase("")  # Neither new objects nor delete markers hide that.
    source.put_whole(bucket, "later", b"1")
    expect(source.delete(bucket, "top"), 204)
    assert f"21 of the 21 imported keys in {bucket}/." in run("--delete", ends=2)
    run("--delete", "--yes")
    assert c.list_keys(bucket) == ["later"]
    erase("")
    assert "1 of the 1" in run("--delete", "--objects-only", ends=2)
    kofn(source, "bucket", "rm", bucket)
    assert "no bucket" in run("--delete", "--yes", ends=2) and c.list_keys(bucket) == ["later"]


@pytest.mark.parametrize("state", ["Suspended", "Enabled"])
def test_no_delete_marker_erases_an_object_unasked(c, source, env, state):
    """A marker replaces the version `null`, and any object of a bucket without versions"""
    bucket = f"marked-{state.lower()}"

    def run(*words, **options):
        more = ["--objects-only"] * (state == "Enabled")
        return kofn(c, "import", "--from", source.hosts[0].s3, "--bucket", bucket, *more, *words, env=env, **options)

    source.make_bucket(bucket)
    if state == "Enabled":
        c.make_bucket(bucket)
    body = f"<VersioningConfiguration><Status>{state}</Status></VersioningConfiguration>"
    expect(source.request("PUT", f"/{bucket}?versioning", body), 200)
    source.put_whole(bucket, "k", b"only copy")
    run()
    expect(source.delete(bucket, "k"), 204)
    assert "gone from the source" in run(ends=1) and c.get(bucket, "k").body == b"only copy"
    if state == "Suspended":  # Otherwise the source still has the object.
        run("--delete", ends=2)
    run("--delete", "--yes")
    expect(c.get(bucket, "k"), 404)


def test_refusals(c, source, env, run):
    url = source.hosts[0].s3
    for words, said in ((["--bandwidth", "fast"], "100MiB"), (["--verify", "--delete"], "only compares"),
                        (["--bucket", "nope"], "no bucket `nope`"), (["--profile", "nope"], "~/.aws")):
        assert said in run(*words, ends=2)
    for source_words, said in ((f"{url}/photos", "--bucket"), ("minio:9000", "http://"),
                               (url.replace("//", "//me:hunter2@"), "takes no key")):
        output = kofn(c, "import", "--from", source_words, env=env, ends=2)
        assert said in output and "hunter2" not in output
    assert "KOFN_IMPORT_ACCESS_KEY" in kofn(c, "import", "--from", url, ends=2)
    root = {"KOFN_ROOT_ACCESS_KEY": source.access_key, "KOFN_ROOT_SECRET_KEY": source.secret_key}
    assert "another cluster" in kofn(c, "import", "--from", url, "--verify", "--endpoint", url, env=env | root, ends=2)
    mistyped = env | {"KOFN_IMPORT_SECRET_KEY": "x"}
    assert "SignatureDoesNotMatch" in kofn(c, "import", "--from", url, env=mistyped, ends=1)


@pytest.mark.after("test_import")
def test_what_clients_have_deleted_stays_so(c, source, run):
    """No run brings it back, also when the cluster has forgotten the deletion. A bucket that is made anew is filled."""
    def findings(ends):
        report = json.loads(run("--bucket", "gone", "--bucket", "older", "--json", ends=ends).stdout)
        return [(f["finding"], f["name"]) for f in report["findings"]]

    kofn(source, "catalog", "apply", "-", text="buckets: {gone: {}, older: {versioning: enabled}}")
    source.put_whole("gone", "k", b"1")
    first = expect(source.put("older", "k", b"1"), 200).headers["x-amz-version-id"]
    findings(0)
    # The cluster takes such deletions for the source's own, so it objects no more than to purged ones.
    for path in ("/gone/k", f"/older/k?versionId={first}"):
        expect(c.request("DELETE", path, headers={"x-kofn-import-time": "2021-03-01T12:00:00Z"}), 204)
    expect(source.put("older", "k", b"2"), 200)
    assert findings(1) == [("conflict", "gone"), ("conflict", "older")]
    expect(c.get("gone", "k"), 404)
    expect(c.request("GET", f"/older/k?versionId={first}"), 404)
    assert c.get("older", "k").body == b"2"
    expect(c.request("DELETE", "/gone"), 204)
    c.make_bucket("gone")
    assert findings(1) == [("missing", "older")] and c.get("gone", "k").body == b"1"


@pytest.mark.after("test_import")
def test_another_home_publishes_nothing_again(c, source, env, run):
    public = policy(allow("s3:GetObject", Resource="arn:aws:s3:::site/*", Principal="*"))
    kofn(source, "catalog", "apply", "-", text=f"buckets: {{site: {{policy: {public}}}}}")
    source.put_whole("site", "k", b"1")
    run("--bucket", "site")
    other = env | {"HOME": env["HOME"] / "other"}
    kofn(c, "import", "--from", source.hosts[0].s3, "--bucket", "site", "--verify", env=other)
    assert not list(other["HOME"].rglob("import-*")), "a comparison leaves no state"
    expect(c.request("DELETE", "/site?policy"), 204)
    forget_imports(c, "site")
    source.make_bucket("fresh")
    for words in [], ["--force"]:  # A run for one bucket says nothing about the others.
        kofn(c, "import", "--from", source.hosts[0].s3, "--bucket", "fresh", *words, env=other)
    for words, ends, status in ((["--objects-only"], 0, 404), ([], 1, 404), ([], 1, 404), (["--force"], 0, 200)):
        kofn(c, "import", "--from", source.hosts[0].s3, "--bucket", "site", *words, ends=ends, env=other)
        expect(c.request("GET", "/site?policy"), status)


def forget_imports(c, *names):
    """Leaves the buckets as after an import by 0.4.0."""
    for name in names:
        created = c.hosts[0].admin_json(f"/admin/v1/buckets?bucket={name}")["buckets"][0]["created"]
        records = dict.fromkeys((f"buckets/{name}", f"objects/{name}/{created}"))
        assert c.hosts[0].request_admin("PUT", "/admin/v1/imports", json.dumps(records))[0] == 200


@pytest.mark.parametrize("state", ["outdated", "missing", "readdressed"])
def test_the_cluster_remembers_imports(source, env, work, state):
    """Clients delete all that was imported, so the bucket itself shows no trace of it."""
    def run(home, *words, ends=0):
        return kofn(c, "import", "--from", url, "--bucket", state, *words, env=env | {"HOME": work / home}, ends=ends)

    url, home = source.hosts[0].s3, "first" if state == "readdressed" else state
    public = policy(allow("s3:GetObject", Resource=f"arn:aws:s3:::{state}/*", Principal="*"))
    source.make_bucket(state)
    with running("1 host", repair=QUICK_PURGE) as c:
        run("first")
        shutil.copytree(work / "first", work / "outdated")
        source.put_whole(state, "deleted", b"1")
        expect(source.request("PUT", f"/{state}?policy", public), 204)
        run("first")
        expect(c.request("DELETE", f"/{state}/deleted", headers={"x-kofn-import-time": "2021-03-01T12:00:00Z"}), 204)
        expect(c.request("DELETE", f"/{state}?policy"), 204)
        source.put_whole(state, "new", b"1")
        time.sleep(PURGE_S / 2)  # For younger versions, the command relies on the tombstones.
        if state == "readdressed":
            url = url.replace("127.0.0.1", "localhost")
        for _ in range(2):
            said = run(home, ends=1)
            assert "missing or outdated" in said and "policy has another value" in said
            assert c.list_keys(state) == ["new"]
            expect(c.request("GET", f"/{state}?policy"), 404)
        run(home, "--objects-only", "--force")
        run(home, "--force")
        expect(c.request("GET", f"/{state}/deleted", auth=False), 200)
        for path in ("/deleted", "/new", ""):
            expect(c.request("DELETE", f"/{state}{path}"), 204)
        assert "removed from kofn after an import" in run("last", ends=1)


def test_simultaneous_records_are_merged(c):
    def send(method, record):
        answer = c.hosts[0].request_admin(method, "/admin/v1/imports", json.dumps({"objects/raced/1": record}))
        assert answer[0] == 200, answer
        return json.loads(answer[-1])

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda n: send("PUT", {f"s{n}": "a", "newest_ms": n}), range(8)))
    send("PUT", {"s0": None, "newest_ms": 1})
    assert send("POST", None)["objects/raced/1"] == {f"s{n}": "a" for n in range(1, 8)} | {"newest_ms": 7}


class GatedLink(Link):
    """Holds the first request that has the bytes `held` until `released` is set."""

    def __init__(self, ports):
        self.held, self.released = None, threading.Event()
        super().__init__(ports)

    def carry(self, source, sink):
        def recv(size):
            data = source.recv(size)
            if self.held and self.held in data:
                self.held = None
                self.released.wait(300)
            return data

        super().carry(types.SimpleNamespace(recv=recv, shutdown=source.shutdown), sink)


def test_simultaneous_imports(source, env, work):
    """The slow run copies an object after the quick one has ended, and is then killed."""
    source.make_bucket("raced")
    with running("1 host", repair=QUICK_PURGE, cipher_keys=["one"]) as c, \
            contextlib.closing(GatedLink([source.hosts[0].s3_port])) as link:
        words, quick = ("import", "--from", link.url, "--bucket", "raced"), env | {"HOME": work / "quick"}
        link.held, link.dropped = b"versions", b"/raced/stuck"
        with subprocess.Popen([BINARY, *words, c.hosts[0].admin], env=env | {"HOME": work / "slow"},
                              stderr=subprocess.DEVNULL) as slow:
            try:
                eventually("the slow run lists", lambda: not link.held)
                slow.send_signal(signal.SIGSTOP)
                kofn(c, *words, env=quick)
                for key in ("deleted", "stuck"):
                    source.put_whole("raced", key, b"1")
                link.released.set()
                slow.send_signal(signal.SIGCONT)
                eventually("it copies", lambda: c.list_keys("raced"))
            finally:
                slow.kill()
        expect(source.delete("raced", "stuck"), 204)
        expect(c.request("DELETE", "/raced/deleted", headers={"x-kofn-import-time": "2021-03-01T12:00:00Z"}), 204)
        time.sleep(PURGE_S / 2)
        assert "may have deleted" in kofn(c, *words, env=quick, ends=1)
        assert c.list_keys("raced") == []


def test_a_site_restore_revives_nothing(source, env, work):
    def run(c, *words, ends=0):
        return kofn(c, "import", "--from", source.hosts[0].s3, "--bucket", "restored", *words, env=env, ends=ends)

    public = policy(allow("s3:GetObject", Resource="arn:aws:s3:::restored/*", Principal="*"))
    source.make_bucket("restored")
    source.put_whole("restored", "deleted", b"1")
    expect(source.request("PUT", "/restored?policy", public), 204)
    with Drill(work) as d:
        d.prepare()
        lost = d.cluster()
        run(lost)
        drives = minio_files.write(work / "minio", {
            ".minio.sys/format.json": {"format": "fs", "id": "fs"},
            ".minio.sys/config/iam/users/anna/identity.json": {"credentials": {"secretKey": "a long secret"}}})
        kofn(lost, "import", "--from-drives", drives, env=env)
        kofn(lost, "user", "rm", "anna")
        for path in ("/restored/deleted", "/restored?policy"):
            expect(lost.request("DELETE", path), 204)
        kofn(lost, "replicate", "add", "--all", "backup")
        copied(lost)
        lost.hosts[0].kill()
        c = d.cluster()
        d.restore(c)
        assert "left: user anna" in kofn(c, "import", "--from-drives", drives, env=env, ends=1)
        source.put_whole("restored", "new", b"1")
        for _ in range(2):
            assert "removed or restricted in kofn" in run(c, ends=1)
            assert "may have deleted" in run(c, "--objects-only", ends=1)
            assert c.list_keys("restored") == ["new"]
            expect(c.request("GET", "/restored?policy"), 404)
        base = re.search(r"/\S*import-\w+\.json", run(c, ends=1))[0]
        with open(base, "w") as file:  # as if other buckets had been imported before the restore
            json.dump({section: {} for section in ("policies", "groups", "users", "keys", "buckets")}, file)
        assert "the restored bucket" in run(c, ends=1)
        run(c, "--objects-only", "--force")
        run(c, "--force")
        expect(c.request("GET", "/restored/deleted", auth=False), 200)


def test_a_first_import_after_a_site_restore(source, env, work):
    source.make_bucket("first")
    source.put_whole("first", "older", b"1")
    with Drill(work) as d:
        d.prepare()
        lost = d.cluster()
        lost.make_bucket("first")
        kofn(lost, "replicate", "add", "--all", "backup")
        copied(lost)
        lost.hosts[0].kill()
        d.restore(c := d.cluster())
        kofn(c, "import", "--from", source.hosts[0].s3, "--bucket", "first", env=env)
        assert c.list_keys("first") == ["older"]


def test_a_bucket_without_the_versions_revives_nothing(c, source, run):
    def keys_after_run(*words, ends=0):
        run("--bucket", "newest", "--objects-only", *words, ends=ends)
        return c.list_keys("newest")

    kofn(source, "bucket", "create", "newest", "--versioning")
    c.make_bucket("newest")
    keys = ["rolled", "undeleted"]
    for key in keys:
        source.put_whole("newest", key, b"1")
    assert keys_after_run() == keys
    changes = source.put("newest", "rolled", b"2"), source.delete("newest", "undeleted")
    assert keys_after_run(ends=1) == keys and keys_after_run("--delete") == ["rolled"]
    for key, change in zip(keys, changes, strict=True):
        expect(source.request("DELETE", f"/newest/{key}?versionId={change.headers['x-amz-version-id']}"), 204)
    assert keys_after_run() == keys and c.get("newest", "rolled").body == b"1"
    for key in keys:  # as if the tombstones had been purged
        expect(c.request("DELETE", f"/newest/{key}", headers={"x-kofn-import-time": "2021-03-01T12:00:00Z"}), 204)
    assert keys_after_run(ends=1) == []


def test_another_home_revives_no_object(source, env):
    def run(home, *words, ends):
        other = env | {"HOME": env["HOME"] / home}
        return kofn(c, "import", "--from", source.hosts[0].s3, *words, env=other, ends=ends)

    chosen = "--bucket", "thinned", "--bucket", "emptied"
    kofn(source, "catalog", "apply", "-", text="buckets: {thinned: {}, emptied: {}, nightly: {}, used: {}}")
    for bucket, key in (("thinned", "kept"), ("thinned", "k"), ("emptied", "k"), ("nightly", "k")):
        source.put_whole(bucket, key, b"1")
    with running("1 host", repair=QUICK_PURGE) as c:
        run("first", *chosen, "--bucket", "nightly", "--bucket", "used", ends=0)
        c.put_whole("used", "own", b"1")
        for bucket, key in (("nightly", "k"), ("nightly", "new"), ("used", "new")):
            source.put_whole(bucket, key, b"2")
        for path in ("/thinned/k", "/emptied/k"):  # as if the tombstones had been purged
            expect(c.request("DELETE", path, headers={"x-kofn-import-time": "2021-03-01T12:00:00Z"}), 204)
        time.sleep(PURGE_S / 2)  # For younger buckets, the command relies on the tombstones.
        forget_imports(c, "nightly", "used", "thinned", "emptied")
        assert "count as new" in run("job", "--bucket", "nightly", ends=0)
        assert [c.get("nightly", key).body for key in ("k", "new")] == [b"2", b"2"]
        assert "may have deleted" in run("job", "--bucket", "used", ends=1)
        assert run("second", *chosen, ends=1).count("the state of the earlier import is missing") == 2
        source.put_whole("thinned", "new", b"1")
        run("second", *chosen, "--force", ends=1)
        assert c.list_keys("thinned") == ["kept", "new"] and c.list_keys("emptied") == []
        expect(c.request("DELETE", "/emptied"), 204)
        assert "left: bucket emptied" in run("third", ends=1)
        run("second", "--bucket", "thinned", "--objects-only", "--force", ends=0)
        assert c.list_keys("thinned") == ["k", "kept", "new"]


def test_second_source(source, env):
    def run(store, ends, home="both", url=None):
        pair = {"KOFN_IMPORT_ACCESS_KEY": store.access_key, "KOFN_IMPORT_SECRET_KEY": store.secret_key}
        return kofn(c, "import", "--from", url or store.hosts[0].s3, *["--bucket", "shared"] * (store is source),
                    env=pair | {"HOME": env["HOME"] / home}, ends=ends)

    with running("1 host") as second, running("1 host", repair=QUICK_PURGE) as c:
        second.make_bucket("more")
        for store, keys in (second, ["b"]), (source, ["a", "deleted"]):
            store.make_bucket("shared")
            for key in keys:
                store.put_whole("shared", key, b"1")
        run(source, 0)
        expect(c.request("DELETE", "/shared/deleted", headers={"x-kofn-import-time": "2021-03-01T12:00:00Z"}), 204)
        time.sleep(PURGE_S / 2)
        assert "never imported with --force" in " ".join(run(second, 1, home="neither").split())
        said = run(second, 1)  # The first source's object is the only finding.
        assert "created bucket more" in said and "extra: object shared/a" in said and "may have deleted" not in said
        assert "may have deleted" in run(source, 1, url=source.hosts[0].s3.replace("127.0.0.1", "localhost"))
        assert c.list_keys("shared") == ["a", "b"]
