"""write_backups.py: a release fills second sites. Each archive has such a site, and what the first one has answered."""
import contextlib
import urllib.parse

import archives
import release
from drill import Drill, copied
from program import kofn
from replaced import MARKER, markers, on_own_line, replacement
from scratch import scratch
from sse import S3
from stock import TAGS, UNTIL, Probe
from uploads import PART, Upload, code_of
from user_keys import basic
from wire import eventually, expect, xml_of
from write_drives import compressible

OLD = {"binary": release.BINARY, "server": archives.PATIENT}
ALICE = "ALICEKEY", "the secret of alice"
CATALOG = f"""
policies: {{reads: {{Statement: [{{Effect: Allow, Action: "s3:GetObject", Resource: "arn:aws:s3:::photos/*"}}]}}}}
groups: {{staff: {{policies: [reads]}}}}
users: {{alice: {{groups: [staff]}}}}
keys: {{{ALICE[0]}: {{user: alice, secret_key: {ALICE[1]}}}}}
buckets:
  plain: {{tags: {{kept: "for ever"}}}}
  photos: {{versioning: enabled, lifecycle: {{noncurrent_days: 30000}}}}
  vault: {{object_lock: true}}
"""
LINEAGE = "x-amz-meta-kofn-replaces"


def put(c, bucket, key, size=100, headers=None):
    return expect(c.put(bucket, key, compressible(size), headers=headers), 200).headers["x-amz-version-id"]


def fill(c):
    """Some of it comes before the backup's start, and some after it."""
    kofn(c, "catalog", "apply", "-", text=CATALOG)
    for bucket in "plain", "photos":
        for key in "changed", "deleted", "ü +%/":
            put(c, bucket, key)
    erased = put(c, "photos", "changed")
    kofn(c, "replicate", "add", "--all", "backup")
    copied(c)
    expect(c.request("DELETE", f"/photos/changed?versionId={erased}"), 204)
    for bucket in "plain", "photos":
        put(c, bucket, "changed", 200_000,
            {"Content-Type": "text/x-a", "Cache-Control": "no-cache", "x-amz-meta-a": "b"})
        expect(c.request("PUT", f"/{bucket}/changed?tagging", TAGS.encode()), 200)
        put(c, bucket, "empty", 0)
        put(c, bucket, "encrypted", 3000, S3)
        expect(c.delete(bucket, "deleted"), 204)
    put(c, "vault", "retained", headers={"x-amz-object-lock-mode": "COMPLIANCE",
                                         "x-amz-object-lock-retain-until-date": UNTIL})
    put(c, "vault", "held", headers={"x-amz-object-lock-legal-hold": "ON"})
    upload = Upload(c, "photos", "parts")
    for number, size in (1, PART), (2, 500):
        upload.put(number, compressible(size))
    assert code_of(upload.complete()) is None
    copied(c)


def settings():
    alice = basic(*ALICE)
    return [Probe("/plain?tagging", "for ever"), Probe("/photos?versioning", "Enabled"),
            Probe("/photos?lifecycle", "30000"), Probe("/vault?object-lock", "Enabled"),
            Probe("/photos/changed", headers=alice), Probe("/plain/changed", status=403, headers=alice),
            Probe("/plain/deleted", status=404), Probe("/photos/deleted", status=404)]


def answers_of(c, buckets, probes=(), lists=True):
    """Reads every version. The lists also say that there is nothing else."""
    probes = list(probes)
    for bucket in buckets:
        probes += [Probe(f"/{bucket}?versions")] * lists
        for version in xml_of(c.request("GET", f"/{bucket}?versions")).findall("Version"):
            current = c.path(bucket, version.findtext("Key"))
            path = f"{current}?versionId={urllib.parse.quote(version.findtext('VersionId'))}"
            body = expect(c.request("GET", path), 200).body
            probes += [Probe(path, body), Probe(f"{path}&tagging")]
            probes += [Probe(current, body)] * (version.findtext("IsLatest") == "true")
    for probe in probes:
        probe.check(c, c.hosts[0])
        probe.first.pop("x-amz-replication-status", None)  # The restored cluster has no remote.
    return [archives.answer_of(probe) for probe in probes]


def site_of(c, **options):
    return answers_of(c, ("plain", "photos", "vault"), settings(), **options)


def cluster_id(c):
    return c.hosts[0].admin_json("/admin/v1/status")["cluster_id"]


def last_catalog(d, owner):
    """Returns the argument of --catalog that names the last copy by the cluster with this id."""
    bucket = d.remote["catalog_bucket"]
    keys = [key for key in d.far.list_keys(bucket) if key.endswith(".catalog")]
    return f"{bucket}/" + max(key for key in keys if owner in str(d.far.head(bucket, key).headers))


