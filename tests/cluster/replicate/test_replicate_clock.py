"""test_replicate_clock.py: replication goes on, and its status is true, after the source's clock was ahead."""
import os

import clock_fault
import sites
from program import kofn
from wire import eventually, expect

B = "photos"
TAGS = "<Tagging><TagSet><Tag><Key>copy</Key><Value>yes</Value></Tag></TagSet></Tagging>"
LEAP_MS = 800_000  # Signatures are still accepted.


def test_rules_and_objects_from_a_leap(work):
    with sites.linked(work, [B]) as (c, far, link):
        def status(key):
            return c.head(B, key).headers.get("x-amz-replication-status")

        def target():
            return sites.targets(c.hosts[0], B)[0]

        clock = clock_fault.ClockFault(work / "clock")
        asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        c.stop()
        c.wait_ready([c.hosts[0].start({**clock.env, "ASAN_OPTIONS": asan})])
        clock.set(LEAP_MS)
        no_existing = "<ExistingObjectReplication><Status>Disabled</Status></ExistingObjectReplication>"
        expect(sites.set_rules(c, B, sites.rule(f"far/{B}", more=no_existing)), 200)
        kofn(c, "replicate", "wait", "--timeout", "100s")
        with link.cut():
            expect(c.put(B, "ahead", "x"), 200)
            clock.set(0)
            assert target()["through_ms"] == 0, "a change of unknown age waits"
            assert status("ahead") == "PENDING"
        expect(c.put(B, "later", "x"), 200)
        eventually("both copies", lambda: status("ahead") == status("later") == "COMPLETED")
        assert far.list_keys(B) == ["ahead", "later"]

        with link.cut():
            for key in ("ahead", "later"):
                expect(c.request("PUT", f"/{B}/{key}?tagging", TAGS), 200)
                expect(c.request("PUT", f"/{B}/{key}?acl", headers={"x-amz-acl": "private"}), 200)
                assert status(key) == "PENDING"
        eventually("the tags", lambda: status("ahead") == status("later") == "COMPLETED")
        assert all(far.head(B, key).headers.get("x-amz-tagging-count") for key in ("ahead", "later"))
