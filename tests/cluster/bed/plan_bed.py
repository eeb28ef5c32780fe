"""plan_bed.py: what the tests of `kofn cluster`, `kofn drive destroyed` and `kofn lost` share."""
import json

from cluster import Host
from program import kofn


def plan(c, text, **options):
    return json.loads(kofn(c, "cluster", "plan", "-", "--json", text=text, **options))


def apply(c, text, *flags, **options):
    return kofn(c, "cluster", "apply", "-", *flags, text=text, **options)


def entries(c, host=0):
    """Returns what `kofn lost list` names, without its notes on standard error."""
    lines = kofn(c, "lost", "list", "--json", host=host).splitlines()
    return [json.loads(line) for line in lines if not line.startswith("kofn lost: ")]


def moves(c):
    return c.hosts[0].admin_json("/admin/v1/cluster")


def slots(c):
    return {d["name"]: d["slots"] for d in moves(c)["drives"] if d["state"] != "gone"}


def file_of(c):
    return c.hosts[0].config.read_text()


def without(text, *ids):
    return "".join(line for line in text.splitlines(True) if not any(f"{{id: {i}," in line for i in ids))


def sized(text, drive, size):
    return text.replace(f"/{drive}}}", f"/{drive}, size: {size}}}")


def add_host(c):
    """Adds a host to every file, and returns it without starting it."""
    c.hosts.append(Host(c, len(c.hosts)))
    for drive in c.hosts[-1].drives:
        drive.mkdir(parents=True)
    for host in c.hosts:
        c.write_config(host)
    return c.hosts[-1]


def listed(c, state):
    return sorted(e.get("upload") or c.path(e["bucket"], e["key"]) +
                  (f"?versionId={e['version']}" if "version" in e else "") for e in entries(c) if e["state"] == state)
