"""test_index_path.py: indexes move to an SSD and back, and the loss of that SSD is counted and healed."""
import os
import shlex
import shutil
import subprocess
import time

import pytest

from cluster import Cluster
from heal_bed import FILE, B, Store, away, drives, each, logs, start, stored, whole
from program import kofn
from wire import eventually

pytestmark = pytest.mark.slow

NOBODY = 65534


@pytest.fixture(scope="module")
def store():
    with stored(drives_per_host=2, pool="4+2", repair="check_after: 200ms") as (_, store):
        store.fill("k", 12, (100, FILE))
        whole(store.c)
        yield store


def configure(c, host, index_path):
    host.index_path = index_path
    for other in c.hosts:
        c.write_config(other)


def move(c, host, index_path):
    with away(c, host):
        configure(c, host, index_path)
    whole(c)


def places(host):
    return {(drive / "index/data.mdb").resolve(strict=True).parents[1] for drive in host.drives}


def ssd(host, name):
    (host.dir / name).mkdir()
    return host.dir / name


def test_move(c, store):
    """The index follows the configuration with all that a killed host had acknowledged"""
    host, disk = c.hosts[0], ssd(c.hosts[0], "ssd")
    move(c, host, disk)
    assert places(host) == {disk} and "lacks transactions" not in host.log_text()
    store.check_without(c.hosts[1])

    with away(c, host):  # The power fails between the two renames of a move.
        (host.drives[0] / "index").rename(host.drives[0] / "index.next")
        (host.drives[0] / "index.last").mkdir()
        configure(c, host, None)
    whole(c)
    assert places(host) == {*host.drives} and "lacks transactions" not in host.log_text()
    assert not any(path for drive in host.drives for path in drive.glob("index.*"))
    store.check_without(c.hosts[1])


def test_mistakes(c, store):
    """A directory that is missing costs no drive"""
    host = c.hosts[1]
    move(c, host, host.dir / "typo")
    assert places(host) == {*host.drives}
    logs(host, r"moving the index to \S+/typo: .* The index stays where it is")
    assert "index_path" in kofn("config", "check", host.config, ends=None).stderr
    move(c, host, None)


def test_loss(c, store):
    """An SSD that is only not mounted keeps its indexes, and one that is lost is rebuilt on order"""
    host, disk = c.hosts[2], ssd(c.hosts[2], "ssd")
    names = [f"{host.id}/{drive.name}" for drive in host.drives]
    move(c, host, disk)
    host.kill()
    disk.rename(host.dir / "elsewhere")
    disk.mkdir()
    assert f"{host.drives[0]}: its index in {disk}/" in kofn("config", "check", host.config)
    assert f"its index in {disk}/" in kofn("rescue", host.drives[0], "--to", host.dir / "saved", ends=None).stdout
    host.start()
    logs(host, "stays out of service: its index in .* cannot be reached")
    assert not any(disk.iterdir())
    store.check()
    host.kill()
    configure(c, host, host.dir / "elsewhere")
    start(c, host)
    whole(c)
    assert places(host) == {host.index_path} and "gets a new index" not in host.log_text()

    shutil.rmtree(host.index_path)
    eventually("both drives are out", lambda: not any(drives(host)[name]["up"] for name in names))
    store.fill("later", 4, (100, FILE))
    host.index_path.mkdir()
    for name in names:
        kofn(host, "drive", "check", name, "--rebuild")
    assert places(host) == {host.index_path}
    store.check_without(c.hosts[0])  # A new index first waits 3.5 s for the gateways to learn of a new epoch.


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
def test_owner(work):
    """The chown that the check advises is enough, although `chown -R` follows no link"""
    work.chmod(0o755)
    c = Cluster(work / "owner", hosts=1, drives_per_host=1, pool="1+0")
    host = c.hosts[0]
    configure(c, host, ssd(host, "my ssd"))
    with c:
        c.start()
    subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", c.dir], check=True)
    os.chown(host.drives[0] / "index/data.mdb", 0, 0)
    advice = kofn("config", "check", host.config, ends=2).stderr.split("`")[1]
    assert shlex.split(advice)[3:] == [str(host.drives[0]), str((host.drives[0] / "index").readlink())]


@pytest.mark.unshare("--mount")
def test_filled_by_another_program(work):
    """A full SSD makes its drive full, and not failed"""
    c = Cluster(work / "filled", hosts=1, drives_per_host=1, pool="1+0", settings="index_map_bytes: 32MiB")
    host, store = c.hosts[0], Store(c)
    disk = ssd(host, "ssd")
    configure(c, host, disk)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=48m", "ssd", disk], check=True)
    try:
        with c:
            c.start().make_bucket(B)
            paths = store.fill("k", 20, (10_000, FILE))
            with open(disk / "other", "wb") as other:
                os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(disk).free)
            eventually("the drive is full", lambda: drives(host)["n1/d1"]["index_full"])
            logs(host, "free space in its index_path")
            assert c.put(B, "more", b"x").status == 507
            each(store.delete, paths[1:])
            store.check()
            # The reserve is 16 MiB here. A little more must not make the drive ready for a few writes.
            os.truncate(disk / "other", (disk / "other").stat().st_size + shutil.disk_usage(disk).free - (18 << 20))
            for _ in range(20):
                store.delete(paths[1])
                assert drives(host)["n1/d1"]["index_full"] and not host.ready()
                time.sleep(0.1)
            (disk / "other").unlink()
            eventually("it has room again", lambda: c.put(B, "more", b"x").status == 200)
            assert "out of service" not in host.log_text()
    finally:
        subprocess.run(["umount", disk])
