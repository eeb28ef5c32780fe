"""All drives are replaced while a client works, and a host is killed while a pool grows.

KOFN_ALL_KILLS=1 kills each host in each phase of the rebalance.
"""
import concurrent.futures
import contextlib
import itertools
import os
import random
import shutil
import signal
import threading
import time

import pytest

from heal_bed import SIZES, B, start, stored
from plan_bed import apply, file_of, moves
from program import kofn
from rebalancing import PHASES, check_service, grow, reach
from replacing import OBJECTS, client, fill, reads, swap
from wire import eventually, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]

KILLS = list(itertools.product(PHASES, range(4))) if os.environ.get("KOFN_ALL_KILLS") else [("metadata", 1)]
LARGE = 3_000_000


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


@pytest.mark.parametrize("phase, victim", KILLS)
def test_host_killed(phase, victim):
    with stored() as (c, store):
        store.fill("before", 40, SIZES)
        grow(c)
        eventually("the rebalance is planned", lambda: moves(c)["slots_left"] or moves(c)["wave"])
        reach(c, store, phase)
        c.hosts[victim].kill()
        killed = time.monotonic()
        check_service(store)
        print(f"{phase}, n{victim + 1}: all was served {time.monotonic() - killed:.1f} s after the kill")
        start(c, c.hosts[victim])
        apply(c, file_of(c), "--force", "--wait")
        store.check()


def test_uploads_outlast_the_rebalance():
    with stored(server="workers: 1\nbody_timeout: 10m") as (c, store), contextlib.ExitStack() as stack:
        uploads = {c.path(B, f"k{i}"): stack.enter_context(contextlib.closing(c.connection(c.hosts[0], 60)))
                   for i in range(8)}
        body, sent = random.randbytes(LARGE), LARGE // 2
        for path, upload in uploads.items():
            upload.request("PUT", path, body[:sent], {**c.auth(None), "Content-Length": str(LARGE)})
        grow(c, "--wait")
        for path, upload in uploads.items():
            upload.send(body[sent:])
            assert upload.getresponse().status == 200
            store.bodies[path] = body
        c.hosts[1].kill()
        store.check()
