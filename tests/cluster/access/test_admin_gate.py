"""Who may use the admin port, for every route of its table, and the commands with --host.

A PROXY protocol header makes a client count as another machine. tests/proof/https.py uses a real network."""
import base64
import contextlib
import datetime
import functools
import http.server
import json
import os
import re
import signal
import socket
import subprocess
import threading

import pytest

from cluster import BINARY, SOURCE, Cluster, free_ports
from directory import admin, new_key
from program import kofn
from sign import UNSIGNED, Signed
from tls_bed import Pair, TlsWire, client, says
from wire import CLUSTERS, Wire, eventually, head, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]

ADMIN_C = SOURCE / "server/admin/admin.c"
ROUTES = set(re.findall(r'\{HTTP_M_(\w+), "([^"]+)"', ADMIN_C.read_text()))
HEALTH = {("GET", "/health/live"), ("GET", "/health/ready")}
METRICS = ("GET", "/metrics")
PRIVATE = ("/users", "/keys", "/support", "/destroyed", "/groups", "/policies", "/explain", "/catalog", "/catalog/job",
           "/replication/verify", "/replication/failed", "/buckets/access", "/buckets/settings", "/trace",
           "/history", "/config", "/site/restore", "/warnings", "/buckets/space", "/encryption/count")
ANY_KEY = HEALTH | {("GET", "/admin/v1/me")}
READS = {(method, path) for method, path in ROUTES if method == "GET" and not path.endswith(PRIVATE)}
FAR = b"PROXY TCP4 192.0.2.7 127.0.0.1 4000 9002\r\n"
PROXIES = "trusted_proxies: [127.0.0.1]\n"
NEAR = {"tls": False, "preface": b""}
NOBODY = 65534


def send(c, request, tls=True, preface=FAR):
    port = c.hosts[0].admin_port
    with TlsWire(port, client(), preface=preface) if tls else Wire(port) as w:
        w.send(request if tls else preface + request)
        return int(w.line().split()[1])


def admitted(c, *lines, **how):
    return {route for route in ROUTES if send(c, head(*route, *lines), **how) not in (401, 403)}


def basic(access_key, secret):
    return "Authorization: Basic " + base64.b64encode(f"{access_key}:{secret}".encode()).decode()


def root_key(c, policy):
    made = json.loads(says(kofn("key", "create", "root", "--policy", policy, "--json", c.hosts[0].admin, ends=None), 0))
    return basic(made["access_key"], made["secret_key"])


@pytest.fixture(scope="module")
def c():
    with running("1 host", tls=True, server=PROXIES, users=["bob"]) as c:
        yield c


def test_routes(c):
    root = basic(c.access_key, c.secret_key)
    assert HEALTH < READS < ROUTES
    assert admitted(c, root) == admitted(c, root_key(c, "readwrite")) == admitted(c, root, **NEAR) == ROUTES
    assert admitted(c, root_key(c, "readonly")) == READS
    assert admitted(c) == admitted(c, **NEAR) == admitted(c, root, tls=False) == HEALTH
    for line in (basic(c.access_key, "wrong"), basic(c.access_key, ""), basic("", ""), basic("k" * 300, "s"),
                 "Authorization: Basic !", "Authorization: AWS4-HMAC-SHA256 x", "X-Forwarded-For: 127.0.0.1"):
        assert admitted(c, line) == HEALTH, line
    everything = '{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}'
    for line in (basic(*c.key_of("bob")), root_key(c, "photos=readwrite"), root_key(c, everything)):
        assert admitted(c, line) == ANY_KEY, line
    file = c.hosts[0].config.read_bytes() + b"#" * 100_000
    assert send(c, head("POST", "/admin/v1/cluster/plan", root, f"Content-Length: {len(file)}") + file) == 200


