/* logged_read.c: reads a logged index through its layers. For each key the highest layer that has
 * it decides: the active memtable, the frozen one, the snapshot of the tree.
 *
 * Nothing that a transaction has read moves before it ends, unless it is direct. A cursor can
 * therefore find its place again by its current key. */
#include <stdlib.h>

#include "storage/drive/store/logged_state.h"

#define GAP_KEYS_MIN 8 /* A seek that has passed so many deleted keys leaves a note. */

int logged_get(struct store_txn *txn, enum store_table table, struct slice key,
               struct slice *ret_value) {
  struct logged_txn *t = logged_txn_of(txn);
  if (t->err < 0) return t->err;
  if (t->direct) return store_get(t->direct, table, key, ret_value);
  if (t->counts[table] == 0) return ERR_NOT_FOUND;
  for (unsigned i = 0; i < LAYER_COUNT; i++) {
    if (!t->layers[i]) continue;
    const struct memtable_node *node =
        memtable_find(&t->layers[i]->memtable, table, key, t->number);
    if (node) return memtable_value(node, t->number, ret_value) ? 0 : ERR_NOT_FOUND;
  }
  return store_get(t->snapshot, table, key, ret_value);
}

uint64_t logged_count(struct store_txn *txn, enum store_table table) {
  struct logged_txn *t = logged_txn_of(txn);
  return t->direct ? store_count(t->direct, table) : t->counts[table];
}

/* ---- gaps ---- */

static bool gap_covers(const struct gap *gap, struct slice key) {
  return gap->known && slice_cmp(slice_of(gap->from, gap->from_len), key) <= 0 &&
         (gap->endless || slice_cmp(key, slice_of(gap->to, gap->to_len)) < 0);
}

static void gap_end_at(struct gap *gap, struct slice key) {
  gap->endless = false;
  gap->to_len = (uint16_t)key.len;
  memcpy(gap->to, key.data, key.len);
}

void gap_note_put(struct gap *gap, struct slice key) {
  if (gap_covers(gap, key)) gap_end_at(gap, key);
}

/* ---- cursors ---- */

int logged_cursor_open(struct store_txn *txn, enum store_table table,
                       struct store_cursor **ret_cursor) {
  struct logged_txn *t = logged_txn_of(txn);
  struct logged_cursor *c = malloc(sizeof *c);
  if (!c) return -ENOMEM;
  *c = (struct logged_cursor){.cursor = {txn->store}, .txn = t, .table = table};
  list_push_back(&t->cursors, &c->link);
  *ret_cursor = &c->cursor;
  return 0;
}

void logged_cursor_close(struct store_cursor *cursor) {
  struct logged_cursor *c = container_of(cursor, struct logged_cursor, cursor);
  store_cursor_close(c->below);
  store_cursor_close(c->direct);
  list_remove(&c->link);
  free(c);
}

static int below_moved(struct logged_cursor *c, int err) {
  c->below_has = err == 0;
  return err == ERR_NOT_FOUND ? 0 : err;
}

static int layers_seek(struct logged_cursor *c, struct slice key) {
  struct logged_txn *t = c->txn;
  for (unsigned i = 0; i < LAYER_COUNT; i++)
    if (t->layers[i])
      c->nodes[i] = memtable_seek(&t->layers[i]->memtable, c->table, key, t->number);
  c->changes = t->changes;
  int err = c->below ? 0 : store_cursor_open(t->snapshot, c->table, &c->below);
  if (err < 0) return err;
  return below_moved(c, store_cursor_seek(c->below, key, &c->below_key, &c->below_value));
}

/* Moves the layers that stand at the current key past it. */
static int layers_step(struct logged_cursor *c) {
  for (unsigned i = 0; i < LAYER_COUNT; i++)
    if (c->nodes[i] && slice_eq(memtable_key(c->nodes[i]), c->key))
      c->nodes[i] = memtable_next(c->nodes[i], c->txn->number);
  if (!c->below_has || (c->below_key.data != c->key.data && !slice_eq(c->below_key, c->key)))
    return 0;
  return below_moved(c, store_cursor_next(c->below, &c->below_key, &c->below_value));
}

