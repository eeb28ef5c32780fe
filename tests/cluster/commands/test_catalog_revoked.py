"""test_catalog_revoked.py: an export takes revocations to another cluster."""
import hmac
import json
import re

import pytest

from directory import admin
from drill import Drill
from program import kofn
from rescue_bed import Rescue
from scratch import scratch
from user_keys import basic
from wire import eventually

pytestmark = pytest.mark.slow

SECRET = "from-the-file"
KEYS = {name: {"user": "root", "secret_key": SECRET} for name in ("gone", "rotated", "limited", "kept")}
KEYS["hers"] = {"user": "ida", "secret_key": SECRET}
OLD = {"users": {"ida": {}}, "keys": KEYS}


def apply(c, catalog, *options, **kw):
    text = catalog if isinstance(catalog, str) else json.dumps(catalog)
    return kofn(c, "catalog", "apply", "-", *options, text=text, **kw)


def export(c, *options):
    return kofn(c, "catalog", "export", *options).stdout


def working(c, secret=SECRET):
    return [name for name in KEYS if c.request("GET", "/", headers=basic(name, secret), auth=False).status == 200]


def start(d, declared, c=None):
    """Starts a new cluster, or `c` again, with this catalog file."""
    file = d.work / "catalog.yaml"
    file.write_text(json.dumps(declared))
    if c:
        c.stop()
        c.hosts[0].log.unlink()
    c = c.start() if c else d.cluster(server=f"catalog_file: {file}")
    eventually("the file is applied", lambda: f"applied {file}" in c.hosts[0].log_text())
    return c


@pytest.fixture(scope="module")
def d():
    with scratch() as work, Drill(work) as d:
        d.first = c = start(d, OLD)
        admin(c, "PUT", "keys?access_key=rotated", {"secret_key": "another-secret"})
        kofn(c, "key", "set", "limited", "--policy", "readonly")
        kofn(c, "key", "rm", "gone")
        kofn(c, "user", "rm", "ida")
        d.exports = {"plain": export(c), "secrets": export(c, "--secrets")}
        c.stop()
        d.exports["rescued"] = Rescue(c.hosts[0].drives, "--catalog-only").catalog
        yield d


@pytest.mark.parametrize("kind", ["plain", "secrets", "rescued"])
def test_the_export_comes_before_the_file(d, kind):
    new = start(d, {})
    apply(new, d.exports[kind])
    assert apply(new, d.exports[kind]) == "Nothing to change.\n"
    start(d, OLD, new)
    assert working(new) == ["limited", "kept"] and "policy: readonly" in export(new)


@pytest.mark.parametrize("kind, options", [("plain", []), ("secrets", []), ("secrets", ["--prune"])])
def test_the_file_comes_before_the_export(d, kind, options):
    new = start(d, OLD)
    if kind == "plain":
        assert "`kofn key rm rotated`" in apply(new, d.exports[kind], ends=2)
        kofn(new, "key", "rm", "rotated")
    assert ("lists ida as removed" in apply(new, d.exports[kind], *options)) == (not options)
    assert working(start(d, OLD, new)) == ["limited", "kept"]


@pytest.mark.parametrize("kind", ["plain", "rescued"])
def test_no_tag_depends_on_a_secret(d, kind):
    tags = re.findall(r"(\w+)/(\w+): .*secret", d.exports[kind])
    assert tags == [(key, hmac.digest(b"", key.encode(), "sha256")[:3].hex()) for key in ("gone", "hers", "rotated")]


def test_its_own_export_changes_nothing(d):
    c = start(d, {}, d.first)
    assert apply(c, d.exports["plain"]) == "Nothing to change.\n"
    start(d, {"keys": {"rotated": {"user": "root", "secret_key": "a-third-secret"}}}, c)
    assert working(c, "a-third-secret") == ["rotated"]


def test_a_cluster_that_knows_only_one_of_two_revocations(d):
    c, new = d.cluster(), start(d, {})
    for site, secrets in (c, ("the-first-secret", SECRET)), (new, ("the-first-secret",)):
        for secret in secrets:
            apply(site, {"keys": {"gone": {"user": "root", "secret_key": secret}}})
        kofn(site, "key", "rm", "gone")
    apply(new, export(c))
    assert "gone" not in working(start(d, OLD, new))


def test_a_cluster_that_has_revoked_another_secret(d):
    new = start(d, {"keys": {"rotated": {"user": "root", "secret_key": "a-temporary-secret"}}})
    assert "`kofn key rm rotated`" in apply(new, d.exports["plain"], ends=2)
    kofn(new, "key", "rm", "rotated")
    apply(new, d.exports["plain"])
    assert working(start(d, OLD, new)) == ["limited", "kept"]


def test_an_export_returns_to_its_first_cluster(d):
    c, new = d.cluster(), d.cluster()
    for secret in "the-first-secret", SECRET:
        apply(c, {"keys": {"rotated": {"user": "root", "secret_key": secret}}})
    apply(new, export(c))
    assert apply(c, export(new)) == "Nothing to change.\n"


def test_a_rescue_keeps_the_keys_of_a_configured_id(d):
    c = d.cluster(users=("con",))
    host = c.hosts[0]
    c.stop()
    host.config.write_text(host.config.read_text().replace("{name: con,", f"{{name: con, canonical_id: {'c' * 64},"))
    host.log.unlink()
    c.start()
    eventually("the id is recorded", lambda: "recorded the names" in host.log_text())
    apply(c, {"keys": {"hers": {"user": "con", "secret_key": SECRET}}})
    c.stop()
    rescued = Rescue(host.drives, "--catalog-only", "--secrets", "--config", host.config).catalog
    assert SECRET in rescued and "x-kofn-revoked-keys" not in rescued


def test_a_key_that_was_set_again_is_named(d):
    c = d.cluster()
    apply(c, OLD)
    kofn(c, "key", "rm", "gone")
    earlier = export(c)
    apply(c, OLD)
    assert "access key gone, which stays enabled" in apply(c, earlier)


def test_the_key_of_an_import_leaves_no_trace(d):
    declared = {"keys": {"gone": KEYS["gone"] | {"name": "kofn import on box, process 7"}}}
    c = start(d, declared)
    before = export(c)
    assert not working(c)
    apply(c, declared)
    kofn(c, "key", "rm", "gone")
    assert export(c) == before
