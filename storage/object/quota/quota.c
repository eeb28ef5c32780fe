/* quota.c: see quota.h. A loop keeps the limits of each owner whose buckets it writes to, and reads
 * them again before they get stale. A write without a quota therefore costs one look into a
 * table. */
#include "storage/object/quota/quota.h"

#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "storage/object/quota/account.h"
#include "storage/protocol/upload_key.h"

#define OWNER_CHAINS 256
#define REFRESH_MS (LIMITS_FRESH_MS * 3 / 4)
/* An account remembers since when it has watched a dead claim, until the claim's date says
 * enough. */
#define FORGET_MS (CLAIM_ANCIENT_MS + 60000)

struct quota {
  struct allowances allowances;
  struct object_layer *o;
  bool stopping;
  uint64_t tidied_ms;
  struct list chains[OWNER_CHAINS];
};

struct owner {
  struct list link;
  struct quota *quota;
  char id[CONFIG_CANONICAL_ID_LEN + 1];
  struct limits *limits; /* NULL before the first read */
  /* These say when the work began that has brought `limits`, that has last entered new buckets, and
   * that runs now. */
  uint64_t read_ms, entered_ms, busy_ms;
  bool busy;
  struct list waiting, accounts;
};

struct allowance {
  struct list link; /* in owner.waiting */
  struct env_timer *wake;
  uint64_t began_ms, trusted_from_ms;
  int err;
  struct hold of_bucket, of_owner;
};

/* ---- owners ---- */

static void owner_free(struct owner *w) {
  list_foreach_safe(it, &w->accounts) account_free(container_of(it, struct account, link));
  list_remove(&w->link);
  free(w->limits);
  free(w);
}

static void owner_tidy(struct owner *w) {
  list_foreach_safe(it, &w->accounts) {
    struct account *a = container_of(it, struct account, link);
    if (account_idle(a, FORGET_MS)) account_free(a);
  }
  if (!w->busy && list_empty(&w->accounts) && w->read_ms < w->quota->tidied_ms) owner_free(w);
}

static void owner_stop(struct owner *w) {
  list_foreach(it, &w->accounts) account_stop(container_of(it, struct account, link));
}

static void owners_each(struct quota *q, void (*each)(struct owner *w)) {
  for (unsigned i = 0; i < OWNER_CHAINS; i++)
    list_foreach_safe(it, &q->chains[i]) each(container_of(it, struct owner, link));
}

/* Returns NULL without memory. */
static struct owner *owner_of(struct quota *q, const struct bucket_info *bucket, uint64_t now) {
  struct list *chain = &q->chains[crc32c(0, bucket->owner, strlen(bucket->owner)) % OWNER_CHAINS];
  if (now - q->tidied_ms >= FORGET_MS) {
    owners_each(q, owner_tidy);
    q->tidied_ms = now;
  }
  list_foreach(it, chain) {
    struct owner *w = container_of(it, struct owner, link);
    if (strcmp(w->id, bucket->owner) == 0) return w;
  }
  struct owner *w = calloc(1, sizeof *w);
  if (!w) return nullptr;
  w->quota = q;
  memcpy(w->id, bucket->owner, sizeof w->id);
  list_init(&w->waiting);
  list_init(&w->accounts);
  list_push_back(chain, &w->link);
  return w;
}

static void owner_has_read(void *arg, int err, struct limits *limits) {
  struct owner *w = arg;
  w->busy = false;
  if (err == 0) {
    free(w->limits);
    w->limits = limits;
    w->read_ms = w->busy_ms;
  }
  for (struct list *it; (it = list_pop_front(&w->waiting));) {
    struct allowance *a = container_of(it, struct allowance, link);
    if (err < 0) a->err = err == ERR_TOO_LARGE ? ERR_USER_QUOTA : ERR_UNAVAILABLE;
    env_timer_start(w->quota->o->env, a->wake, 0);
  }
}

static void owner_has_read_entered(void *arg, int err, struct limits *limits) {
  struct owner *w = arg;
  if (err == 0) w->entered_ms = w->busy_ms;
  owner_has_read(w, err, limits);
}

static void owner_has_entered(void *arg, int err) {
  struct owner *w = arg;
  if (err == 0) err = limits_read_start(w->quota->o, w->id, owner_has_read_entered, w);
  if (err < 0) owner_has_read(w, err, nullptr);
}

/* Reads the limits, after entering the owner's new buckets if `enters` is set. */
static void owner_refresh(struct owner *w, bool enters) {
  struct object_layer *o = w->quota->o;
  if (w->busy) return;
  w->busy = true;
  w->busy_ms = env_now_ms(o->env);
  int err = enters ? limits_change_start(o, w->id, nullptr, owner_has_entered, w)
                   : limits_read_start(o, w->id, owner_has_read, w);
  if (err < 0) owner_has_read(w, err, nullptr);
}

