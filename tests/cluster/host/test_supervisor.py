"""What a host tells systemd, with a socket of the test in systemd's place. tests/package runs the real one."""
import contextlib
import ctypes
import os
import pathlib
import signal
import socket
import time

import pytest

from cluster import START_TIMEOUT_S, STOP_TIMEOUT_S, Cluster
from scratch import scratch

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_ALL = 17, 0x4206, 0x4207, 0x40000000


def listen(name):
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    s.bind(name.replace("@", "\0"))
    return s


def hear(s, words):
    s.settimeout(START_TIMEOUT_S)
    end = time.monotonic() + START_TIMEOUT_S
    while words not in (text := s.recv(4096).decode()):
        assert time.monotonic() < end, f"no {words}"
    return text


def drain(s):
    """Returns the messages that wait."""
    s.setblocking(False)
    heard = []
    with contextlib.suppress(BlockingIOError):
        while True:
            heard.append(s.recv(4096))
    return heard


def missed_rounds(host, s, count):
    """Waits until the host has missed a worker `count` more times, and returns what it sent meanwhile."""
    words, end, heard = "does not answer the watchdog", time.monotonic() + START_TIMEOUT_S, []
    count += host.log_text().count(words)
    while host.log_text().count(words) < count:
        assert time.monotonic() < end, host.log_text()
        heard += drain(s)
        time.sleep(0.02)
    return heard + drain(s)


def stuck_worker(host, s):
    """Holds one event loop, as a debugger would."""
    tasks = pathlib.Path(f"/proc/{host.pid}/task")
    loops = [int(f.parent.name) for f in tasks.glob("*/wchan") if f.read_text() in ("ep_poll", "do_epoll_wait")]
    ptrace = ctypes.CDLL(None).ptrace
    if not loops or ptrace(PTRACE_SEIZE, loops[0], None, None) != 0:
        print("\nskipped: a stuck worker: this kernel does not let the test hold a thread")
        return
    try:
        ptrace(PTRACE_INTERRUPT, loops[0], None, None)
        os.waitpid(loops[0], WAIT_ALL)
        missed_rounds(host, s, 6)
        assert not missed_rounds(host, s, 4)
    finally:
        ptrace(PTRACE_DETACH, loops[0], None, None)
    hear(s, "WATCHDOG=1")


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, hosts=2, pool="1+1") as c:
        yield c


def test_life(c):
    first, name = c.hosts[0], str(c.dir / "notify")
    with listen(name) as s:
        first.start({"NOTIFY_SOCKET": name, "WATCHDOG_USEC": "400000", "KOFN_SERVER_SHUTDOWN_GRACE": "10m"})
        assert "waiting for the other hosts" in hear(s, "READY=1")
        hear(s, "WATCHDOG=1")
        c.hosts[1].start()
        assert "serving S3" in hear(s, "READY=1")
        assert first.request_admin("GET", "/health/live")[0] == 200
        os.kill(first.pid, signal.SIGHUP)  # `systemctl reload` must not end a host that has nothing to reload.
        for _ in range(3):
            hear(s, "WATCHDOG=1")
        stuck_worker(first, s)
        os.kill(first.pid, signal.SIGTERM)
        assert "EXTEND_TIMEOUT_USEC=660000000" in hear(s, "STOPPING=1")
    assert first.process.wait(STOP_TIMEOUT_S) == 0


@pytest.mark.after("test_life")
def test_other_environments(c):
    host, name = c.hosts[0], f"@{c.dir}"
    with listen(name) as s:
        host.start({"NOTIFY_SOCKET": name, "WATCHDOG_USEC": "4000", "WATCHDOG_PID": str(os.getpid())})
        assert "serving S3" in hear(s, "READY=1")
        c.wait_ready()
        assert not drain(s), "the watchdog was meant for another process"
    for name in (f"{c.dir}/missing", "relative", f"{c.dir}/{'x' * 200}"):
        assert host.kill(signal.SIGTERM) == 0
        host.start({"NOTIFY_SOCKET": name})
        c.wait_ready([host], "read")
        assert f"cannot report to NOTIFY_SOCKET {name}" in host.log_text()
