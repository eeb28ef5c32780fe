"""minio_history.py: a seed makes a real MinIO write a volume, with kills, offline drives and heals.

Each client is a generator that yields requests and receives their answers. In a round, every client sends one request
before any answer is read, so the requests run at once, and a signal after the first answers finds MinIO at work."""
import base64
import contextlib
import hashlib
import http.client
import json
import pathlib
import random
import select
import shutil
import signal
import types
import urllib.parse
from typing import NamedTuple
from xml.etree import ElementTree

import real_minio
from minio_volume import COMPRESSION, KMS, MIB, SSE, VERSIONING, crc32, noise, prose
from real_minio import ADMIN, PORT, ROOT
from sign import UNSIGNED, Signed, quote
from wire import eventually

CLIENTS = 10
LIVES = 3
BUCKETS = ("plain", "history", "locked", "switched")  # The last one has its versioning enabled and suspended.
PASSING = ("passing-1", "passing-2")  # These are made and deleted under load.
KEYS = ("a", "b.txt", "dir/c", "dir/d e+ü.txt", "folder/")
SIZES = (0, 1, 700, 5000, 5000, 40_000, 70_000, 300_000, 300_000, 700_000, MIB + 4321)
NOISE, PROSE = noise(6 * MIB), prose(6 * MIB)
VARIABLES = KMS | COMPRESSION


class Request(NamedTuple):
    method: str
    path: str
    query: dict | None = None
    body: bytes = b""
    headers: dict | None = None


class Answer(NamedTuple):
    status: int  # 0: there was none, or it broke off
    headers: dict
    body: bytes

    def text(self, name):
        return ElementTree.fromstring(self.body).findtext(f".//{{*}}{name}") if self.status == 200 else None


class Connection:
    """Root's connection to a store on this machine."""

    def __init__(self, port):
        self.http = http.client.HTTPConnection("127.0.0.1", port, timeout=300)
        self.store = types.SimpleNamespace(hosts=[types.SimpleNamespace(address="127.0.0.1", s3_port=port)],
                                           access_key=ROOT[0], secret_key=ROOT[1])

    def signed(self, request):
        """Returns the arguments of `send`."""
        path, query, body = quote(request.path, "/"), request.query or {}, request.body
        md5 = {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()} if body else {}
        signed = Signed(self.store, request.method, path, query.items(), headers=md5 | (request.headers or {}))
        return request.method, f"{path}?{urllib.parse.urlencode(query)}", body, signed.sign(UNSIGNED).headers

    def send(self, *signed):
        with contextlib.suppress(OSError):  # A refusal can close the connection before the body is sent.
            self.http.request(*signed)

    def receive(self):
        try:
            answer = self.http.getresponse()
            return Answer(answer.status, {name.lower(): value for name, value in answer.getheaders()}, answer.read())
        except (OSError, http.client.HTTPException):
            self.http.close()
            return Answer(0, {}, b"")

    def ask(self, *request, **more):
        self.send(*self.signed(Request(*request, **more)))
        return self.receive()


