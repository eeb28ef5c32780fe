/* warmer.c: see warmer.h. */
#include "storage/drive/index/warmer.h"

#include <stdatomic.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "config/base/alloc.h"
#include "config/config.h"
#include "storage/drive/store/fd.h"

#define SEEK_WORTH_BYTES (1u << 20)
#define REST_SEEKS_PASSES 4

struct warmer {
  int fd;
  uint64_t limit_bytes;
  uint64_t at, asked_ms;      /* They belong to the thread that has set `due_ms` to UINT64_MAX. */
  _Atomic uint64_t due_ms;    /* of the next step */
  _Atomic int64_t rest_seeks; /* So many more cold look-ups end the rest. */
};

struct warmer *warmer_new(const char *drive_dir, uint64_t limit_bytes) {
  char file[CONFIG_PATH_BYTES_MAX + 32];
  snprintf(file, sizeof file, "%s/index/data.mdb", drive_dir);
  struct warmer *w = xcalloc(1, sizeof *w);
  w->fd = open(file, O_RDONLY | O_CLOEXEC);
  w->limit_bytes = limit_bytes;
  if (w->fd < 0) free(TAKE(w));
  return w;
}

void warmer_free(struct warmer *w) {
  if (w) close(w->fd);
  free(w);
}

long warmer_faults(const struct warmer *w) {
  struct rusage usage;
  return w && getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_majflt : 0;
}

static uint64_t index_bytes(const struct warmer *w) {
  struct stat st;
  return fstat(w->fd, &st) == 0 ? (uint64_t)st.st_size : 0;
}

static bool step_is_under_way(const struct warmer *w, uint64_t now_ms) {
  return w->at > 0 && now_ms - w->asked_ms < WARMER_PATIENCE_MS && !may_be_cached(w->fd, w->at - 1);
}

void warmer_step(struct warmer *w, uint64_t now_ms) {
  if (!w) return;
  uint64_t due_ms = w->due_ms;
  if (now_ms < due_ms && (--w->rest_seeks != 0 || due_ms == UINT64_MAX)) return;
  if (!atomic_compare_exchange_strong(&w->due_ms, &due_ms, UINT64_MAX)) return;
  if (step_is_under_way(w, now_ms)) {
    w->due_ms = now_ms + WARMER_STEP_MS / 4;
    return;
  }
  w->asked_ms = now_ms;
  const uint64_t size = index_bytes(w), end = MIN(size, w->limit_bytes);
  if (w->at < end) advise_read(w->fd, w->at, MIN(end - w->at, WARMER_STEP_BYTES));
  w->at += WARMER_STEP_BYTES;
  if (w->at >= end) w->at = 0;
  const uint64_t pass_seeks = MAX(size, WARMER_STEP_BYTES) / SEEK_WORTH_BYTES;
  w->rest_seeks = !w->at && size == end ? (int64_t)(REST_SEEKS_PASSES * pass_seeks) : 0;
  w->due_ms = now_ms + (w->at ? WARMER_STEP_MS : WARMER_REST_MS);
}

/* The disk's queue is bounded, so this returns when most of the file has been read. */
void warmer_expect(struct warmer *w, uint64_t page_count) {
  if (!w) return;
  const uint64_t size = index_bytes(w);
  if (size <= w->limit_bytes && size / SEEK_WORTH_BYTES < page_count) advise_read(w->fd, 0, size);
}
