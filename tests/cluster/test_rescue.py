"""test_rescue.py: `kofn rescue` gives back what a cluster stored, from drives that are few, stale or damaged."""
import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import resource
import shutil
import subprocess
import tempfile

from cluster import LONG, sha256
from test_encryption import KMS, S3, client_key
from test_multipart import Upload, code_of
from wire import eventually, expect, running

POOLS = [("default", "4+2", ""), ("cauchy", "4+2:cauchy", ", stripe_unit: 4KiB"), ("xor", "5+1:xor", ""),
         ("xor3p", "3+3:xor3p", ""), ("none", "6+0:none", ""), ("copies", "1+5", "")]
SHAPE = {"hosts": 1, "drives_per_host": 6, "pools": POOLS, "cipher_keys": ("k1", "k2")}
SPARE = {"default": 2, "cauchy": 2, "xor": 1, "xor3p": 2, "none": 0, "copies": 5}
SIZES = (0, 1, 4000, 40_000, 262_144, 262_145, 800_003)
SAFE = ("a", "dir/file", "ü/日本 %2F\"\\", "-rf", "_report.jsonl", "x" * 255, "deep/" * 204 + "file", "p/" * 239 + "pp")
UNSAFE = ("a/b", "a/c", "../../../out", "/abs", "dir//file", "dir/./file", ".", "..", "full/", "new\nline\x1b[2J",
          "x" * 256, "x" * 480, "x" * 481, "x" * 960, "x" * 1024, "s/", "s/~00000000", "/" * 300)
GONE = ("g", "g" * 480, "g" * 481, "g" * 1024)
HEADER = 4096  # of a chunk file


def data_of(name, size=100):
    return random.Random(name).randbytes(size)


def kofn(*args, **kw):
    done = subprocess.run([os.environ["KOFN_BIN"], "rescue", *args], capture_output=True, text=True, timeout=300, **kw)
    assert done.returncode in (0, 1, 2) and not re.search("Sanitizer|runtime error", done.stderr), done
    return done


class Rescue:
    """One run. `current`, `older` and `leftovers` hold the bytes of its files, and `lost` the reasons."""

    def __init__(self, drives, *options, status=0, **kw):
        with tempfile.TemporaryDirectory(prefix="kofn-test-") as top:
            to = pathlib.Path(top, "a", "to")
            to.parent.mkdir()
            done = kofn(*drives, "--to", to, *options, **kw)
            assert done.returncode == status, done
            self.said = done.stdout + done.stderr
            self.lines = [json.loads(line) for line in (to / "_report.jsonl").read_bytes().splitlines()]
            kept = [line for line in self.lines if line["state"] == "rescued"]
            for line in kept:
                path = to / line["path"]
                line["data"] = b"" if path.is_dir() else path.read_bytes()
                assert path.is_dir() or "leftover" in line or path.stat().st_mtime_ns == line["modified_ms"] * 10**6
            files = [f"{d}/{name}" for d, _, names in os.walk(top) for name in names]
            named = ["_report.jsonl"] + [line["path"] for line in kept if not line["path"].endswith("/")]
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

    def __init__(self, c):
        self.c, self.drives, self.want = c, c.hosts[0].drives, {}
        for bucket in ("names", "many", "vault", "parts", "changes", "versions", "gone"):
            c.make_bucket(bucket)
        self.before_copy()
        c.stop()
        self.stale = [shutil.copytree(d, c.dir / "stale" / d.name) for d in self.drives]
        c.start()
        self.after_copy()
        self.objects()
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
        for (name, headers), size in itertools.product((("s3", S3), ("kms", KMS), ("c", client_key("a"))),
                                                       (0, 100, 600_001)):
            self.put("vault", f"{name}-{size}", data_of(name, size), headers)
        self.upload("vault", "s3-parts", S3)
        self.upload("parts", "whole")
        Upload(self.c, "parts", "open").put(1, data_of("open", 100_000))

    def everything(self):
        return {key: data for bucket in self.want.values() for key, data in bucket.items()}

    @contextlib.contextmanager
    def copies(self, count=6):
        with tempfile.TemporaryDirectory(prefix="kofn-test-") as top:
            yield [shutil.copytree(d, pathlib.Path(top, d.name)) for d in self.drives[:count]]


def chunk_of(drive, key):
    return next(p for p in drive.glob("data/*/*.*.*") if key.encode() in p.read_bytes()[-100:])


def overwrite(path, at, data):
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(data)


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


