"""test_evaluation.py: the table of evaluation.py, against kofn and against a real MinIO."""
import functools
import json
import re
import urllib.parse

import pytest

import access_logs
import real_minio
from directory import admin, new_key
from evaluation import BUCKETS, LISTED, ROWS, SHARED_POLICY, fill, send
from policies import policy
from user_keys import basic
from wire import expect, running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(60)]


def policy_names(row, kind, store):
    """Stores the policies of one field of a row, and yields their names."""
    for n, statements in enumerate(getattr(row, kind)):
        name = statements if isinstance(statements, str) else f"{row.name}-{kind}-{n}"
        if name != statements:
            store(name, policy(*statements))
        yield name


def groups_of(row, store):
    for kind, first in ("disabled_groups", 0), ("groups", len(row.disabled_groups)):
        for n, name in enumerate(policy_names(row, kind, store), first):
            yield f"{row.name}-{n}", name, kind == "groups"


def listed(port, pair):
    status, _, body = send(port, pair, "s3:ListAllMyBuckets")
    assert status == 200, body
    return [name for name in re.findall(r"<Name>(.*?)</Name>", body.decode()) if name in BUCKETS]


def add_to_kofn(c, row):
    def store(name, document):
        admin(c, "PUT", f"policies?name={name}", json.loads(document))

    groups = list(groups_of(row, store))
    for group, name, enabled in groups:
        admin(c, "PUT", f"groups?name={group}", {"policies": [name], "enabled": enabled})
    admin(c, "POST", "users", {"name": row.name, "policies": list(policy_names(row, "policies", store)),
                               "groups": [group for group, _, _ in groups]})
    return new_key(c, row.name, policy=policy(*row.limit) if row.limit else "readwrite")


def test_kofn(work):
    """Each request gets its verdict, `explain` agrees, and the access log has the same reason for each 403"""
    log, reasons = work / "access.log", {}
    with running("1 host", server=f"access_log: {log}") as c:
        port = c.hosts[0].s3_port
        fill(port, (c.access_key, c.secret_key))
        expect(c.request("PUT", "/shared?policy", policy(*SHARED_POLICY)), 204)
        for row in ROWS:
            pair = add_to_kofn(c, row)
            for action, resource, allowed, _ in row.asks():
                path, _, prefix = resource.partition("?prefix=")
                context = ["aws:SourceIp=127.0.0.1", "aws:SecureTransport=false"]
                context += [f"s3:prefix={prefix}"] * bool(prefix)
                said = admin(c, "GET", "explain?" + urllib.parse.urlencode(
                    {"user": row.name, "key": pair[0], "action": action, "resource": f"arn:aws:s3:::{path}",
                     "context": context}, doseq=True))
                status, request_id, body = send(port, pair, action, resource)
                assert status in ((200, 204) if allowed else (403,)), (row.name, row.source, action, resource, body)
                assert said["allowed"] == allowed, (row.name, action, resource, said)
                reasons[request_id] = "-" if allowed else said["reason"]
            if row.name in LISTED:
                assert listed(port, pair) == LISTED[row.name], row.name
            if row.name == "variable":  # It may list a folder of the bucket.
                assert listed(port, pair) == ["docs"]
        answer = c.request("GET", "/docs", headers=basic(c.access_key, "mistyped"), auth=False)
        reasons[answer.headers["x-amz-request-id"]] = "the secret key is wrong"
    lines = map(access_logs.parse, log.read_text().splitlines())
    assert {line["request_id"]: line["reason"] for line in lines if line["request_id"] in reasons} == reasons
    assert {"statement 2 of policy explicit-policies-0 denies s3:GetObject",
            "statement 1 of policy group-denies-groups-0, through group group-denies-0, denies s3:GetObject",
            "statement 2 of the bucket's policy denies s3:GetObject",
            "statement 2 of the access key's inline policy denies s3:GetObject",
            "the access key's inline policy does not allow s3:PutObject",
            "no policy, ownership or ACL allows s3:ListBucket",
            "no policy allows s3:CreateBucket"} <= set(reasons.values())


def add_to_minio(mc, work, row):
    def file_of(document):
        (work / "policy.json").write_text(document)
        return work / "policy.json"

    def store(name, document):
        mc("policy", "create", "m", name, file_of(document))

    pair = row.name, "a secret for this test"
    mc("user", "add", "m", *pair)
    if row.policies:
        mc("policy", "attach", "m", *list(policy_names(row, "policies", store)), "--user", row.name)
    for group, name, enabled in groups_of(row, store):
        mc("group", "add", "m", group, row.name)
        mc("policy", "attach", "m", name, "--group", group)
        if not enabled:
            mc("group", "disable", "m", group)
    if not row.limit:
        return pair
    made = json.loads(mc("user", "svcacct", "add", "m", row.name, "--policy", file_of(policy(*row.limit)), "--json"))
    return made["accessKey"], made["secretKey"]


@real_minio.needed
@pytest.mark.unshare("--net")
def test_minio(work):
    """MinIO gives the same verdicts, and the other one exactly where the table says so"""
    with real_minio.started(work) as minio:
        mc = functools.partial(minio.mc, "admin")
        fill(real_minio.PORT, real_minio.ROOT)
        wrong = []
        for row in (row for row in ROWS if row.in_minio):
            pair = add_to_minio(mc, work, row)
            for action, resource, allowed, differs in row.asks():
                status = send(real_minio.PORT, pair, action, resource)[0]
                if status not in ((200, 204) if allowed != differs else (403,)):
                    wrong.append((row.name, action, resource, status))
            if row.name in LISTED and listed(real_minio.PORT, pair) != LISTED[row.name]:
                wrong.append((row.name, "ListBuckets"))
        assert not wrong, wrong
        with running("1 host") as c:
            for ours in admin(c, "GET", "policies")["policies"]:
                theirs = json.loads(mc("policy", "info", "m", ours["name"], "--json"))["policyInfo"]["Policy"]
                assert meaning(theirs) == meaning(ours["document"]), ours["name"]


def meaning(document):
    return sorted((s["Effect"], sorted(s["Action"]), s.get("Resource", [])) for s in document["Statement"])
