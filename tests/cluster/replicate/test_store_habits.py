"""test_store_habits.py: a mock store with one habit of a real one at a time, as a source and as a target."""
import base64
import dataclasses
import gzip
import hashlib
import itertools
import json
import os
import posixpath
import re
import threading
import time
import unicodedata
import urllib.parse

import pytest

import sites
from cluster import Cluster
from odd_pair import PAIR, Pair
from odd_store import PROBE, Bucket, Version, document, error, odd_store, tag
from program import kofn
from scratch import scratch
from uploads import PART, Upload
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250)]

TAGS = {"x-amz-tagging": "a=b"}


@pytest.fixture(scope="module")
def odd():
    with odd_store() as odd:
        yield odd


@pytest.fixture(scope="module")
def c(odd):
    with scratch() as directory, Cluster(directory, hosts=1, drives_per_host=3) as c:
        sites.add_remotes(c, {"name": "odd", "url": odd.url, "access_key": "odd", "secret_key": "12345678"})
        yield c.start()


@pytest.fixture
def p(c, odd):
    yield (p := Pair(c, odd))
    c.request("DELETE", f"/{p.name}?replication")


def ignore_parameters(p):
    """`rclone serve s3` overlooks the parameters that it does not know, also in a PUT."""
    def habit(r):
        if r.query and not r.query.keys() & {"versioning", "uploads", "uploadId", "list-type"}:
            r.query = {} if r.key else {"list-type": "2", "max-keys": "1"}
        return without_tag_count(p.answer(r))
    p.habit = habit


def without_tag_count(answer):
    answer[1].pop("x-amz-tagging-count", None)
    return answer


# ---- as a source ----

def test_marker_that_is_not_encoded(p):
    """Ceph 16 says EncodingType url, and writes NextKeyMarker as it is."""
    def habit(r):
        if "versions" not in r.query:
            return None
        left = [v for v in p.far.versions
                if v.key > r.query.get("key-marker", "") and v.key.startswith(r.query.get("prefix", ""))]
        more = [tag("IsTruncated", "true"), tag("NextKeyMarker", left[1].key)] if left[2:] else []
        return document("ListVersionsResult", tag("EncodingType", "url"), *more, *(
            tag("Version", tag("Key", urllib.parse.quote(v.key)), tag("LastModified", v.date), tag("ETag", v.etag),
                tag("Size", 1)) for v in left[:2]))
    p.habit = habit
    for n in range(5):
        p.far.add(Version(f"https%3A%2F%2F{n}", [b"x"]))
    p.imports()


def test_list_out_of_order(p):
    """rclone lists by date. A second run must not take the copies for deleted."""
    p.habit = lambda r: "list-type" in r.query and document("ListBucketResult", *(
        tag("Contents", tag("Key", v.key), tag("LastModified", v.date), tag("ETag", v.etag), tag("Size", 1))
        for v in p.far.versions if v.key.startswith(r.query.get("prefix", ""))))
    for key in "c", "ab", "a", "b":
        p.far.add(Version(key, [b"x"]))
    p.imports()


def test_random_etags(p):
    """MinIO gave random digits and -1 in 2019, and gives random digits with --no-compat. Such objects replicate too."""
    shapes = [([b"x"], ""), ([b"x"], "-1"), ([bytes(300_000)], ""), ([b"x", b"y"], "-2")] * 4
    for n, (parts, ending) in enumerate(shapes):
        p.far.add(Version(str(n), parts, etag=os.urandom(16).hex() + ending))
    said, originals = p.imports(), p.copies()
    assert (said.count("its ETag is not the MD5"), said.count("many ETags")) == (10, 1), said
    assert all(p.c.head(p.name, v.key).headers["etag"] == f'"{v.etag}"' for v in p.far.versions)
    p.far.versions.clear()
    p.run("add", "wait", "verify")
    assert p.copies() == originals


