"""client_loads.py: the loads of the part `clients`, and the transports that they run over."""
import dataclasses
import functools
import random
from collections.abc import Callable

from client_requests import KIB, NOISE_BYTES, Plan, Put, Query, digest64
from page import MIB, Figures
from subjects import BUCKET

PART_BYTES = 8 * MIB
RANGE_BYTES = 64 * KIB
PROOF_BYTES = 32  # kofn-replay compares so many bytes of an answer, and they must lie in one part.
MANY_PARTS = "many-parts"


@dataclasses.dataclass
class Turn:
    plan: Plan
    stored: set[str]  # the sources that earlier turns have written to this server
    key: str
    size: int  # of an upload or a source
    seconds: float  # of a download

    def source(self, key: str, parts: int, part_size: int) -> None:
        """Writes an object unless it exists, and reads it into the page cache."""
        if key not in self.stored:
            if parts == 1:
                self.plan.put_unsigned(key, part_size)
            else:
                self.plan.upload(key, parts, part_size, Plan.put_unsigned)
            self.plan.run(16)
            self.stored.add(key)
        size = parts * part_size
        for first in range(0, size, NOISE_BYTES):
            self.plan.get_range(key, min(part_size, NOISE_BYTES), first, min(NOISE_BYTES, size - first))
        self.plan.run(10)


def upload(put: Put, part_size: int, connections: int, turn: Turn) -> Figures:
    turn.plan.upload(turn.key, turn.size // part_size, part_size, put, crc32=put is Plan.put_boto3)
    return turn.plan.run(connections) | {"bytes": turn.size}


def restic(turn: Turn) -> Figures:
    size = 16 * MIB
    for pack in range(turn.size // size):
        turn.plan.put_mc(f"{turn.key}/{pack}", size, headers={"content-md5": digest64("md5", size)})
    return turn.plan.run(5) | {"bytes": turn.size}


def download(turn: Turn) -> Figures:
    turn.source("parts", turn.size // PART_BYTES, PART_BYTES)
    for first in range(0, turn.size, PART_BYTES):
        turn.plan.get_range("parts", PART_BYTES, first, PART_BYTES)
    got = turn.plan.run(10, turn.seconds)
    return got | {"bytes": got["received"]}


def copy(turn: Turn) -> Figures:
    turn.source("plain", 1, turn.size)
    turn.plan.add(turn.plan.signed("PUT", turn.key, headers={"x-amz-copy-source": f"/{BUCKET}/plain"}))
    return turn.plan.run(1) | {"bytes": turn.size}


def copy_parts(turn: Turn) -> Figures:
    def put(plan: Plan, key: str, size: int, query: Query) -> None:
        end = int(dict(query)["partNumber"]) * size
        plan.add(plan.signed("PUT", key, query, {"x-amz-copy-source": f"/{BUCKET}/parts",
                                                 "x-amz-copy-source-range": f"bytes={end - size}-{end - 1}"}))

    turn.source("parts", turn.size // PART_BYTES, PART_BYTES)
    return upload(put, PART_BYTES, 10, turn)


def ranges(parts: int, turn: Turn) -> Figures:
    """Reads 30 ranges that are spread over the object, so that only the number of its parts makes a difference."""
    key = f"parts-{parts}"
    if key not in turn.stored:
        turn.source(key, parts, RANGE_BYTES)
    for seconds in (0, turn.seconds):  # The first run fills the caches.
        dice = random.Random(parts)
        for _ in range(30):
            first = dice.randrange(0, (parts - 1) * RANGE_BYTES, PROOF_BYTES)
            turn.plan.get_range(key, RANGE_BYTES, first, RANGE_BYTES)
        got = turn.plan.run(16, seconds)
    return got | {"bytes": got["received"]}


LOADS: dict[str, tuple[str, Callable[[Turn], Figures]]] = {
    "boto3": ("boto3 upload, 8 MiB x10", functools.partial(upload, Plan.put_boto3, PART_BYTES, 10)),
    "mc": ("mc upload, 16 MiB x4", functools.partial(upload, Plan.put_mc, 16 * MIB, 4)),
    "rclone": ("rclone upload, 5 MiB x4", functools.partial(upload, Plan.put_rclone, 5 * MIB, 4)),
    "restic": ("restic backup, 16 MiB x5", restic),
    "download": ("boto3 download, 8 MiB x10", download),
    "copy": ("CopyObject x1", copy),
    "copy-parts": ("UploadPartCopy, 8 MiB x10", copy_parts),
}


@dataclasses.dataclass
class Transport:
    words: str
    loads: tuple[str, ...]  # These run unless --clients names others.
    tls: bool = False
    encrypts: bool = False  # between kofn's hosts
    masks_sha: bool = False


TRANSPORTS = {
    "http": Transport("HTTP", (*LOADS, MANY_PARTS)),
    "no-sha": Transport("HTTP, no SHA extensions", ("boto3", "mc", "restic"), masks_sha=True),
    "encrypted": Transport("HTTP, encrypted links", ("boto3", "mc", "download"), encrypts=True),
    "https": Transport("HTTPS", ("boto3", "mc", "download"), tls=True, encrypts=True),
}
