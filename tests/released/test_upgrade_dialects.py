"""test_upgrade_dialects.py: what a release without dialects stored keeps its meaning until a dialect is set."""
import json
import types

import release
from madmin import Admin
from policies import allow, policy, sender
from program import kofn
from providers import Temporary, sts
from upgrading import upgrade_all
from user_keys import basic
from wire import eventually, expect, running

APP = types.SimpleNamespace(key="app", secret="secret of the app")
OBJECTS = policy(allow(Resource="arn:aws:s3:::box/*"))  # Only in MinIO's dialect does it allow a listing.


def fill(c):
    """Does what a Compose file does with mc."""
    root = Admin(c)
    c.make_bucket("box")
    assert not root.ask("PUT", "add-canned-policy", json.loads(OBJECTS), name="objects")
    assert not root.ask("PUT", "add-user", sealed={"secretKey": APP.secret, "status": "enabled"}, accessKey=APP.key)
    assert not root.ask("PUT", "set-user-or-group-policy", policyName="objects", userOrGroup=APP.key, isGroup="false")
    expect(c.put("box", "invoice", b"private", headers={"x-amz-acl": "public-read"}), 200)


def verdicts(c):
    """Returns the statuses of the application's GET and listing, and of an anonymous GET."""
    send = sender(c, basic(APP.key, APP.secret))
    return send("GET", "/box/invoice").status, send("GET", "/box").status, c.get("box", "invoice", auth=False).status


def session_of_root(c):
    return Temporary(c, sts(c, "AssumeRole", types.SimpleNamespace(key=c.access_key, secret=c.secret_key),
                            Policy=OBJECTS))


def main():
    release.build()
    with running("1 host", binary=release.BINARY, server="acls: true") as c:
        fill(c)
        old = session_of_root(c)
        assert verdicts(c) == (200, 403, 200)
        upgrade_all(c)
        assert verdicts(c) == (200, 403, 200)
        upgrade_all(c, {"KOFN_SERVER_DIALECT": "minio"})
        assert verdicts(c) == (200, 403, 200)
        assert [key.ask("GET", "/box").status for key in (old, session_of_root(c))] == [403, 200]

        kofn(c, "bucket", "set", "box", "--dialect", "minio")
        eventually("the ACL has no effect", lambda: verdicts(c) == (200, 403, 403))
        kofn(c, "policy", "set", "objects", "--dialect", "minio")
        kofn(c, "user", "set", APP.key, "--dialect", "minio")
        eventually("MinIO's rules apply", lambda: verdicts(c) == (200, 200, 403))


if __name__ == "__main__":
    main()
