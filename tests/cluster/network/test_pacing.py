"""test_pacing.py: where BBR is the system's choice, hosts take it off near connections unless they are told not to."""
import contextlib
import pathlib
import shutil
import subprocess

import pytest

from cluster import Cluster
from scratch import scratch

SYSTEM = pathlib.Path("/proc/sys/net/ipv4/tcp_congestion_control")
SS = shutil.which("ss") or shutil.which("ss", path="/usr/sbin:/sbin")


def algorithms(condition, names):
    """Returns those of the algorithms `names` that the matching sockets have."""
    said = subprocess.check_output([SS, "--no-header", "--tcp", "--info", "--numeric", "state", "established",
                                    condition], text=True)
    return names & set(said.split())


def seen(server, names):
    """Returns the algorithms at a host's end of its clients' connections, and at both ends of those to its peers."""
    with scratch() as directory, Cluster(directory, server=server) as c:
        c.start().wait_same_sight()
        host = c.hosts[0]
        with contextlib.ExitStack() as stack:
            for _ in range(4):  # On a busy machine, a single handshake may be slow.
                connection = stack.enter_context(contextlib.closing(c.connection(host)))
                connection.request("GET", "/", headers=c.auth())
                assert connection.getresponse().read()
            return [algorithms(condition, names) for condition in
                    (f"sport = :{host.s3_port}", f"sport = :{host.peer_port}", f"dport = :{host.peer_port}")]


def test_only_the_lan_goes_unpaced():
    system = SYSTEM.read_text().strip() if SYSTEM.exists() else ""
    if not SS or not system.startswith("bbr"):
        pytest.skip("there is no ss, or the system does not use BBR")
    found = seen("", {system, "reno"})
    assert all("reno" in names for names in found), found
    found = seen("pace_lan: true", {system, "reno"})
    assert found == [{system}] * 3, found
