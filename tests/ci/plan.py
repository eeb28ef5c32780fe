"""plan.py: chooses the suites that `.ci/run` runs for a change. That script has the commands of each suite.

  plan.py base [COMMIT]    prints the commit that the change starts from, or nothing if the clone lacks it
  plan.py names            prints all suites, in the order in which they should start
  plan.py choose BASE      prints `run NAME REASON` or `skip NAME REASON` for each suite; BASE may be empty
  plan.py slow 'SUITE...'  prints a pattern for the CTest tests of these suites
  plan.py long BASE        prints a pattern for the changed tests that have a long form, or for all if BASE is empty
  plan.py proofs SUITE     prints the proofs of this suite
"""
import functools
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterable
from typing import NamedTuple

# The last commit of main that has passed `.ci/run`. A clone without commits of its own checks all changes since then,
# so an old value only costs time.
LANDED = "c8c72742"

SOURCE = pathlib.Path(__file__).resolve().parents[2]
SHARED = ("tests/cluster/bed", "tests/proof", "tests/manual", "tests/bench")  # Other folders import their modules.


class Suite(NamedTuple):
    """Both lists hold beginnings of paths. `FOLDER/*` leaves out the folders inside FOLDER."""
    name: str
    subject: str = ""  # A change to one of these selects the suite.
    tests: str = ""  # So does a change to one of these, or to a module that they import. The first suite gets a test.


TOOLS = " ".join(f"tests/proof/{name}" for name in ("CMakeLists.txt", "clock_fault.c", "cut_at.c", "io_fault.c",
                                                    "slow_clock.c"))
BUILD = "CMakeLists.txt config/package/toolchain.sh .python-version"
FIBERS = "storage/fiber/ storage/await/"
QUORUMS = "storage/protocol/ storage/object/* storage/object/quorum/ storage/object/put/ storage/drive/rules/"
DISKS = "storage/drive/* storage/drive/pages/ storage/drive/store/ storage/drive/chunk/ storage/drive/index/"
REPAIR = "storage/drive/maintain/ storage/maintain/* storage/maintain/state/ storage/maintain/task/ " \
         "storage/maintain/heal/ storage/maintain/purge/"
HANDLERS = "server/s3/* server/s3/request/ server/s3/format/ server/s3/dialect/ server/s3/bucket/ server/s3/object/ " \
           "server/s3/upload/ server/xml/"
FEED = "storage/object/feed/ storage/protocol/feed/ storage/drive/rules/feed"
REPLICATION = "server/replicate/ server/copy/ server/s3/replication/ server/s3/history/ server/s3/meta/replication " \
              "server/s3/authorize/replication server/admin/replicate/ server/cmd/replicate/"
SIMULATED = f"tests/sim {FIBERS} storage/protocol/ storage/object/ storage/drive/rules/ storage/drive/index/ " \
            "storage/drive/chunk/ storage/drive/maintain/ storage/drive/* storage/maintain/"


def slow(name: str, tests: str, subject: str) -> Suite:
    """The slow tests among these files of tests/cluster."""
    return Suite(f"slow-{name}", f"tests/cluster/pytest.ini tests/requirements.txt {TOOLS} {subject}",
                 " ".join(f"tests/cluster/{test}" for test in tests.split()))


def proofs(name: str, tests: str, subject: str) -> Suite:
    return Suite(f"proofs-{name}", f"tests/proof/proof.py {TOOLS} {subject}",
                 " ".join(f"tests/proof/{test}.py" for test in tests.split()))


