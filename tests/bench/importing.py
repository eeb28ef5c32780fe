"""importing.py: the parts `import`, `swap`, `import-memory` and `swap-memory`.

`import` has `kofn import`, `rclone sync` and `mc mirror` copy the same buckets from a real MinIO to a new kofn, in
turns, each with its defaults. For that this file runs itself in a network namespace with loopback alone.
`swap` times `kofn server` on MinIO's own drives until it serves, beside an import into as many new drives.
`import-memory` copies between two stores of made_up.py, and so measures the command alone.
`swap-memory` has `kofn server` take over a made-up drive."""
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
import uuid
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

import compare
import made_up
import stores
import subjects
from page import Table

# isort: split
import minio_files
from cluster import free_ports  # subjects has put their folder on the path.
from single import Single

if TYPE_CHECKING:
    from bench import Bench

KIB, MIB = 1 << 10, 1 << 20
SIZES = {"large": 64 * MIB, "small": 4 * KIB}
DRIVES = "kofn import --from-drives"
TOOLS = ("kofn import", DRIVES, "rclone sync", "mc mirror")


class Source(stores.Minio):
    """With one drive, MinIO leaves the most of the machine to the copy."""
    drive_count = 1

    def drives_of_all(self) -> list[str]:
        return [str(d) for d in self.drives(self.drive_count)]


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
                  DRIVES: import_command(target, str(minio.dir / f"{bucket}-snapshot/d1"), "--bucket", bucket),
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


def fill(plan: dict[str, str], minio: Source, bucket: str, size: int, count: int) -> str:
    """Returns the bucket's URL. kofn refuses the drives of a running MinIO, so BUCKET-snapshot gets hard links."""
    url = f"http://{minio.address}:{minio.ports[0]}/{bucket}"
    stores.request(minio.user, "PUT", url)
    load(plan, f"{url}/k", "PUT", size, count)
    others = {subjects.BUCKET, *SIZES} - {bucket}
    for drive in minio.dir.glob("d[0-9]"):
        shutil.copytree(drive, minio.dir / f"{bucket}-snapshot" / drive.name, copy_function=os.link,
                        ignore=shutil.ignore_patterns("tmp", ".usage*", ".bloom*", ".metacache", *others))
    return url


def objects_words(size: int, count: int) -> str:
    return f"{count:,} of {size // MIB} MiB" if size >= MIB else f"{count:,} of {size // KIB} KiB"


def rows_of(plan: dict[str, str], minio: Source, bucket: str, size: int, count: int) -> list[list[str]]:
    url = fill(plan, minio, bucket, size, count)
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
    what = objects_words(size, count)
    return [[what, tool, f"{took:.1f}", f"{size * count / MIB / took:.0f}", f"{count / took:.0f}",
             f"{took / seconds['kofn import']:.2f}",
             f"{max(run[1] for run in runs[tool]) / 1e6:.0f}" if tool in runs else "",
             " + ".join(f"{statistics.median(side):.1f}" for side in zip(*cpu.get(tool, []), strict=True))]
            for tool, took in seconds.items()]


def inside(plan: dict[str, str]) -> None:
    minio = Source(pathlib.Path(plan["directory"]), plan["minio"], "one")
    minio.drive_count = int(plan.get("drives", 1))
    measure = swap_rows if "drives" in plan else rows_of
    try:
        minio.start()
        print(json.dumps([row for bucket, size in SIZES.items()
                          for row in measure(plan, minio, bucket, size, int(plan[bucket]))]))
    finally:
        minio.stop()


def plan_of(bench: "Bench") -> dict[str, str]:
    """Raises LookupError if MinIO cannot run here."""
    if why := compare.why_not_isolated():
        raise LookupError(why)
    return {"directory": str(bench.dir.resolve() / "import"), "load": str(bench.tool), "kofn import": str(bench.binary),
            DRIVES: str(bench.binary), "rounds": str(bench.args.rounds or (1 if bench.args.quick else 3)),
            "large": "8" if bench.args.quick else "32", "small": "4000" if bench.args.quick else "20000",
            "minio": compare.find(stores.Minio)["program"]}


def isolated_rows(plan: dict[str, str]) -> list[list[str]]:
    os.mkdir(plan["directory"])
    said = subprocess.check_output(compare.isolated(sys.executable, "-B", os.path.abspath(__file__), json.dumps(plan)))
    shutil.rmtree(plan["directory"])
    return list(json.loads(said))


