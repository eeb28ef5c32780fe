"""test_lifecycle_versions.py: lifecycle rules for overwrites, versions, delete markers and uploads, on three hosts
whose day is two seconds. tests/sites checks these rules in virtual time."""
import time

import pytest

from lifecycle_bed import rule, set_rules
from wire import eventually, expect, running, xml_of

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", server="lifecycle_day: 2s") as c:
        yield c


def test_rewritten(c):
    """An object that is written again and again is never old, though its bytes stay the same"""
    c.make_bucket("young")
    set_rules(c, "young", rule("a", when="<Days>2</Days>"))
    end = time.monotonic() + 9
    while time.monotonic() < end:
        written = time.monotonic()
        expect(c.put("young", "key", b"same"), 200)
        time.sleep(0.5)
        a = c.get("young", "key")
        old = time.monotonic() - written > 4  # A busy machine may let the two days pass.
        assert a.status == 200 or (old and a.status == 404), a
    eventually("it goes when it is left alone", lambda: c.list_keys("young") == [])


def versions_of(c, bucket):
    """(key, "Version" or "DeleteMarker", id, is latest) of all versions, newest first."""
    doc = xml_of(expect(c.request("GET", f"/{bucket}?versions"), 200))
    return [(e.findtext("Key"), e.tag, e.findtext("VersionId"), e.findtext("IsLatest") == "true") for e in doc
            if e.tag in ("Version", "DeleteMarker")]


def test_noncurrent(c):
    """Versions go a while after they were replaced, but for the newest few; by prefix and tag; the null version too"""
    c.make_bucket("versions")
    days = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>{}</NoncurrentVersionExpiration></Rule>"
    expect(c.put("versions", "null", b"before"), 200)
    expect(c.request("PUT", "/versions?versioning",
                     "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
    ids = {}
    for key in ("gone", "few", "tagged", "kept", "null", "spared"):
        for i in range(5):
            headers = {"x-amz-tagging": "go=yes"} if key == "tagged" and i < 2 or key == "spared" else {}
            ids.setdefault(key, []).append(expect(c.put("versions", key, b"%d" % i, headers=headers),
                                                  200).headers["x-amz-version-id"])

    def rule_of(name, filter, more=""):
        return f"<Rule><ID>{name}</ID><Filter>{filter}</Filter><Status>Enabled</Status>" + days.format(more)

    assert sum(v[1] == "Version" for v in versions_of(c, "versions")) == 31
    # what counts is what they are tagged with now
    for key, i, go in (("tagged", 2, "yes"), *(("spared", i, "no") for i in range(3))):
        body = f"<Tagging><TagSet><Tag><Key>go</Key><Value>{go}</Value></Tag></TagSet></Tagging>"
        expect(c.request("PUT", f"/versions/{key}?tagging&versionId={ids[key][i]}", body), 200)
    set_rules(c, "versions", rule_of("a", "<Prefix>gone</Prefix>"), rule_of("b", "<Prefix>null</Prefix>"),
              rule_of("c", "<Prefix>few</Prefix>", "<NewerNoncurrentVersions>2</NewerNoncurrentVersions>"),
              rule_of("d", "<Tag><Key>go</Key><Value>yes</Value></Tag>"))
    want = {"gone": ids["gone"][4:], "few": ids["few"][2:], "tagged": ids["tagged"][3:], "kept": ids["kept"],
            "null": ids["null"][4:], "spared": ids["spared"][:3] + ids["spared"][4:]}
    want = sorted((key, i) for key, some in want.items() for i in some)
    eventually("old versions go", lambda: sorted((v[0], v[2]) for v in versions_of(c, "versions")) == want)
    time.sleep(5)
    assert sorted((v[0], v[2]) for v in versions_of(c, "versions")) == want
    for key in ids:
        assert expect(c.get("versions", key), 200).body == b"4"


def test_markers(c):
    """Delete markers go once they hide nothing; one that hides a version stays"""
    c.make_bucket("markers")
    expect(c.request("PUT", "/markers?versioning",
                     "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
    for key in ("alone/1", "alone/2", "hides", "other/1"):
        if key == "hides":
            expect(c.put("markers", key, b"x"), 200)
        expect(c.delete("markers", key), 204)
    set_rules(c, "markers",
              rule("a", "<Prefix>alone/</Prefix>", "<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"),
              rule("b", "<Prefix>hides</Prefix>", "<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"))
    want = [("hides", "DeleteMarker"), ("hides", "Version"), ("other/1", "DeleteMarker")]
    eventually("markers go", lambda: sorted(v[:2] for v in versions_of(c, "markers")) == want)
    time.sleep(3)
    assert sorted(v[:2] for v in versions_of(c, "markers")) == want
    set_rules(c, "markers", rule("c", "<Prefix>other/</Prefix>"))  # an age ends them, too
    eventually("an old marker goes", lambda: sorted(v[:2] for v in versions_of(c, "markers")) == want[:2])


def test_uploads(c):
    """Uploads that no client completes are aborted, by prefix"""
    c.make_bucket("uploads")
    abort = "<Rule><ID>u</ID><Filter><Prefix>old/</Prefix></Filter><Status>Enabled</Status>" \
            "<AbortIncompleteMultipartUpload>" \
            "<DaysAfterInitiation>{}</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>"
    set_rules(c, "uploads", abort.format(1000))

    def begin(key):
        a = expect(c.request("POST", f"/uploads/{key}?uploads", b""), 200)
        return a, xml_of(a).findtext("UploadId")

    def there():
        return [u.findtext("Key") for u in xml_of(expect(c.request("GET", "/uploads?uploads"), 200)).findall("Upload")]

    a, old = begin("old/1")
    assert a.headers["x-amz-abort-rule-id"] == "u" and a.headers["x-amz-abort-date"].endswith("GMT"), a.headers
    expect(c.request("PUT", f"/uploads/old/1?partNumber=1&uploadId={old}", b"x" * 100000), 200)
    assert "x-amz-abort-date" not in begin("young/1")[0].headers
    assert there() == ["old/1", "young/1"]
    set_rules(c, "uploads", abort.format(2))
    eventually("the old upload goes", lambda: there() == ["young/1"])
    expect(c.request("PUT", f"/uploads/old/1?partNumber=2&uploadId={old}", b"x"), 404, "NoSuchUpload")
