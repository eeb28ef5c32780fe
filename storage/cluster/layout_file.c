/* layout_file.c: see layout_file.h. */
#include "storage/cluster/layout_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "config/cluster_members.h"
#include "config/util/state_file.h"

#define FILE_FORMAT 1
#define FILE_BYTES_MAX (PLACEMENT_BYTES_MAX + MEMBERS_BYTES_MAX)

static int file_check(const struct layout_file *f) {
  const struct placement *p = f->layout;
  struct cluster_map *first = nullptr, *map = nullptr;
  int err = cluster_map_parse(f->canonical, &first);
  if (err == 0 && p->members) err = layout_members(p, &map);
  if (err == 0 && (!layout_fits(p, map ? map : first) || (map && !cluster_map_follows(map, first))))
    err = ERR_CORRUPT;
  cluster_map_free(first);
  cluster_map_free(map);
  return err;
}

static int file_decode(struct layout_file *f) {
  struct byte_reader r = byte_reader_of(slice_of(f->bytes, f->len));
  uint8_t format = get_u8(&r);
  f->cluster_id = get_id(&r);
  const struct slice text = get_str32(&r);
  f->encoded = get_str32(&r);
  uint32_t crc = get_u32(&r);
  if (r.failed || byte_reader_left(&r) || format != FILE_FORMAT || !text.len ||
      text.data[text.len - 1] || crc != crc32c(0, f->bytes, f->len - sizeof crc))
    return ERR_CORRUPT;
  f->canonical = (const char *)text.data;
  int err = layout_get(f->encoded, &f->layout);
  return err < 0 ? err : file_check(f);
}

int layout_file_get(struct slice bytes, struct layout_file **ret_file) {
  struct layout_file *f = calloc(1, sizeof *f + bytes.len);
  if (!f) return -ENOMEM;
  f->len = bytes.len;
  if (bytes.len) memcpy(f->bytes, bytes.data, bytes.len);
  int err = file_decode(f);
  if (err < 0)
    layout_file_free(f);
  else
    *ret_file = f;
  return err;
}

/* Zeros after the membership text pad the file to `size`. Every release reads such a file. */
static struct byte_writer file_encode(const struct id128 *cluster_id, const char *canonical,
                                      struct slice layout, size_t size) {
  struct byte_writer w = {.max = FILE_BYTES_MAX};
  const struct slice text = slice_str(canonical);
  const size_t used = 1 + sizeof *cluster_id + 3 * sizeof(uint32_t) + text.len + layout.len;
  const size_t zeros = size > used ? size - used : 1;
  put_u8(&w, FILE_FORMAT);
  put_id(&w, cluster_id);
  put_u32(&w, (uint32_t)(text.len + zeros));
  put_bytes(&w, text);
  for (size_t i = 0; i < zeros; i++) put_u8(&w, 0);
  put_str32(&w, layout);
  if (!w.failed) put_u32(&w, crc32c(0, w.data, w.len));
  return w;
}

int layout_file_make(const struct id128 *cluster_id, const char *canonical, struct slice layout,
                     struct layout_file **ret_file) {
  _cleanup_(byte_writer_free) struct byte_writer w = file_encode(cluster_id, canonical, layout, 0);
  return w.failed ? -ENOMEM : layout_file_get(slice_of(w.data, w.len), ret_file);
}

int layout_file_read(const char *dir, struct layout_file **ret_file) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/" LAYOUT_FILE, dir);
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return -errno;
  uint8_t *bytes = malloc(FILE_BYTES_MAX);
  ssize_t len = bytes ? read(fd, bytes, FILE_BYTES_MAX) : -1;
  struct layout_file *padded = nullptr;
  int err = len < 0 ? -errno : layout_file_get(slice_of(bytes, (size_t)len), &padded);
  if (padded)
    err = layout_file_make(&padded->cluster_id, padded->canonical, padded->encoded, ret_file);
  layout_file_free(padded);
  free(bytes);
  close(fd);
  return err;
}

/* The file fills its spare, so that it keeps all blocks for later layouts. */
static bool file_exchange(const struct layout_file *f, int dir_fd) {
  _cleanup_(byte_writer_free) struct byte_writer w = file_encode(
      &f->cluster_id, f->canonical, f->encoded, state_file_spare_bytes(dir_fd, LAYOUT_FILE));
  return !w.failed && state_file_exchange(dir_fd, LAYOUT_FILE, slice_of(w.data, w.len));
}

int layout_file_write(const struct layout_file *f, const char *dir, const char *beside) {
  int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return -errno;
  int err = beside && faccessat(dir_fd, beside, F_OK, 0) < 0 ? -errno : 0;
  if (err == 0) err = state_file_replace(dir_fd, LAYOUT_FILE, slice_of(f->bytes, f->len));
  if (!beside && err_is_full_disk(err) && file_exchange(f, dir_fd)) err = 0;
  close(dir_fd);
  return err;
}

struct layout_file *layout_file_hold(struct layout_file *f) {
  if (f) __atomic_fetch_add(&f->holds, 1, __ATOMIC_RELAXED);
  return f;
}

void layout_file_free(struct layout_file *f) {
  if (!f || __atomic_fetch_sub(&f->holds, 1, __ATOMIC_ACQ_REL) > 0) return;
  placement_free(f->layout);
  free(f);
}
