"""empty_root.py ARCHIVE DIRECTORY MACHINE: runs an archive in a chroot that has nothing else but /proc.

test_dist.py starts it in new user, mount, network and PID namespaces. MACHINE is the archive's `uname -m`.
"""
import json
import os
import pathlib
import platform
import shlex
import shutil
import subprocess
import sys

from machines import run

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "cluster/bed"))
import old_machine
import sites
from cluster import Cluster
from wire import expect

BENCH = "--hosts 3 --drives 1 --pool reed_sol_van:2+1 --kernels none -w put -s 4096 -n 4 --passes 1 -r 1".split()


def emulate(machine, program):
    """Has the kernel start programs of another architecture in QEMU, within this user namespace only."""
    emulator, _, os.environ["QEMU_CPU"] = old_machine.CPUS[machine]
    if subprocess.run(["mount", "-t", "binfmt_misc", "none", "/proc/sys/fs/binfmt_misc"]).returncode:
        print(f"skipped: the archive for {machine}, because this kernel has no binfmt_misc for user namespaces")
        sys.exit()
    elf_type_and_machine = "".join(f"\\x{byte:02x}" for byte in program.read_bytes()[16:20])
    pathlib.Path("/proc/sys/fs/binfmt_misc/register").write_text(
        f":kofn:M:16:{elf_type_and_machine}::{shutil.which(emulator)}:F")


def bind(path, root):
    inside = root / str(path).lstrip("/")
    inside.parent.mkdir(parents=True, exist_ok=True)
    inside.mkdir() if os.path.isdir(path) else inside.touch()
    run("mount", "--rbind", path, inside)


def check_files(top):
    sbom = json.loads((top / "share/doc/kofn/kofn.spdx.json").read_text())
    licences = {file.name for file in (top / "share/licenses").iterdir() if file.stat().st_size}
    assert licences == {package["name"] for package in sbom["packages"]} - {"kofn", "gcc"} and "libc6" in licences
    assert (top / "share/common-licenses/LGPL-2.1").exists()


def check_https(data, root, program):
    """Replicates to a name from /etc/hosts and to one from DNS, with the files of a Fedora system."""
    chroot = ["chroot", str(root)]
    options = {"hosts": 1, "drives_per_host": 3, "binary": program, "prefixes": [chroot],
               "settings": "index_map_bytes: 64MiB"}
    with Cluster(data / "near", **options) as near, Cluster(data / "far", tls=True, **options) as far:
        run(*chroot, program, "cert", "self-signed", "--dir", data / "cert", "127.0.0.1", "files.test", "dns.test")
        shutil.copytree(data / "cert", far.dir, dirs_exist_ok=True)
        (root / "etc/pki/tls/certs").mkdir(parents=True)
        shutil.copy(far.ca_file, root / "etc/pki/tls/certs/ca-bundle.crt")
        (root / "etc/nsswitch.conf").write_text("hosts: files myhostname resolve [!UNAVAIL=return] dns\n")
        (root / "etc/hosts").write_text("127.0.0.1 files.test\n")
        (root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        names = ("files", "dns")
        sites.add_remotes(near, *(sites.remote(n, far, url=f"https://{n}.test:{far.hosts[0].s3_port}") for n in names))
        far.start()
        admin = near.start().hosts[0].admin.removeprefix("http://")
        assert pathlib.Path(f"/proc/{near.hosts[0].pid}/comm").read_text() == "kofn\n"
        for name in names:
            near.make_bucket(name)
            expect(near.put(name, "key", b"replicated"), 200)
            run(*chroot, program, "replicate", "add", name, f"{name}/{name}", admin)
            run(*chroot, program, "replicate", "wait", name, admin)
            assert far.get(name, "key").body == b"replicated"


def main(archive, work, machine):
    root, data, place = (pathlib.Path(work, name) for name in ("root", "data", "any: place"))
    for folder in (root, data, place):
        folder.mkdir()
    for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
        os.environ.pop(name, None)
    run("ip", "link", "set", "lo", "up")
    subprocess.Popen(["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/test/",
                      "--host-record=dns.test,127.0.0.1"], stderr=subprocess.DEVNULL)  # It ends with the namespace.
    run("tar", "-xf", archive, "-C", place)
    top, = place.iterdir()
    check_files(top)
    program, chroot, native = top / "bin/kofn", ["chroot", str(root)], machine == platform.machine()
    if not native:
        emulate(machine, program)
    bind(place, root)
    bind(data, root)
    (root / "link").symlink_to(program)
    shutil.copy(program, root / "copy")
    copy = subprocess.run([*chroot, "/copy", "version"], capture_output=True, text=True)
    assert copy.returncode == 2 and "symbolic link" in copy.stderr, copy

    run(*chroot, "/link", "version")
    bind("/proc", root)
    Cluster.peer_timeout = "20s"
    old_machine.exercise(data / "cluster", old_machine.KERNEL * native + chroot, program)
    if native:
        run(*chroot, "/link", "bench", "system", "--dir", data, *BENCH)
        run(*chroot, "/link", "bench", "codec", "--plugin", "isal-direct", "-s", "4096", "-i", "10")
        # QEMU would not emulate what the launcher executes, so the shell replaces the launcher ($0) with that.
        loader = [*old_machine.CPUS[machine], f"{top}/lib/kofn", "--library-path", "$ORIGIN/../lib",
                  f"{top}/libexec/kofn"]
        old_machine.exercise(data / "old-cpu", ["sh", "-c", f'exec {shlex.join(loader)} "$@"'], program)
    check_https(data, root, program)
    # `kofn init` replaces the sample configuration without asking, if it finds that in the archive.
    shutil.copy(top / "share/kofn/kofn.yaml", data)
    run(*chroot, "/link", "init", "--dir", data, "n1", "n2", "n3", "/srv/d1")
    print(f"{top.name} works in an empty chroot")


if __name__ == "__main__":
    main(*sys.argv[1:])
