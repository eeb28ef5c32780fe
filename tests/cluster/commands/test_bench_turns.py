"""`./run bench --only paired` gives a noisy load enough turns, and says how certain each ratio is."""
import random
import statistics
import sys

import pytest

from cluster import SOURCE

sys.path.append(str(SOURCE / "tests/bench"))
import turns


def play(seed, ratio, noise, turns_max=200):
    """Returns the rates of two builds after one pass."""
    dice, this, other = random.Random(seed), [], []
    while turns.is_due(this, other, may_extend=len(this) < turns_max):
        this.append(1000 * ratio * dice.lognormvariate(0, noise))
        other.append(1000 * dice.lognormvariate(0, noise))
    return this, other


@pytest.mark.parametrize(("count", "ranks"), [(0, None), (5, None), (6, (1, 6)), (10, (2, 9)), (20, (6, 15)),
                                              (100, (40, 61))])
def test_the_interval_is_the_sign_tests(count, ranks):
    assert turns.interval_of(list(range(1, count + 1))) == ranks


def test_a_quiet_load_stops_early_and_a_limit_ends_a_noisy_one():
    assert len(play(1, 1, 0.01)[0]) == 10
    assert [len(play(1, 1, 0.5, turns_max)[0]) for turns_max in (0, 31, 32)] == [10, 32, 32]


def test_the_turns_do_not_depend_on_who_is_ahead():
    for seed in range(5):
        assert len({len(play(seed, ratio, 0.1)[0]) for ratio in (0.5, 0.95, 1, 2)}) == 1


def test_a_noisy_load_shows_a_loss_of_a_tenth():
    """Ten turns at this noise would put 6 of these 40 ratios on the wrong side of 0.95."""
    wrong = [(seed, ratio) for seed in range(20) for ratio in (0.9, 1)
             if (statistics.median(turns.ratios_of(*play(seed, ratio, 0.15))) < 0.95) != (ratio < 0.95)]
    assert not wrong


def test_the_row():
    this = [900, 950, 980, 1000, 1100, 1200]
    assert turns.row_of(this, [1000] * 6) == ["990", "1,000", "0.99", "0.90 to 1.20", "6"]
    assert turns.row_of([1, 3], [2, 2]) == ["2", "2", "1.00", "too few turns", "2"]
