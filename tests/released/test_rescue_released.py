"""test_rescue_released.py: today's `kofn rescue` reads the drives that the release wrote."""
import release
from rescue_bed import SHAPE, Stored, any_k, versions, whole
from wire import running

if __name__ == "__main__":
    release.build()
    with running(binary=release.BINARY, **SHAPE) as cluster:
        stored = Stored(cluster)
        for check in (whole, any_k, versions):
            check(stored)
