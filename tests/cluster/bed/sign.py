"""sign.py: signatures of S3 requests made by hand, so that a test can also make wrong ones.

Signed() keeps one request in parts; sign() fills Authorization (or the query); send() puts it on a connection as it is.
Written from Amazon's S3 API reference alone, so that server and test do not share a mistake."""
import base64
import datetime
import hashlib
import hmac
import urllib.parse

EMPTY = hashlib.sha256(b"").hexdigest()
UNSIGNED = "UNSIGNED-PAYLOAD"
# outside a signature of version 2
PLAIN_PARAMETERS = ("list-type", "prefix", "delimiter", "marker", "max-keys", "start-after", "encoding-type")


def hmac256(key, text):
    return hmac.new(key, text.encode(), hashlib.sha256).digest()


def quote(text, safe=""):
    return urllib.parse.quote(text, safe="-._~" + safe)


def signing_key(secret, date, region, service="s3"):
    return hmac256(hmac256(hmac256(hmac256(b"AWS4" + secret.encode(), date), region), service), "aws4_request")


class Signed:
    """A request: `path` raw, `query` a list of (name, value or None), headers lower-case names."""

    def __init__(self, cluster, method, path, query=(), headers=None, body=b"", host=0):
        self.cluster, self.method, self.path, self.query, self.body = cluster, method, path, list(query), body
        h = cluster.hosts[host]
        self.headers = {"host": f"{h.address}:{h.s3_port}", **(headers or {})}
        self.access, self.secret, self.region = cluster.access_key, cluster.secret_key, "us-east-1"
        self.now = datetime.datetime.now(datetime.timezone.utc)
        self.port, self.service = h.s3_port, "s3"
        self.spell = lambda value: " ".join(value.split())  # a header's value as it is signed

    @property
    def timestamp(self):
        return self.now.strftime("%Y%m%dT%H%M%SZ")

    @property
    def scope(self):
        return f"{self.timestamp[:8]}/{self.region}/{self.service}/aws4_request"

    def key(self):
        return signing_key(self.secret, self.timestamp[:8], self.region, self.service)

    def canonical_query(self, query):
        return "&".join(f"{n}={v}" for n, v in sorted((quote(n), quote(v or "")) for n, v in query))

    def _signature(self, query, names, payload):
        canonical = "\n".join([self.method, quote(urllib.parse.unquote(self.path), "/"), self.canonical_query(query),
                               *(f"{n}:{self.spell(str(self.headers[n]))}" for n in names), "", ";".join(names),
                               payload])
        text = "\n".join(["AWS4-HMAC-SHA256", self.timestamp, self.scope,
                          hashlib.sha256(canonical.encode()).hexdigest()])
        return hmac.new(self.key(), text.encode(), hashlib.sha256).hexdigest()

    def sign(self, payload=None, named=True):
        """In the header. `payload`: the value of x-amz-content-sha256; the body's own hash unless given."""
        self.payload = hashlib.sha256(self.body).hexdigest() if payload is None else payload
        self.headers["x-amz-date"] = self.timestamp
        if named:
            self.headers["x-amz-content-sha256"] = self.payload
        names = sorted(self.headers)
        self.signature = self._signature(self.query, names, self.payload)
        self.headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={self.access}/{self.scope}, "
                                         f"SignedHeaders={';'.join(names)}, Signature={self.signature}")
        return self

    def presign(self, expires=600):
        names = sorted(self.headers)
        self.query += [("X-Amz-Algorithm", "AWS4-HMAC-SHA256"), ("X-Amz-Credential", f"{self.access}/{self.scope}"),
                       ("X-Amz-Date", self.timestamp), ("X-Amz-Expires", str(expires)),
                       ("X-Amz-SignedHeaders", ";".join(names))]
        self.signature = self._signature(self.query, names, UNSIGNED)
        self.query.append(("X-Amz-Signature", self.signature))
        return self

    def sign_v2(self, expires=None):
        """In the header, or with `expires` (seconds from now) in the query."""
        resources = [(n, v) for n, v in self.query if n not in PLAIN_PARAMETERS]
        text = (self.path + "?" * bool(resources) + "&".join(n if v is None else f"{n}={v}"
                                                             for n, v in sorted(resources)))
        amz = "".join(f"{n}:{self.headers[n]}\n" for n in sorted(self.headers) if n.startswith("x-amz-"))
        when = (str(int(self.now.timestamp()) + expires) if expires is not None
                else self.now.strftime("%a, %d %b %Y %H:%M:%S GMT"))
        to_sign = "\n".join([self.method, self.headers.get("content-md5", ""), self.headers.get("content-type", ""),
                             when, amz + text])
        signature = base64.b64encode(hmac.new(self.secret.encode(), to_sign.encode(), hashlib.sha1).digest()).decode()
        if expires is None:
            self.headers.update({"date": when, "authorization": f"AWS {self.access}:{signature}"})
        else:
            self.query += [("AWSAccessKeyId", self.access), ("Expires", when), ("Signature", signature)]
        return self

    # ---- aws-chunked ----
    def chunks(self, data, step=65536, trailer=None, signed=True):
        """The framed body after sign(); `trailer` is "name:value"."""
        previous, out = self.signature, b""
        for part in [data[i:i + step] for i in range(0, len(data), step)] + [b""]:
            line = f"{len(part):x}"
            if signed:
                previous = self._link("AWS4-HMAC-SHA256-PAYLOAD", previous, EMPTY, hashlib.sha256(part).hexdigest())
                line += f";chunk-signature={previous}"
            out += line.encode() + b"\r\n" + part + b"\r\n" * bool(part)
        if trailer is not None:
            out += trailer.encode() + b"\r\n"
            if signed:
                previous = self._link("AWS4-HMAC-SHA256-TRAILER", previous,
                                      hashlib.sha256(trailer.encode() + b"\n").hexdigest())
                out += b"x-amz-trailer-signature:" + previous.encode() + b"\r\n"
        return out + b"\r\n"

    def _link(self, *parts):
        text = "\n".join([parts[0], self.timestamp, self.scope, *parts[1:]])
        return hmac.new(self.key(), text.encode(), hashlib.sha256).hexdigest()

    # ---- on the wire ----
    @property
    def target(self):
        text = "&".join(quote(n) if v is None else f"{quote(n)}={quote(v)}" for n, v in self.query)
        return self.path + ("?" + text if text else "")

    def bytes(self):
        lines = [f"{self.method} {self.target} HTTP/1.1", *(f"{n}: {v}" for n, v in self.headers.items())]
        if "content-length" not in self.headers and "transfer-encoding" not in self.headers:
            lines.append(f"content-length: {len(self.body)}")
        return "\r\n".join(lines).encode("latin-1") + b"\r\n\r\n" + self.body

    def send(self, wire):
        wire.send(self.bytes())
        return wire.answer(self.method)
