"""test_reload.py: secrets, remotes, webhooks, OpenID providers and encryption keys change while the hosts run."""
import base64
import concurrent.futures
import contextlib
import hashlib
import json
import os
import shutil
import signal
import threading
import types

import pytest

from cluster import Cluster
from failing_disk import build_preload
from program import kofn
from providers import Provider, SigningKey, Temporary, sts
from reloading import hook, keys, reload, sso, write
from rescue_bed import Rescue
from scratch import scratch
from single import Single
from sites import Link, remote, targets
from sse import S3, client_key
from uploads import Upload, code_of
from user_keys import Key
from visitor import Visitor
from webhooks import OK, Receiver, metric, notifying
from wire import CLUSTERS, eventually, expect, running, wait_read, xml_of

pytestmark = pytest.mark.slow

KMS = {"x-amz-server-side-encryption": "aws:kms"}
KEY_ID = "x-amz-server-side-encryption-aws-kms-key-id"


@pytest.fixture(scope="module")
def c():
    with scratch() as d, Cluster(d, server="workers: 3") as c:
        yield c.start()
        assert not any(c.stop())


@pytest.fixture(autouse=True)
def without_sections(c):
    reload(c.hosts, "--drop-key", "old", "--drop-key", "new", "--force")  # The tokens' seed may need a key.


def configuration(host):
    """Returns that part of a status for which all hosts have answered in time."""
    def complete():
        found = host.admin_json("/admin/v1/status")["configuration"]
        return None not in found["differs"].values() and found
    return eventually("all hosts report", complete)


def warnings(host):
    return "\n".join(configuration(host)["warnings"])


def test_remotes(c):
    """The first remote gets a PUT that began before it. Changes outlast a removal, and a new URL gets everything."""
    with running("1 host") as far, running("1 host") as other, \
            contextlib.closing(Link([far.hosts[0].s3_port])) as link, \
            contextlib.closing(c.connection(c.hosts[0])) as slow:
        c.make_bucket("copied")
        slow.request("PUT", "/copied/slow", b"x" * 100_000, c.auth() | {"Content-Length": "100001"})
        wait_read(slow.sock)
        linked = remote("far", far, url=link.url)
        assert "added: remote far" in reload(c.hosts, remotes=[linked])
        kofn(c, "replicate", "add", "copied", "far/copied")
        kofn(c, "replicate", "wait", "copied")
        slow.send(b"x")
        assert slow.getresponse().status == 200
        kofn(c, "replicate", "wait", "copied")
        assert far.list_keys("copied") == ["slow"]

        with link.cut():
            expect(c.put("copied", "queued", b"1"), 200)
            assert "removed: remote far" in reload(c.hosts)
        assert targets(c.hosts[0], "copied")[0]["state"] == "failing"
        reload(c.hosts, remotes=[remote("first", other), linked])
        kofn(c, "replicate", "wait", "copied")
        assert far.list_keys("copied") == ["queued", "slow"]

        kofn(other, "bucket", "create", "copied", "--versioning")
        assert "changed: remote far" in reload(c.hosts, remotes=[remote("far", other)])
        kofn(c, "replicate", "wait", "copied")
        assert other.list_keys("copied") == ["queued", "slow"]
        expect(c.request("DELETE", "/copied?replication"), 204)


def test_restart_with_new_url():
    """Slow drives and other buckets delay the request for the full scan by seconds."""
    with running("1 host") as c, running("1 host") as far, running("1 host") as other:
        c.make_bucket("copied")
        expect(c.put("copied", "k", b"1"), 200)
        reload(c.hosts, remotes=[remote("far", far)])
        kofn(c, "replicate", "add", "copied", "far/copied")
        earlier = {f"before{n}": {"replication": [{"to": f"far/before{n}"}]} for n in range(12)}
        kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": earlier}))
        kofn(c, "replicate", "wait", "copied")
        kofn(other, "bucket", "create", "copied", "--versioning")
        c.stop()
        write(c.hosts[0], remotes=[remote("far", other)])
        lags = c.dir / "lags"
        lags.touch()
        c.hosts[0].start({"LD_PRELOAD": str(build_preload(c.dir)), "FAILING_DIRECTORY": str(c.dir),
                          "LAGGING_TRIGGER": str(lags), "ASAN_OPTIONS": "verify_asan_link_order=0"})
        c.wait_ready()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waited = pool.submit(kofn, c, "replicate", "wait", "copied")
            assert not targets(c.hosts[0], "copied")[0]["complete"] or other.list_keys("copied")
            lags.unlink()
            waited.result()
        assert other.list_keys("copied") == ["k"]


