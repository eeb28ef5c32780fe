"""test_changes.py: a change holds on every host when it is answered."""
import contextlib
import signal

import pytest

from changes import change_everything
from heal_bed import metric

pytestmark = [pytest.mark.slow, pytest.mark.seconds(15)]

CHANGES = 9


def test_all_hosts_answer(c):
    change_everything(c, contextlib.nullcontext)
    assert metric(c.hosts[0], "kofn_delayed_changes_total") < CHANGES / 2  # A busy host may answer late.


def test_one_host_is_paused(c):
    @contextlib.contextmanager
    def paused():
        c.hosts[2].kill(signal.SIGSTOP)
        try:
            yield
        finally:
            c.hosts[2].kill(signal.SIGCONT)
        c.wait_ready()

    change_everything(c, paused)
    assert metric(c.hosts[0], "kofn_delayed_changes_total") >= CHANGES
