"""minio_files.py: writes the files of a MinIO with one drive, also in formats that only old releases wrote."""
import base64
import hashlib
import hmac
import json
import struct
import uuid

from checksums import ALGORITHMS
from madmin import aead

MASTER_KEY = bytes(range(32))
TIME_NS = 1_600_000_000 * 10**9
INTERNAL = "X-Minio-Internal-"
SSE = INTERNAL + "Server-Side-Encryption-"
DATA_DIR = uuid.UUID(int=7)
FORMAT = {"format": "xl-single", "id": "made-up", "xl": {"version": "3", "this": "a", "sets": [["a"]]}}
ABC_SHARD = bytes.fromhex("5a26e667b2ceff3c7a5ed30a9258ed2d5a996f328cff13c9f3f7a040676034f5") + b"abc"


def pack(value):
    """Returns MessagePack, always in the widest form."""
    if value is None:
        return b"\xc0"
    if isinstance(value, int):
        return struct.pack(">Bq", 0xd3, value)
    if isinstance(value, str):
        return b"\xdb" + pack(value.encode())[1:]
    if isinstance(value, bytes):
        return struct.pack(">BI", 0xc6, len(value)) + value
    if isinstance(value, list):
        return struct.pack(">BI", 0xdd, len(value)) + b"".join(map(pack, value))
    return struct.pack(">BI", 0xdf, len(value)) + b"".join(pack(name) + pack(item) for name, item in value.items())


def record(number=0, system=None, blocks=1, **fields):
    """Returns a version whose shard is ABC_SHARD, once for each block. The number 0 gives the id "null"."""
    return {"Type": 1, "V2Obj": {
        "ID": uuid.UUID(int=number).bytes, "DDir": DATA_DIR.bytes, "EcAlgo": 1, "CSumAlgo": 1, "EcM": 1, "EcN": 0,
        "EcBSize": 3 if blocks > 1 else 10 << 20, "EcIndex": 1, "EcDist": [1], "PartNums": [1],
        "PartSizes": [3 * blocks], "PartASizes": None, "Size": 3 * blocks, "MTime": TIME_NS + number * 10**9,
        "MetaSys": system, "MetaUsr": {"etag": hashlib.md5(b"abc" * blocks).hexdigest()}} | fields}


def marker(number, system=None):
    return {"Type": 2, "DelObj": {"ID": uuid.UUID(int=number).bytes, "MTime": TIME_NS + number * 10**9,
                                  "MetaSys": system}}


def xl_meta(records, minor=3, inline=None):
    body = pack({"Versions": records})
    if minor == 0:
        return b"XL2 1   " + body
    if minor == 3:
        body = b"\2\1" + pack(len(records)) + b"".join(pack(b"") + pack(pack(one)) for one in records)
    checksum = b"\xce" + ALGORITHMS["XXHASH64"](body)[4:] if minor >= 2 else b""
    return b"XL2 " + struct.pack("<HH", 1, minor) + pack(body) + checksum + (b"\1" + pack(inline) if inline else b"")


def versioned(bucket):
    """Returns the file that enables a bucket's versioning."""
    xml = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    body = b"\1\0\1\0" + pack({"VersioningConfigXML": xml})
    shard = bytes.fromhex("98d235b2da47538962ad85d8cb4919fa4ed8f386a1aa43b1357058d50a72e373") + body
    return {f".minio.sys/buckets/{bucket}/.metadata.bin/xl.meta":
            xl_meta([record(PartSizes=[len(body)], Size=len(body), MetaUsr=None)], inline={"null": shard})}


def fs_json(meta, parts=()):
    return json.dumps({"version": "1.0.2", "meta": meta, "parts": [
        {"number": number, "size": size, "actualSize": size} for number, size in enumerate(parts, 1)]}).encode()


def compressed(end=b"end"):
    """Returns some bytes, their stream with every kind of frame and of element, and its metadata."""
    def frame(kind, body, plain=None):
        if plain:
            crc = int.from_bytes(ALGORITHMS["CRC32C"](plain), "big")
            body = struct.pack("<I", ((crc >> 15 | crc << 17) + 0xa282ead8) % 2**32) + body
        return struct.pack("<I", len(body) << 8 | kind) + body

    block = b"\x22" + b"\x04ab" + b"\x01\2" + b"\x0e\2\0" + b"\x0f\2\0\0\0" + b"\x09\0" + b"\x15\0\6"
    stream = frame(0xff, b"S2sTwO") + frame(0, block, b"ab" * 17) + frame(0xfe, b"pad") + frame(1, end, end)
    return b"ab" * 17 + end, stream, {INTERNAL + "compression": "klauspost/compress/s2",
                                      INTERNAL + "actual-size": str(34 + len(end))}


def b64(data):
    return base64.b64encode(data).decode()


def dare(key, plain):
    """Returns one last package under ChaCha20-Poly1305, which MinIO uses on processors without AES."""
    header = struct.pack("<BBH", 0x20, 1, len(plain) - 1) + b"\x80" * 12
    return header + aead(1, key, header[4:], header[:4], plain)


def sealed_data_key(key, path):
    """The subkey is the test vector of HChaCha20 for MASTER_KEY and this iv."""
    iv = bytes.fromhex("000000090000004a0000000031415927")
    subkey = bytes.fromhex("82413b4227b27bfed30e42508a877d73a0f9e4d58a74a853c12ec41326d3ecdc")
    context = json.dumps({path.split("/")[0]: path}, separators=(",", ":")).encode()
    return b64(json.dumps({"aead": "ChaCha20Poly1305", "iv": b64(iv), "nonce": b64(bytes(12)),
                           "bytes": b64(aead(1, subkey, bytes(12), context, key))}).encode())


def encrypted(path, plain):
    """Returns the stored bytes and the metadata of an object with SSE-S3."""
    data_key, key, iv = b"d" * 32, b"o" * 32, b"i" * 32
    wrapping = hmac.digest(data_key, iv + b"SSE-S3DAREv2-HMAC-SHA256" + path.encode(), "sha256")
    return dare(key, plain), {
        SSE + "Iv": b64(iv), SSE + "S3-Sealed-Key": b64(dare(wrapping, key)),
        SSE + "S3-Kms-Sealed-Key": sealed_data_key(data_key, path),
        "etag": dare(hmac.digest(key, b"SSE-etag", "sha256"), hashlib.md5(plain).digest()).hex()}


def encrypted_config(path, doc):
    key = b"c" * 32
    head = json.dumps({"kmskey": sealed_data_key(key, path), "algorithm": "ChaCha20-Poly1305", "nonce": b64(bytes(8))})
    text = aead(1, key, bytes(8) + b"\1\0\0\0", b"\x80" + aead(1, key, bytes(12), b"", b""), json.dumps(doc).encode())
    return struct.pack("<BI", 1, len(head)) + head.encode() + text


def write(folder, files):
    """A value that is not bytes is written as JSON."""
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data if isinstance(data, bytes) else json.dumps(data).encode())
    return folder
