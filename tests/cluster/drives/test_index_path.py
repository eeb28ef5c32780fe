"""test_index_path.py: indexes move to an SSD and back, and the loss of that SSD is counted and healed."""
import shutil

import pytest

from heal_bed import FILE, away, drives, logs, start, status, stored, whole
from plan_bed import file_of, plan
from program import kofn
from wire import eventually


@pytest.fixture(scope="module")
def store():
    with stored(drives_per_host=2, pool="4+2", repair="check_after: 200ms") as (_, store):
        store.fill("k", 12, (100, FILE))
        yield store


def configure(c, host, index_path):
    host.index_path = index_path
    for each in c.hosts:
        c.write_config(each)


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
    """The index follows the configuration with all that a killed host had acknowledged, and the counts do too"""
    host, disk = c.hosts[0], ssd(c.hosts[0], "ssd")
    assert status(host)["summary"]["drives_may_fail"] == 2
    move(c, host, disk)
    assert places(host) == {disk} and "lacks transactions" not in host.log_text()
    assert status(host)["summary"]["drives_may_fail"] == 1
    planned = plan(c, file_of(c), host=1)["pools"][-1]
    assert (planned["before"]["reads"]["drives"], planned["after"]["reads"]["drives"]) == (2, 1)
    assert "index_path counts as one drive" in kofn("config", "check", host.config)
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
    """A directory that is missing costs no drive, and two names for one disk get a warning"""
    host = c.hosts[1]
    move(c, host, host.dir / "typo")
    assert places(host) == {*host.drives}
    logs(host, r"moving the index to \S+/typo: .* The index stays where it is")
    assert "index_path" in kofn("config", "check", host.config, ends=None).stderr
    configure(c, host, ssd(host, "one"))
    text = host.config.read_text().replace(str(host.index_path), str(ssd(host, "other")), 1)
    (host.dir / "two.yaml").write_text(text)
    assert "are on one file system, but count as two disks" in kofn("config", "check", host.dir / "two.yaml")
    move(c, host, None)


def test_loss(c, store):
    """An SSD that is only not mounted keeps its indexes, and one that is lost is rebuilt on order"""
    host, disk = c.hosts[2], ssd(c.hosts[2], "ssd")
    names = [f"{host.id}/{drive.name}" for drive in host.drives]
    move(c, host, disk)
    host.kill()
    disk.rename(host.dir / "elsewhere")
    disk.mkdir()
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
    store.check_without(c.hosts[0])
