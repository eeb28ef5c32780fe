"""stores.py: the other S3 stores, started as their users start them, and what each of them syncs.

Each keeps its defaults unless the set-up needs another value. These programs have addresses of their makers built in,
so every call of one checks that the network has no device up but loopback and the modelled link.
"""
import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import time
import types
import urllib.parse
from collections.abc import Callable, Sequence

import model_net
from subjects import BUCKET

# isort: split
import sign  # subjects has put its folder on the path.
from cluster import free_ports

ACCESS_KEY, SECRET_KEY = "GK" + "ab" * 12, "cd" * 32  # Garage demands this form.
# A second address of the namespace's loopback device: in a container, MinIO's hosts must not be at 127.0.0.1.
SECOND_ADDRESS = "10.247.94.1"
START_TIMEOUT_S = 45


def request(user: str, method: str, url: str, body: bytes | None = None, more: dict[str, str] | None = None) -> bytes:
    """Sends one signed request and returns the answer's body. It raises RuntimeError unless the request succeeds."""
    to = urllib.parse.urlsplit(url)
    access_key, secret_key = user.split(":")
    target = types.SimpleNamespace(hosts=[types.SimpleNamespace(address=to.hostname, s3_port=to.port)],
                                   access_key=access_key, secret_key=secret_key)
    query = urllib.parse.parse_qsl(to.query, keep_blank_values=True)
    headers = sign.Signed(target, method, to.path, query).sign(sign.UNSIGNED).headers | (more or {})
    with contextlib.closing(http.client.HTTPConnection(to.netloc, timeout=60)) as connection:
        try:
            connection.request(method, url.partition(to.netloc)[2], body, headers)
            answer = connection.getresponse()
            text = answer.read()
        except (OSError, http.client.HTTPException) as e:
            raise RuntimeError(f"{method} {to.path}: {e}") from e
    if answer.status >= 300 and b"BucketAlreadyOwnedByYou" not in text:
        raise RuntimeError(f"{method} {to.path}: {answer.status} {text[:200]!r}")
    return text


def devices_up() -> list[str]:
    links = json.loads(subprocess.check_output(["ip", "-json", "link"]))
    return [link["ifname"] for link in links if "UP" in link["flags"]]


class Store:
    title: str
    program_name: str
    package: str | None = None  # of conda-forge
    layouts: tuple[str, ...]
    words: str
    version_option = "--version"
    address = "127.0.0.1"
    user = f"{ACCESS_KEY}:{SECRET_KEY}"

    def __init__(self, directory: pathlib.Path, program: str, layout: str) -> None:
        self.dir, self.program, self.layout = directory, program, layout
        self.ports = free_ports(1 if layout == "one" else 3)
        self.addresses = [self.address] * len(self.ports)
        self.prefixes: list[list[str]] = [[]] * len(self.ports)  # the commands that run each host
        self.processes: list[subprocess.Popen[bytes]] = []

    def environment(self) -> dict[str, str]:
        if set(devices_up()) - {"lo", model_net.DEVICE}:
            raise RuntimeError(f"{self.title} runs only in a network without a route out")
        return {"PATH": os.defpath, "HOME": str(self.dir), "TMPDIR": str(self.dir)}

    def spawn(self, *args: str, prefix: Sequence[str] = (), **env: str) -> None:
        """Each process gets a session, as kofn's hosts do, because Linux may share the CPU out by sessions."""
        with open(self.dir / "log", "ab") as log:
            self.processes.append(subprocess.Popen([*prefix, self.program, *args], stdin=subprocess.DEVNULL,
                                                   stdout=log, stderr=log, cwd=self.dir, env=self.environment() | env,
                                                   start_new_session=True))

    def call(self, *args: str) -> str:
        done = subprocess.run([self.program, *args], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              cwd=self.dir, env=self.environment(), timeout=START_TIMEOUT_S)
        if done.returncode:
            raise RuntimeError(f"{' '.join(args)}: {done.stderr[-200:]}")
        return done.stdout.strip()

    def insist(self, step: Callable[..., object], *args: object) -> None:
        """Repeats a step of the start until it succeeds."""
        while True:
            try:
                step(*args)
                return
            except RuntimeError as e:
                if time.monotonic() > self.deadline or len(self.pids()) < len(self.processes):
                    log = (self.dir / "log").read_text(errors="replace")[-400:]
                    raise RuntimeError(f"it does not start: {e}\n{log}") from e
                time.sleep(0.1)

    def drives(self, count: int) -> Sequence[pathlib.Path]:
        paths = [self.dir / f"d{i + 1}" for i in range(count)]
        for path in paths:
            path.mkdir()
        return paths

    def drives_of_all(self) -> list[str]:
        """Makes the drives, and names them as MinIO and RustFS want it."""
        if self.layout == "one":
            return [str(d) for d in self.drives(6)]
        hosts, drives = self.hosts(), self.drives(3)
        return [f"http://{hosts[i * len(hosts) // len(drives)]}{d}" for i, d in enumerate(drives)]

    def launch(self) -> None:
        raise NotImplementedError

    def start(self) -> None:
        self.deadline = time.monotonic() + START_TIMEOUT_S
        self.launch()
        self.insist(request, self.user, "PUT", self.urls()[0].rstrip("/"))
        for url in self.urls():
            self.insist(request, self.user, "PUT", url + "probe", os.urandom(1 << 20))

    def pids(self) -> list[int]:
        return [p.pid for p in self.processes if p.poll() is None]

    def hosts(self) -> list[str]:
        return [f"{address}:{port}" for address, port in zip(self.addresses, self.ports, strict=False)]

    def urls(self) -> list[str]:
        return [f"http://{host}/{BUCKET}/" for host in self.hosts()]

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()


