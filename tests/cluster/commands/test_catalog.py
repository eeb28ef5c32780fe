"""test_catalog.py: the catalog goes from a file into a cluster, and from there to another and out of dead drives."""
import json
import re
import signal

import pytest

from cluster import SOURCE, Cluster
from program import kofn
from rescue_bed import Rescue
from scratch import scratch
from user_keys import basic
from wire import eventually, expect

EVERYTHING = (SOURCE / "tests/cluster/bed/catalog.yaml").read_text()
SHAPE = {"pools": [("default", "2+1", ""), ("copies", "1+2", "")], "cipher_keys": ("k1",)}
ALICE, BOB = basic("alice-key", "alice-secret"), basic("bob-key", "bob-secret")


def with_webhook(c):
    for h in c.hosts:
        h.config.write_text(h.config.read_text() + f'webhooks: [{{name: hook, url: "{h.admin}/unused"}}]\n')
    return c


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, hosts=1, drives_per_host=3, **SHAPE) as c:
        yield with_webhook(c).start()


def body_of(text):
    return re.sub(r"\A(#.*\n)+\n", "", text)


def export(c, *options, **kw):
    return body_of(kofn(c, "catalog", "export", *options, **kw).stdout)


def run(c, verb, text, *options, **kw):
    return kofn(c, "catalog", verb, "-", *options, text=text, **kw)


def test_a_fault_changes_nothing(c):
    before = export(c)
    wrong = EVERYTHING.replace("pool: copies", "pool: cheap").replace("[staff]", "[stuff]")
    said = run(c, "apply", wrong, ends=2)
    for word, where in (("cheap", "buckets.vault.pool"), ("stuff", "users.bob@example.com.groups")):
        line = wrong[:wrong.index(word)].count("\n") + 1
        assert re.search(rf":{line}: {where}: .*`{word}`", said), said
    assert "12 to create, 1 to change, 0 to delete" in run(c, "plan", EVERYTHING)
    assert export(c) == before
    for path, body in (("apply", "keys: {abc: {user: root, secret_key_file: /etc/hostname}}"),
                       ("apply?prnue=true", "{}")):
        assert c.hosts[0].request_admin("POST", f"/admin/v1/catalog/{path}", body)[0] == 400


def test_before_an_import(c):
    """What would act on the versions while they arrive is left out, and nothing else."""
    def fields(*options):
        changes = json.loads(run(c, "plan", EVERYTHING, "--json", *options).stdout)["changes"]
        return {(change["kind"], change["name"], field["field"]) for change in changes for field in change["fields"]}
    held = {(kind, field) for kind, _, field in fields() ^ fields("--before-import")}
    assert held == {("bucket", "lifecycle"), ("bucket", "transition_minimum"), ("bucket", "notifications"),
                    ("bucket", "quota"), ("user", "quota")}


def test_apply_makes_it_so(c):
    said = run(c, "apply", EVERYTHING)
    assert "12 created, 1 changed" in said
    assert export(c, "--secrets") == EVERYTHING
    assert export(c) == re.sub(r" +secret_key: .*\n", "", EVERYTHING)
    assert run(c, "apply", EVERYTHING, "--prune") == run(c, "plan", export(c)) == "Nothing to change.\n"
    log = c.hosts[0].log_text()
    assert "catalog.key.create" in log and "secrets=true" in log and "alice-secret" not in log + said
    put = expect(c.request("PUT", "/photos/tmp", b"x", ALICE, auth=False), 200)
    assert put.headers["x-amz-server-side-encryption"] == "aws:kms"
    for path, status in (("/photos/tmp", 200), ("/photos?acl", 200), ("/photos?policy", 403)):
        expect(c.request("GET", path, None, BOB, auth=False), status)
    expect(c.request("GET", "/logs", auth=False), 200)
    expect(c.put("vault", "key", b"x"), 403, "QuotaExceeded")
    for setting, part in (("lifecycle", "<And><Prefix>tmp/ </Prefix><Tag><Key>kind</Key>"), ("acl", "b" * 64),
                          ("cors", "<AllowedMethod>PUT<"), ("notification", "<Queue>arn:aws:sqs:::hook<"),
                          ("logging", "<TargetBucket>logs<"), ("tagging", "&lt;b&gt;"), ("versioning", "Suspended"),
                          ("publicAccessBlock", "<BlockPublicPolicy>true"), ("ownershipControls", "ObjectWriter")):
        assert part in expect(c.request("GET", f"/photos?{setting}"), 200).body.decode()


