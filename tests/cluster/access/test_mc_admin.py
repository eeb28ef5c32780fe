"""test_mc_admin.py: MinIO's admin API without mc: what tests/s3/clients/mc.py cannot compare with MinIO, such as
rights, the audit, older clients and bad input."""
import concurrent.futures
import json
import re

import pytest

import madmin
from cluster import Cluster
from madmin import Admin
from program import kofn
from scratch import scratch
from sign import Signed
from user_keys import Key
from wire import eventually, expect

pytestmark = pytest.mark.slow

SECRET = "a secret of 8"


def allowing(*actions):
    return {"Version": "2012-10-17",
            "Statement": [{"Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::*"]}]}


def add_user(admin, name, secret=SECRET, **kw):
    return admin.ask("PUT", "add-user", sealed={"secretKey": secret, "status": "enabled"}, accessKey=name, **kw)


def audited(c, operation, subject):
    return [line for line in c.hosts[0].log_text().splitlines()
            if re.search(rf"\b{operation}\b.*key:{c.access_key}.*\b{subject}\b", line)]


@pytest.fixture(scope="module")
def c():
    with scratch() as directory, Cluster(directory) as c:
        yield c.start()


@pytest.fixture(scope="module")
def root(c):
    return Admin(c)


def test_a_user_has_what_the_last_line_gave_it(c, root):
    """Each host obeys a change once it is answered, even if it has just cached the user."""
    c.make_bucket("data")
    assert add_user(root, "anna", suite=madmin.ARGON2ID_CHACHA) is None
    anna = Admin(c, "anna", SECRET, host=1)
    expect(anna.send("PUT", "/annas"), 403)
    expect(anna.send("PUT", "/data/k"), 403)
    assert anna.ask("PUT", "add-service-account", sealed={}) == "AccessDenied"
    assert root.ask("PUT", "set-user-or-group-policy", policyName="writeonly,readonly", userOrGroup="anna",
                    isGroup="false") is None
    expect(anna.send("PUT", "/data/k", b"12345"), 200)
    assert anna.ask("GET", "user-info", accessKey="anna")["policyName"] == "readonly,writeonly"
    assert add_user(root, "anna") is None
    assert [len(audited(c, operation, "anna")) for operation in ("CreateUser", "CreateKey", "ChangeUser", "ChangeKey")
            ] == [1, 1, 1, 0]
    assert SECRET not in c.hosts[0].log_text()


@pytest.mark.after("test_a_user_has_what_the_last_line_gave_it")
def test_answers_share_a_key_only_with_the_same_secret(c, root):
    def heads(admin, count):
        for _ in range(count):
            assert "accounts" in admin.ask("GET", "list-service-accounts")
            yield admin.answer.body[:32], admin.answer.body[33:41]

    salts, nonces = map(set, zip(*heads(root, 6), strict=True))
    assert len(salts) < len(nonces) == 6
    assert not salts & {salt for salt, _ in heads(Admin(c, "anna", SECRET), 2)}


@pytest.mark.after("test_a_user_has_what_the_last_line_gave_it")
def test_a_user_manages_only_itself(c, root):
    anna = Admin(c, "anna", SECRET)
    of_root = root.ask("PUT", "add-service-account", sealed={"targetUser": c.access_key})["credentials"]
    made_up = {"accessKey": "A" * 20, "secretKey": "b" * 40, "expiration": "2999-01-01T01:00:00.123456789+01:00"}
    own = anna.ask("PUT", "add-service-account", sealed=made_up)["credentials"]
    assert own["accessKey"] != made_up["accessKey"] and own["expiration"] == "2999-01-01T00:00:00Z"
    expect(Admin(c, own["accessKey"], own["secretKey"]).send("GET", "/data/k"), 200)
    assert anna.ask("GET", "info-access-key", accessKey=own["accessKey"])["parentUser"] == "anna"
    assert list(anna.ask("GET", "list-access-keys-bulk", listType="all")) == ["anna"]
    assert anna.ask("GET", "list-access-keys-bulk", listType="all", all="true") == "AccessDenied"
    assert json.loads(anna.answer.body)["Message"] == "Access Denied."
    for method, name in (("GET", "info-service-account"), ("POST", "update-service-account"),
                         ("DELETE", "delete-service-account")):
        assert anna.ask(method, name, sealed={}, accessKey=of_root["accessKey"]) == "XMinioInvalidIAMCredentials"
    assert anna.ask("PUT", "add-service-account", sealed={"targetUser": c.access_key}) == "AccessDenied"
    # A body that is no envelope shows that the refusal comes before any key is derived.
    for request in ("GET info", "GET get-bucket-quota", "PUT set-bucket-quota", "PUT add-user", "GET list-users",
                    "GET user-info", "PUT set-user-status", "DELETE remove-user", "PUT update-group-members",
                    "GET groups", "GET group", "PUT set-group-status", "PUT add-canned-policy",
                    "GET list-canned-policies", "GET info-canned-policy", "DELETE remove-canned-policy",
                    "POST idp/builtin/policy/attach", "POST idp/builtin/policy/detach", "PUT set-user-or-group-policy",
                    "GET idp/builtin/policy-entities", "GET list-service-accounts", "GET list-access-keys-bulk"):
        assert anna.ask(*request.split(), b"x", accessKey="bert", user="bert", users="bert") == "AccessDenied", request
    assert add_user(anna, "anna", "her new secret") is None
    assert anna.ask("GET", "user-info", accessKey="anna") == "SignatureDoesNotMatch"


