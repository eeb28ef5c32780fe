"""demo.py: the main job, shown: six host processes, a 4+2 pool, curl, and hosts that die in the middle of writes.

Everything is checked; the account ends with "demo: all checks passed" and exit status 0, or with what failed.
"""
import argparse
import hashlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.parse

from cluster import Cluster, Host
from overwriting import Clients
from program import kofn

MIB = 1 << 20
BUCKET = "demo"


def say(text: str = "") -> None:
    print(text, flush=True)


def file_sha256(path: pathlib.Path) -> str:
    h = hashlib.sha256()
    with open(path, "rb") as f:
        while chunk := f.read(4 * MIB):
            h.update(chunk)
    return h.hexdigest()


def make_file(path: pathlib.Path, size: int, seed: str) -> None:
    """Pseudo-random bytes, the same at every run: a megabyte from SHA-256 in counter mode, then moved along."""
    block = b"".join(hashlib.sha256(f"{seed}/{i}".encode()).digest() for i in range(MIB // 32))
    with open(path, "wb") as f:
        left, turn = size, 0
        while left > 0:
            cut = turn % len(block)
            part = (block[cut:] + block[:cut])[:left]
            f.write(part)
            left -= len(part)
            turn += 4099


def curl(cluster: Cluster, *args: str | pathlib.Path, out: str | pathlib.Path = "/dev/null") -> tuple[int, str]:
    """Runs curl as a user would; returns (status, headers and messages)."""
    base = ["curl", "-sS", "-u", f"{cluster.access_key}:{cluster.secret_key}", "-o", str(out), "-w", "%{http_code}",
            "-D", str(cluster.dir / "head"), "--path-as-is", "--max-time", "300"]
    r = subprocess.run([*base, *map(str, args)], capture_output=True, text=True)
    status = int(r.stdout or 0)
    head = (cluster.dir / "head").read_text(errors="replace") if (cluster.dir / "head").exists() else ""
    if r.returncode != 0 and status == 0:
        raise SystemExit(f"demo: curl {' '.join(map(str, args))}: {r.stderr.strip()}")
    return status, head


def url(host: Host, key: str) -> str:
    return f"{host.s3}/{BUCKET}/" + urllib.parse.quote(key, safe="/~")


def expect(what: str, got: object, want: object) -> None:
    if got != want:
        raise SystemExit(f"demo: {what}: {got}, expected {want}")


def put(cluster: Cluster, host: Host, key: str, path: pathlib.Path) -> float:
    started = time.monotonic()
    status, _ = curl(cluster, "-T", path, url(host, key))
    expect(f"PUT {key}", status, 200)
    return time.monotonic() - started


def get_all(cluster: Cluster, host: Host, objects: dict[str, str], out: pathlib.Path) -> None:
    started = time.monotonic()
    for key, digest in objects.items():
        status, _ = curl(cluster, url(host, key), out=out)
        expect(f"GET {key}", status, 200)
        expect(f"SHA-256 of {key}", file_sha256(out), digest)
    say(f"   {len(objects)} objects read through {host.id}, every SHA-256 is right "
        f"({time.monotonic() - started:.1f} s)")


def heal_list(host: Host, summary: str) -> str:
    """Waits for the one entry: the queue is written with the drives' next transaction, after the answer."""
    end = time.monotonic() + 60
    while "\n1 to be healed\n" not in (text := kofn(host, "heal", "list").stdout) or f"\n{summary}" not in text:
        if time.monotonic() > end:
            raise SystemExit(f"demo: `kofn heal list` does not say `{summary}`:\n{text}")
        time.sleep(0.05)
    return text


def answered(what: str, failures: list[str]) -> None:
    if failures:
        raise SystemExit(f"demo: {what}:\n  " + "\n  ".join(failures))


def kill_during_writes(cluster: Cluster, objects: dict[str, str], out: pathlib.Path) -> None:
    hosts = cluster.hosts
    clients = Clients(cluster)
    say(f"\n7. {len(clients.keys)} clients keep overwriting a key each, through all six hosts: small and large "
        "objects,\n   uploads in parts, versions, deletes, conditional writes, tags and locks")
    for gone in (hosts[:1], hosts[1:3], hosts[4:]):
        rest, names = [h for h in hosts if h not in gone], " and ".join(h.id for h in gone)
        cluster.wait_whole()
        before = len(clients.acknowledged)
        clients.start(200)
        for host in gone:
            host.kill(signal.SIGKILL)
        killed = time.monotonic()
        say(f"   kill -9 {names} in the middle of their writes, after {len(clients.acknowledged) - before} were done")
        answered(f"without {names}, these got no answer", clients.ask(rest))
        say(f"     the others read all {len(clients.keys)} keys, each as its old or its new value, and answer all "
            f"{len(clients.lists())} lists ({time.monotonic() - killed:.1f} s)")
        if len(gone) == 1:
            answered(f"without {names}, these writes failed", clients.write(rest))
            say("     and they overwrite every key again")
        if gone[-1] is hosts[-1]:
            expect(f"the list of {BUCKET}", cluster.list_keys(BUCKET, host=rest[0]), sorted(objects))
            say("   the objects of the earlier steps are all listed too, and with two hosts still dead")
            get_all(cluster, rest[0], objects, out)
        for host in gone:
            host.start()
        answered(f"with {names} back, these got no answer", clients.recover())
    say("   all hosts are back, and the drives have rebuilt what they missed")


def run(cluster: Cluster, work: pathlib.Path) -> None:
    hosts = cluster.hosts
    say("1. Six hosts, one drive each, pool 4+2: four data chunks, two parity chunks, write quorum 5")
    cluster.start()
    for host in hosts:
        cluster.wait_sight(host, hosts)
    say(f"   all are up; the S3 endpoint of the first is {hosts[0].s3}")
    status, _ = curl(cluster, "-X", "PUT", f"{hosts[0].s3}/{BUCKET}")
    expect("PUT bucket", status, 200)

    say("\n2. PUT through different hosts")
    sizes = {"64 MiB.bin": 64 * MIB, "1 GiB.bin": 1024 * MIB, "empty": 0, "one byte": 1,
             "naïve ☃/a  b+c%41 %2F//d//ü?&=#.bin": 100_000}
    files = {"kofn": pathlib.Path(cluster.binary)}
    for i, (key, size) in enumerate(sizes.items()):
        path = work / f"file{i}"
        make_file(path, size, key)
        files[key] = path
    objects = {key: file_sha256(path) for key, path in files.items()}
    for i, (key, path) in enumerate(files.items()):
        seconds = put(cluster, hosts[i % len(hosts)], key, path)
        say(f"   {path.stat().st_size:>11} bytes  {key!r} through {hosts[i % len(hosts)].id} ({seconds:.2f} s)")

    cluster.wait_whole()  # A small PUT's last chunk may follow its 200, and the next steps need every chunk.

    say("\n3. Where the chunks of the 64 MiB object are stored")
    say(kofn(hosts[0], "where", BUCKET, "64 MiB.bin").stdout.rstrip())

    dead, second = hosts[2], hosts[4]
    say(f"\n4. kill -9 {dead.id}; PUT one more object")
    dead.kill(signal.SIGKILL)
    degraded = work / "degraded"
    make_file(degraded, 5 * MIB, "degraded")
    put(cluster, hosts[0], "written while one host was dead", degraded)
    objects["written while one host was dead"] = file_sha256(degraded)
    say("   200: five of six drives have it on stable storage")
    say("   " + heal_list(hosts[0], "1 object (about 5.0 MiB) to repair").rstrip().replace("\n", "\n   "))

    say(f"\n5. kill -9 {second.id} too: four of six are left; GET everything")
    second.kill(signal.SIGKILL)
    get_all(cluster, hosts[0], objects, work / "out")
    status, head = curl(cluster, "-T", degraded, url(hosts[0], "refused"))
    expect("PUT with four of six drives", status, 503)
    retry = [line for line in head.splitlines() if line.lower().startswith("retry-after:")]
    expect("Retry-After lines", len(retry), 1)
    say(f"   a PUT now gets {status} with `{retry[0].strip()}`: a write needs five drives")

    say(f"\n6. {dead.id} comes back; PUT")
    dead.start()
    cluster.wait_ready([h for h in hosts if h is not second])
    put(cluster, hosts[1], "after one came back", degraded)
    objects["after one came back"] = file_sha256(degraded)
    say(f"   200; now {second.id} comes back too")
    second.start()
    cluster.wait_ready()
    get_all(cluster, dead, objects, work / "out")
    status, _ = curl(cluster, url(hosts[0], "refused"), out=work / "out")
    expect("GET of the refused PUT", status, 404)
    say("   and the PUT that was refused left nothing behind (404)")

    kill_during_writes(cluster, objects, work / "out")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run demo")
    parser.add_argument("--keep", action="store_true", help="leave the cluster running and its directory in place")
    parser.add_argument("--dir", help="where to put it (default: a temporary directory)")
    args = parser.parse_args()
    base = pathlib.Path(args.dir or tempfile.mkdtemp(prefix="kofn-demo."))
    base.mkdir(parents=True, exist_ok=True)
    free = shutil.disk_usage(base).free
    if free < 6 << 30:
        raise SystemExit(f"demo: {base} has {free >> 20} MiB free; the demo needs 6144 (use --dir)")
    work = base / "files"
    work.mkdir()
    started = time.monotonic()
    cluster = Cluster(base / "cluster", hosts=6, pool="4+2")
    try:
        run(cluster, work)
        say(f"\ndemo: all checks passed ({time.monotonic() - started:.0f} s)")
        if args.keep:
            say(f"the cluster keeps running; {cluster.write_json()} has its addresses; stop it with: "
                f"kill {' '.join(str(h.pid) for h in cluster.hosts)}")
        return 0
    except BaseException:
        for h in cluster.hosts:
            print(f"--- log of {h.id}\n{h.log_text()[-2000:]}", file=sys.stderr)
        raise
    finally:
        if not args.keep:
            cluster.stop()
            shutil.rmtree(base, ignore_errors=True)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    os.umask(0o077)
    sys.exit(main())
