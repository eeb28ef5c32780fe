"""test_s3_copy.py: CopyObject: what comes along, conditions, onto itself, between pools, many at once on little memory,
with a host killed half-way."""
import concurrent.futures
import hashlib
import random
import re
import signal
import threading
import time

import pytest

from slow_clock import SlowClock
from uploads import Upload, code_of
from wire import Wire, auth_line, expect, head, running, wait_read, xml_of

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]

KIB, MIB = 1 << 10, 1 << 20
SIZES = [0, 1, 1000, 32 * KIB + 1, 128 * KIB, 300 * KIB + 7, 5 * MIB + 3]


def bytes_of(size, seed=1):
    return random.Random(seed * 1000003 + size).randbytes(size)


def copy(c, source, bucket, key, headers=None, **kw):
    return c.request("PUT", c.path(bucket, key), b"", headers={"x-amz-copy-source": source, **(headers or {})}, **kw)


def etag_of(answer):
    m = re.search(r"<CopyObjectResult xmlns=.*<ETag>&quot;(\w+)&quot;</ETag>.*</CopyObjectResult>",
                  answer.body.decode())
    assert m, answer.body
    return m.group(1)


@pytest.fixture(scope="module")
def c():
    pools = [("default", "2+1", ""), ("wide", "1+2", "")]
    with running(pools=pools, server="buffer_bytes: 1MiB\nworkers: 2\nbuffer_wait: 120s") as c:
        c.make_bucket("one")
        c.make_bucket("two")
        c.make_bucket("wide", headers={"x-kofn-pool": "wide"})
        yield c


def test_copies(c):
    """Every size, within a bucket, between buckets and between pools"""
    for size in SIZES:
        data = bytes_of(size)
        expect(c.put("one", f"src/{size}", data, headers={"Content-Type": "text/x", "x-amz-meta-a": "b"}), 200)
        for bucket in ("one", "two", "wide"):
            a = expect(copy(c, f"one/src/{size}", bucket, f"dst/{size}"), 200)
            assert etag_of(a) == hashlib.md5(data).hexdigest(), a.body
            assert a.body.startswith(b"<?xml"), a.body
            got = expect(c.get(bucket, f"dst/{size}", host=-1), 200)
            assert got.body == data, (bucket, size, len(got.body))
            assert got.headers["Content-Type"] == "text/x" and got.headers["x-amz-meta-a"] == "b", got.headers
        expect(copy(c, f"wide/dst/{size}", "one", f"back/{size}"), 200)
        assert expect(c.get("one", f"back/{size}"), 200).body == data


def test_spellings(c):
    """The source with and without a slash, encoded, with odd keys"""
    expect(c.put("one", "a b+c/\u4e2d%", b"odd"), 200)
    for source in ("one/a+b%2Bc/%E4%B8%AD%25", "/one/a%20b%2Bc/%e4%b8%ad%25", "%2Fone%2Fa+b%2Bc%2F%E4%B8%AD%25",
                   "one/a+b%2Bc/%E4%B8%AD%25?versionId=null"):
        expect(copy(c, source, "one", "odd copy"), 200)
        assert expect(c.get("one", "odd copy"), 200).body == b"odd"
        expect(c.delete("one", "odd copy"), 204)
    for source, status, code in (("one", 400, "InvalidArgument"), ("", 400, "InvalidArgument"),
                                 ("one/", 400, "InvalidArgument"), ("one/%zz", 400, "InvalidArgument"),
                                 ("one/none", 404, "NoSuchKey"), ("no-such-bucket/x", 404, "NoSuchBucket"),
                                 ("B/x", 400, "InvalidBucketName"), ("one/" + "k" * 1025, 400, "KeyTooLongError")):
        expect(copy(c, source, "one", "refused"), status, code)
        expect(c.get("one", "refused"), 404, "NoSuchKey")
    expect(copy(c, "one/a+b%2Bc/%E4%B8%AD%25", "no-such-bucket", "x"), 404, "NoSuchBucket")


