"""test_replicate_faults.py: clients write while hosts die on both sides and the link breaks; the sites end equal.

KOFN_TEST_SEED chooses other writes."""
import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import threading

import botocore.exceptions
import pytest

import real_minio
import sites
from cluster import LONG, Cluster
from program import kofn
from scratch import scratch
from wire import CLUSTERS, eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(250)]

B = "photos"
ROUNDS = 6 if LONG else 1


def write(clients, number, seed, stop):
    """Each client has keys of its own. It does not repeat a request that fails, which may have worked or not."""
    dice = random.Random(seed + number)
    for step in itertools.takewhile(lambda _: not stop.wait(0.04), itertools.count()):
        s3, place = dice.choice(clients), {"Bucket": B, "Key": f"{number}/ü {dice.randrange(8 + step // 4)}"}
        with contextlib.suppress(botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
            if (roll := dice.random()) < 0.15:
                s3.delete_object(**place)
            elif roll < 0.3:
                s3.put_object_tagging(**place, Tagging={"TagSet": [{"Key": "step", "Value": str(step)}]})
            else:
                s3.put_object(**place, Body=dice.randbytes(dice.choice([0, 100, 5000, 5000, 300_000])),
                              Metadata={"step": str(step)})


@contextlib.contextmanager
def load(c):
    seed, stop = int(os.environ.get("KOFN_TEST_SEED", "1")), threading.Event()
    print(f"seed {seed}")
    clients = [sites.client_of(c, host, attempts=1) for host in range(len(c.hosts))]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, clients, number, seed, stop) for number in range(2)]
        try:
            yield
        finally:
            stop.set()
    for writer in writers:
        writer.result()


def copied(host):
    page = host.request_admin("GET", "/metrics")[1]
    return int(page.partition(b'\nkofn_replication_versions_total{remote="far"} ')[2].split()[0])


def copying_host(c):
    before = {host: copied(host) for host in c.hosts if host.alive()}
    return eventually("a host copies", lambda: next((h for h, count in before.items() if copied(h) > count), None))


def suffer(c, link, kill_far):
    """The bucket has objects before it gets its rule."""
    kofn(c, "bucket", "create", B, "--versioning")
    with load(c):
        eventually("some objects", lambda: len(c.list_keys(B)) > 10)
        kofn(c, "replicate", "add", B, "far")
        for _ in range(ROUNDS):
            copying_host(c)
            kill_far()
            with link.cut():
                eventually("a lag", lambda: (t := sites.targets(c.hosts[0], B)[0])["error"] and t["lag_seconds"])
            victim = copying_host(c)
            victim.kill()
            copying_host(c)
            c.wait_ready([victim.start()])
    for host in c.hosts:  # Writes whose fate the kill has left open are decided by now, or by this list.
        sites.client_of(c, host.index).list_object_versions(Bucket=B)
    kofn(c, "replicate", "wait", "--timeout", "200s")
    assert " 0 differences" in kofn(c, "replicate", "verify", "--deep")


@contextlib.contextmanager
def near_site(remote, ports):
    with scratch() as d, Cluster(d) as c, contextlib.closing(sites.Link(ports)) as link:
        sites.add_remotes(c, remote | {"url": link.url})
        yield c.start(), link
        assert c.stop() == [0, 0, 0]


def assert_equal(ours, theirs):
    assert len(ours) > 10 and ours.keys() == theirs.keys()
    for key, versions in ours.items():
        assert versions == theirs[key], key


def test_two_clusters():
    with running() as far, near_site(sites.remote("far", far), [h.s3_port for h in far.hosts]) as (c, link):
        def kill_far():
            far.hosts[0].kill()
            copying_host(c)
            far.wait_ready([far.hosts[0].start()])
        suffer(c, link, kill_far)
        assert_equal(sites.walk(sites.client_of(c), B), sites.walk(sites.client_of(far), B))


