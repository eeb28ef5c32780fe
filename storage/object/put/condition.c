/* condition.c: learns what a PUT must know of the key before it may send ACCEPT; see put.h.
 *
 * An unconditional PUT reads R drives, only to find the highest version in sight. A conditional PUT
 * also reads first, which may fail the condition at once. When its body is staged it runs the
 * promise round, under the key's exclusive latch, and the base of that round decides.
 *
 * If some drives accepted and others refused because of a higher promise, the same round serves as
 * recovery. The PUT succeeds if its version is chosen or can be settled. A base below that version
 * proves that it is not chosen, and another writer's base above it proves nothing. */
#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/digests.h"
#include "storage/object/put/put.h"
#include "storage/object/quorum/oneway.h"
#include "storage/object/quorum/settle.h"

/* Returns 0 if the conditions hold for the base. `c` is CHOSEN, ABSENT or UNDETERMINED. */
static int put_condition(struct object_put *put, const struct classification *c) {
  const struct write_conditions *want = &put->args.conditions;
  bool exists = c->verdict != VERDICT_ABSENT && c->row.kind == ROW_PUT;
  /* Another request has completed the same upload, which is no failed condition. */
  if (put->in_parts && !put->name.given && exists && c->row.manifest_len &&
      id128_eq(&c->row.data_id, &put->data_id))
    return ERR_UPLOAD_OVER;
  int done = put->name.given ? put_upload_condition(put, c) : 0;
  if (done == 0 && put->foreign.on) done = put_foreign_condition(put, c);
  if (done < 0) return done;
  if (want->has_if_newest &&
      (c->verdict == VERDICT_ABSENT || !id128_eq(&c->row.op_id, &want->if_newest)))
    return ERR_PRECONDITION;
  if (!exists) return write_conditions_need_object(want) ? ERR_NO_SUCH_KEY : 0;
  char etag[ETAG_BYTES_MAX];
  struct row row = c->row;
  row.etag = digests_etag(&put->o->digest_keys, row.etag, etag);
  const enum write_condition unmet = write_conditions_unmet(want, &row);
  /* An ETag that differs from the stand-in may still be the true one. */
  if ((unmet == CONDITION_MATCH || (unmet == CONDITION_NONE && want->if_none_match.data)) &&
      digests_etag_is_unknown(&put->o->digest_keys, c->row.etag))
    return ERR_UNAVAILABLE;
  put->result.unmet = unmet;
  return put->result.unmet == CONDITION_NONE ? 0 : ERR_PRECONDITION;
}

/* Returns 1 if enough is known, 0 to wait, or an error. */
static int put_query_look(struct object_put *put, struct gather *g) {
  if (slots_count(g->replied | g->pending | g->spare) < put->place.r) return ERR_UNAVAILABLE;
  if (slots_count(g->replied) < put->place.r) return 0;
  struct classification c;
  classify(&put->place, g->replies, &c);
  version_raise(&put->query.seen, &c.seen);
  /* A repeated proposal may itself be the base, or stand below it. */
  if (!put->conditional || put->name.again) return 1;
  /* Only what is certain is answered here; the promise round decides the rest. */
  if (c.verdict != VERDICT_CHOSEN && c.verdict != VERDICT_ABSENT) return 1;
  int err = put_condition(put, &c);
  return err < 0 ? err : 1;
}

static void put_query_step(void *arg, struct gather *g) {
  struct object_put *put = arg;
  int look = put_query_look(put, g);
  if (look == 0) return;
  put->query.err = MIN(look, 0);
  put->query.done = true;
  gather_close(TAKE(put->query.gather));
  put_advance(put);
}

void put_query_start(struct object_put *put) {
  const struct key_place *place = &put->place;
  struct gather_args args = {.place = place,
                             .key = put->args.key,
                             .verb = PEER_READ,
                             .ask = gather_pick(place, place->r, slots_all(place->n)),
                             .spare = slots_all(place->n),
                             .hedge_ms = GATHER_HEDGE_MS,
                             .latch = put->conditional ? nullptr : put->latch,
                             .newest_only = !put->conditional,
                             .step = put_query_step,
                             .arg = put};
  put->query.done = put->query.outdated = false;
  int err = gather_start(put->o, &args, &put->query.gather);
  if (err == 0) return;
  put->query.err = err;
  put->query.done = true;
}

