"""test_environment.py: a program of this machine is hidden unless the toolchain or a named package brings it."""
import subprocess

import pytest

import environment


@pytest.mark.parametrize("package", ["strace", "openssl"])
def test_only_the_toolchain_and_the_named_packages_are_visible(tmp_path, package):
    def works(command):
        return subprocess.run(command, shell=True, env={"PATH": tmp_path}).returncode == 0

    environment.main(tmp_path, package)
    assert works("ls | awk 1 && ctest --version")
    assert works("echo 'static_assert(__GNUC__ >= 16);' | cc -fsyntax-only -xc -")
    assert works("strace -V") == (package == "strace")
    assert works("openssl version") == (package == "openssl")


def test_dependencies():
    table = ["installed;a;optional;a,;b:any (>= 1:2),gone | virtual | other", "installed;b:amd64;optional;b,;,a",
             "installed;c;optional;c,virtual (= 1);,", "config-files;gone;optional;gone,;,",
             "installed;other;optional;other,;,", "installed;base;required;base,;,"]
    assert environment.with_dependencies(["a"], table) == {"a", "b:amd64", "c", "base"}
