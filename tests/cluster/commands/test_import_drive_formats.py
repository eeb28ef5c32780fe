"""test_import_drive_formats.py: `kofn import --from-drives` on made-up drives, with old formats and bad files."""
import base64
import concurrent.futures
import hashlib
import json
import os
import shutil
import uuid

import pytest

import madmin
import minio_files as files
from minio_files import ABC_SHARD, DATA_DIR, INTERNAL, fs_json, marker, record, xl_meta
from minio_volume import add_root_pair, import_drives, noise
from program import kofn
from real_minio import ROOT, SECRET, request
from wire import eventually, expect, running, xml_of

pytestmark = pytest.mark.slow

FORMAT_FILE = ".minio.sys/format.json"
FS = {FORMAT_FILE: {"format": "fs", "id": "fs"}}


@pytest.fixture(scope="module")
def c():
    with running("1 host", cipher_keys=["main"]) as cluster:
        yield cluster


def drive_with(work, bucket, metas):
    return files.write(work / "data", {FORMAT_FILE: files.FORMAT} | {
        f"{bucket}/{key}/{name}": data for key, meta in metas.items()
        for name, data in (("xl.meta", meta), (f"{DATA_DIR}/part.1", ABC_SHARD * 2))})


def test_every_xl_meta(c, work):
    kofn(c, "bucket", "create", "old", "--versioning")
    history = [record(2, blocks=2), marker(3), record(), marker(4, {INTERNAL + "free-version": b""}),
               record(5, {INTERNAL + "purgestatus": b"PENDING"})]
    drive = drive_with(work, "old", {f"v{minor}": xl_meta(history, minor) for minor in range(4)} | {
        "inline": xl_meta([record(blocks=3)], 1, {"null": ABC_SHARD * 3}),
        "long": xl_meta([record(n) for n in range(230)])})
    assert "copied 243 " in import_drives(c, work, drive, "--objects-only")
    assert "Nothing differs" in import_drives(c, work, drive, "--objects-only", "--verify=bytes")
    assert c.get("old", "inline").body == b"abc" * 3
    listed = [e.text for e in xml_of(c.request("GET", "/old?versions&prefix=v")).iterfind(".//{*}VersionId")]
    assert listed == [str(uuid.UUID(int=3)), str(uuid.UUID(int=2)), "null"] * 4


def test_names_what_it_cannot_read(c, work):
    good = xl_meta([record()])
    cases = {
        "cut": (good[:99], "bad/cut/xl.meta: it is truncated"),
        "flipped": (good.replace(b"etag", b"etah"), "bad/flipped/xl.meta: it fails its checksum"),
        "foreign": (b"not a file of MinIO", "bad/foreign/xl.meta: it is not in the format"),
        "future": (xl_meta([record()], 4), "newer than this release"),
        "huge": (xl_meta([record(EcBSize=1 << 30)]), "exceeds a limit"),
        "rotten": (xl_meta([record()], 3, {"null": ABC_SHARD[:-1] + b"x"}), "bad/rotten/xl.meta: it fails its hash"),
        "short": (xl_meta([record(blocks=3)]), "part.1: it is truncated"),
        "replica": (xl_meta([record(MetaUsr={"etag": "1" * 32})]), "its ETag is not the MD5 of its bytes"),
        "client": (xl_meta([record(0, {files.SSE + "Sealed-Key": b"x"})]), "SSE-C"),
        "kes": (xl_meta([record(0, {files.SSE + "Kms-Sealed-Key": b"x"})]), "external KMS"),
        "tier": (xl_meta([record(0, {INTERNAL + "transition-status": b"complete"})]), "remote tier"),
        "converted": (xl_meta([{"Type": 3, "V1Obj": {}}]), "xl.json")}
    c.make_bucket("bad")
    drive = drive_with(work, "bad", {key: case[0] for key, case in cases.items()} | {"good": good, "gone": good})
    files.write(drive, {"bad/first/xl.json": {}})
    report = json.loads(import_drives(c, work, drive, "--objects-only", "--json", ends=1).stdout)
    why = {finding.get("key"): finding["why"] for finding in report["findings"]}
    for key, (_, words) in (cases | {"first": (None, "xl.json")}).items():
        assert words in why[key]
    assert c.list_keys("bad") == ["gone", "good", "replica"]

    files.write(drive, {"bad/good/xl.meta": b""})
    (drive / "bad/gone/xl.meta").unlink()
    report = import_drives(c, work, drive, "--objects-only", "--delete", ends=1)
    assert f"no xl.meta refers to the shards in bad/gone/{DATA_DIR}" in report and "shards in bad/short" not in report
    assert c.list_keys("bad") == ["good", "replica"], "a damaged key is not a deleted one"


