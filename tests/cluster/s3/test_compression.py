"""test_compression.py: objects take less space, and neither clients nor repairs notice."""
import base64
import hashlib
import json
import random
import shutil
import zlib

import pytest

from contents import web_log
from heal_bed import B, away, metric, stored, whole
from move_bed import move
from program import kofn
from rescue_bed import Rescue
from sse import S3
from uploads import Upload, code_of
from wire import eventually, expect, xml_of

pytestmark = [pytest.mark.slow, pytest.mark.seconds(25)]

TEXT = web_log(6 << 20)
NOISE = random.Random(1).randbytes(5 << 20)
PARTS = (TEXT, NOISE, TEXT[:5 << 20], TEXT[:70_000])
BODIES = {"small": TEXT[:40_000], "medium": TEXT[:1_500_000], "large": TEXT, "parts": b"".join(PARTS)}


@pytest.fixture(scope="module")
def store():
    with stored(pools=[("default", "2+1", ""), ("other", "1+2", ", stripe_unit: 16KiB")]) as (_, store):
        yield store


@pytest.fixture(scope="module")
def c(store):
    return store.c


def info(c, bucket):
    return json.loads(kofn(c, "bucket", "info", bucket, "--json").stdout)


def saving(c, bucket, size):
    """Returns the saved share, once the bucket holds so many bytes."""
    whole(c)
    eventually("the count", lambda: (info(c, bucket)["holds"] or {}).get("bytes") == size)
    return info(c, bucket)["saved_bytes"] / size


def fill(c, bucket, headers=None):
    for key in ("small", "medium", "large"):
        expect(c.put(bucket, key, BODIES[key], headers=headers), 200)
    upload = Upload(c, bucket, "parts", headers)
    for number, part in enumerate(PARTS, 1):
        upload.put(number, part)
    assert code_of(upload.complete()) is None
    return saving(c, bucket, sum(map(len, BODIES.values())))


def check(c, bucket, host=0):
    r = random.Random(2)
    for key, body in BODIES.items():
        assert expect(c.get(bucket, key, host=host), 200).body == body
        for _ in range(8):
            first, last = sorted(r.randrange(len(body)) for _ in range(2))
            got = c.get(bucket, key, host=host, headers={"Range": f"bytes={first}-{last}"})
            assert expect(got, 206).body == body[first:last + 1]


def test_clients_see_the_original(c):
    assert fill(c, B) > .6
    check(c, B, host=1)
    crc = base64.b64encode(zlib.crc32(TEXT).to_bytes(4)).decode()
    expect(c.put(B, "large", TEXT, headers={"x-amz-checksum-crc32": "AAAAAA=="}), 400)
    expect(c.put(B, "large", TEXT, headers={"x-amz-checksum-crc32": crc}), 200)
    expect(c.request("PUT", f"/{B}/large?tagging", "<Tagging><TagSet></TagSet></Tagging>"), 200)
    head = expect(c.head(B, "large"), 200).headers
    assert (head["etag"], head["content-length"]) == (f'"{hashlib.md5(TEXT).hexdigest()}"', str(len(TEXT)))
    assert f"<Size>{len(TEXT)}</Size>".encode() in c.request("GET", f"/{B}?prefix=large").body
    assert expect(c.request("GET", f"/{B}/parts?partNumber=3"), 206).body == PARTS[2]
    assert expect(c.get(B, "large"), 200).body == TEXT


