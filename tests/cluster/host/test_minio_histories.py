"""MinIO is the judge: after a generated history, kofn must serve what a restarted MinIO serves from a copy.

KOFN_HISTORY_SEEDS is a seed or a range such as 1-100. KOFN_HISTORY_MINIOS names MinIO's programs, with colons between.

Buckets, lists, bytes, ETags, times, metadata, tags and locks must be equal. Only where MinIO contradicts itself does
one of these rules decide, and the summary counts each use. A version is disputed if the drives' records of it differ.

  unreadable  MinIO lists a version, but no GET gives it. kofn may lack it.
  rescued     A GET of a disputed version ends in a server error. kofn may serve bytes that a client has sent.
  by GET      MinIO's list and GET differ for a disputed version, and kofn equals the GET. A GET can go by the drives
              that answer first, so it is repeated.
  by list     The drives have two times for a version, or a GET misses one that half of them have. kofn equals the
              list, with a delete marker or with bytes that a client has sent.
  unlisted    MinIO lists no "null" version, and each write of it is on fewer than half of the drives. Some GETs find
              it because those writes have one ETag. kofn may lack it.
  outvoted    MinIO shows the first drive's weaker lock or older time, and fewer than half have that record.
              kofn equals what MinIO serves without those records.
  by headers  MinIO 2024-02 fails the requests for tags and locks after some copies. The headers of the GET count.
  revived     Older releases list a deleted bucket that most drives lack, and show no key in it. kofn may lack it.

For a key with such a version, kofn's list of current objects must follow from its list of versions. Some copies leave
MinIO with a checksum or with sizes of parts that contradict the bytes which it serves. Those are not compared.
"""
import collections
import contextlib
import hashlib
import math
import os
import re
import shutil
import subprocess
import sys
import urllib.parse
import uuid
from email.utils import parsedate_to_datetime
from xml.etree import ElementTree

import pytest

import real_minio
from cluster import BINARY, free_ports
from minio_history import PASSING, VARIABLES, Connection, History
from minio_swap import PATIENCE_S, Swapped, accepting
from minio_volume import SSE, crc32
from real_minio import PORT
from wire import eventually

pytestmark = [pytest.mark.slow, real_minio.needed, pytest.mark.unshare("--net", "--mount")]
HEADERS = re.compile(f"etag|last-modified|cache-control|content-.*|x-amz-(meta-.*|storage-class)|{SSE}")
SUMMARY = "object-lock-mode", "object-lock-retain-until-date", "object-lock-legal-hold"
ATTEMPTS = 10
# After a copy onto itself, MinIO can serve an object's compressed bytes, which begin with this.
COMPRESSED = b"\xff\x06\0\0S2sTwO"


def entries(store, bucket, query):
    """Yields the keys and the entries of a list."""
    page = store.ask("GET", f"/{bucket}", query | {"encoding-type": "url"})
    assert page.text("IsTruncated") == "false", page
    for item in ElementTree.fromstring(page.body).iterfind("*[{*}Key]"):
        names = ["LastModified", *["ETag", "Size"] * (not item.tag.endswith("DeleteMarker")),
                 *["VersionId"] * ("versions" in query)]
        yield urllib.parse.unquote_plus(item.findtext("{*}Key")), {name: item.findtext("{*}" + name) for name in names}


def read(store, path, version):
    """Returns what the requests for one version give, "marker", or the status of a GET that fails."""
    query = {"versionId": version}
    got = store.ask("GET", path, query, headers={"x-amz-checksum-mode": "ENABLED"})
    if got.status != 200:
        return "marker" if got.status == 405 else got.status
    found = {name: value for name, value in got.headers.items() if HEADERS.fullmatch(name)}
    found["bytes"] = hashlib.sha256(got.body).hexdigest()
    has_parts = "-" in found["etag"] and not got.body.startswith(COMPRESSED)
    checksum = got.headers.get("x-amz-checksum-crc32", "").partition("-")[0]
    found["checksum"] = checksum if has_parts or checksum == crc32(got.body) else ""
    tags = store.ask("GET", path, query | {"tagging": ""})
    found["tags"] = tags.status, sorted(re.findall(b"<Key>(.*?)</Key><Value>(.*?)</Value>", tags.body))
    found["summary"] = [got.headers.get(f"x-amz-{name}", "")[:19] for name in SUMMARY if path.startswith("/locked/")]
    found["summary"].append(got.headers.get("x-amz-tagging-count", "0"))
    if has_parts:
        found["first part"] = store.ask("HEAD", path, query | {"partNumber": "1"}).headers.get("content-length")
    if path.startswith("/locked/"):
        retention = store.ask("GET", path, query | {"retention": ""})
        found["retention"] = retention.text("Mode"), (retention.text("RetainUntilDate") or "")[:19]
        found["hold"] = store.ask("GET", path, query | {"legal-hold": ""}).text("Status") == "ON"
    return found


