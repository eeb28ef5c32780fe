/* delete_objects.c: DeleteObjects: POST ?delete.
 *
 * Many keys are deleted at a time, so that they share the syncs of the drives. Each has its own
 * outcome, and the answer says them in the order of the request. Source: Amazon S3 API reference,
 * DeleteObjects. */
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "server/s3/authorize/may.h"
#include "server/s3/key/keys.h"
#include "server/s3/key/slashes.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/delete_list.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/op.h"
#include "server/s3/request/outcome.h"
#include "server/s3/request/slow_answer.h"

#define DELETE_AT_ONCE 256u    /* one batch of a drive */
#define DELETE_AT_ONCE_MIN 16u /* Each request may run so many, whatever the others do. */
#define NORMALISE_AT_ONCE 4    /* Each takes a fiber before authorization. */
/* With the COMMITs that follow them, so many calls leave room for others on a host's connection. */
#define DELETE_HOST_CALLS_MAX 96u

struct delete_op;
struct delete_slot {
  struct delete_op *d;
  unsigned item;
  uint32_t key_crc;
  struct object_version version;
  bool busy;
  bool bypass; /* may pass over governance */
};

struct delete_outcome {
  struct slice sent_key; /* if it may have been normalised; owned */
  bool marker;           /* one was made, or deleted */
  char marker_id[S3_VERSION_ID_BYTES];
};

struct delete_op {
  struct s3_op *op;
  struct s3_delete_list list;
  struct delete_outcome outcomes[S3_DELETE_KEYS_MAX];
  unsigned next, running, width;
  bool starting;
  struct delete_slot slots[DELETE_AT_ONCE];
};

static void delete_item_xml(const struct s3_delete_item *item, const struct delete_outcome *outcome,
                            bool quiet, struct byte_writer *w) {
  bool failed = item->refused;
  if (!failed && quiet) return;
  xml_open(w, failed ? "Error" : "Deleted", nullptr);
  /* The normalised key would tell a caller without rights that the sent one is not stored. */
  xml_text(w, "Key", failed && outcome->sent_key.data ? outcome->sent_key : item->key);
  if (item->version.data) xml_text(w, "VersionId", item->version);
  if (!failed && outcome->marker) {
    xml_bool(w, "DeleteMarker", true);
    xml_text(w, "DeleteMarkerVersionId", slice_str(outcome->marker_id));
  }
  if (failed) {
    enum s3_error e = item->refused;
    xml_text(w, "Code", slice_str(s3_error_code(e)));
    const char *message = e == S3E_INVALID_BUCKET_STATE ? S3_KEY_HAS_TWIN : s3_error_message(e);
    xml_text(w, "Message", slice_str(message));
  }
  xml_close(w, failed ? "Error" : "Deleted");
}

static void delete_answer(struct delete_op *d) {
  struct s3_op *op = d->op;
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  xml_begin(&w, "DeleteResult");
  for (unsigned i = 0; i < d->list.count; i++) {
    delete_item_xml(&d->list.items[i], &d->outcomes[i], d->list.quiet, &w);
    free((void *)d->outcomes[i].sent_key.data);
  }
  xml_close(&w, "DeleteResult");
  s3_delete_free(&d->list);
  s3_slow_xml(op, &w);
}

static void delete_advance(struct delete_op *d);

static void delete_log(const struct s3_op *op, const struct s3_delete_item *item) {
  struct s3_log_subject subject = {.operation = "BATCH.DELETE.OBJECT",
                                   .bucket = &op->bucket,
                                   .settings = op->settings,
                                   .key = item->key,
                                   .version = item->version};
  s3_outcome_of(op, &subject, 204, item->refused);
}

static void delete_over(struct delete_slot *slot) {
  struct delete_op *d = slot->d;
  delete_log(d->op, &d->list.items[slot->item]);
  slot->busy = false;
  d->running--;
  d->op->s3->deletes_running--;
  delete_advance(d);
}

static void delete_done(void *arg, const struct object_put_result *r) {
  struct delete_slot *slot = arg;
  struct delete_op *d = slot->d;
  struct s3_delete_item *item = &d->list.items[slot->item];
  if (r->err < 0) item->refused = s3_op_error(slot->d->op, r->err, false);
  if (r->err == 0 && d->op->bucket.versioning != VERSIONING_OFF) {
    struct delete_outcome *outcome = &d->outcomes[slot->item];
    outcome->marker = true;
    s3_version_text(&(struct object_version){!r->keep, r->op_id}, outcome->marker_id);
  }
  delete_over(slot);
}

