"""test_upgrade_grants.py: a new user does not inherit the grants of one that a release removed without a tombstone."""
import json

import release
from directory import admin, new_key
from policies import allow, policy
from program import kofn
from upgrading import install, start, wait_for_todays_level
from wire import eventually, expect, running


def is_upgraded(state):
    return state["level"] >= 5 and "upgrade_pending" not in state


def leave_folders(c):
    """Only a folder tells of Eva and Eva0, and only an access key of Max."""
    for bucket, folder in ("home", "u"), ("wild", "*"):
        c.make_bucket(bucket)
        own = allow(Principal="*", Resource=f"arn:aws:s3:::{bucket}/{folder}/${{aws:username}}/*")
        expect(c.request("PUT", f"/{bucket}?policy", policy(own).encode()), 204)
    for path in "home/u/ann/k", "home/u/doc", "home/u/eva/a", "home/u/eva/b", "home/u/eva0/k", "wild/x/max/k":
        expect(c.request("PUT", f"/{path}", b"x"), 200)
    admin(c, "POST", "users", {"name": "max"})
    new_key(c, "max")
    admin(c, "DELETE", "users?name=max")


def check_folders(c):
    for name in "eva", "eva0", "max":
        assert "may open the files" in kofn(c.hosts[0], "user", "add", name, ends=1)


def main():
    release.build()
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
        state = c.hosts[0].dir / "state" / "state.json"
        eventually("the policies are read", lambda: is_upgraded(json.loads(state.read_text())))
        kofn(c.hosts[0], "user", "add", "app", ends=1)
        check_folders(c)
        log = c.hosts[0].log_text()
        assert "folders of the bucket wild" in log and "folders of the bucket home" not in log
        expect(c.put("home", "u/later/k", b"x"), 200)
        expect(c.request("DELETE", "/home/u/eva0/k"), 204)
        kofn(c.hosts[0], "user", "add", "eva0")
        expect(c.request("PUT", "/box?policy", grant.replace("/app", "/later").encode()), 204)
        install(c, c.hosts[0], release.TODAY)
        start(c, c.hosts[0])
        expect(c.request("GET", "/kept/k", None, c.auth("ann"), auth=False), 200)
        kofn(c.hosts[0], "user", "add", "later")
        kofn(c.hosts[0], "user", "add", "app")


if __name__ == "__main__":
    main()
