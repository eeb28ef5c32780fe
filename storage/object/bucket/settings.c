/* settings.c: see settings.h.
 *
 *   read the register -> read its document -> edit -> put the new document
 *        -> CAS the register -> wait until no gateway believes the old one -> remove the old one
 *
 * A change that lost the race removes what it wrote and begins again. */
#include "storage/object/bucket/settings.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/bucket/row.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/memory_io.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/instance.h"

#define SETTINGS_CHANGE_TRIES 6
#define SETTINGS_BACKOFF_MS 40

const struct id128 bucket_settings_set = {
    {'k', 'o', 'f', 'n', ' ', 'b', 'u', 'c', 'k', 'e', 't', ' ', 'c', 'o', 'n', 'f'}};

static struct bucket_info settings_bucket(void) {
  struct bucket_info info = bucket_system();
  info.uuid = bucket_settings_set;
  return info;
}

/* ---- reading ---- */

struct settings_read {
  struct object_layer *o;
  bucket_settings_cb cb;
  void *arg;
  struct id128 settings;
  struct object_get *get;
  struct memory_sink sink;
  struct env_timer soon;
};

static void settings_read_report(struct settings_read *r, int err) {
  r->o->running--;
  r->cb(r->arg, err, slice_of(r->sink.bytes.data, err == 0 ? r->sink.bytes.len : 0));
  byte_writer_free(&r->sink.bytes);
  free(r);
}

static void settings_read_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct settings_read *r = arg;
  if (err < 0) {
    settings_read_report(r, err);
    return;
  }
  if (row->size == 0 || row->size > BUCKET_SETTINGS_BYTES_MAX) {
    object_get_close(get);
    settings_read_report(r, ERR_CORRUPT);
    return;
  }
  object_get_read(get, 0, row->size, &r->sink.sink);
}

static void settings_read_done(void *arg, int err, bool sent_any) {
  settings_read_report(arg, err);
}

static const struct object_get_ops settings_get_ops = {settings_read_found, settings_read_done};

static void settings_read_begin(struct env_timer *timer) {
  struct settings_read *r = container_of(timer, struct settings_read, soon);
  struct bucket_info bucket = settings_bucket();
  char key[ID128_HEX_LEN + 1];
  id128_hex(&r->settings, key);
  int err = object_get_start(r->o, &bucket, slice_str(key), true, &settings_get_ops, r, &r->get);
  if (err < 0) settings_read_report(r, ERR_SLOW_DOWN);
}

void bucket_settings_read(struct object_layer *o, const struct id128 *settings,
                          bucket_settings_cb cb, void *arg) {
  struct settings_read *r = calloc(1, sizeof *r);
  if (!r) {
    cb(arg, -ENOMEM, (struct slice){NULL, 0}); /* the one answer that cannot wait */
    return;
  }
  r->o = o;
  r->settings = *settings;
  r->cb = cb;
  r->arg = arg;
  memory_sink_init(&r->sink, o->env, BUCKET_SETTINGS_BYTES_MAX);
  r->soon.fire = settings_read_begin;
  o->running++;
  env_timer_start(o->env, &r->soon, 0);
}

/* ---- removing ---- */

static void settings_forgotten(void *arg, const struct object_put_result *result) {}

void bucket_settings_forget(struct object_layer *o, const struct id128 *settings) {
  struct bucket_info bucket = settings_bucket();
  struct object_put *put;
  char key[ID128_HEX_LEN + 1];
  if (id128_is_zero(settings)) return;
  id128_hex(settings, key);
  struct object_put_args args = {.bucket = &bucket, .key = slice_str(key), .kind = ROW_TOMB};
  /* A failure is harmless, because no register names the document. */
  (void)!object_put_start(o, &args, settings_forgotten, o, &put);
}

/* ---- changing ---- */