# Tier 1 runs for every change, and is in .ci/run. A suite of tier 2 has the modules whose behaviour its tests check.
# It does not have those that the tests only pass through, because the cluster tests of tier 1 do that too.
TIER_2 = (
    slow("minio", "host/test_minio_",
         "server/minio/drives/ codec/minio/ server/start/ server/cmd/server/ server/cmd/import/ server/import/ "
         "server/minio/mc/ server/minio/move/ server/minio/files/ server/minio/settings/ server/volumes/ "
         "docker/minio/"),
    slow("import", "commands/test_import commands/test_odd_store commands/test_catalog s3/test_foreign",
         "server/cmd/import/ server/import/ server/copy/ server/catalog/ server/admin/catalog/ server/cmd/catalog/ "
         "server/minio/drives/ codec/minio/ codec/zip/ server/s3/meta/import storage/object/put/foreign "
         "docs/deploy/import.md docs/deploy/own-disks.md"),
    slow("site", "replicate/test_site_ replicate/test_backup replicate/test_history replicate/test_real_stores",
         f"{REPLICATION} server/cmd/site/ server/restore/ server/import/ server/catalog/"),
    slow("replicate", "replicate/", f"{REPLICATION} {FEED} server/fetch/"),
    slow("access", "access/",
         "server/access/ server/identity/ server/s3/authorize/ server/s3/sts/ server/s3/dialect/ server/s3/meta/acl "
         "server/s3/meta/dialect server/throttle/ server/admin/admin. server/admin/request/ server/admin/access/ "
         "server/minio/* server/minio/admin/ server/console/* server/cmd/access/ storage/object/doc/ "
         "config/dialect config/key_policy docs/use/dialects.md"),
    slow("commands", "commands/",
         "config/* config/yaml/ config/util/ server/cmd/* server/cmd/line/ server/cmd/setup/ server/cmd/bucket/ "
         "server/admin/* server/admin/bucket/ server/admin/health/ server/bench/ tests/bench/ docs/run/status.md "
         "server/client/ server/json/ docs/reference/performance.md docs/internals/measurements.md"),
    slow("drives", "drives/",
         f"{DISKS} storage/drive/salvage/ storage/cluster/trust storage/cluster/moved storage/cluster/file_system "
         "storage/cluster/index_limit server/admin/drives server/cmd/drive"),
    slow("faults", "faults/",
         f"{QUORUMS} {FIBERS} storage/object/get/ storage/object/list/ storage/net/ storage/loop/ codec/* codec/xor/ "
         "config/base/ config/util/ server/host/clock_watch"),
    slow("heal", "heal/",
         f"{REPAIR} storage/maintain/operator/ storage/object/quorum/ storage/drive/chunk/ codec/* codec/sum/ "
         "server/admin/heal server/cmd/heal server/cmd/scrub"),
    slow("host", "host/",
         "server/host/ server/keys/ server/cmd/server/ server/cmd/encryption server/admin/encryption "
         "server/managed/ server/admin/config server/cmd/change server/cmd/setup/adopt "
         "server/admin/reload storage/loop/ config/* config/base/ codec/xor/ codec/lanes/ codec/sum/ docker/roll.sh"),
    slow("lost", "lost/",
         "storage/maintain/lost/ storage/rescue/ storage/drive/salvage/ server/rescue/ server/admin/lost/ "
         "server/admin/health/stranded server/cmd/lost server/cmd/rescue"),
    slow("members", "members/",
         "storage/cluster/ storage/net/runs storage/maintain/rebalance/ storage/protocol/assign "
         "storage/protocol/layout storage/protocol/placement config/cluster_ config/partitions config/topology "
         "server/host/adopt server/admin/cluster server/admin/plan server/admin/replace server/cmd/cluster "
         "server/cmd/grow server/cmd/setup/join server/cmd/setup/install server/managed/"),
    slow("moves", "moves/",
         "storage/maintain/migrate/ storage/object/bucket/ storage/object/quota/ server/admin/bucket "
         "server/admin/health/moves server/admin/quota server/cmd/bucket server/cmd/quota"),
    slow("network", "network/", "storage/net/ server/http/ server/tls/ server/s3/request/"),
    slow("notify", "notify/", f"{FEED} server/notify/ server/fetch/ server/s3/meta/events"),
    slow("observe", "observe/",
         "server/s3/report/ server/admin/logs server/admin/metrics/ server/cmd/log server/cmd/support config/base/log"),
    slow("s3", "s3/",
         f"{HANDLERS} server/s3/meta/ server/s3/key/ server/lifecycle/ storage/object/bucket/ storage/object/get/ "
         "storage/object/list/ storage/object/upload/ storage/object/put/ codec/lanes/ codec/sum/"),
    Suite("slow-manual", "docs/start/ docs/deploy/ docs/recover/ docs/run/ docs/use/ server/cmd/ server/rescue/",
          "tests/manual/"),
    Suite("slow-sim", f"{SIMULATED} tests/sites/CMakeLists.txt"),
    Suite("clients", f"{HANDLERS} server/http/ server/access/ server/tls/ server/minio/admin/ tests/requirements.txt "
          "tests/package.json", "tests/s3/"),
    proofs("hosts", "pulls heal members black_box storms",
           f"{QUORUMS} storage/maintain/heal/ storage/maintain/rebalance/ storage/cluster/* storage/net/"),
    proofs("drives", "kills power_cuts io_errors full_drive damage",
           f"{DISKS} storage/drive/maintain/ storage/cluster/state_dir"),
    proofs("ports", "https tls_scan proxies alerts",
           "server/http/ server/tls/ server/admin/metrics/ docker/monitoring/ docs/deploy/proxies.md "
           "docs/run/monitoring.md"),
    Suite("console", "server/console/ server/admin/* server/admin/access/ server/admin/bucket/ server/admin/request/ "
          "tests/package.json", "tests/console/"),
    Suite("stored", "codec/ storage/ config/cluster_ server/s3/meta/ server/s3/history/ server/s3/format/ "
          "server/identity/ server/keys/ server/notify/ server/catalog/ server/copy/ server/replicate/ server/import/ "
          "server/cmd/import/ server/cmd/site/ server/restore/ server/rescue/ tests/released/stock "
          "tests/released/history",
          "tests/stored/"),
    Suite("sites", f"tests/sites/ tests/sim/ {REPLICATION} {FEED} server/cmd/site/ server/cmd/import/ server/import/ "
          "server/restore/ server/lifecycle/ server/identity/* server/identity/directory/"),
    Suite("simulator", f"tests/sim/ {QUORUMS} {REPAIR} storage/maintain/rebalance/ storage/maintain/migrate/"),
)

