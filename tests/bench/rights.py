"""rights.py: what named policies and tokens cost: the CPU time of a GET of 4 KiB beside root's, in the same cluster.

The user is in five groups with two policies each, and only the last policy allows the request. Requests are signed."""
import copy
import json
import re
import urllib.parse
from typing import TYPE_CHECKING, Any

import subjects
from page import Table
from peer_tls import CONNECTIONS, cpu_us, row
from program import kofn
from sign import Signed

if TYPE_CHECKING:
    from bench import Bench

SIZE = 4 << 10
USERS, POLICIES, GROUPS_OF_USER, POLICIES_OF_GROUP = 10_000, 1_000, 5, 2


def document(bucket: str) -> dict[str, Any]:
    arn = f"arn:aws:s3:::{bucket}"
    return {"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": ["s3:ListBucket", "s3:GetBucketLocation"], "Resource": arn},
        {"Effect": "Allow", "Action": ["s3:PutObject", "s3:DeleteObject"], "Resource": arn + "/${aws:username}/*"},
        {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"{arn}/*"},
        {"Effect": "Deny", "Action": "s3:*", "Resource": f"{arn}/private/*"}]}


def populate(subject: subjects.Kofn, users: int, policies: int, dialect: str) -> dict[str, str]:
    """Returns a key of the user who is measured."""
    host, file = subject.cluster.hosts[0], subject.cluster.dir / "catalog.yaml"
    groups, last = policies // POLICIES_OF_GROUP, GROUPS_OF_USER * POLICIES_OF_GROUP - 1
    file.write_text(json.dumps({
        "policies": {f"{dialect}{p}": document(subjects.BUCKET if p == last else f"team-{p}") | {"dialect": dialect}
                     for p in range(policies)},
        "groups": {f"{dialect}{g}": {"policies": [f"{dialect}{g * POLICIES_OF_GROUP + n}"
                                                  for n in range(POLICIES_OF_GROUP)]} for g in range(groups)},
        "users": {f"{dialect}{u}": {"groups": [f"{dialect}{(u + n) % groups}" for n in range(GROUPS_OF_USER)],
                                    "dialect": dialect} for u in range(users)}}))
    kofn(host, "catalog", "apply", file)
    return dict(json.loads(kofn(host, "key", "create", f"{dialect}0", "--json").stdout))


def assume_role(subject: subjects.Kofn, key: dict[str, str], policy: Any = None) -> tuple[str, str]:
    """Returns ACCESS:SECRET and the token."""
    form = {"Action": "AssumeRole", "Version": "2011-06-15"} | ({"Policy": json.dumps(policy)} if policy else {})
    request = Signed(subject.cluster, "POST", "/", headers={"content-type": "application/x-www-form-urlencoded"},
                     body=urllib.parse.urlencode(form).encode())
    request.access, request.secret, request.service = key["access_key"], key["secret_key"], "sts"
    answer = subject.cluster.request("POST", "/", request.body, request.sign().headers, auth=False)
    said = dict(re.findall(r"<(\w+)>([^<]+)<", answer.body.decode()))
    assert answer.status == 200, said
    return f"{said['AccessKeyId']}:{said['SecretAccessKey']}", said["SessionToken"]


def caller(root: subjects.Kofn, name: str, pair: str, token: str = "") -> subjects.Kofn:
    other = copy.copy(root)
    other.name, other.user, other.token = name, pair, token
    return other


def measure(bench: "Bench") -> Table:
    root = bench.start(subjects.kofn(bench.dir, bench.binary, "one", "rights"))
    shrink = 20 if bench.args.quick else 1
    key = populate(root, USERS // shrink, POLICIES // shrink, "aws")
    moved = populate(root, 1, GROUPS_OF_USER * POLICIES_OF_GROUP, "minio")
    bench.fill(root, SIZE)
    root.cluster.wait_whole()
    others = [caller(root, "a user in five groups", f"{key['access_key']}:{key['secret_key']}"),
              caller(root, "that user's token", *assume_role(root, key)),
              caller(root, "the same with a session policy", *assume_role(root, key, document(subjects.BUCKET))),
              caller(root, "such a user in the dialect minio", f"{moved['access_key']}:{moved['secret_key']}")]
    base, *rounds = bench.rounds_of([root, *others], "GET", SIZE, CONNECTIONS, sign=True)
    return (f"rights: CPU time of one host for a GET of 4 KiB, with {USERS // shrink:,} users and "
            f"{POLICIES // shrink:,} policies", ["caller", "µs as root", "µs", "more"],
            [row(s.name, cpu_us(base), cpu_us(got)) for s, got in zip(others, rounds, strict=True)])
