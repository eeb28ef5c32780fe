"""heal.py: hosts are killed and lose power while their drives heal, purge, and rebuild or compact an index.

Three hosts hold a 2+1 pool, each on an ext4 or XFS of its own. A round gives one drive work while no client writes,
and ends its host at a counted call of that work (cut_at.c), sometimes together with the other hosts. Kills come when
the work has made a few calls. Without root or loop devices there are only kills.

Violations: a cluster that does not become whole; an object that is lost, wrong or back from the dead when another host
goes as soon as the status says "whole"; a row, chunk or queue entry that is left when all objects are deleted.

That it can fail: with `--break-sync` the hosts do not sync chunks, and a healed chunk is lost in a cut.
"""
import collections
import contextlib
import os
import pathlib
import random
import signal
import sys
import time

import suite
from cluster import Cluster
from cut_disk import CLASSES, CutAt, Disk, Impossible, private_mounts, probe
from heal_bed import SIZES, B, Store, each, whole
from program import kofn
from purge_bed import counts, wait_counts
from remains import chunk_files
from suite import say
from wire import eventually

ROUNDS, ROUNDS_SHORT = 120, 6
WORKS = ("heal", "purge", "check", "heal", "compact")
FILE_SYSTEMS = ("ext4", "xfs", "ext4")
WRITES = tuple(name for name in CLASSES if name not in ("reply", "other"))
CHUNK_WRITES = ("chunk write", "chunk sync", "directory sync", "append", "segment sync")
CALL_WAIT_S = 10


