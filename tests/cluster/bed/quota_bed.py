"""quota_bed.py: what the tests of quotas share."""
import contextlib

from heal_bed import B
from program import kofn
from wire import eventually, expect


def limit(c, *options, bucket=B):
    return kofn(c, "quota", "set", "--bucket", bucket, *options)


def holds(host, size, objects, bucket=B):
    """Waits until the host gives these figures as exact."""
    def agrees():
        [e] = host.admin_json(f"/admin/v1/quota?bucket={bucket}")["buckets"]
        return e["exact"] and (e["bytes"], e["objects"]) == (size, objects)
    eventually(f"{bucket} holds {size} bytes in {objects} objects", agrees)


def refused(answer, whose="bucket."):
    expect(answer, 403, "QuotaExceeded")
    assert whose.encode() in answer.body, answer


@contextlib.contextmanager
def announced(c, host, key, size, bucket=B):
    """Sends the head of a PUT with Expect. Yields the connection and the status of the first answer."""
    with contextlib.closing(c.connection(host)) as conn:
        conn.request("PUT", c.path(bucket, key), None, {**c.auth(), "Content-Length": size, "Expect": "100-continue"})
        yield conn, int(conn.sock.recv(4096).split()[1])
