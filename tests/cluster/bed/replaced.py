"""replaced.py: a cluster that a restore by 0.5.0 has replaced, and a second site that loses what it had."""
import contextlib

import sites
from drill import copied
from program import kofn
from wire import eventually, expect

MARKER = ".kofn-replaced-"


def on_own_line(d, *targets, **options):
    """Returns the cluster, and its own line to the remote `backup`."""
    port = int(d.remote["url"].rpartition(":")[2])
    line = d.enter_context(contextlib.closing(sites.Link([port])))
    shared, d.remote = d.remote, d.remote | {"url": line.url}
    line.denied = options.pop("denied", None)
    c, d.remote = d.cluster(**options), shared
    c.make_bucket("repo")
    expect(c.put("repo", "key", "of the original"), 200)
    for target in targets:
        kofn(c, "replicate", "add", "repo", *target.split())
    if not line.denied:
        copied(c)
    return c, line


def replacement(d, **options):
    d.restore(new := d.cluster(**options))
    expect(new.put("repo", "key", "of the new one"), 200)
    copied(new)
    return new


def markers(d, bucket):
    return [key for key in d.far.list_keys(bucket) if MARKER in key]


def bucket_empty(far, bucket):
    s3 = sites.client_of(far)
    listed = s3.list_object_versions(Bucket=bucket)
    for version in listed.get("Versions", []) + listed.get("DeleteMarkers", []):
        s3.delete_object(Bucket=bucket, Key=version["Key"], VersionId=version["VersionId"])


def catalogs_remove(far):
    """A running cluster may write to the bucket before it has gone."""
    def is_removed():
        bucket_empty(far, "catalogs")
        return far.request("DELETE", "/catalogs").status == 204

    eventually("the bucket is deleted", is_removed)