def test_verify_compares_the_bytes_of_small_objects(c, work):
    drive = files.write(work / "data", FS | {"small/key": b"before"})
    os.utime(drive / "small/key", (0, 86400))
    import_drives(c, work, drive)
    os.utime(files.write(drive, {"small/key": b"behind"}) / "small/key", (0, 86400))
    assert "differ in their bytes" in import_drives(c, work, drive, "--verify=bytes", ends=1)


def test_fs_mode(c, work):
    text, stream, compression = files.compressed()
    sealed, encryption = files.encrypted("files/sealed", b"secret")
    parts = [noise(5 << 20), b"rest"]
    etag = hashlib.md5(b"".join(hashlib.md5(part).digest() for part in parts)).hexdigest() + "-2"
    meta, iam = ".minio.sys/buckets/files/", ".minio.sys/config/iam/"
    tagging = b"<Tagging><TagSet><Tag><Key>team</Key><Value>one</Value></Tag></TagSet></Tagging>"
    mapping = iam + "policydb/users/anna.json"
    drive = files.write(work / "data", FS | {
        "files/by/hand.html": b"<p>", "files/by-hand": b"", "files/text": stream, "files/sealed": sealed,
        "files/parts": b"".join(parts), meta + "sealed/fs.json": fs_json(encryption),
        meta + "text/fs.json": fs_json(compression | {"etag": hashlib.md5(text).hexdigest()}),
        meta + "parts/fs.json": fs_json({"etag": etag, "X-Amz-Meta-A": "b"}, map(len, parts)),
        meta + ".metadata.bin": b"\1\0\1\0" + files.pack({"TaggingConfigXML": tagging}),
        iam + "users/anna/identity.json": madmin.encrypt(":".join(ROOT), {"credentials": {"secretKey": SECRET}}),
        mapping: files.encrypted_config(mapping, {"policy": "readonly"})})
    (drive / "files/empty").mkdir()
    os.utime(drive / "files/by/hand.html", (0, 86400))
    assert "no users are imported" in import_drives(c, work, drive, "--plan", ends=1, MINIO_ROOT_PASSWORD="another one")
    import_drives(c, work, drive)
    import_drives(c, work, drive, "--verify=bytes")
    assert {key: c.get("files", key).body for key in c.list_keys("files")} == {
        "by/hand.html": b"<p>", "by-hand": b"", "empty/": b"", "text": text, "sealed": b"secret",
        "parts": b"".join(parts)}
    page, upload = c.head("files", "by/hand.html").headers, c.head("files", "parts").headers
    assert (page["content-type"], page["last-modified"]) == ("text/html", "Fri, 02 Jan 1970 00:00:00 GMT")
    assert (upload["etag"], upload["x-amz-meta-a"]) == (f'"{etag}"', "b")
    assert b"team" in c.request("GET", "/files?tagging").body
    assert request(c.hosts[0].s3_port, ("anna", SECRET), "GET", "/files/text") == (200, text)

    (drive / "files/loop").symlink_to(".")
    assert "skipped: files/loop" in import_drives(c, work, drive, "--plan", ends=1)
    (drive / "files/text").unlink()
    assert "it is kept" in import_drives(c, work, drive, "--delete", ends=1)
    (drive / "files").rename(work / "unmounted")
    (drive / "files").symlink_to("nowhere")
    assert "it is kept" in import_drives(c, work, drive, "--delete", ends=1)
    files.write(drive, {FORMAT_FILE: {"format": "removed-by-kofn"}})
    assert "no longer a source" in import_drives(c, work, drive, "--delete", ends=2)
    expect(c.get("files", "text"), 200)


