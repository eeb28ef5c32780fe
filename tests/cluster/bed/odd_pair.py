"""odd_pair.py: a bucket of a cluster, and its counterpart at the mock store that is the remote `odd`."""
import itertools
import re
import types
import urllib.parse

import sites
from odd_store import Bucket, OddStore, tag
from program import kofn
from wire import expect

PAIR = {"KOFN_IMPORT_ACCESS_KEY": "odd", "KOFN_IMPORT_SECRET_KEY": "12345678"}
serials = itertools.count()


class Pair:
    """A bucket of one name on both sides. `habit(request)` may change a request, or answer it in the store's place."""

    def __init__(self, c, odd):
        self.c, self.odd, self.name, self.habit = c, odd, f"box{next(serials)}", lambda r: None
        self.far, self.requests = Bucket(versioned=False), []
        odd.buckets, odd.reply = {self.name: self.far}, self.reply
        kofn(c, "bucket", "create", self.name)

    def reply(self, method, target, headers, body):
        path, _, query = target.partition("?")
        bucket, _, key = urllib.parse.unquote(path[1:]).partition("/")
        r = types.SimpleNamespace(method=method, bucket=bucket, key=key, headers=headers, body=body,
                                  query=dict(urllib.parse.parse_qsl(query, keep_blank_values=True)))
        self.requests.append(r)
        return ("authorization" in headers and self.habit(r)) or self.answer(r)

    def answer(self, r):
        target = f"/{r.bucket}/{urllib.parse.quote(r.key)}?{urllib.parse.urlencode(r.query)}"
        return OddStore.reply(self.odd, r.method, target, r.headers, r.body)

    def imports(self, *words, ends=0):
        """Imports twice and verifies. Returns what the first run has printed."""
        (home := self.c.dir / self.name).mkdir(exist_ok=True)
        env = PAIR | {"HOME": home}
        said = [kofn(self.c, "import", "--from", self.odd.url, *words, *more, env=env, ends=ends)
                for more in ([], [], ["--verify=bytes"])]
        assert all(self.c.get(self.name, v.key).body == v.body for v in self.far.versions)
        return said[0]

    def use_versions(self):
        self.far.versioned = True
        expect(self.c.request("PUT", f"/{self.name}?versioning",
                              tag("VersioningConfiguration", tag("Status", "Enabled"))), 200)

    def put(self, key, body, headers=None):
        return expect(self.c.put(self.name, key, body, headers=headers), 200).headers.get("x-amz-version-id")

    def run(self, *steps, ends=0):
        """`ends` is for `wait` and `verify`."""
        more = {"add": ["odd"], "wait": ["--timeout", "200s"], "verify": ["--deep"], "resync": []}
        return [kofn(self.c, "replicate", step, self.name, *more[step], ends=ends * (step in ("wait", "verify")))
                for step in steps][-1]

    def copies(self):
        return sorted(((v.key, v.body) for v in self.far.versions), key=lambda copy: copy[0])

    def refused(self):
        return {k["key"]: k["why"] for k in sites.targets(self.c.hosts[0], self.name)[0]["refused_keys"]}

    def logged(self, words):
        return len(re.findall(f"odd/{self.name}: .*{words}", self.c.hosts[0].log_text()))

    def writes(self, key):
        return sum(r.method == "PUT" and r.key == key for r in self.requests)
