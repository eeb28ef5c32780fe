"""test_rescue.py: `kofn rescue` gives back what a cluster stored, from drives that are few, stale or damaged."""
import contextlib
import os
import pathlib
import random
import re
import resource
import shutil

import pytest

import log_file
from cluster import BINARY, LONG, SWITCHES
from program import kofn
from rescue_bed import SAFE, SHAPE, UNSAFE, Rescue, Stored, any_k, data_of, versions, whole
from wire import eventually, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]

HEADER = 4096  # of a chunk file


def chunk_of(drive, key):
    return next(p for p in drive.glob("data/*/*.*.*") if key.encode() in p.read_bytes()[-100:])


def overwrite(path, at, data):
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(data)


def edit_index(drive, pattern, replacement):
    tree = drive / "index/data.mdb"
    tree.write_bytes(re.sub(pattern, replacement, tree.read_bytes()))
    log_file.edit(drive / "index/log", lambda body: re.sub(pattern, replacement, body))


@pytest.fixture(scope="module")
def s():
    # The chunks that are damaged here are files, and smaller ones lie in segments.
    with running(**SHAPE, settings="trash_delay: 1h\nappend_max: 64KiB") as c:
        yield Stored(c, c.wait_whole)


def test_whole(s):
    whole(s)


def test_any_k(s):
    any_k(s)


def test_names(s):
    lines = {line["key"]: line for line in Rescue(s.drives, "--bucket", "names").lines}
    assert all(lines[key]["path"] == f"names/{key}" for key in (*SAFE, "folder/"))
    assert {key for key, line in lines.items() if "renamed" in line} == set(UNSAFE)
    assert lines["a"]["headers"]["content-type"] == "text/x-a"
    for prefix in ("", "a/", "1", "nothing", "x" * 480, "x" * 481, "x" * 961, "x" * 2000):
        for bucket in ("names", "many"):
            Rescue(s.drives, "--bucket", bucket, "--prefix", prefix).has(
                {key: data for key, data in s.want[bucket].items() if key.startswith(prefix)})
    assert "\x1b" not in Rescue(s.drives[:1], "--prefix", "new", status=1).said


def test_versions(s):
    versions(s)


def test_undecided(s):
    """The new rows lose their C flags, as if the gateway had died before its COMMIT."""
    old = data_of("old", 200_000)
    with s.copies(4) as drives:
        for drive in drives:
            edit_index(drive, rb"(?s)((replaced|marked)\0.{16})\xc1", b"\\1\xc2")
        r = Rescue(drives + s.stale[4:], "--bucket", "changes").has(s.want["changes"])
        assert r.older == [("replaced", old)] and "undecided writes: 1" in r.said
        assert Rescue(drives, "--prefix", "marked", status=1).has({}).older == [("marked", b"under a marker")]
        Rescue(drives[:1] + s.stale[1:], "--bucket", "changes", status=1).has({"replaced": old})


def test_keys(s):
    r = Rescue(s.drives, "--bucket", "vault", "--key-file", s.c.cipher_key("k1"), status=1)
    r.has({key: data for key, data in s.want["vault"].items() if key.startswith("s3")})
    assert "`k2`" in r.lost["kms-100"] and "client's key" in r.lost["c-100"]


def test_damaged_chunks(s):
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


def test_without_index(s):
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


def test_damaged_index(s):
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


def test_forged(s):
    """Adding the CRC's polynomial changes a unit and leaves its CRC as it is. Only the seal can tell."""
    key = "s3-600001"
    with s.copies() as drives:
        chunks = sorted((chunk_of(d, key) for d in drives), key=lambda p: p.name)
        for slot in (0, 4, 1):
            Rescue(drives, "--prefix", key, *s.keys).has({key: s.want["vault"][key]})
            old = int.from_bytes(chunks[slot].read_bytes()[HEADER + slot:][:5], "little")
            overwrite(chunks[slot], HEADER + slot, (old ^ 0x105EC76F1).to_bytes(5, "little"))
        assert "authentication" in Rescue(drives, "--prefix", key, *s.keys, status=1).has({}).lost[key]


def test_doubted():
    """A row without a flag is chosen if all N drives have accepted it, but not if one has only copied it."""
    def rows():
        return [len(s["rows"]) for s in host.admin_json("/admin/v1/where?bucket=bucket&key=doubted")["slots"]]
    with running("1 host", binary=SWITCHES) as c:
        host = c.hosts[0]
        c.make_bucket("bucket")
        c.put_whole("bucket", "doubted", b"old")
        c.stop()
        host.start({"KOFN_TEST_STOP_AFTER_ACCEPTS": "3", "KOFN_TEST_NO_SWEEP": "1"})
        c.wait_ready()
        with contextlib.closing(c.connection(host)) as unanswered:
            unanswered.request("PUT", "/bucket/doubted", b"new", c.auth())
            eventually("the new rows", lambda: rows() == [2, 2, 2])
            host.kill()
        assert not Rescue(host.drives).has({"doubted": b"new"}).older
        # A drive that returns writes 1 in the place of the time of the row's `undecided` entry.
        edit_index(host.drives[0], rb"(?s)(doubted\0.{16}).{8}(?=.{19}doubted)", lambda m: m[1] + (1).to_bytes(8))
        r = Rescue(host.drives).has({"doubted": b"new"})
        assert r.older == [("doubted", b"old")] and "undecided writes: 1" in r.said, r.said


def test_refusals(s):
    def refused(words, *args):
        done = kofn("rescue", *args, ends=None)
        assert done.returncode == 2 and words in done.stderr and not to.exists(), done
    to, drive = s.c.dir / "to", s.drives[0]
    (s.c.dir / "link").symlink_to(drive / "data")
    refused("--to DIR is missing", drive)
    refused("needs a value", drive, "--to")
    refused("DIR...", "--to", to)
    refused("not empty", drive, "--to", s.c.dir)
    refused("is inside this drive", drive, "--to", s.c.dir / "link/new")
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


def test_memory(s):
    """An object is larger than all the memory that the process may have."""
    if not re.search(b"__[at]san_init", pathlib.Path(BINARY).read_bytes()):
        Rescue(s.drives, *s.keys, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (4 << 20, 4 << 20)))
