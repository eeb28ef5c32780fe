"""test_package.py: follows the pages that install kofn on clean Debian systems, and then the life of the package.

It tests what cpack makes of build/. With --all, each release clones the last commit and runs `./run install`,
builds it a second time for comparison, and runs the package for arm64 under emulation.
"""
import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import platform
import re
import shutil
import sys

import contents
from machines import SUITES, Machine, Root, Skip, minimal_system, run, workplace

SOURCE = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(SOURCE / "tests/proof"))
sys.path.append(str(SOURCE / "tests/manual"))
import netns  # noqa: E402
from blocks import examples, with_token  # noqa: E402

INSTALL, = examples("start/install.md", "One machine")
FIRST_BUCKET, = examples("start/first-bucket.md", "With curl")
BUILD_S = 3600
READ = 'curl -fsS -u "KOFNROOT:$(cat /etc/kofn/root.key)" http://127.0.0.1:9000/photos/first | cmp - /usr/bin/curl'


def say(release, text):
    print(f"Debian {release}: {text}", flush=True)


def unit(m, name):
    return m.sh(f"systemctl show --value -p {name} kofn").strip()


# ---- with the network: the packages and the roots ----

def from_git(work, release):
    """Returns the layers of a system on which `./run install` has run, and the package that it made."""
    deb = work / f"{release}.deb"
    with Root(work, [minimal_system(release)]) as root:
        run("git", "clone", "-q", "--bare", "--depth=1", SOURCE.as_uri(), root.path / "opt/kofn.git")
        run(SOURCE / "config/package/local_settings.sh", root.path)
        root.sh("apt-get update; apt-get install -y --no-install-recommends git")
        root.sh("git clone file:///opt/kofn.git; cd kofn; ./run install", BUILD_S)
        shutil.copy(next(root.path.glob("root/kofn/build-package/*/kofn.deb")), deb)
        say(release, "git clone and ./run install")
        root.sh("""umask 077; git clone file:///opt/kofn.git '/tmp/second one'; cd '/tmp/second one'
                   TZ=XYZ-9 LC_ALL=C.UTF-8 ./run package
                   cmp build-package/*/kofn.deb ~/kofn/build-package/*/kofn.deb
                   rm -r ~/kofn "$PWD" """, BUILD_S)
    say(release, "a build with another path, time, zone and umask has the same bytes")
    return root.layers, deb


def with_download(work, release, deb, more=""):
    """Returns the layers of a clean system that has kofn.deb, and what that needs in apt's cache."""
    with Root(work, [minimal_system(release)]) as root:
        shutil.copy(deb, root.path / "root/kofn.deb")
        root.sh(f"""dpkg --add-architecture "$(dpkg-deb -f kofn.deb Architecture)"
                    apt-get update; apt-get install -y --download-only ./kofn.deb curl {more}""")
    return root.layers


def prepare(work, release, whole):
    """Returns the scenes to play, each with the layers of its machines."""
    scenes, deb = [], work / "kofn.deb"
    if whole:
        layers, deb = from_git(work, release)
        scenes.append((installed_from_git, 1, layers))
    if whole and platform.machine() == "x86_64":
        run(SOURCE / "run", "package", "arm64", release, timeout=BUILD_S)
        foreign = SOURCE / f"build-package/{release}-arm64/kofn.deb"
        scenes.append((arm64, 1, with_download(work, release, foreign, "qemu-user")))
    contents.check(deb, work / f"contents-{release}")
    if whole:  # Otherwise the package holds the program of build/.
        contents.hardening(work / f"contents-{release}/usr/bin/kofn")
    say(release, "man pages, completion and SBOM")
    layers = with_download(work, release, deb)
    if not whole:
        scenes.append((without_package, 1, layers))
    return [(one_machine, 1, layers), (three_machines, 3, layers), *scenes]


# ---- without it: the machines ----

def service(m):
    pid = unit(m, "MainPID")
    assert m.sh(f"stat -c %U /proc/{pid}") == "kofn\n"
    assert re.search(r"NoNewPrivs:\s1\nSeccomp:\s2", m.sh(f"cat /proc/{pid}/status"))
    assert unit(m, "StatusText") == "serving S3 on 127.0.0.1:9000"
    assert m.sh("systemd-analyze verify --man=no kofn.service") == ""
    m.sh("systemd-analyze security --threshold=20 kofn; kofn user add anna; systemctl reload kofn; " + READ)
    m.sh("""echo 'colour: red' >>/etc/kofn/kofn.yaml
            if systemctl reload kofn; then exit 1; fi
            sed -i '$d' /etc/kofn/kofn.yaml; systemctl reload kofn""")
    assert unit(m, "MainPID") == pid
    assert m.sh("cat /etc/kofn/root.key").strip() not in m.sh("journalctl")
    assert m.sh("stat -c %a:%G /etc/kofn /etc/kofn/{root.key,secret}").split() == ["750:kofn", "640:kofn", "640:kofn"]


def override(m, text):
    m.sh(f"""mkdir -p /etc/systemd/system/kofn.service.d
             echo '{text}' >/etc/systemd/system/kofn.service.d/override.conf
             systemctl daemon-reload; systemctl reset-failed; systemctl restart kofn""")


