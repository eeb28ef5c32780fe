/* promise.c: see promise.h. */
#include "storage/object/quorum/promise.h"

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "config/util/backoff.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/slots.h"

static void promise_end(struct promise *p, int err) {
  env_timer_stop(p->o->env, &p->timer);
  p->state = PROMISE_DONE;
  p->done(p, err);
}

static void promise_backoff(struct promise *p, unsigned doublings) {
  uint64_t span = backoff_ms(PROMISE_BACKOFF_MS, PROMISE_BACKOFF_MS << 6, doublings), jitter = 0;
  env_random(p->o->env, &jitter, sizeof jitter);
  p->state = PROMISE_BACKOFF;
  env_timer_start(p->o->env, &p->timer, 1 + jitter % span);
}

static bool promise_is_outbid(const struct gather *g) {
  slots_foreach(i, g->nacked) if (g->err[i] == ERR_PROMISED || g->err[i] == ERR_FLOOR) return true;
  return false;
}

/* Handles a try that can no longer reach its quorum. */
static void promise_lost(struct promise *p, const struct gather *g) {
  bool deleting = false;
  for (unsigned i = 0; i < p->place->n; i++) deleting |= g->err[i] == ERR_BUCKET_DELETING;
  version_raise(&p->seen, &g->nack_ver);
  if (deleting) {
    promise_end(p, ERR_BUCKET_DELETING);
  } else if (!promise_is_outbid(g)) {
    promise_end(p, ERR_UNAVAILABLE);
  } else if (p->tries >= OBJECT_RESOLVE_TRIES) {
    promise_end(p, ERR_CONFLICT);
  } else {
    STAT_ADD(p->o->stats.resolve_retries, 1);
#ifdef KOFN_SIM_MUTANTS
    if (sim_mutant == MUTANT_STALE_ROUND && !p->stale) p->stale = TAKE(p->gather);
#endif
    gather_close(TAKE(p->gather));
    promise_backoff(p, p->tries);
  }
}

/* Returns how long to wait for the other drives: not at all if the verdict is final, a while if
 * one more reply may decide it, and longer if the base cannot be decoded without them. */
static uint64_t promise_patience_ms(const struct promise *p) {
  const struct classification *c = &p->base;
  if (c->verdict == VERDICT_TOO_FEW) return OBJECT_SUSPECT_MS;
  if (p->thorough && gather_expects(p->gather)) return OBJECT_SUSPECT_MS;
  if (c->verdict != VERDICT_UNDETERMINED) return 0;
  if (row_has_data(&c->row) && !codec_decodable(p->o->codecs[p->place->pool], c->healthy))
    return OBJECT_SUSPECT_MS;
  return gather_expects(p->gather) ? settle_patience_ms(p->o, p->place, c) : 0;
}

#ifdef KOFN_SIM_MUTANTS
/* The mutant STALE_ROUND counts the replies of the first try as replies of this one. */
static const struct key_replies *promise_mixed(const struct promise *p, const struct gather *g,
                                               unsigned *granted) {
  static struct key_replies mixed;
  if (!p->stale) return g->replies;
  memcpy(&mixed, g->replies, offsetof(struct key_replies, rows) + g->place.n * sizeof *mixed.rows);
  slots_foreach(i, p->stale->replied & ~g->replied) {
    mixed.replied[i] = true;
    mixed.rows[i] = p->stale->replies->rows[i];
    ++*granted;
  }
  return &mixed;
}
#endif

/* One drive's word that the upload is over is enough. That is final, and the others have only
 * missed it. */
static bool promise_is_over(const struct gather *g) {
  slots_foreach(i, g->failed) if (g->err[i] == ERR_UPLOAD_OVER) return true;
  return false;
}

static void promise_step(void *arg, struct gather *g) {
  struct promise *p = arg;
  if (p->state != PROMISE_ASKING && p->state != PROMISE_WAITING) return;
  if (promise_is_over(g)) {
    promise_end(p, ERR_UPLOAD_OVER);
    return;
  }
  unsigned granted = slots_count(g->replied);
#ifdef KOFN_SIM_MUTANTS
  const struct key_replies *replies = promise_mixed(p, g, &granted);
#else
  const struct key_replies *replies = g->replies;
#endif
  unsigned need = MAX(p->place->q, p->admits ? p->place->w : 0);
  if (p->needs_all) need = p->place->n;
  /* After a refusal, a higher promise is a better hope than a drive that has fallen silent. */
  if (granted + slots_count(g->nacked ? gather_expects(g) : g->pending) < need) {
    promise_lost(p, g);
    return;
  }
  if (granted < need) {
    if (g->nacked) env_timer_start(p->o->env, &p->timer, OBJECT_SUSPECT_MS);
    return;
  }
  uint64_t now = env_now_ms(p->o->env);
  if (p->state == PROMISE_ASKING) {
    p->state = PROMISE_WAITING;
    p->granted_ms = now;
  }
  classify(p->place, replies, &p->base);
  /* A holder that has refused is not silent. It may lack the row, and tells a higher promise. */
  if (p->base.verdict == VERDICT_UNDETERMINED && (p->base.row.holders & g->nacked) &&
      p->tries < OBJECT_RESOLVE_TRIES && promise_is_outbid(g) && !MUTANT(REFUSAL_IS_SILENCE)) {
    promise_lost(p, g);
    return;
  }
  uint64_t patience = promise_patience_ms(p);
  uint64_t waited = now - p->granted_ms;
  if (g->pending && waited < patience) {
    env_timer_start(p->o->env, &p->timer, patience - waited);
    return;
  }
  if (p->base.unsaid && p->tries < OBJECT_RESOLVE_TRIES) { /* A probe for a mark has failed. */
    gather_close(TAKE(p->gather));
    promise_backoff(p, p->tries);
    return;
  }
  promise_end(p, p->base.verdict == VERDICT_TOO_FEW ? ERR_UNAVAILABLE : 0);
}

static void promise_ask(struct promise *p) {
  p->tries++;
  p->base = (struct classification){0};
  p->ver = object_layer_mint(p->o, &p->seen);
  p->state = PROMISE_ASKING;
  struct gather_args args = {.place = p->place,
                             .key = p->key,
                             .verb = PEER_PROMISE,
                             .ver = p->ver,
                             .ask = slots_all(p->place->n),
                             .step = promise_step,
                             .arg = p};
  int err = gather_start(p->o, &args, &p->gather);
  if (err < 0) promise_end(p, err);
}

static void promise_latch(void *arg) {
  struct promise *p = arg;
  if (latch_take(p->latch, promise_latch, p)) promise_ask(p);
}

static void promise_timer(struct env_timer *t) {
  struct promise *p = container_of(t, struct promise, timer);
  if (p->state == PROMISE_BACKOFF)
    promise_latch(p);
  else
    promise_step(p, p->gather);
}

void promise_start(struct promise *p, unsigned rounds) {
  p->timer.fire = promise_timer;
  if (rounds > 0) {
    promise_backoff(p, rounds);
    return;
  }
  p->state = PROMISE_BACKOFF;
  env_timer_start(p->o->env, &p->timer, 0);
}

void promise_close(struct promise *p) {
  if (!p->o) return;
  env_timer_stop(p->o->env, &p->timer);
  gather_close(TAKE(p->gather));
#ifdef KOFN_SIM_MUTANTS
  gather_close(TAKE(p->stale));
#endif
  p->state = PROMISE_IDLE;
}
