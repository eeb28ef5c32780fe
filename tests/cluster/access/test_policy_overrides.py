"""test_policy_overrides.py: a stored policy replaces a built-in one for users of the dialect minio."""
import json
import re

import pytest

from directory import admin, new_key
from madmin import Admin
from policies import allow, policy
from program import kofn
from wire import eventually, running

pytestmark = pytest.mark.slow

NARROW = policy(allow("s3:*", Resource="arn:aws:s3:::box/*"))
USERS = {"direct": {"dialect": "minio", "policies": ["readwrite"]},
         "member": {"dialect": "minio", "groups": ["team"]},
         "native": {"groups": ["team"]}}


@pytest.fixture
def c():
    with running("1 host") as c:
        c.make_bucket("box")
        c.make_bucket("other")
        yield c


def add_users(c):
    admin(c, "PUT", "groups?name=team", {"policies": ["readwrite"]})
    for name, fields in USERS.items():
        admin(c, "POST", "users", {"name": name, **fields})
    return {name: new_key(c, name) for name in USERS}


def who_lists(c, keys, bucket):
    return {name for name, key in keys.items() if Admin(c, *key).send("GET", f"/{bucket}").status == 200}


def test_an_override_applies_to_the_dialect_minio(c):
    root, keys = Admin(c), add_users(c)
    assert who_lists(c, keys, "other") == set(USERS)
    assert root.ask("PUT", "add-canned-policy", NARROW.encode(), name="readwrite") is None
    assert who_lists(c, keys, "other") == {"native"} and who_lists(c, keys, "box") == set(USERS)
    for name, key in keys.items():
        explained = kofn(c, "policy", "explain", name, "s3:ListBucket", "arn:aws:s3:::other")
        shown = root.ask("GET", "info-service-account", accessKey=key[0])["policy"]
        assert explained.startswith("denied") == ("box/*" in shown) == (name != "native")
        assert ("not its override" in kofn(c, "policy", "attach", "readwrite", "--user", name)) == (name == "native")
    kofn(c, "group", "add", "warned")
    assert "not its override" in kofn(c, "policy", "attach", "readwrite", "--group", "warned")
    assert "not its override" in kofn(c, "group", "add", "warned", "native")
    kofn(c, "group", "rm", "warned")

    assert root.ask("DELETE", "remove-canned-policy", name="readwrite") == "XMinioIAMPolicyInUse"
    assert "--force to restore the built-in policy" in kofn(c, "policy", "rm", "readwrite", ends=2)
    assert "applies again" in kofn(c, "policy", "rm", "readwrite", "--force").stderr
    eventually("the built-in policy is back", lambda: who_lists(c, keys, "other") == set(USERS))


def test_an_override_is_shown_and_removed(c):
    root = Admin(c)
    default = root.ask("GET", "info-canned-policy", name="readonly")
    assert "for no others" in kofn(c, "policy", "create", "readonly", "-", "--dialect", "minio", text=NARROW).stderr
    assert "is built in" in kofn(c, "policy", "set", "readonly", "--dialect", "aws", ends=2)
    listed = kofn(c, "policy", "list").stdout
    assert listed.count("readonly") == 1 and "readonly (built in, overridden" in listed
    shown = kofn(c, "policy", "show", "readonly")
    assert json.loads(shown.stdout) == root.ask("GET", "info-canned-policy", name="readonly") == json.loads(NARROW)
    assert "dialect: minio" in shown.stderr
    assert root.ask("DELETE", "remove-canned-policy", name="readonly") is None
    assert root.ask("GET", "info-canned-policy", name="readonly") == default
    assert root.ask("DELETE", "remove-canned-policy", name="readonly") == "XMinioIAMActionNotAllowed"


def test_the_catalog_carries_an_override(c):
    keys = add_users(c)
    plain = kofn(c, "catalog", "export").stdout
    kofn(c, "policy", "create", "readwrite", "-", "--dialect", "minio", text=NARROW)
    narrowed = kofn(c, "catalog", "export").stdout
    for catalog, warning, users in (plain, "applies again", set(USERS)), (narrowed, "for no others", {"native"}):
        said = kofn(c, "catalog", "apply", "-", "--prune", text=catalog)
        assert warning in said.stdout + said.stderr
        assert kofn(c, "catalog", "export").stdout == catalog
        eventually("the catalog applies", lambda users=users: who_lists(c, keys, "other") == users)
    said = kofn(c, "catalog", "apply", "-", text=json.dumps({
        "groups": {"crew": {"policies": ["readwrite"]}},
        "users": {"wide": {"policies": ["readwrite"]}, "joins": USERS["native"], "narrow": USERS["direct"]}}))
    warned = re.findall(r"warning: (.*): .* not its override", said.stdout + said.stderr)
    assert sorted(warned) == ["group crew", "user joins", "user wide"]
