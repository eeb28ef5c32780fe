"""habit_episodes.py: sends the same steps to MinIO and to kofn, and compares the answers and the buckets.

A step is one operation with one habit. MinIO gets it first. If MinIO refuses, no working application sends that step,
so it is dropped, unless the error is one that applications act on. After a write the buckets are made equal again."""
import hashlib
import re

from habit_operations import FOLDERS, LISTED, NAMES, OPERATIONS, Step
from habit_requests import xml
from policies import allow, policy

RELIED_ON = re.compile(r"success|2|304|404|409|412|416")


def differences(minio, kofn):
    if minio["status"] != kofn["status"]:
        return [("status", minio["status"], f"{kofn['status']} {kofn.get('message', '')}".strip())]
    names = sorted(minio, key=lambda k: k not in LISTED)
    return [(k, minio[k], kofn.get(k)) for k in names if k != "message" and minio[k] != kofn.get(k)]


def contents(store, bucket):
    page = store.ask("GET", query={"list-type": 2}, bucket=bucket)
    assert page.ok, page
    rows = zip(*(page.all("Contents/" + name) for name in ("Key", "ETag", "Size")), strict=True)
    return {key: (etag, size) for key, etag, size in rows}


def erase(store, bucket, keys):
    """Also erases deleted keys, because MinIO may list a folder that has only those."""
    page = store.ask("GET", query={"versions": ""}, bucket=bucket)
    keys = keys | set(page.all("DeleteMarker/Key"))
    for row in ("Version", "DeleteMarker"):
        for key, version in zip(page.all(row + "/Key"), page.all(row + "/VersionId"), strict=True):
            if key in keys:
                store.ask("DELETE", key, {"versionId": version}, bucket=bucket)


def episode(stores, bucket, steps, rng):
    """Yields (habit, operation, key as spelled, differences) for each step that was compared."""
    versioned, objects = rng.random() < 0.3, {}
    public = policy(allow("s3:GetObject", Principal="*", Resource=f"arn:aws:s3:::{bucket}/*"))
    for store in stores:
        assert store.ask("PUT", bucket=bucket).ok
        assert store.ask("PUT", query={"policy": ""}, body=public, bucket=bucket).ok
        if versioned:
            store.ask("PUT", query={"versioning": ""}, body=xml("VersioningConfiguration", xml("Status", "Enabled")),
                      bucket=bucket)
    for what, name in steps:
        for _ in range(10 - sum("/" in k and k[-1] != "/" for k in objects)):
            key, data = rng.choice(FOLDERS) + rng.choice(NAMES), rng.randbytes(rng.randint(20, 3000))
            for store in stores:
                store.ask("PUT", key, headers={"content-type": "text/csv", "x-amz-meta-a": "1"}, body=data,
                          bucket=bucket)
            objects[key] = (f'"{hashlib.md5(data).hexdigest()}"', str(len(data)))
        seed = rng.getrandbits(64)
        first, second = (Step(store, bucket, objects, what, seed) for store in stores)
        expected, found = OPERATIONS[name](first), []
        compared = RELIED_ON.match(expected["status"]) and not expected.get("Error/Code")
        if compared:
            found = differences(expected, OPERATIONS[name](second))
        if not name.startswith(("Get", "Head", "List")):
            objects, others = (contents(store, bucket) for store in stores)
            unequal = {k for k, _ in objects.items() ^ others.items()}
            if unequal and not (found and (found[0][0] == "status" or objects.keys() == others.keys())):
                found.insert(0, ("then the bucket has", sorted(unequal & set(objects)), sorted(unequal & set(others))))
            if found or not compared:
                for store in stores:
                    erase(store, bucket, unequal | {first.old, first.new})
                objects = contents(stores[0], bucket)
            elif versioned and name.startswith("Delete"):
                for store in stores:
                    erase(store, bucket, set())
        if compared:
            yield what, name, first.shown, found
