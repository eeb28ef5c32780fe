"""environment.py DIR PACKAGE...: gives the default tests only the toolchain and a minimal Debian with these packages.

DIR gets links to the programs of such a system. `./run test` sets PATH to the venv and DIR, and the venv hides the
machine's Python modules. So a test that needs anything else fails on every machine, and not only on a fresh one.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys

PROGRAMS = pathlib.Path("/usr/bin")
TOOLCHAIN = {"gcc": "gcc", "cc": "gcc", "cmake": "cmake", "ctest": "ctest", "cpack": "cpack"}
FIELDS = "${db:Status-Status};${binary:Package};${Priority};${Package},${Provides};${Pre-Depends},${Depends}\n"


def dpkg_query(*arguments: str) -> list[str]:
    return subprocess.check_output(["dpkg-query", *arguments], text=True, errors="replace").splitlines()


def names_in(relations: str) -> list[str]:
    return re.findall(r"(?:^|[,|]) *([\w+.-]+)", relations)


def with_dependencies(wanted: list[str], table: list[str]) -> set[str]:
    """Adds Debian's required packages too. Of several alternatives it takes the first one that is installed."""
    providers: dict[str, list[str]] = {}
    depends, left, found = {}, list(wanted), set()
    for status, package, priority, provides, needs in (line.split(";") for line in table):
        if status == "installed":
            depends[package] = needs.split(",")
            for name in names_in(provides):
                providers.setdefault(name, []).append(package)
            if priority == "required":
                left.append(package)
    for choice in left:
        for package in next((providers[name] for name in names_in(choice) if name in providers), []):
            if package not in found:
                found.add(package)
                left += depends[package]
    return found


def owned_path(program: pathlib.Path) -> str:
    """No package owns a link like `cc` or `awk`, so such a link counts as the alternative that it selects."""
    if program.is_symlink() and program.exists() and os.readlink(program).startswith("/etc/alternatives/"):
        return os.readlink(program.readlink())
    return str(program)


def main(directory: str, *packages: str) -> None:
    files = set(dpkg_query("-L", *with_dependencies(list(packages), dpkg_query("-W", "-f", FIELDS))))
    files |= {"/usr" + path for path in files if path.startswith("/bin/")}
    links = {path.name: str(path) for path in PROGRAMS.iterdir() if owned_path(path) in files}
    links |= {name: shutil.which(tool) or sys.exit(f"{tool} is not on PATH") for name, tool in TOOLCHAIN.items()}
    for name, target in links.items():
        pathlib.Path(directory, name).symlink_to(target)


if __name__ == "__main__":
    main(*sys.argv[1:])
