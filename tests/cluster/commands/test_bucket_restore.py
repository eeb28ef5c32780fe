"""test_bucket_restore.py: `kofn bucket restore` brings keys back by adding versions, and leaves racing writes alone."""
import base64
import concurrent.futures
import hashlib
import json
import re
import shlex
import time

import pytest

import clock_fault
from cluster import Cluster
from directory import admin
from program import kofn
from scratch import scratch
from sse import KMS, S3, client_key
from uploads import BIG, Upload, code_of
from wire import eventually, expect

pytestmark = pytest.mark.slow

OF_THE_MOMENT = {"date", "last-modified", "x-amz-request-id", "x-amz-id-2", "x-amz-version-id"}
RICH = {"Content-Type": "text/x-odd", "Cache-Control": "no-store", "x-amz-meta-by": "ann", "x-amz-tagging": "a=1&b=2",
        "x-amz-storage-class": "STANDARD_IA", "x-amz-acl": "public-read"}


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, cipher_keys=["k1", "k2"]) as c:
        yield c.start()


def moment():
    """Returns a time that no write shares."""
    time.sleep(0.003)
    now = time.time()
    time.sleep(0.003)
    return f"@{now:.3f}"


def restore(c, bucket, at, *flags, **options):
    return kofn(c, "bucket", "restore", bucket, "--at", at, *flags, host=1, **options)


def state(c, bucket):
    """Returns all that a client can learn of the objects, but for version ids and dates."""
    def of(key):
        a = expect(c.get(bucket, key, headers={"x-amz-checksum-mode": "ENABLED"}), 200)
        path = c.path(bucket, key)
        parts = c.request("GET", path + "?attributes", headers={"x-amz-object-attributes": "ObjectParts,Checksum"})
        return (hashlib.md5(a.body).hexdigest(), {k: v for k, v in a.headers.items() if k.lower() not in OF_THE_MOMENT},
                expect(parts, 200).body, c.request("GET", path + "?tagging").body, c.request("GET", path + "?acl").body)
    return {key: of(key) for key in c.list_keys(bucket)}


def versions(c, bucket):
    return set(re.findall(rb"<Key>(.*?)</Key><VersionId>(\w+)<", c.request("GET", f"/{bucket}?versions").body))


def put_parts(c, bucket, key, headers, algorithm=None):
    up = Upload(c, bucket, key, headers | ({"x-amz-checksum-algorithm": algorithm} if algorithm else {}))
    listing = ""
    for number, data in ((2, BIG[0]), (5, b"the end")):
        digest = algorithm and base64.b64encode(hashlib.new(algorithm, data).digest()).decode()
        up.put(number, data, algorithm and {f"x-amz-checksum-{algorithm}": digest})
        listing += f"<Part><PartNumber>{number}</PartNumber><ETag>{up.parts[number]}</ETag>" + \
            (f"<Checksum{algorithm}>{digest}</Checksum{algorithm}>" if algorithm else "") + "</Part>"
    assert code_of(up.complete(body=f"<CompleteMultipartUpload>{listing}</CompleteMultipartUpload>")) is None


