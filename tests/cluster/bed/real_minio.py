"""real_minio.py: a real MinIO from the PATH, for a test that runs in a network namespace with loopback alone."""
import contextlib
import http.client
import json
import os
import shutil
import ssl
import subprocess
import types
import urllib.parse

import pytest

import madmin
from policies import policy
from program import kofn
from sign import UNSIGNED, Signed
from wire import eventually

PORT = 9000
ROOT = "operator-root", "a secret for this test"
SECRET = ROOT[1]  # of the users that add_user makes
ADMIN = "/minio/admin/v3/"
needed = pytest.mark.skipif(not (shutil.which("minio") and shutil.which("mc")), reason="minio and mc are not in PATH")


def request(port, pair, method, target, body=b"", headers=None, ca_file=None, region="us-east-1"):
    """Sends a request to a store on this machine, signed unless `pair` is None, and returns its status and body."""
    path, _, query = target.partition("?")
    params = urllib.parse.parse_qsl(query, keep_blank_values=True)
    if pair:
        store = types.SimpleNamespace(hosts=[types.SimpleNamespace(address="127.0.0.1", s3_port=port)],
                                      access_key=pair[0], secret_key=pair[1])
        signed = Signed(store, method, path, params, headers=headers)
        signed.region = region
        signed.sign(UNSIGNED)
        headers = signed.headers
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60) if not ca_file else \
        http.client.HTTPSConnection("127.0.0.1", port, timeout=60, context=ssl.create_default_context(cafile=ca_file))
    with contextlib.closing(connection):
        connection.request(method, path + "?" * bool(params) + urllib.parse.urlencode(params), body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read()


class Minio:
    """It serves HTTPS if `ca_file` has signed a pair in work/.minio/certs."""
    url = f"http://127.0.0.1:{PORT}"

    def __init__(self, work, ca_file, env):
        self.work = work
        self.options = {"ca_file": ca_file, "region": env.get("MINIO_SITE_REGION", "us-east-1")}
        self.env = {"PATH": os.environ["PATH"], "HOME": str(work), "MINIO_CI_CD": "1", "MINIO_UPDATE": "off",
                    "MINIO_BROWSER": "off", "MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1],
                    "MC_HOST_m": f"http://{':'.join(ROOT)}@127.0.0.1:{PORT}", **env}

    def mc(self, *args):
        done = subprocess.run(["mc", *args], env=self.env, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done
        return done.stdout

    def ask(self, method, target, body=b"", headers=None):
        status, answer = request(PORT, ROOT, method, target, body, headers, **self.options)
        assert status < 300, (target, status, answer)
        return answer

    def attach(self, user, policies):
        self.ask("PUT", f"{ADMIN}set-user-or-group-policy?policyName={policies}&userOrGroup={user}&isGroup=false")

    def add_user(self, name, rights):
        """`rights` names a policy, or has the statements of a new one that is named like the user."""
        self.ask("PUT", f"{ADMIN}add-user?accessKey={name}",
                 madmin.encrypt(ROOT[1], {"secretKey": SECRET, "status": "enabled"}))
        if not isinstance(rights, str):
            self.ask("PUT", f"{ADMIN}add-canned-policy?name={name}", policy(*rights))
        self.attach(name, rights if isinstance(rights, str) else name)

    def import_into(self, c, *words, pair=ROOT, ends=0):
        env = {"KOFN_IMPORT_ACCESS_KEY": pair[0], "KOFN_IMPORT_SECRET_KEY": pair[1], "HOME": self.work}
        return kofn(c, "import", "--from", self.url, *words, env=env, ends=ends)

    def is_up(self):
        """MinIO answers before it has loaded its buckets' settings, and that load overwrites what is set meanwhile."""
        with contextlib.suppress(OSError):
            return all(request(PORT, pair, "GET", path, **self.options)[0] == 200
                       for pair, path in ((None, "/minio/health/cluster/read"), (ROOT, "/")))
        return False


@contextlib.contextmanager
def started(work, ca_file=None, volumes=("data",), program="minio", log=None, **env):
    links = json.loads(subprocess.check_output(["ip", "-json", "link"]))
    assert not [link for link in links if "UP" in link["flags"] and link["ifname"] != "lo"], "MinIO needs a namespace"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    minio = Minio(work, ca_file, env)
    server = subprocess.Popen([program, "server", "--quiet", "--address", f"127.0.0.1:{PORT}",
                               *(work / volume for volume in volumes)], env=minio.env, stdout=log, stderr=log)
    minio.process = server
    try:
        eventually("MinIO starts", minio.is_up)
        yield minio
    finally:
        server.kill()
        server.wait()
