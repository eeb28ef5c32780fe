/* settle.c: see settle.h.
 *
 *   ACCEPT to every slot that lacks the row -> "no chunk" there: rebuild it, stage it, ACCEPT again
 *   Q acks -> COMMIT, callback; the slots beyond Q go on behind it
 *
 * A settle is freed when its callback has run and nothing is pending. */
#include "storage/object/quorum/settle.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/accept.h"
#include "storage/object/quorum/oneway.h"
#include "storage/object/quorum/rebuild.h"
#include "storage/protocol/slots.h"

struct settle {
  struct object_layer *o;
  struct key_place place;
  struct slice key;
  struct accept accept;
  bool roll_forward; /* at the row's own version, not under a promise */
  unsigned acks_min; /* for success, besides being chosen */
  uint32_t preacked, healthy;
  uint32_t held;           /* are asked only once another slot has acked */
  uint32_t lacking;        /* said that they have no chunk; not rebuilt yet */
  uint32_t tried;          /* were rebuilt, or it was tried: once each */
  struct rebuild *rebuild; /* of `rebuilding`, until its units are not needed any more */
  bool rebuild_running;
  uint32_t rebuilding;
  uint32_t restaged;      /* hold a stage of ours: dropped where the ACCEPT was refused */
  struct env_timer timer; /* first the start, then the batching of rebuilds */
  bool started, batched;
  settle_cb cb; /* NULL once it ran */
  void *arg;
  bool advancing;
  uint8_t key_bytes[];
};

static void settle_free(struct settle *s) {
  const struct row *row = &s->accept.row;
  struct peer_request drop = {.verb = PEER_DROP,
                              .chunk = {.data_id = row->data_id, .profile = row->profile}};
  uint32_t untaken = s->restaged & (s->accept.refused | s->accept.overtaken);
  (void)oneway_send(s->o, &s->place, s->key, &drop, untaken, nullptr, nullptr);
  env_timer_stop(s->o->env, &s->timer);
  accept_close(&s->accept);
  rebuild_close(s->rebuild);
  s->o->running--;
  free(s);
}

/* Returns the slots that are not known to hold a whole chunk. */
static uint32_t settle_missing(const struct settle *s) {
  const struct accept *a = &s->accept;
  uint32_t missing = slots_all(s->place.n) & ~a->acked;
  if (row_has_data(&a->row)) missing |= s->preacked & ~s->healthy;
  return missing;
}

static void settle_answer(struct settle *s, int err) {
  settle_cb cb = TAKE(s->cb);
  if (!cb) return;
  if (err == 0 && s->roll_forward) STAT_ADD(s->o->stats.roll_forwards, 1);
  if (err < 0 && s->rebuild_running) rebuild_cancel(s->rebuild);
  cb(s->arg, err);
}

static void settle_rebuilt(void *arg, int err, uint32_t ready);

/* Runs one rebuild at a time, for all slots that reported a missing chunk within
 * OBJECT_UNDETERMINED_MS of each other. */
static void settle_rebuild(struct settle *s) {
  struct accept *a = &s->accept;
  if (!row_has_data(&a->row)) return; /* a drive that cannot read its rows: nothing to rebuild */
  slots_foreach(i, a->refused & ~s->tried & ~s->lacking) {
    int err = a->slots[i].err;
    if (err == ERR_NO_CHUNK || err == ERR_CORRUPT) s->lacking |= 1u << i;
  }
  if (!s->lacking || s->rebuild_running || !s->cb) return;
  if (s->rebuild && (s->rebuilding & a->pending)) return; /* they still send its units */
  if ((a->pending & ~s->rebuilding) && !s->batched) {
    if (!s->timer.armed) env_timer_start(s->o->env, &s->timer, OBJECT_UNDETERMINED_MS);
    return;
  }
  rebuild_close(TAKE(s->rebuild));
  uint32_t want = s->lacking;
  s->lacking = 0;
  s->tried |= want;
  s->healthy &= ~want;
  if (!object_layer_decodable(s->o, &s->place, s->healthy)) return;
  struct rebuild_args args = {.place = &s->place,
                              .key = s->key,
                              .row = &a->row,
                              .healthy = s->healthy,
                              .want = want,
                              .cb = settle_rebuilt,
                              .arg = s};
  int err = rebuild_start(s->o, &args, &s->rebuild);
  if (err < 0) return;
  s->rebuild_running = true;
  s->rebuilding = want;
}

