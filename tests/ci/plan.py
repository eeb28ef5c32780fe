"""plan.py: chooses the heavy suites that `.ci/run` runs for a change. That script has the commands of each suite.

  plan.py base [COMMIT]                       prints the commit that the change starts from, or nothing if it is unknown
  plan.py names                               prints all suites, in the order in which they should start
  plan.py choose BASE CORES [ELAPSED TESTS]   prints `run NAME REASON` or `skip NAME REASON` for each suite

ELAPSED is the seconds since the start, and TESTS the seconds that the build and `./run test` have just taken. They tell
how much time is left, and how much slower than the estimates this machine is.
"""
import subprocess
import sys
from typing import NamedTuple

LIMIT_S = 25 * 60
RESERVE_S = 120  # for errors of the estimates
SERIES_S = 4 * 3600  # Without an upstream to compare with, commits that are this much older than HEAD belong to it.

# All estimates are seconds on two cores of an AMD EPYC, in a fresh clone.
TESTS_S = 300
ALWAYS_CPU_S = 720  # the steps after `./run test` that every change gets
LINT_CPU_S = 0.9  # for each changed C file


class Suite(NamedTuple):
    name: str
    cpu_s: int
    wall_s: int  # beside other suites
    paths: str = ""  # A change touches the suite if a changed path starts with one. Without paths, only --all runs it.


# If time is short, the suites get it in this order: MAIN as listed, the one in rotation, and EXTRA as listed.
MAIN = (
    Suite("proofs", 170, 450, "tests/proof/ tests/cluster/bed/ storage/ server/tls/ server/admin/metrics/ "
          "docker/monitoring/ docs/deploy/proxies.md docs/run/monitoring.md"),
    Suite("released", 220, 300, "tests/released/ tests/cluster/bed/ storage/protocol/ storage/drive/ storage/net/ "
          "storage/cluster/ codec/ config/schema server/cmd/ server/admin/ server/identity/ server/s3/meta/ run"),
    Suite("clients", 210, 700, "tests/s3/ tests/cluster/bed/cluster.py server/s3/ server/http/ server/access/ "
          "server/tls/ server/xml/ server/minio/"),
    Suite("containers", 260, 850, "tests/docker/ docker/Dockerfile docker/compose docker/minio/ docker/roll.sh "
          "docker/three.yml docker/six.yml docker/grown.yml .dockerignore CMakeLists.txt server/start/ README.md "
          "docs/deploy/docker.md docs/deploy/from-minio.md server/cmd/server/"),
    Suite("helm", 25, 100, "docker/helm/ tests/docker/test_helm.py tests/docker/pods.py docs/deploy/kubernetes.md"),
    Suite("packages", 120, 320, "tests/package/ config/package/ CMakeLists.txt run server/cmd/setup/ "
          "docs/start/install.md docs/start/first-bucket.md docs/deploy/three-hosts.md docs/run/service.md"),
    Suite("console", 130, 350, "tests/console/ tests/cluster/bed/cluster.py server/console/"),
    Suite("long", 170, 300, "tests/cluster/ storage/"),
    Suite("slow", 600, 800, "tests/cluster/ tests/manual/ server/ storage/ codec/ config/ docs/start/ docs/deploy/ "
          "docs/use/ docs/run/ docs/recover/"),
)
EXTRA = (
    Suite("simulator", 200, 250, "tests/sim/ storage/object/ storage/drive/ storage/protocol/ storage/maintain/"),
    Suite("sites", 150, 200, "tests/sites/ server/copy/ server/replicate/ server/lifecycle/ server/identity/ "
          "server/cmd/import/ server/cmd/replicate/ storage/fiber/ storage/await/"),
    Suite("asan-units", 260, 300, "tests/unit/ server/ storage/ codec/ config/"),
    Suite("threads", 350, 450, "storage/loop/ storage/net/ storage/drive/lanes storage/drive/store/ server/host/ "
          "tests/unit/ tests/cluster/faults/test_chaos.py"),
    Suite("compilers", 290, 550, "tests/arm64/ codec/ storage/fiber/stack CMakeLists.txt"),
)
SUITES = (*MAIN, *EXTRA, Suite("release-tests", 470, 600), Suite("s3-tests", 130, 330), Suite("fuzz", 400, 250),
          Suite("dist", 1800, 2000))


