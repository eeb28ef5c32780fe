"""one_line.py: the image's default start, and the Compose files of from_minio/ on the target minio."""
import concurrent.futures
import contextlib
import json
import pathlib
import re
import shutil
import sys
import time

from client import Client, send, sign_in
from engine import BASE_IMAGE, docker, run, say, wait

HERE = pathlib.Path(__file__).resolve().parent
PAGE = HERE.parents[1] / "docs/deploy/from-minio.md"
MC_IMAGE = "kofn-test-mc"
ONE = "kofn-test-one"  # a network and a volume
SECRETS = {"root_user": "the-admin\n", "root_password": "two words\n"}


def log_of(container):
    r = run("docker", "logs", container)
    return r.stdout + r.stderr


def published(container, port):
    return "127.0.0.1", int(docker("port", container, port).rpartition(":")[2])


def check_default_start(tree, line):
    """Runs the manual's line in the background, on loopback, and with a volume that no user has."""
    for old, new in (("docker run ", f"docker run -d --network {ONE} "), (" data:", f" {ONE}:")):
        assert old in line, line
        line = line.replace(old, new)
    line = re.sub(r"-p \d+:", "-p 127.0.0.1::", line)
    made, client = [], None
    docker("network", "create", ONE)
    try:
        for _ in range(2):
            made.append(tree.shell(line).stdout.strip())
            wait("the host serves", lambda: "serving S3" in log_of(made[-1]))
            said = log_of(made[-1])
            assert "console on http://localhost:9003" in said and ("secret key" in said) == (not client), said
            pair = re.findall(r"^(?:access|secret) key: (\S+)", log_of(made[0]), re.M)
            client = client or Client(lambda: [published(made[-1], 9000)], ":".join(pair))
            client.write()
            client.read_all()
            assert sign_in(published(made[-1], 9003), *pair) == 200
            docker("stop", made[-1])
    finally:
        docker("rm", "-f", *made, check=False)
        docker("volume", "rm", ONE, check=False)
        docker("network", "rm", ONE, check=False)
    say("one line serves S3 and the console, and a new container finds the keys and the objects")


def build_minio(tree):
    tree.shell(re.findall(r"^docker build .*", PAGE.read_text(), re.M)[0])


class Project:
    def __init__(self, directory, file):
        self.name, self.file = f"kofn-test-{file.stem}", directory / file.name

    def compose(self, *args, check=True):
        return run("docker-compose", "-p", self.name, "-f", self.file, *args, check=check, timeout=300)

    def id(self, service):
        return docker("ps", "-aq", "--filter", f"label=com.docker.compose.project={self.name}", "--filter",
                      f"label=com.docker.compose.service={service}")

    @contextlib.contextmanager
    def initialised(self):
        try:
            self.compose("up", "-d")
            assert docker("wait", self.id("init"), timeout=180) == "0", f"{self.file.name}: its mc has failed"
            yield
        except BaseException:
            print(self.compose("logs", "--no-color", "--tail", "40", check=False).stdout, file=sys.stderr)
            raise
        finally:
            self.compose("down", "--volumes", "--timeout", "10", check=False)


def check_web_app(project):
    project.compose("up", "-d", "--force-recreate", "minio")
    store = project.id("minio")
    wait("the object is there", lambda: send(published(store, 9000), "GET", "/uploads/hello")[1] == b"hello\n")
    asks = {"Origin": "http://localhost:3000", "Access-Control-Request-Method": "PUT"}
    assert send(published(store, 9000), "OPTIONS", "/uploads/new", None, asks)[0] == 200
    assert sign_in(published(store, 9001), "minio", "minio123") == 200


def check_directories(project):
    assert "such setting: MINIO_UPDATE" in log_of(project.id("minio"))
    assert "kofn_build_info" in docker("exec", project.id("minio"), "curl", "-fsS", "127.0.0.1:9902/metrics")
    docker("exec", project.id("minio"), "kofn", "status")


def check_bitnami(project):
    docker("exec", project.id("minio"), "test", "-s", "/bitnami/minio/data/kofn_drive/drive.id")
    docker("exec", project.id("minio"), "curl", "-f", "http://localhost:9011/")


def check_four_drives(project):
    assert "pool default: 2+2" in log_of(project.id("minio"))


def check_events(project):
    wait("the event arrives", lambda: "Records" in log_of(project.id("receiver")))
    said = log_of(project.id("receiver"))
    event = json.loads(re.findall(r"^\{.*", said, re.M)[0])
    assert "Authorization: Bearer token" in said and event["Key"] == "inbox/new/passwd", said
    assert event["Records"][0]["s3"]["object"]["userMetadata"]["X-Amz-Meta-Sender"] == "anna", said
    assert "s3:ObjectAccessed:*" in log_of(project.id("minio"))


def check_own_mc(project):
    job = "mc ready local; mc alias set app http://localhost:9000 app app-secret; mc mb app/more; mc ls -r app"
    assert "site/passwd" in docker("exec", project.id("minio"), "sh", "-ec", job)


CHECKS = {"web-app": check_web_app, "directories": check_directories, "bitnami": check_bitnami,
          "four-drives": check_four_drives, "events": check_events, "own-mc": check_own_mc}


def check_compose_files(work, mc):
    """`mc` is the path of MinIO's client, a static program."""
    started = time.monotonic()
    directory = shutil.copytree(HERE / "from_minio", work / "from_minio")
    for name, text in SECRETS.items():
        (directory / name).write_text(text)
    shutil.copy(mc, directory / "mc")
    docker("build", "-t", MC_IMAGE, "-f", "-", directory, input=f"FROM {BASE_IMAGE}\nCOPY mc /usr/bin/\n")

    def check(file):
        project = Project(directory, file)
        with project.initialised():
            CHECKS[file.stem](project)

    try:
        with concurrent.futures.ThreadPoolExecutor(len(CHECKS)) as pool:
            list(pool.map(check, sorted(directory.glob("*.yml"))))
    finally:  # The bind mount belongs to root.
        docker("run", "--rm", "--network", "none", "-v", f"{directory}:/mnt", MC_IMAGE, "rm", "-rf", "/mnt/.data")
    say(f"{len(CHECKS)} Compose files for MinIO work with their mc ({time.monotonic() - started:.0f} s)")
