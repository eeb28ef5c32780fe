"""test_logs.py: the log says who got errors and why, and who changed what; `kofn log` and `kofn support`."""
import base64
import contextlib
import json
import random
import socket
import struct
import tarfile
import time

import pytest

from access_logs import configure
from metrics_page import checked_page, total
from program import kofn
from wire import Wire, auth_line, eventually, expect, head, running

pytestmark = pytest.mark.slow

B = "watched"
SERVER = "workers: 1\nlog_format: json\n"


def lines(path, **want):
    """The JSON lines that have these fields."""
    found = (json.loads(line) for line in path.read_text().split("\n")[:-1] if line.startswith("{"))
    return [line for line in found if want.items() <= line.items()]


def about(path, answer, **want):
    (line,) = eventually(answer, lambda: lines(path, request=answer.headers["x-amz-request-id"]))
    assert want.items() <= line.items(), line
    return line


def sign_in(c, access_key, secret):
    pair = base64.b64encode(f"{access_key}:{secret}".encode()).decode()
    return c.request("GET", "/", headers={"Authorization": f"Basic {pair}"}, auth=False, host=0)


@pytest.fixture(scope="module")
def c():
    with running("1 host", users=["bob"], cipher_keys=["one"]) as c:
        configure(c, f"{SERVER}audit_log: {c.dir}/audit\naccess_log: {c.dir}/access")
        with c.hosts[0].config.open("a") as config:  # No bucket uses this webhook.
            config.write(f'webhooks: [{{name: hook, url: "{c.hosts[0].admin}/{c.secret_key}"}}]\n')
        c.start().make_bucket(B, acls=True)
        yield c


@pytest.fixture
def log(c):
    return c.hosts[0].log


def test_switches(c, log):
    """Level and formats change while the host runs, and a key forges no line or field"""
    assert kofn(c, "log") == "level: info\nformat: json\naccess-format: text\n"
    assert c.get(B, "quiet").headers["x-amz-request-id"] not in log.read_text()
    kofn(c, "log", "--level", "DEBUG", "--format=text")
    c.get(B, 'a" user=x\n\\')
    eventually("the key", lambda: 'key="a\\" user=x\\x0a\\\\"\n' in log.read_text())
    kofn(c, "log", "--format", "json", "--access-format", "json")
    about(log, c.get(B, 'a"\n\\é'), level="debug", host="n1", code="NoSuchKey", key='a"\n\\\\xc3\\xa9')
    for pad in range(7):
        assert about(log, c.get(B, "x" * pad + "\1" * 900))["key"].endswith("\1...")
    eventually("JSON", lambda: lines(c.dir / "access", error_code="NoSuchKey"))
    assert "debug, info, warn or error" in kofn(c, "log", "--level", "audit", ends=2)
    assert "no option `--lvl`" in kofn(c, "log", "--lvl", "info", ends=2)
    for query in ("format=text&level=audit", "level", "format=", "x=1"):
        assert c.hosts[0].request_admin("PUT", f"/admin/v1/log?{query}")[0] == 400
    assert "level: info\nformat: json" in kofn(c, "log", "--level", "info")


