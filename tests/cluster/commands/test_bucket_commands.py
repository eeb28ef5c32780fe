"""test_bucket_commands.py: buckets are made, shown and removed without an S3 client, and a client gets its key."""
import base64
import configparser
import json
import os
import re
import subprocess

import pytest

from cluster import Cluster
from program import kofn
from scratch import scratch
from wire import eventually, expect

ROUTE = "/admin/v1/buckets"


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, hosts=1, drives_per_host=3,
                                    pools=[("default", "2+1", ""), ("copies", "1+2", "")]) as c:
        yield c.start()


def test_routes(c):
    host = c.hosts[0]
    ann = json.loads(kofn(c, "user", "add", "ann", "--json"))["canonical_id"]

    def make(**members):
        return host.request_admin("POST", ROUTE, json.dumps(members))[0]

    assert make(name="plain") == make(name="locked", owner="ann", pool="copies", lock=True) == 200
    assert make(name="plain", versioning=True) == 409
    assert make(name="Plain") == make() == make(name="other", versionning=True) == 400
    assert make(name="other", owner="bob") == make(name="other", pool="system") == 404
    locked, plain = host.admin_json(ROUTE)["buckets"]
    assert [locked[k] for k in ("owner", "pool", "versioning", "lock")] == [ann, "copies", "enabled", True]
    assert [plain[k] for k in ("pool", "versioning", "lock")] == ["default", "off", False]
    assert 0 < plain["created"] <= locked["created"] and plain["owner"].encode() in c.request("GET", "/").body
    assert b"Enabled" in expect(c.request("GET", "/locked?object-lock"), 200).body
    expect(c.put("plain", "key", b"x"), 200)
    for bucket, status in (("plain", 409), ("locked", 200), ("locked", 404), ("%00", 404)):
        assert host.request_admin("DELETE", f"{ROUTE}?bucket={bucket}")[0] == status


@pytest.mark.after("test_routes")
def test_commands(c):
    said = kofn(c, "bucket", "create", "kept", "--owner", "ann", "--pool", "copies", "--lock")
    assert said == "Made bucket kept in pool copies, with versioning and object lock.\n"
    for words, *args in (("already", "kept"), ("3 to 63", "Kept"), ("no user `bob`", "new", "--owner", "bob"),
                         ("no pool `far`", "new", "--pool", "far"), ("--owner is empty", "new", "--owner", "")):
        assert words in kofn(c, "bucket", "create", *args, ends=2)
    expect(c.put("kept", "key", b"x" * 2048), 200)
    kofn(c, "quota", "set", "--bucket", "kept", "--objects", "7")
    eventually("the list has counted", lambda: re.fullmatch(
        r"BUCKET +OWNER +POOL +OBJECTS +SIZE +VERSIONING +CREATED +DIALECT +ANONYMOUS\n"
        r"kept +ann +copies +1 +2.0 KiB +enabled, lock +2\S+ \S+ +aws +private\n"
        r"plain +root +default +1 +1 B +off +2\S+ \S+ +aws +private\n", kofn(c, "bucket", "list")))
    said = kofn(c, "bucket", "info", "kept")
    assert all(re.search(line, said) for line in ("owner: +ann\n", "object lock: on\n", "quota: +7 objects\n")), said
    assert json.loads(kofn(c, "bucket", "info", "plain", "--json"))["owner_name"] == "root"
    assert "not empty" in kofn(c, "bucket", "rm", "plain", ends=2)
    expect(c.delete("plain", "key"), 204)
    kofn(c, "bucket", "rm", "plain")
    assert "`kofn bucket list`" in kofn(c, "bucket", "info", "plain", ends=2)


def test_list_has_all_pages(c):
    names = [f"many{i:03}" for i in range(130)]
    for name in names:
        c.make_bucket(name)
    assert [b["name"] for b in json.loads(kofn(c, "bucket", "list", "--json"))["buckets"]][-130:] == names


def test_key_for_a_client(c):
    secret = c.dir / "odd"
    secret.write_text("it's $odd `really`\n")
    said = kofn(c, "key", "create", "root", "--for", "env", "--access-key", "ODD", "--secret-file", secret)
    script = said.stdout + 'curl -fsS -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "$AWS_ENDPOINT_URL"'
    assert b"ListAllMyBuckets" in subprocess.check_output(["sh", "-ec", script])
    (c.dir / "aws").symlink_to("/bin/echo")
    asked = subprocess.check_output(["/bin/sh", "-ec", said.stdout + "aws s3 ls"], env={"PATH": str(c.dir)}, text=True)
    assert asked == f"--endpoint-url={c.hosts[0].s3} s3 ls\n"
    for client, section, names in (("aws", "profile kofn", "aws_access_key_id aws_secret_access_key endpoint_url"),
                                   ("rclone", "kofn", "access_key_id secret_access_key endpoint")):
        file = configparser.ConfigParser()
        file.read_string(kofn(c, "key", "create", "root", "--for", client, "--endpoint", "https://s3.test").stdout)
        key, secret_key, endpoint = (file[section][name] for name in names.split())
        basic = base64.b64encode(f"{key}:{secret_key}".encode()).decode()
        expect(c.request("GET", "/", headers={"Authorization": f"Basic {basic}"}), 200)
        assert (endpoint, file[section]["region"]) == ("https://s3.test", "us-east-1")
    keys = kofn(c, "key", "list")
    for wrong in (["--for", "s3cmd"], ["--for", "aws", "--json"], ["--for", "aws", "--endpoint", "s3.test"]):
        kofn(c, "key", "create", "root", *wrong, ends=2)
    assert kofn(c, "key", "list") == keys


def test_lists_of_users_and_keys(c):
    kofn(c, "user", "add", "viewer")
    kofn(c, "key", "create", "viewer")
    assert kofn(c, "key", "list", "--user", "viewer").split()[1:4] == ["viewer", "enabled", "readwrite"]
    kofn(c, "policy", "attach", "readonly", "--user", "viewer")
    assert kofn(c, "key", "list", "--user", "viewer").split()[1:4] == ["viewer", "enabled", "inherited"]
    for noun in "user", "key":
        assert "STATE" not in kofn(c, noun, "list")
        screen, terminal = os.openpty()
        with open(screen) as shown, open(terminal, "w") as out:
            subprocess.run([c.binary, noun, "list", c.hosts[0].admin], stdout=out, check=True)
            assert "STATE" in shown.readline()
