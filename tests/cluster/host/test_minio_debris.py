"""What kills and offline drives leave on MinIO's volume is a note, unless it may hide acknowledged data."""
import hashlib
import os
import re
import shutil

import pytest

import real_minio
from minio_history import offline
from minio_swap import FOUR, Swapped, accepting, contents, fill_box
from minio_volume import COMPRESSION, MIB, VERSIONING, noise, prose, put, put_parts, s3
from real_minio import PORT
from sign import quote
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(150), real_minio.needed, pytest.mark.unshare("--net", "--mount")]
REDUCED = {"x-amz-storage-class": "REDUCED_REDUNDANCY"}  # 3+1 instead of 2+2
HOLD = {"legal-hold": ""}


def undo(work, path, *drives):
    """Gives some drives the directory back that they had when the volume was saved."""
    for n in drives:
        shutil.rmtree(work / f"data{n}/{path}", ignore_errors=True)
        if (work / f"saved/data{n}/{path}").exists():
            shutil.copytree(work / f"saved/data{n}/{path}", work / f"data{n}/{path}")


def test_deletions_while_a_drive_was_offline(work):
    host = Swapped(work, FOUR)
    with host.minio():
        fill_box({"deleted": b"old", "kept": b"kept"})
        put("/half")
        put("/gone")
        put("/gone/key", b"old")
    with offline([work / "data4"]), host.minio():
        s3(PORT, "DELETE", "/box/deleted")
        for path in ("/gone/key", "/gone", "/half"):
            s3(PORT, "DELETE", path)
    for n in (1, 2, 3):  # MinIO's healing may or may not have made the directories again.
        shutil.rmtree(work / f"data{n}/gone", ignore_errors=True)
        (work / f"data{n}/half").mkdir(exist_ok=True)
    with host.serving():
        assert contents() == {"kept": b"kept"} and contents("half") == {}
        assert b"gone" not in s3(PORT, "GET", "/")[1]
        assert "only 1 of 4 drives have version null of box/deleted" in host.log_text()


def test_unfinished_writes_and_deletions(work):
    host = Swapped(work, FOUR)
    with host.minio():
        fill_box({"tie": b"old", "begun": b"old", "emptied": noise(MIB), "torn": b"old"})
        put("/box/copied", noise(MIB), REDUCED)
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        put("/locked/key", b"held")
        for drive in work.glob("data?"):
            shutil.copytree(drive, work / "saved" / drive.name, ignore=shutil.ignore_patterns(".minio.sys"))
        for key in ("tie", "begun"):
            put(f"/box/{key}", b"new")
        put("/box/half", b"new", REDUCED)
        put("/box/copied", headers=REDUCED | {"x-amz-copy-source": "/box/copied",
                                              "x-amz-metadata-directive": "REPLACE"})
        s3(PORT, "PUT", "/locked/key", HOLD, b"<LegalHold><Status>ON</Status></LegalHold>")
    for path in ("box/tie", "box/half", "box/copied", "locked/key"):
        undo(work, path, 3, 4)
    undo(work, "box/begun", 2, 3, 4)
    for part in work.glob("data[123]/box/emptied/*/part.1"):
        shutil.rmtree(part.parent)
    for n, size in enumerate((0, 0, 50, 0), 1):
        os.truncate(work / f"data{n}/box/torn/xl.meta", size)
    os.truncate(work / "data4/box/torn/xl.meta", 400)  # Its bytes are now zeros.
    expected = {"tie": b"new", "begun": b"old", "copied": noise(MIB)}
    with host.serving():
        assert contents() == expected and b">ON<" in s3(PORT, "GET", "/locked/key", HOLD)[1]
        for words in ("version null of box/begun", "version null of box/half", "data of version null of box/emptied",
                      "box/torn is empty or truncated on 4 of 4", "disagree on the lock"):
            assert words in host.log_text()
    with host.minio():
        listed = s3(PORT, "GET", "/box")[1].decode()  # In a tie, a GET goes by the drives that answer first.
        assert all(hashlib.md5(body).hexdigest() in listed for body in expected.values())
        assert s3(PORT, "GET", "/box/begun")[1] == b"old" and s3(PORT, "GET", "/box/copied")[1] == noise(MIB)
        assert b">ON<" in s3(PORT, "GET", "/locked/key", HOLD)[1]
        for key in ("half", "emptied", "torn"):
            assert real_minio.request(PORT, real_minio.ROOT, "GET", f"/box/{key}")[0] >= 404