def watchdog(m):
    override(m, "[Service]\nWatchdogSec=12s")
    m.sh("sleep 14")
    assert unit(m, "NRestarts") == "0"
    m.sh(f"""kill -STOP {unit(m, "MainPID")}
             until systemctl show -p NRestarts kofn | grep =1 && kofn ready read; do sleep 0.5; done; {READ}""")
    assert "Watchdog timeout" in m.sh("journalctl -u kofn")
    override(m, "")


def removal(m):
    pid = unit(m, "MainPID")
    m.sh("echo '# mine' >>/etc/kofn/kofn.yaml; dpkg -i kofn.deb; " + READ)
    assert unit(m, "MainPID") != pid, "an upgrade restarts the host"
    m.sh("apt remove -y kofn; test ! -e /usr/bin/kofn")
    assert unit(m, "MainPID") == "0"
    m.sh("dpkg -i kofn.deb; grep '# mine' /etc/kofn/kofn.yaml; systemctl start kofn; " + READ)
    m.sh("apt purge -y kofn; grep '# mine' /etc/kofn/kofn.yaml.kept; dpkg -i kofn.deb; systemctl start kofn; " + READ)
    for answer, test in (("no", "-e"), ("yes", "! -e")):
        asked = m.sh(f"dpkg -i kofn.deb; echo {answer} | DEBIAN_FRONTEND=teletype script -qec 'dpkg -P kofn' /dev/null")
        assert "Delete kofn's data and keys?" in asked, asked
        m.sh(f"test {test} /var/lib/kofn/drives; test {test} /etc/kofn/root.key")


def drives_elsewhere(m):
    m.sh("""dpkg -i kofn.deb; install -d -o kofn /tank/d{1,2,3}
            sed -i s,/var/lib/kofn/drives,/tank, /etc/kofn/kofn.yaml
            systemctl reset-failed; ! systemctl start kofn""")
    assert (unit(m, "ActiveState"), unit(m, "ExecMainStatus")) == ("failed", "2")
    assert "`systemctl edit kofn`" in m.sh("journalctl --sync; journalctl -u kofn")
    override(m, examples("run/service.md", "The service")[0])
    m.sh("kofn ready write")


def one_machine(m):
    """one machine; sandbox, watchdog, upgrade, removal and purge"""
    m.sh(INSTALL + FIRST_BUCKET)
    for check in (service, watchdog, removal, drives_elsewhere):
        check(m)


def three_machines(*machines):
    """three machines; the object is read with one off, which then boots and serves"""
    printed = ""
    for block in examples("deploy/three-hosts.md"):
        named = [m for m in machines if m.name in block.splitlines()[0]]
        assert named, block
        for m in named:
            said = m.sh(with_token(block, m.name, printed))
            printed += said
            if "poweroff" in block:
                m.wait_off()
    assert re.search(r"^n1 +DOWN$", said, re.M), said
    machines[0].boot()
    read = READ.replace("cat /etc/kofn/root.key", "kofn config get users.root.secret_key")
    machines[0].sh("until kofn ready write; do sleep 0.5; done; " + read)


def installed_from_git(m):
    """one machine after ./run install, without its checkout"""
    m.sh(INSTALL.partition("\n")[2] + FIRST_BUCKET)
    service(m)


def without_package(m):
    """one machine after cmake --install"""
    m.sh('apt-get satisfy -y "$(dpkg-deb -f kofn.deb Depends)" curl')
    run("env", f"DESTDIR={m.path}", "cmake", "--install", SOURCE / "build")
    steps = INSTALL.partition("\n")[2] + FIRST_BUCKET
    m.sh("/usr/local/share/kofn/setup.sh; test -s /usr/local/share/man/man1/kofn.1.gz\n" + steps)


def arm64(m):
    """the package for arm64 installs, stores and reads under emulation"""
    m.sh("apt install -y --no-install-recommends ./kofn.deb curl qemu-user")
    # The emulator writes code, and that of Debian 12 cannot map an index of the default size.
    override(m, "[Service]\nMemoryDenyWriteExecute=no\nEnvironment=KOFN_DRIVE_INDEX_MAP_BYTES=64MiB\nExecStart=\n"
                "ExecStart=qemu-aarch64 /usr/bin/kofn server --config /etc/kofn/kofn.yaml")
    m.sh('kofn() { qemu-aarch64 /usr/bin/kofn "$@"; }\n' + FIRST_BUCKET + "kofn status")


def play(work, plans):
    why = netns.enter()
    if why:
        raise Skip(why)
    with contextlib.closing(netns.Net(3)) as net:
        for release, scenes in plans.items():
            for scene, count, layers in scenes:
                with contextlib.ExitStack() as stack:
                    scene(*[stack.enter_context(Machine(work, layers, net, i)) for i in range(count)])
                say(release, scene.__doc__)


def main():
    parser = argparse.ArgumentParser(prog="./run package-test", description=__doc__)
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--release", choices=SUITES)
    args = parser.parse_args()
    releases = [args.release] if args.release else list(SUITES)
    os.umask(0o022)
    with workplace() as work:
        if not args.all:
            run("cpack", "-B", work, cwd=SOURCE / "build")
            if "12" in releases and platform.freedesktop_os_release().get("VERSION_ID") != "12":
                print("skipped: Debian 12 cannot run what this system builds; --all builds for it")
                releases.remove("12")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            plans = dict(pool.map(lambda release: (release, prepare(work, release, args.all)), releases))
        play(work, plans)


if __name__ == "__main__":
    try:
        main()
    except Skip as reason:
        print(reason)
        sys.exit(77)
