"""swap_disks.py: the part `swap-disks`: what modelled hard disks do until kofn serves from MinIO's volume.

  MinIO fills the disks without the model -> each program starts on its own copy of their images -> counts

The other program is release 0.4.0, unless --other names one. A real volume is larger than memory, so that no step finds
what the step before has read. Here the kernel's caches are dropped, while kofn is paused, when its log says that a step
begins. Steps that run side by side still share them. The counts include the sync of what is unwritten at the end.
"""
import collections
import concurrent.futures
import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING

import compare
import model_disk
import stores
from hardware_turn import PART_BYTES, upload_s
from page import Table

# isort: split
from single import Single  # stores has put its folder on the path.

if TYPE_CHECKING:
    from bench import Bench

RELEASE = "93e7455"
VOLUMES = {"800 kB": {800_000: 400}, "mixed": {800_000: 100, 200_000: 200, 20_000: 600, 2_000: 600},
           "multipart": {4 * PART_BYTES: 12}, "800 kB, scattered": {800_000: 200}}  # size: objects
# XFS reads 32 inodes at once, and spreads directories over its four allocation groups. In a large volume the other 31
# are of no use to a walk in the order of the names. So each scattered object is followed by this many unrelated ones.
FILLER_INODES = 4 * 32
COPY_BEGINS = r"migrating \d+ version"
STEP_BEGINS = re.compile(f"{COPY_BEGINS}|comparing every byte")
SECONDS_MAX = 900
Disks = Sequence[model_disk.Disk]


class Source(stores.Minio):
    disks: Disks

    def drives_of_all(self) -> list[str]:
        return [str(disk.path) for disk in self.disks]


def fill(minio: Source, sizes: list[int], filler_inodes: int) -> None:
    """The names and the order of the sizes are random, and the same in every run."""
    def put(name: str, size: int) -> None:
        if size > PART_BYTES:
            upload_s(minio, name, size)
        else:
            stores.request(minio.user, "PUT", minio.urls()[0] + name, os.urandom(size))
        for disk in minio.disks:
            for n in range(filler_inodes):
                os.makedirs(disk.path / f".filler/{name}{n}")

    chance = random.Random(1)
    chance.shuffle(sizes)
    for disk in minio.disks:
        disk.mount(modelled=False)
    try:
        minio.start()
        stores.request(minio.user, "DELETE", minio.urls()[0] + "probe")
        with concurrent.futures.ThreadPoolExecutor(1 if filler_inodes else 4) as threads:
            list(threads.map(put, [chance.randbytes(16).hex() for _ in sizes], sizes))
    finally:
        minio.stop()
    for disk in minio.disks:
        disk.unmount()
        disk.image.replace(disk.image.with_suffix(".filled"))


def make_cold(host: Single, disks: Disks) -> None:
    assert host.pid
    os.killpg(host.pid, signal.SIGSTOP)
    for disk in disks:
        disk.sync()
    for _ in range(2):  # XFS frees the buffers of its inodes only after the inodes.
        pathlib.Path("/proc/sys/vm/drop_caches").write_text("3")
    os.killpg(host.pid, signal.SIGCONT)


def serve(host: Single, disks: Disks, versions: int) -> None:
    steps, end = 0, time.monotonic() + SECONDS_MAX
    host.start(host.env | {"MINIO_ROOT_USER": stores.ACCESS_KEY, "MINIO_ROOT_PASSWORD": stores.SECRET_KEY})
    while "serving S3" not in (log := host.log_text()):
        if not host.alive() or time.monotonic() > end:
            raise RuntimeError(log[-1000:])
        if (begun := len(STEP_BEGINS.findall(log))) > steps:
            steps = begun
            make_cold(host, disks)
        time.sleep(0.01)
    if not re.search(COPY_BEGINS, log) or f"everything is migrated and verified: {versions} versions" not in log:
        raise RuntimeError(log[-1000:])


