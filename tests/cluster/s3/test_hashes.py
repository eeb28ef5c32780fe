"""test_hashes.py: hashes that run side by side, or that a copy takes from its source, are those of the bytes."""
import concurrent.futures
import hashlib
import random
import time

import pytest

from cluster import Cluster
from program import kofn
from scratch import scratch
from sse import KMS, S3, client_key, source_key
from uploads import BIG, PART, Upload, code_of
from wire import expect, xml_of

B = "hashes"
DATA = BIG[2][:70_000]
IMPORTED = {"x-kofn-import-time": "2020-01-01T00:00:00Z", "x-kofn-import-etag": "ab" * 16}
NO_SHA_EXTENSIONS = ["env", "OPENSSL_ia32cap=~0:~0x20000000"]


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, 1, 3, cipher_keys=["k1", "k2"], prefixes=[NO_SHA_EXTENSIONS]) as c:
        c.start().make_bucket(B)
        expect(c.request("PUT", f"/{B}?versioning",
                         "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
        yield c


def etag_of(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


def copy(c, key, headers=None):
    answer = c.put(B, "copy", b"", headers={"x-amz-copy-source": f"{B}/{key}", **(headers or {})})
    return xml_of(expect(answer, 200)).findtext("ETag")


def check_copies(c, key, data, ranges=(), headers=None):
    assert copy(c, key, headers) == etag_of(data) and c.get(B, "copy").body == data
    up = Upload(c, B, "copy")
    for number, (first, end) in enumerate([(0, len(data)), *ranges], 1):
        expect(up.copy(number, f"{B}/{key}", f"bytes={first}-{end - 1}", headers), 200)
        assert up.parts[number] == etag_of(data[first:end]), (first, end)
    assert code_of(up.complete([number])) is None and c.get(B, "copy").body == data[first:end]


@pytest.mark.parametrize("written, read", [({}, {}), (S3, {}), (KMS, {}), (client_key("a"), source_key("a")),
                                           (IMPORTED, {})], ids=["plain", "s3", "kms", "client", "imported"])
def test_copy_of_an_object(c, request, written, read):
    """A copy's ETag is its MD5, even if the source's only looks like one."""
    key = request.node.callspec.id
    expect(c.put(B, key, DATA, headers=written), 200)
    check_copies(c, key, DATA, [(0, len(DATA) - 1), (1, len(DATA))], read)


def test_encrypted_copy_hides_its_md5(c):
    expect(c.put(B, "open", DATA), 200)
    assert etag_of(DATA) not in (copy(c, "open", KMS), copy(c, "open", client_key("a")))


def test_copy_of_a_restored_import(c):
    """A restored version keeps the other store's ETag, also through a second restore and a change of its tags."""
    expect(c.put(B, "restored", DATA, headers=IMPORTED), 200)
    for _ in range(2):
        time.sleep(0.003)
        then = f"@{time.time():.3f}"
        time.sleep(0.003)
        expect(c.delete(B, "restored"), 204)
        kofn(c, "bucket", "restore", B, "--at", then)
        expect(c.request("PUT", f"/{B}/restored?tagging", "<Tagging><TagSet/></Tagging>"), 200)
        assert c.head(B, "restored").headers["ETag"] == f'"{"ab" * 16}"'
        check_copies(c, "restored", DATA)


@pytest.mark.parametrize("headers", [{}, KMS], ids=["plain", "kms"])
def test_copy_of_parts(c, headers):
    """Only a range that is exactly one part has that part's MD5."""
    up = Upload(c, B, "parts", headers)
    up.put(3, BIG[0])
    up.put(7, DATA)
    assert code_of(up.complete()) is None
    end = PART + len(DATA)
    check_copies(c, "parts", BIG[0] + DATA,
                 [(0, PART), (1, PART + 1), (0, len(DATA)), (PART - 1, end - 1), (PART, end - 1), (PART, end)])


def test_signed_bodies_side_by_side(c):
    """Of many bodies at once, exactly those with a wrong SHA-256 are refused."""
    def put(number):
        body = BIG[1][number:random.Random(number).randrange(40_000, 3_000_000)]
        wrong = number % 3 == 0
        claim = {"x-amz-content-sha256": hashlib.sha256(body[wrong:]).hexdigest()}
        answer = c.put(B, f"signed/{number}", body, headers=claim | (S3 if number % 2 else {}))
        if wrong:
            expect(answer, 400, "XAmzContentSHA256Mismatch")
        else:
            assert expect(answer, 200).headers["ETag"] == etag_of(body)

    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        list(pool.map(put, range(24)))
