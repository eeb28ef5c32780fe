"""backup_bed.py: clusters that keep each other's backups, set up with the commands of the manual."""
import contextlib
import json

import sites
from program import kofn
from wire import running


def reload(c):
    for host in c.hosts:
        kofn(host, "reload")


def connect(c, far, name="main", *options, url=None):
    """Makes `far` the remote `far` of `c`, and returns what the site's file holds."""
    kofn(far, "site", "prepare", name, "--url", url or far.hosts[0].s3, *options, cwd=far.dir)
    for host in c.hosts:
        shared = [] if host is c.hosts[0] else ["--key-file", c.hosts[0].dir / "catalog.key"]
        kofn("site", "connect", "far", far.dir / f"{name}.site", "--config", host.config, *shared)
    reload(c)
    return json.loads((far.dir / f"{name}.site").read_text())


@contextlib.contextmanager
def connected(shape="1 host", **options):
    """Yields a cluster, its second site, the link between them, and the site's file."""
    with running("1 host") as far, running(shape, **options) as c, \
            contextlib.closing(sites.Link([far.hosts[0].s3_port])) as link:
        yield c, far, link, connect(c, far, url=link.url)


def wait(c, seconds=200, **options):
    return kofn(c, "replicate", "wait", "--timeout", f"{seconds}s", timeout=seconds + 100, **options)


def backups(c):
    """Returns {bucket: the name of its backup}."""
    return {t["bucket"]: t["to"].split("/")[1] for t in sites.targets(c.hosts[0], "") if t["backup"]}
