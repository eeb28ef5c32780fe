"""A real MinIO judges generated policies and requests, and kofn must agree after each of the three ways of moving in.

KOFN_RIGHTS_SEED chooses other policies and requests. A second test compares ordinary behaviour. It takes a quarter of
its steps, or all of them if KOFN_BEHAVIOUR_SEED is set."""
import collections
import contextlib
import json
import os
import pathlib
import random
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

import real_minio
from generated_rights import BUCKETS, FOLDERS, Endpoint, document, request
from habit_episodes import episode
from habit_requests import Store
from habits import HABITS
from madmin import Admin
from program import kofn
from real_minio import ROOT
from single import Single
from spelling import WAYS, keys_in

pytestmark = [pytest.mark.slow, pytest.mark.seconds(150)]

SEED = int(os.environ.get("KOFN_RIGHTS_SEED", "1"))
USERS, GROUPS, REQUESTS = 24, 4, 4000
SECRET = "a-secret-of-this-test"
PUBLIC = BUCKETS[:-1]  # These have a policy.


def each(function, items):
    with ThreadPoolExecutor(12) as pool:
        return list(pool.map(function, items))


def admin(store, *args, **more):
    client = Admin(store)
    client.ask(*args, **more)
    assert client.answer.status < 300, (args, more, client.answer.body)


class Site:
    """The documents of one seed. MinIO has accepted each, so kofn must accept it too."""

    def __init__(self, minio):
        self.r, self.minio = random.Random(SEED), minio
        self.users = [f"user{n}" for n in range(USERS)]
        self.groups = {f"group{n}": self.r.sample(self.users, 3) for n in range(GROUPS)} | {"disabled": ["user9"]}
        self.named = {name: self.accepted() for name in [*self.users, *self.groups]}
        self.accounts = {f"{user[:8]}-key": (user, self.accepted() if n % 3 else None)
                         for n, user in enumerate([*self.users[:7], ROOT[0]])}
        self.sessions = {user: json.dumps(self.accepted()) if n % 3 else None for n, user in enumerate(self.users[1:8])}
        self.of_buckets = {}

    def accepted(self, bucket=None, not_action=False):
        while True:
            doc = document(self.r, bucket, not_action)
            if len(json.dumps(doc)) < 2000 and (
                    self.minio.send(ROOT, "PUT", "/" + bucket, "policy", body=json.dumps(doc)).status == 204 if bucket
                    else not Admin(self.minio).ask("PUT", "add-canned-policy", doc, name="trial")):
                return doc

    def add_user(self, store, name, policy=None):
        if not policy:
            admin(store, "PUT", "add-canned-policy", self.named[name], name=name)
        admin(store, "PUT", "add-user", sealed={"secretKey": SECRET, "status": "enabled"}, accessKey=name)
        admin(store, "PUT", "set-user-or-group-policy", policyName=policy or name, userOrGroup=name, isGroup="false")

    def add_group(self, store, name):
        admin(store, "PUT", "add-canned-policy", self.named[name], name=name)
        admin(store, "PUT", "update-group-members", {"group": name, "members": self.groups[name]})
        admin(store, "PUT", "set-user-or-group-policy", policyName=name, userOrGroup=name, isGroup="true")

    def add_account(self, store, name):
        user, policy = self.accounts[name]
        admin(store, "PUT", "add-service-account", sealed={"targetUser": user, "accessKey": name, "secretKey": SECRET}
              | ({"policy": policy} if policy else {}))

    def add_bucket(self, store, bucket, key):
        assert store.send(key, "PUT", "/" + bucket, "", {"x-amz-bucket-object-lock-enabled": "true"}).status == 200
        for path in (f"/{bucket}/{folder}a" for folder in FOLDERS):
            store.versions[path] = store.put(path, {"x-amz-acl": "public-read"} if bucket in PUBLIC else {})

    def set_up(self, store, creator=ROOT):
        """Sends what an init script sends. `creator` makes the buckets that get a policy."""
        each(lambda name: self.add_user(store, name, name), ["readwrite", "readonly", "writeonly"])
        each(lambda name: self.add_user(store, name), self.users)
        each(lambda name: self.add_group(store, name), self.groups)
        for name in self.accounts:
            self.add_account(store, name)
        admin(store, "PUT", "set-group-status", group="disabled", status="disabled")
        each(lambda bucket: self.add_bucket(store, bucket, creator if bucket in PUBLIC else ROOT), BUCKETS)
        self.of_buckets = self.of_buckets or {bucket: self.accepted(bucket) for bucket in PUBLIC}
        each(lambda name: store.as_root("PUT", "/" + name, "policy", body=json.dumps(self.of_buckets[name])), PUBLIC)

    def keys(self, store):
        keys = {name: (name, SECRET) for name in [*self.users, *self.accounts, "readonly", "writeonly"]}
        keys |= {f"{user}-session": store.assume_role(keys[user], policy) for user, policy in self.sessions.items()}
        return keys | {f"anonymous{n}": None for n in range(8)}

    def policies_of(self, caller, one):
        user = caller.split("-")[0]
        names = [user, *(group for group, members in self.groups.items() if user in members)]
        return json.dumps([*map(self.named.get, names), self.accounts.get(caller), self.sessions.get(user),
                           self.of_buckets.get(one.path.split("/")[1])])


