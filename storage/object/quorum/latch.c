/* latch.c: see latch.h.
 *
 *   TRYING -> HELD, or after a refusal -> IDLE -> latch_take -> WAITING -> HELD | SKIPPED
 *
 * A waiter polls. Each poll gives up what that drive had granted before, so two waiters with a part
 * of a quorum each cannot deadlock: all drives prefer the older one. */
#include "storage/object/quorum/latch.h"

#include <stdlib.h>

#include "config/base/invariant.h"
#include "storage/object/quorum/oneway.h"
#include "storage/protocol/slots.h"

#define LATCH_RENEW_MS 500
#define LATCH_LOOK_MS 1000      /* A latch that was taken once yields only after so long. */
#define LATCH_IDLE_MS_MAX 30000 /* After that, renewals cost more than asking again. */
#define LATCH_POLL_MS_MAX 50

enum latch_state { STATE_IDLE, STATE_TRYING, STATE_WAITING, STATE_HELD, STATE_SKIPPED };

struct latch {
  struct object_layer *o;
  struct key_place place;
  struct latch_request request;
  enum latch_state state;
  bool taken, contended;
  unsigned refs;       /* the owner, and each call */
  unsigned generation; /* counts the states; a reply to an earlier one is ignored */
  uint32_t known;      /* the slots that may have an entry */
  uint32_t pending;
  uint32_t granted, refused, failed; /* by each slot's last reply */
  struct {
    uint32_t asked;   /* 0 once enough have replied */
    unsigned blocker; /* the first slot with the shortest queue */
    uint64_t ahead, ahead_before;
    uint64_t all_asked_ms, moved_ms;
  } poll;
  uint64_t created_ms, renewed_ms;
  struct env_timer timer, wake;
  latch_cb cb;
  void *arg;
  size_t key_len;
  uint8_t key[] _counted_by_(key_len);
};

struct latch_call {
  struct peer_call call;
  struct latch *latch;
  unsigned generation;
};

static unsigned latch_quorum(const struct latch *l) {
  const unsigned quorum = l->request.exclusive ? l->place.q : l->place.r;
  return MUTANT(LATCH_MINORITY) ? MAX(quorum - 1, 1u) : quorum;
}

static bool latch_is_hopeless(const struct latch *l) {
  return l->place.n - slots_count(l->failed) < latch_quorum(l);
}

static void latch_unref(struct latch *l) {
  if (--l->refs > 0) return;
  l->o->running--;
  free(l);
}

static struct latch_request latch_request(const struct latch *l, enum latch_op op) {
  struct latch_request request = l->request;
  request.op = op;
  return request;
}

static void latch_tell(struct latch *l, enum latch_op op) {
  const struct peer_request req = {
      .verb = PEER_LATCH, .ver.hlc = l->o->hlc_last.hlc, .latch = latch_request(l, op)};
  (void)oneway_send(l->o, &l->place, slice_of(l->key, l->key_len), &req, l->known, nullptr,
                    nullptr);
}

static void latch_enter(struct latch *l, enum latch_state state) {
  l->state = state;
  l->generation++;
  l->pending = l->granted = l->refused = l->failed = 0;
}

static void latch_release(struct latch *l, enum latch_state state) {
  if (l->known) latch_tell(l, LATCH_RELEASE);
  l->known = 0;
  env_timer_stop(l->o->env, &l->timer);
  latch_enter(l, state);
}

static void latch_wake(struct latch *l) {
  if (l->cb) env_timer_start(l->o->env, &l->wake, 0);
}

static void latch_woken(struct env_timer *t) {
  struct latch *l = container_of(t, struct latch, wake);
  const latch_cb cb = TAKE(l->cb);
  if (cb) cb(l->arg);
}

static void latch_skip(struct latch *l) {
  latch_release(l, STATE_SKIPPED);
  latch_wake(l);
}

/* ---- asking ---- */

static void latch_replied(struct peer_call *call);

/* A slot has one call at a time, so a grant is that drive's last word. */
static void latch_ask(struct latch *l, enum latch_op op, uint32_t to) {
  slots_foreach(i, to & ~l->pending) {
    if (!MUTANT(LATCH_OLD_GRANT)) l->granted &= ~(1u << i);
    struct latch_call *c = l->place.peers[i]->up ? calloc(1, sizeof *c) : nullptr;
    if (!c) {
      l->failed |= 1u << i;
      continue;
    }
    c->latch = l;
    c->generation = l->generation;
    c->call.done = latch_replied;
    object_layer_request(l->o, &l->place, i, slice_of(l->key, l->key_len), PEER_LATCH, &c->call);
    c->call.req.latch = latch_request(l, op);
    l->refs++;
    l->known |= 1u << i;
    l->pending |= 1u << i;
    peer_send(l->place.peers[i], &c->call);
  }
}

