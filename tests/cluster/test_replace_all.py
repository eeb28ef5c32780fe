"""All drives of a 4+2 cluster are replaced one after the other, while a client writes, reads and deletes."""
import concurrent.futures
import random
import shutil
import signal
import threading
import time

from replacing import OBJECTS, fill, kofn, reads, swap
from wire import expect, running

OUTAGE = threading.Lock()  # A test holds it while the pool cannot write, and a repeated request waits for it.


def client(c, objects, stop):
    """Keeps `objects` equal to the bucket. Each request may be repeated once. Returns how many were."""
    rng, repeated = random.Random(1), 0

    def ask(method, key, body=None):
        nonlocal repeated
        answer = c.request(method, f"/bucket/{key}", body)
        if answer.status != 503:
            return answer
        repeated += 1
        with OUTAGE:
            time.sleep(int(answer.headers["Retry-After"]))
            return c.request(method, f"/bucket/{key}", body)

    while not stop.wait(0.1):
        key = f"load-{rng.randrange(20)}"
        answer = expect(ask("GET", key), 200 if key in objects else 404)
        assert key not in objects or answer.body == objects[key], key
        if rng.random() < 0.3:
            expect(ask("DELETE", key), 204)
            objects.pop(key, None)
        else:
            objects[key] = rng.randbytes(rng.choice([100, 5000, 300_000]))
            expect(ask("PUT", key, objects[key]), 200)
    return repeated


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


def main():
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


if __name__ == "__main__":
    main()
