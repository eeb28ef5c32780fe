"""kit.py: what the clients' tests share: running a program, files with awkward names, comparing trees, a signed URL.

A client is a class with the steps of STEPS as methods. A step that the client cannot do stands in `cannot` with the
reason; a step may raise Skip too. Anything else that is raised is a failure.
"""
import datetime
import hashlib
import hmac
import http.client
import os
import pathlib
import random
import re
import shutil
import subprocess
import threading
import urllib.parse

STEPS = ("bucket", "objects", "multipart", "sync", "presign", "conditional", "copy", "delete_many", "remove")
WITH_ENCRYPTION = (*STEPS[:3], "encrypted", *STEPS[3:])  # of clients that can ask for it
LARGE_BYTES = 100 << 20
COMMAND_LIMIT_S = 300
INSTALL_LIMIT_S = 3600  # A build or an installation gets little of the cores while other suites run.
KILL_BEHIND_BYTES = 16 << 20  # of what the step in whose midst a host is killed has stored

# Names that have broken clients or servers. All are legal on Linux.
AWKWARD = [
    "plain.txt", "with space.txt", "plus+plus.txt", "percent%20name.txt", "percent%zz.txt", "question?mark&amp=1.txt",
    "hash#tag.txt", "quote's.txt", 'double"quote.txt', "semi;colon,comma.txt", "colon:name.txt", "at@sign!$().txt",
    "brackets[1]{2}.txt", "star*.txt", "tilde~name.txt", "less<more>.txt", "pipe|name.txt", "caret^name`.txt",
    "equals=name.txt",
    "umläut-ñ-ß.txt", "日本語/キー.txt", "emoji-\U0001F600.txt", "e\u0301-combining.txt", "empty.txt",
    "dir.with.dots/file",
    "deep/a/b/c/d/e/f/g/h.txt", "UPPER/lower.TXT", "UPPER/LOWER.txt", "..two-dots.txt", "-dash.txt", ".hidden/file",
    "name with  two spaces/ leading.txt", "very-" + "long-" * 45 + "name.txt",
]


class Skip(Exception):
    """The client, or this machine, cannot do this; the words say why."""


class Kit:
    """What a client's steps work with. `killing` is the host that goes in the midst, or None."""

    def __init__(self, cluster, user, directory, bucket, killing=None):
        self.cluster, self.user, self.dir, self.bucket, self.killing = cluster, user, pathlib.Path(
            directory), bucket, killing
        self.killer, self.over = None, threading.Event()
        self.dir.mkdir(parents=True, exist_ok=True)
        self.home = self.dir / "home"
        self.home.mkdir(exist_ok=True)
        self.host = cluster.hosts[0]
        self.endpoint = self.host.s3
        self.address = f"{self.host.address}:{self.host.s3_port}"

    def env(self, **more):
        keep = {k: v for k, v in os.environ.items() if not k.startswith(("AWS_", "RCLONE_", "RESTIC_", "KOFN_"))}
        keep = {k: v for k, v in keep.items() if not k.lower().endswith("_proxy")}
        if self.cluster.tls:
            keep["AWS_CA_BUNDLE"] = str(self.cluster.ca_file)
        return {**keep, "HOME": str(self.home), "AWS_ACCESS_KEY_ID": self.user.access_key,
                "AWS_SECRET_ACCESS_KEY": self.user.secret_key, "AWS_DEFAULT_REGION": "us-east-1",
                "AWS_EC2_METADATA_DISABLED": "true",
                "PYTHONWARNINGS": "ignore", "NODE_NO_WARNINGS": "1", "LC_ALL": "C.UTF-8",
                **{k: str(v) for k, v in more.items()}}

    def run(self, *command, good=(0,), data=None, env=None, cwd=None, limit_s=COMMAND_LIMIT_S):
        """Runs a program to its end; its output as text (data: as bytes to its input)."""
        command = [str(c) for c in command]
        try:
            done = subprocess.run(command, input=data, capture_output=True, env=env or self.env(), cwd=cwd or self.dir,
                                  timeout=limit_s)
        except subprocess.TimeoutExpired as e:
            said = ((e.stdout or b"") + (e.stderr or b"")).decode(errors="replace")[-800:]
            raise AssertionError(f"{' '.join(command[:8])}: no end after {limit_s} s: {said}") from None
        done.out, done.err = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
        if good is not None and done.returncode not in good:
            raise AssertionError(f"{' '.join(command[:8])}: exit status {done.returncode}: {done.out[-400:]} "
                                 f"{done.err[-1200:]}")
        return done

    def file(self, name, size):
        """A file of random bytes, the same for the same name."""
        path = self.dir / name
        if not path.exists():
            path.write_bytes(random.Random(name).randbytes(size))
        return path

    def large(self):
        return self.file("large.bin", LARGE_BYTES)

    def two_sizes(self):
        """One that goes in one piece, and one that clients cut in parts."""
        return self.file("small", 70_000), self.file("parts.bin", 33 << 20)

    def tree(self, name="tree", without=()):
        """A directory with all awkward names but those with something of `without` in them."""
        root = self.dir / name
        shutil.rmtree(root, ignore_errors=True)
        for i, relative in enumerate(AWKWARD):
            if any(w in relative for w in without):
                continue
            path = root / relative
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(b"" if relative == "empty.txt" else f"{i} {relative}\n".encode() * (1 + i * 97))
        return root

    def fresh(self, name):
        path = self.dir / name
        shutil.rmtree(path, ignore_errors=True)
        path.mkdir()
        return path

    def stored_bytes(self):
        _, text = self.host.request_admin("GET", "/metrics")
        return int(re.search(rb"^kofn_object_bytes_in_total (\d+)", text, re.M).group(1))

    def kill_soon(self):
        """Kills the host once the step has stored something; nothing when none is to be killed."""
        if self.killing and self.killing.alive():
            self.killer = threading.Thread(target=self._kill, args=(self.stored_bytes(),), daemon=True)
            self.killer.start()

    def _kill(self, before):
        while self.stored_bytes() < before + KILL_BEHIND_BYTES:
            if self.over.wait(0.02):
                return
        self.cluster.kill_host(self.killing)

    def end(self):
        """No host is killed from now on."""
        self.over.set()
        if self.killer:
            self.killer.join()

    def must_have_killed(self):
        """Behind that step: a host that is still there was not lost in its midst."""
        assert not self.killing or not self.killing.alive(), \
            f"{self.killing.id} was to be killed in the midst, and lives"


