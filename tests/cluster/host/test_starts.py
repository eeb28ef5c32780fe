"""test_starts.py: hosts that start for the first time, with differing settings, or with their drives in a new order."""
import hashlib
import os
import shutil
import signal
import subprocess
import time

from cluster import BINARY, free_ports
from heal_bed import B, away, logs, metric, stored, whole
from scratch import scratch
from wire import eventually, expect, running

NOBODY = 65534


def test_first_start():
    """no host is said to stop until it does"""
    with stored() as (c, _):
        assert not [line for h in c.hosts for line in h.log_text().splitlines() if "is stopping" in line]
        with away(c, c.hosts[0]):  # A host logs only one outage of another in a short time.
            pass
        whole(c)
        c.hosts[2].kill(signal.SIGTERM)
        logs(c.hosts[0], "host n3 .* is stopping")


def test_purge_after_differs():
    """drives keep a tombstone for as long as a round of any host may last"""
    pools = [("default", "1+1", ", drives: [n1/d1, n2/d1]")]
    with running(pools=pools, repair="purge_after: 1s", server="workers: 1") as c:
        def restart_gateway(purge_after):
            c.repair = f"purge_after: {purge_after}"
            with away(c, c.hosts[2]):
                c.write_config(c.hosts[2])
            whole(c)

        def purged():
            return sum(metric(h, "kofn_purge_rows_total") for h in c.hosts[:2])

        restart_gateway("5m")
        c.make_bucket(B, host=2)  # The requests of the other hosts fail if a round takes a second.
        expect(c.put(B, "k", b"x", host=2), 200)
        expect(c.delete(B, "k", host=2), 204)
        time.sleep(5)
        assert not purged()
        logs(c.hosts[0], "host n3 has a longer repair.purge_after")
        c.hosts[2].kill()
        with away(c, *c.hosts[:2]):  # They cannot know that n3 is not merely asleep.
            pass
        time.sleep(5)
        assert not purged()
        restart_gateway("1s")
        eventually("the purge", purged)


def environment(top):
    s3, admin = (f"127.0.0.1:{port}" for port in free_ports(2))
    return {"XDG_STATE_HOME": top, "KOFN_SERVER_S3_LISTEN": s3, "KOFN_SERVER_ADMIN_LISTEN": admin,
            "KOFN_SERVER_CONSOLE_LISTEN": "off", "KOFN_DRIVE_ALLOW_ANY_FILESYSTEM": "true"}


def serve(top, *names):
    """Starts and stops a host without a file. Root would keep its state outside `top`."""
    env = environment(top)
    admin = env["KOFN_SERVER_ADMIN_LISTEN"]
    with subprocess.Popen([top / "program", "server", *names], cwd=top, env=env, user=os.geteuid() or NOBODY) as host:
        try:
            eventually("the start", lambda: not subprocess.run([top / "program", "ready", "read", admin],
                                                               capture_output=True).returncode)
        finally:
            host.terminate()
    return {path: path.read_text() for path in top.glob("kofn/*/keys")}


def test_directories_in_any_order():
    """the key pair stays, also where a release has named the state after another order"""
    with scratch() as name:
        top = name.resolve()
        shutil.copy(BINARY, top / "program")
        for path in (top, *(top / d for d in "abcd")):
            path.mkdir(exist_ok=True)
            os.chown(path, os.geteuid() or NOBODY, -1)
        keys = serve(top, *"cab")
        assert serve(top, *"bac") == keys
        more = subprocess.run([top / "program", "server", *"abcd"], cwd=top, env=environment(top), timeout=60,
                              user=os.geteuid() or NOBODY, capture_output=True, text=True)
        assert more.returncode == 2 and "`kofn help server`" in more.stderr, more
        [path] = keys
        released = hashlib.sha256("".join(f"{top}/{d}\0" for d in "bca").encode()).hexdigest()[:16]
        path.parent.rename(top / "kofn" / released)
        keys = serve(top, "d")
        assert len(keys) == 2 and serve(top, *"bca") == keys == serve(top, *"abc")
