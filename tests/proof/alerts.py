"""alerts.py: a real Prometheus watches real hosts, and each rule of docker/monitoring fires on its fault.

The rules run as they are shipped, except that their windows and waits are cut to seconds. Each drive is a small tmpfs
in its host's own mount namespace. The queries of the dashboard and of docs/run/monitoring.md must all return data.
"""
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import time
import urllib.parse

import clock_fault
import suite

# isort: split
import sites  # suite has put its folder on the path.
from cluster import Cluster, free_ports
from heal_bed import flip
from wire import eventually, expect, running

ROOT = pathlib.Path(__file__).resolve().parents[2]
SHIPPED = ROOT / "docker/monitoring"
RULES = (SHIPPED / "alerts.yml").read_text()
MOUNT = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=96m kofn "$0" && exec "$@"']
B = "watched"


class Prometheus:
    def __init__(self, directory, hosts):
        self.port, self.fired = free_ports(1)[0], set()
        rules = RULES.replace("_seconds) > 900", "_seconds) > 5")
        (directory / "alerts.yml").write_text(re.sub(r"for: \d+m", "for: 1s", re.sub(r"\[\d+m]", "[15s]", rules)))
        config = (SHIPPED / "prometheus.yml").read_text().replace("15s", "1s")
        targets = json.dumps([f"{h.address}:{h.admin_port}" for h in hosts])
        (directory / "prometheus.yml").write_text(re.sub(r"targets: .*", f"targets: {targets}", config))
        self.process = subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                                         f"--web.listen-address=127.0.0.1:{self.port}", "--log.level=warn"],
                                        cwd=directory)

    def close(self):
        self.process.kill()
        self.process.wait()

    def ask(self, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)) as connection:
            try:
                connection.request("GET", f"/api/v1/{path}")
            except ConnectionRefusedError:
                return {}
            answer = connection.getresponse()
            assert answer.status in (200, 503), answer.read()
            return json.load(answer)["data"] if answer.status == 200 else {}

    def query(self, expression):
        return self.ask("query?" + urllib.parse.urlencode({"query": expression})).get("result", [])

    def firing(self):
        return {a["labels"]["alertname"]: a["annotations"]["summary"] for a in self.ask("alerts")["alerts"]
                if a["state"] == "firing"}

    @contextlib.contextmanager
    def raises(self, *names):
        """The alerts are silent before the block, and fire after it."""
        eventually(f"{names} to be silent", lambda: not self.firing().keys() & set(names))
        yield
        for name in names:
            summary = eventually(name, lambda name=name: self.firing().get(name))
            assert not re.search(r"^ |  | \.|<", summary), summary
            self.fired.add(name)
            suite.say(f"{name}: {summary}")


def queries(p):
    panels = json.loads((SHIPPED / "dashboard.json").read_text())["panels"]
    found = [t["expr"].replace("$job", "kofn").replace("$__rate_interval", "1m") for x in panels for t in x["targets"]]
    found += re.findall(r"```promql\n(.*?)```", (ROOT / "docs/run/monitoring.md").read_text(), re.S)
    for expression in found:
        eventually(expression, lambda expression=expression: p.query(expression))
    return len(found)


def fill(c, size, count):
    """Writes until the drives refuse."""
    def write(client):
        for i in range(count // 4):
            with contextlib.suppress(OSError):  # A refusal may come before the body is sent.
                if c.put(B, f"{size}-{client}-{i}", random.randbytes(size)).status == 507:
                    return
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(4)))


def top_up(c):
    """A drive overestimates its index between two samples, so its first refusal may come just below the limit."""
    for i in range(20):
        time.sleep(1.2)
        if c.put(B, f"top-up-{i}", bytes(8 << 10)).status == 507:
            return
        fill(c, (100 - i) << 10, 40)


def rot(c):
    """Damages the first host's chunk of an object that no client reads."""
    def files():
        return set(pathlib.Path(f"/proc/{c.hosts[0].pid}/root{c.hosts[0].drives[0]}/data").glob("*/*"))
    before = files()
    c.put_whole(B, "rotten", random.randbytes(1 << 20))
    flip(*files() - before)


