"""test_remedies.py: provokes each problem that the status can name, types its advice, and sees the problem go."""
import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess

import pytest

import remains
from cloning import copy_of, redirect, write_through
from cluster import SOURCE, free_ports
from heal_bed import FILE, FILES_ONLY, chunks_of, command, flip, whole
from managing import join, machine, managed, settled
from plan_bed import apply, file_of
from program import kofn
from sse import S3
from typist import alternatives, operated
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250)]

ONE_HOST = {"hosts": 1, "drives_per_host": 3}
POD = {"container": "oci", "KUBERNETES_SERVICE_HOST": "127.0.0.1", "POD_NAMESPACE": "shop"}
NO_RESCUE = "^(?!.*rescue)"  # The other drives have everything.
COVERED = {("host_down", 2)}  # test_lost_machine_is_invited


def case(*ways, **options):
    """Makes a test that gets a Typist. It must follow these alternatives, each a code or a code and a number."""
    wanted = {(way, 0) if isinstance(way, str) else way for way in ways}
    COVERED.update(wanted)

    def decorate(body):
        def test():
            with operated(**options) as t:
                body(t)
                assert t.followed == wanted
                t.is_healthy()
        test.__doc__ = body.__doc__
        return test
    return decorate


def test_every_piece_of_advice_has_a_case():
    folder = SOURCE / "server/admin/health"
    problems = re.findall(r"(?m)^  PROBLEM_(\w+)", (folder / "advice.h").read_text())
    table = re.search(r"(?s)remedies\[PROBLEMS\] = \{(.*?)\n\};", (folder / "advice.c").read_text())[1]
    rows = {row.split('"')[1]: row for row in table.split("[PROBLEM_")[1:]}
    assert sorted(rows) == sorted(map(str.lower, problems))
    assert {(code, way) for code, row in rows.items() for way in range(len(re.split(r"\bOR\b", row)))} == COVERED
    manual = (SOURCE / "docs/run/status.md").read_text()
    assert not [code for code in rows if f"`{code}`" not in manual]


def pull(path):
    """Takes a file or directory away, and returns the function that puts it back."""
    shelf = path.rename(path.with_name(f"shelf-{os.urandom(4).hex()}"))
    return lambda: shelf.rename(path)


def swap(path):
    pull(path)
    path.mkdir()


@contextlib.contextmanager
def stopped(t, *hosts):
    for host in hosts:
        host.kill(signal.SIGTERM)
    yield
    for host in hosts:
        t.start(host)


# ---- hosts ----

def supervise(t):
    host = t.c.hosts[2]
    host.kill()
    t.follow("host_down", host=host)
    t.is_healthy()
    host.kill()
    t.start(host, KOFN_CLUSTER_SECRET="not the secret of this cluster")
    t.follow("secret_differs", host=host)
    t.is_healthy()
    pull(host.drives[0])
    t.follow("disk_missing", host=host, by_hand={"mount a new disk": host.drives[0].mkdir})


test_service = case("host_down", "secret_differs", "disk_missing")(supervise)
test_compose = case("host_down", "secret_differs", "disk_missing", env={"container": "compose"})(supervise)
test_pod = case("host_down", "secret_differs", "disk_missing", env=POD)(supervise)


@pytest.mark.unshare("--mount")
def test_failed_probe(work):
    """A pod's events and a container's health log show this message"""
    if not os.path.isfile("/etc/hostname") or os.path.islink("/etc/hostname"):
        pytest.skip("this machine has no file /etc/hostname")
    hostname = work / ("0123456789abcdef" * 4) / "hostname"
    hostname.parent.mkdir()
    hostname.touch()
    subprocess.run(["mount", "--bind", hostname, "/etc/hostname"], check=True)
    for env, advice in (({**POD, "KOFN_SERVER_HOST": "n2"}, "`kubectl logs --tail 20 n2 -n shop`"),
                        ({"container": "oci"}, "`docker logs --tail 20 0123456789ab`")):
        said = kofn("ready", "read", f"127.0.0.1:{free_ports(1)[0]}", env=env, ends=1)
        assert advice in said and "systemctl" not in said, said


@case("host_cloned")
def test_clone_goes(t):
    with copy_of(t.c.hosts[2]) as clone:
        t.start(clone)
        t.follow("host_cloned", host=clone, words="the one at 127.0.0.1 is refused")
        assert not clone.alive()


