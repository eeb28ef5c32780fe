"""test_s3_auth_headers.py: headers that clients sign in different ways, or add to a presigned URL."""
import base64

import pytest

from sign import Signed
from wire import Wire, expect, running


@pytest.fixture(scope="module")
def c():
    with running("1 host") as c:
        c.make_bucket("box")
        expect(c.put("box", "k", b"data"), 200)
        yield c


def once(request):
    with Wire(request.port) as w:
        return request.send(w)


def test_white_space_in_a_header(c):
    """Clients collapse only blanks, also tabs, or all of Unicode's white space; the value is stored as sent"""
    sent = "\u2003a\t  b\u00a0\u3000\u00e0\u0085".encode().decode("latin-1")
    for signed, status in (("\u2003a\t b\u00a0\u3000\u00e0\u0085", 200), ("\u2003a b\u00a0\u3000\u00e0\u0085", 200),
                           ("a b \u00e0", 200), ("ab \u00e0", 403)):
        for how in (Signed.sign, Signed.presign):
            r = Signed(c, "PUT", "/box/spaces", headers={"content-disposition": sent})
            r.spell = lambda value, signed=signed: signed if value == sent else value
            expect(once(how(r)), status)
    assert c.head("box", "spaces").headers["Content-Disposition"] == sent


def test_site_credentials_beside_a_url(c):
    """Only the URL's signature counts, even if the header has a valid key"""
    root = base64.b64encode(f"{c.access_key}:{c.secret_key}".encode()).decode()
    for how in (Signed.presign, Signed.sign_v2):
        for header, secret, status in (("Basic c2l0ZTp3b3Jk", c.secret_key, 200), ("Bearer x", c.secret_key, 200),
                                       (f"Basic {root}", "wrong", 403), ("AWS a:b", c.secret_key, 400)):
            r = Signed(c, "GET", "/box/k")
            r.secret = secret
            how(r, 600).headers["authorization"] = header
            expect(once(r), status)