def test_random_etags_after_a_restore(p):
    """A version that `kofn bucket restore` writes keeps such an ETag, and must replicate as well."""
    shapes = {"whole": ([b"x"], ""), "parts": ([b"x", b"y"], "-2")}
    for key, (parts, ending) in shapes.items():
        p.far.add(Version(key, parts, etag=os.urandom(16).hex() + ending))
    kofn(p.c, "import", "--from", p.odd.url, env=PAIR | {"HOME": p.c.dir}, ends=1)
    originals = p.copies()
    p.far.versions.clear()
    p.use_versions()
    then = f"@{time.time():.3f}"
    time.sleep(0.003)
    for key in shapes:
        expect(p.c.delete(p.name, key), 204)
    kofn(p.c, "bucket", "restore", p.name, "--at", then)
    p.run("add", "wait", "verify")
    assert all(p.copies().count(original) == 2 for original in originals)


@pytest.mark.parametrize(("sound", "damaged"), [(0, 1), (5, 1), (1, 12)])
def test_damaged_objects_are_no_success(p, sound, damaged):
    """Every read gives the same wrong bytes. They are copied, because no better ones exist."""
    for n in range(sound + damaged):
        p.far.add(Version(f"k{n}", [b"bytes" if n < sound else b"bytez"], etag=hashlib.md5(b"bytes").hexdigest()))
    said = kofn(p.c, "import", "--from", p.odd.url, env=PAIR | {"HOME": p.c.dir}, ends=1)
    assert f"in {damaged} of {sound + damaged} copied" in said and "its ETag is not the MD5" in said, said
    for words, ends in (([], 1), (["--verify"], 1), (["--force"], 1), (["--objects-only", "--force"], 0), ([], 0)):
        said = kofn(p.c, "import", "--from", p.odd.url, "--bucket", p.name, *words, env=PAIR | {"HOME": p.c.dir},
                    ends=ends)
        assert said.count("its ETag is not the MD5") == damaged * ends, said
    p.imports()


def test_skipped_version_is_inserted_later(p):
    """One that was deleted in kofn stays so. With the import's header, the cluster keeps no record of that."""
    def run(ends):
        kofn(p.c, "import", "--from", p.odd.url, "--bucket", p.name, env=PAIR | {"HOME": p.c.dir}, ends=ends)

    p.use_versions()
    oldest, deleted, skipped, newest = every = [p.far.add(Version("k", [b"%d" % n])) for n in range(4)]
    p.far.versions = [deleted, newest]
    run(0)
    expect(p.c.request("DELETE", f"/{p.name}/k?versionId={urllib.parse.quote(deleted.id, '')}",
                       headers={"x-kofn-import-time": "2021-03-01T12:00:00Z"}), 204)
    p.far.versions = every
    run(1)
    listed = sites.client_of(p.c).list_object_versions(Bucket=p.name)["Versions"]
    assert [v["VersionId"] for v in listed] == [newest.id, skipped.id, oldest.id]


def test_empty_ownership(p):
    """SeaweedFS answers so for a bucket without ownership controls."""
    empty = document("OwnershipControls", tag("Rule", tag("ObjectOwnership")))
    p.habit = lambda r: "ownershipControls" in r.query and empty
    p.imports()


def test_list_with_another_etag_than_a_read(p):
    """SeaweedFS does that for empty and for large objects. The copy gets the ETag of the read."""
    etag = p.far.add(Version("a", [b"bytes"])).etag
    p.habit = lambda r: "list-type" in r.query and (200, {}, p.answer(r)[2].replace(etag.encode(), b"f" * 32 + b"-2"))
    p.imports()
    assert p.c.head(p.name, "a").headers["etag"] == f'"{etag}"'


@pytest.mark.parametrize(("param", "refusal", "words", "ends"), [
    ("acl", error(400, "InvalidArgument"), "has no ACLs", 0),  # Google, with uniform bucket-level access
    ("acl", error(403, "AccessDenied"), "s3:GetObjectAcl", 1),
    ("tagging", error(403, "AccessDenied"), "s3:GetObjectTagging", 1)])
