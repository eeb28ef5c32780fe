"""`kofn minio remove` deletes the files of what was verified, and keeps and names all else."""
import os
import shutil
import signal
import subprocess
import time

import pytest

import minio_files
import real_minio
from cluster import BINARY
from minio_swap import FOUR, PATIENCE_S, Swapped, accepting, contents, damage, fill_box
from minio_volume import KMS, MIB, SSE, VERSIONING, noise, put, s3
from real_minio import PORT

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250), real_minio.needed, pytest.mark.unshare("--net", "--mount")]
TAGS = b"<Tagging><TagSet><Tag><Key>by</Key><Value>kofn</Value></Tag></TagSet></Tagging>"


def keys_left(work):
    return {"/".join(path.relative_to(work).parts[1:-1]) for path in work.glob("data*/[a-z]*/**/xl.meta")}


def remove_killed_at(host, calls, when, *options):
    done = subprocess.run([shutil.which("strace"), "-o", host.dir / "trace", *options, "-e",
                           f"inject={calls}:signal=KILL:when={when}", BINARY, "minio", "remove"],
                          env=host.env, timeout=PATIENCE_S)
    assert done.returncode == -signal.SIGKILL


def test_removal(work):
    host = Swapped(work, FOUR)
    with host.minio():
        objects = fill_box({"large": noise(6 * MIB)} | {f"dir/k{i}": noise(i) for i in range(20)})
    (work / "outside").mkdir()
    foreign = [work / name for name in ("data1/notes", "data2/box/dir/by hand", "outside/part.1")]
    for path in foreign:
        path.write_text("not MinIO's")
    (work / "data3/.minio.sys/link").symlink_to(work / "outside")
    imports = ["import", "--delete", "--from-drives", *sorted(work.glob("data?"))]
    with host.serving():
        late = shutil.copytree(work / "data4/box/dir/k1", work / "data4/box/late")
        assert "have changed since the migration" in host.run("minio", "remove", "--force", ends=2)
        shutil.rmtree(late)
        files = host.minio_files()
        s3(PORT, "DELETE", "/box/dir/k0")
        del objects["dir/k0"]
        remove_killed_at(host, "?renameat,renameat2", 1, "-P", work / "data2/.minio.sys")
        first, second = ((work / f"data{i}/.minio.sys/format.json").read_text() for i in (1, 2))
        assert "removed-by-kofn" in first and "removed-by-kofn" not in second
        assert all(path.exists() for path in files) and "removed" in host.run(*imports, ends=2)
    with host.serving():
        remove_killed_at(host, "unlinkat", 10, "-P", work / "data3/box/dir")
        assert not (work / "data1/box").exists() and (work / "data4/box/large/xl.meta").exists()
    with host.serving():
        assert "MinIO's files still take" in host.run("status")
        assert "are removed" in host.run("minio", "remove")
        assert "MinIO" not in host.run("status") and "removed" in host.run(*imports, ends=2)
    assert all(path.exists() for path in foreign)
    assert {path.name for path in host.minio_files() if path.is_file()} == {"format.json", "notes", "by hand"}
    with host.serving():
        assert contents() == objects and "MinIO" not in host.run("status")


