"""test_move.py: what the release stored, in counter mode too, moves to another pool once all hosts are upgraded."""
import release
from move_bed import POOLS, move, rescued
from plain_sse import B
from program import kofn
from sse import S3, of, reads, stored
from upgrading import start, wait_for_todays_level
from uploads import Upload, code_of
from wire import eventually, running


def main():
    release.build()
    with running(binary=release.BINARY, drives_per_host=2, pools=POOLS, cipher_keys=("k1", "k2")) as c:
        c.make_bucket(B)
        objects = stored(c)
        upload = Upload(c, B, "open", S3)
        upload.put(1, of(5 << 20))
        c.binary = release.TODAY
        for host in c.hosts:
            if host.index:
                said = kofn("bucket", "move", B, "wide", c.hosts[0].admin[7:], binary=c.binary, ends=None)
                assert said.returncode == 2 and "every host is upgraded" in said.stderr, said
            host.kill()
            c.write_config(host)
            start(c, host)
        wait_for_todays_level(c)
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
