"""test_openid.py: tokens of OpenID providers, exchanged at STS and in the console's sign-in.

tests/console signs in with a browser at a real provider."""
import base64
import concurrent.futures
import hashlib
import hmac
import json
import shutil
import subprocess
import threading
import time
import types
import urllib.parse

import pytest

from cluster import Cluster
from madmin import Admin
from policies import allow, deny
from providers import Provider, SigningKey, Temporary, add_providers, b64, policy, said, sts
from scratch import scratch
from visitor import Visitor
from wire import CLUSTERS, eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("openssl"), reason="there is no `openssl`")]
ACCOUNT = "system:serviceaccount:lakehouse-production:iceberg-rest-catalog-server"
FOREIGN = [f"department-of-long-names-{i:011}" for i in range(300)]


@pytest.fixture(scope="module")
def c():
    with scratch() as d, Cluster(d, **CLUSTERS["1 host"], console=True,
                                 server=f"workers: 1\naccess_log: stderr\naudit_log: {d}/audit") as c:
        subprocess.run([c.binary, "cert", "self-signed", "--dir", d, "127.0.0.1"], check=True, capture_output=True)
        c.rsa, c.ec = SigningKey(c.dir, "rsa", "RS256"), SigningKey(c.dir, "ec")
        c.sso, c.k8s, c.shaky = Provider(c.rsa), Provider(c.rsa, c.dir), Provider(c.ec)
        c.sso.keys = [SigningKey(c.dir, "weak", "RS256", 1024), c.ec, c.rsa]
        c.k8s.issuer = "https://kubernetes.default.svc.cluster.local"
        (c.dir / "token").write_text("first\n")
        add_providers(
            c.hosts[0],
            {"name": "sso", "issuer": c.sso.issuer, "client_id": "kofn", "client_secret": "s:cret", "session_max": "2h",
             "user_claim": "sub", "policy_claim": "policy", "groups_claim": "realm_access.roles", "timeout": "30s"},
            {"name": "k8s", "issuer": c.k8s.issuer, "audiences": ["other", "sts.amazonaws.com"], "refresh": "1s",
             "discovery_url": f"{c.k8s.url}/.well-known/openid-configuration", "ca_file": str(c.ca_file),
             "token_file": str(c.dir / "token"), "timeout": "30s",
             "rules": [{"claim": "kubernetes.io.namespace", "value": "lakehouse-*", "policies": ["readwrite"]}]},
            {"name": "shaky", "issuer": c.shaky.issuer, "audiences": "kofn", "policy_claim": "policy",
             "timeout": "30s"})
        c.start().make_bucket("box")
        expect(c.put("box", "k", b"data"), 200)
        yield c
        assert not any(c.stop())


def exchange(c, token, **params):
    return sts(c, "AssumeRoleWithWebIdentity", WebIdentityToken=token, **params)


def admin(c, method, path, body=None):
    status, text = c.hosts[0].request_admin(method, f"/admin/v1/{path}", body)
    assert status < 300, text


def store(c, name, *statements, dialect="aws"):
    document = {"Version": "2012-10-17", "Statement": statements}
    if dialect == "minio":
        assert Admin(c).ask("PUT", "add-canned-policy", document, name=name) is None
    else:
        admin(c, "PUT", f"policies?name={name}", json.dumps(document))


def deny_reading(claim, value):
    return deny("s3:GetObject", Resource="arn:aws:s3:::*",
                Condition={"ForAnyValue:StringEquals": {f"jwt:{claim}": value}})


def read_status(c, **claims):
    return Temporary(c, exchange(c, c.sso.token(**claims))).ask("GET", "/box/k").status


