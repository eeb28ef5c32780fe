"""user_keys.py: the keys of users that `kofn key create` makes."""
import base64
import json
import re

from program import kofn


def kofn_json(c, *args, host=0):
    return json.loads(kofn(c, *args, "--json", host=host).stdout)


def basic(key, secret):
    return {"Authorization": "Basic " + base64.b64encode(f"{key}:{secret}".encode()).decode()}


class Key:
    def __init__(self, c, user, policy=None, host=0):
        made = kofn_json(c, "key", "create", user, *(("--policy", policy) if policy else ()), host=host)
        self.c, self.key, self.secret = c, made["access_key"], made["secret_key"]
        assert re.fullmatch(r"[A-Z2-7]{20}", self.key) and re.fullmatch(r"[A-Za-z0-9]{40}", self.secret), made

    def ask(self, method, path, body=None, host=0):
        return self.c.request(method, path, body, basic(self.key, self.secret), host=host, auth=False)