@case(("host_cloned", 1))
def test_clone_stays(t):
    """The copy gets all that the original has acknowledged since."""
    original = t.c.hosts[2]
    with copy_of(original) as clone:
        t.start(clone)
        t.read("host_cloned")
        write_through(t.store, original, "original")
        t.follow("host_cloned", 1, host=clone, by_hand={
            "switch the other one off": original.kill,
            "the address of n3": lambda: redirect(clone, clone, original.peer_port)})
        t.c.hosts[2] = clone
        t.store.check_without(t.c.hosts[0])


@case(("host_down", 1))
def test_lost_machine(t):
    host = t.c.hosts[2]

    def new_machine():
        swap(host.drives[0])
        swap(host.dir / "state")
        t.give(host.dir)
    host.kill()
    t.follow("host_down", 1, host=host, by_hand={"set up a new n3": new_machine})


def test_lost_machine_is_invited():
    """A cluster that keeps its configuration has other advice"""
    with managed(hosts=3) as c:
        n1, old, new = c.hosts[0], c.hosts[2], machine(c, 2)
        c.make_bucket("photos")
        c.put_whole("photos", "first", b"kept")
        old.kill()
        c.wait_sight(n1, [old], up=False)
        _, (invitation, _) = alternatives(kofn(n1, "status"))
        said = kofn(*re.search("`kofn (.*?)`", invitation)[1].split(), "--config", n1.config).stdout
        c.hosts[2] = new
        join(new, re.search(r"kofn join (\S+)", said)[1], new.drives[0], "--wait", typed="yes\n")
        settled(c)
        whole(c)
        n1.kill()
        assert c.get("photos", "first", host=new).body == b"kept"


@case("few_descriptors")
def test_low_limit_of_open_files(t):
    host, plain = t.c.hosts[2], t.c.hosts[2].prefix
    with stopped(t, host):
        host.prefix = ["prlimit", "--nofile=256", *plain]
    whole(t.c)
    with contextlib.ExitStack() as crowd:
        for _ in range(256):
            crowd.enter_context(socket.create_connection((host.address, host.s3_port)))
        t.follow("few_descriptors", host=host, by_hand={"raise the hard limit": lambda: setattr(host, "prefix", plain)})


@case("key_missing", cipher_keys=("k1",))
def test_changed_key(t):
    """The other hosts report it, and go on writing."""
    host, file = t.c.hosts[2], t.c.cipher_key("k1")
    t.c.make_bucket("sealed")
    assert t.c.put("sealed", "k", b"x", headers=S3).status == 200
    with stopped(t, host):
        original = file.read_text()
        file.write_text("ab" * 32)
    t.read("key_missing", "host n3 has a changed encryption key k1, and does not write with it(?!; data may need it)")
    assert [t.c.put("sealed", "k", b"x", headers=S3, host=i).status for i in (0, 2)] == [200, 503]
    t.follow("key_missing", by_hand={"original key": lambda: (file.write_text(original), kofn(host, "reload"))})


@case("state_unsaved")
def test_state_cannot_be_written(t):
    host = t.c.hosts[2]
    obstacle = host.dir / "state/state.json.new"
    eventually("no write is under way", lambda: subprocess.call(["mkdir", obstacle]) == 0)
    with stopped(t, t.c.hosts[1]):  # The others record its new boot counter.
        pass
    t.follow("state_unsaved", words="host n3 cannot save", by_hand={"fix the error": obstacle.rmdir})


# ---- disks ----

def mount_disks(t):
    """Each drive is a directory on its disk, as the manual has it."""
    for host in t.c.hosts:
        t.mount(host.drives[0])
        host.drives[0] /= "d1"
        host.drives[0].mkdir()


@pytest.mark.unshare("--mount")
@case("disk_missing", "new_disk_not_mounted", ("new_disk_not_mounted", 1), prepare=mount_disks)
def test_mounted_disks(t):
    drive = t.c.hosts[2].drives[0]
    t.unmount(drive.parent)
    said = t.follow("disk_missing", by_hand={"mount a new disk": lambda: t.mount(drive.parent)})
    assert "cannot be replaced yet" not in said, "the directory must exist before `drive replace`"
    for way, by_hand in enumerate(({"mount an empty disk": lambda: t.mount(drive.parent)}, {})):
        t.is_healthy()
        t.unmount(drive.parent)
        t.follow("disk_missing")  # The operator forgets to mount the disk.
        t.follow("new_disk_not_mounted", way, by_hand=by_hand)


