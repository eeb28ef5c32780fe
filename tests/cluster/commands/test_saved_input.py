"""test_saved_input.py: input as editors, shells and Kubernetes save it, and `config check` against a real start."""
import base64
import json
import os
import pwd
import shutil
import signal
import subprocess

import pytest

from cluster import Cluster
from heal_bed import command, drives
from program import kofn
from tls_bed import Pair, TlsWire, client, says
from wire import eventually, expect, running

pytestmark = pytest.mark.slow

BOM, NOBODY = "\ufeff", 65534


def single(work, name, **more):
    c = Cluster(work / name, hosts=1, drives_per_host=3, **more)
    return c, c.hosts[0]


def signs_in(c, key, secret):
    pair = base64.b64encode(f"{key}:{secret}".encode()).decode()
    connection = c.connection(c.hosts[0])
    connection.request("GET", "/", headers={"Authorization": f"Basic {pair}"})
    return connection.getresponse().status == 200


def test_values(work):
    """Switches take any case, and values lose the line breaks and blanks that cannot be meant"""
    _, host = single(work, "values", server="kernel_tls: FALSE\nacls: Yes\nlog_level: WARNING\naccess_log: false")
    policy = '{"Statement":\n\t{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}}'
    says(kofn("config", "print", host.config, env={
        "KOFN_SERVER_ANONYMOUS": "1", "KOFN_CLUSTER_ENCRYPT": "Off", "KOFN_SERVER_WORKERS": " 3\r",
        "KOFN_ROOT_ACCESS_KEY": f"{BOM}ROOT \n", "KOFN_SERVER_STATE_DIR": "/a b \n",
        "KOFN_SERVER_CONSOLE_LISTEN": "False", "KOFN_ROOT_POLICY": "\none = readonly, two=readwrite\n"}),
         0, "kernel_tls: false", "acls: true", "log_level: warn", "anonymous: true", "encrypt: off", "workers: 3",
         'access_key: "ROOT"', 'state_dir: "/a b "', 'console_listen: "off"', '"one=readonly,two=readwrite"')
    says(kofn("config", "print", host.config, env={"KOFN_ROOT_POLICY": f"{BOM}\n{policy}\n"}), 0,
         r'"{\"Statement\":\x0a\x09{')


def test_secrets(work):
    """A secret keeps its meaning, and whatever is invisible in it is named"""
    c, host = single(work, "secrets", cipher_keys=["k"])
    file, key = c.dir / "secret_key", c.cipher_key("k")
    for content, words in ((b"open-sesame \r\n", "ends with a blank"), (b"open-sesame\t", "holds a tab"),
                           (f"{BOM}open-sesame".encode(), "begins with a byte order mark"), (b"\n", "is empty"),
                           ("open-sesame".encode("utf-16"), "NUL byte"), (b"open-sesame\nsecond", "line break")):
        file.write_bytes(content)
        assert "sesame" not in repr(done := kofn("config", "check", host.config, ends=None))
        says(done, 2, "secret_key", words)
    file.write_text("open-sesame \n")
    (c.dir / "secret").write_text(f"{BOM}0123456789abcdef")
    sse = {"x-amz-server-side-encryption": "AES256"}
    with c:
        c.secret_key = "open-sesame "
        c.start().make_bucket("box")
        expect(c.put("box", "k", b"sealed", headers=sse), 200)
        warnings = f"{c.access_key} ends with a blank", "cluster.secret begins with a byte order mark"
        assert all(words in host.log_text() for words in warnings) and not signs_in(c, c.access_key, "open-sesame")
        says(kofn("config", "check", host.config, ends=None), 0, *warnings)
        c.stop()
        key.write_text(f"{BOM} {key.read_text().strip()} \r\n\r\n")
        c.secret_key = "from-kubernetes"
        c.wait_ready([host.start({"KOFN_ROOT_SECRET_KEY": "from-kubernetes\n"})])
        assert c.get("box", "k").body == b"sealed"


