"""What the status says of the size and the duration of a heal."""

from heal_bed import B, away, says, status, stored, whole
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
