"""test_multipart.py: multipart uploads on three hosts: parts in any order and again, copied parts, what completes an
upload and what does not, lists, conditions, versions, races, killed hosts; and nothing left on the drives of
what is gone."""
import concurrent.futures
import hashlib
import random
import signal
import time
import urllib.parse

import pytest

from remains import chunk_files
from slow_clock import SlowClock
from uploads import BIG, MIB, PART, Upload, code_of
from wire import Wire, auth_line, eventually, expect, head, running, wait_read, xml_of

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

SMALL = b"the end"


def etag_of(*datas):
    return hashlib.md5(b"".join(hashlib.md5(d).digest() for d in datas)).hexdigest() + f"-{len(datas)}"


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", users=["anna"], settings="trash_delay: 2s") as c:
        for bucket in ("one", "two"):
            c.make_bucket(bucket)
        yield c


def test_whole(c):
    """Parts out of order and one of them twice make the object; any subset does, and so does a single small one"""
    up = Upload(c, "one", "a b/whole", {"Content-Type": "text/x", "x-amz-meta-a": "b", "x-amz-tagging": "t=1",
                                        "x-amz-storage-class": "STANDARD_IA", "Cache-Control": "no-cache"})
    up.put(7, SMALL, host=1)
    up.put(3, BIG[1], host=2)
    up.put(1, BIG[1])
    up.put(1, BIG[0], host=1)  # the later one counts
    up.put(4, BIG[2])
    expect(c.get("one", "a b/whole"), 404, "NoSuchKey")
    a = expect(up.complete(host=2), 200)
    doc, data = xml_of(a), BIG[0] + BIG[1] + BIG[2] + SMALL
    assert doc.tag == "CompleteMultipartUploadResult" and doc.findtext("Bucket") == "one", a.body
    etag = f'"{etag_of(*BIG, SMALL)}"'
    assert doc.findtext("ETag") == etag and doc.findtext("Key") == "a b/whole", a.body
    assert doc.findtext("Location").endswith("/one/a%20b/whole") and "x-amz-version-id" not in a.headers, a.body
    for host in range(3):
        got = expect(c.get("one", "a b/whole", host=host), 200)
        assert got.body == data and got.headers["ETag"] == etag, got.headers
        assert got.headers["Content-Type"] == "text/x" and got.headers["x-amz-meta-a"] == "b", got.headers
        assert got.headers["Cache-Control"] == "no-cache" and got.headers["x-amz-tagging-count"] == "1", got.headers
        assert got.headers["x-amz-storage-class"] == "STANDARD_IA" and "upload" not in str(got.headers).lower(), \
            got.headers
    again = expect(up.complete(), 200)
    assert xml_of(again).findtext("ETag") == etag, again.body
    up = Upload(c, "one", "subset")
    for n, part in ((2, BIG[0]), (5, b"not chosen"), (9, BIG[1]), (10000, b"x")):
        up.put(n, part)
    expect(up.complete([2, 9]), 200)
    assert expect(c.get("one", "subset"), 200).body == BIG[0] + BIG[1]
    for key, part in (("tiny", b"t"), ("empty", b"")):
        up = Upload(c, "one", key)
        up.put(1, part)
        assert xml_of(expect(up.complete(), 200)).findtext("ETag") == f'"{etag_of(part)}"'
        assert expect(c.get("one", key), 200).body == part


