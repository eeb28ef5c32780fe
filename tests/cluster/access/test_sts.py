"""test_sts.py: temporary keys from AssumeRole: where they work, what limits them, and what ends them."""
import copy
import datetime
import json
import types

import pytest

from forms import multipart, policy_of, post, sign_v2, sign_v4
from madmin import Admin
from program import kofn
from providers import Temporary, policy, said, signer, sts
from sign import Signed
from user_keys import Key
from wire import eventually, expect, running


@pytest.fixture(scope="module")
def c():
    with running(server="access_log: stderr") as c:
        c.root = types.SimpleNamespace(key=c.access_key, secret=c.secret_key)
        c.make_bucket("box")
        expect(c.put("box", "a/k", b"data"), 200)
        yield c


def assume(c, key=None, **params):
    return Temporary(c, sts(c, "AssumeRole", key or c.root, **params))


def follow(c, request):
    return c.request(request.method, request.target, auth=False, host=2)


def upload(c, key, token, v2=False):
    fields = [("key", "form"), ("x-amz-security-token", token)]
    if not v2:
        now = Signed(c, "POST", "/")
        fields += [("x-amz-algorithm", "AWS4-HMAC-SHA256"), ("x-amz-credential", f"{key.key}/{now.scope}"),
                   ("x-amz-date", now.timestamp)]
    rules, pair = policy_of([{"bucket": "box"}, *({n: v} for n, v in fields)]), types.SimpleNamespace(
        access_key=key.key, secret_key=key.secret)
    return post(c, multipart(fields + sign_v2(pair, rules) if v2 else sign_v4(pair, rules, fields)), "box", host=1)


def links(c, key, token):
    """A URL of version 4, and one of version 2 as boto3 makes it."""
    v4 = Signed(c, "GET", "/box/a/k", [("X-Amz-Security-Token", token)], host=2)
    v2 = Signed(c, "GET", "/box/a/k", headers={"x-amz-security-token": token}, host=2)
    for request in (v4, v2):
        request.access, request.secret = key.key, key.secret
    v2.sign_v2(600).query.append(("x-amz-security-token", token))
    return v4.presign(), v2


def test_everywhere(c):
    """A token works at every host, in headers, URLs and forms, and no log quotes it"""
    t = assume(c, RoleArn="arn:aws:iam::123456789012:role/any", RoleSessionName="job-1")
    left = datetime.datetime.fromisoformat(said(t.answer, "Expiration")) - datetime.datetime.now(datetime.UTC)
    assert 3000 < left.total_seconds() <= 3600
    for host in range(3):
        assert expect(t.ask("GET", "/box/a/k", host=host), 200).body == b"data"
    for request in links(c, t, t.token):
        assert expect(follow(c, request), 200).body == b"data"
    for v2 in (False, True):
        expect(upload(c, t, t.token, v2), 204)
    assert t.token not in str(c.get("box", "form").headers)
    arn = said(sts(c, "GetCallerIdentity", t, host=1), "Arn")
    assert arn == said(t.answer, "Arn") and arn.endswith(":assumed-role/root/job-1")
    assert said(sts(c, "GetCallerIdentity", c.root), "Arn").endswith(":user/root")
    eventually("the access log", lambda: "X-Amz-Security-Token" in c.hosts[2].log_text())
    assert not any(t.token in h.log_text() or t.secret in h.log_text() for h in c.hosts)


def test_session_policy_has_the_callers_dialect(c):
    """Only in MinIO's does a policy for the objects allow a listing, and may a field's name be in lower case"""
    root, mina = Admin(c), types.SimpleNamespace(key="mina", secret="secret of mina")
    assert root.ask("PUT", "add-user", sealed={"secretKey": mina.secret, "status": "enabled"}, accessKey="mina") is None
    kofn(c, "policy", "attach", "readwrite", "--user", "mina")
    objects = policy("s3:*", "arn:aws:s3:::box/*")
    expect(assume(c, Policy=objects).ask("GET", "/box", host=1), 403)
    expect(sts(c, "AssumeRole", c.root, Policy=objects.replace("Effect", "effect")), 400, "MalformedPolicyDocument")
    expect(assume(c, mina, Policy=objects.replace("Effect", "effect")).ask("GET", "/box", host=1), 200)


