"""test_metrics.py: the metrics count exactly what happened, over all loops of a host."""
import os
import random
import signal
import time

import pytest

from metrics_page import page, total
from wire import Wire, auth_line, eventually, expect, head, running

B = "counted"
TOOK = "kofn_s3_request_duration_seconds"


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", server="workers: 2") as c:
        c.make_bucket(B)
        yield c


@pytest.fixture
def host(c):
    return c.hosts[0]


def test_answers(c, host):
    """Answers are counted by operation and status, also those that HTTP refuses"""
    c.put_whole(B, "k", random.randbytes(300_000), host=0)
    for _ in range(20):
        expect(c.get(B, "k", host=0), 200)
        expect(c.get(B, "none", host=0), 404)
    with Wire(host.s3_port) as w:
        w.send(head("GET", "/", "no colon"))
        expect(w.answer("GET"), 400)
    eventually("40 GETs", lambda: total(host, f"{TOOK}_count", operation="GetObject") == 40)
    eventually("the refusal", lambda: total(host, f"{TOOK}_count", operation="Unknown"))
    assert total(host, f"{TOOK}_count", operation="Unknown") == total(host, "kofn_s3_responses_total", code="400") == 1
    assert total(host, "kofn_s3_responses_total", code="404") == 20
    assert total(host, "kofn_s3_request_errors_total", operation="GetObject", **{"class": "4xx"}) == 20
    assert total(host, "kofn_s3_responses_total") == total(host, f"{TOOK}_bucket", le="+Inf")
    assert 300_000 < total(host, "kofn_http_received_bytes_total") < 6e6 < total(host, "kofn_http_sent_bytes_total")


def test_under_way(c, host):
    """A request is under way until it ends, and its time lands in the right bucket"""
    with Wire(host.s3_port) as w:
        w.send(head("PUT", f"/{B}?cors", auth_line(c), "Content-Length: 1"))
        eventually("one request", lambda: total(host, "kofn_s3_requests_in_flight") == 1)
        time.sleep(0.3)
        w.send(b"x")
        expect(w.answer("PUT"), 400)
    eventually("no request", lambda: total(host, "kofn_s3_requests_in_flight") == 0)
    took = total(host, f"{TOOK}_sum", operation="PutBucketCors")
    assert 0.3 <= took < 200, took
    for labels, count in page(host)[f"{TOOK}_bucket"].items():
        assert labels[0][1] != "PutBucketCors" or count == (took <= float(labels[1][1])), labels


def test_calls(c, host):
    """Each host times its own drives and its peers, and a stopped peer stands out"""
    c.put_whole(B, "staged", random.randbytes(3 << 20))
    for h in c.hosts:
        assert total(h, "kofn_drive_operation_duration_seconds_sum", operation="stage") > 0
        assert [labels[0][1].split("/")[0] for labels in page(h)["kofn_drive_operations_in_flight"]] == [h.id]
    before = total(host, "kofn_peer_operation_duration_seconds_sum", peer="n3")
    c.hosts[2].kill(signal.SIGSTOP)
    with Wire(host.s3_port) as w:
        w.send(head("DELETE", f"/{B}/k", auth_line(c)))
        eventually("a call", lambda: total(host, "kofn_peer_operations_in_flight", peer="n3"))
        time.sleep(0.5)
        c.hosts[2].kill(signal.SIGCONT)
        w.answer("DELETE")
    for kind in ("peer", "drive"):
        eventually("no call", lambda kind=kind: total(host, f"kofn_{kind}_operations_in_flight") == 0)
    assert total(host, "kofn_peer_operation_duration_seconds_sum", peer="n3") >= before + 0.5


def test_machine():
    """Three drives on one file system count it once, and the process is as the kernel sees it"""
    with running("1 host", server="workers: 2") as c:
        c.make_bucket(B)
        host = c.hosts[0]
        fs = os.statvfs(c.dir)
        raw = total(host, "kofn_capacity_raw_bytes")
        assert raw == fs.f_blocks * fs.f_frsize == total(host, "kofn_drive_size_bytes") / 3
        assert total(host, "kofn_capacity_usable_bytes", pool="default") == raw // 3 * 2
        now = {name: sum(values.values()) for name, values in page(host).items()}
        assert 0 < now["kofn_capacity_used_bytes"] < raw
        eventually("the status's figure", lambda: total(host, "kofn_capacity_usable_free_bytes") == pytest.approx(
            host.admin_json("/admin/v1/status")["summary"]["free_bytes"], rel=0.03))
        assert abs(now["process_open_fds"] - len(os.listdir(f"/proc/{host.pid}/fd"))) < 10
        assert 1e6 < now["process_resident_memory_bytes"] < now["process_virtual_memory_bytes"]
        assert 0 < now["process_cpu_seconds_total"] < 600 and abs(now["process_start_time_seconds"] - time.time()) < 600
        assert total(host, "kofn_build_info", version=host.admin_json("/admin/v1/status")["version"]) == 1
