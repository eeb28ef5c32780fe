"""test_s3_acls.py: every ACL, in buckets whose ownership controls allow them: canned ones, grants by header and
document, objects that belong to who wrote them; and `server.acls`, which allows them where there are no such
controls."""
import concurrent.futures
import itertools
import re
import xml.etree.ElementTree as ET

import pytest

from wire import expect, running

pytestmark = pytest.mark.seconds(25)

USERS = "http://acs.amazonaws.com/groups/global/"
GRANTS = (
    """<AccessControlPolicy><Owner><ID>{owner}</ID></Owner><AccessControlList>{grants}</AccessControlList></AccessControlPolicy>""")
GRANT = "<Grant><Grantee>{to}</Grantee><Permission>{permission}</Permission></Grant>"
turn = itertools.count()


def ask(c, method, path, body=None, status=200, code=None, user="ann", acl=None, headers=None, **kw):
    """One request by ann, or another user; each goes to another host than the one before."""
    headers = (headers or {}) | ({"x-amz-acl": acl} if acl else {})
    who = {"auth": False} if user is None else {"user": user}
    return expect(c.request(method, path, body, host=next(turn) % len(c.hosts), headers=headers, **who, **kw), status,
                  code)


def grants(answer):
    """(permission, to whom) of each: a canonical id, or the last word of a group's address"""
    root = ET.fromstring(re.sub(b' xmlns="[^"]*"', b"", answer.body))
    found = []
    for grant in root.iter("Grant"):
        to = grant.findtext("Grantee/ID") or grant.findtext("Grantee/URI").rpartition("/")[2]
        found.append((grant.findtext("Permission"), to))
    return found


def owner(answer):
    return ET.fromstring(re.sub(b' xmlns="[^"]*"', b"", answer.body)).findtext("Owner/ID")


def ids(c):
    """The canonical ids of ann and bob"""
    found = {}
    for user in ("ann", "bob"):
        found[user] = owner(ask(c, "GET", "/", user=user))
    return found


def made(c, name, ownership="ObjectWriter", **kw):
    ask(c, "PUT", f"/{name}", headers={"x-amz-object-ownership": ownership}, **kw)
    return f"/{name}"


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", users=("ann", "bob")) as c:
        yield c


def test_canned(c):
    """What each canned ACL of a bucket and of an object allows another user, and an anonymous client"""
    b = made(c, "canned", acl="public-read-write")
    who = ids(c)
    assert (grants(ask(c, "GET", f"{b}?acl"))
            == [("READ", "AllUsers"), ("WRITE", "AllUsers"), ("FULL_CONTROL", who["ann"])])
    ask(c, "PUT", f"{b}/free", b"x", user=None)
    ask(c, "GET", b, user=None)
    ask(c, "PUT", f"{b}?acl", acl="authenticated-read")
    ask(c, "GET", b, user=None, status=403, code="AccessDenied")
    ask(c, "GET", b, user="bob")
    ask(c, "PUT", f"{b}/no", b"x", user="bob", status=403, code="AccessDenied")
    for acl, bob, anonymous in (("private", 403, 403), ("public-read", 200, 200), ("authenticated-read", 200, 403)):
        ask(c, "PUT", f"{b}/key", b"x", acl=acl)
        ask(c, "GET", f"{b}/key", user="bob", status=bob)
        ask(c, "GET", f"{b}/key", user=None, status=anonymous)
    ask(c, "PUT", f"{b}/key", b"x", acl="log-delivery-write", status=400, code="AccessControlListNotSupported")
    ask(c, "PUT", f"{b}/key", b"x", acl="odd", status=400, code="InvalidArgument")