@pytest.mark.after("test_apply_makes_it_so")
def test_hosts_apply_one_file_at_their_start(c, work):
    """Without ids and secrets in the file, the hosts draw different ones and must agree on one."""
    file = work / "catalog.yaml"
    file.write_text(export(c) + "".join(f"  many-{i}: {{owner: u{i}, quota: 1GiB}}\n" for i in range(20)))
    file.write_text(file.read_text().replace("users:\n", "users:\n" + "".join(f"  u{i}:\n" for i in range(20)))
                    .replace("    name: laptop\n", "    name: laptop\n    secret_key_file: alice\n"))
    (work / "alice").write_bytes(b"\xef\xbb\xbfalice-secret\r\n")
    with with_webhook(Cluster(work / "other", server=f"catalog_file: {file}", **SHAPE)) as other:
        other.start()
        expect(other.request("GET", "/photos", None, ALICE, auth=False), 200)  # Readiness waits for the file.
        for h in other.hosts:
            eventually(f"{h.id} has applied it", lambda h=h: f"applied {file}:" in h.log_text())
        assert re.sub(r"(?m)^  (u\d+|many-\d+):\n(    .*\n)+", "", export(other)) == export(c)
        assert run(other, "plan", file.read_text()
                   .replace("secret_key_file: alice", "secret_key: alice-secret"), "--prune") == "Nothing to change.\n"
        other.stop()

        file.write_text("buckets:\n  late:\n")
        first, *rest = other.hosts
        for stops in (True, False):
            first.log.unlink()
            first.start()
            eventually("it waits", lambda: f"{file} waits: " in first.log_text())
            expect(other.request("GET", "/minio/health/ready", host=first, auth=False), 503)
            expect(other.request("GET", "/minio/health/live", host=first, auth=False), 200)
            if stops:
                assert first.kill(signal.SIGTERM) == 0 and "is not applied: the host is stopping" in first.log_text()
        for h in rest:
            h.start()
        eventually("it is applied", lambda: all(f"applied {file}" in h.log_text() for h in other.hosts))
        assert any(f"applied {file}: 1 created" in h.log_text() for h in other.hosts)
        other.wait_ready()


def test_a_start_resets_nothing(work):
    file = work / "catalog.yaml"
    file.write_text("{users: {alice: }, keys: {alice-key: {user: alice}}, buckets: {photos: , logs: , vault: }}")
    with with_webhook(Cluster(work / "c", hosts=1, drives_per_host=3, **SHAPE)) as c:
        run(c.start(), "apply", EVERYTHING)
        c.stop()
        c.hosts[0].start({"KOFN_SERVER_CATALOG_FILE": str(file)})
        c.wait_ready()
        assert "0 created, 0 changed" in c.hosts[0].log_text() and export(c, "--secrets") == EVERYTHING
        c.make_bucket("site")
        c.stop()
        file.write_text("buckets: {site: {acl: public-read}}")  # This lifts the default, as in a new bucket.
        c.hosts[0].start({"KOFN_SERVER_CATALOG_FILE": str(file)})
        c.wait_ready()
        assert "0 created, 1 changed" in c.hosts[0].log_text()


