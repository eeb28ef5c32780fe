"""test_catalog_rights.py: a catalog keeps dialects and the meaning of policies, and revives no removed rights."""
import json

import pytest

from cluster import Cluster
from directory import admin
from madmin import Admin
from policies import allow, deny, policy
from program import kofn
from rescue_bed import Rescue
from scratch import scratch
from user_keys import Key, basic
from wire import eventually, expect

READ = '"Action":"s3:GetObject","Resource":"arn:aws:s3:::BUCKET/*"'
ALLOW = '"Statement":[{WHO"Effect":"Allow",' + READ + "}]"
# The fields of policies that only MinIO accepts, and the status of a GET under each.
ODD = [(ALLOW.replace("Statement", "statement").replace("Effect", "EFFECT"), 200),
       (ALLOW + ',"dialect":"aws"', 200),
       (ALLOW + ',"document":"a \\" b","x":[1.5,true,{"y":[[]]}]', 200),
       ('"Statement":[{WHO"effect":"Allow","Effect":"Deny",' + READ + "}]", 403),
       ('"Statement":[{WHO"Effect":"Allow","Effect":"Deny",' + READ + "}]", 403),
       (ALLOW[:-2] + ',"condition":{"Bool":{"aws:SecureTransport":false}}}]', 200),
       ('"Statement":[]', 403)]


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, hosts=1, drives_per_host=3) as c:
        yield c.start()


def apply(c, catalog, *options, verb="apply", **kw):
    text = catalog if isinstance(catalog, str) else json.dumps(catalog)
    return kofn(c, "catalog", verb, "-", *options, text=text, **kw)


def export(c):
    return kofn(c, "catalog", "export", "--secrets").stdout


def odd_catalog():
    policies, keys = {}, {"native": {"user": "root", "policy": policy(allow())}}
    users, buckets = {"native": {}}, {"native": {}, "chosen": {"dialect": "aws"}}
    policies["native"] = policy(allow())
    for i, (fields, _) in enumerate(ODD):
        name = f"odd{i}"
        text = '{ "Version": "2012-10-17",\n' + fields.replace("BUCKET", name) + "}"
        policies[name] = {"dialect": "minio", "document": text.replace("WHO", "")}
        users[name] = {"dialect": "minio", "policies": [name]}
        keys[name] = {"user": name, "secret_key": "odd-secret"}
        keys[f"inline{i}"] = {"user": "root", "dialect": "minio", "policy": text.replace("WHO", "")}
        buckets[name] = {"dialect": "minio", "policy": text.replace("WHO", '"Principal":"*",')}
    return {"policies": policies, "users": users, "keys": keys, "buckets": buckets}


def test_odd_policies_reach_another_cluster(c, work):
    """The other cluster has another default dialect, which must have no say."""
    apply(c, odd_catalog())
    assert apply(c, odd_catalog(), verb="plan").endswith("Nothing to change.\n")
    exported = export(c)
    assert exported.count("dialect: minio") == 4 * len(ODD)
    with Cluster(work, hosts=1, drives_per_host=3, server="dialect: minio") as other:
        apply(other.start(), exported)
        assert export(other) == exported
        for i, (_, status) in enumerate(ODD):
            expect(other.put(f"odd{i}", "a", b"x"), 200)
            for who in ({}, basic(f"odd{i}", "odd-secret")):
                expect(other.request("GET", f"/odd{i}/a", None, who, auth=False), status)
        other.stop()
        assert Rescue(other.hosts[0].drives, "--secrets", "--catalog-only").catalog == exported


def test_only_a_named_dialect_changes(c):
    def catalog(**dialect):
        document = json.loads(policy(allow(Resource="arn:aws:s3:::*")))
        return {"policies": {"kept": document | dialect}, "users": {"kept": dialect}, "buckets": {"kept": dialect},
                "keys": {"kept": {"user": "kept", "policy": document, **dialect}}}
    apply(c, catalog())
    assert apply(c, catalog(dialect="minio")).count("+ dialect: minio") == 4
    said = apply(c, catalog())
    assert said.count("keeps the dialect minio") == 4 and "Nothing to change" in said
    assert apply(c, catalog(dialect="aws")).count("+ dialect: aws") == 4
    assert apply(c, catalog(dialect="aws")) == "Nothing to change.\n"
    for wrong in ("ceph", None):
        assert apply(c, catalog(dialect=wrong), ends=2).count("aws or minio") == 4


