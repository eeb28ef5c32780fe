"""test_process.py: what a host is as a process: its metrics page; the CPUs and the memory that it uses."""
import collections
import contextlib
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile

from cluster import Host, free_ports
from wire import eventually

# Drive names are paths where the configuration names none; a path is any bytes without control characters.
ODD_NAMES = ['quo"te', "back\\slash\\n", "brace}{x=1,", "naïve ☃ 日本", "bytes \udcff\udcc3(", "# HELP x", "é" * 60]


def ok(text):
    print(f"ok {text}", flush=True)


class Single(Host):
    """`kofn server DIR...`: one host without a configuration file. `command` runs another program in front of it."""

    def __init__(self, directory, drives, env=None, front=(), binary=None):
        self.id, self.address, self.dir, self.prefix = "local", "127.0.0.1", pathlib.Path(directory), list(front)
        self.s3_port, self.admin_port = free_ports(2)
        self.binary = binary or os.environ["KOFN_BIN"]
        self.drives, self.log, self.process = [pathlib.Path(d) for d in drives], self.dir / "log", None
        self.env = {"KOFN_SERVER_STATE_DIR": str(self.dir / "state"), "KOFN_SERVER_ANONYMOUS": "true",
                    "KOFN_DRIVE_ALLOW_ANY_FILESYSTEM": "true",
                    "KOFN_SERVER_S3_LISTEN": f"127.0.0.1:{self.s3_port}",
                    "KOFN_SERVER_ADMIN_LISTEN": f"127.0.0.1:{self.admin_port}", **(env or {})}

    @property
    def command(self):
        return [self.binary, "server", *map(str, self.drives)]

    @contextlib.contextmanager
    def running(self):
        self.start(self.env)
        try:
            eventually("the host serves", lambda: self.ready() or not self.alive())
            assert self.alive(), self.log_text()
            yield self
        finally:
            status = self.kill(signal.SIGTERM)
        assert status == 0, f"exit status {status}\n{self.log_text()}"

    def metrics(self):
        status, page = self.request_admin("GET", "/metrics")
        assert status == 200, status
        return page.decode()  # UTF-8 or an error


# ---- the metrics page ----

NAME = r"[a-zA-Z_][a-zA-Z0-9_]*"
SAMPLE = re.compile(rf'({NAME})(?:\{{((?:{NAME}="(?:[^"\\\n]|\\[\\"n])*",?)*)\}})? (-?[0-9.e+-]+)')
LABEL = re.compile(rf'({NAME})="((?:[^"\\\n]|\\[\\"n])*)"')
# What `promtool check metrics` finds fault with.
ABBREVIATED = re.compile(r"_(s|ms|us|ns|sec|b|kb|mb|gb|tb|pb|m|h|d)(_|$)")
NO_BASE_UNIT = re.compile(
    r"_((nano|micro|milli|kilo|kibi|mega|mibi|giga|gibi|tera|tebi)(seconds|bytes)|minutes|hours|days|weeks|"
    r"bits)(_|$)")


def unescape(text):
    return re.sub(r"\\(.)", lambda m: "\n" if m.group(1) == "n" else m.group(1), text)


def checked_page(page):
    """Holds a page to the text format's grammar and to promtool's rules; its samples as {name: {labels: value}}."""
    assert page.endswith("\n")
    helps, types, samples, order = {}, {}, collections.defaultdict(dict), []
    for line in page[:-1].split("\n"):
        if line.startswith("# "):
            _, kind, name, rest = line.split(" ", 3)
            into = {"HELP": helps, "TYPE": types}[kind]
            assert name not in into and rest.strip() and name not in samples, line
            into[name] = rest
            continue
        m = SAMPLE.fullmatch(line)
        assert m, f"not a sample: {line!r}"
        name, labels = m.group(1), tuple((k, unescape(v)) for k, v in LABEL.findall(m.group(2) or ""))
        family = name if name in types else re.sub("_(bucket|sum|count)$", "", name)
        assert family in helps and (family != name) == (types[family] == "histogram"), f"nothing says what {name} is"
        assert labels not in samples[name], f"twice: {line}"
        samples[name][labels] = float(m.group(3))
        if order[-1:] != [family]:
            assert family not in order, f"{name} stands in two places"
            order.append(family)
        assert ({k for k, _ in labels} & {"le", "quantile"} == ({"le"} if name.endswith("_bucket") else set())
                and not any(re.search("[a-z][A-Z]", k) for k, _ in labels)), line
    assert helps.keys() == types.keys()
    for name, kind in types.items():
        assert kind in ("counter", "gauge", "histogram") and (kind == "counter") == name.endswith("_total"), name
        assert not re.search(rf"[a-z][A-Z]|:|_(count|sum|bucket)$|_{kind}(_|$)", name), name
        assert not ABBREVIATED.search(name) and not NO_BASE_UNIT.search(name), name
    return samples


