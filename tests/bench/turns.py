"""turns.py: how many turns two builds take at a load, and how certain the ratio of their rates then is.

The rate of a turn can vary by a twentieth for GETs and by a third for PUTs, so a noisy load gets more turns. The number
depends only on how far the ratios are spread, and never on which build is ahead.
"""
import math
import statistics

TURNS_MIN = 10
UNCERTAINTY_MAX = 1.05  # The factor between the middle of the interval and each of its ends, after one pass.
MISS_CHANCE = 0.05


def ratios_of(this: list[float], other: list[float]) -> list[float]:
    return sorted(a / b for a, b in zip(this, other, strict=True))


def interval_of(ratios: list[float]) -> tuple[float, float] | None:
    """Returns the sign test's 95 % confidence interval for the median of sorted ratios. It needs at least six."""
    count, outside, ways = len(ratios), 0, 1
    while 2 * ways / 2 ** count <= MISS_CHANCE:
        outside += 1
        ways += math.comb(count, outside)
    return (ratios[outside - 1], ratios[-outside]) if outside else None


def is_due(this: list[float], other: list[float], may_extend: bool) -> bool:
    """Returns true if both builds should take another turn. The total is even, so each goes first equally often."""
    interval = interval_of(ratios_of(this, other))
    if not interval or len(this) < TURNS_MIN or len(this) % 2:
        return True
    return may_extend and interval[1] / interval[0] > UNCERTAINTY_MAX ** 2


def row_of(this: list[float], other: list[float]) -> list[str]:
    ratios = ratios_of(this, other)
    interval = interval_of(ratios)
    return [f"{statistics.median(this):,.0f}", f"{statistics.median(other):,.0f}", f"{statistics.median(ratios):.3f}",
            f"{interval[0]:.2f} to {interval[1]:.2f}" if interval else "too few turns", str(len(ratios))]
