/* merge_sort.c: see merge_sort.h. A record is stored behind its length and CRC. */
#include "storage/drive/maintain/merge_sort.h"

#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"

#define HEAD_BYTES 6u

struct sort_run {
  uint8_t *buffer;
  size_t at, len;             /* the part of the buffer that has not been taken */
  uint64_t file_at, file_end; /* the rest of the run */
  bool checked;               /* the record at `at` is complete and intact */
};

static struct slice record_at(const uint8_t *head) {
  return slice_of(head + HEAD_BYTES, load_be16(head));
}

static int record_order(const void *a, const void *b) {
  return slice_cmp(record_at(*(const uint8_t *const *)a), record_at(*(const uint8_t *const *)b));
}

void merge_sort_add(struct merge_sort *s, struct slice record) {
  s->added.max = UINT32_MAX;
  put_u16(&s->added, (uint16_t)record.len);
  put_u32(&s->added, crc32c(0, record.data, record.len));
  put_bytes(&s->added, record);
  s->added_count++;
}

/* Turns the added records into a run in memory. Returns NULL if memory is short. */
static struct sort_run *run_new(struct merge_sort *s) {
  struct sort_run *runs = realloc(s->runs, (s->run_count + 1) * sizeof *runs);
  if (!runs) return nullptr;
  s->runs = runs;
  _cleanup_free_ const uint8_t **heads = calloc(s->added_count, sizeof *heads);
  _cleanup_free_ uint8_t *sorted = malloc(s->added.len);
  /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see the cleanup. */
  if (!heads || !sorted || s->added.failed) return nullptr;

  const uint8_t *from = s->added.data;
  for (size_t i = 0; i < s->added_count; i++, from += HEAD_BYTES + load_be16(from)) heads[i] = from;
  qsort(heads, s->added_count, sizeof *heads, record_order);
  uint8_t *to = sorted;
  for (size_t i = 0; i < s->added_count; i++)
    to = mempcpy(to, heads[i], HEAD_BYTES + load_be16(heads[i]));

  runs[s->run_count] = (struct sort_run){.buffer = TAKE(sorted), .len = s->added.len};
  byte_writer_free(&s->added);
  s->added = (struct byte_writer){0};
  s->added_count = 0;
  return &runs[s->run_count++];
}

/* The file is named like a chunk, so the next start sweeps it if a crash precedes the unlink. */
static int file_open(struct merge_sort *s) {
  const struct store_ops *ops = s->store->ops;
  const struct chunk_name name = {.gen = ops->random(s->store)};
  const int err = ops->file_create(s->store, &name, &s->file);
  if (err == 0) (void)ops->file_unlink(s->store, &name);
  return err;
}

bool merge_sort_spill(struct merge_sort *s) {
  const struct store_ops *ops = s->store->ops;
  struct sort_run *run = s->added_count ? run_new(s) : nullptr;
  if (!run || s->run_count >= SORT_RUNS_MAX) return false;
  if (run->len <= SORT_BUFFER_BYTES) return true;

  const size_t rest_len = run->len - SORT_BUFFER_BYTES;
  struct iovec rest = {run->buffer + SORT_BUFFER_BYTES, rest_len};
  if (!s->file && file_open(s) < 0) return false;
  if (ops->file_write(s->file, &rest, 1, s->file_bytes) < 0) return false;
  ops->file_flush(s->file, s->file_bytes, rest_len);
  uint8_t *front = malloc(SORT_BUFFER_BYTES);
  if (!front) return false;
  memcpy(front, run->buffer, SORT_BUFFER_BYTES);
  free(run->buffer);
  *run = (struct sort_run){.buffer = front,
                           .len = SORT_BUFFER_BYTES,
                           .file_at = s->file_bytes,
                           .file_end = s->file_bytes + rest_len};
  s->file_bytes += rest_len;
  return true;
}

/* Makes the run's next record readable. A damaged one could hide others, so it ends the sort. */
static int run_load(struct merge_sort *s, struct sort_run *run) {
  size_t left = run->len - run->at;
  if (left < HEAD_BYTES + SORT_RECORD_BYTES_MAX && run->file_at < run->file_end) {
    const size_t more = (size_t)MIN(SORT_BUFFER_BYTES - left, run->file_end - run->file_at);
    struct iovec iov = {run->buffer + left, more};
    memmove(run->buffer, run->buffer + run->at, left);
    if (s->store->ops->file_read(s->file, &iov, 1, run->file_at) < 0) return ERR_CORRUPT;
    run->file_at += more;
    run->at = 0;
    run->len = left += more;
  }
  if (left < HEAD_BYTES) return ERR_CORRUPT;
  const struct slice record = record_at(run->buffer + run->at);
  run->checked = record.len > 0 && record.len <= left - HEAD_BYTES &&
                 crc32c(0, record.data, record.len) == load_be32(run->buffer + run->at + 2);
  return run->checked ? 0 : ERR_CORRUPT;
}

/* A look at every run costs far less than the chunk that a record stands for. */
int merge_sort_next(struct merge_sort *s, struct slice *ret_record) {
  struct sort_run *first = nullptr;
  struct slice lowest = {0};
  if (s->added_count && !run_new(s)) return -ENOMEM;
  for (unsigned i = 0; i < s->run_count; i++) {
    struct sort_run *run = &s->runs[i];
    if (run->at == run->len && run->file_at == run->file_end) continue;
    const int err = run->checked ? 0 : run_load(s, run);
    if (err < 0) return err;
    const struct slice record = record_at(run->buffer + run->at);
    if (first && slice_cmp(record, lowest) >= 0) continue;
    first = run;
    lowest = record;
  }
  if (!first) return 0;
  first->at += HEAD_BYTES + lowest.len;
  first->checked = false;
  *ret_record = lowest;
  return 1;
}

void merge_sort_clear(struct merge_sort *s) {
  for (unsigned i = 0; i < s->run_count; i++) free(s->runs[i].buffer);
  free(s->runs);
  byte_writer_free(&s->added);
  store_file_close(s->file);
  *s = (struct merge_sort){.store = s->store};
}
