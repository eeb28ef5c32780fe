"""test_damaged_log.py: `kofn drive check --trust` after damage in a log that no other drive can make up for."""
import itertools
import os
import random
import re
import shutil
import struct
import subprocess
import time

import pytest

import log_file
from cluster import LONG, SWITCHES
from heal_bed import FILE, VERSIONING, logs, stored, whole
from program import kofn
from remains import index_of, mark_of, records_of
from slow_clock import SlowClock
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]

CLOCK = SlowClock(60)  # A drive writes a checkpoint after a second without changes.
ONE_DRIVE = {"shape": "1 host", "drives_per_host": 1, "pool": "1+0"}
DEEP = "d" * 500  # Such a key needs a context of its own.
HEAD_FIELDS = (0, 15, 19, 20, 24)  # a byte of the salt, the number, the length and each CRC


def writes(body, path):
    """Whether the record stores a row of this object."""
    key = path.split("?")[0].split("/")[2].encode()
    return any(table == "row" and value and k[8:-17] == key[len(key) // 480 * 480:]
               for table, k, value in log_file.changes(body))


class Crash:
    """A host that was killed with changes of every kind in its logs. `before` is what each changed path had."""

    def __init__(self, c, store, host):
        self.c, self.store, self.host = c, store, host
        self.change_and_kill()
        self.records = records_of(host.drives[0])
        shutil.copytree(host.dir, c.dir / "crashed")

    def change_and_kill(self):
        store, host = self.store, self.host
        for bucket in ("plain", "kept", "fresh"):
            self.c.make_bucket(bucket)
        expect(store.ask("PUT", "/kept?versioning", VERSIONING), 200)
        store.fill("old", 6, (100, FILE), "plain")
        version = store.put("version", 100, "kept")
        eventually("a checkpoint", lambda: not any(records_of(drive) for drive in host.drives))
        before, marks = dict(store.bodies), [mark_of(drive) for drive in host.drives]
        with CLOCK:
            for key in ("first", "second", DEEP + "a", DEEP + "b"):
                store.put(key, 100, "fresh")
            store.put("old0", 9000, "plain")
            store.put("old1", FILE, "plain")
            store.delete("/plain/old2")
            store.delete(version)
            for key, size in (("empty", 0), ("large", 3 << 20), ("last", 100)):
                store.put(key, size, "plain")
            host.kill()
        self.before = {path: before.get(path) for path, body in store.bodies.items() if body != before.get(path)}
        assert marks == [mark_of(drive) for drive in host.drives], "a checkpoint came between the changes"

    def record(self, key):
        """Returns the place and the body of the record that has changed this key."""
        path = next(path for path in self.before if path.split("?")[0].endswith("/" + key))
        return next(record for record in self.records if writes(record[1], path))

    def restart(self, damage):
        """Starts the crashed host anew, after `damage` has changed a bytearray of its log. Returns that."""
        self.host.kill()
        shutil.rmtree(self.host.dir)
        shutil.copytree(self.c.dir / "crashed", self.host.dir)
        path = self.host.drives[0] / "index/log"
        damage(log := bytearray(path.read_bytes()))
        path.write_bytes(log)
        if not log:
            path.unlink()
        logs(self.host.start(), "serving S3(?s:.*)serving S3")
        return log

    def undone(self):
        """Returns the changes that are undone. Each path reads as before or after its change, and lists agree."""
        self.c.wait_ready()
        undone, keys = set(), {}
        for path, body in self.store.bodies.items():
            answer = self.store.ask("GET", path)
            assert answer.status in (200, 404), (path, answer)
            if (found := answer.body if answer.status == 200 else None) != body:
                assert found == self.before.get(path, body), (path, answer)
                undone.add(path)
            _, bucket, key = path.split("?")[0].split("/")
            keys.setdefault(bucket, []).extend([] if found is None else [key])
        assert all(self.c.list_keys(bucket) == sorted(names) for bucket, names in keys.items())
        return undone


def flip(at, bit=0):
    def damage(log):
        log[at] ^= 1 << bit
    return damage


def overwrite(at, data):
    def damage(log):
        log[at:at + len(data)] = data
    return damage


def named(report):
    return set(re.findall(r"(?m)^  (\S+): ", report))


def names(paths):
    return {path.split("?")[0][1:] for path in paths}


def trust(c, drive="n1/d1", **options):
    return kofn(c, "drive", "check", drive, "--trust", **options)


@pytest.fixture(scope="module")
def crash():
    with stored(**ONE_DRIVE, env=CLOCK.env) as (c, store):
        yield Crash(c, store, c.hosts[0])


def test_says_it_first(crash):
    """Status and log name the command, a check changes nothing, and the damaged log outlasts later writes"""
    c, host, index = crash.c, crash.host, crash.host.drives[0] / "index"

    def damage(log):
        for key in ("old0", "old2", "version", "last"):
            overwrite(crash.record(key)[0] + 20, b"bad!")(log)

    log = crash.restart(damage)
    logs(host, "kofn drive check n1/d1 --trust")
    eventually("the status names it", lambda: "kofn drive check n1/d1 --trust" in kofn(c, "status", ends=None))
    report = kofn(c, "drive", "check", "n1/d1", ends=1).stdout
    for words in (r"old0: a write is undone; the version of \S+ \(100 bytes\) is current",
                  r"version: the deletion of a version is undone; the version \w{32} of .* comes back",
                  "last: a write is undone; the key is absent"):
        assert re.search(words, report), report
    assert not host.ready("read") and (index / "log").read_bytes() == log
    assert (index / "data.mdb").read_bytes() == (c.dir / "crashed/d1/index/data.mdb").read_bytes()
    assert trust(c).startswith(report)
    assert names(crash.undone()) == named(report)
    c.make_bucket("later")
    expect(c.put("later", "key", b"new"), 200)
    host.kill()
    host.start()
    assert names(crash.undone()) == named(report) and c.list_keys("later") == ["key"]
    assert [path.read_bytes() for path in index.glob("log.damaged.*")] == [log]
    whole(c)


def test_flipped_bits(crash):
    """One flipped bit in a head and one in a body lose nothing, in the last record too"""
    def everywhere(log):
        for field, (at, body) in zip(itertools.cycle(HEAD_FIELDS), crash.records):
            flip(at + field, random.randrange(8))(log)
            flip(at + log_file.HEAD.size + random.randrange(len(body)), random.randrange(8))(log)

    last = [record for record in crash.records if record >= crash.record("last")]

    def at_the_end(log):
        for at, _ in last:
            flip(at)(log)

    for damage, count in ((everywhere, 2 * len(crash.records)), (at_the_end, len(last))):
        crash.restart(damage)
        assert f" 0 lost. Flipped bits corrected: {count}." in trust(crash.c)
        assert not crash.undone()


def test_lost_record(crash):
    """A record that is damaged or wiped costs only its own change, and the report names that"""
    records = [record for record in crash.records if record < crash.record("last")]
    for at, body in records if LONG else [crash.record(key) for key in ("first", DEEP + "a", "old1", "version")]:
        span = log_file.HEAD.size + len(body)
        garbled = overwrite(at + random.randrange(span - 16), random.randbytes(16))
        for damage in (overwrite(at, bytes(span)), garbled)[:2 if LONG else 1]:
            crash.restart(damage)
            report = trust(crash.c)
            undone = crash.undone()
            assert " 1 lost" in report and names(undone) == named(report), report
            assert all(writes(body, path) for path in undone)
            if LONG:
                whole(crash.c)


def test_half_of_a_record(crash):
    """An interrupted checkpoint leaves the first tables of a lost record. Data that is still there is kept"""
    def damage(log):
        overwrite(crash.record("second")[0], bytes(100))(log)
        for key, tables in (("old1", ("extent",)), ("old0", ("und", "inline"))):
            at, body = crash.record(key)
            for table, k, value in log_file.changes(body):
                if table in tables and value:
                    entry = log_file.ENTRY.pack(log_file.PUT, log_file.TABLES.index(table), len(k), len(value)) + k
                    body = body.replace(entry, bytes([log_file.DEL]) + entry[1:])
            head = bytes(log[at:at + 20]) + log_file.crc32c(body).to_bytes(4)
            overwrite(at, head + log_file.crc32c(head).to_bytes(4) + body)(log)

    crash.restart(damage)
    path = "/" + re.search(r"(\S+/old0): a write has lost its data", trust(crash.c))[1]
    crash.c.wait_ready()
    expect(crash.store.ask("PUT", path, crash.store.bodies[path]), 200)
    assert [path[-6:] for path in crash.undone()] == ["second"]


def test_missing_log(crash):
    """Without its log, a drive serves its checkpoint and says that it cannot name the loss"""
    crash.restart(bytearray.clear)
    assert re.search(r"(?s) 0 intact, \d\d lost.*left no trace", trust(crash.c))
    assert crash.undone() == set(crash.before)


def test_older_copy_at_a_terminal(crash):
    """A script that trusts a restored copy gets no question, but a gap in the log does"""
    def status_after_no():
        master, terminal = os.openpty()
        with open(master, "wb", buffering=0) as keys, open(terminal, "rb"):
            keys.write(b"no\n")
            command = [crash.c.binary, "drive", "check", "n1/d1", "--trust", crash.host.admin.removeprefix("http://")]
            return subprocess.run(command, stdin=terminal, stdout=terminal).returncode

    def older(log):
        for at, _ in crash.records[crash.records.index(crash.record("last")):]:
            overwrite(at, bytes(log_file.BLOCK))(log)

    crash.restart(overwrite(crash.record("old0")[0], bytes(100)))
    assert status_after_no() == 2 and not crash.host.ready("read")
    crash.restart(older)
    assert status_after_no() == 0
    assert [path[-4:] for path in crash.undone()] == ["last"]


def test_killed(crash):
    """The command can be repeated after a kill at any moment"""
    for delay_ms in range(0, 120, 3) if LONG else (10, 40):
        log = crash.restart(overwrite(crash.record("old0")[0], bytes(100)))
        logs(crash.host, "stays out of service")
        crash.host.request_admin("POST", "/admin/v1/drive?drive=n1/d1&action=trust")
        time.sleep(delay_ms / 1000)
        crash.host.kill()
        crash.host.log.unlink()
        logs(crash.host.start(), "serving S3")
        trust(crash.c)
        assert [path[-4:] for path in crash.undone()] == ["old0"]
        assert [path.read_bytes() for path in crash.host.drives[0].glob("index/log.damaged.*")] == [log]


def test_all_logs_of_a_pool():
    """Drives whose logs are all damaged keep their rows, and vote only behind a floor above all their promises"""
    with stored("1 host", env=CLOCK.env) as (c, store):
        crash, host = Crash(c, store, c.hosts[0]), c.hosts[0]
        highest = max(struct.unpack_from(">Q", index_of(d)["sys"][b"counters"]) for d in host.drives)
        for drive in host.drives:
            with open(drive / "index/log", "r+b") as log:
                log.seek(next(at for at, body in records_of(drive) if writes(body, "/bucket/empty")))
                log.write(bytes(log_file.BLOCK))
        logs(host.start(), "(?s)(in service again.*){3}")
        eventually("the status names the command", lambda: "--trust" in kofn(c, "status", ends=None))
        for drive in host.drives[:2]:
            assert "/empty: a write or deletion is undone" in trust(c, f"n1/{drive.name}")
            with c.paused():
                assert struct.unpack_from(">Q", index_of(drive)["part"][b"floor"]) > highest
        whole(c)
        assert [path[-5:] for path in crash.undone()] == ["empty"]
        store.put("afterwards", 100)


def test_floor_ignores_an_absurd_date():
    """A drive that is trusted in the year 10,900 takes writes afterwards"""
    with stored(**ONE_DRIVE, binary=SWITCHES) as (c, store):
        host = c.hosts[0]
        eventually("a checkpoint", lambda: not records_of(host.drives[0]))
        host.kill()
        (host.drives[0] / "index/log").unlink()
        offset_ms = (0xff8 << 36) - int(time.time() * 1000)
        logs(host.start({"KOFN_TEST_CLOCK_OFFSET_MS": str(offset_ms)}), "serving S3(?s:.*)serving S3")
        trust(c)
        c.stop()
        c.start()
        store.put("afterwards", 100)


def test_shared_with_a_redundant_pool():
    """A loss that can reach a redundant pool needs --yes, and --force unless the other drives have all writes"""
    with stored("1 host", pools=[("default", "2+1", ""), ("bare", "1+0", "")], env=CLOCK.env) as (c, store):
        crash = Crash(c, store, c.hosts[0])
        third, command = crash.host.drives[2], ("drive", "check", "n1/d1", "--trust", "--yes")

        def damage(log):
            for key in ("first", "last"):
                overwrite(crash.record(key)[0], bytes(100))(log)
            third.rename(third.with_suffix(".away"))

        crash.restart(damage)
        assert "undo acknowledged changes in this drive's redundant pools" in trust(c, ends=2)
        assert "n1/d3 is not in service" in kofn(c, *command, ends=1)
        assert not list(crash.host.drives[0].glob("index/log.damaged.*"))
        third.with_suffix(".away").rename(third)
        kofn(c, "drive", "check", "n1/d3")
        assert "is in service" in kofn(c, *command)
        assert not crash.undone()

        def healed():
            with c.paused():
                return any(b"first" in key for key in index_of(crash.host.drives[0])["row"])

        eventually("the drive gets its lost row back", healed)
        crash.restart(damage)
        assert "is in service" in kofn(c, *command, "--force")


def test_no_vote_while_others_have_more():
    """A drive is not trusted just because the drives that can rebuild it are offline"""
    with stored(env=CLOCK.env) as (c, store):
        crash = Crash(c, store, c.hosts[0])
        c.hosts[1].kill()
        crash.restart(overwrite(crash.record("old2")[0], bytes(100)))
        assert "is not trusted" in trust(c, ends=1)
        assert not c.hosts[0].ready("read")
        c.wait_ready([c.hosts[1].start()])
        store.check_without(c.hosts[2])
        assert "damaged" not in kofn(c, "drive", "check", "n1/d1")
