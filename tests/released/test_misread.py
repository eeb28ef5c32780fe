"""test_misread.py: the start and `kofn import --repair` set right what 0.4.0 has misread from MinIO's drives."""
import contextlib
import http.client
import http.server
import itertools
import os
import shutil
import subprocess
import sys
import threading
import time
import zlib
from xml.etree import ElementTree

import release
from heal_bed import away
from minio_shards import OPAQUE, misnumbered
from minio_swap import FOUR, PATIENCE_S, Swapped, accepting, contents, damage
from minio_volume import VERSIONING, import_drives, noise, put, s3, version
from real_minio import PORT, ROOT, request
from scratch import scratch
from upgrading import upgrade_all
from wire import eventually, expect, running

BUCKETS = ("box", "history", "later", "locked", "remade")
TAGS = b"<Tagging><TagSet><Tag><Key>by</Key><Value>a client</Value></Tag></TagSet></Tagging>"
RETENTION = "<Retention><Mode>%s</Mode><RetainUntilDate>2070-01-01T00:00:00Z</RetainUntilDate></Retention>"


def key(name):
    """Returns a path for which MinIO does not put the shards on the drives in their own order."""
    return "/" + next(path for n in itertools.count() if zlib.crc32((path := f"{name}{n}").encode()) % 4 != 3)


def enable_versions(bucket):
    s3(PORT, "PUT", f"/{bucket}", {"versioning": ""}, (VERSIONING % "Enabled").encode())


def histories():
    found = {}
    for bucket in BUCKETS:
        for item in ElementTree.fromstring(s3(PORT, "GET", f"/{bucket}", {"versions": ""})[1]).iterfind("*[{*}Key]"):
            path, query = f"/{bucket}/{item.findtext('{*}Key')}", {"versionId": item.findtext("{*}VersionId")}
            read = {} if item.tag.endswith("DeleteMarker") else version(PORT, path, query)
            found.setdefault(path, []).append(query | read | {"time": item.findtext("{*}LastModified")})
    return found


def fill():
    """0.4.0 copies wrong bytes if the ETag is opaque, and leaves out the other misnumbered versions."""
    for bucket in BUCKETS:
        put(f"/{bucket}", headers={"x-amz-bucket-object-lock-enabled": "true"} if bucket == "locked" else None)
    for name in ("box/tagged", "box/overwritten", "box/deleted", "history/null", "later/wrong", "locked/held",
                 "locked/compliance"):
        misnumbered(key(name), noise(5000), OPAQUE | {"x-amz-tagging": "by=minio"})
    misnumbered(key("box/large"), noise(1_500_000), OPAQUE)
    for name in ("box/left", "box/left-overwritten", "box/left-deleted", "later/left", "remade/left"):
        misnumbered(key(name), noise(300_000))
    enable_versions("history")
    put(key("history/null"), b"newer")
    put(key("history/long"), b"first")
    misnumbered(key("history/long"), noise(300_001), OPAQUE)
    misnumbered(key("history/long"), noise(5001))
    misnumbered(key("history/long"), noise(5002), OPAQUE)
    misnumbered(key("history/top"), noise(5003), OPAQUE)
    misnumbered(key("history/wiped"), noise(5004))
    put(key("history/wiped"), b"second")


def change_as_clients(original):
    for path, query in ((key("box/tagged"), {}), (key("history/long"), {
            "versionId": original[key("history/long")][2]["versionId"]})):
        s3(PORT, "PUT", path, query | {"tagging": ""}, TAGS)
    for name in ("box/overwritten", "box/left-overwritten", "box/left-deleted", "history/long"):
        put(key(name), b"a client's")
    for name in ("box/deleted", "box/left-deleted", "history/long"):
        s3(PORT, "DELETE", key(name))
    s3(PORT, "DELETE", key("history/wiped"), {"versionId": original[key("history/wiped")][0]["versionId"]})
    s3(PORT, "DELETE", key("history/null"), {"versionId": put(key("history/null"), b"for a moment")})
    enable_versions("later")
    for name in ("later/wrong", "later/left"):
        put(key(name), b"a client's")
    s3(PORT, "PUT", key("locked/held"), {"retention": ""}, (RETENTION % "GOVERNANCE").encode())
    s3(PORT, "PUT", key("locked/held"), {"legal-hold": ""}, b"<LegalHold><Status>ON</Status></LegalHold>")
    s3(PORT, "PUT", key("locked/compliance"), {"retention": ""}, (RETENTION % "COMPLIANCE").encode())
    s3(PORT, "DELETE", "/remade")
    put("/remade")


