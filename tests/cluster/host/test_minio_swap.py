"""`kofn server DIR...` on the volumes of a real MinIO: the move, its questions, and the way back."""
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
from evaluation import on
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
from policies import allow, policy
from real_minio import PORT, ROOT, SECRET, request
from tls_bed import Pair
from webhooks import Receiver
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250), real_minio.needed, pytest.mark.unshare("--net", "--mount")]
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


def test_rename_and_grow(work):
    host = Swapped(work)
    with host.minio():
        objects = fill_box({"kept": b"1", "deleted": b"2"})
    with host.serving():
        s3(PORT, "DELETE", "/box/deleted")
        del objects["deleted"]
    (work / "data").rename(work / "data1")
    (work / "data2").mkdir()
    (work / "data3").mkdir()
    host, grow = Swapped(work, "data1"), ("cluster", "grow", work / "data{2...3}", "--force")
    with host.serving(KOFN_MOVE_AGAIN="on"):
        assert contents() == objects
        assert "kofn minio remove" in host.run(*grow, ends=2)
        host.run("minio", "remove")
        host.run(*grow)
    assert len(list(work.glob("data?/.kofn/settings.json"))) == 3
    shutil.rmtree(work / "data1")
    with Swapped(work, "data{1...3}").serving():
        assert contents() == objects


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
        assert "are removed" in host.run("minio", "remove")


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
            assert re.search("copying.*; try again later", host.run("status", ends=1))
            assert b"in last" not in host.request_admin("GET", "/health/ready")[1], "this answer needs no token"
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
    assert not any(words in said for words in ("kofn-adds", "kofn-deletes", "--force", "--delete", "kofn import"))
    host.env |= accepting(said)
    with host.serving():
        assert contents() == {"both": b"kofn", "kofn-adds": b"kofn", "minio-adds": b"minio", "minio-writes": b"minio",
                              "minio-deletes": b"old", "tagged": b"old"}
        assert contents("history") == {"both": b"kofn"}
        assert b"<Value>kofn" in s3(PORT, "GET", "/box/tagged", {"tagging": ""})[1]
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
    (work / "data/.minio.sys/format.json").rename(work / "aside")
    with host.serving(KOFN_MOVE_LATER="on"):
        assert contents() == {"early": b"1"}
        assert "could not migrate" in host.run("minio", "remove", "--force", ends=2)
    assert re.findall(r"KOFN_MOVE_\w+", host.refusal()) == ["KOFN_MOVE_LATER"]
    (work / "aside").rename(work / "data/.minio.sys/format.json")
    (work / "data").rename(work / "elsewhere")
    host = Swapped(work, "elsewhere")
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


def test_questions_come_before_the_copy(work):
    host = Swapped(work)
    with host.minio() as minio:
        fill_box({"good": noise(MIB), "short": noise(MIB + 1)})
        minio.mc("version", "enable", "m/box", "--excluded-prefixes", "tmp/")
    part = next(work.glob("data/box/short/*/part.1"))
    whole = part.read_bytes()
    os.truncate(part, 1000)
    said = host.refusal()
    assert "box/short" in said and "bucket box" in said and "counting" in said and "migrating" not in said
    again = host.refusal()
    assert "box/short" in again and accepting(again) == accepting(said) and "counting" not in again
    assert "counting" in host.refusal(MINIO_SITE_NAME="other")
    part.write_bytes(whole)
    repaired = host.refusal(**accepting(said))
    assert "box/short" not in repaired and "bucket box" in repaired

    damage(part)  # Only the copy can find that, so it asks a second time.
    late = host.refusal(**accepting(host.refusal()))
    assert "migrating 2 versions" in late and "box/short" in late
    assert "counting" not in host.refusal()
    with host.serving(**accepting(late)):
        assert contents() == {"good": noise(MIB)} and "counting" not in host.log_text()


def test_lack_of_space_is_repeated_at_once(work):
    host, files = Swapped(work), {f"box/{i}": b"1" for i in range(1000)}
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    minio_files.write(work / "data", {".minio.sys/format.json": {"format": "fs", "id": "fs"}} | files)
    first, second = (host.refusal(KOFN_DRIVE_RESERVE_BYTES="900TiB") for _ in range(2))
    assert "does not fit twice" in first and "counting" in first and "kofn import" in first
    assert "does not fit twice" in second and "counting" not in second


