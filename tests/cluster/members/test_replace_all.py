"""All drives of a 4+2 cluster are replaced one after the other, while a client writes, reads and deletes."""
import concurrent.futures
import shutil
import signal
import threading

from program import kofn
from replacing import OBJECTS, client, fill, reads, swap
from wire import running


def replace(c, host):
    """The last host is replaced as a whole, the one before is stopped for the swap, and the others keep running."""
    whole, stops = host is c.hosts[-1], host in c.hosts[-2:]
    if stops:
        host.kill(signal.SIGTERM)
    swap(host.drives[0])
    if whole:
        shutil.rmtree(host.dir / "state")
    if stops:
        host.start()
    kofn(c.hosts[0], "host" if whole else "drive", "replace", host.id if whole else f"{host.id}/d1", "--wait")
    assert (host.drives[0] / "drive.id").exists()


def test_every_host_under_load():
    with running(hosts=6, pool="4+2") as c, concurrent.futures.ThreadPoolExecutor() as pool:
        fill(c)
        objects, stop = dict(OBJECTS), threading.Event()
        load = pool.submit(client, c, objects, stop)
        try:
            for host in c.hosts:
                replace(c, host)
        finally:
            stop.set()
        print(f"{load.result()} requests were repeated")
        c.wait_whole()
        assert c.list_keys("bucket") == sorted(objects)
        for host in c.hosts[1:3]:
            host.kill()
        reads(c, c.hosts[0], objects)