def faults(c, p):
    with p.raises("KofnScrubFindings", "KofnQuotaFilling"):
        rot(c)
        assert c.hosts[0].request_admin("POST", "/admin/v1/scrub?drive=n1/d1")[0] == 200
        assert c.hosts[0].request_admin("PUT", f"/admin/v1/quota?bucket={B}&bytes=2MiB")[0] == 200
    assert c.hosts[0].request_admin("PUT", f"/admin/v1/quota?bucket={B}&bytes=1TB")[0] == 200
    c.wait_whole()
    with p.raises("KofnSlowRequests"), concurrent.futures.ThreadPoolExecutor(1) as pool:
        for host in c.hosts[1:]:
            host.kill(signal.SIGSTOP)
        pool.submit(c.head, B, "k", host=0)
        time.sleep(2)
        for host in c.hosts[1:]:
            host.kill(signal.SIGCONT)
    c.wait_ready()
    with p.raises("KofnWorkStalled"):  # Alone, a scrub cannot learn the pools of the buckets.
        for host in c.hosts[1:]:
            host.kill(signal.SIGSTOP)
        assert c.hosts[0].request_admin("POST", "/admin/v1/scrub?drive=n1/d1")[0] == 200
    for host in c.hosts[1:]:
        host.kill(signal.SIGCONT)
    c.wait_ready()
    c.wait_same_sight()
    with p.raises("KofnLogLinesLost"):
        c.make_bucket("gone", host=0)
        expect(c.request("PUT", f"/{B}?logging", "<BucketLoggingStatus><LoggingEnabled><TargetBucket>gone"
                         "</TargetBucket></LoggingEnabled></BucketLoggingStatus>", host=0), 200)
        expect(c.request("DELETE", "/gone", host=0), 204)
        c.get(B, "k", host=0)
    with p.raises("KofnReplicationRefused", "KofnDegraded"):  # The copy has no room.
        for bucket in ("copied", "copy"):
            c.make_bucket(bucket, host=0)
        assert c.hosts[0].request_admin("PUT", "/admin/v1/quota?bucket=copy&bytes=1")[0] == 200
        expect(sites.set_rules(c, "copied", sites.rule("self/copy")), 200)
        expect(c.put("copied", "k", "too large"), 200)
    with p.raises("KofnReplicationBehind"):
        expect(sites.set_rules(c, "copied", sites.rule("away/copy")), 200)
        expect(c.put("copied", "k", "waits"), 200)
    expect(c.request("DELETE", "/copied?replication"), 204)
    with p.raises("KofnDriveFilling"):
        for host in c.hosts:  # Another program fills the disk.
            pathlib.Path(f"/proc/{host.pid}/root{host.drives[0]}/other").write_bytes(bytes(78 << 20))
    for host in c.hosts:
        pathlib.Path(f"/proc/{host.pid}/root{host.drives[0]}/other").unlink()
    with p.raises("KofnIndexFilling", "KofnDriveFull", "KofnServerErrors", "KofnUnavailable"):
        fill(c, 120 << 10, 400)
        top_up(c)
        for _ in range(10):
            c.put(B, "k", "x")
    with p.raises("KofnCertificateExpiring"):
        (c.dir / "short").mkdir()
        subprocess.run([c.binary, "cert", "self-signed", "--dir", c.dir / "short", "--days", "13"], check=True,
                       stdout=subprocess.DEVNULL)
        for file in (c.key_file, c.cert_file):
            (c.dir / "short" / file.name).replace(file)


def replay(directory, series, expected):
    test = {"interval": "1m", "input_series": series, "alert_rule_test": [expected]}
    (directory / "test.yml").write_text(json.dumps({"rule_files": [str(SHIPPED / "alerts.yml")], "tests": [test]}))
    subprocess.run(["promtool", "test", "rules", directory / "test.yml"], check=True)


def without_parity(directory):
    """A pool without parity never has a spare chunk, which is no fault. promtool replays its metrics."""
    with running("1 host", pools=[("default", "1+0", "")]) as c:
        def samples():
            page = c.hosts[0].request_admin("GET", "/metrics")[1].decode()
            return 'reads_survive{pool="default"} 0' in page and re.findall(r'(?m)^(\S+pool="default"\S+) (\S+)$', page)
        series = [{"series": name, "values": f"{value}x10"} for name, value in eventually("the metrics", samples)]
    silent = {"eval_time": "10m", "alertname": "KofnSpareChunksGone", "exp_alerts": []}
    replay(directory, series, silent)


