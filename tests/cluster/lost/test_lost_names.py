"""test_lost_names.py: four disks take all copies of some records along, and `kofn lost list` names what is left."""
import json
import re

import pytest

import remains
from heal_bed import each, stored, whole
from plan_bed import entries
from program import kofn
from stranding import accept, destroy, replace
from user_keys import basic
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

NAMES = [f"name{i:02}x" for i in range(80)]
DEAD = [f"n1/d{i}" for i in range(3, 7)]


def named(c, kind, state):
    """A bucket is known by the name in its keys."""
    found = [e for e in entries(c) if e.get("no_record") == kind]
    assert all(e["state"] == state for e in found), found
    return sorted(re.search(r"name\d\dx", e.get("holds") or e["key"])[0] for e in found)


def test_buckets_and_users_are_lost():
    with stored("1 host", drives_per_host=6, pool="2+1") as (c, store):
        def make(name):
            c.make_bucket(f"bucket-{name}")
            for i in range(2):
                store.put(f"in-{name}-{i}", 0, f"bucket-{name}")
            kofn(c, "user", "add", name)
            return json.loads(kofn(c, "key", "create", name, "--json"))
        keys = dict(zip(NAMES, each(make, NAMES), strict=True))
        whole(c)
        assert not entries(c)
        indexes = [repr(remains.index_of(d)["row"]) for d in c.hosts[0].drives[:2]]

        def copies(key):
            return sum(key in index for index in indexes)
        key_copies = {n: copies(f"key/{keys[n]['access_key']}") for n in NAMES}
        buckets = [n for n in NAMES if not copies(f"bucket-{n}") and copies(f"in-{n}-")]
        users = [n for n in NAMES if not copies(f"user/{n}") and key_copies[n]]
        assert buckets and users

        destroy(c, DEAD)
        waiting = [n for n in NAMES if copies(f"user/{n}") < 2 and key_copies[n] == 2]
        assert named(c, "bucket", "waiting") == buckets and named(c, "user", "waiting") == waiting
        said = kofn(c, "lost", "list")
        assert f"0 lost, {len(entries(c))} waiting" in said, said
        assert 700 < int(re.search(r"cannot be read in (\d+) of 1024 partitions", said)[1]) < 950
        print(f"ok {len(buckets)} buckets and {len(waiting)} users wait for the disks")

        replace(c, DEAD)
        accept(c)
        assert named(c, "bucket", "lost") == buckets and named(c, "user", "lost") == users
        said = kofn(c, "lost", "list")
        assert "cannot be read" not in said and "--canonical-id" in said, said
        kofn(c, "lost", "forget", "--yes")
        user = next(e for e in entries(c) if e["key"] == f"user/{users[0]}")
        pair = basic(keys[users[0]]["access_key"], keys[users[0]]["secret_key"])
        expect(c.request("GET", "/", headers=pair), 403)
        kofn(c, "user", "add", users[0], "--canonical-id", user["canonical_id"])
        eventually("the old key works", lambda: c.request("GET", "/", headers=pair).status == 200)
        assert named(c, "bucket", "lost") == buckets and named(c, "user", "lost") == users[1:]
        print("ok they are lost with it, and a user gets its key back")
