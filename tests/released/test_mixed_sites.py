"""test_mixed_sites.py: permanent deletions and null versions hold nothing up while one site runs the last release."""
import json

import release
import sites
from cluster import Cluster
from program import kofn
from scratch import scratch
from wire import CLUSTERS, expect


def play(c, far, bucket):
    """Returns the bytes of all versions at the target."""
    s3 = sites.client_of(c)
    kofn(c, "bucket", "create", bucket, "--versioning")
    kofn(c, "replicate", "add", bucket, "far")
    erased = c.put(bucket, "key", "a").headers["x-amz-version-id"]
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    for body in "bc":
        expect(c.put(bucket, "key", body), 200)
        kofn(c, "replicate", "wait", bucket, "--timeout", "200s")
    s3.delete_object(Bucket=bucket, Key="key", VersionId=erased)
    kofn(c, "replicate", "wait", bucket, "--timeout", "200s")
    kofn(c, "replicate", "verify", bucket)
    return b"".join(far.request("GET", f"/{bucket}/key?versionId={version['VersionId']}").body
                    for version in sites.client_of(far).list_object_versions(Bucket=bucket)["Versions"])


def main():
    release.build()
    with scratch() as d, Cluster(d / "old", binary=release.BINARY, **CLUSTERS["1 host"]) as old, \
            Cluster(d / "new", **CLUSTERS["1 host"]) as new:
        sites.add_remotes(new, sites.remote("far", old))
        kofn(new.start(), "site", "prepare", "main", "--url", new.hosts[0].s3, cwd=d)
        site = json.loads((d / "main.site").read_text())
        (d / "kept.yaml").write_text("buckets: {kept: {owner: backup-main, object_lock: true}}")
        kofn(new, "catalog", "apply", d / "kept.yaml")
        sites.add_remotes(old, sites.remote("far", new, access_key=site["access_key"], secret_key=site["secret_key"]))
        old.start()
        assert play(old, new, "kept") == b"cba"
        assert play(new, old, "plain") == b"ca"


if __name__ == "__main__":
    main()
