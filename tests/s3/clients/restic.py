"""restic.py: restic 0.14 as Debian packages it: a repository, two backups, check, restore, prune."""
import json

from kit import Client, same_files, same_trees


class Restic(Client):
    tool = "/usr/bin/restic"
    steps = ("bucket", "backup", "again", "check", "restore", "prune")
    half = "backup"

    def restic(self, *arguments, **kw):
        env = self.kit.env(RESTIC_REPOSITORY=f"s3:{self.kit.endpoint}/{self.kit.bucket}/a/repository",
                           RESTIC_PASSWORD="test", RESTIC_CACHE_DIR=self.kit.dir / "cache")
        return self.kit.run(self.tool, *arguments, env=env, **kw).out

    def version(self):
        return self.kit.run(self.tool, "version").out.strip()[:60]

    def bucket(self):
        self.restic("init")

    def backup_now(self):
        lines = [json.loads(x) for x in self.restic("backup", "--json", "tree", "large.bin").splitlines()
                 if x.startswith("{")]
        return next(x for x in lines if x["message_type"] == "summary")

    def backup(self):
        self.kit.tree()
        self.kit.large()
        assert self.backup_now()["data_added"] > 100 << 20

    def again(self):
        assert self.backup_now()["data_blobs"] == 0

    def check(self):
        assert "no errors were found" in self.restic("check", "--read-data")

    def restore(self):
        back = self.kit.fresh("restored")
        self.restic("restore", "latest", "--target", back)
        same_trees(self.kit.dir / "tree", back / "tree")
        same_files(self.kit.large(), back / "large.bin")

    def prune(self):
        self.restic("forget", "--keep-last", "1", "--prune")
        assert len(json.loads(self.restic("snapshots", "--json"))) == 1
        assert "no errors were found" in self.restic("check")


CLIENT = Restic
