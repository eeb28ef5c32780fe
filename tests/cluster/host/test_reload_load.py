"""test_reload_load.py: a thousand reloads that change everything, while clients use all of it."""
import concurrent.futures
import os
import pathlib
import re
import shutil
import threading
import time

import pytest

from cluster import Cluster
from program import kofn
from providers import Provider, SigningKey, Temporary, sts
from reloading import hook, keys, sso, write
from sites import remote, targets
from webhooks import Receiver, notifying
from wire import CLUSTERS, eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(150),
              pytest.mark.skipif(not shutil.which("openssl"), reason="there is no `openssl`")]
# A configuration with these takes about 60 KB, so that a leak of each would show.
RULES = [{"claim": "team", "value": f"{i:0120}", "policies": "readonly"} for i in range(256)]


def memory_kb(host):
    return int(re.findall(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{host.pid}/status").read_text())[0])


def test_thousand_reloads(work):
    receiver, provider = Receiver().listen(), Provider(SigningKey(work, "key"))
    token, done, written = provider.token(policy="readwrite"), threading.Event(), []
    turns = threading.Semaphore()  # Writes fill the drives' caches, so a slow machine must not make more of them.
    with running("1 host") as far, Cluster(work / "near", **CLUSTERS["1 host"], server="workers: 3") as c:
        host = c.start().hosts[0]

        def change(i):
            write(host, webhooks=[hook(receiver, secret=f"secret-{i}")],
                  remotes=[remote("far", far, connections=8 + i % 2, catalog_bucket="catalog", catalog_key="k" * 20)],
                  openid=[sso(provider, client_secret=f"secret-{i}", rules=RULES)],
                  encryption=keys(c, *("ab" if i % 2 else "ba")))
            status, text = host.request_admin("POST", "/admin/v1/reload")
            assert status == 200 and b"remote far" in text, text

        def client():
            while not done.wait(0.03):
                if not turns.acquire(blocking=False):
                    continue
                key = Temporary(c, sts(c, "AssumeRoleWithWebIdentity", WebIdentityToken=token))
                name = f"{len(written):05}"
                expect(key.ask("PUT", f"/box/{name}", b"data"), 200)
                written.append(name)
                expect(c.put("sealed", "key", name, headers={"x-amz-server-side-encryption": "AES256"}), 200)
                assert c.get("sealed", "key").body == name.encode()

        def operator():
            while not done.wait(0.1):
                assert len(targets(host, "box")) == 1
                host.admin_json("/admin/v1/status")
                assert host.request_admin("GET", "/metrics")[0] == 200
                assert host.request_admin("POST", "/admin/v1/replication/verify?bucket=box&to=far/box")[0] in (200, 503)

        change(-1)
        notifying(c, "box")
        c.make_bucket("sealed")
        kofn(c, "replicate", "add", "box", "far/box")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            jobs = [pool.submit(client), pool.submit(operator)]
            try:
                for i in range(1000):
                    turns.release()
                    change(i)
                    if i % 100 == 0:
                        time.sleep(1.5)  # The next reload then meets copies and POSTs in progress.
                    if i == 400:
                        before_kb, files = memory_kb(host), len(os.listdir(f"/proc/{host.pid}/fd"))
            finally:
                done.set()
            for job in jobs:
                job.result()
        print(f"{len(written)} objects; {before_kb} KB after 400 reloads, and {memory_kb(host)} KB after 1000")
        assert memory_kb(host) < before_kb + 16_000 or b"san_init" in c.binary.read_bytes()
        assert len(os.listdir(f"/proc/{host.pid}/fd")) < files + 100
        assert host.admin_json("/admin/v1/support")["fibers"].count("\n") < 200
        kofn(c, "replicate", "wait", "box")
        assert far.list_keys("box") == written
        eventually("all events", lambda: {e.key for e in receiver.of("box")} == set(written))
        assert not any(c.stop())
