"""test_minio_forks.py: the volumes of Silo and RustFS, and records that kofn does not know.

A real MinIO writes each volume. The tests then add what the sources of these stores write differently."""
import base64
import json
import os
import shutil

import pytest

import madmin
import real_minio
from minio_swap import Swapped, accepting, fill_box
from minio_volume import import_drives, put
from policies import allow, deny
from real_minio import ADMIN, PORT, SECRET, request
from wire import running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(150), real_minio.needed, pytest.mark.unshare("--net", "--mount")]

NEVER, BEFORE = "0001-01-01T00:00:00Z", "2026-10-01T10:00:00Z"
DELETED, JUST_AFTER = "2026-11-02T10:00:00.1234567Z", "2026-11-02T10:00:00.123456701Z"
TOMBSTONE = {"deleted": True, "version": 1, "revokedBefore": DELETED, "updatedAt": DELETED}
CORS = (b"<CORSConfiguration><CORSRule><AllowedOrigin>https://app.test</AllowedOrigin>"
        b"<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>")
TABLES = {"Action": ["s3tables:*"], "Resource": ["arn:aws:s3tables:::*"]}
OBJECTS = ["arn:aws:s3:::box/*"]


def user(name, revoked=NEVER, **more):
    return {f"config/iam/users/{name}/identity.json": {
        "version": 1, "revokedBefore": revoked, "expiresAt": NEVER, **more,
        "credentials": {"accessKey": name, "secretKey": SECRET, "expiration": NEVER, "status": "on"}}}


def account(name, parent, **claims):
    token = base64.urlsafe_b64encode(json.dumps({"sa-policy": "inherited-policy", **claims}).encode()).rstrip(b"=")
    return {f"config/iam/service-accounts/{name}/identity.json": {"version": 1, "credentials": {
        "accessKey": name, "secretKey": SECRET, "parentUser": parent, "sessionToken": f"x.{token.decode()}.x"}}}


def group(name, revoked=NEVER, **grants):
    return {f"config/iam/groups/{name}/members.json": {
        "version": 1, "status": "enabled", "members": list(grants), "memberGrants": grants, "revokedBefore": revoked}}


def attached(holder, policy, at=BEFORE):
    return {f"config/iam/policydb/{holder}.json": {"version": 1, "policy": policy, "updatedAt": at}}


def policy(name, *statements):
    return {f"config/iam/policies/{name}/policy.json": {
        "Version": 1, "Policy": {"Version": "2012-10-17", "Statement": statements}}}


def with_members(host, **members):
    """The settings of the bucket box with more members. They are a map at the end of their xl.meta."""
    head = b"\1\0\1\0\xde"
    stored = (host.dir / "data/.minio.sys/buckets/box/.metadata.bin/xl.meta").read_bytes().split(head, 1)[1]
    more = b"".join(bytes([0xa0 + len(name)]) + name.encode() + bytes([0xc4, len(value)]) + value
                    for name, value in members.items())
    count = int.from_bytes(stored[:2]) + len(members)
    return {"buckets/box/.metadata.bin": head + count.to_bytes(2) + stored[2:] + more}


def planted(work, files):
    """Returns a host whose volume has box/a, and files(host) below .minio.sys. They are objects there too."""
    host, data = Swapped(work), work / "data"
    with host.minio():
        fill_box({"a": b"text"})
        put("/stage")
        wanted = files(host)
        for i, content in enumerate(wanted.values()):
            put(f"/stage/{i}", content if isinstance(content, bytes) else json.dumps(content).encode())
    for i, path in enumerate(wanted):
        shutil.rmtree(data / ".minio.sys" / path, ignore_errors=True)
        os.renames(data / f"stage/{i}", data / ".minio.sys" / path)
    shutil.rmtree(data / "stage", ignore_errors=True)
    return host


def reads(name):
    return request(PORT, (name, SECRET), "GET", "/box/a")[0] == 200


def changes_password(name):
    body = madmin.encrypt(SECRET, {"secretKey": "another secret", "status": "enabled"})
    return request(PORT, (name, SECRET), "PUT", f"{ADMIN}add-user?accessKey={name}", body)[0] == 200


