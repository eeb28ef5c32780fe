"""test_encryption.py: encryption at rest on three hosts: no plain byte of what was asked to be encrypted stands on a
drive, the right key reads it from any host and with one killed, and every other way to ask is refused."""
import contextlib
import hashlib

import pytest

from forms import multipart, post
from program import kofn
from sse import AES, KIB, KMS, MARK, MIB, RULE, S3, B, blocking, client_key, of, reads, says, source_key, stored
from uploads import Upload, code_of
from wire import eventually, expect, running, xml_of

CLEAR = b"<-- in clear: the search finds it -->"


def on_drives(c, mark):
    """Files of the drives that hold the text."""
    found = []
    for h in c.hosts:
        for path in (p for d in h.drives for p in d.rglob("*") if p.is_file()):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:  # The host may have deleted it since.
                left = b""
                while piece := f.read(8 * MIB):
                    if mark in left + piece:
                        found.append(path)
                        break
                    left = piece[-len(mark):]
    return found


@pytest.fixture(scope="module")
def c():
    with running("3 hosts", cipher_keys=("k1", "k2")) as c:
        yield c


def test_nothing_in_clear(c):
    """Inline, large, in parts, of a form, copied, by the bucket's rule: no plain byte on any drive; a killed host
    changes nothing"""
    c.make_bucket(B)
    expect(c.request("PUT", f"/{B}?policy",
                     '{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", '
                     f'"Resource": "arn:aws:s3:::{B}/form"}}]}}'), 204)
    objects = stored(c)
    open_upload = Upload(c, B, "open", S3)
    says(open_upload.began, S3)
    says(open_upload.put(1, of(6 * MIB)), S3)
    open_upload.put(2, of(2000))
    says(expect(c.put(B, "default", of(300 * KIB), headers={"x-amz-meta-clear": CLEAR.decode()}), 200), S3)
    # What was encrypted stays so where a copy says nothing, and where a client changes its tags.
    says(expect(c.request("PUT", f"/{B}/copy", headers={"x-amz-copy-source": f"{B}/kms/4000"}), 200), S3)
    objects["copy"] = of(4000), {}
    expect(c.request("PUT", f"/{B}/copy?tagging",
                     "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"), 200)
    expect(c.request("PUT", f"/{B}?encryption", AES), 200)
    says(expect(c.put(B, "by rule", of(4000)), 200), S3)
    objects["by rule"] = of(4000), {}
    reads(c, objects)
    c.wait_whole()
    assert len({p.parents[0] for p in on_drives(c, CLEAR)}) >= 2, "the search is no good"
    assert not (found := on_drives(c, MARK)), found
    c.hosts[2].kill()
    reads(c, objects, (0, 1))
    c.hosts[2].start()
    c.wait_ready()
    reads(c, objects, (2,))
    assert open_upload.complete().status == 200
    assert expect(c.get(B, "open", host=1), 200).body == of(6 * MIB) + of(2000)
    expect(c.request("DELETE", f"/{B}?encryption"), 204)
    assert "x-kofn-encrypted-by-default" in expect(c.put(B, "again", b"x"), 200).headers


@pytest.mark.after("test_nothing_in_clear")
def test_no_digest_unasked(c):
    """SSE-C and SSE-KMS objects get no default CRC, from which a reader of the drives could compute short contents"""
    for headers, read in ((S3, {}), (KMS, {}), (client_key("a"), client_key("a"))):
        expect(c.put(B, "pin", b"pin=4711", headers=headers), 200)
        source = {"x-amz-copy-source": f"/{B}/pin", **(source_key("a") if read else {})}
        expect(c.put(B, "pin-copy", b"", headers=headers | source), 200)
        up = Upload(c, B, "pin-parts", headers)
        up.put(1, b"pin=4711", read)
        assert code_of(up.complete()) is None
        for key in ("pin", "pin-copy", "pin-parts"):
            a = expect(c.head(B, key, headers={"x-amz-checksum-mode": "ENABLED", **read}), 200)
            assert ("x-amz-checksum-crc64nvme" in a.headers) == (headers is S3), (key, headers)


