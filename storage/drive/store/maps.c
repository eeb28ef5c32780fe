/* maps.c: see maps.h. */
#include "storage/drive/store/maps.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

/* Finds the name by which the kernel knows a file. */
static int path_resolve(const char *file, char out[PATH_MAX]) {
  char link[64];
  int fd = open(file, O_PATH | O_CLOEXEC);
  if (fd < 0) return -errno;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t len = readlink(link, out, PATH_MAX - 1);
  int err = len < 0 ? -errno : 0;
  close(fd);
  out[MAX(len, 0)] = 0;
  return err;
}

int map_find(const char *file, struct iovec *ret_map) {
  char path[PATH_MAX] = "", line[PATH_MAX + 256];
  int err = path_resolve(file, path);
  if (err < 0) return err;
  FILE *maps = fopen("/proc/self/maps", "re");
  if (!maps) return -errno;
  err = -ENOENT;
  while (err == -ENOENT && fgets(line, sizeof line, maps)) {
    uintptr_t from, to;
    const char *mapped = strchr(line, '/');
    line[strcspn(line, "\n")] = 0;
    if (!mapped || strcmp(mapped, path) != 0) continue;
    /* NOLINTNEXTLINE(cert-err34-c): the kernel prints addresses, which fit uintptr_t. */
    if (sscanf(line, "%" SCNxPTR "-%" SCNxPTR, &from, &to) != 2) continue;
    *ret_map = (struct iovec){(void *)from, to - from};
    err = 0;
  }
  (void)fclose(maps);
  return err;
}

int map_detach(struct iovec map) {
  const size_t len = map.iov_len;
  void *copy = mmap(nullptr, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (copy == MAP_FAILED) return -errno;
  memcpy(copy, map.iov_base, len);
  if (mremap(copy, len, len, MREMAP_MAYMOVE | MREMAP_FIXED, map.iov_base) != MAP_FAILED) return 0;
  int err = -errno;
  munmap(copy, len);
  return err;
}