def test_keys(work):
    """A new key takes a pasted policy and secret, and a bucket that does not exist gets a warning"""
    with running("1 host") as c:
        def create(*args):
            return kofn("key", "create", "root", "--json", *args, c.hosts[0].admin, ends=None)

        c.make_bucket("photos")
        arns = [f"arn:aws:s3:::{name}" for name in ("photos/*", "fotos", "fotos/*", "logs-*", "${aws:username}/*")]
        policy = json.dumps({"Version": "2012-10-17",
                             "Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": arns}}, indent=1)
        for typed, stored, warnings in ((f"{BOM}\r\n{policy}\n", policy, 1), ("photos=readonly ", "photos=readonly", 0),
                                        ("photos=readonly, fotos=readonly", "photos=readonly,fotos=readonly", 1)):
            done = create("--policy", typed)
            assert json.loads(says(done, 0))["policy"] == stored
            assert done.stderr.count("`fotos`, which does not exist") == done.stderr.count("\n") == warnings, done
        for typed, status, words in (("", 2, "empty"), (b"\xff\xfe{".decode(errors="surrogateescape"), 2, "UTF-8"),
                                     (" \n", 2, "policy")):
            says(create("--policy", typed), status, words)
        (work / "pasted").write_text(f"{BOM}open-sesame \r\n")
        says(create("--access-key", "PASTED", "--secret-file", work / "pasted"), 0)
        assert signs_in(c, "PASTED", "open-sesame")
        (work / "pasted").write_text("open-sesame", encoding="utf-16")
        says(create("--access-key", "WIDE", "--secret-file", work / "pasted"), 2, "not in UTF-8")


def test_certificates(work):
    """Every certificate of a pasted file is served or trusted, or the file is refused"""
    own, *others = (Pair(work / f"pair{i}") for i in range(5))
    a, b, d, e = (pair.cert.read_text() for pair in others)
    c, host = single(work, "tls", tls=True)
    first, begin = own.cert.read_text(), "-----BEGIN CERTIFICATE-----"
    c.key_file.write_text(BOM + own.key.read_text(), newline="\r\n")
    slips = ("----BEGIN CERTIFICATE-----", "-----BEGIN CERTIFICATE----", "\u2014BEGIN CERTIFICATE\u2014", "",
             " " + begin)
    for content, words in (*(((first + a.replace(begin, slip) + b).encode(), "skips a PEM block") for slip in slips),
                           ((first + a.replace("\n", "\r")).encode(), "skips a PEM block"),
                           ((first.rstrip() + a).encode(), "bad end line"),
                           (first.encode() + a.encode("utf-16"), "NUL byte")):
        c.cert_file.write_bytes(content)
        says(kofn("config", "check", host.config, ends=None), 2, "cert.pem: ", words)
    commented = "".join(f"# {line}\n" for line in a.splitlines())
    c.cert_file.write_text(BOM + first + a + BOM + b + commented + d + "subject=some words\n" + e, newline="\r\n")
    (work / "trusted").write_text(BOM + a + first, newline="\r\n")
    (work / "indented").write_text(first + " " + a)
    with c:
        c.ca_file = own.cert
        c.start()
        with TlsWire(host.s3_port, client(own.cert)) as wire:
            assert len(wire.sock._sslobj.get_unverified_chain()) == 5
        env = {"KOFN_ROOT_ACCESS_KEY": c.access_key + "\n", "KOFN_ROOT_SECRET_KEY": c.secret_key + "\n"}
        status = "status", "--host", f"127.0.0.1:{host.admin_port}", "--cacert"
        says(kofn(*status, work / "trusted", env=env), 0)
        says(kofn(*status, work / "indented", env=env, ends=None), 1, "indented: OpenSSL skips a PEM block")


def test_and_start(work):
    """`config check` fails where the start does"""
    c, host = single(work, "check")
    good = host.config.read_text()
    (work / "full").mkdir()
    (work / "full/file").touch()

    def server(line):
        field = line.split(":")[0]
        others = "".join(x for x in good.splitlines(True) if f" {field}:" not in x)
        return others.replace("server:", f"server:\n  {line}")

    for text, words in ((good.replace(str(host.drives[1]), f"{work}/typo"), "typo: no such directory"),
                        (good.replace(str(host.drives[1]), f"{work}/full"), "is not empty"),
                        (server(f"state_dir: {work}/full/file/state"), "Not a directory"),
                        (server("s3_listen: 192.0.2.1:9000"), "cannot listen on 192.0.2.1:9000"),
                        (server(f"s3_listen: 127.0.0.1:{host.admin_port}"), "taken by server.s3_listen"),
                        (server(f"console_listen: 0.0.0.0:{host.s3_port}"), "taken by server.s3_listen"),
                        (good + f"webhooks: [{{name: a, url: 'https://localhost', ca_file: {work}/no}}]", "No such"),
                        (server(f"access_log: {work}/typo/log"), "No such file"),
                        (server(f"audit_log: {work}/full"), "Is a directory")):
        host.config.write_text(text)
        says(kofn("config", "check", host.config, ends=None), 2, words)
        done = kofn("server", "--config", host.config, ends=None)
        assert done.returncode > 0 and words in done.stderr, done
    host.config.write_text(good)
    shutil.rmtree(host.drives[1])
    says(kofn("config", "check", host.config, ends=None), 0, f"warning: {host.drives[1]}: no such directory")
    c, host = single(work, "elsewhere")
    for drive in host.drives:
        drive.rmdir()
    says(kofn("config", "check", host.config, ends=None), 0, "would not start here")


