"""cluster.py: a kofn cluster of real processes on loopback, for tests, for the demo and for `./run cluster`.

Ports are free ones; processes are ended by pid; everything lies under one directory. As a program it keeps a cluster in
the foreground until SIGINT or SIGTERM.
"""
import argparse
import base64
import concurrent.futures
import contextlib
import functools
import hashlib
import http.client
import json
import os
import pathlib
import re
import secrets
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Iterator, Sequence
from typing import Any, ClassVar, Self

SANITIZER_WORDS = ("ERROR: AddressSanitizer", "ERROR: LeakSanitizer", "runtime error:", "WARNING: ThreadSanitizer",
                   "Assertion `")
START_TIMEOUT_S = 60
STOP_TIMEOUT_S = 90
LONG = os.environ.get("KOFN_TEST_LONG") == "1"  # selects the long form of the tests that have one
SOURCE = pathlib.Path(__file__).resolve().parents[3]
BINARY = pathlib.Path(os.environ.get("KOFN_BIN", SOURCE / "build/kofn")).resolve()
SWITCHES = pathlib.Path(os.environ.get("KOFN_SWITCHES_BIN", BINARY.with_name("kofn-switches"))).resolve()


PORTS = range(10240, 32000)  # below the range that outgoing connections take their ports from
_given: dict[int, socket.socket] = {}  # port -> what keeps it ours


def _claim(port: int) -> socket.socket | None:
    """Keeps other tests from a port while the host that has it is down: a name that lives as long as this process."""
    claim = socket.socket(socket.AF_UNIX)
    try:
        claim.bind(f"\0kofn-test-port-{port}")
        return claim
    except OSError:
        claim.close()
        return None


def free_ports(count: int) -> list[int]:
    """Ports that no process listens on, and that no client of ours can be given while a host is down."""
    found: list[int] = []
    while len(found) < count:
        port = secrets.choice(PORTS)
        claim = None if port in _given else _claim(port)
        if not claim:
            continue
        with socket.socket() as s:
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                claim.close()
                continue
        _given[port] = claim
        found.append(port)
    return found


@functools.cache
def knows_field(binary: str | pathlib.Path, name: str) -> bool:
    """Whether this build has the configuration field. A released build refuses the fields that came later."""
    return name.encode() in pathlib.Path(binary).read_bytes()


def parse_pool(text: str) -> tuple[int, int, str | None]:
    m = re.fullmatch(r"(\d+)\+(\d+)(?::(\w+))?", text)
    if not m:
        raise ValueError(f"pool `{text}` is not K+M or K+M:technique")
    return int(m.group(1)), int(m.group(2)), m.group(3)


def token_named_in(refusal: bytes, port: int) -> str:
    """Reads the token whose places a 401 of the admin port names. A test may have hidden or erased the file."""
    places = json.loads(refusal)
    with contextlib.suppress(KeyError, OSError):
        if os.readlink(places["token_copy"]).startswith(f"/memfd:/admin-{port}.token"):
            return pathlib.Path(places["token_copy"]).read_text().strip()
    return pathlib.Path(places["token_file"]).read_text().strip()


def connect_from(network: str, address: tuple[str, int], timeout: float) -> socket.socket:
    """Connects from within the network namespace of that file. Only a short-lived thread enters it."""
    def connect() -> socket.socket:
        with open(network) as namespace:
            os.setns(namespace, os.CLONE_NEWNET)
        return socket.create_connection(address, timeout)
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(connect).result()


