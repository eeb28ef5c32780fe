"""compare_page.py: the figures of the part `stores` as notes and tables for page.py.

The report of a run has every table, with a verdict on each goal. The manual gets the figures and their method alone.
"""
import math
import statistics
from collections.abc import Iterator

import limits
import stores
import subjects
from page import MIB, Figures, Section, Table, hardware_words, number, rate_words

LIST, DELETE = "list page of 1,000", "DELETE 4 KiB x16"
WHOLE, DEGRADED = ", before drives go", ", drives gone"
IN_MEMORY = "kofn in memory"
PUT_MIDDLE, PUT_MIB, PUT_LARGE = "PUT 64 KiB x16", "PUT 1 MiB x16", "PUT 64 MiB x4"
GET_MIB, GET_LARGE = "GET 1 MiB x16", "GET 64 MiB x4"
GETS = ["GET 4 KiB x64", "GET 64 KiB x16", GET_MIB, GET_LARGE]
LOADS = ["PUT 4 KiB x64", PUT_MIDDLE, PUT_MIB, PUT_LARGE, *GETS, DELETE, LIST]
BYTES = {PUT_MIB: MIB, PUT_LARGE: 64 * MIB, GET_MIB: MIB, GET_LARGE: 64 * MIB}  # of the loads that count in bytes
COMPARED = ("one", "three")
CPU_S_PER_GB_MAX = {PUT_MIB: (3.0, 3.0), PUT_LARGE: (2.0, 2.0), GET_MIB: (0.5, 0.9), GET_LARGE: (0.35, 0.6)}
REQUESTS_S_MIN = {PUT_MIDDLE: 3000, PUT_MIB: 400e6 / MIB}
HOLDS, MISSED, UNKNOWN = "holds", "MISSED", "not measured"


def others(run: Figures, layout: str) -> list[str]:
    return [title for title in run["programs"] if layout in stores.KINDS[title].layouts]


def values(run: Figures, product: str, layout: str, load: str, figure: str = "requests_s") -> list[float]:
    """Another store gets credit for what it answered in a step with errors, and kofn does not."""
    return [s[figure] for s in run["steps"] if (s["product"], s["layout"], s["load"]) == (product, layout, load)
            and s.get(figure) is not None and not (product in ("kofn", IN_MEMORY) and s.get("errors"))]


def median(run: Figures, product: str, layout: str, load: str, figure: str = "requests_s") -> float | None:
    found = values(run, product, layout, load, figure)
    return statistics.median(found) if found else None


def ratio(ours: float | None, theirs: float | None) -> float | None:
    """Rounds down, so that a missed goal never reads as reached."""
    return math.floor(ours * 100 / theirs) / 100 if ours and theirs else None


def lead(run: Figures, layout: str, load: str) -> float | None:
    best = max((median(run, other, layout, load) or 0 for other in others(run, layout)), default=0)
    return ratio(median(run, "kofn", layout, load), best)


def degraded_share(run: Figures, layout: str, load: str) -> float | None:
    """Pairs the rates of one turn, which lie seconds apart, because a shared machine changes its speed."""
    rates = {(s["round"], s["load"]): s["requests_s"] for s in run["steps"]
             if (s["product"], s["layout"]) == ("kofn", layout) and not s.get("errors")}
    shares = [rate / rates[turn, load + WHOLE] for (turn, name), rate in rates.items()
              if name == load + DEGRADED and (turn, load + WHOLE) in rates]
    return ratio(statistics.median(shares), 1) if shares else None


def speed_words(load: str, requests_s: float | None) -> str:
    if not requests_s:
        return "-"
    if load == LIST:
        return f"{number(1000 / requests_s)} ms"
    size = BYTES.get(load.removesuffix(DEGRADED).removesuffix(WHOLE))
    return rate_words(requests_s * size) if size else f"{number(requests_s)}/s"


