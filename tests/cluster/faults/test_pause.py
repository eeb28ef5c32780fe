"""A host pauses during long writes of every kind, and each has all its chunks when it is acknowledged.

The heal is off, so only the writes themselves can have brought the chunks. unit.storage.object.put.pause_test judges
the limits of the wait.
"""
import contextlib
import random
import re
import signal
import threading
import time

from cluster import Cluster
from program import kofn
from slow_clock import SlowClock
from wire import expect, xml_of

B = "pause"
MIB = 1 << 20
DATA = random.Random(1).randbytes(6 * MIB)
PAUSE_S = 1.5
CLOCK = SlowClock()  # For the hosts, a pause lasts PAUSE_S even if the machine stalls.


def degraded_writes(c):
    return int(re.search(rb"\nkofn_degraded_writes_total (\d+)", c.hosts[0].request_admin("GET", "/metrics")[1])[1])


class Pause:
    def __init__(self, host):
        self.host, self.timer = host, threading.Timer(PAUSE_S, host.kill, [signal.SIGCONT])

    def begin(self):
        self.host.kill(signal.SIGSTOP)
        CLOCK.run_for(PAUSE_S)
        self.timer.start()

    def body(self, at):
        yield DATA[:at]
        self.begin()
        yield DATA[at:]


@contextlib.contextmanager
def stays_whole(c, host, short_writes=0):
    pause, before, began = Pause(host), degraded_writes(c), time.monotonic()
    with CLOCK:
        yield pause
        took = time.monotonic() - began
        pause.timer.join()
    assert degraded_writes(c) - before <= short_writes
    assert took >= PAUSE_S


def test_long_writes_ride_out_a_pause(work):
    with Cluster(work, hosts=6, pool="4+2", env=CLOCK.env) as c:
        c.start()
        c.make_bucket(B)
        kofn(c, "heal", "bandwidth", "0")
        upload = xml_of(expect(c.request("POST", f"/{B}/parts?uploads"), 200)).findtext("UploadId")
        length = {"Content-Length": str(len(DATA))}
        with stays_whole(c, c.hosts[1]) as pause:
            expect(c.put(B, "known", pause.body(len(DATA) - 1), headers=length), 200)
        with stays_whole(c, c.hosts[2]) as pause:
            expect(c.put(B, "chunked", pause.body(1)), 200)
        with stays_whole(c, c.hosts[3]) as pause:
            pause.begin()
            expect(c.put(B, "copy", b"", headers={"x-amz-copy-source": f"/{B}/known"}), 200)
        parts = ""
        for number, body in enumerate((DATA, DATA[:3 * MIB]), 1):
            with stays_whole(c, c.hosts[number]) as pause:
                pause.begin()
                a = expect(c.request("PUT", f"/{B}/parts?uploadId={upload}&partNumber={number}", body), 200)
            parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{a.headers['ETag']}</ETag></Part>"
        with stays_whole(c, c.hosts[3], short_writes=2) as pause:  # The upload's register changes twice.
            pause.begin()
            expect(c.request("POST", f"/{B}/parts?uploadId={upload}",
                             f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"), 200)
        for host in c.hosts[4:]:
            host.kill()
        for key, body in {"known": DATA, "chunked": DATA, "copy": DATA, "parts": DATA + DATA[:3 * MIB]}.items():
            assert expect(c.get(B, key), 200).body == body, key
