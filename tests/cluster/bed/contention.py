"""contention.py: clients that compete for one key, at kofn or at any other S3 store.

    run = Run(store, "bucket", "swap", clients=8, requests=100)
    assert not run.failures and not run.violations()

A failure is a request without a definite answer: a 5xx, a 409, a lost upload or a broken connection. No client retries
one. A violation is an answer that contradicts the others. Each body is unique, so its ETag names it in the history.
"""
import base64
import collections
import concurrent.futures
import contextlib
import hashlib
import http.client
import itertools
import random
import re
import threading
import time
import types
import urllib.parse

from cluster import Answer
from linear import Op, TooHard, linearizable
from sign import UNSIGNED, Signed

# Each load is a method of Client, which makes one turn.
PORTABLE_LOADS = ("commit", "lock", "swap", "overwrite", "mixed", "multipart", "upload_mixed", "tags")
LOADS = (*PORTABLE_LOADS, "upload_swap", "deletes", "versions", "attributes", "everything")
TIMEOUT_S = 120
SEARCH_CLIENTS_MAX = 8  # With more, the search for a linearization takes too long.
SIZES = (2000, 2000, 2000, 150_000)  # in the index, and in chunks
TAGGING = "<Tagging><TagSet><Tag><Key>by</Key><Value>{}</Value></Tag></TagSet></Tagging>"
ETAG = rb"<ETag>[^<]*?([0-9a-f]{32}(?:-1)?)"
ABSENT = "absent"  # the condition If-None-Match: *
OK, REFUSED, NO_KEY, NO_VERSION = "OK", "PreconditionFailed", "NoSuchKey", "NoSuchVersion"
_serial = itertools.count()


def gateways(c):
    """Returns the running hosts of a Cluster as a store for Run."""
    return types.SimpleNamespace(hosts=[h for h in c.hosts if h.alive()], access_key=c.access_key,
                                 secret_key=c.secret_key)


