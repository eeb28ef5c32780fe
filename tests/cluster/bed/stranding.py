"""stranding.py: destroys more drives than a pool survives, and accepts the loss."""
import shutil
import signal

from heal_bed import drives, says
from program import kofn
from replacing import start
from wire import eventually

TAGS = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"


def destroy(c, dead):
    hosts = [h for h in c.hosts if any(name.startswith(h.id + "/") for name in dead)]
    for host in hosts:
        host.kill(signal.SIGTERM)
    for name in dead:
        shutil.rmtree(c.dir / name)
        (c.dir / name).mkdir()
    for host in hosts:
        start(host)


def replace(c, dead):
    for name in dead:
        says(c, f"kofn drive replace {name}", "status")
        kofn(c, "drive", "replace", name)
    says(c, "kofn lost accept", "status")


def accept(c):
    says(c, "kofn lost accept", "status")
    assert "is undone" in kofn(c, "lost", "accept", text="yes\n")
    eventually("all drives vote", lambda: all(d["up"] for h in c.hosts for d in drives(h).values()))
