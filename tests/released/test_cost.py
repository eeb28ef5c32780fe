"""test_cost.py: a write takes no more requests and syncs than the release's, also a second after a host has gone.

READs are not compared: they go out side by side, and a read of 4+2 asks one drive more than it did at level 2."""
import pathlib
import statistics
import sys
import tempfile

import release
import strace
import write_cost

ROUNDS = {"healthy": 2, "killed": 1}  # The first samples can include the records that a new cluster writes.
COUNTS = ("stage", "accept", "syncs")


def counts(directory, binary):
    with write_cost.cluster(directory, binary, 3, "2+1") as c:
        write_cost.prepare(c)
        return {(state, write, n): samples[n] for state, rounds in ROUNDS.items()
                for write, samples in write_cost.measure(c, state, rounds, 5).items() for n in COUNTS}


def main():
    release.build()
    if why := strace.why_not():
        print(f"skipped: {why}")
        sys.exit(release.SKIPPED)
    with tempfile.TemporaryDirectory(prefix="kofn-test-") as name:
        then, now = counts(pathlib.Path(name, "then"), release.BINARY), counts(pathlib.Path(name, "now"), release.TODAY)
    then = {what: statistics.median(samples) for what, samples in then.items()}
    assert all(n == "stage" or count > 0 for (_, _, n), count in then.items()), then
    more = {what: (then[what], samples) for what, samples in now.items() if min(samples) > then[what]}
    assert not more, f"then and now: {more}"


if __name__ == "__main__":
    main()
