"""The console's server: its files, sessions, rights, harmless answers, share links, zips and port.

tests/console drives its pages in a browser."""
import contextlib
import http.client
import io
import json
import os
import signal
import socket
import time
import zipfile
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, urlencode

import pytest

import clock_fault
from cluster import SOURCE
from program import kofn
from tls_bed import says
from visitor import Visitor
from wire import Wire, head, running

pytestmark = pytest.mark.slow

WEB = SOURCE / "server/console/web"


def until(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.1)


@pytest.fixture(scope="module")
def c():
    server = "trusted_proxies: [127.0.0.1]\nfailed_sign_ins_per_minute: 4\naccess_log: stderr"
    with running("1 host", console=True, users=["bob"], server=server) as c:
        c.make_bucket("box")
        yield c


@pytest.fixture(scope="module")
def root(c):
    root = Visitor(c, c.access_key, c.secret_key)
    yield root
    log = c.hosts[0].log_text()
    assert "ConsoleSignIn" in log and root.api[5:-1] not in log and c.secret_key not in log


def test_files(c):
    files = [path for path in WEB.rglob("*") if path.is_file()]
    assert sum(path.stat().st_size for path in files) < 300_000
    for path in files:
        a = Visitor(c).send("GET", f"/{path.relative_to(WEB)}")
        assert a.body == path.read_bytes(), path
        assert "default-src 'none'" in a.headers["Content-Security-Policy"]
        assert "unsafe" not in a.headers["Content-Security-Policy"]
    for path in ("/../files.c", "/api/", "/api/" + "0" * 32, "/metrics"):
        assert Visitor(c).send("GET", path).status == 404, path


def test_large_bodies(c, root):
    """A cluster file and a catalog have their routes' own limits, however many others are being sent"""
    def padded(route, size):
        return root.send("POST", f"host/admin/v1/{route}/plan", "{}".ljust(size))

    assert b"larger than 128 KiB" not in padded("cluster", 128 << 10).body
    assert b"larger than 128 KiB" in padded("cluster", (128 << 10) + 1).body
    with Wire(c.hosts[0].console_port) as first, Wire(c.hosts[0].console_port) as second:
        for slow in (first, second):
            slow.send(head("POST", f"{root.api}host/admin/v1/catalog/plan", f"Cookie: {root.cookie}",
                           f"Content-Length: {32 << 20}", "Expect: 100-continue"))
            assert b" 100 " in slow.receive()
        assert padded("catalog", 1 << 20).status == padded("catalog", 2).status < 500


def test_sessions(c, root):
    v, bob = Visitor(c), c.key_of("bob")
    for body in (None, "[]", '{"access_key": 1}', "x" * 5000, json.dumps({"access_key": "k" * 200, "secret_key": ""})):
        assert v.send("PUT", "/api/session", body).status == 400, body
    assert v.sign_in("", "").status == v.sign_in("UNKNOWN", "secret").status == 403
    assert v.sign_in(*bob, {"X-Forwarded-For": "192.0.2.7"}).status == 403
    assert v.send("POST", "/api/session", "{}").status == v.send("OPTIONS", "/api/session").status == 405
    assert v.sign_in(*bob).headers["Set-Cookie"].endswith("; Max-Age=43200; HttpOnly; SameSite=Strict")
    assert v.send("GET", "s3/!", headers={"Cookie": f"a=b; ;{v.cookie}; c"}).status == 200
    for cookie in ("", root.cookie, v.cookie[:-1], f"{v.cookie}; {v.cookie}"):
        assert v.send("GET", "s3/!", headers={"Cookie": cookie}).status == 401, cookie
    v.send("DELETE", "/api/session")
    assert not v.signed_in()
    many = [Visitor(c, *bob) for _ in range(34)]
    assert sum(one.signed_in() for one in many) == 32 and root.signed_in()


def test_rights(c, root):
    bob = Visitor(c, *c.key_of("bob"))
    for path in ("s3/box!", "host/admin/v1/status", "host/admin/v1/keys", "host/metrics"):
        assert (root.send("GET", path).status, bob.send("GET", path).status) == (200, 403), path
    key = {"user": "root", "policy": "readonly", "access_key": "READER", "secret_key": "first-secret"}
    assert root.send("POST", "host/admin/v1/keys", json.dumps(key)).status == 200
    reader = Visitor(c, "READER", "first-secret")
    assert reader.send("GET", "host/admin/v1/status").status == 200
    assert reader.send("PUT", "s3/box/k!", "x").status == reader.send("POST", "host/admin/v1/keys", "{}").status == 403
    assert root.send("DELETE", "host/admin/v1/keys?access_key=READER").status == 200
    assert root.send("POST", "host/admin/v1/keys", json.dumps({**key, "secret_key": "other-secret"})).status == 200
    until(lambda: not reader.signed_in())
    assert [bob.sign_in("KEYOFBOB", "wrong").status for _ in range(5)] == [403] * 4 + [503]
    root.send("POST", "host/admin/v1/scrub")  # The audit quotes its target, which must not hold the pass.


