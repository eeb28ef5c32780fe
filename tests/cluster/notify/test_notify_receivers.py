"""test_notify_receivers.py: receivers that refuse, hang, answer oddly or speak TLS."""
import pathlib
import subprocess
import threading
import time

import pytest

from webhooks import OK, Receiver, add_webhooks, configured, metric, notifying, rule
from wire import eventually, expect

pytestmark = pytest.mark.seconds(40)


def refusal(status, more=""):
    return f"HTTP/1.1 {status} No\r\n{more}Content-Length: 0\r\n\r\n".encode()


@pytest.fixture(scope="module")
def r():
    return Receiver().listen()


@pytest.fixture(scope="module")
def c(r):
    with configured("1 host", f'name: hook, url: "{r.url}", delay: 0s, timeout: 30s') as c:
        yield c.start()


@pytest.fixture(scope="module")
def short_timeout(c):
    assert c.stop() == [0]
    c.wait_ready([c.hosts[0].start({"KOFN_WEBHOOKS_0_TIMEOUT": "2s"})])


def test_pauses(c, r):
    """Anything but a 2xx is tried again after a growing pause, and a redirect is not followed"""
    notifying(c, "odd")
    answers, times = [b"hello\r\n\r\n", b"", refusal(500), refusal(307, f"Location: {r.url}/moved\r\n"), OK], []

    def answer(event):
        times.append(time.monotonic())
        return answers.pop(0)

    r.answer = answer
    expect(c.put("odd", "k", b""), 200)
    r.wait("odd", 1)
    assert all(times[i + 1] - times[i] > 0.2 * 2 ** i for i in range(4)), times
    assert {e.path for e in r.tried} == {"/"} and metric(c.hosts[0], "failures_total") == 4
    assert "events wait for webhook hook: it answers 500" in c.hosts[0].log_text()


@pytest.mark.after("test_pauses")
def test_forms(c, r):
    """An answer may come in chunks, with a large body, or as HTTP/1.0"""
    answers = [b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n",
               b"HTTP/1.1 202 OK\r\nContent-Length: 999999\r\n\r\n" + bytes(999999), b"HTTP/1.0 200 OK\r\n\r\nok", OK]
    r.answer = lambda event: answers[event.object["size"]]
    for size in range(4):
        expect(c.put("odd", "k", bytes(size)), 200)
    eventually("all count as delivered", lambda: metric(c.hosts[0], "delivered_total") >= 5)


@pytest.mark.after("test_pauses")
@pytest.mark.usefixtures("short_timeout")
def test_status_decides(c, r):
    """A 2xx takes the event, also behind a 1xx, or if its body is cut, forbidden or never ends"""
    answers = [b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nContent-Length: 7\r\n\r\n" + OK,
               b"HTTP/1.0 200 OK\r\nContent-Length: 9\r\n\r\ncut", OK + b"null", b"HTTP/1.1 200 OK\r\n\r\n", OK]
    r.answer = lambda event: answers[event.object["size"]]
    for size in range(len(answers)):
        expect(c.put("odd", "status", bytes(size)), 200)
    eventually("the last event comes", lambda: r.tried[-1].object["size"] == len(answers) - 1)


def test_refused_event(c, r):
    """An event that the receiver refuses holds up its own key alone"""
    notifying(c, "picky")
    r.answer = lambda event: refusal(400) if event.object["size"] == 1 else OK
    for key, size in (("bad", 1), ("bad", 2), *((f"good{i}", 0) for i in range(10))):
        expect(c.put("picky", key, bytes(size)), 200)
    assert all(e.key != "bad" for e in r.wait("picky", 10))
    eventually("the metric shows it", lambda: metric(c.hosts[0], "oldest_seconds") > 0)
    r.answer = lambda event: OK
    assert [e.object["size"] for e in r.wait("picky", 12)[10:]] == [1, 2]


@pytest.mark.usefixtures("short_timeout")
def test_hanging(c, r):
    """A receiver that hangs holds up neither writes nor a shutdown"""
    notifying(c, "hung")
    release = threading.Event()
    r.answer = lambda event: release.wait() and b""
    expect(c.put("hung", "first", b""), 200)
    eventually("a second try", lambda: sum(e.key == "first" for e in r.tried) > 1)
    assert "does not answer in time" in c.hosts[0].log_text()
    expect(c.put("hung", "second", b""), 200)
    assert c.stop() == [0]
    r.answer = lambda event: OK
    release.set()
    c.start()
    r.wait("hung", 2)


