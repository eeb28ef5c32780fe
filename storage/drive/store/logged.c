/* logged.c: the transactions of a logged index, and its replay (see logged.h).
 *
 * The writer builds its record in a buffer, and enters each change into the active memtable at
 * once, where only it sees them. After the sync the record gets its number, and its values are read
 * from the map of the log. Memory therefore holds only keys. */
#include <sys/mman.h>

#include "config/base/alloc.h"
#include "config/base/bytes.h"
#include "storage/drive/store/logged_state.h"

#define RING_PART 16 /* of the index's limit */
#define RING_BYTES_MIN (128u << 10)
#define RINGS_FREE_MIN 4 /* A ring is allocated only where the disk has room for so many. */
#define COUNT_ENTRY_BYTES (WAL_ENTRY_HEAD_BYTES + 8)
#define RECORD_OVERHEAD_BYTES (WAL_HEAD_BYTES + STORE_TABLE_COUNT * COUNT_ENTRY_BYTES)
#define MEMTABLE_BYTES_MAX (4 * (size_t)GENERATION_MEMORY_BYTES)
/* A change can make the tree copy a leaf and a branch, and leave the pages of its value half
 * empty. A checkpoint also needs the upper levels, and the list of free pages. */
#define GROWTH_ENTRY_PAGES 2
#define GROWTH_BASE_PAGES 256
#define START_ENTRIES 64 /* The first transaction always has room for so many. */
#define START_RING_PART 8

static uint64_t growth_base(const struct logged *l) {
  return (uint64_t)GROWTH_BASE_PAGES * l->options.page_bytes;
}

static uint64_t growth_of(const struct logged *l, uint64_t entry_count, uint64_t value_bytes) {
  return entry_count * GROWTH_ENTRY_PAGES * l->options.page_bytes + 2 * value_bytes;
}

static uint32_t ring_bytes_wanted(const struct logged *l) {
  const uint64_t bytes = l->options.limit_bytes / RING_PART / RING_BYTES_MIN * RING_BYTES_MIN;
  return (uint32_t)MIN(MAX(bytes, RING_BYTES_MIN), WAL_BYTES_MAX);
}

static struct generation *generation_new(void) {
  struct generation *g = calloc(1, sizeof *g);
  if (!g) return nullptr;
  list_init(&g->link);
  g->refs = 1;
  return g;
}

/* The caller holds the mutex, or is alone. */
static void generation_activate(struct logged *l, struct generation *g,
                                const struct wal_mark *first, uint64_t position) {
  g->first = *first;
  g->position = position;
  list_push_back(&l->generations, &g->link);
  l->active = g;
}

/* Counts the record in front of `next` and `head`. The caller holds the mutex, or is alone. */
static void generation_extend(struct logged *l, struct generation *g, size_t body_bytes) {
  g->end = l->next;
  g->last = l->wal.map + l->next.offset - wal_span(body_bytes);
  g->log = wal_bytes(&l->wal);
  g->ring_bytes = l->head - g->position;
  g->body_bytes += body_bytes;
  l->pending_bytes += body_bytes;
}

/* ---- beginning and ending ---- */

/* The caller holds the mutex. Returns false if the tree has everything. */
static bool layers_take(struct logged_txn *t) {
  struct logged *l = t->logged;
  t->layers[LAYER_ACTIVE] = l->active;
  t->layers[LAYER_FROZEN] = l->frozen;
  if (!l->active && !l->frozen) return false;
  if (l->active) l->active->refs++;
  if (l->frozen) l->frozen->refs++;
  const struct generation *newest = l->active ? l->active : l->frozen;
  t->number = newest->end.number - 1;
  t->salt = newest->end.salt;
  t->last = newest->last;
  memcpy(t->counts, l->counts, sizeof t->counts);
  return true;
}

static int log_check(const struct logged_txn *t) {
  return !t->last || wal_head_is(t->last, t->salt, t->number) ? 0 : STORE_OVERWRITTEN;
}

static struct logged_txn *txn_new(struct logged *l, bool write) {
  struct logged_txn *t = malloc(sizeof *t);
  if (!t) return nullptr;
  *t = (struct logged_txn){.txn = {.store = l->options.front}, .logged = l, .write = write};
  list_init(&t->cursors);
  return t;
}

