"""test_open_uploads.py: uploads that 0.1.0 has begun take further parts today, and complete under their old rules."""
import release
from checksums import BUCKET, PARTS, WHOLE, composite, copy, full, header, sent, stored
from sse import KMS, S3, client_key
from upgrading import upgrade_all
from uploads import Upload, code_of
from wire import expect, running

KEY = client_key("a")


def main():
    release.build()
    with running("1 host", binary=release.BINARY, cipher_keys=("k1", "k2")) as c:
        c.make_bucket(BUCKET)
        plain, lenient = Upload(c, BUCKET, "plain"), Upload(c, BUCKET, "lenient", {header("algorithm"): "SHA256"})
        encrypted = {Upload(c, BUCKET, key, how): read for key, how, read in (("s3", S3, {}), ("kms", KMS, {}),
                                                                              ("c", KEY, KEY))}
        for up, read in ({plain: {}} | encrypted).items():
            up.put(1, PARTS[0], read)
        upgrade_all(c)

        for up, read in encrypted.items():  # These are in counter mode.
            up.put(2, PARTS[1], read)
            assert code_of(up.complete()) is None
            assert expect(c.get(BUCKET, up.key, headers=read), 200).body == WHOLE, up.key

        plain.put(2, PARTS[1])  # The release has stored no checksum of its part.
        expect(plain.complete(headers=sent("CRC64NVME", WHOLE)), 400, "InvalidRequest")
        expect(plain.complete(), 200)
        assert c.get(BUCKET, "plain").body == WHOLE and stored(c, "plain") == {}
        assert copy(c, "plain", "copy") == full("CRC64NVME", WHOLE)

        lenient.put(1, b"x")
        expect(lenient.complete(), 200)
        assert c.get(BUCKET, "lenient").body == b"x" and stored(c, "lenient") == composite("SHA256", [b"x"])


if __name__ == "__main__":
    main()
