/* disk_order.c: serves WORK_HEAL and WORK_ALL in the order of the chunks on the disks.
 *
 *   WORK_HEAL:                            scan the queue -> sort by the time of the write -> pages
 *   WORK_ALL:  all rows in key order -> scan them again -> sort by segment and offset    -> pages
 *
 * Before WORK_ALL lists a row, it has the store check every page of the index on the disk.
 *
 * The lists of work.c stay the only source, so the order cannot lose a row. Pages are empty during
 * a scan. One sort covers a *window* of the list, which is all of it unless the sorter runs out of
 * space. A sort ends with the process, but each cursor says enough to repeat it:
 *
 *   WORK_CURSOR_SORTED | page id | bytes left | lowest position left | where the window begins */
#include "storage/protocol/wire/disk_order.h"

#include <stdlib.h>

#include "config/base/sim_mutant.h"
#include "storage/drive/index/alias.h"
#include "storage/drive/maintain/maintain.h"
#include "storage/drive/maintain/merge_sort.h"
#include "storage/protocol/wire/work_local.h"

#define CURSOR_HEAD_BYTES (WORK_CURSOR_RESUME_AT + 16)
#define RUNS_PER_SEGMENT 64 /* A run has 4 MiB, and less where tests have short segments. */
#define INLINE_BYTES_USUAL (16u << 10)
#define PAGE_BYTES_PER_ROW \
  (256ull << 10) /* A restart repeats a page, and a heal queues behind it. */
#define STEP_ROWS 32u
#define PAGE_MS_MAX 400 /* Each row may cost a seek, and a drive is suspect after a second. */

/* A hard disk keeps these apart: the index, the writer's and the readers' segments, and files. */
enum size_class { CLASS_INLINE, CLASS_CARRIED, CLASS_APPENDED, CLASS_FILE, CLASSES };

struct list_cursor {
  size_t len;
  uint8_t bytes[WORK_CURSOR_BYTES_MAX];
};

struct sort_record {
  struct id128 position; /* It stands first, because records sort as bytes. */
  struct id128 bucket, data_id;
  struct version ver;
  uint8_t key[KEY_BYTES_MAX]; /* cut to its length */
};
static_assert(sizeof(struct sort_record) <= SORT_RECORD_BYTES_MAX, "a record fits the sorter");

struct sorted_list {
  struct merge_sort sorter;
  struct list_cursor window, scan;
  bool scanned;                 /* the sorter has the whole window */
  bool spill_damaged;           /* A spilled run was unreadable, so later sorts stay in memory. */
  struct id128 floor;           /* All lower positions have been served. */
  uint64_t chunks, chunk_bytes; /* that a scrub has in the sorter */
  uint64_t next_id, last_id;
  struct byte_writer last_page; /* A host that repeats a page must not cause another sort. */
};

struct order_page {
  struct drive *d;
  struct store_txn *txn;
  const struct peer_request *req;
  uint64_t deadline_ms;
  unsigned count;
  struct byte_writer entries[CLASSES];
  struct sorted_list *list;
};

static void cursor_set(struct list_cursor *c, struct slice to) {
  c->len = MIN(to.len, sizeof c->bytes);
  if (c->len) memcpy(c->bytes, to.data, c->len);
}

static bool page_has_room(const struct order_page *p, unsigned count_max) {
  size_t len = 0;
  for (unsigned i = 0; i < CLASSES; i++) len += p->entries[i].len;
  return p->count < count_max && len < DRIVE_PAGE_BODY_BYTES && p->d->now_ms() < p->deadline_ms;
}