def targets_vanish(directory):
    """Pending pods are no targets, so they have no `up` series. The other cluster's metrics must not hide that."""
    series = [{"series": f'{name}{{job="{job}", instance="a"}}', "values": values}
              for name in ("up", "kofn_build_info") for job, values in (("gone", "1x10 stale"), ("other", "1x60"))]
    summary = {"summary": re.search(r'(?s)KofnNoMetrics.*?summary: "(.*?)"', RULES)[1]}
    for given, moment, jobs in ((series, "10m", []), (series, "20m", [{"job": "gone"}]), ([], "10m", [{}])):
        alerts = [{"exp_labels": {"severity": "critical", **job}, "exp_annotations": summary} for job in jobs]
        replay(directory, given, {"eval_time": moment, "alertname": "KofnNoMetrics", "exp_alerts": alerts})


def run(_arguments, directory):
    subprocess.run(["promtool", "check", "config", SHIPPED / "prometheus.yml"], check=True)
    without_parity(directory)
    targets_vanish(directory)
    c = Cluster(directory / "hosts", tls=True, server="bucket_log_interval: 100ms\npublic_metrics: true",
                pools=[("default", "2+1", ""), ("other", "2+1", "")],
                settings="reserve_bytes: 1MiB\nindex_map_bytes: 16MiB\ninline_max: 64KiB\nappend_max: 0")
    for host in c.hosts:
        host.prefix = [*MOUNT, str(host.drives[0])]
    itself = sites.remote("self", c, ca_file=c.ca_file)
    sites.add_remotes(c, itself, itself | {"name": "away", "url": f"https://127.0.0.1:{free_ports(1)[0]}"})
    clock = clock_fault.ClockFault(directory / "clock")
    for host in c.hosts[1:]:
        host.prefix += ["env", *(f"{name}={value}" for name, value in clock.env.items())]
    with c, contextlib.closing(Prometheus(directory, c.hosts)) as p:
        c.start().make_bucket(B)
        c.put_whole(B, "k", random.randbytes(1 << 20))
        expect(c.head(B, "k", host=0), 200)
        c.wait_whole()
        assert c.hosts[0].request_admin("PUT", f"/admin/v1/quota?bucket={B}&bytes=1TB")[0] == 200
        subprocess.run(["promtool", "check", "metrics"], input=c.hosts[0].request_admin("GET", "/metrics")[1],
                       check=True)
        eventually("three hosts", lambda: len(p.query("count_over_time(kofn_build_info[1m]) > 3")) == 3)
        asked = queries(p)
        with p.raises("KofnHostDown", "KofnDriveLost", "KofnSpareChunksGone"):
            c.hosts[2].kill(signal.SIGSTOP)
        c.hosts[2].kill(signal.SIGCONT)
        eventually("the alerts to end", lambda: not p.firing())
        with p.raises("KofnClockOff", "KofnClocksInDoubt"):
            clock.set(-400 * 86_400_000)
        clock.set(0)
        eventually("the alerts to end", lambda: not p.firing())
        faults(c, p)
        with p.raises("KofnNoMetrics"):
            for host in c.hosts:
                host.kill()
    assert p.fired == set(re.findall(r"alert: (\w+)", RULES)), p.fired
    return ("Prometheus watched three hosts that stopped, filled up, lost the time and a log's target, and got a short "
            "certificate",
            f"all {len(p.fired)} alerts were silent before their fault and fired after it; {asked} queries had data")


if __name__ == "__main__":
    if missing := [name for name in ("prometheus", "promtool", "unshare") if not shutil.which(name)]:
        suite.say(f"not installed: {', '.join(missing)}")
        sys.exit(suite.SKIPPED)
    if subprocess.run([*MOUNT, "/tmp", "true"]).returncode:
        suite.say("this user may not mount a tmpfs in a namespace")
        sys.exit(suite.SKIPPED)
    sys.exit(suite.main("alerts", __doc__, run))