def make_buckets(c):
    """Makes the buckets `plain` and `versioned`, which allow ACLs."""
    for bucket in ("plain", "versioned"):
        c.make_bucket(bucket, headers={"x-amz-object-ownership": "ObjectWriter"})
    answer = c.request("PUT", "/versioned?versioning",
                       "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    assert answer.status == 200, answer


def etag_of(body, multipart=False):
    digest = hashlib.md5(body)
    return hashlib.md5(digest.digest()).hexdigest() + "-1" if multipart else digest.hexdigest()


def find_all(pattern, answer):
    return [found.decode() for found in re.findall(pattern, answer.body)]


class Client:
    def __init__(self, run, index):
        self.run, self.index, self.key = run, index, run.key
        self.host = index % len(run.store.hosts)
        host = run.store.hosts[self.host]
        self.connection = http.client.HTTPConnection(host.address, host.s3_port, timeout=TIMEOUT_S)
        self.random = random.Random(f"{run.key} {index}")
        self.written = set()

    def exchange(self, method, target, body, headers):
        path, _, query = f"/{self.run.bucket}/{target}".partition("?")
        request = Signed(self.run.store, method, path, urllib.parse.parse_qsl(query, keep_blank_values=True), headers,
                         host=self.host).sign(UNSIGNED)
        try:
            self.connection.request(method, request.target, body, request.headers)
            response = self.connection.getresponse()
            answer = Answer(response.status, response.headers, response.read())
        except (OSError, http.client.HTTPException) as e:
            answer = Answer(0, {}, repr(e).encode())
        # After it has refused a body, MinIO closes the connection without saying so.
        if answer.status == 0 or (answer.status >= 400 and answer.headers.get("Server") == "MinIO"):
            self.connection.close()
        return answer

    def ask(self, method, target, body=None, headers=None, errors=(), contended=True):
        """The answer's `outcome` is OK, one of `errors`, or None after a failure."""
        start = time.monotonic()
        answer = self.exchange(method, target, body, headers)
        answer.span = start, time.monotonic()
        answer.outcome = answer.code() or {200: OK, 204: OK, 404: NO_KEY}.get(answer.status)
        if contended:
            self.run.latencies.append(answer.span[1] - start)
        if answer.outcome not in (OK, *errors):
            words = [method, *re.findall(r"\?([\w-]+)", target), *(h for h in headers or () if h.startswith("if-"))]
            message = find_all(rb"<Message>(.*?)<", answer) or [answer.body[:100].decode(errors="replace")]
            self.run.failures.append((" ".join(words), answer.status, answer.outcome, message[0]))
            answer.outcome = None
        return answer

    def record(self, answer, kind, value):
        self.run.histories[self.key].append(Op(*answer.span, kind, value, answer.outcome is not None))

    # ---- requests ----

    def read(self, method="GET"):
        """Returns the key's ETag, or ABSENT if it has none or the request fails."""
        answer = self.ask(method, self.key, errors=[NO_KEY])
        etag = answer.headers["ETag"].strip('"') if answer.outcome == OK else None
        if etag and method == "GET":
            assert etag == etag_of(answer.body, "-" in etag), f"{self.key}: {etag} came with {answer.body[:60]}"
        if etag:
            self.run.version_ids[etag] = answer.headers.get("x-amz-version-id", "null")
        if answer.outcome:
            self.record(answer, "read", etag)
        return etag or ABSENT

    def list(self):
        answer = self.ask("GET", f"?list-type=2&prefix={self.key}")
        if answer.outcome:
            (etag,) = find_all(ETAG, answer) or [None]
            self.record(answer, "read", etag)

    def write(self, method, query, body, etag, condition):
        """`etag` is the new value, or None for a delete. `condition` is None, ABSENT or an ETag."""
        if condition is None:
            headers, errors, effect, refusal = {}, [], ("write", etag), None
        elif condition == ABSENT:
            headers, errors, effect, refusal = {"if-none-match": "*"}, [REFUSED], ("create", etag), ("exists", None)
        else:
            headers, errors = {"if-match": f'"{condition}"'}, [REFUSED, NO_KEY]
            effect, refusal = ("swap", (condition, etag)), ("differs", condition)
        self.written.add(etag)
        answer = self.ask(method, self.key + query, body, headers, errors)
        self.record(answer, *{REFUSED: refusal, NO_KEY: ("read", None)}.get(answer.outcome, effect))
        return answer.outcome

    def new_body(self):
        return f"{self.key} {next(_serial)}".encode().ljust(self.random.choice(SIZES))

    def put(self, condition=None):
        body = self.new_body()
        return self.write("PUT", "", body, etag_of(body), condition)

    def delete(self, condition=None, query=""):
        self.write("DELETE", query, None, None, condition)

    def upload(self, conditional=False):
        """A refused completion must leave its upload, which the client completes again and then aborts."""
        body = self.new_body()
        begun = self.ask("POST", f"{self.key}?uploads", contended=False)
        query = "?uploadId=" + "".join(find_all(rb"<UploadId>(.*?)<", begun))
        if not begun.outcome or not self.ask("PUT", f"{self.key}{query}&partNumber=1", body, contended=False).outcome:
            return
        parts = (f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag_of(body)}</ETag></Part>"
                 "</CompleteMultipartUpload>").encode()
        for _ in range(2):
            condition = self.read() if conditional else None
            if self.write("POST", query, parts, etag_of(body, multipart=True), condition) in (OK, None):
                return
        self.ask("DELETE", self.key + query, contended=False)

    def tag(self, errors=()):
        body = TAGGING.format(self.index).encode()
        md5 = base64.b64encode(hashlib.md5(body).digest()).decode()
        self.ask("PUT", f"{self.key}?tagging", body, {"content-md5": md5}, errors)

    # ---- loads ----

    def commit(self):
        """A table's log: the client that creates the next number has committed."""
        number = self.run.committed + 1
        self.key = f"{self.run.key}/{number}"
        if self.put(ABSENT):
            self.run.committed = max(self.run.committed, number)

    def lock(self):
        """A lock file: its owner deletes it, and the others read it."""
        if self.put(ABSENT) == OK or self.read() in self.written:
            self.delete()

    def swap(self):
        self.put(self.read())

    def overwrite(self):
        self.put()
        self.read()

    def mixed(self):
        (self.swap if self.index % 2 else self.overwrite)()

    def multipart(self):
        self.upload()
        self.read()

    def upload_mixed(self):
        (self.swap if self.index % 2 else self.multipart)()

    def tags(self):
        self.put()
        self.tag()

    def upload_swap(self):
        self.upload(conditional=True)

    def deletes(self):
        etag = self.read("HEAD")
        write = self.put if etag == ABSENT else self.random.choice([self.put, self.delete])
        write(self.random.choice([etag, None]))

    def versions(self):
        """Each client adds a version, and deletes the newest by its id."""
        self.random.choice([self.put, self.swap])()
        if (etag := self.read()) == ABSENT:
            return
        condition, query = self.random.choice([etag, None]), f"?versionId={self.run.version_ids[etag]}"
        if not self.run.versioned:
            self.delete(condition, query)
            return
        headers, errors = ({"if-match": f'"{etag}"'}, [NO_VERSION]) if condition else ({}, [])
        answer = self.ask("DELETE", self.key + query, None, headers, errors)
        self.record(answer, "remove if" if condition and answer.outcome == OK else "remove", etag)

    def attributes(self, errors=()):
        acl = {"x-amz-acl": self.random.choice(["private", "public-read"])}
        self.random.choice([lambda: self.tag(errors),
                            lambda: self.ask("DELETE", f"{self.key}?tagging", errors=errors),
                            lambda: self.ask("PUT", f"{self.key}?acl", headers=acl, errors=errors),
                            self.read, self.list])()

    def everything(self):
        self.random.choice([self.swap, self.overwrite, self.multipart, self.upload_swap, self.deletes, self.list,
                            lambda: self.attributes([NO_KEY, "MethodNotAllowed"])])()


