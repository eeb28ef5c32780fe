"""changes.py: changes buckets, keys and quotas at one host, and checks at once that all hosts obey."""
import json

from directory import admin, new_key
from user_keys import basic
from wire import expect

PUBLIC = json.dumps({"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                                    "Resource": "arn:aws:s3:::changed/*"}]})


def change_everything(c, around):
    """Makes each change at the first host, inside the context `around()`."""
    def check(status, method="GET", path="/changed/key", **options):
        for host in c.hosts * 4:  # Each loop has its own caches.
            expect(c.request(method, path, b"x" if method == "PUT" else None, host=host, **options), status)

    def request(method, path, body, status):
        with around():
            expect(c.request(method, path, body), status)

    def ask(*words):
        with around():
            admin(c, *words)

    c.make_bucket("changed")
    check(200, "PUT")
    check(403, auth=False)
    request("PUT", "/changed?policy", PUBLIC, 204)
    check(200, auth=False)
    request("DELETE", "/changed?policy", None, 204)
    check(403, auth=False)

    admin(c, "POST", "users", {"name": "anna", "policies": ["readwrite"]})
    pair = new_key(c, "anna")
    for route, body, status in ((f"keys?access_key={pair[0]}", {"enabled": False}, 403),
                                (f"keys?access_key={pair[0]}", {"enabled": True}, 200),
                                ("users?name=anna", {"remove_policies": ["readwrite"]}, 403)):
        check(603 - status, headers=basic(*pair), auth=False)
        ask("PUT", route, body)
        check(status, headers=basic(*pair), auth=False)
    ask("DELETE", "users?name=anna")

    check(200, "PUT")
    ask("PUT", "quota?bucket=changed&objects=1")
    check(403, "PUT", "/changed/other")
    ask("DELETE", "quota?bucket=changed")
    check(200, "PUT")

    expect(c.request("DELETE", "/changed/key"), 204)
    request("DELETE", "/changed", None, 204)
    check(404, "HEAD", "/changed")
