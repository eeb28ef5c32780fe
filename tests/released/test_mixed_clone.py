"""test_mixed_clone.py: a released host accepts the clone of another, and the one upgraded host repairs the effects."""
import signal

import release
from cloning import copy_of, wait_reported, write_through
from heal_bed import start, status, stored, whole
from wire import eventually


def main():
    release.build()
    with stored(binary=release.BINARY, hosts=4, pool="2+2") as (c, store):
        new, old, _, original = c.hosts
        new.kill(signal.SIGTERM)
        c.binary = release.TODAY
        start(c, new)
        c.binary = release.BINARY
        whole(c)
        with copy_of(original) as clone:
            clone.start()
            wait_reported(new)
            eventually("a released host doubts too", lambda: status(old)["summary"]["verdict"] == "degraded")
            write_through(store, clone, "clone")
            clone.kill(signal.SIGTERM)  # A released clone that crashes before a COMMIT loses that write.
        whole(c)
        for path in store.bodies:
            _, bucket, key = path.split("/")
            slots = new.admin_json(f"/admin/v1/where?bucket={bucket}&key={key}")["slots"]
            assert all(s["rows"] and s["rows"][0]["chunk"] != "missing" for s in slots), slots
        store.check_without(old)


if __name__ == "__main__":
    main()
