"""test_ci.py: which suites `.ci/run` chooses, and what it reports. It runs in a small repository with mock commands."""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

import plan

SOURCE = pathlib.Path(__file__).resolve().parents[2]
HEAVY = {suite.name for suite in plan.SUITES if suite.paths}
# It records its arguments, and exits with $STATUS if they contain $FAILING.
MOCK = '''#!/bin/sh
echo "${0##*/} $*" >>"$CALLS"
case "$*" in *"${FAILING:-no such words}"*) echo "the reason"; exit "${STATUS:-1}" ;; esac
'''


class Clone:
    def __init__(self, top):
        self.dir, self.calls, self.hour = top / "clone", top / "calls", 0
        self.env = {"PATH": f"{top}/bin:/usr/bin:/bin", "HOME": top, "TMPDIR": top, "CALLS": self.calls,
                    "OMP_NUM_THREADS": "2"}  # nproc prints this.
        for name in ("run", "tests/arm64/check.sh", *(f"build-clang-asan/tests/kofn-{s}" for s in ("sim", "sites")),
                     *(f"../bin/{tool}" for tool in ("cmake", "ninja", "ctest", "micromamba"))):
            self.write(name, MOCK)
        for name in (".ci/run", "tests/ci/plan.py"):
            self.write(name, (SOURCE / name).read_text())
        self.git("init", "-b", "main")
        self.commit("LICENSE")

    def write(self, name, text):
        path = self.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def git(self, *arguments):
        date = f"{1_700_000_000 + 3600 * self.hour} +0000"
        subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@kofn.invalid", *arguments], cwd=self.dir,
                       env=self.env | {"GIT_COMMITTER_DATE": date, "GIT_AUTHOR_DATE": date}, check=True)

    def commit(self, name, hours_later=24):
        self.hour += hours_later
        self.write(name, str(self.hour))
        self.git("add", "-A")
        self.git("commit", "-m", name)

    def ci(self, *arguments, status=0, **env):
        done = subprocess.run([".ci/run", *arguments], cwd=self.dir, env=self.env | env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == status, done.stdout
        return done.stdout

    def touched(self, *arguments):
        return set(re.findall(r"^run (\S+) .* has changed$", self.ci("--plan", *arguments), re.M))


@pytest.fixture
def clone(tmp_path):
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    return Clone(tmp_path)


def test_every_path_exists():
    for path in " ".join(suite.paths for suite in plan.SUITES).split():
        assert any(SOURCE.glob(path + "*")), path


def test_the_manual_names_every_suite():
    page = (SOURCE / "docs/internals/contributing.md").read_text()
    assert [suite.name for suite in plan.SUITES if f"| `{suite.name}` |" not in page] == []


def running(changed, turn=0):
    return [suite.name for suite, (runs, _) in plan.choose(changed, turn, 2).items() if runs]


def test_the_rotation_reaches_every_suite():
    assert sorted(running(["LICENSE"], turn) for turn in range(len(HEAVY))) == [[name] for name in sorted(HEAVY)]


def test_two_cores_have_time_for_the_slow_suite_or_for_all_other_main_ones():
    assert "slow" in running(["tests/cluster/s3/test_a.py"])
    assert set(running(None)) >= {suite.name for suite in plan.MAIN} - {"slow"}


def test_many_files_to_lint_leave_less_time():
    assert len(running(["storage/a.c"] * 2000)) < len(running(["storage/a.c"]))


def test_a_slower_machine_runs_fewer_suites_and_names_the_others():
    costs = []
    for seconds in (plan.TESTS_S, 1.5 * plan.TESTS_S, plan.LIMIT_S):
        chosen = plan.choose(None, 0, 2, seconds, seconds)
        costs.append(sum(suite.cpu_s for suite, (runs, _) in chosen.items() if runs))
        assert all(runs or f"`.ci/run {suite.name}`" in why for suite, (runs, why) in chosen.items() if suite.paths)
    assert 2 * (plan.LIMIT_S - plan.TESTS_S) - plan.ALWAYS_CPU_S > costs[0] > costs[1] > costs[2] == 0


def test_what_counts_as_the_change(clone):
    assert "the change is unknown" in clone.ci("--plan")
    clone.commit("docker/Dockerfile")
    clone.commit("docker/helm/values.yaml")
    clone.commit("LICENSE", hours_later=1)
    assert clone.touched() == {"helm"}
    assert clone.touched("--since", "HEAD~3") == {"helm", "containers"}
    clone.git("checkout", "-b", "topic")
    clone.commit("tests/console/a.mjs")
    clone.commit("LICENSE")
    assert clone.touched() == {"console"}
    clone.write("tests/s3/größe.py", "")
    clone.git("mv", "docker/Dockerfile", "elsewhere")
    assert clone.touched() == {"console", "clients", "containers"}


def test_a_landing_accounts_for_every_suite(clone):
    clone.commit("docker/helm/values.yaml")
    out = clone.ci()
    ran, skipped = (set(re.findall(rf"^{word}: (\S+): ", out, re.M)) for word in ("ran", "skipped"))
    assert len(ran) == 2 and "helm" in ran and skipped == {suite.name for suite in plan.SUITES} - ran
    calls = clone.calls.read_text()
    assert calls.index("run test\n") < calls.index("run lint --since ") < calls.index("run sim --mutants")
    assert "run helm-test" in calls and "KOFN_SANITIZE=address" in calls and "run fuzz" not in calls


def test_all_runs_every_suite(clone):
    out = clone.ci("--all")
    assert "skipped" not in out
    assert [s.name for s in plan.SUITES if not re.search(rf"^==== {s.name}(:.*)?: ok", out, re.M)] == []


@pytest.mark.parametrize("words", ["helm-test", "sim --mutants", "-C build -j", "-L released"])
def test_a_failure_fails_the_run_and_keeps_its_log(clone, words):
    out = clone.ci("--all", status=1, FAILING=words)
    assert clone.calls.read_text().count(words) == 1
    assert "\nfailed: " in out and os.listdir(out.split()[-1])


def test_a_suite_that_cannot_run_is_named(clone):
    assert "skipped: helm: the reason" in clone.ci("helm", FAILING="helm-test", STATUS="77")
    assert "run test" not in clone.calls.read_text()


@pytest.mark.parametrize("arguments", ["--al", "hlem", "--since", "--since nowhere", "--all helm"])
def test_wrong_arguments_run_nothing(clone, arguments):
    assert clone.ci(*arguments.split(), status=2).startswith(".ci/run: ")
    assert not clone.calls.exists()
