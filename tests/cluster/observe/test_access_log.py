"""test_access_log.py: the access log names who asked for what, holds no secret, and never holds up a request."""
import datetime
import os
import re
import signal
import subprocess
import urllib.parse

import pytest

from access_logs import configure, parse
from forms import multipart, post
from sign import Signed
from sse import client_key
from uploads import Upload
from wire import Wire, ask, auth_line, eventually, expect, head, running

B = "logged"
BEHIND = {"X-Forwarded-For": "198.51.100.1, 203.0.113.7", "X-Forwarded-Proto": "https"}


def logged(path, answer, **want):
    """Waits for the one line of this answer, with that operation if one is wanted, and compares fields."""
    mark = answer if isinstance(answer, str) else answer.headers["x-amz-request-id"]
    operation = want.get("operation")
    (line,) = eventually(mark, lambda: path.exists() and [x for x in path.read_text().split("\n")[:-1] if mark in x
                                                          and operation in (None, parse(x)["operation"])])
    got = parse(line)
    assert {name: got[name] for name in want} == {name: str(value) for name, value in want.items()}, line
    return got


@pytest.fixture(scope="module")
def c():
    with running("1 host") as c:
        c.make_bucket(B)
        yield c


@pytest.fixture(scope="module", params=[("text", "127.0.0.1"), ("json", "192.0.2.0/24")], ids=lambda p: p[0])
def log(c, request):
    form, trusted = request.param
    configure(c, f"access_log: {c.dir / form}\naccess_log_format: {form}\ntrusted_proxies: [{trusted}]")
    c.start()
    return c.dir / form


def test_fields(c, log):
    """Successes, errors, answers that break off and bytes that are no request each get their line"""
    got = logged(log, c.put(B, "a b%", b"x" * 100), bucket=B, key="a%20b%25", operation="REST.PUT.OBJECT", host_id="n1",
                 requester="root", remote_ip="127.0.0.1", http_status=200, error_code="-", bytes_sent="-",
                 object_size=100, request_uri=f"PUT /{B}/a%20b%25 HTTP/1.1", tls_version="-", access_key=c.access_key)
    form = "[%d/%b/%Y:%H:%M:%S %z]" if got["time"][0] == "[" else "%Y-%m-%dT%H:%M:%S.%f%z"
    assert abs(datetime.datetime.strptime(got["time"], form).timestamp() - log.stat().st_mtime) < 600, got
    assert len(got["bucket_owner"]) == 64 and int(got["turn_around_time"]) <= int(got["total_time"]), got
    logged(log, c.get(B, "a b%", headers={"Range": "bytes=0-9"}), http_status=206, bytes_sent=10, object_size=100)
    logged(log, c.head(B, "none"), http_status=404, bytes_sent="-")
    logged(log, a := c.get(B, "none"), error_code="NoSuchKey", bytes_sent=len(a.body), object_size="-")
    logged(log, c.request("GET", f"/{B}/x?tagging&versionId=null"), operation="REST.GET.OBJECT_TAGGING",
           version_id="null")
    logged(log, c.get(B, "x", auth=False), requester="-", authentication_type="-")
    logged(log, post(c, multipart([("key", "form")], b"abc"), bucket=B, auth=True), key="form", object_size=3)
    up = Upload(c, B, "parts")
    logged(log, up.put(1, bytes(24 << 20)), operation="REST.PUT.PART")
    logged(log, a := up.copy(2, f"{B}/form"), operation="REST.COPY.PART", key="parts", object_size=3)
    logged(log, a, operation="REST.COPY.PART_GET", key="form", object_size=3, request_uri="-", bytes_sent="-")
    logged(log, c.request("POST", f"/{B}?delete", "<Delete><Object><Key>a b</Key></Object></Delete>"),
           operation="BATCH.DELETE.OBJECT", key="a%20b", http_status=204)
    logged(log, up.complete(), operation="REST.POST.UPLOAD", object_size=(24 << 20) + 3)
    with Wire(c.hosts[0].s3_port) as w:
        w.send(head("GET", f"/{B}/parts", auth_line(c), "User-Agent: leaves"))
        w.sock.recv(1)
    logged(log, "leaves", http_status=200, error_code="IncompleteAnswer")
    for garbage in (b"\0\1\r\n\r\n", head("GET", "/x", "Content-Length: x"), head("GET", "/x", "no colon")):
        with Wire(c.hosts[0].s3_port) as w:
            w.send(garbage)
            logged(log, w.answer("GET"), http_status=400, remote_ip="127.0.0.1")


