"""The start on MinIO's volume takes the settings that MinIO has stored, and asks only about data and protections."""
import hmac
import json
import shutil
import stat
import subprocess

import pytest

import madmin
import minio_files
import real_minio
from minio_swap import Swapped, accepting, contents, fill_box
from minio_volume import KMS, VERSIONING, put, s3
from policies import policy
from real_minio import PORT, ROOT, SECRET, request
from webhooks import Receiver
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.unshare("--net", "--mount")]
CONFIG = ".minio.sys/config/config.json"
SITE = "https://site.test"
HOOK = "arn:minio:sqs::app:webhook"
PUBLIC = {"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::box/*"]}]}


@pytest.fixture(autouse=True)
def loopback():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def config(**subsystems):
    """A subsystem's name may be followed by two underscores and a target."""
    doc = {}
    for name, pairs in subsystems.items():
        subsystem, _, target = name.partition("__")
        doc.setdefault(subsystem, {})[target or "_"] = [{"key": key, "value": value} for key, value in pairs.items()]
    return doc


def fs_host(work, files, **env):
    minio_files.write(work / "data", {".minio.sys/format.json": {"format": "fs", "id": "fs"}, "box/a": b"text"} | files)
    return Swapped(work, **env)


def rule_for(arn):
    return (f"<NotificationConfiguration><QueueConfiguration><Queue>{arn}</Queue><Event>s3:ObjectCreated:*</Event>"
            "</QueueConfiguration></NotificationConfiguration>").encode()


def location():
    return s3(PORT, "GET", "/box", {"location": ""})[1].decode()


def allows(origin):
    return "access-control-allow-origin" in s3(PORT, "GET", "/box", headers={"origin": origin})[0]


def announcement(receiver, key):
    put(f"/box/{key}")
    eventually(f"the event of {key}", lambda: any(e.key == key for e in receiver.taken), 120)
    return next(e for e in receiver.taken if e.key == key)


# ---- stored settings ----

@real_minio.needed
def test_stored_settings_outlive_minios_files_and_two_drives(work):
    receiver, host = Receiver().listen(), Swapped(work, "data{1...6}", **KMS)
    with host.minio(**KMS) as minio:  # With a key, MinIO encrypts config.json.
        objects = fill_box({"a": b"text"})
        minio.mc("admin", "config", "set", "m", "notify_webhook:app", f"endpoint={receiver.url}", "auth_token=a-token")
    with host.minio(**KMS) as minio:
        minio.mc("event", "add", "m/box", HOOK)
        minio.mc("admin", "config", "set", "m", "storage_class", "standard=EC:3")
        minio.mc("admin", "config", "set", "m", "api", f"cors_allow_origin={SITE}")
        minio.mc("admin", "config", "set", "m", "site", "region=eu-west-1")

    def check(key):
        assert "pool default: 3+3" in host.log_text() and "a-token" not in host.log_text()
        assert "eu-west-1" in location() and allows(SITE) and not allows("https://other.test")
        assert announcement(receiver, key).headers["Authorization"] == "Bearer a-token"

    assert "stored parity is EC:3" in host.refusal(KOFN_POOLS_0_M="2")
    assert "a pool of 3+3" in host.run("minio", "check", work / host.volumes)
    assert not list(work.glob("data*/.kofn/*.json"))
    with host.serving():
        check("first")
        assert "ObjectAccessed" in host.log_text()
        host.run("minio", "remove")
        said = host.run("reload")
        assert "No remote, webhook" in said and "warning" not in said
    copies = list(work.glob("data*/.kofn/settings.json"))
    assert [stat.S_IMODE(path.stat().st_mode) for path in copies] == [0o600] * 6
    assert not any("a-token" in path.read_text() for path in copies)
    for number in 1, 2:
        shutil.rmtree(work / f"data{number}")
        (work / f"data{number}").mkdir()
    with host.serving():
        assert "pool default: 3+3" in host.log_text() and "eu-west-1" in location()
        assert contents()["a"] == objects["a"] and not allows("https://other.test")
    assert all(path.exists() for path in copies)


@real_minio.needed
def test_pool_stays_when_minio_changes_its_parity(work):
    host = Swapped(work, "data{1...6}")
    with host.minio() as minio:
        objects = fill_box({"a": b"text"})
        minio.mc("admin", "config", "set", "m", "storage_class", "standard=EC:2")
    with host.serving():
        assert "pool default: 4+2" in host.log_text() and "parity is EC" not in host.log_text()
    with host.minio() as minio:
        minio.mc("admin", "config", "set", "m", "storage_class", "standard=EC:3")
    with host.serving():
        assert "pool default: 4+2" in host.log_text() and "stored parity is EC:3" in host.log_text()
        assert contents() == objects and "follows them" not in host.log_text()


