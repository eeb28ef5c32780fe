"""test_ready.py: `kofn ready` says in words and in its exit status what a host can serve, for health checks."""
import signal
import subprocess
import time

from cluster import Cluster
from wire import eventually, running


def ready(cluster, *args):
    r = subprocess.run([str(cluster.binary), "ready", *args], capture_output=True, text=True, timeout=60)
    return r.returncode, r.stdout.strip(), r.stderr.strip()


def becomes(cluster, host, what, code):
    """Connections that end are seen in a moment, not at once."""
    end = time.monotonic() + 120
    while True:
        last = ready(cluster, what, host.admin[7:])
        if last[0] == code:
            return last[1]
        assert time.monotonic() < end, f"ready {what} {host.id}: {last}, expected exit status {code}"
        time.sleep(0.1)


def test_spare_hosts(work):
    with Cluster(work / "wide", hosts=5, pools=[("default", "3+2", ", write_quorum: 3")]) as cluster:
        n1, n2, n3 = cluster.start().hosts[:3]
        n2.kill(signal.SIGKILL)
        cluster.wait_sight(n1, [n2], up=False)
        becomes(cluster, n1, "stop", 0)
        eventually("the approval", lambda: ready(cluster, "stop", "--strict", n1.admin[7:])[0] == 0)
        n3.kill(signal.SIGKILL)
        becomes(cluster, n1, "stop", 1)
    with Cluster(work / "pair", hosts=2, pool="1+1") as cluster:
        becomes(cluster, cluster.start().hosts[0], "stop", 0)
        eventually("the warning", lambda: "always needs this" in ready(cluster, "stop", cluster.hosts[0].admin[7:])[2])
        eventually("the refusal", lambda: ready(cluster, "stop", "--strict", cluster.hosts[0].admin[7:])[0] == 5)
    with Cluster(work / "striped", hosts=2, pool="2+0") as cluster:
        cluster.env["KOFN_CLUSTER_ALLOW_UNSAFE_LAYOUT"] = "true"
        assert "reads and writes fail" in becomes(cluster, cluster.start().hosts[0], "stop", 5)
        assert cluster.request("GET", "/minio/health/cluster?maintenance=true", auth=False).status == 412
    print("a host may stop if writes can spare it, or if no other is away")


def test_levels():
    with running() as cluster:
        n1, n2, n3 = cluster.hosts
        for what in ("read", "write", "stop"):
            assert becomes(cluster, n1, what, 0) == "ready"
        # A supervisor may close the standard streams, and its environment may name a proxy.
        subprocess.run(["/bin/sh", "-c", 'exec "$0" ready read "$1" <&- >&- 2>&-', cluster.binary, n1.admin],
                       env={"http_proxy": "unusable://127.0.0.1"}, check=True)
        print("2+1, all there: ready for all")
        n3.kill(signal.SIGKILL)
        for what in ("read", "write"):
            assert becomes(cluster, n1, what, 0) == "ready"
        assert "n3/d1 is offline" in becomes(cluster, n1, "stop", 1)
        print("one of three gone: ready for both, as W = k = 2, but not for a stop")
        n2.kill(signal.SIGKILL)
        for what in ("read", "write"):
            words = becomes(cluster, n1, what, 1)
            assert "pool" in words and "are needed" in words, words
        print(f"two of three gone: exit status 1, {words!r}")
        code, out, err = ready(cluster, "read", n2.admin[7:])
        assert (code, out) == (1, "") and "cannot reach the admin port" in err, (code, out, err)
        print(f"a dead host: exit status 1, {err!r}")
        for args in ((), ("everything",), ("read", "a:1", "b:2")):
            code, out, err = ready(cluster, *args)
            assert code == 2 and "kofn ready:" in err, (args, code, out, err)
        print("misuse: exit status 2")
