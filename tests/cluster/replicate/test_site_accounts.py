"""test_site_accounts.py: `kofn site restore` into a cluster whose configuration or accounts are not the lost one's."""
import contextlib
import hashlib
import hmac
import json
import re
import struct

import pytest

import madmin
import scratch as scratches
import sites
from drill import Drill, catalog, catalog_round, copied
from policies import allow, policy
from program import kofn
from rescue_bed import Rescue
from user_keys import basic
from wire import eventually, expect

ACCOUNTS = {"users": {"ida": {}},
            "keys": {name: {"user": "root", "secret_key": "from-the-file"} for name in ("gone", "rotated", "kept")}}
# How the lost site has restricted further access keys. It has also disabled Jan.
RESTRICTED = {"off": {"enabled": False}, "reader": {"policy": "readonly"}, "dated": {"expires": "2100-01-01T00:00:00Z"}}
MORE = {"users": {"ida": {}, "jan": {}},
        "keys": {name: {"user": name if name in ("ida", "jan") else "root", "secret_key": "from-the-file"}
                 for name in (*RESTRICTED, "ida", "jan", "kept")}}
RULE = {"id": "all", "to": "backup/copy", "existing_objects": True}


def apply(c, declared, **options):
    return kofn(c, "catalog", "apply", "-", text=json.dumps(declared), **options)


@pytest.fixture(scope="module")
def d():
    """The lost site has removed Ida, and revoked two secrets. Gus and Hal were in its configuration to the end."""
    with scratches.scratch() as work, Drill(work) as d:
        d.far = d.cluster()
        d.link = d.enter_context(contextlib.closing(sites.Link([d.far.hosts[0].s3_port])))
        d.connect(d.link.url, d.far.access_key, d.far.secret_key)
        d.lost = c = d.cluster(users=("gus", "hal"))
        eventually("both are recorded", lambda: c.hosts[0].log_text().count("recorded the names") == 2)
        c.make_bucket("repo")
        expect(c.put("repo", "k", "data"), 200)
        grant = allow(Principal={"AWS": ["gus", c.key_of("gus")[0], "hal"]}, Resource="arn:aws:s3:::repo/*")
        expect(c.request("PUT", "/repo?policy", policy(grant).encode()), 204)
        apply(c, ACCOUNTS)
        apply(c, MORE | {"keys": {name: key | RESTRICTED.get(name, {}) for name, key in MORE["keys"].items()}})
        kofn(c, "user", "disable", "jan")
        apply(c, {"keys": {"rotated": {"user": "root", "secret_key": "another-secret"}}})
        kofn(c, "key", "rm", "gone")
        kofn(c, "user", "rm", "ida")
        kofn(c, "replicate", "add", "repo", "backup/copy")
        copied(c)
        assert " rm " not in d.restore(c, "--bucket", "repo", "--yes")
        earlier, spare = d.far.list_keys("catalogs"), d.cluster()
        spare.make_bucket("unrelated")
        assert not catalog_round(spare)
        spare.stop()
        kofn(c, *d.command[:4], "--bucket", "repo", "--yes", env=d.env)  # A later cluster's catalog needs no key.
        [later] = [key for key in d.far.list_keys("catalogs") if key.endswith(".catalog") and key not in earlier]
        expect(d.far.delete("catalogs", later), 204)
        c.stop()
        yield d


def test_omitted_users_stay_reserved(d):
    def reads(*pair):
        return new.request("GET", "/repo/k", headers=basic(*pair), auth=False).status

    new, gus = d.cluster(connected=False, users=("hal",)), d.lost.key_of("gus")[0]
    d.restore(new)
    assert "grants access" in kofn(new, "user", "add", "gus", ends=2)
    assert "grants access" in apply(new, {"users": {"joe": {}}, "keys": {gus: {"user": "joe"}}}, ends=1)
    config = new.hosts[0].config.read_text()
    for key, status in ("ANOTHERGUS", 403), (gus, 200):
        new.stop()
        new.hosts[0].config.write_text(
            re.sub(r"  - .name: root, access_key: \w+(.*\n)", rf"\g<0>  - {{name: gus, access_key: {key}\1", config))
        new.start()
        assert (reads(key, new.secret_key), reads(*new.key_of("hal"))) == (status, 200)