def test_variables_override_each_stored_value(work):
    receiver = Receiver().listen()
    host = fs_host(work, {".minio.sys/buckets/box/notification.xml": rule_for(HOOK), CONFIG: config(
        site={"region": "eu-west-1"}, region={"name": "older-1"}, api={"cors_allow_origin": SITE},
        notify_webhook__app={"enable": "on", "endpoint": receiver.url + "/stored", "auth_token": "stored"})})
    with host.serving(MINIO_REGION="given-1", MINIO_API_CORS_ALLOW_ORIGIN="https://given.test",
                      MINIO_NOTIFY_WEBHOOK_ENDPOINT_app=receiver.url + "/given"):
        assert "given-1" in location() and allows("https://given.test") and not allows(SITE)
        event = announcement(receiver, "b")
        assert (event.path, event.headers["Authorization"]) == ("/given", "Bearer stored")
    with host.serving():
        assert "eu-west-1" in location() and announcement(receiver, "c").path == "/stored"
    with host.serving(MINIO_NOTIFY_WEBHOOK_ENABLE_app="off"):
        assert request(PORT, ROOT, "PUT", "/box?notification", rule_for(HOOK))[0] >= 400


def test_follows_changes_but_never_stops_a_store_that_has_served(work):
    host = fs_host(work, {CONFIG: madmin.encrypt(":".join(ROOT), config(region={"name": "first-1"}))})
    with host.serving():
        assert "first-1" in location()
    minio_files.write(work / "data", {CONFIG: config(
        site={"region": "second-1"}, audit_webhook__all={"enable": "on", "endpoint": "http://127.0.0.1:1"},
        notify_webhook__odd={"enable": "on", "endpoint": "ftp://127.0.0.1"})})
    with host.serving(KOFN_MOVE_AGAIN="on"):
        assert "second-1" in location()
        for words in "follows them: ", "an audit target", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_odd has no effect":
            assert words in host.log_text()
    (work / "data" / CONFIG).write_bytes(b"\xff torn")
    with host.serving():
        assert "second-1" in location()


def test_store_that_has_served_without_stored_settings_stays_as_it_is(work):
    host = fs_host(work, {CONFIG: config(site={"region": "eu-west-1"})})
    with host.serving():
        pass
    (work / "data/.kofn/settings.json").unlink()  # 0.4.0 wrote none.
    for _ in range(2):
        with host.serving():
            assert "eu-west-1" not in location() and "as variables: MINIO_SITE_REGION" in host.log_text()


def test_asks_about_stored_protections(work):
    address = {"enable": "on", "endpoint": "http://127.0.0.1:1"}
    host = fs_host(work, {CONFIG: config(
        audit_webhook__all=address, lambda_webhook__redact=address, identity_ldap={"server_addr": "127.0.0.1:1"},
        api={"stale_uploads_expiry": "72h"}, worm={"state": "on"})})
    said = host.refusal()
    asked = "".join(line for line in said.splitlines() if "left: " in line)
    assert all(words in asked for words in ("audit target", "Lambda", "LDAP", "stale_uploads_expiry", "WORM"))
    with host.serving(**accepting(said)):
        assert contents() == {"a": b"text"}


def test_configuration_of_2019(work):
    receiver = Receiver().listen()
    host = fs_host(work, {
        CONFIG: {"version": "33", "credential": {"accessKey": ROOT[0], "secretKey": ROOT[1]}, "region": "eu-west-1",
                 "worm": "off", "notify": {"webhook": {"1": {"enable": True, "endpoint": receiver.url}}}},
        ".minio.sys/buckets/box/notification.xml": rule_for("arn:minio:sqs:eu-west-1:1:webhook")})
    assert "the public default" in host.refusal(MINIO_ROOT_USER="minioadmin", MINIO_ROOT_PASSWORD="minioadmin")
    shutil.rmtree(work / "data/.kofn", ignore_errors=True)
    del host.env["MINIO_ROOT_USER"], host.env["MINIO_ROOT_PASSWORD"]
    with host.serving():
        assert "eu-west-1" in location() and announcement(receiver, "b")


def test_stored_root_password_is_kept_encrypted(work):
    host = fs_host(work, {CONFIG: {"version": "33", "credential": {"accessKey": ROOT[0], "secretKey": ROOT[1]}}})
    given = {name: host.env.pop(name) for name in ("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD")}
    with host.serving(**KMS):
        host.run("minio", "remove")
    assert ROOT[1] not in (work / "data/.kofn/settings.json").read_text()
    assert "root's stored password cannot be decrypted" in host.refusal()
    for env in given, KMS:
        with host.serving(**env):
            assert contents() == {"a": b"text"}