def test_refusals(c):
    apply(c, "{users: {eve: {dialect: minio}}, buckets: {eves: {owner: eve}}}")
    for text, words in (("{users: {eve: {dialect: aws}}, buckets: {eves: {dialect: minio}}}",
                         "would switch to the dialect aws"),
                        ("users: {eve: {create_buckets: true}}", "needs a policy"),
                        ("policies: {p: {version: '2012-10-17'}}", "needs `dialect: minio`"),
                        ("buckets: {eves: {policy: {dialect: minio}}}", "belongs beside")):
        assert words in apply(c, text, ends=2)


def test_warnings(work):
    idle = allow(["s3:ListBucket", "s3:GetObject"], Resource="arn:aws:s3:::box/*")
    catalog = {"policies": {"reader": policy(idle)}, "keys": {"app": {"user": "root", "policy": policy(idle)}},
               "buckets": {"box": {"policy": policy(idle | {"Principal": "*"})}}}
    file = work / "catalog.yaml"
    file.write_text(json.dumps(catalog))
    with Cluster(work / "c", hosts=1, drives_per_host=3, server=f"catalog_file: {file}") as c:
        log = c.start().hosts[0].log_text
        eventually("the file is applied", lambda: f"applied {file}" in log())
        for said in (log(), apply(c, catalog, verb="plan"), apply(c, catalog)):
            for where in ("policies.reader", "keys.app.policy", "buckets.box.policy"):
                assert any(where in line and "s3:ListBucket needs" in line for line in said.splitlines()), said


def test_secret_as_a_block(c):
    text = "keys:\n  block:\n    user: root\n    secret_key: {}\n      a-long-secret\n"
    apply(c, text.format("|"))
    expect(c.request("GET", "/", None, basic("block", "a-long-secret"), auth=False), 200)
    assert apply(c, text.format(">")) == "Nothing to change.\n"
    assert "line break" in apply(c, text.format("|") + "      more\n", ends=2)


def test_group_and_policy_made_again(c):
    catalog = {"policies": {"read": policy(allow())}, "groups": {"staff": {"policies": ["readwrite"]}}}
    apply(c, catalog | {"users": {"ben": {"groups": ["staff"], "policies": ["read"]}}, "buckets": {"box": {}}})
    admin(c, "DELETE", "groups?name=staff")
    admin(c, "DELETE", "policies?name=read&force=true")
    apply(c, catalog)
    expect(Key(c, "ben").ask("GET", "/box"), 403)


@pytest.mark.parametrize("name", ["removed", "pruned"])
def test_user_made_again(c, name):
    apply(c, {"users": {name: {}}, "buckets": {name: {"owner": name}}})
    expect(c.put(name, "a", b"x"), 200)
    old = Key(c, name)
    if name == "pruned":
        apply(c, {}, "--prune")
    else:
        kofn(c, "user", "rm", name)
    apply(c, {"users": {name: {}}})
    expect(old.ask("GET", "/"), 403)
    expect(Key(c, name).ask("GET", f"/{name}/a"), 403)


def test_an_unknown_claim_is_only_a_warning(c):
    """An export of release 0.3.0 may have one."""
    claim = deny("s3:*", Resource="arn:aws:s3:::claim/*", Condition={"StringEquals": {"jwt:department": "x"}})
    said = apply(c, {"policies": {"claim": policy(claim)}, "keys": {"claim": {"user": "root", "policy": policy(claim)}},
                     "buckets": {"claim": {"policy": policy(claim | {"Principal": "*"})}}})
    assert said.count("jwt:department is not a claim") == 3
    assert "is not an S3 action" in apply(c, {"policies": {"claim": policy(claim, deny("s3:GetObjct"))}}, ends=2)


