"""purge_bed.py: counts the rows in the indexes of all drives."""
import time

import remains

TABLES = ("row", "und", "prom", "blob", "inline", "heal", "drop", "trash", "purge", "aside", "extent")


def counts(c):
    indexes = [remains.index_of(d) for h in c.hosts for d in h.drives]
    return {t: n for t in TABLES if (n := sum(len(index[t]) for index in indexes))}


def row_keys(c):
    return list(remains.index_of(c.hosts[0].drives[0])["row"])[:30]


def wait_counts(c, wanted):
    end = time.monotonic() + 90
    while (seen := counts(c)) != wanted:
        assert time.monotonic() < end, f"the indexes hold {seen}, not {wanted}: {row_keys(c)}"
        time.sleep(0.3)
