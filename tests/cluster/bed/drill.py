"""drill.py: a second site, first sites that are lost and rebuilt, and `kofn site restore` between them."""
import contextlib
import json
import time

import sites
from cluster import Cluster
from program import kofn
from wire import CLUSTERS, eventually, expect

SHAPES = CLUSTERS | {"4 hosts": {"hosts": 4, "pool": "2+2"}}


class Drill(contextlib.ExitStack):
    """`remote` is the entry of the second site in the configuration of each first site."""

    def __init__(self, work):
        super().__init__()
        self.work, self.count, self.remote, self.other_remotes = work, 0, None, []
        self.key_file = work / "catalog.key"
        self.key_file.touch(mode=0o600)
        self.key_file.write_text("the secret that opens the copies of the catalog")

    def cluster(self, shape="1 host", more="", connected=True, keys=("one",), **options):
        self.count += 1
        c = self.enter_context(Cluster(self.work / str(self.count), **SHAPES[shape], cipher_keys=keys, **options))
        if self.remote and connected:
            sites.add_remotes(c, self.remote, *self.other_remotes)
        for host in c.hosts:
            host.config.write_text(host.config.read_text() + more)
        return c.start()

    def connect(self, url, access_key, secret_key, catalogs="catalogs"):
        self.remote = {"name": "backup", "url": url, "access_key": access_key, "secret_key": secret_key,
                       "catalog_bucket": catalogs, "catalog_key_file": self.key_file}
        self.env = {"KOFN_IMPORT_ACCESS_KEY": access_key, "KOFN_IMPORT_SECRET_KEY": secret_key}
        self.command = ["site", "restore", "--from", url, "--key-file", self.key_file]

    def prepare(self, *words, **options):
        """Starts a second site that keeps history, as `far` behind `link`."""
        self.far, file = self.cluster(**options), self.work / "main.site"
        self.link = self.enter_context(contextlib.closing(sites.Link([self.far.hosts[0].s3_port])))
        kofn(self.far, "site", "prepare", "main", "--url", self.link.url, "--output", file, *words)
        self.connect(self.link.url, "backup-main", json.loads(file.read_text())["secret_key"], "main-catalogs")

    def backed_up(self, *keys, **options):
        """Starts a first site with these objects in the bucket `repo`, and starts its backup."""
        c = self.cluster(**options)
        c.make_bucket("repo")
        for key in keys:
            expect(c.put("repo", key, key), 200)
        kofn(c, "replicate", "add", "--all", "backup")
        return c

    def restore(self, c, *words, **options):
        return kofn(c, *self.command, *words, env=self.env, **options)

    def rotate(self, *clusters):
        """Replaces the access key at a prepared second site, and gives the new one to these and later clusters."""
        old, file = self.remote["secret_key"], self.work / "main.site"
        kofn(self.far, "key", "rm", "backup-main")
        kofn(self.far, "site", "prepare", "main", "--url", self.link.url, "--output", file)
        time.sleep(1)  # Each worker of the second site keeps an access key that long.
        self.connect(self.link.url, "backup-main", json.loads(file.read_text())["secret_key"], "main-catalogs")
        for host in (host for c in clusters for host in c.hosts):
            host.config.write_text(host.config.read_text().replace(old, self.remote["secret_key"]))
            kofn(host, "reload")

    def resume(self, c, *words, **options):
        """Makes `c` the writer. Without `words` it takes the operator's word that the old key is dead."""
        return kofn(c, "site", "resume", "backup", "--yes", *(words or ["--force"]), **options)


def copied(c):
    """Waits for the copy, and returns a time for --at between that and whatever comes next."""
    kofn(c, "replicate", "wait")
    time.sleep(0.01)
    then = time.time()
    time.sleep(0.01)
    return f"@{then:.3f}"


def catalog_round(c):
    """Has a cluster without targets copy its catalog, and returns why that was refused, if it was."""
    def ended():
        copy.update(c.hosts[0].admin_json(f"/admin/v1/replication?catalog_since={since}")["remotes"][0]["catalog"])
        return copy["refused_ms" if copy["error"] else "through_ms"] >= since

    since, copy = int(time.time() * 1000), {}
    eventually("a round of the catalog ends", ended)
    return copy["error"]


def contents(c):
    s3 = sites.client_of(c)
    return {bucket["Name"]: sites.walk(s3, bucket["Name"]) for bucket in s3.list_buckets()["Buckets"]}


def current(c, bucket):
    """The bytes, metadata and tags of the current objects."""
    s3, found = sites.client_of(c), {}
    for key in c.list_keys(bucket):
        got = s3.get_object(Bucket=bucket, Key=key)
        found[key] = (got["Body"].read(), got["ContentType"], got["Metadata"],
                      s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"])
    return found


def catalog(c):
    return kofn(c, "catalog", "export", "--secrets").stdout