def test_acls_or_tags_cannot_be_read(p, param, refusal, words, ends):
    for key in "abc":
        p.far.add(Version(key, [b"bytes"], tags={"a": "b"}))
    p.habit = habit = lambda r: param in r.query and refusal
    assert p.imports("--objects-only", ends=ends).count(words) == 1
    for p.habit, status in (lambda r: None, 0), (habit, ends):
        p.imports("--objects-only", ends=status)
        assert p.c.get(p.name, "a").headers["x-amz-tagging-count"] == "1"


def test_source_ignores_parameters(p):
    ignore_parameters(p)
    p.far.add(Version("small", [b"bytes"]))
    p.far.add(Version("large", [bytes(2 << 20)]))
    p.imports()


def test_gzip_is_decompressed_unless_accepted(p):
    """Google calls this transcoding."""
    def habit(r):
        if r.key and not r.query and "gzip" not in r.headers.get("accept-encoding", "") and (v := p.far.of(r.key)):
            return 200, {"etag": f'W/"{v[0].etag}"'}, gzip.decompress(v[0].body)
        return None
    p.habit = habit
    for key, text in ("small", b"x" * 999), ("grows", bytes(999_999)), ("large", os.urandom(300_000)):
        p.far.add(Version(key, [gzip.compress(text)], {"content-encoding": "gzip"}))
    p.imports()


def test_bucket_in_another_region(p):
    """Amazon lists the buckets of all regions, and answers 301 for the others."""
    body = tag("Error", tag("Code", "PermanentRedirect"), tag("Endpoint", "s3.eu.invalid")).encode()
    p.habit = lambda r: r.bucket == "abroad" and (301, {"x-amz-bucket-region": "eu-west-1"}, body)
    p.odd.buckets["abroad"] = Bucket()
    p.far.add(Version("a", [b"bytes"]))
    for words in [], ["--objects-only"]:
        assert re.search("left: bucket abroad: .*eu-west-1.*s3.eu.invalid", p.imports(*words, ends=1))


# ---- as a target ----

@pytest.mark.parametrize(("ending", "ahead"), [(None, 4), ("", 4), ("", 60), ("-2", 0)])
def test_overwrite_during_a_copy(p, ending, ahead):
    """The copy of the old bytes has the size of the new ones and a later date. With SSE-KMS, its ETag is no MD5."""
    began, overwritten = threading.Event(), threading.Event()

    def add(v):
        began.set()
        overwritten.wait(200)
        etag = v.etag if ending is None else os.urandom(16).hex() + ending
        return Bucket.add(p.far, dataclasses.replace(v, etag=etag, time=v.time + ahead))
    p.far.add = add
    p.run("add")
    p.put("state", b"old")
    assert began.wait(200)
    p.put("state", b"new")
    overwritten.set()
    p.run("wait")
    assert p.copies() == [("state", b"new")]


@pytest.mark.parametrize("store", ["B2", "R2", "Garage", "rclone"])
def test_target_without_tags(p, store):
    def habit(r):
        if "x-amz-tagging" in r.headers and store != "Garage":
            return error(400, "InvalidArgument") if store == "B2" else error(501, "NotImplemented")
        if "tagging" in r.query and (store, r.method) != ("B2", "GET"):
            return error(501, "NotImplemented")
        return without_tag_count(p.answer(r))
    p.habit = habit
    if store == "rclone":
        ignore_parameters(p)
    p.run("add", "wait")
    for key in "ab":
        p.put(key, b"bytes", TAGS)
        p.run("wait")
    assert p.logged("keeps no tags") == 1
    assert p.run("resync", "wait", "verify").count("keeps no tags") == 1 == p.logged("keeps no tags")
    assert p.copies() == [("a", b"bytes"), ("b", b"bytes")] and p.writes("b") == 1


