"""managing.py: clusters that keep their own configuration."""
import contextlib
import json
import os
import subprocess

from cluster import BINARY, Cluster, Host
from program import kofn
from scratch import scratch
from wire import eventually


@contextlib.contextmanager
def managed(**options):
    """Starts a cluster from files, and hands them to the cluster host by host."""
    with scratch() as work, Cluster(work, **options) as c:
        for host in c.hosts:  # Adoption carries the files that lie beside the configuration.
            text = host.config.read_text()
            for file in (path for path in work.iterdir() if path.is_file()):
                os.link(file, host.dir / file.name)
                text = text.replace(str(file), file.name)
            host.config.write_text(text)
        c.start()
        for host in c.hosts:
            kofn("config", "adopt", host.config)
        c.stop()
        yield c.start()


def field(host, path):
    return kofn(host, "config", "get", path).removesuffix("\n")


def configuration(host):
    return host.admin_json("/admin/v1/status")["configuration"]


def settled(c):
    """Waits until all hosts serve with one version, and returns it."""
    def version():
        states = [configuration(host) for host in c.hosts]
        agreed = len({state["version"] for state in states}) == 1 and not any(state["warnings"] for state in states)
        return agreed and all(host.ready() for host in c.hosts) and states[0]["version"]
    c.wait_ready()
    return eventually("all hosts have one version", version)


def restart(c, host, **env):
    host.kill()
    host.start(env)
    c.wait_ready([host])
    c.wait_same_sight()


def invite(member, name, *options):
    return json.loads(kofn("host", "invite", name, "--config", member.config, "--json", *options).stdout)["token"]


def machine(c, index):
    """Returns a machine without kofn's files, whose host is started with its ports in variables."""
    host = Host(c, index)
    host.dir = c.dir / f"machine-{host.s3_port}"
    host.dir.mkdir()
    host.config, host.log, host.drives = host.dir / "kofn.yaml", host.dir / "log", [host.dir / "d1"]
    host.cluster_env = {"KOFN_SERVER_S3_LISTEN": f"127.0.0.1:{host.s3_port}", "KOFN_SERVER_CONSOLE_LISTEN": "off",
                        "KOFN_SERVER_ADMIN_LISTEN": f"127.0.0.1:{host.admin_port}",
                        "KOFN_DRIVE_ALLOW_ANY_FILESYSTEM": "true", "KOFN_DRIVE_RESERVE_BYTES": "64MiB"}
    return host


def join(host, token, *words, typed="", ends=0):
    """Runs `kofn join`, and starts the host when the command says so. Returns what the command has printed."""
    with subprocess.Popen([BINARY, "join", token, "--dir", host.dir, *words], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as command:
        with contextlib.suppress(BrokenPipeError):
            command.stdin.write(typed)
            command.stdin.close()
        said = ""
        for line in command.stdout:
            said += line
            if line.startswith("Start the host") and not host.alive():
                host.start()
    assert command.returncode == ends, f"{said}\n{host.log_text()[-3000:]}"
    return said