def test_drop_after(c, r):
    """Events beyond drop_after leave the queue without a receiver, and younger ones are delivered"""
    host = c.hosts[0]
    notifying(c, "stale")
    r.answer = lambda event: refusal(503)
    for key in "aab":
        expect(c.put("stale", key, b""), 200)
    assert metric(host, "dropped_total") == 0 and c.stop() == [0]
    c.wait_ready([host.start({"KOFN_WEBHOOKS_0_DROP_AFTER": "1s"})])
    eventually("the drop", lambda: metric(host, "dropped_total") >= 3)
    eventually("an empty queue", lambda: host.admin_json("/admin/v1/status")["webhooks"][0]["waiting"] == 0)
    assert c.stop() == [0]
    r.answer = lambda event: OK
    c.wait_ready([host.start({"KOFN_WEBHOOKS_0_DROP_AFTER": "1h"})])
    expect(c.put("stale", "a", b"new"), 200)
    assert [e.object["size"] for e in r.wait("stale", 1)] == [3]


def test_no_proxy(c, r, monkeypatch):
    """Events go straight to their URL as it is written, whatever proxy the environment names"""
    host, proxy = c.hosts[0], Receiver().listen()
    assert c.stop() == [0]
    for name in ("http_proxy", "ALL_PROXY"):
        monkeypatch.setenv(name, proxy.url)
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    c.write_config(host)
    add_webhooks(host, f'name: hook, url: "{r.url}/a/../b?c=%2F", delay: 0s')
    notifying(c.start(), "direct")
    expect(c.put("direct", "k", b""), 200)
    assert r.wait("direct", 1)[0].path == "/a/../b?c=%2F" and not proxy.tried


def test_from_minio(c, r):
    """A webhook may be named _, and its secret may bring the scheme"""
    host, sent = c.hosts[0], {"_": "Bearer 0123456789", "basic": "Basic YW5uYTpwdw==", "words": "Basic words of mine"}
    assert c.stop() == [0]
    c.write_config(host)
    add_webhooks(host, *(f'name: {name}, url: "{r.url}/{name}", secret: {text}' for name, text in sent.items()))
    notifying(c.start(), "minio", *(rule(f"arn:minio:sqs::{name}:webhook") for name in sent))
    expect(c.put("minio", "k", b""), 200)
    got = {e.path[1:]: e.headers["Authorization"] for e in r.wait("minio", 3)}
    assert got == sent | {"words": "Bearer Basic words of mine"}, got


def test_https(c, r):
    """Over TLS, events go only to a trusted certificate with the right name"""
    host, certs = c.hosts[0], pathlib.Path(c.dir)
    assert c.stop() == [0]
    secure = Receiver()
    c.write_config(host)
    ca = f"ca_file: {certs}/cert.pem"
    add_webhooks(host, f'name: good, url: "https://localhost:{secure.port}/good", {ca}',
                 f'name: untrusted, url: "https://localhost:{secure.port}"',
                 f'name: misnamed, url: "https://127.0.0.1:{secure.port}", {ca}')
    assert host.start().process.wait(60) > 0 and "webhook good: cannot read a certificate" in host.log_text()
    subprocess.run([c.binary, "cert", "self-signed", "--dir", certs, "localhost"], check=True, capture_output=True)
    secure.listen(certs)
    secure.answer = lambda event: b"HTTP/1.0 200 OK\r\n\r\n"  # Python then closes without TLS's close_notify.
    notifying(c.start(), "tls", rule("good"), rule("untrusted"), rule("misnamed"))
    expect(c.put("tls", "k", b""), 200)
    for words in ("untrusted: self-signed certificate", "misnamed: SSL: no alternative certificate subject name"):
        eventually(words, lambda words=words: words in host.log_text())
    assert [e.path for e in secure.wait("tls", 1)] == ["/good"]
    eventually("it counts as delivered", lambda: metric(host, "delivered_total", "good") > 0)
