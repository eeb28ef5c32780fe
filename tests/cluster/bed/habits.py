"""habits.py: the ways in which applications depart from a plain request, each with the operations that it fits."""
import collections
import hashlib
import io
import json
import re
import tarfile
import urllib.parse
import zlib

from habit_operations import EXPIRATION, FILTER, OPERATIONS
from habit_requests import b64, xml
from sign import quote

Habit = collections.namedtuple("Habit", "kind name operations change spell")
HABITS = []
KEYED = ("Put Overwrite PutFolder Get Head HeadFolder GetPublic GetLink PutLink Delete DeleteFolder DeleteMany CopyTo "
         "CopyFrom PutTags GetTags GetAcl GetAttributes Upload PostForm ListParts ListUploads CopyPart OlderVersion "
         "List ListV2 ListKey ListTop ListAfter ListVersions")
WRITES, READS, LISTS = "Put Upload CopyInPlace", "Get Head", "List ListV2 ListVersions"
DOCUMENTS = "DeleteMany Complete PutTags PutLifecycle"
PAST, FUTURE = "Mon, 01 Jan 2018 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"


def habit(kind, name, operations, change=lambda r, s: None, spell=str):
    HABITS.append(Habit(kind, name, operations.split(), change, spell))


def values(kind, where, operations, name, *texts):
    """A habit for each value of a header or parameter. ETAG and MD5 stand for the ETag with and without quotes."""
    for text in texts:
        def change(r, s, text=text):
            value = text and text.replace("ETAG", s.etag).replace("MD5", s.etag.strip('"'))
            setattr(r, where, {**getattr(r, where), name: value})
        habit(kind, f"{'unsigned ' * (where == 'late')}{name}={text and text[:36]!r}", operations, change)


def options(kind, name, operations, **fields):
    habit(kind, name, operations, lambda r, s: r.__dict__.update(fields))


def rewrite(kind, name, operations, pattern, replacement):
    habit(kind, name, operations, lambda r, s: setattr(r, "body", re.sub(pattern, replacement, r.body, count=1)))


def archive(r, s):
    with tarfile.open(fileobj=(out := io.BytesIO()), mode="w") as tar:
        member = tarfile.TarInfo(s.new)
        member.size = len(s.data)
        tar.addfile(member, io.BytesIO(s.data))
    r.key, r.body, r.headers = "batch.tar", out.getvalue(), {"x-amz-meta-snowball-auto-extract": "true"}


def crc32(data):
    return b64(zlib.crc32(data).to_bytes(4, "big"))


for _ in range(3):
    habit("plain", "as the SDKs send it", " ".join(name for name in OPERATIONS if name != "AbortAgain"))
habit("etag_of_the_answer", "read by the SDKs of MinIO", "Complete CopyTo")
habit("repeated_abort", "as the SDKs send it", "AbortAgain")

habit("leading_slash", "/a/b", KEYED, spell=lambda k: "/" + k)
habit("leading_slash", "//a/b", KEYED, spell=lambda k: "//" + k)
habit("leading_slash", "/a//b", KEYED, spell=lambda k: "/" + k.replace("/", "//", 1))
habit("doubled_slash", "a//b", KEYED, spell=lambda k: k.replace("/", "//", 1))
habit("trailing_slash", "a/b/", "Get Head Delete DeleteMany CopyFrom PutFolder DeleteFolder List ListKey",
      spell=lambda k: k + "/")
habit("trailing_slash", "a folder without it", "HeadFolder DeleteFolder List ListV2", spell=lambda k: k[:-1])
habit("dot_segments", "./a/b", KEYED, spell=lambda k: "./" + k)
habit("leading_slash", "/./a/b", KEYED, spell=lambda k: "/./" + k)
habit("odd_characters", "backslashes", "Put Get Delete DeleteMany List PostForm", spell=lambda k: k.replace("/", "\\"))
habit("odd_characters", "a blank at the end", "Put Get Delete DeleteMany CopyFrom PostForm", spell=lambda k: k + " ")
habit("odd_characters", "a blank at the start", "Put Get Delete DeleteMany List PostForm", spell=lambda k: " " + k)
habit("odd_characters", "capitals", "Get Delete List", spell=str.upper)
habit("bucket_path", "//bucket", "Put Get GetPublic GetLink Delete List HeadBucket ListBuckets",
      lambda r, s: setattr(r, "path", f"//{r.bucket}" + ("/" + quote(r.key, "/") if r.key else "")))
