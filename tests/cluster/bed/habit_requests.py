"""habit_requests.py: requests as applications, browsers and proxies really send them, for kofn or for MinIO."""
import base64
import contextlib
import hashlib
import http.client
import socket
import time
from xml.etree import ElementTree

import forms
from generated_rights import Endpoint
from sign import Signed, quote


def b64(data):
    return base64.b64encode(data).decode()


def xml(name, *inner):
    return f"<{name}>{''.join(map(str, inner))}</{name}>"


class Request:
    """A request before it is signed. A header with the value None is left out, and a text body gets Content-MD5."""

    def __init__(self, method, key="", query=(), headers=(), body=b"", **more):
        self.method, self.key, self.query, self.headers, self.body = method, key, dict(query), dict(headers), body
        self.bucket, self.region = "", "us-east-1"
        self.auth = "header"  # or "url", "v2", None
        self.path = None      # replaces the path that bucket and key give
        self.late = {}        # headers that are sent but not signed
        self.lost = ()        # headers that are signed but not sent
        self.wire = str       # rewrites path and query after signing
        self.__dict__.update(more)

    def encode(self, store):
        body, headers = self.body, self.headers
        if isinstance(body, str):
            body = body.encode()
            headers = {"content-md5": b64(hashlib.md5(body).digest())} | headers
        path = self.path or f"/{self.bucket}" + f"/{quote(self.key, '/')}" * bool(self.key)
        s = Signed(store, self.method, path, [(k, str(v)) for k, v in self.query.items()],
                   {k: v for k, v in headers.items() if v is not None}, body)
        s.region = self.region
        if self.auth == "header":
            s.sign(headers.get("x-amz-content-sha256"), headers.get("x-amz-content-sha256", "") is not None)
        elif self.auth:
            (s.presign if self.auth == "url" else s.sign_v2)()
        if body or self.method in ("PUT", "POST"):
            s.headers["content-length"] = len(body)
        lines = "".join(f"{k}: {v}\r\n" for k, v in (s.headers | self.late).items() if k not in self.lost)
        return f"{self.method} {self.wire(s.target)} HTTP/1.1\r\n{lines}\r\n".encode() + body


class Answer:
    """`fields` maps each path in an XML body, such as Contents/Key, to its texts."""

    def __init__(self, status, headers, body):
        self.status, self.body, self.fields, self.ok = status, body, {}, 200 <= status < 300
        self.headers = {k.lower(): v.encode("latin-1").decode(errors="replace") for k, v in headers}
        with contextlib.suppress(ElementTree.ParseError, ValueError):
            self.flatten(ElementTree.fromstring(body.strip()), "")

    def flatten(self, node, path):
        for child in node:
            name = path + child.tag.split("}")[-1]
            if len(child):
                self.flatten(child, name + "/")
            else:
                self.fields.setdefault(name, []).append(child.text or "")

    def all(self, name):
        return self.fields.get(name, [])

    def one(self, name):
        return (self.all(name) or [""])[0]

    def __repr__(self):
        return f"{self.status} {self.one('Code')}".strip()


class Store(Endpoint):
    def deliver(self, request):
        with socket.create_connection(("127.0.0.1", self.hosts[0].s3_port), timeout=120) as s:
            with contextlib.suppress(BrokenPipeError, ConnectionResetError):
                s.sendall(request.encode(self))
            with http.client.HTTPResponse(s, method=request.method) as r:
                r.begin()
                return Answer(r.status, r.getheaders(), r.read())

    def ask(self, *args, **more):
        return self.deliver(Request(*args, **more))

    def form(self, bucket, fields, data, name="photo.png", conditions=None, expiration="%Y-%m-%dT%H:%M:%SZ", extra=()):
        """Sends a browser's upload. Its policy does not name the `extra` fields."""
        s = Signed(self, "POST", "/")
        own = {"x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-credential": f"{s.access}/{s.scope}",
               "x-amz-date": s.timestamp}
        conditions = conditions or [{"bucket": bucket}, ["starts-with", "$key", ""],
                                    *({k: v} for k, v in fields.items() if k != "key")]
        terms = forms.policy_of(conditions + [{k: v} for k, v in own.items()],
                                time.strftime(expiration, time.gmtime(time.time() + 900)))
        signed = forms.sign_v4(self, terms, list((fields | own | dict(extra)).items()))
        return self.ask("POST", headers={"content-type": "multipart/form-data; boundary=XyZ"}, bucket=bucket, auth=None,
                        body=forms.multipart(signed, data, name))
