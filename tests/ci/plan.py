"""plan.py: chooses the heavy suites that `.ci/run` runs for a change. That script has the commands of each suite.

  plan.py base [COMMIT]   prints the commit that the change starts from, or nothing if it is unknown
  plan.py lint BASE       prints the arguments of `./run lint`; BASE may be empty
  plan.py names           prints all suites, in the order in which they should start
  plan.py choose BASE     prints `run NAME REASON` or `skip NAME REASON` for each suite; BASE may be empty
"""
import pathlib
import subprocess
import sys
from typing import NamedTuple

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "released"))
import history

# A commit of main up to which each change has passed clang-tidy, and the suites without `guard` that it touches. If it
# is old, a change whose base is unknown only gets more checks than it needs.
LANDED = "649b464c"


class Suite(NamedTuple):
    name: str
    paths: str = ""  # A change touches the suite if a changed path starts with one. Without paths, only --all runs it.
    guard: bool = True  # It guards data or rights, and does not just repeat such a suite with a sanitizer.


BED = "tests/cluster/bed/"
CTEST = "tests/CMakeLists.txt tests/schedule.cmake"
TOOLS = " ".join(f"tests/proof/{name}" for name in "CMakeLists.txt io_fault clock_fault slow_clock cut_ netns".split())
PYTEST = f"{BED} {CTEST} {TOOLS} tests/cluster/conftest.py tests/cluster/pytest.ini"
PRODUCT = "config/ codec/ storage/ server/"
PAGES = "tests/manual/blocks.py"
OBJECTS = "storage/object/ storage/protocol/"
COPIES = "server/copy/ server/replicate/ server/fetch/"
SIMULATOR = f"tests/sim {OBJECTS} storage/drive/ storage/maintain/ storage/fiber/ storage/await/"
SITES = (f"tests/sites/ tests/sim {COPIES} server/lifecycle/ server/identity/ server/import/ server/cmd/import/ "
         "server/cmd/replicate/ server/cmd/site/ server/s3/ storage/object/ storage/fiber/ storage/await/")


def slow(folder, paths):
    """The slow tests of one folder of tests/cluster. Each of them depends on the modules that all code builds on."""
    return Suite(f"slow-{folder}", f"tests/cluster/{folder}/ {PYTEST} config/base/ config/util/ storage/loop/ "
                 f"storage/fiber/ storage/await/ server/host/ {paths}")


