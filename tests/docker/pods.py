"""pods.py: runs a rendered StatefulSet as real processes, in the place of Kubernetes.

Each pod has a network namespace of its name, a new address at every start, and a read-only root with its volumes.
Arguments, variables, files, probes, hooks, the order of the start and the names in DNS all follow from the manifests.
The machine's /usr and the program under test stand for the image. The caller must have called enter().
"""
import base64
import concurrent.futures
import ctypes
import itertools
import os
import pathlib
import shutil
import socket
import socketserver
import struct
import subprocess
import sys
import threading

from engine import Skip, run, wait

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "proof"))
import netns

CLONE_NEWNS = 0x20000
ROOTS = pathlib.Path("/run/pods")
GATEWAY = f"{netns.PREFIX}.1"
SERVFAIL, NXDOMAIN = 2, 3
OPENSHIFT_ID = 1000650000  # for the user and the volumes' group, if the manifest names none
numbers = itertools.count(10)


def enter():
    """Gives this process a network and mounts of its own, which end with it."""
    why = "it needs root" if os.geteuid() else netns.enter()
    if why or ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        raise Skip(why or "it needs a mount namespace")
    os.umask(0o022)
    run("mount", "--make-rprivate", "/")
    run("mount", "-t", "tmpfs", "none", "/run")
    run("ip", "addr", "add", f"{GATEWAY}/24", "dev", netns.BRIDGE)
    # Otherwise the bridge would take the address of a pod's wire, and change it when that pod goes.
    run("ip", "link", "set", netns.BRIDGE, "address", "02:00:00:00:00:01", "up")


def bind(source, target, mode="ro"):
    if os.path.isdir(source):
        target.mkdir(parents=True, exist_ok=True)
    else:
        target.parent.mkdir(parents=True, exist_ok=True)
        target.touch()
    run("mount", "-o", f"bind,{mode}", source, target)


class Dns(socketserver.UDPServer):
    """The cluster's name server. A client whose address is in `cached` gets those records instead of `records`."""

    def __init__(self):
        super().__init__((GATEWAY, 53), None)
        self.records, self.cached, self.failing = {}, {}, False
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, client):
        query, at, labels = request[0], 12, []
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        address = self.cached.get(client[0], self.records).get(".".join(labels))
        code = SERVFAIL if self.failing else 0 if address else NXDOMAIN
        record = b""
        if code == 0 and query[at + 1:at + 3] == b"\0\1":  # type A
            record = struct.pack("!HHHIH", 0xc00c, 1, 1, 0, 4) + socket.inet_aton(address)
        header = query[:2] + struct.pack("!5H", 0x8580 | code, 1, bool(record), 0, 0)
        self.socket.sendto(header + query[12:at + 5] + record, client)


class Pod:
    def __init__(self, owner, name):
        self.owner, self.name, self.template = owner, name, owner.spec["template"]
        self.spec = self.template["spec"]
        self.container, = self.spec["containers"]
        self.number = next(numbers)
        self.address, self.ready = f"{netns.PREFIX}.{self.number}", False
        self.group = self.spec["securityContext"].get("fsGroup", OPENSHIFT_ID)
        self.log = owner.dir / f"{name}.log"
        self.connect()
        self.volumes = dict(self.make_volumes())
        for container in self.spec.get("initContainers", ()):
            run(*self.prefix_of(container), *container["command"])
        self.prefix = self.prefix_of(self.container)
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.prefix, "kofn", *self.container["args"]], stdout=log, stderr=log)

    def connect(self):
        wire = f"pod{self.number}"
        run("ip", "netns", "add", self.name)
        run("ip", "link", "add", wire, "type", "veth", "peer", "name", "eth0", "netns", self.name)
        run("ip", "link", "set", wire, "master", netns.BRIDGE, "up")
        run("ip", "-n", self.name, "-batch", "-",
            input=f"link set lo up\naddr add {self.address}/24 dev eth0\nlink set eth0 up\n")

    def make_volume(self, name, files=()):
        path = self.owner.dir / name
        path.mkdir(exist_ok=True)
        os.chown(path, 0, self.group)
        path.chmod(0o2775)
        for file in files:
            (path / file).write_text(files[file])
        return path

    def make_volumes(self):
        for claim in self.owner.spec["volumeClaimTemplates"]:
            path = self.make_volume(f"{claim['metadata']['name']}-{self.name}")
            (path / "lost+found").mkdir(0o700, exist_ok=True)
            yield claim["metadata"]["name"], path
        for volume in self.spec["volumes"]:
            files = {}
            if "configMap" in volume:
                files = self.owner.manifests["ConfigMap", volume["configMap"]["name"]]["data"]
            elif "secret" in volume:
                files = self.owner.secret(volume["secret"]["secretName"])
            yield volume["name"], self.make_volume(f"{volume['name']}-{self.number}", files)

    def variables(self, container):
        for variable in container.get("env", ()):
            source = variable["valueFrom"]
            if source == {"fieldRef": {"fieldPath": "metadata.name"}}:
                yield f"{variable['name']}={self.name}"
                continue
            if source == {"fieldRef": {"fieldPath": "metadata.namespace"}}:
                yield f"{variable['name']}={self.owner.metadata['namespace']}"
                continue
            wanted = source["secretKeyRef"]
            secret = self.owner.secret(wanted["name"])
            if wanted["key"] in secret or not wanted.get("optional"):
                yield f"{variable['name']}={secret[wanted['key']]}"

    def prefix_of(self, container):
        """Makes a container's root, and returns the words that run a command in it."""
        root = ROOTS / f"{self.number}-{container['name']}"
        root.mkdir(parents=True)
        run("mount", "-t", "tmpfs", "none", root)
        for path in filter(os.path.exists, ("/usr", "/bin", "/lib", "/lib64", "/proc", "/dev/null")):
            bind(path, root / path[1:])
        bind(self.owner.dir / "kofn", root / "image/kofn")
        (root / "etc").mkdir()
        (root / "etc/resolv.conf").write_text(f"nameserver {GATEWAY}\n")
        (root / "etc/nsswitch.conf").write_text("hosts: dns\n")
        for mount in container["volumeMounts"]:
            bind(self.volumes[mount["name"]], root / mount["mountPath"][1:], "ro" if mount.get("readOnly") else "rw")
        assert container["securityContext"]["readOnlyRootFilesystem"]
        run("mount", "-o", "remount,ro", root)
        ids = self.spec["securityContext"]
        return ["nsenter", f"--net=/run/netns/{self.name}", "chroot", f"--groups={self.group}",
                f"--userspec={ids.get('runAsUser', OPENSHIFT_ID)}:{ids.get('runAsGroup', 0)}", root,
                "env", "-i", "PATH=/image:/usr/bin:/bin", f"KUBERNETES_SERVICE_HOST={GATEWAY}",
                *self.variables(container)]

    def exec(self, *command, **kw):
        return run(*self.prefix, *command, timeout=180, **kw)

    def probe(self, kind):
        assert self.process.poll() is None, f"{self.name} has ended with {self.process.returncode}"
        return self.exec(*self.container[f"{kind}Probe"]["exec"]["command"], check=False).returncode == 0

    def wait_ready(self):
        wait(f"{self.name} is ready", lambda: self.probe("startup") and self.probe("readiness"))
        self.ready = True
        self.owner.publish()

    def stop(self):
        self.ready = False
        self.owner.publish()
        self.exec(*self.container["lifecycle"]["preStop"]["exec"]["command"])
        self.process.terminate()
        assert self.process.wait(self.spec["terminationGracePeriodSeconds"]) == 0

    def remove(self):
        self.ready = False
        self.process.kill()
        self.process.wait()
        run("ip", "netns", "delete", self.name)


