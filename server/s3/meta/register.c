/* register.c: see register.h. */
#include "server/s3/meta/register.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/s3/history/history.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/settings_document.h"
#include "storage/object/doc/doc.h"
#include "storage/object/quorum/latch.h"
#include "storage/object/quorum/stamp.h"
#include "storage/protocol/upload_key.h"

bool s3_register_raced(int err) {
  return err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY || err == ERR_CONFLICT;
}

/* ---- attributes ---- */

int s3_register_parse(struct slice attrs, struct slice *ret_attrs) {
  const struct row said = {.attrs_raw = attrs};
  struct attr attr;
  size_t at = 0;
  while (row_attr(&said, &at, &attr)) continue;
  if (at != attrs.len) return ERR_CORRUPT;
  *ret_attrs = attrs;
  return 0;
}

void s3_register_set(struct slice attrs, struct slice name, struct slice value,
                     struct byte_writer *w) {
  const struct row said = {.attrs_raw = attrs};
  struct attr attr;
  size_t at = 0;
  while (row_attr(&said, &at, &attr))
    if (!slice_eq(attr.name, name)) s3_attr_put(w, attr.name, attr.value);
  s3_attr_put(w, name, value);
}

unsigned s3_register_overlay(const struct row *row, struct slice attrs, struct byte_writer *w) {
  const struct row said = {.attrs_raw = attrs};
  struct attr attr;
  unsigned count = 0;
  size_t at = 0;
  for (; row_attr(&said, &at, &attr); count += attr.value.len > 0)
    if (attr.value.len > 0) s3_attr_put(w, attr.name, attr.value);
  for (size_t own = 0; row_attr(row, &own, &attr);) {
    struct attr newer = {.name = {nullptr, 0}};
    bool replaced = false;
    for (at = 0; !replaced && row_attr(&said, &at, &newer);)
      replaced = slice_eq(newer.name, attr.name);
    if (replaced) continue;
    s3_attr_put(w, attr.name, attr.value);
    count++;
  }
  return count;
}

struct slice s3_register_get(const struct s3_register *r, const char *name) {
  return s3_attr_find(r->attrs, name);
}

/* ---- find and change ---- */

struct register_find {
  s3_register_cb cb;
  void *arg;
  uint64_t written_ms;
};

static void register_read(void *arg, int err, struct slice text, const char *etag) {
  struct register_find f = *(struct register_find *)arg;
  struct s3_register r = {.etag = "", .written_ms = f.written_ms};
  free(arg);
  if (err == 0) {
    snprintf(r.etag, sizeof r.etag, "%s", etag);
    err = s3_register_parse(text, &r.attrs);
  } else if (err == ERR_NO_SUCH_KEY) {
    err = 0; /* nothing was said */
  }
  f.cb(f.arg, err, &r);
}

int s3_register_find(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                     const struct id128 *op_id, s3_register_cb cb, void *arg) {
  uint8_t name[KEY_BYTES_MAX];
  struct id128 set = version_registers_of(&bucket->uuid);
  size_t len = upload_key(key, op_id, name);
  struct register_find *f = malloc(sizeof *f);
  if (!f) return -ENOMEM;
  *f = (struct register_find){cb, arg};
  int err = doc_read_dated_start(o, &set, slice_of(name, len), register_read, f, &f->written_ms);
  if (err < 0) free(f);
  return err;
}

/* A change that a consumer wants first takes its place among the writes of the object's key. */
struct register_write {
  struct object_layer *o;
  struct id128 set;
  uint8_t at[KEY_BYTES_MAX];
  size_t at_len;
  char etag[ETAG_BYTES_MAX + 1];
  struct latch *latch;
  struct byte_writer text;
  struct byte_writer note;
  void (*cb)(void *arg, int err);
  void *arg;
};

static void write_free(struct register_write *w) {
  byte_writer_free(&w->text);
  byte_writer_free(&w->note);
  free(w);
}

static int write_start(const struct register_write *w) {
  return doc_write_noted_start(w->o, &w->set, slice_of(w->at, w->at_len),
                               slice_of(w->text.data, w->text.len), w->etag[0] ? w->etag : nullptr,
                               slice_of(w->note.data, w->note.len), w->cb, w->arg);
}

static void write_stamped(void *arg, int err, const struct id128 *stamp) {
  struct register_write *w = arg;
  latch_set_tentative(w->latch, true); /* The write may need a buffer that a waiter has. */
  if (err == 0) {
    feed_note_stamp(w->note.data, stamp);
    err = write_start(w);
  }
  if (err < 0) w->cb(w->arg, err);
  write_free(w);
}