def test_silo(work):
    rights = {  # whether each access key may read
        ("old-member", False): user("old-member", DELETED),
        ("new-member", True): user("new-member", DELETED),
        ("plain-member", True): user("plain-member") | attached("groups/staff", "readonly")
        | group("staff", **{"old-member": DELETED, "new-member": JUST_AFTER, "plain-member": NEVER, "gone": BEFORE}),
        ("of-old-group", False): user("of-old-group") | group("again", DELETED, **{"of-old-group": BEFORE})
        | attached("groups/again", "readonly", JUST_AFTER),
        ("of-new-group", False): user("of-new-group") | group("anew", DELETED, **{"of-new-group": JUST_AFTER})
        | attached("groups/anew", "readonly"),
        ("old-policy", False): user("old-policy", DELETED) | attached("users/old-policy", "readonly"),
        ("new-policy", True): user("new-policy", DELETED) | attached("users/new-policy", "readonly", JUST_AFTER),
        ("old-key", False): account("old-key", "new-policy"),
        ("new-key", True): account("new-key", "new-policy", siloParentRevocation=DELETED),
        ("gone", False): {"config/iam/users/gone/identity.json": TOMBSTONE} | attached("users/gone", "readonly"),
        ("of-gone", False): account("of-gone", "gone"),
        ("no-policy", False): user("no-policy") | attached("users/no-policy", "erased")
        | {"config/iam/policies/erased/policy.json": TOMBSTONE, "config/iam/groups/erased/members.json": TOMBSTONE},
        ("built-in", True): user("built-in") | attached("users/built-in", "consolereadonly"),
        ("tenant", True): user("tenant") | attached("users/tenant", "tenant")
        | policy("tenant", allow(["s3:*"], Resource=[*OBJECTS, "arn:aws:s3:::box"])),
        ("tables", True): user("tables") | attached("users/tables", "tables") | policy(
            "tables", {"Effect": "Allow", **TABLES}, deny(["admin:ChangeMyPassword", "admin:DeltaSharing"]),
            allow(["s3:GetObject", "s3vectors:GetIndex"], Resource=OBJECTS + TABLES["Resource"]))}
    host = planted(work, lambda host: with_members(host, CorsConfigXML=CORS, Unset=b"")
                   | {path: content for files in rights.values() for path, content in files.items()})
    with host.serving():
        assert [(name, reads(name)) for name, _ in rights] == list(rights)
        assert "erased" not in host.run("group", "list") + host.run("policy", "list")
        assert [request(PORT, None, "OPTIONS", "/box/a", headers={
            "Origin": f"https://{name}.test", "Access-Control-Request-Method": "GET"})[0]
            for name in ("app", "other")] == [200, 403]
        assert (changes_password("tables"), changes_password("built-in")) == (False, True)


def test_what_is_unknown_is_a_question(work):
    unknown = {"the field allowedNetworks": user("anna", allowedNetworks=["10.0.0.0/8"]),
               "the field NotBefore": policy("late", allow("s3:*", Resource=OBJECTS, NotBefore="2070")),
               "Silo's stricter rule for the bucket itself (arn:aws:s3:::box/*": policy(
                   "tenant", allow(["s3:*"], Resource=OBJECTS)),
               "Silo's stricter rule for the bucket itself (arn:aws:s3:::*-prod": policy(
                   "careful", deny(["s3:DeleteBucket"], Resource=["arn:aws:s3:::*-prod"])),
               "a Deny for another service in the policy shy": policy("shy", {"Effect": "Deny", **TABLES}),
               ".minio.sys/config/iam/roles": {"config/iam/roles/a.json": {}},
               ".minio.sys/config/iam/users/anna/limits.json": {"config/iam/users/anna/limits.json": {}},
               ".minio.sys/tables": {"tables/a": b"data"}, "the setting box/AccessBlockXML": {}}
    host = planted(work, lambda host: with_members(host, AccessBlockXML=b"<a/>")
                   | {path: content for files in unknown.values() for path, content in files.items()})
    with running("1 host") as c:
        asked = import_drives(c, work, work / "data", ends=2)
        assert not [words for words in unknown if words not in asked], asked
        assert len(json.loads(import_drives(c, work, work / "data", "--json", ends=2).stdout)["findings"]) >= 7
        assert c.request("HEAD", "/box").status == 404
        import_drives(c, work, work / "data", "--yes", ends=1)
        assert c.get("box", "a").body == b"text"
    said = host.refusal()
    assert not [words for words in unknown if f"kofn does not understand {words}" not in said], said
    with host.serving(**accepting(said)):
        assert request(PORT, real_minio.ROOT, "GET", "/box/a") == (200, b"text")


@pytest.mark.parametrize(("folder", "name", "move"), [
    (".rustfs.sys", "RustFS", os.rename), (".rustfs.sys", "RustFS", shutil.copytree),
    (".other.sys", "an unknown store", shutil.copytree)], ids=["rustfs", "taken_over", "unknown"])
def test_volume_of_another_store(work, folder, name, move):
    host = planted(work, lambda host: {})
    move(work / "data/.minio.sys", work / "data" / folder)
    before = sorted((work / "data").iterdir())
    said = host.refusal()
    assert f"is a volume of {name}" in said and "kofn import --from http" in said
    assert sorted((work / "data").iterdir()) == before
    with running("1 host") as c:
        assert f"is a volume of {name}" in import_drives(c, work, work / "data", ends=2)


def test_silo_still_runs(work):
    host = Swapped(work)
    with host.minio(program=shutil.copy(shutil.which("minio"), work / "silo")):
        fill_box({"a": b"text"})
        assert "still running" in host.refusal(MINIO_ADDRESS=":9100")
