"""cloning.py: a copy of a host, as a cloned virtual machine would be, and what the status says of it."""
import concurrent.futures
import contextlib
import random
import signal
import subprocess

from cluster import Host
from heal_bed import FILE, B, status, whole
from wire import eventually

WORDS = "two machines have been running as host"
STOPS = {"KOFN_TEST_STOP_AFTER_ACCEPTS": "3"}


@contextlib.contextmanager
def copy_of(original, announces=False, resumes=True):
    """Yields a stopped copy with ports of its own. With `announces`, its configuration has its new address.
    Without `resumes` the original stays suspended, which looks like a power cut to the others."""
    c = original.cluster
    clone = Host(c, len(c.hosts) + original.index)
    clone.id, clone.prefix = original.id, original.prefix
    original.kill(signal.SIGSTOP)
    subprocess.run(["cp", "-a", original.dir, clone.dir], check=True)
    if resumes:
        original.kill(signal.SIGCONT)
    clone.log.unlink()
    text = clone.config.read_text().replace(f"{original.dir}/", f"{clone.dir}/")
    ports = {"s3_listen": "s3_port", "admin_listen": "admin_port", "peer_listen": "peer_port"}
    for field, port in (ports | ({"address": "peer_port"} if announces else {})).items():
        text = text.replace(*(f'{field}: "127.0.0.1:{getattr(h, port)}"' for h in (original, clone)))
    clone.config.write_text(text)
    try:
        yield clone
    finally:
        if clone not in c.hosts:
            clone.kill()


def redirect(host, other, port):
    """Gives `other` this peer port in the configuration of `host`."""
    host.config.write_text(host.config.read_text().replace(f':{other.peer_port}"', f':{port}"'))


def problem(host):
    try:
        return status(host)["summary"]["problem"] or ""
    except ConnectionError:
        return ""


def wait_reported(*hosts):
    for host in hosts:
        eventually(f"{host.id} reports the clone", lambda host=host: WORDS in problem(host))


def write_through(store, host, prefix):
    """Writes objects, each until it is acknowledged."""
    store.c.wait_ready([host])
    for key in (f"{prefix}{i}" for i in range(8)):
        body = key.encode().ljust(FILE)
        eventually(f"{key} is written", lambda key=key, body=body: store.c.put(B, key, body, host=host).status == 200)
        store.bodies[store.c.path(B, key)] = body


def die_before_commit(store, gateway, *others):
    """Writes through a host that was started with STOPS, and kills the hosts once all three holders have accepted. The
    client may have had a 200 by then, so the store expects the object."""
    path = store.c.path(B, "last")
    store.bodies[path] = random.randbytes(FILE)
    with concurrent.futures.ThreadPoolExecutor() as client:
        client.submit(store.c.request, "PUT", path, store.bodies[path], host=gateway)
        try:
            eventually("all holders have accepted", lambda: all(
                slot.get("rows") for slot in gateway.admin_json(f"/admin/v1/where?bucket={B}&key=last")["slots"]))
        finally:
            for host in (gateway, *others):
                host.kill()


def run_ahead(store, original):
    """Stops the original after many transactions that the other hosts forget, as they may in a power cut. A copy from
    before them keeps its vote, and does not reach the original's serial with its first writes."""
    c = store.c
    for _ in range(100):
        store.put("original", 100)
    whole(c)
    for host in c.hosts:
        host.kill(signal.SIGTERM)
        if host is not original:
            next(host.dir.rglob("serials")).unlink()
