"""damage_kinds.py: chooses and inflicts the damage of a trial, and says how much a lone drive may lose by it."""
import dataclasses
import os
import pathlib

import index_pages
import remains
import segment_file
from index_pages import PAGE
from log_file import HEAD

TARGETS = {"index": 10, "log": 3, "segment": 2, "chunk": 2, "small": 2, "state": 1}  # with their weights
SMALL_FILES = {"state.json": 6, "serials": 2, "drive.id": 2, "sums": 3}  # weights; any other has 1
KINDS = ("bit", "bits", "zeros", "stale")
BITS_MAX = 10
STRAY_SHARE = 0.1  # of the trials aim anywhere in a file, and not only at the bytes in use


@dataclasses.dataclass
class Spot:
    """Bytes within one page of a file. A lone drive may lose `objects` objects with them."""
    path: pathlib.Path
    span: range
    what: str
    objects: int = 0


def spots_in(path, start, end, what, objects=0):
    return [Spot(path, range(max(at, start), min(at + PAGE, end)), what, objects)
            for at in range(start // PAGE * PAGE, end, PAGE)]


def index_spots(drive):
    return [Spot(drive / "index/data.mdb", span, page.table, len(page.keys))
            for page in index_pages.pages_of(drive) for span in page.used if span]


def log_spots(drive):
    """The caller bounds the loss, by the changes that the log has."""
    path = drive / "index/log"
    return [spot for at, body in (remains.records_of(drive) if remains.mark_of(drive) else ())
            for spot in (*spots_in(path, at, at + HEAD.size, "head"),
                         *spots_in(path, at + HEAD.size, at + HEAD.size + len(body), "body"))]


def segment_spots(drive):
    return [spot for entry in sorted(segment_file.of_drive(drive), key=lambda e: (e.path, e.offset))
            for spot in (*spots_in(entry.path, entry.offset, entry.units_at, "head", 1),
                         *spots_in(entry.path, entry.units_at, entry.offset + entry.span, "units", 1))]


def chunk_spots(drive):
    found = []
    for path in sorted(path for path in drive.glob("data/*/*") if not segment_file.is_segment(path)):
        size = path.stat().st_size
        trailer = size - 128  # about
        found += spots_in(path, 0, 64, "header", 1) + spots_in(path, trailer, size, "trailer", 1)
        found += spots_in(path, PAGE, trailer, "units", 1)[:40]  # The largest file must not get most of the damage.
    return found


def file_spots(paths):
    return [spot for path in sorted(paths) if path.is_file()
            for spot in spots_in(path, 0, len(path.read_bytes().rstrip(b"\0 \n")) or 1, path.name)]


def spots_of(target, drive):
    match target:
        case "index":
            return index_spots(drive)
        case "log":
            return log_spots(drive) or file_spots([drive / "index/log"])
        case "segment":
            return segment_spots(drive)
        case "chunk":
            return chunk_spots(drive)
        case "small":
            paths = (*drive.glob("*"), *drive.glob("index/*"))
            return file_spots(path for path in paths if path.name not in ("data.mdb", "log"))
    return file_spots(drive.parent.glob("state/*"))


def page_at(path, offset):
    if not path.exists():
        return b""
    with open(path, "rb", buffering=0) as f:
        return os.pread(f.fileno(), PAGE, offset // PAGE * PAGE)


def overwrite(path, offset, data):
    with open(path, "r+b", buffering=0) as f:
        os.pwrite(f.fileno(), data, offset)


class Damage:
    """Damages `drive`, or its host's state directory. `earlier` has copies of the host's directory, the oldest first.

    `words` describe the damage, and `objects` is the most that a lone drive may lose by it."""

    def __init__(self, rng, target, kind, drive, earlier):
        self.rng, self.home, self.earlier = rng, drive.parent, earlier
        self.words, self.objects = [], 0
        self.spots = spots = spots_of(target, drive)
        if target in ("small", "state"):
            paths = sorted({spot.path for spot in spots})
            path, = rng.choices(paths, [SMALL_FILES.get(path.name, 1) for path in paths])
            spots = [spot for spot in spots if spot.path == path]
        if rng.random() < STRAY_SHARE:
            path = rng.choice(spots).path
            spots = spots_in(path, 0, path.stat().st_size, "anywhere") or spots
        if kind == "stale" and (changed := [spot for spot in spots if self.older_pages(spot)]):
            spot = self.choose(changed)
            pages = self.older_pages(spot)
            self.replace_page(spot, rng.choice([page for page in pages if any(page)] or pages), "an older page")
        elif kind in ("stale", "zeros"):
            spot = self.choose(spots)
            self.replace_page(spot, bytes(len(page_at(spot.path, spot.span.start))), "a zeroed page")
        else:
            for _ in range(1 if kind == "bit" else rng.randint(2, BITS_MAX)):
                self.flip(self.choose(spots))

    def choose(self, spots):
        """Half of the choices give a small table or a short head the same chance as a large one."""
        if self.rng.random() < 0.5:
            what = self.rng.choice(sorted({spot.what for spot in spots}))
            spots = [spot for spot in spots if spot.what == what]
        return self.rng.choice(spots)

    def older_pages(self, spot):
        """Returns the other contents that the page has had. A page that did not exist yet was zeros."""
        now = page_at(spot.path, spot.span.start)
        pages = (page_at(home / spot.path.relative_to(self.home), spot.span.start) for home in self.earlier)
        return [old for page in pages if (old := page.ljust(len(now), b"\0")[:len(now)]) != now]

    def note(self, spot, offset, words):
        self.words.append(f"{words} at {offset} of {spot.path.name} ({spot.what})")
        hit = [other for other in self.spots if other.path == spot.path and other.span.start // PAGE == offset // PAGE]
        self.objects += max((other.objects for other in hit), default=0)

    def replace_page(self, spot, data, words):
        offset = spot.span.start // PAGE * PAGE
        overwrite(spot.path, offset, data)
        self.note(spot, offset, words)

    def flip(self, spot):
        offset, bit = self.rng.choice(spot.span), self.rng.randrange(8)
        byte = page_at(spot.path, offset).ljust(PAGE, b"\0")[offset % PAGE]
        overwrite(spot.path, offset, bytes([byte ^ 1 << bit]))
        self.note(spot, offset, f"bit {bit}")