def test_an_operator_stays_below_root(c, root):
    marked = b"\xef\xbb\xbf" + json.dumps(allowing("admin:CreateUser", "admin:DeleteUser"), indent=1).encode()
    assert root.ask("PUT", "add-canned-policy", marked, name="hiring") is None
    assert add_user(root, "olga") is None
    attach = {"policies": ["hiring"], "user": "olga"}
    assert root.ask("POST", "idp/builtin/policy/attach", sealed=attach)["policiesAttached"] == ["hiring"]
    olga = Admin(c, "olga", SECRET)
    assert add_user(olga, "new@example.com") is None
    for name in "root", c.access_key:
        assert add_user(olga, name) == "XMinioInvalidIAMCredentials"
        assert olga.ask("DELETE", "remove-user", accessKey=name) == "XMinioIAMActionNotAllowed"
    assert olga.ask("DELETE", "remove-user", accessKey="") == "XMinioIAMActionNotAllowed"
    assert olga.ask("POST", "idp/builtin/policy/attach", sealed=attach) == "AccessDenied"
    key = Key(c, "root", "readonly")
    reader = Admin(c, key.key, key.secret)
    assert reader.ask("GET", "info")["mode"] == "online"
    assert add_user(reader, "other") == reader.ask("GET", "idp/builtin/policy-entities") == "AccessDenied"
    shown = root.ask("GET", "info-service-account", accessKey=key.key)
    assert not shown["impliedPolicy"] and "s3:Get*" in json.loads(shown["policy"])["Statement"][0]["Action"]


def test_a_user_is_made_anew_after_kofn_user_rm(c, root):
    assert add_user(root, "bert") is None
    kofn(c, "user", "rm", "bert")
    assert add_user(root, "bert") is None
    assert Admin(c, "bert", SECRET).ask("GET", "list-service-accounts") == {"accounts": None}


def test_a_removed_user_is_added_again(c, root):
    """A bucket's policy grants a user nothing in the dialect minio."""
    document = allowing("s3:GetObject")
    document["Statement"][0] |= {"Principal": {"AWS": ["cora"]}, "Resource": "arn:aws:s3:::coras/*"}
    assert add_user(root, "cora") is None
    for dialect, error in ("minio", None), ("aws", "XMinioIAMActionNotAllowed"):
        buckets = {"coras": {"dialect": dialect, "policy": document}}
        kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": buckets}))
        assert root.ask("DELETE", "remove-user", accessKey="cora") is None
        assert add_user(root, "cora") == error
    kofn(c, "bucket", "rm", "coras")
    assert add_user(root, "cora") is None
    assert Admin(c, "cora", SECRET).ask("GET", "list-service-accounts") == {"accounts": None}