/* Passes a few entries of the list in key order to `take`, and advances the cursor. */
static int list_step(struct order_page *p, struct list_cursor *at,
                     int (*take)(struct order_page *p, struct peer_work *e)) {
  _cleanup_(peer_call_release) struct peer_call call = {.req = *p->req};
  struct peer_work e;
  call.req.work.cursor = slice_of(at->bytes, at->len);
  call.req.work.limit = MIN(call.req.work.limit, STEP_ROWS);
  int err = work_in_key_order(p->d, p->txn, &call.req, &call.reply);
  if (err < 0) return err;
  struct byte_reader r = byte_reader_of(slice_of(call.reply.body, call.reply.body_len));
  while (err == 0 && (err = peer_work_next(&r, &e)) > 0) err = take(p, &e);
  if (err == 0) cursor_set(at, peer_keys_cursor(&r));
  p->count += STEP_ROWS;
  return err == ERR_PROTOCOL ? ERR_CORRUPT : err;
}

/* Finds a chunk of the blob, whatever its slot. Returns 1, 0 if there is none, or an error. */
static int chunk_find(struct store_txn *txn, enum store_table table, const struct id128 *data_id,
                      unsigned *ret_index) {
  struct index_key k = {.len = sizeof *data_id};
  struct slice v;
  memcpy(k.bytes, data_id, sizeof *data_id);
  const int err = keys_seek(txn, table, &k, &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  if (k.len != BLOB_KEY_BYTES || memcmp(k.bytes, data_id, sizeof *data_id) != 0) return 0;
  *ret_index = k.bytes[sizeof *data_id];
  return 1;
}

/* Works like chunk_find, for a listed row whose chunk is outside the index. */
static int chunk_locate(struct store_txn *txn, const struct peer_work *e, struct chunk_name *name) {
  struct row row;
  unsigned index = 0;
  if (!e->row.len || row_decode(e->row, &e->bucket, e->key, &row) < 0) return 0;
  const int found = row_has_data(&row) ? chunk_find(txn, STORE_BLOB, &row.data_id, &index) : 0;
  /* VERIFY reports a damaged record. */
  if (found > 0 && blob_get(txn, &row.data_id, index, name) < 0)
    *name = (struct chunk_name){.data_id = row.data_id};
  return found;
}

static uint64_t chunk_bytes_of(const struct peer_work *e) {
  struct row row;
  if (!e->row.len || row_decode(e->row, &e->bucket, e->key, &row) < 0) return 0;
  return row_has_data(&row) ? row_blob_len(&row) / row.profile.k : 0;
}

/* ---- the rows in key order ---- */

static int rows_take(struct order_page *p, struct peer_work *e) {
  struct chunk_name name;
  unsigned index;
  int found = chunk_locate(p->txn, e, &name);
  /* The chunk that was found may be of a former slot, and gone before the scan. */
  if (found > 0 && (found = chunk_find(p->txn, STORE_INLINE, &name.data_id, &index)) == 0)
    e->type |= RECORD_ROW_ONLY;
  peer_work_put(p->entries, e);
  return MIN(found, 0);
}

/* Returns 1 if the whole index has been checked. Otherwise it ends the page, which is empty. */
static int index_page(struct order_page *p) {
  struct store *store = p->d->store;
  struct byte_reader r = byte_reader_of(p->req->work.cursor);
  uint64_t position = get_u8(&r) == WORK_CURSOR_INDEX ? get_u64(&r) : 0;
  uint8_t cursor[1 + sizeof position] = {WORK_CURSOR_INDEX};
  int done = store->ops->scrub ? store->ops->scrub(store, &position) : 1;
  while (done == 0 && p->d->now_ms() < p->deadline_ms) done = store->ops->scrub(store, &position);
  store_be64(cursor + 1, position);
  if (done == 0) peer_keys_put_end(p->entries, slice_of(cursor, sizeof cursor));
  return done;
}

static int rows_page(struct order_page *p) {
  const struct slice cursor = p->req->work.cursor;
  const bool in_index = cursor.len == 1 || cursor.data[0] == WORK_CURSOR_INDEX;
  struct list_cursor at = {0};
  int err = in_index ? index_page(p) : 1;
  if (err <= 0) return err;
  if (!in_index) cursor_set(&at, cursor);
  at.bytes[0] &= (uint8_t)~WORK_CURSOR_DISK_ORDER;
  do {
    err = list_step(p, &at, rows_take);
  } while (err == 0 && at.len && page_has_room(p, p->req->work.limit));
  at.bytes[0] |= WORK_CURSOR_DISK_ORDER;
  if (!at.len && store_count(p->txn, STORE_BLOB)) at.bytes[at.len++] = WORK_CURSOR_SORTED;
  peer_keys_put_end(p->entries, slice_of(at.bytes, at.len));
  return err;
}

/* ---- the scan ---- */

/* Files, and the chunks of other drives, lie roughly in the order of their first write. */
static struct id128 position_of(const struct peer_work *e, const struct chunk_name *name) {
  struct id128 position;
  store_be64(position.bytes, name->in_segment ? name->gen : UINT64_MAX);
  store_be64(position.bytes + 8, name->in_segment ? name->offset : version_of_id(&e->op_id).hlc);
  return position;
}

static int scan_take(struct order_page *p, struct peer_work *e) {
  struct chunk_name name = {0};
  const int found = p->req->work.list == WORK_HEAL ? 1 : chunk_locate(p->txn, e, &name);
  if (found <= 0) return found;
  struct sort_record r = {position_of(e, &name), e->bucket, name.data_id, e->ver};
  if (memcmp(&r.position, &p->list->floor, sizeof r.position) < 0) return 0;
  p->list->chunks++;
  if (p->req->work.list == WORK_ALL) p->list->chunk_bytes += chunk_bytes_of(e);
  memcpy(r.key, e->key.data, e->key.len);
  merge_sort_add(&p->list->sorter, slice_of(&r, offsetof(struct sort_record, key) + e->key.len));
  return 0;
}

/* The sorter leaves clients at least half of the space that they had. */
static bool scan_may_spill(struct drive *d, const struct merge_sort *s) {
  struct store_space space;
  return d->store->ops->space(d->store, &space) == 0 &&
         space.free_bytes > drive_reserve(d, &space) + s->file_bytes + 2 * s->added.len;
}

static int scan_some(struct order_page *p) {
  struct sorted_list *l = p->list;
  do {
    const int err = list_step(p, &l->scan, scan_take);
    if (err < 0) return err;
    l->scanned = l->scan.len == 0;
    if (!l->scanned && l->sorter.added.len >= p->d->segment.bytes_max / RUNS_PER_SEGMENT)
      l->scanned =
          l->spill_damaged || !scan_may_spill(p->d, &l->sorter) || !merge_sort_spill(&l->sorter);
  } while (!l->scanned && page_has_room(p, DRIVE_PAGE_SCAN_MAX));
  return 0;
}

/* ---- sorted pages: the scan may be days old, so each row is read again ---- */

static void serve_queued(struct order_page *p, struct peer_work *e, const struct index_key *k) {
  enum size_class class = CLASS_INLINE;
  work_describe_row(p->txn, k, e);
  const uint64_t len = chunk_bytes_of(e);
  if (len > INLINE_BYTES_USUAL) class = CLASS_CARRIED;
  if (len > PEER_SEGMENT_BYTES_MAX) class = CLASS_APPENDED;
  if (len > APPENDER_CHUNK_BYTES_MAX) class = CLASS_FILE;
  e->pool = p->req->pool;
  e->row = (struct slice){0};
  if (e->missing) peer_work_put(&p->entries[class], e);
}

static bool row_names_chunk(const struct peer_work *e, struct slice bytes, const struct id128 *id) {
  struct row row;
  return bytes.len && row_decode(bytes, &e->bucket, e->key, &row) == 0 && row_names_data(&row, id);
}

/* A later proposal of the version may have replaced the scanned row, and has the same chunk. */
static int serve_successor(struct order_page *p, struct peer_work *e,
                           const struct index_key *prefix, const struct id128 *data_id) {
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at = {0};
  struct index_key row_key;
  int found = named_rows_open(p->txn, prefix, *data_id, &it);
  while (found >= 0 && (found = named_rows_next(&it, &at)) > 0)
    if (row_names_chunk(e, at.value, data_id)) break;
  if (found <= 0 || MUTANT(SCRUB_SKIPS_SUCCESSOR)) return MIN(found, 0);
  keys_row(prefix, &at.ver, &row_key);
  work_describe_row(p->txn, &row_key, e);
  return 1;
}

/* Sets *bytes if it serves a chunk to the scrub. */
static int serve_record(struct order_page *p, const struct sort_record *r, size_t key_len,
                        uint64_t *bytes) {
  struct peer_work e = {r->bucket, slice_of(r->key, key_len), .pool = WORK_POOL_UNKNOWN};
  struct index_key prefix, row_key;
  const int err = keys_find(p->txn, &e.bucket, e.key, &prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  keys_row(&prefix, &r->ver, &row_key);
  if (p->req->work.list == WORK_HEAL) {
    serve_queued(p, &e, &row_key);
    return 0;
  }
  work_describe_row(p->txn, &row_key, &e);
  const int found =
      row_names_chunk(&e, e.row, &r->data_id) ? 1 : serve_successor(p, &e, &prefix, &r->data_id);
  e.type |= RECORD_CHUNK_ONLY;
  if (found <= 0) return found;
  peer_work_put(p->entries, &e);
  *bytes = chunk_bytes_of(&e);
  return 0;
}

/* Returns 1 at the end of the list. */
static int serve_some(struct order_page *p) {
  struct sorted_list *l = p->list;
  struct sort_record r;
  struct slice bytes;
  const uint64_t bytes_before = l->chunk_bytes;
  int got;
  while ((got = merge_sort_next(&l->sorter, &bytes)) > 0) {
    memcpy(&r, bytes.data, bytes.len);
    uint64_t served = l->chunk_bytes / MAX(l->chunks, 1u); /* if the chunk has been deleted */
    const int err = serve_record(p, &r, bytes.len - offsetof(struct sort_record, key), &served);
    l->chunk_bytes -= MIN(served, l->chunk_bytes);
    l->chunks--;
    /* A later window has lower positions too. */
    if (l->scan.len == 0) l->floor = r.position;
    p->count++;
    if (err < 0 || !page_has_room(p, p->req->work.limit)) return err;
    if (bytes_before - l->chunk_bytes >= p->req->work.limit * PAGE_BYTES_PER_ROW) return 0;
  }
  l->spill_damaged |= got == ERR_CORRUPT;
  if (got < 0) return got;
  merge_sort_clear(&l->sorter);
  l->chunks = l->chunk_bytes = 0;
  l->window = l->scan;
  l->scanned = false;
  return l->scan.len == 0;
}

/* ---- the state between pages ---- */

static struct sorted_list list_in_use; /* Its address stands for a list that a request has taken. */

static void sorted_list_free(struct sorted_list *l) {
  if (!l || l == &list_in_use) return;
  merge_sort_clear(&l->sorter);
  byte_writer_free(&l->last_page);
  free(l);
}

/* A cursor of one byte stands for the front of the list. */
static struct sorted_list *sorted_list_new(struct drive *d, struct byte_reader *cursor) {
  struct sorted_list *l = calloc(1, sizeof *l);
  if (!l) return nullptr;
  l->sorter.store = d->store;
  if (cursor->failed) return l;
  (void)get_u64(cursor);
  l->floor = get_id(cursor);
  cursor_set(&l->window, get_bytes(cursor, byte_reader_left(cursor)));
  l->scan = l->window;
  return l;
}

/* A window's key may be cut to fit. That is a lower key, so a restart only repeats some rows. */
static void sorted_page_end(struct order_page *p, bool is_last) {
  struct sorted_list *l = p->list;
  uint8_t cursor[WORK_CURSOR_BYTES_MAX] = {WORK_CURSOR_SORTED};
  const size_t window_len = MIN(l->window.len, sizeof cursor - CURSOR_HEAD_BYTES);
  l->next_id = p->d->store->ops->random(p->d->store);
  store_be64(cursor + 1, l->next_id);
  const uint64_t left_before =
      l->scanned ? WORK_BYTES_UNKNOWN : work_cursor_bytes_left(p->req->work.cursor);
  store_be64(cursor + WORK_CURSOR_LEFT_AT,
             l->scanned && !l->scan.len ? l->chunk_bytes : left_before);
  memcpy(cursor + WORK_CURSOR_RESUME_AT, &l->floor, sizeof l->floor);
  memcpy(cursor + CURSOR_HEAD_BYTES, l->window.bytes, window_len);

  byte_writer_free(&l->last_page);
  l->last_page = (struct byte_writer){.max = PEER_BODY_BYTES_MAX};
  for (struct byte_writer *w = p->entries; w < p->entries + CLASSES; w++) {
    put_bytes(&l->last_page, slice_of(w->data, w->len));
    l->last_page.failed |= w->failed;
    w->len = 0;
  }
  peer_keys_put_end(&l->last_page, slice_of(cursor, is_last ? 0 : CURSOR_HEAD_BYTES + window_len));
}

/* A request takes the list out of the drive, because no lock may be held while reading an index. */
static int sorted_page(struct order_page *p) {
  _Atomic(struct sorted_list *) *kept =
      p->req->work.list == WORK_HEAL ? &p->d->sorted_heal : &p->d->sorted_scrub;
  struct byte_reader cursor = byte_reader_of(p->req->work.cursor);
  (void)get_u8(&cursor);
  const uint64_t id = get_u64(&cursor);
  struct sorted_list *l = atomic_exchange(kept, &list_in_use);
  if (l == &list_in_use) return ERR_TIMEOUT; /* The request that has timed out is still running. */
  if (!l || !id || (id != l->next_id && id != l->last_id)) {
    const bool spill_damaged = l && l->spill_damaged;
    sorted_list_free(l);
    l = sorted_list_new(p->d, &cursor);
    if (!l) {
      atomic_store(kept, nullptr);
      return -ENOMEM;
    }
    l->spill_damaged = spill_damaged;
  }
  p->list = l;
  int result = 0;
  if (!id || id != l->last_id) {
    result = l->scanned ? serve_some(p) : scan_some(p);
    sorted_page_end(p, result > 0);
    l->last_id = id;
  }
  put_bytes(p->entries, slice_of(l->last_page.data, l->last_page.len));
  if (l->last_page.failed) result = -ENOMEM;
  if (result < 0) {
    merge_sort_clear(&l->sorter);
    l->next_id = l->last_id = 0;
  }
  if (result > 0 && p->req->work.list == WORK_HEAL) sorted_list_free(TAKE(l));
  atomic_store(kept, l);
  return MIN(result, 0);
}

int drive_work(struct drive *d, struct store_txn *txn, const struct peer_request *req,
               struct peer_reply *reply) {
  const struct work_request *work = &req->work;
  if (work->list == WORK_LOCAL_ASIDE) return store_count(txn, STORE_ASIDE) ? 0 : ERR_NO_CHUNK;
  if (work->list == WORK_LOCAL_ROWS) {
    struct peer_request all = *req;
    all.work.list = WORK_ALL;
    return work_in_key_order(d, txn, &all, reply);
  }
  if ((work->list != WORK_HEAL && work->list != WORK_ALL) || !work->cursor.len ||
      !(work->cursor.data[0] & WORK_CURSOR_DISK_ORDER))
    return work_in_key_order(d, txn, req, reply);

  struct order_page p = {d, txn, req, d->now_ms() + PAGE_MS_MAX};
  for (unsigned i = 0; i < CLASSES; i++) p.entries[i].max = PEER_BODY_BYTES_MAX;
  const bool sorted = work->list == WORK_HEAL || work->cursor.data[0] == WORK_CURSOR_SORTED;
  const int err = sorted ? sorted_page(&p) : rows_page(&p);
  for (unsigned i = 1; i < CLASSES; i++) byte_writer_free(&p.entries[i]);
  return reply_take(reply, p.entries, err);
}

void sorted_lists_free(struct drive *d) {
  sorted_list_free(atomic_exchange(&d->sorted_heal, nullptr));
  sorted_list_free(atomic_exchange(&d->sorted_scrub, nullptr));
}
