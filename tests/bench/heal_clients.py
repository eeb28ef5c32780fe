"""heal_clients.py: the load `heal-clients` of the part `hard-disks`: a heal and clients share three disks, 2+1.

The last host has missed objects, which therefore have no redundancy left. A full load runs first with the heal paused.
That gives the disks' time for a request, and what they spend beyond it in the second run is the heal's.
"""
import concurrent.futures
import signal
import time
from typing import TYPE_CHECKING

import repair
import stores
from hardware_turn import Kofn
from page import MIB

if TYPE_CHECKING:
    from hard_disks import Rack

HOSTS, CONNECTIONS = 3, 16
READ_BYTES, WRITE_BYTES = MIB // 2, 4096
LIGHT_CACHED_S, LIGHT_COLD_S = 60, 6
SETTLE_S = 2.5  # The hosts poll their drives every two seconds.


def healed(server: Kofn) -> float:
    """Returns the bytes of the chunks that the last host has rebuilt."""
    lines = server.cluster.hosts[-1].request_admin("GET", "/metrics")[1].decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith("kofn_heal_bytes_total"))


def full_load(rack: "Rack", server: Kofn, method: str, size: int, keys: int) -> None:
    runs = []
    for bandwidth in ("0", "auto"):
        rack.restart()
        prefix, first = "read" if method == "GET" else f"write-{bandwidth}", 0
        for seconds in (SETTLE_S, *[SETTLE_S] * (bandwidth == "auto"), rack.seconds):  # The heal starts at a poll.
            if first:
                repair.set_bandwidth(server, bandwidth)
            before = healed(server)
            with rack.counted() as used:
                got = rack.turn.send(server, method, size, CONNECTIONS, prefix, keys - first, seconds, first,
                                     among=keys)
            first += got["requests"]
            assert first < keys, "the load has run out of keys"
        runs.append(got | {"busy": sum(counts["busy"] for counts in used) / HOSTS})
        repair.set_bandwidth(server, "0")
    alone, beside = runs
    heal_s = beside["busy"] - beside["requests"] * alone["busy"] / alone["requests"]
    name = f"heal beside {method} {size >> 10} KiB x{CONNECTIONS}"
    rack.turn.record(f"{name}: its part of the disks' time", heal_s / beside["seconds"], "times", None,
                     {"MB/s rebuilt": (healed(server) - before) / beside["seconds"] / 1e6,
                      "of the busy time": heal_s / beside["busy"]})
    rack.turn.record(f"{name}: p99, beside no heal", beside["p99_ms"] / alone["p99_ms"], "times", None,
                     {"ms alone": alone["p99_ms"]})


def heal_bytes_s(rack: "Rack", server: Kofn, amount: float, keys: int) -> float:
    """Rebuilds so many bytes. Unless `keys` is 0, clients read at a fixed rate meanwhile."""
    rack.restart()
    url, sent, done = server.urls()[0], 0, 0.0
    answers = []
    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        repair.set_bandwidth(server, "auto")
        began = first_at = time.monotonic()
        while done < amount:
            assert time.monotonic() < began + repair.WAIT_SECONDS_MAX, "the heal does not advance"
            sent += 1
            time.sleep(max(0.0, began + sent / LIGHT_CACHED_S - time.monotonic()))
            names = ["cached0"]
            if sent % (LIGHT_CACHED_S // LIGHT_COLD_S) == 0:
                names.append(f"read{sent * 7919 % max(keys, 1)}")
                if not (done := healed(server)):
                    first_at = time.monotonic()
            answers += [pool.submit(stores.request, server.user, "GET", url + name) for name in names if keys]
        seconds = time.monotonic() - first_at
        repair.set_bandwidth(server, "0")
    for answer in answers:
        answer.result()
    return done / seconds


def time_left(rack: "Rack", server: Kofn) -> None:
    """Heals the rest. The status needs three seconds for a rate, and its whole seconds cannot tell the last three."""
    rack.restart()
    repair.set_bandwidth(server, "auto")
    began, told = time.monotonic(), []
    while (heal := repair.status(server)["heal"])["queued"]:
        assert time.monotonic() < began + repair.WAIT_SECONDS_MAX, "the heal does not end"
        told.append((time.monotonic() - began, heal["seconds_left"]))
        time.sleep(0.5)
    seconds = time.monotonic() - began
    errors = [abs((left or 0) / (seconds - at) - 1) for at, left in told if max(seconds / 10, 3) <= at <= seconds - 3]
    if errors:
        rack.turn.record("heal's time left after a tenth and 3 s: largest error", max(errors), "times", None,
                         {"estimates": len(errors), "within a third": sum(error <= 1 / 3 for error in errors)})


def measure(rack: "Rack") -> None:
    read_keys, missed = int(340 * (rack.seconds + 2 * SETTLE_S)), int(300 * rack.seconds) + 1000
    with rack.serving("shared", hosts=HOSTS) as server:
        assert isinstance(server, Kofn)
        c = server.cluster
        c.repair = "bandwidth: 0"
        for host in c.hosts:
            c.write_config(host)
        rack.turn.send(server, "PUT", READ_BYTES, 8, "read", read_keys)
        c.wait_whole()
        c.hosts[-1].kill(signal.SIGTERM)
        rack.turn.send(server, "PUT", MIB, 8, "missed", missed, scatter=2**31 - 1)
        c.hosts[-1].start()
        c.wait_ready()
        c.wait_same_sight()
        repair.heal_first_chunk(server)
        full_load(rack, server, "GET", READ_BYTES, read_keys)
        full_load(rack, server, "PUT", WRITE_BYTES, 10**6)
        amount = repair.status(server)["heal"]["queued"] // 5 * MIB / 2
        idle, light = (heal_bytes_s(rack, server, amount, keys) for keys in (0, read_keys))
        rack.turn.record(f"heal beside {LIGHT_CACHED_S} cached and {LIGHT_COLD_S} cold GETs a second: time, to idle",
                         idle / light, "times", None, {"MB/s when idle": idle / 1e6})
        time_left(rack, server)