@case("new_disk_needed")
def test_replace_says_why_it_waits(t):
    t.needs_root()
    drive, out = t.c.hosts[2].drives[0], t.c.dir / "out"

    def says(words):
        eventually(words, lambda: f"n3/d1 cannot be replaced yet: {drive} {words}" in " ".join(out.read_text().split()))
    pull(drive)
    with open(out, "w") as file:
        waiting = subprocess.Popen(command(t.c, "drive", "replace", "n3/d1", "--wait"), stdout=file)
    try:
        says("does not exist")
        (drive / "photos").mkdir(parents=True)
        says("has the wrong owner")
        said = t.follow("new_disk_needed")
        assert alternatives(said)[0] in alternatives(out.read_text())
        says("is not empty")
        t.follow("new_disk_needed", by_hand={"an empty disk": lambda: swap(drive)})
        assert waiting.wait(300) == 0
    finally:
        waiting.kill()


@case(("disk_missing", 1), "drive_failed", ("drive_failed", 1), **ONE_HOST)
def test_failed_drives(t):
    first, second, third = t.asked.drives
    t.follow("disk_missing", 1, by_hand={"put it back": pull(first)})
    t.is_healthy()
    t.follow("drive_failed", by_hand={"the cause is fixed": pull(second / "drive.id")})
    t.is_healthy()
    (third / "drive.id").unlink()
    said = t.follow("drive_failed", 1, by_hand={"mount a new disk": lambda: swap(third)})
    assert said.index("`install -d") < said.index("`kofn drive replace") and "cannot be replaced yet" not in said


@case("rebuild_needed", ("rebuild_needed", 1), **ONE_HOST)
def test_missing_chunk_directories(t):
    for way, drive in enumerate(t.asked.drives[:2]):
        put_back = pull(drive / "data")
        t.follow("rebuild_needed", way, words=NO_RESCUE, by_hand={"fix the cause": put_back} if way else {})
        t.is_healthy()


@case("no_redundancy", ("no_redundancy", 1), hosts=1, pool="1+0")
def test_single_drive(t):
    """`kofn drive replace` would be refused"""
    identity = t.asked.drives[0] / "drive.id"
    assert "drive replace" not in t.follow("no_redundancy", by_hand={"the cause is fixed": pull(identity)})
    t.is_healthy()
    put_back = pull(identity)
    t.follow("no_redundancy", 1)
    t.has_rescued()
    put_back()
    t.start(t.asked)
    t.follow("no_redundancy")


@case("log_damaged", hosts=1, pool="1+0")
def test_missing_log(t):
    drive = t.asked.drives[0]
    eventually("a checkpoint", lambda: not remains.records_of(drive))
    t.asked.kill()
    pull(drive / "index/log")
    t.start(t.asked)
    kofn(t.asked, "drive", "check", "n1/d1", ends=1)  # These hosts do not check by themselves.
    t.follow("log_damaged")


@case("drive_hangs", **ONE_HOST)
def test_hanging_drive(t):
    """The drive reads its drive.id again when that changes, and a pipe keeps it waiting"""
    identity, pipe, copy = t.asked.drives[0] / "drive.id", t.c.dir / "pipe", t.c.dir / "copy"
    shutil.copy(identity, copy)
    os.mkfifo(pipe)
    t.give(pipe)
    t.give(copy)
    with open(pipe, "r+b", buffering=0) as writer:
        pipe.rename(identity)
        t.follow("drive_hangs", by_hand={"answers again": lambda: writer.write(copy.rename(identity).read_bytes())})


# ---- indexes ----

def add_ssds(t):
    for host in t.c.hosts:
        host.index_path = host.dir / "my ssd"
        host.index_path.mkdir()


@case("access_denied", prepare=add_ssds)
def test_wrong_owner(t):
    t.needs_root()
    host = t.c.hosts[1]
    subprocess.run(["chown", "-R", "0:0", *host.index_path.iterdir(), host.drives[0]], check=True)
    t.follow("access_denied")


@case("index_offline", ("index_offline", 1), prepare=add_ssds)
def test_one_ssd(t):
    ssd = t.c.hosts[2].index_path
    t.follow("index_offline", 1, by_hand={"mount the disk of the index again": pull(ssd)})
    t.is_healthy()
    pull(ssd)
    t.follow("index_offline", words=NO_RESCUE, by_hand={"mount a new one": ssd.mkdir})


