"""test_file_systems.py: no new drive on tmpfs unless it is allowed; warnings for tmpfs and overlayfs."""
import subprocess

import pytest

from cluster import Cluster
from scratch import scratch
from single import Single

ALLOW = "KOFN_DRIVE_ALLOW_ANY_FILESYSTEM"


def file_system(path):
    return subprocess.run(["stat", "-f", "-c", "%T", path], capture_output=True, text=True, check=False).stdout.strip()


def single(work, drives, **more):
    """A host with the default, which the other tests override."""
    host = Single(work, drives, {"KOFN_DRIVE_RESERVE_BYTES": "1MiB"}, **more)
    del host.env[ALLOW]
    return host


def refuses(host, env):
    try:
        assert host.start(env).process.wait(60) == 2, host.log_text()
    finally:
        host.kill()
    assert "is on tmpfs" in host.log_text() and "drive.allow_any_filesystem" in host.log_text(), host.log_text()
    assert not any(any(d.iterdir()) for d in host.drives)


def warns(host, name):
    host.log.unlink(missing_ok=True)
    with host.running():
        assert f"{host.drives[-1]} is on {name}" in host.log_text(), host.log_text()
        status = subprocess.check_output([host.binary, "status", host.admin[7:]], text=True)
        assert f"WARNING: this drive is on {name}" in status, status
        return {d["path"]: d["filesystem_warning"] for d in host.admin_json("/admin/v1/status")["hosts"][0]["drives"]}


def test_tmpfs(work):
    if file_system("/dev/shm") != "tmpfs":
        pytest.skip("/dev/shm is not a tmpfs")
    with scratch("/dev/shm") as memory:
        drives = [work / "drive", memory / "drive"]
        for d in drives:
            d.mkdir()
        host = single(work, drives)
        refuses(host, host.env)
        host.env[ALLOW] = "true"
        warns(host, "tmpfs")
        warnings = warns(single(work, drives), "tmpfs")  # Drives that exist need no permission.
        if file_system(work) in ("ext2/ext3", "xfs", "btrfs"):
            assert warnings[str(drives[0])] == "", warnings
        # A member of a cluster refuses without waiting for the other hosts.
        refuses(Cluster(f"{memory}/cluster").hosts[1], {ALLOW: "false"})


def test_overlayfs(work):
    for name in ("lower", "upper", "work", "drive"):
        (work / name).mkdir()
    mount = 'mount -t overlay -o "lowerdir=$0/lower,upperdir=$0/upper,workdir=$0/work" overlay "$0/drive" && exec "$@"'
    front = [] if file_system(work) == "overlayfs" else ["unshare", "-rm", "sh", "-c", mount, str(work)]
    if subprocess.run([*front, "true"], check=False).returncode != 0:
        pytest.skip("this user cannot mount an overlayfs in a namespace of its own")
    for _ in range(2):
        warns(single(work, [work / "drive"], front=front), "overlayfs")
