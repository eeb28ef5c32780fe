"""test_revocation.py: a right that is taken away is gone for every credential and host, and no operator gains one."""
import json
import signal
import time
import types

import pytest

from cluster import Cluster
from directory import admin, new_key
from madmin import Admin
from policies import allow, policy
from program import kofn
from providers import Temporary, sts
from visitor import Visitor
from wire import expect, running

FRESH_S = 1.05  # A host trusts what it has read for one second.


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", console=True) as c:
        c.make_bucket("box")
        expect(c.put("box", "a", b"a"), 200)
        yield c


def user(c, name, action=None, **fields):
    if action:
        admin(c, "PUT", f"policies?name={name}", json.loads(policy(allow(action))))
    admin(c, "POST", "users", {"name": name, "policies": [name] * bool(action), **fields})
    return new_key(c, name)


def assume(c, pair):
    return Temporary(c, sts(c, "AssumeRole", types.SimpleNamespace(key=pair[0], secret=pair[1])))


def derived(c, pair):
    """Returns a function that says whether a token, a console session and a shared link of this key read box/a."""
    token, session = assume(c, pair), Visitor(c, *pair)
    link = json.loads(session.send("GET", f"share/box/a?host=127.0.0.1:{c.hosts[0].s3_port}&seconds=600").body)["query"]
    return lambda: [answer.status == 200 for answer in (
        token.ask("GET", "/box/a", host=1), session.send("GET", "s3/box/a!"),
        c.request("GET", f"/box/a?{link}", auth=False))]


def test_tokens_sessions_and_links_follow_their_key(c):
    user(c, "anna", "s3:*")
    changes = {"policy": policy(allow("s3:PutObject")), "expires": "2020-01-01T00:00:00Z", "secret_key": "another one"}
    keys = {name: new_key(c, "anna") for name in (*changes, "restored", "remade")}
    reads = {name: derived(c, pair) for name, pair in keys.items()}
    assert all(all(read()) for read in reads.values())
    for field, value in changes.items():
        admin(c, "PUT", f"keys?access_key={keys[field][0]}", {field: value})
    for secret in "another one", keys["restored"][1]:
        admin(c, "PUT", f"keys?access_key={keys['restored'][0]}", {"secret_key": secret})
    admin(c, "DELETE", f"keys?access_key={keys['remade'][0]}")
    new_key(c, "anna", access_key=keys["remade"][0], secret_key=keys["remade"][1])
    time.sleep(FRESH_S)
    assert not [name for name in changes if any(reads[name]())]
    assert reads["restored"]()[:2] == reads["remade"]()[:2] == [False, False]


def test_a_new_user_of_an_old_name_inherits_nothing(c):
    admin(c, "PUT", "groups?name=staff", {"policies": ["readwrite"]})
    old = user(c, "ben", groups=["staff"])
    reads = derived(c, old)
    expect(Admin(c, *old).send("PUT", "/diary"), 200)
    admin(c, "DELETE", "users?name=ben")
    new = user(c, "ben")
    time.sleep(FRESH_S)
    for pair, path in (old, "/"), (new, "/diary"), (new, "/box/a"):
        expect(Admin(c, *pair).send("GET", path), 403)
    assert not any(reads())


@pytest.mark.parametrize("way", ["command", "console", "mc"])
def test_a_restored_user_gets_no_key_back(c, way):
    pair, other = user(c, way, "s3:*"), user(c, f"{way}2")
    canonical_id = admin(c, "GET", f"users?name={way}")["users"][0]["canonical_id"]
    reads = derived(c, pair)
    if way == "command":
        kofn(c, "user", "rm", way)
    elif way == "console":
        desk = Visitor(c, *user(c, "remover", "admin:DeleteUser"))
        assert desk.send("DELETE", f"host/admin/v1/users?name={way}").status == 200
    else:
        assert Admin(c).ask("DELETE", "remove-user", accessKey=way) is None
    listed = {key["access_key"] for key in admin(c, "GET", "keys")["keys"]}
    assert pair[0] not in listed and other[0] in listed
    admin(c, "POST", "users", {"name": way, "canonical_id": canonical_id, "policies": [way]})
    time.sleep(FRESH_S)
    expect(Admin(c, *pair).send("GET", "/box/a"), 403)
    assert not any(reads())


@pytest.mark.parametrize("way", ["command", "catalog"])
def test_a_key_that_has_outlasted_its_user_stays_dead(work, way):
    """A user who leaves the configuration leaves its stored keys behind."""
    with Cluster(work, hosts=1, drives_per_host=3, users=["gone"]) as c:
        pair = new_key(c.start(), "gone")
        canonical_id = admin(c, "GET", "users?name=gone")["users"][0]["canonical_id"]
        c.stop()
        c.users = []
        c.write_config(c.hosts[0])
        c.start()
        if way == "command":
            kofn(c, "user", "add", "gone", "--canonical-id", canonical_id)
        else:
            kofn(c, "catalog", "apply", "-", text=json.dumps({"users": {"gone": {"canonical_id": canonical_id}}}))
        expect(Admin(c, *pair).send("GET", "/"), 403)


