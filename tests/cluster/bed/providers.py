"""providers.py: an OpenID provider on loopback whose keys, tokens and faults a test decides, and requests to STS.

The program `openssl` signs, so that kofn's library does not check its own work.
"""
import base64
import contextlib
import hashlib
import http.server
import json
import ssl
import subprocess
import threading
import time
import urllib.parse
import xml.etree.ElementTree

from cluster import free_ports
from sign import Signed

STS = "{https://sts.amazonaws.com/doc/2011-06-15/}"
FORM = "application/x-www-form-urlencoded"


def b64(data):
    data = data if isinstance(data, bytes) else json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments, data=None):
    return subprocess.run(["openssl", *arguments], input=data, check=True, capture_output=True).stdout


class SigningKey:
    def __init__(self, directory, kid, alg="ES256", bits=2048):
        self.kid, self.alg, self.file = kid, alg, directory / f"{kid}.key"
        kind = ("EC", "ec_paramgen_curve:P-256") if alg == "ES256" else ("RSA", f"rsa_keygen_bits:{bits}")
        openssl("genpkey", "-algorithm", kind[0], "-pkeyopt", kind[1], "-out", self.file)
        self.public_pem = openssl("pkey", "-in", self.file, "-pubout")
        der = base64.b64decode(b"".join(self.public_pem.splitlines()[1:-1]))
        numbers = ({"crv": "P-256", "x": b64(der[-64:-32]), "y": b64(der[-32:])} if alg == "ES256"
                   else {"n": b64(der[-5 - bits // 8:-5]), "e": b64(der[-3:])})
        self.jwk = {"kty": kind[0], "kid": kid, "use": "sig", **numbers}

    def sign(self, claims, **header):
        header = {"alg": self.alg, "kid": self.kid, **header}
        text = f"{b64({k: v for k, v in header.items() if v is not None})}.{b64(claims)}"
        pss = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] * header["alg"].startswith("PS")
        made = openssl("dgst", f"-sha{header['alg'][2:]}", "-sign", self.file, *pss, data=text.encode())
        if self.alg == "ES256":  # from DER to the two bare numbers
            r, s = made[4:4 + made[3]], made[6 + made[3]:]
            made = b"".join(int.from_bytes(n).to_bytes(32) for n in (r, s))
        return f"{text}.{b64(made)}"


class Provider:
    """`pages` maps a path to its JSON. `fault` may return the bytes of another answer. `asked` has the requests."""

    def __init__(self, key, certificates=None):
        (self.port,) = free_ports(1)
        self.issuer = self.url = f"{'https' if certificates else 'http'}://127.0.0.1:{self.port}"
        self.keys, self.asked, self.fault = [key], [], lambda request: None
        self.pages = {"/.well-known/openid-configuration": lambda request: {
            "issuer": self.issuer, "jwks_uri": f"{self.url}/keys", "authorization_endpoint": f"{self.url}/auth?a=b",
            "token_endpoint": f"{self.url}/token"}, "/keys": lambda request: {"keys": [k.jwk for k in self.keys]}}
        provider = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                body = self.rfile.read(int(self.headers["Content-Length"] or 0))
                self.form = dict(urllib.parse.parse_qsl(body.decode()))
                provider.asked.append(self)
                page = json.dumps(provider.pages[self.path](self)).encode()
                self.wfile.write(provider.fault(self)
                                 or b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(page), page))

            do_POST = do_GET

            def handle(self):
                with contextlib.suppress(OSError):
                    super().handle()

        server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        if certificates:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(certificates / "cert.pem", certificates / "key.pem")
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def claims(self, **more):
        claims = {"iss": self.issuer, "sub": "1234", "aud": "kofn", "exp": int(time.time()) + 3600, **more}
        return {name: value for name, value in claims.items() if value is not None}

    def token(self, **more):
        return self.keys[-1].sign(self.claims(**more))


def add_providers(host, *providers):
    host.config.write_text(f"{host.config.read_text()}openid: {json.dumps(providers)}\n")


def sts(c, action, key=None, host=0, signed_form=None, **params):
    """Asks as the SDKs do: a form whose hash is signed and not sent. `key` has `key` and `secret`, perhaps `token`."""
    form = urllib.parse.urlencode({"Action": action, "Version": "2011-06-15", **params}).encode()
    request = Signed(c, "POST", "/", headers={"content-type": f"{FORM}; charset=utf-8"}, host=host)
    if key:
        request.service = "sts"
        signer(request, key).sign(hashlib.sha256(form if signed_form is None else signed_form).hexdigest(), False)
    return c.request("POST", "/", form, request.headers, host=host, auth=False)


def signer(request, key):
    request.access, request.secret = key.key, key.secret
    if getattr(key, "token", None):
        request.headers["x-amz-security-token"] = key.token
    return request


def said(answer, name):
    return xml.etree.ElementTree.fromstring(answer.body).find(f".//{STS}{name}").text


class Temporary:
    def __init__(self, c, answer):
        assert answer.status == 200, answer.body
        self.c, self.answer = c, answer
        self.key, self.secret = said(answer, "AccessKeyId"), said(answer, "SecretAccessKey")
        self.token = said(answer, "SessionToken")

    def ask(self, method, path, body=b"", host=0):
        request = signer(Signed(self.c, method, path, body=body, host=host), self).sign()
        return self.c.request(method, path, body, request.headers, host=host, auth=False)


def policy(action, resource="*", effect="Allow"):
    return json.dumps({"Version": "2012-10-17",
                       "Statement": [{"Effect": effect, "Action": action, "Resource": resource}]}, indent=2)
