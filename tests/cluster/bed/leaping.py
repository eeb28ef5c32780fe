"""leaping.py: a cluster whose wall clocks all leap ahead and return, and the traces that such a leap can leave."""
import contextlib
import itertools
import os
import signal

import clock_fault
from heal_bed import metric
from uploads import Upload, code_of
from wire import Wire, auth_line, eventually, expect, head, wait_read

BUCKET = "leap"
DAY_MS = 86_400_000


class Leaping:
    """Starts the cluster `c`, whose hosts must have one worker each."""

    def __init__(self, c):
        self.c = c
        self.clock = clock_fault.ClockFault(c.dir / "offset")
        self.start()
        c.make_bucket(BUCKET)
        c.wait_whole()

    def start(self):
        asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        for host in self.c.hosts:
            host.start({**self.clock.env, "ASAN_OPTIONS": asan})
        self.c.wait_ready()
        self.c.wait_same_sight()

    def set_clocks(self, offset_ms):
        """Waits until every running host has heard the new time from all others."""
        self.clock.set(offset_ms)
        eventually("the clocks agree", lambda: all(
            abs(seen.get("clock_offset_ms", DAY_MS)) < DAY_MS / 2
            for host in self.c.hosts if host.alive() for seen in host.admin_json("/admin/v1/status")["hosts"]))

    @contextlib.contextmanager
    def ahead(self, days):
        self.set_clocks(days * DAY_MS)
        yield
        self.set_clocks(0)

    def slots(self, key):
        return self.c.hosts[0].admin_json(f"/admin/v1/where?bucket={BUCKET}&key={key}")["slots"]

    def wait_purged(self, key):
        eventually(f"the purge of {key}", lambda: not any(slot.get("rows", True) for slot in self.slots(key)))

    def delete_and_purge(self, key):
        """Afterwards the floors of the key's drives are above all earlier versions."""
        expect(self.c.delete(BUCKET, key), 204)
        self.wait_purged(key)

    def key_led_by(self, host):
        """Returns a key whose first slot is on this host. Writers read that slot, and its host sweeps first."""
        keys = (f"key{i}" for i in itertools.count())
        return next(key for key in keys if self.slots(key)[0]["drive"].startswith(f"{host.id}/"))

    def power_cut_in_put(self, key):
        """Kills all hosts when only n1 has the new row."""
        first, *others = self.c.hosts
        self.c.wait_whole()
        with Wire(first.s3_port) as client:
            client.send(head("PUT", f"/{BUCKET}/{key}", auth_line(self.c), "Content-Length: 300001") + bytes(300_000))
            wait_read(client.sock)
            for _ in range(3):  # The PUT reads its bucket and its key while these requests go to the same drives.
                self.slots(key)
            for host in others:
                host.kill(signal.SIGSTOP)
            client.send(b"x")
            eventually("the row on n1", lambda: metric(first, "kofn_drive_undecided_rows"))
            for host in (*others, first):
                host.kill()

    def put_new_keys(self, prefix, count=60):
        """Returns the statuses that PUTs through all hosts get."""
        hosts = itertools.cycle(self.c.hosts)
        return {self.c.put(BUCKET, f"{prefix}{i}", "x", host=next(hosts)).status for i in range(count)}

    def check_key(self, key):
        """The key takes every kind of write through every host, and its bucket can be listed."""
        c = self.c
        for host in c.hosts:
            etag = expect(c.put(BUCKET, key, "plain", host=host), 200).headers["ETag"]
            expect(c.put(BUCKET, key, host.id, host=host, headers={"If-Match": etag}), 200)
            assert expect(c.get(BUCKET, key), 200).body == host.id.encode()
            upload = Upload(c, BUCKET, key, host=host)
            upload.put(1, b"part")
            assert code_of(upload.complete(host=host)) is None
            assert key in c.list_keys(BUCKET, host=host)
            expect(c.delete(BUCKET, key, host=host), 204)
