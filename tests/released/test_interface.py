"""test_interface.py: today's build offers everything that the last release offered.

The lists of flags, fields and routes are read from the released sources, so that none can be forgotten here. The same
commands then run against a released host and against one of today. Today's results may only add to the released ones.
"""
import json
import re
import runpy
import shlex
import subprocess
import unittest.mock

import release
import routes
from program import kofn
from wire import eventually, expect, running

# Each line runs as it stands, with the admin address behind it. {secret} is a file that holds a secret.
ADMIN_COMMANDS = f"""status
status --json
ready read
ready write
heal list
heal list --json
where bucket key
where --json bucket key
user add anna --display-name Anna --email anna@example.org --canonical-id {"a" * 64} --json
key create anna --policy readonly --access-key ANNAKEY --secret-file {{secret}} --json
key create anna --json
user list
user list --json
key list --user anna --json
key disable ANNAKEY
key enable ANNAKEY
key rm ANNAKEY
user disable anna
user enable anna
user rm anna""".splitlines()
LOCAL_COMMANDS = ["version", "--version", "help", "--help", "-h", "help server", "server --help",
                  "config check {config}", "config print {config}", "bench codec -k 2 -m 1 -s 4096 -i 1"]
# The commands that came with level 2. Those that would change the cluster name a drive or a host that it lacks.
LATER_COMMANDS = """heal watch --timeout 60s
heal bandwidth auto
scrub start --drive n1/d1 --wait
scrub status --json
drive check n1/none --rebuild
drive check n1/none --trust
drive compact n1/none
drive replace n1/none --wait --force
drive replace n1/none --cancel
drive destroyed n1/none --wait --yes
host replace none --wait --address 127.0.0.1:1
cluster plan {config} --json
cluster plan --own
cluster apply {config} --wait --force --json
cluster status --wait --json
lost list --json
lost forget --yes
lost accept --yes
lost mend
log --level info --format text --access-format json
support --output {dir}/support
bucket move none default --wait --force
bucket status bucket --wait --json
quota set --bucket bucket --bytes 1GB --objects 1000
quota list --bucket bucket --json
quota clear --bucket bucket
status --cacert {dir}/none""".splitlines()
LATER_LOCAL_COMMANDS = [
    "config fields", "cert self-signed --dir {dir} --days 1 localhost",
    "rescue {dir}/none --to {dir}/out --bucket b --prefix p --versions --leftovers --key-file {secret} --host n1",
]
MISUSED_COMMANDS = ["", "nonsense", "server", "ready", "config check /nonexistent", "server --config /nonexistent"]
# Where the released sources have their tables.
SOURCES = {"bench": "server/bench/{}_options.c", "admin": "server/admin/admin.c", "fields": "config/schema.c"}
# These fields are empty or null on an idle host, and filled while a drive lags or background work runs.
TRANSIENT = re.compile(r"(heal( list --json)?\.entries|\.(undecided\.keys|drives_not_heard|waits|seconds_left"
                       r"|summary\.(problem|action|next)|tasks\[\]\.error))$")

# What was removed on purpose. The changelog has an upgrade step for each.
REMOVED = re.compile(r"user set --adopt-files|--take-over|--trial|replication/(take-over|restored)"
                     r"|\b(admin_auth|metrics_auth|open_admin_ports|automatic|successor_check|has_other_owner)\b")

# The fields that `kofn config print` leaves out unless they are given.
CONFIG = """cluster: {{secret: a-secret-of-sixteen-bytes}}
hosts: [{{id: n1, address: "n1:9001", zone: z, drives: [/d1, {{name: d2, path: /d2}}]}}]
pools: [{{name: p, k: 1, m: 1, drives: ["n1//d1", {{drive: n1/d2}}]}}]
encryption: {{keys: [{{name: k, file: {cipher}}}]}}
users:
  - {{name: a, access_key: AAA, secret_key: 12345678, email: a@example.org, display_name: A, canonical_id: {id},
     keys: [{{access_key: BBB, secret_key: 12345678, policy: readonly}},
            {{access_key: CCC, secret_key_file: {secret}}}]}}
"""


def listed(pattern, text, least):
    """Returns the matches. `least` guards against a pattern that misses the table."""
    found = re.findall(pattern, text, re.M)
    assert len(found) >= least, (pattern, found)
    return found