def test_breaks(c, root):
    """A session ends with its key, even if the key works again before the session's next request."""
    def change(method, path, body=None):
        assert root.send(method, f"host/admin/v1/{path}", body and json.dumps(body)).status == 200

    names = ("KEY", "USER", "REMADE", "KEPT")
    keys = {name: {"user": name, "access_key": name, "secret_key": "the-secret"} for name in names}
    for name in names:
        change("POST", "users", {"name": name})
        change("POST", "keys", keys[name])
    visitors = [Visitor(c, name, "the-secret") for name in names]
    for enabled in (False, True):
        change("PUT", "keys?access_key=KEY", {"enabled": enabled})
        change("PUT", "users?name=USER", {"enabled": enabled})
    change("DELETE", "keys?access_key=REMADE")
    change("POST", "keys", keys["REMADE"])
    change("PUT", "keys?access_key=KEPT", {"enabled": True})
    time.sleep(1.1)  # A host may use what it has read of a key for a second.
    assert [v.signed_in() for v in visitors] == [False, False, False, True]
    assert all(Visitor(c, name, "the-secret").signed_in() for name in names)


@pytest.mark.after("test_breaks")
def test_unknown_keys(c, root):
    assert 503 in [Visitor(c).sign_in(f"GUESS{i}", "secret").status for i in range(8)]
    assert Visitor(c, c.access_key, c.secret_key).signed_in() and Visitor(c, "KEPT", "the-secret").signed_in()


def test_answers(c, root):
    c.put("box", "page", "<p>hello", headers={"Content-Type": "text/html", "Cache-Control": "public"})
    for end, kind in (("!", "application/octet-stream"), ("!png?response-content-type=text/html", "image/png")):
        got = root.send("GET", f"s3/box/page{end}").headers
        assert got.get_all("Content-Type") == [kind] and got["X-Stored-Content-Type"] == "text/html"
        assert got.get_all("Cache-Control") == ["no-store"] and got["X-Content-Type-Options"] == "nosniff"
        assert "sandbox" in got["Content-Security-Policy"]
    for path in ("s3", "s3!", "s3/box/page", "s3/box/page!html", "s3/box/page!svg"):
        assert root.send("GET", path).status == 400, path
    assert root.send("GET", "s3/box/page!", headers={"Host": "console.localhost"}).body == b"<p>hello"


@pytest.mark.after("test_answers")
def test_links(c, root):
    def share(seconds):
        return root.send("GET", f"share/box/page?host=127.0.0.1:{c.hosts[0].s3_port}&seconds={seconds}")

    query, brief = (json.loads(share(seconds).body)["query"] for seconds in (604800, 1))
    assert c.request("GET", f"/box/page?{query}", auth=False).body == b"<p>hello"
    assert c.request("DELETE", f"/box/page?{query}", auth=False).status == 403
    until(lambda: c.request("GET", f"/box/page?{brief}", auth=False).status == 403)
    assert {share(seconds).status for seconds in (604801, -1, "", "1%26a", "9" * 30)} == {400}
    # S3 explains a wrong signature by quoting the signed headers, but never the console's cookie.
    for cookie, quoted in (("a=b", True), (root.cookie, False)):
        a = c.request("GET", "/box/page?" + query.replace("=host", "=cookie%3Bhost"), None, {"Cookie": cookie},
                      auth=False)
        assert a.code() == "SignatureDoesNotMatch" and (b"CanonicalRequest" in a.body) == quoted, a


def zip_form(*pairs):
    return urlencode([(name, quote(key)) for name, key in pairs])


def unzipped(answer):
    assert answer.status == 200, answer
    with zipfile.ZipFile(io.BytesIO(answer.body)) as archive:
        assert len(set(archive.namelist())) == len(archive.namelist())
        return {name: archive.read(name) for name in archive.namelist()}


def test_zip_names(c, root, tmp_path):
    plain = {"a+b %41&.txt": b"1", "ü/山": b"2", "empty": b"", "hollow/": b"", "large": os.urandom(5 << 20)}
    odd = [b"../x", b"../../x", b"/x", b"./x", b"a\\..\\x", b"C:/x", b"latin\xe9", b"latin\xe8", b"two\nlines",
           "ü".encode() * 500, b"both", b"both/x", b"both.txt", b"full/"]
    c.make_bucket("zipped")
    for key, body in [("", b""), *plain.items(), *((key, key) for key in odd)]:
        assert c.request("PUT", f"/zipped/top/{quote(key, safe='')}", body).status == 200
    answer = root.send("POST", "zip/zipped?name=%22%C3%BC%0A", zip_form(("prefix", "top/"), ("folder", "")))
    assert answer.headers["Content-Disposition"] == "attachment; filename*=UTF-8''%22%C3%BC%0A.zip"
    files = unzipped(answer)
    assert {name: files.pop(name) for name in plain} == plain and sorted(files.values()) == sorted(odd)
    for name, body in files.items():  # A program that trusts the names unpacks every file, and none outside.
        path = (tmp_path / name).resolve()
        assert path.is_relative_to(tmp_path.resolve()) and "\\" not in name and name[1] != ":", name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(body)
    assert abs(int(time.strftime("%Y")) - zipfile.ZipFile(io.BytesIO(answer.body)).getinfo("empty").date_time[0]) < 2
    chosen = zip_form(("file", "top/empty"), ("folder", "top/ü/"), ("file", "top/ü/山"))
    assert unzipped(root.send("POST", "zip/zipped", chosen)) == {"top/empty": b"", "top/ü/山": b"2"}


