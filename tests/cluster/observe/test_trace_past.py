"""test_trace_past.py: `kofn trace --since` answers for all hosts, and `kofn key list` knows the last use."""
import json
import re
import shutil
import signal
import subprocess
import types
import urllib.parse
import urllib.request

import pytest

from cluster import Cluster
from directory import admin, new_key
from program import kofn
from providers import Temporary, sts
from sign import Signed
from user_keys import basic
from visitor import Visitor
from wire import eventually, expect, running

RULE = ("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>old</Prefix></Filter>"
        "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")


@pytest.fixture(scope="module")
def c():
    with running(users=["anna"], console=True, server="workers: 1\nlifecycle_day: 1s\nhistory_bytes: 2MiB") as c:
        c.make_bucket("photos")
        c.wait_same_sight()
        yield c


def past(c, *args, since="1h", **options):
    """Returns the records, and how far back the history reaches."""
    said = kofn(c, "trace", f"--since={since}", "--json", *args, **options)
    return [json.loads(line) for line in said.stdout.splitlines()], json.loads(said.stderr.splitlines()[0])


def seen(c, *args, fields=("operation", "key", "http_status")):
    return [tuple(record[name] for name in fields) for record in past(c, *args)[0]]


def by(pair):
    return {"auth": False, "headers": basic(*pair)}


def listed(c, pair):
    keys = json.loads(kofn(c, "key", "list", "--json").stdout)["keys"]
    (entry,) = (key for key in keys if key["access_key"] == pair[0])
    (line,) = (line for line in kofn(c, "key", "list").stdout.splitlines() if line.startswith(pair[0]))
    return entry, line


def restart(c, host, while_stopped=lambda: None, sig=signal.SIGTERM):
    host.kill(sig)
    while_stopped()
    host.start()
    c.wait_ready()
    c.wait_same_sight()


def flood(c, method, count, host, **options):
    for n in range(count):
        c.request(method, f"/photos/{n:04}{'x' * 1000}", host=host, **options)


def test_who_did_what(c):
    leaked, name = new_key(c, "root"), "a b/ü+%"
    for host, key in enumerate((name, "two", "two.bak")):
        expect(c.put("photos", key, b"x", host=host), 200)
    expect(c.get("photos", name, host=2, **by(leaked)), 200)
    copy = basic(*leaked) | {"x-amz-copy-source": "/photos/two"}
    expect(c.put("photos", "copy", b"", host=1, auth=False, headers=copy), 200)
    batch = f"<Delete><Object><Key>{name}</Key></Object></Delete>".encode()
    expect(c.request("POST", "/photos?delete", batch, host=1, **by(leaked)), 200)
    expect(c.delete("photos", "two", host=2, auth=False, headers=c.auth("anna")), 403)
    admin(c, "PUT", f"keys?access_key={leaked[0]}", {"enabled": False})
    eventually("the key is refused", lambda: c.request("GET", "/", host=2, **by(leaked)).status == 403)
    expect(c.get("photos", "two", host=2, **by(leaked)), 403)

    logged = urllib.parse.quote(name, safe="/+")
    for spelling in name, f"photos/{name}", f"/photos/{name}", f"s3://photos/{name}":
        assert seen(c, "--object", spelling, fields=("operation", "host_id", "access_key")) == [
            ("REST.PUT.OBJECT", "n1", c.access_key), ("REST.GET.OBJECT", "n3", leaked[0]),
            ("BATCH.DELETE.OBJECT", "n2", leaked[0])]
    assert set(seen(c, "--access-key", leaked[0], "--bucket=photos")) == {
        ("REST.GET.OBJECT", logged, 200), ("REST.COPY.OBJECT", "copy", 200), ("REST.COPY.OBJECT_GET", "two", 200),
        ("BATCH.DELETE.OBJECT", logged, 204), ("REST.POST.MULTI_OBJECT_DELETE", None, 200), (None, None, 403)}
    assert seen(c, "--object=two", "--status=4xx") == [("REST.DELETE.OBJECT", "two", 403), (None, None, 403)]
    assert seen(c, "--user=anna") == [("REST.DELETE.OBJECT", "two", 403)]
    assert seen(c, "--min-duration=1h") == seen(c, "--bucket=other") == seen(c, "--object=tw") == []
    assert past(c, since="now")[0] == []
    said = kofn(c, "trace", "--since", "7d", "--user=anna")
    assert re.fullmatch(r"\S+Z n3 403 +\d+ ms 127.0.0.1 anna DELETE /photos/two  AccessDenied: .*\n", said.stdout)
    assert re.search(r"1 shown; the history reaches back to 2\S+Z for writes, and to 2\S+Z for reads", said.stderr)