/* After a refusal, a higher promise is a better hope than a drive that has fallen silent. */
static bool settle_has_hope(const struct settle *s) {
  const struct accept *a = &s->accept;
  uint32_t hope = a->acked | s->lacking | (s->rebuild_running ? s->rebuilding : 0);
  hope |= a->promised ? a->pending & key_place_awake(&s->place) : a->pending;
  return hope && slots_count(hope | s->held) >= s->acks_min &&
         accept_may_be_chosen(a, hope | s->held);
}

static void settle_advance(struct settle *s) {
  if (s->advancing) return;
  s->advancing = true;
  struct accept *a = &s->accept;
  settle_rebuild(s);
  if (a->acked) {
    slots_foreach(i, s->held) accept_send(a, i, nullptr, 0);
    s->held = 0;
  }
  if (a->killed && a->row.kind != ROW_KILLED) {
    settle_answer(s, ERR_CONFLICT);
  } else {
    accept_commit(a, settle_missing(s));
    if (accept_chosen(a) && slots_count(a->acked) >= s->acks_min)
      settle_answer(s, 0);
    else if (s->cb && !settle_has_hope(s))
      settle_answer(s, a->promised ? ERR_PROMISED : ERR_UNAVAILABLE);
    else if (s->cb && a->promised && !s->timer.armed)
      env_timer_start(s->o->env, &s->timer, OBJECT_UNDETERMINED_MS);
  }
  s->advancing = false;
  if (!s->cb && !a->pending && !s->rebuild_running) settle_free(s);
}

static void settle_changed(void *arg) {
  struct settle *s = arg;
  uint32_t idle = s->rebuilding & ~s->accept.pending;
  if (!s->rebuild_running) s->rebuilding &= ~idle;
  settle_advance(s);
}

static void settle_rebuilt(void *arg, int err, uint32_t ready) {
  struct settle *s = arg;
  s->rebuild_running = false;
  s->rebuilding = err == 0 ? ready : 0;
  /* This goes on after the callback, so that a row that was made chosen gets all its chunks. */
  slots_foreach(i, s->rebuilding) {
    unsigned count;
    const struct peer_unit *units = rebuild_units(s->rebuild, i, &count);
    if (!units) s->restaged |= 1u << i;
    accept_send(&s->accept, i, units, count);
  }
  settle_changed(s);
}

static void settle_timer(struct env_timer *t) {
  struct settle *s = container_of(t, struct settle, timer);
  if (s->started) {
    s->batched = true;
  } else {
    s->started = true;
    /* The known chunks are too few. Unless another drive makes up for that, the drives that have
     * one would only gain a row with every try. */
    if (!s->roll_forward && row_has_data(&s->accept.row) &&
        !codec_decodable(s->o->codecs[s->place.pool], s->healthy))
      s->held = s->healthy & ~s->preacked;
    slots_foreach(i, slots_all(s->place.n) & ~s->preacked & ~s->held)
        accept_send(&s->accept, i, nullptr, 0);
  }
  settle_advance(s);
}

struct settle_args {
  const struct row *row;
  const struct version *ver, *below;
  uint32_t acked, healthy;
  unsigned acks_min;
};