def test_reserve(work):
    """`config check` warns of a reserve that leaves a drive no room"""
    c, host = single(work, "reserve")
    size = shutil.disk_usage(host.drives[0]).total
    for reserve in (size, size // 2):
        done = kofn("config", "check", host.config, env={"KOFN_DRIVE_RESERVE_BYTES": str(reserve)}, ends=None)
        says(done, 0)
        assert (f"{host.drives[0]} has only {size >> 20} MiB" in done.stdout + done.stderr) == (reserve == size), done


def test_service_user(work):
    """Root checks the files as the user that the host runs as"""
    if os.geteuid():
        return
    work.chmod(0o755)
    c, host = single(work, "service", tls=True, cipher_keys=["k"])
    (host.dir / "state").mkdir()
    subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", c.dir], check=True)
    says(kofn("config", "check", host.config, ends=None), 0, f"uid {NOBODY}")
    for path in (c.dir / "secret", c.key_file, c.cipher_key("k"), host.drives[0]):
        os.chown(path, 0, 0)
        says(kofn("config", "check", host.config, ends=None), 2, f"{path}: ", "ermission denied", f"uid {NOBODY}")
        says(kofn("config", "check", "--user", "root", host.config, ends=None), 0)
        os.chown(path, NOBODY, NOBODY)
    os.chown(host.dir / "state", 0, 0)
    says(kofn("config", "check", "--user", pwd.getpwuid(NOBODY).pw_name, host.config, ends=None), 2, "server.state_dir")
    says(kofn("config", "check", "--user", "no-such-user", host.config, ends=None), 2, "no user")


def trouble(host):
    try:
        return drives(host)["n1/d1"].get("trouble", "")
    except OSError:  # It does not listen yet.
        return ""


def test_files_of_root(work):
    """One file that the service's user may not open fails the check, and the start or the drive"""
    if os.geteuid():
        return
    work.chmod(0o755)
    c = Cluster(work / "my files", hosts=1, drives_per_host=1, pool="1+0")
    host, drive, state = c.hosts[0], c.hosts[0].drives[0], c.hosts[0].dir / "state"
    with c:
        for start in range(3):  # Each start begins a new segment.
            c.wait_ready([host.start()]) if start else c.start().make_bucket("box")
            c.put_whole("box", f"k{start}", os.urandom(100_000))
            host.kill(signal.SIGTERM)
        subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", c.dir], check=True)
        program = shutil.copy(c.binary, work)
        segments = list(drive.glob("data/*/segment.*"))
        assert len(segments) > 1, segments
        for path in (*segments, drive / "index/data.mdb", drive / "index/lock.mdb", drive / "lock", drive / "data/1f",
                     state / "state.json", state / "lock", state / "serials"):
            os.chown(path, 0, 0)
            says(kofn("config", "check", host.config, ends=None), 2, f"{path}: permission denied",
                 f"chown -R {NOBODY}:{NOBODY} '{host.dir}/")
            if path in segments:  # The sweep looks at these while the host serves.
                host.prefix = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
                c.binary = program
                host.start()
                eventually("the drive is out", lambda: "chown -R" in trouble(host))
                assert "ermission denied" in trouble(host) and not drives(host)["n1/d1"]["up"], trouble(host)
                os.chown(path, NOBODY, NOBODY)
                eventually("it returns", lambda: not subprocess.run(command(c, "drive", "check", "n1/d1")).returncode)
                host.kill(signal.SIGTERM)
            else:
                done = subprocess.run([program, "server", "--config", host.config], user=NOBODY, group=NOBODY,
                                      capture_output=True, text=True, timeout=60)
                assert done.returncode > 0 and "ermission denied" in done.stderr, (path, done)
            os.chown(path, NOBODY, NOBODY)
        says(kofn("config", "check", host.config, ends=None), 0)
