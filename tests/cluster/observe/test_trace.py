"""test_trace.py: `kofn trace` shows the requests of all hosts without secrets, and says what it has missed."""
import contextlib
import json
import re
import signal
import subprocess
import time
import urllib.parse
import uuid

import pytest

from directory import admin, new_key
from program import kofn
from sign import Signed
from sse import client_key
from user_keys import basic
from wire import eventually, expect, running

ROUTE = "/admin/v1/trace?session="


@pytest.fixture(scope="module")
def c():
    with running(users=["anna"]) as c:
        c.make_bucket("photos")
        c.wait_same_sight()
        yield c


class Trace:
    """Runs the command during a `with` block, after which `lines` has its output."""

    def __init__(self, c, *args, ends=0):
        self.out, self.err, self.ends = c.dir / uuid.uuid4().hex, c.dir / uuid.uuid4().hex, ends
        with self.out.open("w") as out, self.err.open("w") as err:
            self.process = subprocess.Popen([c.binary, "trace", *args, c.hosts[0].admin.removeprefix("http://")],
                                            stdout=out, stderr=err)

    def says(self, words):
        eventually(words, lambda: words in self.err.read_text())

    def __enter__(self):
        self.says("press Ctrl-C")
        return self

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGINT)
        self.process.send_signal(signal.SIGCONT)
        assert self.process.wait(60) == self.ends, self.err.read_text()
        self.lines = self.out.read_text().splitlines()


def test_filters(c):
    wanted = {"--json": "012345", "--bucket=photos": "01234", "--user=anna": "34", "--status=403": "34",
              "--status=2xx,404": "0125", "--status=4xx --user=root": "5", "--min-duration=1h": "",
              f"--access-key={c.key_of('anna')[0]} --object=photos/key3": "3"}
    with contextlib.ExitStack() as stack:
        traces = {args: stack.enter_context(Trace(c, *args.split())) for args in wanted}
        for host in range(3):
            expect(c.put("photos", f"key{host}", b"x", host=host), 200)
        expect(c.get("photos", "key3", auth=False, headers=c.auth("anna"), host=1), 403)
        c.get("photos", "key4", auth=False, headers=basic(c.key_of("anna")[0], "wrong"), host=2)
        expect(c.get("photos2", "key5"), 404)
        eventually("live output", lambda: traces["--json"].out.read_text().count("\n") == 6)
    for args, keys in wanted.items():
        assert sorted(re.search(r"/key(\d)", line)[1] for line in traces[args].lines) == list(keys), args
    assert {json.loads(line)["host_id"] for line in traces["--json"].lines} == {"n1", "n2", "n3"}
    denied = "\n".join(traces["--status=403"].lines)
    assert re.search(r"Z n2 403 +\d+ ms 127.0.0.1 anna GET /photos/key3  AccessDenied: .*s3:", denied), denied
    assert "- GET /photos/key4  AccessDenied: the secret key is wrong" in denied
    assert c.hosts[0].log_text().count("/admin/v1/trace") == len(wanted), "each start is audited once"


def test_access_keys(c):
    for name in "ben", "off", "gone":
        admin(c, "POST", "users", {"name": name})
    keys = {"(access key {})": new_key(c, "ben"),
            "{} of the user ben is disabled": new_key(c, "ben", enabled=False),
            "{} of the user ben has expired": new_key(c, "ben", expires="2001-01-01T00:00:00Z"),
            "{} of the user off does not work, because the user is disabled": new_key(c, "off"),
            "the access key {:.4}... does not exist": new_key(c, "gone"),
            "the access key swap... does not exist": ("swapped-secret", "KEY")}
    admin(c, "PUT", "users?name=off", {"enabled": False})
    admin(c, "DELETE", "users?name=gone")
    with Trace(c) as trace:
        for pair in [*keys.values()] * 2:
            assert b"of the user" not in expect(c.get("photos", "x", auth=False, headers=basic(*pair)), 403).body
    for words, (key, _) in keys.items():
        assert sum(words.format(key) in line for line in trace.lines) == 2, trace.lines


def test_secrets_and_control_characters(c):
    s = Signed(c, "GET", "/photos/x").presign()
    url = f"{s.path}?{urllib.parse.urlencode(s.query)}"
    with Trace(c) as text, Trace(c, "--json") as fields:
        for target in url, urllib.parse.quote(url), f"{url}&X-Amz-Security-Token=hunter2":
            c.request("GET", target, auth=False, host=1)
        c.put("photos", "x", b"x", headers=client_key("a") | {"X-Amz-Security-Token": "hunter2"})
        c.get("photos", '\x1b[2J\n"\\%s\u202e', auth=False, headers=c.auth("anna") | {"User-Agent": '"}\\\xff'})
    assert len(text.lines) == len(fields.lines) == 5
    for line in text.lines + fields.lines:
        assert line.isascii() and line.isprintable(), line
        for secret in s.query[-1][1], "hunter2", c.auth()["Authorization"][6:], list(client_key("a").values())[1][:40]:
            assert secret not in line


def test_a_slow_listener_counts_what_is_dropped(c):
    with Trace(c, ends=1) as trace:
        trace.process.send_signal(signal.SIGSTOP)
        for _ in range(200):
            c.request("GET", "/a", headers={"User-Agent": '"' * 2000, "Referer": '"' * 2000}, host=1)
    assert 0 < len(trace.lines) < 200
    trace.says(f"{len(trace.lines)} shown, {200 - len(trace.lines)} dropped")


def test_refusals(c):
    for args, words in (("--status=40", "such as 403"), ("--status=403,", "such as 403"), ("--user=", "is empty"),
                        ("--bucket=A/b", "not valid"), ("--min-duration=5", "such as 500ms")):
        assert words in kofn(c, "trace", args, ends=2).stderr
    said = kofn(c, "trace", "--bucket=fotos", "--user=ana", "--timeout=0s").stderr
    assert "no bucket `fotos`" in said and "no user `ana`" in said
    assert "note" not in kofn(c, "trace", "--bucket=photos", "--user=anna", "--timeout=0s").stderr
    for n in range(8):
        assert {h["state"] for h in c.hosts[0].admin_json(f"{ROUTE}{n}")["hosts"]} == {"tracing"}
    assert "too many other traces" in kofn(c, "trace", "--timeout=0s", ends=1).stderr
    for n in range(8):
        c.hosts[0].admin_json(f"{ROUTE}{n}&stop=true")


def test_a_host_goes_offline_and_returns(c):
    with Trace(c, ends=1) as trace:
        c.hosts[2].kill()
        trace.says("host n3 is not traced: it is offline")
        c.hosts[2].start()
        c.wait_ready()
        trace.says("host n3 is traced from now on")
        c.get("photos", "back", host=2)
    assert len(trace.lines) == 1 and " n3 " in trace.lines[0]


@pytest.mark.long
def test_an_idle_session_expires(c):
    with Trace(c, ends=1) as trace:
        trace.process.send_signal(signal.SIGSTOP)
        time.sleep(45)
    trace.says("the trace of host n1 was interrupted")