@pytest.mark.after("test_clients_see_the_original")
def test_the_saving_is_shown_and_follows_deletions(c):
    assert "compression: on for unencrypted objects; it saves " in kofn(c, "bucket", "info", B)
    eventually("the status", lambda: "saved by compression" in kofn(c, "status", ends=None))
    eventually("the metric", lambda: metric(c.hosts[0], "kofn_bucket_saved_bytes") == info(c, B)["saved_bytes"])
    c.make_bucket("copies")
    expect(c.put("copies", "noise", NOISE), 200)
    expect(c.put("copies", "copy", b"", headers={"x-amz-copy-source": f"/{B}/large"}), 200)
    upload = Upload(c, "copies", "open")
    expect(c.request("PUT", f"/copies/open?partNumber=1&uploadId={upload.id}",
                     headers={"x-amz-copy-source": f"/{B}/parts", "x-amz-copy-source-range": "bytes=5-1000004"}), 200)
    assert saving(c, "copies", len(NOISE + TEXT) + 10**6) > .46
    assert expect(c.get("copies", "copy"), 200).body == TEXT
    expect(c.delete("copies", "copy"), 204)
    expect(c.request("DELETE", f"/copies/open?uploadId={upload.id}"), 204)
    assert saving(c, "copies", len(NOISE)) == 0


def test_a_bucket_can_turn_it_off(c):
    c.make_bucket("plain")
    assert "on, off or all" in kofn(c, "bucket", "set", "plain", "--compression", "zstd", ends=2)
    kofn(c, "bucket", "set", "plain", "--compression", "off")
    assert fill(c, "plain") == 0
    assert "compression: " in kofn(c, "catalog", "export") and info(c, "plain")["compression"] == "off"
    kofn(c, "bucket", "set", "plain", "--compression", "on")
    assert "compression" not in info(c, "plain")["settings"]


@pytest.mark.after("test_clients_see_the_original")
def test_heal_and_a_move_see_ordinary_bytes(c):
    c.make_bucket("healed")
    c.make_bucket("orphans")
    expect(c.put("orphans", "orphan", TEXT), 200)
    with away(c, c.hosts[2]):
        for key, body in BODIES.items():
            expect(c.put("healed", key, body), 200)
    whole(c)
    with away(c, c.hosts[1]):
        check(c, "healed")
    whole(c)
    before = info(c, B)["saved_bytes"]
    move(c, "other", B)
    check(c, B)
    eventually("the same saving", lambda: info(c, B)["saved_bytes"] == before)


@pytest.mark.after("test_a_bucket_can_turn_it_off")
def test_encrypted_objects_only_on_request(c):
    c.stop()
    c.cipher_keys = ("k1",)
    for host in c.hosts:
        c.write_config(host)
    c.start()
    c.make_bucket("secret")
    assert fill(c, "secret", S3) == 0
    c.make_bucket("asked")
    kofn(c, "bucket", "set", "asked", "--compression", "all")
    assert fill(c, "asked") > .6
    check(c, "asked")
    replace = {"x-amz-metadata-directive": "REPLACE", "x-amz-meta-a": "1"}
    etag = expect(c.head("asked", "parts"), 200).headers["ETag"]
    for bucket, key in ("asked", "parts"), ("asked", "large"), ("plain", "large"):
        answer = expect(c.put(bucket, key, b"", headers=replace | {"x-amz-copy-source": f"/{bucket}/{key}"}), 200)
        head = expect(c.head(bucket, key), 200).headers
        assert head["x-amz-server-side-encryption"] == answer.headers["x-amz-server-side-encryption"] == "AES256"
        assert head["x-amz-meta-a"] == "1" and xml_of(answer).findtext("ETag") == head["ETag"]
    assert expect(c.head("asked", "parts"), 200).headers["ETag"] == etag, "the parts were written again"
    assert expect(c.get("plain", "large"), 200).body == TEXT
    move(c, "other", "asked")
    check(c, "asked")


@pytest.mark.after("test_heal_and_a_move_see_ordinary_bytes", "test_encrypted_objects_only_on_request")
def test_rescue(c):
    whole(c)
    c.stop()
    drives = [host.drives[0] for host in c.hosts[1:]]
    for bucket in (B, "healed", "asked"):
        Rescue(drives, "--bucket", bucket, "--config", c.hosts[0].config).has(BODIES)
    for drive in drives:
        shutil.rmtree(drive / "index")
    assert Rescue(drives, "--leftovers", status=None).leftovers["orphan"] == TEXT
