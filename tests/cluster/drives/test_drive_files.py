"""test_drive_files.py: other programs delete, move, replace or take over the files of a drive."""
import os
import random
import shutil
import signal
import subprocess

import pytest

from cluster import Cluster
from heal_bed import FILE, FILES_ONLY, B, Store, command, drives, logs, metric, status, stored, whole
from program import kofn
from scratch import scratch
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(25)]


def wipe(drive):
    for path in drive.iterdir():
        shutil.rmtree(path) if path.is_dir() else path.unlink()


def copy_over(path):
    """Puts a copy in the place of a file or directory."""
    new = path.with_name("copy")
    if path.is_dir():
        shutil.copytree(path, new)
        path.rename(path.with_name("old"))
    else:
        shutil.copy(path, new)
    new.rename(path)


def restore_in_place(drive):
    with open(drive / "index/data.mdb", "r+b") as index:
        index.write((drive.parent / "index").read_bytes())


def move_chunks(drive):
    for directory in list(drive.glob("data/*")):
        directory.rename(drive / directory.name)


def test_no_ack():
    """The first write after the harm is refused, and the status says what has happened"""
    harms = ((wipe, 10, "has gone"),
             (copy_over, 10, "path leads elsewhere"),
             (lambda d: copy_over(d / "index/data.mdb"), 10, "`index/data.mdb` was replaced"),
             (restore_in_place, 10, "has overwritten"),
             (lambda d: (d / "index/log").unlink(), 10, "`index/log` has gone"),
             (lambda d: (d / "drive.id").unlink(), 10, "`drive.id` has gone"),
             (lambda d: (d / "drive.id").write_text("other"), 10, "`drive.id` was replaced"),
             (move_chunks, FILE, "`data/"),
             (move_chunks, 3 << 20, "`data/"))
    for harm, size, words in harms:
        with running("1 host", drives_per_host=1, pool="1+0") as c:
            host, drive = c.hosts[0], c.hosts[0].drives[0]
            c.make_bucket(B)
            shutil.copyfile(drive / "index/data.mdb", host.dir / "index")
            if harm is restore_in_place:
                host.kill(signal.SIGTERM)  # Its checkpoint outdates the copy.
                c.wait_ready([host.start()])
            copy_over(drive / "drive.id")  # That does no harm.
            c.put_whole(B, "before", random.randbytes(FILE))
            host.kill(signal.SIGSTOP)
            harm(drive)
            host.kill(signal.SIGCONT)
            expect(c.put(B, "after", random.randbytes(size)), 503)
            trouble = eventually("the drive is out", lambda h=host: drives(h)["n1/d1"].get("trouble"))
            assert words in trouble, trouble


def test_idle():
    """All hosts learn of a drive that is wiped while idle, and it is replaced without a restart"""
    with stored() as (c, store):
        store.fill("k", 3, (100, FILE))
        whole(c)
        wipe(c.hosts[2].drives[0])
        logs(c.hosts[2], "n3/d1: out of service: `.*` has gone")
        eventually("n1 sees it", lambda: not drives(c.hosts[0])["n3/d1"]["up"])
        kofn(c, "heal", "watch", "--timeout", "1s", ends=1)
        kofn(c, "drive", "replace", "n3/d1", "--wait")
        store.check_without(c.hosts[0])


def unprivileged():
    """Root may open any file unless it gives that up. Returns the words before a command, or None if it cannot."""
    front = [] if os.geteuid() else ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
    return None if subprocess.run([*front, "true"]).returncode else front


def test_denied_while_running():
    """The status names the chown for a drive that is taken away from a running host"""
    if (front := unprivileged()) is None:
        return
    with scratch() as directory, Cluster(directory, hosts=1, drives_per_host=3, prefixes=[front]) as c:
        host = c.start().hosts[0]
        for name, path in (("n1/d1", host.drives[0] / "index"), ("n1/d2", host.drives[1] / "drive.id")):
            path.chmod(0)
            eventually("the drive is out", lambda n=name: drives(host)[n].get("trouble"))
            assert "chown -R" in drives(host)[name]["trouble"], drives(host)[name]
            path.chmod(0o700)


def test_denied():
    """Files that the host may not open are named as such, and not as damaged"""
    if (front := unprivileged()) is None:
        return
    for settings, pattern in ((FILES_ONLY, "data/*/*"), ("", "data/*/*"), ("", "index/data.mdb")):
        with scratch() as directory, \
                Cluster(directory, hosts=1, drives_per_host=3, prefixes=[front], settings=settings,
                        repair="check_after: 0s") as c:
            host, store = c.start().hosts[0], Store(c)
            c.make_bucket(B)
            store.fill("k", 3, (FILE,))
            whole(c)
            host.kill(signal.SIGTERM)
            files = list(host.drives[0].glob(pattern))
            for path in files:
                path.chmod(0)
            rescue = subprocess.run([*front, c.binary, "rescue", *host.drives[:2], "--to", c.dir / "rescued"],
                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
            assert "permission denied" in rescue and "damaged" not in rescue, rescue
            c.wait_ready([host.start()])
            store.check()
            subprocess.run(command(c, "scrub", "start"), capture_output=True)  # The reads may not have needed it.
            eventually("the status says why", lambda h=host: "chown -R" in drives(h)["n1/d1"].get("trouble", ""))
            eventually("it advises the chown", lambda h=host: status(h)["summary"]["code"] == "access_denied")
            assert "damaged" not in host.log_text() and metric(host, "kofn_damaged_chunks_total") == 0
            if pattern == "data/*/*" and settings:  # No start opens these files, so the host must remember the reason.
                host.kill(signal.SIGTERM)
                c.wait_ready([host.start()])
                eventually("the advice stays", lambda h=host: status(h)["summary"]["code"] == "access_denied")
            for path in files:
                path.chmod(0o600)
            eventually("it returns", lambda: not subprocess.run(command(c, "drive", "check", "n1/d1")).returncode)
            whole(c)