def listed(store, deleted=()):
    """Returns the settings of each bucket, and the two lists of each key."""
    settings, lists = {}, collections.defaultdict(lambda: {"versions": {}, "current": []})
    for name in ElementTree.fromstring(store.ask("GET", "/").body).iterfind(".//{*}Name"):
        settings[name.text] = [store.ask("GET", f"/{name.text}", {setting: ""}).text(field)
                               for setting, field in (("versioning", "Status"), ("object-lock", "ObjectLockEnabled"))]
        if name.text in deleted and store.ask("GET", f"/{name.text}").status == 404:
            continue
        for key, entry in entries(store, name.text, {"versions": ""}):
            lists[f"/{name.text}/{key}"]["versions"][entry.pop("VersionId")] = entry
        for key, entry in entries(store, name.text, {"list-type": "2"}):
            lists[f"/{name.text}/{key}"]["current"].append(entry)
    return settings, lists


def served(store):
    settings, lists = listed(store)
    return settings, lists, {(path, one): read(store, path, one) for path in lists for one in lists[path]["versions"]}


def records(drives):
    """Returns the times and signatures that the drives have for each version, from the headers in xl.meta."""
    found = collections.defaultdict(list)
    for drive in drives:
        for file in drive.glob("[a-z]*/**/xl.meta"):
            path = f"/{file.parent.relative_to(drive)}".replace("__XLDIR__", "/")
            for one, *record in re.findall(b"(?s)[\x95\x97]\xc4\x10(.{16})\xd3(.{8})\xc4\x04(.{4})", file.read_bytes()):
                found[path, str(uuid.UUID(bytes=one)) if any(one) else "null"].append(tuple(record))
    return found


def without(answer, names):
    return {name: answer[name] for name in answer.keys() - names} if isinstance(answer, dict) else answer


def is_newer_or_stricter(ours, theirs):
    def measures(answer):
        mode, until, hold = answer["summary"][:-1] or ("", "", "")
        if "hold" in answer and answer["tags"][0] != 500:  # The GET's headers may have come from another drive.
            mode, until, hold = *answer["retention"], "ON" * answer["hold"]
        return parsedate_to_datetime(answer["last-modified"]), mode == "COMPLIANCE", until, hold == "ON"
    a, b = measures(ours), measures(theirs)
    return a[0] > b[0] or (a != b and all(x >= y for x, y in zip(a, b, strict=True)))