def check_with_client(page, samples):
    """The same with Prometheus' own parser for Python, where it is installed (python3-prometheus-client)."""
    try:
        from prometheus_client.parser import text_string_to_metric_families
    except ImportError:
        print("SKIPPED: no python3-prometheus-client", flush=True)
        return
    theirs = {(s.name, tuple(s.labels.items())): s.value for f in text_string_to_metric_families(page)
              for s in f.samples}
    assert theirs == {(name, labels): v for name, values in samples.items() for labels, v in values.items()}
    ok(f"prometheus_client reads the same {len(theirs)} samples")


def test_metrics(directory):
    """Drives whose names would end a label or a line, were they not escaped."""
    drives = [pathlib.Path(directory) / name for name in ODD_NAMES]
    for d in drives:
        d.mkdir()
    host = Single(directory, drives, {"KOFN_SERVER_BUFFER_BYTES": "24MiB"})
    with host.running():
        page = host.metrics()
        samples = checked_page(page)
        check_with_client(page, samples)
        shown = {"local" + re.sub(r"[\udc80-\udcff]", lambda m: f"\\x{ord(m.group()) - 0xdc00:02x}", str(d))
                 for d in drives}
        for name in ("kofn_drive_up", "kofn_drive_rows"):
            assert {dict(labels)["drive"] for labels in samples[name]} == shown, samples[name]
        status = host.admin_json("/admin/v1/status")
        assert {d["name"] for d in status["hosts"][0]["drives"]} == shown, status
        assert samples["kofn_buffer_bytes_max"][()] == 24 << 20, samples["kofn_buffer_bytes_max"]
    ok(f"{len(samples)} metrics keep promtool's rules with {len(drives)} odd drive paths")


# ---- what the process may use ----

def test_affinity(directory):
    """One worker for each CPU that the process may run on, and no more buffers than configured, whatever the machine
    has."""
    drive = pathlib.Path(directory) / "drive"
    drive.mkdir()
    cpu = min(os.sched_getaffinity(0))
    for front, env, workers, words in (
            (["taskset", "-c", str(cpu)], {}, 1, "this process may use 1 CPU"),
            ([], {"KOFN_SERVER_BUFFER_BYTES": "4MiB"}, 1, "1 worker with 4.0 MiB"),
            ([], {"KOFN_SERVER_WORKERS": "5", "KOFN_SERVER_BUFFER_BYTES": "20MiB"}, 5, "5 workers with 4.0 MiB"),
            ([], {"KOFN_SERVER_WORKERS": "5", "KOFN_SERVER_BUFFER_BYTES": "1MiB", "KOFN_POOLS_0_STRIPE_UNIT": "1MiB"},
             5, "more than server.buffer_bytes allows")):
        host = Single(directory, [drive], env, front)
        shutil.rmtree(drive)  # a pool's stripe unit is for ever
        shutil.rmtree(host.dir / "state", ignore_errors=True)
        drive.mkdir()
        host.log.unlink(missing_ok=True)
        with host.running():
            threads = sum("worker" in line and f", {workers} workers" in line for line in host.log_text().splitlines())
            assert threads == 1 and words in host.log_text(), host.log_text()
            limit = checked_page(host.metrics())["kofn_buffer_bytes_max"][()]
            asked = int(env.get("KOFN_SERVER_BUFFER_BYTES", "96MiB")[:-3]) << 20
            assert (limit > asked) == ("more than" in words) and (limit == asked or "more than" in words), limit
    ok("workers and buffers follow the CPUs that the process may use, and the configuration")


def main():
    for test in (test_metrics, test_affinity):
        with tempfile.TemporaryDirectory(prefix="kofn-test-") as directory:
            test(directory)
    return 0


if __name__ == "__main__":
    sys.exit(main())