def test_removal_spares_what_was_not_copied(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    host = Swapped(work)
    volume = minio_files.write(work / "data", {
        ".minio.sys/format.json": {"format": "fs", "id": "fs"}, "box/early": b"1",
        ".minio.sys/config/iam/users/anna/identity.json": b"damaged"})
    with host.serving(**accepting(host.refusal())):
        remove_killed_at(host, "unlinkat", 1, "-P", volume / "box")
        assert "removed-by-kofn" in (volume / ".minio.sys/format.json").read_text()
        minio_files.write(volume, {"box/late": b"2"})
        assert "box/late" in host.run("minio", "remove", "--force", ends=1)
        assert os.listdir(volume / "box") == ["late"] and contents() == {"early": b"1"}
        host.run("import", "--objects-only", "--from-drives", volume)
        assert contents() == {"early": b"1", "late": b"2"}
        assert "no users are imported" in host.run("minio", "remove", ends=1)
        assert (volume / ".minio.sys/config").exists() and not (volume / "box").exists()
        host.run("minio", "remove", "--force")
        assert os.listdir(volume / ".minio.sys") == ["format.json"]


def test_an_import_after_the_migration_revives_nothing(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    host = Swapped(work, KOFN_REPAIR_PURGE_AFTER="1s")
    volume = minio_files.write(work / "data", {
        ".minio.sys/format.json": {"format": "fs", "id": "fs"}, "box/deleted": b"1",
        ".minio.sys/config/iam/users/anna/identity.json": {"credentials": {"secretKey": real_minio.SECRET}}})
    with host.serving():
        # as if the tombstone had been purged
        s3(PORT, "DELETE", "/box/deleted", headers={"x-kofn-import-time": "2021-03-01T12:00:00Z"})
        host.run("key", "rm", "anna")
        time.sleep(0.5)  # For younger buckets, the command relies on the tombstones.
        said = host.run("import", "--from-drives", volume, ends=1)
        assert "anna: it was removed from kofn" in said and "may have deleted" in said
        assert contents() == {} and "anna" not in host.run("key", "list")


def test_a_new_file_under_a_removed_name_stays(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    host = Swapped(work)
    volume = minio_files.write(work / "data", {
        ".minio.sys/format.json": {"format": "fs", "id": "fs"}, "box/daily": b"monday",
        ".minio.sys/config/iam/users/anna/identity.json": b"damaged"})
    with host.serving(**accepting(host.refusal())):
        host.run("minio", "remove", ends=1)
        assert not (volume / "box").exists()
        minio_files.write(volume, {"box/daily": b"tuesday"})
        assert "box/daily, version null: it was never migrated" in host.run("minio", "remove", "--force", ends=1)
        assert (volume / "box/daily").read_bytes() == b"tuesday"


def test_an_empty_directory_that_was_never_migrated_stays(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    host = Swapped(work)
    volume = minio_files.write(work / "data", {
        ".minio.sys/format.json": {"format": "fs", "id": "fs"}, "box/deep/emptied/file": b"1"})
    (volume / "box/migrated").mkdir()
    with host.serving():
        (volume / "box/new/empty").mkdir(parents=True)
        remove_killed_at(host, "unlinkat", 1, "-P", volume / "box/deep")
        assert os.listdir(volume / "box/deep/emptied") == []
        said = host.run("minio", "remove", "--force", ends=1)
        assert os.listdir(volume / "box") == ["new"] and said.count("kept:") == 1
        assert "box/new/empty/, version null: it was never migrated" in said
        (volume / "box/new/empty").rmdir()
        host.run("minio", "remove")
        assert not (volume / "box").exists()


def test_a_resumed_removal_compares_again(work):
    host = Swapped(work, FOUR)
    with host.minio():
        objects = fill_box({key: noise(MIB) for key in ("kept", "no-shards", "no-meta")})
        put("/box/lost", noise(7 * MIB))
    with host.serving():
        remove_killed_at(host, "unlinkat", 1, "-P", work / "data1/box")
        for pattern in ("box/no-shards/*/part.1", "box/no-meta/xl.meta", ".minio.sys/**/xl.meta"):
            for path in work.glob(f"data[123]/{pattern}"):  # The removal could have come this far.
                path.unlink()
        chunks = {path: path.read_bytes() for path in work.glob("data?/.kofn/kofn_drive/**/*")
                  if 3.5 * MIB <= path.stat().st_size < 3.6 * MIB}
        assert len(chunks) == 4
        for path in chunks:
            os.truncate(path, MIB)
        said = host.run("minio", "remove", ends=None)
        assert said.returncode and "box/lost" in said and "box/no-" not in said and "box/lost" in keys_left(work)
        assert all(s3(PORT, "GET", f"/box/{key}")[1] == body for key, body in objects.items())


def test_remains_of_lost_versions(work):
    host = Swapped(work, FOUR)
    with host.minio():
        fill_box({key: noise(MIB) for key in ("whole", "remnant", "orphan")})
        put("/empty")
    for path in (*work.glob("data[123]/box/remnant/xl.meta"), *work.glob("data?/box/orphan/xl.meta")):
        path.unlink()
    with host.serving():
        assert "only 1 of 4 drives have version null of box/remnant" in host.log_text()
        said = host.run("minio", "remove", ends=1)
        assert "box/remnant" in said and "box/orphan/" in said and "box/whole" not in said
        assert len(list(work.glob("data?/box/*/*/part.1"))) == 8
        assert "bucket empty" not in host.run("minio", "remove", "--force"), "the first run has removed its directory"
        assert contents() == {"whole": noise(MIB)} and not list(work.glob("data?/box"))


def test_no_removal_after_kofn_has_lost_bytes(work):
    host = Swapped(work)
    with host.minio() as minio:
        fill_box({"large": noise(3 * MIB)})
    with host.serving():
        s3(PORT, "PUT", "/box/large", {"tagging": ""}, TAGS)  # This difference must not hide the loss.
        for path in work.glob("data/.kofn/kofn_drive/**/*"):
            if 3 * MIB <= path.stat().st_size < 3.1 * MIB:
                os.truncate(path, MIB)
        files = host.minio_files()
        assert "nothing is removed" in host.run("minio", "remove", "--force", ends=2)
        assert host.minio_files() == files
    shutil.rmtree(work / "data/.kofn")
    with host.serving():
        host.run("minio", "remove")
        assert contents() == {"large": noise(3 * MIB)}
    assert subprocess.run(["minio", "server", work / "data"], env=minio.env, timeout=PATIENCE_S).returncode == 1


def test_what_clients_have_changed_needs_no_force(work):
    host = Swapped(work, **KMS)
    with host.minio(**KMS) as minio:
        fill_box(dict.fromkeys(["deleted", "replaced", "tagged", "folder/"], b"") | {"large": noise(MIB)})
        put("/box/secret", b"1", {SSE: "AES256"})
        minio.add_user("leaver", "readonly")
        minio.add_user("promoted", "readonly")
        for bucket in ("/gone", "/history"):
            put(bucket)
        put("/gone/key", b"1")
        s3(PORT, "PUT", "/history", {"versioning": ""}, (VERSIONING % "Enabled").encode())
        old = put("/history/key", b"1")
        put("/history/key", b"2")
    with host.serving():
        for path in ("/box/deleted", "/gone/key", "/gone", "/history/key"):
            s3(PORT, "DELETE", path)
        s3(PORT, "DELETE", "/history/key", {"versionId": old})
        put("/box/replaced", b"kofn")
        s3(PORT, "PUT", "/box/tagged", {"tagging": ""}, TAGS)
        host.run("user", "rm", "leaver")
        host.run("policy", "attach", "readwrite", "--user", "promoted")
        served, key = contents(), host.env.pop("MINIO_KMS_SECRET_KEY")
        assert "MINIO_KMS_SECRET_KEY" in host.run("minio", "remove", ends=2)
        host.env["MINIO_KMS_SECRET_KEY"] = key
        assert "are removed" in host.run("minio", "remove")
        assert contents() == served and sorted(os.listdir(work / "data")) == [".kofn", ".minio.sys"]


def test_what_was_never_migrated_stays(work):
    host = Swapped(work)
    with host.minio():
        fill_box({"harmless": b"1", "report": b"1", "report/below": b"1", "rotten": noise(MIB), "torn": b"1"})
    damage(next(work.glob("data/box/rotten/*/part.1")))
    os.truncate(work / "data/box/torn/xl.meta", 0)
    with host.serving(**accepting(host.refusal())):
        for key in ("harmless", "report"):
            put(f"/box/{key}", b"during the trial")
    with host.minio():
        put("/box/report", noise(MIB + 1))
    with host.serving(**accepting(host.refusal(**accepting(host.refusal())))):  # the conflict, and then the damage
        said = host.run("minio", "remove", ends=1)
        assert "kept: object box/report, version null: it was never migrated" in said and "box/harmless" not in said
        assert keys_left(work) == {"box/report", "box/rotten", "box/torn"} and "box/torn" in said
        assert "box/rotten" in host.run("minio", "remove", "--force", ends=1)
        assert keys_left(work) == {"box/report", "box/rotten"} and "MinIO's files" in host.run("status")

    shutil.copytree(work / "data", work / "copy", ignore=shutil.ignore_patterns(".kofn"))
    (work / "copy/.minio.sys/format.original").rename(work / "copy/.minio.sys/format.json")
    with Swapped(work, "copy").minio():
        assert s3(PORT, "GET", "/box/report")[1] == noise(MIB + 1)
    for key in ("report", "rotten"):
        shutil.rmtree(work / "data/box" / key)
    with host.serving():
        assert "are removed" in host.run("minio", "remove") and "MinIO" not in host.run("status")


def test_unverified_bytes_stay(work):
    host = Swapped(work, FOUR)
    with host.minio():
        fill_box({"plain": noise(MIB)})
        for key in ("with-parity", "without"):
            put(f"/box/{key}", noise(MIB), {"x-minio-source-etag": "0123456789abcdef" * 2 + "-3"})
    for part in (*work.glob("data[12]/box/without/*/part.1"), *work.glob("data[12]/box/plain/*/part.1")):
        part.unlink()
    with host.serving():
        assert "and verified" not in host.log_text() and contents()["without"] == noise(MIB)
        s3(PORT, "DELETE", "/box/with-parity")
        assert "box/without" in host.run("minio", "remove", "--force", ends=1)
        assert keys_left(work) == {"box/without"}
