"""failing_disk.py: a preloaded library that makes the syncs of one drive fail or lag, or its writes or reads hang."""
import subprocess

PRELOAD = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
static int struck(int fd, const char *variable) {
  const char *below = getenv("FAILING_DIRECTORY"), *trigger = getenv(variable);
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
    if (struck(fd, "LAGGING_TRIGGER")) usleep(200000);           \
    if (!struck(fd, "FAILING_TRIGGER")) return real(fd);         \
    errno = EIO;                                                 \
    return -1;                                                   \
  }
IN_FRONT_OF(fdatasync)
IN_FRONT_OF(fsync)
#define HANGS(type, name, fd, parameters, arguments)               \
  type name parameters {                                           \
    type(*real) parameters = dlsym(RTLD_NEXT, #name);              \
    if (struck(fd, "HANGING_" #name)) fputs(#name " hangs\n", stderr); \
    while (struck(fd, "HANGING_" #name)) usleep(10000);            \
    return real arguments;                                         \
  }
static int index_of(void *cursor) {
  void *(*txn_of)(void *) = dlsym(RTLD_NEXT, "mdb_cursor_txn"), *(*env_of)(void *) = dlsym(RTLD_NEXT, "mdb_txn_env");
  int (*fd_of)(void *, int *) = dlsym(RTLD_NEXT, "mdb_env_get_fd"), fd = -1;
  fd_of(env_of(txn_of(cursor)), &fd);
  return fd;
}
HANGS(int, mdb_cursor_get, index_of(at), (void *at, void *key, void *value, int step), (at, key, value, step))
HANGS(ssize_t, preadv2, fd, (int fd, void *iov, int count, off_t at, int flags), (fd, iov, count, at, flags))
HANGS(ssize_t, pwrite, fd, (int fd, const void *data, size_t len, off_t at), (fd, data, len, at))
HANGS(ssize_t, splice, fd, (int fd, void *at, int to, void *to_at, size_t len, unsigned flags),
      (fd, at, to, to_at, len, flags))
"""


def build_preload(directory, text=PRELOAD):
    source, library = directory / "failing.c", directory / "failing.so"
    source.write_text(text)
    subprocess.run(["gcc", "-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"], check=True)
    return library
