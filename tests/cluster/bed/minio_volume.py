"""minio_volume.py: fills a real MinIO with every kind of version, and walks a store through S3 to compare two."""
import base64
import contextlib
import hashlib
import http.client
import random
import re
import types
import urllib.parse
import zlib
from xml.etree import ElementTree

from evaluation import on
from policies import allow, policy
from program import kofn
from real_minio import PORT, ROOT, SECRET, request
from sign import UNSIGNED, Signed, quote

MIB = 1 << 20
KMS = {"MINIO_KMS_SECRET_KEY": "main:" + base64.b64encode(bytes(range(32))).decode()}
COMPRESSION = {"MINIO_COMPRESSION_ENABLE": "on", "MINIO_COMPRESSION_ALLOW_ENCRYPTION": "on",
               "MINIO_COMPRESSION_EXTENSIONS": ".txt", "MINIO_COMPRESSION_MIME_TYPES": "text/none"}
SSE = "x-amz-server-side-encryption"
VERSIONING = "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>"
ODD_KEYS = ["a b+c&d=e?f#g%41", "größe/日本語/🙂\u2028", "dir/", "dir/in", "dir-x", "dir0", "quote\"'<>", "line\nbreak"]
HIDDEN = ["a/b", "a/b/c"]  # MinIO lists neither, because of the key "a".
COMPARED = re.compile("etag|last-modified|cache-control|expires|content-.*|x-amz-(meta|object-lock)-.*|"
                      f"x-amz-checksum-(crc|sha).*|{SSE}")
ACCESS_KEYS = ("reader", "app", "member", "disabled", "limited", "inherits", "of-root")


def s3(port, method, path, query=(), body=b"", headers=None):
    """Returns the headers and the body of a successful answer to root."""
    store = types.SimpleNamespace(hosts=[types.SimpleNamespace(address="127.0.0.1", s3_port=port)],
                                  access_key=ROOT[0], secret_key=ROOT[1])
    path, query = quote(path, "/"), dict(query)
    md5 = {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()} if body else {}
    signed = Signed(store, method, path, query.items(), headers=md5 | (headers or {})).sign(UNSIGNED)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=300)) as connection:
        connection.request(method, f"{path}?{urllib.parse.urlencode(query)}", body, signed.headers)
        answer = connection.getresponse()
        text = answer.read()
    assert answer.status < 300, (method, path, query, answer.status, text)
    return {name.lower(): value for name, value in answer.getheaders()}, text


def noise(size):
    return random.Random(size).randbytes(size)