def test_an_acl_without_effect_gets_a_warning(c):
    said = apply(c, {"buckets": {"idle": {"dialect": "minio", "acl": "public-read"}, "open": {"acl": "public-read"},
                                 "closed": {"dialect": "minio", "acl": "private"}}}, verb="plan")
    assert "warning: buckets.idle.acl" in said and said.count("an ACL has no effect") == 1


def test_a_variable_is_no_secret(c):
    text = "keys:\n  unset:\n    user: root\n    secret_key: {}\n"
    assert "does not expand" in apply(c, text.format("${SECRET}"), ends=2)
    assert "this very text is the secret" in apply(c, text.format("'${SECRET}'"))
    assert 'secret_key: "${SECRET}"' in export(c)
    assert "ends with white space" in apply(c, text.format("'open-sesame '"))
    kofn(c, "key", "rm", "unset")


def test_a_new_user_inherits_no_grant(c):
    statements = {"named": allow(Principal={"AWS": "arn:aws:iam:::user/named"}),
                  "spared": deny("s3:PutObject", NotPrincipal={"AWS": ["root", "spared"]}),
                  "tested": allow(Principal="*", Condition={"StringEquals": {"aws:username": "tested"}}),
                  "cased": allow(Principal="*", Condition={"StringEqualsIgnoreCase": {"aws:username": "Cased"}}),
                  "barred": deny("s3:*", Principal={"AWS": "barred"})}
    document = policy(*(s | {"Resource": "arn:aws:s3:::granted/*"} for s in statements.values()))
    buckets = {"granted": {"policy": document}}
    apply(c, {"buckets": buckets})
    ids = {name: admin(c, "POST", "users", {"name": name})["canonical_id"] for name in statements}
    for name in statements:
        admin(c, "DELETE", f"users?name={name}")
    for name in "named", "spared", "tested", "cased":
        assert "bucket granted grants access to a removed user" in kofn(c, "user", "add", name, ends=2)
    assert "to a removed user" in apply(c, {"users": {"named": {}}}, ends=1)
    kofn(c, "user", "add", "barred")
    kofn(c, "user", "add", "spared", "--canonical-id", ids["spared"])
    apply(c, {"users": {"tested": {}}, "buckets": buckets})
    expect(c.request("DELETE", "/granted?policy"), 204)
    kofn(c, "user", "add", "named")


OWN = "${aws:username}"
FOLDERS = {"plain": allow(Resource=f"arn:aws:s3:::plain/u/{OWN}/*"),
           "wild": allow(Resource="arn:aws:s3:::wild/*/${AWS:UserName, 'guest'}/*"),
           "rest": {"Effect": "Deny", "Action": "s3:GetObject", "NotResource": f"arn:aws:s3:::rest/u/{OWN}/*"},
           "lists": allow("s3:ListBucket", Resource="arn:aws:s3:::lists",
                          Condition={"StringLike": {"s3:prefix": f"u/{OWN}/*"}}),
           "tags": allow("s3:GetObject", Resource="arn:aws:s3:::tags/u/tags/*",
                         Condition={"StringEquals": {"s3:ExistingObjectTag/owner": OWN}})}


def test_a_folder_with_data_reserves_its_name(c):
    buckets = {name: {"policy": policy(s | {"Principal": "*"}), "versioning": "enabled"} for name, s in FOLDERS.items()}
    apply(c, {"buckets": buckets})
    for name in FOLDERS:
        path = f"/{name}/u/{name}/k"
        version = c.request("PUT", path, b"x").headers["x-amz-version-id"]
        expect(c.put(name, f"u/{name}2/k", b"x"), 200)
        old = admin(c, "POST", "users", {"name": name})  # A folder may come before its first user.
        admin(c, "DELETE", f"users?name={name}")
        expect(c.request("DELETE", path), 204)
        said = kofn(c, "user", "add", name, ends=2)
        assert f"bucket {name} may open the files" in said and old["canonical_id"] in said
        admin(c, "POST", "users", old)
        admin(c, "DELETE", f"users?name={name}")
        expect(c.request("DELETE", f"{path}?versionId={version}"), 204)
        admin(c, "POST", "users", {"name": name})
    expect(c.request("POST", "/plain/u/plain/k?uploads"), 200)
    admin(c, "DELETE", "users?name=plain")
    apply(c, {"users": {"plain": {}}}, ends=1)
    assert "gets its access to the bucket plain" in apply(c, {"users": {"plain": {}}, "buckets": buckets})


