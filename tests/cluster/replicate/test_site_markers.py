"""test_site_markers.py: a marker of 0.5.0 in a backup is no part of the bucket, but a marker in the bucket is."""
import subprocess

import pytest

import real_minio
import sites
from drill import Drill, copied, current
from program import kofn
from replaced import MARKER
from wire import expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250)]

OWN = MARKER + "0" * 32


def assert_restores_leave_it_out(d, far, versioned, **options):
    """The backup has an empty marker, one that names a successor, and one that has been removed."""
    c = d.cluster(**options)
    c.make_bucket("repo")
    if versioned:
        sites.client_of(c).put_bucket_versioning(Bucket="repo", VersioningConfiguration={"Status": "Enabled"})
    expect(c.put("repo", OWN, "1" * 32), 200)
    kofn(c, "replicate", "add", "--all", "backup")
    copied(c)
    for digit, body in ("1", ""), ("2", "4" * 32), ("3", "4" * 32):
        far.put_object(Bucket="repo", Key=MARKER + digit * 32, Body=body)
    far.delete_object(Bucket="repo", Key=MARKER + "3" * 32)
    expect(c.put("repo", "key", "of the original"), 200)
    copied(c)
    for turn in range(2):
        before = current(c, "repo")
        c.stop()
        said = d.restore(c := d.cluster(**options))
        assert "everything of the recovery point: 1 of 1" in said and "did not have then" not in said
        listed = sites.client_of(c).list_object_versions(Bucket="repo")
        assert {v["Key"] for v in listed["Versions"] + listed.get("DeleteMarkers", [])} == {OWN, "key"}
        assert current(c, "repo") == before
        d.resume(c)
        expect(c.put("repo", "key", f"of turn {turn}"), 200)
        copied(c)
        assert "0 differences" in kofn(c, "replicate", "verify")


@pytest.mark.parametrize("versioned", [False, True], ids=["plain", "versioned"])
@pytest.mark.parametrize("site", ["prepared", "unprepared"])
def test_at_kofn(work, site, versioned):
    with Drill(work) as d:
        if site == "prepared":
            d.prepare()
        else:
            d.far = d.cluster()
        catalogs = "main-catalogs" if site == "prepared" else "catalogs"
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key, catalogs)
        assert_restores_leave_it_out(d, sites.client_of(d.far), versioned)


@real_minio.needed
@pytest.mark.unshare("--net")
@pytest.mark.parametrize("versioned", [False, True], ids=["plain", "versioned"])
def test_at_minio(work, versioned):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Drill(work) as d:
        minio = d.enter_context(real_minio.started(work))
        far = sites.client(minio.url, *real_minio.ROOT)
        d.connect(minio.url, *real_minio.ROOT)
        assert_restores_leave_it_out(d, far, versioned, keys=[])


def test_a_rule_for_one_bucket(work):
    with Drill(work) as d:
        d.far = d.cluster()
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        d.far.make_bucket("copy")
        c = d.cluster()
        c.make_bucket("repo")
        kofn(c, "replicate", "add", "repo", "backup/copy")
        for key in OWN, "key":
            expect(c.put("repo", key, "1" * 32), 200)
        copied(c)
        c.stop()
        expect(d.far.put("copy", MARKER + "2" * 32, "3" * 32), 200)
        d.restore(last := d.cluster())
        assert last.list_keys("repo") == [OWN, "key"]
