"""policies.py: writes policies, and sends requests under them."""
import json

from user_keys import Key, basic


def allow(action="s3:*", **more):
    return {"Effect": "Allow", "Action": action, "Resource": "*", **more}


def deny(action, **more):
    return {**allow(action, **more), "Effect": "Deny"}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def sender(c, credentials):
    def send(method, path, headers=None, body=None):
        return c.request(method, path, body, {**credentials, **(headers or {})}, auth=False)
    return send


def key(c, *statements, user="ann", canned=None):
    made = Key(c, user, canned or policy(*statements))
    return sender(c, basic(made.key, made.secret))