def test_directives(c):
    """COPY and REPLACE of metadata and of tags; the storage class is the request's"""
    stored = {"Content-Type": "text/a", "Cache-Control": "no-cache", "x-amz-meta-old": "1", "x-amz-tagging": "t=1&u=2",
              "x-amz-storage-class": "STANDARD_IA"}
    expect(c.put("one", "full", b"full", headers=stored), 200)

    def copied(headers):
        expect(copy(c, "one/full", "one", "copied", headers), 200)
        return expect(c.get("one", "copied"), 200).headers

    h = copied({"x-amz-meta-new": "ignored", "Content-Type": "ignored/x"})
    assert h["Content-Type"] == "text/a" and h["Cache-Control"] == "no-cache" and h["x-amz-meta-old"] == "1"
    assert h["x-amz-tagging-count"] == "2" and "x-amz-meta-new" not in h and "x-amz-storage-class" not in h, h
    h = copied({"x-amz-metadata-directive": "REPLACE", "x-amz-meta-new": "2", "x-amz-storage-class": "ONEZONE_IA"})
    assert h["Content-Type"] == "binary/octet-stream" and "Cache-Control" not in h and "x-amz-meta-old" not in h, h
    assert (h["x-amz-meta-new"] == "2" and h["x-amz-tagging-count"] == "2"
            and h["x-amz-storage-class"] == "ONEZONE_IA"), h
    h = copied({"x-amz-tagging-directive": "REPLACE", "x-amz-tagging": "only=one"})
    assert h["x-amz-tagging-count"] == "1" and h["x-amz-meta-old"] == "1", h
    h = copied({"x-amz-tagging-directive": "REPLACE"})
    assert "x-amz-tagging-count" not in h, h
    for header in ("x-amz-metadata-directive", "x-amz-tagging-directive"):
        expect(copy(c, "one/full", "one", "refused", {header: "MOVE"}), 400, "InvalidArgument")
    expect(copy(c, "one/full", "one", "refused", {"x-amz-tagging-directive": "REPLACE", "x-amz-tagging": "a=1&a=2"}),
           400, "InvalidTag")
    expect(copy(c, "one/full", "one", "refused", {"x-amz-metadata-directive": "REPLACE", "x-amz-meta-a": "v" * 2100}),
           400, "MetadataTooLarge")
    expect(c.get("one", "refused"), 404, "NoSuchKey")


def test_onto_itself(c):
    """Onto itself only with a change"""
    data = bytes_of(300 * KIB)
    expect(c.put("one", "self", data, headers={"x-amz-meta-a": "1"}), 200)
    expect(copy(c, "one/self", "one", "self"), 400, "InvalidRequest")
    expect(copy(c, "one/self", "one", "self", {"x-amz-metadata-directive": "REPLACE", "x-amz-meta-a": "2"}), 200)
    got = expect(c.get("one", "self"), 200)
    assert got.body == data and got.headers["x-amz-meta-a"] == "2", got.headers
    expect(copy(c, "one/self", "one", "self", {"x-amz-storage-class": "STANDARD_IA"}), 200)
    assert expect(c.get("one", "self"), 200).body == data


def chunk_files(c):
    return {path for host in c.hosts for drive in host.drives for path in drive.glob("data/*/*.*.*")}


def test_new_metadata_keeps_the_chunks(c):
    data, replace = bytes_of(5 * MIB + 3), {"x-amz-metadata-directive": "REPLACE", "x-amz-meta-a": "2"}
    c.put_whole("one", "kept", data, headers={"x-amz-meta-old": "1", "x-amz-tagging": "t=1"})
    upload = Upload(c, "one", "kept-parts")
    upload.put(1, data)
    upload.put(2, b"end")
    assert code_of(upload.complete()) is None
    c.wait_whole()
    files = chunk_files(c)
    for key, body in (("kept", data), ("kept-parts", data + b"end")):
        etag = expect(c.head("one", key), 200).headers["ETag"]
        listed = xml_of(c.request("GET", f"/one?prefix={key}")).findtext("Contents/LastModified")
        expect(copy(c, f"one/{key}", "one", key, replace | {"If-Match": '"other"'}), 412)
        result = xml_of(expect(copy(c, f"one/{key}", "one", key, replace | {"If-Match": etag}), 200))
        assert result.findtext("ETag") == etag and result.findtext("LastModified") > listed
        now = xml_of(c.request("GET", f"/one?prefix={key}")).findtext("Contents/LastModified")
        assert now == result.findtext("LastModified")
        got = expect(c.get("one", key, host=len(c.hosts) - 1), 200)
        assert got.body == body and got.headers["x-amz-meta-a"] == "2" and "x-amz-meta-old" not in got.headers
    assert expect(c.head("one", "kept"), 200).headers["x-amz-tagging-count"] == "1"
    assert files and chunk_files(c) <= files


def test_new_metadata_races_with_uploads(c):
    """An object has the bytes and the ETag of one upload, whichever write was the last."""
    def write(n):
        if n % 3 == 0:
            return c.put("one", "raced", bytes_of(40 * KIB, n), host=n % len(c.hosts)).status
        headers = {"x-amz-metadata-directive": "REPLACE", "x-amz-meta-n": str(n)}
        return copy(c, "one/raced", "one", "raced", headers).status

    write(0)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert set(pool.map(write, range(60))) == {200}
    got = expect(c.get("one", "raced"), 200)
    assert got.headers["ETag"] == f'"{hashlib.md5(got.body).hexdigest()}"'