def says_what_it_erases(t):
    """The chunks have 1.5 times the 2.48 MiB of the objects, and their headers."""
    wanted = r"erases .* up to about 3\.[789] MiB.*`kofn rescue .*`kofn lost accept`"
    t.read("too_few_drives", wanted)
    assert re.search(wanted, " ".join(kofn(t.c, "lost", "accept", text="no\n", ends=2).split()))


@case("index_offline", "too_few_drives", prepare=add_ssds, **ONE_HOST)
def test_the_only_ssd(t):
    """Every index is lost, and the first step saves every object"""
    with stopped(t, t.asked):
        swap(t.asked.index_path)
    t.follow("index_offline", words="check n1/d1")
    t.has_rescued()
    for name in ("n1/d2", "n1/d3"):
        assert "heal watch" not in t.follow("index_offline", words=f"check {name}", skip=2)
    assert "is copying" not in t.read("too_few_drives", "(too few drives are in service.*){3}")
    says_what_it_erases(t)
    with stopped(t, t.asked):
        said = kofn("rescue", *t.asked.drives, "--to", t.c.dir / "plain", ends=1)
        assert "leftovers rebuilt: 4" in said and said.count("the index is empty; --leftovers") == 3
    shutil.rmtree(t.c.dir / "rescued")  # No step so far has erased anything.
    t.follow("too_few_drives")
    t.has_rescued()
    t.store.bodies.clear()


def damage_indexes(t, drives):
    whole(t.c)
    with stopped(t, *t.c.hosts):
        pass  # After a restart, both of LMDB's meta pages lead to the objects.
    with stopped(t, *t.c.hosts):
        for drive in drives:
            with open(drive / "index/data.mdb", "r+b") as index:
                index.write(bytes(64))
            (drive / "index/sums").unlink()  # With them, the drive would repair its index.


def test_only_small_objects():
    """All chunks are in the damaged indexes. The rescue is named, and still works after the loss was accepted."""
    with operated(sizes=(100,), repair="check_after: 1s", **ONE_HOST) as t:
        damage_indexes(t, t.asked.drives[:2])
        assert "`kofn rescue " in t.follow("too_few_drives", skip=2)
        t.read("objects_unreadable")
        t.asked.kill(signal.SIGTERM)
        assert "only index.damaged names" in kofn("rescue", *t.asked.drives, "--to", t.c.dir / "rescued")
        t.has_rescued()


def test_objects_that_only_damaged_indexes_list():
    """After the loss was accepted, a rescue saves them apart from the current objects, and reports no success."""
    with operated(sizes=(100,), repair="check_after: 1s", **ONE_HOST) as t:
        damage_indexes(t, t.asked.drives)
        t.follow("too_few_drives", skip=2)
        whole(t.c)
        t.c.make_bucket("later")
        assert t.c.put("later", "key", "new").status == 200
        t.asked.kill(signal.SIGTERM)
        rescue, to = ("rescue", *t.asked.drives, "--to"), t.c.dir / "rescued"
        assert "only index.damaged lists" in kofn(*rescue, to, ends=1)
        t.has_rescued()
        old, = (to / "_leftovers").iterdir()
        assert old.name[0] != "_" and not (to / old.name).exists() and (to / "later/key").read_text() == "new"
        assert "leftovers rebuilt" in kofn(*rescue, t.c.dir / "old", "--bucket", old.name, ends=1)
        kofn(*rescue, t.c.dir / "new", "--bucket", "later")
        assert "only index.damaged lists" in kofn(*rescue, t.c.dir / "catalog", "--catalog-only", ends=1)


@case("too_few_drives", repair="check_after: 1s", cipher_keys=("k1", "k2"))
def test_indexes_of_all_hosts(t):
    """The hosts make new indexes by themselves, and the rescue finds the smallest objects in the damaged ones"""
    t.store.put("small", 100)
    t.store.put("encrypted", 100, headers=S3)
    damage_indexes(t, [host.drives[0] for host in t.c.hosts])
    says_what_it_erases(t)
    t.follow("too_few_drives", by_hand=t.gathering() | {"too few drives": lambda: t.read("too_few_drives")})
    t.has_rescued()
    t.store.bodies.clear()


