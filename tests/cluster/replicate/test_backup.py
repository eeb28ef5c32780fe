"""test_backup.py: `kofn site prepare`, `site connect` and `replicate add --all`, and the rights of the backup's key."""
import base64
import json
import types

import pytest

import sites
from backup_bed import backups, connected, reload, wait
from madmin import Admin
from program import kofn
from providers import sts
from wire import expect

SSE = {"x-amz-server-side-encryption": "AES256"}
IMPORT = {"x-kofn-import-time": "2024-05-01T12:00:00.123Z"}
REPLICA = IMPORT | {"x-kofn-import-replica": "true"}


@pytest.fixture(scope="module")
def pair():
    with connected(cipher_keys=["one"]) as made:
        yield made


def test_set_up(pair):
    c, far, link, site = pair
    kofn(c, "bucket", "create", "vault", "--lock")
    expect(c.put("vault", "secret", "x", headers=SSE), 200)
    assert "no copy: vault\n" in kofn(c, "status")
    sites.status_check(c)
    assert "--encryption" in kofn(c, "replicate", "add", "--all", "far", ends=2)
    kofn(c, "replicate", "add", "--all", "far", "--force", "--dry-run")
    assert not backups(c)

    kofn(far, "site", "prepare", "main", "--url", link.url, "--encryption", "--keep", "9d", "--config",
         far.hosts[0].config, cwd=far.dir)
    assert json.loads((far.dir / "main.site").read_text()) == site, "a second run keeps the key"
    reload(far)
    kofn(c, "replicate", "add", "--all", "far")
    c.make_bucket("late")
    expect(c.put("late", "key", "y"), 200)
    wait(c)
    assert 'to: "far/' in kofn(c, "bucket", "info", "late")
    assert far.get("late", "key").body == b"y"
    assert far.get("vault", "secret").headers["x-amz-server-side-encryption"] == "AES256"
    assert b"<NoncurrentDays>9<" in far.request("GET", "/late?lifecycle").body
    assert "no copy" not in kofn(c, "status")
    assert "is replicated to far/NAME" in kofn(c, "replicate", "status")

    (c.dir / "copy").write_bytes(far.get("main-catalogs", far.list_keys("main-catalogs")[-1]).body)
    refusal = kofn(far, "catalog", "plan", c.dir / "copy", "--key-file", c.hosts[0].dir / "catalog.key", ends=2)
    assert "buckets.late.replication" in refusal, "the copy of the catalog knows where the late bucket is"

    kofn(far, "site", "prepare", "main", "--url", link.url, "--keep", "90d", cwd=far.dir)
    assert b"<NoncurrentDays>90<" in far.request("GET", "/late?lifecycle").body


@pytest.mark.after("test_set_up")
def test_key_destroys_nothing(pair):
    _, far, _, site = pair
    key = {"Authorization": "Basic " + base64.b64encode(f"{site['access_key']}:{site['secret_key']}".encode()).decode()}

    def ask(method, path, headers=None, body=None):
        return far.request(method, path, body, key | (headers or {}))

    kofn(far, "bucket", "create", "local", "--lock")
    version = far.head("vault", "secret").headers["x-amz-version-id"]
    named = f"/vault/secret?versionId={version}"
    expect(ask("GET", named), 200)
    for setting in ("lifecycle", "versioning", "object-lock", "policy", "acl", "ownershipControls", "replication",
                    "publicAccessBlock", "encryption", "notification", "logging", "cors"):
        expect(ask("PUT", f"/vault?{setting}", body="<x/>"), 403)
    for request in [("DELETE", named), ("DELETE", named, IMPORT), ("DELETE", named, REPLICA), ("DELETE", "/vault"),
                    ("DELETE", "/vault?lifecycle"), ("DELETE", "/vault/secret"), ("PUT", "/vault/secret"),
                    ("PUT", "/vault/secret", IMPORT), ("PUT", f"{named}&retention"), ("PUT", f"{named}&legal-hold"),
                    ("PUT", "/main-catalogs/x", REPLICA), ("DELETE", "/main-catalogs/x"),
                    ("GET", "/local"), ("PUT", "/local/x", REPLICA)]:
        assert ask(*request).status == 403, request
    many = f"<Delete><Object><Key>secret</Key><VersionId>{version}</VersionId></Object></Delete>"
    assert b"AccessDenied" in ask("POST", "/vault?delete", body=many).body
    assert b"local" not in ask("GET", "/").body
    # A second credential would outlast `kofn key rm`.
    expect(sts(far, "AssumeRole", types.SimpleNamespace(key=site["access_key"], secret=site["secret_key"])), 403)
    admin = Admin(far, site["access_key"], site["secret_key"])
    assert admin.ask("PUT", "add-service-account", sealed={}) == "AccessDenied"

    for name in ("null", "named"):
        same = REPLICA | {"x-kofn-import-version-id": name}
        expect(ask("PUT", f"/vault/{name}", same, "good"), 200)
        stored = far.head("vault", name).headers["x-amz-version-id"]
        for headers in (same, same | {"x-kofn-import-time": "2025-01-01T00:00:00.000Z"}):
            ask("PUT", f"/vault/{name}", headers, "evil")
            ask("DELETE", f"/vault/{name}", headers)
        assert far.request("GET", f"/vault/{name}?versionId={stored}").body == b"good"

    public = {"x-amz-acl": "public-read"}
    expect(ask("PUT", "/plain"), 400)
    expect(ask("PUT", "/plain", {"x-kofn-backup": "local"}), 400)
    expect(ask("PUT", "/local", {"x-kofn-backup": "main-catalogs"}), 409)
    expect(ask("PUT", "/open", public | {"x-kofn-backup": "main-catalogs"}), 200)
    ask("PUT", f"{named}&acl", REPLICA | public)
    ask("PUT", "/open/x", REPLICA | public, "x")
    ask("PUT", "/main-catalogs/x", public, "x")
    for path in ("/open", "/open/x", "/main-catalogs/x", named):
        assert far.request("GET", path, auth=False).status in (401, 403), path
    assert far.request("GET", named).body == b"x"


