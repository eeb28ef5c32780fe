"""Builds the downloads of the checked-out commit in dist/. docs/internals/publishing.md describes them."""
import argparse
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

import project

ARCHITECTURES = ("amd64", "arm64")
DEBIAN = {"13": "trixie", "12": "bookworm"}
DIST = project.SOURCE / "dist"
WORK = project.SOURCE / "build-dist"


def git(*arguments: str) -> bytes:
    done = subprocess.run(["git", "-C", project.SOURCE, *arguments], stdout=subprocess.PIPE)
    if done.returncode:
        sys.exit(f"run: a release is built from a git commit, but `git {arguments[0]}` failed in {project.SOURCE}")
    return done.stdout


def signature(key: str, data: bytes) -> bytes:
    """Returns nothing if gpg fails."""
    if os.isatty(0):  # gpg would look for the terminal of the passphrase prompt on its own input, which is a pipe.
        os.environ.setdefault("GPG_TTY", os.ttyname(0))
    done = subprocess.run(["gpg", "--local-user", key, "--armor", "--detach-sign"], input=data, stdout=subprocess.PIPE)
    return b"" if done.returncode else done.stdout


def build(version: str, architectures: list[str], sources: str) -> pathlib.Path:
    """Builds an export of the commit, which has no ignored files, and returns the folder with the downloads."""
    source, out = WORK / "source", WORK / "out"
    source.mkdir(parents=True)
    out.mkdir()
    commit, epoch = git("log", "-1", "--no-show-signature", "--format=%H %ct").decode().split()
    subprocess.run(["tar", "-x", "--no-same-permissions", "-C", source], input=git("archive", commit), check=True)
    record = f"commit {commit}\n"
    for release, suite in DEBIAN.items():
        for arch in architectures:
            made, name = source / f"build-package/{release}-{arch}", f"debian{release}-{arch}"
            print(f"building for {arch} on Debian {release}; the log is {made}/run.log", flush=True)
            env = os.environ | {"SOURCE_DATE_EPOCH": epoch, "KOFN_APT_SOURCES": sources.replace("SUITE", suite)}
            command = [source / "config/package/build_in_root.sh", arch, release, *["pack"] * (release == "13")]
            if subprocess.run(list(map(str, command)), env=env).returncode:
                sys.exit(f"run: the build for {arch} on Debian {release} failed; dist/ is unchanged")
            shutil.copyfile(made / "kofn.deb", out / f"kofn-{version}-{name}.deb")
            for file in made.glob("kofn-*"):
                shutil.copyfile(file, out / file.name)
            record += "".join(f"{name}\t{line}\n" for line in (made / "installed").read_text().splitlines())
    (out / f"kofn-{version}-build.txt").write_text(record)
    return out


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run release", description=__doc__)
    parser.add_argument("--arch", choices=ARCHITECTURES, help="build only for this architecture")
    parser.add_argument("--sign", metavar="KEY", help="sign SHA256SUMS with this key of your GnuPG keyring")
    parser.add_argument("--sources", metavar="FILE", type=argparse.FileType(),
                        help="a sources.list for the build, in which SUITE stands for bookworm and trixie")
    return parser.parse_args()


def main() -> None:
    args, version = arguments(), project.version()
    repository = project.repository()
    if changes := git("status", "--porcelain").decode(errors="replace").rstrip():
        sys.exit(f"run: a release needs a clean checkout; commit or remove these changes:\n{changes}")
    for folder in (DIST, WORK):
        if folder.exists() and not os.access(folder, os.W_OK):
            sys.exit(f"run: {folder} is not writable; remove it with `sudo rm -r {folder.name}`")
    if args.sign is not None and not signature(args.sign, b""):
        sys.exit(f"run: gpg cannot sign with `{args.sign}`; `gpg --list-secret-keys` shows your keys")
    try:
        fcntl.flock(os.open(__file__, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("run: another `./run release` is running in this checkout")

    os.umask(0o022)
    if WORK.exists():
        shutil.rmtree(WORK)
    out = build(version, [args.arch] if args.arch else list(ARCHITECTURES), args.sources.read() if args.sources else "")
    sums = "".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in sorted(out.iterdir()))
    (out / "SHA256SUMS").write_text(sums)
    if DIST.exists():
        shutil.rmtree(DIST)
    out.rename(DIST)
    shutil.rmtree(WORK)
    if args.sign:
        if not (signed := signature(args.sign, sums.encode())):
            sys.exit(f"run: dist/ is complete but unsigned; run `gpg -u '{args.sign}' -a -b dist/SHA256SUMS`")
        (DIST / "SHA256SUMS.asc").write_bytes(signed)

    for file in sorted(DIST.iterdir()):
        print(f"{file.stat().st_size:12,}  dist/{file.name}")
    if not args.sign:
        print("The release is not signed; --sign KEY signs it.")
    if repository == project.UNPUBLISHED:
        print("The chart has no default image, because image.repository in docker/helm/values.yaml is empty.")


if __name__ == "__main__":
    main()
