"""test_bucket_move_all.py: `kofn bucket move --all` takes a whole cluster to another pool."""
import json

import pytest

from heal_bed import SIZES, B, says
from move_bed import pooled, state
from plan_bed import apply, file_of
from program import kofn

NAMES = ("empty", B, "other", "there")


def pools(c):
    return {b["name"]: b["target"] for b in json.loads(kofn(c, "bucket", "status", "--json"))["buckets"]}


@pytest.fixture(scope="module")
def store():
    with pooled() as (_, store):
        yield store


def test_refusals(c):
    """A wrong pool or command line is refused once, also where there is no bucket to move"""
    for words, args in (("no such pool", ["nowhere"]), ("own records", ["system"]), ("--all POOL", []),
                        ("--all POOL", [B, "wide"])):
        assert kofn(c, "bucket", "move", "--all", *args, ends=2).count(words) == 1
    assert "only `move`" in kofn(c, "bucket", "status", "--all", ends=2)


def test_one_stays(c, store):
    """A bucket that cannot move is named with its reason, and the others are ordered"""
    for name in NAMES:
        if name != B:
            c.make_bucket(name)
    store.fill("k", 10, SIZES)
    store.fill("k", 10, SIZES, "other")
    kofn(c, "bucket", "move", "there", "wide", "--wait")
    kofn(c, "heal", "bandwidth", "0")
    kofn(c, "bucket", "move", "other", "copies")
    said = kofn(c, "bucket", "move", "--all", "wide", ends=1)
    assert "1 of 4 buckets are in pool wide, and 2 on their way" in said, said
    assert said.count("does not move") == 1 and "bucket other does not move to wide: another move" in said, said
    assert "new buckets still go to pool default; set `default_pool: wide`" in said, said
    assert pools(c) == {"empty": "wide", B: "wide", "other": "copies", "there": "wide"}


@pytest.mark.after("test_one_stays")
def test_repeated(c, store):
    """The same command again takes the rest along, waits for all, and then has nothing to do"""
    kofn(c, "bucket", "move", "other", "default")
    kofn(c, "heal", "bandwidth", "auto")
    says(c, r"objects\n$", "bucket", "status", "other")
    said = kofn(c, "bucket", "move", "--all", "wide", "--wait")
    assert "on their way" in said and "4 of 4 buckets are in pool wide\n" in said, said
    assert all((state(c, name)["pool"], state(c, name)["phase"]) == ("wide", "none") for name in NAMES)
    store.check()
    apply(c, file_of(c).replace("pools:\n", "default_pool: wide\npools:\n"))
    assert kofn(c, "bucket", "move", "--all", "wide", "--wait") == "4 of 4 buckets are in pool wide\n"
    assert kofn(c, "bucket", "move", "--all", "default").count("WARNING: reads in pool default survive") == 1
