"""`kofn server DIR...` in a container, and with the options, variables and scripts that stand in for MinIO."""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import types

import pytest

from cluster import BINARY, Answer, Cluster, free_ports, tree
from program import kofn
from scratch import scratch
from sign import Signed
from single import Single
from tls_bed import Pair
from webhooks import Receiver, rule
from wire import Wire, eventually, expect

pytestmark = pytest.mark.slow

SCRIPTS = pathlib.Path(__file__).resolve().parents[3] / "docker/minio"
ROOT = {"MINIO_ROOT_USER": "minio", "MINIO_ROOT_PASSWORD": "minio123"}
KMS_KEY = "my-key:" + base64.b64encode(bytes(range(32))).decode()
SSE = "x-amz-server-side-encryption"
PAGE = {"Origin": "https://app.example.com"}
ASKS = {**PAGE, "Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "Content-Type"}


class Container(Single):
    """A host with the environment of the image, whose only memory is its directories."""

    def __init__(self, work, *words, key=("minio", "minio123"), **env):
        super().__init__(work, [])
        (self.console_port,) = free_ports(1)
        self.words, self.key = [str(word) for word in words], key
        (work / "bin").mkdir(exist_ok=True)
        with contextlib.suppress(FileExistsError):
            (work / "bin/kofn").symlink_to(BINARY)
        self.env = {"container": "oci", "PATH": f"{SCRIPTS}:{work / 'bin'}:{os.environ['PATH']}", "HOME": str(work),
                    "KOFN_SERVER_ADMIN_LISTEN": f"127.0.0.1:{self.admin_port}",
                    "KOFN_DRIVE_ALLOW_ANY_FILESYSTEM": "true", **{name: str(value) for name, value in env.items()}}

    @property
    def command(self):
        ports = ["--address", f"127.0.0.1:{self.s3_port}", f"--console-address=127.0.0.1:{self.console_port}"]
        return [*self.words, *(ports if self.words[1:] else [])]

    def bare(self, method, path, headers=None, body=None):
        with contextlib.closing(http.client.HTTPConnection(self.address, self.s3_port, timeout=60)) as connection:
            connection.request(method, path, body, headers or {})
            answer = connection.getresponse()
            return Answer(answer.status, answer.headers, answer.read())

    def signed(self, method, path, body=b"", query=(), **headers):
        holder = types.SimpleNamespace(hosts=[self], access_key=self.key[0], secret_key=self.key[1])
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        with Wire(self.s3_port) as wire:
            return Signed(holder, method, path, query, headers, body).sign().send(wire)

    def buckets(self):
        return re.findall("<Name>(.*?)</Name>", expect(self.signed("GET", "/"), 200).body.decode())

    def printed_key(self):
        eventually("the key pair is printed", lambda: "secret key" in self.log_text())
        self.key = re.findall(r"access key: (\S+)\nsecret key: (\S+)", self.log_text())[-1]


@pytest.fixture(scope="module")
def receiver():
    return Receiver().listen()


@pytest.fixture(scope="module")
def host(receiver):
    with scratch() as work:
        for name in ("index", "seeded", "Not_a_bucket"):
            (work / "data1" / name).mkdir(parents=True)
        (work / "data1/seeded/file").touch()
        (work / "user").write_text("me:1/2 ü@example.com\r\n")
        with Container(work, "docker-entrypoint.sh", "server", work / "data{1...4}",
                       key=("me:1/2 ü@example.com".encode().decode("latin-1"), "pw"),
                       MINIO_ROOT_USER_FILE=work / "user", MINIO_ACCESS_KEY="older", MINIO_SECRET_KEY="pw",
                       MINIO_DOMAIN="s3.test", MINIO_REGION="eu-west-3", MINIO_KMS_SECRET_KEY=KMS_KEY,
                       MINIO_DEFAULT_BUCKETS="minio, open:download;drop:upload,all:public,index",
                       MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY="on", MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY=receiver.url,
                       MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_PRIMARY="Token t", KOFN_WEBHOOKS_0_DELAY="0s",
                       MINIO_NOTIFY_WEBHOOK_ENABLE="off", MINIO_SITE_REGION="",
                       MINIO_PROMETHEUS_URL="not-for-the-log", MINIO_PROMETHEUS_AUTH_TYPE="Public", MINIO_TYPO="x",
                       MINIO_PORT="tcp://127.0.0.1:9000", MINIO_SERVICE_HOST="127.0.0.1").running() as started:
            yield started


def test_the_first_request_finds_the_buckets(host):
    assert host.buckets() == ["all", "drop", "index", "minio", "open", "seeded"]
    for bucket, read, write in (("minio", 403, 403), ("open", 200, 403), ("drop", 403, 200), ("all", 200, 200)):
        expect(host.signed("PUT", f"/{bucket}/key", b"bytes"), 200)
        expect(host.bare("GET", f"/{bucket}/key"), read)
        expect(host.bare("PUT", f"/{bucket}/key", body=b"other"), write)


def test_the_log_names_what_has_no_effect(host):
    log = host.log_text()
    assert "kofn does not know them: MINIO_TYPO\n" in log
    assert "kofn has no such setting: MINIO_PROMETHEUS_URL\n" in log and "not-for-the-log" not in log
    assert "data1/seeded are not served as objects" in log and "index are no" not in log
    assert "pool default: 2+2" in log


def test_public_metrics(host):
    for path, status in (("/metrics", 200), ("/admin/v1/status", 401)):
        with contextlib.closing(http.client.HTTPConnection(host.address, host.admin_port)) as connection:
            connection.request("GET", path)
            assert connection.getresponse().status == status


def test_domain_region_and_key(host):
    expect(host.signed("PUT", "/key", b"secret", host="index.s3.test", x_amz_server_side_encryption="aws:kms",
                       x_amz_server_side_encryption_aws_kms_key_id="my-key"), 200)
    assert expect(host.signed("GET", "/index/key", host="minio.localhost"), 200).body == b"secret"
    assert b"eu-west-3" in host.signed("GET", "/index", query=[("location", None)]).body


def test_health_checks_beside_a_bucket_named_minio(host):
    expect(host.signed("PUT", "/minio/health/live", b"mine"), 200)
    assert host.signed("GET", "/minio/health/live").body == b"mine"
    expect(host.signed("GET", "/minio/health/ready"), 404, "NoSuchKey")
    expect(host.bare("GET", "/minio/health/live", {"Host": "index.s3.test"}), 403)
    for check in ("live", "ready", "cluster", "cluster/read", "cluster?maintenance=true"):
        for method in ("GET", "HEAD"):
            assert not expect(host.bare(method, f"/minio/health/{check}"), 200).body


def test_health_checks_on_the_console_port(host):
    for path, status in (("health/live", 200), ("health/cluster", 200), ("admin/v3/info", 404)):
        with contextlib.closing(http.client.HTTPConnection(host.address, host.console_port, timeout=60)) as connection:
            connection.request("GET", f"/minio/{path}")
            assert connection.getresponse().status == status


def job(host, work, lines, **env):
    """Runs (shell line, exit status, text in the output) with the image's mc."""
    for line, status, said in lines:
        done = subprocess.run(["sh", "-c", line], env={**host.env, "HOME": work, **env}, cwd=work, input="",
                              capture_output=True, text=True, timeout=120)
        assert done.returncode == status and said in done.stdout + done.stderr and "hush" not in done.stderr, done


def test_health_checks_with_mc(host, work):
    url, down = (f"http://127.0.0.1:{port}" for port in (host.s3_port, *free_ports(1)))
    job(host, work, [
        ("mc ready local", 0, "ready"), (f"mc alias set local {url} && mc ready -q local/", 0, "ready"),
        (f"mc config host add mine {url} minio hush --api S3v4 && mc ready mine --cluster-read", 0, "ready"),
        (f"mc alias set local {down} minio hush --api=S3v4 && mc ready local", 0, "ready"),
        (f"mc alias set other {down} minio hush", 1, "connect"), (f"mc alias set other {url} minio hush", 1, "403"),
        (f"mc alias set other http://127.0.0.1:{host.console_port} minio hush", 1, ""),
        ("mc alias set other hush", 1, "URL"), ("mc ready other", 1, "no such alias"),
        (f"mc alias set other {url} minio", 1, "secret"), (f"mc alias set local {url} minio hush", 1, "403"),
        (f"mc alias set local {url.replace('http', 'https')} minio hush", 1, ""),
        (f"KOFN_SERVER_ADMIN_LISTEN=0.0.0.0:{host.admin_port} kofn ready read", 0, ""),
        ("MC_HOST_local=nonsense mc ready local", 0, "is ready"),
        ("echo >.mc/config.json; mc ready local", 0, "is ready")])


@pytest.fixture
def box(work):
    with Container(work, "minio", "server", work / "d", **ROOT, MINIO_DEFAULT_BUCKETS="box").running() as host:
        host.env["MC_HOST_s"] = f"http://minio:minio123@127.0.0.1:{host.s3_port}"
        yield host


def test_mc_anonymous_reports_and_keeps_other_rights(box, work):
    job(box, work, [("mc policy download s/box/a", 0, "`download`"), ("mc policy none s/box/a/b", 1, "stays public"),
                    ("mc policy upload s/box/a/b", 0, "still allows"), ("mc policy none s/box", 0, "a part of"),
                    ("mc policy download s/box//", 1, "empty segment"), ("mc policy download s/box/.", 1, "`.`")])
    for grants, words, status in (({"s3:*": [""]}, "none s/box", 1), ({"s3:List*": [""]}, "none s/box", 1),
                                  ({"s3:ListBucket": [""], "s3:Get*": ["/*"]}, "upload s/box/a", 0),
                                  ({"s3:*": ["", "/a*", "/b*"]}, "download s/box/a", 0)):
        (work / "policy").write_text(json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Principal": "*", "Action": action, "Resource": [f"arn:aws:s3:::box{r}" for r in on]}
            for action, on in grants.items()]}))
        job(box, work, [("mc anonymous set-json policy s/box", 0, ""), (f"mc anonymous set {words}", status, "")])
        expect(box.bare("GET", "/box"), 200)