for tail in ("/", "//"):
    habit("bucket_path", "/bucket" + tail, "List ListV2 HeadBucket GetSetting DeleteMany CreateBucket",
          lambda r, s, tail=tail: setattr(r, "path", f"/{r.bucket}{tail}"))

options("url_encoding", "escapes in lower case", "Put Get GetLink List",
        wire=lambda t: re.sub("%..", lambda m: m[0].lower(), t))
options("url_encoding", "signs left unescaped", "Put Get GetLink GetPublic List",
        wire=lambda t: re.sub("%(28|29|2C|3A|40|21|27|2F|5B|5D)", lambda m: chr(int(m[1], 16)), t))
options("url_encoding", "UTF-8 left unescaped", "Get GetPublic List",
        wire=lambda t: re.sub("(%[89A-F].)+", lambda m: urllib.parse.unquote(m[0]), t))
options("url_encoding", "%2F inside the key", "Put Get GetLink GetPublic", wire=lambda t: "%2F".join(t.rsplit("/", 1)))
options("url_encoding", "an & at the end", "List GetLink GetTags Upload", wire=lambda t: t + "&")
options("url_encoding", "a ? at the end", "Put Get GetPublic Delete", wire=lambda t: t + "?")
options("url_encoding", "a cache buster", "GetPublic", wire=lambda t: t + "?1700000000")
options("url_encoding", "a cache buster with a %", "GetPublic", wire=lambda t: t + "?width=100%")
options("url_encoding", "a parameter twice", "GetPublic", wire=lambda t: t + "?v=1&v=2")
for name, respell in (("without its first slash", lambda t: t[1:]), ("not escaped", urllib.parse.unquote),
                      ("with + unescaped", lambda t: t.replace("%2B", "+")),
                      ("with %2F", lambda t: t.replace("/", "%2F")),
                      ("with ?versionId=", lambda t: t + "?versionId="), ("with two first slashes", lambda t: "/" + t)):
    for _ in range(3):
        habit("copy_source", name, "CopyFrom CopyPart", lambda r, s, f=respell: r.headers.update(
            {"x-amz-copy-source": f(r.headers["x-amz-copy-source"])}))

for region in ("", "auto", "minio", "eu-central-1", "US", "us_east 1"):
    options("signature", f"region {region!r}", "Put GetLink List CreateBucket GetSetting", region=region)
options("signature", "version 2", "Put Get Head Delete CopyTo ListBuckets", auth="v2")
values("signature", "headers", "Put Get DeleteMany", "x-amz-content-sha256", "UNSIGNED-PAYLOAD", None)
values("signature", "headers", "Put Get", "x-amz-security-token", "")
values("signature", "query", "GetLink", "X-Amz-Security-Token", "")
values("signature", "query", "GetLink", "X-Amz-Expires", "604800")
values("signature", "late", "GetPublic GetLink PutLink", "authorization", "Bearer of.the.application", "")
habit("signed_header_removed_by_proxy", "Content-Length: 0", "Get Head Delete",
      lambda r, s: (r.headers.update({"content-length": "0"}), setattr(r, "lost", ["content-length"])))
habit("signed_header_removed_by_proxy", "Expect", "Put UploadPart",
      lambda r, s: (r.headers.update(expect="100-continue"), setattr(r, "lost", ["expect"])))
options("framing", "no Content-Length and no body", "PutFolder CopyTo Upload CreateBucket", lost=["content-length"])
values("framing", "headers", "Put PutFolder Complete", "expect", "100-continue")
values("framing", "late", "GetPublic", "cookie", "a=" + "x" * 6000)
for name, value in (("x-amz-acl", "public-read"), ("x-amz-meta-owner", "anna"), ("x-amz-tagging", "a=b"),
                    ("x-amz-storage-class", "STANDARD"), ("x-amz-user-agent", "app/1"), ("content-type", "image/png"),
                    ("cache-control", "max-age=60")):
    values("unsigned_header", "late", "Put PutLink", name, value)
    values("header_in_query", "query", "PutLink Upload", name, value)
habit("unsigned_header", "x-amz-acl in the query and as a header", "PutLink", lambda r, s: r.__dict__.update(
    query={"x-amz-acl": "private"}, late={"x-amz-acl": "private"}))
habit("unsigned_header", "x-amz-meta-a in the query and as a header", "PutLink", lambda r, s: r.__dict__.update(
    query={"x-amz-meta-a": "1"}, late={"x-amz-meta-a": "1"}))