/* Goes to the lowest key of all layers that is not deleted, and counts those that are. */
static int layers_settle(struct logged_cursor *c, struct slice *ret_value, unsigned *passed) {
  for (;; ++*passed) {
    const struct memtable_node *node = nullptr;
    for (unsigned i = 0; i < LAYER_COUNT; i++)
      if (c->nodes[i] && (!node || slice_cmp(memtable_key(c->nodes[i]), memtable_key(node)) < 0))
        node = c->nodes[i];
    if (c->below_has && (!node || slice_cmp(c->below_key, memtable_key(node)) < 0)) {
      c->key = c->below_key;
      *ret_value = c->below_value;
      return 0;
    }
    if (!node) return ERR_NOT_FOUND;
    c->key = memtable_key(node);
    if (memtable_value(node, c->txn->number, ret_value)) return 0;
    int err = layers_step(c);
    if (err < 0) return err;
  }
}

static int merged_seek(struct logged_cursor *c, struct slice key, struct slice *ret_value) {
  struct gap *gap = c->txn->write ? &c->txn->logged->gaps[c->table] : nullptr;
  const bool jumps = gap && gap_covers(gap, key);
  unsigned passed = 0;
  if (c->txn->counts[c->table] == 0 || (jumps && gap->endless)) return ERR_NOT_FOUND;
  int err = layers_seek(c, jumps ? slice_of(gap->to, gap->to_len) : key);
  if (err == 0) err = layers_settle(c, ret_value, &passed);
  if (!gap || (err < 0 && err != ERR_NOT_FOUND) || c->key.len > sizeof gap->to) return err;
  if (!jumps) {
    if (passed < GAP_KEYS_MIN || key.len > sizeof gap->from) return err;
    gap->known = true;
    gap->from_len = (uint16_t)key.len;
    if (key.len) memcpy(gap->from, key.data, key.len);
  }
  if (err == 0) gap_end_at(gap, c->key);
  gap->endless = err < 0;
  return err;
}

static int direct_seek(struct logged_cursor *c, struct slice key, struct slice *ret_key,
                       struct slice *ret_value) {
  int err = c->direct ? 0 : store_cursor_open(c->txn->direct, c->table, &c->direct);
  return err < 0 ? err : store_cursor_seek(c->direct, key, ret_key, ret_value);
}

/* The transaction may have become direct since the cursor's last move. */
static int direct_next(struct logged_cursor *c, struct slice *ret_key, struct slice *ret_value) {
  if (!c->direct) {
    int err = direct_seek(c, c->key, ret_key, ret_value);
    if (err < 0 || !slice_eq(*ret_key, c->key)) return err;
  }
  return store_cursor_next(c->direct, ret_key, ret_value);
}

static int cursor_moved(struct logged_cursor *c, int err, struct slice *ret_key) {
  c->placed = true;
  c->ended = err < 0;
  if (err == 0 && !c->txn->direct) *ret_key = c->key;
  return err;
}

int logged_cursor_seek(struct store_cursor *cursor, struct slice key, struct slice *ret_key,
                       struct slice *ret_value) {
  struct logged_cursor *c = container_of(cursor, struct logged_cursor, cursor);
  if (c->txn->err < 0) return c->txn->err;
  int err =
      c->txn->direct ? direct_seek(c, key, ret_key, ret_value) : merged_seek(c, key, ret_value);
  return cursor_moved(c, err, ret_key);
}

int logged_cursor_next(struct store_cursor *cursor, struct slice *ret_key,
                       struct slice *ret_value) {
  struct logged_cursor *c = container_of(cursor, struct logged_cursor, cursor);
  unsigned passed = 0;
  if (c->txn->err < 0) return c->txn->err;
  if (!c->placed) return logged_cursor_seek(cursor, SLICE_LIT(""), ret_key, ret_value);
  if (c->ended) return ERR_NOT_FOUND;
  if (c->txn->direct) return cursor_moved(c, direct_next(c, ret_key, ret_value), ret_key);
  int err = c->changes == c->txn->changes ? 0 : layers_seek(c, c->key);
  if (err == 0) err = layers_step(c);
  if (err == 0) err = layers_settle(c, ret_value, &passed);
  return cursor_moved(c, err, ret_key);
}
