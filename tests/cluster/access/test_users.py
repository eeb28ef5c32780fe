"""test_users.py: users and keys at run time: made on one host, used through others, disabled, gone; what keys may do;
whose buckets are whose; and that secrets stand nowhere but in the drives' own files."""
import contextlib
import functools
import json
import os
import re
import signal
import stat
import subprocess
import threading
import time

import pytest

from cluster import Cluster
from program import kofn
from scratch import scratch
from user_keys import Key, basic, kofn_json
from wire import expect, xml_of

GONE_S = 2.0


def buckets_of(answer):
    root = xml_of(expect(answer, 200))
    return [b.find("Name").text for b in root.find("Buckets")], root.find("Owner").find("ID").text


def stops(key, path, codes, hosts=(0, 1, 2)):
    """Every host refuses a request that is sent GONE_S from now or later, however long its answer takes."""
    began = time.monotonic()
    while True:
        sent = time.monotonic()
        answers = [key.ask("GET", path, host=h) for h in hosts]
        if all(a.status == 403 and a.code() in codes for a in answers):
            return
        assert sent - began < GONE_S, answers


def settles(key, path, status, code=None, host=0):
    """The answer behind a host's death: 503 for a moment, then what is expected."""
    end = time.monotonic() + 120
    while True:
        a = key.ask("GET", path, host=host)
        if a.status != 503 or time.monotonic() > end:
            return expect(a, status, code)
        time.sleep(0.1)


@pytest.fixture(scope="module")
def c():
    with scratch() as directory, Cluster(directory) as c:
        yield c.start()


def test_life(c):
    """Made on one host, used through the others; disabled, enabled and removed: each holds everywhere within two
    seconds"""
    anna = kofn_json(c, "user", "add", "anna", "--display-name", "Anna A.", "--email", "anna@example.com")
    assert re.fullmatch(r"[0-9a-f]{64}", anna["canonical_id"])
    assert "already" in kofn(c, "user", "add", "anna", host=1, ends=2).stderr
    assert "configuration" in kofn(c, "user", "add", "root", ends=2).stderr
    key = Key(c, "anna", host=1)
    expect(key.ask("PUT", "/annas", host=2), 200)
    expect(key.ask("PUT", "/annas/k", b"hers", host=0), 200)
    assert expect(key.ask("GET", "/annas/k", host=1), 200).body == b"hers"
    assert buckets_of(key.ask("GET", "/", host=1)) == (["annas"], anna["canonical_id"])
    owner = xml_of(expect(key.ask("GET", "/annas?fetch-owner=true&list-type=2"), 200)).find("Contents").find("Owner")
    assert (owner.find("ID").text, owner.find("DisplayName").text) == (anna["canonical_id"], "Anna A.")
    kofn(c, "key", "disable", key.key, host=2)
    stops(key, "/annas/k", ["InvalidAccessKeyId"])
    kofn(c, "key", "enable", key.key)
    time.sleep(1.2)
    expect(key.ask("GET", "/annas/k", host=2), 200)
    kofn(c, "user", "disable", "anna", host=1)
    stops(key, "/annas/k", ["InvalidAccessKeyId"])
    kofn(c, "user", "enable", "anna", host=1)
    time.sleep(1.2)
    expect(key.ask("GET", "/annas/k"), 200)
    second = Key(c, "anna")
    kofn(c, "key", "rm", key.key)
    stops(key, "/annas/k", ["InvalidAccessKeyId"])
    expect(second.ask("GET", "/annas/k", host=1), 200)
    assert [k["access_key"] for k in kofn_json(c, "key", "list", "--user", "anna")["keys"]] == [second.key]
    kofn(c, "user", "rm", "anna")
    stops(second, "/annas/k", ["InvalidAccessKeyId"])
    assert kofn_json(c, "key", "list", "--user", "anna")["keys"] == []
    again = kofn_json(c, "user", "add", "anna")
    assert again["canonical_id"] != anna["canonical_id"]
    expect(Key(c, "anna").ask("GET", "/annas/k"), 403, "AccessDenied")  # another one of that name
    expect(c.get("annas", "k"), 200)  # root's to deal with
    for words in (("key", "disable", "NOSUCHKEY"), ("user", "disable", "unknown"), ("key", "create", "unknown"),
                  ("user", "rm", "root"), ("key", "rm", c.access_key), ("key", "create", "anna", "--policy", "all")):
        kofn(c, *words, ends=2)
    for words in (("user",), ("key", "make", "x"), ("user", "add", "a", "b", "c"), ("key", "list", "--user")):
        assert subprocess.run([str(c.binary), *words], capture_output=True, timeout=60).returncode == 2, words