def test_info_and_quota(c, root):
    c.make_bucket("small")
    kofn(c, "quota", "set", "--bucket", "small", "--objects", "5")
    assert root.ask("PUT", "set-bucket-quota", {"quota": 10, "quotatype": "hard"}, bucket="small") is None
    assert c.put("small", "k", b"x" * 11, host=2).status >= 400
    assert root.ask("GET", "get-bucket-quota", bucket="small") == {"quota": 10, "size": 10, "quotatype": "hard"}
    assert c.hosts[0].admin_json("/admin/v1/quota?bucket=small")["buckets"][0]["quota_objects"] == 5
    assert audited(c, "SetBucketQuota", "small")
    assert root.ask("PUT", "set-bucket-quota", {"size": -1}, bucket="small") == "XMinioAdminInvalidArgument"
    expect(c.put("small", "k", b"x" * 10), 200)
    eventually("the bytes are counted", lambda: root.ask("GET", "info")["usage"]["size"] >= 10)
    hosts = root.ask("GET", "info")["servers"]
    assert [(h["endpoint"], h["state"], h["drives"][0]["state"]) for h in hosts] == [
        (h.id, "online", "ok") for h in c.hosts]


def test_long_envelopes_and_many_at_once(c, root):
    long = {"name": "long", "description": "Für Tests", "comment": "x" * 2 * madmin.FRAGMENT}
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        made = list(pool.map(lambda _: Admin(c).ask("PUT", "add-service-account", sealed=long), range(6)))
    assert len({key["credentials"]["accessKey"] for key in made}) == 6
    listed = root.ask("GET", "list-service-accounts", user="")["accounts"]
    assert [key["description"] for key in listed if key["name"] == "long"] == ["Für Tests"] * 6


def test_bad_requests(c, root):
    good = madmin.encrypt(c.secret_key, {"secretKey": SECRET})
    for body in b"", b"{}", good[:-1], good + b"x", madmin.encrypt("another", {}), madmin.encrypt(c.secret_key, []):
        assert root.ask("PUT", "add-user", body, accessKey="carl") == "XMinioAdminConfigBadJSON"
    assert add_user(root, "carl", "short") == add_user(root, "c l") == "XMinioAdminInvalidArgument"
    assert root.ask("GET", "user-info", accessKey="carl") == "XMinioAdminNoSuchUser"
    assert root.ask("GET", "user-info", accessKey="a\0b") == "XMinioAdminInvalidArgument"
    assert root.ask("PUT", "add-canned-policy", b"x" * 70_000, name="p") == "MaxMessageLengthExceeded"
    presigned = Signed(c, "GET", "/minio/admin/v3/info").presign().target
    for target, auth in ("/minio/admin/v3/info", False), ("/minio/admin/v3/info", True), (presigned, False):
        assert b"signature of version 4" in expect(c.request("GET", target, auth=auth), 403).body


def test_the_rest_is_refused_by_name_and_the_bucket_minio_works(c, root):
    assert root.ask("GET", "trace") == "NotImplemented" and b"does not offer trace" in root.answer.body
    expect(root.send("GET", "/minio/admin/v3/trace"), 501)
    expect(root.send("GET", "/minio/admin/v4/info"), 426)
    for path in "v2/metrics/cluster", "metrics/v3":
        scrape = c.request("GET", "/minio/" + path, headers={"Authorization": "Bearer token"}, auth=False)
        assert b"/metrics on the admin port" in expect(scrape, 501).body
    expect(root.send("PUT", "/minio"), 200)
    for key in "admin/v3/info", "admin/vx", "other", "v2/metrics/cluster", "kms/v1/status":
        expect(root.send("PUT", "/minio/" + key, b"an object"), 200)
        assert expect(root.send("GET", "/minio/" + key), 200).body == b"an object"
    assert root.ask("GET", "info")["mode"] == "online"


def test_restart_succeeds_and_stop_does_not(c, root):
    assert root.ask("POST", "service", action="restart", type="2")["results"] == [{"host": c.hosts[0].id}]
    assert root.ask("POST", "service", action="stop") == "NotImplemented"
    assert add_user(root, "rita") is None
    assert Admin(c, "rita", SECRET).ask("POST", "service", action="restart") == "AccessDenied"
    assert Admin(c, "rita", SECRET).ask("GET", "datausageinfo") == "AccessDenied"


def test_what_is_missing_has_minios_words(root):
    for request, kind in (("GET group", "group"), ("PUT set-group-status", "group"), ("GET user-info", "user"),
                          ("DELETE remove-user", "user"), ("GET info-canned-policy", "canned policy"),
                          ("GET info-service-account", "service account"),
                          ("DELETE delete-service-account", "service account")):
        root.ask(*request.split(), group="absent", accessKey="absent", name="absent", status="enabled")
        assert f"{kind} does not exist" in json.loads(expect(root.answer, 404).body)["Message"]
