"""test_sse.py: what the release encrypted opens today, its open uploads complete, and SSE-C still needs no TLS.

A released host obeys a bucket's rule that today's build has stored with BlockedEncryptionTypes.
"""
import signal

import release
from plain_sse import KEY, PROXIED, REMOTE, B, every_way, restart
from sse import KMS, S3, blocking, of, reads, stored
from upgrading import start, stop
from uploads import Upload, code_of
from wire import expect, running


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
    with running(binary=release.BINARY, cipher_keys=("k1",)) as c:
        c.binary = release.TODAY
        stop(c, c.hosts[0], signal.SIGTERM)
        start(c, c.hosts[0])
        c.make_bucket(B)
        expect(c.request("PUT", f"/{B}?encryption", blocking("SSE-C"), host=0), 501)
        expect(c.request("PUT", f"/{B}?encryption", blocking("NONE"), host=0), 200)
        assert expect(c.put(B, "k", b"x", host=1), 200).headers["x-amz-server-side-encryption"] == "AES256"
    with running("1 host", binary=release.BINARY, cipher_keys=("k1",)) as c:
        c.make_bucket(B)
        expect(c.put(B, "k", b"x", headers=S3), 200)
        c.binary = release.TODAY
        file = c.cipher_key("k1")
        for text, status in (("ab" * 32, 503), (file.read_text(), 200)):  # The first start has a wrong key.
            c.stop()
            file.write_text(text)
            c.start()
            expect(c.put(B, "new", b"x", headers=S3), status)
            expect(c.get(B, "k"), status)


if __name__ == "__main__":
    main()
