"""slow_clock.py: slows the timers of hosts, so that a busy machine cannot make one expire during a step of a test.

Hosts that were started with `env` run `factor` times slower inside `with clock:` (tests/proof/slow_clock.c).
"""
import mmap
import os
import pathlib
import struct
import tempfile
import time

from cluster import BINARY

LIBRARY = pathlib.Path(os.environ.get("KOFN_TOOLS_DIR", BINARY.parent), "libkofn_slow_clock.so")
NEVER = 2**63 - 1


class SlowClock:
    def __init__(self, factor: int = 20) -> None:
        assert LIBRARY.exists(), f"{LIBRARY} is missing; build the target proof_tools"
        self.file = tempfile.NamedTemporaryFile(prefix="kofn-clock-", buffering=0)
        self.file.write(struct.pack("qq", NEVER, factor))
        self.control = memoryview(mmap.mmap(self.file.fileno(), 0)).cast("q")
        self.env = {"LD_PRELOAD": str(LIBRARY), "SLOW_CLOCK_CONTROL": self.file.name,
                    "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

    def run_for(self, seconds: float) -> None:
        """Lets the next seconds pass at full speed, after which the clock is slow. It returns at once."""
        self.control[0] = time.monotonic_ns() + int(seconds * 1e9)

    def __enter__(self) -> None:
        self.run_for(0)

    def __exit__(self, *_: object) -> None:
        self.control[0] = NEVER
