"""test_policies.py: policies that today's build would refuse keep working where the release took them."""
import json
import signal

import release
from policies import allow, deny, key, policy
from wire import expect, running


def main():
    release.build()
    with running("1 host", binary=release.BINARY, users=["ann"]) as c:
        statements = allow(), deny("s3:ListObjects"), deny("s3:PutObject")
        expect(c.request("PUT", "/box", user="ann"), 200)
        expect(c.request("PUT", "/box?policy", policy(*(s | {"Principal": "*"} for s in statements[:2]))), 204)
        send, host = key(c, *statements), c.hosts[0]
        host.kill(signal.SIGTERM)
        pair = "access_key: KEYOFANN"
        limited = f"{pair}, policy: {json.dumps(policy(*statements))}"
        host.config.write_text(host.config.read_text().replace(pair, limited))
        c.binary = release.TODAY
        c.start()
        for _ in range(3):
            expect(c.request("GET", "/box", auth=False), 200)
            expect(c.request("GET", "/box", user="ann"), 200)
            expect(send("GET", "/box"), 200)
        expect(send("PUT", "/box/k"), 403)
        expect(c.request("PUT", "/box/k", user="ann"), 403)
        log = host.log_text()
        assert log.count("Statement 2 cannot work as written: s3:ListObjects is not an S3 action") == 3, log
        assert "bucket box: Statement 2" in log and "key KEYOFANN: Statement 2" in log, log


if __name__ == "__main__":
    main()
