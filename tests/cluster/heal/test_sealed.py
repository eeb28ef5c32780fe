"""test_sealed.py: what is changed on the drives of an encrypted object is never an answer, even if every CRC fits."""
import base64
import hashlib
import random
import re

import pytest

from forging import HEADER, POLYNOMIAL, UNIT, forge
from rescue_bed import Rescue
from sse import KMS, S3, client_key, source_key
from uploads import Upload, code_of
from wire import eventually, expect, running, xml_of

pytestmark = pytest.mark.slow

B = "vault"
DATA = random.Random(1).randbytes(100_000)
KINDS = (("s3", S3, {}), ("kms", KMS, {}), ("client", client_key("a"), client_key("a")))


def chunks(c, data_id):
    """The six files of a blob, by slot."""
    def whole():
        found = [p for d in c.hosts[0].drives for p in d.rglob(f"*{data_id[4:]}*") if p.parent.name != "tmp"]
        return len(found) == 6 and sorted(found, key=lambda p: p.read_bytes()[32])
    return eventually("six chunks", whole)


def files_of(c, key):
    slots = c.hosts[0].admin_json(f"/admin/v1/where?bucket={B}&key={key}")["slots"]
    return chunks(c, next(s["rows"][0]["data_id"] for s in slots if s.get("rows")))


def failures(c):
    metrics = c.hosts[0].request_admin("GET", "/metrics")[1]
    return int(re.findall(rb"^kofn_unit_crc_failures_total (\d+)", metrics, re.M)[0])


@pytest.fixture(scope="module")
def c():
    with running("1 host", drives_per_host=6, pools=[("default", "4+2", f", stripe_unit: {UNIT}")],
                 settings="inline_max: 0\nappend_max: 0", cipher_keys=("k1", "k2")) as c:
        c.make_bucket(B)
        yield c


def test_erasures(c):
    """Forged data and parity are erasures for a GET, a range and a copy, and one too many is an error"""
    for name, headers, read in KINDS:
        for how, slots in (("get", (0, 4)), ("range", (0, 2)), ("copy", (1, 3)), ("lost", (0, 1, 5))):
            key, before = f"{name}-{how}", failures(c)
            c.put_whole(B, key, DATA, headers=headers)
            for slot in slots:
                forge(files_of(c, key)[slot], 20 + slot)
            if how == "lost":
                expect(c.get(B, key, headers=read), 503)
            elif how == "range":
                assert expect(c.get(B, key, headers={"Range": "bytes=10-29", **read}), 206).body == DATA[10:30]
            elif how == "copy":
                source = {"x-amz-copy-source": f"{B}/{key}", **(source_key("a") if read else {})}
                assert code_of(c.put(B, f"{key}2", b"", headers=source)) is None
                assert expect(c.get(B, f"{key}2"), 200).body == DATA
            else:
                assert expect(c.get(B, key, headers=read), 200).body == DATA
            assert failures(c) > before, key


def test_parts(c):
    """So are forged chunks of a part and of the list of parts"""
    for name, headers, read in KINDS:
        for query in ("", "?partNumber=1"):
            up, before = Upload(c, B, f"{name}-parts{len(query)}", headers), failures(c)
            up.put(3, DATA, read)
            assert code_of(up.complete()) is None
            manifest = files_of(c, up.key)
            forge(chunks(c, manifest[0].read_bytes()[HEADER + 15:HEADER + 31].hex())[1])
            forge(manifest[0])
            forge(manifest[4], 21)
            assert c.request("GET", f"/{B}/{up.key}{query}", headers=read).body == DATA
            assert failures(c) >= before + 2
        empty = Upload(c, B, f"{name}-empty", headers)
        empty.put(1, b"", read)
        assert code_of(empty.complete()) is None
        assert expect(c.get(B, empty.key, headers=read), 200).body == b""


@pytest.mark.after("test_erasures", "test_parts")
def test_rows(c):
    """An attribute that is changed in every index opens nothing"""
    def changed(m):  # Adding the CRC's polynomial leaves the CRC as it is.
        return (int.from_bytes(m[0], "little") ^ (POLYNOMIAL << 1 | 1)).to_bytes(5, "little")
    host = c.hosts[0]
    host.kill(15)
    for path in (p for d in host.drives for p in d.rglob("*.mdb")):
        path.write_bytes(re.sub(rb"(?<=sealed )[0-9a-f]{5}", changed, path.read_bytes()))
    c.start()
    for name, _, read in KINDS:
        for key in (f"{name}-get", f"{name}-parts0", f"{name}-empty"):
            assert b"fail authentication" in expect(c.get(B, key, headers=read), 500).body
            expect(c.head(B, key, headers=read), 500)
    assert "metadata was changed" in host.log_text()


