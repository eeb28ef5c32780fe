"""test_stamps.py: a backup at another store passes `verify` on old and new hosts during an upgrade.

Only n1 has the remote, so the test decides which release copies. One target gives its own ETags, as SSE-KMS does.
"""
import os

import release
import sites
from cluster import Cluster
from odd_store import SSE, Bucket, odd_store
from program import kofn
from scratch import scratch
from upgrading import restart_keeping_config, wait_for_todays_level
from wire import expect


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
    with odd_store() as odd, scratch() as d, Cluster(d, binary=release.BINARY) as c:
        odd.buckets |= {"md5": Bucket(), "kms": KmsBucket()}
        n1, others = c.hosts[0], {host.config: host.config.read_text() for host in c.hosts[1:]}
        sites.add_remotes(c, {"name": "odd", "url": odd.url, "access_key": "odd", "secret_key": "12345678"})
        for path, text in others.items():
            path.write_text(text)
        kofn(c.start(), "bucket", "create", "near", "--versioning")
        for name in odd.buckets:
            kofn(n1, "replicate", "add", "near", f"odd/{name}")
        assert write(c, odd, b"a") == [b"a", b"a"]
        restart_keeping_config(c, n1, release.TODAY)
        assert write(c, odd, b"b") == [b"ab", b"ab"]
        restart_keeping_config(c, n1, release.BINARY)
        kofn(n1, "replicate", "verify", "near")
        for host in c.hosts:
            restart_keeping_config(c, host, release.TODAY)
        wait_for_todays_level(c)
        assert write(c, odd, b"c") == [b"abc", b"ababc"]
        assert write(c, odd, b"d") == [b"abcd", b"ababcd"]
        print("ok: only the copies without a proof are sent again, and only once")


if __name__ == "__main__":
    main()