def names(s):
    lines = {line["key"]: line for line in Rescue(s.drives, "--bucket", "names").lines}
    assert all(lines[key]["path"] == f"names/{key}" for key in (*SAFE, "folder/"))
    assert {key for key, line in lines.items() if "renamed" in line} == set(UNSAFE)
    assert lines["a"]["headers"]["content-type"] == "text/x-a"
    for prefix in ("", "a/", "1", "nothing", "x" * 480, "x" * 481, "x" * 961, "x" * 2000):
        for bucket in ("names", "many"):
            Rescue(s.drives, "--bucket", bucket, "--prefix", prefix).has(
                {key: data for key, data in s.want[bucket].items() if key.startswith(prefix)})
    assert "\x1b" not in Rescue(s.drives[:1], "--prefix", "new", status=1).said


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


def undecided(s):
    """The new rows lose their C flags, as if the gateway had died before its COMMIT."""
    old = data_of("old", 200_000)
    with s.copies(4) as drives:
        for index in (d / "index/data.mdb" for d in drives):
            index.write_bytes(re.sub(rb"(?s)((replaced|marked)\0.{16})\xc1", b"\\1\xc2", index.read_bytes()))
        r = Rescue(drives + s.stale[4:], "--bucket", "changes").has(s.want["changes"])
        assert r.older == [("replaced", old)] and "undecided writes: 1" in r.said
        assert Rescue(drives, "--prefix", "marked", status=1).has({}).older == [("marked", b"under a marker")]
        Rescue(drives[:1] + s.stale[1:], "--bucket", "changes", status=1).has({"replaced": old})


def doubted(_):
    """A row without a flag is chosen if all N drives have accepted it, but not if one has only copied it."""
    def rows():
        return [len(s["rows"]) for s in host.admin_json("/admin/v1/where?bucket=bucket&key=doubted")["slots"]]
    with running("1 host", binary=os.environ["KOFN_SWITCHES_BIN"]) as c:
        host = c.hosts[0]
        c.make_bucket("bucket")
        c.put_whole("bucket", "doubted", b"old")
        c.stop()
        host.start({"KOFN_TEST_STOP_AFTER_ACCEPTS": "3"})
        c.wait_ready()
        with contextlib.closing(c.connection(host)) as unanswered:
            unanswered.request("PUT", "/bucket/doubted", b"new", c.auth())
            eventually("the new rows", lambda: rows() == [2, 2, 2])
            host.kill()
        assert not Rescue(host.drives).has({"doubted": b"new"}).older
        # A drive that returns writes 1 in the place of the time of the row's `undecided` entry.
        index = host.drives[0] / "index/data.mdb"
        index.write_bytes(re.sub(rb"(?s)(doubted\0.{16}).{8}(?=.{19}doubted)", lambda m: m[1] + (1).to_bytes(8),
                                 index.read_bytes()))
        r = Rescue(host.drives).has({"doubted": b"new"})
        assert r.older == [("doubted", b"old")] and "undecided writes: 1" in r.said, r.said


def keys(s):
    r = Rescue(s.drives, "--bucket", "vault", "--key-file", s.c.cipher_key("k1"), status=1)
    r.has({key: data for key, data in s.want["vault"].items() if key.startswith("s3")})
    assert "`k2`" in r.lost["kms-100"] and "client's key" in r.lost["c-100"]


