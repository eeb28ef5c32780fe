"""test_index_log.py: the log in front of a drive's index, and the index after many deletes."""
import signal

import pytest

import log_file
import remains
from heal_bed import B, each, stored, whole
from rescue_bed import Rescue
from wire import eventually

pytestmark = pytest.mark.slow

CUT = 31_000  # Its chunks take four pages each.


def test_loose_index():
    """After many deletes small chunks are cut into pages. They read, survive a kill, are rescued, and go"""
    with stored("1 host", settings="index_map_bytes: 16MiB\ntrash_delay: 0s") as (c, store):
        host = c.hosts[0]

        def pieces():
            return [len(remains.index_of(drive)["piece"]) for drive in host.drives]

        gone = store.fill("gone", 330, (CUT,))
        assert not any(pieces())
        each(store.delete, gone)
        eventually("cut chunks", lambda: (store.put("cut", CUT), all(pieces()))[1])
        whole(c)
        host.kill()
        Rescue(host.drives[1:]).has({"cut": store.bodies[f"/{B}/cut"]})
        c.wait_ready([host.start()])
        store.check()
        store.delete(f"/{B}/cut")
        eventually("no piece is left", lambda: not any(pieces()))


def test_damaged_log():
    """A bad record in the middle of the log is a damaged index, which the peers rebuild"""
    with stored(repair="check_after: 200ms") as (c, store):
        host = c.hosts[2]
        path = host.drives[0] / "index/log"

        def damaged():
            """Fails if a checkpoint has just emptied the log."""
            host.kill(signal.SIGCONT)
            store.fill("k", 8, (100,))
            host.kill(signal.SIGSTOP)
            log, mark = bytearray(path.read_bytes()), remains.index_of(host.drives[0])["sys"].get(b"log")
            records = list(log_file.records(lambda length, at: bytes(log[at:at + length]), mark)) if mark else []
            if len(records) < 2:
                return False
            host.kill()
            log[records[0][0] + log_file.HEAD.size] ^= 1
            path.write_bytes(log)
            return True

        eventually("two records", damaged)
        assert "index is damaged" in Rescue(host.drives, status=1).said
        c.wait_ready([host.start()])
        whole(c)
        assert "gets a new index" in host.log_text()
        store.check_without(c.hosts[0])
