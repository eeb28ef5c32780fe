"""seeds_repair.py: inputs for fuzz_maintain.c, fuzz_members.c and fuzz_layout.c."""
import struct


def str16(data: bytes) -> bytes:
    return struct.pack(">H", len(data)) + data


def work(key: bytes, place: int) -> bytes:
    return b"\1" + b"B" * 16 + str16(key) + b"V" * 32 + struct.pack(">7BI", place, 1, 1, 1, 0, 0, 1, 5) + str16(b"row")


def maintain_seeds() -> dict[str, bytes]:
    look = struct.pack(">2Q7B", 7, 9, 0, 1, 1, 0, 0, 0, 1) + str16(b"row") + struct.pack(">B3I", 2, 1, 2, 4) + b"data"
    state = struct.pack(">5B10Q2I5QB", 2, 0, 0, 1, 1, *range(18)) + str16(b"cursor")
    return {"look": look, "work": work(b"key", 1) + work(b"", 8) + b"\0" + str16(b"cursor"),
            "state": state + struct.pack(">H3B2I", 1023, 1, 1, 0, 4, 9) * 2}


def members_seeds() -> dict[str, bytes]:
    text = str16
    pool = b"\0\1\0\1" + b"\0\1\0\0" + b"\0\1\0\0"
    code = b"technique none k 1 m 0 unit 65536 write_quorum 1 drives"
    return {"bytes": b"\1\4\0" + text(b"c") + b"\0\1" + b"".join(map(text, (b"new", b"old", b"a:1", b"z")))
            + b"\0\1\0\0" + text(b"d") + text(b"/d") + b"\0\0\1\1\2" + text(b"system") + pool + text(b"p") + pool,
            "text": b"cluster c\npartitions 2048\nhost h zone z\ndrive h/a\ndrive h/b\npool system %s all\n"
            b"pool p %s 1\npool-drive p h/b\n" % (code, code)}


def once(data: bytes) -> bytes:
    return bytes([len(data)]) + data


def table(form: str, *values: int) -> bytes:
    return bytes([0x80 | struct.calcsize(form)]) + struct.pack(form, *values)


def layout(target: tuple[int, int] = (0, 2), slot: int = 2, pools_open: int = 2) -> bytes:
    head = struct.pack(">BH3I3sH2I4B", 1, 1024, 5, 2, 3, b"map", 1, 1000, 1, 1, 1, pools_open, 2)
    system = once(b"\1") + table(">H", 0) + once(b"\0\0")
    return (once(head) + system + once(b"\2") + table(">2H", 0, 1) + once(b"\1") + table(">2H", *target) +
            once(b"\1") + table(">BH", slot, 3))


def layout_seeds() -> dict[str, bytes]:
    return {"wave": layout(), "new-pool": layout(slot=0, pools_open=1), "too-open": layout(pools_open=200),
            "swapped": layout(target=(1, 0)), "no-such-slot": layout(slot=3)}
