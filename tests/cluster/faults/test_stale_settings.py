"""What a host without a quorum says of a bucket that it has cached."""
import time

from wire import expect, running

FRESH_S = 1.5  # The cache is trusted for a second.


def test_versioning_and_lock_are_never_stale():
    with running() as c:
        c.make_bucket("box")
        expect(c.request("GET", "/box?versioning", host=0), 200)
        for host in c.hosts[1:]:
            host.kill()
        time.sleep(FRESH_S)
        for setting in ("versioning", "object-lock"):
            expect(c.request("GET", f"/box?{setting}", host=0), 503)