def retention(mode, year):
    return {"retention": ""}, (f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{year}-01-01T00:00:00Z"
                               "</RetainUntilDate></Retention>").encode()


def lock(key, change):
    s3(PORT, "PUT", f"/locked/{key}", *change, {"x-amz-bypass-governance-retention": "true"})


def test_a_repeated_migration_adds_the_retention_of_the_first_drive(work):
    host = Swapped(work, FOUR)
    with host.minio():
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        put("/locked/key", b"1")
    with host.serving():
        assert contents("locked") == {"key": b"1"}
    with host.minio():
        lock("key", retention("COMPLIANCE", 2070))
        for drive in work.glob("data?"):
            shutil.copytree(drive / "locked", work / "saved" / drive.name / "locked")
        lock("key", retention("COMPLIANCE", 2080))
    undo(work, "locked/key", 1, 2)
    with host.serving(**accepting(host.refusal())):
        assert b"2070-01-01" in s3(PORT, "GET", "/locked/key", {"retention": ""})[1]


def test_a_repeated_migration_does_not_lift_a_disputed_hold(work):
    host = Swapped(work, FOUR)
    with host.minio():
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        put("/locked/key", b"1")
        for drive in work.glob("data?"):
            shutil.copytree(drive / "locked", work / "saved" / drive.name / "locked")
        lock("key", (HOLD, b"<LegalHold><Status>ON</Status></LegalHold>"))
    undo(work, "locked/key", 1)
    with host.serving():
        assert b">ON<" in s3(PORT, "GET", "/locked/key", HOLD)[1]
    undo(work, "locked/key", 2)
    host.env["KOFN_MOVE_AGAIN"] = "on"
    with host.serving(**accepting(host.refusal())):
        assert b">ON<" in s3(PORT, "GET", "/locked/key", HOLD)[1]


def test_locks_that_the_first_drive_has_missed(work):
    """A stricter lock on most drives is migrated, and one on half of them is a question."""
    def named(said):
        return dict(found[::-1] for found in re.findall(r"left: .*?: the (.*) of version .*?/(\S+) is left", said))

    on, off = ((HOLD, b"<LegalHold><Status>%s</Status></LegalHold>" % status) for status in (b"ON", b"OFF"))
    short, long = retention("GOVERNANCE", 2070), retention("GOVERNANCE", 2080)
    # Each key has a lock, a change of it, and the drives that miss the change.
    keys = {"held": (short, on, [1]), "longer": (short, long, [1]), "healed": (off, on, [1, 2]),
            "harder": (short, retention("COMPLIANCE", 2070), [1]), "hardly-lifted": (on, off, [2, 3, 4]),
            "begun": (off, on, [1, 2, 3]), "lifted": (on, off, [4]), "half-lifted": (on, off, [3, 4]),
            "half-shortened": (long, short, [3, 4]), "still-held": (on, off, [1]),
            "half-longer": (short, long, [1, 2]), "half-harder": (short, retention("COMPLIANCE", 2070), [1, 2]),
            "traded": (on, off, [1])}
    missed = {"healed": "legal hold", "half-longer": "GOVERNANCE retention until 2080-01-01T00:00:00.000Z",
              "half-harder": "COMPLIANCE retention until 2070-01-01T00:00:00.000Z",
              "traded": "GOVERNANCE retention until 2070-01-01T00:00:00.000Z"}
    host = Swapped(work, FOUR)
    with host.minio():
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        for key, (first, _, _) in keys.items():
            put(f"/locked/{key}", b"1")
            lock(key, first)
        for drive in work.glob("data?"):
            shutil.copytree(drive / "locked", work / "saved" / drive.name / "locked")
        for key, (_, change, _) in keys.items():
            lock(key, change)
        lock("traded", short)  # Now each side has a lock that the other lacks.
    for key, (_, _, drives) in keys.items():
        undo(work, f"locked/{key}", *drives)
    assert named(host.run("minio", "check", work / FOUR, ends=1)) == missed
    said = host.refusal()
    assert named(said) == missed and "would not migrate" in said
    with host.serving(**accepting(said)):
        assert contents("locked") == dict.fromkeys(keys, b"1")
        for key, (query, _), shown in (("held", on, b">ON<"), ("hardly-lifted", on, b">ON<"), ("longer", long, b"2080"),
                                       ("harder", long, b"COMPLIANCE")):
            assert shown in s3(PORT, "GET", f"/locked/{key}", query)[1]
            assert f"locked/{key} gets the lock" in host.log_text()
        assert named(host.run("import", "--objects-only", "--from-drives", work / FOUR, ends=1)) == missed
        kept = re.findall("kept: object locked/(.*?),.*stricter lock", host.run("minio", "remove", ends=1))
        assert set(kept) == set(missed) <= set(os.listdir(work / "data3/locked"))
        assert not (work / "data3/locked/lifted").exists()
        assert re.findall("forced: object locked/(.*?),", host.run("minio", "remove", "--force")) == kept
        assert not list(work.glob("data?/locked"))