habit("unsigned_header", "unsigned x-amz-checksum-crc32", "PutLink",
      lambda r, s: setattr(r, "late", {"x-amz-checksum-crc32": crc32(r.body)}))
values("header_in_query", "query", "PutLink", "Content-Type", "image/png")
values("header_in_query", "query", "PutLink", "Content-Disposition", "attachment")
values("header_in_query", "query", "PutLink", "X-Amz-Meta-Name", "été")

habit("checksums", "CRC32", "Put UploadPart", lambda r, s: r.headers.update({"x-amz-checksum-crc32": crc32(r.body)}))
habit("checksums", "CRC32 of no bytes in a link", "PutLink UploadPart", lambda r,
      s: (setattr(r, "auth", "url"), r.query.update(
    {"x-amz-checksum-crc32": crc32(b""), "x-amz-sdk-checksum-algorithm": "CRC32"})))
values("checksums", "headers", "Put UploadPart DeleteMany", "x-amz-sdk-checksum-algorithm", "CRC32")
values("checksums", "headers", "Put Upload CopyTo", "x-amz-checksum-algorithm", "CRC32", "sha256")
values("checksums", "headers", READS, "x-amz-checksum-mode", "ENABLED")
values("checksums", "headers", DOCUMENTS, "content-md5", None)
values("checksums", "headers", "Get Delete CopyTo Upload Complete", "content-md5",
       b64(hashlib.md5(b"the file").digest()))

values("stored_headers", "headers", WRITES, "content-type", None, "png", "text/plain;charset=UTF-8",
       "application/x-www-form-urlencoded", "multipart/form-data; boundary=x")
values("content_type_by_extension", "headers", WRITES, "content-type", "")
values("stored_headers", "headers", WRITES, "content-encoding", "gzip", "", "utf-8", "aws-chunked", "gzip, br")
values("stored_headers", "headers", WRITES, "content-disposition", 'attachment; filename="été  1.pdf"')
values("stored_headers", "headers", WRITES, "expires", FUTURE, "0", "2100-01-01T00:00:00Z")
values("stored_headers", "headers", WRITES, "x-amz-storage-class", "STANDARD", "REDUCED_REDUNDANCY", "")
values("stored_headers", "headers", WRITES, "x-amz-acl", "public-read", "bucket-owner-full-control", "public", "")
values("stored_headers", "headers", WRITES, "x-amz-website-redirect-location", "/index.html", "")
values("stored_headers", "headers", WRITES, "x-amz-server-side-encryption", "")
values("metadata", "headers", WRITES, "x-amz-meta-name", "", "a  b", "报告.pdf", "%E6%8A%A5", "=?UTF-8?B?w6l0w6k=?=",
       '{"a": 1}', "x" * 1900)
values("metadata", "headers", WRITES, "x-amz-meta-file_name.v1", "a")
values("tags", "headers", "Put Upload", "x-amz-tagging", "a=b&c=d", "", "a", "a=", "a=b&", "a=b c", "a=b%2Fc%3Ad%40e",
       "a=1&a=2",
       "a=b%2Cc", "a=%C3%A9", "a=b=c")
values("copy_directives", "headers", "CopyTo", "x-amz-metadata-directive", "COPY", "REPLACE", "")
values("copy_directives", "headers", "CopyTo", "x-amz-tagging-directive", "COPY", "REPLACE", "")
values("copy_directives", "headers", "CopyTo", "x-amz-tagging", "a=b")
values("copy_directives", "headers", "CopyTo", "content-type", "image/png")
values("copy_directives", "headers", "CopyPart", "x-amz-copy-source-range", "bytes=0-9", "bytes=0-999999999", "")

values("ranges", "headers", READS, "range", "bytes=0-", "bytes=0-0", "bytes=-5", "bytes=5-999999999",
       "bytes=999999999-",
       "bytes=9-3", "bytes=0--1", "bytes=-0", "bytes=0-1,5-6", "0-9", "", "bytes=0-9223372036854775807")
values("ranges", "query", READS, "partNumber", "1", "0")
for name in ("if-match", "if-none-match"):
    values("conditions", "headers", READS + " Overwrite GetMissing", name, "ETAG", "MD5", '"other"', "*")
    values("conditions", "headers", "Put Complete", name, "*")
    values("empty_parameter", "headers", "Get Put Overwrite Delete", name, "")
    values("conditions", "headers", "CopyFrom", "x-amz-copy-source-" + name, "ETAG", "MD5", '"other"')
