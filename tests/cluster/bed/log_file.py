"""log_file.py: reads the write-ahead log of a drive's index, as storage/drive/store/wal.h describes it."""
import ctypes
import functools
import struct

BLOCK = 4096
HEAD, ENTRY = struct.Struct(">QQIII"), struct.Struct(">BBHI")
PUT, DEL = 1, 2
TABLES = ("sys", "ctx", "row", "und", "prom", "part", "bkt", "blob", "inline", "heal", "drop", "trash", "purge",
          "aside", "use", "uselog", "extent", "alias", "feed", "piece")  # enum store_table


@functools.cache
def isal():
    return ctypes.CDLL("libisal.so.2")


def crc32c(data):
    return ~isal().crc32_iscsi(data, len(data), -1) & 0xFFFFFFFF


def record_at(read, offset):
    """(salt, number, body) of a sound record, or None. `read` takes a length and an offset."""
    head = read(HEAD.size, offset)
    if len(head) < HEAD.size or crc32c(head[:-4]) != HEAD.unpack(head)[-1]:
        return None
    salt, number, length, crc, _ = HEAD.unpack(head)
    body = read(length, offset + HEAD.size)
    return (salt, number, body) if crc32c(body) == crc else None


def records(read, mark):
    """(offset, body) of each record from the tree's mark on."""
    salt, number, offset = struct.unpack_from(">QQI", mark)
    while True:
        for at in (offset, 0):
            if (found := record_at(read, at)) and found[:2] == (salt, number):
                break
        else:
            return
        yield at, found[2]
        number, offset = number + 1, at + -(-(HEAD.size + len(found[2])) // BLOCK) * BLOCK


def changes(body):
    """(table, key, value) of each change; the value of a deletion is None."""
    at = 0
    while at < len(body):
        kind, table, key_len, value_len = ENTRY.unpack_from(body, at)
        key_at = at + ENTRY.size
        at = key_at + key_len + value_len
        if kind in (PUT, DEL):
            yield TABLES[table], body[key_at:key_at + key_len], body[at - value_len:at] if kind == PUT else None


def edit(path, change):
    """Lets `change` replace bytes in the body of each record, and mends the checksums."""
    log = bytearray(path.read_bytes())
    for offset in range(0, len(log), BLOCK):
        if found := record_at(lambda length, at: bytes(log[at:at + length]), offset):
            body = change(found[2])
            head = HEAD.pack(*found[:2], len(body), crc32c(body), 0)[:-4]
            log[offset:offset + HEAD.size + len(body)] = head + crc32c(head).to_bytes(4) + body
    path.write_bytes(log)
