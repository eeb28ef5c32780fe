"""test_upgrade_load.py: clients work while the hosts are upgraded, and while one goes back before the last."""
import re
import signal

import release
from program import kofn
from replacing import OBJECTS, reads
from rolling import Load
from upgrading import start, stop
from wire import running


def says_what_runs(c, upgraded):
    version = kofn("version", ends=None).stdout.split()[1]
    text = kofn("status", "--verbose", c.hosts[0].admin, ends=None).stdout
    said = {host: runs for runs, hosts in re.findall(r"(?m)^kofn (.*) runs on (.*)$", text) for host in hosts.split()}
    new, old = f"{version} (level {release.TODAY_LEVEL})", f"{release.VERSION} (level {release.LEVEL})"
    assert said == {h.id: new if h in upgraded else old for h in c.hosts}, text


def main():
    release.build()
    with running(binary=release.BINARY, hosts=5, pool="3+2", server="workers: 1\npeer_timeout: 30s") as c:
        c.make_bucket("bucket")
        for key, body in OBJECTS.items():
            c.put_whole("bucket", key, body)
        upgraded = set()
        with Load(c, clients=2) as load:
            for host in (*c.hosts[:-1], c.hosts[1], c.hosts[1], c.hosts[-1]):
                upgraded ^= {host}
                stop(c, host, signal.SIGTERM)
                c.binary = release.TODAY if host in upgraded else release.BINARY
                load.wait(40)
                start(c, host)
                says_what_runs(c, upgraded)
                for reader in c.hosts:
                    reads(c, reader)
        assert not load.failures(retries=1), load.failures(retries=1)
        c.wait_whole()
        print(f"{len(load.failures(retries=0))} of {load.requests} requests needed a retry")


if __name__ == "__main__":
    main()
