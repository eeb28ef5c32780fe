"""test_drive_return.py: a drive that has failed, lost its index or been restored from a copy returns by itself."""
import contextlib
import fcntl
import http.server
import json
import os
import shutil
import signal
import threading
import time

import pytest

import remains
from failing_disk import build_preload
from heal_bed import FILE, QUICK_PURGE, SIZES, B, away, drives, logs, says, start, status, stored, whole
from program import kofn
from slow_clock import SlowClock
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(90)]

LOST = "lacks transactions that it has acknowledged"


def test_failures():
    """A drive returns after a pause and at a start, and after its third failure only when a person says so"""
    with stored(repair="check_after: 200ms") as (c, store):
        host, trigger = c.hosts[2], c.dir / "trigger"
        env = {"LD_PRELOAD": str(build_preload(c.dir)), "FAILING_DIRECTORY": str(host.drives[0]),
               "FAILING_TRIGGER": str(trigger),
               "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

        def fail(prefix):
            whole(c)
            trigger.touch()
            store.fill(prefix, 5, SIZES)
            eventually("the drive goes", lambda: drives(host)["n3/d1"]["trouble"])

        host.kill()
        start(c, host, env=env)
        fail("first")
        logs(host, "stays out of service")
        trigger.unlink()
        says(c, "n3/d1 +was scrubbed", "scrub", "status")
        fail("second")
        host.kill(signal.SIGTERM)
        trigger.unlink()
        start(c, host, env=env)
        fail("third")
        with away(c, host, sig=signal.SIGTERM):
            trigger.unlink()
        time.sleep(4.5)  # The third pause would be 3.2 s.
        said = drives(host)["n3/d1"]
        assert not said["up"] and "kofn drive check n3/d1" in said["trouble"], said
        assert "out of service" in kofn(c, "drive", "compact", "n3/d1", ends=1)
        kofn(c, "drive", "check", "n3/d1")
        store.check_without(c.hosts[0])


def zero(index, keep):
    size = index.stat().st_size
    os.truncate(index, keep)
    os.truncate(index, size)


def test_indexes():
    """A zeroed, cut or missing index is rebuilt from the peers, and the drive keeps its good chunk files"""
    harms = (lambda p: zero(p, 0), lambda p: zero(p, 8192), lambda p: os.truncate(p, 16384),
             lambda p: os.truncate(p, 0), os.unlink)
    with stored(repair="check_after: 200ms", settings="trash_delay: 0s") as (c, store):
        store.fill("k", 15, SIZES)
        for i, harm in enumerate(harms):
            host = c.hosts[i % 3]
            drive = host.drives[0]
            whole(c)
            good = remains.chunk_files(drive)
            doomed = store.put("doomed", FILE)
            whole(c)
            with away(c, host):
                store.check()
                harm(drive / "index" / "data.mdb")
                store.delete(doomed)
            whole(c)
            assert (drive / "index.damaged").exists() and "gets a new index" in host.log_text()
            kept = (drive / "index.damaged").stat()
            assert kept.st_blocks * 512 < kept.st_size + (1 << 20), "it keeps the space that was allocated ahead"
            eventually("only the chunks of living objects",
                       lambda: all(len(remains.chunk_files(h.drives[0])) == 6 for h in c.hosts))
            assert remains.chunk_files(drive) == good
        store.check_without(c.hosts[2])


def test_interrupted_compaction():
    """A start removes the half-made index that a compaction has left"""
    with stored() as (c, store):
        store.fill("k", 5, SIZES)
        copy = c.hosts[0].drives[0] / "index" / "data.new"
        with away(c, c.hosts[0]):
            copy.write_bytes(bytes(8192))
        whole(c)
        assert not copy.exists()


def test_directories():
    """A drive that has lost directories of chunks says so, and --rebuild makes them again and heals their chunks"""
    with stored(repair="check_after: 200ms") as (c, store):
        host = c.hosts[2]
        store.fill("k", 6, (FILE, 3 << 20))
        whole(c)
        with away(c, host):
            for directory in {path.parent for path in host.drives[0].glob("data/*/*")}:
                shutil.rmtree(directory)
        assert "`kofn drive check n3/d1 --rebuild`" in kofn(c, "drive", "check", "n3/d1", ends=1)
        kofn(c, "drive", "check", "n3/d1", "--rebuild")
        store.check_without(c.hosts[0])
        assert not (host.drives[0] / "index.damaged").exists()


@contextlib.contextmanager
def next_open_waits(path):
    """Enters when the host opens the file, and holds that call up until the end."""
    def leased():
        with contextlib.suppress(BlockingIOError):
            return fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK) == 0

    with path.open("rb") as file:
        fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # SIGIO would end the test.
        eventually("the host has closed the file", leased)
        eventually("the host opens it", lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK)
        yield


def test_order_during_a_check():
    """An order that meets one of the host's own checks is carried out after it"""
    with stored(repair="check_after: 200ms") as (c, store):
        host = c.hosts[2]

        def order(action):
            return json.loads(host.request_admin("POST", f"/admin/v1/drive?drive=n3/d1&action={action}")[1])

        store.fill("k", 3, (3 << 20,))
        whole(c)
        with away(c, host):
            shutil.rmtree(next(host.drives[0].glob("data/*/*")).parent)
        with next_open_waits(host.drives[0] / "index/data.mdb"):
            assert order("rebuild") == order("rebuild") == {"runs": True, "votes": False, "failure": ""}
            assert "try again" in order("trust")["failure"]
        store.check_without(c.hosts[0])


