/* list.c: builds one page of a LIST reply.
 *
 * A page holds keys in byte order with their newest rows and flags, markers included. The gateway
 * compares drives to decide which rows are chosen. With a delimiter, the drive skips the rest of a
 * common prefix once it has listed a key that it knows to exist (the newest row is chosen and is
 * not a tombstone). A page of keys under one prefix costs one seek. */
#include "storage/drive/rules/rules.h"

/* Returns `key` up to and including the first delimiter after `prefix`, or an empty slice. */
static struct slice list_common(struct slice key, struct slice prefix, struct slice delimiter) {
  if (delimiter.len == 0 || key.len < prefix.len) return (struct slice){0};
  const uint8_t *from = key.data + prefix.len;
  const uint8_t *at = memmem(from, key.len - prefix.len, delimiter.data, delimiter.len);
  if (!at) return (struct slice){0};
  return slice_of(key.data, (size_t)(at - key.data) + delimiter.len);
}

/* Builds in `buf` the smallest string above all that start with `prefix`. Returns false if there is
 * none. */
static bool list_behind(struct slice prefix, uint8_t buf[KEY_BYTES_MAX], struct slice *ret_behind) {
  size_t len = prefix.len;
  while (len > 0 && prefix.data[len - 1] == 0xff) len--;
  if (len == 0) return false;
  memcpy(buf, prefix.data, len);
  buf[len - 1]++;
  *ret_behind = slice_of(buf, len);
  return true;
}

/* Adds a row. If the row fails its CRC, this drive's reply does not count for the key. */
static void list_add_row(struct peer_list_entry *e, const struct peer_request *req,
                         const struct key_row *at) {
  struct row row;
  if (e->corrupt) return;
  if (row_decode(at->value, &req->bucket, e->key, &row) < 0) {
    e->corrupt = true;
    e->row_count = 0;
    return;
  }
  e->rows[e->row_count++] = (struct peer_list_row){.ver = row.ver,
                                                   .kind = row.kind,
                                                   .keep = row.keep,
                                                   .marker = row.marker,
                                                   .chosen = at->chosen,
                                                   .rule = row.rule,
                                                   .holders = row.holders,
                                                   .op_id = row.op_id,
                                                   .size = row.size,
                                                   .compressed_len = row.compressed_len,
                                                   .mtime_ms = row.mtime_ms,
                                                   .etag = row.etag,
                                                   .attrs = row_listed_attrs(&row),
                                                   .sum = row_listed_sum(&row),
                                                   .foreign = row_listed_foreign(&row)};
  if (!req->list.with_attrs || row.attrs_raw.len > ROW_LISTED_ALL_BYTES_MAX) return;
  struct peer_list_row *added = &e->rows[e->row_count - 1];
  added->attrs = row.attrs_raw;
  added->sum = added->foreign = (struct slice){};
}

/* The newest chosen row is the key's value and ends the entry, unless its version was killed or it
 * is a "null" version older than a killed one. */
static bool list_is_last(const struct peer_list_entry *e, const struct key_row *at) {
  if (e->row_count == 0 || !at->chosen) return false;
  const struct peer_list_row *last = &e->rows[e->row_count - 1];
  if (last->kind == ROW_KILLED) return false;
  for (unsigned i = 0; i < e->row_count && !last->keep; i++)
    if (e->rows[i].kind == ROW_KILLED && !e->rows[i].keep) return false;
  return true;
}

/* Leaves the unused rows as they are, because clearing them would cost as much as the rest. */
static void list_entry_begin(const struct key_walk *w, uint8_t key[KEY_BYTES_MAX],
                             struct peer_list_entry *e) {
  e->key = slice_of(memcpy(key, w->key.data, w->key.len), w->key.len);
  e->row_count = 0;
  e->more = e->skipped = e->corrupt = false;
}

/* Passes the remaining rows of an entry's key. `more` is what key_walk_next has last returned. */
static int list_skip_rest(struct key_walk *w, const struct peer_list_entry *e, struct key_row *at,
                          int more) {
  if (more <= 0 || !slice_eq(w->key, e->key)) return more;
  const int err = key_walk_seek(w, e->key, true);
  return err < 0 ? err : key_walk_next(w, at);
}

/* Collects as many rows of one key as fit, in the order of versions. *at holds the first on entry
 * and the next row, of this key or another, on return. Returns 1 if there is a next row, or 0 at
 * the end. */