def test_a_folder_reserves_its_name_against_mc_and_the_configuration(work):
    def mc_add():
        return Admin(c).ask("PUT", "add-user", sealed={"secretKey": "some-secret", "status": "enabled"},
                            accessKey="anna")

    with Cluster(work, hosts=1, drives_per_host=3) as c:
        apply(c.start(), {"buckets": {"plain": {"policy": policy(FOLDERS["plain"] | {"Principal": "*"})}}})
        expect(c.put("plain", "u/anna/k", b"x"), 200)
        assert [mc_add(), mc_add()] == [None, None]
        assert Admin(c).ask("DELETE", "remove-user", accessKey="anna") is None
        assert mc_add() == "XMinioIAMActionNotAllowed"
        c.stop()
        c.users = ["anna"]
        c.write_config(c.hosts[0])
        expect(c.start().request("GET", "/plain/u/anna/k", user="anna"), 403)
        assert f"because {OWN} in the policy of the bucket plain" in c.hosts[0].log_text()
        expect(c.request("DELETE", "/plain/u/anna/k"), 204)
        eventually("anna signs in", lambda: c.request("PUT", "/plain/u/anna/k", b"y", user="anna").status == 200)
        c.stop()
        expect(c.start().request("GET", "/plain/u/anna/k", user="anna"), 200)  # Her own files do not lock her out.


@pytest.mark.parametrize("dialect, variable", [("aws", OWN), ("minio", "${aws:userid}")])
def test_a_named_policy_hands_a_folder_over_with_a_warning(c, dialect, variable):
    name = f"home-{dialect}"
    warning = f"the policy {name} gives the new one {name}/{name}/*"
    document = json.loads(policy(allow(Resource=f"arn:aws:s3:::{name}/{variable}/*")))
    admin(c, "PUT", f"policies?name={name}", document | {"dialect": dialect})
    c.make_bucket(name)
    expect(c.put(name, f"{name}/k", b"x"), 200)
    assert "warnings" not in admin(c, "POST", "users", {"name": name, "policies": [name]})
    kofn(c, "user", "rm", name)
    kofn(c, "user", "add", name, "--dialect", dialect)
    expect(Key(c, name).ask("GET", f"/{name}/{name}/k"), 403)
    assert "warning" not in kofn(c, "group", "add", name, name)
    assert warning in kofn(c, "policy", "attach", name, "--user", name)
    expect(Key(c, name).ask("GET", f"/{name}/{name}/k"), 200)
    assert warning in kofn(c, "policy", "attach", name, "--group", name)
    kofn(c, "user", "rm", name)
    assert warning in apply(c, {"users": {name: {"groups": [name]}}})


def test_no_grant_outlives_an_access_key_of_root(work):
    def rotate(access_key):
        c.stop()
        c.access_key = access_key
        c.write_config(c.hosts[0])
        c.start()

    def grant(count):
        return policy(allow(Principal={"AWS": keys[:count]}, Resource="arn:aws:s3:::granted/*"))

    with Cluster(work, hosts=1, drives_per_host=3) as c:
        keys = [c.start().access_key, "by-request", "in-advance"]
        apply(c, {"users": {"ben": {}}, "buckets": {"granted": {"policy": grant(1)}}})
        rotate(keys[1])
        expect(c.request("PUT", "/granted?policy", grant(3).encode()), 204)
        c.hosts[0].log.unlink()
        rotate(keys[2])
        eventually("it is recorded", lambda: "reserved root's access keys" in c.hosts[0].log_text())
        c.users = [keys[2]]
        rotate("current")
        for key in keys[:2]:
            assert "bucket granted grants access" in kofn(c, "user", "add", key, ends=2)
            for user, status in ("ben", 409), ("root", 200):
                admin(c, "POST", "keys", {"user": user, "access_key": key, "secret_key": "some-secret"}, status=status)
        expect(c.request("GET", "/", user=keys[2]), 403)
        assert "canonical_id" not in c.hosts[0].log_text()


