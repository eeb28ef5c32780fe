"""Every refusal ends with what to type next, and every command of kofn that a message names exists."""
import functools
import json
import os
import pathlib
import re
import shlex
import signal
import socket

from cluster import SOURCE, Cluster, free_ports
from program import kofn


@functools.cache
def verbs(command):
    """Returns the words that may follow a command, or None if there is no such command."""
    return {c["name"]: c["verbs"] for c in json.loads(kofn("help", "--json").stdout)}.get(command)


def exists(command, verb):
    known = verbs(verb if command == "help" and verb else command)
    return known is not None and (not known or not verb or command == "help" or verb in known)


def test_misuse(work):
    leads_to("kofn help", "frob")
    for command in set(re.findall(r"^  ([a-z]+) ", kofn("help", ends=None).stdout, re.M)) - {"version"}:
        leads_to(f"kofn help {command}", command, "--frob")
    leads_to("kofn config fields", "config", "fields", "frob")
    assert kofn("config", "fields", "SHUTDOWN", ends=None).stdout.startswith("server.shutdown_grace: 30s\n")
    leads_to("namei -l missing.yaml", "cluster", "plan", "missing.yaml")
    leads_to("kofn help rescue", "rescue", work, "--to", work / "to")
    leads_to("kofn help bench", "bench", "codec", "--technique", "frob")
    assert kofn("cert", "self-signed", "--dir", work, ends=None).returncode == 0
    leads_to("kofn help cert", "cert", "self-signed", "--dir", work)


def leads_to(advice, *args, **env):
    """Runs a command that must fail. Its last line must name `advice`, which is run if it is a command of kofn."""
    done = kofn(*args, env=env, ends=None)
    assert done.returncode in (1, 2), done
    wanted = advice.split() if isinstance(advice, str) else list(map(str, advice))
    named = re.findall(r"`([^`]*)`", (done.stderr or done.stdout).splitlines()[-1])
    assert wanted in map(shlex.split, named), (wanted, done)
    if wanted[:2] == ["kofn", "help"] or wanted[:3] == ["kofn", "config", "fields"]:
        assert kofn(*wanted[1:], ends=None).returncode == 0, wanted


def test_configuration(work):
    file, key = work / "it's $(a) file", work / "cipher.key"
    key.write_text("0" * 64)
    key.chmod(0o644)
    base = 'hosts: [{id: a, address: "a:1", drives: [/d]}]\npools: [{name: p, k: 1, m: 0}]\n'
    for command in (("config", "check"), ("server", "--config")):
        leads_to(["namei", "-l", file], *command, file)
        leads_to("namei -l missing.yaml", *command, "missing.yaml")
        leads_to(["ls", "-A", work], *command, work)
        for text, advice in (("frob: 1", "kofn config fields"),
                             (f"cluster: {{secret_file: {work}/gone}}", ["namei", "-l", work / "gone"]),
                             (f"encryption: {{keys: [{{name: k, file: {key}}}]}}", ["chmod", "600", key])):
            file.write_text(base + text)
            leads_to(advice, *command, file)
        file.unlink()


def test_certificates(work):
    c = Cluster(work / "cluster", hosts=1, drives_per_host=3)
    host, gone = c.hosts[0], work / "it's gone"
    c.write_config(host)
    base = host.config.read_text()
    leads_to(["namei", "-l", gone], "config", "check", host.config,
             KOFN_SERVER_TLS_0_CERT_FILE=gone, KOFN_SERVER_TLS_0_KEY_FILE=gone)
    host.config.write_text(base + f'webhooks: [{{name: w, url: "https://localhost", ca_file: "{gone}"}}]')
    leads_to(["namei", "-l", gone], "config", "check", host.config)


