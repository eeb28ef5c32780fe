"""test_site_short_drill.py: the shortest way through a backup and a restore. test_site_drill.py has the whole drill."""
import time

import sites
from drill import Drill, catalog, contents, copied
from program import kofn

CATALOG = "{users: {alice: {}}, buckets: {plain: {ownership: ObjectWriter}, vault: {object_lock: true}, gone: {}}}"


def test_the_way_back(work):
    with Drill(work) as d:
        d.prepare()
        c = d.cluster()
        s3 = sites.client_of(c)
        kofn(c, "catalog", "apply", "-", text=CATALOG)
        kofn(c, "replicate", "add", "--all", "backup")
        s3.put_object(Bucket="plain", Key="k", Body="secret", ServerSideEncryption="AES256")
        place = {"Bucket": "vault", "Key": "k"}
        s3.put_object(**place, Body="kept", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=time.time() + 9000)
        erased = s3.put_object(**place, Body="erased"), s3.delete_object(**place)
        copied(c)
        for version in erased:
            s3.delete_object(**place, VersionId=version["VersionId"])
        s3.delete_bucket(Bucket="gone")
        copied(c)
        lost = contents(c), catalog(c)
        c.stop()
        new = d.cluster()
        said = d.restore(new)
        assert (contents(new), catalog(new)) == lost
        assert "plain: replicas have no object ACLs" in said and "gone: it is at the second site" in said
        assert said.stdout.count("note") == 2
