"""slow_network.py: the part `network`: one client of three hosts, 2+1, on modelled links of 1 Gbit/s.

The drives lie in memory, so that only the network takes time. --slower N makes the links N times slower and longer,
which keeps the bytes that are under way, and the shares of the line, and spares a busy machine.
"""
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
    return ["Three hosts at 2+1 keep their drives in memory, and have simulated links of "
            f"{MBIT / bench.args.slower:,g} Mbit/s without packet loss. In a line such as `PUT 4 KiB, 20 ms`, 20 ms is "
            "the round trip between hosts. The client's link to the first host has the same speed, but no delay.",
            "Each large transfer is repeated, and the rate omits the slowest run. The first run is normally the "
            "slowest, because TCP is still speeding up. An upload in parts sends parts of 8 MiB, "
            f"{PARTS_AT_ONCE} at once."]


class Loads:
    def __init__(self, turn: Turn, network: model_net.Network, server: Server) -> None:
        self.turn, self.network, self.server = turn, network, server
        self.size, self.repeats = (32 * MIB, 2) if turn.args.quick else (128 * MIB, 3)
        self.where = f"{network.round_trip_ms:g} ms"

    def in_a_row(self, method: str, prefix: str) -> tuple[float, float]:
        got = self.turn.send(self.server, method, self.size, 1, prefix, self.repeats, scatter=1)
        return got["seconds"], got["max_ms"] / 1000

    def uploads(self) -> tuple[float, float]:
        took = [upload_s(self.server, "parts0", self.size) for _ in range(self.repeats)]
        return sum(took), max(took)

    def large(self, load: str, words: str, action: Callable[[], tuple[float, float]], needed: bool = False) -> None:
        """`action` returns the seconds of all requests and of the slowest. `needed`: a later load reads the objects."""
        if not needed and not self.turn.wants(load):
            return
        before = self.network.bytes_between_hosts()
        all_s, slowest_s = action()
        time.sleep(PAUSE_S * self.turn.args.slower)
        between = (self.network.bytes_between_hosts() - before) / self.repeats
        if self.turn.wants(load):
            name = f"{words.format(size_words(self.size))}, {self.where}"
            line = model_net.line_bytes_s(self.network.mbit)
            self.turn.record(name, self.size * (self.repeats - 1) / (all_s - slowest_s), BYTES_S, line,
                             {"the slowest, % of the line": 100 * self.size / slowest_s / line,
                              "bytes between hosts for one": between / self.size})

    def small(self) -> None:
        for method in ("PUT", "GET"):
            got = self.turn.send(self.server, method, SMALL, 1, "small", SMALL_KEYS)
            if self.turn.wants(f"{method.lower()}-small"):
                self.turn.record(f"{method} 4 KiB, {self.where}", got["p50_ms"], "ms", self.network.round_trip_ms)

    def run(self) -> None:
        wants = self.turn.wants
        if wants("put-small", "get-small"):
            self.small()
        self.large("put-large", "PUT {}", lambda: self.in_a_row("PUT", "whole"), wants("get-large"))
        self.large("get-large", "GET {}", lambda: self.in_a_row("GET", "whole"))
        self.large("upload", "upload of {} in parts", self.uploads, wants("get-parts"))
        self.large("get-parts", "GET {} that came in parts", lambda: self.in_a_row("GET", "parts"))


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