def writes_of(history):
    """Returns (operation, new value) for each write that was not refused."""
    return [(op, op.value[1] if op.kind == "swap" else op.value) for op in history
            if op.kind in ("write", "create", "swap")]


def double_winners(history, reverts):
    """`reverts` says that versions are removed, so that an older value can become the newest again."""
    won = collections.Counter(op.value if reverts else op.value[0] for op in history
                              if op.sure and op.kind == ("remove if" if reverts else "swap"))
    yield from (f"{count} winners with If-Match {etag}" for etag, count in won.items() if count > 1)
    deletes = [op for op, value in writes_of(history) if value is None]
    for earlier, end in enumerate(sorted(op.end for op in history if op.sure and op.kind == "create")):
        if not reverts and earlier > sum(op.start < end for op in deletes):
            yield "two winners with If-None-Match"


def wrong_reads(history, reverts):
    """A value that a read returns or an If-Match finds must have been written, and not yet replaced."""
    writes = writes_of(history)
    for op in history:
        if not op.sure or op.kind not in ("read", "swap", "create"):
            continue
        seen = op.value if op.kind == "read" else op.value[0] if op.kind == "swap" else None
        ends = [w.end if w.sure else op.end for w, value in writes if value == seen and w.start < op.end]
        written = max(ends, default=0)
        if reverts:
            later = [w for w in history if w.kind.startswith("remove") and w.value == seen]
        else:
            later = [w for w, _ in writes if w.start > written]
        if seen and not ends:
            yield f"{op} has seen a loser's body"
        elif any(w.sure and w.end < op.start for w in later):
            yield f"{op} has seen a stale value"


class Run:
    """Runs a load on a new key, until each client has had a turn and all have sent `requests` contended requests."""

    def __init__(self, store, bucket, load, clients, requests):
        """`store` has `access_key`, `secret_key`, and `hosts` with `address` and `s3_port`."""
        self.store, self.bucket, self.clients = store, bucket, clients
        self.key, self.versioned = f"{next(_serial)}-{load}-x{clients}", bucket == "versioned"
        self.histories, self.version_ids, self.committed = collections.defaultdict(list), {}, 0
        self.latencies = []  # in seconds, of each contended request
        self.failures = []  # (request, status, code, message)
        self.linearized = 0  # keys for which violations() has found an order
        if load not in ("commit", "lock"):
            with self.alone() as client:
                client.put()
        together = threading.Barrier(clients)

        def work(index):
            client = Client(self, index)
            with contextlib.closing(client.connection):
                together.wait(TIMEOUT_S)
                getattr(client, load)()
                while len(self.latencies) < requests:
                    getattr(client, load)()
        with concurrent.futures.ThreadPoolExecutor(clients) as pool:
            list(pool.map(work, range(clients)))
        with self.alone() as client:
            for key in list(self.histories):
                client.key = key
                client.read()

    @contextlib.contextmanager
    def alone(self):
        """Yields a client whose requests do not count as contended."""
        client, count = Client(self, self.clients), len(self.latencies)
        with contextlib.closing(client.connection):
            yield client
        del self.latencies[count:]

    def listed_versions(self):
        etags, after = [], ""
        with self.alone() as client:
            while True:
                page = client.ask("GET", f"?versions&prefix={self.key}{after}")
                assert page.outcome, page
                etags += find_all(ETAG, page) + [None] * page.body.count(b"<DeleteMarker>")
                if b"<IsTruncated>true" not in page.body:
                    return collections.Counter(etags)
                after = "&key-marker={}&version-id-marker={}".format(*find_all(rb"<Next\w+Marker>(.*?)<", page))

    def wrong_versions(self):
        """Each acknowledged write must have left one version, and a refused write none."""
        history = [op for ops in self.histories.values() for op in ops]
        removed = {op.value for op in history if op.kind.startswith("remove")}
        wanted = collections.Counter(value for _, value in writes_of(history) if value not in removed)
        if (listed := self.listed_versions()) != wanted:
            yield f"missing versions: {dict(wanted - listed)}, surplus versions: {dict(listed - wanted)}"

    def violations(self):
        found = list(self.wrong_versions()) if self.versioned and not self.failures else []
        for key, history in self.histories.items():
            reverts = any(op.kind.startswith("remove") for op in history)
            found += [f"{key}: {text}" for text in (*double_winners(history, reverts), *wrong_reads(history, reverts))]
            if not reverts and (self.clients <= SEARCH_CLIENTS_MAX or sum(op.kind == "write" for op in history) <= 1):
                with contextlib.suppress(TooHard):
                    if linearizable(history):
                        self.linearized += 1
                    else:
                        found.append(f"{key} is not linearizable: {sorted(history, key=lambda op: op.start)}")
        return found