def start_counts(work: pathlib.Path, program: str, disks: Disks, versions: int) -> list[model_disk.Counts]:
    """Returns what each disk has done."""
    for disk in disks:
        subprocess.run(["cp", "--sparse=always", disk.image.with_suffix(".filled"), disk.image], check=True)
        disk.mount(modelled=True)
    host = Single(work / "kofn", [disk.path for disk in disks], binary=pathlib.Path(program))
    host.dir.mkdir()
    del host.env["KOFN_SERVER_ANONYMOUS"], host.env["KOFN_SERVER_STATE_DIR"]
    host.env["KOFN_DRIVE_ROTATIONAL"] = "on"
    before = [disk.counts() for disk in disks]
    try:
        serve(host, disks, versions)
        for disk in disks:
            disk.sync()
        return [collections.defaultdict(float, {name: now - then[name] for name, now in disk.counts().items()})
                for disk, then in zip(disks, before, strict=True)]
    finally:
        host.kill()
        shutil.rmtree(host.dir)
        for disk in disks:
            disk.unmount()


def figures(used: list[model_disk.Counts]) -> list[float]:
    def total(name: str) -> float:
        return sum(counts[name] for counts in used)

    return [total("busy"), max(counts["busy"] for counts in used), total("seeks"), total("flushes"),
            total("read_bytes") / 1e6, total("write_bytes") / 1e6]


def rows_of(plan: dict[str, str], drives: int, volume: str) -> list[list[str]]:
    sizes = [size for size, count in VOLUMES[volume].items() for _ in range(count // int(plan["divisor"]))]
    work = pathlib.Path(plan["directory"])
    with contextlib.ExitStack() as cleanup:
        work.mkdir()
        cleanup.callback(shutil.rmtree, work)
        minio = Source(work, plan["minio"], "one")
        minio.disks = [model_disk.Disk(work / f"d{i + 1}") for i in range(drives)]
        for disk in minio.disks:
            cleanup.callback(disk.unmount)
        fill(minio, sizes, FILLER_INODES if "scattered" in volume else 0)
        other, this = (figures(start_counts(work, plan[name], minio.disks, len(sizes))) for name in ("other", "this"))
    what = [str(drives), f"{len(sizes):,}, {volume}"]
    return [[*what, name, *(f"{seconds:.1f}" for seconds in got[:2]), *(f"{count:,.0f}" for count in got[2:])]
            for name, got in (("other", other), ("this", this))] + [
        [*what, "this / other", *(f"{a / b:.0%}" for a, b in zip(this, other, strict=True))]]


def released_program(bench: "Bench") -> pathlib.Path:
    subprocess.run([sys.executable, "-B", pathlib.Path(__file__).parents[1] / "released/release.py"], check=True,
                   stdout=sys.stderr, env=os.environ | {"KOFN_BIN": str(bench.binary), "KOFN_RELEASED_COMMIT": RELEASE,
                                                        "KOFN_RELEASED_DIR": str(bench.dir)})
    return bench.dir / RELEASE / "build/kofn"


def measure(bench: "Bench") -> Table:
    title = f"Modelled hard disks until kofn serves from MinIO's volume, beside {bench.args.other or '0.4.0'}"
    try:
        if why := "it needs root" if os.geteuid() else compare.why_not_isolated() or model_disk.why_not():
            raise LookupError(why)
        minio = compare.find(stores.Minio)["program"]
    except LookupError as e:
        return title, ["skipped"], [[str(e)]]
    plan = {"directory": str(bench.dir.resolve() / "swap-disks"), "minio": minio, "this": str(bench.binary),
            "other": str((bench.args.other or released_program(bench)).resolve()),
            "divisor": "2" if bench.args.quick else "1"}
    with subprocess.Popen(compare.isolated(sys.executable, "-B", os.path.abspath(__file__), json.dumps(plan)),
                          stdout=subprocess.PIPE, process_group=0) as process:
        try:
            said = process.communicate()[0]
        except (KeyboardInterrupt, SystemExit):  # It must live to take its loop devices away.
            os.killpg(process.pid, signal.SIGTERM)
            process.wait()
            raise
    if process.returncode:
        raise RuntimeError(f"the part swap-disks ended with {process.returncode}")
    return title, ["disks", "objects", "program", "busy s of all disks", "of the busiest", "seeks", "flushes",
                   "MB read", "MB written"], json.loads(said)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    print(json.dumps([row for drives in (1, 4) for volume in VOLUMES
                      for row in rows_of(json.loads(sys.argv[1]), drives, volume)]))