@pytest.mark.after("test_whole")
def test_reads(c):
    """Ranges across the borders of parts, single parts, attributes, a copy of all of it"""
    data, key = BIG[0] + BIG[1] + BIG[2] + SMALL, "a b/whole"
    spans = [(PART - 1, PART), (0, 0), (2 * PART - 100, 3 * PART + 3), (3 * PART, 3 * PART),
             (3 * PART - 1, len(data) - 1)]
    spans += [tuple(sorted((random.randrange(len(data)), random.randrange(len(data))))) for _ in range(12)]
    for first, last in spans:
        got = expect(c.get("one", key, headers={"Range": f"bytes={first}-{last}"}, host=first % 3), 206)
        assert got.body == data[first:last + 1], (first, last, len(got.body))
        assert got.headers["Content-Range"] == f"bytes {first}-{last}/{len(data)}"
    for n, part in enumerate([*BIG, SMALL], 1):
        for method in ("GET", "HEAD"):
            a = expect(c.request(method, c.path("one", key) + f"?partNumber={n}"), 206)
            assert a.headers["x-amz-mp-parts-count"] == "4" and a.headers["ETag"] == f'"{etag_of(*BIG, SMALL)}"', \
                a.headers
            assert int(a.headers["Content-Length"]) == len(part) and a.body == (part if method == "GET" else b"")
    path = c.path("one", key)
    expect(c.request("GET", path + "?partNumber=5"), 416, "InvalidPartNumber")
    expect(c.request("GET", path + "?partNumber=0"), 400, "InvalidArgument")
    expect(c.request("GET", path + "?partNumber=1", headers={"Range": "bytes=0-1"}), 400, "InvalidRequest")
    asked = {"x-amz-object-attributes": "ETag,ObjectParts,ObjectSize", "x-amz-max-parts": "2",
             "x-amz-part-number-marker": "1"}
    doc = xml_of(expect(c.request("GET", path + "?attributes", headers=asked), 200))
    assert doc.findtext("ObjectSize") == str(len(data)) and doc.findtext("ObjectParts/PartsCount") == "4"
    assert [p.findtext("PartNumber") for p in doc.findall("ObjectParts/Part")] == ["2", "3"]
    assert doc.findtext("ObjectParts/IsTruncated") == "true" and doc.findtext("ObjectParts/NextPartNumberMarker") == "3"
    expect(c.request("PUT", c.path("two", "copied"), b"", headers={"x-amz-copy-source": "one/a%20b/whole"},
                     timeout=120), 200)
    got = expect(c.get("two", "copied"), 200)
    assert (got.body == data and got.headers["ETag"] == f'"{hashlib.md5(data).hexdigest()}"'
            and got.headers["x-amz-meta-a"] == "b")


def test_refused(c):
    """What completes no upload: bad lists, other ETags, parts that are small or not there; then it still can be
    completed"""
    up = Upload(c, "one", "refused")
    up.put(1, BIG[0])
    up.put(2, b"small")
    up.put(3, SMALL)
    other = f'"{hashlib.md5(b"other").hexdigest()}"'
    part = "<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>"

    def of(*parts):
        return "<CompleteMultipartUpload>" + "".join(part.format(n, e) for n, e in parts) + "</CompleteMultipartUpload>"

    for body, code in ((b"", "MalformedXML"), (b"<CompleteMultipartUpload/>", "MalformedXML"), (b"<a>", "MalformedXML"),
                       (b"\xff\xfe", "MalformedXML"),
                       ("<!DOCTYPE a [<!ENTITY b 'c'>]>" + of((1, "&b;")), "MalformedXML"),
                       (of(*((n, other) for n in range(1, 10002))), "MalformedXML"),
                       (of((0, other)), "InvalidArgument"),
                       (of((2, up.parts[2]), (1, up.parts[1])), "InvalidPartOrder"), (of((1, other)), "InvalidPart"),
                       (of((1, up.parts[1]), (1, other)), "InvalidPart"), (of((4, up.parts[3])), "InvalidPart"),
                       (of((1, up.parts[1]), (2, up.parts[2]), (3, up.parts[3])), "EntityTooSmall")):
        expect(up.complete(body=body), 400, code)
    expect(up.complete([1], headers={"x-amz-mp-object-size": "1"}), 400, "InvalidRequest")
    expect(c.get("one", "refused"), 404, "NoSuchKey")
    expect(up.complete(body=of((1, up.parts[1].strip('"')), (3, f"&quot;{up.parts[3][1:-1]}&quot;"))), 200)
    assert expect(c.get("one", "refused"), 200).body == BIG[0] + SMALL
    for number in ("0", "10001", "x", "", "-1"):
        expect(up.ask("PUT", f"partNumber={number}", b"x"), 400, "InvalidArgument")


