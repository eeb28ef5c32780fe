"""test_import_drives.py: `kofn import --from-drives` on drives that a real MinIO has written.

  fill MinIO -> walk it through S3 -> stop it -> damage its drives -> import -> walk kofn in the same way"""
import contextlib
import json
import shutil
import subprocess

import pytest

import minio_volume as volume
import real_minio
from minio_volume import COMPRESSION, KMS, file_hashes, import_drives, noise, put
from real_minio import PORT
from wire import expect, running

pytestmark = [pytest.mark.slow, real_minio.needed, pytest.mark.unshare("--net", "--mount")]


def fill(minio):
    volume.fill_objects(minio)
    volume.fill_settings(minio)
    return volume.walk(PORT)


def flip(path, share):
    data = bytearray(path.read_bytes())
    if data:
        data[int((len(data) - 1) * share)] ^= 1
    path.write_bytes(data)


@contextlib.contextmanager
def read_only(folder):
    subprocess.run(["mount", "--bind", "-o", "ro", folder, folder], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", folder], check=True)


def check_import(c, work, drives, expected):
    """Returns the report of the import."""
    before = file_hashes(work / "drives")
    volume.add_root_pair(c, work)
    assert "It fits" in import_drives(c, work, *drives, "--plan")
    report = import_drives(c, work, *drives)
    found = volume.walk(c.hosts[0].s3_port)
    for name in expected | found:
        assert found.get(name) == expected.get(name), name
    assert b">300<" in c.request("GET", "/history?lifecycle").body
    assert b">team<" in c.request("GET", "/plain?tagging").body
    assert str(1 << 30) in json.dumps(c.hosts[0].admin_json("/admin/v1/quota"))
    again = json.loads(import_drives(c, work, *drives, "--delete", "--json").stdout)
    assert not (again["changes"] or again["total"]["versions_copied"] or again["total"]["versions_deleted"]), again
    import_drives(c, work, *drives, "--verify=bytes")
    assert file_hashes(work / "drives") == before
    return report


def test_one_drive(work):
    drive = work / "drives"
    with real_minio.started(work, volumes=[drive], **COMPRESSION) as minio:
        expected = fill(minio)
    with running("1 host") as c:
        with read_only(drive):
            assert "Nothing is left behind" in check_import(c, work, [drive], expected)
        with real_minio.started(work, volumes=[drive], **COMPRESSION) as minio:
            assert "MinIO is still running" in import_drives(c, work, drive, ends=2)
            minio.import_into(c, "--verify")


def test_four_drives_with_two_faults(work):
    drives = work / "drives/{1...4}"
    with real_minio.started(work, volumes=[drives], **COMPRESSION, **KMS) as minio:
        expected = fill(minio)
    shutil.rmtree(work / "drives/2")
    for n, path in enumerate(sorted((work / "drives/3").rglob("*"))):
        if path.is_file() and path != work / "drives/3/.minio.sys/format.json":
            flip(path, (0.2, 0.6, 1)[n % 3])
    with running("1 host", cipher_keys=["main"]) as c:
        assert "lacks 3 of its 4 drives" in import_drives(c, work, work / "drives/1", ends=2)
        assert "cannot be decrypted" in import_drives(c, work, drives, ends=2, MINIO_KMS_SECRET_KEY="")
        report = check_import(c, work, [drives], expected)
        assert "lacks 1 of its 4 drives" in report and "it fails its hash" in report, report


def test_drives_that_disagree(work):
    drives = [work / f"d{n}" for n in range(1, 5)]
    with real_minio.started(work, volumes=["d{1...4}"]) as minio:
        put("/box")
        for key in ("deleted", "replaced", "undecided", "lost", "scattered"):
            put(f"/box/{key}", noise(4 << 20))
        shutil.copytree(drives[0] / "box", work / "stale")
        minio.ask("DELETE", "/box/deleted")
        put("/box/replaced", b"new")
    shutil.copytree(work / "stale", drives[0] / "box", dirs_exist_ok=True)
    for n, drive in enumerate(drives):
        flip(next(drive.glob("box/scattered/*/part.1")), n / 3)
    for drive in drives[1:]:
        flip(drive / "box/undecided/xl.meta", 0.5)
        flip(next(drive.glob("box/lost/*/part.1")), 1)
    with running("1 host", cipher_keys=["main"]) as c:
        report = import_drives(c, work, *drives, ends=1)
        assert "box/undecided, version null: only 1 of 4 drives agree" in report
        assert "box/lost, version null: too few shards are intact" in report
        assert "only 1 of 4 drives have version null of box/deleted" in report
        assert {key: c.get("box", key).body for key in c.list_keys("box")} == {
            "replaced": b"new", "scattered": noise(4 << 20)}
        for drive in drives[1:]:
            shutil.rmtree(drive / "box/scattered")
        assert "do not agree that it was deleted" in import_drives(c, work, *drives, "--delete", ends=1)
        expect(c.head("box", "scattered"), 200)


def test_damaged_parity_and_lost_versions_are_reported(work):
    drives = [work / f"d{n}" for n in range(1, 5)]
    with real_minio.started(work, volumes=["d{1...4}"]):
        put("/box")
        put("/box/key", noise(4 << 20))
    parts = [next(drive.glob("box/key/*/part.1")) for drive in drives]
    for n, part in enumerate(parts):  # Each block has one bad shard, so two of those are parity that no read needs.
        flip(part, n / 3)
    with running("1 host", cipher_keys=["main"]) as c:
        report = import_drives(c, work, *drives)
        assert all(f"{part}: it fails its hash" in report for part in parts), report
        for lost in ("box/key", "box"):
            for drive in drives[1:]:
                shutil.rmtree(drive / lost)
            assert "left: source drives: only 1 of 4 drives have" in import_drives(c, work, *drives, "--plan", ends=1)


def test_sets_and_pools(work):
    pools = [work / "drives/a{1...10}", work / "drives/b{1...5}"]
    with real_minio.started(work, volumes=pools, MINIO_ERASURE_SET_DRIVE_COUNT="5") as minio:
        expected = fill(minio)
    for name in ("a1", "a2", "a8", "b3", "b5"):
        assert list((work / "drives" / name).glob("[a-z]*/**/xl.meta")), "every set must have objects"
        shutil.rmtree(work / "drives" / name)
    with running("1 host") as c:
        for pool in pools:
            assert "MinIO has 2 pools" in import_drives(c, work, pool, ends=2)
        check_import(c, work, pools[::-1], expected)
