"""test_managed.py: one command changes the configuration of all hosts, or of none."""
import concurrent.futures
import json
import os
import re
import signal
import socket

import pytest

from cluster import SWITCHES
from managing import configuration, field, managed, restart, settled
from program import kofn
from sse import S3
from tls_bed import Pair, served
from wire import Wire, auth_line, eventually, expect, head, running

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def c():
    with managed(binary=SWITCHES, tls=True, cipher_keys=["old"], server="workers: 2") as c:
        c.make_bucket("photos")
        yield c
        assert not any(c.stop())


@pytest.fixture(autouse=True)
def version(c):
    return settled(c)


def change(host, *pairs, ends=0):
    return kofn(host, "config", "set", *pairs, ends=ends)


def accepts(c, host, secret):
    former, c.secret_key = c.secret_key, secret
    status = c.request("GET", "/", host=host).status
    c.secret_key = former
    return status == 200


def secret_file(path, text):
    path.write_text(text + "\n")
    return path


def test_a_change_is_in_force_everywhere_when_the_command_returns(c, work):
    n1, n2, _ = c.hosts
    old, c.secret_key = c.secret_key, "another-secret-of-root"
    said = change(n2, f"users.root.secret_key_file={secret_file(work / 'root', c.secret_key)}")
    assert "changed users.root.secret_key_file" in said and "n1, n2, n3." in said and "restart" not in said
    assert all(accepts(c, host, c.secret_key) and not accepts(c, host, old) for host in c.hosts)
    assert field(n1, "users.root.secret_key") == c.secret_key
    assert c.secret_key not in kofn(n1, "config", "get") + kofn(n1, "config", "get", "--json")
    assert re.search(r"audit .* changed .*caller=token.*users.root.secret_key_file", n2.log_text())
    assert "kept by the cluster" in kofn(n1, "status", "--verbose")


@pytest.mark.parametrize("pair, words", [
    ("server.idle_timeout=soon", "is not a time"),
    ("server.idle_timeot=1s", "there is no field"),
    ("server.access_log=/nowhere/at/all", "/nowhere/at/all"),
    ("server.tls.key_file={work}/key.pem", "server.tls[0]"),
    ("server.tls.key_file={work}/missing", "missing"),
    ("remotes.far.url=http://127.0.0.1:1", "access_key: is missing"),
    ("encryption.keys.old.file={work}/key", "must keep its name and its content"),
    ("users.root.secret_key=padded-secret ", "would count as part"),
    ("server.state_dir=/tmp", "belongs to one host"),
    ("pools.default.k=1", "kofn help cluster"),
    ("server.s3_listen=0.0.0.0:1234", "remove it from this file"),
    ("server.s3_tls_listen=127.0.0.1:{port}", "in use by another process"),
])
def test_a_bad_change_changes_nothing(c, work, version, pair, words):
    Pair(work, "localhost")
    secret_file(work / "key", os.urandom(32).hex())
    with socket.create_server(("127.0.0.1", 0)) as taken:
        said = change(c.hosts[0], "server.log_level=debug", pair.format(work=work, port=taken.getsockname()[1]), ends=2)
    assert words in said and "/state/" not in said, said
    assert settled(c) == version and field(c.hosts[2], "server.log_level") == "info"


def test_root_keeps_a_key_pair(c):
    assert "root needs a key pair" in kofn(c, "config", "unset", "users.root", ends=2)


def test_one_host_can_refuse_for_all(c, version):
    n1, _, n3 = c.hosts
    own = n3.config.read_text()
    n3.config.write_text(own + "codec: {xor_kernel: auto}\n")
    assert "host n3:" in change(n1, "codec.xor_kernel=auto", ends=2)
    n3.config.write_text(own + "repair: {bandwidth: 1MiB}\n")
    assert "kofn config set" in kofn(n3, "reload", ends=1)
    n3.config.write_text(own)
    kofn(n3, "reload")
    assert settled(c) == version


