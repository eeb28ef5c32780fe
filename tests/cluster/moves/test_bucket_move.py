"""test_bucket_move.py: a bucket that has moved to another pool answers everything as it did before."""
import base64
import hashlib
import random
import re

import pytest

from heal_bed import FILE, SIZES, TAGS, B, away, whole
from move_bed import blobs, move, pooled
from program import kofn
from sse import S3, client_key
from uploads import Upload
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(25)]

V = "versions"
HOLD = "<LegalHold><Status>ON</Status></LegalHold>"
RETAINED = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z"}
PART = 5 << 20


def put_summed(store, path, text, headers=None):
    md5 = base64.b64encode(hashlib.md5(text.encode()).digest()).decode()
    return expect(store.ask("PUT", path, text, {"Content-MD5": md5, **(headers or {})}), 200)


def answers(store, paths):
    found = {path: store.ask("GET", path, headers=store.headers.get(path)) for path in paths}
    return {path: (a.status, a.code() or a.body,
                   {k: v for k, v in a.headers.items() if not re.search("(?i)^date|request-id|id-2", k)})
            for path, a in found.items()}


def ranges(store):
    for path, body in store.bodies.items():
        for _ in range(3 if body else 0):
            first, last = sorted(random.choices(range(len(body)), k=2))
            a = store.ask("GET", path, headers={"Range": f"bytes={first}-{last}", **store.headers.get(path, {})})
            assert (a.status, a.body) == (206, body[first:last + 1]), (path, first, last, a)


def fill(store, prefix):
    """Writes one of everything. Returns the versions that are locked, and further paths to compare."""
    versions = [store.put(prefix, size, V, {"x-amz-meta-size": str(size)}) for size in SIZES]
    store.delete(versions[2])
    store.delete(f"/{V}/{prefix}")
    put_summed(store, versions[3] + "&tagging", TAGS)
    put_summed(store, versions[1] + "&legal-hold", HOLD)
    kept = put_summed(store, f"/{V}/{prefix}-kept", "kept", RETAINED).headers["x-amz-version-id"]
    tagged = store.put(prefix.ljust(1024, "k"), FILE, V, {"x-amz-tagging": "a=b"})
    for size in SIZES:
        store.put(f"{prefix}-s3-{size}", size, V, S3)
        store.headers[store.put(f"{prefix}-own-{size}", size, V, client_key("a"))] = client_key("a")
    store.complete(*store.begin(f"{prefix}-parts", (FILE,), V))
    store.begin(f"{prefix}-aborted", (10,), V)[0].abort()
    locked = [versions[1], f"/{V}/{prefix}-kept?versionId={kept}"]
    return locked, [versions[3] + "&tagging", tagged + "&tagging", locked[1] + "&retention"]


def test_everything():
    """Versions, markers, locks, tags, sealed objects, parts and uploads pass through three pools and back"""
    with pooled() as (c, store):
        c.make_bucket(V, headers={"x-amz-bucket-object-lock-enabled": "true"})
        store.put("stays", FILE)
        others = blobs(c)
        upload, parts = Upload(c, V, "mixed", headers=S3), [random.randbytes(size) for size in (PART, PART + 1, FILE)]
        locked, paths = [], [f"/{V}?versions", f"/{V}?uploads", f"/{V}/mixed?uploadId={upload.id}"]
        for number, (pool, slots) in enumerate((("wide", 6), ("copies", 3), ("default", 3)), 1):
            more = fill(store, pool)
            page = store.ask("GET", f"/{V}?list-type=2&max-keys=1").body.decode()
            token = re.findall("<NextContinuationToken>(.*?)<", page)
            locked += more[0]
            paths += [*more[1], f"/{V}?list-type=2&continuation-token={token[0]}"]
            upload.put(number, parts[number - 1])  # Each part is sealed in another shape.
            if number == len(parts):
                store.complete(upload, b"".join(parts))
            before, old = answers(store, [*paths, *store.bodies]), blobs(c) - others
            move(c, pool, V)
            for path, answer in answers(store, before).items():
                assert answer == before[path], f"{path}: {str(answer)[-2000:]} was {str(before[path])[-2000:]}"
            ranges(store)
            where = c.hosts[0].admin_json(f"/admin/v1/where?bucket={V}&key={pool}-parts")
            assert (where["pool"], len(where["slots"])) == (pool, slots), where
        eventually("the old chunks are gone", lambda: not blobs(c) & old)
        assert answers(store, before) == before, "something has gone with the old instance"
        for path in locked:
            expect(store.ask("DELETE", path), 403)
        whole(c)
        with away(c, c.hosts[2]):
            store.check()
            assert V not in kofn(c, "lost", "list", "--json")
        assert f"{B}: pool default" in kofn(c, "bucket", "status")