class Writes:
    """Every kind of write. One may be refused, for example if another client has just deleted its object."""

    def __init__(self, dice):
        self.dice, self.large_parts = dice, 1
        self.versions = {}  # the ids that MinIO has acknowledged, for each path
        self.sent = set()  # the SHA-256 of each body

    def client(self):
        weights = {self.put: 12, self.parts: 2, self.copy: 3, self.copy_onto_itself: 5, self.tag: 4, self.lock: 3,
                   self.delete: 3, self.delete_version: 3, self.delete_many: 1, self.switch: 1, self.bucket: 1}
        while True:
            yield from self.dice.choices(list(weights), list(weights.values()))[0]()

    def maybe(self, chance, members):
        return members if self.dice.random() < chance else {}

    def path(self, buckets=BUCKETS, keys=KEYS):
        return f"/{self.dice.choice(buckets)}/{self.dice.choice(keys)}"

    def version(self, path, chance=0.5):
        return self.maybe(chance, {"versionId": self.dice.choice(self.versions.get(path, ["null"]))})

    def word(self):
        return f"w{self.dice.randrange(10**6)}"

    def date(self):
        return f"{self.dice.randrange(2070, 2090)}-01-01T00:00:00Z"

    def body(self, path, size):
        start = self.dice.randrange(500_000)
        return b"" if path.endswith("/") else (PROSE if path.endswith(".txt") else NOISE)[start:start + size]

    def headers(self, path):
        kms = {SSE: "aws:kms", f"{SSE}-aws-kms-key-id": "main"}
        headers = self.maybe(0.6, {"x-amz-meta-note": self.word(), "content-type": "text/" + self.word()})
        headers |= self.maybe(0.2, {"cache-control": "max-age=60", "content-disposition": "inline"})
        headers |= self.maybe(0.3, {"x-amz-tagging": f"first={self.word()}&b=1+2"})
        headers |= self.maybe(0.25, {"x-amz-storage-class": "REDUCED_REDUNDANCY"})
        headers |= self.maybe(0.3, self.dice.choice([{SSE: "AES256"}, kms]))
        if path.startswith("/locked/"):
            headers |= self.maybe(0.2, {"x-amz-object-lock-legal-hold": "ON"})
            headers |= self.maybe(0.3, {"x-amz-object-lock-mode": self.dice.choice(["GOVERNANCE", "COMPLIANCE"]),
                                        "x-amz-object-lock-retain-until-date": self.date()})
        return headers

    def write(self, request):
        answer = yield request
        if answer.status in (200, 204):
            self.versions.setdefault(request.path, []).append(answer.headers.get("x-amz-version-id", "null"))

    def put(self, path=None):
        path = path or self.path()
        body = self.body(path, self.dice.choice(SIZES))
        self.sent.add(hashlib.sha256(body).hexdigest())
        checksum = self.maybe(0.3, {"x-amz-checksum-crc32": crc32(body)})
        yield from self.write(Request("PUT", path, None, body, self.headers(path) | checksum))

    def parts(self):
        path, listed = self.path(keys=KEYS[:-1]), ""
        sizes = [5 * MIB + 1] * self.large_parts + [self.dice.choice(SIZES[1:])]
        self.large_parts = 0
        bodies = {2 * n + 1: self.body(path, size) for n, size in enumerate(sizes)}
        self.sent.add(hashlib.sha256(b"".join(bodies.values())).hexdigest())
        source = self.maybe(0.3 * (len(bodies) == 1), {"x-amz-copy-source": quote(self.path(), "/")})
        has_sums = not source and self.dice.random() < 0.4
        headers = self.headers(path) | self.maybe(has_sums, {"x-amz-checksum-algorithm": "CRC32"})
        upload = (yield Request("POST", path, {"uploads": ""}, headers=headers)).text("UploadId")
        if not upload:
            return
        for number, body in bodies.items():
            checksum = self.maybe(has_sums, {"x-amz-checksum-crc32": crc32(body)})
            answer = yield Request("PUT", path, {"uploadId": upload, "partNumber": str(number)},
                                   b"" if source else body, source | checksum)
            etag = answer.text("ETag") if source else answer.headers.get("etag")
            sums = "".join(f"<ChecksumCRC32>{value}</ChecksumCRC32>" for value in checksum.values())
            listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag>{sums}</Part>"
        yield from self.write(Request("POST", path, {"uploadId": upload},
                                      f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()))

    def copy(self, source=None, path=None, replaces=0.5):
        source, path = source or self.path(keys=KEYS[:-1]), path or self.path(keys=KEYS[:-1])
        query = urllib.parse.urlencode(self.version(source, 0.3))
        headers = self.maybe(replaces, self.headers(path) | {"x-amz-metadata-directive": "REPLACE"})
        headers["x-amz-copy-source"] = quote(source, "/") + "?" * bool(query) + query
        yield from self.write(Request("PUT", path, headers=headers))

    def copy_onto_itself(self):
        path = self.path(keys=KEYS[:-1])
        yield from self.copy(path, path, replaces=1)

    def tag(self):
        path = self.path()
        tags = f"<Tagging><TagSet><Tag><Key>later</Key><Value>{self.word()}</Value></Tag></TagSet></Tagging>"
        method, body = self.dice.choice([("PUT", tags.encode())] * 3 + [("DELETE", b"")])
        yield Request(method, path, {"tagging": ""} | self.version(path), body)

    def lock(self):
        path = self.path(["locked"])
        kind, xml = self.dice.choice([
            ("legal-hold", f"<LegalHold><Status>{self.dice.choice(['ON', 'OFF'])}</Status></LegalHold>"),
            ("retention", f"<Retention><Mode>{self.dice.choice(['GOVERNANCE', 'COMPLIANCE'])}</Mode>"
                          f"<RetainUntilDate>{self.date()}</RetainUntilDate></Retention>"),
            ("retention", "<Retention></Retention>")])
        yield Request("PUT", path, {kind: ""} | self.version(path), xml.encode(),
                      {"x-amz-bypass-governance-retention": "true"})

    def delete(self):
        yield from self.write(Request("DELETE", self.path()))

    def delete_version(self):
        path = self.path()
        yield Request("DELETE", path, self.version(path, 1), headers={"x-amz-bypass-governance-retention": "true"})

    def delete_many(self):
        bucket, listed = self.dice.choice(BUCKETS), ""
        for key in self.dice.sample(KEYS, 3):
            ids = "".join(f"<VersionId>{one}</VersionId>" for one in self.version(f"/{bucket}/{key}").values())
            listed += f"<Object><Key>{key}</Key>{ids}</Object>"
        yield Request("POST", f"/{bucket}", {"delete": ""}, f"<Delete>{listed}</Delete>".encode())

    def switch(self):
        status = self.dice.choice(["Enabled", "Suspended"])
        yield Request("PUT", "/switched", {"versioning": ""}, (VERSIONING % status).encode())

    def bucket(self):
        name = self.dice.choice(PASSING)
        yield Request("PUT", f"/{name}")
        yield from self.put(self.path([name]))
        if self.dice.random() < 0.6:
            yield Request("DELETE", f"/{name}", headers={"x-minio-force-delete": "true"})