def test_granted(c):
    """Grants to one user, by header and by document, each with what it allows"""
    b, who = made(c, "granted"), ids(c)
    ask(c, "PUT", f"{b}/key", b"x", headers={"x-amz-grant-read": f'id="{who["bob"]}"'})
    assert grants(ask(c, "GET", f"{b}/key?acl")) == [("READ", who["bob"])]
    assert ask(c, "GET", f"{b}/key", user="bob").body == b"x"
    ask(c, "GET", f"{b}/key?acl", user="bob", status=403)
    ask(c, "GET", b, user="bob", status=403)
    mine = GRANT.format(to=f"<ID>{who['ann']}</ID>", permission="FULL_CONTROL")

    def put(path, permission, to=f"<ID>{who['bob']}</ID>", **kw):
        more = GRANT.format(to=to, permission=permission)
        ask(c, "PUT", f"{path}?acl", GRANTS.format(owner=who["ann"], grants=mine + more), **kw)

    put(f"{b}/key", "READ_ACP")
    ask(c, "GET", f"{b}/key", user="bob", status=403)
    ask(c, "GET", f"{b}/key?acl", user="bob")
    put(f"{b}/key", "WRITE_ACP")
    ask(c, "PUT", f"{b}/key?acl", user="bob", acl="public-read")
    ask(c, "GET", f"{b}/key", user=None)
    put(b, "WRITE")
    ask(c, "GET", b, user="bob", status=403)
    ask(c, "PUT", f"{b}/bobs", b"y", user="bob")
    ask(c, "DELETE", f"{b}/key", user="bob", status=204)
    for to, code in (("<ID>x</ID>", "InvalidArgument"), (f"<URI>{USERS}Some</URI>", "InvalidArgument"),
                     ("<URI/>", "InvalidArgument"),
                     ("<EmailAddress>no@body</EmailAddress>", "UnresolvableGrantByEmailAddress"),
                     ("<Name/>", "MalformedACLError")):
        put(b, "READ", to, status=400, code=code)
    put(b, "OWN", status=400, code="MalformedACLError")
    ask(c, "PUT", f"{b}?acl", GRANTS.format(owner=who["bob"], grants=mine), status=403, code="AccessDenied")
    ask(c, "PUT", f"{b}?acl", GRANTS.format(owner=who["ann"], grants=""))
    assert grants(ask(c, "GET", f"{b}?acl")) == []
    ask(c, "PUT", f"{b}/key", b"x", acl="private", headers={"x-amz-grant-read": f"id={who['bob']}"}, status=400,
        code="InvalidRequest")
    ask(c, "PUT", f"{b}?publicAccessBlock",
        "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>")
    put(b, "READ", f"<URI>{USERS}AuthenticatedUsers</URI>", status=403, code="AccessDenied")
    put(b, "READ")


def test_writers(c):
    """An object is its writer's: the bucket's owner may delete it, and read it where that was granted"""
    b, who = made(c, "writers", acl="public-read-write"), ids(c)
    ask(c, "PUT", f"{b}/key", b"x", user="bob", headers={"x-amz-tagging": "a=b"})
    a = ask(c, "GET", f"{b}/key?acl", user="bob")
    assert owner(a) == who["bob"] and grants(a) == [("FULL_CONTROL", who["bob"])]
    for path in ("", "?acl", "?tagging"):
        ask(c, "GET", f"{b}/key{path}", status=403, code="AccessDenied")
    ask(c, "PUT", f"{b}/key?acl", acl="public-read", status=403, code="AccessDenied")
    ask(c, "PUT", f"{b}/key?acl", user="bob", acl="bucket-owner-read")
    assert ask(c, "GET", f"{b}/key").body == b"x"
    assert owner(ask(c, "GET", f"{b}/key?acl", user="bob")) == who["bob"]
    ask(c, "PUT", f"{b}/key?tagging", "<Tagging><TagSet/></Tagging>", user="bob")
    ask(c, "GET", f"{b}/key")  # neither tags nor an ACL change whose it is, or what was granted
    ask(c, "PUT", f"{b}/key?acl", user="bob", acl="private")
    ask(c, "PUT", f"{b}/copy", headers={"x-amz-copy-source": f"{b}/key"}, status=403, code="AccessDenied")
    ask(c, "PUT", f"{b}?ownershipControls",
        "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>")
    ask(c, "PUT", f"{b}/given", b"x", user="bob", acl="bucket-owner-full-control")
    assert owner(ask(c, "GET", f"{b}/given?acl")) == who["ann"]
    ask(c, "GET", f"{b}/key", status=403)
    ask(c, "PUT", f"{b}?acl", acl="private")
    ask(c, "PUT", f"{b}?ownershipControls",
        "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>")
    assert ask(c, "GET", f"{b}/key").body == b"x"  # now everything is the bucket owner's
    ask(c, "GET", f"{b}/key", user="bob", status=403)
    ask(c, "PUT", f"{b}/key", b"x", acl="public-read", status=400, code="AccessControlListNotSupported")
    ask(c, "PUT", f"{b}/key", b"x", acl="bucket-owner-full-control")


