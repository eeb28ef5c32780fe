"""test_mc_admin_minio.py: sends the same admin requests to kofn and to a real MinIO, and runs init jobs with mc."""
import concurrent.futures
import contextlib
import datetime
import http.client
import itertools
import json
import os
import random
import re
import subprocess
import types

import pytest

import real_minio
from cluster import BINARY, Answer
from madmin import Admin
from policies import allow, policy
from wire import eventually, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60), real_minio.needed, pytest.mark.unshare("--net")]

SECRET = "a secret of 8"
READ = allow(["s3:GetObject"], Resource=["arn:aws:s3:::box/*"])


class MinioAsCluster:
    """As much of a Cluster as Admin needs."""
    hosts = [types.SimpleNamespace(address="127.0.0.1", s3_port=real_minio.PORT)]
    access_key, secret_key = real_minio.ROOT

    def request(self, method, target, body, headers, **_):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", real_minio.PORT, timeout=60)) as connection:
            connection.request(method, target, body, headers)
            answer = connection.getresponse()
            return Answer(answer.status, answer.headers, answer.read())


def compare(work, play, cases):
    """Plays each case at both stores, and returns kofn's results where they differ from MinIO's."""
    def results(store):
        assert Admin(store).send("PUT", "/box").status == Admin(store).send("PUT", "/box/a", b"a").status == 200
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            played = pool.map(lambda name: play(store, name, cases[name]), cases)
            return {(name, *result) for name, found in zip(cases, played, strict=True) for result in found.items()}

    with real_minio.started(work), running("1 host") as c:
        return sorted(results(c) - results(MinioAsCluster()))


def succeeds(admin, *request, **more):
    return not isinstance(admin.ask(*request, **more), str)


def user(store, name, document=None):
    root = Admin(store)
    assert succeeds(root, "PUT", "add-user", sealed={"secretKey": SECRET, "status": "enabled"}, accessKey=name)
    if document:
        assert succeeds(root, "PUT", "add-canned-policy", document, name=name), (name, root.answer.body)
        assert succeeds(root, "PUT", "set-user-or-group-policy", policyName=name, userOrGroup=name, isGroup="false")
    return Admin(store, name, SECRET)


def account(store, name, **fields):
    root, body = Admin(store), {"accessKey": name, "secretKey": SECRET, **fields}
    assert succeeds(root, "PUT", "add-service-account", sealed=body), (name, root.answer.body)
    return Admin(store, name, SECRET)


def reads(admin):
    return admin.send("GET", "/box/a").status == 200


