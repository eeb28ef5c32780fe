"""test_key_limits.py: a reload drops no key that a running write uses, and adds none that the cluster cannot record."""
import concurrent.futures
import contextlib
import json

import pytest

from program import kofn
from reloading import keys, reload
from sse import AES, S3
from uploads import Upload, code_of
from wire import Wire, auth_line, eventually, expect, head, running

pytestmark = pytest.mark.slow

KMS = {"x-amz-server-side-encryption": "aws:kms"}
KEY_ID = "x-amz-server-side-encryption-aws-kms-key-id"
BODY = b"a secret"
IN_USE = "the key old is used by a write that has not ended"


@contextlib.contextmanager
def slow_put(c, target, headers):
    """The first host has chosen the key when the block begins, and gets the body when it ends."""
    with Wire(c.hosts[0].s3_port) as wire:
        wire.send(head("PUT", target, auth_line(c), "Expect: 100-continue", f"Content-Length: {len(BODY)}",
                       *(f"{name}: {value}" for name, value in headers.items())))
        expect(wire.answer(), 100)
        yield
        wire.send(BODY)
        expect(wire.answer(), 200)


def rotate(c, new, old):
    """Returns when no host writes with the old key, and nothing stored needs it."""
    def is_unused(host):
        listed = {key["name"]: key for key in json.loads(kofn(host, "encryption", "list", "--json").stdout)["keys"]}
        return listed[new]["state"] == "current" and listed[old]["secrets"] == 0

    reload(c.hosts, encryption=keys(c, new, old))
    eventually("the rotation", lambda: all(map(is_unused, c.hosts)))


def assert_readable(c, key):
    assert [c.get("box", key, host=host).body for host in c.hosts] == [BODY] * len(c.hosts)


@pytest.mark.parametrize("by_default", [False, True])
def test_drop_during_a_put(by_default):
    """Every host refuses, wherever the PUT runs. After a move, the PUT needs the key no more."""
    with running(cipher_keys=["old"], server="workers: 2") as c:
        c.cipher_keys = ()
        c.make_bucket("box")
        if by_default:
            expect(c.request("PUT", "/box?encryption", AES), 200)
        with slow_put(c, "/box/slow", {} if by_default else S3):
            rotate(c, "new", "old")
            for host in c.hosts[:2]:
                assert IN_USE in reload([host], "--drop-key", "old", encryption=keys(c, "new"), ends=1)
            expect(c.put("box", "named", BODY, headers=KMS | {KEY_ID: "old"}, host=0), 200)
            kofn(c, "encryption", "move", "old")
            reload(c.hosts, "--drop-key", "old", encryption=keys(c, "new"))
        assert_readable(c, "slow")


def test_drop_of_the_last_key_or_a_wrapper():
    with running("1 host", server="workers: 2") as c:
        c.make_bucket("box")
        reload(c.hosts, encryption=keys(c, "old"))
        with slow_put(c, "/box/first", S3):
            assert IN_USE in reload(c.hosts, "--drop-key", "old", ends=1)
        assert_readable(c, "first")
        expect(c.delete("box", "first"), 204)

        with slow_put(c, "/box/second", S3):
            rotate(c, "mid", "old")
            kofn(c, "encryption", "move", "old")
            reload(c.hosts, "--drop-key", "old", encryption=keys(c, "new", "mid"))
            assert IN_USE in reload(c.hosts, "--drop-key", "mid", encryption=keys(c, "new"), ends=1)
        assert_readable(c, "second")
        expect(c.delete("box", "second"), 204)
        kofn(c, "reload", "--drop-key", "mid")


def test_drop_during_a_part():
    with running("1 host", server="workers: 1") as c:
        c.make_bucket("box")
        reload(c.hosts, encryption=keys(c, "old"))
        upload = Upload(c, "box", "parts", S3)
        upload.put(1, BODY)
        with slow_put(c, upload.path(f"partNumber=1&uploadId={upload.id}"), {}):
            assert "1 unfinished upload" in reload(c.hosts, "--drop-key", "old", ends=1)
        assert code_of(upload.complete()) is None
        assert_readable(c, "parts")


def test_no_write_begins_behind_the_count():
    """While a reload checks the removal of a key, writes with that key are refused."""
    old = KMS | {KEY_ID: "old"}

    def refused_during_a_drop():
        drop, said = pool.submit(reload, c.hosts, "--drop-key", "old", encryption=keys(c, "new"), ends=1), b""
        while not concurrent.futures.wait([drop], timeout=0.05).done:
            said += c.put("box", "late", BODY, headers=old | {"If-Match": '"none"'}).body  # It stores nothing.
            expect(c.put("box", "other", BODY, headers=S3), 200)
        return IN_USE in drop.result() and b"is removing the encryption key" in said

    with running("1 host", server="workers: 2") as c, concurrent.futures.ThreadPoolExecutor() as pool:
        c.make_bucket("box")
        reload(c.hosts, encryption=keys(c, "new", "old"))
        with slow_put(c, "/box/slow", old):
            eventually("the refusal", refused_during_a_drop)
        expect(c.put("box", "late", BODY, headers=old), 200)


def test_key_beyond_the_limit():
    """A reload refuses the 201st key, and a start with it goes on with the 200th."""
    with running("1 host", drives_per_host=1, pool="1+0", server="workers: 2") as c:
        (host,) = c.hosts
        c.make_bucket("box")
        reload(c.hosts, encryption=keys(c, "k0"))
        for first in range(1, 200, 50):
            last, names = f"k{first - 1}", [f"k{n}" for n in range(first, min(first + 50, 200))]
            reload(c.hosts, encryption=keys(c, names[-1], *names[:-1], last))
            for name in (*names[:-1], last):
                kofn(c, "encryption", "move", name)
            reload(c.hosts, *(word for name in (*names[:-1], last) for word in ("--drop-key", name)),
                   encryption=keys(c, names[-1]))
        assert "k200 would exceed the limit of 200 keys" in reload(c.hosts, encryption=keys(c, "k200", "k199"), ends=1)

        c.stop()
        c.start()
        assert eventually("a write", lambda: c.put("box", "k", BODY, headers=KMS).headers.get(KEY_ID)) == "k199"
        assert b"limit" in expect(c.put("box", "k", BODY, headers=KMS | {KEY_ID: "k200"}), 503).body
        kofn(c, "key", "create", "root")
        assert "once all hosts have it" not in kofn(c, "reload")
        (warning,) = host.admin_json("/admin/v1/status")["configuration"]["warnings"]
        assert "k200, which exceeds the limit of 200 keys" in warning
        reload(c.hosts, encryption=keys(c, "k199"))
        assert not host.admin_json("/admin/v1/status")["configuration"]["warnings"]
        assert_readable(c, "k")