class Host:
    token = ""  # of the admin port, once it has asked for it

    def __init__(self, cluster: "Cluster", index: int) -> None:
        self.cluster, self.index, self.cluster_env = cluster, index, cluster.env
        self.id = f"n{index + 1}"
        self.address = cluster.addresses[index] if cluster.addresses else "127.0.0.1"
        self.prefix = cluster.prefixes[index] if cluster.prefixes else []
        self.dir = cluster.dir / self.id
        self.s3_port, self.peer_port, self.admin_port, self.console_port = free_ports(4)
        self.drives = [self.dir / f"d{i + 1}" for i in range(cluster.drives_per_host)]
        self.index_path: pathlib.Path | None = None
        self.config = self.dir / "kofn.yaml"
        self.log = self.dir / "log"
        self.process: subprocess.Popen[bytes] | None = None

    @property
    def s3(self) -> str:
        return f"{'https' if self.cluster.tls else 'http'}://{self.address}:{self.s3_port}"

    @property
    def admin(self) -> str:
        return f"http://{self.address}:{self.admin_port}"

    @property
    def console(self) -> str:
        return f"{'https' if self.cluster.tls else 'http'}://{self.address}:{self.console_port}"

    @property
    def command(self) -> list[str]:
        return [str(self.cluster.binary), "server", "--config", str(self.config)]

    @property
    def pid(self) -> int | None:
        return self.process.pid if self.process else None

    def start(self, extra_env: dict[str, str] | None = None) -> Self:
        env = {k: v for k, v in os.environ.items() if not k.startswith("KOFN_") or k.startswith("KOFN_TEST_")}
        for name in ("container", "KUBERNETES_SERVICE_HOST"):  # The advice must not depend on where the tests run.
            env.pop(name, None)
        env.update(self.cluster_env | (extra_env or {}))
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.prefix, *self.command], stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, env=env, start_new_session=True)
        return self

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def kill(self, sig: int = signal.SIGKILL) -> int | None:
        """Sends a signal; waits until the process has stopped or ended, and returns the exit status if it has one."""
        if not self.process or not self.alive():
            return self.process.returncode if self.process else None
        self.process.send_signal(sig)
        if sig == signal.SIGSTOP:  # The other threads run on until the one that takes the signal is scheduled.
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        if sig in (signal.SIGSTOP, signal.SIGCONT):
            return None
        return self.process.wait(STOP_TIMEOUT_S)

    @property
    def enter(self) -> list[str]:
        """The words that run a command on the host's own machine, where alone its token works."""
        return [shutil.which("nsenter") or "nsenter", self.prefix[1]] if self.prefix[:1] == ["nsenter"] else []

    def request_admin(self, method: str, path: str, body: bytes | str | None = None,
                      timeout: float = 60) -> tuple[int, bytes]:
        """Sends the token. Like a command, it learns from a refusal where that is."""
        def send() -> tuple[int, bytes]:
            with contextlib.closing(http.client.HTTPConnection(self.address, self.admin_port, timeout=timeout)) as c:
                if self.enter:
                    c.sock = connect_from(self.enter[1].removeprefix("--net="), (c.host, c.port), timeout)
                c.request(method, path, body, {"Authorization": f"Bearer {self.token}"} if self.token else {})
                r = c.getresponse()
                return r.status, r.read()

        status, answer = send()
        if status != 401:
            return status, answer
        self.token = token_named_in(answer, self.admin_port)
        return send()

    def token_line(self) -> str:
        """The header line for a test that writes its own request."""
        self.admin_json("/admin/v1/log")
        return f"Authorization: Bearer {self.token}"

    def admin_json(self, path: str) -> Any:
        status, body = self.request_admin("GET", path)
        if status != 200:
            raise AssertionError(f"{self.id} {path}: {status} {body[:300]!r}")
        return json.loads(body)

    def ready(self, what: str = "write") -> bool:
        try:
            return self.request_admin("GET", f"/health/ready?for={what}", timeout=20)[0] == 200
        except OSError:
            return False

    def log_text(self) -> str:
        return self.log.read_text(errors="replace") if self.log.exists() else ""


class Answer:
    def __init__(self, status: int, headers: Any, body: bytes) -> None:
        self.status, self.headers, self.body = status, headers, body

    def code(self) -> str | None:
        m = re.search(rb"<Code>(\w+)</Code>", self.body)
        return m.group(1).decode() if m else None

    def __repr__(self) -> str:
        return f"<{self.status} {self.code() or ''} {self.body[:200]!r}>"