def test_there_and_back(c):
    """Every kind of object comes back whole. A repetition adds nothing, and the printed command undoes it."""
    b = "all"
    c.make_bucket(b, acls=True)
    expect(c.put(b, "null", b"from before versioning"), 200)
    expect(c.request("PUT", f"/{b}?versioning",
                     "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
    written = {key: expect(c.put(b, key, body, headers=headers), 200) for key, body, headers in (
        ("rich \u00fc+%", b"r" * 300_000, RICH), ("empty", b"", S3), ("s3", b"s" * 70_000, S3), ("kms", b"k", KMS),
        ("retyped", b"same", RICH), ("same", b"same", {}), ("gone then", b"g", {}), ("unmarked", b"u", {}))}
    put_parts(c, b, "parts", RICH | KMS)
    put_parts(c, b, "summed", {}, "SHA512")
    expect(c.delete(b, "gone then"), 204)
    then, before = moment(), state(c, b)

    for key in ("rich \u00fc+%", "empty", "kms", "parts"):
        expect(c.delete(b, key), 204)
    for key in ("null", "s3", "summed", "gone then", "new", "retyped", "unmarked"):
        expect(c.put(b, key, b"same"), 200)
    marker = c.delete(b, "unmarked").headers["x-amz-version-id"]
    expect(c.request("DELETE", f"/{b}/unmarked?versionId={marker}"), 204)
    tags = "<Tagging><TagSet><Tag><Key>late</Key><Value>1</Value></Tag></TagSet></Tagging>"
    expect(c.request("PUT", f"/{b}/s3?tagging&versionId={written['s3'].headers['x-amz-version-id']}", tags), 200)
    after, had = state(c, b), versions(c, b)

    dry = restore(c, b, then, "--dry-run")
    assert "9 to be restored" in dry and "2 to be deleted, 1 unchanged" in dry and versions(c, b) == had, dry
    said = restore(c, b, then)
    assert sorted(said.splitlines()[1:12]) == sorted(dry.splitlines()[1:12]) and "restore  rich \u00fc+%\n" in said
    now, grown = state(c, b), versions(c, b)
    assert b"<Key>late</Key>" in now["s3"][3] and now["s3"][1].pop("x-amz-tagging-count") == "1"
    assert now["s3"][:3] == before["s3"][:3] and now | {"s3": None} == before | {"s3": None}
    assert had < grown and len(grown - had) == 11 and b"<Upload>" not in c.request("GET", f"/{b}?uploads").body
    assert "0 restored (0 B), 0 deleted, 12 unchanged" in restore(c, b, then) and versions(c, b) == grown
    kofn(*said.split("To undo it: kofn ")[1].split())
    assert state(c, b) == after


def test_refusals_and_failures(c):
    b = "some"
    kofn(c, "bucket", "create", b, "--lock")
    secret = expect(c.put(b, "dir/secret", b"s", headers=client_key("a")), 200).headers["x-amz-version-id"]
    for key in ("dir/plain", "other"):
        expect(c.put(b, key, b"p", headers={"x-amz-object-lock-legal-hold": "ON"}), 200)
    then = moment()
    for key in ("dir/secret", "dir/plain", "other"):
        expect(c.delete(b, key), 204)
    expect(c.request("PUT", f"/{b}?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled"
                     "</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days>"
                     "</DefaultRetention></Rule></ObjectLockConfiguration>"), 200)
    for flags in (["--dry-run"], []):
        said = restore(c, b, then, "--prefix", "dir/", *flags, ends=1)
        assert re.search(rf"FAILED +dir/secret \(version {secret}\): .*SSE-C", said), said
    assert c.list_keys(b) == ["dir/plain"]
    headers = c.head(b, "dir/plain").headers
    assert headers["x-amz-object-lock-mode"] == "GOVERNANCE" and "x-amz-object-lock-legal-hold" not in headers
    assert "without the first slash" in restore(c, b, then, "--prefix", "/dir/", ends=2)
    c.make_bucket("unversioned")
    for words, bucket, at in (("no versioning", "unversioned", "now"), ("no such bucket", "none", "now"),
                              ("did not exist", b, "2h ago"), ("in the future", b, "2999-01-01"),
                              ("is not a time", b, "last week"), ("after --prefix", f"{b}/folder", "now")):
        assert words in restore(c, bucket, at, ends=2)
    said = restore(c, b, "2026-03-01 14:30", env={"TZ": "CET-1"}, ends=2)
    assert "14:30:00 CET, which is 2026-03-01T13:30:00Z" in said, said
    assert "needs quotes" in kofn(c, "bucket", "restore", b, "--at", "2", "hours", "ago", ends=2)
    for query in ("", f"bucket={b}", f"bucket={b}&at=x", f"bucket={b}&at=1&from=zz", f"bucket={b}&at=1&dry_run=maybe"):
        assert c.hosts[0].request_admin("POST", f"/admin/v1/buckets/restore?{query}")[0] == 400


def test_one_key(c):
    b, key = "single", "q3 &.xlsx"
    kofn(c, "bucket", "create", b, "--versioning")
    for name in key[:-1], key, f"{key}.bak":
        expect(c.put(b, name, b"old"), 200)
    then, others = moment(), [key[:-1], f"{key}.bak", f"{key}.notes", f"{key}/in"]
    for name in key, *others:
        expect(c.put(b, name, b"new"), 200)
    assert re.search(r"\n1 restored .*, 0 deleted, 0 unchanged", said := restore(c, b, then, "--key", key)), said
    assert c.get(b, key).body == b"old"
    kofn(*shlex.split(said.partition("To undo it: kofn")[2]))
    assert f"--key '{key}'" in said and c.get(b, key).body == b"new"
    for words, *flags in (("no version of that key", "--key", "q3"), ("--key is empty", "--key", ""),
                          ("not both", "--key", key, "--prefix", "q")):
        assert words in restore(c, b, then, *flags, ends=2)
    for query in "", "&key=", "&prefix=q":
        admin(c, "POST", f"buckets/restore/key?bucket={b}&at={then[1:].replace('.', '')}{query}", status=400)
    assert all(c.get(b, name).body == b"new" for name in others)
    assert "0 restored (0 B), 1 deleted" in restore(c, b, then, "--key", f"{key}.notes")


def test_a_slow_clock_hides_no_race(work):
    clock = clock_fault.ClockFault(work / "clock")
    with Cluster(work / "skewed") as c:
        writer = c.start().hosts[-1]
        kofn(c, "bucket", "create", "skewed", "--versioning")
        at = int(float(moment()[1:]) * 1000)
        clock.set(-3000)
        writer.kill()
        c.wait_ready([writer.start(clock.env)])
        time.sleep(3)  # until that clock has passed `at`
        expect(c.put("skewed", "damage", "x", host=writer), 200)
        route = f"buckets/restore?bucket=skewed&at={at}"
        first = admin(c, "POST", route)
        assert first["undo"] > first["began"] + 2500, "an undo must keep what other hosts have just written"
        time.sleep(0.05)  # Hosts know each other's clocks to about 20 ms.
        expect(c.put("skewed", "meanwhile", "x", host=writer), 200)
        later = admin(c, "POST", f"{route}&began={first['began']}")
        assert [key["outcome"] for key in first["keys"] + later["keys"]] == ["deleted", "raced"]


def test_pages_and_races(c):
    """One key has more versions than a page. A client writes one key of the running page, and one of a later page."""
    b, keys = "many", [f"a{i:03}" for i in range(120)]
    kofn(c, "bucket", "create", b, "--versioning")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        def put_all(names, body):
            assert {a.status for a in pool.map(lambda key: c.put(b, key, body), names)} == {200}

        put_all([*keys, "deep", "z"], b"old")
        then = moment()
        put_all([*keys, "z", *["deep"] * 510], b"new")
        running = pool.submit(restore, c, b, then, "--json", ends=None)
        eventually("the restore has begun", lambda: c.get(b, keys[0]).body == b"old")
        put_all([keys[-1], "z"], b"racing")
    outcomes = {line["key"]: line["outcome"] for line in map(json.loads, running.result().stdout.splitlines())}
    assert len(outcomes) == 122 and running.result().returncode == ("raced" in outcomes.values()), running.result()
    assert {key for key in outcomes if c.get(b, key).body != b"old"} == {keys[-1], "z"}
    assert c.get(b, keys[-1]).body == c.get(b, "z").body == b"racing"
