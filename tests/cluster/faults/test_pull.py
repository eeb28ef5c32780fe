"""test_pull.py: hosts are killed or paused while clients overwrite keys, and the others answer for every key and list.

The proof suite `pulls` does this hundreds of times, also cuts cables, and holds the answers to a time."""
import signal

import pytest

from overwriting import Clients
from wire import running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(40)]


def pull(c, clients, gone, sig):
    rest = [h for h in c.hosts if h not in gone]
    clients.start(60)
    for host in gone:
        host.process.send_signal(sig)
    failures = clients.ask(rest) or (clients.write(rest) if len(gone) == 1 else [])
    assert not failures, "\n".join([f"without {[h.id for h in gone]}:", *failures, clients.where(rest[0], failures)])
    for host in gone:
        if sig == signal.SIGSTOP:
            host.kill(signal.SIGCONT)
        else:
            host.kill()
            host.start()
    failures = clients.recover()
    assert not failures, failures


@pytest.mark.parametrize(("hosts", "drives", "count"), [(3, 2, 1), (6, 1, 2)])
def test_hosts_go_during_writes(hosts, drives, count, shipped_peer_timeout):
    with running(hosts=hosts, drives_per_host=drives, pool="4+2") as c:
        clients = Clients(c)
        c.wait_whole()
        for i, sig in enumerate((signal.SIGKILL, signal.SIGSTOP, signal.SIGKILL)):
            pull(c, clients, c.hosts[i * count:(i + 1) * count], sig)
