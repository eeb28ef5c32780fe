"""test_init.py: `kofn init` recommends a pool, and writes files that a host takes and that nothing overwrites."""
import os
import pty
import re
import signal
import socket
import subprocess

import pytest

from cluster import BINARY, Cluster
from program import kofn
from single import Single

THREE = ("n1", "n2", "n3")


def init(work, *args, **options):
    return kofn("init", "--dir", work / "etc", *args, **options)


def files(work):
    return {path.name: path.read_text() for path in (work / "etc").iterdir()}


@pytest.mark.parametrize("args, row", [
    ("n1 /d{1..3}", "2+1 +67 %.* 1 drive +1 drive"), ("n1 n2 /d1", "1+1 +50 % +1 host +nothing"),
    ("n1 n2 /d1 /d2", "2+2 +50 % +1 host or 2 drives +1 drive"), ("n{1...3} /d1", "2+1 +67 % +1 host +1 host"),
    ("--hosts n1,n2,n3 --drives /d1,/d2", "4+2 +67 % +1 host or 2 drives +1 host or 2 drives"),
    ("n{1..4} /d1", "3+1 +75 % +1 host +1 host"), ("n{1..6} /d1", "4+2 +67 % +2 hosts +1 host"),
    ("n{1..3}:/r{1..2}/d{1..1}", "4+2 +67 % +1 host or 2 drives +1 host or 2 drives"),
    ("n{1..12} /d1", "8+4 +67 % +4 hosts +3 hosts"), ("n1 n2 /d1 n3:/a,/b,/c,/d", "2+1 +33 % +1 host +1 host")])
def test_recommends(work, args, row):
    said = init(work, *args.split(), "--dry-run")
    assert re.search(row.replace("+", r"\+", 1) + " +recommended", said) and not (work / "etc").exists(), said


@pytest.mark.unshare("--mount")
def test_promises_the_space_that_the_status_shows(work):
    """One drive also has a name that a terminal would obey."""
    def usable(pattern, text):
        number, unit = re.search(pattern, text).groups()
        return float(number) * 1024 ** "KMGTP".index(unit)

    # On a shared file system, other tests would change the free space between the two answers.
    disk = work / "disk"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8g", "disk", disk], check=True)
    try:
        drives = [disk / name for name in ("d1", "d2", "d\x9b")]
        for drive in drives:
            drive.mkdir()
        with Single(work, drives).running() as host:
            shown = kofn("status", f"127.0.0.1:{host.admin_port}")
            promised = init(work, "n1", disk / "d{1..3}", "--pool", "2+1", "--dry-run")
    finally:
        subprocess.run(["umount", disk])
    assert usable(r"%, ([\d.]+) (.)iB", promised) == pytest.approx(usable(r"([\d.]+) (.)iB usable", shown), rel=0.05)
    assert r"d\xc2\x9b" in shown and "\x9b" not in shown


def test_refuses(work):
    for words, *args in (("n1 has no drive", *THREE), ("named twice", "n1", "N1", "/d"), ("named twice", "/d", "/d/"),
                         ("not an absolute path", "--drives", "d1"), ("is not a host", "http://n1", "/d"),
                         ("cannot reach", "localhost", "n2", "/d"), ("one range", "/d{a..b}"),
                         ("needs as many drives", *THREE, "/d", "--pool", "4+2"), ("K+M", "/d", "--pool", "4"),
                         ("would lose data", "n1", "n2", "/a", "/b", "--pool", "3+1"),
                         ("n2:9000 could not start", "n1", "n2:9000", "n3", "/d"),
                         ("server.admin_listen", "localhost:{9001..9003}", "/d", "--dry-run"),
                         ("URL; write `n{1...4}:/d{1...2}`", "http://n{1...4}:9000/d{1...2}"),
                         ("1024 names at most", "/r{1..40}/d{1..40}"),
                         ("cluster.name", "/d", "--name", "a b")):
        assert words in init(work, *args, ends=2) and not (work / "etc").exists()


def test_writes_and_keeps(work):
    init(work, "left=10.255.0.1", "[fd00::2]:9101", "n3.example.com", "/it's a disk/d1", umask=0)
    first = files(work)
    assert all(not (work / "etc" / name).stat().st_mode & 0o27 for name in (".", "secret", "root.key"))
    assert len({first["secret"], first["root.key"]}) == 2
    said = kofn("config", "print", work / "etc/kofn.yaml", env={"KOFN_SERVER_HOST": "n3"})
    assert all(part in said for part in ("left", "[fd00::2]:9101", "n3.example.com:9001", "s a disk/d1")), said
    assert "exists; nothing was written" in init(work, "/d1", ends=2) and files(work) == first
    for _ in range(2):
        assert "Kept" in init(work, "/d1", "--force")
    now = files(work)
    assert (now["kofn.yaml.old"], now["secret"], len(now)) == (first["kofn.yaml"], first["secret"], 5)


def test_asks_on_a_terminal(work):
    ours, theirs = pty.openpty()
    os.write(ours, b"n1 n1\nn1, n2 n3\nd1\n/d1 /d2\n9+9\n2+1\n")
    done = subprocess.run([BINARY, "init", "--dir", work / "etc"], stdin=theirs, capture_output=True, text=True,
                          timeout=60)
    for fd in (ours, theirs):
        os.close(fd)
    assert done.returncode == 0 and "Pool [4+2]: " in done.stdout, done
    assert '{id: n3, address: "n3:9001", drives: [/d1, /d2]}\npools:\n  - {name: default, k: 2, m: 1}' in \
        files(work)["kofn.yaml"]


@pytest.mark.unshare("--uts", "--net")
def test_a_host_finds_itself(work):
    """It goes by an address of its own first, and then by its hostname."""
    def itself():
        return kofn("config", "print", work / "etc/kofn.yaml", ends=None)

    socket.sethostname("elsewhere")
    assert "`  host: ID`" in init(work, "n1.example.com", "n2", "10.9.8.7", "/d1")
    assert "server.host: is missing" in itself()
    socket.sethostname("N1")
    assert re.search(r'\n  host: "?n1', itself())
    subprocess.run(["ip", "address", "add", "10.9.8.7/32", "dev", "lo"], check=True)
    assert re.search(r'\n  host: "?n3', itself())


def test_a_host_remembers_itself(work):
    """A machine may boot before it has the address that would tell, and systemd does not repeat a refused start."""
    with Cluster(work, hosts=2, pool="1+1") as c:
        host = c.start().hosts[1]
        host.kill(signal.SIGTERM)
        text, count = re.subn(r"(?m)^  host: .*\n", "", host.config.read_text())
        assert count == 1
        host.config.write_text(text)
        assert re.search(r'\n  host: "?n2', kofn("config", "print", host.config))
        c.wait_ready([host.start()])
