"""test_scripts.py: every command has --json, also for its errors, and equal causes have equal exit statuses.

The forms come from `kofn help --json`, so a new command is tested without a change here."""
import http.server
import json
import re
import shlex
import threading

import pytest

from cluster import SOURCE, Cluster, free_ports
from program import kofn
from scratch import scratch
from wire import eventually

MANUAL = (SOURCE / "docs/reference/commands.md").read_text()
STATUS_OF = {code: int(status) for code, status in re.findall(r"(?m)^\| `(\w+)` \| (\d) \|", MANUAL)}
# A host reports in its log, and a benchmark writes the file that follows its own --json.
NO_REPORT = ("kofn server --config", "kofn bench")
# What stands for a word of the usage. Any other word becomes a name that nothing has.
VALUES = {"TIME": "now", "URL": "http://127.0.0.1:{port}", "DIALECT": "aws", "MODE": "drop", "SIZE|auto|0": "auto"}

# The command, and a member of its report.
REPORTS = {
    "version": "version", "help status": "usage", "config check {config}": "pools", "config print {config}": "yaml",
    "cert self-signed --dir {dir}": "text", "init a b c /d1 --dry-run": "text", "reload --pid {pid}": None,
    "reload {admin}": "host", "ready write {admin}": "ready", "heal watch {admin}": "whole",
    "heal bandwidth auto {admin}": "drives_not_heard", "scrub start --wait {admin}": "scrubs", "log {admin}": "level",
    "drive compact n1/d1 {admin}": "failure", "cluster show {admin}": "yaml", "catalog export {admin}": "yaml",
    "lost forget --yes {admin}": "forgotten", "lost accept {admin}": "drives", "lost mend {admin}": "mended",
    "support --output {dir}/s.tar {admin}": "file",
}
CAUSES = {
    "not_found": ["bucket info none", "bucket rm none", "bucket status none", "bucket restore none --at now",
                  "user info none", "user rm none", "key rm NONE", "key create none", "group show none",
                  "policy show none", "quota list --bucket none", "quota list --user none", "where none key",
                  "drive check n1/none", "drive replace n1/none", "drive destroyed n1/none", "host replace none",
                  "scrub start --drive none", "replicate status none", "replicate wait none"],
    "conflict": ["bucket create there", "user add there", "policy rm readonly"],
    "refused": ["bucket create A", "user add 'a b'", "quota set --bucket there --bytes x", "heal bandwidth x"],
    "usage": ["heal watch --timeout x", "user list --dialect aws", "key frob", "frob", "support --output -",
              "bucket info", "user add there --dialect \udcff", "status --\udcff"],
}


@pytest.fixture(scope="module")
def c():
    with scratch() as work, Cluster(work, hosts=1, drives_per_host=3) as c:
        yield c.start()


def error_of(said):
    """Returns the error of a command that has failed, after a check of its shape."""
    *warnings, last = said.stderr.splitlines()
    error = json.loads(last)
    assert set(error) == {"code", "error", "exit_status"} and error["code"] in STATUS_OF, said
    assert error["exit_status"] == said.returncode != 0, said
    assert error["error"].strip() and not re.match(r"kofn[a-z ]*: |see the report", error["error"]), said
    assert not any(line.startswith("kofn") for line in warnings), said
    if said.stdout:
        json.loads(said.stdout)
    return error


def forms():
    """Yields each line of usage, and the least that it needs as a command line."""
    for command in json.loads(kofn("help", "--json").stdout):
        for usage in command["usage"]:
            needed = re.sub(r" \[[^]]*\]|\|--\S+( [A-Z]+)?|\.\.\.", "", usage).split()[1:]
            if not usage.startswith(NO_REPORT):
                yield usage, [VALUES.get(word, "none" if word.isupper() else word) for word in needed]


def test_every_form_has_json_for_its_errors(work):
    port, asked = free_ports(1)[0], 0
    for usage, words in forms():
        words = [word.format(port=port) for word in words]
        assert "[--json]" in usage, usage
        if words != ["version"]:  # It ignores all else.
            error = error_of(kofn(*words[:2], "--frob", *words[2:], "--json", ends=2, cwd=work))
            assert error["code"] == "usage" or words[0] == "config", (usage, error)  # Its FILE may be --frob.
        if usage.endswith("[ADMIN]") and words[:2] != ["ready", "uninstall"]:  # That one would ask DNS.
            error = error_of(kofn(*words, "--json", f"127.0.0.1:{port}", ends=None, cwd=work, env={"HOME": work}))
            if "cannot reach" in error["error"]:
                assert error["code"] == "unreachable", (usage, error)
                assert error["exit_status"] == 1 or words[0] in ("import", "minio"), (usage, error)
                asked += 1
    assert asked >= 70


