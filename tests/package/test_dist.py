"""Verifies, installs and runs the downloads that `./run release` has made, with the commands of the manual."""
import argparse
import contextlib
import hashlib
import json
import os
import pathlib
import platform
import shutil
import sys
import tempfile
import types

import contents
from machines import SUITES, Machine, Root, Skip, minimal_system, run, workplace

SOURCE = pathlib.Path(__file__).resolve().parents[2]
sys.path.extend(str(SOURCE / p) for p in ("tests/proof", "tests/manual", "tests/docker", "config/package/release"))
import engine  # noqa: E402
import netns  # noqa: E402
import one_line  # noqa: E402
import project  # noqa: E402
from blocks import examples  # noqa: E402
from minio_client import minio_client  # noqa: E402

DIST = SOURCE / "dist"
PAGE = "start/install.md"
VERSION = project.version()
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
OWN, = (arch for arch, machine in MACHINES.items() if machine == platform.machine())


def download(name):
    return DIST / f"kofn-{VERSION}-{name}"


def architectures():
    return [arch for arch in MACHINES if download(f"linux-{arch}.tar.gz").exists()]


def shell(script):
    return engine.run("bash", "-ec", script, cwd=DIST)


def checksums(work):
    verify, check = examples(PAGE, "Downloads")[0].splitlines()
    if (DIST / "SHA256SUMS.asc").exists() and "No public key" in shell(f"LC_ALL=C {verify} || true").stderr:
        print("skipped: the signature, because this user's keyring lacks the public key")
    elif (DIST / "SHA256SUMS.asc").exists():
        shell(verify)
    assert shell(check).stdout.count(": OK\n") == len(list(DIST.glob("kofn-*")))
    for arch in architectures():
        for release in SUITES:
            contents.check(download(f"debian{release}-{arch}.deb"), work / f"{release}-{arch}")
            contents.hardening(work / f"{release}-{arch}/usr/bin/kofn")
        program = hashlib.sha256((work / f"13-{arch}/usr/bin/kofn").read_bytes()).hexdigest()
        for kind in ("linux", "image", "minio-image"):
            sbom = json.loads(download(f"{kind}-{arch}.spdx.json").read_text())
            assert sbom["packages"][0]["checksums"][0]["checksumValue"] == program


def archives(work):
    for arch in architectures():
        (work / arch).mkdir()
        print(run("unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc", sys.executable, "-B",
                  SOURCE / "tests/package/empty_root.py", shutil.copy(download(f"linux-{arch}.tar.gz"), work),
                  work / arch, MACHINES[arch], timeout=1200), end="")


def chart(work):
    if not shutil.which("helm"):
        raise Skip("there is no helm")
    values = ["--set", "image.repository=example.com/kofn,secrets.existing=secrets"]
    packed, source = (run("helm", "template", "kofn", path, *values)
                      for path in (DIST / f"kofn-chart-{VERSION}.tgz", SOURCE / "docker/helm"))
    assert packed == source and f'image: "example.com/kofn:{VERSION}"' in packed


def images(work):
    for file in DIST.glob("*.oci.tar"):  # skopeo reads the OCI index and verifies each digest.
        run("skopeo", "copy", f"oci-archive:{file}", f"dir:{work}/image")
    name = f"{project.repository()}:{VERSION}"
    os.environ["PATH"] += f":{work}"
    os.environ["DOCKER_HOST"] = f"unix://{work}/none"  # A new engine is started, so the user's images keep their tags.
    engine.need_clients(work)
    with engine.Engine():
        for arch in set(architectures()) - {OWN}:
            engine.docker("load", "-i", download(f"image-{arch}.oci.tar"))
            qemu = shutil.which(f"qemu-{MACHINES[arch]}-static")
            host = engine.docker("run", "-d", "--network", "none", "-v", f"{qemu}:/qemu:ro", "-v", "/data", "-e",
                                 "KOFN_DRIVE_INDEX_MAP_BYTES=64MiB", "--entrypoint", "/qemu", name, "/usr/bin/kofn",
                                 "server", "/data")
            engine.wait(f"the image for {arch} serves", lambda host=host: "ready" == engine.docker(
                "exec", host, "/qemu", "/usr/bin/kofn", "ready", "write", check=False))
            engine.docker("rm", "-f", host)
        shell(examples(PAGE, "The container image")[0].replace("amd64", OWN))
        one_line.check_default_start(types.SimpleNamespace(shell=shell),
                                     "docker run -p 9000:9000 -p 9003:9003 -v data:/data kofn")
        host = engine.docker("run", "-d", "--network", "none", "--read-only", "--user", "12345", "-v", "/data", "kofn")
        engine.wait("it is healthy", lambda: engine.docker("inspect", "-f{{.State.Health.Status}}", host) == "healthy")
        engine.docker("exec", host, "sh", "-ec", "id kofn; date | awk 1; grep -q CERTIFICATE /usr/lib/ssl/cert.pem")
        engine.docker("load", "-i", download(f"minio-image-{OWN}.oci.tar"))
        engine.docker("tag", f"{name}-minio", "kofn:minio")
        if not (mc := minio_client()):
            raise Skip("the Compose files for MinIO need MinIO's mc")
        shell(f"tar -C {minimal_system('13')} -c . | docker import - {engine.BASE_IMAGE}")
        one_line.check_compose_files(work, mc)


def services(work):
    """Debian 12 gets the archive too, because its C library is older than the archive's."""
    layers = {}
    for release in SUITES:
        with Root(work, [minimal_system(release)]) as root:
            shutil.copy(download(f"debian{release}-{OWN}.deb"), root.path / "root/kofn.deb")
            shutil.copy(download(f"linux-{OWN}.tar.gz"), root.path / "root")
            root.sh("apt-get update; apt-get install -y --no-install-recommends curl; apt-get install -dy ./kofn.deb")
        layers[release] = root.layers
    if why := netns.enter():
        raise Skip(why)
    with contextlib.closing(netns.Net(1)) as net:
        for release, title in (("12", "The archive"), ("12", "One machine"), ("13", "One machine")):
            with Machine(work, layers[release], net, 0) as m:
                install, = examples(PAGE, title)
                m.sh(install + examples("start/first-bucket.md", "With curl")[0] + "systemctl reload kofn")
                m.sh(install + "systemctl restart kofn; kofn ready read")


def main():
    # `services` leaves the machine's network, so it comes last.
    parts = {part.__name__: part for part in (checksums, archives, chart, images, services)}
    parser = argparse.ArgumentParser(prog="./run dist-test", description=__doc__)
    parser.add_argument("part", nargs="*", help=f"{', '.join(parts)}; all by default")
    chosen = parser.parse_args().part or parts
    if unknown := set(chosen) - set(parts):
        parser.error(f"there is no part {', '.join(unknown)}")
    if OWN not in architectures():
        parser.error(f"dist/ has no release {VERSION} for {OWN}; run `./run release` first")
    if os.geteuid():
        parser.error("it needs root")
    os.umask(0o022)
    for name in filter(chosen.__contains__, parts):
        try:
            with workplace() if name == "services" else tempfile.TemporaryDirectory(dir="/var/tmp") as work:
                parts[name](pathlib.Path(work))
            print(f"{name}: passed", flush=True)
        except (Skip, engine.Skip) as reason:
            print(f"skipped: {name}: {reason}")


if __name__ == "__main__":
    main()
