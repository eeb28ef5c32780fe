"""test_bucket_move_faults.py: a move outlives its hosts, and a rescue finds each object once."""
import random
import signal
import time

import pytest

from forging import forge
from heal_bed import FILE, SIZES, B, away, start, whole
from move_bed import begin_slowly, blobs, move, pooled, rescued, state
from program import kofn
from sse import S3
from uploads import Upload
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]


def test_crashes():
    """All hosts are killed while the bucket is copied, and two of them at the switch; rescues see one instance"""
    with pooled(settings="trash_delay: 10m") as (c, store):
        paths = store.fill("k", 100, SIZES)
        for size in SIZES:
            store.put(f"sealed{size}", size, headers=S3)
        upload, part = Upload(c, B, "parts", headers=S3), random.randbytes(FILE)
        upload.put(1, part)
        store.complete(upload, part)
        whole(c)
        begin_slowly(c, "wide")
        c.stop(signal.SIGKILL)
        assert rescued(c, "--leftovers") == store.bodies
        start(c, *c.hosts)
        c.wait_ready()
        assert state(c)["phase"] == "copying"
        store.fill("k", 10, (7,))
        for path in paths[10:60]:
            store.delete(path)
        kofn(c, "heal", "bandwidth", "auto")
        eventually("the copy is over", lambda: state(c)["phase"] != "copying")
        with away(c, *random.sample(c.hosts, 2)):
            pass
        c.wait_ready()
        move(c, "wide")
        store.put("later", FILE, headers=S3)
        whole(c)
        slot = c.hosts[0].admin_json(f"/admin/v1/where?bucket={B}&key=sealed{SIZES[-1]}")["slots"][1]
        store.check()
        c.stop()
        for chunk in (c.dir / slot["drive"]).glob(f"data/*/{slot['rows'][0]['data_id']}.*"):
            forge(chunk)
        assert rescued(c) == {path: body for path, body in store.bodies.items() if body is not None}


def test_stops():
    """All hosts stop while large blobs wait for bandwidth, and the move goes on later"""
    with pooled() as (c, store):
        store.fill("k", 12, (1, 3 << 20))
        old = blobs(c)
        kofn(c, "heal", "bandwidth", "256KiB")
        kofn(c, "bucket", "move", B, "wide")
        eventually("a blob is on its way", lambda: blobs(c) - old)
        assert c.stop() == [0] * len(c.hosts)
        start(c, *c.hosts)
        c.wait_ready()
        kofn(c, "heal", "bandwidth", "auto")
        kofn(c, "bucket", "status", B, "--wait")
        store.check()


def test_hurried():
    """A higher bandwidth holds at once, also for blobs that would have waited for many minutes"""
    with pooled() as (c, store):
        store.fill("k", 4, (3 << 20,))
        whole(c)
        kofn(c, "heal", "bandwidth", "1KiB")
        kofn(c, "bucket", "move", B, "wide")
        time.sleep(4)  # Nothing outside shows that a blob waits.
        kofn(c, "heal", "bandwidth", "auto")
        eventually("the move has ended", lambda: state(c)["phase"] == "none")
        store.check()