struct settings_change {
  struct object_layer *o;
  bucket_settings_edit edit;
  bucket_cb cb;
  void *arg;
  struct bucket_info bucket; /* as it was asked for */
  enum dialect dialect;      /* that the bucket is to have */
  struct bucket_row old;     /* the register as it is */
  struct id128 settings;     /* what we have written; zero: nothing */
  struct bucket_write write;
  struct key_read *read;
  struct byte_writer bytes; /* the new document */
  struct memory_body body;  /* of it, for the put */
  struct env_timer soon;
  unsigned tries;
  bool unknown; /* the swap may still take effect */
  int err;      /* what `soon` reports */
};

static void change_free(struct settings_change *c) {
  byte_writer_free(&c->bytes);
  free(c);
}

/* Removes our document, unless a swap with an unknown outcome may still make it the bucket's. */
static void change_drop(struct settings_change *c) {
  if (!c->unknown) bucket_settings_forget(c->o, &c->settings);
  c->settings = (struct id128){{0}};
}

static void change_report(struct settings_change *c, int err) {
  bucket_cache_changed(c->o->buckets, slice_str(c->bucket.name));
  if (err < 0 && c->unknown) err = ERR_UNKNOWN_OUTCOME;
  if (err < 0) change_drop(c);
  c->o->running--;
  c->cb(c->arg, err, err == 0 ? &c->write.row.info : NULL);
  change_free(c);
}

static void change_look(struct settings_change *c);

static void change_rested(struct env_timer *timer) {
  struct settings_change *c = container_of(timer, struct settings_change, soon);
  bucket_settings_forget(c->o, &c->old.info.settings);
  change_report(c, 0);
}

static void change_made(struct settings_change *c) {
  bucket_cache_changed(c->o->buckets, slice_str(c->bucket.name));
  c->soon.fire = change_rested;
  env_timer_start(c->o->env, &c->soon, BUCKET_CACHE_FRESH_MS);
}

static void change_swapped(void *arg, const struct object_put_result *result) {
  struct settings_change *c = arg;
  c->unknown = c->unknown || result->err == ERR_UNKNOWN_OUTCOME;
  if (result->err == 0)
    change_made(c);
  else if (result->err == ERR_PRECONDITION || result->err == ERR_CONFLICT ||
           result->err == ERR_NO_SUCH_KEY || result->err == ERR_UNKNOWN_OUTCOME)
    change_look(c);
  else
    change_report(c, result->err);
}

static void change_swap(struct settings_change *c) {
  c->write.row = c->old;
  c->write.row.info.settings = c->settings;
  c->write.row.info.dialect = c->dialect;
  int err = bucket_write_start(c->o, &c->write, ROW_PUT, c->old.etag, change_swapped, c);
  if (err < 0) change_report(c, ERR_SLOW_DOWN);
}

static void change_stored(void *arg, const struct object_put_result *result) {
  struct settings_change *c = arg;
  if (result->err < 0)
    change_report(c, result->err == ERR_UNKNOWN_OUTCOME ? ERR_UNAVAILABLE : result->err);
  else
    change_swap(c);
}

static void change_store(struct settings_change *c) {
  struct bucket_info bucket = settings_bucket();
  struct object_put *put;
  char key[ID128_HEX_LEN + 1];
  env_random(c->o->env, c->settings.bytes, sizeof c->settings.bytes);
  id128_hex(&c->settings, key);
  memory_body_init(&c->body, c->o->env, slice_of(c->bytes.data, c->bytes.len));
  struct object_put_args args = {
      .bucket = &bucket, .key = slice_str(key), .kind = ROW_PUT, .body = &c->body.body};
  if (object_put_start(c->o, &args, change_stored, c, &put) < 0) change_report(c, ERR_SLOW_DOWN);
}

/* Ends a change from no document to no document. */
static void change_unchanged(struct settings_change *c) {
  c->write.row = c->old;
  change_report(c, 0);
}

/* Ends a change whose result is already stored. Another request may have stored it a moment ago, so
 * this answer waits for the caches too. */
static void change_is_made(struct settings_change *c) {
  c->write.row = c->old;
  c->old.info.settings = (struct id128){{0}}; /* it stays */
  change_made(c);
}

