"""minio_swap.py: a real MinIO and kofn take turns on the same volumes, with the same port and variables."""
import contextlib
import pathlib
import re
import signal

import real_minio
from minio_volume import file_hashes, put, s3
from program import kofn
from real_minio import PORT, ROOT
from single import Single
from wire import eventually

FOUR = "data{1...4}"
PATIENCE_S = 300


class Swapped(Single):
    """kofn with MinIO's port, variables and volumes. The log has only its last start."""

    def __init__(self, work, volumes="data", **env):
        super().__init__(work, [work / volumes])
        self.s3_port, self.volumes = PORT, volumes
        self.env = {"container": "oci", "MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1],
                    "HOME": str(work), "KOFN_SERVER_ADMIN_LISTEN": f"127.0.0.1:{self.admin_port}", **env}

    def minio(self, **env):
        return real_minio.started(self.dir, volumes=[self.volumes], **env)

    @contextlib.contextmanager
    def started(self, **env):
        self.log.unlink(missing_ok=True)
        self.start(self.env | env)
        try:
            yield
        finally:
            self.kill()
            print(self.log_text())

    @contextlib.contextmanager
    def serving(self, **env):
        with self.started(**env):
            eventually("the host serves", lambda: self.ready() or not self.alive(), PATIENCE_S)
            assert self.alive()
            yield
            assert self.kill(signal.SIGTERM) == 0

    def refusal(self, **env):
        with self.started(**env):
            eventually("the start ends", lambda: not self.alive() or "serving S3" in self.log_text(), PATIENCE_S)
            assert self.process.returncode == 2
        return self.log_text()

    def run(self, *words, ends=0):
        return kofn(*words, env=self.env, ends=ends)

    def minio_files(self):
        return file_hashes(*(path for path in self.dir.glob("data*/*") if path.name != ".kofn"))

    def children(self):
        return pathlib.Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()


def accepting(said):
    return {"KOFN_MOVE_ACCEPT": re.search(r"KOFN_MOVE_ACCEPT=(\w+)", said)[1]}


def contents(bucket="box"):
    keys = re.findall("<Key>(.*?)</Key>", s3(PORT, "GET", f"/{bucket}")[1].decode())
    return {key: s3(PORT, "GET", f"/{bucket}/{key}")[1] for key in keys}


def fill_box(objects):
    put("/box")
    for key, body in objects.items():
        put(f"/box/{key}", body)
    return objects


def damage(path):
    with open(path, "r+b") as file:
        file.seek(1000)
        file.write(b"rotten bytes")