def test_mc_with_old_commands_and_a_config_map(box, work):
    (work / "policy").write_text(json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::*"}]}))
    job(box, work, [
        ("mkdir -p v/..1/sub && touch v/..1/sub/f && ln -s ..1 v/..data && ln -s ..data/sub v/sub", 0, ""),
        ("mc cp -r v/ s/box", 0, "s/box/sub/f"), ("ln -s . v/x; mc cp -r v/ s/box", 1, "loop"),
        ("ln -sfn ../bin v/x; mc cp -r v/ s/box", 1, "leaves"),
        ("mc admin user add s app minio123 && mc admin policy add s all policy", 0, ""),
        ("mc admin policy set s all app", 1, "user="), ("mc admin policy set s all group=app", 1, "group"),
        ("mc admin policy set s all user=app && mc cp policy app/box", 0, ""),
        ("mc admin policy set s readonly user=app && mc cp policy app/box", 1, "AccessDenied"),
    ], MC_HOST_app=box.env["MC_HOST_s"].replace("minio:", "app:"))


def test_an_init_job_without_a_home(work):
    (work / "cors").write_text("<CORSConfiguration><CORSRule><AllowedOrigin>https://a.test</AllowedOrigin>"
                               "<AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>")
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::box/hidden"}
    everything = {**deny, "Effect": "Allow", "Action": "s3:*", "Resource": ["arn:aws:s3:::box", "arn:aws:s3:::box/*"]}
    (work / "policy").write_text(json.dumps({"Version": "2012-10-17", "Statement": [deny, everything]}))
    with Container(work, "docker-entrypoint.sh", "server", work / "d", **ROOT, MINIO_REGION="eu-west-3",
                   MINIO_DEFAULT_BUCKETS="my_bucket,minio,odd:open").running() as host:
        url = f"http://127.0.0.1:{host.s3_port}"
        eventually("the line that Testcontainers waits for", lambda: f"API: {url}" in host.log_text())
        assert "invalid name or permission: my_bucket, odd" in host.log_text()
        job(host, work, [
            (f"printf 'minio\\nminio123\\n' | mc alias set s {url}", 0, "Added"),
            ("docker-entrypoint.sh mb --ignore-existing s/box", 0, ""), ("mc mb -p -l s/box", 0, "no Object Lock"),
            ("mc cors set s/box - <cors", 0, ""), ("mc cors set s/box policy", 1, "MalformedXML"),
            ("mc anonymous set-json policy s/box && mc policy set download s/box", 0, "`download`"),
            ("mc admin user add s app -hush:hush", 1, "`--`"), ("mc admin user add -- s app -hush/@hush", 0, ""),
            ("mc cp cors app/box", 1, "AccessDenied"), ("mc admin policy attach s writeonly -u app", 0, ""),
            ("mc cp cors app/box && mc cp cors app/box/hidden", 0, ""), ("mc cp cors absent s/box", 1, "absent"),
            ("mc mb s/new --json", 1, "--json"), ("mc mb -r s/new", 1, "recursive"), ("mc mb typo/new", 1, "alias"),
            ("mc mb s/new --region", 1, "value"), ("mc rm -r --force s/box", 1, "rclone"), ("mc", 1, "mc mb"),
            ("mc cp s/box/cors .", 1, "rclone"), ("mc cp s/box/cors s/minio", 1, "rclone"),
            ("mc admin user svcacct add s app --secret-key hush", 1, "kofn key"),
            (f"mc -C cors/below alias set s {url}", 1, "MC_CONFIG_DIR"), ("mkdir e; mc cp -r e s/box", 1, "no files"),
        ], HOME=work / "cors", TMPDIR=work, MC_HOST_app=url.replace("//", "//app:-hush/@hush@"))
        assert host.buckets() == ["box", "minio"] and b"<Key>" not in host.signed("GET", "/minio").body
        assert b"a.test" in host.signed("GET", "/box", query=[("cors", None)]).body
        assert [host.bare(*r.split()).status for r in ("GET /box/cors", "GET /box/hidden", "PUT /box/x")] == [
            200, 403, 403]
    assert (work / f".mc-{os.geteuid()}/config.json").stat().st_mode & 0o077 == 0


def test_commands_and_certificates_of_silo(work):
    (work / ".silo").mkdir()
    pair = Pair(work / ".silo/certs", "127.0.0.1")
    pair.cert.rename(work / ".silo/certs/public.crt")
    pair.key.rename(work / ".silo/certs/private.key")
    with Container(work, "docker-entrypoint.sh", "silo", "server", work / "d", **ROOT).running() as host:
        at = f"127.0.0.1:{host.s3_port}"
        job(host, work, [(f"silo healthcheck --address {at} ready", 0, "ready: ok"),
                         (f"docker-entrypoint.sh healthcheck --url=https://{at}/ cluster-read", 0, "ok"),
                         (f"minio healthcheck --url http://{at}", 1, "unhealthy"),
                         (f"silo healthcheck --address {at} well", 1, "none of"),
                         (f"mcli alias set s https://{at} minio minio123 --insecure", 0, "")])


def test_mc_verifies_certificates(work):
    pair = Pair(work / "certs", "127.0.0.1")
    pair.cert.rename(work / "certs/public.crt")
    pair.key.rename(work / "certs/private.key")
    with Container(work, "minio", "server", work / "d", "-S", work / "certs", **ROOT).running() as host:
        alias = f"mc alias set s https://127.0.0.1:{host.s3_port} minio minio123"
        job(host, work, [(alias.replace(" s ", " local "), 1, "certificate"),
                         (alias.replace(" s ", " local ") + " --api S3v4 && mc ready local", 0, "is ready"),
                         ("mc mb local/box", 1, "certificate")])
        job(host, work, [(alias, 1, "certificate"), (f"{alias} --insecure && mc --insecure ready s", 0, ""),
                         ("mc mb s/box", 1, "certificate"), ("MC_INSECURE=true mc mb s/box", 0, ""),
                         ("mkdir -p .mc/certs/CAs && cp certs/public.crt .mc/certs/CAs && mc ls s", 0, "box/")])


def test_pages_need_no_cors_rule(host):
    for path in ("/index/key", "/missing/key", "/"):
        allowed = expect(host.bare("OPTIONS", path, ASKS), 200).headers
        assert allowed["Access-Control-Allow-Origin"] == "*"
        assert allowed["Access-Control-Allow-Headers"] == "content-type"
        assert "Access-Control-Allow-Credentials" not in allowed
    for path, status in (("/all/page", 200), ("/index/page", 403), ("/missing/page", 403)):
        assert "ETag" in expect(host.bare("PUT", path, PAGE, b"x"), status).headers["Access-Control-Expose-Headers"]
    rules = (b"<CORSConfiguration><CORSRule><AllowedOrigin>https://other.example.com</AllowedOrigin>"
             b"<AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>")
    expect(host.signed("PUT", "/drop", rules, [("cors", None)]), 200)
    for answer in (expect(host.bare("OPTIONS", "/drop/key", ASKS), 403), host.bare("PUT", "/drop/key", PAGE, b"x")):
        assert "Access-Control-Allow-Origin" not in answer.headers


def test_events_as_minio_sends_them(host, receiver):
    def set_rule(*events):
        rules = rule("arn:minio:sqs::PRIMARY:webhook", events)
        body = f"<NotificationConfiguration>{rules}</NotificationConfiguration>"
        return host.signed("PUT", "/seeded", body.encode(), [("notification", None)])

    expect(set_rule("ObjectAccessed:*"), 400, "InvalidArgument")
    expect(set_rule("ObjectCreated:*", "ObjectRemoved:*", "ObjectAccessed:*"), 200)
    assert "is kept without s3:ObjectAccessed:*" in host.log_text()
    assert b"Accessed" not in host.signed("GET", "/seeded", query=[("notification", None)]).body
    meta = {"content_type": "text/plain", "x_amz_meta_my_name": "v", "user_agent": "tester"}
    expect(host.signed("PUT", "/seeded/a%20b/c", b"x", **meta), 200)
    begun = host.signed("POST", "/seeded/a%20b/c", query=[("uploads", None)], **meta).body.decode()
    upload = ("uploadId", re.findall("<UploadId>(.*)</UploadId>", begun)[0])
    etag = host.signed("PUT", "/seeded/a%20b/c", b"x", [("partNumber", "1"), upload]).headers["etag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    parts = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>"
    expect(host.signed("POST", "/seeded/a%20b/c", parts.encode(), [upload]), 200)
    expect(host.signed("DELETE", "/seeded/a%20b/c"), 204)
    put, completed, deleted = receiver.wait("seeded", 3)
    assert (put.message["EventName"], put.name) == ("s3:ObjectCreated:Put",) * 2
    assert (put.message["Key"], put.object["key"]) == ("seeded/a b/c", "a+b%2Fc")
    assert (put.record["source"]["userAgent"], put.headers["Authorization"]) == ("tester", "Token t")
    for event in (put, completed):
        assert event.object["contentType"] == "text/plain"
        assert event.object["userMetadata"] == {"X-Amz-Meta-My-Name": "v", "content-type": "text/plain"}
    assert deleted.name == "s3:ObjectRemoved:Delete" and "userMetadata" not in deleted.object


def test_a_new_container_finds_its_keys_and_has_kofns_defaults(work):
    with Container(work, BINARY, "server", work / "d{1...3}").running() as first:
        first.printed_key()
        expect(first.signed("PUT", "/photos"), 200)
        expect(first.signed("PUT", "/photos/key", b"bytes"), 200)
        expect(first.bare("OPTIONS", "/photos/key", ASKS), 403)
    assert sorted(os.listdir(work / "d1")) == ["kofn_drive", "kofn_state"]
    second = Container(work, BINARY, "server", work / "d3", work / "d{1..2}", key=first.key, container="")
    with second.running():
        assert second.signed("GET", "/photos/key").body == b"bytes"
    shutil.rmtree(work / "d1")
    third = Container(work, BINARY, "server", work / "d{1...3}", **ROOT)
    third.start(third.env)
    try:
        eventually("the host serves without its first volume", lambda: third.ready("read"))
        assert third.signed("GET", "/photos/key").body == b"bytes"
    finally:
        assert third.kill(signal.SIGTERM) == 0


def test_drives_of_an_earlier_start_stay_as_they_are(work):
    (work / "d").mkdir()
    state = {"KOFN_SERVER_STATE_DIR": work / "state"}
    with Container(work, BINARY, "server", work / "d", container="", **state).running() as first:
        first.printed_key()
    for env in ({"container": "", **ROOT}, {}):
        with Container(work, BINARY, "server", work / "d", key=first.key, **env, **state).running() as later:
            assert later.buckets() == []
    assert "first started without them: MINIO_ROOT_" in later.log_text()
    encrypting = first.env | {"MINIO_KMS_SECRET_KEY": f"key:{'A' * 43}=", "MINIO_KMS_AUTO_ENCRYPTION": "on"}
    assert "nothing would be encrypted" in kofn(*later.command[1:], env=encrypting, ends=2, timeout=60)
    (work / "d").rename(work / "away")
    (work / "d").mkdir()
    assert "are the disks mounted" in kofn(*later.command[1:], env=later.env, ends=2)
    assert not os.listdir(work / "d")


def test_bitnamis_start_and_named_origins(work):
    host = Container(work, "docker-entrypoint.sh", key=("minio", "miniosecret"), MINIO_DATA_DIR=work / "data",
                     MINIO_BROWSER="disabled", MINIO_API_CORS_ALLOW_ORIGIN="http://a.test, https://*.example.com/")
    host.env["MINIO_ADDRESS"] = f"127.0.0.1:{host.s3_port}"
    with host.running():
        assert host.buckets() == []
        allowed = expect(host.bare("OPTIONS", "/any", ASKS), 200).headers
        assert allowed["Access-Control-Allow-Origin"] == PAGE["Origin"]
        assert "Access-Control-Allow-Origin" not in host.bare("OPTIONS", "/any", {**ASKS, "Origin": "http://b"}).headers
    assert "default password" in host.log_text() and "console on" not in host.log_text()


def test_unreadable_data_of_minio_is_refused_untouched(work):
    (work / "d1").mkdir()
    s3, admin = (f"127.0.0.1:{port}" for port in free_ports(2))
    ports = {"KOFN_SERVER_S3_LISTEN": s3, "KOFN_SERVER_ADMIN_LISTEN": admin, "KOFN_SERVER_CONSOLE_LISTEN": "off"}
    (work / "d2/.minio.sys").mkdir(parents=True)
    (work / "d2/.minio.sys/format.json").write_text("{}")
    (work / "d2/photos").mkdir()
    (work / "link").symlink_to("d2/photos")
    before = tree(work), sorted(work.rglob("*"))
    for env in ({}, {"container": "oci"}, ROOT):
        said = kofn("server", work / "d{1...2}", env={"HOME": work, **ports, **env}, ends=2)
        assert "format.json" in said and "does not serve" in said
    for below, cwd in (("d2/photos", work), ("d2/new/d{1...2}", work), ("link", work), (".", work / "d2/photos")):
        assert "d2 holds MinIO's data" in kofn("server", below, "--address", "none", env=ROOT, cwd=cwd, ends=2)
    assert (tree(work), sorted(work.rglob("*"))) == before
    (work / "d2/kofn_drive").mkdir()  # as a start that was refused before MinIO came leaves it
    assert "does not serve" in kofn("server", work / "d2", env=ROOT | ports, ends=2)


def test_certs_dir_may_be_absent_but_not_a_broken_link(work):
    host = Container(work, "minio", "server", work / "data", "--certs-dir", work / "certs", **ROOT)
    with host.running():
        assert host.buckets() == []
    assert "certs does not exist" in host.log_text()
    (work / "certs").symlink_to("unmounted")
    assert "--certs-dir certs: No such" in kofn("server", "data", "--certs-dir", "certs", env=ROOT, cwd=work, ends=2)


def test_a_deleted_bucket_stays_deleted_until_the_next_mkdir(work):
    host = Container(work, "minio", "server", work / "d{1...2}", **ROOT)
    for path in ("d1/empty", "d2/empty", "d1/kept", "d2/filled"):
        (work / path).mkdir(parents=True)
    (work / "d2/filled/.gitkeep").touch()
    with host.running():
        assert host.buckets() == ["empty", "filled", "kept"]
        expect(host.signed("DELETE", "/empty"), 204)
        kofn("bucket", "rm", "filled", f"127.0.0.1:{host.admin_port}", env=host.env)
    with host.running():
        assert host.buckets() == ["kept"]
    (work / "d2/filled/.gitkeep").unlink()
    (work / "d1/empty").mkdir()
    with host.running():
        assert host.buckets() == ["empty", "filled", "kept"]


def test_a_new_volume_has_minios_parity_and_keeps_it(work):
    host = Container(work, "minio", "server", work / "d{1...6}", **ROOT)
    with host.running():
        expect(host.signed("PUT", "/box"), 200)
        expect(host.signed("PUT", "/box/key", b"x" * 300_000), 200)
    assert "is missing" in kofn("server", work / "d{1...5}", *host.command[3:], env=host.env, ends=2)
    for number in range(1, 4):
        shutil.rmtree(work / f"d{number}")
    host.start(host.env)
    try:
        eventually("the host serves", lambda: host.ready("read"))
        assert host.signed("GET", "/box/key").body == b"x" * 300_000
    finally:
        assert host.kill(signal.SIGTERM) == 0


def test_many_directories_do_not_hide_the_default_password(work):
    for i in range(20):
        (work / f"d/bucket{i}/file").mkdir(parents=True)
    said = kofn("server", work / "d", ends=2, env={
        "MINIO_ROOT_USER": "minioadmin", "MINIO_ROOT_PASSWORD": "minioadmin", "MINIO_DEFAULT_BUCKETS": "No_Name"})
    assert "are not served as objects" in said and "default password" in said


@pytest.mark.parametrize(("words", "env", "said"), [
    (["http://minio{1...4}/data"], {}, "needs a configuration file"),
    (["http://minio{1...4}/data"], {}, "moves with `kofn import`"),
    (["d", "--certs-dir", "absent"], {"MINIO_SCHEME": "https"}, "https needs public.crt"),
    (["d{4...1}"], {}, "must go upwards"),
    (["d{1...40}/{1...40}"], {}, "out of range"),
    (["d{1-4}"], {}, "`d{1...4}`"),
    (["d", "--address", "9000"], {}, "--address: `9000` is not an address"),
    (["d"], {"MINIO_ROOT_PASSWORD": ""}, "MINIO_ROOT_USER: MINIO_ROOT_PASSWORD is missing"),
    (["d"], {"MINIO_ROOT_PASSWORD": "", "MINIO_ROOT_PASSWORD_FILE": "kofn-none"}, "/run/secrets/kofn-none: No such"),
    (["d"], {"MINIO_KMS_SECRET_KEY": "name:c2hvcnQ="}, "MINIO_KMS_SECRET_KEY: must be NAME:KEY"),
    (["d"], {"MINIO_DEFAULT_BUCKETS": "My_Bucket"}, 'no bucket can be called "My_Bucket"'),
    (["d"], {"MINIO_DEFAULT_BUCKETS": "photos:open"}, 'MINIO_DEFAULT_BUCKETS: "open" is not none'),
    (["d"], {"MINIO_NOTIFY_WEBHOOK_ENABLE_A": "on"}, "MINIO_NOTIFY_WEBHOOK_ENDPOINT_A is missing"),
    (["d"], {"MINIO_CONFIG_ENV_FILE": SCRIPTS / "minio"}, "env_file"),
    (["d", "-sftp=address=:8022"], {}, "no FTP or SFTP"),
    (["d", "--interface", "lo"], {}, "cannot bind to a device"),
    (["d", "-address", "--quiet"], {}, "--address needs a value"),
    (["d", "--json=perhaps"], {}, "true or false"),
    (["d", "-compact"], {}, "no option `-compact`"),
])
def test_refusals_name_their_cause(work, words, env, said):
    assert said in kofn("server", *words, env=ROOT | env, cwd=work, ends=2)


@pytest.mark.parametrize(("name", "value", "said"), [
    ("API_ROOT_ACCESS", "off", "root's key"), ("API_ROOT_ACCESS", "true", "any value but `on`"),
    ("DISTRIBUTED_MODE_ENABLED", "Yes", "needs a configuration file"),
    ("ARGS", "http://n{1...4}/d", "needs a configuration file"),
    ("KMS_AUTO_ENCRYPTION", "Enabled", "needs a key"), ("KMS_AUTO_ENCRYPTION", "perhaps", "on or off"),
    ("KMS_KES_ENDPOINT", "https://kes.invalid", "MINIO_KMS_SECRET_KEY"), ("WORM", "T", "Object Lock"),
    ("IDENTITY_LDAP_SERVER_ADDR", "ldap.invalid:636", "this sign-in method"), ("SCHEME", "HTTPS", "public.crt"),
    ("IDENTITY_OPENID_CONFIG_URL_SSO", "https://sso.invalid", "KOFN_OPENID_0_ISSUER"),
    ("POLICY_PLUGIN_URL", "http://opa.invalid", "as policies"), ("AUDIT_WEBHOOK_ENABLE_a", "1", "AUDIT_LOG"),
    ("STORAGE_CLASS_STANDARD", "EC:3", "KOFN_POOLS_0_M"), ("BROWSER_SESSION_DURATION", "5", "such as 1h30m"),
    ("API_STALE_UPLOADS_EXPIRY", "24h1m", "lifecycle rule"),
])
def test_a_missing_protection_stops_the_start(work, name, value, said):
    (work / "value").write_text(value + "\n")
    for env in ({f"MINIO_{name}": value}, {f"MINIO_{name}_FILE": "value"}):
        host = Container(work, BINARY, "server", "d{1...4}", **ROOT, **env, MINIO_IDENTITY_OPENID_ENABLE="off")
        refusal = kofn(*host.command[1:], env=host.env, cwd=work, ends=2)
        assert f"MINIO_{name}" in refusal and said in refusal, refusal


def test_harmless_options_and_variables(work):
    """Among them are the defaults of MinIO's image, whose files are missing."""
    env = {"ROOT_USER_FILE": "access_key", "ROOT_PASSWORD_FILE": "secret_key", "ACCESS_KEY_FILE": "access_key",
           "SECRET_KEY_FILE": "secret_key", "KMS_SECRET_KEY_FILE": "kms_master_key", "CONFIG_ENV_FILE": "config.env",
           "API_STALE_UPLOADS_EXPIRY": "24h",
           "KMS_MASTER_KEY_FILE": "kms_master_key", "API_ROOT_ACCESS": "on", "DISTRIBUTED_MODE_ENABLED": "no",
           "KMS_AUTO_ENCRYPTION": "F", "AUDIT_WEBHOOK_ENABLE": "disabled", "AUDIT_WEBHOOK_ENDPOINT": "http://a.invalid",
           "IDENTITY_OPENID_CONFIG_URL_A": "http://a.invalid", "IDENTITY_OPENID_ENABLE_A": "off", "SCHEME": "http",
           "STORAGE_CLASS_STANDARD": "EC:1", "BROWSER_SESSION_DURATION": "8760h30m", "VOLUMES": work / "d{1...2}"}
    words = ("minio", "-C", work, "--compat", "server", "-idle-timeout", "5m", "-json", "--quiet=false", "-S", work)
    with Container(work, *words, key=("minioadmin",) * 2, **{f"MINIO_{n}": v for n, v in env.items()}).running() as h:
        assert h.buckets() == []
        assert "note: MinIO's default password" in kofn("status", f"127.0.0.1:{h.admin_port}")
    assert 'no effect: C, compat, idle-timeout"' in h.log_text() and "pool default: 1+1" in h.log_text()


def test_hangup_reloads_a_host_without_a_file(work):
    with Container(work, "minio", "server", work / "d", **ROOT).running() as host:
        host.process.send_signal(signal.SIGHUP)
        eventually("the reload", lambda: "reloaded" in host.log_text() or not host.alive())
        assert "default password" not in kofn("status", f"127.0.0.1:{host.admin_port}")


@pytest.mark.parametrize("ignored", ["PIPE", "HUP", "INT"], ids=["foreground", "nohup", "background"])
def test_closed_terminal_stops_only_a_foreground_host(work, ignored):
    master, slave = os.openpty()
    script = (f"exec <>{os.ttyname(slave)}; "  # This makes it the controlling terminal of the new session.
              f'exec env --default-signal=HUP,INT --ignore-signal={ignored} "$@"')
    with Container(work, "sh", "-c", script, "sh", "minio", "server", work / "d", **ROOT).running() as host:
        host.process.send_signal(signal.SIGHUP)
        eventually("the reload", lambda: "reloaded" in host.log_text())
        os.close(slave)
        os.close(master)
        if ignored == "PIPE":
            assert host.process.wait(120) == 0 and "the terminal has closed" in host.log_text()
        else:
            eventually("another reload", lambda: host.log_text().count("reloaded") == 2)
            assert host.buckets() == []


def test_auto_encryption_covers_every_write(work):
    def start(switch):
        return Container(work, "minio", "server", work / "d", **ROOT, MINIO_KMS_SECRET_KEY=KMS_KEY,
                         MINIO_KMS_AUTO_ENCRYPTION=switch, MINIO_DEFAULT_BUCKETS="box").running()

    with start("off") as host:
        assert SSE not in expect(host.signed("PUT", "/box/old", b"x"), 200).headers
    with start("on") as host:
        form = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\nform\r\n'
                       for name in ("key", "file")) + "--b--\r\n"
        basic = {"Authorization": "Basic " + base64.b64encode(":".join(host.key).encode()).decode()}
        expect(host.bare("POST", "/box", {"Content-Type": "multipart/form-data; boundary=b", **basic}, form), 204)
        expect(host.signed("PUT", "/box/put", b"x"), 200)
        expect(host.signed("PUT", "/box/copy", x_amz_copy_source="box/old"), 200)
        assert host.signed("POST", "/box/parts", query=[("uploads", None)]).headers[SSE] == "aws:kms"
        for key in ("form", "put", "copy"):
            assert expect(host.signed("GET", f"/box/{key}"), 200).headers[SSE] == "aws:kms"
        assert host.signed("PUT", "/box/own", b"x", x_amz_server_side_encryption="AES256").headers[SSE] == "AES256"


def test_the_log_warns_of_buckets_without_a_dialect(work):
    """Only the last two starts have the dialect minio."""
    for bucket, env in (("with-acls", {"KOFN_SERVER_ACLS": "true"}), ("told-aws", {"KOFN_SERVER_DIALECT": "aws"}),
                        ("both", {"KOFN_SERVER_ACLS": "true", "KOFN_SERVER_DIALECT": "minio"}), ("plain", {})):
        (work / "log").unlink(missing_ok=True)
        with Container(work, "minio", "server", work / "d", **ROOT, **env, MINIO_DEFAULT_BUCKETS=bucket).running() as h:
            assert bucket in h.buckets()
            assert ("keeps server.dialect at aws" in h.log_text()) == (bucket == "with-acls")
            if bucket == "plain":
                eventually("the last warning", lambda h=h: "set with-acls" in h.log_text())
    assert re.findall(r"`kofn bucket set (\S+) --dialect minio`", h.log_text()) == ["told-aws", "with-acls"]


def test_a_cluster_makes_its_buckets_and_tells_its_quorum(work):
    with Cluster(work) as c:
        for each in c.hosts:
            each.config.write_text(each.config.read_text() + "buckets: [plain, {name: locked, lock: true}]\n")
        c.start()
        eventually("the lock", lambda: c.request("GET", "/locked?object-lock").status == 200)
        eventually("the other bucket", lambda: c.request("HEAD", "/plain").status == 200)

        def health():
            return [c.request("GET", f"/minio/health/{check}", auth=False).status
                    for check in ("live", "cluster", "cluster?maintenance=true")]

        for lost, statuses in ((c.hosts[2], [200, 200, 412]), (c.hosts[1], [200, 503, 412])):
            lost.kill()
            eventually(json.dumps(statuses), lambda statuses=statuses: health() == statuses)