def test_named_policies(work):
    plain, denial = policy(READ), json.dumps({**READ, "Effect": "Deny"})
    never = json.dumps({**READ, "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}})
    documents = {
        "trailing": plain + "}\nEOF", "lower": plain.replace("Statement", "statement"),
        "foreign": '{"dialect": "aws", "n": 12345678901234567890123,' + plain[1:],
        "effects": plain.replace('"Effect"', '"Effect": "Deny", "Effect"'),
        "cases": plain.replace('"Effect": "Allow"', '"Effect": "Deny", "effect": "Allow", "Effect": "Deny"'),
        "actions": plain.replace('"Resource"', '"Action": "s3:PutObject", "Resource"'),
        "resources": plain.replace('/*"]', '/*"], "Resource": "arn:aws:s3:::other/*"'),
        "statements": f'{{"Statement": [{denial}, {denial}], {plain[1:]}',
        "merged": f'{{"Statement": [{never}], {plain[1:]}',
        "latin": policy({**READ, "Sid": "SID"}).replace("SID", "f\xfcr"),
        "long": policy({**READ, "Sid": "x" * 20_300})}
    assert not compare(work, lambda store, name, text: {"reads": reads(user(store, name, text.encode("latin-1")))},
                       documents)


def test_inline_policies(work):
    def play(store, name, document):
        edited = account(store, name + "2", policy=json.loads(policy({**READ, "Action": "s3:PutObject"})))
        assert succeeds(Admin(store), "POST", "update-service-account", sealed={"newPolicy": document},
                        accessKey=name + "2")
        return {"new": reads(account(store, name, policy=document)), "edited": reads(edited)}

    assert not compare(work, play, {
        "empty": {}, "blank": {"Version": "", "Statement": None}, "list": {"Statement": []}, "named": {"ID": "x"},
        "version": {"Version": "2012-10-17"}, "both": json.loads(policy()), "foreign": {"Comment": "x"},
        "lower": {"version": "2012-10-17", "Statement": []}, "long": json.loads(policy({**READ, "Sid": "x" * 3950}))})


def test_admin_actions(work):
    def after(hours):
        return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=hours)).isoformat()

    def may(*actions, effect="Allow", **operators):
        condition = {operator: {"svc:DurationSeconds": value} for operator, value in operators.items()}
        return [READ, {"Effect": effect, "Action": [f"admin:{action}" for action in actions],
                       **({"Condition": condition} if condition else {})}]

    def play(store, name, statements):
        me = user(store, name, statements and policy(*statements).encode())
        own, other = account(store, name + "-key", targetUser=name), user(store, name + "-other").access_key
        group, secret = {"group": name, "members": [other]}, {"secretKey": SECRET, "status": "enabled"}
        assert succeeds(Admin(store), "PUT", "update-group-members", group)
        return {
            "info": succeeds(me, "GET", "user-info", accessKey=name),
            "secret": succeeds(me, "PUT", "add-user", sealed=secret, accessKey=name),
            "list": succeeds(me, "GET", "list-access-keys-bulk", listType="all"),
            "info by key": succeeds(own, "GET", "user-info", accessKey=name),
            "secret by key": succeeds(own, "PUT", "add-user", sealed=secret, accessKey=name),
            "list by key": succeeds(own, "GET", "list-service-accounts", user=name),
            **{f"create {hours}": succeeds(me, "PUT", "add-service-account",
                                           sealed={"expiration": hours and after(hours)}) for hours in (None, 1, 3)},
            **{f"edit {hours}": succeeds(me, "POST", "update-service-account", sealed={"newExpiration": after(hours)},
                                         accessKey=own.access_key) for hours in (1, 3)},
            "remove": succeeds(me, "DELETE", "delete-service-account", accessKey=own.access_key),
            "set": succeeds(me, "PUT", "set-user-or-group-policy", policyName="readonly", userOrGroup=other,
                            isGroup="false"),
            "disable group": succeeds(me, "PUT", "set-group-status", group=name, status="disabled"),
            "leave": succeeds(me, "PUT", "update-group-members", {**group, "isRemove": True}),
            "disable": succeeds(me, "PUT", "set-user-status", accessKey=other, status="disabled"),
            "restart": succeeds(me, "POST", "service", action="restart", type="2", **{"dry-run": "true"})}

    assert not compare(work, play, {
        "nothing": None, "plain": [READ],
        "barred": may("CreateUser", "GetUser", "CreateServiceAccount", effect="Deny"),
        "unused": may("DisableUser", "DisableGroup", "RemoveUserFromGroup", "UpdatePolicyAssociation"),
        "used": may("EnableUser", "EnableGroup", "AddUserToGroup", "CreateUser", "ServiceRestart"),
        "capped": may("CreateServiceAccount", effect="Deny", NumericGreaterThan="7200"),
        "expiring": may("CreateServiceAccount", effect="Deny", Null="true"),
        "editor": may("UpdateServiceAccount", NumericLessThan="7200")})


def test_the_jobs_of_helm_charts(work):
    with real_minio.started(work) as minio, running("1 host") as c:
        minio.mc("alias", "set", "k", c.hosts[0].s3, c.access_key, c.secret_key)
        (work / "p.json").write_text(policy(READ))
        for line in ("admin service restart k --json", "admin service restart k --wait --json",
                     f"admin policy create k read {work}/p.json", f"admin user add k app {'s' * 8}",
                     "admin policy attach k read --user=app", "admin user enable k app", "admin group add k team app",
                     "admin group enable k team", "mb k/box --ignore-existing --region=us-east-1", "stat k/box",
                     "version suspend k/box", "anonymous set none k/box", "quota set k/box --size 1GiB",
                     "tag set k/box owner=app", "rm -r --force k/box"):
            minio.mc(*line.split())
        for key in "abc":
            assert Admin(c).send("PUT", f"/box/{key}", b"12345").status == 200
        eventually("the usage", lambda: re.search(r"size: 15 B\s+Objects count: 3", minio.mc("stat", "k/box")))
        for line, advice in ("admin trace k", "`kofn trace`"), ("admin kms key status k", "`kofn bucket info`"):
            done = subprocess.run(["mc", *line.split()], env=minio.env, capture_output=True, text=True, timeout=60)
            assert done.returncode == 1 and advice in done.stdout + done.stderr, done


FILES = ("a.txt", "plain", "site/index.html", "site/.hidden", "site/img/ü +&.png")
PREFIXES = ("", "/p", "/p/", "/q/r")