static void gaps_forget(struct logged *l) {
  for (unsigned i = 0; i < STORE_TABLE_COUNT; i++) l->gaps[i].known = false;
}

/* Hides the changes that the memtable has of this transaction. */
static void record_abandon(struct logged_txn *t) {
  if (!t->record) return;
  TAKE(t->record)->number = MEMTABLE_ABORTED;
  gaps_forget(t->logged);
}

static void txn_end(struct logged_txn *t, bool wrote) {
  struct logged *l = t->logged;
  record_abandon(t);
  store_abort(t->direct);
  store_abort(t->snapshot);
  pthread_mutex_lock(&l->mutex);
  list_remove(&t->link);
  if (t->write) checkpoint_note_end(l, wrote);
  for (unsigned i = 0; i < LAYER_COUNT; i++)
    if (t->layers[i] && t->layers[i]->refs > 1) TAKE(t->layers[i])->refs--;
  pthread_mutex_unlock(&l->mutex);
  for (unsigned i = 0; i < LAYER_COUNT; i++) generation_release(l, t->layers[i]);
  free(t);
}

void logged_abort(struct store_txn *txn) {
  txn_end(logged_txn_of(txn), false);
}

/* Returns 1 if the layers have gone meanwhile. */
static int reader_begin_layered(struct logged *l, struct store_txn **ret_txn) {
  struct logged_txn *t = txn_new(l, false);
  if (!t) return -ENOMEM;
  pthread_mutex_lock(&l->mutex);
  list_push_back(&l->txns, &t->link);
  const bool layered = layers_take(t);
  pthread_mutex_unlock(&l->mutex);
  int err = layered ? log_check(t) : 1;
  if (err == 0) err = store_begin(l->options.tree, false, &t->snapshot);
  if (err == 0)
    *ret_txn = &t->txn;
  else
    txn_end(t, false);
  return err;
}

/* Within one era the tree changes only in keys that the frozen memtable hides, or by a direct
 * transaction while there is no memtable. Any snapshot of that era fits the layers. */
static int reader_begin(struct logged *l, struct store_txn **ret_txn) {
  for (;;) {
    struct store_txn *txn = nullptr;
    const uint64_t era = l->era;
    int err = l->pending_bytes ? reader_begin_layered(l, &txn)
                               : store_begin(l->options.tree, false, &txn);
    if (err < 0) return err;
    if (txn && era == l->era) {
      *ret_txn = txn;
      return 0;
    }
    store_abort(txn);
  }
}

/* Only a write transaction of the tree notices every foreign file. A checkpoint begins its own. */
static int tree_check(struct logged_txn *t) {
  _cleanup_(store_abortp) struct store_txn *probe = nullptr;
  return t->layers[LAYER_FROZEN] ? 0 : store_begin(t->logged->options.tree, true, &probe);
}

/* Returns the lowest number that a transaction names. The caller holds the mutex. */
static uint64_t number_oldest(struct logged *l) {
  uint64_t number = MEMTABLE_OPEN;
  list_foreach(it, &l->txns) {
    const struct logged_txn *t = container_of(it, struct logged_txn, link);
    if (t->layers[LAYER_ACTIVE] == l->active) number = MIN(number, t->number);
  }
  return number;
}

static int writer_begin_logged(struct logged_txn *t) {
  struct logged *l = t->logged;
  struct store *tree = l->options.tree;
  uint64_t growth_bytes = growth_base(l);
  pthread_mutex_lock(&l->mutex);
  int err = checkpoint_pace(l);
  const bool layered = layers_take(t);
  const uint64_t oldest = number_oldest(l);
  pthread_mutex_unlock(&l->mutex);
  if (t->layers[LAYER_ACTIVE]) memtable_prune(&t->layers[LAYER_ACTIVE]->memtable, oldest);
  if (err == 0) err = log_check(t);
  t->number = MEMTABLE_OPEN;
  if (err == 0) err = tree_check(t);
  if (err == 0) err = store_begin(tree, false, &t->snapshot);
  if (err < 0) return err;
  for (unsigned i = 0; !layered && i < STORE_TABLE_COUNT; i++)
    t->counts[i] = store_count(t->snapshot, i);
  for (unsigned i = 0; i < LAYER_COUNT; i++)
    if (t->layers[i]) growth_bytes += t->layers[i]->growth_bytes;
  const uint64_t room_bytes = l->options.tree_room(tree);
  t->room_bytes = room_bytes - MIN(growth_bytes, room_bytes);
  if (!l->has_committed) t->room_bytes = MAX(t->room_bytes, growth_of(l, START_ENTRIES, 0));
  return 0;
}