def policies(c):
    """readonly keys, keys of certain buckets, and whose buckets are whose"""
    for name in ("bob", "carl"):
        kofn(c, "user", "add", name)
    bob, carl = Key(c, "bob"), Key(c, "carl")
    reader = Key(c, "bob", "readonly")
    for name in ("bobs-one", "bobs-two"):
        expect(bob.ask("PUT", f"/{name}"), 200)
        expect(bob.ask("PUT", f"/{name}"), 200)  # again: us-east-1
        expect(bob.ask("PUT", f"/{name}/k", b"x"), 200)
    expect(carl.ask("PUT", "/carls"), 200)
    expect(carl.ask("PUT", "/bobs-one"), 409, "BucketAlreadyExists")
    for method, path in (("GET", "/bobs-one"), ("GET", "/bobs-one/k"), ("PUT", "/bobs-one/k"),
                         ("DELETE", "/bobs-one/k"),
                         ("DELETE", "/bobs-one"), ("GET", "/bobs-one?location"), ("HEAD", "/bobs-one"),
                         ("HEAD", "/bobs-one/k")):
        a = carl.ask(method, path, b"y" if method == "PUT" else None, host=1)
        assert a.status == 403 and (method == "HEAD" or a.code() == "AccessDenied"), (method, path, a)
    for source in ("bobs-one/k", "/bobs-one/none"):  # a copy needs leave to read its source
        headers = {**basic(carl.key, carl.secret), "x-amz-copy-source": source}
        expect(c.request("PUT", "/carls/stolen", b"", headers, auth=False), 403, "AccessDenied")
    expect(carl.ask("GET", "/carls/stolen"), 404, "NoSuchKey")
    assert buckets_of(carl.ask("GET", "/"))[0] == ["carls"]
    assert buckets_of(bob.ask("GET", "/?prefix=bobs-t"))[0] == ["bobs-two"]
    paged = xml_of(expect(bob.ask("GET", "/?max-buckets=1"), 200))
    token = paged.find("ContinuationToken").text
    last = bob.ask("GET", f"/?max-buckets=1&continuation-token={token}")  # carls comes behind it: not bob's to see
    assert buckets_of(last)[0] == ["bobs-two"] and xml_of(last).find("ContinuationToken") is None
    seen, token = [], ""
    while token is not None:  # root's, one by one
        page = c.request("GET", "/?max-buckets=1" + (f"&continuation-token={token}" if token else ""))
        seen += buckets_of(page)[0]
        token = getattr(xml_of(page).find("ContinuationToken"), "text", None)
    assert seen == sorted(seen) == buckets_of(c.request("GET", "/"))[0], seen
    for bad in ("0", "-1", "x", "", "99999999999"):
        expect(bob.ask("GET", f"/?max-buckets={bad}"), 400, "InvalidArgument")
    assert {"bobs-one", "bobs-two", "carls"} <= set(buckets_of(c.request("GET", "/"))[0])  # root: all
    for method, path, status in (("GET", "/bobs-one/k", 200), ("GET", "/bobs-one", 200), ("GET", "/", 200),
                                 ("PUT", "/bobs-one/k", 403),
                                 ("DELETE", "/bobs-one/k", 403), ("PUT", "/bobs-new", 403),
                                 ("DELETE", "/bobs-one", 403), ("GET", "/carls", 403)):
        assert reader.ask(method, path, b"y" if method == "PUT" else None).status == status, (method, path)
    some = Key(c, "carl", "bobs-one=readonly,bobs-two=readwrite")
    for method, path, status in (("GET", "/bobs-one/k", 200), ("PUT", "/bobs-one/k", 403), ("PUT", "/bobs-two/k", 200),
                                 ("DELETE", "/bobs-one/k", 403), ("GET", "/carls", 403), ("PUT", "/carls/k", 403),
                                 ("PUT", "/carls-new", 403)):
        assert some.ask(method, path, b"y" if method == "PUT" else None, host=2).status == status, (method, path)
    assert buckets_of(some.ask("GET", "/"))[0] == ["bobs-one", "bobs-two"]
    expect(c.request("GET", "/bobs-one/k", auth=False), 403, "AccessDenied")
    in_json(c, carl)
    return bob


