/* repair.c: makes an index consistent after a replay that has skipped records.
 *
 * Each entry then has its last surviving value, and may refer to an entry that a lost record wrote.
 * An interrupted checkpoint may also have brought a part of a lost record into the tree. Whole
 * tables are therefore checked, and not only the keys that the log names. */
#include "storage/drive/salvage/state.h"

#define CTX_NEXT_KEY SLICE_LIT("next")

typedef int entry_check(struct salvage *s, const struct index_key *k, struct slice value);

/* `check` may change the index. */
static int table_check(struct salvage *s, enum store_table table, entry_check *check) {
  struct index_key k = {0};
  struct slice v;
  int err;
  while ((err = keys_seek(s->txn, table, &k, &v)) == 0) {
    err = check(s, &k, v);
    if (err < 0) return err;
    k.bytes[k.len++] = 0;
  }
  return err == ERR_NOT_FOUND ? 0 : err;
}

/* ---- contexts ---- */

/* No context that a lost record has allocated may be used again. */
static int contexts_skip(struct salvage *s) {
  uint8_t next[KEYS_CTX_BYTES];
  struct slice v;
  const bool known = store_get(s->txn, STORE_CTX, CTX_NEXT_KEY, &v) == 0 && v.len == sizeof next;
  store_be64(next, (known ? load_be64(v.data) : 1) + WAL_BYTES_MAX);
  return store_put(s->txn, STORE_CTX, CTX_NEXT_KEY, slice_of(next, sizeof next));
}

/* The first row of a bucket, or below a long prefix, brings the link by which all later ones are
 * found. */
static int context_link(struct salvage *s, const struct named_key *n) {
  const struct slice ctx = slice_of(n->row_key.data, KEYS_CTX_BYTES);
  const size_t above = n->ref.key.len - row_key_tail(n->row_key).len;
  struct index_key link;
  struct key_row at;
  (void)index_key_set(&link, n->row_key);
  if (key_row_get(s->txn, &link, &at) < 0) return 0;
  int err = keys_find(s->txn, &n->ref.bucket, n->ref.key, &link);
  if (err != ERR_NOT_FOUND) return err;
  if (above == 0)
    return store_put(s->txn, STORE_CTX, slice_of(&n->ref.bucket, sizeof n->ref.bucket), ctx);
  err = keys_make(s->txn, &n->ref.bucket, slice_of(n->ref.key.data, above), &link);
  if (err < 0) return err;
  link.bytes[link.len - 1] = KEYS_CHILD;
  return store_put(s->txn, STORE_ROWS, index_key_slice(&link), ctx);
}

static int contexts_repair(struct salvage *s) {
  int err = contexts_skip(s);
  for (unsigned depth = 0; depth <= KEYS_DEPTH_MAX; depth++) {
    salvage_foreach(struct named_key, n, s->named) {
      if (err == 0 && (n->ref.key.len - 1) / KEYS_TAIL_BYTES_MAX == depth) err = context_link(s, n);
    }
  }
  return err;
}

/* ---- rows and their queues ---- */

/* Makes the drive look for superseded rows of the key, whose drop may have been lost. */
static int drop_again(struct salvage *s, struct slice row_key, const struct key_ref *ref) {
  const struct index_key prefix = row_key_prefix(row_key);
  uint8_t buf[KEY_REF_BYTES_MAX];
  return store_put(s->txn, STORE_DROP, index_key_slice(&prefix), key_ref_encode(ref, buf));
}

static int purge_check(struct salvage *s, const struct index_key *k, struct slice value) {
  const struct slice row_key = index_key_slice(k);
  struct purge_entry e;
  struct row_peek peek;
  struct slice v;
  if (purge_entry_decode(value, &e) < 0 || e.kind || !row_key_is_valid(row_key)) return 0;
  if (!e.buried.len) {
    const bool stored = store_get(s->txn, STORE_ROWS, row_key, &v) == 0;
    /* A mark has the index key of its version, so that version is still there if it was lost. */
    if (stored && (row_peek(v, &peek) < 0 || peek.kind == ROW_KILLED ||
                   (peek.kind == ROW_TOMB && !peek.marker)))
      return 0;
    losses_add(s, row_key, &e.ref, stored ? ROW_KILLED : ROW_TOMB);
    return store_del(s->txn, STORE_PURGE, row_key);
  }
  /* Readers see a buried tombstone only while its key has no other row. */
  const struct index_key prefix = row_key_prefix(row_key);
  struct index_key first = prefix;
  if (keys_seek(s->txn, STORE_ROWS, &first, &v) < 0 ||
      !slice_starts_with(index_key_slice(&first), index_key_slice(&prefix))) {
    struct key_row newest = {0};
    if (key_buried_get(s->txn, &prefix, &newest) == 0 && !slice_eq(newest.value, e.buried))
      return store_del(s->txn, STORE_PURGE, row_key);
    s->drive.batch.counters.rows++;
    return 0;
  }
  int err = drop_again(s, row_key, &e.ref);
  if (err == 0) err = purge_exhume(&s->drive, &prefix);
  if (err == 0) err = store_get(s->txn, STORE_ROWS, row_key, &v);
  /* Only the newest is exhumed, and it supersedes this one. */
  return err == ERR_NOT_FOUND ? store_forget(s->txn, STORE_PURGE, row_key) : err;
}