def expected_from(original, misread):
    expected = {path: [dict(one) for one in versions] for path, versions in misread.items()}
    for name in ("box/tagged", "box/large", "history/null", "history/long", "history/top", "later/wrong",
                 "locked/held"):
        right = {one["versionId"]: one["bytes"] for one in original[key(name)]}
        for one in expected[key(name)]:
            if one["versionId"] in right:
                one["bytes"] = right[one["versionId"]]
        assert expected[key(name)] != misread[key(name)], f"the release has read {name} correctly"
    expected[key("box/left")] = original[key("box/left")]
    expected[key("later/left")] += original[key("later/left")]
    expected[key("history/long")].insert(3, original[key("history/long")][1])
    return expected


class Doomed(http.server.BaseHTTPRequestHandler):
    """Passes requests on to kofn, and kills their sender once it has deleted the victim."""
    protocol_version = "HTTP/1.1"

    def forward(self):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT, timeout=PATIENCE_S)) as host:
            host.request(self.command, self.path, self.rfile.read(int(self.headers.get("content-length", 0))),
                         {name: value for name, value in self.headers.items() if name.lower() != "expect"})
            answer = host.getresponse()
            body = answer.read()
        if self.command == "DELETE" and self.path.startswith(self.server.victim) and "uploadId" not in self.path:
            self.server.sender.kill()
            return
        self.send_response_only(answer.status)
        for header in answer.getheaders():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward


def repair_until_deletion(host, victim):
    """The command shares the state of the start, which therefore has to finish its work."""
    state = next(host.dir.glob("data1/.kofn/**/kofn/import-*.json")).parents[1]
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Doomed) as proxy:
        proxy.victim = victim
        proxy.sender = subprocess.Popen(
            [release.TODAY, "import", "--from-drives", host.dir / FOUR, "--repair", "--bucket", victim.split("/")[1],
             "--endpoint", f"http://127.0.0.1:{proxy.server_port}", f"127.0.0.1:{host.admin_port}"],
            env=host.env | {"XDG_STATE_HOME": str(state), "KOFN_ROOT_ACCESS_KEY": ROOT[0],
                            "KOFN_ROOT_SECRET_KEY": ROOT[1]})
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        assert proxy.sender.wait(PATIENCE_S) < 0
        proxy.shutdown()


def check_start(work):
    host = Swapped(work, FOUR)
    with host.minio():
        fill()
        original = histories()
    host.binary = release.BINARY
    with host.serving(**accepting(host.refusal())):
        change_as_clients(original)
        misread = histories()
    host.binary = release.TODAY
    with host.serving(KOFN_MOVE_LATER="on"):
        repair_until_deletion(host, key("locked/held"))
        assert key("locked/held") not in histories()
    with host.started():
        while host.alive() and "is repaired" not in host.log_text() and "serving S3" not in host.log_text():
            time.sleep(0.002)
    killed = host.log_text()
    with host.serving():
        expected, repaired = expected_from(original, misread), histories()
        assert repaired == expected, [(path, repaired.get(path), expected.get(path)) for path in repaired | expected
                                      if repaired.get(path) != expected.get(path)]
        said = killed + host.log_text()
        assert f"{key('locked/compliance')[1:]}, version" in said and "kofn serves wrong bytes" in said
        assert "tried again" not in host.log_text()
        host.run("minio", "remove", ends=None)
        left = {"/" + str(path.parent.relative_to(work / "data2")) for path in work.glob("data2/[a-z]*/*/xl.meta")}
        assert left >= {*map(key, ("box/overwritten", "box/deleted", "locked/compliance", "history/wiped"))}, left
        assert not left & {*map(key, ("box/large", "box/left", "history/top"))}, left