def test_slow_copy(work):
    """A reload does not wait for a copy that would take an hour, and names a certificate that it refuses."""
    with running("1 host") as far, Cluster(work, **CLUSTERS["1 host"], tls=True) as c:
        c.start().make_bucket("slow")
        reload(c.hosts, remotes=[remote("far", far, bandwidth="1KiB")])
        kofn(c, "replicate", "add", "slow", "far/slow")
        body = os.urandom(4 << 20)
        expect(c.put("slow", "key", body), 200)
        eventually("the copy runs", lambda: ": copy: " in c.hosts[0].admin_json("/admin/v1/support")["fibers"])
        c.key_file.write_text("no key")
        assert "the old certificate stays" in reload(c.hosts, remotes=[remote("far", far)])
        kofn(c, "replicate", "wait", "slow")
        assert far.get("slow", "key").body == body
        assert not any(c.stop())


def test_webhooks(c, work):
    """Queued events arrive in order with the new secret, and an unchanged webhook is not interrupted."""
    receiver, secret = Receiver().listen(), work / "secret"
    receiver.answer = lambda e: OK if e.headers["Authorization"] == "Bearer right" else OK.replace(b"204", b"304")
    secret.write_text("wrong")
    ours = hook(receiver, secret_file=secret)
    reload(c.hosts, webhooks=[ours])
    notifying(c, "events")
    for size in range(5):
        expect(c.put("events", "key", b"x" * size), 200)
    eventually("a refused POST", lambda: receiver.tried)
    secret.write_text("right")
    for host in c.hosts:
        os.kill(host.pid, signal.SIGHUP)
    assert [e.object["size"] for e in receiver.wait("events", 5)] == [0, 1, 2, 3, 4]
    reload(c.hosts, webhooks=[hook(receiver, name="another"), ours])
    assert sum(metric(host, "delivered_total") for host in c.hosts) >= 4

    reload(c.hosts)
    expect(c.put("events", "meanwhile", b""), 200)
    reload(c.hosts, webhooks=[hook(receiver, "/new", secret="right")])
    assert eventually("the event", lambda: [e.path for e in receiver.tried if e.key == "meanwhile"])[0] == "/new"


@pytest.mark.skipif(not shutil.which("openssl"), reason="there is no `openssl`")
def test_providers(c, work):
    """A removal ends cached temporary keys, and also one whose exchange was waiting for the provider."""
    provider, one = Provider(SigningKey(work, "key")), c.hosts[:1]
    token = provider.token(policy="readwrite")

    def exchange():
        return sts(c, "AssumeRoleWithWebIdentity", WebIdentityToken=token)

    def answers(key):
        return {key.ask("GET", "/").status for _ in range(12)}

    assert exchange().status == 400
    reload(one, openid=[sso(provider)])
    key = Temporary(c, exchange())
    assert answers(key) == {200}
    reload(one, openid=[sso(provider, client_id="another")])
    assert exchange().status == 400 and answers(key) == {200}
    reload(one)
    assert answers(key) == {403}

    reload(one, openid=[sso(provider)])
    go_on = threading.Event()
    provider.asked, provider.fault = [], lambda request: not go_on.wait()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(exchange)
        eventually("the provider is asked", lambda: provider.asked)
        reload(one)
        go_on.set()
        assert answers(Temporary(c, waiting.result())) == {403}


def rewritten(hosts, name):
    return all(f"all stored secrets are encrypted with the key {name}" in host.log_text() for host in hosts)


def test_a_restart_waits_for_a_slow_host():
    """Only a host that counts as offline may lack the new default key."""
    with running("3 hosts", server="workers: 1") as c, concurrent.futures.ThreadPoolExecutor() as pool:
        first, _, slow = c.hosts
        c.make_bucket("sealed")
        reload(c.hosts, encryption=keys(c, "old"))
        reload(c.hosts[:2], encryption=keys(c, "new", "old"))
        first.kill(signal.SIGTERM)
        before = first.log_text()
        slow.kill(signal.SIGSTOP)
        try:
            c.wait_ready([first.start()])
            put = pool.submit(c.put, "sealed", "key", b"data", headers=KMS, host=0)
            concurrent.futures.wait([put], timeout=3)
        finally:
            slow.kill(signal.SIGCONT)
        assert put.result().headers[KEY_ID] == "old" or ") is offline" in first.log_text().removeprefix(before)