def test_a_file_with_an_error_is_never_skipped_silently(work):
    file = work / "catalog.yaml"
    with Cluster(work / "c", hosts=2, pool="1+1", server=f"catalog_file: {file}") as c:
        def warned():
            return "host n1 has not applied server.catalog_file" in kofn(c, "status", host=1, ends=None)

        assert "No such file" in kofn("server", "--config", c.hosts[0].config, ends=2)
        file.write_text("buckets:\n  late: {versoning: on}\n")
        for command in ("config", "check"), ("server", "--config"):
            assert f"{file}:2: buckets.late.versoning" in kofn(*command, c.hosts[0].config, ends=2)
        file.write_text("users: {ben: {groups: staff}}")
        c.start()
        assert warned() and "the group `staff` is neither" in c.hosts[0].log_text()
        kofn(c, "status", "--check", ends=1)
        file.write_text("users: {ben: {grups: staff}}")
        assert "users.ben.grups" in kofn(c, "reload", ends=None) and warned()
        file.write_text("users: {ben: }")
        kofn(c, "reload")
        eventually("the warning ends", lambda: not warned())
        kofn(c, "user", "info", "ben")
        run(c, "apply", "keys: {ben-key: {user: ben, secret_key: ben-secret-1}}")
        file.write_text("{users: {ben: {policies: readwrit}}, keys: {ben-key: {user: ben, enabled: false}}}")
        assert "is not applied" in kofn(c, "reload", ends=1)
        assert warned() and "DISABLED" in kofn(c, "key", "list", "--user", "ben")
        for name in ("first", "second"):
            file.write_text(f"buckets: {{{name}: }}")
            kofn(c, "reload")
            assert not warned() and c.request("HEAD", f"/{name}").status == 200


@pytest.mark.after("test_apply_makes_it_so")
def test_rescue_writes_it(c):
    c.stop()
    drives = c.hosts[0].drives
    assert body_of(Rescue(drives[1:], "--secrets", "--catalog-only", "--config", c.hosts[0].config).catalog) == \
        EVERYTHING
    assert "secret_key" not in Rescue(drives, "--secrets", "--catalog-only", status=1).catalog
    assert "secret_key" not in Rescue(drives, "--bucket", "logs", "--config", c.hosts[0].config).catalog
    c.start()


@pytest.mark.after("test_apply_makes_it_so")
def test_change_and_prune(c, work):
    expect(c.request("PUT", "/logs?tagging",
                     "<Tagging><TagSet><Tag><Key>by</Key><Value>s3</Value></Tag></TagSet></Tagging>"), 200)
    kofn(c, "catalog", "export", "--output", work / "out")
    assert "      by: s3\n" in (work / "out").read_text() and (work / "out").stat().st_mode & 0o777 == 0o600
    kofn(c, "user", "rm", "no")
    small = ("users: {alice: , 'no': }\nbuckets: {logs: }\n"
             "keys: {alice-key: {user: alice, secret_key: another-secret}, '0123': {user: 'no'}}\n")
    said = run(c, "apply", small)
    assert "    - acl: public-read\n" in said and "2 created, 3 changed, 0 deleted" in said, said
    expect(c.request("GET", "/logs", auth=False), 403)
    expect(c.request("GET", "/logs?tagging", None, basic("alice-key", "another-secret"), auth=False), 404)
    said = run(c, "plan", "buckets: {logs: }", "--prune")
    assert re.findall(r"the bucket (\S+) loses its owner, alice", said) == ["logs", "photos"], said
    assert "loses its owner" not in run(c, "plan", small, "--prune")
    report = json.loads(run(c, "apply", small, "--prune", "--json").stdout)
    deleted = {x["name"] for x in report["changes"]}
    assert deleted == {"vault", "bob-key", "bob@example.com", "gone", "staff", "photos-rw"}
    assert "the bucket photos stays: it holds objects" in report["notes"]
    expect(c.get("photos", "tmp"), 200)
    assert "staff" not in export(c) and run(c, "plan", small, "--prune").endswith("Nothing to change.\n")


def test_the_example_of_the_manual(c, work):
    text = re.search(r"```yaml\n(.*?)```", (SOURCE / "docs/use/catalog.md").read_text(), re.S).group(1)
    (work / "app").write_text("app-secret\n")
    text = text.replace("/run/secrets", str(work)).replace("photos", "pictures")
    assert "6 to create" in run(c, "plan", text)


@pytest.mark.long
def test_more_than_a_page_and_longer_than_an_answer(work):
    names = [f"n{i:04}" for i in range(1100)]
    text = json.dumps({"users": {name: {"quota": "1GiB"} for name in names},
                       "keys": {name: {"user": name} for name in names},
                       "buckets": {name: {"quota": {"objects": 5}, "tags": {"of": name}} for name in names}})
    with Cluster(work, hosts=1, drives_per_host=1, pool="1+0") as c:
        assert "3300 created" in run(c.start(), "apply", text)
        assert run(c, "plan", text, "--prune") == "Nothing to change.\n"