def test_check_beside_a_running_minio(work):
    host = Swapped(work, FOUR, TMPDIR=str(work / "scratch"))
    (work / "scratch").mkdir()
    with host.minio() as minio:
        fill_box({"large": noise(MIB), "small": b"1"})
        said = host.run("minio", "check", work / FOUR)
        assert re.search(r"2 versions with 1\.0 MiB, for a pool of 2\+2", said) and "without a question" in said
        assert "the copy needs about" in said and "downtime: about" in said and "kofn import" not in said
        report = json.loads(host.run("minio", "check", work / FOUR, "--json").stdout)
        assert report["versions"] == 2 and "the copy needs about" in report["text"] and " audit " not in report["text"]
        minio.mc("version", "enable", "m/box", "--excluded-prefixes", "tmp/")
        for part in work.glob("data[123]/box/large/*/part.1"):
            os.truncate(part, 1000)
        said = host.run("minio", "check", work / FOUR, ends=1)
        assert " audit " not in said
        assert "MinIO had 4 drives" in host.run("minio", "check", work / "data{1...3}", ends=2)
        for command in (["minio", "check"], ["server"]):
            assert "there is no directory" in host.run(*command, work / "data{1...3}", work / "data5", ends=2)
        assert "no data of MinIO" in host.run("minio", "check", work / "scratch", ends=2)
    assert not list(work.glob("data?/.kofn")) and not os.listdir(work / "scratch")
    items = [line for line in said.splitlines() if line.startswith(("failed:", "left:"))]
    refusal = host.refusal()
    assert len(items) == 2 and all(item in refusal for item in items)