def test_the_console_and_temporary_keys_lead_to_their_key(c):
    key, secret = new_key(c, "root")
    expect(Visitor(c, key, secret).send("DELETE", "s3/photos/by-console!"), 204)
    temporary = Temporary(c, sts(c, "AssumeRole", types.SimpleNamespace(key=key, secret=secret)))
    expect(temporary.ask("DELETE", "/photos/by-token", host=1), 204)
    assert seen(c, "--access-key", key, "--status=204", fields=("key", "access_key", "parent_key")) == [
        ("by-console", key, None), ("by-token", temporary.key, key)]


def test_lifecycle_deletions(c):
    expect(c.put("photos", "old/1", b"x"), 200)
    expect(c.request("PUT", "/photos?lifecycle", RULE), 200)
    eventually("the expiry", lambda: seen(c, "--user=kofn:lifecycle") == [("S3.EXPIRE.OBJECT", "old/1", 204)])
    assert " - kofn:lifecycle S3.EXPIRE.OBJECT /photos/old/1\n" in kofn(c, "trace", "--since=1h", "--object=old/1")
    expect(c.request("DELETE", "/photos?lifecycle"), 204)


def test_the_files_are_private_and_have_no_secret(c):
    s = Signed(c, "GET", "/photos/signed").presign()
    url = f"{s.path}?{urllib.parse.urlencode(s.query)}"
    for target in url, urllib.parse.quote(url), f"{url}&X-Amz-Security-Token=hunter2":
        c.request("GET", target, auth=False)
    c.get("photos", "signed", **by(("hunter2-swapped", "KEY")))
    assert sum("/photos/signed" in (record["request_uri"] or "") for record in past(c)[0]) == 4
    files = [*c.hosts[0].dir.glob("state/history-*/*"), c.hosts[0].dir / "state/last_use"]
    assert len(files) >= 3
    for file in files:
        assert file.stat().st_mode & 0o777 == 0o600
        assert not any(secret.encode() in file.read_bytes() for secret in (s.query[-1][1], "hunter2"))


def test_reads_do_not_push_out_writes(c):
    expect(c.delete("photos", "early"), 204)
    expect(c.get("photos", "early"), 404)
    before = past(c)[1]
    denied = "".join(f"<Object><Key>{n:04}{'x' * 1000}</Key></Object>" for n in range(1000))
    expect(c.request("POST", "/photos?delete", f"<Delete>{denied}</Delete>", auth=False, headers=c.auth("anna")), 200)
    flood(c, "GET", 500, 0)
    flood(c, "DELETE", 500, 0, auth=False)
    flood(c, "DELETE", 500, 0, auth=False, headers=c.auth("anna"))
    assert seen(c, "--object=early") == [("REST.DELETE.OBJECT", "early", 204)]
    after = past(c, "--object=early")[1]
    assert after["writes_since"] == before["writes_since"] and after["reads_since"] > before["reads_since"]
    assert 700_000 < sum(file.stat().st_size for file in c.hosts[0].dir.glob("state/history-reads/*")) <= 1 << 20


def test_pages_are_merged_in_order(c):
    """Each host has more than a page of these."""
    for n in range(1200):
        c.request("GET", f"/paged/{n}/{'%20' * 300}", host=1 + n % 2)
    records = past(c, "--bucket=paged")[0]
    assert len(json.dumps(records)) > 2_200_000
    assert sorted(int(record["key"].split("/")[0]) for record in records) == list(range(1200))
    assert [record["time"] for record in records] == sorted(record["time"] for record in records)


