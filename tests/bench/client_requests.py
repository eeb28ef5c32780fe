"""client_requests.py: requests as real clients send them, prepared for kofn-replay.

The wire formats are those of boto3 1.45, mc of 2025, restic 0.14 and rclone 1.60 with their defaults. Requests are
signed before the clock starts, so that the client's hashing does not take the cores from the stores.
"""
import base64
import contextlib
import functools
import hashlib
import hmac
import http.client
import json
import os
import pathlib
import random
import re
import ssl
import subprocess
import types
import urllib.parse
import zlib
from collections.abc import Callable, Sequence
from typing import Any

import stores
import subjects
from page import MIB, Figures

# isort: split
import sign  # subjects has put its folder on the path.

KIB = 1 << 10
NOISE_BYTES = 16 * MIB
SIGNED_CHUNK_BYTES = 64 * KIB
WAITS_FOR_ALL, EXPECTS_CONTINUE = 1, 2  # as in kofn-replay.c

Server = subjects.Kofn | stores.Store
Piece = bytes | range  # A range stands for those bytes of noise().
Query = Sequence[tuple[str, str]]
Put = Callable[["Plan", str, int, Query], None]  # Its arguments are the plan, key, size and query.


@functools.cache
def noise() -> bytes:
    """Every body is a prefix of these bytes."""
    return random.Random(1).randbytes(NOISE_BYTES)


@functools.cache
def digest(kind: str, size: int, offset: int = 0) -> bytes:
    data = noise()[offset:offset + size]
    return zlib.crc32(data).to_bytes(4, "big") if kind == "crc32" else hashlib.new(kind, data).digest()


def digest64(kind: str, size: int) -> str:
    return base64.b64encode(digest(kind, size)).decode()


def in_chunks(pieces: Sequence[Piece], size: int, trailer: str = "") -> list[Piece]:
    """Applies HTTP's chunked coding."""
    out: list[Piece] = []
    left, room = sum(map(len, pieces)), 0
    for piece in pieces:
        rest = piece
        while rest:
            if not room:
                room = min(size, left)
                out.append(b"%x\r\n" % room)
            first, rest = rest[:room], rest[room:]
            room, left = room - len(first), left - len(first)
            out += [first] if room else [first, b"\r\n"]
    return [*out, f"0\r\n{trailer}\r\n".encode()]


def signed_chunks(request: Any, size: int) -> list[Piece]:
    out: list[Piece] = []
    key, signature = request.key(), request.signature
    head = f"AWS4-HMAC-SHA256-PAYLOAD\n{request.timestamp}\n{request.scope}"
    for at in [*range(0, size, SIGNED_CHUNK_BYTES), size]:
        n = min(SIGNED_CHUNK_BYTES, size - at)
        text = f"{head}\n{signature}\n{sign.EMPTY}\n{digest('sha256', n, at).hex()}"
        signature = hmac.digest(key, text.encode(), "sha256").hex()
        out += [f"{n:x};chunk-signature={signature}\r\n".encode(), range(at, at + n), b"\r\n"]
    return out


def target_of(request: Any) -> str:
    return f"{request.path}?{request.canonical_query(request.query)}".rstrip("?")