@pytest.mark.parametrize("lack", ["tags", "headers"])
def test_what_a_store_drops_is_not_current(p, lack):
    def state():
        eventually("no lag", lambda: sites.targets(p.c.hosts[0], p.name)[0]["state"] in ("current", "incomplete"))
        target, = sites.targets(p.c.hosts[0], p.name)
        return target["state"], target.get("stripped", 0)

    facts = {"tags": TAGS, "headers": {"x-amz-meta-n": "1"}}
    dropped = facts.pop(lack)
    p.far.add = lambda v: Bucket.add(p.far, dataclasses.replace(v, **{lack: {}}))
    p.put("kept", b"bytes", *facts.values())
    p.run("add", "wait")
    assert state() == ("current", 0)
    for key in "ab":
        p.put(key, b"bytes", dropped)
    assert "without their tags or metadata" in p.run("wait")
    assert state() >= ("incomplete", 2)
    for key, left in ("a", ("incomplete", 1)), ("b", ("current", 0)):
        p.put(key, b"plain")
        p.run("wait", "resync", "wait")
        assert state() == left


def test_one_refused_tag_is_no_lack_of_tags(p):
    p.habit = lambda r: "bad" in r.headers.get("x-amz-tagging", r.body.decode("latin-1")) and error(400, "InvalidTag")
    p.put("a", b"bytes", {"x-amz-tagging": "bad=1"})
    p.run("add", "wait", ends=1)
    p.put("b", b"bytes", TAGS)
    p.run("wait", "verify", ends=1)
    assert [(v.key, v.tags) for v in p.far.versions] == [("a", {}), ("b", {"a": "b"})]
    assert p.refused().keys() == {"a"}


def test_a_numeric_key_costs_no_head(p):
    p.put("2026-03", b"x")
    p.run("add", "wait")
    assert next(r.method for r in p.requests if r.key == "2026-03") == "PUT"


def test_refused_keys_take_turns(p):
    """A transient failure is retried in every round, and so counts them. No retry can help an SSE-C object."""
    def lists(key):
        return sum(r.query.get("prefix", "").startswith(key) for r in p.requests)

    def rounds(count):
        goal = p.writes("clock") + count
        eventually("rounds of retries", lambda: p.writes("clock") >= goal, timeout=300)

    p.far.page_sizes = itertools.repeat(1000)
    p.habit = lambda r: r.method == "PUT" and (error(409, "Busy") if r.key == "clock" else error(403, "AccessDenied"))
    p.put("secret", b"x", {"x-amz-server-side-encryption-customer-" + name: value for name, value in (
        ("algorithm", "AES256"), ("key", base64.b64encode(bytes(32)).decode()),
        ("key-md5", base64.b64encode(hashlib.md5(bytes(32)).digest()).decode()))})
    for key in ("clock", *(f"denied{n:02}" for n in range(38))):
        p.put(key, b"x")
    p.run("add")
    eventually("the scan", lambda: f"finished the full scan for odd/{p.name}" in p.c.hosts[0].log_text())
    rounds(3)
    clock, denied, secret = p.writes("clock"), lists("denied"), lists("secret")
    rounds(2)
    assert lists("secret") == secret and lists("denied") - denied <= 19 * (p.writes("clock") - clock + 1)
    p.habit = lambda r: None
    p.put("denied00", b"y")
    eventually("one accepted key brings all others", lambda: p.refused().keys() == {"secret"})


def test_an_imported_version_that_has_failed_is_no_existing_object(p):
    """The rule leaves existing objects out, and the version is dated before the rule."""
    p.habit = lambda r: r.method == "PUT" and error(403, "AccessDenied")
    expect(sites.set_rules(p.c, p.name, sites.rule(f"odd/{p.name}")), 200)
    p.run("wait")
    p.put("k", b"x", {"x-kofn-import-time": "2020-01-01T00:00:00.000Z"})
    eventually("the denial", p.refused)
    p.habit = lambda r: None
    p.run("resync")
    eventually("the retry", lambda: not p.refused())
    assert p.copies() == [("k", b"x")]


