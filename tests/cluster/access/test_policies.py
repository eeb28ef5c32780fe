"""test_policies.py: named policies, groups, keys with an end, operators, and users who manage their own keys."""
import concurrent.futures
import datetime
import json
import time

import pytest

from directory import admin, new_key
from policies import allow, deny, policy
from program import kofn
from user_keys import basic
from wire import expect, running

pytestmark = pytest.mark.slow

FRESH_S = 1.05  # A host trusts what it has read for one second.
READ = allow("s3:GetObject", Resource="arn:aws:s3:::box/*", Sid="Read")


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", tls=True, server="trusted_proxies: [127.0.0.1]", users=["bob"]) as c:
        c.make_bucket("box")
        expect(c.put("box", "a", b"a"), 200)
        yield c


def ask(c, pair, method="GET", path="/box/a", host=0):
    return c.request(method, path, headers=basic(*pair), auth=False, host=host).status


def everywhere(c, pair):
    return {ask(c, pair, host=host) for host in range(len(c.hosts))}


def store(c, name, *statements, status=200):
    return admin(c, "PUT", f"policies?name={name}", json.loads(policy(*statements)), status)


def user(c, name, *statements, **fields):
    if statements:
        store(c, name, *statements)
    admin(c, "POST", "users", {"name": name, "policies": [name] * bool(statements), **fields})
    return new_key(c, name)


def may(*actions):
    return {"Effect": "Allow", "Action": [f"admin:{action}" for action in actions]}


def test_commands(c, work):
    anna, file = "anna@example.org", work / "read.json"
    file.write_bytes(b"\xef\xbb\xbf" + json.dumps(json.loads(policy(READ)), indent=2).replace("\n", "\r\n").encode())
    for name in (anna, "ben"):
        kofn(c, "user", "add", name)
    assert "policy read: created" in kofn(c, "policy", "create", "read", file)
    shown = kofn(c, "policy", "show", "read").stdout
    assert "policy read: changed" in kofn(c, "policy", "create", "read", "-", text=shown)
    assert "line 2, column" in kofn(c, "policy", "create", "bad", "-", text='{\n"Statement": }', ends=2)
    assert "is built in" in kofn(c, "policy", "create", "readonly", file, ends=2)
    assert "is not an admin action" in kofn(c, "policy", "create", "bad", "-", text=policy(deny("admin:Heel")), ends=2)
    for action, resource, warning in (("s3:ListBucket", "box/*", "needs a Resource"),
                                      ("s3:GetObjet", "*", "not an S3 action"),
                                      ("s3:GetObject", "box/${aws:user}", "not a variable"), ("s3:*", "box/*", None)):
        text = policy(allow(action, Resource=f"arn:aws:s3:::{resource}"), may("Heal"))
        said = kofn(c, "policy", "create", "idle", "-", text=text).stderr
        assert warning in said if warning else not said, (action, said)
    kofn(c, "policy", "rm", "idle")
    bare = policy(allow("s3:*", Resource="box/*"))
    assert "begins with arn:aws:s3:::" in kofn(c, "policy", "create", "bad", "-", text=bare, ends=2)
    assert kofn(c, "policy", "list").splitlines()[-2:] == ["writeonly (built in)", "read"]
    kofn(c, "group", "add", "staff", anna, "ben")
    kofn(c, "policy", "attach", "read", "writeonly", "--group", "staff")
    kofn(c, "group", "remove", "staff", "ben")
    assert kofn(c, "group", "show", "staff").split() == ["staff", "enabled", "1", "member", "policies:",
                                                         "read,writeonly", anna]
    assert "groups: staff" in kofn(c, "user", "list")
    assert kofn(c, "policy", "explain", anna, "s3:GetObject", "arn:aws:s3:::box/a", host=2) == (
        "allowed: statement 1 (Read) of policy read, through group staff, allows s3:GetObject\n"
        "dialects: user aws, policy aws, bucket aws\n")
    assert kofn(c, "policy", "explain", "ben", "getobject", "box/a").startswith("denied: no policy, ownership or ACL")
    assert kofn(c, "policy", "explain", "root", "admin:Heal").startswith("allowed: root")
    for words, fault in ((("explain", anna, "s3:GetObject", "box"), "applies to an object"),
                         (("explain", anna, "s3:ListObjects", "box"), "no request uses the action"),
                         (("explain", anna, "s3:ListBucket", "none"), "no such bucket"),
                         (("explain", "eve", "s3:ListBucket", "box"), "no such user"),
                         (("attach", "raed", "--user", anna), "no such policy: raed"),
                         (("detach", "raed", "--user", anna), "no such policy"),
                         (("attach", "read", "--group", "stuff"), "no such group"),
                         (("attach", "read", "--user", "bob"), "it is defined in the configuration")):
        assert fault in kofn(c, "policy", *words, ends=2), words
    made = json.loads(kofn(c, "key", "create", anna, "--name", "backup", "--expires", "30d", "--json").stdout)
    left = datetime.datetime.fromisoformat(made["expires"]) - datetime.datetime.now(datetime.UTC)
    assert round(left / datetime.timedelta(days=1)) == 30
    assert f'"backup"  made {made["expires"][:2]}' in kofn(c, "key", "list", "--user", anna)
    kofn(c, "key", "set", made["access_key"], "--expires", "never")
    assert " ends " not in kofn(c, "key", "list", "--user", anna)
    assert "is in the past" in kofn(c, "key", "create", anna, "--expires", "2020-01-01", ends=2)
    assert "a duration such as" in kofn(c, "key", "create", anna, "--expires", "soon", ends=2)
    assert "CreatePolicy" in c.hosts[0].log_text()


