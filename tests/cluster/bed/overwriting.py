"""overwriting.py: clients that overwrite keys in every way while hosts are pulled, and the questions asked afterwards.

    start(n) -> the caller pulls hosts -> ask(the others) -> write(the others) -> the hosts return -> recover()

Each key has one client, which writes through one host, so the values of a key have an order. An answer must show the
last value that was acknowledged or seen before the question, or a later one. No request is ever repeated.
"""
import functools
import hashlib
import http.client
import random
import re
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from cluster import Answer, Cluster, Host

PLAIN, VERSIONED = "overwritten", "versioned"
SMALL, MIDDLE, LARGE = 1000, 200_000, 2_200_000  # chunks in the index, in segments, and staged in files
FILLER = random.Random(0).randbytes(LARGE)
LISTS = ("", "list-type=2", "list-type=2&delimiter=/", "versions", "versions&delimiter=/", "uploads")
WAIT_S = 120

Question = Callable[[Host], object]


class Unanswered(Exception):
    """A request got a 5xx or a 409, or its connection broke. A write may still have taken effect."""


def element(name: str, answer: Answer) -> str:
    found = re.search(f"<{name}>(.*?)</{name}>", answer.body.decode())
    assert found, f"no {name} in {answer}"
    return found[1]


def request(host: Host, method: str, path: str, body: bytes | str | None = None,
            headers: dict[str, str] | None = None, may_lack: bool = False) -> Answer:
    what = f"{method} {path} at {host.id}"
    try:
        a = host.cluster.request(method, path, body, headers, host=host, timeout=WAIT_S)
    except (OSError, http.client.HTTPException) as e:
        raise Unanswered(f"{what}: {e!r}") from e
    if a.status >= 500 or a.status == 409 or (method == "POST" and a.status == 200 and a.code()):
        logged = [line for line in host.log_text().splitlines() if a.headers["x-amz-request-id"] in line]
        raise Unanswered(f"{what}: {a.status} {a.code()}: {logged[0] if logged else element('Message', a)}")
    assert a.status < 300 or (may_lack and a.status == 404), f"{what}: {a}"
    return a


class Key:
    """A key that is overwritten by PUTs. A value is an ETag without its quotes, or None for a deletion."""

    bucket = PLAIN

    def __init__(self, host: Host, kind: str, size: int) -> None:
        self.host, self.size, self.name = host, size, f"{kind}/{host.id}"
        self.path = f"/{self.bucket}/{self.name}"
        self.values: list[str | None] = []
        self.oldest = 0  # the first of the values that an answer may still show
        self.lock = threading.Lock()

    def next_body(self) -> bytes:
        return f"{self.name} {len(self.values)} ".encode() + FILLER[:self.size]

    def put(self, host: Host, headers: dict[str, str] | None = None) -> Answer:
        body = self.next_body()
        self.values.append(hashlib.md5(body).hexdigest())
        return request(host, "PUT", self.path, body, headers)

    def send(self, host: Host) -> None:
        self.put(host)

    def write(self, host: Host) -> None:
        self.send(host)
        with self.lock:
            self.oldest = len(self.values) - 1

    def shows(self, value: str | None, oldest: int, where: str) -> None:
        """`oldest` is from before the question was sent."""
        allowed = self.values[oldest:]
        assert value in allowed, f"{where} shows {value} for {self.path}, which can only hold {allowed}"
        with self.lock:
            self.oldest = max(self.oldest, oldest + allowed.index(value))

    def listed(self, etag: str | None, oldest: int, where: str) -> None:
        self.shows(etag, oldest, where)

    def etag_of(self, body: bytes) -> str:
        return hashlib.md5(body).hexdigest()

    def read(self, host: Host) -> None:
        oldest = self.oldest
        a = request(host, "GET", self.path, may_lack=True)
        self.shows(self.etag_of(a.body) if a.status == 200 else None, oldest, f"a GET at {host.id}")

    def questions(self) -> list[Question]:
        return [self.read]


class Deleted(Key):
    def send(self, host: Host) -> None:
        if self.values and self.values[-1]:
            self.values.append(None)
            request(host, "DELETE", self.path)
        else:
            self.put(host)


class Conditional(Key):
    def send(self, host: Host) -> None:
        known = self.oldest == len(self.values) - 1
        self.put(host, {"If-Match": f'"{self.values[-1]}"'} if known else None)