def comparison(run: Figures, layout: str) -> Table:
    products = ["kofn", *others(run, layout), *(["nginx"] if layout == "one" else [])]
    rows = [[load, *(speed_words(load, median(run, p, layout, load)) for p in products)] for load in LOADS]
    rows += [[f"CPU-s/GB of {load}", *(number(median(run, p, layout, load, "cpu_s_per_gb")) for p in products)]
             for load in BYTES]
    return subjects.LAYOUTS[layout][0].capitalize(), ["load", *products], rows


# ---- the goals ----

def verdict(value: float | None, least: float = 0, most: float = math.inf, words: str = "") -> str:
    if value is None:
        return UNKNOWN
    return f"{words or number(value)} {HOLDS if least <= value <= most else MISSED}"


def goal(title: str, layouts: tuple[str, str], rows: list[list[str]]) -> Table:
    held, missed, unknown = (sum(cell.endswith(word) for row in rows for cell in row[2:])
                             for word in (HOLDS, MISSED, UNKNOWN))
    outcome = "is missed" if missed else "is not decided" if unknown else "holds"
    return f"{title} {outcome}: {held} of {2 * len(rows)} figures reach it", ["figure", "goal", *layouts], rows


def speed_rows(run: Figures) -> Iterator[list[str]]:
    def row(figure: str, least: float, ratios: list[float | None]) -> list[str]:
        return [figure, f">= {least}", *(verdict(r, least) for r in ratios)]

    for load in LOADS:
        if load != GET_LARGE:
            yield row(f"{load}, to the best other store", 2, [lead(run, layout, load) for layout in COMPARED])
    large = {layout: median(run, "kofn", layout, GET_LARGE) for layout in COMPARED}
    yield row(f"{GET_LARGE}, to MinIO", 1.2,
              [ratio(ours, median(run, "MinIO", layout, GET_LARGE)) for layout, ours in large.items()])
    yield row(f"{GET_LARGE}, to nginx", 0.9,
              [ratio(ours, median(run, "nginx", "one", GET_LARGE)) for ours in large.values()])
    for load in GETS:
        yield row(f"{load} with m drives gone, to whole", 0.9,
                  [degraded_share(run, layout, load) for layout in COMPARED])


def cpu_rows(run: Figures) -> Iterator[list[str]]:
    for load, bounds in CPU_S_PER_GB_MAX.items():
        yield [f"CPU-s/GB of {load}", "<= " + " and ".join(map(str, dict.fromkeys(bounds))),
               *(verdict(median(run, "kofn", layout, load, "cpu_s_per_gb"), most=most)
                 for layout, most in zip(COMPARED, bounds, strict=True))]


def put_rows(run: Figures) -> Iterator[list[str]]:
    for load, least in REQUESTS_S_MIN.items():
        rates = [median(run, "kofn", layout, load) for layout in ("three", "six")]
        yield [load, f">= {speed_words(load, least)}", *(verdict(r, least, words=speed_words(load, r)) for r in rates)]


# ---- what explains them ----

def machine_limits(run: Figures) -> Table:
    rows = []
    for name in run["limits"][0]:
        found = [of_round[name] for of_round in run["limits"]]
        rows.append([name, *(number(v or None) for v in (statistics.median(found), min(found), max(found)))])
    return "The machine's limits, measured before each round", ["limit", "median", "least", "most"], rows


def usage(run: Figures) -> Table:
    rows = []
    for layout in run["layouts"]:
        for load in LOADS:
            if load != LIST and (rates := values(run, "kofn", layout, load)):
                *cores, disk = (median(run, "kofn", layout, load, figure)
                                for figure in ("server_cores", "client_cores", "busy_cores", "disk_mb_s"))
                writes = median(run, "kofn", layout, load, "disk_writes_s")  # Older runs lack it.
                rows.append([load, layout, f"{speed_words(load, min(rates))} to {speed_words(load, max(rates))}",
                             *(f"{c:.2f}" for c in cores), f"{disk:,.0f}", "-" if writes is None else f"{writes:,.0f}"])
    return ("What kofn's steps took of the machine",
            ["load", "hosts", "all rounds", "kofn's cores", "load generator's", "all busy cores", "MB/s to disk",
             "in writes/s"], rows)


