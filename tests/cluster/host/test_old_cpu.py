"""test_old_cpu.py: kofn works on an emulated CPU of the first generation of its architecture."""
import platform
import shutil

import pytest

import old_machine
from cluster import BINARY

pytestmark = pytest.mark.slow


def test_oldest_cpu(work):
    emulator = old_machine.CPUS[platform.machine()]
    if not shutil.which(emulator[0]):
        pytest.skip("it needs Debian's package qemu-user-static")
    if any(name in BINARY.read_bytes() for name in (b"__asan_init", b"__tsan_init")):
        pytest.skip("the emulator cannot map a sanitizer's shadow memory")
    old_machine.exercise(work, emulator)