def test_a_late_version_waits_for_all_drives():
    """It is named meanwhile, and newer versions of its key go on."""
    chosen = {"x-amz-tagging": "copy=yes"}
    with running() as far, scratch() as d, Cluster(d, **CLUSTERS["1 host"]) as c:
        sites.add_remotes(c, sites.remote("far", far))
        ours, theirs = sites.client_of(c.start()), sites.client_of(far)
        for site in (c, far):
            kofn(site, "bucket", "create", B, "--versioning")
        ours.put_bucket_replication(Bucket=B, ReplicationConfiguration={"Role": "", "Rules": [{
            "Status": "Enabled", "Priority": 1, "Filter": {"Tag": {"Key": "copy", "Value": "yes"}},
            "DeleteMarkerReplication": {"Status": "Disabled"}, "Destination": {"Bucket": f"arn:aws:s3:::far/{B}"}}]})
        old = c.put(B, "k", "old").headers["x-amz-version-id"]
        c.put(B, "k", "new", headers=chosen)
        kofn(c, "replicate", "wait")
        far.hosts[2].kill()
        far.wait_sight(far.hosts[0], [far.hosts[2]], up=False)
        ours.put_object_tagging(Bucket=B, Key="k", VersionId=old, Tagging={"TagSet": [{"Key": "copy", "Value": "yes"}]})
        c.put(B, "k", "newest", headers=chosen)
        eventually("the newest", lambda: far.get(B, "k").body == b"newest")
        eventually("the name", lambda: sites.targets(c.hosts[0], B)[0]["refused"] == 1)
        far.wait_ready([far.hosts[2].start()])
        eventually("the late one", lambda: sites.walk(theirs, B) == sites.walk(ours, B))


