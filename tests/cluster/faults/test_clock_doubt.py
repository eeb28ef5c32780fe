"""test_clock_doubt.py: clocks that are 400 days off date no write back, and end no object, upload or retention early.

Three hosts, 2+1. One, two or all clocks go wrong, at a start or by a jump. storage/loop/clocks_test.c has the waits of
hours and days.
"""
import email.utils
import os
import re
import signal
import subprocess
import time

import pytest

import clock_fault
from cluster import Cluster
from wire import eventually, expect

pytestmark = [pytest.mark.slow, pytest.mark.seconds(25)]

DAY = 86400
FAR = 400 * DAY
RULES = ("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>due</Prefix></Filter><Expiration>"
         "<Date>2020-01-01T00:00:00Z</Date></Expiration></Rule><Rule><Status>Enabled</Status><Filter/><Expiration>"
         "<Days>36500</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>36500</NoncurrentDays>"
         "</NoncurrentVersionExpiration><AbortIncompleteMultipartUpload><DaysAfterInitiation>36500"
         "</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>")  # 10 hours here
LOCK = ("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>"
        "COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>")


class Hosts:
    def __init__(self, c):
        self.c = c
        self.clocks = [clock_fault.ClockFault(c.dir / f"clock{h.index}") for h in c.hosts]

    def jump(self, *offsets):
        for clock, seconds in zip(self.clocks, offsets, strict=False):
            clock.set(seconds * 1000)

    def power_cut(self, *offsets):
        """As many hosts come back as there are offsets."""
        self.c.stop(signal.SIGKILL)
        self.jump(*offsets)
        asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        back = [h.start({**self.clocks[h.index].env, "ASAN_OPTIONS": asan}) for h in self.c.hosts[:len(offsets)]]
        self.c.wait_ready(back)

    def say(self, doubt, *offsets):
        """Waits until every host that runs has this doubt, and sees the clocks at these offsets."""
        def sees(host):
            status = host.admin_json("/admin/v1/status")
            return bool(doubt) == bool(status["clock_doubt"]) and doubt in status["clock_doubt"] and all(
                abs(x.get("clock_offset_ms", 1e15) / 1000 - off) < 600
                for x, off in zip(status["hosts"], offsets, strict=False))
        eventually(f"{doubt!r}, {offsets}", lambda: all(sees(h) for h in self.c.hosts if h.alive()))


def date_of(c, key, host):
    expect(c.put("box", key, "x", host=host), 200)
    return email.utils.parsedate_to_datetime(c.head("box", key, host=host).headers["Last-Modified"]).timestamp()


def dates_hold(c, name):
    """Objects, versions and uploads get today's date through every host."""
    for host in filter(lambda h: h.alive(), c.hosts):
        before = int(time.time())
        assert before - 10 <= date_of(c, name, host) <= time.time() + 600, name
        expect(c.request("POST", f"/box/{name}?uploads", host=host), 200)


def holdings(c):
    return [re.findall(rb"<(?:VersionId|UploadId)>(.*?)<", expect(c.request("GET", f"/box?{what}"), 200).body)
            for what in ("versions&prefix=k", "uploads")]


def lifecycle_waits(c):
    expect(c.put("box", "due", "x"), 200)
    time.sleep(2.5)  # two rounds
    expect(c.head("box", "due"), 200)


def lifecycle_runs(c):
    for _ in range(2):  # The second needs a round that has begun after the first.
        eventually("the rule", lambda: c.head("box", "due").status == 404)
        expect(c.put("box", "due", "x"), 200)


def retained(c, host=0):
    """Writes a version under the default retention, which must last for its 30 days."""
    version = expect(c.put("vault", "k", "x", host=host), 200).headers["x-amz-version-id"]
    until = c.head("vault", "k").headers["x-amz-object-lock-retain-until-date"][:10]
    assert until in [time.strftime("%F", time.gmtime(time.time() + 30 * DAY + s)) for s in (-600, 600)], until
    return f"/vault/k?versionId={version}"


