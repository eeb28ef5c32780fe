"""seeds_rescue.py: small index files for fuzz_rescue_index.c, and their logs for fuzz_wal.c."""
import struct

from seeds_storage import row

PIECE = 768
BRANCH, LEAF = 1, 2
BUCKET = b"B" * 16


def sound_row(key):
    crc, body = 0xFFFFFFFF, row()[:-4]
    for byte in BUCKET + key + body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return body + struct.pack(">I", crc ^ 0xFFFFFFFF)


def node(key, value=b"", number=None, flags=0):
    return struct.pack("<IHH", len(value) if number is None else number, flags, len(key)) + key + value


def page(number, kind, *nodes):
    end = 16 + 2 * len(nodes)
    offsets = [end + sum(map(len, nodes[:i])) for i in range(len(nodes))]
    return struct.pack(f"<Q2xHH2x{len(nodes)}H", number, kind, end, *offsets) + b"".join(nodes)


def index(newer_root=2, second_child=6):
    one, two, end, long = struct.pack(">Q", 1), struct.pack(">Q", 2), bytes(17), b"k" * 480
    tables = ((b"ctx", 3), (b"inline", -1), (b"row", 4))
    pages = [struct.pack("<16xII16xI84xQ8xQ", 0xBEEFC0DE, 1, 4096, root, txn)
             for txn, root in enumerate((2, newer_root))]
    pages += [
        page(2, LEAF, *(node(name, struct.pack("<40xq", root)) for name, root in tables)),
        page(3, LEAF, node(BUCKET, one)),
        page(4, BRANCH, node(b"", number=5), node(one + b"k", number=second_child)),
        page(5, LEAF, node(one + b"a" + end, sound_row(b"a")), node(one + b"a" + end + b"\xc1"),
             node(one + b"b" + end, row())),
        page(6, LEAF, node(one + long + b"\1", two), node(two + b"x" + end, struct.pack("<Q", 7), len(row()), 1)),
        bytes(16) + sound_row(long + b"x")]
    return b"".join(p.ljust(PIECE, b"\0") for p in pages)


def index_seeds():
    return {"sound": index(), "older": index(newer_root=7), "cycle": index(second_child=4), "cut": index()[:PIECE]}


def wal(first, offset, *records):
    """A mark, and a block for each (number, body), as in storage/drive/store/wal.h. The target adds the CRCs."""
    blocks = (struct.pack(">QQI8x", 7, number, len(body)) + body for number, body in records)
    return b"\1" + struct.pack(">QQI4x", 7, first, offset) + b"".join(b.ljust(256, b"\0") for b in blocks)


def wal_seeds():
    def entry(kind, key, value=b""):
        return struct.pack(">BBHI", kind, 2, len(key), len(value)) + key + value

    puts = entry(1, b"b", b"one") + entry(1, b"a") + entry(1, b"ab", b"two") + entry(3, b"", bytes(8))
    drop = entry(2, b"a")
    return {"sound": wal(1, 0, (1, puts), (2, drop)), "wraps": wal(5, 8192, (6, drop), (4, drop), (5, puts)),
            "gap": wal(1, 0, (1, puts), (3, drop)), "entry": wal(1, 0, (1, puts[:-1]), (2, entry(1, b""))),
            "zero": wal(0, 1 << 30, (1, puts)), "last": wal(2**64 - 1, 0, (2**64 - 1, puts)),
            "overflow": wal(2**64 - 2, 0, (2**64 - 2, puts), (2**64 - 1, drop))}
