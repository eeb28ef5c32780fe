"""Keys with a leading slash, and the sources of copies, in the dialect minio. cluster.minio_verdicts asks MinIO too."""
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

import forms
import sites
from directory import admin, new_key
from drill import Drill, copied
from generated_rights import ARN, Endpoint
from policies import allow, deny, policy
from program import kofn
from spelling import WAYS, keys_in
from visitor import Visitor
from wire import eventually, expect, running

IMPORT = {"x-kofn-import-time": "2024-05-01T12:00:00.000Z"}


@pytest.fixture(scope="module")
def c():
    with running("1 host", server="domain: s3.test", console=True) as cluster:
        kofn(cluster, "bucket", "create", "box", "--dialect", "minio")
        yield cluster


@pytest.fixture(scope="module")
def s3(c):
    return Endpoint(c.hosts[0].s3_port, (c.access_key, c.secret_key))


def slashes(c, bucket):
    return json.loads(kofn(c, "bucket", "info", bucket, "--json"))["slashes"]


def apply(c, bucket, field="", **options):
    text = f"buckets:\n  {bucket}:\n    dialect: minio\n    {field}\n"
    return kofn(c, "catalog", "apply", "-", text=text, **options)


def user(c, name, *statements):
    admin(c, "PUT", f"policies?name={name}", json.loads(policy(*statements)))
    admin(c, "POST", "users", {"name": name, "policies": [name]})
    return new_key(c, name)


@pytest.mark.parametrize("way", WAYS)
def test_every_way_reaches_the_clean_key(s3, way):
    for key in ("/up/a", "//up/a", "/up//a"):
        s3.as_root("PUT", "/box/up/a", body="old")
        answer = WAYS[way](s3, s3.root, "box", key)
        assert answer.status < 300 and not keys_in(s3, "box", "/")
        now = s3.send(s3.root, "GET", "/box/up/a")
        assert (now.status == 404) == way.startswith("delete")
        assert (now.body == b"old") == way.startswith("read")


def test_virtual_host_and_plain_requests(c):
    expect(c.request("PUT", "//plain//a", "data", {"Host": "box.s3.test"}), 200)
    assert [c.request("GET", "/box/" + key).body for key in ("plain/a", "/plain/a", "%2Fplain/a")] == [b"data"] * 3
    for key in ("/", "//", "/./plain/a", "/x/../plain/a"):
        expect(c.request("DELETE", "/box/" + key), 400)


def test_no_spelling_gets_past_a_deny(c, s3):
    app = user(c, "denied", allow(), deny("s3:*", Resource=[ARN + "box/top/secret", ARN + "box/c++"]),
               deny("s3:PutObject", Condition={"StringLike": {"s3:x-amz-copy-source": "box/fixed/*"}}))
    for key in ("top/secret", "fixed/a", "c++", "open"):
        s3.as_root("PUT", "/box/" + key, body="old")
    for key in ("/top/secret", "//top//secret", "/top/./secret", "/x/../top/secret"):
        for way, send in WAYS.items():
            assert re.search(b"AccessDenied|InvalidArgument", send(s3, app, "box", key).body), (way, key)
    assert s3.as_root("GET", "/box/top/secret").body == b"old"
    for source, status in {"box//fixed/a": 403, "box/c++": 403, "box//open": 200}.items():
        expect(s3.send(app, "PUT", "/box/copy", "", {"x-amz-copy-source": source}), status)


def test_a_refusal_does_not_tell_what_is_stored(c, s3):
    kofn(c, "bucket", "create", "closed", "--dialect", "minio")
    kofn(c, "bucket", "set", "closed", "--leading-slashes", "drop")
    outsider = user(c, "outsider", allow(), deny("s3:*", Resource=[ARN + "closed//*", ARN + "closed/absent"]))
    s3.as_root("PUT", "/closed//stored/../a", "", IMPORT)
    for way, send in WAYS.items():
        assert b"InvalidArgument" in send(s3, s3.root, "closed", "/absent/../a").body, way
        for key in ("/stored/../a", "/absent/../a"):
            assert b"AccessDenied" in send(s3, outsider, "closed", key).body, (way, key)
        assert not re.search(b"(>|closed/)absent", send(s3, outsider, "closed", "/absent").body), way
    for caller, status in ((outsider, 403), (s3.root, 400)):
        expect(s3.send(caller, "PUT", "/closed//absent", "", {"user-agent": "kofn/0.4.0"}), status)
    assert keys_in(s3, "closed") == ["/stored/../a", "source"]


