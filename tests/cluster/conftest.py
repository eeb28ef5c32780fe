"""conftest.py: the fixtures and markers that all cluster tests share, and the report of a failure.

The tests of a file share the cluster `c` and run in their order. Each must also pass when it is run by name, so one
that builds on another says so with the marker `after`. A file that needs another cluster than three plain hosts
overrides `c`, or `store` if it writes through a Store.
"""
import os
import random
import signal
import subprocess
import sys

import pytest

import scratch as scratches
from cluster import LONG, Cluster
from heal_bed import stored
from wire import CLUSTERS

SKIPPED = 77  # the exit status if every test was skipped
INSIDE = "KOFN_TEST_IN_NAMESPACE"
SEED = os.environ.get("KOFN_TEST_SEED", "1")
ALL_TESTS = pytest.StashKey()  # of a file, also those that were not selected

# On a busy machine a host can stall for longer than the default of 5 s. A test of that timer sets its own value.
Cluster.peer_timeout = "20s"


@pytest.fixture
def shipped_peer_timeout(monkeypatch):
    monkeypatch.setattr(Cluster, "peer_timeout", None)


@pytest.fixture
def work():
    """An empty directory."""
    with scratches.scratch() as directory:
        yield directory


@pytest.fixture(scope="module", params=CLUSTERS, ids=lambda shape: shape.replace(" ", "_"))
def shape(request):
    """Runs a file's tests on one host with three drives, and again on three hosts."""
    return request.param


@pytest.fixture(scope="module")
def store():
    with stored() as (_, store):
        yield store


@pytest.fixture(scope="module")
def c(store):
    return store.c


def pytest_sessionstart():
    """Fails shortly before CTest would kill the run, which would leave no traceback and name no logs."""
    limit_s = int(os.environ.get("KOFN_TEST_LIMIT_S", "0"))
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"the tests of this file have taken {limit_s} s"))
    signal.alarm(limit_s)


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report(collector):
    collector.stash[ALL_TESTS] = (yield).get_result().result


def needed_by(item):
    """Yields the tests that the marker `after` names, with the same parameters, and first those that they need."""
    def parameters(test):
        return getattr(test, "callspec", None) and test.callspec.id
    for name in (name for marker in item.iter_markers("after") for name in marker.args if name != item.originalname):
        found = [test for test in item.parent.stash[ALL_TESTS]
                 if test.originalname == name and parameters(test) in (None, parameters(item))]
        if not found:
            raise pytest.UsageError(f"{item.nodeid} comes after {name}, but its file has no such test")
        yield from needed_by(found[0])
        yield found[0]


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    named = any("::" in argument for argument in config.args)
    chosen = {}
    for item in items:
        if LONG or named or not item.get_closest_marker("long"):
            for test in (*needed_by(item), item):
                chosen.setdefault(test.nodeid, test)
    items[:] = chosen.values()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Ports and directories do not come from this generator, so parallel runs do not collide."""
    random.seed(f"{SEED} {item.path.name} {item.name}")


def pytest_pyfunc_call(pyfuncitem):
    marker = pyfuncitem.get_closest_marker("unshare")
    if not marker or INSIDE in os.environ:
        return None
    unshare = ["unshare", *["--map-root-user"] * bool(os.geteuid()), *marker.args]
    if subprocess.run([*unshare, "true"]).returncode:
        pytest.skip(f"this machine refuses `{' '.join(unshare)}`")
    again = [sys.executable, "-m", "pytest", "-s", f"{pyfuncitem.path}::{pyfuncitem.name}"]
    done = subprocess.run([*unshare, *again], env={**os.environ, INSIDE: "1"}, stdout=subprocess.PIPE, text=True)
    if done.returncode == SKIPPED:
        pytest.skip(done.stdout.partition(f"{pyfuncitem.name}: ")[2].splitlines()[0])
    if done.returncode:
        pytest.fail(done.stdout, pytrace=False)
    return True


def exit_of(host):
    status = host.process.returncode
    return f"{host.id} ({signal.Signals(-status).name if status < 0 else f'status {status}'})"


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """pytest does not tell a fixture that its test has failed, so this hook does the work of Cluster.__exit__."""
    report = (yield).get_result()
    if report.failed:
        scratches.keep()
        report.sections.append(("the seed of the module `random`", SEED))
        for cluster in Cluster.entered:
            report.sections.append((f"the cluster in {cluster.dir}", cluster.explain()))
            exits = [exit_of(host) for host in cluster.hosts if host.process and not host.alive()]
            if exits:
                report.sections.append(("its hosts that do not run", "exited: " + ", ".join(exits)))


def pytest_terminal_summary(terminalreporter):
    for report in terminalreporter.stats.get("skipped", ()):
        terminalreporter.line(f"skipped: {report.nodeid}: {report.longrepr[2].removeprefix('Skipped: ')}")
    for directory in scratches.existing:
        terminalreporter.line(f"kept: {directory} has the files and logs of the failure")


def pytest_sessionfinish(session, exitstatus):
    outcomes = session.config.pluginmanager.get_plugin("terminalreporter").stats
    if exitstatus == 0 and "skipped" in outcomes and "passed" not in outcomes:
        session.exitstatus = SKIPPED