def test_one_bucket_brings_its_reserved_names(d):
    new = d.cluster(connected=False)
    new.make_bucket("in-use")
    expect(new.put("in-use", "k", "data"), 200)
    d.restore(new, "--bucket", "repo", "--yes")
    assert "grants access" in kofn(new, "user", "add", "gus", ends=2)


def test_one_bucket_reserves_the_names_of_users_that_stay_behind(work):
    grants = policy(allow(Principal={"AWS": "ann"}, Resource="arn:aws:s3:::home/shared/*"),
                    allow(Principal="*", Resource="arn:aws:s3:::home/${aws:username}/*"))
    with Drill(work) as d:
        d.prepare()
        c, new = d.cluster(), d.cluster(connected=False)
        apply(c, {"users": {"ann": {}, "eva": {}, "max": {}}, "buckets": {"home": {"policy": json.loads(grants)}}})
        new.make_bucket("in-use")
        for site, bucket, key in (c, "home", "eva/k"), (c, "home", "max/k"), (new, "in-use", "k"):
            expect(site.put(bucket, key, "data"), 200)
        kofn(c, "user", "rm", "eva")
        kofn(c, "replicate", "add", "--all", "backup")
        copied(c)
        d.restore(new, "--bucket", "home", "--yes")
        assert "grants access" in kofn(new, "user", "add", "ann", ends=2)
        for name in "eva", "max":
            assert "of a removed user" in kofn(new, "user", "add", name, ends=2)


def test_a_shared_configuration(d):
    new, shared = d.cluster(connected=False), d.work / "shared.yaml"
    other = "hosts:\n  - {id: n2, address: '127.0.0.1:1', drives: [/absent]}\n"
    shared.write_text(re.sub(r"  (host|state_dir): .*\n", "", d.lost.hosts[0].config.read_text())
                      .replace("hosts:\n", other))
    kofn(new, *d.command[:4], "--config", shared)
    assert new.get("repo", "k").body == b"data"
    assert "another-secret" in Rescue(d.lost.hosts[0].drives, "--secrets", "--catalog-only", "--config", shared).catalog


def test_a_rescued_catalog_keeps_the_revocations(d):
    lost, file = d.lost.hosts[0], d.work / "old.yaml"
    file.write_text("{}")
    new = d.cluster(connected=False, users=("gus", "hal"), server=f"catalog_file: {file}")
    rescued = Rescue(lost.drives, "--secrets", "--catalog-only", "--config", lost.config).catalog
    assert "ida/" in rescued  # the revocation of a removed user's access key
    kofn(new, "catalog", "apply", "-", text=rescued.partition("\nbuckets:")[0])
    new.stop()
    file.write_text(json.dumps(ACCOUNTS | {"buckets": {"marker": {}}}))
    new.start()
    eventually("the file is applied", lambda: "marker" in catalog(new))
    assert [new.request("GET", "/", headers=basic(name, "from-the-file"), auth=False).status
            for name in ACCOUNTS["keys"]] == [403, 403, 200]


