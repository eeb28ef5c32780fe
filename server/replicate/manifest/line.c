/* line.c: see line.h. */
#include "server/replicate/manifest/line.h"

#include "config/base/alloc.h"
#include "server/s3/replication/board.h"

enum { STATE_BITS = 0x03, IS_NULL = 0x04, IS_REPLICA = 0x08 };

struct manifest_limits manifest_limits = {2u << 20, 64u << 20, 32768};

uint64_t line_etag_hash(struct slice etag) {
  return s3_key_hash(etag) | 1;
}

void line_version_id(const struct manifest_line *line, char id[S3_VERSION_ID_BYTES]) {
  struct object_version version = {line->is_null, line->op_id};
  if (line->foreign_id.len) memcpy(version.id, line->foreign_id.data, line->foreign_id.len);
  s3_version_text(&version, id);
}

int line_cmp(const struct manifest_line *a, const struct manifest_line *b) {
  const int order = slice_cmp(a->key, b->key);
  if (order) return order;
  if (a->is_null || b->is_null) return a->is_null - b->is_null;
  return memcmp(&b->op_id, &a->op_id, sizeof a->op_id);
}

static size_t line_bytes(const struct manifest_line *line) {
  return sizeof *line + line->key.len + line->foreign_id.len;
}

struct manifest_line *line_clone(const struct manifest_line *line) {
  struct manifest_line *copy = xcalloc(1, line_bytes(line));
  uint8_t *key = (uint8_t *)(copy + 1), *id = key + line->key.len;
  *copy = *line;
  copy->key.data = key;
  copy->foreign_id.data = id;
  if (line->key.len) memcpy(key, line->key.data, line->key.len);
  if (line->foreign_id.len) memcpy(id, line->foreign_id.data, line->foreign_id.len);
  return copy;
}

/* ---- the stored form ---- */

void line_put(struct byte_writer *w, const struct manifest_line *line, struct slice previous_key) {
  size_t shared = 0;
  while (shared < MIN(line->key.len, previous_key.len) &&
         line->key.data[shared] == previous_key.data[shared])
    shared++;
  put_u16(w, (uint16_t)shared);
  put_str16(w, slice_of(line->key.data + shared, line->key.len - shared));
  put_u8(w, (uint8_t)(line->state | line->is_null * IS_NULL | line->replica * IS_REPLICA));
  put_id(w, &line->op_id);
  put_str16(w, line->foreign_id);
  put_u64(w, line->time_ms);
  put_u64(w, line->size);
  put_u64(w, line->etag_hash);
}

bool line_get(struct byte_reader *r, struct line_decoder *d) {
  struct manifest_line *line = &d->line;
  const size_t shared = get_u16(r);
  const struct slice rest = get_str16(r);
  if (shared > line->key.len || shared + rest.len > sizeof d->key) return false;
  if (rest.len) memcpy(d->key + shared, rest.data, rest.len);
  const unsigned flags = get_u8(r);
  *line = (struct manifest_line){slice_of(d->key, shared + rest.len), .state = flags & STATE_BITS,
                                 .is_null = flags & IS_NULL, .replica = flags & IS_REPLICA};
  line->op_id = get_id(r);
  line->foreign_id = get_str16(r);
  line->time_ms = get_u64(r);
  line->size = get_u64(r);
  line->etag_hash = get_u64(r);
  return !r->failed && line->foreign_id.len <= VERSION_ID_BYTES_MAX;
}

/* ---- the window ---- */

static int ranked_cmp(const void *left, const void *right) {
  const struct ranked_line *a = left, *b = right;
  return line_cmp(a->line, b->line) ?: (a->rank < b->rank) - (a->rank > b->rank);
}

/* Keeps the first slots, up to so many bytes but at least one. */
static void window_trim(struct line_window *w, size_t bytes_max) {
  size_t kept = 0;
  bool is_short = false;
  if (w->count) qsort(w->items, w->count, sizeof *w->items, ranked_cmp);
  w->bytes = 0;
  for (size_t i = 0; i < w->count; i++) {
    struct manifest_line *line = w->items[i].line;
    const bool repeats = kept && line_cmp(w->items[kept - 1].line, line) == 0;
    if (repeats || w->bytes > bytes_max) {
      is_short |= !repeats;
      free(line);
      continue;
    }
    w->bytes += line_bytes(line) + sizeof *w->items;
    w->items[kept++] = w->items[i];
  }
  w->count = kept;
  if (!is_short) return;
  free(w->until);
  w->until = line_clone(w->items[kept - 1].line);
}

void line_window_add(struct line_window *w, const struct manifest_line *line, uint64_t rank) {
  if ((w->after && line_cmp(line, w->after) <= 0) || (w->until && line_cmp(line, w->until) > 0))
    return;
  if (w->count == w->capacity) {
    w->capacity = 2 * w->capacity + 16;
    w->items = alloc_checked(reallocarray(w->items, w->capacity, sizeof *w->items));
  }
  w->items[w->count++] = (struct ranked_line){line_clone(line), rank};
  w->bytes += line_bytes(line) + sizeof *w->items;
  if (w->bytes > manifest_limits.window_bytes) window_trim(w, manifest_limits.window_bytes / 4 * 3);
}

void line_window_sort(struct line_window *w) {
  window_trim(w, SIZE_MAX);
}

void line_window_advance(struct line_window *w) {
  struct manifest_line *after = TAKE(w->until);
  line_window_free(w);
  w->after = after;
}

void line_window_free(struct line_window *w) {
  while (w->count) free(w->items[--w->count].line);
  free(w->items);
  free(w->after);
  free(w->until);
  *w = (struct line_window){};
}
