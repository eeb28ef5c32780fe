"""move_bed.py: what the tests of `kofn bucket move` share: three pools on the same drives, and the commands."""
import json
import shutil
import subprocess

import remains
from heal_bed import QUICK_PURGE, B, stored
from program import kofn
from wire import eventually

POOLS = [("default", "2+1", ", stripe_unit: 16KiB"), ("wide", "4+2:cauchy", ", stripe_unit: 4KiB, write_quorum: 5"),
         ("copies", "1+2", ", stripe_unit: 1MiB")]
SLOW_BYTES_S = 256 << 10


def pooled(**options):
    return stored(**{"drives_per_host": 2, "pools": POOLS, "settings": "trash_delay: 1s", "cipher_keys": ("k1",),
                     "repair": QUICK_PURGE, **options})


def state(c, bucket=B):
    return json.loads(kofn(c, "bucket", "status", bucket, "--json"))["buckets"][0]


def move(c, pool, bucket=B):
    said = kofn(c, "bucket", "move", bucket, pool, "--wait")
    assert said.splitlines()[-1].startswith(f"{bucket}: pool {pool}, "), said


def begin_slowly(c, pool):
    """Begins a move, and returns when some of the bucket is copied. The bucket must hold some megabytes."""
    kofn(c, "heal", "bandwidth", str(SLOW_BYTES_S))
    kofn(c, "bucket", "move", B, pool)
    eventually("the copy has begun", lambda: (state(c)["copied"] or {}).get("objects"))


def blobs(c):
    """Returns the stored ids of all chunk files."""
    return {name.split("/")[-1][:32] for h in c.hosts for d in h.drives for name in remains.chunk_files(d)}


def rescued(c, *options):
    """Returns the files that a rescue of the stopped cluster gives."""
    to = c.dir / "rescued"
    done = subprocess.run([c.binary, "rescue", *(d for h in c.hosts for d in h.drives), "--to", to, "--config",
                           c.hosts[0].config, *options], capture_output=True, text=True, timeout=150)
    assert done.returncode == 0, done
    (to / "_report.jsonl").unlink()
    (to / "_catalog.yaml").unlink()
    files = {f"/{p.relative_to(to)}": p.read_bytes() for p in to.rglob("*") if p.is_file()}
    shutil.rmtree(to)
    return files