def host(work, name, env):
    (work / name / "data").mkdir(parents=True)
    return Single(work / name, [work / name / "data"],
                  {"KOFN_SERVER_ANONYMOUS": "false", "KOFN_SERVER_CONSOLE_LISTEN": "off", **env}).running()


@real_minio.needed
@pytest.mark.unshare("--net")
def test_three_ways_in(work):
    with real_minio.started(work) as source, contextlib.ExitStack() as stack:
        native = {"KOFN_ROOT_ACCESS_KEY": ROOT[0], "KOFN_ROOT_SECRET_KEY": ROOT[1]}
        hosts = {way: stack.enter_context(host(work, way, env)) for way, env in {
            "image": {"MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1]}, "mc": native, "import": {}}.items()}
        minio = Endpoint(real_minio.PORT, ROOT)
        stores = {way: Endpoint(h.s3_port, ROOT) for way, h in hosts.items()}
        site = Site(minio)
        site.set_up(minio)
        stores["import"].versions = minio.versions
        each(lambda step: step(), [
            lambda: site.set_up(stores["image"]), lambda: site.set_up(stores["mc"], ("readwrite", SECRET)),
            lambda: kofn("import", "--from", source.url, f"127.0.0.1:{hosts['import'].admin_port}",
                         env={"KOFN_IMPORT_ACCESS_KEY": ROOT[0], "KOFN_IMPORT_SECRET_KEY": ROOT[1], "HOME": work})])

        # MinIO exports no users while a policy has NotAction, so these come after the import.
        late = {f"late{n}": site.accepted(not_action=True) for n in range(6)}
        site.named |= late
        site.users += late
        each(lambda pair: site.add_user(*pair), [(store, name) for store in (minio, *stores.values()) for name in late])

        keys = site.keys(minio)
        cases = [(site.r.choice(list(keys)), request(site.r, number)) for number in range(REQUESTS)]
        expected = each(lambda case: minio.verdict(keys[case[0]], case[1]), cases)
        allowed, counts = sum(map(bool, expected)), collections.Counter()
        for way, store in stores.items():
            keys = site.keys(store)
            got = each(lambda case, s=store, k=keys: s.verdict(k[case[0]], case[1]), cases)
            for case, theirs, ours in zip(cases, expected, got, strict=True):
                if ours != theirs:
                    counts[way, "allows more" if ours - theirs else "allows less"] += 1
                    print(f"{way}: MinIO {theirs}, kofn {ours}: {case}\n  {site.policies_of(*case)}")
        print(f"seed {SEED}: MinIO allows {allowed} of {REQUESTS}; differences: {dict(counts)}")
        assert REQUESTS * .15 < allowed < REQUESTS * .85
        assert all(not counts[way, "allows more"] and counts[way, "allows less"] * 500 < allowed for way in stores)


# The rows of the manual's table, each with a pattern for "habit | operation | field: MinIO ..., kofn ...".
DOCUMENTED = {
    "extensions": r"^an archive.*kofn 501",
    "forced deletes": r"^x-minio-force-delete.*kofn (501|409)",
    "lifecycle": r"^(all versions|markers after days).*kofn 501",
    "unsigned headers": r"^unsigned x-amz-(tagging|storage-class|meta).*kofn 403",
    "browsers": r"\| access-control-allow-(credentials|origin: .* \*$)|"
                r"\| PostForm \| then content-type: MinIO \S+(html|xml|css|javascript), kofn application/octet",
    "checks": r"^if-match='\*' \| (Put|Complete).*kofn 404|^if-unmodified-since.*kofn 501|^content-md5.*BadDigest|"
              r"^(start-after without|versionId='1111).*kofn 400",
    "empty parameters": r"^user='' .*kofn 501",
    "reads": r"^(range|if-modified-since)=.*MinIO (304|416).*kofn 200",
    "CreateBucket": r"CreateAgain \| status: MinIO 409.*kofn success",
    "ETags": r"^an ETag in two pairs.*(?i:etag|has): |\| Copy\w+ \| (ETag|etag|then etag): MinIO \S+-\d\"",
    "odd keys": r"^a//b \| (GetTags|PutTags|ListAfter|ListUploads)|^not escaped.*MinIO 404.*kofn success|"
                r"^(\S*a/+b|with two first slashes|not escaped) .*MinIO 404.*kofn 400",
    "URLs": r"^UTF-8 left unescaped.*kofn 400 InvalidURI",
    "deleted keys": r"\| DeleteMarker/Key: MinIO \[\], kofn .*/'\]$",
    "details of answers": r"\| Max(Keys|Uploads):|/Internal/|Grantee/Type|Rule/Filter/And/Tag|Rule/Expiration/Date|"
                          r"^no tags \| PutBucketTags|(?i:storage-?class): |application/octet-stream, kofn binary/|"
                          r"CopyInPlace \| then content-type: MinIO ,"}


def test_the_manual_has_the_same_differences():
    page = (pathlib.Path(__file__).parents[3] / "docs/use/dialects.md").read_text()
    table = page.split("### Remaining differences")[1].split("\n#")[0]
    assert re.findall(r"^\| (\w.*?) \|", table, re.M) == list(DOCUMENTED)


@real_minio.needed
@pytest.mark.unshare("--net")
def test_behaviour(work):
    seed = os.environ.get("KOFN_BEHAVIOUR_SEED")
    r, compared, faults = random.Random(int(seed or 1)), 0, []
    steps = [(habit, name) for habit in HABITS for name in habit.operations]
    steps = r.sample(steps, len(steps) // (1 if seed else 4))
    env = {"MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1]}
    with real_minio.started(work), host(work, "image", env) as ours:
        stores = Store(real_minio.PORT, ROOT), Store(ours.s3_port, ROOT)
        for at in range(0, len(steps), 60):
            for habit, name, key, found in episode(stores, f"episode-{at}", steps[at:at + 60], r):
                compared += 1
                lines = (f"{habit.name} | {name} | {field}: MinIO {a}, kofn {b}" for field, a, b in found)
                faults += [f"{habit.kind}: {line} {key}" for line in lines
                           if not any(re.search(pattern, line) for pattern in DOCUMENTED.values())]
    print(f"seed {seed or 1}: compared {compared} of {len(steps)} steps", *faults, sep="\n")
    assert not faults and compared > len(steps) * .7


def spelled_step(store, way, clean, key):
    """Returns what a client sees of a request for `key`, and of the bucket afterwards."""
    store.as_root("PUT", "/box/" + clean, body=clean)
    answer = WAYS[way](store, ROOT, "box", key)
    after = store.send(ROOT, "GET", "/box/" + clean)
    lists = [store.as_root("GET", "/box", query).body.count(b"<Key>") for query in ("prefix=/up/", "marker=/up/b")]
    return answer.status, b"<Error>" in answer.body, after.status == 200 and after.body, keys_in(store, "box"), lists


@real_minio.needed
@pytest.mark.unshare("--net")
def test_spellings_of_keys(work):
    r, steps = random.Random(SEED), []
    for way in list(WAYS) * 5:
        segments = [*r.sample(["up", "a b", "c+d", "é", "..x"], r.randrange(3)), r.choice(["f", "g+h", "g h", "5%"])]
        steps.append((way, "/".join(segments), "".join(r.choice(["/", "/", "/", "//", "/./"]) + s for s in segments)))
    env = {"MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1]}
    with real_minio.started(work), host(work, "image", env) as ours:
        minio, store = Endpoint(real_minio.PORT, ROOT), Endpoint(ours.s3_port, ROOT)
        each(lambda s: s.as_root("PUT", "/box"), (minio, store))
        for step in steps:
            assert spelled_step(store, *step) == spelled_step(minio, *step), (SEED, step)
        minio.as_root("PUT", "/box//up/a.png", body="before the swap")
    with Single(work, [work / "data"], env).running() as ours:
        assert Endpoint(ours.s3_port, ROOT).as_root("GET", "/box//up/a.png").body == b"before the swap"


@real_minio.needed
@pytest.mark.unshare("--net")
def test_ordinary_copies_use_no_refused_extension(work):
    (work / "files").mkdir()
    (work / "files/f").write_text("data")
    env = {"MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1]}
    with real_minio.started(work) as minio, host(work, "image", env) as ours:
        minio.env["MC_HOST_k"] = f"http://{':'.join(ROOT)}@127.0.0.1:{ours.s3_port}"
        minio.mc("mb", "m/source", "k/source", "k/box")
        for name in "mk":
            minio.mc("cp", "-a", work / "files/f", name + "/source")
        for i, source in enumerate((f"{work}/files/", "m/source/", "k/source/")):
            for j, command in enumerate(("cp -r", "cp -r -a", "mirror", "mirror -a")):
                minio.mc(*command.split(), source, f"k/box/{i}{j}/")
                assert Endpoint(ours.s3_port, ROOT).as_root("GET", f"/box/{i}{j}/f").body == b"data"