class InParts(Key):
    upload = ""  # the path of an upload that may be open

    def etag_of(self, body: bytes) -> str:
        return hashlib.md5(hashlib.md5(body).digest()).hexdigest() + "-1"

    def send(self, host: Host) -> None:
        if self.upload:
            request(host, "DELETE", self.upload, may_lack=True)
        self.upload = f"{self.path}?uploadId=" + element("UploadId", request(host, "POST", f"{self.path}?uploads"))
        body = self.next_body()
        etag = request(host, "PUT", f"{self.upload}&partNumber=1", body).headers["ETag"]
        self.values.append(self.etag_of(body))
        request(host, "POST", self.upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
                f"<ETag>{etag}</ETag></Part></CompleteMultipartUpload>")
        self.upload = ""

    def list_parts(self, host: Host) -> None:
        if upload := self.upload:
            request(host, "GET", upload, may_lack=True)

    def questions(self) -> list[Question]:
        return [self.read, self.list_parts]


class Versions(Key):
    """Every third write is a delete marker. Each write also deletes the versions before the last but one."""

    bucket = VERSIONED

    def __init__(self, host: Host, kind: str, size: int) -> None:
        super().__init__(host, kind, size)
        self.kept: list[tuple[str, str | None]] = []  # acknowledged ids with their values

    def send(self, host: Host) -> None:
        while len(self.kept) > 2:
            request(host, "DELETE", f"{self.path}?versionId={self.kept.pop(0)[0]}")
        if len(self.values) % 3 == 2:
            self.values.append(None)
            a = request(host, "DELETE", self.path)
        else:
            a = self.put(host)
        self.kept.append((a.headers["x-amz-version-id"], self.values[-1]))

    def read_older(self, host: Host) -> None:
        for version, etag in [v for v in self.kept if v[1]][:1]:
            a = request(host, "GET", f"{self.path}?versionId={version}", may_lack=True)
            assert (version, etag) not in self.kept or self.etag_of(a.body) == etag, f"{self.path} {version}: {a}"

    def list_own(self, host: Host) -> None:
        before = set(self.kept)
        text = request(host, "GET", f"/{self.bucket}?versions&prefix={self.name}").body.decode()
        lost = [version for version, _ in before.intersection(self.kept) if version not in text]
        assert not lost, f"the list at {host.id} lacks the versions {lost} of {self.path}"

    def questions(self) -> list[Question]:
        return [self.read, self.read_older, self.list_own]


class Tagged(Key):
    """The object stays, and its values are those of a tag."""

    query, field = "tagging", "Value"
    document = "<Tagging><TagSet><Tag><Key>n</Key><Value>{}</Value></Tag></TagSet></Tagging>"
    etag = ""

    def next_value(self) -> str:
        return str(len(self.values))

    def send(self, host: Host) -> None:
        if not self.etag:
            self.etag = request(host, "PUT", self.path, self.next_body()).headers["ETag"].strip('"')
        self.values.append(self.next_value())
        request(host, "PUT", f"{self.path}?{self.query}", self.document.format(self.values[-1]))

    def listed(self, etag: str | None, oldest: int, where: str) -> None:
        assert etag == self.etag, f"{where} shows {etag} for {self.path}, which holds {self.etag}"

    def read(self, host: Host) -> None:
        self.listed(self.etag_of(request(host, "GET", self.path).body), 0, f"a GET at {host.id}")

    def read_value(self, host: Host) -> None:
        oldest = self.oldest
        a = request(host, "GET", f"{self.path}?{self.query}")
        self.shows(element(self.field, a)[:len("2100-01-01T00:00:00")], oldest, f"?{self.query} at {host.id}")

    def questions(self) -> list[Question]:
        return [self.read, self.read_value]


class Locked(Tagged):
    """The values are ever later ends of a retention."""

    bucket, query, field = VERSIONED, "retention", "RetainUntilDate"
    document = "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{}Z</RetainUntilDate></Retention>"

    def next_value(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(4_200_000_000 + len(self.values)))


KINDS = (("small", Key, SMALL), ("middle", Key, MIDDLE), ("large", Key, LARGE), ("deleted", Deleted, SMALL),
         ("conditional", Conditional, MIDDLE), ("parts", InParts, MIDDLE), ("versions", Versions, MIDDLE),
         ("tagged", Tagged, SMALL), ("locked", Locked, SMALL))


