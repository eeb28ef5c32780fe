"""pack.py DEB OUT: derives the archive, the images and their SBOMs from the package for Debian 13, and packs the chart.

It runs in the root that has built the package, so the tools of the builder's own system do not affect the result.
"""
import pathlib
import re
import subprocess
import sys

import archive
import debs
import dockerfile
import image
import project
import spdx
from filetree import Entry, compress, into, to_tar

DOCKER = project.SOURCE / "docker"


def write_archive(out: pathlib.Path, kofn: debs.Package, packages: list[debs.Package]) -> None:
    name = f"kofn-{project.version()}-linux-{kofn.arch}"
    tree, bundled = archive.contents(kofn, packages)
    tree["LICENSE"] = Entry((project.SOURCE / "LICENSE").read_bytes())
    tree[spdx.PATH] = Entry(spdx.document(name, kofn, "libexec/kofn", bundled))
    (out / f"{name}.tar.gz").write_bytes(compress(to_tar(into(name, tree))))
    (out / f"{name}.spdx.json").write_bytes(tree[spdx.PATH].data)


def write_images(out: pathlib.Path, kofn: debs.Package, packages: list[debs.Package]) -> None:
    # curl needs only libraries that kofn needs too. The certificates' dependencies only serve to install them.
    certificates, curl = debs.fetch(kofn.arch, ["ca-certificates", "curl"], dependencies=False)
    packages, version = [*packages, certificates], project.version()
    shared = [image.system_layer(packages), image.kofn_layer(kofn, DOCKER)]
    stages = dockerfile.stages((DOCKER / "Dockerfile").read_text())
    for tag, config, layers, bundled in (
            (version, stages[""], shared, packages),
            (f"{version}-minio", stages["minio"], [*shared, image.minio_layer(curl, DOCKER)], [*packages, curl])):
        name = f"kofn-{tag}-image-{kofn.arch}"
        config["Labels"] |= {"org.opencontainers.image.title": "kofn", "org.opencontainers.image.version": version}
        oci = image.oci_archive(project.repository(), tag, kofn.arch, config, layers)
        (out / f"{name}.oci.tar").write_bytes(oci)
        (out / f"{name}.spdx.json").write_bytes(spdx.document(name, kofn, "usr/bin/kofn", bundled))


def write_chart(out: pathlib.Path) -> None:
    chart = DOCKER / "helm"
    tree = {str(file.relative_to(chart)): Entry(file.read_bytes()) for file in chart.rglob("*") if file.is_file()}
    (out / f"kofn-chart-{project.version()}.tgz").write_bytes(compress(to_tar(into("kofn", tree))))


def main(deb: pathlib.Path, out: pathlib.Path) -> None:
    if "-security" not in subprocess.check_output(["apt-cache", "policy"], text=True):
        sys.exit("the bundled libraries would lack Debian's security updates; name sources with them by --sources")
    kofn = debs.Package(deb)
    libraries = re.findall(r"\blib[\w.+-]+", kofn.fields["Depends"])
    packages = debs.fetch(kofn.arch, libraries + image.TOOLS, dependencies=True)
    write_archive(out, kofn, packages)
    write_images(out, kofn, packages)
    write_chart(out)


if __name__ == "__main__":
    main(*map(pathlib.Path, sys.argv[1:]))
