"""test_upgrade.py: everything stays readable while the hosts are upgraded one by one, and while they go back.

Three released hosts store everything (stock.py). Each host is then stopped and started with today's build, and every
running host reads everything back, both while that host is away and after it has returned. The first upgraded host
stores everything once more, so that the released hosts have to store and serve today's rows as well. After the last
host, all go back to the release in the same way, because the first has had KOFN_ROLLBACK_TO. A second upgrade without
that variable starts the compression, and ends the way back.
"""
import signal

import release
from move_bed import move
from program import kofn
from quota_bed import holds, limit
from stock import POOLS, Probe, Stock
from upgrading import level, start, stop, wait_for_todays_level
from wire import eventually, expect, running


def move_and_limit(c):
    """Stores a quota, and a bucket that lives in its second instance. Returns the probes."""
    c.make_bucket("moved", headers={"x-kofn-pool": "rs"})
    c.put_whole("moved", "key", b"m" * 200_000)
    eventually("the count", lambda: all(b["holds"] for b in c.hosts[0].admin_json("/admin/v1/buckets")["buckets"]))
    move(c, "default", "moved")
    limit(c, "--objects", "1", bucket="moved")
    return [Probe("/moved/key", b"m" * 200_000), Probe("/moved/more", "QuotaExceeded", 403, "PUT", body=b"x")]


def write_degraded(c, bucket):
    """Writes while the last host is away. Returns the probes."""
    written = {f"/{bucket}/small": b"s", f"/{bucket}/large": b"l" * 200_000}
    c.make_bucket(bucket)
    stop(c, c.hosts[-1], signal.SIGTERM)
    for path, data in written.items():
        expect(c.request("PUT", path, data), 200)
    start(c, c.hosts[-1])
    return [Probe(path, data) for path, data in written.items()]


def read_back(c, stocks, step):
    """The last host is asked first: it is upgraded last, so that each probe learns its facts from the release."""
    hosts = [h for h in reversed(c.hosts) if h.alive()]
    for host in hosts:
        for stock in stocks:
            stock.check(host)
    print(f"{step}: {sum(len(s.probes) for s in stocks)} answers are right at {len(hosts)} hosts", flush=True)


def upgrade(c, stocks):
    n1, n2, n3 = c.hosts
    c.binary = release.TODAY
    n1.cluster_env = n1.cluster_env | {"KOFN_ROLLBACK_TO": release.VERSION}
    # For each step: the host, how it ends, and the hosts that take an upload's last part and complete it.
    for host, sig, finishers in ((n1, signal.SIGTERM, (n1, n3)), (n2, signal.SIGKILL, (n3, n2)),
                                 (n3, signal.SIGTERM, (n3, n3))):
        c.wait_whole()
        stop(c, host, sig)
        read_back(c, stocks, f"{host.id} is away")
        start(c, host)
        if host is n1:
            stocks.append(Stock(c, n1, "today"))
        for stock in stocks:
            stock.finish_upload(*finishers)
        read_back(c, stocks, f"{host.id} runs today's build")


def go_back(c, stocks):
    assert "once all hosts are upgraded" in kofn(c, "bucket", "info", "after", host=1)
    c.binary = release.BINARY
    del c.hosts[0].cluster_env["KOFN_ROLLBACK_TO"]
    for probe in (probe for stock in stocks for probe in stock.probes if probe.first):
        probe.first.pop("x-kofn-encrypted-by-default", None)  # The release does not know this header.
    for host in c.hosts:
        c.wait_whole()
        stop(c, host, signal.SIGTERM)
        start(c, host)
        for stock in stocks:
            stock.check(host)
    c.wait_whole()
    assert {level(host) for host in c.hosts} == {release.LEVEL}


def compress(c):
    """Nothing is compressed while a released host may have to read it."""
    body = b"a line of text\n" * 100_000
    c.binary = release.TODAY
    c.make_bucket("text")
    stop(c, c.hosts[0], signal.SIGTERM)
    start(c, c.hosts[0])
    kofn(c, "bucket", "set", "text", "--compression", "all")
    for host in c.hosts[1:]:
        c.put_whole("text", host.id, body)
        assert all(expect(c.get("text", host.id, host=h), 200).body == body for h in c.hosts)
        stop(c, host, signal.SIGTERM)
        start(c, host)
    wait_for_todays_level(c)
    last = c.hosts[-1]
    go_back_is_refused(c, last, c.hosts[0], "cannot read this cluster's compressed objects")
    c.put_whole("text", "compressed", body)
    eventually("the saving of one object", lambda: "(33 %)" in kofn(c, "bucket", "info", "text"))
    go_back_is_refused(c, last, last, "index cannot be read")
    assert expect(c.get("text", "compressed", host=last), 200).body == body


def go_back_is_refused(c, host, refuser, words):
    stop(c, host, signal.SIGTERM)
    c.binary = release.BINARY
    host.start()
    eventually(words, lambda: words in refuser.log_text())
    assert not host.ready("read")
    host.kill()
    c.binary = release.TODAY
    start(c, host)
    c.wait_whole()


def main():
    release.build()
    with running(binary=release.BINARY, drives_per_host=2, pools=POOLS, cipher_keys=("k1", "k2"),
                 server="peer_timeout: 30s") as c:
        moved = move_and_limit(c)
        stocks = [Stock(c, c.hosts[0], "released")]
        stocks[0].probes += moved + write_degraded(c, "before")
        read_back(c, stocks, "the release alone")
        upgrade(c, stocks)
        holds(c.hosts[0], 200_001, 2, "before")
        c.wait_whole()
        stocks[1].probes += write_degraded(c, "after")
        go_back(c, stocks)
        holds(c.hosts[0], 200_001, 2, "after")
        compress(c)


if __name__ == "__main__":
    main()
