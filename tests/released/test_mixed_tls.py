"""test_mixed_tls.py: new hosts talk to a released one in the clear, until `cluster.encrypt: on` forbids it."""
import os
import signal

import release
from peer_tls_bed import encrypted, others, set_encrypt, wait_logged, wait_whole
from wire import expect, running


def restart(host, encrypt):
    assert host.kill(signal.SIGTERM) == 0
    set_encrypt(host, encrypt)
    host.start()


def served(c, writer, readers):
    data = os.urandom(700_000)
    c.put_whole("bucket", "key", data, host=writer)
    for host in readers:
        assert expect(c.get("bucket", "key", host=host), 200).body == data


def main():
    release.build()
    with running(binary=release.BINARY) as c:
        lenient, strict, old = c.hosts
        c.make_bucket("bucket")
        c.binary = release.TODAY
        for host in (lenient, strict):
            restart(host, "auto")
            wait_whole(c)
        served(c, old, c.hosts)

        restart(strict, "on")
        words = "cluster.encrypt is on at host n2, and host n3 runs a release without TLS"
        wait_logged(strict, f"refused host n3 from 127.0.0.1: {words}")
        wait_logged(strict, f"refused host n3 (127.0.0.1:{old.peer_port}): {words}")
        wait_logged(old, words)
        c.wait_ready([strict], what="read")
        c.wait_sight(lenient, c.hosts)
        assert not others(strict)["n3"]["connected"] and not others(old)["n2"]["connected"]
        assert encrypted(lenient) == {"n2"}
        served(c, lenient, c.hosts)

        restart(old, "auto")
        wait_whole(c)
        assert encrypted(strict) == {"n1", "n3"}
        served(c, strict, c.hosts)


if __name__ == "__main__":
    main()
