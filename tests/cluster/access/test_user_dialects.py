"""test_user_dialects.py: how users, keys and named policies get, show and change their dialect."""
import json

import pytest

from directory import admin, new_key
from madmin import Admin
from policies import allow, policy
from program import kofn
from user_keys import kofn_json
from wire import running

pytestmark = pytest.mark.slow

SECRET = "a secret of 8"
OBJECTS = policy(allow("s3:*", Resource="arn:aws:s3:::box/*"))  # Only MinIO lets it list the bucket.


@pytest.fixture(scope="module")
def c():
    with running("1 host", tls=True, server="trusted_proxies: [127.0.0.1]") as c:
        c.make_bucket("box")
        yield c


def dialect(c, kind, name):
    return admin(c, "GET", f"{kind}?{'access_key' if kind == 'keys' else 'name'}={name}")[kind][0]["dialect"]


def add_user(caller, name, secret=SECRET):
    return caller.ask("PUT", "add-user", sealed={"secretKey": secret, "status": "enabled"}, accessKey=name)


def attach(caller, name, attached="readonly"):
    return caller.ask("POST", "idp/builtin/policy/attach", sealed={"policies": [attached], "user": name})


def aws_user(c, name, attached="readonly"):
    """Stores a user of the dialect aws, with an access key of its own name."""
    admin(c, "POST", "users", {"name": name, "policies": [attached]})
    return new_key(c, name, access_key=name, secret_key=SECRET)


def operator(c, name, *actions):
    admin(c, "PUT", f"policies?name={name}", json.loads(policy(allow([f"admin:{action}" for action in actions]))))
    return aws_user(c, name, name)


def test_a_repeated_script_changes_only_the_dialect_of_policies(c):
    root = Admin(c)
    admin(c, "PUT", "policies?name=old", json.loads(OBJECTS))
    app = Admin(c, *aws_user(c, "app", "old"))
    assert app.send("GET", "/box").status == 403
    assert root.ask("PUT", "add-canned-policy", OBJECTS.encode(), name="old") is None
    assert app.send("GET", "/box").status == 200
    aws_user(c, "attached")
    assert add_user(root, "app") is add_user(root, "fresh") is None
    assert attach(root, "attached") == "XMinioAdminPolicyChangeAlreadyApplied"
    assert [dialect(c, "users", name) for name in ("app", "attached", "fresh")] == ["aws", "aws", "minio"]

    new_key(c, "app", access_key="account", secret_key=SECRET, policy=OBJECTS)
    same = {"targetUser": "app", "accessKey": "account", "secretKey": SECRET, "policy": json.loads(OBJECTS)}
    assert root.ask("PUT", "add-service-account", sealed=same) == "XMinioIAMServiceAccountNotAllowed"
    assert dialect(c, "keys", "account") == "aws"


def test_what_changes_no_dialect(c):
    root, clerk = Admin(c), operator(c, "clerk", "CreateUser")
    assert add_user(Admin(c, *aws_user(c, "self", "consoleAdmin")), "self", "a new secret") is None
    assert add_user(Admin(c, *clerk), "self", "a new secret") is None
    admin(c, "PUT", "users?name=self", {"dialect": "minio"}, 403, key=clerk)
    admin(c, "PUT", "policies?name=clerk", {"dialect": "minio"}, 403, key=clerk)
    limited = new_key(c, "self", policy=policy(allow("admin:*")))
    admin(c, "PUT", f"keys?access_key={limited[0]}", {"dialect": "minio"}, 403, key=limited)
    admin(c, "POST", "users", {"name": "native"})
    for _ in range(2):
        assert add_user(root, "native") is None
        attach(root, "native")
    assert dialect(c, "users", "self") == dialect(c, "users", "native") == "aws"


def test_adding_users_gives_no_key_of_an_existing_one(c):
    desk = Admin(c, *operator(c, "desk", "CreateUser"))
    for name, fields in (("boss", {"policies": ["consoleAdmin"], "dialect": "minio"}), ("owner", {}),
                         ("bare", {"dialect": "minio"})):
        admin(c, "POST", "users", {"name": name, **fields})
        assert add_user(desk, name) == "AccessDenied" and b"admin:CreateServiceAccount" in desk.answer.body
    assert add_user(desk, "newcomer") is None
    assert add_user(Admin(c, *operator(c, "smith", "CreateUser", "CreateServiceAccount")), "boss") is None


def test_commands(c):
    kofn(c, "policy", "create", "objects", "-", "--dialect", "minio", text=OBJECTS)
    shown = kofn(c, "policy", "show", "objects")
    assert json.loads(shown.stdout) == json.loads(OBJECTS) and "dialect: minio" in shown.stderr
    kofn(c, "policy", "create", "objects", "-", text=shown.stdout)
    assert "objects (minio)" in kofn(c, "policy", "list")
    kofn(c, "user", "add", "anna", "--dialect", "minio")
    kofn(c, "policy", "attach", "objects", "--user", "anna")
    assert "dialect: minio  policies: objects" in kofn(c, "user", "list")
    assert "user minio, policy minio, bucket aws" in kofn(c, "policy", "explain", "anna", "s3:ListBucket", "box")
    key = kofn_json(c, "key", "create", "anna", "--policy", OBJECTS, "--dialect", "minio")["access_key"]
    kofn(c, "key", "set", key, "--policy", OBJECTS)
    assert "dialect: minio" in kofn(c, "key", "list", "--user", "anna")
    for noun, kind, name in ("policy", "policies", "objects"), ("user", "users", "anna"), ("key", "keys", key):
        assert "aws or minio" in kofn(c, noun, "set", name, "--dialect", "ceph", ends=2)
        assert "no such" in kofn(c, noun, "set", "absent", "--dialect", "aws", ends=2)
        assert "its dialect is aws" in kofn(c, noun, "set", name, "--dialect", "aws")
        assert dialect(c, kind, name) == "aws"
        line = [line for line in c.hosts[0].log_text().splitlines() if f"Change{noun.title()}" in line][-1]
        assert name in line and "dialect" in line
    assert kofn(c, "user", "rm", "anna").stderr == ""


