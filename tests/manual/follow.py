"""follow.py: runs the examples of Start, Deploy and Recover word for word, and checks what each page promises.

A machine is a network, a hostname and a set of mounts of its own, on which the real program runs as the user kofn.
stand_ins.py takes the part of apt, systemctl and scp. The test does by itself only what a page says in prose, such as
mounting a disk. An example that is neither run nor named as skipped fails the test.
"""
import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from blocks import DOCS, examples

sys.path.append(str(DOCS.parent / "tests/proof"))
import netns

PARTS = ("start", "deploy", "recover")
ELSEWHERE = {"deploy/docker.md": "./run docker-test", "deploy/kubernetes.md": "./run helm-test",
             "deploy/minio-volume.md": "./run docker-test",
             "deploy/from-minio.md": "./run docker-test", "deploy/proxies.md": "./run proof --only proxies",
             "deploy/import.md": "./run test -R import_minio",
             "deploy/import-drives.md": "./run test -R import_drives"}
CLIENTS = {"aws cli": "aws --version", "rclone": "rclone version", "boto3": "true",
           "restic": "restic version", "mc": "mc --version | grep -i minio"}  # Midnight Commander is `mc` too.
WAIT_S = 120
OBJECTS = 'curl -fsS --retry 5 -u "KOFNROOT:$(cat /etc/kofn/root.key)" http://127.0.0.1:9000/photos'
PUT, READ = f"{OBJECTS}/first -T /usr/bin/curl", f"{OBJECTS}/first | cmp - /usr/bin/curl"
# The root disk is a tmpfs below overlays, because kofn formats no drive on a tmpfs itself. The overlays may hide the
# checkout, so its .cache, which holds the venv, is mounted again.
BOOT = """mount -t tmpfs -o size=2g none "$1"; cd "$1"; mkdir -p empty cache "$4"; mount --bind "$4" cache
          for dir in etc var/lib var/log srv mnt; do
            mkdir -p upper/$dir work/$dir
            lower=$([ $dir = etc ] && echo /etc || echo empty)
            mount -t overlay -o lowerdir=$lower,upperdir=upper/$dir,workdir=work/$dir none /$dir
          done
          mkdir -p "$4"; mount --bind cache "$4"
          rm -rf /etc/kofn /etc/hosts; echo "$3" >/etc/hosts; hostname "$2"; echo up; exec cat"""
WEBHOOK = """import http.server
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(204)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 8000), Hook).serve_forever()
"""

done = set()  # the examples that were run, or named as skipped


