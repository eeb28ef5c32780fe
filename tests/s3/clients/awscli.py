"""awscli.py: the AWS command line, version 2.9 as Debian packages it: `aws s3` and `aws s3api`."""
import json

from kit import WITH_ENCRYPTION, Client, fetch, files_of, same, same_files, same_trees


class AwsCli(Client):
    tool = "/usr/bin/aws"
    steps = WITH_ENCRYPTION

    def aws(self, *arguments, **kw):
        return self.kit.run(self.tool, "--endpoint-url", self.kit.endpoint, *arguments, **kw).out

    def s3(self, *arguments, **kw):
        return self.aws("s3", *arguments, **kw)

    def api(self, command, *arguments, **kw):
        out = self.aws("s3api", command, "--bucket", self.kit.bucket, *arguments, **kw)
        return json.loads(out) if out.strip().startswith("{") else out

    @property
    def url(self):
        return f"s3://{self.kit.bucket}"

    def bucket(self):
        self.s3("mb", self.url)
        assert self.kit.bucket in self.s3("ls")
        self.api("head-bucket")
        self.api("get-bucket-location")

    def objects(self):
        small, back = self.kit.file("small", 70_000), self.kit.dir / "back"
        self.api("put-object", "--key", "small", "--body", small, "--content-type", "text/x-kofn", "--metadata",
                 "color=green")
        head = self.api("head-object", "--key", "small")
        same(head["ContentLength"], 70_000), same(head["ContentType"],
                                                  "text/x-kofn"), same(head["Metadata"], {"color": "green"})
        self.api("get-object", "--key", "small", back)
        same_files(small, back)
        self.api("get-object", "--key", "small", "--range", "bytes=100-199", back)
        same(back.read_bytes(), small.read_bytes()[100:200])
        same([o["Key"] for o in self.api("list-objects-v2")["Contents"]], ["small"])
        self.api("delete-object", "--key", "small")
        self.api("head-object", "--key", "small", good=(254, 255))
        self.api("put-object", "--key", "sum", "--body", small, "--checksum-algorithm", "SHA256")
        assert "ChecksumSHA256" in self.api("head-object", "--key", "sum", "--checksum-mode", "ENABLED")

    def multipart(self):
        large, back = self.kit.large(), self.kit.dir / "large.back"
        self.s3("cp", large, f"{self.url}/large", "--no-progress")
        self.s3("cp", f"{self.url}/large", back, "--no-progress")
        same_files(large, back)
        self.kit.run("sh", "-c",
                     f"'{self.tool}' --endpoint-url {self.kit.endpoint} s3 cp - {self.url}/piped <'{large}'")
        same(self.api("head-object", "--key", "piped")["ContentLength"], large.stat().st_size)

    def encrypted(self):
        key, back = self.kit.file("client.key", 32), self.kit.dir / "back"
        client = ("--sse-c", "AES256", "--sse-c-key", f"fileb://{key}")
        for write, read in ((("--sse", "AES256"), ()),
                            (("--sse", "aws:kms", "--sse-kms-key-id", self.kit.cluster.cipher_keys[-1]), ()),
                            (client, client)):
            for path in self.kit.two_sizes():
                self.s3("cp", path, f"{self.url}/secret", "--no-progress", *write)
                self.s3("cp", f"{self.url}/secret", back, "--no-progress", *read)
                same_files(path, back)
        self.s3("cp", f"{self.url}/secret", back, "--no-progress", good=(1,))  # without the key
        source = ("--sse-c-copy-source", "AES256", "--sse-c-copy-source-key", f"fileb://{key}")
        self.s3("cp", f"{self.url}/secret", f"{self.url}/opened", "--no-progress", "--sse", "AES256", *source)
        self.s3("cp", f"{self.url}/opened", back, "--no-progress")
        same_files(path, back)

    def sync(self):
        tree, back = self.kit.tree(), self.kit.fresh("back-tree")
        sent = self.s3("sync", tree, f"{self.url}/tree", "--no-progress")
        same(sent.count("upload:"), len(files_of(tree)))
        same(self.s3("sync", tree, f"{self.url}/tree", "--no-progress"), "")
        self.s3("sync", f"{self.url}/tree", back, "--no-progress")
        same_trees(tree, back)
        same(self.s3("sync", f"{self.url}/tree", back, "--no-progress"), "")
        (tree / "plain.txt").unlink()
        assert "delete:" in self.s3("sync", tree, f"{self.url}/tree", "--delete", "--no-progress")

    def presign(self):
        self.s3("cp", self.kit.file("small", 70_000), f"{self.url}/signed +%.txt", "--no-progress")
        url = self.s3("presign", f"{self.url}/signed +%.txt", "--expires-in", "60").strip()
        status, _, body = fetch(url)
        assert status == 200, (status, body[:300])
        same(body, self.kit.file("small", 0).read_bytes())
        assert fetch(url[:-4] + "0000")[0] == 403

    def conditional(self):
        back = self.kit.dir / "back"
        etag = self.api("put-object", "--key", "cond", "--body", self.kit.file("small", 70_000))["ETag"]
        self.api("get-object", "--key", "cond", "--if-match", etag, back)
        done = self.kit.run(self.tool, "--endpoint-url", self.kit.endpoint, "s3api", "get-object", "--bucket",
                            self.kit.bucket, "--key", "cond", "--if-match", '"0"', back, good=(254, 255))
        assert "PreconditionFailed" in done.err, done.err
        done = self.kit.run(self.tool, "--endpoint-url", self.kit.endpoint, "s3api", "get-object", "--bucket",
                            self.kit.bucket, "--key", "cond", "--if-none-match", etag, back, good=(254, 255))
        assert "304" in done.err, done.err

    def copy(self):
        back = self.kit.dir / "back"
        self.s3("cp", f"{self.url}/cond", f"{self.url}/copied", "--no-progress")
        self.s3("cp", f"{self.url}/copied", back, "--no-progress")
        same_files(self.kit.file("small", 70_000), back)
        self.s3("cp", f"{self.url}/large", f"{self.url}/large.copy", "--no-progress")  # by UploadPartCopy
        same(self.api("head-object", "--key", "large.copy")["ContentLength"], self.kit.large().stat().st_size)
        self.s3("mv", f"{self.url}/copied", f"{self.url}/moved", "--no-progress")
        self.api("head-object", "--key", "copied", good=(254, 255))

    def delete_many(self):
        keys = [o["Key"] for o in self.api("list-objects-v2", "--prefix", "tree/")["Contents"]]
        request = self.kit.dir / "delete.json"
        request.write_text(json.dumps({"Objects": [{"Key": k} for k in keys]}))
        same(len(self.api("delete-objects", "--delete", f"file://{request}")["Deleted"]), len(keys))
        self.s3("rm", self.url, "--recursive", "--quiet")
        assert "Contents" not in self.api("list-objects-v2")

    def remove(self):
        self.s3("rb", self.url)
        self.api("head-bucket", good=(254, 255))


CLIENT = AwsCli
