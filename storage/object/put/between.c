/* between.c: see between.h. */
#include "storage/object/put/between.h"

__extension__ typedef unsigned __int128 uint128;

#define SHARES_PER_MS 16     /* Versions of one date each take the highest share that is left. */
#define SHARE_MIN (1u << 16) /* The random part of a choice needs room too. */

static uint128 number_of(const struct version *ver) {
  return (uint128)ver->hlc << 64 | ver->nonce;
}

bool version_between(const struct dated_version *lower, const struct dated_version *upper,
                     uint64_t mtime_ms, uint64_t random, struct version *ret_ver) {
  const uint128 low = MAX(number_of(&lower->ver), number_of(&(struct version){.hlc = 1}));
  const uint128 high = number_of(&upper->ver);
  if (high <= low) return false;
  uint128 below = 1, above = 1;
  if (mtime_ms <= upper->mtime_ms) {
    const uint64_t since_ms = lower->mtime_ms <= mtime_ms ? lower->mtime_ms : 0;
    below = (uint128)(mtime_ms - since_ms) * SHARES_PER_MS + SHARES_PER_MS - 1;
    above = (uint128)(upper->mtime_ms - mtime_ms) * SHARES_PER_MS + 1;
  }
  if ((high - low) / (below + above) < SHARE_MIN) below = above = 1;
  const uint128 share = (high - low) / (below + above);
  if (share < SHARE_MIN) return false;
  const uint128 chosen = low + share * below - random % (share / 2);
  *ret_ver = (struct version){(uint64_t)(chosen >> 64), (uint64_t)chosen};
  return true;
}
