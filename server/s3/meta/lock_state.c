/* lock_state.c: see lock_state.h.
 *
 * DELETE of a version:
 *   look up the bucket -> neither object lock nor conditions: object_kill
 *        -> read the version -> a condition is false, or its lock keeps it: refuse
 *                            -> write "deleted" into its register -> object_kill
 *
 * A version's ETag, size and time never change, so a condition that was true stays true as long as
 * the kill names that same version by its op_id. */
#include "server/s3/meta/lock_state.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/digests.h"
#include "storage/object/quorum/latch.h"
#include "storage/protocol/instance.h"

#define KILL_ROUNDS_MAX 6

/* ---- find and change ---- */

struct lock_find {
  struct s3_lock lock; /* that the version was written with */
  s3_lock_find_cb cb;
  void *arg;
};

static void find_read(void *arg, int err, const struct s3_register *r) {
  struct lock_find f = *(struct lock_find *)arg;
  struct s3_lock_state state = {.lock = f.lock, .in = r};
  free(arg);
  struct slice text = err == 0 ? s3_register_get(r, S3_LOCK_ATTR) : (struct slice){nullptr, 0};
  if (text.data) err = s3_lock_decode(text, &state.lock);
  f.cb(f.arg, err, &state);
}

int s3_lock_find(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                 const struct row *row, s3_lock_find_cb cb, void *arg) {
  struct lock_find *f = calloc(1, sizeof *f);
  if (!f) return -ENOMEM;
  f->cb = cb;
  f->arg = arg;
  int err = s3_lock_decode(row_attr_find(row, S3_LOCK_ATTR), &f->lock);
  if (err == 0) err = s3_register_find(o, bucket, key, &row->op_id, find_read, f);
  if (err < 0) free(f);
  return err;
}

int s3_lock_change(struct s3_change change, const struct object_version *version,
                   const struct s3_lock_state *was, const struct s3_lock *to,
                   void (*cb)(void *arg, int err), void *arg) {
  char text[S3_LOCK_TEXT_BYTES];
  if (to->deleted) change.settings = &change.s3->settings_cache.none; /* The kill is the change. */
  return s3_register_change(change, FEED_LOCK, version, was->in, S3_LOCK_ATTR,
                            s3_lock_encode(to, text), cb, arg);
}

/* ---- deleting a version ---- */

struct version_kill {
  struct s3 *s3;
  struct s3_change change;
  struct byte_writer note;
  struct slice note_bytes;
  struct bucket_info bucket;
  uint8_t key_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice key;
  struct object_version version;
  struct write_conditions conditions;
  bool conditional;
  bool claimed; /* this delete wrote "deleted" into the register */
  bool unsure;  /* it may have done so */
  bool absent;  /* the version was not found */
  bool bypass;
  unsigned rounds;
  struct latch *latch; /* after a lost race for the register */
  struct env_timer soon;
  object_kill_cb cb;
  void *arg;
};

static void kill_end(struct version_kill *k, const struct object_kill_result *result) {
  latch_free(k->latch);
  k->s3->objects->running--;
  k->cb(k->arg, result);
  byte_writer_free(&k->note);
  free(k);
}

static void kill_fail(struct version_kill *k, int err) {
  if (k->unsure && err != ERR_REFUSED && err != ERR_NO_SUCH_VERSION) err = ERR_UNKNOWN_OUTCOME;
  struct object_kill_result result = {.err = err == -ENOMEM ? ERR_SLOW_DOWN : err};
  kill_end(k, &result);
}

static void kill_done(void *arg, const struct object_kill_result *result) {
  struct version_kill *k = arg;
  struct object_kill_result outcome = *result;
  /* Every racer completes the kill, in any order. The register decides which one has won. */
  if (k->conditional && (result->err == 0 || result->err == ERR_NO_SUCH_VERSION))
    outcome.err = k->claimed ? 0 : ERR_NO_SUCH_VERSION;
  kill_end(k, &outcome);
}

static void kill_now(struct version_kill *k) {
  latch_free(TAKE(k->latch));
  const struct object_kill_note note = {
      k->note_bytes, .absent_counts = k->conditional ? k->claimed : k->change.op != nullptr,
      .known_absent = k->absent};
  int err =
      object_kill_noted_start(k->s3->objects, &k->bucket, k->key, &k->version, note, kill_done, k);
  if (err < 0) kill_fail(k, err);
}

static void kill_look(struct version_kill *k);

static void kill_again(void *arg) {
  struct version_kill *k = arg;
  if (!k->latch)
    k->latch = latch_try_exclusive(k->s3->objects, k->bucket.pool, &k->bucket.uuid, k->key);
  if (latch_take_to_read(k->latch, kill_again, k)) kill_look(k);
}

static void kill_announced(void *arg, int err) {
  struct version_kill *k = arg;
  k->claimed = err == 0;
  /* A race that is lost on some drives only has an unknown outcome. "Deleted" is final, so the
   * register tells it, though not who has won. */
  bool unsure = err == ERR_UNKNOWN_OUTCOME && !k->conditional && !k->unsure;
  k->unsure = k->unsure || unsure;
  if (err == 0)
    kill_now(k);
  else if (unsure || (s3_register_raced(err) && ++k->rounds < KILL_ROUNDS_MAX))
    kill_again(k);
  else
    kill_fail(k, s3_register_raced(err) ? ERR_CONFLICT : err);
}