def in_json(c, carl):
    """A key's policy in JSON takes away what it does not allow, and gives nothing that its user has not"""
    def policy(*statements, version="2012-10-17"):
        return json.dumps({"Version": version, "Statement": [
            {"Effect": e, "Action": a, "Resource": r, **({"Condition": k} if k else {})} for e, a, r, k in statements]})

    one, everything = ["arn:aws:s3:::carls", "arn:aws:s3:::carls/*"], ("Allow", "s3:*", "*", None)
    kofn_fails = functools.partial(kofn, c, "key", "create", "carl", ends=2)
    reads = Key(c, "carl", policy(("Allow", ["s3:GetObject", "s3:ListBucket"], one, None),
                                  ("Allow", "s3:PutObject", one[1][:-1] + "in/*", None)))
    not_here = Key(c, "carl", policy(everything, ("Deny", "s3:*", "*", {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}})))
    not_there = Key(c, "carl", policy(everything, ("Deny", "s3:*", "*", {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}})))
    tagged = Key(c, "carl",
                 policy(("Allow", "s3:GetObject", one[1], {"StringEquals": {"s3:ExistingObjectTag/open": "yes"}})))
    his = [Key(c, "carl", policy(("Allow", "s3:GetObject", "arn:aws:s3:::${aws:username}s/*", None), version=version))
           for version in ("2012-10-17", "2008-10-17")]
    expect(carl.ask("PUT", "/carls/k", b"x"), 200)
    expect(c.request("PUT", "/carls/open", b"y", {**basic(carl.key, carl.secret), "x-amz-tagging": "open=yes"},
                     auth=False), 200)
    delete = b"<Delete><Object><Key>k</Key></Object></Delete>"
    for key, asked in (
        (reads, (("GET", "/carls/k", 200), ("GET", "/carls", 200), ("PUT", "/carls/in/x", 200),
                 ("PUT", "/carls/x", 403), ("DELETE", "/carls/k", 403),
                 ("GET", "/", 403), ("PUT", "/carls-other", 403), ("GET", "/bobs-one/k", 403),
                 ("GET", "/carls?location", 403))),
        (not_here,
         (("GET", "/carls/k", 403), ("GET", "/", 403), ("PUT", "/carls-other", 403), ("DELETE", "/carls", 403))),
        (not_there, (("GET", "/carls/k", 200), ("GET", "/", 200), ("PUT", "/carls/x", 200), ("DELETE", "/carls/x", 204),
                     ("GET", "/bobs-one/k", 403), ("PUT", "/bobs-one/k", 403))),
        (his[0], (("GET", "/carls/k", 200),)), (his[1], (("GET", "/carls/k", 403),)),
        (tagged,
         (("GET", "/carls/open", 200), ("GET", "/carls/k", 403), ("PUT", "/carls/open", 403), ("GET", "/carls", 403)))):
        for method, path, status in asked:
            assert (key.ask(method, path, b"y" if method == "PUT" and path.count("/") > 1 else None, host=1).status
                    == status), (method, path, status)
    answer = expect(reads.ask("POST", "/carls?delete", delete), 200)
    assert xml_of(answer).find("Error").find("Code").text == "AccessDenied", answer.body
    expect(carl.ask("GET", "/carls/k"), 200)
    assert buckets_of(not_there.ask("GET", "/"))[0] == ["carls"]
    for bad in ("{}", "{", policy(), policy(("Perhaps", "s3:*", "*", None)),
                policy(("Allow", "s3:*", "*", {"StringSometimes": {"a": "b"}})), "{" * 5000):
        assert "policy" in kofn_fails("--policy", bad), bad[:40]


def crashes(c, bob):
    """kill -9 of a host behind each change, and a restart of all: what was answered holds"""
    c.wait_whole()
    made = []
    for turn in range(3):
        made.append(Key(c, "bob", host=turn))
        c.hosts[turn].kill(signal.SIGKILL)
        settles(made[-1], "/bobs-one/k", 200, host=(turn + 1) % 3)
        c.hosts[turn].start()
        c.wait_ready()
        c.wait_same_sight()
    kofn(c, "key", "disable", made[0].key)
    c.hosts[0].kill(signal.SIGKILL)
    stops(made[0], "/bobs-one/k", ["InvalidAccessKeyId"], hosts=(1, 2))
    for h in c.hosts:
        h.kill(signal.SIGKILL)
        h.start()
    c.wait_ready()
    for host in range(3):
        settles(made[0], "/bobs-one/k", 403, "InvalidAccessKeyId", host=host)
        for key in made[1:] + [bob]:
            settles(key, "/bobs-one/k", 200, host=host)


