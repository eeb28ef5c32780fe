"""real_stores.py: other S3 stores from the PATH, each on one node, in a network namespace with loopback alone."""
import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import uuid

import botocore.handlers

import real_minio
import sites
from wire import eventually

PORT = 9000
PAIR = "GK" + "0123456789ab" * 2, "0123456789abcdef" * 4  # Garage takes no other form.
START_S = 300


class Store:
    programs: tuple[str, ...] = ()
    versioning = True
    url = f"http://127.0.0.1:{PORT}"

    def __init__(self, work, stack):
        self.work, self.stack = work, stack
        self.env = {"PATH": os.environ["PATH"], "HOME": str(work)}
        self.s3 = sites.client(self.url, *PAIR)
        # boto3 misreads the next answer if a store answers an empty PUT without 100 Continue.
        self.s3.meta.events.unregister("before-call.s3", botocore.handlers.add_expect_header)

    @classmethod
    def missing(cls):
        return [program for program in cls.programs if not shutil.which(program)]

    def spawn(self, command, **env):
        with open(self.work / "log", "a") as log:
            server = subprocess.Popen(command.split(), cwd=self.work, env=self.env | env, stdout=log, stderr=log)
        self.stack.callback(server.wait)
        self.stack.callback(server.kill)

    def call(self, command, check=True):
        done = subprocess.run(command.split(), cwd=self.work, env=self.env, capture_output=True, text=True,
                              timeout=START_S)
        assert done.returncode == 0 or not check, done
        return done

    def takes_writes(self):
        with contextlib.suppress(OSError):
            real_minio.request(PORT, PAIR, "PUT", "/ready")
            return real_minio.request(PORT, PAIR, "PUT", "/ready/key", bytes(5000))[0] == 200
        return False


class Minio(Store):
    programs = ("minio",)

    def launch(self, **env):
        self.spawn(f"minio server --quiet --address 127.0.0.1:{PORT} data", MINIO_CI_CD="1", MINIO_UPDATE="off",
                   MINIO_BROWSER="off", MINIO_ROOT_USER=PAIR[0], MINIO_ROOT_PASSWORD=PAIR[1], **env)


class MinioKms(Minio):
    """It encrypts every object with SSE-KMS, so no ETag is an MD5."""

    def launch(self):
        super().launch(MINIO_KMS_SECRET_KEY=f"one:{'A' * 43}=", MINIO_KMS_AUTO_ENCRYPTION="on")


class Seaweed(Store):
    programs = ("weed",)

    def launch(self):
        (self.work / "s3.json").write_text(json.dumps({"identities": [{
            "name": "test", "actions": ["Admin"], "credentials": [{"accessKey": PAIR[0], "secretKey": PAIR[1]}]}]}))
        # Its sockets have fixed paths in /tmp, which a network namespace does not separate.
        fcntl.flock(self.stack.enter_context(pathlib.Path(shutil.which("weed") or "").open()), fcntl.LOCK_EX)
        for kind, port in ("s3", PORT), ("master", 9333), ("filer", 8888), ("volume", 8080):
            self.stack.callback(pathlib.Path(f"/tmp/seaweedfs-{kind}-grpc-{port + 10000}.sock").unlink, missing_ok=True)
        self.spawn("weed -logtostderr server -ip=127.0.0.1 -dir=. -master.telemetry=false -volume.max=200 "
                   "-master.volumeSizeLimitMB=64 -filer -filer.localSocket=filer.sock "
                   f"-s3 -s3.port={PORT} -s3.port.iceberg=0 -s3.config=s3.json -s3.localSocket=s3.sock")


