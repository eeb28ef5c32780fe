"""compare_run.py FILE DIRECTORY LOAD_TOOL KOFN [MEMORY]: measures what compare.py has planned in FILE.

  each round: the machine's limits -> a turn for each product, and for kofn with its drives below MEMORY
  a turn:     start it empty -> warm up -> PUTs -> GETs -> list -> DELETEs -> kofn: GETs with drives gone -> end it

A product is ended and not paused, because the hosts of a paused cluster wake up taking each other for dead. A failure
costs the rest of one turn.
"""
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import statistics
import sys
import time

import compare_page
import limits
import model_net
import stores
import subjects
from bench import GIB, KIB, MIB, Load, finish
from page import Figures, size_words
from paired import DELETE_CONNECTIONS, LOADS, PAGE_KEYS, SMALL

SIZES_OF_SIX = (64 * KIB, MIB)
SIZES_OF_NGINX = (MIB, 64 * MIB)  # The part `healthy` has the others.
PUT_BYTES_MAX = 2 * GIB
FILL_SECONDS_MAX = 40
CLEANERS = 16  # threads: a file system that discards freed blocks waits for the disk with each file


def machine_busy_s() -> float:
    user, nice, system, _, _, irq, softirq, steal = map(int, pathlib.Path("/proc/stat").read_text().split()[1:9])
    return (user + nice + system + irq + softirq + steal) / subjects.TICKS


def free_space(directory: pathlib.Path) -> None:
    """Empties large files and removes none: ext4 can be slow to create files where it has just removed many, and the
    next product would pay for that."""
    with concurrent.futures.ThreadPoolExecutor(CLEANERS) as pool:
        for path in directory.rglob("*"):
            if not path.is_symlink() and path.is_file() and path.stat().st_size >= 64 * KIB:
                pool.submit(os.truncate, path, 0)


def remove_drives(directory: pathlib.Path) -> None:
    with concurrent.futures.ThreadPoolExecutor(CLEANERS) as pool:
        for path in directory.glob("*/*"):
            pool.submit(shutil.rmtree, path, ignore_errors=True)


