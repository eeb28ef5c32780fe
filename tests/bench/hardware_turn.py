"""hardware_turn.py: one product's turn on modelled hardware: its servers on given drives, its requests, its figures."""
import concurrent.futures
import hashlib
import os
import pathlib
import re
import time
import traceback
from collections.abc import Sequence
from typing import TYPE_CHECKING

import stores
import subjects
from model_net import Network
from page import MIB, Figures, number, rate_words

if TYPE_CHECKING:
    from bench import Bench, Load

KOFN, OTHER, MINIO = "kofn", "other kofn", "MinIO"
BYTES_S, PER_S = "B/s", "/s"
PART_BYTES, PARTS_AT_ONCE = 8 * MIB, 4
LOAD_SECONDS_MAX = 120  # of one run of kofn-load
START_SECONDS_MAX = 900
Drives = Sequence[Sequence[pathlib.Path]]  # for each host


def figure_words(value: float | None, unit: str, limit: float | None = None) -> str:
    if value is None:
        return "-"
    if unit == BYTES_S:
        return rate_words(value) + (f" ({100 * value // limit:.0f} %)" if limit else "")
    return number(value) + ("" if unit == PER_S else " ") + unit


class Kofn(subjects.Kofn):
    """It keeps the default settings. A third of the drives is parity."""

    def __init__(self, directory: pathlib.Path, program: str, drives: Drives, network: Network | None,
                 settings: str) -> None:
        parity = sum(map(len, drives)) // 3
        super().__init__(directory, pathlib.Path(program), "", "", len(drives), 1, f"{2 * parity or 1}+{parity}")
        self.cluster.settings = f"reserve_bytes: auto\nindex_map_bytes: auto\n{settings}"
        self.cluster.server = "allow_plain_basic: true" if network else ""
        for i, host in enumerate(self.cluster.hosts):
            host.drives = list(drives[i])
            if network:
                host.address, host.prefix = network.addresses[i], network.prefixes[i]
        for host in self.cluster.hosts:
            self.cluster.write_config(host)

    def launch(self) -> None:
        for host in self.cluster.hosts:
            host.start()

    def kill(self) -> None:
        for host in self.cluster.hosts:
            host.kill()


class Minio(stores.Minio):
    def __init__(self, directory: pathlib.Path, program: str, drives: Drives, network: Network | None) -> None:
        super().__init__(directory, program, "one" if len(drives) == 1 else "three")
        self.paths = [path for of_host in drives for path in of_host]
        if network:
            self.addresses, self.prefixes = network.addresses, network.prefixes

    def drives(self, count: int) -> Sequence[pathlib.Path]:
        return self.paths

    def kill(self) -> None:
        self.stop()


Server = Kofn | Minio


class Turn:
    def __init__(self, bench: "Bench", run: Figures, round_number: int, product: str) -> None:
        self.bench, self.args, self.run, self.product = bench, bench.args, run, product
        self.label = {"round": round_number, "product": product}
        self.program: str = run["programs"][product]["program"]
        self.dir = bench.dir / "turn"
        self.dir.mkdir()

    def wants(self, *loads: str) -> bool:
        return bool(set(loads) & set(self.args.loads))

    def say(self, text: str) -> None:
        self.bench.say("round {round}, {product}: ".format(**self.label) + text)

    def problem(self, text: str) -> None:
        self.run["problems"].append(self.label | {"text": text.replace(str(self.dir), ".")})
        self.say(f"PROBLEM: {text}")

    def explain(self) -> None:
        """Says where an exception came from and what kofn has logged last, because the directory is about to go."""
        self.say(traceback.format_exc())
        for log in sorted(self.dir.glob("*/n*/log")):
            self.say("\n".join([str(log.relative_to(self.dir)), *log.read_text(errors="replace").splitlines()[-12:]]))

    def record(self, load: str, value: float, unit: str, limit: float | None = None,
               counts: dict[str, float] | None = None) -> None:
        self.run["steps"].append(self.label | {"load": load, "value": value, "unit": unit, "limit": limit,
                                               "counts": counts or {}})
        self.say(f"{load}: {figure_words(value, unit, limit)}"
                 + "".join(f", {name} {number(count)}" for name, count in (counts or {}).items()))

    def server(self, name: str, drives: Drives, network: Network | None = None, settings: str = "") -> Server:
        """The caller starts and stops it. `settings` are lines of kofn's section `drive`."""
        home = self.dir / name
        for path in (home, *(path for of_host in drives for path in of_host)):
            path.mkdir(parents=True)
        if self.product == MINIO:
            return Minio(home, self.program, drives, network)
        return Kofn(home, self.program, drives, network, settings)

    def load(self, server: Server, method: str, size: int, connections: int, prefix: str, keys: int,
             seconds: float = LOAD_SECONDS_MAX, **options: int) -> "Load":
        """Asks the first host for each key once. `options` are those of kofn-load."""
        load = self.bench.load(server, method, size, connections, seconds, prefix, keys, once=True, sign=True,
                               urls=server.urls()[:1])
        load.command += [word for name, value in options.items() for word in (f"--{name}", str(value))]
        return load

    def send(self, server: Server, method: str, size: int, connections: int, prefix: str, keys: int,
             seconds: float = float("inf"), first: int = 0, **options: int) -> Figures:
        """Ends when the keys or the seconds are used up. A request that fails ends the turn."""
        done, took = 0, 0.0
        while done < keys and seconds > 0:
            got = checked(self.load(server, method, size, connections, prefix, keys - done,
                                    min(seconds, LOAD_SECONDS_MAX), first=first + done, **options).run())
            done, took, seconds = done + got["requests"], took + got["seconds"], seconds - LOAD_SECONDS_MAX
        return got | {"requests": done, "seconds": took}


def checked(got: Figures) -> Figures:
    if got["errors"] or got["unfinished"] or not got["requests"]:
        raise RuntimeError(f"a load failed: {got['error'] or 'no answer'}")
    return got


def upload_s(server: Kofn | stores.Minio, key: str, size: int) -> float:
    """Sends an object in parts, and returns the seconds that it took."""
    url = server.urls()[0] + key
    whole = os.urandom(PART_BYTES)
    parts = [whole[:size - at] for at in range(0, size, PART_BYTES)]
    etags = {part: hashlib.md5(part).hexdigest() for part in set(parts)}
    listed = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{etags[part]}</ETag></Part>"
                     for n, part in enumerate(parts, 1))
    begin = time.monotonic()
    upload = re.findall(r"<UploadId>(.*?)<", stores.request(server.user, "POST", f"{url}?uploads=").decode())[0]
    with concurrent.futures.ThreadPoolExecutor(PARTS_AT_ONCE) as pool:
        list(pool.map(lambda n: stores.request(server.user, "PUT", f"{url}?partNumber={n + 1}&uploadId={upload}",
                                               parts[n]), range(len(parts))))
    answer = stores.request(server.user, "POST", f"{url}?uploadId={upload}",
                            f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode())
    if b"<Error>" in answer:
        raise RuntimeError(f"an upload failed: {answer[:200]!r}")
    return time.monotonic() - begin


def start_s(server: Server, key: str) -> float:
    """Starts a server that has run before, and returns the seconds until it serves this key."""
    begin = time.monotonic()
    server.launch()
    urls = server.urls()
    while True:
        try:
            for url in urls:
                stores.request(server.user, "GET", url + key)
            return time.monotonic() - begin
        except RuntimeError as e:
            if time.monotonic() > begin + START_SECONDS_MAX or len(server.pids()) < len(urls) or not urls:
                raise RuntimeError(f"it does not start again: {e}") from e
            time.sleep(0.05)
