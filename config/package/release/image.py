"""image.py: the layers of the container images, and the OCI archive that holds an image.

The images have what the stage `build` of docker/Dockerfile makes, but on unpacked Debian packages instead of a base
image. They therefore need no container engine, no registry and no second compilation.
"""
import hashlib
import json
import pathlib
import re
import time
from typing import Any

from debs import Package, files_of
from dockerfile import Config
from filetree import Entry, Tree, below, compress, directory, epoch, symlink, to_tar

# Entry points, health checks, `kubectl cp` and an operator's shell use these.
TOOLS = ["base-files", "base-passwd", "bash", "coreutils", "dash", "diffutils", "findutils", "grep", "gzip", "hostname",
         "libc-bin", "mawk", "ncurses-base", "sed", "tar", "tzdata"]
OMITTED = re.compile(r"usr/share/(man|info|locale|lintian)/|usr/share/doc/[^/]+/(?!copyright$)|usr/lib/[^/]+/gconv/")
UID = 10001
CA_BUNDLE = "etc/ssl/certs/ca-certificates.crt"
MEDIA_TYPE = "application/vnd.oci.image."


def digest(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


class Layer:
    def __init__(self, tree: Tree) -> None:
        tar = to_tar(tree)
        self.diff_id, self.blob = digest(tar), compress(tar)


def unpacked(packages: list[Package]) -> Tree:
    """Vulnerability scanners find the packages' versions in status.d."""
    return {path: entry for path, entry in files_of(packages).items() if not OMITTED.match(path)} | {
        f"var/lib/dpkg/status.d/{package.name}": Entry(package.control) for package in packages}


def system_layer(packages: list[Package]) -> Layer:
    """Adds the files that the packages' installation scripts would make, and the user kofn."""
    tree = unpacked(packages)
    authorities = sorted(below(tree, "usr/share/ca-certificates/mozilla").items())
    users, groups = (tree[f"usr/share/base-passwd/{name}.master"].data for name in ("passwd", "group"))
    return Layer(tree | {
        "etc/passwd": Entry(users + f"kofn:*:{UID}:{UID}::/var/lib/kofn:/usr/sbin/nologin\n".encode()),
        "etc/group": Entry(groups + f"kofn:*:{UID}:\n".encode()),
        "etc/nsswitch.conf": tree["usr/share/libc-bin/nsswitch.conf"],
        CA_BUNDLE: Entry(b"".join(entry.data.rstrip() + b"\n" for _, entry in authorities)),
        "usr/lib/ssl/cert.pem": symlink("/" + CA_BUNDLE),
        "usr/bin/awk": symlink("mawk"),
        "var/run": symlink("/run")})


def kofn_layer(kofn: Package, docker: pathlib.Path) -> Layer:
    tree = {path: kofn.files[path] for path in ("usr/bin/kofn", "usr/share/doc/kofn/copyright")}
    tree |= {f"etc/kofn/{name}": Entry((docker / name).read_bytes()) for name in ("three.yml", "six.yml", "grown.yml")}
    volumes = ("data", "data/d1", "data/d2", "data/d3", "data/d4", "var/lib/kofn")
    return Layer(tree | dict.fromkeys(volumes, directory(0o775, UID)))


def minio_layer(curl: Package, docker: pathlib.Path) -> Layer:
    scripts = {f"usr/bin/{file.name}": Entry(file.read_bytes(), 0o755) for file in (docker / "minio").iterdir()}
    return Layer(unpacked([curl]) | scripts | dict.fromkeys(("data", "bitnami/minio/data"), directory(0o777)))


def oci_archive(repository: str, tag: str, arch: str, config: Config, layers: list[Layer]) -> bytes:
    tree: Tree = {}

    def encode(value: Any) -> bytes:
        return json.dumps(value, sort_keys=True).encode()

    def path(data: bytes) -> str:
        return "blobs/" + digest(data).replace(":", "/")

    def add(kind: str, data: bytes) -> dict[str, Any]:
        tree[path(data)] = Entry(data)
        return {"mediaType": MEDIA_TYPE + kind, "digest": digest(data), "size": len(data)}

    platform = {"architecture": arch, "os": "linux"}
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(epoch()))
    settings = encode({**platform, "created": created, "config": config,
                       "history": [{"created": created, "created_by": "./run release"}] * len(layers),
                       "rootfs": {"type": "layers", "diff_ids": [layer.diff_id for layer in layers]}})
    manifest = add("manifest.v1+json", encode({
        "schemaVersion": 2, "mediaType": MEDIA_TYPE + "manifest.v1+json", "config": add("config.v1+json", settings),
        "layers": [add("layer.v1.tar+gzip", layer.blob) for layer in layers]}))
    manifest |= {"platform": platform, "annotations": {"io.containerd.image.name": f"{repository}:{tag}",
                                                       "org.opencontainers.image.ref.name": tag}}
    tree["oci-layout"] = Entry(encode({"imageLayoutVersion": "1.0.0"}))
    tree["index.json"] = Entry(encode({"schemaVersion": 2, "mediaType": MEDIA_TYPE + "index.v1+json",
                                       "manifests": [manifest]}))
    # Docker's classic image store reads this file instead of the index.
    tree["manifest.json"] = Entry(encode([{"Config": path(settings), "RepoTags": [f"{repository}:{tag}"],
                                           "Layers": [path(layer.blob) for layer in layers]}]))
    return to_tar(tree)
