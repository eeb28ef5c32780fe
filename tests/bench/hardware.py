"""hardware.py: the parts on modelled hardware: kofn, another build of it and MinIO, beside the device's limit.

  what cannot run is skipped -> plan -> this program, in namespaces of its own -> figures -> notes and tables

In each round every product has a turn, in which it starts empty. A part is a module with TITLE, LOADS (the names for
--loads), why_not(), notes(bench) and take(turn), and a row in PARTS. The namespaces have no route out, and take all
processes and mounts with them. A failure costs the rest of one turn.
"""
import argparse
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
from collections.abc import Iterator
from typing import TYPE_CHECKING

import compare
import compressing
import hard_disks
import large_objects
import model_net
import rebuild
import second_site
import slow_network
import stores
from hardware_turn import KOFN, MINIO, OTHER, Turn, figure_words
from page import Figures, Section, Table, hardware_words, number

if TYPE_CHECKING:
    from bench import Bench

PARTS = {"hard-disks": hard_disks, "large-objects": large_objects,
         "rebuild": rebuild, "network": slow_network, "replicate": second_site, "compression": compressing}
LOADS = list(dict.fromkeys(load for part in PARTS.values() for load in part.LOADS))


def why_not(bench: "Bench", name: str) -> str | None:
    if not set(bench.args.loads) & set(PARTS[name].LOADS):
        return "it has none of these loads"
    return "it needs root" if os.geteuid() else compare.why_not_isolated() or PARTS[name].why_not()


def measure(bench: "Bench", name: str) -> Figures:
    args = bench.args
    run: Figures = {"programs": {KOFN: {"program": str(bench.binary)}}, "skipped": {}, "notes": [], "steps": [],
                    "problems": [], "rounds": args.rounds or 1}
    if why := why_not(bench, name):
        bench.say(f"skipped {name}: {why}")
        return run | {"skipped": {f"The part `{name}`": why}}
    if args.other:
        run["programs"][OTHER] = {"program": str(args.other.resolve())}
    try:
        if MINIO.lower() not in args.stores:
            raise LookupError("it was not asked for")
        run["programs"][MINIO] = compare.find(stores.Minio)
    except LookupError as e:
        run["skipped"][MINIO] = str(e)
        bench.say(f"skipped {MINIO}: {e}")
    file = bench.dir.resolve() / f"{name}.json"
    file.write_text(json.dumps({"part": name, "args": vars(args), "run": run}, default=str))
    with subprocess.Popen(compare.isolated(sys.executable, "-B", __file__, str(file)), process_group=0) as process:
        try:
            if process.wait():
                raise RuntimeError(f"the part {name} ended with {process.returncode}")
        except (KeyboardInterrupt, SystemExit):  # It must live to take its loop devices away.
            os.killpg(process.pid, signal.SIGTERM)
            process.wait()
            raise
    return dict(json.loads(file.read_text()))


def take_turns(bench: "Bench", name: str, run: Figures) -> None:
    run["notes"] = [*PARTS[name].notes(bench), f"All stores use {model_net.congestion()} for TCP congestion control."]
    for round_number in range(1, run["rounds"] + 1):
        for product in run["programs"] if round_number % 2 else reversed(run["programs"]):
            turn = Turn(bench, run, round_number, product)
            try:
                PARTS[name].take(turn)
            except Exception as e:  # Whatever one product does, the others are still measured.
                turn.problem(str(e) or repr(e))
                turn.explain()
            shutil.rmtree(turn.dir, ignore_errors=True)


# ---- the page ----

def steps_of(run: Figures, load: str, product: str) -> list[Figures]:
    return [s for s in run["steps"] if (s["load"], s["product"]) == (load, product)]


def measured(run: Figures) -> list[str]:
    return [p for p in run["programs"] if p == KOFN or any(s["product"] == p for s in run["steps"])]


def figures(run: Figures) -> Table:
    products, rows = measured(run), []
    for load, step in {s["load"]: s for s in run["steps"]}.items():
        values = [[s["value"] for s in steps_of(run, load, product)] for product in products]
        ours, *theirs = medians = [statistics.median(v) if v else None for v in values]
        rows.append([load, *(figure_words(m, step["unit"], step["limit"]) for m in medians),
                     figure_words(step["limit"], step["unit"]),
                     *(number(ours / t if ours and t else None) for t in theirs)])
    return "Figures", ["load", *products, "the device's limit", *(f"kofn / {p}" for p in products[1:])], rows


def counts(run: Figures) -> Table:
    counted = [s for s in run["steps"] if s["counts"]]
    names = list(dict.fromkeys(name for s in counted for name in s["counts"]))
    rows = []
    for load in dict.fromkeys(s["load"] for s in counted):
        for product in run["programs"]:
            if steps := steps_of(run, load, product):
                rows.append([load, product, *(number(statistics.median(s["counts"][name] for s in steps))
                                              if name in steps[0]["counts"] else "-" for name in names)])
    return "Counts for one request or object", ["load", "store", *names], rows


def notes(result: Figures, run: Figures) -> Iterator[str]:
    if run["steps"]:
        rounds = f"the median of {run['rounds']} rounds" if run["rounds"] > 1 else "from one round"
        yield f"The machine has {hardware_words(result)}. Each figure is {rounds}."
        yield from run["notes"]
    if MINIO in measured(run) and (version := run["programs"][MINIO].get("version")):
        yield f"{MINIO} is version {version}."
    for title, why in run["skipped"].items():
        yield f"{title} was skipped: {why}."
    for p in run["problems"]:
        yield f"{p['product']} had a problem in round {p['round']}: {p['text'].splitlines()[0][:200]}"


def sections(result: Figures) -> dict[str, Section]:
    return {PARTS[name].TITLE: (list(notes(result, run)), [figures(run), counts(run)] if run["steps"] else [])
            for name, run in result.get("hardware", {}).items()}


def manual_sections(result: Figures) -> dict[str, Section]:
    return {name: (list(notes(result, run)), [figures(run)])
            for name, run in result.get("hardware", {}).items() if run["steps"] and PARTS[name] is not compressing}


def main() -> None:
    from bench import Bench  # It imports this module.

    file = pathlib.Path(sys.argv[1])
    plan = json.loads(file.read_text())
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    take_turns(Bench(argparse.Namespace(**plan["args"]), file.parent), plan["part"], plan["run"])
    file.write_text(json.dumps(plan["run"]))


if __name__ == "__main__":
    main()