# The longest suites come first, so that a run does not end with one of them alone.
SUITES = (
    slow("access", "server/access/ server/identity/ server/s3/ server/admin/ server/minio/admin/ server/console/ "
         "server/throttle/ server/http/ server/fetch/ server/cmd/access/ server/catalog/ storage/object/doc/ "
         "config/ server/cmd/mc/ server/keys/"),
    slow("commands", "server/cmd/ server/admin/ server/catalog/ server/import/ server/copy/ server/minio/ "
         "server/identity/ server/bench/ server/start/ storage/cluster/ storage/maintain/ codec/minio/ codec/zip/ "
         f"config/ tests/bench/ {PAGES} docs/run/status.md docs/deploy/import docs/use/catalog.md "
         "docs/deploy/from-minio.md docs/reference/performance.md"),
    slow("drives", "storage/ codec/ config/ server/s3/ server/admin/ server/lifecycle/"),
    slow("faults", "storage/ codec/ config/ server/s3/ server/http/ server/admin/ server/lifecycle/"),
    slow("heal", "storage/ codec/ server/admin/ server/cmd/"),
    slow("host", "server/start/ server/cmd/ server/minio/ server/import/ server/copy/ server/http/ server/tls/ "
         "server/admin/ server/identity/ server/keys/ storage/ codec/ config/ docker/minio/"),
    slow("lost", "storage/ codec/ server/rescue/ server/keys/ server/admin/ server/cmd/"),
    slow("members", "storage/ config/ server/admin/ server/cmd/ server/start/"),
    slow("moves", f"{OBJECTS} storage/maintain/ storage/cluster/ storage/drive/rules/ storage/drive/maintain/ "
         "storage/drive/index/ server/admin/bucket/ server/cmd/bucket/ server/s3/"),
    slow("network", f"{OBJECTS} storage/net/ server/http/ server/tls/ server/access/ server/fetch/ server/s3/request/ "
         "tests/bench/"),
    slow("notify", f"{OBJECTS} storage/drive/rules/ storage/drive/index/ server/notify/ server/fetch/ server/s3/"),
    slow("observe", "server/admin/ server/s3/ server/http/ server/cmd/"),
    slow("replicate", f"{OBJECTS} {COPIES} storage/drive/rules/ server/s3/ server/catalog/ server/import/ server/xml/ "
         "server/lifecycle/ server/identity/ server/admin/replicate/ server/admin/health/ server/cmd/replicate/ "
         "server/cmd/site/ server/cmd/import/"),
    slow("s3", f"{OBJECTS} storage/drive/rules/ storage/drive/index/ codec/ server/s3/ server/http/ server/xml/ "
         "server/access/ server/lifecycle/"),
    Suite("slow-manual", f"tests/manual/ {CTEST} {TOOLS} server/cmd/ server/admin/ server/start/ server/rescue/ "
          "server/keys/ storage/cluster/ storage/maintain/ config/ docs/start/ docs/deploy/ docs/use/ docs/run/ "
          "docs/recover/"),
    Suite("slow-sim", f"tests/sim tests/sites/ {CTEST} {PRODUCT}"),
    Suite("slow-unit", f"tests/unit/ {CTEST} {PRODUCT}"),
    Suite("dist", guard=False),
    Suite("containers", "tests/docker/ docker/Dockerfile docker/compose docker/minio/ docker/roll.sh docker/three.yml "
          "docker/six.yml docker/grown.yml .dockerignore CMakeLists.txt server/start/ README.md docs/deploy/docker.md "
          "docs/deploy/from-minio.md docs/deploy/minio-volume.md server/cmd/server/", guard=False),
    Suite("clients", f"tests/s3/ {BED} server/s3/ server/http/ server/access/ server/tls/ server/xml/ server/minio/"),
    Suite("release-tests", guard=False),
    Suite("s3-tests", guard=False),
    Suite("proofs", f"tests/proof/ {BED} {PAGES} storage/ server/tls/ server/admin/ server/s3/ server/http/ "
          "docker/monitoring/ docs/deploy/proxies.md docs/run/monitoring.md"),
    Suite("released", f"tests/released/ {BED} {TOOLS} {PRODUCT} run"),
    Suite("console", f"tests/console/ {BED} server/console/ server/admin/"),
    Suite("long", f"tests/cluster/ {PYTEST} {COPIES} storage/"),
    Suite("threads", "storage/loop/ storage/net/ storage/drive/lanes storage/drive/store/ server/host/ tests/unit/ "
          "tests/cluster/faults/test_chaos.py tests/proof/tsan_close.c CMakeLists.txt", guard=False),
    Suite("packages", f"tests/package/ tests/proof/netns {PAGES} config/package/ CMakeLists.txt run server/cmd/setup/ "
          "docs/start/install.md docs/start/first-bucket.md docs/deploy/three-hosts.md docs/run/service.md",
          guard=False),
    Suite("helm", "docker/helm/ tests/docker/ tests/proof/netns docs/deploy/kubernetes.md", guard=False),
    Suite("sites", SITES),
    Suite("asan-sites", SITES, guard=False),
    Suite("compilers", "tests/arm64/ codec/ storage/fiber/stack CMakeLists.txt", guard=False),
    Suite("asan-units", f"tests/unit/ {PRODUCT} CMakeLists.txt", guard=False),
    Suite("simulator", SIMULATOR),
    Suite("asan-simulator", SIMULATOR, guard=False),
    Suite("fresh", f"tests/fresh/ run CMakeLists.txt {CTEST} tests/sim.cmake server/console/embed.cmake "
          "config/package/package.cmake tests/ci/report.py", guard=False),
    Suite("fuzz", guard=False),
)


def git(*arguments):
    """Returns what git prints, or None if it fails."""
    done = subprocess.run(["git", *arguments], capture_output=True, text=True, errors="replace")
    return None if done.returncode else done.stdout.strip()


def fork_point(commit):
    return git("merge-base", "HEAD", commit) or ""


def base_commit(given=""):
    if given:
        return fork_point(given) or sys.exit(f".ci/run: `{given}` is no commit in this clone's history")
    # A fresh clone of main does not record which commits arrived together.
    fork = fork_point("origin/main") or fork_point("main")
    return fork if fork != git("rev-parse", "HEAD") else ""


def changed_paths(base):
    """Uncommitted changes count too, and a renamed file counts in both places."""
    listed = (git("diff", "-z", "--name-only", "--no-renames", base, "--"),
              git("ls-files", "-z", "--others", "--exclude-standard"))
    return [path for text in listed for path in text.split("\0") if path]


def touched_by(changed):
    """Returns {suite: reason}."""
    return {suite: f"{path!r} has changed" for suite in SUITES for path in reversed(changed)
            if path.startswith(tuple(suite.paths.split()))}


def choose(base):
    """Returns {suite: reason} for the suites that run."""
    if base:
        return touched_by(changed_paths(base))
    if landed := fork_point(LANDED):
        guards = {suite: "the base is unknown, and it guards data or rights" for suite in SUITES if suite.guard}
        return touched_by(changed_paths(landed)) | guards
    return {suite: "the clone has too little history" for suite in SUITES if suite.paths}


def lint_scope(base):
    if base:
        return f"--since {base}"
    landed, release = fork_point(LANDED), fork_point(list(history.RELEASES)[-1])
    return f"--since {landed} --new-since {release}" if landed and release else "--all"


def main():
    match sys.argv[1:]:
        case ["base", *given]:
            print(base_commit(*given))
        case ["lint", base]:
            print(lint_scope(base))
        case ["names"]:
            print(*(suite.name for suite in SUITES))
        case ["choose", base]:
            chosen = choose(base)
            for suite in SUITES:
                why_not = "the change does not touch it" if suite.paths else "only --all runs it"
                print("run" if suite in chosen else "skip", suite.name, chosen.get(suite, why_not))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
