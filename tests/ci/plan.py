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
ALWAYS_CPU_S = 750  # the steps after `./run test` that every change gets


class Suite(NamedTuple):
    name: str
    cpu_s: int
    wall_s: int  # beside other suites
    paths: str = ""  # A change touches the suite if a changed path starts with one of these. None: only --all runs it.


SUITES = (
    Suite("proofs", 450, 750, "tests/proof/ storage/ server/tls/ server/admin/metrics/ docker/monitoring/ "
          "docs/deploy/proxies.md docs/run/monitoring.md"),
    Suite("containers", 250, 650, "tests/docker/ docker/Dockerfile docker/compose docker/minio/ docker/roll.sh "
          "docker/three.yml docker/six.yml docker/grown.yml .dockerignore CMakeLists.txt server/start/ "
          "docs/deploy/docker.md docs/deploy/from-minio.md"),
    Suite("slow", 400, 500, "tests/cluster/ tests/manual/ server/ storage/ codec/ config/ docs/start/ docs/deploy/ "
          "docs/recover/"),
    Suite("clients", 200, 450, "tests/s3/ server/s3/ server/http/ server/access/ server/tls/ server/xml/"),
    Suite("released", 300, 400, "tests/released/ storage/protocol/ storage/drive/ storage/net/ storage/cluster/ codec/ "
          "config/schema server/cmd/ server/admin/ server/identity/ server/s3/meta/ run"),
    Suite("console", 150, 300, "tests/console/ server/console/"),
    Suite("packages", 150, 300, "tests/package/ config/package/ CMakeLists.txt server/cmd/setup/ docs/start/install.md "
          "docs/deploy/three-hosts.md docs/run/service.md"),
    Suite("long", 140, 250, "tests/cluster/ storage/"),
    Suite("threads", 220, 300, "storage/loop/ storage/drive/store/ server/host/ tests/cluster/faults/test_chaos.py"),
    Suite("compilers", 330, 400, "tests/arm64/ codec/ CMakeLists.txt"),
    Suite("simulator", 200, 250, "tests/sim/ storage/object/ storage/drive/ storage/protocol/ storage/maintain/"),
    Suite("helm", 30, 120, "docker/helm/ tests/docker/test_helm.py tests/docker/pods.py docs/deploy/kubernetes.md"),
    Suite("release-tests", 700, 800),
    Suite("s3-tests", 200, 300),
    Suite("fuzz", 500, 600),
)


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


def wanted(changed, turn):
    """Returns {suite: reason}, the most urgent first. `changed` is None if the change is unknown."""
    suites = [suite for suite in SUITES if suite.paths]
    if changed is None:
        start = turn % len(suites)
        return dict.fromkeys(suites[start:] + suites[:start], "the change is unknown")
    hits = {suite: [path for path in changed if path.startswith(tuple(suite.paths.split()))] for suite in suites}
    touched = sorted(filter(hits.get, suites), key=lambda suite: -len(hits[suite]))
    reasons = {suite: f"{hits[suite][0]} has changed" for suite in touched}
    if others := [suite for suite in suites if suite not in reasons]:
        reasons[others[turn % len(others)]] = "it is this commit's turn in the rotation"
    return reasons


def choose(reasons, cores, elapsed_s=TESTS_S, tests_s=TESTS_S):
    """Returns {suite: (whether it runs, why)} for all suites."""
    slowness = max(1, tests_s * min(cores, 2) / (2 * TESTS_S))
    left_s = LIMIT_S - RESERVE_S - elapsed_s
    cpu_left_s = left_s * cores / slowness - ALWAYS_CPU_S
    plan = {suite: (False, "the change does not touch it" if suite.paths else "only --all runs it") for suite in SUITES}
    for suite, reason in reasons.items():
        if suite.cpu_s <= cpu_left_s and suite.wall_s <= left_s:
            cpu_left_s -= suite.cpu_s
            plan[suite] = True, reason
        else:
            plan[suite] = False, f"NO TIME in {LIMIT_S // 60} minutes, although {reason}; run `.ci/run {suite.name}`"
    return plan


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
            reasons = wanted(changed_paths(base) if base else None, int(git("rev-parse", "HEAD") or "0", 16))
            plan = choose(reasons, *map(int, numbers))
            for suite in start_order():
                print("run" if plan[suite][0] else "skip", suite.name, plan[suite][1])
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
