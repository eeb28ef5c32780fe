"""test_site_lists.py: recovery points at another store whose lists fail, or show less than they did."""
import concurrent.futures
import itertools
import re
import time

import pytest

from drill import Drill, copied
from odd_store import Bucket, Version, document, odd_store, tag
from program import kofn
from wire import expect

pytestmark = pytest.mark.slow


@pytest.fixture
def d(work):
    """`habit(target)` may answer a request for `repo` in the store's place. That bucket is `far`."""
    def reply(method, target, headers, body):
        name, _, key = target[1:].partition("?")[0].partition("/")
        if method == "PUT" and not key:
            odd.buckets.setdefault(name, d.far if name == "repo" else Bucket(versioned=False))
            return 200, {}, b""
        answer = (name == "repo" and d.habit(target)) or store_reply(method, target, headers, body)
        if method == "PUT" and name == "repo":
            answer[1]["x-amz-version-id"] = d.far.versions[-1].id
        return answer

    with odd_store() as odd, Drill(work) as d:
        d.habit, d.far = lambda target: None, Bucket()
        d.far.page_sizes = itertools.repeat(1000)
        store_reply, odd.reply = odd.reply, reply
        d.connect(odd.url, "odd", "12345678")
        d.site = d.cluster(keys=())
        d.site.make_bucket("repo")
        yield d


def back_up(d, *keys):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: expect(d.site.put("repo", key, "new"), 200), keys))
    kofn(d.site, "replicate", "add", "--all", "backup", "--force")
    copied(d.site)


def test_a_copy_that_has_lost_its_history(d):
    back_up(d, "oldest")
    expect(d.site.put("repo", "recent", "x"), 200)
    copied(d.site)
    d.site.stop()
    d.restore(new := d.cluster(connected=False), "--plan")
    d.far.versioned = False
    d.far.versions.pop()
    assert "missing: object repo/recent" in d.restore(new, "--plan", ends=1)


def test_an_older_object_of_the_same_size_hides_no_loss(d):
    d.far.add(Version("k", [b"old"], time=time.time() - 86400))
    back_up(d, "k")
    d.site.stop()
    assert d.far.versions.pop().body == b"new"
    assert "missing: object repo/k" in d.restore(d.cluster(connected=False), "--plan", ends=1)


def test_an_expiry_hides_a_current_object(d):
    back_up(d, "oldest", "hidden")
    marker = Version("hidden", None)
    expect(d.site.put("repo", "later", "x"), 200)
    copied(d.site)
    d.site.stop()
    d.far.add(marker)  # It is older than the point. A running site could find it, and copy the object again.
    assert "missing: object repo/hidden" in d.restore(d.cluster(connected=False), "--plan", ends=1)


def test_a_list_that_is_out_of_order(d):
    """Some stores list a folder's keys at the place of its name."""
    def list_by_folders(target):
        if "versions" not in target or re.search("prefix=[^&]", target):
            return None
        versions = sorted(d.far.versions, key=lambda v: v.key.split("/"))
        return document("ListVersionsResult", tag("IsTruncated", "false"), *(tag(
            "Version", tag("Key", v.key), tag("VersionId", v.id), tag("IsLatest", "true"), tag("ETag", v.etag),
            tag("LastModified", "2024-05-01T12:00:00.000Z"), tag("Size", len(v.body))) for v in versions))

    back_up(d, "a/b", "a-b", "a.c", "b")
    d.site.stop()
    d.habit = list_by_folders
    d.restore(new := d.cluster(connected=False), "--plan")
    d.far.versions[:] = [v for v in d.far.versions if v.key != "a.c"]
    assert re.findall(r"missing: object (\S+),", d.restore(new, "--plan", ends=1)) == ["repo/a.c"]


def expire_by_count(d):
    def expire(target):
        d.far.versions[:] = {v.key: v for v in d.far.versions}.values()
        return "lifecycle" in target and document("LifecycleConfiguration", tag(
            "Rule", tag("Status", "Enabled"), tag("NoncurrentVersionExpiration", tag("NewerNoncurrentVersions", 1))))

    d.habit = expire


def test_an_expiry_by_count_hides_no_lost_deletion(d):
    back_up(d, "oldest", "busy", "deleted")
    revived, = d.far.of("deleted")
    expire_by_count(d)
    expect(d.site.delete("repo", "deleted"), 204)
    copied(d.site)
    d.far.versions.append(revived)
    for n in range(2):
        expect(d.site.put("repo", "busy", b"%d" % n), 200)
        copied(d.site)
    assert "missing: object repo/deleted" in d.restore(d.cluster(connected=False), "--plan", ends=1)


def test_an_expiry_by_count_is_no_loss(d):
    expire_by_count(d)
    back_up(d, "oldest", "busy")
    for n in range(2):
        expect(d.site.put("repo", "busy", b"%d" % n), 200)
        copied(d.site)
    d.restore(d.cluster(connected=False))
