"""forging.py: changes a unit of a chunk so that its checksum still fits."""
import struct

UNIT = HEADER = 4096
POLYNOMIAL = 0x82F63B78


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (POLYNOMIAL if crc & 1 else 0)
    return struct.pack(">I", crc ^ 0xFFFFFFFF)


def forge(path, at=20):
    """Changes a byte of the first unit, its CRC and that of the trailer (storage/drive/chunk/chunk_file.h)."""
    b = bytearray(path.read_bytes())
    trailer = len(b) - int.from_bytes(b[-16:-12])
    crc = slice(trailer + 52, trailer + 56)
    seed, unit = b[16:32] + struct.pack(">IQ", b[32], 0), slice(HEADER, min(trailer, HEADER + UNIT))
    assert (b[crc], b[-12:-8]) == (crc32c(seed + b[unit]), crc32c(b[trailer:-12])), "the test misreads the format"
    b[HEADER + at] ^= 1
    b[crc] = crc32c(seed + b[unit])
    b[-12:-8] = crc32c(b[trailer:-12])
    with open(path, "r+b") as f:
        f.write(b)
