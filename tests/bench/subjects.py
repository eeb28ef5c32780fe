"""subjects.py: what is measured: nginx, and kofn in its layouts; each a set of processes, urls and a key prefix."""
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import threading
import time
from typing import Self

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "cluster/bed"))
import cluster as clusters

BUCKET = "bench"
TICKS = os.sysconf("SC_CLK_TCK")

NGINX_CONF = """
worker_processes {workers};
daemon off;
{user}
pid {dir}/pid;
error_log {dir}/error.log;
events {{ worker_connections 8192; }}
http {{
  access_log off; sendfile on; tcp_nopush on; tcp_nodelay on;
  keepalive_requests 1000000000; client_max_body_size 0;
  client_body_temp_path {dir}/tmp; proxy_temp_path {dir}/tmp-p; fastcgi_temp_path {dir}/tmp-f;
  uwsgi_temp_path {dir}/tmp-u; scgi_temp_path {dir}/tmp-s;
  server {{
    listen 127.0.0.1:{port} reuseport{tls};
    root {dir}/files;
    dav_methods PUT DELETE; create_full_put_path on;
  }}
}}
"""


def cpu_s(pids: list[int]) -> float:
    """CPU seconds that these processes have used, all threads, user and system."""
    seconds = 0.0
    for pid in pids:
        try:  # This is the id of clock_getcpuclockid. The ticks of /proc are too coarse for an idle host.
            seconds += time.clock_gettime(~pid << 3 | 2)
        except OSError:
            continue
    return seconds


def memory(pid: int) -> tuple[int, int]:
    """(RssAnon + RssShmem, VmRSS) in bytes; the index is mapped, so the second is the page cache's too."""
    own = rss = 0
    try:
        for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
            name, _, value = line.partition(":")
            if name in ("RssAnon", "RssShmem"):
                own += int(value.split()[0]) * 1024
            elif name == "VmRSS":
                rss = int(value.split()[0]) * 1024
    except OSError:
        pass
    return own, rss


class MemoryPeak:
    """The largest memory of any one of some processes while the block runs."""

    def __init__(self, pids: list[int]) -> None:
        self.pids, self.own, self.rss = pids, 0, 0
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self.watch, daemon=True)

    def look(self) -> None:
        for pid in self.pids:
            own, rss = memory(pid)
            self.own, self.rss = max(self.own, own), max(self.rss, rss)

    def watch(self) -> None:
        while not self.stop.wait(0.1):
            self.look()

    def __enter__(self) -> Self:
        self.look()
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        self.thread.join()
        self.look()


class Slowed:
    """A process that runs 10 ms of every 100."""

    def __init__(self, pid: int) -> None:
        self.pid, self.stop = pid, threading.Event()
        self.thread = threading.Thread(target=self.pulse, daemon=True)

    def pulse(self) -> None:
        while not self.stop.is_set():
            os.kill(self.pid, signal.SIGSTOP)
            self.stop.wait(0.09)
            os.kill(self.pid, signal.SIGCONT)
            time.sleep(0.01)

    def __enter__(self) -> None:
        self.thread.start()

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        self.thread.join()
        os.kill(self.pid, signal.SIGCONT)


class Nginx:
    name, words, user = "nginx", "nginx: static files, WebDAV PUT; nothing is synced", None

    def __init__(self, directory: pathlib.Path, cert_and_key: tuple[pathlib.Path, pathlib.Path] | None = None) -> None:
        self.tls = ""
        if cert_and_key:
            self.name = "nginx-tls"
            self.tls = " ssl; ssl_protocols TLSv1.3; ssl_certificate {}; ssl_certificate_key {}".format(*cert_and_key)
        self.dir = pathlib.Path(directory) / self.name
        self.port = clusters.free_ports(1)[0]
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> Self:
        (self.dir / "files" / BUCKET).mkdir(parents=True)
        user = "user root;" if os.geteuid() == 0 else ""
        conf = self.dir / "nginx.conf"
        conf.write_text(NGINX_CONF.format(dir=self.dir, port=self.port, workers=os.cpu_count(), user=user,
                                          tls=self.tls))
        binary = shutil.which("nginx") or "/usr/sbin/nginx"
        self.process = subprocess.Popen([binary, "-c", str(conf), "-e", str(self.dir / "error.log")],
                                        stdin=subprocess.DEVNULL, start_new_session=True)
        time.sleep(1)
        if self.process.poll() is not None:
            raise RuntimeError("nginx: " + (self.dir / "error.log").read_text()[-1000:])
        return self

    def pids(self) -> list[int]:
        assert self.process
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
        return [self.process.pid] + [int(p) for p in children.split()]

    def urls(self) -> list[str]:
        return [f"{'https' if self.tls else 'http'}://127.0.0.1:{self.port}/{BUCKET}/"]

    def stop(self) -> None:
        if self.process and self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait(20)