values("conditions", "headers", "Delete", "if-match", "ETAG", "*")
for name in ("if-modified-since", "if-unmodified-since"):
    values("conditions", "headers", READS, name, PAST, FUTURE, "0", "2018-01-01T00:00:00Z")
values("conditions", "headers", "Overwrite Delete", "if-unmodified-since", FUTURE)
values("response_headers", "query", "GetLink GetPublic Head", "response-content-disposition",
       'attachment; filename="é 1.pdf"')
values("response_headers", "query", "GetLink GetPublic", "response-content-type", "application/octet-stream", "")
values("response_headers", "query", "GetLink", "Response-Content-Disposition", "attachment")
values("response_headers", "query", "GetLink", "response-expires", "3600")
values("response_headers", "query", "PutLink", "response-content-type", "application/json")
values("cors", "late", "GetPublic GetLink PutLink", "origin", "http://app.test", "null")
values("cors", "headers", "Preflight", "access-control-request-headers", "content-type,x-amz-acl")

values("empty_parameter", "query", "Get Head Delete GetTags GetLink Put", "versionId", "")
values("empty_parameter", "query", LISTS, "max-keys", "")
values("empty_parameter", "query", LISTS, "encoding-type", "")
values("empty_parameter", "query", "List ListV2", "marker", "")
for name in ("start-after", "continuation-token", "fetch-owner"):
    values("empty_parameter", "query", "ListV2", name, "")
for name in ("key-marker", "version-id-marker", "upload-id-marker", "max-uploads"):
    values("empty_parameter", "query", "ListVersions ListUploads", name, "")
for name in ("part-number-marker", "max-parts"):
    values("empty_parameter", "query", "ListParts", name, "")
values("empty_parameter", "query", "PutLink Delete", "user", "")
rewrite("empty_parameter", "<VersionId/>", "DeleteMany", "</Key>", "</Key><VersionId></VersionId>")
values("versions", "query", "Get Head GetTags", "versionId", "null", "11111111-2222-4333-8444-555555555555")
values("versions", "query", "Delete", "versionId", "11111111-2222-4333-8444-555555555555")
values("lists", "query", LISTS, "max-keys", "0", "1", "100000", "2147483647", "9007199254740991")
values("lists", "query", LISTS, "delimiter", "", "-", "//")
values("lists", "query", "ListV2", "fetch-owner", "true", "True")
values("lists", "query", "List", "list-type", "1")
values("lists", "query", "List", "encoding-type", "URL")
values("lists", "query", "ListParts", "max-parts", "0", "10000")
values("lists", "query", "ListParts", "part-number-marker", "0")  # This MinIO crashes on a marker at the last part.
habit("lists", "start-after without list-type", "List", lambda r, s: r.query.update({"start-after": s.folder}))
for name in ("versioning", "acl", "cors", "lifecycle", "tagging", "encryption", "object-lock", "replication", "website",
             "notification", "logging", "accelerate", "requestPayment", "uploads"):
    options("bucket_settings", "?" + name, "GetSetting", query={name: ""})
for place in ("", "us-east-1", "eu-central-1", "minio"):
    for region in ("us-east-1", "auto"):
        options("bucket_settings", f"location {place!r} signed for {region}", "CreateBucket", region=region,
                body=xml("CreateBucketConfiguration", xml("LocationConstraint", place)))
values("bucket_settings", "headers", "CreateBucket", "x-amz-bucket-object-lock-enabled", "false", "True", "")
values("bucket_settings", "headers", "CreateBucket", "x-amz-acl", "public-read")

rewrite("xml", "a declaration after a line break", DOCUMENTS, "^", '\n  <?xml version="1.0" encoding="UTF-8"?>\n')
rewrite("xml", "a declaration of utf-16", DOCUMENTS, "^", '<?xml version="1.0" encoding="utf-16"?>')
rewrite("xml", "a byte order mark", DOCUMENTS, "^", "\ufeff")
rewrite("xml", "a namespace without its last slash", DOCUMENTS, ">", ' xmlns="http://s3.amazonaws.com/doc/2006-03-01">')
rewrite("xml", "another name for the root", "Complete DeleteMany", r"^<(\w+)>(.*)</\w+>$", r"<\1Request>\2</\1Request>")
rewrite("xml", "Size and LastModified in a part", "Complete", "</ETag>",
        "</ETag><Size>20</Size><LastModified>2026-01-01T00:00:00.000Z</LastModified>")
