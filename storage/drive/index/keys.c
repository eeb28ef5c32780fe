/* keys.c: builds index keys and iterates over the rows of a key or a bucket (see keys.h). */
#include "storage/drive/index/keys.h"

#include <assert.h>

#include "config/base/err.h"

static const char next_ctx_name[] = "next";

bool keys_valid(struct slice key) {
  return key.len > 0 && key.len <= KEY_BYTES_MAX && !memchr(key.data, 0, key.len);
}

void keys_put_version(uint8_t out[KEYS_VERSION_BYTES], const struct version *ver) {
  store_be64(out, ~ver->hlc);
  store_be64(out + 8, ~ver->nonce);
}

struct version keys_get_version(const uint8_t in[KEYS_VERSION_BYTES]) {
  return (struct version){~load_be64(in), ~load_be64(in + 8)};
}

/* Concatenates ctx, at most 480 bytes of `key`, and `end`. */
static void keys_build(uint64_t ctx, struct slice key, uint8_t end, struct index_key *out) {
  size_t len = MIN(key.len, (size_t)KEYS_TAIL_BYTES_MAX);
  store_be64(out->bytes, ctx);
  if (len) memcpy(out->bytes + KEYS_CTX_BYTES, key.data, len);
  out->bytes[KEYS_CTX_BYTES + len] = end;
  out->len = (uint16_t)(KEYS_CTX_BYTES + len + 1);
}

static struct slice keys_rest(struct slice key) {
  return slice_of(key.data + KEYS_TAIL_BYTES_MAX, key.len - KEYS_TAIL_BYTES_MAX);
}

static int ctx_get(struct store_txn *txn, enum store_table table, struct slice key,
                   uint64_t *ret_ctx) {
  struct slice value;
  int err = store_get(txn, table, key, &value);
  if (err < 0) return err;
  if (value.len != KEYS_CTX_BYTES) return ERR_CORRUPT;
  *ret_ctx = load_be64(value.data);
  return 0;
}

static int ctx_put(struct store_txn *txn, enum store_table table, struct slice key, uint64_t ctx) {
  uint8_t value[KEYS_CTX_BYTES];
  store_be64(value, ctx);
  return store_put(txn, table, key, slice_of(value, sizeof value));
}

/* Finds the ctx stored under `key`, or allocates a new one. */
static int ctx_make(struct store_txn *txn, enum store_table table, struct slice key,
                    uint64_t *ret_ctx) {
  int err = ctx_get(txn, table, key, ret_ctx);
  if (err != ERR_NOT_FOUND) return err;
  uint64_t ctx = 1;
  struct slice name = slice_str(next_ctx_name);
  err = ctx_get(txn, STORE_CTX, name, &ctx);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  err = ctx_put(txn, STORE_CTX, name, ctx + 1);
  if (err == 0) err = ctx_put(txn, table, key, ctx);
  if (err == 0) *ret_ctx = ctx;
  return err;
}

static int keys_resolve(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                        int (*step)(struct store_txn *, enum store_table, struct slice, uint64_t *),
                        struct index_key *ret_prefix) {
  if (!keys_valid(key)) return ERR_INVALID;
  uint64_t ctx = 0;
  int err = step(txn, STORE_CTX, slice_of(bucket->bytes, sizeof bucket->bytes), &ctx);
  if (err < 0) return err;
  while (key.len > KEYS_TAIL_BYTES_MAX) {
    struct index_key child;
    keys_build(ctx, key, KEYS_CHILD, &child);
    err = step(txn, STORE_ROWS, index_key_slice(&child), &ctx);
    if (err < 0) return err;
    key = keys_rest(key);
  }
  keys_build(ctx, key, KEYS_END, ret_prefix);
  return 0;
}

int keys_find(struct store_txn *txn, const struct id128 *bucket, struct slice key,
              struct index_key *ret_prefix) {
  return keys_resolve(txn, bucket, key, ctx_get, ret_prefix);
}

int keys_make(struct store_txn *txn, const struct id128 *bucket, struct slice key,
              struct index_key *ret_prefix) {
  return keys_resolve(txn, bucket, key, ctx_make, ret_prefix);
}

bool index_key_set(struct index_key *to, struct slice from) {
  if (from.len > KEYS_BYTES_MAX) return false;
  memmove(to->bytes, from.data, from.len);
  to->len = (uint16_t)from.len;
  return true;
}

