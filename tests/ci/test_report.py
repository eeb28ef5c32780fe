"""test_report.py: what report.py prints of real runs of CTest."""
import pathlib
import subprocess
import sys

import pytest

import report

NOISY_TEST = """
def down(n):
    if not n:
        raise OSError("the " + "cause" + "\\nmore" * 200)
    down(n - 1)

def test_it():
    print("noise\\n" * 2000)
    down(%d)
"""


def run(directory, scripts, *arguments):
    (directory / "CTestTestfile.cmake").write_text("".join(
        f"add_test(t{i} /bin/sh -c [=[{script} ]=])\n" for i, script in enumerate(scripts)))
    done = subprocess.run([sys.executable, report.__file__, directory, *arguments], capture_output=True, text=True)
    return done.returncode, done.stdout


@pytest.mark.parametrize("script", [
    "seq 2000; printf 'the cause \\377'; exit 1",
    "seq 2000; echo the cause; kill -9 $$",
    "seq 999; echo ERROR: LeakSanitizer: the cause; seq 999; exit 1",
    "echo '[----] a.c:1: the cause'; seq 2000; exit 1",
    f"{sys.executable} -m pytest --tb=short test_0.py",
    f"{sys.executable} -m pytest --tb=short test_50.py"], ids="exit signal sanitizer unit shallow deep".split())
def test_a_failure_shows_its_cause_and_its_logs(tmp_path, script):
    for depth in 0, 50:
        (tmp_path / f"test_{depth}.py").write_text(NOISY_TEST % depth)
    status, out = run(tmp_path, [f"echo kept: somewhere; {script}", "true"])
    account = out.partition("\nfailed: t0\n")[2]
    assert status and "the cause" in account and account.count("\n") < 40 and out.count("\n") < 50, out
    assert "kept: somewhere" in account and f"kept: {tmp_path}/failed/t0.log" in account
    assert (tmp_path / "failed/t0.log").read_text().count("\n") > 1900


HUNG_TEST = """
import signal, time

def test_hangs(c):
    c.hosts[0].kill()
    assert signal.alarm(1) > 0  # This brings the limit forward.
    time.sleep(600)
"""


def test_a_cluster_test_that_hangs_names_its_line_and_its_dead_host(tmp_path):
    folder = pathlib.Path(__file__).resolve().parents[1] / "cluster"
    (tmp_path / "conftest.py").symlink_to(folder / "conftest.py")
    (tmp_path / "test_a.py").write_text(HUNG_TEST)
    status, out = run(tmp_path, [f"TMPDIR=$PWD KOFN_TEST_LIMIT_S=500 PYTHONPATH='{folder}/bed:{folder}/../proof' "
                                 f"{sys.executable} -m pytest --tb=short test_a.py"])
    assert status and "time.sleep(600)" in out and "have taken 500 s" in out, out
    assert "exited: n1 (SIGKILL)" in out and f"kept: {tmp_path}/kofn-test-" in out, out


def test_a_good_run_is_short_and_names_what_it_skips(tmp_path):
    status, out = run(tmp_path, ["echo skipped: a part", *["true"] * 99])
    assert status == 0 and "100% tests passed" in out and "\nskipped: a part" in out and out.count("\n") < 30


def test_no_test_is_an_error(tmp_path):
    assert run(tmp_path, ["true"], "-R", "other")[0]
