"""hand_back.py: two clusters change the same keys at random, and the first takes its backup back from the second."""
import contextlib
import os
import random
import urllib.parse

import sites
from drill import copied
from program import kofn
from wire import eventually

BUCKETS = "plain", "kept", "paused"
KEYS = [f"{n:03}" for n in range(int(os.environ.get("KOFN_HAND_BACK_KEYS", "15")))]


def state(s3):
    """Returns {(bucket, key): (the current ETag or None, all ETags)}."""
    found = {(bucket, key): (None, set()) for bucket in BUCKETS for key in KEYS}
    for bucket in BUCKETS:
        for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, Prefix="0"):
            for v in page.get("Versions", []):
                latest, etags = found[bucket, v["Key"]]
                found[bucket, v["Key"]] = v["ETag"] if v["IsLatest"] else latest, etags | {v["ETag"]}
    return found


class Histories:
    """Every write has other bytes. `erases` also deletes versions by their ids."""

    def __init__(self, erases):
        self.random, self.erases = random.Random(os.environ.get("KOFN_TEST_SEED", "1")), erases
        self.steps = {(bucket, key): [] for bucket in BUCKETS for key in KEYS}

    def play(self, c, phase, counts=(0, 0, 1, 1, 2)):
        """Returns the ETags that it has written."""
        s3, written = sites.client_of(c), set()
        for (bucket, key), steps in self.steps.items():
            for _ in range(self.random.choice(counts)):
                verb, pick = self.random.choice(["put", "put", "delete", "erase"]), self.random.randrange(60)
                if verb == "put":
                    written.add(etag := s3.put_object(Bucket=bucket, Key=key, Body=self.random.randbytes(9))["ETag"])
                    steps.append(f"{phase}: put {etag[1:5]}")
                elif verb == "delete" or bucket == "plain" or not self.erases:
                    s3.delete_object(Bucket=bucket, Key=key)
                    steps.append(f"{phase}: delete")
                else:
                    page = s3.list_object_versions(Bucket=bucket, Prefix=key)
                    if versions := page.get("Versions", []) + page.get("DeleteMarkers", []):
                        v = versions[pick % len(versions)]
                        s3.delete_object(Bucket=bucket, Key=key, VersionId=v["VersionId"])
                        steps.append(f"{phase}: erase {v.get('ETag', ' mark')[1:5]}")
        return written

    def check(self, d, c, theirs, excused):
        new = d.cluster(connected=False)
        d.restore(new, ends=int(bool(excused)))
        restored, wrong = state(sites.client_of(new)), []
        for place, (latest, etags) in state(sites.client_of(c)).items():
            got, all_got = restored[place]
            is_right = got == latest or (not etags and got in theirs)
            if not (is_right and etags <= all_got <= etags | theirs) and place not in excused:
                wrong.append(f"{place} {self.steps[place]}: {latest} of {etags}, but restored {got} of {all_got}")
        assert not wrong, "\n".join(wrong)


def settle(c, may_refuse):
    """Waits for the copy, and returns the keys that it reports."""
    if may_refuse:
        kofn(c, "replicate", "wait", ends=None)
    refused = {(bucket, k["key"]) for bucket in BUCKETS for k in sites.targets(c.hosts[0], bucket)[0]["refused_keys"]
               if may_refuse and "keeps no history" in k["why"]}
    kofn(c, "replicate", "wait", ends=int(bool(refused)))
    return refused


def play(d, far, records_deletions=True, rebuilt=False, **remote):
    """`far` is a client of the store that the drill is connected to. The first cluster may be `rebuilt` itself."""
    h, direct = Histories(records_deletions), d.remote
    link = d.enter_context(contextlib.closing(sites.Link([urllib.parse.urlsplit(direct["url"]).port])))
    d.remote = direct | {"url": link.url} | remote
    c = d.cluster()
    kofn(c, "catalog", "apply", "-",
         text="buckets: {plain: {}, kept: {versioning: enabled}, paused: {versioning: enabled}}")
    kofn(c, "replicate", "add", "--all", "backup", "--force")
    h.play(c, "before", (0, 1, 2, 3))
    if rebuilt:
        copied(c)
        c.stop()
        d.restore(c := d.cluster())
        d.resume(c)
    d.remote = direct
    if records_deletions:
        sites.client_of(c).put_bucket_versioning(Bucket="paused", VersioningConfiguration={"Status": "Suspended"})
    h.play(c, "before")
    copied(c)
    link.denied = b"/clock/"
    h.play(c, "after the point")
    kofn(c, "replicate", "wait", ends=1)
    with link.cut():
        link.denied = None
        h.play(c, "cut off", (0, 0, 0, 1, 2))
        d.restore(other := d.cluster(), ends=0 if records_deletions else None)
        d.resume(other)
        theirs = h.play(other, "other")
        copied(other)
        sent = set().union(*(etags & theirs for _, etags in state(far).values()))
        other.stop()
    d.resume(c)
    eventually("the errors end", lambda: not any(t["error"] for t in sites.targets(c.hosts[0], "")))
    h.check(d, c, theirs, settle(c, not records_deletions))
    h.play(c, "back")
    h.check(d, c, theirs, settle(c, not records_deletions))
    assert sent <= set().union(*(etags for _, etags in state(far).values()))