def flood(c, bob):
    """Thousands of unknown keys: refused, while a known one goes on; few of them reach a drive"""
    def count():
        text = c.hosts[0].request_admin("GET", "/metrics")[1].decode()
        return sum(float(m) for m in re.findall(r"^kofn_\w*gets\w*(?:\{[^}]*\})? (\d+)", text, re.M))

    before, began = count(), time.monotonic()
    seen, stop = {}, began + 4

    def hammer(n):
        i = 0
        while time.monotonic() < stop:
            i += 1
            a = c.request("GET", "/bobs-one/k", headers=basic(f"UNKNOWN{n}X{i}", "x" * 40), auth=False)
            seen[(a.status, a.code())] = seen.get((a.status, a.code()), 0) + 1

    threads = [threading.Thread(target=hammer, args=(n,)) for n in range(8)]
    for t in threads:
        t.start()
    good = 0
    while time.monotonic() < stop or good < 20:
        expect(bob.ask("GET", "/bobs-one/k"), 200)
        good += 1
    for t in threads:
        t.join()
    assert set(seen) <= {(403, "InvalidAccessKeyId"), (503, "SlowDown")}, seen
    reads = count() - before
    looked_up = seen.get((403, "InvalidAccessKeyId"), 0)  # each another key: each was read, once
    seconds = int(time.monotonic() - began) + 2  # The first and the last may be partial.
    assert looked_up <= 100 * (os.cpu_count() or 1) * seconds, f"{looked_up} look-ups in {seconds} s"
    print(f"    {sum(seen.values())} requests with unknown keys ({seen}), {good} with a good one, {reads:.0f} reads")
    same = [c.request("GET", "/", headers=basic("SAMEUNKNOWNKEY", "x" * 40), auth=False) for _ in range(200)]
    assert {a.code() for a in same} <= {"InvalidAccessKeyId", "SlowDown"}


def secrets(c, bob):
    """Secrets are in no answer, no list and no log; drive files are the service's alone"""
    listed = kofn(c, "key", "list") + kofn(c, "key", "list", "--json") + kofn(c, "user", "list", "--json")
    assert bob.key in listed and bob.secret not in listed and c.secret_key not in listed
    for h in c.hosts:
        for path in ("/admin/v1/status", "/metrics", "/admin/v1/users", "/admin/v1/keys"):
            text = h.request_admin("GET", path)[1].decode()
            assert bob.secret not in text and c.secret_key not in text, (h.id, path)
        assert bob.secret not in h.log_text() and c.secret_key not in h.log_text()
        for drive in h.drives:
            for path in drive.rglob("*"):
                with contextlib.suppress(FileNotFoundError):  # The host may have deleted it since.
                    mode = stat.S_IMODE(os.lstat(path).st_mode)
                    assert mode & 0o077 == 0, f"{path}: {mode:o}"
    status, body = c.hosts[0].request_admin("POST", "/admin/v1/keys", json.dumps({"user": "bob", "policy": "?"}))
    assert status == 400, (status, body)


def test_first_start(work):
    """Three hosts with no user at all, started together: one root, printed once, by one of them"""
    c = Cluster(work)
    for h in c.hosts:
        text = h.config.read_text()
        h.config.write_text(re.sub(r"users:\n(  - .*\n)+", "", text))
    with c:
        c.start()
        end = time.monotonic() + 120
        found = []
        while not found and time.monotonic() < end:
            found = [m for h in c.hosts for m in re.findall(r"access key: (\S+)\nsecret key: (\S+)", h.log_text())]
            time.sleep(0.1)
        time.sleep(2)
        found = [m for h in c.hosts for m in re.findall(r"access key: (\S+)\nsecret key: (\S+)", h.log_text())]
        assert len(found) == 1, found
        key, secret = found[0]
        for host in range(3):
            expect(c.request("PUT", f"/by-root-{host}", headers=basic(key, secret), host=host, auth=False), 200)
        keys = kofn_json(c, "key", "list")["keys"]
        assert [k["access_key"] for k in keys] == [key], keys
        c.stop()
        c.start()
        time.sleep(2)
        found = [m for h in c.hosts for m in re.findall(r"secret key: (\S+)", h.log_text())]
        assert len(found) == 1, "a second start prints nothing"
        assert buckets_of(c.request("GET", "/", headers=basic(key, secret), host=1, auth=False))[0] == \
            ["by-root-0", "by-root-1", "by-root-2"]
        kofn(c, "user", "rm", "root", ends=2)


def test_policies_secrets_crashes_and_floods(c):
    bob = policies(c)
    secrets(c, bob)
    crashes(c, bob)
    flood(c, bob)
