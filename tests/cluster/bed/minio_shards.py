"""minio_shards.py: objects of a real MinIO whose shards are hard to read, or whose ETags prove nothing."""
from minio_volume import put, s3
from real_minio import PORT

# MinIO keeps the ETag that its replication names. The first has more parts than the object, so kofn cannot check it.
OPAQUE = {"x-minio-source-etag": "0123456789abcdef" * 2 + "-3"}
FALSE = {"x-minio-source-etag": "0123456789abcdef" * 2}
FALSE_OF_PARTS = {"x-minio-source-etag": "0123456789abcdef" * 2 + "-1"}  # as with `minio --no-compat`


def misnumbered(path, body, headers=None):
    """Writes a version and replaces its metadata, after which EcIndex is the drive's position. Returns its id."""
    version = put(path, body, headers)
    source = path + (f"?versionId={version}" if version else "")
    s3(PORT, "PUT", path, {"versionId": version} if version else {}, headers={
        "x-amz-copy-source": source, "x-amz-metadata-directive": "REPLACE", "x-amz-meta-mtime": "1"})
    return version


def first_shards(work, path, body):
    """Returns the files of the first two data shards."""
    files = {body.find(file.read_bytes()[32:96]): file for file in work.glob(f"data*{path}/*/part.1")}
    return [files[offset] for offset in sorted(files.keys() - {-1})[:2]]
