"""test_odd_store.py: a store that throttles, cuts answers short and pages oddly, as a source and as a target."""
import dataclasses
import hashlib
import json
import os
import urllib.parse
import xml.etree.ElementTree as ET

import pytest

import checksums
import sites
from cluster import Cluster
from odd_store import SSE, Bucket, Handler, Version, document, error, odd_store, tag
from program import kofn
from scratch import scratch
from wire import eventually, expect

pytestmark = pytest.mark.slow

KEYS = ["a", "a b+c%", "a/../b", "a/b/", "line\n\x01<&>", "ü"]
PAIR = {"KOFN_IMPORT_ACCESS_KEY": "odd", "KOFN_IMPORT_SECRET_KEY": "12345678"}
IMPORT = {"x-kofn-import-time": "2020-01-01T00:00:00.000Z"}


@pytest.fixture(scope="module")
def odd():
    with odd_store() as odd:
        yield odd


@pytest.fixture(scope="module")
def c(odd):
    with scratch() as directory:
        c = Cluster(directory, hosts=1, drives_per_host=3, cipher_keys=["one"])
        sites.add_remotes(c, {"name": "odd", "url": odd.url, "access_key": "odd", "secret_key": "12345678"})
        with c:
            c.start()
            yield c


def run(c, odd, bucket, *words, ends=0):
    """Returns the kinds and keys of the findings."""
    odd.requests.clear()
    done = kofn(c, "import", "--from", odd.url, "--bucket", bucket, "--json", *words, env=PAIR, ends=ends)
    assert {method for method, _ in odd.requests} <= {"GET", "HEAD"}
    return sorted((f["finding"], f["key"]) for f in json.loads(done.stdout)["findings"] if "key" in f)


def listed(c, bucket):
    page = ET.fromstring(c.request("GET", f"/{bucket}?versions&encoding-type=url").body)
    return [(urllib.parse.unquote(e.findtext("{*}Key")), e.findtext("{*}VersionId"), e.findtext("{*}LastModified"),
             e.findtext("{*}ETag", "").strip('"')) for e in page if e.tag.endswith(("}Version", "}DeleteMarker"))]


def assert_imported(c, name, versions):
    versions = sorted(reversed(versions), key=lambda v: v.key.encode())
    assert listed(c, name) == [(v.key, v.id, v.date, v.etag) for v in versions]
    for v in versions[:40]:
        got = c.request("GET", f"{c.path(name, v.key)}?versionId={v.id}")
        assert got.status == 405 if v.parts is None else got.body == v.body, (v.key, got)
        assert v.headers.items() <= {k.lower(): text for k, text in got.headers.items()}.items()
        assert int(got.headers.get("x-amz-tagging-count", 0)) == len(v.tags)


@pytest.mark.parametrize(("name", "options"), [("plain-keys", {"encodes": False}), ("flat", {"versioned": False})])
def test_import_loses_nothing(c, odd, name, options):
    bucket, odd.moody = odd.buckets.setdefault(name, Bucket(**options)), True
    for n, key in enumerate(KEYS):
        bucket.add(Version(key, [b"old"], time=1e9 + n / 8))
        bucket.add(Version(key, None, time=1e9 + 1))
        bucket.add(Version(key, [os.urandom(n * 150_000)], {"x-amz-meta-n": str(n)}, {"n": "a b"}, time=1e9 + 2))
    bucket.add(Version("parts", [os.urandom(size) for size in (1_500_000, 300_000, 1)], {SSE: "AES256"}))
    bucket.add(Version("no-sum", [b"put there as a file"], etag="0" * 32 + "-1"))
    assert run(c, odd, name) == []
    odd.moody = False
    assert_imported(c, name, bucket.versions)
    assert run(c, odd, name, "--verify=bytes") == []


def test_what_cannot_be_copied_is_named(c, odd, monkeypatch):
    """Unstable bytes are never committed. The uploads of a killed run go, and those of clients stay."""
    bucket, wrong = odd.buckets.setdefault("bad", Bucket()), hashlib.md5(b"").hexdigest()
    good = [bucket.add(Version("good", [b"good"]))]
    assert run(c, odd, "bad") == []
    for key, headers in (("killed", IMPORT), ("client", {})):
        expect(c.request("POST", f"/bad/{key}?uploads", headers=headers), 200)
    for key, parts in (("small", [bytes(9)]), ("large", [bytes(300_000)]), ("parts", [bytes(9)] * 2)):
        bucket.add(Version(key, parts, etag=wrong + "-2" * (len(parts) - 1)))
    bucket.add(Version("secret", [b"x"], {SSE: "customer"}))
    good.append(bucket.add(Version("small", [b"newer"], time=2e9)))

    def read_badly(*request):
        status, headers, body = Bucket.read(bucket, *request)
        return status, headers, os.urandom(len(body)) if wrong in headers.get("etag", "") else body
    monkeypatch.setattr(bucket, "read", read_badly)
    assert run(c, odd, "bad", ends=1) == [
        ("failed", "large"), ("failed", "parts"), ("failed", "small"), ("unsupported", "secret")]
    assert_imported(c, "bad", good)
    assert [e.text for e in ET.fromstring(c.request("GET", "/bad?uploads").body).findall(".//{*}Key")] == ["client"]


