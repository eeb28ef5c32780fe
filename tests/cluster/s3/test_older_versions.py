"""test_older_versions.py: tags and ACLs of any version can change, and all of these see it: readers, policies,
copies and lifecycle rules; also when that version is the newest again, and while a bucket begins with it; on three
hosts."""
import concurrent.futures
import contextlib
import itertools
import re
import socket
import threading

import pytest

from cluster import SWITCHES
from heal_bed import B, each, metric, start, stored, whole
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

TAGGING = "<Tagging><TagSet>{}</TagSet></Tagging>"
ENABLED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
NO_SWEEP = {"KOFN_TEST_NO_SWEEP": "1"}
turn = itertools.count()


def ask(c, method, path, body=None, status=200, code=None, **kw):
    """One request; each goes to another host than the one before"""
    return expect(c.request(method, path, body, host=next(turn) % len(c.hosts), **kw), status, code)


def tagging(**tags):
    return TAGGING.format("".join(f"<Tag><Key>{k}</Key><Value>{v}</Value></Tag>" for k, v in tags.items()))


def tags(c, path):
    """Of GetObjectTagging; a HEAD on another host must count the same"""
    found = dict(re.findall(b"<Key>(.*?)</Key><Value>(.*?)</Value>",
                            ask(c, "GET", path.replace("?", "?tagging&") if "?" in path else path + "?tagging").body))
    headers = ask(c, "HEAD", path).headers
    assert int(headers.get("x-amz-tagging-count", 0)) == len(found), (found, headers)
    return {k.decode(): v.decode() for k, v in found.items()}


def made(c, name, **kw):
    c.make_bucket(name, acls=True, **kw)
    ask(c, "PUT", f"/{name}?versioning", ENABLED)
    return f"/{name}"


def put(c, path, body=b"x", **kw):
    return ask(c, "PUT", path, body, **kw).headers["x-amz-version-id"]


def listed(c, bucket, key):
    return re.findall("<VersionId>(.*?)</VersionId>", ask(c, "GET", f"{bucket}?versions&prefix={key}").body.decode())


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", users=("bob",)) as c:
        yield c


def test_tagged(c):
    """An older version gets tags and loses them; its key goes on holding what it held"""
    b = made(c, "tagged")
    ids = [put(c, f"{b}/k", b"%d" % i, headers={"x-amz-tagging": f"i={i}"}) for i in range(3)]
    old = f"{b}/k?versionId={ids[0]}"
    answer = ask(c, "PUT", f"{old}&tagging", tagging(a=1, b=2))
    assert answer.headers["x-amz-version-id"] == ids[0], answer.headers
    assert (tags(c, old) == {"a": "1", "b": "2"} and tags(c, f"{b}/k") == {"i": "2"}
            == tags(c, f"{b}/k?versionId={ids[2]}"))
    assert ask(c, "GET", f"{b}/k").body == b"2" and ask(c, "GET", old).body == b"0" and listed(c, b, "k") == ids[::-1]
    ask(c, "PUT", f"{old}&tagging", tagging(**{f"key{i}": "v" * 256 for i in range(10)}))
    assert len(tags(c, old)) == 10
    ask(c, "DELETE", f"{old}&tagging", status=204)
    assert tags(c, old) == {} and tags(c, f"{b}/k?versionId={ids[1]}") == {"i": "1"}


@pytest.mark.after("test_tagged")
def test_newest_again(c):
    """What was said of a version holds when it is the newest again, changes there, and is below others once more"""
    b = "/tagged"
    one, two = put(c, f"{b}/up", b"one"), put(c, f"{b}/up", b"two", headers={"x-amz-tagging": "two=2"})
    ask(c, "PUT", f"{b}/up?tagging&versionId={one}", tagging(below="1"))
    ask(c, "DELETE", f"{b}/up?versionId={two}", status=204)
    assert tags(c, f"{b}/up") == {"below": "1"}
    ask(c, "PUT", f"{b}/up?tagging", tagging(top="1"))
    assert tags(c, f"{b}/up") == {"top": "1"} == tags(c, f"{b}/up?versionId={one}")
    three = put(c, f"{b}/up", b"three")
    ask(c, "PUT", f"{b}/up?tagging", tagging(three="3"))
    assert tags(c, f"{b}/up?versionId={one}") == {"top": "1"} and tags(c, f"{b}/up") == {"three": "3"}
    ask(c, "DELETE", f"{b}/up?tagging&versionId={one}", status=204)
    ask(c, "DELETE", f"{b}/up?versionId={three}", status=204)
    assert tags(c, f"{b}/up") == {}


