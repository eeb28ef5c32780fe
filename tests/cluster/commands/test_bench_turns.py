"""`./run bench --only paired` gives a noisy load enough turns, and says how certain each ratio is."""
import random
import statistics
import sys
import types
from unittest import mock

import pytest

from cluster import SOURCE

sys.path.append(str(SOURCE / "tests/bench"))
import paired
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


def test_both_passes_take_the_same_turns_and_delete_only_what_they_put(monkeypatch):
    """PUTs are noisy in the first pass only, and DELETEs are too noisy ever to be certain."""
    dice, rates = random.Random(1), {}
    bench = mock.Mock(args=types.SimpleNamespace(rounds=None, quick=False), start=lambda subject: subject)
    monkeypatch.setattr(paired.writes, "builds", lambda _: {"this": "new", "other": "old"})
    monkeypatch.setattr(paired.subjects, "kofn", lambda *words: types.SimpleNamespace(name=words[1]))
    monkeypatch.setattr(paired.time, "sleep", lambda _: None)
    monkeypatch.setattr(paired.Pair, "gets_beside_writes", lambda _: None)
    monkeypatch.setattr(paired.Pair, "pages", lambda *_: 1)
    for order, put_noise in ((("this", "other"), 5), (("other", "this"), 0)):
        noise = {"GET": 0, "PUT": put_noise, "DELETE": 5}

        def send(subject, method, size, *_, noise=noise):
            rate = {"new": 2, "old": 1}[subject.name] + dice.random() * noise[method]
            return paired.LOAD_BYTES_MAX // 16 // size, rate

        pair = paired.Pair(bench, "one", order, rates)
        pair.send = send
        pair.measure([paired.SMALL])
    assert turns.row_of(**rates["GET 4 KiB x64"]) == ["2", "1", "2.000", "2.00 to 2.00", "20"]
    assert [turns.row_of(**rates[load])[-1] for load in ("PUT 4 KiB x64", "DELETE 4 KiB x16")] == ["32", "32"]


def test_the_row():
    this = [900, 950, 980, 1000, 1100, 1200]
    assert turns.row_of(this, [1000] * 6) == ["990", "1,000", "0.990", "0.90 to 1.20", "6"]
    assert turns.row_of([1, 3], [2, 2]) == ["2", "2", "1.000", "too few turns", "2"]
