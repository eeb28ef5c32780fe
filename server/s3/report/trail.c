/* trail.c: see trail.h. No file stays open, so one that is removed is noticed at once. */
#include "server/s3/report/trail.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/base/log.h"
#include "config/base/log_file.h"
#include "config/util/clock.h"
#include "config/util/decimal.h"

#define MAGIC 0xf74a
#define SEGMENTS 16
#define DISK_SHARE 20
#define POSITION_DIGITS 20
#define LATE_MS_MAX 1000 /* An entry that is so much older than the last was only overtaken. */
#define MTIME_SLACK_MS 2000

struct trail_segment {
  uint64_t position, began_ms, bytes, written_ms;
};

struct trail {
  char dir[PATH_MAX - 64];
  uint64_t bytes_max;
  struct log_file *queue;
  _Atomic uint64_t end; /* the position of the next entry */

  /* These belong to the queue's thread. */
  struct trail_segment newest;
  uint64_t newest_end; /* It is full at this position. */
  uint64_t last_ms, lost_marked;
};

/* ---- segments ---- */

struct path {
  char text[PATH_MAX];
};

static struct path path_of(const struct trail *j, const struct trail_segment *s) {
  struct path p;
  snprintf(p.text, sizeof p.text, "%s/%0*" PRIu64 "-%" PRIu64, j->dir, POSITION_DIGITS, s->position,
           s->began_ms);
  return p;
}

/* Returns the segments from the oldest to the newest. The caller frees them. */
static struct trail_segment *segments_list(const struct trail *j, size_t *ret_count) {
  struct dirent **names = nullptr;
  const int count = FD_OPEN(scandir(j->dir, &names, nullptr, alphasort));
  struct trail_segment *all = xcalloc((size_t)MAX(count, 0), sizeof *all), *s = all;
  for (int i = 0; i < count; free(names[i++])) {
    const char *name = names[i]->d_name;
    struct stat st;
    if (strlen(name) <= POSITION_DIGITS ||
        !parse_decimal(slice_of(name, POSITION_DIGITS), &s->position) ||
        !parse_decimal(slice_str(name + POSITION_DIGITS + 1), &s->began_ms) ||
        stat(path_of(j, s).text, &st) < 0)
      continue;
    s->bytes = (uint64_t)st.st_size;
    s++->written_ms = (uint64_t)st.st_mtime * 1000;
  }
  free((void *)names);
  *ret_count = (size_t)(s - all);
  return all;
}

/* Removes old segments until a new one fits. Returns its size, or 0 if there is no room. */
static uint64_t segments_trim(const struct trail *j) {
  size_t count;
  _cleanup_free_ struct trail_segment *all = segments_list(j, &count);
  struct statvfs disk = {0};
  uint64_t held = 0;
  for (size_t i = 0; i < count; i++) held += all[i].bytes;
  (void)statvfs(j->dir, &disk);
  const uint64_t share = ((uint64_t)disk.f_bavail * disk.f_frsize + held) / DISK_SHARE;
  const uint64_t limit = MIN(j->bytes_max, MAX(held, share));
  const uint64_t bytes = MAX(limit / SEGMENTS, TRAIL_ENTRY_BYTES_MAX);
  for (size_t i = 0; i < count && held + bytes > limit; held -= all[i++].bytes)
    if (unlink(path_of(j, &all[i]).text) < 0) return 0;
  return bytes <= limit ? bytes : 0;
}

