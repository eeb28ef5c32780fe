"""replaced.py: a cluster that a restore has replaced, and its successor, for the tests of a Drill."""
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


def assert_stays_out(c, body, target):
    """`body` reads the replica. Without the fence, it changes before the target fails."""
    def has_stopped():
        assert body() == b"of the new one"
        return any(t["to"] == target and "replaced" in t["error"] for t in sites.targets(c.hosts[0], "repo"))

    expect(c.put("repo", "key", "stale"), 200)
    eventually("its target fails", has_stopped)
    expect(c.delete("repo", "key"), 204)
    kofn(c, "replicate", "wait", "--timeout", "2s", ends=1)
    assert body() == b"of the new one"


def markers(d, bucket):
    return [key for key in d.far.list_keys(bucket) if MARKER in key]


def successors(d):
    """The keys of the objects that name a successor."""
    return [key for key in d.far.list_keys("catalogs")
            if key.endswith("/successor") and len(d.far.get("catalogs", key).body) == 32]


def take_over_erase(d):
    """Deletes both objects that name the successor."""
    [key] = successors(d)
    for name in "replaced", "successor":
        expect(d.far.delete("catalogs", key.replace("successor", name)), 204)


def snapshot(d):
    """Returns a function that rolls the only cluster's records back to now, with their dates."""
    s3 = sites.client_of(d.far)
    [key] = [key for key in d.far.list_keys("catalogs") if key.endswith("/successor")]
    s3.put_bucket_versioning(Bucket="catalogs", VersioningConfiguration={"Status": "Enabled"})

    def roll_back():
        for version in s3.list_object_versions(Bucket="catalogs", Prefix=key.removesuffix("successor"))["Versions"]:
            if version["VersionId"] != "null":
                s3.delete_object(Bucket="catalogs", Key=version["Key"], VersionId=version["VersionId"])

    return roll_back


def points_delete(d):
    for key in d.far.list_keys("catalogs"):
        if key.startswith(".points/"):
            expect(d.far.delete("catalogs", key), 204)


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