def test_a_user_can_only_restrict_its_keys(c):
    pair = user(c, "dora", "s3:*")
    console, mc = Visitor(c, *pair), Admin(c, *pair)
    key, _ = new_key(c, "dora", enabled=False, expires="2990-01-01T00:00:00Z", policy="readonly")
    path = f"host/admin/v1/keys?access_key={key}"
    for body in {"enabled": True}, {"expires": None}, {"expires": "2991-01-01T00:00:00Z"}, {"policy": "readwrite"}:
        assert b"admin:UpdateServiceAccount" in expect(console.send("PUT", path, json.dumps(body)), 403).body
    for body in ({"newStatus": "on"}, {"newExpiration": "1970-01-01T00:00:00Z"}, {"newPolicy": {}},
                 {"newExpiration": "2991-01-01T00:00:00Z"}):
        assert mc.ask("POST", "update-service-account", sealed=body, accessKey=key) == "AccessDenied", body
    for body in {"enabled": False}, {"expires": "2989-01-01T00:00:00Z"}, {"name": "old"}, {"secret_key": "another one"}:
        expect(console.send("PUT", path, json.dumps(body)), 200)
    lifted = json.dumps({"enabled": True, "expires": None, "policy": "readwrite"})
    expect(Visitor(c, *user(c, "editor", "admin:UpdateServiceAccount")).send("PUT", path, lifted), 200)


def test_adding_a_user_again_enables_no_key(c):
    hirer = Admin(c, *user(c, "hirer", "admin:CreateUser"))
    new_key(c, "hirer", access_key="hirer", secret_key="the first one", enabled=False)
    assert hirer.ask("PUT", "add-user", sealed={"secretKey": "the first one"}, accessKey="hirer") == "AccessDenied"


def test_a_key_cannot_undo_its_own_revocation(c):
    """The host still trusts the key at that moment."""
    user(c, "chief", "admin:*")
    for change, undo in (({"enabled": False}, {"enabled": True}), ({"expires": "2990-01-01"}, {"expires": None}),
                         ({"secret_key": "a new secret"}, {"secret_key": "a chosen one"})):
        pair = new_key(c, "chief")
        console, path = Visitor(c, *pair), f"keys?access_key={pair[0]}"
        admin(c, "PUT", path, change)
        for method, route, body in ("PUT", path, undo), ("POST", "keys", {}):
            assert console.send(method, f"host/admin/v1/{route}", json.dumps(body)).status in (401, 403), change
    mc = Admin(c, *new_key(c, "chief", access_key="chief", secret_key="the first one"))
    expect(mc.send("GET", "/"), 200)
    admin(c, "PUT", "keys?access_key=chief", {"secret_key": "a new secret"})
    assert mc.ask("PUT", "add-user", sealed={"secretKey": "a chosen one"}, accessKey="chief") is not None


def test_a_limited_key_makes_no_key_through_mc(c):
    user(c, "boss", "admin:*")
    for limit in {"policy": policy(allow("admin:*"))}, {"expires": "2999-01-01T00:00:00Z"}:
        limited = Admin(c, *new_key(c, "boss", **limit))
        assert limited.ask("PUT", "add-service-account", sealed={}) == "AccessDenied"
        assert limited.ask("PUT", "add-user", sealed={"secretKey": "a chosen one"}, accessKey="new") == "AccessDenied"


def test_other_admin_actions_give_no_rights(c):
    actions = """ServerInfo ConsoleLog OBDInfo InspectData Heal Decommission ConfigUpdate DataUsageInfo Rebalance
    ImportBucketMetadata SetBucketQuota ListUsers GetUser CreateUser DeleteUser EnableUser DisableUser ListGroups
    GetPolicy ListServiceAccounts RemoveServiceAccount ImportIAM ExportIAM ServiceRestart""".split()
    desk, other = Visitor(c, *user(c, "desk", [f"admin:{action}" for action in actions])), user(c, "other", "s3:*")
    admin(c, "PUT", "groups?name=admins", {"policies": ["consoleAdmin"]})
    for method, route, body in (
            ("POST", "catalog/apply", {"users": {"desk": {"policies": ["consoleAdmin"]}}}),
            ("PUT", "users?name=desk", {"add_policies": ["consoleAdmin"]}),
            ("PUT", "users?name=desk", {"add_groups": ["admins"]}),
            ("PUT", "users?name=desk", {"create_buckets": True}),
            ("POST", "users", {"name": "crony", "groups": ["admins"]}), ("POST", "keys", {"user": "other"}),
            ("POST", "groups?name=own", {"policies": ["consoleAdmin"]}),
            ("PUT", "policies?name=desk", json.loads(policy(allow()))),
            ("PUT", f"keys?access_key={other[0]}", {"secret_key": "a chosen one"})):
        assert desk.send(method, f"host/admin/v1/{route}", json.dumps(body)).status in (403, 404), route
    for route in "status", "support", "keys", "keys?secrets=true", "catalog?secrets=true":
        shown = desk.send("GET", f"host/admin/v1/{route}").body.decode()
        assert other[1] not in shown and c.secret_key not in shown
    assert desk.send("GET", "s3/box/a!").status == 403


@pytest.mark.parametrize("outage", ["down", "frozen"])
def test_a_host_obeys_what_it_has_missed(c, outage):
    host = c.hosts[2]
    c.wait_same_sight()
    changes = [("PUT", "users?name={}", {"policies": []}), ("DELETE", "users?name={}", None),
               ("DELETE", "policies?force=true&name={}", None), ("DELETE", "keys?access_key={key}", None)]
    keys = {f"{outage}{n}": user(c, f"{outage}{n}", "s3:GetObject") for n in range(len(changes))}
    tokens = [assume(c, pair) for pair in keys.values()]

    def statuses():
        return ({Admin(c, *pair, host=2).send("GET", "/box/a").status for pair in keys.values()}
                | {token.ask("GET", "/box/a", host=2).status for token in tokens})

    assert statuses() == {200}
    if outage == "down":
        host.kill()
    else:
        host.process.send_signal(signal.SIGSTOP)
    for (name, pair), (method, route, body) in zip(keys.items(), changes, strict=True):
        admin(c, method, route.format(name, key=pair[0]), body)
    time.sleep(FRESH_S)
    if outage == "down":
        host.start()
    else:
        host.process.send_signal(signal.SIGCONT)
    c.wait_ready()
    assert statuses() == {403}
