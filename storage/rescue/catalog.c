/* catalog.c: see catalog.h. The table probes linearly and is at most half full. */
#include "storage/rescue/catalog.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/hex.h"
#include "storage/drive/store/store.h"

#define PATH_BYTES_MAX 80

static uint64_t place_first(const struct catalog *c, const struct id128 *data_id) {
  return crc32c(0, data_id->bytes, sizeof data_id->bytes);
}

static int place_read(const struct catalog *c, uint64_t at, struct catalog_file *f) {
  return rescue_read_at(c->fd, f, sizeof *f, at % c->place_count * sizeof *f) ? 0 : -EIO;
}

static int place_write(const struct catalog *c, uint64_t at, const struct catalog_file *f) {
  return pwrite(c->fd, f, sizeof *f, (off_t)(at % c->place_count * sizeof *f)) < 0 ? -errno : 0;
}

/* Counts the file, and enters it once there is a table. */
static int catalog_add(struct catalog *c, const struct catalog_file *f) {
  c->file_count++;
  if (c->place_count == 0) return 0;
  if (c->file_count == c->place_count) return ERR_BUSY; /* the drives are being written to */
  for (uint64_t at = place_first(c, &f->data_id);; at++) {
    struct catalog_file there;
    int err = place_read(c, at, &there);
    if (err < 0) return err;
    if (there.gen == 0) return place_write(c, at, f);
  }
}

static bool name_parse(const char *name, struct catalog_file *f) {
  char *end;
  struct slice id = slice_of(name, strcspn(name, "."));
  if (!name[id.len] || hex_decode(id, f->data_id.bytes, sizeof f->data_id) < 0) return false;
  unsigned long index = strtoul(name + id.len + 1, &end, 10);
  if (*end != '.' || index >= MAP_SLOTS_MAX) return false;
  f->index = (uint16_t)index;
  f->gen = strtoull(end + 1, &end, 16);
  return !*end && f->gen != 0;
}

static int list_dir(struct catalog *c, struct rescue_drive *d, unsigned drive, unsigned number) {
  char path[PATH_BYTES_MAX];
  snprintf(path, sizeof path, "data/%02x", number);
  int fd = openat(d->dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), err = 0;
  DIR *dir = fd < 0 ? NULL : fdopendir(fd);
  if (!dir) {
    if (fd >= 0) close(fd);
    d->unlisted_dirs++;
    return 0;
  }
  struct dirent *entry;
  for (errno = 0; err == 0 && (entry = readdir(dir)); errno = 0) {
    struct catalog_file f = {.drive = drive};
    if (name_parse(entry->d_name, &f)) err = catalog_add(c, &f);
  }
  if (errno) d->unlisted_dirs++;
  closedir(dir);
  return err;
}

static int list_all(struct catalog *c, struct rescue_drives *drives) {
  c->file_count = 0;
  for (unsigned i = 0; i < drives->count; i++) {
    drives->all[i].unlisted_dirs = 0;
    for (unsigned dir = 0; dir < STORE_CHUNK_DIRS; dir++) {
      int err = list_dir(c, &drives->all[i], i, dir);
      if (err < 0) return err;
    }
  }
  return 0;
}

int catalog_build(struct catalog *c, struct rescue_drives *drives, int fd) {
  *c = (struct catalog){.fd = fd};
  int err = list_all(c, drives);
  if (err < 0) return err;
  c->place_count = 2 * c->file_count + 1;
  if (ftruncate(fd, (off_t)(c->place_count * sizeof(struct catalog_file))) != 0) return -errno;
  return list_all(c, drives);
}

int catalog_take(struct catalog *c, const struct id128 *data_id,
                 struct catalog_file out[CATALOG_FILES_MAX]) {
  int count = 0;
  for (uint64_t at = place_first(c, data_id);; at++) {
    struct catalog_file f;
    int err = place_read(c, at, &f);
    if (err < 0) return err;
    if (f.gen == 0) return count;
    if (!id128_eq(&f.data_id, data_id)) continue;
    if (count < CATALOG_FILES_MAX) out[count++] = f;
    f.taken = 1;
    err = place_write(c, at, &f);
    if (err < 0) return err;
  }
}

int catalog_next_left(struct catalog *c, uint64_t *at, struct id128 *ret_data_id) {
  while (*at < c->place_count) {
    struct catalog_file f;
    int err = place_read(c, (*at)++, &f);
    if (err < 0) return err;
    if (f.gen == 0 || f.taken) continue;
    *ret_data_id = f.data_id;
    return 1;
  }
  return 0;
}

int catalog_file_open(const struct rescue_drives *drives, const struct catalog_file *f) {
  char path[PATH_BYTES_MAX], hex[ID128_HEX_LEN + 1];
  struct chunk_name name = {.data_id = f->data_id};
  id128_hex(&f->data_id, hex);
  snprintf(path, sizeof path, "data/%02x/%s.%u.%016" PRIx64, chunk_name_dir(&name), hex, f->index,
           f->gen);
  int fd = openat(drives->all[f->drive].dir_fd, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  return fd < 0 ? -errno : fd;
}
