"""visitor.py: a client of the console's server."""
import contextlib
import http.client
import json

from cluster import Answer


class Visitor:
    def __init__(self, c, *pair):
        self.c, self.cookie, self.api = c, "", ""
        if pair:
            assert self.sign_in(*pair).status == 200

    def send(self, method, path, body=None, headers=None):
        address = "127.0.0.1", self.c.hosts[0].console_port
        with contextlib.closing(http.client.HTTPSConnection(*address, context=self.c.trust()) if self.c.tls
                                else http.client.HTTPConnection(*address)) as connection:
            connection.request(method, path if path[0] == "/" else self.api + path, body,
                               {"Cookie": self.cookie, **(headers or {})})
            r = connection.getresponse()
            return Answer(r.status, r.headers, r.read())

    def sign_in(self, key, secret, headers=None):
        return self.open({"access_key": key, "secret_key": secret}, headers)

    def open(self, proof, headers=None):
        a = self.send("PUT", "/api/session", json.dumps(proof), headers)
        if a.status == 200:
            self.cookie, self.api = a.headers["Set-Cookie"].split(";")[0], f"/api/{json.loads(a.body)['pass']}/"
        return a

    def signed_in(self):
        return {200: True, 401: False}[self.send("GET", "s3/!").status]
