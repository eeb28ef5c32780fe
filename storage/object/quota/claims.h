/* claims.h: the rows in which event loops say how much of one quota they may be about to use.
 *
 * Each loop writes its own row, "claims/QUOTA/LOOP", so loops never contend for a key. The amount
 * stands in the ETag, and one list reads all claims. A loop that watches a claim stay the same for
 * CLAIM_DEAD_MS removes it. Its maker has stopped using it after CLAIM_LEASE_MS. */
#ifndef KOFN_STORAGE_OBJECT_QUOTA_CLAIMS_H
#define KOFN_STORAGE_OBJECT_QUOTA_CLAIMS_H

#include "storage/object/quota/limits.h"

#define CLAIM_RENEW_MS 1000
#define CLAIM_LEASE_MS 4000
#define CLAIM_DEAD_MS 8000
/* A claim with so old a date needs no watching, for hosts keep within 30 s of the median clock. */
#define CLAIM_ANCIENT_MS 120000

struct claims {
  /* claims_read_start finds these. */
  struct quota_amount of_others;
  unsigned others;

  /* The rest is private to claims.c. */
  struct object_layer *o;
  char key[sizeof "claims/user-/" + CONFIG_CANONICAL_ID_LEN + ID128_HEX_LEN];
  struct byte_writer watched, watching; /* from the last list, and from the one that runs */
  uint64_t began_ms;
  void (*done)(struct claims *c, int err);
};

/* `bucket` is zero for the quota of the owner. */
void claims_open(struct claims *c, struct object_layer *o, const char *owner,
                 const struct id128 *bucket);
void claims_close(struct claims *c);

/* One of these two runs at a time. If it returns 0, `done` runs exactly once, later. A write
 * without an amount removes this loop's claim. */
_must_check_ int claims_write_start(struct claims *c, const struct quota_amount *amount,
                                    void (*done)(struct claims *c, int err));
_must_check_ int claims_read_start(struct claims *c, void (*done)(struct claims *c, int err));

#endif
