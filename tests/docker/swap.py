"""swap.py: a real MinIO fills the volume of swap.yml, and then only the file's image changes."""
import json
import shutil
import sys

from engine import BASE_IMAGE, docker, say, wait
from one_line import HERE, Project, log_of

MINIO_IMAGE = "kofn-test-minio"
FILL = """mc mb --with-versioning store/files
mc cp /etc/passwd store/files/a; mc cp /etc/group store/files/a; mc rm store/files/a
mc cp /usr/bin/mc store/files/large
mc admin user add store app app-secret; mc admin policy attach store readonly --user app"""
READ = "mc cat app/files/large | cmp - /usr/bin/mc; mc ls --json store; mc ls --json --versions store/files"


def check_swap(work, minio, mc):
    """`minio` and `mc` are the paths of MinIO's programs."""
    directory = work / "swap"
    directory.mkdir()
    shutil.copy(minio, directory / "minio")
    shutil.copy(mc, directory / "mc")
    docker("build", "-t", MINIO_IMAGE, "-f", "-", directory,
           input=f'FROM {BASE_IMAGE}\nCOPY minio mc /usr/bin/\nENTRYPOINT ["minio"]\n')
    project = Project(directory, HERE / "swap.yml")

    def start(image):
        project.file.write_text((HERE / "swap.yml").read_text().replace(MINIO_IMAGE, image, 1))
        project.compose("up", "-d", "minio")
        store = project.id("minio")
        wait("the store is healthy", lambda: docker("inspect", "-f", "{{.State.Health.Status}}", store) == "healthy")
        return store

    def client(script):
        return project.compose("run", "--rm", "-T", "client", script).stdout

    def versions():
        return [[json.loads(line).get(name) for name in ("key", "versionId", "etag", "size", "isDeleteMarker")]
                for line in client(READ).splitlines()]

    try:
        start(MINIO_IMAGE)
        client(FILL)
        original = versions()
        assert len(original) == 5, original
        assert "migrated and verified" in log_of(start("kofn:minio")) and versions() == original
        start(MINIO_IMAGE)
        assert versions() == original
        store = start("kofn:minio")
        assert "MinIO's files still take" in docker("exec", store, "kofn", "status")
        docker("exec", store, "kofn", "minio", "remove")
        assert docker("exec", store, "ls", "/data") == "" and versions() == original
    except BaseException:
        print(project.compose("logs", "--no-color", "--tail", "40", check=False).stdout, file=sys.stderr)
        raise
    finally:
        project.compose("down", "--volumes", "--timeout", "10", check=False)
    say("a change of the image keeps MinIO's data, and so does the change back")