def test_keys(c):
    """A new default waits for the last host, and no key is lost without a confirmation."""
    def used(key):
        return {c.put("sealed", key, b"data", headers=KMS, host=0).headers[KEY_ID]
                for _ in range(8)}

    c.make_bucket("sealed")
    c.wait_sight(c.hosts[0], c.hosts)
    reload(c.hosts, encryption=keys(c, "old"))
    assert "once all hosts have it" in reload(c.hosts[:2], encryption=keys(c, "new", "old"))
    assert used("early") == {"old"}
    c.hosts[0].kill(signal.SIGTERM)  # A restart waits too.
    c.hosts[0].start()
    c.wait_ready()
    for host in c.hosts:
        c.wait_sight(host, c.hosts)
    assert used("early") == {"old"} and c.get("sealed", "early", host=2).body == b"data"
    assert "host n1 encrypts with the former default key" in warnings(c.hosts[2])
    reload(c.hosts[2:], encryption=keys(c, "new", "old"))
    eventually("all hosts use the new key", lambda: not warnings(c.hosts[0]))
    assert used("late") == {"new"} and c.get("sealed", "late", host=2).body == b"data"

    eventually("no secret needs the old key", lambda: rewritten(c.hosts, "new"))
    one, new = c.hosts[:1], keys(c, "new")["keys"]
    for why, rest in {"is missing": [], "has changed": [{"name": "old", "file": c.cipher_key("third")}],
                      "has another name": [{"name": "older", "file": c.cipher_key("old")}]}.items():
        assert f"the key old {why}" in reload(one, "--drop-key", "new", encryption={"keys": new + rest}, ends=1)
        expect(c.get("sealed", "early", host=0), 200)
    assert "old is needed by 1 version;" in reload(one, "--drop-key", "old", encryption={"keys": new}, ends=1)
    said = reload(one, "--drop-key", "old", "--force", encryption={"keys": new})
    assert "removed: encryption key old" in said and "warning: this host lacks the encryption key old" in said
    assert [c.get("sealed", key, host=0).status for key in ("early", "late")] == [503, 200]
    for key in ("early", "late"):
        expect(c.request("DELETE", f"/sealed/{key}"), 204)


def counted(c, ends=0):
    found = json.loads(kofn(c, "encryption", "list", "--json", ends=ends).stdout)["keys"]
    return {key["name"]: [key[part] for part in ("state", "versions", "uploads", "defaults", "secrets")]
            for key in found}


def restart_with(c, encryption):
    assert not any(c.stop())
    for host in c.hosts:
        write(host, encryption=encryption)
    c.start()


def problem(host):
    return host.admin_json("/admin/v1/status")["summary"]["problem"] or ""


