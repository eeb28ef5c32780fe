"""large_objects.py: the part `large-objects`: three hosts with two modelled hard disks each, 4+2.

  plain PUTs and uploads in parts -> cold GETs of the uploads

kofn runs each load with encrypted links between its hosts, which is its default between machines, and with plain ones.
MinIO's links are plain, and its one figure stands beside both.
"""
import contextlib
import functools
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

import model_disk
import stores
import subjects
from hard_disks import DISKS, LARGE_KEYS, K, Rack, each
from hardware_turn import BYTES_S, PARTS_AT_ONCE, Kofn, Minio, Turn, checked, upload_s
from page import MIB

if TYPE_CHECKING:
    from bench import Bench

TITLE = "Large objects on hard disks"
LOADS = ["put-large", "upload", "get-large"]
HOSTS = 3
LINKS = {"on": "encrypted links", "off": "plain links"}
PUTS = 3
why_not = model_disk.why_not


def notes(bench: "Bench") -> list[str]:
    return ["Three hosts with two simulated disks each form a 4+2 pool, and talk over loopback. An upload sends "
            f"parts of 8 MiB, {PARTS_AT_ONCE} at once.",
            "Only kofn encrypts the links between its hosts, so the lines for encrypted links repeat MinIO's figures "
            "for plain links."]


def check_all_drives(server: Minio, url: str) -> None:
    """MinIO serves before a host has connected to all drives, and then writes fewer chunks."""
    key = f"probe{time.monotonic_ns()}"
    stores.request(server.user, "PUT", url + key, b"x")
    if not all((drive / subjects.BUCKET / key).exists() for drive in server.paths):
        raise RuntimeError("a drive is offline")


def await_all_drives(server: Minio) -> None:
    server.processes = [process for process in server.processes if process.poll() is None]
    server.deadline = time.monotonic() + stores.START_TIMEOUT_S
    for url in server.urls():
        server.insist(check_all_drives, server, url)


def restart(rack: Rack, encrypt: str) -> None:
    for host in rack.server.cluster.hosts if isinstance(rack.server, Kofn) else ():
        host.prefix = ["env", f"KOFN_CLUSTER_ENCRYPT={encrypt}"]
    rack.restart()
    if isinstance(rack.server, Minio):
        await_all_drives(rack.server)
    for disk in rack.disks:
        disk.sync()


def measure(rack: Rack, load: str, encrypt: str, requests: int, disks: int, action_s: Callable[[], float]) -> None:
    """The counts include what the store and the file system do afterwards."""
    pids = {"CPU ms": rack.server.pids(), "the models' CPU ms": [disk.model.pid for disk in rack.disks if disk.model]}
    before = {name: subjects.cpu_s(pids[name]) for name in pids}
    with rack.counted() as used:
        seconds = action_s()
        time.sleep(0.5)
        for disk in rack.disks:
            disk.sync()
    cpu = {name: 1000 * (subjects.cpu_s(pids[name]) - before[name]) / requests for name in pids}
    for links in [LINKS[encrypt]] if isinstance(rack.server, Kofn) else LINKS.values():
        rack.turn.record(f"{load}, {links}", requests * rack.large / seconds, BYTES_S, disks * model_disk.BYTES_S,
                         each(used, requests) | cpu)


def puts_s(rack: Rack, first: int) -> float:
    return float(rack.turn.send(rack.server, "PUT", rack.large, 1, "plain", PUTS, first=first)["seconds"])


def uploads_s(rack: Rack, keys: range) -> float:
    return sum(upload_s(rack.server, f"large{key}", rack.large) for key in keys)


def gets_s(rack: Rack) -> float:
    load = rack.turn.bench.load(rack.server, "GET", rack.large, LARGE_KEYS, 120, "large", LARGE_KEYS, once=True,
                                sign=True)
    return float(checked(load.run())["seconds"])


def run(rack: Rack) -> None:
    size, wants = f"{rack.large // MIB} MiB", rack.turn.wants
    modes = list(LINKS) if isinstance(rack.server, Kofn) else ["off"]
    if isinstance(rack.server, Minio):
        await_all_drives(rack.server)
    for n, encrypt in enumerate(modes):
        restart(rack, encrypt)
        keys = range(n, LARGE_KEYS, len(modes))
        if wants("upload", "get-large"):
            measure(rack, f"upload of {size} in parts", encrypt, len(keys), K, functools.partial(uploads_s, rack, keys))
        if wants("put-large"):
            measure(rack, f"PUT {size} x1", encrypt, PUTS, K, functools.partial(puts_s, rack, n * PUTS))
    for encrypt in modes if wants("get-large") else ():
        restart(rack, encrypt)
        measure(rack, f"cold GET {size} x{LARGE_KEYS}", encrypt, LARGE_KEYS, DISKS, functools.partial(gets_s, rack))


def take(turn: Turn) -> None:
    with contextlib.ExitStack() as stack:
        rack = Rack(turn, [model_disk.Disk(turn.dir / f"disk{i + 1}") for i in range(DISKS)])
        for disk in rack.disks:
            stack.callback(disk.unmount)
        with rack.serving("large", HOSTS, drives_each=DISKS // HOSTS):
            run(rack)
