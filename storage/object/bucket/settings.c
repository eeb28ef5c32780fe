/* settings.c: see settings.h.
 *
 *   read the register -> read its document -> edit -> put the new document
 *        -> CAS the register -> wait until no gateway believes the old one -> remove the old one
 *
 * A change that lost the race removes what it wrote and begins again. */
#include "storage/object/bucket/settings.h"

#include "storage/object/bucket/change.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/memory_io.h"
#include "storage/protocol/instance.h"

const struct id128 bucket_settings_set = {
    {'k', 'o', 'f', 'n', ' ', 'b', 'u', 'c', 'k', 'e', 't', ' ', 'c', 'o', 'n', 'f'}};

/* Most buckets keep the document with which they were created. Its ids begin alike, so it is never
 * read, and its loss stops no request. It is stored for `kofn rescue` and the previous release. */
#define USUAL_DOCUMENT SLICE_LIT("{\"ownershipControls\":\"BucketOwnerEnforced\"}")
static const uint8_t usual_prefix[] = {0x9d, 0x1c, 0x5e, 0xa7, 0x30, 0xf2, 0x6b};

/* ---- reading ---- */

struct settings_read {
  struct object_layer *o;
  bucket_settings_cb cb;
  void *arg;
  struct id128 settings;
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
  struct bucket_info bucket = bucket_of_set(&bucket_settings_set);
  char key[ID128_HEX_LEN + 1];
  if (memcmp(r->settings.bytes, usual_prefix, sizeof usual_prefix) == 0) {
    put_bytes(&r->sink.bytes, USUAL_DOCUMENT);
    settings_read_report(r, r->sink.bytes.failed ? -ENOMEM : 0);
    return;
  }
  id128_hex(&r->settings, key);
  int err = object_get_start(r->o, &bucket, slice_str(key), true, &settings_get_ops, r, nullptr);
  if (err < 0) settings_read_report(r, ERR_SLOW_DOWN);
}