def test_named_commands():
    assert exists("key", "rm") and not any([exists("key", "frob"), exists("frob", ""), exists("help", "frob")])
    missing = []
    for path in (p for top in ("config", "storage", "server") for p in (SOURCE / top).rglob("*.c")):
        code = re.sub(r'"\s*\n\s*"', "", re.sub(r"/\* .*?\*/", "", path.read_text(), flags=re.S))
        named = re.findall(r"(?:`|: )kofn ([a-z]+) ?([a-z][a-z-]*)?", code)
        missing += [f"{path.name}: kofn {' '.join(words)}" for words in named if not exists(*words)]
    assert not missing, missing


def running(c):
    host = c.hosts[0]
    start = functools.partial(lambda advice, **env: leads_to(advice, *host.command[1:], **env),
                              **{f"KOFN_SERVER_{name}_LISTEN": f"127.0.0.1:{port}"
                                 for name, port in zip(("S3", "ADMIN"), free_ports(2), strict=True)})
    leads_to("ss -ltnp", *host.command[1:])
    start("pgrep -a kofn")
    start("pgrep -a kofn", KOFN_SERVER_STATE_DIR=c.dir / "second")
    leads_to("kofn user list", "user", "rm", "frob", host.admin)
    leads_to("kofn key list", "key", "rm", "FROB", host.admin)
    leads_to("kofn status", "where", "frob", "key", host.admin)
    leads_to("kofn help status", "status", "--host", host.admin[7:])
    for command in ("status", "ready read", "user list"):
        assert "is an S3 port" in kofn(*command.split(), host.s3, ends=None).stderr, command
    leads_to("kofn help quota", "quota", "set", "--user", "root", "--bytes", "1,5G", host.admin)
    leads_to("kofn help heal", "heal", "bandwidth", "fast", host.admin)
    leads_to("kofn status", "drive", "check", "n9/a&b", host.admin)
    log = kofn("support", "--output", "-", host.admin, ends=None).stdout
    assert "drive=n9/a%26b" in log, "the audit names the drive readably"
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        leads_to("systemctl status kofn", "status", f"127.0.0.1:{closed.getsockname()[1]}")


def stopped(c):
    host = c.hosts[0]
    start, (first, second, third) = host.command[1:], map(pathlib.Path, host.drives)
    env = {"KOFN_SERVER_STATE_DIR": c.dir / "typo", "KOFN_SERVER_S3_LISTEN": host.s3[7:],
           "KOFN_SERVER_ADMIN_LISTEN": host.admin[7:]}
    leads_to("d{1...4}", "server", c.dir / "d{1-4}", **env)
    leads_to("kofn server --config FILE", "server", start[-1], **env)
    leads_to("kofn config fields server.access_log", *start, KOFN_SERVER_ACCESS_LOG=c.dir / "gone/log")
    leads_to("kofn config fields state_dir", *start, KOFN_CLUSTER_NAME="other")
    leads_to("lsblk -f", *start, KOFN_CLUSTER_NAME="other", KOFN_SERVER_STATE_DIR=c.dir / "third")
    leads_to("kofn cluster apply FILE", *start, KOFN_POOLS_0_K="1")
    for old, new in ((first, c.dir / "aside"), (second, first), (c.dir / "aside", second)):
        old.rename(new)
    leads_to("lsblk -f", *start)
    for drive in (first, second, third):
        drive.rename(drive.with_suffix(".old"))
    make = ["install", "-d", "-o", os.geteuid(), "-g", os.getegid(), "-m", 750] if os.geteuid() else ["mkdir", "-p"]
    leads_to([*make, first], *start, KOFN_SERVER_STATE_DIR=c.dir / "fourth")
    (first / "photos").mkdir(parents=True)
    leads_to(["ls", "-A", first], *start, KOFN_SERVER_STATE_DIR=c.dir / "fourth")


def test_running_and_stopped(work):
    with Cluster(work / "cluster", hosts=1, drives_per_host=3) as c:
        running(c.start())
        c.hosts[0].kill(signal.SIGTERM)
        stopped(c)
