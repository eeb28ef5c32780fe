"""test_key_file.py: a key's file may have an ACL for the service, as systemd's LoadCredential gives it."""
import os
import pathlib
import struct
import subprocess

import pytest

from cluster import Cluster
from program import kofn

OWNER, USER, OWNING_GROUP, GROUP, MASK, OTHERS, READ = 1, 2, 4, 8, 16, 32, 4


@pytest.mark.unshare("--mount")
def test_acl_of_key_file(work):
    c = Cluster(work / "c", hosts=1, drives_per_host=3, cipher_keys=["one"])
    key = c.cipher_key("one")

    def accepted(user, group=0, others=0, more=()):
        entries = [(OWNER, READ, -1), (USER, READ, user), *more, (OWNING_GROUP, group, -1), (MASK, READ, -1),
                   (OTHERS, others, -1)]
        packed = b"".join(struct.pack("<HHi", *entry) for entry in sorted(entries))
        os.setxattr(key, "system.posix_acl_access", struct.pack("<I", 2) + packed)
        return passes()

    def passes():
        said = kofn("config", "check", c.hosts[0].config, ends=None)
        assert said.returncode == 0 or "can read it" in said, said
        return said.returncode == 0

    me = os.geteuid()
    assert accepted(me)
    assert not accepted(me, group=READ) and not accepted(me, others=READ)
    assert not accepted(me, more=[(GROUP, READ, os.getegid())])
    if pathlib.Path("/proc/self/uid_map").read_text().split()[2] != "1":  # A namespace may have no second user.
        assert not accepted(me, more=[(USER, READ, 4711)]) and not accepted(4711)
        subprocess.run(["mount", "--bind", "-o", "ro", key, key], check=True)
        assert passes(), "root's commands must read the service's credential"
        subprocess.run(["umount", key], check=True)