static int list_entry_versions(struct key_walk *w, const struct peer_request *req,
                               struct key_row *at, uint8_t key[KEY_BYTES_MAX],
                               struct peer_list_entry *e) {
  list_entry_begin(w, key, e);
  int more = 1;
  while (more > 0 && slice_eq(w->key, e->key) && !e->corrupt && e->row_count < PEER_ROWS_MAX) {
    list_add_row(e, req, at);
    more = key_walk_next(w, at);
  }
  if (e->corrupt) return list_skip_rest(w, e, at, more);
  e->more = more > 0 && slice_eq(w->key, e->key);
  return more;
}

/* Collects one key's rows. *at holds its newest on entry and the next key's on return. Returns 1 if
 * there is a next key, or 0 at the end. */
static int list_entry(struct key_walk *w, const struct peer_request *req, struct key_row *at,
                      uint8_t key[KEY_BYTES_MAX], struct peer_list_entry *e) {
  list_entry_begin(w, key, e);
  int more = 1;
  while (more > 0 && slice_eq(w->key, e->key)) {
    if (e->row_count == PEER_ROWS_MAX) e->more = true;
    if (!e->more) list_add_row(e, req, at);
    bool done = e->more || e->corrupt || list_is_last(e, at);
    more = key_walk_next(w, at);
    /* The rest are superseded rows that are still to be dropped. */
    if (done) return list_skip_rest(w, e, at, more);
  }
  return more;
}

struct list_page {
  struct store_txn *txn;
  const struct peer_request *req;
  struct key_walk walk;
  struct byte_writer body;
  unsigned count;
  bool end;
};

static int list_start(struct list_page *p, struct key_row *at) {
  const struct peer_request *req = p->req;
  bool from_prefix = slice_cmp(req->list.prefix, req->list.from) > 0;
  struct slice from = from_prefix ? req->list.prefix : req->list.from;
  int err;
  if (req->list.versions && !from_prefix && !version_is_zero(&req->list.below))
    err = key_walk_seek_below(&p->walk, from, &req->list.below);
  else
    err = key_walk_seek(&p->walk, from, !from_prefix && req->list.after);
  return err < 0 ? err : key_walk_next(&p->walk, at);
}

/* Returns true if the drive knows that this key is listed, which proves its common prefix. */
static bool list_proves(const struct peer_request *req, const struct peer_list_entry *e) {
  const struct peer_list_row *row = &e->rows[0];
  if (e->row_count == 0 || !row->chosen) return false;
  return row->kind == ROW_PUT || (req->list.versions && row->marker);
}

static int list_fill(struct list_page *p) {
  const struct peer_request *req = p->req;
  unsigned limit =
      req->list.limit ? MIN(req->list.limit, PEER_LIST_ENTRIES_MAX) : PEER_LIST_ENTRIES_MAX;
  uint8_t key[KEY_BYTES_MAX], behind[KEY_BYTES_MAX];
  struct key_row at;
  int more = list_start(p, &at);
  while (more > 0 && slice_starts_with(p->walk.key, req->list.prefix)) {
    if (p->count == limit || p->body.len >= DRIVE_PAGE_BODY_BYTES) return 0;
    struct peer_list_entry e;
    more = req->list.versions ? list_entry_versions(&p->walk, req, &at, key, &e)
                              : list_entry(&p->walk, req, &at, key, &e);
    if (more < 0) return more;
    struct slice common = list_common(e.key, req->list.prefix, req->list.delimiter), next;
    e.skipped = common.len > 0 && list_proves(req, &e);
    for (unsigned i = 0; i < e.row_count; i++)
      e.rows[i].doubted =
          !e.rows[i].chosen && row_is_doubted(p->txn, &req->bucket, e.key, &e.rows[i].ver);
    peer_list_put_entry(&p->body, &e);
    p->count++;
    if (!e.skipped || more == 0) continue;
    if (!list_behind(common, behind, &next)) break;
    if (!slice_starts_with(p->walk.key, common)) continue; /* already there */
    more = key_walk_seek(&p->walk, next, false);
    if (more == 0) more = key_walk_next(&p->walk, &at);
  }
  p->end = more >= 0;
  return MIN(more, 0);
}

int drive_list(struct drive *d, struct store_txn *txn, const struct peer_request *req,
               struct peer_reply *reply) {
  struct list_page page = {.txn = txn, .req = req, .body = {.max = PEER_BODY_BYTES_MAX}};
  peer_list_put_header(&page.body, false, 0);
  int err = bucket_check_exists(txn, &req->bucket);
  if (err == 0) err = key_walk_open(txn, &req->bucket, &page.walk);
  if (err == 0)
    err = list_fill(&page);
  else if (err == ERR_NOT_FOUND)
    page.end = true, err = 0; /* the drive never stored a key of this bucket */
  key_walk_close(&page.walk);
  peer_list_patch_header(&page.body, page.end, page.count);
  return reply_take(reply, &page.body, err);
}