class Clients:
    """Three clients for each kind of key, spread over the hosts. A wrong answer raises AssertionError."""

    def __init__(self, c: Cluster) -> None:
        self.c = c
        c.make_bucket(PLAIN)
        c.make_bucket(VERSIONED, headers={"x-amz-bucket-object-lock-enabled": "true"})
        self.keys = [kind(c.hosts[(3 * i + j) % len(c.hosts)], name, size)
                     for i, (name, kind, size) in enumerate(KINDS) for j in range(3)]
        self.threads: dict[Key, threading.Thread] = {}
        self.stops = threading.Event()
        self.acknowledged: list[Key] = []
        self.unanswered: list[Key] = []
        self.wrong: list[Exception] = []
        for key in self.keys:
            key.write(key.host)

    def overwrite(self, key: Key) -> None:
        try:
            while not self.stops.is_set():
                key.write(key.host)
                self.acknowledged.append(key)
        except Unanswered:
            self.unanswered.append(key)
        except Exception as e:
            self.wrong.append(e)

    def start(self, writes: int) -> None:
        """Returns when so many writes have been acknowledged. A client ends at its first write that gets none."""
        self.stops.clear()
        goal = len(self.acknowledged) + writes
        self.threads = {key: threading.Thread(target=self.overwrite, args=(key,), daemon=True) for key in self.keys}
        for thread in self.threads.values():
            thread.start()
        while len(self.acknowledged) < goal and any(thread.is_alive() for thread in self.threads.values()):
            time.sleep(0.005)

    def list_bucket(self, bucket: str, query: str, host: Host) -> None:
        oldest = {key: key.oldest for key in self.keys if key.bucket == bucket}
        text = request(host, "GET", f"/{bucket}?{query}").body.decode()
        if query in ("", "list-type=2"):
            etags = dict(re.findall(r"<Key>(.*?)</Key>.*?<ETag>(?:&quot;|\")([\w-]+)", text))
            for key, first in oldest.items():
                key.listed(etags.get(key.name), first, f"a list at {host.id}")
        elif "delimiter" in query:
            never_deleted = {key.name.split("/")[0] for key in oldest if not isinstance(key, Deleted | Versions)}
            assert all(f"<Prefix>{kind}/<" in text for kind in never_deleted), f"?{query} at {host.id} says {text}"

    def list_buckets(self, host: Host) -> None:
        text = request(host, "GET", "/").body.decode()
        assert PLAIN in text and VERSIONED in text, f"the list of buckets at {host.id} says {text}"

    def lists(self) -> list[Question]:
        return [self.list_buckets,
                *(functools.partial(self.list_bucket, b, query) for b in (PLAIN, VERSIONED) for query in LISTS)]

    @staticmethod
    def at_once(questions: list[Question], hosts: Sequence[Host]) -> list[str]:
        def unanswered(question: Question) -> str:
            try:
                question(random.choice(hosts))
            except Unanswered as e:
                return str(e)
            return ""

        with ThreadPoolExecutor(len(questions)) as threads:
            return [why for why in threads.map(unanswered, questions) if why]

    def ask(self, hosts: Sequence[Host]) -> list[str]:
        """Reads every key and asks for every kind of list, all at once and beside the writes that are still under way.
        The clients begin no further write. Returns the requests that got no answer."""
        self.stops.set()
        questions = [q for key in self.keys for q in key.questions()] + self.lists()
        return self.at_once(random.sample(questions, len(questions)), hosts)

    def write(self, hosts: Sequence[Host]) -> list[str]:
        """Writes every key once more, unless its client still waits for a host that is away. Returns the failures."""
        for key, thread in self.threads.items():
            if key.host in hosts:
                thread.join()
        return self.at_once([key.write for key, thread in self.threads.items() if not thread.is_alive()], hosts)

    def finish(self) -> None:
        """Waits for the last answers, which a paused host gives only when it is back."""
        self.stops.set()
        for thread in self.threads.values():
            thread.join()
        if self.wrong:
            raise self.wrong[0]

    def where(self, host: Host, failures: list[str]) -> str:
        """Returns what `kofn where` says of the first keys that these failures name."""
        keys = [key for key in self.keys if any(key.path in why for why in failures)][:3]
        return "".join(subprocess.run([*host.enter, self.c.binary, "where", key.bucket, key.name, host.admin],
                                      text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout
                       for key in keys)

    def recover(self) -> list[str]:
        """Waits until the hosts that are back see all others and every object has all its chunks, and then asks all
        hosts once more. Rows that were never chosen may still wait for the sweep."""
        def healed(host: Host) -> bool:
            status = host.admin_json("/admin/v1/status")
            drives = [d for h in status["hosts"] for d in h["drives"]]
            return not status["heal"]["queued"] and all(d["up"] and not d["suspect"] for d in drives)

        self.c.wait_ready()
        self.finish()
        end = time.monotonic() + WAIT_S
        with ThreadPoolExecutor(len(self.c.hosts)) as threads:
            while not all(threads.map(healed, self.c.hosts)):
                assert time.monotonic() < end, "the drives do not heal"
                time.sleep(0.05)
        return self.ask(self.c.hosts)