def git(*arguments):
    """Returns what git prints, or None if it fails or is missing."""
    try:
        done = subprocess.run(["git", *arguments], capture_output=True, text=True, errors="replace")
    except FileNotFoundError:
        return None
    return None if done.returncode else done.stdout.strip()


def base_commit(given=""):
    if given:
        return git("merge-base", "HEAD", given) or sys.exit(f".ci/run: `{given}` is no commit in this clone's history")
    head = git("rev-parse", "HEAD")
    if not head:
        return ""
    for upstream in ("origin/main", "main"):
        fork = git("merge-base", "HEAD", upstream)
        if fork and fork != head:
            return fork
    # A fresh clone of main does not record which commits arrived together.
    before = int(git("log", "-1", "--format=%ct")) - SERIES_S
    return git("rev-list", "-1", "--first-parent", f"--min-age={before}", "HEAD")


def changed_paths(base):
    """Uncommitted changes count too, and a renamed file counts in both places."""
    listed = (git("diff", "-z", "--name-only", "--no-renames", base, "--"),
              git("ls-files", "-z", "--others", "--exclude-standard"))
    return [path for text in listed for path in text.split("\0") if path]


def touched_by(changed):
    """Returns {suite: reason}. `changed` is None if the change is unknown."""
    if changed is None:
        return dict.fromkeys(MAIN + EXTRA, "the change is unknown")
    return {suite: f"{path} has changed" for suite in SUITES for path in reversed(changed)
            if path.startswith(tuple(suite.paths.split()))}


def choose(changed, turn, cores, elapsed_s=TESTS_S, tests_s=TESTS_S):
    """Returns {suite: (whether it runs, why)} for all suites."""
    slowness = max(1, tests_s * min(cores, 2) / (2 * TESTS_S))
    left_s = LIMIT_S - RESERVE_S - elapsed_s
    lint_s = LINT_CPU_S * sum(path.endswith(".c") for path in changed or ())
    cpu_left_s = left_s * cores / slowness - ALWAYS_CPU_S - lint_s
    touched, chosen = touched_by(changed), {}

    def take(suite):
        if suite.wall_s <= left_s and sum(other.cpu_s for other in {*chosen, suite}) <= cpu_left_s:
            chosen[suite] = touched.get(suite, "it is this commit's turn in the rotation")
        return suite in chosen

    for suite in filter(touched.get, MAIN):
        take(suite)
    others = [suite for suite in MAIN + EXTRA if suite not in chosen]
    for i in range(len(others)):
        if take(others[(turn + i) % len(others)]):
            break
    for suite in filter(touched.get, EXTRA):
        take(suite)

    plan = {suite: (False, "the change does not touch it" if suite.paths else "only --all runs it") for suite in SUITES}
    for suite, reason in touched.items():
        plan[suite] = False, f"NO TIME in {LIMIT_S // 60} minutes, although {reason}; run `.ci/run {suite.name}`"
    return plan | {suite: (True, reason) for suite, reason in chosen.items()}


def start_order():
    """The longest suites start first, so that the run does not end with one of them alone."""
    return sorted(SUITES, key=lambda suite: -suite.wall_s)


def main():
    match sys.argv[1:]:
        case ["base", *given]:
            print(base_commit(*given))
        case ["names"]:
            print(*(suite.name for suite in start_order()))
        case ["choose", base, *numbers]:
            turn = int(git("rev-parse", "HEAD") or "0", 16)
            plan = choose(changed_paths(base) if base else None, turn, *map(int, numbers))
            for suite in start_order():
                print("run" if plan[suite][0] else "skip", suite.name, plan[suite][1])
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
