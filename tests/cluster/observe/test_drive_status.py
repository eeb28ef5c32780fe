"""test_drive_status.py: what the status says of the drives of other hosts."""
import json
import random
import signal
import subprocess

import pytest

from cluster import Cluster
from heal_bed import drives, status
from program import kofn
from wire import eventually, expect

MIB = 1 << 20


def remembers_all(host):
    return sum("room_bytes" in d for d in json.loads((host.dir / "state/state.json").read_text())["drives"]) == 3


def usable(host, used=0):
    def counted():
        summary = status(host)["summary"]
        return summary["used_bytes"] == used and summary["usable_bytes"]
    return eventually("the objects are counted", counted)


@pytest.mark.unshare("--mount")
def test_usable_space_with_host_offline(work):
    """It does not grow: not with writes, not after a restart, and not on a host that was never asked before."""
    c = Cluster(work, settings="reserve_bytes: 16MiB", server="shutdown_grace: 100ms")
    asked, unasked, smallest = c.hosts
    try:
        for host, size in zip(c.hosts, ("800m", "800m", "150m"), strict=True):
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "disk", host.drives[0]], check=True)
        with c:
            c.start(wait=None).wait_ready()
            c.wait_sight(asked, c.hosts)
            c.make_bucket("box")
            before = usable(asked)
            eventually("the host has measured by itself", lambda: remembers_all(unasked))
            smallest.kill()
            c.wait_sight(asked, [smallest], up=False)
            assert before / 2 < usable(asked) <= before  # A new drive still allocates its log meanwhile.
            offline = usable(unasked)
            assert before / 2 < offline < 2 * 150 * MIB
            expect(c.put("box", "missed", random.randbytes(16 * MIB), host=asked), 200)
            unasked.kill(signal.SIGTERM)
            c.wait_ready([unasked.start()])
            eventually("the missed write is sized", lambda: status(unasked)["heal"]["bytes_left"] == 16 * MIB)
            assert usable(unasked, 16 * MIB) == pytest.approx(offline, abs=MIB)
            unasked.kill()
            state = unasked.dir / "state/state.json"
            state.write_text(state.read_text().replace("room_bytes", "never_measured").replace('"crc"', '"edited"'))
            c.wait_ready([unasked.start()])
            eventually("an upper bound", lambda: "space: 16.0 MiB used, at most 1." in kofn(unasked, "status"))
            assert status(unasked)["summary"]["usable_bytes"] is None
    finally:
        subprocess.run(["umount", *(host.drives[0] for host in c.hosts)])


def test_hard_disks_of_every_host(work):
    with Cluster(work, hosts=2, pool="1+1") as c:
        for host, told in zip(c.hosts, ("off", "on"), strict=True):
            host.start({"KOFN_DRIVE_ROTATIONAL": told})
        c.wait_ready()
        for host in c.hosts:
            eventually("both hosts have reported",
                       lambda host=host: [d.get("rotational") for d in drives(host).values()] == [False, True])
        lines = kofn(c.hosts[1], "status").splitlines()
        assert lines[-1] == "Treated as hard disks: n2/d1"
        assert [line for line in lines[:-1] if "this drive is on" not in line][-1].endswith("iB")