def test_uploads(c):
    """The parts of another user's upload are that user's, and so is the object; many may set one ACL at once"""
    b, who = made(c, "uploads", acl="public-read-write"), ids(c)
    upload = re.search(b"<UploadId>(.*?)</UploadId>",
                       ask(c, "POST", f"{b}/key?uploads", user="bob").body).group(1).decode()
    assert owner(ask(c, "GET", f"{b}/key?uploadId={upload}", user="bob")) == who["bob"]
    tag = ask(c, "PUT", f"{b}/key?partNumber=1&uploadId={upload}", b"x", user="bob").headers["ETag"]
    parts = (f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{tag}</ETag></Part>"
             f"</CompleteMultipartUpload>")
    ask(c, "POST", f"{b}/key?uploadId={upload}", parts, user="bob")
    assert owner(ask(c, "GET", f"{b}/key?acl", user="bob")) == who["bob"]
    ask(c, "GET", f"{b}/key", status=403, code="AccessDenied")
    with concurrent.futures.ThreadPoolExecutor(30) as pool:
        for a in [pool.submit(ask, c, "PUT", f"{b}?acl", acl="public-read") for _ in range(30)]:
            a.result()


def test_versions(c):
    """An ACL is one version's: what is open now does not open what was shut"""
    b = made(c, "versions")
    ask(c, "PUT", f"{b}?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    old = ask(c, "PUT", f"{b}/key", b"old").headers["x-amz-version-id"]
    new = ask(c, "PUT", f"{b}/key", b"new", acl="public-read").headers["x-amz-version-id"]
    assert ask(c, "GET", f"{b}/key?versionId={new}", user=None).body == b"new"
    ask(c, "GET", f"{b}/key?versionId={old}", user=None, status=403, code="AccessDenied")
    assert len(grants(ask(c, "GET", f"{b}/key?acl&versionId={old}"))) == 1
    assert len(grants(ask(c, "GET", f"{b}/key?acl&versionId={new}"))) == 2
    ask(c, "PUT", f"{b}/key?acl&versionId={new}", acl="private")
    ask(c, "GET", f"{b}/key", user=None, status=403)
    ask(c, "PUT", f"{b}/key?acl&versionId={old}", acl="public-read")
    assert ask(c, "GET", f"{b}/key?versionId={old}", user=None).body == b"old"
    ask(c, "GET", f"{b}/key", user=None, status=403)


def test_again(c):
    """A bucket that is made again stays what it is: another ACL is refused, and so is a wrong expected owner"""
    b, who = made(c, "again"), ids(c)
    ask(c, "PUT", b)
    ask(c, "PUT", b, acl="private")
    ask(c, "PUT", b, acl="public-read", headers={"x-amz-object-ownership": "ObjectWriter"}, status=409,
        code="BucketAlreadyExists")
    ask(c, "GET", b, headers={"x-amz-expected-bucket-owner": who["ann"]})
    ask(c, "GET", b, headers={"x-amz-expected-bucket-owner": who["bob"]}, status=403, code="AccessDenied")
    ask(c, "PUT", f"{b}/key", b"x")
    source = {"x-amz-copy-source": f"{b}/key", "x-amz-source-expected-bucket-owner": who["ann"]}
    ask(c, "PUT", f"{b}/copy", headers=source)
    ask(c, "PUT", f"{b}/copy", headers=source | {"x-amz-source-expected-bucket-owner": who["bob"]}, status=403,
        code="AccessDenied")


def test_by_default():
    """server.acls: a bucket without ownership controls takes them all"""
    with running("1 host", users=("ann", "bob"), server="acls: true") as c:
        ask(c, "PUT", "/plain", acl="public-read-write")
        ask(c, "PUT", "/plain/key", b"x", user="bob")
        ask(c, "GET", "/plain/key", status=403)