class Judge:
    """Compares the stores. `rules` counts how often each rule of this file's header was needed."""

    def __init__(self, drives, sent, rules):
        self.minio, self.sent, self.rules, self.on_drives = Connection(PORT), sent, rules, records(drives)
        self.drives = drives
        self.disputed = {version for version, found in self.on_drives.items() if found.count(found[0]) < len(drives)}
        self.deleted = {name for name in PASSING if 2 * sum((d / name).exists() for d in drives) < len(drives)}

    def rule_for(self, version, entries, answer, ours):
        """Returns "" if MinIO's list and answer are kofn's, the rule that excuses them, or None."""
        if isinstance(answer, int) and ours is None:
            return "unreadable" if entries[0] else ""
        rule, ignored = "", ["summary"]
        if isinstance(answer, dict) and answer["tags"][0] == 500:
            rule, ignored = "by headers", ["tags", "retention", "hold", "first part"]
        if isinstance(answer, dict) and "first part" in answer and not answer["checksum"]:
            ignored.append("checksum")  # Older releases store the checksum of an upload, but do not show it.
        if isinstance(answer, dict) and answer.get("first part") == "0" and answer["etag"].endswith('-1"'):
            answer = answer | {"first part": answer["content-length"]}  # The only part is the whole object.
        if without(answer, ignored) != without(ours, ignored):
            return None
        return rule if entries[0] == entries[1] else "by GET" if version in self.disputed else None

    def last_rule_for(self, version, entries, answer, ours):
        times = collections.Counter(time for time, _ in self.on_drives.get(version, ()))
        if version[1] == "null" and entries == (None, None) and len(times) > 1:
            return "unlisted" if 2 * max(times.values()) < len(self.drives) else None
        is_sent = isinstance(ours, dict) and ours["bytes"] in self.sent
        if not (is_sent or (ours == "marker" and entries[0] == entries[1])) or version not in self.disputed:
            return None
        if answer in (0, 500, 503):
            return "rescued"
        is_overlooked = answer == 404 and 2 * len(self.on_drives[version]) >= len(self.drives)
        return "by list" if (len(times) > 1 or is_overlooked) and entries[0] == entries[1] else None

    def is_outvoted(self, version, entry, answer, ours):
        """This changes MinIO's copy of the key, so the key's other versions must have been read."""
        if not all(isinstance(one, dict) for one in (answer, ours)):
            return False
        if (entry["ETag"], entry["Size"]) != (ours["etag"], ours["content-length"]):
            return False
        stale = [drive for drive in self.drives if records([drive])[version] == self.on_drives[version][:1]]
        times = [time for time, _ in self.on_drives[version]]  # The header's date has only seconds.
        is_just_older = ours["last-modified"] == answer["last-modified"] and times[0] < max(times)
        if 2 * len(stale) >= len(self.drives) or not (is_just_older or is_newer_or_stricter(ours, answer)):
            return False
        name = re.sub("/$", "__XLDIR__", version[0][1:]) + "/xl.meta"
        for drive in stale:
            (drive.parent / "copy" / drive.name / name).unlink(missing_ok=True)
        return self.rule_for(version, (None, None), read(self.minio, *version), ours) is not None

    def key(self, path, theirs, ours, reads):
        """Yields the differences of one key."""
        alike, unlike = [], []
        for one in {**theirs["versions"], **ours["versions"]}:
            version, entries = (path, one), (theirs["versions"].get(one), ours["versions"].get(one))
            for _ in range(ATTEMPTS):
                answer = read(self.minio, path, one)
                if (rule := self.rule_for(version, entries, answer, reads.get(version))) is not None:
                    break
            else:
                rule = self.last_rule_for(version, entries, answer, reads.get(version))
            if rule is None:
                unlike.append((version, entries, answer))
            elif rule or entries != (None, None):
                self.rules[rule or "none"] += 1
            alike += [one] * (rule == "" and entries[0] is not None)
        for version, entries, answer in unlike:
            if self.is_outvoted(version, entries[1], answer, reads.get(version)):
                self.rules["outvoted"] += 1
            else:
                yield (f"{path}, version {version[1]}, {version in self.disputed=}\n"
                       f"  MinIO {entries[0]} {answer}\n  kofn  {entries[1]} {reads.get(version)}")
        current = theirs["current"]
        if any(version[0] == path for version in self.disputed) or len(alike) < len(theirs["versions"]):
            current = [entry for entry in list(ours["versions"].values())[:1] if "ETag" in entry]
        if [one for one in ours["versions"] if one in alike] != alike or current != ours["current"]:
            yield f"{path}, the lists\n  MinIO {theirs}\n  kofn  {ours}"

    def explains(self, asked):
        """Returns whether kofn has asked only about locks of versions on which the drives really disagree."""
        ids = {one for _, one in self.disputed}
        locks = [re.search(r"(hold|retention .*) of version (\S+) of locked/", line)
                 for line in asked if " left: " in line]
        return bool(locks) and all(lock and lock[2] in ids for lock in locks)

    def differences(self, settings, lists, reads):
        their_settings, their_lists = listed(self.minio, self.deleted)
        for name in self.deleted & their_settings.keys():
            if not any(path.startswith(f"/{name}/") for path in their_lists):
                self.rules["revived"] += 1
                del their_settings[name]
        if settings != their_settings:
            yield f"the buckets\n  MinIO {their_settings}\n  kofn  {settings}"
        for path, one in self.on_drives:  # A GET may find a version that neither store lists.
            their_lists[path]["versions"].setdefault(one, None)
        for path in sorted({*lists, *their_lists}):
            yield from self.key(path, their_lists[path], lists.get(path, {"versions": {}, "current": []}), reads)


