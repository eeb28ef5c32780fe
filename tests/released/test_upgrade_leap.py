"""test_upgrade_leap.py: the upgrade ends the damage that a leap of all clocks has done under the release."""
import release
from cluster import Cluster
from leaping import BUCKET, Leaping
from scratch import scratch
from upgrading import upgrade_all
from wire import eventually, expect


def upgrade(c):
    c.repair = "purge_after: 2s"
    upgrade_all(c)
    c.wait_whole()


def blocked_key(c):
    """Only n1 has a version from the future."""
    leap = Leaping(c)
    key = leap.key_led_by(c.hosts[0])
    c.put_whole(BUCKET, key, "old")
    with leap.ahead(1):
        leap.power_cut_in_put(key)
    leap.start()
    eventually("a PUT that meets the row", lambda: c.put(BUCKET, key, "new").status == 503)
    upgrade(c)
    leap.check_key(key)
    print("ok: the blocked key is free")


def floors_in_the_future(c):
    leap = Leaping(c)
    assert leap.put_new_keys("before", 12) == {200}
    with leap.ahead(365):
        leap.delete_and_purge("one")
    expect(c.delete(BUCKET, "one"), 204)  # The release could purge this only in a year.
    assert any(503 in leap.put_new_keys(f"damaged{i}-", 1) for i in range(200))
    upgrade(c)
    for i in range(12):
        assert expect(c.get(BUCKET, f"before{i}"), 200).body == b"x"
    assert leap.put_new_keys("after") == {200}
    leap.wait_purged("one")
    print("ok: new keys are written and deletions purged again")


def main():
    release.build()
    # A purge_after that is longer than the leap keeps the floors out of the future.
    for case, drives, purge_after in ((blocked_key, 1, "48h"), (floors_in_the_future, 4, "3s")):
        with scratch() as directory, Cluster(directory, drives_per_host=drives, binary=release.BINARY,
                                             server="workers: 1", repair=f"purge_after: {purge_after}") as c:
            case(c)


if __name__ == "__main__":
    main()