def put_in_parts(p, key, first=b"a"):
    upload = Upload(p.c, p.name, key)
    upload.put(1, first * PART)
    upload.put(2, b"end")
    expect(upload.complete(), 200)
    return first * PART + b"end"


def test_outage_in_the_middle_of_uploads(p):
    """The host restarts meanwhile, so it knows no more than another one that takes over."""
    def habit(r):
        if not recovered and (r.query.get("partNumber") == "2" or all_begun()):
            return error(503, "ServiceUnavailable")
        status, headers, body = p.answer(r)
        if r.query.get("partNumber") == "1" and r.key != "opaque":
            headers["etag"] = f'"{headers["etag"]}"'
        if r.method == "POST" and "uploadId" in r.query:
            completions[r.key] = r.body
        first_parts.extend([r.key] * (r.query.get("partNumber") == "1"))
        return status, headers, body

    def all_begun():
        return len(set(first_parts)) == 4

    recovered, first_parts, completions = False, [], {}
    bodies = {key: put_in_parts(p, key) for key in ("deleted", "kept", "opaque", "replaced")}
    p.habit = habit
    p.run("add")
    eventually("the first parts", all_begun)
    seen = len(p.requests)
    eventually("later retries", lambda: len(p.requests) > seen + 8)
    p.c.stop()
    p.c.start()
    expect(p.c.delete(p.name, "deleted"), 204)
    del bodies["deleted"]
    bodies["replaced"] = put_in_parts(p, "replaced", b"b")
    recovered = True
    p.run("wait")
    assert sorted(first_parts) == ["deleted", "kept", "opaque", "replaced", "replaced"]
    assert {key: body == bodies[key] for key, body in p.copies()} == dict.fromkeys(bodies, True)
    assert all(hashlib.md5(body[:PART]).hexdigest().encode() in completions[key] for key, body in bodies.items())
    assert not p.far.uploads


@pytest.mark.parametrize("case", ["erased", "replaced", "created twice"])
def test_no_interrupted_upload_stays_open(p, case):
    """The target refuses the bucket after the first part, so the key is left to a full scan."""
    def interrupt(r):
        if r.query.get("partNumber") == "2":
            return error(503, "ServiceUnavailable")
        if any(parts for _, parts in p.far.uploads.values()):
            return error(403, "AccessDenied")
        if case == "created twice" and r.method == "POST" and not p.far.uploads:
            p.answer(r)
            return error(503, "ServiceUnavailable")
        return None

    p.use_versions()
    p.run("add", "wait")
    p.habit = interrupt
    bodies = [put_in_parts(p, "k")]
    eventually("the refusal", lambda: re.search(f"odd/{p.name} is failing: .*403", p.c.hosts[0].log_text()))
    assert p.far.uploads
    if case in ("erased", "replaced"):
        version = p.c.head(p.name, "k").headers["x-amz-version-id"]
        expect(p.c.request("DELETE", f"/{p.name}/k?versionId={version}"), 204)
        bodies = [put_in_parts(p, "k", b"b")] if case == "replaced" else []
    p.habit = lambda r: case == "replaced" and r.method == "GET" and "uploads" in r.query and error(403, "AccessDenied")
    eventually("the probe", lambda: f"odd/{p.name} works again" in p.c.hosts[0].log_text())
    eventually("the scan", lambda: sites.targets(p.c.hosts[0], p.name)[0]["state"] == "current")
    p.run("wait")
    assert [hashlib.md5(body).digest() for _, body in p.copies()] == [hashlib.md5(body).digest() for body in bodies]
    assert not list(p.far.uploads)


@pytest.mark.parametrize("drops_upload", [False, True])
def test_target_refuses_the_condition_of_a_completion(p, drops_upload):
    def habit(r):
        if drops_upload and "if-none-match" in r.headers:
            p.far.uploads.clear()
        return "if-none-match" in r.headers and error(501, "NotImplemented")
    p.habit = habit
    put_in_parts(p, "k")
    p.run("add", "wait", "verify")
    assert p.writes("k") == (4 if drops_upload else 2)