static int settle_begin(struct object_layer *o, const struct key_place *place, struct slice key,
                        struct settle_args args, settle_cb cb, void *arg) {
  struct row at = *args.row;
  if (at.kind != ROW_KILLED) at.ver = *args.ver;
  bool roll_forward = version_cmp(&args.row->ver, &at.ver) == 0;
  if (at.kind != ROW_KILLED) {
    /* No holder could disprove a confirmed row any more, so it must not lack chunks. */
    if (roll_forward && at.rule != RULE_CONFIRMED && row_has_data(&at) &&
        !object_layer_decodable(o, place, args.healthy) && !MUTANT(CONFIRM_BLIND))
      return ERR_UNAVAILABLE;
    row_confirm(&at);
  }
  struct settle *s = calloc(1, sizeof *s + key.len);
  if (!s) return -ENOMEM;
  *s = (struct settle){.o = o, .place = *place};
  s->key = slice_copy(s->key_bytes, key);
  uint8_t *bytes = nullptr;
  size_t len = 0;
  int err = row_encode(&at, nullptr, 0, &place->bucket, key, &bytes, &len);
  if (err == 0) err = accept_open(&s->accept, o, &s->place, s->key, bytes, len, settle_changed, s);
  if (err < 0) {
    free(bytes);
    free(s);
    return err;
  }
  s->roll_forward = roll_forward;
  s->accept.ask.blind = MUTANT(ROLL_FORWARD_BLIND) && s->roll_forward;
  s->accept.ask.below = args.below != nullptr;
  if (args.below) s->accept.ask.promised = *args.below;
  /* Earlier votes make this a part of the round that has counted them. */
  if (args.acked) memcpy(s->accept.epochs, place->epochs, sizeof place->epochs);
  s->preacked = s->accept.acked = args.acked;
  s->healthy = args.healthy;
  s->acks_min = args.acks_min;
  s->cb = cb;
  s->arg = arg;
  s->timer.fire = settle_timer;
  o->running++;
  env_timer_start(o->env, &s->timer, 0);
  return 0;
}

int settle_start(struct object_layer *o, const struct key_place *place, struct slice key,
                 const struct row *row, const struct version *ver, uint32_t acked, uint32_t healthy,
                 settle_cb cb, void *arg) {
  struct settle_args args = {.row = row, .ver = ver, .acked = acked, .healthy = healthy};
  return settle_begin(o, place, key, args, cb, arg);
}

int settle_start_write(struct object_layer *o, const struct key_place *place, struct slice key,
                       const struct row *row, const struct version *ver, uint32_t healthy,
                       settle_cb cb, void *arg) {
  struct settle_args args = {.row = row, .ver = ver, .healthy = healthy, .acks_min = place->w};
  unsigned up = 0;
  for (unsigned i = 0; i < place->n; i++) up += place->peers[i]->up;
  return up < place->w ? ERR_UNAVAILABLE : settle_begin(o, place, key, args, cb, arg);
}

int settle_start_forward(struct object_layer *o, const struct key_place *place, struct slice key,
                         const struct classification *c, settle_cb cb, void *arg) {
  bool confirms = c->row.kind != ROW_KILLED && !MUTANT(HELD_IS_CONFIRMED);
  uint32_t acked = confirms ? c->confirmed : c->acked;
  /* One of many marks goes to its holders too, because that flushes the previous mark's COMMIT. */
  if (c->row.kind == ROW_KILLED && c->buried >= PEER_KILLED_MAX) acked = 0;
  return settle_start(o, place, key, &c->row, &c->row.ver, acked, c->healthy, cb, arg);
}

/* Drives that have the row are asked too, because it counts only where nothing higher has been
 * promised since. */
int settle_start_below(struct object_layer *o, const struct key_place *place, struct slice key,
                       const struct row *row, const struct version *promised, uint32_t healthy,
                       settle_cb cb, void *arg) {
  struct settle_args args = {.row = row, .ver = &row->ver, .below = promised, .healthy = healthy};
  return settle_begin(o, place, key, args, cb, arg);
}

struct row settle_base(const struct classification *c) {
  struct row row = c->row;
  if (c->verdict == VERDICT_CHOSEN || MUTANT(FEED_NOTE_LOST)) row.note = (struct slice){0};
  return row;
}

uint64_t settle_patience_ms(const struct object_layer *o, const struct key_place *place,
                            const struct classification *c) {
  bool bare = c->row.rule == RULE_HOLDERS && !MUTANT(CONFIRM_HASTY) &&
              !object_layer_has_spare(o, place, slots_count(c->healthy));
  return bare || c->replies < place->q ? OBJECT_SUSPECT_MS : OBJECT_UNDETERMINED_MS;
}
