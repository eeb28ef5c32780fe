"""archives.py: the archives in data/. Each has a stopped cluster, and what the release that wrote it has answered.

An archive holds the hosts' drives and state directories, the cluster's secrets, and `expected.json`. It has no
configuration file, so the cluster opens at any path and on any ports. write.py makes the archives.
"""
import contextlib
import json
import pathlib
import subprocess
import tarfile

from cluster import Cluster, sha256
from scratch import scratch
from stock import facts

DATA = pathlib.Path(__file__).with_name("data")
SUFFIX = ".tar.xz"
PATIENT = "peer_timeout: 30s"  # On a busy machine a host can stall for longer than the default.


def names(kind):
    found = sorted(path.name.removesuffix(SUFFIX) for path in DATA.glob(f"{kind}-*{SUFFIX}"))
    assert found, f"{DATA} has no {kind}"
    return found


def pack(name, c, **expected):
    """Stores a cluster whose hosts have all ended. It keeps an archive that exists."""
    assert not any(host.alive() for host in c.hosts)
    path = DATA / f"{name}{SUFFIX}"
    if path.exists():
        print(f"{path.name} exists, and stays as it is")
        return
    shape = {"hosts": len(c.hosts), "drives_per_host": c.drives_per_host, "pools": c.pools,
             "cipher_keys": c.cipher_keys}
    expected |= {"cluster": shape, "access_key": c.access_key}
    (c.dir / "expected.json").write_text(json.dumps(expected, indent=1))
    files = ["expected.json", "secret", "secret_key", *(f"cipher_{key}" for key in c.cipher_keys)]
    files += [d.relative_to(c.dir) for host in c.hosts for d in (*host.drives, host.dir / "state")]
    path.write_bytes(subprocess.check_output(["tar", "-c", "-I", "xz -7", "--sparse", "--hole-detection=raw",
                                              "--sort=name", "--numeric-owner", "--owner=0", "--group=0", *files],
                                             cwd=c.dir))
    print(f"{path.name}: {path.stat().st_size:,} bytes")


@contextlib.contextmanager
def unpacked(name):
    """Yields the cluster, which has today's program and has not started yet, and the content of expected.json."""
    with scratch() as directory:
        with tarfile.open(DATA / f"{name}{SUFFIX}") as archive:
            expected = json.load(archive.extractfile("expected.json"))
            c = Cluster(directory, **expected["cluster"], server=PATIENT)
            archive.extractall(directory, filter="tar")
        c.access_key, c.secret_key = expected["access_key"], (directory / "secret_key").read_text()
        for host in c.hosts:
            c.write_config(host)
        with c:
            yield c, expected


def answer_of(probe):
    """Returns a Probe of stock.py as JSON. Its facts are those of the first answer that it has checked, if any."""
    answer = {"method": probe.method, "path": probe.path, "request": probe.request, "status": probe.status,
              "facts": probe.first or {}}
    if isinstance(probe.want, bytes):
        answer["sha256"] = sha256(probe.want)
    elif probe.want:
        answer["word"] = probe.want
    return answer


def check(c, host, answers):
    """Repeats the requests. Today's program may add facts, but none that a client would take for its own metadata."""
    for then in answers:
        now = c.request(then["method"], then["path"], host=host, **then["request"])
        where = f"{then['method']} {then['path'][:100]} at {host.id}"
        assert now.status == then["status"], (where, then["status"], now)
        assert then.get("word", "").encode() in now.body, (where, then["word"], now)
        assert then.get("sha256") in (None, sha256(now.body)), (where, "other bytes", now)
        found = facts(now)
        compared = {*then["facts"], *(name for name in found if name.startswith(("x-amz-meta-", "cache-control")))}
        changed = {name: (then["facts"].get(name), found.get(name)) for name in compared
                   if then["facts"].get(name) != found.get(name)}
        assert not changed, (where, changed)