def snapshot(host):
    """Copies the drive and the state directory of a running host, as the snapshot of a virtual machine does."""
    host.kill(signal.SIGSTOP)
    shutil.copytree(host.dir, host.dir.with_suffix(".copy"))
    host.kill(signal.SIGCONT)


def restore(host, *names):
    for name in names:
        shutil.rmtree(host.dir / name)
        (host.dir.with_suffix(".copy") / name).rename(host.dir / name)


def test_snapshots():
    """A snapshot of the latest boot is noticed by the state directory or by peers, and brings no purged key back"""
    with stored(repair=QUICK_PURGE) as (c, store):
        doomed = store.fill("old", 5, SIZES)
        for host in c.hosts[1:]:
            snapshot(host)
        for path in doomed:
            store.delete(path)
        store.fill("new", 5, SIZES)
        whole(c)
        eventually("the purge", lambda: all(d.get("purge_entries") == 0 for d in drives(c.hosts[0]).values()))
        for host, names in ((c.hosts[1], ["d1"]), (c.hosts[2], ["d1", "state"])):
            with away(c, host):
                restore(host, *names)
            logs(host, LOST)
            store.check()
            store.check_without(c.hosts[0])
            assert c.list_keys(B, host=host) == [f"new{i}" for i in range(5)]


def test_trust_is_recorded_after_a_restart():
    """Replication needs the record of a trust, even if the host stops before it has a write quorum"""
    with stored() as (c, _):
        n1, n2, n3 = c.hosts
        whole(c)
        n2.kill()
        n3.kill()
        kofn(c, "drive", "check", "n1/d1", "--trust", ends=None)
        n1.kill()
        c.wait_ready([n1.start(), n2.start()])
        eventually("nothing is pending", lambda: not (n1.dir / "state/damage.pending").exists())
        c.stop()
        assert any(b"damage" in key for key in remains.index_of(n2.drives[0])["row"])


def test_trust():
    """Two restored drives of three keep their data and wait, until --trust lets one of them vote"""
    with stored() as (c, store):
        store.fill("k", 5, SIZES)
        whole(c)
        restored = c.hosts[1:]
        for host in restored:
            snapshot(host)
        store.put("later", 0)
        whole(c)
        for host in restored:
            host.kill()
            restore(host, "d1")
        for host in restored:
            logs(host.start(), LOST)
        time.sleep(2)
        assert not c.hosts[0].ready("read") and not status(c.hosts[0])["heal"]["whole"]
        assert all(len(remains.chunk_files(h.drives[0])) == 2 for h in restored)
        eventually("n2 is in reach", lambda: status(c.hosts[0])["hosts"][1]["connected"])
        assert "is in service" in kofn(c, "drive", "check", "n2/d1", "--trust")
        store.check_without(c.hosts[0])


def test_in_service_when_it_says_so():
    """`kofn drive check` returns only when requests reach the drive, so that a script can go on to the next one"""
    with stored("1 host") as (c, _):
        for _ in range(4):
            assert "is in service" in kofn(c, "drive", "check", "n1/d3")
            assert c.hosts[0].admin_json("/admin/v1/status")["hosts"][0]["drives"][2]["up"]


@pytest.mark.parametrize("path, statuses, then, words", [
    ("/mnt/d1", 1, 503, "cannot be read"), ("/mnt/d2", 1, 503, "does not list it"),
    ("/mnt/d1", 10_000, 503, "still down: it hangs"), ("/mnt/d1", 0, 403, "admin:ServerInfo")])
def test_not_in_service_unless_the_status_agrees(path, statuses, then, words):
    """The job has ended well, but no status confirms that. Only a caller who may not see one succeeds."""
    drive = {"name": "n1/d1", "path": path, "up": False, "reason": "it hangs"}
    answers = [{"votes": True}] + [{"hosts": [{"drives": [drive]}]}] * statuses

    class Port(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200 if answers else then)
            self.end_headers()
            self.wfile.write(json.dumps(answers.pop(0) if answers else {}).encode())
        do_POST = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Port) as port:
        threading.Thread(target=port.serve_forever, daemon=True).start()
        said = kofn("drive", "check", "/mnt/d1/", f"127.0.0.1:{port.server_port}", ends=None)
        port.shutdown()
    assert said.returncode == (then != 403) and "in service" not in said and words in said, said


@pytest.mark.parametrize("verb", ["check", "replace"])
def test_peers_learn_without_a_ping(verb):
    """n2 uses a drive that has entered service, although its clock is too slow for another PING"""
    with stored(server="workers: 2") as (c, _):
        clock, (_, n2, n3) = SlowClock(5000), c.hosts
        n2.kill(signal.SIGTERM)
        start(c, n2, env=clock.env)
        whole(c)
        with away(c, n3, sig=signal.SIGTERM):
            shelf = n3.drives[0].rename(c.dir / "shelf")
            n3.drives[0].mkdir()
        eventually("n2 knows of the loss", lambda: "empty or gone" in drives(n2)["n3/d1"]["reason"])
        with clock:
            if verb == "check":
                shelf.rename(n3.drives[0])
            kofn(n3, "drive", verb, "n3/d1")
            eventually("n2 uses the drive", lambda: drives(n2)["n3/d1"]["up"])