def test_reports(c):
    host = c.hosts[0]
    values = {"config": host.config, "dir": c.dir, "pid": host.pid, "admin": host.admin.removeprefix("http://")}
    for line, member in REPORTS.items():
        said = kofn(*line.format(**values).split(), "--json")
        report = json.loads(said.stdout)
        assert (member in report or not member) and not said.stderr, (line, said)
    assert json.loads(kofn(c, "cluster", "show", "--json"))["yaml"] == kofn(c, "cluster", "show")


@pytest.mark.parametrize("code", CAUSES)
def test_equal_causes(c, code):
    kofn(c, "catalog", "apply", "-", text="{users: {there: }, buckets: {there: }}")
    for line in CAUSES[code]:
        error = error_of(kofn(c, *shlex.split(line), "--json", ends=STATUS_OF[code]))
        assert error["code"] == code, (line, error)
        if "--output" not in line:  # Only --json makes that wrong.
            text = kofn(c, *shlex.split(line), ends=STATUS_OF[code], errors="backslashreplace").stderr
            assert error["error"] in text, (line, error)


def test_commands_with_statuses_of_their_own(c, work):
    nowhere, bad = f"127.0.0.1:{free_ports(1)[0]}", work / "bad.yaml"
    assert error_of(kofn("status", "--check", "--json", nowhere, ends=2))["code"] == "unreachable"
    said = kofn(c, "ready", "stop", "--strict", "--json", ends=5)
    assert error_of(said)["code"] == "unavailable" and json.loads(said.stdout)["ready"] is False
    bad.write_text("frob: 1")
    error = error_of(kofn("config", "check", bad, "--json", ends=2))
    assert error["code"] == "refused" and error["error"].startswith(f"{bad}:1")
    config = c.hosts[0].config
    good = config.read_text()
    config.write_text("frob: 1")
    assert error_of(kofn(c, "reload", "--json", ends=1))["code"] == "conflict"
    config.write_text(good)


def test_answers_of_a_host_in_trouble():
    class Host(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(status)
            self.end_headers()
            self.wfile.write(body)

    with http.server.HTTPServer(("127.0.0.1", 0), Host) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            for status, body, code in ((401, b"{}", "denied"), (403, b"{}", "denied"), (503, b"{}", "unavailable"),
                                       (409, b'{"code": "ConcurrentChange"}', "unavailable"),
                                       (404, b"<html>", "unreachable")):
                for line in "user list", "bucket list", "bucket status", "replicate status", "catalog export", "status":
                    said = kofn(*line.split(), "--json", f"127.0.0.1:{server.server_port}", ends=1)
                    assert error_of(said)["code"] == code, (status, body, said)
        finally:
            server.shutdown()


def test_a_host_that_ignores_the_prefix():
    """A host of 0.5.0 would answer for the whole bucket."""
    class Host(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(b'{"buckets": [{}], "space": {}, "next": ""}')

    with http.server.HTTPServer(("127.0.0.1", 0), Host) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        said = kofn("bucket", "info", "b", "--prefix", "p", "--json", f"127.0.0.1:{server.server_port}", ends=1)
        server.shutdown()
    assert "too old" in error_of(said)["error"] and not said.stdout


def test_a_drive_that_stays_away(work):
    with Cluster(work) as c:
        c.start().hosts[2].kill()
        eventually("the loss", lambda: "n3" in kofn(c, "heal", "status"))
        said = kofn(c, "heal", "watch", "--timeout", "0s", "--json", ends=1)
        assert error_of(said)["code"] == "timeout" and json.loads(said.stdout)["whole"] is False
        said = kofn(c, "drive", "destroyed", "n3/d1", "--json", text="yes\n", ends=2)
        assert "--json needs --yes" in error_of(said)["error"] and "The risks" in json.loads(said.stdout)["text"]
    drives = [host.drives[0] for host in c.hosts]
    assert json.loads(kofn("rescue", *drives, "--to", work / "to", "--json").stdout)["lost"] == 0
    assert "not empty" in error_of(kofn("rescue", *drives, "--to", work / "to", "--json", ends=2))["error"]


def test_a_full_disk_is_no_success(c):
    for words in "status", "log":
        said = kofn("-c", f'"$0" {words} --json "$1" >/dev/full', c.binary, c.hosts[0].admin, binary="sh", ends=1)
        assert "cannot write" in error_of(said)["error"]
