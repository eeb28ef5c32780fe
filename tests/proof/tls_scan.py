"""tls_scan.py: sslscan's view of the S3 and admin ports of a host on loopback, with an ECDSA and an RSA certificate.

That the certificates are self-signed is no finding. A lax server of the test's own shows that findings are noticed.
"""
import contextlib
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys
import threading
from xml.etree import ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster", "bed"))
import suite
from cluster import Cluster

GOOD_CIPHER = re.compile(r"(TLS_|ECDHE-).*(GCM|POLY1305)")  # forward secrecy, and authenticated encryption


def scan(port):
    done = subprocess.run(["sslscan", "--xml=-", "--show-sigs", "--timeout=60", f"127.0.0.1:{port}"],
                          capture_output=True, text=True, timeout=600, check=True)
    return ElementTree.fromstring(done.stdout)


def findings(view):
    bad = {
        "protocol": lambda e: (e.get("enabled") == "1") != (e.get("version") in ("1.2", "1.3")),
        "cipher": lambda e: e.get("strength") not in ("strong", "good", "acceptable")
        or not GOOD_CIPHER.match(e.get("cipher")),
        "group": lambda e: int(e.get("bits")) < 112,
        "renegotiation": lambda e: e.get("supported") == "1" and e.get("secure") != "1",
        "compression": lambda e: e.get("supported") == "1",
        "heartbleed": lambda e: e.get("vulnerable") != "0",
        "connection-signature-algorithm": lambda e: re.search("md5|sha1|any", e.get("name"), re.IGNORECASE),
        "signature-algorithm": lambda e: re.search("md5|sha1", e.text, re.IGNORECASE),
        "expired": lambda e: e.text != "false",
        "error": lambda _: True,
    }
    found = [ElementTree.tostring(e, "unicode").strip() for e in view.iter() if e.tag in bad and bad[e.tag](e)]
    return found + [f"no {tag} was seen" for tag in ("protocol", "cipher", "group", "certificate")
                    if view.find(f".//{tag}") is None]


def lax_server(c):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(c.cert_file, c.key_file)
    context.set_ciphers("AES128-SHA")
    listener = socket.create_server(("127.0.0.1", 0))

    def serve():
        while True:
            with contextlib.suppress(OSError), listener.accept()[0] as client:
                client.settimeout(60)
                context.wrap_socket(client, server_side=True).close()

    threading.Thread(target=serve, daemon=True).start()
    return listener.getsockname()[1]


def run(_, directory):
    ciphers = set()
    for kind in ("EC", "RSA"):
        with Cluster(directory / kind, hosts=1, drives_per_host=3, tls=True) as c:
            if kind == "RSA":
                subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:3072", "-nodes", "-subj", "/CN=localhost",
                                "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", c.key_file, "-out", c.cert_file],
                               capture_output=True, check=True)
            host = c.start().hosts[0]
            for port in (host.s3_port, host.admin_port):
                view = scan(port)
                assert not findings(view), (kind, findings(view))
                assert view.find(".//pk").get("type") == kind
                ciphers |= {e.get("cipher") for e in view.iter("cipher")}
            c.make_bucket("still-serving")
            assert c.stop() == [0]
    assert any("AES128-SHA" in finding for finding in findings(scan(lax_server(c)))), "the lax server passed"
    return (f"sslscan {view.get('version')} on the S3 and admin ports, with an ECDSA and an RSA certificate",
            f"TLS 1.2 and 1.3 alone; {len(ciphers)} ciphers, all authenticated and with forward secrecy")


if __name__ == "__main__":
    for program in ("sslscan", "openssl"):
        if not shutil.which(program):
            print(f"{program} is not installed")
            sys.exit(suite.SKIPPED)
    sys.exit(suite.main("tls_scan", __doc__, run))
