"""hard_disks.py: the part `hard-disks`: one host with six modelled hard disks, 4+2.

  fill without the model -> cold reads -> scrub -> writes; then the start, heal and an aged index, on new drives

"Cold" is after a remount and a restart. Keys are scattered as hashes are, and no load reads them in the order of their
writing. A load that writes is charged for what follows it, up to kofn's stop, and its rate is at most what the busiest
disk's time allows. The counts hold on a busy machine, and the rates need a quiet one.
"""
import base64
import concurrent.futures
import contextlib
import ctypes
import hashlib
import mmap
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

import heal_clients
import model_disk
import repair
import stores
import subjects
from cluster import knows_field
from hardware_turn import (
    BYTES_S,
    MINIO,
    PART_BYTES,
    PARTS_AT_ONCE,
    PER_S,
    Kofn,
    Minio,
    Server,
    Turn,
    checked,
    start_s,
    upload_s,
)
from page import MIB, Figures

if TYPE_CHECKING:
    from bench import Bench

TITLE = "On hard disks"
READS = ["get-cached", "get-small", "get-middle", "get-large", "get-alone"]
WRITES = ["upload", "parts", "put-one", "put-small", "delete", "delete-many"]
LOADS = [*READS, *WRITES, "scrub", "heal", "heal-clients", "start", "aged"]
DISKS, K = 6, 4
KIB = 1 << 10
SMALL, LARGE, LARGE_KEYS = 4 * KIB, 100 * MIB, 8
LONG_PARTS, DELETE_KEYS = 128, 1000
SCATTER, SCATTER_PRIME = 2**31 - 1, 2654435761  # The second is that of kofn-load.
NEW_KEYS = 10**8  # are set aside for each load that writes
CACHED, CACHED_BYTES, CACHED_PAUSE_S = "cached", 100, 0.005
PROBE = f"{CACHED}0"
FLUSHES_S = 1 / model_disk.TURN_S
MLOCK_ONFAULT, PIN_EVERY_S = 1, 10
why_not = model_disk.why_not


def keys_of(bench: "Bench") -> int:
    return int(bench.args.objects or (3000 if bench.args.quick else 50_000))


def seconds_of(bench: "Bench") -> float:
    return float(bench.args.seconds or (2 if bench.args.quick else 8))


def notes(bench: "Bench") -> list[str]:
    return [f"One host has six modelled disks of 7200 rpm and 180 MB/s with XFS, 4+2, and {keys_of(bench):,} objects "
            f"of 4 KiB. A load runs for up to {seconds_of(bench):g} s. Cold means that the disks were remounted and "
            "the store restarted.",
            "Writes find kofn's index in memory. Their rates include the disk work that follows the answer. MinIO "
            f"does not sync a DELETE. An upload sends parts of 8 MiB, {PARTS_AT_ONCE} at once.",
            "The device's limit is one short seek per chunk for cold reads, and one flush per rotation for small "
            "writes. kofn can exceed the limit of reads, because small chunks are in its index, which it reads "
            "ahead.",
            "The heal runs on three hosts at 2+1. The aged drive is on the machine's own disk, and 40 % of its "
            "objects were deleted."]


