"""test_upgrade_slashes.py: release 0.4.0 stored the leading slashes of keys in the dialect minio too."""
import json
import re

import release
from program import kofn
from scratch import scratch
from upgrading import install, start
from wire import eventually, expect, running

BUCKETS = ("clean", "object", "marker", "upload", "mixed")


def slashes(host, bucket):
    return json.loads(kofn(host, "bucket", "info", bucket, "--json"))["slashes"]


def copies_keep_exact_keys(c):
    """Both releases import /a and a into a bucket that then keeps leading slashes."""
    for binary in (release.BINARY, release.TODAY):
        with running("1 host") as target, scratch() as home:
            kofn(target, "bucket", "create", "object", "--dialect", "minio")
            env = {"KOFN_IMPORT_ACCESS_KEY": c.access_key, "KOFN_IMPORT_SECRET_KEY": c.secret_key, "HOME": home}
            for more in ((), ("--verify",)):
                kofn(target, "import", "--from", c.hosts[0].s3, "--bucket", "object", *more, env=env, binary=binary)
            assert [target.request("GET", "/object/" + key).body for key in ("/a", "a")] == [b"slash", b"plain"]
            assert slashes(target, "object") == "kept_for_keys"


def main():
    release.build()
    with running(binary=release.BINARY, hosts=2, pool="1+1") as c:
        n1, n2 = c.hosts
        for bucket in BUCKETS:
            kofn(c, "bucket", "create", bucket, "--dialect", "minio", *["--versioning"] * (bucket == "marker"))
            expect(c.put(bucket, "a", b"plain"), 200)
        expect(c.request("PUT", "/object//a", "slash"), 200)
        version = c.request("PUT", "/marker//a", "slash").headers["x-amz-version-id"]
        expect(c.request("DELETE", "/marker//a"), 204)
        upload = re.findall("<UploadId>(.*?)<", c.request("POST", "/upload//a?uploads").body.decode())[0]

        install(c, n1, release.TODAY)
        start(c, n1)
        assert slashes(n1, "clean") == "kept_for_hosts"
        assert "every host" in kofn(n1, "bucket", "set", "clean", "--leading-slashes", "drop", ends=2)
        expect(c.request("GET", "/clean//a", host=n1), 404)
        expect(c.request("PUT", "/mixed//a", "slash", host=n1), 200)
        assert c.request("GET", "/mixed//a", host=n2).body == b"slash"

        install(c, n2, release.TODAY)
        start(c, n2)
        eventually("no host is old", lambda: slashes(n1, "clean") == "dropped")
        assert [slashes(n2, bucket) for bucket in BUCKETS] == ["dropped"] + ["kept_for_keys"] * 4
        assert [c.request("GET", f"/{bucket}//a").body for bucket in ("clean", "object")] == [b"plain", b"slash"]
        copies_keep_exact_keys(c)

        for bucket in ("marker", "upload"):
            kofn(c, "bucket", "set", bucket, "--leading-slashes", "drop")
        assert c.request("GET", f"/marker//a?versionId={version}").body == b"slash"
        expect(c.request("PUT", f"/upload//a?uploadId={upload}&partNumber=1", "part"), 200)
        assert upload in c.request("GET", "/upload?uploads&prefix=/a").body.decode()


if __name__ == "__main__":
    main()