def beside_others(bench: "Bench") -> Table:
    title = "Import from MinIO on one drive to one host with six drives at 4+2"
    try:
        plan = plan_of(bench)
    except LookupError as e:
        return title, ["skipped"], [[str(e)]]
    with contextlib.suppress(LookupError):
        plan["mc mirror"] = compare.find(Mc)["program"]
    if rclone := shutil.which("rclone"):
        plan["rclone sync"] = rclone
    rows = isolated_rows(plan)
    rows += [["", tool, "skipped: it is not installed", "", "", "", "", ""] for tool in TOOLS if tool not in plan]
    return title, ["objects", "by", "seconds", "MiB/s", "objects/s", "time beside kofn import", "peak MB",
                   "CPU-s of MinIO + kofn + the tool"], rows


# ---- the swap ----

def family_memory(pid: int | None) -> list[int]:
    """Returns what a process and each of its children own, oldest first."""
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text()
    return [subjects.memory(int(member))[0] for member in f"{pid} {children}".split()]


@contextlib.contextmanager
def serving(work: pathlib.Path, binary: pathlib.Path, drives: list[pathlib.Path]) -> Iterator[tuple[Any, list[int]]]:
    """Runs `kofn server` until it serves. Also gives the peak memory of all its processes, and of the reader."""
    host, peaks = Single(work / "swap", drives, binary=binary), [0, 0]
    host.dir.mkdir()
    del host.env["KOFN_SERVER_ANONYMOUS"]
    host.start(host.env | {"MINIO_ROOT_USER": stores.ACCESS_KEY, "MINIO_ROOT_PASSWORD": stores.SECRET_KEY})
    try:
        while not ("serving S3" in host.log_text() and host.ready()):
            if not host.alive():
                raise RuntimeError(host.log_text()[-1000:])
            owned = family_memory(host.pid)  # The reader follows the parent, the placeholder and the private host.
            peaks = [max(peaks[0], sum(owned)), max(peaks[1], sum(owned[3:]))]
            time.sleep(0.02)
        yield host, peaks
    finally:
        host.kill()
        for made in (host.dir, *(drive / ".kofn" for drive in drives)):
            shutil.rmtree(made, ignore_errors=True)


def check_moved(host: Any, versions: int) -> None:
    if f"everything is migrated and verified: {versions} versions" not in host.log_text():
        raise RuntimeError(host.log_text()[-1000:])


def stopwatch(minio: Source) -> Callable[[Any], tuple[float, float]]:
    """Returns a function that gives the seconds since now, and the CPU seconds of MinIO, a new host and commands."""
    def used() -> float:
        return subjects.cpu_s(minio.pids()) + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    def read(host: Any) -> tuple[float, float]:
        children = pathlib.Path(f"/proc/{host.pid}/stat").read_text().rpartition(")")[2].split()[13:15]
        of_host = subjects.cpu_s([host.pid]) + sum(map(int, children)) / os.sysconf("SC_CLK_TCK")
        return time.monotonic() - began, used() - before + of_host

    os.sync()
    began, before = time.monotonic(), used()
    return read


def swap_rows(plan: dict[str, str], minio: Source, bucket: str, size: int, count: int) -> list[list[str]]:
    """Both ways are timed from the start of a new kofn with as many drives as MinIO has."""
    source, binary = fill(plan, minio, bucket, size, count).rpartition("/")[0], pathlib.Path(plan["kofn import"])
    drives = sorted((minio.dir / f"{bucket}-snapshot").iterdir())
    runs: dict[str, list[tuple[float, float]]] = {"import": [], "import and --verify=bytes": [], "swap": []}
    for _ in range(int(plan["rounds"])):
        read = stopwatch(minio)
        with serving(minio.dir, binary, [minio.dir / "swap" / drive.name for drive in drives]) as (host, _peaks):
            for way, more in (("import", []), ("import and --verify=bytes", ["--verify=bytes"])):
                timed([str(binary), "import", "--from", source, "--bucket", bucket, *more, host.admin],
                      import_environment(host.dir))
                runs[way].append(read(host))
        read = stopwatch(minio)
        with serving(minio.dir, binary, drives) as (host, _peaks):
            runs["swap"].append(read(host))
            check_moved(host, count)
    medians = {way: [statistics.median(column) for column in zip(*got, strict=True)] for way, got in runs.items()}
    return [[plan["drives"], objects_words(size, count), way, f"{seconds:.2f}", f"{cpu:.2f}",
             f"{seconds / medians['swap'][0]:.2f}"] for way, (seconds, cpu) in medians.items()]