def test_opened(c):
    """The ACL of an older version lets others read that version alone, until it is private again"""
    b = made(c, "opened", headers={"x-amz-object-ownership": "ObjectWriter"})
    ids = [put(c, f"{b}/k", b"%d" % i) for i in range(3)]
    anonymous = {"auth": False}
    ask(c, "PUT", f"{b}/k?acl&versionId={ids[1]}", headers={"x-amz-acl": "public-read"})
    for _ in c.hosts:
        assert ask(c, "GET", f"{b}/k?versionId={ids[1]}", **anonymous).body == b"1"
        for path in (f"{b}/k", f"{b}/k?versionId={ids[0]}", f"{b}/k?versionId={ids[2]}"):
            ask(c, "GET", path, status=403, code="AccessDenied", **anonymous)
    assert b"AllUsers" in ask(c, "GET", f"{b}/k?acl&versionId={ids[1]}").body
    assert b"AllUsers" not in ask(c, "GET", f"{b}/k?acl").body
    ask(c, "PUT", f"{b}/k?tagging&versionId={ids[1]}", tagging(a=1))  # in the same register
    ask(c, "GET", f"{b}/k?versionId={ids[1]}", **anonymous)
    ask(c, "DELETE", f"{b}/k?versionId={ids[2]}", status=204)
    ask(c, "GET", f"{b}/k", **anonymous)
    ask(c, "PUT", f"{b}/k?acl", headers={"x-amz-acl": "private"})
    for _ in c.hosts:
        ask(c, "GET", f"{b}/k", status=403, **anonymous)
    assert tags(c, f"{b}/k") == {"a": "1"}


def test_judged(c):
    """A policy about tags sees those that a version has now"""
    b = made(c, "judged")
    old, _ = put(c, f"{b}/k", headers={"x-amz-tagging": "open=yes"}), put(c, f"{b}/k")
    ask(c, "PUT", f"{b}?policy", """{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*",
        "Action": ["s3:GetObject", "s3:GetObjectVersion"], "Resource": "arn:aws:s3:::judged/*",
        "Condition": {"StringEquals": {"s3:ExistingObjectTag/open": "yes"}}}]}""", status=204)
    ask(c, "GET", f"{b}/k?versionId={old}", auth=False)
    ask(c, "PUT", f"{b}/k?tagging&versionId={old}", tagging(open="no"))
    for _ in c.hosts:
        ask(c, "GET", f"{b}/k?versionId={old}", status=403, auth=False)
    ask(c, "PUT", f"{b}/k?tagging&versionId={old}", tagging(open="yes"))
    for _ in c.hosts:
        ask(c, "GET", f"{b}/k?versionId={old}", auth=False)
        ask(c, "GET", f"{b}/k", status=403, auth=False)


@pytest.mark.after("test_tagged")
def test_copied(c):
    """A copy takes along the tags that its source has now"""
    b = "/tagged"
    old, _ = put(c, f"{b}/src", b"old", headers={"x-amz-tagging": "a=1"}), put(c, f"{b}/src", b"new")
    ask(c, "PUT", f"{b}/src?tagging&versionId={old}", tagging(b=2))
    ask(c, "PUT", f"{b}/dst", headers={"x-amz-copy-source": f"{b}/src?versionId={old}"})
    assert tags(c, f"{b}/dst") == {"b": "2"} and ask(c, "GET", f"{b}/dst").body == b"old"


def test_null_version(c):
    """The null version too; and who takes its place begins anew"""
    ask(c, "PUT", "/plain")
    ask(c, "PUT", "/plain/k", b"before", headers={"x-amz-tagging": "a=1"})
    ask(c, "PUT", "/plain?versioning", ENABLED)
    put(c, "/plain/k", b"after")
    ask(c, "PUT", "/plain/k?tagging&versionId=null", tagging(b=2))
    assert tags(c, "/plain/k?versionId=null") == {"b": "2"} and tags(c, "/plain/k") == {}
    ask(c, "PUT", "/plain?versioning", ENABLED.replace("Enabled", "Suspended"))
    ask(c, "PUT", "/plain/k", b"null again")
    assert tags(c, "/plain/k?versionId=null") == {} == tags(c, "/plain/k")


