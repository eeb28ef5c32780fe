"""test_hard_disks.py: on hard disks, the chunks of parts lie in segments."""
import pytest

import segment_file
from heal_bed import away, stored, whole
from program import kofn
from wire import eventually, expect

PARTS = (5 << 20, 3 << 20)


def files(c):
    return [path for host in c.hosts for path in host.drives[0].glob("data/*/*")]


@pytest.fixture(scope="module")
def store():
    with stored(settings="trash_delay: 0s\nrotational: 'on'") as (_, store):
        yield store


def test_parts(c, store):
    """Parts are healed, scrubbed and read in segments, and an abort and a delete give their space back"""
    with away(c, c.hosts[2]):
        store.complete(*store.begin("kept", PARTS))
    whole(c)
    aborted, _ = store.begin("aborted", PARTS[1:])
    eventually("only segments", lambda: all(map(segment_file.is_segment, files(c))))
    expect(aborted.abort(), 204)
    eventually("the holes", lambda: sum(path.stat().st_blocks for path in files(c)) * 512 < 1.52 * sum(PARTS))
    kofn(c, "scrub", "start", "--wait")
    store.check_without(c.hosts[0])
    store.delete(*store.bodies)
    eventually("no file", lambda: not files(c))


def test_long_chunk(c, store):
    """A chunk of well above 4 MiB keeps its own file"""
    store.put("long", 9 << 20)
    assert sum(not segment_file.is_segment(path) for path in files(c)) == 3
    store.check()
