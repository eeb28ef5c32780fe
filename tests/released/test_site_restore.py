"""test_site_restore.py: restores a backup that 0.3.0 has made by its own recipe, from a site that still runs it."""
import re

import release
import sites
from drill import Drill, catalog_round, contents, copied, current
from program import kofn
from scratch import scratch
from upgrading import upgrade_all
from wire import expect

RECIPE = """
policies:
  copy:
    Statement:
      - {Effect: Allow, Action: ["kofn:ImportObject", "s3:Get*", "s3:List*"], Resource: "arn:aws:s3:::p*"}
      - {Effect: Allow, Action: ["s3:PutObject", "s3:Get*", "s3:List*"], Resource: "arn:aws:s3:::catalogs*"}
users: {main: {policies: [copy]}}
keys: {MAINSITE: {user: main, secret_key: the secret of main}}
buckets:
  photos: &locked {object_lock: true, retention: {mode: COMPLIANCE, days: 30}}
  plain: *locked
  catalogs: *locked
"""
BUCKETS = "photos", "plain"


def write(c, text):
    for bucket in BUCKETS:
        for key in ("k", text, "deleted"):
            expect(c.put(bucket, key, text), 200)
        copied(c)
        sites.client_of(c).delete_object(Bucket=bucket, Key="deleted")
    return copied(c)


def main():
    release.build()
    with scratch() as work, Drill(work) as d:
        far = d.cluster(binary=release.BINARY)
        kofn(far, "catalog", "apply", "-", text=RECIPE)
        d.connect(far.hosts[0].s3, "MAINSITE", "the secret of main")
        c = d.cluster(binary=release.BINARY)
        kofn(c, "catalog", "apply", "-", text="buckets: {plain: {}, photos: {versioning: enabled}}")
        for bucket in BUCKETS:
            kofn(c, "replicate", "add", bucket, "backup")
        then = write(c, "good")
        good = [current(c, bucket) for bucket in BUCKETS]
        write(c, "evil")
        other = d.cluster(binary=release.BINARY)
        assert not catalog_round(other)
        new = d.cluster(connected=False)
        assert "has not recorded permanent deletions" in d.restore(new)
        assert contents(new) == contents(c)
        print("ok: the empty cluster's catalog is skipped, and all versions are back")

        other.stop()
        upgrade_all(c, keep_config=True)
        kofn(c, "user", "add", "upgraded")
        copied(c)
        new = d.cluster()
        newest, _ = re.findall(r"^--catalog (\S+)", d.restore(new, ends=2), re.M)
        assert "create user upgraded" in d.restore(new, "--plan", "--catalog", newest)
        print("ok: the copies from before and after the upgrade are both offered")

        c.stop()
        d.restore(new, "--at", then)
        d.resume(new)
        copied(new)
        kofn(new, "replicate", "verify", "--deep")
        third = d.cluster(connected=False)
        d.restore(third, "--catalog", re.findall(r"^--catalog (\S+)", d.restore(third, ends=2), re.M)[0])
        assert [current(new, bucket) for bucket in BUCKETS] == [current(third, bucket) for bucket in BUCKETS] == good
        print("ok: a restore to a time holds for the next restore too")


if __name__ == "__main__":
    main()
