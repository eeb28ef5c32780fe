"""odd_store.py: an S3 store in memory that is as awkward as S3 allows, as a source or a target of copies.

Its pages are short or empty, its markers opaque, and it lists markers apart from versions. While it is `moody`, it
throttles, drops or cuts short the first answer to each request. It checks no signature.
"""
import base64
import contextlib
import dataclasses
import datetime
import email.utils
import hashlib
import http.server
import itertools
import re
import secrets
import threading
import time
import urllib.parse
import uuid
from collections.abc import Iterator
from typing import Any

SSE = "x-amz-server-side-encryption"
KEPT = ("content-type", "x-amz-meta-", "x-amz-object-lock-", SSE)
PROBE = ".kofn-probe/safe-to-delete"
Reply = tuple[int, dict[str, str], bytes]


@dataclasses.dataclass
class Version:
    key: str
    parts: list[bytes] | None  # None: a delete marker
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    tags: dict[str, str] = dataclasses.field(default_factory=dict)
    id: str = dataclasses.field(default_factory=lambda: str(uuid.uuid4()))
    time: float = dataclasses.field(default_factory=time.time)
    etag: str = ""

    def __post_init__(self) -> None:
        sums = [hashlib.md5(part).digest() for part in self.parts or ()]
        if sums and not self.etag:
            self.etag = sums[0].hex() if len(sums) == 1 else f"{hashlib.md5(b''.join(sums)).hexdigest()}-{len(sums)}"

    @property
    def body(self) -> bytes:
        return b"".join(self.parts or ())

    @property
    def date(self) -> str:
        return datetime.datetime.fromtimestamp(self.time, datetime.UTC).isoformat("T", "milliseconds")[:-6] + "Z"


def tag(name: str, *inner: object) -> str:
    return f"<{name}>{''.join(map(str, inner))}</{name}>"


def escaped(text: str) -> str:
    return re.sub(r"[&<\x01-\x1f]", lambda m: f"&#x{ord(m.group()):x};", text)


def document(name: str, *inner: object) -> Reply:
    return 200, {}, tag(name, *inner).encode()


def error(status: int, code: str, message: str = "") -> Reply:
    return status, {}, tag("Error", tag("Code", code), tag("Message", message)).encode()


