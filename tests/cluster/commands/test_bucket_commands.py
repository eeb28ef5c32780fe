"""test_bucket_commands.py: buckets are made, shown and removed without an S3 client."""
import json

import pytest

from cluster import Cluster
from program import kofn
from scratch import scratch
from wire import expect

ROUTE = "/admin/v1/buckets"


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, hosts=1, drives_per_host=3,
                                    pools=[("default", "2+1", ""), ("copies", "1+2", "")]) as c:
        yield c.start()


def test_routes(c):
    host = c.hosts[0]
    ann = json.loads(kofn(c, "user", "add", "ann", "--json"))["canonical_id"]

    def make(**members):
        return host.request_admin("POST", ROUTE, json.dumps(members))[0]

    assert make(name="plain") == make(name="locked", owner="ann", pool="copies", lock=True) == 200
    assert make(name="plain", versioning=True) == 409
    assert make(name="Plain") == make() == make(name="other", versionning=True) == 400
    assert make(name="other", owner="bob") == make(name="other", pool="system") == 404
    locked, plain = host.admin_json(ROUTE)["buckets"]
    assert [locked[k] for k in ("owner", "pool", "versioning", "lock")] == [ann, "copies", "enabled", True]
    assert [plain[k] for k in ("pool", "versioning", "lock")] == ["default", "off", False]
    assert 0 < plain["created"] <= locked["created"] and plain["owner"].encode() in c.request("GET", "/").body
    assert b"Enabled" in expect(c.request("GET", "/locked?object-lock"), 200).body
    expect(c.put("plain", "key", b"x"), 200)
    for bucket, status in (("plain", 409), ("locked", 200), ("locked", 404), ("%00", 404)):
        assert host.request_admin("DELETE", f"{ROUTE}?bucket={bucket}")[0] == status
