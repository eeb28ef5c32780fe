"""test_replace_after.py: the slots of a host that stays away move by themselves, and its old rows never count again."""
import signal

import pytest

from heal_bed import QUICK_PURGE, SIZES, B, logs, metric, start, stored
from plan_bed import apply, file_of, slots
from wire import eventually

pytestmark = pytest.mark.slow


def test_an_absent_drive_is_given_up_and_returns():
    with stored("3 hosts", hosts=4, repair=QUICK_PURGE) as (c, store):
        mover, second, _, absent = c.hosts
        paths = store.fill("k", 60, SIZES[:4])
        c.wait_whole(mover)
        mover.kill(signal.SIGTERM)
        start(c, mover, env={"KOFN_CLUSTER_REPLACE_AFTER": "4s"})
        c.wait_whole(mover)  # Its purges would wait 10 minutes for a host that it has not met.
        absent.kill()
        logs(mover, "n4/d1 has been offline for too long")
        c.wait_whole(mover)
        assert slots(c)["n4/d1"] == 0
        for path in paths[::2]:
            store.delete(path)
        eventually("the deletions are purged", lambda: metric(mover, "kofn_purge_rows_total") >= 30)
        second.kill()
        store.check()
        start(c, second)
        print("ok protection is whole again without new hardware")

        start(c, absent)
        eventually("the mover hears the drive", lambda: metric(mover, "kofn_drive_up", "n4/d1"))
        apply(c, file_of(c), "--wait")
        c.wait_whole(mover)
        assert slots(c)["n4/d1"] > 0
        second.kill()
        store.check()
        assert len(c.list_keys(B)) == 30
        print("ok the host returns and gets its share, and what was deleted meanwhile stays deleted")