/* ---- the latch ---- */

void put_latch_begin(struct object_put *put) {
#ifdef KOFN_TEST_SWITCHES
  if (put->o->test_skip_promise) return;
#endif
  if (put->args.import) return; /* No promise refuses it. */
  put->latch = latch_new(put->o, &put->place, put->args.key,
                         put->conditional ? LATCH_EXCLUSIVE : LATCH_SHARED);
  if (put->conditional) latch_try(put->latch);
}

static void put_latch_moved(void *arg) {
  struct object_put *put = arg;
  put->query.outdated = put->conditional && !put->foreign.on && latch_was_contended(put->latch);
  put_advance(put);
}

bool put_latch_step(struct object_put *put) {
  /* Most conditional writers in a queue have lost, and a READ is enough to tell them. */
  if (put->state == PUT_BODY && put->query.outdated && put->query.done && put->query.err == 0)
    put_query_start(put);
  return latch_take(put->latch, put_latch_moved, put);
}

/* ---- the promise round ---- */

static void put_promised(struct promise *p, int err) {
  struct object_put *put = container_of(p, struct object_put, promise.round);
  put->promise.done = true;
  put->promise.err = err;
  put_advance(put);
}

void put_promise_begin(struct object_put *put, enum put_state state) {
  promise_close(&put->promise.round);
  put->state = state;
  put->promise.done = false;
  put->promise.round = (struct promise){.o = put->o,
                                        .place = &put->place,
                                        .key = put->args.key,
                                        .done = put_promised,
                                        .admits = true,
                                        .needs_all = put_needs_all(put)};
  /* A promise below our row would say nothing of it. A new proposal must also stand above the place
   * that its op_id names. */
  if (state == PUT_RECOVER) put->promise.round.seen = put->accept.round.row.ver;
  if (put->name.given) version_raise(&put->promise.round.seen, &put->name.ver);
  promise_start(&put->promise.round, put->promise.rounds++);
}

/* Proposes this PUT's row at the promised version, and closes the promise. */
static void put_propose(struct object_put *put) {
  struct version ver = put->promise.round.ver;
  promise_close(&put->promise.round);
  put_accept_start(put, &ver);
}

static void put_settled(void *arg, int err) {
  struct object_put *put = arg;
  put->settle.running = false;
  put->settle.err = err;
  put_unref_advance(put);
}

/* Proposes `row` at the promised version, and closes the promise. */
static void put_settle_begin(struct object_put *put, const struct row *row) {
  const struct promise *p = &put->promise.round;
  put->settle.err = settle_start_write(put->o, &put->place, put->args.key, row, &p->ver,
                                       p->base.healthy, put_settled, put);
  put->settle.running = put->settle.err == 0;
  if (put->settle.running) put_ref(put);
  promise_close(&put->promise.round);
}

/* Proposes what the key holds, or a tombstone, above the versions that must not be chosen any
 * more. */
static void put_settle_base(struct object_put *put) {
  const struct promise *p = &put->promise.round;
  struct row marker = {.kind = ROW_TOMB,
                       .op_id = version_as_id(&p->ver),
                       .profile = put->profile,
                       .mtime_ms = env_wall_ms(put->env)};
  /* The next import must not take this tombstone for a client's DELETE. */
  uint8_t room[ROW_LISTED_BYTES_MAX];
  if (put->foreign.on) row_set_foreign(&marker, &(struct foreign){.null = true}, room);
  const struct row row = p->base.verdict == VERDICT_ABSENT ? marker : settle_base(&p->base);
  put_settle_begin(put, &row);
}

/* A reader may have made this PUT's row chosen on Q drives, which is too few for an answer. */
static bool put_base_is_on_w(const struct object_put *put) {
  const struct classification *base = &put->promise.round.base;
  const struct accept *a = &put->accept.round;
  uint32_t acked = base->acked | (version_cmp(&a->row.ver, &base->row.ver) == 0 ? a->acked : 0);
  return put->place.w == put->place.q || slots_count(acked) >= put->place.w;
}