def test_key_retires():
    """After two moves, the third key alone opens all that the first has encrypted."""
    with running("1 host", server="workers: 2") as c:
        reload(c.hosts, encryption=keys(c, "a"))
        kofn(c, "bucket", "create", "box", "--lock")
        expect(c.request("PUT", "/box?encryption", (
            "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms"
            "</SSEAlgorithm><KMSMasterKeyID>a</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule>"
            "</ServerSideEncryptionConfiguration>")), 200)
        held = S3 | {"x-amz-object-lock-legal-hold": "ON", "Content-MD5": "iwTV43ddKY54RV78XKQE1Q=="}
        first = expect(c.put("box", "k", b"first", headers=held), 200).headers["x-amz-version-id"]
        expect(c.put("box", "k", b"second"), 200)
        second_at = xml_of(c.request("GET", "/box")).findtext("Contents/LastModified")
        assert c.get("box", "k").body == b"second"
        expect(c.delete("box", "k"), 204)
        expect(c.put("box", "own", b"x", headers=client_key("a")), 200)  # It needs no key of the server.
        expect(c.put("box", "third", b"x"), 200)
        upload, user = Upload(c, "box", "parts"), Key(c, "root")
        upload.put(1, b"part")
        versions = c.request("GET", "/box?versions").body
        own = Upload(c, "box", "own", client_key("a"))  # Its digests need one.
        assert counted(c) == {"a": ["current", 3, 2, 1, 1]}
        expect(own.ask("DELETE"), 204)
        assert "is the current key" in kofn(c, "encryption", "move", "a", ends=2)
        assert "no encryption key z" in kofn(c, "encryption", "move", "z", ends=2)

        for old, new in ("ab", "bc"):
            reload(c.hosts, encryption=keys(c, new, old))
            said = reload(c.hosts, "--drop-key", old, encryption=keys(c, new), ends=1)
            assert f"{old} is needed by 3 versions, 1 unfinished upload, 1 bucket default" in said
            kofn(c, "encryption", "move", old)
            assert f"{old} has been moved; confirm" in reload(c.hosts, encryption=keys(c, new), ends=1)
            reload(c.hosts, "--drop-key", old, encryption=keys(c, new))
            assert user.ask("GET", f"/box/k?versionId={first}").body == b"first"
        restart_with(c, keys(c, "c"))
        assert user.ask("GET", f"/box/k?versionId={first}").body == b"first"
        assert c.request("GET", "/box?versions").body == versions and not problem(c.hosts[0])
        assert code_of(upload.complete()) is None and c.get("box", "parts").body == b"part"
        assert expect(c.put("box", "late", b""), 200).headers[KEY_ID] == "c"
        kofn(c, "bucket", "restore", "box", "--prefix", "k", "--at", second_at)
        assert expect(c.get("box", "k"), 200).headers[KEY_ID] == "c"
        assert "retired (opened by c)" in kofn(c, "encryption", "list")
        reload(c.hosts, encryption=keys(c, "a", "c"))
        assert "a has been moved itself" in kofn(c, "encryption", "move", "c", ends=2)

        restart_with(c, keys(c, "d"))
        eventually("the problem", lambda: "key c, needed by at least 4 versions" in problem(c.hosts[0]))
        c.stop()
        for name, lost in (("c", {"own"}), ("b", {"own", "third", "k", "parts", "late"})):
            assert set(Rescue(c.hosts[0].drives, "--versions", "--key-file", c.cipher_key(name), status=1).lost) == lost
        secret = c.cipher_key("a").read_text()
        for data in (path.read_bytes() for path in c.hosts[0].drives[0].rglob("*") if path.is_file()):
            assert secret.encode() not in data and bytes.fromhex(secret) not in data


def test_key_changes_at_start():
    """A changed key encrypts neither objects nor secrets, until nothing needs the original."""
    with running("1 host", server="workers: 2") as c:
        restart_with(c, keys(c, "k"))
        c.make_bucket("box")
        expect(c.put("box", "k", b"x", headers=S3), 200)
        restart_with(c, {"keys": [{"name": "k", "file": c.cipher_key("other")}]})
        assert b"differs" in expect(c.put("box", "new", b"x", headers=S3), 503).body
        expect(c.put("box", "by-default", b"x"), 503)
        kofn(c, "key", "create", "root", ends=2)
        expect(c.request("POST", "/box/own?uploads", headers=client_key("a")), 503)
        assert "changed encryption key k" in kofn(c, "status", "--check", ends=1)
        expect(c.delete("box", "k"), 204)
        assert counted(c) == {"k": ["current", 0, 0, 0, 0]} and not problem(c.hosts[0])
        expect(c.put("box", "new", b"x", headers=S3), 200)


def test_first_key_with_unreadable_bucket():
    """A bucket that cannot be sampled does not stop encrypted writes to the others."""
    with running(pools=[("default", "2+1", ""), ("thin", "1+0", "")],
                 env={"KOFN_CLUSTER_ALLOW_UNSAFE_LAYOUT": "true"}) as c:
        c.make_bucket("box")
        kofn(c, "bucket", "create", "away", "--pool", "thin")
        c.hosts[2].kill()
        reload(c.hosts[:2], encryption=keys(c, "a"))
        expect(c.put("box", "k", b"x", headers=S3, host=0), 200)
        assert "bucket away" in kofn(c, "encryption", "list", ends=1)


def test_secrets_wait_for_the_survey():
    """A key may be the wrong one while a bucket is unread, so the existing secrets do not get it."""
    with running("1 host", pools=[("default", "2+1", ""), ("thin", "1+0", "")],
                 env={"KOFN_CLUSTER_ALLOW_UNSAFE_LAYOUT": "true"}) as c:
        host, user = c.hosts[0], Key(c, "root")
        kofn(c, "bucket", "create", "away", "--pool", "thin")
        c.stop()
        aside = host.drives[2].rename(c.dir / "aside")
        write(host, encryption=keys(c, "a"))
        host.start()
        eventually("a decision", lambda: "all stored secrets" in host.log_text())
        assert "has not been checked against all objects" in host.log_text() and not rewritten([host], "a")
        c.stop()
        aside.rename(host.drives[2])
        restart_with(c, keys(c, "b"))
        expect(user.ask("GET", "/"), 200)
        eventually("the rewrite", lambda: rewritten([host], "b"))


