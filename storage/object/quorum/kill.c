/* kill.c: deletes one version of a key (docs/internals/versioning.md).
 *
 *   READ the version -> its mark to W drives -> COMMIT of the mark: the answer is known
 *                    -> is it on top of what the key holds? RESOLVE lifts that above it -> answer
 *
 * A mark only takes away, so it needs no promise, and two gateways that kill the same version write
 * the same mark. A kill with a note takes a stamp first, and the note travels with the mark. If the
 * version is absent, it travels with a mark that no drive stores. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/gather.h"
#include "storage/object/quorum/key_read.h"
#include "storage/object/quorum/settle.h"
#include "storage/object/quorum/stamp.h"
#include "storage/protocol/feed/note.h"
#include "storage/protocol/slots.h"
#include "storage/protocol/upload_key.h"

#define KILL_LIFT_MIN 6 /* killed versions above what the key holds: RESOLVE lifts that */

struct object_kill {
  struct object_layer *o;
  struct key_place place;
  uint8_t key_bytes[KEY_BYTES_MAX];
  struct slice key;
  struct latch *latch;
  struct gather *look;
  struct object_version version;
  struct object_kill_result result;
  object_kill_cb cb;
  void *arg;
  struct bucket_info bucket;
  struct row mark;
  uint8_t mark_attrs[ROW_LISTED_BYTES_MAX];
  bool absent, absent_counts;
  size_t note_len;
  uint8_t note[] _counted_by_(note_len);
};

static void kill_end(struct object_kill *k, int err) {
  k->result.err = err;
  latch_free(k->latch);
  gather_close(TAKE(k->look));
  if (err == 0) STAT_ADD(k->o->stats.deletes, 1);
  if (err == ERR_UNAVAILABLE || err == ERR_UNKNOWN_OUTCOME) STAT_ADD(k->o->stats.unavailable, 1);
  k->o->running--;
  k->cb(k->arg, &k->result);
  free(k);
}

/* The version is deleted even if the lift failed. A later RESOLVE will lift the key. */
static void kill_lifted(void *arg, int err) {
  kill_end(arg, 0);
}

static void kill_look_step(void *arg, struct gather *g) {
  struct object_kill *k = arg;
  struct classification c;
  classify(&k->place, g->replies, &c);
  if (c.verdict == VERDICT_TOO_FEW && !gather_done(g)) {
    if (c.replies >= k->place.r) gather_ask_more(g, g->spare);
    return;
  }
  bool on_top = c.buried >= KILL_LIFT_MIN || c.verdict == VERDICT_TOO_FEW;
  gather_close(TAKE(k->look));
  if (!on_top || object_resolve_start(k->o, k->place.pool, &k->place.bucket, k->key, nullptr,
                                      kill_lifted, k) < 0)
    kill_end(k, 0);
}

static void kill_look(struct object_kill *k) {
  struct gather_args args = {.place = &k->place,
                             .key = k->key,
                             .verb = PEER_READ,
                             .ask = gather_pick(&k->place, k->place.r, slots_all(k->place.n)),
                             .spare = slots_all(k->place.n),
                             .hedge_ms = GATHER_HEDGE_MS,
                             .step = kill_look_step,
                             .arg = k};
  if (gather_start(k->o, &args, &k->look) < 0) kill_end(k, 0);
}

static void kill_marked(void *arg, int err) {
  struct object_kill *k = arg;
  latch_free(TAKE(k->latch));
  if (err < 0 || k->absent)
    kill_end(k, err < 0 ? ERR_UNKNOWN_OUTCOME : ERR_NO_SUCH_VERSION);
  else
    kill_look(k);
}

/* Without the latch, a mark could fail a writer that proposes this version again. */
static void kill_mark(void *arg) {
  struct object_kill *k = arg;
  if (!latch_take(k->latch, kill_mark, k)) return;
  k->mark.note = slice_of(k->note, k->note_len);
  if (settle_start_write(k->o, &k->place, k->key, &k->mark, &k->mark.ver, 0, kill_marked, k) < 0)
    kill_end(k, ERR_UNAVAILABLE);
}

