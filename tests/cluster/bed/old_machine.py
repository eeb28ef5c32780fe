"""old_machine.py: command prefixes that imitate the oldest supported kernel and CPU, and a workload to run on them."""
import base64
import hashlib
import platform
import random
import sys

from checksums import ALGORITHMS
from cluster import BINARY, Cluster, sha256
from heal_bed import SIZES, B, Store, each
from wire import expect

# Linux numbers its system calls in the order of their introduction. These are the last ones of 3.17.
LAST_CALL = {"x86_64": 320, "aarch64": 279}[platform.machine()]
KERNEL = ["setarch", "--uname-2.6", sys.executable, "-c", f"""
import ctypes, errno, os, struct, sys
LOAD, JUMP_IF_ABOVE, RETURN, FAIL, ALLOW = 0x20, 0x25, 6, 0x50000, 0x7fff0000
PR_SET_NO_NEW_PRIVS, PR_SET_SECCOMP, MODE_FILTER = 38, 22, 2
rules = (LOAD, 0, 0, 0), (JUMP_IF_ABOVE, 0, 1, {LAST_CALL}), (RETURN, 0, 0, FAIL | errno.ENOSYS), (RETURN, 0, 0, ALLOW)
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
prctl = ctypes.CDLL(None).prctl
assert prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
assert prctl(PR_SET_SECCOMP, MODE_FILTER, struct.pack("HP", len(rules), ctypes.addressof(code)), 0, 0) == 0
os.execvp(sys.argv[1], sys.argv[1:])
"""]
CPUS = {"x86_64": ["qemu-x86_64-static", "-cpu", "qemu64,-pni,-cx16,-lahf-lm"],
        "aarch64": ["qemu-aarch64-static", "-cpu", "cortex-a53"]}


def exercise(directory, prefix, binary=BINARY):
    """Uses all code that has vector kernels: erasure coding, checksums, parallel hashing, TLS and encryption."""
    with Cluster(directory, 3, 2, "4+2", binary, prefixes=[prefix] * 3, tls=True, cipher_keys=["key"],
                 settings="index_map_bytes: 64MiB") as c:
        c.start().make_bucket(B)
        store, body = Store(c), random.randbytes(2_000_000)
        store.fill("plain", len(SIZES), SIZES)
        store.put("encrypted", 700_000, headers={"x-amz-server-side-encryption": "AES256"})
        store.complete(*store.begin("parts", [300_000]))
        for name, compute in ALGORITHMS.items():
            header = {f"x-amz-checksum-{name.lower()}": base64.b64encode(compute(body[:20_000])).decode()}
            expect(c.put(B, name, body[:20_000], headers=header), 200)
        for answer in each(lambda i: c.put(B, f"p{i}", body, headers={"x-amz-content-sha256": sha256(body)}), range(8)):
            assert expect(answer, 200).headers["ETag"].strip('"') == hashlib.md5(body).hexdigest()
        store.check_without(c.hosts[2])
        store.check()
        assert c.stop() == [0, 0, 0]
