"""What MinIO's applications and SDKs send works in a bucket of the dialect minio, and widens no right there."""
import functools
from concurrent.futures import ThreadPoolExecutor

import pytest

from habit_requests import Store, b64, xml
from madmin import Admin
from policies import allow, deny, policy
from program import kofn
from sign import Signed
from wire import running

ARN = "arn:aws:s3:::"
ACL, SSE = {"x-amz-acl": "public-read"}, "x-amz-server-side-encryption"
EXTRACT = {"x-amz-meta-snowball-auto-extract": "true"}
EXPIRE = xml("Expiration", xml("Days", 30))


@pytest.fixture(scope="module")
def s3():
    with running("1 host", drives_per_host=1, pool="1+0") as c:
        store = Store(c.hosts[0].s3_port, (c.access_key, c.secret_key))
        for name in ("aws", "minio"):
            store.as_root("PUT", f"/{name}")
            kofn(c, "bucket", "set", name, "--dialect", name)
            store.as_root("PUT", f"/{name}/a", "", {"content-disposition": "attachment"}, "data")
            store.as_root("PUT", f"/{name}", "policy", body=policy(*({**s, "Principal": "*"} for s in (
                allow("s3:ListBucket", Resource=ARN + name),
                allow(["s3:GetObject", "s3:PutObject"], Resource=f"{ARN}{name}/a*"),
                deny("s3:GetObject", Resource=f"{ARN}{name}/*",
                     Condition={"StringEquals": {"s3:ExistingObjectTag/secret": "yes"}}),
                deny("s3:PutObject", Resource=f"{ARN}{name}/*",
                     Condition={"StringEquals": {"s3:x-amz-storage-class": "STANDARD_IA"}})))))
        yield store


@pytest.fixture
def ask(s3):
    return functools.partial(s3.ask, bucket="minio")


def rule(*inner):
    return {"query": {"lifecycle": ""},
            "body": xml("LifecycleConfiguration", xml("Rule", xml("Status", "Enabled"), *inner))}


def public(name, value):
    return {"auth": None, "query": {name: value}}