def same(a, b, what="contents"):
    assert a == b, f"{what} differ: {a[:80]!r} and {b[:80]!r}"


def same_files(a, b):
    digest = [hashlib.sha256(pathlib.Path(p).read_bytes()).hexdigest() for p in (a, b)]
    assert digest[0] == digest[1], f"{a} and {b} differ"


def files_of(root):
    return {os.path.relpath(os.path.join(d, f), root): hashlib.sha256(pathlib.Path(d, f).read_bytes()).hexdigest()
            for d, _, names in os.walk(root) for f in names}


def same_trees(a, b):
    left, right = files_of(a), files_of(b)
    assert left == right, f"only in {a}: {sorted(set(left) - set(right))[:5]}; " \
                          f"only in {b}: {sorted(set(right) - set(left))[:5]}; " \
                          f"different: {sorted(k for k in left if k in right and left[k] != right[k])[:5]}"


def fetch(url, method="GET", data=None, headers=None):
    """An answer to a request without credentials and without headers of our own: (status, headers, body)."""
    parts = urllib.parse.urlsplit(url)
    kind = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    connection = kind(parts.netloc, timeout=60)
    try:
        connection.request(method, parts.path + (f"?{parts.query}" if parts.query else ""), data, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


def presign(kit, method, key, seconds=300, region="us-east-1"):
    """A URL signed by Signature Version 4, made with nothing but hmac (Amazon S3 API Reference, "Authenticating
    requests: using query parameters")."""
    now = datetime.datetime.now(datetime.UTC).strftime("%Y%m%dT%H%M%SZ")
    scope = f"{now[:8]}/{region}/s3/aws4_request"
    path = urllib.parse.quote(f"/{kit.bucket}/{key}", safe="/~")
    query = urllib.parse.urlencode(sorted({
        "X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Credential": f"{kit.user.access_key}/{scope}", "X-Amz-Date": now,
        "X-Amz-Expires": str(seconds), "X-Amz-SignedHeaders": "host"}.items()), quote_via=urllib.parse.quote, safe="~")
    canonical = f"{method}\n{path}\n{query}\nhost:{kit.address}\n\nhost\nUNSIGNED-PAYLOAD"
    text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
    secret = ("AWS4" + kit.user.secret_key).encode()
    for part in (*scope.split("/"), text):
        secret = hmac.new(secret, part.encode(), hashlib.sha256).digest()
    return f"{kit.endpoint}{path}?{query}&X-Amz-Signature={secret.hex()}"


class Client:
    """One client program. Steps run in the order of `steps`; those named in `cannot` are skipped with the reason."""
    name, tool, steps, half, cannot = "", None, STEPS, "multipart", {}
    modes = ("healthy", "killed")

    def __init__(self, kit):
        self.kit = kit

    @classmethod
    def lacking(cls):
        """Why it cannot run here; None when it can."""
        path = shutil.which(cls.tool) if not os.path.isabs(cls.tool) else cls.tool
        return None if path and os.path.exists(path) else f"{cls.tool} is not installed"

    def version(self):
        return self.kit.run(self.tool, "--version", good=None).out.strip().splitlines()[0][:60]

    def end(self):
        """Whatever happened: takes down what the steps put up."""


class ScriptClient(Client):
    """A client library: its steps are a script's, which gets the step's name and ends with 77 to skip."""
    script, interpreter = "", ""

    def step(self, name):
        path = pathlib.Path(__file__).resolve().parent / "clients" / self.script
        kit = self.kit
        env = kit.env(S3_ENDPOINT=kit.endpoint, S3_BUCKET=kit.bucket, S3_LARGE=kit.large(), S3_TREE=kit.tree(),
                      S3_DIR=kit.dir, **self.more_env())
        done = kit.run(self.interpreter, path, name, env=env, good=(0, 77))
        if done.returncode == 77:
            raise Skip((done.out.strip().splitlines() or ["no reason given"])[-1])

    def more_env(self):
        return {}

    def __getattr__(self, name):
        if name in self.steps:
            return lambda: self.step(name)
        raise AttributeError(name)
