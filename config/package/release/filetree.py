"""filetree.py: a tree of files in memory, and the tar file made of it.

The files are never written to a disk, so the builder's umask, user, clock and directory order cannot affect a download.
"""
import gzip
import io
import os
import posixpath
import tarfile
from typing import NamedTuple


class Entry(NamedTuple):
    data: bytes = b""
    mode: int = 0o644
    kind: bytes = tarfile.REGTYPE
    target: str = ""
    uid: int = 0


Tree = dict[str, Entry]  # Paths have no leading slash.


def epoch() -> int:
    return int(os.environ["SOURCE_DATE_EPOCH"])


def directory(mode: int = 0o755, uid: int = 0) -> Entry:
    return Entry(mode=mode, kind=tarfile.DIRTYPE, uid=uid)


def symlink(target: str) -> Entry:
    return Entry(mode=0o777, kind=tarfile.SYMTYPE, target=target)


def resolve(tree: Tree, path: str) -> str:
    """Follows symbolic links in the last component of the path."""
    while tree[path].target:
        path = posixpath.normpath(posixpath.join(posixpath.dirname(path), tree[path].target)).lstrip("/")
    return path


def below(tree: Tree, folder: str) -> Tree:
    return {path.removeprefix(folder + "/"): entry for path, entry in tree.items() if path.startswith(folder + "/")}


def into(folder: str, tree: Tree) -> Tree:
    return {f"{folder}/{path}": entry for path, entry in tree.items()}


def from_tar(data: bytes) -> Tree:
    """Hard links become copies, and setuid and setgid bits are dropped."""
    tree = {}
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        for member in tar:
            path, mode = posixpath.normpath(member.name), member.mode & 0o1777
            if member.issym():
                tree[path] = symlink(member.linkname)
            elif file := tar.extractfile(member):
                tree[path] = Entry(file.read(), mode)
            elif path != ".":
                tree[path] = directory(mode)
    return tree


def with_parents(tree: Tree) -> Tree:
    return {path[:i]: directory() for path in tree for i, char in enumerate(path) if char == "/"} | tree


def to_tar(tree: Tree) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for path, entry in sorted(with_parents(tree).items()):
            member = tarfile.TarInfo(path)
            member.type, member.mode, member.uid, member.linkname = entry.kind, entry.mode, entry.uid, entry.target
            member.size, member.mtime = len(entry.data), epoch()
            tar.addfile(member, io.BytesIO(entry.data))
    return out.getvalue()


def compress(data: bytes) -> bytes:
    return gzip.compress(data, compresslevel=6, mtime=0)