def prose(size):
    """Returns text with short, long and repeated matches, and a stretch that does not compress."""
    lines = b"".join(b"line %d of %s\n" % (i, b"ab" * (i % 300)) for i in range(2000))
    return ((lines + b"z" * 200_000 + noise(70_000)) * (size // 800_000 + 1))[:size]


def crc32(body):
    return base64.b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()


def put(path, body=b"", headers=None):
    return s3(PORT, "PUT", path, body=body, headers=headers)[0].get("x-amz-version-id")


def put_parts(path, parts, headers):
    created = s3(PORT, "POST", path, {"uploads": ""}, headers=headers | {"x-amz-checksum-algorithm": "CRC32"})[1]
    upload, listed = {"uploadId": ElementTree.fromstring(created).findtext("{*}UploadId")}, ""
    for number, body in parts.items():
        head = s3(PORT, "PUT", path, upload | {"partNumber": str(number)}, body, {"x-amz-checksum-crc32": crc32(body)})
        listed += (f"<Part><PartNumber>{number}</PartNumber><ETag>{head[0]['etag']}</ETag>"
                   f"<ChecksumCRC32>{crc32(body)}</ChecksumCRC32></Part>")
    s3(PORT, "POST", path, upload, f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode())


def fill_kinds(folder, headers):
    for size in (0, 1, 31, 5000, 65536, 200_001, MIB, 2 * MIB + 17):
        put(f"{folder}/{size}", noise(size), headers | {"x-amz-checksum-crc32": crc32(noise(size))})
    for size in (5000, 3 * MIB + 1):
        put(f"{folder}/{size}.txt", prose(size), headers)
    put_parts(f"{folder}/parts", {1: noise(5 * MIB + 1), 3: noise(100)}, headers)
    put_parts(f"{folder}/parts.txt", {1: prose(5 * MIB + 1), 2: prose(9000)}, headers)
    for key in ODD_KEYS:
        put(f"{folder}/{key}", b"" if key.endswith("/") else key.encode(), headers)


def fill_objects(minio):
    for bucket in ("plain", "history", "empty"):
        put(f"/{bucket}")
    fill_kinds("/plain/clear", {})
    if "MINIO_KMS_SECRET_KEY" in minio.env:
        fill_kinds("/plain/s3", {SSE: "AES256"})
        fill_kinds("/plain/kms", {SSE: "aws:kms", f"{SSE}-aws-kms-key-id": "main",
                                  f"{SSE}-context": base64.b64encode(b'{"z":"<1>","a":"2"}').decode()})
    for key in ("a", *HIDDEN):
        put(f"/plain/{key}", noise(300_000 + len(key)))
    put("/plain/headers", b"h", {
        "content-type": "text/x", "cache-control": "no-cache", "content-language": "de", "content-encoding": "br",
        "content-disposition": "inline", "expires": "Wed, 01 Jan 2070 00:00:00 GMT", "x-amz-meta-note": "a b",
        "x-amz-tagging": "b=1+2&a=%2F",
        "x-amz-checksum-sha256": base64.b64encode(hashlib.sha256(b"h").digest()).decode()})

    put("/history/key", b"before versioning")
    s3(PORT, "PUT", "/history", {"versioning": ""}, (VERSIONING % "Enabled").encode())
    ids = [put("/history/key", noise(size)) for size in (10, 400_000, 20, 30)]
    s3(PORT, "DELETE", "/history/key", {"versionId": ids[2]})
    s3(PORT, "PUT", "/history/key", {"versionId": ids[1], "tagging": ""},
       b"<Tagging><TagSet><Tag><Key>later</Key><Value>yes</Value></Tag></TagSet></Tagging>")
    s3(PORT, "DELETE", "/history/key")
    for size in (300_000, 5):
        put(f"/history/copied{size}", noise(size))
        put(f"/history/copied{size}", headers={"x-amz-copy-source": f"/history/copied{size}", "x-amz-meta-new": "1",
                                               "x-amz-metadata-directive": "REPLACE"})
    put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
    put("/locked/key", b"kept", {"x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-legal-hold": "ON",
                                 "x-amz-object-lock-retain-until-date": "2070-01-01T00:00:00Z"})


def fill_settings(minio):
    minio.ask("PUT", "/plain?policy", policy(on(allow, "s3:GetObject", "plain/headers", Principal="*")))
    minio.mc("tag", "set", "m/plain", "team=one")
    minio.mc("ilm", "rule", "add", "m/history", "--noncurrent-expire-days", "300")
    minio.mc("quota", "set", "m/history", "--size", "1GiB")
    minio.add_user("reader", "readonly")
    minio.add_user("app", [on(allow, "s3:*", "plain/*")])
    minio.add_user("member", "writeonly")
    minio.add_user("disabled", "readwrite")
    minio.mc("admin", "user", "disable", "m", "disabled")
    minio.mc("admin", "group", "add", "m", "team", "member")
    minio.mc("admin", "policy", "attach", "m", "app", "--group", "team")
    limit = minio.work / "limit.json"
    limit.write_text(policy(on(allow, "s3:GetObject", "plain/a")))
    for user, key, *more in (("app", "limited", "--policy", limit, "--name", "short", "--description", "long"),
                             ("app", "inherits"), (ROOT[0], "of-root")):
        minio.mc("admin", "user", "svcacct", "add", "m", user, "--access-key", key, "--secret-key", SECRET, *more)


def version(port, path, query):
    headers, body = s3(port, "GET", path, query, headers={"x-amz-checksum-mode": "ENABLED"})
    tags = ElementTree.fromstring(s3(port, "GET", path, query | {"tagging": ""})[1])
    ours = SSE if "x-kofn-encrypted-by-default" in map(str.lower, headers) else None  # The source had none.
    return {name: value.replace(".000Z", "Z") for name, value in headers.items()
            if COMPARED.fullmatch(name) and name != ours} | {
        "bytes": hashlib.sha256(body).hexdigest(),
        "tags": {tag.findtext("{*}Key"): tag.findtext("{*}Value") for tag in tags.iterfind(".//{*}Tag")}}


def walk(port):
    """Returns each key's versions as a client sees them, and what each access key may read."""
    found = {f"/plain/{key}": [version(port, f"/plain/{key}", {})] for key in HIDDEN}
    for bucket in ElementTree.fromstring(s3(port, "GET", "/")[1]).iterfind(".//{*}Name"):
        page = ElementTree.fromstring(s3(port, "GET", f"/{bucket.text}", {"versions": "", "encoding-type": "url"})[1])
        assert page.findtext("{*}IsTruncated") == "false"
        found[bucket.text] = []
        for item in page.iterfind("*[{*}Key]"):
            key = urllib.parse.unquote_plus(item.findtext("{*}Key"))
            query = {"versionId": item.findtext("{*}VersionId")}
            if key not in HIDDEN:
                path = f"/{bucket.text}/{key}"
                read = {} if item.tag.endswith("DeleteMarker") else version(port, path, query)
                found.setdefault(path, []).append(query | read | {"time": item.findtext("{*}LastModified")})
    for key in (None, *ACCESS_KEYS):
        found[f"access of {key}"] = [request(port, key and (key, SECRET), "GET", path)[0]
                                     for path in ("/plain/a", "/plain/headers", "/plain/clear/1", "/locked/key")]
    return found


def file_hashes(*folders):
    """Returns the time of change of everything below the folders, and the hash of each file."""
    return {path: (path.stat().st_ctime_ns, path.is_file() and hashlib.sha256(path.read_bytes()).digest())
            for folder in folders for path in (folder, *folder.rglob("*"))}


def add_root_pair(c, work):
    """An import of drives leaves this to the operator."""
    (secret := work / "root.secret").write_text(ROOT[1])
    kofn(c, "key", "create", "root", "--dialect", "minio", "--access-key", ROOT[0], "--secret-file", secret,
         "--name", "MinIO's root")


def import_drives(c, work, *words, ends=0, **variables):
    """Runs the command with MinIO's variables."""
    env = {"HOME": work, "MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1], **KMS, **variables}
    return kofn(c, "import", "--from-drives", *words, env=env, ends=ends)