@case("only_old_copies", cipher_keys=("k1",), **ONE_HOST)
def test_restored_drives(t):
    t.store.put("encrypted", FILE, headers=S3)
    whole(t.c)
    restored = t.asked.drives[:2]
    with stopped(t, t.asked):
        for drive in restored:
            subprocess.run(["cp", "-a", drive, drive.with_suffix(".copy")], check=True)
    whole(t.c)
    with stopped(t, t.asked):
        for drive in restored:
            pull(drive)
            drive.with_suffix(".copy").rename(drive)
    t.follow("only_old_copies", words=r"erases .* up to about \d\.\d MiB")
    t.has_rescued()


@case("only_copy", hosts=2, pool="1+1")
def test_newer_copy_than_the_trusted_one(t):
    for host in t.c.hosts:
        with stopped(t, host):
            subprocess.run(["cp", "-a", host.drives[0], host.dir / "copy"], check=True)
        t.c.wait_ready()
        whole(t.c)
        if host is t.asked:
            newer = t.store.put("newer", FILE)
    with stopped(t, *t.c.hosts):
        for host in t.c.hosts:
            pull(host.drives[0])
            (host.dir / "copy").rename(host.drives[0])
    with stopped(t, t.c.hosts[1]):
        kofn(t.c, "drive", "check", "n1/d1", "--trust")
        with stopped(t, t.asked):  # Only the drive remembers the trust now.
            (t.asked.dir / "state/trusted").unlink()
    t.follow("only_copy", words="n2/d1 .*may hold the only copy",
             by_hand=t.gathering() | {"let the drive": lambda: t.read("only_copy")})
    t.has_rescued()
    t.store.bodies[newer] = None


@case("only_copy", hosts=1, drives_per_host=5,
      pools=[("default", "1+0", ", drives: [n1/d1, n1/d2]"), ("other", "1+1", "")])
def test_destroyed_drive_returns(t):
    paths = t.store.fill("more", 30, (100,))
    with stopped(t, t.asked):
        put_back = pull(t.asked.drives[0])
    kofn(t.c, "drive", "destroyed", "n1/d1", "--yes", "--wait")
    lost = [path for path in t.store.bodies if t.store.ask("GET", path).status == 404]
    assert set(lost) & set(paths)
    with stopped(t, t.asked):
        put_back()
    t.follow("only_copy", words="n1/d1 may hold the only copy")
    t.has_rescued()
    t.store.bodies |= dict.fromkeys(lost)
    eventually("it is a member again", lambda: "destroyed" not in kofn(t.c, "cluster", "status"))


@case("only_copy", hosts=1, drives_per_host=5,
      pools=[("default", "1+0", ", drives: [n1/d1, n1/d2]"), ("other", "1+1", "")])
def test_destroyed_drive_is_added_again(t):
    t.store.fill("more", 30, (100,))
    with stopped(t, t.asked):
        put_back = pull(t.asked.drives[0])
    kofn(t.c, "drive", "destroyed", "n1/d1", "--yes", "--wait")
    lost = [path for path in t.store.bodies if t.store.ask("GET", path).status == 404]
    apply(t.c, re.sub(r"\{name: d1,.*?\}, |n1/d1, ", "", file_of(t.c)), "--force", "--wait")
    with stopped(t, t.asked):
        put_back()
    apply(t.c, file_of(t.c), "--force")
    t.follow("only_copy", words="n1/d1 may hold the only copy")
    t.has_rescued()
    t.store.bodies |= dict.fromkeys(lost)


@case("only_copy", hosts=1, drives_per_host=2, pool="1+1", repair="check_after: 1s")
def test_lost_index_beside_a_trusted_drive(t):
    """The chunk that the trusted drive does not know can still be rescued after the rejoin"""
    first, second = t.asked.drives
    with stopped(t, t.asked):
        subprocess.run(["cp", "-a", first, t.c.dir / "copy"], check=True)
    whole(t.c)
    newer = t.store.put("newer", 1 << 17)  # A leftover of this size has no padding.
    with stopped(t, t.asked):
        pull(first)
        (t.c.dir / "copy").rename(first)
        (second / "index/data.mdb").write_bytes(bytes(65536))
    kofn(t.c, "drive", "check", "n1/d1", "--trust")
    t.follow("only_copy", words="n1/d2 may hold the only copy")
    t.has_rescued()
    t.store.bodies[newer] = None


