"""test_site_lists.py: recovery points at another store whose lists fail, or show less than they did."""
import concurrent.futures
import itertools
import re
import time

import pytest

from drill import Drill, copied
from odd_store import Bucket, Version, document, error, odd_store, tag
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
    """The bucket is so large that the last point has an earlier summary."""
    back_up(d, *(f"k{n}" for n in range(1001)))
    expect(d.site.put("repo", "recent", "x"), 200)
    copied(d.site)
    d.site.stop()
    d.restore(new := d.cluster(connected=False), "--plan")
    d.far.versioned = False
    d.far.versions.pop()
    assert re.search("not known to be complete|lacks at least", d.restore(new, "--plan", ends=1))


def test_a_failed_list_leaves_no_weak_summary(d):
    def refuse_lists(target):
        return len(d.far.versions) > 1 and "versions" in target and not re.search("prefix=[^&]", target) and error(
            403, "AccessDenied")

    d.far.add(Version("k", [b"old"], time=time.time() - 86400))
    d.habit = refuse_lists
    back_up(d, "k")
    d.site.stop()
    d.habit = lambda target: None
    assert d.far.versions.pop().body == b"new"
    assert "not known to be complete" in d.restore(d.cluster(connected=False), "--plan", ends=1)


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
    assert "may have lost deletions" in d.restore(d.cluster(connected=False), "--plan", ends=1)


def test_an_expiry_by_count_starts_no_full_scan(d):
    expire_by_count(d)
    back_up(d, "oldest", "busy")
    for n in range(2):
        expect(d.site.put("repo", "busy", b"%d" % n), 200)
        copied(d.site)
    assert "lacks objects" not in d.site.hosts[0].log_text()
    d.restore(new := d.cluster(connected=False), "--plan")
    expect(d.site.put("repo", "lost", "x"), 200)
    copied(d.site)
    d.far.versions[:] = [v for v in d.far.versions if v.key != "lost"]
    expect(d.site.put("repo", "busy", "last"), 200)
    copied(d.site)
    d.restore(new, "--trial")
    assert new.list_keys("repo") == ["busy", "lost", "oldest"]
