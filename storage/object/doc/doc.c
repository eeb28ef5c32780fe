/* doc.c: see doc.h. */
#include "storage/object/doc/doc.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/memory_io.h"

const struct id128 doc_layout_set = {
    {'k', 'o', 'f', 'n', ' ', 's', 'l', 'o', 't', ' ', 'l', 'a', 'y', 'o', 'u', 't'}};

static size_t doc_bytes_max(const struct id128 *set) {
  return id128_eq(set, &doc_layout_set) ? PLACEMENT_BYTES_MAX : DOC_BYTES_MAX;
}

/* ---- reading ---- */

struct doc_read {
  struct object_layer *o;
  doc_read_cb cb;
  void *arg;
  struct memory_sink sink;
  char etag[ETAG_BYTES_MAX + 1];
  uint64_t size, size_max;
  uint64_t *written_ms; /* may be NULL */
};

static void read_report(struct doc_read *r, int err) {
  struct slice none = {nullptr, 0}, text = slice_of(r->sink.bytes.data, r->sink.bytes.len);
  r->o->running--;
  r->cb(r->arg, err, err < 0 ? none : text, r->etag);
  if (text.data) explicit_bzero(r->sink.bytes.data, text.len); /* it may hold a secret */
  byte_writer_free(&r->sink.bytes);
  free(r);
}

static void read_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct doc_read *r = arg;
  if (err < 0) {
    read_report(r, err);
    return;
  }
  bool fits = row->size > 0 && row->size <= r->size_max && row->etag.len <= ETAG_BYTES_MAX;
  r->size = row->size;
  if (r->written_ms) *r->written_ms = row->mtime_ms;
  if (!fits) {
    object_get_close(get);
    read_report(r, ERR_TOO_LARGE);
    return;
  }
  /* The buffer is allocated in one piece, because growing it would leave copies of secrets in freed
   * memory. */
  memory_sink_init(&r->sink, r->o->env, (size_t)row->size);
  byte_writer_reserve(&r->sink.bytes, (size_t)row->size);
  if (row->etag.len) memcpy(r->etag, row->etag.data, row->etag.len);
  object_get_read(get, 0, row->size, &r->sink.sink);
}

static void read_done(void *arg, int err, bool sent_any) {
  struct doc_read *r = arg;
  (void)sent_any;
  read_report(r, err == 0 && r->sink.bytes.len != r->size ? ERR_CORRUPT : err);
}

static const struct object_get_ops read_ops = {read_found, read_done};

int doc_read_dated_start(struct object_layer *o, const struct id128 *set, struct slice key,
                         doc_read_cb cb, void *arg, uint64_t *ret_written_ms) {
  struct bucket_info bucket = bucket_of_set(set);
  struct doc_read *r = calloc(1, sizeof *r);
  if (!r) return -ENOMEM;
  r->o = o;
  r->size_max = doc_bytes_max(set);
  r->written_ms = ret_written_ms;
  r->cb = cb;
  r->arg = arg;
  o->running++;
  int err = object_get_start(o, &bucket, key, true, &read_ops, r, nullptr);
  if (err == 0) return 0;
  o->running--;
  free(r);
  return err;
}

int doc_read_start(struct object_layer *o, const struct id128 *set, struct slice key,
                   doc_read_cb cb, void *arg) {
  return doc_read_dated_start(o, set, key, cb, arg, nullptr);
}

/* ---- writing ---- */

struct doc_write {
  struct object_layer *o;
  doc_write_cb cb;
  void *arg;
  struct memory_body body;
  size_t len;
  char etag[ID128_HEX_LEN + 1], if_match[ETAG_BYTES_MAX + 1];
  uint8_t text[] _counted_by_(len);
};

static void write_free(struct doc_write *w) {
  explicit_bzero(w->text, w->len);
  w->o->running--;
  free(w);
}

static void write_done(void *arg, const struct object_put_result *result) {
  struct doc_write *w = arg;
  w->cb(w->arg, result->err);
  write_free(w);
}

int doc_write_noted_start(struct object_layer *o, const struct id128 *set, struct slice key,
                          struct slice text, const char *if_match, struct slice note,
                          doc_write_cb cb, void *arg) {
  struct bucket_info bucket = bucket_of_set(set);
  struct id128 unique;
  if (text.len > doc_bytes_max(set) || key.len == 0 || key.len > KEY_BYTES_MAX)
    return ERR_TOO_LARGE;
  struct doc_write *w = calloc(1, sizeof *w + text.len);
  if (!w) return -ENOMEM;
  env_random(o->env, unique.bytes, sizeof unique.bytes);
  id128_hex(&unique, w->etag);
  w->o = o;
  w->cb = cb;
  w->arg = arg;
  w->len = text.len;
  if (text.len) memcpy(w->text, text.data, text.len);
  memory_body_init(&w->body, o->env, slice_of(w->text, text.len));
  o->running++;
  struct object_put_args args = {.bucket = &bucket, .key = key, .note = note};
  if (text.data) {
    args.kind = ROW_PUT;
    args.body = &w->body.body;
    args.etag = slice_str(w->etag);
  } else {
    args.kind = ROW_TOMB;
  }
  if (if_match) {
    snprintf(w->if_match, sizeof w->if_match, "%s", if_match);
    args.conditions.if_match = slice_str(w->if_match);
  } else {
    args.conditions.if_none_match_any = true;
  }
  int err = object_put_start(o, &args, write_done, w, nullptr);
  if (err < 0) write_free(w);
  return err;
}

int doc_write_start(struct object_layer *o, const struct id128 *set, struct slice key,
                    struct slice text, const char *if_match, doc_write_cb cb, void *arg) {
  return doc_write_noted_start(o, set, key, text, if_match, (struct slice){0}, cb, arg);
}

int doc_list_start(struct object_layer *o, const struct id128 *set, struct slice prefix,
                   struct slice from, unsigned limit, object_list_cb cb, void *arg,
                   struct object_list **ret_list) {
  struct bucket_info bucket = bucket_of_set(set);
  struct object_list_args args = {
      .bucket = &bucket, .prefix = prefix, .from = from, .limit = limit};
  return object_list_start(o, &args, cb, arg, ret_list);
}
