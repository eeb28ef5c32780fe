"""test_store_encryption.py: encrypted objects at a mock store that cannot encrypt, or then takes less metadata."""
import itertools

import pytest

import sites
from cluster import Cluster
from odd_pair import Pair
from odd_store import SSE, Bucket, error, odd_store
from scratch import scratch
from uploads import Upload
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(100)]

ENCRYPTED = {SSE: "AES256"}
STAMP = "x-amz-meta-kofn-source"


@pytest.fixture
def p():
    with odd_store() as odd, scratch() as directory, \
            Cluster(directory, hosts=1, drives_per_host=3, cipher_keys=["one"]) as c:
        sites.add_remotes(c, {"name": "odd", "url": odd.url, "access_key": "odd", "secret_key": "12345678"})
        yield Pair(c.start(), odd)


@pytest.mark.parametrize("refuses", [False, True], ids=["ignores", "refuses"])
def test_a_store_that_cannot_encrypt_is_not_asked_for_each_key(p, refuses):
    """A transient failure is retried in every round, and so counts them."""
    def habit(r):
        if r.method == "PUT" and r.key == "clock":
            return error(409, "Busy")
        return refuses and SSE in r.headers and not p.far.encrypts and error(501, "NotImplemented")

    def asked():
        return sum("secret" in r.key + r.query.get("prefix", "") for r in p.requests)

    def rounds(count):
        goal = p.writes("clock") + count
        eventually("rounds of retries", lambda: p.writes("clock") >= goal, timeout=100)

    p.habit, p.far.encrypts, p.far.page_sizes = habit, False, itertools.repeat(1000)
    for n in range(19):
        p.put(f"secret{n:02}", b"x", ENCRYPTED)
    p.put("clock", b"x")
    p.run("add")
    eventually("the scan", lambda: f"finished the full scan for odd/{p.name}" in p.c.hosts[0].log_text())
    rounds(2)  # The first tries every key.
    before = asked()
    rounds(2)
    assert asked() - before < 19 and not p.copies()
    p.far.encrypts = True
    eventually("a later test succeeds", lambda: len(p.copies()) == 19, timeout=100)


@pytest.mark.parametrize("opaque_etags", [False, True])
def test_an_object_that_fits_only_without_the_stamp(p, opaque_etags):
    """With encryption, B2 has 2,048 bytes for the name and the metadata together."""
    def habit(r):
        size = len(r.key) + sum(len(k) + len(v) for k, v in r.headers.items() if k.startswith("x-amz-meta-"))
        return SSE in r.headers and size > 2048 and error(400, "MetadataTooLarge")

    def add(v):
        v.etag = v.etag[::-1] if opaque_etags and "-" not in v.etag else v.etag
        return Bucket.add(p.far, v)

    p.habit, p.far.add, full = habit, add, ENCRYPTED | {"x-amz-meta-m": "x" * 1800}
    p.run("add")
    for key in "k", "k" * 200:
        p.put(key, b"bytes", full)
    upload = Upload(p.c, p.name, "p" * 200, headers=full)
    upload.put(1, b"bytes")
    expect(upload.complete(), 200)
    p.run("wait")
    copies = list(p.far.versions)
    assert {v.key: STAMP in v.headers for v in copies} == {"k": True, "k" * 200: False, "p" * 200: False}
    p.run("resync", "wait", "verify")
    assert all(a is b for a, b in zip(p.far.versions, copies, strict=True)), "a scan sends nothing again"
    p.put("k" * 300, b"bytes", full)
    assert "cannot hold it" in p.run("wait", ends=1)