# The statuses in the dialects aws and minio, and the request.
STATUSES = [
    (403, 200, "PUT", "b", {"auth": "url", "query": ACL, "late": ACL}),
    (403, 200, "PUT", "b", {"late": ACL}),
    (403, 200, "PUT", "b", {"auth": "url", "query": {"x-amz-meta-a": "1"}, "late": {"x-amz-meta-a": "1"}}),
    (403, 403, "PUT", "b", {"auth": "url", "query": {"x-amz-meta-a": "1"}, "late": {"x-amz-meta-a": "2"}}),
    *((403, 403, "PUT", "b", {"auth": "url", "late": ACL | {name: "minio/a"}}) for name in (
        "x-amz-copy-source", "x-amz-tagging", "x-amz-meta-a", "x-amz-storage-class", "x-amz-object-lock-mode", SSE,
        "x-amz-bypass-governance-retention", "x-kofn-import-etag")),
    (403, 200, "PUT", "b", {"auth": "url", "late": {"x-amz-checksum-crc32": "AAAAAA=="}}),
    (403, 400, "PUT", "b", {"auth": "url", "late": {"x-amz-checksum-crc32": "AAAAAA=="}, "body": b"x"}),
    (403, 200, "PUT", "b", {"headers": {"expect": "100-continue"}, "lost": ["expect"]}),
    (403, 204, "DELETE", "b", {"headers": {"content-length": "0"}, "lost": ["content-length"]}),
    (403, 403, "PUT", "b", {"auth": "url", "headers": {"content-length": "0"}, "lost": ["content-length"],
                            "late": {"transfer-encoding": "chunked"}, "body": b"1\r\nx\r\n0\r\n\r\n"}),
    (403, 403, "PUT", "b", {"headers": {"if-none-match": "*"}, "lost": ["if-none-match"], "late": ACL}),
    (403, 403, "PUT", "b", {"auth": "url", "wire": lambda target: target + "&Content-Type=text/html"}),
    (200, 403, "PUT", "ab", public("X-Amz-Storage-Class", "STANDARD_IA")),
    (200, 400, "PUT", "b", {"query": {"Content-Type": "a\r\nb: c"}}),
    (400, 200, "GET", "a", {"auth": None, "late": {"authorization": "Bearer of.the.page"}}),
    (400, 403, "GET", "b", {"auth": None, "late": {"authorization": "Bearer of.the.page"}}),
    (400, 200, "GET", "a", public("response-content-disposition", 'attachment; filename="b.pdf"')),
    (400, 200, "GET", "a", public("response-content-type", "image/png")),
    (400, 400, "GET", "a", public("response-content-disposition", "inline")),
    (400, 400, "GET", "a", public("response-content-type", "image/png;,text/html")),
    (200, 400, "GET", "a", public("Response-Content-Type", "text/html")),
    (400, 200, "GET", "a", {"query": {"versionId": ""}}),
    (412, 200, "GET", "a", {"headers": {"if-match": ""}}),
    *((501, 501, method, "a", {"query": {"newthing": ""}}) for method in ("PUT", "DELETE")),
    (501, 200, "PUT", "b", {"query": {"Cache-Control": ""}}),
    (501, 501, "DELETE", "", {"query": {"versionId": ""}}),
    (501, 501, "DELETE", "", {"query": {"list-type": ""}}),
    *((412, 412, "PUT", "a", {"auth": "url", "query": {name: signed}, "late": {name: value}})
      for name, signed in (("If-None-Match", "*"), ("If-Match", '"other"')) for value in ("", "*", '"other"')),
    (200, 200, "POST", "b", {"query": {"uploads": ""}, "headers": EXTRACT}),
    (200, 200, "PUT", "b", {"headers": EXTRACT | {"x-amz-copy-source": "minio/a"}}),
    (400, 400, "DELETE", "a", {"query": {"Tagging": "", "user": ""}}),
    (411, 200, "PUT", "b/", {"lost": ["content-length"]}),
    (400, 200, "GET", "", {"query": {"max-keys": 2 ** 53, "list-type": 1, "encoding-type": "URL"}}),
    (404, 204, "DELETE", "a", {"query": {"uploadId": "0" * 32}}),
    (501, 200, "PUT", "b", {"headers": {SSE + "-context": b64(b"{}")}}),
    (200, 501, "PUT", "b", {"auth": "url", "query": {"X-Amz-Meta-Snowball-Auto-Extract": "true"}}),
    (400, 200, "PUT", "", rule(EXPIRE)),
    (400, 200, "PUT", "", rule("<Filter><And/><Prefix>x</Prefix><Tag/></Filter>", EXPIRE)),
    (400, 400, "PUT", "", rule("<Filtre><Prefix>x</Prefix></Filtre>", EXPIRE)),
    (400, 400, "PUT", "", rule("<Filter>x</Filter><Prefix/>", EXPIRE)),
    (400, 501, "PUT", "", rule(xml("DelMarkerExpiration", xml("Days", 1))))]


def test_statuses(s3):
    for *statuses, method, key, more in STATUSES:
        assert [s3.ask(method, key, bucket=name, **more).status for name in ("aws", "minio")] == statuses, more


def test_an_unsigned_acl_does_not_pass_a_deny(s3):
    mc, app = Admin(s3), Store(s3.hosts[0].s3_port, ("app", "a-long-secret"))
    rights = policy(allow(), deny("s3:PutObject", Condition={"StringEquals": {"s3:x-amz-acl": "public-read"}}))
    assert not mc.ask("PUT", "add-canned-policy", rights.encode(), name="app")
    assert not mc.ask("PUT", "add-user", sealed={"secretKey": app.secret_key, "status": "enabled"}, accessKey="app")
    assert not mc.ask("PUT", "set-user-or-group-policy", policyName="app", userOrGroup="app", isGroup="false")
    private = {"x-amz-acl": "private"}
    for query, late, status in (({}, ACL, 403), (ACL, ACL, 403), (ACL, private, 403), (private, private, 200)):
        assert app.ask("PUT", "b", query, bucket="minio", auth="url", late=late).status == status, (query, late)


