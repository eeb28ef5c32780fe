"""model_net.py: hosts in network namespaces, on links of one rate and with a delay between them.

  a host's TCP -> its link (tc tbf) -> the switch, in user space -> the other host's link

This process is the client. It has a link too, but its packets are not delayed. The switch forwards whole offloaded
packets and loses none. No namespace has a route out, and the caller's must have loopback alone (hardware.py).
"""
import contextlib
import ctypes
import fcntl
import heapq
import itertools
import os
import pathlib
import select
import shutil
import struct
import subprocess
import sys
import time
from typing import Self

DEVICE, CLIENT = "model", 100
CLONE_NEWNET, TUNSETIFF, TUNSETOFFLOAD = 0x40000000, 0x400454CA, 0x400454D0
TUN_FLAGS, CHECKSUMS_AND_TSO, VNET_HEADER_BYTES = 0x5001, 3, 10
CONGESTION = "/proc/sys/net/ipv4/tcp_congestion_control"
# A namespace may choose only among the algorithms that the machine allows, and Reno is always one of them.
SET_CONGESTION = f"{{ echo cubic >{CONGESTION} || echo reno >{CONGESTION}; }} 2>/dev/null"


def congestion() -> str:
    name = pathlib.Path(CONGESTION).read_text().strip()
    return {"reno": "Reno"}.get(name, name.upper())


def address(number: int) -> str:
    return f"10.77.0.{number}"


def line_bytes_s(mbit: float) -> float:
    """What an Ethernet of this rate carries for TCP."""
    return mbit * 125e3 * 1448 / 1514


def why_not() -> str | None:
    lacking = [p for p in ("tc", "nsenter") if not shutil.which(p)]
    lacking += [] if os.path.exists("/dev/net/tun") else ["/dev/net/tun"]
    return f"there is no {', no '.join(lacking)}" if lacking else None


def enter(pid: int) -> None:
    """Moves the calling thread into the network of that process."""
    with open(f"/proc/{pid}/ns/net") as namespace:
        if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "setns")


def open_port(pid: int) -> int:
    enter(pid)
    port = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(port, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), TUN_FLAGS))
    fcntl.ioctl(port, TUNSETOFFLOAD, CHECKSUMS_AND_TSO)
    return port


def switch(delay_s: float, bytes_s: float, pids: dict[int, int]) -> None:
    """A port gives packets out at the rate of the line, and its queue has no end."""
    ports = {number: open_port(pid) for number, pid in pids.items()}
    print(flush=True)
    under_way: list[tuple[float, int, int, bytes]] = []
    free_at, order = dict.fromkeys(ports, 0.0), itertools.count()
    while True:
        wait = max(0, under_way[0][0] - time.monotonic()) if under_way else None
        for port in select.select(ports.values(), [], [], wait)[0]:
            with contextlib.suppress(BlockingIOError):
                for _ in range(16):
                    packet = os.read(port, 70000)
                    version, source, target = (packet[VNET_HEADER_BYTES + at] for at in (0, 15, 19))
                    if version >> 4 == 4 and target in ports:
                        free_at[target] = max(free_at[target], time.monotonic()) + len(packet) / bytes_s
                        due = free_at[target] + (0 if CLIENT in (source, target) else delay_s)
                        heapq.heappush(under_way, (due, next(order), target, packet))
        while under_way and under_way[0][0] <= time.monotonic():
            _, _, target, packet = heapq.heappop(under_way)
            os.write(ports[target], packet)


class Network:
    """`addresses` and `prefixes` have an entry for each host, as Cluster wants them."""

    def __init__(self, hosts: int, round_trip_ms: float, mbit: float) -> None:
        self.hosts, self.round_trip_ms, self.mbit = range(1, hosts + 1), round_trip_ms, mbit
        self.addresses = [address(n) for n in self.hosts]
        self.prefixes: list[list[str]] = []
        self.pids = {CLIENT: os.getpid()}
        self.stack = contextlib.ExitStack()

    def spawn(self, *command: str) -> int:
        """Waits for the first line of the process, and returns its id."""
        process = self.stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.stack.callback(process.kill)
        if not (process.stdout and process.stdout.readline()):
            raise RuntimeError(f"{' '.join(command)} does not start")
        return process.pid

    def prefix(self, number: int) -> list[str]:
        return ["nsenter", f"--net=/proc/{self.pids[number]}/ns/net"]

    def __enter__(self) -> Self:
        with self.stack:
            self.pids |= {n: self.spawn("unshare", "--net", "sh", "-c", "echo; exec cat") for n in self.hosts}
            self.prefixes = [self.prefix(n) for n in self.hosts]
            self.spawn(sys.executable, "-B", __file__, str(self.round_trip_ms / 2000), str(line_bytes_s(self.mbit)),
                       *(f"{n}:{pid}" for n, pid in self.pids.items()))
            for n in self.pids:
                subprocess.run([*self.prefix(n), "sh", "-ec", f"""
                    ip link set lo up; ip address add {address(n)}/24 dev {DEVICE}; {SET_CONGESTION}
                    ip link set {DEVICE} txqueuelen 10000 up
                    tc qdisc add dev {DEVICE} root tbf rate {self.mbit}mbit burst 256k limit 8m"""], check=True)
            self.stack = self.stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def traffic(self, number: int) -> tuple[int, int]:
        """The bytes that a host has received and sent."""
        fields = pathlib.Path(f"/proc/{self.pids[number]}/net/dev").read_text().partition(f"{DEVICE}:")[2].split()
        return int(fields[0]), int(fields[8])

    def bytes_between_hosts(self) -> int:
        return sum(self.traffic(n)[1] for n in self.hosts) - self.traffic(CLIENT)[0]


if __name__ == "__main__":
    delay, rate, *pairs = sys.argv[1:]
    switch(float(delay), float(rate), {int(n): int(pid) for n, pid in (pair.split(":") for pair in pairs)})
