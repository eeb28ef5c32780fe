"""test_rights.py: what a released host would ignore cannot be stored until the last one has gone."""
import json
import signal

import release
from directory import admin, new_key
from policies import allow, deny, policy
from upgrading import wait_for_todays_level
from user_keys import basic
from wire import expect, running

CHANGES = [("PUT", "policies?name=keep", json.loads(policy(deny("s3:DeleteObject")))),
           ("PUT", "groups?name=staff", {}),
           ("PUT", "users?name=anna", {"policies": ["readonly"]}),
           ("PUT", "users?name=anna", {"create_buckets": False}),
           ("POST", "users", {"name": "ben@example.org"}),
           ("POST", "keys", {"user": "anna", "expires": "2999-01-01T00:00:00Z"}),
           ("POST", "keys", {"user": "anna", "policy": policy(allow("admin:*"))})]


def upgrade(c, host):
    host.kill(signal.SIGTERM)
    c.binary = release.TODAY
    c.write_config(host)
    host.start()
    c.wait_ready()


def main():
    release.build()
    with running(binary=release.BINARY, hosts=2, pool="1+1") as c:
        admin(c, "POST", "users", {"name": "anna"})
        old = basic(*new_key(c, "anna"))
        upgrade(c, c.hosts[0])
        for method, route, body in CHANGES:
            assert "until every host runs this release" in admin(c, method, route, body, 409)["error"]
        named = basic(*new_key(c, "anna", name="laptop"))
        for host in range(2):
            expect(c.request("PUT", f"/old-{host}", headers=old, auth=False, host=host), 200)
            expect(c.request("PUT", f"/named-{host}", headers=named, auth=False, host=host), 200)
        upgrade(c, c.hosts[1])
        wait_for_todays_level(c)
        for method, route, body in CHANGES:
            admin(c, method, route, body)


if __name__ == "__main__":
    main()
