"""A single host gets a drive and a pool while it runs, and keeps them without its state directory."""
import random
import shutil
import signal
import subprocess

from growing import all_see, apply, drives, restart
from replacing import fill, reads
from wire import eventually, expect, running

BODY = random.Random(0).randbytes(7_000_000)


def test_a_single_host_gets_a_drive_and_a_pool():
    with running(hosts=1, drives_per_host=3, pool="2+1", server="buffer_bytes: 4MiB\nworkers: 2") as c:
        host = c.hosts[0]
        fill(c)
        old_file, old_drives = host.config.read_text(), drives(host)
        added = host.dir / "a"  # These names sort first, so the file has other numbers than the cluster.
        host.drives.append(added)
        c.pools = [*c.pools, ("big", "3+1", ", stripe_unit: 1MiB")]
        assert str(added) in apply(c, status=2)
        (added / "other").mkdir(parents=True)
        assert "is not empty" in apply(c, status=2)
        (added / "other").rmdir()

        c.write_config(host)
        host.kill(signal.SIGTERM)
        shutil.rmtree(host.dir / "state")
        assert 'the file has "drive n1/a"' in restart(host)
        assert drives(host) == old_drives and not list(added.iterdir())
        host.config.write_text(old_file)
        restart(host)

        apply(c, "--wait")
        all_see(c.hosts)
        eventually("the pool opens", lambda: c.request("PUT", "/large", headers={"x-kofn-pool": "big"}).status == 200)
        expect(c.put("large", "key", BODY), 200)
        c.wait_whole()

        host.kill(signal.SIGTERM)
        shutil.rmtree(host.dir / "state")
        (host.drives[0] / "layout").write_bytes(b"damaged")
        added.rename(host.dir / "unmounted")
        added.mkdir()
        assert "is its disk mounted?" in restart(host)
        reads(c, host)
        assert not list(added.iterdir())
        (host.dir / "unmounted").rename(added)

        c.write_config(host)
        host.kill(signal.SIGTERM)
        shutil.rmtree(host.drives[1])
        assert "differs" not in restart(host)
        reads(c, host)
        assert expect(c.get("large", "key"), 200).body == BODY
        host.kill(signal.SIGTERM)
        subprocess.run([c.binary, "rescue", host.drives[0], *host.drives[2:], "--to", c.dir / "saved"], check=True)
        assert (c.dir / "saved/large/key").read_bytes() == BODY