class Bucket:
    def __init__(self, versioned: bool = True, encodes: bool = True, encrypts: bool = True) -> None:
        self.versioned, self.encodes, self.encrypts = versioned, encodes, encrypts
        self.versions: list[Version] = []  # oldest first
        self.uploads: dict[str, tuple[Version, dict[int, bytes]]] = {}
        self.markers: dict[str, tuple[str, str]] = {}
        self.page_sizes = itertools.cycle([2, 0, 3, 1, 1000])

    def add(self, version: Version) -> Version:
        if not self.versioned:
            version.id = "null"
            self.versions = [v for v in self.versions if v.key != version.key]
        if self.versioned or version.parts is not None:
            self.versions.append(version)
        return version

    def of(self, key: str) -> list[Version]:
        return [v for v in self.versions if v.key == key]

    def page(self, query: dict[str, str]) -> Reply:
        def text(key: str) -> str:
            return urllib.parse.quote_plus(key) if self.encodes else escaped(key)

        def entry(v: Version) -> str:
            return tag("DeleteMarker" if v.parts is None else "Version" if self.versioned else "Contents",
                       tag("Key", text(v.key)), tag("VersionId", v.id), tag("LastModified", v.date),
                       tag("IsLatest", str(v is latest[v.key]).lower()), tag("ETag", f"&quot;{v.etag}&quot;"),
                       tag("Size", len(v.body)))

        latest = {v.key: v for v in self.versions}
        left = sorted((v for v in reversed(self.versions) if v.key.startswith(query.get("prefix", ""))),
                      key=lambda v: v.key.encode())
        if marker := query.get("key-marker") or query.get("continuation-token"):
            left = list(itertools.dropwhile(lambda v: (v.key, v.id) != self.markers[marker], left))
        size = min(next(self.page_sizes), int(query.get("max-keys", 1000)))
        more = [tag("IsTruncated", str(size < len(left)).lower()), tag("EncodingType", "url") * self.encodes]
        if size < len(left):
            self.markers[token := f"[a+b {secrets.token_hex(4)}]"] = left[size].key, left[size].id
            more.append(tag("NextKeyMarker", text(token)) if self.versioned else tag("NextContinuationToken", token))
        return document("ListVersionsResult" if self.versioned else "ListBucketResult", *more,
                        *map(entry, sorted(left[:size], key=lambda v: v.parts is None)))

    def read_bucket(self, query: dict[str, str]) -> Reply:
        if ("versions" if self.versioned else "list-type") in query:
            return self.page(query)
        if "versioning" in query:
            return document("VersioningConfiguration", tag("Status", "Enabled") * self.versioned)
        if "uploads" in query:
            return document("ListMultipartUploadsResult", *(
                tag("Upload", tag("Key", escaped(v.key)), tag("UploadId", id)) for id, (v, _) in self.uploads.items()))
        return error(501, "NotImplemented") if query else document("ListBucketResult")

    def read(self, key: str, query: dict[str, str], headers: dict[str, str]) -> Reply:
        found = [v for v in self.of(key) if query.get("versionId", v.id) == v.id]
        if not found or (v := found[-1]).parts is None:
            return error(405, "MethodNotAllowed") if found and "versionId" in query else error(404, "NoSuchKey")
        if "acl" in query:
            return error(501, "NotImplemented")
        if "tagging" in query:
            return document("Tagging", tag("TagSet", *(
                tag("Tag", tag("Key", escaped(name)), tag("Value", escaped(value))) for name, value in v.tags.items())))
        if v.headers.get(SSE) == "customer":
            return error(400, "InvalidRequest", "The object was stored using a form of Server Side Encryption.")
        # Like older stores, it takes ?attributes for a GET.
        answer, body = {**v.headers, "etag": f'"{v.etag}"', "x-amz-tagging-count": str(len(v.tags))}, v.body
        answer["last-modified"] = email.utils.formatdate(v.time, usegmt=True)
        if self.versioned:
            answer["x-amz-version-id"] = v.id
        if "partNumber" in query:
            return 206, answer, v.parts[int(query["partNumber"]) - 1]
        if "range" not in headers:
            return 200, answer, body
        first, last = map(int, headers["range"].removeprefix("bytes=").split("-"))
        return 206, answer | {"content-range": f"bytes {first}-{last}/{len(body)}"}, body[first:last + 1]

    def write(self, method: str, key: str, query: dict[str, str], headers: dict[str, str], body: bytes) -> Reply:
        if method == "PUT" and headers.get("content-md5") != base64.b64encode(hashlib.md5(body).digest()).decode():
            return error(400, "BadDigest")
        if "tagging" in query:
            v = next(v for v in self.of(key) if query.get("versionId", v.id) == v.id)
            v.tags = dict(re.findall(r"<Key>(.*?)</Key><Value>(.*?)</Value>", body.decode()))
            return 200, {}, b""
        kept = {name: value for name, value in headers.items()
                if name.startswith(KEPT) and (self.encrypts or name != SSE)}
        new = Version(key, None if method == "DELETE" else [body], kept,
                      dict(urllib.parse.parse_qsl(headers.get("x-amz-tagging", ""))))
        if "uploads" in query:
            self.uploads[new.id] = new, {}
            return document("InitiateMultipartUploadResult", tag("UploadId", new.id))
        if "versionId" in query:
            assert key.endswith(PROBE), "a copy deletes no version"
            self.versions = [v for v in self.versions if (v.key, v.id) != (key, query["versionId"])]
            return 204, {}, b""
        if "uploadId" not in query:
            return 200, {"etag": self.add(new).etag}, b""
        if query["uploadId"] not in self.uploads:
            return error(404, "NoSuchUpload")
        begun, parts = self.uploads[query["uploadId"]]
        if method == "PUT":
            parts[int(query["partNumber"])] = body
            return 200, {"etag": new.etag} | ({SSE: "AES256"} if SSE in begun.headers else {}), b""
        del self.uploads[query["uploadId"]]
        if method == "POST":
            self.add(Version(key, [parts[n] for n in sorted(parts)], begun.headers, begun.tags))
        return document("CompleteMultipartUploadResult")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "OddStore"

    def serve(self) -> None:
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = self.rfile.read(int(headers.get("content-length", 0)))
        with self.server.lock:
            mood = self.server.mood(self.command, self.path, headers)
            status, answer, data = (error(mood, "SlowDown") if isinstance(mood, int) else
                                    self.server.reply(self.command, self.path, headers, body))
        self.close_connection = mood in ("cut", "drop")
        if mood == "drop":
            return
        self.send_response(status)
        for name, value in (answer | {"content-length": str(len(data))}).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(data[:len(data) // 2] if mood == "cut" else data)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            super().handle()

    def log_message(self, format: str, *args: Any) -> None:
        pass


class OddStore(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.buckets: dict[str, Bucket] = {}
        self.requests: list[tuple[str, str]] = []
        self.lock = threading.Lock()
        self.moody = False
        self.seen: set[tuple[str, ...]] = set()
        self.moods: Iterator[int | str] = itertools.cycle([503, "cut", 429, "drop", "cut"])

    def mood(self, method: str, target: str, headers: dict[str, str]) -> int | str:
        """A range counts by its end, so that going on with it is the same request."""
        self.requests.append((method, target))
        request = method, target, headers.get("range", "").partition("-")[2], headers.get("content-md5", "")
        if not self.moody or request in self.seen:
            return ""
        self.seen.add(request)
        return next(self.moods)

    def reply(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Reply:
        path, _, text = target.partition("?")
        name, _, key = urllib.parse.unquote(path[1:]).partition("/")
        query = dict(urllib.parse.parse_qsl(text, keep_blank_values=True))
        if "authorization" not in headers:
            return error(403, "AccessDenied")
        if not name:
            return document("ListAllMyBucketsResult", tag("Buckets", *(
                tag("Bucket", tag("Name", name)) for name in self.buckets)))
        if name not in self.buckets:
            return error(404, "NoSuchBucket")
        if method not in ("GET", "HEAD"):
            return self.buckets[name].write(method, key, query, headers, body)
        return self.buckets[name].read(key, query, headers) if key else self.buckets[name].read_bucket(query)


@contextlib.contextmanager
def odd_store() -> Iterator[OddStore]:
    with OddStore() as store:
        threading.Thread(target=store.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield store
        finally:
            store.shutdown()
