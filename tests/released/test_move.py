"""test_move.py: what the release stored, in counter mode too, moves to another pool after the upgrade."""
import release
from move_bed import POOLS, move, rescued
from sse import S3, B, of, reads, stored
from upgrading import upgrade_all
from uploads import Upload, code_of
from wire import eventually, running


def main():
    release.build()
    with running(binary=release.BINARY, drives_per_host=2, pools=POOLS, cipher_keys=("k1", "k2")) as c:
        c.make_bucket(B)
        objects = stored(c)
        upload = Upload(c, B, "open", S3)
        upload.put(1, of(5 << 20))
        upgrade_all(c)
        reads(c, objects)
        eventually("the count", lambda: c.hosts[0].admin_json("/admin/v1/buckets")["buckets"][0]["holds"])
        move(c, "wide", B)
        upload.put(2, b"today")
        assert code_of(upload.complete()) is None
        objects["open"] = of(5 << 20) + b"today", {}
        reads(c, objects)
        c.stop()
        assert rescued(c, "--prefix", "open") == {f"/{B}/open": objects["open"][0]}


if __name__ == "__main__":
    main()
