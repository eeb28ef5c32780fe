"""`kofn server DIR...` on the volumes of a real MinIO: the move, the way back, and `kofn minio remove`."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess

import pytest

import minio_files
import real_minio
from cluster import BINARY
from minio_swap import FOUR, PATIENCE_S, Swapped, accepting, contents, damage, fill_box
from minio_volume import (
    COMPRESSION,
    KMS,
    MIB,
    SSE,
    VERSIONING,
    file_hashes,
    fill_objects,
    fill_settings,
    noise,
    put,
    put_parts,
    s3,
    walk,
)
from real_minio import PORT, ROOT, SECRET, request
from tls_bed import Pair
from webhooks import Receiver
from wire import eventually

pytestmark = [real_minio.needed, pytest.mark.unshare("--net", "--mount")]
TAGS = b"<Tagging><TagSet><Tag><Key>by</Key><Value>kofn</Value></Tag></TagSet></Tagging>"


@pytest.mark.parametrize("volumes", ["data", FOUR], ids=["one", "four"])
def test_swap_and_way_back(work, volumes):
    host = Swapped(work, volumes, MINIO_DEFAULT_BUCKETS="locked", **KMS)
    with host.minio(**KMS, **COMPRESSION) as minio:
        fill_objects(minio)
        fill_settings(minio)
        original = walk(PORT)
    if volumes == FOUR:
        shutil.rmtree(work / "data1")
        for part in (work / "data3").glob("[a-z]*/**/part.1"):
            damage(part)
    files = host.minio_files()
    with host.serving():
        assert "migrated and verified" in host.log_text() and host.log_text().count("serving S3") == 1
        assert walk(PORT) == original
        assert host.children() == [] and "kofn import" not in host.run("key", "list")
        assert re.search(r"MinIO's files still take [\d.]+ MiB", host.run("status"))
        taken = sum(path.stat().st_blocks * 512 for path in files)
        assert json.loads(host.run("status", "--json"))["minio_files"]["bytes"] == pytest.approx(taken, rel=0.01)
        s3(PORT, "DELETE", "/empty")
    with host.serving():
        assert " move " not in host.log_text() and request(PORT, ROOT, "HEAD", "/empty")[0] == 404
    assert host.minio_files() == files
    with host.minio(**KMS):
        assert walk(PORT) == original


def test_settings_take_effect_only_after_the_move(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    receiver, pair = Receiver().listen(), Pair(work, "127.0.0.1", "localhost")
    env = KMS | {"MINIO_NOTIFY_WEBHOOK_ENABLE_APP": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_APP": receiver.url}
    host = Swapped(work, **env, MINIO_KMS_AUTO_ENCRYPTION="on", KOFN_SERVER_LIFECYCLE_DAY="1s",
                   KOFN_SERVER_TLS_0_CERT_FILE=str(pair.cert), KOFN_SERVER_TLS_0_KEY_FILE=str(pair.key))
    with host.minio(**env) as minio:
        objects = fill_box({"expires": b"1", "large": noise(MIB)})
        put_parts("/box/parts", {1: noise(5 * MIB), 2: b"2"}, {})
        minio.mc("ilm", "rule", "add", "m/box", "--prefix", "expires", "--expire-days", "1")
        minio.mc("quota", "set", "m/box", "--size", "1KiB")
        minio.mc("event", "add", "m/box", "arn:minio:sqs::APP:webhook", "--event", "put")
    with host.serving():
        assert request(PORT, ROOT, "GET", "/box/large", ca_file=pair.cert) == (200, objects["large"])
        eventually("the rule runs", lambda: request(PORT, ROOT, "GET", "/box/expires", ca_file=pair.cert)[0] == 404)
        host.env["AWS_CA_BUNDLE"] = pair.cert
        assert "box/expires" in host.run("minio", "remove", "--force")


def has_ended(pid):
    with contextlib.suppress(OSError):
        return "State:\tZ" in pathlib.Path(f"/proc/{pid}/status").read_text()
    return True


def test_liveness_progress_and_a_kill(work):
    host = Swapped(work)
    with host.minio():
        fill_box({f"k{i}": noise(i * 1000) for i in range(50)})
        put("/last")
        put("/last/slow", noise(MIB))
    files = host.minio_files()
    host.prefix = ["strace", "-DfP", next(work.glob("data/last/slow/*/part.1")), "-o", work / "trace", "-e",
                   f"inject=read,pread64,preadv:delay_enter={PATIENCE_S}s"]
    with host.started():
        eventually("strace has attached", lambda: "looking at" in host.log_text())
        tracer = int(re.search(r"TracerPid:\s(\d+)", pathlib.Path(f"/proc/{host.pid}/status").read_text())[1])
        assert tracer
        try:
            eventually("progress", lambda: re.search(r"copying: .* %.* left.* in last", host.log_text()), PATIENCE_S)
            for port in (PORT, 9001):
                assert request(port, None, "GET", "/minio/health/live")[0] == 200
            assert host.request_admin("GET", "/health/live")[0] == 200 and not host.ready()
            assert request(PORT, None, "GET", "/minio/health/cluster")[0] == 503
            assert request(PORT, ROOT, "GET", "/box/k1")[0] == request(PORT, ROOT, "PUT", "/box/early")[0] == 503
            assert re.search("copying.*; try again later", host.run("status", ends=1))
            children = host.children()
            host.kill()
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(tracer, signal.SIGKILL)
    eventually("the children die with the host", lambda: children and all(map(has_ended, children)))
    assert host.minio_files() == files
    host.prefix = []

    (work / "data/.minio.sys").rename(work / "aside")
    assert "the migration has not finished" in host.refusal()
    (work / "aside").rename(work / "data/.minio.sys")
    with host.minio():  # kofn has not served yet, so it follows MinIO in everything.
        s3(PORT, "DELETE", "/box/k1")
        put("/box/k2", b"newer")
        objects = contents()
    with host.serving():
        assert re.search("bucket box: .*copied 1 with 5 B.*deleted 1", host.log_text())
        assert contents() == objects and contents("last") == {"slow": noise(MIB)}


def test_data_that_does_not_fit_twice(work):
    host, volume = Swapped(work, "disk/d{1...4}"), work / "disk"
    volume.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=700m", "none", volume], check=True)
    try:
        with host.minio():
            objects = fill_box({"large": noise(30 * MIB)} | {f"k{i}": noise(i * 100) for i in range(400)})
        with open(volume / "ballast", "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(volume).free - 60 * MIB)
            files = file_hashes(*volume.glob("d*/*"))
            missing = float(re.search(r"does not fit twice.* lacks ([\d.]+) MiB", host.refusal())[1])
            assert file_hashes(*volume.glob("d*/*")) == files
            ballast.truncate(os.fstat(ballast.fileno()).st_size - int((missing + 1) * MIB))
        with host.serving():
            assert contents() == objects
    finally:
        subprocess.run(["umount", "--lazy", volume], check=True)


def test_what_cannot_be_taken_over(work):
    host = Swapped(work)
    with host.minio(**KMS):
        fill_box({"good": b"1", "rotten": noise(MIB)})
        put("/box/secret", b"2", {SSE: "AES256"})
        assert "does not serve" in host.refusal(MINIO_ADDRESS=":9100", **KMS), "MinIO still runs"
    damage(next(work.glob("data/box/rotten/*/part.1")))
    assert "MINIO_KMS_SECRET_KEY" in host.refusal()
    host.env |= KMS
    said = host.refusal(KOFN_MOVE_ACCEPT="on", KOFN_SERVER_LOG_FORMAT="json", KOFN_SERVER_LOG_LEVEL="warn")
    assert all(map(json.loads, said.splitlines())) and "box/rotten" in said and "box/secret" not in said
    with host.serving(**accepting(said)):
        assert contents() == {"good": b"1", "secret": b"2"}
    with host.serving():
        assert "could not migrate" in host.run("status")
        assert "could not migrate" in host.run("minio", "remove", "--force", ends=2)
    assert "box/rotten" in host.refusal(KOFN_MOVE_AGAIN="on")
    with host.minio(**KMS):
        put("/box/rotten", b"3")
    with host.serving():
        host.run("minio", "remove")
        assert contents() == {"good": b"1", "secret": b"2", "rotten": b"3"}


def test_both_sides_have_written(work):
    host = Swapped(work)
    with host.minio():
        fill_box(dict.fromkeys(["both", "kofn-deletes", "minio-deletes", "minio-writes", "tagged"], b"old"))
        put("/history")
        s3(PORT, "PUT", "/history", {"versioning": ""}, (VERSIONING % "Enabled").encode())
    with host.serving():
        put("/box/kofn-adds", b"kofn")
    with host.minio():
        contents()
    with host.serving():
        assert "migrating" not in host.log_text()
    with host.minio() as minio:
        put("/box/minio-adds", b"minio")
        put("/box/minio-writes", b"minio")
        minio.add_user("late", "readonly")
    with host.serving():
        assert request(PORT, ("late", SECRET), "GET", "/box/minio-adds") == (200, b"minio")
        put("/box/both", b"kofn")
        put("/history/both", b"kofn")
        s3(PORT, "DELETE", "/box/kofn-deletes")
        s3(PORT, "PUT", "/box/tagged", {"tagging": ""}, TAGS)
    with host.minio() as minio:
        put("/box/both", b"minio")
        put("/history/both", b"minio")
        s3(PORT, "DELETE", "/box/minio-deletes")
        minio.mc("admin", "user", "rm", "m", "late")
    files, said = host.minio_files(), host.refusal()
    assert all(name in said for name in ("box/both", "history/both", "box/minio-deletes", "user late"))
    assert not any(words in said for words in ("kofn-adds", "--force", "--delete", "kofn import"))
    host.env |= accepting(said)
    with host.serving():
        assert contents() == {"both": b"kofn", "kofn-adds": b"kofn", "minio-adds": b"minio", "minio-writes": b"minio",
                              "minio-deletes": b"old", "tagged": b"old"}
        assert contents("history") == {"both": b"kofn"}
        assert b"<Value>kofn" in s3(PORT, "GET", "/box/tagged", {"tagging": ""})[1]
        assert "box/both" in host.run("minio", "remove", ends=2)
    assert host.minio_files() == files
    with host.minio():
        put("/box/both", b"minio again")
    assert accepting(host.refusal()) != accepting(said)


def test_a_failed_move_cannot_be_accepted(work):
    host = Swapped(work)
    with host.minio():
        fill_box({"early": b"1"})
    with host.serving():
        assert "1 versions" not in host.log_text()
    with host.minio():
        put("/box/late", b"2")
    (work / "data").rename(work / "elsewhere")
    said = Swapped(work, "elsewhere").refusal(KOFN_MOVE_LATER="on")
    assert "the same directories" in said and "KOFN_MOVE_" not in said
    (work / "elsewhere").rename(work / "data")

    (work / "data/.minio.sys/format.json").rename(work / "aside")
    with host.serving(KOFN_MOVE_LATER="on"):
        assert contents() == {"early": b"1"}
        assert "could not migrate" in host.run("minio", "remove", "--force", ends=2)
    assert re.findall(r"KOFN_MOVE_\w+", host.refusal()) == ["KOFN_MOVE_LATER"]
    (work / "aside").rename(work / "data/.minio.sys/format.json")
    with host.serving(KOFN_MOVE_LATER="on"):
        assert contents() == {"early": b"1", "late": b"2"} and "could not" not in host.run("status")


def test_wrong_directories_are_refused_untouched(work):
    host = Swapped(work, "disk/d{1...4}")
    with host.minio():
        objects = fill_box({"key": b"1"})
    paths = set(work.glob("disk/**/*"))
    assert "MinIO had 4 drives" in Swapped(work, "disk/d{1...3}").refusal(KOFN_MOVE_LATER="on")
    assert "holds MinIO's data" in Swapped(work, "disk").refusal()
    assert set(work.glob("disk/**/*")) == paths
    shutil.rmtree(work / "disk/d4")
    (work / "disk/d4").mkdir()
    with host.serving():
        assert contents() == objects and "2+2" in host.log_text() and "have changed" not in host.log_text()


def remove_killed_at(host, calls, when):
    done = subprocess.run([shutil.which("strace"), "-o", host.dir / "trace", "-e",
                           f"inject={calls}:signal=KILL:when={when}", BINARY, "minio", "remove", "--force"],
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
        assert "box/dir/k0" in host.run("minio", "remove", ends=2)
        assert host.minio_files() == files
        remove_killed_at(host, "?renameat,renameat2", 2)
        assert all(path.exists() for path in files) and "removed" in host.run(*imports, ends=2)
    with host.serving():
        remove_killed_at(host, "unlinkat", 100)
        assert not all(path.exists() for path in files)
    with host.serving():
        assert "MinIO's files still take" in host.run("status")
        assert "are removed" in host.run("minio", "remove", "--force")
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
        assert "no users are imported" in host.run("minio", "remove", ends=2)
        remove_killed_at(host, "unlinkat", 2)
        assert "removed-by-kofn" in (volume / ".minio.sys/format.json").read_text()
        minio_files.write(volume, {"box/late": b"2"})
        assert "box/late" in host.run("minio", "remove", "--force")
        assert os.listdir(volume / "box") == ["late"] and contents() == {"early": b"1"}


def test_a_resumed_removal_compares_again(work):
    host = Swapped(work, FOUR)
    with host.minio():
        objects = fill_box({key: noise(MIB) for key in ("kept", "lost", "no-shards", "no-meta")})
        put("/gone")
    with host.serving():
        remove_killed_at(host, "unlinkat", 6)
        for pattern in ("box/no-shards/*/part.1", "box/no-meta/xl.meta", ".minio.sys/**/xl.meta"):
            for path in work.glob(f"data[123]/{pattern}"):  # The removal could have come this far.
                path.unlink()
        s3(PORT, "DELETE", "/box/lost")
        s3(PORT, "DELETE", "/gone")
        files, said = host.minio_files(), host.run("minio", "remove", ends=2)
        assert "box/lost" in said and "bucket gone" in said and "box/no-" not in said and host.minio_files() == files
        for path in (*work.glob("data?/box/lost"), *work.glob("data?/gone")):
            shutil.rmtree(path)
        host.run("minio", "remove")
        assert contents().keys() == objects.keys() - {"lost"} and not list(work.glob("data?/box"))


def test_remains_of_lost_versions(work):
    host = Swapped(work, FOUR)
    with host.minio():
        fill_box({key: noise(MIB) for key in ("whole", "remnant", "orphan")})
    for path in (*work.glob("data[123]/box/remnant/xl.meta"), *work.glob("data?/box/orphan/xl.meta")):
        path.unlink()
    said = host.refusal()
    assert "only 1 of 4 drives have version null of box/remnant" in said
    with host.serving(**accepting(said)):
        said = host.run("minio", "remove", ends=2)
        assert "box/remnant" in said and "shards in box/orphan/" in said and "box/whole" not in said
        host.run("minio", "remove", "--force")
        assert contents() == {"whole": noise(MIB)}


def test_no_removal_after_kofn_has_lost_bytes(work):
    host = Swapped(work)
    with host.minio() as minio:
        fill_box({"large": noise(3 * MIB)})
    with host.serving():
        s3(PORT, "PUT", "/box/large", {"tagging": ""}, TAGS)  # --force accepts this difference, but not the loss.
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
