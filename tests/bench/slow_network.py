"""slow_network.py: the part `network`: one client of three hosts, 2+1, on modelled links of 1 Gbit/s.

The drives lie in memory, so that only the network takes time. --slower N makes the links N times slower and longer,
which keeps the bytes that are under way, and the shares of the line, and spares a busy machine.
"""
import statistics
import subprocess
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

import model_net
from hardware_turn import BYTES_S, PARTS_AT_ONCE, Server, Turn, upload_s
from page import MIB, size_words

if TYPE_CHECKING:
    from bench import Bench

TITLE = "On a network"
LOADS = ["put-large", "get-large", "upload", "get-parts", "put-small", "get-small"]
MBIT, ROUND_TRIPS_MS = 1000, [0.2, 20.0]
SMALL, SMALL_KEYS = 4096, 20
PAUSE_S = 0.3  # A store's last chunks may follow its answer.
why_not = model_net.why_not


def notes(bench: "Bench") -> list[str]:
    return [f"Three hosts, 2+1, have modelled links of {MBIT / bench.args.slower:,g} Mbit/s, which lose nothing, and "
            "drives in memory. The time in a load's name is the round trip between hosts. The client has such a link "
            "to the first host, without the delay.",
            f"Large requests go one by one, each after a pause. An upload has parts of 8 MiB, {PARTS_AT_ONCE} at once."]


class Loads:
    def __init__(self, turn: Turn, network: model_net.Network, server: Server) -> None:
        self.turn, self.network, self.server = turn, network, server
        self.size, self.repeats = (32 * MIB, 1) if turn.args.quick else (128 * MIB, 3)
        self.where = f"{network.round_trip_ms:g} ms"

    def one_s(self, method: str, prefix: str, key: int) -> float:
        return float(self.turn.send(self.server, method, self.size, 1, prefix, 1, first=key)["seconds"])

    def large(self, load: str, words: str, seconds_of: Callable[[int], float], needed: bool = False) -> None:
        """`needed`: a later load reads these objects."""
        if not needed and not self.turn.wants(load):
            return
        before, took = self.network.bytes_between_hosts(), []
        for key in range(self.repeats):
            took.append(seconds_of(key))
            time.sleep(PAUSE_S * self.turn.args.slower)
        between = (self.network.bytes_between_hosts() - before) / self.repeats
        if self.turn.wants(load):
            self.turn.record(f"{words.format(size_words(self.size))}, {self.where}",
                             self.size / statistics.median(took), BYTES_S, model_net.line_bytes_s(self.network.mbit),
                             {"least ms": 1000 * min(took), "most ms": 1000 * max(took),
                              "between hosts, for a byte": between / self.size})

    def small(self) -> None:
        for method in ("PUT", "GET"):
            got = self.turn.send(self.server, method, SMALL, 1, "small", SMALL_KEYS)
            if self.turn.wants(f"{method.lower()}-small"):
                self.turn.record(f"{method} 4 KiB, {self.where}", got["p50_ms"], "ms", self.network.round_trip_ms)

    def run(self) -> None:
        wants = self.turn.wants
        if wants("put-small", "get-small"):
            self.small()
        self.large("put-large", "PUT {}", lambda key: self.one_s("PUT", "whole", key), wants("get-large"))
        self.large("get-large", "GET {}", lambda key: self.one_s("GET", "whole", key))
        self.large("upload", "upload of {} in parts", lambda key: upload_s(self.server, f"parts{key}", self.size),
                   wants("get-parts"))
        self.large("get-parts", "GET {} that came in parts", lambda key: self.one_s("GET", "parts", key))


def take(turn: Turn) -> None:
    slower, memory = turn.args.slower, turn.dir / "memory"
    memory.mkdir()
    for round_trip_ms in dict.fromkeys(turn.args.round_trips):
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200g", "tmpfs", memory], check=True)
        try:
            with model_net.Network(3, round_trip_ms * slower, MBIT / slower) as network:
                server = turn.server(f"{round_trip_ms}ms", [[memory / f"d{n}"] for n in network.hosts], network)
                try:
                    server.start()
                    Loads(turn, network, server).run()
                finally:
                    server.kill()
        finally:
            subprocess.run(["umount", "--lazy", memory])
