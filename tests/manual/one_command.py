"""one_command.py: a cluster is built, changed and repaired with kofn's commands alone.

Four hosts get TLS, encryption and a backup. A fifth joins, the certificate is renewed while a host is off, a machine is
replaced, and a spare restores the backup from the exported folder. No example copies, edits or chowns a file.
"""
import re

from blocks import examples, with_token
from lab import OBJECTS, site_file, take

BY_HAND = re.compile(r"\b(?:scp|rsync|ssh|cp|mv|chown|chmod|sed|tee|vi|nano|install -d)\b|[><]")
RANDOM = re.compile(r"<\(head -c \d+ /dev/urandom \| base64\)")
OBJECTS_TLS = OBJECTS.replace("http:", "--cacert cert.pem https:")
READ = f"{OBJECTS_TLS}/first | cmp - /usr/bin/curl"


def add_host(lab, name):
    invite, join = (text.replace("n4", name) for text in take("run/grow.md", "Add a host"))
    said = lab.follow(invite, join, typed="yes\n")
    assert "of its data moves" in said and f"{name} has joined" in said, said
    stranger = lab["spare"]
    said = stranger.sh(f"if {with_token('kofn join TOKEN', name, lab.printed)} --force --dir stranger; then exit 1; fi")
    assert "used up" in said, said
    stranger.sh("test ! -e stranger/state/config")


def serves(lab, name, folder="."):
    """Checks that the host has the certificate which n1 has in that folder, and that it decrypts the object."""
    lab["n1"].sh(f"cd {folder}; " + READ.replace("//127.0.0.1", "//localhost").replace(
        "curl -", f"curl --connect-to ::{name}: -", 1))


def four_hosts(lab):
    n1 = lab["n1"]
    lab.follow(*take("deploy/three-hosts.md", "Install"), *take("deploy/three-hosts.md", "Start"))
    n1.wait("kofn ready write && ! kofn status | grep DOWN")
    n1.sh(f"{OBJECTS} -X PUT; {OBJECTS}/plain -T /usr/bin/curl")
    add_host(lab, "n4")

    certificate, restart, check = take("deploy/tls.md", "Turn it on")
    lab.follow(certificate)
    lab.follow(restart, on=("n1", "n2", "n3", "n4"))
    assert "<Name>photos</Name>" in lab.follow(check)

    lab.follow(*take("run/encryption.md", "Set it up"))
    n1.wait(f"{OBJECTS_TLS}/first -T /usr/bin/curl -D - | grep 'server-side-encryption: AES256'")

    lab.single_host("backup")
    prepare, connect, start = take("use/backup.md")
    lab.follow(connect, typed=site_file(lab.follow(prepare)), on=["n2"])
    lab.follow(start, on=["n3"])


def renewal(lab):
    n1, n4 = lab["n1"], lab["n4"]
    hook, = take("deploy/tls.md", "Renew a certificate")
    n4.sh("systemctl poweroff")
    n1.wait("kofn status | grep 'n4 *DOWN'")
    n1.sh("mkdir new; cd new; kofn cert self-signed localhost; ln cert.pem fullchain.pem; ln key.pem privkey.pem")
    said = lab.follow(f"RENEWED_LINEAGE=new\n{hook}", on=["n1"])
    assert "n1, n2, n3, n5." in said and "before they serve again: n4." in said and "restart" not in said, said
    n4.sh("systemctl start kofn")
    for name in ("n4", "n1", "n2", "n3", "n5"):
        serves(lab, name, "new")
    n1.sh("kofn heal watch")


def replacement(lab):
    lab.pop("n3").sh("systemctl poweroff")
    lab["n1"].wait("kofn status | grep 'n3 *DOWN'")
    assert "takes the place of n3" in lab.follow(*take("recover/machine.md"), typed="yes\n")
    serves(lab, "n3", "new")


def other_changes(lab):
    n1 = lab["n1"]
    n1.sh("echo a-secret-for-the-examples | tee thumbnails.secret backup.key sso-secret; kofn config export before")
    for page in ("use/notifications.md", "use/replication.md", "use/temporary-keys.md"):
        text, = take(page, begins="kofn config set")
        text = re.sub(r"[\w.]+\.example\.\w+", "127.0.0.1:1", text).replace("remotes.backup", "remotes.another")
        assert "restart" not in lab.follow(text, on=["n1"])
    assert "removed openid" in n1.sh("kofn config import before/kofn.yaml --yes")
    for page in ("deploy/limits.md", "deploy/proxies.md", "run/logs.md"):
        assert "restart" not in lab.follow(*take(page, begins="kofn config set"), on=["n1"])
    lab.follow(*take("run/names.md", "The cluster secret"))
    n1.wait("! kofn config get | grep second_secret")
    lab.follow(examples("run/encryption.md", "Set it up")[0].replace("2026", "2027"))
    n1.wait("kofn encryption list | grep '^2027.*current'")
    lab.follow(*take("run/encryption.md", "Retire a key"))
    serves(lab, "n5", "new")
    lab["n5"].wait("grep photos /var/log/kofn/access.log")


def restore(lab):
    lab.follow(*take("run/configure.md", "Keep a copy"))
    lab["n1"].sh("kofn replicate wait; kofn status | grep 'state: healthy'")
    lab.follow("systemctl poweroff", on=("n1", "n2", "n3", "n4", "n5"))
    spare = lab.single_host("spare")
    lab["n1"].carry("saved", spare)
    lab["n1"].carry("new", spare)
    rotate, connect, fetch, _ = take("recover/site.md", "Restore a lost site")
    assert "needs a restart" in lab.follow(connect, typed=site_file(lab.follow(rotate)), on=["spare"])
    spare.sh("systemctl restart kofn; until kofn ready write; do sleep 0.2; done")
    assert "recovery point: 1 of 1" in lab.follow(fetch, on=["spare"])
    spare.sh("cd new; " + READ.replace("//127.0.0.1", "//localhost"))


def play(lab):
    four_hosts(lab)
    add_host(lab, "n5")
    serves(lab, "n5")
    for step in (renewal, replacement, other_changes, restore):
        step(lab)
    by_hand = [text for text in lab.followed if BY_HAND.search(RANDOM.sub("", text))]
    assert not by_hand, by_hand
