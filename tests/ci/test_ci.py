"""test_ci.py: which suites `.ci/run` chooses, and what it reports. It runs in a small repository with mock commands."""
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

import plan

SOURCE = pathlib.Path(__file__).resolve().parents[2]
ONLY_ALL = {"s3-tests"}
# It records its arguments, and exits with $STATUS if they contain $FAILING.
MOCK = '''#!/bin/sh
echo "${0##*/} $*" >>"$CALLS"
case "$*" in *"${FAILING:-no such words}"*) echo "${SAYS:-the reason}"; exit "${STATUS:-1}" ;; esac
'''
ENV = f'[ "$1" != env ] || {{ shift; PATH={os.path.dirname(sys.executable)}:$PATH exec "$@"; }}'
CLUSTER_TESTS = {"heal/test_short.py": "import outer", "heal/test_long.py": "from cluster import LONG",
                 "lost/test_other.py": "", "lost/test_marked.py": "@pytest.mark.long",
                 "bed/outer.py": "from inner import x", "bed/inner.py": ""}


class Clone:
    def __init__(self, top):
        self.dir, self.calls, self.count = top / "clone", top / "calls", 0
        self.env = {"PATH": f"{top}/bin:/usr/bin:/bin", "HOME": top, "TMPDIR": top, "CALLS": self.calls,
                    "OMP_NUM_THREADS": "2"}  # nproc prints this.
        for name in ("tests/arm64/check.sh", *(f"build-asan/tests/kofn-{s}" for s in ("sim", "sites")),
                     *(f"../bin/{tool}" for tool in ("cmake", "ninja", "ctest", "micromamba"))):
            self.write(name, MOCK)
        self.write("run", MOCK.replace("\n", f"\n{ENV}\n", 1))
        self.write("../bin/python3", "#!/bin/sh\nexit 1\n")  # Only `./run env` supplies a Python that works.
        for name in (".ci/run", "tests/ci/plan.py", "tests/ci/report.py"):
            self.write(name, (SOURCE / name).read_text())
        for name, text in CLUSTER_TESTS.items():
            self.write(f"tests/cluster/{name}", text)
        self.write("tests/proof/kills.py", "")
        self.git("init", "-b", "main")
        self.commit("LICENSE")

    def write(self, name, text):
        path = self.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def git(self, *arguments):
        return subprocess.check_output(["git", "-c", "user.name=a", "-c", "user.email=a@kofn.invalid", *arguments],
                                       cwd=self.dir, env=self.env, text=True).strip()

    def commit(self, name):
        self.count += 1
        self.write(name, f"{CLUSTER_TESTS.get(name.removeprefix('tests/cluster/'), '')}\n{self.count}")
        self.git("add", "-A")
        self.git("commit", "-m", name)

    def ci(self, *arguments, status=0, **env):
        done = subprocess.run([".ci/run", *arguments], cwd=self.dir, env=self.env | env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == status, done.stdout
        return done.stdout

    def touched(self, *arguments):
        return set(re.findall(r"^run (\S+) ", self.ci("--plan", *arguments), re.M))


@pytest.fixture
def clone(tmp_path):
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    return Clone(tmp_path)


def test_every_path_exists():
    paths = {path for suite in plan.SUITES.values() for path in f"{suite.subject} {suite.tests}".split()}
    assert [path for path in paths if not any(SOURCE.glob(path.rstrip("*") + "*"))] == []


def test_the_manual_names_every_suite():
    page = (SOURCE / "docs/internals/contributing.md").read_text()
    assert [name for name in plan.SUITES if f"| `{re.sub('^(slow|proofs)-.*', r'\1-NAME', name)}` |" not in page] == []


def suites_of(path):
    return set(plan.touched_by([str(path)]))


def files(*patterns):
    return [path.relative_to(SOURCE) for pattern in patterns for path in SOURCE.glob(pattern)]


def test_every_product_file_has_slow_cluster_tests():
    suites = {suite.name for suite in plan.TIER_2 if suite.tests.startswith("tests/cluster/")}
    sources = files(*(f"{folder}/**/*.[ch]" for folder in ("config", "codec", "storage", "server")))
    assert [path for path in sources if not (suites_of(path) & suites or path.is_relative_to("config/package"))] == []


def test_every_test_selects_a_suite_that_runs_it():
    for path in files("tests/cluster/*/test_*.py"):
        assert any(plan.ctest_name(path) in plan.slow_tests(plan.SUITES[name]) for name in suites_of(path)), path
    for path in files("tests/released/*.*"):
        assert "released" in suites_of(path) or path.stem == "own_tests", path
    listed = re.search(r"^SUITES = \((.*?)\)", (SOURCE / "tests/proof/proof.py").read_text(), re.M | re.S)[1]
    run = [test.stem for suite in plan.TIER_2 if suite.name.startswith("proofs-") for test in plan.tests_of(suite)]
    assert sorted(run) == sorted(re.findall(r"\w+", listed))


@pytest.mark.parametrize("path, suites", {
    "server/admin/quota.c": "slow-commands slow-moves console",
    "server/admin/lost/lost.c": "slow-lost",
    "server/replicate/shipper.c": "slow-replicate slow-site sites stored",
    "storage/drive/store/wal.c": "slow-drives proofs-drives stored",
    "storage/object/quorum/accept.c": "slow-faults slow-heal slow-sim proofs-hosts simulator stored",
    "storage/loop/wall_clock.c": "slow-faults slow-host stored threads asan-cluster",
    "tests/cluster/host/test_minio_swap.py": "slow-minio",
    "tests/cluster/host/test_memory.py": "slow-host long",
    "docs/internals/protocol.md": "",
    "run": "fresh packages",
}.items())
def test_what_a_path_selects(path, suites):
    assert suites_of(path) == set(suites.split())


def test_a_module_selects_the_suites_that_import_it_indirectly(clone):
    clone.commit("tests/cluster/bed/inner.py")
    assert clone.touched("--since", "HEAD~") == {"slow-heal"}


def test_what_counts_as_the_change(clone):
    clone.commit("docker/Dockerfile")
    clone.commit("docker/helm/values.yaml")
    assert clone.touched("--since", "HEAD~2") == {"helm", "containers"}
    clone.git("checkout", "-b", "topic")
    clone.commit("tests/console/a.mjs")
    clone.commit("LICENSE")
    assert clone.touched() == {"console"}
    clone.write("tests/s3/größe\nrun fuzz .py", "")
    clone.git("mv", "docker/Dockerfile", "elsewhere")
    assert clone.touched() == {"console", "clients", "containers"}


def test_a_clone_of_main_checks_what_has_changed_since_the_last_landing(clone):
    assert clone.touched() == plan.SUITES.keys() - ONLY_ALL
    clone.commit("docker/Dockerfile")
    clone.git("tag", plan.LANDED)
    landed = clone.git("rev-parse", "HEAD")
    assert clone.touched() == set()
    clone.commit("docker/helm/values.yaml")
    clone.commit("LICENSE")
    assert clone.touched() == {"helm"}
    clone.ci()
    assert f"run lint --since {landed}\n" in clone.calls.read_text()


def test_a_landing_accounts_for_every_suite(clone):
    clone.commit("docker/helm/values.yaml")
    out = clone.ci("--since", "HEAD~")
    ran, skipped = (set(re.findall(rf"^{word}: (\S+): ", out, re.M)) for word in ("ran", "skipped"))
    assert ran == {"helm"} and skipped == plan.SUITES.keys() - ran
    calls = clone.calls.read_text()
    assert calls.startswith("run test\n") and "run lint --since " in calls and "run sim --mutants" in calls
    assert "run sim sites --mutants" in calls and "run demo" in calls and "-DCMAKE_BUILD_TYPE=Release" in calls
    assert "run helm-test" in calls and "KOFN_SANITIZE" not in calls and "run fuzz" not in calls


def test_a_changed_test_runs_in_its_long_form_only(clone):
    clone.commit("tests/cluster/heal/test_long.py")
    clone.ci("--since", "HEAD~")
    calls = clone.calls.read_text()
    assert " -L ^slow$ -R ^(cluster\\.long|cluster\\.short)$ -E ^(cluster\\.long)$\n" in calls
    assert " -R ^(cluster\\.long)$\n" in calls and "marked" not in calls


def test_a_suite_runs_alone_by_name(clone):
    clone.ci("slow-lost")
    calls = clone.calls.read_text()
    assert calls.count("ctest ") == 1 and " -R ^(cluster\\.marked|cluster\\.other)$\n" in calls


def test_all_runs_every_suite(clone):
    out = clone.ci("--all")
    assert "skipped" not in out
    slow = clone.touched("slow")
    assert slow == {name for name in plan.SUITES if name.startswith("slow-")}
    assert {*re.findall(r"^==== ([\w-]+)(?::.*)?: ok", out, re.M), *slow} >= plan.SUITES.keys()
    calls = clone.calls.read_text()
    assert "cluster\\.other|manual\\..*|sim\\..*)$ -E ^(cluster\\.long|cluster\\.marked)$\n" in calls
    assert "run proof --short --only kills --seed " in calls and "run lint --all\n" in calls


@pytest.mark.parametrize("words", ["helm-test", "sim --mutants", "-C build -j", "-C build-release -j", "-L ^released"])
def test_a_failure_fails_the_run_and_keeps_its_log(clone, words):
    out = clone.ci("--all", status=1, FAILING=words)
    assert clone.calls.read_text().count(words) == 1
    assert "\nfailed: " in out and os.listdir(out.split()[-1])


def test_a_suite_that_cannot_run_fails_the_run(clone):
    assert "failed: helm cannot run here: the reason" in clone.ci("helm", status=1, FAILING="helm-test", STATUS="77")
    clone.ci("released", status=1, FAILING="-L ^released", STATUS="0", SAYS="1 - released.build (Skipped)")
    assert "run test" not in clone.calls.read_text()


@pytest.mark.parametrize("arguments", ["--al", "hlem", "\t", "--since", "--since nowhere", "--all helm"])
def test_wrong_arguments_run_nothing(clone, arguments):
    assert clone.ci(*arguments.split(" "), status=2).startswith(".ci/run: ")
    assert not clone.calls.exists()