class Machine:
    def __init__(self, work, net, index, name=None):
        self.name = name or f"n{index + 1}"
        self.dir = pathlib.Path(tempfile.mkdtemp(dir=work))
        self.dir.chmod(0o755)
        (self.dir / "root-disk").mkdir()
        hosts = "127.0.0.1 localhost\n" + "\n".join(f"{address} n{i + 1}" for i, address in enumerate(net.addresses))
        self.holder = subprocess.Popen([*net.prefixes[index], "unshare", "--mount", "--uts", "sh", "-ec", BOOT, "sh",
                                        self.dir / "root-disk", self.name, hosts, DOCS.parent / ".cache"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline() == b"up\n"
        root = work / f"{self.name}.root"
        root.unlink(missing_ok=True)
        root.symlink_to(f"/proc/{self.holder.pid}/root")
        self.env = {"PATH": f"{work}/bin:{os.environ['PATH']}", "HOME": self.dir, "AWS_EC2_METADATA_DISABLED": "true"}

    def sh(self, script, typed="", check=True):
        said = subprocess.run(["timeout", str(WAIT_S), "nsenter", "--mount", "--uts", "--net", f"-t{self.holder.pid}",
                               "bash", "-euo", "pipefail", "-c", f"cd\n{script}"], env=self.env, input=typed, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if said.returncode and check:
            log = self.sh("tail -n 20 /var/log/journal", check=False)
            raise AssertionError(f"on {self.name}:\n{script}\nstatus {said.returncode}:\n{said.stdout[-4000:]}\n{log}")
        return None if said.returncode else said.stdout

    def wait(self, condition):
        self.sh(f"until {condition}; do sleep 0.2; done")

    def new_disk(self, path="/srv/kofn"):
        self.sh(f"mkdir -p {path}; mount --bind $(mktemp -d -p .) {path}; chmod 755 {path}")
        return self


def take(page, title=None, begins=""):
    found = [text for text in examples(page, title) if text.startswith(begins)]
    done.update((page, text) for text in found)
    return found


def follow(machines, *texts, typed=""):
    """Runs each example on the machines that its first line names, and returns what the last one has printed."""
    for text in texts:
        names = re.findall(r"n\d", re.match(r"# on (.*)", text)[1])
        said = [machines[name].sh(text, typed) for name in names]
    return said[-1]


def one_machine(m):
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
             head -c 64M /dev/zero >large; {OBJECTS}/large -T large
             mount -o remount,size=$(($(df -m --output=used root-disk | tail -n 1) + 1024 - 32))m root-disk""")
    m.wait("! kofn ready write")
    assert "507" in m.sh(f"{PUT} || true")
    look, make_room, compact = take("recover/full.md")
    said = m.sh(look)
    assert "full" in said.lower() and "photos" in said, said
    m.sh(f"{make_room}{PUT}\nmount -o remount,size=2g root-disk\n{compact}{READ}")


def has_its_chunks(machines, name):
    """With n1 off, the object can be read only if the named host has its chunk."""
    machines["n1"].sh("systemctl stop kofn")
    machines[name].sh(READ)
    machines["n1"].sh("systemctl start kofn; kofn heal watch")


def cluster(new_machine):
    machines = {m.name: m.new_disk() for m in map(new_machine, range(4))}
    n1, n2 = machines["n1"], machines["n2"]
    follow(machines, *take("deploy/three-hosts.md"))
    assert "token_file" in n2.sh("curl -sS http://127.0.0.1:9002/admin/v1/status")
    n1.sh("systemctl start kofn; kofn heal watch")

    machines["n3"].sh("mv /srv/kofn/d1 /srv/kofn/dead")
    machines["n3"].wait("umount /srv/kofn")
    machines["n3"].new_disk()
    follow(machines, *take("recover/disk.md"))
    has_its_chunks(machines, "n3")

    machines["n3"].sh("systemctl poweroff")
    n3 = machines["n3"] = new_machine(2).new_disk()
    n3.sh(*examples("deploy/three-hosts.md", "Install"))
    follow(machines, *take("recover/machine.md"))
    has_its_chunks(machines, "n3")

    for m in (n1, n2, n3):
        m.sh("systemctl stop kofn")
    n3.sh("mkdir /mnt/n3; cp -a --sparse=always /srv/kofn/d1 /mnt/n3; scp -r /mnt/n3 n1:/mnt")
    n1.sh("mkdir /mnt/n1; mount --bind -o ro /srv/kofn /mnt/n1")
    n1.sh("".join(take("recover/rescue.md")) + "cmp /srv/saved/photos/first /usr/bin/curl")

    for m in (n2, n3):
        m.sh("umount /srv/kofn")
        m.new_disk()
    directories, replace, accept, forget = take("recover/lost.md")
    follow(machines, directories)
    for m in (n1, n2, n3):
        m.sh("systemctl start kofn")
    follow(machines, replace)
    n1.wait("kofn status | grep 'kofn lost accept'")
    follow(machines, accept, typed="yes\n")
    n1.wait("[ $(kofn status | grep -c '/.* up ') = 3 ]")
    assert re.search(r"lost +photos/first", follow(machines, forget, typed="yes\n"))
    n1.sh(f"{OBJECTS} | grep -vz first; {PUT}")

    n1.new_disk("/srv/kofn2")
    follow(machines, *take("run/grow.md", "Add a host or a drive"))
    machines["n4"].sh(f"{READ}; [ $(kofn status | grep -c '/.* up ') = 5 ]")

    assert "<Name>photos</Name>" in follow(machines, *take("deploy/tls.md", begins="# on"))
    for page in ("deploy/tls.md", "deploy/limits.md", "deploy/proxies.md", "run/logs.md"):
        lines, = take(page, begins="  # in the section `server`")
        n1.sh("cat >>/etc/kofn/kofn.yaml; kofn config check /etc/kofn/kofn.yaml", typed=lines)
    n1.sh(*take("run/service.md", "Restart host by host"))
    n1.sh(READ)


def second_site(new_machine, backup, backup_address):
    """A thief overwrites one object, deletes another for good and removes a user. Then the site burns twice."""
    def new_main():
        m = new_machine()
        m.sh(f"echo {backup_address} backup >>/etc/hosts; apt install -y ./kofn.deb curl")
        return m

    main = new_main()
    rules = "lifecycle: {expire_days: 9}, notifications: {webhook: hook, events: s3:ObjectCreated:*}"
    main.sh(f"""echo 'webhooks: [{{name: hook, url: "http://127.0.0.1:8000"}}]' >>/etc/kofn/kofn.yaml
                systemctl start kofn; kofn user add alice >/dev/null
                echo 'buckets: {{photos: {{versioning: enabled, {rules}}}}}' | kofn catalog apply -
                {PUT}; {OBJECTS}/second -T /etc/hosts""")
    backup.sh("apt install -y ./kofn.deb curl; sed -i s/127.0.0.1:9000/0.0.0.0:9000/ /etc/kofn/kofn.yaml\n"
              "systemctl start kofn")
    prepare, connect, start = take("use/backup.md")
    backup.sh(prepare)
    main.sh(connect)
    main.sh(start)
    assert "2 versions" in main.sh("kofn replicate verify --deep")
    then = main.sh("date +%s.%N").strip()
    main.sh(f"{OBJECTS}/first -T /etc/passwd")
    main.sh(take("recover/deleted.md", "From the second site")[0].replace("2h ago", f"@{then}"), typed="yes\n")
    main.sh(f"{READ}; kofn replicate wait; kofn catalog export >/etc/kofn/lost.yaml")
    saved = main.sh("tar -cC /etc kofn | base64")
    then = main.sh("date +%s.%N").strip()
    main.sh(f"""{OBJECTS}/first -T /etc/passwd; kofn user rm alice
                id=$({OBJECTS}/second -I | sed -n 's/x-amz-version-id: \\(\\w*\\).*/\\1/p')
                {OBJECTS}/second?versionId=$id -X DELETE
                kofn replicate wait; systemctl poweroff""")

    key, drill = take("recover/site.md", "Test the restore")
    access_key, secret_key = re.findall(r"(?i)key: +(\S+)", backup.sh(key))
    spare = new_main()
    spare.sh("base64 -d | tar -x --strip-components=1 kofn/catalog.key; systemctl start kofn", typed=saved)
    spare.sh(drill.replace("ACCESS-KEY", access_key).replace("SECRET-KEY", secret_key))
    spare.sh(f"{OBJECTS}/first | cmp - /etc/passwd; systemctl poweroff")

    rotate, connect, restore, resume = take("recover/site.md", "Restore a lost site")
    main = new_main()
    main.sh("base64 -d | tar -xC /etc", typed=saved)
    backup.sh(rotate)
    main.sh(connect)
    main.sh(restore)
    main.sh(resume, typed="yes\n")
    main.sh(f"{OBJECTS}/first | cmp - /etc/passwd; kofn replicate wait; systemctl poweroff")

    secrets, restore, resume = take("recover/site.md", "Restore after a break-in")
    main = new_main()
    main.sh("base64 -d | tar -xC /etc", typed=saved)
    main.sh("cat >hook.py; python3 -u hook.py >events 2>/dev/null &", typed=WEBHOOK)
    backup.sh(rotate)
    main.sh(connect.removesuffix("systemctl start kofn\n") + secrets)
    main.sh(restore.replace("2026-03-01 14:30", f"@{then}"))
    main.sh(resume + "kofn replicate wait", typed="yes\n")
    main.sh(f"{READ}; {OBJECTS}/second | cmp - /etc/hosts; kofn user list | grep alice; kofn replicate verify --deep")
    main.sh("kofn bucket info photos | grep 'object lock: *off'")
    main.sh("kofn catalog plan /etc/kofn/lost.yaml | grep 'Nothing to change'")
    main.sh(f"{OBJECTS}/third -T /etc/hosts")
    main.wait("grep -q third events")
    assert main.sh("cat events").count("eventName") == 1
    main.sh("kofn replicate wait")
    backup.sh("".join(take("recover/site.md", "Fail over")))
    backup.sh("""curl -fsS -u "APPKEY:$(cat app.key)" http://127.0.0.1:9000/photos/fourth -T /usr/bin/curl""")
    repair, enable = take("recover/site.md", "Fail back")
    main.sh(repair.replace("ACCESS-KEY", access_key).replace("SECRET-KEY", secret_key), typed="yes\n")
    backup.sh(enable)
    main.sh(f"{READ}; {OBJECTS}/fourth | cmp - /usr/bin/curl")


def play(work):
    if why := netns.enter():
        print(f"skipped: {why}")
        return 77
    net = netns.Net(7)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        scenes = [pool.submit(one_machine, Machine(work, net, 4)),
                  pool.submit(cluster, lambda index: Machine(work, net, index)),
                  pool.submit(second_site, lambda: Machine(work, net, 5, "main"), Machine(work, net, 6, "backup"),
                              net.addresses[6])]
    for scene in scenes:
        scene.result()
    for page, test in ELSEWHERE.items():
        print(f"skipped: {page}, which `{test}` follows")
    for title in ("Downloads", "The archive", "The container image"):
        take("start/install.md", title)
    print("skipped: the downloads in start/install.md, which `./run dist-test` follows")
    pages = {f"{part}/{file.name}" for part in PARTS for file in (DOCS / part).iterdir()} - set(ELSEWHERE)
    left = {(page, text) for page in pages for text in examples(page)} - done
    assert not left, f"no step runs {left}"
    print(f"followed {len(pages)} pages")
    return 0


def main():
    if sys.argv[1:]:
        return play(pathlib.Path(sys.argv[1]))
    # Every process and mount ends with these namespaces. The shell is their init, which reaps the hosts.
    isolated = ["unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", '"$@"; exit $?', "sh"]
    if os.geteuid() or subprocess.run([*isolated, "grep", "-qw", "overlay", "/proc/filesystems"]).returncode:
        print("skipped: it needs root, namespaces and overlayfs")
        return 77
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix="kofn-manual-", dir="/var/tmp") as directory:
        work = pathlib.Path(directory)
        work.chmod(0o755)
        (work / "bin").mkdir()
        shutil.copyfile(os.environ["KOFN_BIN"], work / "bin/kofn")
        for file in ("config/package/setup.sh", "config/package/kofn.yaml", "tests/manual/stand_ins.py"):
            shutil.copy(DOCS.parent / file, work)
        (work / "share/kofn").mkdir(parents=True)
        shutil.copy(work / "kofn.yaml", work / "share/kofn")
        for name in ("apt", "systemctl", "scp"):
            (work / "bin" / name).write_text(f'#!/bin/sh\nexec "{sys.executable}" {work}/stand_ins.py {name} "$@"\n')
        for file in (work / "setup.sh", *(work / "bin").iterdir()):
            file.chmod(0o755)
        return subprocess.run([*isolated, sys.executable, "-B", __file__, work]).returncode


if __name__ == "__main__":
    sys.exit(main())