# Tier 3 repeats other tests in another build, at greater length, with old programs or on other systems. The subject is
# what that difference is there to check. Without a subject, only --all runs a suite.
TIER_3 = (
    Suite("dist", "config/package/release/ tests/package/test_dist"),
    Suite("containers", f"{BUILD} tests/docker/ docker/* docker/minio/ .dockerignore README.md "
          "docs/deploy/docker.md docs/deploy/from-minio.md"),
    Suite("release-tests", "tests/released/own_tests"),
    Suite("s3-tests"),
    Suite("released", "tests/released/CMakeLists.txt tests/released/test_ tests/released/history "
          "tests/released/release tests/released/stock tests/released/upgrading storage/protocol/wire/ "
          "storage/protocol/level.h storage/protocol/peer storage/protocol/maintain storage/protocol/layout "
          "storage/net/frame storage/net/handshake storage/net/hello storage/cluster/report storage/drive/format"),
    Suite("long"),  # Its subject is each test that has a long form.
    Suite("asan-cluster", f"CMakeLists.txt {FIBERS} storage/loop/ config/base/alloc"),
    Suite("threads", "CMakeLists.txt tests/proof/tsan_close.c storage/fiber/ storage/loop/ storage/drive/lanes "
          "server/host/worker server/host/handover"),
    Suite("packages", f"{BUILD} run tests/package/ tests/proof/netns config/package/ docs/start/install.md "
          "docs/start/first-bucket.md docs/deploy/three-hosts.md docs/run/service.md"),
    Suite("helm", "docker/helm/ tests/docker/ tests/proof/netns docs/deploy/kubernetes.md"),
    Suite("asan-units", "CMakeLists.txt tests/fuzz/ config/base/ storage/fiber/ codec/ server/http/ server/xml/"),
    Suite("asan-simulators", FIBERS),
    Suite("arm64", f"{BUILD} tests/arm64/ codec/xor/ codec/sum/ codec/lanes/ storage/fiber/stack"),
    Suite("fresh", f"{BUILD} run tests/fresh/ tests/CMakeLists.txt tests/requirements.txt"),
    Suite("fuzz", "tests/fuzz/fuzz.py tests/fuzz/CMakeLists.txt"),
)
SUITES = {suite.name: suite for suite in (*TIER_3, *TIER_2)}  # The longest suites are of tier 3, so they start first.


def among(path: str, beginnings: str) -> bool:
    return any(path.startswith(start) or start == f"{path.rpartition('/')[0]}/*" for start in beginnings.split())


@functools.cache
def owner_of(test: str) -> Suite | None:
    return next((suite for suite in TIER_2 if among(test, suite.tests)), None)


