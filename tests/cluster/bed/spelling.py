"""spelling.py: the ways in which a key reaches a store. Each takes an Endpoint, an access key, a bucket and the key."""
import re
import urllib.parse


def keys_in(s3, bucket, prefix=""):
    return re.findall("<Key>(.*?)<", s3.as_root("GET", "/" + bucket, "prefix=" + prefix).body.decode())


def in_path(method, query="", **more):
    return lambda s3, who, bucket, key: s3.send(who, method, f"/{bucket}/{key}", query, **more)


def copy_from(s3, who, bucket, key):
    source = urllib.parse.quote(f"{bucket}/{key}", "/+")
    return s3.send(who, "PUT", f"/{bucket}/copy", "", {"x-amz-copy-source": source})


def copy_to(s3, who, bucket, key):
    s3.as_root("PUT", f"/{bucket}/source", body="copied")
    return s3.send(who, "PUT", f"/{bucket}/{key}", "", {"x-amz-copy-source": f"{bucket}/source"})


def delete_many(s3, who, bucket, key):
    return s3.send(who, "POST", "/" + bucket, "delete", body=f"<Delete><Object><Key>{key}</Key></Object></Delete>")


def in_parts(s3, who, bucket, key):
    """Finds its upload again by a list, as a client does that resumes it."""
    path = f"/{bucket}/{key}"
    if (begun := s3.send(who, "POST", path, "uploads")).status != 200:
        return begun
    listed = s3.send(who, "GET", "/" + bucket, "uploads&prefix=" + key)
    assert listed.status == 400 or f"<Key>{key}<" in listed.body.decode()
    upload = "uploadId=" + re.findall("<UploadId>(.*?)<", begun.body.decode())[0]
    etag = s3.send(who, "PUT", path, upload + "&partNumber=1", body="part").headers["etag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    return s3.send(who, "POST", path, upload, body=f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>")


WAYS = {"put": in_path("PUT", body="new"), "put by link": in_path("PUT", body="linked", signing="query"),
        "form": in_path("POST", signing="form"), "parts": in_parts, "copy": copy_to,
        "read": in_path("GET"), "read by link": in_path("GET", signing="query"), "read tags": in_path("GET", "tagging"),
        "read by copy": copy_from, "delete": in_path("DELETE"), "delete many": delete_many}