def test_target_wants_parts_of_one_size(p):
    """Cloudflare R2 does."""
    def habit(r):
        completes = r.method == "POST" and "uploadId" in r.query
        parts = sorted(p.far.uploads[r.query["uploadId"]][1].items()) if completes else []
        return len({len(part) for _, part in parts[:-1]}) > 1 and error(400, "InvalidPart")
    p.habit, parts = habit, [os.urandom(size) for size in (PART, PART + 100, 7)]
    p.run("add")
    for key in "ab":
        upload = Upload(p.c, p.name, key)
        for number, part in enumerate(parts, 1):
            upload.put(number, part)
        expect(upload.complete(), 200)
        p.run("wait")
    p.run("verify")
    assert [v.body == b"".join(parts) for v in p.far.versions] == [True, True] and not p.far.uploads
    assert p.writes("b") == 1 == p.logged("parts of one size")


@pytest.mark.parametrize("versioned", [False, True])
def test_target_without_etags_and_metadata(p, versioned):
    """A scan sends nothing again, and still notices other bytes."""
    p.far.add = lambda v: Bucket.add(p.far, dataclasses.replace(v, etag=os.urandom(16).hex(), headers={}))
    if versioned:
        p.use_versions()
    p.run("add")
    for body in b"old", b"new":
        p.put("a", body, {"x-amz-meta-n": "1"})
        p.run("wait")
    writes = p.writes("a")
    assert "keeps no metadata" in p.run("resync", "wait", "verify")
    assert p.writes("a") == writes and p.copies() == [("a", b"old")] * versioned + [("a", b"new")]
    p.far.versions[-1].parts = [b"bad"]
    p.run("resync", "wait")
    assert p.copies()[-1] == ("a", b"new") and p.logged("keeps no metadata") == 1


ODD_KEYS = ["x//y", "/x/y", "x/./y", "./x/y", "x/z/../y", "x\\y", "x/y/", "alone//key", "../other/key"]
FOLDS = {"slashes": lambda key: key.replace("//", "/"), "nothing": lambda key: key,
         "paths": lambda key: posixpath.normpath("/" + key.replace("\\", "/")).lstrip("/")}


@pytest.mark.parametrize(("kind", "versioned"), [("slashes", False), ("paths", True), ("nothing", True)])
def test_target_folds_keys(p, kind, versioned):
    p.habit = lambda r: setattr(r, "key", FOLDS[kind](r.key))
    folded = {key for key in ODD_KEYS if FOLDS[kind](key) != key}
    if versioned:
        p.use_versions()
    p.put("x/y", b"x/y")
    p.run("add", "wait")
    assert not p.writes(PROBE)
    for key in ODD_KEYS:
        p.put(key, key)
    said = p.run("wait", "verify", ends=int(bool(folded)))
    assert p.refused().keys() == folded and all("for another key" in why for why in p.refused().values())
    assert all(key in said for key in folded if "\\" not in key), said
    for key in folded:
        expect(p.c.delete(p.name, key), 204)
    p.run("wait", ends=int(versioned and bool(folded)))
    assert p.copies() == sorted((key, key.encode()) for key in {"x/y", *ODD_KEYS} - folded)
    assert p.writes(PROBE) == 1


def test_target_ignores_case_and_normalization(p):
    """A file system of macOS or Windows keeps the first spelling. Both keys of a pair are copied at the same time."""
    def plain(key):
        return unicodedata.normalize("NFC", key).lower()
    p.habit = lambda r: setattr(r, "key", next((v.key for v in p.far.versions if plain(v.key) == plain(r.key)), r.key))
    keys = {"Makefile", "makefile", "caf\xe9", "cafe\u0301", "\xdcbel", "\xfcbel", "Alone"}
    for key in keys:
        p.put(key, key.encode())
    p.run("add", "wait", ends=1)
    assert len(p.refused()) == 3 and p.copies() == sorted((key, key.encode()) for key in keys - p.refused().keys())