def test_not_every_invalid_read_is_due_to_sse_c(c, odd, monkeypatch):
    bucket = odd.buckets.setdefault("invalid", Bucket())
    refused, read = {"all": "host", "header": "x-amz-checksum-mode", "range": "range"}, bucket.read
    for key in refused:
        bucket.add(Version(key, [bytes(300_000 if key == "range" else 1)]))
    monkeypatch.setattr(bucket, "read", lambda key, query, headers: (
        error(400, "InvalidArgument") if refused[key] in headers else read(key, query, headers)))
    assert run(c, odd, "invalid", ends=1) == [("failed", key) for key in refused]


def test_a_wrong_checksum_is_left_out_if_the_etag_is_right(c, odd):
    bucket = odd.buckets.setdefault("sums", Bucket())
    for algorithm in checksums.ALGORITHMS:
        for shape, parts in (("small", [b"x"]), ("large", [bytes(300_000)]), ("parts", [b"x", b"y"])):
            bucket.add(Version(f"{algorithm}-{shape}-full", parts, checksums.full(algorithm, b"other")))
            bucket.add(Version(f"{algorithm}-{shape}-composite", parts, checksums.composite(algorithm, [b"a", b"b"])))
    bucket.add(Version("malformed", [b"x"], {checksums.header("CRC32"): "!" * 8}))
    notes = sorted(("note", v.key) for v in bucket.versions)
    bucket.add(Version("right", [b"x"], checksums.sent("SHA256", b"x")))
    assert run(c, odd, "sums") == notes == run(c, odd, "sums", "--verify=bytes")
    assert checksums.stored(c, "right") == checksums.full("SHA256", b"x")

    wrong, other = checksums.full("CRC32", b"other"), hashlib.md5(b"other").hexdigest()
    bad = [bucket.add(Version("bad", [b"x"], wrong, etag=other)),
           bucket.add(Version("bad-parts", [b"x", b"y"], wrong, etag=f"{other}-2")),
           bucket.add(Version("no-md5", [b"x"], wrong | {SSE: "aws:kms"}))]
    assert run(c, odd, "sums", ends=1) == [("failed", v.key) for v in bad] + notes
    assert [c.head("sums", v.key).status for v in bad] == [404] * 3


def test_a_right_checksum_that_the_copy_lacks_differs(c, odd):
    bucket, parts = odd.buckets.setdefault("lost", Bucket()), [b"x", b"y"]
    cases = [(bucket.add(Version("composite", parts)), checksums.composite("SHA256", parts)),
             (bucket.add(Version("empty", [b""])), checksums.full("SHA1", b"")),
             (bucket.add(Version("full", parts)), checksums.full("CRC32", b"xy")),
             (bucket.add(Version("small", [b"x"])), checksums.full("SHA256", b"x"))]
    assert run(c, odd, "lost") == []
    for version, headers in cases:
        version.headers |= headers
    for option in "--verify", "--verify=bytes":
        assert run(c, odd, "lost", option, ends=1) == [("differs", v.key) for v in bucket.versions]


def test_a_default_of_sse_kms_keeps_the_etag(c, odd, monkeypatch):
    bucket = odd.buckets.setdefault("kms", Bucket())
    bucket.add(Version("key", [b"older than the default"]))
    default = document("ServerSideEncryptionConfiguration", tag("Rule", tag(
        "ApplyServerSideEncryptionByDefault", tag("SSEAlgorithm", "aws:kms"), tag("KMSMasterKeyID", "one"))))
    monkeypatch.setattr(bucket, "read_bucket", lambda query: (
        default if "encryption" in query else Bucket.read_bucket(bucket, query)))
    assert run(c, odd, "kms") == []
    assert c.head("kms", "key").headers[SSE] == "aws:kms"
    assert_imported(c, "kms", bucket.versions)


