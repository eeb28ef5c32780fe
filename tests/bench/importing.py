"""importing.py: the parts `import` and `import-memory`.

`import` has `kofn import`, `rclone sync` and `mc mirror` copy the same buckets from a real MinIO to a new kofn, in
turns, each with its defaults. For that this file runs itself in a network namespace with loopback alone.
`import-memory` copies between two stores of made_up.py, and so measures the command alone."""
import contextlib
import json
import os
import pathlib
import resource
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

import compare
import made_up
import stores
import subjects
from page import Table

# isort: split
import minio_files
from cluster import free_ports  # subjects has put their folder on the path.

if TYPE_CHECKING:
    from bench import Bench

KIB, MIB = 1 << 10, 1 << 20
DRIVES = "kofn import --from-drives"
TOOLS = ("kofn import", DRIVES, "rclone sync", "mc mirror")


class Source(stores.Minio):
    """With one drive, MinIO leaves the most of the machine to the copy."""

    def drives_of_all(self) -> list[str]:
        return [str(d) for d in self.drives(1)]


class Mc(stores.Store):
    title, program_name, package = "mc", "mc", "minio-client"


def timed(command: list[str], env: dict[str, str]) -> tuple[float, int, str]:
    """Returns the seconds, the peak of the resident memory, and the output."""
    began = time.monotonic()
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process, \
            subjects.MemoryPeak([process.pid]) as peak:
        said = process.communicate()[0]
        seconds = time.monotonic() - began
    if process.returncode:
        raise RuntimeError(f"{' '.join(command)}: {said[-1000:]}")
    return seconds, peak.rss, said


def import_command(target: subjects.Kofn, source: str, *more: str) -> list[str]:
    option = "--from" if "://" in source else "--from-drives"
    return [str(target.cluster.binary), "import", option, source, *more, target.cluster.hosts[0].admin]


def import_environment(home: pathlib.Path) -> dict[str, str]:
    return {"KOFN_IMPORT_ACCESS_KEY": stores.ACCESS_KEY, "KOFN_IMPORT_SECRET_KEY": stores.SECRET_KEY, "HOME": str(home)}


@contextlib.contextmanager
def new_kofn(directory: pathlib.Path, binary: pathlib.Path) -> Iterator[subjects.Kofn]:
    target = subjects.kofn(directory, binary, "one", "import")
    try:
        yield target.start()
    finally:
        target.stop()
        shutil.rmtree(target.cluster.dir)


# ---- beside rclone and mc ----

def copy(minio: stores.Minio, target: subjects.Kofn, tool: str, program: str, bucket: str) -> tuple[float, int, str]:
    urls = {"old": f"http://{minio.address}:{minio.ports[0]}", "new": target.cluster.hosts[0].s3}
    env = minio.environment() | import_environment(minio.dir)
    for name, user in (("old", minio.user), ("new", target.user)):
        env[f"MC_HOST_{name}"] = urls[name].replace("//", f"//{user}@")
        remote = {"TYPE": "s3", "PROVIDER": "Minio", "ENDPOINT": urls[name], "ACCESS_KEY_ID": user.split(":")[0],
                  "SECRET_ACCESS_KEY": user.split(":")[1]}
        env |= {f"RCLONE_CONFIG_{name.upper()}_{field}": value for field, value in remote.items()}
    target.cluster.make_bucket(bucket)
    return timed({"kofn import": import_command(target, urls["old"], "--bucket", bucket),
                  DRIVES: import_command(target, str(minio.dir / f"{bucket}-snapshot"), "--bucket", bucket),
                  "rclone sync": [program, "sync", f"old:{bucket}", f"new:{bucket}"],
                  "mc mirror": [program, "--quiet", "mirror", f"old/{bucket}", f"new/{bucket}"]}[tool], env)


def cpu_seconds(minio: stores.Minio, target: subjects.Kofn) -> list[float]:
    """Returns what MinIO, kofn and the tools that have ended have used so far."""
    tools = resource.getrusage(resource.RUSAGE_CHILDREN)
    return [subjects.cpu_s([minio.processes[0].pid]), subjects.cpu_s(target.pids()), tools.ru_utime + tools.ru_stime]


def load(plan: dict[str, str], url: str, method: str, size: int, count: int) -> float:
    """Sends one request for each key, and returns the seconds."""
    got = json.loads(subprocess.check_output([
        plan["load"], "--method", method, "--size", str(size), "--connections", str(64 if size < MIB else 8),
        "--seconds", "120", "--keys", str(count), "--bytes", str(size * count), "--url", url,
        "--user", stores.Store.user, "--sign", "--once"]))
    if got["requests"] != count:
        raise RuntimeError(f"MinIO: {method} of {count} keys: {got}")
    return float(got["seconds"])