int keys_seek(struct store_txn *txn, enum store_table table, struct index_key *at,
              struct slice *ret_value) {
  struct store_cursor *c = nullptr;
  struct slice k;
  int err = store_cursor_open(txn, table, &c);
  if (err == 0) err = store_cursor_seek(c, index_key_slice(at), &k, ret_value);
  if (err == 0 && !index_key_set(at, k)) err = ERR_CORRUPT;
  store_cursor_close(c);
  return err;
}

static int scan_begin(struct table_scan *s) {
  const int err = store_cursor_open(s->txn, s->table, &s->cursor);
  return err < 0 ? err : store_cursor_seek(s->cursor, s->k, &s->k, &s->v);
}

bool table_scan_next(struct table_scan *s) {
  int err = s->cursor ? store_cursor_next(s->cursor, &s->k, &s->v) : scan_begin(s);
  s->err = err == ERR_NOT_FOUND ? 0 : err;
  return err == 0;
}

void table_scan_close(struct table_scan *s) {
  store_cursor_close(TAKE(s->cursor));
}

static bool ctx_is_used(struct store_txn *txn, uint64_t ctx) {
  static const enum store_table tables[] = {STORE_ROWS, STORE_PROMISED, STORE_PURGE};
  for (size_t i = 0; i < ARRAY_LEN(tables); i++) {
    struct index_key at = {.len = KEYS_CTX_BYTES};
    struct slice v;
    store_be64(at.bytes, ctx);
    int err = keys_seek(txn, tables[i], &at, &v);
    if (err == 0 ? load_be64(at.bytes) == ctx : err != ERR_NOT_FOUND) return true;
  }
  return false;
}

int keys_release(struct store_txn *txn, const struct id128 *bucket, struct slice key) {
  struct index_key links[KEYS_DEPTH_MAX];
  uint64_t ctx[KEYS_DEPTH_MAX + 1];
  unsigned depth = 0;
  if (key.len <= KEYS_TAIL_BYTES_MAX || !keys_valid(key)) return 0;
  int err = ctx_get(txn, STORE_CTX, slice_of(bucket->bytes, sizeof bucket->bytes), &ctx[0]);
  for (; err == 0 && key.len > KEYS_TAIL_BYTES_MAX; key = keys_rest(key), depth++) {
    keys_build(ctx[depth], key, KEYS_CHILD, &links[depth]);
    err = ctx_get(txn, STORE_ROWS, index_key_slice(&links[depth]), &ctx[depth + 1]);
  }
  for (; err == 0 && depth > 0 && !ctx_is_used(txn, ctx[depth]); depth--)
    err = store_del(txn, STORE_ROWS, index_key_slice(&links[depth - 1]));
  return err == ERR_NOT_FOUND ? 0 : err;
}

void keys_row(const struct index_key *prefix, const struct version *ver,
              struct index_key *ret_key) {
  memcpy(ret_key->bytes, prefix->bytes, prefix->len);
  keys_put_version(ret_key->bytes + prefix->len, ver);
  ret_key->len = (uint16_t)(prefix->len + KEYS_VERSION_BYTES);
}

void keys_flag(const struct index_key *row_key, struct index_key *ret_key) {
  memcpy(ret_key->bytes, row_key->bytes, row_key->len);
  ret_key->bytes[row_key->len] = KEYS_CHOSEN;
  ret_key->len = (uint16_t)(row_key->len + 1);
}

/* Interprets the result of a cursor move: *have says whether the cursor is at an entry. */
static int look(int err, bool *have) {
  *have = err == 0;
  return err == ERR_NOT_FOUND ? 0 : err;
}

/* Advances past the row at `row_key`, and past its flag if it has one. */
static int pass_row(struct store_cursor *c, struct slice row_key, struct slice *k, struct slice *v,
                    bool *have, bool *ret_chosen) {
  int err = look(store_cursor_next(c, k, v), have);
  if (err < 0) return err;
  *ret_chosen = *have && k->len == row_key.len + 1 && k->data[row_key.len] == KEYS_CHOSEN &&
                memcmp(k->data, row_key.data, row_key.len) == 0;
  return *ret_chosen ? look(store_cursor_next(c, k, v), have) : 0;
}

/* ---- rows of one key ---- */

static struct version row_key_version(const struct index_key *row_key) {
  return keys_get_version(row_key->bytes + row_key->len - KEYS_VERSION_BYTES);
}

static int buried_of(const struct index_key *row_key, struct slice entry, struct key_row *ret_row) {
  size_t len = entry.len < 2 ? 0 : load_be16(entry.data);
  if (len == 0) return ERR_NOT_FOUND;
  /* A damaged length makes a row that fails its CRC. */
  len = MIN(len, MIN(entry.len - 2, (size_t)KEYS_BURIED_BYTES_MAX));
  *ret_row = (struct key_row){row_key_version(row_key), true, slice_of(entry.data + 2, len)};
  return 0;
}

