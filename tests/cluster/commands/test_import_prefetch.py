"""test_import_prefetch.py: `kofn import --from-drives` asks for many files at once, so that a disk can sort them."""
import os
import subprocess

import pytest

import minio_files as files
import strace
from cluster import BINARY
from minio_volume import import_drives
from program import kofn
from wire import running

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def c():
    with running("1 host") as cluster:
        yield cluster


def drive_with(work, bucket, keys):
    return files.write(work / "data", {".minio.sys/format.json": files.FORMAT} | {
        f"{bucket}/{key}/{name}": data for key in keys
        for name, data in (("xl.meta", files.xl_meta([files.record(blocks=2)])),
                           (f"{files.DATA_DIR}/part.1", files.ABC_SHARD * 2))})


def test_files_are_asked_for_before_they_are_read(c, work):
    """The folder `deep` has more directories than one look ahead takes."""
    if why := strace.why_not():
        pytest.skip(why)
    flat, deep = [f"key{n}" for n in range(10)], [f"deep/{n}/key" for n in range(10)]
    kofn(c, "bucket", "create", "ahead")
    subprocess.run(["strace", "-f", "-yy", "-o", work / "trace", "-e", "trace=/fadvise,pread64", BINARY, "import",
                    "--from-drives", drive_with(work, "ahead", flat + deep), "--objects-only", c.hosts[0].admin],
                   env={"HOME": str(work), "PATH": os.environ["PATH"], "ASAN_OPTIONS": "detect_leaks=0"}, check=True)
    asked, read = {}, {}
    for event in strace.parse((work / "trace").read_text()):
        (read if event.call == "pread64" else asked).setdefault(event.path().partition("/ahead/")[2], event.begin)
    for keys in (flat, deep):
        assert max(asked[f"{key}/xl.meta"] for key in keys) < min(read[f"{key}/xl.meta"] for key in keys)
        assert all(asked[path] < read[path] for path in (f"{key}/{files.DATA_DIR}/part.1" for key in keys))


def test_no_key_is_lost_between_batches(c, work):
    """A batch has 512 names, and a directory gives two. Here some pairs lie in different batches."""
    keys = ["a", *(f"a-{n:03}" for n in range(300)), "a/below"]
    kofn(c, "bucket", "create", "batches")
    assert f"copied {len(keys)} " in import_drives(c, work, drive_with(work, "batches", keys), "--objects-only")
    assert c.list_keys("batches") == keys