def test_a_variable_does_not_override_a_change_unnoticed(c):
    n1, n2, _ = c.hosts
    restart(c, n2, KOFN_SERVER_IDLE_TIMEOUT="61s")
    said = kofn(n1, "config", "set", "server.idle_timeout=62s", "--json", ends=2)
    assert "host n2: environment: KOFN_SERVER_IDLE_TIMEOUT" in said and json.loads(said.stderr)["code"] == "refused"
    restart(c, n2)


def test_a_start_repairs_the_files_of_its_version(c):
    n3 = c.hosts[2]
    files = {path: path.read_bytes() for path in (n3.dir / "state/config").iterdir()}
    n3.kill()
    (n3.dir / "state/config/kofn.yaml").unlink()
    (n3.dir / "state/config/cluster.secret_file").write_text("a flipped bit in the secret")
    restart(c, n3)
    assert files == {path: path.read_bytes() for path in files}


def test_a_reload_keeps_a_key_whose_own_file_has_changed(c, work):
    n1, key = c.hosts[0], secret_file(c.dir / "own.key", os.urandom(32).hex())
    key.chmod(0o600)
    change(n1, "--keep-paths", "encryption.keys[1].name=own", f"encryption.keys[1].file={key}")
    text = key.read_text()
    secret_file(key, os.urandom(32).hex())
    assert "has changed" in kofn(n1, "reload", ends=1)
    key.write_text(text)
    kofn(n1, "config", "unset", "encryption.keys.own", "--force")


def test_the_status_names_the_hosts_that_need_a_restart(c):
    n1, n2, n3 = c.hosts
    assert "one after the other: n1, n2, n3." in change(n1, "server.region=eu-1")
    restart(c, n2)
    assert sorted(w.split()[1] for w in configuration(n3)["warnings"] if "needs a restart" in w) == ["n1", "n3"]
    restart(c, n1)
    restart(c, n3)


def test_an_offline_host_catches_up_before_it_serves(c, work):
    n1, n2, n3 = c.hosts
    n3.kill()
    c.wait_sight(n1, [n3], up=False)
    Pair(work, "localhost", "127.0.0.1")
    old, c.secret_key, c.ca_file = c.secret_key, "the-secret-that-n3-misses", c.dir / "second.pem"
    c.ca_file.write_bytes((work / "cert.pem").read_bytes())
    said = change(n1, f"server.tls.cert_file={work}/cert.pem", f"server.tls.key_file={work}/key.pem",
                  f"users.root.secret_key={c.secret_key}")
    assert "offline, and take it before they serve again: n3." in said
    certificate = served(n1.s3_port)
    assert served(n2.s3_port) == certificate and accepts(c, n2, c.secret_key)
    n1.kill(), n2.kill()
    starts = n3.log_text().count("serving S3")
    n3.start()  # Alone, it cannot know of the change.
    eventually("n3 listens", lambda: n3.log_text().count("serving S3") > starts)
    c.ca_file, new_ca = c.cert_file, c.ca_file
    c.secret_key, new = old, c.secret_key
    assert b"catching up" in c.request("GET", "/", host=n3).body
    keys = {"KOFN_ROOT_ACCESS_KEY": c.access_key, "KOFN_ROOT_SECRET_KEY": old}
    said = kofn("config", "get", "--host", n3.admin.replace("http", "https"), "--cacert", c.cert_file, env=keys, ends=1)
    assert "no access key works" in said
    c.ca_file, c.secret_key = new_ca, new
    n1.start(), n2.start()
    c.wait_ready([n3])
    assert served(n3.s3_port) == certificate and accepts(c, n3, new) and not accepts(c, n3, old)


def test_a_host_that_starts_needs_no_second_restart(c):
    n1, n2, n3 = c.hosts
    n3.kill()
    c.wait_sight(n1, [n3], up=False)
    change(n1, "server.region=eu-2")
    restart(c, n3)
    assert n3.admin_json("/admin/v1/cluster")["s3"]["region"] == "eu-2"
    restart(c, n1)
    restart(c, n2)


