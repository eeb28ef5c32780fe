/* serials.c: see serials.h. A record holds the number, the nonce, and a CRC32C that also covers the
 * cluster's id and the drive's name. An inverted CRC marks a failed drive. */
#include "storage/cluster/serials.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/util/state_file.h"

#define RECORD_BYTES 20

static uint32_t record_crc(const struct serials *s, unsigned drive, const uint8_t *record) {
  const char *name = drive_first_name(&s->map->drives[drive]);
  return crc32c(crc32c(s->seed, name, strlen(name)), record, RECORD_BYTES - 4);
}

void serials_init(struct serials *s, const struct cluster_map *map) {
  pthread_mutex_init(&s->mutex, NULL);
  s->map = map;
  s->fd = -1;
}

static int file_open(struct serials *s, const char *state_dir) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/serials", state_dir);
  if (s->fd >= 0) close(s->fd);
  s->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  return s->fd < 0 ? -errno : 0;
}

int serials_open(struct serials *s, const char *state_dir, const struct id128 *cluster_id) {
  uint8_t record[RECORD_BYTES];
  s->seed = crc32c(0, cluster_id, sizeof *cluster_id);
  int err = file_open(s, state_dir);
  if (err < 0) return err;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (pread(s->fd, record, sizeof record, (off_t)d * RECORD_BYTES) != sizeof record) break;
    const uint32_t stored = load_be32(record + 16), crc = record_crc(s, d, record);
    s->failed[d] = stored == ~crc;
    if (stored == crc || s->failed[d])
      s->of[d] = (struct drive_serial){load_be64(record), load_be64(record + 8)};
  }
  return 0;
}

void serials_close(struct serials *s) {
  for (unsigned d = 0; s->fd >= 0 && d < s->map->drive_count; d++) serials_write(s, d);
  if (s->fd >= 0) close(s->fd);
  pthread_mutex_destroy(&s->mutex);
}

struct drive_serial serials_get(struct serials *s, unsigned drive) {
  pthread_mutex_lock(&s->mutex);
  struct drive_serial serial = s->of[drive];
  pthread_mutex_unlock(&s->mutex);
  return serial;
}

void serials_heard(struct serials *s, unsigned drive, struct drive_serial serial) {
  pthread_mutex_lock(&s->mutex);
  if (serial.number > s->of[drive].number) {
    s->of[drive] = serial;
    s->unwritten[drive] = true;
  }
  pthread_mutex_unlock(&s->mutex);
}

/* It repeats a write that may have overwritten a newer one. */
static int record_put(struct serials *s, unsigned drive) {
  for (;;) {
    uint8_t record[RECORD_BYTES];
    const bool failed = s->failed[drive];
    const struct drive_serial serial = serials_get(s, drive);
    store_be64(record, serial.number);
    store_be64(record + 8, serial.boot_nonce);
    const uint32_t crc = record_crc(s, drive, record);
    store_be32(record + 16, failed ? ~crc : crc);
    const ssize_t n = pwrite(s->fd, record, sizeof record, (off_t)drive * RECORD_BYTES);
    if (n != sizeof record) return n < 0 ? -errno : -ENOSPC;
    if (failed == s->failed[drive] && (!failed || serial.number == serials_get(s, drive).number))
      return 0;
  }
}

static int record_write(struct serials *s, unsigned drive) {
  pthread_mutex_lock(&s->mutex);
  bool changed = s->unwritten[drive];
  s->unwritten[drive] = false;
  pthread_mutex_unlock(&s->mutex);
  const int err = changed ? record_put(s, drive) : 0;
  if (err == 0) return 0;
  pthread_mutex_lock(&s->mutex);
  s->unwritten[drive] = true;
  pthread_mutex_unlock(&s->mutex);
  return err;
}

int serials_save(struct serials *s, const char *state_dir) {
  state_file_reserve(state_dir, "serials", (size_t)MAP_DRIVES_MAX * RECORD_BYTES);
  int err = file_open(s, state_dir);
  for (unsigned d = 0; err == 0 && d < s->map->drive_count; d++) err = record_write(s, d);
  return err == 0 && fdatasync(s->fd) < 0 ? -errno : err;
}

static void error_log(int err) {
  if (err < 0)
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, NULL, "state",
                "cannot write the file `serials`: %s", err_words(err));
}

void serials_write(struct serials *s, unsigned drive) {
  error_log(record_write(s, drive));
}

void serials_set_failed(struct serials *s, unsigned drive, bool failed) {
  if (!failed && !s->failed[drive]) return;
  s->failed[drive] = failed;
  const int err = record_put(s, drive);
  error_log(err == 0 && fdatasync(s->fd) < 0 ? -errno : err);
}