static void change_edit(struct settings_change *c, struct slice document) {
  byte_writer_free(&c->bytes);
  c->bytes = (struct byte_writer){.max = BUCKET_SETTINGS_BYTES_MAX};
  int err = c->edit(c->arg, document, &c->bytes);
  if (err == 0 && c->bytes.failed) err = ERR_TOO_LARGE;
  /* Gateways cache a parsed document by its id, so another dialect needs another id. */
  const bool same_dialect = c->old.info.dialect == c->dialect;
  if (err < 0)
    change_report(c, err);
  else if (same_dialect && c->bytes.len > 0 &&
           slice_eq(document, slice_of(c->bytes.data, c->bytes.len)))
    change_is_made(c);
  else if (c->bytes.len > 0)
    change_store(c);
  else if (c->bucket.dialect == c->dialect && id128_is_zero(&c->old.info.settings))
    change_unchanged(c);
  else
    change_swap(c);
}

static void change_document(void *arg, int err, struct slice document) {
  struct settings_change *c = arg;
  if (err == ERR_NO_SUCH_KEY)
    change_look(c); /* replaced between the two reads */
  else if (err < 0)
    change_report(c, err);
  else
    change_edit(c, document);
}

static void change_read(void *arg, int err, const struct row *row) {
  struct settings_change *c = arg;
  c->read = NULL;
  if (err == 0) err = bucket_row_parse(c->o, slice_str(c->bucket.name), row, &c->old);
  if (err == 0 && !bucket_is_same(&c->old.info.uuid, &c->bucket.uuid)) err = ERR_NO_SUCH_KEY;
  if (err == 0 && c->old.info.state != BUCKET_ACTIVE) err = ERR_BUCKET_DELETING;
  /* The caller has checked its change against a dialect that the bucket no longer has. */
  if (err == 0 && c->old.info.dialect != c->bucket.dialect && c->old.info.dialect != c->dialect)
    err = ERR_CONFLICT;
  if (err < 0) {
    change_report(c, err == ERR_NO_SUCH_KEY ? ERR_NO_SUCH_BUCKET : err);
    return;
  }
  if (c->unknown && id128_eq(&c->old.info.settings, &c->settings) && !id128_is_zero(&c->settings)) {
    change_is_made(c); /* the swap whose answer was lost has taken effect */
    return;
  }
  change_drop(c);
  if (id128_is_zero(&c->old.info.settings))
    change_edit(c, (struct slice){NULL, 0});
  else
    bucket_settings_read(c->o, &c->old.info.settings, change_document, c);
}

static void change_soon(struct env_timer *timer) {
  struct settings_change *c = container_of(timer, struct settings_change, soon);
  int err = c->err;
  if (err == 0)
    err = key_read_start(c->o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(c->bucket.name),
                         change_read, c, &c->read);
  if (err < 0) change_report(c, err);
}

/* Reads the register after a random delay, which separates racing gateways. */
static void change_look(struct settings_change *c) {
  uint64_t delay_ms = 0;
  if (c->tries > 0) env_random(c->o->env, &delay_ms, sizeof delay_ms);
  if (c->tries++ == SETTINGS_CHANGE_TRIES) c->err = ERR_CONFLICT;
  c->soon.fire = change_soon;
  env_timer_start(c->o->env, &c->soon, delay_ms % SETTINGS_BACKOFF_MS);
}

void bucket_settings_change_dialect(struct object_layer *o, const struct bucket_info *bucket,
                                    enum dialect dialect, bucket_settings_edit edit, bucket_cb cb,
                                    void *arg) {
  struct settings_change *c = calloc(1, sizeof *c);
  if (!c) {
    cb(arg, -ENOMEM, NULL);
    return;
  }
  c->o = o;
  c->bucket = *bucket;
  c->dialect = dialect;
  if (dialect != bucket->dialect && object_layer_level(o) < LEVEL_DIALECTS) c->err = ERR_REFUSED;
  c->edit = edit;
  c->cb = cb;
  c->arg = arg;
  o->running++;
  change_look(c);
}

void bucket_settings_change(struct object_layer *o, const struct bucket_info *bucket,
                            bucket_settings_edit edit, bucket_cb cb, void *arg) {
  bucket_settings_change_dialect(o, bucket, bucket->dialect, edit, cb, arg);
}
