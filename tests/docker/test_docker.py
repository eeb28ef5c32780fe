"""test_docker.py: the image and both compose files, on a real engine, by the commands of the manual.

Every block of docs/deploy/docker.md is run as it stands there, in a new shell and a copy of the tree, with checks in
between. Exit status 0 passed, 77 skipped (with the reason), anything else failed.
"""
import argparse
import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

import life
import one_line
import swap
from client import Client, sign_in
from engine import BASE_IMAGE, PROJECTS, Engine, Skip, docker, need_arm64_base, need_base, need_clients, run, say, wait
from minio_client import minio_client

SOURCE = pathlib.Path(__file__).resolve().parents[2]
COPIED = (".dockerignore", ".python-version", "CMakeLists.txt", "README.md", "LICENSE", "config", "codec", "storage",
          "server", "docker")
ARM64_BASE = "kofn-test-base:arm64"
IMAGES = ("kofn:latest", "kofn:new", "kofn:arm64", "kofn:minio", one_line.MC_IMAGE, swap.MINIO_IMAGE, ARM64_BASE)
SECRETS = ("KOFN_CLUSTER_SECRET", "KOFN_ROOT_ACCESS_KEY", "KOFN_ROOT_SECRET_KEY")
IMAGE_ADDS_BYTES_MAX = 60_000_000
PORTS = (9000, 9010, 9020, 9030, 9040, 9050)
# Any kofn on this machine takes port 9003 for its console if that is free, even while a container restarts.
CONSOLE_PORTS = {port: port + 3 for port in PORTS} | {9000: 9063}
SIZES = {"empty": 0, "one": 1, "inline": 9_000, "files": 5_000_017}  # in the index, and as chunk files


def manual_blocks():
    return re.findall(r"^```\n(.*?)^```$", (SOURCE / "docs/deploy/docker.md").read_text(), re.M | re.S)


def with_compose(commands):
    """Debian 12 has Compose only as a program of its own. engine.py gives every Compose that name."""
    return commands.replace("docker compose ", "docker-compose ")


class Tree:
    """A copy of the tree, where the manual's commands run."""

    def __init__(self, work):
        self.dir = work / "kofn"
        self.dir.mkdir()
        self.blocks = manual_blocks()
        for name in COPIED:
            source = SOURCE / name
            copy = shutil.copytree if source.is_dir() else shutil.copy2
            copy(source, self.dir / name)
        for path in self.dir.glob("docker/compose*.yml"):
            path.write_text(path.read_text().replace(":9003:9003", f":{CONSOLE_PORTS[9000]}:9003"))
        # A checkout made with another umask has such files.
        for path in (self.dir / "docker").iterdir():
            path.chmod(path.stat().st_mode & 0o700)

    def shell(self, commands, check=True, env=None):
        prelude = "set -eo pipefail\n" + (". ./.env\n" if "curl " in commands else "")
        limit = "4800" if "docker build " in commands else "1800"  # A build gets little CPU beside the slow tests.
        r = subprocess.run(["timeout", limit, "bash", "-c", prelude + with_compose(commands)], cwd=self.dir,
                           capture_output=True, stdin=subprocess.DEVNULL, text=True, env=env)
        if check and r.returncode != 0:
            raise AssertionError(f"{commands}\nexit status {r.returncode}\n{r.stdout[-3000:]}{r.stderr[-3000:]}")
        return r

    def readme(self, *beginnings):
        """Runs the next blocks; each must begin as the test expects."""
        out = []
        for beginning in beginnings:
            block = self.blocks.pop(0)
            assert block.startswith(beginning), f"the manual goes on with {block!r}, the test expects {beginning!r}"
            out.append(self.shell(block).stdout)
            say(f"manual: {' | '.join(block.strip().splitlines())[:150]}")
        return "\n".join(out)

    def compose(self, *args, check=True):
        return self.shell("docker-compose " + " ".join(args), check=check)

    def env(self):
        return dict(line.split("=", 1) for line in (self.dir / ".env").read_text().splitlines())