class Plan:
    """The requests of one run of kofn-replay. Its connections go to the server's hosts in turn."""

    def __init__(self, tool: pathlib.Path, server: Server) -> None:
        self.tool, self.server = tool, server
        self.urls = [urllib.parse.urlsplit(url) for url in server.urls()]
        self.tls = self.urls[0].scheme == "https"
        self.lines: list[str] = []
        self.texts = bytearray()

    def signed(self, method: str, key: str, query: Query = (), headers: dict[str, str] | None = None,
               payload: str = sign.EMPTY) -> Any:
        access_key, secret_key = self.server.user.split(":")
        host = types.SimpleNamespace(address=self.urls[0].hostname, s3_port=self.urls[0].port)
        to = types.SimpleNamespace(hosts=[host], access_key=access_key, secret_key=secret_key)
        return sign.Signed(to, method, f"/{subjects.BUCKET}/{key}".rstrip("/"), query, headers).sign(payload)

    def ask(self, request: Any) -> str:
        """Sends a request without a body at once, and returns the answer's body."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        host = self.urls[0].netloc
        with contextlib.closing(http.client.HTTPSConnection(host, timeout=60, context=context) if self.tls
                                else http.client.HTTPConnection(host, timeout=60)) as connection:
            try:
                connection.request(request.method, target_of(request), None, request.headers)
                answer = connection.getresponse()
                text = answer.read().decode()
            except (OSError, http.client.HTTPException) as e:
                raise RuntimeError(f"{request.method} {request.path}: {e}") from e
        if answer.status >= 300 and "BucketAlreadyOwnedByYou" not in text:
            raise RuntimeError(f"{request.method} {request.path}: {answer.status} {text[:200]}")
        return text

    def add(self, request: Any, body: Sequence[Piece] = (), flags: int = 0, answer: range | None = None) -> None:
        """`answer` is the body that a GET of a range must return."""
        headers = request.headers
        if request.method != "GET" and "transfer-encoding" not in headers:
            headers["content-length"] = sum(map(len, body))
        if flags & EXPECTS_CONTINUE:
            headers["expect"] = "100-continue"
        lines = [f"{request.method} {target_of(request)} HTTP/1.1", *(f"{n}: {v}" for n, v in headers.items()), "", ""]
        pieces: list[Piece] = ["\r\n".join(lines).encode(), *(piece for piece in body if piece)]
        numbers = [flags, *((206, len(answer), answer.start) if answer else (200, -1, -1)), len(pieces)]
        for piece in pieces:
            if isinstance(piece, range):
                numbers += [piece.start, len(piece)]
            else:
                numbers += [NOISE_BYTES + len(self.texts), len(piece)]
                self.texts += piece
        self.lines.append(" ".join(map(str, numbers)))

    def put_unsigned(self, key: str, size: int, query: Query = ()) -> None:
        body = [range(min(NOISE_BYTES, size - at)) for at in range(0, size, NOISE_BYTES)]
        self.add(self.signed("PUT", key, query, payload=sign.UNSIGNED), body)

    def put_signed(self, key: str, size: int, query: Query = (), headers: dict[str, str] | None = None) -> None:
        self.add(self.signed("PUT", key, query, headers, digest("sha256", size).hex()), [range(size)], EXPECTS_CONTINUE)

    def put_rclone(self, key: str, size: int, query: Query = ()) -> None:
        self.put_signed(key, size, query, {"content-md5": digest64("md5", size)})

    def put_boto3(self, key: str, size: int, query: Query = ()) -> None:
        name, value = "x-amz-checksum-crc32", digest64("crc32", size)
        headers = {"x-amz-sdk-checksum-algorithm": "CRC32"}
        if not self.tls:
            self.put_signed(key, size, query, headers | {name: value})
            return
        headers |= {"content-encoding": "aws-chunked", "x-amz-trailer": name, "x-amz-decoded-content-length": str(size)}
        request = self.signed("PUT", key, query, headers, "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
        request.headers["transfer-encoding"] = "chunked"
        self.add(request, in_chunks(in_chunks([range(size)], MIB, f"{name}:{value}\r\n"), 128 * KIB), EXPECTS_CONTINUE)

    def put_mc(self, key: str, size: int, query: Query = (), headers: dict[str, str] | None = None) -> None:
        if self.tls:
            self.add(self.signed("PUT", key, query, headers, sign.UNSIGNED), [range(size)])
            return
        headers = {"x-amz-decoded-content-length": str(size), **(headers or {})}
        request = self.signed("PUT", key, query, headers, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD")
        self.add(request, signed_chunks(request, size))

    def upload(self, key: str, parts: int, size: int, put: Put, crc32: bool = False) -> None:
        """Creates an upload at once, and adds its parts and its completion, which checks the parts' ETags."""
        headers = {"x-amz-checksum-algorithm": "CRC32"} if crc32 else {}
        created = self.ask(self.signed("POST", key, [("uploads", "")], headers))
        upload = ("uploadId", re.findall("<UploadId>(.*?)<", created)[0])
        sums = f"<ETag>{digest('md5', size).hex()}</ETag>"
        if crc32:
            sums += f"<ChecksumCRC32>{digest64('crc32', size)}</ChecksumCRC32>"
        listed = ""
        for number in range(1, parts + 1):
            put(self, key, size, [upload, ("partNumber", str(number))])
            listed += f"<Part><PartNumber>{number}</PartNumber>{sums}</Part>"
        xml = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()
        self.add(self.signed("POST", key, [upload], payload=hashlib.sha256(xml).hexdigest()), [xml], WAITS_FOR_ALL)

    def get_range(self, key: str, part_size: int, first: int, size: int) -> None:
        self.add(self.signed("GET", key, headers={"range": f"bytes={first}-{first + size - 1}"}),
                 answer=range(first % part_size, first % part_size + size))

    def run(self, connections: int, seconds: float = 0) -> Figures:
        """Sends the requests once, or repeatedly for `seconds`, and empties the plan."""
        with open(os.memfd_create("plan"), "w") as plan, open(os.memfd_create("blob"), "wb") as blob:
            print(*self.lines, sep="\n", file=plan, flush=True)
            blob.writelines((noise(), self.texts))
            blob.flush()
            fds = (plan.fileno(), blob.fileno())
            command = [self.tool, *(f"/proc/self/fd/{fd}" for fd in fds), int(self.tls), connections, seconds,
                       self.urls[0].hostname, *(url.port for url in self.urls)]
            replay = subprocess.Popen(list(map(str, command)), pass_fds=fds, stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.lines, self.texts = [], bytearray()
        assert replay.stdout
        replay.stdout.readline()
        pids = self.server.pids()
        before = subjects.cpu_s(pids)
        out, err = replay.communicate()
        if replay.returncode:
            raise RuntimeError(json.loads(out)["error"] if out else err.strip())
        return {**json.loads(out), "cpu_s": subjects.cpu_s(pids) - before}