class Minio(Store):
    title, program_name, package, layouts = "MinIO", "minio", "minio-server", ("one", "three")
    words = "has the same drives and parity as kofn. It syncs data and metadata, but not the renames that follow."
    address = SECOND_ADDRESS

    def launch(self) -> None:
        drives = self.drives_of_all()
        for host, prefix in zip(self.hosts(), self.prefixes, strict=True):
            self.spawn("server", "--address", host, *drives, prefix=prefix, MINIO_UPDATE="off",
                       MINIO_CI_CD="1",  # It allows drives on the system's disk.
                       MINIO_BROWSER="off", MINIO_ROOT_USER=ACCESS_KEY, MINIO_ROOT_PASSWORD=SECRET_KEY,
                       MINIO_STORAGE_CLASS_STANDARD=f"EC:{len(drives) // 3}")


class Rustfs(Store):
    title, program_name, layouts = "RustFS", "rustfs", ("one", "three")
    words = "has the same drives and parity as kofn. By its source it syncs data, metadata and directories."
    address = SECOND_ADDRESS

    def launch(self) -> None:
        drives = self.drives_of_all()
        off = ["CHECK_UPDATE", "CONSOLE_ENABLE",
               *(f"OBS_{kind}_EXPORT_ENABLED" for kind in ("TRACES", "METRICS", "LOGS", "PROFILING"))]
        for port in self.ports:
            self.spawn("server", *drives, prefix=(), RUSTFS_ADDRESS=f"{self.address}:{port}", RUSTFS_REGION="us-east-1",
                       RUSTFS_ACCESS_KEY=ACCESS_KEY, RUSTFS_SECRET_KEY=SECRET_KEY,
                       RUSTFS_UNSAFE_BYPASS_DISK_CHECK="true",  # Its setting for tests whose drives share a disk.
                       RUSTFS_STORAGE_CLASS_STANDARD=f"EC:{len(drives) // 3}",
                       **{f"RUSTFS_{name}": "false" for name in off})