@pytest.mark.after("test_tagged")
def test_refused(c):
    """Versions that are none, markers, and what is no tag; nothing changes"""
    b = "/tagged"
    old, new = put(c, f"{b}/no", headers={"x-amz-tagging": "a=1"}), put(c, f"{b}/no")
    marker = ask(c, "DELETE", f"{b}/no", status=204).headers["x-amz-version-id"]
    other = old[:-1] + ("0" if old[-1] != "0" else "1")
    for version, status, code in ((other, 404, "NoSuchVersion"), (marker, 405, "MethodNotAllowed"),
                                  ("x", 400, "InvalidArgument")):
        ask(c, "PUT", f"{b}/no?tagging&versionId={version}", tagging(b=2), status, code)
        ask(c, "DELETE", f"{b}/no?tagging&versionId={version}", None, status, code)
        ask(c, "PUT", f"{b}/no?acl&versionId={version}", None, status, code, headers={"x-amz-acl": "public-read"})
    ask(c, "PUT", f"{b}/no?tagging&versionId={old}", tagging(**{"aws:x": 1}), 400, "InvalidTag")
    ask(c, "PUT", f"{b}/no?tagging&versionId={old}", tagging(b=2), 403, "AccessDenied", user="bob")
    assert tags(c, f"{b}/no?versionId={old}") == {"a": "1"}
    ask(c, "DELETE", f"{b}/no?versionId={new}", status=204)
    ask(c, "PUT", f"{b}/no?tagging&versionId={new}", tagging(b=2), 404, "NoSuchVersion")


def test_locked(c):
    """In a bucket with object lock tags and lock stand side by side"""
    ask(c, "PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
    old, _ = put(c, "/locked/k", b"old"), put(c, "/locked/k", b"new")
    hold = "<LegalHold><Status>{}</Status></LegalHold>"
    ask(c, "PUT", f"/locked/k?legal-hold&versionId={old}", hold.format("ON"))
    ask(c, "PUT", f"/locked/k?tagging&versionId={old}", tagging(a=1))
    ask(c, "DELETE", f"/locked/k?versionId={old}", status=403, code="AccessDenied")
    assert ask(c, "GET", f"/locked/k?versionId={old}").headers["x-amz-object-lock-legal-hold"] == "ON"
    ask(c, "PUT", f"/locked/k?legal-hold&versionId={old}", hold.format("OFF"))
    assert tags(c, f"/locked/k?versionId={old}") == {"a": "1"}
    ask(c, "DELETE", f"/locked/k?versionId={old}", status=204)
    ask(c, "PUT", f"/locked/k?tagging&versionId={old}", tagging(a=1), 404, "NoSuchVersion")


def test_beginning(c):
    """While the first older version of a bucket is changed, no other change is lost, whichever host is asked"""
    for attempt in range(3):
        b = made(c, f"begin{attempt}")
        old, new = put(c, f"{b}/k"), put(c, f"{b}/k")
        for _ in c.hosts:
            ask(c, "HEAD", f"{b}/k")  # each has looked at the bucket
        first = threading.Thread(target=ask, args=(c, "PUT", f"{b}/k?tagging&versionId={old}", tagging(old=1)))
        first.start()
        for i in range(1000):
            last = not first.is_alive()
            ask(c, "PUT", f"{b}/k?tagging&versionId={new}", tagging(i=i))
            for _ in c.hosts:
                assert tags(c, f"{b}/k") == {"i": str(i)}
            if last:
                break
        first.join()
        assert tags(c, f"{b}/k?versionId={old}") == {"old": "1"}


def test_suspended(c):
    """Versioning can be suspended right after that, by a host that has not heard of it"""
    for attempt in range(3):
        b = made(c, f"suspended{attempt}")
        old, _ = put(c, f"{b}/k"), put(c, f"{b}/k")
        first = threading.Thread(target=ask, args=(c, "PUT", f"{b}/k?tagging&versionId={old}", tagging(old=1)))
        first.start()
        while first.is_alive():  # so that each host knows the bucket as it was while that went on
            ask(c, "HEAD", f"{b}/k")
        first.join()
        ask(c, "PUT", f"{b}?versioning", ENABLED.replace("Enabled", "Suspended"))


@pytest.mark.after("test_locked")
def test_raced(c):
    """Many who change tags, ACL and lock of one version at once: the last of each stays"""
    ask(c, "DELETE", "/locked?ownershipControls", status=204)
    old, _ = put(c, "/locked/race"), put(c, "/locked/race")
    path = f"/locked/race?versionId={old}"

    def change(method, what, body, headers=None):
        for _ in range(5):
            ask(c, method, f"{path}&{what}", body, headers=headers)

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda args: change(*args), (
            ("PUT", "tagging", tagging(a=1)), ("PUT", "acl", None, {"x-amz-acl": "public-read"}),
            ("PUT", "legal-hold", "<LegalHold><Status>ON</Status></LegalHold>"))))
    assert tags(c, path) == {"a": "1"} and b"AllUsers" in ask(c, "GET", f"{path}&acl").body
    ask(c, "DELETE", path, status=403, code="AccessDenied")


