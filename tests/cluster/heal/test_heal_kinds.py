"""test_heal_kinds.py: everything that a drive can hold is healed, in every kind of pool."""
import shutil

import pytest

import remains
import segment_file
from heal_bed import FILE, SIZES, TAGS, VERSIONING, B, away, stored, whole
from program import kofn
from sse import KMS, S3, client_key
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

POOLS = ("2+2:reed_sol_van", "2+2:reed_sol_van", "2+2:cauchy", "3+3:xor3p", "3+1:xor", "2+1:xor", "1+2")


def same_rows(c):
    """A read cannot show that a drive has a row without data, because one other drive's row is enough for it."""
    eventually("all drives have as many rows",
               lambda: len({len(remains.index_of(h.drives[0])["row"]) for h in c.hosts}) == 1)


def test_kinds():
    """Parts, versions, sealed objects, long keys, documents and users are healed, and are copied to a new index"""
    with stored(cipher_keys=("k1", "k2")) as (c, store):
        n1, n2, n3 = c.hosts
        with away(c, n3):
            c.make_bucket("versions")
            expect(store.ask("PUT", "/versions?versioning", VERSIONING), 200)
            versions = [store.put("v", size, "versions") for size in SIZES]
            store.delete(versions[2])
            store.delete("/versions/v")
            for tagged in (f"/{B}?tagging", store.put("tagged", FILE) + "?tagging", versions[3] + "&tagging"):
                assert store.ask("PUT", tagged, TAGS).status in (200, 204)
                store.bodies[tagged] = expect(store.ask("GET", tagged), 200).body
            for size in SIZES:
                store.put(f"{size:ü>500}".ljust(500 + 24 + len(str(size)), "/"), size)
                store.put(f"s3-{size}", size, headers=S3)
                store.put(f"kms-{size}", size, headers=KMS)
                store.headers[store.put(f"own-{size}", size, headers=client_key("a"))] = client_key("a")
            store.put("v" * 1024, FILE, "versions")
            store.complete(*store.begin("p" * 1024, (5 << 20, 10)))
            uploads = [store.begin(f"open{i}", (FILE,)) for i in range(2)]
            kofn(c, "user", "add", "anna")
        whole(c)
        same_rows(c)
        with away(c, n1):
            store.complete(*uploads[0])
            store.check()
        whole(c)
        with away(c, n2):
            shutil.rmtree(n2.drives[0] / "index")
        whole(c)
        same_rows(c)
        with away(c, n1):
            store.complete(*uploads[1])
            store.check()
            assert "anna" in kofn(c, "user", "list", host=1)


def chunk_bytes(host):
    found = {p.name: p.read_bytes()[4096:] for d in host.drives for p in d.glob("data/*/*.*.*")}
    found |= {entry.name: entry.read() for d in host.drives for entry in segment_file.of_drive(d)}
    return {name.rpartition(".")[0]: units[:16_000] for name, units in found.items()}


def test_pools():
    """Pools of equal and different techniques, with more drives than k+m, heal from the queue and from a scrub"""
    shapes = [(f"pool{i}" if i else "default", shape, "") for i, shape in enumerate(POOLS)]
    with stored(hosts=7, pools=shapes) as (c, store):
        with away(c, c.hosts[3]):
            for name, _, _ in shapes:
                c.make_bucket(name, headers={"x-kofn-pool": name})
                store.fill("k", 10, (0, 1, 3000, FILE, 300_001), name)
        store.check_without(c.hosts[0])
        for host, loses_index in ((c.hosts[1], False), (c.hosts[2], True)):
            before = chunk_bytes(host)
            with away(c, host):
                for drive in host.drives:
                    for path in drive.glob("data/*/*"):
                        path.unlink()
                if loses_index:
                    shutil.rmtree(host.drives[0] / "index")
            whole(c)
            kofn(c, "scrub", "start", "--wait")
            whole(c)
            after = chunk_bytes(host)
            assert before and before.keys() == after.keys(), before.keys() ^ after.keys()
            assert before == after
        store.check_without(c.hosts[3])
