"""operation_scene.py: one store with the buckets, objects and users on which the part `operations` works."""
import base64
import concurrent.futures
import hashlib
import http.client
import itertools
import json
import os
import re
import threading
import time
import types
import urllib.parse
from collections.abc import Callable

import stores
import subjects

# isort: split
import madmin  # subjects has put its folder on the path.
import sign

# What the small scene has of each. The large one has ten times as much.
KEYS, VERSIONS, UPLOADS, PARTS, BUCKETS, USERS, RULES, OBJECT_BYTES = 300, 30, 30, 30, 30, 20, 4, 400_000
PART_BYTES = 5 << 20
VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


class Refused(RuntimeError):
    pass


def policy(bucket: str, count: int, **more: str) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/{i}/*", **more}
        for i in range(count)]})


def deletion(keys: list[str]) -> str:
    return f"<Delete><Quiet>true</Quiet>{''.join(f'<Object><Key>{key}</Key></Object>' for key in keys)}</Delete>"


class Scene:
    def __init__(self, subject: subjects.Kofn | stores.Store) -> None:
        self.subject, self.scale, self.data = subject, 0, b""
        url = urllib.parse.urlsplit(subject.urls()[0])
        access_key, secret_key = subject.user.split(":")
        self.target = types.SimpleNamespace(hosts=[types.SimpleNamespace(address=url.hostname, s3_port=url.port)],
                                            access_key=access_key, secret_key=secret_key)
        self.netloc, self.own, self.numbers = url.netloc, threading.local(), itertools.count()
        self.seconds = 0.0  # of the last request
        self.upload, self.suite = "", madmin.ARGON2ID_AES

    def new(self) -> str:
        return f"new-{next(self.numbers)}"

    def s3(self, method: str, path: str, body: str | bytes = b"", absent: bool = False, signs: bool = True,
           **more: str) -> bytes:
        """`more` are headers, with `_` for `-`. With `absent`, 404 is an answer too."""
        data, (path, _, query) = body.encode() if isinstance(body, str) else body, path.partition("?")
        headers = {name.replace("_", "-"): value for name, value in more.items()}
        if data and isinstance(body, str):
            headers["content-md5"] = base64.b64encode(hashlib.md5(data).digest()).decode()
        request = sign.Signed(self.target, method, path, urllib.parse.parse_qsl(query, keep_blank_values=True),
                              headers, data)
        if signs:
            request.sign(None if path.startswith("/minio/") or path == "/" else sign.UNSIGNED)
        if not hasattr(self.own, "connection"):
            self.own.connection = http.client.HTTPConnection(self.netloc, timeout=120)
        began = time.perf_counter()
        self.own.connection.request(method, request.target, data, request.headers)
        answer = self.own.connection.getresponse()
        text: bytes = answer.read()
        self.seconds = time.perf_counter() - began
        if answer.status >= 300 and not (absent and answer.status == 404):
            raise Refused(f"{method} {path}?{query}: {answer.status} {text[:200]!r}")
        return text

    def reconnect(self) -> None:
        """A store may have closed an idle connection."""
        self.own = threading.local()
        self.s3("HEAD", "/plain")

    def admin(self, method: str, path: str, body: str = "", **sealed: object) -> bytes:
        return self.s3(method, f"/minio/admin/v3/{path}",
                       madmin.encrypt(self.target.secret_key, sealed, self.suite) if sealed else body.encode(),
                       content_type="application/octet-stream")

    def put(self, path: str) -> str:
        self.s3("PUT", path, b"x")
        return path

    def begin(self, path: str) -> str:
        found = re.findall("<UploadId>(.*)</UploadId>", self.s3("POST", f"{path}?uploads").decode())
        return f"{path}?uploadId={found[0]}"

    def add_user(self, name: str) -> str:
        self.admin("PUT", f"add-user?accessKey={name}", secretKey="a-long-secret", status="enabled")
        return name

    def add_key(self, name: str, user: str) -> str:
        self.admin("PUT", "add-service-account", targetUser=user, accessKey=name, secretKey="a-long-secret")
        return name

    def add_policy(self, name: str) -> str:
        self.admin("PUT", f"add-canned-policy?name={name}", policy("plain", RULES * self.scale))
        return name

    def add_account(self, i: int) -> None:
        self.add_key(f"key-{i}", self.add_user(f"user-{i}"))
        self.admin("POST", "idp/builtin/policy/attach", policies=[self.add_policy(f"policy-{i}")], user=f"user-{i}")

    def each(self, count: int, step: Callable[[int], object], first: int = 0) -> None:
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(step, range(first, count)))

    def grow(self, scale: int) -> None:
        def fill(count: int, step: Callable[[int], object]) -> None:
            self.each(count * scale, step, count * before)

        before, self.scale, self.data = self.scale, scale, os.urandom(OBJECT_BYTES * scale)
        self.suite = madmin.PBKDF2_AES  # It is quicker than that of mc.
        if not before:
            for bucket in ("plain", "versions", "settings"):
                self.s3("PUT", f"/{bucket}")
            self.s3("PUT", "/locked", x_amz_bucket_object_lock_enabled="true")
            self.s3("PUT", "/versions?versioning", VERSIONING)
            self.upload = self.begin("/plain/parts")
        self.reconnect()
        for bucket in ("plain", "locked"):
            self.s3("PUT", f"/{bucket}/object", self.data)
        fill(BUCKETS, lambda i: self.s3("PUT", f"/bucket-{i}"))
        fill(USERS, self.add_account)
        fill(KEYS, lambda i: self.put(f"/plain/keys/{i // 30}/{i}"))
        fill(VERSIONS, lambda i: self.put("/versions/many"))
        fill(UPLOADS, lambda i: self.begin("/plain/uploads"))
        fill(PARTS, lambda i: self.put(f"{self.upload}&partNumber={i + 1}"))
        fill(KEYS, lambda i: [self.s3("DELETE", self.put(f"/{b}/deleted/{i}")) for b in ("plain", "versions")])
        self.reconnect()
        self.admin("PUT", "update-group-members",
                   json.dumps({"group": "all", "members": [f"user-{i}" for i in range(USERS * scale)]}))
        self.suite = madmin.ARGON2ID_AES
