"""Versions of objects.

A bucket that never had versioning: ListObjectVersions shows each key once, as the "null" version, with prefixes,
delimiters and pages, which is what clients need to empty a bucket. With versioning: every acknowledged PUT is a
version, a DELETE puts a marker above them, a version that is deleted by its id is gone for good, suspended buckets
write the "null" version; and all of that holds while a host is dead, and when it is back with what it missed.
"""
import random
import threading
import urllib.parse
import xml.etree.ElementTree as ET

import pytest

from wire import expect, running

BUCKET = "versions"


class Versions:
    """One page of ListObjectVersions."""

    def __init__(self, text):
        root = ET.fromstring(text)
        for e in root.iter():
            e.tag = e.tag.rpartition("}")[2]
        assert root.tag == "ListVersionsResult", root.tag
        self.root = root
        self.entries = [(e.findtext("Key"), e.findtext("VersionId"), e.tag, e.findtext("IsLatest") == "true")
                        for e in root if e.tag in ("Version", "DeleteMarker")]
        self.prefixes = [e.findtext("Prefix") for e in root.findall("CommonPrefixes")]
        self.truncated = root.findtext("IsTruncated") == "true"
        self.next = (root.findtext("NextKeyMarker"), root.findtext("NextVersionIdMarker"))


def versions(c, bucket=BUCKET, host=0, **query):
    query = {k.replace("_", "-"): v for k, v in query.items()}
    a = c.request("GET", f"/{bucket}?versions&" + urllib.parse.urlencode(query), host=c.hosts[host])
    return Versions(expect(a, 200).body)


def walk(c, bucket=BUCKET, **query):
    """All pages, as one list of entries and one of prefixes."""
    entries, prefixes, marker = [], [], {}
    while True:
        page = versions(c, bucket, **query, **marker)
        entries += page.entries
        prefixes += page.prefixes
        if not page.truncated:
            return entries, prefixes
        assert page.next[0]
        marker = {"key_marker": page.next[0]} | ({"version_id_marker": page.next[1]} if page.next[1] else {})


@pytest.fixture(scope="module")
def c():
    with running() as c:
        expect(c.request("PUT", f"/{BUCKET}"), 200)
        yield c


def test_never_versioned(c):
    """Without versioning: every key once, as the null version"""
    keys = ["a", "b/1", "b/2", "c"]
    for key in keys:
        expect(c.put(BUCKET, key, b"old"), 200)
        a = expect(c.put(BUCKET, key, b"new"), 200)
        assert "x-amz-version-id" not in {k.lower() for k in a.headers}
    expect(c.put(BUCKET, "gone", b"x"), 200)
    expect(c.delete(BUCKET, "gone"), 204)
    want = [(k, "null", "Version", True) for k in keys]
    for size in (1, 2, 3, 1000):
        assert walk(c, max_keys=size) == (want, []), size
    assert walk(c, prefix="b/", max_keys=1) == (want[1:3], [])
    for size in (1, 2, 1000):
        assert walk(c, delimiter="/", max_keys=size) == ([want[0], want[3]], ["b/"]), size
    a = expect(c.request("GET", f"/{BUCKET}?versioning"), 200)
    assert ET.fromstring(a.body).tag.endswith("}VersioningConfiguration") and not len(ET.fromstring(a.body))
    for bad in ("max-keys=x", "encoding-type=gzip", "version-id-marker=null"):
        expect(c.request("GET", f"/{BUCKET}?versions&{bad}"), 400, "InvalidArgument")


# ---- buckets with versioning ----

def header(answer, name):
    return {k.lower(): v for k, v in answer.headers.items()}.get(name)


def set_versioning(c, bucket, status):
    body = (f'<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>{status}</Status>'
            f'</VersioningConfiguration>')
    expect(c.request("PUT", f"/{bucket}?versioning", body.encode()), 200)


def get_status(c, bucket, host=0):
    root = ET.fromstring(expect(c.request("GET", f"/{bucket}?versioning", host=c.hosts[host]), 200).body)
    return root[0].text if len(root) else None


def put(c, bucket, key, body, **kw):
    return header(expect(c.put(bucket, key, body, **kw), 200), "x-amz-version-id")


def get(c, bucket, key, version, **kw):
    return c.request("GET", f"{c.path(bucket, key)}?versionId={version}", **kw)


def kill(c, bucket, key, version, **kw):
    return c.request("DELETE", f"{c.path(bucket, key)}?versionId={version}", **kw)


def make(c, bucket):
    expect(c.request("PUT", f"/{bucket}"), 200)
    set_versioning(c, bucket, "Enabled")


def ids(entries):
    return [(e[1], e[2], e[3]) for e in entries]