def test_refusals(c):
    for args, words in (("--since=soon", "is not a time"), ("--since=2999-01-01", "in the future"),
                        ("--since=1h --timeout=1s", "without --since"), ("--since=1h --status=40", "such as 403"),
                        ("--since=1h --access-key=", "--access-key is empty")):
        assert words in kofn(c, "trace", *args.split(), ends=2).stderr
    for cursor in "x", "1.2.3", "1..3.4":
        assert admin(c, "GET", f"history?session=1&at.n2={cursor}") == {
            "hosts": [{"host": "n2", "state": "silent", "replaced_ms": 0}]}


def test_last_use(c):
    used, unused, signs_in = (new_key(c, "anna") for _ in range(3))
    c.get("photos", "x", host=1, **by((unused[0], "a wrong secret")))
    c.get("photos", "x", host=2, **by(used))
    request = urllib.request.Request(f"{c.hosts[1].admin}/admin/v1/me", headers=basic(*signs_in))
    urllib.request.urlopen(request).close()
    entry, line = listed(c, used)
    assert entry["last_used"] >= entry["created"] and entry["last_used_certain"]
    assert re.search(r"  last used 2\S+Z$", line) and listed(c, unused)[1].endswith("  never used")
    assert listed(c, signs_in)[0]["last_used"]

    def while_stopped():
        assert listed(c, used)[1].endswith("  last use unknown") and listed(c, signs_in)[1].endswith(" or later")
        assert "host n3 does not answer" in kofn(c, "key", "list").stderr
    restart(c, c.hosts[2], while_stopped)
    assert listed(c, used)[0] == entry

    restart(c, c.hosts[2], lambda: (c.hosts[2].dir / "state/last_use").write_bytes(b"damaged!" * 100))
    assert re.search(r"  not used since 2\S+Z$", listed(c, used)[1]) and listed(c, signs_in)[1].endswith(" or later")
    c.get("photos", "x", host=2, **by(used))
    entry = listed(c, used)[0]
    restart(c, c.hosts[2])
    assert entry["last_used_certain"] and listed(c, used)[0] == entry


def test_an_offline_host_and_a_torn_tail(c):
    for key in "kept", "torn":
        expect(c.delete("photos", key, host=2), 204)
    assert len(seen(c, "--object=torn")) == 1

    def while_stopped():
        said = kofn(c, "trace", "--since=1h", "--object=early", ends=1)
        assert "incomplete, because host n3 is missing: it is offline" in said.stderr and "early" in said.stdout
        newest = max(c.hosts[2].dir.glob("state/history-writes/*"))
        newest.write_bytes(newest.read_bytes()[:-9])
    restart(c, c.hosts[2], while_stopped, signal.SIGKILL)
    expect(c.delete("photos", "later", host=2), 204)
    assert [record["key"] for record in past(c, "--status=204", ends=1)[0]][-2:] == ["kept", "later"]
    assert "host n3 has lost records before 2" in kofn(c, "trace", "--since=1h", "--object=kept", ends=1).stderr
    assert past(c, since="now")[0] == []


def test_without_a_history():
    with running("1 host") as c:
        c.make_bucket("photos")
        assert len(past(c)[0]) == 1
        shutil.rmtree(c.hosts[0].dir / "state/history-writes")
        c.make_bucket("again")
        assert seen(c, fields=["bucket"]) == [("again",)]
        c.server = "history_bytes: 0"
        c.write_config(c.hosts[0])
        restart(c, c.hosts[0])
        assert "keeps no history" in kofn(c, "trace", "--since=1h", ends=1).stderr
        assert not list(c.hosts[0].dir.glob("state/history-*/*"))
        assert listed(c, (c.access_key,))[0]["last_used"]


@pytest.mark.unshare("--mount")
def test_a_small_disk_stays_free(work):
    c = Cluster(work, hosts=1, pool="1+0")
    state = c.hosts[0].dir / "state"
    state.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=6M,mode=700", "none", state], check=True)
    try:
        with c.start():
            c.make_bucket("photos")
            for method in "GET", "DELETE":
                flood(c, method, 400, 0)
            assert past(c)[0][-1]["key"].startswith("0399")
            assert 400_000 < sum(file.stat().st_size for file in state.glob("history-*/*")) < (6 << 20) / 10
    finally:
        subprocess.run(["umount", "-l", state], check=True)
