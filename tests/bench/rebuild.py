"""rebuild.py: the part `rebuild`: one of a store's modelled hard disks is replaced, at 2+1 and at 4+2.

  fill without the model -> cold scrub of one disk -> empty another -> cold rebuild

The sizes are mixed at random and the names are hashes, so the order of the keys says nothing about the disks. A rate by
busy time counts the busiest disk, and holds on a busy machine. A rate by the clock needs a quiet one.
"""
import concurrent.futures
import contextlib
import hashlib
import os
import pathlib
import random
import re
import shutil
import subprocess
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

import model_disk
import repair
import stores
import subjects
from hard_disks import KIB, PROBE, Rack, each
from hardware_turn import BYTES_S, Kofn, Server, Turn, start_s
from page import MIB

if TYPE_CHECKING:
    from bench import Bench

TITLE = "Rebuilding a hard disk"
LAYOUTS = {"rebuild-2+1": (3, 2, 1), "rebuild-4+2": (1, 4, 2)}  # hosts, k, m
LOADS = list(LAYOUTS)
PART_CHUNK_BYTES, PARTS = 5 * MIB // 2, 4
# The chunk size, and the objects for each 200 MiB of a disk. The smallest would be 20 million on 16 TB.
MIX, MIX_BYTES = {KIB: 262, 64 * KIB: 160, 512 * KIB: 100, PART_CHUNK_BYTES: 40 // PARTS, 8 * MIB: 5}, 200 * MIB
WRITERS, SLOWEST_BYTES_S = 8, 1e6
why_not = model_disk.why_not


def chunk_sizes(bench: "Bench") -> list[int]:
    mixes = -(-(bench.args.disk_mib or (200 if bench.args.quick else 2000)) * MIB // MIX_BYTES)
    sizes = [size for size, count in MIX.items() for _ in range(count * mixes)]
    random.Random(1).shuffle(sizes)
    return sizes


def disk_bytes(sizes: list[int]) -> int:
    return sum(size * (PARTS if size == PART_CHUNK_BYTES else 1) for size in sizes)


def notes(bench: "Bench") -> list[str]:
    sizes = chunk_sizes(bench)
    return [f"Each modelled disk of 180 MB/s holds {disk_bytes(sizes) / 1e9:.1f} GB in {len(sizes):,} objects with "
            "hashed names. Of these bytes, 5 % are in chunks of 64 KiB, 25 % in chunks of 512 KiB, 50 % in multipart "
            "chunks of 2.5 MiB, and 20 % in chunks of 8 MiB. Half of the objects are tiny, with chunks of 1 KiB.",
            "The 2+1 pool is on three hosts, and the 4+2 pool on one. All caches are cold, and there are no clients. "
            "A rebuild is timed from the start of the hosts. Busy time is how long the busiest disk worked."]


def put_in_parts(server: Server, url: str, part: bytes) -> None:
    upload = re.findall(r"<UploadId>(.*?)<", stores.request(server.user, "POST", f"{url}?uploads=").decode())[0]
    etag, listed = hashlib.md5(part).hexdigest(), ""
    for n in range(1, PARTS + 1):
        stores.request(server.user, "PUT", f"{url}?partNumber={n}&uploadId={upload}", part)
        listed += f"<Part><PartNumber>{n}</PartNumber><ETag>{etag}</ETag></Part>"
    answer = stores.request(server.user, "POST", f"{url}?uploadId={upload}",
                            f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode())
    if b"<Error>" in answer:
        raise RuntimeError(f"an upload failed: {answer[:200]!r}")


def fill(server: Server, sizes: list[int], k: int) -> None:
    bodies = {size: os.urandom(size * k) for size in MIX}

    def put(number: int, size: int) -> None:
        url = server.urls()[0] + hashlib.md5(str(number).encode()).hexdigest()
        if size == PART_CHUNK_BYTES:
            put_in_parts(server, url, bodies[size])
        else:
            stores.request(server.user, "PUT", url, bodies[size])

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(put, range(len(sizes)), sizes))


def command(server: Kofn, seconds: float, *words: str) -> None:
    done = subprocess.run([server.cluster.binary, *words, server.cluster.hosts[0].admin[len("http://"):]],
                          capture_output=True, text=True, timeout=seconds)
    if done.returncode:
        raise RuntimeError(f"kofn {' '.join(words)}: {(done.stdout + done.stderr)[-300:]}")


def follow_estimates(turn: Turn, load: str, server: Kofn, limit_s: float) -> None:
    """Waits for the end. A missing estimate is wholly wrong, and whole seconds cannot tell the last three."""
    began, told = time.monotonic(), []
    while not (heal := repair.status(server)["heal"])["whole"]:
        if time.monotonic() > began + limit_s:
            raise RuntimeError("the heal does not end")
        told.append((time.monotonic() - began, heal["seconds_left"] or 0))
        time.sleep(0.5)
    seconds = time.monotonic() - began
    errors = [abs(left / (seconds - at) - 1) for at, left in told if seconds / 10 <= at <= seconds - 3]
    if errors:
        turn.record(f"{load}, part of the estimates that are right within a third",
                    sum(error <= 1 / 3 for error in errors) / len(errors), "times", None,
                    {"estimates": len(errors), "largest error": max(errors)})


def rebuild(turn: Turn, load: str, server: Server, drive: pathlib.Path, seconds: float) -> None:
    start_s(server, PROBE)
    if isinstance(server, Kofn):
        command(server, seconds, "drive", "replace", f"{server.cluster.hosts[-1].id}/{drive.name}", "--force")
        follow_estimates(turn, load, server, seconds)
        return
    end = time.monotonic() + seconds
    tracker = drive / ".minio.sys/buckets/.healing.bin"
    while True:  # Some releases of MinIO remove the tracker, and others mark it.
        with contextlib.suppress(FileNotFoundError):
            if (drive / subjects.BUCKET / PROBE).exists() and (not tracker.exists() or
                                                               b"Finished\xc3" in tracker.read_bytes()):
                return
        if time.monotonic() > end:
            raise RuntimeError("the heal does not end")
        time.sleep(0.2)


def measure(rack: Rack, load: str, sizes: list[int], moved: str, action: Callable[[], None]) -> None:
    """Some disk's count `moved` must reach the bytes of a disk, or the action has ended early."""
    with rack.counted() as used:
        begin = time.monotonic()
        action()
        for disk in rack.disks:
            disk.sync()
        seconds = time.monotonic() - begin
    total = disk_bytes(sizes)
    if max(counts[moved] for counts in used) < 0.99 * total:
        raise RuntimeError(f"{load} has ended too early")
    rack.turn.say(f"{load}: the disks were busy for " + ", ".join(f"{counts['busy']:.1f}" for counts in used) + " s")
    rack.turn.record(f"{load}, by busy time", total / max(counts["busy"] for counts in used), BYTES_S,
                     model_disk.BYTES_S, each(used, len(sizes)))
    rack.turn.record(f"{load}, by the clock", total / seconds, BYTES_S, model_disk.BYTES_S)


def replace_disk(rack: Rack, hosts: int, k: int, m: int) -> None:
    sizes, name = chunk_sizes(rack.turn.bench), f"k{k}d"
    seconds = 120 + disk_bytes(sizes) / SLOWEST_BYTES_S
    with rack.serving(name, hosts) as server:
        fill(server, sizes, k)
        if isinstance(server, Kofn):
            server.cluster.wait_whole()
            rack.restart()
            measure(rack, f"scrub at {k}+{m}", sizes, "read_bytes",
                    lambda: command(server, seconds, "scrub", "start", "--drive", f"n1/{name}1", "--wait"))
        server.stop()
        rack.disks[-1].mount(modelled=False)
        shutil.rmtree(drive := rack.disks[-1].path / f"{name}{k + m}")
        drive.mkdir()
        rack.remount()
        load = f"rebuild at {k}+{m}"
        measure(rack, load, sizes, "write_bytes", lambda: rebuild(rack.turn, load, server, drive, seconds))


def take(turn: Turn) -> None:
    for load, (hosts, k, m) in LAYOUTS.items():
        if not turn.wants(load):
            continue
        with contextlib.ExitStack() as stack:
            disks = [model_disk.Disk(turn.dir / f"disks{k}" / f"disk{i + 1}") for i in range(k + m)]
            for disk in disks:
                stack.callback(disk.image.unlink)
                stack.callback(disk.unmount)
            replace_disk(Rack(turn, disks), hosts, k, m)
