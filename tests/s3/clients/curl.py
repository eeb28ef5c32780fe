"""curl.py: curl with Signature V4 (`--aws-sigv4`), with `-u` alone, and with a signed URL."""
import hashlib
import re
import urllib.parse

from kit import Client, fetch, files_of, presign, same, same_files, same_trees

PART_BYTES = 8 << 20


class Curl(Client):
    tool = "/usr/bin/curl"

    def curl(self, method, path, *more, basic=False, good=(200, 204), query="", **kw):
        """One request by curl; returns (status, headers, body)."""
        kit = self.kit
        head, body = kit.dir / "head", kit.dir / "body"
        signing = [] if basic else ["--aws-sigv4", "aws:amz:us-east-1:s3"]
        payload = [] if basic else ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        verb = ["-I"] if method == "HEAD" else ["-X", method]
        url = f"{kit.endpoint}/{kit.bucket}{path}" + (f"?{query}" if query else "")
        kit.run(self.tool, "-sSg", *verb, *signing, *payload, "-u", f"{kit.user.access_key}:{kit.user.secret_key}",
                "-D", head, "-o", body, *more, url, **kw)
        text = head.read_bytes().decode("latin-1").strip().split("\r\n\r\n")[-1]  # behind a 100
        status = int(text.split()[1])
        headers = dict(line.lower().split(": ", 1) for line in text.splitlines()[1:] if ": " in line)
        content = body.read_bytes() if body.exists() and method != "HEAD" else b""
        assert good is None or status in good, f"{method} {path}?{query}: {status} {content[:300]!r}"
        return status, headers, content

    @staticmethod
    def key(name):
        return "/" + urllib.parse.quote(name, safe="/~")

    def bucket(self):
        self.curl("PUT", "")
        self.curl("HEAD", "")

    def objects(self):
        small = self.kit.file("small", 70_000)
        for basic in (False, True):
            self.curl("PUT", "/small", "-T", small, "-H", "Content-Type: text/x-kofn", "-H", "x-amz-meta-color: green",
                      basic=basic)
            _, headers, body = self.curl("GET", "/small", basic=basic)
            same(body, small.read_bytes())
            same(headers["content-type"], "text/x-kofn")
            same(headers["x-amz-meta-color"], "green")
            same(headers["etag"].strip('"'), hashlib.md5(body).hexdigest())
            same(self.curl("HEAD", "/small", basic=basic)[1]["content-length"], "70000")
            same(self.curl("GET", "/small", "-r", "100-199", basic=basic, good=(206,))[2], small.read_bytes()[100:200])
            assert b"<Key>small</Key>" in self.curl("GET", "", query="list-type=2", basic=basic)[2]
            self.curl("DELETE", "/small", basic=basic, good=(204,))
            self.curl("GET", "/small", basic=basic, good=(404,))
        # As typed, without a header about the payload: curl 7.88 signs the hash of nothing here.
        kit = self.kit
        kit.run(self.tool, "-fsS", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u",
                f"{kit.user.access_key}:{kit.user.secret_key}", "-T", small, f"{kit.endpoint}/{kit.bucket}/typed")
        same(self.curl("GET", "/typed")[2], small.read_bytes())

    def multipart(self):
        large = self.kit.large()
        upload = re.search(rb"<UploadId>(.*?)<", self.curl("POST", "/large", query="uploads=")[2]).group(1).decode()
        data, parts = large.read_bytes(), []
        for number, offset in enumerate(range(0, len(data), PART_BYTES), 1):
            piece = self.kit.dir / "part"
            piece.write_bytes(data[offset:offset + PART_BYTES])
            headers = self.curl("PUT", "/large", "-T", piece, query=f"partNumber={number}&uploadId={upload}")[1]
            parts.append(f"<Part><PartNumber>{number}</PartNumber><ETag>{headers['etag']}</ETag></Part>")
        body = f"<CompleteMultipartUpload>{''.join(parts)}</CompleteMultipartUpload>"
        answer = self.curl("POST", "/large", "--data-binary", body, query=f"uploadId={upload}")[2]
        assert b"CompleteMultipartUploadResult" in answer, answer
        (self.kit.dir / "back").write_bytes(self.curl("GET", "/large")[2])
        same_files(large, self.kit.dir / "back")

    def sync(self):
        tree, back = self.kit.tree(), self.kit.fresh("back-tree")
        for name in files_of(tree):
            self.curl("PUT", self.key("tree/" + name), "-T", tree / name)
        listed = self.curl("GET", "", query="encoding-type=url&list-type=2&prefix=tree%2F")[2].decode()
        for key in re.findall(r"<Key>(.*?)</Key>", listed):
            name = urllib.parse.unquote(key).removeprefix("tree/")
            (back / name).parent.mkdir(parents=True, exist_ok=True)
            (back / name).write_bytes(self.curl("GET", self.key("tree/" + name))[2])
        same_trees(tree, back)

    def presign(self):
        kit = self.kit
        status, _, body = fetch(presign(kit, "PUT", "signed +%.txt"), "PUT", b"by a URL")
        assert status == 200, (status, body)
        same(kit.run(self.tool, "-fsS", presign(kit, "GET", "signed +%.txt")).out, "by a URL")
        status, _, body = fetch(presign(kit, "GET", "signed +%.txt").replace("signed", "signee"))
        assert status == 403 and b"SignatureDoesNotMatch" in body, (status, body)

    def conditional(self):
        small = self.kit.file("small", 70_000)
        self.curl("PUT", "/once", "-T", small, "-H", "If-None-Match: *")
        _, _, body = self.curl("PUT", "/once", "-T", small, "-H", "If-None-Match: *", good=(412,))
        assert b"PreconditionFailed" in body
        etag = self.curl("HEAD", "/once")[1]["etag"]
        self.curl("PUT", "/once", "-T", small, "-H", f"If-Match: {etag}")
        self.curl("PUT", "/once", "-T", small, "-H", 'If-Match: "0123456789abcdef0123456789abcdef"', good=(412,))
        self.curl("GET", "/once", "-H", f"If-None-Match: {etag}", good=(304,))

    def copy(self):
        bucket = self.kit.bucket
        answer = self.curl("PUT", "/copy", "-H", f"x-amz-copy-source: /{bucket}/once")[2]
        assert b"CopyObjectResult" in answer, answer
        same(self.curl("GET", "/copy")[2], (self.kit.dir / "small").read_bytes())

    def delete_many(self):
        keys = re.findall(rb"<Key>(.*?)</Key>", self.curl("GET", "", query="list-type=2")[2])
        body = b"<Delete>" + b"".join(b"<Object><Key>" + k + b"</Key></Object>" for k in keys) + b"</Delete>"
        answer = self.curl("POST", "", "--data-binary", "@-", query="delete=", data=body)[2]
        assert answer.count(b"<Deleted>") == len(keys), answer[:400]
        assert b"<Key>" not in self.curl("GET", "", query="list-type=2")[2]

    def remove(self):
        self.curl("DELETE", "", good=(204,))
        self.curl("HEAD", "", good=(404,))


CLIENT = Curl
