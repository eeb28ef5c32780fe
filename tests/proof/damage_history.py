"""damage_history.py: the stores that the suite `damage` starts from: their layouts, their contents, and copies."""
import dataclasses
import os
import random
import shutil
import signal

import segment_file
from cluster import Cluster
from heal_bed import VERSIONING
from uploads import PART, Upload, code_of
from wire import expect

PLAIN, KEPT = "plain", "kept"  # The second bucket has versioning.
LONG_KEY = "long/" + "k" * 600  # Such a key needs a context of its own.
ROUNDS = 3  # of changes, between the first writes and the last


@dataclasses.dataclass(frozen=True)
class Layout:
    k: int
    m: int
    hosts: int = 1

    def cluster(self, directory):
        pools = [(name, f"{self.k}+{self.m}", "") for name in ("default", "other")]
        return Cluster(directory, self.hosts, (self.k + self.m) // self.hosts, pools=pools,
                       settings="index_map_bytes: 64MiB\nappend_max: 64KiB\nrotational: off\ntrash_delay: 1d",
                       server="workers: 1\ncpu_threads: 1\npeer_timeout: 20s", repair="check_after: 100ms")


LAYOUTS = {"1+0": Layout(1, 0), "1+1": Layout(1, 1), "2+1": Layout(2, 1), "4+2": Layout(4, 2),
           "2+1-hosts": Layout(2, 1, hosts=3)}


def name_of(path):
    """Returns BUCKET/KEY, which all versions of an object share."""
    return path[1:].partition("?")[0]


def copy_tree(source, target):
    """Copies a directory, and keeps the holes of its files."""
    def copy_file(old, new):
        with open(old, "rb", buffering=0) as reader, open(new, "wb", buffering=0) as writer:
            size, at = os.fstat(reader.fileno()).st_size, 0
            while (at := segment_file.past_holes(reader.fileno(), at)) is not None:
                end = os.lseek(reader.fileno(), at, os.SEEK_HOLE)
                writer.seek(at)
                while at < end:
                    at += os.sendfile(writer.fileno(), reader.fileno(), at, end - at)
            writer.truncate(size)
        shutil.copymode(old, new)
    shutil.copytree(source, target, copy_function=copy_file)


class History:
    """Writes a store, and keeps a copy of its hosts at each of the `moments`, the oldest first.

    `values` has all that each path has ever read as: (body, ETag), or None for no object. The last two moments have
    the last value of each. They are "killed", whose logs have the changes to the names in `logged`, and "stopped"."""

    def __init__(self, directory, layout, seed):
        self.dir, self.layout = directory, layout
        self.values, self.moments, self.logged = {}, [], set()
        self._rng, self._versions = random.Random(seed), {}
        with layout.cluster(directory / "writer") as self._c:
            self._write()
        shutil.rmtree(directory / "writer")
        del self._c

    def _body(self):
        """Returns an object whose chunks go into a leaf, pages of their own, a segment or a file."""
        chunk, = self._rng.choices((0, 40, 600, 6000, 20_000, 140_000), (1, 30, 30, 15, 18, 6))
        return self._rng.randbytes(chunk * self.layout.k + self._rng.randrange(chunk // 8 + 1))

    def _note(self, path, value):
        self.values.setdefault(path, [None]).append(value)
        self.logged.add(name_of(path))

    def _put(self, bucket, key, body=None):
        path, body = f"/{bucket}/{key}", self._body() if body is None else body
        headers = expect(self._c.request("PUT", path, body), 200).headers
        self._note(path, (body, headers["ETag"]))
        if bucket == KEPT:
            self._versions.setdefault(path, []).append(f"{path}?versionId={headers['x-amz-version-id']}")
            self._note(self._versions[path][-1], (body, headers["ETag"]))

    def _delete(self, path):
        expect(self._c.request("DELETE", path), 204)
        self._note(path, None)

    def _upload(self, key, sizes):
        upload, parts = Upload(self._c, PLAIN, key), [self._rng.randbytes(size) for size in sizes]
        for number, part in enumerate(parts, 1):
            upload.put(number, part)
        assert code_of(upload.complete()) is None
        self._note(f"/{PLAIN}/{key}", (b"".join(parts), self._c.head(PLAIN, key).headers["ETag"]))

    def _change(self, count):
        for _ in range(count):
            bucket, keys = (KEPT, 15) if self._rng.random() < 0.25 else (PLAIN, 200)
            key, choice = f"object{self._rng.randrange(keys):03}", self._rng.random()
            versions = self._versions.get(f"/{bucket}/{key}", [])
            if choice < 0.7:
                self._put(bucket, key)
            elif choice < 0.85 and len(versions) > 1:
                self._delete(versions.pop(0))
            else:
                self._delete(f"/{bucket}/{key}")

    def _end(self, moment, sig=signal.SIGTERM):
        """Every drive has every write at each moment, so that the damage of a trial is the only fault."""
        self._c.wait_whole()
        statuses = self._c.stop(sig)
        assert sig == signal.SIGKILL or not any(statuses), statuses
        for host in self._c.hosts:
            for directory in (*host.drives, host.dir / "state"):
                copy_tree(directory, self.dir / moment / host.id / directory.name)
        self.moments.append(moment)

    def _write(self):
        c = self._c.start()
        for bucket in (PLAIN, KEPT):
            c.make_bucket(bucket)
        expect(c.request("PUT", f"/{KEPT}?versioning", VERSIONING), 200)
        for number in range(150):
            self._put(PLAIN, f"object{number:03}")
        self._put(PLAIN, LONG_KEY)
        self._put(PLAIN, "file", self._rng.randbytes(140_000 * self.layout.k))
        self._upload("parts", (PART, 3000))
        self._end("filled")
        for number in range(ROUNDS):
            c.start()
            self._change(50)
            self._end(f"changed{number}")
        c.start()
        self.logged.clear()
        self._put(PLAIN, LONG_KEY + "2")
        self._change(30)
        self._end("killed", signal.SIGKILL)
        c.start()
        self._end("stopped")

    def restore(self, moment, c):
        """Makes the stopped cluster `c` what the store was at that moment."""
        for host in c.hosts:
            shutil.rmtree(host.dir, ignore_errors=True)
            copy_tree(self.dir / moment / host.id, host.dir)
            host.drives = [host.dir / f"d{number + 1}" for number in range(c.drives_per_host)]
        for host in c.hosts:
            c.write_config(host)
