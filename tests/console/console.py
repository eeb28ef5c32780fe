"""console.py: drives the console in headless Chromium, against three hosts with two drives each.

It installs the browser's driver, and then starts itself again in a network namespace that has loopback alone. The
scenes are JavaScript (main.mjs). They ask this program for what a person does outside the browser.
"""
import argparse
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import urllib.request

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cluster/bed"))
import npm  # noqa: E402
import sites  # noqa: E402
from cluster import free_ports  # noqa: E402
from wire import running  # noqa: E402

WORK = HERE.parents[1] / "build/console-test"
SKIPPED = 77


def isolated(*command):
    user = ["--map-root-user"] if os.geteuid() else []
    return ["unshare", *user, "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *command]


def lacking():
    for program in ("chromium", "unshare", "ip"):
        if not shutil.which(program):
            return f"{program} is not installed"
    if subprocess.run(isolated("true"), check=False).returncode:
        return "this user cannot make a network namespace"
    return None


def default_port():
    """This check stands here because port 9003 is certainly free in the namespace."""
    with running() as c:
        for peer_port, consoles in ((c.hosts[2].peer_port, 1), (9003, 0)):
            c.stop()
            c.hosts[2].peer_port = peer_port
            for host in c.hosts:
                c.write_config(host)
                host.config.write_text(host.config.read_text().replace("console_listen: off", ""))
                host.log.unlink()
            c.start()
            assert sum("no console" not in host.log_text() for host in c.hosts) == consoles
            if consoles:
                direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                assert b"<title>kofn" in direct.open("http://127.0.0.1:9003/").read()
    print("ok   hosts on one machine start with the default port", flush=True)


def obey(c, order, env):
    host = c.hosts[2]
    disk, shelf = host.drives[1], host.dir / "shelf"
    if order in ("freeze the host", "thaw the host"):
        os.kill(host.pid, signal.SIGSTOP if order == "freeze the host" else signal.SIGCONT)
        return
    host.kill(signal.SIGTERM)
    if order == "pull the disk":
        disk.rename(shelf)
    elif order == "return the disk":
        shelf.rename(disk)
        env = env | {"KOFN_REPAIR_BANDWIDTH": "64KiB"}
    elif order == "misconfigure the host":
        env = {}
    if order != "stop the host":
        c.wait_ready([host.start(env)])


def with_provider(c):
    """Restarts the hosts with a remote, a webhook and single_sign_on.mjs's provider. Returns their variables."""
    issuer = f"http://127.0.0.1:{free_ports(1)[0]}"
    fields = {"NAME": "sso", "ISSUER": issuer, "CLIENT_ID": "console", "CLIENT_SECRET": "the: secret",
              "USER_CLAIM": "email", "POLICY_CLAIM": "policy"}
    c.stop()
    remote = {f"KOFN_REMOTES_0_{name.upper()}": value for name, value in sites.remote("self", c).items()}
    webhooks = json.dumps([{"name": "thumbnails", "url": f"{issuer}/events"}])
    for host in c.hosts:
        host.config.write_text(f"{host.config.read_text()}\nwebhooks: {webhooks}\n")
    env = remote | {f"KOFN_OPENID_0_{name}": value for name, value in fields.items()}
    c.wait_ready([host.start(env) for host in c.hosts])
    return env


def scenes(args):
    with running(drives_per_host=2, pool="4+2", console=True, cipher_keys=["first"]) as c, \
            running(console=True, tls=True, server="trusted_proxies: 127.0.0.1") as secure:
        env = with_provider(c)
        args.issuer = env["KOFN_OPENID_0_ISSUER"]
        c.wait_whole()
        bed = {**c.describe(), **vars(args), "dir": str(c.dir), "work": str(WORK), "chromium": shutil.which("chromium")}
        bed["secure"] = secure.describe() | {"key_file": str(secure.key_file)}
        with subprocess.Popen(["node", HERE / "main.mjs"], env={**os.environ, "BED": json.dumps(bed)}, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
            for line in node.stdout:
                if line.startswith("order: "):
                    obey(c, line.removeprefix("order: ").strip(), env)
                    print("done", file=node.stdin, flush=True)
                else:
                    print(line, end="", flush=True)
        return node.returncode


def main():
    parser = argparse.ArgumentParser(prog="./run console-test", description="Tests the console in Chromium.")
    parser.add_argument("--only", default="", metavar="REGEX", help="run the scenes whose names match")
    parser.add_argument("--keys", type=int, default=600, help="the length of the long list, at least 300")
    parser.add_argument("--pictures", action="store_true", help="write the pictures of the README and the manual")
    parser.add_argument("--modules", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not args.modules:
        if reason := lacking():
            print(reason)
            return SKIPPED
        WORK.mkdir(parents=True, exist_ok=True)
        modules = npm.install("console", "playwright-core", "axe-core", "oidc-provider")
        os.execvp("unshare", isolated(sys.executable, "-B", __file__, "--modules", modules, *sys.argv[1:]))
    if not args.only:
        default_port()
    return scenes(args)


if __name__ == "__main__":
    sys.exit(main())
