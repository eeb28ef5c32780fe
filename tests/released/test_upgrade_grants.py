"""test_upgrade_grants.py: a new user does not inherit the grants of one that a release removed without a tombstone."""
import json
import re

import release
from directory import admin, new_key
from drill import Drill, copied
from policies import allow, policy
from program import kofn
from rescue_bed import Rescue
from scratch import scratch
from upgrading import install, start, wait_for_todays_level
from user_keys import Key
from wire import eventually, expect, running


def is_upgraded(state):
    return state["level"] >= 5 and "upgrade_pending" not in state


OWN = "${aws:username}"


def share(c, bucket, keys, **more):
    c.make_bucket(bucket)
    own = allow("s3:*", Principal="*", Resource=f"arn:aws:s3:::{bucket}/{keys}", **more)
    expect(c.request("PUT", f"/{bucket}?policy", policy(own).encode()), 204)


def leave_folders(c):
    """An access key tells of Max. Only files tell of the others."""
    for bucket, keys in ("home", f"u/{OWN}/*"), ("wild", f"*/{OWN}-*"):
        share(c, bucket, keys)
    share(c, "tags", "*", Condition={"StringEquals": {"s3:ExistingObjectTag/owner": OWN}})
    expect(c.request("PUT", "/tags/k", b"x", {"x-amz-tagging": "owner=tom"}), 200)
    admin(c, "POST", "users", {"name": "max"})
    new_key(c, "max")
    admin(c, "DELETE", "users?name=max")
    for folder in "home/u/ann", "home/u/eva", "home/u/eva0", "home/u/con", "home/u/max", "wild/x/y/wim-1":
        expect(c.request("PUT", f"/{folder}/k", b"x"), 200)
    for key in "u/bare/", "u/bare/.keep":
        expect(c.put("home", key, b""), 200)
    expect(c.request("POST", "/home/u/ulf/k?uploads"), 200)


def check_folders(c):
    for name in "eva", "eva0", "max", "wim", "tom", "ulf":
        assert f"`kofn user add {name} --adopt-files`" in kofn(c.hosts[0], "user", "add", name, ends=1)


def follow_advice(c, *refused):
    advice = re.findall("`kofn (user .*?)`", kofn(c.hosts[0], *refused, ends=1))
    kofn(c.hosts[0], *advice[0].split())


def check_prepared_folders(c):
    declared = {"users": {"wim": {}}, "buckets": {"wild": {"policy": c.request("GET", "/wild?policy").body.decode()}}}
    assert "wim gets wild/*/wim-*" in kofn(c.hosts[0], "catalog", "apply", "-", text=json.dumps(declared))
    for name in "bare", "to", "owner":
        assert "warning" not in kofn(c.hosts[0], "user", "add", name)
    for name, path in ("eva", "/home/u/eva/k"), ("max", "/home/u/max/k"):
        follow_advice(c, "user", "add", name)
        expect(Key(c, name).ask("GET", path), 200)


def wait_for_survey(c):
    state = c.hosts[0].dir / "state" / "state.json"
    eventually("the policies are read", lambda: is_upgraded(json.loads(state.read_text())))


def named_policies():
    """No bucket has a policy. Only the user `old` lives through the upgrade."""
    with running("1 host", binary=release.BINARY) as c:
        host = c.hosts[0]
        c.make_bucket("home")
        admin(c, "PUT", "policies?name=home", json.loads(policy(allow(Resource=f"arn:aws:s3:::home/{OWN}/*"))))
        admin(c, "PUT", "groups?name=staff", {"policies": ["home"]})
        for name in "old", "eva", "cat":
            admin(c, "POST", "users", {"name": name})
            expect(c.put("home", f"{name}/k", b"x"), 200)
        kofn(host, "user", "rm", "eva")
        kofn(host, "user", "rm", "cat")
        install(c, host, release.TODAY)
        start(c, host)
        wait_for_survey(c)
        expect(c.put("home", "later/k", b"x"), 200)
        declared = json.dumps({"users": {"cat": {"policies": ["home"]}}})
        assert "cat gets home/cat/*" in kofn(host, "catalog", "apply", "-", text=declared)
        for name in "eva", "later":
            kofn(host, "user", "add", name)
        assert "warning" not in kofn(host, "group", "add", "staff", "old", "later")
        kofn(host, "group", "add", "team", "eva")
        for holder in ("--user", "eva"), ("--group", "team"):
            assert "home/eva/* may hold files" in kofn(host, "policy", "attach", "home", *holder, ends=1)
        expect(Key(c, "eva").ask("GET", "/home/eva/k"), 403)
        follow_advice(c, "group", "add", "staff", "eva")
        kofn(host, "group", "add", "staff", "eva")
        key = Key(c, "eva")
        eventually("eva reads", lambda: key.ask("GET", "/home/eva/k").status == 200)