static int writer_begin(struct logged *l, struct store_txn **ret_txn) {
  int err = l->on ? checkpoint_start(l) : 0;
  if (err < 0) return err;
  struct logged_txn *t = txn_new(l, true);
  if (!t) return -ENOMEM;
  pthread_mutex_lock(&l->mutex);
  list_push_back(&l->txns, &t->link);
  l->writing = true;
  pthread_mutex_unlock(&l->mutex);
  err = l->on ? writer_begin_logged(t) : store_begin(l->options.tree, true, &t->direct);
  if (err == 0)
    *ret_txn = &t->txn;
  else
    txn_end(t, false);
  return err;
}

int logged_begin(struct logged *l, bool write, struct store_txn **ret_txn) {
  if (l->failure < 0) return l->failure;
  return write ? writer_begin(l, ret_txn) : reader_begin(l, ret_txn);
}

/* ---- changes ---- */

/* Moves the changes so far to a write transaction of the tree. The snapshot and the layers stay,
 * for the sake of the slices and cursors that the caller has. */
static int txn_go_direct(struct logged_txn *t) {
  struct logged *l = t->logged;
  struct slice body = slice_of(l->record + WAL_HEAD_BYTES, t->body_bytes);
  struct wal_entry e;
  record_abandon(t);
  gaps_forget(l);
  pthread_mutex_lock(&l->mutex);
  int err = checkpoint_all(l);
  pthread_mutex_unlock(&l->mutex);
  if (err == 0) err = store_begin(l->options.tree, true, &t->direct);
  while (err == 0 && wal_entry_next(&body, &e) == 0)
    err = e.kind == WAL_PUT ? store_put(t->direct, e.table, e.key, e.value)
                            : store_forget(t->direct, e.table, e.key);
  t->err = err;
  return err;
}

static bool record_takes(const struct logged_txn *t, uint64_t bytes, uint64_t growth_bytes) {
  const struct generation *g = t->layers[LAYER_ACTIVE];
  return RECORD_OVERHEAD_BYTES + t->body_bytes + bytes <= t->logged->wal.capacity / RECORD_PART &&
         t->growth_bytes + growth_bytes <= t->room_bytes &&
         (!g || g->memtable.bytes < MEMTABLE_BYTES_MAX);
}

/* Makes the transaction direct unless its record has room for the entry. */
static int change_prepare(struct logged_txn *t, const struct wal_entry *e) {
  if (t->err < 0 || t->direct) return t->err;
  const bool sound = e->key.len > 0 && e->key.len <= STORE_KEY_BYTES_MAX; /* or the tree refuses */
  const uint64_t growth_bytes = growth_of(t->logged, 1, e->value.len);
  if (sound && record_takes(t, WAL_ENTRY_HEAD_BYTES + e->key.len + e->value.len, growth_bytes))
    return 0;
  return txn_go_direct(t);
}

