/* rows.c: see rows.h. */
#include "server/replicate/state/rows.h"

#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "config/base/invariant.h"
#include "config/base/log.h"

#define PAGE_ROWS 1000
#define WIDTH 16 /* rows that are read or deleted at a time */

static_assert(ROWS_PREFIX_BYTES + OBJECT_KEY_BYTES_MAX <= KEY_BYTES_MAX, "every key has a name");

const struct id128 record_docs = {
    {'k', 'o', 'f', 'n', ' ', 'r', 'e', 'p', 'l', 'i', 'c', 'a', 't', 'i', 'o', 'n'}};
static const struct id128 row_docs = {
    {'k', 'o', 'f', 'n', ' ', 't', 'a', 'r', 'g', 'e', 't', ' ', 'k', 'e', 'y', 's'}};

struct s3_target_key record_key_of(const char *kind, const char *remote) {
  struct s3_target_key key;
  snprintf(key.text, sizeof key.text, "%s%s", kind, remote);
  return key;
}

int record_from_doc(const struct doc_copy *doc, struct record *ret, struct failure_page *named) {
  uint8_t sum[SHA256_LEN];
  const int err = record_decode(doc->text, ret, named);
  if (err < 0 || !id128_is_zero(&ret->failed.rows)) return err;
  if (ret->failed.count)
    record_add_scan(ret, (struct s3_pending_scan){doc->written_ms, 0, UINT64_MAX});
  sha256(doc->etag, strlen(doc->etag), sum);
  memcpy(&ret->failed.rows, sum, sizeof ret->failed.rows);
  return 0;
}

/* A key that is too long for kofn can only be another store's. Its row has the first bytes. */
static struct slice row_name(const struct id128 *set, struct slice key, char out[KEY_BYTES_MAX]) {
  const size_t len = MIN(key.len, OBJECT_KEY_BYTES_MAX);
  id128_hex(set, out);
  out[ID128_HEX_LEN] = '/';
  if (len) memcpy(out + ROWS_PREFIX_BYTES, key.data, len);
  return slice_of(out, ROWS_PREFIX_BYTES + len);
}

_waits_ int rows_read(struct object_layer *o, const struct id128 *set, struct slice key,
                      struct doc_copy *ret_row) {
  char name[KEY_BYTES_MAX];
  return await_doc_read(o, &row_docs, row_name(set, key, name), ret_row);
}

_waits_ int rows_write(struct object_layer *o, const struct id128 *set, struct slice key,
                       struct slice text, const char *if_match) {
  char name[KEY_BYTES_MAX];
  INVARIANT(!id128_is_zero(set));
  return await_doc_write(o, &row_docs, row_name(set, key, name), text, if_match);
}

_waits_ bool rows_next(struct rows_iter *it, struct slice *ret_key) {
  if (!it->list.o)
    it->list =
        (struct iter){it->o, .set = &row_docs, .prefix = slice_of(it->start, ROWS_PREFIX_BYTES),
                      .after = row_name(&it->set, it->after, it->start), .page_items = PAGE_ROWS};
  const struct object_list_item *item = iter_next_object(&it->list);
  if (item)
    *ret_key = slice_of(item->key.data + ROWS_PREFIX_BYTES, item->key.len - ROWS_PREFIX_BYTES);
  return item != nullptr;
}

void rows_iter_free(struct rows_iter *it) {
  iter_free(&it->list);
}

struct page_read {
  const struct rows_iter *rows;
  struct failure_page *page;
};

static _waits_ int page_read_row(void *arg, size_t i) {
  const struct page_read *p = arg;
  struct failed_key *item = &p->page->items[i];
  _cleanup_(doc_copy_free) struct doc_copy row = {0};
  const int err = rows_read(p->rows->o, &p->rows->set, item->key, &row);
  if (err == 0) item->failure = failure_decode(row.text);
  if (err != ERR_NO_SUCH_KEY) return err;
  error_copy(item->failure.why, "it has just been copied");
  return 0;
}

_waits_ int rows_read_page(struct object_layer *o, const struct id128 *set, struct slice after,
                           unsigned limit, struct failure_page *page) {
  _cleanup_(rows_iter_free) struct rows_iter it = {o, *set, after};
  for (struct slice key; (page->more = rows_next(&it, &key)) && page->count < limit;)
    failure_page_add(page, key);
  if (it.list.err < 0) return it.list.err;
  return fiber_for_each(page->count, WIDTH, page_read_row, &(struct page_read){&it, page});
}

