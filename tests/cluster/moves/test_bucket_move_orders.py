"""test_bucket_move_orders.py: what `kofn bucket` refuses and says, and how a move is cancelled."""
import random
import subprocess
import time

import pytest

from heal_bed import SIZES, B, away, chunks_of, command, each, flip, says, whole
from move_bed import SLOW_BYTES_S, begin_slowly, blobs, move, pooled, state
from plan_bed import apply, file_of
from program import kofn
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(25)]


@pytest.fixture(scope="module")
def store():
    with pooled() as (_, store):
        store.fill("k", 100, SIZES)
        yield store


def test_cancel(c, store):
    """The present pool cancels a move, whose copy then leaves the drives"""
    before = blobs(c)
    began = time.monotonic()
    begin_slowly(c, "wide")
    kofn(c, "heal", "bandwidth", "0")
    says(c, "copying to wide, which has .*\n  waiting: .*kofn heal bandwidth", "bucket", "status")
    copied = state(c)["copied"]["bytes"]
    assert copied < (time.monotonic() - began) * SLOW_BYTES_S + 4 * max(SIZES), "the pause has lifted the limit"
    assert "must end first" in kofn(c, "bucket", "move", B, "copies", ends=2)
    refusal = store.ask("DELETE", f"/{B}")
    assert refusal.status == 409 and b"kofn bucket status" in refusal.body, refusal.body
    assert "one at a time" in kofn(c, "bucket", "move", B, "wide")
    with subprocess.Popen(command(c, "bucket", "move", B, "wide", "--wait"), text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as waiter:
        assert any("copying to wide" in line for line in waiter.stdout)
        move(c, "default")
        assert "was cancelled" in waiter.stdout.read() and waiter.wait() == 1
    kofn(c, "heal", "bandwidth", "auto")
    eventually("the copy is gone", lambda: blobs(c) == before)
    store.put("after", 1)
    store.check()


def test_pages(c):
    """The status names every bucket, also beyond one page"""
    names = [f"bucket{i:03}" for i in range(130)]
    each(c.make_bucket, names)
    assert [line.partition(":")[0] for line in kofn(c, "bucket", "status").splitlines()] == [*names, B]


def test_turns(c):
    """The status names the buckets that move, one says that it waits for its turn, and orders warn"""
    c.make_bucket("next")
    begin_slowly(c, "wide")
    said = kofn(c, "bucket", "move", "next", "wide")
    assert said.count("WARNING") == 1 and "writes in pool wide survive the loss of 0 hosts" in said, said
    says(c, f"bucket {B} moves from pool default to wide\nbucket next moves from pool default to wide", "status",
         "--verbose")
    says(c, f"work: moving bucket {B} .* to pool wide\n +work: moving bucket next .*`kofn bucket status`", "status")
    eventually("only the second waits", lambda: not state(c)["waits"] and "is queued" in state(c, "next")["waits"])
    move(c, "default")
    kofn(c, "heal", "bandwidth", "auto")
    assert "waiting" not in kofn(c, "bucket", "status", "next", "--wait").splitlines()[-1]
    eventually("no move is shown", lambda: "kofn bucket status" not in kofn(c, "status"))
    said = kofn(c, "bucket", "move", "next", "default")
    assert "WARNING: reads in pool default survive the loss of 1 drive, and in pool wide of 2" in said, said


def test_unreadable_object_blocks_only_its_bucket(c):
    for name in ("broken", "sound"):
        c.make_bucket(name)
        assert c.put(name, "key", random.randbytes(5 << 20)).status == 200
    whole(c)
    for _, path in chunks_of(c, "key", "broken"):
        flip(path)
    kofn(c, "bucket", "move", "broken", "wide")
    says(c, "cannot be read", "bucket", "status", "broken")
    kofn(c, "bucket", "move", "sound", "wide")
    says(c, "sound: pool wide", "bucket", "status", "sound")
    assert c.delete("broken", "key").status == 204
    move(c, "wide", "broken")


def test_refusals(c):
    """Each refusal has its reason and a next step"""
    def refuses(words, *args, host=0):
        said = kofn(c, "bucket", *args, host=host, ends=2)
        assert words in said and "`kofn " in said, said
    for name in ("nothing", "", "x" * 300, "a&pool=wide"):
        refuses("no such bucket", "move", name, "wide")
        refuses("no such bucket", "status", name)
        refuses("no such pool", "move", B, name)
    refuses("own records", "move", B, "system")
    refuses("move BUCKET POOL", "move", B)
    refuses("needs a BUCKET", "status", "--wait")
    refuses("no option", "status", "--quick")
    assert c.hosts[0].request_admin("POST", f"/admin/v1/buckets/move?bucket={B}")[0] == 400
    n3 = c.hosts[2]
    with away(c, n3):
        n3.config.write_text(n3.config.read_text().replace("reserve_bytes: 64MiB", "reserve_bytes: 1000TiB"))
    whole(c)
    refuses("would not fit: n3/", "move", B, "copies")
    assert state(c)["phase"] == "none"
    assert "copying to copies" in kofn(c, "bucket", "move", B, "copies", "--force")
    n3.kill()
    apply(c, file_of(c).replace("pools:\n", "pools:\n  - {name: new, k: 2, m: 1}\n"), "--force")
    refuses("the pool is new", "move", B, "new")
