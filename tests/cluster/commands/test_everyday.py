"""test_everyday.py: the commands that a new administrator tries first say what is the case."""
import json
import re
import subprocess

import pytest

from cluster import BINARY, free_ports
from program import kofn
from scratch import scratch
from wire import eventually, running


@pytest.fixture(scope="module")
def c():
    with running("1 host", cipher_keys=["main"]) as c:
        yield c


def test_bucket_info_shows_the_settings(c):
    statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::full/*"}
    full = {"versioning": "enabled", "object_lock": True, "retention": {"mode": "COMPLIANCE", "days": 3},
            "encryption": {"algorithm": "AES256"}, "policy": {"Version": "2012-10-17", "Statement": [statement]},
            "lifecycle": [{"prefix": "a\nb", "expire_days": 7}, {"noncurrent_days": 30}]}
    kofn(c, "catalog", "apply", "-", text=json.dumps({"buckets": {"full": full, "bare": {}}}))
    said = kofn(c, "bucket", "info", "full")
    for line in ("retention: .*COMPLIANCE", "encryption: .*AES256", r'lifecycle: .*"a\\nb"', " .*noncurrent_days: 30",
                 'policy: .*Effect: "Deny"', "replication: none"):
        assert re.search(f"^{line}", said, re.M), said
    assert json.loads(kofn(c, "bucket", "info", "full", "--json"))["settings"]["policy"] == full["policy"]
    assert "policy:      none" in kofn(c, "bucket", "info", "bare")


def test_the_key_of_a_disabled_user(c):
    kofn(c, "user", "create", "ben")
    kofn(c, "key", "add", "ben")
    kofn(c, "user", "disable", "ben")
    assert re.search("DISABLED.*its user is disabled  made", kofn(c, "key", "ls", "--user", "ben"))
    kofn(c, "user", "enable", "ben")
    assert " enabled " in kofn(c, "key", "ls", "--user", "ben")
    kofn(c, "user", "remove", "ben")
    assert " ben " not in kofn(c, "key", "ls")


def test_drives_and_heal(c):
    c.wait_whole()
    assert re.match(r"NAME .*\nn1 .*\n  n1/", kofn(c, "drive", "ls"))
    assert json.loads(kofn(c, "drive", "list", "--json"))["hosts"][0]["drives"]
    assert kofn(c, "heal", "status") == "every object has all its chunks\n"


def test_a_mistyped_command():
    for *args, meant in ("stauts", "status"), ("help", "users", "user"), ("ls", "bucket list"):
        assert f"Did you mean `kofn {meant}`?" in kofn(*args, ends=2).stderr
    assert "Did you mean" not in kofn("x" * 100, ends=2).stderr


def test_a_directory_too_few_or_too_many():
    with scratch() as work, (work / "log").open("w") as log:
        dirs = [work / f"d{n}" for n in (1, 2, 3, 4)]
        for one in dirs:
            one.mkdir()
        env = {f"KOFN_SERVER_{name}_LISTEN": f"127.0.0.1:{port}"
               for name, port in zip(("S3", "ADMIN", "CONSOLE"), free_ports(3), strict=True)}
        env["KOFN_SERVER_STATE_DIR"] = str(work / "state")
        env["KOFN_DRIVE_ALLOW_ANY_FILESYSTEM"] = "true"  # /tmp may be a tmpfs.
        with subprocess.Popen([BINARY, "server", *dirs[:3]], env=env, stdout=log, stderr=log) as host:
            try:
                eventually("the start",
                           lambda: not kofn("ready", "write", env["KOFN_SERVER_ADMIN_LISTEN"], ends=None).returncode)
            finally:
                host.terminate()
        for count, words in (2, "d3 is missing"), (4, "d4 is new"):
            said = kofn("server", *dirs[:count], env=env, ends=2).stderr
            assert f"{words}: this store has 3 directories, and the command names {count}" in said, said
            assert "technique" not in said
