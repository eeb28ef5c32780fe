"""operations.py: the part `operations`: the time of each S3 operation, admin command and console page.

kofn and MinIO take turns at each case, first in a small scene and then in one with ten times as much of everything. As
a program, this file does the measuring, in a network with loopback alone.
"""
import contextlib
import json
import pathlib
import statistics
import sys
from typing import TYPE_CHECKING

import compare
import stores
import subjects
from operation_cases import CASES, Case
from operation_scene import Refused, Scene
from page import Table

if TYPE_CHECKING:
    from bench import Bench

HEADS = ["layout", "operation", "kofn, ms", "at ten times", "MinIO, ms", "at ten times", "kofn / MinIO", "at ten times"]


def medians_ms(scenes: list[Scene], case: Case, turns: int) -> list[float | None]:
    """The first turn warms up. An operation that MinIO lacks gets None."""
    times: dict[Scene, list[float]] = {scene: [] for scene in scenes}
    for turn in range(turns + 1):
        for scene in list(times):
            try:
                scene.reconnect()
                case(scene)
                times[scene] += [scene.seconds * 1000] * (turn > 0)
            except Refused as e:
                if scene is scenes[0]:
                    raise
                print("MinIO:", e, file=sys.stderr)
                del times[scene]
    return [statistics.median(times[scene]) if scene in times else None for scene in scenes] + [None]


def rows_of(directory: str, kofn: str, minio: str, layout: str, quick: bool) -> list[list[str]]:
    place = pathlib.Path(directory, f"operations-{layout}")
    place.mkdir()
    products: list[subjects.Kofn | stores.Store] = [subjects.kofn(place, pathlib.Path(kofn), layout, console=True)]
    if minio and layout in stores.Minio.layouts:
        products.append(stores.Minio(place, minio, layout))
    found: dict[str, list[list[float | None]]] = {name: [] for name in CASES}
    with contextlib.ExitStack() as stack:
        for product in products:
            stack.callback(product.stop)
            product.start()
        scenes = [Scene(product) for product in products]
        for scale in (1, 10):
            for scene in scenes:
                scene.grow(scale)
            for name, case in CASES.items():
                found[name].append(medians_ms(scenes, case, 1 if quick else 5))
                print(scale, name, found[name][-1][:2], file=sys.stderr, flush=True)
    rows = []
    for name, sizes in found.items():
        figures = [*(ms[0] for ms in sizes), *(ms[1] for ms in sizes),
                   *(ms[0] and ms[1] and ms[0] / ms[1] for ms in sizes)]
        rows.append([subjects.LAYOUTS[layout][0], name, *(f"{figure:.2f}" if figure else "" for figure in figures)])
    return rows


def measure(bench: "Bench") -> Table:
    return "Each operation, one at a time", HEADS, compare.rows_beside_minio(bench, __file__)


if __name__ == "__main__":
    print(json.dumps(rows_of(*json.loads(sys.argv[1]))))