def test_a_form_stays_within_its_policy(c):
    now = re.sub(r"[-:]|\.000", "", forms.until(0))
    own = [("x-amz-algorithm", "AWS4-HMAC-SHA256"), ("x-amz-date", now),
           ("x-amz-credential", f"{c.access_key}/{now[:8]}/us-east-1/s3/aws4_request")]
    for prefix, key, status in (("/u/", "/u/${filename}", 204), ("u/", "/u/a", 403), ("/u/", "/u/../a", 400),
                                ("/u/.", "/u/./a", 403), ("/u/.", "/u/.a", 204), ("/u/./", "/u/./a", 204),
                                ("/u/", "/u/.", 400)):
        terms = forms.policy_of([{"bucket": "box"}, ["starts-with", "$key", prefix], *({k: v} for k, v in own)])
        expect(forms.post(c, forms.multipart(forms.sign_v4(c, terms, [("key", key), *own])), "box"), status)
    expect(c.get("box", "u/foo.txt"), 200)


def test_a_final_dot_deletes_nothing(s3):
    s3.as_root("PUT", "/box/dir")
    assert b"InvalidArgument" in WAYS["delete many"](s3, s3.root, "box", "/dir/.").body
    assert keys_in(s3, "box", "dir") == ["dir"]


def test_the_source_of_a_copy(c, s3):
    def copy_of(source):
        target = f"/{source.split('/')[0]}/copy"
        status = s3.send(s3.root, "PUT", target, "", {"x-amz-copy-source": source}).status
        return s3.as_root("GET", target).body.decode() if status == 200 else status

    c.make_bucket("aws")
    for key in ("a+b", "a b", "c+d", "e f", "g h i", "50%"):
        for bucket in ("box", "aws"):
            s3.as_root("PUT", f"/{bucket}/{key}", body=key)
    for source, *results in (("a+b", "a+b", "a b"), ("c+d", "c+d", 404), ("e+f", "e f", "e f"), ("/c+d", "c+d", 404),
                             ("/e+f", "e f", 404), ("g+h%20i", 404, "g h i"), ("50%", "50%", 400),
                             ("a%20b?versionId=", "a b", 400)):
        assert [copy_of("box/" + source), copy_of("aws/" + source)] == results, source


def test_the_console_and_copies_mean_exact_keys(c, s3):
    s3.as_root("PUT", "/box//exact", body="clean")
    console = Visitor(c, *s3.root)
    assert [console.send(method, "s3/box//exact!").status for method in ("GET", "PUT", "DELETE")] == [404, 400, 400]
    expect(c.request("GET", "/box//exact", headers={"user-agent": "kofn/0.4.0"}), 404)
    assert b"kofn bucket set box --leading-slashes keep" in s3.send(s3.root, "PUT", "/box//exact", "", IMPORT).body
    assert not keys_in(s3, "box", "/")
    assert "Warning" not in kofn(c, "bucket", "set", "box", "--leading-slashes", "drop")
    s3.as_root("PUT", "/box//exact", "", IMPORT, "imported")
    assert console.send("GET", "s3/box//exact!").body == s3.as_root("GET", "/box//exact").body == b"imported"
    s3.as_root("POST", "/box", "delete", body=f"<Delete>{'<Object><Key>/exact</Key></Object>' * 40}</Delete>")
    assert keys_in(s3, "box", "/") == ["/exact"]
    expect(console.send("DELETE", "s3/box//exact!"), 204)
    assert s3.as_root("GET", "/box//exact").body == b"clean"


def test_a_bucket_with_such_keys_waits_for_the_operator(c, s3, work):
    kofn(c, "bucket", "create", "old", "--dialect", "minio")
    s3.as_root("PUT", "/old//a", body="clean")
    kofn(c, "bucket", "set", "old", "--dialect", "aws")
    assert "dialect minio" in kofn(c, "bucket", "set", "old", "--leading-slashes", "drop", ends=2)
    s3.as_root("PUT", "/old//a")
    kofn(c, "bucket", "set", "old", "--dialect", "minio")
    assert "kofn bucket set old --leading-slashes drop" in kofn(c, "bucket", "info", "old")
    for _ in range(2):
        s3.as_root("DELETE", "/old//a")
    assert keys_in(s3, "old") == ["a"] and slashes(c, "old") == "kept_for_keys"
    s3.as_root("PUT", "/old//b", body="kept")

    assert "holds keys" in apply(c, "old", "leading_slashes: drop", ends=1)
    assert "may remain" in kofn(c, "bucket", "set", "old", "--leading-slashes", "drop")
    assert [s3.as_root("GET", "/old//" + key).body for key in "ab"] == [b"clean", b"kept"]
    s3.as_root("PUT", "/old/b", body="twin")
    stranger = user(c, "stranger", allow(), deny("s3:*", Resource=[ARN + "old/*"]))
    for way in [name for name in WAYS if name.startswith("delete")] * 2:
        assert b"InvalidBucketState" in WAYS[way](s3, s3.root, "old", "/b").body, way
        assert b"AccessDenied" in WAYS[way](s3, stranger, "old", "/b").body, way
    assert keys_in(s3, "old") == ["/b", "a", "b"]
    for key in ("b", "/b"):
        s3.as_root("DELETE", "/old/" + key)
    assert keys_in(s3, "old") == ["a"]
    catalog = kofn(c, "catalog", "export")
    (work / "catalog").write_text(catalog.replace("leading_slashes: drop", "leading_slashes: keep"))
    kofn(c, "catalog", "apply", work / "catalog")
    assert slashes(c, "old") == "kept_by_choice"
    expect(s3.send(s3.root, "GET", "/old//a"), 404)


