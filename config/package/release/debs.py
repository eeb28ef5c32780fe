"""debs.py: fetches and reads Debian packages without installing them, so any architecture works without an emulator."""
import email
import pathlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterable

from filetree import Tree, from_tar


class Package:
    def __init__(self, deb: pathlib.Path) -> None:
        self.control = subprocess.check_output(["dpkg-deb", "--field", deb])
        self.fields = {name: str(value) for name, value in email.message_from_bytes(self.control).items()}
        self.name, self.version, self.arch = (self.fields[name] for name in ("Package", "Version", "Architecture"))
        self.files = from_tar(subprocess.check_output(["dpkg-deb", "--fsys-tarfile", deb]))


def fetch(arch: str, names: Iterable[str], dependencies: bool) -> list[Package]:
    with tempfile.TemporaryDirectory() as folder:
        shutil.chown(folder, "_apt")  # Otherwise apt would download as root.
        verb = ["install", "--download-only", "--no-install-recommends"] if dependencies else ["download"]
        options = ["Dir::State::status=/dev/null", f"Dir::Cache::archives={folder}", f"APT::Architecture={arch}",
                   f"APT::Architectures={arch}", "Acquire::Retries=3"]
        subprocess.run(["apt-get", "-qq", *(f"-o{option}" for option in options), *verb, *names], cwd=folder,
                       check=True)
        return [Package(deb) for deb in sorted(pathlib.Path(folder).glob("*.deb"))]


def files_of(packages: Iterable[Package]) -> Tree:
    return {path: entry for package in packages for path, entry in package.files.items()}
