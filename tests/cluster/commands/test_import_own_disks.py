"""test_import_own_disks.py: a real MinIO of four nodes moves bucket by bucket on its own disks, which are 70 % full.

It follows docs/deploy/own-disks.md. A client writes all the time, and a process is killed in each step."""
import contextlib
import itertools
import json
import os
import random
import re
import shutil
import subprocess
import threading

import pytest

import real_minio
from cluster import BINARY, Cluster
from minio_volume import MIB, VERSIONING, s3
from program import kofn
from real_minio import ADMIN, PORT, ROOT, Minio, request
from wire import eventually, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(400), real_minio.needed, pytest.mark.unshare("--net", "--mount")]

DISK_BYTES = 768 * MIB
OBJECT_BYTES = 5 * MIB
OBJECTS = {"archive": 92, "photos": 66, "web": 50}  # Only the reverse order fits.


def content(bucket, n):
    return random.Random(f"{bucket}{n}").randbytes(OBJECT_BYTES // 5) * 5


def free_share(disk):
    return shutil.disk_usage(disk).free / DISK_BYTES


@contextlib.contextmanager
def four_nodes(work, disks):
    minio = Minio(work, None, {})
    # In a container, the nodes refuse a loopback address for each other.
    subprocess.run(["ip", "address", "add", "192.0.2.1/32", "dev", "lo"], check=True)
    urls = [f"http://192.0.2.1:{PORT + i}{disk}" for i, disk in enumerate(disks)]
    nodes = [subprocess.Popen(["minio", "server", "--quiet", "--address", f":{PORT + i}", *urls],
                              env=minio.env) for i in range(4)]
    try:
        eventually("MinIO starts", minio.is_up)
        eventually("each node has all drives", lambda: all(
            b'"onlineDisks":4' in request(PORT + i, ROOT, "GET", f"{ADMIN}info")[1] for i in range(4)))
        minio.ask("PUT", "/probe")
        eventually("a write reaches all drives", lambda: request(PORT, ROOT, "PUT", "/probe/a")[0] == 200
                   and all((disk / "probe/a").exists() for disk in disks))
        minio.mc("rb", "--force", "m/probe")
        yield minio
    finally:
        for node in nodes:
            node.kill()
            node.wait()


class Writer(threading.Thread):
    """Writes to each bucket at its port in `ports`, and keeps what was acknowledged and what was refused."""

    def __init__(self):
        super().__init__(daemon=True)
        self.ports, self.written, self.refused = dict.fromkeys(OBJECTS, PORT), {}, []
        self.lock, self.stop = threading.Lock(), threading.Event()

    def run(self):
        for n in itertools.takewhile(lambda _: not self.stop.wait(0.1), itertools.count()):
            with self.lock:
                for bucket, port in self.ports.items():
                    path, body = f"/{bucket}/live/{n % 40}", b"%d" % n
                    status = request(port, ROOT, "PUT", path, body)[0]
                    self.written[path] = body
                    self.refused += [(port, path, status)] * (status != 200)

    def point(self, bucket, port):
        with self.lock:
            self.ports.pop(bucket) if port is None else self.ports.update({bucket: port})


def killed(minio, c, *words, when):
    env = {"KOFN_IMPORT_ACCESS_KEY": ROOT[0], "KOFN_IMPORT_SECRET_KEY": ROOT[1], "HOME": minio.work}
    with subprocess.Popen([BINARY, "import", "--from", minio.url, *words, c.hosts[0].admin.removeprefix("http://")],
                          env=env, stdout=subprocess.PIPE, text=True) as run:
        when(run)
        run.kill()


def removal(said):
    return [line.replace("MINIO/", "m/").split()[1:] for line in re.findall(r"^  (mc .*)", said, re.M)]


def bucket_moves(minio, c, writer, bucket):
    def copies(run):
        eventually("it copies", lambda: len(c.request("GET", f"/{bucket}?prefix=big").body) > 2000)

    eventually("kofn has measured the free space",
               lambda: minio.import_into(c, "--bucket", bucket, "--plan", ends=None).returncode == 0)
    killed(minio, c, "--bucket", bucket, when=copies)
    c.hosts[3].kill()
    c.hosts[3].start()
    c.wait_whole()
    minio.import_into(c, "--bucket", bucket)
    writer.point(bucket, None)
    killed(minio, c, "--bucket", bucket, "--finish", when=lambda run: run.stdout.readline())
    said = minio.import_into(c, "--bucket", bucket, "--finish")
    writer.point(bucket, c.hosts[1].s3_port)
    empty, remove = removal(said)
    with subprocess.Popen(["mc", *empty], env=minio.env, stdout=subprocess.PIPE) as run:
        run.stdout.readline()
        run.kill()
    minio.mc(*empty)
    assert removal(minio.import_into(c, "--bucket", bucket, "--finish")) == [empty, remove]
    assert "is finished" in minio.import_into(c, "--bucket", bucket, "--delete", "--force", "--yes", ends=2)
    minio.mc(*remove)


def test_four_nodes(work):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    disks = [work / f"disk{i}" for i in range(4)]
    with contextlib.ExitStack() as stack:
        for disk in disks:
            disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "none", disk], check=True)
            stack.callback(subprocess.run, ["umount", "-l", disk])
        c = stack.enter_context(Cluster(work / "kofn", hosts=4, pool="3+1", settings="reserve_bytes: 4MiB\n"
                                        "index_map_bytes: 256MiB"))
        writer = Writer()
        with four_nodes(work, disks) as minio:
            for bucket, count in OBJECTS.items():
                minio.ask("PUT", f"/{bucket}")
                for n in range(count):
                    minio.ask("PUT", f"/{bucket}/big/{n}", content(bucket, n))
            s3(PORT, "PUT", "/photos", {"versioning": ""}, (VERSIONING % "Enabled").encode())
            for disk in disks:
                with open(disk / "other", "wb") as other:
                    os.posix_fallocate(other.fileno(), 0, int((free_share(disk) - 0.3) * DISK_BYTES))
            for host, disk in zip(c.hosts, disks, strict=True):
                host.drives = [disk / ".kofn-data/d1"]
                host.drives[0].mkdir(parents=True)
            for host in c.hosts:
                c.write_config(host)
            c.start()
            writer.start()

            plan = json.loads(minio.import_into(c, "--plan", "--json").stdout)
            assert [step["bucket"] for step in plan["order"]] == ["web", "photos", "archive"] and plan["fits"]
            assert all(step["pause_seconds"] > 0 for step in plan["order"])
            assert re.search(r"No order fits: .* MiB more", " ".join(
                minio.import_into(c, "--plan", "--bucket", "archive", ends=1).split()))
            assert "--plan gives an order" in " ".join(minio.import_into(c, ends=2).split())
            for step in plan["order"]:
                bucket_moves(minio, c, writer, step["bucket"])
                for deleted in work.glob("disk*/.minio.sys/tmp/.trash/*"):  # MinIO does so every five minutes.
                    shutil.rmtree(deleted, ignore_errors=True)

            writer.stop.set()
            writer.join()
            c.make_bucket("filler")
            assert any(c.put("filler", str(n), content("", n)).status == 507 for n in range(1000))
            assert all(0.04 < free_share(disk) < 0.07 for disk in disks), [*map(free_share, disks)]
            minio.ask("PUT", "/still")
            minio.ask("PUT", "/still/works", content("", 0))

        for disk in disks:
            shutil.rmtree(disk / ".minio.sys")
        for host in c.hosts:
            host.kill()
            host.s3_port = PORT + host.index
            c.write_config(host)
            host.start()
            c.wait_ready([host], "read")
        c.wait_ready()
        assert not writer.refused and len(writer.written) > 40
        for path, body in writer.written.items():
            assert request(PORT, ROOT, "GET", path) == (200, body), path
        for bucket, count in OBJECTS.items():
            assert all(request(PORT, ROOT, "GET", f"/{bucket}/big/{n}")[1] == content(bucket, n) for n in range(count))
        assert request(PORT, ROOT, "PUT", "/web/more", content("", 1))[0] == 200, "the share for MinIO is free now"