def test_settings(c):
    """Enabled and suspended at every host; bad documents change nothing"""
    expect(c.request("PUT", "/settings"), 200)
    assert get_status(c, "settings") is None
    for status in ("Suspended", "Enabled", "Enabled", "Suspended", "Enabled"):
        set_versioning(c, "settings", status)
        assert [get_status(c, "settings", i) for i in range(len(c.hosts))] == [status] * len(c.hosts)
    for body, code in ((b"", "MalformedXML"),
                       (b"<VersioningConfiguration/>", "IllegalVersioningConfigurationException"),
                       (b"<VersioningConfiguration><Status>On</Status></VersioningConfiguration>",
                        "IllegalVersioningConfigurationException"),
                       (b"<Other><Status>Suspended</Status></Other>", "MalformedXML")):
        expect(c.request("PUT", "/settings?versioning", body), 400, code)
    assert get_status(c, "settings") == "Enabled"
    expect(c.request("PUT", "/not-there?versioning",
                     b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
           404, "NoSuchBucket")
    expect(c.request("DELETE", "/settings"), 204)


def test_one_key(c):
    """Versions, a marker, reads by id, deletes by id, and the object that comes back"""
    make(c, "one")
    bodies = [bytes([i]) * size for i, size in enumerate((10, 100_000, 0, 3_000))]
    names = [put(c, "one", "k", b) for b in bodies]
    assert len(set(names)) == 4 and all(len(n) == 32 for n in names)
    want = [(n, "Version", n == names[3]) for n in reversed(names)]
    assert ids(versions(c, "one").entries) == want
    for host in c.hosts:
        for name, body in zip(names, bodies, strict=True):
            a = expect(get(c, "one", "k", name, host=host), 200)
            assert a.body == body and header(a, "x-amz-version-id") == name
    assert header(expect(c.get("one", "k"), 200), "x-amz-version-id") == names[3]

    a = expect(c.delete("one", "k"), 204)
    marker = header(a, "x-amz-version-id")
    assert header(a, "x-amz-delete-marker") == "true" and len(marker) == 32
    a = expect(c.get("one", "k"), 404, "NoSuchKey")
    assert header(a, "x-amz-delete-marker") == "true" and header(a, "x-amz-version-id") == marker
    for method in ("GET", "HEAD"):
        a = expect(c.request(method, f"/one/k?versionId={marker}"), 405)
        assert header(a, "x-amz-delete-marker") == "true" and header(a, "allow") == "DELETE"
    assert ids(versions(c, "one").entries) == [(marker, "DeleteMarker", True)] + [(n, t, False) for n, t, _ in want]
    assert c.list_keys("one") == []
    expect(c.request("DELETE", "/one"), 409, "BucketNotEmpty")

    a = expect(kill(c, "one", "k", marker), 204)
    assert header(a, "x-amz-delete-marker") == "true" and header(a, "x-amz-version-id") == marker
    assert expect(c.get("one", "k"), 200).body == bodies[3]
    assert ids(versions(c, "one").entries) == want
    expect(kill(c, "one", "k", marker), 204)  # again: nothing to do

    expect(kill(c, "one", "k", names[1]), 204)
    expect(get(c, "one", "k", names[1]), 404, "NoSuchVersion")
    expect(kill(c, "one", "k", names[3]), 204)  # the newest: the one below it is the object now
    assert expect(c.get("one", "k"), 200).body == bodies[2]
    assert ids(versions(c, "one").entries) == [(names[2], "Version", True), (names[0], "Version", False)]
    for bad in ("x", "", "0" * 201, "g" * 15):
        expect(get(c, "one", "k", bad), 400, "InvalidArgument")
    for unknown in ("f" * 32, "0" * 32, "g" * 32):  # The last two may be another store's.
        expect(get(c, "one", "k", unknown), 404, "NoSuchVersion")
    expect(get(c, "one", "k", "null"), 404, "NoSuchVersion")
    expect(kill(c, "one", "k", names[2]), 204)
    expect(kill(c, "one", "k", names[0]), 204)
    expect(c.get("one", "k"), 404, "NoSuchKey")
    assert versions(c, "one").entries == []
    expect(c.request("DELETE", "/one"), 204)


def test_null_versions(c):
    """What was written before versioning, and while it is suspended, is the null version: one at a time"""
    expect(c.request("PUT", "/nulls"), 200)
    expect(c.put("nulls", "k", b"before"), 200)
    set_versioning(c, "nulls", "Enabled")
    first = put(c, "nulls", "k", b"first")
    assert ids(versions(c, "nulls").entries) == [(first, "Version", True), ("null", "Version", False)]
    assert expect(get(c, "nulls", "k", "null"), 200).body == b"before"
    set_versioning(c, "nulls", "Suspended")
    assert put(c, "nulls", "k", b"suspended") is None  # S3 names no "null" version that it has just written
    assert ids(versions(c, "nulls").entries) == [("null", "Version", True), (first, "Version", False)]
    assert expect(get(c, "nulls", "k", "null"), 200).body == b"suspended"
    a = expect(c.delete("nulls", "k"), 204)
    assert header(a, "x-amz-version-id") == "null" and header(a, "x-amz-delete-marker") == "true"
    assert ids(versions(c, "nulls").entries) == [("null", "DeleteMarker", True), (first, "Version", False)]
    expect(c.get("nulls", "k"), 404, "NoSuchKey")
    expect(kill(c, "nulls", "k", "null"), 204)
    assert expect(c.get("nulls", "k"), 200).body == b"first"
    assert ids(versions(c, "nulls").entries) == [(first, "Version", True)]
    expect(kill(c, "nulls", "k", "null"), 204)
    assert put(c, "nulls", "k", b"again") is None
    expect(kill(c, "nulls", "k", first), 204)
    assert ids(versions(c, "nulls").entries) == [("null", "Version", True)]
    expect(kill(c, "nulls", "k", "null"), 204)
    assert versions(c, "nulls").entries == []


def test_pages(c):
    """Pages of all sizes, also inside a key, with prefixes and delimiters, are the whole list"""
    make(c, "pages")
    for key, count in (("a", 1), ("b/1", 12), ("b/2", 1), ("c", 25), ("d/x", 2)):
        for i in range(count):
            put(c, "pages", key, b"%d" % i)
    expect(c.delete("pages", "c"), 204)
    expect(c.delete("pages", "d/x"), 204)
    expect(c.put("pages", "e", b"x"), 200)
    whole, _ = walk(c, "pages")
    assert [e[0] for e in whole] == ["a"] + ["b/1"] * 12 + ["b/2"] + ["c"] * 26 + ["d/x"] * 3 + ["e"]
    assert [e[3] for e in whole] == [i == 0 or whole[i - 1][0] != e[0] for i, e in enumerate(whole)]
    for size in (1, 2, 3, 7, 8, 9, 20):
        assert walk(c, "pages", max_keys=size) == (whole, []), size
        assert walk(c, "pages", max_keys=size, prefix="b/") == ([e for e in whole if e[0].startswith("b/")], [])
        entries, prefixes = walk(c, "pages", max_keys=size, delimiter="/")
        assert (entries, prefixes) == ([e for e in whole if "/" not in e[0]], ["b/", "d/"]), size
    for key in ("c", "e"):  # emptied while it is listed
        marker = {}
        while True:
            page = versions(c, "pages", prefix=key, max_keys=4, **marker)
            for e in page.entries:
                expect(kill(c, "pages", e[0], e[1]), 204)
            if not page.truncated:
                break
            marker = {"key_marker": page.next[0], "version_id_marker": page.next[1]}
        assert versions(c, "pages", prefix=key).entries == []
    assert walk(c, "pages")[0] == [e for e in whole if e[0] not in ("c", "e")]


def test_together(c):
    """Concurrent PUTs of one key at all hosts: every one is a version"""
    make(c, "together")
    got, lock = {}, threading.Lock()

    def writer(n):
        for i in range(8):
            body = b"%d-%d" % (n, i) * random.Random(n * 100 + i).choice([1, 5_000])
            name = put(c, "together", "k", body, host=c.hosts[n % len(c.hosts)])
            with lock:
                got[name] = body
    threads = [threading.Thread(target=writer, args=(n,)) for n in range(6)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    entries, _ = walk(c, "together", max_keys=10)
    assert sorted(e[1] for e in entries) == sorted(got) and len(got) == 48
    newest = entries[0][1]
    assert expect(c.get("together", "k"), 200).body == got[newest]
    for name, body in got.items():
        assert expect(get(c, "together", "k", name), 200).body == body


def test_host_away(c):
    """Versions and deletes that a host missed: nothing acknowledged is lost, and nothing comes back"""
    make(c, "away")
    old = [put(c, "away", f"k{i}", b"old%d" % i) for i in range(8)]
    other = [put(c, "away", f"k{i}", b"other%d" % i) for i in range(8)]
    c.wait_whole()
    c.hosts[2].kill()
    new = {}
    for i in range(8):
        host = c.hosts[i % 2]
        if i < 4:
            expect(kill(c, "away", f"k{i}", other[i], host=host), 204)  # the newest
        else:
            expect(kill(c, "away", f"k{i}", old[i], host=host), 204)
        if i % 4 == 0:
            new[i] = put(c, "away", f"k{i}", b"new%d" % i, host=host)

    def check(host, chunks=True):
        for i in range(8):
            want = ([new[i]] if i in new else []) + ([old[i]] if i < 4 else [other[i]])
            names = [e[1] for e in versions(c, "away", host=c.hosts.index(host), prefix=f"k{i}").entries]
            assert names == want, (i, names, want)
            if i in new and not chunks:
                continue  # the one drive that missed it has no chunk of it
            assert (expect(c.get("away", f"k{i}", host=host), 200).body
                    == (b"new%d" % i if i in new else b"old%d" % i if i < 4 else b"other%d" % i))
            expect(get(c, "away", f"k{i}", other[i] if i < 4 else old[i], host=host), 404, "NoSuchVersion")
    for host in c.hosts[:2]:
        check(host)
    c.hosts[2].start()
    c.wait_ready()
    for h in c.hosts:
        c.wait_sight(h, c.hosts)
    for host in c.hosts:
        check(host)
    c.hosts[0].kill()  # the one that missed it all is needed now
    c.wait_sight(c.hosts[1], [c.hosts[0]], up=False)
    c.wait_sight(c.hosts[2], [c.hosts[0]], up=False)
    for host in c.hosts[1:]:
        check(host, chunks=False)
    c.hosts[0].start()
    c.wait_ready()
    for h in c.hosts:
        c.wait_sight(h, c.hosts)