/* Adds an entry to record and memtable, and says where the bytes of its value belong. */
static int change_log(struct logged_txn *t, struct wal_entry e, uint8_t **ret_value) {
  struct generation **g = &t->layers[LAYER_ACTIVE];
  uint8_t *body = t->logged->record + WAL_HEAD_BYTES;
  struct slice old;
  int err = logged_get(&t->txn, e.table, e.key, &old);
  const bool existed = err == 0;
  if (err < 0 && (err != ERR_NOT_FOUND || e.kind == WAL_DEL)) return err;
  if (!*g) *g = generation_new();
  if (*g && !t->record) t->record = memtable_record(&(*g)->memtable, MEMTABLE_OPEN, body);
  if (!*g || !t->record) return -ENOMEM;
  uint8_t *value = wal_entry_put(body + t->body_bytes, &e);
  e.value.data = value;
  err = memtable_add(&(*g)->memtable, t->record, &e, existed);
  if (err < 0) return err;
  t->body_bytes = (uint32_t)(value + e.value.len - body);
  t->growth_bytes += growth_of(t->logged, 1, e.value.len);
  t->changes++;
  t->counted |= 1u << e.table;
  if (e.kind == WAL_DEL) t->counts[e.table]--;
  if (!existed) t->counts[e.table]++;
  if (!existed) gap_note_put(&t->logged->gaps[e.table], e.key);
  *ret_value = value;
  return 0;
}

int logged_reserve(struct store_txn *txn, enum store_table table, struct slice key, size_t len,
                   uint8_t **ret_value) {
  struct logged_txn *t = logged_txn_of(txn);
  const struct wal_entry e = {WAL_PUT, table, key, {nullptr, len}};
  int err = change_prepare(t, &e);
  if (err < 0) return err;
  return t->direct ? store_reserve(t->direct, table, key, len, ret_value)
                   : change_log(t, e, ret_value);
}

int logged_put(struct store_txn *txn, enum store_table table, struct slice key,
               struct slice value) {
  struct logged_txn *t = logged_txn_of(txn);
  const struct wal_entry e = {WAL_PUT, table, key, value};
  uint8_t *at = nullptr;
  int err = change_prepare(t, &e);
  if (err < 0) return err;
  if (t->direct) return store_put(t->direct, table, key, value);
  err = change_log(t, e, &at);
  if (at && value.len) memcpy(at, value.data, value.len);
  return err;
}

int logged_del(struct store_txn *txn, enum store_table table, struct slice key) {
  struct logged_txn *t = logged_txn_of(txn);
  const struct wal_entry e = {WAL_DEL, table, key, {0}};
  uint8_t *at;
  int err = change_prepare(t, &e);
  if (err < 0) return err;
  return t->direct ? store_del(t->direct, table, key) : change_log(t, e, &at);
}

/* A small table loses its entries one by one. */
int logged_clear(struct store_txn *txn, enum store_table table) {
  struct logged_txn *t = logged_txn_of(txn);
  struct store_cursor *c = nullptr;
  struct slice key = {0}, value;
  int err = t->err < 0 ? t->err : logged_cursor_open(txn, table, &c);
  if (!c) return err;
  while (err == 0 && !t->direct && (err = logged_cursor_next(c, &key, &value)) == 0)
    err = logged_del(txn, table, key);
  logged_cursor_close(c);
  if (err < 0 || !t->direct) return err == ERR_NOT_FOUND ? 0 : err;
  return t->direct->store->ops->clear(t->direct, table);
}

/* ---- committing ---- */

static bool ring_has_space(const struct logged *l, uint32_t ring_bytes) {
  const uint64_t need = growth_base(l) + (uint64_t)RINGS_FREE_MIN * ring_bytes;
  return l->options.tree_room(l->options.tree) >= need || wal_has_blocks(&l->wal, ring_bytes);
}

/* The mark comes and goes in the same transaction of the tree as the changes. */
static int commit_direct(struct logged_txn *t) {
  struct logged *l = t->logged;
  struct store *tree = l->options.tree;
  const uint32_t ring_bytes = ring_bytes_wanted(l);
  struct wal_mark first = {.number = 1};
  bool on = l->on && (t->txn.may_log || *l->options.tree_sparse);
  int err = 0;
  if (l->on && !on) err = store_forget(t->direct, STORE_SYS, SLICE_LIT(WAL_MARK_KEY));
  if (!l->on && t->txn.may_log && ring_has_space(l, ring_bytes)) {
    wal_allocate(&l->wal, ring_bytes);
    on = l->wal.capacity >= ring_bytes;
    first.salt = tree->ops->random(tree);
    if (on) err = wal_sync_name(&l->wal);
    if (err == 0 && on) err = mark_put(t->direct, &first);
  }
  if (err == 0) err = store_commit(TAKE(t->direct));
  if (err < 0 || on == l->on) return err;
  l->on = on;
  l->next = first;
  if (on)
    l->head = DIV_UP(l->head, l->wal.capacity) * l->wal.capacity; /* A reader may hold a part. */
  return 0;
}