def test_long_outage():
    """The feed gives way to a comparison, which also finds new tags and a DELETE. Its host dies before that."""
    with running("1 host") as far, \
            near_site(sites.remote("far", far, queue_max=5), [far.hosts[0].s3_port]) as (c, link):
        c.make_bucket(B)
        kofn(c, "replicate", "add", B, "far")
        for key in ("tagged", "deleted"):
            expect(c.put(B, key, key), 200)
        kofn(c, "replicate", "wait")
        victim = max(c.hosts, key=copied)
        other = c.hosts[victim.index - 1]
        with link.cut():
            for n in range(40):
                expect(c.put(B, f"new-{n}", str(n)), 200)
            expect(c.delete(B, "deleted"), 204)
            sites.client_of(c).put_object_tagging(Bucket=B, Key="tagged",
                                                  Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
            assert other.admin_json("/admin/v1/replication")["remotes"][0]["waiting"] < 20
            assert "not everything is replicated" in kofn(other, "replicate", "wait", "--timeout", "1s", ends=1)
            victim.kill()
        kofn(other, "replicate", "wait", "--timeout", "200s")
        c.wait_ready([victim.start()])
        theirs = sites.walk(sites.client_of(far), B, exact=False)
        assert theirs.pop("deleted")[0]["marker"]
        assert_equal(sites.walk(sites.client_of(c), B, exact=False), theirs)


def test_writes_while_a_rule_spreads():
    """A host that does not know the rule yet records no change. The rule is not for existing objects."""
    with running("1 host") as far, near_site(sites.remote("far", far), [far.hosts[0].s3_port]) as (c, _), \
            concurrent.futures.ThreadPoolExecutor() as pool:
        for site in (c, far):
            site.make_bucket(B)
        s3, keys = sites.client_of(c, 1), []
        s3.put_object(Bucket=B, Key="old")
        ruled = pool.submit(sites.set_rules, c, B, sites.rule(f"far/{B}"))
        last = False
        while not last:
            last = ruled.done()
            keys.append(f"{len(keys):04}")
            s3.put_object(Bucket=B, Key=keys[-1])
        expect(ruled.result(), 200)
        kofn(c, "replicate", "wait", "--timeout", "200s")
        promised = {key for key in keys if s3.head_object(Bucket=B, Key=key).get("ReplicationStatus")}
        assert promised and promised <= set(far.list_keys(B)) and "old" not in far.list_keys(B)


@real_minio.needed
@pytest.mark.unshare("--net")
def test_minio(work):
    remote = {"name": "far", "access_key": real_minio.ROOT[0], "secret_key": real_minio.ROOT[1]}
    with contextlib.ExitStack() as first, contextlib.ExitStack() as stack:
        minio = first.enter_context(real_minio.started(work))
        c, link = stack.enter_context(near_site(remote, [real_minio.PORT]))

        def kill_far():
            first.close()
            first.enter_context(real_minio.started(work))
        suffer(c, link, kill_far)
        assert_equal(sites.walk(sites.client_of(c), B, exact=False),
                     sites.walk(sites.client(minio.url, *real_minio.ROOT), B, exact=False))


@real_minio.needed
@pytest.mark.unshare("--net")
def test_an_outage_spares_what_minio_held_before(work):
    remote = {"name": "far", "access_key": real_minio.ROOT[0], "secret_key": real_minio.ROOT[1], "queue_max": 5}
    with real_minio.started(work) as minio, near_site(remote, [real_minio.PORT]) as (c, link):
        theirs = sites.client(minio.url, *real_minio.ROOT)
        c.make_bucket(B)
        theirs.create_bucket(Bucket=B, ObjectLockEnabledForBucket=True)
        theirs.put_object(Bucket=B, Key="old")
        expect(c.put(B, "deleted", "x"), 200)
        kofn(c, "replicate", "add", B, "far")
        kofn(c, "replicate", "wait")
        with link.cut():
            for _ in range(20):
                expect(c.put(B, "new", "x"), 200)
            expect(c.delete(B, "deleted"), 204)
        kofn(c, "replicate", "wait", "--timeout", "200s")
        assert [o["Key"] for o in theirs.list_objects_v2(Bucket=B)["Contents"]] == ["new", "old"]


@real_minio.needed
@pytest.mark.unshare("--net")
def test_keys_that_minio_cannot_hold(work):
    """It would take /lead for lead, also in a DELETE. Of dir/ it keeps one version, which a DELETE destroys."""
    with real_minio.started(work) as minio, Cluster(work / "near", **CLUSTERS["1 host"]) as c:
        sites.add_remotes(c, {"name": "far", "url": minio.url, "access_key": real_minio.ROOT[0],
                              "secret_key": real_minio.ROOT[1]})
        ours, theirs = sites.client_of(c.start()), sites.client(minio.url, *real_minio.ROOT)
        kofn(c, "bucket", "create", B, "--lock")
        for key in ("once/", "twice/", "deleted/", "old/", "old/"):
            ours.put_object(Bucket=B, Key=key)
        kofn(c, "replicate", "add", B, "far")
        eventually("the first versions", lambda: theirs.list_objects_v2(Bucket=B)["KeyCount"] == 4)
        ours.put_object(Bucket=B, Key="twice/", Metadata={"which": "second"})
        ours.delete_object(Bucket=B, Key="deleted/")
        ours.put_object(Bucket=B, Key="lead", Body=b"real")
        ours.put_object(Bucket=B, Key="/lead", Body=b"other")
        ours.delete_object(Bucket=B, Key="/lead")
        said = kofn(c, "replicate", "wait", B, "--timeout", "60s", ends=1)
        named = {k["key"]: k["why"] for k in sites.targets(c.hosts[0], B)[0]["refused_keys"]}
        assert named.keys() == {"/lead", "twice/", "deleted/", "old/"} and "4 not copied" in said, said
        assert "leading slash" in named["/lead"] and "ends in a slash" in named["twice/"]
        found = kofn(c, "replicate", "verify", B, "--json", ends=1).stdout.splitlines()
        assert {(f["key"], f["why"]) for f in map(json.loads, found)} == set(named.items())
        assert sites.walk(theirs, B, exact=False) == {
            key: [v for v in versions if "marker" not in v][:1]
            for key, versions in sites.walk(ours, B, exact=False).items() if key != "/lead"}