def without_disk(run: Figures) -> Iterator[Table]:
    rows = [[load, layout, *(speed_words(load, median(run, p, layout, load)) for p in ("kofn", IN_MEMORY)),
             f"{median(run, IN_MEMORY, layout, load, 'busy_cores'):.2f}"]
            for layout in run["layouts"] for load in (PUT_MIDDLE, DELETE) if values(run, IN_MEMORY, layout, load)]
    if rows:
        yield ("kofn with its drives in memory, where a sync costs nothing",
               ["load", "hosts", "on the disk", "in memory", "all busy cores in memory"], rows)


def notes(result: Figures) -> Iterator[str]:
    run = result["stores"]
    if run["steps"]:
        yield (f"The machine has {hardware_words(result)}. Each figure is the median of {len(run['limits'])} rounds. "
               f"A PUT load runs for {run['seconds']:g} s, and other loads for half as long.")
        if "congestion" in run:  # Older runs lack it.
            yield f"All stores use {run['congestion']} for TCP congestion control."
        yield "kofn answers a PUT or DELETE once two drives have synced it at 2+1, or five at 4+2."
        yield "nginx keeps one copy in plain files, checks no signature and syncs nothing."
    for title, program in run["programs"].items():
        yield " ".join(filter(None, (title, program["version"], stores.KINDS[title].words)))
    for title, why in run["skipped"].items():
        yield f"{title} was skipped: {why}."
    yield from dict.fromkeys(f"{p['product']} ({p['layout']}) had errors: {p['text'].splitlines()[0][:200]}"
                             for p in run["problems"])


def section(result: Figures) -> Section:
    run = result.get("stores")
    if not run:
        return [], []
    if not run["steps"]:
        return list(notes(result)), []
    disk = statistics.median(of_round[limits.DISK] for of_round in run["limits"])
    return [*notes(result), f"Goal 3 assumes a disk that takes 1 GB/s; this one took {number(disk)}."], [
        *(comparison(run, layout) for layout in COMPARED if layout in run["layouts"]),
        goal("Goal 1, speed,", COMPARED, list(speed_rows(run))),
        goal("Goal 2, CPU time,", COMPARED, list(cpu_rows(run))),
        goal("Goal 3, PUTs on several hosts,", ("three", "six"), list(put_rows(run))),
        machine_limits(run), usage(run), *without_disk(run)]


# ---- the manual ----

def other_conditions(run: Figures) -> Table:
    """kofn's figures that have no column in a comparison."""
    rows = [[f"{subjects.LAYOUTS[layout][0]}: the four GETs with m drives offline, relative to none",
             ", ".join(number(degraded_share(run, layout, load)) for load in GETS)]
            for layout in COMPARED if layout in run["layouts"]]
    for product, layout, loads in (("kofn", "six", (PUT_MIDDLE, PUT_MIB)), (IN_MEMORY, "six", (PUT_MIDDLE,)),
                                   (IN_MEMORY, "three", (PUT_MIDDLE, DELETE))):
        rates = [median(run, product, layout, load) for load in loads]
        if any(rates):
            where = subjects.LAYOUTS[layout][0] + (", drives in memory" if product == IN_MEMORY else "")
            rows.append([f"{where}: {', '.join(loads)}", ", ".join(map(speed_words, loads, rates, strict=True))])
    return "More of kofn", ["case", "figure"], rows


def manual_section(result: Figures) -> Section:
    run = result["stores"] | {"skipped": {}}  # A store without a column needs no note.
    title, heads, rows = machine_limits(run)
    return list(notes(result | {"stores": run})), [
        *(comparison(run, layout) for layout in COMPARED if layout in run["layouts"]),
        other_conditions(run), (title, heads[:2], [row[:2] for row in rows])]
