"""test_revisions.py: of the saves that name the same revision at the same time, one wins, on whichever hosts."""
import calendar
import concurrent.futures
import json

import pytest

from wire import expect

HEADER = "x-kofn-revision"
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def tagging(n):
    return f"<Tagging><TagSet><Tag><Key>by</Key><Value>writer{n}</Value></Tag></TagSet></Tagging>"


def policy(n):
    return json.dumps({"Statement": [{"Sid": f"writer{n}", "Effect": "Deny", "Principal": "*",
                                      "Action": "s3:GetObject", "Resource": "arn:aws:s3:::revised/none"}]})


@pytest.fixture(scope="module")
def older(c):
    """Returns the id of a noncurrent version, whose tags lie in a register."""
    for bucket in ("revised", "revised-versions"):
        c.make_bucket(bucket)
    c.put("revised", "a", b"a")
    expect(c.request("PUT", "/revised-versions?versioning", VERSIONING), 200)
    return [c.put("revised-versions", "a", b"a") for _ in range(2)][0].headers["x-amz-version-id"]


@pytest.mark.parametrize(("path", "body"), [
    ("/revised?tagging", tagging), ("/revised?policy", policy), ("/revised/a?tagging", tagging),
    ("/revised-versions/a?tagging&versionId={}", tagging)], ids=["bucket_tags", "policy", "tags", "older_tags"])
def test_one_save_wins(c, older, path, body):
    path = path.format(older)
    for first in range(0, 9, 3):
        revision = c.request("GET", path, headers={HEADER: "any"}).headers.get(HEADER, "none")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            answers = [pool.submit(c.request, "PUT", path, body(first + i), {HEADER: revision}, host=i)
                       for i in range(3)]
        (winner,) = (i for i, answer in enumerate(answers) if answer.result().status < 300)
        now = c.request("GET", path, headers={HEADER: "any"})
        assert f"writer{first + winner}".encode() in now.body
        assert now.headers[HEADER] == answers[winner].result().headers[HEADER]
        expect(c.request("PUT", path, body(99), {HEADER: revision}), 412)
    assert HEADER not in c.request("GET", path).headers


def test_one_retention_wins(c):
    expect(c.request("PUT", "/revised-lock", headers={"x-amz-bucket-object-lock-enabled": "true"}), 200)
    c.put("revised-lock", "a", b"a")

    def retain(year, revision, host=0):
        until = f"<RetainUntilDate>{year}-01-01T00:00:00Z</RetainUntilDate>"
        body = f"<Retention><Mode>GOVERNANCE</Mode>{until}</Retention>"
        headers = {HEADER: revision, "x-amz-bypass-governance-retention": "true"}
        return c.request("PUT", "/revised-lock/a?retention", body, headers, host=host).status

    with concurrent.futures.ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda i: retain(2090 + i, "none", i), range(3)))
    assert answers.count(200) == 1
    won = 2090 + answers.index(200)
    assert str(won).encode() in c.request("GET", "/revised-lock/a?retention").body
    assert retain(2080, "none") == 412
    assert retain(2080, f"GOVERNANCE {calendar.timegm((won, 1, 1, 0, 0, 0))}000") == 200