def test_check_recommends_the_import(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    host = Swapped(work, KOFN_DRIVE_ROTATIONAL="on", TMPDIR=str(work))
    minio_files.write(work / "data", {".minio.sys/format.json": {"format": "fs", "id": "fs"}, "box/sparse": b""})
    os.truncate(work / "data/box/sparse", 4 << 40)
    said = host.run("minio", "check", work / "data", ends=1)
    assert re.search(r"downtime: about \d+ h on hard disks", said) and "kofn import --from http" in said
    assert "does not fit twice" in said


def test_deletions_in_minio_are_followed_on_request(work):
    host = Swapped(work)
    with host.minio() as minio:
        fill_box(dict.fromkeys(["by-hand", "erased", "replaced"], b"old"))
        put("/history")
        s3(PORT, "PUT", "/history", {"versioning": ""}, (VERSIONING % "Enabled").encode())
        put("/history/key", b"old")
        s3(PORT, "DELETE", "/history/key")
        minio.add_user("leaver", "readonly")
    with host.serving():
        put("/box/replaced", b"kofn")
        put("/box/imported", b"from elsewhere", {"x-kofn-import-time": "2020-01-01T00:00:00.000Z"})
    (work / "data/box/by-hand").rename(work / "aside")
    assert re.findall(r"ACCEPT=(\w)", host.refusal(KOFN_MOVE_AGAIN="on")) == ["k"], "MinIO has not run"
    (work / "aside").rename(work / "data/box/by-hand")
    with host.minio() as minio:
        for key in ("erased", "replaced"):
            s3(PORT, "DELETE", f"/box/{key}")
        minio.mc("rm", "--versions", "--force", "m/history/key")
        minio.mc("admin", "user", "rm", "m", "leaver")
    with host.serving(KOFN_MOVE_ACCEPT=re.search(r"ACCEPT=(d\w+)", host.refusal())[1]):
        assert b"<Key>" not in s3(PORT, "GET", "/history", {"versions": ""})[1]
        assert contents() == {"by-hand": b"old", "replaced": b"kofn", "imported": b"from elsewhere"}
        assert request(PORT, ("leaver", SECRET), "GET", "/box/by-hand")[0] == 403
        assert "migrated these directories already" in host.run("minio", "check", work / "data", ends=2)


def test_a_refused_deletion_is_named(work):
    host = Swapped(work)
    with host.minio():
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        held = {"versionId": put("/locked/key", b"1")}
    with host.serving():
        s3(PORT, "PUT", "/locked/key", held | {"legal-hold": ""}, b"<LegalHold><Status>ON</Status></LegalHold>")
    with host.minio():
        s3(PORT, "DELETE", "/locked/key", held)
    said = host.refusal(KOFN_MOVE_ACCEPT=re.search(r"ACCEPT=(d\w+)", host.refusal())[1])
    assert said.count("object locked/key") == 2
    with host.serving(**accepting(said)):
        assert contents("locked") == {"key": b"1"}


def revoke_in_kofn(host):
    """Migrates a public bucket and a user, and takes all of it away again."""
    with host.minio() as minio:
        fill_box({"deleted": b"1", "kept": b"2"})
        minio.ask("PUT", "/box?policy", policy(on(allow, "s3:GetObject", "box/*", Principal="*")))
        minio.add_user("leaver", "readonly")
        for bucket in ("/again", "/gone"):
            put(bucket)
            put(f"{bucket}/key", b"3")
    with host.serving():
        for path in ("/box/deleted", "/again/key", "/again", "/gone/key", "/gone"):
            s3(PORT, "DELETE", path)
        put("/again")
        s3(PORT, "DELETE", "/box", {"policy": ""})
        host.run("user", "rm", "leaver")


def check_revoked():
    assert contents() == {"kept": b"2"} and contents("again") == {}
    assert request(PORT, ROOT, "HEAD", "/gone")[0] == 404
    assert [request(PORT, pair, "GET", "/box/kept")[0] for pair in (None, ("leaver", SECRET))] == [403, 403]


def test_nothing_revoked_returns_with_a_new_first_drive(work):
    host = Swapped(work, FOUR)
    revoke_in_kofn(host)
    shutil.rmtree(work / "data1")
    (work / "data1").mkdir()
    with host.serving():
        assert list(work.glob("data1/.kofn/move/*")), "the new drive gets the record"
    for copy in work.glob("data[12]/.kofn/move/*"):
        copy.write_bytes(b"rotten")
    shutil.rmtree(next(work.glob("data?/.kofn/kofn_state/kofn")))
    with host.serving(KOFN_MOVE_AGAIN="on"):
        assert "migrating 0 versions" in host.log_text()
        check_revoked()

    for state in (*work.glob("data?/.kofn/move"), *work.glob("data?/.kofn/kofn_state/kofn")):
        shutil.rmtree(state)
    said = host.refusal(KOFN_MOVE_AGAIN="on")
    assert "the record of what was migrated is lost" in said
    with host.serving(KOFN_MOVE_AGAIN="on", **accepting(said)):
        check_revoked()


def test_volume_restored_from_tar(work):
    """tar keeps only the seconds of the files' times, so they all seem to have changed."""
    host = Swapped(work)
    revoke_in_kofn(host)
    subprocess.run("tar -Scf backup data && rm -r data && tar -xf backup", shell=True, cwd=work, check=True)
    with host.serving():
        assert "have changed since the migration" in host.log_text()
        check_revoked()
    with host.minio():
        put("/gone/new", b"4")
    assert "bucket gone: it was deleted in kofn, and MinIO has new objects" in host.refusal()


def test_eight_drives_survive_the_loss_of_four(work):
    host = Swapped(work, "data{1...8}", TMPDIR=str(work))
    with host.minio():
        objects = fill_box({f"key{n}": bytes([n]) * 300_000 for n in range(8)})
    assert "a pool of 4+4" in host.run("minio", "check", work / host.volumes)
    with host.serving():
        host.run("minio", "remove")
    for number in range(1, 5):
        shutil.rmtree(work / f"data{number}")
        (work / f"data{number}").mkdir()
    with host.started():
        eventually("the host serves", lambda: host.ready("read"))
        assert contents() == objects


def test_a_rejected_conflict_does_not_return(work):
    """A bucket that is created again has no tombstone that would keep MinIO's version out."""
    host = Swapped(work)
    with host.minio():
        fill_box({})
    with host.serving():
        put("/box/both", b"kofn")
    with host.minio():
        put("/box/both", b"minio")
    host.env |= accepting(host.refusal())
    with host.serving():
        for path in ("/box/both", "/box"):
            s3(PORT, "DELETE", path)
        put("/box")
    with host.started(KOFN_MOVE_AGAIN="on"):
        eventually("the start decides", lambda: host.ready() or not host.alive(), PATIENCE_S)
        assert "conflict: object box/both" in host.log_text() and "copied 1" not in host.log_text()