class History:
    """The seed chooses the number of drives, and one of the programs."""

    def __init__(self, seed, programs):
        self.dice = random.Random(seed)
        self.width, self.program = (1, 4, 6)[seed % 3], pathlib.Path(programs[seed % len(programs)])
        self.volumes = f"data{{1...{self.width}}}" if self.width > 1 else "data1"
        self.writes, self.story = Writes(self.dice), []

    @contextlib.contextmanager
    def minio(self, work):
        with open(work / "minio.log", "ab") as log:
            with real_minio.started(work, volumes=[self.volumes], program=self.program, log=log, **VARIABLES) as minio:
                yield minio

    def play(self, work):
        drives = [work / f"data{n + 1}" for n in range(self.width)]
        for life in range(LIVES):
            fault = self.dice.choice(["", "offline", "offline", "pulled", "emptied"]) if life and self.width > 1 else ""
            chosen = self.dice.sample(drives, 2 if self.width == 6 and self.dice.random() < 0.5 else 1)
            end = self.dice.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM])
            heals = life and self.width > 1 and self.dice.random() < 0.4
            self.story.append(" ".join([*(f"{drive.name} {fault}," for drive in chosen if fault),
                                        *["heal,"] * bool(heals), end.name]))
            if fault == "emptied":  # MinIO would take 10 s to notice a drive that has also lost its format.
                for key in [key for drive in chosen for key in drive.glob("[a-z]*/*")]:
                    shutil.rmtree(key)
            with contextlib.ExitStack() as stack:
                if fault == "offline":
                    stack.enter_context(offline(chosen))
                with self.minio(work) as minio:
                    if life == 0:
                        make_buckets(minio)
                    if fault == "emptied":
                        heal_all(minio)
                    load = Load(self.writes)
                    load.run(self.dice.randrange(2, 6))
                    if fault == "pulled":
                        stack.enter_context(offline(chosen))
                    if heals:
                        heal(minio, self.dice.choice(BUCKETS))
                    load.run(self.dice.randrange(2, 6))
                    load.interrupt(minio.process, end, self.dice.randrange(1, CLIENTS - 3))


def clash(a, b):
    """MinIO's copy onto itself reads the metadata before it takes the lock. It destroys a write that comes between."""
    return any((copy.headers or {}).get("x-amz-copy-source", "").partition("?")[0] == quote(copy.path, "/")
               and copy.path.startswith(other.path) for copy, other in ((a, b), (b, a)))


class Load:
    def __init__(self, writes):
        self.clients = {Connection(PORT): writes.client() for _ in range(CLIENTS)}
        self.next = {connection: next(client) for connection, client in self.clients.items()}

    def send(self):
        """Returns the connections that have sent a request."""
        chosen = {}
        for connection, request in self.next.items():
            if not any(clash(request, other) for other in chosen.values()):
                chosen[connection] = request
        signed = {connection: connection.signed(request) for connection, request in chosen.items()}
        for connection in sorted(chosen, key=lambda c: -len(chosen[c].body)):
            connection.send(*signed[connection])
        return list(chosen)

    def run(self, rounds):
        for _ in range(rounds):
            for connection in self.send():
                del self.next[connection]  # Those that had to wait come first in the next round.
                self.next[connection] = self.clients[connection].send(connection.receive())

    def interrupt(self, process, end, answers):
        """Sends the signal as soon as so many requests of one more round have been answered."""
        waiting = [connection.http.sock for connection in self.send() if connection.http.sock]
        for _ in range(min(answers, len(waiting))):
            waiting.remove(select.select(waiting, [], [], 300)[0][0])
        process.send_signal(end)
        for connection in self.clients:
            connection.http.close()
        process.wait(300)


@contextlib.contextmanager
def offline(drives):
    """A file takes each drive's place, so that MinIO cannot make the directory again."""
    for drive in drives:
        drive.rename(drive.with_name("away-" + drive.name))
        while not drive.is_file():
            shutil.rmtree(drive, ignore_errors=True)
            with contextlib.suppress(IsADirectoryError):
                drive.write_bytes(b"")
    yield
    for drive in drives:
        drive.unlink()
        drive.with_name("away-" + drive.name).rename(drive)


def make_buckets(minio):
    for bucket in BUCKETS:
        minio.ask("PUT", f"/{bucket}", headers={"x-amz-bucket-object-lock-enabled": str(bucket == "locked").lower()})
    minio.ask("PUT", "/history?versioning", (VERSIONING % "Enabled").encode())


def heal(minio, bucket):
    """Starts the heal, which then runs beside the clients."""
    options = json.dumps({"recursive": True, "scanMode": 1}).encode()
    return json.loads(minio.ask("POST", f"{ADMIN}heal/{bucket}", options))["clientToken"]


def heal_all(minio):
    target = f"{ADMIN}heal/?clientToken={heal(minio, '')}"
    eventually("the heal ends", lambda: json.loads(minio.ask("POST", target))["Summary"] in ("finished", "stopped"),
               300)
