"""pgbackrest.py: pgBackRest backs up a PostgreSQL of its own, which is then deleted and restored.

The database listens only on a socket in its directory. PostgreSQL refuses root, so root runs it as `postgres`.
"""
import glob
import json
import os
import pathlib
import shutil
import tempfile
import time

from kit import COMMAND_LIMIT_S, Client, same

POSTGRES = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default="").removesuffix("/initdb")
AS_OWNER = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups") if os.geteuid() == 0 else ()
CONTENTS = "select count(*), md5(string_agg(v, '' order by id)) from t"


class PgBackRest(Client):
    tool = "/usr/bin/pgbackrest"
    steps = ("stanza", "backup", "incremental", "verify", "restore", "expire", "remove")
    half = "backup"

    def __init__(self, kit):
        super().__init__(kit)
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="kofn-pg-"))
        self.data = self.dir / "data"
        if AS_OWNER:
            shutil.chown(self.dir, "postgres")

    @classmethod
    def lacking(cls):
        return super().lacking() if POSTGRES else "postgresql is not installed"

    def run(self, *command, **kw):
        env = {"PATH": f"{POSTGRES}:/usr/bin:/bin", "PGHOST": str(self.dir), "PGDATA": str(self.data),
               "PGBACKREST_CONFIG_PATH": str(self.dir), "PGBACKREST_STANZA": "main"}
        return self.kit.run(*AS_OWNER, *command, env=env, cwd=self.dir, **kw).out.strip()

    def sql(self, text):
        return self.run("psql", "-XAtc", text, "postgres")

    def start(self):
        self.run("pg_ctl", "start", "-l", "postgres.log")

    def backups(self):
        return [b["type"] for b in json.loads(self.run(self.tool, "info", "--output=json"))[0]["backup"]]

    def stanza(self):
        kit = self.kit
        kit.cluster.make_bucket(kit.bucket)
        options = {
            "repo1-type": "s3", "repo1-path": "/pg", "repo1-s3-bucket": kit.bucket, "repo1-s3-region": "us-east-1",
            "repo1-s3-endpoint": kit.address, "repo1-s3-uri-style": "path", "repo1-s3-key": kit.cluster.access_key,
            "repo1-s3-key-secret": kit.cluster.secret_key, "repo1-storage-ca-file": self.dir / "ca.pem",
            "repo1-retention-full": 1, "compress-type": "none", "process-max": 2, "start-fast": "y",
            "log-path": self.dir, "lock-path": self.dir, "spool-path": self.dir}
        config = ("[global]\n" + "".join(f"{name}={value}\n" for name, value in options.items())
                  + f"[main]\npg1-path={self.data}\npg1-socket-path={self.dir}\n")
        self.run("tee", "pgbackrest.conf", data=config.encode())
        self.run("tee", "ca.pem", data=kit.cluster.ca_file.read_bytes())
        self.run("initdb", "--no-sync", "--auth=trust")
        with open(self.data / "postgresql.conf", "a") as f:
            f.write(f"listen_addresses=''\nunix_socket_directories='{self.dir}'\nfsync=off\n"
                    f"archive_mode=on\narchive_command='{self.tool} archive-push %p'\n")
        self.start()
        self.sql("create table t as select id, repeat(md5(id::text), 8) v from generate_series(1, 30000) id")
        self.run(self.tool, "stanza-create")
        self.run(self.tool, "check")

    def backup(self):
        self.run(self.tool, "backup", "--type=full")

    def incremental(self):
        self.sql("update t set v = 'changed' where id % 100 = 0")
        self.run(self.tool, "backup", "--type=incr")
        same(self.backups(), ["full", "incr"])

    def verify(self):
        said = self.run(self.tool, "verify", "--output=text", "--verbose")
        assert "status: ok" in said, said

    def restore(self):
        self.sql("insert into t values (0, 'only in the archived log')")
        want = self.sql(CONTENTS)
        self.run(self.tool, "check")  # archives the current segment
        self.run("pg_ctl", "stop", "--mode=immediate")
        shutil.rmtree(self.data)
        self.run(self.tool, "restore")
        self.start()
        end = time.monotonic() + COMMAND_LIMIT_S
        while self.sql("select pg_is_in_recovery()") != "f":
            assert time.monotonic() < end, (self.dir / "postgres.log").read_text()
            time.sleep(0.1)
        same(self.sql(CONTENTS), want)

    def expire(self):
        self.run(self.tool, "backup", "--type=full", "--repo1-bundle")
        same(self.backups(), ["full"])
        self.verify()  # reads the bundles by ranges

    def remove(self):
        self.run("pg_ctl", "stop")
        self.run(self.tool, "stop")
        self.run(self.tool, "stanza-delete")
        same(self.kit.cluster.list_keys(self.kit.bucket), [])

    def end(self):
        self.run("pg_ctl", "stop", "--mode=immediate", good=None)
        shutil.rmtree(self.dir, ignore_errors=True)


CLIENT = PgBackRest
