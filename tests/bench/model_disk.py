"""model_disk.py: a 7200 rpm hard disk, modelled under a real file system.

  XFS -> loop device -> a FUSE file, whose answers wait for the Platter -> a sparse image

The disk has 4 TB, 180 MB/s, seeks of 0.8 to 15 ms, the true angle of its platter, a queue of 32 that it serves by the
shortest positioning time, 1 MiB of read-ahead while it is idle, and a write cache that a flush empties. It sees all
requests, also those of the journal. Its count `busy` is the model's own time, which a busy processor does not change.
"""
import collections
import ctypes
import dataclasses
import errno
import fcntl
import functools
import json
import math
import os
import pathlib
import random
import select
import shutil
import stat
import struct
import subprocess
import sys
import time
from collections.abc import Callable

SIZE, BYTES_S, TURN_S = 4 * 10**12 // 4096 * 4096, 180e6, 1 / 120
TRACK_BYTES = int(BYTES_S * TURN_S)
QUEUE, READ_AHEAD_BYTES, READ_SEGMENTS, STARVED_S = 32, 1 << 20, 16, 0.5
CACHE_BYTES, CACHE_EXTENTS, CACHE_AGE_S, CACHE_EAGER_BYTES, EXTENT_BYTES = 32 << 20, 256, 0.05, 2 << 20, 4 << 20
INIT, GETATTR, OPEN, READ, WRITE, STATFS, RELEASE, FSYNC, FLUSH, FALLOCATE = 26, 3, 14, 15, 16, 17, 18, 20, 25, 43
UNANSWERED = (2, 36, 42)  # FORGET, INTERRUPT, BATCH_FORGET
FIXED_ANSWERS = {
    # It asks for asynchronous reads and direct I/O, and for requests of 1 MiB.
    INIT: struct.pack("<IIIIHHIIHH32x", 7, 31, 0, 1 | 1 << 5 | 1 << 15 | 1 << 22, 128, 128, 1 << 20, 1, 256, 0),
    GETATTR: struct.pack("<QII6Q10I", 10**6, 0, 0, 1, SIZE, SIZE // 512, *[0] * 6, 0o100600, 1, 0, 0, 0, 4096, 0),
    STATFS: struct.pack("<5Q4I24x", 0, 0, 0, 0, 0, 4096, 255, 4096, 0),
    OPEN: bytes(16), RELEASE: b"", FLUSH: b""}
LOOP_CTL_ADD, LOOP_CTL_REMOVE, MNT_DETACH = 0x4C80, 0x4C81, 2
LOOP_NUMBERS = range(300, 1000)
libc = ctypes.CDLL(None, use_errno=True)

Answer = Callable[[], object]
Counts = dict[str, float]  # reads, writes, flushes, seeks, read_bytes, write_bytes, busy


@dataclasses.dataclass(eq=False)
class Extent:
    offset: int
    size: int
    since: float
    answer: Answer | None  # A write has its answer when it is in the cache.


class Platter:
    """Decides when each request is answered."""

    def __init__(self) -> None:
        self.counts: Counts = collections.defaultdict(float)
        self.reads: list[Extent] = []
        self.dirty: list[Extent] = []
        self.held: list[Answer] = []  # writes that wait for room in the cache
        self.flushes: list[tuple[float, Answer]] = []
        self.cached: collections.deque[list[int]] = collections.deque(maxlen=READ_SEGMENTS)
        self.serving: Extent | None = None
        self.head = self.dirty_bytes = 0
        self.free_at = 0.0
        self.reading = self.flushed = False

    def count(self, **more: float) -> None:
        for name, amount in more.items():
            self.counts[name] += amount

    def read(self, now: float, offset: int, size: int, answer: Answer) -> None:
        self.count(reads=1, read_bytes=size)
        self.reads.append(Extent(offset, size, now, answer))

    def write(self, now: float, offset: int, size: int, answer: Answer) -> None:
        self.count(writes=1, write_bytes=size)
        self.dirty_bytes += size
        for extent in self.dirty[-8:]:
            if extent.offset + extent.size == offset and extent.size < EXTENT_BYTES:
                extent.size += size
                break
        else:
            self.dirty.append(Extent(offset, size, now, None))
        self.held.append(answer)

    def flush(self, now: float, answer: Answer) -> None:
        self.count(flushes=1)
        self.flushes.append((now, answer))

    def positioning_s(self, at: float, offset: int) -> float:
        if offset == self.head and not self.flushed:  # A stream is not punished for a late host.
            return 0.0
        tracks = abs(offset // TRACK_BYTES - self.head // TRACK_BYTES)
        seek = 0.0008 + 0.0142 * math.sqrt(tracks * TRACK_BYTES / SIZE) if tracks else 0.0
        return seek + (offset % TRACK_BYTES / BYTES_S - at - seek + 1e-6) % TURN_S - 1e-6

    def read_ahead(self, until: float) -> None:
        if self.reading and until > self.free_at:
            self.head += min(READ_AHEAD_BYTES, int((until - self.free_at) * BYTES_S))
            self.cached[-1][1], self.free_at, self.reading = self.head, until, False

    def read_cached(self) -> None:
        for read in self.reads[:QUEUE]:
            for begin, end in self.cached:
                if begin <= read.offset < end:
                    have = min(read.size, end - read.offset)
                    self.count(busy=have / BYTES_S)
                    read.offset, read.size = read.offset + have, read.size - have
                    if not read.size and read.answer:
                        self.reads.remove(read)
                        read.answer()
                        break

    def start(self, queue: list[Extent], at: float) -> None:
        waiting = [e for e in queue[:QUEUE] if e.since <= at] or queue[:1]
        starved = at - waiting[0].since > STARVED_S
        extent = waiting[0] if starved else min(waiting, key=lambda e: self.positioning_s(at, e.offset))
        queue.remove(extent)
        wait = self.positioning_s(at, extent.offset)
        took = wait + extent.size / BYTES_S
        self.count(busy=took, seeks=wait > 0.0002)
        self.head, self.free_at, self.serving = extent.offset + extent.size, at + took, extent
        self.reading, self.flushed = queue is self.reads, False
        if self.reading:
            self.cached.append([extent.offset, self.head])

    def write_back_at(self) -> float:
        oldest = self.dirty[0].since
        if self.flushes:
            return min(self.flushes[0][0], oldest + CACHE_AGE_S)
        return oldest + (CACHE_AGE_S if self.dirty_bytes < CACHE_EAGER_BYTES and len(self.dirty) < QUEUE else 0)

    def run(self, now: float) -> float | None:
        """Does all that is due, and returns when more is."""
        while True:
            full = self.dirty_bytes > CACHE_BYTES or len(self.dirty) > CACHE_EXTENTS
            while self.held and not full:
                self.held.pop(0)()
            if self.serving:
                if self.free_at > now:
                    return self.free_at
                if self.serving.answer:
                    self.serving.answer()
                else:
                    self.dirty_bytes -= self.serving.size
                self.serving = None
                continue
            while self.flushes and not (self.dirty and self.dirty[0].since <= self.flushes[0][0]):
                self.flushes.pop(0)[1]()
                self.flushed = True
            if self.reads and not full and not self.flushes:
                self.read_ahead(self.reads[0].since)
                self.read_cached()
                if self.reads:
                    self.start(self.reads, max(self.free_at, self.reads[0].since))
            elif not self.dirty:
                return None
            elif (due := self.write_back_at()) > now:
                return due
            else:
                self.read_ahead(due)
                self.start(self.dirty, max(self.free_at, due))


def scattered_reads_s(size: int, depth: int) -> float:
    """The reads a second that one disk serves from a thousandth of its surface while `depth` of them are open."""
    platter, chance, now, count = Platter(), random.Random(1), 0.0, 1000
    while platter.counts["reads"] < count + depth:
        while len(platter.reads) + bool(platter.serving) < depth:
            platter.read(now, chance.randrange(SIZE // 1000), size, lambda: None)
        now = platter.run(now) or now
        platter.run(now)
    return count / now


class Fuse:
    """Shows an image as one file."""

    def __init__(self, image: str, node: str) -> None:
        self.image, self.fd = os.open(image, os.O_RDWR), os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
        options = f"fd={self.fd},rootmode=100600,user_id=0,group_id=0"
        if libc.mount(b"disk", os.fsencode(node), b"fuse", 0, options.encode()):
            raise OSError(ctypes.get_errno(), f"mount {node}")
        self.request, self.data = memoryview(bytearray((1 << 20) + 8192)), memoryview(bytearray(1 << 20))
        self.platter = Platter()

    def reply(self, unique: int, body: bytes | memoryview = b"", error: int = 0) -> None:
        os.writev(self.fd, [struct.pack("<IiQ", 16 + len(body), -error, unique), body])

    def reply_data(self, unique: int, offset: int, size: int) -> None:
        self.reply(unique, self.data[:os.preadv(self.image, [self.data[:size]], offset)])

    def take(self, now: float) -> None:
        verb, unique = struct.unpack_from("<IQ", self.request, 4)
        offset, size = struct.unpack_from("<QI", self.request, 48)
        if verb == READ:
            self.platter.read(now, offset, size, functools.partial(self.reply_data, unique, offset, size))
        elif verb == WRITE:
            os.pwrite(self.image, self.request[80:80 + size], offset)
            self.platter.write(now, offset, size, functools.partial(self.reply, unique, struct.pack("<II", size, 0)))
        elif verb == FSYNC:
            self.platter.flush(now, functools.partial(self.reply, unique))
        elif verb in FIXED_ANSWERS:
            self.reply(unique, FIXED_ANSWERS[verb])
        elif verb not in UNANSWERED:
            self.reply(unique, error=errno.EOPNOTSUPP if verb == FALLOCATE else errno.ENOSYS)

    def serve(self) -> None:
        """Answers each line of the standard input with the counts, and ends with that input or with the mount."""
        due, zero = None, time.monotonic()
        print(flush=True)
        while True:
            wait = None if due is None else max(0, due - time.monotonic() + zero)
            ready = select.select([self.fd, 0], [], [], wait)[0]
            try:
                for _ in range(2 * QUEUE if self.fd in ready else 0):
                    os.readv(self.fd, [self.request])
                    self.take(time.monotonic() - zero)
            except BlockingIOError:
                pass
            except OSError:
                return
            due = self.platter.run(time.monotonic() - zero)
            if 0 in ready:
                if not os.read(0, 64):
                    return
                print(json.dumps(self.platter.counts), flush=True)


def why_not() -> str | None:
    lacking = [p for p in ("/dev/fuse", "/dev/loop-control") if not os.path.exists(p)]
    lacking += [p for p in ("losetup", "mkfs.xfs") if not shutil.which(p)]
    return f"there is no {', no '.join(lacking)}" if lacking else None


def loop_control(request: int, number: int) -> bool:
    with open("/dev/loop-control") as control:
        try:
            fcntl.ioctl(control, request, number)
        except OSError as e:
            if e.errno not in (errno.EEXIST, errno.EBUSY):
                raise
            return False
    return True


class Disk:
    """XFS at `path`, on a loop device of its own."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.image, self.node, self.device = (path.with_suffix(s) for s in (".img", ".fuse", ".dev"))
        self.model: subprocess.Popen[bytes] | None = None
        self.number: int | None = None
        path.mkdir(parents=True)
        self.node.touch()
        with open(self.image, "wb") as image:
            image.truncate(SIZE)
        subprocess.run(["mkfs.xfs", "-q", "-K", "-l", "size=256m", self.image], check=True)

    def mount(self, modelled: bool) -> None:
        """Starts with empty caches. Without the model it neither waits nor flushes, which is good for filling."""
        self.unmount()
        if modelled:  # In a session of its own, the model outlasts Ctrl-C and gets the same share of CPU as a host.
            self.model = subprocess.Popen([sys.executable, "-B", __file__, self.image, self.node], bufsize=0,
                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
            if not (self.model.stdout and self.model.stdout.readline()):
                raise RuntimeError("the model of a disk does not start")
        self.number = next(n for n in LOOP_NUMBERS if loop_control(LOOP_CTL_ADD, n))
        block = pathlib.Path(f"/sys/block/loop{self.number}")
        self.device.unlink(missing_ok=True)
        os.mknod(self.device, stat.S_IFBLK | 0o600, os.makedev(*map(int, (block / "dev").read_text().split(":"))))
        subprocess.run(["losetup", f"--direct-io={'on' if modelled else 'off'}", self.device,
                        self.node if modelled else self.image], check=True)
        queue = {"scheduler": "mq-deadline"} if modelled else {"write_cache": "write through"}
        for name, value in (queue | {"rotational": "1", "max_sectors_kb": "1024", "read_ahead_kb": "128"}).items():
            (block / "queue" / name).write_text(value)
        subprocess.run(["mount", "-o", "noatime", self.device, self.path], check=True)

    def unmount(self) -> None:
        if self.number is not None:
            subprocess.run(["umount", "-q", self.path])
            subprocess.run(["losetup", "-d", self.device])
            end = time.monotonic() + 10
            while not loop_control(LOOP_CTL_REMOVE, self.number) and time.monotonic() < end:
                time.sleep(0.05)
            self.number = None
        if self.model:
            libc.umount2(bytes(self.node), MNT_DETACH)
            self.model.communicate()
            self.model = None

    def sync(self) -> None:
        subprocess.run(["sync", "--file-system", self.path], check=True)

    def counts(self) -> Counts:
        assert self.model and self.model.stdin and self.model.stdout
        self.model.stdin.write(b"\n")
        return collections.defaultdict(float, json.loads(self.model.stdout.readline()))


if __name__ == "__main__":
    Fuse(*sys.argv[1:]).serve()
