"""test_import_again.py: repeating an import repairs the rights that a release with rewritten policies has set up."""
import os
import shutil
import subprocess
import sys

import real_minio
import release
from evaluation import on
from policies import allow, policy
from program import kofn
from scratch import scratch
from upgrading import install, start, wait_for_todays_level
from wire import expect, running


def fill(minio):
    for path in ("/drop", "/drop/a", "/box", "/box/a"):
        minio.ask("PUT", path)
    minio.ask("PUT", "/drop?policy", policy(on(allow, "s3:*", "drop/*", Principal="*")))
    for name, rights in (("reader", "readonly"), ("member", "readwrite"), ("app", [on(allow, "s3:*", "box/*")])):
        minio.add_user(name, rights)
    minio.add_user("maker", "readwrite")
    minio.add_user("writeonly", [on(allow, "s3:GetObject", "drop/*")])  # It overrides the built-in policy.
    minio.mc("admin", "group", "add", "m", "paused", "member")
    minio.mc("admin", "group", "disable", "m", "paused")
    limit = minio.work / "limit.json"
    limit.write_text(policy(on(allow, "s3:GetObject", "box/*")))
    minio.mc("admin", "user", "svcacct", "add", "m", "app", "--policy", limit)


def check_repair(minio, has_state):
    with running("1 host", binary=release.BINARY) as c:
        assert "readonly-minio" in minio.import_into(c)
        assert "DISABLED" in kofn(c, "user", "list")
        assert real_minio.request(c.hosts[0].s3_port, ("maker", real_minio.SECRET), "PUT", "/made")[0] == 200
        install(c, c.hosts[0], release.TODAY)
        start(c, c.hosts[0])
        wait_for_todays_level(c)
        if not has_state:
            shutil.rmtree(minio.work / ".local/state/kofn")
        assert "without a key: the source denies it (403), and kofn allows" in minio.import_into(c, "--verify", ends=1)
        expect(c.put("box", "upload", b"x", headers={"x-amz-acl": "public-read"}), 200)
        if has_state:
            assert "deleted policy readonly-minio" in minio.import_into(c)
        else:
            for _ in range(2):
                assert "--plan --force lists what would change" in minio.import_into(c, ends=1)
            minio.import_into(c, "--force")
        for path in ("/drop", "/box/upload"):
            expect(c.request("GET", path, auth=False), 403)
        expect(c.delete("box", "upload"), 204)
        users = kofn(c, "user", "list")
        assert "only-minio" not in users and "DISABLED" not in users, users
        assert "`kofn bucket set made --dialect minio`" in minio.import_into(c, "--verify")
        kofn(c, "bucket", "set", "made", "--dialect", "minio")
        assert "Nothing differs" in minio.import_into(c, "--verify")


def main():
    if sys.argv[1:] == ["inside"]:
        with scratch() as work, real_minio.started(work) as minio:
            fill(minio)
            for has_state in (True, False):
                check_repair(minio, has_state)
        return 0
    unshare = ["unshare", *["--map-root-user"] * bool(os.geteuid()), "--net"]
    if not (shutil.which("minio") and shutil.which("mc")) or subprocess.run([*unshare, "true"]).returncode:
        print("skipped: this test needs minio and mc in PATH, and a network namespace")
        return release.SKIPPED
    release.build()
    return subprocess.run([*unshare, sys.executable, __file__, "inside"]).returncode


if __name__ == "__main__":
    sys.exit(main())