def test_too_many_revocations(d):
    """Real revocations would take minutes, so this encrypts a catalog as server/catalog/cluster/sealed.c does."""
    new, salt = d.cluster(connected=False), bytes(16)
    key = hashlib.pbkdf2_hmac("sha256", d.key_file.read_bytes(), salt, 200_000)
    key = hmac.digest(key, salt + struct.pack(">III", 0, 1, 0), "sha256")
    d.far.make_bucket("made")
    apply(new, {"keys": {"unlisted": {"user": "root", "secret_key": "from-the-file"}}})
    for count, ends in (39_999, 0), (40_000, 2):
        text = json.dumps({"x-kofn-revoked-keys": {f"KEY/{i:06x}": "secret" for i in range(count)}}, indent=1).encode()
        sealed = madmin.aead(None, key, bytes(12), struct.pack(">Q", len(text)), text)
        name = "test/2026-03-01T13-30-00.012Z.catalog"
        expect(d.far.put("made", name, b"kofn catalog, encrypted, format 1\n" + salt + sealed), 200)
        said = d.restore(new, "--plan", "--catalog", f"made/{name}", ends=ends)
        assert ("`kofn key rm unlisted`" in said) == bool(ends)
        assert ("lacks some revocations" in said) == bool(ends)
    kofn(new, "key", "rm", "unlisted")
    d.restore(new, "--plan", "--catalog", f"made/{name}")


@pytest.mark.parametrize("has_rule", [False, True])
def test_one_bucket_revives_nothing(d, has_rule):
    """With the lost site's rule in the file, the restore needs no catalog, or takes the new cluster's own."""
    def restore(ends):
        said = kofn(new, *d.command[:4], *words, "--bucket", "repo", "--yes", env=d.env, ends=ends)
        return set(re.findall(r"`kofn (?:key|user) rm (\w+)`", said))

    file = d.work / f"{has_rule}.yaml"
    file.write_text(json.dumps(ACCOUNTS | {"buckets": {"repo": {"replication": [RULE]} if has_rule else {}}}))
    new = d.cluster(connected=has_rule, server=f"catalog_file: {file}")
    eventually("the file is applied", lambda: ("backup/copy" if has_rule else "repo") in catalog(new))
    words = ["--key-file", d.key_file]
    if has_rule:
        copied(new)
        assert "`kofn key rm gone`" in d.restore(new, "--bucket", "repo", "--yes", ends=2)
        words = ["--config", new.hosts[0].config]
    assert restore(ends=2) == {"gone", "rotated", "ida"} and not new.list_keys("repo")
    new.make_bucket("in-use")
    expect(new.put("in-use", "k", "x"), 200)
    assert restore(ends=1) == {"gone", "rotated", "ida"} and new.get("repo", "k").body == b"data"
    for key in "gone", "rotated":
        kofn(new, "key", "rm", key)
    assert restore(ends=0) == {"ida"}


def test_one_bucket_reports_restricted_and_unchecked_keys(d):
    def restore(*words, ends):
        return kofn(new, *d.command[:4], *words, "--bucket", "repo", "--yes", env=d.env, ends=ends)

    new = d.cluster()
    apply(new, {"buckets": {"repo": {"replication": [RULE]}}})
    restore(ends=0)
    apply(new, MORE)
    assert "--key-file" in restore(ends=1)
    assert "cannot check" in restore("--force", ends=0)
    config = "--config", new.hosts[0].config
    named = {name: verb for verb, name in re.findall(r"`kofn key (\w+) (\w+)`", restore(*config, ends=1))}
    assert named == {"off": "disable", "jan": "disable", "reader": "set", "dated": "set", "ida": "rm"}
    for name, verb in named.items():
        kofn(new, "key", verb, name, *(["--policy", "readonly", "--expires", "90d"] if verb == "set" else []))
    restore(*config, ends=0)
    apply(new, {"keys": {"reader": MORE["keys"]["reader"] | {"policy": json.loads(policy(allow()))}}})
    assert "another inline policy" in restore(*config, ends=1)
    restore(*config, "--force", ends=0)
    for request in b"GET /catalogs", b"HEAD /catalogs":
        d.link.denied = request
        for d.link.denial, ends in (b"400 Bad Request", 1), (b"403 Forbidden", 0):
            assert "cannot check" in restore(*config, ends=ends)
        d.link.denied = None
