"""test_key_limits.py: a reload adds no key that the cluster cannot record."""

import pytest

from program import kofn
from reloading import keys, reload
from wire import eventually, expect, running

pytestmark = pytest.mark.slow

KMS = {"x-amz-server-side-encryption": "aws:kms"}
KEY_ID = "x-amz-server-side-encryption-aws-kms-key-id"
BODY = b"a secret"


def assert_readable(c, key):
    assert [c.get("box", key, host=host).body for host in c.hosts] == [BODY] * len(c.hosts)


def test_key_beyond_the_limit():
    """A reload refuses the 201st key, and a start with it goes on with the 200th."""
    with running("1 host", drives_per_host=1, pool="1+0", server="workers: 2") as c:
        (host,) = c.hosts
        c.make_bucket("box")
        reload(c.hosts, encryption=keys(c, "k0"))
        for first in range(1, 200, 50):
            last, names = f"k{first - 1}", [f"k{n}" for n in range(first, min(first + 50, 200))]
            reload(c.hosts, encryption=keys(c, names[-1], *names[:-1], last))
            for name in (*names[:-1], last):
                kofn(c, "encryption", "move", name)
            reload(c.hosts, *(word for name in (*names[:-1], last) for word in ("--drop-key", name)),
                   encryption=keys(c, names[-1]))
        assert "k200 would exceed the limit of 200 keys" in reload(c.hosts, encryption=keys(c, "k200", "k199"), ends=1)

        c.stop()
        c.start()
        assert eventually("a write", lambda: c.put("box", "k", BODY, headers=KMS).headers.get(KEY_ID)) == "k199"
        assert b"limit" in expect(c.put("box", "k", BODY, headers=KMS | {KEY_ID: "k200"}), 503).body
        kofn(c, "key", "create", "root")
        assert "once all hosts have it" not in kofn(c, "reload")
        (warning,) = host.admin_json("/admin/v1/status")["configuration"]["warnings"]
        assert "k200, which exceeds the limit of 200 keys" in warning
        reload(c.hosts, encryption=keys(c, "k199"))
        assert not host.admin_json("/admin/v1/status")["configuration"]["warnings"]
        assert_readable(c, "k")