static void delete_killed(void *arg, const struct object_kill_result *r) {
  struct delete_slot *slot = arg;
  struct s3_delete_item *item = &slot->d->list.items[slot->item];
  struct delete_outcome *outcome = &slot->d->outcomes[slot->item];
  if (r->err == ERR_REFUSED) s3_op_note_reason(slot->d->op, S3_LOCK_KEEPS);
  if (r->err == ERR_REFUSED)
    item->refused = S3E_ACCESS_DENIED;
  else if (r->err < 0 &&
           (r->err != ERR_NO_SUCH_VERSION || write_conditions_need_object(&item->conditions) ||
            s3_version_is_odd(item->version)))
    item->refused = s3_op_error(slot->d->op, r->err, false);
  outcome->marker = r->err == 0 && r->marker;
  memcpy(outcome->marker_id, item->version.data,
         MIN(item->version.len, sizeof outcome->marker_id - 1));
  delete_over(slot);
}

/* Deletes one version for good. */
static enum s3_error delete_version(struct delete_op *d, struct delete_slot *slot) {
  struct s3_op *op = d->op;
  struct s3_delete_item *item = &d->list.items[slot->item];
  if (s3_version_parse_in(&op->bucket, item->version, &slot->version) < 0)
    return S3E_NO_SUCH_VERSION;
  int err = s3_version_kill(s3_change_by(op, item->key, S3_EVENT_DELETE), &slot->version,
                            &item->conditions, slot->bypass, delete_killed, slot);
  return err < 0 ? S3E_SLOW_DOWN : S3E_NONE;
}

static enum s3_error delete_key(struct delete_slot *slot) {
  struct s3_op *op = slot->d->op;
  struct s3_delete_item *item = &slot->d->list.items[slot->item];
  bool itself =
      op->bucket.versioning == VERSIONING_OFF && slice_eq(item->version, SLICE_LIT("null"));
  if (item->version.data && !itself) return delete_version(slot->d, slot);
  struct object_put_args args = {
      .bucket = &op->bucket, .key = item->key, .kind = ROW_TOMB, .conditions = item->conditions};
  struct object_put *put;
  int err =
      s3_change_put(s3_change_by(op, item->key, S3_EVENT_DELETE), &args, delete_done, slot, &put);
  return err < 0 ? S3E_SLOW_DOWN : S3E_NONE;
}

static void delete_go(void *arg, int may_bypass) {
  struct delete_slot *slot = arg;
  struct s3_delete_item *item = &slot->d->list.items[slot->item];
  slot->bypass = may_bypass == 0;
  enum s3_error refused = delete_key(slot);
  if (!refused) return;
  item->refused = refused;
  delete_over(slot);
}

/* Continues once the key's authorization is decided. */
static void delete_allowed(void *arg, int err) {
  struct delete_slot *slot = arg;
  struct s3_op *op = slot->d->op;
  struct s3_delete_item *item = &slot->d->list.items[slot->item];
  struct object_version version;
  if (err < 0) item->refused = err == ERR_REFUSED ? S3E_ACCESS_DENIED : s3_op_error(op, err, false);
  if (item->refused) {
    delete_over(slot);
  } else if (item->version.data && s3_version_parse(item->version, &version) == 0) {
    s3_lock_may_bypass(op, item->key, &version, delete_go, slot);
  } else {
    delete_go(slot, ERR_REFUSED);
  }
}

static void delete_start(struct delete_op *d, struct delete_slot *slot) {
  struct s3_delete_item *item = &d->list.items[d->next];
  slot->item = d->next++;
  /* Only a caller who may delete the key learns that it has a twin, or is not stored. */
  if (item->refused && item->refused != S3E_INVALID_BUCKET_STATE &&
      item->refused != S3E_INVALID_ARGUMENT) {
    delete_log(d->op, item);
    return;
  }
  slot->busy = true;
  slot->key_crc = crc32c(0, item->key.data, item->key.len);
  d->running++;
  d->op->s3->deletes_running++;
  struct object_version version;
  bool named = item->version.data && s3_version_parse(item->version, &version) == 0 &&
               d->op->bucket.versioning != VERSIONING_OFF;
  const char *action = item->version.data ? "s3:DeleteObjectVersion" : "s3:DeleteObject";
  may_start(
      &(struct s3_may){d->op, d->op->bucket, item->key, .action = action,
                       .item_etag = item->conditions.if_match, .cb = delete_allowed, .arg = slot},
      named ? &version : nullptr);
}