def test_stray_token(c):
    """With a long-lived key, version 4 refuses a token and the others ignore it"""
    for token in ("stray", assume(c).token):
        v4, v2 = links(c, c.root, token)
        expect(follow(c, v4), 400, "InvalidToken")
        expect(follow(c, v2), 200)
        expect(upload(c, c.root, token), 204)
        expect(c.request("GET", "/box/a/k", headers={"x-amz-security-token": token}), 200)


def test_session_policy(c):
    """A session policy limits the parent's rights, and adds none"""
    t = assume(c, Policy=policy("s3:GetObject", "arn:aws:s3:::box/a/*"))
    expect(t.ask("GET", "/box/a/k", host=1), 200)
    for method, path in (("PUT", "/box/a/k"), ("GET", "/box/b"), ("GET", "/box"), ("PUT", "/other")):
        expect(t.ask(method, path, host=1), 403, "AccessDenied")
    kofn(c, "user", "add", "stranger")
    for parent, method in ((Key(c, "stranger"), "GET"), (Key(c, "root", "readonly"), "PUT")):
        expect(assume(c, parent, Policy=policy("s3:*")).ask(method, "/box/a/k"), 403, "AccessDenied")
    longest = policy("s3:GetObject", ["arn:aws:s3:::box/a/*", 'arn:aws:s3:::box/" \\' + "x" * 1900])
    t = assume(c, Policy=longest)
    expect(follow(c, links(c, t, t.token)[0]), 200)


def test_key_named_by_bucket(c):
    """A statement of a bucket's policy that names an access key holds for that key's tokens"""
    kofn(c, "user", "add", "guest")
    barred, guest = Key(c, "root"), Key(c, "guest")
    c.make_bucket("named")
    expect(c.put("named", "k", b"data"), 200)
    rules = [{"Effect": effect, "Principal": {"AWS": key.key}, "Action": "s3:GetObject",
              "Resource": "arn:aws:s3:::named/*"} for effect, key in (("Deny", barred), ("Allow", guest))]
    expect(c.request("PUT", "/named?policy", json.dumps({"Statement": rules}).encode()), 204)
    for key, status in ((barred, 403), (guest, 200)):
        expect(key.ask("GET", "/named/k"), status)
        expect(assume(c, key).ask("GET", "/named/k"), status)


def test_altered(c):
    t, other = assume(c, Policy=policy("s3:GetObject")), assume(c)
    expect(t.ask("GET", "/box/a/k"), 200)  # It is in the cache now.
    flips = (t.token[:i] + "AB"[t.token[i] == "A"] + t.token[i + 1:] for i in (0, 15, 60, len(t.token) - 1))
    for token in (*flips, t.token[:-4], t.token + "AAAA", other.token, "x" * 7001):
        forged = copy.copy(t)
        forged.token = token
        expect(forged.ask("GET", "/box/a/k"), 400, "InvalidToken")
    expect(upload(c, t, other.token), 400, "InvalidToken")
    expect(sts(c, "GetCallerIdentity", forged), 403, "InvalidClientTokenId")
    forged.token = None
    expect(forged.ask("GET", "/box/a/k"), 403, "InvalidAccessKeyId")
    forged.token, forged.secret = t.token, other.secret
    expect(forged.ask("GET", "/box/a/k"), 403, "SignatureDoesNotMatch")


