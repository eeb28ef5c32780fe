"""test_foreign.py: versions of another store keep their ids and times (docs/internals/import-api.md)."""
import base64
import concurrent.futures
import hashlib
import itertools
import json
import urllib.parse
import uuid

import pytest

from policies import allow, deny, key, policy, sender
from program import kofn
from rescue_bed import Rescue
from sign import Signed
from uploads import Upload
from webhooks import Receiver, configured, notifying
from wire import eventually, expect, xml_of

pytestmark = pytest.mark.slow

IDS = ("8f1d4c2e-7b1a-4e0c-9d55-0a6b3c9e2f10", "3/L4kqtJlcpXroDTDmJ+rmSpXd3dIbrHY+MTRCxf3vjVBH40Nr8X8gdRQBpUMLUo",
       "018c2f4a1b2c00007f3e9a1d5c6b4e20", "v1", "../<&\"%'>" + "x" * 191)
ENABLED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
TAGS = "<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>"
REPLICA = {"x-kofn-import-replica": "true"}
turn = itertools.count()


def stamp(day):
    return f"2021-03-{day:02}T12:00:00.123Z"


def foreign(name=None, day=1, more=None):
    return {"x-kofn-import-time": stamp(day), **({"x-kofn-import-version-id": name} if name else {}), **(more or {})}


def beneath(name):
    return REPLICA | {"x-kofn-import-beneath": name}


def at(name):
    return "versionId=" + urllib.parse.quote(name, safe="")


def ask(c, method, path, body=None, headers=None, status=200, code=None, **kw):
    kw.setdefault("host", next(turn) % len(c.hosts))
    return expect(c.request(method, path, body, headers, **kw), status, code)


def send(c, path, name=None, day=1, body=b"x", more=None, result="written"):
    """Writes a foreign version, or a marker if there is no body."""
    status = 412 if result not in ("written", "present") else 200 if body is not None else 204
    answer = ask(c, "DELETE" if body is None else "PUT", path, body, foreign(name, day, more), status,
                 "ImportConflict" if status == 412 else None)
    assert answer.headers["x-kofn-import-result"] == result
    return answer


def page(c, bucket, query=""):
    answer = ask(c, "GET", f"/{bucket}?versions&{query}", headers={"x-kofn-import-list": "true"})
    assert answer.headers["x-kofn-import-list"] == "true"
    doc = xml_of(answer)
    return doc, [e for e in doc if e.tag in ("Version", "DeleteMarker")]


def names(c, bucket, query=""):
    return [e.findtext("VersionId") for e in page(c, bucket, query)[1]]


def behind(name):
    return "key-marker=k&version-id-marker=" + urllib.parse.quote(name, safe="")


def delete_in_batch(c, bucket, name, version):
    batch = f"<Delete><Object><Key>{name}</Key><VersionId>{version}</VersionId></Object></Delete>".encode()
    md5 = {"Content-MD5": base64.b64encode(hashlib.md5(batch).digest()).decode()}
    return ask(c, "POST", f"/{bucket}?delete", batch, md5).body.decode()


def fill(c, bucket, ids=IDS):
    for day, name in enumerate(ids, 1):
        assert send(c, f"/{bucket}/k", name, day, name.encode()).headers["x-amz-version-id"] == name


def is_filled(c, bucket):
    assert names(c, bucket, "prefix=k") == list(IDS[::-1])
    for day, name in enumerate(IDS, 1):
        got = ask(c, "GET", f"/{bucket}/k?{at(name)}")
        assert (got.body.decode(), got.headers["x-amz-version-id"]) == (name, name)
        assert f" {day:02} Mar 2021 12:00:00" in got.headers["Last-Modified"]


@pytest.fixture(scope="module")
def hook():
    return Receiver().listen()


@pytest.fixture(scope="module")
def c(hook):
    with configured("3 hosts", f'name: hook, url: "{hook.url}", delay: 0s', users=["ann"], cipher_keys=["one"],
                    pools=[("default", "2+1", ""), ("other", "1+2", "")],
                    server="acls: true\nlifecycle_day: 1s\nsigv2_header: true") as c:
        for host in c.hosts:
            host.config.write_text(host.config.read_text().replace(
                "server:\n", f"server:\n  audit_log: {host.dir}/audit\n"))
        c.start()
        eventually("the level", lambda: all("x-kofn-import-list" in c.request(
            "GET", "/plain?versions", headers={"x-kofn-import-list": "true"}, host=h).headers
            for h in c.hosts if c.request("PUT", "/plain")))
        locked = {"x-amz-bucket-object-lock-enabled": "true"}

        def make(name):
            ask(c, "PUT", f"/{name}", headers=locked if name == "locked" else None, user="ann")
            ask(c, "PUT", f"/{name}?versioning", ENABLED)
            if name == "told":
                notifying(c, "events", versioned=True)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(make, ("ids", "pages", "again", "locked", "parts", "aged", "told", "moved", "late")))
        yield c