void bucket_settings_read(struct object_layer *o, const struct id128 *settings,
                          bucket_settings_cb cb, void *arg) {
  struct settings_read *r = calloc(1, sizeof *r);
  if (!r) {
    cb(arg, -ENOMEM, (struct slice){nullptr, 0}); /* the one answer that cannot wait */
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
  struct bucket_info bucket = bucket_of_set(&bucket_settings_set);
  char key[ID128_HEX_LEN + 1];
  if (id128_is_zero(settings)) return;
  id128_hex(settings, key);
  struct object_put_args args = {.bucket = &bucket, .key = slice_str(key), .kind = ROW_TOMB};
  /* A failure is harmless, because no register names the document. */
  (void)!object_put_start(o, &args, settings_forgotten, o, nullptr);
}

/* ---- changing ---- */

struct settings_change {
  struct bucket_change change;
  bucket_settings_edit edit;
  struct bucket_info asked; /* the bucket as the caller has seen it */
  enum dialect dialect;     /* that the bucket is to have */
  struct id128 written;     /* our document; zero: none */
};

/* Removes our document, unless a swap with an unknown outcome may still make it the bucket's. */
static void settings_drop(struct settings_change *s) {
  if (!s->change.unknown) bucket_settings_forget(s->change.o, &s->written);
  s->written = (struct id128){{0}};
}

static void settings_copied(void *wait, int err, struct slice document) {
  struct byte_writer *copy = ((struct fiber_wait *)wait)->result;
  if (err == 0) put_bytes(copy, document);
  fiber_done(wait, copy->failed ? -ENOMEM : err);
}

_waits_ int bucket_settings_store(struct object_layer *o, struct slice document, struct id128 *id) {
  struct bucket_info bucket = bucket_of_set(&bucket_settings_set);
  struct memory_body body;
  struct fiber_wait wait = FIBER_WAIT(&(struct object_put_result){0});
  char key[ID128_HEX_LEN + 1];
  env_random(o->env, id->bytes, sizeof id->bytes);
  if (slice_eq(document, USUAL_DOCUMENT)) memcpy(id->bytes, usual_prefix, sizeof usual_prefix);
  id128_hex(id, key);
  memory_body_init(&body, o->env, document);
  struct object_put_args args = {
      .bucket = &bucket, .key = slice_str(key), .kind = ROW_PUT, .body = &body.body};
  if (object_put_start(o, &args, bucket_put_done, &wait, nullptr) < 0) return ERR_SLOW_DOWN;
  const int err = fiber_await(&wait, 0);
  return err == ERR_UNKNOWN_OUTCOME ? ERR_UNAVAILABLE : err;
}

static _waits_ int settings_replace(struct settings_change *s, struct slice old) {
  struct bucket_change *c = &s->change;
  struct bucket_info *bucket = &c->row.info;
  const struct id128 old_id = bucket->settings;
  _cleanup_(byte_writer_free) struct byte_writer bytes = {.max = BUCKET_SETTINGS_BYTES_MAX};
  int result = s->edit(c->arg, old, &bytes);
  if (result < 0) return result;
  if (bytes.failed) return ERR_TOO_LARGE;
  const struct slice document = slice_of(bytes.data, bytes.len);
  const bool stays_empty =
      !document.len && id128_is_zero(&old_id) && s->asked.dialect == s->dialect;
  /* Gateways cache a parsed document by its id, so another dialect needs another id. */
  if (stays_empty || (document.len && slice_eq(document, old) && bucket->dialect == s->dialect)) {
    bucket_change_await_caches(c); /* Another request may have stored it a moment ago. */
    return 0;
  }
  result = document.len ? bucket_settings_store(c->o, document, &s->written) : 0;
  bucket->settings = s->written;
  bucket->dialect = s->dialect;
  if (result == 0) result = bucket_change_swap(c, ROW_PUT);
  if (result != 0) return result == -ENOMEM ? ERR_SLOW_DOWN : result;
  bucket_change_await_caches(c);
  bucket_settings_forget(c->o, &old_id);
  return 0;
}

static _waits_ int settings_attempt(struct bucket_change *c) {
  struct settings_change *s = container_of(c, struct settings_change, change);
  const struct bucket_info *bucket = &c->row.info;
  int err = bucket_row_read(c->o, s->asked.name, &c->row);
  if (err < 0) return err;
  if (!bucket_is_same(&bucket->uuid, &s->asked.uuid)) return ERR_NO_SUCH_BUCKET;
  if (bucket->state != BUCKET_ACTIVE) return ERR_BUCKET_DELETING;
  /* The caller has checked its change against a dialect that the bucket no longer has. */
  if (bucket->dialect != s->asked.dialect && bucket->dialect != s->dialect) return ERR_CONFLICT;
  if (c->unknown && id128_eq(&bucket->settings, &s->written) && !id128_is_zero(&s->written)) {
    bucket_change_await_caches(c); /* The swap whose answer was lost has taken effect. */
    return 0;
  }
  settings_drop(s);
  if (id128_is_zero(&bucket->settings)) return settings_replace(s, (struct slice){0});

  _cleanup_(byte_writer_free) struct byte_writer old = {.max = BUCKET_SETTINGS_BYTES_MAX};
  struct fiber_wait wait = FIBER_WAIT(&old);
  bucket_settings_read(c->o, &bucket->settings, settings_copied, &wait);
  err = fiber_await(&wait, 0);
  if (err == ERR_NO_SUCH_KEY) return BUCKET_AGAIN; /* It was replaced between the two reads. */
  return err < 0 ? err : settings_replace(s, slice_of(old.data, old.len));
}

static _waits_ int settings_run(struct bucket_change *c) {
  struct settings_change *s = container_of(c, struct settings_change, change);
  const int err = bucket_change_retry(c, BUCKET_CHANGE_TRIES, settings_attempt);
  bucket_cache_changed(c->o, slice_str(s->asked.name));
  if (err < 0) settings_drop(s);
  return err < 0 && c->unknown ? ERR_UNKNOWN_OUTCOME : err;
}

void bucket_settings_change_dialect(struct object_layer *o, const struct bucket_info *bucket,
                                    enum dialect dialect, bucket_settings_edit edit, bucket_cb cb,
                                    void *arg) {
  struct settings_change s = {{o, cb, arg}, edit, *bucket, dialect};
  bucket_change_start(&s.change, sizeof s, settings_run);
}

void bucket_settings_change(struct object_layer *o, const struct bucket_info *bucket,
                            bucket_settings_edit edit, bucket_cb cb, void *arg) {
  bucket_settings_change_dialect(o, bucket, bucket->dialect, edit, cb, arg);
}