@pytest.mark.after("test_set_up")
def test_only_the_operator_ends_it(pair):
    c = pair[0]
    expect(c.request("GET", "/late?replication"), 404)
    expect(sites.set_rules(c, "late", sites.rule("far/late", more="<ID>kofn-all:far:</ID>")), 400)
    expect(sites.set_rules(c, "late", *(sites.rule(f"far/other{n}") for n in range(4))), 400)
    expect(sites.set_rules(c, "late", sites.rule("far/late", "only/")), 200)
    assert c.request("GET", "/late?replication").body.count(b"<Rule>") == 1
    expect(c.request("DELETE", "/late?replication"), 204)
    assert "Nothing to change" in kofn(c, "catalog", "apply", "-", text="buckets: {late: {}}")
    assert "rm --all" in kofn(c, "replicate", "rm", "late", "far", ends=2)
    assert [(t["to"], t["pending"]) for t in sites.targets(c.hosts[0], "late")] == [("far/late", False)]


def test_bad_input(pair):
    c, far, link, site = pair
    for words, cause in [(["nowhere"], "has far"), (["far/photos"], "without a bucket"),
                         (["far", "--bucket-prefix", "Acme_"], "lower-case"), (["far", "--prefix", "x"], "no --prefix"),
                         (["far", "--bucket-prefix", "a" * 41], "up to 40")]:
        assert cause in kofn(c, "replicate", "add", "--all", *words, ends=2)
    kofn(c, "replicate", "rm", "--all", "nowhere", ends=2)
    far.make_bucket("taken-catalogs")
    kofn(far, "catalog", "apply", "-", text="users: {backup-ann: {}}\nkeys: {backup-bob: {user: backup-ann}}")
    for words, cause in [(["Main"], "lower-case"), (["x", "--keep", "36h"], "whole days"), (["taken"], "owner"),
                         (["ann"], "canonical_id"), (["bob"], "user"), (["x", "--output", "secret"], "exists")]:
        assert cause in kofn(far, "site", "prepare", *words, "--url", link.url, cwd=far.dir, ends=2)

    config = c.hosts[0].dir / "other.yaml"
    config.write_text(c.hosts[0].config.read_text())
    kofn("site", "connect", "second", "-", "--config", config, text="{}", ends=2)
    kofn("site", "connect", "far", "-", "--config", config, text=json.dumps(site | {"access_key": "other"}), ends=2)
    for secret in ("the-first-secret", "a-replaced-secret"):
        kofn("site", "connect", "second", "-", "--config", config, text=json.dumps(site | {"secret_key": secret}))
        assert config.read_text().count("catalog_bucket") == 2
        assert config.with_name("second.key").read_text() == secret