def test_an_attached_policy_stays(c):
    user(c, "held", deny("s3:DeleteObject"))
    admin(c, "PUT", "groups?name=holders", {"policies": ["held"]})
    assert "attached to user held, group holders" in kofn(c, "policy", "rm", "held", ends=2)
    kofn(c, "policy", "rm", "held", "--force")
    store(c, "held", READ)  # The links to the old one do not hold the new one.
    kofn(c, "policy", "rm", "held")


def test_says_if_nothing_is_detached(c):
    user(c, "bare")
    kofn(c, "group", "add", "bare")
    for whom in ("--user", "--group"):
        said = [kofn(c, "policy", verb, "writeonly", whom, "bare") for verb in ("attach", "attach", "detach", "detach")]
        assert [line.split(": ")[1] for line in said] == ["changed\n", "unchanged; attached already\n",
                                                          "changed\n", f"unchanged; not attached to this {whom[2:]}\n"]


def test_names_the_faulty_statement(c):
    for fault, words in (({"Sid": "Kéep"}, "Statement 2 (K??ep): Invalid effect"), ({}, "Statement 2: Invalid effect")):
        assert words in store(c, "bad", READ, {**deny("s3:*"), "Effect": "deny", **fault}, status=400)["error"]


def test_ends_as_people_type_them(c, monkeypatch):
    def end(when):
        made = json.loads(kofn(c, "key", "create", "root", "--expires", when, "--json").stdout)
        return datetime.datetime.fromisoformat(made["expires"])

    monkeypatch.setenv("TZ", "EST5")
    for when, days in (("1y", 365), ("2w", 14), ("1 week 2 days", 9)):
        assert round((end(when) - datetime.datetime.now(datetime.UTC)) / datetime.timedelta(days=1)) == days
    for when, hour in (("2130-01-31 12:00", 12), ("2130-01-31 12:00 +02:00", 10), ("2130-01-31", 0)):
        assert end(when) == datetime.datetime(2130, 1, 31, hour, tzinfo=datetime.UTC)
    for when in ("2w ago", "-2w"):
        assert "is in the past" in kofn(c, "key", "create", "root", "--expires", when, ends=2)


def test_changes_reach_every_host(c):
    """A change takes effect within a second. What is made anew under an old name is not attached to anything."""
    for name in ("edited", "remade", "of-groups"):
        store(c, name, READ)
    groups = ("disabled", "regrouped", "left")
    for name in groups:
        admin(c, "PUT", f"groups?name={name}", {"policies": ["of-groups"]})
    keys = {name: user(c, name, policies=[name]) for name in ("edited", "remade")}
    keys |= {name: user(c, name, groups=[name]) for name in groups}
    user(c, "ends", policies=["readonly"])
    keys["ends"] = new_key(c, "ends", expires="2999-01-01T00:00:00+02:00")
    assert {name: everywhere(c, pair) for name, pair in keys.items()} == dict.fromkeys(keys, {200})

    store(c, "edited", READ, deny("s3:*"))
    admin(c, "DELETE", "policies?name=remade&force=true")
    store(c, "remade", READ)
    admin(c, "PUT", "groups?name=disabled", {"enabled": False})
    admin(c, "DELETE", "groups?name=regrouped")
    admin(c, "PUT", "groups?name=regrouped", {"policies": ["of-groups"]})
    admin(c, "PUT", "users?name=left", {"remove_groups": ["left"]})
    admin(c, "PUT", f"keys?access_key={keys['ends'][0]}", {"expires": datetime.datetime.now(datetime.UTC).isoformat()})
    time.sleep(FRESH_S)
    assert {name: everywhere(c, pair) for name, pair in keys.items()} == dict.fromkeys(keys, {403})
    assert admin(c, "GET", "users?name=remade")["users"][0]["policies"] == []
    assert admin(c, "GET", "groups?name=regrouped")["groups"][0]["members"] == []
    assert admin(c, "GET", f"keys?access_key={keys['ends'][0]}")["keys"][0]["expired"]
    assert ask(c, keys["left"], "PUT", "/of-left") == 403  # Losing the last policy gives no right.
    admin(c, "PUT", "users?name=remade", {"add_policies": ["remade"]})
    assert everywhere(c, new_key(c, "remade")) == {200}


