"""test_tag_limits.py: the largest tag sets, in letters of one to four bytes, through every request that takes tags."""

import json
import urllib.parse

import pytest

from wire import expect, running, xml_of

LETTERS = "aя語𠮷"
METADATA = {"x-amz-meta-m": "m" * 2047, "content-disposition": "d" * 1000}  # These share the row with the tags.


def largest(letter, count):
    return {f"{i:02}" + letter * 126: LETTERS + letter * 252 for i in range(count)}


def elements(tags):
    return "".join(f"<Tag><Key>{k}</Key><Value>{v}</Value></Tag>" for k, v in tags.items())


def document(tags):
    """Character references are the longest way to write a letter."""
    return f"<Tagging><TagSet>{elements(tags)}</TagSet></Tagging>".encode("ascii", "xmlcharrefreplace")


def header(tags):
    return {"x-amz-tagging": urllib.parse.urlencode(tags), **METADATA}


def tags_of(c, path, query=""):
    root = xml_of(expect(c.request("GET", f"{path}?tagging{query}"), 200))
    return {tag.findtext("Key"): tag.findtext("Value") for tag in root.iter("Tag")}


def by_put(c, key, tags):
    return c.put("tags", key, b"x", headers=header(tags))


def by_tagging(c, key, tags):
    expect(c.put("tags", key, b"x", headers=METADATA), 200)
    return c.request("PUT", f"/tags/{key}?tagging", document(tags))


def by_copy(c, key, tags):
    expect(by_put(c, "source", largest(LETTERS[-1], 10)), 200)
    copy = {"x-amz-copy-source": "tags/source", "x-amz-tagging-directive": "REPLACE"}
    return c.put("tags", key, b"", headers={**copy, **header(tags)})


def by_upload(c, key, tags):
    begun = c.request("POST", f"/tags/{key}?uploads", headers=header(tags))
    if begun.status != 200:
        return begun
    target = f"/tags/{key}?uploadId={xml_of(begun).findtext('UploadId')}"
    etag = expect(c.request("PUT", target + "&partNumber=1", b"x"), 200).headers["etag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    return c.request("POST", target, f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode())


def by_form(c, key, tags):
    fields = {"key": key, "success_action_status": 200, "tagging": document(tags).decode(), **METADATA, "file": "x"}
    body = "".join(f'--b\r\nContent-Disposition: form-data; name="{n}"\r\n\r\n{v}\r\n' for n, v in fields.items())
    headers = {"Content-Type": "multipart/form-data; boundary=b"}
    return c.request("POST", "/tags", (body + "--b--\r\n").encode(), headers=headers, auth=False)


@pytest.fixture(scope="module")
def c():
    rule = {"Principal": "*", "Resource": "arn:aws:s3:::tags/*"}
    statements = [{**rule, "Effect": "Allow", "Action": "s3:*"}]
    for action, key in (("s3:GetObject", "s3:ExistingObjectTag/z"), ("s3:PutObject", "s3:RequestObjectTag/z")):
        statements.append({**rule, "Effect": "Deny", "Action": action, "Condition": {"StringLike": {key: "secret*"}}})
    statements[-1]["Resource"] = "arn:aws:s3:::tags/open*"
    with running("1 host") as c:
        c.make_bucket("tags")
        expect(c.request("PUT", "/tags?policy", json.dumps({"Statement": statements}).encode()), 204)
        yield c


def test_objects(c):
    """An object takes 10 tags of 128 + 256 characters beside the largest metadata, and no more"""
    for write in (by_put, by_tagging, by_copy, by_upload, by_form):
        for letter in LETTERS:
            key, tags = f"{write.__name__}{ord(letter)}", largest(letter, 10)
            expect(write(c, key, tags), 200)
            assert c.head("tags", key).headers["x-amz-tagging-count"] == "10"
            expect(c.put("tags", "copy", b"", headers={"x-amz-copy-source": f"tags/{key}"}), 200)
            assert tags_of(c, f"/tags/{key}") == tags_of(c, "/tags/copy") == tags, key
        expect(write(c, "no", largest("a", 11)), 400, "BadRequest")
        expect(write(c, "no", {"語" * 129: ""}), 400, "InvalidTag")
        expect(write(c, "no", {"k": "語" * 257}), 400, "InvalidTag")


def test_policies(c):
    """A policy sees the last tag of the largest set, of the request and of the object at once"""
    tags = largest(LETTERS[-1], 9)
    for key, last, status in (("open", "public", 200), ("closed", "secret", 403)):
        mine = {**tags, "z": last + LETTERS[-1] * 250}
        expect(by_put(c, key, mine), 200)
        expect(c.get("tags", key, headers=header(tags), auth=False), status)
        expect(c.put("tags", "open", b"x", headers=header(mine), auth=False), status)


def test_older_versions(c):
    """An older version takes the largest set too"""
    body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    expect(c.request("PUT", "/tags?versioning", body), 200)
    query = "&versionId=" + expect(by_put(c, "old", largest("語", 10)), 200).headers["x-amz-version-id"]
    expect(c.put("tags", "old", b"newer"), 200)
    tags = largest(LETTERS[-1], 10)
    expect(c.request("PUT", f"/tags/old?tagging{query}", document(tags)), 200)
    assert tags_of(c, "/tags/old", query) == tags


def test_buckets(c):
    """A bucket takes 50 such tags, when it is created and later, and no more"""

    def create(path, tags):
        body = f"<CreateBucketConfiguration><Tags>{elements(tags)}</Tags></CreateBucketConfiguration>"
        return c.request("PUT", path, body.encode("ascii", "xmlcharrefreplace"))

    tags = largest(LETTERS[-1], 50)
    expect(create("/created", tags), 200)
    expect(c.request("PUT", "/tags?tagging", document(tags)), 200)
    assert tags_of(c, "/created") == tags_of(c, "/tags") == tags
    expect(create("/refused", largest("a", 51)), 400, "BadRequest")
    expect(c.request("PUT", "/tags?tagging", document(largest("a", 51))), 400, "BadRequest")
