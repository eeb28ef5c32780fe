"""test_stamps.py: the release's copies at another store pass `verify` after the upgrade, or are sent once more.

One target gives its own ETags, as SSE-KMS does, so nothing proves that its copies are right.
"""
import os

import release
import sites
from cluster import Cluster
from odd_store import SSE, Bucket, odd_store
from program import kofn
from scratch import scratch
from upgrading import upgrade_all
from wire import CLUSTERS, expect


class KmsBucket(Bucket):
    def add(self, version):
        version.etag, version.headers[SSE] = os.urandom(16).hex(), "aws:kms"
        return super().add(version)


def write(c, odd, body):
    """Returns the bytes of all versions at each target."""
    expect(c.put("near", "key", body), 200)
    kofn(c.hosts[0], "replicate", "wait", "near", "--timeout", "200s")
    kofn(c.hosts[0], "replicate", "verify", "near")
    return [b"".join(v.body for v in bucket.versions) for bucket in odd.buckets.values()]


def main():
    release.build()
    with odd_store() as odd, scratch() as d, Cluster(d, **CLUSTERS["1 host"], binary=release.BINARY) as c:
        odd.buckets |= {"md5": Bucket(), "kms": KmsBucket()}
        sites.add_remotes(c, {"name": "odd", "url": odd.url, "access_key": "odd", "secret_key": "12345678"})
        kofn(c.start(), "bucket", "create", "near", "--versioning")
        for name in odd.buckets:
            kofn(c, "replicate", "add", "near", f"odd/{name}")
        assert write(c, odd, b"a") == [b"a", b"a"]
        upgrade_all(c, keep_config=True)
        assert write(c, odd, b"b") == [b"ab", b"aab"]
        assert write(c, odd, b"c") == [b"abc", b"aabc"]
        print("ok: only the copies without a proof are sent again, and only once")


if __name__ == "__main__":
    main()
