"""write_drives.py: three hosts of a release store one of everything, and are killed in the middle of their work."""
import hashlib
import json
import os
import random
import subprocess
import sys

import archives
import release
from cluster import Cluster, sha256
from directory import admin, new_key
from move_bed import move
from policies import allow, policy
from program import kofn
from quota_bed import limit
from scratch import scratch
from slow_clock import SlowClock
from sse import KMS, S3, client_key
from stock import POOLS, TAGS, Probe, Stock
from upgrading import heal_entries, level
from uploads import PART, Upload, code_of
from user_keys import basic
from webhooks import Receiver, add_webhooks, metric, notifying
from wire import eventually, expect

STRIPED = ("striped", "2+1", ", stripe_unit: 4KiB")  # A small object has several stripes there.
IN_FILES = 40_000  # At k = 2, the chunks of such an object lie outside the index.
# A release that lacks one of these switches ignores it.
SWITCHES = {"KOFN_TEST_SMALL_PARTS": "1", "KOFN_TEST_NO_SWEEP": "1"}


def compressible(size):
    """The period is prime, so bytes from a wrong place in a stripe differ."""
    return (random.randbytes(251) * (size // 251 + 1))[:size]


class SmallStock(Stock):
    """`finishing` has the requests that complete the open uploads, and read them. The release never gets those."""
    data = staticmethod(compressible)
    encrypted_sizes = (100,)

    def __init__(self, c, stored_level):
        self.level, self.finishing = stored_level, []
        super().__init__(c, c.hosts[0], "stock")

    def jobs(self):
        later = [(self.encrypted,), (self.removed_user,)] + [(self.group,)] * (self.level >= 3)
        return super().jobs() + later

    def encrypted(self):
        b = self.bucket("encrypted", {"x-kofn-pool": "striped"})
        for name, headers, read in ("s3", S3, {}), ("c", client_key("a"), client_key("a")):
            path = self.put(b, name, IN_FILES, headers, read)
            whole = next(probe.want for probe in self.probes if probe.path == path)
            self.later(path, whole[8000:9000], 206, headers=read | {"Range": "bytes=8000-8999"})

    def upload(self, bucket, key, sizes, headers=None, read=None):
        upload, parts = Upload(self.c, bucket, key, headers), [compressible(size) for size in sizes]
        for number, part in enumerate(parts):
            a = expect(upload.ask("PUT", f"partNumber={3 * number + 1}", part, read), 200)
            upload.parts[3 * number + 1] = a.headers["ETag"]
        return upload, parts

    def uploads(self):
        """An encrypted part of 5 MiB would not compress, so such uploads have one part or two small ones."""
        b, waiting = self.bucket("uploads"), "stock-open"
        self.ask("PUT", f"/{waiting}")
        small = (3000, 500) if release.LEVEL >= 4 else (3000,)
        for key, sizes, headers, read in (("plain", (PART, 500), {}, {}), ("s3", small, S3, {}),
                                          ("kms", small, KMS, {}), ("c", small, client_key("b"), client_key("b"))):
            done, parts = self.upload(b, key, sizes, headers, read)
            assert code_of(done.complete(headers=read)) is None
            self.later(f"/{b}/{key}", b"".join(parts), headers=read)
            self.later(f"/{b}/{key}?partNumber={len(parts)}", parts[-1], 206, headers=read)
            upload, parts = self.upload(waiting, key, sizes[:1], headers, read)
            path = upload.path(f"uploadId={upload.id}")
            if key == "plain":
                parts.append(b"today")
                upload.parts[2] = hashlib.md5(b"today").hexdigest()
                self.finishing.append(Probe(f"{path}&partNumber=2", method="PUT", body="today"))
            self.finishing += [Probe(path, "<ETag>", method="POST", body=upload.listing(), headers=read),
                               Probe(f"/{waiting}/{key}", b"".join(parts), headers=read)]
        aborted, left = (self.upload(b, key, (9,))[0] for key in ("aborted", "left"))
        expect(aborted.abort(), 204)
        self.later(f"/{b}/aborted?uploadId={aborted.id}", status=404)
        self.later(f"/{b}/left?uploadId={left.id}", "<PartNumber>1<")
        self.later(f"/{b}?uploads", left.id)

    def removed_user(self):
        self.admin("POST", "users", name="removed")
        pair = self.admin("POST", "keys", user="removed")
        self.admin("DELETE", "users?name=removed")
        self.later("/", status=403, headers=basic(pair["access_key"], pair["secret_key"]))

    def group(self):
        b = self.bucket("shared")
        self.admin("PUT", "policies?name=reads", **json.loads(policy(allow("s3:GetObject",
                                                                           Resource=f"arn:aws:s3:::{b}/*"))))
        self.admin("POST", "users", name="member")
        self.admin("PUT", "groups?name=staff", policies=["reads"])
        kofn(self.host, "group", "add", "staff", "member")
        member = basic(*new_key(self.c, "member"))
        self.later(self.put(b, "k", read=member), status=403, method="DELETE", headers=member)


def moved_and_limited(c):
    c.make_bucket("moved", headers={"x-kofn-pool": "rs"})
    c.put_whole("moved", "key", data := compressible(200_000))
    eventually("the count", lambda: all(b["holds"] for b in c.hosts[0].admin_json("/admin/v1/buckets")["buckets"]))
    move(c, "default", "moved")
    limit(c, "--objects", "1", bucket="moved")
    return [Probe("/moved/key", data), Probe("/moved/more", "QuotaExceeded", 403, "PUT", body="x")]


def habits_of_level_4(c):
    """Stores keys with leading slashes in MinIO's dialect, and the folder of a user whose removal leaves no record."""
    kofn(c, "bucket", "create", "slashes", "--dialect", "minio")
    c.make_bucket("home")
    own = allow(Principal="*", Resource="arn:aws:s3:::home/${aws:username}/*")
    expect(c.request("PUT", "/home?policy", policy(own)), 204)
    admin(c, "POST", "users", {"name": "eva"})
    paths = "/slashes//a", "/slashes/a", "/home/eva/k"
    for path in paths:
        expect(c.request("PUT", path, path), 200)
    admin(c, "DELETE", "users?name=eva")
    return [Probe(path, path.encode()) for path in paths]


def leave_marks_of_the_upgrade(c):
    """Only a cluster that has come from level 4 has these records."""
    state = c.hosts[0].dir / "state/state.json"
    eventually("the end of the upgrade", lambda: "upgrade_pending" not in state.read_text())
    admin(c, "POST", "users", {"name": "later"})
    admin(c, "DELETE", "users?name=later")
    exported = kofn(c, "catalog", "export").stdout
    assert "'*'" in exported and "*/later" in exported, exported
    eventually("the slashes", lambda: "kept_for_keys" in kofn(c, "bucket", "info", "slashes", "--json"))


def queue_events(c):
    """The webhook's port is closed. Returns the request id and the name of each event, in order."""
    notifying(c, "events", versioned=True)
    events = []
    for host in c.hosts:
        put = expect(c.put("events", "key", b"x", host=host), 200)
        target = f"/events/key?versionId={put.headers['x-amz-version-id']}"
        answers = {"ObjectCreated:Put": put,
                   "ObjectTagging:Put": expect(c.request("PUT", f"{target}&tagging", TAGS.encode(), host=host), 200),
                   "ObjectRemoved:Delete": expect(c.request("DELETE", target, host=host), 204)}
        events += [(a.headers["x-amz-request-id"], name) for name, a in answers.items()]
    eventually("a failed delivery", lambda: any(metric(host, "failures_total") for host in c.hosts))
    return events


def slots(c, bucket, key):
    return c.hosts[0].admin_json(f"/admin/v1/where?bucket={bucket}&key={key}")["slots"]


def leave_undecided(c, accepts, old):
    """Overwrites the keys through hosts that stop after some ACCEPTs. Returns the hashes that each key may have."""
    permitted = {}
    for key, (host, body) in old.items():
        new, connection = compressible(len(body) + 1), c.connection(host)
        connection.request("PUT", f"/undecided/{key}", new, c.auth())

        def is_undecided(key=key, new=new, count=accepts[host]):
            rows = [r for s in slots(c, "undecided", key) for r in s.get("rows", ()) if r["size"] == len(new)]
            return len(rows) == count and not any(r["chosen"] for r in rows)

        eventually(f"the rows of {key}", is_undecided)
        connection.close()
        # Three of six chunks cannot be read. The other rows are chosen, so their client may have had its answer.
        permitted[f"/undecided/{key}"] = [sha256(body if accepts[host] == 3 else new)]
    return permitted


def write_degraded(c):
    """Kills the last host, and writes without it."""
    c.hosts[-1].kill()
    written = {f"/last/missed-{size}": compressible(size) for size in (100, 200_000)}
    for path, body in written.items():
        expect(c.request("PUT", path, body), 200)
    expect(c.delete("last", "deleted"), 204)
    return [*(Probe(path, body) for path, body in written.items()), Probe("/last/deleted", status=404)]


def is_only_in_a_log(c, key):
    logs = c.dir.glob("n*/d*/index/log")
    return any(key in log.read_bytes() and key not in log.with_name("data.mdb").read_bytes() for log in logs)


def start(c, stored_level, accepts=None):
    for host in c.hosts:
        host.start({"KOFN_TEST_STOP_AFTER_ACCEPTS": str((accepts or {}).get(host, 0))})
    c.wait_ready()
    c.wait_same_sight()
    if stored_level > 1:
        eventually(f"level {stored_level}", lambda: all(level(host) == stored_level for host in c.hosts))
        c.wait_whole()


def write(name, stored_level=release.LEVEL, env=None, earlier=None):
    """The program `earlier`, of level 4, founds the cluster if it is given."""
    clock = SlowClock(1000)  # It holds back checkpoints, and the sweep that decides rows.
    with scratch() as directory, Cluster(directory, drives_per_host=2, pools=[*POOLS, STRIPED],
                                         cipher_keys=("k1", "k2"), binary=earlier or release.SWITCHES,
                                         server=f"workers: 1\n{archives.PATIENT}",
                                         env=clock.env | SWITCHES | (env or {})) as c:
        _, n2, n3 = c.hosts
        probes, hook = [], f'name: hook, url: "{Receiver().url}"'
        for host in c.hosts if stored_level >= 2 else ():
            add_webhooks(host, hook)
        if earlier or stored_level == 4:
            start(c, 4)
            probes += habits_of_level_4(c)
            assert not any(c.stop())
            c.binary = release.SWITCHES
        start(c, stored_level)
        if earlier:
            leave_marks_of_the_upgrade(c)
        if stored_level >= 2:
            probes += moved_and_limited(c)
        stock = SmallStock(c, stored_level)
        probes += stock.probes
        c.make_bucket("last")
        c.put_whole("last", "deleted", compressible(200_000))
        c.make_bucket("undecided", headers={"x-kofn-pool": "rs"})
        accepts = {n2: 3, n3: 5 if stored_level < 3 else 6}  # A row needs W votes, or from level 3 on all its holders'.
        old = {f"{count}-rows-{size}": (host, compressible(size))
               for host, count in accepts.items() for size in (700, 200_000)}
        for key, (_, body) in old.items():
            c.put_whole("undecided", key, body)
        events = queue_events(c) if stored_level >= 2 else []
        for host in c.hosts:
            for probe in probes:
                probe.check(c, host)
        if stored_level >= 2:
            c.wait_whole()
        # Nothing heals at level 1, and an object that a slow drive has missed would not survive the loss of a host.
        assert stored_level >= 2 or not any(heal_entries(host) for host in c.hosts)
        assert not any(c.stop())

        start(c, stored_level, accepts)
        with clock:
            undecided = leave_undecided(c, accepts, old)
            probes += write_degraded(c)
            for host in c.hosts:
                host.kill()
        assert stored_level < 3 or is_only_in_a_log(c, b"missed-200000")
        archives.pack(name, c, answers=[*map(archives.answer_of, probes)], undecided=undecided, events=events,
                      finishing=[*map(archives.answer_of, stock.finishing)])


def program_of(commit):
    subprocess.run([sys.executable, release.__file__], env=os.environ | {"KOFN_RELEASED_COMMIT": commit}, check=True)
    return release.SOURCE.with_name(commit) / "build/kofn"


def main():
    write(f"drives-{release.VERSION}")
    if release.VERSION == "0.5.0":
        write("drives-0.5.0-held-at-level-4", 4, {"KOFN_ROLLBACK_TO": "0.4.0"})
        write("drives-0.5.0-upgraded-from-0.4.0", earlier=program_of("93e7455"))
