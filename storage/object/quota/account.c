/* account.c: see account.h. */
#include "storage/object/quota/account.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"

#define HOLD_WAIT_MS (CLAIM_DEAD_MS + 3000) /* long enough to outlive a dead host's claim */
#define HOLD_BLIND_MS 3000                  /* while rounds fail */
/* A refusal waits for the drives to count recent deletes, but less than clients wait for 100
 * Continue. */
#define HOLD_SETTLE_MS 800
#define LOOK_AGAIN_MS 40
#define RETRY_MS 200
#define BACKOFF_MS_MAX 1000u
#define SPARE_PART 8 /* all loops together keep about this part of the room as their spares */

static const struct quota_amount nothing;

static struct quota_amount plus(struct quota_amount a, struct quota_amount b) {
  for (unsigned i = 0; i < QUOTA_KINDS; i++) a.of[i] += MIN(b.of[i], UINT64_MAX - a.of[i]);
  return a;
}

static struct quota_amount minus(struct quota_amount a, struct quota_amount b) {
  for (unsigned i = 0; i < QUOTA_KINDS; i++) a.of[i] -= MIN(a.of[i], b.of[i]);
  return a;
}

static struct quota_amount least(struct quota_amount a, struct quota_amount b) {
  return minus(a, minus(a, b));
}

static bool fits(struct quota_amount a, struct quota_amount into) {
  return a.of[QUOTA_BYTES] <= into.of[QUOTA_BYTES] && a.of[QUOTA_OBJECTS] <= into.of[QUOTA_OBJECTS];
}

static bool any(struct quota_amount a) {
  return !fits(a, nothing);
}

static struct quota_amount amount_of(const struct usage *u) {
  return (struct quota_amount){
      {[QUOTA_BYTES] = u->bytes, [QUOTA_OBJECTS] = u->objects + u->uploads}};
}

static uint64_t account_now(const struct account *a) {
  return env_now_ms(a->o->env);
}

static int account_refusal(const struct account *a) {
  return id128_is_zero(&a->bucket) ? ERR_USER_QUOTA : ERR_BUCKET_QUOTA;
}

/* ---- holds and the spare ---- */

static bool hold_waits(const struct hold *h) {
  return h->err == 0 && !fits(h->wanted, h->held);
}

static void hold_begin_wait(struct hold *h) {
  if (hold_waits(h)) return;
  h->since_ms = account_now(h->account);
  h->since_round = h->account->round.number;
}

static bool hold_take_spare(struct hold *h) {
  struct quota_amount lacking = minus(h->wanted, h->held);
  struct account *a = h->account;
  if (!fits(lacking, a->spare)) return false;
  a->spare = minus(a->spare, lacking);
  a->room = minus(a->room, lacking);
  h->held = h->wanted;
  return true;
}

static void hold_wake(struct hold *h, int err) {
  h->err = err;
  env_timer_start(h->account->o->env, h->wake, 0);
}

struct holds_sum {
  struct quota_amount held;
  struct quota_amount needed; /* by those waiting writes that the room seems to fit */
  bool waiting;
};

static struct holds_sum holds_add_up(const struct account *a) {
  struct holds_sum sum = {0};
  list_foreach(it, &a->holds) {
    const struct hold *h = container_of(it, struct hold, link);
    sum.held = plus(sum.held, h->held);
    if (!hold_waits(h)) continue;
    struct quota_amount with = plus(sum.needed, minus(h->wanted, h->held));
    if (fits(with, a->room)) sum.needed = with;
    sum.waiting = true;
  }
  return sum;
}

/* Other loops may soon take a claim that was not renewed for dead, so its writes must ask anew. */
static void account_check_lease(struct account *a) {
  if (!a->lease_ends_ms || account_now(a) < a->lease_ends_ms) return;
  a->lease_ends_ms = 0;
  a->spare = nothing;
  list_foreach(it, &a->holds) {
    struct hold *h = container_of(it, struct hold, link);
    hold_begin_wait(h);
    h->held = nothing;
  }
}

static void demand_age(struct account *a) {
  uint64_t period = account_now(a) / CLAIM_RENEW_MS;
  if (period == a->demand.period) return;
  a->demand.before = period == a->demand.period + 1 ? a->demand.now : nothing;
  a->demand.now = nothing;
  a->demand.period = period;
}

/* Returns the spare that the loop should have. Near the limit that is none. */
static struct quota_amount spare_wanted(struct account *a) {
  struct quota_amount share = a->room;
  demand_age(a);
  for (unsigned i = 0; i < QUOTA_KINDS; i++)
    share.of[i] /= (uint64_t)SPARE_PART * (a->claims.others + 1);
  if (a->thrifty || !fits(a->demand.latest, share)) return nothing;
  struct quota_amount recent = plus(a->demand.now, a->demand.before);
  return least(plus(recent, recent), share);
}

