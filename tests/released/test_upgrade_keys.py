"""test_upgrade_keys.py: a host is upgraded with a wrong encryption key, and the original's data lies beyond the sample.

The survey keeps it from writing. If the original's drive is offline, both keys are recorded, and the data of both is
kept. No reload drops either key, and a move unites them in either direction.
"""
import base64
import hashlib
import re
import signal

import release
from program import kofn
from reloading import keys, reload, write
from sse import S3, B
from upgrading import start, stop, wait_for_todays_level
from wire import eventually, expect, running

LONE = {"pools": [("default", "2+1", ""), ("lone", "1+0", ", drives: [n3/d1]")],
        "env": {"KOFN_CLUSTER_ALLOW_UNSAFE_LAYOUT": "true"}}


def named(c, **files):
    return {"keys": [{"name": name, "file": c.cipher_key(file)} for name, file in files.items()]}


def status(host):
    return kofn(host, "status", "--json", ends=None).stdout


def restart(c, host, binary, key):
    c.binary, c.cipher_keys = binary, ()
    assert host.kill(signal.SIGTERM) == 0
    write(host, encryption=named(c, k1=key))
    host.start()
    eventually("the start", lambda: status(host))
    up = [h for h in c.hosts if h.alive()]
    for other in up:
        c.wait_sight(other, up, up=True)


def original_beyond_the_sample():
    with running("1 host", binary=release.BINARY, cipher_keys=("k1",)) as c:
        c.make_bucket(B)
        expect(c.put(B, "old", b"old", headers=S3), 200)
        expect(c.request("PUT", f"/{B}?versioning",
                         "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
        body = "<Delete>%s</Delete>" % "".join(f"<Object><Key>{i}</Key></Object>" for i in range(200))
        md5 = {"Content-MD5": base64.b64encode(hashlib.md5(body.encode()).digest()).decode()}
        for _ in range(11):
            expect(c.request("POST", f"/{B}?delete", body, headers=md5), 200)
        restart(c, c.hosts[0], release.TODAY, "wrong")
        expect(c.put(B, "new", b"new", headers=S3), 503)
        eventually("the finding", lambda: "has a changed encryption key" in c.hosts[0].log_text())
        eventually("the survey", lambda: re.search("not write with it(?!; data may need it)", status(c.hosts[0])))
        reload(c.hosts, encryption=keys(c, "k1"))
        assert c.get(B, "old").body == b"old"


def restart_all(c, **sections):
    assert not any(c.stop())
    for host in c.hosts:
        write(host, **sections)
    c.start()
    wait_for_todays_level(c)


def check_all_served(c):
    eventually("the end of the problem", lambda: "key_missing" not in status(c.hosts[0]))
    for i in range(len(c.hosts)):
        for bucket, key in ("hidden", "old"), (B, "new"), (B, "found"):
            assert c.get(bucket, key, host=i).body == key.encode()
        expect(c.put(B, "later", b"x", headers=S3, host=i), 200)


def wrong_key_recorded_first(kept, moved):
    with running(binary=release.BINARY, cipher_keys=("k1",), **LONE) as c:
        host, second, third = c.hosts
        c.make_bucket(B)
        kofn(c, "bucket", "create", "hidden", "--pool", "lone")
        expect(c.put("hidden", "old", b"old", headers=S3), 200)
        c.binary, c.cipher_keys = release.TODAY, ()
        restart_all(c)  # Without keys, nothing is searched.
        stop(c, third, signal.SIGTERM)
        reload([host], encryption=named(c, k1="wrong"))
        expect(c.put(B, "new", b"new", headers=S3, host=0), 200)
        reload([second], encryption=named(c, k1="k1"))
        expect(c.put(B, "later", b"x", headers=S3, host=1), 503)
        for one, other_key in ((host, "k1"), (second, "wrong")):
            assert "has changed" in reload([one], encryption=named(c, k1=other_key), ends=1)
            assert "needed" in kofn(one, "reload", "--drop-key", "k1", ends=1)
        eventually("the advice", lambda: "keep it under another name" in second.log_text())

        start(c, third)
        kofn(host, "encryption", "list", ends=None)
        eventually("the finding", lambda: "host n1 lacks the encryption key k1" in status(host))
        eventually("the other finding", lambda: "keep both" in second.log_text())
        expect(c.get("hidden", "old", host=0), 503)
        expect(c.put(B, "found", b"found", headers=S3, host=0), 200)
        reload(c.hosts, encryption=named(c, k1=kept, other=moved))
        check_all_served(c)
        assert "needed by" in reload([host], "--drop-key", "other", encryption=named(c, k1=kept), ends=1)
        kofn(second, "encryption", "move", "other")
        reload(c.hosts, "--drop-key", "other", encryption=named(c, k1=kept))
        restart_all(c, encryption=named(c, k1=kept))
        check_all_served(c)


def both_keys_used_before():
    with running("1 host", binary=release.BINARY, cipher_keys=("k1",)) as c:
        c.make_bucket(B)
        expect(c.put(B, "old", b"old", headers=S3), 200)
        restart(c, c.hosts[0], release.BINARY, "wrong")
        expect(c.put(B, "new", b"new", headers=S3), 200)
        restart(c, c.hosts[0], release.TODAY, "wrong")
        eventually("the advice", lambda: "keep both" in status(c.hosts[0]))
        assert "needed by" in reload(c.hosts, "--drop-key", "k1", encryption=keys(c, "k1"), ends=1)
        reload(c.hosts, encryption=keys(c, "k1", "wrong"))
        assert [c.get(B, key).body for key in ("old", "new")] == [b"old", b"new"]


def main():
    release.build()
    original_beyond_the_sample()
    wrong_key_recorded_first(kept="k1", moved="wrong")
    wrong_key_recorded_first(kept="wrong", moved="k1")
    both_keys_used_before()


if __name__ == "__main__":
    main()