def cold_gets_s(size: int, connections: int) -> float:
    return DISKS / K * model_disk.scattered_reads_s(max(SMALL, size // K), connections * K // DISKS)


class Rack:
    """The disks, and the server that is on them now."""
    server: Server

    def __init__(self, turn: Turn, disks: list[model_disk.Disk]) -> None:
        self.turn, self.disks = turn, disks
        self.keys, self.seconds = keys_of(turn.bench), seconds_of(turn.bench)
        self.kept_keys = max(1, self.keys - min(1000, self.keys // 3))  # The others are there to be deleted.
        self.cold_keys = max(1, self.kept_keys // 25)  # Few of them share a page.
        self.middle_keys, self.large = (40, LARGE // 4) if turn.args.quick else (200, LARGE)
        self.pinned: dict[pathlib.Path, list[mmap.mmap]] = {}

    @contextlib.contextmanager
    def serving(self, name: str, hosts: int = 1, settings: str = "", drives_each: int = 1) -> Iterator[Server]:
        for disk in self.disks:
            disk.mount(modelled=False)
        if self.turn.product != MINIO and knows_field(self.turn.program, "rotational"):
            settings += "\nrotational: 'on'"  # The filling has no model, and must lay its files out as on a hard disk.
        drives = [disk.path / f"{name}{i + 1}" for i, disk in enumerate(self.disks)]
        by_host = [drives[n * drives_each:(n + 1) * drives_each] for n in range(hosts)]
        self.server = self.turn.server(name, [drives] if hosts == 1 else by_host, None, settings)
        try:
            self.server.start()
            self.turn.send(self.server, "PUT", CACHED_BYTES, 1, CACHED, 1)
            yield self.server
        finally:
            self.server.kill()
            self.unpin()

    def small(self, method: str, connections: int, keys: int, seconds: float = float("inf"), **options: int) -> Figures:
        return self.turn.send(self.server, method, SMALL, connections, "", keys, seconds, scatter=SCATTER, **options)

    def copy_small(self, server: Minio) -> None:
        """MinIO's PUTs would take too long. A small object is one file on each drive, which does not name its key."""
        self.small("PUT", 1, 1)
        server.stop()
        for drive in server.paths:
            content = (drive / subjects.BUCKET / "0/xl.meta").read_bytes()
            for key in range(1, self.keys):
                (folder := drive / subjects.BUCKET / str(key * SCATTER_PRIME % SCATTER)).mkdir()
                (folder / "xl.meta").write_bytes(content)

    def fill(self) -> None:
        if self.turn.wants("get-middle"):
            self.turn.send(self.server, "PUT", MIB, 4, "middle", self.middle_keys)
        for key in range(LARGE_KEYS if self.turn.wants("get-large", "get-alone") else 0):
            upload_s(self.server, f"large{key}", self.large)
        if isinstance(self.server, Minio):
            self.copy_small(self.server)
        else:
            self.small("PUT", 256, self.keys)

    def pin(self) -> None:
        """Reads what is new of kofn's index and keeps it in memory, as a host that has enough of it does."""
        for path in (p for disk in self.disks for p in disk.path.glob("*/index/data.mdb")):
            with open(path, "r+b", 0) as file:
                begin = file.seek(sum(map(len, self.pinned.setdefault(path, []))))
                while file.read(16 * MIB):
                    pass
                if file.tell() == begin:
                    continue
                self.pinned[path].append(pages := mmap.mmap(file.fileno(), file.tell() - begin, offset=begin))
            model_disk.libc.mlock2(ctypes.byref(ctypes.c_char.from_buffer(pages)), ctypes.c_size_t(len(pages)),
                                   MLOCK_ONFAULT)
            pages[::mmap.PAGESIZE]

    def unpin(self) -> None:
        while self.pinned:
            for pages in self.pinned.popitem()[1]:
                pages.close()

    def remount(self) -> None:
        self.server.stop()
        self.unpin()
        for disk in self.disks:
            disk.mount(modelled=True)

    def start(self) -> None:
        """Waits for a second in which the disks are quiet, for at most eight."""
        start_s(self.server, PROBE)
        for _ in range(8):
            with self.counted() as used:
                time.sleep(1)
            if all(counts["reads"] + counts["writes"] < 3 for counts in used):
                return

    def restart(self) -> None:
        """Makes all cold again. One load of small reads leaves kofn's whole index in memory."""
        self.remount()
        self.start()

    @contextlib.contextmanager
    def counted(self) -> Iterator[list[model_disk.Counts]]:
        """After the block, the list has what each disk did."""
        used = [disk.counts() for disk in self.disks]
        yield used
        for disk, counts in zip(self.disks, used, strict=True):
            counts.update({name: now - counts[name] for name, now in disk.counts().items()})

    def record(self, load: str, got: Figures, used: list[model_disk.Counts], limit: float | None,
               size: int = 0) -> None:
        """With `size` the rate is in bytes. The counts are of all disks, and `disk ms` is of the busiest."""
        busiest_s = max(counts["busy"] for counts in used)
        self.turn.record(load, got["requests"] * (size or 1) / max(got["seconds"], busiest_s),
                         BYTES_S if size else PER_S, limit, each(used, got["requests"]))

    # ---- reads ----

    def cached_beside_cold(self) -> None:
        took: list[float] = []
        cold = self.turn.load(self.server, "GET", SMALL, 8, "", self.cold_keys, min(self.seconds, 8),
                              among=self.kept_keys, scatter=SCATTER).start()
        while not took or cold.process.poll() is None:
            time.sleep(CACHED_PAUSE_S)
            took.append(self.turn.send(self.server, "GET", CACHED_BYTES, 1, CACHED, 1)["max_ms"])
        checked(cold.result())
        self.turn.record("a cached GET beside 8 cold ones", sorted(took)[len(took) // 2], "ms")

    def reads(self) -> None:
        wants, send = self.turn.wants, self.turn.send
        if wants("get-small"):
            self.restart()
            with self.counted() as used:
                got = self.small("GET", 32, self.cold_keys, self.seconds, among=self.kept_keys)
            self.record("cold GET 4 KiB x32", got, used, cold_gets_s(SMALL, 32))
        if wants("get-cached"):
            self.restart()
            self.cached_beside_cold()
        if wants("get-middle", "get-large"):
            self.restart()
        if wants("get-middle"):
            with self.counted() as used:
                got = send(self.server, "GET", MIB, 8, "middle", self.middle_keys, self.seconds, among=self.middle_keys)
            self.record("cold GET 1 MiB x8", got, used, MIB * cold_gets_s(MIB, 8), MIB)
        if wants("get-large"):
            with self.counted() as used:
                got = send(self.server, "GET", self.large, LARGE_KEYS, "large", LARGE_KEYS)
            self.record(f"cold GET {self.large // MIB} MiB x8", got, used, DISKS * model_disk.BYTES_S, self.large)
        if wants("get-alone"):
            self.restart()
            with self.counted() as used:
                got = send(self.server, "GET", self.large, 1, "large", LARGE_KEYS)
            self.record(f"cold GET {self.large // MIB} MiB x1", got, used, K * model_disk.BYTES_S, self.large)

    # ---- writes ----

    def write(self, load: str, action: Callable[[], Figures], limit: float | None, size: int = 0) -> dict[str, float]:
        """Returns the counts for one request."""
        if not self.server.pids():
            self.start()
        with self.counted() as used, concurrent.futures.ThreadPoolExecutor(1) as thread:
            running = thread.submit(action)
            while concurrent.futures.wait([running], PIN_EVERY_S).not_done:
                self.pin()
            got = running.result()
            time.sleep(1.5)
            if isinstance(self.server, Kofn):
                self.server.stop()
            for disk in self.disks:
                disk.sync()
        self.record(load, got, used, limit, size)
        return each(used, got["requests"])

    def put_small(self, connections: int) -> None:
        first = self.keys + NEW_KEYS * (connections > 1)
        written = self.write(f"PUT 4 KiB x{connections}", lambda: self.small("PUT", connections, NEW_KEYS, self.seconds,
                                                                             first=first), connections * FLUSHES_S)
        self.turn.record(f"written for a PUT of 4 KiB x{connections}", written["KiB written"], "KiB",
                         DISKS * SMALL / KIB)

    def uploads(self) -> Figures:
        took: list[float] = []
        while sum(took) < self.seconds / 2:
            took.append(upload_s(self.server, f"upload{len(took)}", self.large))
        return {"requests": len(took), "seconds": sum(took)}

    def parts(self) -> None:
        """The upload is long, so that its start and its completion count little."""
        count, limit = LONG_PARTS // (4 if self.turn.args.quick else 1), K * model_disk.BYTES_S
        load = f"parts of {PART_BYTES // MIB} MiB x{PARTS_AT_ONCE}"
        cost = self.write(load, lambda: {"requests": count,
                                         "seconds": upload_s(self.server, "long", count * PART_BYTES)},
                          limit, PART_BYTES)
        self.turn.record(f"{load}, by the disks' busy time", 1000 * PART_BYTES / cost["disk ms"], BYTES_S, limit)
        self.turn.record(f"{load}, for each chunk", cost["flushes"] / DISKS, "flushes")

    def delete_many(self) -> None:
        keys = min(DELETE_KEYS, self.kept_keys)
        load = f"DeleteObjects of {keys:,}"
        listed = "".join(f"<Object><Key>{key * SCATTER_PRIME % SCATTER}</Key></Object>" for key in range(keys))
        body = f"<Delete>{listed}</Delete>".encode()

        def delete() -> Figures:
            url = self.server.urls()[0]
            stores.request(self.server.user, "HEAD", f"{url}{(keys - 1) * SCATTER_PRIME % SCATTER}")
            with self.counted() as used:
                begin = time.monotonic()
                answer = stores.request(self.server.user, "POST", f"{url}?delete=", body,
                                        {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()})
                seconds = time.monotonic() - begin
            if answer.count(b"<Deleted>") != keys:
                raise RuntimeError(f"DeleteObjects failed: {answer[:200]!r}")
            self.turn.record(f"{load}, each disk until the answer", each(used, DISKS)["flushes"], "flushes")
            return {"requests": 1, "seconds": seconds}

        cost = self.write(load, delete, None)
        self.turn.record(f"{load}, each disk with all that follows", cost["flushes"] / DISKS, "flushes")

    def writes(self) -> None:
        self.remount()
        self.pin()
        if self.turn.wants("upload"):
            self.write(f"upload of {self.large // MIB} MiB in parts", self.uploads, K * model_disk.BYTES_S, self.large)
        if self.turn.wants("parts"):
            self.parts()
        if self.turn.wants("put-one"):
            self.put_small(1)
        if self.turn.wants("put-small"):
            self.put_small(32)
        if self.turn.wants("delete"):
            self.write("DELETE x1", lambda: self.small("DELETE", 1, max(1, self.keys - self.kept_keys), self.seconds,
                                                       first=self.kept_keys), FLUSHES_S)
        if self.turn.wants("delete-many"):
            self.delete_many()

    # ---- maintenance ----

    def progress(self, load: str, server: Kofn, metric: str, goal: int, begin: Callable[[], object]) -> None:
        """Follows the drive that is furthest, from `begin` until it has reached the goal or the time is over."""
        done = 0
        with self.counted() as used:
            begun = time.monotonic()
            begin()
            while done < goal and time.monotonic() < begun + 3 * self.seconds:
                time.sleep(0.2)
                text = b"".join(h.request_admin("GET", "/metrics")[1] for h in server.cluster.hosts).decode()
                done = max([done, *map(int, re.findall(rf"^{metric}{{.*}} (\d+)$", text, re.M))])
            seconds = time.monotonic() - begun
        self.record(load, {"requests": done, "seconds": seconds}, used, None)

    def scrub(self, server: Kofn) -> None:
        def command(*words: str) -> None:
            subprocess.run([server.cluster.binary, "scrub", *words, server.cluster.hosts[0].admin[len("http://"):]],
                           check=True, capture_output=True)

        self.restart()
        self.progress("cold scrub of small objects", server, "kofn_scrub_rows", self.keys, lambda: command("start"))
        server.stop()  # The scrub goes on after a restart, and would spoil later loads.
        for disk in self.disks:
            disk.mount(modelled=False)
        start_s(server, PROBE)
        command("start", "--wait")

    def heal(self) -> None:
        """The time includes the start of the hosts."""
        missed = min(repair.MISSED, self.keys // 5 + 1)
        with self.serving("heal", hosts=3) as server:
            assert isinstance(server, Kofn)
            self.small("PUT", 256, self.keys // 5 + 1)
            server.cluster.wait_whole()
            server.cluster.hosts[-1].kill(signal.SIGTERM)
            self.small("PUT", 32, missed, first=self.keys)
            self.remount()
            self.progress("cold heal of small objects", server, "kofn_heal_entries_total", missed,
                          lambda: start_s(server, PROBE))

    def starts(self) -> None:
        """A fifth of kofn's chunks are files, and the others lie in segments. The kill finds writes in the log."""
        files = self.keys // 5
        with self.serving("start", settings=f"inline_max: 0\nappend_max: {SMALL // K}") as server:
            if isinstance(server, Minio):
                self.copy_small(server)
            else:
                self.turn.send(server, "PUT", 2 * SMALL, 64, "file", files, scatter=SCATTER)
                self.small("PUT", 256, self.keys - files)
            for number, end in enumerate(("stop", "kill"), 1):
                self.remount()
                with self.counted() as used:
                    seconds = start_s(server, PROBE)
                self.turn.record(f"cold start after a {end}, {self.keys:,} chunks a disk", seconds, "s", None,
                                 each(used, 1))
                self.small("PUT", 32, NEW_KEYS, self.seconds / 4, first=number * NEW_KEYS)
                server.kill()

    def run(self) -> None:
        wants, is_kofn = self.turn.wants, self.turn.product != MINIO
        if wants(*READS, *WRITES) or (is_kofn and wants("scrub")):
            with self.serving("d") as server:
                self.fill()
                if wants(*READS):
                    self.reads()
                if wants("scrub") and isinstance(server, Kofn):
                    self.scrub(server)
                if wants(*WRITES):
                    self.writes()
        if wants("start"):
            self.starts()
        if is_kofn and wants("heal"):
            self.heal()
        if is_kofn and wants("heal-clients"):
            heal_clients.measure(self)


def each(used: list[model_disk.Counts], requests: int) -> dict[str, float]:
    def mean(name: str) -> float:
        return sum(counts[name] for counts in used) / max(requests, 1)

    return {"disk ms": 1000 * max(counts["busy"] for counts in used) / max(requests, 1),
            **{name: mean(name) for name in ("reads", "writes", "flushes", "seeks")},
            "KiB read": mean("read_bytes") / KIB, "KiB written": mean("write_bytes") / KIB}


# ---- an aged index ----

AGED_SIZES, AGED_PUT_BYTES, AGED_PUTS, AGED_TURNS = (3000, 4500, 6000, 7500), 16_000, 500, 6


def put_cost(turn: Turn, server: Kofn, prefix: str) -> tuple[float, float]:
    """The bytes that the host writes and the CPU seconds that it takes for a lone PUT."""
    def so_far() -> tuple[int, float]:
        text = pathlib.Path(f"/proc/{server.pids()[0]}/io").read_text()
        return int(text.partition("wchar:")[2].split()[0]), subjects.cpu_s(server.pids())

    before = so_far()
    turn.send(server, "PUT", AGED_PUT_BYTES, 1, prefix, AGED_PUTS)
    after = so_far()
    return (after[0] - before[0]) / AGED_PUTS, (after[1] - before[1]) / AGED_PUTS


def aged(turn: Turn) -> None:
    """Deletes leave short runs of free pages in the index, and each turn uses up more of the long ones."""
    keys = keys_of(turn.bench) * 8 // 5 // len(AGED_SIZES) + 3
    server = turn.server("aged", [[turn.dir / "aged-drive"]], settings="trash_delay: 0ms")
    assert isinstance(server, Kofn)
    server.cluster.repair = "purge_after: 1s"
    server.cluster.write_config(server.cluster.hosts[0])
    try:
        server.start()
        for load in [turn.load(server, "PUT", size, 8, f"{size}-", keys).start() for size in AGED_SIZES]:
            checked(load.result())
        fresh = [put_cost(turn, server, f"fresh{n}-") for n in range(AGED_TURNS // 2)]
        for size in AGED_SIZES:
            turn.send(server, "DELETE", size, 64, f"{size}-", keys * 2 // 5, among=keys)
        end = time.monotonic() + repair.WAIT_SECONDS_MAX
        while repair.waiting(server):
            assert time.monotonic() < end, "the deletions are never purged"
            time.sleep(0.2)
        old = []
        for n in range(AGED_TURNS):
            turn.send(server, "PUT", AGED_PUT_BYTES, 32, f"many{n}-", keys // 10 + 1)
            old.append(put_cost(turn, server, f"aged{n}-"))
    finally:
        server.kill()
    for at, what in enumerate(("bytes written", "CPU time")):
        turn.record(f"PUT 16 KB, aged beside fresh: {what}",
                    sum(cost[at] for cost in old) / len(old) / (sum(cost[at] for cost in fresh) / len(fresh)), "times")


def take(turn: Turn) -> None:
    if turn.wants(*(load for load in LOADS if load != "aged")):
        with contextlib.ExitStack() as stack:
            disks = [model_disk.Disk(turn.dir / f"disk{i + 1}") for i in range(DISKS)]
            for disk in disks:
                stack.callback(disk.unmount)
            Rack(turn, disks).run()
    if turn.wants("aged") and turn.product != MINIO:
        aged(turn)
