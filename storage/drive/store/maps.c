/* maps.c: see maps.h. */
#include "storage/drive/store/maps.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "storage/drive/store/fd.h"

constexpr int LINE_BYTES = PATH_MAX + 256;

struct mapping {
  struct iovec map;
  char file[LINE_BYTES]; /* its device, inode and name */
};

static bool mapping_read(FILE *maps, struct mapping *m) {
  char line[LINE_BYTES], device[16], inode[24];
  uintptr_t from, to;
  int name_at = 0;
  while (fgets(line, sizeof line, maps)) {
    /* NOLINTNEXTLINE(cert-err34-c): the kernel prints addresses, which fit uintptr_t. */
    if (sscanf(line, "%" SCNxPTR "-%" SCNxPTR " %*s %*s %15s %23s %n", &from, &to, device, inode,
               &name_at) != 4)
      continue;
    m->map = (struct iovec){(void *)from, to - from};
    snprintf(m->file, sizeof m->file, "%s %s %.*s", device, inode, PATH_MAX, line + name_at);
    return true;
  }
  return false;
}

static int twin_find(const void *probe, struct iovec *ret_map) {
  struct mapping wanted, m;
  bool found = false;
  FILE *maps = fopen("/proc/self/maps", "re");
  if (!maps) return -errno;
  while (!found && mapping_read(maps, &wanted)) found = wanted.map.iov_base == probe;
  found = found && fseek(maps, 0, SEEK_SET) == 0;
  while (found && (found = mapping_read(maps, &m)))
    if (m.map.iov_base != probe && strcmp(m.file, wanted.file) == 0) break;
  (void)fclose(maps);
  if (found) *ret_map = m.map;
  return found ? 0 : -ENOENT;
}

/* A stacked file system, such as Docker Desktop's, shows a mapped file under the name and inode of
 * the layer below. So a second map of the file tells what to look for. */
int map_find(const char *file, struct iovec *ret_map) {
  _cleanup_(fd_release) const int fd = open(file, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return -errno;
  void *probe = mmap(nullptr, 1, PROT_NONE, MAP_SHARED, fd, 0);
  const int err = probe == MAP_FAILED ? -errno : twin_find(probe, ret_map);
  if (probe != MAP_FAILED) munmap(probe, 1);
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