def test_signatures(c):
    def request(body=b'{"name": "ann"}'):
        return Signed(c, "POST", "/admin/v1/users", body=body)

    late = request()
    late.now -= datetime.timedelta(hours=1)
    for refused in (late.sign().bytes(), request().sign(UNSIGNED).bytes(), request().presign().bytes(),
                    request().sign().bytes().replace(b'"ann"', b'"eve"')):
        assert send(c, refused) == 401, refused
    assert send(c, request(b" " * 20000).sign().bytes()) == 400
    with TlsWire(c.hosts[0].admin_port, client(), preface=FAR) as w:
        w.send(request().sign().bytes()[:-1])
    assert send(c, request().sign().bytes()) == 200
    assert f"CreateUser caller=key:{c.access_key} from=192.0.2.7" in c.hosts[0].log_text()


@pytest.mark.after("test_signatures")
def test_commands(c):
    port = c.hosts[0].admin_port
    at, trust = f"localhost:{port}", ("--cacert", c.ca_file)
    says(kofn("status", "--verbose", "--host", at, *trust, ends=None), 0, "days left")
    says(kofn("user", f"--host={at}", "list", env={"AWS_CA_BUNDLE": c.ca_file}, ends=None), 0, "ann")
    says(kofn("ready", "write", f"https://127.0.0.1:{port}/", *trust, ends=None), 0, "ready")
    says(kofn("status", "--host", at, ends=None), 1, "not trusted")
    system = {"SSL_CERT_FILE": c.ca_file}
    says(kofn("ready", "read", "--host", at, env=system, ends=None), 0, "ready")
    says(kofn("status", "--host", at, "--cacert", c.key_file, ends=None), 1, "holds no certificate")
    says(kofn("status", "--host", at, "--cacert", c.dir / "none", ends=None), 1, "No such file")
    says(kofn("status", "--host", at, *trust, env={"KOFN_ROOT_ACCESS_KEY": "k"}, ends=None), 1, "KOFN_ROOT_SECRET_KEY")
    says(kofn("status", "--host", at, at, ends=None), 2, "not both")
    says(kofn("status", at, *trust, ends=None), 2, "--cacert needs")
    says(kofn("status", at, "--host", ends=None), 2, "needs a value")
    says(kofn("help", "where", ends=None), 0, "--host")
    other = Pair(c.dir / "other", "other.test")
    says(kofn("status", "--host", at, "--cacert", other.cert, env=system, ends=None), 1, "not trusted")
    with running("1 host", server=f"tls: [{other.yaml}]") as misnamed:
        for name in ("localhost", "127.0.0.1"):
            port = misnamed.hosts[0].admin_port
            says(kofn("status", f"--host={name}:{port}", "--cacert", other.cert, ends=None), 1, "mismatch")


def test_a_browser_is_not_asked_for_a_key(c):
    """It would remember a key for the scheme Basic, and send it for any page."""
    for lines in ((), (basic(c.access_key, "wrong"),)):
        with Wire(c.hosts[0].admin_port) as w:
            w.send(head("GET", "/admin/v1/status", *lines))
            answer = list(iter(w.line, b""))
        assert b" 401 " in answer[0] and b'WWW-Authenticate: Bearer realm="kofn admin"' in answer, answer


def test_metrics_need_the_right_to_read_them():
    with running("1 host", tls=True, server=PROXIES + "failed_sign_ins_per_minute: 2", users=["bob"]) as c:
        assert [send(c, head(*METRICS, basic(c.access_key, "wrong"))) for _ in range(3)] == [401, 401, 503]
        assert [send(c, head(*METRICS, basic(f"GUESS{i}", "x"))) for i in range(3)] == [401, 401, 503]
        assert send(c, head(*METRICS, basic(c.key_of("bob")[0], "wrong"))) == 503  # as an unknown key
        assert send(c, head(*METRICS, basic(*c.key_of("bob")))) == 403
        admin(c, "PUT", "policies?name=scrape", {"Statement": {"Effect": "Allow", "Action": "admin:Prometheus"}})
        kofn(c, "user", "add", "prometheus")
        kofn(c, "policy", "attach", "scrape", "--user", "prometheus")
        assert send(c, head(*METRICS, basic(*new_key(c, "prometheus")))) == 200


