"""habit_operations.py: the operations of the differential test of behaviour. Each returns what a client would see."""
import contextlib
import hashlib
import html
import random
import re
import urllib.parse

from habit_requests import Request, xml
from sign import quote

HEADERS = re.compile(r"etag|content-(type|length|range|encoding|disposition|language)|cache-control|expires|"
                     r"last-modified|accept-ranges|x-amz-(meta-.*|tagging-count|storage-class|mp-parts-count)")
ALWAYS = re.compile(r"etag|x-amz-(version-id|delete-marker|checksum-(crc|sha).*)|"
                    r"access-control-allow-(origin|credentials)")
OPAQUE = re.compile(r"(?i)last-?modified|version-?id|uploadid|token|Initiated|CreationDate|"
                    r"/ID$|DisplayName|Next.*Marker")
LISTED = ("Contents/Key", "CommonPrefixes/Prefix", "Version/Key", "DeleteMarker/Key", "Error/Code", "Part/PartNumber",
          "TagSet/Tag/Key")


def seen(answer, of_object=False):
    """The fields of an answer that clients read. Of ids and dates, only their presence counts."""
    got = {"status": "success" if answer.ok and not of_object else str(answer)}
    if not answer.ok:
        return {**got, "message": answer.one("Message")}
    got.update((k, v) for k, v in answer.headers.items() if ALWAYS.fullmatch(k) or of_object and HEADERS.fullmatch(k))
    if of_object:
        got["body"] = hashlib.md5(answer.body).hexdigest()
    else:
        decode = urllib.parse.unquote_plus if answer.one("EncodingType") else str
        got.update((k, list(map(decode, v))) for k, v in answer.fields.items() if any(v))
        got.update((k, got.get(k, [])) for k in LISTED)
        for k in got:
            if k.startswith(("TagSet", "Deleted")):
                got[k] = sorted(set(got[k]))
            if k.endswith("/UserTags"):
                got[k] = [sorted(urllib.parse.parse_qsl(tags, keep_blank_values=True)) for tags in got[k]]
    if "Location" in got:
        got["Location"] = urllib.parse.unquote(re.sub(r":\d+", "", got["Location"][0], count=1))
    return {k: "present" if OPAQUE.search(k) else v for k, v in got.items()}


FOLDERS = ("docs/", "docs/2026/", "img/", "img-old/", "my files/", "day=01/", "10:00+02:00/", "größe/", "图片/")
NAMES = ("a.txt", "b.json", "c.png", "report (1).pdf", "a+b.csv", "50%.txt", "q&a.html", "urn:oid:7", ".keep",
         "été.jpg",
         "x,y;z.bin", "it's~#1?.txt", "[v2]@home!.gz", "_SUCCESS")
OPERATIONS = {}


class Step:
    """One operation at one store. Both stores get the same random numbers."""

    def __init__(self, store, bucket, objects, habit, seed):
        self.store, self.bucket, self.habit, self.rng = store, bucket, habit, random.Random(seed)
        self.pick = self.rng.choice
        self.old = self.pick(sorted(k for k in objects if "/" in k[:-1] and k[-1] != "/" and objects[k][1] != "0"))
        self.folder, self.etag = self.old[:self.old.rindex("/") + 1], objects[self.old][0]
        self.new = self.pick([f + n for f in FOLDERS for n in NAMES if f + n != self.old])
        self.data, self.shown = self.rng.randbytes(self.pick((20, 300, 5000, 140000))), ""

    def spell(self, key):
        self.shown = repr(self.habit.spell(key))
        return self.habit.spell(key)

    def plain(self, *args, **more):
        return self.store.ask(*args, **{"bucket": self.bucket, **more})

    def ask(self, *args, **more):
        request = Request(*args, **{"bucket": self.bucket, **more})
        self.habit.change(request, self)
        return self.store.deliver(request)

    def stored(self, answer, key):
        """The answer to a write, and what a reader then gets under the key's clean spelling."""
        got = seen(answer)
        if answer.ok:
            got.update(("then " + k, v) for k, v in seen(self.plain("GET", key), True).items() if k != "message")
            tags = self.plain("GET", key, {"tagging": ""})
            got["then tags"] = sorted(zip(tags.all("TagSet/Tag/Key"), tags.all("TagSet/Tag/Value"), strict=True))
        return got

    def source(self, key):
        return {"x-amz-copy-source": f"/{self.bucket}/{quote(key, '/')}"}


def operation(function):
    OPERATIONS[function.__name__.title().replace("_", "")] = function
    return function