class Turn:
    def __init__(self, run: Figures, label: Figures, directory: pathlib.Path, tool: pathlib.Path,
                 subject: subjects.Subject | stores.Store) -> None:
        self.run, self.label, self.dir, self.tool, self.subject = run, label, directory, tool, subject
        self.seconds = run["seconds"]
        self.stored: dict[int, int] = {}  # size: the keys below this number exist

    def say(self, text: str) -> None:
        print("round {round}, {product}, {layout}:".format(**self.label), text, file=sys.stderr, flush=True)

    def problem(self, text: str) -> None:
        self.run["problems"].append(self.label | {"text": text.replace(str(self.dir), ".")})
        self.say(f"PROBLEM: {text}")

    def record(self, load: str, got: Figures) -> None:
        self.run["steps"].append(self.label | {"load": load} | got)
        self.say(f"{load}: {compare_page.speed_words(load, got['requests_s'])}")

    def send(self, method: str, size: int, connections: int, seconds: float, keys: int, once: bool = True,
             first: int = 0) -> Figures:
        load = Load(self.tool, self.subject, method, size, connections, seconds, f"{size}/", keys, once=once)
        load.command += ["--first", str(first), *(["--sign"] if self.subject.user else [])]
        got = load.run()
        if got["unfinished"] or not got["requests"]:
            raise RuntimeError(f"{method} {size_words(size)}: {got['error'] or 'no answer'}")
        if got["errors"]:
            self.problem(f"{method} {size_words(size)}: {got['errors']} requests failed ({got['error']})")
        return got

    def step(self, method: str, size: int, connections: int, keys: int, state: str = "") -> Figures:
        """The clock stops at the last answer. CPU time and disk writes count until all is synced."""
        os.sync()
        pids = self.subject.pids()
        cpu, written = subjects.cpu_s(pids), limits.disk_writes(self.dir)
        begin, busy = time.monotonic(), machine_busy_s()
        got = self.send(method, size, connections, self.seconds / (1 if method == "PUT" else 2), keys, method != "GET")
        got["busy_cores"] = (machine_busy_s() - busy) / (time.monotonic() - begin)
        os.sync()
        got["cpu_s"] = subjects.cpu_s(pids) - cpu
        got["server_cores"], got["client_cores"] = got["cpu_s"] / got["seconds"], got["client_cpu_s"] / got["seconds"]
        writes, size_written = (now - then for now, then in zip(limits.disk_writes(self.dir), written, strict=True))
        got["disk_writes_s"], got["disk_mb_s"] = writes / got["seconds"], size_written / 1e6 / got["seconds"]
        self.record(f"{method} {size_words(size)} x{connections}{state}", finish(got))
        return got

    def put(self, size: int) -> None:
        got = self.step("PUT", size, LOADS[size][0], PUT_BYTES_MAX // size)
        self.stored[size] = 0 if got["errors"] else got["requests"]

    def fill(self, size: int) -> None:
        """Adds the objects that GETs need and the PUTs did not get to."""
        connections, keys = LOADS[size]
        if (lacking := keys - self.stored[size]) > 0:
            got = self.send("PUT", size, min(connections, 16), FILL_SECONDS_MAX, lacking, first=self.stored[size])
            if got["requests"] < lacking:
                raise RuntimeError(f"it took only {got['requests']} of {lacking} objects of {size_words(size)}")
            self.stored[size] = keys

    def get(self, size: int, state: str = "") -> None:
        connections, keys = LOADS[size]
        self.send("GET", size, connections, FILL_SECONDS_MAX, keys)  # fills the caches
        self.step("GET", size, connections, keys, state)

    def list_page(self, user: str) -> None:
        url = f"{self.subject.urls()[0].rstrip('/')}?list-type=2&max-keys={PAGE_KEYS}&prefix={SMALL}%2F"
        took: list[float] = []
        while len(took) < 3 or sum(took) < self.seconds / 8:
            begin = time.monotonic()
            body = stores.request(user, "GET", url)
            took.append(time.monotonic() - begin)
            if (keys := body.count(b"<Key>")) != PAGE_KEYS:
                self.problem(f"a page has {keys} keys")
                return
        self.record(compare_page.LIST, {"requests_s": 1 / statistics.median(took)})

    def measure(self) -> None:
        subject, six = self.subject, self.label["layout"] == "six"
        offered = SIZES_OF_SIX if six else SIZES_OF_NGINX if isinstance(subject, subjects.Nginx) else tuple(LOADS)
        in_memory = self.label["product"] == compare_page.IN_MEMORY
        sizes = [s for s in offered if s in (self.run["sizes"] or LOADS) and not (in_memory and s >= MIB)]
        subject.start()
        self.send("PUT", MIB // 2, 16, self.seconds / 8, 64)  # warms up connections and buffers
        for size in sizes:
            self.put(size)
        if in_memory and SMALL in sizes:
            self.step("DELETE", SMALL, DELETE_CONNECTIONS, self.stored[SMALL])
        if six or in_memory:
            return
        for size in sizes:
            self.fill(size)
            self.get(size)
        if SMALL in sizes and subject.user:
            self.list_page(subject.user)
            self.step("DELETE", SMALL, DELETE_CONNECTIONS, self.stored[SMALL])
            self.stored[SMALL] = 0
        if isinstance(subject, subjects.Kofn):
            for size in sizes:
                self.fill(size)
            subject.cluster.wait_whole(timeout=FILL_SECONDS_MAX)
            for size in sizes:
                self.get(size, compare_page.WHOLE)
            subject.lose(subjects.losses(subject.pool)[0])
            for size in sizes:
                self.get(size, compare_page.DEGRADED)

    def note_version(self) -> None:
        store = self.subject
        if isinstance(store, stores.Store) and not (known := self.run["programs"][store.title])["version"]:
            found = re.search(r"\d+[.-]\d[\w.-]*", store.call(store.version_option))
            known["version"] = found[0] if found else ""

    def take(self) -> None:
        begin = time.monotonic()
        try:
            self.measure()
            self.note_version()
        except Exception as e:  # Whatever one product does, the others are still measured.
            self.problem(str(e) or repr(e))
        finally:
            self.subject.stop()
        free_space(self.dir)
        self.say(f"the turn took {time.monotonic() - begin:.0f} s")


def subject_of(run: Figures, product: str, layout: str, directory: pathlib.Path,
               kofn: pathlib.Path) -> subjects.Subject | stores.Store:
    if product == "nginx":
        return subjects.Nginx(directory)
    if product in ("kofn", compare_page.IN_MEMORY):
        return subjects.kofn(directory, kofn, layout)
    return stores.KINDS[product](directory, run["programs"][product]["program"], layout)


def main() -> None:
    file, directory, tool, kofn, *memory = map(pathlib.Path, sys.argv[1:])
    result = json.loads(file.read_text())
    run = result["stores"]
    run["congestion"] = model_net.congestion()
    turns = [("nginx", "one")]
    turns += [(product, layout) for layout in dict.fromkeys(run["layouts"])
              for product in ("kofn", *compare_page.others(run, layout))]
    turns += [(compare_page.IN_MEMORY, layout) for layout in ("three", "six") if memory and layout in run["layouts"]]
    for number in range(1, run["rounds"] + 1):
        run["limits"].append(limits.measure(directory, run["seconds"] / 2))
        for product, layout in turns if number % 2 else reversed(turns):
            in_memory = product == compare_page.IN_MEMORY
            place = memory[0] / layout if in_memory else directory / f"{product}-{layout}-{number}"
            place.mkdir()
            label = {"round": number, "product": product, "layout": layout}
            Turn(run, label, place, tool, subject_of(run, product, layout, place, kofn)).take()
            if in_memory:
                shutil.rmtree(place)
            file.with_suffix(".new").write_text(json.dumps(result, indent=1) + "\n")
            file.with_suffix(".new").replace(file)
    print(f"all is measured and kept in {file}; removing the drives", file=sys.stderr, flush=True)
    remove_drives(directory)


if __name__ == "__main__":
    main()