def generated_line(pick):
    bucket = "m/" + pick(["one", "one", "one", "two"])
    target = bucket + pick(PREFIXES)
    return pick([
        f"mb {pick(['', '-p', '--ignore-existing --with-versioning', '-l', '--nope'])} {bucket}",
        f"mb {pick(['m/No_name m/two', 'm', bucket + '/folder'])}",
        f"ls {pick(['', '-r'])} {pick([target, target, 'm'])}",
        f"cp -q {pick(['a.txt', 'a.txt plain', 'site', 'absent'])} {bucket}{pick(['', '/p/', '/file'])}",
        f"cp --recursive {pick(['site', 'site/', './site/img/.', 'plain'])} {target}",
        *[f"anonymous set {pick(['none', 'private', 'download', 'download', 'upload', 'public', 'x'])} {target}"] * 2,
        f"version {pick(['enable', 'suspend'])} {bucket}",
        pick([f"admin user add m {pick(['app', 'bob'])} {pick(['long-enough', 'short'])}",
              f"admin policy create m read {pick(['read.json', 'read.json', 'plain'])}",
              f"admin policy attach m {pick(['read', 'readonly writeonly'])} {pick(['--user=app', '-u bob', ''])}"])])


def get(store, target):
    return real_minio.request(store.hosts[0].s3_port, (store.access_key, store.secret_key), "GET", target)


def effects(store):
    root, found = Admin(store), {}
    for bucket in "one", "two":
        for query in "", "?versioning", "?object-lock":
            status, body = get(store, f"/{bucket}{query}")
            found[bucket, query] = status, status == 200 and re.findall(rb"<(?:Key|Size|Status)>(.*?)<", body)
        for key in "large", "a.txt", "p/index.html", "p/plain":
            head = root.send("HEAD", f"/{bucket}/{key}")
            found[bucket, key] = head.status == 200 and [
                head.headers[name] for name in ("etag", "content-type", "cache-control", "x-amz-meta-by")]
    for name in "app", "bob":
        info = root.ask("GET", "user-info", accessKey=name)
        found[name] = info if isinstance(info, str) else sorted(info.get("policyName", "").split(","))
    return found


def public_grants(store):
    """Returns the (action, resource, prefix) of all bucket policies."""
    grants = set()
    for bucket in "one", "two":
        status, body = get(store, f"/{bucket}?policy")
        for s in json.loads(body)["Statement"] if status == 200 else []:
            prefixes = s["Condition"]["StringEquals"]["s3:prefix"] if "Condition" in s else [""]
            grants |= set(itertools.product(s["Action"], s["Resource"], prefixes))
    return grants


def bucket_grants(permissions):
    """With several prefixes, MinIO's mc keeps or loses these depending on how it has merged statements."""
    for target, permission in permissions.items():
        reads, writes = permission in ("download", "public"), permission in ("upload", "public")
        for action, due in (("GetBucketLocation", reads or writes), ("ListBucketMultipartUploads", writes),
                            ("ListBucket", reads and target.count("/") == 1)):
            if due:
                yield f"s3:{action}", f"arn:aws:s3:::{target.split('/')[1]}", ""


def test_the_images_mc_does_what_minios_does(work):
    """MinIO's mc runs each line against MinIO, and the image's against kofn."""
    seed = int(os.environ.get("KOFN_TEST_SEED", "1"))
    pick, files, permissions = random.Random(seed).choice, work / "files", {}
    (files / "site/img").mkdir(parents=True)
    for i, name in enumerate(FILES):
        (files / name).write_text("x" * 700 * i)
    (files / "site/link").symlink_to("../plain")
    (files / "large").write_bytes(bytes(16 << 20) + b"end")
    (files / "read.json").write_text(policy(READ))
    lines = ["mb m/one", "cp --attr by=me;Cache-Control=max-age=9 large m/one", "admin user add m app long-enough",
             "admin policy create m read read.json", *["admin policy attach m read --user app"] * 2,
             *(generated_line(pick) for _ in range(25)), "ls -r m/one"]

    def run(program, env, line):
        done = subprocess.run([*program, *line.split()], env=env, cwd=files, capture_output=True, text=True, timeout=99)
        listed = sorted(re.findall(r"^\[.*?\](.*)", done.stdout, re.M))
        if "stays public" in done.stderr:  # MinIO's mc reports a success.
            target = line.split()[3]
            assert any(target.startswith(t) and t != target and p not in ("none", "private")
                       for t, p in permissions.items()), done
            return 0, listed
        return done.returncode, listed

    with real_minio.started(work) as minio, running("1 host") as c:
        ours = {**os.environ, "MC_HOST_m": c.hosts[0].s3.replace("//", f"//{c.access_key}:{c.secret_key}@")}
        for i, line in enumerate(lines):
            story = f"seed {seed}: {lines[:i + 1]}"
            result = run([BINARY, "mc"], ours, line)
            assert result == run(["mc"], minio.env, line) and effects(c) == effects(MinioAsCluster()), story
            if line.startswith("anonymous") and result[0] == 0:
                permissions[line.split()[3]] = line.split()[2]
            of_prefixes = {g for g in public_grants(MinioAsCluster()) if "/" in g[1] or g[2]}
            assert public_grants(c) == of_prefixes | set(bucket_grants(permissions)), story