def test_public_metrics():
    with running("1 host", server=PROXIES + "public_metrics: true") as c:
        assert admitted(c, tls=False) == admitted(c, **NEAR) == HEALTH | {METRICS}
        says(kofn("status", "--host", f"127.0.0.1:{c.hosts[0].admin_port}", ends=None), 1, "server.tls")


def test_settings_of_earlier_releases_open_nothing():
    """The package restarts a host at its upgrade, so they must not stop it either."""
    with running("1 host", server=PROXIES + "admin_auth: off", env={"KOFN_SERVER_METRICS_AUTH": "false"}) as c:
        assert admitted(c, tls=False) == admitted(c, **NEAR) == HEALTH
        assert all(f"remove server.{name}_auth" in c.hosts[0].log_text() for name in ("admin", "metrics"))
        config = c.hosts[0].config
        assert "server.public_metrics" in kofn("config", "check", config)
        said = kofn("config", "check", config, env={"KOFN_ENCRYPTION_AUTOMATIC": "true"}, ends=2)
        assert "MINIO_KMS_AUTO_ENCRYPTION" in said, "with MinIO's key, its loss would end the encryption"
        config.write_text(config.read_text() + "encryption: {automatic: false}\n")
        assert "remove encryption.automatic" in kofn("config", "check", config)


