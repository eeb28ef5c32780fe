"""uploads.py: multipart uploads, part by part."""
import hashlib
import random

from wire import expect, xml_of

MIB = 1 << 20
PART = 5 * MIB
BIG = [random.Random(i).randbytes(PART) for i in range(3)]


class Upload:
    def __init__(self, c, bucket, key, headers=None, **kw):
        self.c, self.bucket, self.key, self.kw = c, bucket, key, kw
        self.began = expect(c.request("POST", self.path("uploads"), b"", headers=headers or {}, **kw), 200)
        doc = xml_of(self.began)
        assert (doc.tag, doc.findtext("Bucket"), doc.findtext("Key")) == ("InitiateMultipartUploadResult", bucket, key)
        self.id, self.parts = doc.findtext("UploadId"), {}

    def path(self, query):
        return f"{self.c.path(self.bucket, self.key)}?{query}"

    def ask(self, method, query="", body=None, headers=None, **kw):
        query = f"{query}&uploadId={self.id}" if query else f"uploadId={self.id}"
        return self.c.request(method, self.path(query), body, headers=headers or {}, **{**self.kw, **kw})

    def put(self, number, data, headers=None, **kw):
        """A part that must be taken."""
        a = expect(self.ask("PUT", f"partNumber={number}", data, headers, **kw), 200)
        self.parts[number] = a.headers["ETag"]
        assert a.headers["ETag"] == f'"{hashlib.md5(data).hexdigest()}"', a.headers
        return a

    def copy(self, number, source, span=None, headers=None, **kw):
        headers = {"x-amz-copy-source": source, **(headers or {}),
                   **({"x-amz-copy-source-range": span} if span else {})}
        a = self.ask("PUT", f"partNumber={number}", b"", headers, **kw)
        if a.status == 200 and b"<CopyPartResult" in a.body:
            self.parts[number] = xml_of(a).findtext("ETag")
        return a

    def listing(self, numbers=None, more=""):
        parts = [(n, self.parts[n]) for n in (sorted(self.parts) if numbers is None else numbers)]
        return "<CompleteMultipartUpload>" + "".join(
            f"<Part><PartNumber>{n}</PartNumber><ETag>{etag}</ETag>{more}</Part>"
            for n, etag in parts) + "</CompleteMultipartUpload>"

    def complete(self, numbers=None, headers=None, body=None, **kw):
        return self.ask("POST", "", self.listing(numbers) if body is None else body, headers, timeout=120, **kw)

    def abort(self, **kw):
        return self.ask("DELETE", **kw)


def code_of(answer):
    """Of an answer that may have begun as 200."""
    return answer.code() if answer.status != 200 or b"<Error>" in answer.body else None
