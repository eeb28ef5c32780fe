"""test_bucket_move_kills.py: a move ends although hosts are killed far more often than it takes.

The test counts the calls that the drives answer, not the time. A host dies whenever they have answered a seventh of
what the move needs alone. A move that began its scan anew would never get to the end.
"""
import itertools

import pytest

from heal_bed import B, away, metric, whole
from move_bed import pooled, state
from program import kofn
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

ROWS = 3000
CALLS_PER_ROW = 6  # a LOOK at each drive in both pools
CALLS_PER_KILL = ROWS * CALLS_PER_ROW // 7
KILLS_MAX = 21


def calls(c):
    return sum(metric(h, "kofn_drive_operation_duration_seconds_count", 'operation="other"') for h in c.hosts)


def work(c):
    """Lets the hosts work until the next kill is due. Returns whether the move has ended."""
    due = calls(c) + CALLS_PER_KILL
    eventually("the move continues", lambda: calls(c) >= due or state(c)["phase"] == "none", 120)
    return state(c)["phase"] == "none"


def test_kills():
    # The bandwidth keeps the move from running far ahead of the count.
    with pooled(drives_per_host=1, pools=[("default", "2+1", ""), ("copies", "1+2", "")],
                repair="bandwidth: 400KiB") as (c, store):
        paths = sorted(store.fill("k", ROWS))
        whole(c)
        kofn(c, "bucket", "move", B, "copies")
        victims = itertools.cycle(c.hosts[i] for i in (0, 1, 0, 2))  # The first one is the mover.
        kills = 0
        while not work(c):
            assert kills < KILLS_MAX, f"after {kills} kills: {state(c)}"
            store.put(f"behind-the-scan{kills}", 100)
            with away(c, next(victims)):
                store.delete(paths[kills])
            c.wait_ready()
            c.wait_same_sight()
            kills += 1
        assert kills >= 2 and state(c)["pool"] == "copies"
        store.check()
        print(f"ok the move has ended after {kills} kills")