class Bed:
    def __init__(self, c, disks, rng):
        self.c, self.disks, self.rng, self.store = c, disks, rng, Store(c)
        library = pathlib.Path(os.environ["KOFN_TOOLS_DIR"]) / "libkofn_cut_at.so"
        self.controls = {h: CutAt(h.dir / "cut_at", h.drives[0], library) for h in c.hosts}
        self.done, self.reads = collections.Counter(), 0

    def start(self, hosts):
        for host in hosts:
            host.start(self.controls[host].env())

    def settle(self):
        self.c.wait_ready()
        whole(self.c)

    def living(self):
        return sorted(path for path, body in self.store.bodies.items() if body is not None)

    def delete_half(self):
        living = self.living()
        each(self.store.delete, self.rng.sample(living, len(living) // 2))

    # ---- Each work is a context that is entered just before the drive begins, and gives the calls to count. ----
    @contextlib.contextmanager
    def heal(self, host):
        host.kill()
        self.delete_half()
        self.store.fill(f"k{self.rng.randrange(3)}-", 60, SIZES)
        self.store.complete(*self.store.begin("parts", SIZES[-1:]))
        yield self.rng.choice(((WRITES, 80), (CHUNK_WRITES, 20)))
        self.start([host])

    @contextlib.contextmanager
    def purge(self, _host):
        self.store.begin("aborted", SIZES[-1:])[0].abort()
        each(self.store.delete, self.store.fill("brief", 200))
        self.delete_half()
        whole(self.c)
        time.sleep(1)  # The chunks leave the trash, so that the next writes are the purge's.
        yield WRITES, 20

    @contextlib.contextmanager
    def check(self, host):
        host.kill()
        with open(host.drives[0] / "index" / "data.mdb", "r+b", buffering=0) as index:
            index.write(bytes(8192))
            os.fsync(index.fileno())
        self.delete_half()
        yield WRITES, 50
        self.start([host])

    @contextlib.contextmanager
    def compact(self, host):
        yield WRITES, 8
        with contextlib.suppress(ConnectionError):  # The cut may end the host that is asked before it answers.
            assert self.c.hosts[host.index - 1].request_admin(
                "POST", f"/admin/v1/drive?action=compact&drive={host.id}/d1")[0] in (200, 503)

    def interrupt(self, work, hosts, cuts):
        """Ends `hosts` during the work of the first. Returns whether the chosen call came."""
        control = self.controls[hosts[0]]

        def calls():
            return sum(n for name, n in control.seen().items() if name in classes)

        with getattr(self, work)(hosts[0]) as (classes, most):
            count = self.rng.randint(1, most)
            last = calls() + count
            if cuts:
                control.arm(classes, self.rng.random() < 0.5, count, [h.drives[0] for h in hosts],
                            [h.pid for h in hosts[1:]])
        end = time.monotonic() + CALL_WAIT_S
        while not (came := not hosts[0].alive() if cuts else calls() >= last) and time.monotonic() < end:
            time.sleep(0.002)
        control.disarm()
        assert hosts[0].kill() == -signal.SIGKILL, f"{hosts[0].id} has ended by itself"
        for host in hosts:
            host.kill()
            if cuts:
                disk = self.disks[host.index]
                if not disk.is_cut():
                    disk.cut()
                disk.unmount()
                disk.mount()
                (disk.path / "cut?").unlink(missing_ok=True)
        return came

    def round(self, number):
        work, cuts = WORKS[number % len(WORKS)], bool(self.disks) and number % 4 != 3
        hosts = self.rng.sample(self.c.hosts, 3)
        ended = hosts if self.rng.random() < 0.3 else hosts[:1]
        came = self.interrupt(work, ended, cuts)
        self.start(ended)
        self.settle()
        hosts[1].kill()
        self.store.check()
        assert [f"/{B}/{key}" for key in self.c.list_keys(B, host=hosts[0])] == self.living()
        self.start(hosts[1:2])
        self.settle()
        if work == "check":  # The drive would stay out after its third damaged index of the day.
            kofn(self.c, "drive", "check", f"{hosts[0].id}/d1")
            self.settle()
        what = f"{'cuts' if cuts else 'kills'} {'in' if came else 'after'} {work}"
        self.done[what] += 1
        self.reads += len(self.store.bodies)
        say(f"ok: round {number}: {what}, of {', '.join(h.id for h in ended)}")


def make_disks(c, stack):
    try:
        private_mounts()
        for kind in set(FILE_SYSTEMS):
            probe(kind, c.dir / "probe", c.dir)
    except Impossible as e:
        say(f"only kills: {e}")
        return []
    return [stack.enter_context(contextlib.closing(Disk(kind, host.drives[0], c.dir)))
            for kind, host in zip(FILE_SYSTEMS, c.hosts, strict=True)]


def run(arguments, directory):
    rounds = arguments.rounds or (ROUNDS_SHORT if arguments.short else ROUNDS)
    c = Cluster(directory, settings="trash_delay: 0s\nreserve_bytes: 8MiB", server="workers: 1",
                repair="purge_after: 3s\ncheck_after: 200ms")
    with contextlib.ExitStack() as stack:
        bed = Bed(c, make_disks(c, stack), random.Random(arguments.seed))
        stack.enter_context(c)
        for control in bed.controls.values():
            control.skip(("chunk sync", "segment sync", "write-back") if arguments.break_sync else ())
        bed.start(c.hosts)
        bed.settle()
        c.make_bucket(B)
        whole(c)
        before = {table: counts(c)[table] for table in ("row", "inline")}  # the bucket and its settings
        for number in range(rounds):
            bed.round(number)
        each(bed.store.delete, bed.living())
        wait_counts(c, before)
        eventually("no chunk file is left", lambda: not any(chunk_files(h.drives[0]) for h in c.hosts))
    return (f"{rounds} rounds: " + ", ".join(f"{n} {what}" for what, n in sorted(bed.done.items())),
            f"{bed.reads:,} keys read without another host; nothing is left of them in the end")


def more(parser):
    parser.add_argument("--rounds", type=int, help="that many instead")
    parser.add_argument("--break-sync", action="store_true", help="must fail: chunks are not synced")


if __name__ == "__main__":
    sys.exit(suite.main("heal", __doc__, run, more))