def test_a_host_that_cannot_take_the_version_serves_no_client(c):
    n1, _, n3 = c.hosts
    n3.kill()
    c.wait_sight(n1, [n3], up=False)
    own = n3.config.read_text()
    n3.config.write_text(own + "codec: {xor_kernel: auto}\n")
    change(n1, "codec.xor_kernel=auto")
    n3.start()
    eventually("the status names n3", lambda: any("n3 cannot take" in w for w in configuration(n1)["warnings"]))
    assert not n3.ready("read")
    expect(c.request("GET", "/", host=n3), 503)
    change(n3, "server.log_level=warn", ends=1)
    kofn(n1, "config", "unset", "codec.xor_kernel")
    n3.config.write_text(own)


@pytest.mark.parametrize("victim, step, stands", [
    (0, "proposed", False), (0, "stored", False), (0, "checked", False),
    (0, "decided", True), (0, "told", True), (0, "activated", True),
    (2, "proposed", False), (2, "stored", False), (2, "told", True), (2, "activated", True)])
def test_a_kill_at_any_step_leaves_all_hosts_alike(c, victim, step, stands):
    """Host 0 sends the change, and host 2 receives it."""
    host, old, new = c.hosts[victim], c.secret_key, f"secret-{victim}-{step}"
    restart(c, host, KOFN_TEST_DIE_AT=step)
    change(c.hosts[0], f"users.root.secret_key={new}", ends=2 if victim and not stands else 1)
    assert host.process.wait(60) == -signal.SIGKILL
    c.secret_key = new if stands else old
    for other in (h for h in c.hosts if h is not host):
        eventually("the others go on without it", lambda other=other: accepts(c, other, c.secret_key))
    restart(c, host)
    settled(c)
    assert all(accepts(c, h, new) == stands and accepts(c, h, old) != stands for h in c.hosts)


def test_a_decided_change_survives_the_death_of_all_hosts(c):
    n1, *others = c.hosts
    restart(c, n1, KOFN_TEST_DIE_AT="decided")
    change(n1, "users.root.secret_key=decided-before-the-blackout", ends=1)
    c.stop(signal.SIGKILL)
    c.secret_key = "decided-before-the-blackout"
    c.wait_ready([host.start() for host in others])
    assert all(accepts(c, host, c.secret_key) for host in others)
    restart(c, n1)


def test_no_concurrent_change_is_lost(c):
    def attempt(i):
        return kofn("config", "set", f"webhooks.w{i}.url=http://127.0.0.1:1/{i}", c.hosts[i % 3].admin, ends=None)
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        results = list(pool.map(attempt, range(6)))
    assert all(done.returncode == 0 or "repeat the command" in done.stderr for done in results), results
    stored = json.loads(kofn(c.hosts[0], "config", "get", "--json"))["fields"]
    assert [f"webhooks.w{i}.url" in stored for i in range(6)] == [done.returncode == 0 for done in results]
    kofn(c.hosts[0], "config", "unset", "webhooks")


def test_an_encryption_key_is_rotated_and_retired(c, work):
    n1, n2, n3 = c.hosts
    expect(c.put("photos", "old", b"under the old key", headers=S3), 200)
    change(n2, f"encryption.keys.2027.file={secret_file(work / 'key', os.urandom(32).hex())}")
    settled(c)
    assert "kofn encryption move old" in kofn(n1, "config", "unset", "encryption.keys.old", ends=2)
    kofn(n1, "encryption", "move", "old")
    kofn(n1, "config", "unset", "encryption.keys.old")
    restart(c, n3)
    assert all(c.get("photos", "old", host=host).body == b"under the old key" for host in c.hosts)


def test_the_cluster_secret_changes_while_a_host_is_offline(c):
    n1, n2, n3 = c.hosts
    n3.kill()
    c.wait_sight(n2, [n3], up=False)
    change(n2, "cluster.secret=a-new-secret-of-the-cluster")
    assert "old cluster secret stays valid" in "".join(configuration(n1)["warnings"])
    assert "has not reached every host" in change(n1, "cluster.secret=yet-another-cluster-secret", ends=2)
    own = n2.config.read_text()
    n2.config.write_text(own + "repair: {bandwidth: 1MiB}\n")
    n3.start()
    eventually("n1 tries twice", lambda: n1.log_text().count("cannot end the old cluster secret yet: host n2") > 1)
    assert len(list((n1.dir / "state").glob("config.*"))) == 2
    n2.config.write_text(own)
    settled(c)
    assert "second_secret" not in kofn(n3, "config", "get")
    restart(c, n2)