def test_ids(c):
    """Every request takes and shows the foreign id, and none the id behind it"""
    fill(c, "ids")
    is_filled(c, "ids")
    assert [(e.findtext("LastModified"), e.findtext("Imported")) for e in page(c, "ids")[1]] == [
        (stamp(day), "true") for day in range(len(IDS), 0, -1)]
    assert b"Imported" not in ask(c, "GET", "/ids?versions").body
    for name in IDS[1], IDS[-1]:
        for method, query, body, headers in (
                ("HEAD", "", None, None), ("PUT", "tagging&", TAGS, None), ("GET", "tagging&", None, None),
                ("PUT", "acl&", None, {"x-amz-acl": "public-read"}), ("GET", "acl&", None, None),
                ("GET", "attributes&", None, {"x-amz-object-attributes": "ETag"})):
            assert ask(c, method, f"/ids/k?{query}{at(name)}", body, headers).headers["x-amz-version-id"] == name
        source = {"x-amz-copy-source": f"/ids/k?{at(name)}"}
        copied = ask(c, "PUT", "/ids/copy", headers=source)
        assert copied.headers["x-amz-copy-source-version-id"] == name != copied.headers["x-amz-version-id"]
        upload = Upload(c, "ids", "copy")
        assert upload.copy(1, source["x-amz-copy-source"]).headers["x-amz-copy-source-version-id"] == name
        expect(upload.abort(), 204)
    assert not any(e.findtext("Imported") for e in page(c, "ids", "prefix=copy")[1])
    is_filled(c, "ids")

    send(c, "/ids/one", IDS[0])
    (row,) = c.hosts[0].admin_json("/admin/v1/where?bucket=ids&key=one")["slots"][0]["rows"]
    assert IDS[0] in kofn(c, "where", "ids", "one") and row["version_id"] == IDS[0]
    ask(c, "GET", f"/ids/one?versionId={row['version'].replace('-', '')}", status=404, code="NoSuchVersion")
    marker = str(uuid.uuid4())
    assert send(c, "/ids/one", marker, 2, None).headers["x-amz-version-id"] == marker
    assert ask(c, "GET", "/ids/one", status=404).headers["x-amz-version-id"] == marker
    assert "02 Mar 2021" in ask(c, "HEAD", f"/ids/one?{at(marker)}", status=405).headers["Last-Modified"]
    assert f"<DeleteMarkerVersionId>{marker}<" in delete_in_batch(c, "ids", "one", marker)
    for _ in range(2):
        ask(c, "DELETE", f"/ids/one?{at(IDS[0])}", status=204)
    ask(c, "GET", f"/ids/one?{at(IDS[0])}", status=404, code="NoSuchVersion")


def test_pages(c):
    """A list goes on behind a foreign id, also behind one that has been deleted meanwhile"""
    ids = [*IDS, *(str(uuid.uuid4()) for _ in range(4))]
    fill(c, "pages", ids)
    doc, _ = page(c, "pages", "max-keys=1")
    for name, following in itertools.pairwise(ids[::-1]):
        assert doc.findtext("NextVersionIdMarker") == name
        ask(c, "DELETE", f"/pages/k?{at(name)}", headers=foreign() if len(name) % 2 else None, status=204)
        doc, (entry,) = page(c, "pages", "max-keys=1&" + behind(name))
        assert entry.findtext("VersionId") == following
    for forgotten in (str(uuid.uuid4()), "0" * 31 + "1"):
        assert names(c, "pages", behind(forgotten)) == [ids[0]]