def test_claims(c):
    """Claims give policies and groups, whose changes hold for tokens that exist"""
    admin(c, "PUT", "policies?name=home", policy("s3:*", "arn:aws:s3:::box/${jwt:preferred_username}/*"))
    admin(c, "PUT", "groups?name=staff", json.dumps({"policies": ["home"]}))
    token = c.sso.token(sub="root", policy="nothing, readonly", preferred_username="ann",
                        realm_access={"roles": ["staff", "former readwrite"]})
    t = Temporary(c, exchange(c, token + "\n", RoleArn="arn:aws:iam::123456789012:role/any"))
    assert [said(t.answer, n) for n in ("SubjectFromWebIdentityToken", "Audience")] == ["root", "kofn"]
    assert ":assumed-role/sso:root/" in said(sts(c, "GetCallerIdentity", t), "Arn")
    for method, path, status in (("GET", "/box/k", 200), ("PUT", "/box/ann/k", 200), ("PUT", "/box/bob/k", 403),
                                 ("PUT", "/new", 403)):
        expect(t.ask(method, path), status)
    t2 = Temporary(c, exchange(c, c.sso.token(policy=["none", "nothing, readonly,"], preferred_username="ann",
                                              realm_access={"roles": ["former,staff"]})))
    assert [t2.ask("GET", "/box/k").status, t2.ask("PUT", "/box/ann/k").status] == [200, 403]
    limited = Temporary(c, exchange(c, token, Policy=policy("s3:PutObject")))
    assert [limited.ask("GET", "/box/k").status, limited.ask("PUT", "/box/ann/k").status] == [403, 200]
    admin(c, "PUT", "groups?name=staff", json.dumps({"enabled": False}))
    eventually("the group gives nothing", lambda: t.ask("PUT", "/box/ann/k").status == 403)
    query = urllib.parse.urlencode({"Action": "AssumeRoleWithWebIdentity", "WebIdentityToken": token})
    expect(c.request("POST", f"/?{query}", auth=False), 200)
    eventually("the audit has it", lambda: t.key in (c.dir / "audit").read_text())
    eventually("the access log has it", lambda: "POST /?Action" in c.hosts[0].log_text())
    assert token[:40] not in c.hosts[0].log_text()


def test_many_foreign_names(c):
    """Only names that kofn has count for the limit, and a Deny holds wherever its name stands"""
    known = [f"{i:0128}" for i in range(33)]
    store(c, "blind", deny("s3:GetObject"))
    store(c, "no-guests", deny_reading("groups", ["guests", "/Guest Users"]))
    admin(c, "PUT", "groups?name=barred", json.dumps({"policies": ["blind"]}))
    for name in known:
        admin(c, "PUT", f"groups?name={name}", "{}")
    for roles, status in ((FOREIGN, 200), ([*FOREIGN[:99], *known[:32]], 200), ([*FOREIGN, "barred"], 403),
                          ([*FOREIGN, "guests"], 403), (["/Guest Users"], 403)):
        assert read_status(c, policy="readonly,no-guests", realm_access={"roles": roles}) == status
    assert [read_status(c, policy=[*FOREIGN, "readonly", last]) for last in ("other", "blind")] == [200, 403]
    assert b"more than 32 groups" in expect(exchange(c, c.sso.token(realm_access={"roles": known})), 403).body