class Cluster:
    entered: ClassVar[list["Cluster"]] = []  # those whose `with` block is running
    peer_timeout: ClassVar[str | None] = None  # for hosts that set none; None is the product's default

    def __init__(self, directory: str | pathlib.Path, hosts: int = 3, drives_per_host: int = 1, pool: str = "2+1",
                 binary: str | pathlib.Path | None = None, settings: str = "",
                 pools: Sequence[tuple[str, str, str]] | None = None, server: str = "",
                 zones: Sequence[str] | None = None, addresses: Sequence[str] | None = None,
                 prefixes: Sequence[list[str]] | None = None, users: Sequence[str] = (),
                 cipher_keys: Sequence[str] = (), tls: bool = False, repair: str = "",
                 console: bool = False, env: dict[str, str] | None = None) -> None:
        """`addresses` and `prefixes`, one per host: where it listens, and the command that runs it (it must exec, so
        that the process stays our child): hosts in network namespaces of their own. `users`: names of more users, each
        with the key pair that key_of(name) says. `cipher_keys`: names of keys for encryption.keys, in files of these
        names. `tls`: the hosts serve `cert_file` and `key_file`, and clients trust `ca_file`. `settings`, `server` and
        `repair` are lines of the sections drive, server and repair. `env` is added to each host's environment."""
        self.dir = pathlib.Path(directory).resolve()
        self.drives_per_host = drives_per_host
        self.pool = pool
        self.binary = pathlib.Path(binary or BINARY).resolve()
        self.access_key = "KOFN" + secrets.token_hex(8).upper()
        self.secret_key = secrets.token_hex(20)
        self.settings, self.server, self.zones, self.users = settings, server, zones, users
        self.cipher_keys = cipher_keys
        self.repair, self.env = repair, env or {}
        self.addresses, self.prefixes = addresses, prefixes
        self.pools = pools or [("default", pool, "")]
        self.dir.mkdir(parents=True, exist_ok=True)
        (self.dir / "secret").write_text(secrets.token_hex(32))
        (self.dir / "secret_key").write_text(self.secret_key)
        for name in ("secret", "secret_key"):
            os.chmod(self.dir / name, 0o600)
        self.hosts = [Host(self, i) for i in range(hosts)]
        self.tls, self.console = tls, console
        self.cert_file, self.key_file = self.dir / "cert.pem", self.dir / "key.pem"
        self.ca_file = self.cert_file
        if tls:
            subprocess.run([self.binary, "cert", "self-signed", "--dir", self.dir, "localhost",
                            *{h.address for h in self.hosts}], check=True, stdout=subprocess.DEVNULL)
        for h in self.hosts:
            for d in h.drives:
                d.mkdir(parents=True, exist_ok=True)
            self.write_config(h)

    def write_config(self, host: Host) -> None:
        lines = [f"cluster: {{name: test, secret_file: {self.dir}/secret}}", "hosts:"]
        for i, h in enumerate(self.hosts):
            index = f", index_path: {h.index_path}" if h.index_path else ""
            drives = ", ".join(f"{{name: {d.name}, path: {d}{index}}}" for d in h.drives)
            zone = f", zone: {self.zones[i]}" if self.zones else ""
            lines.append(f'  - {{id: {h.id}, address: "{h.address}:{h.peer_port}"{zone}, drives: [{drives}]}}')
        lines.append("pools:")
        for name, pool, extra in self.pools:
            k, m, technique = parse_pool(pool)
            t = f", technique: {technique}" if technique else ""
            lines.append(f"  - {{name: {name}, k: {k}, m: {m}{t}{extra}}}")
        lines.append("users:")
        lines.append(f"  - {{name: root, access_key: {self.access_key}, secret_key_file: {self.dir}/secret_key}}")
        for name in self.users:
            access_key, secret_key = self.key_of(name)
            (self.dir / f"secret_key_{name}").write_text(secret_key)
            os.chmod(self.dir / f"secret_key_{name}", 0o600)
            lines.append(
                f"  - {{name: {name}, access_key: {access_key}, secret_key_file: {self.dir}/secret_key_{name}}}")
        lines.append("server:")
        for field, value in [("host", host.id), ("s3_listen", f'"{host.address}:{host.s3_port}"'),
                             ("admin_listen", f'"{host.address}:{host.admin_port}"'),
                             ("peer_listen", f'"{host.address}:{host.peer_port}"'), ("state_dir", host.dir / "state")]:
            lines.append(f"  {field}: {value}")
        if self.console:
            lines.append(f'  console_listen: "{host.address}:{host.console_port}"')
        elif knows_field(self.binary, "console_listen"):
            lines.append("  console_listen: off")
        if self.tls:
            lines.append(f"  tls: [{{cert_file: {self.cert_file}, key_file: {self.key_file}}}]")
        lines += [f"  {line}" for line in self.server.splitlines() if line.strip()]
        if self.peer_timeout and "peer_timeout:" not in self.server:
            lines.append(f"  peer_timeout: {self.peer_timeout}")
        if self.cipher_keys:
            lines += ["encryption:", "  keys:"]
            lines += [f"    - {{name: {name}, file: {self.cipher_key(name)}}}" for name in self.cipher_keys]
        if self.repair:
            lines += ["repair:", *(f"  {line}" for line in self.repair.splitlines())]
        lines.append("drive:")
        if knows_field(self.binary, "allow_any_filesystem"):
            lines.append("  allow_any_filesystem: true")  # /tmp is a tmpfs on Debian 13.
        lines += [f"  {field}: {value}" for field, value in (("reserve_bytes", "64MiB"), ("index_map_bytes", "1GiB"))
                  if f"{field}:" not in self.settings]
        lines += [f"  {line}" for line in self.settings.splitlines() if line.strip()]
        host.config.write_text("\n".join(lines) + "\n")

    def cipher_key(self, name: str) -> pathlib.Path:
        path = self.dir / f"cipher_{name}"
        if not path.exists():  # a host may be reading it
            path.touch(mode=0o600)
            path.write_text(hashlib.sha256(name.encode()).hexdigest())
        return path

    # ---- life ----
    def start(self, wait: str | None = "write") -> Self:
        for h in self.hosts:
            h.start()
        if wait:
            self.wait_ready(what=wait)
            self.wait_same_sight()
        return self

    def wait_same_sight(self) -> None:
        """Waits until all hosts see the same drives. A host is ready with a mere quorum, and a write at that moment
        would lack a chunk until it is healed."""
        end = time.monotonic() + START_TIMEOUT_S
        while True:
            views = [{d["name"] for x in h.admin_json("/admin/v1/status")["hosts"] for d in x["drives"] if d["up"]}
                     for h in self.hosts]
            if all(view == views[0] for view in views):
                return
            assert time.monotonic() < end, f"the hosts see different drives: {views}"
            time.sleep(0.05)

    def wait_whole(self, host: Host | None = None, timeout: float = 120) -> None:
        """Waits until the status says that every drive has all its rows and chunks."""
        end = time.monotonic() + timeout
        while not (heal := (host or self.hosts[0]).admin_json("/admin/v1/status")["heal"])["whole"]:
            assert time.monotonic() < end, f"the cluster does not become whole: {heal}"
            time.sleep(0.1)

    def wait_ready(self, hosts: Sequence[Host] | None = None, what: str = "write",
                   timeout: float = START_TIMEOUT_S) -> None:
        end = time.monotonic() + timeout
        waiting = list(hosts or self.hosts)
        while waiting:
            for h in waiting:
                if not h.alive():
                    raise AssertionError(f"{h.id} ended with {h.process and h.process.returncode}:\n"
                                         f"{h.log_text()[-3000:]}")
            waiting = [h for h in waiting if not h.ready(what)]
            if waiting and time.monotonic() > end:
                logs = "\n".join(f"--- {h.id}\n{h.log_text()[-2000:]}" for h in waiting)
                raise AssertionError(f"not ready for {what} after {timeout} s:\n{logs}")
            if waiting:
                time.sleep(0.05)

    def wait_sight(self, host: Host, others: Sequence[Host], up: bool = True, timeout: float = START_TIMEOUT_S) -> None:
        """Until `host` sees the drives of `others` up (or down)."""
        ids = {h.id for h in others}
        end = time.monotonic() + timeout
        while True:
            seen = {x["id"]: all(d["up"] for d in x["drives"]) for x in host.admin_json("/admin/v1/status")["hosts"]}
            if all(seen[i] == up for i in ids):
                return
            if time.monotonic() > end:
                raise AssertionError(f"{host.id} does not see {ids} {'up' if up else 'down'}: {seen}")
            time.sleep(0.05)

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """Suspends the running hosts, so that their checkpoints and heals change no file during the block."""
        hosts = [h for h in self.hosts if h.alive()]
        try:
            for h in hosts:
                h.kill(signal.SIGSTOP)
            yield
        finally:
            for h in hosts:
                h.kill(signal.SIGCONT)

    def stop(self, sig: int = signal.SIGTERM) -> list[int]:
        """Ends all hosts, also those that a user started again by hand. Returns exit statuses."""
        for h in self.hosts:
            if h.process and h.alive():
                h.process.send_signal(signal.SIGCONT)
                h.process.send_signal(sig)
        statuses = []
        for h in self.hosts:
            if not h.process:
                continue
            try:
                statuses.append(h.process.wait(STOP_TIMEOUT_S))
            except subprocess.TimeoutExpired:
                h.process.kill()
                statuses.append(h.process.wait())
        for pid in self.strangers():
            os.kill(pid, signal.SIGTERM)
        end = time.monotonic() + STOP_TIMEOUT_S
        while self.strangers() and time.monotonic() < end:
            time.sleep(0.05)
        for pid in self.strangers():
            os.kill(pid, signal.SIGKILL)
        return statuses

    def strangers(self) -> list[int]:
        """Pids of hosts of this directory that are not our children."""
        ours = {h.pid for h in self.hosts if h.alive()}
        configs = {str(h.config) for h in self.hosts}
        found = []
        for entry in pathlib.Path("/proc").iterdir():
            if not entry.name.isdigit() or int(entry.name) in ours:
                continue
            try:
                args = (entry / "cmdline").read_bytes().decode(errors="replace").split("\0")
                state = (entry / "stat").read_text().rpartition(")")[2].split()[0]
            except OSError:
                continue
            if state != "Z" and "server" in args and configs & set(args):
                found.append(int(entry.name))
        return found

    def __enter__(self) -> Self:
        self.entered.append(self)
        return self

    def __exit__(self, kind: object, value: object, trace: object) -> None:
        self.entered.remove(self)
        if kind is not None:
            print(self.explain(), file=sys.stderr)
        self.stop()
        if kind is not None:
            return
        for h in self.hosts:  # a host that was to be killed anyway must not have ended by itself before
            said = [line for line in h.log_text().splitlines() if any(w in line for w in SANITIZER_WORDS)]
            assert not said, f"{h.id} says: {said[:3]}\n{h.log_text()[-4000:]}"

    def explain(self) -> str:
        """Returns each host's status, metrics and last log lines, and saves the pages beside its log."""
        parts = []
        for h in self.hosts:
            for name, path in (("status.json", "/admin/v1/status"), ("metrics.txt", "/metrics")):
                try:
                    status, body = h.request_admin("GET", path, timeout=5)
                    (h.dir / name).write_bytes(body)
                    body = re.sub(rb"(?m)^(#|\w+_duration_).*\n", b"", body)
                    parts.append(f"--- {h.id} {path}: {status}\n{body.decode(errors='replace')[-6000:]}")
                except (OSError, http.client.HTTPException) as e:
                    parts.append(f"--- {h.id} {path}: {e}")
            parts.append(f"--- {h.log}\n{h.log_text()[-4000:]}")
        return "\n".join(parts)

    # ---- a small S3 client ----
    def key_of(self, name: str) -> tuple[str, str]:
        return f"KEYOF{name.upper()}", f"secret-of-{name}-0123456789"

    def auth(self, user: str | None = None) -> dict[str, str]:
        access_key, secret_key = self.key_of(user) if user else (self.access_key, self.secret_key)
        pair = base64.b64encode(f"{access_key}:{secret_key}".encode()).decode()
        return {"Authorization": "Basic " + pair}

    def trust(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.ca_file)

    def connection(self, host: Host, timeout: float = 60) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(host.address, host.s3_port, timeout=timeout, context=self.trust())
        return http.client.HTTPConnection(host.address, host.s3_port, timeout=timeout)

    def request(self, method: str, path: str, body: bytes | str | None = None, headers: dict[str, str] | None = None,
                host: Host | int | None = None, timeout: float = 60, auth: bool = True,
                user: str | None = None) -> Answer:
        """`path` is sent as it is (percent-encoded by the caller). `user`: another than root."""
        h = self.hosts[0] if host is None else host if isinstance(host, Host) else self.hosts[host]
        all_headers = dict(self.auth(user) if auth else {})
        all_headers.update(headers or {})
        c = self.connection(h, timeout)
        try:
            c.request(method, path, body, all_headers)
            r = c.getresponse()
            return Answer(r.status, r.headers, r.read())
        finally:
            c.close()

    @staticmethod
    def path(bucket: str, key: str) -> str:
        return f"/{bucket}/" + urllib.parse.quote(key, safe="/~")

    def put(self, bucket: str, key: str, body: bytes | str, **kw: Any) -> Answer:
        return self.request("PUT", self.path(bucket, key), body, **kw)

    def get(self, bucket: str, key: str, **kw: Any) -> Answer:
        return self.request("GET", self.path(bucket, key), **kw)

    def head(self, bucket: str, key: str, **kw: Any) -> Answer:
        return self.request("HEAD", self.path(bucket, key), **kw)

    def delete(self, bucket: str, key: str, **kw: Any) -> Answer:
        return self.request("DELETE", self.path(bucket, key), **kw)

    def put_whole(self, bucket: str, key: str, body: bytes | str, **kw: Any) -> Any:
        """PUTs until all drives of the key have it, and returns its slots: a PUT that has its quorum does not wait for
        a drive that is slower than a second, and a test that counts on every chunk would fail on a slow machine."""
        query = urllib.parse.urlencode({"bucket": bucket, "key": key})
        end = time.monotonic() + START_TIMEOUT_S
        while True:
            a = self.put(bucket, key, body, **kw)
            assert a.status in (200, 503), a
            for _ in range(100):
                slots = self.hosts[0].admin_json(f"/admin/v1/where?{query}")["slots"]
                rows = [s["rows"][0] for s in slots if s.get("rows")]
                if len(rows) == len(slots) and len({r["version"] for r in rows}) == 1 and \
                        all(r["chosen"] and r["chunk"] != "missing" for r in rows):
                    return slots
                time.sleep(0.03)
            assert time.monotonic() < end, f"no PUT of {key} reaches all its drives: {slots}"

    def make_bucket(self, bucket: str, acls: bool = False, **kw: Any) -> Answer:
        """`acls` removes its ownership controls, so that it accepts `public-read`."""
        a = self.request("PUT", f"/{bucket}", **kw)
        assert a.status == 200, a
        assert not acls or self.request("DELETE", f"/{bucket}?ownershipControls").status == 204
        return a

    def list_keys(self, bucket: str, query: str = "", host: Host | int | None = None) -> list[str]:
        """All keys, page by page."""
        keys, token = [], None
        while True:
            q = "list-type=2&encoding-type=url" + (f"&{query}" if query else "")
            q += f"&continuation-token={token}" if token else ""
            a = self.request("GET", f"/{bucket}?{q}", host=host)
            assert a.status == 200, a
            keys += [urllib.parse.unquote(k) for k in re.findall(r"<Key>(.*?)</Key>", a.body.decode())]
            m = re.search(r"<NextContinuationToken>(.*?)<", a.body.decode())
            if not m:
                return keys
            token = m.group(1)

    def describe(self) -> dict[str, Any]:
        return {
            "hosts": [{"id": h.id, "pid": h.pid, "s3": h.s3, "admin": h.admin, "drives": [str(d) for d in h.drives],
                       "config": str(h.config), "log": str(h.log), "command": shlex.join(h.command),
                       "token_file": str(h.dir / f"state/admin-{h.admin_port}.token"),
                       **({"console": h.console} if self.console else {})}
                      for h in self.hosts],
            "access_key": self.access_key, "secret_key": self.secret_key, "pool": self.pool,
            **({"ca_file": str(self.ca_file)} if self.tls else {})}

    def write_json(self) -> pathlib.Path:
        path = self.dir / "cluster.json"
        tmp = path.with_suffix(".tmp")
        tmp.touch(mode=0o600)
        tmp.write_text(json.dumps(self.describe(), indent=2) + "\n")
        tmp.rename(path)
        return path


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def tree(directory: str | pathlib.Path) -> dict[str, int]:
    """Every file below a directory with its size: what a refused request must not change."""
    out = {}
    for root, _, files in os.walk(directory):
        for f in files:
            p = os.path.join(root, f)
            try:
                out[os.path.relpath(p, directory)] = os.stat(p).st_size
            except FileNotFoundError:
                pass
    return out


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run cluster", description="Keeps a cluster in the foreground.")
    parser.add_argument("--hosts", type=int, default=3)
    parser.add_argument("--drives-per-host", type=int, default=1)
    parser.add_argument("--pool", default="2+1", help="K+M or K+M:technique")
    parser.add_argument("--dir", required=True, help="everything lies here; DIR/cluster.json is written once it serves")
    parser.add_argument("--tls", action="store_true", help="HTTPS, with a self-signed certificate in DIR/cert.pem")
    args = parser.parse_args()
    try:
        parse_pool(args.pool)
    except ValueError as e:
        parser.error(str(e))
    if args.hosts < 1 or args.drives_per_host < 1:
        parser.error("--hosts and --drives-per-host are 1 or more")
    directory = pathlib.Path(args.dir)
    if directory.exists() and any(directory.iterdir()):
        parser.error(f"{directory} is not empty")
    stopping: list[int] = []
    for sig in (signal.SIGINT, signal.SIGTERM):
        signal.signal(sig, lambda *_: stopping.append(1))
    cluster = Cluster(directory, args.hosts, args.drives_per_host, args.pool, tls=args.tls, console=True)
    check = subprocess.run([str(cluster.binary), "config", "check", str(cluster.hosts[0].config)], text=True,
                           stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    if check.returncode != 0:
        print(check.stderr.strip(), file=sys.stderr)
        return 2
    cluster.start(wait=None)
    try:
        end = time.monotonic() + START_TIMEOUT_S
        while not stopping and not all(h.ready() for h in cluster.hosts):
            dead = [h for h in cluster.hosts if not h.alive()]
            if dead or time.monotonic() > end:
                for h in dead or cluster.hosts:
                    print(f"--- {h.id}\n{h.log_text()[-2000:]}", file=sys.stderr)
                return 1
            time.sleep(0.05)
        if not stopping:
            path = cluster.write_json()
            first = cluster.hosts[0]
            curl = f"curl --cacert {shlex.quote(str(cluster.ca_file))}" if args.tls else "curl"
            print(f"{args.hosts} hosts serve; {path} says where. Try:\n"
                  f"  {curl} -u {cluster.access_key}:{cluster.secret_key} -X PUT {first.s3}/bucket\n"
                  f"  {curl} -u {cluster.access_key}:{cluster.secret_key} -T FILE {first.s3}/bucket/key\n"
                  f"  {cluster.binary} status {first.admin[7:]}\n"
                  f"The console is at {first.console}.\n"
                  "Ctrl-C ends it.", flush=True)
        while not stopping:
            time.sleep(0.2)
            for h in cluster.hosts:
                h.alive()  # reaps what was killed
    finally:
        cluster.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
