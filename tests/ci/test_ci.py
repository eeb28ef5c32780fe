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
case "$*" in *"${FAILING:-no such words}"*) echo "${SAYS:-the reason}"; exit "${STATUS:-1}" ;; esac
'''


class Clone:
    def __init__(self, top):
        self.dir, self.calls, self.count = top / "clone", top / "calls", 0
        self.env = {"PATH": f"{top}/bin:/usr/bin:/bin", "HOME": top, "TMPDIR": top, "CALLS": self.calls,
                    "OMP_NUM_THREADS": "2"}  # nproc prints this.
        for name in ("run", "tests/arm64/check.sh", *(f"build-clang-asan/tests/kofn-{s}" for s in ("sim", "sites")),
                     *(f"../bin/{tool}" for tool in ("cmake", "ninja", "ctest", "micromamba"))):
            self.write(name, MOCK)
        for name in (".ci/run", "tests/ci/plan.py", "tests/ci/report.py", "tests/released/history.py"):
            self.write(name, (SOURCE / name).read_text())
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
        self.write(name, str(self.count))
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
    for path in " ".join(suite.paths for suite in plan.SUITES).split():
        assert any(SOURCE.glob(path + "*")), path


def test_the_manual_names_every_suite():
    page = (SOURCE / "docs/internals/contributing.md").read_text()
    assert [s.name for s in plan.SUITES if f"| `{re.sub('slow-.*', 'slow-LABEL', s.name)}` |" not in page] == []


def suites_of(path):
    return {suite.name for suite in plan.touched_by([str(path)])}


def test_every_product_file_and_every_cluster_test_has_a_slow_suite():
    for folder in "config", "codec", "storage", "server":
        for path in (SOURCE / folder).rglob("*.[ch]"):
            names = suites_of(path.relative_to(SOURCE)) - {"slow-sim", "slow-unit"}
            assert any(name.startswith("slow-") for name in names), path
    for path in SOURCE.glob("tests/cluster/*/test_*.py"):
        assert f"slow-{path.parent.name}" in suites_of(path.relative_to(SOURCE))


def test_a_suite_is_touched_by_the_modules_that_it_imports():
    folders = {"s3": "clients", "proof": "proofs", "released": "released", "console": "console"}
    folders |= {f"cluster/{p.parent.name}": f"slow-{p.parent.name}" for p in SOURCE.glob("tests/cluster/*/test_*.py")}
    shared = {p.stem: p for name in ("bench", "manual", "proof", "cluster/bed")
              for p in SOURCE.glob(f"tests/{name}/*.py")}
    for folder, suite in folders.items():
        files = list((SOURCE / "tests" / folder).rglob("*.py"))
        for path in files:
            assert suite in suites_of(path.relative_to(SOURCE)), f"{suite} imports {path}"
            names = set(re.findall(r"^ *(?:from|import) (\w+)", path.read_text(), re.M)) - {p.stem for p in files}
            files += [shared[name] for name in names & shared.keys()]


def test_what_a_path_selects():
    assert suites_of("storage/drive/store/wal.c") >= {"proofs", "released", "long", "simulator", "asan-units",
                                                      "threads", "slow-faults", "slow-drives", "slow-host"}
    assert suites_of("tests/cluster/s3/test_a.py") == {"slow-s3", "long"}
    assert all("fresh" in suites_of(path) for path in ("run", "CMakeLists.txt", "tests/CMakeLists.txt"))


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


def test_an_unknown_base(clone):
    assert clone.touched() == HEAVY
    release = clone.git("rev-parse", "HEAD")
    for name in {plan.LANDED, list(plan.history.RELEASES)[-1]}:
        clone.git("tag", name)
    clone.commit("docker/helm/values.yaml")
    clone.commit("LICENSE")
    others = {"containers", "packages", "compilers", "fresh", "threads", "asan-units", "asan-simulator", "asan-sites"}
    assert clone.touched() == HEAVY - others
    clone.commit("storage/fiber/stack.c")
    assert clone.touched() >= {"asan-units", "asan-simulator", "asan-sites"}
    assert "the base of the change is unknown" in clone.ci()
    assert f"run lint --since {release} --new-since {release}\n" in clone.calls.read_text()


def test_a_landing_accounts_for_every_suite(clone):
    clone.commit("docker/helm/values.yaml")
    out = clone.ci("--since", "HEAD~")
    ran, skipped = (set(re.findall(rf"^{word}: (\S+): ", out, re.M)) for word in ("ran", "skipped"))
    assert ran == {"helm"} and skipped == {suite.name for suite in plan.SUITES} - ran
    calls = clone.calls.read_text()
    assert calls.startswith("run test\n") and "run lint --since " in calls and "run sim --mutants" in calls
    assert "run helm-test" in calls and "KOFN_SANITIZE=address" in calls and "run fuzz" not in calls


@pytest.mark.parametrize("others", [[], ["long"]])
def test_short_forms_give_way_only_to_their_long_forms(clone, others):
    clone.ci("slow-heal", *others)
    assert ("-LE ^long$" in clone.calls.read_text()) == bool(others)


def test_all_runs_every_suite(clone):
    out = clone.ci("--all")
    assert "skipped" not in out
    labels = re.search(r"-L \^slow\$ -L \^\((.*)\)", clone.calls.read_text())[1].split("|")
    ran = {*re.findall(r"^==== ([\w-]+)(?::.*)?: ok", out, re.M), *(f"slow-{label}" for label in labels)}
    assert ran >= {suite.name for suite in plan.SUITES}
    assert clone.touched("slow") == {name for name in HEAVY if name.startswith("slow-")}


@pytest.mark.parametrize("words", ["helm-test", "sim --mutants", "-C build -j", "-L released"])
def test_a_failure_fails_the_run_and_keeps_its_log(clone, words):
    out = clone.ci("--all", status=1, FAILING=words)
    assert clone.calls.read_text().count(words) == 1
    assert "\nfailed: " in out and os.listdir(out.split()[-1])


def test_a_suite_that_cannot_run_fails_the_run(clone):
    assert "failed: helm cannot run here: the reason" in clone.ci("helm", status=1, FAILING="helm-test", STATUS="77")
    clone.ci("released", status=1, FAILING="-L released", STATUS="0", SAYS="1 - released.build (Skipped)")
    assert "run test" not in clone.calls.read_text()


@pytest.mark.parametrize("arguments", ["--al", "hlem", "\t", "--since", "--since nowhere", "--all helm"])
def test_wrong_arguments_run_nothing(clone, arguments):
    assert clone.ci(*arguments.split(" "), status=2).startswith(".ci/run: ")
    assert not clone.calls.exists()