def test_deny_of_a_claim(c):
    """A claim is judged, or the policy is refused"""
    for claim in ("email", "phone_number", "jti", "birthdate", "picture"):
        store(c, claim, allow(), deny_reading(claim, "x"))
        assert [read_status(c, policy=claim, **{claim: value}) for value in ("x", "y" * 2000)] == [403, 200]
    for statement in (deny_reading("emial", "x"), deny("s3:*", Resource="arn:aws:s3:::box/${jwt:team}/*"),
                      allow(Condition={"StringNotEquals": {"JWT:department": "x"}})):
        status, text = c.hosts[0].request_admin("PUT", "/admin/v1/policies?name=idle",
                                                json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        assert status == 400 and b"is not a claim" in text
    misspelt = {"Version": "2012-10-17", "Statement": [deny_reading("emial", "x")]}
    assert Admin(c).ask("PUT", "add-canned-policy", misspelt, name="idle") == "XMinioMalformedIAMPolicy"


def test_policies_of_minio(c):
    """They see the claim `groups`, can deny the exchange, and give the session policy their dialect"""
    store(c, "theirs", deny_reading("groups", "/guests"), dialect="minio")
    assert [read_status(c, policy="readonly,theirs", groups=[name]) for name in ("/guests", "/staff")] == [403, 200]
    store(c, "scoped", allow(Condition={"StringEquals": {"jwt:scope": "read"}}), dialect="minio")
    assert [read_status(c, policy="scoped", scope=scope) for scope in ("read", ["read"])] == [200, 403]
    store(c, "brief", {"Effect": "Deny", "Action": "sts:AssumeRoleWithWebIdentity",
                       "Condition": {"NumericGreaterThan": {"sts:DurationSeconds": "1000"}}}, dialect="minio")
    assert [exchange(c, c.sso.token(policy="brief"), DurationSeconds=s).status for s in (1000, 1001)] == [200, 403]
    for names, status in (("readwrite", 403), ("readwrite,theirs", 200)):
        t = Temporary(c, exchange(c, c.sso.token(policy=names), Policy=policy("s3:*", "arn:aws:s3:::box/*")))
        expect(t.ask("GET", "/box"), status)


def test_client_in_azp(c):
    """Keycloak's access tokens name their client only there"""
    answer = exchange(c, c.sso.token(policy="readonly", aud="account", azp="kofn"))
    assert said(expect(answer, 200), "Audience") == "kofn"
    for token in (c.sso.token(aud="account", azp="other"), c.sso.token(aud=None, azp="kofn"),
                  c.k8s.token(aud="account", azp="other")):
        assert b"audience" in expect(exchange(c, token), 400, "InvalidIdentityToken").body


def test_cut_names(c):
    """A person cannot take the name, and so the folder, of another whose long name kofn has cut"""
    def name_of(sub):
        return said(expect(exchange(c, c.sso.token(sub=sub, policy="readonly")), 200), "Arn").split("/")[1]
    for sub in ("a" * 80, "a" * 41 + "\u00e4" * 20):
        cut = name_of(sub)
        assert len(cut.encode()) <= 63 and name_of(cut.removeprefix("sso:")) != cut
    assert name_of("b" * 59) == "sso:" + "b" * 59


def test_algorithms(c):
    claims = c.sso.claims(policy=["readonly"], aud=["x", "kofn"], nbf=time.time() + 30)
    for token in (*(c.rsa.sign(claims, alg=alg) for alg in ("RS256", "RS512", "PS256")), c.ec.sign(claims),
                  c.ec.sign(claims, kid=None)):
        expect(exchange(c, token), 200)


def test_refused(c):
    claims = c.sso.claims(policy="readonly")
    head, body, signature = c.rsa.sign(claims).split(".")
    as_hmac = f"{b64({'alg': 'HS256', 'kid': 'rsa'})}.{body}"
    stranger = SigningKey(c.dir, "stranger")
    for words, token in (
            ("signature is wrong", f"{head}.{b64({**claims, 'policy': 'readwrite'})}.{signature}"),
            ("signature is wrong", stranger.sign(claims, kid="ec", jwk=stranger.jwk)),
            ("signature is wrong", c.ec.sign(claims, kid="rsa")),
            ("signature is wrong", f"{b64({'alg': 'ES256', 'kid': 'ec'})}.{body}.{b64(bytes(64))}"),
            ("not signed with a key", c.sso.keys[0].sign(claims)),
            ("no signature", f"{head}.{body}."),
            *(("RSA or ECDSA", f"{b64({'alg': alg, 'kid': 'rsa'})}.{body}.") for alg in ("none", "None")),
            *(("RSA or ECDSA", f"{as_hmac}.{b64(hmac.digest(secret, as_hmac.encode(), 'sha256'))}")
              for secret in (c.rsa.public_pem, json.dumps(c.rsa.jwk).encode())),
            ("crit", c.rsa.sign(claims, crit=["b64"])),
            ("audience", c.sso.token(aud="kofn2")), ("audience", c.sso.token(aud=None)),
            ("audience", c.k8s.token(aud="kofn")),
            ("issuer", c.sso.token(iss=c.sso.issuer + "/")),
            ("not valid yet", c.sso.token(nbf=time.time() + 3000)),
            ("no valid expiry", c.sso.token(exp=None)), ("subject", c.sso.token(sub=None)),
            ("not a signed", "opaque")):
        assert words in said(expect(exchange(c, token), 400, "InvalidIdentityToken"), "Message"), token
    expect(exchange(c, c.sso.token(policy="readonly", exp=time.time() - 1)), 400, "ExpiredTokenException")
    good = c.rsa.sign(claims)
    expect(exchange(c, good, RoleArn="arn:aws:iam:::role/k8s"), 400, "InvalidIdentityToken")
    assert "7200 seconds" in said(expect(exchange(c, good, DurationSeconds=7201), 400), "Message")
    assert "20000 bytes" in said(expect(exchange(c, c.sso.token(more="x" * 20000)), 400), "Message")
    for words, names in (("no policy", []), ("that kofn has", ["raedonly"]),
                         ("that kofn has", [f"p{i}" for i in range(33)])):
        assert words in said(expect(exchange(c, c.sso.token(policy=names)), 403, "AccessDenied"), "Message")


def test_kubernetes(c):
    """Discovery with a private CA and a token that changes; keys that come and go"""
    def account(namespace, key=c.rsa):
        return exchange(c, key.sign(c.k8s.claims(sub=ACCOUNT, aud=["sts.amazonaws.com"], **{"kubernetes.io": {
            "namespace": namespace, "serviceaccount": {"name": "catalog", "uid": "7"}}})))

    c.k8s.fault = lambda r: (r.headers["Authorization"] != f"Bearer {(c.dir / 'token').read_text().strip()}"
                             and b"HTTP/1.0 401 No\r\n\r\n")
    t = Temporary(c, account("lakehouse-production"))
    for path in ("/lake", "/lake/k"):
        expect(t.ask("PUT", path), 200)
    assert b"lake" in expect(c.request("GET", "/"), 200).body
    expect(account("default"), 403, "AccessDenied")
    (c.dir / "token").write_text("second")
    c.k8s.keys.append(c.ec)
    expect(account("lakehouse-test", c.ec), 200)
    c.k8s.keys.remove(c.rsa)
    eventually("the old key is refused", lambda: account("lakehouse-test").code() == "InvalidIdentityToken")


def test_console(c):
    """The code flow, with PKCE and a nonce; the session has the rights of the claims"""
    def sign_in(claims, **changed):
        start = {"provider": "sso", "redirect_url": "http://localhost/"}
        visit = json.loads(expect(v.send("PUT", "/api/session", json.dumps(start)), 200).body)
        asked = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(visit["url"]).query))
        assert asked["code_challenge"] == b64(hashlib.sha256(visit["verifier"].encode()).digest())
        assert (asked["a"], asked["state"], asked["scope"]) == ("b", visit["state"], "openid profile email")
        c.sso.pages["/token"] = lambda r: {"id_token": c.sso.token(**{"nonce": asked["nonce"], **claims})}
        answer = v.open({**start, "code": "a+b", "verifier": visit["verifier"], **changed})
        return types.SimpleNamespace(answer=answer, sent=c.sso.asked[-1], verifier=visit["verifier"])

    v, reader = Visitor(c), {"policy": "readonly"}
    assert json.loads(v.send("GET", "/api/session").body)["providers"] == ["sso"]
    for claims, changed, status in ((reader, {"verifier": "another"}, 403), (reader | {"nonce": None}, {}, 403),
                                    (reader | {"azp": "other"}, {}, 403), ({}, {}, 403),
                                    (reader | {"aud": "account", "azp": "kofn"}, {}, 403),
                                    ({"policy": "raedonly"}, {}, 403), (reader, {"provider": "k8s"}, 400)):
        assert "Set-Cookie" not in expect(sign_in(claims, **changed).answer, status).headers
    done = sign_in(reader)
    assert json.loads(expect(done.answer, 200).body)["user"] == "sso:1234"
    assert done.sent.form == {"grant_type": "authorization_code", "code": "a+b", "code_verifier": done.verifier,
                              "redirect_uri": "http://localhost/"}
    assert base64.b64decode(done.sent.headers["Authorization"][6:]) == b"kofn:s%3Acret"
    assert [v.send(method, "s3/box/k!").status for method in ("GET", "PUT")] == [200, 403]
    expect(v.send("GET", "host/admin/v1/users"), 403)
    share = f"share/box/k?host=127.0.0.1:{c.hosts[0].s3_port}&seconds="
    link = json.loads(expect(v.send("GET", share + "600"), 200).body)["query"]
    assert c.request("GET", f"/box/k?{link}", auth=False).body == b"data"
    assert b"cannot last longer" in expect(v.send("GET", share + "86400"), 400).body
    expect(sign_in(reader | {"realm_access": {"roles": FOREIGN}}).answer, 200)
    expect(v.send("GET", "s3/box/k!"), 200)
    assert b"than fit into a link" in expect(v.send("GET", share + "600"), 400).body


