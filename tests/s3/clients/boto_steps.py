"""boto_steps.py STEP: one step of kit.STEPS by boto3, against $S3_ENDPOINT. boto.py runs it."""
import hashlib
import http.client
import io
import os
import pathlib
import sys
import time
import urllib.parse

import boto3
from boto3.s3.transfer import TransferConfig
from botocore.client import Config
from botocore.exceptions import ClientError

BUCKET, LARGE, TREE, DIR = (os.environ[n] for n in ("S3_BUCKET", "S3_LARGE", "S3_TREE", "S3_DIR"))
s3 = boto3.client("s3", endpoint_url=os.environ["S3_ENDPOINT"])
SMALL = bytes(range(256)) * 300


def refused(code, call, **kw):
    try:
        call(**kw)
    except ClientError as e:
        assert e.response["Error"]["Code"] == code, e.response
        return e.response
    raise AssertionError(f"not refused with {code}")


def md5_of(data):
    return hashlib.md5(data).hexdigest()


def keys(prefix=""):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=BUCKET, Prefix=prefix)
    return {o["Key"]: o["ETag"].strip('"') for p in pages for o in p.get("Contents", [])}


def bucket():
    s3.create_bucket(Bucket=BUCKET)
    s3.create_bucket(Bucket=BUCKET)
    s3.head_bucket(Bucket=BUCKET)
    assert BUCKET in [b["Name"] for b in s3.list_buckets()["Buckets"]]
    s3.get_bucket_location(Bucket=BUCKET)


def objects():
    for body in (b"", b"x"):  # botocore waits for a 100 in both, and keeps the connection
        started = time.monotonic()
        s3.put_object(Bucket=BUCKET, Key="one", Body=body)
        assert time.monotonic() - started < 59, "botocore cannot read the answer, and waits for its minute"
    s3.delete_object(Bucket=BUCKET, Key="one")
    s3.put_object(Bucket=BUCKET, Key="small", Body=SMALL, ContentType="text/x-kofn", Metadata={"color": "green"},
                  CacheControl="no-store")
    answer = s3.get_object(Bucket=BUCKET, Key="small")
    assert (answer["Body"].read() == SMALL and answer["ContentType"] == "text/x-kofn"
            and answer["Metadata"] == {"color": "green"})
    assert answer["ETag"] == f'"{md5_of(SMALL)}"' and answer["CacheControl"] == "no-store"
    assert s3.head_object(Bucket=BUCKET, Key="small")["ContentLength"] == len(SMALL)
    assert s3.get_object(Bucket=BUCKET, Key="small", Range="bytes=-10")["Body"].read() == SMALL[-10:]
    assert "small" in keys()
    s3.delete_object(Bucket=BUCKET, Key="small")
    refused("NoSuchKey", s3.get_object, Bucket=BUCKET, Key="small")
    for algorithm in ("CRC32", "SHA1", "SHA256"):
        s3.put_object(Bucket=BUCKET, Key="sum", Body=SMALL, ChecksumAlgorithm=algorithm)
        answer = s3.head_object(Bucket=BUCKET, Key="sum", ChecksumMode="ENABLED")
        assert f"Checksum{algorithm}" in answer, answer
    once = boto3.client("s3", endpoint_url=os.environ["S3_ENDPOINT"], config=Config(retries={"max_attempts": 0}))
    refused("BadDigest", once.put_object, Bucket=BUCKET, Key="bad", Body=SMALL, ChecksumCRC32="AAAAAA==")
    refused("BadDigest", once.put_object, Bucket=BUCKET, Key="bad", Body=SMALL, ContentMD5="1B2M2Y8AsgTpgAmY7PhCfg==")
    refused("404", s3.head_object, Bucket=BUCKET, Key="bad")


def multipart():
    s3.upload_file(LARGE, BUCKET, "large", Config=TransferConfig(multipart_chunksize=8 << 20, max_concurrency=4))
    head = s3.head_object(Bucket=BUCKET, Key="large")
    assert head["ETag"].endswith('-13"'), head["ETag"]
    s3.download_file(BUCKET, "large", DIR + "/large.back")
    assert pathlib.Path(DIR, "large.back").read_bytes() == pathlib.Path(LARGE).read_bytes()
    part = s3.get_object(Bucket=BUCKET, Key="large", PartNumber=2)
    assert part["PartsCount"] == 13 and len(part["Body"].read()) == 8 << 20
    upload = s3.create_multipart_upload(Bucket=BUCKET, Key="gone")["UploadId"]
    s3.upload_part(Bucket=BUCKET, Key="gone", UploadId=upload, PartNumber=1, Body=SMALL)
    assert len(s3.list_parts(Bucket=BUCKET, Key="gone", UploadId=upload)["Parts"]) == 1
    assert [u["Key"] for u in s3.list_multipart_uploads(Bucket=BUCKET)["Uploads"]] == ["gone"]
    s3.abort_multipart_upload(Bucket=BUCKET, Key="gone", UploadId=upload)
    refused("NoSuchUpload", s3.list_parts, Bucket=BUCKET, Key="gone", UploadId=upload)