class Hosts:
    """The containers of the cluster that .env names, with curl."""

    def __init__(self, tree, count):
        self.tree, self.names = tree, [f"n{i + 1}" for i in range(count)]
        self.project = tree.env()["COMPOSE_PROJECT_NAME"]
        self.objects = {}

    @property
    def user(self):
        return "{KOFN_ROOT_ACCESS_KEY}:{KOFN_ROOT_SECRET_KEY}".format(**self.tree.env())

    def addresses(self):
        return [("127.0.0.1", port) for port in PORTS[:len(self.names)]]

    def id(self, name):
        """Stopped ones too, which Compose v2's `ps -q` leaves out."""
        ids = docker("ps", "-aq", "--filter", f"label=com.docker.compose.project={self.project}", "--filter",
                     f"label=com.docker.compose.service={name}").split()
        assert len(ids) == 1, f"containers of {name}: {ids}"
        return ids[0]

    def inspect(self, name):
        return json.loads(docker("inspect", self.id(name)))[0]

    def log(self, name):
        r = run("docker", "logs", self.id(name))
        return r.stdout + r.stderr

    def ready(self, name, what):
        r = run("docker", "exec", self.id(name), "kofn", "ready", what, check=False)
        return r.returncode == 0 or (r.stdout + r.stderr).strip() or r.returncode

    def wait_ready(self, names=None, what="write"):
        for name in names or self.names:
            wait(f"{name} ready for {what}", lambda name=name: self.ready(name, what))

    def curl(self, name, key, *args):
        url = f"http://127.0.0.1:{PORTS[self.names.index(name)]}/{key}"
        r = run("curl", "-sS", "-u", self.user, "-w", "%{http_code}", "--max-time", "120", *args, url, check=False)
        return r.stdout[-3:] if r.returncode == 0 else f"curl: {r.stderr.strip()}"

    def put(self, name, label):
        for kind, size in SIZES.items():
            key, path = f"photos/{label}/{kind}", self.tree.dir / "object"
            block = hashlib.sha256(key.encode()).digest()
            path.write_bytes((block * (size // len(block) + 1))[:size])
            status = self.curl(name, key, "-T", path, "-o", "/dev/null")
            assert status == "200", f"PUT {key} through {name}: {status}"
            self.objects[key] = hashlib.sha256(path.read_bytes()).hexdigest()

    def get_all(self, names, but=None):
        """Every object (but those of one label) through every one of these hosts."""
        path = self.tree.dir / "object"
        objects = {k: v for k, v in self.objects.items() if f"/{but}/" not in k}
        for name in names:
            for key, digest in objects.items():
                status = self.curl(name, key, "-o", path)
                assert status == "200", f"GET {key} through {name}: {status}"
                assert hashlib.sha256(path.read_bytes()).hexdigest() == digest, f"{key} through {name} differs"
        say(f"{len(objects)} objects through each of {', '.join(names)}: every byte is right")

    def kill(self, *names):
        for name in names:
            docker("kill", self.id(name))
        say(f"docker kill {' '.join(names)}")


def build(tree, given):
    """The manual's second build differs from the first by its tag alone, so a new label stands for it."""
    tree.blocks.remove(tree.blocks[0].replace("-t kofn ", "-t kofn:new "))
    if given:
        tree.blocks.pop(0)
        docker("tag", given, "kofn")
    else:
        before = set(docker("image", "ls", "-q").split())
        one_line.build_minio(tree)  # first, because the next command removes the layers that both share
        tree.readme("docker build ")
        left = set(docker("image", "ls", "-q", "--filter", "dangling=true").split()) - before
        assert not left, f"the build has left these images behind: {left}"
    docker("build", "-t", "kofn:new", "-", input="FROM kofn\nLABEL release=new\n")


def check_any_user(tree):
    """Unknown users can start on new volumes. On the files of another user, the advice of the refusal works."""
    made = []

    def start(*options):
        made.append(docker("run", "-d", "--network", "none", "--read-only", "--cap-drop", "ALL", *options, "kofn",
                           "server", "/data/d1", "/data/d2", "/data/d3"))
        return made[-1]

    def serves(container):
        wait("the host serves", lambda: "ready" == docker("exec", container, "kofn", "ready", "write", check=False))
        docker("exec", container, "kofn", "user", "add", f"user{len(made)}")
        docker("stop", container)

    try:
        for user in (["--user", "12345"], ["--user", "1000650000:7", "--group-add", "0"]):
            serves(start(*user, "-v", "/data", "-v", "/var/lib/kofn"))
        other = start("--user", "23456", "--volumes-from", made[0])
        assert docker("wait", other, timeout=120) == "2"
        said = run("docker", "logs", other).stderr
        advice = re.search(r"`(docker run .*?)`", said)
        assert advice, said
        tree.shell(advice[1].replace("CONTAINER", other).replace("IMAGE", "kofn"))
        serves(docker("start", other))
    finally:
        docker("rm", "-f", "-v", *made, check=False)
    say("the image runs as unknown users on a read-only root, and its advice on another user's files works")


def check_from_minio(work, given):
    mc = None if given else minio_client()
    if mc:
        one_line.check_compose_files(work, mc)
    else:
        say("skipped: Compose files for MinIO: they need MinIO's mc, and a build of the target minio")
    if mc and shutil.which("minio"):
        swap.check_swap(work, shutil.which("minio"), mc)
    else:
        say("skipped: the swap of the image: it needs MinIO's minio in PATH too")


def check_arm64(tree, command, made_base):
    qemu = shutil.which("qemu-aarch64-static")
    if not qemu:
        say("skipped: arm64: there is no qemu-aarch64-static")
        return
    if made_base:
        need_arm64_base(ARM64_BASE)
        command = f"{command.strip()} --build-arg BASE={ARM64_BASE}"
    tree.shell(command)
    assert docker("image", "inspect", "-f", "{{.Architecture}}", "kofn:arm64") == "arm64"
    container = docker("run", "-d", "--network", "host", "--read-only", "--user", "12345", "-v", f"{qemu}:/qemu:ro",
                       "-v", "/data", "-v", "/var/lib/kofn", "-e", "KOFN_ROOT_ACCESS_KEY=root", "-e",
                       "KOFN_ROOT_SECRET_KEY=0123456789", "--entrypoint", "/qemu", "kofn:arm64", "/usr/bin/kofn",
                       "server", *(f"/data/d{i}" for i in range(1, 5)))
    try:
        wait("the arm64 host serves", lambda: "ready" == docker("exec", container, "/qemu", "/usr/bin/kofn", "ready",
                                                                "write", check=False))
        client = Client(lambda: [("127.0.0.1", PORTS[0])], "root:0123456789")
        for _ in range(4):
            client.write()
        client.read_all()
    finally:
        docker("rm", "-f", "-v", container)
    say("the arm64 image stores and returns objects under QEMU")


def check_image(made_base):
    image = json.loads(docker("image", "inspect", "kofn"))[0]
    base = json.loads(docker("image", "inspect", BASE_IMAGE))[0]
    added = image["Size"] - base["Size"]
    assert added <= IMAGE_ADDS_BYTES_MAX, f"the image adds {added} bytes to its base"
    config = image["Config"]
    assert config["User"] not in ("", "0", "root"), config["User"]
    assert not [e for e in config["Env"] if e.startswith("KOFN_")], config["Env"]
    docker("run", "--rm", "--network", "none", "--entrypoint", "test", "kofn", "-s", "/usr/lib/ssl/cert.pem")
    say(f"image: {image['Size'] / 1e6:.1f} MB, {added / 1e6:.1f} MB on top of {BASE_IMAGE}"
        f"{' (made here)' if made_base else ''}, user {config['User']}, no secrets")


def check_refusals(tree):
    """Without any one of the secrets: compose names it and starts nothing; nor does kofn by itself."""
    for file in ("docker/compose.yml", "docker/compose.six.yml"):
        for missing in SECRETS:
            env = {k: v for k, v in os.environ.items() if not k.startswith(("KOFN_", "COMPOSE_"))}
            env |= {"COMPOSE_FILE": file, "COMPOSE_PROJECT_NAME": PROJECTS[0]}
            env |= {name: "0123456789abcdef" for name in SECRETS if name != missing}
            r = tree.shell("docker-compose up -d", check=False, env=env)
            assert r.returncode != 0 and f"set {missing} to" in r.stderr, f"{file} without {missing}: {r}"
        assert not docker("ps", "-aq", "--filter", f"label=com.docker.compose.project={PROJECTS[0]}")
    say("without any one of the secrets compose refuses, and says which")
    r = run("docker", "run", "--rm", "--network", "none", "-e", "KOFN_SERVER_HOST=n1", "kofn", "server", "--config",
            "/etc/kofn/three.yml", check=False)
    assert r.returncode == 2 and "KOFN_CLUSTER_SECRET" in r.stderr, r
    say(f"so does kofn: {r.stderr.strip()[:150]}")


def check_one_is_patient(hosts, name):
    """A host that is started alone waits for all others, with one line about each, however often it tries."""
    hosts.tree.compose("up", "-d", name)
    others = [n for n in hosts.names if n != name]

    def lines(other):
        return [x for x in hosts.log(name).splitlines() if f"host {other} (" in x and "is offline" in x]

    for other in others:
        wait(f"{name} says that {other} is away", lambda other=other: bool(lines(other)))
    time.sleep(5)  # several attempts
    for other in others:
        assert len(lines(other)) == 1 and "does not resolve" in lines(other)[0], lines(other)
    assert "first start: waiting for" in hosts.log(name), hosts.log(name)
    assert hosts.inspect(name)["State"]["Running"]
    say(f"{name} alone waits: {lines(others[0])[0]}")


def check_containers(hosts):
    uid = hosts.tree.env().get("KOFN_UID", "10001")
    for name, (address, port) in zip(hosts.names, hosts.addresses(), strict=True):
        assert sign_in((address, CONSOLE_PORTS[port]), *hosts.user.split(":")) == 200
        state = hosts.inspect(name)
        ports = state["NetworkSettings"]["Ports"]
        published = [b["HostIp"] for bindings in ports.values() for b in bindings or ()]
        assert published == ["127.0.0.1"] * 2, ports
        assert state["HostConfig"]["LogConfig"]["Config"] == {"max-size": "10m", "max-file": "3"}
        r = run("docker", "exec", hosts.id(name), "sh", "-c", "id -u; stat -c %u /data/d1/index; touch /tmp/x",
                check=False)
        assert r.stdout.split() == [uid, uid] and "Read-only" in r.stderr, r
        mounts = sorted((m["Type"], m["Name"].split("_")[-1]) for m in state["Mounts"])
        assert mounts == [("volume", f"{name}-d1"), ("volume", f"{name}-state")], state["Mounts"]

    def healthy():
        health = [hosts.inspect(n)["State"]["Health"]["Status"] for n in hosts.names]
        return set(health) == {"healthy"} or health

    wait("all are healthy", healthy)
    say(f"{len(hosts.names)} containers: S3 and console on loopback only, user {uid}, root read-only, volumes "
        "their own, healthy")


def check_too_few(hosts, alive):
    """With too few for reads: unhealthy, 503, and a stop that is clean all the same."""
    wait(f"{alive} is unhealthy", lambda: hosts.inspect(alive)["State"]["Health"]["Status"] == "unhealthy")
    status = hosts.curl(alive, next(iter(hosts.objects)), "-o", "/dev/null")
    assert status == "503", f"GET with too few hosts: {status}"
    docker("stop", "-t", "60", hosts.id(alive))
    state = hosts.inspect(alive)["State"]
    assert state["ExitCode"] == 0, state
    say(f"with too few hosts {alive} is unhealthy and answers 503; it stops with exit status 0 all the same")


def check_nothing_left(project):
    label = f"label=com.docker.compose.project={project}"
    for what in (("ps", "-aq"), ("network", "ls", "-q"), ("volume", "ls", "-q")):
        assert not docker(*what, "--filter", label), f"{project} left something: docker {' '.join(what)}"
    say(f"{project}: no container, network or volume is left")


def three(tree):
    tree.readme("cat >.env")
    assert (tree.dir / ".env").stat().st_mode & 0o77 == 0
    hosts = Hosts(tree, 3)
    check_one_is_patient(hosts, "n3")
    tree.readme("docker compose up -d\n")
    hosts.wait_ready()
    check_containers(hosts)
    tree.readme(". ./.env\ncurl ")
    hosts.put("n1", "whole")
    tree.readme("docker kill ")
    hosts.get_all(["n1", "n3"])
    hosts.put("n3", "one-dead")  # W = 2
    tree.readme("docker compose start ")
    hosts.wait_ready()
    hosts.put("n2", "back")
    hosts.get_all(hosts.names)
    hosts.kill("n1", "n2")
    check_too_few(hosts, "n3")
    tree.compose("start", *hosts.names)
    hosts.wait_ready()
    tree.readme("docker compose restart\n")
    hosts.wait_ready()
    hosts.get_all(hosts.names)
    life.follow(tree, hosts)
    check_containers(hosts)
    tree.readme("docker compose down --volumes\n")
    check_nothing_left(hosts.project)


def six(tree):
    tree.readme("sed -i ")
    hosts = Hosts(tree, 6)
    assert hosts.project == PROJECTS[1], hosts.project
    hosts.wait_ready()
    check_containers(hosts)
    assert hosts.curl("n1", "photos", "-X", "PUT", "-o", "/dev/null") == "200"
    hosts.put("n2", "whole")
    hosts.kill("n3")
    hosts.put("n4", "one-dead")
    hosts.kill("n5")
    hosts.get_all(["n1", "n2", "n4", "n6"])
    assert hosts.curl("n1", "photos/refused", "-T", tree.dir / "LICENSE", "-o", "/dev/null") == "503"
    say("a PUT with two of six dead: 503, W is 5")
    tree.compose("start", "n3", "n5")
    hosts.wait_ready()
    hosts.put("n3", "back")
    hosts.kill("n1", "n2")  # others than before; what was written while n3 was away has three chunks left now
    hosts.get_all(["n3", "n4", "n5", "n6"], but="one-dead")
    tree.compose("start", "n1", "n2")
    tree.compose("restart")
    hosts.wait_ready()
    hosts.get_all(hosts.names)
    tree.compose("down", "--volumes")
    check_nothing_left(hosts.project)


def check_readme(tree):
    """The README's cluster, whose image is already built."""
    readme = (SOURCE / "README.md").read_text()
    section = readme.split("\n## Kill a node\n")[1].split("\n## ")[0]
    first, commands = "".join(re.findall(r"^```\n(.*?)^```$", section, re.M | re.S)).split("\n", 1)
    assert first in manual_blocks()[0].splitlines(), first
    # Without -T, `exec` needs a terminal.
    out = run("timeout", "300", "bash", "-c", with_compose(commands).replace("exec n2", "exec -T n2"),
              cwd=tree.dir, stdin=subprocess.DEVNULL).stdout
    assert readme in out and "state: DEGRADED" in out.replace(readme, ""), out
    check_nothing_left("kofn-trial")
    say("the README's cluster serves its object without n1")


def check_ports():
    for port in (*PORTS, *CONSOLE_PORTS.values()):
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                s.bind(("127.0.0.1", port))
            except OSError as e:
                raise Skip(f"port {port}, which the compose files publish, is taken: {e}") from None


@contextlib.contextmanager
def cleaned_up(tree, engine):
    """The clusters are taken down, and the engine has the images it had."""
    before = {name: docker("image", "ls", "-q", "--no-trunc", name) for name in IMAGES}
    kept = {image: f"kofn-test-kept:{image[-12:]}" for image in before.values() if image}
    for image, name in kept.items():  # The manual's prune would take an image that has lost its name.
        docker("tag", image, name)
    made = [False]
    try:
        yield made
    finally:
        failed = sys.exc_info()[0] not in (None, Skip)
        for project in PROJECTS:
            env = dict(os.environ, COMPOSE_PROJECT_NAME=project, COMPOSE_FILE="docker/compose.six.yml")
            env |= {name: "0123456789abcdef" for name in SECRETS}
            with contextlib.suppress(OSError):
                (tree.dir / ".env").unlink()
            if failed:
                print(tree.shell("docker-compose logs --no-color --tail 60", check=False, env=env).stdout,
                      file=sys.stderr)
            tree.shell("docker-compose kill; docker-compose down --volumes --remove-orphans", check=False, env=env)
        if not engine.own:
            for name, image in before.items():
                if docker("image", "ls", "-q", "--no-trunc", name) != image:
                    docker("rmi", name, check=False)
                if image:
                    docker("tag", image, name)
            docker("rmi", *kept.values(), check=False)
            if made[0]:
                docker("rmi", BASE_IMAGE, check=False)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--arm64", action="store_true", help="also build the image for arm64, and run it")
    parser.add_argument("--image", help="test this image of the running engine, and build none")
    options = parser.parse_args()
    started = time.monotonic()
    work = pathlib.Path(tempfile.mkdtemp(prefix="kofn-docker-test."))
    (work / "bin").mkdir()
    os.environ["PATH"] += f"{os.pathsep}{work / 'bin'}"
    for name in [n for n in os.environ if n.startswith(("KOFN_", "COMPOSE_"))]:
        del os.environ[name]
    try:
        tree = Tree(work)
        need_clients(work / "bin")
        with Engine() as engine, cleaned_up(tree, engine) as made_base:
            check_ports()
            made_base[0] = need_base()
            build(tree, options.image)
            check_image(made_base[0])
            one_line.check_default_start(tree, tree.blocks.pop(0))
            check_from_minio(work, options.image)
            check_any_user(tree)
            check_refusals(tree)
            check_readme(tree)
            three(tree)
            six(tree)
            command = tree.blocks.pop(0)
            if options.arm64:
                check_arm64(tree, command, made_base[0])
            assert not tree.blocks, f"the manual has more blocks than the test runs: {tree.blocks}"
        say(f"docker: all of it held ({time.monotonic() - started:.0f} s)")
        return 0
    except Skip as why:
        print(f"SKIPPED: {why}", flush=True)
        return 77
    finally:
        shutil.rmtree(work, ignore_errors=True)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sys.exit(main())
