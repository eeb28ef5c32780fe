"""repairs.py: three hosts lose disks and data, get a drive, and switch to files and back."""
import re

from lab import OBJECTS, PUT, READ, take


def has_its_chunks(lab, name):
    """With n1 off, the object can be read only if the named host has its chunk."""
    lab["n1"].sh("systemctl stop kofn")
    lab[name].sh(READ)
    lab["n1"].sh("systemctl start kofn; kofn heal watch")


def disks(lab):
    n3 = lab["n3"]
    n3.sh("mv /srv/kofn/d1 /srv/kofn/dead")
    n3.wait("umount /srv/kofn")
    n3.new_disk()
    lab.follow(*take("recover/disk.md"))
    has_its_chunks(lab, "n3")

    n3.sh("systemctl poweroff")
    del lab["n3"]
    n3.carry("/srv/kofn/d1", lab["n3"])
    lab["n3"].sh("cp -a --sparse=always d1 /srv/kofn; chown -R 4711:4711 /srv/kofn/d1")  # the old machine's uid
    assert "takes the place" not in lab.follow(*take("recover/machine.md"))
    has_its_chunks(lab, "n3")


def losses(lab):
    n1, n2, n3 = lab["n1"], lab["n2"], lab["n3"]
    lab.follow("systemctl stop kofn", on=list(lab))
    n3.carry("/srv/kofn/d1", n1)
    n1.sh("mkdir /mnt/n1 /mnt/n3; mount --bind -o ro /srv/kofn /mnt/n1; cp -a --sparse=always d1 /mnt/n3")
    n1.sh("".join(take("recover/rescue.md")) + "cmp /srv/saved/photos/first /usr/bin/curl")

    for m in (n2, n3):
        m.sh("umount /srv/kofn")
        m.new_disk()
    directories, replace, accept, forget = take("recover/lost.md")
    lab.follow(directories)
    lab.follow("systemctl start kofn", on=list(lab))
    lab.follow(replace)
    n1.wait("kofn status | grep 'kofn lost accept'")
    lab.follow(accept, typed="yes\n")
    n1.wait("[ $(kofn status | grep -c '/.* up ') = 3 ]")
    assert re.search(r"lost +photos/first", lab.follow(forget, typed="yes\n"))
    n1.sh(f"{OBJECTS} | grep -vz first; {PUT}")


def new_drive(lab):
    n1 = lab["n1"].new_disk("/srv/kofn2")
    show, apply = take("run/grow.md", "Add a drive")
    lab.follow(show)
    n1.sh("sed -i '0,\\,/srv/kofn/d1.*,s,,&\\n      - /srv/kofn2/d2,' hosts.yaml")
    lab.follow(apply)
    n1.sh("".join(take("run/service.md", "Restart host by host")))
    n1.sh(f"{READ}; [ $(kofn status | grep -c '/.* up ') = 4 ]")


def sources(lab):
    adopt, to_files = take("run/configure.md", "Switch the source")
    lab.follow(to_files)
    assert "from this host's file" in lab["n2"].sh("kofn status --verbose")
    lab.follow("echo 'repair: {bandwidth: 9MiB}' >>/etc/kofn/kofn.yaml; kofn reload", on=list(lab))
    lab.follow(adopt)
    said = lab.follow(*take("run/configure.md", "Make a change"))
    assert "server.address_requests_max=256" in said and "repair.bandwidth=9MiB" in said, said
    lab["n3"].sh(READ)


def play(lab):
    lab.follow(*take("deploy/three-hosts.md"))
    assert "token_file" in lab["n2"].sh("curl -sS http://127.0.0.1:9002/admin/v1/status")
    lab["n1"].sh("systemctl start kofn; kofn heal watch")
    for step in (disks, losses, new_drive, sources):
        step(lab)