int key_buried_get(struct store_txn *txn, const struct index_key *prefix, struct key_row *ret_row) {
  if (store_count(txn, STORE_PURGE) == 0) return ERR_NOT_FOUND;
  struct index_key at = *prefix;
  struct slice v;
  int err = keys_seek(txn, STORE_PURGE, &at, &v);
  if (err != 0) return err;
  if (at.len != prefix->len + KEYS_VERSION_BYTES ||
      memcmp(at.bytes, prefix->bytes, prefix->len) != 0)
    return ERR_NOT_FOUND;
  return buried_of(&at, v, ret_row);
}

int key_row_get(struct store_txn *txn, const struct index_key *row_key, struct key_row *ret_row) {
  struct index_key flag;
  struct slice v, none;
  int err = store_get(txn, STORE_ROWS, index_key_slice(row_key), &v);
  if (err == ERR_NOT_FOUND) {
    err = store_get(txn, STORE_PURGE, index_key_slice(row_key), &v);
    return err < 0 ? err : buried_of(row_key, v, ret_row);
  }
  keys_flag(row_key, &flag);
  if (err == 0) err = store_get(txn, STORE_ROWS, index_key_slice(&flag), &none);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  *ret_row = (struct key_row){row_key_version(row_key), err == 0, v};
  return 0;
}

static int rows_at(struct store_txn *txn, const struct index_key *prefix,
                   const struct index_key *at, struct key_rows *ret_rows) {
  ret_rows->prefix = *prefix;
  ret_rows->cursor = nullptr;
  ret_rows->buried = (struct key_row){0};
  int err = store_cursor_open(txn, STORE_ROWS, &ret_rows->cursor);
  if (err < 0) return err;
  err = store_cursor_seek(ret_rows->cursor, index_key_slice(at), &ret_rows->k, &ret_rows->v);
  err = look(err, &ret_rows->have);
  if (err < 0 || (ret_rows->have && slice_starts_with(ret_rows->k, index_key_slice(prefix))))
    return err;
  err = key_buried_get(txn, prefix, &ret_rows->buried);
  return err == ERR_NOT_FOUND ? 0 : err;
}

int key_rows_open(struct store_txn *txn, const struct index_key *prefix,
                  struct key_rows *ret_rows) {
  return rows_at(txn, prefix, prefix, ret_rows);
}

int key_rows_from(struct store_txn *txn, const struct index_key *prefix, const struct version *ver,
                  struct key_rows *ret_rows) {
  struct index_key at;
  keys_row(prefix, ver, &at);
  int err = rows_at(txn, prefix, &at, ret_rows);
  if (version_cmp(&ret_rows->buried.ver, ver) > 0) ret_rows->buried.value.data = nullptr;
  return err;
}

int key_rows_next(struct key_rows *rows, struct key_row *ret_row) {
  struct slice prefix = index_key_slice(&rows->prefix);
  if (rows->buried.value.data) {
    *ret_row = rows->buried;
    rows->buried.value.data = nullptr;
    return 1;
  }
  if (!rows->have || !slice_starts_with(rows->k, prefix)) return 0;
  if (rows->k.len != prefix.len + KEYS_VERSION_BYTES) return STORE_DAMAGED; /* a flag with no row */
  struct slice row_key = rows->k;
  ret_row->ver = keys_get_version(row_key.data + prefix.len);
  ret_row->value = rows->v;
  int err = pass_row(rows->cursor, row_key, &rows->k, &rows->v, &rows->have, &ret_row->chosen);
  return err < 0 ? err : 1;
}

void key_rows_close(struct key_rows *rows) {
  store_cursor_close(TAKE(rows->cursor));
}

/* ---- all rows of a bucket ---- */

int key_walk_open(struct store_txn *txn, const struct id128 *bucket, struct key_walk *ret_walk) {
  *ret_walk = (struct key_walk){0};
  int err =
      ctx_get(txn, STORE_CTX, slice_of(bucket->bytes, sizeof bucket->bytes), &ret_walk->ctx[0]);
  if (err < 0) return err;
  return store_cursor_open(txn, STORE_ROWS, &ret_walk->cursor);
}

static int walk_to(struct key_walk *w, const struct index_key *at) {
  return look(store_cursor_seek(w->cursor, index_key_slice(at), &w->k, &w->v), &w->have);
}