static int segment_begin(struct trail *j, uint64_t time_ms) {
  const struct trail_segment s = {j->end, time_ms};
  if (mkdir(j->dir, 0700) < 0 && errno != EEXIST) return -errno;
  const uint64_t bytes = segments_trim(j);
  if (!bytes) return -ENOSPC;
  const int fd = FD_OPEN(open(path_of(j, &s).text, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (fd < 0) return -errno;
  close(fd);
  j->newest = s;
  j->newest_end = s.position + bytes;
  return 0;
}

/* ---- writing ---- */

static size_t entry_len(const uint8_t *entry) {
  return load_be16(entry + 6);
}

static uint32_t entry_checksum(const uint8_t *entry, uint64_t position) {
  return crc32c((uint32_t)position, entry + 4, entry_len(entry) - 4);
}

/* Writes as many entries as fit into one segment, and says how many bytes it has dealt with. */
static int entries_write(struct trail *j, uint8_t *bytes, size_t len, size_t *ret_len) {
  int err = 0;
  if (j->end + entry_len(bytes) > j->newest_end || access(path_of(j, &j->newest).text, F_OK) < 0)
    err = segment_begin(j, load_be64(bytes + 8));
  *ret_len = len;
  if (err < 0) return err;
  size_t at = 0;
  for (; at < len && j->end + at + entry_len(bytes + at) <= j->newest_end;
       at += entry_len(bytes + at)) {
    const uint64_t time_ms = load_be64(bytes + at + 8);
    if (j->last_ms - time_ms > LATE_MS_MAX) j->last_ms = time_ms;
    store_be64(bytes + at + 8, j->last_ms);
    store_be32(bytes + at, entry_checksum(bytes + at, j->end + at));
  }
  const int fd = FD_OPEN(open(path_of(j, &j->newest).text, O_WRONLY | O_CLOEXEC));
  const ssize_t written = fd < 0 ? -1 : pwrite(fd, bytes, at, (off_t)(j->end - j->newest.position));
  err = written < 0 ? -errno : (size_t)written < at ? -ENOSPC : 0;
  if (fd >= 0) close(fd);
  if (written > 0) j->end += (uint64_t)written;
  if (err == -ENOSPC) j->newest_end = 0; /* The oldest segment makes room. */
  *ret_len = at;
  return err;
}

static int trail_sink(void *arg, uint8_t *bytes, size_t len) {
  struct trail *j = arg;
  int failure = 0;
  for (size_t at = 0, done; at < len; at += done) {
    const int err = entries_write(j, bytes + at, len - at, &done);
    if (err < 0) failure = err;
    for (size_t i = 0; err < 0 && i < done; i += entry_len(bytes + at + i))
      log_file_add(j->queue, (struct slice){0}); /* It counts as lost. */
  }
  const uint64_t lost = log_file_lost(j->queue);
  if (lost != j->lost_marked &&
      truncate(path_of(j, &j->newest).text, (off_t)(++j->end - j->newest.position)) < 0)
    failure = failure ?: -errno;
  j->lost_marked = lost;
  return failure;
}

void trail_add(struct trail *j, uint64_t time_ms, uint8_t *entry, size_t len) {
  assert(len >= TRAIL_HEAD_BYTES && len <= TRAIL_ENTRY_BYTES_MAX);
  store_be16(entry + 4, MAGIC);
  store_be16(entry + 6, (uint16_t)len);
  store_be64(entry + 8, time_ms);
  log_file_add(j->queue, slice_of(entry, len));
}

struct trail *trail_open(const char *parent, const char *name, uint64_t bytes_max) {
  _cleanup_free_ struct trail *j = xcalloc(1, sizeof *j);
  snprintf(j->dir, sizeof j->dir, "%s/%s", parent, name);
  j->bytes_max = bytes_max;
  const uint64_t segment_bytes = segments_trim(j);
  size_t count;
  _cleanup_free_ struct trail_segment *all = segments_list(j, &count);
  if (!bytes_max) return nullptr;
  j->newest = count ? all[count - 1] : (struct trail_segment){1};
  j->end = j->newest.position + j->newest.bytes;
  j->newest_end = j->newest.position + segment_bytes;
  int err = count ? 0 : segment_begin(j, realtime_ms());
  err = log_file_open_sink(j->dir, trail_sink, j, &j->queue) ?: err;
  if (err < 0) log_warn("log", "%s: %s; requests are not recorded", j->dir, err_words(err));
  return j->queue ? TAKE(j) : nullptr;
}

void trail_close(struct trail *j) {
  if (j && log_file_close(j->queue)) free(j);
}

/* ---- reading ---- */

void trail_read_begin(struct trail_reader *r, struct trail *j, struct trail_span span,
                      uint64_t since_ms) {
  if (!span.end && !log_file_drain(j->queue)) r->lost_ms = realtime_ms();
  const uint64_t end = j->end;
  r->trail = j;
  r->since_ms = since_ms;
  r->segments = segments_list(j, &r->segment_count);
  r->began_ms = r->segment_count ? r->segments[0].began_ms : 0;
  r->left = (struct trail_span){span.at, MIN(span.end, end)};
  if (span.end) return;
  r->left = (struct trail_span){r->segment_count ? r->segments[0].position : end, end};
  for (size_t i = 0; i < r->segment_count && r->segments[i].written_ms + MTIME_SLACK_MS < since_ms;
       i++)
    r->left.at = r->segments[i].position + r->segments[i].bytes;
}

/* Reads from left.at on. If nothing can be read there, it moves to the next segment. */
static void window_fill(struct trail_reader *r) {
  size_t i = 0;
  while (i < r->segment_count && r->segments[i].position <= r->left.at) i++;
  const uint64_t end =
      i < r->segment_count ? MIN(r->segments[i].position, r->left.end) : r->left.end;
  const int fd =
      i ? FD_OPEN(open(path_of(r->trail, &r->segments[i - 1]).text, O_RDONLY | O_CLOEXEC)) : -1;
  const ssize_t len = fd < 0 ? 0
                             : pread(fd, r->window, MIN(sizeof r->window, end - r->left.at),
                                     (off_t)(r->left.at - r->segments[i - 1].position));
  if (fd >= 0) close(fd);
  r->window_at = r->left.at;
  r->window_len = (size_t)MAX(len, 0);
  if (len <= 0) r->left.at = end;
}

bool trail_read(struct trail_reader *r) {
  const uint64_t expected = r->left.at += r->entry_len;
  r->entry_len = 0;
  while (!r->entry_len && r->left.at < r->left.end) {
    const uint64_t at = r->left.at - r->window_at;
    if (at >= r->window_len ||
        (r->window_len == sizeof r->window && at + TRAIL_ENTRY_BYTES_MAX > r->window_len)) {
      window_fill(r);
      continue;
    }
    const uint8_t *entry = r->window + at;
    const size_t room = r->window_len - at;
    if (room < TRAIL_HEAD_BYTES || load_be16(entry + 4) != MAGIC ||
        entry_len(entry) < TRAIL_HEAD_BYTES || entry_len(entry) > room ||
        load_be32(entry) != entry_checksum(entry, r->left.at)) {
      r->left.at++;
      continue;
    }
    r->entry_len = entry_len(entry);
    r->entry = slice_of(entry + TRAIL_HEAD_BYTES, r->entry_len - TRAIL_HEAD_BYTES);
    r->time_ms = load_be64(entry + 8);
  }
  if (r->left.at != expected && (!r->entry_len || r->time_ms >= r->since_ms))
    r->lost_ms = r->entry_len ? r->time_ms : realtime_ms();
  return r->entry_len > 0;
}

void trail_read_end(struct trail_reader *r) {
  free(r->segments);
}