/* ---- rounds ---- */

/* Decides when the next round begins. */
static void account_advance(struct account *a) {
  if (a->round.runs) return;
  struct holds_sum sum = holds_add_up(a);
  uint64_t now = account_now(a), due = any(a->claimed) ? a->renew_ms : UINT64_MAX;
  if (sum.waiting) due = MIN(due, a->look_ms);
  if (!any(a->spare) && !fits(a->claimed, sum.held)) due = now; /* others may wait for the rest */
  due = MAX(due, a->retry_ms);
  a->o->running -= a->active;
  a->active = due != UINT64_MAX;
  a->o->running += a->active;
  if (a->active)
    env_timer_start(a->o->env, &a->timer, due - MIN(due, now));
  else
    env_timer_stop(a->o->env, &a->timer);
}

static void round_end(struct account *a, int err) {
  uint64_t now = account_now(a);
  free(TAKE(a->round.buckets));
  a->round.runs = false;
  if (err < 0) a->retry_ms = now + RETRY_MS;
  list_foreach(it, &a->holds) {
    struct hold *h = container_of(it, struct hold, link);
    if (hold_waits(h) && now - h->since_ms >= (err < 0 ? HOLD_BLIND_MS : HOLD_WAIT_MS))
      hold_wake(h, err < 0 ? ERR_UNAVAILABLE : ERR_SLOW_DOWN);
  }
  account_advance(a);
}

/* Loops that have claimed the same room all step back, each for a random time. */
static uint64_t round_backoff_ms(struct account *a) {
  uint32_t dice;
  env_random(a->o->env, &dice, sizeof dice);
  a->collisions = MIN(a->collisions + 1, 6u);
  uint64_t took = account_now(a) - a->round.began_ms + 1;
  return took + dice % MAX(MIN(took << a->collisions, (uint64_t)BACKOFF_MS_MAX), 4 * took);
}

/* `left` is what the quota has beyond the counted use, and `taken` what may yet be added to
 * that. */
static void round_decide(struct account *a, struct quota_amount left, struct quota_amount taken,
                         bool changing) {
  struct quota_amount unclaimed = minus(left, taken);
  uint64_t now = account_now(a), pause_ms = UINT64_MAX;
  account_check_lease(a);
  a->room = plus(unclaimed, a->spare);
  if (a->lease_ends_ms) a->spare = plus(a->spare, least(a->round.asked, unclaimed));
  list_foreach(it, &a->holds) {
    struct hold *h = container_of(it, struct hold, link);
    if (!hold_waits(h)) continue;
    bool measured = h->since_round < a->round.number;
    bool settled = !changing || a->round.began_ms >= h->since_ms + HOLD_SETTLE_MS;
    if (hold_take_spare(h))
      hold_wake(h, 0);
    else if (measured && settled && !fits(h->wanted, left))
      hold_wake(h, account_refusal(a));
    else
      pause_ms = MIN(pause_ms, measured ? LOOK_AGAIN_MS + (now - h->since_ms) / 32 : 0);
  }
  a->spare = least(a->spare, spare_wanted(a));
  if (pause_ms == UINT64_MAX || any(holds_add_up(a).needed)) pause_ms = 0;
  if (!fits(a->round.needed, unclaimed))
    pause_ms = round_backoff_ms(a);
  else if (any(a->round.needed))
    a->collisions = 0;
  a->look_ms = now + pause_ms;
}

static void round_measured(void *arg) {
  struct account *a = arg;
  struct quota_amount left = a->round.most, taken = a->round.kept;
  bool known = true, changing = false;
  if (!MUTANT(QUOTA_IGNORES_CLAIMS)) taken = plus(taken, a->claims.of_others);
  for (unsigned i = 0; i < a->round.count; i++) {
    const struct measured *b = &a->round.buckets[i];
    left = minus(left, amount_of(&b->used));
    if (!MUTANT(QUOTA_IGNORES_UNDECIDED)) taken = plus(taken, amount_of(&b->undecided));
    known = known && b->known;
    changing = changing || b->changing;
  }
  if (known) round_decide(a, left, taken, changing);
  round_end(a, known ? 0 : ERR_UNAVAILABLE);
}

