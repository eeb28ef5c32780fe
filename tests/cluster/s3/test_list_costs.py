"""test_list_costs.py: lists and commands make no read for each bucket or upload."""
import json
import re

import pytest

from heal_bed import each
from program import kofn
from uploads import Upload
from wire import expect, xml_of

pytestmark = [pytest.mark.slow, pytest.mark.seconds(10)]

COUNT = 200


def reads(c, action):
    """Returns the least of three turns, because background tasks read too."""
    def total():
        pages = (host.request_admin("GET", "/metrics")[1].decode() for host in c.hosts)
        pattern = r'kofn_drive_operation_duration_seconds_count\{.*operation="read".*\} (\d+)'
        return sum(int(n) for page in pages for n in re.findall(pattern, page))

    def turn():
        before = total()
        action()
        return total() - before
    return min(turn() for _ in range(3))


def test_buckets(c):
    each(lambda i: c.make_bucket(f"many-{i:03}"), range(COUNT))
    policy = {"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                             "Resource": "arn:aws:s3:::many-007/*"}]}
    expect(c.request("PUT", "/many-007?policy", json.dumps(policy)), 204)
    assert len(xml_of(c.request("GET", "/?prefix=many-")).findall("Buckets/Bucket")) == COUNT
    assert reads(c, lambda: c.request("GET", "/")) < COUNT / 4
    assert reads(c, lambda: kofn(c, "bucket", "info", "many-001")) < COUNT / 2
    listed = json.loads(kofn(c, "bucket", "list", "--json").stdout)["buckets"]
    assert [b["name"] for b in listed if b["anonymous"]["state"] != "private"] == ["many-007"]


def test_uploads(c):
    c.make_bucket("uploads")
    each(lambda i: Upload(c, "uploads", f"{i:03}"), range(COUNT))
    cold = {"x-amz-storage-class": "STANDARD_IA", "x-amz-checksum-algorithm": "SHA256"}
    Upload(c, "uploads", "long", cold | {"x-amz-meta-a": "a" * 1990, "Cache-Control": "b" * 999})
    Upload(c, "uploads", "short", cold)
    *plain, long, short = xml_of(c.request("GET", "/uploads?uploads")).findall("Upload")
    assert len(plain) == COUNT and plain[0].findtext("StorageClass") == "STANDARD"
    for field, value in (("StorageClass", "STANDARD_IA"), ("ChecksumAlgorithm", "SHA256"),
                         ("Initiator/ID", plain[0].findtext("Owner/ID"))):
        assert long.findtext(field) == short.findtext(field) == value
    assert reads(c, lambda: c.request("GET", "/uploads?uploads")) < COUNT / 4