class Garage(Store):
    programs, versioning = ("garage",), False

    def launch(self):
        config = self.work / "garage.toml"
        config.touch(mode=0o600)
        config.write_text(f'replication_factor = 1\nmetadata_dir = "meta"\ndata_dir = "data"\n'
                          f'rpc_secret = "{PAIR[1]}"\nrpc_bind_addr = "127.0.0.1:3901"\n'
                          f'rpc_public_addr = "127.0.0.1:3901"\n'
                          f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{PORT}"\n')
        self.env["GARAGE_CONFIG_FILE"] = str(config)
        self.spawn("garage server", RUST_LOG="garage=warn")
        eventually("Garage starts", lambda: self.call("garage status", check=False).returncode == 0, START_S)
        node = self.call("garage node id -q").stdout.partition("@")[0]
        for command in (f"layout assign -z one -c 1G {node}", "layout apply --version 1",
                        f"key import --yes {PAIR[0]} {PAIR[1]}", f"key allow --create-bucket {PAIR[0]}"):
            self.call(f"garage {command}")


class Ceph(Store):
    """It has one monitor, and one OSD in memory."""
    programs = ("radosgw", "radosgw-admin", "ceph", "ceph-mon", "ceph-osd", "monmaptool")

    def launch(self):
        fsid, osd, config = uuid.uuid4(), uuid.uuid4(), self.work / "ceph.conf"
        settings = {
            "fsid": fsid, "mon_host": "v2:127.0.0.1:3300", "public_addr": "127.0.0.1", "admin_socket": '""',
            "log_file": f"{self.work}/$name.log", "mon_cluster_log_file": "/dev/null", "mon_data_avail_crit": 0,
            "osd_objectstore": "memstore", "memstore_device_bytes": 4 << 30, "osd_pool_default_size": 1,
            "osd_pool_default_pg_num": 1, "osd_crush_chooseleaf_type": 0, "paxos_propose_interval": 0.05,
            "rgw_frontends": f"beast endpoint=127.0.0.1:{PORT}", "rgw_thread_pool_size": 32,
            "ms_mon_client_mode": "crc",
            **{f"auth_{part}_required": "none" for part in ("cluster", "service", "client")}}
        for name in "mon_data", "osd_data", "rgw_data", "run_dir", "crash_dir":
            settings[name] = self.work / name
            settings[name].mkdir()
        config.write_text("[global]\n" + "".join(f"{name} = {value}\n" for name, value in settings.items()))
        self.env["CEPH_CONF"] = str(config)
        self.call(f"monmaptool --create --addv a [v2:127.0.0.1:3300] --fsid {fsid} monmap")
        self.call("ceph-mon --mkfs -i a --monmap monmap")
        self.spawn("ceph-mon -f -i a")
        self.call(f"ceph osd new {osd}")
        self.call(f"ceph-osd -i 0 --mkfs --osd-uuid {osd}")
        self.spawn("ceph-osd -f -i 0")
        self.call(f"radosgw-admin user create --uid test --display-name test --access-key {PAIR[0]} --secret {PAIR[1]}")
        self.spawn("radosgw -f")


class Rclone(Store):
    """`rclone serve s3` keeps each object as a file."""
    programs, versioning = ("rclone",), False

    @classmethod
    def missing(cls):
        if super().missing() or b"  s3 " not in subprocess.check_output(["rclone", "serve", "--help"]):
            return ["rclone with `serve s3`"]
        return []

    def launch(self):
        (self.work / "data").mkdir()
        self.spawn(f"rclone serve s3 --addr 127.0.0.1:{PORT} --auth-key {','.join(PAIR)} data")


@contextlib.contextmanager
def started(kind, work):
    links = json.loads(subprocess.check_output(["ip", "-json", "link"]))
    assert not [link for link in links if "UP" in link["flags"] and link["ifname"] != "lo"], "it needs a namespace"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    work.mkdir()
    with contextlib.ExitStack() as stack:
        store = kind(work, stack)
        store.launch()
        eventually("the store starts", store.takes_writes, START_S)
        store.s3.delete_object(Bucket="ready", Key="key")
        store.s3.delete_bucket(Bucket="ready")
        yield store
