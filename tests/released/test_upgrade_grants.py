"""test_upgrade_grants.py: a new user does not inherit the grants of one that a release removed without a tombstone."""
import json

import release
from directory import admin, new_key
from drill import Drill, copied
from policies import allow, policy
from program import kofn
from rescue_bed import Rescue
from scratch import scratch
from upgrading import upgrade_all
from user_keys import Key
from wire import eventually, expect, running


def is_upgraded(state):
    return state["level"] >= 5 and "upgrade_pending" not in state


def leave_folder(c):
    """Only his access key tells of Max."""
    c.make_bucket("home")
    own = allow("s3:*", Principal="*", Resource="arn:aws:s3:::home/u/${aws:username}/*")
    expect(c.request("PUT", "/home?policy", policy(own).encode()), 204)
    admin(c, "POST", "users", {"name": "max"})
    new_key(c, "max")
    admin(c, "DELETE", "users?name=max")
    expect(c.request("PUT", "/home/u/max/k", b"x"), 200)


def wait_for_survey(c):
    state = c.hosts[0].dir / "state" / "state.json"
    eventually("the policies are read", lambda: is_upgraded(json.loads(state.read_text())))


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
        leave_folder(c)
        upgrade_all(c)
        assert "the bucket box grants access" in kofn(c, "user", "add", "app", ends=2)
        wait_for_survey(c)
        assert "the bucket box grants access" in kofn(c, "user", "add", "app", ends=2)
        assert "`kofn user add max --adopt-files`" in kofn(c, "user", "add", "max", ends=2)
        kofn(c, "user", "add", "max", "--adopt-files")
        expect(Key(c, "max").ask("GET", "/home/u/max/k"), 200)

        expect(c.request("PUT", "/box?policy", grant.replace("/app", "/later").encode()), 204)
        assert not any(c.stop())
        c.start()  # The policies are not read again, because a grant may precede its user.
        expect(c.request("GET", "/kept/k", user="ann"), 200)
        for name in "later", "app":
            kofn(c, "user", "add", name)


def restored_backup():
    """The release has made the backup and the drives, so no upgrade has looked at their policies."""
    with scratch() as work, Drill(work) as d:
        d.prepare()
        c = d.cluster(binary=release.BINARY)
        leave_folder(c)
        expect(c.put("home", "u/ann/k", b"x"), 200)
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
        assert "the bucket box grants access" in kofn(new, "user", "add", "app", ends=2)
        expect(Key(new, "ann").ask("GET", "/home/u/ann/k"), 200)
        rescued = d.cluster()
        kofn(rescued, "catalog", "apply", "-", text=Rescue(c.hosts[0].drives, "--catalog-only").catalog)
        assert "the bucket box grants access" in kofn(rescued, "user", "add", "app", ends=2)


def main():
    release.build()
    restored_backup()
    bucket_policies()


if __name__ == "__main__":
    main()
