"""s3fs.py: s3fs 1.90 as Debian packages it: a bucket as a directory. Needs FUSE."""
import base64
import os
import shutil
import time

from kit import Client, Skip, files_of, same, same_files, same_trees


class S3fs(Client):
    tool = "/usr/bin/s3fs"
    steps = ("bucket", "objects", "multipart", "sync", "copy", "delete_many", "remove")
    mounted = False

    @classmethod
    def lacking(cls):
        if not os.path.exists(cls.tool):
            return f"{cls.tool} is not installed"
        try:
            os.close(os.open("/dev/fuse", os.O_RDWR))
        except OSError as e:
            return f"no FUSE here: {e}"
        return None

    @property
    def root(self):
        return self.kit.dir / "mount"

    def mount(self):
        secret = self.kit.dir / "passwd-s3fs"
        secret.touch(mode=0o600)
        secret.write_text(f"{self.kit.user.access_key}:{self.kit.user.secret_key}")
        self.root.mkdir(exist_ok=True)
        done = self.kit.run(self.tool, self.kit.bucket, self.root, "-o", f"passwd_file={secret}", "-o",
                            f"url={self.kit.endpoint}",
                            "-o", "use_path_request_style", "-o", "multipart_size=10", "-o", "retries=5",
                            good=None)
        end = time.monotonic() + 120
        while not os.path.ismount(self.root):
            if "fuse" in done.err.lower() and "permitted" in done.err.lower():
                raise Skip(f"no FUSE here: {done.err.strip()[:200]}")
            assert time.monotonic() < end, f"not mounted: {done.err[-600:]}"
            time.sleep(0.1)
        self.mounted = True

    def unmount(self):
        if self.mounted:
            for command in (["fusermount", "-u", self.root], ["umount", self.root], ["umount", "-l", self.root]):
                if shutil.which(command[0]) and self.kit.run(*command, good=None).returncode == 0:
                    break
            self.mounted = False

    def end(self):
        self.unmount()

    def bucket(self):
        answer = self.kit.cluster.request("PUT", f"/{self.kit.bucket}", headers=self.basic(), auth=False)
        assert answer.status == 200, answer
        self.mount()

    def basic(self):
        pair = f"{self.kit.user.access_key}:{self.kit.user.secret_key}"
        return {"Authorization": "Basic " + base64.b64encode(pair.encode()).decode()}

    def objects(self):
        small = self.kit.file("small", 70_000)
        shutil.copyfile(small, self.root / "small")
        same_files(small, self.root / "small")
        same(sorted(os.listdir(self.root)), ["small"])
        with open(self.root / "small", "ab") as f:
            f.write(b"more")
        same((self.root / "small").read_bytes(), small.read_bytes() + b"more")
        os.chmod(self.root / "small", 0o640)
        same((self.root / "small").stat().st_mode & 0o777, 0o640)
        os.rename(self.root / "small", self.root / "renamed")
        same(sorted(os.listdir(self.root)), ["renamed"])

    def multipart(self):
        shutil.copyfile(self.kit.large(), self.root / "large")
        self.unmount()  # and with it what it keeps of the file
        self.mount()
        same_files(self.kit.large(), self.root / "large")
        os.rename(self.root / "large", self.root / "large.moved")  # by UploadPartCopy
        same_files(self.kit.large(), self.root / "large.moved")

    def sync(self):
        tree, back = self.kit.tree(), self.kit.fresh("back-tree")
        shutil.copytree(tree, self.root / "tree", copy_function=shutil.copyfile)
        self.unmount()
        self.mount()
        same(len(files_of(self.root / "tree")), len(files_of(tree)))
        shutil.copytree(self.root / "tree", back, copy_function=shutil.copyfile, dirs_exist_ok=True)
        same_trees(tree, back)

    def copy(self):
        shutil.copyfile(self.root / "renamed", self.root / "copied")
        same_files(self.root / "renamed", self.root / "copied")

    def delete_many(self):
        for name in os.listdir(self.root):
            path = self.root / name
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        same(os.listdir(self.root), [])

    def remove(self):
        self.unmount()
        answer = self.kit.cluster.request("DELETE", f"/{self.kit.bucket}", headers=self.basic(), auth=False)
        assert answer.status == 204, answer


CLIENT = S3fs
