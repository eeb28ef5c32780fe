"""stock.py: stores one of everything that kofn can store, and remembers the requests that read it back."""
import base64
import concurrent.futures
import hashlib
import json
import random
import xml.etree.ElementTree
import zlib

from sse import AES, KMS, S3, client_key
from uploads import Upload, code_of
from user_keys import basic
from wire import expect

POOLS = [("default", "2+1", ""), ("rs", "4+2", ""), ("cauchy", "4+2:cauchy", ""), ("xor3p", "3+3:xor3p", "")]
# Empty, in the index, the first sizes in files at k = 2 and k = 4, several stripes, several windows.
SIZES = (0, 1, 4000, 32769, 65537, 300_007, 1_300_003)
PART = random.Random(0).randbytes(5 << 20)
UNTIL = "2099-01-01T00:00:00Z"
RETENTION = "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>2099-01-01T00:00:00.5Z</RetainUntilDate></Retention>"
TAGS = "<Tagging><TagSet><Tag><Key>Größe</Key><Value>later</Value></Tag></TagSet></Tagging>"
VERSIONING = "<VersioningConfiguration><Status>{}</Status></VersioningConfiguration>"
# For each setting of a bucket: its document, and a word that must come back.
SETTINGS = {
    "tagging": (TAGS, "Größe"),
    "encryption": (AES, "AES256"),
    "cors": ("<CORSConfiguration><CORSRule><AllowedOrigin>http://a.example</AllowedOrigin>"
             "<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>", "a.example"),
    "lifecycle": ("<LifecycleConfiguration><Rule><ID>old</ID><Filter/><Status>Enabled</Status>"
                  "<Expiration><Days>30000</Days></Expiration></Rule></LifecycleConfiguration>", "30000"),
    "ownershipControls": ("<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule>"
                          "</OwnershipControls>", "ObjectWriter"),
    "publicAccessBlock": ("<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>"
                          "</PublicAccessBlockConfiguration>", "true"),
    "policy": (json.dumps({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::BUCKET/*",
        "Condition": {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}}]}), "aws:SourceIp"),
}
PASSING_HEADERS = {"x-content-type-options",  # Earlier releases do not send it.
                   "date", "content-length", "x-amz-request-id", "x-amz-id-2", "server"}


def leaves(element, path=""):
    path += "/" + element.tag.rpartition("}")[2]
    return [leaf for child in element for leaf in leaves(child, path)] if len(element) else [(path, element.text)]


def facts(answer):
    """Returns what a program may rely on in an answer: each header and each XML element, with its values in order."""
    found = {name.lower(): value for name, value in answer.headers.items() if name.lower() not in PASSING_HEADERS}
    if answer.status >= 400:
        found["code"] = answer.code()
    elif answer.headers["Content-Type"] == "application/xml":
        for path, text in leaves(xml.etree.ElementTree.fromstring(answer.body)):
            found.setdefault(path, []).append(text)
    return found


class Probe:
    """A request that can be repeated. `want` is the whole body (bytes), a word in it (str) or None."""

    def __init__(self, path, want=None, status=200, method="GET", **request):
        self.path, self.want, self.status, self.method, self.request = path, want, status, method, request
        self.first = None

    def check(self, c, host):
        """Every answer must repeat the facts of the first one. It may add others."""
        a = c.request(self.method, self.path, host=host, **self.request)
        where = f"{self.method} {self.path[:100]} at {host.id}"
        assert a.status == self.status, (where, a)
        if self.want is not None:
            assert a.body == self.want if isinstance(self.want, bytes) else self.want.encode() in a.body, (where, a)
        now = facts(a)
        self.first = self.first or now
        changed = {name: (value, now.get(name)) for name, value in self.first.items() if now.get(name) != value}
        assert not changed, (where, changed)


class Stock:
    """What was stored through one host, under names that begin with `name`. Nothing expires before 2099."""
    data = staticmethod(random.randbytes)
    encrypted_sizes = (100, 300_007)

    def __init__(self, c, host, name):
        self.c, self.host, self.name = c, host, name
        self.probes, self.open = [], []
        # Side by side, because each change of a bucket's settings takes a second.
        with concurrent.futures.ThreadPoolExecutor(6) as threads:
            for job in [threads.submit(*job) for job in self.jobs()]:
                job.result()

    def jobs(self):
        jobs = [(self.sizes, pool) for pool, _, _ in POOLS] + [(self.setting, s) for s in SETTINGS]
        return jobs + [(f,) for f in (self.attributes, self.versions, self.locks, self.uploads, self.accounts)]

    def check(self, host):
        for probe in self.probes:
            probe.check(self.c, host)

    def ask(self, method, path, body=b"", headers=None):
        a = self.c.request(method, path, body.encode() if isinstance(body, str) else body, headers, host=self.host)
        assert a.status in (200, 204) and b"<Error>" not in a.body, (method, path, a)
        return a

    def later(self, *args, **request):
        self.probes.append(Probe(*args, **request))

    def bucket(self, name, headers=None):
        bucket = f"{self.name}-{name.lower()}"
        self.ask("PUT", f"/{bucket}", headers=headers)
        self.later(f"/{bucket}?list-type=2&encoding-type=url&fetch-owner=true", bucket)
        return bucket

    def put(self, bucket, key, size=100, headers=None, read=None):
        """Stores an object that is to stay, and returns the path that names its version."""
        path, data = self.c.path(bucket, key), self.data(size)
        version = self.ask("PUT", path, data, headers).headers["x-amz-version-id"]
        path += f"?versionId={version}" if version else ""
        self.later(path, data, headers=read)
        return path

    def sizes(self, pool):
        b = self.bucket(pool, {"x-kofn-pool": pool})
        for size in SIZES:
            self.put(b, str(size), size)

    def setting(self, name):
        b, (document, word) = self.bucket(name), SETTINGS[name]
        self.ask("PUT", f"/{b}?{name}", document.replace("BUCKET", b))
        self.later(f"/{b}?{name}", word)
        self.later(self.put(b, "k"), status=200 if name == "policy" else 403, auth=False,
                   headers={"Origin": "http://a.example"})

    def attributes(self):
        b = self.bucket("attributes", {"x-amz-acl": "public-read", "x-amz-object-ownership": "ObjectWriter"})
        self.later(f"/{b}?acl", "AllUsers")
        for key in ("k" * 1024, "ü/ +&<\x01"):
            self.put(b, key)
        path = self.put(b, "headers", headers={
            "Content-Type": "text/x-a", "Cache-Control": "no-cache", "x-amz-meta-a": "b", "x-amz-tagging": "a=first",
            "x-amz-storage-class": "STANDARD_IA", "x-amz-acl": "public-read"})
        self.later(path + "?tagging", "first")
        self.later(path + "?acl", "AllUsers")
        self.ask("PUT", f"/{b}/copy", headers={"x-amz-copy-source": path})
        self.ask("PUT", f"/{b}/copy?tagging", TAGS)
        self.later(f"/{b}/copy?tagging", "later")
        for name, digest in (("crc32", zlib.crc32(b"x").to_bytes(4, "big")), ("sha256", hashlib.sha256(b"x").digest())):
            text = base64.b64encode(digest).decode()
            self.ask("PUT", f"/{b}/{name}", b"x", {f"x-amz-checksum-{name}": text})
            self.later(f"/{b}/{name}", b"x", headers={"x-amz-checksum-mode": "ENABLED"})
            self.later(f"/{b}/{name}?attributes", text, headers={"x-amz-object-attributes": "Checksum,ETag"})
        for name, headers, read in (("s3", S3, None), ("kms", KMS, None), ("c", client_key("a"), client_key("a"))):
            for size in self.encrypted_sizes:
                self.put(b, f"sse-{name}-{size}", size, headers, read)
        self.later(f"/{b}/sse-c-100", status=400)
        for path in (f"/{b}/gone", f"/{b}-gone"):
            self.ask("PUT", path)
            self.ask("DELETE", path)
            self.later(path, status=404)

    def versions(self):
        b = self.bucket("versions")
        self.ask("PUT", f"/{b}/k", b"the null version")
        self.later(f"/{b}/k?versionId=null", b"the null version")
        self.ask("PUT", f"/{b}?versioning", VERSIONING.format("Enabled"))
        older, _ = self.put(b, "k", 70_000), self.put(b, "k")
        self.ask("PUT", older + "&tagging", TAGS)
        self.later(older + "&tagging", "later")
        killed = f"/{b}/k?versionId=" + self.ask("PUT", f"/{b}/k", b"killed").headers["x-amz-version-id"]
        for path in (killed, f"/{b}/k"):
            self.ask("DELETE", path)
            self.later(path, status=404)
        self.ask("PUT", f"/{b}?versioning", VERSIONING.format("Suspended"))
        self.put(b, "suspended")
        self.later(f"/{b}?versioning", "Suspended")
        self.later(f"/{b}?versions", "<DeleteMarker>")

    def locks(self):
        b = self.bucket("locks", {"x-amz-bucket-object-lock-enabled": "true"})
        retained = self.put(b, "retained", headers={"x-amz-object-lock-mode": "COMPLIANCE",
                                                    "x-amz-object-lock-retain-until-date": UNTIL})
        held = self.put(b, "held")
        self.ask("PUT", held + "&legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
        self.ask("PUT", f"/{b}?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"
                 "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>30000</Days></DefaultRetention></Rule>"
                 "</ObjectLockConfiguration>")
        self.later(retained + "&retention", "COMPLIANCE")
        # The release rounds this date up to a second. Sending it again must not count as shortening.
        repeated = f"/{b}/repeated?retention"
        self.ask("PUT", f"/{b}/repeated", headers={"x-amz-object-lock-mode": "COMPLIANCE",
                                                   "x-amz-object-lock-retain-until-date": UNTIL})
        self.later(repeated, method="PUT", body=RETENTION)
        self.later(held + "&legal-hold", "ON")
        self.later(f"/{b}?object-lock", "GOVERNANCE")
        for path in (retained, held, self.put(b, "by-default")):
            self.later(path, status=403, method="DELETE")

    def uploads(self):
        b = self.bucket("uploads")
        done, aborted, waiting = (Upload(self.c, b, key, S3, host=self.host) for key in ("done", "aborted", "waiting"))
        done.put(1, PART)
        for upload in (done, aborted, waiting):
            upload.put(7, b"tail")
        assert code_of(done.complete()) is None
        expect(aborted.abort(), 204)
        self.later(f"/{b}/done", PART + b"tail")
        self.later(f"/{b}/done?partNumber=2", b"tail", 206)
        self.later(f"/{b}/aborted?uploadId={aborted.id}", status=404)
        self.later(f"/{b}/waiting?uploadId={waiting.id}", "<PartNumber>7<")
        self.later(f"/{b}?uploads", waiting.id)
        self.ask("PUT", f"/{b}-open")
        for i, headers in enumerate(({}, {}, S3)):
            self.open.append(Upload(self.c, f"{b}-open", str(i), headers, host=self.host))
            self.open[-1].put(1, PART)

    def finish_upload(self, part_host, complete_host):
        """Sends the last part of an open upload through one host, and completes it through another."""
        upload = self.open.pop()
        upload.put(2, b"tail", host=part_host)
        a = upload.complete(host=complete_host)
        assert code_of(a) is None, a
        self.later(f"/{upload.bucket}/{upload.key}", PART + b"tail")

    def admin(self, method, path, **body):
        status, text = self.host.request_admin(method, "/admin/v1/" + path, json.dumps(body))
        assert status in (200, 201), (path, status, text)
        return json.loads(text)

    def accounts(self):
        self.admin("POST", "users", name=self.name, display_name="Anna Ä.")
        pairs = [self.admin("POST", "keys", user=self.name, policy=p) for p in ("readwrite", "readonly", "readwrite")]
        self.admin("PUT", "keys?access_key=" + pairs[2]["access_key"], enabled=False)
        writer, reader, disabled = (basic(p["access_key"], p["secret_key"]) for p in pairs)
        path = self.put(self.bucket("own", writer), "k", headers=writer, read=reader)
        self.later("/", "Anna Ä.", headers=writer)
        self.later(path, status=403, method="DELETE", headers=reader)
        self.later(path, status=403, headers=disabled)