def test_a_rewritten_document_keeps_its_keys(ask):
    assert ask("PUT", "k").ok and ask("PUT", " k\r").ok
    assert ask("POST", "", {"delete": ""}, body="\n<D><Quiet>True</Quiet><Object><Key> k&#13;</Key></Object></D>").ok
    assert [ask("HEAD", key).status for key in ("k", " k\r")] == [200, 404]


def test_markers(ask):
    assert all(ask("PUT", key).ok for key in ("m/1/a", "m/1/b", "m/2/a"))
    assert ask("GET", "", {"prefix": "m/", "max-keys": 1}).one("NextMarker") == "m/1/a"
    page = ask("GET", "", {"prefix": "m/", "list-type": 2, "delimiter": "/", "start-after": "m/1/a"})
    assert page.all("CommonPrefixes/Prefix") == ["m/2/"]


def test_content_types(s3, ask):
    assert s3.form("minio", {"key": "t.PDF"}, b"x").ok
    assert ask("PUT", "t1", {"Content-Type": "image/png"}, auth="url", late={"content-type": "text/html"}).ok
    assert ask("PUT", "t2", auth="v2", wire=lambda target: target + "?Content-Type=text/html").status in (200, 400)
    assert [ask("HEAD", key).headers["content-type"] for key in ("t.PDF", "t1")] == ["application/pdf", "image/png"]
    assert ask("HEAD", "t2").headers["content-type"] != "text/html"


def test_a_signed_type_holds_in_any_spelling(ask):
    assert ask("PUT", "t3", {"Content-Type": "image/png"}, auth="url", late={"content-type": "text/html"},
               wire=lambda target: target.replace("Content-Type", "%43ontent-Type")).ok
    assert ask("HEAD", "t3").headers["content-type"] == "image/png"


def test_a_form_without_a_type_stores_no_page(s3, ask):
    for key in ("t.html", "t.svg", "t.xml", "t.js"):
        assert s3.form("minio", {"key": key}, b"x").ok
        assert ask("HEAD", key).headers["content-type"] == "application/octet-stream"


def test_uploads_in_parts(ask):
    upload = {"uploadId": ask("POST", "film", {"uploads": ""}).one("UploadId")}
    with ThreadPoolExecutor(32) as pool:
        parts = list(pool.map(lambda n: ask("PUT", "film", upload | {"partNumber": n}, body=b"x"), range(1, 1002)))
    for more, count in (({}, 1001), ({"max-parts": 10000}, 1001), ({"max-parts": 7}, 7)):
        assert len(ask("GET", "film", upload | more).all("Part/ETag")) == count
    for _ in range(2):
        done = ask("POST", "film", upload, body=xml("CompleteMultipartUpload", xml(
            "Part", xml("PartNumber", 1), xml("ETag", parts[0].headers["etag"]))))
        assert sorted(done.fields) == ["Bucket", "ETag", "Key", "Location"] and done.headers["etag"] == done.one("ETag")
    assert ask("DELETE", "film", upload).ok and ask("HEAD", "film").ok


def test_a_list_shows_the_metadata_that_the_caller_may_read(s3, ask):
    for key, tags in (("a1", "x=1&y=2"), ("a2", "secret=yes"), ("z", "")):
        assert ask("PUT", key, headers={"x-amz-meta-owner": key, "x-amz-meta-a&b": "1", "x-amz-tagging": tags}).ok
    for row, query in (("Contents", {"list-type": 2}), ("Version", {"versions": ""})):
        query["metadata"] = "true"
        for auth, owners, tags in (("header", ["a1", "a2", "z"], ["x=1&y=2", "secret=yes"]), (None, ["a1"], [])):
            page = ask("GET", "", query, auth=auth)
            assert (page.all(row + "/UserMetadata/X-Amz-Meta-Owner"), page.all(row + "/UserTags")) == (owners, tags)
        assert b"UserMetadata" not in s3.ask("GET", "", query, bucket="aws").body
        assert b"UserMetadata" not in ask("GET", "", query, late={"user-agent": "kofn/0.4.0"}).body