/* Finds the position of the next record. A ring that holds nothing begins anew, so that the log of
 * a quiet drive stays short. */
static bool ring_find_position(struct logged *l, uint32_t span, uint64_t *ret_position) {
  const uint64_t capacity = l->wal.capacity, lap_end = DIV_UP(l->head, capacity) * capacity;
  uint64_t position = l->head + span > lap_end ? lap_end : l->head, tail = lap_end;
  pthread_mutex_lock(&l->mutex);
  if (list_empty(&l->generations))
    position = lap_end;
  else
    tail = container_of(l->generations.next, struct generation, link)->position;
  pthread_mutex_unlock(&l->mutex);
  *ret_position = position;
  const bool keeps_part = l->has_committed && *l->options.tree_sparse;
  return position + span - tail <= capacity - (keeps_part ? capacity / START_RING_PART : 0);
}

/* Returns the length of the body with the counts behind the changes. */
static uint32_t record_finish(struct logged_txn *t) {
  uint8_t *body = t->logged->record + WAL_HEAD_BYTES;
  uint32_t len = t->body_bytes;
  for (unsigned i = 0; i < STORE_TABLE_COUNT; i++) {
    if (!(t->counted >> i & 1)) continue;
    const struct wal_entry e = {.kind = WAL_COUNT, .table = i, .value.len = 8};
    store_be64(wal_entry_put(body + len, &e), t->counts[i]);
    len += COUNT_ENTRY_BYTES;
  }
  return len;
}

static void record_publish(struct logged_txn *t, const struct wal_mark *at, uint64_t position,
                           uint32_t body_bytes) {
  struct logged *l = t->logged;
  struct generation *g = t->layers[LAYER_ACTIVE];
  const uint32_t span = wal_span(body_bytes);
  l->head = position + span;
  l->next = (struct wal_mark){at->salt, at->number + 1, at->offset + span};
  t->record->body = l->wal.map + at->offset + WAL_HEAD_BYTES;
  TAKE(t->record)->number = at->number;
  pthread_mutex_lock(&l->mutex);
  if (!l->active) {
    g->refs++;
    generation_activate(l, g, at, position);
  }
  generation_extend(l, g, body_bytes);
  g->growth_bytes += t->growth_bytes;
  memcpy(l->counts, t->counts, sizeof l->counts);
  pthread_mutex_unlock(&l->mutex);
}

static int commit_logged(struct logged_txn *t) {
  struct logged *l = t->logged;
  const uint32_t body_bytes = record_finish(t);
  uint64_t position;
  if (!ring_find_position(l, wal_span(body_bytes), &position)) return txn_go_direct(t);
  store_abort(TAKE(t->snapshot)); /* It would keep a checkpoint from using freed pages. */
  const struct wal_mark at = {l->next.salt, l->next.number, (uint32_t)(position % l->wal.capacity)};
  int err = wal_append(&l->wal, &at, l->record, body_bytes);
  if (err == 0) {
    record_publish(t, &at, position, body_bytes);
    return 0;
  }
  pthread_mutex_lock(&l->mutex);
  l->failure = -EIO;
  pthread_mutex_unlock(&l->mutex);
  return err == -ENOMEM ? -EIO : err;
}

int logged_commit(struct store_txn *txn) {
  struct logged_txn *t = logged_txn_of(txn);
  int err = t->err;
  if (err == 0 && t->write && !t->direct && !txn->may_log) err = txn_go_direct(t);
  if (err == 0 && !t->direct && t->body_bytes > 0) err = commit_logged(t);
  if (err == 0 && t->direct) err = commit_direct(t);
  if (err == 0 && t->write) t->logged->has_committed = true;
  txn_end(t, t->body_bytes > 0);
  return err;
}

/* ---- opening and closing ---- */

