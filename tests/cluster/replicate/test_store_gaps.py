"""test_store_gaps.py: a version that another store lacks beneath newer ones counts, unless it has expired there."""
import itertools
import time

import pytest

import sites
from cluster import Cluster
from odd_pair import Pair
from odd_store import document, error, odd_store, tag
from scratch import scratch
from wire import expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(150)]

TAGS = {"x-amz-tagging": "a=b"}
SELECTS = tag("Tag", tag("Key", "a") + tag("Value", "b"))
EXISTING = tag("ExistingObjectReplication", tag("Status", "Enabled"))


@pytest.fixture(scope="module")
def odd():
    with odd_store() as odd:
        yield odd


@pytest.fixture(scope="module")
def c(odd):
    with scratch() as directory, Cluster(directory, hosts=1, drives_per_host=3) as c:
        sites.add_remotes(c, {"name": "odd", "url": odd.url, "access_key": "odd", "secret_key": "12345678"})
        yield c.start()


@pytest.fixture
def p(c, odd):
    yield (p := Pair(c, odd))
    c.request("DELETE", f"/{p.name}?replication")


@pytest.mark.parametrize("existing, newer", [(False, 1), (True, 1), (True, 210)], ids=["feed", "scan", "long history"])
def test_a_refused_version_counts_beneath_newer_ones(p, existing, newer):
    p.use_versions()
    p.far.page_sizes = itertools.repeat(1000)
    p.habit = lambda r: r.method == "PUT" and r.body == b"refused" and error(400, "MetadataTooLarge")
    if not existing:
        p.run("add", "wait")
    refused = p.put("k", b"refused")
    for n in range(newer):
        p.put("k", b"%d" % n)
    if existing:
        p.run("add")
    p.run("wait", "resync", "wait", ends=1)
    assert len(p.copies()) == newer and refused in p.refused()["k"]
    expect(p.c.request("DELETE", f"/{p.name}/k?versionId={refused}"), 204)
    p.run("resync", "wait", "verify")


def select_by_tag(p):
    p.use_versions()
    p.far.page_sizes = itertools.repeat(1000)
    rule = sites.rule(f"odd/{p.name}", more=EXISTING)
    expect(sites.set_rules(p.c, p.name, rule.replace("<Prefix></Prefix>", SELECTS)), 200)


def retag(p, version):
    expect(p.c.request("PUT", f"/{p.name}/k?tagging&versionId={version}", tag("Tagging", tag("TagSet", SELECTS))), 200)


def expire_noncurrent(p, days, selects="", by="NoncurrentDays"):
    """The store's rule also has a transition, which kofn itself would refuse."""
    p.habit = lambda r: "lifecycle" in r.query and document("LifecycleConfiguration", tag(
        "Rule", tag("Status", "Enabled"), tag("Filter", selects), tag("Transition", tag("Days", 1)),
        tag("NoncurrentVersionExpiration", tag(by, days))))


def days_ago(days):
    return {"x-kofn-import-time": time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(time.time() - days * 86400))}


@pytest.mark.parametrize("newer, widens", [(1, True), (210, True), (210, False)], ids=["short", "long", "retagged"])
def test_a_gap_is_no_expiry(p, newer, widens):
    """The version is old, but was current until now. The store also keeps a version that the source has deleted."""
    select_by_tag(p)
    expire_noncurrent(p, 5)
    gap, deleted = p.put("k", b"gap", days_ago(9)), p.put("k", b"old", TAGS)
    for n in range(newer):
        p.put("k", b"%03d" % n, TAGS)
    p.run("wait")
    expect(p.c.request("DELETE", f"/{p.name}/k?versionId={deleted}"), 204)
    p.far.versions[1].etag = "0" * 32  # Only its stamp shows that this is a copy.
    if widens:
        expect(sites.set_rules(p.c, p.name, sites.rule(f"odd/{p.name}", more=EXISTING)), 200)
    else:
        retag(p, gap)
    p.run("wait", ends=1)
    assert sites.targets(p.c.hosts[0], p.name)[0]["state"] == "incomplete" and gap in p.refused()["k"]
    expect(p.c.request("DELETE", f"/{p.name}/k?versionId={gap}"), 204)
    p.run("resync", "wait")
    assert len(p.copies()) == newer + 1


@pytest.mark.parametrize("newer", [0, 210], ids=["short", "long"])
def test_only_a_lifecycle_rule_explains_a_gap(p, newer):
    select_by_tag(p)
    expire_noncurrent(p, 5, SELECTS)
    expired = p.put("k", b"expired", TAGS | days_ago(9))
    p.put("k", b"next", TAGS | days_ago(6))
    for n in range(newer):
        p.put("k", b"%d" % n, TAGS)
    p.run("wait")
    del p.far.versions[0]
    retag(p, expired)
    p.run("wait")
    expire_noncurrent(p, 5, tag("Prefix", "other"))
    p.run("resync", "wait", ends=1)
    expire_noncurrent(p, 5)
    p.run("resync", "wait")
    p.habit = lambda r: "lifecycle" in r.query and error(403, "AccessDenied")
    p.run("resync", "wait", ends=1)
    assert "s3:GetLifecycleConfiguration" in p.refused()["k"] and len(p.copies()) == newer + 1


@pytest.mark.parametrize("gone, ends", [(0, 0), (3, 1)], ids=["expired", "lost"])
def test_only_newer_versions_push_one_out(p, gone, ends):
    select_by_tag(p)
    expire_noncurrent(p, 3, by="NewerNoncurrentVersions")
    for n in range(5):
        p.put("k", b"%d" % n, TAGS)
    p.run("wait")
    del p.far.versions[gone]
    p.run("resync", "wait", ends=ends)


def test_a_version_expires_beneath_one_that_the_source_has_deleted(p):
    select_by_tag(p)
    expire_noncurrent(p, 5)
    versions = [p.put("k", b"%d" % days, TAGS | days_ago(days)) for days in (9, 6, 1)]
    p.run("wait")
    del p.far.versions[0]
    p.far.versions[0].time -= 6 * 86400
    expect(p.c.request("DELETE", f"/{p.name}/k?versionId={versions[1]}"), 204)
    p.run("resync", "wait")


def test_versions_that_come_too_late_count_after_a_scan(p):
    """New tags select two versions beneath a copied one. A copy between them has expired, which is no fault."""
    select_by_tag(p)
    expire_noncurrent(p, 5, tag("ObjectSizeGreaterThan", len("later")))
    late = [p.put("k", b"late", days_ago(9))]
    p.put("k", b"expired", TAGS | days_ago(8))
    late.append(p.put("k", b"later", days_ago(7)))
    p.put("k", b"current", TAGS | days_ago(6))
    p.run("wait")
    p.far.versions[:] = [v for v in p.far.versions if v.body != b"expired"]
    p.run("resync", "wait")
    for version in late:
        retag(p, version)
        p.run("wait", ends=1)
    p.put("k", b"next", TAGS)
    for version in late:
        assert "an older one cannot be inserted before them (version " in p.run("resync", "wait", ends=1)
        expect(p.c.request("DELETE", f"/{p.name}/k?versionId={version}"), 204)
    p.run("resync", "wait")
    assert {body for _, body in p.copies()} == {b"current", b"next"}