@pytest.mark.after("test_tagged")
def test_costs_nothing(c):
    """A GET looks for a register only in buckets that have any"""
    def looks():
        text = b"".join(h.request_admin("GET", "/metrics")[1] for h in c.hosts).decode()
        return sum(int(n) for n in re.findall(r"^kofn_(?:gets|heads)_total\S* (\d+)", text, re.M))

    b = made(c, "cheap")
    put(c, f"{b}/k")
    ask(c, "PUT", f"{b}?tagging", tagging(a=1))  # the bucket has a document
    found = {}
    for path in (f"{b}/k", "/tagged/k"):
        for _ in c.hosts:
            ask(c, "GET", path)
        before = looks()
        for _ in range(30):
            ask(c, "GET", path)
        found[path] = looks() - before
    assert found[f"{b}/k"] < 45 and found["/tagged/k"] >= 60, found  # each loop reads the document once


@pytest.mark.after("test_tagged")
def test_one_down(c):
    """With a host away all of it goes on"""
    b = "/tagged"
    old, _ = put(c, f"{b}/down"), put(c, f"{b}/down")
    c.wait_whole()
    c.hosts[2].kill()
    for host in c.hosts[:2]:
        c.wait_sight(host, c.hosts[2:], up=False)
    path = f"{b}/down?versionId={old}"
    expect(c.request("PUT", f"{path}&tagging", tagging(a=1), host=0), 200)
    assert b"<Key>a</Key>" in expect(c.request("GET", f"{path}&tagging", host=1), 200).body


def leave_failed_writes(c, key, count):
    """The first host dies when one drive has accepted its PUTs."""
    gateway = c.hosts[0]
    gateway.kill()
    gateway.start({"KOFN_TEST_STOP_AFTER_ACCEPTS": "1", **NO_SWEEP})
    c.wait_ready()
    with contextlib.ExitStack() as sockets:
        for _ in range(count):
            s = sockets.enter_context(socket.create_connection((gateway.address, gateway.s3_port)))
            s.sendall(f"PUT /{B}/{key} HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n"
                      f"Authorization: {c.auth()['Authorization']}\r\n\r\nx".encode())
        eventually("a drive has the rows", lambda: undecided_rows(c) >= count)
        gateway.kill()
    gateway.start(NO_SWEEP)
    c.wait_ready()


def undecided_rows(c):
    return sum(metric(host, "kofn_drive_undecided_rows") for host in c.hosts)


def restart_all(c, env=None):
    for host in c.hosts:
        host.kill()
        host.start(env)
    c.wait_ready()


def test_many_marks():
    """Over 2,048 deleted versions block nothing, though a host has missed the deletes or holds a failed write."""
    with stored(binary=SWITCHES) as (c, store):
        key, late = f"/{B}/key", c.hosts[2]
        expect(store.ask("PUT", f"/{B}?versioning", ENABLED), 200)
        first = store.put("key", 10)
        middle = each(lambda _: store.put("key", 0), range(2100))
        last = store.put("key", 0)
        late.kill()
        each(store.delete, middle)
        start(c, late)
        store.delete(last)
        for host in c.hosts:
            assert expect(c.request("GET", key, host=host), 200).body == store.bodies[first]
            assert c.list_keys(B, host=host) == ["key"]

        whole(c)
        eventually("all rows are decided", lambda: not undecided_rows(c))
        restart_all(c, NO_SWEEP)
        leave_failed_writes(c, "key", 1)
        last = store.put("key", 0)
        store.delete(first)
        store.delete(last)
        for host in c.hosts:
            expect(c.request("GET", key, host=host), 404)
            assert c.list_keys(B, host=host) == []
        restart_all(c)
        eventually("the failed write is gone", lambda: not undecided_rows(c))
        expect(store.ask("PUT", key, b"new", {"If-None-Match": "*"}), 200)


@pytest.mark.long
def test_many_failed_writes():
    """The status names a key with more failed writes than a reply holds, until the sweep has decided it."""
    with stored(binary=SWITCHES) as (c, store):
        def status():
            return c.hosts[1].admin_json("/admin/v1/status")
        store.put("key", 10)
        eventually("all rows are decided", lambda: not undecided_rows(c))
        restart_all(c, NO_SWEEP)
        leave_failed_writes(c, "key", 600)
        eventually("the status names the key", lambda: status()["summary"]["code"] == "keys_undecided", 120)
        store.check()
        restart_all(c)
        eventually("the failed writes are gone", lambda: not undecided_rows(c))
        eventually("the cluster is healthy", lambda: status()["summary"]["verdict"] == "healthy")