def kept(facts):
    return {fact for fact in facts if not REMOVED.search(fact)}


def shape(value, path):
    """Returns the path and type of every value in a JSON document, but not the content of a transient field."""
    if TRANSIENT.search(path):
        return {f"{path}: list" if isinstance(value, list) else path}
    if value is None and re.search(r"\.points\[\]\.p\d+_ms$", path):
        return set()  # Only a slow run has an interval without requests.
    if isinstance(value, dict):
        return {fact for name, inner in value.items() for fact in shape(inner, f"{path}.{name}")}
    if isinstance(value, list):
        return {f"{path}: list"} | {fact for inner in value for fact in shape(inner, path + "[]")}
    return {f"{path}: {type(value).__name__}"}


def commands(c):
    host, found = c.hosts[0], set()
    for line in ADMIN_COMMANDS + LOCAL_COMMANDS + MISUSED_COMMANDS:
        args = shlex.split(line.format(secret=c.dir / "secret_key", config=host.config))
        done = kofn(*args, *[host.admin[7:]] * (line in ADMIN_COMMANDS), binary=c.binary, ends=None)
        assert done.returncode == (2 if line in MISUSED_COMMANDS else 0), (c.binary, line, done)
        found |= shape(json.loads(done.stdout), line) if "--json" in args else {line}
    for line in LATER_COMMANDS + LATER_LOCAL_COMMANDS:
        args = shlex.split(line.format(secret=c.dir / "secret_key", config=host.config, dir=c.dir))
        done = kofn(*args, *[host.admin[7:]] * (line in LATER_COMMANDS), binary=c.binary, ends=None)
        assert "usage:" not in done.stderr and (done.returncode == 0 or "none" in line), (c.binary, line, done)
        # Release 0.5.0 exits with 1 if a drive or host does not exist, and today's build with 2.
        found.add(f"{line}: exit {bool(done.returncode) if line.startswith(('drive', 'host')) else done.returncode}")
        if "--json" in args and done.stdout:
            found |= shape(json.loads(done.stdout), line)
    return found


def usages(binary):
    """The help comes from the parser's own table, and so names every flag of every verb."""
    found = set()
    for name in listed(r"^  ([a-z]+)  ", kofn("help", binary=binary), 28):
        text = kofn("help", name, binary=binary)
        found |= {f"kofn {name}: {flag}" for flag in re.findall(r"^--[a-z-]+", text, re.M)}
        for verb, rest in listed(r"^(?:usage:)? +(kofn(?: [a-z]+)+)(.*(?:\n {8,}.*)*)", text, 1):
            found |= {verb} | {f"{verb} {flag}" for flag in re.findall(r"--[a-z-]+", rest)}
    return found


def bench_flags(binary):
    """A flag is known where the parser gets past it and complains about the unknown one behind it."""
    found = set()
    for what in ("codec", "system"):
        table = release.source(SOURCES["bench"].format(what))
        for name, letter, kind in listed(r"""^ +\{"([\w-]+)", (?:0|'(\w)'), BENCH_(\w+)""", table, 20):
            value = [] if kind == "FLAG" else ["4096" if "SIZE" in kind else "1"]
            for flag in [f"--{name}"] + [f"-{letter}"] * bool(letter):
                done = kofn("bench", what, flag, *value, "--no-such-flag", binary=binary, ends=None)
                assert done.returncode == 2 and "--no-such-flag" in done.stderr, (binary, what, flag, done)
                found.add(f"bench {what} {flag}")
    return found


def admin_routes(c):
    """Without their arguments, many routes answer 400 or 409; a route that is gone answers 404 or 405."""
    found = set()
    for method, path in listed(r'\{HTTP_M_(\w+), "([^"]+)"', release.source(SOURCES["admin"]), 15):
        if REMOVED.search(path):
            continue
        status, body = c.hosts[0].request_admin(method, path + "?for=read&bucket=bucket&key=key")
        lacks_setting = status == 404 and (b" has no " in body or b"nothing was counted" in body)
        assert status in (200, 400, 409) or lacks_setting, (c.binary, method, path, status, body)
        found.add(f"{method} {path}: {status}")
        found |= shape(json.loads(body), f"{method} {path}") if body.startswith(b"{") else {f"{method} {path}"}
    return found


