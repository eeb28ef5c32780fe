"""madmin.py: a client of MinIO's admin API, for tests that must run without mc.

Its ciphers come from the two libraries that the program itself needs."""
import ctypes
import hashlib
import json
import os

from sign import Signed

ARGON2ID_AES, ARGON2ID_CHACHA, PBKDF2_AES = range(3)
FRAGMENT, TAG = 16384, 16
GET_TAG, SET_TAG = 0x10, 0x11
crypto, argon2 = ctypes.CDLL("libcrypto.so.3"), ctypes.CDLL("libargon2.so.1")
for function in crypto.EVP_CIPHER_CTX_new, crypto.EVP_aes_256_gcm, crypto.EVP_chacha20_poly1305:
    function.restype = ctypes.c_void_p


def derive(secret, salt, suite):
    if suite == PBKDF2_AES:
        return hashlib.pbkdf2_hmac("sha256", secret, salt, 8192)
    key, size = ctypes.create_string_buffer(32), ctypes.c_size_t
    assert argon2.argon2id_hash_raw(1, 65536, 4, secret, size(len(secret)), salt, size(32), key, size(32)) == 0
    return key.raw


def aead(suite, key, nonce, associated, text, tag=None):
    """Encrypts and appends the tag, or with `tag` decrypts."""
    cipher = crypto.EVP_chacha20_poly1305() if suite == ARGON2ID_CHACHA else crypto.EVP_aes_256_gcm()
    evp, size = ctypes.c_void_p(crypto.EVP_CIPHER_CTX_new()), ctypes.byref(ctypes.c_int())
    out, made = ctypes.create_string_buffer(len(text)), ctypes.create_string_buffer(TAG)
    assert crypto.EVP_CipherInit_ex(evp, ctypes.c_void_p(cipher), None, key, nonce, tag is None)
    assert not associated or crypto.EVP_CipherUpdate(evp, None, size, associated, len(associated))
    assert not text or crypto.EVP_CipherUpdate(evp, out, size, text, len(text))
    assert tag is None or crypto.EVP_CIPHER_CTX_ctrl(evp, SET_TAG, TAG, tag)
    assert crypto.EVP_CipherFinal_ex(evp, made, size), "the answer does not decrypt"
    assert tag or crypto.EVP_CIPHER_CTX_ctrl(evp, GET_TAG, TAG, made)
    crypto.EVP_CIPHER_CTX_free(evp)
    return out.raw if tag else out.raw + made.raw


def fragments(secret, head, text, opens):
    suite, nonce, step = head[32], head[33:], FRAGMENT + TAG * opens
    key = derive(secret.encode(), head[:32], suite)
    first = aead(suite, key, nonce + bytes(4), b"", b"")
    for number, at in enumerate(range(0, len(text), step), 1):
        part, last = text[at:at + step], b"\x80" if at + step >= len(text) else b"\0"
        yield aead(suite, key, nonce + number.to_bytes(4, "little"), last + first,
                   *((part[:-TAG], part[-TAG:]) if opens else (part,)))


def encrypt(secret, doc, suite=PBKDF2_AES):
    head = os.urandom(32) + bytes([suite]) + os.urandom(8)
    return head + b"".join(fragments(secret, head, json.dumps(doc).encode(), opens=False))


def decrypt(secret, envelope):
    return json.loads(b"".join(fragments(secret, envelope[:41], envelope[41:], opens=True)))


class Admin:
    """Signs as mc does, with a key pair or else as root."""

    def __init__(self, c, access_key=None, secret=None, host=0):
        self.c, self.host = c, host
        self.access_key, self.secret = access_key or c.access_key, secret or c.secret_key

    def send(self, method, path, body=b"", query=(), region="us-east-1"):
        signed = Signed(self.c, method, path, query, body=body, host=self.host)
        signed.access, signed.secret, signed.region = self.access_key, self.secret, region
        return self.c.request(method, signed.target, body, signed.sign().headers, host=self.host, auth=False)

    def ask(self, method, name, body=b"", /, sealed=None, suite=PBKDF2_AES, **query):
        """Returns the answer's document, None for an empty one, or the code of an error."""
        if sealed is not None:
            body = encrypt(self.secret, sealed, suite)
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.answer = answer = self.send(method, "/minio/admin/v3/" + name, body, query.items(), region="")
        if answer.status >= 400:
            return answer.code() or json.loads(answer.body)["Code"]
        try:
            return json.loads(answer.body or "null")
        except ValueError:
            return decrypt(self.secret, answer.body)