def damaged_chunks(s):
    key = "default-800003"
    with s.copies() as drives:
        for i, drive in enumerate(drives):  # every chunk is damaged, and no stripe more than twice
            overwrite(chunk_of(drive, key), HEADER + i // 2 * 65536, b"rotten")
        assert "damaged chunks: 1" in Rescue(drives, "--bucket", "default").has(s.want["default"]).said
        overwrite(chunk_of(drives[0], key), HEADER + 2 * 65536, b"rotten")
        assert "at byte 524288" in Rescue(drives, "--prefix", key, status=1).has({}).lost[key]
    with s.copies(4) as drives:
        chunk = chunk_of(drives[0], key)
        for path in drives[0].glob("data/*/*.*.*"):
            overwrite(path, 0, bytes(HEADER))
            os.truncate(path, path.stat().st_size - 30)
        for bucket in ("default", "parts", "vault"):
            Rescue(drives, "--bucket", bucket, *s.keys).has(s.want[bucket])
        overwrite(chunk, HEADER, b"rotten")
        Rescue(drives, "--prefix", key, status=1).has({})


def forged(s):
    """Adding the CRC's polynomial changes a unit and leaves its CRC as it is. Only the seal can tell."""
    key = "s3-600001"
    with s.copies() as drives:
        chunks = sorted((chunk_of(d, key) for d in drives), key=lambda p: p.name)
        for slot in (0, 4, 1):
            Rescue(drives, "--prefix", key, *s.keys).has({key: s.want["vault"][key]})
            old = int.from_bytes(chunks[slot].read_bytes()[HEADER + slot:][:5], "little")
            overwrite(chunks[slot], HEADER + slot, (old ^ 0x105EC76F1).to_bytes(5, "little"))
        assert "authentication" in Rescue(drives, "--prefix", key, *s.keys, status=1).has({}).lost[key]


def without_index(s):
    with s.copies(4) as drives:
        shutil.rmtree(drives[0] / "index")
        (drives[0] / "drive.id").unlink()
        r = Rescue(drives, "--bucket", "default", status=1)
        assert "no usable index" in r.said and set(r.lost) - {"default-1"} == {"default-4000", "default-40000"}
        r.has({key: data for key, data in s.want["default"].items() if key not in r.lost})
        Rescue(drives, "--bucket", "parts").has(s.want["parts"])  # though their list was inline
        Rescue(drives, "--prefix", "s3-parts", *s.keys).has({"s3-parts": s.want["vault"]["s3-parts"]})
        for drive in drives[1:]:
            (drive / "index/data.mdb").write_bytes(b"")
        r = Rescue(drives, "--prefix", "default", status=1)
        assert len(r.leftovers) == 3 and "No index is intact" in r.said
        for line in r.lines:
            want = s.want["default"][line["key"]]
            assert line["data"] == (want.ljust(line["size"], b"\0") if "padded" in line else want)
    r = Rescue(s.drives, "--leftovers", *s.keys)
    assert set(r.leftovers.values()) == {data_of("old", 200_000), data_of("open", 100_000)}, list(r.leftovers)


def damaged_index(s):
    with s.copies() as drives:
        indexes = [d / "index/data.mdb" for d in drives]
        sound = [index.read_bytes() for index in indexes]
        for seed in range(300 if LONG else 12):
            rand = random.Random(seed)
            for index, data in zip(indexes[:2], sound, strict=False):
                index.write_bytes(data[:rand.choice((len(data), len(data), rand.randrange(len(data))))])
                for _ in range(60):
                    size = rand.choice((1, 8, 512, 4096))
                    overwrite(index, rand.randrange(0, len(data), size), rand.choice((bytes, rand.randbytes))(size))
            Rescue(drives, "--bucket", "many").has(s.want["many"])
        for i, (index, data) in enumerate(zip(indexes, sound, strict=True)):  # each index loses other pages
            index.write_bytes(data)
            for found in re.finditer(b"%03d-{200}\0.{16}\1[\5\11]" % (10 + 30 * i), data, re.S):
                overwrite(index, found.start() // 4096 * 4096, bytes(4096))
        assert Rescue(drives, "--bucket", "many", status=1).has(s.want["many"]).said.count("index is damaged") == 6


def refusals(s):
    def refused(words, *args):
        done = kofn(*args)
        assert done.returncode == 2 and words in done.stderr and not to.exists(), done
    to, drive = s.c.dir / "to", s.drives[0]
    (s.c.dir / "link").symlink_to(drive / "data")
    refused("--to DIR is missing", drive)
    refused("needs a value", drive, "--to")
    refused("DIR...", "--to", to)
    refused("not empty", drive, "--to", s.c.dir)
    refused("lies in this drive", drive, "--to", s.c.dir / "link/new")
    for words, *more in (("no option", "--all"), ("twice", "--to=x"), ("same directory", f"{drive}/."),
                         ("not a drive", s.c.dir), ("No such file", to), ("vault", "--bucket", "valut"),
                         ("holds no key", "--key-file", s.c.dir / "secret_key"), ("--key-file", "--config", to)):
        refused(words, drive, "--to", to, *more)
    with running(hosts=1, pool="1+0") as other:
        refused("stop it first", *other.hosts[0].drives, "--to", to)
        other.stop()
        refused("another cluster", drive, *other.hosts[0].drives, "--to", to)
    r = Rescue(s.drives, "--bucket", "default", status=1,
               preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (500_000, 500_000)))
    assert list(r.lost) == ["default-800003"]


def memory(s):
    """An object is larger than all the memory that the process may have."""
    if not re.search(b"__[at]san_init", pathlib.Path(os.environ["KOFN_BIN"]).read_bytes()):
        Rescue(s.drives, *s.keys, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (4 << 20, 4 << 20)))


def main():
    # The chunks that are damaged here are files, and smaller ones lie in segments.
    with running(**SHAPE, settings="trash_delay: 1h\nappend_max: 64KiB") as c:
        s = Stored(c)
        for check in (whole, any_k, names, versions, undecided, keys, damaged_chunks, without_index, damaged_index,
                      forged, doubted, refusals, memory):
            check(s)
            print("ok", check.__name__, flush=True)


if __name__ == "__main__":
    main()