def encrypted():
    """Over HTTPS botocore sends the checksum behind the body."""
    name, client = {"Bucket": BUCKET, "Key": "secret"}, {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
    for write, read in (({"ServerSideEncryption": "AES256"}, {}), (client, client)):
        for data in (b"", SMALL, SMALL * 120):
            s3.upload_fileobj(io.BytesIO(data), **name, ExtraArgs={"ChecksumAlgorithm": "CRC32", **write})
            assert s3.get_object(**name, **read, ChecksumMode="ENABLED")["Body"].read() == data
    refused("InvalidRequest", s3.get_object, **name)


def sync_once():
    """Puts what is not there as it is here; how many."""
    there, sent = keys("tree/"), 0
    for path in sorted(p for p in pathlib.Path(TREE).rglob("*") if p.is_file()):
        key, data = f"tree/{path.relative_to(TREE)}", path.read_bytes()
        if there.get(key) != md5_of(data):
            s3.put_object(Bucket=BUCKET, Key=key, Body=data)
            sent += 1
    return sent


def sync():
    count = sum(1 for p in pathlib.Path(TREE).rglob("*") if p.is_file())
    assert sync_once() == count
    assert sync_once() == 0
    assert len(keys("tree/")) == count
    for key in keys("tree/"):
        data = s3.get_object(Bucket=BUCKET, Key=key)["Body"].read()
        assert data == pathlib.Path(TREE, key[len("tree/"):]).read_bytes(), key


def open_url(url, data=None, method="GET"):
    """By http.client: urllib adds a content type of its own, which Version 2 would have signed."""
    parts = urllib.parse.urlsplit(url)
    kind = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    connection = kind(parts.netloc, timeout=60)
    connection.request(method, f"{parts.path}?{parts.query}", data)
    answer = connection.getresponse()
    body = answer.read()
    assert answer.status == 200, (answer.status, body)
    return body


def presign():
    s3.put_object(Bucket=BUCKET, Key="signed +%ü.txt", Body=SMALL)
    v4 = boto3.client("s3", endpoint_url=os.environ["S3_ENDPOINT"], config=Config(signature_version="s3v4"))
    for client in (s3, v4):  # the first signs URLs by Version 2 for the names of AWS's regions
        name = {"Bucket": BUCKET, "Key": "signed +%ü.txt"}
        assert open_url(client.generate_presigned_url("get_object", Params=name)) == SMALL
        open_url(client.generate_presigned_url("put_object", Params={"Bucket": BUCKET, "Key": "put by url"}), b"abc",
                 "PUT")
        assert s3.get_object(Bucket=BUCKET, Key="put by url")["Body"].read() == b"abc"


def conditional():
    etag = s3.put_object(Bucket=BUCKET, Key="cond", Body=b"1")["ETag"]
    refused("PreconditionFailed", s3.get_object, Bucket=BUCKET, Key="cond",
            IfMatch='"00000000000000000000000000000000"')
    refused("304", s3.get_object, Bucket=BUCKET, Key="cond", IfNoneMatch=etag)

    s3.put_object(Bucket=BUCKET, Key="new", Body=b"1", IfNoneMatch="*")
    refused("PreconditionFailed", s3.put_object, Bucket=BUCKET, Key="new", Body=b"1", IfNoneMatch="*")
    s3.put_object(Bucket=BUCKET, Key="cond", Body=b"1", IfMatch=etag)
    refused("PreconditionFailed", s3.put_object, Bucket=BUCKET, Key="cond", Body=b"1", IfMatch='"0"')


def copy():
    s3.put_object(Bucket=BUCKET, Key="source +ü", Body=SMALL, ContentType="text/x-kofn", Metadata={"a": "1"})
    answer = s3.copy_object(Bucket=BUCKET, Key="copied", CopySource={"Bucket": BUCKET, "Key": "source +ü"})
    assert answer["CopyObjectResult"]["ETag"] == f'"{md5_of(SMALL)}"'
    head = s3.head_object(Bucket=BUCKET, Key="copied")
    assert head["ContentType"] == "text/x-kofn" and head["Metadata"] == {"a": "1"}
    s3.copy_object(Bucket=BUCKET, Key="copied", CopySource=f"{BUCKET}/copied", MetadataDirective="REPLACE",
                   Metadata={"b": "2"})
    assert s3.head_object(Bucket=BUCKET, Key="copied")["Metadata"] == {"b": "2"}
    s3.copy({"Bucket": BUCKET, "Key": "large"}, BUCKET, "large.copy")
    assert s3.head_object(Bucket=BUCKET, Key="large.copy")["ContentLength"] == os.path.getsize(LARGE)


def delete_many():
    for i in range(40):
        s3.put_object(Bucket=BUCKET, Key=f"many/{i}", Body=b"x")
    found = list(keys())
    answer = s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": k} for k in found + ["never there"]]})
    assert len(answer["Deleted"]) == len(found) + 1 and not answer.get("Errors"), answer
    assert not keys()


def remove():
    s3.delete_bucket(Bucket=BUCKET)
    refused("404", s3.head_bucket, Bucket=BUCKET)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