def check_no_false_success(work):
    host, path = Swapped(work, FOUR), key("locked/compliance")
    with host.minio():
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        misnumbered(path, noise(5000), OPAQUE)
        put("/locked/sound", b"1")
    host.binary = release.BINARY
    with host.serving():
        s3(PORT, "PUT", path, {"retention": ""}, (RETENTION % "COMPLIANCE").encode())
    host.binary = release.TODAY
    for postponed, removal_ends in (("on", 2), ("off", 1)):
        with host.serving(KOFN_MOVE_AGAIN="on", KOFN_MOVE_LATER=postponed):
            assert s3(PORT, "GET", path)[1] != noise(5000)
            assert "are not verified" in host.log_text() and "and verified" not in host.log_text()
            assert ("First restart" in host.run("minio", "remove", ends=removal_ends)) == (postponed == "on")


def check_leftover_variables(work):
    """The release has asked about the remnant and the damage, and has taken the hold from most drives."""
    host, hold = Swapped(work, FOUR, KOFN_MOVE_AGAIN="on"), {"legal-hold": ""}
    with host.minio():
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        for name in ("damaged", "remnant", "held"):
            put(f"/locked/{name}", noise(300_000))
        stale = (work / "data1/locked/held/xl.meta").read_bytes()
        s3(PORT, "PUT", "/locked/held", hold, b"<LegalHold><Status>ON</Status></LegalHold>")
    (work / "data1/locked/held/xl.meta").write_bytes(stale)
    for n in (1, 2, 3):
        shutil.rmtree(work / f"data{n}/locked/remnant")
        damage(next(work.glob(f"data{n}/locked/damaged/*/part.1")))
    host.binary = release.BINARY
    host.env |= accepting(host.refusal())
    for host.binary in (release.BINARY, release.TODAY, release.TODAY):
        with host.serving():
            assert "locked/damaged" in host.log_text()
            assert b">ON<" in s3(PORT, "GET", "/locked/held", hold)[1]
    for path in work.glob("data?/locked/held"):
        shutil.rmtree(path)
    assert "KOFN_MOVE_ACCEPT=" in host.refusal()


