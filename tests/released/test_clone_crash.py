"""test_clone_crash.py: released hosts tell an upgraded one that its copy, which died before a COMMIT, has served."""
import os
import pathlib
import signal

import release
from cloning import STOPS, copy_of, die_before_commit, run_ahead
from heal_bed import logs, start, stored, whole


def crash(rejoins):
    """The copy is either known to be old and rejoins first, or stays below the original's serial."""
    with stored(binary=release.BINARY) as (c, store):
        *others, original = c.hosts
        today = pathlib.Path(os.environ["KOFN_SWITCHES_BIN"])

        def start_today(host, env=None):
            c.binary = today
            start(c, host, env=env)
            c.binary = release.BINARY

        original.kill(signal.SIGTERM)
        start_today(original)
        whole(c)
        with copy_of(original) as clone:
            if rejoins:
                store.fill("original", 8)
                whole(c)
                original.kill(signal.SIGTERM)
            else:
                run_ahead(store, original)
                start(c, *others)
            start_today(clone, STOPS)
            if rejoins:
                logs(clone, "n3/d1: the scrub has finished")
            c.wait_whole(clone)
            die_before_commit(store, clone)
        start_today(original)
        store.check_without(others[0])


def main():
    release.build()
    crash(rejoins=False)
    crash(rejoins=True)


if __name__ == "__main__":
    main()