def test_no_grant_outlives_a_key_or_a_configured_user(work):
    def create_key(name, user, status):
        admin(c, "POST", "keys", {"user": user, "access_key": name, "secret_key": "some-secret"}, status=status)

    with Cluster(work, hosts=1, drives_per_host=3, users=["filed"]) as c:
        filed_key, filed = c.key_of("filed")[0], admin(c.start(), "GET", "users?name=filed")["users"][0]
        names = ["reused", "arn:aws:iam:::user/filed", filed_key, "moved", "later", "listed", "later-key"]
        document = policy(allow(Principal={"AWS": names}, Resource="arn:aws:s3:::granted/*"))
        apply(c, {"users": {"anna": {}, "ben": {}, "moved": {}}, "buckets": {"granted": {"policy": document}}})
        create_key("reused", "anna", 200)
        kofn(c, "key", "rm", "reused")
        create_key("reused", "ben", 409)
        kofn(c, "user", "add", "reused", ends=2)
        create_key("reused", "anna", 200)
        kofn(c, "user", "rm", "moved")
        eventually("it is recorded", lambda: "names of the configured user filed" in c.hosts[0].log_text())
        c.stop()
        c.users = ["moved"]
        c.write_config(c.hosts[0])
        c.start()
        assert "bucket granted grants access to this name" in kofn(c, "user", "add", "filed", ends=2)
        apply(c, {"users": {"filed": {}}}, ends=1)
        create_key(filed_key, "ben", 409)
        create_key("filed", "ben", 200)  # An ARN never means an access key.
        kofn(c, "user", "add", "filed", "--canonical-id", filed["canonical_id"])
        kofn(c, "user", "add", "later")  # A policy may come before its user, with a start in between.
        apply(c, {"users": {"listed": {}}})
        create_key("later-key", "ben", 200)


def test_a_configured_user_inherits_nothing(work):
    def restart(**users):
        c.stop()
        entries = [{"name": name, "access_key": f"key-{name}", "secret_key": "some-secret"} | fields
                   for name, fields in users.items()]
        host.config.write_text(base.replace("users:", "\n  - ".join(["users:", *map(json.dumps, entries)])))
        c.start()

    def reads(access_key):
        return c.request("GET", "/granted/k", None, basic(access_key, "some-secret"), auth=False).status

    def grant(*names):
        document = policy(allow(Principal={"AWS": names}, Resource="arn:aws:s3:::granted/*"))
        expect(c.request("PUT", "/granted?policy", document.encode()), 204)

    with Cluster(work, hosts=1, drives_per_host=3) as c:
        host, = c.start().hosts
        base = host.config.read_text()
        apply(c, {"users": {"anna": {}, "ben": {"canonical_id": "b" * 64}}, "buckets": {"granted": {}},
                  "keys": {"key-carl": {"user": "ben", "secret_key": "other-secret"}}})
        expect(c.put("granted", "k", b"x"), 200)
        grant("anna", "ben", "key-carl", "dora", "emil")
        for kind, name in ("key", "key-carl"), ("user", "anna"), ("user", "ben"):
            kofn(c, kind, "rm", name)
        restart(finn={"access_key": "emil"}, anna={}, ben={"canonical_id": "b" * 64}, carl={}, dora={}, emil={})
        eventually("finn is recorded", lambda: "names of the configured user finn" in host.log_text())
        assert [reads(f"key-{name}") for name in ("anna", "carl", "ben", "dora", "emil")] == [403, 403, 200, 200, 200]
        assert "user anna cannot sign in, because the policy of the bucket granted" in host.log_text()
        grant("dora", "emil")
        eventually("anna signs in",
                   lambda: c.request("GET", "/", None, basic("key-anna", "some-secret"), auth=False).status == 200)
        grant("anna", "dora", "emil")
        admin(c, "POST", "keys", {"user": "dora", "access_key": "stored", "secret_key": "some-secret"})
        dora = admin(c, "GET", "users?name=dora")["users"][0]["canonical_id"]
        eventually("emil is recorded", lambda: "names of the configured user emil" in host.log_text())
        restart(anna={"access_key": "rotated"})
        assert reads("rotated") == 200
        eventually("the removals are recorded", lambda: "the user emil has left" in host.log_text())
        restart(dora={"access_key": "stranger"}, emil={})
        assert [reads(key) for key in ("stranger", "stored", "key-emil")] == [403, 403, 200]
        assert f"set its canonical_id to {dora}" in host.log_text()
        restart(dora={"access_key": "stranger", "canonical_id": dora}, emil={"canonical_id": "e" * 64})
        assert [reads(key) for key in ("stranger", "stored", "key-emil")] == [200, 200, 403]