def check_disputed_hold(work):
    """The release has left out two versions whose hold is on half of the drives. One lies beneath a newer version."""
    host, paths = Swapped(work, FOUR), (key("locked/current"), key("locked/older"))
    with host.minio():
        put("/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
        ids = {path: {"versionId": write(path, noise(5000))}
               for path, write in zip(paths, (misnumbered, put), strict=True)}
        put(paths[1], b"newer")
        stale = {file: file.read_bytes() for file in work.glob("data[12]/locked/*/xl.meta")}
        for path in paths:
            s3(PORT, "PUT", path, ids[path] | {"legal-hold": ""}, b"<LegalHold><Status>ON</Status></LegalHold>")
    for file, before in stale.items():
        file.write_bytes(before)
    host.binary = release.BINARY
    host.env |= accepting(host.refusal())
    for host.binary in (release.BINARY, release.TODAY):
        with host.serving():
            assert s3(PORT, "GET", "/locked", {"versions": ""})[1].count(b"<Version>") == 1
            assert "frees that space" not in " ".join(host.run("status", ends=None).split())
    assert host.log_text().count("KOFN_MOVE_AGAIN=on asks") == 2
    said = host.refusal(KOFN_MOVE_AGAIN="on")
    assert said.count("the legal hold of version") == 2 and "would not migrate" in said
    assert "the code in KOFN_MOVE_ACCEPT does not match" in said
    with host.serving(KOFN_MOVE_AGAIN="on", **accepting(said)):
        assert all(s3(PORT, "GET", path, ids[path])[1] == noise(5000) for path in paths)
        assert s3(PORT, "GET", paths[1])[1] == b"newer"


@contextlib.contextmanager
def unmounted(drive):
    for lock in drive.glob(".kofn/kofn_state/lock"):
        os.utime(lock, (1, 1))  # The next start could come within the same second.
    aside = drive.rename(drive.with_name("unmounted"))
    drive.mkdir()
    yield
    shutil.rmtree(drive)
    aside.rename(drive)


def check_unmounted_drive(work):
    """The release has its ledgers only on the first drive."""
    host, (wrong, left, deleted) = Swapped(work, FOUR), map(key, ("box/wrong", "box/left", "box/deleted"))
    with host.minio():
        put("/box")
        misnumbered(wrong, noise(5000), OPAQUE)
        misnumbered(left, noise(5000))
        put(deleted, b"1")
        s3(PORT, "PUT", "/box", {"tagging": ""}, TAGS)
    host.binary = release.BINARY
    with host.serving(**accepting(host.refusal())):
        s3(PORT, "DELETE", deleted)
        s3(PORT, "DELETE", "/box", {"tagging": ""})
    host.binary = release.TODAY
    with unmounted(work / "data1"), host.serving():
        assert contents() == {wrong.removeprefix("/box/"): noise(5000)}
    for again in ("off", "on"):
        with host.serving(KOFN_MOVE_AGAIN=again):
            assert contents() == {path.removeprefix("/box/"): noise(5000) for path in (wrong, left)}
            assert request(PORT, ROOT, "GET", "/box?tagging")[0] == 404
            assert len({copy.parent for copy in work.glob("data?/.kofn/move/*")}) == 4
            assert "frees that space" in " ".join(host.run("status", ends=None).split())
    assert "everything is migrated and verified" in host.log_text()


def check_outdated_state(work, is_outdated=True):
    """The release migrates twice. If the first drive misses the second migration, that state is on the second drive."""
    host, left = Swapped(work, FOUR), key("box/left")
    with host.minio():
        put("/box")
        put("/other")
        misnumbered(left, noise(5000))
    host.binary = release.BINARY
    with host.serving(**accepting(host.refusal())):
        pass
    with host.minio():
        put("/other/deleted", b"1")
        s3(PORT, "PUT", "/other", {"tagging": ""}, TAGS)
    # If two drives got all files in the same clock ticks, the returning one would show no change to ask about.
    os.utime(work / "data1/other/deleted/xl.meta")
    if is_outdated:
        with unmounted(work / "data1"), host.serving(**accepting(host.refusal())):
            s3(PORT, "DELETE", "/other/deleted")
            s3(PORT, "DELETE", "/other", {"tagging": ""})
    host.binary = release.TODAY
    with unmounted(work / "data2"):
        assert_adds_nothing(host)
    if is_outdated:
        assert_adds_nothing(host)
    else:
        with host.serving():
            assert s3(PORT, "GET", left)[1] == noise(5000)


def check_doubted_state(work):
    """A state that only might have been outdated counts again when all drives are back."""
    check_outdated_state(work, is_outdated=False)


def check_replaced_drive(work):
    """Nothing shows whether the old disk had another record, even after MinIO's files are restored."""
    host, left = Swapped(work, FOUR), key("box/left")
    with host.minio():
        put("/box")
        misnumbered(left, noise(5000))
    host.binary = release.BINARY
    with host.serving(**accepting(host.refusal())):
        pass
    host.binary = release.TODAY
    old = (work / "data2").rename(work / "old")
    (work / "data2").mkdir()
    with host.serving():
        assert contents() == {} and "KOFN_MOVE_TRUST_RECORD=on" in host.log_text()
    shutil.copytree(old, work / "data2", ignore=shutil.ignore_patterns(".kofn"), dirs_exist_ok=True)
    with host.serving(KOFN_MOVE_AGAIN="on"):
        assert contents() == {} and "KOFN_MOVE_TRUST_RECORD=on" in host.log_text()
    for trusts in ("on", "off"):
        with host.serving(KOFN_MOVE_TRUST_RECORD=trusts):
            assert s3(PORT, "GET", left)[1] == noise(5000)


def assert_adds_nothing(host):
    said = host.refusal(KOFN_MOVE_AGAIN="on")  # A returning drive may have the same fingerprint as the others.
    with host.serving(**accepting(said)):
        assert request(PORT, ROOT, "GET", "/other?tagging")[0] == 404
        assert contents() == contents("other") == {}
    assert "the record of what was migrated is lost" in said


def check_command(work):
    wrong, left, tagged = key("box/wrong"), key("box/left"), key("box/tagged")
    with Swapped(work, FOUR).minio():
        put("/box")
        for path, headers in ((wrong, OPAQUE), (left, None), (tagged, OPAQUE)):
            misnumbered(path, noise(300_000), headers)
    with running("1 host", binary=release.BINARY) as c:
        import_drives(c, work, work / FOUR, ends=1)
        s3(c.hosts[0].s3_port, "PUT", tagged, {"tagging": ""}, TAGS)
        upgrade_all(c)
        for verify in ("--verify=bytes", "--verify"):
            said = import_drives(c, work, work / FOUR, verify, ends=1)
            assert said.count("the two differ in their bytes") == 2 and "--repair" in said
        assert "replaced 2, added 0, not repaired 1" in import_drives(
            c, work, work / FOUR, "--repair", XDG_STATE_HOME=work / "lost")
        assert "replaced 0, added 1, not repaired 0" in import_drives(c, work, work / FOUR, "--repair")
        assert "their bytes" not in import_drives(c, work, work / FOUR, "--verify", ends=1)
        assert "a client has changed the tags" in import_drives(c, work, work / FOUR, ends=1)
        assert all(s3(c.hosts[0].s3_port, "GET", path)[1] == noise(300_000) for path in (wrong, left, tagged))


def check_command_with_outdated_state(work):
    """The outdated state has missed the run that copied a version, which a client has deleted since."""
    path, host = key("box/deleted"), Swapped(work, FOUR)
    with host.minio():
        put("/box")
    with running("1 host", binary=release.TODAY) as c:
        import_drives(c, work, work / FOUR, XDG_STATE_HOME=work / "latest")
        shutil.copytree(work / "latest", work / "outdated")
        with host.minio():
            misnumbered(path, noise(5000))
        import_drives(c, work, work / FOUR, XDG_STATE_HOME=work / "latest")
        as_if_purged = {"x-kofn-import-time": "2021-03-01T12:00:00Z"}
        expect(c.request("DELETE", path, headers=as_if_purged), 204)
        for _ in range(2):
            said = import_drives(c, work, work / FOUR, "--repair", XDG_STATE_HOME=work / "outdated")
            assert "added 0, not repaired 1" in said, said


def check_offline_host(work):
    """A version can go beneath another only while all drives are online, so the wrong copy has to stay until then."""
    name = key("box/wrong").removeprefix("/box/")
    with Swapped(work, FOUR).minio():
        put("/box")
        misnumbered(f"/box/{name}", noise(5000), OPAQUE)
    with running("3 hosts", binary=release.BINARY) as c:
        expect(c.request("PUT", "/box", headers={"x-amz-object-ownership": "ObjectWriter"}), 200)
        expect(c.request("DELETE", "/box?publicAccessBlock"), 204)
        expect(c.request("PUT", "/box?versioning", (VERSIONING % "Enabled").encode()), 200)
        import_drives(c, work, work / FOUR, "--objects-only")
        target = f"/box/{name}?versionId={c.head('box', name).headers['x-amz-version-id']}"
        expect(c.request("PUT", target + "&acl", headers={"x-amz-acl": "authenticated-read"}), 200)
        expect(c.put("box", name, b"a client's"), 200)
        wrong, listed = c.request("GET", target).body, c.request("GET", "/box?versions").body
        upgrade_all(c)
        with away(c, c.hosts[2]):
            said = import_drives(c, work, work / FOUR, "--repair", ends=1)
            assert "they are not replaced" in said and "tried again" in said
            assert c.request("GET", target).body == wrong != noise(5000)
        eventually("the repair", lambda: "replaced 1" in import_drives(c, work, work / FOUR, "--repair", ends=None))
        assert c.request("GET", target).body == noise(5000) and c.request("GET", "/box?versions").body == listed
        assert b"AuthenticatedUsers" in c.request("GET", target + "&acl").body


def main():
    if sys.argv[1:] == ["inside"]:
        for check in (check_offline_host, check_command, check_start, check_no_false_success, check_leftover_variables,
                      check_disputed_hold, check_unmounted_drive, check_outdated_state, check_doubted_state,
                      check_replaced_drive, check_command_with_outdated_state):
            with scratch() as work:
                check(work)
        return 0
    unshare = ["unshare", *["--map-root-user"] * bool(os.geteuid()), "--net"]
    if not shutil.which("minio") or subprocess.run([*unshare, "true"]).returncode:
        print("skipped: this test needs minio in PATH, and a network namespace")
        return release.SKIPPED
    release.build()
    return subprocess.run([*unshare, sys.executable, __file__, "inside"]).returncode


if __name__ == "__main__":
    sys.exit(main())