def record(d, key):
    return d.far.get(d.remote["catalog_bucket"], f".points/{key}").body.decode()


def pack(d, name, *restores):
    """Each restore is a pair: the argument of --catalog or None, and the answers."""
    assert not any(d.far.stop())
    archives.pack(name, d.far, environment=d.env, catalog_key=d.key_file.read_text(),
                  restores=[{"catalog": catalog, "answers": answers} for catalog, answers in restores])
    d.far.start()


@contextlib.contextmanager
def backed_up(as_root=False):
    with scratch() as work, Drill(work) as d:
        d.prepare("--keep", "36500d", **OLD)
        if as_root:
            d.connect(d.link.url, d.far.access_key, d.far.secret_key, "main-catalogs")
        fill(c := d.cluster(**OLD))
        yield d, c


def one_owner():
    with backed_up() as (d, c):
        answers = site_of(c)
        c.stop()
        pack(d, f"backup-{release.VERSION}", (None, answers))


def two_owners():
    """An unattended drill takes the backup of a stopped site over. The site returns, and takes its backup back."""
    with backed_up() as (d, c):
        then = copied(c)
        for bucket in "plain", "photos":
            put(c, bucket, "after the drill's point")
        copied(c)
        original, ours = cluster_id(c), site_of(c)
        c.stop()

        assert "no answer" in d.restore(spare := d.cluster(**OLD), "--at", then)
        for bucket in "plain", "photos":
            for key in "changed", "of the drill":
                put(spare, bucket, key)
        expect(spare.delete("plain", "empty"), 204)
        copied(spare)
        successor, theirs = cluster_id(spare), site_of(spare)
        spare.stop()
        assert record(d, "hold") and d.far.head("main-catalogs", ".points/hold").status == 200
        assert (record(d, f"{original}/claim"), record(d, f"{successor}/doubt")) == (successor, "unconfirmed")
        both = (last_catalog(d, original), ours), (last_catalog(d, successor), theirs)
        pack(d, "backup-0.5.0-hold", *both)

        c.start()
        eventually("the dispute", lambda: record(d, f"{successor}/doubt") == original)
        c.stop()
        pack(d, "backup-0.5.0-dispute", *both)

        kofn(c.start(), "replicate", "add", "--all", "backup", "--take-over")
        put(c, "photos", "after the hand-back")
        copied(c)
        assert [record(d, key) for key in ("hold", f"{original}/successor", f"{successor}/claim")] == ["", "", original]
        ours = site_of(c, lists=False)  # A restore may have the drill's objects too.
        c.stop()
        pack(d, "backup-0.5.0-hand-back", (last_catalog(d, original), ours))


def markers_in_a_backup():
    """The successor of a cluster that has asked for markers puts them into the backup, among the objects."""
    with backed_up(as_root=True) as (d, c):  # The access key of `site prepare` may not write markers.
        original = cluster_id(c)
        c.stop()
        expect(d.far.put("main-catalogs", f".points/{original}/unread", "yes"), 200)  # the request for markers
        d.restore(new := d.cluster(**OLD), "--take-over")
        for bucket in "plain", "photos":
            put(new, bucket, "changed")
        copied(new)
        assert markers(d, "plain") == markers(d, "photos") == [MARKER + original]
        successor, answers = cluster_id(new), site_of(new)
        new.stop()
        pack(d, "backup-0.5.0-markers", (last_catalog(d, successor), answers))


def markers_and_lineage():
    """A successor writes to a target without versions. Its clients use the same names as kofn, and must keep them."""
    with scratch() as work, Drill(work) as d:
        d.far = d.cluster(**OLD)
        d.connect(d.far.hosts[0].s3, d.far.access_key, d.far.secret_key)
        d.far.make_bucket("copy")
        c, _ = on_own_line(d, "backup/copy", **OLD)
        original = cluster_id(c)
        c.stop()
        new = replacement(d, **OLD)
        expect(new.put("repo", MARKER + "0" * 32, "1" * 32), 200)
        put(new, "repo", "crowded", headers={LINEAGE: "report.txt", "Cache-Control": "max-age=60"})
        copied(new)
        assert MARKER + original in markers(d, "copy")
        assert original[:8] in d.far.head("copy", "key").headers[LINEAGE]
        assert "kofn-replaces=" in d.far.head("copy", "crowded").headers["Cache-Control"]
        successor, answers = cluster_id(new), answers_of(new, ["repo"])
        new.stop()
        pack(d, "backup-0.5.0-markers-and-lineage", (last_catalog(d, successor), answers))


def main():
    if release.LEVEL >= 4:
        one_owner()
    if release.VERSION == "0.5.0":
        two_owners()
        markers_in_a_backup()
        markers_and_lineage()
