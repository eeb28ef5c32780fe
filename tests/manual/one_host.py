"""one_host.py: the package's single host, which keeps its configuration in a file, and its clients."""
import re

from lab import take

CLIENTS = {"aws cli": "aws --version", "rclone": "rclone version", "boto3": "true",
           "restic": "restic version", "mc": "mc --version | grep -i minio"}  # Midnight Commander is `mc` too.
OBJECTS = 'curl -fsS --retry 5 -u "KOFNROOT:$(cat /etc/kofn/root.key)" http://127.0.0.1:9000/photos'
PUT, READ = f"{OBJECTS}/first -T /usr/bin/curl", f"{OBJECTS}/first | cmp - /usr/bin/curl"


def play(lab):
    m = lab["n1"]
    assert "state: healthy" in m.sh(*take("start/install.md", "One machine"))
    assert "<Key>first</Key>" in m.sh(*take("start/first-bucket.md", "With curl"))
    pull, put_back = take("start/first-bucket.md", "Pull a disk")
    assert re.search(r"(?s)state: DEGRADED.*/d3 is down.*`install -d.*`kofn drive replace", m.sh(pull + "kofn status"))
    m.sh(put_back)
    users(m)

    variables, = take("start/clients.md", begins="export")
    missing = {title for title, probe in CLIENTS.items() if m.sh(probe, check=False) is None}
    for title in CLIENTS:
        text, = take("start/clients.md", title)
        if title in missing:
            print(f"skipped: {title} is not installed")
        else:
            said = m.sh(variables + (f"python3 <<'END'\n{text}END" if title == "boto3" else text))
            assert ("saved" if title == "restic" else "first") in said, said
    if "aws cli" not in missing:
        bucket_settings(m, variables)

    m.sh(f"{OBJECTS}/first -X DELETE")
    m.sh(*take("recover/deleted.md", "Without versioning"))
    m.sh(f"cmp -n $(stat -Lc %s /usr/bin/curl) /usr/bin/curl /srv/undeleted/_leftovers/photos/first/*; {PUT}")
    full_drive(m)
    versioning, = take("recover/deleted.md", begins="aws")
    undelete, = take("recover/deleted.md", "With versioning")
    if "aws cli" in missing:
        print("skipped: recover/deleted.md with versioning needs the aws cli")
    else:
        m.sh(f"{variables}{versioning}then=$(date +%s.%N)\n{OBJECTS}/first -X DELETE\nif {READ}; then exit 1; fi\n"
             + undelete.replace("2h ago", "@$then") + READ)  # The bucket is not two hours old.

    trial, = take("start/install.md", "Without a service")
    m.sh(f"""systemctl stop kofn; ({trial}) >printed 2>&1 &
             until kofn ready write; do sleep 0.2; done; grep -i secret printed; kofn status | grep 2+1""")


def users(m):
    policy, = take("use/users.md", begins="{")
    *steps, explain = take("use/users.md", begins="kofn")
    key = "$(kofn key list | grep backup | grep -oE '[A-Z0-9]{16,}')"
    m.sh(f"cat >home.json <<'END'\n{policy}END\n" + "".join(steps).replace("ACCESS-KEY", key))
    assert m.sh(explain.replace("\n", " || true\n")).startswith("denied: ")
    m.sh(*take("use/buckets.md", "Quotas"))


def bucket_settings(m, variables):
    titles = ("Lifecycle rules", "Object lock", "Make a bucket public")
    url = m.sh(variables + "".join(text for title in titles for text in take("use/buckets.md", title))).split()[-1]
    m.sh(f"curl -fsS '{url}' | cmp - /usr/bin/curl")
    signed = OBJECTS.removesuffix("/photos")
    for path, header in (("photos/tmp/a", "x-amz-expiration"), ("vault/a", "x-amz-object-lock-mode: COMPLIANCE")):
        assert header in m.sh(f"{signed}/{path} -T /etc/hosts; {signed}/{path} -I")
    m.sh(f"{signed}/downloads/a -T /etc/hosts; curl -fsS http://127.0.0.1:9000/downloads/a | cmp - /etc/hosts")
    assert "AccessDenied" in m.sh("curl -sS http://127.0.0.1:9000/downloads")


def full_drive(m):
    """Shrinks the root disk until its free space is half of one object below the drives' reserve of 1 GiB."""
    m.sh(f"""echo 'drive: {{trash_delay: 1s}}' >>/etc/kofn/kofn.yaml; systemctl restart kofn
             head -c 64M /dev/urandom >large; {OBJECTS}/large -T large
             mount -o remount,size=$(($(df -m --output=used root-disk | tail -n 1) + 1024 - 32))m root-disk""")
    m.wait("! kofn ready write")
    assert "507" in m.sh(f"{PUT} || true")
    look, make_room, compact = take("recover/full.md")
    said = m.sh(look)
    assert "full" in said.lower() and "photos" in said, said
    make_room = make_room.replace("ACCESS-KEY:SECRET-KEY", "KOFNROOT:$(cat /etc/kofn/root.key)")
    m.sh(f"{make_room}{PUT}\nmount -o remount,size=2g root-disk\n{compact}{READ}")
