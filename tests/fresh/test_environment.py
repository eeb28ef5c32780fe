"""test_environment.py: a program or module of this machine is hidden unless one of the named packages brings it."""
import subprocess

import pytest

import environment


@pytest.mark.parametrize("package", ["strace", "python3-pytest"])
def test_only_the_named_packages_are_visible(tmp_path, package):
    def works(command):
        env = {"PATH": tmp_path / "bin", "PYTHONPATH": tmp_path / "python"}
        return subprocess.run(command, shell=True, env=env).returncode == 0

    environment.main(tmp_path, "python3", package)
    assert works("ls | awk 1 && python3 -c 'import ssl'")
    assert works("strace -V") == (package == "strace")
    assert works("/usr/bin/python3 -c 'import pytest'") == (package == "python3-pytest")


def test_dependencies():
    table = ["installed;a;optional;a,;b:any (>= 1:2),gone | virtual | other", "installed;b:amd64;optional;b,;,a",
             "installed;c;optional;c,virtual (= 1);,", "config-files;gone;optional;gone,;,",
             "installed;other;optional;other,;,", "installed;base;required;base,;,"]
    assert environment.with_dependencies(["a"], table) == {"a", "b:amd64", "c", "base"}
