"""test_upgrade_keys.py: a host is upgraded with a wrong encryption key, and the original's data lies beyond the sample.

A short count or another host's key keeps it from writing. Without either, the key stops at the first evidence, and what
it has encrypted is kept.
"""
import base64
import hashlib
import signal

import release
from program import kofn
from reloading import keys, reload, write
from sse import S3, B
from upgrading import start, stop
from wire import eventually, expect, running


def restart(c, host, binary, key):
    c.binary, c.cipher_keys = binary, ()
    assert host.kill(signal.SIGTERM) == 0
    write(host, encryption={"keys": [{"name": "k1", "file": c.cipher_key(key)}]})
    host.start()
    eventually("the start", lambda: kofn(host, "status", "--json", ends=None).stdout)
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
        assert "keep it under another name" not in c.hosts[0].log_text()


def original_offline():
    unsafe = {"KOFN_CLUSTER_ALLOW_UNSAFE_LAYOUT": "true"}
    pools = [("default", "2+1", ""), ("lone", "1+0", ", drives: [n3/d1]")]
    with running(binary=release.BINARY, cipher_keys=("k1",), pools=pools, env=unsafe) as c:
        host, second, third = c.hosts
        c.make_bucket(B)
        kofn(c, "bucket", "create", "hidden", "--pool", "lone")
        expect(c.put("hidden", "old", b"old", headers=S3), 200)
        stop(c, third, signal.SIGTERM)
        restart(c, host, release.TODAY, "wrong")
        eventually("the warning", lambda: "differs on another host" in kofn(host, "status", "--json"))
        expect(c.put(B, "new", b"new", headers=S3, host=0), 503)
        restart(c, second, release.BINARY, "wrong")
        expect(c.put(B, "new", b"new", headers=S3, host=0), 503)  # The third host has not answered.
        restart(c, host, release.TODAY, "wrong")
        expect(c.put(B, "new", b"new", headers=S3, host=0), 200)
        start(c, third)
        restart(c, second, release.BINARY, "k1")
        c.binary = release.TODAY
        expect(c.get("hidden", "old", host=0), 503)
        expect(c.delete("hidden", "old", host=1), 204)  # No count needs to find it.
        eventually("the advice", lambda: "keep it under another name" in host.log_text())
        expect(c.put(B, "later", b"x", headers=S3, host=0), 503)
        assert "has changed" in reload([host], encryption=keys(c, "k1"), ends=1)
        reload([host], encryption=keys(c, "k1", "wrong"))
        assert c.get(B, "new", host=0).body == b"new"
        stop(c, host, signal.SIGTERM)  # A restart takes the first key that the released hosts have too.
        write(host, encryption=keys(c, "wrong", "k1"))
        start(c, host)
        expect(c.put(B, "later", b"x", headers=S3, host=0), 200)
        expect(c.get(B, "later", host=1), 200)


def main():
    release.build()
    original_beyond_the_sample()
    original_offline()


if __name__ == "__main__":
    main()
