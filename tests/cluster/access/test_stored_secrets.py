"""test_stored_secrets.py: with an encryption key no drive has a secret key, and a missing key destroys nothing."""
import re
import types

from directory import admin
from program import kofn
from providers import Temporary, sts
from reloading import keys, reload, write
from rescue_bed import Rescue
from scratch import scratch
from single import Single
from user_keys import Key
from wire import eventually, expect, running


def holds(directory, text):
    return any(text.encode() in path.read_bytes() for path in directory.rglob("*") if path.is_file())


def restart(c, *cipher_keys):
    c.stop()
    c.cipher_keys = cipher_keys
    c.write_config(c.hosts[0])
    c.start()


def rewritten(hosts, name):
    said = f"all stored secrets are encrypted with the key {name}"
    eventually(said, lambda: all(said in host.log_text() for host in hosts))


def stop_answer(host):
    return kofn(host, "ready", "stop", ends=None).stdout.strip()


def test_first_key_rotation_and_loss():
    with running("1 host", drives_per_host=1, pool="1+0") as c:
        drives = c.hosts[0].drives
        c.make_bucket("plain")
        expect(c.put("plain", "k", b"text"), 200)
        old = Key(c, "root")
        root = types.SimpleNamespace(key=c.access_key, secret=c.secret_key)
        token = Temporary(c, sts(c, "AssumeRole", root))
        reload(c.hosts, encryption=keys(c, "first"))
        new = Key(c, "root")
        rewritten(c.hosts, "first")
        reload(c.hosts, encryption=keys(c, "second", "first"))
        rewritten(c.hosts, "second")
        c.stop()
        assert holds(drives[0], new.key) and not holds(drives[0], new.secret)
        without = Rescue(drives, "--secrets", "--catalog-only", status=1).catalog
        assert old.secret not in without and f"{old.key} (its secret needs a missing encryption key)" in without
        rescued = Rescue(drives, "--secrets", "--catalog-only", "--key-file", c.cipher_key("second")).catalog
        assert old.secret in rescued and new.secret in rescued

        restart(c)
        expect(old.ask("GET", "/plain/k"), 503)
        assert c.get("plain", "k").body == b"text"
        assert token.ask("GET", "/plain/k").status in (400, 403)
        expect(Temporary(c, sts(c, "AssumeRole", root)).ask("GET", "/plain/k"), 200)
        assert old.key in kofn(c, "catalog", "export")
        assert "INCOMPLETE" in kofn(c, "catalog", "export", "--secrets", ends=1)
        assert "stored unencrypted" in kofn(c, "key", "create", "root").stderr
        kofn(c, "key", "set", old.key, "--name", "renamed")
        assert "secret_key" not in admin(c, "GET", f"keys?access_key={old.key}&secrets=true")["keys"][0]
        said = kofn(c, "catalog", "apply", "-", text=f"keys: {{{new.key}: {{user: root, secret_key: {new.secret}}}}}")
        assert f"{new.key}: the secret is stored unencrypted" in said
        expect(new.ask("GET", "/plain/k"), 200)

        restart(c, "second")
        expect(token.ask("GET", "/plain/k"), 200)
        expect(old.ask("GET", "/plain/k"), 200)
        assert old.secret in kofn(c, "catalog", "export", "--secrets")


def test_waits_until_every_host_has_the_key():
    with running() as c:
        n1, n2, n3 = c.hosts
        key = Key(c, "root")
        reload([n1], encryption=keys(c, "first"))
        eventually("the warning", lambda: "a host is offline or lacks that key" in n1.log_text())
        expect(key.ask("GET", "/", host=n2), 200)
        expect(Key(c, "root").ask("GET", "/", host=n2), 200)
        assert "unencrypted" not in kofn(n2, "key", "create", "root")
        eventually("nothing needs the key yet", lambda: stop_answer(n1) == "ready")
        reload([n2, n3], encryption=keys(c, "first"))
        late = Key(c, "root")
        rewritten([n2], "first")
        expect(key.ask("GET", "/", host=n1), 200)
        write(n2)  # A host that loses its keys does not bring plaintext back.
        write(n3)
        c.stop()
        c.start()
        last = Key(c, "root")
        assert "host n1 has one" in kofn(n2, "key", "create", "root", ends=2)
        eventually("the refusal", lambda: "has the encryption key first" in stop_answer(n1))
        reload([n3], encryption=keys(c, "first"))
        eventually("another host has the key", lambda: stop_answer(n1) == "ready")
        reload([n3, n1], "--drop-key", "first", "--force")
        assert "stored unencrypted" in kofn(n2, "key", "create", "root").stderr
        n1.kill()
        assert "host n1 may have one" in kofn(n2, "key", "create", "root", ends=2)
        c.stop()
        assert holds(n1.dir, last.key) and not holds(n1.dir, late.secret) and not holds(n1.dir, last.secret)


def test_generated_root_pair():
    def root_secret():
        return host.admin_json("/admin/v1/keys?secrets=true")["keys"][0]["secret_key"]

    with scratch() as top:
        (top / "data").mkdir()
        host = Single(top, [top / "data"], {"KOFN_SERVER_ANONYMOUS": "false", "container": "test",
                                            "KOFN_SERVER_CONSOLE_LISTEN": "off"})
        plain, encrypted = host.env, host.env | {"MINIO_KMS_SECRET_KEY": "k:" + "A" * 43 + "="}
        with host.running():
            secret = root_secret()
        assert holds(top / "state", secret)
        host.env = encrypted
        with host.running():
            rewritten([host], "k")
        assert not holds(top / "state", secret)
        host.env = plain
        with host.running():
            assert root_secret() == re.findall(r"secret key: (\w+)", host.log_text())[-1] != secret
        host.env = encrypted
        with host.running():
            assert root_secret() == secret


def test_another_file_of_that_name_stays():
    with running("1 host", drives_per_host=1, pool="1+0") as c:
        path = c.hosts[0].dir / "state/keys"
        for text, names in ("ab" * 32, ["first"]), ("short", ["second", "first"]):
            path.write_text(text)
            reload(c.hosts, encryption=keys(c, *names))
            rewritten(c.hosts, names[0])
            assert path.read_text() == text
