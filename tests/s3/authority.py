"""authority.py: a certificate authority of one's own, with a root and an intermediate, made by `openssl`."""
import subprocess

AUTHORITY = ("basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign")
# pgBackRest 2.45 compares an address only with the DNS names.
SERVER = ("basicConstraints=CA:FALSE", "extendedKeyUsage=serverAuth", "subjectAltName=IP:127.0.0.1,DNS:127.0.0.1")


def certify(cluster):
    """Replaces the cluster's certificate. Clients trust only the root, so the hosts must send the intermediate."""
    signer = []
    for name, extensions in (("root", AUTHORITY), ("intermediate", AUTHORITY), ("server", SERVER)):
        subprocess.run(["openssl", "req", "-x509", "-config", "/dev/null", "-newkey", "rsa:2048", "-noenc", "-days",
                        "90", "-subj", f"/CN=kofn test {name}", "-keyout", f"{name}.key", "-out", f"{name}.pem",
                        *signer, *(word for e in extensions for word in ("-addext", e))],
                       cwd=cluster.dir, check=True, capture_output=True)
        signer = ["-CA", f"{name}.pem", "-CAkey", f"{name}.key"]
    cluster.cert_file.write_text("".join((cluster.dir / f"{n}.pem").read_text() for n in ("server", "intermediate")))
    (cluster.dir / "server.key").replace(cluster.key_file)
    cluster.ca_file = cluster.dir / "root.pem"
