"""test_upgrade_keys.py: a host is upgraded with a wrong encryption key, and the original's data lies beyond the sample.

Writes do not wait for a count. The key stops at the first evidence, and what it has encrypted is kept.
"""
import base64
import hashlib
import signal

import release
from reloading import keys, reload, write
from sse import S3, B
from upgrading import start, stop
from wire import eventually, expect, running


def main():
    release.build()
    with running(binary=release.BINARY, cipher_keys=("k1",)) as c:
        c.make_bucket(B)
        expect(c.put(B, "old", b"old", headers=S3), 200)
        expect(c.request("PUT", f"/{B}?versioning",
                         "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
        body = "<Delete>%s</Delete>" % "".join(f"<Object><Key>{i}</Key></Object>" for i in range(200))
        md5 = {"Content-MD5": base64.b64encode(hashlib.md5(body.encode()).digest()).decode()}
        for _ in range(11):
            expect(c.request("POST", f"/{B}?delete", body, headers=md5), 200)
        c.binary, c.cipher_keys, host = release.TODAY, (), c.hosts[0]
        stop(c, host, signal.SIGTERM)
        write(host, encryption={"keys": [{"name": "k1", "file": c.cipher_key("wrong")}]})
        start(c, host)
        expect(c.put(B, "new", b"new", headers=S3, host=0), 200)
        expect(c.get(B, "old", host=0), 503)
        expect(c.request("DELETE", f"/{B}/old?versionId=null", host=1), 204)  # No count needs to find it.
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


if __name__ == "__main__":
    main()