/* Far back in the queue, it is enough to watch one drive. */
static void latch_poll(struct latch *l) {
  const uint64_t now = env_now_ms(l->o->env);
  const bool all = l->poll.ahead <= 1 || l->granted || !l->place.peers[l->poll.blocker]->up ||
                   now - l->poll.all_asked_ms >= LATCH_RENEW_MS;
  if (all) l->poll.all_asked_ms = now;
  l->poll.asked = all ? slots_all(l->place.n) : 1u << l->poll.blocker;
  l->poll.ahead = 0;
  latch_ask(l, LATCH_WAIT, l->poll.asked);
  env_timer_start(l->o->env, &l->timer, LATCH_RENEW_MS);
  if (latch_is_hopeless(l)) latch_skip(l);
}

static void latch_queue(struct latch *l) {
  latch_enter(l, STATE_WAITING);
  if (!l->request.since) l->request.since = object_layer_version_ms(l->o);
  l->poll.ahead = l->poll.ahead_before = 0;
  l->poll.moved_ms = env_now_ms(l->o->env);
  latch_poll(l);
}

/* Schedules the next poll, without waiting for slow drives. */
static void latch_poll_end(struct latch *l) {
  const uint32_t asked = l->poll.asked, replied = asked & ~l->pending & ~l->failed;
  if (!asked || ((asked & l->pending) && slots_count(replied) < latch_quorum(l))) return;
  const uint64_t now = env_now_ms(l->o->env), ahead = l->poll.ahead;
  l->poll.asked = 0;
  if (ahead && ahead < l->poll.ahead_before) {
    l->poll.moved_ms = now;
    latch_wake(l);
  }
  if (ahead && (ahead < l->poll.ahead_before || !l->poll.ahead_before))
    l->poll.ahead_before = ahead;
  const uint64_t delay_ms = ahead ? ahead + (now - l->poll.moved_ms) / 8 : 1;
  env_timer_start(l->o->env, &l->timer, MIN(delay_ms, (uint64_t)LATCH_POLL_MS_MAX));
}

static void latch_note(struct latch *l, const struct peer_call *call) {
  const struct peer_reply *reply = &call->reply;
  const uint32_t bit = 1u << call->req.slot;
  l->pending &= ~bit;
  l->refused &= ~bit;
  l->failed &= ~bit;
  if (reply->err < 0) {
    l->failed |= bit;
  } else if (reply->latch.ahead) {
    l->refused |= bit;
    l->contended = true;
    if (l->poll.ahead && l->poll.ahead <= reply->latch.ahead) return;
    l->poll.blocker = call->req.slot;
    l->poll.ahead = reply->latch.ahead;
  } else {
    l->granted |= bit;
    /* The caller may have read the key before the last holder took its promises. */
    object_layer_saw(l->o, &(struct version){.hlc = reply->latch.released_hlc});
  }
}

static void latch_decide(struct latch *l) {
  INVARIANT(l->state == STATE_TRYING || l->state == STATE_WAITING);
  INVARIANT(!(l->granted & ~l->known));
  INVARIANT(!(l->granted & (l->pending | l->refused)) || MUTANT(LATCH_OLD_GRANT));
  if (slots_count(l->granted) >= latch_quorum(l)) {
    if (l->state == STATE_WAITING) env_timer_start(l->o->env, &l->timer, LATCH_RENEW_MS);
    latch_enter(l, STATE_HELD);
    latch_wake(l);
  } else if (latch_is_hopeless(l)) {
    latch_release(l, l->taken ? STATE_SKIPPED : STATE_IDLE);
    latch_wake(l);
  } else if (l->state == STATE_WAITING) {
    latch_poll_end(l);
  } else if (l->refused && l->taken) {
    latch_queue(l);
  } else if (l->refused) {
    latch_release(l, STATE_IDLE);
  }
}

static void latch_replied(struct peer_call *call) {
  struct latch_call *c = container_of(call, struct latch_call, call);
  struct latch *l = c->latch;
  if (c->generation == l->generation) {
    latch_note(l, call);
    if (l->state != STATE_HELD)
      latch_decide(l);
    else if (l->refused && !l->taken) /* Another writer waits. */
      latch_release(l, STATE_IDLE);
  }
  peer_call_release(call);
  free(c);
  latch_unref(l);
}