int s3_register_change(struct s3_change change, enum feed_kind kind,
                       const struct object_version *version, const struct s3_register *was,
                       const char *name, struct slice value, void (*cb)(void *arg, int err),
                       void *arg) {
  struct slice note = {0};
  struct register_write *w = malloc(sizeof *w);
  if (!w) return -ENOMEM;
  *w = (struct register_write){.o = change.s3->objects,
                               .set = version_registers_of(&change.bucket->uuid),
                               .latch = change.latch,
                               .text.max = DOC_BYTES_MAX,
                               .cb = cb,
                               .arg = arg};
  w->at_len = upload_key(change.key, &version->op_id, w->at);
  memcpy(w->etag, was->etag, sizeof w->etag);
  if (s3_keeps_history(change.bucket, change.settings))
    s3_journal_set(was->attrs, name, value, env_date_ms(w->o->env), &w->text);
  else
    s3_register_set(was->attrs, slice_str(name), value, &w->text);
  change.version = version;
  change.in_register = true;
  int err = w->text.failed ? -ENOMEM : s3_change_note(&change, kind, &w->note, &note);
  if (err == 0 && note.len > 0)
    err = object_stamp_start(w->o, change.bucket, slice_of(w->at, change.key.len), change.latch,
                             write_stamped, w);
  else if (err == 0)
    err = write_start(w);
  if (err < 0 || note.len == 0) write_free(w);
  return err;
}

/* ---- the current attributes of a version ---- */

struct version_now {
  struct s3 *s3;
  struct bucket_info bucket;
  struct slice key;
  struct object_get *get;
  const struct row *row; /* until `get` is read or closed */
  s3_version_known known;
  void *arg;
  uint64_t at_ms; /* of the source's tags and lock; 0: the version's own */
};

static void now_end(struct version_now *n, int err) {
  struct version_now v = *n;
  free(n);
  if (err < 0) {
    object_get_close(v.get);
    v.known(v.arg, nullptr, err == -ENOMEM ? ERR_SLOW_DOWN : err, nullptr);
  } else {
    v.known(v.arg, v.get, 0, v.row);
  }
}

static void now_read(void *arg, int err, const struct s3_register *r) {
  struct version_now *n = arg;
  struct byte_writer w = {.max = DOC_BYTES_MAX + ROW_BYTES_MAX};
  _cleanup_(byte_writer_free) struct byte_writer past = {.max = DOC_BYTES_MAX};
  if (err == 0 && n->at_ms) err = s3_history_attrs_at(n->row, r->attrs, n->at_ms, &past);
  if (err == 0 && (r->etag[0] || n->at_ms)) {
    unsigned count =
        s3_register_overlay(n->row, n->at_ms ? slice_of(past.data, past.len) : r->attrs, &w);
    err = w.failed || past.failed
              ? -ENOMEM
              : object_get_set_attrs(n->get, slice_of(w.data, w.len), count, r->written_ms);
  }
  byte_writer_free(&w);
  now_end(n, err);
}

static void now_configured(void *arg, int err, struct s3_settings *settings) {
  struct version_now *n = arg;
  bool said = err == 0 && (settings->text[S3_SECTION_REGISTERS].data ||
                           (settings->lock.on && s3_lock_is_possible(n->row)));
  if (err == 0) s3_settings_unref(settings);
  if (said) err = s3_register_find(n->s3->objects, &n->bucket, n->key, &n->row->op_id, now_read, n);
  if (err < 0 || !said) now_end(n, err);
}

static void now_start(struct s3 *s3, const struct bucket_info *bucket, struct slice key,
                      struct object_get *get, const struct row *row, s3_version_known known,
                      void *arg, uint64_t at_ms) {
  struct version_now *n = malloc(sizeof *n);
  if (n) {
    *n = (struct version_now){s3, *bucket, key, get, row, known, arg, at_ms};
    s3_settings_get(s3, &n->bucket, now_configured, n);
  } else {
    object_get_close(get);
    known(arg, nullptr, ERR_SLOW_DOWN, nullptr);
  }
}

void s3_version_now(struct s3 *s3, const struct bucket_info *bucket, struct slice key,
                    struct object_get *get, int err, const struct row *row, s3_version_known known,
                    void *arg) {
  if (err < 0 || id128_is_zero(&bucket->settings))
    known(arg, get, err, row);
  else
    now_start(s3, bucket, key, get, row, known, arg, 0);
}

void s3_version_as_asked(struct s3_op *op, struct object_get *get, int err, const struct row *row,
                         s3_version_known known) {
  if (err < 0 || !op->import.at_ms || !s3_keeps_history(&op->bucket, op->settings))
    s3_version_now(op->s3, &op->bucket, op->key, get, err, row, known, op);
  else
    now_start(op->s3, &op->bucket, op->key, get, row, known, op, op->import.at_ms);
}

static void now_found(void *arg, struct object_get *get, int err, const struct row *row) {
  const struct version_now *n = arg;
  s3_version_now(n->s3, &n->bucket, n->key, get, err, row, await_head_done, n->arg);
}

_waits_ int await_version_now(struct s3 *s3, const struct bucket_info *bucket, struct slice key,
                              const struct object_version *version, struct object_head *ret_head) {
  static const struct object_get_ops ops = {.found = now_found};
  struct fiber_wait wait = FIBER_WAIT(ret_head);
  struct version_now n = {s3, *bucket, key, .arg = &wait};
  struct object_layer *o = s3->objects;
  object_head_free(ret_head);
  return fiber_await(
      &wait, version ? object_get_version_start(o, bucket, key, version, false, &ops, &n, &n.get)
                     : object_get_start(o, bucket, key, false, &ops, &n, &n.get));
}
