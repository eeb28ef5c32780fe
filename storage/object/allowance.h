/* allowance.h: how a PUT asks whether a quota has room for it. storage/object/quota answers, and
 * makes PUTs of its own to do so. */
#ifndef KOFN_STORAGE_OBJECT_ALLOWANCE_H
#define KOFN_STORAGE_OBJECT_ALLOWANCE_H

#include "storage/object/object.h"

enum quota_kind { QUOTA_BYTES, QUOTA_OBJECTS, QUOTA_KINDS };

struct quota_amount {
  uint64_t of[QUOTA_KINDS];
};

/* The room that one write holds or waits for. */
struct allowance;

struct allowances {
  /* Returns 1 if the write may add `amount` now, and 0 if it must ask again when `wake` fires. The
   * amount may grow from call to call. *allowance is NULL at first, and is NULL after a 1 if no
   * quota applies. The errors are ERR_BUCKET_QUOTA, ERR_USER_QUOTA, ERR_SLOW_DOWN,
   * ERR_NO_SUCH_BUCKET and ERR_UNAVAILABLE. */
  int (*ask)(struct allowances *all, const struct bucket_info *bucket, struct quota_amount amount,
             struct env_timer *wake, struct allowance **allowance);
  /* Frees the allowance, once the drives have whatever the write has added. */
  void (*end)(struct allowance *allowance);
  /* Says that a write will probably ask soon, so that what it needs can be read meanwhile. */
  void (*expect)(struct allowances *all, const struct bucket_info *bucket);
};

#endif