class StatefulSet:
    """`secrets` holds the Secrets that exist beside the chart. `pods` is indexed by ordinal."""

    def __init__(self, folder, program, manifests, secrets=None):
        self.dir, self.secrets, self.pods, self.lock = folder, secrets or {}, {}, threading.Lock()
        self.pending = set()  # the ordinals whose nodes are off
        folder.mkdir()
        self.dns = Dns()
        shutil.copy(program, folder / "kofn")
        (folder / "kofn").chmod(0o755)
        self.take(manifests)

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        self.dns.shutdown()
        self.dns.server_close()
        for pod in list(self.pods.values()):
            pod.remove()
            if failure:
                print(f"---- {pod.name}\n{pod.log.read_text()[-3000:]}", file=sys.stderr)

    def take(self, manifests):
        own, = (m for (kind, _), m in manifests.items() if kind == "StatefulSet")
        self.manifests, self.metadata, self.spec = manifests, own["metadata"], own["spec"]

    def secret(self, name):
        if name in self.secrets:
            return self.secrets[name]
        return {key: base64.b64decode(text).decode() for key, text in self.manifests["Secret", name]["data"].items()}

    def publish(self):
        with self.lock:
            self.dns.records = dict(record for (kind, name), m in self.manifests.items() if kind == "Service"
                                    for record in self.records_of(name, m["spec"]))

    def records_of(self, name, service):
        domain = f"{name}.{self.metadata['namespace']}.svc.cluster.local"
        yield domain, GATEWAY
        if name == self.spec["serviceName"] and service["clusterIP"] == "None":
            yield from ((f"{pod.name}.{domain}", pod.address) for pod in list(self.pods.values())
                        if pod.ready or service.get("publishNotReadyAddresses"))

    def delete_service(self, name):
        with self.lock:
            del self.manifests["Service", name]
        self.publish()

    def create(self, ordinal):
        pod = self.pods[ordinal] = Pod(self, f"{self.metadata['name']}-{ordinal}")
        self.publish()
        if self.spec.get("podManagementPolicy") != "Parallel":
            pod.wait_ready()
        return pod

    def kill(self, ordinal):
        self.pods.pop(ordinal).remove()
        self.publish()

    def delete(self, ordinal):
        self.pods[ordinal].stop()
        self.kill(ordinal)

    def scale(self):
        wanted = set(range(self.spec["replicas"]))
        for ordinal in sorted(wanted - self.pods.keys() - self.pending):
            self.create(ordinal)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(self.delete, self.pods.keys() - wanted))

    def wait_ready(self):
        for pod in self.pods.values():
            pod.wait_ready()

    def upgrade(self, manifests):
        """Does what follows `helm upgrade`, and returns the ordinals of the pods that it has renewed."""
        self.take(manifests)
        self.scale()
        assert self.spec["updateStrategy"] == {"type": "RollingUpdate"}
        outdated = sorted((i for i, pod in self.pods.items() if pod.template != self.spec["template"]), reverse=True)
        for ordinal in outdated:
            if self.spec.get("podManagementPolicy") != "Parallel":
                self.wait_ready()
            self.delete(ordinal)
            self.create(ordinal).wait_ready()
        return outdated
