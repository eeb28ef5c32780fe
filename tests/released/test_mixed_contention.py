"""test_mixed_contention.py: contended writes stay linearizable while only some hosts are upgraded.

No host may log a warning about another's messages. A change of a bucket, key or quota holds on the old host too."""
import contextlib
import re
import signal

import release
from changes import change_everything
from contention import Run, gateways, make_buckets
from upgrading import start, stop
from wire import running

LOADS = ("commit", "lock", "swap", "mixed", "deletes", "upload_mixed")
PEER_WARNING = r"(?:warn\w*|error) +n\d +peer .*"


def contend(c):
    logged = {host: len(host.log_text()) for host in c.hosts}
    runs = [Run(gateways(c), bucket, load, 6, 60) for bucket in ("plain", "versioned") for load in LOADS]
    for run in runs:
        assert not (violations := run.violations()), violations
        assert not run.failures, run.failures
    assert sum(run.linearized > 0 for run in runs) > len(runs) / 2, "too little was checked"
    for host, offset in logged.items():
        log = host.log_text()  # A host does not soon repeat a complaint, so one from before the load counts too.
        warnings = re.findall(PEER_WARNING, log[offset:]) + re.findall(rf"{PEER_WARNING}\bsent\b.*", log)
        assert not warnings, warnings


def main():
    release.build()
    with running(binary=release.BINARY, server="workers: 2\npeer_timeout: 30s") as c:
        make_buckets(c)
        c.binary = release.TODAY
        for host in c.hosts[:-1]:
            stop(c, host, signal.SIGTERM)
            start(c, host)
            c.wait_whole()
            contend(c)
        change_everything(c, contextlib.nullcontext)


if __name__ == "__main__":
    main()