def test_owners(c):
    """A user without policies makes buckets as ever. It keeps them, and a Deny outweighs its ownership."""
    pair = user(c, "owner")
    assert ask(c, pair, "PUT", "/owned") == ask(c, pair, "PUT", "/owned/a") == 200
    store(c, "keep", deny("s3:DeleteObject"))
    admin(c, "PUT", "users?name=owner", {"policies": ["keep"]})
    pair = new_key(c, "owner")
    assert ask(c, pair, "GET", "/owned/a") == 200
    assert ask(c, pair, "DELETE", "/owned/a") == ask(c, pair, "PUT", "/more") == 403
    admin(c, "PUT", "users?name=owner", {"create_buckets": True})
    assert ask(c, new_key(c, "owner"), "PUT", "/more") == 200


def test_limits(c):
    names = [f"p{n}" for n in range(33)]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: store(c, name, READ), names))
        user(c, "many")
        list(pool.map(lambda n: admin(c, "PUT", "users?name=many", {"add_policies": [names[n]]}, host=n % 3), range(4)))
    assert admin(c, "GET", "users?name=many")["users"][0]["policies"] == names[:4]
    admin(c, "PUT", "users?name=many", {"policies": names[:32]})
    assert everywhere(c, new_key(c, "many")) == {200}
    for route, body, words in (("users?name=many", {"add_policies": names[32:]}, "policies: at most 32"),
                               ("users?name=many", {"groups": names}, "groups: at most 32"),
                               ("users?name=many", {"policies": "p1"}, "a list of names"),
                               ("groups?name=g", {"policies": names}, "policies: at most 32"),
                               ("groups?name=a/b", {}, "name: 1 to 128"),
                               (f"groups?name={'g' * 129}", {}, "name: 1 to 128"),
                               ("policies?name=p", json.loads(policy(*[READ] * 250)), "at most 20480")):
        assert words in admin(c, "PUT", route, body, 400)["error"], route
    assert "expires: a time" in admin(c, "POST", "keys", {"user": "many", "expires": 5}, 400)["error"]


