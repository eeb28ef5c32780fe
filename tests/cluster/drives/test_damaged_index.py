"""test_damaged_index.py: a flipped bit at a row of an index costs no object, and a zeroed page only its own."""
import itertools
import signal

import pytest

from heal_bed import B, drives, start, status, stored, whole
from index_pages import PAGE, pages_of
from plan_bed import apply, file_of, moves
from program import kofn
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

COUNT = 600
# Each is an offset in the row's node, and a bit.
DUPLICATES = 4, 0x04  # With this flag, LMDB follows a null pointer.
KEY_LENGTH = 6, 0x40  # The key cannot be decoded.
CONTEXT = 15, 0x01  # The row seems to be another bucket's, which ends a walk and misleads a search.


def damage(drive, offset, bit):
    """Hits an early row that is in the middle of its leaf, where every search in that leaf begins."""
    for page in (page for page in pages_of(drive) if page.table == "row" and len(page.keys) == len(page.nodes) > 2):
        row, after = page.keys[(len(page.keys) - 1) // 2:][:2]
        if b"object" in row and after.startswith(row):  # A row's C flag follows it.
            with open(drive / "index/data.mdb", "r+b") as index:
                index.seek(page.nodes[row] + offset)
                changed = index.read(1)[0] ^ bit
                index.seek(page.nodes[row] + offset)
                index.write(bytes([changed]))
            return
    raise AssertionError("no leaf has a row in its middle")


def check(store):
    store.check()
    assert store.c.list_keys(B) == sorted(path.split("/")[2] for path in store.bodies)


def scrub(store, count=COUNT):
    """A scrub that meets the damage is interrupted. The one after the repair must read every row."""
    host = store.host

    def is_complete():
        assert host.alive(), f"the host has ended with {host.process.returncode}"
        if status(host)["summary"]["verdict"] != "healthy" or kofn(host, "scrub", "start", ends=None).returncode:
            return False
        eventually("the scrub ends", lambda: not any(d.get("scrub", {"runs": d["up"]})["runs"]
                                                     for d in drives(host).values()))
        return all(d.get("scrub", {}).get("rows_read", 0) >= count for d in drives(host).values()
                   if d["state"] != "gone")
    eventually("a scrub reads every row", is_complete)


def trust(c):
    eventually("the status asks for a trust", lambda: "drive check n1/d1 --trust" in kofn(c, "status", ends=None))
    return kofn(c, "drive", "check", "n1/d1", "--trust")


def begin_rebalance(store):
    """A new drive takes the place of the damaged one."""
    c, host = store.c, store.host
    host.drives[0] = host.dir / "new"
    host.drives[0].mkdir()
    c.write_config(host)
    eventually("the file is applied", lambda: apply(c, file_of(c), "--force", ends=None).returncode == 0)


def await_rebalance(c):
    eventually("the rebalance ends", lambda: not (now := moves(c))["slots_left"] and not now["slots_moving"], 120)


def rebalance(store):
    begin_rebalance(store)
    await_rebalance(store.c)


def move(store):
    eventually("the bucket moves",
               lambda: kofn(store.host, "bucket", "move", B, "other", "--wait", "--force", ends=None).returncode == 0)


CASES = {"read_follows_null": (2, 1, DUPLICATES, check),
         "scrub_follows_null": (2, 1, DUPLICATES, scrub),
         "scrub_ends_early": (2, 1, CONTEXT, scrub),
         "scrub_stalls": (2, 1, KEY_LENGTH, scrub),
         "rebalance_ends_early": (2, 1, CONTEXT, rebalance),
         "mirror_hides_objects": (1, 1, CONTEXT, check),
         "move_from_mirror_ends_early": (1, 1, CONTEXT, move),
         "move_from_lone_drive_ends_early": (1, 0, CONTEXT, move)}


@pytest.mark.parametrize(("k", "m", "flipped", "meet"), CASES.values(), ids=CASES)
def test_flipped_bit(k, m, flipped, meet):
    """The host repairs the drive unasked. Afterwards everything is readable, also without another drive"""
    pools = [(name, f"{k}+{m}", "") for name in ("default", "other")]
    with stored("1 host", drives_per_host=k + m, pools=pools, repair="check_after: 100ms") as (c, store):
        host = c.hosts[0]
        store.fill("object", COUNT, (3000,))
        whole(c)
        assert host.kill(signal.SIGTERM) == 0
        damage(host.drives[0], *flipped)
        start(c, host)
        meet(store)
        if meet is check:  # After a rebalance or a move, a scrub would hide what they have left out.
            scrub(store)
        eventually("the status is healthy", lambda: status(host)["summary"]["verdict"] == "healthy")
        whole(c)
        if m:
            assert host.kill(signal.SIGTERM) == 0
            host.drives[-1].rename(host.dir / "pulled")
            start(c, host)
        check(store)


def test_lone_drive_loses_a_page_while_it_drains():
    """The rebalance cannot go on until the drive is trusted, so the status must not advise waiting for it"""
    with stored("1 host", drives_per_host=1, pool="1+0", repair="check_after: 100ms") as (c, store):
        host = c.hosts[0]
        store.fill("object", COUNT)
        assert host.kill(signal.SIGTERM) == 0
        page = [page for page in pages_of(host.drives[0]) if page.table == "row" and page.nodes][-2]
        with open(host.drives[0] / "index/data.mdb", "r+b") as index:
            index.seek(page.number * PAGE)
            index.write(bytes(PAGE))
        start(c, host)
        begin_rebalance(store)
        trust(c)
        await_rebalance(c)
        for key in page.keys:
            store.bodies.pop(f"/{B}/{key[8:].partition(b'\0')[0].decode()}", None)
        store.check()


def test_lone_drive_says_what_it_loses():
    """The first page of rows has the bucket's record, which survives it, and the last one has an object's part"""
    with stored("1 host", drives_per_host=1, pool="1+0", repair="check_after: 100ms") as (c, store):
        host = c.hosts[0]
        store.fill("object", COUNT)
        in_parts = store.complete(*store.begin("parts", [3000]))
        store.fill("z", 30)  # These keep the row of that object out of the last page.
        assert host.kill(signal.SIGTERM) == 0
        leaves = [page for page in pages_of(host.drives[0]) if page.table == "row" and page.nodes]
        pages = [p for p in leaves if any(key[8:].startswith(B.encode()) or b"00001\0" in key for key in p.keys)]
        with open(host.drives[0] / "index/data.mdb", "r+b") as index:
            for page in (*pages, leaves[len(leaves) // 2]):
                index.seek(page.number * PAGE)
                index.write(bytes(PAGE))
        host.start()  # It reads the records of its buckets at once.
        said = trust(c)
        first = leaves[len(leaves) // 2].keys[0][8:].partition(b"\0")[0].decode()
        assert f"one page of keys from {B}/{first} up to {B}/object" in said
        assert f"{B}/parts: parts are lost" in said and (host.drives[0] / "index.damaged").exists()
        del store.bodies[in_parts]
        for key in (key for page in (*pages, leaves[len(leaves) // 2]) for key in page.keys):
            store.bodies.pop(f"/{B}/{key[8:].partition(b'\0')[0].decode(errors='replace')}", None)
        assert len(store.bodies) > COUNT - 60
        store.check()


def test_lone_drive_loses_its_record_and_the_copy():
    """One transaction writes both, so they often lie side by side"""
    with stored("1 host", drives_per_host=1, pool="1+0", repair="check_after: 100ms") as (c, store):
        host = c.hosts[0]
        store.fill("object", 100, (100,))
        assert host.kill(signal.SIGTERM) == 0
        with open(host.drives[0] / "index/data.mdb", "r+b") as index:
            for page in pages_of(host.drives[0]):
                if page.table in ("sys", "copy") and any(key.endswith(b"clean") for key in page.nodes):
                    index.seek(page.number * PAGE)
                    index.write(bytes(PAGE))
        host.start()
        trust(c)
        check(store)


@pytest.mark.parametrize(("m", "entry"), [(1, 0), (1, 1), (0, 0), (0, 1)])
def test_key_damaged_before_there_were_sums(m, entry):
    """The key of a row, or of its flag, becomes another one and keeps its place in the order"""
    with stored("1 host", drives_per_host=1 + m, pool=f"1+{m}", repair="check_after: 100ms") as (c, store):
        host = c.hosts[0]
        store.fill("object", COUNT, (100,))
        whole(c)
        assert host.kill(signal.SIGTERM) == 0
        page = [page for page in pages_of(host.drives[0]) if page.table == "row" and page.nodes][5]
        row, flag = next(pair for pair in itertools.pairwise(page.keys[2:]) if pair[1].startswith(pair[0]))
        with open(host.drives[0] / "index/data.mdb", "r+b") as index:
            index.seek(page.nodes[flag if entry else row] + 8 + len(row) - 4)
            index.write((int.from_bytes(row[-4:]) + (1 if entry else -1)).to_bytes(4))
        (host.drives[0] / "index/sums").unlink()
        start(c, host)
        kofn(c, "scrub", "start", ends=None)
        if not m:
            name = f"{B}/{row[8:].partition(b'\0')[0].decode()}"
            assert name in trust(c)
            if not entry:
                del store.bodies[f"/{name}"]
        eventually("the damage is found", lambda: "gets a new index" in host.log_text())
        scrub(store, COUNT - 1)
        check(store)


def flip_before_sums(drive, table, is_hit, offset):
    """Flips the lowest bit at that offset from the end of a key, in an index as a release without sums leaves it."""
    pages = pages_of(drive)
    node, key = next((at, key) for p in pages if p.table == table for key, at in p.nodes.items() if is_hit(key))
    mark = next(page.nodes[b"verified"] for page in pages if page.table == "sys" and b"verified" in page.nodes)
    with open(drive / "index/data.mdb", "r+b") as index:
        for at in (node + 8 + len(key) + offset, mark + 8 + len("verified") - 1):
            index.seek(at)
            changed = index.read(1)[0] ^ 1
            index.seek(at)
            index.write(bytes([changed]))
    (drive / "index/sums").unlink()


LONG = "long" * 150
CONTEXTS = {"bucket's context": ("ctx", lambda key: len(key) == 16 and any(key[:8]), 5),
            "bucket's uuid": ("ctx", lambda key: len(key) == 16 and any(key[:8]), -4),
            "long key's context": ("row", lambda key: key.endswith(b"long\1"), 5),
            "next context": ("ctx", lambda key: key == b"next", -1)}


@pytest.mark.parametrize("hit", CONTEXTS.values(), ids=CONTEXTS)
def test_context_damaged_before_there_were_sums(hit):
    """The tree is well formed, but a walk misses rows. A move must not take the drive's word for it"""
    pools = [(name, "1+1", "") for name in ("default", "other")]
    with stored("1 host", drives_per_host=2, pools=pools, repair="check_after: 100ms") as (c, store):
        host = c.hosts[0]
        store.fill(LONG, 20, (100,))
        whole(c)
        assert host.kill(signal.SIGTERM) == 0
        flip_before_sums(host.drives[0], *hit)
        start(c, host)
        eventually("the damage is found", lambda: "gets a new index" in host.log_text())
        move(store)
        check(store)


def test_lone_drive_says_that_rows_are_out_of_reach():
    with stored("1 host", drives_per_host=1, pool="1+0", repair="check_after: 100ms") as (c, store):
        host = c.hosts[0]
        store.fill("object", 20, (100,))
        kept = dict(store.bodies)
        store.fill(LONG, 20, (100,))
        assert host.kill(signal.SIGTERM) == 0
        flip_before_sums(host.drives[0], *CONTEXTS["long key's context"])
        host.start()
        assert "Pages lost: 0 or more" in trust(c)
        store.bodies = kept
        check(store)