@contextlib.contextmanager
def in_memory(directory):
    """Mounts a tmpfs, if that supports the direct I/O which MinIO demands."""
    directory.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", directory], check=True)
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, ["umount", "--lazy", directory], check=True)
        try:
            os.close(os.open(directory / "probe", os.O_CREAT | os.O_WRONLY | os.O_DIRECT))
        except OSError:
            stack.close()
        yield directory
    shutil.rmtree(directory)


def start(host):
    """Returns the errors of a start that has asked for a confirmation code, and then starts with that code."""
    asked, code = [], {}
    while True:
        host.start(host.env | code)
        eventually("the host serves", lambda: host.ready() or not host.alive(), PATIENCE_S)
        if host.alive():
            return asked
        if lost := re.findall(" error .*metadata.bin: too few drives agree on it", host.log_text()):
            return lost  # No code accepts the loss of a bucket's settings.
        assert not code and "KOFN_MOVE_ACCEPT=" in host.log_text(), host.log_text()
        asked, code = re.findall(" error .*", host.log_text()), accepting(host.log_text())


def play(history, work, kept, rules):
    """Returns what kofn has asked, whether the drives explain that, and the differences. If there is a question or a
    difference, the volume is copied to `kept`."""
    history.play(work)
    (work / "copy").mkdir()
    subprocess.run(["cp", "-a", *work.glob("data?"), work / "copy"], check=True)
    judge = Judge(sorted(work.glob("data?")), history.writes.sent, rules)
    host = Swapped(work, history.volumes, **VARIABLES)
    host.s3_port, = free_ports(1)
    host.env["KOFN_SERVER_S3_LISTEN"] = f"127.0.0.1:{host.s3_port}"
    try:
        asked = start(host)
        if not host.alive():
            shutil.copytree(work / "copy", kept)
            return asked, False, []
        before = served(Connection(host.s3_port))
        assert before[2], "the history has left no version"
        with history.minio(work / "copy"):
            found = list(judge.differences(*before))
        if found or asked:
            shutil.copytree(work, kept, ignore=shutil.ignore_patterns(".kofn", "copy"))
        files = len(list(work.glob("data?/[a-z]*/**/xl.meta")))
        removal = subprocess.run([BINARY, "minio", "remove"], env=host.env, capture_output=True, text=True)
        if removal.returncode not in (0, 1) or len(list(work.glob("data?/[a-z]*/**/xl.meta"))) == files:
            found.append(f"nothing was removed: {removal}")
        if served(Connection(host.s3_port)) != before:
            found.append("the removal has changed what kofn serves")
        return asked, judge.explains(asked), found
    finally:
        host.kill()


def test_histories(work):
    first, _, last = os.environ.get("KOFN_HISTORY_SEEDS", "1-3").partition("-")
    seeds = range(int(first), int(last or first) + 1)
    programs = (os.environ.get("KOFN_HISTORY_MINIOS") or shutil.which("minio")).split(":")
    asking, unexplained, differing, rules = [], [], [], collections.Counter()
    for seed in seeds:
        history = History(seed, programs)
        print(f"seed {seed}: {history.program} on {history.volumes}", file=sys.stderr)
        with in_memory(work / "volume") as volume:
            asked, explained, found = play(history, volume, work / f"seed-{seed}", rules)
        asking += [seed] * bool(asked)
        unexplained += [seed] * bool(asked and not explained)
        differing += [f"seed {seed}: {found[0]}"] if found else []
        print("  " + "; ".join(history.story), *asked, *found, sep="\n", file=sys.stderr)
    print(f"{len(seeds)} seeds: {len(seeds) - len(asking)} started without a confirmation code, and {len(differing)} "
          f"differ. Rules: {dict(rules)}", file=sys.stderr)
    # A seed does not fix where a kill lands, so any seed may leave something to ask about.
    assert not differing, "\n".join(differing)
    assert len(unexplained) <= math.ceil(len(seeds) / 20), unexplained
    assert len(seeds) < 100 or len(asking) <= len(seeds) / 20, asking  # Fewer seeds cannot show that rate.