def test_no_secret_reaches_a_drive(c):
    secrets = [field(c.hosts[0], path) for path in ("cluster.secret", "users.root.secret_key")]
    secrets.append(field(c.hosts[0], "server.tls.key_file").splitlines()[1])
    with c.paused():
        files = [file for host in c.hosts for file in host.drives[0].rglob("*") if file.is_file()]
        contents = [file.open("rb").read(64 << 20) for file in files]
    assert any(configuration(c.hosts[0])["version"].encode() in content for content in contents)
    assert not any(secret.encode() in content for secret in secrets for content in contents)
    assert not any(secret in host.log_text() for secret in secrets for host in c.hosts)


def test_an_export_is_a_whole_configuration(c, work):
    n1 = c.hosts[0]
    before = kofn(n1, "config", "get").partition("\n")[2]
    kofn(n1, "config", "export", work / "saved")
    (work / "saved").rename(work / "moved")
    assert "cert_file" in kofn("config", "print", work / "moved/kofn.yaml", env={"KOFN_SERVER_HOST": "n1"}).stdout
    change(n1, "server.user_requests_max=9")
    assert "removed server.user_requests_max" in kofn(n1, "config", "import", work / "moved/kofn.yaml", "--yes")
    assert sorted(kofn(n1, "config", "get").splitlines()[1:]) == sorted(before.splitlines())


def test_files_are_one_source_and_the_cluster_another():
    with running() as c:
        n1, n2, n3 = c.hosts
        assert "from this host's file" in kofn(n1, "status", "--verbose")
        assert "kofn config adopt" in change(n1, "server.log_level=debug", ends=2)
        assert "kofn config adopt" in kofn("host", "invite", "n4", "--config", n1.config, ends=2).stderr
        n3.kill()
        assert "must be online" in kofn("config", "adopt", n1.config, ends=1).stderr
        restart(c, n3)
        assert f"its own {c.dir}/secret" in kofn("config", "adopt", n1.config).stdout
        restart(c, n1)
        assert "run `kofn config adopt` on n2" in "".join(configuration(n1)["warnings"])
        assert "host n2:" in change(n1, "server.log_level=debug", ends=2)
        n2.config.write_text(n2.config.read_text() + "repair: {bandwidth: 1MiB}\n")
        assert "removed repair.bandwidth" in kofn("config", "adopt", n2.config, ends=2).stderr
        for host in (n2, n3):
            kofn("config", "adopt", host.config, "--force")
            restart(c, host)
        change(n3, "server.log_level=debug")
        assert "debug" in kofn(n1, "log")


def test_logs_limits_and_proxies_need_no_restart(work):
    with managed(hosts=1, drives_per_host=3, server="workers: 2") as c, Wire(c.hosts[0].s3_port) as kept:
        def ask():
            kept.send(head("GET", "/", auth_line(c), "X-Forwarded-For: 127.9.9.9"))
            expect(kept.answer(), 200)
        n1, first, second = c.hosts[0], work / "first.log", work / "second.log"
        ask()
        said = change(n1, f"server.access_log={first}", "server.trusted_proxies=127.0.0.1", "server.log_format=json",
                      f"server.audit_log={work}/audit.log", "server.failed_sign_ins_per_minute=1")
        assert "restart" not in said
        ask()
        assert "restart" not in change(n1, f"server.access_log={second}", "server.access_log_format=json")
        kofn(n1, "config", "unset", "server.trusted_proxies")
        ask()
        assert first.read_text().count("\n") == 1 and " 127.9.9.9 " in first.read_text()
        assert json.loads(eventually("a line", second.read_text))["remote_ip"] == "127.0.0.1"
        assert "/admin/v1/config" in (work / "audit.log").read_text()
        assert json.loads(n1.log_text().splitlines()[-1])
        c.secret_key = "a-wrong-secret"
        assert [c.request("GET", "/").status for _ in range(2)] == [403, 503]
