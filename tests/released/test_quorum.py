"""test_quorum.py: a pool keeps the W that the release gave it, although today's default for its layout is lower."""
import shutil
import signal
import tempfile

import release
from cluster import Cluster
from growing import all_see, apply
from program import kofn
from quorum_bed import all_have, pools, put_without_a_host, quorum
from replacing import fill, reads, start
from upgrading import level
from wire import eventually, running


def upgrade(c, host):
    host.kill(signal.SIGTERM)
    c.binary = release.TODAY
    start(host)
    all_see(c.hosts)


def found_together():
    """One host of the release is enough to give a new cluster its W."""
    with tempfile.TemporaryDirectory(prefix="kofn-test-") as directory, \
            Cluster(directory, drives_per_host=2, pools=pools()) as c:
        for host, binary in zip(c.hosts, (release.TODAY, release.BINARY, release.TODAY), strict=True):
            c.binary = binary
            host.start()
        all_see(c.hosts)
        all_have(c, 5)


def main():
    release.build()
    found_together()
    with running(binary=release.BINARY, drives_per_host=2, pools=pools()) as c:
        first, second, last = c.hosts
        fill(c)

        # The new machine of today's release learns W from hosts that all run the old one.
        second.kill()
        for directory in (*second.drives, second.dir / "state"):
            shutil.rmtree(directory)
            directory.mkdir()
        kofn(first, "host", "replace", "n2")
        upgrade(c, second)
        c.wait_whole()
        upgrade(c, first)
        all_have(c, 5)
        assert "differs from" not in first.log_text()
        reads(c, first)

        c.pools = pools(4)
        assert "once every host runs this release" in kofn(first, "status", "--verbose")
        assert "once every host is upgraded" in apply(c, status=2)
        c.pools = pools()
        apply(c, "--wait")
        eventually("the old host has the layout", lambda: last.admin_json("/admin/v1/cluster")["layout"])

        upgrade(c, last)
        eventually("the level rises", lambda: level(first) == release.TODAY_LEVEL)
        assert quorum(last) == 5
        c.pools = pools(4)
        apply(c, "--wait")
        all_have(c, 4)
        put_without_a_host(c, 200)
        reads(c, last)


if __name__ == "__main__":
    main()
