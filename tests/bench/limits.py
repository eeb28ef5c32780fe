"""limits.py: what the machine can do without any store: copying, MD5, loopback, the disk and its syncs.

Each step is one long call into C or the kernel, so Python adds little.
"""
import concurrent.futures
import errno
import hashlib
import mmap
import os
import pathlib
import socket
import time
from collections.abc import Callable

MIB = 1 << 20
COLD_BYTES = 256 * MIB  # more than a CPU's caches hold
FILE_BYTES_MAX = 512 * MIB
WRITERS = 6
DISK = f"disk, {WRITERS} writers of 1 MiB with O_DIRECT, GB/s"


def rate(step: Callable[[], object], seconds: float) -> float:
    begin, count = time.monotonic(), 0
    while not count or time.monotonic() < begin + seconds:
        step()
        count += 1
    return count / (time.monotonic() - begin)


def copy_gb_s(size: int, seconds: float) -> float:
    source, target = (memoryview(mmap.mmap(-1, size, mmap.MAP_PRIVATE)) for _ in range(2))  # aligned
    source[:] = target[:] = b"x" * size

    def step() -> None:
        target[:] = source

    return rate(step, seconds) * size / 1e9


def loopback(seconds: float) -> tuple[float, float]:
    """Returns the GB/s of one TCP stream, and the CPU seconds that both ends take for a GB."""
    def drain(server: socket.socket) -> None:
        room = bytearray(MIB)
        with server.accept()[0] as reader:
            while reader.recv_into(room, MIB, socket.MSG_WAITALL):
                pass

    block = os.urandom(MIB)
    with socket.create_server(("127.0.0.1", 0)) as server, concurrent.futures.ThreadPoolExecutor() as pool:
        with socket.create_connection(server.getsockname()) as writer:
            pool.submit(drain, server)
            begin, cpu = time.monotonic(), time.process_time()
            gb_s = rate(lambda: writer.sendall(block), seconds) * MIB / 1e9
            return gb_s, (time.process_time() - cpu) / (time.monotonic() - begin) / gb_s


def writes_s(directory: pathlib.Path, writers: int, size: int, flags: int, seconds: float) -> float:
    """Each writer appends to a file of its own and syncs it at the end. 0: the file system refuses the flags."""
    block = mmap.mmap(-1, size)
    block.write(os.urandom(size))

    def write(path: pathlib.Path) -> int:
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | flags), "wb", buffering=0) as file:
            while not file.tell() or (time.monotonic() < begin + seconds and file.tell() < FILE_BYTES_MAX):
                file.write(block)
            os.fdatasync(file)
            return file.tell() // size

    paths = [directory / f"limit-{i}" for i in range(writers)]
    os.sync()
    begin = time.monotonic()
    try:
        with concurrent.futures.ThreadPoolExecutor(writers) as pool:
            return sum(pool.map(write, paths)) / (time.monotonic() - begin)
    except OSError as e:
        if e.errno != errno.EINVAL:
            raise
        return 0
    finally:
        for path in paths:
            path.unlink(missing_ok=True)


def measure(directory: pathlib.Path, seconds: float) -> dict[str, float]:
    block, short = os.urandom(MIB), seconds / 4
    stream_gb_s, stream_cpu_s = loopback(2 * short)
    return {
        "copy on one core, in the cache, GB/s": copy_gb_s(MIB // 4, short),
        "copy on one core, from memory, GB/s": copy_gb_s(COLD_BYTES, short),
        "MD5 of one stream, GB/s": rate(lambda: hashlib.md5(block, usedforsecurity=False), short) * MIB / 1e9,
        "loopback, one TCP stream, GB/s": stream_gb_s,
        "loopback, CPU-s/GB of both ends": stream_cpu_s,
        DISK: writes_s(directory, WRITERS, MIB, os.O_DIRECT, seconds) * MIB / 1e9,
        "disk, the same through the page cache, GB/s": writes_s(directory, WRITERS, MIB, 0, short) * MIB / 1e9,
        "synced appends of 4 KiB a second, 1 writer": writes_s(directory, 1, 4096, os.O_DSYNC, 2 * short),
        f"the same, {WRITERS} writers": writes_s(directory, WRITERS, 4096, os.O_DSYNC, 2 * short),
    }