def test_drop_counts_past_the_sample():
    with running("1 host", drives_per_host=1, pool="1+0") as c:
        reload(c.hosts, encryption=keys(c, "a"))
        c.make_bucket("box")
        expect(c.put("box", "last", b"x", headers=S3), 200)
        expect(c.request("PUT", "/box?versioning",
                         "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
        body = "<Delete>%s</Delete>" % "".join(f"<Object><Key>{i}</Key></Object>" for i in range(1000))
        md5 = {"Content-MD5": base64.b64encode(hashlib.md5(body.encode()).digest()).decode()}
        for _ in range(2):
            expect(c.request("POST", "/box?delete", body, headers=md5), 200)
        assert "a is needed by 1 version;" in reload(c.hosts, "--drop-key", "a", ends=1)
        expect(c.request("DELETE", "/box/last?versionId=null"), 204)
        said = reload(c.hosts, "--drop-key", "a", "--drop-key", "nope", encryption=keys(c, "a"))
        assert "dropped nothing for the name a, because that key is still" in said
        assert "dropped nothing for the name nope, because it has no such key" in said
        said = reload(c.hosts, "--drop-key", "a")
        assert "removed: encryption key a" in said and "dropped nothing" not in said


def test_incomplete_count():
    """What cannot be read is unknown, and keeps a key from being dropped."""
    with running() as c:
        reload(c.hosts, encryption=keys(c, "a"))
        c.make_bucket("box")
        reload(c.hosts[:1], encryption=keys(c, "b", "a"))
        assert "n2 does not report the key b" in kofn(c, "encryption", "move", "a", ends=2)
        for host in c.hosts[1:]:
            host.kill()
        assert counted(c, ends=1)["a"][1:] == [None] * 4
        said = kofn(c, "encryption", "list", ends=1)
        assert "unknown" in said and " 0 " not in said
        reload(c.hosts[:1], "--drop-key", "a", encryption=keys(c, "b"), ends=1)


def test_bad_files(c, work):
    """The command, the log and every host's status tell of a refusal, and nothing of the file is applied."""
    host, good = c.hosts[0], hook(Receiver())
    reload(c.hosts, webhooks=[good])
    os.mkfifo(work / "pipe")
    for why, fields in {"colour": {"colour": "red"}, "nowhere": {"secret_file": work / "nowhere"},
                        "ca_file": {"ca_file": c.dir / "secret"},
                        "not a regular file": {"secret_file": work / "pipe"}}.items():
        assert why in reload([host], webhooks=[good | fields], encryption=keys(c, "old"), ends=1)
        assert why in host.log_text()
    host.config.write_bytes(b"\xff: [")
    assert "the old configuration stays" in kofn("reload", "--pid", str(host.pid), ends=1)
    assert "host n1 has refused" in warnings(c.hosts[1])
    assert all("host n1 has refused" in kofn(host, "status", *options) for options in ([], ["--verbose"]))
    assert configuration(host)["differs"] == {"n2": [], "n3": []}
    write(host, webhooks=[good])
    kofn("reload", "--pid", str(host.pid))
    assert not warnings(host)


def test_differences(c):
    """The status names what differs and what needs a restart, but shows no value."""
    host, ours = c.hosts[0], hook(Receiver(), secret="first-secret")
    reload(c.hosts, webhooks=[ours])
    said = reload([host], webhooks=[ours | {"secret": "other-secret"}], repair={"bandwidth": "5MiB"}, buckets=["box"])
    assert "need a restart: repair.bandwidth, buckets\n" in said
    assert configuration(c.hosts[1])["differs"] == {"n1": ["webhook hook"], "n3": []}
    assert "of n2, n3 differs from that of n1 in webhook hook" in warnings(host)
    assert "n1 needs a restart for the change of repair.bandwidth" in warnings(c.hosts[1])
    assert "-secret" not in said + host.log_text() + kofn(host, "status", "--json")
    reload([host], webhooks=[ours])
    assert not warnings(host)
    host.config.write_text(host.config.read_text().replace("pools:\n", "pools:\n  - {name: more, k: 1, m: 2}\n"))
    assert "kofn cluster plan" in kofn(host, "reload")


def temporary_key(c):
    return Temporary(c, sts(c, "AssumeRole", types.SimpleNamespace(key=c.access_key, secret=c.secret_key)))


def statuses(ask, **how):
    """Asks often enough to reach every worker."""
    return {ask("GET", "/", **how).status for _ in range(12)}


def test_tokens_follow_the_keys():
    """Every worker returns to the first seed when a reload brings its key back."""
    with running("1 host", server="workers: 2") as c:
        reload(c.hosts, encryption=keys(c, "a"))
        first = temporary_key(c)
        restart_with(c, keys(c, "b"))
        second = temporary_key(c)
        assert statuses(second.ask) == {200}
        reload(c.hosts, encryption=keys(c, "a", "b"))
        assert statuses(first.ask) == statuses(temporary_key(c).ask) == {200} and statuses(second.ask) == {400}


def test_root_secret(work):
    """The old secret ends with its sessions and temporary keys, and the status names the host that still has it."""
    with Cluster(work, server="workers: 2", console=True) as c:
        n1, n2, n3 = c.start().hosts
        key, visitor, file = temporary_key(c), Visitor(c, c.access_key, c.secret_key), c.dir / "secret_key"
        file.write_text("the-new-secret \n")
        assert "ends with a blank" in kofn(n1, "reload", ends=1)
        assert statuses(key.ask) == statuses(c.request, host=0) == {200} and visitor.signed_in()
        file.write_text("the-new-secret\n")
        for host in (n1, n2):
            said = kofn(host, "reload")
            assert "changed: root's credentials" in said and "restart" not in said
        assert statuses(key.ask) == statuses(c.request, host=0) == {403} and not visitor.signed_in()
        assert configuration(n1)["differs"] == {"n2": [], "n3": ["root's credentials"]}
        kofn(n1, "status", "--check", ends=1)
        kofn(n3, "reload")
        assert not warnings(n1)
        assert "the-new-secret" in str(n1.admin_json("/admin/v1/keys?secrets=true"))

        c.secret_key = "the-new-secret"
        n1.config.write_text(n1.config.read_text().replace(c.access_key, "ANOTHER"))
        assert "need a restart: users" in kofn(n1, "reload")
        assert statuses(c.request, host=0) == {200}
        assert not any(c.stop())


def renewed(c, connections):
    return all(host.log_text().count("continues with the new cluster secret") >= connections for host in c.hosts)


def test_third_secret(work):
    """The secret changes again while the hosts connect with two different ones, here under TLS."""
    with Cluster(work, server="workers: 1\nlog_level: debug") as c:
        files = [host.config.read_text().replace("name: test,", "name: test, encrypt: on,") for host in c.hosts]
        for host, text, (first, second) in zip(c.hosts, files, ("ab", "ba", "ba"), strict=True):
            pair = f"secret: {first * 32}, second_secret: {second * 32}}}"
            host.config.write_text(text.replace(f"secret_file: {c.dir}/secret}}", pair))
        c.start()
        for host, text in zip(c.hosts, files, strict=True):
            host.config.write_text(text)
            assert "changed: cluster.secret" in kofn(host, "reload")
        eventually("the rotation ends", lambda: not warnings(c.hosts[0]) and renewed(c, connections=2))


def test_cluster_secret(work):
    """One reload of each host rotates it, while no request fails and an upload goes on."""
    with Cluster(work, server="workers: 2\nlog_level: debug") as c, contextlib.ExitStack() as stack:
        n1, n2, n3 = c.start().hosts
        c.make_bucket("box")
        key, old = temporary_key(c), (c.dir / "secret").read_text()
        (c.dir / "secret").write_text("the new secret of the cluster")
        for host in (n1, n2):
            said = kofn(host, "reload")
            assert "changed: cluster.secret" in said and "stays valid" in said and "restart" not in said
        eventually("n3 may stop", lambda: kofn(n3, "ready", "stop", ends=None).stdout == "ready\n")
        eventually("n1 may not", lambda: "cluster secret is unfinished" in kofn(n1, "ready", "stop", ends=None))
        assert "n2 keeps the old cluster secret" in warnings(n3)
        eventually("both accept the new secret",  # A host puts that step off while another one answers late.
                   lambda: configuration(n1)["differs"] == {"n2": [], "n3": ["the accepted cluster secrets"]})
        assert statuses(key.ask) == {200}

        slow = stack.enter_context(contextlib.closing(c.connection(n1)))
        slow.request("PUT", "/box/slow", bytes(12 << 20), c.auth() | {"Content-Length": str((12 << 20) + 1)})
        wait_read(slow.sock)
        kofn(n3, "reload")

        def finished():
            for host in c.hosts:
                expect(c.put("box", "key", b"x", host=host), 200)
            return not warnings(n1) and renewed(c, connections=4)
        eventually("the rotation ends", finished)
        slow.send(b"x")
        assert slow.getresponse().status == 200
        assert statuses(key.ask) == {400} and statuses(temporary_key(c).ask, host=2) == {200}
        eventually("n1 may stop", lambda: kofn(n1, "ready", "stop", ends=None).stdout == "ready\n")

        n3.kill(signal.SIGTERM)
        n3.start({"KOFN_CLUSTER_SECRET": old})
        eventually("the old secret is refused", lambda: "secret_differs" in kofn(n1, "status", "--json"))
        n2.kill()
        c.wait_ready([n2.start()])


@pytest.mark.parametrize("variable", ["KOFN_OPENID_0_CLIENT_SECRET_FILE", "MINIO_KMS_SECRET_KEY_FILE"])
def test_without_file(work, variable):
    """A host that has only variables reads the files that they name."""
    (work / "secret").write_text(f"key:{'A' * 43}=")
    (work / "d").mkdir()
    env = {"KOFN_OPENID_0_NAME": "sso", "KOFN_OPENID_0_ISSUER": Receiver().url, "KOFN_OPENID_0_CLIENT_ID": "kofn",
           "KOFN_OPENID_0_POLICY_CLAIM": "policy", variable: str(work / "secret"),
           "KOFN_SERVER_CONSOLE_LISTEN": "off", "KOFN_SERVER_ANONYMOUS": "false"}
    with Single(work, [work / "d"], env).running() as host:
        kofn("reload", "--pid", str(host.pid))
        (work / "secret").write_text(f"key:{'E' * 43}=")
        said = json.loads(kofn("reload", "--json", "--drop-key", "key", f"127.0.0.1:{host.admin_port}"))
        assert said["changed"][0] == ("encryption key key" if "MINIO" in variable else "OpenID provider sso")
        assert not (said["restart"] or said["added"] or said["removed"] or said["topology"])


def test_generated_root_outlasts_its_key(work):
    """A reload drops the key of the file `keys` only after it has rewritten that file."""
    (work / "secret").write_text(f"old:{'A' * 43}=")
    (work / "d").mkdir()
    host = Single(work, [work / "d"], {"MINIO_KMS_SECRET_KEY_FILE": str(work / "secret"),
                                       "KOFN_SERVER_CONSOLE_LISTEN": "off", "KOFN_SERVER_ANONYMOUS": "false"})
    drop, file = ("reload", "--drop-key", "old", f"127.0.0.1:{host.admin_port}"), work / "state/keys"
    with host.running():
        eventually("the first pass", lambda: rewritten([host], "old"))
        pairs = host.admin_json("/admin/v1/keys?secrets=true")["keys"]
        (work / "secret").write_text(f"new:{'E' * 43}=")
        aside = file.rename(work / "aside")
        file.symlink_to(file)
        assert "cannot rewrite" in kofn(*drop, ends=1)
        aside.replace(file)
        kofn(*drop)
    with host.running():
        assert host.admin_json("/admin/v1/keys?secrets=true")["keys"] == pairs
    assert pairs[0]["secret_key"] not in file.read_text()


def test_start_and_stop(work):
    """A SIGHUP during the first start takes effect later, and reloads during a stop do not spoil it."""
    with Cluster(work, server="workers: 2") as c:
        host, receiver = c.hosts[0].start(), Receiver()
        eventually("the host has read its file", host.log_text)
        write(host, webhooks=[hook(receiver)])
        os.kill(host.pid, signal.SIGHUP)
        for other in c.hosts[1:]:
            other.start()
        eventually("the reload", lambda: "added: webhook hook" in host.log_text())
        for i in range(40):
            write(host, webhooks=[hook(receiver, f"/{i}")], remotes=[remote(f"r{i}", c, url=receiver.url)])
            host.process.send_signal(signal.SIGTERM if i == 20 else signal.SIGHUP)
        assert host.process.wait() == 0