def metrics(c):
    page = c.hosts[0].request_admin("GET", "/metrics")[1].decode()
    samples = listed(r"^(kofn_\S*(?:\{.*\})?) \S+$", page, 20)
    return {re.sub(r'(kernel|version)="[^"]*"', r"\1", s) for s in samples} | set(listed(r"^# TYPE .*", page, 20))


def fields(c):
    """The release prints a configuration with every field. Today's build reads it and prints the same values."""
    def printed(binary, text):
        (c.dir / "all.yaml").write_text(text)
        done = kofn("config", "print", c.dir / "all.yaml", binary=binary, ends=None)
        assert done.returncode == 0, (binary, done.stderr)
        return re.sub(r" +#.*", "", done.stdout).replace("(set)", "a-secret-of-sixteen-bytes")

    given = CONFIG.format(id="a" * 64, cipher=c.cipher_key("k"), secret=c.dir / "secret_key")
    whole = printed(release.BINARY, given)
    # The fields of level 2 that need further files or exclude others are in the list of all fields.
    names = [set(listed(r"^([a-z][\w.\[\]]*)", kofn("config", "fields", binary=binary, ends=None).stdout, 90))
             for binary in (release.BINARY, release.TODAY)]
    assert kept(names[0]) <= names[1], names[0] - names[1]
    given_too = " ".join(name + ":" for name in names[0])
    for name in listed(r'^ +\{SECTION_\w+, "(\w+)", FIELD_', release.source(SOURCES["fields"]), 60):
        assert re.search(rf"\b{name}:", whole + given + given_too), f"no file here has {name}"
    released = kept(whole.splitlines())
    lost = released - set(printed(release.TODAY, whole).splitlines())
    assert not lost, lost
    defaults = printed(release.TODAY, given)
    assert released <= set(defaults.splitlines()), released - set(defaults.splitlines())


def s3_routes(table):
    return {f"S3 {r.method} {r.path} {r.query} {r.name}" for r in table if r.offered}


def run_commands(root):
    """The commands of ./run, and the flags of the programs behind them."""
    found = set()
    for name in listed(r"^  ([a-z][\w-]*)", subprocess.check_output([root / "run", "help"], text=True), 11):
        assert re.search(rf"^  {name}\)", (root / "run").read_text(), re.M), name
        found.add(f"./run {name}")
    for script in ("cluster/cluster", "cluster/demo", "bench/bench", "proof/proof", "fuzz/fuzz", "s3/suite",
                   "s3/clients"):
        folder, name = script.split("/")
        (path,) = (root / "tests" / folder).rglob(f"{name}.py")  # A release may have it in another subfolder.
        text = path.read_text()
        found |= {f"{script} {flag}" for flag in listed(r'add_argument\(\s*"(-[\w-]+)"', text, 1)}
    return found


def has_counted(host):
    """Until the drives have counted their objects, some fields are null and some metrics are absent."""
    return any(pool["whole"] for pool in host.admin_json("/admin/v1/status")["pools"])


def offered_by(binary, root, table):
    # Today's build warns of this variable, and the release of the shared disk. So both have a warning to list.
    with running(hosts=1, drives_per_host=3, binary=binary, env={"KOFN_SERVER_METRICS_AUTH": "false"}) as c:
        expect(c.request("PUT", "/bucket"), 200)
        c.put_whole("bucket", "key", b"x")
        c.wait_whole()
        eventually("the count", lambda: has_counted(c.hosts[0]))
        if binary == release.TODAY:
            fields(c)
        return commands(c) | bench_flags(binary) | admin_routes(c) | metrics(c) | s3_routes(table) | run_commands(root)


def main():
    release.build()
    lost = kept(usages(release.BINARY)) - usages(release.TODAY)
    assert not lost, lost
    with unittest.mock.patch("cluster.SOURCE", release.SOURCE):  # The release's routes.py imports today's cluster.py.
        released_table = runpy.run_path(next(release.SOURCE.glob("tests/cluster/**/routes.py")))["routes"]()
    released = offered_by(release.BINARY, release.SOURCE, released_table)
    lost = kept(released) - offered_by(release.TODAY, release.TODAY_SOURCE, routes.routes())
    assert not lost, "today's build lacks:\n" + "\n".join(sorted(lost))
    print(f"today's build keeps all {len(released)} names of {release.COMMIT}")


if __name__ == "__main__":
    main()
