"""test_sse.py: what the release encrypted opens today, its open uploads complete, and SSE-C still needs no TLS."""
import release
from test_encryption import KMS, S3, of, reads, stored
from test_multipart import Upload, code_of
from test_plain_sse_c import KEY, PROXIED, REMOTE, B, every_way, restart
from wire import running


def main():
    release.build()
    with running(binary=release.BINARY, cipher_keys=("k1", "k2")) as c:
        c.make_bucket(B)
        objects = stored(c)
        uploads = [(Upload(c, B, f"open{i}", how), KEY if how is KEY else {}) for i, how in enumerate((S3, KMS, KEY))]
        for up, read in uploads:
            up.put(1, of(5 << 20), read)
        c.binary = release.TODAY
        restart(c, PROXIED)
        for up, read in uploads:
            up.put(2, b"today", read)
            assert code_of(up.complete()) is None
            objects[up.key] = of(5 << 20) + b"today", read
        reads(c, objects)
        every_way(c, REMOTE, True)


if __name__ == "__main__":
    main()
