"""failing_disk.py: a preloaded library that makes the syncs of one drive fail."""
import os
import subprocess

import pytest

PRELOAD = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
static int refused(int fd) {
  const char *below = getenv("FAILING_DIRECTORY"), *trigger = getenv("FAILING_TRIGGER");
  char link[64], path[4096];
  if (!below || !trigger || access(trigger, F_OK) != 0) return 0;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t n = readlink(link, path, sizeof path - 1);
  if (n < 0) return 0;
  path[n] = 0;
  return strncmp(path, below, strlen(below)) == 0;
}
#define IN_FRONT_OF(name)                                        \
  int name(int fd) {                                             \
    static int (*real)(int);                                     \
    if (!real) real = (int (*)(int))dlsym(RTLD_NEXT, #name);     \
    if (!refused(fd)) return real(fd);                           \
    errno = EIO;                                                 \
    return -1;                                                   \
  }
IN_FRONT_OF(fdatasync)
IN_FRONT_OF(fsync)
"""


def build_preload(directory):
    source, library = directory / "failing.c", directory / "failing.so"
    source.write_text(PRELOAD)
    try:
        subprocess.run([os.environ.get("CC", "cc"), "-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"],
                       check=True)
    except (OSError, subprocess.CalledProcessError) as e:
        pytest.skip(f"no C compiler for the failing disk: {e}")
    return library
