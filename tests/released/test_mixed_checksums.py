"""test_mixed_checksums.py: uploads complete whichever of their requests a released host takes.

The object then has the right checksum or none, and both builds serve it.
"""
import itertools
import signal

import release
from checksums import BUCKET, PARTS, WHOLE, composite, copy, full, header, listing, sent, stored
from upgrading import start, stop
from uploads import Upload
from wire import expect, running

NEW, OLD = 0, 1


def served(c, key, data, want):
    for host in (NEW, OLD):
        assert expect(c.get(BUCKET, key, host=host), 200).body == data, (key, host)
        assert stored(c, key, host=host) == want, (key, host)


def without_algorithm(c):
    for begins, sends, ends in itertools.product((NEW, OLD), repeat=3):
        up = Upload(c, BUCKET, f"plain-{begins}{sends}{ends}", host=begins)
        up.put(1, PARTS[0], host=NEW)
        up.put(2, PARTS[1], host=sends)
        if sends == OLD:
            expect(up.complete(headers=sent("CRC64NVME", WHOLE), host=ends), 400, "InvalidRequest")
        expect(up.complete(host=ends), 200)
        served(c, up.key, WHOLE, full("CRC64NVME", WHOLE) if sends == ends == NEW else {})
    assert copy(c, up.key, "copy") == full("CRC64NVME", WHOLE)


def unknown_to_the_release(c):
    for a, sends, ends in itertools.product(("SHA512", "XXHASH3"), (NEW, OLD), (NEW, OLD)):
        up = Upload(c, BUCKET, f"{a}-{sends}{ends}", {header("algorithm"): a}, host=NEW)
        up.put(1, b"x", sent(a, b"x") if sends == NEW else None, host=sends)
        expect(up.ask("GET", host=OLD), 200)
        expect(up.complete(body=listing(up, a, [b"x"]), host=ends), 200)
        served(c, up.key, b"x", composite(a, [b"x"]) if sends == ends == NEW else {})


def begun_under_the_released_rules(c):
    up = Upload(c, BUCKET, "lenient", {header("algorithm"): "SHA256"}, host=OLD)
    up.put(1, b"x", host=NEW)
    expect(up.complete(host=NEW), 200)
    served(c, up.key, b"x", composite("SHA256", [b"x"]))


def main():
    release.build()
    with running(binary=release.BINARY) as c:
        c.binary = release.TODAY
        stop(c, c.hosts[NEW], signal.SIGTERM)
        start(c, c.hosts[NEW])
        c.make_bucket(BUCKET)
        for check in (without_algorithm, unknown_to_the_release, begun_under_the_released_rules):
            check(c)
            print(f"ok {check.__name__}", flush=True)


if __name__ == "__main__":
    main()