def tagging(**tags):
    return xml("Tagging", xml("TagSet", *(xml("Tag", xml("Key", k), xml("Value", v)) for k, v in tags.items())))


def upload(s, key, stage):
    """An upload in parts. The habit changes the requests of one stage."""
    create, part, complete = (s.ask if stage == name else s.plain for name in ("create", "part", "complete"))
    answer = create("POST", key, {"uploads": ""}, {"content-type": "video/mp4"})
    if not answer.ok:
        return seen(answer)
    name, parts = {"uploadId": answer.one("UploadId")}, []
    for number, data in enumerate([bytes(5 << 20)] * (s.rng.random() < 0.03) + [s.data], 1):
        answer = part("PUT", key, {**name, "partNumber": number}, body=data)
        parts.append(xml("Part", xml("PartNumber", number), xml("ETag", answer.headers.get("etag"))))
    if answer.ok:
        answer = complete("POST", key, name, body=xml("CompleteMultipartUpload", *parts))
    if not answer.ok:
        s.plain("DELETE", key, name)
    return {"elements": sorted(answer.fields), **s.stored(answer, s.new)}  # minio-java rejects unknown elements.


@contextlib.contextmanager
def open_upload(s):
    name = {"uploadId": s.plain("POST", s.new, {"uploads": ""}).one("UploadId")}
    s.plain("PUT", s.new, {**name, "partNumber": 1}, body=s.data)
    yield name
    s.plain("DELETE", s.new, name)


def listing(s, **query):
    query = {**query, **s.pick(({}, {"delimiter": "/"})), **s.pick(({}, {"encoding-type": "url"}))}
    return seen(s.ask("GET", query=query))


def setting(s, name, document):
    answer = s.ask("PUT", query={name: ""}, body=document)
    got = seen(s.plain("GET", query={name: ""}) if answer.ok else answer)
    if answer.ok and name in ("lifecycle", "tagging"):
        s.plain("DELETE", query={name: ""})
    return got


OPERATIONS.update(
    Put=lambda s: s.stored(s.ask("PUT", s.spell(s.new), headers={"content-type": "text/plain"}, body=s.data), s.new),
    Overwrite=lambda s: s.stored(s.ask("PUT", s.spell(s.old), body=s.data), s.old),
    PutFolder=lambda s: s.stored(s.ask("PUT", s.spell(s.folder + "new/")), s.folder + "new/"),
    Get=lambda s: seen(s.ask("GET", s.spell(s.old)), True),
    Head=lambda s: seen(s.ask("HEAD", s.spell(s.old)), True),
    GetMissing=lambda s: seen(s.ask("GET", s.spell(s.folder + "missing")), True),
    HeadFolder=lambda s: seen(s.ask("HEAD", s.spell(s.folder)), True),
    GetPublic=lambda s: seen(s.ask("GET", s.spell(s.old), auth=None), True),
    GetLink=lambda s: seen(s.ask("GET", s.spell(s.old), auth="url"), True),
    PutLink=lambda s: s.stored(s.ask("PUT", s.spell(s.new), body=s.data, auth="url"), s.new),
    Delete=lambda s: s.stored(s.ask("DELETE", s.spell(s.old)), s.old),
    DeleteMissing=lambda s: seen(s.ask("DELETE", s.spell(s.folder + "missing"))),
    DeleteFolder=lambda s: seen(s.ask("DELETE", s.spell(s.folder))),
    DeleteMany=lambda s: s.stored(s.ask("POST", query={"delete": ""}, body=xml(
        "Delete", xml("Object", xml("Key", html.escape(s.spell(s.old)))))), s.old),
    CopyTo=lambda s: s.stored(s.ask("PUT", s.spell(s.new), headers=s.source(s.old)), s.new),
    CopyFrom=lambda s: s.stored(s.ask("PUT", s.new, headers=s.source(s.spell(s.old))), s.new),
    CopyInPlace=lambda s: s.stored(s.ask("PUT", s.old, headers={
        **s.source(s.old), "x-amz-metadata-directive": "REPLACE", "x-amz-meta-mtime": "17"}), s.old),
    PutTags=lambda s: s.stored(s.ask("PUT", s.spell(s.old), {"tagging": ""}, body=tagging(state="done")), s.old),
    GetTags=lambda s: seen(s.ask("GET", s.spell(s.old), {"tagging": ""})),
    GetAcl=lambda s: seen(s.ask("GET", s.spell(s.old), {"acl": ""})),
    PutAcl=lambda s: seen(s.ask("PUT", s.old, {"acl": ""}, {"x-amz-acl": "private"})),
    GetAttributes=lambda s: seen(s.ask("GET", s.spell(s.old), {"attributes": ""},
                                       {"x-amz-object-attributes": "ETag,ObjectSize,StorageClass"})),
    Upload=lambda s: upload(s, s.spell(s.new), "create"),
    UploadPart=lambda s: upload(s, s.new, "part"),
    Complete=lambda s: upload(s, s.new, "complete"),
    List=lambda s: listing(s, prefix=s.spell(s.folder)),
    ListV2=lambda s: listing(s, prefix=s.spell(s.folder), **{"list-type": 2}),
    ListKey=lambda s: listing(s, prefix=s.spell(s.old), **{"list-type": 2}),
    ListTop=lambda s: listing(s, prefix=s.spell(""), **s.pick(({}, {"list-type": 2}))),
    ListAfter=lambda s: listing(s, **s.pick(({"marker": s.spell(s.old)},
                                             {"start-after": s.spell(s.old), "list-type": 2}))),
    ListVersions=lambda s: listing(s, prefix=s.spell(s.old), versions=""),
    ListBuckets=lambda s: {"status": str(a := s.ask("GET", bucket="")),
                           "named": s.bucket in a.all("Buckets/Bucket/Name")},
    HeadBucket=lambda s: seen(s.ask("HEAD")),
    GetSetting=lambda s: seen(s.ask("GET", query={"location": ""})),
    CreateAgain=lambda s: seen(s.ask("PUT")),
    PutLifecycle=lambda s: setting(s, "lifecycle", xml("LifecycleConfiguration", xml(
        "Rule", xml("ID", "old"), xml("Status", "Enabled"), FILTER, EXPIRATION))),
    PutBucketTags=lambda s: setting(s, "tagging", tagging(state="done")),
    PutNoEvents=lambda s: setting(s, "notification", xml("NotificationConfiguration")),
    Preflight=lambda s: seen(s.ask("OPTIONS", s.spell(s.new), auth=None, headers={
        "origin": "http://app.test", "access-control-request-method": "PUT"})))
