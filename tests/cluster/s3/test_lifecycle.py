"""test_lifecycle.py: objects and abandoned uploads expire on real hosts whose day is a few seconds, also with a host
killed, and nothing goes that no rule fits."""
import time

import pytest

from lifecycle_bed import rule, set_rules
from program import kofn
from uploads import Upload
from wire import eventually, expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", server="lifecycle_day: 2s") as c:
        yield c


def test_expires(c):
    """By days, prefix, tag and size; what no enabled rule fits stays"""
    c.make_bucket("rules")
    for key in ("old/1", "old/2", "kept/1", "tagged", "untagged", "off/1", "late/1"):
        expect(c.put("rules", key, b"x", headers={"x-amz-tagging": "go=yes"} if key == "tagged"
                     else {"x-amz-tagging": "go=no"}), 200)
    expect(c.put("rules", "big/1", b"x" * 2000), 200)
    expect(c.put("rules", "big/2", b"x" * 10), 200)
    c.make_bucket("ruleless")
    expect(c.put("ruleless", "old/1", b"x"), 200)
    set_rules(c, "rules", rule("a", "<Prefix>old/</Prefix>"), rule("b", "<Tag><Key>go</Key><Value>yes</Value></Tag>"),
              rule("c", "<Prefix>off/</Prefix>", status="Disabled"),
              rule("d", "<And><Prefix>big/</Prefix><ObjectSizeGreaterThan>1000</ObjectSizeGreaterThan></And>"),
              rule("e", "<Prefix>late/</Prefix>", "<Days>1000</Days>"))
    eventually("the old objects go", lambda: c.list_keys("rules") == ["big/2", "kept/1", "late/1", "off/1", "untagged"])
    time.sleep(5)
    assert c.list_keys("rules") == ["big/2", "kept/1", "late/1", "off/1", "untagged"]
    assert c.list_keys("ruleless") == ["old/1"]
    for h in c.hosts:
        assert "lifecycle" not in h.log_text() or "error" not in h.log_text()


@pytest.mark.after("test_expires")
def test_header(c):
    """x-amz-expiration says when and by which rule"""
    for method in ("PUT", "GET", "HEAD"):
        a = expect(c.request(method, "/rules/late/2", b"x" if method == "PUT" else None), 200)
        assert (a.headers["x-amz-expiration"].startswith('expiry-date="')
                and a.headers["x-amz-expiration"].endswith('GMT", rule-id="e"')), a.headers
    assert "x-amz-expiration" not in expect(c.get("rules", "kept/1"), 200).headers


def test_by_date(c):
    """A date that is over takes all; one to come takes none"""
    c.make_bucket("dates")
    for key in ("past", "future"):
        expect(c.put("dates", key, b"x"), 200)
    set_rules(c, "dates", rule("a", "<Prefix>past</Prefix>", "<Date>2020-01-01T00:00:00Z</Date>"),
              rule("b", "<Prefix>future</Prefix>", "<Date>2999-01-01T00:00:00Z</Date>"))
    eventually("what is over goes", lambda: c.list_keys("dates") == ["future"])


def test_a_host_less(c):
    """With a host killed the others take its buckets over; more objects than a page"""
    names = [f"many-{i}" for i in range(4)]
    for name in names:
        c.make_bucket(name)
    for i in range(300):
        expect(c.put(names[0], f"{i:03}", b"x"), 200)
    for name in names:
        expect(c.put(name, "old", b"x"), 200)
        set_rules(c, name, rule("a"))
    c.hosts[2].kill()
    for name in names:
        eventually(f"{name} is emptied", lambda name=name: c.list_keys(name) == [])
    c.hosts[2].start()
    c.wait_ready()
    expect(c.request("DELETE", "/many-1?lifecycle"), 204)
    expect(c.put("many-1", "new", b"x"), 200)
    time.sleep(5)
    assert c.list_keys("many-1") == ["new"]


def test_abandoned_uploads():
    """In the dialect minio an upload expires a day after its last part, unless a rule covers it"""
    day_s = 5
    with running("1 host", server=f"lifecycle_day: {day_s}s") as c:
        for bucket, dialect in (("a-native", "aws"), ("b-ruled", "minio"), ("c-plain", "aws")):
            kofn(c, "bucket", "create", bucket, "--dialect", dialect)
        set_rules(c, "b-ruled", "<Rule><Prefix>slow/</Prefix><Status>Enabled</Status><AbortIncompleteMultipartUpload>"
                  "<DaysAfterInitiation>1000</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>")
        kept = [Upload(c, "a-native", "k"), Upload(c, "b-ruled", "slow/k")]
        written = time.time()
        busy = Upload(c, "c-plain", "busy")
        abandoned = [Upload(c, "b-ruled", "k"), Upload(c, "c-plain", "k")]
        abandoned[-1].put(1, b"x")
        kofn(c, "bucket", "set", "c-plain", "--dialect", "minio")
        stalled = False  # If the test itself pauses for a day, the busy upload may expire too.

        def have_expired():
            nonlocal written, stalled
            expired = all(upload.ask("GET").status == 404 for upload in abandoned)
            previous, written = written, time.time()
            answer = busy.ask("PUT", "partNumber=1", b"x")
            stalled |= time.time() - previous >= day_s
            assert stalled or answer.status == 200
            return expired
        eventually("the abandoned uploads expire", have_expired)
        for upload in kept:
            expect(upload.ask("GET"), 200)


def test_tags_are_read_once_a_day():
    day_s, past = 10, "<Date>2020-01-01T00:00:00Z</Date>"
    with running("1 host", server=f"lifecycle_day: {day_s}s") as c:
        def two_passes():
            for _ in range(2):
                expect(c.put("box", "sign", b"x"), 200)
                eventually("a pass", lambda: "sign" not in c.list_keys("box"))

        c.make_bucket("box")
        set_rules(c, "box", rule("a", "<Prefix>sign</Prefix>", past),
                  rule("b", "<Tag><Key>go</Key><Value>yes</Value></Tag>", past))
        time.sleep(-time.time() % day_s)
        day = time.time() // day_s
        two_passes()
        expect(c.put("box", "late", b"x", headers={"x-amz-tagging": "go=yes"}), 200)
        two_passes()
        assert c.list_keys("box") == ["late"] or time.time() // day_s > day
        eventually("the next day's pass", lambda: not c.list_keys("box"))
