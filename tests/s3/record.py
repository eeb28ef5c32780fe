"""record.py: a pytest plugin: writes what became of each test as JSON lines, one per phase, and, with --collect-only,
the markers of each. Loaded by suite.py with `-p record`; the workers of xdist report through the process that started
them."""
import json

import pytest


def pytest_addoption(parser):
    parser.addoption("--record", default=None, help="the file that is written")


def pytest_configure(config):
    path = config.getoption("--record")
    if path and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Recorder(path), "kofn-recorder")


def words_of(report):
    """One line that says why."""
    crash = getattr(getattr(report.longrepr, "reprcrash", None), "message", "") or str(report.longrepr or "")
    lines = [line.strip() for line in crash.splitlines() if line.strip()]
    return (lines or ["no words"])[0][:300]


class Recorder:
    def __init__(self, path):
        self.out = open(path, "w", encoding="utf-8")

    def write(self, **fields):
        self.out.write(json.dumps(fields) + "\n")
        self.out.flush()

    @pytest.hookimpl(trylast=True)  # behind -k and -m
    def pytest_collection_modifyitems(self, config, items):
        if config.getoption("collectonly"):
            for item in items:
                self.write(test=item.nodeid, markers=sorted({m.name for m in item.iter_markers()}))

    def pytest_runtest_logreport(self, report):
        self.write(test=report.nodeid, phase=report.when, outcome=report.outcome, seconds=round(report.duration, 2),
                   words="" if report.outcome == "passed" else words_of(report),
                   text="" if report.outcome == "passed" else str(report.longrepr)[-4000:])
