"""seeds_minio.py: the seeds of the targets minio_object and minio_system."""
import base64
import json
import pathlib
import sys
import uuid

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "cluster/bed"))
import minio_files as files
from minio_files import ABC_SHARD, INTERNAL, fs_json, marker, record, xl_meta


def object_seeds():
    history = [marker(2), record(1, {INTERNAL + "crc": b"\xc8\1sum!\1sum!"}), record(blocks=2)]
    inline = {"null": ABC_SHARD * 2, str(uuid.UUID(int=1)): ABC_SHARD}
    _, stream, compression = files.compressed()
    sealed, encryption = files.encrypted("b/k", stream)
    return {f"xl-1.{minor}": xl_meta(history, minor, inline) for minor in range(4)} | {
        "parity": xl_meta([record(EcN=1, EcIndex=2, EcDist=[2, 1], MetaUsr={"X-Amz-Tagging": "a=b"})], 1, inline),
        "unread": xl_meta([{"Type": 3}, record(1, {INTERNAL + "transition-status": b"complete"})], 1),
        "fs-parts": fs_json({}, [2, 1]) + b"\0abc", "fs-compressed": fs_json(compression) + b"\0" + stream,
        "fs-encrypted": fs_json(encryption) + b"\0" + sealed,
        "fs-both": fs_json(compression | encryption) + b"\0" + sealed}


def system_seeds():
    claims = base64.urlsafe_b64encode(json.dumps({"sessionPolicy": files.b64(b"{}")}).encode()).decode().rstrip("=")
    documents = {"format": files.FORMAT, "fs": {"format": "fs"}, "policy": {"Policy": {}},
                 "account": {"credentials": {"secretKey": "s", "parentUser": "u", "sessionToken": f"h.{claims}.s"}},
                 "config": {"api": {"_": [{"key": "a", "value": "b"}]}}}
    return {name: json.dumps(doc).encode() for name, doc in documents.items()} | {
        "encrypted": files.encrypted_config(".minio.sys/k", documents["account"]),
        "bucket": b"\1\0\1\0" + files.pack({"Name": ["b", None], "PolicyConfigJSON": b"{}"})}