def test_lock_in_a_bucket_without_object_lock(work):
    """MinIO 2023 copies a lock into any bucket. Here the files are copied, so that every release gives that state."""
    host = Swapped(work)
    with host.minio():
        put("/box")
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        s3(PORT, "PUT", "/box", {"versioning": ""}, (VERSIONING % "Enabled").encode())
        put("/locked/key", b"held", {"x-amz-object-lock-legal-hold": "ON"})
    shutil.copytree(work / "data/locked/key", work / "data/box/key")
    with host.serving():
        assert contents() == {"key": b"held"} and b">ON<" in s3(PORT, "GET", "/locked/key", HOLD)[1]
        assert "of box/key is left out, because its bucket has no object lock" in host.log_text()


def test_object_that_has_lost_its_mark_of_compression(work):
    """MinIO compresses an upload of any size, but a copy onto itself takes a small one for uncompressed."""
    def spoil():
        for key, headers in (("2+2.txt", {}), ("3+1.txt", REDUCED)):
            put_parts(f"/box/{key}", {1: prose(3000)}, headers)
            put(f"/box/{key}", headers=headers | {"x-amz-copy-source": quote(f"/box/{key}", "/"),
                                                  "x-amz-metadata-directive": "REPLACE"})
        return all(b"S2sTwO" in body for body in contents().values())

    host = Swapped(work, FOUR)
    with host.minio(**COMPRESSION):
        put("/box")
        eventually("MinIO compresses", spoil)  # Its first upload after the start can stay uncompressed.
        expected = contents()
    assert len(expected) == 2
    with host.serving():
        assert contents() == expected and host.log_text().count("has forgotten that it compressed") >= 2
        assert "box/3+1.txt are not verified" in host.log_text()
        assert "box/2+2.txt are not verified" not in host.log_text()


def test_asks_if_a_missing_drive_may_have_the_version(work):
    host = Swapped(work, FOUR)
    with host.minio():
        put("/box")
        put("/box/key", noise(MIB), REDUCED)
    shutil.rmtree(work / "data3/box/key")
    shutil.rmtree(work / "data4")
    (work / "data4").mkdir()
    assert "only 2 of 4 drives agree on it, with 1 missing" in host.refusal()


def test_torn_settings_do_not_pass_for_none(work):
    host = Swapped(work)
    with host.minio():
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
    os.truncate(work / "data/.minio.sys/buckets/locked/.metadata.bin/xl.meta", 0)
    with host.started():
        assert host.process.wait(300) != 0 and "it is truncated" in host.log_text()