@functools.cache
def tests_of(suite: Suite) -> list[pathlib.Path]:
    found = (path for start in suite.tests.split() for end in ("*", "*/**/*") for path in SOURCE.glob(start + end))
    return sorted({path for path in found if path.suffix == ".py" and owner_of(str(path.relative_to(SOURCE))) == suite})


@functools.cache
def imported_by(suite: Suite) -> set[str]:
    """Returns the modules that the suite's tests import, directly or not."""
    files = [*tests_of(suite)]
    if suite.tests.startswith("tests/cluster/"):
        files += SOURCE.glob("tests/cluster/conftest.py")
    for path in files:
        for name in re.findall(r"^ *(?:from|import) (\w+)", path.read_text(), re.M):
            places = (SOURCE / folder / f"{name}.py" for folder in (path.parent, *SHARED))
            if (module := next(filter(pathlib.Path.exists, places), None)) and module not in files:
                files.append(module)
    return {str(path.relative_to(SOURCE)) for path in files}


def ctest_name(test: pathlib.Path) -> str:
    return rf"cluster\.{test.stem.removeprefix('test_')}"


@functools.cache
def long_forms() -> dict[str, str]:
    """Returns {file: pattern}, by the rule of tests/schedule.cmake."""
    return {str(path.relative_to(SOURCE)): ctest_name(path) for path in sorted(SOURCE.glob("tests/cluster/*/test_*.py"))
            if re.search(r"mark\.long|import .*LONG", path.read_text())
            and path.name != "test_rescue.py"}  # Its long form is a campaign of 300 damaged indexes.


def selects(path: str, suite: Suite) -> bool:
    if suite.name == "long":
        return path in long_forms()
    return among(path, suite.subject) or owner_of(path) == suite or path in imported_by(suite)


def touched_by(changed: list[str]) -> dict[str, str]:
    """Returns {suite: reason}."""
    return {name: f"{path!r} has changed" for name, suite in SUITES.items() for path in reversed(changed)
            if selects(path, suite)}


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], text=True, errors="replace").strip()


def fork_point(commit: str) -> str:
    return subprocess.run(["git", "merge-base", "HEAD", commit], capture_output=True, text=True).stdout.strip()


def base_commit(given: str = "") -> str:
    if given:
        return fork_point(given) or sys.exit(f".ci/run: `{given}` is no commit in this clone's history")
    fork = fork_point("origin/main") or fork_point("main")
    # A fresh clone of main does not record which commits arrived together.
    return fork if fork and fork != fork_point("HEAD") else fork_point(LANDED)


def changed_paths(base: str) -> list[str]:
    """Uncommitted changes count too, and a renamed file counts in both places."""
    listed = (git("diff", "-z", "--name-only", "--no-renames", base, "--"),
              git("ls-files", "-z", "--others", "--exclude-standard"))
    return [path for text in listed for path in text.split("\0") if path]


def print_choice(base: str) -> None:
    by_change = [name for name, suite in SUITES.items() if suite.subject or name == "long"]
    chosen = touched_by(changed_paths(base)) if base else dict.fromkeys(by_change, "the clone has too little history")
    for name in SUITES:
        why_not = "the change does not touch it" if name in by_change else "only --all runs it"
        print("run" if name in chosen else "skip", name, chosen.get(name, why_not))


def slow_tests(suite: Suite) -> list[str]:
    if suite.tests.startswith("tests/cluster/"):
        return [ctest_name(test) for test in tests_of(suite)]
    return [suite.name.removeprefix("slow-") + r"\..*"]


def print_pattern(names: Iterable[str]) -> None:
    print(f"^({'|'.join(names)})$")


def main() -> None:
    match sys.argv[1:]:
        case ["base", *given]:
            print(base_commit(*given))
        case ["names"]:
            print(*SUITES)
        case ["choose", base]:
            print_choice(base)
        case ["slow", names]:
            print_pattern(test for name in names.split() for test in slow_tests(SUITES[name]))
        case ["long", base]:
            changed = changed_paths(base) if base else long_forms()
            print_pattern(name for path, name in long_forms().items() if path in changed)
        case ["proofs", name]:
            print(",".join(test.stem for test in tests_of(SUITES[name])))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
