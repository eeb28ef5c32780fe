"""test_upgrade_dialects.py: what a release without dialects stored keeps its meaning until it is written again."""
import json
import types

import release
from cluster import Cluster
from madmin import Admin
from policies import allow, policy, sender
from program import kofn
from providers import Temporary, sts
from scratch import scratch
from upgrading import install, start, wait_for_todays_level
from user_keys import basic
from wire import CLUSTERS, eventually, expect, running

APP = types.SimpleNamespace(key="app", secret="secret of the app")
OBJECTS = policy(allow(Resource="arn:aws:s3:::box/*"))  # Only in MinIO's dialect does it allow a listing.


def init_script(c):
    """Does what a Compose file does with mc. Returns the errors of the admin calls."""
    root = Admin(c)
    assert c.request("PUT", "/box").status in (200, 409)
    return [root.ask("PUT", "add-canned-policy", json.loads(OBJECTS), name="objects"),
            root.ask("PUT", "add-user", sealed={"secretKey": APP.secret, "status": "enabled"}, accessKey=APP.key),
            root.ask("PUT", "set-user-or-group-policy", policyName="objects", userOrGroup=APP.key, isGroup="false")]


def fill(c):
    assert not any(init_script(c))
    expect(c.put("box", "invoice", b"private", headers={"x-amz-acl": "public-read"}), 200)


def verdicts(c):
    """Returns the statuses of the application's GET and listing, and of an anonymous GET."""
    send = sender(c, basic(APP.key, APP.secret))
    return send("GET", "/box/invoice").status, send("GET", "/box").status, c.get("box", "invoice", auth=False).status


def session_of_root(c):
    return Temporary(c, sts(c, "AssumeRole", types.SimpleNamespace(key=c.access_key, secret=c.secret_key),
                            Policy=OBJECTS))


def mixed_cluster():
    with running(binary=release.BINARY, hosts=2, pool="1+1", server="acls: true") as c:
        n1, n2 = c.hosts
        fill(c)
        install(c, n1, release.TODAY)
        start(c, n1)
        assert all(init_script(c)[:2])
        for words in (("bucket", "create", "new"), ("bucket", "set", "box"), ("user", "add", "ben"),
                      ("user", "set", APP.key), ("policy", "set", "objects")):
            done = kofn(n1, *words, "--dialect", "minio", ends=None)
            assert done.returncode > 0 and "every host" in done.stderr, done
        expect(session_of_root(c).ask("GET", "/box/invoice", host=1), 200)

        install(c, n1, release.TODAY)
        n1.start({"KOFN_SERVER_DIALECT": "minio"})
        c.wait_ready()
        expect(session_of_root(c).ask("GET", "/box/invoice", host=1), 400, "InvalidToken")

        install(c, n2, release.TODAY)
        start(c, n2)
        wait_for_todays_level(c)
        assert verdicts(c) == (200, 403, 200)
        kofn(c, "bucket", "set", "box", "--dialect", "minio")
        eventually("the ACL has no effect", lambda: verdicts(c) == (200, 403, 403))


def host_in_minios_place():
    with scratch() as d, Cluster(d, **CLUSTERS["1 host"], binary=release.BINARY, server="acls: true") as c:
        (host,) = c.start().hosts
        fill(c)
        old = session_of_root(c)
        assert verdicts(c) == (200, 403, 200)
        install(c, host, release.TODAY)
        c.wait_ready([host.start({"KOFN_SERVER_DIALECT": "minio"})])
        assert verdicts(c) == (200, 403, 200)
        assert not any(init_script(c))
        eventually("MinIO's rules apply", lambda: verdicts(c) == (200, 200, 403))
        assert [key.ask("GET", "/box").status for key in (old, session_of_root(c))] == [403, 200]

        install(c, host, release.BINARY)
        done = kofn(*host.command[1:], binary=release.BINARY, ends=None)
        assert done.returncode > 0 and "the drive's index cannot be read" in done.stderr, done


def main():
    release.build()
    host_in_minios_place()
    mixed_cluster()


if __name__ == "__main__":
    main()