def test_a_url_of_version_2_lists_no_metadata(s3, ask):
    url = Signed(s3, "GET", "/minio/")
    url.sign_v2(600)
    page = ask("GET", auth=None, wire=lambda _: url.target + "&metadata=true")
    assert page.all("Contents/Key") and b"UserMetadata" not in page.body


def test_long_tags_shorten_the_page(ask):
    keys = [f"long/{n:03}" for n in range(130)]
    tags = xml("Tagging", xml("TagSet", *(
        xml("Tag", xml("Key", n, "字" * 127), xml("Value", "字" * 256)) for n in range(10))))
    with ThreadPoolExecutor(16) as pool:
        assert all(pool.map(lambda key: ask("PUT", key).ok and ask("PUT", key, {"tagging": ""}, body=tags).ok, keys))
    for row, query, marker, field in (("Contents", {"list-type": 2}, "continuation-token", "NextContinuationToken"),
                                      ("Version", {"versions": "", "max-keys": 500}, "key-marker", "NextKeyMarker")):
        query |= {"metadata": "true", "prefix": "long/"}
        first = ask("GET", "", query)
        rest = ask("GET", "", query | {marker: first.one(field)})
        assert first.all(row + "/Key") + rest.all(row + "/Key") == keys
        assert len(first.all(row + "/UserTags") + rest.all(row + "/UserTags")) == len(keys)


# What minio-go, -java, -js, -py and -dotnet can send beyond the S3 that other tests cover: "METHOD KEY WORD...".
# A word is header:value or parameter=value, and the key / is the bucket.
REFUSED = [
    "PUT s x-amz-meta-snowball-auto-extract:true x-amz-write-offset-bytes:4 x-minio-source-etag:abc x-minio-meta-a:1",
    "PUT s x-minio-source-mtime:2020-01-01T00:00:00Z x-minio-source-replication-request:true annotation=",
    f"PUT s x-minio-source-replication-check:true x-minio-fanout-list:x {SSE}-context:eyJhIjoiYiJ9",
    "GET s x-minio-extract:true x-minio-source-deletemarker:true lambdaArn=x annotation=&annotationName=a",
    "POST s lambdaArn=x select= restore=",
    "DELETE s x-minio-force-delete:true x-minio-source-deletemarker:true x-minio-source-mtime:x annotation=",
    "GET / events=s3:ObjectCreated:* ping=10&prefix= minio-inventory=&continuation-token= qos= qos-metrics= session=",
    "GET / replication-check= replication-metrics=2 replication-reset-status= max-directory-buckets=1",
    "PUT / minio-inventory=&id=1 qos= replication-reset=&arn=x replication-reset-cancel=",
    "DELETE / minio-inventory=&id=1"]
HARMLESS = [
    "PUT s x-amz-acl:public-read x-amz-grant-read:id=x x-amz-expected-bucket-owner:x x-amz-mfa:x",
    "PUT s x-amz-website-redirect-location:/x x-amz-annotation-directive:COPY x-amz-replication-status:PENDING",
    "PUT s x-amz-sdk-checksum-algorithm:CRC32 x-amz-bucket-object-lock-token:x x-amz-meta-snowball-auto-extract:false",
    *(f"PUT s x-minio-source-replication-{name}-timestamp:x" for name in ("tagging", "retention", "legalhold")),
    "GET s x-minio-source-proxy-request:false x-minio-check-replication-ready:true",
    "GET / unsorted=true", "PUT / x-minio-force-create:true"]


def test_what_the_sdks_can_send(ask):
    assert ask("PUT", "s", body=b"data").ok
    for status, rows, data in ((501, REFUSED, b"other"), (200, HARMLESS, b"data")):
        for method, key, *words in map(str.split, rows):
            for word in words:
                more = ({"headers": [word.split(":", 1)]} if word.startswith("x-") else
                        {"query": [pair.split("=") for pair in word.split("&")]})
                answer = ask(method, key.strip("/"), body=data * ((method, key) == ("PUT", "s")), **more)
                assert (answer.status, ask("GET", "s").body) == (status, b"data"), (method, word)
    # mc then deletes the objects itself.
    assert ask("DELETE", headers={"x-minio-force-delete": "true"}).one("Code") == "BucketNotEmpty"
