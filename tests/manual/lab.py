"""lab.py: machines on which the manual's examples run, and the record of the examples that have run.

A machine is a network, a hostname and a set of mounts of its own, on which the real program runs as the user kofn.
stand_ins.py takes the part of apt and systemctl.
"""
import os
import pathlib
import re
import subprocess
import tempfile

from blocks import DOCS, examples, with_token

WAIT_S = 120
OBJECTS = 'curl -fsS --retry 5 -u "KOFNROOT:$(kofn config get users.root.secret_key)" http://127.0.0.1:9000/photos'
PUT, READ = f"{OBJECTS}/first -T /usr/bin/curl", f"{OBJECTS}/first | cmp - /usr/bin/curl"
# The root disk is a tmpfs below overlays, because kofn formats no drive on a tmpfs itself. The overlays may hide the
# checkout, so its .cache, which holds the venv, is mounted again.
BOOT = """mount -t tmpfs -o size=2g none "$1"; cd "$1"; mkdir -p empty cache "$4"; mount --bind "$4" cache
          for dir in etc var/lib var/log srv mnt; do
            mkdir -p upper/$dir work/$dir
            lower=$([ $dir = etc ] && echo /etc || echo empty)
            mount -t overlay -o lowerdir=$lower,upperdir=upper/$dir,workdir=work/$dir none /$dir
          done
          mkdir -p "$4"; mount --bind cache "$4"
          rm -rf /etc/kofn /etc/hosts; echo "$3" >/etc/hosts; hostname "$2"; echo up; exec cat"""

done = set()  # the examples that were run, or named as skipped


class Machine:
    def __init__(self, work, prefix, name, hosts):
        self.name = name
        self.dir = pathlib.Path(tempfile.mkdtemp(dir=work))
        self.dir.chmod(0o755)
        (self.dir / "root-disk").mkdir()
        self.holder = subprocess.Popen([*prefix, "unshare", "--mount", "--uts", "sh", "-ec", BOOT, "sh",
                                        self.dir / "root-disk", name, hosts, DOCS.parent / ".cache"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline() == b"up\n"
        self.env = {"PATH": f"{work}/bin:{os.environ['PATH']}", "HOME": self.dir, "AWS_EC2_METADATA_DISABLED": "true"}

    def sh(self, script, typed="", check=True):
        said = subprocess.run(["timeout", str(WAIT_S), "nsenter", "--mount", "--uts", "--net", f"-t{self.holder.pid}",
                               "bash", "-euo", "pipefail", "-c", f"cd\n{script}"], env=self.env, input=typed, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if said.returncode and check:
            log = self.sh("tail -n 20 /var/log/journal", check=False)
            raise AssertionError(f"on {self.name}:\n{script}\nstatus {said.returncode}:\n{said.stdout[-4000:]}\n{log}")
        return None if said.returncode else said.stdout

    def wait(self, condition):
        self.sh(f"until {condition}; do sleep 0.2; done")

    def new_disk(self, path="/srv/kofn"):
        self.sh(f"mkdir -p {path}; mount --bind $(mktemp -d -p .) {path}; chmod 755 {path}")
        return self

    def carry(self, folder, other):
        """Takes a folder to another machine, as an operator takes a disk or a saved copy there."""
        source = self.sh(f"realpath {folder}").strip()
        subprocess.run(["cp", "-a", "--sparse=always", f"/proc/{self.holder.pid}/root{source}", other.dir], check=True)


class Lab(dict):
    """The machines of one scene by their names, by which they also reach each other."""

    def __init__(self, work, net, indexes):
        self.work, self.net, self.indexes = work, net, indexes
        self.followed, self.printed = [], ""

    def __missing__(self, name):
        # Debian gives a machine's own name a loopback address.
        addresses = {other: self.net.addresses[i] for other, i in self.indexes.items()} | {name: "127.0.1.1"}
        hosts = "127.0.0.1 localhost\n" + "\n".join(f"{address} {other}" for other, address in addresses.items())
        self[name] = Machine(self.work, self.net.prefixes[self.indexes[name]], name, hosts).new_disk()
        return self[name]

    def follow(self, *texts, typed="", on=None):
        """Runs each example on the machines that its first line names, and returns what the last one has printed."""
        for text in texts:
            self.followed.append(text)
            for name in on or re.findall(r"n\d|main|backup|spare", re.match(r"# on (.*)", text)[1]):
                said = self[name].sh(with_token(text, name, self.printed), typed)
                self.printed += said
        return said

    def single_host(self, name):
        self[name].sh(f"apt install -y ./kofn.deb curl; kofn init --start {name} /srv/kofn/d{{1..3}}; "
                      "until kofn ready write; do sleep 0.2; done")
        return self[name]


def take(page, title=None, begins=""):
    found = [text for text in examples(page, title) if text.startswith(begins)]
    done.update((page, text) for text in found)
    return found


def site_file(printed):
    """Returns what an operator marks on the screen: all after the command's last sentence."""
    return printed.partition("kofn site connect backup")[2].partition("\n")[2]