def test_audit(c, log):
    """Changes of rights name their author at any level, and the file has whole documents"""
    file = c.dir / "audit"
    kofn(c, "log", "--level", "error")
    policy = json.dumps({"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                                        "Resource": [f"arn:aws:s3:::{B}/{i}" for i in range(200)]}]}, indent=1)
    put = expect(c.request("PUT", f"/{B}?policy", policy), 204)
    about(file, put, message="changed", operation="PutBucketPolicy", user="root", bucket=B, document=policy)
    assert about(log, put, level="audit", access_key=c.access_key)["document"].endswith("...")
    about(file, c.request("DELETE", f"/{B}?policy", user="bob"), message="denied", user="bob")
    unlogged = [c.request("DELETE", f"/{B}?policy", auth=False), c.put(B, "k", "x"), c.request("GET", f"/{B}?acl")]
    public = {"x-amz-acl": "public-read"}
    about(log, c.request("PUT", f"/{B}/k?acl", "", public), key="k", headers="x-amz-acl: public-read")
    about(file, c.put(B, "open", "x", headers=public), operation="PutObject", acl="public-read")
    assert not any(a.headers["x-amz-request-id"] in file.read_text() for a in unlogged)
    kofn(c, "user", "add", "anna")
    key = json.loads(kofn(c, "key", "create", "anna", "--policy", "readonly", "--json"))
    kofn(c, "user", "disable", "anna")
    eventually("the user", lambda: lines(file, operation="DisableUser", subject="anna", caller="token"))
    assert lines(file, operation="CreateKey", subject=key["access_key"], of_user="anna", document="readonly")
    assert lines(file, message="asked", subject="/admin/v1/log?level=error")
    assert key["secret_key"] not in file.read_text() + log.read_text()
    kofn(c, "log", "--level", "info")


def test_sign_ins(c, log):
    """Failed sign-ins are all counted, logged within a budget, and show no secret"""
    started = time.monotonic()
    about(log, sign_in(c, c.access_key, "wrong"), message="sign-in failed", access_key=c.access_key)
    about(log, sign_in(c, c.secret_key, c.access_key), reason="InvalidAccessKeyId", access_key_start=c.secret_key[:4])
    for _ in range(100):
        c.request("GET", "/", headers={"Authorization": "AWS4-HMAC-SHA256 x"}, auth=False)
    eventually("all are counted", lambda: total(c.hosts[0], "kofn_sign_in_failures_total") == 102)
    assert 10 <= len(lines(log, message="sign-in failed")) <= 11 + time.monotonic() - started


def test_clients_that_leave(c, log):
    """A client that leaves is no failure of the server"""
    expect(c.put(B, "large", random.randbytes(24 << 20)), 200)
    for request in (head("GET", f"/{B}/large", auth_line(c)),
                    head("PUT", f"/{B}/k", auth_line(c), "Content-Length: 9", "Expect: 100-continue")):
        with Wire(c.hosts[0].s3_port) as w:
            w.send(request)
            w.sock.recv(1)
            w.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    eventually("their end", lambda: total(c.hosts[0], "kofn_s3_requests_in_flight") == 0)
    assert not lines(log, message="request failed") and not total(c.hosts[0], "kofn_s3_responses_total", code="500")


def test_support(c, log):
    """`kofn support` packs five files without a secret, with the newest whole lines of the log"""
    def packed(*words):
        path = c.dir / kofn(c, "support", *words, cwd=c.dir).strip()
        assert path.stat().st_mode & 0o077 == 0
        for secret in ("secret", "secret_key", "secret_key_bob", "cipher_one"):
            assert (c.dir / secret).read_bytes().strip() not in path.read_bytes(), secret
        with tarfile.open(path) as tar:
            return {m.name.split("/")[1]: tar.extractfile(m).read().decode() for m in tar}

    files = packed()
    assert json.loads(files["status.json"])["host"] == "n1" and "secret_key: (set)" in files["settings.yaml"]
    assert checked_page(files["metrics.txt"])["kofn_build_info"] and "serving S3" in files["log.txt"]
    assert "worker 0: /admin/v1/support: in fiber_sleep for " in files["fibers.txt"]
    workers = int(files["log.txt"].split(" workers")[0].split()[-1])
    assert files["fibers.txt"].count(": worker: ") == workers, files["fibers.txt"]
    kofn(c, "log", "--level", "debug")
    last = [c.get(B, "\1" * 900) for _ in range(300)][-1]
    about(log, last)
    recent = packed("--output", "again.tar")["log.txt"]
    assert 500_000 < len(recent) <= 512 << 10 and last.headers["x-amz-request-id"] in recent
    assert all(json.loads(line) for line in recent.splitlines())
    assert "File exists" in kofn(c, "support", "--output", "again.tar", ends=1, cwd=c.dir)
    assert (c.dir / "again.tar").exists()


def test_failures():
    """Every 5xx has a line with its cause, and so has a GET that breaks off"""
    with running("3 hosts", server=SERVER) as c:
        c.make_bucket(B)
        log = c.hosts[0].log
        expect(c.put(B, "large", random.randbytes(48 << 20), host=0), 200)
        about(log, expect(c.request("GET", f"/{B}?metrics", host=0), 501), level="warn", code="NotImplemented")
        with Wire(c.hosts[0].s3_port) as w:
            w.send(head("GET", f"/{B}/large", auth_line(c)))
            w.sock.recv(1)
            for host in c.hosts[1:]:
                host.kill()
            c.wait_sight(c.hosts[0], c.hosts[1:], up=False)
            with contextlib.suppress(ConnectionResetError):
                while w.sock.recv(1 << 20):
                    pass
        eventually("its line", lambda: lines(log, message="request failed", status="200", code="IncompleteAnswer",
                                             key="large"))
        eventually("its count", lambda: total(c.hosts[0], "kofn_s3_broken_answers_total") == 1)
        for answer in [expect(c.get(B, "large", host=0), 503) for _ in range(120)]:
            line = about(log, answer, level="error", status="503", user="root", bucket=B, operation="GetObject")
            assert "drives" in line["cause"] and [d[:2] for d in line["drives_away"].split(",")] == ["n2", "n3"], line
