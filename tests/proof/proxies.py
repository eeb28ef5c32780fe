"""proxies.py: runs each example of docs/deploy/proxies.md in front of a host, with the page's policy.

The suite has a network of its own, whose loopback carries the page's addresses and ports. It changes nothing in the
page's texts but /etc/, which becomes its own directory. An example whose program is missing is skipped by name.
"""
import contextlib
import gzip
import http.client
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys

import netns
import suite

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster", "bed"))
from cluster import Answer, Cluster
from routes import SOURCE
from sign import Signed
from wire import eventually, expect, xml_of

PAGE = (SOURCE / "docs/deploy/proxies.md").read_text()
NAME, PROXY, HOST, INSIDER, OUTSIDER = "s3.example.com", "10.0.0.2", "10.0.0.11", "192.0.2.7", "198.51.100.7"
FORGED = ({}, {"x-forwarded-for": INSIDER, "x-forwarded-proto": "https"}, {"forwarded": f"for={INSIDER};proto=https"})
COMMANDS = {"nginx": "-e stderr -p {etc} -c nginx.conf", "haproxy": "-db -n 100 -f {etc}/haproxy/haproxy.cfg",
            "caddy": "run --adapter caddyfile --config {etc}/caddy/Caddyfile",
            "traefik": "--configFile={etc}/traefik/traefik.yaml"}
