"""test_purge.py: the deletions that 0.1.0 has never purged go after the upgrade, also one that a host has missed."""
import signal

import release
from upgrading import start, stop, upgrade_all
from wire import eventually, expect, running

KEYS = "everywhere", "missed"


def rows(c, key):
    """Returns how many rows each drive has of a key."""
    return [len(s["rows"]) for s in c.hosts[0].admin_json(f"/admin/v1/where?bucket=deleted&key={key}")["slots"]]


def main():
    release.build()
    with running(binary=release.BINARY, server="peer_timeout: 30s") as c:
        c.make_bucket("deleted")
        for key in KEYS:
            c.put_whole("deleted", key, b"d" * 200_000)
        expect(c.delete("deleted", "everywhere"), 204)
        stop(c, c.hosts[-1], signal.SIGTERM)
        expect(c.delete("deleted", "missed"), 204)
        start(c, c.hosts[-1])
        assert all(all(rows(c, key)) for key in KEYS)
        c.repair = "purge_after: 2s"
        upgrade_all(c)
        for key in KEYS:
            eventually(f"the purge of {key}", lambda key=key: rows(c, key) == [0, 0, 0])
            expect(c.get("deleted", key), 404)


if __name__ == "__main__":
    main()