def bucket_policies():
    with running("1 host", binary=release.BINARY, users=["ann"]) as c:
        c.make_bucket("box")
        admin(c, "POST", "users", {"name": "app"})
        grant = policy(allow(Principal={"AWS": "arn:aws:iam:::user/app"}, Resource="arn:aws:s3:::box/*"))
        expect(c.request("PUT", "/box?policy", grant.encode()), 204)
        c.make_bucket("kept")
        expect(c.put("kept", "k", b"x"), 200)
        to_ann = policy(allow(Principal={"AWS": ["ann", c.key_of("ann")[0]]}, Resource="arn:aws:s3:::kept/*"))
        expect(c.request("PUT", "/kept?policy", to_ann.encode()), 204)
        admin(c, "DELETE", "users?name=app")
        leave_folders(c)
        install(c, c.hosts[0], release.TODAY)
        start(c, c.hosts[0])
        wait_for_todays_level(c)
        assert "the bucket box grants access" in kofn(c.hosts[0], "user", "add", "app", ends=1)
        check_folders(c)
        wait_for_survey(c)
        kofn(c.hosts[0], "user", "add", "app", ends=1)
        check_folders(c)
        check_prepared_folders(c)
        expect(c.put("home", "u/later/k", b"x"), 200)
        expect(c.request("DELETE", "/home/u/eva0/k"), 204)
        kofn(c.hosts[0], "user", "add", "eva0")
        expect(c.request("PUT", "/box?policy", grant.replace("/app", "/later").encode()), 204)
        c.users = ["ann", "con"]
        install(c, c.hosts[0], release.TODAY)
        start(c, c.hosts[0])
        expect(c.request("GET", "/kept/k", None, c.auth("ann"), auth=False), 200)
        expect(c.request("GET", "/home/u/con/k", user="con"), 403)
        assert "because home/u/con/* may hold files" in c.hosts[0].log_text()
        kofn(c.hosts[0], "user", "add", "later")
        expect(c.request("DELETE", "/tags/k"), 204)
        kofn(c.hosts[0], "user", "add", "app")


def restored_backup():
    """The release has made the backup and the drives, so no upgrade has looked at their policies."""
    with scratch() as work, Drill(work) as d:
        d.prepare()
        c = d.cluster(binary=release.BINARY)
        leave_folders(c)
        for name in "app", "ann":
            kofn(c, "user", "add", name)
        c.make_bucket("box")
        grant = allow(Principal={"AWS": ["app", "ann"]}, Resource="arn:aws:s3:::box/*")
        expect(c.request("PUT", "/box?policy", policy(grant).encode()), 204)
        kofn(c, "user", "rm", "app")
        kofn(c, "replicate", "add", "--all", "backup")
        copied(c)
        c.stop()
        new = d.cluster()
        d.restore(new)
        for name in "eva", "max", "wim", "tom":
            assert "--adopt-files" in kofn(new, "user", "add", name, ends=1)
        assert "the bucket box grants access" in kofn(new, "user", "add", "app", ends=1)
        kofn(new, "user", "add", "bare")
        expect(Key(new, "ann").ask("GET", "/home/u/ann/k"), 200)
        rescued = d.cluster()
        kofn(rescued, "catalog", "apply", "-", text=Rescue(c.hosts[0].drives, "--catalog-only").catalog)
        expect(rescued.put("home", "u/eva/k", b"x"), 200)
        assert "--adopt-files" in kofn(rescued, "user", "add", "eva", ends=1)
        assert "the bucket box grants access" in kofn(rescued, "user", "add", "app", ends=1)


def main():
    release.build()
    restored_backup()
    bucket_policies()
    named_policies()


if __name__ == "__main__":
    main()
