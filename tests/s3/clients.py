#!/usr/bin/env python3
"""clients.py: programs that people use, against a cluster of three hosts: once healthy, once with a host killed in the
midst.

  clients.py [--only NAME,...] [--mode healthy|killed] [--https] [--list] [--dir DIR]

Every step of every client (kit.STEPS) is reported as ok, skip with the reason, or FAILED. Exit status 0: none failed; 1
otherwise; 77: no client at all can run here.
"""
import argparse
import importlib
import os
import pathlib
import secrets
import shutil
import signal
import sys
import time
import traceback

from authority import certify
from kit import Kit, Skip
from s3_cluster import USERS, S3Cluster, scratch

NAMES = ("curl", "boto", "awscli", "s3cmd", "rclone", "restic", "s3fs", "node_sdk", "node_minio", "mc")
HTTPS_NAMES = ("boto", "awscli", "rclone", "restic", "minio_go", "pgbackrest", "temporary")
MODES = ("healthy", "killed")
SKIPPED = 77
HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE / "clients"))


class Report:
    def __init__(self):
        self.lines, self.failed, self.skipped, self.passed = [], [], [], 0

    def say(self, state, client, mode, step, seconds, words=""):
        print(f"{state:6} {client:10} {mode:8} {step:12} {seconds:6.1f} s  {words}".rstrip(), flush=True)
        if state == "FAILED":
            self.failed.append(f"{client}, {mode}: {step}: {words[:300]}")
        elif state == "skip":
            self.skipped.append(f"{client}: {step}: {words}")
        else:
            self.passed += 1


def run_step(client, mode, step, report, verbose):
    started = time.monotonic()
    try:
        if step in client.cannot:
            raise Skip(client.cannot[step])
        if step == client.half:
            client.kit.kill_soon()
        getattr(client, step)()
        if step == client.half:
            client.kit.must_have_killed()
        report.say("ok", client.name, mode, step, time.monotonic() - started)
        return True
    except Skip as e:
        report.say("skip", client.name, mode, step, time.monotonic() - started, str(e))
        return True
    except Exception as e:  # pylint: disable=broad-except
        report.say("FAILED", client.name, mode, step, time.monotonic() - started, " ".join(str(e).split())[-900:]
                   or repr(e))
        if verbose:
            traceback.print_exc()
        return False


def run_client(kind, cluster, mode, directory, report, verbose):
    kind.name = kind.name or kind.__module__
    killing = cluster.hosts[-1] if mode == "killed" else None
    kit = Kit(cluster, USERS[0], directory / f"{kind.name}-{mode}",
              f"{kind.name.replace('_', '-')}-{secrets.token_hex(4)}", killing)
    client = kind(kit)
    try:
        for step in client.steps:
            if not run_step(client, mode, step, report, verbose) and step == client.steps[0]:
                break  # without a bucket nothing else says anything
    finally:
        client.end()
        kit.end()
        if killing and not killing.alive():
            cluster.start_host(killing)
        shutil.rmtree(kit.dir, ignore_errors=True)


def main():
    parser = argparse.ArgumentParser(prog="clients.py", description="Real S3 clients against a cluster of three hosts.")
    parser.add_argument("--only", help=f"of {', '.join(NAMES)}; with --https of {', '.join(HTTPS_NAMES)}")
    parser.add_argument("--https", action="store_true", help="over HTTPS, with a certificate authority of its own")
    parser.add_argument("--mode", choices=MODES, help="only one of the two")
    parser.add_argument("--dir", help="where drives and files are put (default: a RAM disk, else /tmp)")
    parser.add_argument("--verbose", action="store_true", help="with tracebacks")
    parser.add_argument("--list", action="store_true", help="names the clients and whether they can run here")
    args = parser.parse_args()
    names = HTTPS_NAMES if args.https else NAMES
    wanted = args.only.split(",") if args.only else names
    unknown = [n for n in wanted if n not in names]
    if unknown:
        parser.error(f"there is no client {', '.join(unknown)} {'with' if args.https else 'without'} --https")
    kinds = {n: importlib.import_module(n).CLIENT for n in wanted}
    report = Report()
    lacking = {n: k.lacking() for n, k in kinds.items()}
    for name, words in lacking.items():
        if words or args.list:
            print(f"{name}: {'cannot run here: ' + words if words else 'can run here'}", flush=True)
    if args.list:
        return 0
    if all(lacking.values()):
        print("skipped: " + "; ".join(lacking.values()))
        return SKIPPED
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that what was started is ended
    directory = scratch(args.dir)
    started = time.monotonic()
    try:
        with S3Cluster(directory / "cluster", tls=args.https) as cluster:
            if args.https:
                certify(cluster)
                os.environ["SSL_CERT_FILE"] = str(cluster.ca_file)  # for Python's and Go's own libraries
            cluster.start()
            cluster.watch()
            for name, kind in kinds.items():
                kind.name = name
                for mode in MODES if not args.mode else (args.mode,):
                    if not lacking[name] and mode in kind.modes:
                        run_client(kind, cluster, mode, directory, report, args.verbose)
            faults = cluster.faults()
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    print(f"\n{report.passed} steps passed, {len(report.skipped)} skipped, {len(report.failed)} failed, "
          f"{time.monotonic() - started:.0f} s")
    for words in [f"{n}: {w}" for n, w in lacking.items() if w]:
        print(f"skipped: {words}")
    for words in report.failed + faults:
        print(f"FAILED: {words}")
    return 1 if report.failed or faults else 0


if __name__ == "__main__":
    sys.exit(main())
