"""sse.py: the headers of server-side encryption, and objects that are stored with them."""
import base64
import hashlib
import random

from forms import multipart, post
from uploads import Upload, code_of
from wire import expect

MARK = b"<-- a secret that is on no drive -->"
KIB, MIB = 1 << 10, 1 << 20
B = "vault"
S3 = {"x-amz-server-side-encryption": "AES256"}
KMS = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": "k2"}
RULE = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>{}" \
       "</ApplyServerSideEncryptionByDefault>" \
       "</Rule></ServerSideEncryptionConfiguration>"
AES = RULE.format("<SSEAlgorithm>AES256</SSEAlgorithm>")


def client_key(letter, prefix="x-amz-server-side-encryption-customer-"):
    key = letter.encode() * 32
    return {f"{prefix}algorithm": "AES256", f"{prefix}key": base64.b64encode(key).decode(),
            f"{prefix}key-MD5": base64.b64encode(hashlib.md5(key).digest()).decode()}


def source_key(letter):
    return client_key(letter, "x-amz-copy-source-server-side-encryption-customer-")


def of(size, mark=MARK):
    return (mark * (size // len(mark) + 1))[:size]


def says(answer, headers):
    """The answer's headers tell how the object is encrypted, and never with what."""
    for name, value in headers.items():
        if not name.endswith("-key"):
            assert answer.headers.get(name) == value, (name, answer.headers)
    assert "customer-key:" not in str(answer.headers).lower(), answer.headers


def stored(c):
    """{key: (bytes, headers that read it)}, written in every way there is."""
    out = {}

    def put(key, data, headers, read=None):
        a = expect(c.put(B, key, data, headers=headers), 200)
        says(a, headers)
        is_md5 = a.headers["ETag"] == f'"{hashlib.md5(data).hexdigest()}"'
        assert is_md5 == (headers == S3), (key, a.headers)
        out[key] = data, read or {}

    for name, headers, read in (("s3", S3, None), ("kms", KMS, None), ("client", client_key("a"), client_key("a"))):
        for size in (0, 1, 4000, 300 * KIB + 7, 5 * MIB + 3):
            put(f"{name}/{size}", of(size), headers, read)
    up = Upload(c, B, "parts", client_key("b"))
    for number in (1, 2):  # as different as their numbers, so that a part in a wrong place is seen
        expect(up.ask("PUT", f"partNumber={number}", of(5 * MIB, MARK + bytes([48 + number])), client_key("b")), 200)
        up.parts[number] = hashlib.md5(of(5 * MIB, MARK + bytes([48 + number]))).hexdigest()
    copied = up.copy(3, f"{B}/s3/4000", headers=client_key("b"), host=1)
    assert code_of(copied) is None, copied
    says(copied, client_key("b"))
    done = up.complete(headers=client_key("b"))
    assert code_of(done) is None, done
    says(done, client_key("b"))
    out["parts"] = b"".join(of(5 * MIB, MARK + bytes([48 + n])) for n in (1, 2)) + of(4000), client_key("b")
    fields = [("key", "form"), *KMS.items()]
    form = expect(post(c, multipart(fields, of(5000)), bucket=B, auth=True), 204)
    says(form, KMS)
    out["form"] = of(5000), {}
    return out


def reads(c, objects, hosts=(0, 1, 2)):
    dice = random.Random(str(hosts))
    for key, (data, headers) in objects.items():
        host = dice.choice(hosts)
        assert expect(c.get(B, key, headers=headers, host=host), 200).body == data, (key, host)
        expect(c.head(B, key, headers=headers, host=host), 200)
        if len(data) > 100:
            first = dice.randrange(len(data) - 50)
            last = min(len(data) - 1, first + dice.choice((1, 49, 70000, 2 * MIB)))
            got = expect(c.get(B, key, headers={**headers, "Range": f"bytes={first}-{last}"}, host=host), 206)
            assert got.body == data[first:last + 1], (key, first, last)


def blocking(kind, rule=AES):
    return rule.replace("</Rule>", f"<BlockedEncryptionTypes><EncryptionType>{kind}</EncryptionType>"
                                   "</BlockedEncryptionTypes></Rule>")
