"""machines.py: clean Debian systems that boot their own systemd, as containers of systemd-nspawn.

A root is a stack of overlays on a cached minimal system. The mounts live in a namespace of this process, and so end
with it. A booted machine is in the test's own network, and cannot reach anything but the other machines.
"""
import contextlib
import ctypes
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

SUITES = {"12": "bookworm", "13": "trixie"}
CACHE = pathlib.Path("/var/tmp/kofn-roots")
CLONE_NEWNS, CLONE_NEWCGROUP = 0x20000, 0x2000000
WAIT_S = 300
ENV = ["env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"]
SHELL = [*ENV, "bash", "-euo", "pipefail", "-c"]


class Skip(Exception):
    """This machine cannot run the test."""


def run(*args, timeout=WAIT_S, **kw):
    done = subprocess.run(args, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=timeout, **kw)
    assert done.returncode == 0, f"{args[-1]}\nexit status {done.returncode}:\n{done.stdout[-5000:]}"
    return done.stdout


@contextlib.contextmanager
def workplace():
    """Yields a directory for roots. Debian 13's systemd needs cgroups of version 2, whichever the machine uses."""
    missing = [tool for tool in ("mmdebstrap", "systemd-nspawn", "file") if not shutil.which(tool)]
    if missing:
        raise Skip(f"there is no {', '.join(missing)}")
    if os.geteuid() != 0 or ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWCGROUP) != 0:
        raise Skip("it needs root, and the right to make namespaces")
    run("mount", "--make-rprivate", "/")
    run("mount", "-t", "tmpfs", "none", "/sys/fs/cgroup")
    run("mount", "-t", "cgroup2", "none", "/sys/fs/cgroup")
    with tempfile.TemporaryDirectory(prefix="kofn-package-", dir="/var/tmp") as work:
        yield pathlib.Path(work)


def minimal_system(release):
    """Returns what a new server has: apt, systemd and ssh."""
    path = CACHE / SUITES[release]
    if not path.exists():
        CACHE.mkdir(mode=0o755, exist_ok=True)
        new = path.with_suffix(f".{os.getpid()}")
        run("mmdebstrap", "--variant=apt", "--include=systemd-sysv,dbus,openssh-server", "--dpkgopt=force-unsafe-io",
            "--skip=cleanup/apt/lists", SUITES[release], new, timeout=1200)
        new.rename(path)
    return path


class Root:
    """A writable layer on the directories `below`. After its `with`, other roots may be stacked on `layers`."""

    def __init__(self, work, below):
        self.dir = pathlib.Path(tempfile.mkdtemp(dir=work))
        self.path, self.layers = self.dir / "root", [self.dir / "upper", *below]

    def __enter__(self):
        for name in ("root", "upper", "work", "srv"):
            (self.dir / name).mkdir()
        lower = ":".join(map(str, self.layers[1:]))
        run("mount", "-t", "overlay", "-o", f"lowerdir={lower},upperdir={self.layers[0]},workdir={self.dir}/work",
            "none", self.path)
        return self

    def __exit__(self, *_):
        run("umount", self.path)

    def sh(self, script, timeout=WAIT_S):
        """Runs a script in the root without booting it."""
        return run("unshare", "--pid", "--kill-child", "--mount-proc", f"--root={self.path}", *SHELL, f"cd\n{script}",
                   timeout=timeout)


class Machine(Root):
    def __init__(self, work, below, net, index):
        super().__init__(work, below)
        self.name, self.net, self.index = f"n{index + 1}", net, index
        self.cgroup = pathlib.Path("/sys/fs/cgroup", f"kofn-{self.dir.name}")

    def __enter__(self):
        super().__enter__()
        (self.path / "etc/hostname").write_text(self.name + "\n")
        (self.path / "etc/resolv.conf").write_text("")
        (self.path / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {self.name}\n" + "".join(
            f"{address} n{i + 1}\n" for i, address in enumerate(self.net.addresses) if i != self.index))
        self.boot()
        return self

    def boot(self):
        self.cgroup.mkdir()
        self.init = None
        with open(self.dir / "console", "ab") as console:
            self.process = subprocess.Popen(
                ["sh", "-c", f'echo $$ >{self.cgroup}/cgroup.procs && exec "$@"', "sh", *self.net.prefixes[self.index],
                 "systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--resolv-conf=off", "--link-journal=no",
                 f"--machine={self.cgroup.name.replace('_', '0')}", f"--hostname={self.name}",
                 f"--bind={self.dir}/srv:/srv/kofn", "-D", self.path],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def wait_booted(self):
        end, procs = time.monotonic() + WAIT_S, self.cgroup / "payload/init.scope/cgroup.procs"
        while not self.init:
            assert self.process.poll() is None and time.monotonic() < end, (self.dir / "console").read_text()
            time.sleep(0.1)
            with contextlib.suppress(OSError, IndexError):
                self.init = procs.read_text().split()[0]
        self.sh("until systemctl is-active multi-user.target; do sleep 0.2; done")

    def sh(self, script, timeout=WAIT_S):
        if not self.init:
            self.wait_booted()
        return run("nsenter", "--all", "--target", self.init, *SHELL, f"cd\n{script}", timeout=timeout)

    def wait_off(self):
        self.process.wait(WAIT_S)
        for folder, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(folder)

    def __exit__(self, kind, *_):
        if self.process.poll() is None and self.init:
            if kind:
                print(self.sh("journalctl -u kofn -n 30 --no-pager"))
            os.kill(int(self.init), signal.SIGKILL)
        else:
            self.process.terminate()
        self.wait_off()
        super().__exit__()