@pytest.mark.after("test_nothing_in_clear")
def test_empty_key(c):
    """An empty key of the client, as an unset variable gives it, stores nothing in clear"""
    expect(c.put(B, "unset", MARK, headers=dict.fromkeys(client_key("a"), "")), 400)
    expect(c.get(B, "unset"), 404)


@pytest.mark.after("test_nothing_in_clear")
def test_wrong_ways(c):
    """A wrong key, none, half of it, one too many: S3's error, and nothing is stored or read"""
    a, b = client_key("a"), client_key("b")
    expect(c.put(B, "mine", b"mine", headers=a), 200)
    for headers in ({}, b, {**a, "x-amz-server-side-encryption": "AES256"}):
        code = "InvalidArgument" if len(headers) == 4 else "InvalidRequest"
        expect(c.get(B, "mine", headers=headers), 400, code)
        assert c.head(B, "mine", headers=headers).status == 400
    expect(c.get(B, "s3/4000", headers=a), 400, "InvalidRequest")
    expect(c.request("GET", f"/{B}/mine?attributes", headers={"x-amz-object-attributes": "ETag"}), 400,
           "InvalidRequest")
    expect(c.request("GET", f"/{B}/mine?attributes", headers={"x-amz-object-attributes": "ETag", **a}), 200)
    half = dict(list(a.items())[:2])
    for headers, code in ((half, "InvalidArgument"), ({**a, **S3}, "InvalidArgument"),
                          ({**KMS, "x-amz-server-side-encryption-aws-kms-key-id": "k3"}, "KMS.NotFoundException"),
                          ({**a, list(b)[2]: list(b.values())[2]}, "InvalidArgument"),
                          ({**a, list(a)[0]: "AES128"}, "InvalidEncryptionAlgorithmError")):
        refused = expect(c.put(B, "refused", b"x", headers=headers), 400)
        assert f"<Code>{code}</Code>".encode() in refused.body, refused.body
    expect(c.get(B, "refused"), 404, "NoSuchKey")
    for headers in ({}, source_key("b"), a):
        refused = c.request("PUT", f"/{B}/refused", headers={"x-amz-copy-source": f"{B}/mine", **headers})
        assert (refused.status, code_of(refused)) == (400, "InvalidRequest"), refused
    expect(c.put(B, "in-place", b"x", headers=a), 200)  # Dropping the client's key is a change.
    for letter, status in (("b", 400), ("a", 200)):
        expect(c.put(B, "in-place", b"", headers={"x-amz-copy-source": f"{B}/in-place", **source_key(letter)}), status)
    assert expect(c.get(B, "in-place"), 200).body == b"x"
    up = Upload(c, B, "refused", a)
    for headers in ({}, b):
        expect(up.ask("PUT", "partNumber=1", b"x", headers), 400, "InvalidRequest")
        refused = up.copy(1, f"{B}/s3/4000", headers=headers)
        assert (refused.status, code_of(refused)) == (400, "InvalidRequest"), refused
    expect(up.ask("PUT", "partNumber=1", b"x", a), 200)
    up.parts[1] = hashlib.md5(b"x").hexdigest()
    assert code_of(up.complete(headers=b)) == "InvalidRequest"
    expect(c.get(B, "refused", headers=a), 404, "NoSuchKey")
    assert code_of(up.complete()) is None  # parts keep their data: older clients send no key here
    assert expect(c.get(B, "refused", headers=a), 200).body == b"x"
    for body, code in (("<x/>", "MalformedXML"),
                       (RULE.format("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>k3</KMSMasterKeyID>"),
                        "KMS.NotFoundException")):
        assert f"<Code>{code}</Code>".encode() in expect(c.request("PUT", f"/{B}?encryption", body), 400).body
    expect(c.request("GET", f"/{B}?encryption"), 404, "ServerSideEncryptionConfigurationNotFoundError")


