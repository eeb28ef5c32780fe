"""test_upgrade.py: what the release stored opens whole in today's build, while the hosts are upgraded one by one.

Three released hosts store everything (stock.py). Each host is then stopped and started with today's build, and every
running host reads everything back, both while that host is away and after it has returned. The first upgraded host
stores everything once more, so that the released hosts have to store and serve today's rows as well.
"""
import signal

import release
from move_bed import move
from quota_bed import holds, limit
from stock import POOLS, Probe, Stock
from upgrading import heal_entries, heal_queue, start, stop, write_degraded
from wire import eventually, running


def move_and_limit(c):
    """Level 2 also stores quotas, and buckets that live in their second instance. Returns the probes."""
    c.make_bucket("moved", headers={"x-kofn-pool": "rs"})
    c.put_whole("moved", "key", b"m" * 200_000)
    eventually("the count", lambda: all(b["holds"] for b in c.hosts[0].admin_json("/admin/v1/buckets")["buckets"]))
    move(c, "default", "moved")
    limit(c, "--objects", "1", bucket="moved")
    return [Probe("/moved/key", b"m" * 200_000), Probe("/moved/more", "QuotaExceeded", 403, "PUT", body=b"x")]


def read_back(c, stocks, step, degraded=()):
    """The last host is asked first: it is upgraded last, so that each probe learns its facts from the release."""
    hosts = [h for h in reversed(c.hosts) if h.alive()]
    for host in hosts:
        for stock in stocks:
            stock.check(host, degraded)
    print(f"{step}: {sum(len(s.probes) for s in stocks)} answers are right at {len(hosts)} hosts", flush=True)


def main():
    release.build()
    with running(binary=release.BINARY, drives_per_host=2, pools=POOLS, cipher_keys=("k1", "k2"),
                 server="peer_timeout: 30s") as c:
        n1, n2, n3 = c.hosts
        heals = release.LEVEL > 1
        later = move_and_limit(c) if heals else []
        stocks = [Stock(c, n1, "released")]
        stocks[0].probes += later
        degraded = write_degraded(c)
        read_back(c, stocks, "the release alone")
        c.binary = release.TODAY
        # For each step: the host, how it ends, and the hosts that take an upload's last part and complete it.
        for host, sig, finishers in ((n1, signal.SIGTERM, (n1, n3)), (n2, signal.SIGKILL, (n3, n2)),
                                     (n3, signal.SIGTERM, (n3, n3))):
            if heals:
                c.wait_whole()
            # At level 1, a chunk that a slow drive has missed stays missing.
            missed = () if heals else {e.get("bucket") for e in heal_entries(host)} - {""}
            stop(c, host, sig)
            read_back(c, stocks, f"{host.id} is away", missed)
            start(c, host)
            if host is n1:
                stocks.append(Stock(c, n1, "today"))
            for stock in stocks:
                stock.finish_upload(*finishers)
            read_back(c, stocks, f"{host.id} runs today's build")
            if host is n3:  # Drives of level 1 heal once the last host is upgraded.
                heals = True
                c.wait_whole()
            assert heal_queue(host) == (set() if heals else set(degraded)), heal_queue(host)
            for probe in degraded.values():
                probe.check(c, host)
        holds(n1, 200_001, 2, "degraded")  # The drives have counted what the release stored.


if __name__ == "__main__":
    main()
