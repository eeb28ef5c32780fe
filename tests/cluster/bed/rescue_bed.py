"""rescue_bed.py: a cluster with known contents, and runs of `kofn rescue` on its drives."""
import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil

from cluster import sha256
from program import kofn
from scratch import scratch
from sse import KMS, S3, client_key
from uploads import Upload, code_of
from wire import expect

POOLS = [("default", "4+2", ""), ("cauchy", "4+2:cauchy", ", stripe_unit: 4KiB"), ("xor", "5+1:xor", ""),
         ("xor3p", "3+3:xor3p", ""), ("none", "6+0:none", ""), ("copies", "1+5", "")]
SHAPE = {"hosts": 1, "drives_per_host": 6, "pools": POOLS}
SPARE = {"default": 2, "cauchy": 2, "xor": 1, "xor3p": 2, "none": 0, "copies": 5}
SIZES = (0, 1, 4000, 40_000, 262_144, 262_145, 800_003)
SAFE = ("a", "dir/file", "ü/日本 %2F\"\\", "-rf", "_report.jsonl", "x" * 255, "deep/" * 204 + "file", "p/" * 239 + "pp")
UNSAFE = ("a/b", "a/c", "../../../out", "/abs", "dir//file", "dir/./file", ".", "..", "full/", "new\nline\x1b[2J",
          "x" * 256, "x" * 480, "x" * 481, "x" * 960, "x" * 1024, "s/", "s/~00000000", "/" * 300)
GONE = ("g", "g" * 480, "g" * 481, "g" * 1024)


def data_of(name, size=100):
    return random.Random(name).randbytes(size)


class Rescue:
    """One run. `current`, `older` and `leftovers` hold the bytes of its files, and `lost` the reasons."""

    def __init__(self, drives, *options, status=0, **kw):
        with scratch() as top:
            to = pathlib.Path(top, "a", "to")
            to.parent.mkdir()
            done = kofn("rescue", *drives, "--to", to, *options, ends=status, **kw)
            self.said = done.stdout + done.stderr
            self.lines = [json.loads(line) for line in (to / "_report.jsonl").read_bytes().splitlines()]
            self.catalog = (to / "_catalog.yaml").read_text()
            kept = [line for line in self.lines if line["state"] == "rescued"]
            for line in kept:
                path = to / line["path"]
                line["data"] = b"" if path.is_dir() else path.read_bytes()
                assert path.is_dir() or "leftover" in line or path.stat().st_mtime_ns == line["modified_ms"] * 10**6
            files = [f"{d}/{name}" for d, _, names in os.walk(top) for name in names]
            named = ["_report.jsonl", "_catalog.yaml"] + [x["path"] for x in kept if not x["path"].endswith("/")]
            assert sorted(files) == sorted(f"{to}/{name}" for name in named)
        self.current = {x["key"]: x["data"] for x in kept if "current" in x}
        self.older = [(x["key"], x["data"]) for x in kept if x["path"].startswith("_versions/")]
        self.leftovers = {x["key"]: x["data"] for x in kept if x["path"].startswith("_leftovers/")}
        self.lost = {x["key"]: x["why"] for x in self.lines if x["state"] == "lost"}
        assert len(kept) == len(self.current) + len(self.older) + sum("leftover" in x for x in kept)

    def has(self, want):
        wrong = [key for key in {*want, *self.current} if want.get(key) != self.current.get(key)]
        assert not wrong, (wrong[:10], self.said)
        return self


