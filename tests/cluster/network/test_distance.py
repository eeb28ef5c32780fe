"""test_distance.py: three hosts on modelled links of 100 Mbit/s, 200 ms apart, with the kernel's own slow start."""
import os
import subprocess
import sys

import pytest

from cluster import SOURCE, Cluster

sys.path.append(str(SOURCE / "tests/bench"))
import model_net

pytestmark = [pytest.mark.slow, pytest.mark.unshare("--net"),
              pytest.mark.skipif(os.geteuid() != 0 or bool(model_net.why_not()), reason="it needs root, tun and tc")]
SIZE = 3 << 20


def test_far_drives_keep_their_chunks_and_a_local_parity_spares_the_line(work):
    if subprocess.run(["tc", "qdisc", "add", "dev", "lo", "root", "tbf", "rate", "1gbit", "burst", "1m", "limit", "8m"],
                      capture_output=True).returncode:
        pytest.skip("the kernel has no tbf")
    with model_net.Network(3, 200, 100) as network, Cluster(
            work / "c", addresses=network.addresses, prefixes=network.prefixes,
            server="allow_plain_basic: true\nworkers: 1") as c:
        c.start()
        c.make_bucket("far")
        key = next(key for key in map(str, range(100)) if c.hosts[0].admin_json(
            f"/admin/v1/where?bucket=far&key={key}")["slots"][2]["drive"].startswith("n1/"))
        body = os.urandom(SIZE)
        assert c.put("far", key, body).status == 200
        assert b"\nkofn_degraded_writes_total 0\n" in c.hosts[0].request_admin("GET", "/metrics")[1]
        assert c.get("far", key).body == body  # It finds out how slow the line is.
        before = network.traffic(1)[0]
        assert c.get("far", key).body == body
        assert network.traffic(1)[0] - before < 0.85 * SIZE
