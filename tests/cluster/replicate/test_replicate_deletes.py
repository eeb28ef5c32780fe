"""test_replicate_deletes.py: a bucket without versions passes on every DELETE, and hides no other key at its target."""
import pytest

import sites
from program import kofn
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]

B = "photos"
OLD = {"x-kofn-import-time": "2020-01-01T00:00:00.000Z"}
OLD_COPY = OLD | {"x-kofn-import-replica": "true"}
FEED_WINDOW = 2000


def target(c):
    return sites.targets(c.hosts[0], B)[0]


def test_an_outage_hides_only_what_was_deleted(work):
    """Two buckets have not got an old copy back yet, and one of them gets a wider rule in the outage. Each
    bucket has imported the old object that it deletes."""
    left = {"rebuilt": ["new", "old", "theirs"], "widened": ["new", "old", "theirs"], "moved": ["new", "theirs"]}
    markers = "<DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>"
    with sites.linked(work, left, queue_max=5) as (c, far, link):
        for bucket, keys in left.items():
            if "old" in keys:
                expect(far.put(bucket, "old", "x", headers=OLD_COPY), 200)
            expect(far.put(bucket, "theirs", "x"), 200)
            expect(c.put(bucket, "deleted", "x", headers=OLD), 200)
            kofn(c, "replicate", "add", bucket, "far", *(["--prefix", "del"] if bucket == "widened" else []))
        kofn(c, "replicate", "wait")
        with link.cut():
            expect(sites.set_rules(c, "widened", sites.rule("far/widened", more=markers)), 200)
            for bucket in left:
                for _ in range(20):
                    expect(c.put(bucket, "new", "x"), 200)
                expect(c.delete(bucket, "deleted"), 204)
            assert c.hosts[0].admin_json("/admin/v1/replication")["remotes"][0]["waiting"] < 20
            c.stop()
            c.start()
        kofn(c, "replicate", "wait", "--timeout", "200s")
        assert {bucket: far.list_keys(bucket) for bucket in left} == left
        assert kofn(c, "replicate", "verify", "rebuilt").split()[:2] == ["note", "old"]


def test_a_second_try_hides_only_what_was_deleted(work):
    """Some keys cannot be looked up at the target, so they are named, and tried again after a restart."""
    with sites.linked(work, [B], queue_max=5) as (c, far, link):
        expect(c.put(B, "k-deleted", "x", headers=OLD), 200)
        kofn(c, "replicate", "add", B, "far")
        kofn(c, "replicate", "wait")
        expect(far.put(B, "k-old", "x", headers=OLD_COPY), 200)
        expect(far.put(B, "k-theirs", "x"), 200)

        def outage(writes, deleted):
            with link.cut():
                for _ in range(writes):
                    expect(c.put(B, "new", "x"), 200)
                expect(c.delete(B, deleted), 204)

        def try_again():
            assert "k-theirs" in kofn(c, "replicate", "wait", "--timeout", "200s", ends=1)
            c.stop()
            link.denied = None
            c.start()
            eventually("no key is named", lambda: "k-" not in kofn(c, "replicate", "wait", ends=None))
            kofn(c, "replicate", "wait")

        link.denied = b"prefix=k-"
        outage(1, "k-deleted")
        kofn(c, "replicate", "resync", B)
        try_again()
        assert far.list_keys(B) == ["k-old", "k-theirs", "new"]

        expect(c.put(B, "k-dropped", "x", headers=OLD), 200)
        kofn(c, "replicate", "wait")
        link.denied = b"prefix=k-"
        outage(20, "k-dropped")
        try_again()
        assert far.list_keys(B) == ["k-old", "k-theirs", "new"]


def test_more_refused_deletes_than_names(work):
    """The remote's key gets the right to delete only after 30 DELETEs."""
    keys = [f"k{n:02}" for n in range(30)]
    with sites.linked(work, [B]) as (c, far, link):
        for key in (*keys, "stays"):
            expect(c.put(B, key, "x"), 200)
        kofn(c, "replicate", "add", B, "far")
        kofn(c, "replicate", "wait")
        link.denied = b"DELETE /"
        for key in keys:
            expect(c.delete(B, key), 204)
        eventually("all are refused", lambda: target(c)["refused"] == len(keys))
        assert "(to DELETE KEY, which needs kofn:ImportObject)" in kofn(c, "replicate", "wait", ends=1)
        assert "why objects are refused" in kofn(c, "replicate", "verify", ends=1)
        link.denied = None
        kofn(c, "replicate", "resync", B)
        kofn(c, "replicate", "wait", "--timeout", "200s")
        assert far.list_keys(B) == ["stays"]