def test_the_first_requests_agree(c, s3):
    kofn(c, "bucket", "create", "rush", "--dialect", "minio")
    names = [f"{n:02}" for n in range(32)]
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name: s3.as_root("PUT", "/rush//" + name), names))
    assert keys_in(s3, "rush") == names


def test_a_catalog_revises_the_finding(c, s3):
    apply(c, "listed")
    s3.as_root("PUT", "/listed//a")
    apply(c, "listed", "leading_slashes: keep")
    apply(c, "listed")
    assert slashes(c, "listed") == "kept_for_keys"


def test_an_import_decides_only_if_it_is_authorized(c, s3):
    apply(c, "filled")
    expect(s3.send(user(c, "reader", allow("s3:GetObject")), "PUT", "/filled//a", "", IMPORT), 403)
    assert slashes(c, "filled") == "dropped"
    s3.as_root("PUT", "/filled/a")
    s3.as_root("PUT", "/filled//a", "", IMPORT)
    for _ in range(2):
        s3.as_root("DELETE", "/filled//a")
    assert keys_in(s3, "filled") == ["a"]


def test_many_requests_wait_for_their_turn(c):
    apply(c, "crowd")
    links = [c.connection(c.hosts[0]) for _ in range(400)]
    for link in links:
        link.request("GET", "/crowd//a")
    fibers = c.hosts[0].admin_json("/admin/v1/support")["fibers"]
    assert fibers.count("worker 0: keys:") <= 64
    assert {link.getresponse().status for link in links} == {403}


def test_only_reads_act_on_a_finding_that_is_not_stored():
    with running(hosts=2, pool="1+1") as c:
        n1, n2 = c.hosts
        apply(c, "box")
        c.put_whole("box", "a", "clean")
        n2.kill()
        assert c.request("GET", "/box//a", host=n1).body == b"clean"
        for key, status in (("a", 403), ("/a", 503)):  # The second ends before authorization.
            link = c.connection(n1)
            link.request("DELETE", "/box/" + key)
            assert link.getresponse().status == status


def test_a_restored_site_keeps_slashes(work):
    with Drill(work) as d:
        d.prepare()
        c = d.cluster()
        apply(c, "box")
        for key in ("a", "/a"):
            expect(c.request("PUT", "/box/" + key, key, IMPORT), 200)
        kofn(c, "replicate", "add", "--all", "backup")
        copied(c)
        c.stop()
        new = d.cluster()
        d.restore(new)
        assert slashes(new, "box") == "kept_by_choice" and new.request("GET", "/box//a").body == b"/a"
        for _ in range(2):
            expect(new.request("DELETE", "/box//a"), 204)
        assert new.get("box", "a").body == b"a"


def test_replication_keeps_exact_keys(work):
    with sites.linked(work, ["box"]) as (near, far, _):
        kofn(far, "bucket", "set", "box", "--dialect", "minio")
        expect(far.request("GET", "/box//a"), 404)
        for key in ("a", "/a"):
            expect(near.request("PUT", "/box/" + key, key), 200)
        kofn(near, "replicate", "add", "box", "far")
        assert "--leading-slashes keep" in kofn(near, "replicate", "wait", "box", ends=1)
        kofn(far, "bucket", "set", "box", "--leading-slashes", "keep")
        kofn(near, "replicate", "resync", "box")
        eventually("both arrive", lambda: [far.request("GET", "/box/" + k).body for k in ("a", "/a")] == [b"a", b"/a"])
        expect(near.request("DELETE", "/box//a"), 204)
        eventually("the delete arrives", lambda: far.request("GET", "/box//a").status == 404)
        assert far.get("box", "a").body == b"a"