def test_other_tags_do_not_hide_other_bytes(c, odd):
    version = odd.buckets.setdefault("tagged", Bucket()).add(Version("key", [b"one"]))
    assert run(c, odd, "tagged") == []
    version.tags, version.parts = {"new": "tag"}, [b"two"]
    said = kofn(c, "import", "--from", odd.url, "--bucket", "tagged", "--verify=bytes", env=PAIR, ends=1)
    assert "differ in their bytes" in said


def test_versions_that_stay_behind_are_named(c, odd, monkeypatch):
    """The source lists versions, although its setting says that it has no versioning."""
    bucket = odd.buckets.setdefault("hidden", Bucket())
    for n, key in enumerate(("once", "twice", "twice")):
        bucket.add(Version(key, [b"%d" % n], time=1e9 + n))
    monkeypatch.setattr(bucket, "read_bucket", lambda query: (
        document("VersioningConfiguration") if "versioning" in query else Bucket.read_bucket(bucket, query)))
    assert run(c, odd, "hidden", ends=1) == [("unsupported", "twice")]
    assert c.get("hidden", "twice").body == b"2"


@pytest.mark.parametrize("status", [400, 500])
def test_an_error_is_no_denial(c, odd, monkeypatch, status):
    odd.buckets["errors"], reply = Bucket(), odd.reply
    run(c, odd, "errors")
    monkeypatch.setattr(odd, "reply", lambda method, target, headers, body: (
        reply(method, target, headers, body) if "authorization" in headers else error(status, "Odd")))
    said = kofn(c, "import", "--from", odd.url, "--bucket", "errors", "--verify", env=PAIR)
    assert f"the source answers {status}" in said and "compared 0 reads" in said and "Nothing" not in said


def test_a_key_with_more_versions_than_a_window(c, odd):
    bucket = odd.buckets.setdefault("long", Bucket())
    for n in range(215):
        bucket.add(Version("key", None if n % 9 else [b"same"], time=1e9 + n))
    assert run(c, odd, "long") == []
    assert_imported(c, "long", bucket.versions)
    bucket.versions[0].tags = {"changed": "yes"}
    del bucket.versions[1]
    assert run(c, odd, "long", "--verify", ends=1) == [("differs", "key"), ("extra", "key")]
    assert run(c, odd, "long", "--delete") == []
    assert_imported(c, "long", bucket.versions)


def test_buckets_do_not_wait_for_a_broken_export(c, odd, monkeypatch):
    monkeypatch.setattr(Handler, "server_version", "MinIO")
    odd.buckets.setdefault("minio", Bucket()).add(Version("admin/v3/export-iam", [b"PK\3\4<Error>"]))
    versions = [odd.buckets.setdefault("rest", Bucket()).add(Version("key", [b"x"]))]
    assert run(c, odd, "rest", ends=1) == []
    assert_imported(c, "rest", versions)


def test_only_an_etag_or_a_stamp_proves_a_copy(c, odd, monkeypatch):
    """All versions have one size, and the target dates its copies ahead."""
    odd.moody, add = False, Bucket.add
    far = {"md5": Bucket(), "opaque": Bucket(), "opaque-flat": Bucket(versioned=False)}
    odd.buckets |= far

    def add_oddly(bucket, version):
        version.time += 3600
        if bucket is not far["md5"]:
            version.etag = os.urandom(16).hex() + "-2"
        return add(bucket, version)
    monkeypatch.setattr(Bucket, "add", add_oddly)
    kofn(c, "bucket", "create", "alike", "--versioning")
    expect(sites.set_rules(c, "alike", *(sites.rule(f"odd/{name}") for name in far)), 200)
    for body in (bodies := [b"old", b"new", b"old"]):
        version = expect(c.put("alike", "k", body), 200).headers["x-amz-version-id"]
        kofn(c, "replicate", "wait", "alike", "--timeout", "200s")
        assert [bucket.of("k")[-1].body for bucket in far.values()] == [body] * 3
        kofn(c, "replicate", "verify", "alike")
        expect(c.request("DELETE", f"/alike/k?versionId={version}"), 204)
    assert [v.body for v in far["md5"].of("k")] == [v.body for v in far["opaque"].of("k")] == bodies
    assert run(c, odd, "md5") == [] and "x-amz-meta-kofn-source" not in c.head("md5", "k").headers


def settle(c, bucket, *steps):
    for step in steps:
        kofn(c, "replicate", step, bucket, *(("--timeout", "200s") if step == "wait" else ()))


