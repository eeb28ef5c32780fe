"""archive.py: the files of the archive that runs on any Linux. launcher.c describes its layout."""
import pathlib
import re
import subprocess
import tempfile

from debs import Package, files_of
from filetree import Entry, Tree, below, into, resolve

TRIPLETS = {"amd64": "x86_64-linux-gnu", "arm64": "aarch64-linux-gnu"}
# kofn loads libcurl at run time, and glibc loads the next two. The system's NSS modules may need the other parts of
# glibc, which must have the same version as the bundled libc.
LOADED_AT_RUN_TIME = ["libcurl.so.4", "libgcc_s.so.1", "libnss_compat.so.2", "libdl.so.2", "libm.so.6", "libnsl.so.1",
                      "libpthread.so.0", "libresolv.so.2", "librt.so.1", "libutil.so.1"]
UNIT = "lib/systemd/system/kofn.service"


def needed_by(elf: Entry) -> list[str]:
    with tempfile.NamedTemporaryFile() as file:
        pathlib.Path(file.name).write_bytes(elf.data)
        return re.findall(r"\(NEEDED\).*\[(.*)\]", subprocess.check_output(["readelf", "-d", file.name], text=True))


def libraries(program: Entry, system: Tree, arch: str) -> dict[str, str]:
    """Returns the path in `system` of each library that the program needs, directly or indirectly."""
    found, names = {}, needed_by(program) + LOADED_AT_RUN_TIME
    for name in names:
        if name not in found:
            found[name] = resolve(system, f"usr/lib/{TRIPLETS[arch]}/{name}")
            names += needed_by(system[found[name]])
    return found


def launcher(arch: str) -> Entry:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([f"{TRIPLETS[arch]}-gcc", "-O2", "-Wall", "-Wextra", "-Werror", "-fhardened", "-static-pie",
                        "-s", "-o", f"{folder}/kofn", "launcher.c"],
                       cwd=pathlib.Path(__file__).parent, check=True)
        return Entry(pathlib.Path(folder, "kofn").read_bytes(), 0o755)


def contents(kofn: Package, packages: list[Package]) -> tuple[Tree, list[Package]]:
    """Returns the files, and those of the packages that contributed a library."""
    system, tree = files_of(packages), below(kofn.files, "usr")
    tree["libexec/kofn"], tree["bin/kofn"] = tree["bin/kofn"], launcher(kofn.arch)
    tree[UNIT] = Entry(tree[UNIT].data.replace(b"=/usr/bin/kofn", b"=/opt/kofn/bin/kofn"))
    paths = libraries(tree["libexec/kofn"], system, kofn.arch)
    for name, path in paths.items():
        tree["lib/kofn" if name.startswith("ld-linux") else f"lib/{name}"] = system[path]

    bundled = [package for package in packages if package.files.keys() & paths.values()]
    for package in bundled:
        folder = resolve(system, f"usr/share/doc/{package.name}")
        tree[f"share/licenses/{package.name}"] = system[resolve(system, f"{folder}/copyright")]
    # Debian's copyright files refer to these for the full texts.
    return tree | into("share/common-licenses", below(system, "usr/share/common-licenses")), bundled