static bool key_is_link(struct slice k) {
  return k.len == KEYS_CTX_BYTES + KEYS_TAIL_BYTES_MAX + 1 && k.data[k.len - 1] == KEYS_CHILD &&
         !memchr(k.data + KEYS_CTX_BYTES, 0, KEYS_TAIL_BYTES_MAX);
}

/* Remembers the child entry that the cursor looks at and makes its ctx the current one. */
static int walk_enter(struct key_walk *w) {
  if (w->depth == KEYS_DEPTH_MAX || w->v.len != KEYS_CTX_BYTES) return ERR_CORRUPT;
  memcpy(w->path + (size_t)w->depth * KEYS_TAIL_BYTES_MAX, w->k.data + KEYS_CTX_BYTES,
         KEYS_TAIL_BYTES_MAX);
  w->ctx[++w->depth] = load_be64(w->v.data);
  return 0;
}

/* Continues in the parent ctx, after the child entry. */
static int walk_leave(struct key_walk *w) {
  w->depth--;
  struct slice piece =
      slice_of(w->path + (size_t)w->depth * KEYS_TAIL_BYTES_MAX, KEYS_TAIL_BYTES_MAX);
  struct index_key behind;
  keys_build(w->ctx[w->depth], piece, KEYS_CHILD + 1, &behind);
  return walk_to(w, &behind);
}

/* Works like key_walk_seek. With `below` and a valid key, it seeks past that row within the key. */
static int walk_seek(struct key_walk *w, struct slice key, bool after,
                     const struct version *below) {
  w->depth = 0;
  if (key.len > KEY_BYTES_MAX) { /* no stored key is this long: seek past its first bytes */
    key.len = KEY_BYTES_MAX;
    after = true;
  }
  /* No stored key contains U+0000, and 00 is the terminator in the index. Seeking to such a key
   * therefore means seeking past the bytes before its first NUL. */
  const uint8_t *nul = key.len ? memchr(key.data, 0, key.len) : nullptr;
  if (nul) {
    key.len = (size_t)(nul - key.data);
    after = true;
  }
  if (after) below = nullptr;
  struct index_key at;
  while (key.len > KEYS_TAIL_BYTES_MAX) {
    keys_build(w->ctx[w->depth], key, KEYS_CHILD, &at);
    int err = walk_to(w, &at);
    if (err < 0) return err;
    if (!w->have || !slice_eq(w->k, index_key_slice(&at))) return 0; /* already past `key` */
    err = walk_enter(w);
    if (err < 0) return err;
    key = keys_rest(key);
  }
  /* The rows of exactly `key` have 00 at this position. Every longer key has 01 or more. */
  keys_build(w->ctx[w->depth], key, after ? KEYS_END + 1 : KEYS_END, &at);
  if (below) {
    struct index_key prefix = at;
    keys_row(&prefix, below, &at);
    at.bytes[at.len++] = KEYS_CHOSEN + 1; /* past the row and its flag */
  }
  return walk_to(w, &at);
}

int key_walk_seek(struct key_walk *w, struct slice key, bool after) {
  return walk_seek(w, key, after, nullptr);
}

int key_walk_seek_below(struct key_walk *w, struct slice key, const struct version *ver) {
  return walk_seek(w, key, false, ver);
}

int key_walk_from(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                  const struct version *below, struct key_walk *ret_walk) {
  const int err = key_walk_open(txn, bucket, ret_walk);
  return err < 0 ? err : walk_seek(ret_walk, key, false, below);
}

/* Enters and leaves child contexts until the cursor is at a row. Returns 1, or 0 at the end. */
static int walk_to_row(struct key_walk *w) {
  for (;;) {
    bool inside = w->have && w->k.len > KEYS_CTX_BYTES && load_be64(w->k.data) == w->ctx[w->depth];
    int err;
    if (inside && !key_is_link(w->k)) return 1;
    if (inside) {
      struct index_key at = {.len = KEYS_CTX_BYTES};
      err = walk_enter(w);
      if (err < 0) return err;
      store_be64(at.bytes, w->ctx[w->depth]);
      err = walk_to(w, &at);
    } else {
      if (w->depth == 0) return 0;
      err = walk_leave(w);
    }
    if (err < 0) return err;
  }
}

