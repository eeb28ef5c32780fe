"""s3cmd.py: s3cmd 2.3 as Debian packages it, path style."""
from kit import WITH_ENCRYPTION, Client, fetch, files_of, same, same_files, same_trees


class S3cmd(Client):
    tool = "/usr/bin/s3cmd"
    steps = WITH_ENCRYPTION
    cannot = {"conditional": "s3cmd sends no conditions"}

    def s3(self, *arguments, **kw):
        config = self.kit.dir / "s3cfg"
        if not config.exists():
            user, address = self.kit.user, self.kit.address
            lines = ["[default]", f"access_key = {user.access_key}", f"secret_key = {user.secret_key}",
                     f"host_base = {address}",
                     f"host_bucket = {address}", "use_https = False", "bucket_location = us-east-1",
                     "multipart_chunk_size_mb = 15",
                     "progress_meter = False", "encoding = UTF-8", "check_ssl_certificate = False"]
            config.write_text("\n".join(lines) + "\n")
        return self.kit.run(self.tool, "-c", config, *arguments, **kw).out

    @property
    def url(self):
        return f"s3://{self.kit.bucket}"

    def bucket(self):
        self.s3("mb", self.url)
        assert self.url in self.s3("ls")
        assert "Location" in self.s3("info", self.url)

    def objects(self):
        small, back = self.kit.file("small", 70_000), self.kit.dir / "back"
        self.s3("put", "--mime-type=text/x-kofn", "--add-header=x-amz-meta-color:green", small, f"{self.url}/small")
        self.s3("get", "--force", f"{self.url}/small", back)
        same_files(small, back)
        info = self.s3("info", f"{self.url}/small")
        assert "70000" in info and "text/x-kofn" in info, info
        assert f"{self.url}/small" in self.s3("ls", self.url)
        self.s3("modify", "--add-header=x-amz-meta-color:red", f"{self.url}/small")
        self.s3("get", "--force", f"{self.url}/small", back)
        same_files(small, back)
        self.s3("del", f"{self.url}/small")
        assert f"{self.url}/small" not in self.s3("ls", self.url)

    def multipart(self):
        large, back = self.kit.large(), self.kit.dir / "large.back"
        self.s3("put", large, f"{self.url}/large")
        self.s3("get", "--force", f"{self.url}/large", back)
        same_files(large, back)
        self.s3("put", "-", f"{self.url}/piped", data=b"by a pipe")
        self.s3("get", "--force", f"{self.url}/piped", back)
        same(back.read_bytes(), b"by a pipe")

    def encrypted(self):
        back = self.kit.dir / "back"
        for option in ("--server-side-encryption",
                       f"--server-side-encryption-kms-id={self.kit.cluster.cipher_keys[-1]}"):
            for path in self.kit.two_sizes():
                done = self.kit.run(self.tool, "-c", self.kit.dir / "s3cfg", "put", option, path, f"{self.url}/secret")
                assert "don't match" not in done.err, done.err  # it compares ETags with MD5s where they are some
                self.s3("get", "--force", f"{self.url}/secret", back)
                same_files(path, back)

    def sync(self):
        tree, back = self.kit.tree(), self.kit.fresh("back-tree")
        sent = self.s3("sync", f"{tree}/", f"{self.url}/tree/")
        same(sent.count("upload: "), len(files_of(tree)))
        assert "upload: " not in self.s3("sync", f"{tree}/", f"{self.url}/tree/")
        self.s3("sync", f"{self.url}/tree/", f"{back}/")
        same_trees(tree, back)
        assert "download: " not in self.s3("sync", f"{self.url}/tree/", f"{back}/")

    def presign(self):
        small = self.kit.file("small", 70_000)
        self.s3("put", small, f"{self.url}/signed.txt")
        url = self.s3("signurl", f"{self.url}/signed.txt", "+60").strip()
        status, _, body = fetch(url)
        assert status == 200, (status, url, body[:300])
        same(body, small.read_bytes())

    def copy(self):
        back = self.kit.dir / "back"
        self.s3("cp", f"{self.url}/signed.txt", f"{self.url}/copied")
        self.s3("get", "--force", f"{self.url}/copied", back)
        same_files(self.kit.file("small", 70_000), back)
        self.s3("mv", f"{self.url}/copied", f"{self.url}/moved")
        listed = self.s3("ls", self.url)
        assert f"{self.url}/moved" in listed and f"{self.url}/copied" not in listed, listed

    def delete_many(self):
        self.s3("del", "--recursive", "--force", self.url)
        same(self.s3("ls", "--recursive", self.url), "")

    def remove(self):
        self.s3("rb", self.url)
        assert self.url not in self.s3("ls")


CLIENT = S3cmd