def test_refusals(c):
    denied = Key(c, "root", policy("sts:AssumeRole", effect="Deny"))
    long = policy("s3:*", [f"arn:aws:s3:::{i:060}" for i in range(40)])
    for key, params, status, code in (
            (None, {}, 403, "MissingAuthenticationToken"),
            (assume(c), {}, 403, "AccessDenied"),
            (denied, {}, 403, "AccessDenied"),
            (c.root, {"signed_form": b""}, 403, "SignatureDoesNotMatch"),
            (c.root, {"Policy": "{"}, 400, "MalformedPolicyDocument"),
            (c.root, {"Policy": ""}, 400, "ValidationError"),
            (c.root, {"Policy": long}, 400, "PackedPolicyTooLarge"),
            (None, {"Policy": long[:-1]}, 400, "PackedPolicyTooLarge"),  # It is not even parsed.
            (c.root, {"PolicyArns.member.1.arn": "arn:aws:iam::aws:policy/x"}, 400, "ValidationError"),
            (c.root, {"RoleSessionName": "a b"}, 400, "ValidationError"),
            *((c.root, {"DurationSeconds": n}, 400, "ValidationError") for n in (0, -5, "1h", 604801))):
        assert said(expect(sts(c, "AssumeRole", key, **params), status), "Code") == code, params
    assert "GetSessionToken" in said(expect(sts(c, "GetSessionToken", c.root), 400, "InvalidAction"), "Message")
    for_s3 = Signed(c, "GET", "/", [("Action", "AssumeRole")]).presign()
    expect(c.request("GET", for_s3.target, auth=False), 400, "AuthorizationQueryParametersError")
    for_sts = signer(Signed(c, "GET", "/box/a/k"), c.root)
    for_sts.service = "sts"
    expect(c.request("GET", "/box/a/k", None, for_sts.sign().headers, auth=False), 400, "AuthorizationHeaderMalformed")


def test_revoke_one(c):
    first, second, kept = (assume(c) for _ in range(3))
    for t in first, second:
        expect(t.ask("GET", "/box/a/k", host=2), 200)
        assert "ever issued" in kofn(c, "key", "rm", t.key)
    for t in first, second:
        eventually("it is refused", lambda t=t: t.ask("GET", "/box/a/k", host=2).status == 403)
    expect(kept.ask("GET", "/box/a/k", host=2), 200)
    assert "no such key" in kofn(c, "key", "rm", kept.key[:-1], ends=2)


def test_ends(c):
    """A token ends at its time, and for good once its parent key or user has been disabled"""
    short = assume(c, DurationSeconds=1)
    kofn(c, "user", "add", "ann")
    first, second = Key(c, "ann"), Key(c, "ann")
    of_first, of_second = assume(c, first), assume(c, second)
    for t, noun, name in ((of_first, "key", first.key), (of_second, "user", "ann")):
        expect(t.ask("GET", "/", host=1), 200)
        kofn(c, noun, "disable", name)
        eventually("it ends", lambda t=t: t.ask("GET", "/", host=1).code() == "InvalidAccessKeyId")
        kofn(c, noun, "enable", name)
        expect(t.ask("GET", "/", host=2), 403, "InvalidAccessKeyId")
    eventually("its time is over", lambda: short.ask("GET", "/").code() == "ExpiredToken")
    expect(upload(c, short, short.token), 400, "ExpiredToken")
    end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=10)).strftime("%Y-%m-%dT%H:%M:%S")
    _, made = c.hosts[0].request_admin("POST", "/admin/v1/keys", json.dumps({"user": "root", "expires": end + "Z"}))
    ending = types.SimpleNamespace(key=json.loads(made)["access_key"], secret=json.loads(made)["secret_key"])
    assert said(assume(c, ending).answer, "Expiration").startswith(end)


def test_secret_of_cluster(c):
    """A token outlives a restart, and a new secret of the cluster for as long as the old one is the second"""
    t, new = assume(c), {"KOFN_CLUSTER_SECRET": "the new secret of the cluster"}
    for more, status in (({"KOFN_CLUSTER_SECOND_SECRET_FILE": str(c.dir / "secret")}, 200), ({}, 400)):
        assert not any(c.stop())
        c.wait_ready([host.start(new | more) for host in c.hosts])
        expect(t.ask("GET", "/box/a/k"), status)


def test_a_catalog_carries_no_temporary_key(c):
    """Not even with the same secrets, so a catalog needs no list of the revoked ones"""
    t = assume(c, Key(c, "root"))
    with running("1 host") as other:
        other.stop()
        (other.dir / "secret").write_bytes((c.dir / "secret").read_bytes())
        keys = kofn(c, "catalog", "export", "--secrets").stdout
        kofn(other.start(), "catalog", "apply", "-", text=keys)
        expect(Temporary(other, t.answer).ask("GET", "/"), 400, "InvalidToken")