def test_unknown(c):
    """An upload that is not there, or over: NoSuchUpload for every operation, and the body is not asked for"""
    gone = Upload(c, "one", "gone")
    gone.put(1, BIG[0])
    expect(gone.abort(), 204)
    done = Upload(c, "one", "done")
    done.put(1, b"x")
    expect(done.complete(), 200)
    ids = ["", "abc1234def", "0" * 32, gone.id, done.id, gone.id.upper() + "0"]
    for upload in ids:
        up = Upload.__new__(Upload)
        up.c, up.bucket, up.key = c, "one", "done" if upload == done.id else "gone"
        up.kw, up.id, up.parts = {}, upload, {1: '"1"'}
        expect(up.ask("PUT", "partNumber=1", b"x"), 404, "NoSuchUpload")
        expect(up.ask("GET"), 404, "NoSuchUpload")
        expect(up.abort(), 404, "NoSuchUpload")
        expect(up.copy(1, "one/done"), 404, "NoSuchUpload")
        if upload != done.id:
            expect(up.complete(), 404, "NoSuchUpload")
        with Wire(c.hosts[0].s3_port) as w:
            w.send(head("PUT", up.path(f"partNumber=1&uploadId={upload}"), auth_line(c), "Expect: 100-continue",
                        "Content-Length: 5"))
            expect(w.answer("PUT"), 404, "NoSuchUpload")
    live = Upload(c, "one", "live")
    with Wire(c.hosts[0].s3_port) as w:
        w.send(head("PUT", live.path(f"partNumber=1&uploadId={live.id}"), auth_line(c), "Expect: 100-continue",
                    "Content-Length: 5"))
        expect(w.answer("PUT"), 100)
        w.send(b"12345")
        expect(w.answer("PUT"), 200)
    expect(live.abort(), 204)


def test_lists(c):
    """Parts page by page; uploads by key and time, with markers, prefixes and odd keys"""
    c.make_bucket("lists")
    up = Upload(c, "lists", "k")
    for n in (1, 2, 500, 9999):
        up.put(n, b"%d" % n)
    seen, marker = [], 0
    while True:
        doc = xml_of(expect(up.ask("GET", f"max-parts=3&part-number-marker={marker}"), 200))
        assert (doc.tag == "ListPartsResult" and doc.findtext("UploadId") == up.id
                and doc.findtext("StorageClass") == "STANDARD")
        seen += [(int(p.findtext("PartNumber")), p.findtext("ETag"), int(p.findtext("Size")))
                 for p in doc.findall("Part")]
        marker = doc.findtext("NextPartNumberMarker")
        if doc.findtext("IsTruncated") == "false":
            break
        assert len(seen) == 3
    assert seen == [(n, up.parts[n], len(b"%d" % n)) for n in (1, 2, 500, 9999)], seen
    assert doc.findtext("Initiator/DisplayName") == doc.findtext("Owner/DisplayName") == "root"
    keys = ["a/1", "a/2", "a/2", "b", "k", "odd &<\u4e2d", "z/1"]
    ups = [up if k == "k" else Upload(c, "lists", k) for k in keys]
    want = [(u.key, u.id) for u in ups]

    def page(query=""):
        doc = xml_of(expect(c.request("GET", f"/lists?uploads&{query}"), 200))
        assert doc.tag == "ListMultipartUploadsResult" and doc.findtext("Bucket") == "lists"
        return doc, [(u.findtext("Key"), u.findtext("UploadId")) for u in doc.findall("Upload")], \
            [p.findtext("Prefix") for p in doc.findall("CommonPrefixes")]

    assert page()[1] == want
    for size in (1, 2, 3, 7):
        got, query = [], ""
        while True:
            doc, some, _ = page(f"max-uploads={size}{query}")
            got += some
            if doc.findtext("IsTruncated") == "false":
                break
            assert len(some) == size
            query = ("&key-marker=" + urllib.parse.quote(doc.findtext("NextKeyMarker")) + "&upload-id-marker="
                     + doc.findtext("NextUploadIdMarker"))
        assert got == want, (size, got)
    assert page("prefix=a/")[1] == want[:3] and page("key-marker=a/2")[1] == want[3:]
    doc, some, prefixes = page("delimiter=/")
    assert prefixes == ["a/", "z/"] and some == want[3:6], (some, prefixes)
    doc, some, prefixes = page("delimiter=/&max-uploads=1")
    assert prefixes == ["a/"] and not some and doc.findtext("NextKeyMarker") == "a/"
    assert page("delimiter=/&key-marker=a/")[1:] == (want[3:6], ["z/"])
    assert page("encoding-type=url&prefix=odd")[1][0][0] == "odd%20%26%3C%E4%B8%AD"
    assert page("max-uploads=0")[1] == []
    for query in ("max-uploads=x", "key-marker=k&upload-id-marker=x", "encoding-type=x"):
        expect(c.request("GET", f"/lists?uploads&{query}"), 400, "InvalidArgument")
    assert c.list_keys("lists") == []
    for u in ups:
        expect(u.abort(), 204)
    assert page()[1] == []
    expect(c.request("DELETE", "/lists"), 204)


