/* serials.c: see serials.h. A record holds the number, the nonce, and a CRC32C that also covers the
 * cluster's id and the drive's name. An inverted CRC marks a failed drive.
 *
 * Release 0.4.0 created the file with copy-on-write, so a full btrfs cannot overwrite it. A record
 * then goes into an extended attribute of the file, which needs no data block. */
#include "storage/cluster/serials.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/util/state_file.h"
#include "storage/cluster/impl.h"

#define RECORD_BYTES 20

struct attribute_name {
  char text[32];
};

static struct attribute_name attribute_name(unsigned drive) {
  struct attribute_name name;
  snprintf(name.text, sizeof name.text, "user.kofn.%u", drive);
  return name;
}

static uint32_t record_crc(const struct serials *s, unsigned drive, const uint8_t *record) {
  const char *name = drive_first_name(&s->map->drives[drive]);
  return crc32c(crc32c(s->seed, name, strlen(name)), record, RECORD_BYTES - 4);
}

void serials_init(struct serials *s, const struct cluster_map *map) {
  pthread_mutex_init(&s->mutex, nullptr);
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

static void record_load(struct serials *s, unsigned drive, const uint8_t *record) {
  const uint32_t stored = load_be32(record + 16), crc = record_crc(s, drive, record);
  if (stored != crc && stored != ~crc) return;
  s->failed[drive] = stored != crc;
  s->of[drive] = (struct drive_serial){load_be64(record), load_be64(record + 8)};
}

int serials_open(struct serials *s, const char *state_dir, const struct id128 *cluster_id) {
  uint8_t record[RECORD_BYTES];
  s->seed = crc32c(0, cluster_id, sizeof *cluster_id);
  int err = file_open(s, state_dir);
  if (err < 0) return err;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (pread(s->fd, record, sizeof record, (off_t)d * RECORD_BYTES) == sizeof record)
      record_load(s, d, record);
    if (fgetxattr(s->fd, attribute_name(d).text, record, sizeof record) != sizeof record) continue;
    if (load_be64(record) >= s->of[d].number) record_load(s, d, record);
    s->in_attribute[d] = true;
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

static int record_store(struct serials *s, unsigned drive, const uint8_t *record) {
  const ssize_t n = pwrite(s->fd, record, RECORD_BYTES, (off_t)drive * RECORD_BYTES);
  if (n != RECORD_BYTES) {
    const int err = n < 0 ? -errno : -ENOSPC;
    if (!err_is_full_disk(err) ||
        fsetxattr(s->fd, attribute_name(drive).text, record, RECORD_BYTES, 0) < 0)
      return err;
    s->in_attribute[drive] = true;
  } else if (s->in_attribute[drive]) {
    if (fdatasync(s->fd) < 0) return -errno;
    if (fremovexattr(s->fd, attribute_name(drive).text) < 0 && errno != ENODATA) return -errno;
    s->in_attribute[drive] = false;
  }
  return 0;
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
    const int err = record_store(s, drive, record);
    if (err < 0) return err;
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
  bool may_copy = true; /* A copy of the file would lack the attributes. */
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (s->in_attribute[d]) (void)record_put(s, d);
    may_copy = may_copy && !s->in_attribute[d];
  }
  if (may_copy) state_file_reserve(state_dir, "serials", (size_t)MAP_DRIVES_MAX * RECORD_BYTES);
  int err = file_open(s, state_dir);
  for (unsigned d = 0; err == 0 && d < s->map->drive_count; d++) err = record_write(s, d);
  return err == 0 && fsync(s->fd) < 0 ? -errno : err;
}

static void error_log(int err) {
  if (err < 0)
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "state",
                "cannot write the file `serials`: %s", err_words(err));
}

void serials_write(struct serials *s, unsigned drive) {
  error_log(record_write(s, drive));
}

void serials_set_failed(struct serials *s, unsigned drive, bool failed) {
  if (!failed && !s->failed[drive]) return;
  s->failed[drive] = failed;
  const int err = record_put(s, drive);
  error_log(err == 0 && fsync(s->fd) < 0 ? -errno : err);
}

/* ---- the next commit ---- */

#define HOOK_POLL_NS 1000000
#define HOOK_POLLS_MAX 1000

static struct {
  pthread_mutex_t lock; /* guards fn and arg, and is held during the call */
  _Atomic bool pending, started;
  void (*fn)(void *arg);
  void *arg;
} hook = {PTHREAD_MUTEX_INITIALIZER};

void activity_on_commit(void (*fn)(void *arg), void *arg) {
  pthread_mutex_lock(&hook.lock);
  hook.fn = fn;
  hook.arg = arg;
  hook.started = false;
  hook.pending = fn != nullptr;
  pthread_mutex_unlock(&hook.lock);
}

static void *hook_main(void *arg) {
  pthread_mutex_lock(&hook.lock);
  if (hook.started && hook.fn) {
    hook.fn(hook.arg);
    hook.pending = false;
  }
  pthread_mutex_unlock(&hook.lock);
  return arg;
}

/* It polls, because the deadline of a timed lock would depend on the wall clock. */
void activity_committed(void) {
  pthread_t thread;
  if (!hook.pending) return;
  if (!atomic_exchange(&hook.started, true)) {
    if (cluster_thread_start(&thread, hook_main, nullptr) == 0)
      pthread_detach(thread);
    else
      hook_main(nullptr);
  }
  for (unsigned polls = 0; polls < HOOK_POLLS_MAX; polls++) {
    if (!hook.pending) return;
    nanosleep(&(struct timespec){.tv_nsec = HOOK_POLL_NS}, nullptr);
  }
  hook.pending = false; /* A state disk that hangs must not stop the drives. */
}
