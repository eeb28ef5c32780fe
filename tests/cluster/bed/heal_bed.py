"""heal_bed.py: what the tests of heal, scrub and purge share: the status, and a store with known contents."""
import concurrent.futures
import contextlib
import random
import re
import signal
import urllib.parse

from program import kofn
from uploads import Upload, code_of
from wire import eventually, expect, running

B = "heal"
FILE = 100_000  # An object of this size has its chunks outside the index in every pool of these tests.
FILES_ONLY = "append_max: 0"  # With this setting they are files, and not entries of segments.
# A read of rows that lasts longer than purge_after fails, so a shorter time would turn a stall into a 503.
PURGE_S = 8
QUICK_PURGE = f"purge_after: {PURGE_S}s"
SIZES = (0, 1, 3000, FILE, 700_000)
VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
TAGS = "<Tagging><TagSet><Tag><Key>healed</Key><Value>yes</Value></Tag></TagSet></Tagging>"


def command(c, *args, host=0):
    return [c.binary, *args, c.hosts[host].admin.removeprefix("http://")]


def status(host):
    return host.admin_json("/admin/v1/status")


def pool(host):
    return status(host)["pools"][-1]


def drives(host):
    return {d["name"]: d for h in status(host)["hosts"] for d in h["drives"]}


def metric(host, name, label=""):
    """Returns the sum of the samples whose labels contain `label`."""
    text = host.request_admin("GET", "/metrics")[1].decode()
    return sum(float(value) for labels, value in re.findall(rf"(?m)^{name}(\{{.*\}})? (\S+)$", text) if label in labels)


def says(c, words, *args, host=0):
    """Waits until a command prints these words: a drive that answers late makes one status vague."""
    eventually(f"`kofn {' '.join(args)}` says {words}", lambda: re.search(words, kofn(c, *args, host=host)))


def logs(host, words):
    eventually(f"{host.id} logs {words}", lambda: re.search(words, host.log_text()))


def chunks_of(c, key, bucket=B):
    """Returns the host and the chunk file of each slot."""
    found = []
    for slot in c.hosts[0].admin_json(f"/admin/v1/where?bucket={bucket}&key={urllib.parse.quote(key)}")["slots"]:
        host = next(h for h in c.hosts if slot["drive"].startswith(h.id + "/"))
        files = (c.dir / slot["drive"] / "data").glob(f"*/{slot['rows'][0]['data_id']}.*")
        found.append((host, max(files, key=lambda p: p.stat().st_mtime_ns)))
    return found


def flip(path, at=4100):
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 1]))


def each(function, items):
    with concurrent.futures.ThreadPoolExecutor(12) as threads:
        return list(threads.map(function, items))


def start(c, *hosts, env=None):
    for host in hosts:
        host.start(env)
    c.wait_ready(hosts, what="read")


@contextlib.contextmanager
def away(c, *hosts, sig=signal.SIGKILL):
    for host in hosts:
        host.kill(sig)
    yield
    start(c, *hosts)


def whole(c):
    for host in c.hosts:
        c.wait_whole(host)


class Store:
    """Writes through the first host that runs, and knows what a GET of each path must return."""

    def __init__(self, c):
        self.c, self.bodies, self.headers = c, {}, {}

    @property
    def host(self):
        return next(h for h in self.c.hosts if h.alive())

    def ask(self, method, path, body=None, headers=None):
        return self.c.request(method, path, body, headers, host=self.host)

    def put(self, key, size, bucket=B, headers=None):
        path, body = self.c.path(bucket, key), random.randbytes(size)
        version = expect(self.ask("PUT", path, body, headers), 200).headers["x-amz-version-id"]
        path += f"?versionId={version}" if version else ""
        self.bodies[path] = body
        return path

    def fill(self, prefix, count, sizes=(100,), bucket=B):
        return each(lambda i: self.put(f"{prefix}{i}", sizes[i % len(sizes)], bucket), range(count))

    def delete(self, path):
        expect(self.ask("DELETE", path), 204)
        self.bodies[path] = None

    def begin(self, key, sizes, bucket=B):
        """Uploads parts. Returns the upload and their bytes."""
        upload, parts = Upload(self.c, bucket, key, host=self.host), [random.randbytes(size) for size in sizes]
        for number, part in enumerate(parts, 1):
            upload.put(number, part)
        return upload, b"".join(parts)

    def complete(self, upload, body):
        answer = upload.complete(host=self.host)
        assert code_of(answer) is None, answer
        path = self.c.path(upload.bucket, upload.key)
        self.bodies[path] = body
        return path

    def check(self):
        def read(path):
            a, body = self.ask("GET", path, headers=self.headers.get(path)), self.bodies[path]
            assert a.status == 404 if body is None else (a.status, a.body) == (200, body), f"{path}: {a}"
        each(read, self.bodies)

    def check_without(self, *hosts):
        """Once the status says "whole", everything must be readable without these hosts."""
        whole(self.c)
        with away(self.c, *hosts):
            self.check()
        whole(self.c)


@contextlib.contextmanager
def stored(shape="3 hosts", **options):
    """Yields a whole cluster with the bucket B, and its Store."""
    with running(shape, **{"server": "workers: 1", **options}) as c:
        whole(c)
        c.make_bucket(B)
        yield c, Store(c)