@pytest.mark.parametrize("algorithm", ["sha256", "sha512"])  # A manifest has no room for the second.
def test_digests(algorithm):
    """Clients get the true ETags and checksums, no drive has them, and a missing key does not destroy them"""
    header, with_sums = f"x-amz-checksum-{algorithm}", {"x-amz-checksum-mode": "ENABLED"}
    tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
    md5, checksum = hashlib.md5(b"4711"), base64.b64encode(hashlib.new(algorithm, b"4711").digest()).decode()
    composite = base64.b64encode(hashlib.new(algorithm, base64.b64decode(checksum)).digest()).decode() + "-1"
    of_parts = hashlib.md5(md5.digest()).hexdigest() + "-1"
    longest = "~!" + md5.hexdigest() * 3 + "~" * 30
    long_etag = {"x-kofn-import-time": "2020-01-01T00:00:00Z", "x-kofn-import-etag": longest}

    def listed():
        return {item.findtext("Key"): item.findtext("ETag").strip('"')
                for item in xml_of(expect(c.request("GET", f"/{B}"), 200)).iter("Contents")}

    def upload(name, how, read):
        up = Upload(c, B, f"{name}-parts", how | {"x-amz-checksum-algorithm": algorithm.upper()})
        up.put(1, b"4711", read | {header: checksum})
        return up

    def listing(up):
        return up.listing(more=f"<Checksum{algorithm.upper()}>{checksum}</Checksum{algorithm.upper()}>")

    def complete(up, read):
        assert all(text.encode() in up.ask("GET", headers=read).body for text in (md5.hexdigest(), checksum))
        for _ in range(2):
            assert of_parts.encode() in up.complete(body=listing(up)).body

    def start(*cipher_keys):
        c.cipher_keys = cipher_keys
        c.write_config(c.hosts[0])
        c.start()

    with running("1 host", drives_per_host=1, pool="1+0") as c:
        c.make_bucket(B)
        clear = expect(c.put(B, "clear", b"other"), 200).headers["ETag"].strip('"')
        c.stop()
        start("k1", "k2")
        uploads = {}
        for name, how, read in KINDS:
            etag = expect(c.put(B, name, b"4711", headers=how | {header: checksum}), 200).headers["ETag"]
            expect(c.put(B, name, b"4711", headers=how | {header: checksum, "If-Match": etag}), 200)
            expect(c.request("PUT", f"/{B}/{name}?tagging", tags), 200)
            uploads[name] = upload(name, how, read)
            complete(uploads[name], read)
            expect(c.put(B, f"long-{name}", b"4711", headers=how | long_etag | {header: checksum}), 200)
        up = upload("long", S3, {})
        assert code_of(up.complete(body=listing(up), headers=long_etag)) is None
        expect(c.request("PUT", f"/{B}/long-parts?tagging", tags), 200)
        expect(c.put(B, "rekeyed", b"", headers=client_key("b") | source_key("a") | {
            "x-amz-copy-source": f"{B}/client"}), 200)
        expect(c.put(B, "copy", b"", headers={"x-amz-copy-source": f"{B}/s3-parts"}), 200)
        for size in 86, 87:
            expect(c.put(B, f"{size}", b"", headers=S3 | long_etag | {"x-kofn-import-etag": longest[:size]}), 200)
        etags = listed()
        assert [etags[key] for key in ("86", "87", "long-client")] == [longest[:86], longest[:87], longest]
        assert etags["s3"] == etags["copy"] == md5.hexdigest() and etags["kms-parts"] == of_parts
        c.stop()
        drive = c.hosts[0].drives[0]
        stored = b"".join(path.read_bytes() for path in drive.rglob("*") if path.is_file())
        assert clear.encode() in stored and md5.digest() not in stored
        assert not [text for text in (md5.hexdigest(), of_parts, checksum[:40], checksum[-40:], composite)
                    if text.encode() in stored]
        lines = Rescue([drive], "--prefix", "s3", "--key-file", c.cipher_key("k1")).lines
        assert {(line["etag"], line["data"]) for line in lines} == {(md5.hexdigest(), b"4711"), (of_parts, b"4711")}

        start()
        complete(upload("keyless", *KINDS[2][1:]), client_key("a"))
        etags["keyless-parts"] = of_parts
        assert code_of(uploads["s3"].complete(body=listing(uploads["s3"]))) == "ServiceUnavailable"
        expect(c.put(B, "s3", b"other", headers={"If-Match": etags["s3"]}), 503)
        expect(c.request("DELETE", f"/{B}/s3?versionId=null", headers={"If-Match": etags["s3"]}), 503)
        expect(c.get(B, "client-parts", headers=client_key("a") | {"If-Match": of_parts}), 503)
        expect(c.put(B, "x", b"", headers=source_key("a") | {
            "x-amz-copy-source": f"{B}/client-parts", "x-amz-copy-source-if-match": of_parts}), 503)
        assert c.get(B, "client-parts", headers=client_key("a") | with_sums).body == b"4711"
        without = listed()
        assert without.keys() == etags.keys() and (without["clear"], without["client"]) == (clear, etags["client"])
        for key, wanted in ("client", checksum), ("keyless-parts", composite):
            got = expect(c.get(B, key, headers=client_key("a") | with_sums | {"If-Match": etags[key]}), 200)
            assert (got.body, got.headers[header]) == (b"4711", wanted)
        for key in "client", "client-parts", "s3", "long-s3":
            expect(c.request("PUT", f"/{B}/{key}?tagging", tags), 200)
        c.stop()

        start("k2", "k1")
        assert listed() == etags
        assert c.get(B, "rekeyed", headers=client_key("b") | with_sums).headers[header] == checksum
        for name, _, read in *KINDS, ("parts?partNumber=1", S3, {}):
            got = c.request("GET", f"/{B}/long-{name}", headers=read | with_sums).headers
            assert (got["ETag"], got[header]) == (f'"{longest}"', checksum) and "x-amz-checksum-key" not in got
        for name, _, read in KINDS:
            for path, wanted in (("", checksum), ("-parts", composite), ("-parts?partNumber=1", checksum)):
                assert c.request("GET", f"/{B}/{name}{path}", headers=read | with_sums).headers[header] == wanted