/* An undetermined base becomes chosen only at the promised version. */
static void put_note_done(struct object_put *put) {
  const struct promise *p = &put->promise.round;
  struct row row = p->base.row;
  if (p->base.verdict == VERDICT_UNDETERMINED) row.ver = p->ver;
  put_deliver_found(put, &row);
}

bool put_promise_step(struct object_put *put) {
  if (!put->promise.done) return false;
  if (put->promise.err < 0) {
    put_fail(put, put->promise.err);
    return true;
  }
  const struct classification *base = &put->promise.round.base;
  if (base->verdict == VERDICT_UNDETERMINED && base->row.kind == ROW_KILLED) {
    /* A version that is being deleted is neither there nor gone until that is finished. */
    if (version_cmp(&base->row.ver, &put->settle.mark) < 0) put->promise.rounds = 0; /* progress */
    put->settle.mark = base->row.ver;
    put->settle.result = 0;
    put->state = PUT_SETTLE;
    put_settle_begin(put, &base->row);
    return true;
  }
  if (put->name.given && put_upload_look(put, base)) return true;
  if (put->foreign.on && put_foreign_looks(put)) return put->state != PUT_PROMISE;
  int err = put_condition(put, base);
  if (err == ERR_DONE) put_note_done(put);
  if (err == 0 && put->beneath.on) {
    put_beneath_begin(put);
  } else if (err == 0) {
    put->result.over_marker = base->verdict != VERDICT_ABSENT && base->row.kind == ROW_TOMB;
    put_propose(put);
  } else if ((base->verdict == VERDICT_UNDETERMINED && !MUTANT(UNSETTLED_412)) ||
             (err == ERR_DONE && !put_base_is_on_w(put)) || put_upload_gives_up(put, err)) {
    /* The base is settled first, because a failed condition would be wrong if the base rolled back
     * later. */
    put->settle.result = err;
    put->state = PUT_SETTLE;
    put_settle_base(put);
  } else {
    put_fail(put, err);
  }
  return true;
}

bool put_settle_step(struct object_put *put) {
  if (put->settle.running) return false;
  if (put->settle.err == 0 && put->settle.result < 0)
    put_fail(put, put->settle.result);
  else if (put->settle.err < 0 && put->settle.err != ERR_PROMISED &&
           put->settle.err != ERR_CONFLICT)
    put_fail(put, ERR_UNAVAILABLE);
  else if (put->promise.rounds >= PUT_PROMISE_ROUNDS)
    put_fail(put, ERR_CONFLICT);
  else
    put_promise_begin(put, PUT_PROMISE);
  return true;
}

/* ---- recovery ---- */

static void put_recover_chosen(struct object_put *put) {
  const struct classification *c = &put->promise.round.base;
  uint32_t missing = put->promise.round.gather->replied & ~(c->acked & c->healthy);
  put->result.ver = c->row.ver;
  put->result.missing = missing;
  commit_send_seen(put->o, &put->place, put->args.key, &c->row, c->acked & c->healthy,
                   c->acked & ~c->flagged);
  put_answer(put, 0);
}

/* The floor of some drive is at or above our version: it may have been chosen, deleted and purged.
 */
static bool put_recover_purged(const struct object_put *put) {
  const struct gather *g = put->promise.round.gather;
  slots_foreach(i, g->replied) {
    if (version_cmp(&g->replies->rows[i].floor, &put->accept.round.row.ver) >= 0) return true;
  }
  return false;
}

/* W drives have promised above our version, and the base is older, so ours is not chosen. That is
 * not yet a failure: a resolver that sees other drives may still propose it again above this
 * promise. Only a row that W drives accept at the promised version prevents that. We propose our
 * own, which is a success; or, if the drives have no room for it, the base or a tombstone. */
