"""test_quota.py: what counts, which writes a quota refuses, and how an operator sets and sees it."""
import base64
import json
import re

import pytest

from heal_bed import VERSIONING, B, each, metric, says, stored
from program import kofn
from quota_bed import announced, holds, limit, refused
from wire import eventually, expect

TAGS = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"


def shows(host, name, value, label=""):
    """Waits for a metric: while anything heals, a host keeps its list of buckets and quotas for ten seconds."""
    eventually(f"{name} is {value}", lambda: metric(host, name, label) == value)


@pytest.fixture(scope="module")
def store():
    with stored(server="workers: 2") as (_, store):
        yield store


def test_counting(c, store):
    """objects, versions and parts count once, and stop counting when they go"""
    host = c.hosts[1]
    c.make_bucket("kept")
    store.put("a", 999, "kept")
    store.put("a", 100, "kept")
    expect(store.ask("PUT", "/kept?versioning", VERSIONING), 200)
    version = store.put("a", 20, "kept")
    expect(store.ask("PUT", "/kept/a?tagging", TAGS), 200)
    store.delete("/kept/a")
    holds(host, 120, 2, "kept")
    says(c, "2 objects have all their chunks and have at least 1 to spare", "status", "--verbose")
    done, dropped = store.begin("b", [3000], "kept"), store.begin("c", [40000, 500000], "kept")[0]
    holds(host, 543120, 4, "kept")
    store.complete(*done)
    expect(dropped.abort(), 204)
    store.delete(version)
    holds(host, 3100, 2, "kept")
    shows(host, "kofn_bucket_used_bytes", 3100, '"kept"')
    shows(host, "kofn_bucket_objects", 2, '"kept"')


def test_every_write(c, store):
    """each way to write is refused at the limit, before its body; a delete makes room at once"""
    assert re.search(r"heal +0 B +1000 B +0 +3\n", limit(c, "--bytes", "1kB", "--objects", "3"))
    first = store.put("first", 600)
    upload, body = store.begin("parts", [300])
    with announced(c, c.hosts[1], "big", 101) as (_, status):
        assert status == 403
    source = {"x-amz-copy-source": first}
    part = f"/{B}/parts?partNumber=2&uploadId={upload.id}"
    form = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{"x" * 101}\r\n'
                   for name in ("key", "file")) + "--b--\r\n"
    refused(store.ask("PUT", f"/{B}/copy", None, source))
    refused(store.ask("PUT", f"/{B}/chunked", iter([bytes(100), bytes(1)])))
    refused(store.ask("PUT", f"/{B}/new", bytes(101), {"If-None-Match": "*"}))
    refused(store.ask("POST", f"/{B}", form, {"Content-Type": "multipart/form-data; boundary=b"}))
    refused(store.ask("PUT", part, bytes(101)))
    refused(store.ask("PUT", part, None, source))
    store.put("last", 100)
    refused(c.put(B, "empty", b""))
    refused(store.ask("POST", f"/{B}/more?uploads"))
    store.complete(upload, body)
    expect(store.ask("PUT", first + "?tagging", TAGS), 200)
    says(c, r"1000 B +1000 B +3 +3  full", "quota", "list")
    shows(c.hosts[2], "kofn_bucket_quota_bytes", 1000)
    store.delete(first)
    expect(c.put(B, "again", bytes(600), host=2), 200)
    assert re.search(r"1000 B +3 +-", limit(c, "--objects", "none"))
    kofn(c, "quota", "clear", "--bucket", B)
    expect(c.put(B, "free", bytes(5000), host=1), 200)


def test_of_user(c, store):
    """parallel writes through all hosts fill a user's old and new buckets exactly to the quota"""
    kofn(c, "user", "add", "ann")
    key = json.loads(c.hosts[0].request_admin("POST", "/admin/v1/keys", '{"user": "ann"}')[1])
    ann = {"Authorization": "Basic " + base64.b64encode(f"{key['access_key']}:{key['secret_key']}".encode()).decode()}
    c.make_bucket("ann0", headers=ann)
    store.put("before", 100, "ann0")
    kofn(c, "quota", "set", "--user", "ann", "--bytes", "6050")
    c.make_bucket("ann1", headers=ann)
    answers = each(lambda i: c.put(f"ann{i % 2}", f"k{i}", bytes(100), host=i % 3), range(90))
    assert len(c.list_keys("ann0") + c.list_keys("ann1")) == 60
    for answer in sorted(answers, key=lambda a: a.status)[59:]:
        refused(answer, "owner.")
    shows(c.hosts[1], "kofn_user_used_bytes", 6000, 'user="ann"')
    store.put("not hers", 7000)


def test_bad_input(c):
    """a wrong name, size or option says what is wanted"""
    for size in ("-1", "1.5", "1,5GB", "GB", "9999PiB", "1e9", "5 XB", "9" * 30):
        assert "a size such as" in kofn(c, "quota", "set", "--bucket", B, f"--bytes={size}", ends=2), size
    for words, ends, *args in (("whole number", 2, "set", "--bucket", B, "--objects", "1kB"),
                               ("no such bucket", 2, "list", "--bucket", "a&b"),
                               ("no such user", 2, "clear", "--user", "bob"),
                               ("either --bucket", 2, "set", B, "1GB"),
                               ("needs --bytes", 2, "set", "--bucket", B)):
        assert words in kofn(c, "quota", *args, ends=ends), args
    for query in ("", "bytes=1", f"bucket={B}", f"bucket={B}&byte=1", f"bucket={B}%00&bytes=1", f"bucket={B}&bytes"):
        assert c.hosts[0].request_admin("PUT", f"/admin/v1/quota?{query}")[0] == 400, query
