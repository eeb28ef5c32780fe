"""tls_bed.py: what the tests of HTTPS share."""
import re
import ssl

from program import kofn
from wire import Wire

VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)


def says(done, status, *words):
    assert done.returncode == status and all(w in done.stdout + done.stderr for w in words), (words, done)
    return done.stdout


class Pair:
    def __init__(self, directory, *names, days=365):
        self.cert, self.key = directory / "cert.pem", directory / "key.pem"
        self.advice = says(kofn("cert", "self-signed", "--dir", directory, f"--days={days}", *names, ends=None), 0)
        self.der = ssl.PEM_cert_to_DER_cert(self.cert.read_text())
        self.yaml = f"{{cert_file: {self.cert}, key_file: {self.key}}}"

    def install(self, cluster):
        cluster.cert_file.write_bytes(self.cert.read_bytes())
        cluster.key_file.write_bytes(self.key.read_bytes())


def client(*trusted, version=None):
    """Without `trusted` files the client takes any certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
    for path in trusted:
        context.load_verify_locations(path)
    if not trusted:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if version:
        context.minimum_version = context.maximum_version = version
    return context


class TlsWire(Wire):
    """An end without close_notify raises an error."""

    def __init__(self, port, context, name="127.0.0.1", session=None, preface=b""):
        super().__init__(port)
        self.send(preface)
        self.sock = context.wrap_socket(self.sock, server_hostname=name, session=session, suppress_ragged_eofs=False)


def served(port, name="127.0.0.1"):
    with TlsWire(port, client(), name) as w:
        return w.sock.getpeercert(True)


def metric(host, start):
    page = host.request_admin("GET", "/metrics")[1].decode()
    return int(re.search(rf"^{re.escape(start)}\S* (\d+)$", page, re.M).group(1))


def client_hello():
    out = ssl.MemoryBIO()
    try:
        client().wrap_bio(ssl.MemoryBIO(), out).do_handshake()
    except ssl.SSLWantReadError:
        return out.read()
    raise AssertionError("a handshake without a server")
