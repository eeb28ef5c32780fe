"""index_pages.py: the pages of a stopped drive's `data.mdb` that are in use, for tests that damage them."""
import dataclasses
import struct

from remains import BIG_DATA, BRANCH, NO_PAGE, PAGE_HEADER, SUB_DATA

PAGE = 4096
NODE = struct.Struct("<IHH")  # the value's length or the child's number, flags, the key's length
ROOT_AT = 40  # in the record of a table
FREE_AT, MAIN_AT, TXN_AT, META_BYTES = 40, 88, 144, 152  # in a meta page


@dataclasses.dataclass
class Page:
    table: str  # or "meta", "free", or "main" for the list of tables
    number: int
    used: list[range]  # offsets in the file
    keys: list[bytes]  # of the entries that cannot be read without this page
    nodes: dict[bytes, int] = dataclasses.field(default_factory=dict)  # of a leaf: each key's offset in the file


def _walk(data, table, number, found):
    """Adds the pages of a subtree to `found`, and returns its keys."""
    if number == NO_PAGE:
        return []
    start = number * PAGE
    flags, lower, upper = struct.unpack_from("<HHH", data, start + 10)
    page = Page(table, number, [range(start, start + lower), range(start + upper, start + PAGE)], [])
    found.append(page)
    for offset in struct.unpack_from(f"<{(lower - PAGE_HEADER) // 2}H", data, start + PAGE_HEADER):
        size, node_flags, key_size = NODE.unpack_from(data, start + offset)
        if flags & BRANCH:
            page.keys += _walk(data, table, size, found)
            continue
        value_at = start + offset + NODE.size + key_size
        key = data[value_at - key_size:value_at]
        page.keys.append(key)
        page.nodes[key] = start + offset
        if node_flags & SUB_DATA:
            page.keys += _walk(data, key.decode(), *struct.unpack_from("<Q", data, value_at + ROOT_AT), found)
        elif node_flags & BIG_DATA:
            first = struct.unpack_from("<Q", data, value_at)[0] * PAGE
            end = first + PAGE_HEADER + size
            found += [Page(table, at // PAGE, [range(at, min(at + PAGE, end))], [key])
                      for at in range(first, end, PAGE)]
    return page.keys


def pages_of(drive):
    data, found = (drive / "index/data.mdb").read_bytes(), []
    newer = max((0, PAGE), key=lambda at: struct.unpack_from("<Q", data, at + TXN_AT))
    keys = [key for table, at in (("free", FREE_AT), ("main", MAIN_AT))
            for key in _walk(data, table, *struct.unpack_from("<Q", data, newer + at + ROOT_AT), found)]
    return found + [Page("meta", at // PAGE, [range(at, at + META_BYTES)], keys if at == newer else [])
                    for at in (0, PAGE)]
