"""checksums.py: the checksums of S3, computed apart from kofn."""
import base64
import ctypes
import functools
import hashlib
import zlib

from uploads import BIG
from wire import expect, xml_of

BUCKET = "sums"
PARTS = (BIG[0], b"the end")
WHOLE = b"".join(PARTS)
ASK = {"x-amz-checksum-mode": "ENABLED"}


def crc(polynomial, size, data):
    table = list(range(256))
    for _ in range(8):
        table = [v >> 1 ^ (polynomial if v & 1 else 0) for v in table]
    state = ones = 256 ** size - 1
    for byte in data:
        state = state >> 8 ^ table[state & 255 ^ byte]
    return (state ^ ones).to_bytes(size, "big")


def xxhash(name, words, data):
    """Calls the library's function for one buffer; kofn uses those for streams."""
    function = ctypes.CDLL("libxxhash.so.0")[name]
    fields = [(f"word{i}", ctypes.c_uint64) for i in range(words)]
    function.restype = type("Hash", (ctypes.Structure,), {"_fields_": fields})
    return bytes(function(data, ctypes.c_size_t(len(data)), ctypes.c_uint64(0)))[::-1]


def digest(name, data):
    return hashlib.new(name, data).digest()


ALGORITHMS = {
    "CRC32": lambda data: zlib.crc32(data).to_bytes(4, "big"),
    "CRC32C": functools.partial(crc, 0x82f63b78, 4),
    "CRC64NVME": functools.partial(crc, 0x9a6c9329ac4bc9b5, 8),
    **{name: functools.partial(digest, name) for name in ("SHA1", "SHA256", "SHA512", "MD5")},
    "XXHASH64": functools.partial(xxhash, "XXH64", 1),
    "XXHASH3": functools.partial(xxhash, "XXH3_64bits_withSeed", 1),
    "XXHASH128": functools.partial(xxhash, "XXH3_128bits_withSeed", 2),
}


@functools.cache
def text(algorithm, data):
    return base64.b64encode(ALGORITHMS[algorithm](data)).decode()


def header(algorithm):
    return f"x-amz-checksum-{algorithm.lower()}"


def sent(algorithm, data):
    return {header(algorithm): text(algorithm, data)}


def full(algorithm, data):
    return {**sent(algorithm, data), header("type"): "FULL_OBJECT"}


def composite(algorithm, parts):
    value = text(algorithm, b"".join(base64.b64decode(text(algorithm, part)) for part in parts))
    return {header(algorithm): f"{value}-{len(parts)}", header("type"): "COMPOSITE"}


def sums(answer, status=200):
    return {k.lower(): v for k, v in expect(answer, status).headers.items() if k.lower().startswith(header(""))}


def sums_in(element):
    return {header(e.tag.removeprefix("Checksum")): e.text for e in element if e.tag.startswith("Checksum")}


def stored(c, key, **kw):
    return sums(c.head(BUCKET, key, headers=ASK, **kw))


def copy(c, source, key, headers=None):
    answer = c.put(BUCKET, key, b"", headers={"x-amz-copy-source": f"{BUCKET}/{source}", **(headers or {})})
    return sums_in(xml_of(expect(answer, 200)))


def listing(up, algorithm, parts):
    return "<CompleteMultipartUpload>" + "".join(
        f"<Part><PartNumber>{n}</PartNumber><ETag>{up.parts[n]}</ETag>"
        f"<Checksum{algorithm}>{text(algorithm, part)}</Checksum{algorithm}></Part>"
        for n, part in enumerate(parts, 1)) + "</CompleteMultipartUpload>"