@pytest.mark.after("test_whole")
def test_copies(c):
    """Parts copied from other objects, with ranges and conditions"""
    source = BIG[0] + BIG[1]
    a = expect(c.put("two", "source", source), 200)
    up = Upload(c, "one", "assembled")
    expect(up.copy(1, "/two/source", f"bytes=0-{PART - 1}", {"x-amz-copy-source-if-match": a.headers["ETag"]}), 200)
    expect(up.copy(2, "two/source", f"bytes={PART + 1}-{2 * PART - 1}"), 200)
    expect(up.copy(3, "one/a%20b/whole", f"bytes={2 * PART}-{3 * PART + 3}"), 200)
    expect(up.copy(4, "two/source", "bytes=5-5"), 200)
    for span in ("0-2", "bytes=0", "bytes=a-b", "bytes=0-b", "bytes=a-", "bytes=0-2,3-5", "bytes=-5", "bytes=3-2"):
        expect(up.copy(5, "two/source", span), 400, "InvalidArgument")
    expect(up.copy(5, "two/source", f"bytes=0-{2 * PART}"), 400, "InvalidRange")
    expect(up.copy(5, "two/source", None, {"x-amz-copy-source-if-match": "other"}), 412, "PreconditionFailed")
    expect(up.copy(5, "two/none"), 404, "NoSuchKey")
    expect(up.complete([1, 3, 4]), 200)
    assert expect(c.get("one", "assembled"), 200).body == source[:PART] + BIG[2] + SMALL[:4] + source[5:6]
    up = Upload(c, "one", "renamed")  # as s3fs renames: one part, all of the source
    expect(up.copy(1, "one/assembled"), 200)
    expect(up.complete(), 200)
    assert expect(c.get("one", "renamed"), 200).body == source[:PART] + BIG[2] + SMALL[:4] + source[5:6]


def test_conditions(c):
    """If-None-Match and If-Match hold at the completion; after a refusal the upload goes on"""
    def fresh(data=b"new"):
        up = Upload(c, "one", "cond")
        up.put(1, data)
        return up

    expect(fresh().complete(headers={"If-Match": "*"}), 404, "NoSuchKey")
    expect(fresh(b"first").complete(headers={"If-None-Match": "*"}), 200)
    up = fresh()
    expect(up.complete(headers={"If-None-Match": "*"}), 412, "PreconditionFailed")
    expect(up.complete(headers={"If-Match": "other"}), 412, "PreconditionFailed")
    assert expect(c.get("one", "cond"), 200).body == b"first"
    expect(up.complete(headers={"If-Match": etag_of(b"first")}), 200)
    assert expect(c.get("one", "cond"), 200).body == b"new"


def test_versions(c):
    """In a versioned bucket each upload is a version with an id"""
    c.make_bucket("kept")
    enable = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    expect(c.request("PUT", "/kept?versioning", enable), 200)
    ids = []
    for data in (b"one", b"two"):
        up = Upload(c, "kept", "k")
        up.put(1, data)
        ids.append(expect(up.complete(), 200).headers["x-amz-version-id"])
        assert expect(up.complete(), 200).headers["x-amz-version-id"] == ids[-1]
    for i, data in zip(ids, (b"one", b"two"), strict=True):
        assert expect(c.request("GET", f"/kept/k?versionId={i}"), 200).body == data
    expect(c.request("DELETE", f"/kept/k?versionId={ids[1]}"), 204)
    assert expect(c.get("kept", "k"), 200).body == b"one"


