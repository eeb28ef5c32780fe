"""compressing.py: the part `compression`: three hosts with one modelled hard disk each, 2+1, on links of 1 Gbit/s.

  for each kind of body and each size: PUTs -> a restart with empty caches -> GETs

The stored size is what kofn reports, without parity. --other names another build, and --bodies adds files.
"""
import concurrent.futures
import contextlib
import itertools
import pathlib
import random
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

import model_disk
import model_net
import stores
from contents import csv_rows, json_lines, web_log
from hardware_turn import BYTES_S, Minio, Server, Turn, start_s
from page import MIB, size_words

if TYPE_CHECKING:
    from bench import Bench

TITLE = "Compression"
LOADS = ["compressed"]
MBIT, ROUND_TRIP_MS = 1000, 0.2
PATTERN_BYTES = 32 * MIB
SIZES = {64 << 10: (256, 16), 4 * MIB: (32, 4), 1024 * MIB: (1, 1)}  # objects, and how many go at once
Work = Callable[[int], object]


def why_not() -> str | None:
    return model_disk.why_not() or model_net.why_not()


def notes(bench: "Bench") -> list[str]:
    return ["Three hosts, 2+1, have one modelled disk each and links of 1,000 Mbit/s. GETs find empty caches. MinIO "
            "compresses every type.",
            "Objects of 64 KiB go 16 at once, and those of 4 MiB 4 at once. The logs, JSON and CSV are generated, and "
            "the disk image is an ext4 file system that is nearly full of C headers and libraries. A body repeats "
            "after 32 MiB."]


def disk_image(directory: pathlib.Path) -> bytes:
    files = sorted(p for top in ("/usr/include", "/usr/lib") for p in pathlib.Path(top).glob("*/*.[hs]*")
                   if p.is_file() and not p.is_symlink() and p.stat().st_size < 2 * MIB)
    random.Random(1).shuffle(files)
    (directory / "tree").mkdir()
    for number, used in enumerate(itertools.accumulate(p.stat().st_size + 4096 for p in files)):
        if used < PATTERN_BYTES * 3 // 4:
            shutil.copy(files[number], directory / "tree" / str(number))
    subprocess.run(["mkfs.ext4", "-q", "-O", "^has_journal", "-d", directory / "tree", directory / "image",
                    f"{PATTERN_BYTES >> 10}k"], check=True, stdout=subprocess.DEVNULL)
    return (directory / "image").read_bytes()


def patterns(turn: Turn) -> Iterator[tuple[str, bytes]]:
    yield "logs", web_log(PATTERN_BYTES)
    yield "JSON", json_lines(PATTERN_BYTES)
    yield "CSV", csv_rows(PATTERN_BYTES)
    yield "disk image", disk_image(turn.dir)
    yield "random bytes", random.randbytes(PATTERN_BYTES)
    for path in map(pathlib.Path, turn.args.bodies):
        yield path.stem, path.read_bytes()[:PATTERN_BYTES]


def seconds_of(work: Work, count: int, at_once: int) -> float:
    begin = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        list(pool.map(work, range(count)))
    return time.monotonic() - begin


def saved_bytes(server: Server) -> int:
    if isinstance(server, Minio):
        return 0
    return sum(b.get("saved_bytes", 0) for b in server.cluster.hosts[0].admin_json("/admin/v1/quota")["buckets"])


def measure(turn: Turn, server: Server, disks: list[model_disk.Disk], name: str, pattern: bytes, size: int) -> None:
    count, at_once = SIZES.get(size, (8, 1))
    whole = pattern * (size // len(pattern) + 2)
    bodies = [whole[i * size % len(pattern):][:size] if size > MIB else whole[i * size:(i + 1) * size]
              for i in range(count)]
    url, load = f"{server.urls()[0]}{name.replace(' ', '-')}-{size}-", f"{name}, {size_words(size)}"
    line, before = model_net.line_bytes_s(MBIT), saved_bytes(server)

    def get(i: int) -> None:
        if stores.request(server.user, "GET", f"{url}{i}") != bodies[i]:
            raise RuntimeError(f"{load}: a GET gave other bytes")

    took = seconds_of(lambda i: stores.request(server.user, "PUT", f"{url}{i}", bodies[i]), count, at_once)
    turn.record(f"PUT {load}", count * size / took, BYTES_S, line)
    if not isinstance(server, Minio):
        turn.record(f"stored size of {load}", 100 - 100 * (saved_bytes(server) - before) / count / size, "%")
    server.stop()
    for disk in disks:
        disk.mount(modelled=True)
    start_s(server, "first")
    turn.record(f"GET {load}", count * size / seconds_of(get, count, at_once), BYTES_S, line)


def take(turn: Turn) -> None:
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(model_net.Network(3, ROUND_TRIP_MS, MBIT))
        disks = [model_disk.Disk(turn.dir / f"disk{n}") for n in network.hosts]
        for disk in disks:
            stack.callback(disk.unmount)
            disk.mount(modelled=True)
        server = turn.server("store", [[disk.path / "d"] for disk in disks], network)
        if isinstance(server, Minio):
            server.prefixes = [[*prefix, "env", "MINIO_COMPRESSION_ENABLE=on", "MINIO_COMPRESSION_EXTENSIONS=",
                                "MINIO_COMPRESSION_MIME_TYPES=*"] for prefix in network.prefixes]
        stack.callback(server.kill)
        server.start()
        stores.request(server.user, "PUT", f"{server.urls()[0]}first", b"x")
        for name, pattern in patterns(turn):
            for size in turn.args.sizes or SIZES:
                measure(turn, server, disks, name, pattern, size)
