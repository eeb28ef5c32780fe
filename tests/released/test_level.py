"""test_level.py: repair waits for the last released host, mends what the release left, and bars the way back."""
import json
import shutil
import signal
import time

import release
import segment_file
import sites
from cluster import tree
from program import kofn
from snapshots import BODY, back, start_from_snapshot, whole_again
from stock import Probe
from upgrading import PURGE_AFTER_S, heal_queue, install, level, start, stop, wait_for_todays_level, write_degraded
from wire import eventually, expect, running

VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def rows(c, key):
    """Returns how many rows each drive has of a key."""
    return [len(s["rows"]) for s in c.hosts[0].admin_json(f"/admin/v1/where?bucket=deleted&key={key}")["slots"]]


def delete_two(c):
    """The last host misses the second deletion, and keeps that object."""
    c.make_bucket("deleted")
    for key in ("everywhere", "missed"):
        c.put_whole("deleted", key, b"d" * 200_000)
    expect(c.delete("deleted", "everywhere"), 204)
    stop(c, c.hosts[-1], signal.SIGTERM)
    expect(c.delete("deleted", "missed"), 204)
    start(c, c.hosts[-1])


def refuses_a_snapshot(c, host):
    """Nothing can repair a restored host yet, so its peers of both builds refuse it. If it hears of its loss from the
    newer one, it withdraws its drive and serves from theirs."""
    c.make_bucket("bucket")
    c.put_whole("bucket", "key", BODY)
    stop(c, host, signal.SIGTERM)
    marks = start_from_snapshot(c, host)
    marks.wait(host, "restored")
    for peer in c.hosts:
        if peer is not host:
            c.wait_sight(peer, [host], up=False)
    answer = c.get("bucket", "later", host=host)
    if answer.status != 503:
        assert expect(answer, 200).body == BODY
        marks.wait(host, "does not count towards quorums")
    stop(c, host, signal.SIGTERM)
    back(c, host, "now")
    whole_again(c, host)


def refuses_what_is_new(c, host):
    """An upgraded host takes no foreign version and no rule of replication, and finds versions on released drives."""
    install(c, host, release.TODAY)
    host.config.write_text(f"{host.config.read_text()}remotes: {json.dumps([sites.remote('self', c)])}\n")
    start(c, host)
    c.make_bucket("kept")
    expect(c.request("PUT", "/kept?versioning", VERSIONING), 200)
    foreign = {"x-kofn-import-time": "2021-03-01T12:00:00.000Z", "x-kofn-import-version-id": "theirs"}
    for method, query in (("PUT", ""), ("DELETE", ""), ("POST", "?uploads")):
        assert b"until every host" in expect(c.request(method, f"/kept/k{query}", b"", foreign, host=host), 501).body
    assert b"not every host" in expect(sites.set_rules(c, "kept", sites.rule("self/copy"), host=host), 400).body
    said = kofn(host, "catalog", "apply", "-", ends=2,
                text="buckets: {kept: {versioning: enabled, replication: [{to: self/copy}]}}")
    assert "until every host is upgraded" in said, said
    for other in c.hosts:
        expect(c.request("GET", "/kept?replication", host=other), 404)

    older, newer = (expect(c.put("kept", "k", body, host=host), 200).headers["x-amz-version-id"] for body in "12")
    assert c.request("GET", f"/kept/k?versionId={older}", host=host).body == b"1"
    expect(c.request("GET", "/kept/k?versionId=an-id-of-another-store", host=host), 404)
    expect(c.request("DELETE", f"/kept/k?versionId={newer}", host=host), 204)
    page = expect(c.request("GET", f"/kept?versions&key-marker=k&version-id-marker={newer}",
                            headers={"x-kofn-import-list": "true"}, host=host), 200)
    assert older.encode() in page.body and "x-kofn-import-list" not in page.headers


def waits_for_the_last(c, degraded):
    """Until then a host can go back to the release. A released host that is away still counts."""
    n1, n2, n3 = c.hosts
    refuses_what_is_new(c, n2)
    for host, binary in ((n1, release.TODAY), (n2, release.BINARY), (n2, release.TODAY)):
        install(c, host, binary)
        start(c, host)
        c.put_whole("deleted", "middle", b"m" * 200_000)
    assert not any(segment_file.of_drive(h.drives[0]) for h in c.hosts)
    refuses_a_snapshot(c, n2)
    time.sleep(2 * PURGE_AFTER_S)
    assert heal_queue(n1) == set(degraded) and rows(c, "everywhere") == [1, 1, 1]
    install(c, n3, release.TODAY)
    assert level(n1) == level(n2) == 1