@pytest.mark.after("test_nothing_in_clear")
def test_policies(c):
    """A policy that forbids a kind of encryption sees it in the fields of a form, too"""
    deny = '{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", ' \
           '"Resource": "arn:aws:s3:::%s/*", ' \
           '"Condition": {"Null": {"s3:x-amz-server-side-encryption-customer-algorithm": "false"}}}, ' \
           '{"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", ' \
           '"Resource": "arn:aws:s3:::%s/*"}]}' % (B, B)
    expect(c.request("PUT", f"/{B}?policy", deny), 204)
    expect(c.put(B, "p", b"x", headers=client_key("a")), 403, "AccessDenied")
    expect(post(c, multipart([("key", "p"), *client_key("a").items()]), bucket=B), 403, "AccessDenied")
    expect(post(c, multipart([("key", "p")]), bucket=B), 204)
    # What counts is what is obeyed: a form's fields, whatever its headers claim.
    must = '{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": ["s3:PutObject", "s3:PutObjectTagging"], ' \
           '"Resource": "arn:aws:s3:::%s/*", "Condition": ' \
           '{"StringEquals": {"s3:x-amz-server-side-encryption": "AES256", "s3:x-amz-acl": "private", ' \
           '"s3:RequestObjectTag/a": "b"}}}]}' % B
    expect(c.request("PUT", f"/{B}?policy", must), 204)
    claims = {**S3, "x-amz-acl": "private", "x-amz-tagging": "a=b"}
    fields = [("key", "p"), *S3.items(), ("acl", "private"),
              ("tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")]
    expect(post(c, multipart(fields), bucket=B), 204)
    for i in range(1, len(fields)):
        expect(post(c, multipart(fields[:i] + fields[i + 1:]), bucket=B, headers=claims), 403, "AccessDenied")
    expect(c.request("DELETE", f"/{B}?policy"), 204)


NO_DEFAULT = "<ServerSideEncryptionConfiguration><Rule></Rule></ServerSideEncryptionConfiguration>"


