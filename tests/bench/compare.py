"""compare.py: the part `stores`: kofn beside other S3 stores.

  find or install the programs -> plan -> compare_run.py, in namespaces of its own -> figures -> compare_page.py

The network namespace has loopback alone, and one congestion control for all. The process namespace ends every store
with the run. Plan and figures share one file below .cache/bench, which `./run bench --from` reads, also after a run
that was broken off.
"""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from typing import TYPE_CHECKING

import model_net
import stores
import subjects
from page import Figures

if TYPE_CHECKING:
    from bench import Bench

HERE = pathlib.Path(__file__).resolve().parent
CACHE = HERE.parents[1] / ".cache/bench"
MEMORY, MEMORY_BYTES_MIN = pathlib.Path("/dev/shm"), 5 << 30


def isolated(*command: str) -> list[str]:
    # Root of a user namespace may set the network up. nginx cannot run as that root, so the user comes back after it.
    root = ["--map-root-user"] if os.geteuid() else []
    user = ["unshare", f"--map-user={os.geteuid()}", f"--map-group={os.getegid()}"] if root else []
    return ["unshare", *root, "--net", "--pid", "--kill-child", "--mount-proc", "sh", "-c",
            f"ip link set lo up && ip address add {stores.SECOND_ADDRESS}/32 dev lo && {model_net.SET_CONGESTION} && "
            'exec "$@"', "sh", *user, *command]


def why_not_isolated() -> str | None:
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if not shutil.which("unshare"):
        return "there is no unshare"
    done = subprocess.run(isolated("true"), capture_output=True, text=True)
    return f"there is no network namespace: {done.stderr.strip()}" if done.returncode else None


def find(kind: type[stores.Store]) -> Figures:
    """Returns a store's program, and its version if conda knows it. LookupError says why there is no program."""
    variable = f"{kind.title.upper()}_BIN"
    if named := os.environ.get(variable):
        if not (found := shutil.which(named)):
            raise LookupError(f"{variable} names no program")
        return {"program": os.path.abspath(found), "version": ""}
    if not kind.package:
        raise LookupError(f"{variable} is not set")
    prefix = CACHE / kind.package
    program = prefix / "bin" / kind.program_name
    if not program.exists():
        if not shutil.which("micromamba"):
            raise LookupError(f"there is no micromamba, and {variable} is not set")
        subprocess.run(["micromamba", "create", "-q", "-y", "-p", prefix, "--override-channels", "-c", "conda-forge",
                        kind.package], stdout=sys.stderr)
    if not program.exists():
        raise LookupError(f"micromamba could not install {kind.package}")
    records = prefix.glob(f"conda-meta/{kind.package}-[0-9]*.json")
    return {"program": str(program), "version": next((json.loads(r.read_text())["version"] for r in records), "")}


def rows_beside_minio(bench: "Bench", script: str) -> list[list[str]]:
    """Runs a part's script for each layout, isolated if MinIO takes part, and joins the rows that it prints."""
    command, minio = [sys.executable, "-B", script], ""
    try:
        if why := why_not_isolated() if "minio" in bench.args.stores else "it was not asked for":
            raise LookupError(why)
        command, minio = isolated(*command), find(stores.Minio)["program"]
    except LookupError as e:
        bench.say(f"skipped MinIO: {e}")
    rows: list[list[str]] = []
    for layout in dict.fromkeys(bench.args.layouts or ["three"]):
        plan = [str(bench.dir.resolve()), str(bench.binary), minio, layout, bench.args.quick]
        rows += json.loads(subprocess.check_output([*command, json.dumps(plan)]))
    return rows


def measure(bench: "Bench") -> Figures:
    args = bench.args
    run: Figures = {"rounds": args.rounds or (1 if args.quick else 3), "seconds": bench.seconds if args.seconds else 2,
                    "sizes": args.sizes, "layouts": args.layouts or list(subjects.LAYOUTS), "programs": {},
                    "skipped": {}, "steps": [], "limits": [], "problems": []}
    why = why_not_isolated()
    CACHE.mkdir(parents=True, exist_ok=True)
    for title, kind in stores.KINDS.items():
        try:
            if why or title.lower() not in args.stores or not set(kind.layouts) & set(run["layouts"]):
                raise LookupError(why or "it was not asked for")
            run["programs"][title] = find(kind)
        except LookupError as e:
            run["skipped"][title] = str(e)
            bench.say(f"skipped {title}: {e}")
    if why:
        return run
    has_memory = MEMORY.is_dir() and shutil.disk_usage(MEMORY).free >= MEMORY_BYTES_MIN
    if not has_memory:
        run["skipped"]["kofn with its drives in memory"] = f"{MEMORY} lacks {MEMORY_BYTES_MIN >> 30} GiB"
    file = CACHE / f"stores-{bench.result['begun'].replace(':', '')}.json"
    file.write_text(json.dumps(bench.result | {"stores": run}))
    bench.say(f"the figures are kept in {file}")
    directory = bench.dir.resolve() / "stores"
    directory.mkdir()
    with contextlib.ExitStack() as stack:
        memory = [stack.enter_context(tempfile.TemporaryDirectory(prefix="kofn-", dir=MEMORY))] if has_memory else []
        subprocess.run(isolated(sys.executable, "-B", str(HERE / "compare_run.py"), str(file), str(directory),
                                str(bench.tool), str(bench.binary), *memory), check=True)
    return dict(json.loads(file.read_text())["stores"])