def heard_by_stranger(c, token_file, env):
    """Returns the credentials that a command sends to another program on the stopped host's admin port."""
    heard = []

    class Stranger(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            heard.extend(self.headers.get_all("Authorization", []))
            self.send_response_only(401)
            self.end_headers()
            self.wfile.write(json.dumps({"token_file": str(token_file), "token_copy": str(token_file)}).encode())

    with http.server.HTTPServer(("127.0.0.1", c.hosts[0].admin_port), Stranger) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            assert "--host http://" in kofn(c, "status", env=env, ends=1)
        finally:
            server.shutdown()
    return heard


def test_token(work):
    """Being root on this machine is not enough, and the token is worth nothing elsewhere."""
    with Cluster(work, **CLUSTERS["1 host"], tls=True, server=PROXIES) as c:
        host = c.start().hosts[0]
        file = host.dir / f"state/admin-{host.admin_port}.token"
        token = "Authorization: Bearer " + file.read_text().strip()
        users = functools.partial(head, "GET", "/admin/v1/users")
        assert admitted(c, token) == admitted(c, token, tls=False) == HEALTH
        assert admitted(c, token, **NEAR) == ROUTES
        for line in (token[:-1], token[:-1] + "x", token + "0", "Authorization: Bearer "):
            assert send(c, users(line), **NEAR) == 401, line

        kofn(c, "user", "add", "ann")
        assert "CreateUser caller=token " in host.log_text()
        assert "ann" in kofn("user", "list", "--host", f"localhost:{host.admin_port}", "--cacert", c.ca_file)
        (work / "long.yaml").write_text("users: {}\n" + "#" * (30 << 20))
        kofn(c, "catalog", "plan", work / "long.yaml")
        assert not any(c.stop())

        keys = {"KOFN_ROOT_ACCESS_KEY": c.access_key, "KOFN_ROOT_SECRET_KEY": c.secret_key}
        file.write_text("0" * 64)
        assert heard_by_stranger(c, work / "secret", keys) == []
        [heard] = heard_by_stranger(c, file, keys)
        c.wait_ready([host.start()])
        # The stranger could send its proof from the command's port, so the token behind it must be void.
        assert [send(c, users(f"Authorization: {v}"), **NEAR) for v in (heard, "Bearer " + "0" * 64)] == [401, 401]
        assert not any(c.stop())
        file.write_text("damaged")
        c.wait_ready([host.start()])
        assert len(file.read_text()) == 65 and file.stat().st_mode & 0o777 == 0o600


def test_commands_need_no_token_file():
    """The state directory's disk may die while the host runs, or be full when it starts."""
    with running("1 host") as c:
        host = c.hosts[0]
        file = host.dir / f"state/admin-{host.admin_port}.token"
        file.unlink()
        kofn(c, "user", "list")
        assert not any(c.stop())
        file.mkdir()
        c.wait_ready([host.start()])
        kofn(c, "user", "list")
        assert f"cannot write {file}" in host.log_text()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can run a command as another user")
def test_another_local_user_is_told_what_to_do(c):
    with open(BINARY) as program:  # That user may not reach the build's folder.
        def run(*words, **how):
            return kofn(*words, binary=f"/proc/self/fd/{program.fileno()}", pass_fds=[program.fileno()], user=NOBODY,
                        **how)

        at = c.hosts[0].admin
        said = run("status", at, ends=1)
        assert all(words in said for words in ("Permission denied", "as root or as kofn's user", f"--host {at}")), said
        run("ready", "read", at)
        run("status", "--host", at, env={"KOFN_ROOT_ACCESS_KEY": c.access_key, "KOFN_ROOT_SECRET_KEY": c.secret_key})


@pytest.mark.parametrize("listen, asked", [("", "127.0.0.1"), ("", "[::ffff:127.0.0.1]"), ("[::1]", "[::1]")])
def test_commands_over_ipv6(work, listen, asked):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    with Cluster(work, hosts=1, pool="1+0") as c:
        host = c.hosts[0].start({"KOFN_SERVER_ADMIN_LISTEN": f"{listen}:{c.hosts[0].admin_port}"})
        at = f"{asked}:{host.admin_port}"
        eventually("the host is ready", lambda: kofn("ready", "write", at, ends=None).returncode == 0)
        kofn("user", "list", at)


@pytest.mark.unshare("--net")
def test_a_port_on_an_address_of_the_machine():
    own, other = "192.0.2.1", "192.0.2.2"
    subprocess.run(f"ip link set lo up && ip address add {own} dev lo && ip address add {other} dev lo", shell=True,
                   check=True)
    with running("1 host", addresses=[own]) as c:
        host = c.hosts[0]
        kofn(c, "user", "add", "ann")
        with socket.create_connection((own, host.admin_port), 60, (other, 0)) as s:
            s.sendall(head("GET", "/admin/v1/users", host.token_line()))
            assert b" 403 " in s.makefile("rb").readline()


def test_host_variable(c):
    kofn("status", "--cacert", c.ca_file, env={"KOFN_ADMIN_HOST": f"localhost:{c.hosts[0].admin_port}"})
    nowhere = {"KOFN_ADMIN_HOST": f"127.0.0.1:{free_ports(1)[0]}"}
    assert "server.admin_listen" in kofn("status", env=nowhere, ends=1)
    kofn(c, "status", env=nowhere)


def test_many_clients():
    """Slow clients hold no fiber. Other machines get 256 at a time, and hold up neither this one nor health checks."""
    with running("3 hosts", server=PROXIES + "peer_timeout: 120s") as c, contextlib.ExitStack() as stack:
        host, root = c.hosts[0], basic(c.access_key, c.secret_key)

        def begin(request):
            wires = [stack.enter_context(Wire(host.admin_port)) for _ in range(300)]
            for w in wires:
                w.send(request)
            return wires

        def fibers(route):
            return host.admin_json("/admin/v1/support")["fibers"].count(route)

        far = root, "X-Forwarded-For: 192.0.2.7", "X-Forwarded-Proto: https"
        slow = begin(head("PUT", "/admin/v1/xor-kernel", *far, "Content-Length: 4", "Expect: 100-continue"))
        assert all(b" 100 " in w.receive() for w in slow)
        assert fibers("/xor-kernel") == 0

        c.hosts[2].kill(signal.SIGSTOP)
        try:
            waiting = begin(head("GET", "/admin/v1/drive?drive=n3/d1", *far))
            eventually("the queue is full", lambda: fibers("/drive") >= 256)
            for check in ("live", "ready", "ready?for=read"):
                assert send(c, head("GET", f"/health/{check}"), tls=False) == 200
            assert fibers("/drive") == 256
        finally:
            c.hosts[2].kill(signal.SIGCONT)
        assert all(w.answer().status == 200 for w in waiting)