static int round_measure(struct account *a, const struct limits *limits) {
  const struct bucket_limit *first = limits->buckets;
  a->round.most = limits->most;
  a->round.count = limits->count;
  if (!id128_is_zero(&a->bucket)) {
    first = limits_find(limits, &a->bucket);
    a->round.most = first ? first->most : QUOTA_UNLIMITED;
    a->round.count = first != nullptr;
  }
  a->round.buckets = calloc(a->round.count + 1, sizeof *a->round.buckets);
  if (!a->round.buckets) return -ENOMEM;
  for (unsigned i = 0; first && i < a->round.count; i++)
    a->round.buckets[i] = (struct measured){.uuid = first[i].uuid, .pool = first[i].pool};
  return measure_start(a->o, a->round.buckets, a->round.count, round_measured, a);
}

static void round_has_limits(void *arg, int err, struct limits *limits) {
  if (err == 0) err = round_measure(arg, limits);
  free(limits);
  if (err < 0) round_end(arg, err);
}

/* The limits are read after the list, so that they name every bucket that has been written to. */
static void round_listed(struct claims *c, int err) {
  struct account *a = container_of(c, struct account, claims);
  if (err == 0) err = limits_read_start(a->o, a->owner, round_has_limits, a);
  if (err < 0) round_end(a, err);
}

static void round_claimed(struct claims *c, int err) {
  struct account *a = container_of(c, struct account, claims);
  account_check_lease(a);
  if (err == 0) {
    a->lease_ends_ms = a->round.began_ms + CLAIM_LEASE_MS;
    a->renew_ms = a->round.began_ms + CLAIM_RENEW_MS;
  }
  if (err == 0 && a->round.looks) err = claims_read_start(c, round_listed);
  if (err < 0 || !a->round.looks) round_end(a, err);
}

static void round_begin(struct env_timer *t) {
  struct account *a = container_of(t, struct account, timer);
  account_check_lease(a);
  struct holds_sum sum = holds_add_up(a);
  struct quota_amount spare = spare_wanted(a);
  bool may_ask = account_now(a) >= a->look_ms, had_claim = any(a->claimed);
  a->spare = least(a->spare, spare);
  a->round.runs = true;
  a->round.number++;
  a->round.began_ms = account_now(a);
  a->round.kept = plus(sum.held, a->spare);
  a->round.needed = may_ask ? minus(sum.needed, a->spare) : nothing;
  a->round.asked = may_ask ? minus(plus(sum.needed, spare), a->spare) : nothing;
  a->round.looks = may_ask && (sum.waiting || any(a->round.asked));
  a->claimed = plus(a->round.kept, a->round.asked);
  if (!had_claim && !any(a->claimed)) {
    round_claimed(&a->claims, 0);
    return;
  }
  int err = claims_write_start(&a->claims, any(a->claimed) ? &a->claimed : nullptr, round_claimed);
  if (err < 0) round_end(a, err);
}

/* ---- the caller's side ---- */

struct account *account_new(struct object_layer *o, const char *owner, const struct id128 *bucket) {
  struct account *a = malloc(sizeof *a);
  if (!a) return nullptr;
  *a = (struct account){.bucket = *bucket, .o = o, .owner = owner, .timer.fire = round_begin};
  list_init(&a->holds);
  claims_open(&a->claims, o, owner, bucket);
  return a;
}

bool account_idle(const struct account *a, uint64_t for_ms) {
  return !a->active && list_empty(&a->holds) && account_now(a) - a->used_ms >= for_ms;
}

void account_free(struct account *a) {
  assert(!a->active);
  list_remove(&a->link);
  claims_close(&a->claims);
  free(a);
}

void account_stop(struct account *a) {
  a->thrifty = true;
  a->spare = nothing;
  account_advance(a);
}

void hold_open(struct hold *h, struct account *a, const struct quota_amount *most,
               struct env_timer *wake) {
  *h = (struct hold){.account = a, .wake = wake};
  list_push_back(&a->holds, &h->link);
  if (!fits(a->most, *most)) a->spare = a->room = a->round.asked = nothing; /* it was lowered */
  a->most = *most;
  a->used_ms = account_now(a);
}

int hold_ask(struct hold *h, struct quota_amount amount) {
  struct account *a = h->account;
  if (!a) return 1;
  account_check_lease(a);
  if (!fits(amount, h->held) && !fits(amount, a->most)) h->err = account_refusal(a);
  if (h->err < 0) return h->err;
  if (!fits(amount, h->wanted)) {
    demand_age(a);
    a->demand.latest = minus(amount, h->wanted);
    a->demand.now = plus(a->demand.now, a->demand.latest);
    hold_begin_wait(h);
    h->wanted = amount;
  }
  if (hold_take_spare(h)) return 1;
  account_advance(a);
  return 0;
}

void hold_close(struct hold *h) {
  struct account *a = TAKE(h->account);
  if (!a) return;
  list_remove(&h->link);
  if (!any(a->spare)) account_advance(a);
}
