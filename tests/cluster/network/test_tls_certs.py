"""Certificates: making one, files that are refused, the choice by name, renewal, and the warning before expiry."""
import os
import signal
import subprocess

from cluster import Cluster
from program import kofn
from tls_bed import Pair, TlsWire, metric, says, served
from wire import auth_line, eventually, expect, head, running


def test_command(work):
    pair = Pair(work / "it's here")
    assert pair.key.stat().st_mode & 0o077 == 0
    lines = {line.split()[0]: line.strip() for line in pair.advice.splitlines() if line}
    with running("1 host", server=lines["tls:"]) as c:
        curl = lines["curl"].replace("ACCESS_KEY:SECRET_KEY", f"{c.access_key}:{c.secret_key}")
        curl = curl.replace("localhost:9000", f"localhost:{c.hosts[0].s3_port}") + " -sS --noproxy '*'"
        assert b"ListAllMyBuckets" in subprocess.check_output(curl, shell=True)
    pair.key.unlink()
    says(kofn("cert", "self-signed", "--dir", pair.key.parent, ends=None), 1, "cert.pem", "exists")
    assert not pair.key.exists()
    for args in (["--days"], ["--days", "0"], ["--days", "1y"], ["a,DNS:b"], ["a:9000"], ["a.*"], [""], ["--x"]):
        says(kofn("cert", "self-signed", "--dir", work / "never", *args, ends=None), 2, args[0])
    assert not (work / "never").exists()


def test_refused_files(work):
    a, b = Pair(work / "a"), Pair(work / "b")
    c = Cluster(work / "check", hosts=1, drives_per_host=3)
    host = c.hosts[0]

    def check(server, verb="check", **env):
        c.server = server
        c.write_config(host)
        return kofn("config", verb, host.config, env=env, ends=None)

    (work / "cut").write_text(a.cert.read_text() + b.cert.read_text()[:200])
    (work / "both").write_text(a.key.read_text() + a.cert.read_text() + b.cert.read_text(), newline="\r\n")
    os.mkfifo(work / "pipe")
    for cert, key, words in ((a.key, a.cert, "holds no certificate"), (a.cert, a.cert, "holds no private key"),
                             (a.cert, b.key, "is not the key"), (work / "none", a.key, "No such file"),
                             (work / "cut", a.key, "cut: bad end line"), (a.cert, work / "pipe", "not a regular file")):
        says(check(f"tls: [{b.yaml}, {{cert_file: {cert}, key_file: {key}}}]"), 2, "kofn.yaml:", "tls[1]", words)
        says(kofn("server", "--config", host.config, ends=None), 2, words)
    says(check(f"tls: [{{cert_file: {work}/both, key_file: {work}/both}}]"), 0, "valid until")
    says(check(f"tls: [{a.yaml}, {a.yaml}]"), 2, "taken by server.tls[0]")
    says(check("s3_tls_listen: 127.0.0.1:443"), 2, "needs a certificate")
    says(check(f"tls: [{a.yaml}]\ns3_tls_listen: 0.0.0.0:{host.s3_port}"), 2, "taken by server.s3_listen")
    says(check("", "print", KOFN_SERVER_TLS_0_CERT_FILE=a.cert, KOFN_SERVER_TLS_0_KEY_FILE=a.key), 0, str(a.key))
    says(check("", KOFN_SERVER_TLS_0_CERT_FILE=a.cert), 2, "server.tls[0].key_file: is missing")
    says(check("", KOFN_SERVER_TLS_CERT_FILE=a.cert), 2, "KOFN_SERVER_TLS_0_CERT_FILE")


def test_names(work):
    pairs = [Pair(work / f"name{i}", name) for i, name in enumerate(("first.test", "*.s3.test", "one.s3.test"))]
    with running("1 host", server=f"tls: [{', '.join(p.yaml for p in pairs)}]") as c:
        for name, index in {"first.test": 0, "two.s3.test": 1, "one.s3.test": 2, "ONE.S3.test": 2, "s3.test": 0,
                            "a.b.s3.test": 0, "127.0.0.1": 0}.items():
            assert served(c.hosts[0].s3_port, name) == pairs[index].der, name


def test_curves(work):
    c = Cluster(work / "check", hosts=1, drives_per_host=3)
    c.server = f"tls: [{{cert_file: {work}/cert, key_file: {work}/key}}]"
    c.write_config(c.hosts[0])
    for curve, status in (("P-384", 0), ("P-521", 0), ("P-224", 2), ("brainpoolP256r1", 2), ("secp256k1", 2)):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-nodes",
                        "-subj", "/CN=a", "-keyout", "key", "-out", "cert"], cwd=work, check=True, capture_output=True)
        says(kofn("config", "check", c.hosts[0].config, ends=None), status, "key's curve" if status else "valid until")
    says(kofn("server", "--config", c.hosts[0].config, ends=None), 2, "key's curve")


def test_renewal(work):
    short, linked = Pair(work / "short", days=10), Pair(work / "linked")
    with running("1 host", tls=True) as c:
        host, port, trust = c.hosts[0], c.hosts[0].s3_port, c.trust()
        first, old = served(port), TlsWire(port, trust)
        host.process.send_signal(signal.SIGHUP)
        eventually("SIGHUP reads unchanged files", lambda: "reloaded; the certificate" in host.log_text())

        c.cert_file.write_bytes(short.cert.read_bytes())
        eventually("a refusal", lambda: "the old certificate stays" in host.log_text())
        assert served(port) == first and metric(host, "kofn_tls_certificate_refused") == 1
        assert "expires soon" not in says(kofn(host, "status", "--verbose"), 0, "are refused", "is not the key")

        c.key_file.write_bytes(short.key.read_bytes())
        eventually("a warning", lambda: "expires soon" in host.log_text())
        assert served(port) == served(host.admin_port) == short.der
        assert metric(host, "kofn_tls_certificate_refused") == 0
        assert metric(host, "kofn_tls_certificate_daysleft") == 9
        says(kofn(host, "status", "--verbose"), 0, "9 days left", "expires soon")
        says(kofn(host, "status", "--check", ends=None), 1, "WARNING: ")
        assert "expires soon" in " ".join(kofn(host, "status").split())

        for path, target in ((c.cert_file, linked.cert), (c.key_file, linked.key)):
            path.unlink()
            path.symlink_to(target)
        eventually("links are followed", lambda: served(port) == linked.der)
        assert host.log_text().count("expires soon") == 1
        old.send(head("GET", "/", auth_line(c)))
        expect(old.answer(), 200)
        with TlsWire(port, trust, session=old.sock.session) as w:
            assert w.sock.session_reused
