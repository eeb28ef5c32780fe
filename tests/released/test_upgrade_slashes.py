"""test_upgrade_slashes.py: release 0.4.0 stored the leading slashes of keys in the dialect minio too."""
import json
import re

import release
from program import kofn
from scratch import scratch
from upgrading import upgrade_all
from wire import expect, running

BUCKETS = ("clean", "object", "marker", "upload")


def slashes(c, bucket):
    return json.loads(kofn(c, "bucket", "info", bucket, "--json"))["slashes"]


def copies_keep_exact_keys(c):
    """An import takes /a and a into a bucket that then keeps leading slashes."""
    with running("1 host") as target, scratch() as home:
        kofn(target, "bucket", "create", "object", "--dialect", "minio")
        env = {"KOFN_IMPORT_ACCESS_KEY": c.access_key, "KOFN_IMPORT_SECRET_KEY": c.secret_key, "HOME": home}
        for more in ((), ("--verify",)):
            kofn(target, "import", "--from", c.hosts[0].s3, "--bucket", "object", *more, env=env)
        assert [target.request("GET", "/object/" + key).body for key in ("/a", "a")] == [b"slash", b"plain"]
        assert slashes(target, "object") == "kept_for_keys"


def main():
    release.build()
    with running("1 host", binary=release.BINARY) as c:
        for bucket in BUCKETS:
            kofn(c, "bucket", "create", bucket, "--dialect", "minio", *["--versioning"] * (bucket == "marker"))
            expect(c.put(bucket, "a", b"plain"), 200)
        expect(c.request("PUT", "/object//a", "slash"), 200)
        version = c.request("PUT", "/marker//a", "slash").headers["x-amz-version-id"]
        expect(c.request("DELETE", "/marker//a"), 204)
        upload = re.findall("<UploadId>(.*?)<", c.request("POST", "/upload//a?uploads").body.decode())[0]

        upgrade_all(c)
        assert [slashes(c, bucket) for bucket in BUCKETS] == ["dropped"] + ["kept_for_keys"] * 3
        assert [c.request("GET", f"/{bucket}//a").body for bucket in ("clean", "object")] == [b"plain", b"slash"]
        copies_keep_exact_keys(c)

        for bucket in ("marker", "upload"):
            kofn(c, "bucket", "set", bucket, "--leading-slashes", "drop")
        assert c.request("GET", f"/marker//a?versionId={version}").body == b"slash"
        expect(c.request("PUT", f"/upload//a?uploadId={upload}&partNumber=1", "part"), 200)
        assert upload in c.request("GET", "/upload?uploads&prefix=/a").body.decode()


if __name__ == "__main__":
    main()
