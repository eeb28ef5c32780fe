"""test_upgrade_grants.py: a new user does not inherit the grants of one that a release removed without a tombstone."""
import json

import release
from directory import admin
from policies import allow, policy
from program import kofn
from upgrading import install, start, wait_for_todays_level
from wire import eventually, expect, running


def is_upgraded(state):
    return state["level"] >= 5 and "upgrade_pending" not in state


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
        install(c, c.hosts[0], release.TODAY)
        start(c, c.hosts[0])
        wait_for_todays_level(c)
        assert "the bucket box grants access" in kofn(c.hosts[0], "user", "add", "app", ends=1)
        state = c.hosts[0].dir / "state" / "state.json"
        eventually("the policies are read", lambda: is_upgraded(json.loads(state.read_text())))
        kofn(c.hosts[0], "user", "add", "app", ends=1)
        expect(c.request("PUT", "/box?policy", grant.replace("/app", "/later").encode()), 204)
        install(c, c.hosts[0], release.TODAY)
        start(c, c.hosts[0])
        expect(c.request("GET", "/kept/k", None, c.auth("ann"), auth=False), 200)
        kofn(c.hosts[0], "user", "add", "later")
        kofn(c.hosts[0], "user", "add", "app")


if __name__ == "__main__":
    main()