/* Opens a hold, unless `most` is no quota. */
static void owner_hold(struct owner *w, const struct id128 *bucket, const struct quota_amount *most,
                       struct allowance *a, struct hold *h) {
  struct account *account = nullptr;
  if (!quota_is_set(most)) return;
  list_foreach(it, &w->accounts) {
    struct account *known = container_of(it, struct account, link);
    if (id128_eq(&known->bucket, bucket)) account = known;
  }
  if (!account && (account = account_new(w->quota->o, w->id, bucket))) {
    list_push_back(&w->accounts, &account->link);
    if (w->quota->stopping) account_stop(account);
  }
  if (account)
    hold_open(h, account, most, a->wake);
  else
    a->err = ERR_SLOW_DOWN;
}

/* ---- writes ---- */

static void allowance_end(struct allowance *a) {
  if (!a) return;
  list_remove(&a->link);
  hold_close(&a->of_bucket);
  hold_close(&a->of_owner);
  free(a);
}

/* Finds the quotas of a write. Returns 1 once its holds are open or it needs none. */
static int allowance_open(struct quota *q, const struct bucket_info *bucket, struct env_timer *wake,
                          struct allowance **allowance) {
  struct id128 uuid = bucket_identity(&bucket->uuid);
  struct allowance *a = *allowance;
  uint64_t now = env_now_ms(q->o->env), began_ms = a ? a->began_ms : now;
  struct owner *w = owner_of(q, bucket, now);
  if (!w) return ERR_SLOW_DOWN;
  const uint64_t from_ms = a ? a->trusted_from_ms : caches_trusted_from(q->o, CACHED_QUOTAS);
  bool fresh = w->limits && w->read_ms >= from_ms && began_ms < w->read_ms + LIMITS_FRESH_MS;
  const struct bucket_limit *named = fresh ? limits_find(w->limits, &uuid) : nullptr;
  bool unlimited = fresh && !named && !quota_is_set(&w->limits->most);
  if ((named || unlimited) && now - w->read_ms >= REFRESH_MS) owner_refresh(w, false);
  if (unlimited) {
    allowance_end(TAKE(*allowance));
    return 1;
  }

  if (!a) a = *allowance = malloc(sizeof *a);
  if (!a) return ERR_SLOW_DOWN;
  *a = (struct allowance){.wake = wake, .began_ms = began_ms, .trusted_from_ms = from_ms};
  /* If the instances differ after entering, the write has the old one, and drives refuse it. */
  if (named && (limit_names_instance(named, bucket) || w->entered_ms > began_ms)) {
    owner_hold(w, &uuid, &named->most, a, &a->of_bucket);
    owner_hold(w, &(struct id128){{0}}, &w->limits->most, a, &a->of_owner);
    return a->err < 0 ? a->err : 1;
  }
  if (fresh && w->entered_ms > began_ms) return ERR_NO_SUCH_BUCKET;
  list_push_back(&w->waiting, &a->link);
  owner_refresh(w, fresh);
  return 0;
}

static int allowance_ask(struct allowances *all, const struct bucket_info *bucket,
                         struct quota_amount amount, struct env_timer *wake,
                         struct allowance **allowance) {
  struct quota *q = container_of(all, struct quota, allowances);
  struct allowance *a = *allowance;
  if (a && (a->err < 0 || list_linked(&a->link))) return a->err;
  if (!a || (!a->of_bucket.account && !a->of_owner.account)) {
    int opened = allowance_open(q, bucket, wake, allowance);
    a = *allowance;
    if (opened <= 0 || !a) return opened;
  }
  /* Every write takes the two in this order, so that no two writes wait for each other. */
  int allowed = hold_ask(&a->of_bucket, amount);
  return allowed <= 0 ? allowed : hold_ask(&a->of_owner, amount);
}

static void allowance_expect(struct allowances *all, const struct bucket_info *bucket) {
  struct quota *q = container_of(all, struct quota, allowances);
  const uint64_t now = env_now_ms(q->o->env);
  struct owner *w = q->stopping ? nullptr : owner_of(q, bucket, now);
  if (w && w->limits && now - w->read_ms >= REFRESH_MS) owner_refresh(w, false);
}

int quota_open(struct object_layer *o) {
  struct quota *q = malloc(sizeof *q);
  if (!q) return -ENOMEM;
  *q = (struct quota){.allowances = {allowance_ask, allowance_end, allowance_expect}, .o = o};
  for (unsigned i = 0; i < OWNER_CHAINS; i++) list_init(&q->chains[i]);
  o->allowances = &q->allowances;
  return 0;
}

void quota_stop(struct object_layer *o) {
  if (!o->allowances) return;
  struct quota *q = container_of(o->allowances, struct quota, allowances);
  q->stopping = true;
  owners_each(q, owner_stop);
}

void quota_close(struct object_layer *o) {
  if (!o->allowances) return;
  struct quota *q = container_of(o->allowances, struct quota, allowances);
  o->allowances = nullptr;
  owners_each(q, owner_free);
  free(q);
}