def test_again(c):
    """What is there is not written twice, and what clients wrote or deleted stays so"""
    path = "/again/k"
    send(c, path, "null", 1, b"null")
    send(c, path, IDS[0], 2)
    send(c, path, IDS[1], 3, None)
    own = ask(c, "PUT", path, b"mine").headers["x-amz-version-id"]
    send(c, path, "null", 1, b"null", result="present")
    send(c, path, IDS[0], 2, result="present")
    send(c, path, IDS[1], 3, None, result="present")
    send(c, path, own, 4, result="present")
    send(c, path, IDS[2], 5, result="client-wrote")
    send(c, path, IDS[2], 5, None, result="client-wrote")
    send(c, f"{path}?{at(own)}", body=None, result="client-wrote")
    ask(c, "PUT", f"{path}?tagging&{at(own)}", TAGS, foreign(), 412, "ImportConflict")
    assert names(c, "again") == [own, IDS[1], IDS[0], "null"]
    for name in (own, IDS[0]):
        ask(c, "DELETE", f"{path}?{at(name)}", status=204)
    send(c, path, IDS[0], 2, result="client-deleted")
    send(c, f"{path}?{at(IDS[1])}", body=None)
    send(c, f"{path}?{at(IDS[1])}", body=None, result="present")
    send(c, path, IDS[1], 3, None)
    ask(c, "DELETE", path, status=204)
    send(c, path, IDS[2], 5, more=REPLICA)
    assert ask(c, "HEAD", path).headers["x-amz-replication-status"] == "REPLICA"
    assert "x-amz-replication-status" not in ask(c, "HEAD", f"{path}?versionId=null").headers


def test_clients_changes(c):
    """An import changes tags, ACL and lock, but not those that a client has changed"""
    hold = "<LegalHold><Status>OFF</Status></LegalHold>"
    send(c, "/plain/tagged")
    send(c, "/locked/tagged", IDS[0])
    send(c, "/locked/tagged", IDS[1])
    for path, body in (("/plain/tagged?tagging", TAGS), (f"/locked/tagged?tagging&{at(IDS[0])}", TAGS),
                       ("/locked/tagged?legal-hold", hold)):
        ask(c, "PUT", path, body, foreign())
        ask(c, "PUT", path, body)
        ask(c, "PUT", path, body, foreign(), 412, "ImportConflict")
        ask(c, "PUT", path, body, foreign(more=REPLICA))
    ask(c, "PUT", "/plain/tagged?acl", headers=foreign(more={"x-amz-acl": "private"}))
    ask(c, "DELETE", "/plain/tagged", headers=foreign(), status=204)


def test_without_versions(c):
    """An import replaces and deletes only its own objects"""
    path = "/plain/k"
    send(c, path, body=None, result="present")
    send(c, path, body=b"one")
    send(c, path, body=b"one", result="present")
    assert send(c, path, body=b"two", more={"x-kofn-import-etag": '"kms-7"'}).headers["ETag"] == '"kms-7"'
    listed = xml_of(ask(c, "GET", "/plain?list-type=2")).find("Contents")
    assert [listed.findtext(f) for f in ("LastModified", "ETag", "ChecksumAlgorithm")] == [stamp(1), '"kms-7"', None]
    send(c, path, body=None)
    send(c, path, day=2)
    ask(c, "DELETE", path, status=204)
    send(c, path, day=2, result="client-wrote")
    ask(c, "PUT", path, b"mine")
    send(c, path, body=None, result="client-wrote")
    assert ask(c, "GET", path).body == b"mine"
    ask(c, "DELETE", f"{path}?{at(IDS[0])}", status=400)
    assert "<Code>NoSuchVersion<" in delete_in_batch(c, "plain", "k", IDS[0])
    ask(c, "PUT", "/plain/epoch", b"", {"x-kofn-import-time": "1970-01-01T00:00:00Z", "x-amz-meta-a": "m" * 8000})
    assert "1970" in ask(c, "HEAD", "/plain/epoch").headers["Last-Modified"]


def test_importers_race(c):
    """Three importers that send the same versions in order leave each once"""
    ids = [str(uuid.uuid4()) for _ in range(8)]

    def run(host):
        for day, name in enumerate(ids, 1):
            eventually("an answer", lambda: c.put(
                "again", "race", name, headers=foreign(name, day), host=host).status == 200)  # noqa: B023
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(run, range(3)))
    assert names(c, "again", "prefix=race") == ids[::-1]


