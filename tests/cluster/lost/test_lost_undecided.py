"""test_lost_undecided.py: S3's errors, `kofn status` and `kofn lost list` name the keys that cannot be decided."""
import contextlib
import re
import socket

from cluster import SWITCHES
from heal_bed import VERSIONING, B, says, start, status, stored, whole
from plan_bed import entries
from program import kofn
from wire import eventually, expect

NO_SWEEP = {"KOFN_TEST_NO_SWEEP": "1"}
HEADERS = {"other": "x-kofn-import-time: 2021-03-01T12:00:00Z\r\nx-kofn-import-version-id: theirs\r\n"}  # by key


def restart(c, host, **env):
    host.kill()
    start(c, host, env={**NO_SWEEP, **env})


def abandon(c, places):
    """The first host dies when two drives have accepted its PUTs, before any has heard that they are chosen."""
    gateway, witness = c.hosts[:2]
    restart(c, witness)
    restart(c, gateway, KOFN_TEST_STOP_AFTER_ACCEPTS="2")
    c.wait_ready([gateway, witness])

    def accepted(bucket, key):
        slots = witness.admin_json(f"/admin/v1/where?bucket={bucket}&key={key}")["slots"]
        return sum(not row["chosen"] for slot in slots for row in slot.get("rows", ())) == 2
    with contextlib.ExitStack() as sockets:
        for bucket, key in places:
            s = sockets.enter_context(socket.create_connection((gateway.address, gateway.s3_port)))
            s.sendall(f"PUT /{bucket}/{key} HTTP/1.1\r\nHost: x\r\nContent-Length: 3000\r\n{HEADERS.get(key, '')}"
                      f"Authorization: {c.auth()['Authorization']}\r\n\r\n".encode() + bytes(3000))
            eventually(f"two drives have {key}", lambda b=bucket, k=key: accepted(b, k))
        gateway.kill()


def undecided(c):
    return sorted((e["bucket"], e["key"]) for e in entries(c, host=1) if e.get("undecided"))


def test_half_gone():
    """with one of two drives gone, exactly the keys in flight are named, until the drive is back"""
    with stored(hosts=2, pool="1+1", binary=SWITCHES) as (c, store):
        c.make_bucket("kept")
        expect(store.ask("PUT", "/kept?versioning", VERSIONING), 200)
        store.fill("k", 50)
        whole(c)
        places = sorted([*((B, f"k{i}") for i in range(40)), ("kept", "new"), ("kept", "other")])
        abandon(c, places)
        eventually("the list names them", lambda: undecided(c) == places)
        for path, key in ((f"/{B}/k0", "k0"), (f"/{B}?list-type=2&prefix=k1", "k1"), ("/kept?versions", "new")):
            answer = store.ask("GET", path)
            assert answer.status == 503 and f"<Key>{key}</Key>".encode() in answer.body, answer
            assert re.search(f"<Message>The key \\S+{key}\\S+ was being written".encode(), answer.body), answer
        expect(store.ask("GET", f"/{B}/k40"), 200)
        said = kofn(c, "lost", "list", host=1)
        assert "0 lost, 42 waiting" in said and "kept/new  (an undecided write, version " in said, said
        assert "kept/other  (an undecided write, version theirs)" in said, said
        says(c, "warning: some keys answer 503", "status", host=1)

        def names_ten():  # A status names only the keys that it finds in half a second.
            said = kofn(c, "status", "--verbose", host=1)
            return said.count("(an undecided write") == 10 and "`kofn lost list` names them all" in said
        eventually("the status names ten", names_ten)
        assert "forgotten" not in kofn(c, "lost", "forget", "--yes", host=1)
        start(c, c.hosts[0])
        whole(c)
        assert not undecided(c) and not status(c.hosts[1])["undecided"]["keys"]


def test_replaced():
    """a version that cannot be decided blocks no list once a later write stands above it"""
    with stored(hosts=2, pool="1+1", binary=SWITCHES) as (c, store):
        c.make_bucket("kept")
        expect(store.ask("PUT", "/kept?versioning", VERSIONING), 200)
        expect(store.ask("PUT", "/kept/key", b"first"), 200)
        whole(c)
        abandon(c, [(B, "key"), ("kept", "key")])
        start(c, c.hosts[0], env=NO_SWEEP)
        c.wait_ready()
        for bucket in (B, "kept"):
            c.put_whole(bucket, "key", b"the last", host=c.hosts[1])
        c.hosts[0].kill()
        for bucket, sizes in ((B, [b"8"]), ("kept", [b"8", b"3000", b"5"])):
            assert c.list_keys(bucket, host=1) == ["key"]
            found, query = [], ""
            for _ in sizes:
                page = c.request("GET", f"/{bucket}?versions&max-keys=1{query}", host=1)
                expect(page, 200)
                found += re.findall(rb"<Size>(\d+)<", page.body)
                query = "&key-marker=key&version-id-marker=" + re.findall(r"<VersionId>(\w+)<", page.body.decode())[0]
            assert found == sizes, found


def test_few_chunks():
    """a quorum of drives names a write of which it has too few chunks, and none that a read can decide"""
    with stored(binary=SWITCHES) as (c, store):
        c.hosts[2].kill()
        abandon(c, [(B, "key")])
        start(c, c.hosts[2], env=NO_SWEEP)
        says(c, f"answers 503 until .*\n  {B}/key  .an undecided write.\n", "status", "--verbose", host=1)
        assert undecided(c) == [(B, "key")]
        expect(store.ask("GET", f"/{B}/key"), 503)
        c.hosts[2].kill()
        start(c, c.hosts[0], env=NO_SWEEP)
        c.wait_ready(c.hosts[:2])
        assert not undecided(c)
        expect(store.ask("GET", f"/{B}/key"), 200)