@case(hosts=1, drives_per_host=4)
def test_destroyed_drive_with_nothing_of_its_own(t):
    """It needs no operator, although its objects were overwritten meanwhile"""
    t.store.fill("more", 8, (100,))
    with stopped(t, t.asked):
        put_back = pull(t.asked.drives[0])
    kofn(t.c, "drive", "destroyed", "n1/d1", "--yes", "--wait")
    t.store.fill("more", 8, (200,))
    with stopped(t, t.asked):
        put_back()
    eventually("it is a member again", lambda: "destroyed" not in kofn(t.c, "cluster", "status"))


# ---- moves ----

@case("move_blocked", "draining", hosts=1, drives_per_host=7,
      pools=[("default", "2+2", ", write_quorum: 4")], env={"KOFN_CLUSTER_REPLACE_AFTER": "1s"})
def test_destroyed_drives(t):
    t.store.fill("more", 30, (FILE,))
    whole(t.c)
    kofn(t.c, "heal", "bandwidth", "0")
    with t.c.paused():
        for drive in t.asked.drives[:2]:
            pull(drive)
    for name in ("n1/d1", "n1/d2"):
        assert "`kofn help rescue`" in t.follow("move_blocked", words=f"destroyed {name}")
    t.read("heal_paused")
    kofn(t.c, "heal", "bandwidth", "1")
    t.follow("draining", by_hand={"to watch": lambda: kofn(t.c, "heal", "bandwidth", "auto")})


@case("disk_missing", **ONE_HOST)
def test_destroyed_without_a_spare(t):
    """No move can end this, so the advice is not to wait for one"""
    pull(t.asked.drives[0])
    t.read("disk_missing")
    kofn(t.c, "drive", "destroyed", "n1/d1", "--yes")
    t.follow("disk_missing", words="DESTROYED")


@case("new_disk_needed", **ONE_HOST)
def test_added_drive(t):
    t.asked.drives.append(t.asked.dir / "d4")
    t.c.write_config(t.asked)
    apply(t.c, file_of(t.c), "--force")
    t.follow("new_disk_needed")


# ---- objects and space ----

@case("heal_paused", "healing", settings=FILES_ONLY, **ONE_HOST)
def test_repairs(t):
    for code, bandwidth in (("heal_paused", "0"), ("healing", "1")):
        kofn(t.c, "heal", "bandwidth", bandwidth)
        for path in t.asked.drives[0].glob("data/*/*"):
            path.unlink()
        kofn(t.c, "drive", "check", "n1/d1")
        time_passes = {"none is needed": lambda: kofn(t.c, "heal", "bandwidth", "auto")}
        t.follow(code, by_hand=time_passes if code == "healing" else {})
        t.is_healthy()


@case("objects_unreadable", ("objects_unreadable", 1), settings=FILES_ONLY, **ONE_HOST)
def test_lost_and_damaged_objects(t):
    def harm(key, how):
        paths = [path for _, path in chunks_of(t.c, key)[:2]]
        with stopped(t, t.asked):
            for path in paths:
                how(path)
        kofn(t.c, "scrub", "start", "--wait", ends=None)
    harm("k0", os.unlink)
    said = " ".join(t.follow("objects_unreadable").split())
    t.type(re.search(r"`kofn help rescue` .* `(.*)` then erases .* 1 lost item with 97.7 KiB", said)[1])
    t.store.bodies["/heal/k0"] = None
    t.is_healthy()
    harm("k2", flip)
    assert "heal/k2" in t.follow("objects_unreadable", 1)
    t.store.put("k2", FILE)


def mount_small_disk(t):
    add_ssds(t)
    t.mount(t.c.hosts[2].drives[0], "size=16m")


@pytest.mark.unshare("--mount")
@case("drive_full", "heal_blocked", prepare=mount_small_disk,
      settings=f"reserve_bytes: 8MiB\ntrash_delay: 0s\n{FILES_ONLY}")
def test_small_disk(t):
    host, path = t.c.hosts[2], t.store.put("large", 6 << 20)
    whole(t.c)
    (host.drives[0] / "other").write_bytes(bytes(shutil.disk_usage(host.drives[0]).free - (7 << 20)))
    t.follow("drive_full", by_hand={"delete objects": lambda: t.store.delete(path)})
    t.is_healthy()
    with stopped(t, host):
        t.store.put("huge", 40 << 20)
    grow = ["mount", "-o", "remount,size=64m", host.drives[0]]
    t.follow("heal_blocked", by_hand={"the cause is fixed": lambda: subprocess.run(grow, check=True)})
