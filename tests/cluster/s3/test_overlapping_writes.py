"""test_overlapping_writes.py: a write whose body ends after another write's answer wins, on any of a host's loops."""
import hashlib
import os
import shutil

import pytest

from cluster import Cluster
from scratch import scratch
from wire import Wire, ask, auth_line, expect, head, xml_of

ROUNDS = 200
MEMORY, ROOM_BYTES = "/dev/shm", 1 << 30  # A container has only 64 MiB there.


@pytest.fixture(scope="module")
def c():
    """On drives in memory, both writes often end within one millisecond."""
    memory = MEMORY if os.access(MEMORY, os.W_OK) and shutil.disk_usage(MEMORY).free >= ROOM_BYTES else None
    with scratch(memory) as directory, Cluster(directory, hosts=3, pool="2+1", server="workers: 4") as c:
        c.start().make_bucket("overlap")
        yield c


def overlap(c, target):
    """Writes B while the server waits for the body A."""
    request = ("PUT", target, auth_line(c), "Content-Length: 1")
    with Wire(c.hosts[0].s3_port) as slow, Wire(c.hosts[0].s3_port) as quick:
        slow.send(head(*request, "Expect: 100-continue"))
        expect(slow.answer(), 100)
        quick.send(head(*request) + b"B")
        quick.more()
        slow.send(b"A")
        expect(quick.answer(), 200)
        expect(slow.answer(), 200)


def test_an_object(c):
    for i in range(ROUNDS):
        overlap(c, f"/overlap/{i}")
        assert c.get("overlap", str(i)).body == b"A", i


def test_a_part(c):
    upload = "/overlap/parts?uploadId=" + xml_of(ask(c, "POST", "/overlap/parts?uploads")).findtext("UploadId")
    for number in range(1, ROUNDS + 1):
        overlap(c, f"{upload}&partNumber={number}")
    etags = [etag.text for etag in xml_of(ask(c, "GET", upload)).iter("ETag")]
    assert etags == [f'"{hashlib.md5(b"A").hexdigest()}"'] * ROUNDS
