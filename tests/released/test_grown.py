"""test_grown.py: a cluster that the release has grown gets its copies of buckets and users from the next apply."""
import release
from growing import apply
from program import kofn
from record_copies import copies, has_records, make_records
from upgrading import upgrade_all
from wire import running

FIRST = ("default", "1+1", ", drives: [n1/d1, n2/d1]")


def main():
    release.build()
    with running(binary=release.BINARY, hosts=2, pools=[FIRST]) as c:
        first, second = c.hosts
        make_records(c)
        second.drives.append(second.dir / "d2")
        second.drives[-1].mkdir()
        apply(c, "--wait")

        upgrade_all(c)
        assert copies(first) == (2, 2)
        assert "has 2 of the 3 copies" in kofn(first, "status", "--verbose")
        assert "changes from 2 to 3" in apply(c, "--wait")
        assert copies(second) == (3, 3) and "of the 3 copies" not in kofn(first, "status", "--verbose")
        c.wait_whole()
        first.kill()
        has_records(c, second)
        assert c.request("PUT", "/late", host=second).status == 200


if __name__ == "__main__":
    main()