rewrite("xml", "empty checksums in a part", "Complete", "</ETag>",
        "</ETag><ChecksumCRC32></ChecksumCRC32><ChecksumSHA1/>")
rewrite("xml", "an ETag without quotes", "Complete", r'"(\w+)"', r"\1")
rewrite("xml", "an ETag in two pairs of quotes", "Complete", r'"\w+"', r'"\g<0>"')
rewrite("xml", "a comma after a part", "Complete", "</Part>", "</Part>,")
rewrite("xml", "Quiet True", "DeleteMany", "<Object>", "<Quiet>True</Quiet><Object>")
rewrite("xml", "no keys", "DeleteMany", "<Object>.*</Object>", "")
rewrite("xml", "a key twice", "DeleteMany", "<Object>.*</Object>", r"\g<0>\g<0>")
rewrite("xml", "an empty key beside it", "DeleteMany", "<Object>", "<Object><Key></Key></Object><Object>")
rewrite("xml", "no tags", "PutTags PutBucketTags", "<Tag>.*</Tag>", "")
rewrite("xml", "a tag without Value", "PutTags PutBucketTags", "<Value>.*</Value>", "")
for name, text in (("no filter", ""), ("an empty filter", "<Filter/>"), ("a bare prefix", xml("Prefix", "tmp/")),
                   ("an empty prefix beside the filter", "<Prefix/>" + FILTER),
                   ("And with one tag",
                    xml("Filter", xml("And", "<Prefix/>", xml("Tag", xml("Key", "a"), xml("Value", "b"))))),
                   ("empty And and Tag", xml("Filter", "<And/>", xml("Prefix", "tmp/"), "<Tag/>"))):
    rewrite("lifecycle", name, "PutLifecycle", FILTER, text)
for name, text in (("days, and markers false",
                    xml("Expiration", xml("Days", 30), xml("ExpiredObjectDeleteMarker", "false"))),
                   ("all versions", xml("Expiration", xml("Days", 30), xml("ExpiredObjectAllVersions", "true"))),
                   ("keep three versions", xml("NoncurrentVersionExpiration", xml("NewerNoncurrentVersions", 3))),
                   ("markers after days", xml("DelMarkerExpiration", xml("Days", 7))),
                   ("an empty abort", EXPIRATION + "<AbortIncompleteMultipartUpload/>"),
                   ("a date", xml("Expiration", xml("Date", "2100-01-01T00:00:00Z")))):
    rewrite("lifecycle", name, "PutLifecycle", EXPIRATION, text)
rewrite("lifecycle", "no id", "PutLifecycle", "<ID>old</ID>", "")

for name, value in (("Content-Type", "image/jpeg"), ("acl", "public-read"), ("success_action_status", "201"),
                    ("Cache-Control", "max-age=60"), ("Content-Disposition", "attachment"), ("x-amz-meta-name", "été"),
                    ("x-amz-tagging", "a=b"), ("x-amz-security-token", ""), ("utf8", "yes")):
    values("forms", "fields", "PostForm", name, value)
    options("forms", name + " outside the policy", "PostForm", options={"extra": {name: value}})
for _ in range(3):
    habit("content_type_by_extension", "no Content-Type field", "PostForm")
options("forms", "no file name", "PostForm", options={"name": ""})
options("forms", "no condition on the bucket", "PostForm", options={"conditions": [["starts-with", "$key", ""]]})
for text in ("%Y-%m-%dT%H:%M:%SZ", "%Y-%m-%dT%H:%M:%S.123456789Z", "%Y-%m-%dT%H:%M:%S+00:00"):
    options("forms", "expiration " + text, "PostForm", options={"expiration": text})
for condition in (["content-length-range", "1", "1000000"], ["content-length-range", 0, 1e6],
                  ["content-length-range", 0, 1 << 40],
                  ["starts-with", "$Content-Type", ""], ["starts-with", "$x-amz-meta-a", ""], ["eq", "$acl", ""]):
    habit("forms", json.dumps(condition), "PostForm", lambda r, s, c=condition: r.options.update(
        conditions=[{"bucket": s.bucket}, ["starts-with", "$key", ""], c]))
habit("forms", "${filename}", "PostForm", lambda r, s: r.fields.update(key=s.folder + "${filename}"))

values("minio_extensions", "query", "ListV2 ListVersions", "metadata", "true")
values("minio_extensions", "headers", "DeleteFolder DeleteFullBucket", "x-minio-force-delete", "true")
habit("minio_extensions", "an archive to extract", "Put", archive)