def test_races(c):
    """Completed twice at once, and completed while aborted: one outcome, the same for all clients"""
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        for i in range(12):
            up = Upload(c, "one", f"race/{i}")
            up.put(1, BIG[i % 3])
            up.put(2, SMALL)
            jobs = [pool.submit(up.complete, host=h) for h in (0, 1, 2)]
            if i % 2:
                jobs.append(pool.submit(up.abort, host=i % 3))
            answers = [j.result() for j in jobs]
            codes = {code_of(a) for a in answers}
            assert codes <= {None, "NoSuchUpload"}, answers
            got = c.get("one", f"race/{i}")
            completed = any(code_of(a) is None for a in answers[:3])
            if i % 2 == 0:
                assert completed, answers
            if completed:
                assert expect(got, 200).body == BIG[i % 3] + SMALL
            elif i % 2 and answers[3].status == 204:
                expect(got, 404, "NoSuchKey")


def test_late(c):
    """A part whose body is still on its way when its upload is aborted is refused; one behind a completion changes
    nothing"""
    for key, end in (("late/abort", lambda up: up.abort()), ("late/complete", lambda up: up.complete())):
        up = Upload(c, "one", key)
        up.put(1, b"first")
        with Wire(c.hosts[1].s3_port) as w:
            w.send(head("PUT", up.path(f"partNumber=2&uploadId={up.id}"), auth_line(c), f"Content-Length: {MIB}",
                        "Expect: 100-continue"))
            expect(w.answer("PUT"), 100)
            w.send(BIG[0][:MIB // 2])
            assert end(up).status in (200, 204)
            time.sleep(1)  # by now all drives know
            w.send(BIG[0][MIB // 2:MIB])
            a = w.answer("PUT")
            assert a.code() == "NoSuchUpload" or (a.status == 200 and key == "late/complete"), (key, a)
    expect(c.get("one", "late/abort"), 404, "NoSuchKey")
    assert expect(c.get("one", "late/complete"), 200).body == b"first"


@pytest.mark.after("test_whole")
def test_users(c):
    """Who may: by the actions of each operation; the source of a copied part must be readable"""
    def may(*actions, principal="*"):
        statements = ",".join(
            f'{{"Effect": "Allow", "Principal": "{principal}", "Action": "s3:{a}", '
            f'"Resource": ["arn:aws:s3:::one", "arn:aws:s3:::one/*"]}}' for a in actions)
        expect(c.request("PUT", "/one?policy", f'{{"Version": "2012-10-17", "Statement": [{statements}]}}'), 204)

    expect(c.request("POST", "/one/theirs?uploads", b"", user="anna"), 403, "AccessDenied")
    may("PutObject")
    up = Upload(c, "one", "theirs", user="anna")
    up.put(1, b"anna's")
    doc = xml_of(expect(up.ask("GET", user=None), 200))
    assert doc.findtext("Initiator/DisplayName") == "anna" and doc.findtext("Owner/DisplayName") == "root"
    listed = xml_of(expect(c.request("GET", "/one?uploads&prefix=theirs"), 200))
    assert (listed.findtext("Upload/Initiator/DisplayName") == "anna" and listed.findtext("Upload/Owner/DisplayName")
            == "root")
    for answer in (up.ask("GET"), up.abort(), c.request("GET", "/one?uploads", user="anna"), up.copy(2, "one/tiny"),
                   up.copy(2, "two/source")):
        expect(answer, 403, "AccessDenied")
    may("PutObject", "ListMultipartUploadParts", "ListBucketMultipartUploads", "AbortMultipartUpload", "GetObject")
    expect(up.ask("GET"), 200)
    expect(c.request("GET", "/one?uploads", user="anna"), 200)
    expect(up.copy(2, "one/tiny"), 200)
    expect(up.abort(), 204)
    expect(c.request("DELETE", "/one?policy"), 204)


def test_beside_a_hung_host(c):
    """A completion beside a host that hangs says how it ended"""
    for key, headers, code in (("slow", {}, None), ("slow", {"If-None-Match": "*"}, "PreconditionFailed")):
        up = Upload(c, "one", key)
        up.put(1, BIG[0])
        up.put(2, SMALL)
        c.wait_whole()
        c.hosts[2].kill(signal.SIGSTOP)
        try:
            a = up.complete(headers=headers)
        finally:
            c.hosts[2].kill(signal.SIGCONT)
        assert code_of(a) == code and a.body.startswith(b"<?xml"), a
        c.wait_sight(c.hosts[0], c.hosts)
    assert expect(c.get("one", "slow"), 200).body == BIG[0] + SMALL


@pytest.mark.parametrize(("condition", "code"), [("If-Match", None), ("If-None-Match", "PreconditionFailed")])
def test_answer_begins_after_five_seconds(condition, code):
    """An answer that begins early lacks its status and version id, so a short stall must not begin it"""
    clock = SlowClock()
    with running(server="peer_timeout: 1h", env=clock.env) as c, Wire(c.hosts[0].s3_port) as w:
        c.make_bucket("one")
        expect(c.put("one", "k", b"old"), 200)
        up = Upload(c, "one", "k")
        up.put(1, SMALL)
        body = up.listing(None).encode()
        w.send(head("POST", up.path(f"uploadId={up.id}"), auth_line(c), f"Content-Length: {len(body)}",
                    f"{condition}: *", "Expect: 100-continue"))
        expect(w.answer(), 100)
        with clock:
            for host in c.hosts[1:]:
                host.kill(signal.SIGSTOP)
            began = time.monotonic()
            w.send(body)
            wait_read(w.sock)
            clock.run_for(6.5)  # A host would drop a peer that has been silent for ten seconds.
            w.more()
            assert time.monotonic() - began > 4, w.data
            for host in c.hosts[1:]:
                host.kill(signal.SIGCONT)
            a = expect(w.answer(), 200)
        assert "Content-Length" not in a.headers and a.body.count(b"<?xml") == 1, a
        assert code_of(a) == code, a


def test_killed(c):
    """A host is killed between parts and during the completion: what was answered holds, and it can be completed
    after"""
    up = Upload(c, "one", "killed")
    up.put(1, BIG[0], host=2)
    c.wait_whole()
    c.hosts[2].kill(signal.SIGKILL)
    up.put(2, BIG[1], host=0)
    up.put(3, BIG[2], host=1)
    expect(up.complete(host=1), 200)
    assert expect(c.get("one", "killed"), 200).body == b"".join(BIG)
    c.hosts[2].start()
    c.wait_ready()
    assert expect(c.get("one", "killed", host=2), 200).body == b"".join(BIG)
    for i in range(6):
        c.wait_same_sight()
        up = Upload(c, "one", f"killed/{i}")
        for n in (1, 2, 3):
            up.put(n, BIG[n - 1])
        c.wait_whole()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            job = pool.submit(up.complete, host=2)
            time.sleep(0.003 * i)
            c.hosts[2].kill(signal.SIGKILL)
            try:
                done = code_of(job.result()) is None
            except OSError:
                done = False
        if done:
            assert expect(c.get("one", f"killed/{i}"), 200).body == b"".join(BIG)
        answer = up.complete(host=i % 2)
        assert code_of(answer) is None, answer
        assert expect(c.get("one", f"killed/{i}"), 200).body == b"".join(BIG)
        c.hosts[2].start()
        c.wait_ready()


def test_space(c):
    """Nothing stays on the drives of what was aborted, replaced or deleted"""
    def chunks():
        return {d / name: size for h in c.hosts for d in h.drives for name, size in chunk_files(d).items()}

    def used(without=()):
        return sum(size for path, size in chunks().items() if path not in without)

    def settles(what, bound):
        eventually(f"{what} frees its space", lambda: used() <= bound, timeout=150)

    c.wait_whole()
    time.sleep(3)
    older = chunks()
    before = sum(older.values())
    up = Upload(c, "one", "space")
    for n in range(1, 4):
        up.put(n, BIG[n - 1])
    up.put(1, BIG[1])
    assert used(without=older) > 3 * PART
    expect(up.abort(), 204)
    settles("an abort", before)
    up = Upload(c, "one", "space")
    for n in range(1, 4):
        up.put(n, BIG[n - 1])
    up.put(2, BIG[0])  # replaced
    expect(up.complete([1, 2]), 200)  # without part 3
    settles("what was not chosen", before + 2 * PART * 3 // 2 + 3 * MIB)
    assert expect(c.get("one", "space"), 200).body == BIG[0] + BIG[0]
    expect(c.delete("one", "space"), 204)
    settles("a deleted object", before)
