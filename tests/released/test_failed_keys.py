"""test_failed_keys.py: keys that failed to replicate survive the upgrade, with their pending DELETEs."""
import contextlib
import json

import release
import sites
from cluster import Cluster
from program import kofn
from scratch import scratch
from upgrading import upgrade_all
from wire import eventually, expect, running

OLD = {"x-kofn-import-time": "2020-01-01T00:00:00.000Z"}
COUNTS = {"few": 3, "many": 30}  # Of each kind of failure. The release names 20 keys, and hashes the others.


def keys(bucket, kind):
    return [f"bad-{kind}{n:02}" for n in range(COUNTS[bucket])]


def check_failing(c, host):
    """At no moment may the host vouch for a failed key."""
    def counted(bucket):
        target = sites.targets(host, bucket)[0]
        assert target["refused"], target
        for key in keys(bucket, "put"):
            assert c.head(bucket, key, host=host).headers["x-amz-replication-status"] != "COMPLETED"
        return target["refused"] == 2 * COUNTS[bucket]

    for bucket in COUNTS:
        eventually(f"the count of {bucket} at {host.id}", lambda bucket=bucket: counted(bucket))
        kofn(host, "replicate", "wait", bucket, "--timeout", "1s", ends=1)


def fail_under_the_release(c, far, link):
    n1 = c.hosts[0]
    for bucket in COUNTS:
        c.make_bucket(bucket)
        kofn(far, "bucket", "create", bucket, "--versioning")
        expect(far.put(bucket, "spared", "x", headers=OLD | {"x-kofn-import-replica": "true"}), 200)
        for key in keys(bucket, "deleted"):
            expect(c.put(bucket, key, "x", headers=OLD, host=n1), 200)
        kofn(n1, "replicate", "add", bucket, "far")
    kofn(n1, "replicate", "wait")
    link.denied = b"/bad-"
    for bucket, count in COUNTS.items():
        for deleted, put in zip(keys(bucket, "deleted"), keys(bucket, "put"), strict=True):
            expect(c.delete(bucket, deleted, host=n1), 204)
            expect(c.put(bucket, put, "x", host=n1), 200)
        eventually("the failures", lambda b=bucket, n=count: sites.targets(n1, b)[0]["refused"] == 2 * n)


def upgrade(c, far, link):
    n1 = c.hosts[0]
    upgrade_all(c, keep_config=True)
    for bucket in COUNTS:
        expect(c.put(bucket, "good", "x"), 200)
        eventually("a copy", lambda bucket=bucket: far.get(bucket, "good").status == 200)
    for host in c.hosts:
        check_failing(c, host)
    for bucket in COUNTS:
        def named(bucket=bucket):
            lines = kofn(n1, "replicate", "failed", bucket, "--json", ends=None).stdout.splitlines()
            return [json.loads(line)["key"] for line in lines] == keys(bucket, "deleted") + keys(bucket, "put")
        eventually("all names", named)
    link.denied = None
    for bucket in COUNTS:
        kofn(n1, "replicate", "resync", bucket)
        kofn(n1, "replicate", "wait", bucket, "--timeout", "200s")
        assert far.list_keys(bucket) == [*keys(bucket, "put"), "good", "spared"]
    print("ok: all keys and DELETEs arrive after the upgrade, and the spared key stays")


def main():
    release.build()
    with running("1 host") as far, scratch() as d, Cluster(d, binary=release.BINARY) as c, \
            contextlib.closing(sites.Link([far.hosts[0].s3_port])) as link:
        sites.add_remotes(c, sites.remote("far", far, url=link.url))
        fail_under_the_release(c.start(), far, link)
        upgrade(c, far, link)


if __name__ == "__main__":
    main()
