/* sorter.c: see sorter.h. */
#include "server/minio/drives/sorter.h"

#include <sys/mman.h>

#include "server/minio/drives/drive.h"

#define RUN_BYTES (1u << 20)
#define WINDOW_BYTES (2 * (size_t)SORTER_NAME_BYTES)

struct sorter_run {
  uint8_t *window; /* The last run is in memory as a whole. */
  size_t at, len;
  uint64_t offset, end; /* of what is still in the file */
};

static size_t entry_len(const void *entry) {
  return strlen(((const struct sorter_entry *)entry)->name) + 2;
}

static int entry_cmp(const void *a, const void *b) {
  return strcmp((*(const struct sorter_entry *const *)a)->name,
                (*(const struct sorter_entry *const *)b)->name);
}

/* Turns the pending entries into a run in memory. */
static struct sorter_run *run_add(struct sorter *s) {
  _cleanup_free_ const void **order = xcalloc(s->pending_count, sizeof *order);
  struct sorter_run run = {xcalloc(s->pending.len, 1)};
  for (size_t i = 0, at = 0; i < s->pending_count; at += entry_len(order[i++]))
    order[i] = s->pending.data + at;
  qsort(order, s->pending_count, sizeof *order, entry_cmp);
  for (size_t i = 0; i < s->pending_count; run.len += entry_len(order[i++]))
    memcpy(run.window + run.len, order[i], entry_len(order[i]));
  s->pending.len = s->pending_count = 0;
  s->runs = alloc_checked(reallocarray(s->runs, s->run_count + 1, sizeof run));
  s->runs[s->run_count] = run;
  return &s->runs[s->run_count++];
}

/* Makes sure that the window has a whole entry, unless the run has ended. */
static int run_refill(const struct sorter *s, struct sorter_run *run) {
  const size_t kept = run->len - run->at;
  if (kept > SORTER_NAME_BYTES || run->offset == run->end) return 0;
  const size_t more = MIN(WINDOW_BYTES - kept, run->end - run->offset);
  memmove(run->window, run->window + run->at, kept);
  *run = (struct sorter_run){run->window, 0, kept + more, run->offset + more, run->end};
  return minio_drive_read(fileno(s->file), run->window + kept, more, run->offset - more);
}

/* A container may have no writable directory, and then the file is in memory. */
static FILE *scratch_open(void) {
  const char *dir = getenv("TMPDIR");
  int fd = open(dir ? dir : "/var/tmp", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd < 0) fd = memfd_create("names", MFD_CLOEXEC);
  return fd < 0 ? nullptr : alloc_checked(fdopen(fd, "w"));
}

static int run_spill(struct sorter *s, struct sorter_run *run) {
  if (!s->file) s->file = scratch_open();
  if (!s->file || fwrite(run->window, run->len, 1, s->file) != 1 || fflush(s->file) != 0)
    return -errno;
  free(run->window);
  *run = (struct sorter_run){xcalloc(WINDOW_BYTES, 1), .offset = s->file_len,
                             .end = s->file_len + run->len};
  s->file_len = run->end;
  return run_refill(s, run);
}

int sorter_add(struct sorter *s, struct slice stem, const char *suffix, uint8_t tag) {
  if (stem.len + strlen(suffix) >= SORTER_NAME_BYTES) return -ENAMETOOLONG;
  s->pending.max = RUN_BYTES;
  put_u8(&s->pending, tag);
  put_bytes(&s->pending, stem);
  put_bytes(&s->pending, slice_of(suffix, strlen(suffix) + 1));
  if (s->pending.failed) return -ENOMEM;
  s->pending_count++;
  return s->pending.len + SORTER_NAME_BYTES < RUN_BYTES ? 0 : run_spill(s, run_add(s));
}

static const struct sorter_entry *run_first(const struct sorter_run *run) {
  return (const void *)(run->window + run->at);
}

static int run_cmp(const void *a, const void *b) {
  return strcmp(run_first(a)->name, run_first(b)->name);
}

void sorter_finish(struct sorter *s) {
  if (s->pending_count) run_add(s);
  if (s->run_count) qsort(s->runs, s->run_count, sizeof *s->runs, run_cmp);
}

const struct sorter_entry *sorter_peek(const struct sorter *s) {
  return s->run_count ? run_first(s->runs) : nullptr;
}

int sorter_pop(struct sorter *s) {
  struct sorter_run *runs = s->runs;
  runs->at += entry_len(run_first(runs));
  const int err = run_refill(s, runs);
  if (err < 0) return err;
  if (runs->at == runs->len) {
    free(runs->window);
    runs[0] = runs[--s->run_count];
  }
  for (size_t parent = 0, child; (child = 2 * parent + 1) < s->run_count; parent = child) {
    if (child + 1 < s->run_count && run_cmp(&runs[child + 1], &runs[child]) < 0) child++;
    if (run_cmp(&runs[parent], &runs[child]) <= 0) break;
    const struct sorter_run moved = runs[parent];
    runs[parent] = runs[child];
    runs[child] = moved;
  }
  return 0;
}

void sorter_free(struct sorter *s) {
  while (s->run_count) free(s->runs[--s->run_count].window);
  free(s->runs);
  if (s->file) fclose(s->file);
  byte_writer_free(&s->pending);
  *s = (struct sorter){0};
}
