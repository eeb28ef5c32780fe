"""test_quorum.py: a pool keeps the W that the release gave it, although today's default for its layout is lower."""
import release
from growing import apply
from quorum_bed import all_have, pools, put_without_a_host
from replacing import fill, reads
from upgrading import upgrade_all
from wire import running


def main():
    release.build()
    with running(binary=release.BINARY, drives_per_host=2, pools=pools()) as c:
        first, _, last = c.hosts
        fill(c)
        upgrade_all(c)
        all_have(c, 5)
        assert "differs from" not in first.log_text()
        reads(c, first)
        apply(c, "--wait")
        all_have(c, 5)

        c.pools = pools(4)
        apply(c, "--wait")
        all_have(c, 4)
        put_without_a_host(c, 200)
        reads(c, last)


if __name__ == "__main__":
    main()