def test_provider_in_trouble(c):
    """Only tokens of an unknown key wait for a provider that hangs, and they share its requests"""
    good, unknown = c.shaky.token(policy="readonly"), c.ec.sign(c.shaky.claims(policy="readonly"), kid="new")
    c.shaky.fault = lambda r: f"HTTP/1.0 302 Found\r\nLocation: {c.shaky.url}/moved\r\n\r\n".encode()
    expect(exchange(c, good), 400, "IDPCommunicationError")
    assert "provider shaky: discovery failed: it answers 302" in c.hosts[0].log_text() and len(c.shaky.asked) == 1
    c.shaky.fault = lambda r: None
    t, release = Temporary(c, exchange(c, good)), threading.Event()
    c.shaky.fault = lambda r: release.wait() and b"HTTP/1.0 200 OK\r\n\r\n" + b" " * 600_000 + b"{}"
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        try:
            waiting = [pool.submit(exchange, c, unknown) for _ in range(8)]
            eventually("the provider is asked", lambda: len(c.shaky.asked) == 4)
            for answer in (exchange(c, good), exchange(c, c.sso.token(policy="readonly")), t.ask("GET", "/box/k")):
                expect(answer, 200)
            assert not any(w.done() for w in waiting) and len(c.shaky.asked) == 4
        finally:
            release.set()
    assert {w.result().code() for w in waiting} == {"IDPCommunicationError"}
    expect(exchange(c, good), 200)


def test_provider_removed(c):
    t, host = Temporary(c, exchange(c, c.sso.token(policy="readonly"))), c.hosts[0]
    assert c.stop() == [0]
    c.wait_ready([host.start({"KOFN_OPENID_0_ISSUER": c.shaky.issuer})])
    expect(t.ask("GET", "/box/k"), 403, "InvalidAccessKeyId")
