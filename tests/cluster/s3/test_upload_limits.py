"""test_upload_limits.py: an upload that has begun can be completed, and can be aborted on full drives."""
import base64
import hashlib
import re
import zlib

import pytest

from cluster import SWITCHES
from reloading import hook, keys, reload
from sse import KMS, client_key
from uploads import Upload, code_of
from webhooks import Receiver, rule, set_rules
from wire import Wire, auth_line, eventually, expect, head, running, xml_of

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


def undecided(host):
    page = host.request_admin("GET", "/metrics")[1].decode()
    return sum(map(int, re.findall(r"^kofn_drive_undecided_rows\S* (\d+)", page, re.M)))


def interrupt_completions(c, uploads):
    """The host dies when its three drives have the registers in the state `completing`, and none has an object."""
    (host,) = c.hosts
    c.stop()
    host.start({"KOFN_TEST_STOP_AFTER_ACCEPTS": "3", "KOFN_TEST_NO_SWEEP": "1"})
    c.wait_ready()
    before, wires = undecided(host), [Wire(host.s3_port) for _ in uploads]
    for wire, upload in zip(wires, uploads, strict=True):
        body = upload.listing().encode()
        wire.send(head("POST", upload.path(f"uploadId={upload.id}"), auth_line(c), f"Content-Length: {len(body)}"))
        wire.send(body)
    eventually("the registers are written", lambda: undecided(host) == before + 3 * len(uploads))
    host.kill()
    for wire in wires:
        wire.close()


@pytest.mark.parametrize("inline_max", ["16KiB", "0"])  # Without it, a manifest lies in a segment.
def test_abort_on_full_drives(inline_max):
    """In a versioned bucket, the abort finishes the completion as usual."""
    with running("1 host", binary=SWITCHES, server="workers: 1", settings=f"inline_max: {inline_max}") as c:
        for bucket in ("plain", "versioned"):
            c.make_bucket(bucket)
        expect(c.request("PUT", "/versioned?versioning", VERSIONING), 200)
        uploads = [Upload(c, bucket, key) for bucket in ("plain", "versioned") for key in ("new", "old", "overtaken")]
        for upload in uploads:
            upload.put(1, PART)
            expect(c.put(upload.bucket, "old", b"old"), 200)
        interrupt_completions(c, uploads)
        c.settings += "\nreserve_bytes: 1000TiB"
        c.write_config(c.hosts[0])
        c.start(wait="read")
        for bucket in ("plain", "versioned"):
            eventually("a refusal", lambda bucket=bucket: c.put(bucket, "more", PART).status == 507)
            expect(c.delete(bucket, "overtaken"), 204)

        assert [upload.abort().status for upload in uploads] == [204, 204, 204, 404, 404, 204]
        found = [c.get(upload.bucket, upload.key) for upload in uploads]
        assert [a.body if a.status == 200 else a.status for a in found] == [404, b"old", 404, PART, PART, 404]
        for bucket in ("plain", "versioned"):
            assert xml_of(c.request("GET", f"/{bucket}?uploads")).find("Upload") is None
            expect(c.put(bucket, "more", PART), 507)
