"""scale.py: says what grows with a cluster: first its plans (kofn-scale.c), and then what one real host needs."""
import argparse
import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster/bed"))
import subjects
from cluster import Cluster

DRIVES_PER_HOST = 10
WORKERS = 2
SETTINGS = "index_map_bytes: 16MiB"  # Each drive allocates a quarter of this ahead: 4 GiB for 1,000 drives.
START_SECONDS = 600
IDLE_SECONDS = 16  # the longest pause between two polls of the drives
REQUESTS = 2000


def sockets(pid: int) -> int:
    count = 0
    for fd in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            count += os.readlink(fd).startswith("socket:")
    return count


def request_us(c: Cluster, pid: int, method: str, paths: list[str]) -> float:
    """Returns the CPU time of the first host for one request."""
    before = subjects.cpu_s([pid])
    with contextlib.closing(c.connection(c.hosts[0])) as connection:
        for path in paths:
            connection.request(method, path, b"x" * 4096 if method == "PUT" else None, c.auth())
            answer = connection.getresponse()
            body = answer.read()
            assert answer.status == 200, body
    return (subjects.cpu_s([pid]) - before) * 1e6 / len(paths)


def row(hosts: int) -> list[float]:
    with tempfile.TemporaryDirectory(prefix="kofn-scale-") as directory, \
            Cluster(directory, hosts, DRIVES_PER_HOST, "4+2", server=f"workers: {WORKERS}", settings=SETTINGS) as c:
        c.start(wait=None).wait_ready(what="read", timeout=START_SECONDS)
        c.wait_whole(timeout=START_SECONDS)
        c.make_bucket("scale")
        pid = c.hosts[0].pid
        assert pid
        with subjects.MemoryPeak([pid]) as peak:
            before = subjects.cpu_s([pid])
            time.sleep(IDLE_SECONDS)
            idle_ms = (subjects.cpu_s([pid]) - before) * 1000 / IDLE_SECONDS
        keys = [f"/scale/{i}" for i in range(REQUESTS)]
        return [hosts, hosts * DRIVES_PER_HOST, sockets(pid), peak.own / (1 << 20), idle_ms,
                request_us(c, pid, "PUT", keys), request_us(c, pid, "GET", keys),
                request_us(c, pid, "GET", ["/scale?list-type=2&max-keys=10"] * (REQUESTS // 10))]


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run scale", description="Says what grows with a cluster.")
    parser.add_argument("--hosts", type=int, nargs="*", default=[4, 25, 100], choices=range(3, 103), metavar="N",
                        help="sizes of the real clusters, from 3 to 102")
    args = parser.parse_args()
    plans = subprocess.run([pathlib.Path(os.environ["KOFN_BIN"]).parent / "tests/kofn-scale"], check=False)
    print("\nOne real host with two workers: its needs and its CPU time. Objects have 4 KiB, and lists 10 keys.\n\n"
          "| hosts | drives | sockets | MiB | ms an idle second | µs a PUT | µs a GET | µs a list |\n" +
          "| --- " * 8 + "|", flush=True)
    for hosts in args.hosts:
        print("".join(f"| {value:.0f} " for value in row(hosts)) + "|", flush=True)
    return plans.returncode


if __name__ == "__main__":
    sys.exit(main())