def rows_of(plan: dict[str, str], minio: stores.Minio, bucket: str, size: int, count: int) -> list[list[str]]:
    url = f"http://{minio.address}:{minio.ports[0]}/{bucket}"
    stores.request(minio.user, "PUT", url)
    load(plan, f"{url}/k", "PUT", size, count)
    # The import refuses the drive of a running MinIO, so it gets hard links to the same files.
    shutil.copytree(minio.dir / "d1", minio.dir / f"{bucket}-snapshot", copy_function=os.link,
                    ignore=shutil.ignore_patterns("tmp", ".usage*", ".bloom*", ".metacache"))
    runs: dict[str, list[tuple[float, int, str]]] = {tool: [] for tool in TOOLS if tool in plan}
    cpu: dict[str, list[list[float]]] = {tool: [] for tool in runs}
    for n in range(int(plan["rounds"])):
        for tool in list(runs)[::-1 if n % 2 else 1]:
            with new_kofn(minio.dir, pathlib.Path(plan["kofn import"])) as target:
                before = cpu_seconds(minio, target)
                runs[tool].append(copy(minio, target, tool, plan[tool], bucket))
                cpu[tool].append([now - then for now, then in zip(cpu_seconds(minio, target), before, strict=True)])
                if len(target.cluster.list_keys(bucket)) != count:
                    raise RuntimeError(f"{tool} has left objects behind")
    seconds = {tool: statistics.median(run[0] for run in got) for tool, got in runs.items()}
    seconds["MinIO, read alone"] = load(plan, f"{url}/k", "GET", size, count)
    what = f"{count:,} of {size // MIB} MiB" if size >= MIB else f"{count:,} of {size // KIB} KiB"
    return [[what, tool, f"{took:.1f}", f"{size * count / MIB / took:.0f}", f"{count / took:.0f}",
             f"{took / seconds['kofn import']:.2f}",
             f"{max(run[1] for run in runs[tool]) / 1e6:.0f}" if tool in runs else "",
             " + ".join(f"{statistics.median(side):.1f}" for side in zip(*cpu.get(tool, []), strict=True))]
            for tool, took in seconds.items()]


def inside(plan: dict[str, str]) -> None:
    minio = Source(pathlib.Path(plan["directory"]), plan["minio"], "one")
    try:
        minio.start()
        print(json.dumps(rows_of(plan, minio, "large", 64 * MIB, int(plan["large"])) +
                         rows_of(plan, minio, "small", 4 * KIB, int(plan["small"]))))
    finally:
        minio.stop()


def beside_others(bench: "Bench") -> Table:
    title = "Import from MinIO on one drive to one host with six drives at 4+2"
    directory = bench.dir.resolve() / "import"
    plan = {"directory": str(directory), "load": str(bench.tool), "kofn import": str(bench.binary),
            DRIVES: str(bench.binary), "rounds": str(bench.args.rounds or (1 if bench.args.quick else 3)),
            "large": "8" if bench.args.quick else "32", "small": "4000" if bench.args.quick else "20000"}
    try:
        if why := compare.why_not_isolated():
            raise LookupError(why)
        plan["minio"] = compare.find(stores.Minio)["program"]
    except LookupError as e:
        return title, ["skipped"], [[str(e)]]
    with contextlib.suppress(LookupError):
        plan["mc mirror"] = compare.find(Mc)["program"]
    if rclone := shutil.which("rclone"):
        plan["rclone sync"] = rclone
    directory.mkdir()
    rows = json.loads(subprocess.check_output(
        compare.isolated(sys.executable, "-B", os.path.abspath(__file__), json.dumps(plan))))
    shutil.rmtree(directory)
    rows += [["", tool, "skipped: it is not installed", "", "", "", "", ""] for tool in TOOLS if tool not in plan]
    return title, ["objects", "by", "seconds", "MiB/s", "objects/s", "time beside kofn import", "peak MB",
                   "CPU-s of MinIO + kofn + the tool"], rows


# ---- memory ----

@contextlib.contextmanager
def made_up_store(versions: int) -> Iterator[str]:
    (port,) = free_ports(1)
    with subprocess.Popen([sys.executable, "-B", made_up.__file__, str(port), str(versions)],
                          stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout and process.stdout.readline()
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()


@contextlib.contextmanager
def made_up_drive(drive: pathlib.Path, versions: int) -> Iterator[str]:
    """Each version has a key of its own, and all are in one directory, which the import has to sort."""
    meta = minio_files.xl_meta([minio_files.record()], inline={"null": minio_files.ABC_SHARD})
    minio_files.write(drive, {".minio.sys/format.json": minio_files.FORMAT} | {
        f"meta{n}": meta for n in range(100)})  # A file takes only so many links.
    try:
        for n in range(versions):
            os.makedirs(f"{drive}/{made_up.BUCKET}/{n:032}")
            os.link(f"{drive}/meta{n % 100}", f"{drive}/{made_up.BUCKET}/{n:032}/xl.meta")
        yield str(drive)
    finally:
        shutil.rmtree(drive)


def memory_peak(c: subjects.Kofn, versions: int, source: str, *more: str) -> str:
    with made_up_store(0) as target:
        _, peak, said = timed(import_command(c, source, "--endpoint", target, *more), import_environment(c.cluster.dir))
    if f"copied {versions} " not in said:
        raise RuntimeError(said)
    return f"{peak / 1e6:.0f}"


def memory(bench: "Bench") -> Table:
    rows = []
    for versions in (10_000, 100_000) if bench.args.quick else (100_000, 1_000_000):
        with new_kofn(bench.dir, bench.binary) as c, made_up_store(versions) as source, \
                made_up_drive(bench.dir / "drive", versions) as drive:
            c.cluster.make_bucket(made_up.BUCKET)
            rows.append([f"{versions:,}", memory_peak(c, versions, source),
                         memory_peak(c, versions, drive, "--objects-only")])
    return ("Memory of kofn import, from a source that makes its versions up to a target that drops them",
            ["versions", "peak MB", "with --from-drives"], rows)


if __name__ == "__main__":
    inside(json.loads(sys.argv[1]))