static void put_recover_dead(struct object_put *put) {
  const struct promise *p = &put->promise.round;
  /* A row of a versioned bucket below the base may still be taken for one that was acknowledged. */
  bool versioned = put->args.bucket.versioning != VERSIONING_OFF;
  bool killing = p->base.verdict == VERDICT_UNDETERMINED && p->base.row.kind == ROW_KILLED;
  if ((put->recover.err < 0 && versioned) || (put->conditional && killing)) {
    put_answer(put, ERR_UNKNOWN_OUTCOME);
  } else if (put_recover_purged(put) ||
             ((put->conditional || put->in_parts) && put_condition(put, &p->base) < 0)) {
    put_answer(put, ERR_UNKNOWN_OUTCOME);
  } else if (put->recover.err == 0) {
    put_propose(put);
  } else {
    put->recover.settled = true;
    put_settle_base(put);
  }
}

static void put_recover_settled(struct object_put *put) {
  put->recover.settled = false;
  if (put->settle.err == 0 && put->recover.err < 0)
    put_fail(put, put->recover.err); /* the base stands; ours never was */
  else if (put->settle.err == 0)
    put_answer(put, 0);
  else if (put->settle.err == ERR_PROMISED && put->recover.rounds < PUT_RECOVER_ROUNDS)
    put_recover_begin(put, put->recover.err);
  else
    put_answer(put, ERR_UNKNOWN_OUTCOME);
}

void put_recover_begin(struct object_put *put, int err) {
  put->recover.rounds++;
  put->recover.err = err;
  put_promise_begin(put, PUT_RECOVER);
}

/* Returns whether this PUT should propose its undetermined row itself, with its chunks. A settle
 * sends none, so a drive that has refused its chunk would lack it until the heal. The last round
 * settles all the same, because a settle does not fail when a single holder refuses. */
static bool put_recover_resends(const struct object_put *put) {
  const struct classification *c = &put->promise.round.base;
  const struct accept *a = &put->accept.round;
  if (c->verdict != VERDICT_UNDETERMINED || version_cmp(&c->row.ver, &a->row.ver) != 0)
    return false;
  if (a->pending || put->recover.err < 0 || put->recover.rounds >= PUT_RECOVER_ROUNDS) return false;
  return row_has_data(&c->row) && (a->refused & key_place_awake(&put->place) & ~c->healthy) &&
         !MUTANT(RECOVER_THIN);
}

bool put_recover_step(struct object_put *put) {
  const struct classification *c = &put->promise.round.base;
  if (!put->promise.done || put->settle.running) return false;
  if (put->recover.settled) {
    put_recover_settled(put);
    return true;
  }
  if (put->promise.err < 0) {
    put_answer(put, ERR_UNKNOWN_OUTCOME);
    return true;
  }
  /* The accept round is used again. Only a call to a local drive that hangs outlasts both waits. */
  if (put->accept.round.pending && put->recover.waits < 2) {
    accept_cancel(&put->accept.round,
                  put->recover.waits ? UINT32_MAX : ~key_place_awake(&put->place));
    if (!put->timer.armed) env_timer_start(put->env, &put->timer, OBJECT_SUSPECT_MS);
    return false;
  }
  bool absent = c->verdict == VERDICT_ABSENT;
  if (!absent && c->row.kind == ROW_KILLED && id128_eq(&c->row.op_id, &put->op_id)) {
    put->recover.deleted = true;
    put_answer(put, 0); /* It was chosen, because a client saw it and deleted it. */
  } else if (put_recover_resends(put)) {
    put_propose(put);
  } else if (!absent && id128_eq(&c->row.op_id, &put->op_id)) {
    put->recover.err = 0;
    if (c->verdict == VERDICT_CHOSEN && put_base_is_on_w(put)) {
      put_recover_chosen(put);
    } else {
      put->recover.settled = true;
      put->result.ver = put->promise.round.ver;
      put_settle_begin(put, &c->row);
    }
  } else if (!put->accept.round.pending &&
             (absent || version_cmp(&c->row.ver, &put->accept.round.row.ver) < 0)) {
    put_recover_dead(put);
  } else {
    put_answer(put, ERR_UNKNOWN_OUTCOME);
  }
  return true;
}