class Kofn:
    """A cluster. `gone` drives are taken away by lose(): those of a single host by moving them, else whole hosts."""

    def __init__(self, directory: pathlib.Path, binary: pathlib.Path, name: str, words: str, hosts: int, drives: int,
                 pool: str, settings: str = "", tls: bool = False, console: bool = False) -> None:
        self.name, self.words, self.pool = name, words, pool
        # Drives of this machine share one disk: a short trash delay keeps overwritten objects from filling it.
        self.cluster = clusters.Cluster(pathlib.Path(directory) / name, hosts, drives, pool, binary=binary, tls=tls,
                                        settings=f"trash_delay: 1s\n{settings}", console=console)
        self.user = f"{self.cluster.access_key}:{self.cluster.secret_key}"
        self.token = ""  # of a temporary `user`
        self.lost: set[str] = set()

    def start(self) -> Self:
        self.cluster.start()
        self.cluster.make_bucket(BUCKET)
        return self

    def alive(self) -> list[clusters.Host]:
        return [h for h in self.cluster.hosts if h.alive() and h.id not in self.lost]

    def pids(self) -> list[int]:
        return [h.pid for h in self.cluster.hosts if h.pid and h.alive()]

    def urls(self) -> list[str]:
        return [f"{h.s3}/{BUCKET}/" for h in self.alive()]

    def buffer_bytes(self) -> int:
        """The most that the stripe buffers of the first host have taken."""
        page = self.cluster.hosts[0].request_admin("GET", "/metrics")[1]
        return int(page.partition(b"\nkofn_buffer_bytes_peak ")[2].split()[0])

    def lose(self, count: int) -> None:
        hosts = self.cluster.hosts
        if len(hosts) == 1:
            host = hosts[0]
            host.kill(signal.SIGTERM)
            for d in host.drives[-count:]:
                d.rename(d.with_name(d.name + ".away"))
            host.start()
            self.cluster.wait_ready([host], what="read")
            return
        for host in hosts[-count:]:
            host.kill(signal.SIGKILL)
        self.cluster.wait_ready(self.alive(), what="read")
        for host in self.alive():
            self.cluster.wait_sight(host, hosts[-count:], up=False)

    def stop(self) -> None:
        self.cluster.stop()


Subject = Nginx | Kofn

LAYOUTS = {
    "one": ("one host, six drives, 4+2", 1, 6, "4+2"),
    "three": ("three hosts, 2+1", 3, 1, "2+1"),
    "six": ("six hosts, 4+2", 6, 1, "4+2"),
}


def kofn(directory: pathlib.Path, binary: pathlib.Path, layout: str, suffix: str = "", tls: bool = False,
         console: bool = False) -> Kofn:
    words, hosts, drives, pool = LAYOUTS[layout]
    name = layout + (f"-{suffix}" if suffix else "")
    return Kofn(directory, binary, name, words + (f", {suffix}" if suffix else ""), hosts, drives, pool, tls=tls,
                console=console)


def losses(pool: str) -> tuple[int, int]:
    """Drives that a pool can lose for reads, and for writes: m, and n - W."""
    k, m, _ = clusters.parse_pool(pool)
    n = k + m
    return m, n - max(k + min(1, m - 1), n // 2 + 1)