class Stored:
    """Fills a cluster and stops it. `stale` are copies of its drives from before the last changes."""

    def __init__(self, c, settle=lambda: None):
        """`settle` runs before each stop, and waits for the heal if the release has one."""
        self.c, self.drives, self.want = c, c.hosts[0].drives, {}
        for bucket in ("names", "many", "vault", "parts", "changes", "versions", "gone"):
            c.make_bucket(bucket)
        self.before_copy()
        settle()
        c.stop()
        self.stale = [shutil.copytree(d, c.dir / "stale" / d.name) for d in self.drives]
        c.start()
        self.after_copy()
        self.objects()
        settle()
        c.stop()
        c.cipher_keys = ("k1", "k2")  # The objects so far are to be plain.
        c.write_config(c.hosts[0])
        c.start()
        self.encrypted_objects()
        settle()
        c.stop()
        self.client_key = c.dir / "client_key"
        self.client_key.touch(mode=0o600)
        self.client_key.write_text(client_key("a")["x-amz-server-side-encryption-customer-key"])
        self.keys = ("--config", c.hosts[0].config, "--key-file", self.client_key)

    def put(self, bucket, key, data, headers=None):
        self.want.setdefault(bucket, {})[key] = data
        return expect(self.c.put(bucket, key, data, headers=headers), 200).headers["x-amz-version-id"]

    def upload(self, bucket, key, headers=None):
        upload, parts = Upload(self.c, bucket, key, headers), (data_of(key, 5 << 20), data_of("tail", 90_000))
        upload.put(1, parts[0])
        upload.put(7, b"replaced")
        upload.put(7, parts[1])
        upload.put(9, b"not listed")
        assert code_of(upload.complete([1, 7])) is None
        self.want.setdefault(bucket, {})[key] = b"".join(parts)

    def tag(self, path):
        """Makes the gateway propose the version again."""
        body = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
        expect(self.c.request("PUT", path + "?tagging", body), 200)

    def before_copy(self):
        for key in ("replaced", "deleted"):
            self.put("changes", key, data_of("old", 200_000))
        for key in GONE:
            expect(self.c.put("gone", key, b"x"), 200)
        self.put("versions", "k", b"null")
        self.put("versions", "null-killed", b"killed")
        body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        expect(self.c.request("PUT", "/versions?versioning", body), 200)
        self.put("versions", "marked", b"under a marker")
        for data in (b"first", b"second", b"killed"):
            self.killed = self.put("versions", "k", data)
            self.tag("/versions/k")

    def after_copy(self):
        self.put("changes", "replaced", data_of("new", 200_000))
        for path in ("/changes/deleted", "/versions/marked", f"/versions/k?versionId={self.killed}",
                     "/versions/null-killed?versionId=null", *(f"/gone/{key}" for key in GONE)):
            expect(self.c.request("DELETE", path), 204)
        del self.want["changes"]["deleted"]
        self.want["versions"] = {"k": b"second"}

    def objects(self):
        for pool in SPARE:
            self.c.make_bucket(pool, headers={"x-kofn-pool": pool})
            for size in SIZES:
                self.put(pool, f"{pool}-{size}", data_of(pool, size))
        for key in SAFE + UNSAFE:
            self.put("names", key, data_of(key), {"Content-Type": "text/x-a", "x-amz-meta-big": "m" * 1900})
        self.put("names", "folder/", b"")
        for i in range(200):
            self.put("many", f"{i:03}" + "-" * 200, data_of(i, 1000))
        self.upload("parts", "whole")
        Upload(self.c, "parts", "open").put(1, data_of("open", 100_000))

    def encrypted_objects(self):
        for (name, headers), size in itertools.product((("s3", S3), ("kms", KMS), ("c", client_key("a"))),
                                                       (0, 100, 600_001)):
            self.put("vault", f"{name}-{size}", data_of(name, size), headers)
        self.upload("vault", "s3-parts", S3)

    def everything(self):
        return {key: data for bucket in self.want.values() for key, data in bucket.items()}

    @contextlib.contextmanager
    def copies(self, count=6):
        with scratch() as top:
            yield [shutil.copytree(d, pathlib.Path(top, d.name)) for d in self.drives[:count]]


def whole(s):
    def state():
        return {p: (p.stat().st_ctime_ns, p.is_file() and sha256(p.read_bytes()))
                for d in s.drives for p in (d, *d.rglob("*"))}
    before = state()
    assert "damaged" not in Rescue(s.drives, *s.keys).has(s.everything()).said
    assert state() == before


def any_k(s):
    for pool, spare in SPARE.items():
        for drives in itertools.combinations(s.drives, 6 - spare):
            Rescue(drives, "--bucket", pool).has(s.want[pool])
    for bucket in ("parts", "vault"):
        Rescue(s.drives[2:], "--bucket", bucket, *s.keys).has(s.want[bucket])
    r = Rescue(s.drives[:3], "--bucket=default", status=1)
    assert "only 3 of 6 chunks" in r.lost["default-800003"] and 'lost: default "default-800003"' in r.said
    r.has({key: data for key, data in s.want["default"].items() if key not in r.lost})


def versions(s):
    Rescue(s.stale, "--bucket", "gone").has(dict.fromkeys(GONE, b"x"))
    assert not Rescue(s.stale[:5] + s.drives[5:], "--bucket", "gone", "--versions").lines
    for drives in (s.drives, s.stale[:5] + s.drives[5:]):
        r = Rescue(drives, "--bucket", "versions", "--versions").has({"k": b"second"})
        assert r.older == [("k", b"first"), ("k", b"null"), ("marked", b"under a marker")], r.older
        assert [line["key"] for line in r.lines if line["state"] == "deleted"] == ["marked"]
    assert not Rescue(s.drives, "--bucket", "versions").older
    assert not Rescue(s.stale[:2] + s.drives[2:], "--bucket", "changes", "--versions").has(s.want["changes"]).older
    assert list(Rescue(s.stale[:5] + s.drives[5:], "--bucket", "changes", status=1).has({}).lost) == ["replaced"]