static void kill_stamped(void *arg, int err, const struct id128 *stamp) {
  struct object_kill *k = arg;
  if (err < 0) {
    kill_end(k, ERR_UNAVAILABLE);
    return;
  }
  feed_note_stamp(k->note, stamp);
  feed_note_time(k->note, env_date_ms(k->o->env));
  if (k->absent) {
    const struct object_version *v = &k->version;
    feed_note_set_of_nothing(k->note);
    k->mark = row_killed(id128_is_zero(&v->op_id) ? stamp : &v->op_id, !v->is_null,
                         env_wall_ms(k->o->env));
  }
  kill_mark(k);
}

static void kill_read(void *arg, int err, const struct row *row) {
  struct object_kill *k = arg;
  const struct object_version *v = &k->version;
  bool other = err == 0 && v->is_null && !id128_is_zero(&v->op_id) &&
               !id128_eq(&v->op_id, &row->op_id); /* written meanwhile */
  if (err == 0 && (row->keep == v->is_null || other)) err = ERR_NO_SUCH_VERSION;
  struct foreign foreign;
  const bool is_foreign = err == 0 && row_foreign(row, &foreign);
  if (err == 0 && v->withdrawn && !is_foreign) {
    k->result.unmet = CONDITION_FOREIGN_WRITTEN;
    err = ERR_PRECONDITION;
  }
  if (err == 0) {
    k->mark = row_killed(&row->op_id, row->keep, env_wall_ms(k->o->env));
    foreign.withdrawn = v->withdrawn;
    if (is_foreign) row_set_foreign(&k->mark, &foreign, k->mark_attrs);
    k->result.marker = row->kind == ROW_TOMB;
  }
  k->absent = err == ERR_NO_SUCH_VERSION && k->absent_counts && k->note_len;
  if (err == 0 && !k->note_len) {
    kill_mark(k);
    return;
  }
  if (err == 0 || k->absent) {
    if (object_stamp_start(k->o, &k->bucket, k->key, k->latch, kill_stamped, k) == 0) return;
    err = ERR_UNAVAILABLE;
  }
  kill_end(k, err);
}

static void mutant_deleted(void *arg, int err) {}

/* Only a mutant deletes the version's register here. A kill that fails must leave the lock. */
static void mutant_delete_register(struct object_kill *k) {
  uint8_t bytes[KEY_BYTES_MAX];
  struct slice key = slice_of(bytes, upload_key(k->key, &k->version.op_id, bytes));
  struct id128 set = version_registers_of(&k->place.bucket);
  struct key_place place = object_layer_place(k->o, MAP_POOL_SYSTEM, &set, key);
  struct row tomb = {.kind = ROW_TOMB, .ver = object_layer_mint(k->o, &(struct version){0})};
  tomb.op_id = version_as_id(&tomb.ver);
  if (settle_start(k->o, &place, key, &tomb, &tomb.ver, 0, 0, mutant_deleted, nullptr) < 0) abort();
}

int object_kill_noted_start(struct object_layer *o, const struct bucket_info *bucket,
                            struct slice key, const struct object_version *version,
                            struct object_kill_note note, object_kill_cb cb, void *arg) {
  if (key.len == 0 || key.len > KEY_BYTES_MAX) return ERR_INVALID;
  struct object_kill *k = calloc(1, sizeof *k + note.note.len);
  if (!k) return -ENOMEM;
  k->o = o;
  k->bucket = *bucket;
  k->version = *version;
  k->cb = cb;
  k->arg = arg;
  k->key = slice_copy(k->key_bytes, key);
  k->note_len = note.note.len;
  if (note.note.len) memcpy(k->note, note.note.data, note.note.len);
  k->absent_counts = note.absent_counts;
  k->absent = note.known_absent;
  assert(!k->absent || k->note_len);
  k->place = object_layer_place(o, bucket->pool, &bucket->uuid, k->key);
  k->latch = latch_new(o, &k->place, key, k->note_len ? LATCH_EXCLUSIVE : LATCH_SHARED);
  latch_try(k->latch);
  int err = k->absent ? object_stamp_start(o, bucket, k->key, k->latch, kill_stamped, k)
                      : key_read_version_start(o, bucket->pool, &bucket->uuid, key, version,
                                               kill_read, k, nullptr);
  if (err < 0) {
    latch_free(k->latch);
    free(k);
    return err;
  }
  if (MUTANT(REGISTER_FIRST)) mutant_delete_register(k);
  o->running++;
  return 0;
}

int object_kill_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                      const struct object_version *version, object_kill_cb cb, void *arg) {
  return object_kill_noted_start(o, bucket, key, version, (struct object_kill_note){0}, cb, arg);
}
