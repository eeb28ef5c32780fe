"""minio_go.py: SSE-C by minio-go as Debian packages it; the steps stand in minio_steps.go."""
import functools
import os
import pathlib

from kit import INSTALL_LIMIT_S, Client

GOPATH = "/usr/share/gocode"


def build(kit, source):
    program = kit.dir / "steps"
    if not program.exists():
        env = {**os.environ, "GO111MODULE": "off", "GOPATH": GOPATH, "GOFLAGS": "", "CGO_ENABLED": "0",
               "GOCACHE": str(kit.cluster.binary.with_name("go-cache"))}
        # Optimising the libraries would take longer than all the steps.
        kit.run("go", "build", "-gcflags=all=-N -l -dwarf=false", "-o", program,
                pathlib.Path(__file__).with_name(source), env=env, limit_s=INSTALL_LIMIT_S)
    return program


class MinioGo(Client):
    tool = "go"
    steps = ("bucket", "objects", "multipart", "wrong_keys", "copy", "compose", "remove")

    @classmethod
    def lacking(cls):
        there = os.path.isdir(f"{GOPATH}/src/github.com/minio/minio-go/v7")
        return super().lacking() if there else "golang-github-minio-minio-go-v7-dev is not installed"

    def step(self, name):
        self.kit.run(build(self.kit, "minio_steps.go"), self.kit.address, self.kit.bucket, name)

    def __getattr__(self, name):
        if name in self.steps:
            return functools.partial(self.step, name)
        raise AttributeError(name)


CLIENT = MinioGo