def test_finish(work):
    with real_minio.started(work) as minio, running("1 host") as c:
        for bucket in ("box", "other"):
            minio.ask("PUT", f"/{bucket}")
        s3(PORT, "PUT", "/box", {"versioning": ""}, (VERSIONING % "Enabled").encode())
        for path in ("/box/a", "/box/a", "/box/gone", "/other/a"):
            minio.ask("PUT", path, b"old")
        minio.ask("DELETE", "/box/gone")
        assert "exactly one --bucket" in minio.import_into(c, "--finish", ends=2)
        empty, remove = removal(minio.import_into(c, "--bucket", "box", "--finish", "--verify=bytes"))

        minio.ask("PUT", "/box/late", b"a forgotten client")
        assert "missing: object box/late" in minio.import_into(c, "--bucket", "box", "--verify", ends=1)
        minio.mc(*empty)
        assert re.findall(rb"<Key>(.*?)</Key>", minio.ask("GET", "/box?versions")) == [b"late"]
        assert subprocess.run(["mc", *remove], env=minio.env).returncode

        for host in ("localhost", "127.0.0.1"):
            minio.url = f"http://{host}:{PORT}"
            assert "bucket box: finished" in minio.import_into(c, "--delete", "--force", "--yes")
        assert (c.list_keys("box"), c.list_keys("other")) == (["a"], ["a"])
        for command in removal(minio.import_into(c, "--bucket", "box", "--finish", "--reopen", "--yes")):
            minio.mc(*command)
        assert "box" not in minio.import_into(c, "--delete") + minio.import_into(c, "--verify")
        assert c.list_keys("box") == ["a", "late"]