int key_walk_next(struct key_walk *w, struct key_row *ret_row) {
  int at_row = walk_to_row(w);
  if (at_row <= 0) return at_row;
  struct slice row_key = w->k;
  const uint8_t *tail = row_key.data + KEYS_CTX_BYTES;
  const uint8_t *end = memchr(tail, KEYS_END, row_key.len - KEYS_CTX_BYTES);
  if (!end || (size_t)(row_key.data + row_key.len - end) != 1 + KEYS_VERSION_BYTES)
    return STORE_DAMAGED;
  size_t above = (size_t)w->depth * KEYS_TAIL_BYTES_MAX, tail_len = (size_t)(end - tail);
  if (tail_len > KEYS_TAIL_BYTES_MAX || above + tail_len > KEY_BYTES_MAX) return ERR_CORRUPT;
  memcpy(w->path + above, tail, tail_len);
  w->key = slice_of(w->path, above + tail_len);
  ret_row->ver = keys_get_version(end + 1);
  ret_row->value = w->v;
  int err = pass_row(w->cursor, row_key, &w->k, &w->v, &w->have, &ret_row->chosen);
  return err < 0 ? err : 1;
}

void key_walk_close(struct key_walk *w) {
  store_cursor_close(TAKE(w->cursor));
}

/* ---- the shape of all entries ---- */

bool row_key_is_valid(struct slice k) {
  return k.len > KEYS_CTX_BYTES + 1 + KEYS_VERSION_BYTES && k.len < KEYS_BYTES_MAX &&
         memchr(k.data + KEYS_CTX_BYTES, KEYS_END, k.len - KEYS_CTX_BYTES) ==
             k.data + k.len - KEYS_VERSION_BYTES - 1;
}

bool keys_entry_fits(struct slice key, struct slice before) {
  if (row_key_is_valid(key) || key_is_link(key)) return true;
  return key.len == before.len + 1 && slice_starts_with(key, before) && row_key_is_valid(before) &&
         key.data[before.len] == KEYS_CHOSEN;
}

/* Returns the context that a link or a bucket's entry names, or 0 if it has no rows. */
static uint64_t ctx_if_used(struct store_txn *txn, struct slice value) {
  struct index_key at;
  struct slice v;
  const bool used = value.len == KEYS_CTX_BYTES && index_key_set(&at, value) &&
                    keys_seek(txn, STORE_ROWS, &at, &v) == 0 &&
                    slice_starts_with(index_key_slice(&at), value);
  return used ? load_be64(value.data) : 0;
}

/* A row's CRC covers its bucket, so no row is sound under a damaged uuid. */
static bool rows_are_of(struct store_txn *txn, const struct id128 *bucket) {
  _cleanup_(key_walk_close) struct key_walk walk;
  struct key_row at;
  struct row_peek peek;
  bool sound = true;
  int err = key_walk_from(txn, bucket, (struct slice){}, nullptr, &walk);
  while (err == 0 && key_walk_next(&walk, &at) > 0)
    if ((sound = row_peek_sound(at.value, bucket, walk.key, &peek) == 0)) break;
  return sound;
}

/* `unlinked` is the sum of the contexts that have rows, less those that the links of long keys
 * name. The buckets must account for the rest, or some rows are out of every walk's reach. */
static int roots_verify(struct store_txn *txn, uint64_t unlinked, uint64_t highest) {
  struct index_key k = {};
  struct id128 bucket;
  struct slice v;
  int err;
  for (; (err = keys_seek(txn, STORE_CTX, &k, &v)) == 0; k.bytes[k.len++] = 0) {
    if (k.len != sizeof bucket) continue;
    memcpy(&bucket, k.bytes, sizeof bucket);
    unlinked -= ctx_if_used(txn, v);
    if (!rows_are_of(txn, &bucket)) return ERR_CORRUPT;
  }
  uint64_t next = 1;
  if (err == ERR_NOT_FOUND) err = ctx_get(txn, STORE_CTX, slice_str(next_ctx_name), &next);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  return unlinked == 0 && highest < next ? 0 : ERR_CORRUPT;
}

int keys_verify(struct store_txn *txn, bool again) {
  _cleanup_(table_scan_close) struct table_scan s = {txn, STORE_ROWS};
  struct slice before = {}, v;
  uint64_t ctx = 0, unlinked = 0;
  const bool first = store_get(txn, STORE_SYS, SLICE_LIT(SYS_VERIFIED), &v) == ERR_NOT_FOUND;
  if (!first && !again) return 0;
  for (; table_scan_next(&s); before = s.k) {
    if (!keys_entry_fits(s.k, before)) return ERR_CORRUPT;
    if (load_be64(s.k.data) != ctx) unlinked += ctx = load_be64(s.k.data);
    if (first && key_is_link(s.k)) unlinked -= ctx_if_used(txn, s.v);
  }
  return s.err == 0 && first ? roots_verify(txn, unlinked, ctx) : s.err;
}