static int mark_load(struct logged *l) {
  _cleanup_(store_abortp) struct store_txn *txn = nullptr;
  struct slice value;
  int err = store_begin(l->options.tree, false, &txn);
  if (err < 0) return err;
  for (unsigned i = 0; i < STORE_TABLE_COUNT; i++) l->counts[i] = store_count(txn, i);
  err = store_get(txn, STORE_SYS, SLICE_LIT(WAL_MARK_KEY), &value);
  if (err == 0) err = wal_mark_decode(value, &l->next);
  l->on = err == 0;
  return err == ERR_NOT_FOUND ? 0 : err;
}

static int replay_record(struct logged *l, struct slice body) {
  const uint32_t span = wal_span(body.len), offset = l->next.offset - span;
  const uint64_t capacity = l->wal.capacity;
  const uint64_t position = offset == 0 ? DIV_UP(l->head, capacity) * capacity : l->head;
  const struct wal_mark at = {l->next.salt, l->next.number - 1, offset};
  struct generation *g = l->active ? l->active : generation_new();
  if (!g) return -ENOMEM;
  if (!l->active) generation_activate(l, g, &at, position);
  int err = memtable_replay(&g->memtable, at.number, body, l->counts);
  l->head = position + span;
  generation_extend(l, g, body.len);
  g->growth_bytes = growth_of(l, g->memtable.node_count, g->body_bytes);
  return err;
}

static int replay(struct logged *l) {
  const struct slice log = wal_bytes(&l->wal);
  struct slice body;
  int err = l->next.offset > log.len ? ERR_CORRUPT : 0;
  wal_allocate(&l->wal, ring_bytes_wanted(l));
  l->head = l->next.offset;
  while (err == 0 && wal_read(log, &l->next, &body)) err = replay_record(l, body);
  l->options.front->log_replayed = true;
  l->options.front->log_torn = wal_has_trace(log, &l->next);
  struct wal_mark later = l->next;
  return err == 0 && wal_skip(log, &later) ? ERR_CORRUPT : err;
}

int logged_open(const struct logged_options *options, const char *dir, struct logged **ret_logged) {
  struct logged *l = *ret_logged = xcalloc(1, sizeof *l);
  pthread_condattr_t monotonic;
  pthread_condattr_init(&monotonic);
  pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
  pthread_cond_init(&l->due, &monotonic);
  pthread_condattr_destroy(&monotonic);
  pthread_cond_init(&l->progressed, nullptr);
  pthread_mutex_init(&l->mutex, nullptr);
  list_init(&l->generations);
  list_init(&l->txns);
  l->options = *options;
  l->wal = WAL_UNOPENED;
  void *record =
      mmap(nullptr, RECORD_BYTES_MAX, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (record == MAP_FAILED) return -ENOMEM;
  l->record = record;
  (void)madvise(record, RECORD_BYTES_MAX, MADV_NOHUGEPAGE);
  if (!dir) return 0;
  int err = mark_load(l);
  if (err == 0) err = wal_open(&l->wal, dir, l->on);
  return err == 0 && l->on ? replay(l) : err;
}

static void txn_discard(struct logged_txn *t) {
  struct generation *own = t->layers[LAYER_ACTIVE];
  if (own && !list_linked(&own->link)) generation_free(own);
  for (struct list *it; (it = list_pop_front(&t->cursors));)
    free(container_of(it, struct logged_cursor, link));
  free(t);
}

void logged_close(struct logged *l) {
  if (!l) return;
  checkpoint_stop(l);
  for (struct list *it; (it = list_pop_front(&l->txns));)
    txn_discard(container_of(it, struct logged_txn, link));
  for (struct list *it; (it = list_pop_front(&l->generations));)
    generation_free(container_of(it, struct generation, link));
  wal_close(&l->wal);
  if (l->record) munmap(l->record, RECORD_BYTES_MAX);
  pthread_cond_destroy(&l->due);
  pthread_cond_destroy(&l->progressed);
  pthread_mutex_destroy(&l->mutex);
  free(l);
}

uint64_t logged_pending_bytes(struct logged *l) {
  return l->pending_bytes;
}