def behind(c, hosts):
    hosts.power_cut(-FAR, 0)
    dates_hold(c, "k1")
    hosts.say("no majority", -FAR, 0)
    retained(c)
    lifecycle_waits(c)
    words = "the clock of host n1 is 400 days behind"
    for host in c.hosts[:2]:
        eventually("the log", lambda host=host: words in host.log_text() and "in doubt" in host.log_text())
        printed = subprocess.run([c.binary, "status", host.admin[7:]], capture_output=True, text=True).stdout
        status = " ".join(printed.split())
        assert words in status and "clocks are in doubt" in status, status
        metrics = host.request_admin("GET", "/metrics")[1].decode()
        assert "kofn_clocks_in_doubt 1" in metrics, metrics
        assert abs(float(re.search(r'kofn_clock_offset_seconds{peer="n1"} (.*)', metrics)[1]) + FAR) < 600
    last = date_of(c, "k1", 1)
    hosts.power_cut(-FAR, -FAR, -FAR)
    assert all(date_of(c, "k2", host) >= last for host in c.hosts)
    dates_hold(c, "k2")
    hosts.say("days behind the timestamps", -FAR, -FAR, -FAR)
    assert b"clocks" in expect(c.put("vault", "k", "x"), 503).body
    hosts.jump(-FAR, -FAR, 0)
    hosts.say("no majority", -FAR, -FAR, 0)
    dates_hold(c, "k3")
    hosts.jump(-FAR, 0, 0)
    hosts.say("", -FAR, 0, 0)
    dates_hold(c, "k4")


def ahead(c, hosts, version):
    upload = re.search(rb"<UploadId>(.*?)<", c.request("POST", "/vault/parts?uploads").body)[1].decode()
    part = expect(c.request("PUT", f"/vault/parts?uploadId={upload}&partNumber=1", "x"), 200).headers["ETag"]
    parts = (f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{part}</ETag></Part>"
             "</CompleteMultipartUpload>")
    hosts.jump(FAR, FAR, 0)
    hosts.say("jumped 400 days", 0, 0, -FAR)
    expect(c.request("POST", f"/vault/parts?uploadId={upload}", parts), 503)
    for go_wrong in (hosts.jump, hosts.power_cut):
        go_wrong(FAR, FAR, FAR)
        hosts.say("jumped 400 days", 0, 0, 0)
        for host in c.hosts:
            assert b"clocks" in expect(c.request("DELETE", version, host=host), 503).body
            expect(c.request("PUT", version + "&retention", "<Retention/>", host=host), 503)
        lifecycle_waits(c)
    assert date_of(c, "future", 0) > time.time() + FAR - DAY
    hosts.jump(0, 0, 0)
    hosts.say("", 0, 0, 0)
    expect(c.request("DELETE", version), 403)
    expect(c.request("POST", f"/vault/parts?uploadId={upload}", parts), 200)
    assert abs(date_of(c, "future", 0) - time.time()) < 600
    retained(c)


@pytest.mark.skipif(not clock_fault.preload_path(), reason="libkofn_clock_fault.so was not built")
def test_clocks_behind_and_ahead(work):
    with Cluster(work, server="lifecycle_day: 1s") as c:
        hosts = Hosts(c)
        hosts.power_cut(0, 0, 0)
        c.make_bucket("box")
        expect(c.request("PUT", "/box?versioning", "<VersioningConfiguration><Status>Enabled</Status>"
                         "</VersioningConfiguration>"), 200)
        expect(c.request("PUT", "/box?lifecycle", RULES), 200)
        c.make_bucket("vault", headers={"x-amz-bucket-object-lock-enabled": "true"})
        expect(c.request("PUT", "/vault?object-lock", LOCK), 200)
        version = retained(c)
        assert not any("clock" in h.log_text() for h in c.hosts)
        behind(c, hosts)
        held = holdings(c)
        assert [len(x) for x in held] == [15, 11], held
        lifecycle_runs(c)
        assert holdings(c) == held
        print("ok: one, two and three clocks behind date nothing back; log, status and metrics name them")
        ahead(c, hosts, version)
        lifecycle_runs(c)
        assert holdings(c) == held
        print("ok: clocks ahead end nothing, and a write from that time holds nothing")