/* Returns how many keys the requests of this loop may delete at a time in the bucket's pool. */
static unsigned delete_width(const struct s3_op *op) {
  const struct object_layer *o = op->s3->objects;
  const struct map_pool *pool = &o->map->pools[op->bucket.pool];
  unsigned drives[MAP_HOSTS_MAX] = {0}, most = 0;
  for (unsigned i = 0; i < pool->drive_count; i++) {
    const unsigned drive = pool->drives[i], host = o->map->drives[drive].host;
    drives[host] += !o->peers[drive]->local;
    most = MAX(most, drives[host]);
  }
  return most ? DELETE_HOST_CALLS_MAX * pool->drive_count / (pool->n * most) : DELETE_AT_ONCE;
}

/* Writes leave out a drive that is behind, so more of them would only give the heal more to do. */
static bool delete_outruns_a_drive(const struct s3_op *op) {
  const struct object_layer *o = op->s3->objects;
  const struct map_pool *pool = &o->map->pools[op->bucket.pool];
  for (unsigned i = 0; i < pool->drive_count; i++)
    if (o->peers[pool->drives[i]]->lag_ops >= OBJECT_LAG_OPS_MAX) return true;
  return false;
}

/* Deletes of one key's versions contend with each other, so more of them would only collide. */
static bool delete_may_start(const struct delete_op *d) {
  if (d->next == d->list.count) return false;
  if (d->running < DELETE_AT_ONCE_MIN) return true;
  if (d->op->s3->deletes_running >= MIN(d->width, DELETE_AT_ONCE)) return false;
  if (delete_outruns_a_drive(d->op)) return false;
  const struct slice key = d->list.items[d->next].key;
  const uint32_t crc = crc32c(0, key.data, key.len);
  unsigned same = 0;
  for (unsigned i = 0; i < DELETE_AT_ONCE; i++)
    same += d->slots[i].busy && d->slots[i].key_crc == crc;
  return same < DELETE_AT_ONCE_MIN;
}

/* Results that come at once must not make this function recurse for each key. */
static void delete_advance(struct delete_op *d) {
  if (d->starting) return;
  d->starting = true;
  if (d->op->gone) d->next = d->list.count; /* what was begun ends; nothing more is begun */
  while (delete_may_start(d)) {
    struct delete_slot *slot = d->slots;
    while (slot->busy) slot++;
    delete_start(d, slot);
  }
  d->starting = false;
  if (d->running == 0) delete_answer(d);
}

static _waits_ int delete_normalise_one(void *arg, size_t i) {
  struct delete_op *d = arg;
  struct s3_delete_item *item = &d->list.items[i];
  d->outcomes[i].sent_key = slice_of(xmemdup(item->key.data, item->key.len), item->key.len);
  const int err = item->refused ? 0 : s3_key_drop_slashes(d->op, &item->key, item->version);
  if (err < 0) item->refused = s3_key_error(d->op, err);
  return d->op->gone ? ERR_CLIENT_GONE : 0;
}

/* All keys come before the first delete, which could change what a repeated key means. */
static _waits_ int delete_normalise(void *arg) {
  struct delete_op *d = arg;
  const int slashes = s3_slashes_decide(d->op->s3, &d->op->bucket, true);
  if (slashes != S3_SLASHES_DROPPED) return MIN(slashes, 0);
  return fiber_for_each(d->list.count, NORMALISE_AT_ONCE, delete_normalise_one, d);
}

static void delete_normalised(void *arg, int err) {
  struct delete_op *d = arg;
  for (unsigned i = 0; err < 0 && i < d->list.count; i++)
    d->list.items[i].refused = s3_op_error(d->op, err, false);
  delete_advance(d);
}

static void delete_read(struct s3_op *op, struct slice body) {
  struct delete_op *d = op->state;
  int err = s3_delete_read(body, &d->list);
  if (err < 0) {
    s3_answer_error(op, err == ERR_INVALID ? S3E_MALFORMED_XML : S3E_SLOW_DOWN);
    return;
  }
  if (!s3_slow_begin(op, S3_SLOW_AFTER_MS)) {
    s3_delete_free(&d->list);
    s3_answer_error(op, S3E_SLOW_DOWN);
    return;
  }
  d->width = delete_width(op);
  bool may_change = false;
  for (unsigned i = 0; i < d->list.count; i++)
    may_change |= s3_key_may_change(&op->bucket, d->list.items[i].key);
  if (may_change)
    s3_keys_run(op, delete_normalise, delete_normalised, d);
  else
    delete_advance(d);
}

void s3_objects_delete(struct s3_op *op) {
  struct delete_op *d = s3_op_state_new(op, sizeof *d);
  if (!d) return;
  d->op = op;
  for (unsigned i = 0; i < DELETE_AT_ONCE; i++) d->slots[i].d = d;
  s3_body_read(op, S3_DELETE_BODY_BYTES_MAX, delete_read);
}
