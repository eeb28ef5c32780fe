"""segment_file.py: reads a segment as storage/drive/chunk/segment_file.h describes it."""
import dataclasses
import errno
import os
import pathlib
import struct

BLOCK = 4096
HEAD = struct.Struct(">8sQIII4x")


@dataclasses.dataclass
class Entry:
    path: pathlib.Path
    offset: int
    span: int
    units_at: int
    name: str  # as a chunk file would have it; a block that is neither a hole nor part of an entry is a "stray"

    def read(self):
        with open(self.path, "rb") as f:
            return os.pread(f.fileno(), self.offset + self.span - self.units_at, self.units_at)


def is_segment(path):
    return path.name.startswith("segment.")


def past_holes(fd, at):
    try:
        return max(at, os.lseek(fd, at, os.SEEK_DATA) // BLOCK * BLOCK)
    except OSError as e:
        if e.errno != errno.ENXIO:
            raise
        return None


def entries(path):
    at = 0
    with open(path, "rb", buffering=0) as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_RANDOM)  # Only the heads are read.
        while (at := past_holes(f.fileno(), at)) is not None and (block := os.pread(f.fileno(), BLOCK, at)):
            magic, segment, offset, span, label = HEAD.unpack_from(block.ljust(BLOCK))
            if (magic, f"segment.{segment:016x}", offset) == (b"kofnseg1", path.name, at):
                there = min(span, os.fstat(f.fileno()).st_size - at)
                yield Entry(path, at, there, at + HEAD.size + label, f"{block[44:60].hex()}.{block[60]}.{segment:016x}")
                at += span
                continue
            if block != bytes(len(block)):  # A segment that was cut can end within a block.
                yield Entry(path, at, len(block), at, f"stray.{at}.{path.name}")
            at += BLOCK


def of_drive(drive):
    return [entry for path in drive.glob("data/*/segment.*") for entry in entries(path)]
