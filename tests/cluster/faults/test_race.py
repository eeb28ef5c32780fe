"""Clients that compete for one key get definite and consistent answers, also while a host is down.

Each layout runs each load of contention.py once, and the buckets and numbers of clients rotate.
KOFN_CONTENTION_REQUESTS=100000 runs every combination instead, with at least so many contended requests in all.
"""
import collections
import concurrent.futures
import itertools
import os

import pytest

from cluster import SWITCHES
from contention import LOADS, TAGGING, Run, gateways, make_buckets
from uploads import Upload, code_of
from wire import expect, running

pytestmark = pytest.mark.slow

REQUESTS = int(os.environ.get("KOFN_CONTENTION_REQUESTS", "0"))
LAYOUTS = {  # hosts, drives of each, pool, hosts that are down
    "one_host": (1, 3, "2+1", 0),
    "2+1": (3, 1, "2+1", 0),
    "4+2": (6, 1, "4+2", 0),
    "2+1_host_down": (3, 1, "2+1", 1),
    "4+2_host_down": (6, 1, "4+2", 1),
}
BUCKETS = ("plain", "versioned")
CROWDED_LOADS = ("upload_mixed", "overwrite", "commit", "everything", "lock")  # with 128 clients, by layout


@pytest.fixture(scope="module")
def latencies():
    seconds = []
    yield seconds
    print(f"\ntotal: {len(seconds):,} contended requests, the slowest in {max(seconds, default=0):.1f} s")


def plan(layout):
    """Returns the bucket, load, clients and requests of each run."""
    if not REQUESTS:
        shift = list(LAYOUTS).index(layout)
        return [(BUCKETS[i % 2], load, 128 if load == CROWDED_LOADS[shift] else (2, 8, 4, 32, 8)[i % 5], 30)
                for i, load in enumerate(LOADS, shift)]
    shares = {2: 1, 8: 1, 32: 2, 128: 4}  # by clients
    share = REQUESTS / (len(LAYOUTS) * len(BUCKETS) * len(LOADS) * sum(shares.values()))
    return [(bucket, load, clients, share * shares[clients])
            for bucket, load, clients in itertools.product(BUCKETS, LOADS, shares)]


@pytest.mark.parametrize("layout", LAYOUTS)
def test_contention(layout, latencies):
    """No request fails, no upload is lost, no race has two winners, and no client reads a loser's body"""
    hosts, drives, pool, down = LAYOUTS[layout]
    with running(hosts=hosts, drives_per_host=drives, pool=pool, server="workers: 2") as c:
        make_buckets(c)
        for dead in c.hosts[:down]:
            c.wait_whole()
            dead.kill()
            for host in c.hosts[down:]:
                c.wait_sight(host, [dead], up=False)
        problems = []
        for bucket, load, clients, requests in plan(layout):
            run = Run(gateways(c), bucket, load, clients, requests)
            latencies += run.latencies
            failures = [f"{count} of {len(run.latencies)}: {failure}"
                        for failure, count in collections.Counter(run.failures).items()]
            problems += [f"{bucket}/{run.key}: {text}" for text in failures + run.violations()]
        if problems:
            pytest.fail("\n".join(problems), pytrace=False)


def test_tags_beside_acl():
    """A change of the tags does not bring back the earlier ACL, nor a change of the ACL the earlier tags"""
    with running(server="workers: 2") as c, concurrent.futures.ThreadPoolExecutor(2) as pool:
        make_buckets(c)
        for i in range(60):
            bucket, key = BUCKETS[i % 2], f"key{i}"
            path = c.path(bucket, key)
            expect(c.put(bucket, key, b"x", headers={"x-amz-acl": "public-read", "x-amz-tagging": "by=old"}), 200)
            changes = [pool.submit(c.request, "PUT", f"{path}?tagging", TAGGING.format("new").encode()),
                       pool.submit(c.request, "PUT", f"{path}?acl", headers={"x-amz-acl": "private"}, host=i % 3)]
            for change in changes:
                expect(change.result(), 200)
            assert c.get(bucket, key, auth=False).status == 403, f"{path} is public again"
            assert b">new<" in expect(c.request("GET", f"{path}?tagging"), 200).body, f"{path} has its old tags again"


def test_one_register():
    """Holds and tags of one older version all succeed, and so does its deletion among them"""
    with running(server="workers: 2") as c, concurrent.futures.ThreadPoolExecutor(32) as pool:
        c.make_bucket("locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        older, _ = (expect(c.put("locked", "key", b"x"), 200).headers["x-amz-version-id"] for _ in range(2))
        target = f"/locked/key?versionId={older}"
        changes = (("legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>"), ("tagging", TAGGING.format(1)))

        def change(i):
            name, body = changes[i % 2]
            return c.request("PUT", f"{target}&{name}", body.encode(), host=i % 3)
        for answer in pool.map(change, range(128)):
            expect(answer, 200)
        late = pool.map(change, range(1, 128, 2))
        expect(c.request("DELETE", target), 204)
        assert {answer.status for answer in late} <= {200, 404}


def test_one_upload():
    """A repeated completion gets 200, also with If-None-Match, and one that lists other parts never does"""
    with running() as c, concurrent.futures.ThreadPoolExecutor(3) as pool:
        c.make_bucket("plain")
        for i in range(10):
            upload = Upload(c, "plain", f"key{i}")
            upload.put(1, b"one")
            upload.put(2, b"two")
            jobs = [pool.submit(upload.complete, [1], {"if-none-match": "*"}, host=host) for host in range(3)]
            assert [code_of(job.result()) for job in jobs] == [None] * 3
            assert code_of(upload.complete([2])) == "NoSuchUpload"


def test_queue_has_all_buffers():
    """A completion that has the key's latch does not wait for the buffers of the writers behind it"""
    with running(hosts=1, drives_per_host=3, pool="2+1", server="workers: 1\nbuffer_bytes: 4MiB") as c:
        c.make_bucket("plain")
        expect(c.put("plain", "key", b"x"), 200)
        uploads = [Upload(c, "plain", "key") for _ in range(12)]
        for upload in uploads:
            upload.put(1, b"one")

        def write(i):
            exists = {"if-match": "*"}
            if i % 16 == 8:
                return uploads[i // 16].complete(headers=exists)
            return c.put("plain", "key", bytes(120_000), headers=exists)
        with concurrent.futures.ThreadPoolExecutor(64) as pool:
            assert {code_of(answer) for answer in pool.map(write, range(16 * len(uploads)))} == {None}


def test_the_race_can_fail():
    """Without the promise round the same checks find two winners"""
    with running(binary=SWITCHES, env={"KOFN_TEST_SKIP_PROMISE": "1"}) as c:
        c.make_bucket("plain")
        runs = (Run(gateways(c), "plain", "commit", 32, 200) for _ in range(50))
        assert any("two winners" in text for run in runs for text in run.violations())
