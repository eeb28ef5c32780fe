"""test_release.py: what `./run release` refuses, signs and reads from the Dockerfile. A script replaces the build,
so this takes seconds. test_dist.py tests the real downloads."""
import pathlib
import shlex
import shutil
import subprocess
import sys

import pytest

SOURCE = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(SOURCE / "config/package/release"))
import dockerfile  # noqa: E402

RELEASE = f"{shlex.quote(sys.executable)} -B config/package/release/dist.py"
COMMIT = "git add -A; git -c user.name=test -c user.email=test@kofn.invalid commit -qm test"
BUILD = """#!/bin/sh -e
cd "$(dirname "$0")/../.."
mkdir -p build-package/$2-$1
ls -A | tee build-package/$2-$1/installed >build-package/$2-$1/kofn.deb
"""


@pytest.fixture
def sh(tmp_path):
    if not shutil.which("git"):
        pytest.skip("there is no git")
    checkout = tmp_path / "a checkout"
    checkout.mkdir()
    subprocess.run(["cp", "-r", "--parents", ".gitignore", "CMakeLists.txt", "config/package", "docker/helm", checkout],
                   cwd=SOURCE, check=True)
    (checkout / "config/package/build_in_root.sh").write_text(BUILD)

    def run(script, status=0):
        done = subprocess.run(["bash", "-ec", script], cwd=checkout, env={"HOME": tmp_path, "PATH": "/usr/bin:/bin"},
                              capture_output=True, text=True, timeout=120)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    run(f"git init -q; {COMMIT}")
    return run


@pytest.mark.parametrize("change, words", [
    ("touch config/new.c", "config/new.c"),
    ("rm -rf .git", "built from a git commit"),
    ("sed -i 's/^appVersion.*/appVersion: 0.0.1/' docker/helm/Chart.yaml", "appVersion: 0.0.1"),
    ("sed -i 's,  repository.*,  repository: example.com/kofn:1,' docker/helm/values.yaml", "without a tag"),
    (f"echo '[ $2 = 13 ]' >>config/package/build_in_root.sh; {COMMIT}", "Debian 12 failed")])
def test_failure_keeps_the_previous_release(sh, change, words):
    sh(f"mkdir dist; touch dist/previous; {change}")
    assert words in sh(RELEASE, 1)
    assert sh("ls dist") == "previous\n"


def test_signature(sh):
    if not shutil.which("gpg") or not shutil.which("gpg-agent"):
        pytest.skip("there is no gpg")
    try:
        assert "cannot sign with `anna`" in sh(f"{RELEASE} --sign anna", 1)
        sh(f"gpg --batch --passphrase '' --quick-generate-key anna ed25519; {RELEASE} --sign anna")
        assert sh("cd dist; gpg --verify SHA256SUMS.asc SHA256SUMS; sha256sum -c SHA256SUMS").count(".deb: OK") == 4
        assert "not signed" in sh(f"{RELEASE}; test ! -e dist/SHA256SUMS.asc")
    finally:
        sh("gpgconf --kill gpg-agent")


def test_ignored_files_stay_out(sh):
    built_from = sh(f"touch .env; {RELEASE} --arch arm64; cat dist/*.deb").split()
    assert "CMakeLists.txt" in built_from and ".env" not in built_from


def test_dockerfile():
    text = (SOURCE / "docker/Dockerfile").read_text()
    stages = dockerfile.stages(text)
    assert set(stages) == {"base", "locked", "minio", ""}, "pack.py must make each image of the Dockerfile"
    assert (stages[""]["User"], stages["minio"]["User"]) == ("10001", "0")
    assert [pair for pair in stages["minio"]["Env"] if pair.startswith("HOME=")] == ["HOME=/root"]
    for line in ("RUN true", "COPY a /a", "ENV A=$B", "CMD kofn server"):
        with pytest.raises(SystemExit, match="cannot follow"):
            dockerfile.stages(text + line)