class Seaweed(Store):
    title, program_name, package, layouts = "SeaweedFS", "weed", "seaweedfs", ("three",)
    words = ("keeps two copies on three volume servers. The first of these servers is also the only master, filer and "
             "gateway. SeaweedFS syncs nothing.")
    version_option = "version"
    VOLUME_FILES = 6 * 2  # A new bucket gets six volumes.
    GRPC_ABOVE = 10000  # Each of its servers also takes the port that lies so far above its own.

    def __init__(self, directory: pathlib.Path, program: str, layout: str) -> None:
        super().__init__(directory, program, layout)
        first = 11000 + self.ports[0] % self.GRPC_ABOVE  # It is alone in its network, so all ports are free.
        self.all_ports = range(first, first + 6)
        self.ports = [first]

    def launch(self) -> None:
        s3, master, filer, *volumes = self.all_ports
        drives = self.drives(3)
        (self.dir / "s3.json").write_text(json.dumps({"identities": [{
            "name": "bench", "actions": ["Admin", "Read", "Write", "List"],
            "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]}]}))
        ip = f"-ip={self.address}"
        self.spawn("-logtostderr", "server", ip, f"-dir={drives[0]}", f"-master.port={master}",
                   "-master.telemetry=false", "-master.defaultReplication=001", "-master.volumeSizeLimitMB=1024",
                   f"-volume.port={volumes[0]}", "-volume.max=40", "-filer", f"-filer.port={filer}",
                   "-filer.localSocket=filer.sock", "-s3", f"-s3.port={s3}", "-s3.port.iceberg=0", "-s3.config=s3.json",
                   "-s3.localSocket=s3.sock")
        for drive, port in zip(drives[1:], volumes[1:], strict=True):
            self.spawn("-logtostderr", "volume", ip, f"-dir={drive}", f"-port={port}", "-max=40",
                       f"-master={self.address}:{master}")

    def check_volumes(self) -> None:
        if len(list(self.dir.glob(f"d?/{BUCKET}_*.dat"))) < self.VOLUME_FILES:
            raise RuntimeError("the bucket lacks volumes")

    def start(self) -> None:
        """A new master holds most volumes back for some 15 s, and PUTs that come together fail meanwhile."""
        super().start()
        self.insist(self.check_volumes)

    def stop(self) -> None:
        super().stop()
        for kind, port in zip(("s3", "master", "filer", *["volume"] * 3), self.all_ports, strict=True):
            pathlib.Path(f"/tmp/seaweedfs-{kind}-grpc-{port + self.GRPC_ABOVE}.sock").unlink(missing_ok=True)


class Garage(Store):
    title, program_name, package, layouts = "Garage", "garage", "garage", ("three",)
    words = "keeps three copies, which it needs to take writes with a host down. It syncs nothing, as is its default."

    def launch(self) -> None:
        files = []
        for drive, s3, rpc in zip(self.drives(3), self.ports, free_ports(3), strict=True):
            file = drive / "garage.toml"
            file.touch(mode=0o600)
            file.write_text(f'replication_factor = 3\nmetadata_dir = "{drive}/meta"\ndata_dir = "{drive}/data"\n'
                            f'rpc_secret = "{SECRET_KEY}"\nrpc_bind_addr = "{self.address}:{rpc}"\n'
                            f'rpc_public_addr = "{self.address}:{rpc}"\n'
                            f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "{self.address}:{s3}"\n')
            self.spawn("-c", str(file), "server", RUST_LOG="garage=warn")  # It would log each request.
            files.append(str(file))
        for i, name in enumerate(files):
            self.insist(self.call, "-c", name, "status")
            node = self.call("-c", name, "node", "id", "-q")
            for other in files[:i]:
                self.insist(self.call, "-c", other, "node", "connect", node)
            self.insist(self.call, "-c", files[0], "layout", "assign", "-z", f"z{i}", "-c", "20G", node.split("@")[0])
        for command in ("layout apply --version 1", f"key import --yes -n bench {ACCESS_KEY} {SECRET_KEY}",
                        f"key allow --create-bucket {ACCESS_KEY}"):
            self.insist(self.call, "-c", files[0], *command.split())


KINDS: dict[str, type[Store]] = {kind.title: kind for kind in (Minio, Rustfs, Seaweed, Garage)}