def test_a_named_delete_lets_no_comparison_hide(work):
    """The target refuses lists, so a DELETE gets its name while a comparison is owed. No change is dropped."""
    with sites.linked(work, [B]) as (c, far, link):
        expect(c.put(B, "deleted", "x"), 200)
        kofn(c, "replicate", "add", B, "far")
        kofn(c, "replicate", "wait")
        expect(far.put(B, "imported", "x", headers=OLD_COPY), 200)
        link.denied = b"versions"
        kofn(c, "replicate", "resync", B)
        eventually("the comparison fails", lambda: target(c)["state"] == "failing")
        expect(c.delete(B, "deleted"), 204)
        eventually("the name", lambda: target(c)["refused"] == 1)
        link.denied = None
        kofn(c, "replicate", "resync", B)
        kofn(c, "replicate", "wait", "--timeout", "200s")
        assert far.list_keys(B) == ["imported"]


def compare(c):
    def count():
        return c.hosts[0].log_text().count(f"bucket {B}: finished the full scan")
    before = count()
    kofn(c, "replicate", "resync", B)
    eventually("the comparison", lambda: count() > before)


def test_a_comparison_before_the_gap(work):
    """The changes of a silent bucket fill the feed, so the dropped DELETE is told only after a resync has ended."""
    with sites.linked(work, [B, "silent"], queue_max=FEED_WINDOW) as (c, far, link):
        expect(c.put(B, "deleted", "x", headers=OLD), 200)
        for bucket in (B, "silent"):
            kofn(c, "replicate", "add", bucket, "far")
        kofn(c, "replicate", "wait")
        link.dropped = b" /silent"
        for _ in range(FEED_WINDOW + 10):
            expect(c.put("silent", "k", "x"), 200)
        expect(c.put(B, "dropped", "x"), 200)
        compare(c)
        expect(c.delete(B, "deleted"), 204)
        compare(c)
        link.dropped = None
        kofn(c, "replicate", "rm", "silent", "far/silent")
        kofn(c, "replicate", "wait", "--timeout", "200s")
        assert far.list_keys(B) == ["dropped"]


def test_a_retried_deletion_waits_for_dropped_writes(work):
    """The target keeps no history, and the feed drops a write and then the deletion of a key that has failed."""
    catalog = {"catalog_bucket": "catalogs", "catalog_key": "a-key-for-the-catalog"}
    with sites.linked(work, [], queue_max=5, **catalog) as (c, far, link):
        c.make_bucket(B)
        expect(c.put(B, "old", "x"), 200)
        kofn(c, "replicate", "add", "--all", "far", "--force")
        kofn(c, "replicate", "wait")
        link.denied = f"PUT /{B}/old".encode()
        expect(c.put(B, "old", "y"), 200)
        kofn(c, "replicate", "wait", ends=1)
        with link.cut():
            for key in *"abcdefghij", "new":
                expect(c.put(B, key, "x"), 200)
            expect(c.delete(B, "old"), 204)
            link.denied, link.dropped = None, f"PUT /{B}/new".encode()
        eventually("the scan fails", lambda: "new is not replicated" in c.hosts[0].log_text())
        assert "old" in far.list_keys(B)
        link.dropped = None
        kofn(c, "replicate", "resync", B)
        eventually("the deletion", lambda: "old" not in far.list_keys(B))
        assert "new" in far.list_keys(B)
        eventually("the rows go", lambda: not target(c)["refused_keys"])


def test_a_backup_that_is_ahead_fails_to_verify(work):
    """This target keeps no history, so a restore would make the erased version current again."""
    with sites.linked(work, [], catalog_bucket="catalogs", catalog_key="a-key-for-the-catalog") as (c, far, _):
        kofn(c, "bucket", "create", B, "--versioning")
        kofn(c, "replicate", "add", "--all", "far", "--force")
        c.put_whole(B, "rolled", b"good")
        ids = {key: expect(c.put(B, key, "bad"), 200).headers["x-amz-version-id"] for key in ("rolled", "erased")}
        kofn(c, "replicate", "wait")
        for key, version in ids.items():
            expect(c.request("DELETE", f"/{B}/{key}?versionId={version}"), 204)
        kofn(c, "replicate", "wait")
        assert " 2 differences" in kofn(c, "replicate", "verify", ends=1)
        c.put_whole(B, "rolled", b"good")
        expect(c.delete(B, "erased"), 204)
        kofn(c, "replicate", "wait")
        assert " 0 differences\n" in kofn(c, "replicate", "verify")
        kofn(c, "bucket", "create", "plain")
        c.put_whole("plain", "new", b"x")
        eventually("its backup", lambda: far.head("plain", "new").status == 200)
        expect(far.put("plain", "old", "x", headers=OLD_COPY), 200)  # Replication spares this on purpose.
        kofn(c, "replicate", "wait")
        assert "note" in kofn(c, "replicate", "verify")
