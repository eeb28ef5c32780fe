"""The heal starts several chunks at once and pauses afterwards. Its time to go must not follow from that burst."""

from heal_bed import away, status, stored
from wire import eventually

SIZE, BANDWIDTH = 240 << 10, 640 << 10


def test_estimate():
    with stored(repair=f"bandwidth: {BANDWIDTH}") as (c, store):
        with away(c, c.hosts[2]):
            store.fill("k", 160, [SIZE])  # The heal would take a minute.
        heal = eventually("an estimate", lambda: (h := status(c.hosts[0])["heal"])["seconds_left"] and h)
        # A slow machine only raises the estimate.
        assert heal["seconds_left"] >= 0.5 * heal["queued"] * SIZE / BANDWIDTH, heal
        print(heal)