def test_texts(c, log):
    """A client's text cannot end a field or a line, and has a limit"""
    logged(log, ask(c, "GET", f"/{B}/%0A%22%5C", 'User-Agent: a" \\\t\xff'), key="%0A%22%5C",
           user_agent="a%22 %5C%09%FF")
    logged(log, c.get(B, "x", headers={"User-Agent": '"' * 30000}), user_agent="%22" * 2048 + "...")


def test_secrets(c, log):
    """No signature or key is logged, and a wrong secret names no user"""
    hidden = [c.secret_key, c.auth()["Authorization"][6:], "hunter2", list(client_key("a").values())[1][:40]]
    key = [(name.lower(), value) for name, value in client_key("a").items()]
    for version, s in (("SigV4", Signed(c, "PUT", f"/{B}/x", key).presign()),
                       ("SigV2", Signed(c, "PUT", f"/{B}/x").sign_v2(600))):
        url = f"{s.path}?{urllib.parse.urlencode(s.query)}"
        hidden.append(max(re.findall(r"\w+", s.query[-1][1]), key=len))
        logged(log, c.request("PUT", url, auth=False, headers={"Referer": f"http://u:hunter2@site{url}"}),
               requester="root", signature_version=version, authentication_type="QueryString", referer=f"site/{B}/x")
        logged(log, c.request("GET", url, auth=False), requester="-", error_code="SignatureDoesNotMatch")
        for mangled in (urllib.parse.quote(url), url.replace("&", "%26"), url.replace("&", "&amp;"),
                        url.replace("?", "&"), url.replace("Signature", "%53ignature")):
            logged(log, c.request("PUT", mangled, auth=False))
    assert not [word for word in hidden if word in log.read_text()]


def test_proxy(c, log):
    """The log names the client behind a trusted proxy, and believes no other"""
    client = "203.0.113.7" if "127.0.0.1" in c.server else "127.0.0.1"
    for headers in (BEHIND, {"Forwarded": "for=203.0.113.7;proto=https"}):
        logged(log, c.get(B, "x", headers=headers), remote_ip=client)
    with Wire(c.hosts[0].s3_port) as w:
        w.send(b"PROXY TCP4 203.0.113.7 192.0.2.1 1000 443\r\n" + head("GET", "/"))
        logged(log, w.answer("GET"), remote_ip=client)


def test_rotation(c, log):
    """Renaming the file loses no line, SIGHUP does no harm, and the last line is written at the stop"""
    ids = []
    for i in range(5):
        ids += [c.head(B, "x").headers["x-amz-request-id"] for _ in range(20)]
        eventually("a new file", log.exists)
        log.rename(f"{log}.{i}")
        os.kill(c.hosts[0].pid, signal.SIGHUP)
    ids.append(c.head(B, "x").headers["x-amz-request-id"])
    assert c.hosts[0].kill(signal.SIGTERM) == 0
    text = "".join(p.read_text() for p in c.dir.glob(f"{log.name}*"))
    assert all(text.count(one) == 1 for one in ids)


def test_trouble(c, work):
    """A file that hangs or is full costs lines, which are counted; a bad setting is named"""
    host, fifo = c.hosts[0], work / "fifo"
    os.mkfifo(fifo)
    reader = os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)
    for path, count in ((fifo, 400), ("/dev/full", 1)):
        configure(c, f"access_log: {path}")
        c.start()
        for _ in range(count):
            expect(c.head(B, "none", headers={"User-Agent": '"' * 2048, "Referer": '"' * 2048}), 404)
        eventually("a loss", lambda: re.search(rb"log_lost_total [1-9]", host.request_admin("GET", "/metrics")[1]))
        assert host.kill(signal.SIGTERM) == 0
    os.close(reader)
    assert "1 lines lost" in host.log_text()
    for setting, words in (("access_log: here.log", "an absolute path"), ("access_log_format: xml", "text or json"),
                           (f"access_log: {c.dir}/no/log", f"cannot open {c.dir}/no/log")):
        configure(c, setting)
        ended = subprocess.run(host.command, capture_output=True, text=True, timeout=60, check=False)
        assert ended.returncode and words in ended.stderr and "server.access_log" in ended.stderr, ended


def test_tls_fields_on_stderr():
    with running("1 host", tls=True, server="access_log: stderr") as c:
        got = logged(c.hosts[0].log, c.request("GET", "/"), operation="REST.GET.SERVICE", tls_version="TLSv1.3")
        assert got["cipher_suite"].startswith("TLS_"), got
