"""test_lost.py: three drives of a 4+2 pool are destroyed. Exactly what cannot be read is listed and given up.

Only the long form lets the slots move, after which the deletes have their quorum.
"""
import shutil
import signal
import subprocess

from cluster import LONG
from heal_bed import SIZES, VERSIONING, B, command, each, metric, says, stored, whole
from plan_bed import listed, slots
from program import kofn
from wire import eventually, expect

DEAD = ("n1/d1", "n1/d2", "n1/d3")
THEIRS = "6f1c2a9e-3b7d-4e58-9a10-5c2d8e7f4b36"
FOREIGN = {"x-kofn-import-time": "2021-03-01T12:00:00Z", "x-kofn-import-version-id": THEIRS}


def doomed_key(c, prefix, bucket=B):
    """Returns a key that loses its last three slots, so that a short manifest outlives its parts."""
    for i in range(9999):
        where = c.hosts[0].admin_json(f"/admin/v1/where?bucket={bucket}&key={prefix}{i}")
        if {slot["drive"] for slot in where["slots"][3:]} == set(DEAD):
            return f"{prefix}{i}"
    raise AssertionError("no such key")


def test_more_than_m_drives_die():
    # With a second pool, a move needs the list of buckets, which has lost its quorum.
    second = [("second", "4+2", "")] if LONG else []
    with stored("1 host", drives_per_host=10, pools=[("default", "4+2", ""), *second],
                repair="" if LONG else "bandwidth: 0") as (c, store):
        c.make_bucket("kept")
        expect(store.ask("PUT", "/kept?versioning", VERSIONING), 200)
        store.fill("a\n", 100, SIZES[:4])
        store.fill("k", 1500 if LONG else 100, (600,))
        store.fill("v", 60, (3000,), "kept")
        imported = store.put(doomed_key(c, "imported", "kept"), 3000, "kept", FOREIGN)
        in_parts = store.complete(*store.begin(doomed_key(c, "parts"), [200_000]))
        upload, _ = store.begin(doomed_key(c, "open"), [200_000])
        whole(c)
        assert kofn(c, "lost", "forget") == "0 lost, 0 waiting for drives that are offline\n"

        c.hosts[0].kill(signal.SIGTERM)
        for drive in DEAD:
            shutil.rmtree(c.dir / drive)
        c.hosts[0].start()
        eventually("the host starts", lambda: not subprocess.run(command(c, "status")).returncode)
        says(c, "data of n1/d3 could not be rebuilt", "cluster", "status")
        assert metric(c.hosts[0], "kofn_move_warnings") == 3
        said = kofn(c, "drive", "destroyed", DEAD[0], text="no\n", ends=2)
        assert "permanently lost" in said and "nothing was changed" in said, said
        for drive in DEAD[:2]:
            kofn(c, "drive", "destroyed", drive, text="yes\n")
        says(c, "cannot move until the other offline drives", "cluster", "status")
        assert in_parts in listed(c, "waiting") and not listed(c, "lost")
        assert "forgotten" not in kofn(c, "lost", "forget", "--yes")
        print("ok nothing is lost while a drive that is not declared destroyed may have it")

        kofn(c, "drive", "destroyed", DEAD[2], "--yes", *["--wait"] * LONG)
        paths = list(store.bodies)
        lost = [p for p, a in zip(paths, each(lambda p: store.ask("GET", p), paths), strict=True) if a.status != 200]
        found = listed(c, "lost")
        assert in_parts in lost and imported in found and f", version {THEIRS})" in kofn(c, "lost", "list")
        if not LONG:  # One byte, or a short manifest, needs just its first chunk, but cannot be read yet.
            lost = [p for p in lost if p in found or (p != in_parts and len(store.bodies[p]) > 1)]
        assert len(lost) > 5 and found == sorted([*lost, upload.id]), set(found) ^ set(lost)
        assert len(c.list_keys(B)) == sum(p.startswith(f"/{B}/") for p in paths)
        print(f"ok the {len(lost)} objects that cannot be read are listed as lost, and block no list")

        assert "nothing was changed" in kofn(c, "lost", "forget", ends=2)
        if not LONG:
            assert "a delete needs a write quorum" in kofn(c, "lost", "forget", "--yes", ends=1)
            return
        assert not any(slots(c)[drive] for drive in DEAD)
        store.bodies |= dict.fromkeys(lost)
        store.put(next(p for p in lost if p.startswith(f"/{B}/k")).split("/")[2], 10)
        assert f"{len(lost)} forgotten, 0 lost" in kofn(c, "lost", "forget", text="yes\n")
        store.check()
        whole(c)
        print("ok they are given up, all others stay, and the cluster is whole again")