def test_mark_ends_with_the_bucket(work):
    with real_minio.started(work) as minio, running("1 host") as c:
        minio.ask("PUT", "/box")
        minio.ask("PUT", "/box/a", b"text")
        minio.import_into(c, "--bucket", "box", "--finish")
        c.delete("box", "a")
        c.request("DELETE", "/box")
        assert not removal(minio.import_into(c, "--bucket", "box", "--finish", ends=1))
        assert removal(minio.import_into(c, "--bucket", "box", "--finish", "--force"))
        assert c.get("box", "a").body == b"text"


def test_removal_spares_the_replica(work):
    with real_minio.started(work) as minio, running("1 host") as c:
        for bucket in ("box", "replica"):
            minio.mc("mb", "--with-versioning", f"m/{bucket}")
        minio.mc("admin", "user", "add", "m", "copier", "copier-secret")
        minio.attach("copier", "readwrite")
        minio.mc("replicate", "add", "m/box", "--remote-bucket", minio.url.replace("//", "//copier:copier-secret@")
                 + "/replica")
        minio.ask("PUT", "/box/a", b"text")
        eventually("MinIO replicates", lambda: "COMPLETED" in minio.mc("stat", "m/box/a"))
        commands = removal(minio.import_into(c, "--bucket", "box", "--finish", "--yes"))
        assert commands[0][:2] == ["replicate", "rm"]
        for command in commands:
            minio.mc(*command)
        assert minio.ask("GET", "/replica/a") == b"text"


def test_finish_needs_the_writers_to_stop_and_asks_about_the_rest(work):
    with real_minio.started(work) as minio, running("1 host") as c:
        minio.ask("PUT", "/box")
        for key in ("a", "a/hidden"):
            minio.ask("PUT", f"/box/{key}", b"text")
        stop = threading.Event()

        def write():
            for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                minio.ask("PUT", f"/box/live/{n}", b"text")

        (writer := threading.Thread(target=write)).start()
        said = minio.import_into(c, "--bucket", "box", "--finish", "--yes", ends=None)
        stop.set()
        writer.join()
        assert "stop the clients" in " ".join(said.split()) and not removal(said)
        said = minio.import_into(c, "--bucket", "box", "--finish", ends=1)
        assert "left: object box/a/hidden" in said and "Type yes" in said and not removal(said)
        for key in ("a/hidden", "a"):
            c.put("box", key, "from a client that has switched too early")
        c.delete("box", "live/0")
        env = {"KOFN_IMPORT_ACCESS_KEY": ROOT[0], "KOFN_IMPORT_SECRET_KEY": ROOT[1], "HOME": work}
        said = kofn(c, "import", "--from", minio.url, "--bucket", "box", "--finish", env=env, text="yes\n")
        assert "left behind" in " ".join(said.split()) and b"too early" in c.get("box", "a").body


def test_finish_ends_a_run_that_still_copies(work):
    with real_minio.started(work) as minio, running("1 host") as c:
        minio.ask("PUT", "/box")
        for n in range(20):
            minio.ask("PUT", f"/box/{n}", content("", n))

        def finishes(run):
            eventually("it copies", lambda: c.request("GET", "/box?tagging").code() == "NoSuchTagSet")
            minio.import_into(c, "--bucket", "box", "--finish")
            assert run.wait(30) == 1

        killed(minio, c, "--delete", "--bandwidth", "100KiB", when=finishes)


def test_init_leaves_minio_its_ports(work):
    (work / "disk/.minio.sys").mkdir(parents=True)
    said = kofn("init", "--dry-run", "--dir", work / "etc", "n1", "n2", "n3:7000", work / "disk/.kofn-data")
    assert all(words in said for words in ("n1:9201", "n3:7000", "0.0.0.0:9200")), said
