"""test_mixed_trace.py: during an upgrade, `kofn trace` and `kofn bucket info` say what a released host cannot tell."""
import signal

import release
from program import kofn
from upgrading import start, stop
from wire import running


def main():
    release.build()
    with running(binary=release.BINARY) as c:
        c.binary = release.TODAY
        stop(c, c.hosts[0], signal.SIGTERM)
        start(c, c.hosts[0])
        c.wait_sight(c.hosts[0], c.hosts[1:])
        said = kofn(c, "trace", "--timeout", "1s", ends=1).stderr
        assert "host n2 is not traced: it runs a release without" in said and "tracing 1 of 3" in said, said
        assert "ask a host that has been upgraded" in kofn(c, "trace", host=1, ends=1).stderr
        for route in ("traffic", "warnings"):
            hosts = c.hosts[0].admin_json(f"/admin/v1/{route}")["hosts"]
            assert [host["state"] for host in hosts] == ["ok", "unsupported", "unsupported"], hosts
        hosts = c.hosts[0].admin_json("/admin/v1/status")["hosts"]
        assert [host["uptime_seconds"] is None for host in hosts] == [False, True, True], hosts
        c.make_bucket("photos", host=1)
        assert "not known: the host runs an older release" in kofn(c, "bucket", "info", "photos", host=1)


if __name__ == "__main__":
    main()