def test_conditions(c):
    """Conditions on the source and on what is there"""
    a = expect(c.put("one", "cond", b"cond"), 200)
    etag, when = a.headers["ETag"], expect(c.head("one", "cond"), 200).headers["Last-Modified"]
    old, pre = "Sun, 30 Nov 2025 16:53:49 GMT", "x-amz-copy-source-if-"
    for headers, status in (({pre + "match": etag}, 200), ({pre + "match": "no"}, 412),
                            ({pre + "none-match": etag}, 412),
                            ({pre + "none-match": "no"}, 200), ({pre + "unmodified-since": when}, 200),
                            ({pre + "unmodified-since": old}, 412), ({pre + "modified-since": old}, 200),
                            ({pre + "modified-since": when}, 412),
                            ({pre + "match": etag, pre + "unmodified-since": old}, 200),
                            ({pre + "none-match": "no", pre + "modified-since": when}, 200)):
        expect(copy(c, "one/cond", "one", "cond-copy", headers), status, "PreconditionFailed" if status == 412
               else None)
        expect(c.get("one", "cond-copy"), 200 if status == 200 else 404)
        expect(c.delete("one", "cond-copy"), 204)
    expect(c.put("one", "there", b"there"), 200)
    expect(copy(c, "one/cond", "one", "there", {"If-None-Match": "*"}), 412, "PreconditionFailed")
    expect(copy(c, "one/cond", "one", "there", {"If-Match": etag}), 412, "PreconditionFailed")
    assert expect(c.get("one", "there"), 200).body == b"there"
    expect(copy(c, "one/cond", "one", "there", {"If-Match": "*"}), 200)
    assert expect(c.get("one", "there"), 200).body == b"cond"


def rss_mib(host):
    with open(f"/proc/{host.pid}/status") as f:
        return int(re.search(r"VmRSS:\s+(\d+)", f.read()).group(1)) >> 10


def test_many(c):
    """100 copies at once on 4 MiB of buffers a worker: none waits for ever, memory stays"""
    data = bytes_of(6 * MIB)
    expect(c.put("one", "big", data), 200)
    expect(copy(c, "one/big", "two", "warm"), 200)
    before, most, stop = rss_mib(c.hosts[0]), 0, threading.Event()

    def look():
        nonlocal most
        while not stop.wait(0.02):
            most = max(most, rss_mib(c.hosts[0]))

    watcher = threading.Thread(target=look)
    watcher.start()
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(100) as pool:
        answers = list(pool.map(lambda i: copy(c, "one/big", ("two", "wide")[i % 2], f"many/{i}", timeout=120),
                                range(100)))
    took = time.monotonic() - began
    stop.set()
    watcher.join()
    for a in answers:
        expect(a, 200)
        assert b"<Error>" not in a.body, a.body
    for i in range(0, 100, 7):
        assert expect(c.get(("two", "wide")[i % 2], f"many/{i}"), 200).body == data
    assert most - before < 48, f"memory grew from {before} to {most} MiB"
    print(f"   100 copies of 6 MiB: {took:.1f} s, memory {before} -> {most} MiB", flush=True)


@pytest.mark.parametrize("result", ["CopyObjectResult", "CopyPartResult"])
def test_answer_begins_after_five_seconds(result):
    """The source can be read without the host that hangs, but the copy cannot be written"""
    pools = [("default", "2+1", ""), ("all", "2+1", ", write_quorum: 3")]
    clock = SlowClock()
    with running(pools=pools, server="peer_timeout: 1h", env=clock.env) as c, Wire(c.hosts[0].s3_port) as w:
        c.make_bucket("one")
        c.make_bucket("all", headers={"x-kofn-pool": "all"})
        data = bytes_of(MIB)
        c.put_whole("one", "k", data)
        c.wait_sight(c.hosts[0], c.hosts)
        up = Upload(c, "all", "k") if result == "CopyPartResult" else None
        c.wait_whole()
        with clock:
            c.hosts[2].kill(signal.SIGSTOP)
            began = time.monotonic()
            w.send(head("PUT", up.path(f"partNumber=1&uploadId={up.id}") if up else "/all/k", auth_line(c),
                        "Content-Length: 0", "x-amz-copy-source: one/k"))
            wait_read(w.sock)
            clock.run_for(6.5)  # A host would drop a peer that has been silent for ten seconds.
            w.more()
            assert time.monotonic() - began > 4, w.data
            c.hosts[2].kill(signal.SIGCONT)
            a = expect(w.answer(), 200)
        assert "Content-Length" not in a.headers and a.body.count(b"<?xml") == 1, a
        etag = f'"{hashlib.md5(data).hexdigest()}"'
        assert (xml_of(a).tag, xml_of(a).findtext("ETag")) == (result, etag), a
        if up:
            up.parts[1] = etag
            assert code_of(up.complete()) is None
        assert expect(c.get("all", "k"), 200).body == data


def test_killed_host(c):
    """A host is killed while copies go on: each succeeds or says that it failed, and the copy is whole or absent"""
    data = bytes_of(24 * MIB)
    expect(c.put_whole("one", "victim", data) and c.head("one", "victim"), 200)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        jobs = [pool.submit(copy, c, "one/victim", "two", f"killed/{i}", timeout=120) for i in range(8)]
        time.sleep(0.3)
        c.hosts[2].kill(signal.SIGKILL)
        answers = [j.result() for j in jobs]
    done = 0
    for i, a in enumerate(answers):
        assert a.status in (200, 503), a
        good = a.status == 200 and b"<Error>" not in a.body
        got = c.get("two", f"killed/{i}")
        if good or got.status == 200:
            assert expect(got, 200).body == data, i
        done += good
    assert done >= 6, answers
    a = expect(copy(c, "one/victim", "two", "after"), 200)
    assert etag_of(a) == hashlib.md5(data).hexdigest()