def test_parts(c):
    """An upload keeps its small parts, their numbers, its checksum and its ETag"""
    def upload(name, more):
        u = Upload(c, "parts", "k", foreign(more={"x-amz-checksum-algorithm": "SHA256",
                                                  "x-amz-server-side-encryption": "AES256"}))
        for number in (1, 3, 7):
            u.put(number, b"%d" % number * 1000, foreign())
        return u.complete(headers=foreign(name, 9, more))
    for result in ("written", "present"):
        done = expect(upload(IDS[0], {"x-kofn-import-etag": "abc-3"}), 200)
        assert (done.headers["x-kofn-import-result"], done.headers["x-amz-version-id"]) == (result, IDS[0])
    assert b"<Upload>" not in ask(c, "GET", "/parts?uploads").body and names(c, "parts") == [IDS[0]]
    got = ask(c, "GET", "/parts/k", headers={"x-amz-checksum-mode": "ENABLED"})
    assert got.body == b"1" * 1000 + b"3" * 1000 + b"7" * 1000 and "09 Mar 2021" in got.headers["Last-Modified"]
    assert got.headers["ETag"] == '"abc-3"' and got.headers["x-amz-checksum-sha256"].endswith("-3")
    parts = xml_of(ask(c, "GET", "/parts/k?attributes", headers={"x-amz-object-attributes": "ObjectParts"}))
    assert [e.text for e in parts.iter("PartNumber")] == ["1", "3", "7"]
    ask(c, "PUT", "/parts/k", b"mine")
    expect(upload(IDS[1], {}), 412, "ImportConflict")


def test_beneath(c):
    """A version, a marker, "null" and an upload each take their place directly beneath the version that they name"""
    send(c, "/late/k", "a", 1, b"a")
    ask(c, "PUT", f"/late/k?tagging&{at('a')}", TAGS)
    top = ask(c, "PUT", "/late/k", b"top").headers["x-amz-version-id"]
    ask(c, "PUT", "/late/k?tagging", TAGS)
    for result in ("written", "present"):
        send(c, "/late/k", "b", 2, b"b", beneath(top), result)
    send(c, "/late/k", "e", 5, None, beneath(top))
    send(c, "/late/k", "null", 4, b"null", beneath("e"))
    u = Upload(c, "late", "k", foreign())
    u.put(1, b"c", foreign())
    assert expect(u.complete(headers=foreign("c", 3, beneath("null"))), 200).headers["x-amz-version-id"] == "c"
    send(c, "/late/k", "null", 1, b"other", beneath("b"), "no-place")
    order = [top, "e", "null", "c", "b", "a"]
    assert names(c, "late") == order and ask(c, "GET", "/late/k").body == b"top"
    assert [names(c, "late", behind(name) + "&max-keys=1") for name in order[:-1]] == [[name] for name in order[1:]]
    ask(c, "DELETE", f"/late/k?{at(top)}", status=204)
    ask(c, "GET", "/late/k", status=404)
    for name, below in itertools.pairwise(order[1:]):
        ask(c, "DELETE", f"/late/k?{at(name)}", status=204)
        assert ask(c, "GET", "/late/k").body.decode() == below


