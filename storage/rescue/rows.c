/* rows.c: see rows.h. */
#include "storage/rescue/rows.h"

/* A range ends after this many entries outside it. Fewer may just have damaged keys. */
#define STRANGERS_MAX 4

static void context_advance(struct rescue_rows *rows, struct rescue_context *c) {
  c->has_ahead = false;
  for (unsigned i = 0; i < STRANGERS_MAX && index_next(&c->cursor, &c->ahead); i++) {
    if (!slice_starts_with(c->ahead.key, index_key_slice(&c->range))) continue;
    if (i > 0) rows->file->damaged = true;
    c->has_ahead = true;
    return;
  }
}

/* Enters the context that is the value of `e`. */
static bool context_enter(struct rescue_rows *rows, const struct index_entry *e) {
  if (rows->depth == ARRAY_LEN(rows->contexts) || e->value_len != KEYS_CTX_BYTES) return false;
  struct rescue_context *c = &rows->contexts[rows->depth];
  if (!index_value(rows->file, e, c->range.bytes, KEYS_CTX_BYTES)) return false;
  size_t above = MIN((size_t)rows->depth * KEYS_TAIL_BYTES_MAX, rows->prefix.len);
  size_t len = MIN(rows->prefix.len - above, (size_t)KEYS_TAIL_BYTES_MAX);
  if (len) memcpy(c->range.bytes + KEYS_CTX_BYTES, rows->prefix.data + above, len);
  c->range.len = (uint16_t)(KEYS_CTX_BYTES + len);
  rows->depth++;
  index_seek(&c->cursor, rows->file, STORE_ROWS, index_key_slice(&c->range));
  context_advance(rows, c);
  return true;
}

/* Takes the entry as the row of rows->key. The row's CRC proves the key too. */
static bool row_load(struct rescue_rows *rows, const struct index_entry *e) {
  rows->encoded = slice_of(rows->bytes, e->value_len);
  return e->key.len < KEYS_BYTES_MAX && keys_valid(rows->key) &&
         index_value(rows->file, e, rows->bytes, sizeof rows->bytes) &&
         row_decode(rows->encoded, &rows->bucket, rows->key, &rows->row) == 0;
}

/* Every row without a flag has an `undecided` entry. If damage hides it, the row is doubted too. */
static bool row_doubted(struct rescue_rows *rows, struct slice row_key) {
  uint8_t value[ROW_BYTES_MAX];
  struct index_entry e;
  index_seek(&rows->lookup, rows->file, STORE_UNDECIDED, row_key);
  return !index_next(&rows->lookup, &e) || !slice_eq(e.key, row_key) ||
         e.value_len < sizeof(uint64_t) || !index_value(rows->file, &e, value, sizeof value) ||
         load_be64(value) == UNDECIDED_DOUBTED;
}

/* Moves past a row, and past its flag if it has one. */
static void row_pass(struct rescue_rows *rows, struct rescue_context *c) {
  struct index_key key = {.len = (uint16_t)c->ahead.key.len}, flag;
  memcpy(key.bytes, c->ahead.key.data, key.len);
  keys_flag(&key, &flag);
  context_advance(rows, c);
  rows->chosen = c->has_ahead && slice_eq(c->ahead.key, index_key_slice(&flag));
  rows->doubted = !rows->chosen && row_doubted(rows, index_key_slice(&key));
  if (rows->chosen) context_advance(rows, c);
}

void rescue_rows_next(struct rescue_rows *rows) {
  while (rows->depth > 0) {
    struct rescue_context *c = &rows->contexts[rows->depth - 1];
    if (!c->has_ahead) {
      rows->depth--;
      continue;
    }
    const char *tail = (const char *)c->ahead.key.data + KEYS_CTX_BYTES;
    size_t rest = c->ahead.key.len - KEYS_CTX_BYTES;
    size_t len = strnlen(tail, MIN(rest, (size_t)KEYS_TAIL_BYTES_MAX));
    size_t above = (size_t)(rows->depth - 1) * KEYS_TAIL_BYTES_MAX;
    memcpy(rows->path + above, tail, len);
    rows->key = slice_of(rows->path, above + len);
    bool child = len == KEYS_TAIL_BYTES_MAX && rest == len + 1 && tail[len] == KEYS_CHILD;
    if (!child && row_load(rows, &c->ahead)) {
      row_pass(rows, c);
      if (slice_starts_with(rows->key, rows->prefix)) return;
      continue;
    }
    if (!child || !context_enter(rows, &c->ahead)) rows->file->damaged = true;
    context_advance(rows, c);
  }
}

void rescue_rows_open(struct rescue_rows *rows, struct index_file *f, const struct id128 *bucket,
                      struct slice prefix) {
  _cleanup_(index_cursor_close) struct index_cursor c = {0};
  struct slice uuid = slice_of(bucket->bytes, sizeof bucket->bytes);
  struct index_entry e;
  rows->file = f;
  rows->bucket = *bucket;
  rows->prefix = prefix;
  index_seek(&c, f, STORE_CTX, uuid);
  if (!index_next(&c, &e) || !slice_eq(e.key, uuid)) return;
  if (!context_enter(rows, &e)) f->damaged = true;
  rescue_rows_next(rows);
}

/* Finds a key's first entry in the purge table. The links of long keys are among the rows. */
static bool purge_entry_find(struct rescue_rows *rows, struct slice key, struct index_entry *e) {
  struct index_key at = rows->contexts[0].range;
  if (at.len == 0) return false; /* the drive does not know the bucket */
  for (;;) {
    size_t len = MIN(key.len, (size_t)KEYS_TAIL_BYTES_MAX);
    bool last = len == key.len;
    memcpy(at.bytes + KEYS_CTX_BYTES, key.data, len);
    at.bytes[KEYS_CTX_BYTES + len] = last ? KEYS_END : KEYS_CHILD;
    struct slice front = slice_of(at.bytes, KEYS_CTX_BYTES + len + 1);
    index_seek(&rows->lookup, rows->file, last ? STORE_PURGE : STORE_ROWS, front);
    if (!index_next(&rows->lookup, e) || !slice_starts_with(e->key, front)) return false;
    if (last) return true;
    if (!index_value(rows->file, e, at.bytes, KEYS_CTX_BYTES)) return false;
    key = slice_of(key.data + len, key.len - len);
  }
}

struct version rescue_rows_buried(struct rescue_rows *rows, struct slice key) {
  uint8_t value[ROW_BYTES_MAX];
  struct index_entry e;
  struct row_peek peek = {0};
  if (!purge_entry_find(rows, key, &e) || !index_value(rows->file, &e, value, sizeof value))
    return peek.ver;
  struct byte_reader r = byte_reader_of(slice_of(value, e.value_len));
  struct slice row = get_str16(&r);
  if (r.failed || (row.len > 0 && row_peek_sound(row, &rows->bucket, key, &peek) < 0))
    rows->file->damaged = true;
  return peek.ver;
}

void rescue_rows_close(struct rescue_rows *rows) {
  index_cursor_close(&rows->lookup);
  for (unsigned i = 0; i < ARRAY_LEN(rows->contexts); i++)
    index_cursor_close(&rows->contexts[i].cursor);
}
