#!/usr/bin/env python3
"""both.py: `./run s3-test`: ceph/s3-tests, then the clients. 0: all that ran passed; 77: nothing could run; else 1."""
import pathlib
import subprocess
import sys

SKIPPED = 77


def main():
    here = pathlib.Path(__file__).resolve().parent
    ends = []
    for name, *options in (("suite",), ("clients",), ("clients", "--https")):
        print("==", name, *options, flush=True)
        ends.append(subprocess.run([sys.executable, "-B", str(here / f"{name}.py"), *options]).returncode)
    if all(e == SKIPPED for e in ends):
        return SKIPPED
    return 0 if all(e in (0, SKIPPED) for e in ends) else 1


if __name__ == "__main__":
    sys.exit(main())