def test_locks(c):
    """Locks come as they are and hold; the import may change them, but cannot shorten COMPLIANCE"""
    def lock(mode, year):
        return {"x-amz-object-lock-mode": mode, "x-amz-object-lock-retain-until-date": f"{year}-01-01T00:00:00Z"}

    def retain(name, mode, year, status):
        body = f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{year}-01-01T00:00:00Z</RetainUntilDate></Retention>"
        ask(c, "PUT", f"/locked/k?retention&{at(name)}", body, foreign(), status)
    ask(c, "PUT", "/locked?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
        "<DefaultRetention><Mode>COMPLIANCE</Mode><Days>9</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
    locks = lock("COMPLIANCE", 2999), lock("GOVERNANCE", 2999), lock("COMPLIANCE", 2001), {}
    for name, more in zip(IDS[:4], locks, strict=True):
        send(c, "/locked/k", name, more=more)
    assert b"2001-01-01" in ask(c, "GET", f"/locked/k?retention&{at(IDS[2])}").body
    ask(c, "PUT", f"/locked/k?legal-hold&{at(IDS[3])}", "<LegalHold><Status>ON</Status></LegalHold>", foreign())
    for name in IDS[0], IDS[1], IDS[3]:
        for headers in (None, foreign()):
            ask(c, "DELETE", f"/locked/k?{at(name)}", headers=headers, status=403)
    retain(IDS[0], "COMPLIANCE", 2001, 403)
    retain(IDS[1], "GOVERNANCE", 2001, 200)
    ask(c, "PUT", f"/locked/k?legal-hold&{at(IDS[3])}", "<LegalHold><Status>OFF</Status></LegalHold>", foreign())
    for name in IDS[1:4]:
        send(c, f"/locked/k?{at(name)}", body=None)
    assert names(c, "locked", "prefix=k") == [IDS[0]]

    send(c, "/locked/n", "null", more=lock("GOVERNANCE", 2999))
    for name, day in (("null", 1), (IDS[0], 2)):  # It is the newest version, and then an older one.
        send(c, "/locked/n", name, day, result="present" if day == 1 else "written")
        for body, more in ((b"y", None), (b"y", REPLICA), (None, None), (b"y", beneath(name)), (None, beneath(name))):
            ask(c, "PUT" if body else "DELETE", "/locked/n", body, foreign("null", 3, more), 403)
        ask(c, "DELETE", "/locked/n?versionId=null", status=403)
    ask(c, "PUT", "/locked/n?legal-hold&versionId=null", "<LegalHold><Status>ON</Status></LegalHold>", foreign())
    got = ask(c, "GET", "/locked/n?versionId=null")
    assert (got.body, got.headers["x-amz-object-lock-legal-hold"]) == (b"x", "ON")
    ask(c, "PUT", "/locked/n?legal-hold&versionId=null", "<LegalHold><Status>OFF</Status></LegalHold>")
    ask(c, "DELETE", "/locked/n?versionId=null", headers={"x-amz-bypass-governance-retention": "true"}, status=204)
    send(c, "/locked/n", "null", 3)
    send(c, "/locked/replica", "null", more=REPLICA)  # It gets the default retention.
    ask(c, "DELETE", "/locked/replica?versionId=null", headers=foreign(more=REPLICA), status=403)


def test_right(c):
    """Only root and a policy that names the action may import, and the audit has each attempt"""
    def tries(send_as, status):
        name = str(uuid.uuid4())
        expect(send_as("PUT", "/ids/right", foreign(name, more={"x-amz-tagging": "a=1"}), b"x"), status)
        return name
    ask(c, "PUT", "/ids?policy", policy(allow("*", Principal="*")), status=204)
    kofn(c, "user", "add", "imp")
    kofn(c, "policy", "create", "all", "-", text=policy(allow("*")))
    kofn(c, "policy", "attach", "all", "--user", "imp")
    denied = [tries(who, 403) for who in (
        sender(c, c.auth("ann")), key(c, allow("kofn:*")), key(c, user="imp", canned="readwrite"),
        key(c, allow("*"), user="root"), key(c, allow("kofn:*"), deny("*"), user="root"))]
    tries(sender(c, {}), 403)
    kofn(c, "user", "add", "mover")
    kofn(c, "policy", "create", "import", "-", text=policy(allow("kofn:ImportObject", Resource="arn:aws:s3:::ids/r*")))
    kofn(c, "policy", "attach", "import", "--user", "mover")
    mover = key(c, user="mover", canned="readwrite")
    written = tries(mover, 200)
    expect(mover("PUT", "/ids/other", foreign(IDS[0]), b"x"), 403)
    expect(mover("PUT", f"/ids/right?tagging&{at(written)}", foreign(), TAGS), 200)
    expect(mover("DELETE", f"/ids/right?{at(written)}", foreign()), 204)

    def audited(name, word):
        lines = "".join((h.dir / "audit").read_text() for h in c.hosts).splitlines()
        return any(name in line and word in line for line in lines)
    eventually("the audit", lambda: audited(written, "changed") and all(audited(name, "denied") for name in denied))


def test_unsigned(c):
    """A header that the signature does not cover turns no request of root into an import"""
    for sign in (Signed.sign, Signed.presign, Signed.sign_v2, lambda request: request.sign_v2(600)):
        request = sign(Signed(c, "PUT", "/ids/unsigned"))
        ask(c, "PUT", request.target, b"", request.headers | foreign(IDS[0]), 403, auth=False, host=0)
        ask(c, "PUT", request.target, b"", request.headers, auth=False, host=0)
    request = Signed(c, "PUT", "/ids/signed", headers=foreign(IDS[0])).presign()
    ask(c, "PUT", request.target, b"", request.headers, auth=False, host=0)


@pytest.mark.parametrize(("path", "headers", "status", "words"), [
    ("/ids/bad", {"x-kofn-import-time": "yesterday"}, 400, "x-kofn-import-time must be"),
    ("/ids/bad", {"x-kofn-import-version-id": "a"}, 400, "needs x-kofn-import-time"),
    ("/ids/bad", foreign("a b"), 400, "version-id must be"),
    ("/ids/bad", foreign("a" * 201), 400, "version-id must be"),
    ("/ids/bad", foreign(more={"x-kofn-import-etag": ""}), 400, "etag must be"),
    ("/ids/bad", foreign(more={"x-kofn-import-replica": "yes"}), 400, "replica must be"),
    ("/ids/bad", foreign(more={"x-kofn-import-owner": "a"}), 501, "x-kofn-import-owner"),
    ("/ids/bad", foreign(more={"x-amz-copy-source": "/ids/k"}), 400, "CopyObject does not take"),
    ("/ids/bad", foreign("a", more=beneath("a b")), 400, "beneath must be"),
    ("/ids/bad", foreign(more=beneath("a")), 400, "needs x-kofn-import-version-id"),
    ("/ids/bad", foreign("a", more=beneath("b")), 404, "NoSuchVersion"),
    ("/plain/bad", foreign("null", more=beneath("a")), 400, "cannot take x-kofn-import-beneath"),
    ("/plain/bad", foreign(IDS[0]), 400, "Enable its versioning")])
def test_refused(c, path, headers, status, words):
    """A header that cannot be obeyed is refused by name"""
    assert words in ask(c, "PUT", path, b"", headers, status).body.decode()
    ask(c, "HEAD", path, status=404)


def test_original_times(c):
    """A restore and lifecycle rules go by the source's times, and the host's own clock does not"""
    fill(c, "aged", IDS[:3])
    done = kofn(c, "bucket", "restore", "aged", "--at", "2021-03-02T13:00:00Z", "--json")
    assert IDS[1] in done and ask(c, "GET", "/aged/k").body.decode() == IDS[1]
    restored = page(c, "aged")[1][0]
    assert restored.findtext("Imported") is None and restored.findtext("LastModified") > "2025"
    send(c, "/aged/old", IDS[3])
    ask(c, "PUT", "/aged?lifecycle", "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><Expiration><Days>"
        "9999</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>9999</NoncurrentDays>"
        "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")
    eventually("the older versions' end", lambda: names(c, "aged", "prefix=k")[1:] == [IDS[2]])
    eventually("the object's end", lambda: c.head("aged", "old").status == 404)


def test_events(c, hook):
    """Events name the foreign id"""
    send(c, "/events/k", IDS[0])
    ask(c, "PUT", f"/events/k?tagging&{at(IDS[0])}", TAGS)
    send(c, "/events/k", IDS[1], 2, None)
    ask(c, "DELETE", f"/events/k?{at(IDS[0])}", status=204)
    assert [e.object["versionId"] for e in hook.wait("events", 4)] == [IDS[0], IDS[0], IDS[1], IDS[0]]


def test_heal_move_rescue(c):
    """The ids come along to a drive that was away, to another pool, and out of stopped drives"""
    fill(c, "moved")
    said = kofn(c, "bucket", "move", "moved", "other", "--wait")
    is_filled(c, "moved")
    c.hosts[2].kill()
    c.wait_sight(c.hosts[0], [c.hosts[2]], up=False)
    assert c.put("moved", "k", b"", headers=foreign("a", more=beneath(IDS[0]))).status == 412
    eventually("a write", lambda: c.put("moved", "late", b"late", headers=foreign(IDS[0])).status == 200)
    c.hosts[2].start()
    c.wait_ready()
    eventually("the heal", lambda: all([r.get("version_id") for r in s.get("rows", ())] == [IDS[0]] for s in json.loads(
        c.hosts[0].request_admin("GET", "/admin/v1/where?bucket=moved&key=late")[1])["slots"]))
    assert not any(c.stop()), said
    rescued = Rescue([d for h in c.hosts for d in h.drives], "--config", c.hosts[0].config, "--bucket", "moved",
                     "--versions")
    assert [line["version"] for line in rescued.lines] == [*IDS[::-1], IDS[0]]
    assert [line["data"].decode() for line in rescued.lines] == [*IDS[::-1], "late"]