@pytest.mark.after("test_nothing_in_clear")
def test_versions(c):
    """Each version has its own key and its own tags beside it"""
    expect(c.request("PUT", f"/{B}?versioning",
                     "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
    kinds = (("first", KMS, {}), ("second", client_key("a"), client_key("a")), ("third", {}, {}))
    ids = [expect(c.put(B, "v", of(300 * KIB, text.encode()), headers=h), 200).headers["x-amz-version-id"]
           for text, h, _ in kinds]
    tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
    for version, (text, _, read) in zip(ids, kinds, strict=True):
        expect(c.request("PUT", f"/{B}/v?tagging&versionId={version}", tags), 200)
        got = expect(c.request("GET", f"/{B}/v?versionId={version}", headers=read, host=1), 200)
        assert got.body == of(300 * KIB, text.encode()) and got.headers["x-amz-tagging-count"] == "1", \
            (text, got.headers)


def test_key_id_in_minios_form(c):
    name, arn = "x-amz-server-side-encryption-aws-kms-key-id", "arn:aws:kms:"
    c.make_bucket("arns")
    asked = {**KMS, name: arn + "k2"}
    says(expect(c.put("arns", "k", b"x", headers=asked), 200), KMS)
    says(expect(post(c, multipart([("key", "form"), *asked.items()], b"x"), bucket="arns", auth=True), 204), KMS)
    rule = RULE.format("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>{}</KMSMasterKeyID>")
    for wrong in (arn, arn + "k9", arn + arn + "k2"):
        for answer in (c.put("arns", "k", b"x", headers={**KMS, name: wrong}),
                       c.request("PUT", "/arns?encryption", rule.format(wrong))):
            assert b"KMS.NotFoundException" in expect(answer, 400).body
    expect(c.request("PUT", "/arns?encryption", rule.format(arn + "k2")), 200)
    says(expect(c.put("arns", "k", b"x"), 200), KMS)


@pytest.mark.parametrize(("keys", "default"), [((), False), (("k1",), False), (("k1",), True)])
def test_blocks_sse_c(work, keys, default):
    """The rule goes through the catalog, and then refuses every write with a client's key, but no read"""
    with running("1 host", cipher_keys=keys) as c:
        key = client_key("a")
        c.make_bucket(B)
        expect(c.put(B, "old", b"x", headers=key), 200)
        begun = Upload(c, B, "parts", key)
        expect(c.request("PUT", f"/{B}?encryption", blocking("SSE-C", AES if default else NO_DEFAULT)), 200)
        shown = c.request("GET", f"/{B}?encryption").body
        (work / "catalog").write_text(kofn(c, "catalog", "export").stdout)
        expect(c.request("DELETE", f"/{B}?encryption"), 204)
        kofn(c, "catalog", "apply", work / "catalog")
        assert c.request("GET", f"/{B}?encryption").body == shown and b">SSE-C<" in shown
        copy = {"x-amz-copy-source": f"{B}/old", **source_key("a")}
        for answer in (c.put(B, "k", b"x", headers=key), c.put(B, "k", b"", headers=copy | key),
                       c.request("POST", f"/{B}/k?uploads", headers=key), begun.ask("PUT", "partNumber=1", b"x", key),
                       begun.ask("PUT", "partNumber=1", b"", copy | key),
                       post(c, multipart([("key", "k"), *key.items()], b"x"), bucket=B, auth=True)):
            assert b"SSE-C" in expect(answer, 403, "AccessDenied").body
        assert c.get(B, "old", headers=key).body == b"x"
        expect(c.put(B, "k", b"", headers=copy), 200)
        assert ("x-amz-server-side-encryption" in expect(c.put(B, "k", b"x"), 200).headers) == bool(keys)


def test_blocks_nothing(c):
    """BlockedEncryptionTypes NONE is taken and shown again, with or without a default"""
    c.make_bucket("unblocked")
    expect(c.request("PUT", "/unblocked?encryption", blocking("ALL")), 400, "MalformedXML")
    for rule in (NO_DEFAULT, AES):
        expect(c.request("PUT", "/unblocked?encryption", blocking("NONE", rule)), 200)
        shown = xml_of(c.request("GET", "/unblocked?encryption"))
        assert shown.findtext("Rule/BlockedEncryptionTypes/EncryptionType") == "NONE"
        assert expect(c.put("unblocked", "k", b"x"), 200).headers["x-amz-server-side-encryption"] == "AES256"


@pytest.mark.after("test_nothing_in_clear")
def test_keys_change(c):
    """A new first key: old objects are read, new ones get it, a copy onto itself moves to it; a host that lacks a key
    says so"""
    for h in c.hosts:
        h.kill(15)
    c.cipher_keys = ("k3", "k2", "k1")
    for h in c.hosts:
        c.write_config(h)
        h.start()
    c.wait_ready()
    assert expect(c.get(B, "s3/4000"), 200).body == of(4000)
    expect(c.put(B, "new", of(4000), headers=S3), 200)
    assert code_of(c.request("PUT", f"/{B}/s3/4000", headers={"x-amz-copy-source": f"{B}/s3/4000", **S3})) is None
    c.cipher_keys = ("k3",)
    lacks = c.hosts[1]
    lacks.kill(15)
    c.write_config(lacks)
    lacks.start()
    c.wait_ready()
    for key in ("new", "s3/4000"):
        assert expect(c.get(B, key, host=1), 200).body == of(4000), key
    refused = expect(c.get(B, "s3/1", host=1), 503, "ServiceUnavailable")
    assert b"lacks the key" in refused.body, refused.body
    eventually("its line", lambda: 'key="k1"' in lacks.log_text() and "encryption.keys" in lacks.log_text())
    assert expect(c.get(B, "s3/1", host=0), 200).body == of(1)


def test_without_keys():
    """Without keys of the server nothing is stored that was asked to be encrypted with them; a client's key works"""
    with running("1 host") as c:
        c.make_bucket(B)
        for headers in (S3, KMS):
            assert b"encryption.keys" in expect(c.put(B, "x", b"x", headers=headers), 501, "NotImplemented").body
        assert b"encryption.keys" in expect(c.request("PUT", f"/{B}?encryption", AES), 501, "NotImplemented").body
        expect(c.request("PUT", f"/{B}?encryption", blocking("NONE", NO_DEFAULT)), 200)
        expect(c.request("GET", f"/{B}?encryption"), 404)
        expect(c.get(B, "x"), 404, "NoSuchKey")
        expect(c.put(B, "x", b"x", headers=client_key("a")), 200)
        assert expect(c.get(B, "x", headers=client_key("a")), 200).body == b"x"
