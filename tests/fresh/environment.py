"""environment.py DIR PACKAGE...: gives the default tests only what a minimal Debian with these packages has.

DIR/bin gets links to the programs of such a system, and DIR/python links to its Python modules. `./run test` sets PATH
and PYTHONPATH to the two, so a test that needs anything else fails on every machine, and not only on a fresh one.
"""
import os
import pathlib
import re
import subprocess
import sys

PROGRAMS = pathlib.Path("/usr/bin")
MODULES = pathlib.Path("/usr/lib/python3/dist-packages")
HIDE_OTHER_MODULES = 'import sys\nsys.path[:] = [path for path in sys.path if not path.endswith("-packages")]\n'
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


def link_all(directory: pathlib.Path, targets: list[pathlib.Path]) -> None:
    directory.mkdir(parents=True)
    for target in targets:
        (directory / target.name).symlink_to(target)


def owned_path(program: pathlib.Path) -> str:
    """No package owns a link like `cc` or `awk`, so such a link counts as the alternative that it selects."""
    if program.is_symlink() and program.exists() and os.readlink(program).startswith("/etc/alternatives/"):
        return os.readlink(program.readlink())
    return str(program)


def main(directory: str, *packages: str) -> None:
    files = set(dpkg_query("-L", *with_dependencies(list(packages), dpkg_query("-W", "-f", FIELDS))))
    files |= {"/usr" + path for path in files if path.startswith("/bin/")}
    link_all(pathlib.Path(directory, "bin"), [path for path in PROGRAMS.iterdir() if owned_path(path) in files])
    link_all(pathlib.Path(directory, "python"), [path for path in MODULES.iterdir() if str(path) in files])
    pathlib.Path(directory, "python/sitecustomize.py").write_text(HIDE_OTHER_MODULES)


if __name__ == "__main__":
    main(*sys.argv[1:])
