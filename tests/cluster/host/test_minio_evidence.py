"""What proves the bytes that kofn reads from MinIO's drives: an ETag, a checksum, or MinIO's parity."""
import shutil

import pytest

import real_minio
from minio_shards import FALSE, FALSE_OF_PARTS, OPAQUE, first_shards, misnumbered
from minio_swap import FOUR, Swapped, contents, fill_box
from minio_volume import MIB, VERSIONING, crc32, import_drives, noise, put, put_parts, s3
from real_minio import PORT
from wire import running

pytestmark = [pytest.mark.slow, real_minio.needed, pytest.mark.unshare("--net", "--mount")]
SIX = "data{1...6}"
ETAGS = {"md5": {}, "opaque": OPAQUE, "false": FALSE, "false-1": FALSE_OF_PARTS}
KEYS = (*ETAGS, "checksum")
BODY = noise(MIB + 600_000)


def read(path, version):
    headers, body = s3(PORT, "GET", path, {"versionId": version} if version else {})
    return headers["etag"], headers.get("x-amz-meta-mtime"), body


def arrived(c):
    answers = {key: c.get("box", key) for key in KEYS}
    assert all(answer.status == 404 or answer.body == BODY for answer in answers.values())
    return {key for key, answer in answers.items() if answer.status == 200}


def fill_with_each_etag(work, volumes, **env):
    with real_minio.started(work, volumes=[volumes], **env):
        put("/box")
        for key, headers in ETAGS.items():
            put(f"/box/{key}", BODY, headers)
        put("/box/checksum", BODY, FALSE | {"x-amz-checksum-crc32": crc32(BODY)})


@pytest.mark.parametrize(("volumes", "lost"), [(FOUR, []), (SIX, ["data2"])], ids=["four", "five-of-six"])
def test_replaced_metadata(work, volumes, lost):
    host = Swapped(work, volumes)
    with host.minio():
        put("/box")
        put("/history")
        s3(PORT, "PUT", "/history", {"versioning": ""}, (VERSIONING % "Enabled").encode())
        versions = [(path, misnumbered(path, noise(size), headers))
                    for name, headers in ETAGS.items() for size in (5000, 600_001)
                    for path in (f"/box/{name}-{size}", f"/history/{name}")]
        put_parts("/box/parts", {1: noise(5 * MIB + 1), 2: noise(9)}, {})
        put("/box/parts", headers={"x-amz-copy-source": "/box/parts", "x-amz-metadata-directive": "REPLACE"})
        original = {version: read(*version) for version in (*versions, ("/box/parts", None))}
    for name in lost:
        shutil.rmtree(work / name)
    with host.serving():
        assert [version for version in original if read(*version) != original[version]] == []
        assert "not verified" not in host.log_text()


def test_many_false_etags_on_one_drive(work):
    host = Swapped(work)
    objects = {f"key{n}": noise(1000 + n) for n in range(40)}
    with host.minio():
        fill_box({})
        for key, body in objects.items():
            put(f"/box/{key}", body, FALSE_OF_PARTS)
    with host.serving():
        assert contents() == objects


@pytest.mark.parametrize(("volumes", "parity"), [(FOUR, 2), (SIX, 3), (FOUR, 1)], ids=["2+2", "3+3", "3+1"])
def test_swapped_shards(work, volumes, parity):
    """Each file has the right hashes. With three data shards, the first parity does not show the swap either."""
    fill_with_each_etag(work, volumes, MINIO_STORAGE_CLASS_STANDARD=f"EC:{parity}")
    for key in KEYS:
        first, second = first_shards(work, f"/box/{key}", BODY)
        first.rename(work / "shard")
        second.rename(first)
        (work / "shard").rename(second)
    said = Swapped(work, volumes).refusal()
    assert {key for key in KEYS if f"failed: object box/{key}," not in said} == ({"opaque"} if parity == 1 else set())
    assert ("box/opaque are not verified" if parity == 1 else "box/opaque does not agree with its parity") in said


def test_one_shard_in_the_wrong_place(work):
    fill_with_each_etag(work, FOUR)
    for key in KEYS:
        shutil.copy(*first_shards(work, f"/box/{key}", BODY))
    host = Swapped(work, FOUR)
    with host.serving():
        assert contents() == dict.fromkeys(KEYS, BODY)
        assert "it contradicts the other shards" in host.log_text()


def test_no_spare_shard(work):
    fill_with_each_etag(work, FOUR)
    for name in ("data1", "data4"):
        shutil.rmtree(work / name)
    with running("1 host") as c:
        for words in ([], ["--verify=bytes"]):
            said = import_drives(c, work, work / FOUR, *words, ends=1)
            assert said.count("are not verified") == 1 and "version null of box/opaque are not verified" in said
        assert arrived(c) == {"md5", "opaque", "checksum"}