FILTER, EXPIRATION = xml("Filter", xml("Prefix", "tmp/")), xml("Expiration", xml("Days", 30))


@operation
def post_form(s):
    args = Request("POST", fields={"key": s.spell(s.new)}, options={})
    s.habit.change(args, s)
    return s.stored(s.store.form(s.bucket, args.fields, s.data, **args.options), s.new)


@operation
def list_pages(s):
    query, names = {"max-keys": s.pick((1, 2, 5)), "prefix": s.pick(("", s.folder)), "delimiter": s.pick(("", "/"))}, []
    query.update(s.pick(({}, {"list-type": 2})))
    for _ in range(200):
        page = s.ask("GET", query=query)
        names += page.all("Contents/Key") + page.all("CommonPrefixes/Prefix")
        if page.one("IsTruncated") != "true":
            break
        query.update({"continuation-token": page.one("NextContinuationToken")} if "list-type" in query else
                     {"marker": page.one("NextMarker") or names[-1]})
    return {"status": str(page), "names": sorted(names)}


@operation
def list_parts(s):
    with open_upload(s) as name:
        return seen(s.ask("GET", s.spell(s.new), name))


@operation
def list_uploads(s):
    with open_upload(s):
        return seen(s.ask("GET", query={"uploads": "", "prefix": s.spell(s.new)}))


@operation
def copy_part(s):
    with open_upload(s) as name:
        return seen(s.ask("PUT", s.new, {**name, "partNumber": 2}, s.source(s.spell(s.old))))


@operation
def abort_again(s):
    with open_upload(s) as name:
        pass
    return seen(s.ask("DELETE", s.new, name))


@operation
def older_version(s):
    version = s.plain("HEAD", s.old).headers.get("x-amz-version-id", "null")
    s.plain("PUT", s.old, body=s.data)
    return s.stored(s.ask(s.pick(("HEAD", "DELETE")), s.spell(s.old), {"versionId": version}), s.old)


@operation
def create_bucket(s):
    name = f"new-{s.rng.getrandbits(32)}"
    got = seen(s.ask("PUT", bucket=name))
    got["then location"] = s.plain("GET", query={"location": ""}, bucket=name).status
    s.plain("DELETE", bucket=name)
    return got


@operation
def delete_full_bucket(s):
    name = f"full-{s.rng.getrandbits(32)}"
    s.plain("PUT", bucket=name), s.plain("PUT", "a", bucket=name)
    return seen(s.ask("DELETE", bucket=name))