@pytest.mark.after("test_zip_names")
def test_zip_rights(c, root):
    """A zip gives no more than GET does, and says what it lacks."""
    anna = {"user": "anna", "access_key": "ZIPPER", "secret_key": "the-secret"}
    for path, body in (("users", {"name": "anna"}), ("keys", anna)):
        assert root.send("POST", f"host/admin/v1/{path}", json.dumps(body)).status == 200
    v, form = Visitor(c, "ZIPPER", "the-secret"), zip_form(("prefix", "top/"), ("folder", "ü/"), ("file", "large"))
    assert v.send("POST", "zip/zipped", form).status == 403
    allow = {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam:::user/anna"},
             "Action": ["s3:ListBucket", "s3:GetObject"],
             "Resource": ["arn:aws:s3:::zipped", "arn:aws:s3:::zipped/top/ü*"]}
    assert c.request("PUT", "/zipped?policy", json.dumps({"Statement": [allow]})).status == 204
    files = unzipped(v.send("POST", "zip/zipped", form))
    assert files.pop("ü/山") == b"2" and [name[:9] for name in files] == ["LEFT-OUT-"]
    assert files.popitem()[1].endswith(b"\nlarge: Forbidden\n")
    for path, body, status in (("zipped", "folder=none", 404), ("missing", "folder=", 404), ("zipped", None, 400),
                               ("zipped", "file=%25zz", 400), ("zipped", "file=", 400), ("zipped", "folder", 400),
                               ("zipped", "file=" + "x" * 1025, 400), ("zipped/top", "folder=", 400),
                               ("", "folder=", 400)):
        assert root.send("POST", f"zip/{path}", body).status == status, (path, body)


@pytest.mark.after("test_zip_names")
def test_zip_ends_early(c, root):
    """A zip that cannot be finished is never a whole answer, and a client that leaves frees what it held."""
    for i in range(8):
        c.put("zipped", f"long/{i}", b"", headers={"x-amz-copy-source": "zipped/top/large"})
    for signs_out in (False, True):
        v = Visitor(c, c.access_key, c.secret_key)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", c.hosts[0].console_port)) as connection:
            connection.request("POST", f"{v.api}zip/zipped", "folder=long/", {"Cookie": v.cookie})
            with connection.getresponse() as answer:
                assert answer.read(4) == b"PK\3\4"
                if signs_out:
                    v.send("DELETE", "/api/session")
                    with pytest.raises((ConnectionError, http.client.IncompleteRead)):
                        answer.read()


def test_zip_of_several_pages(c, root):
    names = [f"many/{i:04}" for i in range(1005)]
    c.make_bucket("paged")
    with ThreadPoolExecutor(16) as pool:
        assert {a.status for a in pool.map(lambda name: c.put("paged", name, b""), names)} == {200}
    assert list(unzipped(root.send("POST", "zip/paged", "folder="))) == names


def test_ports(c):
    host = c.hosts[0]
    host.kill(signal.SIGTERM)
    with socket.create_server(("127.0.0.1", host.console_port)):
        says(kofn(*host.command[1:], ends=None), 2, "server.console_listen")
    line, config = f'console_listen: "127.0.0.1:{host.console_port}"', host.config.read_text()
    for wrong in ("console_listen: yes", "console_share_url: s3.example.org", "console_share_url: http://a/b"):
        host.config.write_text(config.replace(line, wrong))
        says(kofn("config", "check", host.config, ends=None), 2, wrong.split(":")[0])
    host.config.write_text(config)


def test_secure_cookie_expires():
    with running("1 host", console=True, tls=True, server="console_session: 1s") as c:
        v = Visitor(c)
        assert v.sign_in(c.access_key, c.secret_key).headers["Set-Cookie"].endswith("; Secure")
        until(lambda: not v.signed_in())


def test_a_session_from_a_leap_expires(work):
    with running("1 host", console=True, server="console_session: 1s") as c:
        clock = clock_fault.ClockFault(work / "clock")
        asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        c.stop()
        c.wait_ready([c.hosts[0].start({**clock.env, "ASAN_OPTIONS": asan})])
        clock.set(400 * 86_400_000)
        v = Visitor(c)
        assert v.sign_in(c.access_key, c.secret_key).status == 200
        clock.set(0)
        until(lambda: not v.signed_in())


def test_anonymous():
    with running("1 host", console=True, server="anonymous: true") as c:
        v = Visitor(c, "", "")
        assert v.send("PUT", "s3/box!").status == 200 and v.send("GET", "host/admin/v1/keys").status == 403
