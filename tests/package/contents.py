"""contents.py: checks the man pages, completion, SBOM and sandbox of a package with the programs that read them."""
import gzip
import hashlib
import json
import os
import pathlib
import re
import shutil

from machines import run

TABLES = sorted(pathlib.Path(__file__).resolve().parents[2].glob("server/cmd/line/rows_*.c"))
COMMANDS = re.findall(r'^  \{"([a-z-]+)",', "".join(path.read_text() for path in TABLES), re.M)
OFFERS = {"kofn ": COMMANDS, "kofn help ": COMMANDS, "kofn ready ": ["read", "stop", "uninstall", "write"],
          "kofn key cr": ["create"], "kofn key create anna --pol": ["--policy"], "kofn status --ca": ["--cacert"]}
# Each script prints what its shell offers for LINE. zsh completes only on a terminal, so its compadd is replaced.
SHELLS = {
    "bash": """. bash-completion/completions/kofn; COMP_WORDS=(TYPED); COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _kofn
               echo "${COMPREPLY[@]}" """,
    "zsh": """compadd() { print -- ${(M)${@:#--}:#$PREFIX*} }; words=(TYPED); CURRENT=$#words PREFIX=$words[-1]
              . zsh/vendor-completions/_kofn""",
    "fish": "source fish/vendor_completions.d/kofn.fish; complete -C 'LINE' | cut -f1",
}


def at_hand(program):
    if not shutil.which(program):
        print(f"skipped: the package's files for {program}, which is not installed")
    return shutil.which(program)


def man_pages(share):
    pages = {path.stem: gzip.decompress(path.read_bytes()).decode() for path in share.glob("man/*/*.gz")}
    assert set(pages) == {"kofn.1", "kofn.yaml.5", *(f"kofn-{name}.1" for name in COMMANDS)}, sorted(pages)
    assert r"server.shutdown_grace\fR: 30s" in pages["kofn.yaml.5"]
    if at_hand("mandoc"):
        for path in share.glob("man/*/*.gz"):
            run("mandoc", "-Tlint", "-Wwarning", path)


def completion(share):
    for shell in filter(at_hand, SHELLS):
        for line, wanted in OFFERS.items():
            script = SHELLS[shell].replace("LINE", line).replace("TYPED", line + "''")
            offered = run(shell, "-c", script, cwd=share, env={"HOME": share, "PATH": "/usr/bin"}).split()
            assert sorted(offered) == sorted(wanted), (shell, line, offered)


def sbom(deb, usr):
    parts = {p["name"]: p for p in json.loads((usr / "share/doc/kofn/kofn.spdx.json").read_text())["packages"]}
    assert parts["kofn"]["checksums"][0]["checksumValue"] == hashlib.sha256((usr / "bin/kofn").read_bytes()).hexdigest()
    needed = set(re.findall(r"lib[\w.-]+", run("dpkg-deb", "-f", deb, "Depends")))
    assert needed == set(parts) - {"kofn", "node-llhttp", "gcc"}, (needed, sorted(parts))
    assert "ca-certificates" in run("dpkg-deb", "-f", deb, "Depends"), "webhooks over HTTPS need them"
    assert any("llhttp" in name for name in parts) and all(p["versionInfo"] for p in parts.values())
    assert int(parts["gcc"]["versionInfo"].partition(".")[0]) >= 16


def independence(binary):
    """The program must not look for its loader or libraries in the toolchain. sbom() checks the other names."""
    headers = run("readelf", "--wide", "--dynamic", "--program-headers", binary, env=os.environ | {"LC_ALL": "C"})
    assert re.search(r"interpreter: /lib(64)?/ld-linux", headers), headers
    assert not re.search(r"RPATH|RUNPATH|libgcc_s|libatomic", headers), headers


def hardening(binary):
    """The build silences GCC's notice that it has left out a part of -fhardened."""
    headers = run("readelf", "--wide", "--dynamic", "--dyn-syms", binary, env=os.environ | {"LC_ALL": "C"})
    assert re.search(r"Flags: NOW PIE", headers), headers
    assert "__memcpy_chk" in headers and "__stack_chk_fail" in headers, headers


def system_calls(names):
    calls = {name for name in names if name[0] != "@"}
    for group in set(names) - calls:
        calls |= system_calls(re.findall(r"^ +([@\w-]+)$", run("systemd-analyze", "syscall-filter", group), re.M))
    return calls


def sandbox(unit, binary):
    """A call that the unit forbids only fails, and kofn may then take a slower way without a word."""
    if not at_hand("systemd-analyze") or not at_hand("nm"):
        return
    allowed = {"gethostname", "getpagesize"}  # The C library makes no call of these names.
    for forbids, names in re.findall(r"^SystemCallFilter=(~?)(.*)", unit.read_text(), re.M):
        calls = system_calls(names.split())
        allowed = allowed - calls if forbids else allowed | calls
    allowed |= {"setuid", "setgroups"}  # Only root's `config check` calls these, to act as the service's user.
    allowed |= {"chown", "fchown"}  # Only root's `init` calls these, to give its files to the service's group.
    allowed |= {"lchown"}  # Only root's `cluster grow`, `init` and `join` call it.
    used = set(re.findall(r" U (\w+)", run("nm", "-D", binary))) & system_calls(["@known"])
    assert "fdatasync" in used and used <= allowed, used - allowed


def check(deb, folder):
    run("dpkg-deb", "-x", deb, folder)
    man_pages(folder / "usr/share")
    completion(folder / "usr/share")
    sbom(deb, folder / "usr")
    independence(folder / "usr/bin/kofn")
    sandbox(next(folder.rglob("kofn.service")), folder / "usr/bin/kofn")
