"""rclone.py: rclone 1.60 as Debian packages it."""
import json

from kit import WITH_ENCRYPTION, Client, fetch, files_of, same, same_files, same_trees


class Rclone(Client):
    tool = "/usr/bin/rclone"
    steps = WITH_ENCRYPTION
    cannot = {"conditional": "rclone 1.60 sends no conditions"}

    def rclone(self, *arguments, **kw):
        user = self.kit.user
        env = self.kit.env(RCLONE_CONFIG_K_TYPE="s3", RCLONE_CONFIG_K_PROVIDER="Other",
                           RCLONE_CONFIG_K_ENDPOINT=self.kit.endpoint,
                           RCLONE_CONFIG_K_ACCESS_KEY_ID=user.access_key,
                           RCLONE_CONFIG_K_SECRET_ACCESS_KEY=user.secret_key,
                           RCLONE_CONFIG_K_REGION="us-east-1", RCLONE_CONFIG=self.kit.dir / "rclone.conf",
                           RCLONE_S3_UPLOAD_CUTOFF="8M", RCLONE_S3_CHUNK_SIZE="5M")
        if "AWS_CA_BUNDLE" in env:  # rclone 1.60 does not start with this variable
            env["RCLONE_CA_CERT"] = env.pop("AWS_CA_BUNDLE")
        return self.kit.run(self.tool, *arguments, env=env, **kw)

    @property
    def url(self):
        return f"k:{self.kit.bucket}"

    def bucket(self):
        self.rclone("mkdir", self.url)
        assert self.kit.bucket in self.rclone("lsd", "k:").out

    def objects(self):
        small = self.kit.file("small", 70_000)
        self.rclone("copyto", small, f"{self.url}/small")
        self.rclone("copyto", f"{self.url}/small", self.kit.dir / "back")
        same_files(small, self.kit.dir / "back")
        same(self.rclone("cat", "--offset", "100", "--count", "100", f"{self.url}/small").stdout,
             small.read_bytes()[100:200])
        listed = json.loads(self.rclone("lsjson", "--hash", self.url).out)
        same([(o["Path"], o["Size"]) for o in listed], [("small", 70_000)])
        self.rclone("deletefile", f"{self.url}/small")
        same(self.rclone("lsf", self.url).out, "")

    def multipart(self):
        large, back = self.kit.large(), self.kit.dir / "large.back"
        self.rclone("copyto", large, f"{self.url}/large")
        self.rclone("copyto", f"{self.url}/large", back)
        same_files(large, back)
        self.rclone("rcat", f"{self.url}/piped", data=large.read_bytes()[:20 << 20])
        same(json.loads(self.rclone("lsjson", "--stat", f"{self.url}/piped").out)["Size"], 20 << 20)

    def encrypted(self):
        back = self.kit.dir / "back"
        kinds = [("--s3-server-side-encryption", "AES256"),
                 ("--s3-server-side-encryption", "aws:kms", "--s3-sse-kms-key-id", self.kit.cluster.cipher_keys[-1])]
        if self.kit.cluster.tls:  # rclone sends a client's key by TLS alone
            kinds.append(("--s3-sse-customer-algorithm", "AES256", "--s3-sse-customer-key", "k" * 32))
        for options in kinds:
            for path in self.kit.two_sizes():
                self.rclone("copyto", *options, path, f"{self.url}/secret")
                self.rclone("copyto", *options, f"{self.url}/secret", back)
                same_files(path, back)
            self.rclone("deletefile", *options, f"{self.url}/secret")

    def sync(self):
        tree, back = self.kit.tree(), self.kit.fresh("back-tree")
        first = self.rclone("sync", "-v", tree, f"{self.url}/tree").err
        same(first.count(": Copied"), len(files_of(tree)))
        second = self.rclone("sync", "-v", tree, f"{self.url}/tree").err
        assert ": Copied" not in second and ": Updated" not in second, second
        self.rclone("check", tree, f"{self.url}/tree")
        self.rclone("sync", f"{self.url}/tree", back)
        same_trees(tree, back)
        second = self.rclone("sync", "-v", f"{self.url}/tree", back).err
        assert ": Copied" not in second, second

    def presign(self):
        self.rclone("copyto", self.kit.file("small", 70_000), f"{self.url}/signed +%.txt")
        url = self.rclone("link", "--expire", "60s", f"{self.url}/signed +%.txt").out.strip()
        status, _, body = fetch(url)
        assert status == 200, (status, url, body[:300])
        same(body, self.kit.file("small", 0).read_bytes())

    def copy(self):
        self.rclone("copyto", f"{self.url}/signed +%.txt", f"{self.url}/copied")
        self.rclone("moveto", f"{self.url}/copied", f"{self.url}/moved")
        self.rclone("copyto", f"{self.url}/moved", self.kit.dir / "back")
        same_files(self.kit.file("small", 70_000), self.kit.dir / "back")
        # by UploadPartCopy
        self.rclone("copyto", "--s3-copy-cutoff", "10M", f"{self.url}/large", f"{self.url}/large.copy")
        same(json.loads(self.rclone("lsjson", "--stat", f"{self.url}/large.copy").out)["Size"],
             self.kit.large().stat().st_size)

    def delete_many(self):
        self.rclone("delete", self.url)
        same(self.rclone("lsf", "-R", self.url).out, "")

    def remove(self):
        self.rclone("copyto", self.kit.file("small", 70_000), f"{self.url}/small")
        self.rclone("purge", self.url)
        assert self.kit.bucket not in self.rclone("lsd", "k:").out


CLIENT = Rclone