def test_a_delete_marker_vouches_for_no_object(c, odd):
    """The target has the copy of a marker that the source has removed. The rules do not select `unwanted`."""
    far, odd.moody = odd.buckets.setdefault("marked", Bucket()), False
    kofn(c, "bucket", "create", "marked", "--versioning")
    for key in "wanted", "unwanted":
        expect(c.put("marked", key, b"x"), 200)
    expect(c.delete("marked", "wanted"), 204)
    far.add(Version("wanted", None))
    kofn(c, "replicate", "add", "marked", "odd", "--prefix", "wanted")
    settle(c, "marked", "wait", "verify")
    kofn(c, "replicate", "add", "marked", "odd", "--new-only")
    expect(c.delete("marked", "unwanted"), 204)
    settle(c, "marked", "wait", "resync", "wait")
    assert [v.parts for v in far.of("wanted")] == [None, [b"x"], None]
    assert [v.parts for v in far.of("unwanted")] == [None]


def test_the_bytes_prove_a_copy_that_can_get_no_stamp(c, odd, monkeypatch):
    """`full` has no room for a stamp. The other keys have unstamped copies already, as 0.3.0 leaves them."""
    far, odd.moody = odd.buckets.setdefault("unstamped", Bucket()), False
    full, add = {"x-amz-meta-full": "x" * 2000}, far.add
    monkeypatch.setattr(far, "add", lambda v: add(dataclasses.replace(v, etag=os.urandom(16).hex())))
    kofn(c, "bucket", "create", "unstamped", "--versioning")
    for body in b"a", b"b":
        for key in "beneath", "full", "old":
            expect(c.put("unstamped", key, body, headers=full if key == "full" else {}), 200)
        far.add(Version("old", [body]))
    far.add(Version("full", [b"x"], full))
    far.add(Version("beneath", [b"a"]))
    add(Version("beneath", [b"b"]))
    kofn(c, "replicate", "add", "unstamped", "odd")
    settle(c, "unstamped", "wait")
    expect(c.put("unstamped", "full", b"c", headers=full), 200)
    settle(c, "unstamped", "wait", "resync", "wait", "verify")
    assert [b"".join(v.body for v in far.of(key)) for key in ("beneath", "full", "old")] == [b"ab", b"xabc", b"abab"]


def test_a_change_does_not_ask_for_the_stamp_of_every_expired_version(c, odd):
    far, odd.moody = odd.buckets.setdefault("expired", Bucket()), False
    for n in range(50):
        far.add(Version("k", [b"%02d" % n], {"x-amz-meta-kofn-source": f"{n}/id/etag"}, time=1e9 + n))
    kofn(c, "bucket", "create", "expired", "--versioning")
    kofn(c, "replicate", "add", "expired", "odd")
    settle(c, "expired", "wait")
    for body in b"aa", b"bb":
        expect(c.put("expired", "k", body), 200)
        settle(c, "expired", "wait")
    assert [v.body for v in far.versions[50:]] == [b"aa", b"bb"]
    assert sum(method == "HEAD" and path.startswith("/expired/") for method, path in odd.requests) < 10


def test_replication_writes_each_version_once(c, odd):
    """The target takes writes and then drops the connection. It keeps no ids, and the versions are alike."""
    far, flat = (odd.buckets.setdefault(name, Bucket(**options))
                 for name, options in (("far", {}), ("clear", {"versioned": False, "encrypts": False})))
    odd.moody = True
    kofn(c, "bucket", "create", "near", "--versioning")
    markers = "<DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>"
    expect(sites.set_rules(c, "near", *(sites.rule(f"odd/{name}", more=markers) for name in ("far", "clear"))), 200)
    bodies = [b"same", b"same", None, None, os.urandom(300_000), b"same"]
    for key in KEYS[:4]:
        for n, body in enumerate(bodies):
            expect(c.put("near", key, body, headers={"x-amz-meta-n": str(n), "x-amz-tagging": "a=b"}) if body else
                   c.delete("near", key), 200 if body else 204)
    expect(c.put("near", "secret", b"secret", headers={SSE: "AES256"}), 200)
    eventually("the versions arrive", lambda: far.of("secret") and all(
        [v.headers.get("x-amz-meta-n") for v in bucket.of(key)[-1:]] == ["5"]
        for key in KEYS[:4] for bucket in (far, flat)))
    for key in KEYS[:4]:
        assert [v.body or None for v in far.of(key)] == bodies
        assert all(v.tags == {"a": "b"} for v in far.of(key) if v.parts)
    assert far.of("secret")[0].headers[SSE] == "AES256"
    eventually("the refusal", lambda: "unencrypted" in json.dumps(sites.targets(c.hosts[0], "near")))
    assert not flat.of("secret")