/* A row whose key was damaged has lost its flag too, and nothing can heal it under that name. */
static bool row_is_misnamed(struct salvage *s, const struct index_key *k, struct slice value) {
  struct lost_row lost = {.row_key = *k};
  struct key_row at = {};
  struct row_peek peek;
  if (!s->tree.unsure || key_row_get(s->txn, k, &at) < 0 || at.chosen) return false;
  lost_row_name(s->txn, &lost);
  return row_peek_sound(value, &lost.bucket, slice_of(lost.key, lost.key_len), &peek) < 0 ||
         version_cmp(&peek.ver, &at.ver) != 0;
}

static int row_check(struct salvage *s, const struct index_key *k, struct slice value) {
  const struct slice key = index_key_slice(k), row_key = slice_of(k->bytes, k->len - 1u);
  const bool is_row = row_key_is_valid(key);
  if (is_row && row_is_misnamed(s, k, value)) return store_del(s->txn, STORE_ROWS, key);
  s->drive.batch.counters.rows += is_row;
  if (keys_entry_fits(key, (struct slice){})) return 0;
  if (!keys_entry_fits(key, row_key)) return store_del(s->txn, STORE_ROWS, key);
  int err = store_get(s->txn, STORE_ROWS, row_key, &value);
  if (err != ERR_NOT_FOUND) return err;
  losses_add(s, row_key, nullptr, 0);
  return store_del(s->txn, STORE_ROWS, key);
}

static int undecided_check(struct salvage *s, const struct index_key *k, struct slice value) {
  struct key_row at = {0};
  int err = key_row_get(s->txn, k, &at);
  if (err != ERR_NOT_FOUND && !at.chosen) return err;
  return store_del(s->txn, STORE_UNDECIDED, index_key_slice(k));
}

static int heal_check(struct salvage *s, const struct index_key *k, struct slice value) {
  struct key_row at;
  int err = key_row_get(s->txn, k, &at);
  return err == ERR_NOT_FOUND ? store_del(s->txn, STORE_HEAL, index_key_slice(k)) : err;
}

/* The sweep would make a hole of an entry that has its record but no extent. */
static int blob_check(struct salvage *s, const struct index_key *k, struct slice value) {
  struct chunk_name name = {0}, extent = {0};
  struct id128 id;
  memcpy(&id, k->bytes, sizeof id);
  if (blob_get(s->txn, &id, k->bytes[sizeof id], &name) < 0 || !name.in_segment) return 0;
  if (extent_next(s->txn, name.gen, name.offset, &extent) == 0 && extent.offset == name.offset)
    return 0;
  return extent_put(&s->drive, &name);
}

/* A lost overwrite must not take the earlier version with it, whose chunk still lies in the trash.
 * The parts of an upload cannot come back, because the drive has recorded their end. */
static int predecessor_restore(struct salvage *s, const struct lost_row *lost) {
  const struct index_key prefix = row_key_prefix(index_key_slice(&lost->row_key));
  const struct dropped_row *last = nullptr;
  struct index_key row_key, flag;
  struct key_row newest;
  struct row row;
  if (!lost->named || key_row_newest(s->txn, &prefix, &newest) != 0) return 0;
  salvage_foreach(struct dropped_row, it, s->dropped) {
    if (it->chosen && slice_starts_with(it->row_key, index_key_slice(&prefix)) &&
        (!last || slice_cmp(it->row_key, last->row_key) < 0))
      last = it;
  }
  if (!last || slice_cmp(last->row_key, index_key_slice(&lost->row_key)) <= 0) return 0;
  const struct slice bytes = slice_of(last->bytes, last->len);
  if (row_decode(bytes, &lost->bucket, slice_of(lost->key, lost->key_len), &row) < 0 ||
      space_of(&lost->bucket) != SPACE_OBJECTS || row.kind != ROW_PUT || row.manifest_len ||
      !row_has_a_chunk(s->txn, &row))
    return 0;
  keys_row(&prefix, &row.ver, &row_key);
  keys_flag(&row_key, &flag);
  s->drive.batch.counters.rows++;
  int err = store_put(s->txn, STORE_ROWS, index_key_slice(&row_key), bytes);
  return err < 0 ? err : store_put(s->txn, STORE_ROWS, index_key_slice(&flag), (struct slice){0});
}

int salvage_repair(struct salvage *s) {
  struct drive *d = &s->drive;
  d->batch.counters.rows = 0;
  d->batch.counters_changed = true;
  int err = contexts_repair(s);
  if (err == 0) err = table_check(s, STORE_PURGE, purge_check);
  if (err == 0) err = table_check(s, STORE_ROWS, row_check);
  if (err == 0) err = table_check(s, STORE_UNDECIDED, undecided_check);
  if (err == 0) err = table_check(s, STORE_HEAL, heal_check);
  if (err == 0) err = table_check(s, STORE_BLOB, blob_check);
  if (err == 0 && s->lost_count) losses_search_log(s);
  salvage_foreach(struct lost_row, lost, s->lost) {
    if (err == 0) err = predecessor_restore(s, lost);
  }
  salvage_foreach(struct named_key, n, s->named) {
    if (err == 0) err = drop_again(s, n->row_key, &n->ref);
  }
  /* The drive derives these three from its rows again. */
  if (err == 0) err = d->store->ops->clear(s->txn, STORE_ALIAS);
  if (err == 0) err = journal_drop(d, nullptr);
  return err < 0 ? err : usage_forget(d);
}