/* Keeps a tentative latch. The replies tell whether another writer wants it. */
static void latch_linger(struct latch *l) {
  const uint64_t now = env_now_ms(l->o->env);
  env_timer_start(l->o->env, &l->timer, LATCH_TENTATIVE_MS);
  if (now - l->renewed_ms >= LATCH_LEASE_MS * 2 / 3 || now - l->created_ms >= LATCH_IDLE_MS_MAX) {
    latch_release(l, STATE_IDLE);
  } else if (l->state == STATE_HELD) {
    if (slots_count(l->known & ~l->pending & ~l->failed) >= latch_quorum(l)) l->renewed_ms = now;
    latch_ask(l, LATCH_RENEW, l->known);
  }
}

static void latch_timer(struct env_timer *t) {
  struct latch *l = container_of(t, struct latch, timer);
  env_timer_start(l->o->env, t, LATCH_RENEW_MS);
  if (!l->taken) {
    latch_linger(l);
  } else if (l->state == STATE_HELD) {
    latch_tell(l, LATCH_RENEW);
  } else if (l->state == STATE_TRYING) { /* Its READ waits for a disk, while the lease runs. */
    latch_queue(l);
  } else if (env_now_ms(l->o->env) - l->poll.moved_ms >= LATCH_WAIT_MS_MAX) {
    latch_skip(l);
  } else if (l->refused || !l->poll.asked || !l->pending) {
    latch_poll(l);
  }
}

/* ---- the owner's calls ---- */

struct latch *latch_new(struct object_layer *o, const struct key_place *place, struct slice key,
                        enum latch_mode mode) {
  if (!o->latches) return nullptr;
  if (mode == LATCH_SHARED && MUTANT(LATCH_NOT_SHARED)) return nullptr;
  /* An exclusive latch meets every other one on some drive. */
  INVARIANT(place->q + place->r > place->n);
  INVARIANT(2 * place->q > place->n);
  struct latch *l = malloc(sizeof *l + key.len);
  if (!l) return nullptr;
  *l = (struct latch){.o = o,
                      .place = *place,
                      .request.exclusive = mode == LATCH_EXCLUSIVE,
                      .state = STATE_TRYING,
                      .refs = 1,
                      .timer.fire = latch_timer,
                      .wake.fire = latch_woken,
                      .key_len = key.len};
  memcpy(l->key, key.data, key.len);
  env_random(o->env, &l->request.ticket, sizeof l->request.ticket);
  o->running++;
  l->created_ms = l->renewed_ms = env_now_ms(o->env);
  env_timer_start(o->env, &l->timer, LATCH_TENTATIVE_MS);
  return l;
}

void latch_free(struct latch *l) {
  if (!l) return;
  latch_release(l, STATE_SKIPPED);
  env_timer_stop(l->o->env, &l->wake);
  latch_unref(l);
}

void latch_try(struct latch *l) {
  if (l) latch_ask(l, LATCH_TRY, slots_all(l->place.n));
}

struct latch *latch_try_exclusive(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                                  struct slice key) {
  if (!o->latches) return nullptr;
  const struct key_place place = object_layer_place(o, pool, bucket, key);
  struct latch *l = latch_new(o, &place, key, LATCH_EXCLUSIVE);
  latch_try(l);
  return l;
}

void latch_try_with(struct latch *l, struct peer_request *read) {
  if (!l || l->state != STATE_TRYING) return;
  read->latch = latch_request(l, LATCH_TRY);
  l->known |= 1u << read->slot;
}

void latch_tried(struct latch *l, const struct peer_call *read) {
  if (!l || l->state != STATE_TRYING) return;
  latch_note(l, read);
  latch_decide(l);
}

bool latch_take(struct latch *l, latch_cb cb, void *arg) {
  if (!l) return true;
  l->taken = true;
  if (l->state == STATE_IDLE || (l->state == STATE_TRYING && !l->known)) latch_queue(l);
  const bool may_write = l->state == STATE_HELD || l->state == STATE_SKIPPED;
  l->cb = may_write ? nullptr : cb;
  l->arg = arg;
  if (may_write) env_timer_stop(l->o->env, &l->wake);
  return may_write;
}

bool latch_take_to_read(struct latch *l, latch_cb cb, void *arg) {
  if (!latch_take(l, cb, arg)) return false;
  latch_set_tentative(l, true);
  return true;
}

bool latch_was_contended(const struct latch *l) {
  return l && l->contended;
}

void latch_set_tentative(struct latch *l, bool tentative) {
  if (!l || l->state != STATE_HELD || l->taken == !tentative) return;
  l->taken = !tentative;
  if (!tentative) return;
  l->renewed_ms = env_now_ms(l->o->env);
  if (l->contended) latch_tell(l, LATCH_RENEW);
  env_timer_start(l->o->env, &l->timer, LATCH_LOOK_MS);
}

void latch_release_with(struct latch *l, struct peer_request *commit, uint32_t to) {
  if (!l) return;
  commit->latch = latch_request(l, LATCH_RELEASE);
  l->known &= ~to;
}
