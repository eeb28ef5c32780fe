"""What the status says of the size and the duration of a heal, a scrub or a rebalance."""

from heal_bed import B, away, drives, kofn, metric, says, status, stored, whole
from plan_bed import apply, file_of, without
from wire import eventually

SIZE, BANDWIDTH = 240 << 10, 640 << 10


def test_size():
    """The size is that of the queued objects, whatever else the pool holds."""
    def left(*want):
        eventually(f"{want} are left to repair", lambda: want == tuple(
            map(status(c.hosts[0])["heal"].get, ("objects", "bytes_left"))))

    with stored() as (c, store):
        store.put("whole", 3 << 20)
        whole(c)
        with away(c, c.hosts[2]):
            store.put("a", 200_000)
            left(1, 200_000)
            store.put("a", 7000)
            left(1, 7000)
            store.complete(*store.begin("parts", [5 << 20, 1 << 20]))
            says(c, r"2 objects and 2 upload parts \(about 6.0 MiB\) to repair", "heal", "status")
            store.delete(c.path(B, "parts"))
            left(1, 7000)
            store.fill("k", 100, [10, 5000])  # more than a drive reads at its start
            with away(c, *c.hosts[:2]):
                pass
            left(101, 7000 + 50 * 5010)
        left(0, 0)


def test_estimate():
    """The heal starts several chunks at once and then pauses. Its time to go must not follow from that burst."""
    with stored(repair=f"bandwidth: {BANDWIDTH}") as (c, store):
        with away(c, c.hosts[2]):
            store.fill("k", 160, [SIZE])  # The heal would take a minute.
        heal = eventually("an estimate", lambda: (h := status(c.hosts[0])["heal"])["seconds_left"] and h)
        # A slow machine only raises the estimate.
        assert heal["seconds_left"] >= 0.5 * heal["queued"] * SIZE / BANDWIDTH, heal
        print(heal)


def test_estimate_after_an_outage():
    """An offline source sets the queue aside, and its return brings the estimate back."""
    def heal():
        return status(c.hosts[2])["heal"]

    with stored(repair="bandwidth: 400KiB") as (c, store):
        with away(c, c.hosts[2]):
            store.fill("k", 200, [100 << 10])
        eventually("the first chunk, after all rows", lambda: metric(c.hosts[2], "kofn_heal_bytes_total"))
        kofn(c, "heal", "bandwidth", "100KiB")
        with away(c, c.hosts[1]):
            kofn(c, "heal", "bandwidth", "auto", ends=None)
            eventually("all is set aside", lambda: (h := heal())["set_aside"] > 0.9 * h["queued"])
            kofn(c, "heal", "bandwidth", "100KiB", ends=None)
            eventually("the limit", lambda: heal()["bandwidth"] != "auto")
        eventually("an estimate", lambda: (h := heal())["set_aside"] and h["seconds_left"] and not h["blocked"])


def test_scrub_estimate():
    """The few large chunks, which come last, take nearly all the time. Any host can tell that."""
    with stored(repair="bandwidth: 0") as (c, store):
        store.fill("small", 40, [10])
        store.fill("large", 40, [1 << 20])  # 20 MiB on each drive
        kofn(c, "heal", "bandwidth", "100KiB")
        kofn(c, "scrub", "start", "--drive", "n2/d1")
        eventually("an estimate of minutes",
                   lambda: (drives(c.hosts[0])["n2/d1"].get("scrub", {}).get("seconds_left") or 0) > 100)
        says(c, r"scrubbing .* about .* left", "status")


def test_rebalance_estimate():
    """The small objects move first, and leave chunks of 512 KiB, which is five times the average."""
    def only_large_left():
        m = status(c.hosts[0])["moves"]
        last_tranche = m["slots_left"] == m["slots_moving"] and not m["slots_without_vote"]
        return last_tranche and m["seconds_left"] and m["bytes_left"] > m["chunks_left"] * 300_000 > 0

    with stored(hosts=4, repair="bandwidth: 100KiB") as (c, store):
        store.fill("small", 240, [10])
        store.fill("large", 60, [1 << 20])
        whole(c)
        apply(c, without(file_of(c), "n4"), "--force")
        eventually("an estimate for the large chunks", only_large_left)
