"""test_wrong_key.py: a wrong encryption key is noticed on data of 0.1.0 too, although that is not authenticated."""
import release
from sse import S3, B
from upgrading import stop_all
from wire import expect, running


def main():
    release.build()
    with running("1 host", binary=release.BINARY, cipher_keys=("k1",)) as c:
        c.make_bucket(B)
        expect(c.put(B, "k", b"x", headers=S3), 200)
        file = c.cipher_key("k1")
        for text, status in (("ab" * 32, 503), (file.read_text(), 200)):
            stop_all(c)
            file.write_text(text)
            c.write_config(c.hosts[0])
            c.start()
            expect(c.put(B, "new", b"x", headers=S3), status)
            expect(c.get(B, "k"), status)


if __name__ == "__main__":
    main()