static void kill_judge(void *arg, int err, const struct s3_lock_state *state) {
  struct version_kill *k = arg;
  struct object_layer *o = k->s3->objects;
  if (err == 0 && state->lock.deleted) { /* begun before, and not finished */
    kill_now(k);
    return;
  }
  if (err == 0 && s3_lock_keeps(&state->lock, env_wall_ms(o->env), k->bypass)) err = ERR_REFUSED;
  if (err == 0 && s3_lock_keeps(&state->lock, wall_clock_sure_ms(), k->bypass)) err = ERR_CLOCK;
  if (err == 0) {
    struct s3_lock gone = state->lock;
    gone.deleted = true;
    err = s3_lock_change(k->change, &k->version, state, &gone, kill_announced, k);
  }
  if (err < 0) kill_fail(k, err);
}

static void kill_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct version_kill *k = arg;
  assert(err != 0 || row);
  bool marker = err < 0 && row;
  enum write_condition unmet = row ? write_conditions_unmet(&k->conditions, row) : CONDITION_NONE;
  struct foreign foreign;
  if (row && k->version.withdrawn && !row_foreign(row, &foreign)) unmet = CONDITION_FOREIGN_WRITTEN;
  if (unmet == CONDITION_MATCH && err == 0 && object_get_etag_is_unknown(get)) {
    object_get_close(get);
    kill_fail(k, ERR_UNAVAILABLE);
    return;
  }
  if (unmet != CONDITION_NONE) {
    if (err == 0) object_get_close(get);
    kill_end(k, &(struct object_kill_result){.err = ERR_PRECONDITION, .unmet = unmet});
    return;
  }
  if (!k->conditional &&
      (marker || (err == 0 && !s3_lock_is_possible(row)))) { /* neither can be locked */
    if (err == 0) object_get_close(get);
    kill_now(k);
    return;
  }
  if (err == 0) {
    k->version.op_id = row->op_id; /* This spares a "null" version that is written meanwhile. */
    k->version.by_name = false;
    err = s3_lock_find(k->s3->objects, &k->bucket, k->key, row, kill_judge, k);
    object_get_close(get);
  }
  if (err == ERR_NO_SUCH_VERSION && !k->conditional && k->note_bytes.len && k->change.op) {
    /* The change is made without a kill, which would pass by the lock of a new version. */
    k->absent = true;
    kill_now(k);
    return;
  }
  if (err < 0) kill_fail(k, err);
}

static void kill_look(struct version_kill *k) {
  static const struct object_get_ops ops = {kill_found, s3_version_unread};
  struct object_get *get;
  int err = object_get_version_start(k->s3->objects, &k->bucket, k->key, &k->version, false, &ops,
                                     k, &get);
  if (err < 0) kill_fail(k, err);
}

static void kill_configured(void *arg, int err, struct s3_settings *settings) {
  struct version_kill *k = arg;
  bool locks = err == 0 && settings->lock.on;
  if (err == 0) {
    struct s3_change change = k->change;
    change.settings = settings;
    err = s3_change_note(&change, FEED_KILLED, &k->note, &k->note_bytes);
    s3_settings_unref(settings);
  }
  if (err < 0)
    kill_fail(k, err);
  else if (locks || k->conditional)
    kill_look(k);
  else
    kill_now(k);
}

/* The bucket is looked up again, because it may have got object lock since the caller looked. */
static void kill_bucket(void *arg, int err, const struct bucket_info *info) {
  struct version_kill *k = arg;
  if (err == 0 && !bucket_is_same(&info->uuid, &k->bucket.uuid)) err = ERR_NO_SUCH_BUCKET;
  if (err < 0) {
    kill_fail(k, err);
    return;
  }
  k->bucket = *info;
  s3_settings_get(k->s3, &k->bucket, kill_configured, k);
}

static void kill_begin(struct env_timer *timer) {
  struct version_kill *k = container_of(timer, struct version_kill, soon);
  bucket_lookup(k->s3->objects, slice_str(k->bucket.name), true, kill_bucket, k);
}

int s3_version_kill(struct s3_change change, const struct object_version *version,
                    const struct write_conditions *conditions, bool bypass, object_kill_cb cb,
                    void *arg) {
  struct s3 *s3 = change.s3;
  const struct slice key = change.key;
  if (key.len == 0 || key.len > OBJECT_KEY_BYTES_MAX) return ERR_INVALID;
  struct version_kill *k = calloc(1, sizeof *k);
  if (!k) return -ENOMEM;
  memcpy(k->key_bytes, key.data, key.len);
  k->key = slice_of(k->key_bytes, key.len);
  k->s3 = s3;
  k->bucket = *change.bucket;
  k->version = *version;
  k->change = change;
  k->change.bucket = &k->bucket;
  k->change.key = k->key;
  k->change.version = &k->version;
  if (conditions) k->conditions = *conditions;
  k->conditional = write_conditions_need_object(&k->conditions);
  k->bypass = bypass;
  k->soon.fire = kill_begin;
  k->cb = cb;
  k->arg = arg;
  s3->objects->running++;
  env_timer_start(s3->objects->env, &k->soon, 0);
  return 0;
}
