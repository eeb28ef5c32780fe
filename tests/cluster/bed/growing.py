"""growing.py: what the tests of changing members share."""
import concurrent.futures
import contextlib
import signal
import threading

from cluster import Host
from program import kofn
from replacing import OBJECTS, client, start
from wire import eventually


def add_hosts(c, count):
    """Starts new, empty hosts with the new file. The others keep the old one."""
    new = [Host(c, len(c.hosts) + i) for i in range(count)]
    c.hosts += new
    for host in new:
        for directory in host.drives:
            directory.mkdir(parents=True)
        c.write_config(host)
        start_waiting(host)
    return new


def start_waiting(host):
    mark = len(host.log_text())
    host.start()
    eventually(f"{host.id} looks for the others", lambda: "host n1" in host.log_text()[mark:])


def file_of(c, hosts=None):
    """Writes the file of a cluster with these hosts, which no host has been given."""
    first, all_hosts = (hosts or c.hosts)[0], c.hosts
    own, first.config, c.hosts = first.config, c.dir / "wanted.yaml", hosts or c.hosts
    c.write_config(first)
    first.config, c.hosts = own, all_hosts
    return c.dir / "wanted.yaml"


def apply(c, *flags, hosts=None, status=0):
    """All drives share a file system, whose other files a plan takes for data that might not fit."""
    flags = flags if status else ("--force", *flags)
    return kofn((hosts or c.hosts)[0], "cluster", "apply", file_of(c, hosts), *flags, ends=status)


def restart(host):
    """Returns what the host has logged during its start."""
    assert host.kill(signal.SIGTERM) in (0, -signal.SIGKILL)
    mark = len(host.log_text())
    start(host)
    return host.log_text()[mark:]


def drives(host):
    """Returns whether each drive is up, as this host sees it."""
    return {d["name"]: d["up"] for h in host.admin_json("/admin/v1/status")["hosts"] for d in h["drives"]}


def all_see(hosts):
    """Waits until these hosts see each other's drives up, and no other drives."""
    wanted = {f"{h.id}/{d.name}": True for h in hosts for d in h.drives}
    hosts[0].cluster.wait_ready(hosts)
    eventually(f"every host sees {wanted}", lambda: all(drives(h) == wanted for h in hosts))


@contextlib.contextmanager
def load(c):
    """A client works through the first host, and may repeat each request once. Yields what the bucket holds."""
    objects, stop = dict(OBJECTS), threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(client, c, objects, stop)
        try:
            yield objects
        finally:
            stop.set()
        print(f"{running.result()} requests were repeated", flush=True)