def repairs(c, degraded):
    n1, _, n3 = c.hosts
    start(c, n3)
    wait_for_todays_level(c)
    c.wait_whole()
    before = set(c.dir.glob("n*/d*/data/*/*.*.*"))
    c.put_whole("deleted", "appended", b"a" * 200_000)
    assert all(segment_file.of_drive(h.drives[0]) for h in c.hosts) and set(c.dir.glob("n*/d*/data/*/*.*.*")) <= before
    for key in ("everywhere", "missed"):
        eventually(f"the purge of {key}", lambda key=key: rows(c, key) == [0, 0, 0])
        expect(c.get("deleted", key), 404)
    stop(c, n1, signal.SIGTERM)  # A read needs the healed chunks now.
    for probe in degraded.values():
        probe.check(c, n3)
    start(c, n1)


def stored_on(drive):
    """The file `lock` holds the id of the last process that has tried the drive, so its size may change."""
    return (drive / "index/data.mdb").read_bytes(), tree(drive) | {"lock": 0}


def bars_the_release(c, degraded, backup):
    n1, _, n3 = c.hosts
    install(c, n3, release.BINARY)
    before = stored_on(n3.drives[0])
    done = kofn(*n3.command[1:], binary=release.BINARY, ends=None)
    assert done.returncode > 0 and f"{n3.drives[0]}: the drive's index cannot be read" in done.stderr, done
    assert stored_on(n3.drives[0]) == before

    # With its directory from before the upgrade the release starts, and only its peers can stop it.
    upgraded = n3.dir.rename(c.dir / "upgraded")
    backup.rename(n3.dir)
    n3.start()
    for host in c.hosts:
        eventually(f"the refusal at {host.id}", lambda host=host: "host n3 runs an older release" in host.log_text())
    assert not n3.ready("read")
    c.wait_sight(n1, [n3], up=False, timeout=0)

    install(c, n3, release.TODAY)
    shutil.rmtree(n3.dir)
    upgraded.rename(n3.dir)
    c.write_config(n3)
    start(c, n3)
    c.wait_whole()
    for probe in degraded.values():
        probe.check(c, n3)


def from_level_2(c):
    """A host can go back until the last one is upgraded, and no longer."""
    n1, n2, n3 = c.hosts
    c.make_bucket("bucket")
    if release.LEVEL == 2:
        refuses_what_is_new(c, n2)
    else:
        install(c, n2, release.TODAY)
        start(c, n2)
    for host, binary in ((n1, release.TODAY), (n2, release.BINARY), (n2, release.TODAY)):
        install(c, host, binary)
        start(c, host)
        c.put_whole("bucket", "key", BODY, host=n1)
    stop(c, n3, signal.SIGTERM)
    backup = shutil.copytree(n3.dir, c.dir / "backup")
    assert level(n1) == level(n2) == release.LEVEL
    start(c, n3)
    wait_for_todays_level(c)
    c.put_whole("bucket", "key", BODY)
    c.wait_whole()
    bars_the_release(c, {"key": Probe("/bucket/key", BODY)}, backup)


def with_rollback_variable(c):
    """The variable on one host keeps the way back open for all, and the release starts with it."""
    for binary in release.TODAY, release.BINARY:
        for host in c.hosts:
            install(c, host, binary)
            host.start({"KOFN_ROLLBACK_TO": release.VERSION} if host is c.hosts[0] else {})
            c.wait_ready()
            c.wait_same_sight()
        if binary == release.TODAY:
            c.make_bucket("trial")
            c.put_whole("trial", "key", BODY)
        assert {level(host) for host in c.hosts} == {release.LEVEL}
        Probe("/trial/key", BODY).check(c, c.hosts[-1])


def at_the_same_level(c):
    """Every host can go back even after the last one is upgraded, and reads what today's build has stored."""
    c.make_bucket("bucket")
    probes = []
    for binary in release.TODAY, release.BINARY:
        for host in c.hosts:
            install(c, host, binary)
            start(c, host)
            key = f"key{len(probes)}"
            c.put_whole("bucket", key, BODY, host=host)
            probes.append(Probe(f"/bucket/{key}", BODY))
            for probe in probes:
                probe.check(c, host)
        c.wait_whole()
        assert {level(host) for host in c.hosts} == {release.LEVEL}


def main():
    release.build()
    with running(binary=release.BINARY, server="peer_timeout: 30s") as c:
        if release.LEVEL == release.TODAY_LEVEL:
            at_the_same_level(c)
            return
        if release.LEVEL == release.TODAY_LEVEL - 1:
            with running("1 host", binary=release.BINARY) as single:
                with_rollback_variable(single)
            with_rollback_variable(c)
        if release.LEVEL >= 2:
            from_level_2(c)
            return
        delete_two(c)
        degraded = write_degraded(c)
        config = c.hosts[-1].config.read_text()
        waits_for_the_last(c, degraded)
        backup = shutil.copytree(c.hosts[-1].dir, c.dir / "backup")
        (backup / "kofn.yaml").write_text(config)
        repairs(c, degraded)
        bars_the_release(c, degraded, backup)


if __name__ == "__main__":
    main()