def test_state_confirms_no_guess_of_a_password(work):
    host = fs_host(work, {".minio.sys/config/iam/users/anna/identity.json": {"credentials": {"secretKey": SECRET}}},
                   **KMS)
    with host.serving():
        base = json.loads(next(work.glob("data/.kofn/**/import-*.json")).read_text())["keys"]["anna"]
        assert base["user"] == hmac.digest(b"anna", b'"anna"', "sha256")[:16].hex()
        assert base["secret_key"] != hmac.digest(b"anna", f'"{SECRET}"'.encode(), "sha256")[:16].hex()
        (work / "secret").write_text("another-secret")
        (work / "secret").chmod(0o600)
        host.run("key", "set", "anna", "--secret-file", work / "secret")
        host.run("minio", "remove")  # The base proves that MinIO's password has not changed.


# ---- ordinary volumes ----

@real_minio.needed
def test_ordinary_use_needs_no_code(work):
    host = Swapped(work)
    (work / "data/made").mkdir(parents=True)
    with host.minio() as minio:
        put("/made/a", b"text")
        put("/box")
        minio.ask("PUT", "/box?versioning", (VERSIONING % "Enabled").encode())
        minio.mc("ilm", "rule", "add", "m/box", "--noncurrent-expire-newer", "3")
        minio.mc("ilm", "rule", "add", "m/box", "--prefix", "tmp/", "--expire-days", "7")
        minio.mc("ilm", "rule", "add", "m/box", "--prefix", "old/", "--expire-delete-marker")
        minio.add_user("leaver", "readwrite")
        minio.mc("admin", "group", "add", "m", "team", "leaver")
        minio.mc("admin", "policy", "attach", "m", "readonly", "--group", "team")
        minio.mc("admin", "user", "rm", "m", "leaver")
        minio.mc("admin", "user", "svcacct", "add", "m", ROOT[0], "--access-key", "of-root", "--secret-key", SECRET)
    with host.serving():
        assert contents("made") == {"a": b"text"}
        rules = s3(PORT, "GET", "/box", {"lifecycle": ""})[1].decode()
        assert "<NoncurrentDays>1</NoncurrentDays><NewerNoncurrentVersions>3<" in rules and rules.count("<Rule>") == 3
        assert request(PORT, ("of-root", SECRET), "GET", "/made/a")[0] == 200
    shutil.rmtree(work / "data/.kofn")
    with host.serving(MINIO_ROOT_USER="a-new-root"):  # MinIO too would give the key no rights now.
        assert request(PORT, ("of-root", SECRET), "GET", "/made/a")[0] == 403 and "of-root" in host.log_text()


@real_minio.needed
def test_unreadable_settings_do_not_pass_for_none(work):
    host = Swapped(work)
    with host.minio() as minio:
        fill_box({"a": b"text"})
        minio.ask("PUT", "/box?policy", policy({**PUBLIC["Statement"][0], "Effect": "Deny"}))
    (work / "data/.minio.sys/buckets/box/.metadata.bin/xl.meta").unlink()
    assert "its settings are unknown" in host.refusal()


def test_files_of_old_releases(work):
    bucket, mappings = ".minio.sys/buckets/box/", ".minio.sys/config/iam/policydb/"
    host = fs_host(work, {
        bucket + "policy.json": PUBLIC, bucket + "notification.xml": rule_for("arn:minio:sqs::1:kafka"),
        bucket + "lifecycle.xml": b"<LifecycleConfiguration><Rule><ID>cold</ID><Status>Enabled</Status>"
                                  b"<Transition><Days>3</Days></Transition></Rule></LifecycleConfiguration>",
        "box/tagging.xml": b"an object", bucket + "tagging.xml/fs.json": minio_files.fs_json({}),
        bucket + "quota.json": {"quota": 1, "quotatype": "fifo"},
        mappings + "sts-users/A1B2C3D4E5F6G7H8I9J0.json": {"policy": "consoleAdmin"},
        mappings + "users/gone.json": {"policy": "readwrite"}, mappings + "groups/gone.json": {"policy": "readwrite"}})
    with host.serving():
        assert request(PORT, None, "GET", "/box/a") == (200, b"text")
        put("/box/beyond the quota", b"text")
        assert all(words in host.log_text() for words in ("kafka", "Transition", "temporary keys", "oldest objects"))


@pytest.mark.parametrize("name, text", [("policy.json", json.dumps(PUBLIC)[:-9]), ("object-lock-enabled.json", "{}")])
def test_asks_about_an_old_file_that_it_cannot_take(work, name, text):
    said = fs_host(work, {f".minio.sys/buckets/box/{name}": text.encode()}).refusal()
    assert f"box/{name}" in said and accepting(said)
