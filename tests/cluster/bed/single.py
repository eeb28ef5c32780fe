"""single.py: a host that is started as `kofn server DIR...`, without a file."""
import contextlib
import pathlib
import signal

from cluster import BINARY, Cluster, Host, free_ports
from wire import eventually


class Single(Host):
    """`kofn server DIR...`: one host without a configuration file. `command` runs another program in front of it."""

    def __init__(self, directory, drives, env=None, front=(), binary=None):
        self.id, self.address, self.dir, self.prefix = "local", "127.0.0.1", pathlib.Path(directory), list(front)
        self.s3_port, self.admin_port = free_ports(2)
        self.binary, self.cluster_env = binary or BINARY, {}
        self.drives, self.log, self.process = [pathlib.Path(d) for d in drives], self.dir / "log", None
        self.env = {"KOFN_SERVER_STATE_DIR": str(self.dir / "state"), "KOFN_SERVER_ANONYMOUS": "true",
                    "KOFN_DRIVE_ALLOW_ANY_FILESYSTEM": "true",
                    "KOFN_SERVER_S3_LISTEN": f"127.0.0.1:{self.s3_port}",
                    "KOFN_SERVER_ADMIN_LISTEN": f"127.0.0.1:{self.admin_port}", **(env or {})}
        if Cluster.peer_timeout:
            self.env.setdefault("KOFN_SERVER_PEER_TIMEOUT", Cluster.peer_timeout)

    @property
    def command(self):
        return [self.binary, "server", *map(str, self.drives)]

    @contextlib.contextmanager
    def running(self):
        self.start(self.env)
        try:
            eventually("the host serves", lambda: self.ready() or not self.alive())
            assert self.alive(), self.log_text()
            yield self
        finally:
            status = self.kill(signal.SIGTERM)
        assert status == 0, f"exit status {status}\n{self.log_text()}"

    def metrics(self):
        status, page = self.request_admin("GET", "/metrics")
        assert status == 200, status
        return page.decode()  # UTF-8 or an error
