/* account.h: one event loop's share of one quota (docs/internals/quota.md).
 *
 *   a round:  write the claim -> list the other claims -> read the limits -> measure -> decide
 *
 * Of two loops that claim the same room, at least one sees the other, because each writes before it
 * lists. A loop lowers its claim only by what it has not used or what the drives have, and the
 * measure comes after the list, so no write escapes both. Far from the limit a loop claims a spare
 * too, and its writes need no round. */
#ifndef KOFN_STORAGE_OBJECT_QUOTA_ACCOUNT_H
#define KOFN_STORAGE_OBJECT_QUOTA_ACCOUNT_H

#include "storage/object/quota/claims.h"
#include "storage/object/quota/measure.h"

/* What one write has of one account. */
struct hold {
  struct list link;
  struct account *account; /* NULL: it is not open */
  struct env_timer *wake;
  struct quota_amount wanted, held;
  uint64_t since_ms;    /* it has waited since then, */
  uint64_t since_round; /* when so many rounds had begun */
  int err;
};

struct account {
  struct list link; /* for the caller */
  struct id128 bucket;

  /* The rest is private to account.c. */
  struct object_layer *o;
  const char *owner;
  struct list holds;
  struct claims claims;
  struct env_timer timer;
  bool active; /* the timer is armed or a round runs */
  bool thrifty;
  struct quota_amount most;    /* the quota, as the latest write knew it */
  struct quota_amount claimed; /* what the loop's row may say */
  struct quota_amount spare;   /* claimed, granted, and held by no write */
  struct quota_amount room;    /* what was free at the last measure, the spare included */
  uint64_t lease_ends_ms, renew_ms, look_ms, retry_ms, used_ms;
  unsigned collisions;
  struct {
    struct quota_amount now, before; /* in this period of CLAIM_RENEW_MS, and in the last one */
    struct quota_amount latest;      /* of one write */
    uint64_t period;
  } demand;
  struct {
    bool runs, looks;
    uint64_t number, began_ms;
    struct quota_amount kept, asked; /* the two parts of the claim */
    struct quota_amount needed;      /* the part of `asked` that writes wait for */
    struct quota_amount most;
    struct measured *buckets;
    unsigned count;
  } round;
};

/* `owner` must outlive the account, and `bucket` is zero for the owner's quota. Returns NULL
 * without memory. */
struct account *account_new(struct object_layer *o, const char *owner, const struct id128 *bucket);
/* Returns true if the account has had nothing to do for so long, and may be freed. */
bool account_idle(const struct account *a, uint64_t for_ms);
void account_free(struct account *a);
/* Makes the account give its spare back, and claim none from now on. */
void account_stop(struct account *a);

void hold_open(struct hold *h, struct account *a, const struct quota_amount *most,
               struct env_timer *wake);
/* Works like `ask` in allowance.h. These two take a hold that is not open too. */
_must_check_ int hold_ask(struct hold *h, struct quota_amount amount);
void hold_close(struct hold *h);

#endif