def test_a_restart_revives_no_key(work):
    revocations = {"removed": ("DELETE", "keys?access_key", None),
                   "disabled": ("PUT", "keys?access_key", {"enabled": False}),
                   "replaced": ("PUT", "keys?access_key", {"secret_key": "another-secret"}),
                   "expired": ("PUT", "keys?access_key", {"expires": "2001-01-01T00:00:00Z"}),
                   "shortened": ("PUT", "keys?access_key", {"expires": "2001-01-01T00:00:00Z"}),
                   "limited": ("PUT", "keys?access_key", {"policy": policy(deny("s3:*", Resource="*"))}),
                   "exported": ("DELETE", "users?name", None),
                   "blocked": ("PUT", "users?name", {"enabled": False}),
                   "left": ("DELETE", "users?name", None)}
    names, file = {*revocations, "kept"}, work / "catalog.yaml"
    edits = {"first-secret": {"expires": "2090-01-01", "policy": "readonly"},
             "second-secret": {"expires": "2091-01-01", "policy": "readwrite"}}

    def working(secret):
        return {name for name in names if c.request("GET", "/", None, basic(name, secret), auth=False).status == 200}

    def start_with(secret):
        users = {name: {"enabled": True} for name in names} | {"exported": {"canonical_id": "e" * 64}}
        keys = {name: {"user": name, "secret_key": secret, "enabled": True, "policy": "readwrite"} for name in names}
        keys["shortened"]["expires"] = "2090-01-01"
        keys["edited"] = {"user": "kept"} | edits[secret]
        file.write_text(json.dumps({"users": users, "keys": keys}))
        c.hosts[0].log.unlink(missing_ok=True)
        c.start()
        eventually("the file is applied", lambda: f"applied {file}" in c.hosts[0].log_text())
        edited, = admin(c, "GET", "keys?access_key=edited")["keys"]
        assert {"expires": edited["expires"][:10], "policy": edited["policy"]} == edits[secret]
        return working(secret)

    with Cluster(work / "c", hosts=1, drives_per_host=3, server=f"catalog_file: {file}", cipher_keys=["first"]) as c:
        assert start_with("first-secret") == names
        for name, (method, route, body) in revocations.items():
            admin(c, method, f"{route}={name}", body)
        for secret, works in (("first-secret", {"kept"}), ("second-secret", {"kept", "removed", "replaced"}),
                              ("first-secret", {"kept"})):
            c.stop()
            assert start_with(secret) == works
        assert "the key disabled stays disabled" in c.hosts[0].log_text()
        apply(c, file.read_text())
        eventually("an apply enforces the file", lambda: working("first-secret") == names)
        c.stop()
        c.hosts[0].start({"KOFN_DRIVE_RESERVE_BYTES": "1000TiB"})
        eventually("the full host serves", lambda: c.hosts[0].log_text().count(f"applied {file}") == 2)
        kofn(c, "key", "rm", "kept")
        c.stop()
        assert start_with("first-secret") == names - {"kept"}