@pytest.fixture
def backed_up(odd, work):
    """A backup takes every bucket, so it needs a cluster of its own."""
    with Cluster(work, hosts=1, drives_per_host=3) as c:
        sites.add_remotes(c, {"name": "odd", "url": odd.url, "access_key": "odd", "secret_key": "12345678",
                              "catalog_bucket": "catalogs", "catalog_key": "k" * 32})
        p = Pair(c.start(), odd)
        odd.buckets["catalogs"] = Bucket(versioned=False)
        p.use_versions()
        rule = {"id": "kofn-all:odd:", "to": f"odd/{p.name}", "delete_markers": True, "existing_objects": True}
        bucket = {"versioning": "enabled", "replication": [rule]}
        kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": {p.name: bucket}}))
        kofn(c, "site", "resume", "odd", "--yes", "--force")
        yield p


def test_a_backup_follows_the_current_version(backed_up):
    """First by the changes, and then by a scan, because the target refuses the bucket meanwhile."""
    def erase(key):
        version = p.c.head(p.name, key).headers["x-amz-version-id"]
        expect(p.c.request("DELETE", f"/{p.name}/{key}?versionId={version}"), 204)
    p = backed_up
    for n, refuses in enumerate([False, True]):
        keys = [f"{name}{n}" for name in ("undeleted", "rolled-back", "emptied", "deleted-again", "failover")]
        for key, bodies in zip(keys, ["a-", "ab", "a", "a-b", "a"], strict=True):
            for body in bodies:
                expect(p.c.delete(p.name, key), 204) if body == "-" else p.put(key, body)
        p.run("wait")
        p.far.add(Version(keys[4], [b"c"]))
        p.habit = lambda r, refuses=refuses: refuses and error(403, "AccessDenied")
        for key in keys[:4]:
            erase(key)
        p.run("wait", ends=int(refuses))
        p.habit = lambda r: None
        for steps in [["wait"]] * (not refuses) + [["resync", "wait", "verify"]]:
            p.run(*steps)
            assert [b"".join(v.body or b"-" for v in p.far.of(key)) for key in keys] == [
                b"a-a", b"aba", b"a-", b"a-b-", b"ac"]


def test_probe_that_cannot_be_deleted(p):
    """The access key may write only below x/. The probe is used again, and neither verify nor an import sees it."""
    p.habit = lambda r: (r.method == "DELETE" or r.key[:2] not in ("", "x/")) and error(403, "AccessDenied")
    p.use_versions()
    for step in "add", "resync":
        p.run(step, "wait")
        p.put(f"x/{step}/", b"")
        p.run("wait")
    assert [key for key, _ in p.copies()] == [f"x/{PROBE}", "x/add/", "x/resync/"]
    assert "probe" not in p.run("verify")
    kofn(p.c, "import", "--from", p.odd.url, "--objects-only", env=PAIR, ends=None)
    assert p.c.list_keys(p.name) == ["x/add/", "x/resync/"]


def test_bucket_is_made_in_the_learned_region(p):
    """Amazon names the region in a 400, and CreateBucket must name it too. Google allows an underscore."""
    def habit(r):
        if "/eu-west-1/" not in r.headers["authorization"]:
            body = tag("Error", tag("Code", "AuthorizationHeaderMalformed"), tag("Region", "eu-west-1"))
            return 400, {}, body.encode()
        if r.method != "PUT" or r.key:
            return None
        if r.query or b"eu-west-1" not in r.body:
            return error(501, "NotImplemented") if r.query else error(400, "IllegalLocationConstraintException")
        p.odd.buckets[r.bucket] = p.far
        return 200, {}, b""
    p.habit = habit
    p.put("a", b"bytes")
    kofn(p.c, "replicate", "add", p.name, "odd/shop_backup")
    p.run("wait")
    assert p.copies() == [("a", b"bytes")] and "shop_backup" in p.odd.buckets
