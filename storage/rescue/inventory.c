/* inventory.c: see inventory.h. The table probes linearly and is at most half full. */
#include "storage/rescue/inventory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "storage/drive/chunk/segment_file.h"
#include "storage/drive/store/store_files.h"

#define PATH_BYTES_MAX 80

static int lone_open(struct store *s, const struct chunk_name *name, struct store_file **ret_file,
                     uint64_t *ret_size) {
  struct lone_file *lone = container_of(s, struct lone_file, store);
  struct stat st;
  if (fstat(lone->fd, &st) != 0) return -errno;
  *ret_file = &lone->file;
  *ret_size = (uint64_t)st.st_size;
  return 0;
}

static int lone_read(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  assert(count == 1);
  int fd = container_of(f, struct lone_file, file)->fd;
  return file_read_exact(fd, iov->iov_base, iov->iov_len, offset) ? 0 : ERR_CORRUPT;
}

static void lone_close(struct store_file *f) {}

static uint64_t lone_seek_data(struct store_file *f, uint64_t offset) {
  off_t at = lseek(container_of(f, struct lone_file, file)->fd, (off_t)offset, SEEK_DATA);
  if (at >= 0) return (uint64_t)at;
  return errno == ENXIO ? UINT64_MAX : offset;
}

void lone_file_open(struct lone_file *lone, const struct rescue_drive *d,
                    const struct chunk_name *name) {
  static const struct store_ops ops = {.file_open = lone_open,
                                       .file_read = lone_read,
                                       .file_seek_data = lone_seek_data,
                                       .file_close = lone_close};
  char path[PATH_BYTES_MAX], text[CHUNK_NAME_BYTES_MAX];
  chunk_name_print(name, text);
  snprintf(path, sizeof path, "data/%02x/%s", chunk_name_dir(name), text);
  const int fd = openat(d->dir_fd, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  *lone =
      (struct lone_file){.store.ops = &ops, .file.store = &lone->store, .fd = fd < 0 ? -errno : fd};
}

static uint64_t place_first(const struct id128 *data_id) {
  return crc32c(0, data_id->bytes, sizeof data_id->bytes);
}

static int place_read(const struct inventory *c, uint64_t at, struct inventory_file *f) {
  return file_read_exact(c->fd, f, sizeof *f, at % c->place_count * sizeof *f) ? 0 : -EIO;
}

static int place_write(const struct inventory *c, uint64_t at, const struct inventory_file *f) {
  return pwrite(c->fd, f, sizeof *f, (off_t)(at % c->place_count * sizeof *f)) < 0 ? -errno : 0;
}

/* Counts the file, and enters it once there is a table. */
static int inventory_add(struct inventory *c, const struct inventory_file *f) {
  c->file_count++;
  if (c->place_count == 0) return 0;
  if (c->file_count == c->place_count) return ERR_BUSY; /* the drives are being written to */
  for (uint64_t at = place_first(&f->data_id);; at++) {
    struct inventory_file there;
    int err = place_read(c, at, &there);
    if (err < 0) return err;
    if (there.gen == 0) return place_write(c, at, f);
  }
}

static int list_chunk(struct inventory *c, unsigned drive, const struct chunk_name *name) {
  if (name->gen == 0 || name->index >= MAP_SLOTS_MAX) return 0;
  return inventory_add(c, &(struct inventory_file){.data_id = name->data_id,
                                                   .gen = name->gen,
                                                   .offset = name->offset,
                                                   .span = name->span,
                                                   .drive = drive,
                                                   .index = name->index});
}

static int list_segment(struct inventory *c, struct rescue_drive *d, unsigned drive,
                        struct chunk_name name) {
  struct lone_file lone;
  struct segment_scan scan = {.id = name.gen};
  int err = 0;
  lone_file_open(&lone, d, &name);
  if (lone.fd == -EACCES)
    d->denied = true;
  else if (lone.fd < 0 || lone_open(&lone.store, &name, &scan.file, &scan.end) < 0)
    d->damaged_chunks += c->place_count > 0; /* once, in the second pass */
  while (scan.file && err == 0 && (err = segment_scan_next(&scan, &name)) > 0)
    err = list_chunk(c, drive, &name);
  if (lone.fd >= 0) close(lone.fd);
  return err;
}

static int list_dir(struct inventory *c, struct rescue_drive *d, unsigned drive, unsigned number) {
  char path[PATH_BYTES_MAX];
  snprintf(path, sizeof path, "data/%02x", number);
  int fd = openat(d->dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), err = 0;
  DIR *dir = fd < 0 ? nullptr : fdopendir(fd);
  if (!dir) {
    if (errno == EACCES) d->denied = true;
    if (fd >= 0) close(fd);
    d->unlisted_dirs++;
    return 0;
  }
  struct dirent *entry;
  for (errno = 0; err == 0 && (entry = readdir(dir)); errno = 0) {
    struct chunk_name name;
    if (!chunk_name_parse(entry->d_name, &name)) continue;
    err = name.in_segment ? list_segment(c, d, drive, name) : list_chunk(c, drive, &name);
  }
  if (errno) d->unlisted_dirs++;
  closedir(dir);
  return err;
}

static int list_all(struct inventory *c, struct rescue_drives *drives) {
  c->file_count = 0;
  for (unsigned i = 0; i < drives->count; i++) {
    const uint64_t before = c->file_count;
    drives->all[i].unlisted_dirs = 0;
    for (unsigned dir = 0; dir < STORE_CHUNK_DIRS; dir++) {
      int err = list_dir(c, &drives->all[i], i, dir);
      if (err < 0) return err;
    }
    drives->all[i].has_files = c->file_count > before;
  }
  return 0;
}

int inventory_build(struct inventory *c, struct rescue_drives *drives, int fd) {
  *c = (struct inventory){.fd = fd};
  int err = list_all(c, drives);
  if (err < 0) return err;
  c->place_count = 2 * c->file_count + 1;
  if (ftruncate(fd, (off_t)(c->place_count * sizeof(struct inventory_file))) != 0) return -errno;
  return list_all(c, drives);
}

int inventory_take(struct inventory *c, const struct id128 *data_id,
                   struct inventory_file out[INVENTORY_FILES_MAX]) {
  int count = 0;
  for (uint64_t at = place_first(data_id);; at++) {
    struct inventory_file f;
    int err = place_read(c, at, &f);
    if (err < 0) return err;
    if (f.gen == 0) return count;
    if (!id128_eq(&f.data_id, data_id)) continue;
    if (count < INVENTORY_FILES_MAX) out[count++] = f;
    f.taken = 1;
    err = place_write(c, at, &f);
    if (err < 0) return err;
  }
}

int inventory_next_left(struct inventory *c, uint64_t *at, struct id128 *ret_data_id) {
  while (*at < c->place_count) {
    struct inventory_file f;
    int err = place_read(c, (*at)++, &f);
    if (err < 0) return err;
    if (f.gen == 0 || f.taken) continue;
    *ret_data_id = f.data_id;
    return 1;
  }
  return 0;
}