def test_refusals(c, work):
    assert "kofn user set" in kofn(c, "policy", "set", "readonly", "--dialect", "aws", ends=2)
    root, wide = Admin(c), OBJECTS.encode("utf-16")
    (work / "wide").write_bytes(wide)
    said = kofn(c, "policy", "create", "wide", work / "wide", ends=2)
    assert "wide, line 1, column 0: unable to decode byte 0xff; save it as UTF-8" in said
    assert root.ask("PUT", "add-canned-policy", wide, name="wide") and b"not a JSON object" in root.answer.body
    only_minio = policy(allow("s3:GetObject", Principal="*"))
    admin(c, "PUT", "policies?name=odd&dialect=minio", json.loads(only_minio))
    key, _ = new_key(c, "root", policy=only_minio, dialect="minio")
    for route in "policies?name=odd", f"keys?access_key={key}":
        for name in "aws", "ceph", None:
            admin(c, "PUT", route, {"dialect": name}, 400)
    admin(c, "PUT", "policies?name=odd&dialect=ceph", json.loads(OBJECTS), 400)
    admin(c, "PUT", "policies?name=readonly", {"dialect": "minio"}, 409)
    admin(c, "POST", "users", {"name": "maker", "dialect": "minio", "create_buckets": True}, 400)


def test_repeated_fields_are_read_as_in_minio(c):
    first, second = allow("s3:*", Condition={"Bool": {"aws:SecureTransport": "true"}}), allow("s3:GetObject")
    text = json.dumps({"Statement": [first, first]})[:-1] + "," + policy(second)[1:] + " trailing"
    assert "duplicate" in kofn(c, "policy", "create", "twice", "-", text=text, ends=2)
    kofn(c, "policy", "create", "twice", "-", "--dialect", "minio", text=text)
    assert json.loads(kofn(c, "policy", "show", "twice").stdout)["Statement"] == [first | second]


def test_warnings(c):
    mistyped = policy(allow("s3:GetObjct"))
    for command in (("policy", "create", "typo", "-"), ("policy", "show", "typo"), ("policy", "list"),
                    ("policy", "set", "typo", "--dialect", "aws"), ("key", "create", "root", "--policy", mistyped),
                    ("key", "list")):
        assert "s3:GetObjct" in kofn(c, *command, text=mistyped).stderr, command
    ignored = policy(allow("s3:GetObject", Principal={"AWS": ["anna"]}))
    assert Admin(c).ask("PUT", "add-canned-policy", ignored.encode(), name="ignored") is None
    assert "CreatePolicy ignored: Statement 1" in c.hosts[0].log_text()


def test_defaults_of_a_minio_host():
    with running("1 host", tls=True, server="trusted_proxies: [127.0.0.1]\ndialect: minio") as c:
        for query, expected in ("", "minio"), ("&dialect=aws", "aws"), ("", "aws"):
            assert admin(c, "PUT", "policies?name=p" + query, json.loads(OBJECTS))["dialect"] == expected
        assert admin(c, "POST", "users", {"name": "anna"})["dialect"] == "aws"
        anna = new_key(c, "anna")
        key, _ = new_key(c, "anna", key=anna, policy=OBJECTS)
        assert dialect(c, "keys", key) == "minio"
        admin(c, "PUT", f"keys?access_key={key}", {"dialect": "aws"}, 403, key=anna)
        key, _ = new_key(c, "anna", dialect="minio")
        assert admin(c, "PUT", f"keys?access_key={key}", {"policy": "box=readonly"}, key=anna)["dialect"] == "aws"
        assert add_user(Admin(c), "app") is None and "set server.dialect" not in c.hosts[0].log_text()


def test_removing_a_user_names_the_buckets_that_name_it(c):
    kofn(c, "user", "add", "ida+1")
    principals = {"by-arn": "arn:aws:iam:::user/ida+1", "by-name": ["root", "ida+1"], "longer": "ida+12", "open": "*"}
    for bucket, principal in principals.items():
        c.make_bucket(bucket)
        document = policy(allow("s3:GetObject", Principal={"AWS": principal}, Resource=f"arn:aws:s3:::{bucket}/*"))
        kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": {bucket: {"policy": json.loads(document)}}}))
    assert kofn(c, "user", "rm", "ida+1").stderr.splitlines()[1:] == [
        f"warning: the policy of the bucket {bucket} names ida+1" for bucket in ("by-arn", "by-name")]