def test_ranges_of_a_compressed_part(c, work):
    """Without its parts, the object is copied in ranges of 16 MiB, which begin inside a frame."""
    text, stream, meta = files.compressed(noise(50_001))
    meta |= {INTERNAL + "actual-size": str(len(text) * 350), "etag": "1" * 32 + "-2"}
    import_drives(c, work, files.write(work / "data", FS | {
        "ranges/key": stream * 350, ".minio.sys/buckets/ranges/key/fs.json": fs_json(meta)}))
    assert hashlib.md5(c.get("ranges", "key").body).digest() == hashlib.md5(text * 350).digest()


def test_history_in_a_bucket_that_has_lost_its_versioning(c, work):
    drive = drive_with(work, "unset", {"key": xl_meta([record(1), record(2, blocks=2)])})
    for words in ([], ["--verify=bytes"]):
        assert "unset/key: its older versions are not copied" in import_drives(c, work, drive, *words, ends=1)
    assert c.get("unset", "key").body == b"abc" * 2


def test_grants_no_rights_in_silence(c, work):
    drive = files.write(work / "data", FS | {
        "guarded/key": b"1", ".minio.sys/buckets/guarded/policy.json": {},
        ".minio.sys/config/config.json": {"api": {"_": [{"key": "root_access", "value": "off"}]}}})
    report = import_drives(c, work, drive, ends=1, MINIO_ROOT_USER="disabled")
    assert "root's keys are not imported" in report and "guarded/policy.json" in report
    assert request(c.hosts[0].s3_port, ("disabled", ROOT[1]), "GET", "/guarded/key")[0] == 403


def test_variables_become_no_key_of_root(c, work):
    """They only tell whose service accounts are root's. A key that an operator adds stays."""
    claims = base64.urlsafe_b64encode(b'{"sa-policy": "inherited-policy"}').decode().rstrip("=")
    account = ".minio.sys/config/iam/service-accounts/of-root/identity.json"
    drive = files.write(work / "data", FS | {".minio.sys/format.json": {"format": "fs", "id": "other"}, account: {
        "credentials": {"secretKey": SECRET, "parentUser": ROOT[0], "sessionToken": f"a.{claims}.b"}}})

    def works():
        return [request(c.hosts[0].s3_port, (key, SECRET), "GET", "/")[0] == 200 for key in (ROOT[0], "of-root")]

    assert "kofn key create root" in import_drives(c, work, drive)
    assert works() == [False, True] and ROOT[0] not in kofn(c, "key", "list")
    add_root_pair(c, work)
    shutil.rmtree((drive / account).parent)
    assert "kofn key create root" not in import_drives(c, work, drive, "--delete")
    eventually("the account is gone", lambda: works() == [True, False])
    kofn(c, "key", "rm", ROOT[0])


def test_refuses_wrong_directories(c, work):
    one, other = drive_with(work, "none", {}), files.write(work / "fs", FS)
    assert f"{work}/{FORMAT_FILE}" in import_drives(c, work, work, ends=2)
    assert "there is no directory `two`" in import_drives(c, work, one, "--bucket", "one", "two", ends=2)
    assert f"not one of them: {work}/{FORMAT_FILE}" in import_drives(c, work, one, work, ends=2)
    assert "the same drive" in import_drives(c, work, one, one, ends=2)
    assert "another MinIO" in import_drives(c, work, one, other, ends=2)
    assert "no bucket `absent`" in import_drives(c, work, one, "--bucket", "absent", ends=2)


@pytest.mark.parametrize("staging", ["tmp", "tmp/process"])
def test_notices_a_writer(c, work, staging):
    drive = files.write(work / "data", FS | {f"busy/{staging}": noise(100_000), f".minio.sys/{staging}/old": b""})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        run = pool.submit(import_drives, c, work, drive, "--bandwidth", "2KiB", ends=1)
        while concurrent.futures.wait([run], 0.002).not_done:
            os.utime(drive / ".minio.sys" / staging)
    assert "MinIO may still be running" in run.result()
