/* unseal.c: see unseal.h. */
#include "codec/unseal.h"

#include "config/base/err.h"

static struct seal_unit unit_of(const struct unseal *u, unsigned index) {
  uint64_t full = stripe_sealed_bytes(u->profile), bytes = MIN(full, u->size - u->stripe * full);
  return (struct seal_unit){.data = u->units[index],
                            .len = stripe_sealed_unit_len(u->profile, bytes),
                            .index = index,
                            .stripe = u->stripe,
                            .stripe_bytes = bytes};
}

/* Returns those data units among `units` that opened. */
static uint32_t units_open(const struct unseal *u, uint32_t units) {
  uint32_t opened = 0;
  for (unsigned i = 0; i < u->profile->k; i++) {
    struct seal_unit unit = unit_of(u, i);
    if (units >> i & 1 && seal_open(u->seal, &unit)) opened |= 1u << i;
  }
  return opened;
}

void unseal_undo(const struct unseal *u, uint32_t units) {
  for (unsigned i = 0; i < u->profile->k; i++) {
    struct seal_unit unit = unit_of(u, i);
    if (units >> i & 1) seal_close(u->seal, &unit);
  }
}

/* Opens all wanted units from these sources, or none. */
static int unseal_from(const struct unseal *u, uint32_t sources) {
  uint32_t lost = u->want & ~sources;
  if (!codec_gives(u->codec, sources, u->want)) return ERR_CORRUPT;
  int err = lost ? codec_decode(u->codec, sources, lost, u->units, unit_of(u, 0).len) : 0;
  if (err < 0) return err;
  uint32_t opened = units_open(u, u->want);
  if (opened == u->want) return 0;
  unseal_undo(u, opened);
  return ERR_CORRUPT;
}

/* Steps through the subsets of the lowest `n` bits, smaller sets first. It starts from 0, and
 * returns 0 after the last. */
static uint32_t unseal_next_suspects(uint32_t set, unsigned n) {
  unsigned count = (unsigned)__builtin_popcount(set);
  if (set) {
    /* The top bit of the lowest run of ones moves up, and the rest of the run drops to bit 0. */
    uint64_t next = set + (UINT64_C(1) << __builtin_ctz(set));
    next |= (UINT64_C(1) << (count - (unsigned)__builtin_popcountll(next))) - 1;
    if (next >> n == 0) return (uint32_t)next;
  }
  return count < n ? (uint32_t)((UINT64_C(2) << count) - 1) : 0;
}

int unseal_stripe(const struct unseal *u, uint32_t have, uint32_t *forged) {
  int err = unseal_from(u, have);
  if (err != ERR_CORRUPT) return err;

  uint32_t data = have & (uint32_t)((UINT64_C(1) << u->profile->k) - 1);
  uint32_t sound = units_open(u, data), parity = have & ~data, suspects = 0;
  unseal_undo(u, sound);
  *forged |= data & ~sound;

  for (unsigned tries = 0; tries < UNSEAL_TRIES_MAX; tries++) {
    uint32_t without = (uint32_t)((uint64_t)suspects << u->profile->k);
    if ((without & ~parity) == 0) err = unseal_from(u, sound | (parity & ~without));
    if (err == 0) *forged |= without;
    suspects = unseal_next_suspects(suspects, u->profile->m);
    if (err != ERR_CORRUPT || suspects == 0) break;
  }
  return err;
}

bool unseal_search_next(struct unseal_search *s, const struct profile *p, uint64_t now_ms,
                        uint64_t patience_ms) {
  const bool first = s->tries++ == 0;
  if (first) s->began_ms = now_ms;
  /* Chunks that were forged in an earlier place may be sound in this one. */
  s->avoid = first && s->avoid ? 0 : unseal_next_suspects(s->avoid, profile_n(p));
  return __builtin_popcount(s->avoid) <= p->m && s->tries <= UNSEAL_TRIES_MAX &&
         now_ms - s->began_ms < patience_ms;
}
