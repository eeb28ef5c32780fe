"""test_upload_limits.py: an upload that has begun can be completed."""
import base64
import hashlib
import zlib

import pytest

from reloading import hook, keys, reload
from sse import KMS, client_key
from uploads import Upload, code_of
from webhooks import Receiver, rule, set_rules
from wire import expect, running

VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
RETENTION = ("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
             "<Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
PART = b"part"
EVERYTHING = KMS | {"x-amz-tagging": "a=b", "x-amz-meta-a": "b", "x-amz-object-lock-legal-hold": "ON",
                    "x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT"}


def base64_of(data):
    return base64.b64encode(data).decode()


@pytest.fixture(scope="module")
def c():
    """The bucket `busy` adds a retention and the note of twelve events to each object."""
    with running("1 host", server="workers: 1") as c:
        webhooks = [hook(Receiver(), name=f"hook{i}") for i in range(12)]
        reload(c.hosts, encryption=keys(c, "k2"), webhooks=webhooks)
        c.make_bucket("plain")
        c.make_bucket("busy", headers={"x-amz-bucket-object-lock-enabled": "true"})
        md5 = {"Content-MD5": base64_of(hashlib.md5(RETENTION.encode()).digest())}
        expect(c.request("PUT", "/busy?object-lock", RETENTION, md5), 200)
        expect(set_rules(c, "busy", *(rule(f"hook{i}", more=f"<Id>{i:0255}</Id>") for i in range(12))), 200)
        yield c


def test_headers_beyond_a_row(c):
    headers = {"Content-Disposition": "d" * 20000}
    expect(c.put("plain", "k", PART, headers=headers), 400, "MetadataTooLarge")
    expect(c.request("POST", "/plain/k?uploads", b"", headers), 400, "MetadataTooLarge")


@pytest.mark.parametrize(("bucket", "more", "least"), [
    ("plain", {}, 14000), ("plain", client_key("a"), 13500), ("busy", EVERYTHING, 9000)])
def test_the_largest_headers_complete(c, bucket, more, least):
    def begins(size):
        answer = c.request("POST", f"/{bucket}/k?uploads", b"", more | {"Content-Disposition": "d" * size})
        return answer.status == 200 or not expect(answer, 400, "MetadataTooLarge")

    size = 0
    for bit in reversed(range(14)):
        size += begins(size + (1 << bit)) << bit
    assert size >= least
    upload = Upload(c, bucket, "k", more | {"Content-Disposition": "d" * size})
    secret = {name: value for name, value in more.items() if "customer" in name}
    checksum = {"x-amz-checksum-crc32": base64_of(zlib.crc32(PART).to_bytes(4))}
    upload.parts[1] = expect(upload.ask("PUT", "partNumber=1", PART, secret | checksum), 200).headers["ETag"]
    assert code_of(upload.complete(headers={"If-None-Match": '"other"', "User-Agent": "u" * 600})) is None
    got = expect(c.get(bucket, "k", headers=secret), 200)
    assert got.body == PART and len(got.headers["Content-Disposition"]) == size
