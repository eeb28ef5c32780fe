/* versioning.c: enabling and suspending the versioning of a bucket.
 *
 *   read the register -> compare-and-swap -> rest until no gateway believes the old state -> answer
 *
 * A gateway writes by what it believes of the bucket, for a second at most. Until the answer a PUT
 * may thus still be written the old way; after it none is, so that a client that has enabled
 * versioning never loses a version that it wrote afterwards. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/bucket/row.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/quorum/key_read.h"

#define VERSIONING_TRIES 6
#define VERSIONING_BACKOFF_MS 40

struct versioning_change {
  struct object_layer *o;
  char name[BUCKET_NAME_BYTES_MAX + 1];
  enum bucket_versioning to;
  bool has_settings;
  struct id128 settings; /* the document that allows it */
  bucket_cb cb;
  void *arg;
  unsigned tries;
  bool unknown; /* a write of ours may still take effect */
  int err;
  struct env_timer soon;
  struct key_read *read;
  struct bucket_write write;
};

static void change_report(struct versioning_change *c, int err) {
  if (err == ERR_UNAVAILABLE && c->unknown) err = ERR_UNKNOWN_OUTCOME;
  bucket_cache_changed(c->o->buckets, slice_str(c->name));
  c->o->running--;
  c->cb(c->arg, err, err == 0 ? &c->write.row.info : NULL);
  free(c);
}

static void change_rested(struct env_timer *timer) {
  change_report(container_of(timer, struct versioning_change, soon), 0);
}

static void change_rest(struct versioning_change *c) {
  bucket_cache_changed(c->o->buckets, slice_str(c->name));
  c->soon.fire = change_rested;
  env_timer_start(c->o->env, &c->soon, BUCKET_CACHE_FRESH_MS);
}

static void change_look(struct versioning_change *c);

static void change_written(void *arg, const struct object_put_result *result) {
  struct versioning_change *c = arg;
  c->unknown = c->unknown || result->err == ERR_UNKNOWN_OUTCOME;
  if (result->err == 0)
    change_rest(c);
  else if (result->err == ERR_PRECONDITION || result->err == ERR_CONFLICT ||
           result->err == ERR_UNKNOWN_OUTCOME || result->err == ERR_NO_SUCH_KEY)
    change_look(c); /* the register tells what became of it */
  else
    change_report(c, result->err);
}

static void change_read(void *arg, int err, const struct row *row) {
  struct versioning_change *c = arg;
  struct bucket_row found;
  if (err == 0) err = bucket_row_parse(c->o, slice_str(c->name), row, &found);
  if (err == 0 && found.info.state != BUCKET_ACTIVE) err = ERR_BUCKET_DELETING;
  if (err == 0 && c->has_settings && !id128_eq(&found.info.settings, &c->settings))
    err = ERR_CONFLICT;
  if (err != 0) {
    change_report(c, err == ERR_NO_SUCH_KEY ? ERR_NO_SUCH_BUCKET : err);
    return;
  }
  bool is_so = found.info.versioning == c->to;
  c->write.row = found;
  c->write.row.info.versioning = c->to;
  if (is_so) { /* Another gateway or our own lost write may have set it a moment ago. */
    change_rest(c);
    return;
  }
  err = bucket_write_start(c->o, &c->write, ROW_PUT, found.etag, change_written, c);
  if (err < 0) change_report(c, err);
}

static void change_soon(struct env_timer *timer) {
  struct versioning_change *c = container_of(timer, struct versioning_change, soon);
  int err = c->err;
  if (err == 0)
    err = key_read_start(c->o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(c->name),
                         change_read, c, &c->read);
  if (err < 0) change_report(c, err);
}

/* Reads the register after a random delay, which separates racing gateways and keeps the callback
 * out of the starting call. */
static void change_look(struct versioning_change *c) {
  uint64_t delay_ms = 0;
  if (c->tries > 0) env_random(c->o->env, &delay_ms, sizeof delay_ms);
  if (c->err == 0 && c->tries++ == VERSIONING_TRIES) c->err = ERR_CONFLICT;
  env_timer_start(c->o->env, &c->soon, delay_ms % VERSIONING_BACKOFF_MS);
}

void bucket_set_versioning(struct object_layer *o, struct slice name,
                           enum bucket_versioning versioning, const struct id128 *settings,
                           bucket_cb cb, void *arg) {
  struct versioning_change *c = calloc(1, sizeof *c);
  if (!c) {
    cb(arg, -ENOMEM, NULL); /* the one answer that cannot wait */
    return;
  }
  c->o = o;
  c->to = versioning;
  c->has_settings = settings != NULL;
  if (settings) c->settings = *settings;
  c->cb = cb;
  c->arg = arg;
  c->soon.fire = change_soon;
  c->err = bucket_name_fits(name) ? 0 : ERR_NO_SUCH_BUCKET;
  if (c->err == 0) bucket_name_copy(c->name, name);
  o->running++;
  change_look(c);
}
