"""test_notify_feed.py: waiting events outlast the move and the deletion of their bucket, and keep their pool."""
from growing import apply, file_of
from program import kofn
from webhooks import Receiver, configured, notifying
from wire import eventually, expect

POOLS = [("default", "2+1", ""), ("other", "1+2", "")]


def test_moves():
    r = Receiver()
    with configured("1 host", f'name: hook, url: "{r.url}", pause_max: 500ms, delay: 0s, timeout: 30s',
                    pools=POOLS) as c:
        host = c.start().hosts[0]
        notifying(c, "moving")
        answers = [expect(c.put("moving", "k", b"first"), 200)]
        kofn(host, "bucket", "move", "moving", "other", "--force", "--wait")
        answers += [expect(c.put("moving", "k", b"second"), 200), expect(c.delete("moving", "k"), 204)]
        expect(c.request("DELETE", "/moving"), 204)
        c.pools = POOLS[:1]
        assert "changes of its former buckets still wait" in apply(c, status=2)
        came = [e.request_id for e in r.listen().wait("moving", 3)]
        assert came == [a.headers["x-amz-request-id"] for a in answers] and len(r.taken) == 3
        eventually("the pool may go",
                   lambda: "pool other is removed" in kofn(host, "cluster", "plan", file_of(c), ends=None).stdout)