def swap(bench: "Bench") -> Table:
    title = "The start on MinIO's drives, beside an import over loopback"
    try:
        plan = plan_of(bench)
    except LookupError as e:
        return title, ["skipped"], [[str(e)]]
    return title, ["drives", "objects", "by", "seconds", "CPU-s", "time beside the swap"], [
        row for drives in ("1", "4") for row in isolated_rows(plan | {"drives": drives})]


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
def made_up_drive(drive: pathlib.Path, versions: int, per_key: int = 1) -> Iterator[str]:
    """All keys are in one directory, which the import has to sort."""
    meta = minio_files.xl_meta([minio_files.record(n) for n in range(per_key)], inline={
        str(uuid.UUID(int=n)) if n else "null": minio_files.ABC_SHARD for n in range(per_key)})
    minio_files.write(drive, {".minio.sys/format.json": minio_files.FORMAT})
    minio_files.write(drive, minio_files.versioned(made_up.BUCKET) if per_key > 1 else {})
    minio_files.write(drive, {f"meta{n}": meta for n in range(100)})  # A file takes only so many links.
    try:
        for n in range(versions // per_key):
            os.makedirs(f"{drive}/{made_up.BUCKET}/{n:032}")
            os.link(f"{drive}/meta{n % 100}", f"{drive}/{made_up.BUCKET}/{n:032}/xl.meta")
        yield str(drive)
    finally:
        shutil.rmtree(drive)


def memory_peak(bench: "Bench", versions: int, source: str, *more: str) -> int:
    """Each run gets a new cluster, because one remembers what was imported."""
    with new_kofn(bench.dir, bench.binary) as c, made_up_store(0) as target:
        c.cluster.make_bucket(made_up.BUCKET)
        _, peak, said = timed(import_command(c, source, "--endpoint", target, *more), import_environment(c.cluster.dir))
    if (f"{versions} versions" if "--plan" in more else f"copied {versions} ") not in said:
        raise RuntimeError(said)
    return peak


def highest(rounds: list[list[int]]) -> list[str]:
    return [f"{max(column) / 1e6:.0f}" for column in zip(*rounds, strict=True)]


def memory(bench: "Bench") -> Table:
    rows = []
    for versions in (10_000, 100_000) if bench.args.quick else (100_000, 1_000_000):
        with made_up_store(versions) as source, made_up_drive(bench.dir / "drive", versions) as drive, \
                made_up_drive(bench.dir / "deep", versions, per_key=1000) as deep:
            runs = [[source], [drive, "--objects-only"], [deep, "--objects-only", "--plan"]]
            rows.append([f"{versions:,}", *highest([[memory_peak(bench, versions, *run) for run in runs]
                                                    for _ in range(bench.args.rounds or 1)])])
    return ("Memory of kofn import, from a source that makes its versions up to a target that drops them",
            ["versions", "peak MB", "with --from-drives", "of a plan for keys with 1,000 versions"], rows)


def swap_peaks(bench: "Bench", drive: str, versions: int) -> list[int]:
    with serving(bench.dir, bench.binary, [pathlib.Path(drive)]) as (host, peaks):
        check_moved(host, versions)
        return [*peaks, sum(index.stat().st_blocks * 512 for index in pathlib.Path(drive, ".kofn").glob("**/data.mdb"))]


def swap_memory(bench: "Bench") -> Table:
    rows = []
    for versions in (10_000, 100_000) if bench.args.quick else (100_000, 1_000_000):
        with made_up_drive(bench.dir / "drive", versions, per_key=10) as drive:
            rows.append([f"{versions:,}", *highest([swap_peaks(bench, drive, versions)
                                                    for _ in range(bench.args.rounds or 1)])])
    return ("Memory of kofn server while it takes over a made-up drive of MinIO, without mapped files",
            ["versions", "peak MB of all processes", "of the reader", "MB of index, which is mapped"], rows)


if __name__ == "__main__":
    inside(json.loads(sys.argv[1]))