NGINX_MAIN = ("daemon off; master_process off; user root; pid nginx.pid; events {} http { access_log off; "
              + "".join(f"{kind}_temp_path tmp; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
              + "include nginx/conf.d/*.conf; }")


def ask(c, request, source=INSIDER, tls=True, to=None):
    with contextlib.closing(http.client.HTTPConnection(NAME)) as connection:
        connection.sock = socket.create_connection(to or (PROXY, 443 if tls else 80), 60, (source, 0))
        if tls:
            context = ssl.create_default_context(cafile=c.dir / "cert.pem")
            connection.sock = context.wrap_socket(connection.sock, server_hostname=NAME)
        connection.request(request.method, request.target, request.body or None, request.headers)
        r = connection.getresponse()
        return Answer(r.status, r.headers, r.read())


def signed(c, method, key, query=(), headers=None, body=b""):
    return Signed(c, method, c.path("photos", key), query, {"host": NAME, **(headers or {})}, body).sign()


def check_objects(c):
    body = gzip.compress(os.urandom(3 << 20), 1)
    for key in ("cat", "a//b/../c +%?#;\\ü"):
        expect(ask(c, signed(c, "PUT", key, (), {"x-amz-meta-a_b": "1", "content-encoding": "gzip"}, body)), 200)
        assert expect(ask(c, signed(c, "GET", key)), 200).body == body
    started = expect(ask(c, signed(c, "POST", "parts", [("uploads", None)])), 200)
    upload = [("uploadId", xml_of(started).findtext("UploadId"))]
    etag = expect(ask(c, signed(c, "PUT", "parts", [("partNumber", "1"), *upload], body=b"x")), 200).headers["etag"]
    parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>" \
            "</CompleteMultipartUpload>"
    done = expect(ask(c, signed(c, "POST", "parts", upload, body=parts.encode())), 200)
    assert xml_of(done).findtext("Location") == f"https://{NAME}/photos/parts", done


def check_origins(c, plain=None, secure=None):
    """`plain` and `secure` are the addresses to ask, if not the proxy's."""
    for forged in FORGED:
        request, basic = signed(c, "GET", "parts"), Signed(c, "GET", "/", (), {"host": NAME, **c.auth(), **forged})
        request.headers.update(forged)
        expect(ask(c, request, INSIDER, True, secure), 200)
        expect(ask(c, request, INSIDER, False, plain), 403, "AccessDenied")
        expect(ask(c, request, OUTSIDER, True, secure), 403, "AccessDenied")
        expect(ask(c, basic, OUTSIDER, True, secure), 200)
        expect(ask(c, basic, OUTSIDER, False, plain), 403, "AccessDenied")


def check_admin_routes(c):
    """On no route of the admin port do headers make another machine local, or its connection secure."""
    rows = re.findall(r'\{HTTP_M_(\w+), "([^"]+)"', (SOURCE / "server/admin/admin.c").read_text())
    assert len(rows) > 10, rows
    for method, path in rows:
        for forged in (*FORGED, {"x-forwarded-for": "127.0.0.1"}, {"forwarded": "for=127.0.0.1"}):
            answer = ask(c, Signed(c, method, path, (), c.auth() | forged), tls=False, to=(HOST, c.hosts[0].admin_port))
            expect(answer, 200 if path.startswith("/health/") else 403)


@contextlib.contextmanager
def proxy(c, program, section):
    etc = c.dir / "etc"
    for text in re.findall(r"```\w+\n(.*?)```", section, re.S):
        path = etc / text.split()[1].removeprefix("/etc/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text.replace("/etc/", f"{etc}/"))
    with open(c.dir / "proxy.log", "w") as log:
        child = subprocess.Popen([program, *(word.format(etc=etc) for word in COMMANDS[program].split())], stdout=log,
                                 stderr=log, env={"PATH": os.environ["PATH"], "HOME": str(c.dir)})

    def serves():
        assert child.poll() is None, f"{program} has ended"
        with contextlib.suppress(OSError):
            return all(ask(c, signed(c, "GET", "none"), tls=tls).code() for tls in (False, True))
        return False

    try:
        eventually(f"{program} serves", serves)
        yield
    except Exception:
        suite.say((c.dir / "proxy.log").read_text()[-3000:])
        raise
    finally:
        child.kill()
        child.wait()


def make_cluster(directory):
    server = "{}: [{}]\n".format(*re.search(r"kofn config set server\.(\w+)=(.*)", PAGE).groups())
    server += f"s3_tls_listen: {HOST}:9443\ntls: [{{cert_file: {directory}/cert.pem, key_file: {directory}/key.pem}}]"
    c = Cluster(directory, hosts=1, pool="1+0", addresses=[HOST], server=server)
    c.hosts[0].s3_port = 9000
    c.write_config(c.hosts[0])
    subprocess.run([c.binary, "cert", "self-signed", "--dir", directory, NAME], check=True, stdout=subprocess.DEVNULL)
    (directory / "etc/ssl").mkdir(parents=True)
    shutil.copy(directory / "cert.pem", directory / "etc/ssl/s3.crt")
    shutil.copy(directory / "key.pem", directory / "etc/ssl/s3.crt.key")
    (directory / "etc/nginx.conf").write_text(NGINX_MAIN)
    return c


def run(_arguments, directory):
    for address in (PROXY, HOST, INSIDER, OUTSIDER):
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)
    passed, skipped = [], []
    with make_cluster(directory) as c:
        c.start(wait=None).wait_ready()
        policy = re.findall(r"```json\n(.*?)```", PAGE, re.S)[0].encode()
        expect(ask(c, signed(c, "PUT", ""), to=(HOST, 9443)), 200)
        expect(ask(c, signed(c, "PUT", "", [("policy", None)], body=policy), to=(HOST, 9443)), 204)
        for section in PAGE.split("\n### ")[1:]:
            title = section.partition("\n")[0]
            program = title.partition(",")[0].lower()
            if not shutil.which(program):
                suite.say(f"skipped {title}: there is no {program}")
                skipped.append(title)
                continue
            with proxy(c, program, section):
                check_objects(c)
                check_origins(c)
            suite.say(f"ok {title}")
            passed.append(title)
        check_origins(c, (HOST, 9000), (HOST, 9443))
        check_admin_routes(c)
    return f"the manual's examples: {'; '.join(passed)}", f"skipped for lack of the program: {skipped or 'none'}"


if __name__ == "__main__":
    why = netns.enter() or (None if any(map(shutil.which, COMMANDS)) else f"none of {', '.join(COMMANDS)} is installed")
    if why:
        suite.say(why)
        sys.exit(suite.SKIPPED)
    sys.exit(suite.main("proxies", __doc__, run))