struct deletion {
  const struct rows_iter *rows;
  struct slice key;
  int err;
};

static _waits_ void row_delete(void *arg) {
  struct deletion *d = arg;
  char name[KEY_BYTES_MAX];
  _cleanup_(doc_copy_free) struct doc_copy row = {0};
  const struct slice doc = row_name(&d->rows->set, d->key, name);
  int err = await_doc_read(d->rows->o, &row_docs, doc, &row);
  if (err == 0) err = await_doc_write(d->rows->o, &row_docs, doc, (struct slice){0}, row.etag);
  if (err < 0 && err != ERR_NO_SUCH_KEY) d->err = err;
}

static _waits_ int set_delete(struct object_layer *o, const struct id128 *set) {
  _cleanup_(rows_iter_free) struct rows_iter it = {o, *set};
  struct fiber_group deleters = {0};
  struct deletion d = {&it};
  size_t count = 0;
  for (; d.err == 0 && rows_next(&it, &d.key); count++)
    fiber_spawn(&deleters, WIDTH, row_delete, &d);
  fiber_join(&deleters);
  if (d.err < 0 || it.list.err < 0) return d.err < 0 ? d.err : it.list.err;
  log_info("replicate", "deleted the records of keys that replication no longer needs: %zu", count);
  return 0;
}

_waits_ int rows_collect(struct object_layer *o,
                         bool (*is_garbage)(void *arg, const struct id128 *set), void *arg) {
  char after[ROWS_PREFIX_BYTES + 1] = "";
  for (;;) {
    _cleanup_(iter_free) struct iter it = {o, .set = &row_docs, .after = slice_str(after),
                                           .page_items = 1};
    const struct object_list_item *first = iter_next_object(&it);
    struct id128 set;
    if (!first) return it.err;
    if (hex_decode(slice_of(first->key.data, MIN(first->key.len, ID128_HEX_LEN)), set.bytes,
                   sizeof set) < 0)
      return ERR_CORRUPT;
    const int err = is_garbage(arg, &set) ? set_delete(o, &set) : 0;
    if (err < 0) return err;
    memcpy(after, first->key.data, ID128_HEX_LEN);
    after[ID128_HEX_LEN] = '/' + 1; /* This sorts after all rows of the set. */
  }
}

/* ---- interrupted uploads ---- */

struct id128 upload_notes_set(const struct record *record) {
  struct id128 set = record->failed.rows;
  set.bytes[0] ^= 1;
  return set;
}

static _waits_ bool notes_put(struct copy_uploads *hooks, struct slice key, struct slice note) {
  struct upload_notes *n = container_of(hooks, struct upload_notes, hooks);
  const struct id128 set = upload_notes_set(n->record);
  key_filter_add(&n->filter, key);
  return rows_write(n->o, &set, key, note, nullptr) == 0;
}

static _waits_ void notes_list(struct upload_notes *n) {
  _cleanup_(rows_iter_free) struct rows_iter it = {n->o, upload_notes_set(n->record)};
  n->listed = true;
  n->listers++;
  for (struct slice key; rows_next(&it, &key);) key_filter_add(&n->filter, key);
  n->listers--;
  n->listed &= it.list.err == 0;
}

/* The deletion is conditional, so only one host gets a note. */
static _waits_ void notes_take(struct copy_uploads *hooks, struct slice key, bool cheaply,
                               struct byte_writer *note) {
  struct upload_notes *n = container_of(hooks, struct upload_notes, hooks);
  struct object_layer *o = n->o;
  const struct id128 set = upload_notes_set(n->record);
  _cleanup_(doc_copy_free) struct doc_copy row = {0};
  if (cheaply && !n->listed) notes_list(n);
  if (cheaply && !n->listers && !key_filter_may_have(&n->filter, key)) return;
  if (rows_read(o, &set, key, &row) == 0 &&
      rows_write(o, &set, key, (struct slice){0}, row.etag) == 0)
    put_bytes(note, row.text);
}

struct upload_notes upload_notes_of(struct object_layer *o, const struct record *record) {
  return (struct upload_notes){{notes_put, notes_take}, o, record};
}
