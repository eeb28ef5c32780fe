"""test_system_trust.py: outgoing HTTPS finds the CA certificates where each distribution keeps them."""
import shutil
import subprocess

import pytest

from cluster import Cluster
from program import kofn

BUNDLES = ("ssl/certs/ca-certificates.crt", "pki/tls/certs/ca-bundle.crt", "ssl/ca-bundle.pem", "ssl/cert.pem",
           "pki/ca-trust/extracted/pem/tls-ca-bundle.pem")


@pytest.mark.unshare("--mount")
def test_bundles(work):
    with Cluster(work / "c", 1, 3, tls=True) as c:
        c.start()

        def trusts(**env):
            said = kofn("ready", "read", f"https://127.0.0.1:{c.hosts[0].admin_port}", env=env, ends=None)
            assert said.returncode == 0 or "not trusted" in said, said
            return said.returncode == 0

        etc = work / "etc"
        etc.mkdir()
        subprocess.run(["mount", "--bind", etc, "/etc"], check=True)
        assert not trusts()
        for bundle in (etc / name for name in BUNDLES):
            bundle.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(c.ca_file, bundle)
            assert trusts(), bundle
            bundle.unlink()
        shutil.copy(c.ca_file, bundle)
        assert not trusts(SSL_CERT_FILE="/missing")