def test_operators(c):
    """admin: actions open their routes and no others, and never root's keys"""
    watcher, boss = user(c, "watcher", policies=["diagnostics"]), user(c, "boss", policies=["consoleAdmin"])
    assert set(admin(c, "GET", "me", key=watcher)["admin_actions"]) == {
        "admin:ServerInfo", "admin:ConsoleLog", "admin:OBDInfo", "admin:ServerTrace", "admin:Prometheus"}
    admin(c, "GET", "trace?session=s&stop=true", key=watcher)
    admin(c, "GET", "trace?session=s", status=403, key=user(c, "writer", policies=["readwrite"]))
    admin(c, "GET", "buckets/settings?bucket=any", status=403, key=watcher)
    admin(c, "GET", "status", key=watcher)
    assert "no policy allows admin:Heal" in admin(c, "POST", "scrub", status=403, key=watcher)["error"]
    admin(c, "GET", "users", status=403, key=watcher)
    near = user(c, "near", may("*"), {**may("ServerInfo"), "Effect": "Deny",
                                      "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}})
    assert "statement 2 of policy near denies" in admin(c, "GET", "status", status=403, key=near)["error"]
    admin(c, "GET", "quota", key=near)
    clerk = user(c, "clerk", may("CreateUser", "DisableUser"))
    admin(c, "POST", "users", {"name": "hired"}, key=clerk)
    admin(c, "PUT", "users?name=hired", {"enabled": False}, key=clerk)
    admin(c, "POST", "users", {"name": "crony", "policies": ["consoleAdmin"]}, 403, key=clerk)
    for body in ({"enabled": True}, {"policies": ["readwrite"]}):
        admin(c, "PUT", "users?name=hired", body, 403, key=clerk)

    roots = new_key(c, "root")
    opened = new_key(c, "hired", policy="box=readwrite")
    root_id = admin(c, "GET", "users?name=root")["users"][0]["canonical_id"]
    assert "root" not in {key["user"] for key in admin(c, "GET", "keys", key=boss)["keys"]}
    for method, route, body, status in (
            ("POST", "keys", {"user": "root"}, 403), ("GET", "keys?user=root", None, 403),
            ("GET", "keys?secrets=true", None, 403), ("GET", f"keys?access_key={roots[0]}", None, 404),
            ("PUT", f"keys?access_key={roots[0]}", {"secret_key": "now it is mine"}, 404),
            ("DELETE", f"keys?access_key={roots[0]}", None, 404),
            ("PUT", f"keys?access_key={opened[0]}", {"secret_key": "now it is mine"}, 403),
            ("POST", "users", {"name": "heir", "adopt_files": True}, 403),
            ("POST", "users", {"name": "twin", "canonical_id": root_id}, 403)):
        admin(c, method, route, body, status, key=boss)
    assert admin(c, "GET", f"keys?secrets=true&access_key={roots[0]}", key=roots)["keys"][0]["secret_key"] == roots[1]
    assert f"ListSecrets caller=key:{roots[0]}" in c.hosts[0].log_text()
    new_key(c, "hired", key=boss)

    for limit in ({"policy": policy(may("*"))}, {"expires": "2999-01-01T00:00:00Z"}):
        for owner in ("boss", "root"):
            limited = new_key(c, owner, **limit)
            admin(c, "GET", "users", key=limited)
            admin(c, "GET", "catalog?secrets=true", status=403, key=limited)
            admin(c, "POST", "keys", {"user": owner}, 403, key=limited)
            admin(c, "PUT", f"keys?access_key={limited[0]}", {"policy": "readwrite", "expires": None},
                  404 if owner == "root" else 403, key=limited)
    for words, status in (("readonly", 200), ("box=readwrite", 403), (policy(allow("*")), 403)):
        limited = new_key(c, "boss", policy=words)
        admin(c, "GET", "status", status=status, key=limited)
        admin(c, "POST", "scrub", status=403, key=limited)


def test_own_keys(c):
    mine, other = user(c, "self"), user(c, "other")
    assert admin(c, "GET", "me", key=mine) == {"user": "self", "admin_actions": [], "own_keys": True}
    assert ask(c, mine, "PUT", "/selfs") == ask(c, mine, "PUT", "/selfs/a") == 200
    made = new_key(c, "self", key=mine, name="laptop", policy="selfs=readonly,box=readwrite")
    assert [ask(c, made, *r) for r in (("GET", "/selfs/a"), ("PUT", "/selfs/a"), ("GET", "/box/a"))] == [200, 403, 403]
    assert {key["access_key"] for key in admin(c, "GET", "keys", key=mine)["keys"]} == {mine[0], made[0]}
    opened = new_key(c, "self", policy="box=readonly", enabled=False)
    for method, route, body, status in (
            ("POST", "keys", {"user": "other"}, 403), ("GET", "keys?user=other", None, 403),
            ("POST", "keys", {"access_key": "bob", "secret_key": "passes for bob"}, 403),
            ("GET", "keys?secrets=true", None, 403), ("DELETE", f"keys?access_key={other[0]}", None, 404),
            ("PUT", f"keys?access_key={other[0]}", {"enabled": False}, 404),
            ("PUT", f"keys?access_key={opened[0]}", {"enabled": True}, 403),
            ("PUT", "users?name=self", {"policies": ["readwrite"]}, 403), ("GET", "policies", None, 403)):
        admin(c, method, route, body, status, key=mine)
    barred = user(c, "barred", {**may("CreateServiceAccount"), "Effect": "Deny"})
    for pair in (made, new_key(c, "self", expires="2999-01-01T00:00:00Z"), c.key_of("bob"), barred):
        admin(c, "POST", "keys", {}, 403, key=pair)
    admin(c, "PUT", f"keys?access_key={made[0]}", {"enabled": False}, key=mine)
    admin(c, "DELETE", f"keys?access_key={made[0]}", key=mine)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda _: new_key(c, "other"), range(98)))
        tries = [pool.submit(admin, c, "POST", "keys", {}, key=other) for _ in range(8)]
    assert [bool(one.exception()) for one in tries].count(False) == 1, "requests that meet share the last place"
    assert "100 keys already" in admin(c, "POST", "keys", {}, 409, key=other)["error"]
